// SPDX-License-Identifier: Apache-2.0
// Picks the offsets that are older than a loss, and sends one OffsetForLeaderEpoch for each topic and leader.
#include "core/server/coordinator/lost_offsets.h"

#include "core/metadata/private_state.h"
#include "core/metadata/topic_copy.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/server/coordinator/end_offsets.h"

#define AS_CONSUMER (-1) // replica id

typedef struct kp_offset_fetch_response_offset_fetch_response_topics fetched_topic;
typedef struct kp_offset_fetch_response_offset_fetch_response_partitions fetched_offset;

struct question {
    struct list_node link; // in its call
    fetched_offset *offset;
    leader_epoch current; // of the partition
};

struct topic_call {
    struct broker_call call; // its key is the topic's name
    struct lost_offsets_check *check;
    broker_id leader;
    struct list questions;
    int32_t count;           // of them
    struct topic_call *next; // for the same topic
};

static void count_down(struct lost_offsets_check *check)
{
    if (--check->outstanding == 0)
        check->done(check);
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_offset_for_leader_epoch_request *out = request;
    out->replica_id = AS_CONSUMER;
    out->topics = arena_zalloc(arena, (size_t)count * sizeof *out->topics);
    out->topics_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct topic_call *c = LIST_ENTRY(calls[i], struct topic_call, call);
        struct kp_offset_for_leader_epoch_request_offset_for_leader_topic *t = &out->topics[i];
        t->topic = c->call.key;
        t->partitions = arena_alloc(arena, (size_t)c->count * sizeof *t->partitions);
        LIST_FOR_EACH(it, &c->questions)
        {
            const struct question *q = LIST_ENTRY(it, struct question, link);
            t->partitions[t->partitions_count++] =
                (struct kp_offset_for_leader_epoch_request_offset_for_leader_partition){
                    .partition = q->offset->partition_index,
                    .current_leader_epoch = q->current,
                    .leader_epoch = q->offset->committed_leader_epoch};
        }
    }
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct kp_offset_for_leader_epoch_response *in = response;
    if (index >= in->topics_count)
        return NULL;
    *key = in->topics[index].topic;
    return &in->topics[index];
}

// Kraft and Kafka both answer the partitions of a topic in the order of the request.
static void call_done(struct broker_call *call, const void *result)
{
    struct topic_call *c = LIST_ENTRY(call, struct topic_call, call);
    const struct kp_offset_for_leader_epoch_response_offset_for_leader_topic_result *t = result;
    struct list_node *n;
    for (int32_t i = 0; t && i < t->partitions_count && (n = list_pop(&c->questions)); i++) {
        const struct kp_offset_for_leader_epoch_response_epoch_end_offset *end = &t->partitions[i];
        fetched_offset *o = LIST_ENTRY(n, struct question, link)->offset;
        if (end->partition != o->partition_index || end->error_code != KE_NONE || end->end_offset < 0 ||
            end->end_offset >= o->committed_offset)
            continue;
        o->committed_offset = end->end_offset;
        o->committed_leader_epoch = end->leader_epoch;
    }
    count_down(c->check);
}

const struct broker_api lost_offsets_api = {
    .name = "lost-offsets",
    .key = KP_API_OFFSET_FOR_LEADER_EPOCH,
    .version_min = KP_OFFSET_FOR_LEADER_EPOCH_REQUEST_MIN_VERSION,
    .version_max = KP_OFFSET_FOR_LEADER_EPOCH_REQUEST_MAX_VERSION,
    .build = build_request,
    .result = result_at,
    .done = call_done,
};

// The unclean epoch outlasts the listing of a loss, but an only replica has none. The clients of a mirrored
// topic bring along the epochs of the other site, which say nothing here.
static bool may_be_lost(const struct image *image, const struct image_topic *t,
                        const struct image_partition *p, const fetched_offset *o)
{
    leader_epoch epoch = o->committed_leader_epoch;
    if (o->error_code != KE_NONE || o->committed_offset <= 0 || epoch < 0 || epoch >= p->epoch)
        return false;
    struct private_section losses = partition_section(PRIVATE_LOSS, topic_id(t), o->partition_index);
    return (epoch < p->unclean_epoch || private_section_entries(image, losses)->entries_count > 0) &&
           !topic_is_or_was_copy(image, topic_id(t));
}

// A call can grow after it is queued, because requests are built in a later turn.
static void ask_about_topic(struct broker_loop *loop, struct lost_offsets_check *check,
                            fetched_topic *fetched, struct arena *arena)
{
    const struct image_topic *t = uuid_is_zero(fetched->topic_id)
                                      ? image_topic_named(loop->image, fetched->name)
                                      : image_topic(loop->image, fetched->topic_id);
    struct topic_call *calls = NULL;
    for (int32_t i = 0; t && i < fetched->partitions_count; i++) {
        fetched_offset *o = &fetched->partitions[i];
        const struct image_partition *p = topic_partition(t, o->partition_index);
        if (!p || p->leader == LEADER_NONE || !may_be_lost(loop->image, t, p, o))
            continue;
        struct topic_call *c = calls;
        while (c && c->leader != p->leader)
            c = c->next;
        if (!c) {
            c = arena_alloc(arena, sizeof *c);
            *c = (struct topic_call){.call.key = arena_dup_slice(arena, topic_name(t)),
                                     .check = check,
                                     .leader = p->leader,
                                     .next = calls};
            calls = c;
            list_init(&c->questions);
            check->outstanding++;
            broker_calls_send(&loop->end_offsets->epoch_calls, p->leader, &c->call);
        }
        struct question *q = arena_alloc(arena, sizeof *q);
        *q = (struct question){.offset = o, .current = p->epoch};
        list_add_tail(&c->questions, &q->link);
        c->count++;
    }
}

void lost_offsets_check(struct broker_loop *loop, struct lost_offsets_check *check,
                        struct kp_offset_fetch_response_offset_fetch_response_group *group,
                        struct arena *arena)
{
    check->outstanding = 1;
    for (int32_t i = 0; i < group->topics_count; i++)
        ask_about_topic(loop, check, &group->topics[i], arena);
    count_down(check);
}
