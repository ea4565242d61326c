// SPDX-License-Identifier: Apache-2.0
// Takes guards on a request's partitions and asks the coordinator, here or on another broker.
#include "core/server/coordinator/txn_verify.h"

#include "core/base/hash.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/add_partitions_to_txn_request.h"
#include "core/protocol/gen/add_partitions_to_txn_response.h"
#include "core/protocol/gen/apis.h"
#include "core/server/coordinator/txn_service.h"
#include "core/server/broker/data_plane.h"
#include "core/server/partition/image_configs.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/error_map.h"

#define BROKER_VERSION_MIN 4 // of AddPartitionsToTxn

struct txn_verification {
    struct broker_call call;
    struct request *rq;
    struct txn_producer producer;
    struct txn_partitions partitions; // those without an open transaction; sorted once asked
    bool asked;
};

struct txn_verification *txn_verify_begin(struct request *rq, struct slice transactional_id, bool bumps_epoch,
                                          int32_t partitions_max)
{
    struct txn_verification *v = arena_alloc(&rq->arena, sizeof *v);
    *v = (struct txn_verification){
        .rq = rq,
        .producer = {.transactional_id = transactional_id, .bumps_epoch = bumps_epoch},
        .partitions.items = arena_alloc(&rq->arena, (size_t)partitions_max * sizeof(struct txn_partition)),
    };
    return v;
}

static bool is_enabled(const struct request *rq)
{
    const struct broker_settings *s = &request_broker(rq)->settings;
    struct config_chain chain =
        image_configs(request_image(rq), s->config, s->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    return config_resolve_bool(&chain, CONFIG_KIND_BROKER, "transaction.partition.verification.enable");
}

static int16_t take_guard(const struct txn_verification *v, struct partition *p,
                          const struct producer_batch *batch, producer_guard *guard)
{
    time_ms now = data_plane_wall(v->rq->loop->data->data);
    *guard = PRODUCER_GUARD_NONE;
    return partition_guard_producer(p, batch, v->producer.bumps_epoch, now, guard);
}

static int16_t answer_for(const struct txn_partition *asked)
{
    // The last two mean that the coordinator has not heard of a new topic yet.
    if (!asked || coordinator_is_unavailable(asked->error) || asked->error == KE_UNKNOWN_TOPIC_OR_PARTITION ||
        asked->error == KE_OPERATION_NOT_ATTEMPTED)
        return KE_COORDINATOR_NOT_AVAILABLE;
    return (int16_t)(asked->error == KE_PRODUCER_FENCED ? KE_INVALID_PRODUCER_EPOCH : asked->error);
}

int16_t txn_verify_partition(struct txn_verification *v, struct partition *p,
                             const struct producer_batch *batch, producer_guard *guard)
{
    if (batch->producer_id < 0)
        return KE_INVALID_PRODUCER_ID_MAPPING;
    int16_t error = take_guard(v, p, batch, guard);
    if (error != KE_NONE || *guard == PRODUCER_GUARD_NONE)
        return error;
    if (!v->producer.bumps_epoch && !v->asked && !is_enabled(v->rq)) {
        *guard = PRODUCER_GUARD_WAIVED;
        return KE_NONE;
    }
    if (v->producer.transactional_id.len == 0)
        return KE_INVALID_REQUEST;
    struct slice topic = topic_name(image_topic(request_image(v->rq), partition_topic_id(p)));
    if (v->asked) {
        const struct txn_partition *asked = txn_partitions_find(v->partitions, topic, partition_index(p));
        *guard = asked ? asked->guard : PRODUCER_GUARD_NONE;
        return answer_for(asked);
    }
    v->producer.id = batch->producer_id;
    v->producer.epoch = batch->producer_epoch;
    v->partitions.items[v->partitions.count++] = (struct txn_partition){
        .topic = arena_dup_slice(&v->rq->arena, topic), .index = partition_index(p), .guard = *guard};
    return KE_NONE;
}

// ---- a coordinator on another broker

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_add_partitions_to_txn_request *out = request;
    out->transactions = arena_zalloc(arena, (size_t)count * sizeof *out->transactions);
    out->transactions_count = count;
    for (int32_t i = 0; i < count; i++) {
        const struct txn_verification *v = LIST_ENTRY(calls[i], struct txn_verification, call);
        struct kp_add_partitions_to_txn_request_add_partitions_to_txn_transaction *to = &out->transactions[i];
        to->transactional_id = v->producer.transactional_id;
        to->producer_id = v->producer.id;
        to->producer_epoch = v->producer.epoch;
        to->verify_only = !v->producer.bumps_epoch;
        to->topics = arena_alloc(arena, (size_t)v->partitions.count * sizeof *to->topics);
        for (struct txn_partitions rest = v->partitions; rest.count > 0;) {
            txn_topic t = txn_partitions_next_topic(&rest, arena);
            to->topics[to->topics_count++] =
                (struct kp_add_partitions_to_txn_request_add_partitions_to_txn_topic){
                    .name = t.topic,
                    .partitions = t.partition_ids,
                    .partitions_count = t.partition_ids_count};
        }
    }
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct kp_add_partitions_to_txn_response *in = response;
    if (index >= in->results_by_transaction_count)
        return NULL;
    *key = in->results_by_transaction[index].transactional_id;
    return &in->results_by_transaction[index];
}

