// SPDX-License-Identifier: Apache-2.0
// Lines of a file or of standard input, and whether the next one would have to be waited for.
#ifndef KRAFT_TOOLS_ADMIN_LINES_H
#define KRAFT_TOOLS_ADMIN_LINES_H

#include "core/base/slice.h"

struct lines {
    int fd;             // where they come from
    uint8_t *data;      // bytes read and not yet given; owned
    size_t from, to;    // part of `data` that holds them
    size_t room;        // size of `data`
    uint8_t terminator; // LF; CR for text that has no LF at all
    bool keep_cr;       // a CR before the LF belongs to the line
    bool binary;        // do not look for a byte order mark or UTF-16
    bool wide;          // the input ended because it is UTF-16 or UTF-32
    int64_t number;     // of the last line returned, from 1
    bool ended;         // there is nothing more to read
    int failed;         // errno of the read that ended it; 0: the input was at its end
};

void lines_init(struct lines *l, int fd);
void lines_fini(struct lines *l);

// Takes the next line, without its end; it is valid until the next call. False: the input has ended, or
// `failed`; what was read of a line is then not given.
bool lines_next(struct lines *l, struct slice *line);

// Would lines_next wait for more than `ms`?
bool lines_would_wait(struct lines *l, int ms);

#endif
