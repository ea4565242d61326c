// SPDX-License-Identifier: Apache-2.0
// RestoreBackup (Kraft only): creates a topic for the records of a backup, or makes it writable.
#include "core/server/api/controller_api.h"

#include "core/controller/backup/controller_backups.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "core/security/authorize.h"

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_restore_backup_request *in = op->in;
    struct kp_restore_backup_response *out = op->out;
    kp_restore_backup_response_init(out);
    if (authorize_topic_creation(op->rq->ctx, in->name) &&
        authorize(op->rq->ctx, ACL_WRITE, ACL_TOPIC, in->name))
        controller_restore_backup(c, in, out, records);
    else
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
}

CONTROLLER_API_FAIL(restore_backup)
CONTROLLER_API(restore_backup)
