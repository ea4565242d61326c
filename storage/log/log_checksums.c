// SPDX-License-Identifier: Apache-2.0
// Applies the `checksums` file to a log that is being loaded, and writes it.
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/log/log_checksums.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_files.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/log/log_prepare.h"
#include "storage/dir/shm_checkpoint.h"

_Static_assert(LAYOUT_TXNINDEX - LAYOUT_INDEX + 1 == CHECKSUMS_PER_SEGMENT, "the three indexes");

static void apply_line(struct segment *s, const struct checksums_segment *line)
{
    for (int k = LAYOUT_INDEX; k <= LAYOUT_TXNINDEX; k++)
        if (line->indexes[k - LAYOUT_INDEX] != CHECKSUM_UNKNOWN)
            segment_set_checksum(s, (enum layout_kind)k, (uint32_t)line->indexes[k - LAYOUT_INDEX]);
}

// Whether a segment that was closed has another size now. Its indexes may be those of another version of it.
static bool was_replaced(const struct checksums *recorded, const struct segment *s)
{
    const struct checksums_segment *line = checksums_find(recorded, s->base);
    return line && line->size != s->size && line != &recorded->segments[recorded->count - 1];
}

int plog__checksums_load(struct partition_log *log, const struct log_files *files, bool clean,
                         struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct log_checksums *c = &l->checksums;
    *c = (struct log_checksums){.recorded.epochs = CHECKSUM_UNKNOWN, .written = CHECKSUM_UNKNOWN};
    if (log->no_producers)
        return 0;
    char *text;
    size_t len;
    int rc = plog__read_file(log, CHECKSUMS_NAME, &text, &len, msg);
    if (rc == 0) {
        c->found = checksums_parse(&c->recorded, slice_of(text, len));
        c->written = crc32c(text, len);
        mem_free(text);
    } else if (rc != ERR_NOTFOUND) {
        return rc;
    }
    for (unsigned i = 0; i < files->sets_count; i++) {
        struct segment *s = l->segments[plog__segment_index(log, files->sets[i].base)];
        const struct checksums_segment *line = checksums_find(&c->recorded, s->base);
        s->size_unproven = i + 1 < files->sets_count && !(line && line->size == s->size);
        if (line && line->size == s->size)
            apply_line(s, line);
        else if (was_replaced(&c->recorded, s) && i + 1 < files->sets_count)
            segment_set_checksum(s, LAYOUT_INDEX, CHECKSUM_DISTRUSTED); // the time index is rebuilt with it
        // A .txnindex that is expected and absent is rebuilt when it is loaded. Without a checksum, a
        // missing .index is the only sign that it may have been removed.
        bool indexed = s->size > 0 && (clean || i + 1 < files->sets_count);
        int64_t expected = segment_checksum(s, LAYOUT_TXNINDEX);
        s->has_aborted |=
            expected == CHECKSUM_UNKNOWN ? indexed && !files->sets[i].has[LAYOUT_INDEX] : expected != 0;
    }
    return 0;
}

// Recovery has compared the indexes of the closed segments that it read with their batches.
static void adopt_recovered_indexes(struct partition_log *log, struct segment *s)
{
    if (!segment_unsynced_sides(s) || s->index || segment_checksum(s, LAYOUT_INDEX) != CHECKSUM_UNKNOWN)
        return;
    struct segment_place at = plog__place(log);
    if (segment_load_offsets(s, &at, NULL) == 0)
        (void)segment_load_times(s, &at, NULL);
    segment_index_drop(s);
}

static int cut_at_reader(struct partition_log *log, struct segment *s, const struct segment_reader *r,
                         struct errmsg *msg)
{
    struct vfs_file *file = r->scan.file;
    int rc = file->fs->ops->truncate(file, segment_reader_at(r));
    if (rc == 0)
        rc = plog__sync(file);
    if (rc && rc != ERR_NOSPACE) // the listed size then differs from the file's, so the next load tries again
        return err_set(msg, rc, "cannot cut the zeros off segment %020lld.log: %s", (long long)s->base,
                       err_text(rc));
    plog__reader_trim(r, log, s);
    return 0;
}

// The next load takes the listed size as proven. Preallocated zeros must be gone by then, or the segment's
// last batches could count as another log's.
static int cut_padding(struct partition_log *log, unsigned i, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct segment_reader r;
    struct slice batch;
    if (!s->size_unproven || s->size == 0 || s->damaged_ranges_count ||
        plog__reader_open_plain(&r, log, i, true, NULL))
        return 0;
    r.end = plog__segment_end(log, i);
    r.may_end_early = r.stop_at_damage = true;
    segment_reader_seek(&r, r.end - 1);
    int rc = 0;
    while (rc == 0)
        rc = segment_reader_next(&r, &batch);
    rc = rc == ERR_NOTFOUND && segment_reader_is_at_padding(&r) ? cut_at_reader(log, s, &r, msg) : 0;
    segment_reader_fini(&r);
    return rc;
}

