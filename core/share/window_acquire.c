// SPDX-License-Identifier: Apache-2.0
// Hands a window's records to a member, and archives offsets that have none.
//
// A record that has failed often is delivered in ever smaller company, and alone the last time. One bad
// record then does not take its neighbours to the dead-letter topic, or keep them failing for ever.
#include <string.h>

#include "core/base/assert.h"
#include "core/share/window_runs.h"

#define THROTTLE_FROM_MIN 2       // earlier deliveries are never throttled
#define THROTTLE_FROM_UNLIMITED 3 // without a delivery limit; the same as with Kafka's limit of 5
#define RANGES_AT_FIRST 4

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// Offsets that the window may still grow by; can be negative.
static int64_t room_of(const struct window *w, const struct window_rules *rules)
{
    return rules->locks_max - (w->end - w->start);
}

log_offset window_next(const struct window *w, log_offset from, const struct window_rules *rules)
{
    for (uint32_t i = window__find(w, from); i < w->runs_count; i++)
        if (run_is_offered(&w->runs[i]))
            return w->runs[i].first > from ? w->runs[i].first : from;
    return room_of(w, rules) > 0 ? w->end : WINDOW_NO_OFFSET;
}

// The most records that may be delivered together, starting with this run; 0 if there is no such limit.
static int64_t throttle_of(const struct window_run *r, const struct window_rules *rules)
{
    int32_t limit = rules->delivery_limit;
    int32_t from = limit > 0 ? (limit + 1) / 2 : THROTTLE_FROM_UNLIMITED;
    from = from > THROTTLE_FROM_MIN ? from : THROTTLE_FROM_MIN;
    if (r->count < from)
        return 0;
    int32_t halvings = r->count - from + 1;
    if ((limit > 0 && r->count + 1 >= limit) || halvings > 30 || r->span >> halvings == 0)
        return 1;
    return r->span >> halvings;
}

static bool continues(const struct window_claim *c, const struct window_run *r, bool starts_batch)
{
    const struct window_range *last = &c->ranges[c->ranges_count - 1];
    bool full = starts_batch && !c->exact && last->last - last->first + 1 >= c->range_records;
    return last->last + 1 == r->first && last->count == r->count && !full;
}

static void add_range(struct window_claim *c, const struct window_run *r, bool starts_batch)
{
    if (c->ranges_count > 0 && continues(c, r, starts_batch)) {
        c->ranges[c->ranges_count - 1].last = r->last;
        return;
    }
    if (c->ranges_count == c->ranges_cap) {
        c->ranges_cap = c->ranges_cap == 0 ? RANGES_AT_FIRST : 4 * c->ranges_cap;
        struct window_range *more = arena_alloc(c->arena, (size_t)c->ranges_cap * sizeof *more);
        if (c->ranges_count > 0)
            memcpy(more, c->ranges, (size_t)c->ranges_count * sizeof *more);
        c->ranges = more;
    }
    c->ranges[c->ranges_count++] = (struct window_range){r->first, r->last, r->count};
}

static void lock_run(struct window *w, struct window_claim *c, struct window_run *r, log_offset batch_first,
                     log_offset batch_last)
{
    if (r->count == 0)
        r->span = c->exact ? (int32_t)lesser(batch_last - batch_first + 1, INT32_MAX) : 0;
    if (r->count < WINDOW_COUNT_MAX)
        r->count++;
    r->state = SHARE_ACQUIRED;
    r->holder = c->holder;
    r->deadline = c->now + (mono_us)c->rules->lock_ms * 1000;
    c->records_left -= run_length(r);
    w->counters.delivered += run_length(r);
    w->counters.redelivered += r->count > 1 ? run_length(r) : 0;
    add_range(c, r, r->first == batch_first);
}

