// SPDX-License-Identifier: Apache-2.0
// Flushes the logs of one directory: group commits that appends wait for, and a periodic sweep.
//
// Group commit. A partition with waiting appends is queued once, and one flush serves all of them. Up to
// FLUSH_LANES jobs work on the queue. Each first starts the writes of all queued partitions, so that the disk
// sees them together and a journal commits them at once, and then syncs one log. Only the files of these logs
// are synced, never the file system.
//
// Sweep. One more job flushes the logs whose flush.ms has passed, and segments that were rolled.
#include "core/base/mem.h"
#include "core/server/request/error_map.h"
#include "core/server/partition/replica_internal.h"
#include "core/server/partition/disk_stats.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_write_back.h"

#define FLUSH_LANES 8 // concurrent syncs share the disk's cache flushes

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
    struct lane lanes[FLUSH_LANES];
    struct node_job sweep;
    atomic_uint sweeps_asked; // since the running sweep was started; 0: none runs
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

static int16_t flush(struct partition *p, bool rolled_only, struct wake_list *wl)
{
    struct plog_flush f;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL)
        plog_prepare_flush(p->log, &p->lock);
    bool begun = p->log != NULL && (rolled_only ? begin_rolled(p, &f) : plog_flush_begin(p->log, &f));
    log_offset clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
    int err = !begun && is_offline(p) ? ERR_OFFLINE : 0;
    mutex_unlock(&p->lock);
    if (begun) {
        mono_us began = disk_stats_sync_begin(p->manager->broker);
        (void)plog_flush_run(&f, NULL);
        disk_stats_sync_end(p->manager->broker, p->dir, began);
        mutex_lock(&p->lock);
        err = plog_flush_end(&f, NULL);
        clean = p->log != NULL ? plog_recovery_point(p->log) : -1;
        if (p->log != NULL && clean >= plog_end_offset(p->log))
            p->behind.unwritten = 0;
        mutex_unlock(&p->lock);
    }
    mutex_unlock(&p->io_lock);
    // A flush takes so many files and no more: those whose records are not among them go on waiting.
    if (partition_flush_done(p, clean, flush_error(err), wl) && begun && err == 0)
        replica_manager_want_flush(p->manager, p);
    return flush_error(err);
}

int16_t replica_flush_partition(struct partition *p, struct wake_list *wl)
{
    return flush(p, false, wl);
}

// ---- group commit -----------------------------------------------------------------------------------------

// Takes over a reference.
static void enqueue(struct partition *p)
{
    struct flusher *f = replica_dir_of(p->manager, atomic_load(&p->dir))->flusher;
    struct lane *idle = NULL;
    mutex_lock(&f->lock);
    list_add_tail(&f->wanted, &p->flush_link);
    for (unsigned i = 0; i < FLUSH_LANES && idle == NULL; i++)
        idle = f->lanes[i].busy ? NULL : &f->lanes[i];
    if (idle != NULL)
        idle->busy = true;
    mutex_unlock(&f->lock);
    if (idle != NULL)
        node_pool_run(f->pool, &idle->job);
}

void replica_manager_want_flush(struct replica_manager *m, struct partition *p)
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

// The next partition to sync, with its reference. NULL: the lane has ended.
static struct partition *next_to_sync(struct lane *lane)
{
    struct flusher *f = lane->flusher;
    struct list_node *n;
    mutex_lock(&f->lock);
    while ((n = list_pop(&f->wanted)) != NULL && !(list_is_empty(&f->wanted) && list_is_empty(&f->started))) {
        mutex_unlock(&f->lock);
        start_writing(LIST_ENTRY(n, struct partition, flush_link));
        mutex_lock(&f->lock);
        list_add_tail(&f->started, n);
    }
    if (n == NULL)
        n = list_pop(&f->started);
    lane->busy = n != NULL;
    mutex_unlock(&f->lock);
    return n != NULL ? LIST_ENTRY(n, struct partition, flush_link) : NULL;
}

static void run_lane(struct node_job *j)
{
    struct lane *lane = LIST_ENTRY(j, struct lane, job);
    for (struct partition *p; (p = next_to_sync(lane)) != NULL;) {
        struct wake_list wl = {.count = 0};
        unsigned served = atomic_load(&p->flushes_asked);
        (void)flush(p, false, &wl);
        wake_list_send(&wl);
        if (atomic_fetch_sub(&p->flushes_asked, served) > served)
            enqueue(p);
        else
            partition_unref(p);
    }
}

// ---- sweep ------------------------------------------------------------------------------------------------

static void flush_if_wanted(void *data, struct partition *p)
{
    const struct flusher *f = data;
    struct node *node = f->manager->broker->node;
    if (atomic_load(&p->dir) != f->dir)
        return;
    mutex_lock(&p->lock);
    if (p->rules->log->flush_ms != INT64_MAX)
        atomic_store(&f->manager->timed_flush, true);
    bool wanted = p->log != NULL && plog_flush_wanted(p->log, node_wall(node));
    bool rolled_only = wanted && !plog_flush_promised(p->log, node_wall(node));
    log_offset end = wanted ? plog_end_offset(p->log) : -1;
    log_offset flushed = wanted ? plog_recovery_point(p->log) : -1;
    mutex_unlock(&p->lock);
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
    replica_manager_each(f->manager, flush_if_wanted, f);
    if (atomic_fetch_sub(&f->sweeps_asked, served) > served)
        node_pool_run(f->pool, &f->sweep);
}

void flusher_sweep(struct flusher *f)
{
    if (atomic_fetch_add(&f->sweeps_asked, 1) == 0)
        node_pool_run(f->pool, &f->sweep);
}

struct flusher *flusher_create(struct replica_manager *m, struct log_dir *dir)
{
    struct flusher *f = mem_zalloc(sizeof *f);
    f->manager = m;
    f->dir = dir;
    f->pool = node_pool_create(m->broker->node, "flush", FLUSH_LANES + 1);
    mutex_init(&f->lock);
    list_init(&f->wanted);
    list_init(&f->started);
    for (unsigned i = 0; i < FLUSH_LANES; i++)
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
