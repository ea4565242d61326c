// SPDX-License-Identifier: Apache-2.0
// Syncs the files of a directory's logs: for the syncs that bypass the journal, and in the background.
//
// Lanes. Up to POOL_FLUSH_LANES jobs work on a queue of partitions with waiting appends. Each first starts
// the writes of all of them, so that the disk sees them together, and then syncs one log's files. The end of
// a long queue would wait for many syncs in a row, so one lane takes all of that, and syncs the file system.
//
// Sweep. One more job flushes rolled segments, and asks for a sync of the logs whose flush.ms has passed.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replica_manager/disk_stats.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/request/error_map.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_write_back.h"

#define LONG_QUEUE                                                                                           \
    (2 * POOL_FLUSH_LANES)         // shorter ones are not worth syncing what other programs have written
#define TOGETHER_RETRY_US 10000000 // after a sync of the file system has not served all its logs

struct lane {
    struct node_job job;     // runs until both queues are empty
    struct flusher *flusher; // whose
    bool busy;               // under the flusher's lock
};

struct flusher {
    struct replica_manager *manager;
    struct log_dir *dir;
    struct node_pool *pool; // for all of its jobs
    struct mutex lock;      // guards the queues and the lanes; taken last
    struct mutex together;  // held from the first mark of a sync of the file system to its last result
    struct list wanted;     // partitions, one reference each
    struct list started;    // the same, after their writes were started
    unsigned queued;        // in both
    struct lane lanes[POOL_FLUSH_LANES];
    struct node_job sweep;
    atomic_uint sweeps_asked; // since the running sweep was started; 0: none runs
    mono_us together_from;    // the lanes do not sync the file system before; under the lock
    atomic_bool stopping;     // background work marks no more logs
};

// ---- one partition ----------------------------------------------------------------------------------------

int16_t flush_error(int err)
{
    enum kafka_error error = error_map(err);
    return (int16_t)(error == KE_NOT_LEADER_OR_FOLLOWER ? KE_REQUEST_TIMED_OUT : error);
}

// Under the partition's lock. Nothing is flushed any more: those who wait would do so until their time is
// over.
static bool is_offline(const struct partition *p)
{
    return p->log != NULL && log_dir_is_offline(plog_dir(p->log));
}

// Syncing a segment that is still in the write-behind backlog would hand all of it to the disk at once.
static bool begin_rolled(struct partition *p, struct plog_flush *f)
{
    uint64_t unwritten = p->behind.unwritten;
    return plog_flush_begin_closed(p->log, unwritten > WRITE_BEHIND_PIECE_BYTES ? unwritten : 0, f);
}

static void note_flushed_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (p->log != NULL && plog_recovery_point(p->log) >= plog_end_offset(p->log))
        p->behind.unwritten = 0;
}

// Ends the waits that a flush has served. A flush takes so many files and no more, so it returns whether
// another is due.
static bool end_flush_locked(struct partition *p, int err, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    note_flushed_locked(p);
    bool more_wait = partition_flush_done_locked(p, flush_error(err), wl);
    return err == 0 && (more_wait || (p->log != NULL && plog_flush_due(p->log)));
}

// Holds the I/O lock from the first of the three steps to the last.
static int16_t flush(struct partition *p, bool rolled_only, struct wake_list *wl)
{
    struct plog_flush f;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL)
        plog_prepare_flush(p->log, &p->lock);
    bool begun = p->log != NULL && (rolled_only ? begin_rolled(p, &f) : plog_flush_begin(p->log, &f));
    int err = is_offline(p) ? ERR_OFFLINE : 0;
    if (begun) {
        mutex_unlock(&p->lock);
        mono_us began = disk_stats_sync_begin(p->env);
        (void)plog_flush_run(&f, NULL);
        disk_stats_sync_end(p->env, p->dir, began);
        mutex_lock(&p->lock);
        err = plog_flush_end(&f, NULL);
        if (err == ERR_NOSPACE && f.result == 0) // only side files are missing, and no write waits for those
            err = 0;
    }
    bool is_due = end_flush_locked(p, err, wl);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    if (is_due && begun)
        group_sync_want(p);
    return flush_error(err);
}

// Up to the present log end; one flush takes only a few segments.
bool replica_flush_to_end(struct partition *p)
{
    mutex_lock(&p->lock);
    log_offset end = p->log != NULL ? plog_end_offset(p->log) : -1;
    mutex_unlock(&p->lock);
    log_offset flushed = -1;
    for (log_offset before = -2; flushed < end && flushed > before;) {
        struct wake_list wl = {.count = 0};
        (void)flush(p, false, &wl);
        wake_list_send(&wl);
        before = flushed;
        mutex_lock(&p->lock);
        flushed = p->log != NULL ? plog_recovery_point(p->log) : end;
        mutex_unlock(&p->lock);
    }
    return flushed >= end;
}

int16_t replica_flush_partition(struct partition *p, struct wake_list *wl)
{
    return flush(p, false, wl);
}

