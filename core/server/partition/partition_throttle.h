// SPDX-License-Identifier: Apache-2.0
// Which of the broker's throttles applies to a replica that is out of sync: that of the move plan, or that of
// Kafka's configs.
#ifndef KRAFT_SERVER_PARTITION_THROTTLE_H
#define KRAFT_SERVER_PARTITION_THROTTLE_H

#include "core/replica_rules/follower.h"
#include "core/server/scheduler/throttle.h"

struct image;
struct partition;

// Reads which replicas a move adds, and whether the plan throttles them. Only from the thread that applies
// images, whenever the partition or the plan has changed.
void partition_set_reassignment(struct partition *p, const struct image *image);
bool partition_is_adding_locked(const struct partition *p, broker_id replica);
enum follower_need partition_need_locked(const struct partition *p, broker_id replica); // of its copy
// The throttle on this broker's side of the copy to `replica`, which may be its own. False: there is none.
bool partition_throttle_locked(const struct partition *p, broker_id replica, enum throttle_kind *out);

#endif
