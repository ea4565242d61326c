// SPDX-License-Identifier: Apache-2.0
// The batch headers of a stretch of a log, read once for all the share fetches that take records from it.
//
// Committed records do not change while one broker leads, so the list stays valid as long as its window.
#ifndef KRAFT_SERVER_SHARE_READER_H
#define KRAFT_SERVER_SHARE_READER_H

#include "core/server/partition/partition.h"

struct read_batch {
    log_offset first, last; // inclusive
    uint32_t pos, size;     // bytes, from the start of the stretch
    bool is_skipped;        // it has nothing to deliver
};

struct share_reader {
    log_offset from, to;     // offsets in [from, to) that no batch has do not exist
    struct plog_range range; // where the stretch lies
    struct chunk *memory;    // a copy of it if it is short; else NULL
    uint32_t count, cap;     // of `batches`: at least one; room
    struct read_batch batches[];
};

// How much to read at a time. Small batches are copied to look at them, large ones are not.
size_t share_reader_read_bytes(bool large_batches);
bool share_reader_has_large_batches(const struct share_reader *r);
// Takes over what a read from `offset` has found, which must be something. NULL with *error if that is
// damaged.
struct share_reader *share_reader_open(struct partition *p, log_offset offset, struct partition_read *read,
                                       int16_t *error);
void share_reader_close(struct share_reader *r); // NULL is allowed
// Whether a reader from an earlier fetch may still send its bytes, which may have left memory since.
bool share_reader_is_trusted(const struct share_reader *r, time_ms now);
size_t share_reader_memory(const struct share_reader *r); // NULL is allowed

static inline bool share_reader_covers(const struct share_reader *r, log_offset offset)
{
    return r && offset >= r->from && offset < r->to;
}
// The batch that holds or follows an offset that the reader covers.
const struct read_batch *share_reader_find(const struct share_reader *r, log_offset offset);
// Appends bytes of the stretch to a response, without copying them.
void share_reader_send(const struct share_reader *r, uint32_t pos, uint32_t len, struct rope *out);

#endif
