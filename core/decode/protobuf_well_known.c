// SPDX-License-Identifier: Apache-2.0
// Spells out the short forms of well-known types, and checks the ranges of their fields.
//
// A schema can define any type under a well-known name, so nothing here relies on a field or its kind.
#include "core/decode/protobuf_well_known.h"

#include <ctype.h>

#include "core/base/time_text.h"
#include "core/decode/meaning.h"

#define PROTOBUF "google.protobuf."
#define TYPE "google.type."
#define NANOS_MAX 999999999
#define DURATION_SECONDS_MAX INT64_C(315576000000) // 10,000 years
#define DATE_BYTES_MIN 8                           // 2025-3-1

static bool is_type(const struct proto_type *t, const char *name)
{
    return slice_equal_str(t->name, name);
}

bool well_known_holds_json(const struct proto_type *t)
{
    return t->meaning == MEANS_MEMBER && (is_type(t, PROTOBUF "Struct") || is_type(t, PROTOBUF "ListValue") ||
                                          is_type(t, PROTOBUF "Value"));
}

bool well_known_takes_null(const struct proto_type *t)
{
    return is_type(t, t->is_enum ? PROTOBUF "NullValue" : PROTOBUF "Value");
}

// ---- members

static struct datum *add_container(struct writer *w, struct datum *parent, struct slice name,
                                   enum datum_kind kind)
{
    struct datum *d = datum_add(w->b, parent, name);
    datum_set_container(d, kind);
    return d;
}

static void add_integer(struct writer *w, struct datum *object, const char *name, time_ns value)
{
    datum_set_integer(datum_add(w->b, object, slice_str(name)), DATUM_INTEGER, (int64_t)value);
}

static void add_as(struct writer *w, struct datum *object, const char *name, const struct datum *value)
{
    struct datum *member = datum_add(w->b, object, SLICE_NULL);
    *member = *value;
    member->name = slice_str(name);
    member->next = NULL;
}

// ---- times

// Digits beyond the nanoseconds would be lost.
static bool has_exact_nanos(struct slice text)
{
    size_t at = 0;
    while (at < text.len && text.data[at] != '.' && text.data[at] != ',')
        at++;
    for (size_t digit = 1; at + digit < text.len && isdigit(text.data[at + digit]); digit++)
        if (digit > 9 && text.data[at + digit] != '0')
            return false;
    return true;
}

static time_ns instant_of(struct writer *w, const struct datum *d)
{
    time_ns time = 0;
    if (!time_text_iso(d->text, &time))
        writer_refuse_kind(w, d, "a time such as \"2025-03-31T14:00:05+02:00\"");
    return time;
}

static struct slice without_zone(struct slice text)
{
    size_t len = 0;
    while (len < text.len && (len < DATE_BYTES_MIN ||
                              (text.data[len] != 'Z' && text.data[len] != '+' && text.data[len] != '-')))
        len++;
    return slice_of(text.data, len);
}

static time_ns rest_of(time_ns time, time_ns unit)
{
    return (time % unit + unit) % unit;
}

static void add_date(struct writer *w, struct datum *object, time_ns time)
{
    struct calendar_date date = calendar_date_of((int64_t)((time - rest_of(time, DAY_NS)) / DAY_NS));
    add_integer(w, object, "year", date.year);
    add_integer(w, object, "month", date.month);
    add_integer(w, object, "day", date.day);
}

static void add_clock(struct writer *w, struct datum *object, time_ns time_of_day)
{
    time_ns seconds = time_of_day / SECOND_NS;
    add_integer(w, object, "hours", seconds / 3600);
    add_integer(w, object, "minutes", seconds / 60 % 60);
    add_integer(w, object, "seconds", seconds % 60);
    add_integer(w, object, "nanos", time_of_day % SECOND_NS);
}

static void spell_timestamp(struct writer *w, const struct datum *d, struct datum *out)
{
    time_ns time = instant_of(w, d), nanos = rest_of(time, SECOND_NS);
    add_integer(w, out, "seconds", (time - nanos) / SECOND_NS);
    add_integer(w, out, "nanos", nanos);
}

