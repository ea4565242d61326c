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

static void reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, describe_history_response, (const struct kp_describe_history_response *)op->out);
}

// A preview asks once for each topic, and confirming the leadership would cost a sync each time. Its answer
// is only a forecast, since anything may change before the request that it previews.
void api_describe_history(struct request *rq)
{
    static const struct controller_op_type confirmed = {"describe_history", decide, fail, reply, false},
                                           unconfirmed = {"describe_history", decide, fail, reply, true};
    const struct kp_describe_history_request *in = REQUEST_DECODE(rq, describe_history_request);
    if (in)
        controller_node_handle(rq, in->for_preview ? &unconfirmed : &confirmed, in,
                               sizeof(struct kp_describe_history_response));
}

CONTROLLER_API_OPTIONAL(describe_history)
