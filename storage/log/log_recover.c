// SPDX-License-Identifier: Apache-2.0
// Recovery of a log after a stop that was not clean, or whose files do not fit what a clean stop has left.
//
// Reading begins at the last sync point: a producer snapshot at or below the recovery point, in a segment
// whose indexes match `checksums`. Without one it begins at the start of the segment that holds the recovery
// point. Indexes, the transaction index, leader epochs and producer state are continued with what was read.
//
// Bad bytes have one of two causes. A write that a power cut has left unfinished must end the log, because
// what follows may be the rest of that write, or batches that a truncation had removed. Damage to synced
// bytes must not, because the records behind it were acknowledged and may be the last good copy. is_damage
// decides:
//
//   the bad bytes                             become
//   lie below the recovery point              a damaged range; the records behind it stay
//   were a damaged range before               the same
//   differ from a valid batch in one bit      the same, since a power cut loses whole sectors
//   are anywhere else, as in a torn tail      the end of the log
//
// A damaged range needs a known offset at which the log goes on. Without one, the log ends there too. So does
// a broker's copy of the metadata log (`no_producers`), which is not repaired but fetched again. What
// follows the end, with all later segments, is moved into cutoff files (log_salvage.h) and reported, unless
// it is known to be an unfinished write (log_unfinished.h).
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/log/log_unfinished.h"
#include "storage/aside/log_salvage.h"

// ---- reading a segment ------------------------------------------------------------------------------------
struct recovery {
    struct partition_log *log;
    struct plog_recovery *report;
    struct segment_place at;
    unsigned first;           // first segment that is read
    log_offset durable;       // the recovery point: everything below it was on disk
    log_offset replay_from;   // side files and producers have the batches below
    log_offset next;          // offset after the last good batch
    leader_epoch epoch;       // of it
    struct txn_index aborted; // of the segment being read
    bool sparse;              // offsets are missing inside of a segment: the log was compacted
    bool index_current;       // the index files of the segment being read list nothing above `replay_from`
    bool bad;                 // the segment ends in something that is no batch
    bool torn;                // namely: less bytes than a batch
    uint64_t end;             // good bytes of the segment
};

// What was read may be in the page cache only, counted as written by a kernel whose sync has failed.
static int write_again(const struct recovery *r, struct vfs_file *file, uint64_t pos, const uint8_t *b,
                       size_t len)
{
    struct iovec iov = {(void *)(uintptr_t)b, len};
    return r->log->dir->had_failed_sync ? file->fs->ops->pwritev(file, &iov, 1, pos) : 0;
}

static void note_batch(struct recovery *r, struct segment *s, uint64_t pos, const uint8_t *b, size_t len)
{
    if (pos == 0)
        s->first_timestamp = batch_max_timestamp(b);
    sparse_index_note(s->index, s->base, r->log->config->index_interval_bytes, pos, len, batch_last_offset(b),
                      batch_max_timestamp(b));
    if (batch_last_offset(b) < r->replay_from)
        return;
    plog__note_epoch(r->log, b);
    epoch_cache_forget_within(&r->log->loaded->epochs, batch_base_offset(b), batch_last_offset(b));
    plog__note_producer(r->log, b, len, &r->aborted);
}

// Whether the damaged range takes in the last bytes of the log, and only empty segments follow.
static bool is_at_the_end(const struct recovery *r, const struct segment *s,
                          const struct damaged_range *damage)
{
    const struct log_loaded *l = r->log->loaded;
    unsigned last = l->count - 1;
    while (l->segments[last] != s && l->segments[last]->size == 0)
        last--;
    return l->segments[last] == s && damage->end == s->size;
}

// Whether a jump in the offsets passes the log end that a clean stop has recorded. Then the offset is wrong.
static bool skips_the_end(const struct recovery *r, log_offset from, log_offset to)
{
    log_offset expected_end = plog__load(&r->log->end);
    return from < expected_end && to >= expected_end;
}

// The end of what `checksums` lists of the segment bounds a damaged range too, if it was synced.
static void bound_by_listed_end(const struct recovery *r, const struct segment *s, struct segment_reader *w)
{
    const struct checksums_segment *line = checksums_find(&r->log->loaded->checksums.recorded, s->base);
    struct damaged_range *damage = &w->damage;
    if (!line || line->end > r->durable || line->end <= damage->from || line->size <= damage->pos ||
        line->size > damage->end || (damage->to >= 0 && damage->to < line->end))
        return;
    // A range that ends among the synced records needs no other bound. With one, reading might go on inside
    // the block of another log that has the same offsets and sizes.
    if (damage->to >= 0 && damage->to <= r->durable && damage->end < s->size)
        return;
    segment_reader_shorten_damage(w, line->size, line->end);
}

