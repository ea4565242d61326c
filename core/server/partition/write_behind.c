// SPDX-License-Identifier: Apache-2.0
// The write-behind queue of one log directory and the job that empties it.
//
// A partition is written when it has 256 KiB, or 32 KiB that are 10 seconds old. Smaller tails and the last
// partial page are left to the kernel and not counted. Partitions take turns with up to 2 MiB each, and no
// write starts while 4 MiB are in flight, so reads and syncs find a short queue. Above a quarter of
// kraft.log.dir.backlog.bytes, the whole backlog is due at once. Below that, partitions that grew old
// together are written at even intervals over the next 10 seconds.
//
// The background flush of a rolled segment waits until write-behind has passed it, and does not touch the
// active segment. The cleaner, log moves, repairs and cutoff copies write on their own threads and wait for
// the disk as they go.
#include "core/server/partition/write_behind.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/partition/partition_priv.h"
#include "storage/log/log_write_back.h"

#define IN_FLIGHT_BYTES_MAX (4U << 20) // keeps a disk busy; reads and syncs queue behind no more than this
#define IN_FLIGHT_PIECES_MAX 32U
#define LIMIT_BYTES_MIN (16ULL << 20) // of the default: keeps a fast disk busy while producers pause
#define LIMIT_BYTES_MAX (2ULL << 30)  // of the default: a clean stop has to write it
#define TICK_MS 1000
#define PACED_TICK_MS 20    // while partitions are old and wait for their turn
#define TURN_US_MAX 5000    // between two of them
#define TURNS_OWED_US 50000 // so much of a late tick is made up for

// A write that was started.
struct piece {
    struct partition *partition; // one reference
    struct plog_range range;
};

struct write_behind {
    struct node *node;
    struct log_dir *dir;
    uint64_t backlog_max;     // bytes
    _Atomic uint64_t backlog; // sum of `counted` over the listed partitions
    atomic_uint listed;       // partitions
    struct node_pool *pool;   // one thread
    struct node_job job;      // one step; posts itself again
    struct mutex lock;        // guards the next six; taken after a partition's
    struct list waiting;      // oldest first
    struct list due;          // in turn
    mono_us next_turn;        // of a waiting partition that is old
    mono_us rests_from;       // the job counts as long idle from then on
    mono_us burst_ends;       // while a burst is let through; else 0
    atomic_bool running;      // the job is posted; may be read without the lock

    struct piece pieces[IN_FLIGHT_PIECES_MAX]; // the job's own from here on: a ring, oldest first
    unsigned first, count;
    uint64_t in_flight_bytes;
};

static struct partition *partition_of(struct list_node *n)
{
    return LIST_ENTRY(n, struct partition, behind.link);
}

uint64_t write_behind_backlog(const struct write_behind *w)
{
    return atomic_load_explicit(&w->backlog, memory_order_relaxed);
}

static bool is_pressed(const struct write_behind *w)
{
    return write_behind_backlog(w) > w->backlog_max / 4;
}

// The partitions below their share hold at most half of the limit together.
uint64_t write_behind_congestion(const struct partition *p, bool catching_up)
{
    const struct write_behind *w = atomic_load_explicit(&p->behind.queue, memory_order_acquire);
    if (w == NULL)
        return 0;
    uint64_t headroom = catching_up ? w->backlog_max / 8 : 0;
    if (write_behind_backlog(w) <= w->backlog_max - headroom || log_dir_is_offline(w->dir))
        return 0;
    uint64_t shares = (catching_up ? headroom : w->backlog_max) / 2;
    uint64_t own = atomic_load_explicit(&p->behind.counted, memory_order_relaxed);
    return own * atomic_load_explicit(&w->listed, memory_order_relaxed) >= shares ? own : 0;
}

// ---- the lists --------------------------------------------------------------------------------------------

// Under the queue's lock.
static void make_due(struct write_behind *w, struct partition *p)
{
    list_remove(&p->behind.link);
    list_add_tail(&w->due, &p->behind.link);
    atomic_store(&p->behind.due, true);
}

// Under the queue's lock.
static bool is_old(struct write_behind *w, const struct partition *p)
{
    return node_clock(w->node) - p->behind.since >= WRITE_BEHIND_WAIT_US;
}

