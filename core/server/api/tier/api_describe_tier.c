// SPDX-License-Identifier: Apache-2.0
// DescribeTier (Kraft only): this broker's object store and the tiered partitions that it leads.
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/health/stats_limit.h"
#include "core/server/health/tier_report.h"

#define IN_PROGRESS_MAX 16  // leaves room for the collections of the monitors
#define PARTITION_BYTES 320 // that the answer needs for one partition

struct description {
    struct node_job job;
    struct request *rq;
    struct broker *broker;
    const struct image *image; // one reference
    struct slice topic;
    tier_report out;
};

static void describe_work(struct node_job *j)
{
    struct description *d = LIST_ENTRY(j, struct description, job);
    d->out = tier_report_make(d->broker, d->image, d->topic, &d->rq->arena);
}

static void describe_done(struct node_job *j)
{
    struct description *d = LIST_ENTRY(j, struct description, job);
    const struct image *image = d->image; // the reply frees `d`
    broker_stats_end(d->broker);
    REQUEST_REPLY(d->rq, describe_tier_response, &d->out);
    image_unref(image);
}

void api_describe_tier(struct request *rq)
{
    struct broker *b = request_broker(rq);
    const struct kp_describe_tier_request *in = REQUEST_DECODE(rq, describe_tier_request);
    if (!in)
        return;
    size_t led = (size_t)image_set_count(request_image(rq), IMAGE_SET_LEADER, b->settings.id);
    struct description *d = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct description){.job = {.work = describe_work, .done = describe_done, .loop = rq->loop->loop},
                              .rq = rq,
                              .broker = b,
                              .topic = arena_dup_slice(&rq->arena, in->topic)};
    if (!request_has_room(rq, led, PARTITION_BYTES))
        return;
    if (!broker_stats_begin(b, IN_PROGRESS_MAX)) {
        REQUEST_REPLY(rq, describe_tier_response, &(tier_report){.error_code = KE_BROKER_NOT_AVAILABLE});
        return;
    }
    d->image = image_ref(request_image(rq));
    node_pool_run(b->pool_stats, &d->job);
}