// Whether what lies behind the damaged range belongs to the log. It does not if the damage may be a write
// that a power failure left unfinished: then it can be the rest of that write, or batches that a truncation
// had removed.
static bool is_damage(const struct recovery *r, const struct segment *s, const struct segment_reader *w)
{
    const struct damaged_range *damage = &w->damage;
    if (r->log->no_producers || damage->to <= damage->from || skips_the_end(r, damage->from, damage->to - 1))
        return false;
    if (w->flaw == FLAW_KNOWN || w->one_bit) // a power failure loses whole sectors
        return true;
    // A range that begins beyond the recovery point, or reaches beyond it at the log's end, may span offsets
    // that no replica has. These could be neither patched nor passed, so the log ends in front of it.
    if (damage->from >= r->durable || (damage->to > r->durable && is_at_the_end(r, s, damage)))
        return false;
    // Offsets may also be missing without any bad byte. That is no damage where compaction explains it.
    return damage->pos < damage->end || !plog__gap_is_plausible(r->log, damage->from, damage->to, w->sparse);
}

// Returns false if the log ends at the reader's damaged range.
static bool pass_damage(struct recovery *r, struct segment *s, struct segment_reader *w, log_offset end)
{
    if (w->flaw != FLAW_KNOWN && w->damage.to < 0) {
        w->damage.to = end;
        w->damage.has_all_bytes = false;
    }
    if (w->flaw != FLAW_KNOWN)
        bound_by_listed_end(r, s, w);
    if (!is_damage(r, s, w))
        return false;
    w->next = w->damage.to;
    sparse_index_break(s->index, w->damage.end);
    (void)plog__damaged_range_add(r->log, s, w->damage);
    if (w->damage.to > r->replay_from)
        (void)plog__damaged_range_passed(plog__damaged_range_from(s, w->damage.from),
                                         r->log->loaded->producers, true);
    return true;
}

// Leaves the index ready for the first batch that is to be noted, and returns the position of that batch.
static uint64_t begin_segment(struct recovery *r, unsigned i, struct segment_reader *w)
{
    struct segment *s = r->log->loaded->segments[i];
    struct log_dir_saved saved;
    log_dir__saved(r->log->dir, r->log->topic, r->log->partition, &saved);
    w->closed = w->end >= 0;
    if (w->closed)
        w->proven_end = w->end;
    else if (saved.watermark > w->proven_end)
        w->proven_end = saved.watermark;
    w->end = w->end <= r->durable ? w->end : -1;
    w->epoch_behind = plog__first_epoch(r->log, i + 1, NULL);
    w->sparse = r->sparse;
    r->index_current = false;
    if (r->replay_from <= s->base) {
        w->next = r->next;
        w->epoch = r->epoch;
        w->unindexed_from = 0;
        segment_index_make(s);
        return 0;
    }
    segment_reader_approach(w, r->replay_from - 1);
    unsigned entries = s->index->offsets_count + s->index->times_count;
    sparse_index_truncate(s->index, (uint32_t)(r->replay_from - s->base));
    r->index_current = entries == s->index->offsets_count + s->index->times_count;
    sparse_index_reopen(s->index, s->base);
    return w->unindexed_from;
}

// Reads up to the end of the segment, or to the first bad batch that is_damage does not explain.
static int read_segment(struct recovery *r, unsigned i, struct vfs_file *file, struct errmsg *msg)
{
    struct segment *s = r->log->loaded->segments[i];
    struct segment_reader w;
    plog__reader_init(&w, r->log, i, file);
    log_offset end = w.end;
    uint64_t noted_from = begin_segment(r, i, &w);
    int rc = 0;
    for (bool more = true; more;) {
        struct slice b;
        r->next = w.next;
        r->end = segment_reader_at(&w);
        rc = segment_reader_next(&w, &b);
        if (rc == 0 && skips_the_end(r, r->next, batch_base_offset(b.data))) {
            w.flaw = FLAW_MISPLACED;
            rc = ERR_CORRUPT;
            break;
        }
        if (rc == ERR_NOTFOUND) { // offsets may be missing behind the last batch
            w.damage = (struct damaged_range){
                .pos = s->size, .end = s->size, .from = w.next, .to = end, .undecided = -1};
            w.flaw = FLAW_NONE;
            w.one_bit = false;
        }
        if (rc) {
            r->next = w.damage.from;
            r->end = w.damage.pos;
            more = !segment_reader_met_foreign(&w) && pass_damage(r, s, &w, end);
        } else if ((rc = write_again(r, file, w.pos, b.data, b.len)) != 0) {
            more = false;
        } else if (w.pos >= noted_from) {
            note_batch(r, s, w.pos, b.data, b.len);
        }
    }
    r->epoch = w.epoch;
    r->sparse = w.sparse;
    r->bad = rc == ERR_CORRUPT && !segment_reader_met_foreign(&w);
    r->torn = w.flaw == FLAW_TORN;
    if (rc == ERR_NOTFOUND || r->bad) {
        rc = 0;
    } else if (rc == ERR_CORRUPT) {
        (void)segment_reader_error(&w, r->at.dir, msg);
        rc = ERR_UNSUPPORTED;
    } else {
        (void)err_set(msg, rc, "cannot write %s/%020lld.log: %s", r->at.dir, (long long)s->base,
                      err_text(rc));
    }
    segment_reader_fini(&w);
    segment_read_first(s, &r->at);
    return rc;
}

