// SPDX-License-Identifier: Apache-2.0
// Retention of a replicated log, whose owner does not trust its own clock or leaves the decision to a leader.
#ifndef KRAFT_STORAGE_LOG_RETAIN_H
#define KRAFT_STORAGE_LOG_RETAIN_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

// In the order in which they apply.
enum retention_rule { RETENTION_BY_START, RETENTION_BY_TIME, RETENTION_BY_SIZE, RETENTION_RULES };

// The adjacent segments that one rule takes.
struct plog_expired {
    unsigned count; // 0: none, and the other fields mean nothing
    log_offset from, to;
    uint64_t bytes;
    time_ms newest;  // of the records in the last one; only for that rule
    time_ms written; // when the last one was begun, or last written if the log was loaded since
};

// A segment expires *prematurely* if it had expired on arrival, or if only a jump of the clock makes it old.
struct plog_premature {
    time_ms jumped_to;   // segments that were written before this time
    time_ms unjumped;    // are judged by this one; both 0 without a jump
    log_offset limit;    // such segments go only up to here
    log_offset held_to;  // out: where those end that the limit holds back; 0 none
    bool has_chosen_any; // out
};

struct plog_retention {
    time_ms now;               // wall clock, for a segment that is begun
    time_ms expiry_time;       // retention.ms counts back from here
    log_offset high_watermark; // nothing at or above it goes
    bool only_below_start;     // ignore retention.ms and retention.bytes; the log start does not move
    time_ms *kept_for;         // may be NULL; takes the time of the segment at which retention.ms has stopped
    struct plog_expired *expired;     // may be NULL; zeros for each rule, which take what is chosen
    struct plog_premature *premature; // may be NULL
};

// Retention by start offset, time and size, in two steps that release `lock` for the disk, as in
// log_prepare.h. The caller holds the I/O lock over both, and adopts the new log start between them.
//
// Picks the `*chosen` oldest segments, rolls if the active one is among them, and moves the log start past
// them. Appends are held during the roll only.
int plog_retain_begin(struct partition_log *log, const struct plog_retention *rules, struct mutex *lock,
                      unsigned *chosen, struct errmsg *msg);
// Renames their files and takes them out of the log. Appends go on meanwhile. `count` is above 0.
int plog_retain_finish(struct partition_log *log, unsigned count, struct mutex *lock,
                       struct plog_pending_deletion *out, struct errmsg *msg);

#endif
