// SPDX-License-Identifier: Apache-2.0
// Writes and compares decimal numbers without rounding them.
#include "core/decode/decimal.h"

#include <ctype.h>

#define EXPONENT_MAX INT64_C(1000000000000) // larger ones count as about this

struct slice decimal_text(struct slice unscaled, int scale, struct decimal_room *room)
{
    uint8_t magnitude[DECIMAL_BYTES_MAX];
    char *end = room->text + sizeof room->text, *at = end;
    bool negative = unscaled.len > 0 && unscaled.data[0] >= 0x80, is_zero = true;
    unsigned carry = negative;
    for (size_t i = unscaled.len; i-- > 0; carry >>= 8) {
        carry += (uint8_t)(negative ? ~unscaled.data[i] : unscaled.data[i]);
        magnitude[i] = (uint8_t)carry;
        is_zero &= magnitude[i] == 0;
    }
    for (int zeros = is_zero ? 0 : -scale; zeros > 0; zeros--)
        *--at = '0';
    bool more = true;
    for (int digits = 0; more || digits <= scale; digits++) {
        unsigned rest = 0;
        more = false;
        for (size_t i = 0; i < unscaled.len; i++) {
            rest = rest << 8 | magnitude[i];
            magnitude[i] = (uint8_t)(rest / 10);
            more |= magnitude[i] != 0;
            rest %= 10;
        }
        if (digits == scale && scale > 0)
            *--at = '.';
        *--at = (char)('0' + rest);
    }
    if (negative)
        *--at = '-';
    return slice_of(at, (size_t)(end - at));
}

// The number sign * 0.DIGITS * 10^exponent. The digits begin with no 0, and may have a point among them.
struct scientific {
    int sign; // -1, 0 or 1
    const uint8_t *digits, *end;
    int64_t exponent;
};

// The text is empty, or begins with the e.
static int64_t read_exponent(const uint8_t *at, const uint8_t *end)
{
    int64_t value = 0, sign = 1;
    for (; at < end && value < EXPONENT_MAX; at++) {
        if (*at == '-')
            sign = -1;
        else if (isdigit(*at))
            value = 10 * value + (*at - '0');
    }
    return sign * value;
}

static struct scientific read_scientific(struct slice text)
{
    const uint8_t *at = text.data, *end = text.data + text.len;
    struct scientific number = {.sign = *at == '-' ? -1 : 1};
    bool after_point = false;
    for (at += number.sign < 0; at < end && *at != 'e' && *at != 'E'; at++) {
        if (*at == '.') {
            after_point = true;
            continue;
        }
        if (!number.digits && *at != '0')
            number.digits = at;
        if (number.digits && !after_point)
            number.exponent++;
        else if (!number.digits && after_point)
            number.exponent--;
    }
    number.end = at;
    number.exponent += read_exponent(at, end);
    if (!number.digits)
        number.sign = 0;
    return number;
}

static int take_digit(struct scientific *number)
{
    if (number->digits < number->end && *number->digits == '.')
        number->digits++;
    return number->digits < number->end ? *number->digits++ - '0' : 0;
}

int decimal_compare(struct slice a, struct slice b)
{
    struct scientific x = read_scientific(a), y = read_scientific(b);
    if (x.sign != y.sign || x.sign == 0)
        return x.sign - y.sign;
    if (x.exponent != y.exponent)
        return x.exponent > y.exponent ? x.sign : -x.sign;
    int difference = 0;
    while (difference == 0 && (x.digits < x.end || y.digits < y.end))
        difference = take_digit(&x) - take_digit(&y);
    return x.sign * difference;
}

// bytes = bytes * factor + carry. False: it overflows.
static bool multiply_add(uint8_t bytes[DECIMAL_BYTES_MAX], unsigned factor, unsigned carry)
{
    for (size_t i = DECIMAL_BYTES_MAX; i-- > 0; carry >>= 8) {
        carry += bytes[i] * factor;
        bytes[i] = (uint8_t)carry;
    }
    return carry == 0;
}

int decimal_unscale(struct slice text, int scale, struct unscaled *out)
{
    struct scientific number = read_scientific(text);
    *out = (struct unscaled){.len = 1};
    if (number.sign == 0)
        return 0;
    for (; out->digits < number.exponent + scale; out->digits++)
        if (!multiply_add(out->bytes, 10, (unsigned)take_digit(&number)))
            return ERR_TOO_LARGE;
    while (number.digits < number.end)
        if (take_digit(&number) != 0)
            return ERR_INVALID;
    uint8_t sign = number.sign < 0 ? 0xff : 0;
    for (size_t i = 0; i < DECIMAL_BYTES_MAX; i++)
        out->bytes[i] ^= sign;
    (void)multiply_add(out->bytes, 1, sign & 1);
    size_t first = 0;
    while (first + 1 < DECIMAL_BYTES_MAX && out->bytes[first] == sign &&
           ((out->bytes[first + 1] ^ sign) & 0x80) == 0)
        first++;
    out->len = DECIMAL_BYTES_MAX - first;
    return (out->bytes[0] ^ sign) & 0x80 ? ERR_TOO_LARGE : 0;
}
