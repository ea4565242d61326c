// SPDX-License-Identifier: Apache-2.0
// ConsumerGroupDescribe: epochs, members and assignments of groups that use the consumer protocol.
#include "core/group/settings.h"
#include "core/protocol/gen/consumer_group_describe_request.h"
#include "core/protocol/gen/consumer_group_describe_response.h"
#include "core/server/api/group/group_describe.h"

typedef struct kp_consumer_group_describe_response_described_group described_group;

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_consumer_group_describe_response *out = x->out;
    return group_describe_consumer(s, call, &out->groups[item]);
}

GROUP_DESCRIBE_API(consumer_group_describe)

void api_consumer_group_describe(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_consumer_group_describe_request *in = x->in;
    struct coordinator_item *items =
        group_api_items(rq, in->group_ids, in->group_ids_count, ACL_DESCRIBE, sizeof(described_group));
    if (!items)
        return;
    if (!group_consumer_protocol_enabled(request_image(rq), request_broker(rq)->settings.config))
        group_api_refuse_disabled(items, in->group_ids_count, NULL);
    submit(rq, items);
}
