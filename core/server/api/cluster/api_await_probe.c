// SPDX-License-Identifier: Apache-2.0
// AwaitProbe (Kraft only): another broker waits until this one's failure detector wants a sign of life.
#include "core/protocol/gen/await_probe_request.h"
#include "core/protocol/gen/await_probe_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/broker/broker.h"
#include "core/server/request/quota_meter.h"

static int16_t park(struct request *rq, const struct kp_await_probe_request *in)
{
    struct broker *b = request_broker(rq);
    if (!slice_equal_str(in->cluster_id, b->settings.cluster_id))
        return KE_INCONSISTENT_CLUSTER_ID;
    if (in->observer_id != b->settings.id)
        return KE_INVALID_REQUEST;
    quota_meter_exempt(rq);
    request_from_peer(rq);
    return failure_detector_park(b->detector, rq, in->broker_id, in->broker_epoch);
}

void api_await_probe(struct request *rq)
{
    const struct kp_await_probe_request *in = REQUEST_DECODE(rq, await_probe_request);
    if (!in)
        return;
    struct kp_await_probe_response out;
    kp_await_probe_response_init(&out);
    out.error_code = park(rq, in);
    if (out.error_code != KE_NONE)
        REQUEST_REPLY(rq, await_probe_response, &out);
}
