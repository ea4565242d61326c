// SPDX-License-Identifier: Apache-2.0
// The answer to a fetch: which partitions to tell, their bytes as file ranges or copies, leader hints.
#include "core/base/assert.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/broker/broker.h"
#include "core/server/api/cluster_view.h"
#include "core/server/api/data/fetch_op.h"
#include "core/server/api/data/leader_hints.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/quota_meter.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/partition/traffic.h"
#include "core/server/request/request_conn.h"
#include "core/server/request/request_stats.h"
#include "storage/chunk_file.h"

#define SENDFILE_FROM_BYTES (16u << 10) // below it one more system call costs more than the copy
#define COPY_BYTES_MAX 2048             // up to it a copy costs less than two more pieces in the send
#define HINTS_FROM 16                   // version with leader hints
#define UNKNOWN_PARTITIONS_MAX 1000     // that any session may remember
#define TAGS_FROM 12                    // version with tagged fields
#define PARTITION_BYTES 42              // what quotas count for the fields of a partition

typedef struct kp_fetch_response_partition_data partition_answer;

// Takes the bytes of a range into the answer. A read error leaves it empty: the client asks again and sees
// the directory's state.
static void take_bytes(struct request *rq, const struct partition_read *r, partition_answer *a)
{
    const struct plog_range *range = &r->range;
    if (r->memory != NULL &&
        range->len <= COPY_BYTES_MAX) { // the slot holds it until the response is encoded
        a->records.bytes = slice_of(r->memory->data + range->pos, range->len);
        return;
    }
    struct rope *rope = arena_alloc(&rq->arena, sizeof *rope);
    rope_init(rope);
    struct chunk *downloaded = r->memory == NULL ? chunk_file_bytes(range->file) : NULL;
    if (r->memory != NULL) {
        rope_add_chunk(rope, r->memory, range->pos, range->len);
    } else if (downloaded != NULL && range->len >= SENDFILE_FROM_BYTES) {
        rope_add_chunk(rope, downloaded, range->pos, range->len);
    } else if (range->len >= SENDFILE_FROM_BYTES) {
        rope_add_file(rope, &range->file->rope, range->pos, range->len);
    } else {
        struct chunk *c = chunk_alloc(range->len);
        if (plog_range_copy(range, c->data) == 0) {
            rope_add_chunk(rope, c, 0, range->len);
        } else {
            a->error_code = KE_KAFKA_STORAGE_ERROR;
        }
        chunk_unref(c);
    }
    a->records.rope = rope;
}

static void list_aborted(struct request *rq, const struct partition_read *r, partition_answer *a)
{
    a->aborted_transactions_count = (int32_t)r->aborted_count;
    a->aborted_transactions =
        arena_alloc(&rq->arena, (r->aborted_count + 1) * sizeof *a->aborted_transactions);
    for (unsigned i = 0; i < r->aborted_count; i++) {
        kp_fetch_response_aborted_transaction_init(&a->aborted_transactions[i]);
        a->aborted_transactions[i].producer_id = r->aborted[i].producer_id;
        a->aborted_transactions[i].first_offset = r->aborted[i].first_offset;
    }
}

// It is read after the records, and compaction only raises what it says about purges.
static void tell_source_state(struct request *rq, const struct fetch_slot *s, partition_answer *a)
{
    struct repair_source_state state = partition_source_state(s->item->partition);
    state.rest = s->read.at_end ? REPAIR_REST_NONE : REPAIR_REST_POSSIBLE;
    repair_source_state_write(&state, &a->unknown_tags, &rq->arena);
}

// A follower is told unasked. The mirror's tag asks for the long form, even if a replica sends it.
static void tell_purge(struct fetch_op *op, const struct partition_read *r, partition_answer *a)
{
    bool asked = kp_tag_has(&op->in->unknown_tags, KP_TAG_MIRROR);
    if (!asked && op->reader != READER_FOLLOWER) {
        return;
    }
    struct kp_purged purged = {.below = r->purge.below,
                               .count = r->purge.count,
                               .has_retention = asked,
                               .delete_retention_ms = r->delete_retention_ms};
    if (asked && purged.below > 0)
        kp_tag_add_wall_clock(&a->unknown_tags, node_wall(op->broker->node), &op->rq->arena);
    kp_tag_add_purged(&a->unknown_tags, purged, &op->rq->arena);
    struct kp_reach reach = {.is_told = r->tells == READ_TELLS_REACH,
                             .below = r->reach.below,
                             .purge_below = r->reach.purge_below,
                             .clean_offset = r->reach.clean_offset};
    kp_tag_add_reach(&a->unknown_tags, reach, &op->rq->arena);
}

