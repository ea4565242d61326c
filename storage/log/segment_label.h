// SPDX-License-Identifier: Apache-2.0
// A segment's label: the start of its first batch, up to the checksum, kept with the file's metadata.
//
// Batch checksums tie each block of a segment to the one before, except the first. And the first blocks of
// all logs have the same offsets, so a misdirected one would pass for the log's own. The label exposes it. It
// is set before the batch is written, and so is on disk no later than the file's new size.
//
// Nothing ties the last block to the file either, if it begins with a batch. Its offsets must then follow
// those before. A copy of a compacted log can have a true gap there, so the label also holds the position of
// the last block that begins behind one.
//
// A file without a label is not checked: one of an older release or Kafka, a copy, or one on a file system
// that has no extended attributes.
#ifndef KRAFT_STORAGE_SEGMENT_LABEL_H
#define KRAFT_STORAGE_SEGMENT_LABEL_H

#include "storage/format/epoch_cache.h"
#include "storage/vfs.h"

#define SEGMENT_BLOCK_BYTES 4096U // what a disk loses or misdirects at a time

// pwritev for whole batches at the end of a segment. `last_gap`: the position of the last one that begins a
// block behind a gap in the offsets; 0 if none does.
int segment_append(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos,
                   uint32_t last_gap);
// pwritev for a segment that is written anew or repaired. Labels the file first if `pos` is 0.
int segment_write(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos);
bool segment_has_label(struct vfs_file *file);
// No block behind this position begins after a true gap. UINT32_MAX if that is not known.
uint32_t segment_last_gap(struct vfs_file *file);
// For a file that begins with the bytes of `from`.
int segment_label_copy(struct vfs_file *from, struct vfs_file *to);
// Whether the first block is another file's. `history` has the log's epochs below offset `below`, and may be
// NULL if that is 0. Blocks.
bool segment_begins_foreign(struct vfs_file *file, const struct epoch_cache *history, log_offset below);

#endif