// ---- side files of a closed segment -----------------------------------------------------------------------
static bool same_indexes(struct segment *s, const struct segment_place *at)
{
    struct segment on_disk = {.base = s->base, .size = s->size};
    bool same = segment_load_offsets(&on_disk, at, NULL) == 0 &&
                segment_load_times(&on_disk, at, NULL) == 0 &&
                on_disk.index->offsets_count == s->index->offsets_count &&
                on_disk.index->times_count == s->index->times_count;
    for (unsigned i = 0; same && i < s->index->offsets_count; i++)
        same = on_disk.index->offsets[i].offset == s->index->offsets[i].offset &&
               on_disk.index->offsets[i].pos == s->index->offsets[i].pos;
    for (unsigned i = 0; same && i < s->index->times_count; i++)
        same = on_disk.index->times[i].offset == s->index->times[i].offset &&
               on_disk.index->times[i].timestamp == s->index->times[i].timestamp;
    segment_index_drop(&on_disk);
    return same;
}

// The producer snapshot of a roll was set aside, as it may be of other batches: without a new one, what
// producers did below would be forgotten once retention has taken the segments.
static int take_snapshot(struct recovery *r, log_offset next_base, struct errmsg *msg)
{
    int rc = next_base < r->next ? 0 : plog__snapshot_take(r->log, next_base, msg);
    return rc == ERR_NOSPACE ? 0 : rc;
}

// On a full disk the indexes are left to the first read. Without its .index, a segment gets all of them anew.
static int leave_unindexed(struct recovery *r, struct segment *s, struct errmsg *msg)
{
    char name[LAYOUT_PATH_BYTES];
    unsigned i = plog__segment_index(r->log, s->base);
    if (r->aborted.count || s->has_aborted)
        plog__distrust_aborted(r->log, i, i + 1);
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)s->base, layout_suffix[LAYOUT_INDEX]);
    return plog__remove_file(r->log, name, msg);
}

static int finish_closed(struct recovery *r, struct segment *s, log_offset next_base, struct errmsg *msg)
{
    sparse_index_close(s->index, s->base);
    s->max_timestamp = s->index->max_timestamp;
    s->sides_unsynced = SIDES_ALL; // what is right in memory need not be on the disk
    int rc = 0;
    if (r->log->dir->had_failed_sync || !same_indexes(s, &r->at)) {
        r->report->indexes_rebuilt++;
        r->log->loaded->names_changed++;
        rc = segment_write_indexes(s, &r->at, msg);
    }
    if (rc == 0 && (r->aborted.count || s->has_aborted))
        rc = plog__store_aborted(r->log, s, &r->aborted, false, msg);
    if (rc == ERR_NOSPACE)
        rc = leave_unindexed(r, s, msg);
    if (rc == 0)
        rc = take_snapshot(r, next_base, msg);
    segment_index_drop(s);
    txn_index_fini(&r->aborted);
    return rc;
}

