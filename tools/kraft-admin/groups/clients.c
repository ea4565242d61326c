// SPDX-License-Identifier: Apache-2.0
// kraft-admin clients list: the clients of all brokers, or those that write to a topic or fetch it.
#include "core/protocol/client_tally.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/text/units.h"

#define SAMPLE_MS 1000 // a broker's rates cover the time since it was last asked

// A broker that fails is named, and the others are still listed.
static int take_report(struct admin *a, const struct kclient_errand *e, client_report *out)
{
    broker_id id = e->node;
    int err = admin_answer(a, e, out);
    if (err == ERR_UNSUPPORTED)
        return admin_refused(a, "broker %d cannot list its clients; that needs Kraft 0.3.0", id);
    if (err != 0)
        return admin_refused(a, "broker %d: %s", id, a->err.text);
    if (out->error_code != KE_NONE)
        return admin_refusal(a, slice_str(arena_printf(&a->arena, "broker %d", id)), out->error_code,
                             SLICE_NULL);
    return ADMIN_OK;
}

static int collect(struct admin *a, const struct kp_metadata_response *m, const char *topic,
                   client_report all[CLIENT_ROLES])
{
    int status = ADMIN_OK;
    const struct kp_describe_clients_request request = {.topic = slice_str(topic)};
    struct kclient_errands errands = {.arena = &a->arena};
    client_report report;
    for (const struct kclient_errand *e = admin_ask_listed(a, m, KP_API_DESCRIBE_CLIENTS, &request); e;
         e = e->next) {
        if (take_report(a, e, &report) == ADMIN_OK)
            (void)kclient_errands_add(&errands, e->node, KP_API_DESCRIBE_CLIENTS, &request);
        else
            status = ADMIN_REFUSED;
    }
    sleep_ms(SAMPLE_MS);
    struct client_tally tallies[CLIENT_ROLES];
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        client_tally_init(&tallies[role], &a->arena, SIZE_MAX);
    for (const struct kclient_errand *e = kclient_errands_run(a->client, &errands); e; e = e->next) {
        if (take_report(a, e, &report) != ADMIN_OK) {
            status = ADMIN_REFUSED;
            continue;
        }
        if (report.readers_count < 0)
            (void)admin_refused(
                a, "warning: broker %d does not tell who fetches or is throttled; that needs Kraft 0.5.0",
                e->node);
        for (enum client_role role = 0; role < CLIENT_ROLES; role++)
            client_tally_add_report(&tallies[role], &report, role, slice_str(topic));
    }
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        all[role] = client_tally_finish(&tallies[role]);
    return status;
}

static json_t *row_json(const struct admin *a, const client_row *c, enum client_role role)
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
        json_object_set_new(row, "role", json_string(client_role_name(role)));
    if (role == CLIENT_READER) // a broker does not count the records that it sends
        json_object_set_new(row, "records", json_null());
    if (a->json)
        return row;
    json_object_set_new(row, "idle", json_string(units_duration(c->idle_ms).text));
    json_object_set_new(row, "rate", json_integer(role == CLIENT_READER ? c->rate_out : c->rate_in));
    json_object_set_new(row, "total", json_integer(role == CLIENT_READER ? c->bytes_out : c->bytes_in));
    if (c->throttle_ms > 0)
        json_object_set_new(row, "pauses",
                            json_sprintf("%s, %s in all", c->throttled ? "now" : "earlier",
                                         units_period(c->throttle_ms).text));
    return row;
}

static int clients_list(struct admin *a)
{
    static const struct view clients = {.empty = "no clients",
                                        .columns = {{"CLIENT", "{client_id|-}"},
                                                    {"USER", "{user}"},
                                                    {"HOST", "{host}"},
                                                    {"SOFTWARE", "{software|-}"},
                                                    {"BROKERS", "{brokers}"},
                                                    {"IN/S", "{bytes_in/size}"},
                                                    {"OUT/S", "{bytes_out/size}"},
                                                    {"TOTAL-IN", "{total_in/size}"},
                                                    {"TOTAL-OUT", "{total_out/size}"},
                                                    {"IDLE", "{idle}"},
                                                    {"THROTTLED", "{pauses|-}"}}};
    static const struct view of_topic = {.empty = "no client writes to this topic or fetches it",
                                         .columns = {{"CLIENT", "{client_id|-}"},
                                                     {"ROLE", "{role}"},
                                                     {"USER", "{user}"},
                                                     {"HOST", "{host}"},
                                                     {"SOFTWARE", "{software|-}"},
                                                     {"CONNECTIONS", "{connections}"},
                                                     {"BYTES/S", "{rate/size}"},
                                                     {"TOTAL", "{total/size}"},
                                                     {"RECORDS", "{records|-}"},
                                                     {"IDLE", "{idle}"},
                                                     {"THROTTLED", "{pauses|-}"}}};
    const char *topic = args_value(&a->args, "topic");
    struct kp_metadata_response m;
    int status = admin_metadata(a, topic, &m);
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
            if (!c->node || args_flag(&a->args, "nodes"))
                json_array_append_new(rows, row_json(a, c, role));
    admin_sort(rows, "host");
    admin_sort(rows, "client_id");
    if (status == ADMIN_OK || json_array_size(rows) > 0 || a->json)
        (void)admin_print(a, rows, topic ? &of_topic : &clients);
    else
        json_decref(rows);
    bool partial = all[CLIENT_WRITER].partial || all[CLIENT_READER].partial;
    return partial ? admin_refused(a, "the list is incomplete: a broker has too many clients or topics")
                   : status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "list the clients that write to this topic or fetch it"},
    {"nodes", NULL, "also list the connections between nodes"},
    {0},
};

const struct admin_verb clients_verbs[] = {
    {{.name = "clients list",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "list connected clients, or the writers and readers of a topic",
      .options = options,
      .details = "Connections with the same client id, user, host and software share a line. Rates are "
                 "measured for one second. A topic's list includes clients that have left in the last ten "
                 "minutes. Exits with 1 if a broker does not answer.",
      .example = "kraft-admin clients list\nkraft-admin clients list --topic orders"},
     clients_list},
    {.run = NULL},
};
