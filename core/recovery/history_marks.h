// SPDX-License-Identifier: Apache-2.0
// Small files in each of a broker's directories, which outlive its copy of the metadata log.
//
//   .kraft-quorum-fence      the lowest term of a controller that the broker follows; synced
//   .kraft-applied-metadata  the position of the last metadata that changed its partitions; not synced
//   .kraft-metadata-doubt    an enum history_doubt in place of the epoch; synced, and removed by a start
//
// Each is one line, "EPOCH END_OFFSET CRC32C". A file that is missing or damaged says nothing. The checksum
// also covers the directory's id, because `rm -r DIR/*` leaves these files for the next cluster to find.
#ifndef KRAFT_RECOVERY_HISTORY_MARKS_H
#define KRAFT_RECOVERY_HISTORY_MARKS_H

#include "core/recovery/generation.h"
#include "storage/vfs.h"

#define HISTORY_FENCE_NAME ".kraft-quorum-fence"
#define HISTORY_APPLIED_NAME ".kraft-applied-metadata"
#define HISTORY_DOUBT_NAME ".kraft-metadata-doubt"

// What an earlier start has found. The next cannot find it again: that start has fetched a copy of the
// metadata log, and its registration has moved the quorum on.
enum history_doubt {
    HISTORY_DOUBT_NONE,
    HISTORY_DOUBT_NO_COPY, // the broker's copy of the metadata log was missing
    HISTORY_DOUBT_REFUSED, // the metadata was older than the broker's logs
};

struct history_marks {
    leader_epoch fence;              // 0: none
    struct history_position applied; // end 0: none
    enum history_doubt doubt;        // see there
};
#define HISTORY_MARKS_NONE ((struct history_marks){0, {-1, 0}, HISTORY_DOUBT_NONE})

void history_marks_raise(struct history_marks *marks, const struct history_marks *by); // each to the higher

// All of these block. Reading raises `marks` to what the directory has, and fails if a mark cannot be read.
int history_marks_read(struct vfs *fs, const char *dir, struct history_marks *marks, struct errmsg *msg);
int history_marks_write_fence(struct vfs *fs, const char *dir, leader_epoch fence, struct errmsg *msg);
int history_marks_remove_fence(struct vfs *fs, const char *dir, struct errmsg *msg);
int history_marks_write_doubt(struct vfs *fs, const char *dir, enum history_doubt doubt, struct errmsg *msg);
int history_marks_write_applied(struct vfs *fs, const char *dir, struct history_position applied,
                                struct errmsg *msg);

#endif
