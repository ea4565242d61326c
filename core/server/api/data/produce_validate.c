// SPDX-License-Identifier: Apache-2.0
// Validates the batches of a Produce request, on a pool if they would keep the data loop busy.
//
// The loop unpacks at most LOOP_UNPACK_BYTES for a request. The batch that exceeds this goes to the pool with
// those after it, while the connection's later requests wait. The pool never touches the request's arena, so
// it returns to the loop for each batch that it refuses.
#include "core/base/mem.h"
#include "core/server/api/data/produce_op.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"
#include "core/server/partition/traffic.h"
#include "core/server/request/error_map.h"
#include "core/server/request/quota_meter.h"

#define ZSTD_FROM 7                    // version that may carry zstd
#define ERRORS_FROM 8                  // version with record errors and messages
#define LOOP_UNPACK_BYTES (128U << 10) // about 0.1 ms
#define REPACK_FACTOR 16               // packing takes about this much longer than unpacking

// One batch under validation.
struct trial {
    struct slice records;
    struct validate_rules rules;
    log_offset log_start;
};

struct unpack_job {
    struct node_job job;
    struct produce_op *op;
    void (*later)(struct produce_op *op);
    struct node *node;
    struct produce_part *part, *end; // those that are left
    struct trial trial;              // of `part`, if it was refused
    struct validate_result result;   // likewise
    mono_us took;                    // on the pool
    size_t held_count;
    struct partition *held[]; // one reference each
};

static void tell_record_errors(struct request *rq, partition_answer *a, const struct validate_rules *rules,
                               const struct validate_result *v)
{
    if (rq->version < ERRORS_FROM) {
        return;
    }
    a->error_message = arena_dup_slice(&rq->arena, slice_str(v->msg.text));
    if (v->errors_count == 0) {
        return;
    }
    int32_t n = v->errors_count < VALIDATE_RECORD_ERRORS_MAX ? v->errors_count : VALIDATE_RECORD_ERRORS_MAX;
    a->record_errors = arena_alloc(&rq->arena, (size_t)n * sizeof *a->record_errors);
    for (int32_t i = 0; i < n; i++) {
        char text[256];
        kp_produce_response_batch_index_and_error_message_init(&a->record_errors[i]);
        validate_error_text(&v->errors[i], rules, text, sizeof text);
        a->record_errors[i].batch_index = v->errors[i].index;
        a->record_errors[i].batch_index_error_message = arena_dup_slice(&rq->arena, slice_str(text));
    }
    a->record_errors_count = n;
}

static void refuse_batch(partition_answer *a, int16_t error, log_offset log_start)
{
    refuse(a, error);
    a->log_start_offset = error_map_tells_log_start(error) ? log_start : -1;
}

// Kafka ignores bytes after the batch that are too few to begin another one.
static struct slice without_stray_bytes(struct slice records)
{
    size_t size = records.len >= BATCH_HEADER_BYTES ? batch_size(records.data) : records.len;
    bool stray =
        size >= BATCH_HEADER_BYTES && size < records.len && records.len - size < BATCH_OVERHEAD_BYTES;
    return stray ? slice_of(records.data, size) : records;
}

static void begin_trial(const struct produce_op *op, const struct produce_part *part, time_ms now,
                        struct trial *t)
{
    struct topic_rules *topic = partition_rules(part->partition, &t->log_start);
    t->records = without_stray_bytes(part->records);
    t->rules = topic->batches;
    t->rules.zstd_allowed = op->rq->version >= ZSTD_FROM;
    t->rules.now = now;
    topic_rules_unref(topic);
}

// True: the part's entry is ready to append.
static bool run_trial(struct produce_part *part, const struct trial *t, struct codec_cache *codecs,
                      struct validate_result *v)
{
    uint8_t *batch = (uint8_t *)(uintptr_t)t->records.data;
    validate_produce(batch, t->records.len, &t->rules, codecs, v);
    if (v->verdict != VALIDATE_OK)
        return false;
    batch = v->rewritten != NULL ? v->rewritten->data : batch;
    if ((batch_has_producer(batch) || batch_is_transactional(batch)) && batch_base_sequence(batch) < 0) {
        chunk_unref(v->rewritten);
        return false;
    }
    part->commit.entry = (struct append_entry){
        .batch = batch, .size = v->size, .rewritten = v->rewritten, .guard = part->guard};
    part->append_time = t->rules.timestamp == TIMESTAMP_APPEND ? t->rules.now : -1;
    return true;
}

