// SPDX-License-Identifier: Apache-2.0
// ExpireDelegationToken (40): removes a token, or sets its expiry.
#include "core/protocol/gen/expire_delegation_token_request.h"
#include "core/protocol/gen/expire_delegation_token_response.h"
#include "core/server/api/controller_api.h"
#include "core/server/api/security/token_request.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_expire_delegation_token_request *in = op->in;
    struct kp_expire_delegation_token_response *out = op->out;
    const struct token_settings settings = token_request_settings(op->rq);
    const struct token_change change = {.renew = false,
                                        .principal = token_request_caller(op->rq),
                                        .any_token = !op->rq->ctx->authorizer || op->rq->ctx->super_user,
                                        .hmac = in->hmac,
                                        .period_ms = in->expiry_time_period_ms};
    kp_expire_delegation_token_response_init(out);
    out->error_code =
        (int16_t)controller_change_token(c, &settings, &change, &out->expiry_timestamp_ms, records);
}

CONTROLLER_API_FAIL(expire_delegation_token)
CONTROLLER_API_OPERATION(expire_delegation_token)

void api_expire_delegation_token(struct request *rq)
{
    if (!token_request_admit(rq))
        return;
    if (rq->listener->controller)
        handle_on_controller(rq);
    else if (REQUEST_DECODE(rq, expire_delegation_token_request))
        token_request_forward(rq);
}
