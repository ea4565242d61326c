// SPDX-License-Identifier: Apache-2.0
// ShareFetch: a member of a share group acknowledges records and acquires more (KIP-932).
#include "core/protocol/gen/share_fetch_request.h"
#include "core/protocol/gen/share_fetch_response.h"
#include "core/server/api/api.h"
#include "core/server/api/share/share_op.h"

typedef struct kp_share_fetch_request_fetch_partition named_partition;
typedef struct kp_share_fetch_response_share_fetchable_topic_response topic_answer;
typedef struct kp_share_fetch_response_partition_data partition_answer;

static partition_answer describe(struct arena *arena, const struct share_answer *a)
{
    partition_answer out = {.partition_index = a->key.index,
                            .error_code = a->error,
                            .error_message = slice_str(a->message),
                            .acknowledge_error_code = a->receipt.error,
                            .acknowledge_error_message = slice_str(a->receipt.message),
                            .current_leader = {.leader_id = a->leader, .leader_epoch = a->epoch},
                            .records = {.bytes = SLICE_LIT(""), .rope = a->records},
                            .acquired_records =
                                arena_alloc(arena, (size_t)a->ranges_count * sizeof *out.acquired_records),
                            .acquired_records_count = a->ranges_count};
    for (int32_t i = 0; i < a->ranges_count; i++)
        out.acquired_records[i] =
            (struct kp_share_fetch_response_acquired_records){.first_offset = a->ranges[i].first,
                                                              .last_offset = a->ranges[i].last,
                                                              .delivery_count = a->ranges[i].count};
    return out;
}

static int encode(struct request *rq, const struct share_result *r)
{
    struct kp_share_fetch_response out = {
        .throttle_time_ms = rq->throttle_ms,
        .error_code = r->error,
        .error_message = slice_str(r->message),
        .acquisition_lock_timeout_ms = r->lock_ms,
        .responses = arena_alloc(&rq->arena, (size_t)r->answers_count * sizeof *out.responses),
        .node_endpoints = arena_alloc(&rq->arena, (size_t)r->leaders_count * sizeof *out.node_endpoints),
        .node_endpoints_count = r->leaders_count};
    partition_answer *partitions = arena_alloc(&rq->arena, (size_t)r->answers_count * sizeof *partitions);
    for (int32_t i = 0; i < r->answers_count; i++)
        partitions[i] = describe(&rq->arena, r->answers[i]);
    for (int32_t i = 0; i < r->answers_count; i += out.responses[out.responses_count++].partitions_count)
        out.responses[out.responses_count] =
            (topic_answer){.topic_id = r->answers[i]->key.topic_id,
                           .partitions = &partitions[i],
                           .partitions_count = share_result_topic_length(r, i)};
    for (int32_t i = 0; i < r->leaders_count; i++) {
        const struct share_leader_address *l = &r->leaders[i];
        out.node_endpoints[i] = (struct kp_share_fetch_response_node_endpoint){
            .node_id = l->id, .host = l->host, .port = l->port, .rack = l->rack};
    }
    return kp_share_fetch_response_encode(&out, request_reply_begin(rq), rq->version);
}

static struct share_named name_partition(struct arena *arena, struct uuid topic_id, const named_partition *p)
{
    struct share_named n = {.key = {topic_id, p->partition_index},
                            .acks =
                                arena_alloc(arena, (size_t)p->acknowledgement_batches_count * sizeof *n.acks),
                            .acks_count = p->acknowledgement_batches_count};
    for (int32_t i = 0; i < n.acks_count; i++) {
        const struct kp_share_fetch_request_acknowledgement_batch *b = &p->acknowledgement_batches[i];
        n.acks[i] = (struct window_ack){b->first_offset, b->last_offset, b->acknowledge_types,
                                        b->acknowledge_types_count};
    }
    return n;
}

void api_share_fetch(struct request *rq)
{
    const struct kp_share_fetch_request *in = REQUEST_DECODE(rq, share_fetch_request);
    if (!in)
        return;
    size_t count = 0;
    for (int32_t i = 0; i < in->topics_count; i++)
        count += (size_t)in->topics[i].partitions_count;
    struct share_op *op = share_op_new(rq, in->group_id, in->member_id, in->share_session_epoch, count);
    if (!op)
        return;
    op->renewing = in->is_renew_ack;
    op->fetch = in;
    op->encode = encode;
    for (int32_t i = 0; i < in->topics_count; i++)
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++)
            op->named[op->named_count++] =
                name_partition(&rq->arena, in->topics[i].topic_id, &in->topics[i].partitions[k]);
    share_op_start(op);
}
