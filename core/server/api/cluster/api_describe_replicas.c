// SPDX-License-Identifier: Apache-2.0
// DescribeReplicas (Kraft only): brokers and replicas as the active controller sees them.
#include "core/server/api/controller_api.h"

#include "core/controller/controller_moves.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"

CONTROLLER_API_DECIDE(describe_replicas, controller_describe_replicas)
CONTROLLER_API_FAIL(describe_replicas)
CONTROLLER_API(describe_replicas)

const struct request_api api_describe_replicas = {.key = KP_API_DESCRIBE_REPLICAS,
                                                  .version_max = 0,
                                                  .on_broker = forward_handler,
                                                  .on_controller = handle_on_controller};
