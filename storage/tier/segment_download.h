// SPDX-License-Identifier: Apache-2.0
// Downloads batches of a remote segment without the read cache: into a local file, or only the last one.
#ifndef KRAFT_STORAGE_TIER_SEGMENT_DOWNLOAD_H
#define KRAFT_STORAGE_TIER_SEGMENT_DOWNLOAD_H

#include "storage/tier/footer.h"
#include "storage/vfs.h"

struct remote_download {
    const struct remote_entry *segment;
    partition_id partition;
    log_offset until; // the batches that begin below it are copied
    struct vfs *fs;
    const char *dir;  // takes one download at a time
    const char *path; // of the new file in it
};
// The file appears whole and durable, or not at all. Blocks. The errors are those of footer.h and the disk's.
int remote_segment_download(struct object_store *s, const struct remote_download *d,
                            const struct store_call *call, struct errmsg *msg);
// *batch is by mem_alloc, and empty if the segment has none. Blocks. The errors are those of footer.h.
int remote_segment_last_batch(struct object_store *s, const struct remote_entry *segment,
                              partition_id partition, struct slice *batch, struct errmsg *msg);

#endif
