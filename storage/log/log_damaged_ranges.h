// SPDX-License-Identifier: Apache-2.0
// How the files of storage/log keep track of the damaged ranges in segments. All under the owner's lock.
#ifndef KRAFT_STORAGE_LOG_DAMAGED_RANGES_H
#define KRAFT_STORAGE_LOG_DAMAGED_RANGES_H

#include "storage/log/log_damage.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"
#include "storage/log/segment_reader.h"

// The first damaged range of the segment that ends behind `offset`, or NULL.
struct damaged_range *plog__damaged_range_from(const struct segment *s, log_offset offset);
// Adds a damaged range, merging it with those it overlaps. False: it was known.
bool plog__damaged_range_add(struct partition_log *log, struct segment *s, struct damaged_range range);
void plog__damaged_range_remove(struct partition_log *log, struct segment *s,
                                const struct damaged_range *range);
// Keeps a damaged range that was just filled among the stored ones, so that a load rebuilds what the side
// files lack of it.
void plog__damaged_range_patched(struct partition_log *log, const struct damaged_range *range);
// Before a segment is cut at `pos`: forgets the damaged ranges from there on. Returns where to cut instead,
// because a log cannot end in one.
uint64_t plog__damage_cut(struct segment *s, uint64_t pos);
// Call after segments or damaged ranges have left the log.
void plog__damage_changed(struct partition_log *log);
// A replay with these `states` has come to the range, so the transactions that are open may have ended in it.
// `kept`: the states outlive the replay. Returns whether the range has changed.
bool plog__damaged_range_passed(struct damaged_range *range, struct producer_states *states, bool kept);
// A skipped range of segment `i` has no `undecided` offset yet if the stored list had lost it. Finds that
// offset. Slow.
void plog__damage_find_undecided(struct partition_log *log, unsigned i);
// A damaged range at the end of segment `i` may span segments whose transaction indexes are gone with them.
// Finds out which transactions that leaves undecided. Slow.
void plog__damage_lost_markers(struct partition_log *log, unsigned i);

struct plog_damage plog__damage_of(const struct segment *s, const struct damaged_range *range);
// Describes the range in `msg` and returns ERR_CORRUPT.
int plog__damage_error(const struct partition_log *log, const struct segment *s,
                       const struct damaged_range *range, struct errmsg *msg);
// ERR_CORRUPT if a transaction with records in [from, to) may have been aborted inside a damaged range.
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
// Reads the rest of segment `i` and adds the damaged ranges that it has, except a bad end whose offsets are
// not known. Returns whether any is new, or the index was rebuilt. `lock` is as in log_prepare.h, or NULL.
// Slow.
bool plog__damage_read(struct partition_log *log, unsigned i, struct segment_reader *r, struct mutex *lock);
// The same from the segment's start.
bool plog__damage_discover(struct partition_log *log, unsigned i, struct mutex *lock);

struct plog_found {
    uint64_t pos;       // of the batch, of the damage in its place, or the segment's size
    log_offset base;    // of that batch or damage; -1 at the end of the segment
    leader_epoch epoch; // of that batch; else -1
    bool damaged;
};
// Finds the first batch of segment `i` that holds or follows `offset`, and adds the damaged ranges in front
// of it.
int plog__find(struct partition_log *log, unsigned i, log_offset offset, struct plog_found *out,
               struct errmsg *msg);

// ---- log_damaged_ranges_file.c
// Finds the damaged ranges of a log whose segments have just been listed: stored ones, and missing segments.
// The caller must rebuild the producer state from loaded->patched on, if that is set. Slow.
int plog__damage_load(struct partition_log *log, const struct log_files *files, bool clean,
                      struct errmsg *msg);
// Writes LOG_DAMAGE_NAME durably, or removes it.
int plog__damage_store(struct partition_log *log, struct errmsg *msg);
// The same under the owner's io_lock alone.
int plog__damage_store_owned(const struct plog_owner *owner, struct errmsg *msg);
// Adds its line of that file.
void plog__damaged_range_format(const struct damaged_range *range, struct strbuf *text);
// Adds such lines to the file, so that the next load looks for these ranges.
int plog__damage_name(const struct partition_log *log, struct slice lines, struct errmsg *msg);

#endif