// A refusal is about the position that the follower has reported, and anything else about the cursor.
static void tell_span(struct request *rq, const struct fetch_slot *s, partition_answer *a)
{
    struct fetch_item *item = s->item;
    struct kp_span span = {item->offset, item->offset};
    if (!fetch_slot_is_turned_away(s)) {
        span.from = item->cursor.offset;
        span.to = item->cursor.offset = fetch_slot_has_records(s) ? s->read.range.next_offset : span.from;
    }
    kp_tag_add_span(&a->unknown_tags, span, &rq->arena);
}

static void tell(struct fetch_op *op, struct fetch_slot *s, partition_answer *a, struct leader_hints *hints)
{
    struct request *rq = op->rq;
    const struct partition_read *r = &s->read;
    *a = (partition_answer){.partition_index = s->item->index,
                            .error_code = r->error,
                            .high_watermark = r->high_watermark,
                            .last_stable_offset = r->last_stable,
                            .log_start_offset = r->log_start,
                            .diverging_epoch = {.epoch = r->diverging_epoch, .end_offset = r->diverging_end},
                            .current_leader = {.leader_id = -1, .leader_epoch = -1},
                            .snapshot_id = {.end_offset = -1, .epoch = -1},
                            .aborted_transactions_count =
                                s->item->partition != NULL || r->error == KE_NOT_LEADER_OR_FOLLOWER ? -1 : 0,
                            .preferred_read_replica = r->error == KE_NONE ? s->preferred : -1,
                            .records.bytes = slice_of("", 0)}; // empty, not null
    if (rq->version >= HINTS_FROM && leader_hints_wanted(r->error)) {
        a->current_leader.leader_id = r->leader;
        a->current_leader.leader_epoch = r->epoch;
        leader_hints_add(rq, hints, r->leader);
    }
    if (fetch_is_pipelined(op)) {
        tell_span(rq, s, a);
    }
    if (reader_is_repair(op->reader) && s->item->partition != NULL) {
        tell_source_state(rq, s, a);
    }
    if (op->committed && r->error == KE_NONE) {
        list_aborted(rq, r, a);
    }
    if (r->error == KE_NONE && fetch_slot_has_records(s)) {
        take_bytes(rq, r, a);
        traffic_add(s->item->partition,
                    reader_is_replica(op->reader) ? TRAFFIC_REPLICATION_OUT : TRAFFIC_BYTES_OUT,
                    (int64_t)r->range.len);
        if (!reader_is_replica(op->reader)) {
            partition_usage_count_read(s->item->partition, (int64_t)r->range.len);
        }
    }
    if (!reader_is_replica(op->reader) && s->item->partition != NULL && rq->conn != NULL) {
        client_usage_add_read(rq->conn, partition_topic_id(s->item->partition),
                              fetch_slot_has_records(s) ? (int64_t)r->range.len : 0);
    }
    if (a->error_code != KE_NONE && !reader_is_replica(op->reader)) {
        client_usage_refuse_topic(rq, a->error_code, CLIENT_READER, s->item->topic_id, s->item->topic);
    }
    if (r->epoch_limit > 0 && op->reader == READER_FOLLOWER && rq->version >= TAGS_FROM) {
        kp_tag_add_epoch_limit(&a->unknown_tags, r->epoch_limit, &rq->arena);
    }
    if (r->segment_age_s > 0 && rq->version >= TAGS_FROM) {
        kp_tag_add_segment_age(&a->unknown_tags, r->segment_age_s * 1000LL, &rq->arena);
    }
    if (r->tells != READ_TELLS_NOTHING && rq->version >= TAGS_FROM) {
        tell_purge(op, r, a);
    }
    if (rq->loop->stats != NULL) {
        request_stats_error(rq, a->error_code);
        traffic_add(s->item->partition, TRAFFIC_FETCHES, 1);
        traffic_add(s->item->partition, TRAFFIC_FAILED_FETCHES, a->error_code != KE_NONE);
    }
}

// An incremental answer tells only what changed; what it tells is remembered.
static bool to_tell(struct fetch_op *op, struct fetch_slot *s)
{
    struct fetch_item *item = s->item;
    const struct partition_read *r = &s->read;
    bool turned_away = fetch_slot_is_turned_away(s);
    if (op->incremental && !turned_away && !fetch_slot_has_records(s) &&
        r->high_watermark == item->sent_high_watermark && r->log_start == item->sent_log_start) {
        return false;
    }
    // A fetcher that is turned away ignores the offsets, so they are sent again.
    item->sent_high_watermark = turned_away ? -1 : r->high_watermark;
    item->sent_log_start = turned_away ? -1 : r->log_start;
    return true;
}

