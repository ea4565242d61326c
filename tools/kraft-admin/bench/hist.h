// SPDX-License-Identifier: Apache-2.0
// A log-linear histogram of latencies, shared by kraft-admin bench and the generators in tests/bench.
#ifndef KRAFT_TOOLS_ADMIN_BENCH_HIST_H
#define KRAFT_TOOLS_ADMIN_BENCH_HIST_H

#include <stdint.h>

#define HIST_STEP_BITS 7   // 128 buckets per power of two, so a quantile is less than 1 % too low
#define HIST_VALUE_BITS 40 // larger values share the last bucket; in microseconds this is 12 days
#define HIST_BUCKETS ((HIST_VALUE_BITS - HIST_STEP_BITS + 1) << HIST_STEP_BITS)

// All zeros is an empty histogram.
struct hist {
    uint64_t count;                // samples
    uint64_t max;                  // the largest one, exactly
    uint64_t bucket[HIST_BUCKETS]; // samples by bucket
};

void hist_add(struct hist *h, uint64_t value);
void hist_add_many(struct hist *h, uint64_t value, uint64_t count);
void hist_merge(struct hist *into, const struct hist *from);
// The lower edge of the bucket that holds quantile `q` (0 to 1). 0 if there are no samples.
uint64_t hist_quantile(const struct hist *h, double q);

#endif
