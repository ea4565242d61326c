// SPDX-License-Identifier: Apache-2.0
// The events of a cluster that grows from one broker, and in most plans shrinks again.
#include "tests/sim/plan/plan_priv.h"

#define SHRINKS_PERCENT 75
#define LEAVE_MS 30000 // for a drain that waits for the end of the faults, and for a round of the autopilot

static void add(struct plan_maker *m, enum plan_kind kind, uint64_t at_ms, uint32_t node, bool waits)
{
    plan_maker_add(
        m, &(struct plan_event){.at_ms = at_ms, .kind = kind, .node = (int)node, .other = -1, .a = waits});
}

// Any brokers leave, the first one too, unless it is a controller. One of them at least stays.
static void shrink(struct plan_maker *m, uint32_t first, uint64_t from_ms)
{
    struct plan *p = m->p;
    first += p->combined ? p->controllers : 0;
    uint32_t count = plan_nodes(p) - first, next = (uint32_t)plan_between(&m->random, 0, count - 1);
    uint64_t leaving = plan_brokers(p) - plan_between(&m->random, 1, PLAN_FULL_FACTOR - 1);
    bool waits = plan_chance(&m->random, 60);
    for (; leaving > 0; leaving--) {
        add(m, PLAN_LEAVE, plan_between(&m->random, from_ms, p->faults_ms - 1), first + (next++ % count),
            waits);
        p->settle_ms += LEAVE_MS;
    }
}

// Brokers join in the first third of the faults, and leave in the second half. In some plans the last one
// joins while others leave.
void plan_make_growth(struct plan_maker *m)
{
    const struct plan *p = m->p;
    uint32_t first = plan_nodes(p) - plan_brokers(p);
    for (uint32_t node = first + 1; node < plan_nodes(p); node++) {
        bool is_late = node >= first + PLAN_FULL_FACTOR && plan_chance(&m->random, 50);
        uint64_t latest_ms = is_late ? p->faults_ms - 1 : p->faults_ms / 3;
        add(m, PLAN_JOIN, plan_between(&m->random, latest_ms / 4, latest_ms), node, false);
    }
    if (plan_chance(&m->random, SHRINKS_PERCENT))
        shrink(m, first, p->faults_ms / 2);
}
