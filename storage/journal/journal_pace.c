// SPDX-License-Identifier: Apache-2.0
// A token bucket whose rate follows the duration of the syncs.
#include "storage/journal/journal_pace.h"

#define SYNCS_IN_INTERVAL 3
#define INTERVAL_US_MAX 2000 // 500 writes and 500 flushes a second
#define BURST_US 50000
#define RISE_SYNCS 32       // over which a longer duration is averaged
#define FALL_SYNCS 256      // and a shorter one; a throttled disk is quick between its stalls
#define QUICKEST_SYNCS 4096 // after which the quickest sync counts as about three times as slow
#define BYTES_PER_US 128    // that a cloud volume writes
#define LOG_BYTES_MIN (32U << 10)

void journal_pace_synced(struct journal_pace *p, mono_us began, mono_us ended)
{
    uint64_t took_ns = (ended - began) * 1000;
    uint64_t aged_ns = p->quickest_ns + p->quickest_ns / QUICKEST_SYNCS + 1;
    p->quickest_ns = p->quickest_ns != 0 && aged_ns <= took_ns ? aged_ns : took_ns + 1;
    if (took_ns > p->usual_ns)
        p->usual_ns += (took_ns - p->usual_ns) / RISE_SYNCS;
    else
        p->usual_ns -= (p->usual_ns - took_ns) / FALL_SYNCS;
    uint64_t usual_ns_max = INTERVAL_US_MAX * 1000; // or one long stall would be remembered for too long
    p->usual_ns = p->usual_ns < usual_ns_max ? p->usual_ns : usual_ns_max;
    mono_us interval = SYNCS_IN_INTERVAL * p->usual_ns / 1000;
    interval = interval < INTERVAL_US_MAX ? interval : INTERVAL_US_MAX;
    p->spent_until = (p->spent_until > began ? p->spent_until : began) + interval;
}

mono_us journal_pace_pause_us(const struct journal_pace *p, mono_us now)
{
    return p->spent_until > now + BURST_US ? p->spent_until - now - BURST_US : 0;
}

uint64_t journal_pace_log_bytes_max(const struct journal_pace *p)
{
    uint64_t bytes = p->quickest_ns == 0 ? UINT64_MAX : p->quickest_ns / 1000 * BYTES_PER_US;
    return bytes > LOG_BYTES_MIN ? bytes : LOG_BYTES_MIN;
}
