// SPDX-License-Identifier: Apache-2.0
// kraft-admin groups list and describe: state, members, and lag in records and in time.
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/consumer_protocol_assignment.h"
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/session/names.h"

#define DESCRIBE_GROUPS_VERSION 5 // an unknown group is "Dead", not an error
#define QUICK_LAG_MS 2000         // that groups list spends on lag without --lag
#define CLEAR_SCREEN "\033[H\033[2J"

// ---- members

// Adds what a member is assigned, as a list and as text such as "orders:0,1 refunds:2".
static void add_assignment(json_t *member, const json_t *topics, const char *name_key)
{
    struct strbuf text = {0};
    json_t *list = json_array(), *topic, *p;
    for (size_t i = 0; (topic = json_array_get(topics, i)); i++) {
        json_array_append_new(list, json_pack("{s:s, s:O}", "topic", field_text(topic, name_key),
                                              "partitions", json_object_get(topic, "partitions")));
        strbuf_printf(&text, "%s%s", i ? " " : "", field_text(topic, name_key));
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
            strbuf_printf(&text, "%c%lld", k ? ',' : ':', json_integer_value(p));
    }
    json_object_set_new(member, "assignment", list);
    json_object_set_new(member, "assignment_text", json_string(strbuf_text(&text)));
    strbuf_fini(&text);
}

static json_t *group_of(struct group_client *g, const json_t *d, const char *type)
{
    bool classic = strcmp(type, "classic") == 0;
    const char *protocol_type = classic ? field_text(d, "protocolType") : type;
    json_t *members = group_hold(g, json_object()), *m;
    for (size_t i = 0; (m = field_at(d, "members", i)); i++) {
        json_t *member =
            json_pack("{s:s, s:O?, s:s, s:s}", "member_id", field_text(m, "memberId"), "instance_id",
                      json_object_get(m, classic ? "groupInstanceId" : "instanceId"), "client_id",
                      field_text(m, "clientId"), "host", field_text(m, "clientHost"));
        const json_t *topics = json_object_get(json_object_get(m, "assignment"), "topicPartitions");
        if (classic && strcmp(protocol_type, "consumer") == 0)
            topics = json_object_get(group_unpack(g, &kp_consumer_protocol_assignment_type,
                                                  json_object_get(m, "memberAssignment")),
                                     "assignedPartitions");
        add_assignment(member, topics, classic ? "topic" : "topicName");
        if (strcmp(type, "streams") == 0)
            streams_member_add_tasks(member, m);
        json_object_set_new(members, field_text(m, "memberId"), member);
    }
    return group_hold(g,
                      json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:O}", "group", g->id, "type", type,
                                "protocol_type", protocol_type, "state", field_text(d, "groupState"),
                                "assignor", field_text(d, classic ? "protocolData" : "assignorName"),
                                "coordinator", g->coordinator, "member_count", (int)json_object_size(members),
                                "members", group_sorted(g, members, "member_id")));
}

// While share groups or streams groups are turned off, only ListGroups shows them.
static bool is_listed_as(struct group_client *g, const char *type)
{
    json_t *r, *listed;
    if (group_call_node(g, g->coordinator, KP_API_LIST_GROUPS, LIST_GROUPS_VERSION,
                        json_pack("{s:[s]}", "typesFilter", type), &r) != 0)
        return false;
    for (size_t i = 0; (listed = field_at(r, "groups", i)); i++)
        if (strcmp(field_text(listed, "groupId"), g->id) == 0)
            return true;
    return false;
}

static bool is_missing(json_t *response)
{
    return !response || group_error(response) == KE_GROUP_ID_NOT_FOUND ||
           group_error(response) == KE_UNSUPPORTED_VERSION;
}

static int lookup_streams_group(struct group_client *g, json_t **out)
{
    json_t *r;
    int status = streams_group_describe(g, &r);
    if (status ||
        (is_missing(r) && !(group_error(r) == KE_UNSUPPORTED_VERSION && is_listed_as(g, "streams"))))
        return status;
    if ((status = group_check(g, r)) || (status = streams_group_add_partitions(g, field_at(r, "groups", 0))))
        return status;
    *out = group_of(g, field_at(r, "groups", 0), "streams");
    return ADMIN_OK;
}

