// SPDX-License-Identifier: Apache-2.0
// Compares a log's segments with its directory, and copies an open file back under its name.
//
// A review holds the owner's io_lock throughout, so no segment is removed or renamed meanwhile. It takes the
// owner's lock only between its uses of the disk, and to copy what was appended during a copy.
#include "storage/log/log_deleted_files.h"

#include "core/base/mem.h"
#include "storage/format/meta_properties.h"
#include "storage/format/partition_metadata.h"
#include "storage/format/remote_prefix.h"
#include "storage/log/log_files.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/aside/log_salvage.h"

#define COPY_BYTES (1U << 20)
#define SPARE_BYTES (1U << 20) // a copy leaves this much more than appends do
#define MTIME_STEP_MS 2000     // a second change within this time may leave a directory's time as it is

struct review {
    const struct plog_owner *owner;
    struct partition_log *log;
    struct vfs *fs;
    char dir[LAYOUT_PATH_BYTES];
    struct plog_deleted_files next;
    struct plog_review *out;
    bool had_checksums; // the loaded log has written or read that file
    bool has_dir;
    bool lacks_files; // so the side files may be gone too
};

// A segment as it was under the lock.
struct segment_view {
    struct segment *segment;
    log_offset base, end;
    uint64_t size, generation;
    bool is_damaged;
    char path[LAYOUT_PATH_BYTES];
};

static bool is_missing(struct vfs *fs, const char *dir, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    return layout_join(path, dir, name) && fs->ops->stat(fs, path, &st) == ERR_NOTFOUND;
}

static bool is_missing_or_short(struct vfs *fs, const char *path, uint64_t size)
{
    struct vfs_stat st;
    int rc = fs->ops->stat(fs, path, &st);
    return rc == ERR_NOTFOUND || (rc == 0 && st.size < size);
}

bool log_dir_is_mounted(const struct log_dir *d)
{
    return !is_missing(d->fs, d->path, LOG_DIR_LOCK_NAME) ||
           !is_missing(d->fs, d->path, META_PROPERTIES_NAME);
}

static bool has_files(const struct partition_log *log)
{
    return log && log->on_disk && !log_dir_is_offline(log->dir);
}

bool plog__directory_was_deleted(const struct partition_log *log)
{
    char dir[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    struct vfs *fs = log_dir_fs(log->dir);
    plog__dir(log, dir);
    return log->on_disk && !log->future && fs->ops->stat(fs, dir, &st) == ERR_NOTFOUND &&
           log_dir_is_mounted(log->dir);
}

static bool is_declared_a_copy(struct vfs *fs, const char *dir)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    return layout_join(path, dir, LOG_RESTORED_NAME) && fs->ops->stat(fs, path, &st) == 0;
}

