// SPDX-License-Identifier: Apache-2.0
// Turns JSON's numbers and strings into Avro's. Only floats and doubles are rounded.
#include "core/decode/avro_scalars.h"

#include "core/base/bytes.h"
#include "core/decode/datum_json.h"
#include "core/decode/meaning.h"

#define UUID_BYTES 16
#define DATE_BYTES_MIN 8 // 2025-3-1

void avro_put_long(struct writer *w, int64_t value)
{
    writer_put_varint(w, zigzag_encode64(value));
}

void avro_put_sized(struct writer *w, struct slice bytes)
{
    avro_put_long(w, (int64_t)bytes.len);
    writer_put(w, bytes.data, bytes.len);
}

// ---- times

static bool names_zone(struct slice text)
{
    for (size_t i = DATE_BYTES_MIN; i < text.len; i++)
        if (text.data[i] == 'Z' || text.data[i] == '+' || text.data[i] == '-')
            return true;
    return false;
}

static int64_t time_of_text(struct writer *w, const struct avro_type *t, const struct datum *d)
{
    static const char *const expected[] = {[AVRO_DATE] = "a date such as \"2025-03-31\"",
                                           [AVRO_TIME] = "a time of day such as \"14:00:05.25\"",
                                           [AVRO_LOCAL] =
                                               "a time without a zone, such as \"2025-03-31T14:00:05\"",
                                           [AVRO_TIMESTAMP] = "a time such as \"2025-03-31T14:00:05+02:00\""};
    time_ns time = 0, unit = t->logical == AVRO_DATE ? DAY_NS : SECOND_NS;
    for (int digit = 0; digit < t->scale; digit++)
        unit /= 10;
    bool valid = t->logical == AVRO_TIME ? time_text_of_day(d->text, &time) && time < DAY_NS
                                         : time_text_iso(d->text, &time) &&
                                               (t->logical == AVRO_TIMESTAMP || !names_zone(d->text));
    if (!valid || (t->logical == AVRO_DATE && time % unit != 0))
        writer_refuse_kind(w, d, expected[t->logical]);
    else if (time % unit != 0)
        writer_refuse(w, "the seconds may have only %d decimals", t->scale);
    else if (time / unit != (int64_t)(time / unit))
        writer_refuse(w, "a time in nanoseconds must lie between the years 1678 and 2261");
    return (int64_t)(time / unit);
}

// ---- bytes

static void read_uuid(struct writer *w, const struct datum *d, uint8_t out[UUID_BYTES])
{
    if (!uuid_from_hex(d->text, out))
        writer_refuse_kind(w, d, "a UUID");
}

static struct slice bytes_of_characters(struct writer *w, struct slice text)
{
    uint8_t *bytes = tree_array(w->b, text.len + 1, 1);
    size_t len = 0;
    for (size_t i = 0; bytes && i < text.len; i++) {
        uint8_t first = text.data[i];
        if (first > 0xc3 || (first >= 0x80 && i + 1 == text.len)) {
            writer_refuse(w, "the schema's default has a character that is no byte");
            break;
        }
        bytes[len++] = first < 0x80 ? first : (uint8_t)(first << 6 | (text.data[++i] & 0x3f));
    }
    return bytes ? slice_of(bytes, len) : SLICE_LIT("");
}

static struct slice bytes_of_decimal(struct writer *w, const struct avro_type *t, struct slice digits)
{
    struct unscaled number;
    int err = tree_spend(w->b, digits.len) ? decimal_unscale(digits, t->scale, &number) : ERR_TOO_LARGE;
    if (err == ERR_INVALID)
        writer_refuse(w, "the number may have only %d decimals", t->scale);
    else if (err == 0 && t->precision > 0 && number.digits > t->precision)
        writer_refuse(w, "the number may have only %d digits, %d of them decimals", t->precision, t->scale);
    else if (err != 0 || (t->kind == AVRO_FIXED && number.len > t->count))
        writer_refuse(w, "the number is too large");
    if (err != 0 || w->b->problem)
        return SLICE_LIT("");
    size_t len = t->kind == AVRO_FIXED ? t->count : number.len;
    uint8_t *bytes = tree_array(w->b, len, 1);
    if (!bytes)
        return SLICE_LIT("");
    memset(bytes, number.bytes[0] >= 0x80 ? 0xff : 0, len);
    memcpy(bytes + len - number.len, number.bytes + DECIMAL_BYTES_MAX - number.len, number.len);
    return slice_of(bytes, len);
}

