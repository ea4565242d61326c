// SPDX-License-Identifier: Apache-2.0
// Words refusals, and reads numbers and bytes from JSON without losing a digit.
#include "core/decode/writer.h"

#include <ctype.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/base64.h"
#include "core/base/bytes.h"
#include "core/base/hex.h"
#include "core/decode/datum_json.h"
#include "core/decode/meaning.h"

#define NAME_BYTES_MAX 64 // of a name or a text in a message
#define LIST_BYTES_MAX 100
#define PATH_BYTES_MAX 200
#define PROBLEM_BYTES_MAX 460

// ---- refusals

static bool continues_character(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

static struct slice start_of(struct slice text, size_t len)
{
    if (text.len <= len)
        return text;
    while (len > 0 && continues_character(text.data[len]))
        len--;
    return slice_of(text.data, len);
}

static const char *keep(struct writer *w, struct slice text)
{
    (void)tree_spend(w->b, text.len + 16);
    return arena_printf(w->b->arena, SLICE_FMT, SLICE_ARG(text));
}

static void add_quoted(struct strbuf *out, struct slice text)
{
    struct datum start = {.kind = DATUM_STRING, .text = start_of(text, NAME_BYTES_MAX)};
    (void)datum_to_json(&start, SIZE_MAX, out);
    strbuf_add_str(out, start.text.len < text.len ? "..." : "");
}

const char *writer_quote(struct writer *w, struct slice text)
{
    struct strbuf quoted = {0};
    add_quoted(&quoted, text);
    const char *kept = keep(w, strbuf_slice(&quoted));
    strbuf_fini(&quoted);
    return kept;
}

const char *writer_list(struct writer *w, const char *list, struct slice name)
{
    size_t len = strlen(list);
    if (len > LIST_BYTES_MAX && list[len - 1] == '.')
        return list;
    (void)tree_spend(w->b, len + NAME_BYTES_MAX);
    return arena_printf(w->b->arena, "%s%s%s", list, len ? ", " : "",
                        len > LIST_BYTES_MAX ? "..." : writer_quote(w, name));
}

static bool is_identifier(struct slice name)
{
    for (size_t i = 0; i < name.len && i <= NAME_BYTES_MAX; i++)
        if (!isalnum(name.data[i]) && name.data[i] != '_')
            return false;
    return name.len > 0 && name.len <= NAME_BYTES_MAX;
}

// As a filter would name it. Returns the number of steps.
static unsigned add_path(struct strbuf *out, const struct path_step *step)
{
    unsigned before = step->outer ? add_path(out, step->outer) : 0;
    if (slice_is_null(step->name)) {
        strbuf_printf(out, "[%zu]", step->index);
    } else if (is_identifier(step->name)) {
        strbuf_printf(out, "%s" SLICE_FMT, step->outer ? "." : "", SLICE_ARG(step->name));
    } else {
        strbuf_add_char(out, '[');
        add_quoted(out, step->name);
        strbuf_add_char(out, ']');
    }
    return before + 1;
}

void writer_refuse(struct writer *w, const char *fmt, ...)
{
    if (w->b->problem)
        return;
    char reason[2 * PROBLEM_BYTES_MAX];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(reason, sizeof reason, fmt, args);
    va_end(args);
    struct strbuf path = {0}, text = {0};
    w->problem_depth = add_path(&path, w->at);
    size_t skipped = path.len > PATH_BYTES_MAX ? path.len - PATH_BYTES_MAX : 0;
    while (continues_character((uint8_t)path.data[skipped]))
        skipped++;
    strbuf_printf(&text, "%s%s: %s", skipped ? "..." : "", path.data + skipped, reason);
    (void)tree_spend(w->b, path.len);
    (void)tree_fail(w->b, keep(w, start_of(strbuf_slice(&text), PROBLEM_BYTES_MAX)));
    strbuf_fini(&path);
    strbuf_fini(&text);
}

void writer_refuse_member(struct writer *w, struct slice name, const char *reason)
{
    struct path_step step;
    writer_enter(w, &step, name, 0);
    writer_refuse(w, "%s", reason);
    writer_leave(w);
}

void writer_refuse_kind(struct writer *w, const struct datum *d, const char *expected)
{
    static const char *const found[] = {[DATUM_NULL] = "null",
                                        [DATUM_BOOL] = "a boolean",
                                        [DATUM_ARRAY] = "an array",
                                        [DATUM_OBJECT] = "an object"};
    if (w->b->problem)
        return;
    if (d->kind == DATUM_STRING)
        writer_refuse(w, "expected %s, not the text %s", expected, writer_quote(w, d->text));
    else
        writer_refuse(w, "expected %s, not %s", expected, found[d->kind] ? found[d->kind] : "a number");
}

// ---- the output

void writer_put(struct writer *w, const void *bytes, size_t len)
{
    if (tree_spend(w->b, 2 * len) && len > 0) // the buffer doubles
        strbuf_add(&w->out, bytes, len);
}

void writer_put_varint(struct writer *w, uint64_t value)
{
    uint8_t bytes[VARLONG_BYTES_MAX];
    writer_put(w, bytes, uvarlong_write(bytes, value));
}

// ---- scalars

bool json_is_number_datum(const struct datum *d)
{
    return d->kind == DATUM_INTEGER || d->kind == DATUM_DECIMAL;
}

bool json_is_infinite(const struct datum *d)
{
    if (d->kind != DATUM_STRING)
        return d->kind == DATUM_DOUBLE;
    return slice_equal_str(d->text, "NaN") || slice_equal_str(d->text, "Infinity") ||
           slice_equal_str(d->text, "-Infinity");
}

bool uuid_from_hex(struct slice text, uint8_t out[16])
{
    memset(out, 0, 16);
    if (text.len != 36)
        return false;
    const uint8_t *at = text.data;
    for (int i = 0; i < 16; i += 2, at += 4)
        if ((i >= 4 && i <= 10 && *at++ != '-') || !hex_decode(slice_of(at, 4), out + i))
            return false;
    return true;
}

// Null after a refusal.
static struct slice digits_of(struct writer *w, const struct datum *d, const char *expected,
                              struct decimal_room *room)
{
    struct slice digits = d->kind == DATUM_OBJECT ? SLICE_NULL : meaning_exact_number(d, room);
    if (slice_is_null(digits))
        writer_refuse_kind(w, d, expected);
    return tree_spend(w->b, digits.len) ? digits : SLICE_NULL;
}

// False: it does not have 72 bits.
static bool read_wide(struct writer *w, const struct datum *d, wide_integer *out)
{
    struct decimal_room room;
    struct unscaled number;
    struct slice digits = digits_of(w, d, "an integer", &room);
    if (slice_is_null(digits))
        return false;
    int err = decimal_unscale(digits, 0, &number);
    if (err == ERR_INVALID)
        writer_refuse(w, "expected an integer, not a fraction");
    if (err != 0 || number.len > 9)
        return false;
    *out = number.bytes[0] >= 0x80 ? -1 : 0;
    for (size_t i = DECIMAL_BYTES_MAX - number.len; i < DECIMAL_BYTES_MAX; i++)
        *out = *out * 256 + number.bytes[i];
    return true;
}

wide_integer writer_integer(struct writer *w, const struct datum *d, unsigned bits, bool is_signed)
{
    wide_integer value = d->kind == DATUM_INTEGER ? d->integer : 0;
    wide_integer high = ((wide_integer)1 << (bits - is_signed)) - 1, low = is_signed ? -high - 1 : 0;
    if ((d->kind == DATUM_INTEGER || read_wide(w, d, &value)) && value >= low && value <= high)
        return value;
    writer_refuse(w, "expected an integer from %lld to %llu", (long long)low, (unsigned long long)high);
    return 0;
}

uint64_t writer_real(struct writer *w, const struct datum *d, bool single)
{
    struct decimal_room room;
    bool is_infinite = json_is_infinite(d);
    struct slice digits = d->kind == DATUM_DOUBLE ? slice_str(json_name_of_infinite(d->real)) : d->text;
    if (!is_infinite)
        digits = digits_of(w, d, "a number", &room);
    if (w->b->problem)
        return 0;
    struct strbuf text = {0};
    strbuf_add_slice(&text, digits);
    float narrow = single ? strtof(text.data, NULL) : 0;
    double wide = single ? narrow : strtod(text.data, NULL);
    strbuf_fini(&text);
    if (!is_infinite && !isfinite(wide))
        writer_refuse(w, "the number is too large for a %s", single ? "float" : "double");
    uint64_t bits = 0;
    if (single)
        memcpy(&bits, &narrow, sizeof narrow);
    else
        memcpy(&bits, &wide, sizeof wide);
    return bits;
}

struct slice writer_base64(struct writer *w, const struct datum *d, bool may_be_url_safe)
{
    size_t len = 0;
    uint8_t *bytes =
        d->kind == DATUM_STRING ? tree_array(w->b, BASE64_DECODED_BYTES(d->text.len) + 1, 1) : NULL;
    if (bytes && (base64_decode(BASE64_STANDARD, d->text, bytes, &len) ||
                  (may_be_url_safe && base64_decode(BASE64_URL, d->text, bytes, &len))))
        return slice_of(bytes, len);
    writer_refuse_kind(w, d, "bytes in base64");
    return SLICE_LIT("");
}
