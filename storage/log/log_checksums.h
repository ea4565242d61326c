// SPDX-License-Identifier: Apache-2.0
// Keeps a log's `checksums` file (format/checksums.h), by which damaged and stale side files are noticed.
//
// A line applies to a segment only while the .log has the recorded size. The file may be out of date after a
// crash. It is removed when other software has used the directory, whose retention and compaction would look
// like lost segments.
#ifndef KRAFT_STORAGE_LOG_CHECKSUMS_H
#define KRAFT_STORAGE_LOG_CHECKSUMS_H

#include "storage/format/checksums.h"
#include "storage/log/log.h"

struct log_files;
struct mutex;
struct segment_place;

struct log_checksums {
    struct checksums recorded; // as loaded; freed when the load ends
    bool found;                // the log was loaded with a valid file
    int64_t epochs;            // checksum of leader-epoch-checkpoint as it was last read or written
    int64_t written;           // checksum of this file's text
    log_offset start;          // of the log when plog_note_start last brought the file up to date
    uint32_t names;            // names_changed of the log when the file was last brought up to date
};

// First step of a load, once the segments are listed: gives them their checksums.
int plog__checksums_load(struct partition_log *log, const struct log_files *files, bool clean,
                         struct errmsg *msg);
// Last step of a load: verifies and rebuilds the transaction indexes, and brings the file up to date.
// `untouched`: a recovery has changed no file, so the next flush may be left to write this one.
int plog__checksums_settle(struct partition_log *log, bool untouched, struct errmsg *msg);
// Writes the file if it is out of date. The next flush syncs it; a full disk is no error.
int plog__checksums_write(struct partition_log *log, struct errmsg *msg);
// The same with a `lock` as in log_prepare.h, or NULL. Appends go on meanwhile.
int plog__checksums_write_unlocking(struct partition_log *log, struct mutex *lock, struct errmsg *msg);
// Syncs the file and its name now. No lock; slow.
int plog__checksums_sync(const struct segment_place *at, struct errmsg *msg);
// For log_dir_open: removes the files of all partitions that the checkpoints name, durably.
int log_dir__forget_checksums(struct log_dir *d, struct errmsg *msg);

#endif
