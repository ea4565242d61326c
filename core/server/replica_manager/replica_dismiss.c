// SPDX-License-Identifier: Apache-2.0
// Takes the replicas that an image has removed out of service, and hands their logs to replica_retirement.h.
#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/recovery/generation.h"
#include "core/server/replica_manager/partition_cache.h"
#include "core/server/replica_manager/replica_applying.h"
#include "core/server/replica_manager/replica_internal.h"

static void remove_from_table(struct replica_manager *m, struct partition *p)
{
    mutex_lock(&m->lock);
    struct topic_replicas *t = hmap_get_uuid(&m->topics, p->topic_id);
    t->slots[p->index] = NULL;
    if (--t->used == 0) {
        (void)hmap_remove_uuid(&m->topics, p->topic_id);
        mem_free(t->slots);
        mem_free(t);
    }
    mutex_unlock(&m->lock);
    partition_cache_note_removal(m, p);
    partition_unref(p);
}

// What a recovery of the quorum has dropped, nobody has asked to delete. A replica that was replaced while
// this broker was cut off may still be needed; if it is not, the autopilot deletes it later.
static const char *why_stray(const struct applying *a, const struct delta_partition *d)
{
    // The first image after a recovery may also bring a deletion. Its undo would not find a stray, and would
    // begin with an empty log. So a log that the deletion counts on is kept for that.
    if (generation_of(a->delta->from) != generation_of(a->image) &&
        replica_keeping_of(a, topic_id(d->topic), d->index).event < 0) {
        return "log is not in the recovered metadata, kept aside as stray";
    }
    if (d->after == NULL || autopilot_mode(a->image) == AUTOPILOT_ADVISE) {
        return NULL;
    }
    // A fenced broker may be reading old metadata, which does not tell how the partition is now.
    const struct image_broker *self = image_broker(a->image, a->m->env->settings->id);
    bool away = self != NULL && self->fenced && !broker_list_has(PARTITION_LIST(d->before, adding), self->id);
    bool unseen =
        broker_list_missing(PARTITION_LIST(d->after, replicas), PARTITION_LIST(d->before, replicas)) > 0;
    bool at_risk = d->after->isr_count < d->after->replicas_count - d->after->adding_count ||
                   d->after->unclean_epoch > d->before->epoch;
    return away || (unseen && at_risk) ? "log was replaced while this broker was down, kept aside as stray"
                                       : NULL;
}

void replica_dismiss(struct applying *a, const struct delta_partition *d, const char *why)
{
    struct replica_manager *m = a->m;
    struct uuid id = topic_id(d->topic);
    struct partition *p = replica_manager_find(m, &id, d->index);
    if (p == NULL) {
        replica_keep_postponed(a, d);
        return;
    }
    struct retirement r = {.partition = p,
                           .topic_id = id,
                           .topic = topic_name(d->topic),
                           .index = d->index,
                           .keeping = replica_keeping_of(a, id, d->index),
                           .why_stray = why};
    r.keeping.event = why == NULL ? r.keeping.event : -1;
    step_begin(a, p->dir);
    mutex_lock(&p->lock);
    p->deleted = true;
    p->moved = d->after != NULL;
    if (!p->moved && p->state.role == REPLICA_LEADER)
        replica_removed_end_ranges_locked(p, p->state.log_start);
    partition_report_deleted_locked(p);
    partition_end_waits_locked(p, partition_check_locked(p, -1, WORK_USE), &a->wl);
    struct log_dir *dir = p->dir;
    mutex_unlock(&p->lock);
    bool has_disk = dir != NULL && !log_dir_is_offline(dir);
    if (!has_disk)
        replica_retire_now(m, &r);
    if (step_end(a)) {
        if (has_disk)
            replica_retire_later(m, dir, &r);
        else
            replica_keep_untaken(a, d);
        remove_from_table(m, p);
        replica_notify_role(m, p, d, REPLICA_NONE);
    }
    partition_unref(p);
}

static void dismiss_removed(struct applying *a, const struct delta_partition *d)
{
    replica_dismiss(a, d, why_stray(a, d));
}

// The autopilot renews a replica of a failed directory by assigning it to a working one. The replica leaves
// the table here, and is then created like any new one.
static void abandon_failed(struct applying *a, const struct delta_partition *d)
{
    struct replica_manager *m = a->m;
    broker_id self = m->env->settings->id;
    struct uuid id = topic_id(d->topic), wanted = partition_directory_of(d->after, self);
    if (d->before == NULL || uuid_is_reserved(wanted) || partition_in_isr(d->after, self) ||
        uuid_equal(wanted, partition_directory_of(d->before, self))) {
        return;
    }
    unsigned dir = replica_find_dir(m, wanted);
    struct partition *p = replica_manager_find(m, &id, d->index);
    struct log_dir *old = p != NULL ? p->dir : NULL;
    if (p != NULL && (old == NULL || log_dir_is_offline(old)) && dir < m->dirs_count &&
        replica_manager_dir_is_online(m, dir)) {
        replica_dismiss(a, d, "log is in a failed directory, and is made anew in another");
    }
    partition_unref(p);
}

void replica_dismiss_all(struct applying *a)
{
    replica_apply_role(a, DELTA_ROLE_REMOVED, dismiss_removed);
    replica_keep_unseen(a);
    replica_apply_role(a, DELTA_ROLE_FOLLOWER, abandon_failed);
    replica_retirements_start(a->m);
}
