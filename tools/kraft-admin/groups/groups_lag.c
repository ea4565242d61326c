// SPDX-License-Identifier: Apache-2.0
// Computes a group's lag in records and in time, what has expired, the age of its commits and its outlook.
#include "core/base/consumer_lag.h"
#include "core/base/progress.h"
#include "core/protocol/activity.h"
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

static void set_rate(json_t *object, const char *key, int64_t per_hour)
{
    json_object_set_new(object, key, activity_json(progress_per_second(per_hour)));
}

static void set_summary(json_t *group, const struct lag_sum *sum)
{
    const struct consumer_lag lag = consumer_lag_judge(sum);
    const char *outlook = outlook_name(lag.outlook);
    int64_t ms = lag.catch_up_ms;
    set_lag(group, lag.lag, lag.lag_ms);
    json_object_set_new(group, "lag_partial", json_boolean(lag.partial && lag.lag >= 0));
    set_rate(group, "read_rate", lag.read_per_hour);
    set_rate(group, "write_rate", lag.written_per_hour);
    json_object_set_new(group, "outlook", outlook ? json_string(outlook) : json_null());
    json_object_set_new(group, "catch_up_ms", ms < 0 ? json_null() : json_integer(ms));
    json_object_set_new(group, "catch_up", ms < 0 ? json_null() : duration_text(ms));
}

void groups_forget_lag(json_t *group)
{
    set_summary(group, &(struct lag_sum){0});
    set_commits(group, -1, -1);
}

static bool is_abandoned(const json_t *row)
{
    return json_is_true(json_object_get(row, "abandoned"));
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

static enum lag_position position_of(const json_t *row)
{
    if (is_abandoned(row))
        return LAG_ABANDONED;
    if (field_number(row, "lag") > 0 && field_number(row, "lag_ms") == 0 &&
        field_number(row, "next_timestamp") < 0)
        return LAG_AT_MARKERS;
    if (field_number(row, "lag") >= 0)
        return LAG_MEASURED;
    if (field_number(row, "committed_offset") >= 0 || *field_text(row, "error"))
        return LAG_UNANSWERED;
    return field_number(row, "end_offset") == 0 ? LAG_UNUSED : LAG_UNCOMMITTED;
}

static struct partition_lag facts_of(const json_t *row, bool share)
{
    return (struct partition_lag){.topic = slice_str(field_text(row, "topic")),
                                  .position = position_of(row),
                                  .lag = field_number(row, "lag"),
                                  .lag_ms = field_number(row, "lag_ms"),
                                  .waited_ms = field_number(row, "waited_ms"),
                                  .read_per_hour = field_number(row, "read_per_hour"),
                                  .written_per_hour = field_number(row, "written_per_hour"),
                                  .commit_age_ms = share ? 0 : field_number(row, "commit_age_ms"),
                                  .commit_interval_ms = share ? 0 : field_number(row, "commit_interval_ms")};
}

// The lag in time is the age of the first record that is not committed.
static void measure_rows(json_t *rows)
{
    json_t *unknown = json_pack("{s:n, s:n, s:n, s:n, s:n, s:b}", "committed_offset", "end_offset",
                                "next_timestamp", "member_id", "host", "abandoned", false),
           *row;
    int64_t now = group_wall_ms();
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        int64_t lag = lag_of(row);
        int64_t age_ms = distance(field_number(row, "next_timestamp"), now);
        int64_t ms = lag > 0 ? consumer_lag_time(age_ms, field_number(row, "waited_ms")) : lag;
        if (json_is_false(json_object_get(row, "next_timestamp"))) { // only transaction markers are left
            json_object_del(row, "next_timestamp");
            ms = 0;
        }
        json_object_update_missing(row, unknown);
        set_lag(row, lag, ms);
        json_object_set_new(row, "beyond_end", json_boolean(is_beyond_end(row)));
        if (field_number(row, "commit_interval_ms") < 0)
            json_object_set_new(row, "commit_interval_ms", json_null());
    }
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
        if (expired >= 0 && !is_abandoned(row))
            total = total < 0 ? expired : total + expired;
    }
    set_commits(group, newest_ms, total);
}

static void count_expired(json_t *row, const json_t *commit)
{
    json_object_set_new(
        row, "expired",
        json_integer(distance(field_number(commit, "committed_offset"), field_number(row, "start_offset"))));
}

static bool has_expired(const struct group_entry *e)
{
    for (size_t i = 0; i < json_array_size(e->rows); i++)
        if (field_number(json_array_get(e->rows, i), "expired") > 0)
            return true;
    return false;
}

static json_t *rows_behind(struct group_client *g, struct group_batch batch)
{
    json_t *behind = group_hold(g, json_array()), *row;
    for (size_t i = 0; i < batch.count; i++)
        for (size_t k = 0; (row = json_array_get(batch.at[i]->rows, k)); k++)
            if (lag_of(row) > 0)
                json_array_append(behind, row);
    return behind;
}