struct slice avro_bytes_of(struct writer *w, const struct avro_type *t, const struct datum *d,
                           bool is_default)
{
    struct decimal_room room;
    uint8_t uuid[UUID_BYTES];
    if (is_default && d->kind == DATUM_STRING)
        return bytes_of_characters(w, d->text);
    if (t->logical == AVRO_UUID) {
        read_uuid(w, d, uuid);
        return tree_copy(w->b, slice_of(uuid, sizeof uuid));
    }
    if (t->logical != AVRO_DECIMAL)
        return writer_base64(w, d, false);
    struct slice digits = meaning_exact_number(d, &room);
    if (!slice_is_null(digits))
        return bytes_of_decimal(w, t, digits);
    // The reader shows a decimal with too many bytes in base64. A byte holds more than two digits.
    bool may_be_long = t->precision <= 0 || t->precision > 2 * DECIMAL_BYTES_MAX;
    struct slice bytes =
        may_be_long && d->text.len > DECIMAL_BYTES_MAX ? writer_base64(w, d, false) : SLICE_LIT("");
    if (bytes.len <= DECIMAL_BYTES_MAX)
        writer_refuse_kind(w, d, "a number");
    return bytes;
}

// ---- all

static void put_bytes(struct writer *w, const struct avro_type *t, struct slice bytes)
{
    if (t->kind == AVRO_BYTES)
        avro_put_sized(w, bytes);
    else if (bytes.len == t->count)
        writer_put(w, bytes.data, bytes.len);
    else
        writer_refuse(w, "expected %zu bytes, not %zu", t->count, bytes.len);
}

static void put_symbol(struct writer *w, const struct avro_type *t, const struct datum *d)
{
    for (size_t i = 0; i < t->count && tree_spend(w->b, 1); i++) {
        if (slice_equal(t->members[i].name, d->text)) {
            avro_put_long(w, (int64_t)i);
            return;
        }
    }
    const char *symbols = "";
    for (size_t i = 0; i < t->count && !w->b->problem; i++)
        symbols = writer_list(w, symbols, t->members[i].name);
    writer_refuse(w, "%s is not one of %s", writer_quote(w, d->text), symbols);
}

void avro_put_scalar(struct writer *w, const struct avro_type *t, const struct datum *d, bool is_default)
{
    uint8_t uuid[UUID_BYTES];
    uint64_t bits;
    switch (t->kind) {
    case AVRO_BOOLEAN:
        writer_put_varint(w, (uint64_t)d->integer);
        break;
    case AVRO_INT:
    case AVRO_LONG:
        avro_put_long(w, d->kind == DATUM_STRING
                             ? time_of_text(w, t, d)
                             : (int64_t)writer_integer(w, d, t->kind == AVRO_INT ? 32 : 64, true));
        break;
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        bits = writer_real(w, d, t->kind == AVRO_FLOAT);
        writer_put(w, &bits, t->kind == AVRO_FLOAT ? 4 : 8);
        break;
    case AVRO_STRING:
        if (t->logical == AVRO_UUID && !is_default)
            read_uuid(w, d, uuid);
        avro_put_sized(w, d->text);
        break;
    case AVRO_BYTES:
    case AVRO_FIXED:
        put_bytes(w, t, avro_bytes_of(w, t, d, is_default));
        break;
    case AVRO_ENUM:
        put_symbol(w, t, d);
        break;
    default: // null takes no bytes
        break;
    }
}

// ---- choosing a branch

enum { EXACT, OTHER_SPELLING, ROUNDED_AS_FLOAT, ROUNDED };

static unsigned distance_of_real(struct writer *w, bool single, const struct datum *d)
{
    if (!json_is_number_datum(d))
        return d->kind == DATUM_STRING ? OTHER_SPELLING : EXACT;
    struct datum stored = {0}, as_double = {0};
    struct decimal_room room;
    struct strbuf shown = {0};
    datum_set_real(&stored, single ? DATUM_FLOAT : DATUM_DOUBLE, writer_real(w, d, single));
    datum_set_real(&as_double, DATUM_DOUBLE, writer_real(w, d, false));
    if (w->b->problem)
        return ROUNDED;
    (void)datum_to_json(&as_double, SIZE_MAX, &shown);
    bool loses_digits = decimal_compare(strbuf_slice(&shown), meaning_exact_number(d, &room)) != 0;
    strbuf_fini(&shown);
    if (stored.real != as_double.real)
        return ROUNDED_AS_FLOAT + (loses_digits ? ROUNDED : 0);
    if (loses_digits)
        return ROUNDED;
    return d->kind == DATUM_INTEGER ? OTHER_SPELLING : EXACT;
}

unsigned avro_distance(struct writer *w, const struct avro_type *t, const struct datum *d)
{
    if (t->kind == AVRO_FLOAT || t->kind == AVRO_DOUBLE)
        return distance_of_real(w, t->kind == AVRO_FLOAT, d);
    if (t->logical == AVRO_DECIMAL)
        return d->kind == DATUM_STRING || (d->kind == DATUM_INTEGER && t->scale > 0) ? OTHER_SPELLING : EXACT;
    if (t->kind != AVRO_INT && t->kind != AVRO_LONG)
        return EXACT;
    if (t->logical != AVRO_PLAIN)
        return d->kind == DATUM_STRING ? EXACT : OTHER_SPELLING;
    return d->kind == DATUM_DECIMAL && memchr(d->text.data, '.', d->text.len) ? OTHER_SPELLING : EXACT;
}
