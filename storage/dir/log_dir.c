// SPDX-License-Identifier: Apache-2.0
// Opening and closing of a log directory, its health, its reserve file.
//
// Start: lock; read the clean-stop mark and delete it; read checkpoints; read the manifest if the stop was
// clean and delete it. End: checkpoints, manifest, and last of all the mark, each durable before the next.
#include "core/base/lock_rank.h"
#include "storage/dir/log_dir.h"
#include <stdarg.h>
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/dir_file.h"
#include "storage/dir/old_errors.h"
#include "storage/format/clean_mark.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_tiered.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/small_file.h"

#define RESERVE_STEP_BYTES (256u << 10)
#define ROOM_BYTES_MAX (16ll << 20) // appended at most before free space is looked at again
#define ROOM_BYTES_MIN (1u << 20)   // for a full directory to have room again: a batch of the default limit
#define ROOM_LUMPS (4LL * THREAD_SLOTS) // parts in which loops take that room

void log_dir__path(const struct log_dir *d, const char *name, char buf[LAYOUT_PATH_BYTES])
{
    (void)snprintf(buf, LAYOUT_PATH_BYTES, "%s/%s", d->path, name);
}

// ---- accessors --------------------------------------------------------------------------------------------
const char *log_dir_path(const struct log_dir *d)
{
    return d->path;
}
struct vfs *log_dir_fs(const struct log_dir *d)
{
    return d->fs;
}
struct uuid log_dir_id(const struct log_dir *d)
{
    return d->id;
}
bool log_dir_was_clean(const struct log_dir *d)
{
    return d->origin == ORIGIN_KRAFT_STOPPED || d->origin == ORIGIN_UNCLEAR ||
           d->origin == ORIGIN_OTHER_STOPPED;
}
broker_epoch log_dir_previous_epoch(const struct log_dir *d)
{
    return d->previous;
}
const char *log_dir_warning(const struct log_dir *d)
{
    return d->warning.text;
}
void log_dir_loaded(struct log_dir *d)
{
    d->phase = LOG_DIR_LOADED;
    log_synced__drop_unclaimed(d);
}

// ---- health -----------------------------------------------------------------------------------------------
bool log_dir_is_offline(const struct log_dir *d)
{
    return atomic_load_explicit(&d->is_offline, memory_order_acquire);
}
const char *log_dir_offline_reason(const struct log_dir *d)
{
    return log_dir_is_offline(d) ? d->reason.text : "";
}

// Creates the failed-sync file. After a failed sync the page cache has bytes that the disk never gets, and
// the file tells the next process to write them again. It need not be durable, since a reboot also drops the
// cache. Without a descriptor or space, the reserve takes the file's name.
static void mark_failed_sync(struct log_dir *d)
{
    char path[LAYOUT_PATH_BYTES], reserve[LAYOUT_PATH_BYTES];
    struct vfs_file *f;
    log_dir__path(d, LOG_DIR_FAILED_SYNC_NAME, path);
    if (d->fs->ops->open(d->fs, path, VFS_WRITE | VFS_CREATE, &f, NULL) == 0) {
        vfs_file_unref(f);
        return;
    }
    log_dir__path(d, LOG_DIR_RESERVE_NAME, reserve);
    if (d->fs->ops->rename(d->fs, reserve, path) == 0)
        atomic_store(&d->reserve_there, false);
}

void log_dir__note_failed_sync(struct log_dir *d)
{
    if (atomic_exchange(&d->abandoned, false))
        mark_failed_sync(d);
}

void log_dir__end_failed_sync(struct log_dir *d)
{
    if (!d->had_failed_sync)
        return;
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_DIR_FAILED_SYNC_NAME, path);
    (void)small_file_remove(d->fs, path, NULL);
    if (log_dir__has_failed(d)) // meanwhile, for the metadata log
        mark_failed_sync(d);
}

bool log_dir__has_failed(const struct log_dir *d)
{
    return atomic_load(&d->reason_set);
}

static void go_offline(struct log_dir *d, const char *reason)
{
    if (!atomic_exchange(&d->is_offline, true) && d->offline)
        d->offline(d->data, d, reason);
}

