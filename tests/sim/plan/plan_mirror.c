// SPDX-License-Identifier: Apache-2.0
// Draws the events of a mirror plan: each cluster's own, the operator's steps, and faults around those steps.
#include "tests/sim/plan/plan_priv.h"

#define FENCED_STEPS 4

static uint64_t between(struct plan_maker *m, uint64_t min, uint64_t max)
{
    return plan_between(&m->random, min, max);
}

static void add(struct plan_maker *m, unsigned site, struct plan_event e)
{
    e.site = site;
    e.other = -1;
    if (m->kinds[e.kind])
        plan_maker_add(m, &e);
}

// Site 1 gets the events of another seed. Its topics come from the mirror.
static void add_standby_events(struct plan_maker *m, const struct plan_filter *f)
{
    struct plan twin = *m->p;
    twin.seed = plan_draw(&m->random);
    twin.events = NULL;
    twin.events_count = 0;
    plan_make_events(&twin, f);
    for (size_t i = 0; i < twin.events_count; i++) {
        twin.events[i].site = 1;
        if (twin.events[i].kind != PLAN_TOPIC_CREATE)
            plan_maker_add(m, &twin.events[i]);
    }
    plan_free(&twin);
}

static void add_link_faults(struct plan_maker *m)
{
    for (uint64_t left = between(m, 0, 6); left > 0; left--) {
        struct plan_event e = {.kind = PLAN_SITE_LINK, .at_ms = between(m, 0, m->p->faults_ms)};
        e.for_ms = plan_scaled(&m->random, 100, 12000);
        e.node = plan_chance(&m->random, 50) ? -1 : plan_maker_broker(m);
        e.a = (int64_t)between(m, PLAN_SITES_CUT, PLAN_SITES_DELAY);
        e.b = e.a == PLAN_SITES_DELAY ? (int64_t)plan_scaled(&m->random, 1000, 200000) : 0;
        add(m, (unsigned)between(m, 0, 1), e);
    }
}

static void add_trims(struct plan_maker *m)
{
    for (uint64_t left = between(m, 0, 4); left > 0; left--) {
        struct plan_event e = {
            .kind = PLAN_RECORDS_DELETE, .at_ms = between(m, 2000, m->p->faults_ms + 2000), .node = -1};
        e.a = (int64_t)between(m, 0, m->p->topics - 1);
        e.b = (int64_t)between(m, 0, 5);
        add(m, plan_chance(&m->random, 30), e);
    }
}

// Nodes die just after the step, while it is half done.
static void add_step(struct plan_maker *m, unsigned site, uint64_t at, enum plan_mirror_step step)
{
    struct plan_event e = {.kind = PLAN_MIRROR, .at_ms = at, .node = -1, .a = step};
    e.b = step == PLAN_MIRROR_PROMOTE && plan_chance(&m->random, 50);
    if (step == PLAN_MIRROR_PAUSE || step == PLAN_MIRROR_DRILL)
        e.for_ms = plan_scaled(&m->random, 100, 8000);
    else if (step == PLAN_MIRROR_PROMOTE || step == PLAN_MIRROR_REVERSE)
        e.for_ms = between(m, 0, 1500);
    if (step == PLAN_MIRROR_DRILL)
        e.b = plan_chance(&m->random, 20) && !m->p->keeps_promises;
    else if (step == PLAN_MIRROR_REVERSE && plan_chance(&m->random, 60))
        e.b = (int64_t)between(m, PLAN_SOURCE_IS_NOT_TOLD,
                               m->p->keeps_promises ? PLAN_CANCEL_AT_SOURCE : PLAN_FORCE_BOTH);
    add(m, 0, e);
    at += step == PLAN_MIRROR_DRILL && plan_chance(&m->random, 70) ? e.for_ms : 0;
    for (uint64_t left = between(m, 0, 2); left > 0; left--) {
        e = (struct plan_event){.at_ms = at + plan_scaled(&m->random, 16, 1000)};
        e.kind = plan_chance(&m->random, 60) ? PLAN_CRASH : PLAN_POWER;
        e.node = plan_chance(&m->random, 30) ? PLAN_NODE_ACTIVE : plan_maker_broker(m);
        e.for_ms = plan_scaled(&m->random, 50, 3000);
        add(m, plan_chance(&m->random, 80) ? site : !site, e);
    }
}

