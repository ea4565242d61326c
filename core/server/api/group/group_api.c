// SPDX-License-Identifier: Apache-2.0
// Decoding, authorizing, submitting and answering group requests.
#include "core/server/api/group/group_api.h"

#include "core/security/audit.h"

struct exchange *group_api_begin(struct request *rq)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_REQUEST);
    struct exchange *x = arena_alloc(&rq->arena, sizeof *x);
    x->in = arena_alloc(&rq->arena, type->size);
    if (!request_decoded(rq, kp_message_decode(type, x->in, &rq->reader, rq->version)))
        return NULL;
    x->out = arena_alloc(&rq->arena, kp_message_of_api(rq->api_key, KP_RESPONSE)->size);
    rq->state = x;
    group_api_reset(rq);
    return x;
}

void group_api_reset(struct request *rq)
{
    struct exchange *x = rq->state;
    kp_message_init(kp_message_of_api(rq->api_key, KP_RESPONSE), x->out);
}

void group_api_reply(struct request *rq)
{
    struct exchange *x = rq->state;
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_RESPONSE);
    request_count_errors(rq, type, x->out);
    request_reply_end(rq, kp_message_encode(type, x->out, request_reply_begin(rq), rq->version));
}

struct coordinator_item *group_api_items(struct request *rq, const struct slice *ids, int32_t count,
                                         enum acl_operation operation, size_t answer_bytes)
{
    if (!request_has_room(rq, (size_t)count, sizeof(struct coordinator_item) + answer_bytes))
        return NULL;
    struct coordinator_item *items = arena_alloc(&rq->arena, (size_t)count * sizeof *items);
    for (int32_t i = 0; i < count; i++) {
        items[i] = coordinator_item_for(request_broker(rq)->groups, rq, ids[i]);
        if (!authorize(rq->ctx, operation, ACL_GROUP, ids[i]))
            items[i].error = KE_GROUP_AUTHORIZATION_FAILED;
    }
    return items;
}

void group_api_refuse_disabled(struct coordinator_item *items, int32_t count, const char *message)
{
    for (int32_t i = 0; i < count; i++) {
        items[i].error = KE_UNSUPPORTED_VERSION;
        items[i].message = message;
    }
}

void group_api_submit(struct request *rq, const struct coordinator_op *op, struct slice id,
                      enum acl_operation operation, int16_t error)
{
    struct coordinator_item *item = group_api_items(rq, &id, 1, operation, 0);
    if (!item)
        return;
    if (item->error == KE_NONE)
        item->error = error;
    coordinator_submit(request_broker(rq)->groups, rq, op, item, 1);
}

void group_api_log_refusal(struct request *rq, struct slice group_id, const struct coordinator_item *item)
{
    switch (item->error) {
    case KE_NONE:
    case KE_MEMBER_ID_REQUIRED:
    case KE_REBALANCE_IN_PROGRESS:
    case KE_ILLEGAL_GENERATION:
    case KE_UNKNOWN_MEMBER_ID:          // its removal was logged
    case KE_GROUP_AUTHORIZATION_FAILED: // the authorizer logs these two
    case KE_TOPIC_AUTHORIZATION_FAILED:
        return;
    default:
        if (kafka_error_is_retriable(item->error) || request_gone(rq))
            return;
    }
    log_info(rq->loop->log, "group", "member refused",
             "group=%s client=%s host=" SLICE_FMT " error=%s reason=%s", AUDIT_TEXT(group_id),
             AUDIT_TEXT(rq->client_id), SLICE_ARG(rq->ctx->client_host), kafka_error_name(item->error),
             item->message ? item->message : kafka_error_text(item->error));
}