void log_dir_abandon(struct log_dir *d, const char *reason)
{
    if (!atomic_exchange(&d->reason_set, true)) {
        shm_checkpoint__distrust(d);
        atomic_store(&d->abandoned, true);
        (void)err_set(&d->reason, ERR_OFFLINE, "%s", reason);
    }
    go_offline(d, reason);
}

void log_dir_offline(struct log_dir *d, const char *fmt, ...)
{
    if (atomic_exchange(&d->reason_set, true))
        return;                  // the first reason counts
    shm_checkpoint__distrust(d); // before a call that the disk may hold up
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(d->reason.text, sizeof(d->reason.text), fmt, ap);
    va_end(ap);
    mark_failed_sync(d);
    go_offline(d, d->reason.text);
}

bool log_dir_lost_with(const struct log_dir *d, const struct log_dir *failed)
{
    return atomic_load(&failed->fs_lost) && d->device == failed->device;
}

bool log_dir_shares_disk(const struct log_dir *d, const struct log_dir *other)
{
    return d->device == other->device;
}

int log_dir_space(struct log_dir *d, uint64_t *free_bytes, uint64_t *total_bytes)
{
    return d->fs->ops->space(d->fs, d->path, free_bytes, total_bytes);
}

uint64_t log_dir_kept_bytes(const struct log_dir *d)
{
    return atomic_load(&d->kept_bytes);
}

uint64_t log_dir_evictable_bytes(const struct log_dir *d)
{
    return atomic_load(&d->evictable_bytes);
}

int log_dir_room(struct log_dir *d, uint64_t *free_bytes, uint64_t *total_bytes)
{
    int rc = log_dir_space(d, free_bytes, total_bytes);
    uint64_t kept = atomic_load(&d->evictable_bytes);
    if (rc == 0 && kept > 0)
        *free_bytes = *free_bytes + kept < *total_bytes ? *free_bytes + kept : *total_bytes;
    return rc;
}

bool log_dir_is_full(const struct log_dir *d)
{
    return atomic_load_explicit(&d->full, memory_order_relaxed) > 0;
}

void log_dir__note_full(struct log_dir *d)
{
    log_dir__forget_room(d);
    if (atomic_exchange(&d->full, LOG_DIR_FULL_REVIEWS) == 0 && d->space_changed)
        d->space_changed(d->data, d);
}

void log_dir_review_space(struct log_dir *d)
{
    unsigned left = atomic_load(&d->full);
    uint64_t available = 0, total = 0;
    if (left == 0)
        return;
    if (log_dir_space(d, &available, &total) == 0 && available < d->keep_free_bytes + ROOM_BYTES_MIN)
        log_dir__note_full(d);
    else if (atomic_compare_exchange_strong(&d->full, &left, left - 1) && left == 1 && d->space_changed)
        d->space_changed(d->data, d);
}

// Another program may have filled the disk since the room was measured. Appends that went on by that measure
// would use up what the journal or a deletion has freed for the metadata log.
void log_dir__forget_room(struct log_dir *d)
{
    atomic_store_explicit(&d->room, 0, memory_order_relaxed);
    for (unsigned i = 0; i < THREAD_SLOTS; i++)
        atomic_store_explicit(&d->room_taken[i].value, 0, memory_order_relaxed);
}

// Room is taken in lumps, so that small appends on different loops write no common counter.
static bool take_room(struct log_dir *d, int64_t bytes)
{
    _Atomic int64_t *own = &d->room_taken[thread_slot()].value;
    if (atomic_fetch_sub_explicit(own, bytes, memory_order_relaxed) >= bytes)
        return true;
    int64_t lump = bytes + atomic_load_explicit(&d->room_lump, memory_order_relaxed);
    bool taken = atomic_fetch_sub_explicit(&d->room, lump, memory_order_relaxed) >= lump;
    atomic_fetch_add_explicit(own, taken ? lump : bytes, memory_order_relaxed);
    return taken;
}

