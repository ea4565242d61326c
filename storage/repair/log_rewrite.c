// SPDX-License-Identifier: Apache-2.0
// Writes a segment anew around a patch that does not restore the bytes of its damaged range.
//
//   1. write the fetched batches into BASE.log.tmp, and copy the rest of the old segment around them
//   2. index the result and sync it
//   3. store the log's damaged ranges, so that a load knows where to look, and keep given-up bytes in a
//      cutoff file
//   4. rename the file over the old one, and exchange the segment in memory
//   5. sync the indexes and the directory, and store the damaged ranges again
//
// If state was derived from the log without the damaged batches, a patch in place takes these steps too,
// except for the copy and the rename. A failure before step 4 leaves the log as it was; a later one takes the
// directory offline. A full disk does not: indexes that cannot be written are rebuilt when they are needed.
#include "storage/repair/log_patch_impl.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "storage/aside/log_salvage.h"

#define COPY_BYTES (1U << 20)
#define UNSYNCED_BYTES_MAX (64U << 20) // bounds the writeback that other syncs wait behind

// ---- the new segment --------------------------------------------------------------------------------------
// Ends the appends to the old segment, so that it can be exchanged.
static int close_old(struct plog_patch *p, struct errmsg *msg)
{
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    const struct segment *s = plog_patch__segment(p);
    int rc = 0;
    if (!s || (p->separate && s->size != p->size))
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    else if (s == plog__active(*p->owner.log))
        rc = plog_roll(*p->owner.log, p->now, msg);
    if (s)
        p->size = s->size;
    mutex_unlock(p->owner.lock);
    mutex_unlock(p->owner.io_lock);
    return rc;
}

int plog_patch__write_new(struct plog_patch *p, const uint8_t *bytes, size_t len, uint64_t pos,
                          struct errmsg *msg)
{
    struct iovec iov = {(void *)(uintptr_t)bytes, len};
    int rc =
        log_dir__has_room(p->log_dir, len) ? p->file->fs->ops->pwritev(p->file, &iov, 1, pos) : ERR_NOSPACE;
    if (rc == 0)
        rc = vfs_pace_writes(p->file, pos, len);
    p->unsynced += len;
    if (rc == 0 && p->unsynced >= UNSYNCED_BYTES_MAX) {
        rc = p->file->fs->ops->sync(p->file);
        p->unsynced = 0;
    }
    return rc ? err_set(msg, rc, "cannot write %s: %s", p->path, err_text(rc)) : 0;
}

int plog_patch__open_new(struct plog_patch *p, size_t held_bytes, struct errmsg *msg)
{
    struct vfs_file *file;
    int rc = close_old(p, msg);
    if (rc)
        return rc;
    mutex_lock(p->owner.io_lock);
    rc = file_cache_open_other(p->log_dir->files, log_dir_fs(p->log_dir), p->path,
                               VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file, msg);
    mutex_unlock(p->owner.io_lock);
    if (rc)
        return rc;
    p->file = file;
    return held_bytes ? plog_patch__write_new(p, p->held, held_bytes, p->start, msg) : 0;
}

// Copies the old bytes [from, to) to `pos`.
static int copy_range(struct plog_patch *p, uint64_t from, uint64_t to, uint64_t pos, struct errmsg *msg)
{
    uint8_t *buf = mem_alloc(COPY_BYTES);
    int rc = 0;
    for (uint64_t at = from; at < to && rc == 0; at += COPY_BYTES) {
        size_t len = to - at < COPY_BYTES ? (size_t)(to - at) : COPY_BYTES;
        rc = plog_patch__read_old(p, buf, len, at)
                 ? plog_patch__write_new(p, buf, len, pos + (at - from), msg)
                 : ERR_CORRUPT;
    }
    mem_free(buf);
    return rc;
}

static int finish_file(struct plog_patch *p, struct errmsg *msg)
{
    int rc = copy_range(p, 0, p->start, 0, msg);
    if (rc == 0)
        rc = copy_range(p, p->damage->end, p->size, p->start + p->written, msg);
    if (rc)
        return rc;
    rc = p->file->fs->ops->sync(p->file);
    return rc ? err_set(msg, rc, "cannot write %s: %s", p->path, err_text(rc)) : 0;
}

