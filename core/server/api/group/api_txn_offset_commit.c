// SPDX-License-Identifier: Apache-2.0
// TxnOffsetCommit: stores a group's positions as part of a transaction.
//
// The partitions that exist and may be read are put in the form of an OffsetCommit. That goes to the group
// once its partition of __consumer_offsets is verified to be in the transaction.
#include "core/metadata/image.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/txn_offset_commit_request.h"
#include "core/protocol/gen/txn_offset_commit_response.h"
#include "core/server/api/group/group_api.h"
#include "core/server/coordinator/txn_verify.h"
#include "core/server/broker/preload.h"
#include "core/server/partition/partition_unresolved.h"

#define LOADING_FROM 2 // older clients do not retry COORDINATOR_LOAD_IN_PROGRESS
#define ABORTABLE_FROM 4
#define EPOCH_BUMP_FROM 5
#define TOPIC_IDS_FROM 6

typedef struct kp_txn_offset_commit_request_txn_offset_commit_request_topic asked_topic;
typedef struct kp_txn_offset_commit_response_txn_offset_commit_response_topic topic_result;

struct txn_commit {
    const struct kp_txn_offset_commit_request *in;
    struct kp_txn_offset_commit_response out;
    struct kp_offset_commit_request
        accepted; // the same topics, with the partitions that have no error in `out`
    struct kp_offset_commit_response results; // for those
    struct coordinator_item item;
    struct txn_verification *verification;
    producer_guard guard;
};

static int16_t admit(struct partition *p, void *state)
{
    const struct txn_commit *c = state;
    int16_t error = partition_admit_txn_batch(p, c->in->producer_id, c->in->producer_epoch, c->guard);
    return (int16_t)(error == KE_NOT_ENOUGH_REPLICAS ? KE_COORDINATOR_NOT_AVAILABLE : error); // it is retried
}

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct txn_commit *c = state;
    return group_commit_pending(s, call, c->in->producer_id, c->in->producer_epoch, &c->accepted,
                                &c->results);
}

static int16_t error_for_client(int16_t error, int16_t version)
{
    if (error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_KAFKA_STORAGE_ERROR)
        return KE_NOT_COORDINATOR;
    if ((error == KE_COORDINATOR_LOAD_IN_PROGRESS && version < LOADING_FROM) ||
        (error == KE_CONCURRENT_TRANSACTIONS && version < EPOCH_BUMP_FROM))
        return KE_COORDINATOR_NOT_AVAILABLE;
    return (int16_t)(error == KE_TRANSACTION_ABORTABLE && version < ABORTABLE_FROM ? KE_INVALID_TXN_STATE
                                                                                   : error);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct txn_commit *c = rq->state;
    int16_t error = error_for_client(items->error, rq->version);
    for (int32_t i = 0; i < c->out.topics_count; i++) {
        topic_result *t = &c->out.topics[i];
        for (int32_t j = 0, next = 0; j < t->partitions_count; j++)
            if (t->partitions[j].error_code == KE_NONE)
                t->partitions[j].error_code =
                    (int16_t)(error != KE_NONE ? error : c->results.topics[i].partitions[next++].error_code);
    }
    c->out.throttle_time_ms = rq->throttle_ms;
    REQUEST_REPLY(rq, txn_offset_commit_response, &c->out);
}

static const struct coordinator_op op = {.writes = true, .admit = admit, .run = run, .reply = reply};

