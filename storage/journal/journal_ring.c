// SPDX-License-Identifier: Apache-2.0
// Keeps the open record in a buffer that begins with its first block, and writes whole blocks.
#include "storage/journal/journal_ring.h"

#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/layout.h"

// Beside what the owner keeps spare: an empty record that moves the tail, and the rest of its block.
#define SLACK_BYTES (2ULL * JOURNAL_BLOCK_BYTES)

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

static int fill(struct journal_ring *r)
{
    const struct vfs_ops *ops = r->file->fs->ops;
    uint64_t size = JOURNAL_BLOCK_BYTES + r->header.ring_bytes;
    int rc = 0;
    memset(r->buffer, 0, buffer_bytes(r));
    for (uint64_t pos = 0; pos < size && rc == 0; pos += buffer_bytes(r)) {
        size_t len = size - pos < buffer_bytes(r) ? size - pos : buffer_bytes(r);
        rc = ops->pwritev(r->file, &(struct iovec){r->buffer, len}, 1, pos);
    }
    if (rc == 0)
        rc = ops->sync(r->file);
    journal_header_encode(r->header, r->buffer); // last, so that a crash leaves no header on half a file
    if (rc == 0)
        rc = ops->pwritev(r->file, &(struct iovec){r->buffer, JOURNAL_BLOCK_BYTES}, 1, 0);
    memset(r->buffer, 0, JOURNAL_BLOCK_BYTES);
    return rc ? rc : ops->sync(r->file);
}

static void open_record(struct journal_ring *r, uint64_t pos)
{
    r->open = pos;
    r->added = pos + JOURNAL_RECORD_HEADER_BYTES;
}

int journal_ring_create(struct journal_ring *r, struct vfs *fs, const char *dir, struct journal_header header)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, dir, JOURNAL_NAME))
        return ERR_TOO_LARGE;
    *r = (struct journal_ring){.header = header, .head = header.ring_bytes, .tail = header.ring_bytes};
    open_record(r, r->head);
    int rc = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE | VFS_DIRECT, &r->file, NULL);
    if (rc)
        return rc;
    r->buffer = mem_aligned(JOURNAL_BLOCK_BYTES, buffer_bytes(r));
    struct vfs_stat st;
    r->inode = fs->ops->stat(fs, path, &st) == 0 ? st.inode : 0;
    rc = fill(r);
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
    vfs_file_unref(r->file);
    mem_free(r->buffer);
}

static bool leaves(const struct journal_ring *r, uint64_t end, uint64_t spare)
{
    return end + spare + SLACK_BYTES <= r->tail + r->header.ring_bytes;
}

static uint64_t end_of_lap(const struct journal_ring *r, uint64_t pos)
{
    return round_down(pos, r->header.ring_bytes) + r->header.ring_bytes;
}

int journal_ring_renew(struct journal_ring *r, const char *dir)
{
    struct journal_ring fresh;
    int rc = journal_ring_create(&fresh, r->file->fs, dir, r->header);
    if (rc)
        return rc;
    fresh.head = fresh.tail = end_of_lap(r, r->open);
    open_record(&fresh, fresh.head);
    journal_ring_close(r);
    *r = fresh;
    return 0;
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
