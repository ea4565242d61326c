// SPDX-License-Identifier: Apache-2.0
// Reads the intact batches of cutoff files or segments, and tells how their transactions ended.
#ifndef KRAFT_TOOLS_ADMIN_BATCH_FILES_H
#define KRAFT_TOOLS_ADMIN_BATCH_FILES_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"

enum batch_outcome {
    BATCH_VISIBLE,   // outside a transaction, or committed
    BATCH_ABORTED,   // its transaction was aborted
    BATCH_UNDECIDED, // the files do not show how its transaction ended
};

struct batch_files {
    struct slice *files;       // mapped, in offset order
    int files_count;           // of them
    struct found_marker *ends; // transaction markers, by producer and offset
    size_t ends_count;         // of them
    int64_t damaged_bytes;     // that are part of no intact batch
};

// A position in the files. Start with {0}.
struct batch_cursor {
    int file;             // index
    size_t pos;           // of the next batch in it
    const uint8_t *batch; // the current one; NULL before the first
    int64_t skipped;      // damaged bytes so far
    int64_t breaks;       // places so far where batches may be missing
};

// ERR_IO: a file cannot be read. ERR_INVALID: the offsets do not ascend. Close it also after an error.
int batch_files_open(struct batch_files *f, char *const *paths, int count, struct errmsg *msg);
// The same in steps, on a zeroed struct. The first closes `fd`, and reports errno if that is negative.
int batch_files_add(struct batch_files *f, int fd, const char *path, struct errmsg *msg);
int batch_files_index(struct batch_files *f, char *const *paths, struct errmsg *msg);
void batch_files_close(struct batch_files *f);
// Moves to the next batch with a valid checksum. False after the last.
bool batch_files_next(const struct batch_files *f, struct batch_cursor *at);
enum batch_outcome batch_files_outcome(const struct batch_files *f, const struct batch_cursor *at);
// The offset of the marker that ends the batch's transaction; -1 if it has none, or the files lack that.
log_offset batch_files_decided_at(const struct batch_files *f, const struct batch_cursor *at);

#endif