// ---- the cut ----------------------------------------------------------------------------------------------
// Later segments cannot follow a log that ends in segment `at`: they are set aside whole.
static int drop_after(struct recovery *r, unsigned at, struct errmsg *msg)
{
    struct log_loaded *l = r->log->loaded;
    l->names_changed++;
    while (l->count > at + 1) {
        struct segment *later = l->segments[l->count - 1];
        struct salvage_args args = {
            .at = &r->at, .base = later->base, .size = later->size, .next = r->next, .log = r->log};
        struct salvage kept;
        file_cache_close(r->at.files, &later->file);
        int rc = log_salvage_segment(&args, &kept, msg);
        if (rc)
            return rc;
        if (!r->report->cut || !r->report->kept_as[0])
            (void)snprintf(r->report->kept_as, sizeof(r->report->kept_as), "%s", kept.name);
        if (!r->report->cut) {
            r->report->cut_segment = later->base;
            r->report->cut_pos = 0;
        }
        r->report->cut = true;
        r->report->segments_dropped++;
        r->report->cut_bytes += later->size;
        r->report->batches_after += kept.batches;
        segment_free(later, r->at.files);
        l->count--;
    }
    return 0;
}

static int cut(struct recovery *r, unsigned at, struct errmsg *msg)
{
    struct log_loaded *l = r->log->loaded;
    struct segment *s = l->segments[at];
    struct salvage_args args = {.at = &r->at,
                                .dir = r->log->dir,
                                .base = s->base,
                                .pos = r->end,
                                .size = s->size,
                                .next = r->next,
                                .log = r->log};
    struct salvage kept;
    int rc = log_salvage_tail(&args, &kept, msg);
    if (rc)
        return rc;
    r->report->cut = true;
    r->report->dropped = kept.dropped;
    r->report->unreadable = !r->torn;
    r->report->cut_segment = s->base;
    r->report->cut_pos = r->end;
    r->report->end_offset = r->next;
    r->report->cut_bytes = s->size - r->end;
    r->report->batches_after = kept.batches;
    (void)snprintf(r->report->kept_as, sizeof(r->report->kept_as), "%s", kept.name);
    s->size = r->end;
    while (s->damaged_ranges_count && s->damaged_ranges[s->damaged_ranges_count - 1].from >= r->next)
        plog__damaged_range_remove(r->log, s, &s->damaged_ranges[s->damaged_ranges_count - 1]);
    return drop_after(r, at, msg);
}

static bool has_damage_from(const struct recovery *r, unsigned at)
{
    const struct log_loaded *l = r->log->loaded;
    for (unsigned i = at; i < l->count; i++) {
        const struct segment *s = l->segments[i];
        if (s->damaged_ranges_count && s->damaged_ranges[s->damaged_ranges_count - 1].to >= r->next)
            return true;
    }
    return false;
}

// Ends the log at the bad bytes of segment `i`, or in front of that segment if it is `apart` from the others.
static int end_log(struct recovery *r, unsigned i, bool apart, struct errmsg *msg)
{
    struct segment *const *segments = r->log->loaded->segments;
    struct log_tail_start tail = {.segment = apart ? i - 1 : i,
                                  .pos = apart ? segments[i - 1]->size : r->end,
                                  .next = r->next,
                                  .epoch = r->epoch,
                                  .is_short = apart ? segments[i]->base > r->next : r->torn};
    if (has_damage_from(r, tail.segment) || !plog__is_unfinished(r->log, &tail))
        return apart ? drop_after(r, i - 1, msg) : cut(r, i, msg);
    r->report->had_unfinished = true;
    return plog__remove_unfinished(r->log, &tail, msg);
}

// A segment that was finished as a closed one is the last one after all.
static int reopen_closed(struct recovery *r, unsigned i, struct errmsg *msg)
{
    struct log_loaded *l = r->log->loaded;
    struct segment *s = l->segments[i];
    log_offset next;
    int rc = plog__index(r->log, i, true, msg);
    if (rc == 0)
        rc = segment_scan_tail(s, &r->at, &next, msg);
    if (rc == 0 && s->has_aborted)
        rc = plog__load_aborted(r->log, i, &l->aborted, msg);
    return rc;
}

