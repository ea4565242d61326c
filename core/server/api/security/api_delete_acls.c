// SPDX-License-Identifier: Apache-2.0
// DeleteAcls (31): removes the ACLs that match filters.
#include "core/controller/security/controller_acls.h"
#include "core/server/api/security/access.h"
#include "core/server/api/controller_api.h"

static void fail(struct controller_op *op, enum kafka_error error)
{
    const struct kp_delete_acls_request *in = op->in;
    struct kp_delete_acls_response *out = op->out;
    out->filter_results_count = in->filters_count;
    out->filter_results = arena_zalloc(op->arena, (size_t)in->filters_count * sizeof *out->filter_results);
    for (int32_t i = 0; i < in->filters_count; i++) {
        out->filter_results[i].error_code = (int16_t)error;
        out->filter_results[i].error_message = error == KE_SECURITY_DISABLED ? NO_AUTHORIZER : SLICE_NULL;
    }
}

CONTROLLER_API_DECIDE(delete_acls, controller_delete_acls)
CONTROLLER_API_OPERATION(delete_acls)
CONTROLLER_API_DENY(delete_acls)

void api_delete_acls(struct request *rq)
{
    if (rq->ctx->authorizer)
        handle_on_controller(rq);
    else
        refuse_with(rq, KE_SECURITY_DISABLED);
}
