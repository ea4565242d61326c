// SPDX-License-Identifier: Apache-2.0
// Turns the file descriptors of Protobuf into types.
#include <ctype.h>
#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/base/strbuf.h"
#include "core/decode/descriptor.h"
#include "core/decode/meaning.h"
#include "core/decode/protobuf.h"

struct compiler {
    struct tree_builder *b;
    struct hmap types;             // by their full name
    struct proto_type *unresolved; // the types whose fields are not looked up yet
    struct features features;      // of the current file, unless a field or an enum has its own
};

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

// `number` is that of the features in the options of this file, field or enum.
static struct features features_of(struct tree_builder *b, struct slice in, uint32_t number,
                                   struct features inherited)
{
    struct slice own = field_of(b, field_of(b, in, options_with_features(number)).bytes, number).bytes;
    for (struct proto_item item; proto_next(b, &own, &item);)
        if (item.number < FEATURES_END && item.value != 0)
            inherited.values[item.number] = (unsigned char)item.value;
    return inherited;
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
    f->json_name = tree_copy(b, field_of(b, in, FIELD_JSON_NAME).bytes);
    uint64_t label = field_of(b, in, FIELD_LABEL).value;
    struct features features = features_of(b, in, FIELD_FEATURES, c->features);
    struct proto_item packed = field_of(b, field_of(b, in, FILE_OR_FIELD_OPTIONS).bytes, OPTION_PACKED);
    f->repeated = label == LABEL_REPEATED;
    f->oneof = oneof.number ? (uint32_t)oneof.value + 1 : 0;
    f->has_presence =
        features.values[FEATURE_PRESENCE] != PRESENCE_IMPLICIT || field_of(b, in, FIELD_OPTIONAL).value;
    f->is_required = label == LABEL_REQUIRED || features.values[FEATURE_PRESENCE] == PRESENCE_REQUIRED;
    f->is_packed = packed.number ? packed.value != 0 : features.values[FEATURE_REPEATED] == REPEATED_PACKED;
    f->is_group = f->kind == PROTO_GROUP || features.values[FEATURE_MESSAGE] == MESSAGE_DELIMITED;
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
    t->next_unresolved = c->unresolved;
    c->unresolved = t;
    for (struct slice rest = in; proto_next(b, &rest, &item);) {
        if (item.number == TYPE_FIELD) {
            t->fields[t->fields_count].position = (uint32_t)t->fields_count;
            read_field(c, t, item.bytes, &t->fields[t->fields_count++]);
        }
    }
    qsort(t->fields, t->fields_count, sizeof *t->fields, by_number);
    if (t->is_enum)
        t->is_closed = features_of(b, in, ENUM_FEATURES, c->features).values[FEATURE_ENUM] == ENUM_CLOSED;
    else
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

static void read_file(struct compiler *c, struct proto_type *file, struct slice in)
{
    struct slice syntax = field_of(c->b, in, FILE_SYNTAX).bytes;
    bool is_proto2 = syntax.len == 0 || slice_equal_str(syntax, "proto2");
    struct features implied = {
        {[FEATURE_PRESENCE] = slice_equal_str(syntax, "proto3") ? PRESENCE_IMPLICIT : PRESENCE_EXPLICIT,
         [FEATURE_ENUM] = is_proto2 ? ENUM_CLOSED : ENUM_OPEN,
         [FEATURE_REPEATED] = is_proto2 ? REPEATED_EXPANDED : REPEATED_PACKED}};
    file->name = text_of(c->b, in, FILE_PACKAGE);
    c->features = features_of(c->b, in, FILE_FEATURES, implied);
    read_nested(c, file, in, FILE_MESSAGE, FILE_ENUM);
}

// A built-in type is added when it is first used.
static const struct proto_type *type_named(struct compiler *c, struct slice full_name)
{
    const struct proto_type *found = hmap_get(&c->types, full_name);
    struct slice outermost = SLICE_NULL;
    struct slice text = found ? SLICE_NULL : proto_builtin(c->b, full_name, &outermost);
    if (slice_is_null(text) || hmap_get(&c->types, outermost))
        return found;
    read_file(c, &(struct proto_type){0}, proto_translate(c->b, text));
    return hmap_get(&c->types, full_name);
}

// protoc writes full names with a leading dot. Registries keep the names as typed, which are relative.
static const struct proto_type *look_up(struct compiler *c, struct slice scope, struct slice name)
{
    if (name.data[0] == '.')
        return type_named(c, slice_of(name.data + 1, name.len - 1));
    const struct proto_type *found = NULL;
    struct strbuf full = {0};
    while (!found && scope.len > 0 && tree_spend(c->b, scope.len + name.len)) {
        strbuf_clear(&full);
        strbuf_printf(&full, SLICE_FMT "." SLICE_FMT, SLICE_ARG(scope), SLICE_ARG(name));
        found = type_named(c, strbuf_slice(&full));
        const uint8_t *dot = memrchr(scope.data, '.', scope.len);
        scope.len = dot ? (size_t)(dot - scope.data) : 0;
    }
    strbuf_fini(&full);
    return found ? found : type_named(c, name);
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
    t->meaning = meaning_of_message(t->name);
    for (struct proto_field *f = t->fields; f < t->fields + t->fields_count; f++) {
        f->type = f->type_name.len > 0 ? look_up(c, t->name, f->type_name) : NULL;
        if (f->type) {
            f->kind = f->type->is_enum ? PROTO_ENUM : PROTO_MESSAGE;
            f->is_map = tree_spend(c->b, f->type->name.len) && is_map(f);
        }
    }
}

// The name of the one file that this one imports publicly. Null if there are none or several.
static struct slice only_public_import(struct tree_builder *b, struct slice in)
{
    struct proto_item public_import;
    if (find(b, in, FILE_PUBLIC_IMPORT, &public_import) != 1)
        return SLICE_NULL;
    uint64_t index = 0;
    for (struct proto_item item; proto_next(b, &in, &item);)
        if (item.number == FILE_IMPORT && index++ == public_import.value)
            return item.bytes;
    return SLICE_NULL;
}

// The indexes in a record pass through a file without messages to the one that it imports publicly.
static const struct proto_type *file_with_messages(struct tree_builder *b, const struct proto_file *files,
                                                   const struct proto_type *compiled, size_t count)
{
    size_t chosen = count - 1;
    for (size_t i = chosen; i-- > 0 && compiled[chosen].messages_count == 0;)
        if (files[i].name.len > 0 &&
            slice_equal(files[i].name, only_public_import(b, files[chosen].descriptor)))
            chosen = i;
    return &compiled[chosen];
}

const struct proto_type *proto_compile(struct tree_builder *b, const struct proto_file *files, size_t count)
{
    struct compiler c = {.b = b};
    struct proto_type *compiled = tree_array(b, count, sizeof *compiled);
    if (!compiled)
        return NULL;
    hmap_init_for_peers(&c.types, HMAP_SLICE);
    for (size_t i = 0; i < count && !b->problem; i++)
        read_file(&c, &compiled[i], files[i].descriptor);
    while (c.unresolved && !b->problem) {
        struct proto_type *t = c.unresolved;
        c.unresolved = t->next_unresolved;
        resolve(&c, t);
    }
    hmap_fini(&c.types);
    return file_with_messages(b, files, compiled, count);
}
