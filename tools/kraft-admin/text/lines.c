// SPDX-License-Identifier: Apache-2.0
// Reads lines in large pieces.
#include "tools/kraft-admin/text/lines.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/base/unicode.h"

#define SNIFF_BYTES 16          // examined to recognize UTF-16
#define PIECE_BYTES (256 << 10) // bytes asked for at once

void lines_init(struct lines *l, int fd)
{
    *l = (struct lines){.fd = fd, .terminator = '\n'};
}

void lines_fini(struct lines *l)
{
    mem_free(l->data);
    l->data = NULL;
}

static void read_more(struct lines *l)
{
    if (l->from > 0) {
        memmove(l->data, l->data + l->from, l->to - l->from);
        l->to -= l->from;
        l->from = 0;
    }
    if (l->room - l->to < PIECE_BYTES) {
        l->room = 2 * l->room + PIECE_BYTES;
        l->data = mem_realloc(l->data, l->room);
    }
    ssize_t n;
    do
        n = read(l->fd, l->data + l->to, l->room - l->to);
    while (n < 0 && errno == EINTR);
    if (n > 0) {
        l->to += (size_t)n;
        return;
    }
    l->ended = true;
    l->failed = n < 0 ? errno : 0;
}

static uint8_t *find_end(const struct lines *l, size_t from)
{
    return from < l->to ? memchr(l->data + from, l->terminator, l->to - from) : NULL;
}

// Recognizes UTF-16 and UTF-32 by a byte order mark, or UTF-16 by a NUL in every other byte.
static bool is_wide(const uint8_t *text, size_t len)
{
    if (unicode_has_utf16_mark(slice_of(text, len)))
        return true;
    if (len >= 4 && memcmp(text, "\0\0\xfe\xff", 4) == 0)
        return true;
    for (size_t i = 1; i < len && i < SNIFF_BYTES; i++)
        if ((text[i] == 0) == (text[i - 1] == 0))
            return false;
    return len >= 4;
}

// Runs once the first line is in the buffer.
static void inspect_start(struct lines *l)
{
    l->wide = is_wide(l->data, l->to);
    l->from = l->to - unicode_without_utf8_mark(slice_of(l->data, l->to)).len;
    if (!l->keep_cr && !find_end(l, l->from))
        l->terminator = '\r';
}

bool lines_next(struct lines *l, struct slice *line)
{
    uint8_t *end;
    size_t seen = l->from;
    while (!(end = find_end(l, seen)) && !l->ended) {
        seen = l->to - l->from; // read_more moves the bytes to the front
        read_more(l);
    }
    if (l->number == 0 && !l->binary) {
        inspect_start(l);
        end = find_end(l, l->from);
    }
    if (l->wide || (!end && (l->from == l->to || l->failed)))
        return false;
    size_t len = (end ? (size_t)(end - l->data) : l->to) - l->from;
    *line = slice_of(l->data + l->from, len);
    l->from += len + (end != NULL);
    if (!l->keep_cr && len > 0 && line->data[len - 1] == '\r')
        line->len--;
    l->number++;
    return true;
}

bool lines_would_wait(struct lines *l, int ms)
{
    if (l->ended || find_end(l, l->from))
        return false;
    struct pollfd p = {.fd = l->fd, .events = POLLIN};
    return poll(&p, 1, ms) == 0;
}
