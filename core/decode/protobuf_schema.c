// SPDX-License-Identifier: Apache-2.0
// Turns the file descriptors of Protobuf into types.
#include <ctype.h>
#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/base/strbuf.h"
#include "core/decode/descriptor.h"
#include "core/decode/protobuf.h"

struct compiler {
    struct tree_builder *b;
    struct hmap types; // by their full name
    bool proto3;       // the current file
};

// Registries do not list the files of these types as references. Fields are numbered from 1.
#define VALUE "google.protobuf.Value"
static const struct {
    const char *name;
    struct {
        const char *name;
        enum proto_kind kind;
        bool repeated;
        const char *type;
    } fields[6];
} well_known[] = {
#define FIELD(name, kind)                                                                                    \
    {                                                                                                        \
        name, PROTO_##kind, false, NULL                                                                      \
    }
    {"google.protobuf.Timestamp", {FIELD("seconds", INT64), FIELD("nanos", INT32)}},
    {"google.protobuf.Duration", {FIELD("seconds", INT64), FIELD("nanos", INT32)}},
    {"google.protobuf.Any", {FIELD("type_url", STRING), FIELD("value", BYTES)}},
    {"google.protobuf.Empty", {{0}}},
    {"google.protobuf.FieldMask", {{"paths", PROTO_STRING, true, NULL}}},
    {"google.protobuf.DoubleValue", {FIELD("value", DOUBLE)}},
    {"google.protobuf.FloatValue", {FIELD("value", FLOAT)}},
    {"google.protobuf.Int64Value", {FIELD("value", INT64)}},
    {"google.protobuf.UInt64Value", {FIELD("value", UINT64)}},
    {"google.protobuf.Int32Value", {FIELD("value", INT32)}},
    {"google.protobuf.UInt32Value", {FIELD("value", UINT32)}},
    {"google.protobuf.BoolValue", {FIELD("value", BOOL)}},
    {"google.protobuf.StringValue", {FIELD("value", STRING)}},
    {"google.protobuf.BytesValue", {FIELD("value", BYTES)}},
    {"google.protobuf.Struct", {{"fields", PROTO_MESSAGE, true, "FieldsEntry"}}},
    {"google.protobuf.Struct.FieldsEntry", {FIELD("key", STRING), {"value", PROTO_MESSAGE, false, VALUE}}},
    {"google.protobuf.ListValue", {{"values", PROTO_MESSAGE, true, VALUE}}},
    {VALUE,
     {FIELD("null_value", ENUM),
      FIELD("number_value", DOUBLE),
      FIELD("string_value", STRING),
      FIELD("bool_value", BOOL),
      {"struct_value", PROTO_MESSAGE, false, "Struct"},
      {"list_value", PROTO_MESSAGE, false, "ListValue"}}},
    {"google.type.Date", {FIELD("year", INT32), FIELD("month", INT32), FIELD("day", INT32)}},
    {"google.type.TimeOfDay",
     {FIELD("hours", INT32), FIELD("minutes", INT32), FIELD("seconds", INT32), FIELD("nanos", INT32)}},
    {"google.type.Money", {FIELD("currency_code", STRING), FIELD("units", INT64), FIELD("nanos", INT32)}},
    {"google.type.LatLng", {FIELD("latitude", DOUBLE), FIELD("longitude", DOUBLE)}},
    {"google.type.Decimal", {FIELD("value", STRING)}},
    {"confluent.type.Decimal", {FIELD("value", BYTES), FIELD("precision", UINT32), FIELD("scale", INT32)}},
};

