// SPDX-License-Identifier: Apache-2.0
// Hands a log's appended bytes to the disk ahead of the kernel's writeback. That makes nothing durable.
#ifndef KRAFT_STORAGE_LOG_WRITE_BACK_H
#define KRAFT_STORAGE_LOG_WRITE_BACK_H

#include "storage/log/log.h"

#define PLOG_PAGE_BYTES 4096U

// Takes the oldest part of the log's last *unwritten bytes, at most `max_bytes` of one segment, and lowers
// *unwritten. Synced bytes are skipped, and so is the last partial page, which the next append changes.
// False: nothing is left. Owner's lock; release the range.
bool plog_take_unwritten(struct partition_log *log, uint64_t *unwritten, uint64_t max_bytes,
                         struct plog_range *out);
// The active segment's bytes that the next flush syncs. False: none. Owner's lock; release the range.
bool plog_unsynced_range(struct partition_log *log, struct plog_range *out);

// Starts writing a range of a log in `dir`, or waits until it is written. An error takes the directory
// offline, like that of a sync. A wait may consume the error that a sync of the same file would report, so it
// must not overlap a flush of that log. No lock; slow.
int plog_write_back(struct log_dir *dir, const struct plog_range *range, enum vfs_write_back mode);

#endif
