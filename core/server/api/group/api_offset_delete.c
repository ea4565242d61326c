// SPDX-License-Identifier: Apache-2.0
// OffsetDelete: removes a group's offsets for topics that it no longer reads (KIP-496).
#include "core/protocol/gen/offset_delete_request.h"
#include "core/protocol/gen/offset_delete_response.h"
#include "core/security/audit.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_delete_offsets(s, call, x->in, x->out);
}

static void audit(struct request *rq, const struct kp_offset_delete_request *in,
                  const struct kp_offset_delete_response_offset_delete_response_topic *t)
{
    int32_t deleted = 0;
    for (int32_t i = 0; i < t->partitions_count; i++)
        deleted += t->partitions[i].error_code == KE_NONE;
    if (deleted > 0)
        audit_change(rq->loop->log, rq->ctx, "offsets deleted", "group=%s topic=%s partitions=%d",
                     AUDIT_TEXT(in->group_id), AUDIT_TEXT(t->name), deleted);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_offset_delete_response *out = x->out;
    out->error_code = items->error;
    if (items->error != KE_NONE)
        out->topics_count = 0;
    for (int32_t i = 0; i < out->topics_count; i++)
        audit(rq, x->in, &out->topics[i]);
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_offset_delete(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_offset_delete_request *in = x->in;
    struct kp_offset_delete_response *out = x->out;
    out->topics_count = in->topics_count;
    out->topics = arena_zalloc(&rq->arena, (size_t)in->topics_count * sizeof *out->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_offset_delete_response_offset_delete_response_topic *t = &out->topics[i];
        t->name = in->topics[i].name;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_zalloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t j = 0; j < t->partitions_count; j++)
            t->partitions[j].partition_index = in->topics[i].partitions[j].partition_index;
    }
    (void)request_keep_context(rq); // for the audit line
    group_api_submit(rq, &op, in->group_id, ACL_DELETE, group_api_check_id(in->group_id));
}