static void add_endpoints(struct request *rq, const struct leader_hints *hints, struct kp_fetch_response *out)
{
    const struct image *image = request_image(rq);
    out->node_endpoints = arena_alloc(&rq->arena, (size_t)hints->count * sizeof *out->node_endpoints);
    for (int32_t i = 0; i < hints->count; i++) {
        const struct image_broker *b = image_broker(image, hints->ids[i]);
        const struct image_endpoint *e = cluster_view_endpoint(b, rq->ctx->listener_name);
        if (e != NULL) {
            struct kp_fetch_response_node_endpoint *n = &out->node_endpoints[out->node_endpoints_count++];
            kp_fetch_response_node_endpoint_init(n);
            n->node_id = b->id;
            n->host = e->host;
            n->port = e->port;
            n->rack = b->rack;
        }
    }
}

static size_t record_bytes(const struct fetch_op *op)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < op->slots_count; i++) {
        bytes += fetch_slot_has_records(&op->slots[i]) ? op->slots[i].read.range.len : 0;
    }
    return bytes;
}

static void charge_quota(struct fetch_op *op)
{
    int64_t bytes = (int64_t)op->slots_count * PARTITION_BYTES + (int64_t)record_bytes(op);
    op->withheld = !quota_meter_charge_fetch(op->rq, bytes);
}

// A consumer needs no right to name partitions that do not exist, so they do not earn it a session.
static bool is_mostly_unknown(const struct fetch_op *op)
{
    if (op->reader == READER_FOLLOWER || op->slots_count <= UNKNOWN_PARTITIONS_MAX) {
        return false;
    }
    size_t unknown = 0;
    for (int32_t i = 0; i < op->slots_count; i++) {
        unknown += op->slots[i].item->partition == NULL;
    }
    return unknown > UNKNOWN_PARTITIONS_MAX && 2 * unknown > hmap_count(&op->session->by_key);
}

// Incremental requests and answers leave out the topics in which nothing happens, so now and then all of the
// session's are noted as read.
static void note_session_topics(const struct fetch_op *op, struct request_conn *c)
{
    mono_us now = node_now(c->loop->loop);
    if (now < c->usage.session_due) {
        return;
    }
    c->usage.session_due = now + USAGE_SESSION_US;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&op->session->by_key, &at)) != NULL;) {
        const struct fetch_item *item = slot->value;
        if (item->partition != NULL) {
            client_usage_add_read(c, partition_topic_id(item->partition), 0);
        }
    }
}

void fetch_reply(struct fetch_op *op)
{
    struct request *rq = op->rq;
    struct kp_fetch_response out;
    struct leader_hints hints = {NULL, 0, 0};
    if (op->metered) {
        charge_quota(op);
    }
    if ((op->incremental || op->withheld) && !reader_is_replica(op->reader) && rq->conn != NULL) {
        note_session_topics(op, rq->conn);
    }
    kp_fetch_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    out.session_id = op->session->id;
    // Clients do not start a session from an empty response.
    if ((op->withheld && !op->incremental) || is_mostly_unknown(op)) {
        fetch_session_close(op->broker->sessions, op->session->id);
        out.session_id = 0;
    }
    out.responses = arena_alloc(&rq->arena, (size_t)op->slots_count * sizeof *out.responses);
    partition_answer *answers = arena_alloc(&rq->arena, (size_t)op->slots_count * sizeof *answers);
    const struct fetch_item *last = NULL;
    for (int32_t i = 0; i < op->slots_count && !op->withheld; i++) {
        struct fetch_slot *s = &op->slots[i];
        if (!to_tell(op, s)) {
            continue;
        }
        if (last == NULL || !fetch_items_share_topic(last, s->item)) {
            struct kp_fetch_response_fetchable_topic_response *t = &out.responses[out.responses_count++];
            kp_fetch_response_fetchable_topic_response_init(t);
            t->topic = s->item->topic;
            t->topic_id = s->item->topic_id;
            t->partitions = answers;
        }
        last = s->item;
        out.responses[out.responses_count - 1].partitions_count++;
        tell(op, s, answers++, &hints);
    }
    if (hints.count > 0 && rq->version >= HINTS_FROM) {
        add_endpoints(rq, &hints, &out);
    }
    if (op->pipeline.depth > 0) {
        struct kp_pipeline_response pipeline =
            pipeline_leader_answer(&op->session->pipeline, record_bytes(op), node_now(rq->loop->loop));
        kp_tag_add_pipeline_response(&out.unknown_tags, &pipeline, &rq->arena);
    }
    op->encode_error = kp_fetch_response_encode(&out, request_reply_begin(rq), rq->version);
}

void fetch_refuse(struct request *rq, int16_t error)
{
    struct kp_fetch_response out;
    kp_fetch_response_init(&out);
    out.error_code = error;
    out.throttle_time_ms = rq->throttle_ms;
    REQUEST_REPLY(rq, fetch_response, &out);
}
