// SPDX-License-Identifier: Apache-2.0
// Retention of a replicated log, whose owner does not trust its own clock or leaves the decision to a leader.
#ifndef KRAFT_STORAGE_LOG_RETAIN_H
#define KRAFT_STORAGE_LOG_RETAIN_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

struct plog_retention {
    time_ms now;               // wall clock, for a segment that is begun
    time_ms expiry_time;       // retention.ms counts back from here
    log_offset high_watermark; // nothing at or above it goes
    bool only_below_start;     // ignore retention.ms and retention.bytes; the log start does not move
    time_ms *kept_for;         // may be NULL; takes the time of the segment at which retention.ms has stopped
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
