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
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/no_quorum.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/text/units.h"

#define ONLINE_MS 2000 // the default of controller.quorum.fetch.timeout.ms

struct admin_result quorum_ask(struct admin *a, struct admin_patience patience,
                               struct kp_describe_quorum_response *r, const quorum_state **state)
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
    patience.impatient = true;
    int rc = admin_call_within(a, patience, KP_API_DESCRIBE_QUORUM, &q, r);
    if (rc)
        return admin_failure_of_call(a, rc);
    if (r->error_code)
        return admin_failure_of_refusal(a, topic.topic_name, r->error_code, r->error_message);
    if (r->topics_count != 1 || r->topics[0].partitions_count != 1)
        return admin_failure(a, "the quorum is missing from the response");
    *state = &r->topics[0].partitions[0];
    if ((*state)->error_code == KE_NOT_LEADER_OR_FOLLOWER && no_quorum_find(a, a->client->first))
        return admin_failure_of_call(a, ERR_TIMEOUT); // a controller was asked directly
    if ((*state)->error_code)
        return admin_failure_of_refusal(a, topic.topic_name, (*state)->error_code, (*state)->error_message);
    return ADMIN_SUCCESS;
}

const replica_state *quorum_find_voter(const quorum_state *s, node_id id)
{
    for (int32_t i = 0; i < s->current_voters_count; i++)
        if (s->current_voters[i].replica_id == id)
            return &s->current_voters[i];
    return NULL;
}

int64_t quorum_silence_ms(const quorum_state *s, const replica_state *replica)
{
    const replica_state *leader = quorum_find_voter(s, s->leader_id);
    if (!leader || leader->last_fetch_timestamp < 0 || replica->last_fetch_timestamp < 0)
        return -1;
    int64_t ms = leader->last_fetch_timestamp - replica->last_fetch_timestamp;
    return ms > 0 ? ms : 0;
}

bool quorum_is_online(const quorum_state *s, const replica_state *replica)
{
    int64_t ms = quorum_silence_ms(s, replica);
    return (ms >= 0 && ms <= ONLINE_MS) || replica == quorum_find_voter(s, s->leader_id);
}

const replica_state *quorum_find_observer(const quorum_state *s, node_id id)
{
    const replica_state *newest = NULL;
    for (const replica_state *o = s->observers; o < s->observers + s->observers_count; o++)
        if (o->replica_id == id && (!newest || o->last_fetch_timestamp > newest->last_fetch_timestamp))
            newest = o;
    return newest;
}

const char *quorum_listener_of(struct admin *a, const replica_state *observer)
{
    struct slice text =
        observer ? kp_tag_get(&observer->unknown_tags, KP_TAG_CONTROLLER_LISTENER) : SLICE_NULL;
    return text.len > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(text)) : NULL;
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
    if (admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s)))
        return false;
    const replica_state *found = voter ? quorum_find_voter(s, id) : quorum_find_observer(s, id);
    if (found) {
        *out = found->replica_directory_id;
        return true;
    }
    if (voter) { // it may be one that the quorum misses, which only the controller knows
        *out = UUID_DIR_LOST;
        return true;
    }
    (void)admin_refused(a,
                        "the quorum does not know node %d yet: start it, or give --directory-id ID, "
                        "which kraft-format info "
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

// Whether the last request was repeated, and the node now votes with this directory, or for NULL not at all.
static bool first_attempt_left(struct admin *a, node_id id, const struct uuid *directory_id)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    if (!a->was_repeated || admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s)) != ADMIN_OK)
        return false;
    const replica_state *voter = quorum_find_voter(s, id);
    return directory_id ? voter && uuid_equal(voter->replica_directory_id, *directory_id) : !voter;
}

int quorum_add_voter_at(struct admin *a, node_id id, struct uuid directory_id, const char *listener)
{
    struct kp_add_raft_voter_request q;
    struct kp_add_raft_voter_response r;
    struct kp_add_raft_voter_request_listener listeners[ARGS_OPTIONS_MAX];
    int next = 0;
    kp_add_raft_voter_request_init(&q);
    q.cluster_id = SLICE_NULL;
    q.voter_id = id;
    q.voter_directory_id = directory_id;
    q.timeout_ms = a->client->opts.timeout_ms;
    q.listeners = listeners;
    for (const char *text = listener ? listener : args_each(&a->args, "listener", &next); text;
         text = listener ? NULL : args_each(&a->args, "listener", &next)) {
        kp_add_raft_voter_request_listener_init(&listeners[q.listeners_count]);
        if (!parse_listener(a, text, &listeners[q.listeners_count++]))
            return admin_usage(a, "--listener must be NAME://HOST:PORT, not %s", text);
    }
    if (admin_is_dry(a))
        return ADMIN_OK;
    int rc = admin_call(a, KP_API_ADD_RAFT_VOTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code == KE_DUPLICATE_VOTER && first_attempt_left(a, id, &directory_id))
        return ADMIN_OK;
    return r.error_code
               ? admin_refusal(a, slice_str(arena_printf(&a->arena, "%d", id)), r.error_code, r.error_message)
               : ADMIN_OK;
}

