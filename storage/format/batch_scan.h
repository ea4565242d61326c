// SPDX-License-Identifier: Apache-2.0
// Walks the batches of a segment file, headers only or whole, with one read for as many as fit.
//
// It knows nothing of the log, so it cannot tell whether a batch belongs there. Use
// storage/log/segment_reader.h; the lint lists the few other users.
#ifndef KRAFT_STORAGE_BATCH_SCAN_H
#define KRAFT_STORAGE_BATCH_SCAN_H

#include "core/base/err.h"
#include "core/base/types.h"
#include "storage/vfs.h"

#define BATCH_SCAN_BYTES 4096u             // of a short look: what lies between two index entries
#define BATCH_SCAN_LONG_BYTES (256u << 10) // of a long walk (recovery, replay)

struct batch_scan {
    struct vfs_file *file; // borrowed
    uint64_t pos;          // of the current batch
    uint64_t end;          // bytes of the file that count
    uint8_t *buf;          // what was read
    size_t cap;            // room in `buf`
    uint64_t buf_pos;      // file position of buf[0]
    size_t buf_len;        // bytes in `buf`
    uint8_t *owned;        // allocated here, or NULL where `buf` is the caller's
    bool nowait;           // ERR_BUSY instead of reading what is not in the page cache
    size_t readahead;      // bytes of the next read; doubles up to `readahead_max`, and is 0 after an error
    size_t readahead_max;
    uint64_t readahead_to; // no byte from here on is read before it is asked for
};

// `buf` NULL: memory of its own, `cap` bytes, freed by fini.
void batch_scan_init(struct batch_scan *s, struct vfs_file *file, uint64_t pos, uint64_t end, uint8_t *buf,
                     size_t cap);
void batch_scan_fini(struct batch_scan *s);
// The header of the batch at `pos`, valid until the next call; *size its bytes.
//   0             there is a batch header, and all of the batch lies before `end`
//   ERR_NOTFOUND  `pos` is the end: an orderly end
//   ERR_AGAIN     the bytes up to `end` are less than the batch (torn); *size is what it says, 0 without a
//   header ERR_CORRUPT   this is no batch: length, magic, offset delta ERR_BUSY      nowait: not in the page
//   cache other         the read failed
int batch_scan_header(struct batch_scan *s, const uint8_t **header, size_t *size);
// The same with all bytes of the batch. Does not check the checksum.
int batch_scan_whole(struct batch_scan *s, const uint8_t **batch, size_t *size);
// The same, but ERR_CORRUPT if the checksum is wrong.
int batch_scan_checked(struct batch_scan *s, const uint8_t **batch, size_t *size);
// Brings `len` bytes from `pos` on into the buffer.
int batch_scan_fetch(struct batch_scan *s, size_t len);
// The same, but returns them, or NULL after an error.
const uint8_t *batch_scan_bytes(struct batch_scan *s, size_t len);
// Moves on to the next position below `stop` that looks like a header, passing blocks that cannot be read.
bool batch_scan_find_header(struct batch_scan *s, uint64_t stop);
// Copies the header at `pos` and leaves the buffer as it is. False: there is none, or it cannot be read.
bool batch_scan_peek(const struct batch_scan *s, uint8_t *header);
// For a position without a batch: all bytes of the v0 or v1 message there, with the errors above. Does not
// check the checksum.
int batch_scan_legacy(struct batch_scan *s, const uint8_t **message, size_t *size);
static inline void batch_scan_skip(struct batch_scan *s, size_t size)
{
    s->pos += size;
}

#endif
