// SPDX-License-Identifier: Apache-2.0
// StreamsGroupTopologyDescriptionUpdate (KIP-1331): refused, as by Kafka without a plug-in for descriptions.
#include "core/protocol/gen/streams_group_topology_description_update_request.h"
#include "core/protocol/gen/streams_group_topology_description_update_response.h"
#include "core/server/api/group/group_api.h"

void api_streams_group_topology_description_update(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    const struct kp_streams_group_topology_description_update_request *in = x->in;
    struct kp_streams_group_topology_description_update_response *out = x->out;
    if (authorize(rq->ctx, ACL_READ, ACL_GROUP, in->group_id)) {
        out->error_code = KE_UNSUPPORTED_VERSION;
        out->error_message = SLICE_LIT("The broker does not store topology descriptions.");
    } else {
        out->error_code = KE_GROUP_AUTHORIZATION_FAILED;
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}
