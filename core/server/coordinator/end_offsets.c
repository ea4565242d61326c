// SPDX-License-Identifier: Apache-2.0
// Reads the offsets of local partitions, and sends one call for each topic and other leader.
#include "core/server/coordinator/end_offsets.h"

#include <stdlib.h>

#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_query.h"

#define AS_CONSUMER (-1) // replica id
#define TIME_LATEST (-1)
#define TIME_EARLIEST (-2)
#define EPOCH_UNCHECKED (-1)

struct wanted {
    struct list_node link; // in its call
    struct end_offset *item;
    bool repeats; // the one before it in sorted order
};

struct topic_call {
    struct broker_call call; // its key is the topic's name
    struct end_offset_lookup *lookup;
    broker_id leader;
    struct list wanted;      // struct wanted
    int32_t count;           // of them
    struct topic_call *next; // for the same topic
};

static struct end_offset *item_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct wanted, link)->item;
}

static void count_down(struct end_offset_lookup *lookup)
{
    if (--lookup->outstanding > 0)
        return;
    for (int32_t i = 1; i < lookup->count; i++)
        if (lookup->sorted[i].repeats)
            lookup->sorted[i].item->offset = lookup->sorted[i - 1].item->offset;
    lookup->done(lookup);
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_list_offsets_request *out = request;
    out->replica_id = AS_CONSUMER;
    out->topics = arena_zalloc(arena, (size_t)count * sizeof *out->topics);
    out->topics_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct topic_call *c = LIST_ENTRY(calls[i], struct topic_call, call);
        struct kp_list_offsets_request_list_offsets_topic *t = &out->topics[i];
        t->name = c->call.key;
        t->partitions = arena_alloc(arena, (size_t)c->count * sizeof *t->partitions);
        LIST_FOR_EACH(it, &c->wanted)
        {
            t->partitions[t->partitions_count++] = (struct kp_list_offsets_request_list_offsets_partition){
                .partition_index = item_at(it)->partition,
                .current_leader_epoch = EPOCH_UNCHECKED,
                .timestamp = c->lookup->wants_starts ? TIME_EARLIEST : TIME_LATEST};
        }
    }
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct kp_list_offsets_response *in = response;
    if (index >= in->topics_count)
        return NULL;
    *key = in->topics[index].name;
    return &in->topics[index];
}

// Kafka answers in any order and Kraft in that of the request, so each search starts after the last match.
static void call_done(struct broker_call *call, const void *result)
{
    struct topic_call *c = LIST_ENTRY(call, struct topic_call, call);
    const struct kp_list_offsets_response_list_offsets_topic_response *t = result;
    int32_t count = t ? t->partitions_count : 0;
    int32_t at = 0;
    LIST_FOR_EACH(it, &c->wanted)
    {
        for (int32_t tries = 0; tries < count; tries++) {
            const struct kp_list_offsets_response_list_offsets_partition_response *p = &t->partitions[at];
            at = (at + 1) % count;
            if (p->partition_index == item_at(it)->partition) {
                item_at(it)->offset = p->error_code == KE_NONE ? p->offset : -1;
                break;
            }
        }
    }
    count_down(c->lookup);
}

const struct broker_api end_offsets_api = {
    .name = "share-lag",
    .key = KP_API_LIST_OFFSETS,
    .version_min = KP_LIST_OFFSETS_REQUEST_MIN_VERSION,
    .version_max = KP_LIST_OFFSETS_REQUEST_MAX_VERSION,
    .build = build_request,
    .result = result_at,
    .done = call_done,
};

static log_offset local_offset(struct broker_loop *loop, const struct end_offset_lookup *lookup,
                               const struct end_offset *item)
{
    struct partition *p =
        partition_cache_find(&loop->partitions, loop->broker->replicas, item->topic_id, item->partition);
    if (!p)
        return -1;
    struct partition_snapshot s = partition_snapshot(p);
    if (lookup->wants_starts)
        return s.error == KE_NONE ? s.log_start : -1;
    return s.error == KE_NONE && s.knows_end ? s.high_watermark : -1;
}

// A call can grow after it is queued, because requests are built in a later turn.
static struct topic_call *start_call(struct broker_loop *loop, struct end_offset_lookup *lookup,
                                     struct arena *arena, const struct image_topic *t, broker_id leader)
{
    struct topic_call *c = arena_alloc(arena, sizeof *c);
    *c = (struct topic_call){
        .call.key = arena_dup_slice(arena, topic_name(t)), .lookup = lookup, .leader = leader};
    list_init(&c->wanted);
    lookup->outstanding++;
    broker_calls_send(&loop->end_offsets->calls, leader, &c->call);
    return c;
}

static int compare_wanted(const void *left, const void *right)
{
    const struct end_offset *a = ((const struct wanted *)left)->item;
    const struct end_offset *b = ((const struct wanted *)right)->item;
    int order = memcmp(a->topic_id.b, b->topic_id.b, sizeof a->topic_id.b);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

// Answers `w` or adds it to a call. `calls` are those of its topic so far, and are returned.
static struct topic_call *ask(struct broker_loop *loop, struct end_offset_lookup *lookup, struct arena *arena,
                              struct wanted *w, struct topic_call *calls)
{
    const struct image_topic *t = image_topic(loop->image, w->item->topic_id);
    const struct image_partition *p = t ? topic_partition(t, w->item->partition) : NULL;
    bool is_local = p && p->leader == loop->broker->settings.id;
    w->item->offset = is_local ? local_offset(loop, lookup, w->item) : -1;
    if (!p || is_local || p->leader == LEADER_NONE)
        return calls;
    struct topic_call *c = calls;
    while (c && c->leader != p->leader)
        c = c->next;
    if (!c) {
        c = start_call(loop, lookup, arena, t, p->leader);
        c->next = calls;
        calls = c;
    }
    list_add_tail(&c->wanted, &w->link);
    c->count++;
    return calls;
}

void end_offsets_look_up(struct broker_loop *loop, struct end_offset_lookup *lookup, struct arena *arena)
{
    struct wanted *all = lookup->sorted = arena_zalloc(arena, (size_t)lookup->count * sizeof *all);
    for (int32_t i = 0; i < lookup->count; i++)
        all[i].item = &lookup->items[i];
    qsort(all, (size_t)lookup->count, sizeof *all, compare_wanted);
    lookup->outstanding = 1;
    struct topic_call *calls = NULL;
    for (int32_t i = 0; i < lookup->count; i++) {
        all[i].repeats = i > 0 && compare_wanted(&all[i], &all[i - 1]) == 0;
        if (i > 0 && !uuid_equal(all[i].item->topic_id, all[i - 1].item->topic_id))
            calls = NULL;
        if (!all[i].repeats)
            calls = ask(loop, lookup, arena, &all[i], calls);
    }
    count_down(lookup);
}
