// SPDX-License-Identifier: Apache-2.0
// AlterShareGroupOffsets: sets where an empty share group starts in some partitions.
#include "core/security/audit.h"
#include "core/server/api/group/share_group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_alter_share_offsets(s, call, x->in, x->out);
}

static void
audit(struct request *rq, struct slice group,
      const struct kp_alter_share_group_offsets_response_alter_share_group_offsets_response_topic *t)
{
    int32_t altered = 0;
    for (int32_t i = 0; i < t->partitions_count; i++)
        altered += t->partitions[i].error_code == KE_NONE;
    if (altered > 0)
        audit_change(rq->loop->log, rq->ctx, "share group offsets reset", "group=%s topic=%s partitions=%d",
                     AUDIT_TEXT(group), AUDIT_TEXT(t->topic_name), altered);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_alter_share_group_offsets_request *in = x->in;
    struct kp_alter_share_group_offsets_response *out = x->out;
    if (items->error != KE_NONE)
        group_api_reset(rq);
    for (int32_t i = 0; i < out->responses_count; i++)
        audit(rq, in->group_id, &out->responses[i]);
    out->error_code = items->error;
    out->error_message = slice_str(items->message);
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_alter_share_group_offsets(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_alter_share_group_offsets_request *in = x->in;
    (void)request_keep_context(rq); // for the audit line
    share_group_api_submit(rq, &op, in->group_id, ACL_READ);
}
