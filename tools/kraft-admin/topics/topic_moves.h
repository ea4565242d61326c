// SPDX-License-Identifier: Apache-2.0
// The moves that are under way. Metadata lists the old and the new replicas of a move together, so only these
// tell a partition's replication factor.
#ifndef KRAFT_TOOLS_ADMIN_TOPIC_MOVES_H
#define KRAFT_TOOLS_ADMIN_TOPIC_MOVES_H

#include "core/base/broker_list.h"
#include "tools/kraft-admin/session/admin.h"

// False: no replica is being added to the topic.
bool topic_may_be_moving(const struct kp_metadata_response_metadata_response_topic *topic);
// The table of all moves, which is the caller's. NULL if the controller does not tell within two
// seconds. The functions below then count every replica.
json_t *topic_moves_read(struct admin *a);
json_t *topic_moves_read_for(struct admin *a, const struct kp_metadata_response *m); // asks only if need be
void topic_moves_warn_if_unknown(struct admin *a, const json_t *moves); // for a command that stores factors
// NULL if the partition is not being moved.
const json_t *topic_moves_find(const json_t *moves, struct slice topic, partition_id index);
// How many of these replicas of a partition its move does not add.
int32_t move_count_original(const json_t *move, struct broker_list replicas);
int32_t move_count_final(const json_t *move, int32_t replicas); // how many of them stay
// `factor`, or the lowest that a moving partition of the topic will have after its move.
int32_t topic_moves_limit_factor(const json_t *moves, struct slice topic, int32_t partitions, int32_t factor);

#endif
