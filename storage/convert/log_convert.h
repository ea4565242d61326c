// SPDX-License-Identifier: Apache-2.0
// Rewrites the segments of a closed log that only Apache Kafka can read: those with v0 or v1 messages, and
// those that span more than an index can hold. Offsets and records stay the same.
//
// A segment is replaced as compaction does it (log_files.c), so Kafka and Kraft both undo or finish an
// interrupted replacement. The caller holds the lock of the log directory.
#ifndef KRAFT_STORAGE_LOG_CONVERT_H
#define KRAFT_STORAGE_LOG_CONVERT_H

#include "core/base/err.h"
#include "core/base/types.h"
#include "storage/vfs.h"

struct convert_options {
    struct vfs *fs;               // the disk
    uint64_t segment_bytes;       // a rewritten segment is split at this size; at most INT32_MAX
    int64_t index_interval_bytes; // of the new indexes
    // Told how many more bytes of segments were read. May be NULL.
    void (*progress)(void *data, uint64_t bytes);
    // Gives a new file the permissions and modification time of the segment that it replaces, because
    // retention goes by that time where records have none. Returns an ERR_ code. May be NULL.
    int (*inherit)(const char *segment, const char *path);
    void *data; // for `progress`
};

// A segment that must be rewritten.
struct convert_segment {
    log_offset base;    // its name
    log_offset end;     // base offset of the next one; INT64_MAX for the last
    leader_epoch epoch; // of the last batch in front of it that has one, or 0
    bool first;         // of the log
};

struct convert_survey {
    struct convert_segment *segments; // to rewrite, oldest first; by mem_alloc
    unsigned count;                   // of them
    unsigned wide;                    // those that span too much
    uint64_t old_messages;            // a compressed one counts once
    uint64_t bytes;                   // of those segments
    uint64_t growth;                  // estimated bytes that rewriting adds
    uint64_t largest;                 // estimated bytes of the largest rewritten segment
    bool unfinished;                  // an interrupted compaction or conversion has left files
    log_offset damaged;               // a closed segment that is not rewritten and has bad bytes; -1 none
};

// Bytes of the log's segments, which is what a survey reports as progress.
uint64_t log_convert_size(struct vfs *fs, const char *dir);
// Reads every batch header of the log in `dir`. Changes nothing. Segments that vanish meanwhile are skipped.
int log_convert_survey(const struct convert_options *o, const char *dir, struct convert_survey *out,
                       struct errmsg *msg);
void log_convert_survey_fini(struct convert_survey *s);

// Undoes or finishes what makes a survey `unfinished`. Survey the log again afterwards.
int log_convert_settle(struct vfs *fs, const char *dir, struct errmsg *msg);

// Replaces one segment, durably. With `dry_run` it reads and converts but writes nothing.
// ERR_CORRUPT, ERR_TOO_LARGE: the segment cannot be converted and stays as it is.
int log_convert_segment(const struct convert_options *o, const char *dir, const struct convert_segment *s,
                        bool dry_run, struct errmsg *msg);

#endif
