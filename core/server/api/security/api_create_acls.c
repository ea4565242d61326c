// SPDX-License-Identifier: Apache-2.0
// CreateAcls (30): adds ACLs.
#include "core/controller/security/controller_acls.h"
#include "core/server/api/security/access.h"
#include "core/server/api/controller_api.h"

static void fail(struct controller_op *op, enum kafka_error error)
{
    const struct kp_create_acls_request *in = op->in;
    struct kp_create_acls_response *out = op->out;
    out->results_count = in->creations_count;
    out->results = arena_zalloc(op->arena, (size_t)in->creations_count * sizeof *out->results);
    for (int32_t i = 0; i < in->creations_count; i++) {
        out->results[i].error_code = (int16_t)error;
        out->results[i].error_message = error == KE_SECURITY_DISABLED ? NO_AUTHORIZER : SLICE_NULL;
    }
}

CONTROLLER_API_DECIDE(create_acls, controller_create_acls)
CONTROLLER_API_OPERATION(create_acls)
CONTROLLER_API_DENY(create_acls)

void api_create_acls(struct request *rq)
{
    if (rq->ctx->authorizer)
        handle_on_controller(rq);
    else
        refuse_with(rq, KE_SECURITY_DISABLED);
}
