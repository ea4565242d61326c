// SPDX-License-Identifier: Apache-2.0
// Reads and writes the stored time of a log directory.
#include "storage/format/clock_file.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "storage/format/text_scan.h"
#include "storage/layout.h"
#include "storage/small_file.h"

#define LINE_BYTES_MAX 32

static time_ms parse(struct slice line)
{
    int64_t version = -1, time = 0;
    bool is_valid = text_word_number(&line, &version) && version == 0 && text_word_number(&line, &time);
    return is_valid && time > 0 ? time : 0;
}

time_ms clock_file_read(struct vfs *fs, const char *dir)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len = 0;
    if (!layout_join(path, dir, CLOCK_FILE_NAME) || small_file_read(fs, path, &text, &len, NULL) != 0)
        return 0;
    time_ms time = len > 0 && text[len - 1] == '\n' ? parse(slice_of(text, len - 1)) : 0;
    mem_free(text);
    return time;
}

int clock_file_write(struct vfs *fs, const char *dir, time_ms time, bool durable)
{
    char path[LAYOUT_PATH_BYTES], line[LINE_BYTES_MAX];
    (void)snprintf(line, sizeof line, "0 %lld\n", (long long)time);
    return layout_join(path, dir, CLOCK_FILE_NAME)
               ? small_file_replace(fs, path, slice_str(line), durable, NULL)
               : ERR_TOO_LARGE;
}
