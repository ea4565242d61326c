// SPDX-License-Identifier: Apache-2.0
// Log compaction: one pass over a log, in steps that run beside appends and reads.
//
// A pass maps each key of the dirty segments to its latest offset, then copies what survives of all segments
// up to there into new ones, and swaps each new segment for the old ones it was made from.
//
// The pass takes the owner's locks itself. It does no I/O of its own under `lock`, and holds `io_lock` while
// it changes file names. The owner must hold `io_lock` to flush, truncate, apply retention or take the log
// away. A truncation, a change of cleanup.policy or the removal of the log cancels the pass; retention skips
// the log until the pass has ended.
#ifndef KRAFT_STORAGE_COMPACTION_H
#define KRAFT_STORAGE_COMPACTION_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

struct compaction;

// What a pass would work on.
struct compaction_plan {
    time_ms now;                  // wall clock that lags and delete horizons are judged by
    log_offset high_watermark;    // the batch that ends here stays, so that consumers reach the end
    log_offset first_dirty;       // the log is compacted below this offset
    log_offset first_uncleanable; // base offset of the first segment that must be left alone
    bool keep_expired;            // purge no tombstone or marker (log_purge.h); for the owner to set
    double dirty_ratio;           // share of the bytes below that segment which are dirty
};
// Whether a pass is due by the log's configuration. False for a log that is not loaded, is being compacted
// or waits for a retry. Under the owner's lock.
bool compaction_is_due(struct partition_log *log, time_ms now, log_offset high_watermark,
                       struct compaction_plan *out);
// The log is compacted below this offset (cleaner-offset-checkpoint); 0 if it never was. No lock.
log_offset compaction_clean_offset(const struct partition_log *log);
// Why the last pass failed; NULL if it did not. Valid while the owner's lock is held.
const char *compaction_failure(const struct partition_log *log);

struct compaction_options {
    struct mutex *io_lock, *lock;     // the owner's, in locking order; they outlive the pass
    struct partition_log *const *log; // the owner's pointer to the log; may change under both locks
    uint64_t map_bytes;               // limit of the offset map
    double map_load_factor;           // how full it may get
    size_t buffer_bytes;              // size of reads and writes
    uint64_t seed;                    // of the key hashes
    int64_t retry_ms;                 // wait after a failure; doubles with each further one
    // Sees a step's `replaced` under both locks, so before the log can be taken away. May be NULL.
    void (*swapped)(void *data, const struct plog_pending_deletion *replaced);
    void *data;
};
// Starts the pass that compaction_is_due has planned, without giving up the owner's lock in between.
struct compaction *compaction_begin(const struct compaction_plan *plan, const struct compaction_options *o);

struct compaction_step {
    uint64_t io_bytes;                     // read and written by the step
    struct plog_pending_deletion replaced; // old segments, which the caller removes if count > 0
};
// Works until about `io_bytes` are read and written, or a segment was swapped. No lock; slow.
//   ERR_AGAIN     call again
//   0             the pass is complete
//   ERR_CANCELED  see above
//   other         the log cannot be compacted now. It is intact; only a failed flush or a failure in the
//                 middle of a swap takes its directory offline
int compaction_step(struct compaction *c, uint64_t io_bytes, struct compaction_step *out, struct errmsg *msg);

struct compaction_stats {
    log_offset clean_offset;  // how far the offset map reached
    uint64_t keys;            // in the map
    uint64_t bytes_before;    // of the segments that were processed
    uint64_t bytes_after;     // of what is left of them
    uint64_t keyless_records; // dropped from the dirty part because they have no key
};
// Ends the pass at any point, removes its unfinished files and frees it. No lock; slow.
struct compaction_stats compaction_end(struct compaction *c, time_ms now);

#endif
