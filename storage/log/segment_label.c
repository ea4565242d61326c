// SPDX-License-Identifier: Apache-2.0
// Sets the labels of segments and compares them with their first batch.
#include "storage/log/segment_label.h"

#include "core/record/batch.h"

_Static_assert(VFS_LABEL_BYTES == BATCH_CRC_START, "a label ends with the batch's checksum");

int segment_write(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos)
{
    int rc = pos == 0 && iov->iov_len >= VFS_LABEL_BYTES ? file->fs->ops->set_label(file, iov->iov_base) : 0;
    return rc ? rc : file->fs->ops->pwritev(file, iov, count, pos);
}

bool segment_has_label(struct vfs_file *file)
{
    uint8_t label[VFS_LABEL_BYTES];
    return file->fs->ops->get_label(file, label);
}

int segment_label_copy(struct vfs_file *from, struct vfs_file *to)
{
    uint8_t label[VFS_LABEL_BYTES];
    return from->fs->ops->get_label(from, label) ? to->fs->ops->set_label(to, label) : 0;
}

// Any other damage is left to the batch checksums, which cost fewer records.
static bool begins_with_other_batch(struct vfs_file *file, const uint8_t *label)
{
    uint8_t first[VFS_LABEL_BYTES];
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