// ---- many partitions --------------------------------------------------------------------------------------

// The caller has the partition's I/O lock, which this releases.
static bool mark_and_unlock(const struct flusher *f, struct partition *p)
{
    bool marked = true;
    mutex_lock(&p->lock);
    if (p->log != NULL && plog_dir(p->log) == f->dir) {
        plog_prepare_flush(p->log, &p->lock);
        marked = plog_flush_mark(p->log);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return marked;
}

static bool sync_marked(struct flusher *f, struct partition *const *partitions, size_t count)
{
    MUST_HOLD(&f->together);
    bool synced = !log_dir_is_offline(f->dir) && log_dir_sync_all(f->dir, NULL) == 0;
    for (size_t i = 0; i < count; i++) {
        struct partition *p = partitions[i];
        mutex_lock(&p->lock);
        if (p->log != NULL && plog_dir(p->log) == f->dir)
            plog_flush_to_mark(p->log, synced);
        note_flushed_locked(p);
        mutex_unlock(&p->lock);
    }
    return synced;
}

bool flusher_flush_together(struct flusher *f, struct partition *const *partitions, size_t count)
{
    mutex_lock(&f->together);
    bool marked_all = true;
    for (size_t i = 0; i < count && !atomic_load(&f->stopping); i++) {
        mutex_lock(&partitions[i]->io_lock);
        marked_all &= mark_and_unlock(f, partitions[i]);
    }
    bool synced = sync_marked(f, partitions, count);
    mutex_unlock(&f->together);
    return marked_all && synced;
}

// ---- lanes ------------------------------------------------------------------------------------------------

// Starts one more lane if there is work for it.
static void unlock_and_start(struct flusher *f)
{
    struct lane *idle = NULL;
    for (unsigned i = 0; i < POOL_FLUSH_LANES && idle == NULL && f->queued > 0; i++)
        idle = f->lanes[i].busy ? NULL : &f->lanes[i];
    if (idle != NULL)
        idle->busy = true;
    mutex_unlock(&f->lock);
    if (idle != NULL)
        node_pool_run(f->pool, &idle->job);
}

void flusher_take(struct flusher *f, struct list *partitions, unsigned count)
{
    if (count == 0)
        return;
    mutex_lock(&f->lock);
    list_splice_tail(&f->wanted, partitions);
    f->queued += count;
    if (f->queued == count) // otherwise a lane is coming already, and it starts the next one
        unlock_and_start(f);
    else
        mutex_unlock(&f->lock);
}

static void start_writing(struct partition *p)
{
    struct plog_range range;
    mutex_lock(&p->lock);
    struct log_dir *dir = p->log != NULL && plog_unsynced_range(p->log, &range) ? plog_dir(p->log) : NULL;
    mutex_unlock(&p->lock);
    if (dir == NULL)
        return;
    (void)plog_write_back(dir, &range, VFS_WRITE_BACK_START); // after an error the flush fails too
    plog_range_release(&range);
}

// Called and returns with the flusher's lock held.
static void sync_next(struct flusher *f)
{
    struct list_node *n;
    while ((n = list_pop(&f->wanted)) != NULL && f->queued > 1) {
        f->queued--;
        mutex_unlock(&f->lock);
        start_writing(LIST_ENTRY(n, struct partition, flush_link));
        mutex_lock(&f->lock);
        list_add_tail(&f->started, n);
        f->queued++;
    }
    struct partition *p = LIST_ENTRY(n != NULL ? n : list_pop(&f->started), struct partition, flush_link);
    f->queued--;
    unlock_and_start(f);
    struct wake_list wl = {.count = 0};
    p->flushes_served = atomic_load(&p->flushes_asked);
    (void)flush(p, false, &wl);
    wake_list_send(&wl);
    group_sync_release(p);
    mutex_lock(&f->lock);
}

static void end_together(struct partition *p)
{
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->lock);
    bool is_due = end_flush_locked(p, is_offline(p) ? ERR_OFFLINE : 0, &wl);
    mutex_unlock(&p->lock);
    wake_list_send(&wl);
    if (is_due)
        group_sync_want(p);
    group_sync_release(p);
}

// Called and returns with the flusher's lock held. A partition whose files are in use would hold up all the
// others, so it gets no mark and asks again. After a failure, the partitions are flushed one by one.
static void sync_queue(struct flusher *f)
{
    size_t count = f->queued;
    struct partition **all = (struct partition **)mem_calloc(count, sizeof(void *));
    list_splice_tail(&f->started, &f->wanted);
    for (size_t i = 0; i < count; i++) {
        all[i] = LIST_ENTRY(list_pop(&f->started), struct partition, flush_link);
        all[i]->flushes_served = atomic_load(&all[i]->flushes_asked);
    }
    f->queued = 0;
    mutex_unlock(&f->lock);
    bool marked_all = true;
    for (size_t i = 0; i < count; i++)
        marked_all &= !mutex_try_lock(&all[i]->io_lock) || mark_and_unlock(f, all[i]);
    bool is_done = sync_marked(f, all, count) && marked_all;
    for (size_t i = 0; is_done && i < count; i++)
        end_together(all[i]);
    mutex_lock(&f->lock);
    for (size_t i = 0; !is_done && i < count; i++, f->queued++)
        list_add_tail(&f->wanted, &all[i]->flush_link);
    if (!is_done)
        f->together_from = node_clock(f->manager->env->node) + TOGETHER_RETRY_US;
    mem_free((void *)all);
}

