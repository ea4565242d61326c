// SPDX-License-Identifier: Apache-2.0
// How many fetchers copy from one leader.
//
// Each fetcher costs messages and wake-ups for every request, so there is one while that is enough. The
// number changes in large steps, because a few busy fetchers among many loops leave the others idle.
#ifndef KRAFT_REPLICA_FETCHER_LOAD_H
#define KRAFT_REPLICA_FETCHER_LOAD_H

#include "core/base/types.h"

#define FETCHER_REPORT_US 1000000 // each fetcher reports this often, at most

// What a fetcher and its loop have done since its last report.
struct fetcher_report {
    mono_us span_us;
    mono_us loop_us; // in which the loop did not wait for events
    mono_us own_us;  // of that, for this fetcher's responses
};

// Of one leader. Start with only `width` set.
struct fetcher_load {
    unsigned width;  // number of fetchers
    mono_us since;   // the last change, or the last review that made none; 0: the first report
    mono_us work_us; // of all its fetchers since
};

// Takes a report, and may change `width`, up to `loops`.
void fetcher_load_review(struct fetcher_load *load, const struct fetcher_report *report, unsigned loops,
                         mono_us now);

#endif