int group_lookup(struct group_client *g, json_t **out)
{
    json_t *r;
    *out = NULL;
    g->share = false;
    int status = group_call(g, KP_API_DESCRIBE_GROUPS, DESCRIBE_GROUPS_VERSION,
                            json_pack("{s:[s]}", "groups", g->id), &r);
    bool classic = strcmp(field_text(field_at(r, "groups", 0), "groupState"), "Dead") != 0;
    if (status == ADMIN_OK && !classic)
        status =
            group_call(g, KP_API_CONSUMER_GROUP_DESCRIBE, 0, json_pack("{s:[s]}", "groupIds", g->id), &r);
    bool missing = is_missing(r);
    if (status == ADMIN_OK && missing)
        status = share_group_describe(g, &r);
    if (status == ADMIN_OK && missing && group_error(r) == KE_UNSUPPORTED_VERSION && is_listed_as(g, "share"))
        return group_check(g, r);
    if (status || (missing && !g->share))
        return status ? status : lookup_streams_group(g, out);
    *out = group_of(g, field_at(r, "groups", 0), classic ? "classic" : g->share ? "share" : "consumer");
    return group_check(g, r);
}

// ---- describe

#define HEADLINE                                                                                             \
    "group {group}: {state}, {member_count} member{member_count#}, {type} protocol, coordinator "            \
    "{coordinator}, lag {lag_partial?at least :}{lag|-} ({lag_time|-})"

static const struct view offsets_view = {.line = HEADLINE,
                                         .rows = "partitions",
                                         .columns = {{"TOPIC", "{topic}"},
                                                     {"PARTITION", "{partition}"},
                                                     {"COMMITTED", "{committed_offset|-}"},
                                                     {"END", "{end_offset|-}"},
                                                     {"LAG", "{lag|-}"},
                                                     {"TIME LAG", "{lag_time|-}"},
                                                     {"LAST COMMIT", "{commit_age|-}"},
                                                     {"HOST", "{host|-}"},
                                                     {"MEMBER", "{member_id|-}"}}};
static const struct view share_view = {.line = HEADLINE,
                                       .pairs = "configs",
                                       .rows = "partitions",
                                       .columns = {{"TOPIC", "{topic}"},
                                                   {"PARTITION", "{partition}"},
                                                   {"START", "{committed_offset|-}"},
                                                   {"END", "{end_offset|-}"},
                                                   {"LAG", "{lag|-}"},
                                                   {"TIME LAG", "{lag_time|-}"},
                                                   {"IN FLIGHT", "{in_flight|-}"},
                                                   {"REDELIVERED", "{redelivered|-}"},
                                                   {"OLDEST", "{oldest_offset|-}"},
                                                   {"CLIENT", "{client_id|-}"},
                                                   {"HOST", "{host|-}"},
                                                   {"MEMBER", "{member_id|-}"}}};
static const struct view members_view = {.line = HEADLINE,
                                         .rows = "members",
                                         .columns = {{"MEMBER", "{member_id}"},
                                                     {"INSTANCE", "{instance_id|-}"},
                                                     {"CLIENT", "{client_id|-}"},
                                                     {"HOST", "{host}"},
                                                     {"ASSIGNMENT", "{assignment_text|-}"}}};
static const struct view threads_view = {.line = HEADLINE,
                                         .rows = "members",
                                         .columns = {{"MEMBER", "{member_id}"},
                                                     {"INSTANCE", "{instance_id|-}"},
                                                     {"PROCESS", "{process_id|-}"},
                                                     {"HOST", "{host}"},
                                                     {"ACTIVE", "{active_tasks_text|-}"},
                                                     {"STANDBY", "{standby_tasks_text|-}"}}};

// The configs need a right of their own, so they are null for a caller who lacks it.
static int add_share_details(struct group_client *g, json_t *group, json_t *rows)
{
    json_t *configs = group_hold(g, json_object());
    g->a->muted = true;
    bool known = configs_of_group(g->a, slice_str(g->id), configs) == ADMIN_OK;
    g->a->muted = false;
    json_object_set(group, "configs", known ? configs : json_null());
    return share_group_add_windows(g, group, rows);
}

