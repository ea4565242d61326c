// SPDX-License-Identifier: Apache-2.0
// ShareGroupDescribe: epochs, members and assignments of share groups.
#include "core/protocol/gen/share_group_describe_request.h"
#include "core/server/api/group/group_describe.h"
#include "core/server/api/group/share_group_api.h"

typedef struct kp_share_group_describe_response_described_group described_group;

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_share_group_describe_response *out = x->out;
    return group_describe_share(s, call, &out->groups[item]);
}

GROUP_DESCRIBE_API(share_group_describe)

void api_share_group_describe(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_share_group_describe_request *in = x->in;
    struct coordinator_item *items =
        share_group_api_items(rq, in->group_ids, in->group_ids_count, ACL_DESCRIBE, sizeof(described_group));
    if (items)
        submit(rq, items);
}
