// SPDX-License-Identifier: Apache-2.0
// What the files of the planner share.
#ifndef KRAFT_SIM_PLAN_PRIV_H
#define KRAFT_SIM_PLAN_PRIV_H

#include "tests/sim/plan/plan.h"
#include "tests/sim/plan/plan_random.h"

// Draws the events of a plan whose cluster is made (plan_events.c).
void plan_make_slow(struct plan *p, const struct plan_filter *f); // all of the plan
void plan_make_events(struct plan *p, const struct plan_filter *f);

void plan_put_in_order(struct plan *p); // sorts and numbers the events, and drops those beyond the limits
// Draws the events of both clusters of a mirror plan, and those between them (plan_mirror.c).
void plan_make_mirror_events(struct plan *p, const struct plan_filter *f);

// What the events are drawn with.
struct plan_maker {
    struct plan *p;               // gets the events
    size_t capacity;              // of p->events
    bool kinds[PLAN_KINDS_COUNT]; // that this run has
    struct plan_random random;    // stream of the kind under way
};
void plan_maker_add(struct plan_maker *m, const struct plan_event *e); // drops it where there are too many
int plan_maker_node(struct plan_maker *m);                             // any
int plan_maker_broker(struct plan_maker *m);                           // any broker
// Whether no disk may be wiped or put back. That would excuse the loss of synced records, and plan_limits.c
// would remove every recovery and restore from the plan.
static inline bool plan_keeps_its_disks(const struct plan *p)
{
    return p->blackouts || plan_has_event(p, PLAN_RECOVER) || plan_has_event(p, PLAN_COPY);
}
// Faults that come together on purpose (plan_combined.c).
void plan_make_combined(struct plan_maker *m);
// Power cuts of a whole cluster that syncs (plan_blackouts.c).
void plan_make_blackouts(struct plan_maker *m, const struct plan_filter *f);
// Brokers that join and leave (plan_growth.c).
void plan_make_growth(struct plan_maker *m);
// What an operator gets wrong (plan_mistakes.c).
void plan_make_mistakes(struct plan_maker *m);

#endif
