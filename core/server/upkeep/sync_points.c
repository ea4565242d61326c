// SPDX-License-Identifier: Apache-2.0
// Takes the sync points of a log directory one at a time, spread evenly over the interval.
//
// The interval has six passes. Each pass takes the logs that have waited for the other five, but only its
// share of all written logs, so logs that became due together drift apart. It ends with the checkpoint, which
// tells recovery of the new points. The task rests at least as long as it works: on a disk that cannot keep
// up, sync points come later rather than take the disk from the clients.
#include "core/server/upkeep/sync_points.h"

#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/replicas/replica_internal.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/log/log_sync_point.h"

#define PASSES 6
#define PASS_LOGS_MIN 100 // a pass takes this many even if that is more than its share
#define REST_US_MAX 20000 // between two logs, so that the checkpoint of a few comes soon
#define BACKLOG_BYTES_MAX (4ULL * WRITE_BEHIND_PIECE_BYTES)

struct sync_points {
    struct task_class class;
    struct task task;
    struct replica_manager *manager;
    struct log_dir *dir;
    mono_us pass_us, pass_began;
    struct partition **due; // of this pass; one reference each from `next` on
    size_t next, count, cap;
    size_t written; // logs that need a sync point, due or not
};

// A sync would hand a log's whole backlog to the disk at once, so write-behind gets one more interval.
static bool is_due(const struct sync_points *s, const struct partition *p)
{
    mono_us passes = p->behind.unwritten > BACKLOG_BYTES_MAX ? 2 * PASSES - 1 : PASSES - 1;
    return s->pass_began >= p->sync_point_wanted + passes * s->pass_us;
}

static void look_at(void *data, struct partition *p)
{
    struct sync_points *s = data;
    if (atomic_load(&p->dir) != s->dir)
        return;
    mutex_lock(&p->lock);
    bool written = p->log != NULL && plog_needs_sync_point(p->log);
    if (!written || p->sync_point_wanted == 0)
        p->sync_point_wanted = written ? s->pass_began : 0;
    bool due = written && is_due(s, p);
    mutex_unlock(&p->lock);
    s->written += written;
    if (!due)
        return;
    if (s->count == s->cap) {
        s->cap = s->cap ? 2 * s->cap : PASS_LOGS_MIN;
        s->due = mem_realloc(s->due, s->cap * sizeof(struct partition *));
    }
    s->due[s->count++] = partition_ref(p);
}

static void begin_pass(struct sync_points *s, mono_us now)
{
    s->pass_began = now;
    s->next = s->count = s->written = 0;
    replica_manager_each(s->manager, look_at, s);
    size_t share = s->written / PASSES + 1;
    while (s->count > share && s->count > PASS_LOGS_MIN)
        partition_unref(s->due[--s->count]);
}

static void take_next(struct sync_points *s)
{
    struct partition *p = s->due[s->next++];
    mutex_lock(&p->lock);
    p->sync_point_wanted = 0;
    mutex_unlock(&p->lock);
    replica_take_sync_point(p);
    partition_unref(p);
    if (s->next == s->count)
        (void)log_dir_checkpoint_now(s->dir, NULL); // after a failure the periodic checkpoint tries again
}

static struct task_next step(struct task *t)
{
    struct sync_points *s = LIST_ENTRY(t, struct sync_points, task);
    struct node *node = s->manager->env->node;
    mono_us began = node_clock(node);
    if (s->next < s->count)
        take_next(s);
    else if (began >= s->pass_began + s->pass_us)
        begin_pass(s, began);
    mono_us now = node_clock(node), pass_ends = s->pass_began + s->pass_us;
    mono_us left = pass_ends > now ? pass_ends - now : 0, worked = now - began;
    if (s->next == s->count)
        return task_later(left / 1000 + 1);
    mono_us slot = left / (s->count - s->next + 1);
    slot = slot < REST_US_MAX ? slot : REST_US_MAX;
    return task_later((slot > 2 * worked ? slot - worked : worked) / 1000 + 1);
}

static void release(struct task *t)
{
    struct sync_points *s = LIST_ENTRY(t, struct sync_points, task);
    while (s->next < s->count)
        partition_unref(s->due[s->next++]);
    mem_free(s->due);
    mem_free(s);
}

void sync_points_start(struct replica_manager *m)
{
    struct broker_env *env = m->env;
    mono_us pass_us = (mono_us)env->settings->sync_point_ms * 1000 / PASSES;
    for (unsigned i = 0; i < m->dirs_count && pass_us > 0; i++) {
        if (m->dirs[i].dir == NULL)
            continue;
        struct sync_points *s = mem_alloc(sizeof *s);
        *s = (struct sync_points){
            .manager = m, .dir = m->dirs[i].dir, .pass_us = pass_us, .pass_began = node_clock(env->node)};
        task_class_init(&s->class, env->scheduler,
                        (struct task_class){.step = step,
                                            .release = release,
                                            .pool = pool_create(env->node, POOL_SYNC_POINT)});
        task_wake_after(&s->class, &s->task, pass_us / 1000 + 1);
    }
}
