// SPDX-License-Identifier: Apache-2.0
// A remote segment: record batches exactly as in the log, then a footer with all that a reader or a new
// replica needs besides them.
#ifndef KRAFT_STORAGE_TIER_FOOTER_H
#define KRAFT_STORAGE_TIER_FOOTER_H

#include "storage/format/epoch_cache.h"
#include "storage/tier/manifest.h"

#define REMOTE_CHUNK_BYTES ((uint32_t)4 << 20) // a chunk ends with the batch that takes it to this size
#define REMOTE_FOOTER_BYTES_MAX ((uint32_t)256 << 20) // five million producers

// Whole batches: the unit of a download. Chunks cover the batches without gaps.
struct remote_chunk {
    uint64_t pos;          // in the object
    uint32_t bytes;        // > 0
    uint32_t crc;          // CRC-32C of them
    log_offset base;       // the entry's base for the first chunk, else the end of the chunk before
    log_offset end;        // offset after its last batch; the entry's end for the last chunk
    time_ms max_timestamp; // of its batches; -1 none
};

struct remote_aborted {
    int64_t producer_id;     // whose
    log_offset first_offset; // of the transaction; may lie before the segment
    log_offset last_offset;  // of its marker; may lie after the segment
};

// All lists are mem_alloc.
struct remote_footer {
    struct remote_id id;         // of the object
    struct remote_chunk *chunks; // none if the segment's offsets are all a gap
    struct epoch_entry *epochs;  // every leader epoch from the log start at the upload to the segment's end
    struct remote_aborted *aborted; // every aborted transaction that overlaps the segment, by last offset
    uint8_t *producers;             // the state at the segment's end, for producer_states_decode; NULL: none
    uint8_t *recent_batches;        // of those producers, for producer_batches_merge; NULL: none
    uint32_t chunks_count, epochs_count, aborted_count, producers_bytes, recent_batches_bytes;
};
void remote_footer_fini(struct remote_footer *f); // empty and usable after

// One ranged read. Blocks; errors as in manifest.h.
int remote_footer_load(struct object_store *s, const struct remote_entry *segment, partition_id partition,
                       struct remote_footer *out, const struct store_call *call, struct errmsg *msg);
// Reads chunk->bytes into `buf` and checks their CRC.
int remote_chunk_load(struct object_store *s, const struct remote_entry *segment, partition_id partition,
                      const struct remote_chunk *chunk, void *buf, const struct store_call *call,
                      struct errmsg *msg);

void remote_footer_encode(const struct remote_footer *f, struct strbuf *out);
// Also checks that the footer belongs to `segment`.
int remote_footer_decode(struct slice bytes, const struct remote_entry *segment, struct remote_footer *out,
                         struct errmsg *msg);

#endif
