// SPDX-License-Identifier: Apache-2.0
// ListOffsets: the ends of a log, and offsets by time.
//
// Ends are answered at once; a search by time may read and unpack batches, so it runs on the read pool and
// the answer follows. Searches that need a download run again after a pause, until the request's timeout.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/lag_tags.h"
#include "core/protocol/repeats.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/partition_lookup.h"
#include "core/server/partition/partition_search.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/broker/preload.h"
#include "core/server/broker/replica_sample.h"
#include "core/server/tier/cache/remote_cache.h"

#define NOT_AVAILABLE_FROM 5 // version that knows OFFSET_NOT_AVAILABLE
#define PAUSE_MS_MAX 100     // between two runs of searches that wait for the object store

typedef struct kp_list_offsets_response_list_offsets_partition_response partition_answer;

// A search by time.
struct search {
    struct partition *partition; // one reference
    struct partition_search state;
    partition_answer *answer; // its place
    log_offset from;          // of KP_TAG_SEARCH_FROM_OFFSET; -1 without it
    bool tells_wait;
};

// A partition that the request names.
struct named {
    struct slice topic;                                                 // its topic
    const struct kp_list_offsets_request_list_offsets_partition *asked; // what is asked
    partition_answer *answer;                                           // its place
};

struct list_op {
    struct request *rq;                  // the request
    struct node_job job;                 // searches
    struct node_timer timer;             // runs the job again
    uint64_t pause_ms;                   // before that
    mono_us deadline;                    // for downloads
    struct search *searches;             // to be done
    int32_t searches_count;              // number of them
    int8_t isolation;                    // as asked
    bool consumer;                       // not a replica or a debug client, which see the log up to its end
    bool leader_only;                    // debug clients may ask followers
    struct kp_list_offsets_response out; // the answer
};

static bool version_knows(int16_t version, int64_t time)
{
    switch (time) {
    case TIME_LATEST:
    case TIME_EARLIEST:
        return true;
    case TIME_MAX_TIMESTAMP:
        return version >= 7;
    case TIME_EARLIEST_LOCAL:
        return version >= 8;
    case TIME_LATEST_TIERED:
        return version >= 9;
    case TIME_EARLIEST_PENDING:
        return version >= 11;
    default:
        return time >= 0;
    }
}

static int16_t not_available(const struct list_op *op)
{
    return op->rq->version >= NOT_AVAILABLE_FROM ? KE_OFFSET_NOT_AVAILABLE : KE_LEADER_NOT_AVAILABLE;
}

static void answer_end(const struct list_op *op, struct partition *p, int64_t time,
                       leader_epoch current_epoch, partition_answer *a)
{
    struct partition_search s = {.timestamp = time,
                                 .current_epoch = current_epoch,
                                 .leader_only = op->leader_only,
                                 .consumer = op->consumer,
                                 .committed = op->isolation == 1};
    partition_search_end(p, &s);
    a->error_code = s.error == KE_OFFSET_NOT_AVAILABLE ? not_available(op) : s.error;
    a->offset = s.found.offset;
    a->leader_epoch = s.found.epoch;
}

// A search also finds nothing among records without timestamps. Returns the end if there are no records, else
// -1.
static log_offset end_if_nothing_is_left(const struct list_op *op, const struct search *s,
                                         struct backlog_walks *walks)
{
    int64_t age_ms = -1;
    bool no_records = false;
    log_offset from = s->from;
    log_offset end =
        replica_sample_backlog(request_broker(op->rq), s->partition, walks, &from, &age_ms, &no_records);
    return no_records ? end : -1;
}

