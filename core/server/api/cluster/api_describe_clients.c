// SPDX-License-Identifier: Apache-2.0
// DescribeClients (Kraft only): who is connected to this broker, and who writes to which topic.
#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/api/stats_limit.h"
#include "core/server/api/cluster/client_census.h"
#include "core/server/request/client_usage.h"

#define IN_PROGRESS_MAX 8 // each may hold CENSUS_ROWS_MAX rows

static void visit_cb(struct node_task *t)
{
    struct client_census *c = LIST_ENTRY(t, struct client_census, visit);
    struct broker *b = c->broker;
    struct usage_query query = {b->settings.id, b->config->inter_broker_listener, c->topic};
    client_usage_tally(&b->loops[c->visited].requests, &query, &c->tally);
    if (++c->visited < b->loops_count) {
        node_loop_post(b->loops[c->visited].requests.loop, t);
        return;
    }
    c->report = client_tally_finish(&c->tally);
    c->done(c);
}

void client_census_start(struct client_census *c)
{
    client_tally_init(&c->tally, c->arena, CENSUS_ROWS_MAX);
    c->visit.run = visit_cb;
    node_loop_post(c->broker->loops->requests.loop, &c->visit);
}

struct description {
    struct client_census census;
    struct request *rq;
    struct arena arena;
};

static void reply_cb(struct request *rq)
{
    struct description *d = rq->state;
    broker_stats_end(d->census.broker);
    REQUEST_REPLY(rq, describe_clients_response, &d->census.report);
    arena_fini(&d->arena);
    mem_free(d);
}

static void counted_cb(struct client_census *c)
{
    request_post(LIST_ENTRY(c, struct description, census)->rq, reply_cb);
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
    *d = (struct description){
        .census = {.broker = b, .arena = &d->arena, .topic = in->topic, .done = counted_cb}, .rq = rq};
    arena_init(&d->arena);
    client_census_start(&d->census);
}
