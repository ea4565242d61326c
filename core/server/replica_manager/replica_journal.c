// SPDX-License-Identifier: Apache-2.0
// Keeps a directory's journal usable: creates it, frees it, and replaces it when it no longer suits its
// volume.
//
// The group sync decides what is due, and one job does it on another thread, so that no write waits for it.
// The job ends with GROUP_SYNC_REVIEW. By the journal's state (journal_life.h), it does this:
//
//   ABSENT     creates the journal, if a log wants one
//   OPEN       flushes the logs that rely on the journal, when that is half full and at intervals
//   DRAINING   the same, at once
//   DRAINED    removes the file, and creates one that suits the volume now
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log_deleted_files.h"

#define FREE_EVERY_US 300000000  // at least: retention waits for that, if sync points are turned off
#define FREE_RETRY_US 1000000    // after a log could not be flushed
#define CREATE_RETRY_US 10000000 // after the disk had no room for a journal
#define LOGS_PER_THREAD 150      // more threads free it sooner, and slow the group syncs down
#define TOGETHER_LOGS_MIN 8      // fewer are not worth syncing what other programs have written

// The job and the group sync take turns with it.
struct journal_keeper {
    struct replica_manager *manager;
    struct log_dir *dir;
    struct flusher *flusher;
    struct node_pool *pool;
    struct node_job job;
    bool is_busy;       // from the job's start until its review
    bool has_warned;    // of a lack of room
    mono_us not_before; // the job rests until then, after a failure
    mono_us free_at;    // at the latest
};

// ---- freeing ----------------------------------------------------------------------------------------------
// The partitions whose logs relied on the journal when a freeing began.
struct relying {
    struct journal_keeper *keeper;
    struct partition **partitions; // one reference each; mem_alloc
    size_t count, capacity;
    atomic_size_t next; // to be flushed
    bool hurries;       // so it goes on although the journal is pressed
    atomic_bool has_failed;
};

static bool relies_on_journal(const struct journal_keeper *k, struct partition *p)
{
    if (atomic_load(&p->dir) != k->dir || flusher_is_stopping(k->flusher))
        return false;
    mutex_lock(&p->lock);
    bool relies = p->log != NULL && log_journal_is_needed_by(p->log);
    mutex_unlock(&p->lock);
    return relies;
}

static void list_if_relying(void *data, struct partition *p)
{
    struct relying *r = data;
    if (!relies_on_journal(r->keeper, p))
        return;
    if (r->count == r->capacity) {
        r->capacity = 2 * r->capacity + 1;
        r->partitions = (struct partition **)mem_realloc((void *)r->partitions, r->capacity * sizeof(void *));
    }
    r->partitions[r->count++] = partition_ref(p);
}

// Whether a quarter of the room that a freeing begins with is gone, or the journal's own room is wanted.
static bool is_pressed(const struct log_dir *dir)
{
    uint64_t used = 0, size = 0;
    log_journal_fill(dir, &used, &size);
    return used > size / 8 * 5 || log_journal_state(dir) == JOURNAL_DRAINING;
}

static void flush_one_by_one(void *data, unsigned thread)
{
    struct relying *r = data;
    const struct journal_keeper *k = r->keeper;
    for (size_t i; (r->hurries || !is_pressed(k->dir)) && (i = atomic_fetch_add(&r->next, 1)) < r->count;) {
        struct partition *p = r->partitions[i];
        if (relies_on_journal(k, p) && !replica_flush_to_end(p))
            atomic_store(&r->has_failed, true);
    }
}

static void flush_on_threads(struct relying *r, size_t threads)
{
    node_run_parallel(r->keeper->manager->env->node, "free-journal",
                      threads < POOL_FLUSH_LANES ? (unsigned)threads : POOL_FLUSH_LANES, flush_one_by_one, r);
}

// Writing all logs at once would put a long queue at the disk in front of the group syncs. But a journal that
// fills up sends every write to the flusher's lanes. So the logs are flushed a few at a time while that keeps
// ahead of the writes, and the rest together.
static void free_journal(struct journal_keeper *k)
{
    struct relying r = {.keeper = k};
    replica_manager_each(k->manager, list_if_relying, &r);
    flush_on_threads(&r, 1 + r.count / LOGS_PER_THREAD);
    size_t done = atomic_load(&r.next), left = done < r.count ? r.count - done : 0;
    r.hurries = true;
    if (left > 0 &&
        (left < TOGETHER_LOGS_MIN || !flusher_flush_together(k->flusher, r.partitions + done, left)))
        flush_on_threads(&r, left);
    if (atomic_load(&r.has_failed))
        k->not_before = node_clock(k->manager->env->node) + FREE_RETRY_US;
    for (size_t i = 0; i < r.count; i++)
        partition_unref(r.partitions[i]);
    mem_free((void *)r.partitions);
}

