// SPDX-License-Identifier: Apache-2.0
// The slots of a rate counter.
#include "core/base/rate_counter.h"

#define SECOND 1000000u

void rate_counter_advance(struct rate_counter *c, uint64_t now)
{
    if (c->slot - now < RATE_SLOT_US) // another thread has read the clock a little later
        return;
    uint64_t passed = (now - c->slot) / RATE_SLOT_US;
    for (unsigned i = RATE_SLOTS; i-- > 0;)
        c->marks[i] = i >= passed ? c->marks[i - passed] : c->total;
    c->slot = now - (now % RATE_SLOT_US);
}

void rate_counter_merge(struct rate_counter *into, struct rate_counter from, uint64_t now)
{
    rate_counter_add(&from, now, 0);
    rate_counter_add(into, now, from.total);
    for (unsigned i = 0; i < RATE_SLOTS; i++)
        into->marks[i] += from.marks[i];
}

double rate_counter_rate(struct rate_counter c, uint64_t since, uint64_t now)
{
    rate_counter_add(&c, now, 0);
    uint64_t span = ((uint64_t)(RATE_SLOTS - 1) * RATE_SLOT_US) + now - c.slot;
    if (since > 0 && now - since < span)
        span = now - since > SECOND ? now - since : SECOND;
    int64_t growth = c.total - c.marks[RATE_SLOTS - 1];
    return growth > 0 ? (double)growth * SECOND / (double)span : 0;
}

int64_t rate_round(double rate)
{
    return rate > 0 && rate < 1 ? 1 : (int64_t)rate;
}
