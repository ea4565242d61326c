// SPDX-License-Identifier: Apache-2.0
// Verifies a segment extent by extent, and finds the bounds of what is damaged.
#include "storage/log/segment_reader.h"

#include <string.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/foreign.h"
#include "storage/log/segment_search.h"

#define BUFFERED_BYTES_MAX (8U << 20) // a larger extent is read again while its batches are handed out

// ---- setting up -------------------------------------------------------------------------------------------
static void init(struct segment_reader *r, const struct segment *s, struct vfs_file *file)
{
    *r = (struct segment_reader){.next = s->base,
                                 .epoch = -1,
                                 .end = -1,
                                 .proven_end = INT64_MAX,
                                 .synced = -1,
                                 .epoch_behind = -1,
                                 .unindexed_from = s->offsets_loaded ? UINT64_MAX : 0,
                                 .base = s->base,
                                 .epoch_limit = s->epoch_limit,
                                 .may_end_early = s->size_unproven,
                                 .anchored = true,
                                 .damaged_ranges_count = s->damaged_ranges_count};
    vfs_file_ref(file);
    batch_scan_init(&r->scan, file, 0, s->size, NULL, BATCH_SCAN_BYTES);
    r->scan.readahead_max = BATCH_SCAN_LONG_BYTES;
    if (s->damaged_ranges_count)
        r->damaged_ranges = mem_dup(s->damaged_ranges, s->damaged_ranges_count * sizeof *s->damaged_ranges);
}

static void copy_entries(struct segment_reader *r, const struct sparse_index *ix, unsigned from, unsigned to)
{
    r->entries_count = to - from;
    if (r->entries_count)
        r->entries = mem_dup(ix->offsets + from, r->entries_count * sizeof *r->entries);
}

