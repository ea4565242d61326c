// SPDX-License-Identifier: Apache-2.0
// The order in which a leader serves the copies that share its link or one of its throttles.
//
// Each follower orders its own copies, but cannot see those of other brokers. A new broker of a rebalance
// would take half of the leader's link from one that has just restarted. So a copy waits while one in greater
// need has more to fetch, except during one eighth of the time. Any thread; it starts as zeros.
#ifndef KRAFT_SERVER_COPY_ORDER_H
#define KRAFT_SERVER_COPY_ORDER_H

#include <stdatomic.h>

#include "core/replica_rules/follower.h"

#define COPY_RANKS (2 * NEEDS)

// The lowest goes first. In equal need, a replica that the partition already had lacks less than a new one.
static inline unsigned copy_rank(enum follower_need need, bool is_new)
{
    return (2 * need) + is_new;
}

struct copy_order {
    _Atomic time_ms wanted_at[COPY_RANKS];   // when a copy of that rank last had more to fetch
    _Atomic broker_id wanted_by[COPY_RANKS]; // its follower
};

void copy_order_want(struct copy_order *o, unsigned rank, broker_id follower, time_ms now);
// When a copy should ask again; 0: it may go now. It does not wait for `ignored`, which may be -1.
int32_t copy_order_wait_ms(const struct copy_order *o, unsigned rank, broker_id ignored, time_ms now);

#endif
