// SPDX-License-Identifier: Apache-2.0
// kraft-admin groups list and describe: state, members, and lag in records and in time.
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "core/base/shell_word.h"
#include "core/base/unit_text.h"
#include "core/metadata/topic_name.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/session/names.h"

#define QUICK_ANSWER_MS 2000 // for each request about a lag without --lag
#define QUICK_LAG_MS 10000   // for a batch of groups; after a slower one, the rest get no lag
#define MANY_REBALANCES 5    // in an hour

// ---- describe

#define HEADLINE                                                                                             \
    "group {group}: {state}, {member_count} member{member_count#}, {type} protocol, coordinator "            \
    "{coordinator}, lag {lag_partial?at least :}{lag|-} ({lag_time|-})"
#define OUTLOOK "It reads {read_rate} records a second, and {write_rate|?} are written: {outlook}"

static const struct view offsets_view = {.line = HEADLINE,
                                         .rows = "partitions",
                                         .columns = {{"TOPIC", "{topic}"},
                                                     {TABLE_VITAL "PARTITION", "{partition}"},
                                                     {"COMMITTED", "{committed_offset|-}"},
                                                     {TABLE_MINOR "END", "{end_offset|-}"},
                                                     {TABLE_VITAL "LAG", "{lag|-}"},
                                                     {TABLE_VITAL "TIME LAG", "{lag_time|-}"},
                                                     {"LAST COMMIT", "{commit_age|-}"},
                                                     {TABLE_VITAL "HOST", "{host|-}"},
                                                     {"MEMBER", "{member_id|-}"},
                                                     {"READ/S", "{read_rate|-}"},
                                                     {"WRITTEN/S", "{write_rate|-}"}}};
static const struct view share_view = {.line = HEADLINE,
                                       .pairs = "configs",
                                       .rows = "partitions",
                                       .columns = {{"TOPIC", "{topic}"},
                                                   {TABLE_VITAL "PARTITION", "{partition}"},
                                                   {"START", "{committed_offset|-}"},
                                                   {TABLE_MINOR "END", "{end_offset|-}"},
                                                   {TABLE_VITAL "LAG", "{lag|-}"},
                                                   {TABLE_VITAL "TIME LAG", "{lag_time|-}"},
                                                   {"IN FLIGHT", "{in_flight|-}"},
                                                   {"REDELIVERED", "{redelivered|-}"},
                                                   {"OLDEST", "{oldest_offset|-}"},
                                                   {"CLIENT", "{client_id|-}"},
                                                   {TABLE_VITAL "HOST", "{host|-}"},
                                                   {"MEMBER", "{member_id|-}"},
                                                   {"READ/S", "{read_rate|-}"},
                                                   {"WRITTEN/S", "{write_rate|-}"}}};
static const struct view members_view = {.line = HEADLINE,
                                         .rows = "members",
                                         .columns = {{"MEMBER", "{member_id}"},
                                                     {"INSTANCE", "{instance_id|-}"},
                                                     {"CLIENT", "{client_id|-}"},
                                                     {TABLE_VITAL "HOST", "{host}"},
                                                     {TABLE_VITAL "ASSIGNMENT", "{assignment_text|-}"}}};
static const struct view threads_view = {.line = HEADLINE,
                                         .rows = "members",
                                         .columns = {{"MEMBER", "{member_id}"},
                                                     {"INSTANCE", "{instance_id|-}"},
                                                     {"PROCESS", "{process_id|-}"},
                                                     {TABLE_VITAL "HOST", "{host}"},
                                                     {"ACTIVE", "{active_tasks_text|-}"},
                                                     {"STANDBY", "{standby_tasks_text|-}"}}};

// The configs need a right of their own, so they are null for a caller who lacks it.
static void add_share_configs(struct group_client *g, json_t *group)
{
    json_t *configs = group_hold(g, json_object());
    bool known = !configs_of_group(g->a, slice_str(g->id), configs).failed;
    json_object_set(group, "configs", known ? configs : json_null());
}

