// SPDX-License-Identifier: Apache-2.0
// Measures the logs that a start has to recover, and times syncs.
#include "core/server/replica_manager/disk_stats.h"

#include "core/base/mem.h"
#include "core/base/path.h"

struct folder {
    struct vfs *fs;
    const char *path;
    struct log_extent *sum;
};

static int stat_in(const struct folder *f, const char *name, struct vfs_stat *out)
{
    char *path = path_join(f->path, name);
    int err = f->fs->ops->stat(f->fs, path, out);
    mem_free(path);
    return err;
}

static int add_segment(void *data, const char *name, bool is_dir)
{
    const struct folder *log = data;
    const char *suffix = strrchr(name, '.');
    struct vfs_stat file;
    if (suffix && strcmp(suffix, ".log") == 0 && stat_in(log, name, &file) == 0) {
        log->sum->segments++;
        log->sum->bytes += (int64_t)file.size;
    }
    return 0;
}

struct log_extent disk_stats_plan_recovery(struct broker_env *env, unsigned dir, const char *log_name)
{
    struct log_extent sum = {0};
    if (!env->disk_stats)
        return sum;
    char *path = path_join(env->settings->log_dirs[dir], log_name);
    sum.logs = 1;
    (void)env->vfs->ops->list(env->vfs, path, add_segment, &(struct folder){env->vfs, path, &sum});
    mem_free(path);
    env->disk_stats[dir].logs_left += sum.logs;
    env->disk_stats[dir].segments_left += sum.segments;
    env->disk_stats[dir].bytes_left += sum.bytes;
    return sum;
}

void disk_stats_recovered(struct broker_env *env, unsigned dir, struct log_extent log)
{
    if (!env->disk_stats)
        return;
    env->disk_stats[dir].logs_left -= log.logs;
    env->disk_stats[dir].segments_left -= log.segments;
    env->disk_stats[dir].bytes_left -= log.bytes;
    env->disk_stats[dir].bytes_recovered += log.bytes;
}

mono_us disk_stats_sync_begin(struct broker_env *env)
{
    return env->disk_stats ? node_clock(env->node) : 0;
}

void disk_stats_sync_end(struct broker_env *env, const struct log_dir *dir, mono_us began)
{
    for (unsigned i = 0; env->disk_stats && i < env->settings->log_dirs_count; i++) {
        if (env->dirs[i].dir != dir)
            continue;
        mutex_lock(&env->disk_stats[i].lock);
        metric_record_owned(&env->disk_stats[i].syncs, node_clock(env->node) - began, 1);
        mutex_unlock(&env->disk_stats[i].lock);
    }
}
