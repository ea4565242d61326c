// SPDX-License-Identifier: Apache-2.0
// Keeping aside what recovery cuts off.
#include "storage/aside/log_salvage.h"
#include <stdio.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/aside/cutoff.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_impl.h"
#include "storage/log/segment_reader.h"
#include "storage/small_file.h"

#define COPY_BYTES (256u << 10)
#define SECTOR_BYTES 4096U
#define NAMES_MAX 1000 // .cutoff, .cutoff.1, ...

// ---- counting ---------------------------------------------------------------------------------------------
// The good batches from `pos` on that can be reached. Only for the reports.
static void count_batches(const struct salvage_args *a, struct vfs_file *file, uint64_t pos, log_offset next,
                          struct salvage *out)
{
    struct segment_reader r;
    struct slice b;
    log_offset end = 0;
    segment_reader_init(&r, &(struct segment){.base = a->base, .size = a->size}, file);
    segment_reader_resume(&r, pos, next);
    for (int rc; (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND;) {
        if (rc == 0) {
            out->batches++;
            end = batch_next_offset(b.data);
        }
    }
    segment_reader_fini(&r);
    if (end > 0 && a->log && a->log->dir->phase != LOG_DIR_LOADED)
        log_dir_store_cut(a->log, LOG_CUT_END, end);
}

// ---- copying ----------------------------------------------------------------------------------------------
static int free_name(const struct salvage_args *a, const char *stem, char *name, size_t size, char *path)
{
    for (int i = 0; i < NAMES_MAX; i++) {
        struct vfs_stat st;
        if (i == 0)
            (void)snprintf(name, size, "%s.cutoff", stem);
        else
            (void)snprintf(name, size, "%s.cutoff.%d", stem, i);
        if (!layout_join(path, a->at->dir, name))
            return ERR_TOO_LARGE;
        if (a->at->fs->ops->stat(a->at->fs, path, &st) == ERR_NOTFOUND)
            return 0;
    }
    return ERR_EXISTS;
}

int log_salvage_read(struct vfs_file *file, uint8_t *buf, size_t len, uint64_t pos, size_t *got,
                     bool *unreadable)
{
    int rc = file->fs->ops->pread(file, buf, len, pos, got);
    if (rc != ERR_IO)
        return rc;
    for (size_t done = 0, piece = 0; done < len; done += piece) {
        piece = SECTOR_BYTES - (pos + done) % SECTOR_BYTES;
        piece = piece < len - done ? piece : len - done;
        if (file->fs->ops->pread(file, buf + done, piece, pos + done, got) != 0 || *got < piece) {
            memset(buf + done, 0, piece);
            *unreadable = true;
        }
    }
    *got = len;
    return 0;
}

int log_salvage_copy(struct vfs_file *from, uint64_t begin, uint64_t end, const char *dir, const char *to,
                     bool *zeros)
{
    struct vfs *fs = from->fs;
    struct vfs_file *out;
    int rc = fs->ops->open(fs, to, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &out, NULL);
    if (rc)
        return rc;
    uint8_t *buf = mem_alloc(COPY_BYTES);
    *zeros = true;
    for (uint64_t pos = begin; pos < end && rc == 0;) {
        size_t want = end - pos < COPY_BYTES ? (size_t)(end - pos) : COPY_BYTES, got = 0;
        rc = log_salvage_read(from, buf, want, pos, &got, &(bool){false});
        if (rc || got == 0)
            break;
        for (size_t i = 0; i < got && *zeros; i++)
            *zeros = buf[i] == 0;
        struct iovec iov = {buf, got};
        rc = fs->ops->pwritev(out, &iov, 1, pos - begin);
        if (rc == 0)
            rc = vfs_pace_writes(out, pos - begin, got);
        pos += got;
    }
    if (rc == 0)
        rc = fs->ops->sync(out);
    vfs_file_unref(out);
    mem_free(buf);
    if (rc || *zeros)
        (void)fs->ops->unlink(fs, to);
    if (rc == 0)
        rc = fs->ops->sync_dir(fs, dir);
    return rc;
}

int log_salvage_tail(const struct salvage_args *a, struct salvage *out, struct errmsg *msg)
{
    *out = (struct salvage){0};
    struct vfs *fs = a->at->fs;
    char path[LAYOUT_PATH_BYTES], kept[LAYOUT_PATH_BYTES], stem[32];
    (void)snprintf(stem, sizeof(stem), "%020lld", (long long)a->next);
    if (!layout_path(path, a->at->dir, a->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", a->at->dir);
    struct vfs_file *file;
    int rc = fs->ops->open(fs, path, VFS_WRITE, &file, msg);
    if (rc)
        return rc;
    bool zeros = false;
    if (a->pos < a->size) {
        count_batches(a, file, a->pos, a->next, out);
        rc = free_name(a, stem, out->name, sizeof(out->name), kept);
        if (rc == 0)
            rc = log_salvage_copy(file, a->pos, a->size, a->at->dir, kept, &zeros);
        if (rc == ERR_NOSPACE && log_dir__give_reserve(a->dir))
            rc = log_salvage_copy(file, a->pos, a->size, a->at->dir, kept, &zeros);
        out->dropped = rc == ERR_NOSPACE;
        rc = out->dropped ? 0 : rc;
        if (zeros || out->dropped)
            out->name[0] = 0;
    }
    if (rc) {
        vfs_file_unref(file);
        return err_set(msg, rc, "cannot save the data to be truncated from %s at byte %llu: %s", path,
                       (unsigned long long)a->pos, err_text(rc));
    }
    rc = fs->ops->truncate(file, a->pos);
    if (rc == 0)
        rc = plog__sync(file);
    vfs_file_unref(file);
    return rc ? err_set(msg, rc, "cannot truncate %s at byte %llu: %s", path, (unsigned long long)a->pos,
                        err_text(rc))
              : 0;
}

int log_salvage_damage(const struct salvage_args *a, struct vfs_file *file, char kept[LAYOUT_PATH_BYTES],
                       struct errmsg *msg)
{
    char stem[32], name[CUTOFF_NAME_BYTES];
    bool zeros;
    (void)snprintf(stem, sizeof(stem), "%020lld.damaged", (long long)a->next);
    int rc = free_name(a, stem, name, sizeof(name), kept);
    if (rc == 0)
        rc = log_salvage_copy(file, a->pos, a->size, a->at->dir, kept, &zeros);
    return rc ? err_set(msg, rc, "cannot write %s/%s: %s", a->at->dir, name, err_text(rc)) : 0;
}

int log_salvage_batches(const struct segment_place *at, struct slice batches, struct errmsg *msg)
{
    char stem[32], name[CUTOFF_NAME_BYTES], kept[LAYOUT_PATH_BYTES];
    (void)snprintf(stem, sizeof(stem), "%020lld", (long long)batch_base_offset(batches.data));
    int rc = free_name(&(struct salvage_args){.at = at}, stem, name, sizeof(name), kept);
    return rc ? err_set(msg, rc, "cannot write %s/%s: %s", at->dir, name, err_text(rc))
              : small_file_replace(at->fs, kept, batches, true, msg);
}

int log_salvage_found(const struct salvage_args *a, const char *path)
{
    char stem[32], name[CUTOFF_NAME_BYTES], kept[LAYOUT_PATH_BYTES];
    (void)snprintf(stem, sizeof(stem), "%020lld.found", (long long)a->base);
    int rc = free_name(a, stem, name, sizeof(name), kept);
    return rc ? rc : a->at->fs->ops->rename(a->at->fs, path, kept);
}

int log_salvage_segment(const struct salvage_args *a, struct salvage *out, struct errmsg *msg)
{
    *out = (struct salvage){0};
    struct vfs *fs = a->at->fs;
    char path[LAYOUT_PATH_BYTES], kept[LAYOUT_PATH_BYTES], stem[32];
    (void)snprintf(stem, sizeof(stem), "%020lld.log", (long long)a->base);
    if (!layout_path(path, a->at->dir, a->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", a->at->dir);
    struct vfs_file *file;
    int rc = fs->ops->open(fs, path, VFS_READ, &file, msg);
    if (rc)
        return rc;
    count_batches(a, file, 0, a->base, out);
    vfs_file_unref(file);
    rc = free_name(a, stem, out->name, sizeof(out->name), kept);
    if (rc == 0)
        rc = fs->ops->rename(fs, path, kept);
    if (rc)
        return err_set(msg, rc, "cannot rename %s: %s", path, err_text(rc));
    rc = segment_remove_files(a->base, a->at, LAYOUT_PLAIN, false);
    if (rc == 0)
        rc = fs->ops->sync_dir(fs, a->at->dir);
    return rc ? err_set(msg, rc, "cannot set segment %s aside: %s", path, err_text(rc)) : 0;
}
