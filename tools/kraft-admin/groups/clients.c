// SPDX-License-Identifier: Apache-2.0
// kraft-admin clients list: the clients of all brokers, or those that write to a topic or fetch it.
#include "core/protocol/activity.h"
#include "core/protocol/client_listing.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "tools/kraft-admin/security/acls.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/text/units.h"

// A broker that fails is named, and the others are still listed.
static int take_report(struct admin *a, const struct kclient_node_call *call, client_report *out)
{
    broker_id id = call->node;
    int err = admin_answer(a, call, out);
    if (err == ERR_UNSUPPORTED)
        return admin_refused(a, "broker %d cannot list its clients; that needs Kraft", id);
    if (err != 0)
        return admin_refused(a, "broker %d: %s", id, a->err.text);
    if (out->error_code != KE_NONE)
        return admin_refusal(a, slice_str(arena_printf(&a->arena, "broker %d", id)), out->error_code,
                             SLICE_NULL);
    return ADMIN_OK;
}

static void add_report(struct client_tally tallies[CLIENT_ROLES], const client_report *r, const char *topic)
{
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        client_tally_add_report(&tallies[role], r, role, slice_str(topic));
}

static int collect(struct admin *a, const struct kp_metadata_response *m, const char *topic,
                   client_report all[CLIENT_ROLES])
{
    int status = ADMIN_OK;
    const struct kp_describe_clients_request request = {.topic = slice_str(topic)};
    struct client_tally tallies[CLIENT_ROLES];
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        client_tally_init(&tallies[role], &a->arena, SIZE_MAX);
    client_report report;
    for (const struct kclient_node_call *call =
             admin_ask_listed(a, ADMIN_NEEDED, m, KP_API_DESCRIBE_CLIENTS, &request);
         call; call = call->next) {
        if (take_report(a, call, &report) != ADMIN_OK)
            status = ADMIN_REFUSED;
        else
            add_report(tallies, &report, topic);
    }
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        all[role] = client_tally_finish(&tallies[role]);
    return status;
}

static json_t *error_text(const struct client_figures *f)
{
    return json_sprintf("%s (%s%s" SLICE_FMT ", %s ago)", f->error, f->error_api ? f->error_api : "request",
                        f->error_topic.len > 0 ? " " : "", SLICE_ARG(f->error_topic),
                        units_duration(f->error_age_ms).text);
}

static void show_figures(const client_row *c, enum client_role role, json_t *row)
{
    struct client_figures f = client_figures_of(c);
    double latency_us = role == CLIENT_READER ? -1 : (double)f.latency_us;
    json_object_update_new(
        row,
        json_pack("{s:o, s:o, s:o, s:o, s:s?, s:s?, s:o, s:o}", "request_rate", activity_json(f.request_rate),
                  "batch_records", activity_json(f.batch_records), "latency_us", activity_json(latency_us),
                  "refusals", activity_json((double)f.refusals), "last_error", f.error, "last_error_api",
                  f.error_api, "last_error_topic", admin_text(f.error_topic), "last_error_age_ms",
                  activity_json((double)f.error_age_ms)));
    if (latency_us >= 0)
        json_object_set_new(
            row, "latency",
            json_sprintf("%.*f ms", latency_us < 1e3 ? 2 : latency_us < 1e4, latency_us / 1000));
    if (f.error)
        json_object_set_new(row, "error", error_text(&f));
}

// A client that was denied a topic's metadata has not shown what it wants with it.
static const char *role_of(const client_row *c, enum client_role role)
{
    return c->writes == 0 && c->refusals > 0 && c->last_error_api == KP_API_METADATA ? "unknown"
                                                                                     : client_role_name(role);
}

static json_t *row_json(const client_row *c, enum client_role role)
{
    json_t *row =
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I}", "client_id",
                  admin_text(c->client_id), "user", admin_text(c->user), "host", admin_text(c->host),
                  "software", admin_text(c->software), "brokers",
                  admin_numbers_json(c->brokers, c->brokers_count), "connections", (json_int_t)c->connections,
                  "bytes_in", (json_int_t)c->rate_in, "total_in", (json_int_t)c->bytes_in, "records",
                  (json_int_t)c->records, "age_ms", (json_int_t)c->age_ms, "idle_ms", (json_int_t)c->idle_ms);
    json_object_update_new(row, json_pack("{s:I, s:I, s:b, s:I}", "bytes_out", (json_int_t)c->rate_out,
                                          "total_out", (json_int_t)c->bytes_out, "throttled", c->throttled,
                                          "throttle_ms", (json_int_t)c->throttle_ms));
    if (slice_is_null(c->topic))
        json_object_set_new(row, "node", json_boolean(c->node));
    else
        json_object_set_new(row, "role", json_string(role_of(c, role)));
    if (role == CLIENT_READER) // a broker does not count the records that it sends
        json_object_set_new(row, "records", json_null());
    show_figures(c, role, row);
    json_object_set_new(row, "idle", json_string(units_duration(c->idle_ms).text));
    json_object_set_new(row, "rate", json_integer(role == CLIENT_READER ? c->rate_out : c->rate_in));
    json_object_set_new(row, "total", json_integer(role == CLIENT_READER ? c->bytes_out : c->bytes_in));
    if (c->throttle_ms > 0)
        json_object_set_new(row, "pauses",
                            json_sprintf("%s, %s in all", c->throttled ? "now" : "earlier",
                                         units_period(c->throttle_ms).text));
    return row;
}