// Gives `fresh` its size, its damaged ranges and its index.
static int describe_fresh(const struct plog_patch *p, struct segment *fresh, struct errmsg *msg)
{
    uint64_t behind = p->start + p->written;
    fresh->synced = fresh->size = behind + p->size - p->damage->end;
    fresh->damaged_ranges = mem_calloc(p->damaged_ranges_count, sizeof *fresh->damaged_ranges);
    for (const struct damaged_range *range = p->separate ? p->damage : p->damaged_ranges;
         range < p->damaged_ranges + p->damaged_ranges_count; range++) {
        struct damaged_range rest = *range;
        if (range == p->damage) {
            rest.pos = rest.end = behind;
            rest.from = p->next;
            rest.has_all_bytes = false;
        } else if (range > p->damage) {
            rest.pos = behind + (range->pos - p->damage->end);
            rest.end = behind + (range->end - p->damage->end);
        }
        if (rest.from < rest.to)
            fresh->damaged_ranges[fresh->damaged_ranges_count++] = rest;
    }
    struct segment_pin pin = {.file = p->file ? p->file : p->old};
    fresh->pin = &pin;
    struct segment_place at = segment_place_of(p->log_dir->fs, NULL, p->dir);
    int rc = segment_rebuild_index(fresh, &at, p->index_interval, msg);
    fresh->pin = NULL;
    return rc;
}

// ---- the exchange, under `io_lock` ------------------------------------------------------------------------
// The source may be compacted less far than this log, or further. So the next pass must look at the patch,
// and recovery must accept its gaps.
static int prepare_compacted(struct plog_patch *p, struct partition_log *log, struct errmsg *msg)
{
    const struct damaged_range *damage = p->damage;
    mutex_lock(p->owner.lock);
    log_offset clean = plog__load(&log->clean_offset), limit = log->loaded->gap_limit;
    limit = limit > damage->to ? limit : damage->to;
    limit = limit > clean ? limit : clean;
    mutex_unlock(p->owner.lock);
    int rc = plog__gap_limit_write(log, limit, true, msg);
    if (rc)
        return rc;
    mutex_lock(p->owner.lock);
    log->loaded->gap_limit = limit;
    log->loaded->reach.is_partial = true;
    log->loaded->reach.clean_offset = 0;
    plog__store(&log->clean_offset, clean < damage->from ? clean : damage->from);
    mutex_unlock(p->owner.lock);
    log_dir__touch(log->dir, false);
    return log_dir_checkpoint_now(log->dir, msg);
}

// An epoch file that was rebuilt while the range was damaged lacks the epochs that begin in it.
static void correct_epochs(const struct plog_patch *p, struct epoch_cache *c)
{
    bool agree = true;
    for (unsigned k = 0; k < p->epochs.count; k++)
        agree = agree && epoch_cache_at(c, p->epochs.list[k].start) == p->epochs.list[k].epoch;
    if (agree)
        return;
    struct epoch_cache merged;
    epoch_cache_init(&merged);
    unsigned k = 0;
    for (; k < c->count && c->list[k].start < p->epochs.list[0].start; k++)
        (void)epoch_cache_observe(&merged, c->list[k].epoch, c->list[k].start);
    for (unsigned n = 0; n < p->epochs.count; n++)
        (void)epoch_cache_observe(&merged, p->epochs.list[n].epoch, p->epochs.list[n].start);
    for (; k < c->count; k++)
        if (c->list[k].epoch > epoch_cache_last(&merged))
            (void)epoch_cache_observe(&merged, c->list[k].epoch,
                                      c->list[k].start > p->next ? c->list[k].start : p->next);
    epoch_cache_fini(c);
    *c = merged;
    c->dirty = true;
}

