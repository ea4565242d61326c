// SPDX-License-Identifier: Apache-2.0
// One segment of a log: its file, what is known of it, and its indexes when they are in memory.
//
// The active segment's index is always in memory and its files are written at roll and close; a closed
// segment's is read when it is looked up. Under the log's lock.
#ifndef KRAFT_STORAGE_SEGMENT_H
#define KRAFT_STORAGE_SEGMENT_H

#include "core/base/err.h"
#include "core/base/types.h"
#include "storage/file_cache.h"
#include "storage/layout.h"
#include "storage/format/batch_scan.h"
#include "storage/format/checksums.h"
#include "storage/format/sparse_index.h"
#include "storage/vfs.h"

#define SEGMENT_TIME_UNKNOWN (-2) // not read from the disk yet

// Stands in for a segment's files while compaction renames them. Its indexes stay in memory meanwhile.
struct segment_pin {
    struct vfs_file *file;           // the .log
    const struct txn_index *aborted; // contents of the .txnindex
};

struct segment {
    log_offset base;         // first offset that it may hold
    uint64_t size;           // bytes of the .log that count
    uint64_t synced;         // of them on disk
    time_ms created;         // wall clock when it was begun (modification time of the file after a restart)
    time_ms first_timestamp; // largest timestamp of its first batch; SEGMENT_TIME_UNKNOWN
    time_ms max_timestamp;   // closed segment: largest timestamp, -1 none, SEGMENT_TIME_UNKNOWN
    struct file_slot file;   // of the .log
    struct sparse_index *index;       // in memory, or NULL
    bool offsets_loaded;              // `index` has the offset index
    bool times_loaded;                // `index` has the time index
    bool index_read;                  // the offset index is that of the file
    bool cut_unsynced;                // was cut since the last sync
    bool index_unsynced;              // index files were written and not synced
    bool has_aborted;                 // there is a .txnindex, or there should be
    bool aborted_lost;                // it cannot be rebuilt, because the segment is damaged
    uint8_t checksums_known;          // a bit for each enum layout_kind
    uint32_t checksums[LAYOUT_KINDS]; // what its index files must have (log_checksums.h)

    struct txn_index *aborted; // closed segment: its .txnindex in memory, or NULL
    uint32_t aborted_checksum; // of the file that `aborted` is from
    int load_error;            // of plog_load_index, until a read has reported it
    uint64_t index_used;       // the log's index_clock at the last use of its indexes

    const struct segment_pin *pin; // NULL except during a swap

    struct batch_hole *holes;       // known damage, in file order (log_holes.h); NULL if there never was any
    unsigned holes_count;           // of them
    const struct plog_patch *patch; // being written for one of them; whatever outdates it clears this
};

// Where a segment lives: enough to open its files.
struct segment_place {
    struct vfs *fs;
    struct file_cache *files;
    const char *dir; // partition directory
};

struct segment *segment_new(log_offset base);
void segment_free(struct segment *s, struct file_cache *files); // closes its file
struct sparse_index *segment_index_make(struct segment *s);     // an empty one in memory, marked as loaded
void segment_index_drop(struct segment *s);                     // frees the memory
void segment_aborted_drop(struct segment *s);
// A copy for use without the log's lock: sizes, checksums and holes, but no open file and no index.
void segment_copy_init(struct segment *copy, const struct segment *s);
void segment_copy_fini(struct segment *copy, struct file_cache *files);

static inline int64_t segment_checksum(const struct segment *s, enum layout_kind kind)
{
    return s->checksums_known >> kind & 1 ? (int64_t)s->checksums[kind] : CHECKSUM_UNKNOWN;
}
static inline void segment_set_checksum(struct segment *s, enum layout_kind kind, uint32_t crc)
{
    s->checksums_known |= (uint8_t)(1U << kind);
    s->checksums[kind] = crc;
}

// The aborted transactions of a closed segment if they are in memory and current; else NULL.
static inline const struct txn_index *segment_cached_aborted(const struct segment *s)
{
    if (s->pin)
        return s->pin->aborted;
    return segment_checksum(s, LAYOUT_TXNINDEX) == s->aborted_checksum ? s->aborted : NULL;
}

// The .log, counted.
int segment_open(struct segment *s, const struct segment_place *at, int flags, struct vfs_file **out,
                 struct errmsg *msg);
// batch_scan_init from `pos` to the segment's end, skipping its holes.
void segment_scan_init(struct batch_scan *scan, const struct segment *s, struct vfs_file *file, uint64_t pos,
                       uint8_t *buf, size_t cap);
// Reads index files of a closed segment. ERR_NOTFOUND, ERR_CORRUPT: must be rebuilt.
int segment_load_offsets(struct segment *s, const struct segment_place *at, struct errmsg *msg);
int segment_load_times(struct segment *s, const struct segment_place *at, struct errmsg *msg);
// Overwrites one index file (not synced). No lock.
int segment_write_file(const struct segment_place *at, log_offset base, enum layout_kind kind,
                       struct slice bytes, struct errmsg *msg);
// Writes both index files from memory (not synced).
int segment_write_indexes(struct segment *s, const struct segment_place *at, struct errmsg *msg);
// Reads the batches of the file and makes the index anew (not written). `interval`: index.interval.bytes. On
// an error none is in memory.
int segment_rebuild_index(struct segment *s, const struct segment_place *at, int64_t interval,
                          struct errmsg *msg);
// Walks from the last offset entry to the end: sets bytes_since, max_timestamp and gives the next offset
// (base if empty). ERR_CORRUPT where the tail is not whole batches.
int segment_scan_tail(struct segment *s, const struct segment_place *at, log_offset *next,
                      struct errmsg *msg);
// The time that segment.ms counts from, where the walk to the end did not pass the first batch. One that
// cannot be read leaves it unknown.
void segment_read_first(struct segment *s, const struct segment_place *at);
// First batch at or after the index entry whose last offset is >= offset: its position, and its base offset.
// At the end of the segment: position = size, *batch_base = -1. nowait: ERR_BUSY with *pos, *len the bytes to
// bring in.
int segment_find(struct segment *s, struct vfs_file *file, log_offset offset, bool nowait, uint64_t *pos,
                 log_offset *batch_base);
int segment_remove_files(log_offset base, const struct segment_place *at, enum layout_state state,
                         bool snapshot);
// Gives one file another state suffix. ERR_NOTFOUND: it does not exist.
int segment_rename_file(log_offset base, const struct segment_place *at, enum layout_kind kind,
                        enum layout_state from, enum layout_state to, struct errmsg *msg);
int segment_sync_names(const struct segment_place *at, struct errmsg *msg); // syncs the directory

#endif
