// SPDX-License-Identifier: Apache-2.0
// Times how long a leader's appends take to reach one replica, one append at a time. Pure.
#ifndef KRAFT_REPLICA_COPY_TIMER_H
#define KRAFT_REPLICA_COPY_TIMER_H

#include "core/base/types.h"

#define COPY_MS_MAX 3600000

// All zeros at first.
struct copy_timer {
    log_offset end;     // of the append that is being timed; 0 none
    time_ms began;      // its time
    int32_t longest_ms; // since the last reading, rounded up; 0 nothing was timed
    int32_t last_ms;    // the last reading that was not 0
};

static inline void copy_timer_start(struct copy_timer *t, log_offset end, time_ms now)
{
    if (t->end == 0) {
        t->end = end;
        t->began = now;
    }
}

static inline void copy_timer_count(struct copy_timer *t, time_ms now)
{
    time_ms took = now - t->began + 1;
    if (t->end != 0 && took > t->longest_ms)
        t->longest_ms = took < COPY_MS_MAX ? (int32_t)took : COPY_MS_MAX;
}

// The replica has all records below `offset`. Those from there to `log_end` are timed from now.
static inline void copy_timer_reached(struct copy_timer *t, log_offset offset, log_offset log_end,
                                      time_ms now)
{
    if (t->end == 0 || offset < t->end)
        return;
    copy_timer_count(t, now);
    t->end = offset < log_end ? log_end : 0;
    t->began = now;
}

// The longest wait since the last reading, including one that goes on; 0 if there was none.
static inline int32_t copy_timer_read(struct copy_timer *t, time_ms now)
{
    copy_timer_count(t, now);
    int32_t longest = t->longest_ms;
    t->last_ms = longest > 0 ? longest : t->last_ms;
    t->longest_ms = 0;
    return longest;
}

#endif
