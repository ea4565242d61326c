// SPDX-License-Identifier: Apache-2.0
// What recovery cuts off is kept in a file beside the log, and what of it is still whole is counted.
#ifndef KRAFT_STORAGE_LOG_SALVAGE_H
#define KRAFT_STORAGE_LOG_SALVAGE_H

#include "core/base/err.h"
#include "core/base/types.h"
#include "storage/log/segment.h"

struct log_dir;
struct partition_log;

struct salvage_args {
    const struct segment_place *at;  // the partition's directory
    struct log_dir *dir;             // whose reserve file may be given up
    log_offset base;                 // segment
    uint64_t pos;                    // first bad byte
    uint64_t size;                   // bytes of the file
    log_offset next;                 // offset after the last good batch
    const struct partition_log *log; // stores where the whole batches end, before they go; may be NULL
};
struct salvage {
    uint32_t batches; // whole batches with a good checksum in what was cut off
    bool dropped;     // there was no room for a copy
    char name[128];   // file that keeps it; "" where it was nothing but zeros
};

// Reads like pread, but sectors that cannot be read become zeros and set *unreadable.
int log_salvage_read(struct vfs_file *file, uint8_t *buf, size_t len, uint64_t pos, size_t *got,
                     bool *unreadable);
// Copies bytes [begin, end) durably to the new file `to` in `dir`. No file is left after an error, or if they
// are all zeros.
int log_salvage_copy(struct vfs_file *from, uint64_t begin, uint64_t end, const char *dir, const char *to,
                     bool *zeros);
// Copies bytes [pos, size) of the segment to NEXT.cutoff, then cuts the file there. Nothing is cut before the
// copy is on disk, unless there is no room for it.
int log_salvage_tail(const struct salvage_args *args, struct salvage *out, struct errmsg *msg);
// Copies bytes [pos, size) of the segment `file` to NEXT.damaged.cutoff. `kept` gets its path; no such file
// is left after an error, or if they are all zeros.
int log_salvage_damage(const struct salvage_args *args, struct vfs_file *file, char kept[LAYOUT_PATH_BYTES],
                       struct errmsg *msg);
// Writes whole batches durably to BASE.cutoff.
int log_salvage_batches(const struct segment_place *at, struct slice batches, struct errmsg *msg);
// Renames the file `path`, which is not the segment that has this name, to BASE.found.cutoff.
int log_salvage_found(const struct salvage_args *args, const char *path);
// Renames a whole segment to BASE.log.cutoff and removes its indexes.
int log_salvage_segment(const struct salvage_args *args, struct salvage *out, struct errmsg *msg);

#endif
