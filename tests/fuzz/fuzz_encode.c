// SPDX-License-Identifier: Apache-2.0
// Fuzz target: a schema, and JSON that is written by it. What is written must be readable.
//
// The input is a byte that chooses Avro or Protobuf, the schema, a NUL and the JSON. An empty schema stands
// for one below, by which the JSON that is read back must give the same bytes again.
#include "core/base/assert.h"
#include "core/decode/datum_json.h"
#include "core/decode/encoder.h"
#include "tests/fuzz/fuzz.h"

#define BYTES_MAX (256 << 10)
#define JSON(...) #__VA_ARGS__

// clang-format off
static const char usual_avro[] = JSON({"type": "record", "name": "R", "fields": [
    {"name": "a", "type": "long", "default": 0},
    {"name": "b", "type": ["null", "R", "string", "int"], "default": null},
    {"name": "c", "type": {"type": "map", "values": {"type": "array", "items": "float"}}, "default": {}},
    {"name": "d", "type": {"type": "bytes", "logicalType": "decimal", "scale": 2}, "default": "a"},
    {"name": "e", "type": {"type": "long", "logicalType": "timestamp-micros"}, "default": 0},
    {"name": "f", "type": {"type": "enum", "name": "E", "symbols": ["A", "B"]}, "default": "A"},
    {"name": "g", "type": ["double", {"type": "fixed", "name": "U", "size": 16, "logicalType": "uuid"}], "default": 1},
    {"name": "h", "type": {"type": "int", "logicalType": "date"}, "default": 0}]});
static const char usual_proto[] =
    "syntax = 'proto3'; message M { sint64 a = 1; oneof o { M b = 2; string s = 9; } map<int32, M> c = 3; bytes d = 4;"
    "google.protobuf.Timestamp e = 5; enum E { A = 0; B = -1; } repeated E f = 6; repeated double g = 7;"
    "google.protobuf.UInt64Value h = 8; optional fixed32 i = 10; float j = 11; google.protobuf.Struct k = 12;"
    "google.protobuf.Duration l = 13; google.protobuf.FieldMask m = 14; google.type.DateTime n = 15 [json_name = 'o']; }";
// clang-format on

static bool compile(struct slice text, struct arena *arena, struct schema *schema)
{
    struct tree_builder b = {.arena = arena, .bytes_left = BYTES_MAX};
    if (schema->type == SCHEMA_AVRO)
        schema->avro = avro_compile(&b, (const struct datum *[]){datum_from_json(&b, text)}, 1);
    else
        schema->file = proto_compile(&b, &(struct proto_file){.descriptor = proto_translate(&b, text)}, 1);
    return !b.problem;
}

// False: it expands too much.
static bool read_back(const struct schema *schema, struct slice bytes, struct arena *arena,
                      struct strbuf *out)
{
    struct tree_builder b = {.arena = arena, .bytes_left = BYTES_MAX};
    (void)tree_take(&b, &bytes, 5);
    const struct proto_type *message = schema->file ? proto_take_path(&b, schema->file, &bytes) : NULL;
    const struct datum *tree =
        schema->file ? proto_read(&b, message, bytes) : avro_read(&b, schema->avro, bytes);
    MUST(!b.problem || b.exhausted);
    return !b.problem && datum_to_json(tree, BYTES_MAX, out);
}

static void check(const struct schema *schema, struct slice json, bool is_usual, struct arena *arena)
{
    const struct encoding e = {DECODER_VALUE, schema, SLICE_NULL, BYTES_MAX};
    struct encoded first, second;
    struct errmsg msg;
    struct strbuf shown = {0};
    if (encoder_write(&e, json, arena, &first, &msg) != 0) {
        MUST(slice_is_utf8(slice_str(msg.text)));
        MUST(strncmp(msg.text, "value", 5) == 0 || strncmp(msg.text, "...", 3) == 0);
    } else if (read_back(schema, first.bytes, arena, &shown) && is_usual) {
        if (encoder_write(&e, strbuf_slice(&shown), arena, &second, &msg) == 0)
            MUST(slice_equal(first.bytes, second.bytes));
        else
            MUST(strstr(msg.text, DATUM_TOO_DEEP) || strstr(msg.text, "it is too large"));
    }
    strbuf_fini(&shown);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 1 ? memchr(data + 1, 0, size - 1) : NULL;
    if (!end)
        return 0;
    struct arena arena = {0};
    struct schema schema = {.id.b[15] = 1, .type = data[0] % 2 ? SCHEMA_PROTOBUF : SCHEMA_AVRO};
    struct slice text = slice_of(data + 1, (size_t)(end - data - 1));
    bool is_usual = text.len == 0;
    if (is_usual)
        text = slice_str(schema.type == SCHEMA_AVRO ? usual_avro : usual_proto);
    if (compile(text, &arena, &schema))
        check(&schema, slice_of(end + 1, size - (size_t)(end + 1 - data)), is_usual, &arena);
    else
        MUST(!is_usual);
    arena_fini(&arena);
    return 0;
}
