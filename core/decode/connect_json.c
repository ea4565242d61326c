// SPDX-License-Identifier: Apache-2.0
// Walks the schema and the payload of Connect's envelope together.
//
// Anybody can write such an envelope, so a value that does not fit its schema just stays as it is. The depth
// of the JSON bounds the recursion.
#include "core/decode/connect_json.h"

#include "core/config/check.h"
#include "core/decode/datum_json.h"
#include "core/decode/datum_time.h"
#include "core/decode/meaning.h"

static void apply(struct tree_builder *b, const struct datum *schema, struct datum *value);

bool connect_json_begins(struct slice text)
{
    return json_take(&text, "{") && (json_take(&text, "\"schema\"") || json_take(&text, "\"payload\""));
}

// Each step is paid for, because one schema serves all elements of an array.
static const struct datum *property_of(struct tree_builder *b, const struct datum *schema, const char *name)
{
    const struct datum *d = schema && schema->kind == DATUM_OBJECT ? schema->first : NULL;
    while (d && tree_spend(b, 1) && !slice_equal_str(d->name, name))
        d = d->next;
    return d;
}

static struct slice text_of(struct tree_builder *b, const struct datum *schema, const char *name)
{
    const struct datum *d = property_of(b, schema, name);
    return d && d->kind == DATUM_STRING ? d->text : SLICE_NULL;
}

// With decimal.format=NUMERIC, the value is a number already.
static void apply_decimal(struct tree_builder *b, const struct datum *schema, struct datum *value)
{
    struct slice scale_text = text_of(b, property_of(b, schema, "parameters"), "scale");
    struct decimal_room room;
    int64_t scale;
    if (value->text.len == 0 || scale_text.len == 0 || !tree_spend(b, scale_text.len) ||
        !config_read_long(scale_text, &scale))
        return;
    struct slice digits = meaning_scaled_number(value->text, scale, &room);
    if (!slice_is_null(digits))
        datum_set_text(value, DATUM_DECIMAL, tree_copy(b, digits));
}

// The first of these fields, or of those behind it, with this name. NULL: there is none.
static const struct datum *field_named(struct tree_builder *b, const struct datum *field, struct slice name)
{
    while (field && tree_spend(b, 1 + name.len / 16) && !slice_equal(text_of(b, field, "field"), name))
        field = field->next;
    return field;
}

// Members usually come in the order of the fields.
static void apply_struct(struct tree_builder *b, const struct datum *fields, struct datum *object)
{
    const struct datum *first = fields && fields->kind == DATUM_ARRAY ? fields->first : NULL, *field = first;
    for (struct datum *member = object->first; member && !b->problem; member = member->next) {
        field = field_named(b, field, member->name);
        field = field ? field : field_named(b, first, member->name);
        apply(b, field, member);
    }
}

// A map is an object if its keys are text, and otherwise an array of pairs.
static void apply_map(struct tree_builder *b, const struct datum *schema, struct datum *map)
{
    const struct datum *keys = property_of(b, schema, "keys"), *values = property_of(b, schema, "values");
    for (struct datum *entry = map->first; entry && !b->problem; entry = entry->next) {
        if (map->kind == DATUM_OBJECT) {
            apply(b, values, entry);
        } else if (entry->kind == DATUM_ARRAY && datum_length(entry) == 2) {
            apply(b, keys, entry->first);
            apply(b, values, entry->last);
        }
    }
}

static void apply_container(struct tree_builder *b, const struct datum *schema, struct datum *value)
{
    struct slice type = text_of(b, schema, "type");
    if (slice_equal_str(type, "map")) {
        apply_map(b, schema, value);
    } else if (value->kind == DATUM_OBJECT) {
        apply_struct(b, property_of(b, schema, "fields"), value);
    } else {
        const struct datum *items = property_of(b, schema, "items");
        for (struct datum *item = value->first; item && !b->problem; item = item->next)
            apply(b, items, item);
    }
}

// `schema` may be NULL.
static void apply(struct tree_builder *b, const struct datum *schema, struct datum *value)
{
    if (value->kind == DATUM_OBJECT || value->kind == DATUM_ARRAY)
        apply_container(b, schema, value);
    else if (value->kind == DATUM_INTEGER)
        value->meaning = meaning_of_connect_type(text_of(b, schema, "name"), &value->scale);
    else if (value->kind == DATUM_STRING &&
             slice_equal_str(text_of(b, schema, "name"), "org.apache.kafka.connect.data.Decimal"))
        apply_decimal(b, schema, value);
}

bool connect_json_apply(struct tree_builder *b, struct datum *tree)
{
    if (b->problem || tree->kind != DATUM_OBJECT || !tree->first || tree->first->next != tree->last)
        return false;
    const struct datum *schema = datum_member(tree, SLICE_LIT("schema"));
    struct datum *payload = schema == tree->first ? tree->last : tree->first;
    if (slice_is_null(datum_string_of(schema, "type")) || !slice_equal_str(payload->name, "payload"))
        return false;
    apply(b, schema, payload);
    return true;
}

static void add_copy(struct tree_builder *b, struct datum *parent, const struct datum *original)
{
    struct datum *copy = datum_add(b, parent, SLICE_NULL);
    *copy = *original;
    copy->next = NULL;
    datum_spell_time(b, copy, false);
    if (copy->kind != DATUM_OBJECT && copy->kind != DATUM_ARRAY)
        return;
    datum_set_container(copy, copy->kind);
    for (const struct datum *item = original->first; item && !b->problem; item = item->next)
        add_copy(b, copy, item);
}

// The payload keeps its name, which the paths of filters have too.
const struct datum *connect_json_preview(struct tree_builder *b, const struct datum *envelope)
{
    struct datum *preview = datum_add(b, NULL, SLICE_NULL);
    datum_set_container(preview, DATUM_OBJECT);
    add_copy(b, preview, datum_member(envelope, SLICE_LIT("payload")));
    return preview;
}
