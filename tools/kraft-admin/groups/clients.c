// SPDX-License-Identifier: Apache-2.0
// kraft-admin clients list: the clients of all brokers, or those that write to a topic.
#include "core/protocol/client_tally.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/text/units.h"

#define SAMPLE_MS 1000 // a broker's rates cover the time since it was last asked

// A broker that fails is named, and the others are still listed.
static int ask_broker(struct admin *a, broker_id id, const char *topic, client_report *out)
{
    struct kp_describe_clients_request request = {.topic = slice_str(topic)};
    int err = admin_call_node(a, id, KP_API_DESCRIBE_CLIENTS, -1, &request, out);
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
                   client_report *all)
{
    int status = ADMIN_OK;
    bool *answers = arena_alloc(&a->arena, (size_t)m->brokers_count + 1);
    client_report report;
    for (int32_t i = 0; i < m->brokers_count; i++) {
        answers[i] = ask_broker(a, m->brokers[i].node_id, topic, &report) == ADMIN_OK;
        status = answers[i] ? status : ADMIN_REFUSED;
    }
    sleep_ms(SAMPLE_MS);
    struct client_tally tally;
    client_tally_init(&tally, &a->arena, SIZE_MAX);
    for (int32_t i = 0; i < m->brokers_count; i++) {
        if (!answers[i] || ask_broker(a, m->brokers[i].node_id, topic, &report) != ADMIN_OK) {
            status = ADMIN_REFUSED;
            continue;
        }
        tally.partial |= report.partial;
        for (int32_t k = 0; k < report.clients_count; k++)
            client_tally_add(&tally, &report.clients[k]);
    }
    *all = client_tally_finish(&tally);
    return status;
}

static json_t *row_json(const struct admin *a, const client_row *c)
{
    json_t *row =
        json_pack("{s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I}", "client_id",
                  admin_text(c->client_id), "user", admin_text(c->user), "host", admin_text(c->host),
                  "software", admin_text(c->software), "brokers",
                  admin_numbers_json(c->brokers, c->brokers_count), "connections", (json_int_t)c->connections,
                  "bytes_in", (json_int_t)c->rate_in, "total_in", (json_int_t)c->bytes_in, "records",
                  (json_int_t)c->records, "age_ms", (json_int_t)c->age_ms, "idle_ms", (json_int_t)c->idle_ms);
    if (slice_is_null(c->topic))
        json_object_update_new(row, json_pack("{s:I, s:I, s:b}", "bytes_out", (json_int_t)c->rate_out,
                                              "total_out", (json_int_t)c->bytes_out, "node", c->node));
    if (!a->json)
        json_object_set_new(row, "idle", json_string(units_duration(c->idle_ms).text));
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
                                                    {"IDLE", "{idle}"}}};
    static const struct view writers = {.empty = "no client writes to this topic",
                                        .columns = {{"CLIENT", "{client_id|-}"},
                                                    {"USER", "{user}"},
                                                    {"HOST", "{host}"},
                                                    {"SOFTWARE", "{software|-}"},
                                                    {"CONNECTIONS", "{connections}"},
                                                    {"IN/S", "{bytes_in/size}"},
                                                    {"TOTAL-IN", "{total_in/size}"},
                                                    {"RECORDS", "{records}"},
                                                    {"IDLE", "{idle}"}}};
    const char *topic = args_value(&a->args, "topic");
    struct kp_metadata_response m;
    int status = admin_metadata(a, topic, &m);
    if (status != ADMIN_OK)
        return status;
    int err = kclient_refresh(a->client, &a->err);
    if (err != 0)
        return admin_failed(a, err);
    client_report all;
    status = collect(a, &m, topic, &all);
    json_t *rows = json_array();
    for (const client_row *c = all.clients; c < all.clients + all.clients_count; c++)
        if (slice_is_null(c->topic) == !topic && (!c->node || args_flag(&a->args, "nodes")))
            json_array_append_new(rows, row_json(a, c));
    admin_sort(rows, "host");
    admin_sort(rows, "client_id");
    if (status == ADMIN_OK || json_array_size(rows) > 0 || a->json)
        (void)admin_print(a, rows, topic ? &writers : &clients);
    else
        json_decref(rows);
    return all.partial ? admin_refused(a, "the list is incomplete: a broker has too many clients or topics")
                       : status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "list the clients that write to this topic"},
    {"nodes", NULL, "also list the connections between nodes"},
    {0},
};

const struct admin_verb clients_verbs[] = {
    {{.name = "clients list",
      .positional = "[TOPIC]",
      .purpose = "list connected clients, or who writes to a topic",
      .options = options,
      .details = "Connections with the same client id, user, host and software share a line. Rates are "
                 "measured for one second. A topic's list includes writers that have left in the last ten "
                 "minutes. Exits with 1 if a broker does not answer.",
      .example = "kraft-admin clients list\nkraft-admin clients list --topic orders"},
     clients_list},
    {.run = NULL},
};
