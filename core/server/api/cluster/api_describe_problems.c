// SPDX-License-Identifier: Apache-2.0
// DescribeProblems (Kraft only): what is wrong with this node, or with the cluster.
#include "core/health/problems_wire.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/server/api/api.h"
#include "core/server/controller_client/forward.h"
#include "core/server/health/broker_stats.h"
#include "core/server/health/node_problems.h"

static void refuse(struct request *rq, enum kafka_error error)
{
    struct kp_describe_problems_response out = {.error_code = (int16_t)error};
    REQUEST_REPLY(rq, describe_problems_response, &out);
}

static void reply(void *request, struct problems *list)
{
    struct request *rq = request;
    struct kp_describe_problems_response out = problems_to_response(list);
    REQUEST_REPLY(rq, describe_problems_response, &out);
}

// The client must be able to tell a controller that lacks this API, and so finds the Envelope invalid, from
// one that does not answer.
static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (!slice_is_null(answer))
        request_reply_raw(rq, answer);
    else if (error == KE_INVALID_REQUEST)
        refuse(rq, KE_UNSUPPORTED_VERSION);
    else
        refuse(rq, (enum kafka_error)error);
}

void api_describe_problems(struct request *rq)
{
    const struct kp_describe_problems_request *in = REQUEST_DECODE(rq, describe_problems_request);
    if (!in || !request_has_room(rq, 2, rq->frame.len)) // for the Envelope, and its copy on the way out
        return;
    if (in->cluster)
        forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded_cb, NULL);
    else if (!broker_stats_examine(request_broker(rq), rq->loop->loop, rq, reply))
        refuse(rq, KE_BROKER_NOT_AVAILABLE);
}

void api_describe_problems_on_controller(struct request *rq)
{
    const struct kp_describe_problems_request *in = REQUEST_DECODE(rq, describe_problems_request);
    struct controller_node *cn = rq->listener->controller_node;
    struct problems list = {.arena = &rq->arena};
    if (!in)
        return;
    if (in->cluster && !quorum_is_active(controller_node_quorum(cn))) {
        if (rq->embedded_cb)
            request_embedded_refuse(rq);
        refuse(rq, KE_NOT_CONTROLLER);
        return;
    }
    problems_of_controller(&list, cn);
    reply(rq, &list);
}