// Called and returns with the flusher's lock held. Lanes that each waited with a part of the queue for their
// turn at the file system would sync it many times in a row. So only one does, and the others take single
// logs.
static bool try_sync_queue(struct flusher *f)
{
    if (f->queued <= LONG_QUEUE || node_clock(f->manager->env->node) < f->together_from)
        return false;
    mutex_unlock(&f->lock);
    bool has_turn = mutex_try_lock(&f->together);
    mutex_lock(&f->lock);
    if (!has_turn)
        return false;
    if (f->queued > 0)
        sync_queue(f);
    mutex_unlock(&f->lock);
    mutex_unlock(&f->together);
    mutex_lock(&f->lock);
    return true;
}

static void run_lane(struct node_job *j)
{
    struct lane *lane = LIST_ENTRY(j, struct lane, job);
    struct flusher *f = lane->flusher;
    mutex_lock(&f->lock);
    while (f->queued > 0)
        if (!try_sync_queue(f) && f->queued > 0)
            sync_next(f);
    lane->busy = false;
    mutex_unlock(&f->lock);
}

// ---- sweep ------------------------------------------------------------------------------------------------

static void flush_if_wanted(void *data, struct partition *p)
{
    struct flusher *f = data;
    struct node *node = f->manager->env->node;
    if (atomic_load(&p->dir) != f->dir)
        return;
    mutex_lock(&p->lock);
    if (p->rules->log->flush_ms != INT64_MAX)
        atomic_store(&f->manager->timed_flush, true);
    partition_want_sync_locked(p);
    bool is_due = p->log != NULL && plog_flush_due_at(p->log, node_wall(node));
    bool rolled = p->log != NULL && plog_has_unflushed_segment(p->log);
    log_offset end = rolled ? plog_end_offset(p->log) : -1;
    log_offset flushed = rolled ? plog_recovery_point(p->log) : -1;
    mutex_unlock(&p->lock);
    if (is_due)
        group_sync_want(p);
    while (rolled) { // one flush takes only a few segments
        struct wake_list wl = {.count = 0};
        log_offset before = flushed;
        (void)flush(p, true, &wl);
        wake_list_send(&wl);
        mutex_lock(&p->lock);
        flushed = p->log != NULL ? plog_recovery_point(p->log) : end;
        rolled = flushed > before && flushed < end && plog_has_unflushed_segment(p->log);
        mutex_unlock(&p->lock);
    }
}

static void run_sweep(struct node_job *j)
{
    struct flusher *f = LIST_ENTRY(j, struct flusher, sweep);
    unsigned served = atomic_load(&f->sweeps_asked);
    replica_manager_each(f->manager, flush_if_wanted, f);
    if (atomic_fetch_sub(&f->sweeps_asked, served) > served)
        node_pool_run(f->pool, &f->sweep);
}

void flusher_sweep(struct flusher *f)
{
    if (atomic_fetch_add(&f->sweeps_asked, 1) == 0)
        node_pool_run(f->pool, &f->sweep);
}

// ---- life -------------------------------------------------------------------------------------------------

void flusher_stop(struct flusher *f)
{
    atomic_store(&f->stopping, true);
}

bool flusher_is_stopping(const struct flusher *f)
{
    return atomic_load(&f->stopping);
}

struct flusher *flusher_create(struct replica_manager *m, struct log_dir *dir)
{
    struct flusher *f = mem_zalloc(sizeof *f);
    f->manager = m;
    f->dir = dir;
    f->pool = pool_create(m->env->node, POOL_FLUSH);
    mutex_init(&f->lock, LOCK_FLUSH_QUEUE);
    mutex_init(&f->together, LOCK_FLUSH_TOGETHER);
    list_init(&f->wanted);
    list_init(&f->started);
    for (unsigned i = 0; i < POOL_FLUSH_LANES; i++)
        f->lanes[i] = (struct lane){.job.work = run_lane, .flusher = f};
    f->sweep.work = run_sweep;
    return f;
}

void flusher_destroy(struct flusher *f)
{
    if (f == NULL)
        return;
    list_splice_tail(&f->wanted, &f->started);
    for (struct list_node *n; (n = list_pop(&f->wanted)) != NULL;)
        partition_unref(LIST_ENTRY(n, struct partition, flush_link));
    mutex_fini(&f->lock);
    mutex_fini(&f->together);
    mem_free(f);
}
