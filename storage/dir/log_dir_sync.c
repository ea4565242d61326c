// SPDX-License-Identifier: Apache-2.0
// Syncs closed logs file by file, for a clean shutdown on a file system whose syncfs hides write errors.
#include "core/base/mem.h"
#include "core/base/path.h"
#include "storage/dir/log_dir_impl.h"

struct folder {
    struct vfs *fs; // the disk
    char *path;     // of one partition
};

static int sync_file(void *data, const char *name, bool is_dir)
{
    const struct folder *folder = data;
    struct vfs_file *f;
    if (is_dir)
        return 0;
    char *path = path_join(folder->path, name);
    int rc = folder->fs->ops->open(folder->fs, path, VFS_READ, &f, NULL);
    mem_free(path);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    rc = folder->fs->ops->sync(f);
    vfs_file_unref(f);
    return rc;
}

int log_dir__sync_files(struct log_dir *d, const char *name)
{
    struct folder folder = {d->fs, path_join(d->path, name)};
    int rc = d->fs->ops->list(d->fs, folder.path, sync_file, &folder);
    if (rc == 0)
        rc = d->fs->ops->sync_dir(d->fs, folder.path);
    mem_free(folder.path);
    return rc == ERR_NOTFOUND ? 0 : rc; // deleted after it was closed
}

int log_dir__sync_each_closed(struct log_dir *d, struct errmsg *msg)
{
    int rc = d->fs->ops->sync_fs(d->fs, d->path); // writes in bulk, so the calls below mostly collect errors
    size_t at = 0;
    for (const struct hmap_slot *slot; rc == 0 && (slot = hmap_next(&d->closed, &at));) {
        const struct log_dir_saved *s = slot->value;
        if (s->manifest && (s->changed || s->recovery < s->expected.end))
            rc = log_dir__sync_files(d, s->name);
    }
    if (rc == 0)
        rc = d->fs->ops->sync_dir(d->fs, d->path);
    if (rc == 0)
        return 0;
    if (rc != ERR_BUSY) // out of descriptors; the disk is fine
        log_dir_offline(d, "cannot sync the logs in %s: %s", d->path, err_text(rc));
    return err_set(msg, rc, "cannot sync the logs in %s: %s", d->path, err_text(rc));
}