// A controller that has just been started takes a moment to show up, and its old disk may still be listed.
static int await_observer(struct admin *a, node_id id, const char **listener, bool *votes)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    for (int64_t deadline = kclient_now_ms() + QUORUM_SETTLE_MS;; sleep_ms(QUORUM_SETTLE_POLL_MS)) {
        int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s));
        if (status != ADMIN_OK)
            return status;
        const replica_state *observer = quorum_find_observer(s, id);
        const replica_state *voter = quorum_find_voter(s, id);
        *listener = quorum_listener_of(a, observer);
        *votes = voter && quorum_is_online(s, voter);
        if ((*listener && quorum_is_online(s, observer)) || voter || kclient_now_ms() >= deadline)
            return ADMIN_OK;
    }
}

// `change` is 1 for a node that joins the voters, and -1 for one that leaves them.
static int preview_voters(struct admin *a, node_id id, int change)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s));
    if (status != ADMIN_OK)
        return status;
    const replica_state *voter = quorum_find_voter(s, id);
    if (s->current_voters_count > 0 && uuid_is_zero(s->current_voters[0].replica_directory_id))
        return admin_refused(a, "the quorum is static, so its voters cannot change");
    if (change > 0 && voter)
        return admin_refused(a, "node %d is a voter already", id);
    if (change < 0 && !voter)
        return admin_refused(a, "node %d is not a voter; at most, the quorum would stop missing it", id);
    int voters = s->current_voters_count + change, running = change > 0;
    for (const replica_state *v = s->current_voters; v < s->current_voters + s->current_voters_count; v++)
        running += v != voter && quorum_is_online(s, v);
    if (2 * running <= voters)
        return admin_refused(a, "that leaves no majority: %d of %d voters would run", running, voters);
    return dry_run_would(a, "%s voter %d; then %d of %d voters run", change > 0 ? "add" : "remove", id,
                         running, voters);
}

static int quorum_add(struct admin *a)
{
    static const struct view view = {.line = "node {node} is now a voter"};
    static const struct view unchanged = {.line = "node {node} is a voter already"};
    const char *listener = NULL;
    struct uuid directory_id;
    node_id id;
    if (!admin_need_id(a, "node", &id))
        return ADMIN_USAGE;
    bool has_listener = args_value(&a->args, "listener") != NULL;
    if (!has_listener || !args_value(&a->args, "directory-id")) {
        bool votes = false;
        int status = await_observer(a, id, &listener, &votes);
        if (status != ADMIN_OK)
            return status;
        if (votes && !has_listener && !args_value(&a->args, "directory-id"))
            return admin_print(a, json_pack("{s:i}", "node", id), &unchanged);
        if (has_listener)
            listener = NULL;
        else if (!listener)
            return admin_usage(a,
                               "no controller %d follows the quorum as an observer: start it, or give "
                               "--listener NAME://HOST:PORT",
                               id);
    }
    if (!directory_of(a, id, false, &directory_id))
        return ADMIN_REFUSED;
    int status = quorum_add_voter_at(a, id, directory_id, listener);
    if (status == ADMIN_OK && admin_is_dry(a))
        return preview_voters(a, id, 1);
    return status ? status : admin_print(a, json_pack("{s:i}", "node", id), &view);
}

int quorum_remove_voter_at(struct admin *a, node_id id, struct uuid directory_id, bool keeps_place)
{
    struct kp_remove_raft_voter_request q = {.voter_id = id, .voter_directory_id = directory_id};
    struct kp_remove_raft_voter_response r;
    if (keeps_place)
        kp_tag_add_flag(&q.unknown_tags, KP_TAG_KEEPS_PLACE, &a->arena);
    if (admin_is_dry(a))
        return ADMIN_OK;
    int rc = admin_call(a, KP_API_REMOVE_RAFT_VOTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code == KE_VOTER_NOT_FOUND && !uuid_equal(directory_id, UUID_DIR_LOST) &&
        first_attempt_left(a, id, NULL))
        return ADMIN_OK;
    if (r.error_code == KE_VOTER_NOT_FOUND && uuid_equal(directory_id, UUID_DIR_LOST))
        return admin_refused(a, "node %d is not a voter; kraft-admin quorum describe lists the voters", id);
    return r.error_code
               ? admin_refusal(a, slice_str(arena_printf(&a->arena, "%d", id)), r.error_code, r.error_message)
               : ADMIN_OK;
}

