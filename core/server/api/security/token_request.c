// SPDX-License-Identifier: Apache-2.0
// Admits, refuses and forwards requests about delegation tokens.
#include "core/server/api/security/token_request.h"

#include "core/config/server_config.h"
#include "core/server/active/controller_node.h"
#include "core/server/broker/broker.h"
#include "core/server/controller_client/forward.h"
#include "core/server/request/login.h"

struct token_settings token_request_settings(const struct request *rq)
{
    const struct request_listener *l = rq->listener;
    return token_settings_of(l->controller ? &controller_node_config(l->controller_node)->values
                                           : &l->broker->config->values);
}

struct slice token_request_principal(struct request *rq, struct slice type, struct slice name)
{
    uint8_t *text = arena_alloc(&rq->arena, type.len + 1 + name.len);
    memcpy(text, type.data, type.len);
    text[type.len] = ':';
    memcpy(text + type.len + 1, name.data, name.len);
    return slice_of(text, type.len + 1 + name.len);
}

struct slice token_request_caller(struct request *rq)
{
    return token_request_principal(rq, rq->ctx->principal_type, rq->ctx->principal_name);
}

void token_request_refuse(struct request *rq, enum kafka_error error)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_RESPONSE);
    void *out = arena_alloc(&rq->arena, type->size);
    kp_message_init(type, out);
    *(int16_t *)kp_message_field(type, out, "errorCode") = (int16_t)error;
    request_count_errors(rq, type, out);
    request_reply(rq, type, out);
}

bool token_request_admit(struct request *rq)
{
    const struct request_context *ctx = rq->ctx;
    bool anonymous =
        ctx->security_protocol == SECURITY_PLAINTEXT ||
        (ctx->security_protocol == SECURITY_SSL && slice_equal_str(ctx->principal_name, "ANONYMOUS"));
    if (!ctx->token_authenticated && !login_user_is_gone(rq) &&
        (!anonymous || ctx->forwarded)) // the broker has seen the connection
        return true;
    token_request_refuse(rq, KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    return false;
}

static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (login_user_is_gone(rq)) // meanwhile, so a new token may have outlived the deletion
        token_request_refuse(rq, KE_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    else if (!slice_is_null(answer))
        request_reply_raw(rq, answer);
    else if (error == KE_UNSUPPORTED_VERSION) // the controller's release has no tokens
        token_request_refuse(rq, KE_UNSUPPORTED_VERSION);
    else
        request_close(rq); // the client tries again elsewhere
}

void token_request_forward(struct request *rq)
{
    if (request_has_room(rq, 2, rq->frame.len))
        forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded_cb, NULL);
}
