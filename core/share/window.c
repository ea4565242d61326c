// SPDX-License-Identifier: Apache-2.0
// The window's array of runs: loading, splitting, joining and summing up.
#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/share/window_runs.h"

#define RUNS_AT_FIRST 4

static void make_room(struct window *w)
{
    if (w->runs_count < w->runs_cap)
        return;
    w->runs_cap = w->runs_cap == 0 ? RUNS_AT_FIRST : 2 * w->runs_cap;
    w->runs = mem_realloc(w->runs, w->runs_cap * sizeof *w->runs);
}

static bool are_alike(const struct window_run *a, const struct window_run *b)
{
    return a->holder == b->holder && a->deadline == b->deadline && a->state == b->state &&
           a->count == b->count && a->span == b->span && a->change == b->change && a->next == b->next &&
           a->sent == b->sent && a->exhausted == b->exhausted;
}

uint32_t window__find(const struct window *w, log_offset offset)
{
    if (offset >= w->end)
        return w->runs_count;
    uint32_t low = 0;
    uint32_t high = w->runs_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (w->runs[middle].last < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t window__split(struct window *w, log_offset offset)
{
    MUST(offset >= w->start && offset <= w->end);
    uint32_t i = window__find(w, offset);
    if (i == w->runs_count || w->runs[i].first == offset)
        return i;
    make_room(w);
    memmove(&w->runs[i + 1], &w->runs[i], (w->runs_count - i) * sizeof *w->runs);
    w->runs_count++;
    w->runs[i].last = offset - 1;
    w->runs[i + 1].first = offset;
    return i + 1;
}

void window__append(struct window *w, struct window_run run)
{
    MUST(run.first == w->end && run.last >= run.first);
    w->end = run.last + 1;
    if (w->runs_count > 0 && are_alike(&w->runs[w->runs_count - 1], &run)) {
        w->runs[w->runs_count - 1].last = run.last;
        return;
    }
    make_room(w);
    w->runs[w->runs_count++] = run;
}

void window__join(struct window *w, uint32_t from)
{
    if (w->runs_count == 0)
        return;
    uint32_t kept = from > 0 ? from - 1 : 0;
    for (uint32_t i = kept + 1; i < w->runs_count; i++) {
        if (are_alike(&w->runs[kept], &w->runs[i]))
            w->runs[kept].last = w->runs[i].last;
        else
            w->runs[++kept] = w->runs[i];
    }
    w->runs_count = kept + 1;
}

void window__advance(struct window *w)
{
    uint32_t finished = 0;
    while (finished < w->runs_count && state_is_finished(w->runs[finished].state))
        w->start = w->runs[finished++].last + 1;
    w->runs_count -= finished;
    if (w->runs_count == 0)
        window_fini(w);
    else if (finished > 0)
        memmove(w->runs, &w->runs[finished], w->runs_count * sizeof *w->runs);
}

void window__pend(struct window *w, struct window_run *r, enum window_change change,
                  enum share_delivery_state next)
{
    MUST(r->change == CHANGE_NONE);
    r->change = (uint8_t)change;
    r->next = (uint8_t)next;
    w->unwritten = true;
}

static void load_batch(struct window *w, const struct share_batch *b, const struct window_rules *rules)
{
    struct window_run run = {.first = b->first > w->end ? b->first : w->end,
                             .last = b->last,
                             .count = (int16_t)(b->count > 0 ? b->count : 0),
                             .state = SHARE_AVAILABLE};
    if (run.last < run.first || run.last == INT64_MAX)
        return;
    if (run.first > w->end)
        window__append(w, (struct window_run){.first = w->end, .last = run.first - 1});
    if (b->state == SHARE_ARCHIVING || state_is_finished((uint8_t)b->state))
        run.state = (uint8_t)b->state;
    run.exhausted = run.state == SHARE_ARCHIVING && run_is_at_limit(&run, rules);
    if (run.state == SHARE_AVAILABLE && run.count > 0)
        run.span = run_length(&run) < INT32_MAX ? (int32_t)run_length(&run) : INT32_MAX;
    window__append(w, run);
}

void window_load(struct window *w, log_offset start, const struct share_batch *batches, int32_t count,
                 const struct window_rules *rules)
{
    MUST(start >= 0);
    window_fini(w);
    *w = (struct window){.start = start, .end = start, .counters = w->counters};
    for (int32_t i = 0; i < count; i++)
        load_batch(w, &batches[i], rules);
    window__advance(w);
}

void window_fini(struct window *w)
{
    mem_free(w->runs);
    w->runs = NULL;
    w->runs_count = w->runs_cap = 0;
    w->end = w->start;
}

// A delivery that is under way has not failed yet.
static bool is_stuck(const struct window_run *r)
{
    return (r->state == SHARE_AVAILABLE && r->count >= WINDOW_STUCK_FAILURES) ||
           (r->state == SHARE_ACQUIRED && r->count > WINDOW_STUCK_FAILURES);
}

struct window_summary window_summarize(const struct window *w)
{
    struct window_summary s = {0};
    for (uint32_t i = 0; i < w->runs_count; i++) {
        const struct window_run *r = &w->runs[i];
        if (!s.stuck && is_stuck(r))
            s.stuck = r;
        if (r->state == SHARE_ACQUIRED) {
            s.acquired += run_length(r);
            s.oldest = s.oldest ? s.oldest : r;
        } else if (r->state == SHARE_ARCHIVING) {
            s.archiving += run_length(r);
        } else if (state_is_finished(r->state)) {
            s.finished += run_length(r);
        }
    }
    return s;
}

bool window_is_held_by(const struct window *w, window_holder holder)
{
    for (uint32_t i = 0; i < w->runs_count; i++)
        if (w->runs[i].state == SHARE_ACQUIRED && w->runs[i].holder == holder)
            return true;
    return false;
}

bool window_is_settled(const struct window *w)
{
    for (uint32_t i = 0; i < w->runs_count; i++)
        if (w->runs[i].state == SHARE_ACQUIRED || w->runs[i].change != CHANGE_NONE ||
            run_is_delayed(&w->runs[i]))
            return false;
    return !w->unwritten;
}
