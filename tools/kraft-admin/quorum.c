// SPDX-License-Identifier: Apache-2.0
// kraft-admin quorum: the controllers' log, who votes in it, adding and removing voters.
#include "core/protocol/gen/add_raft_voter_request.h"
#include "core/protocol/gen/add_raft_voter_response.h"
#include "core/protocol/gen/describe_quorum_request.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "core/protocol/gen/remove_raft_voter_request.h"
#include "core/protocol/gen/remove_raft_voter_response.h"
#include "core/protocol/gen/unregister_controller_request.h"
#include "core/protocol/gen/unregister_controller_response.h"
#include "tools/kraft-admin/quorum.h"

typedef struct kp_describe_quorum_response_replica_state replica_state;
typedef struct kp_describe_quorum_response_partition_data quorum_state;

int quorum_ask(struct admin *a, struct kp_describe_quorum_response *r, const quorum_state **state)
{
    struct kp_describe_quorum_request q;
    struct kp_describe_quorum_request_topic_data topic;
    struct kp_describe_quorum_request_partition_data partition;
    kp_describe_quorum_request_init(&q);
    kp_describe_quorum_request_topic_data_init(&topic);
    kp_describe_quorum_request_partition_data_init(&partition);
    topic.topic_name = SLICE_LIT("__cluster_metadata");
    topic.partitions = &partition;
    topic.partitions_count = 1;
    q.topics = &topic;
    q.topics_count = 1;
    int rc = admin_call(a, KP_API_DESCRIBE_QUORUM, &q, r);
    if (rc)
        return admin_failed(a, rc);
    if (r->error_code)
        return admin_refusal(a, topic.topic_name, r->error_code, r->error_message);
    if (r->topics_count != 1 || r->topics[0].partitions_count != 1)
        return admin_refused(a, "the quorum is missing from the response");
    *state = &r->topics[0].partitions[0];
    if ((*state)->error_code)
        return admin_refusal(a, topic.topic_name, (*state)->error_code, (*state)->error_message);
    return ADMIN_OK;
}

static const struct kp_describe_quorum_response_node *node_of(const struct kp_describe_quorum_response *r,
                                                              int32_t id)
{
    for (int32_t i = 0; i < r->nodes_count; i++)
        if (r->nodes[i].node_id == id)
            return &r->nodes[i];
    return NULL;
}

static void add_replica(struct admin *a, const struct kp_describe_quorum_response *r, const quorum_state *s,
                        const replica_state *replica, const char *role, json_t *rows)
{
    char directory[UUID_TEXT_BYTES];
    const struct kp_describe_quorum_response_node *node = node_of(r, replica->replica_id);
    int64_t end = replica->log_end_offset, leader_end = -1;
    for (int32_t i = 0; i < s->current_voters_count; i++)
        if (s->current_voters[i].replica_id == s->leader_id)
            leader_end = s->current_voters[i].log_end_offset;
    json_int_t lag = end >= 0 && leader_end >= 0 ? (json_int_t)(leader_end - end) : -1;
    if (replica->replica_id == s->leader_id)
        role = "leader";
    const char *address = NULL;
    if (node && node->listeners_count > 0)
        address = arena_printf(&a->arena, SLICE_FMT "://" SLICE_FMT ":%u", SLICE_ARG(node->listeners[0].name),
                               SLICE_ARG(node->listeners[0].host), node->listeners[0].port);
    uuid_format(replica->replica_directory_id, directory);
    json_array_append_new(
        rows, json_pack("{s:i, s:s, s:s, s:I, s:I, s:I, s:I, s:s?, s:o}", "node", replica->replica_id, "role",
                        role, "directory_id", directory, "log_end_offset", (json_int_t)end, "lag", lag,
                        "last_fetch_timestamp", (json_int_t)replica->last_fetch_timestamp,
                        "last_caught_up_timestamp", (json_int_t)replica->last_caught_up_timestamp,
                        "directory", uuid_is_zero(replica->replica_directory_id) ? NULL : directory,
                        "address", admin_text(slice_str(address))));
}

