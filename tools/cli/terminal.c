// SPDX-License-Identifier: Apache-2.0
// Escapes control characters, and replaces the standard streams of a terminal with ones that do so.
#include "tools/cli/terminal.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "core/base/unicode.h"

struct guarded_stream {
    FILE *terminal;
    struct strbuf pending; // the start of a character that the last write cut off
};

// The length of the character that begins with this byte.
static size_t width_of(uint8_t first)
{
    return first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
}

void terminal_escape(struct strbuf *out, struct slice text, const char *allowed)
{
    for (size_t i = 0, width = 0; i < text.len; i += width) {
        const uint8_t *c = text.data + i;
        width = unicode_length(text, i);
        if (width == 0 || (*c < ' ' && (*c == 0 || !strchr(allowed, *c)))) {
            strbuf_printf(out, "\\x%02x", *c);
            width = 1;
        } else if (*c == 0x7f || (*c == 0xc2 && c[1] < 0xa0)) {
            strbuf_printf(out, "\\u%04x", c[width - 1]);
        } else {
            strbuf_add(out, c, width);
        }
    }
}

// The length of the text without an unfinished character at its end.
static size_t whole_characters(struct slice text)
{
    for (size_t back = 1; back <= 3 && back <= text.len && text.data[text.len - back] >= 0x80; back++)
        if (width_of(text.data[text.len - back]) > back)
            return text.len - back;
    return text.len;
}

static ssize_t write_escaped(void *cookie, const char *data, size_t len)
{
    struct guarded_stream *s = cookie;
    struct strbuf text = s->pending, escaped = {0};
    strbuf_add(&text, data, len);
    size_t whole = whole_characters(strbuf_slice(&text));
    terminal_escape(&escaped, slice_of(text.data, whole), "\n\t");
    strbuf_init(&s->pending);
    strbuf_add(&s->pending, strbuf_text(&text) + whole, text.len - whole);
    bool written = fputs(strbuf_text(&escaped), s->terminal) >= 0 && fflush(s->terminal) == 0;
    strbuf_fini(&text);
    strbuf_fini(&escaped);
    return written ? (ssize_t)len : 0;
}

static void guard(FILE **stream, struct guarded_stream *s, int buffering)
{
    s->terminal = *stream;
    FILE *guarded =
        isatty(fileno(*stream)) ? fopencookie(s, "w", (cookie_io_functions_t){.write = write_escaped}) : NULL;
    if (guarded && setvbuf(guarded, NULL, buffering, BUFSIZ) == 0)
        *stream = guarded;
}

void terminal_guard(void)
{
    static struct guarded_stream output, errors;
    guard(&stdout, &output, _IOLBF);
    guard(&stderr, &errors, _IONBF);
}

struct terminal_size terminal_size(void)
{
    struct winsize size = {0};
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    return (struct terminal_size){size.ws_col, size.ws_row};
}

void terminal_control(int fd, const char *sequence)
{
    (void)fflush(fd == STDOUT_FILENO ? stdout : stderr);
    (void)dprintf(fd, "%s", sequence);
}
