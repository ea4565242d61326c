// SPDX-License-Identifier: Apache-2.0
// TransferQuorumLeader (Kraft only): the active controller hands its leadership to another voter.
//
// The response means that the transfer has begun. DescribeQuorum shows its outcome.
#include "core/protocol/gen/transfer_quorum_leader_request.h"
#include "core/protocol/gen/transfer_quorum_leader_response.h"
#include "core/security/audit.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_change.h"
#include "core/server/api/controller_api.h"

static enum kafka_error transfer(struct request *rq, const struct kp_transfer_quorum_leader_request *in)
{
    struct controller_node *cn = rq->listener->controller_node;
    if (!controller_node_is_serving(cn))
        return KE_NOT_CONTROLLER;
    struct quorum *quorum = controller_node_quorum(cn);
    if (in->leader_epoch != quorum_term(quorum))
        return KE_FENCED_LEADER_EPOCH;
    audit_change(rq->loop->log, rq->ctx, "quorum leader transfer requested", "voter=%d", in->voter_id);
    return quorum_change_error(quorum_transfer_leadership(quorum, in->voter_id), CHANGE_UPDATE);
}

void api_transfer_quorum_leader(struct request *rq)
{
    struct kp_transfer_quorum_leader_request *in = REQUEST_DECODE(rq, transfer_quorum_leader_request);
    if (!in)
        return;
    struct kp_transfer_quorum_leader_response out = {.error_code = (int16_t)transfer(rq, in)};
    if (out.error_code == KE_NOT_CONTROLLER && rq->embedded_cb)
        request_embedded_refuse(rq);
    REQUEST_REPLY(rq, transfer_quorum_leader_response, &out);
}
