// SPDX-License-Identifier: Apache-2.0
// The requests that kraft-admin groups sends about share groups in place of those about consumer groups.
#include <stdlib.h>

#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "tools/kraft-admin/groups/groups.h"

#define DESCRIBE_OFFSETS_VERSION 1 // has the lag

int share_group_describe(struct group_client *g, json_t **response)
{
    int status =
        admin_report(g->a, group_call_if_served(g, KP_API_SHARE_GROUP_DESCRIBE, SHARE_GROUP_DESCRIBE_VERSION,
                                                json_pack("{s:[s]}", "groupIds", g->id), response));
    int error = group_error(*response);
    g->share = *response && (error == KE_NONE || error == KE_TOPIC_AUTHORIZATION_FAILED);
    return status;
}

static json_t *number_or_null(json_int_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}

// A partition whose leader is down has an error and no lag, but may still have its start offset.
static void add_start_offset(json_t *table, const char *topic, json_t *p)
{
    int error = group_error(p);
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION || error == KE_UNKNOWN_TOPIC_ID)
        return;
    json_t *row = group_row(table, topic, field_number(p, "partitionIndex"));
    json_object_set_new(row, "committed_offset", number_or_null(field_number(p, "startOffset")));
    json_object_set_new(row, "lag", number_or_null(field_number(p, "lag")));
    if (error && field_number(p, "startOffset") < 0)
        json_object_set_new(row, "error", json_string(kafka_error_name(error)));
}

static const void *ask_offsets(struct slice *ids, int32_t count, struct arena *arena)
{
    struct kp_describe_share_group_offsets_request q = {
        .groups = arena_zalloc(arena, (size_t)count * sizeof *q.groups), .groups_count = count};
    for (int32_t i = 0; i < count; i++) {
        q.groups[i].group_id = ids[i];
        q.groups[i].topics_count = -1; // all
    }
    return arena_dup(arena, &q, sizeof q);
}

struct admin_result share_groups_read_offsets(struct group_client *g, struct group_batch batch)
{
    static const struct group_api api = {KP_API_DESCRIBE_SHARE_GROUP_OFFSETS, DESCRIBE_OFFSETS_VERSION,
                                         "groups", ask_offsets, false};
    json_t *topic, *p;
    struct admin_result all = group_batch_call(g, batch, &api);
    for (size_t n = 0; n < batch.count; n++) {
        struct group_entry *e = batch.at[n];
        e->offsets = group_hold(g, json_object());
        for (size_t i = 0; e->error == KE_NONE && (topic = field_at(e->answer, "topics", i)); i++)
            for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
                add_start_offset(e->offsets, field_text(topic, "topicName"), p);
        if (e->error == KE_GROUP_ID_NOT_FOUND)
            e->error = KE_NONE;
    }
    (void)admin_result_add(&all, group_batch_check(g, batch));
    return all;
}

int share_group_offsets(struct group_client *g, json_t **out)
{
    struct group_batch one = group_batch_of_one(g);
    (void)admin_report(g->a, share_groups_read_offsets(g, one));
    *out = one.at[0]->offsets;
    return group_batch_end_one(g, one);
}

// ---- changes

// Turns the "topics" of group_topics into those of AlterShareGroupOffsets or DeleteShareGroupOffsets.
static json_t *request_for(struct group_client *g, json_t *table)
{
    json_t *topics = group_topics(g, table), *topic, *p;
    for (size_t i = 0; (topic = json_array_get(topics, i)); i++) {
        json_object_set(topic, "topicName", json_object_get(topic, "name"));
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
            json_object_set(p, "startOffset", json_object_get(p, "committedOffset"));
    }
    return json_pack("{s:s, s:O}", "groupId", g->id, "topics", topics);
}

// Sends the request, and leaves a response in the form that group_check_rows reads.
static int change_offsets(struct group_client *g, int api_key, json_t *table, json_t **response)
{
    json_t *topic;
    int status = admin_report(g->a, group_call(g, api_key, 0, request_for(g, table), response));
    if (status)
        return status;
    if (group_error(*response) == KE_NON_EMPTY_GROUP)
        return admin_refused(g->a, "group %s has members; stop its consumers first. Nothing was changed",
                             g->id);
    for (size_t i = 0; (topic = field_at(*response, "responses", i)); i++)
        json_object_set(topic, "name", json_object_get(topic, "topicName"));
    json_object_set(*response, "topics", json_object_get(*response, "responses"));
    return ADMIN_OK;
}

int share_group_reset(struct group_client *g, json_t *table)
{
    json_t *r;
    int status = change_offsets(g, KP_API_ALTER_SHARE_GROUP_OFFSETS, table, &r);
    if (status)
        json_object_clear(table);
    return status ? status : group_check_rows(g, r, table);
}

int share_group_delete_offsets(struct group_client *g, json_t *table)
{
    json_t *r = NULL, *topic;
    int next = 0, status = ADMIN_OK;
    for (const char *option; status == ADMIN_OK && (option = args_each(&g->a->args, "topic", &next));)
        if (strchr(option, ':'))
            status = admin_usage(g->a, "a share group forgets whole topics; give --topic without partitions");
    if (status || (status = change_offsets(g, KP_API_DELETE_SHARE_GROUP_OFFSETS, table, &r))) {
        json_object_clear(table);
        return status;
    }
    for (size_t i = 0; (topic = field_at(r, "topics", i)); i++) {
        json_t *partitions = json_array(); // each has the topic's outcome
        for (json_int_t p = 0; group_find_row(table, field_text(topic, "name"), p); p++)
            json_array_append_new(
                partitions, json_pack("{s:I, s:i}", "partitionIndex", p, "errorCode", group_error(topic)));
        json_object_set_new(topic, "partitions", partitions);
    }
    return group_check_rows(g, r, table);
}

