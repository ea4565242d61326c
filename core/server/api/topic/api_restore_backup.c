// SPDX-License-Identifier: Apache-2.0
// RestoreBackup (Kraft only): creates topics for the records of a backup, or makes them writable.
#include "core/server/api/controller_api.h"

#include "core/controller/backup/controller_backups.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "core/security/authorize.h"

static bool may_restore(const struct controller_op *op, struct slice topic)
{
    return authorize_topic_creation(op->rq->ctx, topic) &&
           authorize(op->rq->ctx, ACL_WRITE, ACL_TOPIC, topic);
}

// The answer ends in front of a forbidden topic, which is the first of the sender's next request.
static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_restore_backup_request *in = op->in;
    struct kp_restore_backup_request allowed = *in;
    struct kp_restore_backup_response *out = op->out;
    kp_restore_backup_response_init(out);
    if (!may_restore(op, in->name)) {
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    allowed.more_count = 0;
    while (allowed.more_count < in->more_count && may_restore(op, in->more[allowed.more_count].name))
        allowed.more_count++;
    controller_restore_backup(c, &allowed, out, records);
}

CONTROLLER_API_FAIL(restore_backup)
CONTROLLER_API(restore_backup)
