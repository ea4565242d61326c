// SPDX-License-Identifier: Apache-2.0
// Widens a leader's fetchers when one keeps its loop busy, and narrows them when fewer would have little to
// do.
#include "core/replica_rules/fetcher_load.h"

#define STEP 8          // factor of a change
#define BUSY_PERCENT 20 // of a loop's time; beyond it, waiting in line shows in the latency
#define OWN_PERCENT 10  // of it must be the fetcher's, or more fetchers would not help
#define QUIET_PERCENT 5 // for each fetcher that would remain
#define QUIET_US 10000000ULL

void fetcher_load_review(struct fetcher_load *load, const struct fetcher_report *report, unsigned loops,
                         mono_us now)
{
    load->since = load->since > 0 ? load->since : now - report->span_us;
    load->work_us += report->own_us;
    bool is_current = now - report->span_us >= load->since; // it began under this width
    bool is_busy = 100 * report->loop_us >= BUSY_PERCENT * report->span_us &&
                   100 * report->own_us >= OWN_PERCENT * report->span_us;
    unsigned narrower = (load->width + STEP - 1) / STEP;
    if (is_busy && is_current && load->width < loops)
        load->width = load->width * STEP < loops ? load->width * STEP : loops;
    else if (now < load->since + QUIET_US)
        return;
    else if (100 * load->work_us < QUIET_PERCENT * (now - load->since) * narrower)
        load->width = narrower;
    load->since = now;
    load->work_us = 0;
}
