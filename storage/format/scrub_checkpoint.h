// SPDX-License-Identifier: Apache-2.0
// The file in which the scrubber keeps its position across restarts.
//
// One line of text: "0 STARTED COMPLETED TOPIC_ID PARTITION OFFSET", where 0 is the version. It is not
// synced: without it the scrubber only starts over.
#ifndef KRAFT_STORAGE_SCRUB_CHECKPOINT_H
#define KRAFT_STORAGE_SCRUB_CHECKPOINT_H

#include "core/base/types.h"
#include "core/base/uuid.h"
#include "storage/vfs.h"

#define SCRUB_CHECKPOINT_NAME ".kraft-scrub"

struct scrub_checkpoint {
    time_ms started;        // of the current or last pass
    time_ms completed;      // of the last complete pass; 0 none
    struct uuid topic_id;   // a pass goes by topic id, partition and offset
    partition_id partition; // -1: no pass is under way
    log_offset offset;      // next one to check
};

// ERR_NOTFOUND, ERR_CORRUPT and ERR_IO leave *out unchanged.
int scrub_checkpoint_read(struct vfs *fs, const char *dir, struct scrub_checkpoint *out);
int scrub_checkpoint_write(struct vfs *fs, const char *dir, const struct scrub_checkpoint *c);

#endif
