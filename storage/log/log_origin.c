// SPDX-License-Identifier: Apache-2.0
// Tells Kraft's traces in a log directory from Kafka's.
#include "storage/log/log_origin.h"

#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/dir_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/clean_mark.h"
#include "storage/log/log_dir_impl.h"

static uint32_t file_sum(struct vfs *fs, const char *dir, const char *name)
{
    size_t len;
    char *text = dir_file_read(fs, dir, name, &len);
    uint32_t sum = text ? crc32c(text, len) : 0;
    mem_free(text);
    return sum;
}

static int skip_manifest_entry(void *data, const struct manifest_entry *e)
{
    return 0;
}

static bool manifest_is_current(struct vfs *fs, const char *dir)
{
    struct manifest_sums sums = {.recovery = file_sum(fs, dir, CHECKPOINT_RECOVERY_POINT),
                                 .watermark = file_sum(fs, dir, CHECKPOINT_HIGH_WATERMARK),
                                 .start = file_sum(fs, dir, CHECKPOINT_LOG_START)};
    size_t len;
    char *text = dir_file_read(fs, dir, MANIFEST_NAME, &len);
    bool current = text && manifest_parse(slice_of(text, len), &sums, skip_manifest_entry, NULL, NULL) == 0;
    mem_free(text);
    return current;
}

// Kafka rewrites this checkpoint every few seconds, without Kraft's checksum.
static enum checkpoint_author last_author(struct vfs *fs, const char *dir)
{
    size_t len;
    char *text = dir_file_read(fs, dir, CHECKPOINT_HIGH_WATERMARK, &len);
    enum checkpoint_author author = text && checkpoint_is_valid(slice_of(text, len))
                                        ? checkpoint_author_of(slice_of(text, len))
                                        : CHECKPOINT_BY_UNKNOWN;
    mem_free(text);
    return author;
}

// Kraft writes the manifest and the mark at a clean stop, and removes both at its start. Kafka does so with
// the mark alone. After a crash on a full disk, the checkpoint is Kraft's only trace.
enum log_origin log_origin_of(struct vfs *fs, const char *dir)
{
    bool manifest = dir_file_exists(fs, dir, MANIFEST_NAME),
         clean = dir_file_exists(fs, dir, CLEAN_MARK_NAME);
    if (manifest && manifest_is_current(fs, dir))
        return ORIGIN_KRAFT;
    manifest = manifest && !dir_file_exists(fs, dir, JOURNAL_0_4_NAME); // beside that it is no manifest
    enum checkpoint_author author = last_author(fs, dir);
    if (!manifest && (clean || author != CHECKPOINT_BY_KRAFT) &&
        !dir_file_exists(fs, dir, LOG_DIR_RESERVE_NAME) && !dir_file_exists(fs, dir, LOG_DIR_DOUBT_NAME))
        return clean ? ORIGIN_KAFKA : ORIGIN_OTHER;
    if (author == CHECKPOINT_BY_OTHER)
        return ORIGIN_OTHER;
    return manifest || clean ? ORIGIN_UNCLEAR : ORIGIN_KRAFT;
}
