// SPDX-License-Identifier: Apache-2.0
// Finds a log's damaged ranges again when it is loaded.
//
// LOG_DAMAGE_NAME has a line "FROM TO UNDECIDED SKIPPED ALL_BYTES" for each damaged range (struct
// damaged_range). It only says where to look: the load reads each segment that it names and believes what it
// finds. The file may therefore be older than a patch, a truncation or a copy that an operator has put back.
#include "core/base/mem.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/format/text_scan.h"
#include "storage/log/log_files.h"
#include "storage/log/log_damaged_ranges.h"

// ---- writing ----------------------------------------------------------------------------------------------
void plog__damaged_range_format(const struct damaged_range *range, struct strbuf *text)
{
    strbuf_printf(text, "%lld %lld %lld %d %d\n", (long long)range->from, (long long)range->to,
                  (long long)range->undecided, range->skipped, range->has_all_bytes);
}

// Returns whether a damaged range reaches above the recovery point.
static bool format_ranges(const struct partition_log *log, struct strbuf *text)
{
    bool unsynced = false;
    strbuf_init(text);
    if (log->loaded->patched.to > 0)
        plog__damaged_range_format(&log->loaded->patched, text);
    for (unsigned i = 0; i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (unsigned k = 0; k < s->damaged_ranges_count; k++) {
            plog__damaged_range_format(&s->damaged_ranges[k], text);
            unsynced |= s->damaged_ranges[k].to > plog_recovery_point(log);
        }
    }
    return unsynced;
}

// Writes the file of damaged ranges. `unsynced`: syncs first, or a load would take a torn write for a part of
// the damage.
static int write_text(const struct partition_log *log, struct strbuf *text, bool unsynced, struct errmsg *msg)
{
    if (unsynced)
        (void)log_dir_sync_all(log->dir, NULL); // a failure takes the directory offline
    int rc = text->len ? plog__replace_file(log, LOG_DAMAGE_NAME, strbuf_slice(text), true, msg)
                       : plog__remove_file(log, LOG_DAMAGE_NAME, msg);
    strbuf_fini(text);
    return rc;
}

int plog__damage_store(struct partition_log *log, struct errmsg *msg)
{
    struct strbuf text;
    bool unsynced = format_ranges(log, &text);
    if (log->loaded->has_new_damage && plog_is_damaged(log))
        shm_checkpoint__note_damage(log->dir);
    int rc = write_text(log, &text, unsynced, msg);
    log->loaded->damage_unstored = rc != 0;
    return rc;
}

int plog__damage_name(const struct partition_log *log, struct slice lines, struct errmsg *msg)
{
    char *data = NULL;
    size_t len = 0;
    int rc = plog__read_file(log, LOG_DAMAGE_NAME, &data, &len, msg);
    if (rc && rc != ERR_NOTFOUND)
        return rc;
    struct strbuf text;
    strbuf_init(&text);
    strbuf_add_slice(&text, lines);
    if (rc == 0)
        strbuf_add_slice(&text, slice_of(data, len));
    mem_free(data);
    return write_text(log, &text, false, msg);
}

int plog__damage_store_owned(const struct plog_owner *owner, struct errmsg *msg)
{
    struct strbuf text;
    mutex_lock(owner->lock);
    const struct partition_log *log = *owner->log;
    bool usable = log && log->loaded && !log_dir_is_offline(log->dir);
    bool unsynced = usable && format_ranges(log, &text);
    mutex_unlock(owner->lock);
    if (!usable)
        return err_set(msg, ERR_CANCELED, "the log is gone");
    int rc = write_text(log, &text, unsynced, msg);
    mutex_lock(owner->lock);
    log->loaded->damage_unstored = rc != 0;
    mutex_unlock(owner->lock);
    return rc;
}

// ---- reading ----------------------------------------------------------------------------------------------
// Reads all of segment `i` and adds the damaged ranges that it has. `tail_is_suspect`: a gap behind its last
// batch is damage even in a compacted log. A bad end of the active segment is left to recovery.
static int find_ranges(struct partition_log *log, unsigned i, bool tail_is_suspect, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    const struct checksums_segment *line = plog__load_listed_indexes(log, i);
    struct segment_reader r;
    int rc = plog__reader_open(&r, log, i, msg);
    if (rc)
        return rc;
    if (line && (line->size < s->size || r.end < 0))
        r.unindexed_from = sparse_index_before(s->index, s->size);
    struct epoch_cache history; // the log's own is not loaded yet
    plog__read_verified_epochs(log, &history);
    segment_reader_use_history(&r, &history, plog_recovery_point(log));
    epoch_cache_fini(&history);
    (void)plog__damage_read(log, i, &r, NULL);
    if (r.next < r.end && (tail_is_suspect || !plog__gap_is_plausible(log, r.next, r.end, r.sparse)))
        (void)plog__damaged_range_add(
            log, s,
            (struct damaged_range){
                .pos = s->size, .end = s->size, .from = r.next, .to = r.end, .undecided = -1});
    struct damaged_range *last = tail_is_suspect && s->damaged_ranges_count > 0
                                     ? &s->damaged_ranges[s->damaged_ranges_count - 1]
                                     : NULL;
    if (last && last->has_all_bytes) {
        last->has_all_bytes = false;
        log->loaded->damage_unstored = true;
    }
    segment_reader_fini(&r);
    segment_index_drop(s);
    log->changed = true;
    return 0;
}

