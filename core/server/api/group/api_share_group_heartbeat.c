// SPDX-License-Identifier: Apache-2.0
// ShareGroupHeartbeat: membership and assignment in a share group (KIP-932).
#include "core/server/api/group/share_group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_share_heartbeat(s, call, x->in, x->out);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    const struct kp_share_group_heartbeat_request *in = x->in;
    struct kp_share_group_heartbeat_response *out = x->out;
    group_api_log_refusal(rq, in->group_id, items);
    if (items->error != KE_NONE)
        group_api_reset(rq);
    out->error_code = items->error;
    out->error_message = slice_str(items->message);
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_share_group_heartbeat(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_share_group_heartbeat_request *in = x->in;
    struct coordinator_item *item = share_group_api_items(rq, &in->group_id, 1, ACL_READ, 0);
    if (!item)
        return;
    if (item->error == KE_NONE) {
        struct shard_call check = {.ctx = rq->ctx, .version = rq->version};
        item->error = group_check_share_heartbeat(&check, in);
        item->message = check.message;
    }
    coordinator_submit(request_broker(rq)->groups, rq, &op, item, 1);
}
