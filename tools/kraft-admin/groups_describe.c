// SPDX-License-Identifier: Apache-2.0
// kraft-admin groups list and describe: state, members, and lag in records and in time.
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "core/base/strbuf.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/consumer_protocol_assignment.h"
#include "tools/kraft-admin/configs.h"
#include "tools/kraft-admin/groups.h"
#include "tools/kraft-admin/topics.h"

#define LIST_GROUPS_VERSION 5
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

static json_t *group_of(struct group_client *g, const json_t *d, bool classic)
{
    const char *type = classic ? "classic" : g->share ? "share" : "consumer";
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
        json_object_set_new(members, field_text(m, "memberId"), member);
    }
    return group_hold(g,
                      json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:O}", "group", g->id, "type", type,
                                "protocol_type", protocol_type, "state", field_text(d, "groupState"),
                                "assignor", field_text(d, classic ? "protocolData" : "assignorName"),
                                "coordinator", g->coordinator, "member_count", (int)json_object_size(members),
                                "members", group_sorted(g, members, "member_id")));
}

// While share groups are turned off, only ListGroups shows them.
static bool is_listed_as_share(struct group_client *g)
{
    json_t *r, *listed;
    if (group_call_node(g, g->coordinator, KP_API_LIST_GROUPS, LIST_GROUPS_VERSION,
                        json_pack("{s:[s]}", "typesFilter", "share"), &r) != 0)
        return false;
    for (size_t i = 0; (listed = field_at(r, "groups", i)); i++)
        if (strcmp(field_text(listed, "groupId"), g->id) == 0)
            return true;
    return false;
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
    bool missing = group_error(r) == KE_GROUP_ID_NOT_FOUND || group_error(r) == KE_UNSUPPORTED_VERSION;
    if (status == ADMIN_OK && missing)
        status = share_group_describe(g, &r);
    if (status == ADMIN_OK && missing && group_error(r) == KE_UNSUPPORTED_VERSION && is_listed_as_share(g))
        return group_check(g, r);
    if (status || (missing && !g->share))
        return status;
    *out = group_of(g, field_at(r, "groups", 0), classic);
    return group_check(g, r);
}

// ---- lag

static void add_owners(json_t *table, const json_t *group)
{
    json_t *member, *topic, *p;
    for (size_t i = 0; (member = field_at(group, "members", i)); i++)
        for (size_t k = 0; (topic = field_at(member, "assignment", k)); k++)
            for (size_t n = 0; (p = field_at(topic, "partitions", n)); n++) {
                json_t *row = group_row(table, field_text(topic, "topic"), json_integer_value(p));
                json_object_set(row, "member_id", json_object_get(member, "member_id"));
                json_object_set(row, "host", json_object_get(member, "host"));
            }
}

static json_t *duration_text(int64_t ms)
{
    long long s = ms / 1000;
    if (s < 60)
        return ms ? json_sprintf("%.1fs", (double)ms / 1000) : json_string("0s");
    if (s < 3600)
        return json_sprintf("%lldm%02llds", s / 60, s % 60);
    if (s < 86400)
        return json_sprintf("%lldh%02lldm", s / 3600, s / 60 % 60);
    return json_sprintf("%lldd%02lldh", s / 86400, s / 3600 % 24);
}

// -1 stands for unknown.
static void set_lag(json_t *object, int64_t records, int64_t ms)
{
    json_object_set_new(object, "lag", records < 0 ? json_null() : json_integer(records));
    json_object_set_new(object, "lag_ms", ms < 0 ? json_null() : json_integer(ms));
    json_object_set_new(object, "lag_time", ms < 0 ? json_null() : duration_text(ms));
}

static int64_t distance(int64_t from, int64_t to)
{
    if (from < 0 || to < 0)
        return -1;
    return to > from ? to - from : 0;
}

// The coordinator computes a share group's lag, because records after its start offset may be finished.
static int64_t lag_of(const json_t *row)
{
    if (json_object_get(row, "lag"))
        return field_number(row, "lag");
    return distance(field_number(row, "committed_offset"), field_number(row, "end_offset"));
}

// The lag in time is the age of the first record that is not committed. A group has its partitions' worst.
static void sum_lag(json_t *group, json_t *rows)
{
    json_t *unknown = json_pack("{s:n, s:n, s:n, s:n, s:n}", "committed_offset", "end_offset",
                                "next_timestamp", "member_id", "host"),
           *row;
    int64_t now = group_wall_ms(), total = -1, worst_ms = -1;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        int64_t lag = lag_of(row), ms = lag > 0 ? distance(field_number(row, "next_timestamp"), now) : lag;
        json_object_update_missing(row, unknown);
        set_lag(row, lag, ms);
        if (lag >= 0)
            total = total < 0 ? lag : total + lag;
        worst_ms = ms > worst_ms ? ms : worst_ms;
    }
    set_lag(group, total, worst_ms);
    json_decref(unknown);
}

