// SPDX-License-Identifier: Apache-2.0
// The holes of a log's segments, and their public form as damaged ranges.
#include "storage/log/log_holes.h"

#include "core/base/mem.h"

bool plog_is_damaged(const struct partition_log *log)
{
    return atomic_load_explicit(&log->damaged, memory_order_relaxed);
}

bool plog_damage_hides_producers(const struct partition_log *log)
{
    for (unsigned i = 0; plog_is_damaged(log) && log->loaded && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (unsigned k = 0; k < s->holes_count; k++)
            if (s->holes[k].skipped && s->holes[k].to > plog_start_offset(log))
                return true;
    }
    return false;
}

struct plog_damage plog__damage_of(const struct segment *s, const struct batch_hole *hole)
{
    return (struct plog_damage){.from = hole->from,
                                .to = hole->to,
                                .segment = s->base,
                                .position = hole->pos,
                                .bytes = hole->end - hole->pos,
                                .missing = hole->pos == hole->end};
}

unsigned plog_damage_list(const struct partition_log *log, struct plog_damage *out, unsigned max)
{
    unsigned count = 0;
    for (unsigned i = 0; plog_is_damaged(log) && log->loaded && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (unsigned k = 0; k < s->holes_count; k++) {
            if (s->holes[k].to <= plog_start_offset(log))
                continue;
            if (count < max)
                out[count] = plog__damage_of(s, &s->holes[k]);
            count++;
        }
    }
    return count;
}

int plog__damage_error(const struct partition_log *log, const struct segment *s,
                       const struct batch_hole *hole, struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    return err_set(msg, ERR_CORRUPT, "offsets %lld to %lld are damaged, at byte %llu of %s/%020lld.log",
                   (long long)hole->from, (long long)hole->to - 1, (unsigned long long)hole->pos, dir,
                   (long long)s->base);
}

struct batch_hole *plog__hole_from(const struct segment *s, log_offset offset)
{
    for (unsigned k = 0; k < s->holes_count; k++)
        if (s->holes[k].to > offset)
            return &s->holes[k];
    return NULL;
}

void plog__holes_changed(struct partition_log *log)
{
    bool damaged = false;
    for (unsigned i = 0; log->loaded && i < log->loaded->count && !damaged; i++)
        damaged = plog__hole_from(log->loaded->segments[i], plog_start_offset(log)) != NULL;
    atomic_store_explicit(&log->damaged, damaged, memory_order_relaxed);
}

static void widen(struct batch_hole *hole, const struct batch_hole *other)
{
    hole->pos = other->pos < hole->pos ? other->pos : hole->pos;
    hole->end = other->end > hole->end ? other->end : hole->end;
    hole->from = other->from < hole->from ? other->from : hole->from;
    hole->to = other->to > hole->to ? other->to : hole->to;
    if (other->undecided >= 0 && (hole->undecided < 0 || other->undecided < hole->undecided))
        hole->undecided = other->undecided;
    hole->skipped = hole->skipped || other->skipped;
    hole->has_all_bytes = hole->has_all_bytes && other->has_all_bytes;
}

static void take_out(struct segment *s, unsigned k)
{
    s->holes_count--;
    memmove(s->holes + k, s->holes + k + 1, (s->holes_count - k) * sizeof *s->holes);
}

bool plog__hole_add(struct partition_log *log, struct segment *s, struct batch_hole hole)
{
    unsigned at = 0;
    while (at < s->holes_count && s->holes[at].to < hole.from)
        at++;
    if (at < s->holes_count && s->holes[at].from <= hole.from && s->holes[at].to >= hole.to)
        return false;
    if (s->holes_count == PLOG_DAMAGE_MAX) {
        at -= at == s->holes_count;
        widen(&hole, &s->holes[at]);
    }
    while (at < s->holes_count && s->holes[at].from <= hole.to) {
        widen(&hole, &s->holes[at]);
        take_out(s, at);
    }
    s->holes = mem_realloc(s->holes, (s->holes_count + 1) * sizeof *s->holes);
    memmove(s->holes + at + 1, s->holes + at, (s->holes_count - at) * sizeof *s->holes);
    s->holes[at] = hole;
    s->holes_count++;
    s->patch = NULL;
    log->loaded->compaction_canceled = true;
    plog__hints_clear(log);
    plog__holes_changed(log);
    return true;
}

void plog__hole_remove(struct partition_log *log, struct segment *s, const struct batch_hole *hole)
{
    take_out(s, (unsigned)(hole - s->holes));
    if (s->index_partial && s != plog__active(log) && !s->pin) {
        segment_index_drop(s);
        s->max_timestamp = SEGMENT_TIME_UNKNOWN;
    }
    s->patch = NULL;
    plog__hints_clear(log);
    plog__holes_changed(log);
}

void plog__hole_patched(struct partition_log *log, const struct batch_hole *hole)
{
    struct batch_hole *patched = &log->loaded->patched;
    if (hole->undecided < 0)
        return;
    if (patched->to > 0)
        widen(patched, hole);
    else
        *patched = *hole;
}

uint64_t plog__holes_cut(struct segment *s, uint64_t pos)
{
    s->patch = NULL;
    while (s->holes_count && s->holes[s->holes_count - 1].end >= pos) {
        s->holes_count--;
        pos = s->holes[s->holes_count].pos < pos ? s->holes[s->holes_count].pos : pos;
    }
    return pos;
}

bool plog__hole_passed(struct batch_hole *hole, struct producer_states *states, bool kept)
{
    log_offset open = states ? producer_states_first_open(states) : -1;
    struct batch_hole was = *hole;
    hole->undecided = open >= 0 && open < hole->from ? open : hole->from;
    hole->skipped = kept;
    widen(hole, &was);
    return hole->undecided != was.undecided || hole->skipped != was.skipped;
}

void plog__holes_lost_markers(struct partition_log *log, unsigned i)
{
    const struct log_loaded *l = log->loaded;
    const struct segment *s = l->segments[i];
    const struct batch_hole *last = s->holes_count ? &s->holes[s->holes_count - 1] : NULL;
    bool has_producers = l->producers && producer_states_count(l->producers) > 0;
    for (unsigned k = 0; k < l->count; k++)
        has_producers = has_producers || l->segments[k]->has_aborted;
    for (unsigned k = 0; k < l->checksums.recorded.count; k++) // during a load, this includes lost segments
        has_producers =
            has_producers || l->checksums.recorded.segments[k].indexes[LAYOUT_TXNINDEX - LAYOUT_INDEX] != 0;
    if (has_producers && last && last->end == s->size && last->undecided < 0 && i + 1 < l->count &&
        plog__rebuild_aborted(log, i, NULL) != 0)
        s->holes[s->holes_count - 1].undecided = l->segments[0]->base;
}

int plog__check_decided(const struct partition_log *log, log_offset from, log_offset to, struct errmsg *msg)
{
    for (unsigned i = 0; plog_is_damaged(log) && i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        for (const struct batch_hole *h = s->holes; h && h < s->holes + s->holes_count; h++)
            if (h->undecided >= 0 && h->undecided < to && from < h->from)
                return plog__damage_error(log, s, h, msg);
    }
    return 0;
}
