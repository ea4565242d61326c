// SPDX-License-Identifier: Apache-2.0
// AlterUserScramCredentials (51): sets and deletes SCRAM credentials.
#include "core/server/api/controller_api.h"

#include "core/controller/controller_scram.h"

static void fail(struct controller_op *op, enum kafka_error error)
{
    controller_fail_scram(op->in, (int16_t)error, op->arena, op->out);
}

CONTROLLER_API_DECIDE(alter_user_scram_credentials, controller_alter_scram)
CONTROLLER_API(alter_user_scram_credentials)
CONTROLLER_API_DENY(alter_user_scram_credentials)
