// SPDX-License-Identifier: Apache-2.0
// DescribeMirrors (Kraft only): the mirrors, and the progress of the partitions that this broker leads.
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/gen/describe_mirrors_request.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/server/api/api.h"
#include "core/server/broker/preload.h"
#include "core/server/mirror/mirror_service.h"

#define PARTITION_BYTES 320 // that the answer needs for one partition

struct description {
    struct node_task task; // to the service's loop and back
    struct request *rq;
    struct mirror_service *service;
    const struct image *image; // one reference
    struct slice name;
    struct kp_describe_mirrors_response out;
};

static void reply_cb(struct node_task *t)
{
    struct description *d = LIST_ENTRY(t, struct description, task);
    const struct image *image = d->image; // the reply frees `d`
    REQUEST_REPLY(d->rq, describe_mirrors_response, &d->out);
    image_unref(image);
}

static void describe_cb(struct node_task *t)
{
    struct description *d = LIST_ENTRY(t, struct description, task);
    mirror_service_describe(d->service, d->image, d->name, &d->rq->arena, &d->out);
    t->run = reply_cb;
    node_loop_post(d->rq->loop->loop, t);
}

// The cut of a partition that waits depends on its open transactions, which only a loaded log knows.
static bool defers_for_waiting_logs(struct request *rq, const struct image *image)
{
    struct preload logs = {.rq = rq};
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t)) != NULL;) {
        if (!mirrored_topic_of(image, topic_id(t), &origin) || origin.promoted)
            continue;
        for (partition_id i = 0; i < origin.adopted; i++)
            if (mirrored_partition_of(image, topic_id(t), &origin, i).mode == MIRROR_MODE_WAITING)
                preload_add(&logs, request_partition(rq, topic_id(t), i));
    }
    return preload_defer(&logs);
}

void api_describe_mirrors(struct request *rq)
{
    const struct kp_describe_mirrors_request *in = REQUEST_DECODE(rq, describe_mirrors_request);
    const struct image *image = request_image(rq);
    bool any = mirror_count(image) > 0;
    if (!in || (any && defers_for_waiting_logs(rq, image)) ||
        !request_has_room(rq, any ? (size_t)image_partition_count(image) : 0, PARTITION_BYTES))
        return;
    struct description *d = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct description){.task.run = describe_cb,
                              .rq = rq,
                              .service = request_broker(rq)->mirrors,
                              .image = image_ref(image),
                              .name = arena_dup_slice(&rq->arena, in->name)};
    node_loop_post(mirror_service_loop(d->service), &d->task);
}
