// SPDX-License-Identifier: Apache-2.0
// Tells offset gaps that compaction left between segments from segments whose end was lost in a crash.
//
// Appends leave no gap between segments, and compaction only touches flushed ones. So a log that may have
// gaps records a recovery point, the gap limit, in LOG_GAP_LIMIT_NAME as a decimal number and a line feed:
// a gap in front of a segment that starts above the limit is damage.
#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

// The one gap that an append does leave: a batch too far ahead for the 31-bit offsets of an index starts a
// segment of its own. The segment before is synced first.
#define WIDE_GAP_OFFSETS (INT32_MAX / 2)

static int limit_path(const struct partition_log *log, char path[LAYOUT_PATH_BYTES], struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    return layout_join(path, dir, LOG_GAP_LIMIT_NAME)
               ? 0
               : err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
}

int plog__gap_limit_write(const struct partition_log *log, log_offset limit, bool durable, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], text[24];
    (void)snprintf(text, sizeof text, "%lld\n", (long long)limit);
    int rc = limit_path(log, path, msg);
    return rc ? rc : small_file_replace(log_dir_fs(log->dir), path, slice_str(text), durable, msg);
}

int plog__gap_limit_load(struct partition_log *log, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len;
    int rc = limit_path(log, path, msg);
    if (rc == 0)
        rc = small_file_read(log_dir_fs(log->dir), path, &text, &len, msg);
    if (rc)
        return rc;
    log_offset limit = strtoll(text, NULL, 10); // 0 if a crash kept only the name
    log->loaded->gap_limit = limit > 0 ? limit : 0;
    mem_free(text);
    return 0;
}

static bool has_gaps(log_offset next, const struct slice *batches, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const uint8_t *b = batches[i].data;
        if (batch_base_offset(b) > next || batch_count(b) <= batch_last_offset_delta(b))
            return true;
        next = batch_next_offset(b);
    }
    return false;
}

int plog__gaps_before_append(struct partition_log *log, const struct slice *batches, unsigned count,
                             struct errmsg *msg)
{
    if (log->loaded->gap_limit >= 0 || !has_gaps(plog_end_offset(log), batches, count))
        return 0;
    int rc = plog__gap_limit_write(log, plog_recovery_point(log), false, msg);
    if (rc == 0)
        log->loaded->gap_limit = plog_recovery_point(log);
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
    return rc;
}

bool plog__gap_is_valid(const struct partition_log *log, log_offset from, log_offset to, bool sparse)
{
    log_offset limit = log->loaded->gap_limit, clean = plog__load(&log->clean_offset);
    if (to - from > WIDE_GAP_OFFSETS)
        return true;
    if (limit >= 0) // Apache Kafka may have used the directory since, and compacted further
        return to <= limit || to <= clean || to <= plog__load(&log->recovery_on_disk);
    // Apache Kafka records no limit, and its followers leave gaps anywhere: any sign of compaction counts.
    return clean > 0 || sparse || log->config->cleanup_compact;
}