static void refuse_part(struct request *rq, const struct produce_part *part, const struct trial *t,
                        const struct validate_result *v)
{
    if (v->verdict == VALIDATE_OK) { // it lacks a sequence number
        refuse_batch(part->answer, KE_INVALID_RECORD, t->log_start);
        return;
    }
    traffic_add(part->partition, TRAFFIC_BYTES_REJECTED, (int64_t)t->records.len);
    bool one = t->records.len >= BATCH_HEADER_BYTES && batch_magic(t->records.data) == BATCH_MAGIC &&
               batch_size(t->records.data) == t->records.len; // else the request itself is at fault
    refuse_batch(part->answer, (int16_t)error_map_validate(v->verdict), one ? t->log_start : -1);
    tell_record_errors(rq, part->answer, &t->rules, v);
}

// ---- on the pool

static void unpack_work(struct node_job *job)
{
    struct unpack_job *j = LIST_ENTRY(job, struct unpack_job, job);
    struct codec_cache *codecs = codec_cache_create();
    mono_us began = node_clock(j->node);
    for (; j->part < j->end; j->part++) {
        if (j->part->answer->error_code != KE_NONE)
            continue;
        begin_trial(j->op, j->part, node_wall(j->node), &j->trial);
        if (!run_trial(j->part, &j->trial, codecs, &j->result))
            break;
    }
    j->took += node_clock(j->node) - began;
    codec_cache_destroy(codecs);
}

static void unpack_done(struct node_job *job)
{
    struct unpack_job *j = LIST_ENTRY(job, struct unpack_job, job);
    struct produce_op *op = j->op;
    struct request *rq = op->rq;
    if (request_gone(rq)) {
        for (struct produce_part *part = op->parts; part < j->end; part++)
            chunk_unref(part->commit.entry.rewritten);
        request_abandon(rq);
    } else if (j->part < j->end) {
        refuse_part(rq, j->part++, &j->trial, &j->result);
        node_pool_run(request_broker(rq)->pool_unpack, job);
        return;
    } else {
        if (op->acks != 0)
            quota_meter_charge_time(rq, j->took);
        j->later(op);
    }
    for (size_t i = 0; i < j->held_count; i++)
        partition_unref(j->held[i]);
    mem_free(j);
}

static void hand_to_pool(struct produce_op *op, struct produce_part *first,
                         void (*later)(struct produce_op *op))
{
    struct request *rq = op->rq;
    struct broker *b = request_broker(rq);
    const uint8_t *frame = rq->frame.data;
    request_suspend(rq); // which moves the frame
    struct unpack_job *j = mem_alloc(sizeof *j + (size_t)op->parts_count * sizeof(struct partition *));
    *j = (struct unpack_job){.job = {.work = unpack_work, .done = unpack_done, .loop = rq->loop->loop},
                             .op = op,
                             .later = later,
                             .node = b->node,
                             .part = first,
                             .end = op->parts + op->parts_count};
    for (struct produce_part *part = op->parts; part < j->end; part++) {
        j->held[j->held_count++] = partition_ref(part->partition);
        part->records.data = rq->frame.data + (part->records.data - frame);
        if (part->commit.entry.rewritten == NULL)
            part->commit.entry.batch = (uint8_t *)(uintptr_t)part->records.data;
    }
    node_pool_run(b->pool_unpack, &j->job);
}

// ---- on the loop

// How many times each of the batch's bytes counts against LOOP_UNPACK_BYTES.
static uint64_t cost_factor(const struct trial *t)
{
    if (t->records.len < BATCH_HEADER_BYTES)
        return 0;
    enum codec codec = batch_codec(t->records.data);
    return !t->rules.producer_codec && t->rules.codec != codec ? REPACK_FACTOR : codec != CODEC_NONE;
}

bool produce_validate(struct produce_op *op, void (*later)(struct produce_op *op))
{
    struct data_plane *plane = op->rq->loop->data->data;
    struct validate_result *v = &plane->validated;
    uint64_t left = LOOP_UNPACK_BYTES;
    for (struct produce_part *part = op->parts; part < op->parts + op->parts_count; part++) {
        if (part->answer->error_code != KE_NONE)
            continue;
        struct trial t;
        begin_trial(op, part, data_plane_wall(plane), &t);
        uint64_t factor = cost_factor(&t);
        t.rules.unpacked_bytes_max = factor > 0 ? left / factor : 0;
        bool fits = factor == 0 || t.records.len < t.rules.unpacked_bytes_max;
        if (fits && run_trial(part, &t, plane->codecs, v)) {
            left -= factor * v->unpacked_bytes;
        } else if (!fits || (factor > 0 && v->verdict == VALIDATE_TOO_LARGE)) {
            hand_to_pool(op, part, later);
            return false;
        } else {
            refuse_part(op->rq, part, &t, v);
            left = factor > 0 ? 0 : left; // it may have used up all of it
        }
    }
    return true;
}
