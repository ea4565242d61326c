// SPDX-License-Identifier: Apache-2.0
// OffsetCommit: stores a group's positions.
#include "core/protocol/gen/offset_commit_request.h"
#include "core/protocol/gen/offset_commit_response.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_commit_offsets(s, call, x->in, x->out);
}

// The response has no error of its own, so the group's goes to every partition that has none.
static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_offset_commit_response *out = x->out;
    for (int32_t i = 0; items->error != KE_NONE && i < out->topics_count; i++)
        for (int32_t j = 0; j < out->topics[i].partitions_count; j++)
            if (out->topics[i].partitions[j].error_code == KE_NONE)
                out->topics[i].partitions[j].error_code = items->error;
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

static void handle(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_offset_commit_request *in = x->in;
    struct kp_offset_commit_response *out = x->out;
    out->topics_count = in->topics_count;
    out->topics = arena_zalloc(&rq->arena, (size_t)in->topics_count * sizeof *out->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_offset_commit_response_offset_commit_response_topic *t = &out->topics[i];
        t->name = in->topics[i].name;
        t->topic_id = in->topics[i].topic_id;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_zalloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t j = 0; j < t->partitions_count; j++)
            t->partitions[j].partition_index = in->topics[i].partitions[j].partition_index;
    }
    group_api_submit(rq, &op, in->group_id, ACL_READ, KE_NONE);
}

const struct request_api api_offset_commit = {
    .key = KP_API_OFFSET_COMMIT,
    .version_min = KP_OFFSET_COMMIT_REQUEST_MIN_VERSION,
    .advertised_min = KP_OFFSET_COMMIT_REQUEST_MIN_VERSION,
    .version_max = KP_OFFSET_COMMIT_REQUEST_MAX_VERSION,
    .on_broker = handle,
};
