// SPDX-License-Identifier: Apache-2.0
// The one way to take batches from a segment. It hands out a batch only after verifying its whole extent.
//
// An extent is the bytes between two entries of the offset index. It is good if its batches pass their
// checksums, fill it exactly, include the indexed offset, rise from the extent before to the one behind, and
// have the leader epochs of the log's history. Otherwise, and if it cannot be read, all of it is damaged and
// reading resumes at the next good extent. So a block of another file is rejected with the batches in it.
//
// Where no index can be trusted, each batch is an extent, and segment_search.c finds the end of damage.
//
// A reader is set up under the log's lock, and copies what it needs. Reading needs no lock.
#ifndef KRAFT_STORAGE_SEGMENT_READER_H
#define KRAFT_STORAGE_SEGMENT_READER_H

#include "storage/format/batch_scan.h"
#include "storage/format/epoch_cache.h"
#include "storage/log/segment.h"

enum segment_flaw {
    FLAW_NONE,
    FLAW_KNOWN,       // one of the segment's damaged ranges, which was not read
    FLAW_TORN,        // the file ends inside the batch
    FLAW_MISPLACED,   // there is no batch, or not the expected one; the index may be at fault
    FLAW_BYTES,       // a wrong checksum or a read error
    FLAW_OLD_MESSAGE, // no damage: an intact v0 or v1 message
    FLAW_WIDE,        // no damage: an intact batch that an index cannot hold, as Apache Kafka once wrote them
};

struct segment_reader {
    // Results.
    uint64_t pos;                // of the last batch that was returned
    log_offset next;             // offset behind that batch, or behind the last damaged range
    leader_epoch epoch;          // of the last batch that had one; -1 none
    bool sparse;                 // offsets are missing among the good batches
    struct damaged_range damage; // after ERR_CORRUPT; `to` is `end` if nothing good follows
    enum segment_flaw flaw;      // of the first extent of `damage`
    bool one_bit;                // `damage` is one batch in which one bit has flipped

    // The caller may change these before the first read.
    log_offset end;              // at which the segment ends; -1 not known
    bool compacted;              // the log is known to have gaps
    log_offset proven_end;       // otherwise, without `end`, the last batch may follow one only up to here
    bool closed;                 // `proven_end` is the next segment's base, and bounds a compacted log too
    log_offset synced;           // while a log is loaded, its recovery point; else -1
    bool all_synced;             // meanwhile: the file is known to have been synced at its present size
    struct damaged_range stored; // meanwhile, if `checksums` is of no help: the last stored damage
    leader_epoch epoch_behind;   // of the first batch of the next segment; -1 not known
    uint64_t unindexed_from;     // from this position on, each batch is an extent
    bool reread;                 // read the known damaged ranges too
    bool stop_at_damage;         // do not look for the bounds of damage; the reader is of no use after it

    struct batch_scan scan;
    log_offset base, epoch_limit;
    bool may_end_early;   // bytes behind the batch that reaches `end` may be no part of the segment
    bool anchored;        // `next` is exact; after a seek it is only a lower bound
    uint64_t good_to;     // end of the verified extent
    uint64_t foreign_to;  // the batches from the scan's position up to here may be another file's; 0 none
    bool buffered;        // all of that is in the scan's buffer
    uint64_t searched_to; // the former end of a shortened damaged range, until a good batch follows; 0 none
    log_offset only_base; // of the only batch that counts as good below `searched_to`; -1 none
    unsigned entry;       // the first of `entries` behind the scan's position
    unsigned entries_count, damaged_ranges_count, damaged_ranges_passed;
    struct offset_entry *entries;
    struct damaged_range *damaged_ranges;
    struct epoch_cache history; // the epochs of the offsets below `history_below`
    log_offset history_below;
};

// Begins at the start of the segment, with its index if that is in memory. Takes a reference to `file`.
void segment_reader_init(struct segment_reader *r, const struct segment *s, struct vfs_file *file);
// The same for the extents that overlap the bytes [pos, end) only. Needs the index, and stops at damage.
void segment_reader_init_range(struct segment_reader *r, const struct segment *s, struct vfs_file *file,
                               uint64_t pos, uint64_t end);
void segment_reader_fini(struct segment_reader *r); // also of a zeroed one
void segment_reader_use_history(struct segment_reader *r, const struct epoch_cache *history,
                                log_offset below);

// Moves to the last extent that is known to begin at or below `offset`.
void segment_reader_seek(struct segment_reader *r, log_offset offset);
// Moves to the extent that holds the byte `pos`.
void segment_reader_seek_byte(struct segment_reader *r, uint64_t pos);
// For a cut near `offset`, which damage behind it must not move. Begins one extent earlier than
// segment_reader_seek, and then goes batch by batch.
void segment_reader_approach(struct segment_reader *r, log_offset offset);
// Goes on at a position that is known to be where offset `next` begins.
void segment_reader_resume(struct segment_reader *r, uint64_t pos, log_offset next);
// After ERR_CORRUPT: ends `damage` at an earlier position, at which offset `next` is known to have begun.
void segment_reader_shorten_damage(struct segment_reader *r, uint64_t pos, log_offset next);

// The next batch, valid until the next call. An extent is read twice before it counts as bad. Blocks.
//   ERR_NOTFOUND  the end of the segment; if `next` is below `end`, offsets are missing there
//   ERR_CORRUPT   `damage` and `flaw` describe what was passed instead
int segment_reader_next(struct segment_reader *r, struct slice *batch);
// The position behind the last batch or damaged range.
static inline uint64_t segment_reader_at(const struct segment_reader *r)
{
    return r->scan.pos;
}
// Whether the end offset is reached and only zeros follow, as in a preallocated file. Blocks.
bool segment_reader_is_at_padding(struct segment_reader *r);
// After ERR_CORRUPT: whether `damage` is intact data that Kraft cannot read.
static inline bool segment_reader_met_foreign(const struct segment_reader *r)
{
    return r->flaw == FLAW_OLD_MESSAGE || r->flaw == FLAW_WIDE;
}
// Describes `damage` in `msg` and returns ERR_CORRUPT. `dir` names the log.
int segment_reader_error(const struct segment_reader *r, const char *dir, struct errmsg *msg);

#endif
