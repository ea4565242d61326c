// SPDX-License-Identifier: Apache-2.0
// Making a log durable: what is dirty, syncing it without the lock, moving the recovery point.
//
// begin (lock): epoch file, transaction index and checksums are written if they are behind, handles of these,
// of partition.metadata and of the oldest dirty segments taken. run (no lock): fdatasync of each, and of the
// directory if names changed, all at once. end (lock): if no truncation came in between, the segments' synced
// sizes and the recovery point move. A failed sync takes the directory offline: the kernel may have thrown
// the pages away.
//
// A full disk may have no room for the side files. A follower that could not make its records durable would
// never fetch the log start that makes room, and the journal could not give up its own. So such a flush still
// syncs all else. The recovery point stays, since a recovery must rebuild the side files, but the records
// are as durable as those in the journal.
#include <limits.h>
#include "core/base/mem.h"
#include "storage/log/log_impl.h"
#include "storage/format/partition_metadata.h"

#define FILES_PER_SEGMENT                                                                                    \
    6 // .log, .index, .timeindex, .txnindex, the .snapshot of its end, the first one's own

const char *const plog__small_names[SMALL_FILES] = {EPOCH_CACHE_NAME, CHECKSUMS_NAME, PRODUCER_BATCHES_NAME};

static bool segment_dirty(const struct segment *s)
{
    return s->synced < s->size || s->cut_unsynced || segment_unsynced_sides(s);
}

bool plog__is_flushed_below(const struct partition_log *log, log_offset base)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count && l->segments[i]->base < base; i++)
        if (segment_dirty(l->segments[i]))
            return false;
    return plog__load(&log->recovery) >= base;
}

// Opens the side file of a segment for the sync; one that is not there is none to sync.
static int take_side(struct plog_flush *f, const struct segment_place *at, log_offset base,
                     enum layout_kind kind)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file;
    if (!layout_path(path, at->dir, base, kind, LAYOUT_PLAIN))
        return ERR_TOO_LARGE;
    int rc = file_cache_open_other(at->files, at->fs, path, VFS_WRITE, &file, NULL);
    if (rc == 0)
        f->files[f->count++] = file;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static int take_named(struct plog_flush *f, const struct segment_place *at, const char *name)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_join(path, at->dir, name))
        return ERR_TOO_LARGE;
    int rc = file_cache_open_other(at->files, at->fs, path, VFS_WRITE, &f->files[f->count], NULL);
    f->count += rc == 0;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static int take_segment(struct partition_log *log, struct plog_flush *f, const struct segment_place *at,
                        unsigned i)
{
    struct segment *s = log->loaded->segments[i];
    int rc = 0;
    if (s->synced < s->size || s->cut_unsynced) {
        rc = segment_open(s, at, 0, &f->files[f->count], NULL);
        f->count += rc == 0;
    }
    unsigned sides = segment_unsynced_sides(s);
    for (int k = LAYOUT_INDEX; k <= LAYOUT_TXNINDEX && rc == 0; k++)
        if (sides & (unsigned)SIDE_INDEX << (k - LAYOUT_INDEX))
            rc = take_side(f, at, s->base, (enum layout_kind)k);
    if (!(sides & SIDE_SNAPSHOTS))
        return rc;
    if (rc == 0 && i == 0)
        rc = take_side(f, at, s->base, LAYOUT_SNAPSHOT); // of a segment that is gone
    if (rc == 0 && i + 1 < log->loaded->count)           // written at the roll, as the indexes were
        rc = take_side(f, at, log->loaded->segments[i + 1]->base, LAYOUT_SNAPSHOT);
    else if (rc == 0 && log->loaded->producers_saved > s->base) // of a sync point
        rc = take_side(f, at, log->loaded->producers_saved, LAYOUT_SNAPSHOT);
    return rc;
}

