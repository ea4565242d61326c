// SPDX-License-Identifier: Apache-2.0
// The requests about streams groups (KIP-1071) that the group coordinator answers. See group.h for the rules.
#ifndef KRAFT_GROUP_STREAMS_STREAMS_REQUESTS_H
#define KRAFT_GROUP_STREAMS_STREAMS_REQUESTS_H

#include "core/group/group.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/streams_group_describe_response.h"
#include "core/protocol/gen/streams_group_heartbeat_request.h"
#include "core/protocol/gen/streams_group_heartbeat_response.h"

// Internal topics that the caller of a heartbeat should create under the member's principal.
struct streams_creation {
    struct kp_create_topics_request_creatable_topic *topics; // in the call's arena
    int32_t count;
    struct slice *status_detail;   // in the response; a failure belongs at its end
    int32_t heartbeat_interval_ms; // for the response after a failure
};

// Needs no state and comes first. It uses the call's arena.
int16_t group_check_streams_heartbeat(struct shard_call *call,
                                      const struct kp_streams_group_heartbeat_request *in);
int16_t group_streams_heartbeat(struct shard *s, struct shard_call *call,
                                const struct kp_streams_group_heartbeat_request *in,
                                struct kp_streams_group_heartbeat_response *out,
                                struct streams_creation *creation);
// Takes the group from `out->group_id`.
int16_t group_describe_streams(struct shard *s, struct shard_call *call,
                               struct kp_streams_group_describe_response_described_group *out);

#endif
