// SPDX-License-Identifier: Apache-2.0
// A counter that knows its growth over the last 10 to 15 seconds. It needs no timer, and starts as zeros.
//
// Time is in microseconds of one clock, and is cut into slots. All counters of a clock have the same slots,
// so their rates add up.
#ifndef KRAFT_BASE_RATE_COUNTER_H
#define KRAFT_BASE_RATE_COUNTER_H

#include <stdbool.h>
#include <stdint.h>

#define RATE_SLOT_US 5000000u
#define RATE_SLOTS 3 // including the current one

struct rate_counter {
    uint64_t slot; // when the newest began
    int64_t total;
    int64_t marks[RATE_SLOTS]; // `total` at the start of each slot, the newest first
};

static inline bool rate_counter_is_behind(const struct rate_counter *c, uint64_t now)
{
    return now - c->slot >= RATE_SLOT_US;
}

// Begins the slot of `now`. A clock that has gone back by more than a slot leaves only the total.
__attribute__((cold)) void rate_counter_advance(struct rate_counter *c, uint64_t now);

static inline void rate_counter_add(struct rate_counter *c, uint64_t now, int64_t amount)
{
    if (rate_counter_is_behind(c, now))
        rate_counter_advance(c, now);
    c->total += amount;
}

void rate_counter_merge(struct rate_counter *into, struct rate_counter from, uint64_t now);
// Per second. The time before `since`, which may be 0, is left out, but a rate covers at least a second.
double rate_counter_rate(struct rate_counter c, uint64_t since, uint64_t now);
// For rates of bytes: only a rate of zero gives 0.
int64_t rate_round(double rate);

#endif
