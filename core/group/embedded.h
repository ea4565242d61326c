// SPDX-License-Identifier: Apache-2.0
// The subscriptions and assignments that classic consumers embed in JoinGroup and SyncGroup.
#ifndef KRAFT_GROUP_EMBEDDED_H
#define KRAFT_GROUP_EMBEDDED_H

#include "core/group/partition_set.h"
#include "core/group/roster.h"
#include "core/protocol/gen/consumer_protocol_assignment.h"
#include "core/protocol/gen/consumer_protocol_subscription.h"

#define CONSUMER_PROTOCOL_TYPE SLICE_LIT("consumer")

// Both decode into scratch memory and return false for malformed bytes. No bytes are an empty assignment.
bool embedded_read_subscription(struct shard *s, struct slice bytes,
                                struct kp_consumer_protocol_subscription *out);
bool embedded_read_assignment(struct shard *s, struct slice bytes,
                              struct kp_consumer_protocol_assignment *out);
// Adds the partitions of a topic given by name, if it exists. The set is left unsorted.
void embedded_add_partitions(struct shard *s, struct partition_set *set, struct slice topic,
                             const int32_t *indexes, int32_t count);
// What a cooperative client says it still owns. The caller frees the set.
struct partition_set embedded_owned(struct shard *s,
                                    const struct kp_consumer_protocol_subscription *subscription);
// Encodes an assignment in the version of the member's subscription.
struct slice embedded_write_assignment(struct shard *s, const struct member *m,
                                       const struct partition_set *set, struct arena *arena);

#endif
