// SPDX-License-Identifier: Apache-2.0
// The bytes of a log directory's journal: a header block, and a ring of records with entries.
//
// A position counts bytes of the ring and never repeats, so it names both a place and a lap. No record wraps.
// Records follow each other without padding, so a write repeats the earlier part of its first block.
//
//   header    0   8  "KRAFTJ01"
//             8   8  salt: random, so that no bytes of a client can pass for a record
//            16   8  bytes of the ring
//            24   4  CRC-32C of the above
//
//   record    0   8  salt
//             8   4  CRC-32C of the rest of the record
//            12   4  bytes of the record
//            16   8  its position
//            24   8  where the record before it ends
//            32   8  tail: records in front of that position are no longer needed
//            40      entries
//
//   entry     0   1  enum journal_entry_kind
//             1   1  bytes of the topic's name
//             2   4  partition
//             6  16  topic id
//            22   4  leader epoch of the record in front of the batches; -1 none
//            26   4  bytes of the batches
//            30      the name, and then whole batches without a gap in their offsets
#ifndef KRAFT_STORAGE_JOURNAL_RECORD_H
#define KRAFT_STORAGE_JOURNAL_RECORD_H

#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

#define JOURNAL_BLOCK_BYTES 4096U // the header has one; writes are whole ones
#define JOURNAL_RECORD_HEADER_BYTES 40U
#define JOURNAL_RECORD_BYTES_MAX (4U << 20) // a group that exceeds it needs a second sync
#define JOURNAL_ENTRY_HEADER_BYTES 30U

struct journal_header {
    uint64_t salt;
    uint64_t ring_bytes; // whole blocks
};
void journal_header_encode(struct journal_header header, uint8_t block[JOURNAL_BLOCK_BYTES]);
bool journal_header_decode(struct slice file, struct journal_header *out);

struct journal_record {
    uint64_t pos, follows, tail;
    struct slice entries;
};
static inline uint64_t journal_record_end(const struct journal_record *r)
{
    return r->pos + JOURNAL_RECORD_HEADER_BYTES + r->entries.len;
}
// Writes the header at `at`, which the entries must follow already.
void journal_record_seal(const struct journal_record *r, uint64_t salt, uint8_t *at);
// A part of the ring.
struct journal_window {
    uint64_t at;
    struct slice bytes;
};
// Finds the first intact record of any lap that begins in bytes [*at, limit) of the ring and ends in the
// window, and moves *at behind it. Without one, *at is at least `limit`.
bool journal_record_find(struct journal_header header, struct journal_window window, uint64_t *at,
                         uint64_t limit, struct journal_record *out);

enum journal_entry_kind {
    JOURNAL_BATCHES = 1,
    JOURNAL_FIRST_BATCHES = 2, // batches of a log whose directory need not be on the disk yet
    JOURNAL_INVALIDATION = 3,  // invalidates the log's earlier entries; has no batches
};
struct journal_entry {
    enum journal_entry_kind kind;
    struct slice topic; // at most 249 bytes
    partition_id partition;
    struct uuid topic_id;
    leader_epoch epoch_before;
    struct slice batches;
};
static inline size_t journal_entry_bytes(const struct journal_entry *e)
{
    return JOURNAL_ENTRY_HEADER_BYTES + e->topic.len + e->batches.len;
}
// Writes all but the batches, of which only the length counts, and returns their place.
uint8_t *journal_entry_encode(const struct journal_entry *e, uint8_t *at);
// Takes the first entry off `rest`. False: it is malformed, or there is none.
bool journal_entry_next(struct slice *rest, struct journal_entry *out);
// Whether these are one or more whole and intact batches without a gap. *end is the offset behind them.
bool journal_batches_are_sound(struct slice batches, log_offset *end);

#endif