static void explain_stalls(struct admin *a, const json_t *rows)
{
    const json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        const char *topic = field_text(row, "topic"), *error = field_text(row, "dead_letter_error");
        if (json_is_true(json_object_get(row, "beyond_end")))
            (void)admin_refused(
                a,
                "%s-%lld: offset %lld is beyond the log's end, so the group can skip new records. "
                "Stop it, and run groups reset-offsets with --topic=%s:%lld --to-offset %lld",
                topic, field_number(row, "partition"), field_number(row, "committed_offset"), topic,
                field_number(row, "partition"), field_number(row, "end_offset"));
        else if (field_number(row, "expired") > 0)
            (void)admin_refused(
                a,
                "%s-%lld: offset %lld is before the log's start, and %s expired unread, so "
                "the group skips to its auto.offset.reset or fails with OFFSET_OUT_OF_RANGE. To read "
                "what is left, stop it and run groups reset-offsets with --topic=%s:%lld --to-earliest",
                topic, field_number(row, "partition"), field_number(row, "committed_offset"),
                units_count(field_number(row, "expired"), "record").text, topic,
                field_number(row, "partition"));
        else if (*error)
            (void)admin_refused(a,
                                "%s-%lld: dead letters cannot be written (%s), %lld waiting; the log of the "
                                "partition's leader says why",
                                topic, field_number(row, "partition"), error,
                                field_number(row, "dead_letters_pending"));
        else if (json_is_true(json_object_get(row, "window_full")))
            (void)admin_refused(a,
                                "%s-%lld: no new records are delivered until offset %lld is finished; see "
                                "share.partition.max.record.locks",
                                topic, field_number(row, "partition"), field_number(row, "committed_offset"));
    }
}

static int describe_group(struct group_client *g, json_t *groups)
{
    struct admin *a = g->a;
    json_t *group, *rows;
    int status = group_lookup(g, &group);
    if (status == ADMIN_OK && !group) {
        const char *similar = names_suggest(a, NAMES_GROUP, slice_str(g->id));
        return admin_refused(a, "group %s does not exist%s", g->id,
                             *similar ? similar : "; 'kraft-admin groups list' shows those that do");
    }
    if (status || (status = groups_add_lag(g, group, &rows)) ||
        (g->share && (status = add_share_details(g, group, rows))))
        return status;
    json_object_set(group, "partitions", rows);
    json_array_append(groups, group);
    return ADMIN_OK;
}

static void print_group(struct admin *a, json_t *group)
{
    static const struct view uncommitted = {
        .line = "Not in the lag, because the group has no commit in them:",
        .rows = "uncommitted",
        .columns = {{"TOPIC", "{topic}"}, {"PARTITION", "{partition}"}, {"RECORDS", "{records|-}"}}};
    bool share = strcmp(field_text(group, "type"), "share") == 0;
    const struct view *members =
        strcmp(field_text(group, "type"), "streams") == 0 ? &threads_view : &members_view;
    view_print(args_flag(&a->args, "members") ? members : share ? &share_view : &offsets_view, group, stdout);
    if (field_at(group, "uncommitted", 0))
        view_print(&uncommitted, group, stdout);
    (void)fflush(stdout); // the explanations follow the table, also in a pipe
    explain_stalls(a, json_object_get(group, "partitions"));
}

// The JSON answer is an object for one name, and an array for several or for a pattern.
static int describe_once(struct group_client *g, const json_t *names, bool watch)
{
    struct admin *a = g->a;
    json_t *groups = group_hold(g, json_array());
    int status = ADMIN_OK;
    for (size_t i = 0; status != ADMIN_UNREACHABLE && (g->id = names_at(names, i)); i++) {
        g->coordinator = -1;
        int one = describe_group(g, groups);
        status = one == ADMIN_OK ? status : one;
    }
    if (json_array_size(groups) == 0)
        return status;
    json_t *answer = names_is_single(a, NAMES_GROUP) ? json_array_get(groups, 0) : groups;
    if (watch && !a->json && isatty(STDOUT_FILENO))
        terminal_control(STDOUT_FILENO, CLEAR_SCREEN);
    if (watch && a->json)
        json_dumpf(answer, stdout, JSON_COMPACT);
    else if (a->json)
        (void)admin_print_json(json_incref(answer));
    for (size_t i = 0; !a->json && i < json_array_size(groups); i++) {
        (void)fputs(i > 0 ? "\n" : "", stdout);
        print_group(a, json_array_get(groups, i));
    }
    if (watch)
        putchar('\n');
    return status ? status : admin_flush(a);
}

