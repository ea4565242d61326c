// SPDX-License-Identifier: Apache-2.0
// Moves what a truncation removes into cutoff files.
#include "storage/log/log_keep.h"

#include "core/base/mem.h"
#include "storage/log/log_aside.h"
#include "storage/log/log_holes.h"
#include "storage/log/log_salvage.h"

#define NAME_TRIES_MAX 1000 // a clock that was set back can repeat a name

static int free_path(const struct plog_keep *k, log_offset offset, char path[LAYOUT_PATH_BYTES])
{
    struct vfs *fs = log_dir_fs(k->dir);
    struct cutoff_name name = {.offset = offset, .reason = k->reason, .time = k->now > 0 ? k->now : 0};
    for (int i = 0; i < NAME_TRIES_MAX; i++, name.time++) {
        char text[CUTOFF_NAME_BYTES];
        struct vfs_stat st;
        cutoff_name_format(&name, text);
        if (!layout_join(path, k->path, text))
            return ERR_TOO_LARGE;
        int rc = fs->ops->stat(fs, path, &st);
        if (rc)
            return rc == ERR_NOTFOUND ? 0 : rc;
    }
    return ERR_EXISTS;
}

// The part of the segment that stays in the log is not copied.
static int find_tail(struct partition_log *log, struct plog_keep *k, unsigned i, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct plog_found found;
    int rc = plog__find(log, i, k->offset, &found, msg);
    if (rc == 0)
        rc = plog__open(log, s, &k->tail.file, msg);
    if (rc)
        return rc;
    k->tail.pos = found.pos;
    k->tail_offset = found.base;
    k->tail.len = (size_t)(s->size - k->tail.pos);
    return 0;
}

int plog_keep_begin(struct partition_log *log, struct plog_keep *k, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    k->dir = log->dir;
    k->generation = l->generation;
    k->end = plog__load(&log->end);
    plog__dir(log, k->path);
    if (l->count == 0 || (k->offset >= k->end && !k->whole))
        return 0;
    unsigned first = k->whole ? 0 : plog__segment_index(log, k->offset);
    if (!k->restart && plog__survives_cut(log, k->offset) &&
        (k->offset > l->segments[first]->base || first == 0)) {
        rc = find_tail(log, k, first, msg);
        first++;
    }
    k->unsynced = mem_calloc(l->count, sizeof(struct vfs_file *));
    for (unsigned i = first; i < l->count && rc == 0; i++) {
        if (l->segments[i]->synced >= l->segments[i]->size)
            continue;
        rc = plog__open(log, l->segments[i], &k->unsynced[k->unsynced_count], msg);
        k->unsynced_count += rc == 0;
    }
    return rc;
}

static int copy_tail(struct plog_keep *k)
{
    char path[LAYOUT_PATH_BYTES];
    bool zeros;
    int rc = log_dir__has_room(k->dir, k->tail.len) ? free_path(k, k->tail_offset, path) : ERR_NOSPACE;
    return rc ? rc
              : log_salvage_copy(k->tail.file, k->tail.pos, k->tail.pos + k->tail.len, k->path, path, &zeros);
}

int plog_keep_run(struct plog_keep *k, struct errmsg *msg)
{
    struct vfs *fs = log_dir_fs(k->dir);
    int rc = fs->ops->sync_dir(fs, log_dir_path(k->dir)); // the partition's directory may be new
    for (unsigned i = 0; i < k->unsynced_count && rc == 0; i++)
        rc = plog__sync(k->unsynced[i]);
    if ((rc == 0 || rc == ERR_NOSPACE) && k->tail.len > 0) {
        rc = copy_tail(k);
        if (rc == ERR_NOSPACE && log_aside_make_room(k->dir, k->tail.len, k->reason, &k->dropped_bytes))
            rc = copy_tail(k);
        k->kept_bytes += rc == 0 ? k->tail.len : 0;
        k->dropped_bytes += rc == ERR_NOSPACE ? k->tail.len : 0;
    }
    if (rc == 0 || rc == ERR_NOSPACE)
        return 0;
    if (rc == ERR_IO)
        log_dir_offline(k->dir, "cannot keep the truncated records of %s: %s", k->path, err_text(rc));
    return err_set(msg, rc, "cannot keep the truncated records of %s: %s", k->path, err_text(rc));
}

int plog_keep_cut(struct partition_log *log, struct plog_keep *k, struct errmsg *msg)
{
    if (log->dir != k->dir || !log->loaded || log->loaded->generation != k->generation ||
        plog__load(&log->end) != k->end)
        return err_set(msg, ERR_AGAIN, "the log changed while its end was being set aside");
    return k->restart ? plog__truncate_fully(log, k->offset, k, msg)
                      : plog__truncate_to(log, k->offset, k, msg);
}

int plog__keep_segment(struct plog_keep *k, const struct segment *s, log_offset end, struct errmsg *msg)
{
    if (s->size == 0 || (end <= k->offset && !k->whole))
        return 0;
    struct vfs *fs = log_dir_fs(k->dir);
    char from[LAYOUT_PATH_BYTES], to[LAYOUT_PATH_BYTES];
    int rc = layout_path(from, k->path, s->base, LAYOUT_LOG, LAYOUT_PLAIN) ? free_path(k, s->base, to)
                                                                           : ERR_TOO_LARGE;
    if (rc == 0)
        rc = fs->ops->rename(fs, from, to);
    k->kept_bytes += rc == 0 ? s->size : 0;
    k->dropped_bytes += rc == ERR_NOSPACE ? s->size : 0;
    if (rc == 0 || rc == ERR_NOSPACE || rc == ERR_NOTFOUND)
        return 0;
    return err_set(msg, rc, "cannot set %s aside: %s", from, err_text(rc));
}

void plog_keep_fini(struct plog_keep *k)
{
    for (unsigned i = 0; i < k->unsynced_count; i++)
        vfs_file_unref(k->unsynced[i]);
    mem_free(k->unsynced);
    plog_range_release(&k->tail);
}
