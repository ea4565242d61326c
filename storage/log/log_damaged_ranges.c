// SPDX-License-Identifier: Apache-2.0
// The damaged ranges of a log's segments, and their public form as struct plog_damage.
#include "storage/log/log_damaged_ranges.h"

#include "core/base/mem.h"

bool plog_is_damaged(const struct partition_log *log)
{
    return atomic_load_explicit(&log->damaged, memory_order_relaxed);
}

bool plog_damage_hides_producers(const struct partition_log *log)
{
    struct plog_hiding_segment first;
    return plog_first_hiding_segment(log, &first);
}

bool plog_first_hiding_segment(const struct partition_log *log, struct plog_hiding_segment *out)
{
    for (unsigned i = 0; plog_is_damaged(log) && log->loaded && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (unsigned k = 0; k < s->damaged_ranges_count; k++) {
            if (s->damaged_ranges[k].skipped && s->damaged_ranges[k].to > plog_start_offset(log)) {
                *out = (struct plog_hiding_segment){s->base, plog__segment_end(log, i)};
                return true;
            }
        }
    }
    return false;
}

struct plog_damage plog__damage_of(const struct segment *s, const struct damaged_range *range)
{
    return (struct plog_damage){.from = range->from,
                                .to = range->to,
                                .segment = s->base,
                                .position = range->pos,
                                .bytes = range->end - range->pos,
                                .missing = range->pos == range->end};
}

unsigned plog_damage_list(const struct partition_log *log, struct plog_damage *out, unsigned max)
{
    unsigned count = 0;
    for (unsigned i = 0; plog_is_damaged(log) && log->loaded && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (unsigned k = 0; k < s->damaged_ranges_count; k++) {
            if (s->damaged_ranges[k].to <= plog_start_offset(log))
                continue;
            if (count < max)
                out[count] = plog__damage_of(s, &s->damaged_ranges[k]);
            count++;
        }
    }
    return count;
}

int plog__damage_error(const struct partition_log *log, const struct segment *s,
                       const struct damaged_range *range, struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    return err_set(msg, ERR_CORRUPT, "offsets %lld to %lld are damaged, at byte %llu of %s/%020lld.log",
                   (long long)range->from, (long long)range->to - 1, (unsigned long long)range->pos, dir,
                   (long long)s->base);
}

struct damaged_range *plog__damaged_range_from(const struct segment *s, log_offset offset)
{
    for (unsigned k = 0; k < s->damaged_ranges_count; k++)
        if (s->damaged_ranges[k].to > offset)
            return &s->damaged_ranges[k];
    return NULL;
}

void plog__damage_changed(struct partition_log *log)
{
    bool damaged = false;
    for (unsigned i = 0; log->loaded && i < log->loaded->count && !damaged; i++)
        damaged = plog__damaged_range_from(log->loaded->segments[i], plog_start_offset(log)) != NULL;
    atomic_store_explicit(&log->damaged, damaged, memory_order_relaxed);
}

static void widen(struct damaged_range *range, const struct damaged_range *other)
{
    range->pos = other->pos < range->pos ? other->pos : range->pos;
    range->end = other->end > range->end ? other->end : range->end;
    range->from = other->from < range->from ? other->from : range->from;
    range->to = other->to > range->to ? other->to : range->to;
    if (other->undecided >= 0 && (range->undecided < 0 || other->undecided < range->undecided))
        range->undecided = other->undecided;
    range->skipped = range->skipped || other->skipped;
    range->has_all_bytes = range->has_all_bytes && other->has_all_bytes;
}

static void take_out(struct segment *s, unsigned k)
{
    s->damaged_ranges_count--;
    memmove(s->damaged_ranges + k, s->damaged_ranges + k + 1,
            (s->damaged_ranges_count - k) * sizeof *s->damaged_ranges);
}

bool plog__damaged_range_add(struct partition_log *log, struct segment *s, struct damaged_range range)
{
    unsigned at = 0;
    while (at < s->damaged_ranges_count && s->damaged_ranges[at].to < range.from)
        at++;
    if (at < s->damaged_ranges_count && s->damaged_ranges[at].from <= range.from &&
        s->damaged_ranges[at].to >= range.to)
        return false;
    if (s->damaged_ranges_count == PLOG_DAMAGE_MAX) {
        at -= at == s->damaged_ranges_count;
        widen(&range, &s->damaged_ranges[at]);
    }
    while (at < s->damaged_ranges_count && s->damaged_ranges[at].from <= range.to) {
        widen(&range, &s->damaged_ranges[at]);
        take_out(s, at);
    }
    s->damaged_ranges =
        mem_realloc(s->damaged_ranges, (s->damaged_ranges_count + 1) * sizeof *s->damaged_ranges);
    memmove(s->damaged_ranges + at + 1, s->damaged_ranges + at,
            (s->damaged_ranges_count - at) * sizeof *s->damaged_ranges);
    s->damaged_ranges[at] = range;
    s->damaged_ranges_count++;
    s->patch = NULL;
    log->loaded->has_new_damage = true;
    log->loaded->compaction_canceled = true;
    plog__hints_clear(log);
    plog__damage_changed(log);
    return true;
}

