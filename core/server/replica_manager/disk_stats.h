// SPDX-License-Identifier: Apache-2.0
// Recovery progress and sync times of the log directories. Without env->disk_stats, nothing is recorded.
#ifndef KRAFT_SERVER_DISK_STATS_H
#define KRAFT_SERVER_DISK_STATS_H

#include "core/base/metrics.h"
#include "core/server/partition/broker_env.h"
#include "storage/dir/log_dir.h"

// One for each entry of log.dirs. Any thread may read it.
struct disk_stats {
    _Atomic int64_t logs_left, segments_left, bytes_left; // of logs that are not recovered yet
    _Atomic int64_t bytes_recovered;
    struct mutex lock;             // serializes the writers of `syncs`
    struct metric_histogram syncs; // microseconds
};

struct log_extent {
    int64_t logs, segments, bytes;
};

// Measures a log on disk and counts it as not recovered yet. Any thread.
struct log_extent disk_stats_plan_recovery(struct broker_env *env, unsigned dir, const char *log_name);
void disk_stats_recovered(struct broker_env *env, unsigned dir, struct log_extent log);

mono_us disk_stats_sync_begin(struct broker_env *env);
void disk_stats_sync_end(struct broker_env *env, const struct log_dir *dir, mono_us began);

#endif
