// SPDX-License-Identifier: Apache-2.0
// CreatePartitions (37): more partitions for topics.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/create_partitions_request.h"
#include "core/protocol/gen/create_partitions_response.h"

static void refuse(struct kp_create_partitions_response *out,
                   const struct kp_create_partitions_request_create_partitions_topic *item)
{
    struct kp_create_partitions_response_create_partitions_topic_result *t =
        &out->results[out->results_count++];
    kp_create_partitions_response_create_partitions_topic_result_init(t);
    t->name = item->name;
    t->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_create_partitions_request *in = op->in;
    struct kp_create_partitions_response *out = op->out;
    struct kp_create_partitions_request *asked = arena_dup(op->arena, in, sizeof *in);
    asked->topics = arena_alloc(op->arena, ((size_t)in->topics_count + 1) * sizeof *in->topics);
    asked->topics_count = 0;
    bool *allowed = arena_alloc(op->arena, (size_t)in->topics_count * sizeof *allowed);
    for (int32_t i = 0; i < in->topics_count; i++) {
        allowed[i] = authorize(op->rq->ctx, ACL_ALTER, ACL_TOPIC, in->topics[i].name);
        if (allowed[i])
            asked->topics[asked->topics_count++] = in->topics[i];
    }
    kp_create_partitions_response_init(out);
    controller_create_partitions(c, asked, out, records);
    if (asked->topics_count == in->topics_count)
        return;
    size_t room = (size_t)out->results_count + (size_t)in->topics_count;
    struct kp_create_partitions_response_create_partitions_topic_result *more =
        arena_alloc(op->arena, room * sizeof *more);
    if (out->results_count > 0)
        memcpy(more, out->results, (size_t)out->results_count * sizeof *more);
    out->results = more;
    for (int32_t i = 0; i < in->topics_count; i++)
        if (!allowed[i])
            refuse(out, &in->topics[i]);
}

// Every topic of the request gets the error.
static void fail(struct controller_op *op, enum kafka_error error)
{
    const struct kp_create_partitions_request *in = op->in;
    struct kp_create_partitions_response *out = op->out;
    kp_create_partitions_response_init(out);
    out->results =
        arena_alloc(op->arena, (size_t)(in->topics_count > 0 ? in->topics_count : 1) * sizeof *out->results);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_create_partitions_response_create_partitions_topic_result *t =
            &out->results[out->results_count++];
        kp_create_partitions_response_create_partitions_topic_result_init(t);
        t->name = in->topics[i].name;
        t->error_code = (int16_t)error;
    }
}

CONTROLLER_API(create_partitions)
