// SPDX-License-Identifier: Apache-2.0
// Finds batches in the log files of a disk, as they are now or as a crash would leave them.
#ifndef KRAFT_SIM_DISK_LOG_H
#define KRAFT_SIM_DISK_LOG_H

#include "tests/sim/check/ledger.h"
#include "tests/sim/disk/vfs_faulty.h"

// Where the last look ended, so that the next one need not begin with the file; zero at first.
struct disk_log_cursor {
    log_offset segment; // file
    log_offset offset;  // of the batch at `pos`
    size_t pos;         // in the file
};
// The whole batch that holds `offset`, intact and not misdirected; SLICE_NULL: there is none. Borrowed until
// the disk changes.
struct slice disk_log_find(const struct vfs_faulty *disk, const char *dir, log_offset offset, bool durable,
                           struct disk_log_cursor *cursor);
// The same, but tries every position of the segment, so that it finds a batch behind damage.
struct slice disk_log_search(const struct vfs_faulty *disk, const char *dir, log_offset offset,
                             struct disk_log_cursor *cursor);
// Whether a hard crash would leave the segment in front of `offset` as it is up to there, damaged or not.
bool disk_log_is_durable_below(const struct vfs_faulty *disk, const char *dir, log_offset offset);
// The directory of a node's replica, found by its name and topic id. False: it has none.
bool disk_log_dir(const struct sim_node *n, const struct ledger_partition *p, char *out, size_t size);
// The base offset of the first segment of a node's replica; 0 if it has none.
log_offset disk_log_start(const struct sim_node *n, const struct ledger_partition *p);
// Walks a node's replica from `start` or its own, and returns the first offset that is missing, damaged or of
// another epoch than the committed one. `has_gaps`: the log is compacted. `skips_rot`: bad batches
// of a rotten segment do not count if a committed one follows them.
log_offset disk_log_agrees_until(const struct sim_node *n, const struct ledger_partition *p, log_offset start,
                                 bool has_gaps, bool skips_rot);
// End offset of the newest durable snapshot of the metadata log in `dir`; 0: none.
log_offset disk_log_snapshot(const struct vfs_faulty *disk, const char *dir);
// Does the metadata log in `dir` hold this batch at `offset`, or a snapshot that reaches beyond it, both
// durable?
bool disk_log_holds(const struct vfs_faulty *disk, const char *dir, log_offset offset, struct slice batch,
                    struct disk_log_cursor *cursor);
// Are there bytes in the files of this directory that nobody wrote?
bool disk_dir_is_rotten(const struct vfs_faulty *disk, const char *dir);

#endif
