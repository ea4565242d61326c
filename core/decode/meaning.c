// SPDX-License-Identifier: Apache-2.0
// Reads the values of well-known and logical types from their nodes.
//
// A schema can define any type under a well-known name, so nothing here relies on a member or its kind.
#include "core/decode/meaning.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base64.h"
#include "core/base/bytes.h"
#include "core/base/quantity.h"
#include "core/decode/datum_json.h"

#define DURATION_BYTES_MAX 128 // longer text is no duration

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

enum datum_meaning meaning_of_connect_type(struct slice name, uint8_t *scale)
{
    static const struct {
        const char *name;
        enum datum_meaning meaning;
        uint8_t scale;
    } types[] = {{"org.apache.kafka.connect.data.Date", MEANS_DATE, 0},
                 {"org.apache.kafka.connect.data.Time", MEANS_TIME_OF_DAY, 3},
                 {"org.apache.kafka.connect.data.Timestamp", MEANS_INSTANT, 3},
                 {"io.debezium.time.Date", MEANS_DATE, 0},
                 {"io.debezium.time.Time", MEANS_TIME_OF_DAY, 3},
                 {"io.debezium.time.MicroTime", MEANS_TIME_OF_DAY, 6},
                 {"io.debezium.time.NanoTime", MEANS_TIME_OF_DAY, 9},
                 {"io.debezium.time.Timestamp", MEANS_INSTANT, 3},
                 {"io.debezium.time.MicroTimestamp", MEANS_INSTANT, 6},
                 {"io.debezium.time.NanoTimestamp", MEANS_INSTANT, 9},
                 {"io.debezium.time.MicroDuration", MEANS_DURATION, 6},
                 {"io.debezium.time.NanoDuration", MEANS_DURATION, 9}};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (slice_equal_str(name, types[i].name)) {
            *scale = types[i].scale;
            return types[i].meaning;
        }
    }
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

struct slice meaning_scaled_number(struct slice base64, int64_t scale, struct decimal_room *room)
{
    uint8_t unscaled[BASE64_DECODED_BYTES(BASE64_ENCODED_BYTES(DECIMAL_BYTES_MAX))];
    size_t len;
    if (scale < -DECIMAL_SCALE_MAX || scale > DECIMAL_SCALE_MAX)
        return SLICE_NULL;
    if (slice_is_null(base64) || base64.len > BASE64_ENCODED_BYTES(DECIMAL_BYTES_MAX) ||
        base64.len % 4 != 0 || !base64_decode(BASE64_STANDARD, base64, unscaled, &len) ||
        len > DECIMAL_BYTES_MAX)
        return SLICE_NULL;
    return decimal_text(slice_of(unscaled, len), (int)scale, room);
}

// These are known by their members, because Connect writes them in JSON without a schema too.
static struct slice scaled_text(const struct datum *d, struct decimal_room *room)
{
    const struct datum *scale = datum_member(d, SLICE_LIT("scale"));
    if (!scale || scale->kind != DATUM_INTEGER)
        return SLICE_NULL;
    return meaning_scaled_number(datum_string_of(d, "value"), scale->integer, room);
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

bool meaning_duration_text(struct slice written, time_ns *out)
{
    char text[DURATION_BYTES_MAX] = "";
    if (written.len == 0 || written.len >= sizeof text || memchr(written.data, 0, written.len))
        return false;
    memcpy(text, written.data, written.len);
    size_t digits = json_number_length(written);
    if (digits > 0 && strcmp(text + digits, "s") == 0) {
        struct unscaled count;
        if (decimal_unscale(slice_of(written.data, digits), 9, &count) != 0 || count.len >= sizeof *out)
            return false;
        *out = count.bytes[0] >= 0x80 ? -1 : 0;
        for (size_t i = DECIMAL_BYTES_MAX - count.len; i < DECIMAL_BYTES_MAX; i++)
            *out = *out * 256 + count.bytes[i];
        return true;
    }
    bool negative = *text == '-';
    int64_t ms;
    if (!quantity_duration(text + negative, &ms))
        return false;
    *out = (negative ? -ms : ms) * MILLISECOND_NS;
    return true;
}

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
