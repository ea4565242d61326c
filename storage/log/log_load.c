// SPDX-License-Identifier: Apache-2.0
// Loads a log from its directory. After a clean stop it reads only the tail behind the last index entry.
#include "storage/log/log_files.h"
#include "storage/log/log_holes.h"
#include "storage/aside/log_keep.h"
#include "storage/log/log_unreported.h"

static int add_segments(struct partition_log *log, const struct log_files *files, bool clean,
                        struct plog_recovery *report, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct segment_place at = plog__place(log);
    log->size = 0;
    for (unsigned i = 0; i < files->sets_count; i++) {
        const struct log_file_set *set = &files->sets[i];
        struct vfs_stat st;
        if (!layout_path(path, at.dir, set->base, LAYOUT_LOG, LAYOUT_PLAIN))
            return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at.dir);
        int rc = at.fs->ops->stat(at.fs, path, &st);
        if (rc)
            return err_set(msg, rc, "cannot stat %s: %s", path, err_text(rc));
        struct segment *s = segment_new(set->base);
        s->size = s->synced = st.size;
        s->created = st.mtime;
        s->has_aborted = set->has[LAYOUT_TXNINDEX];
        log->size += st.size;
        plog__segment_add(log, s);
        bool last = i + 1 == files->sets_count;
        if (!clean && !last && (!set->has[LAYOUT_INDEX] || !set->has[LAYOUT_TIMEINDEX]))
            report->indexes_rebuilt++; // and made at the look-up, or by the scan
    }
    if (log->loaded->count) // its name is on the disk, or will be before the log is open
        plog__note_first(log);
    for (unsigned i = 0; i < files->snapshots_count; i++)
        plog__snapshots_note(log, files->snapshots[i]);
    return 0;
}

// Loads the active segment's index from its files and the log end from its tail, after a clean stop.
// `expected_end`: the manifest's log end; 0 not known.
static int load_tail(struct partition_log *log, log_offset expected_end, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = plog__active(log);
    if (!s) {
        plog__store(&log->end, plog__load(&log->start));
        return 0;
    }
    struct segment_place at = plog__place(log);
    log_offset next;
    int rc = plog__index(log, l->count - 1, true, msg);
    if (rc == 0)
        rc = segment_scan_tail(s, &at, &next, msg);
    if (rc == 0 && expected_end && next != expected_end)
        rc = err_set(msg, ERR_CORRUPT, "%s ends at offset %lld, but ended at %lld at its clean shutdown",
                     at.dir, (long long)next, (long long)expected_end);
    if (rc)
        return rc;
    segment_read_first(s, &at);
    plog__store(&log->end, next);
    if (s->has_aborted)
        rc = plog__load_aborted(log, l->count - 1, &l->aborted, msg);
    return rc ? rc : plog__producers_rebuild(log, next, next, msg);
}

// Snapshots of producer state are kept where a segment begins, and the newest one; others are strays.
static void drop_stray_snapshots(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = l->snapshots_count; i > 0; i--) {
        log_offset at = l->snapshots[i - 1];
        const struct segment *s = l->count ? l->segments[plog__segment_index(log, at)] : NULL;
        if (i < l->snapshots_count && (!s || s->base != at))
            (void)plog__snapshot_remove(log, at);
    }
}

// Whether recovery has left the directory as it found it. `names`: names_changed before it began.
static bool is_untouched(const struct partition_log *log, uint32_t names)
{
    return !log->no_producers && !log->dir->had_failed_sync && log->loaded->names_changed == names;
}

// What an unfinished truncation removed must not come back between this log's end and what is appended to it.
// Unless recovery has changed the directory itself, the sync can wait for that append or a flush. A log
// without segments is never flushed.
static int sync_or_postpone(struct partition_log *log, const char *dir, bool untouched, struct errmsg *msg)
{
    log->loaded->recovered_unsynced = untouched;
    if (untouched)
        plog__store(&log->first_base, -1);
    int rc = untouched ? 0 : log_dir_fs(log->dir)->ops->sync_dir(log_dir_fs(log->dir), dir);
    return rc ? err_set(msg, rc, "cannot sync the directory %s: %s", dir, err_text(rc)) : 0;
}

