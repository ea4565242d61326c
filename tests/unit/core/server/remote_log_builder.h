// SPDX-License-Identifier: Apache-2.0
// Writes a partition's remote log straight to a store, with chunks, segments and pages cut where the test
// says.
#ifndef KRAFT_TESTS_REMOTE_LOG_BUILDER_H
#define KRAFT_TESTS_REMOTE_LOG_BUILDER_H

#include "storage/tier/footer.h"

#define BUILDER_CHUNKS_MAX 64 // of a segment
#define BUILDER_PAGES_MAX 16

struct remote_log_builder {
    struct object_store *store;
    struct remote_place place;
    partition_id partition;
    log_offset next;                // offset of the next batch; raise it to leave a gap
    struct remote_aborted *aborted; // of the whole log, by last offset; may be NULL
    uint32_t aborted_count;

    int64_t sequence;
    struct strbuf body; // of the open segment
    struct remote_chunk open;
    struct remote_chunk chunks[BUILDER_CHUNKS_MAX];
    struct remote_entry segments[REMOTE_PAGE_ENTRIES], pages[BUILDER_PAGES_MAX];
    uint32_t chunks_count, segments_count, pages_count;
};

// The rest of `b` starts as zeros. All batches get leader epoch 0. A failure aborts.
void remote_log_add(struct remote_log_builder *b, struct slice batch);
void remote_log_end_chunk(struct remote_log_builder *b);
void remote_log_end_segment(struct remote_log_builder *b); // ends the chunk too
void remote_log_end_page(struct remote_log_builder *b);    // of the segments so far; another must follow
struct remote_head remote_log_finish(struct remote_log_builder *b);

#endif
