// SPDX-License-Identifier: Apache-2.0
// Finds out which software used a log directory last.
#ifndef KRAFT_STORAGE_LOG_ORIGIN_H
#define KRAFT_STORAGE_LOG_ORIGIN_H

#include "storage/vfs.h"

enum log_origin {
    ORIGIN_KRAFT,
    ORIGIN_UNCLEAR, // Kraft with damaged files, or other software after it
    ORIGIN_OTHER,   // Kafka killed, or Kafka after Kraft; also Kraft's first release
    ORIGIN_KAFKA,   // stopped cleanly, and never Kraft's
};

// Reads only. Call it before log_dir_open removes the marks of a clean stop.
enum log_origin log_origin_of(struct vfs *fs, const char *dir);

#endif
