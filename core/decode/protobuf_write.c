// SPDX-License-Identifier: Apache-2.0
// Writes JSON in Protobuf's wire format.
//
// The bytes are those of Protobuf's own libraries: fields in the order of their numbers, and no zero for a
// field without presence. Equal keys must have equal bytes, whoever wrote them.
#include <ctype.h>

#include "core/base/bytes.h"
#include "core/decode/datum_json.h"
#include "core/decode/protobuf_well_known.h"

// ---- the wire

static void put_tag(struct writer *w, const struct proto_field *f, enum proto_wire wire)
{
    writer_put_varint(w, (uint64_t)f->number << 3 | wire);
}

static void put_number(struct writer *w, enum proto_wire wire, uint64_t value)
{
    if (wire == WIRE_VARINT)
        writer_put_varint(w, value);
    else
        writer_put(w, &value, wire == WIRE_FIXED32 ? 4 : 8);
}

// Puts the length of what was written since `start` in front of it.
static void insert_length(struct writer *w, size_t start)
{
    uint8_t bytes[VARLONG_BYTES_MAX];
    size_t len = w->out.len - start, width = uvarlong_write(bytes, len);
    writer_put(w, bytes, width);
    if (!tree_spend(w->b, len / 64))
        return;
    memmove(w->out.data + start + width, w->out.data + start, len);
    memcpy(w->out.data + start, bytes, width);
}

// ---- values

static void refuse_symbol(struct writer *w, const struct proto_type *t, const char *given)
{
    const char *symbols = "";
    for (size_t i = 0; i < t->fields_count && !w->b->problem; i++)
        symbols = writer_list(w, symbols, t->fields[i].name);
    writer_refuse(w, "%s is not one of %s", given, symbols);
}

static int64_t number_of_symbol(struct writer *w, const struct proto_type *t, const struct datum *d)
{
    if (d->kind == DATUM_NULL && well_known_takes_null(t))
        return 0;
    bool is_name = d->kind == DATUM_STRING && json_number_length(d->text) == 0;
    int64_t number = is_name ? 0 : (int64_t)writer_integer(w, d, 32, true);
    if (!is_name && !t->is_closed)
        return number;
    for (size_t i = 0; i < t->fields_count && tree_spend(w->b, 1); i++)
        if (is_name ? slice_equal(t->fields[i].name, d->text) : t->fields[i].number == number)
            return t->fields[i].number;
    refuse_symbol(w, t,
                  is_name ? writer_quote(w, d->text) : arena_printf(w->b->arena, "%lld", (long long)number));
    return 0;
}

static uint64_t number_of(struct writer *w, const struct proto_field *f, const struct datum *d)
{
    switch (f->kind) {
    case PROTO_DOUBLE:
    case PROTO_FLOAT:
        return writer_real(w, d, f->kind == PROTO_FLOAT);
    case PROTO_BOOL:
        if (d->kind != DATUM_BOOL)
            writer_refuse_kind(w, d, "true or false");
        return d->kind == DATUM_BOOL && d->integer;
    case PROTO_UINT64:
    case PROTO_FIXED64:
        return (uint64_t)writer_integer(w, d, 64, false);
    case PROTO_INT64:
    case PROTO_SFIXED64:
        return (uint64_t)writer_integer(w, d, 64, true);
    case PROTO_UINT32:
    case PROTO_FIXED32:
        return (uint64_t)writer_integer(w, d, 32, false);
    case PROTO_SINT32:
    case PROTO_SINT64:
        return zigzag_encode64((int64_t)writer_integer(w, d, f->kind == PROTO_SINT32 ? 32 : 64, true));
    default:
        if (f->type)
            return (uint64_t)number_of_symbol(w, f->type, d);
        return (uint64_t)writer_integer(w, d, 32, true);
    }
}

static void put_text(struct writer *w, const struct proto_field *f, const struct datum *d, bool omits_zero)
{
    if (f->kind == PROTO_STRING && d->kind != DATUM_STRING) {
        writer_refuse_kind(w, d, "text");
        return;
    }
    struct slice bytes = f->kind == PROTO_STRING ? d->text : writer_base64(w, d, true);
    if (bytes.len == 0 && omits_zero)
        return;
    put_tag(w, f, WIRE_SIZED);
    writer_put_varint(w, bytes.len);
    writer_put(w, bytes.data, bytes.len);
}

static void put_nested(struct writer *w, const struct proto_field *f, const struct datum *d)
{
    put_tag(w, f, f->is_group ? WIRE_GROUP : WIRE_SIZED);
    size_t start = w->out.len;
    proto_write(w, f->type, d);
    if (f->is_group)
        put_tag(w, f, WIRE_GROUP_END);
    else
        insert_length(w, start);
}

