// SPDX-License-Identifier: Apache-2.0
// Notices files of the metadata directory that were deleted under the running member, and replaces them.
//
// The member has everything in memory. Its term and vote are written again at once. A missing segment or
// snapshot counts as damage, which the next snapshots replace (snapshots.c).
#include <string.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/generation.h"
#include "raft/quorum_impl.h"

#define LOOK_EVERY_US 2000000

static bool is_missing(const struct quorum *q, const char *path)
{
    struct vfs_stat st;
    return q->opts.fs->ops->stat(q->opts.fs, path, &st) == ERR_NOTFOUND;
}

static bool lacks(const struct quorum *q, const char *dir, const char *name)
{
    char *path = path_join(dir, name);
    bool missing = is_missing(q, path);
    mem_free(path);
    return missing;
}

// The mount point of a disk that was unmounted has no lock file, and nothing may be written there.
static bool restore_directory(const struct quorum *q)
{
    struct vfs *fs = q->opts.fs;
    char *parent = mem_strdup(q->dir);
    char *slash = strrchr(parent, '/');
    if (slash)
        *slash = 0;
    bool usable = !lacks(q, parent, ".lock");
    if (usable && is_missing(q, q->dir)) {
        usable = fs->ops->mkdir(fs, q->dir) == 0 && fs->ops->sync_dir(fs, parent) == 0;
        vfs_make_private(fs, q->dir);
    }
    mem_free(parent);
    return usable;
}

// A failure does not stop the node, as it does for a vote: its memory may have the last copy of the log.
static bool restore_state(struct quorum *q)
{
    bool lacks_generation = q->generation > 0 && lacks(q, q->dir, "raft-generation");
    bool lacks_vote = q->deleted_files.had_state && lacks(q, q->dir, "quorum-state");
    if (!lacks_generation && !lacks_vote)
        return true;
    if (!restore_directory(q))
        return false;
    int err = lacks_generation ? generation_write(q->opts.fs, q->dir, q->generation, NULL) : 0;
    if (err == 0 && lacks_vote)
        err = quorum__write_state(q, &q->state, NULL);
    if (err == 0)
        log_warn(q->log, "raft", "wrote the term and vote again, because their files were deleted", "dir=%s",
                 q->dir);
    return err == 0;
}

// The snapshot of a newly formatted directory is optional, so it counts only once it was seen.
static int find_snapshot(struct quorum *q, struct errmsg *why)
{
    char name[CHECKPOINT_NAME_BYTES];
    const struct manifest *newest = &q->current.manifest;
    checkpoint_name(newest->end_offset, newest->end_offset > 0 ? newest->epoch : 0, "", name);
    bool missing = lacks(q, q->dir, name);
    q->deleted_files.saw_snapshot |= !missing;
    if (missing && (newest->end_offset > 0 || q->deleted_files.saw_snapshot))
        return err_set(why, ERR_NOTFOUND, "%s/%s was deleted", q->dir, name);
    return 0;
}

// The log thread may not have created a segment yet that has nothing synced.
static int find_segments(const struct quorum *q, struct errmsg *why)
{
    const struct mlog *m = q->log_store;
    for (uint32_t i = 0; i < m->segments_count && m->segments[i]->base < m->synced_end; i++) {
        char path[MLOG_PATH_BYTES];
        mlog__path(m, m->segments[i]->base, ".log", path);
        if (is_missing(q, path))
            return err_set(why, ERR_NOTFOUND, "%s was deleted", path);
    }
    return 0;
}

void quorum__deleted_files_tick(struct quorum *q)
{
    struct errmsg why;
    mono_us now = node_clock(q->opts.node);
    if (now < q->deleted_files.look_at || q->closing || q->install_request)
        return;
    q->deleted_files.look_at = now + LOOK_EVERY_US;
    q->deleted_files.lacks_state = !restore_state(q);
    if (q->damaged == 0 && !q->deleted_files.lacks_state &&
        (find_snapshot(q, &why) != 0 || find_segments(q, &why) != 0))
        quorum__disk_damaged(q, &why);
}

bool quorum_files_are_damaged(const struct quorum *q)
{
    return q->damaged != 0 || q->deleted_files.lacks_state;
}
