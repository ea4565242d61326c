// SPDX-License-Identifier: Apache-2.0
// Computes a group's lag in records and in time, how much of it has expired, and how old its commits are.
#include <strings.h>

#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/topics/topics.h"

#define IN_USE_MS 3600000 // since a commit; a job may commit only at its checkpoints

void groups_add_owners(json_t *table, const json_t *group)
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

// -1 stands for unknown.
static void set_commits(json_t *object, int64_t age_ms, int64_t expired)
{
    json_object_set_new(object, "commit_age_ms", age_ms < 0 ? json_null() : json_integer(age_ms));
    json_object_set_new(object, "commit_age", age_ms < 0 ? json_null() : duration_text(age_ms));
    json_object_set_new(object, "expired", expired < 0 ? json_null() : json_integer(expired));
}

void groups_forget_lag(json_t *group)
{
    set_lag(group, -1, -1);
    json_object_set_new(group, "lag_partial", json_false());
    set_commits(group, -1, -1);
}

static int64_t distance(int64_t from, int64_t to)
{
    if (from < 0 || to < 0)
        return -1;
    return to > from ? to - from : 0;
}

// The ends are read after the commits, so this is no race with a consumer.
static bool is_beyond_end(const json_t *row)
{
    int64_t end = field_number(row, "end_offset");
    return end >= 0 && field_number(row, "committed_offset") > end;
}

// The coordinator computes a share group's lag, because records after its start offset may be finished.
static int64_t lag_of(const json_t *row)
{
    if (is_beyond_end(row)) // the commit is of another log, and says nothing about what was read of this one
        return -1;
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
        if (json_is_false(json_object_get(row, "next_timestamp"))) { // only transaction markers are left
            json_object_del(row, "next_timestamp");
            ms = 0;
        }
        json_object_update_missing(row, unknown);
        set_lag(row, lag, ms);
        json_object_set_new(row, "beyond_end", json_boolean(is_beyond_end(row)));
        if (lag >= 0)
            total = total < 0 ? lag : total + lag;
        worst_ms = ms > worst_ms ? ms : worst_ms;
    }
    set_lag(group, total, worst_ms);
    json_decref(unknown);
}

// A group has the age of its newest commit, and the sum of what has expired.
static void sum_commits(json_t *group, json_t *rows)
{
    int64_t newest_ms = -1;
    int64_t total = -1;
    json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        int64_t age_ms = field_number(row, "commit_age_ms");
        int64_t expired = lag_of(row) == 0 ? 0 : field_number(row, "expired");
        set_commits(row, age_ms, expired);
        if (age_ms >= 0 && (newest_ms < 0 || age_ms < newest_ms))
            newest_ms = age_ms;
        if (expired >= 0)
            total = total < 0 ? expired : total + expired;
    }
    set_commits(group, newest_ms, total);
}

// Returns whether the log starts after the commit in any partition.
static bool count_expired(json_t *behind, const json_t *commits)
{
    bool any = false;
    for (void *it = json_object_iter(behind); it; it = json_object_iter_next(behind, it)) {
        json_t *row = json_object_iter_value(it);
        int64_t committed =
            field_number(json_object_get(commits, json_object_iter_key(it)), "committed_offset");
        int64_t expired = distance(committed, field_number(row, "start_offset"));
        json_object_set_new(row, "expired", json_integer(expired));
        any |= expired > 0;
    }
    return any;
}

// Adds "expired": the offsets that were deleted before the group had read them. An application may delete
// what it has just committed, as Kafka Streams does, so only commits that are read after the starts prove
// that.
static int add_expired(struct group_client *g, json_t *behind)
{
    int status = group_list_offsets(
        g, behind, &(struct offsets_query){.into = "start_offset", .timestamp = OFFSET_EARLIEST});
    json_t *commits = NULL;
    if (status != ADMIN_OK || !count_expired(behind, behind))
        return status;
    status = group_committed(g, &commits);
    (void)count_expired(behind, commits);
    return status;
}

