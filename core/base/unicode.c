// SPDX-License-Identifier: Apache-2.0
// Encodes UTF-8 and decodes files that start with a byte order mark.
#include "core/base/unicode.h"

#define REPLACEMENT 0xfffd // stands for half a surrogate pair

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

static uint32_t unit_at(struct slice text, size_t at, bool big_endian)
{
    return at + 1 < text.len ? (uint32_t)text.data[at + !big_endian] << 8 | text.data[at + big_endian] : 0;
}

static void add_utf16(struct strbuf *out, struct slice text, bool big_endian)
{
    for (size_t at = 0; at + 1 < text.len; at += 2) {
        uint32_t unit = unit_at(text, at, big_endian), next = unit_at(text, at + 2, big_endian);
        if ((unit & 0xfc00) == 0xd800 && (next & 0xfc00) == 0xdc00) {
            unicode_add(out, 0x10000 + ((unit & 0x3ff) << 10) + (next & 0x3ff));
            at += 2;
        } else {
            unicode_add(out, (unit & 0xf800) == 0xd800 ? REPLACEMENT : unit);
        }
    }
}

void unicode_decode_file(struct strbuf *text)
{
    struct strbuf plain = {0};
    uint32_t mark = unit_at(strbuf_slice(text), 0, true);
    if (mark == 0xfeff || mark == 0xfffe)
        add_utf16(&plain, slice_of(text->data + 2, text->len - 2), mark == 0xfeff);
    else if (text->len >= 3 && memcmp(text->data, "\xef\xbb\xbf", 3) == 0)
        strbuf_add(&plain, text->data + 3, text->len - 3);
    else
        return;
    strbuf_fini(text);
    *text = plain;
}
