// SPDX-License-Identifier: Apache-2.0
// Reads what a stray's name and its last segment say, without opening it as a log.
#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/format/sparse_index.h"
#include "storage/aside/log_aside.h"
#include "storage/small_file.h"

#define BASE_DIGITS 20 // of a segment's name

bool log_aside_is_kept(const struct aside_item *stray)
{
    const char *id = strrchr(stray->name, '.');
    return id && strncmp(id + 1, STRAY_KEPT_PREFIX, strlen(STRAY_KEPT_PREFIX)) == 0;
}

struct last_segment {
    struct vfs *fs;
    const char *folder;
    char base[BASE_DIGITS + 1]; // of the last one with records; empty: none
    uint64_t size;
};

static int note_segment(void *data, const char *name, bool is_dir)
{
    struct last_segment *last = data;
    if (strspn(name, "0123456789") != BASE_DIGITS || strcmp(name + BASE_DIGITS, ".log") != 0 ||
        strncmp(name, last->base, BASE_DIGITS) < 0)
        return 0;
    struct vfs_stat file;
    char *path = path_join(last->folder, name);
    int err = last->fs->ops->stat(last->fs, path, &file);
    mem_free(path);
    if (err == 0 && file.size > 0) {
        memcpy(last->base, name, BASE_DIGITS);
        last->size = file.size;
    }
    return err;
}

static char *file_of(const struct last_segment *last, const char *suffix)
{
    char name[BASE_DIGITS + sizeof ".index"];
    (void)snprintf(name, sizeof name, "%s%s", last->base, suffix);
    return path_join(last->folder, name);
}

// 0 without a usable index.
static uint64_t last_indexed_position(const struct last_segment *last)
{
    char *path = file_of(last, ".index");
    char *bytes = NULL;
    size_t len = 0;
    struct sparse_index index;
    sparse_index_init(&index);
    if (small_file_read(last->fs, path, &bytes, &len, NULL) == 0) {
        (void)sparse_index_decode_offsets(&index, slice_of(bytes, len), last->size, NULL);
        mem_free(bytes);
    }
    uint64_t pos = sparse_index_before(&index, last->size - 1);
    sparse_index_fini(&index);
    mem_free(path);
    return pos;
}

// The checksum does not cover offsets and epochs, so these must rise from the segment's base.
static int scan_to_end(struct vfs_file *file, const struct last_segment *last, leader_epoch *epoch,
                       log_offset *end)
{
    struct batch_scan scan;
    batch_scan_init(&scan, file, last_indexed_position(last), last->size, NULL, BATCH_SCAN_LONG_BYTES);
    *epoch = -1;
    *end = strtoll(last->base, NULL, 10);
    int err = 0;
    while (err == 0 && scan.pos < last->size) {
        const uint8_t *batch = NULL;
        size_t size = 0;
        err = batch_scan_checked(&scan, &batch, &size);
        if (err == 0 && (batch_base_offset(batch) < *end || batch_base_offset(batch) > INT64_MAX / 2 ||
                         batch_leader_epoch(batch) < *epoch))
            err = ERR_CORRUPT;
        if (err == 0) {
            *epoch = batch_leader_epoch(batch);
            *end = batch_last_offset(batch) + 1;
            batch_scan_skip(&scan, size);
        }
    }
    batch_scan_fini(&scan);
    return err;
}

int log_aside_find_end(struct log_dir *d, const struct aside_item *stray, leader_epoch *epoch,
                       log_offset *end)
{
    char *folder = path_join(log_dir_path(d), stray->name);
    struct last_segment last = {.fs = log_dir_fs(d), .folder = folder};
    int err = last.fs->ops->list(last.fs, folder, note_segment, &last);
    if (err == 0 && last.size == 0)
        err = ERR_NOTFOUND;
    struct vfs_file *file = NULL;
    if (err == 0) {
        char *path = file_of(&last, ".log");
        err = last.fs->ops->open(last.fs, path, VFS_READ, &file, NULL);
        mem_free(path);
    }
    if (err == 0) {
        err = scan_to_end(file, &last, epoch, end);
        vfs_file_unref(file);
    }
    mem_free(folder);
    return err;
}
