// SPDX-License-Identifier: Apache-2.0
// Tells offset gaps that compaction left between segments from segments whose end was lost in a crash.
//
// Appends leave no gap between segments, and compaction only touches flushed ones. So a log that may have
// gaps records a recovery point, the gap limit, in LOG_GAP_LIMIT_NAME: a gap in front of a segment that
// starts above the limit is damage.
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

// The one gap that an append does leave: a batch too far ahead for the 31-bit offsets of an index starts a
// segment of its own. The segment before is synced first.
#define WIDE_GAP_OFFSETS (INT32_MAX / 2)

int plog__gap_limit_write(const struct partition_log *log, log_offset limit, bool durable, struct errmsg *msg)
{
    return plog__write_limit(log, LOG_GAP_LIMIT_NAME, limit, durable, msg);
}

bool plog__may_be_compacted(const struct partition_log *log)
{
    return log->loaded->gap_limit >= 0 || plog__load(&log->clean_offset) > 0 || log->config->cleanup_compact;
}

bool plog__needs_gap_limit(const struct partition_log *log, log_offset next, const uint8_t *batch)
{
    return log->loaded->gap_limit < 0 &&
           (batch_base_offset(batch) > next || batch_count(batch) <= batch_last_offset_delta(batch));
}

int plog__gaps_before_append(struct partition_log *log, const struct slice *batches, unsigned count,
                             struct mutex *lock, struct errmsg *msg)
{
    log_offset next = plog_end_offset(log), limit = plog_recovery_point(log);
    unsigned i = 0;
    for (; i < count && !plog__needs_gap_limit(log, next, batches[i].data); i++)
        next = batch_next_offset(batches[i].data);
    if (i == count)
        return 0;
    plog__release(log, lock);
    int rc = plog__gap_limit_write(log, limit, false, msg);
    plog__reacquire(log, lock);
    if (rc == 0)
        log->loaded->gap_limit = limit;
    log->loaded->names_changed++;
    return rc;
}

int plog__gaps_end_at(struct partition_log *log, log_offset end, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    bool lower = l->gap_limit > end;
    if (lower)
        l->gap_limit = end;
    // The cleaner checkpoint may be from before a truncation; the gap limit never is.
    log_offset clean_max = l->gap_limit >= 0 ? l->gap_limit : end;
    if (plog__load(&log->clean_offset) > clean_max)
        plog__store(&log->clean_offset, clean_max);
    int rc = lower ? plog__gap_limit_write(log, end, true, msg) : 0;
    if (rc == ERR_NOSPACE && log_dir__give_reserve(log->dir))
        rc = plog__gap_limit_write(log, end, true, msg);
    return rc == 0 && l->epoch_limit > end ? plog__epoch_limit_set(log, end, msg) : rc;
}

bool plog__gap_is_valid(const struct partition_log *log, log_offset from, log_offset to)
{
    log_offset limit = log->loaded->gap_limit, clean = plog__load(&log->clean_offset);
    if (to - from > WIDE_GAP_OFFSETS)
        return true;
    if (limit >= 0) // Apache Kafka may have used the directory since, and compacted further
        return to <= limit || to <= clean || to <= plog__load(&log->recovery_on_disk);
    // Apache Kafka records no limit, and its followers leave gaps anywhere: any sign of compaction counts.
    return clean > 0 || log->config->cleanup_compact;
}

bool plog__gap_is_plausible(const struct partition_log *log, log_offset from, log_offset to, bool sparse)
{
    return plog__gap_is_valid(log, from, to) || (sparse && log->loaded->gap_limit < 0);
}

// ---- logs that other software has compacted ---------------------------------------------------------------
// Reads the end of the closed segment `i`. One that cannot be read shows no gap.
static bool ends_in_gap(struct partition_log *log, unsigned i)
{
    struct segment_reader r;
    struct slice b;
    if (plog__reader_open_plain(&r, log, i, true, NULL) != 0)
        return false;
    r.end = plog__segment_end(log, i);
    r.stop_at_damage = true;
    segment_reader_seek(&r, r.end - 1);
    int rc = 0;
    while (rc == 0)
        rc = segment_reader_next(&r, &b);
    bool gap = rc == ERR_NOTFOUND && r.next < r.end;
    segment_reader_fini(&r);
    return gap;
}

static bool is_sparse(struct partition_log *log, unsigned i)
{
    struct segment_reader r;
    struct slice b;
    if (plog__reader_open(&r, log, i, NULL) != 0)
        return false;
    while (!r.sparse && segment_reader_next(&r, &b) != ERR_NOTFOUND)
        continue;
    bool sparse = r.sparse;
    segment_reader_fini(&r);
    return sparse;
}

int plog__gaps_find(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (log->no_producers || l->gap_limit >= 0 || plog__load(&log->clean_offset) > 0)
        return 0;
    bool gap = false, sparse = false;
    for (unsigned i = 0; i + 1 < l->count && !gap; i++)
        gap = l->segments[i]->damaged_ranges_count == 0 && ends_in_gap(log, i);
    for (unsigned i = 0; i < l->count && gap && !sparse; i++)
        sparse = is_sparse(log, i);
    if (!sparse)
        return 0;
    l->gap_limit = plog__active(log)->base;
    l->names_changed++;
    int rc = plog__gap_limit_write(log, l->gap_limit, true, msg);
    return rc == ERR_NOSPACE ? 0 : rc;
}