static int recover_segment(struct recovery *r, unsigned i, log_offset intact_below, struct errmsg *msg)
{
    struct log_loaded *l = r->log->loaded;
    struct segment *s = l->segments[i];
    struct vfs_file *file;
    int rc = segment_open(s, &r->at, 0, &file, msg);
    if (rc)
        return rc;
    s->synced = 0;
    bool gap =
        i > r->first && s->base > r->next && !plog__gap_is_plausible(r->log, r->next, s->base, r->sparse);
    bool apart = i > 0 && (s->base < r->next ||
                           gap); // begins inside the one before, or batches between the two are lost
    if (!apart) {
        r->next = r->next > s->base ? r->next : s->base;
        rc = read_segment(r, i, file, msg);
    } else {
        r->end = 0;
        r->bad = true;
    }
    vfs_file_unref(file);
    if (rc == 0 && r->bad && r->next < intact_below)
        return err_set(msg, ERR_CORRUPT,
                       "%s/%020lld.log is damaged at byte %llu (offset %lld), below offset %lld, which was "
                       "synced: the disk has lost or changed acknowledged data",
                       r->at.dir, (long long)s->base, (unsigned long long)r->end, (long long)r->next,
                       (long long)intact_below);
    if (rc == 0 && apart) { // the one before is the last that counts: make it the active one
        rc = end_log(r, i, true, msg);
        return rc ? rc : reopen_closed(r, i - 1, msg);
    }
    if (rc == 0 && r->bad)
        rc = end_log(r, i, false, msg);
    if (rc)
        return rc;
    if (i + 1 < l->count)
        return finish_closed(r, s, l->segments[i + 1]->base, msg);
    // The file may list batches that were cut. A later recovery must not take it for that of a newer
    // snapshot.
    if (!r->index_current && segment_checksum(s, LAYOUT_INDEX) != CHECKSUM_UNKNOWN)
        segment_set_checksum(s, LAYOUT_INDEX, CHECKSUM_DISTRUSTED);
    l->aborted = r->aborted; // the active segment's stays in memory
    l->aborted.dirty = l->aborted.count > 0 || s->has_aborted;
    r->aborted = (struct txn_index){NULL, 0, 0, false};
    return 0;
}

// Takes the side files of the first segment as they were at the last sync point. False: there is none.
static bool resume_at_sync_point(struct recovery *r)
{
    struct partition_log *log = r->log;
    const struct log_loaded *l = log->loaded;
    const struct segment *s = l->segments[r->first];
    log_offset point = -1;
    for (unsigned k = 0; k < l->snapshots_count && l->snapshots[k] <= r->durable; k++)
        point = l->snapshots[k];
    if (point <= s->base || point - s->base > INT32_MAX || l->history_below < point || log->no_producers)
        return false;
    const struct checksums_segment *line = plog__load_listed_indexes(log, r->first);
    if (!line || line->end < point)
        return false;
    int64_t checksum = line->indexes[LAYOUT_TXNINDEX - LAYOUT_INDEX];
    if (checksum == CHECKSUM_UNKNOWN ||
        (checksum != 0 && plog__read_aborted(&r->at, s->base, &checksum, &r->aborted, NULL) != 0) ||
        !plog__producers_load(log, point)) {
        txn_index_fini(&r->aborted);
        return false;
    }
    txn_index_truncate(&r->aborted, point);
    r->replay_from = point;
    return true;
}

int plog__recover(struct partition_log *log, log_offset intact_below, struct plog_recovery *report,
                  struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct recovery r = {.log = log, .at = plog__place(log), .report = report, .epoch = -1};
    report->scanned = true;
    // A recovery point that is a segment's base says nothing of the side files of the one before: they are
    // written at the roll.
    log_offset point = r.durable = plog__load(&log->recovery);
    r.first = plog__segment_index(log, point > 0 ? point - 1 : point);
    if (l->count)
        r.next = l->segments[r.first]->base;
    r.replay_from = r.next;
    bool resumed = l->count && resume_at_sync_point(&r);
    plog__snapshots_distrust_above(log, r.replay_from); // they may be of batches that a truncation removed
    // The producer snapshot that the log begins with stays, and need not be on the disk: the segment that it
    // is the end of may have gone before a flush. Nor need a sync point's files, if a failed stop wrote them.
    if (l->count && (r.first == 0 || resumed))
        l->segments[r.first]->sides_unsynced = SIDES_ALL;
    int rc = resumed ? 0 : plog__producers_rebuild(log, r.next, r.next, msg);
    for (unsigned i = r.first; i < l->count && rc == 0; i++)
        rc = recover_segment(&r, i, intact_below, msg);
    txn_index_fini(&r.aborted);
    if (rc)
        return rc;
    if (resumed && r.next < r.replay_from) { // the sync point's indexes and producers have what was cut
        txn_index_fini(&l->aborted);
        plog__store(&log->recovery, r.next);
        return plog__recover(log, intact_below, report, msg);
    }
    if (l->count)
        plog__note_cut(log, plog__active(log)); // a cut before this start need not be on the disk
    l->point.outdated |= r.next > r.replay_from;
    plog__store(&log->end, l->count ? r.next : plog__load(&log->start));
    if (plog__load(&log->end) < intact_below)
        return err_set(msg, ERR_CORRUPT,
                       "%s ends at offset %lld, but offset %lld was on disk: the disk has lost data",
                       r.at.dir, (long long)plog__load(&log->end), (long long)intact_below);
    return 0;
}
