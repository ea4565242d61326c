// SPDX-License-Identifier: Apache-2.0
// How often a group commits in a partition. Private to core/group.
#ifndef KRAFT_GROUP_COMMIT_INTERVAL_H
#define KRAFT_GROUP_COMMIT_INTERVAL_H

#include "core/base/types.h"

#define COMMIT_GAPS 4 // a rebalance adds up to three early commits

// Starts as zeros.
struct commit_interval {
    uint16_t gaps_s[COMMIT_GAPS]; // between commits, rounded up; the newest first; 0: none
};

void commit_interval_add(struct commit_interval *c, time_ms previous, time_ms now); // of two commits
int64_t commit_interval_ms(const struct commit_interval *c);                        // -1: unknown

#endif