int groups_describe(struct group_client *g)
{
    static const sig_atomic_t never = 0;
    bool watch = args_flag(&g->a->args, "watch");
    int64_t seconds;
    if (!args_number(&g->a->args, "interval", 1, 86400, 2, &seconds))
        return admin_usage(g->a, "%s", g->a->args.error);
    json_t *names;
    int status = names_select(g->a, NAMES_GROUP, true, &names);
    while (status == ADMIN_OK && (status = describe_once(g, names, watch)) == ADMIN_OK && watch) {
        g->retry_until = &never;
        group_release(g);
        nanosleep(&(struct timespec){.tv_sec = seconds}, NULL);
    }
    return status;
}

// ---- list

// A broker answers an unknown state with an empty list, which would hide a typing error.
static int check_state(struct admin *a)
{
    static const char *const states[] = {
        "Stable",    "Empty",       "PreparingRebalance", "CompletingRebalance",
        "Assigning", "Reconciling", "NotReady",           "Dead"};
    const char *state = args_value(&a->args, "state"), *all = "";
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        if (!state || strcasecmp(state, states[i]) == 0)
            return ADMIN_OK;
        all = arena_printf(&a->arena, "%s%s%s", all, i ? "|" : "", states[i]);
    }
    return admin_usage(a, "--state must be one of %s", all);
}

// Leaves the groups that the command line names.
static void keep_named(json_t *groups, const json_t *names)
{
    json_t *kept = json_object();
    for (size_t i = 0; i < json_array_size(names); i++)
        if (json_object_get(groups, names_at(names, i)))
            json_object_set(kept, names_at(names, i), json_object_get(groups, names_at(names, i)));
    json_object_clear(groups);
    json_object_update_new(groups, kept);
}

// A lag that nobody asked for must neither fail the list nor hold it up for long.
static void add_lag_if_quick(struct group_client *g, json_t *groups)
{
    struct admin *a = g->a;
    int64_t deadline = kclient_now_ms() + QUICK_LAG_MS;
    size_t missed = 0;
    json_t *group, *rows;
    kclient_set_timeout(a->client, QUICK_LAG_MS < a->timeout_ms ? QUICK_LAG_MS : a->timeout_ms);
    a->client->dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    a->muted = true;
    for (size_t i = 0; (group = json_array_get(groups, i)); i++) {
        g->id = field_text(group, "group");
        g->coordinator = (node_id)field_number(group, "coordinator");
        if (kclient_now_ms() >= deadline || groups_add_lag(g, group, &rows) != ADMIN_OK) {
            groups_forget_lag(group);
            missed++;
        }
        group_release(g);
    }
    a->muted = false;
    if (missed > 0)
        (void)admin_refused(a, "the lag of %zu group%s is not shown; --lag waits for it", missed,
                            missed == 1 ? "" : "s");
}

int groups_list(struct group_client *g)
{
    struct admin *a = g->a;
    bool lag = args_flag(&a->args, "lag");
    if (check_state(a))
        return ADMIN_USAGE;
    int rc = kclient_refresh(a->client, &a->err);
    if (rc)
        return admin_failed(a, rc);
    json_t *found, *group, *rows, *names;
    int status = names_select(a, NAMES_GROUP, false, &names), lag_status = ADMIN_OK;
    if (status)
        return status;
    status = group_list_cluster(g, group_list_broker, &found);
    if (args_flag(&a->args, "group"))
        keep_named(found, names);
    json_t *groups = json_incref(group_sorted(g, found, "group"));
    for (size_t i = 0; lag && lag_status == ADMIN_OK && (group = json_array_get(groups, i)); i++) {
        g->id = field_text(group, "group");
        g->coordinator = (node_id)field_number(group, "coordinator");
        lag_status = groups_add_lag(g, group, &rows);
        group_release(g);
    }
    if (!lag)
        add_lag_if_quick(g, groups);
    const struct view view = {.empty = status ? NULL : "no groups",
                              .columns = {{"GROUP", "{group}"},
                                          {"STATE", "{state}"},
                                          {"TYPE", "{type}"},
                                          {"PROTOCOL", "{protocol_type|-}"},
                                          {"COORDINATOR", "{coordinator}"},
                                          {"LAG", "{lag_partial?at least :}{lag|-}"},
                                          {"TIME LAG", "{lag_time|-}"},
                                          {"LAST COMMIT", "{commit_age|-}"},
                                          {"EXPIRED", "{expired|-}"}}};
    (void)admin_print(a, groups, &view);
    return status ? status : lag_status;
}
