// SPDX-License-Identifier: Apache-2.0
// JoinGroup: enters a group's next generation under the classic protocol.
#include "core/protocol/gen/join_group_request.h"
#include "core/protocol/gen/join_group_response.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_join(s, call, x->in, x->out);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_join_group_response *out = x->out;
    struct kp_join_group_request *in = x->in;
    group_api_log_refusal(rq, in->group_id, items);
    if (items->error != KE_NONE) {
        // A new id means nothing if the coordinator failed.
        bool failed = items->error == KE_NOT_COORDINATOR || items->error == KE_COORDINATOR_NOT_AVAILABLE;
        struct slice member_id = failed ? in->member_id : out->member_id;
        group_api_reset(rq);
        out->error_code = items->error;
        out->member_id = member_id;
        out->protocol_name = SLICE_NULL;
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_join_group(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_join_group_request *in = x->in;
    struct kp_join_group_response *out = x->out;
    out->member_id = in->member_id;
    group_api_submit(rq, &op, in->group_id, ACL_READ, group_api_check_id(in->group_id));
}
