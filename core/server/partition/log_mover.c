// SPDX-License-Identifier: Apache-2.0
// The queue of moves between log directories.
//
// A round gives every move one step. The next one follows at once, or after a pause if no move could advance.
#include "core/server/partition/log_mover.h"

#include <stdio.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/partition/log_move.h"
#include "core/server/partition/replica_internal.h"
#include "storage/log/log_future.h"

#define STEP_BYTES_MAX (1 << 20) // held in memory
#define IDLE_PAUSE_MS 20         // between rounds in which no move advanced
#define PREFERENCES_MAX 10000    // clients choose the names; without a preference the replica is moved later
#define NAME_BYTES 272           // "TOPIC-N", or a directory name

// A directory for a replica that the manager does not have yet.
struct placement {
    struct list_node link; // in `interrupted` or `preferences`
    unsigned dir;          // index in log.dirs
    struct uuid topic_id;  // of an interrupted move
    partition_id index;    // of an interrupted move
    char name[NAME_BYTES]; // its future log's directory, or "TOPIC-N" of a preference
};

struct log_mover {
    struct replica_manager *manager; // whose
    struct list interrupted;         // placement; until the first image
    struct mutex lock;               // guards the next three
    struct list queue;               // log_move; those that the running round has not taken
    struct list preferences;         // placement, oldest first
    struct hmap preferences_by_name; // the same
    struct task_class class;         // of `rounds` alone
    struct task rounds;
};

// ---- rounds ---------------------------------------------------------------------------------------------

static size_t step_bytes(struct replica_manager *m)
{
    int32_t bytes = throttle_ask(&m->throttles[THROTTLE_LOG_DIRS], node_clock(m->broker->node)).bytes;
    return (size_t)(bytes < STEP_BYTES_MAX ? bytes : STEP_BYTES_MAX);
}

// Moves that advanced go last, so that all share the throttle.
static struct task_next run_round(struct task *t)
{
    struct log_mover *mover = LIST_ENTRY(t, struct log_mover, rounds);
    struct list waiting;
    struct list advanced;
    list_init(&waiting);
    list_init(&advanced);
    mutex_lock(&mover->lock);
    while (!list_is_empty(&mover->queue) && !scheduler_is_stopped(&mover->manager->scheduler)) {
        struct log_move *move = LIST_ENTRY(list_pop(&mover->queue), struct log_move, link);
        mutex_unlock(&mover->lock);
        enum log_move_status status = log_move_step(move, step_bytes(mover->manager));
        if (status == LOG_MOVE_ENDED)
            log_move_free(move);
        else
            list_add_tail(status == LOG_MOVE_RUNNING ? &advanced : &waiting, &move->link);
        mutex_lock(&mover->lock);
    }
    struct task_next next = task_next(!list_is_empty(&advanced) ? TASK_AGAIN : TASK_DONE);
    if (list_is_empty(&advanced) && !list_is_empty(&waiting))
        next = task_later(IDLE_PAUSE_MS);
    list_splice_tail(&mover->queue, &waiting);
    list_splice_tail(&mover->queue, &advanced);
    mutex_unlock(&mover->lock);
    return next;
}

static void enqueue(struct log_mover *mover, struct log_move *move)
{
    mutex_lock(&mover->lock);
    list_add_tail(&mover->queue, &move->link);
    mutex_unlock(&mover->lock);
    task_wake(&mover->class, &mover->rounds);
}

int16_t log_mover_move(struct log_mover *mover, struct partition *p, unsigned dir)
{
    struct log_dir *target = mover->manager->dirs[dir].dir;
    struct log_move *started = NULL;
    mutex_lock(&p->lock);
    int16_t error = (int16_t)(p->deleted ? KE_REPLICA_NOT_AVAILABLE : partition_check_locked(p, -1, false));
    if (error == KE_NONE && p->move) {
        p->move->target = target;
    } else if (error == KE_NONE && plog_dir(p->log) != target) {
        p->move = started = mem_alloc(sizeof *started);
        *started =
            (struct log_move){.target = target, .truncated_to = INT64_MAX, .partition = partition_ref(p)};
    }
    mutex_unlock(&p->lock);
    if (started)
        enqueue(mover, started);
    return error;
}

