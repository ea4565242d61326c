// SPDX-License-Identifier: Apache-2.0
// Reads a small file into memory.
#ifndef KRAFT_NET_WHOLE_FILE_H
#define KRAFT_NET_WHOLE_FILE_H

#include <stdio.h>

#include "core/base/strbuf.h"

// Replaces the text of `out` by all that `file` holds, and closes the file. `file` may be the NULL of an
// fopen that has just failed. Returns 0 or an errno, which is EFBIG for more than `bytes_max`.
int whole_file_read(FILE *file, size_t bytes_max, struct strbuf *out);
// The same for a text that somebody may have saved with a byte order mark, in UTF-8 or UTF-16. It becomes
// plain UTF-8.
int whole_file_read_text(FILE *file, size_t bytes_max, struct strbuf *out);

#endif
