// SPDX-License-Identifier: Apache-2.0
// Asks the active controller how far the voters and observers are.
#include "core/monitor/quorum_query.h"

#include "core/base/list.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_quorum_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/link/outbound.h"

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct kp_describe_quorum_request_partition_data partition = {0};
    struct kp_describe_quorum_request_topic_data topic = {
        .topic_name = SLICE_LIT("__cluster_metadata"), .partitions = &partition, .partitions_count = 1};
    struct kp_describe_quorum_request request = {.topics = &topic, .topics_count = 1};
    if (!LIST_ENTRY(r, struct quorum_query, request)->with_observers)
        kp_tag_add_flag(&request.unknown_tags, KP_TAG_VOTERS_ONLY, arena);
    return kp_describe_quorum_request_encode(&request, out, version);
}

// The report outlives the channel's response, so it gets its own copy.
static const quorum_report *decode(struct arena *arena, int16_t version, struct slice body)
{
    const struct kp_describe_quorum_response *r =
        outbound_decode(arena_dup_slice(arena, body), KP_API_DESCRIBE_QUORUM, version, arena);
    return r && r->topics_count == 1 && r->topics->partitions_count == 1 ? r->topics->partitions : NULL;
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct quorum_query *q = LIST_ENTRY(r, struct quorum_query, request);
    const quorum_report *state = err == 0 ? decode(q->arena, r->sent_version, body) : NULL;
    if (state && state->error_code == KE_NOT_LEADER_OR_FOLLOWER)
        return CHANNEL_ELSEWHERE;
    q->state = state && state->error_code == KE_NONE ? state : NULL;
    for (int32_t i = 0; q->state && i < state->current_voters_count; i++)
        if (state->current_voters[i].replica_id == state->leader_id)
            q->leader_time = state->current_voters[i].last_caught_up_timestamp;
    q->done(q);
    return CHANNEL_DONE;
}

void quorum_query_send(struct quorum_query *q, struct controller_channel *channel)
{
    q->request = (struct channel_request){.api = KP_API_DESCRIBE_QUORUM,
                                          .version_min = 1,
                                          .version_max = 2,
                                          .timeout_ms = QUORUM_QUERY_MS,
                                          .encode = encode,
                                          .answer = answer};
    controller_channel_send(channel, &q->request);
}

struct quorum_count quorum_query_count(const quorum_report *state, time_ms since, node_id node)
{
    struct quorum_count count = {.voters = state->current_voters_count,
                                 .needed = state->current_voters_count / 2 + 1};
    for (int32_t i = 0; i < count.voters; i++) {
        const quorum_replica *voter = &state->current_voters[i];
        bool caught_up = voter->last_caught_up_timestamp >= since;
        count.caught_up += caught_up;
        count.others += caught_up && voter->replica_id != node;
        count.is_voter = count.is_voter || voter->replica_id == node;
    }
    return count;
}
