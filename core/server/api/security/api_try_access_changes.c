// SPDX-License-Identifier: Apache-2.0
// TryAccessChanges (Kraft only): the dry run of changes to credentials and ACLs.
#include "core/server/api/controller_api.h"

#include "core/controller/security/access_trial.h"
#include "core/server/broker/broker.h"

CONTROLLER_API_DECIDE(try_access_changes, controller_try_access_changes)
CONTROLLER_API_FAIL(try_access_changes)
CONTROLLER_API(try_access_changes)

// A controller of Apache Kafka refuses the Envelope. The client then does without.
static void forwarded(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (!slice_is_null(answer)) {
        request_reply_raw(rq, answer);
        return;
    }
    struct kp_try_access_changes_response out;
    kp_try_access_changes_response_init(&out);
    out.error_code = (int16_t)(error == KE_INVALID_REQUEST ? KE_UNSUPPORTED_VERSION : error);
    REQUEST_REPLY(rq, try_access_changes_response, &out);
}

void api_try_access_changes_on_broker(struct request *rq)
{
    if (REQUEST_DECODE(rq, try_access_changes_request) && request_has_room(rq, 2, rq->frame.len))
        forward_bytes(request_broker(rq)->forwarder, rq, rq->frame, forwarded, NULL);
}
