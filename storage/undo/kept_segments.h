// SPDX-License-Identifier: Apache-2.0
// Segments with records that a trim or a lowered retention has removed, in a kept log (kept_log.h).
//
// Such a segment is the file removed-BASE-END.tmp, or removed-BASE-END-sparse.tmp if compaction may have left
// gaps in it. Its batches below END are committed. Its time index is times-END.tmp. The empty file
// expired-END.tmp says that the segments below END have expired. A load removes all three once the directory
// has been taken. All functions are slow, and may be called on any thread.
#ifndef KRAFT_STORAGE_KEPT_SEGMENTS_H
#define KRAFT_STORAGE_KEPT_SEGMENTS_H

#include "core/base/undo/removed_ranges.h"
#include "storage/undo/kept_log.h"

struct segment_reader;

// A segment file that may have removed records, wherever it lies.
struct segment_file {
    char *path;
    log_offset base, end; // it has the committed batches of [base, end)
    bool is_sparse;
    bool is_live;        // it is still part of a log
    bool must_be_copied; // and not linked: it may yet be written, or has bytes that do not belong
};
struct segment_files {
    struct segment_file *items;
    size_t count, room;
    log_offset expired; // the kept segments below it have
};
void segment_files_fini(struct segment_files *list);

// These append to the list, in order. The first takes a partition's directory, and the last needs no disk.
// `committed` may lie inside a batch, which then counts: after a crash the high watermark can be the log
// start.
int segment_files_of_log(struct vfs *fs, const char *folder, log_offset committed, bool is_sparse,
                         struct segment_files *list);
int segment_files_kept(struct log_dir *d, const struct kept_log_name *name, struct segment_files *list);
void segment_files_pending(const struct plog_pending_deletion *pending, struct segment_files *list);

// The one to read `offset` from; NULL none. Of a compacted segment, that is the earliest version.
const struct segment_file *segment_files_find(const struct segment_files *list, log_offset offset);
// The lowest offset of the ranges that no file has; RANGE_OPEN none.
log_offset segment_files_first_lack(const struct segment_files *list, const struct removed_ranges *ranges);
// Takes a reference to `file`.
int segment_file_read(const struct segment_file *s, struct vfs_file *file, struct segment_reader *r);

// Whether the segment's first batch has this leader epoch or a later one. None has the epoch -1.
bool segment_file_is_from_epoch(struct vfs *fs, const struct segment_file *s, leader_epoch epoch);
void segment_files_drop_from_epoch(struct vfs *fs, struct segment_files *list, leader_epoch epoch);

// Whether a transaction that began below `offset` is open at the base of a segment that is live or pending
// deletion.
bool segment_file_continues_transaction(struct vfs *fs, const struct segment_file *s, log_offset offset);

// Both make the kept log if it is missing, and do nothing if it has these records. The first renames the
// file, which is in `d`. The second copies the batches that an undo of the closed `ranges` needs, and with
// `to_the_end` all behind them too; only one thread at a time may call it.
int kept_segment_move(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      const struct removed_ranges *ranges);
int kept_segment_copy(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      struct vfs_file *file, const struct removed_ranges *ranges, bool to_the_end);
// Like the first, but the file also keeps its name, and nothing is synced.
int kept_segment_link(struct log_dir *d, const struct kept_log_name *name, const struct segment_file *s,
                      const struct removed_ranges *ranges);

// The time from which a kept segment's age counts. `written` is that of its file.
time_ms kept_segment_time(struct vfs *fs, const struct segment_file *s, time_ms written);
int kept_segment_remove(struct log_dir *d,
                        const struct segment_file *s); // an undo names its offsets as missing
// Removes the first `count` > 0 of `files`, which are those of one kept log.
int kept_segments_expire(struct log_dir *d, const struct segment_files *files, size_t count);

// Whether it is one of the three kinds of files.
bool kept_segment_has_name(const char *file);
// False unless the file is a kept segment. Leaves out->path NULL.
bool kept_segment_parse_name(const char *name, struct segment_file *out);

#endif
