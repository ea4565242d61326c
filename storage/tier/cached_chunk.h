// SPDX-License-Identifier: Apache-2.0
// A downloaded chunk of a remote object: whole batches in a file, with what is needed to read them.
//
// It does not change once it has its file, so any number of threads may read it.
#ifndef KRAFT_STORAGE_TIER_CACHED_CHUNK_H
#define KRAFT_STORAGE_TIER_CACHED_CHUNK_H

#include "storage/log/log.h"
#include "storage/tier/span.h"

struct chunk_mark {
    log_offset base; // of a batch
    uint32_t pos;    // where it begins
    uint32_t crc;    // of the chunk's bytes in front of it
};

struct cached_chunk {
    struct vfs_file *file;    // the batches; the caller of cached_chunk_init sets it
    uint32_t len;             // bytes of them
    uint32_t crc;             // of them
    log_offset end;           // offset after the last one
    struct chunk_mark *marks; // a sparse index that begins with the first batch
    uint32_t marks_count;
    struct txn_index aborted; // transactions that overlap the chunk
};

// Indexes the bytes of span_load_chunk. `aborted` is that of the segment. ERR_CORRUPT.
int cached_chunk_init(struct cached_chunk *c, const struct span *span, struct slice bytes,
                      const struct txn_index *aborted, struct errmsg *msg);
void cached_chunk_fini(struct cached_chunk *c); // a zeroed one is allowed

// As plog_read, for args->offset < c->end. out->limited tells that max_bytes ended the range.
// ERR_AGAIN: out->file, pos and len are to be verified first. ERR_CORRUPT: that has failed.
int cached_chunk_read(const struct cached_chunk *c, const struct plog_read_args *args,
                      struct plog_range *out);
// What the bytes of a range must make of a running checksum.
struct chunk_crcs {
    uint32_t before, after;
};
// For the range that cached_chunk_read gave with ERR_AGAIN.
struct chunk_crcs cached_chunk_crcs(const struct cached_chunk *c, const struct plog_range *range);
// Reads and verifies that range, and replaces *out; out->error tells of damage. Blocks.
void cached_chunk_verify(const struct plog_range *range, struct chunk_crcs crcs, time_ms now,
                         struct plog_verified *out);
// As plog_aborted_in.
void cached_chunk_aborted_in(const struct cached_chunk *c, log_offset from, log_offset to,
                             struct plog_aborted **out, unsigned *count);

struct chunk_search {
    log_offset from, bound; // only records in [from, bound) count
    time_ms timestamp;      // and only those that are not older
    bool largest;           // the first of those with the largest timestamp, instead of the first of all
    bool markers;           // transaction markers count too
};
// out->offset is -1 if there is no such record. Reads and decompresses: call it on a pool.
int cached_chunk_search(const struct cached_chunk *c, const struct chunk_search *search,
                        struct plog_timestamp *out, struct errmsg *msg);

#endif
