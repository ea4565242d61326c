// SPDX-License-Identifier: Apache-2.0
// The requests that kraft-admin groups sends about share groups in place of those about consumer groups.
#include <stdlib.h>

#include "tools/kraft-admin/groups/groups.h"

#define SHARE_GROUP_DESCRIBE_VERSION 1
#define DESCRIBE_OFFSETS_VERSION 1 // has the lag

int share_group_describe(struct group_client *g, json_t **response)
{
    int status = group_call_if_served(g, KP_API_SHARE_GROUP_DESCRIBE, SHARE_GROUP_DESCRIBE_VERSION,
                                      json_pack("{s:[s]}", "groupIds", g->id), response);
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

int share_group_offsets(struct group_client *g, json_t **out)
{
    json_t *r, *topic, *p;
    *out = group_hold(g, json_object());
    int status = group_call(g, KP_API_DESCRIBE_SHARE_GROUP_OFFSETS, DESCRIBE_OFFSETS_VERSION,
                            json_pack("{s:[{s:s, s:n}]}", "groups", "groupId", g->id, "topics"), &r);
    json_t *group = field_at(r, "groups", 0);
    if (status || field_number(group, "errorCode") == KE_GROUP_ID_NOT_FOUND)
        return status;
    if (field_number(group, "errorCode") > 0)
        return group_check(g, group);
    for (size_t i = 0; (topic = field_at(group, "topics", i)); i++)
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++)
            add_start_offset(*out, field_text(topic, "topicName"), p);
    return ADMIN_OK;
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
    int status = group_call(g, api_key, 0, request_for(g, table), response);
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
        status = group_call(g, KP_API_SHARE_GROUP_HEARTBEAT, SHARE_GROUP_HEARTBEAT_VERSION,
                            json_pack("{s:s, s:s, s:i}", "groupId", g->id, "memberId",
                                      field_text(m, "memberId"), "memberEpoch", SHARE_EPOCH_LEAVE),
                            &r);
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
static void ask_leader(struct group_client *g, node_id leader, json_t *rows, const json_t *group)
{
    json_t *r, *window, *row;
    if (group_call_node(g, leader, KP_API_DESCRIBE_SHARE_WINDOWS, 0, json_pack("{s:s}", "groupId", g->id),
                        &r) ||
        group_error(r))
        return;
    for (void *it = json_object_iter(rows); it; it = json_object_iter_next(rows, it))
        json_object_update_new(json_object_iter_value(it),
                               json_pack("{s:i, s:i}", "in_flight", 0, "redelivered", 0));
    for (size_t i = 0; (window = field_at(r, "windows", i)); i++)
        if ((row = group_find_row(rows, field_text(window, "topicName"),
                                  field_number(window, "partitionIndex"))))
            add_window(row, window, group);
}

int share_group_add_windows(struct group_client *g, const json_t *group, json_t *rows)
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
    int status = group_partitions(g, table, &leaders);
    if (status)
        return status;
    json_t *by_leader = group_by_leader(g, table, leaders);
    for (void *it = json_object_iter(by_leader); it; it = json_object_iter_next(by_leader, it))
        ask_leader(g, (node_id)strtol(json_object_iter_key(it), NULL, 10), json_object_iter_value(it), group);
    return ADMIN_OK;
}