static int quorum_describe(struct admin *a)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    static const struct view view = {.line =
                                         "leader {leader}  epoch {epoch}  high watermark {high_watermark}",
                                     .rows = "replicas",
                                     .columns = {{"NODE", "{node}"},
                                                 {"ROLE", "{role}"},
                                                 {"LOG END", "{log_end_offset}"},
                                                 {"LAG", "{lag|-}"},
                                                 {"DIRECTORY", "{directory|-}"},
                                                 {"ADDRESS", "{address|-}"}}};
    int status = quorum_ask(a, &r, &s);
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < s->current_voters_count; i++)
        add_replica(a, &r, s, &s->current_voters[i], "voter", rows);
    for (int32_t i = 0; i < s->observers_count; i++)
        add_replica(a, &r, s, &s->observers[i], "observer", rows);
    return admin_print(a,
                       json_pack("{s:i, s:i, s:I, s:o}", "leader", s->leader_id, "epoch", s->leader_epoch,
                                 "high_watermark", (json_int_t)s->high_watermark, "replicas", rows),
                       &view);
}

// Directory id of a node: from --directory-id, else what the quorum tells of it. False: an error was printed.
static bool directory_of(struct admin *a, int32_t id, bool voter, struct uuid *out)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    const char *text = args_value(&a->args, "directory-id");
    if (text) {
        bool good = uuid_parse(slice_str(text), out);
        if (!good)
            (void)admin_usage(a, "--directory-id must be 22 characters, as kraft-format prints it");
        return good;
    }
    if (quorum_ask(a, &r, &s))
        return false;
    int32_t count = voter ? s->current_voters_count : s->observers_count;
    const replica_state *rows = voter ? s->current_voters : s->observers;
    for (int32_t i = 0; i < count; i++)
        if (rows[i].replica_id == id) {
            *out = rows[i].replica_directory_id;
            return true;
        }
    (void)admin_refused(
        a,
        voter ? "node %d is not a voter; kraft-admin quorum describe lists the voters"
              : "the quorum does not know node %d yet: give --directory-id ID, which kraft-format info "
                "--config FILE prints on that node",
        id);
    return false;
}

// "NAME=HOST:PORT" or "NAME://HOST:PORT".
static bool parse_listener(struct admin *a, const char *text, struct kp_add_raft_voter_request_listener *out)
{
    const char *mark = strstr(text, "://");
    const char *address = mark ? mark + 3 : strchr(text, '=') ? strchr(text, '=') + 1 : NULL;
    char *host = arena_alloc(&a->arena, KCLIENT_HOST_BYTES);
    if (!address || !kclient_parse_address(address, strlen(address), host, &out->port))
        return false;
    out->name = slice_of(text, mark ? (size_t)(mark - text) : (size_t)(address - 1 - text));
    out->host = slice_str(host);
    return true;
}

static int quorum_add(struct admin *a)
{
    struct kp_add_raft_voter_request q;
    struct kp_add_raft_voter_response r;
    struct kp_add_raft_voter_request_listener listeners[ARGS_OPTIONS_MAX];
    int64_t id;
    int next = 0;
    if (!admin_need(a, "node"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "node", 0, INT32_MAX, -1, &id))
        return admin_usage(a, "%s", a->args.error);
    kp_add_raft_voter_request_init(&q);
    q.cluster_id = SLICE_NULL;
    q.voter_id = (int32_t)id;
    q.timeout_ms = a->client->opts.timeout_ms;
    q.listeners = listeners;
    for (const char *text; (text = args_each(&a->args, "listener", &next));) {
        kp_add_raft_voter_request_listener_init(&listeners[q.listeners_count]);
        if (!parse_listener(a, text, &listeners[q.listeners_count++]))
            return admin_usage(a, "--listener must be NAME://HOST:PORT");
    }
    if (q.listeners_count == 0)
        return admin_usage(
            a, "--listener NAME://HOST:PORT is needed: where the other controllers reach the new one");
    if (!directory_of(a, q.voter_id, false, &q.voter_directory_id))
        return ADMIN_REFUSED;
    int rc = admin_call(a, KP_API_ADD_RAFT_VOTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, slice_str(args_value(&a->args, "node")), r.error_code, r.error_message);
    static const struct view view = {.line = "node {node} is now a voter"};
    return admin_print(a, json_pack("{s:i}", "node", q.voter_id), &view);
}