// Leaves those in op->searches that wait for a download.
static void search_all(struct node_job *j)
{
    struct list_op *op = LIST_ENTRY(j, struct list_op, job);
    struct backlog_walks walks = {0};
    int32_t waiting = 0;
    for (int32_t i = 0; i < op->searches_count; i++) {
        struct search *s = &op->searches[i];
        if (!partition_search_run(s->partition, &s->state)) {
            op->searches[waiting++] = *s;
            continue;
        }
        s->answer->error_code =
            s->state.error == KE_OFFSET_NOT_AVAILABLE ? not_available(op) : s->state.error;
        s->answer->offset = s->state.found.offset;
        if (s->state.error == KE_NONE && s->state.found.offset < 0 && s->from >= 0 && s->state.timestamp == 0)
            s->answer->offset = end_if_nothing_is_left(op, s, &walks);
        s->answer->timestamp = s->state.found.timestamp;
        s->answer->leader_epoch = s->state.found.epoch;
        if (s->tells_wait && s->state.error == KE_NONE) {
            log_offset first = s->answer->offset < 0 ? s->from : s->answer->offset;
            kp_tag_add_waited(&s->answer->unknown_tags, partition_usage_waited_ms(s->partition, first),
                              &op->rq->arena);
        }
        partition_unref(s->partition);
    }
    backlog_walks_fini(&walks);
    op->searches_count = waiting;
}

static void finish(struct list_op *op)
{
    for (int32_t i = 0; i < op->searches_count; i++) {
        op->searches[i].answer->error_code = KE_REQUEST_TIMED_OUT;
        partition_unref(op->searches[i].partition);
    }
    if (request_gone(op->rq)) {
        request_abandon(op->rq);
        return;
    }
    REQUEST_REPLY(op->rq, list_offsets_response, &op->out);
}

static void cancel(struct request *rq)
{
    struct list_op *op = rq->state;
    node_timer_stop(rq->loop->loop, &op->timer);
    finish(op);
}

static void search_again(struct node_timer *t)
{
    struct list_op *op = LIST_ENTRY(t, struct list_op, timer);
    op->rq->cancel = NULL;
    node_pool_run(request_broker(op->rq)->pool_read, &op->job);
}

static void searched(struct node_job *j)
{
    struct list_op *op = LIST_ENTRY(j, struct list_op, job);
    struct node_loop *loop = op->rq->loop->loop;
    if (op->searches_count == 0 || request_gone(op->rq) || node_now(loop) >= op->deadline) {
        finish(op);
        return;
    }
    op->pause_ms += op->pause_ms < PAUSE_MS_MAX ? PARTITION_SEARCH_RETRY_MS : 0;
    op->rq->state = op;
    op->rq->cancel = cancel;
    op->timer.fire = search_again;
    node_timer_start(loop, &op->timer, op->pause_ms);
}

static void take(struct list_op *op, struct slice topic,
                 const struct kp_list_offsets_request_list_offsets_partition *in, partition_answer *a)
{
    struct request *rq = op->rq;
    if (!version_knows(rq->version, in->timestamp)) {
        a->error_code = KE_UNSUPPORTED_VERSION;
        return;
    }
    struct partition *p = partition_lookup(rq, topic, in->partition_index, ACL_DESCRIBE, &a->error_code);
    if (p == NULL) {
        return;
    }
    if (in->timestamp >= 0 || in->timestamp == TIME_MAX_TIMESTAMP) {
        log_offset from = kp_tag_get_search_from_offset(&in->unknown_tags);
        struct partition_search search = {.timestamp = in->timestamp,
                                          .largest = in->timestamp == TIME_MAX_TIMESTAMP,
                                          .from = from,
                                          .current_epoch = in->current_leader_epoch,
                                          .leader_only = op->leader_only,
                                          .consumer = op->consumer,
                                          .committed = op->isolation == 1};
        op->searches[op->searches_count++] = (struct search){
            p, search, a, kp_tag_has(&in->unknown_tags, KP_TAG_SEARCH_FROM_OFFSET) ? from : -1,
            kp_tag_has(&in->unknown_tags, KP_TAG_PROGRESS)};
        return;
    }
    answer_end(op, p, in->timestamp, in->current_leader_epoch, a);
    if (a->error_code == KE_NONE && kp_tag_has(&in->unknown_tags, KP_TAG_PROGRESS)) {
        kp_tag_add_progress(&a->unknown_tags, partition_usage_offsets_per_hour(p), &rq->arena);
    }
    partition_unref(p);
}

