// SPDX-License-Identifier: Apache-2.0
// AddPartitionsToTxn: a client adds partitions to its transaction, or a broker adds or verifies them for
// many.
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/add_partitions_to_txn_request.h"
#include "core/protocol/gen/add_partitions_to_txn_response.h"
#include "core/server/api/txn/txn_api.h"

#define FENCED_FROM 2
#define BROKERS_FROM 4

typedef struct kp_add_partitions_to_txn_request_add_partitions_to_txn_transaction asked_txn;
typedef struct kp_add_partitions_to_txn_response_add_partitions_to_txn_result txn_result;
typedef struct kp_add_partitions_to_txn_response_add_partitions_to_txn_topic_result topic_result;
typedef struct kp_add_partitions_to_txn_response_add_partitions_to_txn_partition_result partition_result;

struct additions {
    int32_t count;
    struct addition {
        const asked_txn *asked;
        struct txn_partitions partitions; // in the order of the request
    } items[];
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    const struct addition *a = &((struct additions *)state)->items[item];
    struct txn_producer producer = {a->asked->transactional_id, a->asked->producer_id,
                                    a->asked->producer_epoch, call->version >= BROKERS_FROM};
    if (a->asked->verify_only)
        return txn_verify_partitions(s, call, &producer, a->partitions);
    return txn_add_partitions(s, call, &producer, a->partitions);
}

// An error of the coordinator overrides what a step found, because that may not have been committed.
static txn_result result_of(struct arena *arena, const struct addition *a, int16_t error)
{
    txn_result out = {.transactional_id = a->asked->transactional_id,
                      .topic_results =
                          arena_zalloc(arena, (size_t)a->asked->topics_count * sizeof(topic_result))};
    const struct txn_partition *p = a->partitions.items;
    for (int32_t i = 0; i < a->asked->topics_count; i++) {
        int32_t count = a->asked->topics[i].partitions_count;
        if (count == 0)
            continue;
        topic_result *t = &out.topic_results[out.topic_results_count++];
        t->name = p->topic;
        t->results_by_partition = arena_alloc(arena, (size_t)count * sizeof(partition_result));
        for (; t->results_by_partition_count < count; p++) {
            bool own = p->error != KE_NONE && (error == KE_NONE || error == KE_OPERATION_NOT_ATTEMPTED);
            t->results_by_partition[t->results_by_partition_count++] = (partition_result){
                .partition_index = p->index, .partition_error_code = (int16_t)(own ? p->error : error)};
        }
    }
    return out;
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    const struct additions *all = rq->state;
    txn_result *results = arena_alloc(&rq->arena, (size_t)all->count * sizeof *results);
    for (int32_t i = 0; i < all->count; i++)
        results[i] = result_of(&rq->arena, &all->items[i], txn_api_error(rq, items[i].error, FENCED_FROM));
    struct kp_add_partitions_to_txn_response out = {.throttle_time_ms = rq->throttle_ms,
                                                    .results_by_transaction = results,
                                                    .results_by_transaction_count = all->count};
    if (rq->version < BROKERS_FROM) {
        out.results_by_topic_v3_and_below = results->topic_results;
        out.results_by_topic_v3_and_below_count = results->topic_results_count;
    }
    REQUEST_REPLY(rq, add_partitions_to_txn_response, &out);
}

static const struct coordinator_op add_op = {.writes = true, .run = run, .reply = reply};
static const struct coordinator_op verify_op = {.run = run, .reply = reply};

// Lists the partitions; one bad partition fails the item. False: there are too many and the request is gone.
static bool screen(struct request *rq, struct addition *a, struct coordinator_item *item)
{
    size_t total = 0;
    for (int32_t i = 0; i < a->asked->topics_count; i++)
        total += (size_t)a->asked->topics[i].partitions_count + 1;
    if (!request_has_room(rq, total, sizeof(struct txn_partition) + sizeof(topic_result)))
        return false;
    a->partitions.items = arena_alloc(&rq->arena, total * sizeof(struct txn_partition));
    for (int32_t i = 0; i < a->asked->topics_count; i++) {
        struct slice name = a->asked->topics[i].name;
        const struct image_topic *t = image_topic_named(request_image(rq), name);
        bool allowed = rq->version >= BROKERS_FROM ||
                       (!topic_name_is_internal(name) && authorize(rq->ctx, ACL_WRITE, ACL_TOPIC, name));
        for (int32_t j = 0; j < a->asked->topics[i].partitions_count; j++) {
            struct txn_partition p = {.topic = name, .index = a->asked->topics[i].partitions[j]};
            if (!allowed)
                p.error = KE_TOPIC_AUTHORIZATION_FAILED;
            else if (!t || p.index < 0 || p.index >= topic_partition_count(t))
                p.error = KE_UNKNOWN_TOPIC_OR_PARTITION;
            if (p.error != KE_NONE && item->error == KE_NONE)
                item->error = KE_OPERATION_NOT_ATTEMPTED;
            a->partitions.items[a->partitions.count++] = p;
        }
    }
    return true;
}

// As in Kafka, a repeated transactional id stands for its first occurrence.
static struct additions *list_additions(struct arena *arena, asked_txn *asked, int32_t count)
{
    struct additions *all = arena_zalloc(arena, sizeof *all + (size_t)count * sizeof *all->items);
    struct hmap first;
    hmap_init_for_peers(&first, HMAP_SLICE);
    for (int32_t i = count - 1; i >= 0; i--)
        hmap_put(&first, asked[i].transactional_id, &asked[i]);
    for (; all->count < count; all->count++)
        all->items[all->count].asked = hmap_get(&first, asked[all->count].transactional_id);
    hmap_fini(&first);
    return all;
}

static void submit(struct request *rq, asked_txn *asked, int32_t count)
{
    struct additions *all = list_additions(&rq->arena, asked, count);
    struct coordinator_item *items = arena_alloc(&rq->arena, (size_t)count * sizeof *items);
    bool writes = false;
    for (int32_t i = 0; i < count; i++) {
        struct slice id = asked[i].transactional_id;
        items[i] =
            rq->version >= BROKERS_FROM ? txn_api_item(rq, id) : txn_api_client_item(rq, id, ACL_WRITE);
        if (!screen(rq, &all->items[i], &items[i]))
            return;
        writes |= !asked[i].verify_only;
    }
    rq->state = all;
    coordinator_submit(request_broker(rq)->transactions, rq, writes ? &add_op : &verify_op, items, count);
}

void api_add_partitions_to_txn(struct request *rq)
{
    const struct kp_add_partitions_to_txn_request *in = REQUEST_DECODE(rq, add_partitions_to_txn_request);
    if (!in)
        return;
    if (rq->version < BROKERS_FROM) {
        asked_txn only = {.transactional_id = in->v3_and_below_transactional_id,
                          .producer_id = in->v3_and_below_producer_id,
                          .producer_epoch = in->v3_and_below_producer_epoch,
                          .topics = in->v3_and_below_topics,
                          .topics_count = in->v3_and_below_topics_count};
        submit(rq, arena_dup(&rq->arena, &only, sizeof only), 1);
    } else if (authorize(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        submit(rq, in->transactions, in->transactions_count);
    } else {
        struct kp_add_partitions_to_txn_response out = {.throttle_time_ms = rq->throttle_ms,
                                                        .error_code = KE_CLUSTER_AUTHORIZATION_FAILED};
        REQUEST_REPLY(rq, add_partitions_to_txn_response, &out);
    }
}
