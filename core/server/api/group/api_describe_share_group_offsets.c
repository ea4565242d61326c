// SPDX-License-Identifier: Apache-2.0
// DescribeShareGroupOffsets: the start offsets and the lag of share groups.
//
// 1. The group coordinator lists the partitions of the groups for which the request names no topics.
// 2. The share coordinator gives each partition's start offset, and how many records beyond it are finished.
// 3. The leaders give the end offsets. They come last, so that they are not older than the start offsets.
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "core/server/api/group/share_group_api.h"
#include "core/server/coordinator/end_offsets.h"
#include "core/server/share/state_client.h"

#define LAG_FROM 1        // version
#define TOPIC_BYTES 512   // that the lookup of the end offsets needs for a topic on one leader
#define MESSAGE_BYTES 128 // of an error message

typedef struct kp_describe_share_group_offsets_request_describe_share_group_offsets_request_group asked_group;
typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_group
    group_answer;
typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_topic
    topic_answer;
typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_partition
    partition_answer;

struct summary {
    struct share_state_call call;
    struct description *owner;
    partition_answer *answer;
};

struct description {
    struct exchange exchange;
    struct request *rq;
    int32_t *listed;               // for each item of step 1, its group
    int32_t listed_count;          // of them
    struct summary *summaries;     // step 2
    int32_t count, outstanding;    // of them
    struct end_offset_lookup ends; // step 3, with one item for each summary
};

static void respond(struct description *d)
{
    struct kp_describe_share_group_offsets_response *out = d->exchange.out;
    out->throttle_time_ms = d->rq->throttle_ms;
    request_reply(d->rq, &kp_describe_share_group_offsets_response_type, out);
}

// ---- step 3

static bool has_lag(const struct summary *s)
{
    return s->call.error == KE_NONE && s->call.state.start >= 0 && s->call.state.complete >= 0;
}

static void ends_known(struct end_offset_lookup *lookup)
{
    struct description *d = LIST_ENTRY(lookup, struct description, ends);
    const struct end_offset *end = lookup->items;
    for (const struct summary *s = d->summaries; s < d->summaries + d->count; s++) {
        log_offset offset = has_lag(s) ? end++->offset : -1;
        if (offset >= 0) {
            int64_t open = offset - s->call.state.start;
            s->answer->lag = open > s->call.state.complete ? open - s->call.state.complete : 0;
        }
    }
    respond(d);
}

static void look_up_ends(struct description *d)
{
    struct request *rq = d->rq;
    d->ends = (struct end_offset_lookup){
        .items = arena_alloc(&rq->arena, (size_t)d->count * sizeof *d->ends.items), .done = ends_known};
    for (const struct summary *s = d->summaries; s < d->summaries + d->count; s++)
        if (has_lag(s))
            d->ends.items[d->ends.count++] =
                (struct end_offset){.topic_id = s->call.key.topic_id, .partition = s->call.key.partition};
    end_offsets_look_up(rq->loop->data, &d->ends, &rq->arena);
}

// ---- step 2

// A partition that does not exist simply has no offset, as in OffsetFetch.
static void summarized(struct share_state_call *call)
{
    struct summary *s = LIST_ENTRY(call, struct summary, call);
    struct description *d = s->owner;
    if (call->error == KE_NONE) {
        s->answer->start_offset = call->state.start;
        s->answer->leader_epoch = call->state.leader_epoch;
    } else if (call->error != KE_UNKNOWN_TOPIC_OR_PARTITION) {
        s->answer->error_code = call->error;
        s->answer->error_message = slice_str(call->message);
    }
    if (--d->outstanding > 0)
        return;
    if (d->rq->version >= LAG_FROM)
        look_up_ends(d);
    else
        respond(d);
}

static void summarize_topic(struct description *d, struct slice group, const topic_answer *t)
{
    const struct image_topic *known = image_topic(request_image(d->rq), t->topic_id);
    for (partition_answer *p = t->partitions; p && p < t->partitions + t->partitions_count; p++) {
        p->start_offset = -1;
        p->lag = -1;
        if (!known || p->partition_index < 0 || p->partition_index >= topic_partition_count(known))
            continue;
        struct summary *s = &d->summaries[d->count++];
        *s = (struct summary){.call = {.op = SHARE_STATE_SUMMARIZE,
                                       .key = {group, t->topic_id, p->partition_index},
                                       .done = summarized},
                              .owner = d,
                              .answer = p};
        share_state_send(d->rq->loop->data, &s->call);
    }
}

static void summarize(struct description *d, size_t partitions)
{
    const struct kp_describe_share_group_offsets_response *out = d->exchange.out;
    d->summaries = arena_alloc(&d->rq->arena, partitions * sizeof *d->summaries);
    for (int32_t i = 0; i < out->groups_count; i++)
        for (int32_t j = 0; j < out->groups[i].topics_count; j++)
            summarize_topic(d, out->groups[i].group_id, &out->groups[i].topics[j]);
    d->outstanding = d->count;
    if (d->count == 0)
        respond(d);
    else
        request_update_charge(d->rq);
}

