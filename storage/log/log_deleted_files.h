// SPDX-License-Identifier: Apache-2.0
// Notices files that were deleted under a running log, and writes back those that are still open.
//
// A deleted file that is open is read and appended to as before, so nothing else notices it, and it may be
// the last copy of its records. The calls that take an owner are slow, and one thread at a time makes them.
#ifndef KRAFT_STORAGE_LOG_DELETED_FILES_H
#define KRAFT_STORAGE_LOG_DELETED_FILES_H

#include "storage/log/log_damage.h"

#define PLOG_LOST_MAX 64 // segments that one review names; the next one names further ones

enum plog_files {
    PLOG_FILES_PRESENT, // or what is gone is known as damage
    PLOG_FILES_OPEN,    // some exist only as open files, because they cannot be written back
    PLOG_FILES_GONE,    // the directory is gone, and no segment is open
};

// What is remembered from one review to the next. Zero at first.
struct plog_deleted_files {
    time_ms reviewed_mtime; // of the directory when all was last found present; 0 never
    struct vfs_file **held; // deleted files, which the file cache must not close
    unsigned held_count;    // of them
    bool visited;           // it has been looked at since the start
};

struct plog_review {
    enum plog_files files;
    unsigned restored;              // segments that were written back
    bool must_load;                 // the log is idle, and its segments have shrunk or it is declared a copy
    log_offset lost[PLOG_LOST_MAX]; // the last offset of each segment that is gone or short, to be verified
    unsigned lost_count;            // of them
    struct errmsg why;              // unless PLOG_FILES_PRESENT
};

// Whether a review may find something, by at most two lookups. A directory that was last changed before
// `opened` has been judged by the start, but for the file that declares it a copy.
bool plog_needs_review(const struct plog_owner *owner, struct plog_deleted_files *p, time_ms opened);
void plog_review_files(const struct plog_owner *owner, struct plog_deleted_files *p, time_ms now,
                       struct plog_review *out);
void plog_deleted_files_fini(struct plog_deleted_files *p);

// The mount point of a disk that was unmounted is empty, and nothing may be written there.
bool log_dir_is_mounted(const struct log_dir *d);
// Whether the partition's directory is gone from a log directory that is still there.
bool plog__directory_was_deleted(const struct partition_log *log);

#endif