static void spell_duration(struct writer *w, const struct datum *d, struct datum *out)
{
    time_ns duration = 0;
    if (!meaning_duration_text(d->text, &duration))
        writer_refuse_kind(w, d, "a duration such as \"1.5s\"");
    else if (duration / SECOND_NS > DURATION_SECONDS_MAX || duration / SECOND_NS < -DURATION_SECONDS_MAX)
        writer_refuse(w, "a duration may last only 10,000 years");
    add_integer(w, out, "seconds", duration / SECOND_NS);
    add_integer(w, out, "nanos", duration % SECOND_NS);
}

static void spell_date(struct writer *w, const struct datum *d, struct datum *out)
{
    time_ns time = 0;
    if (!time_text_iso(d->text, &time) || time % DAY_NS != 0 || without_zone(d->text).len < d->text.len)
        writer_refuse_kind(w, d, "a date such as \"2025-03-31\"");
    add_date(w, out, time);
}

static void spell_time_of_day(struct writer *w, const struct datum *d, struct datum *out)
{
    time_ns time = 0;
    if (!time_text_of_day(d->text, &time))
        writer_refuse_kind(w, d, "a time of day such as \"14:00:05.25\"");
    add_clock(w, out, time);
}

// Without a zone, it is a local time.
static void spell_date_time(struct writer *w, const struct datum *d, struct datum *out)
{
    struct slice clock = without_zone(d->text);
    bool has_zone = clock.len < d->text.len;
    while (clock.len > 0 && clock.data[clock.len - 1] == ' ')
        clock.len--;
    time_ns instant = instant_of(w, d), local = instant_of(w, &(struct datum){DATUM_STRING, .text = clock});
    add_date(w, out, local);
    add_clock(w, out, rest_of(local, DAY_NS));
    if (has_zone)
        add_integer(w, add_container(w, out, SLICE_LIT("utc_offset"), DATUM_OBJECT), "seconds",
                    (local - instant) / SECOND_NS);
}

static void spell_time(struct writer *w, const struct proto_type *t, const struct datum *d, struct datum *out)
{
    if (!has_exact_nanos(d->text))
        writer_refuse(w, "the seconds may have only 9 decimals");
    else if (t->meaning == MEANS_DURATION)
        spell_duration(w, d, out);
    else if (t->meaning == MEANS_DATE)
        spell_date(w, d, out);
    else if (t->meaning == MEANS_TIME_OF_DAY)
        spell_time_of_day(w, d, out);
    else if (is_type(t, TYPE "DateTime"))
        spell_date_time(w, d, out);
    else
        spell_timestamp(w, d, out);
}

// ---- FieldMask

// Protobuf's JSON has "userId,at" for the paths user_id and at.
static void spell_paths(struct writer *w, struct slice text, struct datum *out)
{
    struct datum *paths = add_container(w, out, SLICE_LIT("paths"), DATUM_ARRAY);
    if (text.len > 0 && memchr(text.data, '_', text.len))
        writer_refuse(w, "a FieldMask as text has \"userId\" for user_id; or give an array of paths");
    uint8_t *path = text.len > 0 ? tree_array(w->b, text.len, 2) : NULL;
    for (size_t i = 0, len = 0; path && i <= text.len && !w->b->problem; i++) {
        if (i == text.len || text.data[i] == ',') {
            datum_set_text(datum_add(w->b, paths, SLICE_NULL), DATUM_STRING, slice_of(path, len));
            path += len;
            len = 0;
            continue;
        }
        if (isupper(text.data[i]))
            path[len++] = '_';
        path[len++] = (uint8_t)tolower(text.data[i]);
    }
}

// ---- Struct, ListValue and Value. The depth of the JSON bounds the recursion.

static bool is_spelled_value(const struct datum *d);

// Whether `d` is {NAME: VALUES} with a container of Values that are spelled out, or is empty.
static bool is_spelled_container(const struct datum *d, const char *name, enum datum_kind kind)
{
    if (d->kind != DATUM_OBJECT || !d->first)
        return d->kind == DATUM_OBJECT;
    if (d->first != d->last || !slice_equal_str(d->first->name, name) || d->first->kind != kind)
        return false;
    for (const struct datum *item = d->first->first; item; item = item->next)
        if (!is_spelled_value(item))
            return false;
    return true;
}

