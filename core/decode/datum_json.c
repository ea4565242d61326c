// SPDX-License-Identifier: Apache-2.0
// Parses and prints JSON.
#include "core/decode/datum_json.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/unicode.h"

#define NOT_JSON "it is not valid JSON"
#define INTEGER_BYTES_MAX 18 // longer numbers may not fit 64 bits, and stay text

static const char escape_letters[] = "\"\\/bfnrt", escape_meanings[] = "\"\\/\b\f\n\r\t";

// ---- parsing

static const char *escaped_letter(struct slice text, size_t at)
{
    return at + 1 < text.len ? memchr(escape_letters, text.data[at + 1], sizeof escape_letters - 1) : NULL;
}

size_t json_unescape(struct slice text, size_t at, size_t len, struct strbuf *out)
{
    while (at < text.len && out->len < len) {
        size_t plain = text.len - at < len - out->len ? text.len - at : len - out->len;
        const uint8_t *backslash = memchr(text.data + at, '\\', plain);
        plain = backslash ? (size_t)(backslash - text.data) - at : plain;
        strbuf_add(out, text.data + at, plain);
        at += plain;
        if (!backslash)
            break;
        uint32_t code_point = 0;
        size_t escape_len = unicode_read_escape(text, at, &code_point);
        const char *letter = escaped_letter(text, at);
        if (escape_len > 0) {
            unicode_add(out, code_point);
            at += escape_len;
        } else {
            strbuf_add_char(out, letter ? escape_meanings[letter - escape_letters] : '\\');
            at += letter ? 2 : 1;
        }
    }
    return at;
}

void json_skip_space(struct slice *in)
{
    while (in->len > 0 && (*in->data == ' ' || *in->data == '\n' || *in->data == '\t' || *in->data == '\r'))
        *in = slice_of(in->data + 1, in->len - 1);
}

bool json_take(struct slice *in, const char *token)
{
    size_t len = strlen(token);
    json_skip_space(in);
    if (in->len < len || memcmp(in->data, token, len) != 0)
        return false;
    *in = slice_of(in->data + len, in->len - len);
    return true;
}

static bool is_at(struct slice text, size_t at, char one, char other)
{
    return at < text.len && (text.data[at] == one || text.data[at] == other);
}

// Moves `at` behind the digits. False: there are none.
static bool skip_digits(struct slice text, size_t *at)
{
    size_t start = *at;
    while (*at < text.len && isdigit(text.data[*at]))
        ++*at;
    return *at > start;
}

size_t json_number_length(struct slice text)
{
    size_t at = is_at(text, 0, '-', '-');
    if (is_at(text, at, '0', '0'))
        at++;
    else if (!skip_digits(text, &at))
        return 0;
    if (is_at(text, at, '.', '.')) {
        at++;
        if (!skip_digits(text, &at))
            return 0;
    }
    if (!is_at(text, at, 'e', 'E'))
        return at;
    at += is_at(text, at + 1, '+', '-') ? 2 : 1;
    return skip_digits(text, &at) ? at : 0;
}

static void take_number(struct tree_builder *b, struct slice *in, struct datum *out)
{
    struct slice text = tree_take(b, in, json_number_length(*in));
    size_t sign = is_at(text, 0, '-', '-'), end = sign;
    if (!skip_digits(text, &end)) {
        (void)tree_fail(b, NOT_JSON);
    } else if (end < text.len || text.len > INTEGER_BYTES_MAX || slice_equal_str(text, "-0")) {
        datum_set_text(out, DATUM_DECIMAL, text);
    } else {
        int64_t value = 0;
        for (size_t i = sign; i < text.len; i++)
            value = 10 * value + (text.data[i] - '0');
        datum_set_integer(out, DATUM_INTEGER, sign ? -value : value);
    }
}

const char *json_name_of_infinite(double value)
{
    return isnan(value) ? "NaN" : value < 0 ? "-Infinity" : "Infinity";
}

static bool take_infinite(struct slice *in, struct datum *out)
{
    if (json_take(in, "NaN"))
        out->real = NAN;
    else if (json_take(in, "Infinity"))
        out->real = INFINITY;
    else if (json_take(in, "-Infinity"))
        out->real = -INFINITY;
    else
        return false;
    out->kind = DATUM_DOUBLE;
    return true;
}

// After the opening quote.
static struct slice take_string(struct tree_builder *b, struct slice *in)
{
    size_t len = 0;
    bool escaped = false;
    for (; len < in->len && in->data[len] != '"' && in->data[len] >= ' '; len++) {
        if (in->data[len] != '\\')
            continue;
        if (!escaped_letter(*in, len) && unicode_read_escape(*in, len, &(uint32_t){0}) == 0)
            break;
        escaped = true;
        len++;
    }
    if (!is_at(*in, len, '"', '"'))
        (void)tree_fail(b, NOT_JSON);
    struct slice text = tree_take(b, in, len);
    (void)tree_take(b, in, 1);
    if (!escaped)
        return text;
    struct strbuf plain = {0};
    (void)json_unescape(text, 0, b->bytes_left + 1, &plain);
    text = tree_copy(b, strbuf_slice(&plain));
    strbuf_fini(&plain);
    return text;
}

