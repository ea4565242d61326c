// SPDX-License-Identifier: Apache-2.0
// Queues a loop's deferred batches by partition, appends them on a pool and continues their operations.
#include "core/server/broker/deferred_append.h"

#include "core/base/mem.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/append_queue.h"

#define REVIEW_MS 50 // between two looks at the deadlines and the leadership; few jobs last that long

struct deferred_appends {
    struct node_job job;         // appends the running batches
    struct node_timer review;    // runs while there are batches
    struct list_node link;       // in the plane's `unstarted` while it has no job
    struct data_plane *plane;    // whose
    struct partition *partition; // one reference
    struct append_queue batches;
    int err; // of partition_append
};

static uint64_t key_of(const struct partition *p)
{
    return (uint64_t)(uintptr_t)p;
}

static void append_work(struct node_job *j)
{
    struct deferred_appends *q = LIST_ENTRY(j, struct deferred_appends, job);
    struct wake_list wl = {.count = 0};
    q->err = partition_append(q->partition, &q->batches.rest, node_wall(q->plane->loop->broker->node), &wl);
    wake_list_send(&wl);
}

static void start(struct deferred_appends *q)
{
    q->batches.running = q->batches.rest = q->batches.queued;
    q->batches.queued = NULL;
    q->batches.last = &q->batches.queued;
    node_timer_start(q->job.loop, &q->review, REVIEW_MS);
    node_pool_run(partition_files_pool(q->partition), &q->job);
}

static void finish_entries(struct append_entry *e, const struct append_entry *end)
{
    for (struct append_entry *next; e != end; e = next) {
        next = e->next; // the operation may free its entries
        if (--e->op->deferred_count == 0)
            e->op->appended(e->op);
    }
}

static void review_cb(struct node_timer *t)
{
    struct deferred_appends *q = LIST_ENTRY(t, struct deferred_appends, review);
    struct append_entry *withdrawn = append_queue_withdraw(&q->batches, q->partition, node_now(q->job.loop));
    if (q->batches.running || q->batches.queued)
        node_timer_start(q->job.loop, t, REVIEW_MS);
    finish_entries(withdrawn, NULL);
}

// What was queued meanwhile is appended here if it can be, or a busy partition would never leave the pool.
static void append_done(struct node_job *j)
{
    struct deferred_appends *q = LIST_ENTRY(j, struct deferred_appends, job);
    struct append_entry *ran = q->batches.running, *queued = q->batches.queued;
    struct wake_list wl = {.count = 0};
    int err =
        queued ? partition_try_append(q->partition, &q->batches.queued, data_plane_wall(q->plane), &wl) : 0;
    wake_list_send(&wl);
    if (q->err == ERR_NOSPACE || err == ERR_NOSPACE)
        data_plane_tell_full(q->plane, q->partition);
    const struct append_entry *rest = q->batches.queued;
    if (rest) {
        start(q);
    } else {
        node_timer_stop(j->loop, &q->review);
        (void)hmap_remove_u64(&q->plane->deferred, key_of(q->partition));
        partition_unref(q->partition);
        mem_free(q);
    }
    finish_entries(ran, NULL);
    finish_entries(queued, rest);
}

static struct deferred_appends *queue_new(struct data_plane *d, struct partition *p)
{
    struct deferred_appends *q = mem_zalloc(sizeof *q);
    q->job = (struct node_job){.work = append_work, .done = append_done, .loop = d->loop->requests.loop};
    q->review.fire = review_cb;
    q->plane = d;
    q->partition = partition_ref(p);
    q->batches.last = &q->batches.queued;
    (void)hmap_put_u64(&d->deferred, key_of(p), q);
    list_add_tail(&d->unstarted, &q->link);
    return q;
}

int deferred_appends_try(struct data_plane *d, struct partition *p, struct append_entry *first,
                         struct wake_list *wl)
{
    struct deferred_appends *q = hmap_count(&d->deferred) > 0 ? hmap_get_u64(&d->deferred, key_of(p)) : NULL;
    int err = q ? 0 : partition_try_append(p, &first, data_plane_wall(d), wl);
    // All earlier batches were withdrawn from a job that hangs, so these are probably refused too.
    if (q && !node_timer_running(&q->review))
        node_timer_start(q->job.loop, &q->review, 0);
    if (first && !q)
        q = queue_new(d, p);
    for (struct append_entry *e = first; e; e = e->next) {
        e->deferred = true;
        e->op->deferred_count++;
        *q->batches.last = e;
        q->batches.last = &e->next;
    }
    return err;
}

void deferred_appends_start(struct data_plane *d)
{
    for (struct list_node *n; (n = list_pop(&d->unstarted)) != NULL;)
        start(LIST_ENTRY(n, struct deferred_appends, link));
}
