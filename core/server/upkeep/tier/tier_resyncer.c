// SPDX-License-Identifier: Apache-2.0
// One task for each replica that waits for the store, repeated with a growing pause.
#include "core/server/upkeep/tier/tier_resyncer.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/partition/tier/partition_tier_resync.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/upkeep/tier/local_retention.h"
#include "core/server/upkeep/upkeep.h"

#define PAUSE_MS_MIN 50U
#define PAUSE_MS_MAX 2000U
#define QUIET_FAILURES 2 // a manifest that was just replaced is not worth a warning
#define LOG_PERIOD_US 60000000
#define LOG_LINES 10

struct tier_resync {
    struct task task;
    struct partition *partition; // one reference
    struct list_node link;       // in the tier resyncer's list
    struct errmsg failure; // of the last attempt, unless that was a quiet one. Under the tier resyncer's lock
};

struct tier_resyncer {
    struct task_class class;
    struct mutex lock;          // guards `all`
    struct list all;            // struct realignment, at most one for each partition
    struct log_limit log_limit; // of warnings
};

static struct tier_resyncer *resyncer_of(const struct partition *p)
{
    return p->env->broker->upkeep->resyncer;
}

struct node_pool *tier_resyncer_pool(struct tier_resyncer *r)
{
    return r->class.pool;
}

static void warn_locked(struct tier_resync *a, const char *reason)
{
    MUST_HOLD(&a->partition->lock);
    struct partition *p = a->partition;
    struct broker_env *env = p->env;
    const char *message = "local segments are kept because their objects cannot be found; retrying";
    if (partition_start_to_reclaim_locked(p) >= 0)
        message = "cannot begin to copy the records that have left the store, retrying";
    else if (p->tier_resyncing)
        message = "the leader's log must restart at the remote end and cannot, retrying";
    if (log_limit_allow(&resyncer_of(p)->log_limit, node_clock(env->node), LOG_PERIOD_US, LOG_LINES, NULL))
        log_warn(env->log, "tier", message, "log=%s-%d reason=%s", plog_topic(p->log), p->index, reason);
}

static struct task_next attempt(struct task *t)
{
    struct tier_resync *a = LIST_ENTRY(t, struct tier_resync, task);
    struct partition *p = a->partition;
    struct errmsg why = {""};
    mutex_lock(&p->lock);
    bool misfits = partition_needs_tier_resync_locked(p), has_expired = p->tier->has_expired, dropped = false;
    mutex_unlock(&p->lock);
    int err = misfits ? partition_tier_resync(p, -1, &why) : 0;
    if (err == 0 && has_expired)
        err = local_retention_release(p, &dropped, &why);
    if (dropped)
        replica_retain(p->env->broker->replicas, p);
    t->failures = dropped ? 0 : t->failures;
    struct errmsg failure = {""};
    mutex_lock(&p->lock);
    bool needed = p->tier->queued = partition_needs_resyncer_locked(p);
    if (err != 0 && err != ERR_CANCELED && needed && t->failures >= QUIET_FAILURES) {
        warn_locked(a, why.text);
        (void)err_set(&failure, 0, "%s-%d: %s", plog_topic(p->log), p->index, why.text);
    }
    mutex_unlock(&p->lock);
    mutex_lock(&resyncer_of(p)->lock);
    a->failure = failure;
    if (!needed)
        list_remove(&a->link);
    mutex_unlock(&resyncer_of(p)->lock);
    return task_next(needed ? TASK_RETRY : TASK_DONE);
}

int32_t tier_resyncer_failures(struct tier_resyncer *r, struct errmsg *first)
{
    int32_t count = 0;
    mutex_lock(&r->lock);
    LIST_FOR_EACH(node, &r->all)
    {
        const struct tier_resync *a = LIST_ENTRY(node, struct tier_resync, link);
        if (a->failure.text[0] != '\0' && count++ == 0)
            *first = a->failure;
    }
    mutex_unlock(&r->lock);
    return count;
}

static void release(struct task *t)
{
    struct tier_resync *a = LIST_ENTRY(t, struct tier_resync, task);
    partition_unref(a->partition);
    mem_free(a);
}

void tier_resyncer_add_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct tier_resyncer *r = resyncer_of(p);
    struct tier_resync *a = mem_zalloc(sizeof *a);
    a->partition = partition_ref(p);
    p->tier->queued = true;
    mutex_lock(&r->lock);
    list_add_tail(&r->all, &a->link);
    mutex_unlock(&r->lock);
    task_wake(&r->class, &a->task);
}

struct tier_resyncer *tier_resyncer_create(struct replica_manager *m)
{
    struct tier_resyncer *r = mem_zalloc(sizeof *r);
    task_class_init(&r->class, m->env->scheduler,
                    (struct task_class){.step = attempt,
                                        .release = release,
                                        .pool = pool_create(m->env->node, POOL_RESYNC),
                                        .slots = pool_specs[POOL_RESYNC].threads,
                                        .retry_ms_first = PAUSE_MS_MIN,
                                        .retry_ms_max = PAUSE_MS_MAX});
    mutex_init(&r->lock, LOCK_TIER_RESYNCER);
    list_init(&r->all);
    return r;
}

void tier_resyncer_destroy(struct tier_resyncer *r)
{
    mutex_fini(&r->lock);
    mem_free(r);
}