static void add_well_known(struct compiler *c)
{
    for (size_t i = 0; i < sizeof well_known / sizeof *well_known; i++) {
        struct proto_type *t = arena_zalloc(c->b->arena, sizeof *t);
        t->name = slice_str(well_known[i].name);
        while (t->fields_count < 6 && well_known[i].fields[t->fields_count].name)
            t->fields_count++;
        t->fields = arena_alloc(c->b->arena, t->fields_count * sizeof *t->fields);
        for (size_t j = 0; j < t->fields_count; j++)
            t->fields[j] = (struct proto_field){.name = slice_str(well_known[i].fields[j].name),
                                                .number = (int32_t)j + 1,
                                                .oneof = slice_equal_str(t->name, VALUE),
                                                .kind = well_known[i].fields[j].kind,
                                                .repeated = well_known[i].fields[j].repeated,
                                                .type_name = slice_str(well_known[i].fields[j].type)};
        (void)hmap_put(&c->types, t->name, t);
    }
}

// The last field with this number, and how many there are. Without one, the number of `out` is 0.
static size_t find(struct tree_builder *b, struct slice in, uint32_t number, struct proto_item *out)
{
    size_t count = 0;
    *out = (struct proto_item){.bytes = SLICE_LIT("")};
    for (struct proto_item item; proto_next(b, &in, &item);) {
        *out = item.number == number ? item : *out;
        count += item.number == number;
    }
    return count;
}

static struct proto_item field_of(struct tree_builder *b, struct slice in, uint32_t number)
{
    struct proto_item item;
    (void)find(b, in, number, &item);
    return item;
}

static struct slice text_of(struct tree_builder *b, struct slice in, uint32_t number)
{
    struct slice text = field_of(b, in, number).bytes;
    if (!is_plain_text(text))
        (void)tree_fail(b, "a name is not text");
    return tree_copy(b, text);
}

static void read_field(struct compiler *c, const struct proto_type *t, struct slice in, struct proto_field *f)
{
    struct tree_builder *b = c->b;
    f->name = text_of(b, in, FIELD_NAME);
    f->number = (int32_t)field_of(b, in, t->is_enum ? VALUE_NUMBER : FIELD_NUMBER).value;
    if (t->is_enum)
        return;
    struct proto_item oneof = field_of(b, in, FIELD_ONEOF);
    uint64_t kind = field_of(b, in, FIELD_TYPE).value;
    f->kind = kind < PROTO_KINDS ? (enum proto_kind)kind : PROTO_UNRESOLVED;
    f->type_name = text_of(b, in, FIELD_TYPE_NAME);
    f->repeated = field_of(b, in, FIELD_LABEL).value == LABEL_REPEATED;
    f->oneof = oneof.number ? (uint32_t)oneof.value + 1 : 0;
    f->has_presence = !c->proto3 || field_of(b, in, FIELD_OPTIONAL).value;
}

static int by_number(const void *a, const void *b)
{
    const struct proto_field *x = a, *y = b;
    return x->number != y->number ? (x->number > y->number) - (x->number < y->number)
                                  : (x->position > y->position) - (x->position < y->position);
}

static void read_nested(struct compiler *c, struct proto_type *t, struct slice in, uint32_t messages,
                        uint32_t enums);

static void read_type(struct compiler *c, struct proto_type *t, struct slice scope, struct slice in)
{
    struct tree_builder *b = c->b;
    struct proto_item item;
    struct slice name = text_of(b, in, TYPE_NAME);
    t->fields = tree_array(b, find(b, in, TYPE_FIELD, &item), sizeof *t->fields);
    if (!t->fields || !tree_spend(b, scope.len + name.len) || !tree_enter(b))
        return;
    t->name = slice_str(arena_printf(b->arena, SLICE_FMT "%s" SLICE_FMT, SLICE_ARG(scope),
                                     scope.len > 0 ? "." : "", SLICE_ARG(name)));
    (void)hmap_put(&c->types, t->name, t);
    for (struct slice rest = in; proto_next(b, &rest, &item);) {
        if (item.number == TYPE_FIELD) {
            t->fields[t->fields_count].position = (uint32_t)t->fields_count;
            read_field(c, t, item.bytes, &t->fields[t->fields_count++]);
        }
    }
    qsort(t->fields, t->fields_count, sizeof *t->fields, by_number);
    if (!t->is_enum)
        read_nested(c, t, in, MESSAGE_NESTED, MESSAGE_ENUM);
    tree_leave(b);
}

