// SPDX-License-Identifier: Apache-2.0
// Heartbeat: keeps a classic member's session alive and tells it when to rejoin.
#include "core/protocol/gen/heartbeat_request.h"
#include "core/protocol/gen/heartbeat_response.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_heartbeat(s, x->in);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    const struct kp_heartbeat_request *in = x->in;
    struct kp_heartbeat_response *out = x->out;
    group_api_log_refusal(rq, in->group_id, items);
    if (items->error != KE_COORDINATOR_LOAD_IN_PROGRESS) // sessions start afresh after the load
        out->error_code = items->error;
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.run = run, .reply = reply};

void api_heartbeat(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_heartbeat_request *in = x->in;
    group_api_submit(rq, &op, in->group_id, ACL_READ, group_api_check_id(in->group_id));
}
