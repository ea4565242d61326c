// SPDX-License-Identifier: Apache-2.0
// The remote prefix of a tiered log: the log start and the leader epochs in front of its first segment.
//
// Everything else in this folder, and every file that Kafka reads, describes the local segments only, and
// plog_start_offset is the local start. The prefix is in a file of its own (format/remote_prefix.h), and the
// epoch queries of log.h include it. Losing that file loses no record: the store has the epochs too.
//
// A `lock` is as in log_prepare.h, or NULL. All calls that take a `msg` are slow.
#ifndef KRAFT_STORAGE_LOG_PREFIX_H
#define KRAFT_STORAGE_LOG_PREFIX_H

#include "core/base/mutex.h"
#include "storage/format/epoch_cache.h"
#include "storage/log/log.h"

// Reads the file, if there is one. The log need not be loaded. After an error it has no prefix.
int plog_prefix_open(struct partition_log *log, struct errmsg *msg);
// The saved log start; -1 none.
log_offset plog_prefix_start(const struct partition_log *log);
// Whether the records in front of the local start were left to the store on purpose.
bool plog_has_prefix(const struct partition_log *log);
// Initializes `out` with the epochs of the prefix and of the loaded log that begin below `end`.
void plog_epoch_history(const struct partition_log *log, log_offset end, struct epoch_cache *out);
// Saves the log start durably. It may be above or below the local start.
int plog_prefix_save_start(struct partition_log *log, log_offset log_start, struct mutex *lock,
                           struct errmsg *msg);
// Keeps a higher local start out of the directory's checkpoint until it is released. Neither uses the disk.
void plog_hold_start(struct partition_log *log);
void plog_release_start(struct partition_log *log);

// ---- local retention ------------------------------------------------------------------------------------
struct plog_local_retention {
    time_ms now;        // wall clock
    int64_t keep_ms;    // local.retention.ms; -1 no limit
    int64_t keep_bytes; // local.retention.bytes; -1 no limit
    log_offset bound;   // nothing at or above it goes
    log_offset damaged; // segments that begin below it go whatever their age; 0 none
    log_offset yielded; // the same, for segments whose room is needed
};
struct plog_local_expiry {
    log_offset below;    // the segments below this offset may go; the local start if there are none
    const char *rule;    // by which the last of them has expired; NULL if there are none
    bool flushed;        // they are on disk, and so is the producer snapshot at their end
    time_ms rests_until; // if the log is still idle: nothing expires before then
};
// Finds what has expired, and rolls the active segment if that has. An idle log stays idle if nothing has.
int plog_local_expire(struct partition_log *log, const struct plog_local_retention *rules, struct mutex *lock,
                      struct plog_local_expiry *out, struct errmsg *msg);
// The first offset of the segment that holds `offset`; 0 if the log is not loaded.
log_offset plog_segment_base_of(const struct partition_log *log, log_offset offset);
// Moves the local start up to `offset`, and keeps the epochs from `log_start` on. The segments go with the
// next retention step. If one of them is damaged, the epochs are in doubt and none is kept: get them from the
// store. With a NULL `lock` nothing is written before the next plog_prefix_save_start.
int plog_prefix_extend(struct partition_log *log, log_offset log_start, log_offset offset, struct mutex *lock,
                       struct errmsg *msg);
// The same without the move. The caller completes it with plog_advance_start, or leaves it at that.
int plog_prefix_prepare(struct partition_log *log, log_offset log_start, log_offset offset,
                        struct mutex *lock, struct errmsg *msg);
// Fills `out` with the producer state after the batches below `offset`. Under both of the owner's locks.
// ERR_CORRUPT: the snapshot to begin with is damaged.
int plog_prefix_producers_at(struct partition_log *log, log_offset offset, struct producer_states *out,
                             struct errmsg *msg);
// Takes `states` as the producer state at `offset`, which is the base of a segment other than the first.
// Rebuilds the state from there on, and syncs it. Call it before the local start moves up to `offset`, if
// damage below hides producers (log_damage.h). Under both of the owner's locks.
int plog_prefix_adopt_producers(struct partition_log *log, log_offset offset,
                                const struct producer_states *states, struct errmsg *msg);

// Moves the local start down to `offset`, because the store no longer has the records from there on. Those
// whose segments are gone become a damaged range (log_damage.h), which a patch can fill.
int plog_prefix_reclaim(struct partition_log *log, log_offset offset, struct errmsg *msg);
// Completes that: saves the new local start, and then ends the prefix at `offset`. Until then a crash may
// undo the move, but leaves the prefix that calls for it.
int plog_prefix_settle(struct partition_log *log, log_offset offset, struct mutex *lock, struct errmsg *msg);

// ---- starting in the middle of a partition --------------------------------------------------------------
// The state of a partition at one offset. The caller owns the memory.
struct plog_anchor {
    log_offset log_start;        // of the partition
    log_offset offset;           // what follows describes the batches below it
    struct epoch_cache epochs;   // from the log start on
    struct slice producers;      // a producer snapshot; empty: none
    struct slice recent_batches; // of those producers, for producer_batches_merge; empty: none
};
// Empties the log and lets it continue at the anchor. If that is interrupted, the log may be empty and
// without a prefix, which tells the caller to repeat it.
int plog_restart(struct partition_log *log, const struct plog_anchor *anchor, time_ms now,
                 struct errmsg *msg);
// Replaces the prefix's epochs by those of an anchor at or above the local start.
int plog_prefix_adopt(struct partition_log *log, const struct plog_anchor *anchor, struct mutex *lock,
                      struct errmsg *msg);
// Gives an empty log the prefix and the producers that `source`, which is loaded, has at its local start.
// `lock` is the source's.
int plog_restart_like(struct partition_log *log, struct partition_log *source, time_ms now,
                      struct mutex *lock, struct errmsg *msg);

// ---- for this folder ------------------------------------------------------------------------------------
// The prefix's epochs that begin below the local start, borrowed.
struct epoch_cache plog__prefix_epochs(const struct partition_log *log);
// Before the log is emptied and begins again at `offset`.
int plog__prefix_cut(struct partition_log *log, log_offset offset, struct errmsg *msg);
void plog__prefix_copy(struct partition_log *to, const struct partition_log *from);        // in memory
int plog__prefix_write(struct partition_log *log, struct mutex *lock, struct errmsg *msg); // if it changed
void plog__prefix_free(struct partition_log *log);

#endif