// ---- step 1

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct description *d = state;
    struct kp_describe_share_group_offsets_response *out = d->exchange.out;
    group_list_share_partitions(s, call, &out->groups[d->listed[item]]);
    return KE_NONE;
}

static void refuse_group(group_answer *g, const struct coordinator_item *item)
{
    *g = (group_answer){
        .group_id = g->group_id, .error_code = item->error, .error_message = slice_str(item->message)};
}

// What a shard has listed lives only until `listed` returns.
static void keep_topics(struct arena *arena, group_answer *g)
{
    if (g->topics_count == 0)
        return;
    g->topics = arena_dup(arena, g->topics, (size_t)g->topics_count * sizeof *g->topics);
    for (topic_answer *t = g->topics; t < g->topics + g->topics_count; t++) {
        t->topic_name = arena_dup_slice(arena, t->topic_name);
        t->partitions = arena_dup(arena, t->partitions, (size_t)t->partitions_count * sizeof *t->partitions);
    }
}

static void listed(struct request *rq, const struct coordinator_item *items)
{
    struct description *d = rq->state;
    struct kp_describe_share_group_offsets_response *out = d->exchange.out;
    for (int32_t i = 0; i < d->listed_count; i++)
        if (items[i].error != KE_NONE)
            refuse_group(&out->groups[d->listed[i]], &items[i]);
    size_t partitions = 0;
    size_t bytes = 0;
    for (const group_answer *g = out->groups; g < out->groups + out->groups_count; g++) {
        for (int32_t j = 0; j < g->topics_count; j++) {
            partitions += (size_t)g->topics[j].partitions_count;
            bytes += TOPIC_BYTES + g->topics[j].topic_name.len;
            bytes += (size_t)g->topics[j].partitions_count * g->group_id.len; // each call repeats the id
        }
    }
    bytes += partitions * (sizeof(partition_answer) + sizeof(struct summary) + 2 * sizeof(struct end_offset) +
                           MESSAGE_BYTES);
    if (!request_has_room(rq, 1, bytes))
        return;
    for (int32_t i = 0; i < d->listed_count; i++)
        keep_topics(&rq->arena, &out->groups[d->listed[i]]);
    summarize(d, partitions);
}

static const struct coordinator_op op = {.run = run, .reply = listed};

// A topic that the caller may not see, or that does not exist, keeps the zero id.
static void take_named_topics(struct request *rq, const asked_group *in, group_answer *out)
{
    out->topics = arena_zalloc(&rq->arena, (size_t)in->topics_count * sizeof *out->topics);
    out->topics_count = in->topics_count;
    for (int32_t i = 0; i < in->topics_count; i++) {
        topic_answer *t = &out->topics[i];
        t->topic_name = in->topics[i].topic_name;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_zalloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        bool allowed = authorize(rq->ctx, ACL_DESCRIBE, ACL_TOPIC, t->topic_name);
        const struct image_topic *known =
            allowed ? image_topic_named(request_image(rq), t->topic_name) : NULL;
        if (known)
            t->topic_id = topic_id(known);
        for (int32_t j = 0; j < t->partitions_count; j++) {
            t->partitions[j].partition_index = in->topics[i].partitions[j];
            t->partitions[j].error_code = allowed ? KE_NONE : KE_TOPIC_AUTHORIZATION_FAILED;
        }
    }
}

static bool has_room_for_named(struct request *rq, const struct kp_describe_share_group_offsets_request *in)
{
    size_t partitions = 0;
    for (int32_t i = 0; i < in->groups_count; i++)
        for (int32_t j = 0; j < in->groups[i].topics_count; j++)
            partitions += 2 + (size_t)in->groups[i].topics[j].partitions_count;
    return request_has_room(rq, partitions, sizeof(partition_answer));
}

void api_describe_share_group_offsets(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_describe_share_group_offsets_request *in = x->in;
    struct kp_describe_share_group_offsets_response *out = x->out;
    size_t count = (size_t)in->groups_count;
    struct slice *ids = arena_alloc(&rq->arena, count * sizeof *ids);
    for (size_t i = 0; i < count; i++)
        ids[i] = in->groups[i].group_id;
    struct coordinator_item *items =
        share_group_api_items(rq, ids, in->groups_count, ACL_DESCRIBE, sizeof *out->groups);
    if (!items || !has_room_for_named(rq, in))
        return;
    struct description *d = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct description){
        .exchange = *x, .rq = rq, .listed = arena_alloc(&rq->arena, count * sizeof *d->listed)};
    rq->state = d;
    out->groups = arena_zalloc(&rq->arena, count * sizeof *out->groups);
    out->groups_count = in->groups_count;
    for (int32_t i = 0; i < in->groups_count; i++) {
        out->groups[i].group_id = ids[i];
        if (items[i].error == KE_NONE)
            items[i].error = group_api_check_id(ids[i]);
        if (items[i].error != KE_NONE) {
            refuse_group(&out->groups[i], &items[i]);
        } else if (in->groups[i].topics_count >= 0) {
            take_named_topics(rq, &in->groups[i], &out->groups[i]);
        } else {
            items[d->listed_count] = items[i];
            d->listed[d->listed_count++] = i;
        }
    }
    coordinator_submit(request_broker(rq)->groups, rq, &op, items, d->listed_count);
}
