// SPDX-License-Identifier: Apache-2.0
// Times how long a leader's appends take to reach one replica, one append at a time. Pure.
#ifndef KRAFT_REPLICA_COPY_TIMER_H
#define KRAFT_REPLICA_COPY_TIMER_H

#include "core/base/types.h"
#include "core/metadata/slow_wait.h"

#define COPY_MS_MAX 3600000
// The last second is cut into 64 slots, which are the same for all timers. So the union of several
// partitions' waits is that of their bits, and a stall that holds up a thousand partitions counts once.
#define COPY_SLOT_MS 16
#define COPY_SLOTS 64

// All zeros at first.
struct copy_timer {
    log_offset end;      // of the append that is being timed; 0 none
    time_ms began;       // its time
    int32_t longest_ms;  // since the last reading, rounded up; 0 nothing was timed
    int32_t last_ms;     // the last reading that was not 0
    int32_t slow_ms;     // a wait of this length is slow; set by the reader
    int32_t counted_ms;  // of the present wait, which are in `slow_slots` or have been taken from there
    uint64_t slow_slots; // a bit for each slot that a slow wait has covered since they were last taken
};

static inline void copy_timer_start(struct copy_timer *t, log_offset end, time_ms now)
{
    if (t->end == 0) {
        t->end = end;
        t->began = now;
        t->counted_ms = 0;
    }
}

static inline uint64_t copy_slots_between(time_ms from, time_ms to)
{
    int64_t count = (to / COPY_SLOT_MS) - (from / COPY_SLOT_MS);
    if (count <= 0 || count >= COPY_SLOTS)
        return count <= 0 ? 0 : UINT64_MAX;
    uint64_t bits = (1ULL << count) - 1, first = (uint64_t)(from / COPY_SLOT_MS) % COPY_SLOTS;
    return bits << first | bits >> ((COPY_SLOTS - first) % COPY_SLOTS);
}

// The share of a second.
static inline int32_t copy_slots_percent(uint64_t slots)
{
    int32_t percent = __builtin_popcountll(slots) * COPY_SLOT_MS / 10;
    return percent < 100 ? percent : 100;
}

static inline void copy_timer_count(struct copy_timer *t, time_ms now)
{
    time_ms took = now - t->began + 1;
    if (t->end == 0 || took <= 0)
        return;
    int32_t ms = took < COPY_MS_MAX ? (int32_t)took : COPY_MS_MAX;
    if (ms > t->longest_ms)
        t->longest_ms = ms;
    if (ms >= SLOW_FLOOR_MS && ms >= t->slow_ms) {
        t->slow_slots |= copy_slots_between(t->began + t->counted_ms, now);
        t->counted_ms = ms - 1;
    }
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
    t->counted_ms = 0;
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

// Call it after a reading.
static inline uint64_t copy_timer_take_slow_slots(struct copy_timer *t)
{
    uint64_t slots = t->slow_slots;
    t->slow_slots = 0;
    return slots;
}

#endif
