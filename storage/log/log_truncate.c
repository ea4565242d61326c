// SPDX-License-Identifier: Apache-2.0
// Cutting a log's end, emptying it, and moving its start.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/aside/log_cutoff.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/small_file.h"

void plog_announce_truncation(struct partition_log *log)
{
    atomic_store(&log->awaits_truncation, true);
    log_synced__note(log);
}

void plog__end_announcement(struct partition_log *log)
{
    if (atomic_exchange(&log->awaits_truncation, false))
        log_dir__touch(log->dir, false);
}

int plog_prepare_truncation(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    plog_announce_truncation(log);
    log_offset committed = plog_high_watermark(log);
    int rc = 0;
    if (log_dir__stores_more(log, committed)) { // first, because it syncs the sync checkpoint too
        plog__release(log, lock);
        rc = log_dir__store_less(log, committed, msg);
        plog__reacquire(log, lock);
    }
    if (rc == 0 || rc == ERR_NOSPACE)
        rc = log_synced__lower(log, lock, msg);
    // A follower that waited for room would never learn the log start that makes room. Without the lower
    // checkpoints, a power cut at the wrong moment only reports a loss that is none.
    return rc == ERR_NOSPACE ? 0 : rc;
}

void plog_withdraw_truncation(struct partition_log *log)
{
    plog__end_announcement(log);
    log_synced__note(log);
}

// The process may die in the middle of a truncation, and its checkpoints must not make a loss of that. A slot
// that cannot be written takes the directory offline.
static int suspend_checkpoints(struct partition_log *log, struct errmsg *msg)
{
    shm_checkpoint__suspend(log);
    log_synced__suspend(log);
    return plog__need_online(log, msg);
}

static int renew_checkpoints(struct partition_log *log, struct errmsg *msg)
{
    shm_checkpoint__note(log, epoch_cache_at(&log->loaded->epochs, plog__load(&log->end) - 1));
    plog__end_announcement(log);
    log_synced__note(log);
    return plog__need_online(log, msg) ? ERR_IO : 0; // ERR_OFFLINE would say that nothing has changed
}

// Takes the last segment out and unlinks its files. It ends at *end, which becomes its base offset.
static int drop_last(struct partition_log *log, const struct segment_place *at, struct plog_cutoff *cutoff,
                     log_offset *end, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = l->segments[l->count - 1];
    log_offset base = s->base;
    int rc = cutoff ? plog__cutoff_save_segment(cutoff, s, *end, msg) : 0;
    if (rc)
        return rc;
    *end = base;
    l->count--;
    log->size -= s->size;
    segment_free(s, at->files);
    l->names_changed++;
    rc = segment_remove_files(base, at, LAYOUT_PLAIN, false);
    return rc ? err_set(msg, rc, "cannot remove segment %lld of %s: %s", (long long)base, at->dir,
                        err_text(rc))
              : 0;
}

// Makes the last segment's index ready to be appended to.
static int make_active(struct partition_log *log, const struct segment_place *at, bool was_closed,
                       struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    int rc = plog__index(log, l->count - 1, true, msg);
    if (rc == 0 && was_closed) {
        segment_read_first(plog__active(log), at);
        txn_index_fini(&l->aborted);
        rc = plog__load_aborted(log, l->count - 1, &l->aborted, msg);
    }
    return rc;
}

// Is anything of the producers' state at or above `offset`?
static bool producers_reach(struct partition_log *log, log_offset offset)
{
    struct producer_states *p = log->loaded->producers;
    unsigned count = p ? producer_states_count(p) : 0;
    if (p && producer_states_decided_from(p, offset)) // its producer may be forgotten for its age
        return true;
    for (unsigned i = 0; i < count; i++) {
        const struct producer_entry *e = producer_states_at(p, i);
        bool has_batch = e->batches_count > 0;
        if (!has_batch || e->coordinator_epoch >= 0 || e->batches[e->batches_count - 1].last_offset >= offset)
            return true; // markers leave no offset behind: to be safe, read again
    }
    return false;
}

