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
#include "storage/format/checksums.h"
#include "storage/format/sparse_index.h"
#include "storage/vfs.h"

#define SEGMENT_BLOCK_BYTES 4096U // what a disk loses or misdirects at a time

#define SEGMENT_TIME_UNKNOWN (-2) // not read from the disk yet

// A part of a segment that holds no usable batch. It has no bytes where the segment was cut short or the
// segments behind it are missing.
struct damaged_range {
    uint64_t pos, end;    // the bytes [pos, end)
    log_offset from, to;  // the offsets [from, to)
    log_offset undecided; // transactions from this offset on may have ended in the range, and no transaction
                          // index says so; -1 if the indexes include the range's batches
    bool skipped;         // producer state or a snapshot was built without them
    bool has_all_bytes;   // they are bad, but no file was found short or missing, so a gap behind them is no
                          // loss
};

// Stands in for a segment's files while compaction renames them. Its indexes stay in memory meanwhile.
struct segment_pin {
    struct vfs_file *file;           // the .log
    const struct txn_index *aborted; // contents of the .txnindex
};

// The side files of a segment, as bits.
enum segment_side {
    SIDE_INDEX = 1,
    SIDE_TIMEINDEX = 2,
    SIDE_TXNINDEX = 4,
    SIDE_SNAPSHOTS = 8,
    SIDES_ALL = 15
};

struct segment {
    log_offset base;         // first offset that it may hold
    log_offset epoch_limit;  // the log's: the leader epochs of batches below it prove nothing
    uint64_t size;           // bytes of the .log that count
    uint64_t synced;         // of them on disk
    time_ms created;         // wall clock when it was begun (modification time of the file after a restart)
    time_ms written;         // when its last record reached the partition; the file's modification time
    time_ms first_timestamp; // largest timestamp of its first batch; SEGMENT_TIME_UNKNOWN
    time_ms max_timestamp;   // closed segment: largest timestamp, -1 none, SEGMENT_TIME_UNKNOWN
    struct file_slot file;   // of the .log
    struct sparse_index *index; // in memory, or NULL
    bool offsets_loaded;        // `index` has the offset index
    bool times_loaded;          // `index` has the time index
    bool index_read;            // the offset index is that of the file
    bool index_partial;         // it was rebuilt without the damaged batches, and is not written
    bool cut_unsynced;          // was cut since the last sync
    uint8_t sides_unsynced;     // enum segment_side: files that were written and not synced
    uint8_t sides_marked;       // the same before plog_flush_mark, while the file system is being synced
    bool size_unproven;         // it was loaded as a closed one, and `checksums` did not have its size
    bool has_aborted;           // there is a .txnindex, or there should be
    bool aborted_lost;          // it cannot be rebuilt, because the segment is damaged
    uint8_t checksums_known;    // a bit for each enum layout_kind
    uint32_t checksums[LAYOUT_KINDS]; // what its index files must have (log_checksums.h)

    struct txn_index *aborted; // closed segment: its .txnindex in memory, or NULL
    uint32_t aborted_checksum; // of the file that `aborted` is from
    int load_error;            // of plog_load_index, until a read has reported it
    uint64_t index_used;       // the log's index_clock at the last use of its indexes

    const struct segment_pin *pin; // NULL except during a swap

    // Known damage, in file order (log_damaged_ranges.h); NULL if there never was any.
    struct damaged_range *damaged_ranges;
    unsigned damaged_ranges_count;  // of them
    const struct plog_patch *patch; // being written for one of them; whatever outdates it clears this
};

// Where a segment lives: enough to open its files.
struct segment_place {
    struct vfs *fs;
    struct file_cache *files;
    char dir[LAYOUT_PATH_BYTES]; // partition directory
};
// `files` may be NULL for a caller that opens no segment.
struct segment_place segment_place_of(struct vfs *fs, struct file_cache *files, const char *dir);

struct segment *segment_new(log_offset base);
void segment_free(struct segment *s, struct file_cache *files); // closes its file
struct sparse_index *segment_index_make(struct segment *s);     // an empty one in memory, marked as loaded
void segment_index_drop(struct segment *s);                     // frees the memory
void segment_aborted_drop(struct segment *s);
// Only its base, epoch limit, size and checksums. Never assign a whole segment: other threads change its file
// slot.
struct segment segment_describe(const struct segment *s);
// A copy for use without the log's lock: sizes, checksums and damaged ranges, but no index. It shares the
// open file, because a second handle would refill the page cache behind that one's trust (file_trust.h).
void segment_copy_init(struct segment *copy, struct segment *s, struct file_cache *files);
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
// Reads index files of a closed segment. ERR_NOTFOUND, ERR_CORRUPT: must be rebuilt.
int segment_load_offsets(struct segment *s, const struct segment_place *at, struct errmsg *msg);
int segment_load_times(struct segment *s, const struct segment_place *at, struct errmsg *msg);
// Overwrites one index file in place, so that a crash leaves its old entries (not synced). No lock.
int segment_write_file(const struct segment_place *at, log_offset base, enum layout_kind kind,
                       struct slice bytes, struct errmsg *msg);
// Writes both index files from memory (not synced).
int segment_write_indexes(struct segment *s, const struct segment_place *at, struct errmsg *msg);
// Verifies the batches outside the damaged ranges and makes the index anew (not written). `interval`:
// index.interval.bytes. On an error, which any other damage is, none is in memory.
int segment_rebuild_index(struct segment *s, const struct segment_place *at, int64_t interval,
                          struct errmsg *msg);
// Verifies the last extent: sets bytes_since, max_timestamp and gives the next offset (base if empty).
// ERR_CORRUPT if it has damage that is not recorded yet.
int segment_scan_tail(struct segment *s, const struct segment_place *at, log_offset *next,
                      struct errmsg *msg);
// The time that segment.ms counts from, where the walk to the end did not pass the first batch. One that
// cannot be read leaves it unknown.
void segment_read_first(struct segment *s, const struct segment_place *at);
int segment_remove_files(log_offset base, const struct segment_place *at, enum layout_state state,
                         bool snapshot);
// Gives one file another state suffix. ERR_NOTFOUND: it does not exist.
int segment_rename_file(log_offset base, const struct segment_place *at, enum layout_kind kind,
                        enum layout_state from, enum layout_state to, struct errmsg *msg);
int segment_sync_names(const struct segment_place *at, struct errmsg *msg); // syncs the directory

static inline unsigned segment_unsynced_sides(const struct segment *s)
{
    return s->sides_unsynced | s->sides_marked;
}

#endif
