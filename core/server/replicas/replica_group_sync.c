// SPDX-License-Identifier: Apache-2.0
// The group syncs of one log directory: makes the appends durable that somebody waits for.
//
// A partition is queued once, however many appends wait. One job takes the whole queue, adds each log to the
// directory's journal and writes that once. The next group collects meanwhile. A log that the journal does
// not take goes on to the flusher's lanes.
//
// When the journal is half full, the flusher frees it in the background. If that is too slow, the journal
// takes nothing more and the lanes slow the writers down.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replicas/disk_stats.h"
#include "core/server/replicas/replica_internal.h"
#include "storage/journal/log_journal.h"

#define FREE_EVERY_US 300000000  // at least: retention waits for that, if sync points are turned off
#define CREATE_RETRY_US 10000000 // after the disk had no room for a journal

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
    mono_us create_at;  // not tried before
    mono_us free_at;    // at the latest
    bool is_freeing;    // until the review, since only that moves the tail
    bool lacks_file;    // the journal did at the last check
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

// ---- the job ----------------------------------------------------------------------------------------------
static bool create_journal(struct group_sync *g)
{
    struct broker_env *env = g->manager->env;
    if (log_journal_exists(g->dir))
        return true;
    if (env->settings->journal_bytes == 0 || node_clock(env->node) < g->create_at)
        return false;
    struct errmsg why = {""};
    int err = log_journal_create(g->dir, env->settings->journal_bytes, node_random_u64(env->node), &why);
    if (err != 0 && g->create_at == 0)
        log_warn(
            env->log, "log",
            "synced writes are slower without a journal; it needs room for twice kraft.log.journal.bytes",
            "journal_bytes=%llu reason=\"%s\"", (unsigned long long)env->settings->journal_bytes, why.text);
    if (err != 0)
        g->create_at = node_clock(env->node) + CREATE_RETRY_US;
    return err == 0;
}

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
    enum journal_step step = is_here && is_synced(p->rules->log) ? log_journal_add(p->log) : JOURNAL_BYPASS;
    if (step == JOURNAL_ADDED) // freeing the journal writes it, at a pace that suits the group syncs
        p->behind.unwritten = 0;
    mutex_unlock(&p->lock);
    return step;
}

static void write_group(struct group_sync *g, struct list *group)
{
    struct broker_env *env = g->manager->env;
    if (list_is_empty(group))
        return;
    mono_us began = disk_stats_sync_begin(env);
    int err = log_journal_write(g->dir, NULL);
    if (err == ERR_NOTFOUND)
        err = 0;
    else
        disk_stats_sync_end(env, g->dir, began);
    struct wake_list wl = {.count = 0};
    for (struct list_node *n; (n = list_pop(group)) != NULL;) {
        struct partition *p = LIST_ENTRY(n, struct partition, flush_link);
        mutex_lock(&p->lock);
        if (p->log != NULL)
            log_journal_settle(p->log);
        (void)partition_flush_done_locked(p, flush_error(err), &wl);
        mutex_unlock(&p->lock);
        group_sync_release(p);
    }
    wake_list_send(&wl);
}

static void start_freeing(struct group_sync *g)
{
    if (!g->is_freeing)
        g->is_freeing = flusher_free_journal(g->flusher);
}

static void sync_group(struct group_sync *g, struct list *wanted)
{
    struct list group;
    list_init(&group);
    for (struct list_node *n; (n = list_pop(wanted)) != NULL;) {
        struct partition *p = LIST_ENTRY(n, struct partition, flush_link);
        enum journal_step step = add(g, p);
        if (step == JOURNAL_WRITE_FIRST)
            write_group(g, &group);
        if (step == JOURNAL_WRITE_FIRST || (step == JOURNAL_MISSING && create_journal(g)))
            step = add(g, p);
        if (step == JOURNAL_ADDED)
            list_add_tail(&group, n);
        else
            flusher_take(g->flusher, p);
    }
    write_group(g, &group);
    if (log_journal_is_filling(g->dir))
        start_freeing(g);
}

static void check_file(struct group_sync *g)
{
    bool lacked_file = g->lacks_file;
    g->lacks_file = !log_journal_check_file(g->dir);
    if (g->lacks_file && !lacked_file)
        log_warn(g->manager->env->log, "log", "the journal was deleted or replaced; syncing the logs instead",
                 "dir=%s", log_dir_path(g->dir));
    mono_us now = node_clock(g->manager->env->node);
    if (g->lacks_file || now >= g->free_at) {
        g->free_at = now + FREE_EVERY_US;
        start_freeing(g);
    }
}

// An error takes the directory offline.
static void do_chores(struct group_sync *g, unsigned chores)
{
    if (chores & GROUP_SYNC_CREATE)
        (void)create_journal(g);
    if (chores & GROUP_SYNC_REVIEW) {
        (void)log_journal_review(g->dir, NULL);
        g->is_freeing = false;
    }
    if (chores & GROUP_SYNC_CHECK)
        check_file(g);
}

static void run(struct node_job *j)
{
    struct group_sync *g = LIST_ENTRY(j, struct group_sync, job);
    mutex_lock(&g->lock);
    while (g->chores != 0 || !list_is_empty(&g->wanted)) {
        struct list wanted;
        unsigned chores = g->chores;
        list_init(&wanted);
        list_splice_tail(&wanted, &g->wanted);
        g->chores = 0;
        mutex_unlock(&g->lock);
        do_chores(g, chores);
        if (!list_is_empty(&wanted))
            sync_group(g, &wanted);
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
                             .free_at = node_clock(m->env->node) + FREE_EVERY_US,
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
    mem_free(g);
}
