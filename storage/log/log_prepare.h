// SPDX-License-Identifier: Apache-2.0
// Separates the file work of an append from its write, so that a data loop only writes to an existing file.
//
// That work is a log's first directory and segment, a roll, reopening the segment, and the syncs that must
// precede the first append after a recovery or truncation. plog_append does it by itself, under the owner's
// lock. An owner that must not block asks plog_append_is_ready first, and calls plog_prepare_append on
// another thread if it is not.
//
// Functions with a `lock` parameter release that lock, which is the owner's, while they wait for the disk.
// The caller also holds the owner's I/O lock. Reads go on meanwhile, and appends are held unless noted.
#ifndef KRAFT_STORAGE_LOG_PREPARE_H
#define KRAFT_STORAGE_LOG_PREPARE_H

#include "core/base/mutex.h"
#include "storage/log/log.h"

// Loads what an append will touch into the processor's cache. With many partitions, little of it is there.
void plog_prefetch(const struct partition_log *log);
// Whether the batch can be written without file work, after `ahead` bytes that are not written yet. Only its
// header is read, which has its final offsets. The log is loaded.
bool plog_append_is_ready(const struct partition_log *log, const uint8_t *batch, uint64_t ahead, time_ms now);
// How many bytes at the start of a follower's batches are ready in that sense.
size_t plog_ready_bytes(const struct partition_log *log, struct slice batches, time_ms now);
// Does the file work for appending this batch next. Errors as for plog_append. Slow.
int plog_prepare_append(struct partition_log *log, const uint8_t *batch, time_ms now, struct mutex *lock,
                        struct errmsg *msg);
// Rolls if the age of the active segment says so (for idle partitions; appends check by themselves).
// Releases the lock. Slow.
int plog_roll_if_old_unlocking(struct partition_log *log, time_ms now, struct mutex *lock,
                               struct errmsg *msg);
// Closes the active segment unless it is empty. Releases the lock. Slow.
int plog_roll_unlocking(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg);
// Writes the small files that plog_flush_begin would write under the lock. Appends go on meanwhile. Slow.
void plog_prepare_flush(struct partition_log *log, struct mutex *lock);
// While appends are held no batch is ready. The caller keeps the I/O lock until it has ended the hold.
void plog_hold_appends(struct partition_log *log, bool held);

#endif
