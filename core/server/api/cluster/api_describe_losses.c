// SPDX-License-Identifier: Apache-2.0
// DescribeLosses (Kraft only): the losses of records that nobody has confirmed.
#include "core/server/api/controller_api.h"

#include "core/controller/loss/controller_losses.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_losses_response.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    controller_describe_losses(c, op->in, op->out);
}

CONTROLLER_API_FAIL(describe_losses)
CONTROLLER_API(describe_losses)