bool log_dir__has_room(struct log_dir *d, uint64_t bytes)
{
    if (!d->keep_free_bytes || take_room(d, (int64_t)bytes))
        return true;
    log_dir__forget_room(d);
    uint64_t available = 0, total = 0, room = 0;
    bool known = log_dir_space(d, &available, &total) == 0;
    if (known)
        atomic_store_explicit(&d->available_seen, available, memory_order_relaxed);
    if (available > d->keep_free_bytes)
        room = available - d->keep_free_bytes;
    // A quarter: others write there, too.
    int64_t usable = (int64_t)(room / 4 < ROOM_BYTES_MAX ? room / 4 : ROOM_BYTES_MAX);
    atomic_store_explicit(&d->room_lump, usable / ROOM_LUMPS, memory_order_relaxed);
    atomic_store_explicit(&d->room, usable, memory_order_relaxed);
    return !known || bytes <= room;
}

int log_dir_sync_all(struct log_dir *d, struct errmsg *msg)
{
    const struct vfs_ops *ops = d->fs->ops;
    mutex_lock(&d->sync_all);
    int rc = ops->sync_fs_since ? ops->sync_fs_since(d->lock) : ops->sync_fs(d->fs, d->path);
    if (rc == 0 && atomic_load(&d->fs_lost))
        rc = ERR_IO;
    bool is_lost = rc != 0 && rc != ERR_UNSUPPORTED && rc != ERR_BUSY; // busy: no descriptor is left
    if (is_lost)
        atomic_store(&d->fs_lost, true);
    mutex_unlock(&d->sync_all);
    if (rc == 0 || rc == ERR_UNSUPPORTED)
        return rc;
    if (is_lost) {
        log_dir__note_failed_sync(d);
        log_dir_offline(d, "cannot sync the file system of %s: %s", d->path, err_text(rc));
    }
    return err_set(msg, rc, "cannot sync the file system of %s: %s", d->path, err_text(rc));
}

void log_dir_write_all(struct log_dir *d)
{
    (void)d->fs->ops->sync_fs(d->fs, d->path);
}

// ---- reserve ----------------------------------------------------------------------------------------------
bool log_dir__give_reserve(struct log_dir *d)
{
    if (!atomic_exchange(&d->reserve_there, false))
        return false;
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_DIR_RESERVE_NAME, path);
    return d->fs->ops->unlink(d->fs, path) == 0;
}

static int fill_reserve(struct log_dir *d, struct vfs_file *f)
{
    int rc = d->fs->ops->allocate(f, 0, d->reserve_bytes);
    if (rc != ERR_UNSUPPORTED)
        return rc;
    uint8_t *zeros = mem_zalloc(RESERVE_STEP_BYTES);
    rc = 0;
    for (uint64_t at = 0; at < d->reserve_bytes && rc == 0; at += RESERVE_STEP_BYTES) {
        struct iovec iov = {zeros, RESERVE_STEP_BYTES};
        rc = d->fs->ops->pwritev(f, &iov, 1, at);
    }
    mem_free(zeros);
    return rc;
}

int log_dir_reserve_restore(struct log_dir *d, struct errmsg *msg)
{
    if (d->reserve_bytes == 0 || atomic_load(&d->reserve_there))
        return 0;
    uint64_t available = 0, total = 0;
    int rc = log_dir_space(d, &available, &total);
    if (rc == ERR_UNSUPPORTED) // a file system without a size needs no reserve
        return 0;
    if (rc == 0 && available < 2 * d->reserve_bytes) // not the last that others need
        rc = ERR_NOSPACE;
    if (rc)
        return err_set(msg, rc, "no room for the reserve file of %s: %s", d->path, err_text(rc));
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_DIR_RESERVE_NAME, path);
    struct vfs_file *f;
    rc = d->fs->ops->open(d->fs, path, VFS_WRITE | VFS_CREATE, &f, msg);
    if (rc)
        return rc;
    rc = fill_reserve(d, f);
    vfs_file_unref(f);
    if (rc) {
        (void)d->fs->ops->unlink(d->fs, path);
        return err_set(msg, rc, "cannot create the reserve file of %s: %s", d->path, err_text(rc));
    }
    atomic_store(&d->reserve_there, true);
    return 0;
}

