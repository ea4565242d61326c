// SPDX-License-Identifier: Apache-2.0
// Compares numbers, times and text, each as what it stands for.
#include "core/decode/literal.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "core/decode/datum_json.h"

#define COUNT_BYTES_MAX 40    // a longer number is no count of time
#define NANOSECONDS_MAX 1e36L // fits time_ns
// In seconds since 1970. From the first year to the second, the size of a count shows its unit.
#define YEAR_1973 1e8L
#define YEAR_2286 1e10L
#define YEAR_10000 253402300800.0L

#define ORDER_OF(a, b) order_of_sign(((a) > (b)) - ((a) < (b)))

static enum order order_of_sign(int sign)
{
    if (sign == 0)
        return ORDER_EQUAL;
    return sign < 0 ? ORDER_BELOW : ORDER_ABOVE;
}

static struct comparison ordered(enum order order)
{
    return (struct comparison){order, NULL};
}

static struct comparison unlike(const struct datum *field)
{
    return (struct comparison){ORDER_NONE, literal_obstacle(field)};
}

static bool is_real(const struct datum *d)
{
    return d->kind == DATUM_FLOAT || d->kind == DATUM_DOUBLE;
}

const char *literal_obstacle(const struct datum *field)
{
    struct time_value time;
    if (meaning_time(field, &time)) {
        if (time.kind == MEANS_INSTANT)
            return "is a time such as \"2025-03-31T14:00+02:00\"";
        return time.kind == MEANS_DURATION ? "is a duration such as \"1.5s\""
                                           : "is a time of day such as \"14:00\"";
    }
    switch (field->kind) {
    case DATUM_BOOL:
        return "is true or false";
    case DATUM_STRING:
        return "is text";
    case DATUM_ARRAY:
        return "is an array, whose elements are [*]";
    case DATUM_OBJECT:
        return "is an object";
    default:
        return is_real(field) && isnan(field->real) ? "is NaN" : "is a number";
    }
}

// ---- counts of time

static time_ns time_of_count(long double count, time_ns unit)
{
    long double exact = count * (long double)unit;
    if (exact > NANOSECONDS_MAX)
        return (time_ns)NANOSECONDS_MAX;
    if (exact < -NANOSECONDS_MAX)
        return -(time_ns)NANOSECONDS_MAX;
    time_ns whole = (time_ns)count;
    long double rest = (count - (long double)whole) * (long double)unit;
    return whole * unit + (time_ns)(rest < 0 ? rest - 0.5L : rest + 0.5L);
}

static bool lies_before(long double count, time_ns unit, long double year)
{
    long double seconds = count * (long double)unit / (long double)SECOND_NS;
    return seconds >= YEAR_1973 && seconds < year;
}

// The unit in which a count since 1970 is a likely date, with preference for `usual`. 0: there is none.
static time_ns likely_unit(long double count, time_ns usual)
{
    if (lies_before(count, usual, YEAR_10000))
        return usual;
    for (time_ns unit = SECOND_NS; unit > 0; unit /= 1000)
        if (lies_before(count, unit, YEAR_2286))
            return unit;
    return 0;
}

// The unit that a number has beside this time.
static time_ns unit_beside(long double count, const struct time_value *time)
{
    time_ns unit = time->kind == MEANS_INSTANT ? likely_unit(count, time->unit) : 0;
    return unit ? unit : time->unit;
}

static bool count_of(const struct datum *d, long double *out)
{
    struct decimal_room room;
    char text[COUNT_BYTES_MAX] = "";
    if (is_real(d)) {
        *out = d->real;
        return true;
    }
    struct slice digits = meaning_exact_number(d, &room);
    if (slice_is_null(digits) || digits.len >= sizeof text)
        return false;
    memcpy(text, digits.data, digits.len);
    *out = strtold(text, NULL);
    return true;
}

// Without a schema, a time is text in ISO 8601 or a count since 1970.
static bool instant_of_plain(const struct datum *d, time_ns *out)
{
    long double count;
    if (d->kind == DATUM_STRING && time_text_iso(d->text, out))
        return true;
    time_ns unit = count_of(d, &count) ? likely_unit(count, MILLISECOND_NS) : 0;
    if (unit)
        *out = time_of_count(count, unit);
    return unit != 0;
}

// ---- reading a literal

void literal_prepare(struct literal *l, int64_t now_ms, struct arena *arena)
{
    struct decimal_room room;
    bool is_text = l->value.kind == DATUM_STRING;
    struct slice written = is_text ? l->value.text : meaning_exact_number(&l->value, &room);
    const char *text = arena_printf(arena, SLICE_FMT, SLICE_ARG(written));
    if (written.len == 0 || strlen(text) != written.len)
        return;
    if (is_text) {
        l->is_instant = time_text_instant(text, now_ms, &l->instant);
        l->is_time_of_day = time_text_of_day(written, &l->time_of_day);
        l->is_duration = meaning_duration_text(written, &l->duration);
    } else {
        l->digits = slice_str(text);
        l->number = strtold(text, NULL);
        l->rounded = strtod(text, NULL);
        l->rounded_single = strtof(text, NULL);
    }
}

// ---- comparing

static enum order order_of_numbers(const struct literal *l, const struct datum *field)
{
    struct decimal_room room;
    if (field->kind == DATUM_INTEGER && l->value.kind == DATUM_INTEGER)
        return ORDER_OF(field->integer, l->value.integer);
    if (is_real(field)) {
        double other = field->kind == DATUM_FLOAT ? l->rounded_single : l->rounded;
        return isnan(field->real) ? ORDER_NONE : ORDER_OF(field->real, other);
    }
    struct slice digits = meaning_exact_number(field, &room);
    return slice_is_null(digits) ? ORDER_NONE : order_of_sign(decimal_compare(digits, l->digits));
}

