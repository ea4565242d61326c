// SPDX-License-Identifier: Apache-2.0
// DeleteRecords: moves the log start up; answers when every live replica has followed.
//
// The leader moves once the history has the trim (trim_reports.h). Followers learn it with their fetches, so
// the operation looks again every few milliseconds until all have it or the time is over (REQUEST_TIMED_OUT;
// the records are gone all the same). Unlike in Kafka, an acknowledged deletion is durable: the leader writes
// its log start checkpoint before it answers, followers write theirs before they report the new start, and
// the ISR must have its minimum size, because below that a replica outside the ISR may become the next
// leader.
#include "core/base/hmap.h"
#include "core/metadata/protection.h"
#include "core/metadata/topic_copy.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/audit.h"
#include "core/server/api/api.h"
#include "core/server/api/data/undo/trim_reports.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/partition_lookup.h"
#include "core/server/partition/partition_query.h"
#include "core/server/broker/preload.h"

#define LOOK_AGAIN_MS 20 // a follower's fetch returns within its wait or at once when data comes

typedef struct kp_delete_records_response_delete_records_partition_result partition_answer;

struct delete_part {
    struct partition *partition; // one reference; NULL when it is done
    int16_t disk_error;          // of writing the checkpoint
    log_offset target;           // log start to wait for
    partition_answer *answer;    // its place
};

struct delete_op {
    struct request *rq;                    // the request
    struct kp_delete_records_request *in;  // what it asks for
    struct delete_part *parts;             // that wait
    int32_t parts_count;                   // number of them
    mono_us deadline;                      // when to give up
    struct node_job job;                   // writes the checkpoints
    struct node_timer timer;               // looks again
    struct kp_delete_records_response out; // the answer
};

static bool all_followed(struct delete_op *op)
{
    bool all = true;
    for (int32_t i = 0; i < op->parts_count; i++) {
        struct delete_part *part = &op->parts[i];
        if (part->partition == NULL) {
            continue;
        }
        struct partition_snapshot s = partition_snapshot(part->partition);
        int16_t error = part->disk_error != KE_NONE ? part->disk_error : s.error;
        log_offset low = error == KE_NONE ? s.low_watermark : -1;
        if (error == KE_NONE && (low < part->target || s.under_min_isr)) {
            all = false;
            part->answer->error_code = KE_REQUEST_TIMED_OUT; // unless it comes to pass
            continue;
        }
        part->answer->error_code = error;
        part->answer->low_watermark = low;
        partition_unref(part->partition);
        part->partition = NULL;
    }
    return all;
}

static void look(struct delete_op *op)
{
    struct request *rq = op->rq;
    bool over = node_now(rq->loop->loop) >= op->deadline || request_gone(rq);
    if (!all_followed(op) && !over) {
        node_timer_start(rq->loop->loop, &op->timer, LOOK_AGAIN_MS);
        return;
    }
    for (int32_t i = 0; i < op->parts_count; i++) {
        partition_unref(op->parts[i].partition);
    }
    REQUEST_REPLY(rq, delete_records_response, &op->out);
}

static void look_again(struct node_timer *t)
{
    look((struct delete_op *)(void *)((char *)t - offsetof(struct delete_op, timer)));
}

// One checkpoint for each directory covers all of its partitions. Each first writes its own files.
static void persist(struct node_job *j)
{
    struct delete_op *op = LIST_ENTRY(j, struct delete_op, job);
    for (int32_t i = 0; i < op->parts_count; i++) {
        if (partition_note_log_start(op->parts[i].partition) != 0)
            op->parts[i].disk_error = KE_KAFKA_STORAGE_ERROR;
    }
    struct hmap by_dir; // the latest part in each directory
    hmap_init(&by_dir, HMAP_U64);
    for (int32_t i = 0; i < op->parts_count; i++) {
        struct delete_part *part = &op->parts[i];
        const struct delete_part *earlier =
            hmap_put_u64(&by_dir, (uintptr_t)partition_log_dir(part->partition), part);
        if (part->disk_error == KE_NONE)
            part->disk_error =
                earlier != NULL ? earlier->disk_error : partition_persist_log_start(part->partition);
    }
    hmap_fini(&by_dir);
}

static void persist_cb(struct node_job *j)
{
    look(LIST_ENTRY(j, struct delete_op, job));
}