static int by_partition(const void *a, const void *b)
{
    const struct named *x = a;
    const struct named *y = b;
    if (x->asked->partition_index != y->asked->partition_index) {
        return x->asked->partition_index < y->asked->partition_index ? -1 : 1;
    }
    return slice_compare(x->topic, y->topic);
}

// The time lag of many groups needs a search from each one's offset.
static bool may_repeat(const struct named *all, size_t count)
{
    bool may = count <= KP_REPEATED_SEARCHES_MAX;
    for (size_t i = 0; may && i < count; i++) {
        may = all[i].asked->timestamp == 0 &&
              kp_tag_has(&all[i].asked->unknown_tags, KP_TAG_SEARCH_FROM_OFFSET);
    }
    return may;
}

// Otherwise a partition that is named twice gets INVALID_REQUEST each time.
static void take_all(struct list_op *op, struct named *all, size_t count)
{
    bool must_differ = !may_repeat(all, count);
    if (count > 1) {
        qsort(all, count, sizeof *all, by_partition);
    }
    for (size_t i = 0; i < count; i++) {
        struct named *n = &all[i];
        kp_list_offsets_response_list_offsets_partition_response_init(n->answer);
        n->answer->partition_index = n->asked->partition_index;
        if (must_differ &&
            ((i > 0 && by_partition(n, n - 1) == 0) || (i + 1 < count && by_partition(n, n + 1) == 0))) {
            n->answer->error_code = KE_INVALID_REQUEST;
        } else {
            take(op, n->topic, n->asked, n->answer);
        }
    }
}

static bool deferred(struct request *rq, const struct kp_list_offsets_request *in)
{
    struct preload logs = {.rq = rq};
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            preload_add_named(&logs, in->topics[i].name, in->topics[i].partitions[k].partition_index);
        }
    }
    return preload_defer(&logs);
}

void api_list_offsets(struct request *rq)
{
    struct kp_list_offsets_request *in = REQUEST_DECODE(rq, list_offsets_request);
    if (in == NULL || deferred(rq, in)) {
        return;
    }
    size_t all = 0;
    for (int32_t i = 0; i < in->topics_count; i++) {
        all += (size_t)in->topics[i].partitions_count;
    }
    if (!request_has_room(rq, all, sizeof(struct search) + sizeof(struct named) + sizeof(partition_answer))) {
        return;
    }
    struct list_op *op = arena_zalloc(&rq->arena, sizeof *op);
    op->rq = rq;
    op->isolation = in->isolation_level;
    op->consumer = in->replica_id == -1;
    op->leader_only = in->replica_id != -2;
    op->searches = arena_alloc(&rq->arena, all * sizeof *op->searches);
    struct named *named = arena_alloc(&rq->arena, all * sizeof *named);
    size_t count = 0;
    kp_list_offsets_response_init(&op->out);
    op->out.throttle_time_ms = rq->throttle_ms;
    op->out.topics_count = in->topics_count;
    op->out.topics = arena_alloc(&rq->arena, (size_t)in->topics_count * sizeof *op->out.topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_list_offsets_response_list_offsets_topic_response *t = &op->out.topics[i];
        kp_list_offsets_response_list_offsets_topic_response_init(t);
        t->name = in->topics[i].name;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_alloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            named[count++] = (struct named){t->name, &in->topics[i].partitions[k], &t->partitions[k]};
        }
    }
    take_all(op, named, count);
    if (op->searches_count == 0) {
        REQUEST_REPLY(rq, list_offsets_response, &op->out);
        return;
    }
    int64_t wait_ms =
        in->timeout_ms > 0 ? in->timeout_ms : remote_cache_search_wait_ms(request_broker(rq)->env.remote);
    op->deadline = node_now(rq->loop->loop) + (mono_us)(wait_ms < INT32_MAX ? wait_ms : INT32_MAX) * 1000;
    op->job = (struct node_job){.work = search_all, .done = searched, .loop = rq->loop->loop};
    node_pool_run(request_broker(rq)->pool_read, &op->job);
}
