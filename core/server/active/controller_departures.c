// SPDX-License-Identifier: Apache-2.0
// Queues the steps that take departing brokers out of their partitions (core/controller/departures.h).
//
// A step is queued when the one before it is committed, so Raft and the heartbeats are served in between.
#include "core/controller/departures.h"
#include "core/server/active/controller_node_priv.h"

struct step {
    struct controller_op op; // first member
    log_offset offset;       // of the image that it saw
};

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    departures_step(c, records);
    ((struct step *)op)->offset = image_offset(c->image);
}

// After a failure, the next tick tries again.
static void reply(struct controller_op *op)
{
    struct controller_node *cn = op->node;
    bool again = op->committed && image_offset(cn->committed) > ((struct step *)op)->offset;
    controller_op_free(op);
    cn->departure_queued = false;
    if (again)
        controller_node_continue_departures(cn);
}

const struct controller_op_type controller_op_departure = {
    .name = "remove departing brokers", .decide = decide, .reply = reply};

void controller_node_continue_departures(struct controller_node *cn)
{
    if (cn->state != CONTROLLER_SERVING || cn->stopping || cn->departure_queued ||
        !departures_pending(cn->committed))
        return;
    cn->departure_queued = true;
    controller_node_submit(cn, controller_op_new(cn, &controller_op_departure, sizeof(struct step)));
}
