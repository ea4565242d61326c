// SPDX-License-Identifier: Apache-2.0
// The requests about share groups (KIP-932) that the group coordinator answers, and the work that it hands to
// the share coordinator. The rules of group.h apply.
#ifndef KRAFT_GROUP_SHARE_SHARE_REQUESTS_H
#define KRAFT_GROUP_SHARE_SHARE_REQUESTS_H

#include "core/group/partition_set.h"
#include "core/protocol/gen/alter_share_group_offsets_request.h"
#include "core/protocol/gen/alter_share_group_offsets_response.h"
#include "core/protocol/gen/delete_share_group_offsets_request.h"
#include "core/protocol/gen/delete_share_group_offsets_response.h"
#include "core/protocol/gen/describe_share_group_offsets_response.h"
#include "core/protocol/gen/share_group_describe_response.h"
#include "core/protocol/gen/share_group_heartbeat_request.h"
#include "core/protocol/gen/share_group_heartbeat_response.h"
#include "core/shard/shard.h"
#include "core/share/state.h"

#define SHARE_GROUP_JOIN_WAIT_MS 2000 // longest that a joining member waits for partitions to be initialized

// The check needs no state and comes first. A heartbeat that joins may be deferred.
int16_t group_check_share_heartbeat(struct shard_call *call,
                                    const struct kp_share_group_heartbeat_request *in);
int16_t group_share_heartbeat(struct shard *s, struct shard_call *call,
                              const struct kp_share_group_heartbeat_request *in,
                              struct kp_share_group_heartbeat_response *out);

// Both take the group from `out->group_id`. The second lists the initialized partitions that the caller may
// see, without their offsets.
int16_t group_describe_share(struct shard *s, struct shard_call *call,
                             struct kp_share_group_describe_response_described_group *out);
void group_list_share_partitions(
    struct shard *s, struct shard_call *call,
    struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_group *out);

// Both are answered once the share coordinator has answered; `out` must live until then.
int16_t group_alter_share_offsets(struct shard *s, struct shard_call *call,
                                  const struct kp_alter_share_group_offsets_request *in,
                                  struct kp_alter_share_group_offsets_response *out);
int16_t group_delete_share_offsets(struct shard *s, struct shard_call *call,
                                   const struct kp_delete_share_group_offsets_request *in,
                                   struct kp_delete_share_group_offsets_response *out);

// An action of a group shard: initializes, deletes or summarizes the stored state of some share partitions.
struct share_group_action {
    struct shard_action base;
    struct arena arena;              // holds what the fields point to; the driver may allocate from it
    struct slice group_id;           // whose state
    struct partition_set partitions; // at least one
    enum share_state_op op;          // an initialization takes the next two, and a summary gives `starts`
    int32_t state_epoch;             // higher than that of any earlier attempt
    log_offset *starts;              // by partition; -1 leaves it to share.auto.offset.reset
    int16_t *errors;                 // by partition; the driver's results

    // Private: completes the administrator's request that started it. NULL for other actions.
    void (*answer)(struct shard *s, const struct share_group_action *action, struct shard_call *call);
    void *response; // for `answer`
};

#endif