// All nodes of a site are killed, or lose power, or its brokers come back with older disks. In the last two
// cases it gives the offsets of records that were copied to new ones.
static void add_site_down(struct plan_maker *m, unsigned site, uint64_t at, uint64_t for_ms)
{
    static const enum plan_kind kinds[] = {PLAN_CRASH, PLAN_POWER, PLAN_RESTORE_OLD};
    enum plan_kind kind = kinds[between(m, 0, plan_keeps_its_disks(m->p) || m->p->mistakes ? 1 : 2)];
    int64_t age_ms = (int64_t)plan_scaled(&m->random, 500, 4000);
    for (int node = 0; node < (int)plan_nodes(m->p); node++) {
        struct plan_event e = {.kind = kind, .at_ms = at, .for_ms = for_ms, .node = node};
        if (kind == PLAN_RESTORE_OLD && plan_is_controller(m->p, node)) // the metadata is never lost
            e.kind = PLAN_POWER;
        else if (kind == PLAN_RESTORE_OLD)
            e.a = age_ms;
        add(m, site, e);
    }
}

// The source is lost shortly before a forced promotion, so that it has records which the copy lacks.
static void add_disaster(struct plan_maker *m, unsigned source, uint64_t at)
{
    uint64_t before = plan_scaled(&m->random, 10, 2000), after = plan_scaled(&m->random, 100, 4000);
    struct plan_event e = {
        .kind = PLAN_SITE_LINK, .at_ms = at - before, .for_ms = before + after, .node = -1};
    add(m, source, e);
    if (plan_chance(&m->random, 60))
        add_site_down(m, source, at, after);
}

// The link fails in the middle of a switch, sometimes for longer than its deadline.
static void add_reversal(struct plan_maker *m, unsigned copy, uint64_t at)
{
    add_step(m, copy, at, PLAN_MIRROR_REVERSE);
    if (!plan_chance(&m->random, 40))
        return;
    struct plan_event e = {.kind = PLAN_SITE_LINK, .at_ms = at + between(m, 0, 1500), .node = -1};
    e.for_ms = plan_scaled(&m->random, 500, 9000);
    e.a = (int64_t)between(m, PLAN_SITES_CUT, PLAN_SITES_ONE_WAY);
    add(m, (unsigned)between(m, 0, 1), e);
}

// Up to three promotions, each of which may follow a drill, and may be followed by a failback.
static void add_steps(struct plan_maker *m)
{
    static const enum plan_mirror_step steps[] = {
        PLAN_MIRROR_SWITCH,  PLAN_MIRROR_REVERSE, PLAN_MIRROR_REVERSE,
        PLAN_MIRROR_REVERSE, // these have a fence
        PLAN_MIRROR_PROMOTE, PLAN_MIRROR_PROMOTE, PLAN_MIRROR_FORCE,
        PLAN_MIRROR_FORCE,   PLAN_MIRROR_FORCE,   PLAN_MIRROR_FORCE};
    uint64_t choices = m->p->keeps_promises ? FENCED_STEPS : sizeof steps / sizeof *steps;
    uint64_t end = m->p->faults_ms, at = between(m, 0, end / 5);
    add_step(m, 1, at, PLAN_MIRROR_CREATE);
    for (unsigned copy = 1, round = 0; round < 3 && at + 4000 < end; round++, copy = !copy) {
        if (plan_chance(&m->random, 25))
            add_step(m, copy, at += between(m, 0, 1500), PLAN_MIRROR_PAUSE);
        if (plan_chance(&m->random, 30))
            add_step(m, copy, at += between(m, 0, 500), PLAN_MIRROR_DRILL);
        if (!plan_chance(&m->random, round ? 50 : 90))
            return;
        at = between(m, at + 2000, at + 2000 + (end - at - 2000) / 2);
        enum plan_mirror_step step = steps[between(m, 0, choices - 1)];
        if (step == PLAN_MIRROR_FORCE && plan_chance(&m->random, 70))
            add_disaster(m, !copy, at);
        if (step != PLAN_MIRROR_REVERSE)
            add_step(m, copy, at, step);
        if (step == PLAN_MIRROR_SWITCH)
            continue;
        if (step != PLAN_MIRROR_REVERSE && !plan_chance(&m->random, 75))
            return;
        at += step == PLAN_MIRROR_REVERSE ? 0 : between(m, 0, (end - at) / 2);
        if (step == PLAN_MIRROR_REVERSE || plan_chance(&m->random, 75))
            add_reversal(m, copy, at);
        else
            add_step(m, !copy, at, PLAN_MIRROR_FAILBACK);
    }
}

void plan_make_mirror_events(struct plan *p, const struct plan_filter *f)
{
    plan_make_events(p, f);
    struct plan_maker m = {.p = p, .capacity = p->events_count, .random = plan_random_make(p->seed, "sites")};
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        m.kinds[k] = !f->only || f->kinds[k] || k >= PLAN_MIRROR;
    add_standby_events(&m, f);
    add_steps(&m);
    add_link_faults(&m);
    add_trims(&m);
    plan_put_in_order(p);
}