static int quorum_remove(struct admin *a)
{
    static const struct view view = {.line = "node {node} is no longer a voter"};
    struct uuid directory_id;
    node_id id;
    if (!admin_need_id(a, "node", &id))
        return ADMIN_USAGE;
    if (!directory_of(a, id, true, &directory_id))
        return ADMIN_REFUSED;
    if (admin_is_dry(a))
        return preview_voters(a, id, -1);
    int status = quorum_remove_voter_at(a, id, directory_id, false);
    return status ? status : admin_print(a, json_pack("{s:i}", "node", id), &view);
}

static int preview_unregister(struct admin *a, node_id id)
{
    struct kp_describe_quorum_response r;
    const quorum_state *s;
    int status = admin_report(a, quorum_ask(a, ADMIN_NEEDED, &r, &s));
    if (status != ADMIN_OK)
        return status;
    if (quorum_find_voter(s, id))
        return admin_refused(
            a, "controller %d is a voter: remove it from the quorum before you unregister it", id);
    return dry_run_would(a, "unregister controller %d, if it is registered", id);
}

static int quorum_unregister(struct admin *a)
{
    int64_t id;
    if (!admin_need(a, "node"))
        return ADMIN_USAGE;
    if (!args_number(&a->args, "node", 0, INT32_MAX, -1, &id))
        return admin_usage(a, "%s", a->args.error);
    if (admin_is_dry(a))
        return preview_unregister(a, (node_id)id);
    struct kp_unregister_controller_request q = {.controller_id = (int32_t)id};
    struct kp_unregister_controller_response r;
    int rc = admin_call(a, KP_API_UNREGISTER_CONTROLLER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    admin_settle_repeated(a, &r.error_code, KE_CONTROLLER_ID_NOT_REGISTERED);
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
    {"listener", "NAME://HOST:PORT",
     "its address for the other controllers (default: ask the quorum); repeatable"},
    {0},
};
static const struct args_option remove_options[] = {
    {"node", "ID", "the controller's node.id (required)"},
    {"directory-id", "ID", "the id of its metadata directory (default: ask the quorum)"},
    {0},
};
static const struct args_option replace_options[] = {
    {"node", "ID", "the voter to replace (required)"},
    {"with", "ID", "the new controller's node.id (default: the same)"},
    {0},
};
static const struct args_option transfer_options[] = {
    {"to", "ID", "the voter that takes over (default: any that is caught up)"},
    {0},
};

const struct admin_verb quorum_verbs[] = {
    {{.name = "quorum describe",
      .flags = ADMIN_TABLES,
      .purpose = "show the voters and observers of the metadata log",
      .example = "kraft-admin quorum describe"},
     quorum_describe_command},
    {{.name = "quorum add",
      .flags = ADMIN_CHANGES,
      .positional = "NODE",
      .purpose = "make a running controller a voter",
      .options = add_options,
      .example = "kraft-admin quorum add 4"},
     quorum_add},
    {{.name = "quorum remove",
      .flags = ADMIN_CHANGES,
      .positional = "NODE",
      .purpose = "remove a controller from the voters",
      .options = remove_options,
      .details = "For a voter whose replacement has not joined, this accepts the smaller "
                 "quorum.",
      .example = "kraft-admin quorum remove 2"},
     quorum_remove},
    {{.name = "quorum replace",
      .flags = ADMIN_CHANGES,
      .purpose = "replace a voter with a controller on a new disk or machine",
      .options = replace_options,
      .positional = "NODE",
      .details = "First format the new controller with --no-initial-controllers and start it. If the command "
                 "is interrupted, run it again.",
      .example = "kraft-admin quorum replace 2"},
     quorum_replace},
    {{.name = "quorum unregister",
      .flags = ADMIN_CHANGES,
      .positional = "NODE",
      .purpose = "unregister a stopped controller that is no longer a voter",
      .options = unregister_options,
      .example = "kraft-admin quorum unregister 2"},
     quorum_unregister},
    {{.name = "quorum transfer",
      .flags = ADMIN_CHANGES,
      .purpose = "make another voter the active controller",
      .options = transfer_options,
      .example = "kraft-admin quorum transfer --to 2"},
     quorum_transfer},
    {.run = NULL},
};