// `messages` and `enums` are the numbers of the fields that hold them.
static void read_nested(struct compiler *c, struct proto_type *t, struct slice in, uint32_t messages,
                        uint32_t enums)
{
    struct proto_item item;
    t->messages = tree_array(c->b, find(c->b, in, messages, &item), sizeof *t->messages);
    while (t->messages && proto_next(c->b, &in, &item)) {
        struct proto_type *nested = item.number == messages ? &t->messages[t->messages_count++]
                                    : item.number == enums  ? tree_array(c->b, 1, sizeof *nested)
                                                            : NULL;
        if (nested) {
            nested->is_enum = item.number == enums;
            read_type(c, nested, t->name, item.bytes);
        }
    }
}

// protoc writes full names with a leading dot. Registries keep the names as typed, which are relative.
static const struct proto_type *look_up(struct compiler *c, struct slice scope, struct slice name)
{
    if (name.data[0] == '.')
        return hmap_get(&c->types, slice_of(name.data + 1, name.len - 1));
    const struct proto_type *found = NULL;
    struct strbuf full = {0};
    while (!found && scope.len > 0 && tree_spend(c->b, scope.len + name.len)) {
        strbuf_clear(&full);
        strbuf_printf(&full, SLICE_FMT "." SLICE_FMT, SLICE_ARG(scope), SLICE_ARG(name));
        found = hmap_get(&c->types, strbuf_slice(&full));
        const uint8_t *dot = memrchr(scope.data, '.', scope.len);
        scope.len = dot ? (size_t)(dot - scope.data) : 0;
    }
    strbuf_fini(&full);
    return found ? found : hmap_get(&c->types, name);
}

// Karapace loses the option map_entry, so a map is known by its shape: by_name has entries ByNameEntry.
static bool is_map(const struct proto_field *f)
{
    const struct proto_type *t = f->type;
    if (!f->repeated || t->is_enum || t->fields_count != 2 || !slice_equal_str(t->fields[0].name, "key") ||
        !slice_equal_str(t->fields[1].name, "value") || t->fields[0].type_name.len > 0 ||
        t->fields[0].repeated)
        return false;
    const char *dot = strrchr((const char *)t->name.data, '.'), *at = dot ? dot + 1 : "";
    for (size_t i = 0; i < f->name.len; i++) {
        if (tolower((uint8_t)*at) == tolower(f->name.data[i]))
            at++;
        else if (f->name.data[i] != '_')
            return false;
    }
    return strcmp(at, "Entry") == 0;
}

static void resolve(struct compiler *c, struct proto_type *t)
{
    for (struct proto_field *f = t->fields; f < t->fields + t->fields_count; f++) {
        f->type = f->type_name.len > 0 ? look_up(c, t->name, f->type_name) : NULL;
        if (f->type) {
            f->kind = f->type->is_enum ? PROTO_ENUM : PROTO_MESSAGE;
            f->is_map = tree_spend(c->b, f->type->name.len) && is_map(f);
        }
    }
}

const struct proto_type *proto_compile(struct tree_builder *b, const struct slice *files, size_t count)
{
    struct compiler c = {.b = b};
    struct proto_type *file = NULL;
    hmap_init_for_peers(&c.types, HMAP_SLICE);
    add_well_known(&c);
    for (size_t i = 0; i < count && (file = tree_array(b, 1, sizeof *file)); i++) {
        file->name = text_of(b, files[i], FILE_PACKAGE);
        c.proto3 = slice_equal_str(field_of(b, files[i], FILE_SYNTAX).bytes, "proto3");
        read_nested(&c, file, files[i], FILE_MESSAGE, FILE_ENUM);
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; !b->problem && (slot = hmap_next(&c.types, &at));)
        resolve(&c, slot->value);
    hmap_fini(&c.types);
    return file;
}