// Under the queue's lock. Turns come often enough to serve all listed partitions within one wait.
static bool take_turn(struct write_behind *w)
{
    mono_us now = node_clock(w->node), gap = WRITE_BEHIND_WAIT_US / (atomic_load(&w->listed) + 1);
    if (w->next_turn > now)
        return false;
    if (w->next_turn + TURNS_OWED_US < now)
        w->next_turn = now - TURNS_OWED_US;
    w->next_turn += gap < TURN_US_MAX ? gap : TURN_US_MAX;
    w->rests_from = now + WRITE_BEHIND_BURST_US; // a delay would bunch the turns again
    w->burst_ends = 0;
    return true;
}

// Under the queue's lock. Returns whether any partition is due.
static bool review_waiting(struct write_behind *w)
{
    for (struct list_node *n; (n = list_first(&w->waiting)) != NULL;) {
        struct partition *p = partition_of(n);
        if (!is_pressed(w) && !(is_old(w, p) && take_turn(w)))
            break;
        make_due(w, p);
    }
    return !list_is_empty(&w->due);
}

// Under the queue's lock, when a partition is due and the job does not run. Writing takes processor time from
// the data loops, so the first appends after a rest go to memory alone.
static bool lets_burst_through(struct write_behind *w)
{
    mono_us now = node_clock(w->node);
    if (w->burst_ends == 0 && now >= w->rests_from)
        w->burst_ends = now + WRITE_BEHIND_BURST_US;
    if (now >= w->burst_ends || is_pressed(w))
        w->burst_ends = 0;
    return w->burst_ends != 0;
}

static void unlock_and_start(struct write_behind *w)
{
    bool start = !atomic_load(&w->running) && review_waiting(w) && !lets_burst_through(w);
    if (start)
        atomic_store(&w->running, true);
    mutex_unlock(&w->lock);
    if (start)
        node_pool_run(w->pool, &w->job);
}

unsigned write_behind_tick(struct write_behind *w)
{
    mutex_lock(&w->lock);
    bool paced = !list_is_empty(&w->waiting) && is_old(w, partition_of(list_first(&w->waiting)));
    unlock_and_start(w);
    return paced ? PACED_TICK_MS : TICK_MS;
}

// Under the partition's lock.
static void set_counted(struct write_behind *w, struct partition *p, uint64_t bytes)
{
    uint64_t before = atomic_exchange_explicit(&p->behind.counted, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&w->backlog, bytes - before, memory_order_relaxed); // wraps to subtract
}

// Under both locks.
static void enqueue(struct write_behind *w, struct partition *p)
{
    if (p->behind.unwritten >= WRITE_BEHIND_EAGER_BYTES) {
        make_due(w, p);
        return;
    }
    p->behind.since = node_clock(w->node);
    list_add_tail(&w->waiting, &p->behind.link);
    atomic_store(&p->behind.due, false);
}

void write_behind_count_locked(struct partition *p)
{
    MUST_HOLD(&p->lock);
    struct write_behind_state *s = &p->behind;
    struct write_behind *w = atomic_load_explicit(&s->queue, memory_order_relaxed);
    bool listed = w != NULL;
    if (!listed && (p->env == NULL || p->log == NULL))
        return;
    if (!listed)
        w = replica_dir_of(p->env, plog_dir(p->log))->write_behind;
    set_counted(w, p, s->unwritten);
    bool eager = s->unwritten >= WRITE_BEHIND_EAGER_BYTES;
    if (listed && (atomic_load(&s->due) || !eager) && (!is_pressed(w) || atomic_load(&w->running)))
        return;
    mutex_lock(&w->lock);
    if (!listed) {
        (void)partition_ref(p);
        atomic_fetch_add(&w->listed, 1);
        atomic_store_explicit(&s->queue, w, memory_order_release);
        enqueue(w, p);
    } else if (eager && !atomic_load(&s->due)) {
        make_due(w, p);
    }
    unlock_and_start(w);
}

// ---- the job ----------------------------------------------------------------------------------------------

