// SPDX-License-Identifier: Apache-2.0
// ReportLogins (Kraft only): a node reports how it logs in to the others.
#include "core/controller/security/node_logins.h"
#include "core/server/api/controller_api.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    controller_report_logins(c, op->rq->ctx, op->in, op->out, records);
}

CONTROLLER_API_FAIL(report_logins)
CONTROLLER_API(report_logins)
