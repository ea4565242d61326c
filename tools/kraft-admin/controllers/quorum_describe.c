// SPDX-License-Identifier: Apache-2.0
// kraft-admin quorum describe: voters and observers as the leader sees them, or which voters answer without
// one.
#include "tools/kraft-admin/session/no_quorum.h"
#include "tools/kraft-admin/session/releases.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/text/units.h"

static const struct view view = {
    .line = "leader {leader|none}  epoch {epoch|-}  high watermark {high_watermark|-}",
    .rows = "replicas",
    .columns = {{"NODE", "{node}"},
                {TABLE_VITAL "ROLE", "{role}"},
                {TABLE_MINOR "LOG END", "{log_end_offset|-}"},
                {"LAG", "{lag|-}"},
                {TABLE_MINOR "DIRECTORY", "{directory|-}"},
                {"ADDRESS", "{address/address}"},
                {"STATE", "{state}"},
                {"LAST CONTACT", "{last_contact|-}"},
                {"RELEASE", "{release|-}"}}};

struct row {
    const replica_state *replica; // ids, offset and times
    const char *role;             // leader, voter or observer
    const char *address;          // NULL unknown
    int64_t lag;                  // -1 unknown
    int64_t silence_ms;           // -1 unknown
    const char *state;            // online, down or refused
};

static json_t *row_json(struct admin *a, const struct row *row)
{
    const replica_state *r = row->replica;
    char directory[UUID_TEXT_BYTES];
    uuid_format(r->replica_directory_id, directory);
    const char *contact =
        row->silence_ms < 0 ? NULL : arena_printf(&a->arena, "%s ago", units_duration(row->silence_ms).text);
    return json_pack("{s:i, s:s, s:s, s:I, s:I, s:I, s:I, s:s?, s:o, s:s, s:s?}", "node", r->replica_id,
                     "role", row->role, "directory_id", directory, "log_end_offset",
                     (json_int_t)r->log_end_offset, "lag", (json_int_t)row->lag, "last_fetch_timestamp",
                     (json_int_t)r->last_fetch_timestamp, "last_caught_up_timestamp",
                     (json_int_t)r->last_caught_up_timestamp, "directory",
                     uuid_is_zero(r->replica_directory_id) ? NULL : directory, "address",
                     admin_text(slice_str(row->address)), "state", row->state, "last_contact", contact);
}

static int print(struct admin *a, node_id leader, leader_epoch epoch, log_offset high_watermark, json_t *rows)
{
    struct releases releases = releases_read(a);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        json_object_set_new(
            row, "release",
            releases_json(releases, (node_id)json_integer_value(json_object_get(row, "node"))));
    }
    return admin_print(a,
                       json_pack("{s:i, s:i, s:I, s:o}", "leader", leader, "epoch", epoch, "high_watermark",
                                 (json_int_t)high_watermark, "replicas", rows),
                       &view);
}

// All its listeners, written as in server.properties.
static const char *address_of(struct admin *a, const struct kp_describe_quorum_response *r, node_id id)
{
    const char *text = NULL;
    for (const struct kp_describe_quorum_response_node *n = r->nodes; !text && n < r->nodes + r->nodes_count;
         n++)
        for (int32_t i = 0; n->node_id == id && i < n->listeners_count; i++)
            text = arena_printf(&a->arena, "%s%s" SLICE_FMT "://" SLICE_FMT ":%u", text ? text : "",
                                text ? "," : "", SLICE_ARG(n->listeners[i].name),
                                SLICE_ARG(n->listeners[i].host), n->listeners[i].port);
    return text;
}

static json_t *replica_json(struct admin *a, const struct kp_describe_quorum_response *r,
                            const quorum_state *s, const replica_state *replica, const char *role)
{
    const replica_state *leader = quorum_find_voter(s, s->leader_id);
    const char *listener = quorum_listener_of(a, replica);
    bool has_lag = leader && leader->log_end_offset >= 0 && replica->log_end_offset >= 0;
    return row_json(a, &(struct row){.replica = replica,
                                     .role = leader && replica == leader ? "leader" : role,
                                     .address = listener ? listener : address_of(a, r, replica->replica_id),
                                     .lag = has_lag ? leader->log_end_offset - replica->log_end_offset : -1,
                                     .silence_ms = quorum_silence_ms(s, replica),
                                     .state = quorum_is_online(s, replica) ? "online" : "down"});
}

static void print_without_leader(struct admin *a, const struct kp_describe_voters_response *r)
{
    json_t *rows = json_array();
    for (const struct kp_describe_voters_response_voter *v = r->voters; v < r->voters + r->voters_count;
         v++) {
        const replica_state replica = {.replica_id = v->node_id,
                                       .replica_directory_id = v->directory_id,
                                       .log_end_offset = v->log_end_offset,
                                       .last_fetch_timestamp = -1,
                                       .last_caught_up_timestamp = -1};
        bool online = slice_is_null(v->error);
        const char *state = online ? "online" : "down";
        const struct row row = {.replica = &replica,
                                .role = "voter",
                                .address =
                                    arena_printf(&a->arena, SLICE_FMT ":%u", SLICE_ARG(v->host), v->port),
                                .lag = -1,
                                .silence_ms = online ? 0 : -1,
                                .state = no_quorum_is_refused(r, v) ? "refused" : state};
        json_array_append_new(rows, row_json(a, &row));
    }
    (void)print(a, -1, r->leader_epoch, -1, rows);
}

int quorum_describe_command(struct admin *a)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s));
    if (status != ADMIN_OK && a->no_quorum)
        print_without_leader(a, a->no_quorum);
    if (status != ADMIN_OK)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < s->current_voters_count; i++)
        json_array_append_new(rows, replica_json(a, &r, s, &s->current_voters[i], "voter"));
    for (int32_t i = 0; i < s->observers_count; i++)
        json_array_append_new(rows, replica_json(a, &r, s, &s->observers[i], "observer"));
    return print(a, s->leader_id, s->leader_epoch, s->high_watermark, rows);
}
