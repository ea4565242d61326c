// SPDX-License-Identifier: Apache-2.0
// The part of the segment reader that deals with damage where no index says what belongs.
#ifndef KRAFT_STORAGE_SEGMENT_SEARCH_H
#define KRAFT_STORAGE_SEGMENT_SEARCH_H

#include "storage/log/segment_reader.h"

// What the batches of an extent have shown so far.
struct verdict {
    log_offset first, next; // base offset of the first one; offset behind the last one
    log_offset ends_after;  // the last record of the last one has this offset or a higher one
    leader_epoch epoch;     // of the last one that has any
    leader_epoch risen;     // the epoch before, if the last one raised it without the history; else INT32_MAX
    bool after_gap;         // the last one does not begin where the one before ends
    bool wide;
};

// Good batches that follow each other.
struct batch_run {
    uint64_t pos, end;      // equal if there is no such run
    log_offset first, next; // base offset of the first one; offset behind the last one
    bool after_one_bit;     // the damage in front of it, or else up to the limit, is one flipped bit
};

// Verifies the batch at the scan's position, which must end by `limit`, and moves past it.
enum segment_flaw segment_reader__check_batch(struct segment_reader *r, uint64_t limit, struct verdict *v);

// The first run of this log that lies behind the bad batch at `bad`, and ends by `limit`. That batch should
// have begun at offset `from`. Moves the scan.
struct batch_run segment_search__resume(struct segment_reader *r, uint64_t bad, log_offset from,
                                        uint64_t limit);
// Whether a run that begins a block reaches the segment's end offset inside that block, although the segment
// has more bytes up to `limit`. Then it is another file's.
bool segment_search__ends_too_early(const struct segment_reader *r, const struct batch_run *run,
                                    uint64_t limit);
// Whether the block at the scan's position must count as damaged, although it may begin with good batches.
bool segment_search__is_suspect_block(struct segment_reader *r, uint64_t limit);

#endif
