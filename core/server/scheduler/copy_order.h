// SPDX-License-Identifier: Apache-2.0
// The order in which a leader serves the copies that share its link or one of its throttles.
//
// Each follower orders its own copies, but cannot see those of other brokers. A new broker of a rebalance
// would take half of the leader's link from one that has just restarted. So a copy waits while one in greater
// need has more to fetch, except during one eighth of the time. Any thread; it starts as zeros.
#ifndef KRAFT_SERVER_COPY_ORDER_H
#define KRAFT_SERVER_COPY_ORDER_H

#include <stdatomic.h>

#include "core/replica/follower.h"

struct copy_order {
    _Atomic mono_us wanted_until[NEEDS]; // until then, a copy in that need is about to ask again
    _Atomic broker_id wanted_by[NEEDS];  // the follower that has asked last
};

void copy_order_want(struct copy_order *o, enum follower_need need, broker_id follower, mono_us now);
// When a copy in `need` should ask again; 0: it may go now. It does not wait for `ignored`, which may be -1.
int32_t copy_order_wait_ms(const struct copy_order *o, enum follower_need need, broker_id ignored,
                           mono_us now);

#endif