// ---- the file ---------------------------------------------------------------------------------------------
// The directory of a volume that was unmounted lies on another disk, and gets no file.
static void renew_file(struct journal_keeper *k)
{
    struct broker_env *env = k->manager->env;
    struct errmsg why = {"the disk is nearly full"};
    int err = log_dir_is_mounted(k->dir) ? log_journal_remove(k->dir, &why) : ERR_OFFLINE;
    uint64_t bytes = err == 0 ? log_journal_suitable_bytes(k->dir, env->settings->journal_bytes) : 0;
    if (bytes > 0 && log_journal_create(k->dir, bytes, node_random_u64(env->node), &why) == 0)
        return;
    k->not_before = node_clock(env->node) + CREATE_RETRY_US;
    if (!k->has_warned && err == 0)
        log_info(env->log, "log", "syncing the logs without a journal, which is slower",
                 "dir=%s reason=\"%s\"", log_dir_path(k->dir), why.text);
    k->has_warned = true;
}

// An error other than a full disk takes the directory offline.
static void run(struct node_job *j)
{
    struct journal_keeper *k = LIST_ENTRY(j, struct journal_keeper, job);
    enum journal_state state = log_journal_state(k->dir);
    if (state == JOURNAL_ABSENT || state == JOURNAL_DRAINED)
        renew_file(k);
    else
        free_journal(k);
    group_sync_ask(replica_dir_of(k->manager->env, k->dir)->group_sync, GROUP_SYNC_REVIEW);
}

// ---- on the thread of the group sync ----------------------------------------------------------------------
static void start(struct journal_keeper *k)
{
    if (k->is_busy || log_dir_is_offline(k->dir) || flusher_is_stopping(k->flusher) ||
        node_clock(k->manager->env->node) < k->not_before)
        return;
    k->is_busy = true;
    node_pool_run(k->pool, &k->job);
}

void journal_keeper_want(struct journal_keeper *k)
{
    if (!log_journal_exists(k->dir) && k->manager->env->settings->journal_bytes > 0)
        start(k);
}

static void drain_if_unsuitable(struct journal_keeper *k)
{
    if (log_journal_state(k->dir) != JOURNAL_OPEN ||
        log_journal_suits(k->dir, k->manager->env->settings->journal_bytes))
        return;
    log_journal_drain(k->dir);
    start(k);
}

void journal_keeper_written(struct journal_keeper *k)
{
    if (log_journal_may_be_in_the_way(k->dir))
        drain_if_unsuitable(k);
    if (log_journal_is_filling(k->dir))
        start(k);
}

void journal_keeper_check(struct journal_keeper *k)
{
    struct broker_env *env = k->manager->env;
    if (log_journal_state(k->dir) == JOURNAL_OPEN && !log_journal_check_file(k->dir))
        log_warn(env->log, "log", "the journal was deleted or replaced; syncing the logs instead", "dir=%s",
                 log_dir_path(k->dir));
    drain_if_unsuitable(k);
    enum journal_state state = log_journal_state(k->dir);
    mono_us now = node_clock(env->node);
    if (state == JOURNAL_DRAINING || state == JOURNAL_DRAINED ||
        (state == JOURNAL_OPEN && now >= k->free_at)) {
        k->free_at = now + FREE_EVERY_US;
        start(k);
    }
}

void journal_keeper_review(struct journal_keeper *k)
{
    (void)log_journal_review(k->dir, NULL);
    k->is_busy = false;
    if (log_journal_state(k->dir) == JOURNAL_DRAINED)
        start(k);
}

struct journal_keeper *journal_keeper_create(struct replica_manager *m, struct log_dir *dir,
                                             struct flusher *flusher)
{
    struct journal_keeper *k = mem_alloc(sizeof *k);
    *k = (struct journal_keeper){.manager = m,
                                 .dir = dir,
                                 .flusher = flusher,
                                 .pool = pool_create(m->env->node, POOL_JOURNAL_FILE),
                                 .job.work = run,
                                 .free_at = node_clock(m->env->node) + FREE_EVERY_US};
    return k;
}
