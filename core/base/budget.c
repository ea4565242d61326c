// SPDX-License-Identifier: Apache-2.0
// Sizes the shares of the memory budget.
#include "core/base/budget.h"

#define MACHINE_BYTES_DEFAULT (1ULL << 30) // where the machine's size is not known
#define MACHINE_BYTES_MIN (256ULL << 20)   // smaller shares would refuse ordinary work
#define TOTAL_BYTES_MIN (16ULL << 20)      // the least that can be configured
#define TOTAL_BYTES_MAX (1ULL << 50)       // keeps sums far from overflowing
#define REQUESTS_BYTES_MIN (128ULL << 20)  // a low frame limit still allows a fetch of 100,000 partitions

static const struct {
    const char *name;
    unsigned percent;
} uses[BUDGET_USES] = {
    [BUDGET_FRAMES] = {"frames", 20},
    [BUDGET_REQUESTS] = {"requests", 40},
    [BUDGET_SESSIONS] = {"fetch_sessions", 10},
    [BUDGET_GROUPS] = {"groups", 15},
    [BUDGET_TRANSACTIONS] = {"transactions", 5},
    [BUDGET_PRODUCERS] = {"producers", 10},
};

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    return value < low ? low : value > high ? high : value;
}

// The rest of the machine is left for metadata, partitions and the allocator's overhead.
static uint64_t default_total(uint64_t machine_bytes)
{
    uint64_t machine = machine_bytes > 0 ? machine_bytes : MACHINE_BYTES_DEFAULT;
    return clamp(machine, MACHINE_BYTES_MIN, TOTAL_BYTES_MAX) / 8 * 5;
}

void budget_init(struct budget *b, const struct budget_opts *opts)
{
    uint64_t total = opts->total_bytes > 0 ? clamp(opts->total_bytes, TOTAL_BYTES_MIN, TOTAL_BYTES_MAX)
                                           : default_total(opts->machine_bytes);
    for (int use = 0; use < BUDGET_USES; use++)
        b->shares[use] = (struct budget_share){.limit = (int64_t)(total * uses[use].percent / 100)};
    if (opts->frames_bytes == 0)
        return;
    // The key is the limit for received requests, so it also lowers the share of the decoded ones.
    uint64_t frames = clamp(opts->frames_bytes, 1, TOTAL_BYTES_MAX);
    int64_t requests = (int64_t)clamp(2 * frames, REQUESTS_BYTES_MIN, TOTAL_BYTES_MAX);
    b->shares[BUDGET_FRAMES].limit = (int64_t)frames;
    if (requests < b->shares[BUDGET_REQUESTS].limit)
        b->shares[BUDGET_REQUESTS].limit = requests;
}

const char *budget_use_name(enum budget_use use)
{
    return uses[use].name;
}
