// SPDX-License-Identifier: Apache-2.0
// Takes a replica that lacks committed records out of the ISR.
#include "core/server/partition/partition_loss.h"

#include "core/server/partition/replica_internal.h"

bool partition_has_successor_locked(const struct partition *p)
{
    return p->others_in_elr ||
           p->state.isr_count > (partition_state_in_isr(&p->state, p->state.self) ? 1 : 0);
}

// The controller removes a replica that is assigned to the LOST directory, and elects another leader.
static void leave_isr(struct partition *p)
{
    struct broker *b = p->manager != NULL ? p->manager->broker : NULL;
    if (b == NULL || b->ops == NULL || b->ops->assign_replica_dir == NULL ||
        !partition_has_successor_locked(p)) {
        if (p->state.role == REPLICA_LEADER) {
            p->lost_end = 0; // nobody is known to have more
        }
        return;
    }
    struct uuid lost = UUID_DIR_LOST, dir = log_dir_id(plog_dir(p->log));
    b->ops->assign_replica_dir(b, &p->topic_id, p->index, &lost);
    b->ops->assign_replica_dir(b, &p->topic_id, p->index, &dir);
    p->resigned = p->state.role == REPLICA_LEADER;
}

void partition_report_loss_locked(struct partition *p, log_offset end)
{
    p->lost_end = end > p->lost_end ? end : p->lost_end;
    leave_isr(p);
}

void partition_clear_loss_locked(struct partition *p)
{
    p->lost_end = 0;
}

void partition_loss_elected_locked(struct partition *p)
{
    if (p->lost_end > 0 && p->log != NULL && !p->resigned) {
        leave_isr(p);
    }
}
