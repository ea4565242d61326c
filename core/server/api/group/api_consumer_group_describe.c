// SPDX-License-Identifier: Apache-2.0
// ConsumerGroupDescribe: epochs, members and assignments of groups that use the consumer protocol.
#include "core/group/settings.h"
#include "core/protocol/gen/consumer_group_describe_request.h"
#include "core/protocol/gen/consumer_group_describe_response.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_consumer_group_describe_response *out = x->out;
    return group_describe_consumer(s, call, &out->groups[item]);
}

static void clear_group(struct kp_consumer_group_describe_response_described_group *g, struct slice id)
{
    kp_consumer_group_describe_response_described_group_init(g);
    g->group_id = id;
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_consumer_group_describe_response *out = x->out;
    struct kp_consumer_group_describe_request *in = x->in;
    for (int32_t i = 0; i < out->groups_count; i++) {
        if (items[i].error != KE_NONE)
            clear_group(&out->groups[i], in->group_ids[i]);
        else if (in->include_authorized_operations)
            out->groups[i].authorized_operations =
                authorized_operations(rq->ctx, ACL_GROUP, in->group_ids[i]);
        out->groups[i].error_code = items[i].error;
        out->groups[i].error_message = slice_str(items[i].message);
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static const struct coordinator_op op = {.run = run, .reply = reply};

void api_consumer_group_describe(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_consumer_group_describe_request *in = x->in;
    struct kp_consumer_group_describe_response *out = x->out;
    struct coordinator_item *items =
        group_api_items(rq, in->group_ids, in->group_ids_count, ACL_DESCRIBE, sizeof *out->groups);
    if (!items)
        return;
    struct broker *b = request_broker(rq);
    bool enabled = group_consumer_protocol_enabled(request_image(rq), b->settings.config);
    out->groups_count = in->group_ids_count;
    out->groups = arena_alloc(&rq->arena, (size_t)out->groups_count * sizeof *out->groups);
    for (int32_t i = 0; i < out->groups_count; i++) {
        clear_group(&out->groups[i], in->group_ids[i]);
        if (!enabled)
            items[i].error = KE_UNSUPPORTED_VERSION;
        else if (items[i].error == KE_NONE)
            items[i].error = group_api_check_id(in->group_ids[i]);
    }
    coordinator_submit(b->groups, rq, &op, items, out->groups_count);
}
