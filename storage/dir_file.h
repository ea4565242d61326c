// SPDX-License-Identifier: Apache-2.0
// Looks at a small file by its directory and name, for callers that treat every failure as its absence.
#ifndef KRAFT_STORAGE_DIR_FILE_H
#define KRAFT_STORAGE_DIR_FILE_H

#include "storage/layout.h"
#include "storage/small_file.h"

static inline bool dir_file_exists(struct vfs *fs, const char *dir, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    return layout_join(path, dir, name) && fs->ops->stat(fs, path, &st) == 0;
}

// NULL if it cannot be read; the caller frees it.
static inline char *dir_file_read(struct vfs *fs, const char *dir, const char *name, size_t *len)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL;
    *len = 0;
    return layout_join(path, dir, name) && small_file_read(fs, path, &text, len, NULL) == 0 ? text : NULL;
}

#endif