// How many of `wanted` offsets of an available run the claim may take from `first` on.
static int64_t allowance(struct window_claim *c, const struct window_run *r, log_offset first, int64_t wanted)
{
    if (c->ranges_count == 0) {
        c->throttle_left = throttle_of(r, c->rules);
    } else if (c->throttle_left > 0) {
        const struct window_range *last = &c->ranges[c->ranges_count - 1];
        if (last->last + 1 != first || last->count != r->count + 1)
            return 0;
    } else if (throttle_of(r, c->rules) > 0) {
        return 0;
    }
    wanted = c->exact ? lesser(wanted, c->records_left) : wanted;
    if (c->throttle_left > 0) {
        wanted = lesser(wanted, c->throttle_left);
        c->throttle_left -= wanted;
        c->done = c->throttle_left == 0;
    }
    return wanted;
}

static void acquire_again(struct window *w, struct window_claim *c, log_offset first, log_offset last)
{
    for (uint32_t i = window__find(w, first); i < w->runs_count && w->runs[i].first <= last && !c->done;
         i++) {
        if (!run_is_offered(&w->runs[i]))
            continue;
        log_offset from = w->runs[i].first > first ? w->runs[i].first : first;
        int64_t taken = allowance(c, &w->runs[i], from, lesser(w->runs[i].last, last) - from + 1);
        if (taken <= 0) {
            c->done = true;
            return;
        }
        (void)window__split(w, from + taken);
        i = window__split(w, from);
        lock_run(w, c, &w->runs[i], first, last);
        c->done |= c->exact && c->records_left <= 0;
    }
}

static void acquire_new(struct window *w, struct window_claim *c, log_offset first, log_offset last)
{
    int64_t room = room_of(w, c->rules);
    if (room <= 0 || c->throttle_left > 0) {
        c->done = true;
        return;
    }
    struct window_run run = {.first = w->end, .last = last};
    if (c->exact)
        run.last = run.first + lesser(run_length(&run), lesser(room, c->records_left)) - 1;
    lock_run(w, c, &run, first, last);
    window__append(w, run);
    c->done = room_of(w, c->rules) <= 0;
}

bool window_acquire(struct window *w, struct window_claim *c, log_offset first, log_offset last)
{
    MUST(first <= w->end && !c->done && c->records_left > 0);
    int64_t before = c->records_left;
    acquire_again(w, c, first, last);
    if (!c->done && last >= w->end)
        acquire_new(w, c, first, last);
    c->done |= c->records_left <= 0;
    return c->records_left != before;
}

// The size of a first delivery is known only now.
void window_claim_end(struct window *w, const struct window_claim *c)
{
    for (int32_t k = 0; k < c->ranges_count; k++) {
        const struct window_range *range = &c->ranges[k];
        if (range->count > 1)
            continue;
        int32_t span = (int32_t)lesser(range->last - range->first + 1, INT32_MAX);
        uint32_t i = window__split(w, range->first);
        for (uint32_t end = window__split(w, range->last + 1); i < end; i++)
            w->runs[i].span = w->runs[i].span > span ? w->runs[i].span : span;
    }
    if (c->ranges_count > 0)
        window__join(w, window__find(w, c->ranges[0].first));
}

static void archive(struct window *w, log_offset first, log_offset last, bool acquired_too)
{
    MUST(first <= w->end);
    if (last >= w->end)
        window__append(w, (struct window_run){.first = w->end, .last = last});
    if (last < w->start)
        return;
    uint32_t from = window__split(w, first > w->start ? first : w->start);
    for (uint32_t i = from, end = window__split(w, last + 1); i < end; i++) {
        struct window_run *r = &w->runs[i];
        if (run_rests_in(r, SHARE_AVAILABLE) || (acquired_too && run_rests_in(r, SHARE_ACQUIRED)))
            window__pend(w, r, CHANGE_ARCHIVE, SHARE_ARCHIVED);
    }
    window__join(w, from);
}

void window_skip(struct window *w, log_offset first, log_offset last)
{
    archive(w, first, last, false);
}

void window_trim(struct window *w, log_offset log_start)
{
    w->log_start = log_start;
    if (log_start > w->start)
        archive(w, w->start, log_start - 1, true);
}
