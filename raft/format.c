// SPDX-License-Identifier: Apache-2.0
// Writes the bootstrap checkpoint of a metadata directory.
#include "raft/format.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/checkpoint.h"
#include "raft/found.h"

int raft_make_directory(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    int err = fs->ops->mkdir(fs, dir);
    if (err && err != ERR_EXISTS)
        return err_set(msg, err, "%s: %s", dir, err_text(err));
    vfs_make_private(fs, dir);      // the log holds SCRAM keys and dynamic passwords
    char *parent = mem_strdup(dir); // also when it is there: who made it may have been killed before this
    char *slash = strrchr(parent, '/');
    err = 0;
    if (slash && slash != parent) {
        *slash = 0;
        err = fs->ops->sync_dir(fs, parent);
    }
    mem_free(parent);
    return err ? err_set(msg, err, "%s: %s", dir, err_text(err)) : 0;
}

int raft_format_write(struct vfs *fs, const char *dir, const struct raft_format *f, struct errmsg *msg)
{
    if (f->voters_count > QUORUM_SERVERS_MAX)
        return err_set(msg, ERR_INVALID, "more than %d voters", QUORUM_SERVERS_MAX);
    int err = raft_make_directory(fs, dir, msg);
    if (err)
        return err;
    struct checkpoint_info info = {
        .index = 2, .term = 1, .conf_index = 2, .dynamic = f->dynamic, .timestamp = f->now};
    if (f->voters_count) {
        info.voters = voter_set_new(f->voters_count);
        for (uint32_t i = 0; i < f->voters_count; i++) {
            info.voters->servers[i].id =
                quorum_raft_id(f->voters[i].id, f->voters[i].directory_id, f->dynamic);
            info.voters->servers[i].role = RAFT_VOTER;
            info.voters->servers[i].voter = f->voters[i];
        }
    }
    err = checkpoint_write(fs, dir, &info, NULL, f->values, f->values_count, msg);
    voter_set_unref(info.voters);
    return err;
}

static int is_ours(void *data, const char *name, bool is_dir)
{
    log_offset end;
    leader_epoch epoch;
    size_t n = strlen(name);
    bool hit = !is_dir && (checkpoint_parse_name(name, &end, &epoch) || strcmp(name, "quorum-state") == 0 ||
                           (n == 24 && strcmp(name + 20, ".log") == 0));
    return hit ? ERR_EXISTS : 0;
}

bool raft_format_exists(struct vfs *fs, const char *dir)
{
    int err = fs->ops->list(fs, dir, is_ours, NULL);
    return err == ERR_EXISTS || (err == 0 && raft_found_is_unfinished(fs, dir));
}

int raft_format_check_place(struct vfs *fs, const char *const *log_dirs, uint32_t count,
                            const char *metadata_dir, struct errmsg *msg)
{
    for (uint32_t i = 0; i < count; i++) {
        char *dir = path_join(log_dirs[i], "__cluster_metadata-0");
        bool found = strcmp(log_dirs[i], metadata_dir) != 0 && raft_format_exists(fs, dir);
        mem_free(dir);
        if (found)
            return err_set(msg, ERR_EXISTS,
                           "%s holds a metadata log, but this controller looks for its own in %s, and would "
                           "forget its cluster: set metadata.log.dir=%s, or name that directory first in "
                           "log.dirs",
                           log_dirs[i], metadata_dir, log_dirs[i]);
    }
    return 0;
}

static int find_log(void *data, const char *name, bool is_dir)
{
    size_t n = strlen(name);
    bool log = !is_dir && ((n == 24 && strcmp(name + 20, ".log") == 0) || strcmp(name, "quorum-state") == 0);
    return log ? ERR_EXISTS : 0;
}

bool raft_format_has_log(struct vfs *fs, const char *log_dir)
{
    char *dir = path_join(log_dir, "__cluster_metadata-0");
    bool found = fs->ops->list(fs, dir, find_log, NULL) == ERR_EXISTS;
    mem_free(dir);
    return found;
}
