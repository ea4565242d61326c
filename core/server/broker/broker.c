// SPDX-License-Identifier: Apache-2.0
// The broker half: makes its parts, publishes images to its loops.
#include "core/server/broker/broker.h"

#include "core/base/assert.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/metadata/delta.h"
#include "core/server/broker/data_plane.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/replica_manager/replica_manager.h"

static void take_image(struct node_task *t)
{
    struct broker_loop *l =
        (struct broker_loop *)(void *)((char *)t - offsetof(struct broker_loop, image_task));
    atomic_store(&l->image_task_posted, false);
    const struct image *newest = broker_image(l->broker);
    if (newest != l->image) {
        request_loop_retire_image(&l->requests);
    }
    image_unref(l->image);
    l->image = newest;
    partition_cache_refresh(&l->partitions, l->broker->replicas);
}

const struct image *broker_image(struct broker *b)
{
    mutex_lock(&b->image_lock);
    const struct image *image = b->image != NULL ? image_ref(b->image) : NULL;
    mutex_unlock(&b->image_lock);
    return image;
}

void broker_publish(struct broker *b, const struct image *image, struct image_delta *delta,
                    struct stall_guard *guard)
{
    // Partitions first: a loop that sees a partition in its image finds it.
    if (!replica_manager_apply(b->replicas, image, delta, guard)) {
        return;
    }
    mutex_lock(&b->image_lock);
    const struct image *old = b->image;
    b->image = image_ref(image);
    mutex_unlock(&b->image_lock);
    image_unref(old);
    for (unsigned i = 0; i < b->loops_count; i++) {
        if (!atomic_exchange(&b->loops[i].image_task_posted, true)) {
            node_loop_queue(b->loops[i].requests.loop, &b->loops[i].image_task);
        }
        if (!image_delta_is_empty(delta)) {
            node_loop_wake(b->loops[i].requests.loop);
        }
    }
}

static void flush_appends(struct broker_loop *l)
{
    data_plane_flush(l->data);
}

static void fill_env(struct broker *b)
{
    struct broker_env *env = &b->env;
    env->broker = b;
    env->node = b->node;
    env->vfs = b->vfs;
    env->log = b->log;
    env->store = b->store;
    env->settings = &b->settings;
    env->config = b->config;
    env->producers_budget = b->budget[BUDGET_PRODUCERS];
    env->tails_budget = b->budget[BUDGET_REQUESTS];
    env->loops_count = b->loops_count;
    env->recovery_threads = b->threads.recovery_threads;
}

int broker_init(struct broker *b, struct node_loop *const *loops, unsigned loops_count, struct errmsg *msg)
{
    MUST(loops_count > 0);
    b->magic = BROKER_MAGIC;
    b->started = node_clock(b->node);
    atomic_store(&b->epoch, -1);
    mutex_init(&b->image_lock, LOCK_IMAGE);
    b->image = image_empty();
    b->pool_stats = pool_create(b->node, POOL_STATS);
    b->loops_count = loops_count;
    b->loops = mem_calloc(loops_count, sizeof *b->loops);
    for (unsigned i = 0; i < loops_count; i++) {
        struct broker_loop *l = &b->loops[i];
        l->broker = b;
        l->index = i;
        l->image = image_ref(b->image);
        partition_cache_init(&l->partitions);
        l->image_task.run = take_image;
        l->requests.loop = loops[i];
        l->data = data_plane_create(l); // its hook makes replies: before the one that sends them
        request_loop_init(&l->requests, loops[i], l, b->log);
        l->requests.image = &l->image;
        l->requests.flush_appends = flush_appends;
    }
    b->sessions = fetch_sessions_create(b->settings.fetch_sessions_max);
    fetch_sessions_set_budget(b->sessions, b->budget[BUDGET_SESSIONS]);
    fill_env(b);
    return replica_manager_open(&b->env, &b->replicas, msg);
}

void broker_fini(struct broker *b)
{
    MUST(b->magic == BROKER_MAGIC);
    b->env.ops = NULL; // the loops have ended, so a directory that fails now cannot be reported
    struct errmsg why = {""};
    if (b->replicas != NULL && replica_manager_close(b->replicas, atomic_load(&b->epoch), &why) != 0) {
        log_error(b->log, "log", "the logs could not be closed cleanly", "reason=%s", why.text);
    }
    fetch_sessions_destroy(b->sessions);
    for (unsigned i = 0; i < b->loops_count; i++) {
        partition_cache_fini(&b->loops[i].partitions);
        data_plane_destroy(b->loops[i].data);
        request_loop_fini(&b->loops[i].requests);
        image_unref(b->loops[i].image);
    }
    mem_free(b->loops);
    image_unref(b->image);
    mutex_fini(&b->image_lock);
    b->magic = 0;
}