// Adds the lag to a group, and gives the rows that it is made of.
static int add_lag(struct group_client *g, json_t *group, json_t **rows)
{
    json_t *table, *behind = group_hold(g, json_object());
    g->share = strcasecmp(field_text(group, "type"), "share") == 0;
    int status = g->share ? share_group_offsets(g, &table) : group_committed(g, &table);
    if (!g->share)
        add_owners(table, group);
    if (status == ADMIN_OK)
        status = group_list_offsets(
            g, table, &(struct offsets_query){.into = "end_offset", .timestamp = OFFSET_LATEST});
    for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it))
        if (lag_of(json_object_iter_value(it)) > 0)
            json_object_set(behind, json_object_iter_key(it), json_object_iter_value(it));
    if (status == ADMIN_OK)
        status = group_list_offsets(
            g, behind, &(struct offsets_query){.into = "next_timestamp", .from = "committed_offset"});
    *rows = group_sorted(g, table, "topic");
    sum_lag(group, *rows);
    return status;
}

// ---- describe

#define HEADLINE                                                                                             \
    "group {group}: {state}, {member_count} member{member_count#}, {type} protocol, coordinator "            \
    "{coordinator}, lag {lag|-} ({lag_time|-})"

static const struct view offsets_view = {.line = HEADLINE,
                                         .rows = "partitions",
                                         .columns = {{"TOPIC", "{topic}"},
                                                     {"PARTITION", "{partition}"},
                                                     {"COMMITTED", "{committed_offset|-}"},
                                                     {"END", "{end_offset|-}"},
                                                     {"LAG", "{lag|-}"},
                                                     {"TIME LAG", "{lag_time|-}"},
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
        if (*error)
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

static int describe_once(struct group_client *g, bool watch)
{
    struct admin *a = g->a;
    json_t *group, *rows;
    int status = group_lookup(g, &group);
    if (status == ADMIN_OK && !group)
        return admin_refused(a, "group %s does not exist; 'kraft-admin groups list' shows those that do",
                             g->id);
    if (status || (status = add_lag(g, group, &rows)) ||
        (g->share && (status = add_share_details(g, group, rows))))
        return status;
    json_object_set(group, "partitions", rows);
    if (watch && !a->json && isatty(STDOUT_FILENO))
        (void)fputs(CLEAR_SCREEN, stdout);
    if (watch && a->json)
        json_dumpf(group, stdout, JSON_COMPACT);
    else
        (void)admin_print(a, json_incref(group),
                          args_flag(&a->args, "members") ? &members_view
                          : g->share                     ? &share_view
                                                         : &offsets_view);
    if (watch)
        putchar('\n');
    status = admin_flush(a);
    if (!a->json)
        explain_stalls(a, rows);
    return status;
}

int groups_describe(struct group_client *g)
{
    static const sig_atomic_t never = 0;
    bool watch = args_flag(&g->a->args, "watch");
    int64_t seconds;
    if (!args_number(&g->a->args, "interval", 1, 86400, 2, &seconds))
        return admin_usage(g->a, "%s", g->a->args.error);
    int status;
    while ((status = describe_once(g, watch)) == ADMIN_OK && watch) {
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

// Returns 0 or an ERR_ code, and prints nothing.
static int list_broker(struct group_client *g, node_id broker, json_t *groups)
{
    struct admin *a = g->a;
    json_t *r, *listed;
    json_t *q = json_pack("{s:[s*], s:[s*]}", "statesFilter", args_value(&a->args, "state"), "typesFilter",
                          args_value(&a->args, "type"));
    int rc = group_call_node(g, broker, KP_API_LIST_GROUPS, LIST_GROUPS_VERSION, q, &r);
    if (rc)
        return rc;
    if (group_error(r))
        return err_set(&a->err, ERR_AGAIN, "broker %d: %s", broker, kafka_error_name(group_error(r)));
    for (size_t i = 0; (listed = field_at(r, "groups", i)); i++)
        json_object_set_new(groups, field_text(listed, "groupId"),
                            json_pack("{s:s, s:s, s:s, s:s, s:i}", "group", field_text(listed, "groupId"),
                                      "type", field_text(listed, "groupType"), "protocol_type",
                                      field_text(listed, "protocolType"), "state",
                                      field_text(listed, "groupState"), "coordinator", broker));
    return 0;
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
        if (kclient_now_ms() >= deadline || add_lag(g, group, &rows) != ADMIN_OK) {
            set_lag(group, -1, -1);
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
    json_t *found, *group, *rows;
    int status = group_list_cluster(g, list_broker, &found), lag_status = ADMIN_OK;
    json_t *groups = json_incref(group_sorted(g, found, "group"));
    for (size_t i = 0; lag && lag_status == ADMIN_OK && (group = json_array_get(groups, i)); i++) {
        g->id = field_text(group, "group");
        g->coordinator = (node_id)field_number(group, "coordinator");
        lag_status = add_lag(g, group, &rows);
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
                                          {"LAG", "{lag|-}"},
                                          {"TIME LAG", "{lag_time|-}"}}};
    (void)admin_print(a, groups, &view);
    return status ? status : lag_status;
}
