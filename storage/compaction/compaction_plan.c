// SPDX-License-Identifier: Apache-2.0
// When a log is due for compaction, and which of its segments a pass may touch.
#include "core/base/mem.h"
#include "storage/compaction/compaction_impl.h"
#include "storage/log/log_age.h"
#include "storage/log/log_damage.h"

log_offset compaction_clean_offset(const struct partition_log *log)
{
    return plog__load(&log->clean_offset);
}

const char *compaction_failure(const struct partition_log *log)
{
    const struct compaction_failure *f = log->loaded ? log->loaded->compaction_failure : NULL;
    return f && log->config->cleanup_compact ? f->reason.text : NULL;
}

static bool waits_for_retry(const struct compaction_failure *f, time_ms now)
{
    return f && now < f->retry_at && now >= f->retry_at - f->wait_ms; // not if the clock was set back
}

// Index of the first segment that is active, not yet stable, or dirty and within min.compaction.lag.ms.
static unsigned first_uncleanable(struct partition_log *log, unsigned dirty, const struct compaction_plan *p)
{
    unsigned limit = plog__segment_index(log, plog_last_stable(log, p->high_watermark));
    int64_t lag = log->config->min_compaction_lag_ms;
    for (unsigned i = dirty; lag > 0 && i < limit; i++)
        if (plog__age_from(log, i, p->now, p->now, NULL) > p->now - lag)
            return i;
    return limit;
}

// Whether one of the segments [from, to) starts with a batch older than max.compaction.lag.ms.
static bool is_overdue(struct partition_log *log, unsigned from, unsigned to, time_ms now)
{
    time_ms deadline = now - log->config->max_compaction_lag_ms;
    if (deadline <= 0)
        return false;
    struct segment_place at = plog__place(log);
    for (unsigned i = from; i < to; i++) {
        struct segment *s = log->loaded->segments[i];
        segment_read_first(s, &at);
        if ((s->first_timestamp < 0 || s->first_timestamp > now ? s->created : s->first_timestamp) < deadline)
            return true;
    }
    return false;
}

bool compaction_is_due(struct partition_log *log, time_ms now, log_offset high_watermark,
                       struct compaction_plan *out)
{
    struct log_loaded *l = log->loaded;
    *out = (struct compaction_plan){.now = now, .high_watermark = high_watermark};
    if (!log->config->cleanup_compact || !l || l->count == 0 || l->compaction || plog_is_damaged(log) ||
        waits_for_retry(l->compaction_failure, now) || log_dir_is_offline(log->dir))
        return false;
    log_offset clean = compaction_clean_offset(log), start = plog_start_offset(log);
    out->first_dirty = clean > start ? clean : start;
    unsigned dirty = plog__segment_index(log, out->first_dirty);
    unsigned limit = first_uncleanable(log, dirty, out);
    out->first_uncleanable = l->segments[limit]->base;
    uint64_t all_bytes = 0, dirty_bytes = 0;
    for (unsigned i = 0; i < limit; i++) {
        if (l->segments[i]->patch) // of damage that has been trimmed since; it may still replace the file
            return false;
        all_bytes += l->segments[i]->size;
        dirty_bytes += i >= dirty ? l->segments[i]->size : 0;
    }
    if (dirty_bytes == 0) { // retention or a truncation may have removed what a pass failed on
        mem_free(l->compaction_failure);
        l->compaction_failure = NULL;
        return false;
    }
    out->dirty_ratio = (double)dirty_bytes / (double)all_bytes;
    // A failed pass may have lowered the ratio, and is completed all the same.
    return out->dirty_ratio > log->config->min_cleanable_ratio || l->compaction_failure ||
           is_overdue(log, dirty, limit, now);
}
