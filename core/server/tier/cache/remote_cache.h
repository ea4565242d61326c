// SPDX-License-Identifier: Apache-2.0
// The broker's bounded cache of remote data: span tables in memory, and chunks in files.
//
// A lookup never waits. If a span on the way to its chunk is missing, it starts that download and returns. A
// span is downloaded once, however many readers want it and whether or not they are still there at the end.
//
// Any thread. The cache's lock comes after a partition's.
#ifndef KRAFT_SERVER_REMOTE_CACHE_H
#define KRAFT_SERVER_REMOTE_CACHE_H

#include "storage/tier/cached_chunk.h"

struct config_chain;
struct log_dir;
struct node_pool;
struct partition;
struct remote_cache;
struct wake_list;

#define REMOTE_CACHE_REVIEW_MS 1000

struct remote_cache_opts {
    struct node *node;
    struct log_sink *log;
    struct object_store *store;
    const struct config_values *config; // the broker's file; may be NULL
    unsigned open_files_max;            // of the logs; 0 not known
    unsigned dirs_count;
    void *data;
    struct log_dir *(*usable_dir)(void *data, unsigned index); // NULL: keep no chunks there
    struct partition *(*hold)(struct partition *reader);       // takes a reference
    // Signals a reader's watches and drops that reference. No lock is held.
    void (*wake)(struct partition *reader, struct wake_list *wl);
};

struct remote_cache *remote_cache_create(const struct remote_cache_opts *opts); // NULL without a store
void remote_cache_destroy(struct remote_cache *c); // after the pools have ended; may be NULL
void remote_cache_configure(struct remote_cache *c, const struct config_chain *broker); // `c` may be NULL

bool remote_cache_review_due(struct remote_cache *c);
// Drops what is idle, and all files in log directories that are offline or short of space. Blocks.
void remote_cache_review(struct remote_cache *c);

enum remote_use {
    REMOTE_FETCH,    // a reader waits; subject to the fetch rate
    REMOTE_PREFETCH, // a reader will come; gives way to the other uses
    REMOTE_SEARCH,   // a search by time waits; counts towards the fetch rate but is not delayed by it
};

// Asks for the first chunk that ends after `offset` and may have a record of at least `timestamp`.
struct remote_query {
    const struct span *root; // the partition's manifest
    log_offset offset;
    log_offset bound;  // spans that begin at or after it are ignored
    time_ms timestamp; // INT64_MIN: any
    // Finds the largest timestamp from `offset` on instead. What lies wholly after `offset` goes into
    // remote_answer.largest; a chunk is returned only if `offset` cuts it and it may have a larger one.
    bool largest;
    enum remote_use use;
    struct partition *reader; // its watches are signaled when a download that it waits for ends; may be NULL
    uint64_t run_bytes;       // of a prefetch: how much the reader has read in sequence
};

enum remote_status {
    REMOTE_FOUND,   // `chunk` is set
    REMOTE_NONE,    // there is no such chunk
    REMOTE_LOADING, // a download is under way
    REMOTE_DELAYED, // no download may start now
    REMOTE_FAILED,  // the last download failed
};

struct remote_answer {
    enum remote_status status;
    struct cached_chunk *chunk; // give it back with remote_cache_release
    log_offset end;             // of the span that was found or is missing
    uint64_t bytes;             // of its batches
    int32_t retry_ms;           // REMOTE_DELAYED and REMOTE_FAILED: when to ask again
    time_ms largest;            // see remote_query
};

struct remote_answer remote_cache_find(struct remote_cache *c, const struct remote_query *q);
// Notes that a reader has taken `bytes` of the chunk, and whether it has `finished` with it. Returns how
// many bytes were read in sequence up to here, in this chunk and those before it.
uint64_t remote_cache_served(struct remote_cache *c, struct cached_chunk *chunk, size_t bytes, bool finished);
void remote_cache_discard(struct remote_cache *c, struct cached_chunk *chunk); // its file cannot be read
void remote_cache_release(struct cached_chunk *chunk);

// The cache's pool, for one request that reads the store by itself. NULL if too many do so already.
struct node_pool *remote_cache_borrow_pool(struct remote_cache *c);
void remote_cache_return_pool(struct remote_cache *c);

struct remote_cache_figures {
    int64_t bytes, limit_bytes; // of chunks, with those that are being downloaded
    int64_t table_bytes;        // memory of manifests and footers
    int64_t hits, misses;       // reads that got records; downloads of chunks that a reader had to wait for
    int64_t served_bytes, downloaded_bytes;
    int64_t errors; // failed downloads
};
// All zero if `c` is NULL.
struct remote_cache_figures remote_cache_figures(struct remote_cache *c);

int32_t remote_cache_fetch_wait_ms(struct remote_cache *c);  // remote.fetch.max.wait.ms
int64_t remote_cache_search_wait_ms(struct remote_cache *c); // remote.list.offsets.request.timeout.ms

#endif
