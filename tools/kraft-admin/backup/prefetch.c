// SPDX-License-Identifier: Apache-2.0
// Reads what a moment adds to the series into memory, from all brokers at once.
//
// Kafka Streams deletes the records of its repartition topics seconds after they were written. A copy of one
// partition after the other takes longer than that, so beside many such applications one of them overtakes
// every moment. This takes a round trip or a few, and the copy then reads from memory at its own pace.
//
// It is only a cache. What it lacks, for whatever reason, fetch.c asks the leader for, and mirror_rules.h
// judges the batches either way.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/kraft_tags.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "tools/kraft-admin/backup/create.h"

#define HELD_BYTES_MAX ((size_t)256 << 20) // half of it is reserved for topics that were overtaken
#define REQUEST_BYTES_MAX ((size_t)16 << 20)
#define PARTITION_BYTES (1 << 20)
#define OFFSET_MAX (INT64_MAX / 2) // a batch that starts here cannot overflow

enum prefetch_state {
    PREFETCH_UNWANTED,  // the series has all of the moment, or this cannot help
    PREFETCH_READING,   // from `next` on
    PREFETCH_OVERTAKEN, // the log starts beyond `next`
};

struct prefetched {
    enum prefetch_state state;
    leader_epoch epoch;
    log_offset from, next; // `batches` has what the log had in between
    struct strbuf batches;
    struct mirror_response last; // without its records
    int64_t asked_ms;            // for that
};

struct prefetch {
    struct uuid topic_id;
    int32_t count;
    struct prefetched partitions[];
};

static void drop(struct backup *b, struct prefetched *p)
{
    b->prefetched_bytes -= p->batches.len;
    strbuf_fini(&p->batches);
    *p = (struct prefetched){.state = PREFETCH_UNWANTED};
}

void prefetch_drop(struct topic_backup *t)
{
    for (int32_t i = 0; t->prefetch && i < t->prefetch->count; i++)
        drop(t->b, &t->prefetch->partitions[i]);
    mem_free(t->prefetch);
    t->prefetch = NULL;
}

// ---- what is wanted

// A gap behind an open transaction begins a new series (fetch.c), which needs all that the topic has.
static bool begins_anew(const struct topic_backup *t)
{
    const struct series *s = t->series;
    for (int32_t i = 0; i < s->partitions_count && i < t->live->partitions_count; i++)
        if (s->partitions[i].open_count > 0 && s->partitions[i].next < t->live->partitions[i].start)
            return true;
    return !uuid_equal(s->topic_id, t->live->id);
}

// `copied`: where the series goes on. The batch before that is compared.
static void plan_partition(struct topic_backup *t, partition_id index, log_offset copied)
{
    const struct live_partition *live = &t->live->partitions[index];
    struct prefetched *p = &t->prefetch->partitions[index];
    log_offset from = copied > live->start ? copied - 1 : live->start;
    bool is_wanted = live->start >= 0 && live->leader >= 0 && copied < live->end;
    if (is_wanted && p->state == PREFETCH_READING && p->epoch == live->epoch && p->from <= from &&
        p->next >= live->start)
        return;
    drop(t->b, p);
    if (is_wanted)
        *p = (struct prefetched){.state = PREFETCH_READING,
                                 .epoch = live->epoch,
                                 .from = from,
                                 .next = from,
                                 .last = {.purged_below = -1}};
}

// The rules for a compacted topic need each response as it came.
static void plan_topic(struct topic_backup *t)
{
    bool is_wanted =
        backup_includes(t) && t->state != TOPIC_NEW && !t->compacted && !uuid_is_zero(t->live->id);
    if (!is_wanted || (t->prefetch && (t->prefetch->count != t->live->partitions_count ||
                                       !uuid_equal(t->prefetch->topic_id, t->live->id))))
        prefetch_drop(t);
    if (!is_wanted)
        return;
    if (!t->prefetch) {
        t->prefetch =
            mem_zalloc(sizeof *t->prefetch + (size_t)t->live->partitions_count * sizeof(struct prefetched));
        t->prefetch->topic_id = t->live->id;
        t->prefetch->count = t->live->partitions_count;
    }
    int32_t continued = begins_anew(t) ? 0 : t->series->partitions_count;
    for (partition_id i = 0; i < t->prefetch->count; i++)
        plan_partition(t, i, i < continued ? t->series->partitions[i].next : 0);
}