static int write_side_files(struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    struct errmsg msg;
    plog__snapshots_drop_stale(log);
    int rc = plog__write_epochs(log, false, &msg);
    if (rc == 0)
        rc = plog__write_aborted(log, &msg);
    return rc == 0 && l->checksums.names != l->names_changed ? plog__checksums_write(log, &msg) : rc;
}

static struct plog_changes changes_of(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    return (struct plog_changes){l->cuts, l->small_written, l->names_changed, atomic_load(&l->marks_changed),
                                 log->metadata == METADATA_UNSYNCED};
}

static bool is_later(uint32_t count, uint32_t than)
{
    return (int32_t)(count - than) > 0;
}

// More may have changed meanwhile, and another flush may have covered that.
static void note_changes_synced(struct partition_log *log, const struct plog_changes *c, bool with_names)
{
    struct log_loaded *l = log->loaded;
    if (c->metadata)
        log->metadata = METADATA_SYNCED;
    if (l && is_later(c->small, l->small_synced))
        l->small_synced = c->small;
    if (!l || !with_names)
        return;
    if (is_later(c->names, l->names_synced))
        l->names_synced = c->names;
    if (is_later(c->marks, l->marks_synced))
        l->marks_synced = c->marks;
    l->own_name_synced = true;
    if (l->names_synced == l->names_changed)
        plog__note_first(log);
}

// Leaves out the segments from index `stop` on.
static bool begin(struct partition_log *log, unsigned stop, struct plog_flush *f)
{
    struct log_loaded *l = log->loaded;
    *f = (struct plog_flush){.log = log, .up_to = -1};
    if (!l || !l->count || log_dir_is_offline(log->dir))
        return false;
    struct segment_place at = plog__place(log);
    f->generation = l->generation;
    f->result = write_side_files(log);
    if (f->result == ERR_NOSPACE) {
        f->scope = PLOG_FLUSH_SEGMENTS;
        f->result = 0;
    }
    f->changes = changes_of(log);
    for (enum small_file_kind kind = 0; kind < SMALL_FILES && f->result == 0; kind++)
        if (is_later(l->small_written_at[kind], l->small_synced))
            f->result = take_named(f, &at, plog__small_names[kind]);
    // A log whose topic id is lost would be taken for that of a new topic of the same name.
    if (f->result == 0 && f->changes.metadata)
        f->result = take_named(f, &at, PARTITION_METADATA_NAME);
    f->up_to = plog__load(&log->end);
    f->through = f->segments = l->count;
    for (unsigned i = 0; i < l->count && f->result == 0; i++) {
        if (!segment_dirty(l->segments[i]))
            continue;
        if (i >= stop || f->count + FILES_PER_SEGMENT > PLOG_FLUSH_FILES) { // the rest is for the next time
            f->up_to = l->segments[i]->base;
            f->through = i;
            break;
        }
        f->result = take_segment(log, f, &at, i);
    }
    f->journal = log_journal__position(log->dir);
    f->covers_journal = f->up_to >= l->journaled.end;
    f->active = plog__active(log)->base;
    f->size = plog__active(log)->size;
    if (f->changes.names != l->names_synced || f->changes.marks != l->marks_synced)
        f->sync_dir = mem_strdup(at.dir);
    f->sync_own_name = !l->own_name_synced;
    return f->result || f->scope == PLOG_FLUSH_SEGMENTS || f->count || f->sync_dir ||
           f->up_to > plog__load(&log->recovery);
}

bool plog_flush_begin(struct partition_log *log, struct plog_flush *f)
{
    return begin(log, UINT_MAX, f);
}

bool plog_flush_begin_closed(struct partition_log *log, uint64_t spared_bytes, struct plog_flush *f)
{
    const struct log_loaded *l = log->loaded;
    unsigned stop = l ? l->count : 0;
    for (uint64_t spared = 0; stop > 0 && (stop == l->count || spared < spared_bytes);)
        spared += l->segments[--stop]->size;
    return begin(log, stop, f);
}

