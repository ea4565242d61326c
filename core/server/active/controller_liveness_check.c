// SPDX-License-Identifier: Apache-2.0
// The RollCall requests that a controller holds.
#include "core/server/active/controller_liveness_check.h"

#include "core/config/server_config.h"
#include "core/protocol/gen/roll_call_request.h"
#include "core/protocol/gen/roll_call_response.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/liveness/reach.h"

// In its request's arena. A connection has at most one.
struct held_call {
    struct list_node link;        // node->held_calls
    struct node_timer timer;      // ends the wait
    struct controller_node *node; // whose
    struct request *rq;           // to respond to
    node_id sender;               // of it
    uint64_t answer;              // from reach_answered
};

// A report is a sign of life, and a node that lives owes every controller its answers. But a node learns from
// the metadata which controllers there are. One that reported before it has any would look cut off from all
// of them, and the active controller would hand its role over for nothing.
static bool can_report(struct controller_node *cn)
{
    const struct image *image = controller_node_image(cn);
    return cn->opts.config->silence_ms > 0 && image && image_controller_next(image, NULL);
}

static void respond(struct controller_node *cn, struct request *rq, node_id sender, enum kafka_error error)
{
    struct kp_roll_call_response out;
    kp_roll_call_response_init(&out);
    out.error_code = (int16_t)error;
    if (error == KE_NONE) {
        out.leader_id = quorum_leader(cn->quorum);
        out.leader_epoch = quorum_term(cn->quorum);
        if (can_report(cn))
            out.reach = reach_report(cn->opts.reach, sender, node_now(cn->opts.loop), &rq->arena);
    }
    REQUEST_REPLY(rq, roll_call_response, &out);
}

// The newest: an older one may be on a connection that is dead.
static struct held_call *call_of(struct controller_node *cn, node_id id)
{
    struct held_call *found = NULL;
    LIST_FOR_EACH(n, &cn->held_calls)
    {
        struct held_call *call = LIST_ENTRY(n, struct held_call, link);
        if (call->sender == id)
            found = call;
    }
    return found;
}

static void unhold(struct held_call *call, bool closed)
{
    reach_asked(call->node->opts.reach, call->sender, call->answer, closed, node_now(call->node->opts.loop));
    list_remove(&call->link);
    node_timer_stop(call->node->opts.loop, &call->timer);
}

static void release(struct held_call *call)
{
    unhold(call, false);
    respond(call->node, call->rq, call->sender, call->node->stopping ? KE_NOT_CONTROLLER : KE_NONE);
}

static void timer_cb(struct node_timer *t)
{
    release(LIST_ENTRY(t, struct held_call, timer));
}

static void cancel_cb(struct request *rq)
{
    struct held_call *call = rq->state;
    unhold(call, true);
    if (!call_of(call->node, call->sender))
        liveness_check_hung_up(&call->node->liveness_check, call->sender);
    request_abandon(rq);
}

static enum kafka_error check(const struct controller_node *cn, const struct kp_roll_call_request *in)
{
    if (!slice_equal(in->cluster_id, cn->opts.controller->cluster_id))
        return KE_INCONSISTENT_CLUSTER_ID;
    if (in->controller_id != cn->opts.controller->id)
        return KE_UNKNOWN_CONTROLLER_ID;
    return cn->stopping ? KE_NOT_CONTROLLER : KE_NONE;
}

void controller_liveness_check_handle(struct controller_node *cn, struct request *rq,
                                      const struct kp_roll_call_request *in)
{
    enum kafka_error error = check(cn, in);
    if (error != KE_NONE) {
        respond(cn, rq, in->node_id, error);
        return;
    }
    mono_us now = node_now(cn->opts.loop);
    node_id leader = quorum_leader(cn->quorum);
    liveness_check_answered(&cn->liveness_check, in->node_id, in->incarnation_id, now);
    struct held_call *call = arena_alloc(&rq->arena, sizeof *call);
    *call = (struct held_call){.timer.fire = timer_cb,
                               .node = cn,
                               .rq = rq,
                               .sender = in->node_id,
                               .answer = reach_answered(cn->opts.reach, in->node_id, now)};
    reach_take_report(cn->opts.reach, in->node_id, in->reach, now);
    list_add_tail(&cn->held_calls, &call->link);
    if (leader >= 0 && quorum_term(cn->quorum) > in->leader_epoch) {
        release(call);
        return;
    }
    rq->state = call;
    rq->cancel = cancel_cb;
    node_timer_start(cn->opts.loop, &call->timer, reach_hold_ms(cn->opts.reach, in->node_id, leader));
}

static void review_cb(struct node_timer *t)
{
    struct controller_node *cn = LIST_ENTRY(t, struct controller_node, reach_timer);
    struct reach_review review = reach_review(cn->opts.reach, cn->opts.log, node_now(cn->opts.loop));
    node_timer_start(cn->opts.loop, t, review.next_ms);
    if (review.undialable >= 0)
        quorum_redial(cn->quorum, review.undialable);
    if (review.call_all)
        controller_liveness_check_release(cn);
}

void controller_liveness_check_start(struct controller_node *cn)
{
    cn->reach_timer.fire = review_cb;
    if (cn->opts.config->silence_ms > 0)
        node_timer_start(cn->opts.loop, &cn->reach_timer, 0);
}

enum node_liveness controller_liveness_check_poll(struct controller_node *cn, node_id id,
                                                  const struct uuid *incarnation, uint32_t timeout_ms)
{
    struct liveness_check_result result =
        liveness_check_poll(&cn->liveness_check, id, incarnation, timeout_ms, node_now(cn->opts.loop));
    struct held_call *call = result.ask ? call_of(cn, id) : NULL;
    if (call)
        release(call);
    return result.liveness;
}

void controller_liveness_check_excuse(struct controller_node *cn, node_id id)
{
    if (!call_of(cn, id))
        liveness_check_heard(&cn->liveness_check, id, node_now(cn->opts.loop));
}

void controller_liveness_check_release(struct controller_node *cn)
{
    struct list calls;
    list_init(&calls);
    list_splice_tail(&calls, &cn->held_calls);
    while (!list_is_empty(&calls))
        release(LIST_ENTRY(list_first(&calls), struct held_call, link));
}
