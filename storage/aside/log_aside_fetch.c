// SPDX-License-Identifier: Apache-2.0
// Finds a file of an item that is set aside, and reads a part of it.
#include "storage/aside/log_aside_fetch.h"

#include <stdlib.h>

#include "core/base/strbuf.h"
#include "storage/format/partition_metadata.h"
#include "storage/dir/log_dir_impl.h"

#define OFFSET_DIGITS 20
#define SEGMENT_NAME_BYTES (OFFSET_DIGITS + sizeof ".log")

static int note_segment(void *names, const char *name, bool is_dir)
{
    if (!is_dir && strspn(name, "0123456789") == OFFSET_DIGITS && strcmp(name + OFFSET_DIGITS, ".log") == 0)
        strbuf_add(names, name, SEGMENT_NAME_BYTES);
    return 0;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

static int find_segment(struct log_dir *d, const struct aside_item *stray, struct aside_read *r,
                        char path[LAYOUT_PATH_BYTES])
{
    char folder[LAYOUT_PATH_BYTES];
    struct strbuf names = {0};
    log_dir__path(d, stray->name, folder);
    int rc = d->fs->ops->list(d->fs, folder, note_segment, &names);
    r->files = (int32_t)(names.len / SEGMENT_NAME_BYTES);
    if (rc == 0 && names.data && r->file < r->files) {
        qsort(names.data, (size_t)r->files, SEGMENT_NAME_BYTES, compare_names);
        rc = layout_join(path, folder, names.data + (size_t)r->file * SEGMENT_NAME_BYTES) ? 0 : ERR_INVALID;
    }
    strbuf_fini(&names);
    return rc;
}

int log_aside_fetch(struct log_dir *d, const struct aside_item *item, struct aside_read *r,
                    struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file = NULL;
    size_t room = r->size;
    r->size = 0;
    r->files = 1;
    log_dir__path(d, item->name, path);
    int rc = item->reason == ASIDE_STRAY ? find_segment(d, item, r, path) : 0;
    if (rc == 0 && r->file < r->files && (rc = d->fs->ops->open(d->fs, path, VFS_READ, &file, NULL)) == 0) {
        rc = d->fs->ops->pread(file, r->buffer, room, r->position, &r->size);
        vfs_file_unref(file);
    }
    return rc ? err_set(msg, rc, "cannot read %s: %s", path, err_text(rc)) : 0;
}

struct uuid log_aside_topic_id(struct log_dir *d, const struct aside_item *stray)
{
    char folder[LAYOUT_PATH_BYTES];
    struct uuid id;
    struct errmsg why;
    log_dir__path(d, stray->name, folder);
    return partition_metadata_read(d->fs, folder, &id, &why) == 0 ? id : UUID_ZERO;
}
