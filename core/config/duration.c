// SPDX-License-Identifier: Apache-2.0
// Parses a duration. Letters may have either case, and the whole and each part may have a sign.
#include "core/config/duration.h"

#include <ctype.h>

#define FRACTION_DIGITS_MAX 9

static bool take(struct slice *text, char letter)
{
    if (text->len == 0 || toupper(text->data[0]) != letter)
        return false;
    *text = slice_of(text->data + 1, text->len - 1);
    return true;
}

static bool take_digit(struct slice *text, int64_t *digit)
{
    if (text->len == 0 || !isdigit(text->data[0]))
        return false;
    *digit = text->data[0] - '0';
    *text = slice_of(text->data + 1, text->len - 1);
    return true;
}

static int64_t take_sign(struct slice *text)
{
    return !take(text, '+') && take(text, '-') ? -1 : 1;
}

// Adds a part such as "12H" to `total_ms`. If none with this unit comes next, the text stays as it is.
static bool take_part(struct slice *text, char unit, int64_t unit_ms, int64_t *total_ms)
{
    struct slice rest = *text;
    int64_t sign = take_sign(&rest);
    size_t before = rest.len;
    int64_t ms = 0;
    int64_t digit;
    while (take_digit(&rest, &digit))
        if (__builtin_mul_overflow(ms, 10, &ms) || __builtin_add_overflow(ms, digit * unit_ms, &ms))
            return false;
    if (rest.len == before)
        return false;
    if (unit == 'S' && (take(&rest, '.') || take(&rest, ',')))
        for (int64_t i = 0, scale = 100; i < FRACTION_DIGITS_MAX && take_digit(&rest, &digit);
             i++, scale /= 10)
            if (__builtin_add_overflow(ms, digit * scale, &ms))
                return false;
    if (!take(&rest, unit) || __builtin_add_overflow(*total_ms, sign * ms, &ms))
        return false;
    *total_ms = ms;
    *text = rest;
    return true;
}

bool config_read_duration(struct slice text, int64_t *out_ms)
{
    int64_t sign = take_sign(&text);
    int64_t ms = 0;
    if (!take(&text, 'P'))
        return false;
    bool complete = take_part(&text, 'D', 86400000, &ms);
    if (take(&text, 'T')) {
        complete = take_part(&text, 'H', 3600000, &ms);
        complete |= take_part(&text, 'M', 60000, &ms);
        complete |= take_part(&text, 'S', 1000, &ms);
    }
    if (!complete || text.len > 0 || __builtin_mul_overflow(ms, sign, &ms) || ms < 0)
        return false;
    *out_ms = ms;
    return true;
}