// An older version of a compacted segment has aborted records that the transaction indexes, its own and later
// ones, no longer list.
static int reindex_replaced(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    unsigned first = 0;
    while (first + 1 < l->count && !was_replaced(&l->checksums.recorded, l->segments[first]))
        first++;
    if (first + 1 >= l->count || !plog__may_be_compacted(log))
        return 0;
    int rc = plog__rebuild_transactions(log, first, msg);
    if (rc != ERR_CORRUPT && rc != ERR_NOSPACE)
        return rc;
    plog__distrust_aborted(log, first, l->count - 1); // one by one then, as far as that is possible
    return 0;
}

// Whether the file is only behind the appends to the active segment, as it is between any two flushes.
static bool has_only_grown(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    const struct checksums *recorded = &l->checksums.recorded;
    if (!l->checksums.found)
        return l->checksums.written == CHECKSUM_UNKNOWN && l->count == 1;
    if (recorded->count != l->count || recorded->epochs != l->checksums.epochs ||
        recorded->purged_below != l->purge.below)
        return false;
    for (unsigned i = 0; i < l->count; i++) {
        const struct checksums_segment *line = &recorded->segments[i];
        const struct segment *s = l->segments[i];
        if (line->base != s->base || (i + 1 < l->count ? line->size != s->size : line->size > s->size))
            return false;
    }
    return true;
}

int plog__checksums_settle(struct partition_log *log, bool untouched, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (log->no_producers)
        return 0;
    uint32_t names = l->names_changed;
    plog__reach_load(log, &l->checksums.recorded);
    int rc = plog__purge_load(log, &l->checksums.recorded, msg);
    for (unsigned i = 0; i + 1 < l->count && rc == 0; i++)
        rc = cut_padding(log, i, msg);
    if (rc == 0)
        rc = reindex_replaced(log, msg);
    for (unsigned i = 0; i + 1 < l->count && rc == 0; i++) {
        struct txn_index aborted = {0};
        adopt_recovered_indexes(log, l->segments[i]);
        if (l->segments[i]->has_aborted)
            rc = plog__load_aborted(log, i, &aborted, msg);
        txn_index_fini(&aborted);
        if (rc == ERR_CORRUPT || rc == ERR_NOSPACE) // only the reads that need this index fail
            rc = 0;
    }
    // Once this file exists, a load reads the recent segments if that of the recent batches is missing.
    if (rc == 0 && !l->checksums.found && l->producers && l->producers_saved == plog_end_offset(log))
        rc = plog__write_recent_batches(log, l->producers, msg);
    bool can_wait = untouched && names == l->names_changed && has_only_grown(log);
    checksums_fini(&l->checksums.recorded);
    if (rc || can_wait)
        return rc;
    // A closed segment that is listed and then lost is repaired by its epochs, which no batch would show.
    rc = l->count > 1 && log->changed ? plog__write_epochs(log, false, msg) : 0;
    return rc && rc != ERR_NOSPACE ? rc : plog__checksums_write(log, msg);
}

static void format_list(const struct partition_log *log, struct strbuf *text)
{
    const struct log_loaded *l = log->loaded;
    struct checksums c = {.epochs = l->checksums.epochs,
                          .purged_below = l->purge.below,
                          .reach = l->reach,
                          .segments = mem_calloc(l->count, sizeof *c.segments),
                          .count = l->count,
                          .start = -1,
                          .topic_id = log->topic_id};
    epoch_cache_copy(&c.history, &l->epochs);
    epoch_cache_truncate_end(&c.history, plog_end_offset(log));
    if (l->count && plog_start_offset(log) > l->segments[0]->base)
        c.start = plog_start_offset(log);
    for (unsigned i = 0; i < l->count; i++) {
        const struct segment *s = l->segments[i];
        c.segments[i] = (struct checksums_segment){
            s->base,
            plog__segment_end(log, i),
            s->size,
            {segment_checksum(s, LAYOUT_INDEX), segment_checksum(s, LAYOUT_TIMEINDEX),
             s->has_aborted ? segment_checksum(s, LAYOUT_TXNINDEX) : 0}};
    }
    checksums_format(&c, text);
    if (c.start < 0 &&
        crc32c(text->data, text->len) != l->checksums.written) { // else an older release's stays
        c.start = 0;
        strbuf_fini(text);
        checksums_format(&c, text);
    }
    checksums_fini(&c);
}

