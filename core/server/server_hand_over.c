// SPDX-License-Identifier: Apache-2.0
// Takes the leaders of a stopping broker one step through their hand-over (core/replica_rules/hand_over.h).
#include "core/base/mem.h"
#include "core/metadata/release.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/server_priv.h"

static void step(void *data, struct partition *p)
{
    partition_prepare_stop(p, data);
}

// Once the controller has fenced the broker or begun its shutdown, it moves the leaders in any case.
static void review(struct node_job *job)
{
    struct server *s = LIST_ENTRY(job, struct server, stop_job);
    const struct image *image = broker_image(&s->broker);
    bool is_active = image && image_broker_active(image_broker(image, s->config->id));
    s->stop_review->may_disqualify = is_active && !cluster_runs_kafka(image);
    image_unref(image);
    if (is_active)
        replica_manager_each(s->broker.replicas, step, s->stop_review);
}

static void review_cb(struct node_job *job)
{
    struct server *s = LIST_ENTRY(job, struct server, stop_job);
    const struct stop_review *r = s->stop_review;
    if (r->alone > 0)
        log_warn(
            s->log, "lifecycle",
            "no other replica has all records that were written with acks=1, so partitions will wait for "
            "this broker",
            "partitions=%u", r->alone);
    if (r->at_risk > 0 && r->progress == STOP_PROGRESS_DONE)
        log_warn(s->log, "lifecycle", "records that were written with acks=1 may be lost with this stop",
                 "partitions=%u", r->at_risk);
    if (s->lifecycle)
        broker_lifecycle_leaders_reviewed(s->lifecycle, r->progress);
}

void server_review_leaders(void *server, int64_t waited_ms)
{
    struct server *s = server;
    if (!s->stop_review)
        s->stop_review = mem_alloc(sizeof *s->stop_review);
    *s->stop_review = (struct stop_review){.waited_ms = waited_ms};
    s->stop_job = (struct node_job){.work = review, .done = review_cb, .loop = s->broker_loop};
    node_pool_run(s->broker.pool_short, &s->stop_job);
}
