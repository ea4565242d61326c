// SPDX-License-Identifier: Apache-2.0
// Serves the reads of a file from a chunk.
#include "storage/chunk_file.h"

#include "core/base/mem.h"

struct memory_file {
    struct vfs_file file; // first
    struct vfs fs;
    struct chunk *bytes;
    size_t len;
};

static int memory_pread(struct vfs_file *f, void *buf, size_t len, uint64_t pos, size_t *got)
{
    const struct memory_file *m = (const struct memory_file *)f;
    size_t rest = pos < m->len ? m->len - (size_t)pos : 0;
    *got = len < rest ? len : rest;
    if (*got > 0)
        memcpy(buf, m->bytes->data + pos, *got);
    return 0;
}

static int memory_cached(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    return 1;
}

static int memory_readahead(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    return 0;
}

static int memory_read_all(struct rope_file *f, void *buf, size_t len, uint64_t pos)
{
    size_t got;
    (void)memory_pread((struct vfs_file *)f, buf, len, pos, &got);
    return got == len ? 0 : ERR_IO;
}

static void memory_free(struct rope_file *f)
{
    chunk_unref(((struct memory_file *)f)->bytes);
    mem_free(f);
}

static const struct vfs_ops memory_ops = {
    .name = "memory", .pread = memory_pread, .cached = memory_cached, .readahead = memory_readahead};

struct vfs_file *chunk_file_new(struct chunk *bytes, size_t len)
{
    struct memory_file *m = mem_alloc(sizeof *m);
    *m = (struct memory_file){
        .file = {.rope = {.refs = 1, .fd = -1, .read = memory_read_all, .free = memory_free}, .fs = &m->fs},
        .fs = {&memory_ops},
        .bytes = chunk_ref(bytes),
        .len = len};
    return &m->file;
}

struct chunk *chunk_file_bytes(const struct vfs_file *f)
{
    return f->fs->ops == &memory_ops ? ((const struct memory_file *)f)->bytes : NULL;
}
