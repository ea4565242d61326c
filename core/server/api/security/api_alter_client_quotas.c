// SPDX-License-Identifier: Apache-2.0
// AlterClientQuotas (49): sets and removes quotas of users, client ids and IP addresses.
#include "core/server/api/controller_api.h"

#include "core/controller/security/controller_quotas.h"

static void fail(struct controller_op *op, enum kafka_error error)
{
    controller_quota_results(op->in, error, op->arena, op->out);
}

CONTROLLER_API_DECIDE(alter_client_quotas, controller_alter_quotas)
CONTROLLER_API(alter_client_quotas)
CONTROLLER_API_DENY(alter_client_quotas)
