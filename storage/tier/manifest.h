// SPDX-License-Identifier: Apache-2.0
// The manifest: the immutable list of a partition's remote segments, whose older entries lie in pages.
//
// Loads block, and never trust the bytes: ERR_CORRUPT, ERR_UNSUPPORTED (a later format), or an error of the
// store. ERR_NOTFOUND is normal for a head that has been replaced; ask again with the newer one.
#ifndef KRAFT_STORAGE_TIER_MANIFEST_H
#define KRAFT_STORAGE_TIER_MANIFEST_H

#include "storage/store/store.h"
#include "storage/tier/keys.h"

#define REMOTE_PAGE_ENTRIES 256 // segments of a full page
#define REMOTE_PAGES_MAX 65536  // of a manifest: 16 million segments

// A segment, or the summary of a page. Entries are in offset order and never overlap. There may be gaps
// between them and inside them, as in a compacted log.
struct remote_entry {
    struct remote_ref ref; // the object
    log_offset base;       // first offset; the first batch of a log may begin before it
    log_offset end;        // offset after the last
    int64_t bytes;         // of the batches
    time_ms max_timestamp; // of the batches; -1 none
    time_ms uploaded;      // by the leader's clock; of a page, the latest
    uint32_t footer_bytes; // the footer follows the batches; 0 for a page
    uint32_t objects;      // segments that it stands for; 1 for a segment
};

// A manifest, or a page, which has no pages of its own. The last segment of a manifest is never in a page.
struct remote_manifest {
    struct remote_entry *pages;    // summaries; mem_alloc
    struct remote_entry *segments; // those after the last page; mem_alloc
    uint32_t pages_count, segments_count;
};
void remote_manifest_fini(struct remote_manifest *m); // empty and usable after

// Index of the first entry that ends above `offset`, or `count`.
uint32_t remote_entry_search(const struct remote_entry *entries, uint32_t count, log_offset offset);
// The sum of all entries, with a zero `ref`. `objects` is 0 if there are none.
struct remote_entry remote_manifest_summary(const struct remote_manifest *m);

// Empty if the head has no objects.
int remote_manifest_load(struct object_store *s, const struct remote_head *head, partition_id partition,
                         struct remote_manifest *out, const struct store_call *call, struct errmsg *msg);
// Gives the segments within the summary's offsets only: retention narrows the summary and keeps the page.
int remote_page_load(struct object_store *s, const struct remote_entry *summary, partition_id partition,
                     struct remote_manifest *out, const struct store_call *call, struct errmsg *msg);

// Calls `each` for the head's segments that end above `from`, in order. A non-zero result ends the walk and
// is returned.
typedef int remote_segment_cb(void *data, const struct remote_entry *segment);
int remote_segments_each(struct object_store *s, const struct remote_head *head, partition_id partition,
                         log_offset from, remote_segment_cb *each, void *data, const struct store_call *call,
                         struct errmsg *msg);

// `kind` is REMOTE_MANIFEST or REMOTE_PAGE. The bytes hold `id`, so that a misplaced object is noticed.
void remote_manifest_encode(const struct remote_manifest *m, enum remote_kind kind, struct remote_id id,
                            struct strbuf *out);
int remote_manifest_decode(struct slice bytes, enum remote_kind kind, struct remote_id id,
                           struct remote_manifest *out, struct errmsg *msg);

#endif
