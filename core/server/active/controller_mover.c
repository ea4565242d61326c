// SPDX-License-Identifier: Apache-2.0
// Queues the steps of the move plan and of the switches of mirrors.
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/moves/controller_moves.h"
#include "core/server/active/controller_node_priv.h"

struct step {
    struct controller_op op; // first member
    bool of_plan;            // a plan was active when it was decided
    uint32_t records;        // that it wrote
    log_offset offset;       // of the image that it saw
};

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct step *step = (struct step *)op;
    bool switches = controller_mirrors_are_due(c->image, c->wall);
    step->of_plan = !switches && controller_plan_active(c->image);
    if (switches)
        controller_step_mirrors(c, records);
    else if (step->of_plan)
        controller_step_plan(c, &op->node->mover_cursor, records);
    step->records = records->count;
    step->offset = image_offset(c->image);
}

// After a failure, the next tick tries again.
static void reply(struct controller_op *op)
{
    struct step *step = (struct step *)op;
    struct controller_node *cn = op->node;
    if (op->committed && step->records > 0 && step->of_plan && !controller_plan_active(cn->committed))
        log_info(cn->opts.log, "controller", "the move plan has ended", "offset=%lld",
                 (long long)image_offset(cn->committed));
    bool again = op->committed && image_offset(cn->committed) > step->offset;
    controller_op_free(op);
    cn->mover_queued = false;
    if (again)
        controller_node_move_replicas(cn);
}

void controller_node_move_replicas(struct controller_node *cn)
{
    static const struct controller_op_type type = {.name = "move replicas", .decide = decide, .reply = reply};
    if (cn->state != CONTROLLER_SERVING || cn->stopping || cn->mover_queued ||
        !(controller_plan_active(cn->committed) ||
          controller_mirrors_are_due(cn->committed, node_wall(cn->opts.node))))
        return;
    cn->mover_queued = true;
    controller_node_submit(cn, controller_op_new(cn, &type, sizeof(struct step)));
}
