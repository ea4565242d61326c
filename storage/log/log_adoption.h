// SPDX-License-Identifier: Apache-2.0
// Notices that a partition's directory is not the one that the broker's notes were written for, and adopts
// it.
//
// Damage only takes away, and the notes are what shows it. So a directory counts as copied in only if it has
// something that the broker cannot have left: another `checksums` file or none, or records that the notes
// exclude. The adoption replaces the notes with what the files hold, and an ordinary recovery follows.
#ifndef KRAFT_STORAGE_LOG_ADOPTION_H
#define KRAFT_STORAGE_LOG_ADOPTION_H

#include "storage/log/log.h"

struct log_files;

#define LOG_STAMP_UNKNOWN (-1)
#define LOG_STAMP_NONE (-2) // the log has one segment, and no `checksums` file yet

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

// Takes the offsets of an adopted log into its plog_adoption.
void plog__describe_adoption(struct partition_log *log);

// These are for a load that has listed the segments and read `checksums`.
bool plog__is_copied_in(const struct partition_log *log, const struct log_files *files, bool clean);
// Whether the operator has said so, which also covers a copy that a crash could have left.
bool plog__is_declared_a_copy(const struct partition_log *log, const struct log_files *files);
// The same for a log that has turned out to end below its start.
bool plog__is_copied_in_below_start(const struct partition_log *log);
// After a clean stop, once the epochs are loaded: whether they go beyond that of the manifest.
bool plog__is_copied_in_with_later_epoch(struct partition_log *log);
// Sets the log's offsets and prepares the directory. The caller then loads it again, as after a crash. A
// directory of another topic is set aside instead, which leaves an empty log without files. Slow.
int plog__adopt(struct partition_log *log, struct errmsg *msg);

#endif