// Adds "expired": the offsets that were deleted before the group had read them. An application may delete
// what it has just committed, as Kafka Streams does, so only commits that are read after the starts prove
// that. They replace `offsets`.
static struct admin_result add_expired(struct group_client *g, struct group_batch batch,
                                       struct admin_result *of_groups)
{
    json_t *behind = rows_behind(g, batch), *row;
    struct admin_result result = group_list_offsets(
        g, behind, &(struct offsets_query){.into = "start_offset", .timestamp = OFFSET_EARLIEST});
    for (size_t i = 0; (row = json_array_get(behind, i)); i++)
        count_expired(row, row);
    batch = group_batch_where(g, batch, has_expired);
    (void)admin_result_add(of_groups, group_batch_read_commits(g, batch, COMMITS_PLAIN));
    for (size_t i = 0; i < batch.count; i++)
        for (size_t k = 0; (row = json_array_get(batch.at[i]->rows, k)); k++)
            if (field_number(row, "expired") > 0)
                count_expired(row, group_find_row(batch.at[i]->offsets, field_text(row, "topic"),
                                                  field_number(row, "partition")));
    return result;
}

static struct admin_result find_existing(struct group_client *g, const json_t *rows, json_t **existing)
{
    json_t *topics = group_hold(g, json_object());
    for (size_t i = 0; i < json_array_size(rows); i++)
        (void)group_row(topics, field_text(json_array_get(rows, i), "topic"), 0);
    return json_object_size(topics) > 0 ? group_partitions(g, topics, existing) : ADMIN_SUCCESS;
}

// The partitions of the group's topics that have no commit. All groups share the rows of the table `missing`.
static json_t *list_uncommitted(const struct group_entry *e, const json_t *existing, json_t *missing)
{
    json_t *list = json_array();
    const char *previous = "";
    for (size_t i = 0; !e->share && i < json_array_size(e->rows); i++) {
        const char *topic = field_text(json_array_get(e->rows, i), "topic");
        if (is_abandoned(json_array_get(e->rows, i)))
            continue;
        for (int64_t p = 0; strcmp(topic, previous) != 0 && group_find_row(existing, topic, p); p++)
            if (field_number(group_find_row(e->offsets, topic, p), "committed_offset") < 0)
                json_array_append(list, group_row(missing, topic, p));
        previous = topic;
    }
    return list;
}

// Lists those of them that hold records. Where a group's consumers will start in them is their own choice, so
// their lag is unknown.
static struct admin_result add_uncommitted(struct group_client *g, struct group_batch batch,
                                           const json_t *existing)
{
    json_t *missing = group_hold(g, json_object()), *lists = group_hold(g, json_array()), *row;
    for (size_t i = 0; i < batch.count; i++)
        json_array_append_new(lists, list_uncommitted(batch.at[i], existing, missing));
    struct admin_result result = group_list_offsets(
        g, missing, &(struct offsets_query){.into = "start_offset", .timestamp = OFFSET_EARLIEST});
    if (!result.failed)
        result = group_list_offsets(g, missing,
                                    &(struct offsets_query){.into = "end_offset",
                                                            .rate_into = "written_per_hour",
                                                            .timestamp = OFFSET_LATEST});
    for (size_t i = 0; i < batch.count; i++) {
        json_t *uncommitted = json_array();
        for (size_t k = 0; (row = json_array_get(json_array_get(lists, i), k)); k++) {
            int64_t records = distance(field_number(row, "start_offset"), field_number(row, "end_offset"));
            json_object_set_new(row, "records", records < 0 ? json_null() : json_integer(records));
            if (records != 0)
                json_array_append(uncommitted, row);
        }
        json_object_set_new(batch.at[i]->summary, "uncommitted", uncommitted);
    }
    return result;
}

static void finish_row(json_t *row, const struct lag_sum *sum, bool share)
{
    const struct partition_lag facts = facts_of(row, share);
    if (!share && consumer_lag_is_stuck(sum, &facts, field_number(row, "expired")))
        json_object_set_new(row, "stuck", json_true());
    set_rate(row, "read_rate", facts.read_per_hour);
    set_rate(row, "write_rate", facts.written_per_hour);
    json_object_del(row, "waited_ms");
    json_object_del(row, "read_per_hour");
    json_object_del(row, "written_per_hour");
}

// The rows and "uncommitted" have their topics in the same order. A partition that is assigned and has no
// commit is in both, and is taken from the second, which also knows whether its records are gone.
static void judge(const struct group_entry *e, const json_t *existing)
{
    struct lag_sum sum = {0};
    json_t *abandoned = json_array(), *row;
    size_t next = 0;
    for (size_t i = 0; (row = json_array_get(e->rows, i)); i++) {
        const char *topic = field_text(row, "topic");
        const struct partition_lag facts = facts_of(row, e->share);
        bool exists = group_find_row(existing, topic, field_number(row, "partition")) != NULL;
        if (exists && (e->share || facts.position != LAG_UNCOMMITTED))
            consumer_lag_add(&sum, &facts);
        for (const json_t *p;
             (p = field_at(e->summary, "uncommitted", next)) && strcmp(field_text(p, "topic"), topic) == 0;
             next++)
            consumer_lag_add(
                &sum, &(struct partition_lag){.topic = facts.topic,
                                              .position = LAG_UNCOMMITTED,
                                              .written_per_hour = field_number(p, "written_per_hour")});
        if (is_abandoned(row) &&
            (i == 0 || strcmp(field_text(json_array_get(e->rows, i - 1), "topic"), topic) != 0))
            json_array_append_new(abandoned, json_string(topic));
    }
    for (size_t i = 0; (row = json_array_get(e->rows, i)); i++)
        finish_row(row, &sum, e->share);
    set_summary(e->summary, &sum);
    json_object_set_new(e->summary, "abandoned_topics", abandoned);
}