// Empties a log that ends below its start. Its records were deleted, unless an operator has put them back.
static int continue_at_start(struct partition_log *log, struct plog_recovery *report, struct errmsg *msg)
{
    struct plog_keep keep = {.reason = ASIDE_REPLACED, .now = plog_active_created(log), .dir = log->dir};
    plog__dir(log, keep.path);
    log->loaded->history_below = INT64_MAX;
    int rc = plog__truncate_fully(log, plog_start_offset(log), log->no_producers ? NULL : &keep, msg);
    report->below_start_bytes = keep.kept_bytes;
    return rc;
}

// Compares the files with what is expected of them. ERR_STATE: they are a restored copy.
static int compare_files(struct partition_log *log, const struct log_files *files, bool clean,
                         unsigned *found, struct errmsg *msg)
{
    int rc = plog__checksums_load(log, files, clean, msg);
    if (rc == 0 && files->has_gap_limit) // if it is not known, the end of the load lowers and rewrites it
        rc = plog__read_limit(log, LOG_GAP_LIMIT_NAME, &log->loaded->gap_limit, msg);
    if (rc == 0 && files->has_epoch_limit)
        rc = plog__epoch_limit_load(log, msg);
    if (rc == 0 && files->has_restored && log->size == 0)
        rc = plog__remove_file(log, LOG_RESTORED_NAME, msg);
    if (rc)
        return rc;
    *found = plog__compare_files(log, files);
    if (log_verdict_of(log->expected.certainty, *found) == LOG_COPIED)
        return ERR_STATE;
    return files->has_unreported ? plog__unreported_load(log, msg) : 0;
}

// A trim also writes its log start into `checksums`, which stands in for a lost checkpoint. It does not
// override one that exists, because a tiered log and the journal keep theirs lower on purpose.
static void restore_start(struct partition_log *log)
{
    log_offset listed = log->loaded->checksums.recorded.start, end = plog_end_offset(log);
    log_offset start = listed < end ? listed : end;
    if (!log->dir->lacks_starts || log->dir->loaded || log->adoption.kind != PLOG_NOT_ADOPTED ||
        start <= plog_start_offset(log))
        return;
    plog__store(&log->start, start);
    log_dir__touch(log->dir, false);
}

// The epoch file follows the log start at once, its checkpoint does not: after a crash the start may be an
// earlier one.
static int complete_epochs(struct partition_log *log, bool clean, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    log_offset end = plog_end_offset(log), start = plog_start_offset(log);
    log_offset proven_from = start > l->epoch_limit ? start : l->epoch_limit;
    int rc = 0;
    if (end > proven_from && (l->epochs.count == 0 || l->epochs.list[0].start > proven_from))
        rc = plog__rebuild_epochs(log, l->epochs.count ? l->epochs.list[0].start : end, msg);
    if (rc)
        return rc;
    return plog__check_epochs(log, clean ? end : plog_recovery_point(log), msg);
}

