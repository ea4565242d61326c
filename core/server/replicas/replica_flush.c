// SPDX-License-Identifier: Apache-2.0
// Syncs the files of a directory's logs: for the syncs that bypass the journal, and in the background.
//
// Lanes. Up to POOL_FLUSH_LANES jobs work on a queue of partitions with waiting appends. Each first starts
// the writes of all of them, so that the disk sees them together, and then syncs one log's files.
//
// Sweep. One more job flushes rolled segments, and asks for a sync of the logs whose flush.ms has passed.
//
// Freeing. Another flushes every log that relies on the journal. It syncs one file after another, on a few
// threads, so that group syncs find a short queue at the disk. For thousands of logs that takes too long, and
// it syncs the file system, which also writes what others have left in the page cache.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replicas/disk_stats.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/request/error_map.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_write_back.h"

#define FREE_RETRY_US 1000000              // after a log could not be flushed
#define LOGS_PER_THREAD 150                // more threads free it sooner, and slow the group syncs down
#define JOURNAL_BYTES_PER_SYNC (32U << 10) // a smaller journal has no time for that many syncs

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
    struct node_job freeing;
    _Atomic mono_us free_from; // it does not begin again before
    atomic_bool stopping;      // freeing ends early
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
    }
    note_flushed_locked(p);
    bool more_wait = partition_flush_done_locked(p, flush_error(err), wl);
    bool is_due = p->log != NULL && plog_flush_due(p->log);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    // A flush takes so many files and no more: those whose records are not among them go on waiting.
    if ((more_wait || is_due) && begun && err == 0)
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

void flusher_take(struct flusher *f, struct partition *p)
{
    mutex_lock(&f->lock);
    list_add_tail(&f->wanted, &p->flush_link);
    if (++f->queued == 1) // otherwise a lane is coming already, and it starts the next one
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

static void run_lane(struct node_job *j)
{
    struct lane *lane = LIST_ENTRY(j, struct lane, job);
    struct flusher *f = lane->flusher;
    mutex_lock(&f->lock);
    while (f->queued > 0)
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

// ---- freeing the journal ----------------------------------------------------------------------------------

static bool relies_on_journal(struct flusher *f, struct partition *p)
{
    if (atomic_load(&p->dir) != f->dir || atomic_load(&f->stopping))
        return false;
    mutex_lock(&p->lock);
    bool relies = p->log != NULL && log_journal_is_needed_by(p->log);
    mutex_unlock(&p->lock);
    return relies;
}

// The partitions whose logs relied on the journal when a freeing began.
struct relying {
    struct flusher *flusher;
    struct partition **partitions; // one reference each; mem_alloc
    size_t count, capacity;
    atomic_size_t next; // to be flushed
};

static void list_if_relying(void *data, struct partition *p)
{
    struct relying *r = data;
    if (!relies_on_journal(r->flusher, p))
        return;
    if (r->count == r->capacity) {
        r->capacity = 2 * r->capacity + 1;
        r->partitions = (struct partition **)mem_realloc((void *)r->partitions, r->capacity * sizeof(void *));
    }
    r->partitions[r->count++] = partition_ref(p);
}

static bool mark(const struct flusher *f, struct partition *p)
{
    bool marked = true;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL && plog_dir(p->log) == f->dir) {
        plog_prepare_flush(p->log, &p->lock);
        marked = plog_flush_mark(p->log);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return marked;
}

bool flusher_flush_together(struct flusher *f, struct partition *const *partitions, size_t count)
{
    mutex_lock(&f->together);
    bool marked_all = true;
    for (size_t i = 0; i < count && !atomic_load(&f->stopping); i++)
        marked_all &= mark(f, partitions[i]);
    bool synced = !log_dir_is_offline(f->dir) && log_dir_sync_all(f->dir, NULL) == 0;
    for (size_t i = 0; i < count; i++) {
        struct partition *p = partitions[i];
        mutex_lock(&p->lock);
        if (p->log != NULL && plog_dir(p->log) == f->dir)
            plog_flush_to_mark(p->log, synced);
        note_flushed_locked(p);
        mutex_unlock(&p->lock);
    }
    mutex_unlock(&f->together);
    return marked_all && synced;
}

static void flush_one_by_one(void *data, unsigned thread)
{
    struct relying *r = data;
    struct flusher *f = r->flusher;
    for (size_t i = atomic_fetch_add(&r->next, 1); i < r->count; i = atomic_fetch_add(&r->next, 1)) {
        if (relies_on_journal(f, r->partitions[i]) && !replica_flush_to_end(r->partitions[i]))
            atomic_store(&f->free_from, node_clock(f->manager->env->node) + FREE_RETRY_US);
    }
}

static void run_freeing(struct node_job *j)
{
    struct flusher *f = LIST_ENTRY(j, struct flusher, freeing);
    struct broker_env *env = f->manager->env;
    struct relying r = {.flusher = f};
    replica_manager_each(f->manager, list_if_relying, &r);
    bool are_many = r.count >= env->settings->journal_bytes / JOURNAL_BYTES_PER_SYNC;
    size_t threads = 1 + r.count / LOGS_PER_THREAD;
    if (!are_many || !flusher_flush_together(f, r.partitions, r.count))
        node_run_parallel(env->node, "free-journal",
                          threads < POOL_FLUSH_LANES ? (unsigned)threads : POOL_FLUSH_LANES, flush_one_by_one,
                          &r);
    for (size_t i = 0; i < r.count; i++)
        partition_unref(r.partitions[i]);
    mem_free((void *)r.partitions);
    group_sync_ask(replica_dir_of(env, f->dir)->group_sync, GROUP_SYNC_REVIEW);
}

bool flusher_free_journal(struct flusher *f)
{
    if (node_clock(f->manager->env->node) < atomic_load(&f->free_from))
        return false;
    node_pool_run(f->pool, &f->freeing);
    return true;
}

// ---- life -------------------------------------------------------------------------------------------------

void flusher_stop(struct flusher *f)
{
    atomic_store(&f->stopping, true);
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
    f->freeing.work = run_freeing;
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