// One value with its tag.
static void put_item(struct writer *w, const struct proto_field *f, const struct datum *d, bool omits_zero)
{
    if (f->kind == PROTO_STRING || f->kind == PROTO_BYTES) {
        put_text(w, f, d, omits_zero);
    } else if (f->kind == PROTO_MESSAGE && f->type) {
        put_nested(w, f, d);
    } else {
        uint64_t value = number_of(w, f, d);
        if (value == 0 && omits_zero)
            return;
        put_tag(w, f, proto_wire_of(f));
        put_number(w, proto_wire_of(f), value);
    }
}

// ---- fields

static bool can_be_written(struct writer *w, const struct proto_type *t, const struct proto_field *f)
{
    bool needs_type = f->kind == PROTO_UNRESOLVED || f->kind == PROTO_MESSAGE || f->kind == PROTO_GROUP;
    if (needs_type && !f->type)
        writer_refuse(w, "the schema has no reference that defines the type %s",
                      writer_quote(w, f->type_name));
    else if (f->number < 1 || f->number > PROTO_FIELD_NUMBER_MAX ||
             (f > t->fields && f[-1].number == f->number))
        writer_refuse(w, "the schema gives the field a number that is invalid or taken");
    return !w->b->problem;
}

static void put_entry(struct writer *w, const struct proto_field *f, const struct datum *member)
{
    struct proto_field key_field = f->type->fields[0], value_field = f->type->fields[1];
    struct datum key = {.kind = DATUM_STRING, .text = member->name};
    bool is_true = slice_equal_str(key.text, "true");
    if (key_field.kind == PROTO_BOOL && (is_true || slice_equal_str(key.text, "false")))
        datum_set_integer(&key, DATUM_BOOL, is_true);
    value_field.is_group = false; // a file's message_encoding does not apply to maps
    if (!can_be_written(w, f->type, &f->type->fields[0]) ||
        !can_be_written(w, f->type, &f->type->fields[1]) || !tree_enter(w->b))
        return;
    put_tag(w, f, WIRE_SIZED);
    size_t start = w->out.len;
    put_item(w, &key_field, &key, false);
    put_item(w, &value_field, member, false);
    insert_length(w, start);
    tree_leave(w->b);
}

static void put_repeated(struct writer *w, const struct proto_field *f, const struct datum *d)
{
    if (d->kind != (f->is_map ? DATUM_OBJECT : DATUM_ARRAY)) {
        writer_refuse_kind(w, d, f->is_map ? "an object" : "an array");
        return;
    }
    bool packs = f->is_packed && proto_wire_of(f) != WIRE_SIZED && d->first;
    if (packs)
        put_tag(w, f, WIRE_SIZED);
    size_t start = w->out.len, index = 0;
    for (const struct datum *item = d->first; item && !w->b->problem; item = item->next) {
        struct path_step step;
        writer_enter(w, &step, item->name, index++);
        if (f->is_map)
            put_entry(w, f, item);
        else if (packs)
            put_number(w, proto_wire_of(f), number_of(w, f, item));
        else
            put_item(w, f, item, false);
        writer_leave(w);
    }
    if (packs)
        insert_length(w, start);
}

// ---- messages

// Protobuf's own JSON has orderId for order_id.
static bool is_camel_case_of(struct slice given, struct slice name)
{
    size_t at = 0;
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] == '_')
            continue;
        int wanted = i > 0 && name.data[i - 1] == '_' ? toupper(name.data[i]) : name.data[i];
        if (at == given.len || given.data[at++] != wanted)
            return false;
    }
    return at == given.len;
}

// Members usually come in order, so the search starts at `likely`. t->fields_count: there is none.
static size_t field_named(struct writer *w, const struct proto_type *t, struct slice name, size_t likely)
{
    size_t count = t->fields_count;
    for (size_t i = 0; i < count && tree_spend(w->b, 1); i++)
        if (slice_equal(t->fields[(likely + i) % count].name, name))
            return (likely + i) % count;
    for (size_t i = 0; name.len > 0 && i < count && tree_spend(w->b, 1); i++)
        if (slice_equal(t->fields[i].json_name, name))
            return i;
    for (size_t i = 0; i < count && tree_spend(w->b, 1 + t->fields[i].name.len / 16); i++)
        if (is_camel_case_of(name, t->fields[i].name))
            return i;
    return count;
}

static const struct datum **match_members(struct writer *w, const struct proto_type *t, const struct datum *d)
{
    const struct datum **members =
        (const struct datum **)tree_array(w->b, t->fields_count + 1, sizeof(void *));
    size_t at = 0;
    for (const struct datum *m = d->first; members && m && !w->b->problem; m = m->next) {
        at = field_named(w, t, m->name, at);
        if (at == t->fields_count)
            writer_refuse_member(w, m->name, "the schema has no such field");
        else if (members[at])
            writer_refuse_member(w, m->name, "the field is given twice");
        members[at++] = m;
    }
    return members;
}

static bool is_set(const struct proto_field *f, const struct datum *member)
{
    return member &&
           (member->kind != DATUM_NULL || (!f->repeated && f->type && well_known_takes_null(f->type)));
}

