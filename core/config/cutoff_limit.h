// SPDX-License-Identifier: Apache-2.0
// The bound on the cutoff files of one log directory.
#ifndef KRAFT_CONFIG_CUTOFF_LIMIT_H
#define KRAFT_CONFIG_CUTOFF_LIMIT_H

#include <stdint.h>

#define CUTOFF_LIMIT_KEY "kraft.log.cutoff.max.bytes"
#define CUTOFF_DISK_SHARE 10                   // the default bound is this fraction of the file system
#define CUTOFF_UNKNOWN_DISK_LIMIT (10LL << 30) // or this, if its size is not known

// The bound that a value of the key gives on a file system of this size, which is 0 or less if unknown.
static inline int64_t cutoff_limit_bytes(int64_t value, int64_t disk_bytes)
{
    if (value >= 0)
        return value;
    return disk_bytes > 0 ? disk_bytes / CUTOFF_DISK_SHARE : CUTOFF_UNKNOWN_DISK_LIMIT;
}

#endif
