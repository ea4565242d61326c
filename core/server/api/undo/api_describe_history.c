// SPDX-License-Identifier: Apache-2.0
// DescribeHistory (Kraft only): what can still be undone or accepted, or the timeline.
#include "core/server/api/controller_api.h"

#include "core/controller/timeline/timeline.h"
#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/server/broker/broker.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_describe_history_request *in = op->in;
    if (in->wants_timeline)
        timeline_describe(c->image, c->caller, in->since_ms, c->wall, c->arena, op->out);
    else
        controller_describe_history(c, in, op->out);
}

CONTROLLER_API_FAIL(describe_history)
CONTROLLER_API(describe_history)
CONTROLLER_API_OPTIONAL(describe_history)
