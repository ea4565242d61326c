// SPDX-License-Identifier: Apache-2.0
// Calls on a log that has no partition around it, for tests.
#ifndef KRAFT_TESTS_SIM_LOG_CALLS_H
#define KRAFT_TESTS_SIM_LOG_CALLS_H

#include "storage/log/log_impl.h"
#include "storage/log/log_indexes.h"
#include "storage/log/log_retain.h"

static inline struct log_config *plog_config(const struct partition_log *log)
{
    return log->config;
}

// Returns the number of segments, and fills in the base offsets of at most `max`.
static inline unsigned plog_segment_bases(struct partition_log *log, log_offset *bases, unsigned max)
{
    unsigned count = plog_segments(log);
    for (unsigned i = 0; i < count && i < max; i++)
        bases[i] = log->loaded->segments[i]->base;
    return count;
}

// Whether a leader may append the batch.
static inline enum producer_verdict
plog_check_producer(struct partition_log *log, const struct producer_batch *b, struct producer_duplicate *dup)
{
    struct errmsg msg;
    if (b->producer_id < 0 || plog__need(log, &msg) || !log->loaded->producers)
        return PRODUCER_OK;
    return producer_states_check(log->loaded->producers, b, dup);
}

// Both steps of retention.
static inline int plog_retain_by(struct partition_log *log, const struct plog_retention *rules,
                                 struct plog_pending_deletion *out, struct errmsg *msg)
{
    *out = (struct plog_pending_deletion){.count = 0};
    unsigned count;
    int rc = plog_retain_begin(log, rules, NULL, &count, msg);
    return count ? plog_retain_finish(log, count, NULL, out, msg) : rc;
}

static inline int plog_retain(struct partition_log *log, time_ms now, log_offset high_watermark,
                              struct plog_pending_deletion *out, struct errmsg *msg)
{
    struct plog_retention rules = {.now = now, .expiry_time = now, .high_watermark = high_watermark};
    return plog_retain_by(log, &rules, out, msg);
}

static inline int plog_find_timestamp(struct partition_log *log, time_ms timestamp, log_offset bound,
                                      struct plog_timestamp *out, struct errmsg *msg)
{
    struct plog_time_search search = {.timestamp = timestamp, .bound = bound};
    return plog_search_time(log, &search, NULL, out, msg);
}

static inline int plog_find_max_timestamp(struct partition_log *log, log_offset bound,
                                          struct plog_timestamp *out, struct errmsg *msg)
{
    return plog_search_time(log, &(struct plog_time_search){.largest = true, .bound = bound}, NULL, out, msg);
}

#endif