// A cut inside damage also removes the damage in front of it. While all reads fail, that is the whole
// segment, which may be intact.
static bool disk_reads_nothing(const struct segment_place *at)
{
    char path[LAYOUT_PATH_BYTES], *data = NULL;
    size_t len;
    bool failed = true;
    const char *const names[] = {PARTITION_METADATA_NAME, EPOCH_CACHE_NAME, CHECKSUMS_NAME};
    unsigned errors = 0;
    for (size_t i = 0; i < sizeof names / sizeof *names && failed; i++) {
        int rc = layout_join(path, at->dir, names[i]) ? small_file_read(at->fs, path, &data, &len, NULL)
                                                      : ERR_NOTFOUND;
        errors += rc == ERR_IO;
        failed = rc != 0;
    }
    mem_free(data);
    return failed && errors > 0;
}

// `exact`: fails rather than remove damage below `offset`.
static int cut_active(struct partition_log *log, const struct segment_place *at, log_offset offset,
                      bool exact, log_offset *end, struct errmsg *msg)
{
    struct segment *s = plog__active(log);
    struct vfs_file *file;
    struct plog_found found;
    int rc = plog__find(log, log->loaded->count - 1, offset, &found, msg);
    if (rc == 0 && found.damaged && disk_reads_nothing(at))
        return err_set(msg, ERR_IO, "no file of %s can be read", at->dir);
    const struct damaged_range *damage = plog__damaged_range_from(s, offset - 1);
    if (rc == 0 && exact && ((found.damaged && found.base < offset) || (damage && damage->from < offset)))
        return err_set(msg, ERR_IO, "cannot undo the append: %s is damaged in front of offset %lld", at->dir,
                       (long long)offset);
    if (rc == 0 && found.base >= 0 && found.base < plog__load(&log->start))
        return ERR_RANGE; // nothing from the log start on would be left
    if (rc == 0)
        rc = segment_open(s, at, 0, &file, msg);
    if (rc)
        return rc;
    uint64_t pos = plog__damage_cut(s, found.pos);
    if (pos < s->size) {
        rc = at->fs->ops->truncate(file, pos);
        if (rc == 0) {
            log->size -= s->size - pos;
            s->size = pos;
            s->synced = s->synced < pos ? s->synced : pos;
            plog__note_cut(log, s);
        }
    }
    vfs_file_unref(file);
    if (rc)
        return err_set(msg, rc, "cannot truncate %s/%020lld.log at offset %lld: %s", at->dir,
                       (long long)s->base, (long long)offset, err_text(rc));
    // The index file still lists what was cut, so `checksums` must stop confirming it with the next flush.
    if (segment_checksum(s, LAYOUT_INDEX) != CHECKSUM_UNKNOWN) {
        segment_set_checksum(s, LAYOUT_INDEX, CHECKSUM_DISTRUSTED);
        log->loaded->names_changed++;
    }
    *end = found.base >= 0 && found.base < offset ? found.base : offset; // a batch is cut off whole
    sparse_index_truncate(s->index, *end <= s->base ? 0 : (uint32_t)(*end - s->base));
    while (s->index->offsets_count && s->index->offsets[s->index->offsets_count - 1].pos >= s->size)
        s->index->offsets_count--;
    rc = segment_scan_tail(s, at, end, msg); // a log cannot end in a gap: a restart would find another end
    return rc == 0 && *end < plog__load(&log->start) ? ERR_RANGE : rc;
}

// A load would take a gap that compaction leaves later for damage that is still stored.
static void forget_cut_damage(struct partition_log *log)
{
    bool was_damaged = plog_is_damaged(log);
    plog__damage_changed(log);
    if (was_damaged)
        (void)plog__damage_store(log, NULL);
}

// The journal must not bring back what was cut, and the records in front of that must not depend on it.
static int leave_journal(struct partition_log *log, struct errmsg *msg)
{
    int rc = log_journal__flush(log, NULL, msg);
    return rc ? rc : log_journal__invalidate(log, msg);
}

