// SPDX-License-Identifier: Apache-2.0
// Reads the values of well-known and logical types from their nodes.
//
// A schema can define any type under a well-known name, so nothing here relies on a member or its kind.
#include "core/decode/meaning.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base64.h"
#include "core/base/bytes.h"
#include "core/decode/datum_json.h"

enum datum_meaning meaning_of_message(struct slice full_name)
{
    static const struct {
        const char *name;
        enum datum_meaning meaning;
    } types[] = {{"google.protobuf.Timestamp", MEANS_INSTANT},
                 {"google.protobuf.Duration", MEANS_DURATION},
                 {"google.protobuf.DoubleValue", MEANS_MEMBER},
                 {"google.protobuf.FloatValue", MEANS_MEMBER},
                 {"google.protobuf.Int64Value", MEANS_MEMBER},
                 {"google.protobuf.UInt64Value", MEANS_MEMBER},
                 {"google.protobuf.Int32Value", MEANS_MEMBER},
                 {"google.protobuf.UInt32Value", MEANS_MEMBER},
                 {"google.protobuf.BoolValue", MEANS_MEMBER},
                 {"google.protobuf.StringValue", MEANS_MEMBER},
                 {"google.protobuf.BytesValue", MEANS_MEMBER},
                 {"google.protobuf.FieldMask", MEANS_MEMBER},
                 {"google.protobuf.Struct", MEANS_MEMBER},
                 {"google.protobuf.ListValue", MEANS_MEMBER},
                 {"google.protobuf.Value", MEANS_MEMBER},
                 {"google.type.Decimal", MEANS_MEMBER},
                 {"google.type.Date", MEANS_DATE},
                 {"google.type.DateTime", MEANS_INSTANT},
                 {"google.type.TimeOfDay", MEANS_TIME_OF_DAY},
                 {"google.type.Money", MEANS_MONEY}};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (slice_equal_str(full_name, types[i].name))
            return types[i].meaning;
    return MEANS_ITSELF;
}

const struct datum *meaning_unwrap(const struct datum *d)
{
    static const struct datum null = {.kind = DATUM_NULL};
    while (d->meaning == MEANS_MEMBER && d->kind == DATUM_OBJECT) {
        const struct datum *member = d->first;
        while (member && (member->kind == DATUM_ABSENT || member->unknown_field))
            member = member->next;
        d = member && !slice_equal_str(member->name, "null_value") ? member : &null;
    }
    return d;
}

// Protobuf leaves out a member that is 0.
static int64_t integer_of(const struct datum *object, const char *name)
{
    const struct datum *member = datum_member(object, slice_str(name));
    return member && member->kind == DATUM_INTEGER ? member->integer : 0;
}

static time_ns billionths_of(const struct datum *object, const char *whole)
{
    return integer_of(object, whole) * SECOND_NS + integer_of(object, "nanos");
}

// ---- numbers

static struct slice money_text(const struct datum *d, struct decimal_room *room)
{
    time_ns billionths = billionths_of(d, "units");
    uint8_t unscaled[16];
    bytes_store_be64(unscaled, (uint64_t)(billionths >> 64));
    bytes_store_be64(unscaled + 8, (uint64_t)billionths);
    return decimal_text(slice_of(unscaled, sizeof unscaled), 9, room);
}

// These are known by their members, because Connect writes them in JSON without a schema too.
static struct slice scaled_text(const struct datum *d, struct decimal_room *room)
{
    const struct datum *scale = datum_member(d, SLICE_LIT("scale"));
    struct slice base64 = datum_string_of(d, "value");
    uint8_t unscaled[BASE64_DECODED_BYTES(BASE64_ENCODED_BYTES(DECIMAL_BYTES_MAX))];
    size_t len;
    if (!scale || scale->kind != DATUM_INTEGER || scale->integer < -DECIMAL_SCALE_MAX ||
        scale->integer > DECIMAL_SCALE_MAX)
        return SLICE_NULL;
    if (slice_is_null(base64) || base64.len > BASE64_ENCODED_BYTES(DECIMAL_BYTES_MAX) ||
        base64.len % 4 != 0 || !base64_decode(BASE64_STANDARD, base64, unscaled, &len) ||
        len > DECIMAL_BYTES_MAX)
        return SLICE_NULL;
    return decimal_text(slice_of(unscaled, len), (int)scale->integer, room);
}

struct slice meaning_exact_number(const struct datum *d, struct decimal_room *room)
{
    switch (d->kind) {
    case DATUM_INTEGER:
        (void)snprintf(room->text, sizeof room->text, "%" PRId64, d->integer);
        return slice_str(room->text);
    case DATUM_UNSIGNED:
        (void)snprintf(room->text, sizeof room->text, "%" PRIu64, d->natural);
        return slice_str(room->text);
    case DATUM_DECIMAL:
    case DATUM_STRING:
        return d->text.len > 0 && json_number_length(d->text) == d->text.len ? d->text : SLICE_NULL;
    case DATUM_OBJECT:
        return d->meaning == MEANS_MONEY ? money_text(d, room) : scaled_text(d, room);
    default:
        return SLICE_NULL;
    }
}

// ---- times

// Each of Google's types has some of these members.
static bool time_of_message(const struct datum *d, time_ns *out)
{
    time_ns date = 0;
    bool has_date = d->meaning == MEANS_DATE || datum_member(d, SLICE_LIT("year"));
    if (has_date && !time_of_date(integer_of(d, "year"), integer_of(d, "month"), integer_of(d, "day"), &date))
        return false;
    time_ns clock = 3600 * SECOND_NS * integer_of(d, "hours") + 60 * SECOND_NS * integer_of(d, "minutes");
    time_ns zone = billionths_of(datum_member(d, SLICE_LIT("utc_offset")), "seconds");
    *out = date + clock + billionths_of(d, "seconds") - zone;
    return !datum_member(d, SLICE_LIT("time_zone")); // zones are not known by name
}

bool meaning_time(const struct datum *d, struct time_value *out)
{
    if (d->meaning < MEANS_INSTANT)
        return false;
    out->kind = d->meaning == MEANS_DATE ? MEANS_INSTANT : d->meaning;
    out->unit = d->meaning == MEANS_DATE ? DAY_NS : SECOND_NS;
    for (int digit = 0; digit < d->scale; digit++)
        out->unit /= 10;
    switch (d->kind) {
    case DATUM_INTEGER:
        out->value = d->integer * out->unit;
        return true;
    case DATUM_STRING:
        return out->kind == MEANS_INSTANT ? time_text_iso(d->text, &out->value)
                                          : time_text_of_day(d->text, &out->value);
    case DATUM_OBJECT:
        return time_of_message(d, &out->value);
    default:
        return false;
    }
}