// ---- one round of requests

enum reach {
    REACH_MOMENT,  // partitions that lack records of the moment
    REACH_LOG_END, // all
};

static bool is_due(const struct topic_backup *t, partition_id index, enum reach reach)
{
    const struct prefetched *p = &t->prefetch->partitions[index];
    return p->state == PREFETCH_READING &&
           (reach == REACH_LOG_END || p->next < t->live->partitions[index].end) &&
           t->b->prefetched_bytes < (t->was_overtaken ? HELD_BYTES_MAX : HELD_BYTES_MAX / 2);
}

static void add_topic(struct kp_fetch_request *q, const struct topic_backup *t, broker_id leader,
                      enum reach reach)
{
    struct kp_fetch_request_fetch_topic topic = {.topic_id = t->live->id};
    for (partition_id i = 0; i < t->prefetch->count; i++) {
        if (t->live->partitions[i].leader != leader || !is_due(t, i, reach))
            continue;
        if (!topic.partitions)
            topic.partitions =
                arena_alloc(&t->b->a->arena, (size_t)t->prefetch->count * sizeof *topic.partitions);
        struct kp_fetch_request_fetch_partition *p = &topic.partitions[topic.partitions_count++];
        kp_fetch_request_fetch_partition_init(p);
        p->partition = i;
        p->current_leader_epoch = t->prefetch->partitions[i].epoch;
        p->fetch_offset = t->prefetch->partitions[i].next;
        p->partition_max_bytes = PARTITION_BYTES;
    }
    if (topic.partitions)
        q->topics[q->topics_count++] = topic;
}

// A broker fills its response in the order of the request, so the topics that were overtaken come first.
static struct kp_fetch_request *request_for(const struct backup *b, broker_id leader, enum reach reach)
{
    struct arena *arena = &b->a->arena;
    struct kp_fetch_request *q = arena_alloc(arena, sizeof *q);
    size_t share = HELD_BYTES_MAX / 4 / b->a->client->brokers_count;
    kp_fetch_request_init(q);
    q->max_bytes = (int32_t)(share < REQUEST_BYTES_MAX ? share : REQUEST_BYTES_MAX);
    q->topics = arena_alloc(arena, b->topics_count * sizeof *q->topics);
    kp_tag_add_flag(&q->unknown_tags, KP_TAG_MIRROR, arena);
    for (int urgent = 1; urgent >= 0; urgent--)
        for (const struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++)
            if (t->prefetch && t->was_overtaken == urgent)
                add_topic(q, t, leader, reach);
    return q->topics_count > 0 ? q : NULL;
}

static void take_partition(struct topic_backup *t, const struct kp_fetch_response_partition_data *in,
                           int64_t asked_ms)
{
    if (in->partition_index < 0 || in->partition_index >= t->prefetch->count)
        return;
    struct prefetched *p = &t->prefetch->partitions[in->partition_index];
    if (p->state != PREFETCH_READING)
        return;
    if (in->error_code == KE_OFFSET_OUT_OF_RANGE) {
        p->state = PREFETCH_OVERTAKEN;
        t->was_overtaken = true;
    }
    if (in->error_code != KE_NONE)
        return;
    p->last = backup_response_of(in, asked_ms);
    p->last.records = SLICE_NULL;
    p->asked_ms = asked_ms;
    for (struct batch_iter it = batch_iter_of(in->records.bytes); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) < 0 || batch_base_offset(it.batch) > OFFSET_MAX ||
            batch_next_offset(it.batch) <= p->next)
            break;
        strbuf_add(&p->batches, it.batch, it.size);
        t->b->prefetched_bytes += it.size;
        p->next = batch_next_offset(it.batch);
    }
}

