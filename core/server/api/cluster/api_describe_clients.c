// SPDX-License-Identifier: Apache-2.0
// DescribeClients (Kraft only): who is connected to this broker, and who writes to or fetches which topic.
#include "core/base/mem.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/health/stats_limit.h"
#include "core/server/health/client_census.h"

#define IN_PROGRESS_MAX 8 // each may hold CENSUS_ROWS_MAX rows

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
