// SPDX-License-Identifier: Apache-2.0
// Visits the replicas in turn, and acts on what a review of their files finds.
//
// A visit costs one or two lookups unless the directory has changed. A broker with up to 250 replicas
// notices a deletion within two seconds, and any other within a minute.
#include "core/server/upkeep/file_watch.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/replica_manager/replica_internal.h"

#define PAUSE_MS 2000
#define FEW_REPLICAS 250 // up to here a pass is one step
#define STEP_REPLICAS_MIN 50
#define PASS_STEPS_MAX 28

static void log_review(struct partition *p, const struct plog_review *review)
{
    bool is_news = review->files != PLOG_FILES_PRESENT && review->files != p->files;
    if ((review->restored == 0 && !is_news) || !damage_may_log(p->env))
        return;
    mutex_lock(&p->lock);
    const char *topic = p->log != NULL ? plog_topic(p->log) : "";
    if (review->restored > 0)
        log_warn(p->env->log, "log", "wrote back segments that were deleted while they were open",
                 "log=%s-%d segments=%u hint=\"free space with retention or kraft-admin topics trim\"", topic,
                 p->index, review->restored);
    if (is_news)
        log_error(p->env->log, "log", "files were deleted and cannot be written back",
                  "log=%s-%d reason=\"%s\"", topic, p->index, review->why.text);
    mutex_unlock(&p->lock);
}

enum plog_files file_watch_review(struct partition *p, struct errmsg *why)
{
    struct plog_owner owner = partition_log_owner(p);
    struct plog_review review;
    plog_review_files(&owner, &p->deleted_files, node_wall(p->env->node), &review);
    log_review(p, &review);
    p->files = review.files;
    if (review.restored > 0) // a file in a segment's place was set aside
        p->env->aside_changed = true;
    if (review.must_load)
        (void)partition_load(p);
    for (unsigned i = 0; i < review.lost_count; i++) {
        struct plog_check_args args = {
            .from = review.lost[i], .bound = review.lost[i] + 1, .max_bytes = 1, .spare_cache = true};
        struct plog_check_result unused;
        (void)partition_verify(p, &args, &unused, NULL);
    }
    if (review.files != PLOG_FILES_PRESENT)
        (void)err_set(why, ERR_NOTFOUND, "files were deleted and cannot be written back: %s",
                      review.why.text);
    return review.files;
}

struct listing {
    file_watch_each *each;
    void *data;
};

static void list_replica(void *data, struct partition *p)
{
    const struct listing *l = data;
    enum plog_files files = p->files;
    if (files != PLOG_FILES_PRESENT)
        l->each(l->data, p->topic_id, p->index, files);
}

void file_watch_list(struct replica_manager *m, file_watch_each *each, void *data)
{
    replica_manager_each(m, list_replica, &(struct listing){each, data});
}

static void plan_replica(void *data, struct partition *p)
{
    struct file_watch *w = data;
    if (w->left_count == w->left_cap) {
        w->left_cap = w->left_cap > 0 ? 2 * w->left_cap : 16;
        w->left = (struct partition **)mem_realloc((void *)w->left, w->left_cap * sizeof *w->left);
    }
    w->left[w->left_count++] = partition_ref(p);
}

static struct task_next step(struct task *t)
{
    struct file_watch *w = LIST_ENTRY(t, struct file_watch, task);
    if (w->left_count == 0) {
        replica_manager_each(w->manager, plan_replica, w);
        size_t share = w->left_count / PASS_STEPS_MAX + 1;
        size_t least = w->left_count <= FEW_REPLICAS ? FEW_REPLICAS : STEP_REPLICAS_MIN;
        w->step_replicas = share > least ? share : least;
    }
    for (size_t visits = 0; visits < w->step_replicas && w->left_count > 0; visits++) {
        struct partition *p = w->left[--w->left_count];
        struct plog_owner owner = partition_log_owner(p);
        if (p->files != PLOG_FILES_PRESENT || plog_needs_review(&owner, &p->deleted_files, w->opened))
            (void)file_watch_review(p, NULL);
        partition_unref(p);
    }
    return task_later(PAUSE_MS);
}

// No thread starts until the broker has a replica.
static struct task_next prepare(struct task *t)
{
    struct replica_manager *m = LIST_ENTRY(t, struct file_watch, task)->manager;
    mutex_lock(&m->lock);
    bool any = hmap_count(&m->topics) > 0;
    mutex_unlock(&m->lock);
    return any ? task_next(TASK_AGAIN) : task_later(PAUSE_MS);
}

void file_watch_init(struct file_watch *w, struct replica_manager *m, struct node_pool *pool)
{
    *w = (struct file_watch){.manager = m, .opened = node_wall(m->env->node)};
    task_class_init(&w->class, m->env->scheduler,
                    (struct task_class){.prepare = prepare, .step = step, .pool = pool});
}

void file_watch_start(struct file_watch *w)
{
    task_wake_after(&w->class, &w->task, PAUSE_MS);
}

void file_watch_fini(struct file_watch *w)
{
    while (w->left_count > 0)
        partition_unref(w->left[--w->left_count]);
    mem_free((void *)w->left);
}
