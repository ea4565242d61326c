// SPDX-License-Identifier: Apache-2.0
// Flushes the logs of one directory: group commits that appends wait for, and a periodic sweep.
//
// Group commit. A partition with waiting appends is queued once, and one flush serves all of them. Up to
// POOL_FLUSH_LANES jobs work on the queue. Each first starts the writes of all queued partitions, so that the
// disk sees them together and a journal commits them at once, and then syncs one log's files.
//
// One sync of the file system is cheaper than many of files, but it writes everybody's dirty pages. A lane
// uses it for a large group only while the kernel has hardly any others. The next group collects meanwhile.
//
// Sweep. One more job flushes the logs whose flush.ms has passed, and segments that were rolled. It also
// creates the files of new partitions with flush.messages=1, whose first writes would wait for six syncs
// each.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/request/error_map.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/replicas/disk_stats.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_sync_point.h"
#include "storage/log/log_write_back.h"

#define SYNC_ALL_FROM 8 // logs
#define SYNC_ALL_DIRTY_BYTES                                                                                 \
    (2U << 20) // what the machine may have dirty for that, plus the next for each log
#define SYNC_ALL_DIRTY_BYTES_PER_LOG (16U << 10)
#define SYNC_ALL_RETRY_US 100000 // after it had more
#define CREATED_PER_SWEEP 32     // new logs; the others wait for the next one, so that flush.ms is kept

struct lane {
    struct node_job job;     // runs until both queues are empty
    struct flusher *flusher; // whose
    bool busy;               // under the flusher's lock
};

struct flusher {
    struct replica_manager *manager;
    struct log_dir *dir;
    struct node_pool *pool; // for the lanes and the sweep
    struct mutex lock;      // guards the queues and the lanes; taken last
    struct list wanted;     // partitions, one reference each
    struct list started;    // the same, after their writes were started
    unsigned queued;        // in both
    struct lane lanes[POOL_FLUSH_LANES];
    bool syncing_all;      // one lane has the queues to itself
    mono_us sync_all_from; // not tried before
    struct node_job sweep;
    unsigned created;         // logs, by the running sweep
    atomic_uint sweeps_asked; // since the running sweep was started; 0: none runs
    atomic_bool stopping;     // sweeps create no more files
};

// ---- one partition ----------------------------------------------------------------------------------------

// What waits for a flush is in the log: the answer must not say that it is not, or a producer would send it
// once more under a new epoch.
static int16_t flush_error(int err)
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

// The three steps of a flush, with the I/O lock held from the first to the last.
struct flushing {
    struct partition *p;
    struct plog_flush f;
    bool begun;      // there is something to sync
    unsigned served; // of p->flushes_asked
};

static void begin(struct flushing *x, bool rolled_only)
{
    struct partition *p = x->p;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL)
        plog_prepare_flush(p->log, &p->lock);
    x->begun = p->log != NULL && (rolled_only ? begin_rolled(p, &x->f) : plog_flush_begin(p->log, &x->f));
    mutex_unlock(&p->lock);
}

static void sync_files(struct flushing *x)
{
    if (!x->begun)
        return;
    struct broker_env *env = x->p->env;
    mono_us began = disk_stats_sync_begin(env);
    (void)plog_flush_run(&x->f, NULL);
    disk_stats_sync_end(env, x->p->dir, began);
}

static int16_t end(struct flushing *x, struct wake_list *wl)
{
    struct partition *p = x->p;
    mutex_lock(&p->lock);
    int err = is_offline(p) ? ERR_OFFLINE : 0;
    if (x->begun)
        err = plog_flush_end(&x->f, NULL);
    log_offset clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
    if (p->log != NULL && clean >= plog_end_offset(p->log))
        p->behind.unwritten = 0;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    // A flush takes so many files and no more: those whose records are not among them go on waiting.
    if (partition_flush_done(p, clean, flush_error(err), wl) && x->begun && err == 0)
        flusher_want(p);
    return flush_error(err);
}

static int16_t flush(struct partition *p, bool rolled_only, struct wake_list *wl)
{
    struct flushing x = {.p = p};
    begin(&x, rolled_only);
    sync_files(&x);
    return end(&x, wl);
}

int16_t replica_flush_partition(struct partition *p, struct wake_list *wl)
{
    return flush(p, false, wl);
}