static void remote_done(struct broker_call *call, const void *result)
{
    struct txn_verification *v = LIST_ENTRY(call, struct txn_verification, call);
    const struct kp_add_partitions_to_txn_response_add_partitions_to_txn_result *in = result;
    txn_partitions_set_error(v->partitions, KE_COORDINATOR_NOT_AVAILABLE);
    for (int32_t i = 0; in && i < in->topic_results_count; i++) {
        const struct kp_add_partitions_to_txn_response_add_partitions_to_txn_topic_result *t =
            &in->topic_results[i];
        for (int32_t j = 0; j < t->results_by_partition_count; j++) {
            struct txn_partition *p =
                txn_partitions_find(v->partitions, t->name, t->results_by_partition[j].partition_index);
            if (p)
                p->error = t->results_by_partition[j].partition_error_code;
        }
    }
    request_restart(v->rq);
}

const struct broker_api txn_verify_api = {
    .name = "txn-verification",
    .key = KP_API_ADD_PARTITIONS_TO_TXN,
    .version_min = BROKER_VERSION_MIN,
    .version_max = KP_ADD_PARTITIONS_TO_TXN_REQUEST_MAX_VERSION,
    .build = build_request,
    .result = result_at,
    .done = remote_done,
};

// ---- the coordinator on this broker

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    const struct txn_verification *v = state;
    if (v->producer.bumps_epoch)
        return txn_add_partitions(s, call, &v->producer, v->partitions);
    return txn_verify_partitions(s, call, &v->producer, v->partitions);
}

static void local_done(void *state, int16_t error)
{
    struct txn_verification *v = state;
    if (error != KE_NONE)
        txn_partitions_set_error(v->partitions, error);
    request_restart(v->rq);
}

static const struct coordinator_op add_op = {.writes = true, .run = run};
static const struct coordinator_op verify_op = {.run = run};

bool txn_verify_defer(struct txn_verification *v)
{
    if (v->asked || v->partitions.count == 0)
        return false;
    struct request *rq = v->rq;
    struct broker *b = request_broker(rq);
    v->asked = true;
    v->call.key = v->producer.transactional_id = arena_dup_slice(&rq->arena, v->producer.transactional_id);
    txn_partitions_sort(v->partitions);
    request_suspend(rq);
    const struct image_topic *t = image_topic_named(request_image(rq), SLICE_LIT(TOPIC_TRANSACTION_STATE));
    int32_t count = t ? topic_partition_count(t) : 0;
    partition_id index = count > 0 ? hash_coordinator_partition(v->call.key, count) : 0;
    const struct image_partition *home = count > 0 ? topic_partition(t, index) : NULL;
    if (!home) {
        txn_partitions_set_error(v->partitions, KE_COORDINATOR_NOT_AVAILABLE);
        request_post(rq, request_restart);
    } else if (home->leader == b->settings.id) {
        coordinator_call(b->transactions, rq->loop->loop, index,
                         v->producer.bumps_epoch ? &add_op : &verify_op, v, local_done);
    } else {
        broker_calls_send(&rq->loop->data->txn->verifications, home->leader, &v->call);
    }
    return true;
}