static int quorum_remove(struct admin *a)
{
    struct kp_remove_raft_voter_request q;
    struct kp_remove_raft_voter_response r;
    int64_t id;
    if (!admin_need(a, "node"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "node", 0, INT32_MAX, -1, &id))
        return admin_usage(a, "%s", a->args.error);
    kp_remove_raft_voter_request_init(&q);
    q.cluster_id = SLICE_NULL;
    q.voter_id = (int32_t)id;
    if (!directory_of(a, q.voter_id, true, &q.voter_directory_id))
        return ADMIN_REFUSED;
    int rc = admin_call(a, KP_API_REMOVE_RAFT_VOTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, slice_str(args_value(&a->args, "node")), r.error_code, r.error_message);
    static const struct view view = {.line = "node {node} is no longer a voter"};
    return admin_print(a, json_pack("{s:i}", "node", q.voter_id), &view);
}

static int quorum_unregister(struct admin *a)
{
    int64_t id;
    if (!admin_need(a, "node"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "node", 0, INT32_MAX, -1, &id))
        return admin_usage(a, "%s", a->args.error);
    struct kp_unregister_controller_request q = {.controller_id = (int32_t)id};
    struct kp_unregister_controller_response r;
    int rc = admin_call(a, KP_API_UNREGISTER_CONTROLLER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, slice_str(args_value(&a->args, "node")), r.error_code, r.error_message);
    static const struct view view = {.line = "controller {node} is unregistered"};
    return admin_print(a, json_pack("{s:i}", "node", q.controller_id), &view);
}

static const struct args_option unregister_options[] = {
    {"node", "ID", "the controller's node.id (required)"},
    {0},
};
static const struct args_option add_options[] = {
    {"node", "ID", "the controller's node.id (required)"},
    {"directory-id", "ID", "the id of its metadata directory (default: ask the quorum)"},
    {"listener", "NAME://HOST:PORT", "its address for the other controllers (required); repeatable"},
    {0},
};
static const struct args_option remove_options[] = {
    {"node", "ID", "the controller's node.id (required)"},
    {"directory-id", "ID", "the id of its metadata directory (default: ask the quorum)"},
    {0},
};
static const struct args_option transfer_options[] = {
    {"to", "ID", "the voter that takes over (default: any that is caught up)"},
    {0},
};

const struct admin_verb quorum_verbs[] = {
    {{.name = "quorum describe",
      .purpose = "show the voters and observers of the metadata log",
      .example = "kraft-admin quorum describe"},
     quorum_describe},
    {{.name = "quorum add",
      .positional = "NODE",
      .purpose = "make a running controller a voter",
      .options = add_options,
      .example = "kraft-admin quorum add 4 --listener CONTROLLER://host4:9093"},
     quorum_add},
    {{.name = "quorum remove",
      .positional = "NODE",
      .purpose = "remove a controller from the voters",
      .options = remove_options,
      .example = "kraft-admin quorum remove 2"},
     quorum_remove},
    {{.name = "quorum unregister",
      .positional = "NODE",
      .purpose = "forget a stopped controller that is no longer a voter",
      .options = unregister_options,
      .example = "kraft-admin quorum unregister 2"},
     quorum_unregister},
    {{.name = "quorum transfer",
      .purpose = "make another voter the active controller",
      .options = transfer_options,
      .example = "kraft-admin quorum transfer --to 2"},
     quorum_transfer},
    {.run = NULL},
};
