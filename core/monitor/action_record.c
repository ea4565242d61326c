// SPDX-License-Identifier: Apache-2.0
// The action that sends one record. Keys, values and headers have the JSON form of kraft-admin produce.
#include "core/base/base64.h"
#include "core/base/hash.h"
#include "core/monitor/action.h"
#include "core/protocol/gen/produce_request.h"
#include "core/record/builder.h"

// Absent, null, a string or {"base64": TEXT}.
static bool read_data(struct action *a, const json_t *json, struct slice *out)
{
    const json_t *encoded = json_object_size(json) == 1 ? json_object_get(json, "base64") : NULL;
    const json_t *text = encoded ? encoded : json;
    *out = slice_of(json_string_value(text), json_string_length(text));
    if (!encoded || !json_is_string(text))
        return !json || json_is_null(json) || json_is_string(json);
    uint8_t *bytes = arena_alloc(&a->arena, BASE64_DECODED_BYTES(out->len) + 1);
    size_t len = 0;
    bool valid = base64_decode(BASE64_STANDARD, *out, bytes, &len);
    *out = slice_of(bytes, len);
    return valid;
}

// NULL if they are malformed.
static struct record_header *read_headers(struct action *a, const json_t *list)
{
    struct record_header *headers = arena_alloc(&a->arena, (json_array_size(list) + 1) * sizeof *headers);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *h = json_array_get(list, i);
        if (!read_data(a, json_object_get(h, "key"), &headers[i].key) || slice_is_null(headers[i].key) ||
            !read_data(a, json_object_get(h, "value"), &headers[i].value))
            return NULL;
    }
    return !list || json_is_array(list) ? headers : NULL;
}

// By the key as in Java clients, or else any partition that has a leader.
static partition_id choose_partition(const struct action *a, const struct image_topic *t, struct slice key)
{
    int32_t count = topic_partition_count(t);
    if (!slice_is_null(key))
        return hash_murmur2_partition(key, count);
    partition_id index = (partition_id)(node_random_u64(a->monitor->opts.node) % (uint64_t)count);
    for (int32_t i = 1;
         i < count && topic_partition(t, index) && topic_partition(t, index)->leader == LEADER_NONE; i++)
        index = (index + 1) % count;
    return index;
}

static void report_position(struct action *a)
{
    const json_t *p =
        json_item(json_item(json_array_get(a->responses, 0), "responses", 0), "partitionResponses", 0);
    action_finish(a, json_pack("{s:I, s:I}", "partition", json_number_of(p, "index"), "offset",
                               json_number_of(p, "baseOffset")));
}

static void produce(struct action *a, const struct image_topic *t, partition_id index, struct builder *b)
{
    struct kp_produce_request_partition_produce_data partition = {.index = index};
    struct errmsg ignored;
    (void)builder_finish(b, &partition.records.bytes, &ignored); // it is far below the limit
    partition.records.bytes = arena_dup_slice(&a->arena, partition.records.bytes);
    struct kp_produce_request_topic_produce_data topic = {
        .name = topic_name(t),
        .partition_data = arena_dup(&a->arena, &partition, sizeof partition),
        .partition_data_count = 1};
    struct kp_produce_request request = {.acks = -1,
                                         .timeout_ms = ACTION_TIMEOUT_MS,
                                         .topic_data = arena_dup(&a->arena, &topic, sizeof topic),
                                         .topic_data_count = 1};
    action_send(a, topic_partition(t, index)->leader, KP_API_PRODUCE, 9,
                arena_dup(&a->arena, &request, sizeof request));
}

void action_send_record(struct action *a)
{
    json_int_t partition = -1;
    json_t *key_json = NULL, *value_json = NULL, *list = NULL;
    if (!action_read(a, "{s?I, s?o, s?o, s?o}", "partition", &partition, "key", &key_json, "value",
                     &value_json, "headers", &list))
        return;
    struct slice key, value;
    const struct record_header *headers = read_headers(a, list);
    if (!headers || !read_data(a, key_json, &key) || !read_data(a, value_json, &value)) {
        action_refuse(
            a, 400, "malformed",
            "A key or a value is a string, {\"base64\": TEXT} or null, and headers is a list of objects "
            "with a key and a value.");
        return;
    }
    const struct image_topic *t = action_find_topic(a, a->subject);
    if (!t)
        return;
    partition_id index = partition >= 0 && partition <= INT32_MAX ? (partition_id)partition : -1;
    if (!json_object_get(a->input, "partition"))
        index = choose_partition(a, t, key);
    if (!action_check_leader(a, t, index))
        return;
    struct builder b;
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    builder_append(&b, node_wall(a->monitor->opts.node), key, value, headers, (int32_t)json_array_size(list));
    produce(a, t, index, &b);
    builder_fini(&b);
    action_then(a, report_position);
}
