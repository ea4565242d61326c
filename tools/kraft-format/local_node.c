// SPDX-License-Identifier: Apache-2.0
// Opens, checks and locks a node's directories, and founds a quorum in them.
#include "tools/kraft-format/local_node.h"

#include <stdio.h>
#include <time.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/format.h"

int local_node_exit(int err, const struct errmsg *msg)
{
    if (err == 0)
        return FORMAT_OK;
    (void)fflush(stdout);
    (void)fprintf(stderr, "kraft-format: %s\n", msg->text);
    return err == ERR_IO || err == ERR_NOSPACE ? FORMAT_FAILED : FORMAT_REFUSED;
}

time_ms local_node_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (time_ms)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

// Creates no lock file: a broker takes a directory without one for a new disk, and reports its logs as lost.
static int lock_dir(struct local_node *n, uint32_t i, struct errmsg *msg)
{
    struct vfs_stat st;
    char *path = path_join(n->dirs.dirs[i].path, ".lock");
    int err = n->fs->ops->stat(n->fs, path, &st) == 0 ? n->fs->ops->lock(n->fs, path, &n->locks[i]) : 0;
    n->running = n->running || err == ERR_LOCKED;
    if (err != 0 && err != ERR_LOCKED)
        (void)err_set(msg, err, "%s cannot be locked (%s): run this as the server's user", path,
                      err_text(err));
    mem_free(path);
    return err == ERR_LOCKED ? 0 : err;
}

static int check_dir(const struct local_node *n, const struct meta_dir *m, struct errmsg *msg)
{
    if (m->state == META_DIR_FAILED)
        return err_set(msg, m->err, "%s", m->why.text);
    if (m->state != META_DIR_FORMATTED)
        return 0;
    if (m->props.id != n->config->id)
        return err_set(msg, ERR_INVALID, "%s belongs to node %d, but node.id is %d", m->path, m->props.id,
                       n->config->id);
    if (strcmp(m->props.cluster_id, n->dirs.cluster_id) != 0)
        return err_set(msg, ERR_INVALID, "%s belongs to cluster %s, and another directory to %s", m->path,
                       m->props.cluster_id, n->dirs.cluster_id);
    return 0;
}

static int open_dirs(struct local_node *n, bool may_run, struct errmsg *msg)
{
    const struct server_config *c = n->config;
    int err = meta_dirs_read(n->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, &n->dirs, msg);
    for (uint32_t i = 0; err == 0 && i < n->dirs.count; i++) {
        if (strcmp(n->dirs.dirs[i].path, c->metadata_log_dir) == 0)
            n->metadata = &n->dirs.dirs[i];
        err = check_dir(n, &n->dirs.dirs[i], msg);
        if (err == 0)
            err = lock_dir(n, i, msg);
    }
    if (err == 0 && n->running && !may_run)
        err = err_set(msg, ERR_LOCKED, "node %d is running: stop it first", c->id);
    if (err == 0 && c->is_controller)
        err = raft_format_check_place(n->fs, c->log_dirs, c->log_dirs_count, c->metadata_log_dir, msg);
    if (err == 0)
        n->directory_id =
            n->metadata->state == META_DIR_FORMATTED && !uuid_is_zero(n->metadata->props.directory_id)
                ? n->metadata->props.directory_id
                : format_random_uuid(NULL);
    return err;
}

int local_node_open(const struct args *args, bool may_run, struct local_node **out)
{
    struct local_node *n = mem_zalloc(sizeof *n);
    struct errmsg msg = {""};
    n->fs = vfs_posix();
    int status = format_config_options(args, &n->options);
    if (status == FORMAT_OK)
        status = (int)format_load_config(&n->options, &n->config);
    if (status == FORMAT_OK) {
        n->log_path = path_join(n->config->metadata_log_dir, "__cluster_metadata-0");
        status = local_node_exit(open_dirs(n, may_run, &msg), &msg);
    }
    if (status != FORMAT_OK)
        local_node_close(n);
    *out = status == FORMAT_OK ? n : NULL;
    return status;
}

void local_node_close(struct local_node *n)
{
    if (!n)
        return;
    for (uint32_t i = 0; i < META_DIRS_MAX; i++)
        if (n->locks[i])
            vfs_file_unref(n->locks[i]);
    if (n->config)
        server_config_free(n->config);
    mem_free(n->log_path);
    mem_free(n);
}

int local_node_prepare(struct local_node *n, struct errmsg *msg)
{
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < n->dirs.count; i++)
        err = format_make_directory(n->dirs.dirs[i].path, msg);
    return err;
}

// The metadata directory comes last, as in a first format: no server starts before it has its file.
static int format_dirs(struct local_node *n, const char *cluster_id, struct errmsg *msg)
{
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < n->dirs.count; i++) {
        struct meta_dir *m = &n->dirs.dirs[i];
        if (m->state == META_DIR_EMPTY && m != n->metadata)
            err = meta_dir_format(n->fs, m, cluster_id, n->config->id, format_random_uuid(NULL), msg);
    }
    bool has_id = n->metadata->state == META_DIR_FORMATTED &&
                  uuid_equal(n->metadata->props.directory_id, n->directory_id);
    if (err == 0 && !has_id)
        err = meta_dir_format(n->fs, n->metadata, cluster_id, n->config->id, n->directory_id, msg);
    return err;
}

int local_node_found(struct local_node *n, struct raft_founding *f, struct errmsg *msg)
{
    char *kept = NULL;
    f->now = local_node_now();
    int err = raft_found(n->fs, n->log_path, f, &kept, msg);
    if (err == 0 && kept)
        printf("This node's old metadata log is kept in %s.\n", kept);
    mem_free(kept);
    return err ? err : format_dirs(n, f->cluster_id, msg);
}
