// SPDX-License-Identifier: Apache-2.0
// Counts brackets outside strings to find where an object ends.
#include "tools/kraft-admin/text/json_stream.h"

#define OBJECT_BYTES_MAX (1u << 30) // above the escaped form of the largest record

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

// Skips what may stand between two objects. An empty array is left for the parser, which refuses it.
static size_t skip_separators(struct json_stream *s, struct slice line, int64_t number)
{
    size_t at = 0;
    for (; at < line.len; at++) {
        uint8_t c = line.data[at];
        if (c == '[' && !s->in_array) {
            s->in_array = true;
            s->elements = 0;
            s->line = number;
        } else if (c == ']' && s->in_array && s->elements > 0) {
            s->in_array = false;
        } else if (!is_blank(c) && !(c == ',' && s->in_array)) {
            break;
        }
    }
    return at;
}

// Returns the position after the object, or the line's length. Leaves a depth of 0 if the object has ended.
static size_t scan(struct json_stream *s, struct slice line, size_t at)
{
    bool in_string = false;
    for (; at < line.len; at++) {
        char c = (char)line.data[at];
        if (in_string) {
            at += c == '\\';
            in_string = c != '"';
            continue;
        }
        if (is_blank((uint8_t)c))
            continue;
        bool opens = c == '{' || c == '[';
        bool expected = s->last == ':' || s->last == '[' || (s->last == ',' && s->depth > 1);
        if (s->depth == 0 ? c != '{' : opens && !expected) { // as after a line that was cut off
            s->depth = 0;
            return line.len;
        }
        in_string = c == '"';
        s->last = c;
        s->depth += opens;
        if ((c == '}' || c == ']') && --s->depth == 0)
            return at + 1;
    }
    s->depth = in_string ? 0 : s->depth;
    return line.len;
}

bool json_stream_next(struct json_stream *s, struct slice *line, int64_t number)
{
    size_t start = s->depth == 0 ? skip_separators(s, *line, number) : 0;
    if (start == line->len)
        return false;
    if (s->depth == 0) {
        strbuf_clear(&s->text);
        s->line = number;
        s->elements++;
    }
    size_t end = scan(s, *line, start);
    strbuf_add(&s->text, line->data + start, end - start);
    strbuf_add_char(&s->text, '\n');
    *line = slice_of(line->data + end, line->len - end);
    return s->depth == 0 || s->text.len > OBJECT_BYTES_MAX;
}