static int cut_back(struct partition_log *log, log_offset offset, bool exact, struct plog_cutoff *cutoff,
                    struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment_place at = plog__place(log);
    bool closed = false;
    l->generation++;
    plog__hints_clear(log);
    int rc = suspend_checkpoints(log, msg);
    log_offset last_end = plog__load(&log->end);
    log_offset dropped_from =
        cutoff ? offset : offset + 1; // a segment that is saved whole is not emptied in place
    while (rc == 0 && l->count > 1 && l->segments[l->count - 1]->base >= dropped_from) {
        rc = drop_last(log, &at, cutoff, &last_end, msg);
        closed = true;
    }
    if (rc == 0 && closed) { // removed names must not come back after a crash behind what is written next
        rc = file_cache_sync_dir(at.files, at.fs, at.dir);
        if (rc)
            rc = err_set(msg, rc, "cannot sync the directory %s: %s", at.dir, err_text(rc));
    }
    if (rc)
        return rc;
    log_offset end = offset;
    plog__store(&log->end, last_end);
    rc = make_active(log, &at, closed, msg);
    if (rc == ERR_CORRUPT && plog__damage_discover(log, l->count - 1, NULL))
        rc = make_active(log, &at, closed, msg);
    if (rc == 0)
        rc = cut_active(log, &at, offset, exact, &end, msg);
    if (rc)
        return rc;
    bool producers = producers_reach(log, end);
    if (l->journaled.written > end)
        l->journaled.written = end;
    plog__store(&log->end, end);
    if (plog__load(&log->recovery) > end)
        plog__store(&log->recovery, end);
    if (plog__load(&log->watermark) > end)
        plog_set_high_watermark(log, end);
    epoch_cache_truncate_end(&l->epochs, end);
    txn_index_truncate(&l->aborted, end);
    plog__check_invariant(log);
    rc = renew_checkpoints(log, msg);
    if (rc == 0)
        rc = plog__snapshots_remove_above(log, end, msg);
    if (rc == 0)
        forget_cut_damage(log);
    if (rc == 0 && producers)
        rc = plog__producers_rebuild(log, end, end, msg);
    return rc == 0 && l->journaled.end > end ? leave_journal(log, msg) : rc;
}

// The records below `offset` may be acknowledged, and unlike a follower the caller does not fetch them again.
int plog__cut_back(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    return cut_back(log, offset, true, NULL, msg);
}

int plog_truncate_to(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    return plog__truncate_to(log, offset, NULL, msg);
}

int plog_truncate_fully(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    return plog__truncate_fully(log, offset, NULL, msg);
}

int plog__truncate_to(struct partition_log *log, log_offset offset, struct plog_cutoff *cutoff,
                      struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc || offset >= plog__load(&log->end))
        return rc;
    log->changed = true;
    log_dir__touch(log->dir, false);
    struct log_loaded *l = log->loaded;
    log_offset start = plog__load(&log->start);
    if (l->count == 0 || !plog__survives_cut(log, offset))
        return plog__truncate_fully(log, offset, cutoff, msg);
    l->compaction_canceled = true;
    uint64_t old_size = log->size;
    unsigned old_count = l->count;
    log_offset old_end = plog__load(&log->end);
    rc = cut_back(log, offset, false, cutoff, msg);
    bool uncut = log->size == old_size && l->count == old_count && plog__load(&log->end) == old_end;
    if (rc != 0 && uncut)
        (void)renew_checkpoints(log, NULL);
    if (rc == ERR_BUSY && uncut)
        return plog__failed(log, rc, msg, "cannot truncate"); // it can be repeated
    if (rc == 0)
        rc = plog__gaps_end_at(log, plog__load(&log->end), msg);
    if (rc == ERR_RANGE) {
        rc = uncut ? 0
                   : plog__prefix_cut(log, start, msg); // here, because its failure leaves the log half cut
        if (rc == 0)
            return plog__truncate_fully(log, start, cutoff, msg);
    }
    if (rc == ERR_NOSPACE || rc == ERR_BUSY)
        rc = ERR_IO; // half done, it cannot go on from here
    return rc ? plog__failed(log, rc, msg, "cannot truncate") : 0;
}

