// SPDX-License-Identifier: Apache-2.0
// Truncations that save what they cut off, in cutoff files (cutoff.h).
//
// Whole segments are renamed. Only the part of a segment that is cut in the middle is copied, without the
// owner's lock. Everything is on disk before the log changes. What finds no space is dropped and counted,
// because a full disk must not stop a follower.
//
// The tail of a failback (ASIDE_TAIL) begins at its fork, wherever the log is cut. If transactions were open
// there, the batches from the first of them on are copied too. Segments in front of it that must go become
// ASIDE_REPLACED, since the other cluster may be lost before they are copied again.
//
//   plog_cutoff_begin   with the lock
//   plog_cutoff_run     without it; slow
//   plog_truncate_to_cutoff     with the lock, unless the log has changed since `begin`
//   plog_cutoff_fini    always
#ifndef KRAFT_STORAGE_LOG_CUTOFF_H
#define KRAFT_STORAGE_LOG_CUTOFF_H

#include "storage/layout.h"
#include "storage/aside/cutoff.h"
#include "storage/log/log.h"

struct plog_cutoff_part {
    struct plog_range range; // no file: nothing
    log_offset offset;       // from which it has all batches
};

struct plog_cutoff {
    enum aside_reason reason; // in: an evictable one, ASIDE_TAIL or ASIDE_RECOPIED
    log_offset fork;          // in: of a tail
    bool needs_room;          // in: ERR_NOSPACE instead of dropping anything
    time_ms now;              // in: wall clock
    log_offset offset;        // in: where the log is cut
    bool restart;             // in: empty the log and let it begin at `offset`; lower segments are not saved
    bool whole;               // in: with `restart`, they are
    uint64_t saved_bytes;     // out: now in cutoff files
    uint64_t dropped_bytes;   // out: not saved for lack of space
    uint64_t parts_bytes;     // out: that had to be copied

    struct log_dir *dir;            // of the log
    char path[LAYOUT_PATH_BYTES];   // the partition's directory
    uint64_t generation;            // of the log at `begin`
    log_offset end;                 // of the log at `begin`
    struct plog_cutoff_part *parts; // to be copied, each of one segment
    unsigned parts_count;           // of them
    log_offset begin;               // of a tail, as in struct cutoff_name
    log_offset copied_below;        // of a tail: the segments that begin below it are not renamed
    struct vfs_file **unsynced;     // segments to be renamed that are not on disk yet; counted handles
    unsigned unsynced_count;        // of them
};

// The errors are those of plog_truncate_to.
int plog_cutoff_begin(struct partition_log *log, struct plog_cutoff *cutoff, struct errmsg *msg);
int plog_cutoff_run(struct plog_cutoff *cutoff, struct errmsg *msg);
// ERR_AGAIN: the log has changed since `begin`, and nothing was cut.
int plog_truncate_to_cutoff(struct partition_log *log, struct plog_cutoff *cutoff, struct errmsg *msg);
void plog_cutoff_fini(struct plog_cutoff *cutoff);

// Where the tail of this fork begins: at the first transaction that was open there. The fork itself if the
// loaded log does not tell. With the lock.
int plog_find_tail_start(struct partition_log *log, log_offset fork, log_offset *start, struct errmsg *msg);
// The directory of the log's cutoff files, and its log directory. With the lock.
struct log_dir *plog_cutoff_place(const struct partition_log *log, char path[LAYOUT_PATH_BYTES]);
// Whether cutoff files of this size fit, if need be after evicting lesser ones. Adds those to *evicted.
bool plog_cutoff_make_room(struct log_dir *dir, uint64_t bytes, enum aside_reason reason, uint64_t *evicted);

// For the truncations. `cutoff` may be NULL: then they are plog_truncate_to and plog_truncate_fully.
struct segment;
int plog__truncate_to(struct partition_log *log, log_offset offset, struct plog_cutoff *cutoff,
                      struct errmsg *msg);
int plog__truncate_fully(struct partition_log *log, log_offset offset, struct plog_cutoff *cutoff,
                         struct errmsg *msg);
// Renames the .log of a segment that ends at `end` and is leaving the log, if it holds anything to save.
int plog__cutoff_save_segment(struct plog_cutoff *cutoff, const struct segment *s, log_offset end,
                              struct errmsg *msg);

#endif