static void explain_stalls(struct admin *a, const json_t *rows)
{
    const json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        const char *topic = field_text(row, "topic"), *error = field_text(row, "dead_letter_error");
        if (json_is_true(json_object_get(row, "abandoned")))
            continue;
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

static void explain_abandoned(struct admin *a, const json_t *group)
{
    const json_t *topic;
    for (size_t i = 0; (topic = field_at(group, "abandoned_topics", i)); i++)
        (void)admin_refused(a,
                            "no member reads %s, so it is not in the lag. To drop its offsets, run: "
                            "kraft-admin groups delete-offsets --group=%s --topic=%s",
                            json_string_value(topic), SHELL_WORD(field_text(group, "group")),
                            json_string_value(topic));
}

// Kafka's protocol has the slash of Java's addresses, and so has the JSON answer.
static void strip_slashes(const json_t *rows)
{
    json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        if (*field_text(row, "host") == '/')
            json_object_set_new(row, "host", json_string(field_text(row, "host") + 1));
}

static int refuse_unknown(struct admin *a, const char *id)
{
    const char *similar = names_suggest(a, NAMES_GROUP, slice_str(id));
    return admin_refused(a, "group %s does not exist%s", id,
                         *similar ? similar : "; 'kraft-admin groups list' shows those that do");
}

static void describe_batch(struct group_client *g, struct group_batch batch, json_t *groups)
{
    (void)admin_report(g->a, groups_lookup(g, batch));
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        e->summary = e->described;
        if (e->status == ADMIN_OK && !e->described)
            e->status = refuse_unknown(g->a, e->id);
    }
    (void)admin_report(g->a, groups_add_lag(g, batch));
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        g->id = e->id;
        if (e->status == ADMIN_OK && e->share)
            add_share_configs(g, e->summary);
        if (e->status != ADMIN_OK)
            continue;
        json_object_set(e->summary, "partitions", e->rows);
        json_array_append(groups, e->summary);
    }
}

static void print_causes(json_t *group, FILE *out)
{
    static const struct view outlook = {.line = OUTLOOK "."};
    static const struct view estimate = {.line = OUTLOOK ", in about {catch_up}."};
    static const struct view rebalances = {
        .line =
            "{rebalances_last_hour} rebalance{rebalances_last_hour#} in the last hour. The latest causes:",
        .rows = "rebalances",
        .columns = {{"AGO", "{age}"},
                    {TABLE_MINOR "GENERATION", "{generation}"},
                    {"CLIENT", "{client_id|-}"},
                    {TABLE_VITAL "HOST", "{host|-}"},
                    {TABLE_VITAL "REASON", "{reason}"}}};
    if (*field_text(group, "outlook") && field_number(group, "lag") > 0)
        view_print(field_number(group, "catch_up_ms") > 0 ? &estimate : &outlook, group, out);
    if (field_at(group, "rebalances", 0))
        view_print(&rebalances, group, out);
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
    strip_slashes(json_object_get(group, "partitions"));
    strip_slashes(json_object_get(group, "members"));
    strip_slashes(json_object_get(group, "rebalances"));
    view_print(args_flag(&a->args, "members") ? members : share ? &share_view : &offsets_view, group, stdout);
    if (field_at(group, "uncommitted", 0))
        view_print(&uncommitted, group, stdout);
    // A script takes every line below the heads for a partition, and a message for trouble.
    bool in_full = isatty(STDOUT_FILENO) || args_flag(&a->args, "wide");
    if (in_full)
        print_causes(group, stdout);
    (void)fflush(stdout); // the explanations follow the table, also in a pipe
    if (!in_full && field_number(group, "rebalances_last_hour") >= MANY_REBALANCES)
        print_causes(group, stderr);
    explain_stalls(a, json_object_get(group, "partitions"));
    explain_abandoned(a, group);
    groups_explain_stuck(group);
}

// The JSON answer is an object for one name, and an array for several or for a pattern.
static int describe_once(struct group_client *g, const json_t *names)
{
    struct admin *a = g->a;
    json_t *groups = group_hold(g, json_array());
    int status = ADMIN_OK;
    for (size_t next = 0; status != ADMIN_UNREACHABLE && next < json_array_size(names);) {
        struct group_batch batch = group_batch_next(g, names, &next);
        describe_batch(g, batch, groups);
        status = group_batch_status(batch, status);
    }
    if (json_array_size(groups) == 0)
        return status;
    groups_find_stuck(a, groups);
    json_t *answer = names_is_single(a, NAMES_GROUP) ? json_array_get(groups, 0) : groups;
    if (a->json)
        (void)admin_print(a, json_incref(answer),
                          args_flag(&a->args, "members") ? &members_view : &offsets_view);
    for (size_t i = 0; !a->json && i < json_array_size(groups); i++) {
        (void)fputs(i > 0 ? "\n" : "", stdout);
        print_group(a, json_array_get(groups, i));
    }
    return status ? status : admin_flush(a);
}