static bool read_line(struct slice *text, struct damaged_range *range)
{
    struct slice line;
    int64_t skipped, all_bytes;
    while (text_line(text, &line)) {
        if (text_word_number(&line, &range->from) && text_word_number(&line, &range->to) &&
            text_word_number(&line, &range->undecided) && text_word_number(&line, &skipped) &&
            range->from >= 0 && range->from < range->to) {
            range->pos = range->end = 0;
            range->skipped = skipped != 0;
            range->has_all_bytes = text_word_number(&line, &all_bytes) && all_bytes == 1;
            return true;
        }
    }
    return false;
}

// Whether a stored damaged range begins in segment `i`, and whether one may lack bytes at its end.
static bool names_segment(struct slice text, const struct partition_log *log, unsigned i, bool *tail)
{
    const struct log_loaded *l = log->loaded;
    log_offset end = i + 1 < l->count ? l->segments[i + 1]->base : INT64_MAX;
    const struct checksums_segment *line = checksums_find(&l->checksums.recorded, l->segments[i]->base);
    bool has_its_size = line && line->size == l->segments[i]->size && line->end == end;
    bool named = false;
    *tail = false;
    for (struct damaged_range range; read_line(&text, &range);) {
        named = named || (range.from < end && range.to > l->segments[i]->base);
        *tail = *tail || (range.from < end && range.to >= end && !(range.has_all_bytes && has_its_size));
    }
    return named;
}

// A range that is readable again counts as patched, because the producer state lacks its batches. So does one
// that retention has removed: the replay after its patch may have passed later damaged ranges without storing
// that.
static void restore_undecided(struct slice text, struct partition_log *log)
{
    for (struct damaged_range range; log->loaded->count && read_line(&text, &range);) {
        const struct segment *s = log->loaded->segments[plog__segment_index(log, range.from)];
        struct damaged_range *found = plog__damaged_range_from(s, range.from);
        if (range.undecided < 0 && !range.skipped)
            continue;
        bool remains = found && found->from < range.to;
        if (remains) {
            found->undecided = range.undecided < found->from ? range.undecided : found->from;
            found->skipped = range.skipped;
        }
        if (!remains || found->from > range.from || found->to < range.to)
            plog__damaged_range_patched(log, &range);
    }
}

// Above the recovery point, only recovery can tell new damage from an unfinished write.
static void drop_unnamed_ranges(struct slice text, struct partition_log *log, struct segment *s)
{
    for (unsigned k = s->damaged_ranges_count; k-- > 0;) {
        bool keep = s->damaged_ranges[k].from < plog_recovery_point(log);
        struct slice rest = text;
        for (struct damaged_range range; !keep && read_line(&rest, &range);)
            keep = range.from < s->damaged_ranges[k].to && range.to > s->damaged_ranges[k].from;
        if (!keep)
            plog__damaged_range_remove(log, s, &s->damaged_ranges[k]);
    }
}

static bool covers(struct slice text, const struct damaged_range *found)
{
    for (struct damaged_range range; read_line(&text, &range);)
        if (range.from <= found->from && range.to >= found->to)
            return true;
    return false;
}

static bool covers_all(struct slice text, const struct log_loaded *l)
{
    for (unsigned i = 0; i < l->count; i++)
        for (unsigned k = 0; k < l->segments[i]->damaged_ranges_count; k++)
            if (!covers(text, &l->segments[i]->damaged_ranges[k]))
                return false;
    return true;
}

static bool is_well_formed(struct slice text)
{
    bool is_good = text.len > 0 && text.data[text.len - 1] == '\n';
    struct damaged_range range;
    for (struct slice line; is_good && text_line(&text, &line);)
        is_good = read_line(&line, &range);
    return is_good;
}

// Only this file says that the producer state and the transaction indexes lack a range's batches. If the file
// is damaged itself, a repair would leave them as they are, and committed records could pass for aborted
// ones. So a range that the file no longer names counts as skipped. The state is not rebuilt before the
// repair, because it may still have the very batches that the log has lost.
static void count_as_skipped(struct slice text, struct segment *s)
{
    for (unsigned k = 0; k < s->damaged_ranges_count; k++)
        if (!covers(text, &s->damaged_ranges[k]))
            s->damaged_ranges[k].skipped = true;
}