void plog__damaged_range_remove(struct partition_log *log, struct segment *s,
                                const struct damaged_range *range)
{
    take_out(s, (unsigned)(range - s->damaged_ranges));
    if (s->index_partial && s != plog__active(log) && !s->pin) {
        segment_index_drop(s);
        s->max_timestamp = SEGMENT_TIME_UNKNOWN;
    }
    s->patch = NULL;
    plog__hints_clear(log);
    plog__damage_changed(log);
}

void plog__damaged_range_patched(struct partition_log *log, const struct damaged_range *range)
{
    struct damaged_range *patched = &log->loaded->patched;
    if (range->undecided < 0 && !range->skipped)
        return;
    if (patched->to > 0)
        widen(patched, range);
    else
        *patched = *range;
}

uint64_t plog__damage_cut(struct segment *s, uint64_t pos)
{
    s->patch = NULL;
    while (s->damaged_ranges_count && s->damaged_ranges[s->damaged_ranges_count - 1].end >= pos) {
        s->damaged_ranges_count--;
        pos = s->damaged_ranges[s->damaged_ranges_count].pos < pos
                  ? s->damaged_ranges[s->damaged_ranges_count].pos
                  : pos;
    }
    return pos;
}

bool plog__damaged_range_passed(struct damaged_range *range, struct producer_states *states, bool kept)
{
    log_offset open = states ? producer_states_first_open(states) : -1;
    struct damaged_range was = *range;
    range->undecided = open >= 0 && open < range->from ? open : range->from;
    range->skipped = kept;
    widen(range, &was);
    return range->undecided != was.undecided || range->skipped != was.skipped;
}

void plog__damage_find_undecided(struct partition_log *log, unsigned i)
{
    struct segment *s = log->loaded->segments[i];
    log_offset last = -1;
    for (unsigned k = 0; k < s->damaged_ranges_count; k++)
        if (s->damaged_ranges[k].skipped && s->damaged_ranges[k].undecided < 0)
            last = s->damaged_ranges[k].from;
    if (last < 0)
        return;
    (void)plog__pass_damaged_ranges(log, i, last + 1, NULL);
    for (unsigned k = 0; k < s->damaged_ranges_count; k++) // those that the replay has not reached
        if (s->damaged_ranges[k].skipped && s->damaged_ranges[k].undecided < 0)
            s->damaged_ranges[k].undecided = log->loaded->segments[0]->base;
}

void plog__damage_lost_markers(struct partition_log *log, unsigned i)
{
    const struct log_loaded *l = log->loaded;
    const struct segment *s = l->segments[i];
    const struct damaged_range *last =
        s->damaged_ranges_count ? &s->damaged_ranges[s->damaged_ranges_count - 1] : NULL;
    bool has_producers = l->producers && producer_states_count(l->producers) > 0;
    for (unsigned k = 0; k < l->count; k++)
        has_producers = has_producers || l->segments[k]->has_aborted;
    for (unsigned k = 0; k < l->checksums.recorded.count; k++) // during a load, this includes lost segments
        has_producers =
            has_producers || l->checksums.recorded.segments[k].indexes[LAYOUT_TXNINDEX - LAYOUT_INDEX] != 0;
    if (has_producers && last && last->end == s->size && last->undecided < 0 && i + 1 < l->count &&
        plog__rebuild_aborted(log, i, NULL) != 0)
        s->damaged_ranges[s->damaged_ranges_count - 1].undecided = l->segments[0]->base;
}

int plog__check_decided(const struct partition_log *log, log_offset from, log_offset to, struct errmsg *msg)
{
    for (unsigned i = 0; plog_is_damaged(log) && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (const struct damaged_range *range = s->damaged_ranges;
             range && range < s->damaged_ranges + s->damaged_ranges_count; range++)
            if (range->undecided >= 0 && range->undecided < to && from < range->from)
                return plog__damage_error(log, s, range, msg);
    }
    return 0;
}
