// SPDX-License-Identifier: Apache-2.0
// What one request may still spend of its controller mutation quota (KIP-599).
#ifndef KRAFT_SECURITY_MUTATION_BUDGET_H
#define KRAFT_SECURITY_MUTATION_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

// All zeros is an unlimited budget.
struct mutation_budget {
    double rate;         // partitions per second
    double tokens;       // left in the bucket; negative when the client is in debt
    int64_t spent;       // partitions charged to this request
    int32_t throttle_ms; // for the response
    bool strict;         // the client understands THROTTLING_QUOTA_EXCEEDED
};

// Rounds to a throttle time, which the protocol limits to 31 bits.
static inline int32_t quota_round_ms(double ms)
{
    return ms >= INT32_MAX ? INT32_MAX : ms > 0 ? (int32_t)(((int64_t)(2 * ms) + 1) / 2) : 0;
}

// A strict budget refuses only when it is already in debt, so that a topic of any size can pass.
static inline bool mutation_budget_spend(struct mutation_budget *b, int32_t partitions)
{
    if (b->rate == 0)
        return true;
    bool refused = b->strict && b->tokens < 0;
    if (!refused) {
        b->tokens -= partitions;
        b->spent += partitions;
    }
    if (refused || !b->strict)
        b->throttle_ms = quota_round_ms(-b->tokens / b->rate * 1000);
    return !refused;
}

#endif