// ---- open -------------------------------------------------------------------------------------------------
static int make_dirs(struct vfs *fs, const char *path, struct errmsg *msg)
{
    struct vfs_stat st;
    if (fs->ops->stat(fs, path, &st) == 0)
        return st.is_dir ? 0 : err_set(msg, ERR_INVALID, "%s is not a directory", path);
    char part[LAYOUT_PATH_BYTES];
    size_t len = strlen(path);
    if (len == 0 || len + 256 >= LAYOUT_PATH_BYTES)
        return err_set(msg, ERR_TOO_LARGE, "the path \"%s\" is empty or too long", path);
    for (size_t i = 1; i <= len; i++) {
        if (i < len && path[i] != '/')
            continue;
        memcpy(part, path, i);
        part[i] = 0;
        int rc = fs->ops->mkdir(fs, part);
        if (rc == 0) { // its name must survive as well as what will be in it
            char *slash = strrchr(part, '/');
            char keep = slash && slash > part ? *slash : 0;
            if (keep)
                *slash = 0;
            rc = fs->ops->sync_dir(fs, keep ? part : slash ? "/" : ".");
            if (keep)
                *slash = keep;
        }
        if (rc && rc != ERR_EXISTS)
            return err_set(msg, rc, "cannot create the directory %s: %s", part, err_text(rc));
    }
    return 0;
}

// Reads and deletes the clean-stop mark: whatever happens from now on is no clean stop until it is written
// again.
static int take_mark(struct log_dir *d, bool must_scan, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *text;
    size_t len;
    struct errmsg why;
    log_dir__path(d, CLEAN_MARK_NAME, path);
    d->previous = -1;
    int rc = small_file_read(d->fs, path, &text, &len, &why);
    if (rc && rc != ERR_NOTFOUND)
        return err_set(msg, rc, "%s", why.text);
    if (rc == 0 && journal_replay__is_due(d)) {
        mem_free(text);
        (void)err_set(&d->warning, ERR_STATE, "%s is ignored, because a clean stop leaves no journal", path);
        rc = d->fs->ops->unlink(d->fs, path);
    } else if (rc == 0) {
        struct clean_mark mark;
        rc = clean_mark_parse(slice_of(text, len), &mark, &why);
        mem_free(text);
        if (rc == 0 && d->origin == ORIGIN_KRAFT_CRASHED)
            d->origin = ORIGIN_UNCLEAR; // until the manifest is read
        else if (rc == 0 && !must_scan)
            d->origin = ORIGIN_OTHER_STOPPED;
        d->previous = mark.epoch;
        d->last_epoch = d->intact = mark.epoch >= 0 ? mark.epoch : mark.last_epoch;
        if (rc == 0 && !d->metadata_only)
            shm_checkpoint__take_over_mark(d);
        if (rc)
            (void)err_set(&d->warning, rc, "%s: %s", path, why.text);
        rc = d->fs->ops->unlink(d->fs, path);
    } else {
        rc = 0; // an earlier start may have removed it and died before its sync
    }
    if (rc == 0)
        rc = d->fs->ops->sync_dir(d->fs, d->path);
    return rc ? err_set(msg, rc, "cannot remove %s: %s", path, err_text(rc)) : 0;
}

static int note_manifest(void *data, const struct manifest_entry *e)
{
    struct log_dir *d = data;
    struct log_dir_saved *s = log_dir__obtain(&d->saved, e->topic, e->partition);
    if (!s)
        return ERR_CORRUPT;
    s->manifest = true;
    s->topic_id = e->topic_id;
    s->start = e->start;
    s->watermark = e->watermark;
    s->recovery = e->recovery;
    s->expected =
        (struct log_expected){EXPECTED_AFTER_STOP, e->last_epoch, e->list_crc, e->first, e->end, e->size};
    if (log_origin_is_other(d->origin)) // this start has removed `checksums`
        s->expected.list_crc = LIST_CRC_UNKNOWN;
    return 0;
}

