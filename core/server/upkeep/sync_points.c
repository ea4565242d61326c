// SPDX-License-Identifier: Apache-2.0
// Takes the sync points of a log directory together, once in each interval.
//
// The file system is synced once in each interval, however long a pass takes, so no record waits longer. A
// pass then writes the side files that are due, syncs the file system again, and ends with the checkpoint,
// which tells recovery of the new points. Where that sync would hide errors, the logs are flushed one by one.
// The task rests as long as it works on single logs.
#include "core/server/upkeep/sync_points.h"

#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_sync_point.h"

#define STEP_US 2000        // of work between two rests
#define PROMPT_LOGS 32      // of a pass get their side files even if they are quiet
#define TOGETHER_LOGS_MIN 8 // fewer are not worth syncing what other programs have written

enum pass_state { PASS_WAITING, PASS_PREPARING, PASS_FLUSHING };

struct sync_points {
    struct task_class class;
    struct task task;
    struct replica_manager *manager;
    struct replica_dir *dir;
    mono_us interval_us, due; // of the next sync of the file system
    enum pass_state state;
    struct partition **written; // of this pass; one reference each
    size_t points;              // the first so many get side files
    size_t next, count, cap;
};

static void look_at(void *data, struct partition *p)
{
    struct sync_points *s = data;
    if (atomic_load(&p->dir) != s->dir->dir)
        return;
    mutex_lock(&p->lock);
    enum plog_sync_work work =
        p->log != NULL ? plog_plan_sync_point(p->log, s->points >= PROMPT_LOGS) : PLOG_SYNC_NOTHING;
    mutex_unlock(&p->lock);
    if (work == PLOG_SYNC_NOTHING)
        return;
    if (s->count == s->cap) {
        s->cap = 2 * s->cap + 1;
        s->written = mem_realloc(s->written, s->cap * sizeof(struct partition *));
    }
    s->written[s->count++] = partition_ref(p);
    if (work == PLOG_SYNC_POINT) {
        s->written[s->count - 1] = s->written[s->points];
        s->written[s->points++] = p;
    }
}

static void prepare_next(struct sync_points *s)
{
    struct partition *p = s->written[s->next];
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (p->log != NULL) {
        if (s->next < s->points)
            plog_prepare_sync_point(p->log, &p->lock);
        plog_prepare_flush(p->log, &p->lock);
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    s->next++;
}

static void forget_logs(struct sync_points *s)
{
    while (s->count > 0)
        partition_unref(s->written[--s->count]);
    s->next = s->points = 0;
}

static void end_pass(struct sync_points *s)
{
    (void)log_dir_checkpoint_now(s->dir->dir, NULL); // after a failure the periodic checkpoint tries again
    forget_logs(s);
    s->state = PASS_WAITING;
}

static void sync_together(struct sync_points *s)
{
    if (s->count >= TOGETHER_LOGS_MIN && flusher_flush_together(s->dir->flusher, s->written, s->count)) {
        end_pass(s);
        return;
    }
    s->next = 0;
    s->state = PASS_FLUSHING;
}

// Does one log's part of the pass, or what follows the last one's.
static void advance(struct sync_points *s)
{
    bool has_more = s->next < s->count;
    if (s->state == PASS_PREPARING && has_more)
        prepare_next(s);
    else if (s->state == PASS_PREPARING)
        sync_together(s);
    else if (has_more)
        (void)replica_flush_to_end(s->written[s->next++]);
    else
        end_pass(s);
}

// A pass that is late goes on, and gets at least half an interval before the next sync.
static void begin_interval(struct sync_points *s, struct node *node)
{
    s->due = node_clock(node) + s->interval_us;
    if (s->state == PASS_WAITING) {
        replica_manager_each(s->manager, look_at, s);
        s->state = s->count > 0 ? PASS_PREPARING : PASS_WAITING;
    }
    if (s->count >= TOGETHER_LOGS_MIN && log_dir_sync_all(s->dir->dir, NULL) == ERR_UNSUPPORTED)
        log_dir_write_all(s->dir->dir);
    mono_us earliest = node_clock(node) + s->interval_us / 2;
    s->due = s->due > earliest ? s->due : earliest;
}

static struct task_next step(struct task *t)
{
    struct sync_points *s = LIST_ENTRY(t, struct sync_points, task);
    struct node *node = s->manager->env->node;
    if (node_clock(node) >= s->due)
        begin_interval(s, node);
    mono_us began = node_clock(node), now = began;
    for (; s->state != PASS_WAITING && now < began + STEP_US; now = node_clock(node))
        advance(s);
    mono_us left = s->due > now ? s->due - now : 0, worked = now - began;
    return task_later((s->state == PASS_WAITING || left < worked ? left : worked) / 1000 + 1);
}

static void release(struct task *t)
{
    struct sync_points *s = LIST_ENTRY(t, struct sync_points, task);
    forget_logs(s);
    mem_free(s->written);
    mem_free(s);
}

void sync_points_start(struct replica_manager *m)
{
    struct broker_env *env = m->env;
    uint64_t interval_ms = (uint64_t)env->settings->sync_point_ms;
    for (unsigned i = 0; i < m->dirs_count && interval_ms > 0; i++) {
        if (m->dirs[i].dir == NULL)
            continue;
        struct sync_points *s = mem_alloc(sizeof *s);
        *s = (struct sync_points){.manager = m, .dir = &m->dirs[i], .interval_us = interval_ms * 1000};
        task_class_init(&s->class, env->scheduler,
                        (struct task_class){.step = step,
                                            .release = release,
                                            .pool = pool_create(env->node, POOL_SYNC_POINT)});
        task_wake_after(&s->class, &s->task, interval_ms);
    }
}
