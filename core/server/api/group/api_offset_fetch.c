// SPDX-License-Identifier: Apache-2.0
// OffsetFetch: reads committed offsets. The older single-group versions are translated to the batched form.
#include "core/group/undo/history_report.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "core/server/api/group/group_api.h"
#include "core/server/coordinator/lost_offsets.h"

#define GROUP_ERROR_FROM 2 // version 1 has errors per partition only
#define BATCHED_FROM 8

typedef struct kp_offset_fetch_response_offset_fetch_response_topic single_topic;
typedef struct kp_offset_fetch_response_offset_fetch_response_partition single_partition;

// rq->state.
struct fetch_exchange {
    struct exchange exchange;                      // first member
    const struct kp_report_history_request *doubt; // see group_doubt_of_fetch
    struct request *rq;
    struct lost_offsets_check check;
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct fetch_exchange *x = state;
    struct kp_offset_fetch_request *in = x->exchange.in;
    struct kp_offset_fetch_response *out = x->exchange.out;
    int16_t error = group_fetch_offsets(s, call, &in->groups[item], &out->groups[item]);
    if (error == KE_NONE && in->require_stable)
        group_withhold_unstable(s, in->groups[item].group_id, &out->groups[item]);
    if (error == KE_NONE && in->groups_count == 1) // a consumer asks for its own group
        x->doubt = group_doubt_of_fetch(s, call, in->groups);
    return error;
}

static single_topic *add_topic(struct arena *arena, struct kp_offset_fetch_response *out, struct slice name,
                               int32_t partitions)
{
    single_topic *t = &out->topics[out->topics_count++];
    *t = (single_topic){.name = name,
                        .partitions = arena_alloc(arena, (size_t)partitions * sizeof *t->partitions),
                        .partitions_count = partitions};
    return t;
}

static void answer_single(struct arena *arena, struct kp_offset_fetch_response *out)
{
    const offset_result *g = out->groups;
    out->error_code = g->error_code;
    out->unknown_tags = g->unknown_tags;
    out->topics = arena_alloc(arena, (size_t)g->topics_count * sizeof *out->topics);
    for (int32_t i = 0; i < g->topics_count; i++) {
        single_topic *t = add_topic(arena, out, g->topics[i].name, g->topics[i].partitions_count);
        for (int32_t j = 0; j < t->partitions_count; j++) {
            const struct kp_offset_fetch_response_offset_fetch_response_partitions *p =
                &g->topics[i].partitions[j];
            t->partitions[j] = (single_partition){.partition_index = p->partition_index,
                                                  .committed_offset = p->committed_offset,
                                                  .committed_leader_epoch = p->committed_leader_epoch,
                                                  .metadata = p->metadata,
                                                  .error_code = p->error_code,
                                                  .unknown_tags = p->unknown_tags};
        }
    }
}

// Without this a client would read "no offset" and reset its position.
static void fail_each_partition(struct arena *arena, const struct kp_offset_fetch_request *in,
                                struct kp_offset_fetch_response *out, int16_t error)
{
    out->topics = arena_alloc(arena, (size_t)in->topics_count * sizeof *out->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        single_topic *t = add_topic(arena, out, in->topics[i].name, in->topics[i].partition_indexes_count);
        for (int32_t j = 0; j < t->partitions_count; j++)
            t->partitions[j] = (single_partition){.partition_index = in->topics[i].partition_indexes[j],
                                                  .committed_offset = -1,
                                                  .metadata = SLICE_LIT(""),
                                                  .error_code = error};
    }
}

static void answer(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_offset_fetch_response *out = x->out;
    for (int32_t i = 0; i < out->groups_count; i++) {
        // Clients retry NOT_COORDINATOR here, but older ones treat COORDINATOR_NOT_AVAILABLE as fatal.
        out->groups[i].error_code =
            (int16_t)(items[i].error == KE_COORDINATOR_NOT_AVAILABLE ? KE_NOT_COORDINATOR : items[i].error);
        if (items[i].error != KE_NONE)
            out->groups[i].topics_count = 0;
    }
    if (rq->version < GROUP_ERROR_FROM && items->error != KE_NONE)
        fail_each_partition(&rq->arena, x->in, out, out->groups->error_code);
    else if (rq->version < BATCHED_FROM)
        answer_single(&rq->arena, out);
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

static void doubt_resolved(void *rq, int16_t error)
{
    answer(rq,
           &(struct coordinator_item){.error = error == KE_NONE ? KE_NONE : KE_COORDINATOR_LOAD_IN_PROGRESS});
}

static void checked(struct lost_offsets_check *check)
{
    const struct fetch_exchange *x = LIST_ENTRY(check, struct fetch_exchange, check);
    struct broker *b = request_broker(x->rq);
    if (x->doubt)
        b->env.ops->report_history(b, x->rq->loop->loop, x->doubt, x->rq, doubt_resolved);
    else
        answer(x->rq, &(struct coordinator_item){.error = KE_NONE});
}

// A consumer asks for its own group. The answers of several shards do not outlive this call.
static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct fetch_exchange *x = rq->state;
    struct kp_offset_fetch_response *out = x->exchange.out;
    if (out->groups_count != 1 || items->error != KE_NONE) {
        answer(rq, items);
        return;
    }
    x->rq = rq;
    x->check.done = checked;
    lost_offsets_check(rq->loop->data, &x->check, out->groups, &rq->arena);
}

static void batch_single(struct arena *arena, struct kp_offset_fetch_request *in)
{
    offset_query *g = arena_alloc(arena, sizeof *g);
    *g = (offset_query){.group_id = in->group_id,
                        .member_epoch = -1,
                        .topics_count = in->topics_count,
                        .unknown_tags = in->unknown_tags};
    if (in->topics_count > 0)
        g->topics = arena_zalloc(arena, (size_t)in->topics_count * sizeof *g->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        g->topics[i].name = in->topics[i].name;
        g->topics[i].partition_indexes = in->topics[i].partition_indexes;
        g->topics[i].partition_indexes_count = in->topics[i].partition_indexes_count;
    }
    in->groups = g;
    in->groups_count = 1;
}

static const struct coordinator_op op = {.run = run, .reply = reply};

void api_offset_fetch(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_offset_fetch_request *in = x->in;
    struct kp_offset_fetch_response *out = x->out;
    rq->state =
        arena_dup(&rq->arena, &(struct fetch_exchange){.exchange = *x}, sizeof(struct fetch_exchange));
    if (rq->version < BATCHED_FROM)
        batch_single(&rq->arena, in);
    struct slice *ids = arena_alloc(&rq->arena, (size_t)in->groups_count * sizeof *ids);
    size_t partitions = 0;
    for (int32_t i = 0; i < in->groups_count; i++) {
        ids[i] = in->groups[i].group_id;
        for (int32_t j = 0; j < in->groups[i].topics_count; j++)
            partitions += (size_t)in->groups[i].topics[j].partition_indexes_count;
    }
    if (!request_has_room(rq, partitions, 2 * sizeof(single_partition)))
        return;
    struct coordinator_item *items =
        group_api_items(rq, ids, in->groups_count, ACL_DESCRIBE, sizeof *out->groups);
    if (!items)
        return;
    out->groups_count = in->groups_count;
    out->groups = arena_zalloc(&rq->arena, (size_t)out->groups_count * sizeof *out->groups);
    for (int32_t i = 0; i < out->groups_count; i++)
        out->groups[i].group_id = ids[i];
    coordinator_submit(request_broker(rq)->groups, rq, &op, items, out->groups_count);
}
