// SPDX-License-Identifier: Apache-2.0
// DescribeClients (Kraft only): who is connected to this broker, who writes to or fetches which topic, and
// how busy that keeps the broker and its partitions.
#include "core/base/mem.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "core/protocol/gen/errors.h"
#include "core/metadata/image.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/health/stats_limit.h"
#include "core/server/health/client_census.h"

#define IN_PROGRESS_MAX 8 // each may hold CENSUS_ROWS_MAX rows

struct description {
    struct client_census census;
    struct request *rq;
    struct arena arena;
    struct node_job job;
};

static bool may_see(const struct request *rq, struct slice topic)
{
    return topic.len == 0 || authorize_quiet(rq->ctx, ACL_DESCRIBE, ACL_TOPIC, topic);
}

// Returns how many rows are left.
static int32_t screen_rows(const struct request *rq, client_row *rows, int32_t count)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < count; i++) {
        if (!may_see(rq, rows[i].last_error_topic))
            rows[i].last_error_topic = SLICE_LIT("");
        if (may_see(rq, rows[i].topic))
            rows[kept++] = rows[i];
    }
    return kept;
}

static void screen(const struct request *rq, client_report *r)
{
    r->clients_count = screen_rows(rq, r->clients, r->clients_count);
    r->readers_count = screen_rows(rq, r->readers, r->readers_count);
    int32_t kept = 0;
    for (int32_t i = 0; i < r->partitions_count; i++) {
        const struct image_topic *t = image_topic(request_image(rq), r->partitions[i].topic_id);
        if (t && may_see(rq, topic_name(t)))
            r->partitions[kept++] = r->partitions[i];
    }
    r->partitions_count = kept;
}

static void reply_cb(struct request *rq)
{
    struct description *d = rq->state;
    broker_stats_end(d->census.broker);
    screen(rq, &d->census.report);
    REQUEST_REPLY(rq, describe_clients_response, &d->census.report);
    arena_fini(&d->arena);
    mem_free(d);
}

static void measure(struct node_job *j)
{
    client_census_add_activity(&LIST_ENTRY(j, struct description, job)->census);
}

static void measure_cb(struct node_job *j)
{
    reply_cb(LIST_ENTRY(j, struct description, job)->rq);
}

static void counted_cb(struct client_census *c)
{
    struct description *d = LIST_ENTRY(c, struct description, census);
    if (c->only_load)
        node_pool_run(c->broker->pool_stats, &d->job);
    else
        request_post(d->rq, reply_cb);
}

void api_describe_clients(struct request *rq)
{
    struct broker *b = request_broker(rq);
    const struct kp_describe_clients_request *in = REQUEST_DECODE(rq, describe_clients_request);
    if (!in)
        return;
    if (!broker_stats_begin(b, IN_PROGRESS_MAX)) {
        REQUEST_REPLY(rq, describe_clients_response, &(client_report){.error_code = KE_BROKER_NOT_AVAILABLE});
        return;
    }
    struct description *d = rq->state = mem_alloc(sizeof *d);
    *d = (struct description){.census = {.broker = b,
                                         .arena = &d->arena,
                                         .topic = in->topic,
                                         .only_load = in->activity,
                                         .done = counted_cb},
                              .job = {.work = measure, .done = measure_cb, .loop = rq->loop->loop},
                              .rq = rq};
    arena_init(&d->arena);
    client_census_start(&d->census);
}
