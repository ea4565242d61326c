// SPDX-License-Identifier: Apache-2.0
// Reads Protobuf's wire format, with a message type or without.
//
// A message is an object whose first members are an array with one node for each field of its type. Unknown
// fields follow them.
#include <inttypes.h>

#include "core/base/bytes.h"
#include "core/decode/datum_json.h"
#include "core/decode/protobuf.h"

static void read_message(struct tree_builder *b, const struct proto_type *t, struct slice in,
                         struct datum *out);

// ---- the wire

static uint64_t take_number(struct tree_builder *b, struct slice *in, enum proto_wire wire)
{
    if (wire == WIRE_VARINT)
        return tree_take_varint(b, in);
    uint64_t value = 0;
    struct slice bytes = tree_take(b, in, wire == WIRE_FIXED32 ? 4 : 8);
    memcpy(&value, bytes.data, bytes.len);
    return value;
}

static void take_item(struct tree_builder *b, struct slice *in, struct proto_item *out);

static void take_group(struct tree_builder *b, struct slice *in, struct proto_item *group)
{
    struct proto_item item;
    const uint8_t *start = in->data;
    if (!tree_enter(b))
        return;
    do {
        group->bytes = slice_of(start, (size_t)(in->data - start));
        take_item(b, in, &item);
    } while (tree_spend(b, 1) && item.wire != WIRE_GROUP_END);
    if (item.number != group->number)
        (void)tree_fail(b, "a group ends with another number");
    tree_leave(b);
}

static void take_item(struct tree_builder *b, struct slice *in, struct proto_item *out)
{
    uint64_t tag = tree_take_varint(b, in);
    *out = (struct proto_item){(uint32_t)(tag >> 3), (enum proto_wire)(tag & 7), 0, SLICE_LIT("")};
    if (tag >> 3 == 0 || tag >> 3 > PROTO_FIELD_NUMBER_MAX || (tag & 7) > WIRE_FIXED32)
        (void)tree_fail(b, "a field has an invalid tag");
    else if (out->wire == WIRE_SIZED)
        out->bytes = tree_take(b, in, tree_take_varint(b, in));
    else if (out->wire == WIRE_GROUP)
        take_group(b, in, out);
    else if (out->wire != WIRE_GROUP_END)
        out->value = take_number(b, in, out->wire);
}

bool proto_next(struct tree_builder *b, struct slice *in, struct proto_item *out)
{
    if (in->len == 0)
        return false;
    take_item(b, in, out);
    return out->wire == WIRE_GROUP_END ? tree_fail(b, "a group ends that has not begun") : !b->problem;
}

// ---- fields without a type

// A sized field is text, a message or bytes. A line feed is also the tag of a message's first field.
static void guess_sized(struct tree_builder *b, struct slice bytes, struct datum *out)
{
    bool is_text = is_plain_text(bytes);
    if (!tree_spend(b, bytes.len / 8))
        return;
    if (!is_text || (bytes.len > 0 && bytes.data[0] == '\n')) {
        read_message(b, NULL, bytes, out);
        if (!b->problem || b->exhausted)
            return;
        b->problem = NULL;
    }
    if (is_text)
        datum_set_text(out, DATUM_STRING, bytes);
    else
        datum_set_bytes(b, out, bytes);
}

// A number that occurs again becomes an array.
static struct datum *add_unknown(struct tree_builder *b, struct datum *message, uint32_t number)
{
    struct datum *d = message->first;
    while (d && d->unknown_field != number && tree_spend(b, 1))
        d = d->next;
    if (!d || b->problem) {
        (void)tree_spend(b, 16);
        d = datum_add(b, message, slice_str(arena_printf(b->arena, "%" PRIu32, number)));
        d->unknown_field = number;
        return d;
    }
    if (d->kind != DATUM_ARRAY) {
        struct datum only = *d;
        only.next = NULL;
        datum_set_container(d, DATUM_ARRAY);
        *datum_add(b, d, SLICE_NULL) = only;
    }
    return datum_add(b, d, SLICE_NULL);
}

static void read_unknown(struct tree_builder *b, const struct proto_item *item, struct datum *out)
{
    if (item->wire == WIRE_SIZED)
        guess_sized(b, item->bytes, out);
    else if (item->wire == WIRE_GROUP)
        read_message(b, NULL, item->bytes, out);
    else
        datum_set_integer(out, DATUM_UNSIGNED, (int64_t)item->value);
}

// ---- fields with a type