// ---- replicas that are not here yet ---------------------------------------------------------------------

static struct slice partition_name(char name[NAME_BYTES], struct slice topic, partition_id index)
{
    (void)snprintf(name, NAME_BYTES, SLICE_FMT "-%d", SLICE_ARG(topic), index);
    return slice_str(name);
}

static int take_preference_locked(struct log_mover *mover, struct slice name)
{
    MUST_HOLD(&mover->lock);
    struct placement *found = hmap_remove(&mover->preferences_by_name, name);
    if (!found)
        return -1;
    int dir = (int)found->dir;
    list_remove(&found->link);
    mem_free(found);
    return dir;
}

void log_mover_prefer(struct log_mover *mover, struct slice topic, partition_id index, unsigned dir)
{
    struct placement *fresh = mem_zalloc(sizeof *fresh);
    struct slice name = partition_name(fresh->name, topic, index);
    fresh->dir = dir;
    mutex_lock(&mover->lock);
    (void)take_preference_locked(mover, name);
    (void)hmap_put(&mover->preferences_by_name, name, fresh);
    list_add_tail(&mover->preferences, &fresh->link);
    if (hmap_count(&mover->preferences_by_name) > PREFERENCES_MAX)
        (void)take_preference_locked(
            mover, slice_str(LIST_ENTRY(list_first(&mover->preferences), struct placement, link)->name));
    mutex_unlock(&mover->lock);
}

int log_mover_take_preferred(struct log_mover *mover, struct slice topic, partition_id index)
{
    char name[NAME_BYTES];
    mutex_lock(&mover->lock);
    int dir = list_is_empty(&mover->preferences)
                  ? -1
                  : take_preference_locked(mover, partition_name(name, topic, index));
    mutex_unlock(&mover->lock);
    return dir;
}

void log_mover_note_interrupted(struct log_mover *mover, unsigned dir, const char *name, struct uuid topic_id,
                                partition_id index)
{
    struct placement *found = mem_alloc(sizeof *found);
    *found = (struct placement){.dir = dir, .topic_id = topic_id, .index = index};
    (void)snprintf(found->name, sizeof found->name, "%s", name);
    list_add_tail(&mover->interrupted, &found->link);
}

void log_mover_resume(struct log_mover *mover)
{
    struct replica_manager *m = mover->manager;
    LIST_FOR_EACH(node, &mover->interrupted)
    {
        const struct placement *found = LIST_ENTRY(node, struct placement, link);
        if (!replica_manager_dir_is_online(m, found->dir))
            continue;
        struct partition *p = replica_manager_find(m, &found->topic_id, found->index);
        if (p && atomic_load(&p->dir) != m->dirs[found->dir].dir)
            (void)log_mover_move(mover, p, found->dir);
        else
            log_dir_remove_future(m->dirs[found->dir].dir, found->name);
        partition_unref(p);
    }
}

// ---- life -----------------------------------------------------------------------------------------------

struct log_mover *log_mover_create(struct replica_manager *m)
{
    struct log_mover *mover = mem_zalloc(sizeof *mover);
    mover->manager = m;
    task_class_init(
        &mover->class, &m->scheduler,
        (struct task_class){.step = run_round, .pool = pool_create(m->broker->node, POOL_LOG_MOVE)});
    mutex_init(&mover->lock, LOCK_LOG_MOVER);
    list_init(&mover->interrupted);
    list_init(&mover->queue);
    list_init(&mover->preferences);
    hmap_init_for_peers(&mover->preferences_by_name, HMAP_SLICE);
    return mover;
}

void log_mover_destroy(struct log_mover *mover)
{
    LIST_FOR_EACH_SAFE(node, &mover->queue)
    {
        log_move_free(LIST_ENTRY(node, struct log_move, link));
    }
    list_splice_tail(&mover->preferences, &mover->interrupted);
    LIST_FOR_EACH_SAFE(node, &mover->preferences)
    {
        mem_free(LIST_ENTRY(node, struct placement, link));
    }
    hmap_fini(&mover->preferences_by_name);
    mutex_fini(&mover->lock);
    mem_free(mover);
}
