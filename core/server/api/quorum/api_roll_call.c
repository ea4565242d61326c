// SPDX-License-Identifier: Apache-2.0
// RollCall (Kraft only): a node's sign of life, held until this controller wants the next one.
#include "core/protocol/gen/roll_call_request.h"
#include "core/server/active/controller_roll_call.h"
#include "core/server/api/controller_api.h"

static void handle_on_controller(struct request *rq)
{
    const struct kp_roll_call_request *in = REQUEST_DECODE(rq, roll_call_request);
    if (in)
        controller_roll_call_handle(rq->listener->controller_node, rq, in);
}

const struct request_api api_roll_call = {.key = KP_API_ROLL_CALL,
                                          .version_max = 0,
                                          .flags = REQUEST_CLUSTER_ACTION,
                                          .on_controller = handle_on_controller};
