// SPDX-License-Identifier: Apache-2.0
// StreamsGroupDescribe: the topology, members and tasks of streams groups.
#include "core/group/settings.h"
#include "core/group/streams/streams_requests.h"
#include "core/protocol/gen/streams_group_describe_request.h"
#include "core/server/api/group/group_describe.h"

#define DESCRIPTION_NOT_STORED 1 // Kafka needs a plug-in to store topology descriptions

typedef struct kp_streams_group_describe_response_described_group described_group;

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_streams_group_describe_response *out = x->out;
    const struct kp_streams_group_describe_request *in = x->in;
    if (in->include_topology_description)
        out->groups[item].topology_description_status = DESCRIPTION_NOT_STORED;
    return group_describe_streams(s, call, &out->groups[item]);
}

GROUP_DESCRIBE_API(streams_group_describe)

void api_streams_group_describe(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_streams_group_describe_request *in = x->in;
    struct broker *b = request_broker(rq);
    struct errmsg why;
    const char *refusal = group_streams_enabled(request_image(rq), b->settings.config, &why)
                              ? NULL
                              : arena_printf(&rq->arena, "%s", why.text);
    struct coordinator_item *items =
        group_api_items(rq, in->group_ids, in->group_ids_count, ACL_DESCRIBE,
                        sizeof(described_group) + (refusal ? strlen(refusal) : 0));
    if (!items)
        return;
    if (refusal)
        group_api_refuse_disabled(items, in->group_ids_count, refusal);
    submit(rq, items);
}