static int16_t find_topic(struct request *rq, const asked_topic *asked, const struct image_topic **out)
{
    bool by_id = rq->version >= TOPIC_IDS_FROM;
    *out = by_id ? image_topic(request_image(rq), asked->topic_id)
                 : image_topic_named(request_image(rq), asked->name);
    if (by_id && !*out)
        return KE_UNKNOWN_TOPIC_ID;
    if (!authorize(rq->ctx, ACL_READ, ACL_TOPIC, by_id ? topic_name(*out) : asked->name))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    return *out ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

// Returns how many of its partitions are accepted.
static int32_t screen_topic(struct request *rq, struct txn_commit *c, int32_t index)
{
    const asked_topic *asked = &c->in->topics[index];
    struct kp_offset_commit_request_offset_commit_request_topic *accepted = &c->accepted.topics[index];
    topic_result *out = &c->out.topics[index];
    const struct image_topic *t = NULL;
    int16_t error = (int16_t)(c->item.error != KE_NONE ? c->item.error : find_topic(rq, asked, &t));
    size_t count = (size_t)asked->partitions_count;
    *out = (topic_result){
        .name = asked->name, .topic_id = asked->topic_id, .partitions_count = asked->partitions_count};
    out->partitions = arena_zalloc(&rq->arena, count * sizeof *out->partitions);
    accepted->name = t ? arena_dup_slice(&rq->arena, topic_name(t)) : SLICE_LIT("");
    accepted->partitions = arena_alloc(&rq->arena, count * sizeof *accepted->partitions);
    c->results.topics[index].partitions =
        arena_zalloc(&rq->arena, count * sizeof *c->results.topics->partitions);
    for (size_t i = 0; i < count; i++) {
        const struct kp_txn_offset_commit_request_txn_offset_commit_request_partition *p =
            &asked->partitions[i];
        out->partitions[i].partition_index = p->partition_index;
        if (error != KE_NONE)
            out->partitions[i].error_code = error;
        else if (p->partition_index < 0 || p->partition_index >= topic_partition_count(t))
            out->partitions[i].error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
        else
            accepted->partitions[accepted->partitions_count++] =
                (struct kp_offset_commit_request_offset_commit_request_partition){
                    .partition_index = p->partition_index,
                    .committed_offset = p->committed_offset,
                    .committed_leader_epoch = p->committed_leader_epoch,
                    .committed_metadata = p->committed_metadata};
    }
    return accepted->partitions_count;
}

// False: nothing is left to commit.
static bool screen(struct request *rq, struct txn_commit *c)
{
    const struct kp_txn_offset_commit_request *in = c->in;
    if (!authorize(rq->ctx, ACL_WRITE, ACL_TRANSACTIONAL_ID, in->transactional_id))
        c->item.error = KE_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    else if (!authorize(rq->ctx, ACL_READ, ACL_GROUP, in->group_id))
        c->item.error = KE_GROUP_AUTHORIZATION_FAILED;
    else
        c->item.error = group_api_check_id(in->group_id);
    size_t count = (size_t)in->topics_count;
    c->accepted = (struct kp_offset_commit_request){
        .group_id = in->group_id,
        .generation_id_or_member_epoch = in->generation_id_or_member_epoch,
        .member_id = in->member_id,
        .retention_time_ms = -1,
        .group_instance_id = in->group_instance_id,
        .topics = arena_zalloc(&rq->arena, count * sizeof *c->accepted.topics),
        .topics_count = in->topics_count,
    };
    c->results.topics = arena_zalloc(&rq->arena, count * sizeof *c->results.topics);
    c->out.topics = arena_alloc(&rq->arena, count * sizeof *c->out.topics);
    c->out.topics_count = in->topics_count;
    bool any = false;
    for (int32_t i = 0; i < in->topics_count; i++)
        any |= screen_topic(rq, c, i) > 0;
    return any;
}

// True: the handler will run again.
static bool defer_for_verification(struct request *rq, struct txn_commit *c)
{
    const struct image_topic *t = image_topic_named(request_image(rq), SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    struct partition *p = t ? request_partition(rq, topic_id(t), c->item.partition) : NULL;
    struct preload logs = {.rq = rq};
    preload_add(&logs, p);
    if (preload_defer(&logs))
        return true;
    struct producer_batch header = {.producer_id = c->in->producer_id,
                                    .producer_epoch = c->in->producer_epoch};
    c->item.error =
        (int16_t)(p ? txn_verify_partition(c->verification, p, &header, &c->guard) : KE_NOT_COORDINATOR);
    return txn_verify_defer(c->verification);
}

void api_txn_offset_commit(struct request *rq)
{
    struct coordinator *groups = request_broker(rq)->groups;
    struct txn_commit *c = rq->state;
    if (!c) {
        const struct kp_txn_offset_commit_request *in = REQUEST_DECODE(rq, txn_offset_commit_request);
        if (!in || !request_has_room(rq, rq->arena.used, 3)) // for the two other forms of each partition
            return;
        rq->state = c = arena_alloc(&rq->arena, sizeof *c);
        *c = (struct txn_commit){
            .in = in,
            .item = coordinator_item_for(groups, rq, in->group_id),
            .verification = txn_verify_begin(rq, in->transactional_id, rq->version >= EPOCH_BUMP_FROM, 1)};
        if (!screen(rq, c)) {
            reply(rq, &c->item);
            return;
        }
    }
    if (!defer_for_verification(rq, c))
        coordinator_submit(groups, rq, &op, &c->item, 1);
}
