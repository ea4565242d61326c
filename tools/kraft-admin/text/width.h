// SPDX-License-Identifier: Apache-2.0
// The columns that a text takes on a terminal.
#ifndef KRAFT_TOOLS_ADMIN_WIDTH_H
#define KRAFT_TOOLS_ADMIN_WIDTH_H

#include <utf8proc.h>

#include "core/base/unicode.h"

// East Asian scripts and emoji take two columns, and combining marks take none. glibc's wcwidth would need a
// locale, which the image and the tarball lack.
static inline int text_width(struct slice text)
{
    int width = 0;
    for (size_t at = 0; at < text.len;) {
        uint32_t c = unicode_next(text, &at);
        width += c < 0x80 ? 1 : utf8proc_charwidth((utf8proc_int32_t)c);
    }
    return width;
}

#endif
