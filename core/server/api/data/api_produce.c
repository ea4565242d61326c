// SPDX-License-Identifier: Apache-2.0
// Produce: batches are checked where they lie in the frame, collected per partition, written at the end of
// the turn.
//
// Happy path: the handler looks up each partition, checks its batch (header, CRC, records) and gives it to
// the data plane; after the turn's write the operation goes on: acks=0 ends, acks=1 answers, acks=all waits
// until the high watermark is above its batches (which it is at once where the leader is the whole ISR).
// Where the topic asks for a flush the answer waits for the disk too. Failures: each partition has its own
// error; acks=0 with any error closes the connection, as there is no answer to tell it by.
#include "core/base/assert.h"
#include "core/metadata/topic_copy.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/api/cluster_view.h"
#include "core/server/coordinator/txn_verify.h"
#include "core/server/broker/commit.h"
#include "core/server/partition/partition_query.h"
#include "core/server/api/data/leader_hints.h"
#include "core/server/api/data/produce_election.h"
#include "core/server/api/data/produce_hold.h"
#include "core/server/api/data/produce_op.h"
#include "core/server/broker/preload.h"
#include "core/server/liveness/suspects.h"
#include "core/server/request/quota_meter.h"
#include "core/server/request/request_conn.h"
#include "core/server/partition/traffic.h"
#include "core/server/request/request_stats.h"

#define TOPIC_IDS_FROM 13  // version with topic ids instead of names
#define EPOCH_BUMP_FROM 12 // version that implies transaction version 2
#define ABORTABLE_FROM 11  // version that knows TRANSACTION_ABORTABLE
#define HINTS_FROM 10      // version with leader hints

// The schema's defaults, without the codec's walk over the fields: there is one for every batch.
static partition_answer new_answer(partition_id index)
{
    return (partition_answer){.index = index,
                              .log_append_time_ms = -1,
                              .log_start_offset = -1,
                              .current_leader = {.leader_id = -1, .leader_epoch = -1}};
}

// ---- the order of a producer's batches ------------------------------------------------------------------

static struct batch_place place_of(struct slice records)
{
    if (records.len < BATCH_HEADER_BYTES)
        return (struct batch_place){.producer_id = -1};
    return (struct batch_place){batch_producer_id(records.data), batch_base_sequence(records.data),
                                batch_producer_epoch(records.data)};
}

static struct partition_name name_of(const topic_answer *of, const partition_answer *a)
{
    return (struct partition_name){of->name, of->topic_id, a->index};
}

__attribute__((cold)) static void remember_refusal(struct request *rq, const topic_answer *of,
                                                   const partition_answer *a, struct batch_place place)
{
    if (rq->conn != NULL)
        refused_batches_add(&rq->conn->refused, name_of(of, a), place, node_now(rq->loop->loop));
}

// Covers the batches that have no partition here, and so are no part.
__attribute__((cold)) static void remember_early_refusals(struct produce_op *op,
                                                          const struct kp_produce_request *in)
{
    for (int32_t i = 0; i < in->topic_data_count; i++) {
        const topic_answer *t = &op->out.responses[i];
        for (int32_t k = 0; k < t->partition_responses_count; k++) {
            if (t->partition_responses[k].error_code != KE_NONE)
                remember_refusal(op->rq, t, &t->partition_responses[k],
                                 place_of(in->topic_data[i].partition_data[k].records.bytes));
        }
    }
}

// A producer that is told of a gap does not send that batch again, so no later one has to wait for it.
static void note_outcome(struct request *rq, const struct produce_part *part)
{
    int16_t error = part->commit.entry.error;
    if (error != KE_NONE && error != KE_OUT_OF_ORDER_SEQUENCE_NUMBER)
        remember_refusal(rq, part->of, part->answer, part->place);
    else if (rq->conn->refused != NULL)
        refused_batches_remove_up_to(rq->conn->refused, name_of(part->of, part->answer), part->place);
}

static bool follows_refused(struct request *rq, const struct produce_part *part)
{
    return rq->conn->refused != NULL &&
           refused_batches_precede(&rq->conn->refused, name_of(part->of, part->answer), part->place,
                                   node_now(rq->loop->loop));
}

// ---- the answer -----------------------------------------------------------------------------------------

