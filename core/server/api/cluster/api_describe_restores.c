// SPDX-License-Identifier: Apache-2.0
// DescribeRestores (Kraft only): the restores that nobody has confirmed.
#include "core/server/api/controller_api.h"

#include "core/controller/loss/controller_restores.h"
#include "core/protocol/gen/describe_restores_request.h"
#include "core/protocol/gen/describe_restores_response.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    controller_describe_restores(c, op->in, op->out);
}

CONTROLLER_API_FAIL(describe_restores)
CONTROLLER_API(describe_restores)
