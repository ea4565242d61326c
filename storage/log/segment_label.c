// SPDX-License-Identifier: Apache-2.0
// Sets the labels of segments and compares them with their first batch.
#include "storage/log/segment_label.h"

#include <string.h>

#include "core/record/batch.h"

#define LAST_GAP_AT BATCH_CRC_START // in a label
#define LAST_GAP_UNKNOWN UINT32_MAX

_Static_assert(VFS_LABEL_BYTES == LAST_GAP_AT + sizeof(uint32_t), "a label ends with a position");

static int set_label(struct vfs_file *file, const uint8_t *first, uint32_t last_gap)
{
    uint8_t label[VFS_LABEL_BYTES];
    memcpy(label, first, LAST_GAP_AT);
    bytes_store_be32(label + LAST_GAP_AT, last_gap);
    return file->fs->ops->set_label(file, label);
}

int segment_append(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos, uint32_t last_gap)
{
    uint8_t label[VFS_LABEL_BYTES];
    int rc = 0;
    if (pos == 0)
        rc = set_label(file, iov->iov_base, last_gap);
    else if (last_gap > 0 && file->fs->ops->get_label(file, label))
        rc = set_label(file, label, last_gap);
    return rc ? rc : file->fs->ops->pwritev(file, iov, count, pos);
}

int segment_write(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos)
{
    bool is_first = pos == 0 && iov->iov_len >= LAST_GAP_AT;
    int rc = is_first ? set_label(file, iov->iov_base, segment_last_gap(file)) : 0;
    return rc ? rc : file->fs->ops->pwritev(file, iov, count, pos);
}

uint32_t segment_last_gap(struct vfs_file *file)
{
    uint8_t label[VFS_LABEL_BYTES];
    return file->fs->ops->get_label(file, label) ? bytes_load_be32(label + LAST_GAP_AT) : LAST_GAP_UNKNOWN;
}

bool segment_has_label(struct vfs_file *file)
{
    uint8_t label[VFS_LABEL_BYTES];
    return file->fs->ops->get_label(file, label);
}

int segment_label_copy(struct vfs_file *from, struct vfs_file *to)
{
    uint8_t label[VFS_LABEL_BYTES];
    return from->fs->ops->get_label(from, label) ? set_label(to, label, LAST_GAP_UNKNOWN) : 0;
}

// Any other damage is left to the batch checksums, which cost fewer records.
static bool begins_with_other_batch(struct vfs_file *file, const uint8_t *label)
{
    uint8_t first[BATCH_CRC_START];
    size_t got = 0;
    file_trust_before_read(file, 0, sizeof first);
    return file->fs->ops->pread(file, first, sizeof first, 0, &got) == 0 && got == sizeof first &&
           batch_magic(first) == BATCH_MAGIC && __builtin_popcount(batch_crc(first) ^ batch_crc(label)) > 1;
}

bool segment_begins_foreign(struct vfs_file *file, const struct epoch_cache *history, log_offset below)
{
    uint8_t label[VFS_LABEL_BYTES];
    if (!file->fs->ops->get_label(file, label) || !begins_with_other_batch(file, label))
        return false;
    // Older releases and Kafka leave the label when they empty a segment and fill it in another epoch.
    log_offset offset = batch_base_offset(label);
    leader_epoch known = offset >= 0 && offset < below ? epoch_cache_at(history, offset) : -1;
    bool is_stale = known >= 0 && known != batch_leader_epoch(label);
    return !is_stale && begins_with_other_batch(file, label); // a read can be wrong once
}