void replica_take_sync_point(struct partition *p)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL)
        plog_prepare_sync_point(p->log, &p->lock);
    log_offset end = p->log != NULL ? plog_end_offset(p->log) : -1;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    for (log_offset flushed = -1, before = -2; flushed < end && flushed > before;) { // a few segments each
        struct wake_list wl = {.count = 0};
        (void)flush(p, false, &wl);
        wake_list_send(&wl);
        before = flushed;
        mutex_lock(&p->lock);
        flushed = p->log != NULL ? plog_recovery_point(p->log) : end;
        mutex_unlock(&p->lock);
    }
}

// ---- group commit -----------------------------------------------------------------------------------------

// Starts one more lane if there is work for it.
static void unlock_and_start(struct flusher *f)
{
    struct lane *idle = NULL;
    for (unsigned i = 0; i < POOL_FLUSH_LANES && idle == NULL && f->queued > 0 && !f->syncing_all; i++)
        idle = f->lanes[i].busy ? NULL : &f->lanes[i];
    if (idle != NULL)
        idle->busy = true;
    mutex_unlock(&f->lock);
    if (idle != NULL)
        node_pool_run(f->pool, &idle->job);
}

// Takes over a reference.
static void enqueue(struct partition *p)
{
    struct flusher *f = replica_dir_of(p->env, atomic_load(&p->dir))->flusher;
    mutex_lock(&f->lock);
    list_add_tail(&f->wanted, &p->flush_link);
    if (++f->queued == 1) // otherwise a lane is coming already, and it starts the next one
        unlock_and_start(f);
    else
        mutex_unlock(&f->lock);
}

// Gives up the queue's reference, unless more flushes were asked for meanwhile.
static void dequeue(struct partition *p, unsigned served)
{
    if (atomic_fetch_sub(&p->flushes_asked, served) > served)
        enqueue(p);
    else
        partition_unref(p);
}

void flusher_want(struct partition *p)
{
    if (atomic_fetch_add(&p->flushes_asked, 1) == 0)
        enqueue(partition_ref(p));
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

// Under the flusher's lock.
static bool may_sync_all(const struct flusher *f)
{
    return f->queued >= SYNC_ALL_FROM && node_clock(f->manager->env->node) >= f->sync_all_from;
}

// Syncs one log, unless the group has grown large meanwhile. Called and returns with the flusher's lock held.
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
        if (f->syncing_all || may_sync_all(f))
            return;
    }
    struct partition *p = LIST_ENTRY(n != NULL ? n : list_pop(&f->started), struct partition, flush_link);
    f->queued--;
    unlock_and_start(f);
    struct wake_list wl = {.count = 0};
    unsigned served = atomic_load(&p->flushes_asked);
    (void)flush(p, false, &wl);
    wake_list_send(&wl);
    dequeue(p, served);
    mutex_lock(&f->lock);
}

// Returns the result of log_dir_sync_all. The logs are synced one by one if that fails.
static int flush_together(struct flusher *f, struct list *group, unsigned count)
{
    struct broker_env *env = f->manager->env;
    struct flushing *all = mem_calloc(count, sizeof *all);
    for (struct flushing *x = all; x < all + count; x++) {
        x->p = LIST_ENTRY(list_pop(group), struct partition, flush_link);
        x->served = atomic_load(&x->p->flushes_asked);
        begin(x, false);
    }
    mono_us began = disk_stats_sync_begin(env);
    int err = log_dir_is_offline(f->dir) ? ERR_OFFLINE : log_dir_sync_all(f->dir, NULL);
    if (err == 0)
        disk_stats_sync_end(env, f->dir, began);
    struct wake_list wl = {.count = 0};
    for (struct flushing *x = all; x < all + count; x++) {
        if (err != 0 || atomic_load(&x->p->dir) != f->dir) // it may have moved while it was queued
            sync_files(x);
        (void)end(x, &wl);
        dequeue(x->p, x->served);
    }
    wake_list_send(&wl);
    mem_free(all);
    return err;
}

static bool has_few_dirty_pages(struct vfs *fs, unsigned logs)
{
    uint64_t dirty;
    return fs->ops->dirty_bytes != NULL && fs->ops->dirty_bytes(fs, &dirty) == 0 &&
           dirty <= SYNC_ALL_DIRTY_BYTES + (uint64_t)logs * SYNC_ALL_DIRTY_BYTES_PER_LOG;
}

