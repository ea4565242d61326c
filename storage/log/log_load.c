// SPDX-License-Identifier: Apache-2.0
// Loads a log from its directory. After a clean stop it reads only the tail behind the last index entry.
#include "storage/log/log_files.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/aside/log_cutoff.h"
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
        s->created = s->written = st.mtime;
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

// What an unfinished truncation removed must not come back between this log's end and what is appended to it.
// The sync can wait for that append or a flush if recovery has not changed the directory itself, or if the
// replay is about to sync all logs at once. Only the replay syncs a log without segments.
static int sync_or_postpone(struct partition_log *log, const char *dir, bool untouched, struct errmsg *msg)
{
    bool waits = untouched || (log->dir->phase == LOG_DIR_AWAITING_SYNC && !log->no_producers &&
                               !log->dir->had_failed_sync);
    log->loaded->recovered_unsynced = waits;
    if (waits)
        plog__store(&log->first_base, -1);
    int rc = waits ? 0 : log_dir_fs(log->dir)->ops->sync_dir(log_dir_fs(log->dir), dir);
    return rc ? err_set(msg, rc, "cannot sync the directory %s: %s", dir, err_text(rc)) : 0;
}

// Empties a log that ends below its start. Its records were deleted, unless an operator has put them back.
static int continue_at_start(struct partition_log *log, struct plog_recovery *report, struct errmsg *msg)
{
    struct plog_cutoff cutoff = {.reason = ASIDE_REPLACED, .now = plog_active_created(log), .dir = log->dir};
    plog__dir(log, cutoff.path);
    log->loaded->history_below = INT64_MAX;
    int rc = plog__truncate_fully(log, plog_start_offset(log), log->no_producers ? NULL : &cutoff, msg);
    report->below_start_bytes = cutoff.saved_bytes;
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
    if (!log->dir->lacks_starts || log->dir->phase == LOG_DIR_LOADED ||
        log->adoption.kind != PLOG_NOT_ADOPTED || start <= plog_start_offset(log))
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

// ---- the steps of a load ----
struct load {
    struct partition_log *log;
    bool clean;              // the log was closed in order
    log_offset intact_below; // the log must reach this offset without a cut; -1 none
    unsigned *found;         // enum log_finding
    struct plog_recovery *report;
    char dir[LAYOUT_PATH_BYTES];

    // What the directory held.
    bool had_damage;     // a list of damaged ranges
    bool was_unsettled;  // traces of segments that were being removed on purpose
    bool is_plain_crash; // none of those, and no unfinished work, after a stop that was not clean
    uint32_t names;      // names_changed before recovery
};

// Whether recovery has left the directory as it found it, so that its syncs can wait for the next flush.
static bool is_untouched(const struct load *o)
{
    const struct partition_log *log = o->log;
    return o->is_plain_crash && !log->no_producers && !log->dir->had_failed_sync &&
           log->loaded->names_changed == o->names;
}

// After a crash of the process, the files that can be read may still be in the page cache only.
static void assume_unsynced(struct partition_log *log)
{
    for (enum small_file_kind kind = 0; kind < SMALL_FILES; kind++)
        plog__note_written(log->loaded, kind);
    if (log->metadata == METADATA_SYNCED)
        log->metadata = METADATA_UNSYNCED;
}

static int read_directory(struct load *o, struct errmsg *msg)
{
    struct partition_log *log = o->log;
    struct log_loaded *l = log->loaded;
    struct log_files files;
    int rc = log_files_list(log_dir_fs(log->dir), o->dir, &files, msg);
    if (rc)
        return rc;
    if (!o->clean)
        assume_unsynced(log);
    l->names_changed += files.changed || !o->clean; // names that are there need not be on the disk
    o->names = l->names_changed;
    o->had_damage = files.has_damage;
    o->was_unsettled = files.retired >= 0;
    o->is_plain_crash = !o->clean && !files.changed && !o->had_damage && !o->was_unsettled;
    rc = add_segments(log, &files, o->clean, o->report, msg);
    if (rc == 0)
        rc = compare_files(log, &files, o->clean, o->found, msg);
    l->history_below = 0;
    if (rc == 0)
        rc = plog__damage_load(log, &files, o->clean, msg);
    log_files_fini(&files);
    if (rc)
        return rc;
    if (l->count && l->segments[0]->base > plog__load(&log->start))
        plog__store(&log->start, l->segments[0]->base);
    return plog__load_epochs(log, msg);
}

// A tail that does not fit was changed while nobody ran, so the log is then read as after a crash.
static int find_end_after_stop(struct load *o, struct errmsg *msg)
{
    struct partition_log *log = o->log;
    struct errmsg why;
    int rc = load_tail(log, plog__load(&log->end), &why);
    if (rc == 0 && plog__load(&log->end) < o->intact_below)
        rc = ERR_CORRUPT;
    if (rc != ERR_CORRUPT && rc != ERR_NOTFOUND)
        return rc ? err_set(msg, rc, "%s", why.text) : 0;
    txn_index_fini(&log->loaded->aborted);
    return plog__recover(log, o->intact_below, o->report, msg);
}

static int find_end_after_crash(struct load *o, struct errmsg *msg)
{
    int rc = plog__recover(o->log, o->intact_below, o->report, msg);
    return rc ? rc : sync_or_postpone(o->log, o->dir, o->log->loaded->count && is_untouched(o), msg);
}

// The checkpoints may be older or newer than the files. A recovery point above the end would let the next
// recovery skip batches that were never synced, so it falls to the end.
static int settle_offsets(struct load *o, struct errmsg *msg)
{
    struct partition_log *log = o->log;
    struct log_loaded *l = log->loaded;
    log->size = 0;
    for (unsigned i = 0; i < l->count; i++)
        log->size += l->segments[i]->size;
    restore_start(log);
    log_offset end = plog__load(&log->end);
    bool reaches_start = end >= plog__load(&log->start);
    if (reaches_start && (plog__load(&log->recovery) > end || l->count == 0))
        plog__store(&log->recovery, end);
    if (l->count == 0)
        plog__snapshots_drop_stale(log);
    return reaches_start ? complete_epochs(log, o->clean, msg) : 0;
}

// An epoch or a producer snapshot beyond the end describes batches that are gone. It would be taken for that
// of the next batches, which get the same offsets.
static int trim_side_files(struct load *o, struct errmsg *msg)
{
    struct partition_log *log = o->log;
    struct log_loaded *l = log->loaded;
    log_offset end = plog__load(&log->end);
    epoch_cache_truncate_end(&l->epochs, end);
    epoch_cache_truncate_start(&l->epochs, plog__load(&log->start));
    l->history_below = INT64_MAX;
    int rc = plog__snapshots_remove_above(log, end, msg);
    if (rc == 0)
        rc = plog__gaps_end_at(log, end, msg);
    // Older releases did not record the gaps that Kafka had left, and noted no list CRC.
    if (rc == 0 && (!l->checksums.found || (o->clean && log->expected.list_crc == LIST_CRC_UNKNOWN)))
        rc = plog__gaps_find(log, msg);
    return rc;
}

// A repair may have put batches back, and been interrupted before the transaction indexes had them.
static int finish_patch(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    bool postponed = false;
    int rc = 0;
    if (l->patched.to > 0 && l->count)
        rc = plog__rebuild_or_postpone(log, plog__segment_index(log, l->patched.from), &postponed, msg);
    if (rc == 0 && !postponed && !l->damage_unstored)
        l->patched = (struct damaged_range){0};
    return rc;
}

static void store_damage(const struct load *o)
{
    struct partition_log *log = o->log;
    plog__damage_changed(log);
    for (unsigned i = 0; plog_is_damaged(log) && i < log->loaded->count; i++) {
        plog__damage_find_undecided(log, i);
        plog__damage_lost_markers(log, i);
    }
    if (o->had_damage || plog_is_damaged(log)) // if it fails, writing the checksums tries again
        (void)plog__damage_store(log, NULL);
}

static int store_findings(struct load *o, struct errmsg *msg)
{
    struct partition_log *log = o->log;
    drop_stray_snapshots(log);
    store_damage(o);
    if (!o->clean)
        log->changed = true;
    if (plog__load(&log->recovery) < plog__load(&log->end))
        log->loaded->unflushed_since = 0; // since before this start: due as soon as flush.ms is looked at
    int rc = plog__checksums_settle(log, is_untouched(o) && !plog_is_damaged(log), msg);
    if (rc == 0 && o->was_unsettled)
        (void)plog__remove_file(log, LOG_UNSETTLED_NAME, NULL);
    return rc;
}

// A crash can leave a segment whose last batch is half written, and indexes, epochs and producer snapshots
// that are ahead of the segments or behind them. A log that trusted those files would serve garbage, or take
// a new batch for a retry. So, as in Kafka, the segments are the truth:
//
//  1. List the files, and finish or undo an interrupted compaction or deletion.
//  2. Find the log's end. After a clean stop that takes only the tail behind the last index entry. After a
//     crash, every batch from the recovery point on is verified, and the log ends in front of a torn one.
//  3. Bring the offsets and the other files in line with that end.
//
// Kafka deletes all that follows a bad batch. Kraft keeps it unless the disk is full: log_recover.c says
// which bad bytes end the log and go into a cutoff file, and which become a damaged range that a replica
// repairs. Only an unfinished write is not worth keeping (log_unfinished.h). The load itself reports no loss.
// The log directory later compares the new end with its checkpoints (log_dir_losses.h).
//
// There are two more exceptions. Files that are not those which this broker left are a restored copy
// (log_verdict.h), which shows after step 1 or once the end is known; the caller then adopts them and loads
// again. And a log that ends below its own start is emptied.
int plog__load_files(struct partition_log *log, bool clean, log_offset intact_below, unsigned *found,
                     struct plog_recovery *report, struct errmsg *msg)
{
    struct load o = {
        .log = log, .clean = clean, .intact_below = intact_below, .found = found, .report = report};
    plog__dir(log, o.dir);
    int rc = read_directory(&o, msg);
    if (rc == 0)
        rc = clean ? find_end_after_stop(&o, msg) : find_end_after_crash(&o, msg);
    if (rc == 0)
        rc = settle_offsets(&o, msg);
    if (rc)
        return rc;
    if (plog__verdict(log, &log->expected,
                      *found | (report->cut || report->had_unfinished ? FOUND_CUT : 0)) == LOG_COPIED)
        return ERR_STATE;
    if (plog__load(&log->end) < plog__load(&log->start))
        return continue_at_start(log, report, msg);
    rc = trim_side_files(&o, msg);
    if (rc == 0)
        rc = finish_patch(log, msg);
    if (rc == 0)
        rc = store_findings(&o, msg);
    if (rc == 0)
        plog__check_invariant(log);
    return rc;
}
