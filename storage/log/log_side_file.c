// SPDX-License-Identifier: Apache-2.0
// Reads and replaces the small files of a partition's directory by name.
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

static int path_of(const struct partition_log *log, const char *name, char path[LAYOUT_PATH_BYTES],
                   struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    return layout_join(path, dir, name) ? 0 : err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
}

int plog__read_file(const struct partition_log *log, const char *name, char **out, size_t *len,
                    struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    return rc ? rc
              : file_cache_read_small(log_dir__files(log->dir), log_dir_fs(log->dir), path, out, len, msg);
}

int plog__replace_file(const struct partition_log *log, const char *name, struct slice bytes, bool durable,
                       struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    return rc ? rc
              : file_cache_replace_small(log_dir__files(log->dir), log_dir_fs(log->dir), path, bytes, durable,
                                         msg);
}

int plog__remove_file(const struct partition_log *log, const char *name, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    int rc = path_of(log, name, path, msg);
    return rc ? rc : small_file_remove(log_dir_fs(log->dir), path, msg);
}

int plog__save_file(struct partition_log *log, const char *name, struct slice bytes, struct errmsg *msg)
{
    int rc = plog__replace_file(log, name, bytes, false, msg);
    log->loaded->names_changed += rc == 0;
    log->loaded->epochs_written += rc == 0;
    return rc;
}
