// SPDX-License-Identifier: Apache-2.0
// Builds a *seed*: a log of a partition's removed records, which an undo takes like any kept log.
//
// The records keep their offsets, times and producers, and get the leader epoch 0. A batch that reaches out
// of a range loses its other records. A transaction whose marker lies outside the ranges gets it at the next
// free offset. The seed has one run of records: it ends where a segment is missing or damaged, or in front of
// a transaction whose marker cannot be found.
//
// It grows as a future log (log_future.h), so a restart removes an unfinished one. One thread at a time.
#ifndef KRAFT_STORAGE_KEPT_SEED_H
#define KRAFT_STORAGE_KEPT_SEED_H

#include "storage/undo/kept_segments.h"

struct seed_offsets {
    log_offset first, reach; // it has the removed records of [first, reach), which may be none
    log_offset end;          // of its log
};

// `ranges` are closed. Takes over `files`, and leaves it empty. Does not block.
struct kept_seed *kept_seed_create(struct log_dir *d, const struct kept_log_name *name,
                                   struct segment_files *files, const struct removed_ranges *ranges);
// Goes on for some megabytes. `process` is as in kept_log.h. Slow.
//   0             the kept log is the seed now, unless that has no record
//   ERR_AGAIN     call it again
//   ERR_NOTFOUND  a file has moved since it was listed
//   ERR_NOSPACE   the disk is too crowded (kept_logs_crowd)
int kept_seed_step(struct kept_seed *s, uint64_t process, time_ms now, struct seed_offsets *out,
                   struct errmsg *msg);
void kept_seed_destroy(struct kept_seed *s); // removes what is unfinished; NULL allowed. Slow.

#endif
