// SPDX-License-Identifier: Apache-2.0
// A patch under way, shared by log_patch.c, log_mend.c, log_give_up.c and log_rewrite.c.
#ifndef KRAFT_STORAGE_LOG_PATCH_IMPL_H
#define KRAFT_STORAGE_LOG_PATCH_IMPL_H

#include "storage/log/log_damaged_ranges.h"
#include "storage/repair/log_patch.h"

#define HELD_BYTES_MAX (16U << 20) // of batches in memory; more go to the new file

struct plog_patch {
    struct plog_owner owner;
    struct log_dir *log_dir;
    time_ms now;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES]; // of the partition; of the new file
    log_offset segment;                                   // base offset of the one with the damage
    uint64_t size;                                        // its bytes
    struct damaged_range *damaged_ranges, *damage;        // a copy of its damaged ranges; the one to fill
    unsigned damaged_ranges_count;
    struct vfs_file *old;                  // its file; NULL if that is gone
    bool separate;                         // the batches become a segment behind it
    bool sparse;                           // the log is compacted, so offsets may be missing
    bool guessed;                          // mending has taken a batch that the bad bytes do not identify
    bool may_end_in_gap;                   // no lost bytes lie behind those of `damage`
    bool as_written;                       // compaction has not changed this log yet
    bool has_aborted;                      // the segment may have abort markers
    bool gives_up;                         // some of the batches stand in for records that are given up
    int64_t segment_bytes, index_interval; // of the log's configuration
    log_offset log_start, epoch_limit;
    struct epoch_cache history; // a copy of the log's

    uint8_t *held;                // the batches, until there is a new file
    size_t image_bytes;           // above 0 when mending: `held` is a copy of this much of `damage`
    bool mended;                  // a batch of that copy was replaced
    struct vfs_file *file;        // the new one; NULL as long as the patch may be written in place
    log_offset base;              // of the new segment
    uint64_t start, written;      // position of the batches in it; their bytes
    bool at_limit;                // the next batch would take it past 2 GiB or 2^31 offsets
    uint64_t unsynced;            // bytes
    log_offset next;              // behind the last batch
    leader_epoch epoch, epoch_to; // of that batch; of the first one behind `damage`
    struct epoch_cache epochs;    // of the batches
    bool has_producers, has_transactions;
    bool lacks_records; // the source has compacted the range
    bool displaces;     // a good batch in `damage` differs from what the source has in its place
    uint8_t *remains;   // the start of `damage`, for that comparison; NULL before it
    size_t remains_bytes;
    log_offset purged_below; // the batches may lack tombstones and markers below this offset
};

static inline uint64_t damaged_bytes(const struct plog_patch *p)
{
    return p->damage->end - p->damage->pos;
}

// ---- log_patch.c
// The segment, or NULL if the patch is outdated. Under `lock`.
struct segment *plog_patch__segment(const struct plog_patch *p);
void plog_patch__free(struct plog_patch *p);
// Reads the old segment. Blocks that cannot be read become zeros. False: one of them is not in a damaged
// range.
bool plog_patch__read_old(const struct plog_patch *p, uint8_t *buf, size_t len, uint64_t pos);
// The damaged bytes up to HELD_BYTES_MAX, by mem_alloc. There must be some.
uint8_t *plog_patch__read_damage(const struct plog_patch *p, size_t *len);
// Records the old segment's damage, so that the next patch knows it. Returns ERR_CANCELED.
int plog_patch__more_damage(const struct plog_patch *p, struct errmsg *msg);
// Whether the batch can come next in the patch; the errors are those of plog_patch_add.
int plog_patch__check(const struct plog_patch *p, const uint8_t *b, struct errmsg *msg);
bool plog_patch__fits_history(const struct plog_patch *p, const uint8_t *b);
void plog_patch__accept(struct plog_patch *p, const uint8_t *b);

// ---- log_rewrite.c
// Moves the batches that are held in memory to a new file.
int plog_patch__open_new(struct plog_patch *p, size_t held_bytes, struct errmsg *msg);
int plog_patch__write_new(struct plog_patch *p, const uint8_t *bytes, size_t len, uint64_t pos,
                          struct errmsg *msg);
// Takes the steps that log_rewrite.c lists, and frees the patch.
int plog_patch__rewrite(struct plog_patch *p, struct errmsg *msg);

#endif
