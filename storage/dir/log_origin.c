// SPDX-License-Identifier: Apache-2.0
// Tells Kraft's traces in a log directory from Kafka's.
#include "storage/dir/log_origin.h"

#include "core/base/mem.h"
#include "storage/dir_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/clean_mark.h"
#include "storage/dir/log_dir_impl.h"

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
    bool clean = dir_file_exists(fs, dir, CLEAN_MARK_NAME);
    bool manifest = dir_file_exists(fs, dir, MANIFEST_NAME) &&
                    !dir_file_exists(fs, dir, JOURNAL_0_4_NAME); // beside that it is no manifest
    enum checkpoint_author author = last_author(fs, dir);
    if (author == CHECKPOINT_BY_KRAFT && (manifest || !clean))
        return manifest ? ORIGIN_KRAFT_STOPPED : ORIGIN_KRAFT_CRASHED;
    if (!manifest && !dir_file_exists(fs, dir, LOG_DIR_RESERVE_NAME) &&
        !dir_file_exists(fs, dir, LOG_DIR_FAILED_SYNC_NAME))
        return clean ? ORIGIN_OTHER_STOPPED : ORIGIN_OTHER;
    if (author == CHECKPOINT_BY_OTHER)
        return ORIGIN_OTHER;
    return manifest || clean ? ORIGIN_UNCLEAR : ORIGIN_KRAFT_CRASHED;
}