static int take_manifest(struct log_dir *d, const struct manifest_sums *sums, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *text;
    size_t len;
    struct errmsg why;
    log_dir__path(d, MANIFEST_NAME, path);
    int rc = small_file_read(d->fs, path, &text, &len, &why);
    if (rc == ERR_NOTFOUND)
        return 0;
    if (rc == ERR_IO) { // the logs tell the same, only more slowly
        (void)err_set(&d->warning, rc, "%s", why.text);
        return small_file_remove(d->fs, path, msg);
    }
    if (rc)
        return err_set(msg, rc, "%s", why.text);
    if (log_dir_was_clean(d)) {
        rc = manifest_parse(slice_of(text, len), sums, note_manifest, d, &why);
        if (rc == 0 && d->origin == ORIGIN_UNCLEAR)
            d->origin = ORIGIN_KRAFT_STOPPED;
        if (rc == ERR_STATE && !d->warning.text[0])
            (void)err_set(&d->warning, rc,
                          "the checkpoint files of %s differ from those of its clean shutdown: another "
                          "broker has used the directory since, or they are damaged",
                          d->path);
        else if (rc && !d->warning.text[0])
            (void)err_set(&d->warning, rc, "%s: %s", path, why.text);
    }
    mem_free(text);
    return small_file_remove(d->fs, path, msg);
}

void log_dir__free_with_values(struct hmap *map)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(map, &at)) != NULL;)
        mem_free(slot->value);
    hmap_fini(map);
}

static void dir_free(struct log_dir *d)
{
    log_journal__close(d);
    journal_replay__close(d);
    shm_checkpoint__close(d);
    log_synced__close(d);
    if (d->lock)
        vfs_file_unref(d->lock);
    log_dir__map_clear(&d->saved);
    log_dir__map_clear(&d->closed);
    log_dir__map_clear(&d->withheld);
    log_dir__free_with_values(&d->gone);
    log_dir__free_with_values(&d->kept_changes);
    hmap_fini(&d->list_crcs);
    log_dir__free_losses(d);
    mutex_fini(&d->sync_all);
    mutex_fini(&d->writer);
    mutex_fini(&d->mutex);
    mem_free(d->path);
    mem_free(d);
}

