// SPDX-License-Identifier: Apache-2.0
// Quotes for a POSIX shell: '...' around any text, and $'\ooo' for a byte that a terminal would not show.
#include "core/base/shell_word.h"

#include <stdio.h>

#include "core/base/strbuf.h"

static bool is_plain(struct slice text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@/:,+";
    for (size_t i = 0; i < text.len; i++)
        if (!memchr(plain, text.data[i], sizeof plain - 1))
            return false;
    return text.len > 0;
}

// Whether text[i] is a byte of U+0080 to U+009F, which are control characters too. The text is UTF-8.
static bool is_c1_control(struct slice text, size_t i)
{
    size_t first = i > 0 && text.data[i - 1] == 0xc2 ? i - 1 : i;
    return text.data[first] == 0xc2 && text.data[first + 1] < 0xa0;
}

static void add_quoted(struct strbuf *out, struct slice text)
{
    bool is_utf8 = slice_is_utf8(text);
    strbuf_add_char(out, '\'');
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (c == '\'')
            strbuf_add_str(out, "'\\''");
        else if (c < ' ' || c == 0x7f || (c >= 0x80 && (!is_utf8 || is_c1_control(text, i))))
            strbuf_printf(out, "'$'\\%03o''", c);
        else
            strbuf_add_char(out, (char)c);
    }
    strbuf_add_char(out, '\'');
}

// Frees `out`.
static struct shell_word finish(struct strbuf *out, struct slice text)
{
    struct shell_word word;
    if (is_plain(text))
        strbuf_add_slice(out, text);
    else
        add_quoted(out, text);
    (void)snprintf(word.text, sizeof word.text, "%s", out->len < sizeof word.text ? out->data : "NAME");
    strbuf_fini(out);
    return word;
}

struct shell_word shell_word(struct slice text)
{
    return finish(&(struct strbuf){0}, text);
}

struct shell_word shell_operand(const char *option, struct slice text)
{
    struct strbuf out = {0};
    if (text.len > 0 && text.data[0] == '-')
        strbuf_printf(&out, "--%s=", option);
    return finish(&out, text);
}