// After the opening bracket.
static void take_container(struct tree_builder *b, struct slice *in, struct datum *out, enum datum_kind kind)
{
    const char *end = kind == DATUM_OBJECT ? "}" : "]";
    datum_set_container(out, kind);
    if (json_take(in, end) || !tree_enter(b))
        return;
    do {
        struct slice name = kind == DATUM_OBJECT && json_take(in, "\"") ? take_string(b, in) : SLICE_NULL;
        if (kind == DATUM_OBJECT && (slice_is_null(name) || !json_take(in, ":")))
            (void)tree_fail(b, NOT_JSON);
        else
            datum_take_json(b, in, datum_add(b, out, name));
    } while (!b->problem && json_take(in, ","));
    if (!json_take(in, end))
        (void)tree_fail(b, NOT_JSON);
    tree_leave(b);
}

void datum_take_json(struct tree_builder *b, struct slice *in, struct datum *out)
{
    if (json_take(in, "\""))
        datum_set_text(out, DATUM_STRING, take_string(b, in));
    else if (json_take(in, "{"))
        take_container(b, in, out, DATUM_OBJECT);
    else if (json_take(in, "["))
        take_container(b, in, out, DATUM_ARRAY);
    else if (json_take(in, "true"))
        datum_set_integer(out, DATUM_BOOL, 1);
    else if (json_take(in, "false"))
        datum_set_integer(out, DATUM_BOOL, 0);
    else if (json_take(in, "null"))
        out->kind = DATUM_NULL;
    else if (!take_infinite(in, out))
        take_number(b, in, out);
}

struct datum *datum_from_json(struct tree_builder *b, struct slice text)
{
    struct datum *root = datum_add(b, NULL, SLICE_NULL);
    datum_set_string(b, root, text);
    datum_take_json(b, &text, root);
    json_skip_space(&text);
    if (text.len > 0)
        (void)tree_fail(b, NOT_JSON);
    return root;
}

// ---- printing

static bool print_string(struct slice text, size_t bytes_max, struct strbuf *out)
{
    size_t start = 0;
    if (out->len + text.len > bytes_max)
        return false;
    strbuf_add_char(out, '"');
    for (size_t i = 0; i < text.len && out->len <= bytes_max; i++) {
        uint8_t c = text.data[i];
        if (c >= ' ' && c != '"' && c != '\\' && c != 0x7f)
            continue;
        const char *meaning = memchr(escape_meanings, c, sizeof escape_meanings - 1);
        strbuf_add(out, text.data + start, i - start);
        if (meaning)
            strbuf_add(out, (char[]){'\\', escape_letters[meaning - escape_meanings]}, 2);
        else
            strbuf_printf(out, "\\u%04x", c);
        start = i + 1;
    }
    strbuf_add(out, text.data + start, text.len - start);
    strbuf_add_char(out, '"');
    return out->len <= bytes_max;
}

// With the fewest digits that read back as the same number.
static void print_real(double value, bool single, struct strbuf *out)
{
    char text[32];
    if (!isfinite(value)) {
        strbuf_printf(out, "\"%s\"", json_name_of_infinite(value));
        return;
    }
    for (int digits = single ? 6 : 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, value);
        if ((single ? strtof(text, NULL) : strtod(text, NULL)) == value)
            break;
    }
    strbuf_add_str(out, text);
}

static bool print_container(const struct datum *d, size_t bytes_max, struct strbuf *out)
{
    bool is_object = d->kind == DATUM_OBJECT, any = false;
    strbuf_add_char(out, is_object ? '{' : '[');
    for (const struct datum *item = d->first; item; item = item->next) {
        if (item->kind == DATUM_ABSENT)
            continue;
        strbuf_add(out, ",", any);
        any = true;
        if (is_object && !print_string(item->name, bytes_max, out))
            return false;
        strbuf_add(out, ":", is_object);
        if (!datum_to_json(item, bytes_max, out))
            return false;
    }
    strbuf_add_char(out, is_object ? '}' : ']');
    return true;
}

bool datum_to_json(const struct datum *d, size_t bytes_max, struct strbuf *out)
{
    switch (d->kind) {
    case DATUM_ARRAY:
    case DATUM_OBJECT:
        return print_container(d, bytes_max, out);
    case DATUM_STRING:
        return print_string(d->text, bytes_max, out);
    case DATUM_DECIMAL:
        if (out->len + d->text.len > bytes_max)
            return false;
        strbuf_add_slice(out, d->text);
        break;
    case DATUM_FLOAT:
    case DATUM_DOUBLE:
        print_real(d->real, d->kind == DATUM_FLOAT, out);
        break;
    case DATUM_INTEGER:
        strbuf_printf(out, "%" PRId64, d->integer);
        break;
    case DATUM_UNSIGNED:
        strbuf_printf(out, "%" PRIu64, d->natural);
        break;
    default:
        strbuf_add_str(out, d->kind != DATUM_BOOL ? "null" : d->integer ? "true" : "false");
    }
    return out->len <= bytes_max;
}
