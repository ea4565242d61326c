// SPDX-License-Identifier: Apache-2.0
// AlterHistory (Kraft only): undoes or accepts an entry of the history.
#include "core/server/api/controller_api.h"

#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_alter_history_request *in = op->in;
    controller_alter_history(c, in, op->out, records);
    if (!in->validate_only)
        controller_node_sweep_history_soon(op->node);
}

CONTROLLER_API_FAIL(alter_history)

static void reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, alter_history_response, (const struct kp_alter_history_response *)op->out);
}

// An undo of many entries validates each of them twice, and confirming the leadership would cost a sync each
// time. The request that follows the validation is judged again.
void api_alter_history(struct request *rq)
{
    static const struct controller_op_type confirmed = {"alter_history", decide, fail, reply, false},
                                           unconfirmed = {"alter_history", decide, fail, reply, true};
    const struct kp_alter_history_request *in = REQUEST_DECODE(rq, alter_history_request);
    if (in)
        controller_node_handle(rq, in->validate_only ? &unconfirmed : &confirmed, in,
                               sizeof(struct kp_alter_history_response));
}
