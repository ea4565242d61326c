// SPDX-License-Identifier: Apache-2.0
// The judges that the table of verdicts replaces. They still decide, and each difference is recorded.
#ifndef KRAFT_STORAGE_LOG_VERDICT_OLD_H
#define KRAFT_STORAGE_LOG_VERDICT_OLD_H

#include "storage/log/log_origin.h"
#include "storage/log/log_verdict.h"

// What the log directory knows of a partition's files, from outside them.
struct log_notes {
    int64_t stamp;    // checksum of the `checksums` file
    log_offset first; // base offset of the first segment; -1 not known
    log_offset end;   // the log is known to have reached this offset
    uint64_t size;    // of the segments at a clean stop
    bool exact;       // nothing was lost since they were taken: the broker stopped, or only its process died
    bool unexpected;  // the log directory had no such partition
};
#define LOG_NOTES_NONE ((struct log_notes){.stamp = LOG_STAMP_UNKNOWN, .first = -1})

// The notes for the log's files as they are now.
struct log_notes plog__notes(const struct partition_log *log);

// These are for a load that has listed the segments and read `checksums`.
bool plog__is_copied_in(const struct partition_log *log, const struct log_files *files, bool clean);
// Whether the operator has said so, which also covers a copy that a crash could have left.
bool plog__is_declared_a_copy(const struct partition_log *log, const struct log_files *files);
// The same for a log that has turned out to end below its start.
bool plog__is_copied_in_below_start(const struct partition_log *log);
// After a clean stop, once the epochs are loaded: whether they go beyond that of the manifest.
bool plog__is_copied_in_with_later_epoch(struct partition_log *log);

// Appends a line to the file that KRAFT_VERDICTS names.
void log_verdict__record(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
// Records the verdict, and its inputs if the two answers differ. Returns the old answer.
bool log_verdict__compare(const char *judge, const struct partition_log *log, unsigned found,
                          enum log_verdict verdict, bool by_old, bool by_new);
enum log_origin log_origin_of_old(struct vfs *fs, const char *dir);
bool plog__lists_every_segment(const struct partition_log *log);

#endif
