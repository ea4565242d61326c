// SPDX-License-Identifier: Apache-2.0
// The last time that a broker has trusted, with which its next start compares the clock.
#ifndef KRAFT_STORAGE_CLOCK_FILE_H
#define KRAFT_STORAGE_CLOCK_FILE_H

#include "storage/vfs.h"

#define CLOCK_FILE_NAME ".kraft-clock" // one line: 0 MILLISECONDS

time_ms clock_file_read(struct vfs *fs, const char *dir); // 0: it is missing or damaged
int clock_file_write(struct vfs *fs, const char *dir, time_ms time, bool durable);

#endif
