// SPDX-License-Identifier: Apache-2.0
// The assignor of share groups: spreads members over partitions, any of which each of them may read.
//
// Every partition gets the same number of members, the least with which no member is idle. The members'
// totals differ by at most one. Within these rules, members keep what they had.
#ifndef KRAFT_GROUP_SHARE_SHARE_ASSIGNOR_H
#define KRAFT_GROUP_SHARE_SHARE_ASSIGNOR_H

#include "core/base/arena.h"

// Members and partitions are numbered from 0.
struct share_assignment {
    int32_t member, partition;
};

struct share_pool {
    int32_t members_count, partitions_count; // both at least 1
    const struct share_assignment *previous; // without duplicates
    int32_t previous_count;
};

// Returns the assignments by ascending partition, in `scratch`.
struct share_assignment *share_assign(const struct share_pool *pool, struct arena *scratch, int32_t *count);

#endif
