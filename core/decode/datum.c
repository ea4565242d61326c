// SPDX-License-Identifier: Apache-2.0
// Builds trees within their limits, and looks things up in them.
#include "core/decode/datum.h"

#include "core/base/base64.h"
#include "core/base/bytes.h"
#include "core/base/hex.h"

bool tree_fail(struct tree_builder *b, const char *problem)
{
    b->problem = b->problem ? b->problem : problem;
    return false;
}

bool tree_enter(struct tree_builder *b)
{
    if (b->problem || b->depth == DATUM_DEPTH_MAX)
        return tree_fail(b, DATUM_TOO_DEEP);
    b->depth++;
    return true;
}

void *tree_array(struct tree_builder *b, size_t count, size_t size)
{
    return tree_spend(b, count * size + 16) ? arena_zalloc(b->arena, count * size) : NULL;
}

struct slice tree_copy(struct tree_builder *b, struct slice text)
{
    return tree_spend(b, text.len + 16) ? slice_of(arena_dup(b->arena, text.data, text.len), text.len)
                                        : SLICE_LIT("");
}

uint64_t tree_take_long_varint(struct tree_builder *b, struct slice *in)
{
    uint64_t value = 0;
    size_t len = uvarlong_read(in->data, in->len, &value);
    if (len == 0)
        (void)tree_fail(b, in->len < VARLONG_BYTES_MAX ? "it ends too early" : "a number is too long");
    return tree_take(b, in, len).len > 0 ? value : 0;
}

void datum_set_real(struct datum *d, enum datum_kind kind, uint64_t bits)
{
    float single;
    memcpy(&single, &bits, sizeof single);
    memcpy(&d->real, &bits, sizeof d->real);
    d->real = kind == DATUM_FLOAT ? single : d->real;
    d->kind = kind;
}

void datum_set_string(struct tree_builder *b, struct datum *d, struct slice text)
{
    if (slice_is_utf8(text))
        datum_set_text(d, DATUM_STRING, text);
    else
        (void)tree_fail(b, "a string is not UTF-8");
}

void datum_set_bytes(struct tree_builder *b, struct datum *d, struct slice bytes)
{
    char *text = tree_array(b, BASE64_ENCODED_BYTES(bytes.len), 1);
    if (text)
        datum_set_text(d, DATUM_STRING, slice_of(text, base64_encode(BASE64_STANDARD, bytes, text)));
}

void datum_set_uuid(struct tree_builder *b, struct datum *d, const uint8_t bytes[16])
{
    char text[37], *at = text;
    for (int i = 0; i < 16; i += 2) {
        if (i >= 4 && i <= 10)
            *at++ = '-';
        at = hex_encode(slice_of(bytes + i, 2), at);
    }
    datum_set_text(d, DATUM_STRING, tree_copy(b, slice_str(text)));
}

const struct datum *datum_member(const struct datum *object, struct slice name)
{
    const struct datum *found = NULL;
    for (const struct datum *d = object && object->kind == DATUM_OBJECT ? object->first : NULL; d;
         d = d->next)
        if (d->kind != DATUM_ABSENT && slice_equal(d->name, name))
            found = d;
    return found;
}

struct slice datum_string_of(const struct datum *object, const char *name)
{
    const struct datum *d = datum_member(object, slice_str(name));
    return d && d->kind == DATUM_STRING ? d->text : SLICE_NULL;
}

int64_t datum_count_of(const struct datum *object, const char *name)
{
    const struct datum *d = datum_member(object, slice_str(name));
    return d && d->kind == DATUM_INTEGER && d->integer >= 0 && d->integer <= INT32_MAX ? d->integer : -1;
}

size_t datum_length(const struct datum *container)
{
    size_t count = 0;
    for (const struct datum *d = container->first; d; d = d->next)
        count++;
    return count;
}

bool is_plain_text(struct slice bytes)
{
    for (size_t i = 0; i < bytes.len; i++) {
        uint8_t c = bytes.data[i];
        if ((c < ' ' && c != '\t' && c != '\n' && c != '\r') || c == 0x7f)
            return false;
    }
    return slice_is_utf8(bytes);
}