static int find_stored(struct partition_log *log, struct errmsg *msg)
{
    char *data = NULL;
    size_t len;
    int rc = plog__read_file(log, LOG_DAMAGE_NAME, &data, &len, msg);
    if (rc)
        return rc;
    struct slice text = slice_of(data, len);
    for (struct damaged_range range; read_line(&text, &range);)
        if (range.to > log->loaded->stored.to)
            log->loaded->stored = range;
    bool tail, is_complete = is_well_formed(slice_of(data, len));
    for (unsigned i = 0; i < log->loaded->count && rc == 0; i++) {
        if (!names_segment(slice_of(data, len), log, i, &tail) && is_complete)
            continue;
        rc = find_ranges(log, i, tail, msg);
        drop_unnamed_ranges(slice_of(data, len), log, log->loaded->segments[i]);
        if (!is_complete)
            count_as_skipped(slice_of(data, len), log->loaded->segments[i]);
    }
    restore_undecided(slice_of(data, len), log);
    log->loaded->has_new_damage = !covers_all(slice_of(data, len), log->loaded);
    mem_free(data);
    return rc;
}

// ---- missing segments -------------------------------------------------------------------------------------
// Puts an empty segment, which is one damaged range, where the first segments were. The log start may lie
// inside a batch, so it takes the name of the segment that held `start`.
static int restore_front(struct partition_log *log, log_offset start, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    const struct checksums *recorded = &l->checksums.recorded;
    log_offset from = start;
    for (unsigned i = 0; i < recorded->count && recorded->segments[i].base <= start; i++)
        from = recorded->segments[i].base;
    struct segment *s;
    int rc = plog__new_segment(log, from, l->segments[0]->created, &s, msg);
    if (rc)
        return rc;
    plog__segment_insert(log, 0, s);
    plog__note_first(log);
    return find_ranges(log, 0, true, msg);
}

// Whether the segment at `base` is one that the `checksums` file lists, or was begun since the last flush.
static bool continues(const struct partition_log *log, log_offset base)
{
    const struct checksums *recorded = &log->loaded->checksums.recorded;
    if (recorded->count == 0)
        return false;
    const struct checksums_segment *last = &recorded->segments[recorded->count - 1];
    return checksums_find(recorded, base) || (base > last->base && plog_recovery_point(log) <= last->end);
}

// The highest segment whose removal the `checksums` file may not know of; -1 none. Deleted files stay for a
// while after that file was rewritten, so they count only if it still lists them.
static log_offset unrecorded_removal(const struct partition_log *log, const struct log_files *files)
{
    const struct checksums *recorded = &log->loaded->checksums.recorded;
    bool outdated = files->retired == INT64_MAX;
    for (unsigned k = 0; k < files->deleted_count && !outdated; k++) {
        const struct checksums_segment *line = checksums_find(recorded, files->deleted[k].base);
        outdated = line &&
                   (line->size == files->deleted[k].size || line == &recorded->segments[recorded->count - 1]);
    }
    return outdated ? files->retired : -1;
}

// Where the log began before its first segments were lost. The manifest has the exact log start. After a
// crash the checkpoint may be older than a retention step, but the `checksums` file is not. Without
// that file, the indexes of a lost segment are the last evidence.
static log_offset former_start(const struct partition_log *log, const struct log_files *files)
{
    const struct checksums *recorded = &log->loaded->checksums.recorded;
    log_offset start = plog_start_offset(log), first = log->loaded->segments[0]->base;
    if (plog_end_offset(log) > 0)
        return start;
    log_offset base = first;
    if (continues(log, first))
        base = recorded->segments[0].base;
    else if (recorded->count == 0 && !log_origin_is_other(log->dir->origin))
        base = files->orphan;
    log_offset removed = recorded->count > 0 ? unrecorded_removal(log, files) : files->retired;
    if (base >= first || removed >= base)
        return first;
    return start > base ? start : base;
}

// Whether the `checksums` file shows that a flushed segment was cut short, or that those behind it are gone.
static bool lost_its_end(const struct partition_log *log, unsigned i)
{
    const struct log_loaded *l = log->loaded;
    const struct checksums *recorded = &l->checksums.recorded;
    const struct segment *s = l->segments[i];
    const struct checksums_segment *line = checksums_find(recorded, s->base);
    log_offset end = l->segments[i + 1]->base;
    if (!line || end > plog_recovery_point(log))
        return false;
    log_offset known_to = recorded->segments[recorded->count - 1].end;
    if (l->gap_limit > known_to || plog__load(&log->clean_offset) > known_to)
        return false; // other software has compacted the log since
    bool was_closed = line != &recorded->segments[recorded->count - 1];
    return s->size < line->size || (s->size == line->size && line->end < end && was_closed);
}

int plog__damage_load(struct partition_log *log, const struct log_files *files, bool clean,
                      struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (log->no_producers || l->count == 0)
        return 0;
    int rc = 0;
    log_offset removed = clean ? -1 : unrecorded_removal(log, files);
    for (unsigned i = 0; i + 1 < l->count && rc == 0; i++)
        if (l->segments[i]->base > removed && lost_its_end(log, i))
            rc = find_ranges(log, i, true, msg);
    if (rc == 0 && former_start(log, files) < l->segments[0]->base)
        rc = restore_front(log, former_start(log, files), msg);
    return rc == 0 && files->has_damage ? find_stored(log, msg) : rc;
}
