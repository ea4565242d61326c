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

// Unlike a closed connection, the error tells a controller that lacks this API, and so finds the Envelope
// invalid, from one that does not answer.
static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (!slice_is_null(answer)) {
        request_reply_raw(rq, answer);
        return;
    }
    struct kp_describe_history_response out;
    kp_describe_history_response_init(&out);
    out.error_code = error == KE_INVALID_REQUEST ? (int16_t)KE_UNSUPPORTED_VERSION : error;
    REQUEST_REPLY(rq, describe_history_response, &out);
}

void api_describe_history_on_broker(struct request *rq)
{
    if (!REQUEST_DECODE(rq, describe_history_request))
        return;
    if (request_has_room(rq, 2, rq->frame.len)) // for the Envelope, and its copy on the way out
        forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded_cb, NULL);
}
