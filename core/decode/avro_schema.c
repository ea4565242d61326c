// SPDX-License-Identifier: Apache-2.0
// Turns the JSON of Avro schemas into types.
#include "core/base/hmap.h"
#include "core/decode/avro.h"
#include "core/decode/datum_json.h"
#include "core/decode/meaning.h"

struct compiler {
    struct tree_builder *b;
    struct hmap named; // types by their full name
};

static const char *const kind_names[AVRO_UNION] = {"null",   "boolean", "int",    "long",  "float",
                                                   "double", "bytes",   "string", "array", "map",
                                                   "record", "enum",    "fixed"};

static const struct avro_type *compile(struct compiler *c, const struct datum *json, struct slice space);

const char *avro_kind_name(enum avro_kind kind)
{
    return kind == AVRO_UNION ? "union" : kind_names[kind];
}

static enum avro_kind kind_named(struct slice name)
{
    enum avro_kind kind = AVRO_NULL;
    while (kind < AVRO_UNION && !slice_equal_str(name, kind_names[kind]))
        kind++;
    return slice_equal_str(name, "error") ? AVRO_RECORD : kind;
}

static struct slice full_name(struct tree_builder *b, struct slice name, struct slice space)
{
    if (space.len == 0 || memchr(name.data, '.', name.len))
        return tree_copy(b, name);
    if (!tree_spend(b, space.len + name.len + 16))
        return SLICE_LIT("");
    return slice_str(arena_printf(b->arena, SLICE_FMT "." SLICE_FMT, SLICE_ARG(space), SLICE_ARG(name)));
}

static struct slice namespace_of(struct slice name)
{
    const uint8_t *dot = memrchr(name.data, '.', name.len);
    return slice_of(name.data, dot ? (size_t)(dot - name.data) : 0);
}

static const struct avro_type *look_up(struct compiler *c, struct slice name, struct slice space)
{
    const struct avro_type *type = hmap_get(&c->named, full_name(c->b, name, space));
    type = type ? type : hmap_get(&c->named, name);
    if (!type && !c->b->problem)
        (void)tree_fail(c->b,
                        arena_printf(c->b->arena, "the type " SLICE_FMT " is not defined", SLICE_ARG(name)));
    return type;
}

