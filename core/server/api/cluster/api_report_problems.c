// SPDX-License-Identifier: Apache-2.0
// ReportProblems (Kraft only): a standby controller tells the active one what is wrong with itself.
#include "core/protocol/gen/report_problems_request.h"
#include "core/protocol/gen/report_problems_response.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/api/api.h"

void api_report_problems(struct request *rq)
{
    const struct kp_report_problems_request *in = REQUEST_DECODE(rq, report_problems_request);
    struct controller_node *cn = rq->listener->controller_node;
    struct kp_report_problems_response out = {.error_code = KE_NONE};
    if (!in)
        return;
    if (in->problems.len == 0 || in->problems.len > STANDBY_REPORT_BYTES_MAX)
        out.error_code = KE_INVALID_REQUEST;
    else if (!quorum_is_active(cn->quorum))
        out.error_code = KE_NOT_CONTROLLER;
    else
        standby_reports_put(&cn->standby_reports, in->node_id, in->problems, node_now(cn->opts.loop));
    REQUEST_REPLY(rq, report_problems_response, &out);
}
