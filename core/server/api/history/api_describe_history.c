// SPDX-License-Identifier: Apache-2.0
// DescribeHistory (Kraft only): what can still be undone or accepted.
#include "core/server/api/controller_api.h"

#include "core/controller/history/controller_history.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    controller_describe_history(c, op->in, op->out);
}

CONTROLLER_API_FAIL(describe_history)
CONTROLLER_API(describe_history)
