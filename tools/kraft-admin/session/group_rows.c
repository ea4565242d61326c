// SPDX-License-Identifier: Apache-2.0
// Tables of partitions, filled with a group's offsets and those of the logs.
#include <stdlib.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/session/group_batch.h"
#include "tools/kraft-admin/session/names.h"

#define METADATA_VERSION 9 // topics by name
#define ROW_KEY_BYTES 300  // a partition number and a topic name

static const char *row_key(char key[ROW_KEY_BYTES], const char *topic, int64_t partition)
{
    (void)snprintf(key, ROW_KEY_BYTES, "%lld %s", (long long)partition, topic);
    return key;
}

json_t *group_find_row(const json_t *table, const char *topic, int64_t partition)
{
    char key[ROW_KEY_BYTES];
    return json_object_get(table, row_key(key, topic, partition));
}

json_t *group_row(json_t *table, const char *topic, int64_t partition)
{
    char key[ROW_KEY_BYTES];
    json_t *row = json_object_get(table, row_key(key, topic, partition));
    if (!row) {
        row = json_pack("{s:o, s:I}", "topic", admin_text(slice_str(topic)), "partition",
                        (json_int_t)partition);
        json_object_set_new_nocheck(table, key, row);
    }
    return row;
}

void group_put_row(json_t *table, json_t *row)
{
    char key[ROW_KEY_BYTES];
    json_object_set_nocheck(table, row_key(key, field_text(row, "topic"), field_number(row, "partition")),
                            row);
}

struct sort_key {
    const char *name;
    int64_t partition;
    json_t *row;
};

static int by_name_and_partition(const void *a, const void *b)
{
    const struct sort_key *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

json_t *group_sorted(struct group_client *g, json_t *table, const char *name)
{
    struct sort_key *keys = arena_alloc(&g->a->arena, json_object_size(table) * sizeof *keys);
    size_t count = 0;
    for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it)) {
        json_t *row = json_object_iter_value(it);
        keys[count++] = (struct sort_key){field_text(row, name), field_number(row, "partition"), row};
    }
    qsort(keys, count, sizeof *keys, by_name_and_partition);
    json_t *rows = group_hold(g, json_array());
    for (size_t i = 0; i < count; i++)
        json_array_append(rows, keys[i].row);
    return rows;
}

json_t *group_topics(struct group_client *g, json_t *table)
{
    json_t *rows = group_sorted(g, table, "topic"), *topics = group_hold(g, json_array()), *topic = NULL,
           *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        if (!topic || strcmp(field_text(topic, "name"), field_text(row, "topic")) != 0) {
            topic = json_pack("{s:s, s:[]}", "name", field_text(row, "topic"), "partitions");
            json_array_append_new(topics, topic);
        }
        json_array_append_new(json_object_get(topic, "partitions"),
                              json_pack("{s:I, s:I, s:I}", "partitionIndex", field_number(row, "partition"),
                                        "committedOffset", field_number(row, "new_offset"),
                                        "committedLeaderEpoch", field_number(row, "new_epoch")));
    }
    return topics;
}

// A table of the partitions of a response, with their field `from` as `into`.
static json_t *table_of(struct group_client *g, const json_t *response, const char *from, const char *into)
{
    json_t *table = group_hold(g, json_object()), *topic, *p;
    for (size_t i = 0; (topic = field_at(response, "topics", i)); i++)
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
            json_object_set(group_row(table, field_text(topic, "name"), field_number(p, "partitionIndex")),
                            into, json_object_get(p, from));
    return table;
}

int group_check_rows(struct group_client *g, json_t *response, json_t *table)
{
    if (json_integer_value(json_object_get(response, "errorCode"))) {
        json_object_clear(table);
        return admin_report(g->a, group_check(g, response));
    }
    int status = ADMIN_OK;
    json_t *errors = table_of(g, response, "errorCode", "error");
    for (void *it = json_object_iter(errors); it; it = json_object_iter_next(errors, it)) {
        const json_t *row = json_object_iter_value(it);
        if (field_number(row, "error") == KE_NONE)
            continue;
        char *name =
            arena_printf(&g->a->arena, "%s-%lld", field_text(row, "topic"), field_number(row, "partition"));
        status = admin_refusal(g->a, slice_str(name), (int)field_number(row, "error"), SLICE_NULL);
        json_object_del(table, json_object_iter_key(it));
    }
    return status;
}

static int fetch_offsets(struct group_client *g, enum commit_detail detail, json_t **out)
{
    struct group_batch one = group_batch_of_one(g);
    (void)admin_report(g->a, group_batch_read_commits(g, one, detail));
    *out = one.at[0]->offsets;
    return group_batch_end_one(g, one);
}

int group_committed(struct group_client *g, json_t **out)
{
    return fetch_offsets(g, COMMITS_PLAIN, out);
}

int group_committed_epochs(struct group_client *g, json_t **out)
{
    return fetch_offsets(g, COMMITS_WITH_EPOCHS, out);
}

struct admin_result group_partitions(struct group_client *g, json_t *table, json_t **out)
{
    json_t *q = json_pack("{s:O, s:b}", "topics", table ? group_topics(g, table) : json_null(),
                          "allowAutoTopicCreation", false),
           *r;
    int64_t since = 0;
    int rc;
    do
        rc = group_call_node(g, -1, KP_API_METADATA, METADATA_VERSION, json_incref(q), &r);
    while (rc && rc != ERR_UNSUPPORTED && rc != ERR_TOO_LARGE && group_retry(g, &since));
    json_decref(q);
    *out = table_of(g, r, "leaderId", "leader");
    return rc ? admin_failure_of_call(g->a, rc) : ADMIN_SUCCESS;
}

