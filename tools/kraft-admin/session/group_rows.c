// SPDX-License-Identifier: Apache-2.0
// Tables of partitions, filled with a group's offsets and those of the logs.
#include <stdlib.h>

#include "core/protocol/copied_offset.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"

#define METADATA_VERSION 9     // topics by name
#define OFFSET_FETCH_VERSION 7 // one group, topics by name
#define ROW_KEY_BYTES 300      // a partition number and a topic name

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
        return group_check(g, response);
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

static int fetch_offsets(struct group_client *g, json_t **response, json_t **out)
{
    int status = group_call(g, KP_API_OFFSET_FETCH, OFFSET_FETCH_VERSION,
                            json_pack("{s:s, s:n}", "groupId", g->id, "topics"), response);
    *out = table_of(g, *response, "committedOffset", "committed_offset");
    return status ? status : group_check(g, *response);
}

int group_committed(struct group_client *g, json_t **out)
{
    json_t *r;
    return fetch_offsets(g, &r, out);
}

int group_committed_epochs(struct group_client *g, json_t **out)
{
    json_t *r;
    int status = fetch_offsets(g, &r, out);
    json_object_update_recursive(*out, table_of(g, r, "committedLeaderEpoch", "committed_epoch"));
    return status;
}

static void ask_for_ages(void *request, struct arena *arena)
{
    kp_tag_add_flag(&((struct kp_offset_fetch_request *)request)->unknown_tags, KP_TAG_COMMIT_AGE, arena);
}

static void take_age(const struct kp_unknown_tags *tags, json_t *json)
{
    bool told = kp_tag_has(tags, KP_TAG_COMMIT_AGE);
    json_object_set_new(json, "commitAgeMs", told ? json_integer(kp_tag_get_commit_age(tags)) : json_null());
}

static void take_ages(const void *response, json_t *json)
{
    const struct kp_offset_fetch_response *r = response;
    take_age(&r->unknown_tags, json);
    for (int32_t i = 0; i < r->topics_count; i++)
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++)
            take_age(&r->topics[i].partitions[k].unknown_tags,
                     field_at(field_at(json, "topics", (size_t)i), "partitions", (size_t)k));
}

int group_committed_ages(struct group_client *g, json_t **out, int64_t *outside_ms)
{
    json_t *r;
    g->add_tags = ask_for_ages;
    g->take_tags = take_ages;
    int status = fetch_offsets(g, &r, out);
    g->add_tags = NULL;
    g->take_tags = NULL;
    json_object_update_recursive(*out, table_of(g, r, "commitAgeMs", "commit_age_ms"));
    *outside_ms = field_number(r, "commitAgeMs");
    return status;
}

int group_partitions(struct group_client *g, json_t *table, json_t **out)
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
    return rc ? admin_failed(g->a, rc) : ADMIN_OK;
}

static int select_topic(struct group_client *g, const char *option, json_t *selected)
{
    const char *list = option + strcspn(option, ":");
    const char *topic = arena_printf(&g->a->arena, "%.*s", (int)(list - option), option);
    json_t *wanted = group_hold(g, json_object()), *existing;
    (void)group_row(wanted, topic, 0);
    int status = group_partitions(g, wanted, &existing);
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

// ---- ListOffsets

static void fill_request(struct arena *arena, const json_t *rows, const struct offsets_query *query,
                         struct kp_list_offsets_request *q)
{
    struct kp_list_offsets_request_list_offsets_partition *p =
        arena_alloc(arena, json_array_size(rows) * sizeof *p);
    struct kp_list_offsets_request_list_offsets_topic *t = NULL;
    q->topics = arena_zalloc(arena, json_array_size(rows) * sizeof *t);
    const json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++, p++) {
        if (!t || !slice_equal_str(t->name, field_text(row, "topic"))) {
            t = &q->topics[q->topics_count++];
            t->name = slice_str(field_text(row, "topic"));
            t->partitions = p;
        }
        t->partitions_count++;
        kp_list_offsets_request_list_offsets_partition_init(p);
        p->partition_index = (int32_t)field_number(row, "partition");
        p->timestamp = query->timestamp;
        if (query->from)
            kp_tag_add_search_from_offset(&p->unknown_tags, field_number(row, query->from), arena);
    }
}

// Asks a leader about a table of its partitions. Returns for how many it had an answer.
static size_t ask_leader(struct group_client *g, node_id leader, json_t *table,
                         const struct offsets_query *query)
{
    struct admin *a = g->a;
    struct kp_list_offsets_request q = {.replica_id = -1,
                                        .isolation_level = query->committed ? 1 : 0,
                                        .timeout_ms = a->client->opts.timeout_ms};
    struct kp_list_offsets_response r;
    fill_request(&a->arena, group_sorted(g, table, "topic"), query, &q);
    if (admin_call_node(a, leader, KP_API_LIST_OFFSETS, -1, &q, &r))
        return 0;
    size_t answered = 0;
    for (int32_t i = 0; i < r.topics_count; i++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r.topics[i].name));
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++) {
            const struct kp_list_offsets_response_list_offsets_partition_response *p =
                &r.topics[i].partitions[k];
            json_t *row = group_find_row(table, topic, p->partition_index);
            answered += p->error_code == KE_NONE;
            if (p->error_code)
                (void)err_set(&a->err, ERR_AGAIN, "%s-%d: %s", topic, p->partition_index,
                              kafka_error_name(p->error_code));
            else if (!query->from)
                json_object_set_new(row, query->into, json_integer(p->offset));
            else if (p->offset >= field_number(row, query->from)) // else the broker may not know the tag
                json_object_set_new(row, query->into,
                                    p->timestamp < 0 ? json_false() : json_integer(p->timestamp));
            if (query->epoch_into && p->error_code == KE_NONE)
                json_object_set_new(row, query->epoch_into, json_integer(p->leader_epoch));
        }
    }
    return answered;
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

static size_t ask_leaders(struct group_client *g, json_t *table, const json_t *leaders,
                          const struct offsets_query *query)
{
    json_t *by_leader = group_by_leader(g, table, leaders);
    size_t answered = 0;
    for (void *it = json_object_iter(by_leader); it; it = json_object_iter_next(by_leader, it))
        answered += ask_leader(g, (node_id)strtol(json_object_iter_key(it), NULL, 10),
                               json_object_iter_value(it), query);
    return answered;
}

int group_list_offsets(struct group_client *g, json_t *table, const struct offsets_query *query)
{
    if (json_object_size(table) == 0)
        return ADMIN_OK;
    int64_t since = 0;
    do {
        json_t *leaders;
        int status = group_partitions(g, table, &leaders);
        if (status || ask_leaders(g, table, leaders, query) == json_object_size(table) || !query->required)
            return status;
    } while (group_retry(g, &since));
    return admin_failed(g->a, ERR_AGAIN);
}
