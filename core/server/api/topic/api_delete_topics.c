// SPDX-License-Identifier: Apache-2.0
// DeleteTopics (20): removes topics by name or id; brokers delete the files later.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"

static void add_failed(struct kp_delete_topics_response *out, struct slice name, struct uuid id,
                       enum kafka_error error)
{
    struct kp_delete_topics_response_deletable_topic_result *t = &out->responses[out->responses_count++];
    kp_delete_topics_response_deletable_topic_result_init(t);
    t->name = name;
    t->topic_id = id;
    t->error_code = (int16_t)error;
}

// Needs DELETE on the cluster or on the topic. A topic's name and existence are revealed only with DESCRIBE.
static bool may_delete(struct controller_op *op, const struct image *image, struct slice name, struct uuid id,
                       struct kp_delete_topics_response *refused)
{
    const struct request_context *ctx = op->rq->ctx;
    bool by_id = slice_is_null(name);
    const struct image_topic *t = by_id ? image_topic(image, id) : image_topic_named(image, name);
    if (by_id && !t) // the decider reports the unknown id
        return true;
    struct slice known = by_id ? topic_name(t) : name;
    if ((by_id || authorize_either(ctx, ACL_DELETE, ACL_DESCRIBE, ACL_TOPIC, name)) &&
        (!t || authorize_either(ctx, ACL_DELETE, ACL_DELETE, ACL_TOPIC, known)))
        return true;
    if (by_id && authorize_quiet(ctx, ACL_DESCRIBE, ACL_TOPIC, known))
        name = arena_dup_slice(op->arena, known);
    add_failed(refused, name, id, KE_TOPIC_AUTHORIZATION_FAILED);
    return false;
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_delete_topics_request *in = op->in;
    struct kp_delete_topics_response *out = op->out;
    struct kp_delete_topics_response refused = {.responses_count = 0};
    struct kp_delete_topics_request *asked = arena_dup(op->arena, in, sizeof *in);
    size_t count = (size_t)in->topics_count + (size_t)in->topic_names_count;
    refused.responses = arena_alloc(op->arena, (count + 1) * sizeof *refused.responses);
    asked->topics = arena_alloc(op->arena, ((size_t)in->topics_count + 1) * sizeof *asked->topics);
    asked->topic_names =
        arena_alloc(op->arena, ((size_t)in->topic_names_count + 1) * sizeof *asked->topic_names);
    asked->topics_count = asked->topic_names_count = 0;
    for (int32_t i = 0; i < in->topic_names_count; i++)
        if (may_delete(op, c->image, in->topic_names[i], UUID_ZERO, &refused))
            asked->topic_names[asked->topic_names_count++] = in->topic_names[i];
    for (int32_t i = 0; i < in->topics_count; i++)
        if (may_delete(op, c->image, in->topics[i].name, in->topics[i].topic_id, &refused))
            asked->topics[asked->topics_count++] = in->topics[i];
    kp_delete_topics_response_init(out);
    controller_delete_topics(c, asked, op->rq->version, out, records);
    if (refused.responses_count == 0)
        return;
    size_t room = (size_t)out->responses_count + (size_t)refused.responses_count;
    struct kp_delete_topics_response_deletable_topic_result *all = arena_alloc(op->arena, room * sizeof *all);
    if (out->responses_count > 0)
        memcpy(all, out->responses, (size_t)out->responses_count * sizeof *all);
    memcpy(all + out->responses_count, refused.responses, (size_t)refused.responses_count * sizeof *all);
    out->responses = all;
    out->responses_count = (int32_t)room;
}

// Every topic of the request gets the error.
static void fail(struct controller_op *op, enum kafka_error error)
{
    const struct kp_delete_topics_request *in = op->in;
    struct kp_delete_topics_response *out = op->out;
    kp_delete_topics_response_init(out);
    size_t count = (size_t)in->topics_count + (size_t)in->topic_names_count;
    out->responses = arena_alloc(op->arena, (count + 1) * sizeof *out->responses);
    for (int32_t i = 0; i < in->topic_names_count; i++)
        add_failed(out, in->topic_names[i], UUID_ZERO, error);
    for (int32_t i = 0; i < in->topics_count; i++)
        add_failed(out, in->topics[i].name, in->topics[i].topic_id, error);
}

CONTROLLER_API(delete_topics)
