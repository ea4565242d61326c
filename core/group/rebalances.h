// SPDX-License-Identifier: Apache-2.0
// How often a group has rebalanced, and why. Kept in memory, so a new coordinator starts afresh. Private to
// core/group.
#ifndef KRAFT_GROUP_REBALANCES_H
#define KRAFT_GROUP_REBALANCES_H

#include "core/shard/shard.h"

#define REBALANCE_CAUSES_MAX 10        // of a group
#define SHARD_REBALANCE_CAUSES_MAX 512 // of all groups of a shard, with at most 450 bytes each
#define REBALANCE_PERIODS 12           // in an hour

struct group;
struct member;
struct kp_describe_broker_stats_response_group;

struct rebalance_causes {
    struct list items; // the oldest first
    int32_t count;
};

struct rebalances {
    struct rebalance_causes causes;
    int32_t generation;                 // that the last one led to
    int64_t period;                     // in which it began, since 1970
    uint16_t counts[REBALANCE_PERIODS]; // a ring that ends with that period
};

// Call it before the generation or the group epoch rises. Causes of one generation count as one rebalance.
// Without a member, the reason is kept only if it is the first.
void rebalances_note(struct group *g, const struct member *m, const char *reason);
// The reason for a member that leaves, valid for this step. `stated` is the client's, and may be null.
const char *rebalances_explain_leave(struct group *g, const struct member *m, struct slice stated);
void rebalances_free(struct group *g);

int32_t rebalances_last_hour(const struct group *g, time_ms now);
void rebalances_list(struct group *g, struct arena *arena,
                     struct kp_describe_broker_stats_response_group *out);

#endif
