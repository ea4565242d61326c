// SPDX-License-Identifier: Apache-2.0
// Writes and reads percent-encoding. libcurl has it too, but is loaded only for a request, and cannot keep a
// slash.
#include "core/base/url.h"

#include <ctype.h>

#include "core/base/hex.h"

void url_encode(struct strbuf *out, struct slice text, const char *keep)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (isalnum(c) || (c != '\0' && (strchr("-._~", c) || strchr(keep, c))))
            strbuf_add_char(out, (char)c);
        else
            strbuf_printf(out, "%%%02X", c);
    }
}

void url_decode(struct strbuf *out, struct slice text, char plus)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '+')
            c = (uint8_t)plus;
        else if (c == '%' && i + 2 < text.len && hex_decode(slice_of(text.data + i + 1, 2), &c))
            i += 2;
        strbuf_add_char(out, (char)c);
    }
}