int plog__truncate_fully(struct partition_log *log, log_offset offset, struct plog_cutoff *cutoff,
                         struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc == 0 && offset > 0 && !log->on_disk) // a log without files starts at 0 after a restart
        rc = plog_materialize(log, 0, msg);
    if (rc == 0)
        rc = plog__prefix_cut(log, offset, msg);
    if (rc == 0)
        rc = suspend_checkpoints(log, msg);
    if (rc == 0)
        rc = log_journal__invalidate(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    struct segment_place at = plog__place(log);
    l->generation++;
    plog__hints_clear(log);
    shm_checkpoint__list_crc(log, LIST_CRC_UNKNOWN);
    plog__store(&log->first_base, -1);
    l->compaction_canceled = true;
    bool had = l->count > 0;
    time_ms created = had ? plog__active(log)->created : 0;
    log_offset last_end = plog__load(&log->end);
    while (rc == 0 && l->count > 0) // newest first: what a crash leaves is a beginning of the old log
        rc = drop_last(log, &at, cutoff, &last_end, msg);
    plog__snapshots_drop_stale(log);
    if (rc == 0)
        rc = plog__snapshots_remove_above(log, -1, msg);
    if (rc == 0 && had && l->reach.below > 0) // a beginning that is left must not be without its reach
        rc = segment_sync_names(&at, msg);
    if (rc == 0 && had) { // the segments that it lists would count as lost
        rc = plog__remove_file(log, CHECKSUMS_NAME, msg);
        l->checksums.written = CHECKSUM_UNKNOWN;
    }
    if (rc == 0 && had) {
        rc = file_cache_sync_dir(at.files, at.fs, at.dir);
        if (rc)
            rc = err_set(msg, rc, "cannot sync the directory %s: %s", at.dir, err_text(rc));
    }
    if (rc == 0)
        rc = plog__gaps_end_at(log, 0, msg);
    if (rc == ERR_NOSPACE || rc == ERR_BUSY)
        rc = ERR_IO; // half done, it cannot go on from here
    if (rc)
        return plog__failed(log, rc, msg, "cannot empty the log");
    forget_cut_damage(log);
    epoch_cache_clear(&l->epochs);
    l->purge.below = 0;
    l->reach = (struct log_reach){0};
    txn_index_fini(&l->aborted);
    if (l->producers)
        producer_states_clear(l->producers);
    // A higher start in the checkpoint would hide the next records after a crash, so it is written first.
    if (plog__load(&log->start) > plog__load(&log->recovery_on_disk))
        plog__store(&log->recovery_on_disk, plog__load(&log->start));
    plog__store(&log->start, offset);
    plog__store(&log->end, offset);
    plog__store(&log->recovery, offset);
    plog__store(&log->watermark, offset);
    l->unflushed_since = -1;
    log->changed = true;
    log_dir__touch(log->dir, false);
    plog__check_invariant(log);
    if (!log->on_disk)
        return renew_checkpoints(log, msg);
    struct segment *s;
    rc = plog__new_segment(log, offset, created, &s, msg);
    if (rc == 0) {
        plog__segment_add(log, s);
        plog__check_invariant(log);
        (void)plog__checksums_write(log, NULL);
        rc = file_cache_sync_dir(at.files, at.fs, at.dir); // its name is all that tells where the log goes on
        if (rc == 0)                                       // the log itself may be new
            rc = file_cache_sync_dir(at.files, at.fs, log_dir_path(log->dir));
        if (rc)
            (void)err_set(msg, rc, "cannot sync the directory %s: %s", at.dir, err_text(rc));
        else
            plog__note_first(log);
    }
    return rc ? plog__failed(log, rc, msg, "cannot restart the log") : renew_checkpoints(log, msg);
}

int plog_advance_start(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc || offset <= plog__load(&log->start))
        return rc;
    if (offset > plog__load(&log->end))
        return err_set(msg, ERR_RANGE, "offset %lld is above the end %lld of %s-%d", (long long)offset,
                       (long long)plog__load(&log->end), log->topic, (int)log->partition);
    plog__store(&log->start, offset);
    epoch_cache_truncate_start(&log->loaded->epochs, offset);
    if (plog_is_damaged(log))
        plog__damage_changed(log);
    log->changed = true;
    log_dir__touch(log->dir, false);
    plog__check_invariant(log);
    return 0;
}
