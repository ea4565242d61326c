// SPDX-License-Identifier: Apache-2.0
// Builds a *rebuilt log*: a log of a partition's removed records, which an undo takes like any kept log.
//
// The records keep their offsets, times and producers. Every batch is verified. A segment that lies wholly in
// the ranges is linked, and only the edges are copied. A batch that reaches out of a range loses its other
// records. A transaction whose marker lies outside the ranges gets it at the next free offset. The rebuilt
// log lacks what is missing or damaged, and from there back to any transaction whose marker may have been in
// it.
//
// It grows as a future log (log_future.h), so a restart removes an unfinished one. One thread at a time.
#ifndef KRAFT_STORAGE_REBUILT_LOG_H
#define KRAFT_STORAGE_REBUILT_LOG_H

#include "storage/undo/kept_segments.h"

enum rebuild_method {
    REBUILD_LINKING,
    REBUILD_COPYING,     // the file system cannot link
    REBUILD_RENUMBERING, // copying, and each batch gets the leader epoch 0
};

struct rebuilt_offsets {
    struct removed_ranges runs; // the part of the ranges that it has
    log_offset first, reach;    // it lacks nothing of [first, reach); 0 without any record
    log_offset end;             // of its log
    leader_epoch epoch;         // of its last batch
    int64_t digest;             // above 0, and equal for logs with the same batches
};

// `ranges` are closed. Takes over `files`, and leaves it empty. Does not block.
struct rebuilt_log *rebuilt_log_create(struct log_dir *d, const struct kept_log_name *name,
                                       struct segment_files *files, const struct removed_ranges *ranges,
                                       enum rebuild_method method);
// Goes on for some megabytes. `process` is as in kept_log.h. Slow.
//   0             the kept log is the rebuilt log now, unless that has no record
//   ERR_AGAIN     call it again
//   ERR_NOTFOUND  a file has moved since it was listed
//   ERR_NOSPACE   the edges have no room (kept_logs_admit)
int rebuilt_log_step(struct rebuilt_log *s, uint64_t process, time_ms now, struct rebuilt_offsets *out,
                     struct errmsg *msg);
void rebuilt_log_destroy(struct rebuilt_log *s); // removes what is unfinished; NULL allowed. Slow.

#endif
