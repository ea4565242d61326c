// SPDX-License-Identifier: Apache-2.0
// Visits the data loops in turn, and adds up their clients.
#include "core/server/health/client_census.h"

#include "core/config/server_config.h"
#include "core/server/request/client_usage.h"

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