// Returns the index of `fresh`. Under `lock`.
static unsigned exchange(struct plog_patch *p, struct partition_log *log, struct segment *fresh)
{
    struct log_loaded *l = log->loaded;
    unsigned i = plog__segment_index(log, p->segment);
    struct segment *old = l->segments[i];
    fresh->created = old->created;
    fresh->written = old->written;
    fresh->max_timestamp = fresh->index->max_timestamp;
    log->size += fresh->size;
    if (p->separate) {
        struct damaged_range front = old->damaged_ranges[p->damage - p->damaged_ranges];
        plog__damaged_range_remove(log, old, &old->damaged_ranges[p->damage - p->damaged_ranges]);
        front.to = p->base;
        if (front.from < front.to)
            (void)plog__damaged_range_add(log, old, front);
        plog__segment_insert(log, ++i, fresh);
    } else {
        fresh->has_aborted = old->has_aborted;
        if (segment_checksum(old, LAYOUT_TXNINDEX) != CHECKSUM_UNKNOWN)
            segment_set_checksum(fresh, LAYOUT_TXNINDEX, old->checksums[LAYOUT_TXNINDEX]);
        log->size -= old->size;
        segment_free(old, log->dir->files);
        l->segments[i] = fresh;
    }
    plog__damaged_range_patched(log, p->damage);
    correct_epochs(p, &l->epochs);
    plog__hints_clear(log);
    plog__damage_changed(log);
    l->generation++;
    l->names_changed++;
    log->changed = true;
    plog__check_invariant(log);
    return i;
}

// Marks the damaged range if the transaction indexes lack the patch's transactions although no replay has
// passed it: the index was lost with its segment, or compaction has dropped the entries of aborted records
// that the source still has. The mark is stored, so a load completes what a crash interrupts.
static void mark_unindexed(const struct plog_patch *p, struct damaged_range *damage)
{
    if (p->has_transactions && (p->sparse || damage->pos == damage->end))
        (void)plog__damaged_range_passed(damage, NULL, p->sparse);
}

// On a full disk the old files must go, because they describe the damaged segment.
static int write_indexes(struct partition_log *log, struct segment *s, const struct segment_place *at,
                         struct errmsg *msg)
{
    int rc = segment_write_indexes(s, at, msg);
    if (rc != ERR_NOSPACE)
        return rc;
    rc = 0;
    for (int kind = LAYOUT_INDEX; kind <= LAYOUT_TIMEINDEX && rc == 0; kind++) {
        char name[LAYOUT_PATH_BYTES];
        (void)snprintf(name, sizeof name, "%020lld%s", (long long)s->base, layout_suffix[kind]);
        rc = plog__remove_file(log, name, msg);
    }
    return rc;
}

// *postponed: the disk is full, so the transaction indexes are left to the first read that needs them.
static int rebuild_state(const struct plog_patch *p, struct partition_log *log, unsigned i, bool *postponed,
                         struct errmsg *msg)
{
    const struct damaged_range *damage = p->damage;
    if (damage->skipped && p->has_producers)
        return plog__rebuild_or_postpone(log, i, postponed, msg);
    if (damage->undecided < 0 || !p->has_transactions)
        return 0;
    int rc = plog__rebuild_aborted(log, i, msg);
    *postponed = rc == ERR_NOSPACE;
    if (*postponed)
        plog__distrust_aborted(log, i, i + 1);
    return *postponed ? 0 : rc;
}

static int sync_side_files(struct plog_patch *p, const struct segment_place *at, struct errmsg *msg)
{
    for (int kind = LAYOUT_INDEX; kind <= LAYOUT_TXNINDEX; kind++) {
        char path[LAYOUT_PATH_BYTES];
        struct vfs_file *file;
        int rc = layout_path(path, p->dir, p->base, (enum layout_kind)kind, LAYOUT_PLAIN)
                     ? file_cache_open_other(at->files, at->fs, path, VFS_WRITE, &file, msg)
                     : ERR_TOO_LARGE;
        if (rc == 0) {
            rc = plog__sync(file);
            vfs_file_unref(file);
        }
        if (rc && rc != ERR_NOTFOUND)
            return err_set(msg, rc, "cannot sync %s: %s", path, err_text(rc));
    }
    return plog__checksums_sync(at, msg);
}

