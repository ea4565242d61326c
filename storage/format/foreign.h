// SPDX-License-Identifier: Apache-2.0
// Tells intact data that Kraft does not understand from damage. Damage is repaired; such data is left alone.
#ifndef KRAFT_STORAGE_FOREIGN_H
#define KRAFT_STORAGE_FOREIGN_H

#include "core/base/err.h"
#include "storage/vfs.h"

enum foreign_kind {
    FOREIGN_OLD_MESSAGES, // message formats v0 and v1
    FOREIGN_NEWER_FORMAT, // a batch or file of an unknown version
    FOREIGN_WIDE_SEGMENT, // offsets or positions that an index cannot hold
    FOREIGN_TIERED,       // the oldest records are in Kafka's remote storage
};

// Returns ERR_UNSUPPORTED with a message that says what `path` holds and what the operator can do.
int foreign_error(struct errmsg *msg, enum foreign_kind kind, const char *path);

// For a reader that finds no good batch at `pos` of a segment of `end` bytes. Returns the size of the v0 or
// v1 message there, if its checksum is right. Returns 0 otherwise, and if it cannot be read. Blocks.
size_t foreign_old_message_at(struct vfs_file *file, uint64_t pos, uint64_t end);

#endif