// JSON leaves out the fields that only the table needs, once --sort has used them.
static int print_rows(struct admin *a, json_t *rows, const struct view *view)
{
    static const char *const cells[] = {"latency", "error", "idle", "rate", "total", "pauses"};
    if (!a->json)
        return admin_print(a, rows, view);
    view_sort(view, rows);
    for (size_t i = 0; i < json_array_size(rows); i++)
        for (size_t k = 0; k < sizeof cells / sizeof *cells; k++)
            json_object_del(json_array_get(rows, i), cells[k]);
    return admin_print_json(rows);
}

static int clients_list(struct admin *a)
{
    static const struct view clients = {.empty = "no clients",
                                        .columns = {{"CLIENT", "{client_id|-}"},
                                                    {TABLE_MINOR "USER", "{user}"},
                                                    {TABLE_VITAL "HOST", "{host}"},
                                                    {TABLE_MINOR "SOFTWARE", "{software|-}"},
                                                    {TABLE_MINOR "BROKERS", "{brokers}"},
                                                    {"IN/S", "{bytes_in/size}"},
                                                    {"OUT/S", "{bytes_out/size}"},
                                                    {TABLE_MINOR "TOTAL-IN", "{total_in/size}"},
                                                    {TABLE_MINOR "TOTAL-OUT", "{total_out/size}"},
                                                    {TABLE_MINOR "IDLE", "{idle}"},
                                                    {"THROTTLED", "{pauses|-}"},
                                                    {"LATENCY", "{latency|-}"},
                                                    {"REFUSED", "{refusals|unknown}"},
                                                    {"LAST-ERROR", "{error|-}"},
                                                    {"REQ/S", "{request_rate|unknown}"},
                                                    {"REC/BATCH", "{batch_records|-}"}}};
    static const struct view of_topic = {.empty = "no client writes to this topic or fetches it",
                                         .columns = {{"CLIENT", "{client_id|-}"},
                                                     {"ROLE", "{role}"},
                                                     {TABLE_MINOR "USER", "{user}"},
                                                     {TABLE_VITAL "HOST", "{host}"},
                                                     {TABLE_MINOR "SOFTWARE", "{software|-}"},
                                                     {TABLE_MINOR "CONNECTIONS", "{connections}"},
                                                     {"BYTES/S", "{rate/size}"},
                                                     {TABLE_MINOR "TOTAL", "{total/size}"},
                                                     {TABLE_MINOR "RECORDS", "{records|-}"},
                                                     {TABLE_MINOR "IDLE", "{idle}"},
                                                     {"THROTTLED", "{pauses|-}"},
                                                     {"LATENCY", "{latency|-}"},
                                                     {"REFUSED", "{refusals|unknown}"},
                                                     {"LAST-ERROR", "{error|-}"},
                                                     {"REQ/S", "{request_rate|unknown}"},
                                                     {"REC/BATCH", "{batch_records|-}"}}};
    const char *topic = args_value(&a->args, "topic");
    if (args_flag(&a->args, "without-acl"))
        return acls_list_clients_without(a, topic);
    struct kp_metadata_response m;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, topic, &m));
    if (status != ADMIN_OK)
        return status;
    int err = kclient_refresh(a->client, &a->err);
    if (err != 0)
        return admin_failed(a, err);
    client_report all[CLIENT_ROLES];
    status = collect(a, &m, topic, all);
    json_t *rows = json_array();
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        for (const client_row *c = all[role].clients; c < all[role].clients + all[role].clients_count; c++)
            if (client_is_listed(c) && (!c->node || args_flag(&a->args, "nodes")))
                json_array_append_new(rows, row_json(c, role));
    admin_sort(rows, "host");
    admin_sort(rows, "client_id");
    if (status == ADMIN_OK || json_array_size(rows) > 0 || a->json)
        (void)print_rows(a, rows, topic ? &of_topic : &clients);
    else
        json_decref(rows);
    bool partial = all[CLIENT_WRITER].partial || all[CLIENT_READER].partial;
    return partial ? admin_refused(a, "the list is incomplete: a broker has too many clients or topics")
                   : status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "list the clients that write to this topic or fetch it"},
    {"nodes", NULL, "also list the connections between nodes"},
    {"without-acl", NULL,
     "list the rights that clients and nodes have used, and that only allow.everyone.if.no.acl.found gives "
     "them"},
    {0},
};

const struct admin_verb clients_verbs[] = {
    {{.name = "clients list",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "list connected clients, or the writers and readers of a topic",
      .options = options,
      .details = "Connections with the same client id, user, host and software share a line. Rates cover the "
                 "last 10 to 15 seconds. LATENCY is the mean time that a broker takes to answer a write, and "
                 "REFUSED counts the requests that met an error. Refused clients, and those of a topic, stay "
                 "listed for ten minutes after they leave. Exits with 1 if a broker does not answer.",
      .example = "kraft-admin clients list\nkraft-admin clients list --topic orders\n"
                 "kraft-admin clients list --without-acl"},
     clients_list},
    {.run = NULL},
};
