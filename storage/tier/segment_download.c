// SPDX-License-Identifier: Apache-2.0
// Reads a remote segment's verified chunks. A download writes them to a temporary file, and renames that.
#include "storage/tier/segment_download.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/layout.h"

#define TEMPORARY_NAME "download.tmp" // the load of a log removes what a crash has left of it

static int disk_error(const struct remote_download *d, int rc, struct errmsg *msg)
{
    return rc ? err_set(msg, rc, "cannot write %s: %s", d->path, err_text(rc)) : 0;
}

static size_t bytes_below(struct slice batches, log_offset until)
{
    size_t bytes = 0;
    for (struct batch_iter it = batch_iter_of(batches);
         batch_iter_next(&it) && batch_base_offset(it.batch) < until;)
        bytes += it.size;
    return bytes;
}

static int copy_chunk(struct object_store *s, const struct remote_download *d,
                      const struct remote_chunk *chunk, struct vfs_file *file, const struct store_call *call,
                      struct errmsg *msg)
{
    uint8_t *buf = mem_alloc(chunk->bytes);
    int rc = remote_chunk_load(s, d->segment, d->partition, chunk, buf, call, msg);
    struct iovec iov = {buf, rc ? 0 : bytes_below(slice_of(buf, chunk->bytes), d->until)};
    if (iov.iov_len > 0) {
        rc = d->fs->ops->pwritev(file, &iov, 1, chunk->pos);
        rc = disk_error(d, rc ? rc : vfs_pace_writes(file, chunk->pos, iov.iov_len), msg);
    }
    mem_free(buf);
    return rc;
}

static int fill(struct object_store *s, const struct remote_download *d, struct vfs_file *file,
                const struct store_call *call, struct errmsg *msg)
{
    struct remote_footer footer;
    int rc = remote_footer_load(s, d->segment, d->partition, &footer, call, msg);
    for (uint32_t i = 0; rc == 0 && i < footer.chunks_count && footer.chunks[i].base < d->until; i++)
        rc = copy_chunk(s, d, &footer.chunks[i], file, call, msg);
    remote_footer_fini(&footer);
    return rc ? rc : disk_error(d, d->fs->ops->sync(file), msg);
}

int remote_segment_download(struct object_store *s, const struct remote_download *d,
                            const struct store_call *call, struct errmsg *msg)
{
    char temporary[LAYOUT_PATH_BYTES];
    struct vfs_file *file;
    if (!layout_join(temporary, d->dir, TEMPORARY_NAME))
        return disk_error(d, ERR_TOO_LARGE, msg);
    int rc = d->fs->ops->open(d->fs, temporary, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file, NULL);
    if (rc)
        return disk_error(d, rc, msg);
    rc = fill(s, d, file, call, msg);
    vfs_file_unref(file);
    rc = rc ? rc : disk_error(d, d->fs->ops->rename(d->fs, temporary, d->path), msg);
    if (rc) {
        (void)d->fs->ops->unlink(d->fs, temporary);
        return rc;
    }
    rc = disk_error(d, d->fs->ops->sync_dir(d->fs, d->dir), msg);
    if (rc) // the next attempt would take it for durable
        (void)d->fs->ops->unlink(d->fs, d->path);
    return rc;
}

int remote_segment_last_batch(struct object_store *s, const struct remote_entry *segment,
                              partition_id partition, struct slice *batch, struct errmsg *msg)
{
    struct remote_footer footer;
    *batch = SLICE_NULL;
    int rc = remote_footer_load(s, segment, partition, &footer, NULL, msg);
    if (rc == 0 && footer.chunks_count > 0) {
        const struct remote_chunk *chunk = &footer.chunks[footer.chunks_count - 1];
        uint8_t *buf = mem_alloc(chunk->bytes);
        struct slice last = SLICE_NULL;
        rc = remote_chunk_load(s, segment, partition, chunk, buf, NULL, msg);
        for (struct batch_iter it = batch_iter_of(slice_of(buf, rc ? 0 : chunk->bytes));
             batch_iter_next(&it);)
            last = slice_of(it.batch, it.size);
        if (last.len > 0)
            *batch = slice_of(mem_dup(last.data, last.len), last.len);
        mem_free(buf);
    }
    remote_footer_fini(&footer);
    return rc;
}
