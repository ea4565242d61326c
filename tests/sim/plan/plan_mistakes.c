// SPDX-License-Identifier: Apache-2.0
// Draws the mistakes of an operator, one after the other. A node that it stops stays down until health names
// it.
#include "tests/sim/plan/plan_priv.h"

#define FIRST_MS 3000
#define STEP_MS 1500 // between two commands

struct mistake {
    struct plan_maker *maker;
    uint64_t at_ms; // of the next step
    int node;       // a broker
};

static int broker_after(const struct mistake *x, uint32_t steps)
{
    const struct plan *p = x->maker->p;
    uint32_t first = plan_nodes(p) - plan_brokers(p);
    return (int)(first + (((uint32_t)x->node - first + steps) % plan_brokers(p)));
}

static void step(struct mistake *x, enum plan_kind kind, int node, uint64_t for_ms, int64_t a)
{
    plan_maker_add(x->maker,
                   &(struct plan_event){
                       .at_ms = x->at_ms, .for_ms = for_ms, .kind = kind, .node = node, .other = -1, .a = a});
    x->at_ms += plan_between(&x->maker->random, 1, STEP_MS);
}

static void stop_one(struct mistake *x)
{
    step(x, PLAN_STOP, x->node, 0, 0);
}

static void restart_one(struct mistake *x)
{
    step(x, PLAN_STOP, x->node, STEP_MS, 0);
}

static void stop_two(struct mistake *x)
{
    stop_one(x);
    step(x, PLAN_STOP, broker_after(x, 1), 0, 0);
}

// One broker is stopped for a new disk, and another gets it.
static void wipe_the_wrong_disk(struct mistake *x)
{
    x->node = (int)plan_nodes(x->maker->p) - 1;
    step(x, PLAN_STOP, broker_after(x, 1), 0, 0);
    if (!plan_is_controller(x->maker->p, x->node) && !plan_keeps_its_disks(x->maker->p))
        step(x, PLAN_WIPE, x->node, STEP_MS, 0);
}

// The broker that has been away returns after the others have gone, and is made the leader.
static void force_an_election(struct mistake *x)
{
    uint64_t away_ms = (uint64_t)STEP_MS * plan_brokers(x->maker->p), back_ms = x->at_ms + away_ms;
    step(x, PLAN_STOP, x->node, away_ms, 0);
    for (uint32_t i = 1; i < plan_brokers(x->maker->p); i++)
        if (!plan_is_controller(x->maker->p, broker_after(x, i)))
            step(x, PLAN_STOP, broker_after(x, i), 0, 0);
    x->at_ms = back_ms + (2ULL * STEP_MS);
    step(x, PLAN_ELECT, -1, 0, 1);
}

static void remove_a_healthy_voter(struct mistake *x)
{
    const struct plan *p = x->maker->p;
    if (p->dynamic)
        step(x, PLAN_VOTER_REMOVE, x->node % (int)p->controllers, 0, 0);
}

static const struct {
    enum plan_mistake setting;
    void (*then)(struct mistake *x); // may be NULL
} mistakes[] = {
    {PLAN_MISTAKE_OTHER, stop_two},           {PLAN_MISTAKE_OTHER, wipe_the_wrong_disk},
    {PLAN_MISTAKE_OTHER, force_an_election},  {PLAN_MISTAKE_OTHER, remove_a_healthy_voter},
    {PLAN_MISTAKE_PAUSE_AUTOPILOT, stop_one}, {PLAN_MISTAKE_PAUSE_CLEANUP, NULL},
    {PLAN_MISTAKE_MIN_ISR, stop_one},         {PLAN_MISTAKE_THROTTLE, restart_one},
};

void plan_make_mistakes(struct plan_maker *m)
{
    struct plan_random *r = &m->random;
    for (uint64_t at = FIRST_MS; at < m->p->faults_ms;) {
        size_t which = plan_between(r, 0, (sizeof mistakes / sizeof *mistakes) - 1);
        struct mistake x = {.maker = m, .at_ms = at + 1, .node = plan_maker_broker(m)};
        struct plan_event e = {.at_ms = at, .kind = PLAN_MISTAKE, .node = x.node, .other = -1};
        e.a = mistakes[which].setting;
        e.b = (int64_t)plan_between(r, 0, m->p->topics - 1);
        if (mistakes[which].then)
            mistakes[which].then(&x);
        // Some outlast the time for which a client may be stuck without a listed cause.
        e.for_ms = x.at_ms - at + (plan_chance(r, 25) ? 25000 : plan_scaled(r, 100, 8000));
        plan_maker_add(m, &e);
        at += e.for_ms + plan_between(r, 1000, 4000);
    }
}