static void add_endpoints(struct request *rq, struct produce_op *op)
{
    const struct image *image = request_image(rq);
    op->out.node_endpoints =
        arena_alloc(&rq->arena, (size_t)op->hints.count * sizeof *op->out.node_endpoints);
    for (int32_t i = 0; i < op->hints.count; i++) {
        const struct image_broker *b = image_broker(image, op->hints.ids[i]);
        const struct image_endpoint *e = cluster_view_endpoint(b, rq->ctx->listener_name);
        if (e == NULL) {
            continue;
        }
        struct kp_produce_response_node_endpoint *n = &op->out.node_endpoints[op->out.node_endpoints_count++];
        kp_produce_response_node_endpoint_init(n);
        n->node_id = b->id;
        n->host = arena_dup_slice(&rq->arena, e->host);
        n->port = e->port;
        n->rack = arena_dup_slice(&rq->arena, b->rack);
    }
}

__attribute__((cold)) static void note_refusals(struct request *rq, const struct kp_produce_response *out)
{
    for (int32_t i = 0; i < out->responses_count; i++) {
        const topic_answer *t = &out->responses[i];
        for (int32_t k = 0; k < t->partition_responses_count; k++) {
            client_usage_refuse_topic(rq, t->partition_responses[k].error_code, CLIENT_WRITER, t->topic_id,
                                      t->name);
        }
    }
}

__attribute__((cold)) static void count_failure(struct request *rq,
                                                const struct kp_produce_response_topic_produce_response *of,
                                                partition_id index)
{
    const struct image *image = request_image(rq);
    const struct image_topic *t =
        uuid_is_zero(of->topic_id) ? image_topic_named(image, of->name) : image_topic(image, of->topic_id);
    if (t)
        traffic_add(request_partition(rq, topic_id(t), index), TRAFFIC_FAILED_APPENDS, 1);
}

// Counts the error codes of the response, also with acks=0. Needs rq->loop->stats.
static void count_errors(struct request *rq, const struct kp_produce_response *out)
{
    for (int32_t i = 0; i < out->responses_count; i++) {
        const struct kp_produce_response_topic_produce_response *t = &out->responses[i];
        for (int32_t k = 0; k < t->partition_responses_count; k++) {
            request_stats_error(rq, t->partition_responses[k].error_code);
            if (t->partition_responses[k].error_code != KE_NONE)
                count_failure(rq, t, t->partition_responses[k].index);
        }
    }
}

__attribute__((cold)) static void name_mirror(struct request *rq, const struct produce_part *part)
{
    const struct image *image = request_image(rq);
    const struct image_topic *t = image_topic(image, part->topic);
    struct errmsg why;
    if (topic_explain_read_only(image, t, part->answer->index, &why))
        part->answer->error_message = arena_dup_slice(&rq->arena, slice_str(why.text));
}

static void answer(struct produce_op *op)
{
    struct request *rq = op->rq;
    for (int32_t i = 0; i < op->parts_count; i++) {
        struct produce_part *part = &op->parts[i];
        partition_answer *a = part->answer;
        a->error_code = part->commit.error;
        if (a->error_code != KE_NONE) {
            int16_t error = a->error_code;
            if (part->commit.entry.error != KE_NONE) { // else it is in the log, though not acknowledged
                refuse(a, error);
                client_usage_revoke_write(rq->conn, part->topic, (int64_t)part->commit.entry.size,
                                          part->records_count);
            } else {
                a->base_offset = part->commit.entry.base_offset;
                remember_refusal(rq, part->of, a, part->place); // a truncation may take it out again
            }
            a->log_start_offset = part->commit.entry.log_start;
            if (error == KE_POLICY_VIOLATION) {
                name_mirror(rq, part);
            }
            if (error == KE_NOT_ENOUGH_REPLICAS && part->commit.entry.follows_refused) {
                a->error_message = SLICE_LIT("An earlier batch of this producer may have to come first.");
            }
            if (leader_hints_wanted(error) && rq->version >= HINTS_FROM) {
                a->current_leader.leader_id = part->commit.entry.leader;
                a->current_leader.leader_epoch = part->commit.entry.epoch;
                leader_hints_add(rq, &op->hints, part->commit.entry.leader);
            }
        } else {
            a->base_offset = part->commit.entry.base_offset;
            a->log_start_offset = part->commit.entry.log_start;
            op->unwritten--;
            bool stored = part->commit.entry.duplicate; // as in Kafka, also under CreateTime
            a->log_append_time_ms = stored ? part->commit.entry.stored_time : part->append_time;
        }
    }
    op->parts_count = 0;
    client_usage_end_write(rq->conn, op->began);
    if (op->unwritten > 0) {
        note_refusals(rq, &op->out);
    }
    if (rq->loop->stats != NULL) {
        count_errors(rq, &op->out);
    }
    if (op->acks == 0) {
        if (op->unwritten > 0) {
            request_close(rq);
        } else {
            request_reply_none(rq);
        }
        return;
    }
    op->out.throttle_time_ms = rq->throttle_ms;
    if (op->hints.count > 0) {
        add_endpoints(rq, op);
    }
    REQUEST_REPLY(rq, produce_response, &op->out);
}