int plog__load_files(struct partition_log *log, bool clean, log_offset intact_below, unsigned *found,
                     struct plog_recovery *report, struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    struct log_files files;
    int rc = log_files_list(log_dir_fs(log->dir), dir, &files, msg);
    if (rc)
        return rc;
    for (enum small_file_kind kind = 0; kind < SMALL_FILES && !clean; kind++)
        plog__note_written(log->loaded, kind);
    if (!clean && log->metadata == METADATA_SYNCED)
        log->metadata = METADATA_UNSYNCED;
    log->loaded->names_changed += files.changed || !clean; // names that are there need not be on the disk
    uint32_t names = log->loaded->names_changed;
    bool plain = !clean && !files.changed && !files.has_damage && files.retired < 0;
    rc = add_segments(log, &files, clean, report, msg);
    if (rc == 0)
        rc = compare_files(log, &files, clean, found, msg);
    struct log_loaded *l = log->loaded;
    l->history_below = 0;
    bool had_damage = files.has_damage, unsettled = files.retired >= 0;
    if (rc == 0)
        rc = plog__holes_load(log, &files, clean, msg);
    log_files_fini(&files);
    if (rc == 0 && l->count && l->segments[0]->base > plog__load(&log->start))
        plog__store(&log->start, l->segments[0]->base);
    if (rc == 0)
        rc = plog__load_epochs(log, msg);
    if (rc)
        return rc;
    if (clean) {
        struct errmsg why;
        rc = load_tail(log, plog__load(&log->end), &why);
        if (rc == 0 && plog__load(&log->end) < intact_below)
            rc = ERR_CORRUPT;
        if (rc == ERR_CORRUPT || rc == ERR_NOTFOUND) { // was changed while nobody ran: as after a crash
            txn_index_fini(&l->aborted);
            rc = plog__recover(log, intact_below, report, msg);
        } else if (rc) {
            rc = err_set(msg, rc, "%s", why.text);
        }
    } else {
        rc = plog__recover(log, intact_below, report, msg);
    }
    if (rc == 0 && !clean)
        rc = sync_or_postpone(log, dir, plain && l->count && is_untouched(log, names), msg);
    if (rc)
        return rc;
    log->size = 0;
    for (unsigned i = 0; i < l->count; i++)
        log->size += l->segments[i]->size;
    restore_start(log);
    log_offset end = plog__load(&log->end), start = plog__load(&log->start);
    if (end >= start && (plog__load(&log->recovery) > end || l->count == 0))
        plog__store(&log->recovery, end);
    if (l->count == 0)
        plog__snapshots_drop_stale(log);
    if (end >= start && (rc = complete_epochs(log, clean, msg)) != 0)
        return rc;
    if (plog__verdict(log, &log->expected, *found | (report->cut ? FOUND_CUT : 0)) == LOG_COPIED)
        return ERR_STATE;
    if (end < start)
        return continue_at_start(log, report, msg);
    epoch_cache_truncate_end(&l->epochs, end);
    epoch_cache_truncate_start(&l->epochs, start);
    l->history_below = INT64_MAX;
    rc = plog__snapshots_remove_above(log, end, msg);
    if (rc == 0)
        rc = plog__gaps_end_at(log, end, msg);
    // Older releases did not record the gaps that Kafka had left, and noted no list CRC.
    if (rc == 0 && (!l->checksums.found || (clean && log->expected.list_crc == LIST_CRC_UNKNOWN)))
        rc = plog__gaps_find(log, msg);
    bool postponed = false;
    if (rc == 0 && l->patched.to > 0 && l->count)
        rc = plog__rebuild_or_postpone(log, plog__segment_index(log, l->patched.from), &postponed, msg);
    if (rc)
        return rc;
    if (!postponed && !l->holes_unstored)
        l->patched = (struct batch_hole){0};
    drop_stray_snapshots(log);
    plog__holes_changed(log);
    for (unsigned i = 0; plog_is_damaged(log) && i < l->count; i++)
        plog__holes_lost_markers(log, i);
    if (had_damage || plog_is_damaged(log)) // if it fails, writing the checksums tries again
        (void)plog__holes_store(log, NULL);
    if (!clean)
        log->changed = true;
    if (plog__load(&log->recovery) < end)
        l->unflushed_since = 0; // since before this start: due as soon as flush.ms is looked at
    rc = plog__checksums_settle(log, plain && is_untouched(log, names) && !plog_is_damaged(log), msg);
    if (rc == 0 && unsettled)
        (void)plog__remove_file(log, LOG_UNSETTLED_NAME, NULL);
    if (rc == 0)
        plog__check_invariant(log);
    return rc;
}
