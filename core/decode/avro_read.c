// SPDX-License-Identifier: Apache-2.0
// Reads Avro's binary encoding. Every value costs the builder a node, which ends arrays of empty items.
#include "core/base/bytes.h"
#include "core/decode/avro.h"
#include "core/decode/datum_time.h"
#include "core/decode/decimal.h"

static void read_value(struct tree_builder *b, const struct avro_type *t, struct slice *in,
                       struct datum *out);

static int64_t take_long(struct tree_builder *b, struct slice *in)
{
    return zigzag_decode64(tree_take_varint(b, in));
}

static struct slice take_sized(struct tree_builder *b, struct slice *in)
{
    return tree_take(b, in, (uint64_t)take_long(b, in));
}

static void read_number(struct tree_builder *b, const struct avro_type *t, struct slice *in,
                        struct datum *out)
{
    int64_t value = take_long(b, in);
    datum_set_integer(out, DATUM_INTEGER, value);
    out->meaning = t->meaning;
    out->scale = (uint8_t)t->scale;
    if (t->kind == AVRO_INT && value != (int32_t)value)
        (void)tree_fail(b, "an int has more than 32 bits");
    else if (t->logical != AVRO_PLAIN)
        datum_spell_time(b, out, t->logical == AVRO_TIMESTAMP);
}

static void set_bytes(struct tree_builder *b, const struct avro_type *t, struct slice bytes,
                      struct datum *out)
{
    struct decimal_room room;
    if (t->logical == AVRO_DECIMAL && bytes.len > 0 && bytes.len <= DECIMAL_BYTES_MAX)
        datum_set_text(out, DATUM_DECIMAL, tree_copy(b, decimal_text(bytes, t->scale, &room)));
    else if (t->logical == AVRO_UUID && bytes.len > 0)
        datum_set_uuid(b, out, bytes.data);
    else
        datum_set_bytes(b, out, bytes);
}

static void read_blocks(struct tree_builder *b, const struct avro_type *t, struct slice *in,
                        struct datum *out)
{
    datum_set_container(out, t->kind == AVRO_MAP ? DATUM_OBJECT : DATUM_ARRAY);
    for (int64_t count; (count = take_long(b, in)) != 0;) {
        if (count < 0)
            (void)take_long(b, in); // the size of the block
        for (uint64_t left = count < 0 ? -(uint64_t)count : (uint64_t)count; left > 0 && !b->problem;
             left--) {
            struct datum key = {0};
            if (t->kind == AVRO_MAP)
                datum_set_string(b, &key, take_sized(b, in));
            read_value(b, t->items, in, datum_add(b, out, key.text));
        }
    }
}

static void read_nested(struct tree_builder *b, const struct avro_type *t, struct slice *in,
                        struct datum *out)
{
    if (!tree_enter(b))
        return;
    if (t->kind == AVRO_RECORD) {
        datum_set_container(out, DATUM_OBJECT);
        for (size_t i = 0; i < t->count && !b->problem; i++)
            read_value(b, t->members[i].type, in, datum_add(b, out, t->members[i].name));
    } else {
        read_blocks(b, t, in, out);
    }
    tree_leave(b);
}

static const struct avro_member *take_member(struct tree_builder *b, const struct avro_type *t,
                                             struct slice *in)
{
    uint64_t index = (uint64_t)take_long(b, in);
    if (index >= t->count)
        (void)tree_fail(b, "the index of a union or an enum is out of range");
    return b->problem ? NULL : &t->members[index];
}

// Filters look through the object.
static void name_branch(struct tree_builder *b, const struct avro_type *branch, struct datum *d)
{
    struct datum value = *d;
    value.name = avro_branch_name(branch);
    value.next = NULL;
    datum_set_container(d, DATUM_OBJECT);
    d->meaning = MEANS_MEMBER;
    *datum_add(b, d, SLICE_NULL) = value;
}

static void read_union(struct tree_builder *b, const struct avro_type *t, struct slice *in, struct datum *out)
{
    const struct avro_member *branch;
    while ((branch = take_member(b, t, in)) && branch->type->kind == AVRO_UNION)
        t = branch->type;
    if (!branch)
        return;
    read_value(b, branch->type, in, out);
    if (b->hides_branch || !tree_spend(b, t->count / 8) || !avro_is_ambiguous(t, branch->type, out))
        return;
    if (b->names_branches)
        name_branch(b, branch->type, out);
    else
        b->hides_branch = true;
}

static void read_value(struct tree_builder *b, const struct avro_type *t, struct slice *in, struct datum *out)
{
    const struct avro_member *member;
    uint64_t bits = 0;
    switch (t->kind) {
    case AVRO_NULL:
        break;
    case AVRO_BOOLEAN:
        bits = tree_take_varint(b, in);
        datum_set_integer(out, DATUM_BOOL, bits != 0);
        if (bits > 1)
            (void)tree_fail(b, "a boolean is neither 0 nor 1");
        break;
    case AVRO_INT:
    case AVRO_LONG:
        read_number(b, t, in, out);
        break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE: {
        struct slice bytes = tree_take(b, in, t->kind == AVRO_FLOAT ? 4 : 8);
        memcpy(&bits, bytes.data, bytes.len);
        datum_set_real(out, t->kind == AVRO_FLOAT ? DATUM_FLOAT : DATUM_DOUBLE, bits);
        break;
    }
    case AVRO_STRING:
        datum_set_string(b, out, take_sized(b, in));
        break;
    case AVRO_BYTES:
    case AVRO_FIXED:
        set_bytes(b, t, t->kind == AVRO_FIXED ? tree_take(b, in, t->count) : take_sized(b, in), out);
        break;
    case AVRO_ENUM:
        if ((member = take_member(b, t, in)))
            datum_set_text(out, DATUM_STRING, member->name);
        break;
    case AVRO_UNION:
        read_union(b, t, in, out);
        break;
    default:
        read_nested(b, t, in, out);
    }
}

const struct datum *avro_read(struct tree_builder *b, const struct avro_type *type, struct slice bytes)
{
    struct datum *root = datum_add(b, NULL, SLICE_NULL);
    if (type->kind == AVRO_BYTES) // Confluent's serializers write these without a length
        set_bytes(b, type, tree_take(b, &bytes, bytes.len), root);
    else
        read_value(b, type, &bytes, root);
    if (bytes.len > 0)
        (void)tree_fail(b, "bytes are left over");
    return root;
}
