// SPDX-License-Identifier: Apache-2.0
// Turns a window's pending changes into a state write, and settles them when it has ended.
//
// A write carries the start offset that it leads to, so acknowledgements in order need no batches at all.
#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/share/window_runs.h"

static uint8_t state_once_stored(const struct window_run *r)
{
    return r->sent ? r->next : r->state;
}

static void add_batch(struct window_write *out, const struct window_run *r, uint32_t runs_left)
{
    struct share_batch b = {
        .first = r->first, .last = r->last, .state = (int8_t)state_once_stored(r), .count = r->count};
    if (b.state == SHARE_ACQUIRED) { // as it was before this delivery
        b.state = SHARE_AVAILABLE;
        b.count--;
    }
    if (b.state == SHARE_AVAILABLE && b.count == 0)
        return;
    if (out->batches_count == 0) {
        out->batches = mem_alloc(runs_left * sizeof *out->batches);
        out->batches[out->batches_count++] = b;
        return;
    }
    struct share_batch *last = &out->batches[out->batches_count - 1];
    if (last->last + 1 == b.first && last->state == b.state && last->count == b.count)
        last->last = b.last;
    else
        out->batches[out->batches_count++] = b;
}

struct window_write window_write_begin(struct window *w)
{
    struct window_write out = {.start = w->start};
    int64_t complete = 0;
    for (uint32_t i = 0; i < w->runs_count; i++) {
        struct window_run *r = &w->runs[i];
        r->sent = r->change != CHANGE_NONE;
        bool finished = state_is_finished(state_once_stored(r));
        if (finished && r->first == out.start) {
            out.start = r->last + 1;
            continue;
        }
        complete += finished ? run_length(r) : 0;
        if (r->sent || w->restate)
            add_batch(&out, r, w->runs_count - i);
    }
    out.complete = complete < INT32_MAX ? (int32_t)complete : INT32_MAX;
    w->unwritten = false;
    return out;
}

static void count_change(struct share_counters *c, const struct window_run *r)
{
    int64_t records = run_length(r);
    c->accepted += r->change == CHANGE_ACCEPT ? records : 0;
    c->rejected += r->change == CHANGE_REJECT ? records : 0;
    c->released += r->change == CHANGE_RELEASE || r->change == CHANGE_ABANDON ? records : 0;
    c->expired += r->change == CHANGE_EXPIRE ? records : 0;
    c->exhausted += r->exhausted && r->state == SHARE_ACQUIRED ? records : 0;
}

// A worker whose database is down gives each record back at once. Without a limit to end that, it would spin,
// with a state write in every turn. So the record waits, except after its first delivery: members also give
// records back because they stop, and their successors should not wait for those.
static mono_us delay_end(const struct window_run *r, const struct window_rules *rules, mono_us now)
{
    if (r->next != SHARE_AVAILABLE || rules->delivery_limit > 0 || r->count <= 1)
        return 0;
    return now + backoff_ms(WINDOW_DELAY_MS_MIN, WINDOW_DELAY_MS_MAX, (uint32_t)r->count - 1) * 1000;
}

static void commit(struct window *w, struct window_run *r, const struct window_rules *rules, mono_us now)
{
    count_change(&w->counters, r);
    *r = (struct window_run){.first = r->first,
                             .last = r->last,
                             .deadline = delay_end(r, rules, now),
                             .span = r->next == SHARE_AVAILABLE ? r->span : 0,
                             .count = r->count,
                             .state = r->next,
                             .exhausted = r->exhausted && r->next == SHARE_ARCHIVING};
}

static void roll_back(struct window *w, struct window_run *r)
{
    r->sent = false;
    if (r->change >= CHANGE_ABANDON) {
        w->unwritten = true;
        return;
    }
    r->change = CHANGE_NONE;
    r->next = 0;
    r->exhausted = false;
}

// A write that failed may have been stored all the same. Its start offset then made the coordinator drop
// batches that this window still relies on.
void window_write_end(struct window *w, bool stored, const struct window_rules *rules, mono_us now)
{
    for (uint32_t i = 0; i < w->runs_count; i++) {
        struct window_run *r = &w->runs[i];
        if (r->sent && stored)
            commit(w, r, rules, now);
        else if (r->sent)
            roll_back(w, r);
    }
    w->restate = !stored;
    window__join(w, 0);
    window__advance(w);
}

const struct window_run *window_next_letters(const struct window *w, log_offset from)
{
    for (uint32_t i = window__find(w, from); i < w->runs_count; i++)
        if (run_rests_in(&w->runs[i], SHARE_ARCHIVING))
            return &w->runs[i];
    return NULL;
}

void window_letters_done(struct window *w, log_offset first, log_offset last, bool written)
{
    uint32_t from = window__split(w, first);
    for (uint32_t i = from, end = window__split(w, last + 1); i < end; i++) {
        window__pend(w, &w->runs[i], CHANGE_ARCHIVE, SHARE_ARCHIVED);
        w->counters.dead_lettered += written ? run_length(&w->runs[i]) : 0;
    }
    window__join(w, from);
}
