// SPDX-License-Identifier: Apache-2.0
// Tells offset gaps that compaction left between segments from segments whose end was lost in a crash.
//
// Appends leave no gap between segments, and compaction only touches flushed ones. So a log that may have
// gaps records a recovery point, the gap limit, in LOG_GAP_LIMIT_NAME as a line with a decimal number:
// a gap in front of a segment that starts above the limit is damage. A second line has the first one's
// checksum.
#include <stdio.h>
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/log/log_files.h"
#include "storage/log/log_impl.h"

// The one gap that an append does leave: a batch too far ahead for the 31-bit offsets of an index starts a
// segment of its own. The segment before is synced first.
#define WIDE_GAP_OFFSETS (INT32_MAX / 2)

#define LIMIT_TEXT_BYTES 40

static void format_limit(log_offset limit, char text[LIMIT_TEXT_BYTES])
{
    size_t len = (size_t)snprintf(text, LIMIT_TEXT_BYTES, "%lld\n", (long long)limit);
    (void)snprintf(text + len, LIMIT_TEXT_BYTES - len, "%u\n", crc32c(text, len));
}

int plog__gap_limit_write(const struct partition_log *log, log_offset limit, bool durable, struct errmsg *msg)
{
    char text[LIMIT_TEXT_BYTES];
    format_limit(limit, text);
    return plog__replace_file(log, LOG_GAP_LIMIT_NAME, slice_str(text), durable, msg);
}

int plog__gap_limit_load(struct partition_log *log, struct errmsg *msg)
{
    char *text, expected[LIMIT_TEXT_BYTES];
    size_t len;
    int rc = plog__read_file(log, LOG_GAP_LIMIT_NAME, &text, &len, msg);
    if (rc)
        return rc;
    // A crash may leave a part of the file or zeros, which must give no higher limit. If both lines are whole
    // and disagree, the limit is not known; the end of the load then lowers and rewrites it.
    log_offset limit = strtoll(text, NULL, 10);
    format_limit(limit, expected);
    const char *second = strchr(text, '\n');
    bool flipped = second && strchr(second + 1, '\n') && strcmp(text, expected) != 0;
    log->loaded->gap_limit = flipped ? INT64_MAX : limit > 0 ? limit : 0;
    mem_free(text);
    return 0;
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
