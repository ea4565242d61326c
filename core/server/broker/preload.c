// SPDX-License-Identifier: Apache-2.0
// Loads a request's logs on the pool and restarts the request.
#include "core/server/broker/preload.h"

#include "core/metadata/image.h"
#include "core/server/broker/broker.h"
#include "core/server/scheduler/fan_out.h"

struct preload_item {
    struct preload_item *next;   // list in the request's arena
    struct partition *partition; // one reference
};

struct preload_job {
    struct request *rq;             // for whom
    struct partition *partitions[]; // what to load; one reference each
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

static void load_one(void *data, size_t index)
{
    struct partition *p = ((struct preload_job *)data)->partitions[index];
    (void)partition_load(p); // the partition keeps the error for the handler
    partition_unref(p);
}

static void loaded_cb(void *data)
{
    request_restart(((struct preload_job *)data)->rq);
}

bool preload_defer(struct preload *l)
{
    if (l->first == NULL) {
        return false;
    }
    size_t count = 0;
    for (const struct preload_item *item = l->first; item != NULL; item = item->next) {
        count++;
    }
    struct preload_job *job = arena_alloc(&l->rq->arena, sizeof *job + count * sizeof(struct partition *));
    job->rq = l->rq;
    size_t at = 0;
    for (const struct preload_item *item = l->first; item != NULL; item = item->next) {
        job->partitions[at++] = item->partition;
    }
    request_suspend(l->rq);
    fan_out_run(&(struct fan_out){.pool = request_broker(l->rq)->pool_failover,
                                  .loop = l->rq->loop->loop,
                                  .count = count,
                                  .blocking = count,
                                  .step = load_one,
                                  .done = loaded_cb,
                                  .data = job});
    return true;
}