// ---- waiting --------------------------------------------------------------------------------------------

static void committed(struct commit *c)
{
    struct produce_op *op = LIST_ENTRY(c, struct produce_op, commit);
    if (request_gone(op->rq)) {
        request_abandon(op->rq);
        return;
    }
    if (op->acks == -1) {
        produce_window_leave(op->rq, &op->window);
    }
    answer(op);
}

static void cancel(struct request *rq)
{
    struct produce_op *op = rq->state;
    commit_cancel(&op->commit);
}

// The frame ends with the turn: what the answer says must outlive it.
static void keep_names(struct produce_op *op)
{
    struct request *rq = op->rq;
    for (int32_t i = 0; i < op->out.responses_count; i++) {
        op->out.responses[i].name = arena_dup_slice(&rq->arena, op->out.responses[i].name);
    }
}

static void deferred(struct commit *c)
{
    struct produce_op *op = LIST_ENTRY(c, struct produce_op, commit);
    struct request *rq = op->rq;
    rq->arena.limit += rq->frame.len; // it has been accepted already
    keep_names(op);
    for (int32_t i = 0; i < op->parts_count; i++) {
        struct append_entry *e = &op->parts[i].commit.entry;
        if (e->deferred && e->rewritten == NULL) {
            e->batch = (uint8_t *)(uintptr_t)arena_dup_slice(&rq->arena, slice_of(e->batch, e->size)).data;
        }
    }
    op->deferred = true;
    if (rq->conn != NULL) {
        node_conn_pause(rq->conn->conn);
    }
    request_update_charge(rq);
}

static void appended(struct commit *c)
{
    struct produce_op *op = LIST_ENTRY(c, struct produce_op, commit);
    struct request_conn *conn = op->rq->conn;
    if (conn != NULL) {
        conn->appends--;
        for (const struct produce_part *part = op->parts; part < op->parts + op->parts_count; part++) {
            produce_hold_if_congested(op->rq, part->commit.partition);
            note_outcome(op->rq, part);
        }
    }
    if (conn != NULL && op->deferred) {
        request_end_deferred_append(conn);
    }
    if (commit_will_wait(c) && !op->deferred) {
        keep_names(op);
    }
}

// ---- taking in ------------------------------------------------------------------------------------------