// A group that is listed as empty is not looked up.
static void count_members(const struct group_entry *e)
{
    if (e->described)
        json_object_set_new(e->summary, "member_count",
                            json_integer(field_number(e->described, "member_count")));
    else if (strcmp(field_text(e->summary, "state"), "Empty") == 0)
        json_object_set_new(e->summary, "member_count", json_integer(0));
}

static void date_rebalances(const json_t *group)
{
    json_t *row;
    for (size_t i = 0; (row = field_at(group, "rebalances", i)); i++)
        json_object_set_new(row, "age",
                            duration_text(distance(field_number(row, "time_ms"), group_wall_ms())));
}

// This takes requests for each group, so a list spares them where nobody reads, and can do without the
// answers.
static struct admin_result add_windows(struct group_client *g, struct group_entry *e)
{
    bool is_needed = e->summary == e->described;
    if (!is_needed && strcmp(field_text(e->summary, "state"), "Empty") == 0)
        return ADMIN_SUCCESS;
    struct admin_result result = share_group_add_windows(g, e->summary, e->rows);
    if (is_needed)
        e->status = admin_status_unreported(result);
    return result;
}

// The searches for the lag in time read the logs, so they come last.
// Its result is that of all groups. The failures of single ones are added to `of_groups`.
static struct admin_result ask_leaders(struct group_client *g, struct group_batch batch, json_t **existing,
                                       struct admin_result *of_groups)
{
    json_t *rows = group_batch_rows(g, batch);
    struct admin_result result = find_existing(g, rows, existing);
    if (!result.failed)
        result = group_list_offsets(g, rows,
                                    &(struct offsets_query){.into = "end_offset",
                                                            .rate_into = "written_per_hour",
                                                            .timestamp = OFFSET_LATEST});
    if (!result.failed)
        result = add_uncommitted(g, batch, *existing);
    if (!result.failed) // a share group goes on at the log's start
        result = add_expired(g, group_batch_where(g, batch, group_has_commits), of_groups);
    if (!result.failed)
        result = group_list_offsets(g, rows_behind(g, batch),
                                    &(struct offsets_query){.into = "next_timestamp",
                                                            .wait_into = "waited_ms",
                                                            .from = "committed_offset"});
    return result;
}

struct admin_result groups_add_lag(struct group_client *g, struct group_batch batch)
{
    struct admin_result all = groups_lookup_members(g, batch);
    (void)admin_result_add(&all, groups_read_offsets(g, batch, COMMITS_WITH_RATES));
    (void)admin_result_add(&all, group_batch_add_rebalances(g, group_batch_where(g, batch, NULL)));
    batch = group_batch_where(g, batch, NULL);
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        if (!e->share)
            groups_add_owners(e->offsets, e->described);
        e->rows = group_sorted(g, e->offsets, "topic");
    }
    json_t *existing = NULL;
    struct admin_result result = ask_leaders(g, batch, &existing, &all);
    int status = admin_status_unreported(result);
    (void)admin_result_add(&all, result);
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        sum_commits(e->summary, e->rows);
        measure_rows(e->rows);
        e->status = status == ADMIN_OK ? e->status : status;
        g->id = e->id;
        if (e->status == ADMIN_OK && e->share)
            (void)admin_result_add(&all, add_windows(g, e));
        judge(e, existing);
        count_members(e);
        date_rebalances(e->summary);
    }
    json_t *row;
    for (size_t i = 0; i < batch.count; i++) // only now, since the groups share these rows
        for (size_t k = 0; (row = field_at(batch.at[i]->summary, "uncommitted", k)); k++)
            json_object_del(row, "written_per_hour");
    return all;
}

// A refusal is left to the change itself, which names the right that it needs.
int groups_warn_if_in_use(struct group_client *g, const json_t *changed)
{
    struct group_batch one = group_batch_of_one(g);
    (void)admin_report(g->a, group_batch_try_commits(g, one, COMMITS_WITH_AGES));
    groups_warn_of_use(g, one.at[0], changed);
    return group_batch_end_one(g, one);
}

void groups_warn_of_use(struct group_client *g, const struct group_entry *e, const json_t *changed)
{
    json_t *table = e->offsets;
    int64_t outside_ms = e->outside_ms;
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
            e->id, json_string_value(group_hold(g, duration_text(outside_ms))));
}