int log_dir_open(const struct log_dir_options *opts, struct log_dir **out, struct errmsg *msg)
{
    *out = NULL;
    int rc = make_dirs(opts->fs, opts->path, msg);
    if (rc)
        return rc;
    struct log_dir *d = mem_zalloc(sizeof(*d));
    d->fs = opts->fs;
    d->path = mem_strdup(opts->path);
    d->files = opts->files;
    d->id = opts->id;
    d->metadata_only = opts->metadata_only;
    d->origin = ORIGIN_KRAFT_CRASHED; // until the checkpoints, the mark and the manifest say otherwise
    d->last_epoch = d->intact = -1;
    d->offline = opts->offline;
    d->space_changed = opts->space_changed;
    d->set_aside = opts->set_aside;
    d->run_parallel = opts->run_parallel;
    d->data = opts->data;
    d->reserve_bytes = opts->reserve_bytes;
    d->keep_free_bytes = opts->keep_free_bytes;
    d->producers_budget = opts->producers_budget;
    mutex_init(&d->mutex, LOCK_LOG_DIR);
    mutex_init(&d->writer, LOCK_LOG_DIR_WRITER);
    mutex_init(&d->sync_all, LOCK_LOG_DIR_SYNC_ALL);
    list_init(&d->logs);
    hmap_init(&d->saved, HMAP_SLICE);
    hmap_init(&d->closed, HMAP_SLICE);
    hmap_init(&d->withheld, HMAP_SLICE);
    hmap_init(&d->kept_changes, HMAP_SLICE);
    hmap_init(&d->gone, HMAP_SLICE);
    hmap_init(&d->losses, HMAP_SLICE);
    hmap_init(&d->list_crcs, HMAP_U64);
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, LOG_DIR_LOCK_NAME, path);
    struct vfs_stat st = {.fs = 0};
    bool never_locked = d->fs->ops->stat(d->fs, path, &st) == ERR_NOTFOUND;
    rc = d->fs->ops->lock(d->fs, path, &d->lock);
    if (rc == ERR_LOCKED)
        rc = err_set(msg, rc,
                     "%s is in use by another process: stop it, or give this node a directory of its own",
                     d->path);
    else if (rc)
        rc = err_set(msg, rc, "cannot lock %s: %s. Check that the user that runs the server can write there",
                     path, err_text(rc));
    struct manifest_sums sums;
    struct errmsg why;
    bool must_scan = false;
    if (rc == 0)
        rc = log_dir__read_checkpoints(d, &sums, &must_scan, msg);
    if (rc == 0)
        rc = log_tiered__hold(d, opts->tiering, msg);
    if (rc == 0 && log_origin_is_other(d->origin))
        rc = log_dir__forget_checksums(d, msg);
    if (rc == 0)
        rc = take_mark(d, must_scan, msg);
    if (rc == 0)
        rc = take_manifest(d, &sums, msg);
    if (rc == 0)
        rc = log_dir__read_losses(d, msg);
    if (rc == 0)
        rc = log_synced__open(d, msg);
    if (rc) {
        dir_free(d);
        return rc;
    }
    if (never_locked && d->origin == ORIGIN_KRAFT_CRASHED && d->saved.count == 0)
        d->origin = ORIGIN_NONE;
    (void)d->fs->ops->stat(d->fs, d->path, &st);
    d->device = st.fs;
    log_dir__path(d, LOG_DIR_FAILED_SYNC_NAME, path);
    d->had_failed_sync = d->fs->ops->stat(d->fs, path, &st) == 0;
    if (d->had_failed_sync && d->fs->ops->sync_fs_since) // takes the old error before a sync
        (void)d->fs->ops->sync_fs_since(d->lock);
    log_dir__path(d, LOG_DIR_RESERVE_NAME, path);
    atomic_store(&d->reserve_there, d->fs->ops->stat(d->fs, path, &st) == 0);
    rc = journal_replay__open(d, msg);
    if (rc) {
        dir_free(d);
        return rc;
    }
    uint64_t available = 0, total = 0;
    if (d->keep_free_bytes && log_dir_space(d, &available, &total) == 0 && available < d->keep_free_bytes) {
        log_dir__note_full(d);
        (void)log_dir__give_reserve(d); // so that a start has what it needs
    } else {
        (void)log_dir_reserve_restore(
            d, &why); // on a full disk there is none: recovery says so where it needs it
    }
    *out = d;
    return 0;
}

// ---- logs -------------------------------------------------------------------------------------------------
void log_dir__attach(struct log_dir *d, struct partition_log *log)
{
    mutex_lock(&d->mutex);
    list_add_tail(&d->logs, &log->link);
    shm_checkpoint__add(log);
    mutex_unlock(&d->mutex);
}

void log_dir__detach(struct log_dir *d, struct partition_log *log)
{
    mutex_lock(&d->mutex);
    log_journal__detach(log);
    list_remove(&log->link);
    mutex_unlock(&d->mutex);
    log_dir__touch(d, false);
}

void log_dir__touch(struct log_dir *d, bool watermark_only)
{
    // Every commit comes here, after an atomic exchange that orders its high watermark before this load.
    if (!watermark_only || !atomic_load(&d->touched_hw))
        atomic_store_explicit(&d->touched_hw, true, memory_order_relaxed);
    if (!watermark_only)
        atomic_store_explicit(&d->touched, true, memory_order_relaxed);
}