// Why there is no partition to write to.
static void refuse_missing(struct produce_op *op, partition_answer *a, const struct image_topic *t,
                           bool by_id)
{
    struct request *rq = op->rq;
    const struct image_partition *ip = t != NULL && a->index >= 0 ? topic_partition(t, a->index) : NULL;
    if (ip == NULL) {
        refuse(a, t == NULL && by_id ? KE_UNKNOWN_TOPIC_ID : KE_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    refuse(a, KE_NOT_LEADER_OR_FOLLOWER);
    if (rq->version >= HINTS_FROM) {
        leader_hints_of(ip, &a->current_leader.leader_id, &a->current_leader.leader_epoch);
        leader_hints_add(rq, &op->hints, a->current_leader.leader_id);
    }
}

#define ADMIN_CLIENT "__admin_client" // client id that may write to internal topics, as in Kafka

// Why nothing may be written to this topic, or KE_NONE.
static int16_t check_topic(struct request *rq, struct slice name)
{
    if (!authorize(rq->ctx, ACL_WRITE, ACL_TOPIC, name)) {
        return KE_TOPIC_AUTHORIZATION_FAILED;
    }
    if (topic_name_is_internal(name) && !slice_equal_str(rq->client_id, ADMIN_CLIENT)) {
        return KE_INVALID_TOPIC_EXCEPTION;
    }
    return KE_NONE;
}

static void take_topic(struct produce_op *op, const struct kp_produce_request_topic_produce_data *in,
                       struct kp_produce_response_topic_produce_response *to)
{
    struct request *rq = op->rq;
    const struct image *image = request_image(rq);
    bool by_id = rq->version >= TOPIC_IDS_FROM;
    const struct image_topic *t =
        by_id ? image_topic(image, in->topic_id) : image_topic_named(image, in->name);
    struct uuid id = t != NULL ? topic_id(t) : UUID_ZERO;
    // An id that is not known reveals nothing: UNKNOWN_TOPIC_ID to everybody.
    int16_t refused = by_id && t == NULL ? KE_NONE : check_topic(rq, by_id ? topic_name(t) : in->name);
    *to = (topic_answer){.name = in->name, .topic_id = in->topic_id};
    to->partition_responses_count = in->partition_data_count;
    to->partition_responses =
        arena_alloc(&rq->arena, (size_t)in->partition_data_count * sizeof *to->partition_responses);
    for (int32_t i = 0; i < in->partition_data_count; i++) {
        partition_answer *a = &to->partition_responses[i];
        *a = new_answer(in->partition_data[i].index);
        struct slice records = in->partition_data[i].records.bytes;
        if (refused != KE_NONE) {
            refuse(a, refused);
            continue;
        }
        struct partition *p = t != NULL ? request_partition(rq, id, a->index) : NULL;
        if (p == NULL) {
            refuse_missing(op, a, t, by_id);
            continue;
        }
        if (slice_is_null(records)) {
            refuse(a, KE_INVALID_RECORD);
            continue;
        }
        struct produce_part *part = &op->parts[op->parts_count++];
        part->answer = a;
        part->of = to;
        part->place = place_of(records);
        part->partition = p;
        part->topic = id;
        part->records = records;
        preload_add(&op->preload, p);
    }
}

static void refuse_all(struct produce_op *op, const struct kp_produce_request *in, int16_t error)
{
    struct request *rq = op->rq;
    for (int32_t i = 0; i < in->topic_data_count; i++) {
        struct kp_produce_response_topic_produce_response *to = &op->out.responses[i];
        kp_produce_response_topic_produce_response_init(to);
        to->name = in->topic_data[i].name;
        to->topic_id = in->topic_data[i].topic_id;
        to->partition_responses_count = in->topic_data[i].partition_data_count;
        to->partition_responses =
            arena_alloc(&rq->arena, (size_t)to->partition_responses_count * sizeof *to->partition_responses);
        for (int32_t k = 0; k < to->partition_responses_count; k++) {
            kp_produce_response_partition_produce_response_init(&to->partition_responses[k]);
            to->partition_responses[k].index = in->topic_data[i].partition_data[k].index;
            refuse(&to->partition_responses[k], error);
        }
    }
}

static bool is_transactional(struct slice records)
{
    return records.len >= BATCH_HEADER_BYTES && batch_is_transactional(records.data);
}

static void refuse_unverified(struct produce_op *op, const struct produce_part *part, int16_t error)
{
    partition_answer *a = part->answer;
    int16_t version = op->rq->version;
    if (error == KE_NOT_LEADER_OR_FOLLOWER) {
        refuse_missing(op, a, image_topic(request_image(op->rq), part->topic), false);
    } else if (error == KE_COORDINATOR_NOT_AVAILABLE ||
               (error == KE_CONCURRENT_TRANSACTIONS && version < EPOCH_BUMP_FROM)) {
        refuse(a, KE_NOT_ENOUGH_REPLICAS); // which every client retries
        a->error_message = SLICE_LIT("The transaction coordinator cannot confirm the partition right now.");
    } else if (error == KE_TRANSACTION_ABORTABLE && version < ABORTABLE_FROM) {
        refuse(a, KE_INVALID_TXN_STATE);
        a->error_message = SLICE_LIT("The partition was not added to the transaction.");
    } else {
        refuse(a, error);
    }
}

static bool has_several_producers(const struct produce_op *op)
{
    const uint8_t *first = NULL;
    for (int32_t i = 0; i < op->parts_count; i++) {
        const uint8_t *batch = op->parts[i].records.data;
        if (!is_transactional(op->parts[i].records)) {
            continue;
        }
        first = first != NULL ? first : batch;
        if (batch_producer_id(batch) != batch_producer_id(first) ||
            batch_producer_epoch(batch) != batch_producer_epoch(first)) {
            return true;
        }
    }
    return false;
}

// True: the coordinator has to be asked first, and the handler will run again.
static bool defer_for_verification(struct produce_op *op, struct slice transactional_id)
{
    struct request *rq = op->rq;
    if (has_several_producers(op)) {
        for (int32_t i = 0; i < op->parts_count; i++) {
            refuse(op->parts[i].answer, KE_INVALID_PRODUCER_ID_MAPPING);
            op->parts[i].answer->error_message =
                SLICE_LIT("All transactional batches of a request must have the same producer id and epoch.");
        }
        return false;
    }
    const struct produce_op *earlier_run = rq->state;
    op->verification = earlier_run != NULL ? earlier_run->verification : NULL;
    if (op->verification == NULL) {
        op->verification =
            txn_verify_begin(rq, transactional_id, rq->version >= EPOCH_BUMP_FROM, op->parts_count);
    }
    rq->state = op;
    for (struct produce_part *part = op->parts; part < op->parts + op->parts_count; part++) {
        const uint8_t *batch = part->records.data;
        if (!is_transactional(part->records) || batch_magic(batch) != BATCH_MAGIC ||
            batch_is_control(batch) || batch_base_sequence(batch) < 0) {
            continue; // plain, or about to be refused as invalid
        }
        struct producer_batch header = {.producer_id = batch_producer_id(batch),
                                        .producer_epoch = batch_producer_epoch(batch),
                                        .base_sequence = batch_base_sequence(batch)};
        int16_t error = txn_verify_partition(op->verification, part->partition, &header, &part->guard);
        if (error != KE_NONE) {
            refuse_unverified(op, part, error);
        }
    }
    return txn_verify_defer(op->verification);
}

static bool has_transactional(const struct kp_produce_request *in)
{
    for (int32_t i = 0; i < in->topic_data_count; i++) {
        for (int32_t k = 0; k < in->topic_data[i].partition_data_count; k++) {
            if (is_transactional(in->topic_data[i].partition_data[k].records.bytes)) {
                return true;
            }
        }
    }
    return false;
}

// Gives the valid batches to the data plane.
static void submit(struct produce_op *op)
{
    struct request *rq = op->rq;
    int32_t kept = 0;
    for (int32_t i = 0; i < op->parts_count; i++) {
        if (op->parts[i].answer->error_code != KE_NONE) {
            remember_refusal(rq, op->parts[i].of, op->parts[i].answer, op->parts[i].place);
            continue;
        }
        struct produce_part *part = &op->parts[kept++];
        if (part != &op->parts[i]) {
            *part = op->parts[i];
        }
        part->commit.entry.follows_refused = follows_refused(rq, part);
        part->records_count = batch_count(part->commit.entry.batch);
        client_usage_add_write(rq->conn, part->topic, (int64_t)part->commit.entry.size, part->records_count);
        commit_add(&op->commit, &part->commit, part->partition);
    }
    op->parts_count = kept;
    if (kept == 0) {
        answer(op);
        return;
    }
    rq->conn->appends++;
    rq->state = op;
    rq->cancel = cancel;
    if (op->acks == -1) {
        produce_window_enter(rq, &op->window);
    }
    commit_submit(&op->commit);
    if (rq->throttle_ms == 0) {
        request_resume_pipeline(rq);
    }
}

void api_produce(struct request *rq)
{
    struct kp_produce_request *in = REQUEST_DECODE(rq, produce_request);
    if (in == NULL) {
        return;
    }
    int32_t parts = 0;
    for (int32_t i = 0; i < in->topic_data_count; i++) {
        parts += in->topic_data[i].partition_data_count;
    }
    if (!request_has_room(rq, (size_t)parts, sizeof(struct produce_part) + sizeof(partition_answer))) {
        return;
    }
    struct produce_op *op = arena_zalloc(&rq->arena, sizeof *op);
    op->rq = op->preload.rq = rq;
    op->acks = in->acks;
    op->unwritten = parts;
    op->began = atomic_load_explicit(&rq->conn->ticket.last_used, memory_order_relaxed);
    if (in->acks == 0) {
        quota_meter_exempt(rq);
    }
    commit_init(&op->commit, rq->loop->data->data, in->acks, in->timeout_ms, committed);
    op->commit.appended = appended;
    op->commit.deferred = deferred;
    op->parts = arena_zalloc(&rq->arena, (size_t)parts * sizeof *op->parts);
    op->out.responses_count = in->topic_data_count;
    op->out.responses = arena_alloc(&rq->arena, (size_t)in->topic_data_count * sizeof *op->out.responses);
    bool transactional = has_transactional(in);
    if (in->acks < -1 || in->acks > 1) {
        refuse_all(op, in, KE_INVALID_REQUIRED_ACKS);
    } else if (transactional &&
               (slice_is_null(in->transactional_id) ||
                !authorize(rq->ctx, ACL_WRITE, ACL_TRANSACTIONAL_ID, in->transactional_id))) {
        refuse_all(op, in, KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    } else {
        for (int32_t i = 0; i < in->topic_data_count; i++) {
            take_topic(op, &in->topic_data[i], &op->out.responses[i]);
        }
    }
    if (preload_defer(&op->preload) ||
        (suspects_exist(request_broker(rq)->suspects, node_now(rq->loop->loop)) &&
         produce_defer_for_election(op)) ||
        (transactional && defer_for_verification(op, in->transactional_id))) {
        return;
    }
    if (op->parts_count < parts) {
        remember_early_refusals(op, in);
    }
    if (produce_validate(op, submit)) {
        submit(op);
    } else {
        keep_names(op);
    }
}
