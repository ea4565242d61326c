// SPDX-License-Identifier: Apache-2.0
// Finds batches in what a power failure would leave of a log directory's journal.
#ifndef KRAFT_SIM_DISK_JOURNAL_H
#define KRAFT_SIM_DISK_JOURNAL_H

#include "core/base/uuid.h"
#include "tests/sim/disk/vfs_faulty.h"

struct disk_journal_log {
    const char *topic;
    partition_id partition;
    struct uuid topic_id;
};
struct disk_journal_find {
    struct slice batch; // SLICE_NULL: none. Borrowed until the disk changes
    log_offset from;    // the journal has every batch from here to that one, so the segments must reach it
    bool founds_log;    // it also stands in for the log's directory and topic id
};
// The batch with `offset` in the journal of the log directory `root`. Entries that are invalidated, freed or
// behind a broken record do not count, and neither does a journal that a start would not replay.
struct disk_journal_find disk_journal_find(const struct vfs_faulty *disk, const char *root,
                                           struct disk_journal_log log, log_offset offset);
// Chooses a byte of the header or of a record that counts. False: there is no journal.
bool disk_journal_draw_byte(const struct vfs_faulty *disk, const char *root, uint64_t draw, size_t *out);
// Whether it is damaged in a way that an unfinished write cannot explain.
bool disk_journal_is_broken(const struct vfs_faulty *disk, const char *root);

#endif
