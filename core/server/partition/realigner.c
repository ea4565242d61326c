// SPDX-License-Identifier: Apache-2.0
// One job for each replica that waits for the store, repeated with a growing pause.
#include "core/server/partition/realigner.h"

#include "core/base/backoff.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/partition/local_retention.h"
#include "core/server/partition/partition_realign.h"
#include "core/server/partition/partition_tier.h"
#include "core/server/partition/replica_internal.h"

#define PAUSE_MS_MIN 50U
#define PAUSE_MS_MAX 2000U
#define QUIET_FAILURES 2 // a manifest that was just replaced is not worth a warning
#define LOG_PERIOD_US 60000000
#define LOG_LINES 10

struct realignment {
    struct list_node link;       // in the realigner's list
    struct realigner *realigner; // whose
    struct partition *partition; // one reference
    struct node_job job;         // one attempt
    struct node_timer timer;     // the pause after it
    unsigned attempts;           // since it last made progress
    struct errmsg failure; // of the last attempt, unless that was a quiet one. Under the realigner's lock
    bool finished;         // the partition needs no more
};

struct realigner {
    struct replica_manager *manager; // whose
    struct mutex lock;               // guards the three below; taken last
    struct list all;                 // struct realignment, at most one for each partition
    struct node_pool *pool;          // runs the attempts
    bool stopped;                    // written on the loop
    struct log_limit log_limit;      // of warnings
};

static struct node_loop *loop_of(const struct realigner *r)
{
    return r->manager->broker->loops[0].requests.loop;
}

struct node_pool *realigner_pool(struct replica_manager *m)
{
    return m->realigner->pool;
}

static void warn_locked(struct realignment *a, const char *reason)
{
    MUST_HOLD(&a->partition->lock);
    struct broker *b = a->realigner->manager->broker;
    struct partition *p = a->partition;
    const char *message = "local segments are kept because their objects cannot be found; retrying";
    if (partition_start_to_reclaim_locked(p) >= 0)
        message = "cannot begin to copy the records that have left the store, retrying";
    else if (p->realigning)
        message = "the leader's log must restart at the remote end and cannot, retrying";
    if (log_limit_allow(&a->realigner->log_limit, node_clock(b->node), LOG_PERIOD_US, LOG_LINES, NULL))
        log_warn(b->log, "tier", message, "log=%s-%d reason=%s", plog_topic(p->log), p->index, reason);
}

static void attempt_work(struct node_job *job)
{
    struct realignment *a = LIST_ENTRY(job, struct realignment, job);
    struct partition *p = a->partition;
    struct errmsg why = {""};
    mutex_lock(&p->lock);
    bool misfits = partition_needs_realignment_locked(p), has_expired = p->tier->has_expired, dropped = false;
    mutex_unlock(&p->lock);
    int err = misfits ? partition_realign(p, -1, &why) : 0;
    if (err == 0 && has_expired)
        err = local_retention_release(p, &dropped, &why);
    if (dropped)
        replica_retain(p->manager, p);
    a->attempts = dropped ? 1 : a->attempts + 1;
    struct errmsg failure = {""};
    mutex_lock(&p->lock);
    a->finished = !partition_needs_realigner_locked(p);
    p->tier->queued = !a->finished;
    if (err != 0 && err != ERR_CANCELED && !a->finished && a->attempts > QUIET_FAILURES) {
        warn_locked(a, why.text);
        (void)err_set(&failure, 0, "%s-%d: %s", plog_topic(p->log), p->index, why.text);
    }
    mutex_unlock(&p->lock);
    mutex_lock(&a->realigner->lock);
    a->failure = failure;
    mutex_unlock(&a->realigner->lock);
}

int32_t realigner_failures(struct replica_manager *m, struct errmsg *first)
{
    struct realigner *r = m->realigner;
    int32_t count = 0;
    mutex_lock(&r->lock);
    LIST_FOR_EACH(node, &r->all)
    {
        const struct realignment *a = LIST_ENTRY(node, struct realignment, link);
        if (a->failure.text[0] != '\0' && count++ == 0)
            *first = a->failure;
    }
    mutex_unlock(&r->lock);
    return count;
}

static void realignment_free(struct realignment *a)
{
    partition_unref(a->partition);
    mem_free(a);
}

static void attempt_done(struct node_job *job)
{
    struct realignment *a = LIST_ENTRY(job, struct realignment, job);
    struct realigner *r = a->realigner;
    if (a->finished) {
        mutex_lock(&r->lock);
        list_remove(&a->link);
        mutex_unlock(&r->lock);
        realignment_free(a);
    } else if (!r->stopped) {
        node_timer_start(loop_of(r), &a->timer, backoff_ms(PAUSE_MS_MIN, PAUSE_MS_MAX, a->attempts));
    }
}

static void pause_cb(struct node_timer *timer)
{
    struct realignment *a = LIST_ENTRY(timer, struct realignment, timer);
    node_pool_run(realigner_pool(a->realigner->manager), &a->job);
}

void realigner_add_locked(struct realigner *r, struct partition *p)
{
    MUST_HOLD(&p->lock);
    mutex_lock(&r->lock);
    if (!r->stopped) {
        struct realignment *a = mem_alloc(sizeof *a);
        *a = (struct realignment){.realigner = r,
                                  .partition = partition_ref(p),
                                  .job = {.work = attempt_work, .done = attempt_done, .loop = loop_of(r)},
                                  .timer.fire = pause_cb};
        p->tier->queued = true;
        list_add_tail(&r->all, &a->link);
        node_pool_run(r->pool, &a->job);
    }
    mutex_unlock(&r->lock);
}

struct realigner *realigner_create(struct replica_manager *m)
{
    struct realigner *r = mem_zalloc(sizeof *r);
    r->manager = m;
    r->pool = pool_create(m->broker->node, POOL_REALIGN);
    mutex_init(&r->lock, LOCK_REALIGNER);
    list_init(&r->all);
    return r;
}

void realigner_stop(struct realigner *r)
{
    mutex_lock(&r->lock);
    r->stopped = true;
    LIST_FOR_EACH(node, &r->all)
    {
        node_timer_stop(loop_of(r), &LIST_ENTRY(node, struct realignment, link)->timer);
    }
    mutex_unlock(&r->lock);
}

void realigner_destroy(struct realigner *r)
{
    LIST_FOR_EACH_SAFE(node, &r->all)
    {
        realignment_free(LIST_ENTRY(node, struct realignment, link));
    }
    mutex_fini(&r->lock);
    mem_free(r);
}
