// SPDX-License-Identifier: Apache-2.0
// ListGroups: the groups that this broker coordinates.
#include "core/group/group.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/api/api.h"
#include "core/server/coordinator/coordinator.h"

#define FILTER_MAX 64 // entries of a filter; there are only a few states and types

struct listing {
    const struct kp_list_groups_request *in;
    int32_t count;                          // partitions of __consumer_offsets
    struct kp_list_groups_response parts[]; // one for each
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct listing *l = state;
    if (l->in->states_filter_count > FILTER_MAX || l->in->types_filter_count > FILTER_MAX)
        return KE_INVALID_REQUEST;
    group_list(s, call, l->in, &l->parts[item]);
    return KE_NONE;
}

static void tell_listed_partitions(struct request *rq, const struct coordinator_item *items,
                                   struct kp_list_groups_response *out)
{
    const struct listing *l = rq->state;
    uint8_t *listed = arena_alloc(&rq->arena, (size_t)l->count + 1);
    for (int32_t i = 0; i < l->count; i++)
        listed[i] = items[i].error == KE_NONE;
    kp_tag_add(&out->unknown_tags, KP_TAG_LISTED_PARTITIONS, slice_of(listed, (size_t)l->count), &rq->arena);
}

// A shard that is still loading fails the request, because a partial list would look complete.
static void reply(struct request *rq, const struct coordinator_item *items)
{
    const struct listing *l = rq->state;
    struct kp_list_groups_response out = {.throttle_time_ms = rq->throttle_ms};
    size_t total = 0;
    for (int32_t i = 0; i < l->count; i++) {
        total += (size_t)l->parts[i].groups_count;
        if (items[i].error != KE_NONE && items[i].error != KE_NOT_COORDINATOR)
            out.error_code = items[i].error;
    }
    out.groups = arena_alloc(&rq->arena, total * sizeof *out.groups);
    for (int32_t i = 0; i < l->count && out.error_code == KE_NONE; i++)
        for (int32_t j = 0; j < l->parts[i].groups_count; j++)
            out.groups[out.groups_count++] = l->parts[i].groups[j];
    if (kp_tag_has(&l->in->unknown_tags, KP_TAG_MIRROR))
        tell_listed_partitions(rq, items, &out);
    REQUEST_REPLY(rq, list_groups_response, &out);
}

static const struct coordinator_op op = {.run = run, .reply = reply};

void api_list_groups(struct request *rq)
{
    const struct kp_list_groups_request *in = REQUEST_DECODE(rq, list_groups_request);
    if (!in)
        return;
    struct coordinator *groups = request_broker(rq)->groups;
    int32_t count = coordinator_partitions(groups, rq);
    struct listing *l = arena_zalloc(&rq->arena, sizeof *l + (size_t)count * sizeof *l->parts);
    l->in = in;
    l->count = count;
    rq->state = l;
    struct coordinator_item *items = arena_zalloc(&rq->arena, (size_t)count * sizeof *items);
    for (int32_t i = 0; i < count; i++)
        items[i].partition = i;
    coordinator_submit(groups, rq, &op, items, count);
}
