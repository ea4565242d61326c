// SPDX-License-Identifier: Apache-2.0
// Reads and writes the scrubber's position.
#include "storage/format/scrub_checkpoint.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "storage/format/text_scan.h"
#include "storage/layout.h"
#include "storage/small_file.h"

#define LINE_BYTES_MAX 128

static bool parse(struct slice line, struct scrub_checkpoint *out)
{
    struct scrub_checkpoint c;
    struct slice id;
    int64_t version, partition;
    if (!text_word_number(&line, &version) || version != 0 || !text_word_number(&line, &c.started) ||
        !text_word_number(&line, &c.completed) || !text_word(&line, &id) || !uuid_parse(id, &c.topic_id) ||
        !text_word_number(&line, &partition) || !text_word_number(&line, &c.offset))
        return false;
    if (c.started < 0 || c.completed < 0 || partition < -1 || partition >= INT32_MAX || c.offset < 0)
        return false;
    c.partition = (partition_id)partition;
    *out = c;
    return true;
}

int scrub_checkpoint_read(struct vfs *fs, const char *dir, struct scrub_checkpoint *out)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len;
    int rc = layout_join(path, dir, SCRUB_CHECKPOINT_NAME) ? small_file_read(fs, path, &text, &len, NULL)
                                                           : ERR_TOO_LARGE;
    if (rc)
        return rc;
    bool valid = len > 0 && text[len - 1] == '\n' && parse(slice_of(text, len - 1), out);
    mem_free(text);
    return valid ? 0 : ERR_CORRUPT;
}

int scrub_checkpoint_write(struct vfs *fs, const char *dir, const struct scrub_checkpoint *c)
{
    char path[LAYOUT_PATH_BYTES], id[UUID_TEXT_BYTES], line[LINE_BYTES_MAX];
    uuid_format(c->topic_id, id);
    (void)snprintf(line, sizeof line, "0 %lld %lld %s %d %lld\n", (long long)c->started,
                   (long long)c->completed, id, c->partition, (long long)c->offset);
    return layout_join(path, dir, SCRUB_CHECKPOINT_NAME)
               ? small_file_replace(fs, path, slice_str(line), false, NULL)
               : ERR_TOO_LARGE;
}