// Lists the partitions of the group's topics that hold records but have no commit. Where its consumers will
// start in them is their own choice, so their lag is unknown.
static int add_uncommitted(struct group_client *g, json_t *group, const json_t *table, json_t *existing)
{
    json_t *missing = group_hold(g, json_object());
    for (void *it = json_object_iter(existing); it; it = json_object_iter_next(existing, it)) {
        const json_t *row = json_object_iter_value(it);
        if (field_number(json_object_get(table, json_object_iter_key(it)), "committed_offset") < 0)
            (void)group_row(missing, field_text(row, "topic"), field_number(row, "partition"));
    }
    int status = group_list_offsets(
        g, missing, &(struct offsets_query){.into = "start_offset", .timestamp = OFFSET_EARLIEST});
    if (status == ADMIN_OK)
        status = group_list_offsets(
            g, missing, &(struct offsets_query){.into = "end_offset", .timestamp = OFFSET_LATEST});
    json_t *rows = group_sorted(g, missing, "topic");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        int64_t records = distance(field_number(row, "start_offset"), field_number(row, "end_offset"));
        json_object_set_new(row, "records", records < 0 ? json_null() : json_integer(records));
        if (records != 0)
            json_array_append(json_object_get(group, "uncommitted"), row);
    }
    return status;
}

// Offsets in a topic that was deleted do not count.
static int judge_sum(struct group_client *g, json_t *group, json_t *table)
{
    json_t *existing = NULL;
    json_object_set_new(group, "uncommitted", json_array());
    int status = json_object_size(table) > 0 ? group_partitions(g, table, &existing) : ADMIN_OK;
    if (status == ADMIN_OK && !g->share)
        status = add_uncommitted(g, group, table, existing);
    bool partial = field_at(group, "uncommitted", 0) != NULL;
    for (void *it = json_object_iter(existing); it; it = json_object_iter_next(existing, it)) {
        const json_t *row = json_object_get(table, json_object_iter_key(it));
        partial |=
            row && field_number(row, "lag") < 0 && (g->share || field_number(row, "committed_offset") >= 0);
    }
    json_object_set_new(group, "lag_partial", json_boolean(partial && field_number(group, "lag") >= 0));
    return status;
}

int groups_add_lag(struct group_client *g, json_t *group, json_t **rows)
{
    json_t *table = NULL;
    json_t *described = group;
    json_t *behind = group_hold(g, json_object());
    bool share = strcasecmp(field_text(group, "type"), "share") == 0;
    bool lacks_members =
        !json_object_get(group, "members") && strcmp(field_text(group, "state"), "Empty") != 0;
    int status = lacks_members && !share ? group_lookup(g, &described) : ADMIN_OK;
    int64_t outside_ms;
    g->share = share;
    if (status == ADMIN_OK)
        status = share ? share_group_offsets(g, &table) : group_committed_ages(g, &table, &outside_ms);
    if (status == ADMIN_OK && !share)
        groups_add_owners(table, described);
    if (status == ADMIN_OK)
        status = group_list_offsets(
            g, table, &(struct offsets_query){.into = "end_offset", .timestamp = OFFSET_LATEST});
    for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it))
        if (lag_of(json_object_iter_value(it)) > 0)
            json_object_set(behind, json_object_iter_key(it), json_object_iter_value(it));
    if (status == ADMIN_OK)
        status = group_list_offsets(
            g, behind, &(struct offsets_query){.into = "next_timestamp", .from = "committed_offset"});
    if (status == ADMIN_OK && !share) // a share group goes on at the log's start
        status = add_expired(g, behind);
    *rows = group_sorted(g, table, "topic");
    sum_commits(group, *rows);
    sum_lag(group, *rows);
    return status == ADMIN_OK ? judge_sum(g, group, table) : status;
}

int groups_warn_if_in_use(struct group_client *g, const json_t *changed)
{
    json_t *table;
    int64_t outside_ms;
    g->a->muted = true; // a refusal is left to the change itself, which names the right that it needs
    int status = group_committed_ages(g, &table, &outside_ms);
    g->a->muted = false;
    if (status != ADMIN_OK && g->coordinator < 0) {
        (void)admin_refused(g->a, "%s", g->a->said.text);
        return status;
    }
    bool recent = false;
    for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it)) {
        int64_t age_ms = field_number(json_object_iter_value(it), "commit_age_ms");
        if (!changed || json_object_get(changed, json_object_iter_key(it)))
            recent |= age_ms >= 0 && age_ms < IN_USE_MS;
    }
    if (recent && outside_ms >= 0 && outside_ms < IN_USE_MS)
        (void)admin_refused(
            g->a,
            "warning: group %s may be in use: a consumer that is no member committed %s ago. If it "
            "still runs, its next commit undoes this; stop it first",
            g->id, json_string_value(group_hold(g, duration_text(outside_ms))));
    return ADMIN_OK;
}
