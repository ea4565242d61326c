// SPDX-License-Identifier: Apache-2.0
// The action that sends one record. Keys, values and headers have the JSON form of kraft-admin produce.
//
// A key or a value may also be JSON for a schema. The action then waits until the registry has been asked.
#include "core/base/base64.h"
#include "core/base/hash.h"
#include "core/decode/encoder.h"
#include "core/console/action.h"
#include "core/console/schemas.h"
#include "core/protocol/gen/produce_request.h"
#include "core/record/builder.h"

#define ENCODING_BYTES_MAX (8 << 20)
#define SCHEMA_WAITS_MAX 4 // for one part; a schema can be missed, or expire, while others are loaded

struct part {
    struct slice bytes; // or the JSON, while `choice` is set
    const char *choice, *message;
    unsigned waits;
};

struct sending {
    struct action *action;
    struct schemas_waiter waiter;
    struct part parts[DECODER_PARTS];
    struct record_header *headers;
    size_t headers_count;
    json_int_t partition;
    bool is_unchecked;
};

// ---- the input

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

// As read_data, or {"json": TEXT, "schema": TEXT, "message": TEXT}. As text, the JSON keeps all its digits.
static bool read_part(struct action *a, json_t *json, struct part *out)
{
    const char *text = NULL;
    if (!json_object_get(json, "json"))
        return read_data(a, json, &out->bytes);
    out->choice = "latest";
    if (json_unpack(json, "{s:s, s?s, s?s !}", "json", &text, "schema", &out->choice, "message",
                    &out->message) != 0)
        return false;
    out->bytes = slice_str(text);
    return true;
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

// ---- sending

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
    const struct sending *s = a->state;
    json_t *warnings = s->is_unchecked ? json_pack("[s]", ENCODER_UNCHECKED) : NULL;
    action_finish(a, json_pack("{s:I, s:I, s:o*}", "partition", json_number_of(p, "index"), "offset",
                               json_number_of(p, "baseOffset"), "warnings", warnings));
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

static void send_record(struct sending *s)
{
    struct action *a = s->action;
    struct slice key = s->parts[DECODER_KEY].bytes;
    const struct image_topic *t = action_find_topic(a, a->subject);
    if (!t)
        return;
    partition_id index = s->partition >= 0 && s->partition <= INT32_MAX ? (partition_id)s->partition : -1;
    if (!json_object_get(a->input, "partition"))
        index = choose_partition(a, t, key);
    if (!action_check_leader(a, t, index))
        return;
    struct builder b;
    builder_init(&b, &BUILDER_OPTIONS_DEFAULT);
    builder_append(&b, node_wall(a->monitor->opts.node), key, s->parts[DECODER_VALUE].bytes, s->headers,
                   (int32_t)s->headers_count);
    produce(a, t, index, &b);
    builder_fini(&b);
    action_then(a, report_position);
}

// ---- schemas

// NULL: the action was refused, or waits. The right is checked first, since refusals show the schema.
static const struct schema *acquire_schema(struct sending *s, enum decoder_part part)
{
    struct action *a = s->action;
    struct schemas *schemas = a->monitor->schemas;
    const struct schema *schema = NULL;
    struct schema_key key;
    struct errmsg msg;
    if (!action_check_right(a, ACL_WRITE, ACL_TOPIC, slice_str(a->subject)) ||
        !action_find_topic(a, a->subject))
        return NULL;
    if (!schemas) {
        action_refuse(a, 409, "no_schema", "This node has no kraft.schema.registry.url.");
        return NULL;
    }
    if (encoder_choose_schema(slice_str(s->parts[part].choice), slice_str(a->subject), part, &key, &msg) !=
        0) {
        action_refuse(a, 400, "malformed", "Nothing was sent: %s.", msg.text);
        return NULL;
    }
    int err = registry_acquire(schemas_registry(schemas), &key, &schema, &msg);
    if (err == ERR_AGAIN && s->parts[part].waits++ < SCHEMA_WAITS_MAX) {
        schemas_await(schemas, a->monitor->loop, &s->waiter);
    } else if (err != 0) {
        bool is_lasting = err == ERR_NOTFOUND || err == ERR_INVALID;
        encoder_prefix_schema(&key, &msg);
        action_refuse(a, is_lasting ? 409 : 503, is_lasting ? "no_schema" : "unavailable",
                      "Nothing was sent: %s.", msg.text);
    }
    return schema;
}

// False: the action was refused, or waits.
static bool encode(struct sending *s, enum decoder_part part)
{
    struct action *a = s->action;
    const struct schema *schema = acquire_schema(s, part);
    if (!schema)
        return false; // a refusal has freed `s`
    struct part *p = &s->parts[part];
    struct encoding encoding = {part, schema, slice_str(p->message), ENCODING_BYTES_MAX};
    struct encoded encoded;
    struct errmsg msg;
    int err = encoder_write(&encoding, p->bytes, &a->arena, &encoded, &msg);
    s->is_unchecked |= schema->type == SCHEMA_JSON;
    registry_release(schemas_registry(a->monitor->schemas), schema);
    if (err != 0) {
        action_refuse(a, 400, "does_not_fit", "%s.", msg.text);
        return false;
    }
    *p = (struct part){.bytes = encoder_place(encoded, part, s->headers, s->headers_count)};
    return true;
}

static void encode_and_send(struct schemas_waiter *waiter)
{
    struct sending *s = LIST_ENTRY(waiter, struct sending, waiter);
    if (s->action->monitor->stopped) {
        action_refuse(s->action, 503, "unavailable", "Nothing was sent: this node is stopping.");
        return;
    }
    for (int part = 0; part < DECODER_PARTS; part++)
        if (s->parts[part].choice && !encode(s, part))
            return;
    send_record(s);
}

void action_send_record(struct action *a)
{
    struct sending *s = a->state = arena_alloc(&a->arena, sizeof *s);
    json_t *key = NULL, *value = NULL, *list = NULL;
    *s = (struct sending){.action = a, .waiter.loaded = encode_and_send, .partition = -1};
    if (!action_read(a, "{s?I, s?o, s?o, s?o}", "partition", &s->partition, "key", &key, "value", &value,
                     "headers", &list))
        return;
    s->headers = read_headers(a, list);
    s->headers_count = json_array_size(list);
    if (!s->headers || !read_part(a, key, &s->parts[DECODER_KEY]) ||
        !read_part(a, value, &s->parts[DECODER_VALUE])) {
        action_refuse(
            a, 400, "malformed",
            "A key or a value is a string, {\"base64\": TEXT}, {\"json\": TEXT, \"schema\": TEXT} or "
            "null, and headers is a list of objects with a key and a value.");
        return;
    }
    encode_and_send(&s->waiter);
}
