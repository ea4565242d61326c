// SPDX-License-Identifier: Apache-2.0
// DescribeAutopilot (Kraft only): the autopilot's settings and its latest decision.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/describe_autopilot_request.h"
#include "core/server/active/autopilot_host.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    controller_describe_autopilot(c, autopilot_host_of(op->node)->last, op->in, op->out);
}

CONTROLLER_API_FAIL(describe_autopilot)
CONTROLLER_API(describe_autopilot)
