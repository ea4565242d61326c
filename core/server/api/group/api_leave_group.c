// SPDX-License-Identifier: Apache-2.0
// LeaveGroup: a member leaves, or an administrator removes members.
#include "core/protocol/gen/leave_group_request.h"
#include "core/protocol/gen/leave_group_response.h"
#include "core/server/api/group/group_api.h"

#define MEMBER_LIST_FROM 3

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    return group_leave(s, call, x->in, x->out);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_leave_group_response *out = x->out;
    out->error_code = items->error;
    if (items->error != KE_NONE)
        out->members_count = 0;
    else if (rq->version < MEMBER_LIST_FROM)
        out->error_code = out->members[0].error_code;
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_leave_group(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_leave_group_request *in = x->in;
    if (rq->version < MEMBER_LIST_FROM) {
        in->members = arena_zalloc(&rq->arena, sizeof *in->members);
        in->members->member_id = in->member_id;
        in->members_count = 1;
    }
    group_api_submit(rq, &op, in->group_id, ACL_READ, group_api_check_id(in->group_id));
}