static bool is_named(const struct datum *member, const char *name, const char *camel_case)
{
    return slice_equal_str(member->name, name) || slice_equal_str(member->name, camel_case);
}

// Whether `d` is a Value as the reader shows it, such as {"string_value": "a"}.
static bool is_spelled_value(const struct datum *d)
{
    if (d->kind != DATUM_OBJECT || !d->first)
        return d->kind == DATUM_OBJECT;
    const struct datum *m = d->first;
    if (m != d->last)
        return false;
    if (is_named(m, "null_value", "nullValue"))
        return m->kind == DATUM_NULL || m->kind == DATUM_INTEGER ||
               (m->kind == DATUM_STRING && slice_equal_str(m->text, "NULL_VALUE"));
    if (is_named(m, "number_value", "numberValue"))
        return json_is_number_datum(m) || json_is_infinite(m);
    if (is_named(m, "string_value", "stringValue"))
        return m->kind == DATUM_STRING;
    if (is_named(m, "bool_value", "boolValue"))
        return m->kind == DATUM_BOOL;
    if (is_named(m, "struct_value", "structValue"))
        return is_spelled_container(m, "fields", DATUM_OBJECT);
    return is_named(m, "list_value", "listValue") && is_spelled_container(m, "values", DATUM_ARRAY);
}

static void spell_value(struct writer *w, const struct datum *d, struct datum *out);

// An object as a Struct, or an array as a ListValue.
static void spell_container(struct writer *w, const struct datum *d, struct datum *out)
{
    struct datum *values =
        add_container(w, out, slice_str(d->kind == DATUM_OBJECT ? "fields" : "values"), d->kind);
    for (const struct datum *item = d->first; item && !w->b->problem; item = item->next)
        spell_value(w, item, add_container(w, values, item->name, DATUM_OBJECT));
}

static void spell_value(struct writer *w, const struct datum *d, struct datum *out)
{
    static const char *const kinds[] = {[DATUM_NULL] = "null_value",
                                        [DATUM_BOOL] = "bool_value",
                                        [DATUM_STRING] = "string_value",
                                        [DATUM_ARRAY] = "list_value",
                                        [DATUM_OBJECT] = "struct_value"};
    if (d->kind == DATUM_OBJECT || d->kind == DATUM_ARRAY)
        spell_container(w, d, add_container(w, out, slice_str(kinds[d->kind]), DATUM_OBJECT));
    else
        add_as(w, out, kinds[d->kind] ? kinds[d->kind] : "number_value", d);
}

// ---- all short forms

// Any object could be the contents of a Struct or a Value. It is taken for their fields only if all of it has
// their shape. An empty object is no Value in that form, since a Value needs a kind.
static bool is_short_form(const struct proto_type *t, const struct datum *d)
{
    if (t->meaning >= MEANS_INSTANT)
        return d->kind == DATUM_STRING;
    if (t->meaning != MEANS_MEMBER)
        return false;
    if (is_type(t, PROTOBUF "Value"))
        return !is_spelled_value(d) || !d->first;
    if (is_type(t, PROTOBUF "Struct"))
        return d->kind == DATUM_OBJECT && !is_spelled_container(d, "fields", DATUM_OBJECT);
    return d->kind != DATUM_OBJECT && d->kind != DATUM_NULL;
}

const struct datum *well_known_spell_out(struct writer *w, const struct proto_type *t, const struct datum *d)
{
    if (!is_short_form(t, d))
        return d;
    struct datum *out = add_container(w, NULL, SLICE_NULL, DATUM_OBJECT);
    struct decimal_room room;
    if (t->meaning >= MEANS_INSTANT)
        spell_time(w, t, d, out);
    else if (is_type(t, PROTOBUF "Value"))
        spell_value(w, d, out);
    else if (is_type(t, PROTOBUF "ListValue") && d->kind != DATUM_ARRAY)
        writer_refuse_kind(w, d, "an array");
    else if (well_known_holds_json(t))
        spell_container(w, d, out);
    else if (is_type(t, PROTOBUF "FieldMask") && d->kind == DATUM_STRING)
        spell_paths(w, d->text, out);
    else if (is_type(t, PROTOBUF "FieldMask"))
        add_as(w, out, "paths", d);
    else if (is_type(t, TYPE "Decimal") && json_is_number_datum(d))
        datum_set_text(datum_add(w->b, out, SLICE_LIT("value")), DATUM_STRING,
                       tree_copy(w->b, meaning_exact_number(d, &room)));
    else
        add_as(w, out, "value", d);
    return out;
}

