// SPDX-License-Identifier: Apache-2.0
// Retention of a replicated log, whose owner does not trust its own clock or leaves the decision to a leader.
#ifndef KRAFT_STORAGE_LOG_RETAIN_H
#define KRAFT_STORAGE_LOG_RETAIN_H

#include "storage/log/log.h"

struct plog_retention {
    time_ms now;               // wall clock, for a segment that is begun
    time_ms expiry_time;       // retention.ms counts back from here
    log_offset high_watermark; // nothing at or above it goes
    bool only_below_start;     // ignore retention.ms and retention.bytes; the log start does not move
};
// As plog_retain.
int plog_retain_by(struct partition_log *log, const struct plog_retention *rules, struct plog_doomed *out,
                   struct errmsg *msg);

#endif
