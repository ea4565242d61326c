// SPDX-License-Identifier: Apache-2.0
// The tables of connected clients, and of a topic's writers and readers. They name users and their
// addresses, so the viewer needs the same rights as for DescribeClients.
#include "core/console/table.h"
#include "core/console/viewer.h"
#include "core/protocol/client_listing.h"
#include "core/security/authorize.h"

#define REFUSED_MS 60000 // for which a refusal puts its client at the top

static bool may_see(const struct request_context *viewer, struct slice topic)
{
    return slice_is_null(topic) || authorize_quiet(viewer, ACL_DESCRIBE, ACL_TOPIC, topic);
}

// Those in trouble come first.
static int64_t urgency_of(const client_row *c)
{
    bool refused = !c->node && c->refusals > 0 && c->last_error_age_ms < REFUSED_MS;
    return (!c->node && c->connections > 0) + c->throttled + (refused ? 2 : 0);
}

static void add_report(struct table *t, const struct report *r, enum client_role role,
                       struct client_tally *tally)
{
    const client_report *report = t->view->clients[r - t->view->round->reports];
    if (!report) {
        t->lacks_rows |= !r->broker->fenced;
        return;
    }
    client_tally_add_report(tally, report, role, t->topic);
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
        if (!client_is_listed(c) || (c->node && t->broker < 0))
            continue;
        bool reads = role == CLIENT_READER;
        bool writes = !reads && !slice_is_null(c->topic);
        struct client_figures f = client_figures_of(c);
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
                             cell_number(c->throttle_ms),
                             cell_fraction(f.request_rate),
                             cell_fraction(f.batch_records),
                             cell_number(reads ? UNKNOWN : f.latency_us),
                             cell_number(f.refusals),
                             cell_text(f.error),
                             cell_text(f.error_api),
                             cell_slice(may_see(t->data, f.error_topic) ? f.error_topic : SLICE_NULL),
                             cell_number(f.error_age_ms)};
        TABLE_ADD(t, urgency_of(c), row);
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
        "total_out", "records", "age_ms", "idle_ms", "node", "throttled", "throttle_ms", "request_rate",     \
        "batch_records", "latency_us", "refusals", "last_error", "last_error_api", "last_error_topic",       \
        "last_error_age_ms"
static const struct table_type table_clients = {fill_clients, {COLUMNS}, SOURCE_METADATA};
static const struct table_type table_readers = {fill_readers, {COLUMNS}, SOURCE_METADATA};

static void serve(const struct table_type *type, struct monitor *m, struct http_call *call)
{
    struct request_context viewer;
    if (!viewer_may_describe(m, call, false) || !viewer_identify(m, call, &viewer))
        return;
    if (may_see(&viewer, slice_str(http_parameter(call, "topic", NULL))))
        table_serve_data(type, view_of(m), call, &viewer);
    else
        reply_error(call, 403, "denied", "This needs the right Describe on the topic.");
}

void clients_serve(struct monitor *m, struct http_call *call)
{
    serve(&table_clients, m, call);
}

void readers_serve(struct monitor *m, struct http_call *call)
{
    serve(&table_readers, m, call);
}
