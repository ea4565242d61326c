// SPDX-License-Identifier: Apache-2.0
// Reviews the leaders for as long as a broker reports a full disk or a broken link, and queues their
// hand-overs. core/controller/election_penalty.h has the rule.
#include "core/controller/election_penalty.h"
#include "core/server/active/controller_node_priv.h"

#define REVIEW_MS 125

struct hand_over_op {
    struct controller_op op; // first member
    broker_id broker;        // whose leaders move
    bool disk_full;          // else a link is the reason
    uint32_t moved;          // partitions
};

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct hand_over_op *h = (struct hand_over_op *)op;
    election_penalty_hand_over(c, h->broker, records);
    h->moved = records->count;
}

static void reply(struct controller_op *op)
{
    struct hand_over_op *h = (struct hand_over_op *)op;
    if (op->committed && h->moved > 0)
        log_warn(op->node->opts.log, "controller", "handed over the leadership to fitter replicas",
                 "broker=%d reason=%s partitions=%u", h->broker, h->disk_full ? "disk_full" : "broken_link",
                 h->moved);
    op->node->penalty_ops--;
    controller_op_free(op);
}

static void submit(struct controller_node *cn, const struct image_broker *b)
{
    static const struct controller_op_type type = {
        .name = "hand over leaders", .decide = decide, .reply = reply};
    struct hand_over_op *h = (struct hand_over_op *)controller_op_new(cn, &type, sizeof *h);
    h->broker = b->id;
    h->disk_full = controller_session_of(&cn->sessions, b->id, b->epoch)->full_dirs_count > 0;
    cn->penalty_ops++;
    controller_node_submit(cn, &h->op);
}

static void review_cb(struct node_timer *t)
{
    struct controller_node *cn = LIST_ENTRY(t, struct controller_node, penalty_timer);
    if (cn->state != CONTROLLER_SERVING) {
        cn->penalty_survey_from = 0;
        return;
    }
    struct controller c;
    controller_node_context(cn, NULL, &c);
    c.image = cn->latest;
    bool busy = cn->penalty_ops > 0;
    if (!busy)
        (void)election_penalty_survey(&c, &cn->penalty_survey_from);
    if (cn->penalty_survey_from > 0) {
        node_timer_start(cn->opts.loop, t, CONTROLLER_YIELD_MS);
        return;
    }
    for (const struct image_broker *b = NULL; !busy && (b = image_broker_next(c.image, b)) != NULL;)
        if (election_penalty_review(&c, b, cn->opts.quick_fencing_ms))
            submit(cn, b);
    if (busy || election_penalty_is_in_question(&c))
        node_timer_start(cn->opts.loop, t, REVIEW_MS);
}

void controller_node_check_penalties(struct controller_node *cn)
{
    cn->penalty_timer.fire = review_cb;
    if (!cn->stopping && !node_timer_running(&cn->penalty_timer))
        node_timer_start(cn->opts.loop, &cn->penalty_timer, 0);
}
