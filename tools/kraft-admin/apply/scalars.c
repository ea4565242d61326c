// SPDX-License-Identifier: Apache-2.0
// Reads whole numbers digit by digit, since a double would round the large ones.
#include "tools/kraft-admin/apply/scalars.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

#include "core/config/check.h"

#define NUMBER_BYTES_MAX 96 // a binary number of 63 digits fits, with its sign and prefix
#define EXPONENT_MAX 400    // beyond that of a double
#define DIGITS "0123456789"

bool scalar_boolean(const char *text, bool *out)
{
    static const char *const words[][2] = {{"false", "true"}, {"no", "yes"}, {"n", "y"}, {"off", "on"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        bool is_true = text_equal_fold(slice_str(text), words[i][1]);
        if (is_true || text_equal_fold(slice_str(text), words[i][0])) {
            *out = is_true;
            return true;
        }
    }
    return false;
}

static const char *after_sign(const char *text)
{
    return text + (*text == '-' || *text == '+');
}

static bool read_digits(const char *digits, const char *allowed, int base, int64_t *out)
{
    if (!*digits || digits[strspn(digits, allowed)] != '\0')
        return false;
    errno = 0;
    *out = strtoll(digits, NULL, base);
    return errno == 0;
}

static bool read_with_base(const char *text, int64_t *out)
{
    if (strncmp(text, "0x", 2) == 0)
        return read_digits(text + 2, DIGITS "abcdefABCDEF", 16, out);
    if (strncmp(text, "0o", 2) == 0)
        return read_digits(text + 2, "01234567", 8, out);
    return strncmp(text, "0b", 2) == 0 && read_digits(text + 2, "01", 2, out);
}

// `text` is a valid number without a sign. False unless it is whole and fits.
static bool read_whole(const char *text, int64_t *out)
{
    const char *end = text + strcspn(text, "eE");
    long exponent = *end ? strtol(end + 1, NULL, 10) : 0;
    if (exponent < -EXPONENT_MAX || exponent > EXPONENT_MAX)
        return false;
    long whole_digits = (long)strspn(text, DIGITS) + exponent;
    *out = 0;
    for (const char *at = text; at < end || whole_digits > 0; whole_digits--) {
        at += at < end && *at == '.';
        int digit = at < end ? *at++ - '0' : 0;
        if (whole_digits <= 0 && digit != 0)
            return false;
        if (whole_digits > 0 &&
            (__builtin_mul_overflow(*out, 10, out) || __builtin_add_overflow(*out, digit, out)))
            return false;
    }
    return true;
}

// Many countries write thousands so.
static bool may_have_thousands(const char *digits)
{
    size_t before = strspn(digits, DIGITS);
    return before >= 1 && before <= 3 && *digits != '0' && strcmp(digits + before, ".000") == 0;
}

const char *scalar_number(const char *text, struct arena *arena)
{
    char plain[NUMBER_BYTES_MAX] = "";
    if (strlen(text) >= sizeof plain ||
        (!isdigit((unsigned char)*after_sign(text)) && *after_sign(text) != '.'))
        return NULL;
    for (size_t len = 0; *text; text++)
        if (*text != '_')
            plain[len++] = *text;
    const char *digits = after_sign(plain);
    double real;
    int64_t whole;
    if (!read_with_base(digits, &whole)) {
        if (!config_read_double(slice_str(plain), &real) || digits[strspn(digits, DIGITS ".eE+-")] != '\0' ||
            may_have_thousands(digits))
            return NULL;
        if (!read_whole(digits, &whole))
            return arena_printf(arena, "%s", plain);
    }
    return arena_printf(arena, "%lld", (long long)(*plain == '-' ? -whole : whole));
}

bool scalar_may_be_octal(const char *text)
{
    const char *digits = after_sign(text);
    return *digits == '0' && digits[strspn(digits, "01234567_")] == '\0' &&
           strlen(digits + strspn(digits, "0_")) > 1;
}