static int rename_file(const struct plog_patch *p, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs *fs = p->file->fs;
    int rc = layout_path(path, p->dir, p->base, LAYOUT_LOG, LAYOUT_PLAIN) ? fs->ops->rename(fs, p->path, path)
                                                                          : ERR_TOO_LARGE;
    return rc ? err_set(msg, rc, "cannot rename %s: %s", p->path, err_text(rc)) : 0;
}

// Takes *fresh once the file has its name.
static int install(struct plog_patch *p, struct segment **fresh, struct errmsg *msg)
{
    struct partition_log *log = *p->owner.log;
    struct segment_place at = segment_place_of(p->log_dir->fs, p->log_dir->files, p->dir);
    mutex_lock(p->owner.lock);
    const struct segment *old = plog_patch__segment(p);
    int rc = old ? 0 : err_set(msg, ERR_CANCELED, "the log has changed");
    if (old && p->file)
        rc = rename_file(p, msg);
    if (!old || rc) {
        mutex_unlock(p->owner.lock);
        return rc;
    }
    struct segment *s = *fresh;
    *fresh = NULL;
    unsigned i = exchange(p, log, s);
    plog__note_purge(log, p->purged_below);
    bool postponed = false;
    rc = write_indexes(log, s, &at, msg);
    if (rc == 0)
        rc = rebuild_state(p, log, i, &postponed, msg);
    if (rc == 0)
        rc = plog__checksums_write(log, msg);
    mutex_unlock(p->owner.lock);
    if (rc == 0)
        rc = sync_side_files(p, &at, msg);
    if (rc)
        return plog__failed(log, ERR_IO, msg, "cannot complete a repair");
    mutex_lock(p->owner.lock);
    if (p->damage->skipped) // the producer state on disk is outdated until then
        rc = plog_flush_all(log, NULL);
    if (rc == 0 && !postponed && log->loaded->checksums.written != CHECKSUM_UNKNOWN)
        log->loaded->patched = (struct damaged_range){0};
    mutex_unlock(p->owner.lock);
    (void)plog__damage_store_owned(&p->owner, NULL);
    return log_dir_is_offline(p->log_dir) ? err_set(msg, ERR_IO, "cannot flush %s", p->dir) : 0;
}

static int keep_and_install(struct plog_patch *p, struct segment **fresh, struct errmsg *msg)
{
    struct segment_place at = segment_place_of(p->log_dir->fs, p->log_dir->files, p->dir);
    struct salvage_args args = {
        .at = &at, .pos = p->damage->pos, .size = p->damage->end, .next = p->damage->from};
    char kept[LAYOUT_PATH_BYTES] = "";
    int rc = p->gives_up && p->old && damaged_bytes(p) > 0 ? log_salvage_damage(&args, p->old, kept, msg) : 0;
    if (rc)
        return rc;
    rc = install(p, fresh, msg);
    if (*fresh && kept[0]) // the old segment stays, and the next attempt copies the bytes again
        (void)at.fs->ops->unlink(at.fs, kept);
    return rc;
}

int plog_patch__rewrite(struct plog_patch *p, struct errmsg *msg)
{
    struct segment *fresh = segment_new(p->base);
    fresh->epoch_limit = p->epoch_limit;
    mark_unindexed(p, p->damage);
    int rc = p->file ? finish_file(p, msg) : close_old(p, msg);
    if (rc == 0)
        rc = describe_fresh(p, fresh, msg);
    if (rc == ERR_CORRUPT)
        rc = plog_patch__more_damage(p, msg);
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    struct segment *old = plog_patch__segment(p);
    if (rc == 0 && old)
        mark_unindexed(p, &old->damaged_ranges[p->damage - p->damaged_ranges]);
    else if (rc == 0)
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    mutex_unlock(p->owner.lock);
    if (rc == 0)
        rc = plog__damage_store_owned(&p->owner, msg);
    if (rc == 0 && p->sparse && p->file)
        rc = prepare_compacted(p, *p->owner.log, msg);
    if (rc == 0)
        rc = keep_and_install(p, &fresh, msg);
    mutex_unlock(p->owner.io_lock);
    if (!fresh) {
        plog_patch__free(p);
        return rc;
    }
    segment_free(fresh, p->log_dir->files);
    plog_patch_abort(p);
    return rc;
}
