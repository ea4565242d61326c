// SPDX-License-Identifier: Apache-2.0
// Compares a log with the head of its remote tier.
#include "core/replica_rules/tier/remote_fit.h"

enum remote_fit remote_fit_of(const struct local_log *log, const struct remote_head *head)
{
    bool is_empty = log->local_start == log->log_end;
    if (log->precedes_cut && log->log_start < log->local_start && head->end < log->local_start)
        return REMOTE_CUT_OFF;
    if (head->objects > 0 && is_empty && !log->has_prefix && log->log_start < log->log_end &&
        log->log_end <= head->end)
        return REMOTE_UNANCHORED;
    if (log->log_end < head->end)
        return REMOTE_BEHIND;
    bool comparable = head->last_epoch >= 0 && log->epoch >= 0 && log->log_start < head->end;
    return comparable && log->epoch != head->last_epoch ? REMOTE_DIVERGED : REMOTE_FITS;
}

// It would copy more than a segment, and more than it gives up by restarting. Records count as equally large.
static bool is_far_behind(const struct local_log *log, const struct remote_head *head)
{
    if (log->log_end <= head->start)
        return true;
    double missing =
        (double)head->bytes * (double)(head->end - log->log_end) / (double)(head->end - head->start);
    return log->local_start == log->log_end ||
           (missing > (double)log->segment_bytes && missing > (double)log->bytes);
}

enum remote_restart remote_restart_of(const struct local_log *log, const struct remote_head *head,
                                      bool in_sync)
{
    enum remote_fit fit = remote_fit_of(log, head);
    if (fit == REMOTE_UNANCHORED || fit == REMOTE_CUT_OFF)
        return REMOTE_RESTART_REQUIRED;
    if (head->objects == 0)
        return REMOTE_RESTART_NO;
    // Producers wait for an in-sync replica, so it never waits for the store if its leader can serve it.
    bool preferred = fit == REMOTE_DIVERGED || (fit == REMOTE_BEHIND && !in_sync && is_far_behind(log, head));
    return preferred ? REMOTE_RESTART_PREFERRED : REMOTE_RESTART_NO;
}
