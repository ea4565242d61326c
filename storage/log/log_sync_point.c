// SPDX-License-Identifier: Apache-2.0
// Writes the side files of a sync point from a copy that is taken under the lock.
//
// The files are changed in place, which costs the file system far less than replacing them. The indexes only
// gain entries, so a crash leaves those of the previous sync point. A checksum reveals any torn file.
#include "storage/log/log_sync_point.h"

#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/log/log_impl.h"

#define QUIET_BYTES_MAX (128U << 10) // more for a recovery to read: one read-ahead of Linux
#define DEFERRALS_MAX 60             // in a row

enum point_file { POINT_INDEX, POINT_TIMEINDEX, POINT_BATCHES, POINT_SNAPSHOT, POINT_FILES };

// The end of a file from `pos` on.
struct file_end {
    char path[LAYOUT_PATH_BYTES]; // empty: the file stays as it is
    uint64_t pos;
    uint8_t *data; // mem_alloc
    size_t len;
};

bool plog_needs_sync_point(const struct partition_log *log)
{
    return plog__active(log) && !log_dir_is_offline(log->dir) &&
           (log->loaded->point.outdated || plog_recovery_point(log) < plog_end_offset(log));
}

// What a recovery would read of the active segment.
static uint64_t uncovered_bytes(const struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    const struct log_sync_point *last = &log->loaded->point;
    bool current = last->base == s->base && last->generation == log->loaded->generation;
    return s->size - (current && last->size <= s->size ? last->size : 0);
}

enum plog_sync_work plog_plan_sync_point(struct partition_log *log, bool may_defer)
{
    if (!plog_needs_sync_point(log))
        return PLOG_SYNC_NOTHING;
    struct log_sync_point *last = &log->loaded->point;
    bool is_synced = plog_recovery_point(log) >= plog_end_offset(log);
    may_defer |= is_synced && last->deferrals > 0; // so that an idle directory is left alone
    if (!may_defer || last->deferrals >= DEFERRALS_MAX || uncovered_bytes(log) > QUIET_BYTES_MAX ||
        plog_is_damaged(log))
        return PLOG_SYNC_POINT;
    last->outdated = true;
    last->deferrals++;
    return is_synced ? PLOG_SYNC_NOTHING : PLOG_SYNC_RECORDS;
}

// What the index files hold of the index in memory: nothing, unless the last sync point wrote them.
static struct log_sync_point written_indexes(const struct log_loaded *l, const struct segment *s)
{
    const struct log_sync_point *last = &l->point;
    bool current = last->base == s->base && last->generation == l->generation &&
                   segment_checksum(s, LAYOUT_INDEX) == last->offsets_crc &&
                   segment_checksum(s, LAYOUT_TIMEINDEX) == last->times_crc &&
                   last->offsets_count <= s->index->offsets_count &&
                   last->times_count <= s->index->times_count;
    return current ? *last : (struct log_sync_point){.base = s->base, .generation = l->generation};
}

bool plog__indexes_are_written(const struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    struct log_sync_point point = written_indexes(log->loaded, s);
    return !plog_needs_sync_point(log) && point.times_count > 0 &&
           point.times_count == s->index->times_count && point.offsets_count == s->index->offsets_count;
}

// Returns what the files hold once the new entries are written.
static struct log_sync_point copy_indexes(const struct log_loaded *l, const struct segment *s,
                                          const char *dir, struct file_end *files)
{
    struct log_sync_point point = written_indexes(l, s);
    const struct sparse_index *all = s->index;
    struct sparse_index fresh = {.offsets_count = all->offsets_count - point.offsets_count,
                                 .times_count = all->times_count - point.times_count};
    fresh.offsets = fresh.offsets_count ? all->offsets + point.offsets_count : NULL;
    fresh.times = fresh.times_count ? all->times + point.times_count : NULL;
    struct file_end *offsets = &files[POINT_INDEX], *times = &files[POINT_TIMEINDEX];
    offsets->pos = (uint64_t)point.offsets_count * OFFSET_INDEX_ENTRY_BYTES;
    times->pos = (uint64_t)point.times_count * TIME_INDEX_ENTRY_BYTES;
    sparse_index_encode_offsets(&fresh, &offsets->data, &offsets->len);
    sparse_index_encode_times(&fresh, &times->data, &times->len);
    if (offsets->len > 0 || offsets->pos == 0)
        (void)layout_path(offsets->path, dir, s->base, LAYOUT_INDEX, LAYOUT_PLAIN);
    if (times->len > 0 || times->pos == 0)
        (void)layout_path(times->path, dir, s->base, LAYOUT_TIMEINDEX, LAYOUT_PLAIN);
    point.size = s->size;
    point.offsets_count = all->offsets_count;
    point.times_count = all->times_count;
    point.offsets_crc = crc32c_extend(point.offsets_crc, offsets->data, offsets->len);
    point.times_crc = crc32c_extend(point.times_crc, times->data, times->len);
    return point;
}