bool plog_needs_review(const struct plog_owner *owner, struct plog_deleted_files *p, time_ms opened)
{
    char dir[LAYOUT_PATH_BYTES];
    char active[LAYOUT_PATH_BYTES];
    uint64_t active_size = 0;
    mutex_lock(owner->lock);
    const struct partition_log *log = *owner->log;
    struct vfs *fs = has_files(log) ? log_dir_fs(log->dir) : NULL;
    bool may_be_copy = fs && !log->loaded && !p->visited;
    p->visited = true;
    if (fs) {
        const struct segment *s = plog__active(log);
        plog__dir(log, dir);
        if (s && layout_path(active, dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
            active_size = s->size;
    }
    mutex_unlock(owner->lock);
    struct vfs_stat st;
    if (!fs)
        return false;
    if (fs->ops->stat(fs, dir, &st) != 0 || (may_be_copy && is_declared_a_copy(fs, dir)))
        return true;
    bool changed = p->reviewed_mtime ? st.mtime != p->reviewed_mtime : st.mtime >= opened;
    return changed || (active_size > 0 && is_missing_or_short(fs, active, active_size));
}

void plog_deleted_files_fini(struct plog_deleted_files *p)
{
    for (unsigned i = 0; i < p->held_count; i++)
        vfs_file_unref(p->held[i]);
    mem_free((void *)p->held);
    *p = (struct plog_deleted_files){0};
}

// ---- writing back ---------------------------------------------------------------------------------------

static int restore_directory(struct review *r, struct errmsg *msg)
{
    if (!log_dir_is_mounted(r->log->dir))
        return err_set(msg, ERR_NOTFOUND, "%s is gone or not mounted", log_dir_path(r->log->dir));
    int rc = r->has_dir ? 0 : r->fs->ops->mkdir(r->fs, r->dir);
    if (rc == 0 && !r->has_dir)
        rc = r->fs->ops->sync_dir(r->fs, log_dir_path(r->log->dir));
    if (rc)
        return err_set(msg, rc, "cannot create %s: %s", r->dir, err_text(rc));
    r->has_dir = true;
    if (uuid_is_zero(r->log->topic_id) || !is_missing(r->fs, r->dir, PARTITION_METADATA_NAME))
        return 0;
    return partition_metadata_write(r->fs, r->dir, r->log->topic_id, true, msg);
}

static int copy_durably(struct vfs_file *from, struct vfs_file *to, uint64_t pos, uint64_t end)
{
    uint8_t *buffer = mem_alloc(COPY_BYTES);
    int rc = 0;
    while (rc == 0 && pos < end) {
        size_t len = end - pos < COPY_BYTES ? (size_t)(end - pos) : COPY_BYTES;
        size_t got = 0;
        rc = from->fs->ops->pread(from, buffer, len, pos, &got);
        if (rc == 0)
            rc = got < len ? ERR_IO : to->fs->ops->pwritev(to, &(struct iovec){buffer, len}, 1, pos);
        pos += len;
    }
    mem_free(buffer);
    return rc ? rc : to->fs->ops->sync(to);
}

static bool is_current(const struct review *r, const struct segment_view *v)
{
    const struct log_loaded *l = r->log->loaded;
    return l && l->count > 0 && l->generation == v->generation &&
           l->segments[plog__segment_index(r->log, v->base)] == v->segment && !v->segment->pin;
}

// Under the owner's lock. A patch that is under way has written to the old file, and must begin again.
static int take_copy(struct review *r, const struct segment_view *v, struct vfs_file *open,
                     struct vfs_file *copy, const char *copy_path)
{
    struct segment_place at = segment_place_of(r->fs, NULL, r->dir);
    if (!is_current(r, v))
        return ERR_AGAIN;
    struct segment *s = v->segment;
    int rc = s->size > v->size ? copy_durably(open, copy, v->size, s->size) : 0;
    if (rc == 0)
        rc = log_salvage_found(&(struct salvage_args){.at = &at, .base = v->base}, v->path);
    if (rc == 0 || rc == ERR_NOTFOUND)
        rc = r->fs->ops->rename(r->fs, copy_path, v->path);
    if (rc)
        return rc;
    file_cache_put(r->log->dir->files, &s->file, copy);
    s->patch = NULL;
    r->log->loaded->names_changed++;
    return 0;
}

static bool has_room(struct log_dir *d, uint64_t bytes)
{
    uint64_t available;
    uint64_t total;
    return log_dir_room(d, &available, &total) != 0 || available >= bytes + d->keep_free_bytes + SPARE_BYTES;
}

static int restore_segment(struct review *r, const struct segment_view *v, struct vfs_file *open,
                           struct errmsg *msg)
{
    char copy_path[LAYOUT_PATH_BYTES];
    struct vfs_file *copy;
    int rc = restore_directory(r, msg);
    if (rc)
        return rc;
    if (!has_room(r->log->dir, v->size))
        return err_set(msg, ERR_NOSPACE, "the disk has no room for %llu bytes", (unsigned long long)v->size);
    if (!layout_path(copy_path, r->dir, v->base, LAYOUT_LOG, LAYOUT_TMP))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", r->dir);
    rc = r->fs->ops->open(r->fs, copy_path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &copy, msg);
    if (rc)
        return rc;
    rc = copy_durably(open, copy, 0, v->size);
    if (rc == 0) {
        mutex_lock(r->owner->lock);
        rc = take_copy(r, v, open, copy, copy_path);
        mutex_unlock(r->owner->lock);
    }
    vfs_file_unref(copy);
    if (rc)
        (void)r->fs->ops->unlink(r->fs, copy_path);
    else
        rc = r->fs->ops->sync_dir(r->fs, r->dir);
    return rc ? err_set(msg, rc, "cannot write %s: %s", v->path, err_text(rc)) : 0;
}

// Under the owner's lock. Indexes and snapshots are rebuilt when they are needed, the transaction indexes
// because the checksums list them.
static int restore_side_files(struct review *r, struct errmsg *msg)
{
    struct partition_log *log = r->log;
    struct log_loaded *l = log->loaded;
    log->changed = true;
    l->epochs.dirty = true;
    l->aborted.dirty = l->aborted.count > 0;
    l->damage_unstored |= plog_is_damaged(log);
    l->checksums.written = CHECKSUM_UNKNOWN;
    l->point = (struct log_sync_point){.outdated = true};
    l->names_changed++;
    if (log->prefix)
        log->prefix->epochs.dirty = true;
    int rc = l->gap_limit >= 0 ? plog__gap_limit_write(log, l->gap_limit, true, msg) : 0;
    if (rc == 0 && l->epoch_limit > 0)
        rc = plog__write_limit(log, LOG_EPOCH_LIMIT_NAME, l->epoch_limit, true, msg);
    rc = rc ? rc : plog__write_epochs(log, true, msg);
    rc = rc ? rc : plog__write_aborted(log, msg);
    rc = rc ? rc : plog__prefix_write(log, NULL, msg);
    return rc ? rc : plog__checksums_write(log, msg);
}

// ---- the review -----------------------------------------------------------------------------------------

// False: the log has no such segment.
static bool view_segment(struct review *r, unsigned i, struct segment_view *v)
{
    mutex_lock(r->owner->lock);
    const struct log_loaded *l = r->log->loaded;
    bool exists = l && i < l->count;
    if (exists) {
        v->segment = l->segments[i];
        v->base = v->segment->base;
        v->end = plog__segment_end(r->log, i);
        v->size = v->segment->size;
        v->generation = l->generation;
        v->is_damaged = v->segment->damaged_ranges_count > 0;
    }
    mutex_unlock(r->owner->lock);
    return exists && layout_path(v->path, r->dir, v->base, LAYOUT_LOG, LAYOUT_PLAIN);
}

// The open file of a segment whose name leads to less, counted; NULL if there is none or it is as short.
// False: the segment has changed, or compaction is renaming its files.
static bool find_open_file(struct review *r, const struct segment_view *v, struct vfs_file **out)
{
    uint64_t size = 0;
    mutex_lock(r->owner->lock);
    bool current = is_current(r, v);
    *out = current ? file_cache_peek(r->log->dir->files, &v->segment->file) : NULL;
    mutex_unlock(r->owner->lock);
    if (*out && r->fs->ops->size(*out, &size) == 0 && size < v->size) {
        vfs_file_unref(*out);
        *out = NULL;
    }
    return current;
}

static void hold(struct review *r, struct vfs_file *open)
{
    struct plog_deleted_files *p = &r->next;
    p->held = (struct vfs_file **)mem_realloc((void *)p->held, (p->held_count + 1) * sizeof *p->held);
    p->held[p->held_count++] = open;
    r->out->files = PLOG_FILES_OPEN;
}

static void review_segment(struct review *r, const struct segment_view *v)
{
    struct vfs_file *open;
    if (!is_missing_or_short(r->fs, v->path, v->size) || !find_open_file(r, v, &open))
        return;
    // A compaction that has ended meanwhile has put the name back.
    if (open && !is_missing_or_short(r->fs, v->path, v->size)) {
        vfs_file_unref(open);
    } else if (open && restore_segment(r, v, open, &r->out->why) != 0) {
        hold(r, open);
    } else if (open) {
        vfs_file_unref(open);
        r->out->restored++;
        r->lacks_files = true;
    } else if (!v->is_damaged && v->end > v->base && v->end > plog_start_offset(r->log) &&
               r->out->lost_count < PLOG_LOST_MAX) {
        r->out->lost[r->out->lost_count++] = v->end - 1;
    }
}

struct size_count {
    const struct review *review;
    uint64_t bytes;
};

static int count_segment(void *data, const char *name, bool is_dir)
{
    struct size_count *c = data;
    struct vfs *fs = c->review->fs;
    struct layout_name what = layout_parse(name);
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    if (is_dir || what.kind != LAYOUT_LOG || what.state != LAYOUT_PLAIN ||
        !layout_join(path, c->review->dir, name))
        return 0;
    int rc = fs->ops->stat(fs, path, &st);
    c->bytes += rc == 0 ? st.size : 0;
    return rc;
}

static void review_idle_log(struct review *r, uint64_t size)
{
    struct size_count count = {.review = r};
    r->out->must_load = r->fs->ops->list(r->fs, r->dir, count_segment, &count) == 0 && count.bytes < size;
    r->out->must_load |= is_declared_a_copy(r->fs, r->dir);
}

static void review_directory(struct review *r, bool is_loaded, uint64_t size, time_ms now)
{
    struct vfs_stat st = {0};
    struct plog_review *out = r->out;
    r->has_dir = r->fs->ops->stat(r->fs, r->dir, &st) != ERR_NOTFOUND;
    r->lacks_files = !uuid_is_zero(r->log->topic_id) && is_missing(r->fs, r->dir, PARTITION_METADATA_NAME);
    r->lacks_files |= r->had_checksums && is_missing(r->fs, r->dir, CHECKSUMS_NAME);
    struct segment_view v;
    for (unsigned i = 0; view_segment(r, i, &v); i++)
        review_segment(r, &v);
    if (!r->has_dir) {
        out->lost_count = 0; // the directory may be put back
        if (out->files == PLOG_FILES_PRESENT) {
            out->files = PLOG_FILES_GONE;
            (void)err_set(&out->why, ERR_NOTFOUND, "%s is gone", r->dir);
        }
        return;
    }
    if (!is_loaded)
        review_idle_log(r, size);
    int rc = r->lacks_files ? restore_directory(r, NULL) : 0;
    mutex_lock(r->owner->lock);
    if (rc == 0 && r->lacks_files && r->log->loaded)
        rc = restore_side_files(r, NULL);
    mutex_unlock(r->owner->lock);
    bool is_settled = st.mtime < now - MTIME_STEP_MS || st.mtime > now + MTIME_STEP_MS;
    bool is_whole = rc == 0 && out->files == PLOG_FILES_PRESENT && out->lost_count == 0;
    r->next.reviewed_mtime = is_whole && is_settled ? st.mtime : -1;
}

void plog_review_files(const struct plog_owner *owner, struct plog_deleted_files *p, time_ms now,
                       struct plog_review *out)
{
    struct review r = {.owner = owner, .out = out, .next = {.reviewed_mtime = -1, .visited = true}};
    *out = (struct plog_review){.files = PLOG_FILES_PRESENT};
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    r.log = has_files(*owner->log) ? *owner->log : NULL;
    bool is_loaded = r.log && r.log->loaded;
    r.had_checksums = is_loaded && r.log->loaded->checksums.written != CHECKSUM_UNKNOWN;
    uint64_t size = r.log ? r.log->size : 0;
    mutex_unlock(owner->lock);
    if (r.log) {
        r.fs = log_dir_fs(r.log->dir);
        plog__dir(r.log, r.dir);
        review_directory(&r, is_loaded, size, now);
    }
    mutex_unlock(owner->io_lock);
    plog_deleted_files_fini(p);
    *p = r.next;
}
