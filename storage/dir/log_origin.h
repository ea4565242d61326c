// SPDX-License-Identifier: Apache-2.0
// Which software used a log directory last, and how it stopped.
#ifndef KRAFT_STORAGE_LOG_ORIGIN_H
#define KRAFT_STORAGE_LOG_ORIGIN_H

#include "storage/vfs.h"

enum log_origin {
    ORIGIN_NONE,          // no server has used it
    ORIGIN_KRAFT_STOPPED, // with a manifest
    ORIGIN_KRAFT_CRASHED,
    ORIGIN_UNCLEAR,       // Kraft with damaged or missing files of its stop, or other software after it
    ORIGIN_OTHER,         // Kafka or Kraft 0.1
    ORIGIN_OTHER_STOPPED, // the same, known to have stopped cleanly
};

static inline bool log_origin_is_kraft(enum log_origin o)
{
    return o == ORIGIN_KRAFT_STOPPED || o == ORIGIN_KRAFT_CRASHED;
}
static inline bool log_origin_is_other(enum log_origin o)
{
    return o == ORIGIN_OTHER || o == ORIGIN_OTHER_STOPPED;
}
// Whether a partition that the directory's own files do not name has come from outside.
static inline bool log_origin_lists_all(enum log_origin o)
{
    return o == ORIGIN_NONE || o == ORIGIN_KRAFT_STOPPED;
}

// Reads the origin for an inspection, before log_dir_open removes the marks of a clean stop. A directory
// without Kraft's traces counts as another's here, whereas log_dir_open needs a checkpoint as proof.
enum log_origin log_origin_of(struct vfs *fs, const char *dir);

#endif
