// SPDX-License-Identifier: Apache-2.0
// CreateTopics (19): new topics, with placement and configs checked by the active controller.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"

// The caller may create this topic but not see its configs.
static void hide_configs(struct kp_create_topics_response_creatable_topic_result *t)
{
    t->topic_config_error_code = KE_TOPIC_AUTHORIZATION_FAILED;
    t->num_partitions = -1;
    t->replication_factor = -1;
    t->configs_count = 0;
}

static void refuse(struct kp_create_topics_response *out,
                   const struct kp_create_topics_request_creatable_topic *item)
{
    struct kp_create_topics_response_creatable_topic_result *t = &out->topics[out->topics_count++];
    kp_create_topics_response_creatable_topic_result_init(t);
    t->name = item->name;
    t->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
    t->error_message = SLICE_LIT("Authorization failed.");
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_create_topics_request *in = op->in;
    struct kp_create_topics_response *out = op->out;
    struct kp_create_topics_request *asked = arena_dup(op->arena, in, sizeof *in);
    asked->topics = arena_alloc(op->arena, ((size_t)in->topics_count + 1) * sizeof *in->topics);
    asked->topics_count = 0;
    bool *allowed = arena_alloc(op->arena, (size_t)in->topics_count * sizeof *allowed);
    for (int32_t i = 0; i < in->topics_count; i++) {
        allowed[i] = authorize_topic_creation(op->rq->ctx, in->topics[i].name);
        if (allowed[i])
            asked->topics[asked->topics_count++] = in->topics[i];
    }
    kp_create_topics_response_init(out);
    controller_create_topics(c, asked, true, out, records);
    for (int32_t i = 0; i < out->topics_count; i++)
        if (out->topics[i].error_code == KE_NONE &&
            !authorize_quiet(op->rq->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, out->topics[i].name))
            hide_configs(&out->topics[i]);
    if (asked->topics_count == in->topics_count)
        return;
    size_t room = (size_t)out->topics_count + (size_t)in->topics_count;
    struct kp_create_topics_response_creatable_topic_result *more =
        arena_alloc(op->arena, room * sizeof *more);
    if (out->topics_count > 0)
        memcpy(more, out->topics, (size_t)out->topics_count * sizeof *more);
    out->topics = more;
    for (int32_t i = 0; i < in->topics_count; i++)
        if (!allowed[i])
            refuse(out, &in->topics[i]);
}

// Every topic of the request gets the error.
static void fail(struct controller_op *op, enum kafka_error error)
{
    const struct kp_create_topics_request *in = op->in;
    struct kp_create_topics_response *out = op->out;
    kp_create_topics_response_init(out);
    out->topics =
        arena_alloc(op->arena, (size_t)(in->topics_count > 0 ? in->topics_count : 1) * sizeof *out->topics);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct kp_create_topics_response_creatable_topic_result *t = &out->topics[out->topics_count++];
        kp_create_topics_response_creatable_topic_result_init(t);
        t->name = in->topics[i].name;
        t->error_code = (int16_t)error;
    }
}

CONTROLLER_API(create_topics)