int groups_describe(struct group_client *g)
{
    static const sig_atomic_t never = 0;
    if (g->a->round == ADMIN_LATER_ROUND)
        g->retry_until = &never;
    json_t *names;
    int status = names_select(g->a, NAMES_GROUP, true, &names);
    if (status == ADMIN_OK && (status = describe_once(g, names)) != ADMIN_OK)
        g->a->round = ADMIN_LAST_ROUND; // no retry helps, as when the group is gone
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

// Returns how many groups have failed.
static size_t forget_failed_lags(struct group_batch batch)
{
    size_t failed = 0;
    for (size_t i = 0; i < batch.count; i++) {
        if (batch.at[i]->status == ADMIN_OK)
            continue;
        groups_forget_lag(batch.at[i]->summary);
        failed++;
    }
    return failed;
}

// Once a group has failed, the rest are not waited for.
static int add_lag(struct group_client *g, const json_t *groups)
{
    int status = ADMIN_OK;
    for (size_t next = 0; next < json_array_size(groups); group_release(g)) {
        struct group_batch batch = group_batch_next(g, groups, &next);
        batch.patience = status == ADMIN_OK ? KCLIENT_INSIST : KCLIENT_BRIEF;
        (void)admin_report(g->a, groups_add_lag(g, batch));
        status = group_batch_status(batch, status);
        (void)forget_failed_lags(batch);
    }
    return status;
}

// A lag that nobody asked for must neither fail the list nor hold it up for long.
static void add_lag_if_quick(struct group_client *g, json_t *groups)
{
    struct group_client quick = group_with_patience(g, ADMIN_OPTIONAL_WITHIN(QUICK_ANSWER_MS));
    struct kclient_limits *limits = &quick.patience.limits;
    size_t missed = 0;
    limits->dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    for (size_t next = 0; next < json_array_size(groups); group_release(g)) {
        if (next == 0 ||
            kclient_now_ms() < limits->deadline_ms) // each batch that is in time earns the next its own
            limits->deadline_ms = kclient_now_ms() + QUICK_LAG_MS;
        struct group_batch batch = group_batch_next(g, groups, &next);
        batch.patience = KCLIENT_BRIEF;
        (void)groups_add_lag(&quick, batch);
        missed += forget_failed_lags(batch);
    }
    if (missed > 0)
        (void)admin_refused(g->a, "the lag of %zu group%s is not shown; --lag waits for it", missed,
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
    json_t *found, *names;
    int status = names_select(a, NAMES_GROUP, false, &names), lag_status = ADMIN_OK;
    if (status)
        return status;
    status = admin_report(g->a, group_list_all(g, &found));
    if (args_flag(&a->args, "group"))
        keep_named(found, names);
    json_t *groups = json_incref(group_sorted(g, found, "group"));
    if (lag)
        lag_status = add_lag(g, groups);
    else
        add_lag_if_quick(g, groups);
    const struct view view = {.empty = status ? NULL : "no groups",
                              .columns = {{"GROUP", "{group}"},
                                          {TABLE_VITAL "STATE", "{state}"},
                                          {TABLE_MINOR "PROTOCOL", "{type}"},
                                          {TABLE_MINOR "USED BY", "{protocol_type|-}"},
                                          {TABLE_MINOR "COORDINATOR", "{coordinator}"},
                                          {TABLE_VITAL "LAG", "{lag_partial?at least :}{lag|-}"},
                                          {TABLE_VITAL "TIME LAG", "{lag_time|-}"},
                                          {"LAST COMMIT", "{commit_age|-}"},
                                          {TABLE_MINOR "EXPIRED", "{expired|-}"},
                                          {"READ/S", "{read_rate|-}"},
                                          {"WRITTEN/S", "{write_rate|-}"},
                                          {TABLE_MINOR "CATCH-UP", "{catch_up|-}"},
                                          {"REBALANCES/H", "{rebalances_last_hour|-}"},
                                          {TABLE_VITAL "OUTLOOK", "{outlook|-}"},
                                          {TABLE_MINOR "MEMBERS", "{member_count|-}"}}};
    (void)admin_print(a, groups, &view);
    return status ? status : lag_status;
}
