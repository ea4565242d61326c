// SPDX-License-Identifier: Apache-2.0
// RemoveRaftVoter (81): a voter leaves the quorum (KIP-853), or the place of a missing one is given up.
#include "core/server/api/controller_api.h"
#include "core/server/active/quorum_change.h"

#include "core/controller/autopilot/autopilot_state.h"
#include "core/protocol/gen/remove_raft_voter_request.h"
#include "core/protocol/gen/remove_raft_voter_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/audit.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_size.h"

#define SUCCESSOR_WAIT_MS 10000 // for the caller to add the successor, before the controller tries to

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

static const struct quorum_description *describe(struct controller_node *cn, struct arena *arena)
{
    struct quorum_description *q = arena_alloc(arena, sizeof *q);
    quorum_describe(controller_node_quorum(cn), q);
    return q;
}

static void drop_note(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_remove_raft_voter_request *in = op->in;
    kp_remove_raft_voter_response_init(op->out);
    autopilot_set_replacement(c->image, in->voter_id, 0, records);
    if (records->count > 0)
        autopilot_remember(c, arena_printf(c->arena, "voter %d was given up", in->voter_id), records);
}

CONTROLLER_API_FAIL(remove_raft_voter)

static void reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, remove_raft_voter_response, op->out);
}

// An addition that was cut off has left the successor as a member without a vote.
static void remove_successor(struct controller_op *op)
{
    const struct kp_remove_raft_voter_request *in = op->in;
    if (!op->committed) {
        reply(op);
        return;
    }
    const struct quorum_description *q = describe(op->node, op->arena);
    for (const struct quorum_member *m = q->members; m < q->members + q->members_count; m++) {
        if (m->voter.id != in->voter_id)
            continue;
        quorum_remove_voter(controller_node_quorum(op->node), m->voter.id, m->voter.directory_id, change_done,
                            op->rq);
        return;
    }
    reply(op);
}

static void write_note(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_remove_raft_voter_request *in = op->in;
    const struct quorum_description *q = describe(op->node, c->arena);
    voter_replacement_hold(autopilot_host_of(op->node), SUCCESSOR_WAIT_MS);
    if (quorum_has_voter(q, in->voter_id))
        autopilot_set_replacement(c->image, in->voter_id, quorum_intended_count(q, c->image), records);
}

static void remove_after_note(struct controller_op *op)
{
    const struct kp_remove_raft_voter_request *in = op->in;
    if (op->committed)
        quorum_remove_voter(controller_node_quorum(op->node), in->voter_id, in->voter_directory_id,
                            change_done, op->rq);
    else
        reply(op);
}

static const struct controller_op_type give_up = {"give up a voter", drop_note, fail, remove_successor,
                                                  false};
static const struct controller_op_type keep_place = {"keep a voter's place", write_note, fail,
                                                     remove_after_note, false};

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
    if (kp_tag_has(&in->unknown_tags, KP_TAG_KEEPS_PLACE))
        controller_node_handle(rq, &keep_place, in, sizeof out);
    else if (quorum_misses_voter(describe(cn, &rq->arena), c.image, in->voter_id))
        controller_node_handle(rq, &give_up, in, sizeof out);
    else
        quorum_remove_voter(controller_node_quorum(cn), in->voter_id, in->voter_directory_id, change_done,
                            rq);
}
