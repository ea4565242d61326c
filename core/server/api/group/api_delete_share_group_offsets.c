// SPDX-License-Identifier: Apache-2.0
// DeleteShareGroupOffsets: makes an empty share group forget how far it has come in some topics.
#include "core/security/audit.h"
#include "core/server/api/group/share_group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_delete_share_offsets(s, call, x->in, x->out);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_delete_share_group_offsets_request *in = x->in;
    struct kp_delete_share_group_offsets_response *out = x->out;
    if (items->error != KE_NONE)
        group_api_reset(rq);
    for (int32_t i = 0; i < out->responses_count; i++)
        if (out->responses[i].error_code == KE_NONE)
            audit_change(rq->loop->log, rq->ctx, "share group offsets deleted", "group=%s topic=%s",
                         AUDIT_TEXT(in->group_id), AUDIT_TEXT(out->responses[i].topic_name));
    out->error_code = items->error;
    out->error_message = slice_str(items->message);
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_delete_share_group_offsets(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_delete_share_group_offsets_request *in = x->in;
    (void)request_keep_context(rq); // for the audit line
    share_group_api_submit(rq, &op, in->group_id, ACL_DELETE);
}
