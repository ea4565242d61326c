// SPDX-License-Identifier: Apache-2.0
// A read-only file whose bytes are a chunk in memory.
#ifndef KRAFT_STORAGE_CHUNK_FILE_H
#define KRAFT_STORAGE_CHUNK_FILE_H

#include "storage/vfs.h"

// Takes a reference of `bytes`. The file supports pread, cached and readahead.
struct vfs_file *chunk_file_new(struct chunk *bytes, size_t len);
// The bytes of such a file, borrowed, so that they can be sent without a copy. NULL for any other file.
struct chunk *chunk_file_bytes(const struct vfs_file *f);

#endif
