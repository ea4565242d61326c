// SPDX-License-Identifier: Apache-2.0
// Finds the JSON objects in lines of text. They may span lines, share a line, or be the elements of an array.
#ifndef KRAFT_TOOLS_ADMIN_JSON_STREAM_H
#define KRAFT_TOOLS_ADMIN_JSON_STREAM_H

#include "core/base/strbuf.h"

// Starts as zeros. Free `text` at the end.
struct json_stream {
    struct strbuf text; // of the current object
    int64_t line;       // where that, or else the open array, begins
    size_t depth;       // of brackets inside the object
    char last;          // its last character that is not blank
    bool in_array;
    size_t elements; // that the array has had
};

// Consumes a line up to the end of the next object, and returns true if `text` is complete. Text that cannot
// be an object also counts as complete, so that the parser refuses it at once.
bool json_stream_next(struct json_stream *s, struct slice *line, int64_t number);

static inline bool json_stream_is_open(const struct json_stream *s)
{
    return s->depth > 0 || s->in_array;
}

#endif
