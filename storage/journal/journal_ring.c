// SPDX-License-Identifier: Apache-2.0
// Keeps the open record in a buffer that begins with its first block, and writes whole blocks.
#include "storage/journal/journal_ring.h"

#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/layout.h"

// Beside what the owner keeps spare: an empty record that moves the tail, and the rest of its block.
#define SLACK_BYTES (2ULL * JOURNAL_BLOCK_BYTES)
#define TOUCH_BYTES (256U << 10) // one operation of a cloud volume, and 2 ms of its bandwidth

static uint64_t round_down(uint64_t n, uint64_t unit)
{
    return n - n % unit;
}

static uint64_t round_up(uint64_t n, uint64_t unit)
{
    return round_down(n + unit - 1, unit);
}

static size_t buffer_bytes(const struct journal_ring *r)
{
    return r->header.ring_bytes < JOURNAL_RECORD_BYTES_MAX ? r->header.ring_bytes : JOURNAL_RECORD_BYTES_MAX;
}

// A file system that cannot reserve space goes without.
static int lay_out(struct journal_ring *r)
{
    const struct vfs_ops *ops = r->file->fs->ops;
    uint64_t size = JOURNAL_BLOCK_BYTES + r->header.ring_bytes;
    int rc = ops->allocate(r->file, 0, size);
    if (rc == 0 || rc == ERR_UNSUPPORTED)
        rc = ops->truncate(r->file, size);
    if (rc == 0)
        rc = ops->sync(r->file);
    journal_header_encode(r->header, r->buffer); // last, so that a crash leaves no header on half a file
    if (rc == 0)
        rc = ops->pwritev(r->file, &(struct iovec){r->buffer, JOURNAL_BLOCK_BYTES}, 1, 0);
    return rc ? rc : ops->sync(r->file);
}

static uint64_t end_of_lap(const struct journal_ring *r, uint64_t pos)
{
    return round_down(pos, r->header.ring_bytes) + r->header.ring_bytes;
}

static void open_record(struct journal_ring *r, uint64_t pos)
{
    r->open = pos;
    r->added = pos + JOURNAL_RECORD_HEADER_BYTES;
}

int journal_ring_create(struct journal_ring *r, struct vfs *fs, const char *dir, struct journal_header header,
                        uint64_t after)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, dir, JOURNAL_NAME))
        return ERR_TOO_LARGE;
    *r = (struct journal_ring){.header = header};
    r->head = r->tail = end_of_lap(r, after);
    open_record(r, r->head);
    int rc = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE | VFS_DIRECT, &r->file, NULL);
    if (rc)
        return rc;
    r->buffer = mem_aligned(JOURNAL_BLOCK_BYTES, buffer_bytes(r));
    struct vfs_stat st;
    r->inode = fs->ops->stat(fs, path, &st) == 0 ? st.inode : 0;
    rc = lay_out(r);
    if (rc == 0)
        rc = fs->ops->sync_dir(fs, dir);
    if (rc) {
        journal_ring_close(r);
        (void)fs->ops->unlink(fs, path);
    }
    return rc;
}

void journal_ring_close(struct journal_ring *r)
{
    if (r->file)
        vfs_file_unref(r->file);
    mem_free(r->buffer);
    r->file = NULL;
    r->buffer = NULL;
}

static bool leaves(const struct journal_ring *r, uint64_t end, uint64_t spare)
{
    return end + spare + SLACK_BYTES <= r->tail + r->header.ring_bytes;
}

int journal_ring_reserve(struct journal_ring *r, size_t bytes, uint64_t spare, uint8_t **out)
{
    bool wraps = r->added + bytes > end_of_lap(r, r->open);
    bool overflows = r->added + bytes > round_down(r->open, JOURNAL_BLOCK_BYTES) + buffer_bytes(r);
    if (journal_ring_has_entries(r) && (wraps || overflows))
        return ERR_AGAIN;
    uint64_t at = wraps ? end_of_lap(r, r->open) + JOURNAL_RECORD_HEADER_BYTES : r->added;
    if (!leaves(r, at + bytes, spare))
        return ERR_NOSPACE;
    if (wraps)
        open_record(r, end_of_lap(r, r->open));
    size_t offset = at - round_down(r->open, JOURNAL_BLOCK_BYTES);
    MUST(offset + bytes <= buffer_bytes(r));
    *out = r->buffer + offset;
    return 0;
}

// The first write to a reserved block changes the file's inode, which makes its sync several times as dear.
// Filling the whole file in advance would keep a slow volume busy for seconds at each start. So a write that
// enters untouched blocks goes on with zeros, and the next writes find their blocks ready. Returns its
// length.
static size_t touch_ahead(struct journal_ring *r, uint64_t at, size_t len)
{
    if (at + len <= r->touched)
        return len;
    uint64_t end = round_up(at + len, TOUCH_BYTES);
    end = end < r->header.ring_bytes ? end : r->header.ring_bytes;
    r->touched = end - at < buffer_bytes(r) ? end : at + buffer_bytes(r);
    return r->touched - at;
}

int journal_ring_write(struct journal_ring *r, uint64_t tail)
{
    uint64_t first = round_down(r->open, JOURNAL_BLOCK_BYTES);
    size_t used = r->added - first;
    size_t len = round_up(used, JOURNAL_BLOCK_BYTES);
    MUST(first + len <= r->tail + r->header.ring_bytes);
    uint8_t *at = r->buffer + (r->open - first);
    struct journal_record record = {.pos = r->open,
                                    .follows = r->head,
                                    .tail = tail,
                                    .entries = slice_of(at + JOURNAL_RECORD_HEADER_BYTES,
                                                        r->added - r->open - JOURNAL_RECORD_HEADER_BYTES)};
    journal_record_seal(&record, r->header.salt, at);
    len = touch_ahead(r, first % r->header.ring_bytes, len);
    memset(r->buffer + used, 0, len - used);
    const struct vfs_ops *ops = r->file->fs->ops;
    int rc = ops->pwritev(r->file, &(struct iovec){r->buffer, len}, 1,
                          JOURNAL_BLOCK_BYTES + first % r->header.ring_bytes);
    if (rc == 0)
        rc = ops->sync(r->file);
    if (rc)
        return rc;
    r->head = r->added;
    r->tail = tail;
    memmove(r->buffer, r->buffer + round_down(used, JOURNAL_BLOCK_BYTES), used % JOURNAL_BLOCK_BYTES);
    uint64_t next_lap = end_of_lap(r, r->head);
    open_record(r, r->head + JOURNAL_RECORD_HEADER_BYTES > next_lap ? next_lap : r->head);
    return 0;
}