static bool ends_lost_range(struct request *rq, struct slice topic, partition_id index, log_offset offset)
{
    int16_t error;
    struct partition *p = partition_lookup_authorized(rq, topic, index, &error);
    if (p == NULL) {
        return false;
    }
    bool ends = partition_ends_lost_range(p, offset);
    partition_unref(p);
    return ends;
}

static void take(struct delete_op *op, struct slice topic, log_offset offset, partition_answer *a)
{
    struct wake_list wl = {.count = 0};
    a->low_watermark = -1;
    if (topic_name_is_internal(topic) && authorize_quiet(op->rq->ctx, ACL_DELETE, ACL_TOPIC, topic) &&
        !ends_lost_range(op->rq, topic, a->partition_index, offset)) {
        a->error_code = KE_INVALID_TOPIC_EXCEPTION;
        return;
    }
    struct partition *p = partition_lookup(op->rq, topic, a->partition_index, ACL_DELETE, &a->error_code);
    if (p == NULL) {
        return;
    }
    const struct image *image = request_image(op->rq);
    if (topic_is_protected(image, topic)) {
        a->error_code = KE_POLICY_VIOLATION;
        kp_tag_add(&a->unknown_tags, KP_TAG_REFUSAL,
                   slice_str(protection_refusal(&op->rq->arena, topic, PROTECTED_FROM_TRIM)), &op->rq->arena);
        partition_unref(p);
        return;
    }
    log_offset low = -1;
    log_offset target = -1;
    a->error_code = partition_delete_records(p, offset, &target, &low, &wl);
    wake_list_send(&wl);
    if (a->error_code == KE_NONE) {
        audit_change(op->rq->loop->log, op->rq->ctx, "records deleted", "topic=%s partition=%d before=%lld",
                     AUDIT_TEXT(topic), a->partition_index, (long long)target);
        op->parts[op->parts_count++] = (struct delete_part){.partition = p, .target = target, .answer = a};
        return;
    }
    struct errmsg why;
    if (a->error_code == KE_POLICY_VIOLATION &&
        topic_explain_fixed(image, image_topic_named(image, topic), a->partition_index, &why))
        kp_tag_add(&a->unknown_tags, KP_TAG_REFUSAL, slice_str(why.text), &op->rq->arena);
    partition_unref(p);
}

static bool deferred(struct request *rq, const struct kp_delete_records_request *in)
{
    struct preload logs = {.rq = rq};
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            preload_add_named(&logs, in->topics[i].name, in->topics[i].partitions[k].partition_index);
        }
    }
    return preload_defer(&logs);
}

static void trim(void *data)
{
    struct delete_op *op = data;
    struct request *rq = op->rq;
    const struct kp_delete_records_request *in = op->in;
    kp_delete_records_response_init(&op->out);
    op->out.throttle_time_ms = rq->throttle_ms;
    op->out.topics_count = in->topics_count;
    op->out.topics = arena_alloc(&rq->arena, (size_t)in->topics_count * sizeof *op->out.topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_delete_records_response_delete_records_topic_result *t = &op->out.topics[i];
        kp_delete_records_response_delete_records_topic_result_init(t);
        t->name = in->topics[i].name;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_alloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            kp_delete_records_response_delete_records_partition_result_init(&t->partitions[k]);
            t->partitions[k].partition_index = in->topics[i].partitions[k].partition_index;
            take(op, t->name, in->topics[i].partitions[k].offset, &t->partitions[k]);
        }
    }
    op->job = (struct node_job){.work = persist, .done = persist_cb, .loop = rq->loop->loop};
    node_pool_run(request_broker(rq)->pool_short, &op->job);
}

void api_delete_records(struct request *rq)
{
    struct kp_delete_records_request *in = REQUEST_DECODE(rq, delete_records_request);
    if (in == NULL || deferred(rq, in)) {
        return;
    }
    size_t all = 0;
    for (int32_t i = 0; i < in->topics_count; i++) {
        all += (size_t)in->topics[i].partitions_count;
    }
    struct delete_op *op = arena_zalloc(&rq->arena, sizeof *op);
    op->rq = rq;
    op->in = in;
    op->parts = arena_alloc(&rq->arena, all * sizeof *op->parts);
    op->deadline = node_now(rq->loop->loop) + (mono_us)(in->timeout_ms > 0 ? in->timeout_ms : 0) * 1000;
    op->timer.fire = look_again;
    trim_reports_send(rq, in, op, trim);
}