static int select_topic(struct group_client *g, const char *option, json_t *selected)
{
    const char *list = option + strcspn(option, ":");
    const char *topic = arena_printf(&g->a->arena, "%.*s", (int)(list - option), option);
    json_t *wanted = group_hold(g, json_object()), *existing;
    (void)group_row(wanted, topic, 0);
    int status = admin_report(g->a, group_partitions(g, wanted, &existing));
    struct kp_metadata_response m;
    if (status == ADMIN_OK && json_object_size(existing) == 0)
        return admin_find_leaders(g->a, topic, &m) == ERR_INVALID
                   ? admin_failed(g->a, ERR_INVALID)
                   : admin_refused(g->a, "topic %s does not exist%s", topic,
                                   names_suggest(g->a, NAMES_TOPIC, slice_str(topic)));
    for (size_t p = 0; !*list && p < json_object_size(existing); p++)
        (void)group_row(selected, topic, (int64_t)p);
    for (char *end; status == ADMIN_OK && *list; list = end) {
        long long p = strtoll(list + 1, &end, 10);
        if (end == list + 1 || (*end && *end != ','))
            return admin_usage(g->a, "--topic must be NAME or NAME:PARTITION,PARTITION, not %s", option);
        if (!group_find_row(existing, topic, p))
            return admin_refused(g->a, "topic %s has no partition %lld", topic, p);
        (void)group_row(selected, topic, p);
    }
    return status;
}

int group_select(struct group_client *g, json_t **out)
{
    *out = group_hold(g, json_object());
    int next = 0, status = ADMIN_OK;
    for (const char *option; status == ADMIN_OK && (option = args_each(&g->a->args, "topic", &next));) {
        char *list = arena_printf(&g->a->arena, "%s", option);
        while (status == ADMIN_OK && list) // before a colon, a comma separates topics
            status = select_topic(g, strsep(&list, list[strcspn(list, ",:")] == ',' ? "," : ""), *out);
    }
    return status;
}

json_t *group_by_leader(struct group_client *g, json_t *table, const json_t *leaders)
{
    json_t *by_leader = group_hold(g, json_object());
    for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it)) {
        json_t *row = json_object_iter_value(it);
        json_int_t leader = field_number(json_object_get(leaders, json_object_iter_key(it)), "leader");
        if (leader < 0) {
            (void)err_set(&g->a->err, ERR_AGAIN, "%s-%lld has no leader", field_text(row, "topic"),
                          field_number(row, "partition"));
            continue;
        }
        const char *id = arena_printf(&g->a->arena, "%lld", leader);
        if (!json_object_get(by_leader, id))
            json_object_set_new(by_leader, id, json_object());
        json_object_set(json_object_get(by_leader, id), json_object_iter_key(it), row);
    }
    return by_leader;
}

// ---- ListOffsets

static void take_offset(json_t *row, const struct kclient_offset *found, const struct offsets_query *query)
{
    if (!query->from)
        json_object_set_new(row, query->into, json_integer(found->offset));
    else if (found->offset >= found->from) // else the broker may not know the tag
        json_object_set_new(row, query->into,
                            found->timestamp < 0 ? json_false() : json_integer(found->timestamp));
    if (query->rate_into)
        json_object_set_new(row, query->rate_into, json_integer(found->per_hour));
    if (query->wait_into)
        json_object_set_new(row, query->wait_into, json_integer(found->waited_ms));
    if (query->epoch_into && (!query->from || found->offset >= found->from))
        json_object_set_new(row, query->epoch_into, json_integer(found->epoch));
}

// Even an optional query fails if no broker names the leaders.
static int list_offsets(struct group_client *g, const json_t *rows, const struct offsets_query *query,
                        enum kclient_patience patience)
{
    size_t count = json_array_size(rows);
    struct kclient_offset *found = mem_calloc(count + 1, sizeof *found);
    for (size_t i = 0; i < count; i++) {
        const json_t *row = json_array_get(rows, i);
        found[i].item = (struct kclient_item){.name = slice_str(field_text(row, "topic")),
                                              .partition = (partition_id)field_number(row, "partition"),
                                              .node = KCLIENT_LOOK_UP};
        found[i].from = query->from ? field_number(row, query->from) : 0;
    }
    const struct kclient_offset_query asked = {query->timestamp, query->committed, query->from != NULL,
                                               query->rate_into || query->wait_into};
    int rc = kclient_list_offsets(g->a->client, asked, found, count, group_retries(g, patience), &g->a->err);
    bool matters = query->required;
    for (size_t i = 0; i < count; i++) {
        const struct kclient_item *item = &found[i].item;
        matters |= item->node == KCLIENT_LOOK_UP;
        if (item->error == KE_NONE)
            take_offset(json_array_get(rows, i), &found[i], query);
        else if (rc == 0)
            rc = err_set(&g->a->err, ERR_INVALID, SLICE_FMT "-%d: %s", SLICE_ARG(item->name), item->partition,
                         kafka_error_name(item->error));
    }
    mem_free(found);
    return matters ? rc : 0;
}

struct admin_result group_list_offsets(struct group_client *g, json_t *table,
                                       const struct offsets_query *query)
{
    const json_t *rows = json_is_array(table) ? table : group_sorted(g, table, "topic");
    int rc = list_offsets(g, rows, query, query->required ? KCLIENT_INSIST : KCLIENT_BRIEF);
    while (group_goes_on(g, rc))
        rc = list_offsets(g, rows, query, query->required ? KCLIENT_INSIST : KCLIENT_FOLLOW);
    return rc ? admin_failure_of_call(g->a, query->required ? ERR_AGAIN : rc) : ADMIN_SUCCESS;
}
