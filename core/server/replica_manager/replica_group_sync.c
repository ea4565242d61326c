// SPDX-License-Identifier: Apache-2.0
// The group syncs of one log directory: makes the appends durable that somebody waits for.
//
// A partition is queued once, however many appends wait. One job takes the whole queue, adds each log to the
// directory's journal and writes that once. The next group collects meanwhile. A log that the journal does
// not take goes on to the flusher's lanes.
//
// replica_journal.c creates and frees the journal in the background. If that is too slow, the journal takes
// nothing more and the lanes slow the writers down.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replica_manager/disk_stats.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/dir/log_synced.h"
#include "storage/journal/journal_pace.h"
#include "storage/journal/log_journal.h"

struct group_sync {
    struct replica_manager *manager;
    struct log_dir *dir;
    struct flusher *flusher;
    struct node_pool *pool;
    struct node_job job;
    struct mutex lock;  // guards the next three
    struct list wanted; // partitions, one reference each
    unsigned chores;    // enum group_sync_chore
    bool running;       // the job
    struct journal_keeper *keeper;
    struct journal_pace pace;
};

static void unlock_and_start(struct group_sync *g)
{
    bool was_running = g->running;
    g->running = true;
    mutex_unlock(&g->lock);
    if (!was_running)
        node_pool_run(g->pool, &g->job);
}

// Takes over a reference.
static void enqueue(struct partition *p)
{
    struct group_sync *g = replica_dir_of(p->env, atomic_load(&p->dir))->group_sync;
    mutex_lock(&g->lock);
    list_add_tail(&g->wanted, &p->flush_link);
    unlock_and_start(g);
}

void group_sync_want(struct partition *p)
{
    if (atomic_fetch_add(&p->flushes_asked, 1) == 0)
        enqueue(partition_ref(p));
}

void group_sync_release(struct partition *p)
{
    unsigned served = p->flushes_served;
    if (atomic_fetch_sub(&p->flushes_asked, served) > served)
        enqueue(p);
    else
        partition_unref(p);
}

void group_sync_ask(struct group_sync *g, enum group_sync_chore chore)
{
    mutex_lock(&g->lock);
    g->chores |= chore;
    unlock_and_start(g);
}

void replica_manager_note_stop(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i))
            group_sync_ask(m->dirs[i].group_sync, GROUP_SYNC_NOTE_STOP);
}

// ---- the job ----------------------------------------------------------------------------------------------
// Other topics are flushed only on rare occasions, which are not worth a journal.
static bool is_synced(const struct log_config *config)
{
    return config->flush_messages != INT64_MAX || config->flush_ms != INT64_MAX;
}

static enum journal_step add(const struct group_sync *g, struct partition *p)
{
    p->flushes_served = atomic_load(&p->flushes_asked);
    mutex_lock(&p->lock);
    bool is_here = p->log != NULL && plog_dir(p->log) == g->dir; // it may have moved while it was queued
    enum journal_step step = is_here && is_synced(p->rules->log)
                                 ? log_journal_add(p->log, journal_pace_log_bytes_max(&g->pace))
                                 : JOURNAL_BYPASS;
    mutex_unlock(&p->lock);
    return step;
}

// What one round of the job has taken from the queue.
struct round {
    struct list group;     // the partitions in the journal's open record
    struct list bypassing; // those for the flusher
    unsigned bypassing_count;
    bool reviews; // the next write also moves the journal's tail, which spares a sync
};

static void write_group(struct group_sync *g, struct round *r)
{
    struct broker_env *env = g->manager->env;
    flusher_take(g->flusher, &r->bypassing, r->bypassing_count);
    r->bypassing_count = 0;
    mono_us began = node_clock(env->node);
    if (r->reviews)
        journal_keeper_review(g->keeper); // after an error the write fails too
    r->reviews = false;
    int err = log_journal_write(g->dir, NULL);
    if (err != ERR_NOTFOUND) {
        disk_stats_sync_end(env, g->dir, began);
        journal_pace_synced(&g->pace, began, node_clock(env->node));
    }
    struct wake_list wl = {.count = 0};
    for (struct list_node *n; (n = list_pop(&r->group)) != NULL;) {
        struct partition *p = LIST_ENTRY(n, struct partition, flush_link);
        mutex_lock(&p->lock);
        if (p->log != NULL)
            log_journal_settle(p->log);
        (void)partition_flush_done_locked(p, flush_error(err == ERR_NOTFOUND ? 0 : err), &wl);
        mutex_unlock(&p->lock);
        group_sync_release(p);
    }
    wake_list_send(&wl);
}

static void run_round(struct group_sync *g, struct list *wanted, unsigned chores)
{
    struct round r = {.reviews = (chores & GROUP_SYNC_REVIEW) != 0};
    list_init(&r.group);
    list_init(&r.bypassing);
    if (chores & GROUP_SYNC_CHECK)
        journal_keeper_check(g->keeper);
    if (chores & GROUP_SYNC_NOTE_STOP)
        log_synced_note_stop(g->dir);
    bool wants_journal = (chores & GROUP_SYNC_CREATE) != 0;
    for (struct list_node *n; (n = list_pop(wanted)) != NULL;) {
        struct partition *p = LIST_ENTRY(n, struct partition, flush_link);
        enum journal_step step = add(g, p);
        if (step == JOURNAL_WRITE_FIRST) {
            write_group(g, &r);
            step = add(g, p);
        }
        wants_journal |= step == JOURNAL_MISSING;
        list_add_tail(step == JOURNAL_ADDED ? &r.group : &r.bypassing, n);
        r.bypassing_count += step != JOURNAL_ADDED;
    }
    write_group(g, &r);
    if (wants_journal)
        journal_keeper_want(g->keeper);
    journal_keeper_written(g->keeper);
}

static void run(struct node_job *j)
{
    struct group_sync *g = LIST_ENTRY(j, struct group_sync, job);
    struct node *node = g->manager->env->node;
    mutex_lock(&g->lock);
    while (g->chores != 0 || !list_is_empty(&g->wanted)) {
        mono_us pause_us = journal_pace_pause_us(&g->pace, node_clock(node));
        if (pause_us > 0) {
            mutex_unlock(&g->lock);
            node_job_pause(node, pause_us);
            mutex_lock(&g->lock);
        }
        struct list wanted;
        unsigned chores = g->chores;
        list_init(&wanted);
        list_splice_tail(&wanted, &g->wanted);
        g->chores = 0;
        mutex_unlock(&g->lock);
        run_round(g, &wanted, chores);
        mutex_lock(&g->lock);
    }
    g->running = false;
    mutex_unlock(&g->lock);
}

struct group_sync *group_sync_create(struct replica_manager *m, struct log_dir *dir, struct flusher *flusher)
{
    struct group_sync *g = mem_alloc(sizeof *g);
    *g = (struct group_sync){.manager = m,
                             .dir = dir,
                             .flusher = flusher,
                             .keeper = journal_keeper_create(m, dir, flusher),
                             .pool = pool_create(m->env->node, POOL_JOURNAL),
                             .job.work = run};
    mutex_init(&g->lock, LOCK_FLUSH_QUEUE);
    list_init(&g->wanted);
    return g;
}

void group_sync_destroy(struct group_sync *g)
{
    if (g == NULL)
        return;
    for (struct list_node *n; (n = list_pop(&g->wanted)) != NULL;)
        partition_unref(LIST_ENTRY(n, struct partition, flush_link));
    mutex_fini(&g->lock);
    mem_free(g->keeper);
    mem_free(g);
}
