// SPDX-License-Identifier: Apache-2.0
// How the files of storage/log keep track of damage: as holes in segments. All under the owner's lock.
#ifndef KRAFT_STORAGE_LOG_HOLES_H
#define KRAFT_STORAGE_LOG_HOLES_H

#include "storage/log/log_damage.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"
#include "storage/log/segment_reader.h"

// The first hole of the segment that ends behind `offset`, or NULL.
struct batch_hole *plog__hole_from(const struct segment *s, log_offset offset);
// Adds a hole, merging it with those it overlaps. False: it was known.
bool plog__hole_add(struct partition_log *log, struct segment *s, struct batch_hole hole);
void plog__hole_remove(struct partition_log *log, struct segment *s, const struct batch_hole *hole);
// Keeps the range of a hole that was just filled among the stored holes, so that a load rebuilds what the
// side files lack of it.
void plog__hole_patched(struct partition_log *log, const struct batch_hole *hole);
// Before a segment is cut at `pos`: forgets the holes from there on. Returns where to cut instead, because a
// log cannot end in a hole.
uint64_t plog__holes_cut(struct segment *s, uint64_t pos);
// Call after segments or holes have left the log.
void plog__holes_changed(struct partition_log *log);
// A replay with these `states` has come to the hole, so the transactions that are open may have ended in it.
// `kept`: the states outlive the replay. Returns whether the hole has changed.
bool plog__hole_passed(struct batch_hole *hole, struct producer_states *states, bool kept);
// A hole at the end of segment `i` may span segments whose transaction indexes are gone with them. Finds out
// which transactions that leaves undecided. Slow.
void plog__holes_lost_markers(struct partition_log *log, unsigned i);

struct plog_damage plog__damage_of(const struct segment *s, const struct batch_hole *hole);
// Describes the hole in `msg` and returns ERR_CORRUPT.
int plog__damage_error(const struct partition_log *log, const struct segment *s,
                       const struct batch_hole *hole, struct errmsg *msg);
// ERR_CORRUPT if a transaction with records in [from, to) may have been aborted inside a hole.
int plog__check_decided(const struct partition_log *log, log_offset from, log_offset to, struct errmsg *msg);

// ---- log_reader.c
// Gives a reader of segment `i` what the log knows: the segment's end, the epoch history, whether it has
// gaps.
void plog__reader_configure(struct segment_reader *r, const struct partition_log *log, unsigned i);
// If the reader has reached the end offset of a closed segment, drops the bytes behind it from its size.
void plog__reader_trim(const struct segment_reader *r, struct partition_log *log, struct segment *s);
// Sets up such a reader at the start of the segment. Load the index first, if there is one.
void plog__reader_init(struct segment_reader *r, const struct partition_log *log, unsigned i,
                       struct vfs_file *file);
int plog__reader_open(struct segment_reader *r, struct partition_log *log, unsigned i, struct errmsg *msg);
// A reader that believes nothing of what the log knows, and takes any epoch. `indexed`: it may use the index
// file to seek.
int plog__reader_open_plain(struct segment_reader *r, struct partition_log *log, unsigned i, bool indexed,
                            struct errmsg *msg);
// Leader epoch of the first batch of segment `i`; -1 if there is no such segment or no good one. *confirmed,
// if given, is set if no second batch has another.
leader_epoch plog__first_epoch(struct partition_log *log, unsigned i, bool *confirmed);
// Reads the rest of segment `i` and adds the holes that it has, except a bad end whose offsets are not known.
// Returns whether any is new, or the index was rebuilt. `lock` is as in log_prepare.h, or NULL. Slow.
bool plog__holes_read(struct partition_log *log, unsigned i, struct segment_reader *r, struct mutex *lock);
// The same from the segment's start.
bool plog__holes_discover(struct partition_log *log, unsigned i, struct mutex *lock);

struct plog_found {
    uint64_t pos;       // of the batch, of the damage in its place, or the segment's size
    log_offset base;    // of that batch or damage; -1 at the end of the segment
    leader_epoch epoch; // of that batch; else -1
    bool damaged;
};
// Finds the first batch of segment `i` that holds or follows `offset`, and adds the holes in front of it.
int plog__find(struct partition_log *log, unsigned i, log_offset offset, struct plog_found *out,
               struct errmsg *msg);

// ---- log_holes_file.c
// Finds the holes of a log whose segments have just been listed: stored ones, and missing segments.
// The caller must rebuild the producer state from loaded->patched on, if that is set. Slow.
int plog__holes_load(struct partition_log *log, const struct log_files *files, bool clean,
                     struct errmsg *msg);
// Writes LOG_DAMAGE_NAME durably, or removes it.
int plog__holes_store(struct partition_log *log, struct errmsg *msg);
// The same under the owner's io_lock alone.
int plog__holes_store_owned(const struct plog_owner *owner, struct errmsg *msg);
void plog__hole_format(const struct batch_hole *h, struct strbuf *text); // adds its line of that file
// Adds such lines to the file, so that the next load looks for these holes.
int plog__holes_name(const struct partition_log *log, struct slice lines, struct errmsg *msg);

#endif
