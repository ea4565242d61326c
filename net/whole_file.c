// SPDX-License-Identifier: Apache-2.0
// Reads to the end of a stream, so that pipes and files of /proc work too.
#include "net/whole_file.h"

#include <errno.h>

#include "core/base/unicode.h"

int whole_file_read(FILE *file, size_t bytes_max, struct strbuf *out)
{
    strbuf_clear(out);
    if (!file)
        return errno;
    char piece[4096];
    while (!feof(file) && !ferror(file) && out->len <= bytes_max)
        strbuf_add(out, piece, fread(piece, 1, sizeof piece, file));
    int error = ferror(file) ? errno : 0;
    (void)fclose(file);
    return error == 0 && out->len > bytes_max ? EFBIG : error;
}

int whole_file_read_text(FILE *file, size_t bytes_max, struct strbuf *out)
{
    int error = whole_file_read(file, bytes_max, out);
    unicode_decode_file(out);
    return error;
}
