// SPDX-License-Identifier: Apache-2.0
// Makes and removes a temporary directory, or locks one that --dev has made and keeps.
//
// Only a directory from mkdtemp is ever removed. A process of its own does that once all others have ended,
// so it also happens after SIGKILL.
#include "tools/kraft-server/dev_data.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "storage/file_modes.h"
#include "tools/kraft-format/format.h"

#define MARK_NAME "dev-cluster" // one line: the number of nodes, a space and the cluster id
#define MARK_BYTES (2 + UUID_TEXT_BYTES)
#define WALK_FILES 16

static int failed(struct errmsg *msg, const char *path, const char *what)
{
    return err_set(msg, ERR_IO, "%s cannot be %s: %s", path, what, strerror(errno));
}

static int resolve(struct dev_data *d, const char *path, struct errmsg *msg)
{
    if (!realpath(path, d->path))
        return failed(msg, path, "used");
    if (strchr(d->path, ',')) // it would separate log.dirs
        return err_set(msg, ERR_INVALID, "%s has a comma in its path: choose another directory", d->path);
    return 0;
}

// ---- a temporary directory

static int remove_cb(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

static _Noreturn void remove_when_released(const char *path, int hold)
{
    sigset_t all;
    char byte;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)setsid();
    while (read(hold, &byte, 1) < 0 && errno == EINTR)
        continue;
    if (nftw(path, remove_cb, WALK_FILES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0 || errno == ENOENT)
        _exit(0);
    fprintf(stderr, "kraft-server: %s cannot be removed: %s\n", path, strerror(errno));
    _exit(1);
}

static int start_remover(struct dev_data *d, struct errmsg *msg)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return failed(msg, d->path, "watched");
    d->remover = fork();
    if (d->remover == 0) {
        (void)close(ends[1]);
        remove_when_released(d->path, ends[0]);
    }
    int err = d->remover < 0 ? failed(msg, d->path, "watched") : 0;
    (void)close(ends[0]);
    d->hold = ends[1];
    return err;
}

static int open_temporary(struct dev_data *d, struct errmsg *msg)
{
    const char *parent = getenv("TMPDIR");
    parent = parent && *parent ? parent : "/tmp";
    char *path = path_join(parent, "kraft-dev-XXXXXX");
    int err = 0;
    if (!mkdtemp(path))
        err = err_set(msg, ERR_IO, "no directory can be made in %s (%s): set TMPDIR, or give --data", parent,
                      strerror(errno));
    else if ((err = resolve(d, path, msg)) != 0 || (err = start_remover(d, msg)) != 0)
        (void)rmdir(path);
    mem_free(path);
    return err;
}

// ---- a kept directory

static int find_foreign_cb(void *data, const char *name, bool is_dir)
{
    return strcmp(name, "lost+found") == 0 || strcmp(name, MARK_NAME) == 0 ? 0 : ERR_EXISTS;
}

// The mark is empty until a start gets as far as the format.
static int read_mark(struct dev_data *d, const char *path, struct errmsg *msg)
{
    char line[MARK_BYTES + 1] = "";
    ssize_t len = read(d->hold, line, sizeof line);
    if (len <= 0)
        return len < 0 ? failed(msg, path, "read") : 0;
    if (len != MARK_BYTES || (line[0] != '1' && line[0] != '3'))
        return err_set(msg, ERR_CORRUPT, "%s is damaged: give --data a new directory", path);
    d->nodes = line[0] - '0';
    memcpy(d->cluster_id, line + 2, UUID_TEXT_BYTES - 1);
    return 0;
}

static int open_mark(struct dev_data *d, const char *path, struct errmsg *msg)
{
    struct vfs *fs = vfs_posix();
    bool is_empty = fs->ops->list(fs, d->path, find_foreign_cb, NULL) == 0;
    d->hold = open(path, O_RDWR | O_CLOEXEC | (is_empty ? O_CREAT : 0), MODE_OF_FILE);
    if (d->hold < 0 && errno == ENOENT)
        return err_set(msg, ERR_EXISTS,
                       "%s holds files that --dev has not made: give --data a new or empty directory",
                       d->path);
    if (d->hold < 0)
        return failed(msg, path, "opened");
    if (flock(d->hold, LOCK_EX | LOCK_NB) == 0)
        return read_mark(d, path, msg);
    if (errno == EWOULDBLOCK)
        return err_set(msg, ERR_LOCKED, "%s is in use by another kraft-server --dev", d->path);
    return failed(msg, path, "locked");
}

static int open_kept(struct dev_data *d, const char *given, struct errmsg *msg)
{
    if (format_make_directory(given, NULL) != 0)
        return err_set(msg, ERR_IO, "--data: %s is not a directory that this user can make or write", given);
    int err = resolve(d, given, msg);
    if (err != 0)
        return err;
    char *path = path_join(d->path, MARK_NAME);
    err = open_mark(d, path, msg);
    mem_free(path);
    return err;
}

// ---- both

int dev_data_open(struct dev_data *d, const char *kept, struct errmsg *msg)
{
    *d = (struct dev_data){.is_temporary = !kept, .hold = -1};
    uuid_format(format_random_uuid(NULL), d->cluster_id);
    int err = kept ? open_kept(d, kept, msg) : open_temporary(d, msg);
    if (err != 0 && d->hold >= 0)
        (void)close(d->hold);
    return err;
}

int dev_data_claim(struct dev_data *d, int nodes, struct errmsg *msg)
{
    d->nodes = nodes;
    if (d->is_temporary)
        return 0;
    if (dprintf(d->hold, "%d %s\n", nodes, d->cluster_id) != MARK_BYTES || fsync(d->hold) != 0)
        return failed(msg, d->path, "written");
    return 0;
}

bool dev_data_close(struct dev_data *d)
{
    int status = 0;
    (void)close(d->hold);
    return !d->is_temporary || (waitpid(d->remover, &status, 0) == d->remover && status == 0);
}
