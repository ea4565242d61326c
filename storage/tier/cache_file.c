// SPDX-License-Identifier: Apache-2.0
// Creates the unnamed files of the remote read cache.
#include "storage/tier/cache_file.h"

#include "storage/layout.h"

int cache_file_on_disk(struct vfs *fs, const char *dir, struct mutex *naming, struct slice bytes,
                       struct vfs_file **out, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, dir, CACHE_FILE_NAME))
        return err_set(msg, ERR_INVALID, "the path %s is too long", dir);
    struct vfs_file *file = NULL;
    mutex_lock(naming);
    int err = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE, &file, msg);
    bool opened = err == 0;
    if (opened)
        err = fs->ops->unlink(fs, path);
    mutex_unlock(naming);
    if (!opened)
        return err;
    if (err == 0)
        err = fs->ops->pwritev(file, &(struct iovec){(void *)(uintptr_t)bytes.data, bytes.len}, 1, 0);
    if (err != 0) {
        vfs_file_unref(file);
        return err_set(msg, err, "cannot write %s: %s", path, err_text(err));
    }
    *out = file;
    return 0;
}
