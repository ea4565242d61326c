// SPDX-License-Identifier: Apache-2.0
// Measures the logs that a start has to recover, and times syncs.
#include "core/server/partition/disk_stats.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/server/partition/replica_manager.h"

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

struct log_extent disk_stats_plan_recovery(struct broker *b, unsigned dir, const char *log_name)
{
    struct log_extent sum = {0};
    if (!b->disk_stats)
        return sum;
    char *path = path_join(b->settings.log_dirs[dir], log_name);
    sum.logs = 1;
    (void)b->vfs->ops->list(b->vfs, path, add_segment, &(struct folder){b->vfs, path, &sum});
    mem_free(path);
    b->disk_stats[dir].logs_left += sum.logs;
    b->disk_stats[dir].segments_left += sum.segments;
    b->disk_stats[dir].bytes_left += sum.bytes;
    return sum;
}

void disk_stats_recovered(struct broker *b, unsigned dir, struct log_extent log)
{
    if (!b->disk_stats)
        return;
    b->disk_stats[dir].logs_left -= log.logs;
    b->disk_stats[dir].segments_left -= log.segments;
    b->disk_stats[dir].bytes_left -= log.bytes;
    b->disk_stats[dir].bytes_recovered += log.bytes;
}

mono_us disk_stats_sync_begin(struct broker *b)
{
    return b->disk_stats ? node_clock(b->node) : 0;
}

void disk_stats_sync_end(struct broker *b, const struct log_dir *dir, mono_us began)
{
    for (unsigned i = 0; b->disk_stats && i < b->settings.log_dirs_count; i++) {
        if (replica_manager_dir(b->replicas, i) != dir)
            continue;
        mutex_lock(&b->disk_stats[i].lock);
        metric_record_owned(&b->disk_stats[i].syncs, node_clock(b->node) - began, 1);
        mutex_unlock(&b->disk_stats[i].lock);
    }
}
