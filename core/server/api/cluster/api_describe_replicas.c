// SPDX-License-Identifier: Apache-2.0
// DescribeReplicas (Kraft only): brokers and replicas as the active controller sees them.
#include "core/server/api/controller_api.h"

#include "core/config/server_config.h"
#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"
#include "core/server/broker/broker.h"

CONTROLLER_API_DECIDE(describe_replicas, controller_describe_replicas)
CONTROLLER_API_FAIL(describe_replicas)
CONTROLLER_API(describe_replicas)

#define PARTITION_BYTES 256 // that the answer needs for one partition

// The decider runs without heartbeats, so their ages mean nothing.
static void describe_last_known(struct request *rq, const struct kp_describe_replicas_request *in)
{
    const struct image *image = request_image(rq);
    int64_t partitions = image_partition_count(image);
    if (in->page_size > 0 && in->page_size < partitions)
        partitions = in->page_size;
    if (!request_has_room(rq, (size_t)partitions, PARTITION_BYTES))
        return;
    const struct controller_opts opts = {.min_insync_replicas =
                                             request_broker(rq)->config->min_insync_replicas};
    struct controller_sessions sessions;
    struct controller c = {.opts = &opts,
                           .image = image,
                           .sessions = &sessions,
                           .now = node_now(rq->loop->loop),
                           .arena = &rq->arena};
    struct kp_describe_replicas_response out;
    controller_sessions_init(&sessions, c.now);
    controller_describe_replicas(&c, in, &out, NULL);
    controller_sessions_fini(&sessions);
    REQUEST_REPLY(rq, describe_replicas_response, &out);
}

void api_describe_replicas_on_broker(struct request *rq)
{
    struct kp_describe_replicas_request *in = REQUEST_DECODE(rq, describe_replicas_request);
    if (in && in->last_known)
        describe_last_known(rq, in);
    else if (in)
        forward_decoded(rq);
}
