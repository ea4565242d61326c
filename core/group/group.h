// SPDX-License-Identifier: Apache-2.0
// The group coordinator's state machine: the requests that one partition of __consumer_offsets answers.
//
// Every function is a step (core/shard/shard.h) on a shard of `group_shard_type`. It returns the error of the
// whole request, or fills `out`, which the caller has initialized. The caller checks access to the group;
// access to topics is checked here.
#ifndef KRAFT_GROUP_GROUP_H
#define KRAFT_GROUP_GROUP_H

#include "core/protocol/gen/consumer_group_describe_response.h"
#include "core/protocol/gen/consumer_group_heartbeat_request.h"
#include "core/protocol/gen/consumer_group_heartbeat_response.h"
#include "core/protocol/gen/describe_groups_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/heartbeat_request.h"
#include "core/protocol/gen/join_group_request.h"
#include "core/protocol/gen/join_group_response.h"
#include "core/protocol/gen/leave_group_request.h"
#include "core/protocol/gen/leave_group_response.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/protocol/gen/offset_delete_request.h"
#include "core/protocol/gen/offset_delete_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "core/protocol/gen/sync_group_request.h"
#include "core/protocol/gen/sync_group_response.h"
#include "core/shard/shard.h"

extern const struct shard_type group_shard_type;

// The classic protocol. Join and sync may hold the call; `out` must then live until it is answered.
int16_t group_join(struct shard *s, struct shard_call *call, const struct kp_join_group_request *in,
                   struct kp_join_group_response *out);
int16_t group_sync(struct shard *s, struct shard_call *call, const struct kp_sync_group_request *in,
                   struct kp_sync_group_response *out);
int16_t group_heartbeat(struct shard *s, const struct kp_heartbeat_request *in);
// Removes the members in `in->members`, whichever protocol they use.
int16_t group_leave(struct shard *s, struct shard_call *call, const struct kp_leave_group_request *in,
                    struct kp_leave_group_response *out);

// The consumer protocol (KIP-848). The check needs no state and comes first.
int16_t group_check_consumer_heartbeat(struct shard_call *call,
                                       const struct kp_consumer_group_heartbeat_request *in);
int16_t group_consumer_heartbeat(struct shard *s, struct shard_call *call,
                                 const struct kp_consumer_group_heartbeat_request *in,
                                 struct kp_consumer_group_heartbeat_response *out);

// Offsets. For commit and delete, `out` already lists the request's topics and partitions, in order.
typedef struct kp_offset_fetch_request_offset_fetch_request_group offset_query;
typedef struct kp_offset_fetch_response_offset_fetch_response_group offset_result;
int16_t group_commit_offsets(struct shard *s, struct shard_call *call,
                             const struct kp_offset_commit_request *in,
                             struct kp_offset_commit_response *out);
int16_t group_delete_offsets(struct shard *s, struct shard_call *call,
                             const struct kp_offset_delete_request *in,
                             struct kp_offset_delete_response *out);
// Raises call->position to the group's last change of offsets.
int16_t group_fetch_offsets(struct shard *s, struct shard_call *call, const offset_query *in,
                            offset_result *out);
// After group_fetch_offsets: replaces the offsets that an open transaction may change with an error
// (KIP-447).
void group_withhold_unstable(struct shard *s, struct slice group_id, offset_result *out);

// Transactions. The caller checks the producer and the marker. Topics are given by name, and call->version is
// that of TxnOffsetCommit.
int16_t group_commit_pending(struct shard *s, struct shard_call *call, int64_t producer_id,
                             int16_t producer_epoch, const struct kp_offset_commit_request *in,
                             struct kp_offset_commit_response *out);
void group_end_transaction(struct shard *s, const struct txn_marker *marker);

// Administration. The describe functions take the group from `out->group_id`.
void group_list(struct shard *s, struct shard_call *call, const struct kp_list_groups_request *in,
                struct kp_list_groups_response *out);
int16_t group_describe_classic(struct shard *s, struct shard_call *call,
                               struct kp_describe_groups_response_described_group *out);
int16_t group_describe_consumer(struct shard *s, struct shard_call *call,
                                struct kp_consumer_group_describe_response_described_group *out);
// Defers the call while the state of a share group is being deleted.
int16_t group_delete(struct shard *s, struct shard_call *call, struct slice group_id);

#endif