static void check_oneof(struct writer *w, const struct proto_type *t, const struct datum **members,
                        size_t index)
{
    for (size_t i = 0; t->fields[index].oneof && i < index && tree_spend(w->b, 1); i++)
        if (t->fields[i].oneof == t->fields[index].oneof && is_set(&t->fields[i], members[i]))
            writer_refuse(w, "it is in a oneof with %s; give only one of them",
                          writer_quote(w, members[i]->name));
}

// An empty array needs no type.
static bool adds_nothing(const struct proto_field *f, const struct datum *member)
{
    return !is_set(f, member) || (f->repeated && !f->is_map && member->kind == DATUM_ARRAY && !member->first);
}

static void put_field(struct writer *w, const struct proto_type *t, const struct datum **members,
                      size_t index)
{
    const struct proto_field *f = &t->fields[index];
    if (f->is_required && !is_set(f, members[index]))
        writer_refuse(w, "the field is required");
    if (adds_nothing(f, members[index]) || !can_be_written(w, t, f))
        return;
    check_oneof(w, t, members, index);
    if (f->repeated)
        put_repeated(w, f, members[index]);
    else
        put_item(w, f, members[index], !f->has_presence && !f->oneof);
}

void proto_write(struct writer *w, const struct proto_type *t, const struct datum *d)
{
    bool was_spelled_out = w->is_spelled_out;
    d = was_spelled_out ? d : well_known_spell_out(w, t, d);
    if (d->kind != DATUM_OBJECT)
        writer_refuse_kind(w, d, "an object");
    if (!tree_enter(w->b))
        return;
    w->is_spelled_out = was_spelled_out || well_known_holds_json(t);
    const struct datum **members = match_members(w, t, d);
    for (size_t i = 0; members && i < t->fields_count && !w->b->problem; i++) {
        struct path_step step;
        writer_enter(w, &step, members[i] ? members[i]->name : t->fields[i].name, 0);
        put_field(w, t, members, i);
        writer_leave(w);
    }
    if (members && !w->b->problem)
        well_known_check(w, t, members);
    w->is_spelled_out = was_spelled_out;
    tree_leave(w->b);
}

// ---- what precedes a message

// Returns how many indexes lead from `scope` to the message; 0 if it is not in there.
static size_t find_indexes(const struct proto_type *scope, const struct proto_type *message, size_t *indexes)
{
    for (size_t i = 0; i < scope->messages_count; i++) {
        const struct proto_type *nested = &scope->messages[i];
        size_t deeper = nested == message ? 0 : find_indexes(nested, message, indexes + 1);
        indexes[0] = i;
        if (nested == message || deeper > 0)
            return 1 + deeper;
    }
    return 0;
}

static const struct proto_type *message_with_full_name(const struct proto_type *scope, struct slice name)
{
    const struct proto_type *found = NULL;
    for (size_t i = 0; !found && i < scope->messages_count; i++) {
        const struct proto_type *t = &scope->messages[i];
        found = slice_equal(t->name, name) ? t : message_with_full_name(t, name);
    }
    return found;
}

// A message other than `known` whose name also ends with `name`; NULL if there is none.
static const struct proto_type *namesake_of(const struct proto_type *scope, const struct proto_type *known,
                                            struct slice name)
{
    const struct proto_type *found = NULL;
    for (size_t i = 0; !found && i < scope->messages_count; i++) {
        const struct proto_type *t = &scope->messages[i];
        found = t != known && proto_name_ends_with(t->name, name) ? t : namesake_of(t, known, name);
    }
    return found;
}

// NULL: refused.
static const struct proto_type *find_message(struct writer *w, const struct proto_type *file,
                                             struct slice name)
{
    const struct proto_type *message = message_with_full_name(file, name);
    if (message)
        return message;
    message = namesake_of(file, NULL, name);
    const struct proto_type *other = namesake_of(file, message, name);
    if (other) {
        writer_refuse(w, "%s may be %s or %s; give the message's full name", writer_quote(w, name),
                      writer_quote(w, message->name), writer_quote(w, other->name));
        return NULL;
    }
    if (message)
        return message;
    const char *names = "";
    for (size_t i = 0; i < file->messages_count && !w->b->problem; i++)
        names = writer_list(w, names, file->messages[i].name);
    writer_refuse(w, "the schema has no message %s, but %s", writer_quote(w, name), names);
    return NULL;
}

const struct proto_type *proto_put_path(struct writer *w, const struct proto_type *file, struct slice name)
{
    if (file->messages_count == 0) {
        writer_refuse(w, "the schema has no message");
        return NULL;
    }
    const struct proto_type *message = name.len > 0 ? find_message(w, file, name) : file->messages;
    size_t indexes[DATUM_DEPTH_MAX]; // the compiler nests no deeper
    size_t count = !message || message == file->messages ? 0 : find_indexes(file, message, indexes);
    writer_put_varint(w, zigzag_encode64((int64_t)count));
    for (size_t i = 0; i < count; i++)
        writer_put_varint(w, zigzag_encode64((int64_t)indexes[i]));
    return message;
}
