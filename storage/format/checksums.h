// SPDX-License-Identifier: Apache-2.0
// The `checksums` file of a partition: what Kraft knows about files whose Kafka format has no checksum.
//
//   kraft-checksums 1
//   EPOCHS-CRC PURGED-BELOW [START [TOPIC-ID [EPOCH FIRST-OFFSET]...]] [reach FIELDS]
//   BASE END SIZE INDEX-CRC TIMEINDEX-CRC TXNINDEX-CRC     one line per segment, by base offset
//   end CRC                                                of all bytes before this line
//
// Numbers are decimal. A checksum of -1 is not known; an absent .txnindex has the checksum 0.
// START and what follows it came with 0.4. It is a log start above the first base, or 0.
// FIELDS are BELOW EPOCH PURGE CLEAN PARTIAL of struct log_reach, and came with 0.7. Older releases skip
// them, and drop them when they write the file.
#ifndef KRAFT_STORAGE_CHECKSUMS_H
#define KRAFT_STORAGE_CHECKSUMS_H

#include "core/base/slice.h"
#include "core/base/strbuf.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/reach.h"

#define CHECKSUMS_NAME "checksums"
#define CHECKSUM_UNKNOWN (-1)
#define CHECKSUM_DISTRUSTED 1 // stands for a file that must be rebuilt; not that of an absent one
#define CHECKSUMS_PER_SEGMENT 3

struct checksums_segment {
    log_offset base;                        // of the segment
    log_offset end;                         // base offset of the next one, or the log end
    uint64_t size;                          // of the .log
    int64_t indexes[CHECKSUMS_PER_SEGMENT]; // of the .index, .timeindex and .txnindex
};

struct checksums {
    int64_t epochs;                     // of leader-epoch-checkpoint
    log_offset purged_below;            // see log_purge.h
    struct checksums_segment *segments; // by mem_alloc
    unsigned count;                     // of them
    log_offset start;                   // -1: the file does not say
    struct uuid topic_id;               // tells whose a copy is; zero: the file does not say
    struct epoch_cache history;         // a spare copy of the leader epochs that have records
    struct log_reach reach;             // zero: the file does not say
};

void checksums_format(const struct checksums *c, struct strbuf *out); // initializes `out`
// False if the text is damaged; `out` then has no segments and knows nothing.
bool checksums_parse(struct checksums *out, struct slice text);
void checksums_fini(struct checksums *c); // leaves one that knows nothing
// The line of the segment with this base offset, or NULL.
const struct checksums_segment *checksums_find(const struct checksums *c, log_offset base);

#endif