static int replace_or_remove(struct partition_log *log, struct slice text, struct mutex *lock,
                             struct errmsg *msg)
{
    shm_checkpoint__list_crc(log, LIST_CRC_UNKNOWN);
    bool has_new_start = plog_start_offset(log) != log->loaded->checksums.start;
    if (lock)
        mutex_unlock(lock);
    // Once the list is replaced, only the file of losses shows that the oldest segments were missing.
    if (has_new_start && log_dir__has_losses(log->dir))
        log_dir_write_losses(log->dir);
    int rc = plog__replace_file(log, CHECKSUMS_NAME, text, false, msg);
    // An outdated list of segments would make the next load miss those that were removed on purpose.
    bool removed = rc && plog__remove_file(log, CHECKSUMS_NAME, NULL) == 0;
    if (lock)
        mutex_lock(lock);
    if (removed)
        log->loaded->checksums.written = CHECKSUM_UNKNOWN;
    log->changed = true; // the manifest will have its checksum, so a clean stop must sync it
    log->loaded->names_changed += rc == 0;
    if (rc == 0)
        plog__note_written(log->loaded, SMALL_CHECKSUMS);
    return rc;
}

static int bring_up_to_date(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (log->no_producers || l->count == 0)
        return 0;
    // Until the damaged ranges are stored, only the old file tells a lost segment from a gap that compaction
    // has left.
    int rc = l->damage_unstored ? plog__damage_store(log, msg) : 0;
    if (rc && plog_is_damaged(log) && plog__may_be_compacted(log)) {
        l->checksums.written = CHECKSUM_UNKNOWN;
        return rc;
    }
    struct strbuf text;
    format_list(log, &text);
    uint32_t crc = crc32c(text.data, text.len), names = l->names_changed;
    bool outdated = crc != l->checksums.written;
    rc = outdated ? replace_or_remove(log, strbuf_slice(&text), lock, msg) : 0;
    strbuf_fini(&text);
    if (rc == 0) {
        l->checksums.written = crc;
        l->checksums.names = names + outdated; // with its own
    }
    shm_checkpoint__list_crc(log, l->checksums.written);
    return rc;
}

int plog__checksums_write_unlocking(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = bring_up_to_date(log, lock, msg);
    return rc == ERR_NOSPACE ? 0 : rc;
}

int plog__checksums_write(struct partition_log *log, struct errmsg *msg)
{
    return plog__checksums_write_unlocking(log, NULL, msg);
}

int plog_note_start(struct partition_log *log, struct mutex *lock)
{
    log_offset start = plog_start_offset(log);
    if (!plog__active(log) || log->no_producers || log_dir_is_offline(log->dir) ||
        start == log->loaded->checksums.start)
        return 0;
    int rc = start > plog_recovery_point(log) ? log_journal__flush(log, lock, NULL) : 0;
    if (rc)
        return rc;
    struct errmsg why = {""};
    plog_prepare_flush(log, lock); // for the epoch file
    rc = bring_up_to_date(log, lock, &why);
    if (rc == 0)
        log->loaded->checksums.start = start;
    else if (rc != ERR_NOSPACE)
        (void)plog__failed(log, rc, &why, "cannot note the log start");
    return 0;
}

int plog__checksums_sync(const struct segment_place *at, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_file *file;
    int rc = layout_join(path, at->dir, CHECKSUMS_NAME)
                 ? file_cache_open_other(at->files, at->fs, path, VFS_WRITE, &file, NULL)
                 : ERR_TOO_LARGE;
    if (rc == 0) {
        rc = plog__sync(file);
        vfs_file_unref(file);
    }
    if (rc && rc != ERR_NOTFOUND)
        return err_set(msg, rc, "cannot sync %s/%s: %s", at->dir, CHECKSUMS_NAME, err_text(rc));
    return segment_sync_names(at, msg);
}

int log_dir__forget_checksums(struct log_dir *d, struct errmsg *msg)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->saved, &at)) != NULL;) {
        const struct log_dir_saved *s = slot->value;
        char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
        if (strchr(s->name, '/') || !layout_join(dir, d->path, s->name) ||
            !layout_join(path, dir, CHECKSUMS_NAME))
            continue;
        int rc = d->fs->ops->unlink(d->fs, path);
        if (rc == 0)
            rc = d->fs->ops->sync_dir(d->fs, dir);
        if (rc == ERR_IO) // a partition that is unusable for another reason fails alone, when it is opened
            return err_set(msg, rc, "cannot remove %s: %s", path, err_text(rc));
    }
    return 0;
}
