// SPDX-License-Identifier: Apache-2.0
// The queue of moves between log directories.
//
// A pass gives every move one step. The next one follows at once, or after a pause if no move could advance.
#include "core/server/upkeep/log_mover.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/broker.h"
#include "core/server/upkeep/log_move.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/upkeep/upkeep.h"

#define STEP_BYTES_MAX (1 << 20) // held in memory
#define IDLE_PAUSE_MS 20         // between passes in which no move advanced

struct log_mover {
    struct replica_manager *manager;
    struct mutex lock;       // guards `queue`
    struct list queue;       // log_move; those that the running pass has not taken
    struct task_class class; // of `passes` alone
    struct task passes;
};

// ---- rounds ---------------------------------------------------------------------------------------------

static size_t step_bytes(struct replica_manager *m)
{
    int32_t bytes = throttle_ask(&m->env->throttles[THROTTLE_LOG_DIRS], node_clock(m->env->node)).bytes;
    return (size_t)(bytes < STEP_BYTES_MAX ? bytes : STEP_BYTES_MAX);
}

// Moves that advanced go last, so that all share the throttle.
static struct task_next run_pass(struct task *t)
{
    struct log_mover *mover = LIST_ENTRY(t, struct log_mover, passes);
    struct list waiting;
    struct list advanced;
    list_init(&waiting);
    list_init(&advanced);
    mutex_lock(&mover->lock);
    while (!list_is_empty(&mover->queue) && !scheduler_is_stopped(mover->manager->env->scheduler)) {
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
    task_wake(&mover->class, &mover->passes);
}

int16_t log_mover_move(struct partition *p, unsigned dir)
{
    struct log_mover *mover = p->env->broker->upkeep->mover;
    struct log_dir *target = mover->manager->dirs[dir].dir;
    struct log_move *started = NULL;
    mutex_lock(&p->lock);
    int16_t error =
        (int16_t)(p->deleted ? KE_REPLICA_NOT_AVAILABLE : partition_check_locked(p, -1, WORK_USE));
    if (error == KE_NONE && p->move) {
        p->move->target = target;
    } else if (error == KE_NONE && plog_dir(p->log) != target) {
        started = mem_alloc(sizeof *started);
        *started = (struct log_move){.progress = {.target = target, .truncated_to = INT64_MAX},
                                     .manager = mover->manager,
                                     .partition = partition_ref(p)};
        p->move = &started->progress;
    }
    mutex_unlock(&p->lock);
    if (started)
        enqueue(mover, started);
    return error;
}

// ---- life -----------------------------------------------------------------------------------------------

struct log_mover *log_mover_create(struct replica_manager *m)
{
    struct log_mover *mover = mem_zalloc(sizeof *mover);
    mover->manager = m;
    task_class_init(&mover->class, m->env->scheduler,
                    (struct task_class){.step = run_pass, .pool = pool_create(m->env->node, POOL_LOG_MOVE)});
    mutex_init(&mover->lock, LOCK_LOG_MOVER);
    list_init(&mover->queue);
    return mover;
}

void log_mover_destroy(struct log_mover *mover)
{
    LIST_FOR_EACH_SAFE(node, &mover->queue)
    {
        log_move_free(LIST_ENTRY(node, struct log_move, link));
    }
    mutex_fini(&mover->lock);
    mem_free(mover);
}