static int compare_ids(const void *a, const void *b)
{
    return uuid_compare((*(struct topic_backup *const *)a)->prefetch->topic_id,
                        (*(struct topic_backup *const *)b)->prefetch->topic_id);
}

// Returns whether it has got records.
static bool fetch_round(struct backup *b, enum reach reach)
{
    struct admin *a = b->a;
    size_t before = b->prefetched_bytes, count = 0;
    arena_reset(&a->arena);
    struct fan_out brokers = {.a = a, .count = a->client->brokers_count};
    void **requests = fan_out_repeat(&brokers, NULL), **responses;
    for (size_t i = 0; i < brokers.count; i++)
        requests[i] = request_for(b, a->client->brokers[i].id, reach);
    struct topic_backup **by_id = arena_alloc(&a->arena, b->topics_count * sizeof(struct topic_backup *));
    for (struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++)
        if (t->prefetch)
            by_id[count++] = t;
    qsort((void *)by_id, count, sizeof(struct topic_backup *), compare_ids);
    int64_t asked_ms = kclient_now_ms();
    (void)fan_out_call(&brokers, KP_API_FETCH, FETCH_BY_ID, requests, &responses);
    for (size_t i = 0; i < brokers.count; i++) {
        const struct kp_fetch_response *r = responses[i];
        for (int32_t k = 0; r && k < r->responses_count; k++) {
            struct topic_backup key = {.prefetch = &(struct prefetch){.topic_id = r->responses[k].topic_id}};
            struct topic_backup **t = bsearch((void *)&(struct topic_backup *){&key}, (void *)by_id, count,
                                              sizeof(struct topic_backup *), compare_ids);
            for (int32_t n = 0; t && n < r->responses[k].partitions_count; n++)
                take_partition(*t, &r->responses[k].partitions[n], asked_ms);
        }
    }
    return b->prefetched_bytes > before;
}

bool prefetch_moment(struct backup *b)
{
    for (size_t i = 0; i < b->topics_count; i++)
        plan_topic(&b->topics[i]);
    while (fetch_round(b, REACH_MOMENT))
        continue;
    for (const struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++)
        for (int32_t i = 0; t->prefetch && i < t->prefetch->count; i++)
            if (t->prefetch->partitions[i].state == PREFETCH_OVERTAKEN)
                return false;
    return true;
}

void prefetch_ahead(struct backup *b)
{
    (void)fetch_round(b, REACH_LOG_END);
}

// ---- answers

static struct prefetched *find(const struct topic_backup *t, partition_id index)
{
    struct prefetched *p = t->prefetch ? &t->prefetch->partitions[index] : NULL;
    return p && p->state == PREFETCH_READING ? p : NULL;
}

bool prefetch_knows_start(const struct topic_backup *t, partition_id index, log_offset offset)
{
    return find(t, index) && offset < t->live->partitions[index].start;
}

bool prefetch_answer(const struct topic_backup *t, partition_id index, log_offset offset,
                     struct mirror_response *out)
{
    const struct live_partition *live = &t->live->partitions[index];
    const struct prefetched *p = find(t, index);
    if (!p)
        return false;
    *out = p->last;
    out->high_watermark = p->next > live->end ? p->next : live->end;
    out->log_start = live->start;
    out->age_ms = p->asked_ms > 0 ? kclient_now_ms() - p->asked_ms : 0;
    out->records = strbuf_slice(&p->batches);
    for (struct batch_iter it = batch_iter_of(out->records);
         batch_iter_next(&it) && batch_next_offset(it.batch) <= offset;)
        out->records = it.rest;
    if (offset >= p->from && (offset < p->next || offset == live->end))
        return true;
    out->error = KE_OFFSET_OUT_OF_RANGE;
    return offset < live->start;
}

void prefetch_forget(struct topic_backup *t, partition_id index)
{
    if (t->prefetch)
        drop(t->b, &t->prefetch->partitions[index]);
}
