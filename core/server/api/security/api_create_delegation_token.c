// SPDX-License-Identifier: Apache-2.0
// CreateDelegationToken (38): issues a token for the caller, or for another user (KIP-373).
#include "core/protocol/gen/create_delegation_token_request.h"
#include "core/protocol/gen/create_delegation_token_response.h"
#include "core/server/api/controller_api.h"
#include "core/server/api/security/token_request.h"

typedef struct kp_create_delegation_token_request create_request;
typedef struct kp_create_delegation_token_response create_response;

static struct slice owner_of(struct request *rq, const create_request *in)
{
    return in->owner_principal_name.len > 0
               ? token_request_principal(rq, SLICE_LIT("User"), in->owner_principal_name)
               : token_request_caller(rq);
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const create_request *in = op->in;
    create_response *out = op->out;
    const struct token_settings settings = token_request_settings(op->rq);
    struct kp_delegation_token_record token = {
        .owner = owner_of(op->rq, in),
        .requester = token_request_caller(op->rq),
        .renewers = arena_alloc(op->arena, (size_t)in->renewers_count * sizeof *token.renewers),
        .renewers_count = in->renewers_count};
    for (int32_t i = 0; i < in->renewers_count; i++)
        token.renewers[i] =
            token_request_principal(op->rq, SLICE_LIT("User"), in->renewers[i].principal_name);
    kp_create_delegation_token_response_init(out);
    out->error_code = (int16_t)controller_create_token(c, &settings, in->max_lifetime_ms, &token, records);
    if (out->error_code == KE_UNSUPPORTED_VERSION && c->why.len > 0)
        log_warn(op->rq->loop->log, "controller", "delegation token refused", "reason=\"" SLICE_FMT "\"",
                 SLICE_ARG(c->why));
    if (out->error_code != KE_NONE)
        return;
    out->principal_name = token_split_principal(token.owner, &out->principal_type);
    out->token_requester_principal_name =
        token_split_principal(token.requester, &out->token_requester_principal_type);
    out->issue_timestamp_ms = token.issue_timestamp;
    out->expiry_timestamp_ms = token.expiration_timestamp;
    out->max_timestamp_ms = token.max_timestamp;
    out->token_id = token.token_id;
    uint8_t *hmac = arena_alloc(op->arena, TOKEN_HMAC_BYTES);
    if (token_compute_hmac(settings.secret, token.token_id, hmac))
        out->hmac = slice_of(hmac, TOKEN_HMAC_BYTES);
    else
        out->error_code = KE_UNKNOWN_SERVER_ERROR;
}

CONTROLLER_API_FAIL(create_delegation_token)

static void reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, create_delegation_token_response, (const create_response *)op->out);
}

// A login by token is always of the type User, so no other type may own one.
static enum kafka_error check(struct request *rq, const create_request *in)
{
    if (in->owner_principal_name.len > 0 && !slice_equal_str(in->owner_principal_type, "User"))
        return KE_INVALID_PRINCIPAL_TYPE;
    struct slice owner = owner_of(rq, in), caller = token_request_caller(rq);
    size_t bytes = owner.len + caller.len;
    for (int32_t i = 0; i < in->renewers_count; i++) {
        if (!slice_equal_str(in->renewers[i].principal_type, "User"))
            return KE_INVALID_PRINCIPAL_TYPE;
        bytes += strlen("User:") + in->renewers[i].principal_name.len;
    }
    if (in->renewers_count > TOKEN_RENEWERS_MAX || bytes > TOKEN_NAMES_BYTES_MAX ||
        memchr(owner.data, '\0', owner.len))
        return KE_INVALID_REQUEST;
    return slice_equal(owner, caller) || authorize(rq->ctx, ACL_CREATE_TOKENS, ACL_USER, owner)
               ? KE_NONE
               : KE_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
}

void api_create_delegation_token(struct request *rq)
{
    static const struct controller_op_type op_type = {"create_delegation_token", decide, fail, reply, false};
    const create_request *in =
        token_request_admit(rq) ? REQUEST_DECODE(rq, create_delegation_token_request) : NULL;
    if (!in)
        return;
    enum kafka_error error = check(rq, in);
    if (error != KE_NONE)
        token_request_refuse(rq, error);
    else if (rq->listener->controller)
        controller_node_handle(rq, &op_type, in, sizeof(create_response));
    else
        token_request_forward(rq);
}