static void copy_producers(struct partition_log *log, const char *dir, struct file_end *files)
{
    log_offset end = plog_end_offset(log);
    if (log->no_producers || plog__has_snapshot(log, end))
        return;
    const struct producer_states *producers = plog__producers(log);
    struct file_end *batches = &files[POINT_BATCHES], *snapshot = &files[POINT_SNAPSHOT];
    if (producer_states_count(producers) > 0 && layout_join(batches->path, dir, PRODUCER_BATCHES_NAME))
        producer_batches_encode(producers, &batches->data, &batches->len);
    if (layout_path(snapshot->path, dir, end, LAYOUT_SNAPSHOT, LAYOUT_PLAIN))
        producer_states_encode(producers, &snapshot->data, &snapshot->len);
}

// No lock.
static int write_end(const struct segment_place *at, const struct file_end *e, struct errmsg *msg)
{
    struct vfs_file *file;
    int rc = file_cache_open_other(at->files, at->fs, e->path, VFS_WRITE | VFS_CREATE, &file, msg);
    if (rc)
        return rc;
    uint64_t size = 0;
    uint8_t last;
    size_t got;
    // A part of an unreadable block cannot be written.
    if (e->pos == 0 && e->len > 0 && at->fs->ops->pread(file, &last, 1, e->len - 1, &got) == ERR_IO)
        rc = at->fs->ops->truncate(file, 0);
    if (rc == 0)
        rc = at->fs->ops->size(file, &size);
    if (rc == 0 && e->len > 0)
        rc = at->fs->ops->pwritev(file, &(struct iovec){e->data, e->len}, 1, e->pos);
    if (rc == 0 && size > e->pos + e->len)
        rc = at->fs->ops->truncate(file, e->pos + e->len);
    vfs_file_unref(file);
    return rc ? err_set(msg, rc, "cannot write %s: %s", e->path, err_text(rc)) : 0;
}

// A snapshot inside a segment that recovery would not use, because the checkpoint covers a newer one. -1
// none.
static log_offset superseded_snapshot(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    log_offset saved = plog__load(&log->recovery_on_disk), point = plog_recovery_point(log);
    log_offset covered = saved < point ? saved : point;
    for (unsigned i = 0; i + 1 < l->snapshots_count && l->snapshots[i + 1] <= covered; i++)
        if (l->segments[plog__segment_index(log, l->snapshots[i])]->base < l->snapshots[i])
            return l->snapshots[i];
    return -1;
}

static void remove_superseded(struct partition_log *log, const struct segment_place *at, struct mutex *lock)
{
    char path[LAYOUT_PATH_BYTES];
    for (log_offset offset; (offset = superseded_snapshot(log)) >= 0;) {
        if (!layout_path(path, at->dir, offset, LAYOUT_SNAPSHOT, LAYOUT_PLAIN))
            return;
        mutex_unlock(lock);
        int rc = at->fs->ops->unlink(at->fs, path);
        mutex_lock(lock);
        if (rc != 0 && rc != ERR_NOTFOUND) // the next sync point tries again
            return;
        plog__snapshot_forget(log, offset);
        log->loaded->names_changed++;
    }
}

void plog_prepare_sync_point(struct partition_log *log, struct mutex *lock)
{
    if (!plog_needs_sync_point(log))
        return;
    struct segment_place at = plog__place(log);
    plog__snapshots_drop_stale(log);
    remove_superseded(log, &at, lock);

    struct log_loaded *l = log->loaded;
    struct segment *s = plog__active(log);
    log_offset end = plog_end_offset(log);
    l->point.outdated = false;
    l->point.deferrals = 0;
    if (s->size == 0) // the roll has written everything
        return;
    struct file_end *files = mem_calloc(POINT_FILES, sizeof *files);
    sparse_index_close(s->index, s->base); // so that a clean stop has nothing to add
    struct log_sync_point point = copy_indexes(l, s, at.dir, files);
    copy_producers(log, at.dir, files);

    mutex_unlock(lock);
    struct errmsg why = {""};
    int rc = 0;
    unsigned tried = 0;
    for (; tried < POINT_FILES && rc == 0; tried++)
        rc = files[tried].path[0] ? write_end(&at, &files[tried], &why) : 0;
    mutex_lock(lock);

    point.outdated = l->point.outdated || rc != 0;
    l->point = rc == 0 ? point : (struct log_sync_point){.outdated = true};
    if (rc == 0 || tried > POINT_TIMEINDEX + 1) {
        segment_set_checksum(s, LAYOUT_INDEX, point.offsets_crc);
        segment_set_checksum(s, LAYOUT_TIMEINDEX, point.times_crc);
    }
    log->changed = true;
    s->sides_unsynced |= files[POINT_INDEX].path[0] ? SIDE_INDEX : 0;
    s->sides_unsynced |= files[POINT_TIMEINDEX].path[0] ? SIDE_TIMEINDEX : 0;
    s->sides_unsynced |= files[POINT_SNAPSHOT].path[0] ? SIDE_SNAPSHOTS : 0;
    l->names_changed++;
    if (files[POINT_BATCHES].len > 0)
        plog__note_written(l, SMALL_BATCHES);
    if (tried == POINT_FILES && files[POINT_SNAPSHOT].path[0])
        plog__snapshot_tried(log, end, rc == 0);
    for (unsigned i = 0; i < POINT_FILES; i++)
        mem_free(files[i].data);
    mem_free(files);
    if (rc)
        (void)plog__failed(log, rc, &why, "cannot take a sync point");
}
