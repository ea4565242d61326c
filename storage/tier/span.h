// SPDX-License-Identifier: Apache-2.0
// A partition's remote log as readers see it: a tree of offset ranges whose leaves are chunks.
//
//   manifest --> page --> segment --> chunk        a manifest also lists its newest segments directly
//
// Every span is immutable and takes one request to load.
#ifndef KRAFT_STORAGE_TIER_SPAN_H
#define KRAFT_STORAGE_TIER_SPAN_H

#include "storage/format/txn_index.h"
#include "storage/store/store.h"
#include "storage/tier/keys.h"

enum span_kind { SPAN_MANIFEST, SPAN_PAGE, SPAN_SEGMENT, SPAN_CHUNK };

struct span {
    struct remote_ref ref;  // the object
    log_offset base, end;   // the offsets [base, end)
    partition_id partition; // whose
    enum span_kind kind;

    time_ms max_timestamp; // of its batches
    uint64_t bytes;        // of its batches
    union {
        const struct remote_head *head; // manifest
        uint32_t objects;               // page
        uint32_t footer_bytes;          // segment
        struct {
            uint64_t pos; // chunk: where it lies in the object
            uint32_t crc; // and its CRC-32C
        };
    };
};

// The fields that identify a span, for use as a key. They have no padding.
static inline struct slice span_name(const struct span *s)
{
    return slice_of(s, offsetof(struct span, max_timestamp));
}

// The root of the tree. It borrows `head`, which has objects.
struct span span_of_head(const struct remote_head *head, partition_id partition);

// The children of a span that is not a chunk.
struct span_table {
    struct span *spans; // in offset order
    uint32_t count;
    struct txn_index aborted; // of a segment: every aborted transaction that overlaps it
};

// Downloads and verifies the table. Blocks; errors are as in manifest.h.
int span_table_load(struct object_store *store, const struct span *parent, struct span_table *out,
                    struct errmsg *msg);
void span_table_fini(struct span_table *t);
size_t span_table_memory(const struct span_table *t);
// Index of the first span that ends after `offset`; t->count if there is none.
uint32_t span_table_find(const struct span_table *t, log_offset offset);

// Downloads the chunk->bytes of a chunk and checks their CRC. Blocks; errors are as in manifest.h.
int span_load_chunk(struct object_store *store, const struct span *chunk, void *buf, struct errmsg *msg);

#endif
