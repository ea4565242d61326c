// SPDX-License-Identifier: Apache-2.0
// The tables of connected clients, and of a topic's writers and readers. They name users and their
// addresses, so the viewer needs the same right as for DescribeClients.
#include "core/console/table.h"
#include "core/console/viewer.h"
#include "core/protocol/client_tally.h"

static void add_report(struct table *t, const struct report *r, enum client_role role,
                       struct client_tally *tally)
{
    client_report report;
    struct kp_reader reader;
    kp_reader_init(&reader, r->stats.clients, t->arena, NULL);
    if (r->stats.clients.len == 0 || kp_describe_clients_response_decode(&report, &reader, 0) != 0) {
        t->lacks_rows |= !r->broker->fenced;
        return;
    }
    t->lacks_rows |= role == CLIENT_READER && report.readers_count < 0;
    client_tally_add_report(tally, &report, role, t->topic);
}

// The connections between nodes are listed only for a single broker.
static void add_role(struct table *t, enum client_role role)
{
    const struct round *round = t->view->round;
    struct client_tally tally;
    client_tally_init(&tally, t->arena, SIZE_MAX);
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++)
        if (table_wants_broker(t, r->broker->id))
            add_report(t, r, role, &tally);
    client_report all = client_tally_finish(&tally);
    t->lacks_rows |= all.partial;
    for (const client_row *c = all.clients; c < all.clients + all.clients_count; c++) {
        if (c->node && t->broker < 0)
            continue;
        bool reads = role == CLIENT_READER;
        bool writes = !reads && !slice_is_null(c->topic);
        struct cell row[] = {cell_slice(c->client_id),
                             cell_slice(c->user),
                             cell_slice(c->host),
                             cell_slice(c->software.len > 0 ? c->software : SLICE_NULL),
                             cell_ids(c->brokers, c->brokers_count),
                             cell_number(c->connections),
                             cell_number(reads ? UNKNOWN : c->rate_in),
                             cell_number(writes ? UNKNOWN : c->rate_out),
                             cell_number(reads ? UNKNOWN : c->bytes_in),
                             cell_number(writes ? UNKNOWN : c->bytes_out),
                             cell_number(reads ? UNKNOWN : c->records),
                             cell_number(c->age_ms),
                             cell_number(c->idle_ms),
                             cell_bool(c->node),
                             cell_bool(c->throttled),
                             cell_number(c->throttle_ms)};
        TABLE_ADD(t, (!c->node && c->connections > 0) + c->throttled, row);
    }
}

static void fill_clients(struct table *t)
{
    add_role(t, CLIENT_WRITER);
}

static void fill_readers(struct table *t)
{
    add_role(t, CLIENT_READER);
}

#define COLUMNS                                                                                              \
    "client_id", "user", "host", "software", "brokers", "connections", "bytes_in", "bytes_out", "total_in",  \
        "total_out", "records", "age_ms", "idle_ms", "node", "throttled", "throttle_ms"
static const struct table_type table_clients = {fill_clients, {COLUMNS}, SOURCE_METADATA};
static const struct table_type table_readers = {fill_readers, {COLUMNS}, SOURCE_METADATA};

void clients_serve(struct monitor *m, struct http_call *call)
{
    if (viewer_may_describe(m, call, false))
        table_serve(&table_clients, view_of(m), call);
}

void readers_serve(struct monitor *m, struct http_call *call)
{
    if (viewer_may_describe(m, call, false))
        table_serve(&table_readers, view_of(m), call);
}