// The specification says to ignore a logical type that is unknown or does not fit.
static void read_logical_type(struct avro_type *t, const struct datum *json)
{
    static const struct {
        const char *name;
        enum avro_kind kind;
        enum avro_logical logical;
        int scale;
    } types[] = {{"decimal", AVRO_BYTES, AVRO_DECIMAL, 0},
                 {"decimal", AVRO_FIXED, AVRO_DECIMAL, 0},
                 {"uuid", AVRO_FIXED, AVRO_UUID, 0},
                 {"uuid", AVRO_STRING, AVRO_UUID, 0},
                 {"date", AVRO_INT, AVRO_DATE, 0},
                 {"time-millis", AVRO_INT, AVRO_TIME, 3},
                 {"time-micros", AVRO_LONG, AVRO_TIME, 6},
                 {"timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 3},
                 {"timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 6},
                 {"timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 9},
                 {"local-timestamp-millis", AVRO_LONG, AVRO_LOCAL, 3},
                 {"local-timestamp-micros", AVRO_LONG, AVRO_LOCAL, 6},
                 {"local-timestamp-nanos", AVRO_LONG, AVRO_LOCAL, 9}};
    struct slice name = datum_string_of(json, "logicalType");
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (t->kind == types[i].kind && slice_equal_str(name, types[i].name)) {
            t->logical = types[i].logical;
            t->scale = types[i].scale;
        }
    }
    if (t->logical == AVRO_DECIMAL && datum_member(json, SLICE_LIT("scale")))
        t->scale = (int)datum_count_of(json, "scale");
    if (t->logical == AVRO_DECIMAL)
        t->precision = (int)datum_count_of(json, "precision");
    if (t->scale < 0 || t->scale > DECIMAL_SCALE_MAX ||
        (t->logical == AVRO_UUID && t->kind == AVRO_FIXED && t->count != 16))
        t->logical = AVRO_PLAIN;
}

static void read_meaning(struct avro_type *t, const struct datum *json)
{
    static const enum datum_meaning of_logical[] = {[AVRO_DATE] = MEANS_DATE,
                                                    [AVRO_TIME] = MEANS_TIME_OF_DAY,
                                                    [AVRO_LOCAL] = MEANS_INSTANT,
                                                    [AVRO_TIMESTAMP] = MEANS_INSTANT};
    uint8_t scale = 0;
    t->meaning = of_logical[t->logical];
    if (t->logical == AVRO_PLAIN) {
        t->meaning = meaning_of_connect_type(datum_string_of(json, "connect.name"), &scale);
        t->scale = scale;
    }
}

static struct slice default_of(struct tree_builder *b, const struct datum *field)
{
    const struct datum *value = datum_member(field, SLICE_LIT("default"));
    if (!value)
        return SLICE_NULL;
    struct strbuf text = {0};
    (void)datum_to_json(value, SIZE_MAX, &text);
    struct slice kept = tree_copy(b, strbuf_slice(&text));
    strbuf_fini(&text);
    return kept;
}

static void read_members(struct compiler *c, struct avro_type *t, const struct datum *list,
                         struct slice space)
{
    if (!list || list->kind != DATUM_ARRAY) {
        (void)tree_fail(c->b, "a record has no fields, or an enum no symbols");
        return;
    }
    t->members = tree_array(c->b, datum_length(list), sizeof *t->members);
    for (const struct datum *item = list->first; item && t->members && !c->b->problem; item = item->next) {
        struct avro_member *member = &t->members[t->count++];
        if (t->kind == AVRO_UNION) {
            member->type = compile(c, item, space);
            continue;
        }
        struct slice name = item->kind == DATUM_STRING ? item->text : datum_string_of(item, "name");
        if (slice_is_null(name))
            (void)tree_fail(c->b, "a field or symbol has no name");
        member->name = tree_copy(c->b, name);
        member->default_json = default_of(c->b, item);
        if (t->kind == AVRO_RECORD)
            member->type = compile(c, datum_member(item, SLICE_LIT("type")), space);
    }
}

static void read_named(struct compiler *c, struct avro_type *t, const struct datum *json, struct slice space)
{
    struct slice name = datum_string_of(json, "name"), own_space = datum_string_of(json, "namespace");
    int64_t size = t->kind == AVRO_FIXED ? datum_count_of(json, "size") : 0;
    if (name.len == 0 || size < 0) {
        (void)tree_fail(c->b, "a type has no name or no size");
        return;
    }
    t->name = full_name(c->b, name, slice_is_null(own_space) ? space : own_space);
    t->count = (size_t)size;
    (void)hmap_put(&c->named, t->name, t);
    if (t->kind != AVRO_FIXED)
        read_members(c, t, datum_member(json, slice_str(t->kind == AVRO_ENUM ? "symbols" : "fields")),
                     namespace_of(t->name));
}

// The depth of the JSON bounds the recursion.
static const struct avro_type *compile(struct compiler *c, const struct datum *json, struct slice space)
{
    const struct datum *name =
        json && json->kind == DATUM_OBJECT ? datum_member(json, SLICE_LIT("type")) : json;
    if (name && name != json && name->kind != DATUM_STRING)
        return compile(c, name, space);
    if (!name || (name->kind != DATUM_STRING && name->kind != DATUM_ARRAY)) {
        (void)tree_fail(c->b, "a type is missing");
        return NULL;
    }
    enum avro_kind kind = name->kind == DATUM_ARRAY ? AVRO_UNION : kind_named(name->text);
    if (name->kind == DATUM_STRING && (kind == AVRO_UNION || (kind > AVRO_STRING && name == json)))
        return look_up(c, name->text, space);
    struct avro_type *t = tree_array(c->b, 1, sizeof *t);
    if (!t)
        return NULL;
    t->kind = kind;
    if (kind == AVRO_UNION)
        read_members(c, t, json, space);
    else if (kind >= AVRO_RECORD)
        read_named(c, t, json, space);
    else if (kind >= AVRO_ARRAY)
        t->items = compile(c, datum_member(json, slice_str(kind == AVRO_MAP ? "values" : "items")), space);
    read_logical_type(t, json);
    if (kind == AVRO_INT || kind == AVRO_LONG)
        read_meaning(t, json);
    return t;
}

const struct avro_type *avro_compile(struct tree_builder *b, const struct datum *const *schemas, size_t count)
{
    struct compiler c = {.b = b};
    const struct avro_type *type = NULL;
    hmap_init_for_peers(&c.named, HMAP_SLICE);
    for (size_t i = 0; i < count && !b->problem; i++)
        type = compile(&c, schemas[i], SLICE_NULL);
    hmap_fini(&c.named);
    return type;
}
