// SPDX-License-Identifier: Apache-2.0
// RenewDelegationToken (39): postpones a token's expiry.
#include "core/protocol/gen/renew_delegation_token_request.h"
#include "core/protocol/gen/renew_delegation_token_response.h"
#include "core/server/api/controller_api.h"
#include "core/server/api/security/token_request.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_renew_delegation_token_request *in = op->in;
    struct kp_renew_delegation_token_response *out = op->out;
    const struct token_settings settings = token_request_settings(op->rq);
    const struct token_change change = {.renew = true,
                                        .principal = token_request_caller(op->rq),
                                        .hmac = in->hmac,
                                        .period_ms = in->renew_period_ms};
    kp_renew_delegation_token_response_init(out);
    out->error_code =
        (int16_t)controller_change_token(c, &settings, &change, &out->expiry_timestamp_ms, records);
}

CONTROLLER_API_FAIL(renew_delegation_token)
CONTROLLER_API_OPERATION(renew_delegation_token)

void api_renew_delegation_token(struct request *rq)
{
    if (!token_request_admit(rq))
        return;
    if (rq->listener->controller)
        handle_on_controller(rq);
    else if (REQUEST_DECODE(rq, renew_delegation_token_request))
        token_request_forward(rq);
}