// Two numbers always compare as they are. Where their units seem to differ, that is said.
static struct comparison compare_with_number(const struct literal *l, const struct datum *field)
{
    struct time_value time = {.kind = MEANS_INSTANT, .unit = MILLISECOND_NS};
    bool is_time = meaning_time(field, &time);
    enum order order = order_of_numbers(l, field);
    if (order != ORDER_NONE) {
        if (is_time && field->kind == DATUM_INTEGER &&
            unit_beside(l->number, &time) != unit_beside((long double)field->integer, &time) &&
            likely_unit(l->number, time.unit))
            return (struct comparison){order, "counts in another unit; write the time as \"@NUMBER\""};
        return ordered(order);
    }
    if (!is_time && !(likely_unit(l->number, time.unit) && instant_of_plain(field, &time.value)))
        return unlike(field);
    time_ns other = time_of_count(l->number, unit_beside(l->number, &time));
    return ordered(ORDER_OF(time.value, other));
}

// Such as "2025" or "2025-03", which sort among the texts of times as they should.
static bool begins_a_time(struct slice text, const struct time_value *time)
{
    struct slice shape = slice_str(time->kind == MEANS_INSTANT ? "0000-00-00T00:00:00" : "00:00:00");
    if (text.len > shape.len || (time->kind == MEANS_INSTANT && text.len == 0))
        return false;
    for (size_t i = 0; i < text.len; i++)
        if (shape.data[i] != (isdigit(text.data[i]) ? '0' : text.data[i]))
            return false;
    return true;
}

static enum order order_of_times(const struct literal *l, const struct time_value *time)
{
    if (time->kind == MEANS_INSTANT)
        return l->is_instant ? ORDER_OF(time->value, l->instant) : ORDER_NONE;
    if (time->kind == MEANS_DURATION)
        return l->is_duration ? ORDER_OF(time->value, l->duration) : ORDER_NONE;
    return l->is_time_of_day ? ORDER_OF(time->value, l->time_of_day) : ORDER_NONE;
}

// A real that is not finite is shown as text.
static struct slice text_of(const struct datum *d)
{
    if (is_real(d) && !isfinite(d->real))
        return slice_str(json_name_of_infinite(d->real));
    return d->kind == DATUM_STRING ? d->text : SLICE_NULL;
}

// Why text that is a time has no order against the literal. NULL: it is no time, or they have an order.
static const char *why_unordered(const struct literal *l, struct slice text)
{
    struct time_value time = {.kind = MEANS_INSTANT};
    if (l->value.text.len == 0)
        return NULL;
    if (time_text_iso(text, &time.value) && !begins_a_time(l->value.text, &time))
        return "is a time; compare it with one such as \"2025-03-31T14:00+02:00\" or an age such as \"2h\"";
    time.kind = MEANS_TIME_OF_DAY;
    if (time_text_of_day(text, &time.value) && !l->is_time_of_day && !begins_a_time(l->value.text, &time))
        return "is a time of day; compare it with one such as \"14:00\"";
    return NULL;
}

static struct comparison compare_with_text(const struct literal *l, const struct datum *field, bool ordering)
{
    struct time_value time = {.kind = MEANS_INSTANT};
    bool is_time = meaning_time(field, &time) || (l->is_instant && instant_of_plain(field, &time.value));
    enum order order = is_time ? order_of_times(l, &time) : ORDER_NONE;
    if (order != ORDER_NONE)
        return ordered(order);
    struct slice text = text_of(field);
    if (slice_is_null(text))
        return unlike(field);
    const char *obstacle = ordering && !is_time ? why_unordered(l, text) : NULL;
    if (obstacle)
        return (struct comparison){ORDER_NONE, obstacle};
    time_ns duration;
    if (ordering && l->is_duration && meaning_duration_text(text, &duration))
        return ordered(ORDER_OF(duration, l->duration));
    struct comparison as_text = ordered(order_of_sign(slice_compare(text, l->value.text)));
    if (is_time && !(ordering && begins_a_time(l->value.text, &time)))
        as_text.obstacle = literal_obstacle(field);
    else if (l->is_instant && ordering)
        as_text.obstacle = "is text, but no time in ISO 8601";
    return as_text;
}

// Headers and keys have only text for true and false.
static struct comparison compare_with_bool(const struct literal *l, const struct datum *field)
{
    if (field->kind == DATUM_BOOL)
        return ordered(ORDER_OF(field->integer, l->value.integer));
    bool is_true = slice_equal_str(text_of(field), "true");
    if (is_true || slice_equal_str(text_of(field), "false"))
        return ordered(ORDER_OF((int64_t)is_true, l->value.integer));
    return unlike(field);
}

struct comparison literal_compare(const struct literal *l, const struct datum *field, bool ordering)
{
    field = meaning_unwrap(field);
    if (field->kind == DATUM_NULL || l->value.kind == DATUM_NULL)
        return ordered(field->kind == l->value.kind ? ORDER_EQUAL : ORDER_NONE);
    if (l->value.kind == DATUM_BOOL)
        return compare_with_bool(l, field);
    if (l->value.kind == DATUM_STRING)
        return compare_with_text(l, field, ordering);
    return compare_with_number(l, field);
}
