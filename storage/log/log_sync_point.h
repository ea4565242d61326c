// SPDX-License-Identifier: Apache-2.0
// Sync points: a flush that also leaves the active segment's indexes and a producer snapshot on disk.
//
// Recovery begins at the last one, and they help it to pass damage. Writing them costs the same however
// little a log has grown, so a quiet log may be only flushed for a while.
#ifndef KRAFT_STORAGE_LOG_SYNC_POINT_H
#define KRAFT_STORAGE_LOG_SYNC_POINT_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

enum plog_sync_work {
    PLOG_SYNC_NOTHING,
    PLOG_SYNC_RECORDS, // a flush
    PLOG_SYNC_POINT,   // plog_prepare_sync_point, then a flush
};

// Whether the log has records that no sync point covers. Owner's lock.
bool plog_needs_sync_point(const struct partition_log *log);
// What the log needs in this interval; call it once in each. With `may_defer`, the files of a quiet log are
// left for a later one. Owner's lock.
enum plog_sync_work plog_plan_sync_point(struct partition_log *log, bool may_defer);
// Writes the files of a sync point at the log end; a flush completes it. `lock` is as in log_prepare.h, and
// appends go on meanwhile. A failure other than a full disk takes the directory offline. Slow.
void plog_prepare_sync_point(struct partition_log *log, struct mutex *lock);

// Whether the last sync point left the index files of the active segment complete. The log has a segment.
bool plog__indexes_are_written(const struct partition_log *log);

#endif