int plog__sync(struct vfs_file *f)
{
    int rc = f->fs->ops->sync(f);
    return rc == ERR_NOSPACE ? ERR_IO : rc;
}

// The syncs of a flush: its files, then the log's directory, then the log directory.
struct syncs {
    const struct plog_flush *flush;
    int results[PLOG_FLUSH_FILES + 2];
};

static void run_sync(void *data, unsigned i)
{
    struct syncs *s = data;
    const struct plog_flush *f = s->flush;
    struct vfs *fs = log_dir_fs(f->log->dir);
    if (i < f->count)
        s->results[i] = plog__sync(f->files[i]);
    else if (i == f->count)
        s->results[i] = file_cache_sync_dir(f->log->dir->files, fs, f->sync_dir);
    else
        s->results[i] = file_cache_sync_dir(f->log->dir->files, fs, log_dir_path(f->log->dir));
    if (i < f->count && s->results[i])
        log_dir__note_failed_sync(f->log->dir);
}

// A new or rolled log has six or more things to sync, and a producer may wait for the last of them. Their
// order promises nothing, since the kernel may write any of them earlier by itself. So they run at the same
// time.
int plog_flush_run(struct plog_flush *f, struct errmsg *msg)
{
    if (f->result)
        return f->result;
    const struct log_dir *d = f->log->dir;
    struct syncs s = {.flush = f};
    unsigned count = f->count + (f->sync_dir ? 1U + f->sync_own_name : 0);
    if (d->run_parallel)
        d->run_parallel(d->data, count, run_sync, &s);
    for (unsigned i = 0; i < count; i++) {
        if (!d->run_parallel && f->result == 0)
            run_sync(&s, i);
        // A lack of descriptors or space must not hide an error that takes the directory offline.
        if (s.results[i] == 0 || (f->result && f->result != ERR_BUSY && f->result != ERR_NOSPACE))
            continue;
        f->result = s.results[i];
        if (i < f->count)
            (void)err_set(msg, f->result, "cannot sync %s-%d: %s", f->log->topic, (int)f->log->partition,
                          err_text(f->result));
        else
            (void)err_set(msg, f->result, "cannot sync the directory %s: %s", f->sync_dir,
                          err_text(f->result));
    }
    return f->result;
}

static void raise_recovery_point(struct partition_log *log, log_offset to)
{
    if (to > plog__load(&log->recovery)) {
        plog__store(&log->recovery, to);
        log_dir__touch(log->dir, false);
        log_synced__note(log);
    }
    if (plog__load(&log->end) <= to)
        log->loaded->unflushed_since = -1;
}

static void note_durable(const struct plog_flush *f)
{
    if (f->scope == PLOG_FLUSH_WHOLE) {
        raise_recovery_point(f->log, f->up_to);
        log_journal__flushed(f->log, f->journal, f->covers_journal);
        return;
    }
    bool is_in_active = f->up_to > f->active;
    log_journal__segments_synced(f->log,
                                 (struct journaled_offsets){.end = f->up_to,
                                                            .written = f->up_to,
                                                            .segment = is_in_active ? f->active : f->up_to,
                                                            .pos = is_in_active ? f->size : 0});
}

