// SPDX-License-Identifier: Apache-2.0
// RollCall (Kraft only): a node's sign of life, held until this controller wants the next one.
#include "core/protocol/gen/roll_call_request.h"
#include "core/server/active/controller_liveness_check.h"
#include "core/server/api/controller_api.h"

void api_roll_call(struct request *rq)
{
    const struct kp_roll_call_request *in = REQUEST_DECODE(rq, roll_call_request);
    if (in)
        controller_liveness_check_handle(rq->listener->controller_node, rq, in);
}
