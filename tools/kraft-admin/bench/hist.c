// SPDX-License-Identifier: Apache-2.0
// Maps values to histogram buckets and back.
#include "tools/kraft-admin/bench/hist.h"

#define STEPS (1u << HIST_STEP_BITS)

static unsigned bucket_of(uint64_t value)
{
    if (value < STEPS)
        return (unsigned)value;
    if (value >> HIST_VALUE_BITS)
        return HIST_BUCKETS - 1;
    unsigned shift = 63u - (unsigned)__builtin_clzll(value) - HIST_STEP_BITS;
    return shift * STEPS + (unsigned)(value >> shift);
}

static uint64_t lower_edge(unsigned bucket)
{
    return bucket < STEPS ? bucket : (uint64_t)(STEPS + bucket % STEPS) << (bucket / STEPS - 1);
}

void hist_add_many(struct hist *h, uint64_t value, uint64_t count)
{
    h->bucket[bucket_of(value)] += count;
    h->count += count;
    if (count > 0 && value > h->max)
        h->max = value;
}

void hist_add(struct hist *h, uint64_t value)
{
    hist_add_many(h, value, 1);
}

void hist_merge(struct hist *into, const struct hist *from)
{
    for (unsigned i = 0; i < HIST_BUCKETS; i++)
        into->bucket[i] += from->bucket[i];
    into->count += from->count;
    if (from->max > into->max)
        into->max = from->max;
}

uint64_t hist_quantile(const struct hist *h, double q)
{
    uint64_t below = (uint64_t)((double)h->count * q), seen = 0;
    for (unsigned i = 0; i < HIST_BUCKETS; i++) {
        seen += h->bucket[i];
        if (seen > below || seen == h->count)
            return lower_edge(i);
    }
    return h->max;
}
