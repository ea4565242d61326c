// SPDX-License-Identifier: Apache-2.0
// Reads and writes the raft-generation file.
#include "raft/generation.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "raft/quorum_state.h"

#define FILE_NAME "raft-generation"
#define LINE_BYTES 32

static void format_line(leader_epoch generation, char line[LINE_BYTES])
{
    size_t digits = (size_t)snprintf(line, LINE_BYTES, "%d", (int)generation);
    (void)snprintf(line + digits, LINE_BYTES - digits, " %u\n", (unsigned)crc32c(line, digits));
}

int generation_read(struct vfs *fs, const char *dir, leader_epoch *out, struct errmsg *msg)
{
    char *text = NULL, expected[LINE_BYTES] = "";
    *out = 0;
    int err = quorum_file_read(fs, dir, FILE_NAME, LINE_BYTES, &text, msg);
    if (err && err != ERR_TOO_LARGE)
        return err == ERR_NOTFOUND ? 0 : err;
    long long value = text ? strtoll(text, NULL, 10) : 0;
    bool valid = value > 0 && value <= INT32_MAX;
    if (valid)
        format_line((leader_epoch)value, expected);
    valid = valid && strcmp(text, expected) == 0;
    mem_free(text);
    if (!valid)
        return err_set(msg, ERR_CORRUPT, "%s/" FILE_NAME " is damaged: copy it from another voter", dir);
    *out = (leader_epoch)value;
    return 0;
}

int generation_write(struct vfs *fs, const char *dir, leader_epoch generation, struct errmsg *msg)
{
    char line[LINE_BYTES];
    format_line(generation, line);
    return quorum_file_replace(fs, dir, FILE_NAME, slice_str(line), msg);
}
