// SPDX-License-Identifier: Apache-2.0
// Computes a group's lag in records and in time, and whether that covers every partition that it should read.
#include <strings.h>

#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/topics/topics.h"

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

void groups_forget_lag(json_t *group)
{
    set_lag(group, -1, -1);
    json_object_set_new(group, "lag_partial", json_false());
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
    g->share = share;
    if (status == ADMIN_OK)
        status = share ? share_group_offsets(g, &table) : group_committed(g, &table);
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
    *rows = group_sorted(g, table, "topic");
    sum_lag(group, *rows);
    return status == ADMIN_OK ? judge_sum(g, group, table) : status;
}
