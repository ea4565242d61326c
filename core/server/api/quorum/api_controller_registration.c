// SPDX-License-Identifier: Apache-2.0
// ControllerRegistration (70): a controller makes its endpoints and features known (KIP-919).
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/active/controller_node_priv.h"

CONTROLLER_API_DECIDE(controller_registration, controller_register_controller)
CONTROLLER_API_FAIL(controller_registration)

// A voter of an unsupported release says the same hello as the previous release, so only its registration
// gives it away. If it went on following, it could be elected, and would then decide by its old rules.
// Without a link to the leader its log falls behind, and it gets no vote.
static void reply(struct controller_op *op)
{
    const struct kp_controller_registration_request *in = op->in;
    const struct kp_controller_registration_response *out = op->out;
    if (op->committed && !op->node->stopping && kp_tag_has(&out->unknown_tags, KP_TAG_NOT_REGISTERED))
        quorum_turn_away(op->node->quorum, in->controller_id);
    REQUEST_REPLY(op->rq, controller_registration_response, out);
}

static const struct controller_op_type op_type = {"controller_registration", decide, fail, reply, false};

void api_controller_registration(struct request *rq)
{
    struct kp_controller_registration_request *in = REQUEST_DECODE(rq, controller_registration_request);
    if (in)
        controller_node_handle(rq, &op_type, in, sizeof(struct kp_controller_registration_response));
}
