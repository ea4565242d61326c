// SPDX-License-Identifier: Apache-2.0
// Finds where a group stands still, and whether at a record or at an open transaction.
#include "core/base/consumer_lag.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/groups/txn.h"
#include "tools/kraft-admin/topics/topics.h"

#define NAMED_MAX 3 // partitions of a group, and as many transactions; the rest are counted

static double read_rate(const json_t *row)
{
    const json_t *rate = json_object_get(row, "read_rate");
    return json_is_number(rate) ? json_number_value(rate) : -1;
}

// A group keeps its offsets in the partitions that its members no longer read.
static bool is_read(const json_t *group, const json_t *row)
{
    return *field_text(row, "member_id") || !field_at(group, "members", 0);
}

static bool stands_still(const json_t *group, const json_t *row)
{
    return json_is_true(json_object_get(row, "stuck")) && is_read(group, row);
}

// An old open transaction is a fact whatever the group's commit interval is, so this does not wait for that.
static bool may_be_held(const json_t *group, const json_t *row)
{
    if (field_number(row, "committed_offset") < 0)
        return field_number(row, "end_offset") > 0;
    return field_number(row, "lag_ms") >= STANDSTILL_MS && read_rate(row) == 0 &&
           field_number(row, "expired") <= 0 && is_read(group, row);
}

static bool is_share(const json_t *group)
{
    return strcmp(field_text(group, "type"), "share") == 0;
}

static json_t *same_partition(const json_t *table, const json_t *row)
{
    return group_find_row(table, field_text(row, "topic"), field_number(row, "partition"));
}

// Keeps the partitions whose last stable offset has long stood still, and adds it and its record's time.
static void keep_blocked(struct group_client *g, json_t *table)
{
    json_t *rows = group_sorted(g, table, "topic"), *unstable = group_hold(g, json_array()), *row;
    (void)group_list_offsets(
        g, rows, &(struct offsets_query){.into = "stable", .timestamp = OFFSET_LATEST, .committed = true});
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        if (field_number(row, "stable") >= 0 && field_number(row, "stable") < field_number(row, "end_offset"))
            json_array_append(unstable, row);
    (void)group_list_offsets(g, unstable, &(struct offsets_query){.into = "since", .from = "stable"});
    json_object_clear(table);
    for (size_t i = 0; (row = json_array_get(unstable, i)); i++)
        if (field_number(row, "since") >= 0 && group_wall_ms() - field_number(row, "since") >= STANDSTILL_MS)
            group_put_row(table, row);
}

// Adds the "transaction" to those. This takes further rights, so it may fail, and does so silently.
static void find_transactions(struct admin *a, json_t *table)
{
    struct group_client g = {
        .a = a, .patience = ADMIN_OPTIONAL, .transactional = true, .coordinator = -1, .held = json_array()};
    keep_blocked(&g, table);
    json_t *open = txn_open_in(&g, table), *txn;
    for (size_t i = 0; (txn = json_array_get(open, i)); i++)
        if (field_number(txn, "first_offset") == field_number(txn, "stable"))
            json_object_set(same_partition(table, txn), "transaction", txn);
    group_close(&g);
}

static json_t *holder_json(const json_t *blocked)
{
    const json_t *txn = json_object_get(blocked, "transaction");
    return json_pack("{s:I, s:O?, s:O?, s:O?}", "first_offset", field_number(blocked, "stable"),
                     "transactional_id", json_object_get(txn, "transactional_id"), "open_ms",
                     json_object_get(txn, "open_ms"), "open_for", json_object_get(txn, "open_for"));
}

// Markers may lie between a commit and a transaction, so the next record's time tells whether it is reached.
static void judge(const json_t *group, const json_t *table)
{
    json_t *row;
    for (size_t i = 0; (row = field_at(group, "partitions", i)); i++) {
        const json_t *blocked = may_be_held(group, row) ? same_partition(table, row) : NULL;
        bool held = blocked && field_number(row, "committed_offset") <= field_number(blocked, "stable");
        bool reached = held && field_number(row, "next_timestamp") == field_number(blocked, "since");
        json_object_set_new(row, "held_by", held ? holder_json(blocked) : json_null());
        json_object_set_new(row, "stuck", json_boolean(stands_still(group, row) && !reached));
    }
}

void groups_find_stuck(struct admin *a, const json_t *groups)
{
    json_t *table = json_object(), *group, *row;
    for (size_t i = 0; (group = json_array_get(groups, i)); i++)
        for (size_t k = 0; !is_share(group) && (row = field_at(group, "partitions", k)); k++)
            if (may_be_held(group, row))
                json_object_set(group_row(table, field_text(row, "topic"), field_number(row, "partition")),
                                "end_offset", json_object_get(row, "end_offset"));
    if (json_object_size(table) > 0)
        find_transactions(a, table);
    for (size_t i = 0; (group = json_array_get(groups, i)); i++)
        if (!is_share(group))
            judge(group, table);
    json_decref(table);
}

static void explain_records(const json_t *group)
{
    static const struct view view = {
        .line =
            "{topic}-{partition} is stuck at offset {committed_offset} while other partitions move. Its "
            "consumer may fail on this record:\n"
            "  kraft-admin consume --topic={topic} -p {partition} --offset {committed_offset} -n 1 -f json"};
    int count = 0;
    json_t *row;
    for (size_t i = 0; (row = field_at(group, "partitions", i)); i++)
        if (json_is_true(json_object_get(row, "stuck")) && ++count <= NAMED_MAX)
            view_print(&view, row, stderr);
    if (count > NAMED_MAX)
        (void)fprintf(stderr, "%d partitions are stuck in all; --output json marks them.\n", count);
}

static void explain_transactions(const json_t *group)
{
    static const struct view view = {
        .line = "Transaction {transactional_id|(id unknown)}, open for {open_for|a while}, holds "
                "read_committed consumers at offset {first_offset} of {topic}-{partition}:\n"
                "  kraft-admin txn blockers --topic={topic}"};
    json_t *named = json_object(), *row;
    size_t count = 0;
    for (size_t i = 0; (row = field_at(group, "partitions", i)); i++) {
        json_t *holder = json_object_get(row, "held_by");
        if (!json_is_object(holder))
            continue;
        count++;
        const char *id = field_text(holder, "transactional_id");
        if (json_object_get(named, id) || json_object_size(named) == NAMED_MAX)
            continue;
        json_t *line = json_copy(row);
        json_object_update(line, holder);
        view_print(&view, line, stderr);
        json_object_set_new(named, id, line);
    }
    if (count > json_object_size(named))
        (void)fprintf(stderr, "%zu partitions are held back in all.\n", count);
    json_decref(named);
}

void groups_explain_stuck(const json_t *group)
{
    explain_records(group);
    explain_transactions(group);
}