// How many of the entries lie at or before `pos`.
static unsigned entries_up_to(const struct offset_entry *entries, unsigned count, uint64_t pos)
{
    unsigned low = 0;
    while (low < count) {
        unsigned middle = low + (count - low) / 2;
        if (entries[middle].pos <= pos)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

void segment_reader_init(struct segment_reader *r, const struct segment *s, struct vfs_file *file)
{
    init(r, s, file);
    if (s->offsets_loaded)
        copy_entries(r, s->index, 0, s->index->offsets_count);
}

void segment_reader_init_range(struct segment_reader *r, const struct segment *s, struct vfs_file *file,
                               uint64_t pos, uint64_t end)
{
    const struct sparse_index *ix = s->index;
    unsigned first = entries_up_to(ix->offsets, ix->offsets_count, pos);
    unsigned last = entries_up_to(ix->offsets, ix->offsets_count, end - 1);
    init(r, s, file);
    copy_entries(r, ix, first - (first > 0), last + (last < ix->offsets_count));
    r->stop_at_damage = true;
    r->scan.readahead_to = last < ix->offsets_count ? ix->offsets[last].pos : s->size;
    r->scan.readahead = BATCH_SCAN_LONG_BYTES;
    segment_reader_seek_byte(r, pos);
}

void segment_reader_fini(struct segment_reader *r)
{
    if (r->scan.file)
        vfs_file_unref(r->scan.file);
    batch_scan_fini(&r->scan);
    mem_free(r->entries);
    mem_free(r->damaged_ranges);
    epoch_cache_fini(&r->history);
    r->scan = (struct batch_scan){0};
    r->entries = NULL;
    r->damaged_ranges = NULL;
}

void segment_reader_use_history(struct segment_reader *r, const struct epoch_cache *history, log_offset below)
{
    epoch_cache_fini(&r->history);
    r->history_below = below;
    r->history.count = r->history.cap = history->count;
    if (history->count)
        r->history.list = mem_dup(history->list, history->count * sizeof *history->list);
}

// ---- moving -----------------------------------------------------------------------------------------------
static void move_to(struct segment_reader *r, uint64_t pos)
{
    r->scan.pos = r->good_to = pos;
    r->entry = entries_up_to(r->entries, r->entries_count, pos);
}

void segment_reader_resume(struct segment_reader *r, uint64_t pos, log_offset next)
{
    move_to(r, pos);
    r->next = next;
    r->anchored = true;
}

// A power cut may undo a truncation, and yet keep the block that later appends have written anew. That block
// ends in bad bytes, as another file's does. If it went with them, the range would begin among the synced
// records, and the log would go on with the batches that the truncation had removed. Those batches never have
// the leader epoch of the batch that took their place.
static bool may_be_written_anew(struct segment_reader *r)
{
    uint8_t bad[BATCH_HEADER_BYTES], behind[BATCH_HEADER_BYTES];
    r->scan.pos = r->damage.end;
    if (!batch_scan_peek(&r->scan, behind))
        return false;
    r->scan.pos = r->foreign_to;
    return !batch_scan_peek(&r->scan, bad) ||
           (batch_base_offset(bad) >= r->synced && batch_leader_epoch(bad) != batch_leader_epoch(behind));
}

// The rest of the range may be another file's block, which the reader would now enter in the middle. A search
// from there would trust the block as if a good batch lay in front. So the reader goes on at `pos` only with
// a batch that has the very offset `next` and was not suspect, and any search begins where the last one
// ended.
void segment_reader_shorten_damage(struct segment_reader *r, uint64_t pos, log_offset next)
{
    r->searched_to = r->damage.end;
    r->only_base = pos < r->foreign_to && !may_be_written_anew(r) ? -1 : next;
    r->damage.end = pos;
    r->damage.to = next;
    segment_reader_resume(r, pos, next);
}

// Extent 0 begins at the start of the file, and extent k at entry k - 1.
static uint64_t extent_start(const struct segment_reader *r, unsigned k)
{
    return k ? r->entries[k - 1].pos : 0;
}

static void seek_extent(struct segment_reader *r, unsigned k)
{
    move_to(r, extent_start(r, k));
    r->next = r->base;
    r->epoch = -1;
    r->anchored = k == 0;
    r->damaged_ranges_passed = 0;
    while (r->damaged_ranges_passed < r->damaged_ranges_count &&
           r->damaged_ranges[r->damaged_ranges_passed].pos < r->scan.pos &&
           r->damaged_ranges[r->damaged_ranges_passed].end <= r->scan.pos)
        r->damaged_ranges_passed++;
}

static unsigned extent_of(const struct segment_reader *r, log_offset offset)
{
    unsigned low = 0;
    for (unsigned high = r->entries_count; low < high;) {
        unsigned middle = low + (high - low) / 2;
        if (r->base + r->entries[middle].offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void segment_reader_seek(struct segment_reader *r, log_offset offset)
{
    seek_extent(r, extent_of(r, offset));
}

void segment_reader_seek_byte(struct segment_reader *r, uint64_t pos)
{
    seek_extent(r, entries_up_to(r->entries, r->entries_count, pos));
}

void segment_reader_approach(struct segment_reader *r, log_offset offset)
{
    unsigned k = extent_of(r, offset);
    r->unindexed_from = extent_start(r, k);
    seek_extent(r, k - (k > 0));
}

static const struct damaged_range *damage_ahead(const struct segment_reader *r)
{
    return !r->reread && r->damaged_ranges_passed < r->damaged_ranges_count
               ? &r->damaged_ranges[r->damaged_ranges_passed]
               : NULL;
}

// ---- verifying --------------------------------------------------------------------------------------------
static enum segment_flaw read_flaw(int rc)
{
    if (rc == ERR_AGAIN)
        return FLAW_TORN;
    return rc == ERR_CORRUPT || rc == ERR_NOTFOUND ? FLAW_MISPLACED : FLAW_BYTES;
}

// -1 for a batch that fits anywhere: one below the epoch limit, or one that Kafka has converted from v0 or
// v1.
static leader_epoch epoch_of(const struct segment_reader *r, const uint8_t *b)
{
    return batch_base_offset(b) < r->epoch_limit ? -1 : batch_leader_epoch(b);
}

static bool epoch_fits(const struct segment_reader *r, const uint8_t *b, struct verdict *v)
{
    leader_epoch epoch = epoch_of(r, b), before = v->epoch;
    log_offset last = batch_last_offset(b);
    leader_epoch known = last < r->history_below ? epoch_cache_at(&r->history, last) : -1;
    v->risen = known < 0 && epoch > before ? before : INT32_MAX;
    if (epoch == -1)
        return true;
    v->epoch = epoch;
    return known >= 0 ? epoch == known : epoch >= before;
}

enum segment_flaw segment_reader__check_batch(struct segment_reader *r, uint64_t limit, struct verdict *v)
{
    const uint8_t *b;
    size_t size;
    int rc = batch_scan_header(&r->scan, &b, &size);
    if (rc)
        return read_flaw(rc);
    if (size > limit - r->scan.pos)
        return FLAW_MISPLACED;
    rc = batch_scan_checked(&r->scan, &b, &size);
    if (rc)
        return rc == ERR_AGAIN ? FLAW_TORN : FLAW_BYTES;
    log_offset base = batch_base_offset(b);
    if (base < v->next || base >= (r->end < 0 ? INT64_MAX : r->end) - batch_last_offset_delta(b) ||
        !epoch_fits(r, b, v))
        return FLAW_MISPLACED;
    v->wide |= r->scan.pos > INT32_MAX || batch_last_offset(b) - r->base > INT32_MAX;
    v->after_gap = base > v->next;
    v->first = v->first < 0 ? base : v->first;
    v->next = batch_next_offset(b);
    v->ends_after = batch_count(b) <= batch_last_offset_delta(b) ? base : v->next - 1;
    batch_scan_skip(&r->scan, size);
    return FLAW_NONE;
}

// No checksum covers a base offset or an epoch. If the last batch has raised one, what follows must not
// contradict it. A header that is itself wrong contradicts nothing.
static bool is_contradicted(const struct segment_reader *r, const struct verdict *v,
                            const struct offset_entry *following)
{
    if (!v->after_gap && v->risen == INT32_MAX)
        return false;
    uint8_t b[BATCH_HEADER_BYTES];
    bool followed =
        batch_scan_peek(&r->scan, b) &&
        (!following || batch_base_offset(b) == r->base + following->offset - batch_last_offset_delta(b));
    leader_epoch behind = followed ? batch_leader_epoch(b) : -1;
    if (r->scan.pos == r->scan.end)
        behind = r->epoch_behind;
    if (behind >= 0 && behind >= v->risen && behind < v->epoch)
        return true;
    if (followed)
        return v->after_gap && batch_base_offset(b) < v->next;
    return v->after_gap && r->end < 0 && v->next > r->proven_end &&
           (v->wide || r->closed || !(r->sparse || r->compacted));
}

static enum segment_flaw check_once(struct segment_reader *r, struct verdict *v)
{
    uint64_t start = r->scan.pos, limit = r->scan.end;
    bool indexed = start < r->unindexed_from;
    const struct offset_entry *following = NULL;
    if (indexed && r->entry < r->entries_count) {
        following = &r->entries[r->entry];
        limit = following->pos;
    }
    const struct damaged_range *damage = damage_ahead(r);
    if (damage && damage->pos > start && damage->pos < limit) {
        following = NULL;
        limit = damage->pos;
    }
    // Apache Kafka 3 indexes the last record of a follower's append or of a compacted chunk. That may be in a
    // later batch, and inside one that has lost its last records.
    bool has_entry = indexed && r->entry > 0 && r->entries[r->entry - 1].pos == start;
    log_offset promised = has_entry ? r->base + r->entries[r->entry - 1].offset + 1 : -1;
    r->buffered = !indexed || (limit - start <= BUFFERED_BYTES_MAX &&
                               batch_scan_fetch(&r->scan, (size_t)(limit - start)) == 0);
    uint64_t block = UINT64_MAX; // the last one that begins with a batch
    do {
        block = r->scan.pos % SEGMENT_BLOCK_BYTES == 0 ? r->scan.pos : block;
        enum segment_flaw flaw = segment_reader__check_batch(r, limit, v);
        if (flaw != FLAW_NONE)
            return flaw;
        if (v->next == promised)
            v->after_gap = false; // the index confirms the offset
        if (promised > v->ends_after && promised <= v->next)
            promised = -1;
    } while (indexed && r->scan.pos < limit && v->next != r->end);
    struct batch_run run = {.pos = block, .end = r->scan.pos, .next = v->next};
    if (block != UINT64_MAX && segment_search__ends_too_early(r, &run, limit))
        return FLAW_MISPLACED;
    if (promised >= 0 || (following && v->next > r->base + following->offset) ||
        is_contradicted(r, v, following))
        return FLAW_MISPLACED;
    return v->wide ? FLAW_WIDE : FLAW_NONE;
}

// Verifies the extent at the scan's position, and stays there. If it is good, it ends at `good_to`.
static enum segment_flaw check_extent(struct segment_reader *r, struct verdict *v)
{
    uint64_t start = r->scan.pos;
    enum segment_flaw flaw = FLAW_BYTES;
    for (int tries = 0; tries < 2 && flaw != FLAW_NONE; tries++) {
        if (tries)
            r->scan.buf_len = 0;
        r->scan.pos = start;
        *v = (struct verdict){.first = -1, .next = r->next, .epoch = r->epoch};
        flaw = check_once(r, v);
    }
    if ((flaw == FLAW_MISPLACED || flaw == FLAW_TORN) &&
        foreign_old_message_at(r->scan.file, r->scan.pos, r->scan.end) > 0)
        flaw = FLAW_OLD_MESSAGE;
    r->good_to = flaw == FLAW_NONE ? r->scan.pos : start;
    r->scan.pos = start;
    return flaw;
}

// ---- the bounds of a damaged range ------------------------------------------------------------------------
// After a seek, the damage may have begun in an earlier extent.
static void find_start(struct segment_reader *r)
{
    struct verdict v = {.next = r->base};
    for (unsigned k = r->entry; k > 0; k--) {
        move_to(r, extent_start(r, k - 1));
        if (check_extent(r, &v) == FLAW_NONE)
            break;
        r->damage.pos = r->scan.pos;
        v.next = r->base;
    }
    r->damage.from = r->next = v.next;
}

// Where the next known damaged range begins, or else the segment ends.
static uint64_t limit_of(const struct segment_reader *r)
{
    const struct damaged_range *known = damage_ahead(r);
    return known && known->pos > r->scan.pos ? known->pos : r->scan.end;
}

static bool pass_old_message(struct segment_reader *r)
{
    const uint8_t *b;
    size_t size;
    if (r->flaw != FLAW_OLD_MESSAGE || r->scan.pos < r->unindexed_from ||
        batch_scan_legacy(&r->scan, &b, &size) != 0)
        return false;
    log_offset last = batch_base_offset(b);
    bool is_in_segment = last >= r->next && last < (r->end < 0 ? INT64_MAX : r->end);
    r->damage.to = is_in_segment ? last + 1 : r->next;
    move_to(r, r->scan.pos + size);
    return true;
}

static void find_end(struct segment_reader *r)
{
    const struct damaged_range *known = damage_ahead(r);
    uint64_t bad = r->scan.pos, limit = limit_of(r);
    if (pass_old_message(r))
        return;
    for (unsigned k = r->entry;
         k < r->entries_count && r->entries[k].pos < limit && r->entries[k].pos < r->unindexed_from; k++) {
        struct verdict v;
        move_to(r, r->entries[k].pos);
        if (check_extent(r, &v) == FLAW_NONE) {
            r->damage.to = v.first;
            return;
        }
    }
    struct batch_run run =
        segment_search__resume(r, r->damage.pos, r->next, r->flaw == FLAW_WIDE ? bad : limit);
    r->one_bit = run.after_one_bit;
    move_to(r, run.end > 0 ? run.pos : limit);
    if (run.end > 0)
        r->damage.to = run.first;
    else
        r->damage.to = known && limit == known->pos ? known->from : r->end;
}

static int pass_damage(struct segment_reader *r, enum segment_flaw flaw)
{
    uint64_t bad = r->scan.pos;
    r->flaw = flaw;
    r->one_bit = false;
    r->damage = (struct damaged_range){
        .pos = bad, .end = bad, .from = r->next, .to = r->end, .undecided = -1, .has_all_bytes = true};
    if (r->stop_at_damage)
        return ERR_CORRUPT;
    if (!r->anchored)
        find_start(r);
    move_to(r, bad);
    find_end(r);
    r->damage.end = r->scan.pos;
    r->next = r->damage.to >= 0 ? r->damage.to : r->next;
    r->anchored = true;
    return ERR_CORRUPT;
}

// ---- reading ----------------------------------------------------------------------------------------------
int segment_reader_next(struct segment_reader *r, struct slice *batch)
{
    const struct damaged_range *known = damage_ahead(r);
    if (known && known->pos <= r->scan.pos) {
        r->damaged_ranges_passed++;
        r->damage = *known;
        r->flaw = FLAW_KNOWN;
        if (known->end >= r->scan.pos)
            segment_reader_resume(r, known->end, known->to);
        return ERR_CORRUPT;
    }
    if (r->scan.pos >= r->good_to) {
        if (r->scan.pos >= r->scan.end || (r->anchored && r->next == r->end))
            return ERR_NOTFOUND;
        while (r->entry < r->entries_count && r->entries[r->entry].pos <= r->scan.pos)
            r->entry++;
        struct verdict v;
        enum segment_flaw flaw =
            segment_search__is_suspect_block(r, limit_of(r)) ? FLAW_BYTES : check_extent(r, &v);
        if (flaw == FLAW_NONE && r->scan.pos < r->searched_to && v.first != r->only_base)
            flaw = FLAW_MISPLACED;
        if (flaw != FLAW_NONE)
            return pass_damage(r, flaw);
        r->searched_to = 0;
    }
    if ((r->buffered ? batch_scan_whole : batch_scan_checked)(&r->scan, &batch->data, &batch->len) != 0)
        return pass_damage(r, FLAW_BYTES);
    const uint8_t *b = batch->data;
    r->sparse |=
        (r->anchored && batch_base_offset(b) > r->next) || batch_count(b) <= batch_last_offset_delta(b);
    r->anchored = true;
    r->pos = r->scan.pos;
    r->next = batch_next_offset(b);
    if (epoch_of(r, b) != -1)
        r->epoch = batch_leader_epoch(b);
    batch_scan_skip(&r->scan, batch->len);
    return 0;
}

bool segment_reader_is_at_padding(struct segment_reader *r)
{
    static const uint8_t zeros[SEGMENT_BLOCK_BYTES];
    uint64_t start = r->scan.pos;
    bool is_padding = r->next == r->end && start < r->scan.end;
    while (is_padding && r->scan.pos < r->scan.end) {
        uint64_t left = r->scan.end - r->scan.pos;
        size_t len = left < sizeof zeros ? (size_t)left : sizeof zeros;
        const uint8_t *bytes = batch_scan_bytes(&r->scan, len);
        is_padding = bytes && memcmp(bytes, zeros, len) == 0;
        r->scan.pos += len;
    }
    r->scan.pos = start;
    return is_padding;
}

int segment_reader_error(const struct segment_reader *r, const char *dir, struct errmsg *msg)
{
    if (segment_reader_met_foreign(r))
        (void)foreign_error(msg, r->flaw == FLAW_WIDE ? FOREIGN_WIDE_SEGMENT : FOREIGN_OLD_MESSAGES, dir);
    else
        (void)err_set(msg, ERR_CORRUPT, "%s/%020lld.log is damaged at byte %llu", dir, (long long)r->base,
                      (unsigned long long)r->damage.pos);
    return ERR_CORRUPT;
}
