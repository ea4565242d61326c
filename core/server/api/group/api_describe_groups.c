// SPDX-License-Identifier: Apache-2.0
// DescribeGroups: state, members and raw assignments of classic groups.
#include "core/protocol/gen/describe_groups_request.h"
#include "core/protocol/gen/describe_groups_response.h"
#include "core/server/api/group/group_api.h"

#define NOT_FOUND_FROM 6 // earlier versions report an unknown group as dead, without an error

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_describe_groups_response *out = x->out;
    return group_describe_classic(s, call, &out->groups[item]);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_describe_groups_response *out = x->out;
    struct kp_describe_groups_request *in = x->in;
    for (int32_t i = 0; i < out->groups_count; i++) {
        struct kp_describe_groups_response_described_group *g = &out->groups[i];
        bool unknown = items[i].error == KE_GROUP_ID_NOT_FOUND;
        if (unknown)
            g->group_state = SLICE_LIT("Dead");
        if (!unknown || rq->version >= NOT_FOUND_FROM)
            g->error_code = items[i].error;
        g->error_message = slice_str(items[i].message);
        if (g->error_code == KE_NONE && in->include_authorized_operations)
            g->authorized_operations = authorized_operations(rq->ctx, ACL_GROUP, g->group_id);
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.run = run, .reply = reply};

void api_describe_groups(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_describe_groups_request *in = x->in;
    struct kp_describe_groups_response *out = x->out;
    struct coordinator_item *items =
        group_api_items(rq, in->groups, in->groups_count, ACL_DESCRIBE, sizeof *out->groups);
    if (!items)
        return;
    out->groups_count = in->groups_count;
    out->groups = arena_alloc(&rq->arena, (size_t)out->groups_count * sizeof *out->groups);
    for (int32_t i = 0; i < out->groups_count; i++) {
        kp_describe_groups_response_described_group_init(&out->groups[i]);
        out->groups[i].group_id = in->groups[i];
    }
    coordinator_submit(request_broker(rq)->groups, rq, &op, items, out->groups_count);
}