// The first with this number; NULL if there is none.
static const struct proto_field *field_numbered(const struct proto_type *t, int32_t number)
{
    size_t low = 0, count = t ? t->fields_count : 0;
    for (size_t high = count; low < high;) {
        size_t middle = (low + high) / 2;
        if (t->fields[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count && t->fields[low].number == number ? &t->fields[low] : NULL;
}

static bool is_message(const struct proto_field *f)
{
    return f->kind == PROTO_MESSAGE || f->kind == PROTO_GROUP;
}

enum proto_wire proto_wire_of(const struct proto_field *f)
{
    static const enum proto_wire wires[PROTO_KINDS] = {
        [PROTO_DOUBLE] = WIRE_FIXED64, [PROTO_FIXED64] = WIRE_FIXED64, [PROTO_SFIXED64] = WIRE_FIXED64,
        [PROTO_FLOAT] = WIRE_FIXED32,  [PROTO_FIXED32] = WIRE_FIXED32, [PROTO_SFIXED32] = WIRE_FIXED32,
        [PROTO_STRING] = WIRE_SIZED,   [PROTO_BYTES] = WIRE_SIZED,     [PROTO_MESSAGE] = WIRE_SIZED,
        [PROTO_GROUP] = WIRE_SIZED};
    return wires[f->kind];
}

static void read_value(struct tree_builder *b, const struct proto_field *f, const struct proto_item *item,
                       struct datum *out)
{
    uint64_t value = item->value;
    const struct proto_field *symbol = f->kind == PROTO_ENUM ? field_numbered(f->type, (int32_t)value) : NULL;
    if (!f->type && f->type_name.len > 0)
        b->undefined_type = f->type_name;
    switch (f->kind) {
    case PROTO_UNRESOLVED:
        read_unknown(b, item, out);
        break;
    case PROTO_MESSAGE:
    case PROTO_GROUP:
        read_message(b, f->type, item->bytes, out);
        break;
    case PROTO_STRING:
        datum_set_string(b, out, item->bytes);
        break;
    case PROTO_BYTES:
        datum_set_bytes(b, out, item->bytes);
        break;
    case PROTO_DOUBLE:
    case PROTO_FLOAT:
        datum_set_real(out, f->kind == PROTO_FLOAT ? DATUM_FLOAT : DATUM_DOUBLE, value);
        break;
    case PROTO_BOOL:
        datum_set_integer(out, DATUM_BOOL, value != 0);
        break;
    case PROTO_UINT64:
    case PROTO_FIXED64:
        datum_set_integer(out, DATUM_UNSIGNED, (int64_t)value);
        break;
    case PROTO_INT64:
    case PROTO_SFIXED64:
        datum_set_integer(out, DATUM_INTEGER, (int64_t)value);
        break;
    case PROTO_UINT32:
    case PROTO_FIXED32:
        datum_set_integer(out, DATUM_INTEGER, (uint32_t)value);
        break;
    case PROTO_SINT32:
    case PROTO_SINT64:
        datum_set_integer(out, DATUM_INTEGER,
                          zigzag_decode64(f->kind == PROTO_SINT32 ? (uint32_t)value : value));
        break;
    default:
        if (symbol)
            datum_set_text(out, DATUM_STRING, symbol->name);
        else
            datum_set_integer(out, DATUM_INTEGER, (int32_t)value);
    }
}

static void read_default(struct tree_builder *b, const struct proto_field *f, struct datum *out)
{
    read_value(b, f, &(struct proto_item){.bytes = SLICE_LIT("")}, out);
}

static void read_map_entry(struct tree_builder *b, const struct proto_type *t, struct slice bytes,
                           struct datum *map)
{
    struct datum entry = {0};
    read_message(b, t, bytes, &entry);
    if (b->problem)
        return;
    struct datum *key = entry.first, *value = key->next;
    if (key->kind == DATUM_ABSENT)
        read_default(b, &t->fields[0], key);
    if (value->kind == DATUM_ABSENT)
        read_default(b, &t->fields[1], value);
    struct strbuf text = {0};
    if (key->kind != DATUM_STRING && !datum_to_json(key, 32, &text))
        (void)tree_fail(b, "the key of a map is too long");
    value->name = key->kind == DATUM_STRING ? key->text : tree_copy(b, strbuf_slice(&text));
    value->next = NULL;
    *datum_add(b, map, SLICE_NULL) = *value;
    strbuf_fini(&text);
}

// False: the item does not fit the field's type.
static bool read_field(struct tree_builder *b, const struct proto_field *f, struct proto_item item,
                       struct datum *out)
{
    bool fits = item.wire == proto_wire_of(f) || f->kind == PROTO_UNRESOLVED ||
                (item.wire == WIRE_GROUP && is_message(f));
    bool packed = !fits && f->repeated && item.wire == WIRE_SIZED;
    if (fits && f->is_map)
        read_map_entry(b, f->type, item.bytes, out);
    else if (fits)
        read_value(b, f, &item, f->repeated ? datum_add(b, out, SLICE_NULL) : out);
    while (packed && item.bytes.len > 0 && !b->problem) {
        item.value = take_number(b, &item.bytes, proto_wire_of(f));
        read_value(b, f, &item, datum_add(b, out, SLICE_NULL));
    }
    return fits || packed;
}

static void begin_message(struct tree_builder *b, const struct proto_type *t, struct datum *out)
{
    struct datum *nodes = t && t->fields_count > 0 ? tree_array(b, t->fields_count, sizeof *nodes) : NULL;
    datum_set_container(out, DATUM_OBJECT);
    out->meaning = t ? t->meaning : MEANS_ITSELF;
    for (size_t i = 0; nodes && i < t->fields_count; i++) {
        const struct proto_field *f = &t->fields[i];
        nodes[i].name = f->name;
        *(out->last ? &out->last->next : &out->first) = &nodes[i];
        out->last = &nodes[i];
        if (f->repeated)
            datum_set_container(&nodes[i], f->is_map ? DATUM_OBJECT : DATUM_ARRAY);
        else if (!f->has_presence && !f->oneof && !is_message(f) && f->kind != PROTO_UNRESOLVED)
            read_default(b, f, &nodes[i]);
    }
}

static void clear_oneof(struct tree_builder *b, const struct proto_type *t, const struct proto_field *kept,
                        struct datum *nodes)
{
    for (size_t i = 0; i < t->fields_count && tree_spend(b, 1); i++)
        if (t->fields[i].oneof == kept->oneof && &t->fields[i] != kept && !t->fields[i].repeated)
            nodes[i].kind = DATUM_ABSENT;
}

// A message that occurs twice is merged.
static void read_message(struct tree_builder *b, const struct proto_type *t, struct slice in,
                         struct datum *out)
{
    if (!tree_enter(b))
        return;
    if (out->kind != DATUM_OBJECT)
        begin_message(b, t, out);
    for (struct proto_item item; proto_next(b, &in, &item);) {
        const struct proto_field *f = field_numbered(t, (int32_t)item.number);
        if (!f || !read_field(b, f, item, &out->first[f - t->fields]))
            read_unknown(b, &item, add_unknown(b, out, item.number));
        else if (f->oneof)
            clear_oneof(b, t, f, out->first);
    }
    tree_leave(b);
}

// ---- what precedes a message

// A count and that many indexes, as zigzag varints. A count of 0 stands for the first message. Old versions
// of Confluent's Python client wrote plain varints, which show if the count is odd.
static const struct proto_type *take_indexes(struct tree_builder *b, const struct proto_type *file,
                                             struct slice *in)
{
    const struct proto_type *t = file;
    uint64_t count = tree_take_varint(b, in);
    bool is_zigzag = count % 2 == 0;
    count = is_zigzag ? count / 2 : count;
    for (uint64_t i = 0; i < (count ? count : 1) && !b->problem; i++) {
        uint64_t index = count ? tree_take_varint(b, in) : 0;
        index = is_zigzag ? (uint64_t)zigzag_decode64(index) : index;
        if (index >= t->messages_count)
            (void)tree_fail(b, "it names a message that the schema does not have");
        else
            t = &t->messages[index];
    }
    return b->problem ? NULL : t;
}

bool proto_name_ends_with(struct slice full, struct slice name)
{
    size_t start = full.len - name.len;
    return full.len >= name.len && (start == 0 || full.data[start - 1] == '.') &&
           memcmp(full.data + start, name.data, name.len) == 0;
}

// By the last components of its name. An outer message wins over those inside its siblings.
static const struct proto_type *message_named(struct tree_builder *b, const struct proto_type *scope,
                                              struct slice name)
{
    for (size_t i = 0; i < scope->messages_count && tree_spend(b, 1); i++)
        if (proto_name_ends_with(scope->messages[i].name, name))
            return &scope->messages[i];
    const struct proto_type *found = NULL;
    for (size_t i = 0; i < scope->messages_count && !found && !b->problem; i++)
        found = message_named(b, &scope->messages[i], name);
    return found;
}

// Apicurio's serializer writes a size and a message with the name as its first field. Consumes nothing unless
// the schema has that name.
static const struct proto_type *take_name(struct tree_builder *b, const struct proto_type *file,
                                          struct slice *in)
{
    struct tree_builder trial = {0};
    struct slice rest = *in;
    struct slice reference = tree_take(&trial, &rest, tree_take_varint(&trial, &rest));
    if (tree_take_varint(&trial, &reference) != (1 << 3 | WIRE_SIZED))
        return NULL;
    struct slice name = tree_take(&trial, &reference, tree_take_varint(&trial, &reference));
    const struct proto_type *t = name.len > 0 && reference.len == 0 ? message_named(b, file, name) : NULL;
    *in = t ? rest : *in;
    return t;
}

// Indexes may follow a name too. Their count is below every tag, so it cannot be the start of the message.
const struct proto_type *proto_take_path(struct tree_builder *b, const struct proto_type *file,
                                         struct slice *in)
{
    const struct proto_type *named = take_name(b, file, in);
    return named && (in->len == 0 || in->data[0] >> 3 > 0) ? named : take_indexes(b, file, in);
}

const struct datum *proto_read(struct tree_builder *b, const struct proto_type *type, struct slice bytes)
{
    struct datum *root = datum_add(b, NULL, SLICE_NULL);
    read_message(b, type, bytes, root);
    return root;
}
