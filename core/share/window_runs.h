// SPDX-License-Identifier: Apache-2.0
// Operations on a window's array of runs, shared by the files of the window only.
#ifndef KRAFT_SHARE_WINDOW_RUNS_H
#define KRAFT_SHARE_WINDOW_RUNS_H

#include "core/share/window.h"

enum window_change {
    CHANGE_NONE,
    // A member's acknowledgements.
    CHANGE_GAP,
    CHANGE_ACCEPT,
    CHANGE_RELEASE,
    CHANGE_REJECT,
    // The broker's own changes, from here on.
    CHANGE_ABANDON,
    CHANGE_EXPIRE,
    CHANGE_ARCHIVE,
};

static inline int64_t run_length(const struct window_run *r)
{
    return r->last - r->first + 1;
}

// In this state, and no change is pending.
static inline bool run_rests_in(const struct window_run *r, enum share_delivery_state state)
{
    return r->state == state && r->change == CHANGE_NONE;
}

// A member can acquire it now.
static inline bool run_is_offered(const struct window_run *r)
{
    return run_rests_in(r, SHARE_AVAILABLE) && r->deadline == 0;
}

static inline bool run_is_delayed(const struct window_run *r)
{
    return run_rests_in(r, SHARE_AVAILABLE) && r->deadline != 0;
}

static inline bool run_is_at_limit(const struct window_run *r, const struct window_rules *rules)
{
    return rules->delivery_limit > 0 && r->count >= rules->delivery_limit;
}

static inline bool state_is_finished(uint8_t state)
{
    return state == SHARE_ACKNOWLEDGED || state == SHARE_ARCHIVED;
}

// The index of the first run that ends at or after `offset`; runs_count if there is none.
uint32_t window__find(const struct window *w, log_offset offset);
// Makes a run begin at `offset`, which is within [start, end], and returns its index.
uint32_t window__split(struct window *w, log_offset offset);
// Adds a run that begins at the window's end.
void window__append(struct window *w, struct window_run run);
// Joins equal neighbours from this index on.
void window__join(struct window *w, uint32_t from);
// Drops the finished runs at the start.
void window__advance(struct window *w);
void window__pend(struct window *w, struct window_run *r, enum window_change change,
                  enum share_delivery_state next);

#endif
