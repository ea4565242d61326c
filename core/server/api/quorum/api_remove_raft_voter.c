// SPDX-License-Identifier: Apache-2.0
// RemoveRaftVoter (81): a voter leaves the quorum (KIP-853).
#include "core/server/api/controller_api.h"
#include "core/server/active/quorum_change.h"

#include "core/protocol/gen/remove_raft_voter_request.h"
#include "core/protocol/gen/remove_raft_voter_response.h"
#include "core/security/audit.h"
#include "core/server/active/controller_node_priv.h"

static void answer(struct request *rq, enum kafka_error error, struct slice why)
{
    struct kp_remove_raft_voter_response out;
    kp_remove_raft_voter_response_init(&out);
    out.error_code = (int16_t)error;
    out.error_message = error == KE_NONE ? SLICE_NULL : why;
    if (error == KE_NOT_CONTROLLER && rq->embedded_cb)
        request_embedded_refuse(rq);
    REQUEST_REPLY(rq, remove_raft_voter_response, &out);
}

static void change_done(void *data, int err, const char *why)
{
    struct request *rq = data;
    answer(rq, quorum_change_error(err, CHANGE_REMOVE), slice_str(why));
}

void api_remove_raft_voter(struct request *rq)
{
    struct kp_remove_raft_voter_request *in = REQUEST_DECODE(rq, remove_raft_voter_request);
    if (!in)
        return;
    struct controller_node *cn = rq->listener->controller_node;
    if (!controller_node_is_serving(cn)) {
        answer(rq, KE_NOT_CONTROLLER, slice_str("this node is not the active controller"));
        return;
    }
    struct controller c;
    controller_node_context(cn, &rq->arena, &c);
    struct kp_remove_raft_voter_response out;
    kp_remove_raft_voter_response_init(&out);
    if (!controller_check_remove_voter(&c, in, &out)) {
        REQUEST_REPLY(rq, remove_raft_voter_response, &out);
        return;
    }
    audit_change(rq->loop->log, rq->ctx, "voter removal requested", "voter=%d", in->voter_id);
    quorum_remove_voter(controller_node_quorum(cn), in->voter_id, in->voter_directory_id, change_done, rq);
}
