// SPDX-License-Identifier: Apache-2.0
// The table of connected clients, or with a topic, of those that write to it. It names users and their
// addresses, so the viewer needs the same right as for DescribeClients.
#include "core/monitor/table.h"
#include "core/monitor/viewer.h"
#include "core/protocol/client_tally.h"

// The connections between nodes are listed only for a single broker.
static void add_report(struct table *t, const struct report *r, struct client_tally *tally)
{
    client_report report;
    struct kp_reader reader;
    kp_reader_init(&reader, r->stats.clients, t->arena, NULL);
    if (r->stats.clients.len == 0 || kp_describe_clients_response_decode(&report, &reader, 0) != 0) {
        t->lacks_rows |= !r->broker->fenced;
        return;
    }
    t->lacks_rows |= report.partial;
    for (int32_t i = 0; i < report.clients_count; i++) {
        const client_row *c = &report.clients[i];
        if (slice_equal(c->topic, t->topic) && (!c->node || t->broker >= 0))
            client_tally_add(tally, c);
    }
}

static void fill_clients(struct table *t)
{
    const struct round *round = t->view->round;
    struct client_tally tally;
    client_tally_init(&tally, t->arena, SIZE_MAX);
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++)
        if (table_wants_broker(t, r->broker->id))
            add_report(t, r, &tally);
    client_report all = client_tally_finish(&tally);
    for (const client_row *c = all.clients; c < all.clients + all.clients_count; c++) {
        bool writes = !slice_is_null(c->topic);
        struct cell row[] = {cell_slice(c->client_id),
                             cell_slice(c->user),
                             cell_slice(c->host),
                             cell_slice(c->software.len > 0 ? c->software : SLICE_NULL),
                             cell_ids(c->brokers, c->brokers_count),
                             cell_number(c->connections),
                             cell_number(c->rate_in),
                             cell_number(writes ? UNKNOWN : c->rate_out),
                             cell_number(c->bytes_in),
                             cell_number(writes ? UNKNOWN : c->bytes_out),
                             cell_number(c->records),
                             cell_number(c->age_ms),
                             cell_number(c->idle_ms),
                             cell_bool(c->node)};
        TABLE_ADD(t, !c->node && c->connections > 0, row);
    }
}

static const struct table_type table_clients = {fill_clients,
                                                {"client_id", "user", "host", "software", "brokers",
                                                 "connections", "bytes_in", "bytes_out", "total_in",
                                                 "total_out", "records", "age_ms", "idle_ms", "node"},
                                                SOURCE_METADATA};

void clients_serve(struct monitor *m, struct http_call *call)
{
    if (viewer_may_describe(m, call, false))
        table_serve(&table_clients, view_of(m), call);
}