int share_group_remove_members(struct group_client *g, json_t *members, json_t **response)
{
    json_t *m, *r;
    int status = ADMIN_OK;
    for (size_t i = 0; status == ADMIN_OK && (m = json_array_get(members, i)); i++) {
        status = admin_report(
            g->a, group_call(g, KP_API_SHARE_GROUP_HEARTBEAT, SHARE_GROUP_HEARTBEAT_VERSION,
                             json_pack("{s:s, s:s, s:i}", "groupId", g->id, "memberId",
                                       field_text(m, "memberId"), "memberEpoch", SHARE_EPOCH_LEAVE),
                             &r));
        json_object_set_new(m, "errorCode", json_integer(group_error(r)));
    }
    *response = group_hold(g, json_pack("{s:O}", "members", members));
    return status;
}

// ---- what the leaders know

static void add_holder(json_t *row, const json_t *window, const json_t *group)
{
    const char *id = field_text(window, "oldestMemberId");
    json_t *m;
    json_object_set(row, "oldest_offset", json_object_get(window, "oldestOffset"));
    json_object_set(row, "oldest_deliveries", json_object_get(window, "oldestDeliveryCount"));
    json_object_set(row, "oldest_lock_left_ms", json_object_get(window, "oldestLockLeftMs"));
    json_object_set_new(row, "member_id", *id ? json_string(id) : json_null());
    for (size_t i = 0; (m = field_at(group, "members", i)); i++)
        if (strcmp(field_text(m, "member_id"), id) == 0) {
            json_object_set(row, "host", json_object_get(m, "host"));
            json_object_set(row, "client_id", json_object_get(m, "client_id"));
        }
}

static void add_window(json_t *row, const json_t *window, const json_t *group)
{
    int error = (int)field_number(window, "deadLetterErrorCode");
    json_object_set_new(row, "read_per_hour", json_integer(field_number(window, "readPerHour")));
    json_object_set(row, "in_flight", json_object_get(window, "acquired"));
    json_object_set(row, "redelivered", json_object_get(window, "redelivered"));
    json_object_set(row, "dead_letters_pending", json_object_get(window, "deadLettersPending"));
    json_object_set_new(row, "window_full",
                        json_boolean(field_number(window, "size") >= field_number(window, "sizeLimit")));
    if (error > 0 && field_number(window, "deadLettersPending") > 0)
        json_object_set_new(row, "dead_letter_error", json_string(kafka_error_name(error)));
    if (field_number(window, "oldestOffset") >= 0)
        add_holder(row, window, group);
}

// Nothing is in flight in a partition whose leader has no window for it.
static void take_windows(json_t *r, json_t *rows, const json_t *group)
{
    json_t *window, *row;
    if (!r || group_error(r))
        return;
    for (void *it = json_object_iter(rows); it; it = json_object_iter_next(rows, it))
        json_object_update_new(json_object_iter_value(it), json_pack("{s:i, s:i, s:i}", "read_per_hour", 0,
                                                                     "in_flight", 0, "redelivered", 0));
    for (size_t i = 0; (window = field_at(r, "windows", i)); i++)
        if ((row = group_find_row(rows, field_text(window, "topicName"),
                                  field_number(window, "partitionIndex"))))
            add_window(row, window, group);
}

struct admin_result share_group_add_windows(struct group_client *g, const json_t *group, json_t *rows)
{
    json_t *table = group_hold(g, json_object()), *leaders, *row;
    json_t *unknown =
        group_hold(g, json_pack("{s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:n}", "in_flight", "redelivered",
                                "dead_letters_pending", "dead_letter_error", "window_full", "oldest_offset",
                                "oldest_deliveries", "oldest_lock_left_ms", "client_id"));
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        json_object_update_missing(row, unknown);
        group_put_row(table, row);
    }
    struct admin_result result = group_partitions(g, table, &leaders);
    if (result.failed)
        return result;
    json_t *by_leader = group_by_leader(g, table, leaders);
    struct kclient_calls calls = {.arena = &g->a->arena, .limits = g->patience.limits};
    const void *q =
        group_request(g, KP_API_DESCRIBE_SHARE_WINDOWS, 0, json_pack("{s:s}", "groupId", g->id), calls.arena);
    for (void *it = json_object_iter(by_leader); it; it = json_object_iter_next(by_leader, it)) {
        node_id leader = (node_id)strtol(json_object_iter_key(it), NULL, 10);
        kclient_calls_add(&calls, leader, KP_API_DESCRIBE_SHARE_WINDOWS, q)->data =
            json_object_iter_value(it);
    }
    for (const struct kclient_node_call *call = kclient_calls_run(g->a->client, &calls); call;
         call = call->next)
        take_windows(group_response(g, call), call->data, group);
    return ADMIN_SUCCESS;
}
