// SPDX-License-Identifier: Apache-2.0
// DescribeBrokerStats (Kraft only): traffic, disks, replicas, groups and transactions of this broker.
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/health/broker_stats.h"

static void handle_cb(void *data, struct rope *body)
{
    int err = body->len > 0 ? 0 : ERR_TOO_LARGE;
    rope_move(request_reply_begin(data), body);
    request_reply_end(data, err);
}

void api_describe_broker_stats(struct request *rq)
{
    const struct kp_describe_broker_stats_request *in = REQUEST_DECODE(rq, describe_broker_stats_request);
    struct kp_describe_broker_stats_response busy = {.error_code = KE_BROKER_NOT_AVAILABLE};
    if (in && !broker_stats_collect(request_broker(rq), in, rq->loop->loop, rq, handle_cb))
        REQUEST_REPLY(rq, describe_broker_stats_response, &busy);
}