void log_dir__note_closed(struct log_dir *d, const struct partition_log *log, bool good)
{
    mutex_lock(&d->mutex);
    if (!good)
        d->close_failed = true;
    d->close_unsynced = d->close_unsynced || (good && log->changed);
    if (atomic_load(&log->on_disk)) { // what the checkpoints have of one that failed must stay in them
        struct log_dir_saved *s = log_dir__obtain(&d->closed, slice_str(log->topic), log->partition);
        s->manifest = good;
        s->damaged = atomic_load(&log->damaged);
        s->changed |= log->changed;
        s->topic_id = log->topic_id;
        s->start = good ? plog__load(&log->start) : log_journal__cap_start(log, plog__load(&log->start));
        s->first_base = plog__load(&log->first_base);
        s->watermark = plog__load(&log->watermark);
        s->watermark_epoch = atomic_load(&log->watermark_epoch);
        s->recovery = plog__load(&log->recovery);
        s->clean_offset = plog__load(&log->clean_offset);
        s->expected = plog__expected(log);
    }
    mutex_unlock(&d->mutex);
}

// ---- close ------------------------------------------------------------------------------------------------
static int write_manifest(struct log_dir *d, const struct manifest_sums *sums, struct errmsg *msg)
{
    struct manifest_writer w;
    manifest_begin(&w);
    size_t at = 0;
    const struct hmap_slot *slot;
    while ((slot = hmap_next(&d->closed, &at)) != NULL) {
        const struct log_dir_saved *s = slot->value;
        const struct log_expected *e = &s->expected;
        log_offset recovery = s->damaged ? e->end - 1 : s->recovery; // makes plog_open load the log
        manifest_add(&w, &(struct manifest_entry){.topic = slice_of(s->name, s->topic_len),
                                                  .partition = s->partition,
                                                  .topic_id = s->topic_id,
                                                  .start = s->start,
                                                  .end = e->end,
                                                  .watermark = s->watermark,
                                                  .recovery = recovery,
                                                  .size = e->size,
                                                  .last_epoch = e->last_epoch,
                                                  .list_crc = e->list_crc,
                                                  .first = e->first});
    }
    struct strbuf text;
    manifest_end(&w, sums, &text);
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, MANIFEST_NAME, path);
    int rc = small_file_replace(d->fs, path, strbuf_slice(&text), true, msg);
    strbuf_fini(&text);
    return rc;
}

// Makes all closed logs durable, with one sync of the file system where possible.
static int sync_closed(struct log_dir *d, struct errmsg *msg)
{
    int rc = log_dir_sync_all(d, msg);
    if (rc == ERR_UNSUPPORTED)
        rc = log_dir__sync_each_closed(d, msg);
    size_t at = 0;
    const struct hmap_slot *slot;
    while (rc == 0 && (slot = hmap_next(&d->closed, &at)) != NULL) {
        struct log_dir_saved *s = slot->value;
        if (s->manifest)
            s->recovery = s->expected.end;
    }
    return rc;
}

int log_dir_close(struct log_dir *d, broker_epoch epoch, struct errmsg *msg)
{
    MUST(list_is_empty(&d->logs));
    int rc = 0;
    if (!log_dir_is_offline(d) && d->close_unsynced)
        rc = sync_closed(d, msg);
    if (rc == 0 && !log_dir_is_offline(d)) {
        struct manifest_sums sums;
        rc = log_dir__write_all(d, &sums, msg);
        bool clean = rc == 0 && d->phase == LOG_DIR_LOADED && !d->close_failed && !d->journal_found;
        if (clean && log_journal_exists(d))
            rc = log_journal__remove(d, msg);
        if (clean && rc == 0)
            rc = write_manifest(d, &sums, msg);
        if (clean && rc == 0)
            log_synced__stop(d);
        char path[LAYOUT_PATH_BYTES], text[96];
        if (clean && rc == 0)
            log_dir__end_failed_sync(d);
        if (clean && rc == 0) {
            log_dir__path(d, CLEAN_MARK_NAME, path);
            struct clean_mark mark = {epoch == LOG_DIR_SAME_EPOCH ? d->previous : epoch, d->last_epoch};
            size_t n = clean_mark_format(mark, text, sizeof(text));
            rc = small_file_replace(d->fs, path, slice_of(text, n), true, msg);
        }
        if (clean && rc == 0)
            old_errors_note_clean_stop(d->fs, d->path, d->lock);
    }
    dir_free(d);
    return rc;
}

void log_dir_drop(struct log_dir *d)
{
    MUST(list_is_empty(&d->logs));
    dir_free(d);
}
