// SPDX-License-Identifier: Apache-2.0
// Loads a request's logs on the pool and restarts the request.
#include "core/server/partition/preload.h"

#include "core/metadata/image.h"
#include "core/server/partition/broker.h"

struct preload_item {
    struct preload_item *next;   // list in the request's arena
    struct partition *partition; // one reference
};

struct preload_job {
    struct node_job job; // on the short pool
    struct preload list; // what to load, and for whom
};

void preload_add(struct preload *l, struct partition *p)
{
    if (p != NULL && partition_needs_load(p) && !l->rq->suspended) {
        struct preload_item *item = arena_alloc(&l->rq->arena, sizeof *item);
        *item = (struct preload_item){.next = l->first, .partition = partition_ref(p)};
        l->first = item;
    }
}

void preload_add_named(struct preload *l, struct slice topic, partition_id index)
{
    const struct image_topic *t = image_topic_named(request_image(l->rq), topic);
    if (t != NULL) {
        preload_add(l, request_partition(l->rq, topic_id(t), index));
    }
}

static void load_all(struct node_job *j)
{
    const struct preload_job *job = LIST_ENTRY(j, struct preload_job, job);
    for (const struct preload_item *item = job->list.first; item != NULL; item = item->next) {
        (void)partition_load(item->partition); // the partition keeps the error for the handler
        partition_unref(item->partition);
    }
}

static void load_all_cb(struct node_job *j)
{
    request_restart(LIST_ENTRY(j, struct preload_job, job)->list.rq);
}

bool preload_defer(struct preload *l)
{
    if (l->first == NULL) {
        return false;
    }
    struct preload_job *job = arena_alloc(&l->rq->arena, sizeof *job);
    *job = (struct preload_job){.job = {.work = load_all, .done = load_all_cb, .loop = l->rq->loop->loop},
                                .list = *l};
    request_suspend(l->rq);
    node_pool_run(request_broker(l->rq)->pool_short, &job->job);
    return true;
}