// ---- ranges

// The JSON of a message that has been written, and so fits the kinds of its fields.
struct written {
    struct writer *w;
    const struct proto_type *type;
    const struct datum *const *members;
};

// NULL unless the type has such a field, and it is set.
static const struct datum *member_of(const struct written *m, const char *name, enum proto_kind kind)
{
    for (size_t i = 0; i < m->type->fields_count && tree_spend(m->w->b, 1); i++) {
        const struct proto_field *f = &m->type->fields[i];
        if (f->kind == kind && !f->repeated && slice_equal_str(f->name, name))
            return m->members[i] && m->members[i]->kind != DATUM_NULL ? m->members[i] : NULL;
    }
    return NULL;
}

// Returns the integer in this field, which is 0 if it is not set.
static int64_t check_range(const struct written *m, const char *name, int64_t low, int64_t high)
{
    const struct datum *d = member_of(m, name, PROTO_INT32);
    d = d ? d : member_of(m, name, PROTO_INT64);
    int64_t value = d ? (int64_t)writer_integer(m->w, d, 64, true) : 0;
    if (value < low || value > high)
        writer_refuse_member(m->w, slice_str(name),
                             arena_printf(m->w->b->arena,
                                          "expected an integer from %lld to %lld in a " SLICE_FMT,
                                          (long long)low, (long long)high, SLICE_ARG(m->type->name)));
    return value;
}

// The nanos have the sign of the whole part.
static void check_billionths(const struct written *m, const char *whole_name, int64_t low, int64_t high)
{
    int64_t whole = check_range(m, whole_name, low, high);
    (void)check_range(m, "nanos", whole > 0 ? 0 : -NANOS_MAX, whole < 0 ? 0 : NANOS_MAX);
}

// A part that is 0 is left open, as the year of a birthday is.
static void check_date(const struct written *m)
{
    int64_t year = check_range(m, "year", 0, 9999);
    int64_t month = check_range(m, "month", 0, 12);
    int64_t day = check_range(m, "day", 0, 31);
    time_ns start;
    if (day != 0 && !time_of_date(year != 0 ? year : 2000, month, day, &start)) // a leap year
        writer_refuse(m->w, "the calendar has no such date");
}

// Google allows 24:00 as a closing time, and leap seconds.
static void check_clock(const struct written *m)
{
    (void)check_range(m, "hours", 0, 24);
    (void)check_range(m, "minutes", 0, 59);
    (void)check_range(m, "seconds", 0, 60);
    (void)check_range(m, "nanos", 0, NANOS_MAX);
}

void well_known_check(struct writer *w, const struct proto_type *t, const struct datum *const *members)
{
    const struct written m = {w, t, members};
    if (t->meaning == MEANS_ITSELF)
        return;
    bool is_date_time = is_type(t, TYPE "DateTime");
    if (t->meaning == MEANS_DATE || is_date_time)
        check_date(&m);
    if (t->meaning == MEANS_TIME_OF_DAY || is_date_time) {
        check_clock(&m);
    } else if (t->meaning == MEANS_INSTANT) {
        (void)check_range(&m, "seconds", INT64_C(-62135596800), INT64_C(253402300799)); // years 1 to 9999
        (void)check_range(&m, "nanos", 0, NANOS_MAX);
    } else if (t->meaning == MEANS_DURATION) {
        check_billionths(&m, "seconds", -DURATION_SECONDS_MAX, DURATION_SECONDS_MAX);
    } else if (t->meaning == MEANS_MONEY) {
        check_billionths(&m, "units", INT64_MIN, INT64_MAX);
    } else if (is_type(t, PROTOBUF "Value")) {
        const struct datum *number = member_of(&m, "number_value", PROTO_DOUBLE);
        if (number && json_is_infinite(number))
            writer_refuse(w, "the number in a Value must be finite");
    }
}
