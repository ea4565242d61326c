// SPDX-License-Identifier: Apache-2.0
// What tiered storage needs of a log: how much waits for its upload, and a closed segment with its state.
#ifndef KRAFT_STORAGE_LOG_EXPORT_H
#define KRAFT_STORAGE_LOG_EXPORT_H

#include "core/base/mutex.h"
#include "storage/format/txn_index.h"
#include "storage/log/log.h"
#include "storage/log/segment_reader.h"

// When a closed segment is due: at this age, or with this many bytes after it. -1: never for that reason.
struct plog_copy_lag {
    int64_t ms, bytes;
};
#define PLOG_NOT_DUE INT64_MAX

// The log from one offset on. A segment that holds the offset counts whole.
struct plog_backlog {
    int64_t bytes;        // in closed segments
    int64_t segments;     // closed ones
    log_offset first_end; // of the first of them; -1 none
    int64_t first_bytes;  // of that one
    time_ms due_since;    // when that one became due; PLOG_NOT_DUE
    time_ms active_since; // when the active segment was begun; -1 if it has nothing from the offset on
};
// Uses no disk. A log that is not loaded has no backlog.
struct plog_backlog plog_backlog_of(const struct partition_log *log, log_offset from,
                                    struct plog_copy_lag lag, time_ms now);

// A closed segment, usable without any lock. It must not be moved.
struct plog_export {
    log_offset from, end;         // the offsets to copy
    struct segment_reader reader; // its file bypasses the page cache unless it is in it
    struct epoch_cache epochs;    // those that begin below `end`
    struct txn_index aborted;     // the transactions that overlap the offsets
    struct slice producers;       // the snapshot at `end`
    struct slice recent_batches;  // that precede those in the snapshot; empty: none
};
// Exports the closed segment that holds `from`, whose end the caller knows to be stable. `lock` is as in
// log_prepare.h. ERR_CORRUPT: those offsets have known damage. Slow.
int plog_export_open(struct partition_log *log, log_offset from, struct mutex *lock, struct plog_export *out,
                     struct errmsg *msg);
// The next verified batch that reaches `from`, and its position in the file. ERR_NOTFOUND after the last one.
// ERR_CORRUPT: damage. No lock.
int plog_export_next(struct plog_export *x, struct slice *batch, uint64_t *pos, struct errmsg *msg);
void plog_export_close(struct plog_export *x); // also after a failed open; no lock

#endif
