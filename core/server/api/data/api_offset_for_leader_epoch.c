// SPDX-License-Identifier: Apache-2.0
// OffsetForLeaderEpoch: where an epoch ended; consumers detect truncation by it (KIP-101, KIP-320).
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/server/api/api.h"
#include "core/server/broker/partition_lookup.h"
#include "core/server/partition/partition_query.h"
#include "core/server/broker/preload.h"

typedef struct kp_offset_for_leader_epoch_response_epoch_end_offset partition_answer;

static void answer(struct request *rq, struct slice topic,
                   const struct kp_offset_for_leader_epoch_request_offset_for_leader_partition *in,
                   bool leader_only, partition_answer *a)
{
    kp_offset_for_leader_epoch_response_epoch_end_offset_init(a);
    a->partition = in->partition;
    if (!authorize_either(rq->ctx, ACL_CLUSTER_ACTION, ACL_DESCRIBE, ACL_TOPIC, topic)) {
        a->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    struct partition *p = partition_lookup_authorized(rq, topic, in->partition, &a->error_code);
    if (p == NULL) {
        return;
    }
    a->error_code = partition_end_of_epoch(p, in->current_leader_epoch, leader_only, in->leader_epoch,
                                           &a->leader_epoch, &a->end_offset);
    partition_unref(p);
}

static bool deferred(struct request *rq, const struct kp_offset_for_leader_epoch_request *in)
{
    struct preload logs = {.rq = rq};
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            preload_add_named(&logs, in->topics[i].topic, in->topics[i].partitions[k].partition);
        }
    }
    return preload_defer(&logs);
}

void api_offset_for_leader_epoch(struct request *rq)
{
    struct kp_offset_for_leader_epoch_request *in = REQUEST_DECODE(rq, offset_for_leader_epoch_request);
    if (in == NULL || deferred(rq, in)) {
        return;
    }
    struct kp_offset_for_leader_epoch_response out;
    kp_offset_for_leader_epoch_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    out.topics_count = in->topics_count;
    out.topics = arena_alloc(&rq->arena, (size_t)in->topics_count * sizeof *out.topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_offset_for_leader_epoch_response_offset_for_leader_topic_result *t = &out.topics[i];
        kp_offset_for_leader_epoch_response_offset_for_leader_topic_result_init(t);
        t->topic = in->topics[i].topic;
        t->partitions_count = in->topics[i].partitions_count;
        t->partitions = arena_alloc(&rq->arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t k = 0; k < t->partitions_count; k++) {
            answer(rq, t->topic, &in->topics[i].partitions[k], in->replica_id != -2, &t->partitions[k]);
        }
    }
    REQUEST_REPLY(rq, offset_for_leader_epoch_response, &out);
}
