// SPDX-License-Identifier: Apache-2.0
// Takes the longest of the last gaps between commits for the interval.
#include "core/group/commit_interval.h"

#include <string.h>

#include "core/base/consumer_lag.h"

#define BURST_MS                                                                                             \
    5000 // the commits in such a period share a place, so that a burst does not push out the rest

void commit_interval_add(struct commit_interval *c, time_ms previous, time_ms now)
{
    if (previous <= 0 || now < previous)
        return;
    if (now / BURST_MS != previous / BURST_MS) {
        memmove(c->gaps_s + 1, c->gaps_s, sizeof c->gaps_s - sizeof *c->gaps_s);
        c->gaps_s[0] = 0;
    }
    int64_t gap_s = (now - previous - 1) / 1000 + 1;
    if (gap_s > c->gaps_s[0])
        c->gaps_s[0] = gap_s < UINT16_MAX ? (uint16_t)gap_s : UINT16_MAX;
}

// A consumer that was down for a day has one gap of a day. If it hung next, that would excuse it for days. So
// a long gap counts only as far as a second one confirms it.
int64_t commit_interval_ms(const struct commit_interval *c)
{
    int64_t longest = 0;
    int64_t second = 0;
    for (int i = 0; i < COMMIT_GAPS; i++) {
        int64_t ms = (int64_t)c->gaps_s[i] * 1000;
        if (ms > longest) {
            second = longest;
            longest = ms;
        } else if (ms > second) {
            second = ms;
        }
    }
    if (longest <= LONG_COMMIT_INTERVAL_MS)
        return longest > 0 ? longest : -1;
    return second > LONG_COMMIT_INTERVAL_MS ? second : LONG_COMMIT_INTERVAL_MS;
}
