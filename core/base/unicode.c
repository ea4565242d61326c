// SPDX-License-Identifier: Apache-2.0
// Encodes and decodes UTF-8 and UTF-16. glibc does that only with a locale or a module of iconv, and the
// image and the tarball have neither.
#include "core/base/unicode.h"

#include "core/base/hex.h"

#define ESCAPE_BYTES ((size_t)6)

void unicode_add(struct strbuf *out, uint32_t code_point)
{
    uint32_t c = code_point;
    if (c < 0x80) {
        strbuf_add_char(out, (char)c);
    } else if (c < 0x800) {
        strbuf_add_char(out, (char)(0xc0 | c >> 6));
        strbuf_add_char(out, (char)(0x80 | (c & 0x3f)));
    } else if (c < 0x10000) {
        strbuf_add_char(out, (char)(0xe0 | c >> 12));
        strbuf_add_char(out, (char)(0x80 | (c >> 6 & 0x3f)));
        strbuf_add_char(out, (char)(0x80 | (c & 0x3f)));
    } else {
        strbuf_add_char(out, (char)(0xf0 | c >> 18));
        strbuf_add_char(out, (char)(0x80 | (c >> 12 & 0x3f)));
        strbuf_add_char(out, (char)(0x80 | (c >> 6 & 0x3f)));
        strbuf_add_char(out, (char)(0x80 | (c & 0x3f)));
    }
}

size_t unicode_length(struct slice text, size_t at)
{
    const uint8_t *p = text.data + at;
    if (p[0] < 0x80)
        return 1;
    size_t len = 2U + (p[0] >= 0xe0) + (p[0] >= 0xf0);
    if (p[0] < 0xc2 || p[0] > 0xf4 || len > text.len - at)
        return 0;
    for (size_t i = 1; i < len; i++)
        if ((p[i] & 0xc0) != 0x80)
            return 0;
    bool overlong = (p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xf0 && p[1] < 0x90);
    bool surrogate = p[0] == 0xed && p[1] >= 0xa0, too_high = p[0] == 0xf4 && p[1] >= 0x90;
    return overlong || surrogate || too_high ? 0 : len;
}

uint32_t unicode_next(struct slice text, size_t *at)
{
    size_t len = unicode_length(text, *at);
    uint32_t c = text.data[(*at)++];
    if (len <= 1)
        return len == 1 ? c : UNICODE_REPLACEMENT;
    for (c &= 0x7fU >> len; len > 1; len--)
        c = c << 6 | (text.data[(*at)++] & 0x3fU);
    return c;
}

int unicode_to_utf16(uint32_t code_point, uint32_t units[2])
{
    units[0] = code_point < 0x10000 ? code_point : 0xd800 + ((code_point - 0x10000) >> 10);
    units[1] = 0xdc00 + (code_point & 0x3ff);
    return code_point < 0x10000 ? 1 : 2;
}

// Returns how many of the two units the character takes.
static size_t from_utf16(uint32_t unit, uint32_t next, uint32_t *code_point)
{
    if ((unit & 0xfc00) == 0xd800 && (next & 0xfc00) == 0xdc00) {
        *code_point = 0x10000 + ((unit & 0x3ff) << 10) + (next & 0x3ff);
        return 2;
    }
    *code_point = (unit & 0xf800) == 0xd800 ? UNICODE_REPLACEMENT : unit;
    return 1;
}

static bool read_escaped_unit(struct slice text, size_t at, uint32_t *unit)
{
    uint8_t bytes[2];
    if (at + ESCAPE_BYTES > text.len || text.data[at] != '\\' || text.data[at + 1] != 'u' ||
        !hex_decode(slice_of(text.data + at + 2, 4), bytes))
        return false;
    *unit = (uint32_t)bytes[0] << 8 | bytes[1];
    return true;
}

size_t unicode_read_escape(struct slice text, size_t at, uint32_t *code_point)
{
    uint32_t unit = 0, next = 0;
    if (!read_escaped_unit(text, at, &unit))
        return 0;
    (void)read_escaped_unit(text, at + ESCAPE_BYTES, &next);
    return ESCAPE_BYTES * from_utf16(unit, next, code_point);
}

// ---- files

bool unicode_has_utf16_mark(struct slice text)
{
    return text.len >= 2 && (memcmp(text.data, "\xff\xfe", 2) == 0 || memcmp(text.data, "\xfe\xff", 2) == 0);
}

struct slice unicode_without_utf8_mark(struct slice text)
{
    bool marked = text.len >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0;
    return marked ? slice_of(text.data + 3, text.len - 3) : text;
}

// In the byte order of the text's mark; 0 behind the end.
static uint32_t unit_at(struct slice text, size_t at)
{
    bool big_endian = text.data[0] == 0xfe;
    return at + 1 < text.len ? (uint32_t)text.data[at + !big_endian] << 8 | text.data[at + big_endian] : 0;
}

void unicode_decode_file(struct strbuf *text)
{
    struct strbuf plain = {0};
    struct slice saved = strbuf_slice(text), unmarked = unicode_without_utf8_mark(saved);
    if (unicode_has_utf16_mark(saved)) {
        for (size_t at = 2; at + 1 < saved.len;) {
            uint32_t c = 0;
            at += 2 * from_utf16(unit_at(saved, at), unit_at(saved, at + 2), &c);
            unicode_add(&plain, c);
        }
    } else if (unmarked.len < saved.len) {
        strbuf_add_slice(&plain, unmarked);
    } else {
        return;
    }
    strbuf_fini(text);
    *text = plain;
}
