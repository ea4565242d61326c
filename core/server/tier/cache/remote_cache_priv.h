// SPDX-License-Identifier: Apache-2.0
// The state of the remote read cache, shared by its files only.
#ifndef KRAFT_SERVER_REMOTE_CACHE_PRIV_H
#define KRAFT_SERVER_REMOTE_CACHE_PRIV_H

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/scheduler/throttle.h"

// QUEUED -> LOADING -> READY or FAILED. Only the last two are evicted.
enum entry_state { ENTRY_QUEUED, ENTRY_LOADING, ENTRY_READY, ENTRY_FAILED };

// One span in the cache. `span` is constant, and so are `table` and `chunk` once it is READY.
struct cache_entry {
    atomic_uint refs; // the cache, readers, and the downloads of its chunks
    enum entry_state state;
    struct list_node age_link;   // in a list of its shelf, or in the cache's `garbage`
    struct list_node queue_link; // while QUEUED
    struct span span;
    struct remote_head *head;   // that a manifest's span points to; mem_alloc
    struct span_table table;    // unless it is a chunk
    struct cached_chunk chunk;  // if it is one
    struct cache_entry *parent; // of a chunk, until it is loaded; one reference
    struct partition **readers; // to wake at the end of the download; one reference each
    uint32_t readers_count;
    log_offset segment_base; // of a chunk
    int dir;                 // log directory of the chunk's file; -1 none
    bool in_memory;          // the chunk counts towards the cache's memory_bytes
    bool passed;             // it is in that list
    bool ahead;              // prefetched, and not asked for yet
    uint64_t charge;         // what it counts towards its limit
    uint64_t run_bytes;      // see remote_cache_served
    mono_us used;            // when it was last asked for
    mono_us keep_until;      // it is held until then; FAILED: not downloaded again
};

// The chunks, or the tables. The lists begin with the least recently used.
struct shelf {
    struct list held;   // being downloaded, or about to be used
    struct list loose;  // READY, and the first to be evicted
    struct list passed; // like `loose`, but a scan has left them behind or they take memory
    uint64_t charge;    // of all three
    uint64_t passed_charge;
};

struct remote_cache {
    struct remote_cache_opts opts;
    struct node_pool *pool;
    struct throttle rate;                         // remote.log.manager.fetch.max.bytes.per.second
    struct mutex naming;                          // see cache_file_on_disk; never held with `lock`
    _Atomic int32_t fetch_wait_ms;                // remote.fetch.max.wait.ms
    _Atomic int64_t search_wait_ms;               // remote.list.offsets.request.timeout.ms
    atomic_int borrowers;                         // of the pool
    struct log_limit damage_lines, failure_lines; // every missing span fails again each second
    uint32_t chunks_max;                          // each holds a descriptor

    struct mutex lock; // guards the rest, and the entries
    struct hmap entries;
    struct shelf chunks, tables;
    struct list garbage;          // evicted; freed on a pool, because closing a file takes time
    struct list urgent, prefetch; // queues of downloads
    uint32_t threads;             // most workers
    uint32_t workers;             // running
    uint32_t prefetching;         // of them, on a prefetch
    uint32_t tables_pending;      // queued or loading
    uint64_t limit;               // kraft.remote.cache.bytes
    uint64_t ahead_charge;        // of chunks that are `ahead`
    uint64_t memory_bytes;        // of chunks that a scan has prefetched, or that found no room on a disk
    mono_us no_prefetch_until;    // because a reader was delayed
    mono_us no_disk_until;        // no log directory had room for the last chunk
    struct remote_cache_figures figures;
};

// How a download ended.
struct download_result {
    int err;   // 0, or why the entry has FAILED
    bool drop; // it succeeded, but there was no room to keep it
    int dir;   // see cache_entry
};

// remote_cache.c
void remote_cache__unref(struct cache_entry *e);
void remote_cache__free_garbage(struct remote_cache *c); // without the lock
// Takes the next download for a worker, or returns NULL and counts the worker as ended.
struct cache_entry *remote_cache__next(struct remote_cache *c, bool *prefetch);
// Reserves memory for a chunk that found no room on a disk. False: there is none either.
bool remote_cache__keep_in_memory(struct remote_cache *c, struct cache_entry *e);
// Publishes the entry and wakes its readers.
void remote_cache__finish(struct remote_cache *c, struct cache_entry *e, bool prefetch,
                          struct download_result result);

// remote_download.c
void remote_download__start_worker(struct remote_cache *c);
// Free bytes of a log directory beyond what the cache leaves to the logs; negative if it has too few
// or is NULL.
int64_t remote_download__spare_bytes(struct log_dir *dir);

#endif