int plog_flush_end(struct plog_flush *f, struct errmsg *msg)
{
    struct partition_log *log = f->log;
    struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < f->count; i++)
        vfs_file_unref(f->files[i]);
    int rc = f->result;
    // Another sync of the file system has failed meanwhile: what it lost, the next one does not tell.
    if (rc == 0 && log_dir__has_failed(log->dir))
        rc = ERR_IO;
    bool same = l && l->generation == f->generation;
    if (rc == 0)
        note_changes_synced(log, &f->changes, f->sync_dir != NULL);
    if (rc == 0 && same) {
        for (unsigned i = 0; i < f->through; i++) {
            struct segment *s = l->segments[i];
            bool was_active = s->base == f->active;
            s->synced = was_active ? (f->size > s->synced ? f->size : s->synced) : s->size;
            if (l->cuts == f->changes.cuts) // else the sync may have come before the cut
                s->cut_unsynced = false;
            if (!was_active || i + 1 == l->count)
                s->sides_unsynced = s->sides_marked = 0;
        }
        note_durable(f);
    }
    if (rc == 0 && f->scope == PLOG_FLUSH_SEGMENTS && (!same || f->through == f->segments))
        rc = ERR_NOSPACE; // only now, so that the caller goes on to the last segment
    mem_free(f->sync_dir);
    f->sync_dir = NULL;
    f->count = 0;
    if (rc == 0)
        return 0;
    struct errmsg why;
    (void)err_set(&why, rc, "%s", err_text(rc));
    (void)plog__failed(log, rc, &why, "flush failed");
    return err_set(msg, rc, "%s", why.text);
}

int plog_flush_all(struct partition_log *log, struct errmsg *msg)
{
    return plog__flush_all(log, NULL, msg);
}

int plog__flush_all(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__need_online(log, msg);
    log_offset end = plog__load(&log->end);
    struct plog_flush f;
    while (rc == 0 && plog_flush_begin(log, &f)) {
        log_offset before = plog__load(&log->recovery);
        if (lock)
            mutex_unlock(lock);
        (void)plog_flush_run(&f, msg);
        if (lock)
            mutex_lock(lock);
        rc = plog_flush_end(&f, msg);
        if (lock && plog__load(&log->recovery) >= end)
            break;
        bool all = !log->loaded || f.through >= log->loaded->count;
        if (rc == 0 && all && plog__load(&log->recovery) == before && f.up_to <= before)
            break; // only names or side files were behind
    }
    return rc ? rc : plog__need_online(log, msg); // writing a sync note may have failed
}

bool plog_flush_mark(struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    if (!s || log_dir_is_offline(log->dir) || write_side_files(log) != 0)
        return false;
    struct log_loaded *l = log->loaded;
    l->mark = (struct flush_mark){.end = plog__load(&log->end),
                                  .active = s->base,
                                  .size = s->size,
                                  .generation = l->generation,
                                  .journal = log_journal__position(log->dir),
                                  .changes = changes_of(log)};
    for (unsigned i = 0; i < l->count; i++) { // what is written from now on sets its bit again
        l->segments[i]->sides_marked |= l->segments[i]->sides_unsynced;
        l->segments[i]->sides_unsynced = 0;
    }
    return true;
}

void plog_flush_to_mark(struct partition_log *log, bool synced)
{
    struct log_loaded *l = log->loaded;
    if (!l)
        return;
    struct flush_mark mark = l->mark;
    l->mark.end = 0;
    if (!synced || mark.end == 0 || mark.generation != l->generation || log_dir__has_failed(log->dir))
        return;
    note_changes_synced(log, &mark.changes, true);
    for (unsigned i = 0; i < l->count && l->segments[i]->base <= mark.active; i++) {
        struct segment *s = l->segments[i];
        uint64_t size = s->base == mark.active ? mark.size : s->size;
        s->synced = size > s->synced ? size : s->synced;
        s->sides_marked = 0;
        if (l->cuts == mark.changes.cuts)
            s->cut_unsynced = false;
    }
    raise_recovery_point(log, mark.end);
    log_journal__flushed(log, mark.journal, true);
}

bool plog_flush_due_at(const struct partition_log *log, time_ms now)
{
    const struct log_loaded *l = log->loaded;
    if (!l || !l->count)
        return false;
    return plog_flush_due(log) || (l->unflushed_since >= 0 && log->config->flush_ms != INT64_MAX &&
                                   now - l->unflushed_since >= log->config->flush_ms);
}

bool plog_has_unflushed_segment(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    return l && l->count > 1 && segment_dirty(l->segments[l->count - 2]);
}
