// SPDX-License-Identifier: Apache-2.0
// Reads a segment batch by batch, verifies each one, and finds where good batches resume behind a bad one.
//
// A batch's checksum does not cover its base offset and leader epoch, so they are judged against the batches
// on both sides and against the log's epoch history. Uses no log and needs no lock.
#ifndef KRAFT_STORAGE_SEGMENT_WALK_H
#define KRAFT_STORAGE_SEGMENT_WALK_H

#include "storage/format/batch_scan.h"
#include "storage/format/epoch_cache.h"

// The caller sets up `scan` with batch_scan_init and fills in the fields up to `dense`.
struct segment_walk {
    struct batch_scan scan;           // its position is that of the current batch
    log_offset base;                  // of the segment
    log_offset end;                   // offset at which the segment ends; -1 if that is not known
    log_offset next;                  // offset behind the last good batch
    leader_epoch epoch;               // of that batch; -1 if there was none
    leader_epoch epoch_behind;        // of the first batch of the next segment; -1 if not known
    const struct epoch_cache *epochs; // the log's history; NULL if it may be outdated
    // In a segment that may be an old copy, a batch below `history_below` is bad if `history` has a later
    // epoch for its offset: the log was truncated there since. NULL: not checked.
    const struct epoch_cache *history;
    log_offset history_below;
    log_offset vouched;    // the log is known to have reached this offset; 0 if nothing is known
    bool has_gaps;         // Kraft has written or compacted batches with offset gaps into the log
    bool dense;            // the log is not known to be compacted
    bool sparse;           // out: offsets are missing among the good batches
    uint64_t doubtful_end; // the batch at this position may be the bad one instead; 0 none
};

// The current batch, valid until the next call. A batch is read twice before it counts as bad.
//   ERR_NOTFOUND  the end of the segment
//   ERR_AGAIN     the segment ends inside the batch
//   ERR_CORRUPT   the batch is bad
//   other         the read failed
int segment_walk_batch(struct segment_walk *w, const uint8_t **batch, size_t *size);
// Moves past the good batch that segment_walk_batch returned.
void segment_walk_accept(struct segment_walk *w, const uint8_t *batch);
// For a batch that is not good: if it is an intact v0 or v1 message, which is not damage, moves past it.
bool segment_walk_old_message(struct segment_walk *w);
// The same for an intact batch whose offset or position an index cannot hold, as Apache Kafka once wrote
// them.
bool segment_walk_wide_batch(struct segment_walk *w);
// Moves from a bad batch to the next good one and describes what lies between. If there is none, the hole
// reaches to the end of the segment and its `to` is `w->end`. Unreadable parts of the file count as bad.
struct batch_hole segment_walk_skip(struct segment_walk *w);
// Whether the hole is one batch in which a single bit has flipped. An unfinished write does not look like
// that.
bool segment_walk_is_flipped_bit(const struct segment_walk *w, const struct batch_hole *hole);

#endif
