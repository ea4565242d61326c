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
    client_usage_tally(&b->loops[c->visited].requests, &query, c->tallies);
    if (++c->visited < b->loops_count) {
        node_loop_post(b->loops[c->visited].requests.loop, t);
        return;
    }
    client_report readers = client_tally_finish(&c->tallies[CLIENT_READER]);
    c->report = client_tally_finish(&c->tallies[CLIENT_WRITER]);
    c->report.readers = readers.clients;
    c->report.readers_count = readers.clients_count;
    c->report.readers_partial = readers.partial;
    c->done(c);
}

void client_census_start(struct client_census *c)
{
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        client_tally_init(&c->tallies[role], c->arena, CENSUS_ROWS_MAX);
    c->visit.run = visit_cb;
    node_loop_post(c->broker->loops->requests.loop, &c->visit);
}