// Takes the next piece of a partition that has left the due list, and lists the partition again if much is
// left.
static bool take_piece(struct write_behind *w, struct partition *p, struct piece *out)
{
    struct write_behind_state *s = &p->behind;
    mutex_lock(&p->lock);
    bool here = p->log != NULL && plog_dir(p->log) == w->dir;
    bool taken = here && plog_take_unwritten(p->log, &s->unwritten, WRITE_BEHIND_PIECE_BYTES, &out->range);
    if (taken)
        out->partition = partition_ref(p);
    bool stays = taken && s->unwritten >= WRITE_BEHIND_STEP_BYTES;
    set_counted(w, p, stays ? s->unwritten : 0);
    if (stays) {
        mutex_lock(&w->lock);
        enqueue(w, p);
        mutex_unlock(&w->lock);
    } else {
        atomic_store(&s->queue, NULL);
        atomic_fetch_sub(&w->listed, 1);
    }
    mutex_unlock(&p->lock);
    if (!stays)
        partition_unref(p);
    return taken;
}

static void start_pieces(struct write_behind *w)
{
    while (w->count < IN_FLIGHT_PIECES_MAX && w->in_flight_bytes < IN_FLIGHT_BYTES_MAX) {
        mutex_lock(&w->lock);
        struct list_node *next = review_waiting(w) ? list_pop(&w->due) : NULL;
        mutex_unlock(&w->lock);
        if (next == NULL)
            return;
        struct piece *piece = &w->pieces[(w->first + w->count) % IN_FLIGHT_PIECES_MAX];
        if (!take_piece(w, partition_of(next), piece))
            continue;
        (void)plog_write_back(w->dir, &piece->range, VFS_WRITE_BACK_START);
        w->count++;
        w->in_flight_bytes += piece->range.len;
    }
}

// The I/O lock keeps a flush from succeeding between a failed wait and the directory going offline.
static void finish_oldest(struct write_behind *w)
{
    struct piece *piece = &w->pieces[w->first];
    mutex_lock(&piece->partition->io_lock);
    if (!log_dir_is_offline(w->dir))
        (void)plog_write_back(w->dir, &piece->range, VFS_WRITE_BACK_WAIT);
    mutex_unlock(&piece->partition->io_lock);
    w->first = (w->first + 1) % IN_FLIGHT_PIECES_MAX;
    w->count--;
    w->in_flight_bytes -= piece->range.len;
    plog_range_release(&piece->range);
    partition_unref(piece->partition);
}

static void step(struct node_job *j)
{
    struct write_behind *w = LIST_ENTRY(j, struct write_behind, job);
    start_pieces(w);
    if (w->count > 0)
        finish_oldest(w);
    if (w->count > 0) {
        node_pool_run(w->pool, &w->job);
        return;
    }
    mutex_lock(&w->lock);
    w->rests_from = node_clock(w->node) + WRITE_BEHIND_BURST_US;
    atomic_store(&w->running, false);
    unlock_and_start(w);
}

// The kernel starts its own writeback at a tenth of the available memory.
uint64_t write_behind_default_limit(uint64_t machine_bytes, unsigned dirs_count)
{
    uint64_t share = machine_bytes / 20 / (dirs_count > 0 ? dirs_count : 1);
    return share < LIMIT_BYTES_MIN ? LIMIT_BYTES_MIN : share > LIMIT_BYTES_MAX ? LIMIT_BYTES_MAX : share;
}

struct write_behind *write_behind_create(struct broker_env *env, struct log_dir *dir)
{
    struct write_behind *w = mem_zalloc(sizeof *w);
    w->node = env->node;
    w->dir = dir;
    w->backlog_max =
        env->settings->dir_backlog_bytes > 0 ? env->settings->dir_backlog_bytes : LIMIT_BYTES_MIN;
    w->pool = pool_create(env->node, POOL_WRITE_BEHIND);
    w->job.work = step;
    mutex_init(&w->lock, LOCK_WRITE_BEHIND);
    list_init(&w->waiting);
    list_init(&w->due);
    return w;
}

void write_behind_destroy(struct write_behind *w)
{
    if (w == NULL)
        return;
    for (; w->count > 0; w->count--, w->first++) {
        struct piece *piece = &w->pieces[w->first % IN_FLIGHT_PIECES_MAX];
        plog_range_release(&piece->range);
        partition_unref(piece->partition);
    }
    list_splice_tail(&w->due, &w->waiting);
    for (struct list_node *n; (n = list_pop(&w->due)) != NULL;) {
        atomic_store(&partition_of(n)->behind.queue, NULL);
        partition_unref(partition_of(n));
    }
    mutex_fini(&w->lock);
    mem_free(w);
}
