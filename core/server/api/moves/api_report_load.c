// SPDX-License-Identifier: Apache-2.0
// ReportLoad (Kraft only): a broker reports the sizes and traffic of its disks and replicas.
#include "core/server/api/controller_api.h"

#include "core/protocol/gen/report_load_response.h"
#include "core/server/active/autopilot_host.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct autopilot_host *h = autopilot_host_of(op->node);
    controller_report_load(c, &h->settings, h->last, op->in, op->out);
}

CONTROLLER_API_FAIL(report_load)

static void reply(struct controller_op *op)
{
    REQUEST_REPLY(op->rq, report_load_response, (const struct kp_report_load_response *)op->out);
}

// Like a heartbeat, it comes too often to confirm the leadership for it.
static const struct controller_op_type op_type = {"report_load", decide, fail, reply, true};

void api_report_load(struct request *rq)
{
    struct kp_report_load_request *in = REQUEST_DECODE(rq, report_load_request);
    if (in)
        controller_node_handle(rq, &op_type, in, sizeof(struct kp_report_load_response));
}
