// SPDX-License-Identifier: Apache-2.0
// Verifies a replica that stays while its partition only loses replicas, as after a cancelled move.
//
// The controller completes such a reassignment when one of them reports an intact log. Damage that the check
// finds is repaired first, while the other replicas still exist. The report is repeated until the assignment
// changes, so it needs no response.
#include "core/base/broker_list.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/upkeep.h"

#define STEP_BYTES (4U << 20)
#define PACE_BYTES_PER_MS (256U << 10) // about 256 MiB/s
#define AGAIN_MS 1000                  // between reports, and while the log is damaged or unreadable

struct shrink_check {
    struct task task;
    struct partition *partition; // one reference
    log_offset next;             // the log is checked up to here
    log_offset bound;            // its end at the first step; -1 before
};

static void check_free(struct task *t)
{
    struct shrink_check *c = LIST_ENTRY(t, struct shrink_check, task);
    partition_unref(c->partition);
    mem_free(c);
}

// False: the check is no longer needed.
static bool report(struct shrink_check *c)
{
    struct partition *p = c->partition;
    const struct broker_ops *ops = p->env->ops;
    struct plog_damage damage;
    mutex_lock(&p->lock);
    bool needed = !p->deleted && p->damage.shrink_epoch == p->state.partition_epoch;
    if (!needed)
        p->damage.shrink_epoch = 0;
    if (c->bound < 0)
        c->bound = p->state.log_end;
    if (needed && c->next >= c->bound && partition_may_locked(p, WORK_USE) &&
        !partition_next_damage_locked(p, 0, &damage) && ops != NULL && ops->report_intact != NULL)
        ops->report_intact(p->env->broker, p);
    mutex_unlock(&p->lock);
    return needed;
}

static struct task_next check_step(struct task *t)
{
    struct shrink_check *c = LIST_ENTRY(t, struct shrink_check, task);
    if (!report(c))
        return task_next(TASK_DONE);
    if (c->next >= c->bound)
        return task_later(AGAIN_MS);
    struct plog_check_args args = {
        .from = c->next, .bound = c->bound, .max_bytes = STEP_BYTES, .spare_cache = true};
    struct plog_check_result result;
    if (partition_verify(c->partition, &args, &result, NULL) != 0)
        return task_later(AGAIN_MS);
    c->next = result.next > c->next ? result.next : c->bound; // no progress: the log ends earlier now
    return (struct task_next){.outcome = TASK_AGAIN, .rest_ms = result.bytes / PACE_BYTES_PER_MS};
}

// Whether the reassignment lacks nothing but the report of this broker or another one that stays.
static bool awaits_report(const struct image_partition *p, broker_id self)
{
    struct broker_list removing = PARTITION_LIST(p, removing);
    bool awaits = broker_list_missing(PARTITION_LIST(p, adding), removing) == 0 &&
                  partition_in_isr(p, self) && !broker_list_has(removing, self);
    for (int32_t i = 0; awaits && p->adding_count < p->removing_count && i < p->replicas_count; i++)
        awaits = partition_in_isr(p, partition_replicas(p)[i]) ||
                 broker_list_has(removing, partition_replicas(p)[i]);
    return awaits;
}

void shrink_checks_review(struct upkeep *u, const struct image *image)
{
    for (struct image_walk w = {0}; image_walk_reassigning(image, &w);) {
        const struct image_partition *assigned = topic_partition(w.topic, w.index);
        struct uuid id = topic_id(w.topic);
        struct partition *p = awaits_report(assigned, u->broker->settings.id)
                                  ? replica_manager_find(u->broker->replicas, &id, w.index)
                                  : NULL;
        if (p == NULL)
            continue;
        mutex_lock(&p->lock);
        bool running = p->damage.shrink_epoch != 0;
        p->damage.shrink_epoch = assigned->partition_epoch;
        mutex_unlock(&p->lock);
        if (running) {
            partition_unref(p);
            continue;
        }
        struct shrink_check *c = mem_alloc(sizeof *c);
        *c = (struct shrink_check){.partition = p, .bound = -1};
        task_wake(&u->shrink_checks, &c->task);
    }
}

void shrink_checks_init(struct upkeep *u)
{
    task_class_init(&u->shrink_checks, &u->scheduler,
                    (struct task_class){.step = check_step, .release = check_free, .pool = u->verifier.pool});
}
