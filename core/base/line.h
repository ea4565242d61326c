// SPDX-License-Identifier: Apache-2.0
// The lines of a text that is in memory.
#ifndef KRAFT_BASE_LINE_H
#define KRAFT_BASE_LINE_H

#include "core/base/slice.h"

// Takes the first line off `text`, and returns it without its end, which is LF, CR or CRLF.
static inline struct slice line_take(struct slice *text)
{
    size_t n = 0;
    while (n < text->len && text->data[n] != '\n' && text->data[n] != '\r')
        n++;
    struct slice line = slice_of(text->data, n);
    if (n < text->len)
        n += text->data[n] == '\r' && n + 1 < text->len && text->data[n + 1] == '\n' ? 2 : 1;
    *text = slice_of(text->data + n, text->len - n);
    return line;
}

#endif
