// SPDX-License-Identifier: Apache-2.0
// A segment's label: the start of its first batch, up to the checksum, kept with the file's metadata.
//
// Batch checksums tie each block of a segment to the one before, except the first. And the first blocks of
// all logs have the same offsets, so a misdirected one would pass for the log's own. The label exposes it. It
// is set before the batch is written, and so is on disk no later than the file's new size.
//
// A file without a label is not checked: one of an older release or Kafka, a copy, or one on a file system
// that has no extended attributes.
#ifndef KRAFT_STORAGE_SEGMENT_LABEL_H
#define KRAFT_STORAGE_SEGMENT_LABEL_H

#include "storage/format/epoch_cache.h"
#include "storage/vfs.h"

#define SEGMENT_BLOCK_BYTES 4096U // what a disk loses or misdirects at a time

// pwritev for a segment's batches. Labels the file first if `pos` is 0.
int segment_write(struct vfs_file *file, const struct iovec *iov, int count, uint64_t pos);
bool segment_has_label(struct vfs_file *file);
// For a file that begins with the bytes of `from`.
int segment_label_copy(struct vfs_file *from, struct vfs_file *to);
// Whether the first block is another file's. `history` has the log's epochs below offset `below`, and may be
// NULL if that is 0. Blocks.
bool segment_begins_foreign(struct vfs_file *file, const struct epoch_cache *history, log_offset below);

#endif
