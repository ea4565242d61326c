// SPDX-License-Identifier: Apache-2.0
// A byte rate for replication (KIP-73) or background I/O, and the replicas a replication throttle applies to.
//
// The rate is a token bucket that may go into debt: a transfer starts whenever there is no debt and is
// charged afterwards, so batches of any size pass and the average stays exact. Any thread; the lock is taken
// last.
#ifndef KRAFT_SERVER_THROTTLE_H
#define KRAFT_SERVER_THROTTLE_H

#include "core/base/mutex.h"
#include "core/base/slice.h"
#include "core/base/types.h"

enum throttle_kind {
    THROTTLE_LEADER,        // leader.replication.throttled.rate
    THROTTLE_FOLLOWER,      // follower.replication.throttled.rate
    THROTTLE_LOG_DIRS,      // replica.alter.log.dirs.io.max.bytes.per.second
    THROTTLE_PLAN_LEADER,   // the rate of the move plan, for what a broker sends
    THROTTLE_PLAN_FOLLOWER, // the same, for what it receives
    THROTTLE_KINDS
};

struct throttle {
    struct mutex lock; // guards the rest
    int64_t rate;      // bytes per second
    double balance;    // bytes; negative: debt
    mono_us updated;   // when `balance` was computed
};

// Exactly one of the two is above 0.
struct throttle_grant {
    int32_t wait_ms; // ask again after this time
    int32_t bytes;   // transfer about this much now
};

void throttle_init(struct throttle *t); // without a limit
void throttle_fini(struct throttle *t);
void throttle_set_rate(struct throttle *t, int64_t bytes_per_second);
int64_t throttle_rate(struct throttle *t);
struct throttle_grant throttle_ask(struct throttle *t, mono_us now);
void throttle_charge(struct throttle *t, int64_t bytes); // negative: a refund

// The partitions of a topic that a *.replication.throttled.replicas list names for one broker.
struct throttled_partitions {
    bool all;              // the list is "*"
    size_t count;          // of `indexes`
    partition_id *indexes; // sorted; free it with mem_free
};
struct throttled_partitions throttled_partitions_parse(struct slice list, broker_id broker);
bool throttled_partitions_has(const struct throttled_partitions *set, partition_id index);

#endif