// Syncs all queued logs at once, or puts that off. Called and returns with the flusher's lock held.
static void try_sync_all(struct flusher *f)
{
    struct broker_env *env = f->manager->env;
    unsigned count = f->queued;
    f->syncing_all = true;
    mutex_unlock(&f->lock);
    bool cheap = has_few_dirty_pages(env->vfs, count);
    mutex_lock(&f->lock);
    if (cheap) {
        struct list group;
        list_init(&group);
        list_splice_tail(&group, &f->started);
        list_splice_tail(&group, &f->wanted);
        count = f->queued;
        f->queued = 0;
        mutex_unlock(&f->lock);
        int err = flush_together(f, &group, count);
        mutex_lock(&f->lock);
        if (err == ERR_UNSUPPORTED)
            f->sync_all_from = INT64_MAX;
    } else {
        f->sync_all_from = node_clock(env->node) + SYNC_ALL_RETRY_US;
    }
    f->syncing_all = false;
}

static void run_lane(struct node_job *j)
{
    struct lane *lane = LIST_ENTRY(j, struct lane, job);
    struct flusher *f = lane->flusher;
    mutex_lock(&f->lock);
    while (f->queued > 0 && !f->syncing_all) {
        if (may_sync_all(f))
            try_sync_all(f);
        else
            sync_next(f);
    }
    lane->busy = false;
    mutex_unlock(&f->lock);
}

// ---- sweep ------------------------------------------------------------------------------------------------

// Under the partition's lock. In a later epoch, the first batch of a follower's log could be of any epoch.
static bool awaits_files(const struct partition *p)
{
    return p->log != NULL && !p->deleted && p->state.epoch == 0 && p->lost_end == 0 && p->tier == NULL &&
           plog_first_flush_is_slow(p->log);
}

static void create_files(struct flusher *f, struct partition *p)
{
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    bool created = awaits_files(p) && partition_load_locked(p) == KE_NONE &&
                   plog_prepare_first_flush(p->log, node_wall(p->env->node), &p->lock) == 0;
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    if (!created)
        return;
    struct wake_list wl = {.count = 0};
    (void)flush(p, false, &wl);
    wake_list_send(&wl);
    if (++f->created == CREATED_PER_SWEEP)
        flusher_sweep(f);
}

static void flush_if_wanted(void *data, struct partition *p)
{
    struct flusher *f = data;
    struct node *node = f->manager->env->node;
    if (atomic_load(&p->dir) != f->dir)
        return;
    mutex_lock(&p->lock);
    if (p->rules->log->flush_ms != INT64_MAX)
        atomic_store(&f->manager->timed_flush, true);
    bool wanted = p->log != NULL && plog_flush_wanted(p->log, node_wall(node));
    bool rolled_only = wanted && !plog_flush_promised(p->log, node_wall(node));
    log_offset end = wanted ? plog_end_offset(p->log) : -1;
    log_offset flushed = wanted ? plog_recovery_point(p->log) : -1;
    bool creates = f->created < CREATED_PER_SWEEP && !atomic_load(&f->stopping) && awaits_files(p);
    mutex_unlock(&p->lock);
    if (creates)
        create_files(f, p);
    while (wanted) { // one flush takes only a few segments
        struct wake_list wl = {.count = 0};
        log_offset before = flushed;
        (void)flush(p, rolled_only, &wl);
        wake_list_send(&wl);
        mutex_lock(&p->lock);
        flushed = p->log != NULL ? plog_recovery_point(p->log) : end;
        wanted = flushed > before && flushed < end && plog_flush_wanted(p->log, node_wall(node));
        mutex_unlock(&p->lock);
    }
}

static void run_sweep(struct node_job *j)
{
    struct flusher *f = LIST_ENTRY(j, struct flusher, sweep);
    unsigned served = atomic_load(&f->sweeps_asked);
    f->created = 0;
    replica_manager_each(f->manager, flush_if_wanted, f);
    if (atomic_fetch_sub(&f->sweeps_asked, served) > served)
        node_pool_run(f->pool, &f->sweep);
}

void flusher_sweep(struct flusher *f)
{
    if (atomic_fetch_add(&f->sweeps_asked, 1) == 0)
        node_pool_run(f->pool, &f->sweep);
}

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
    mem_free(f);
}
