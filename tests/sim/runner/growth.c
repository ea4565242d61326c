// SPDX-License-Identifier: Apache-2.0
// The operator of a cluster that grows and shrinks: it starts new brokers, and takes others away for good.
//
// A broker leaves in the steps that the manual gives: it is drained until it holds nothing, stopped, and
// unregistered. Brokers leave one at a time. A fault may interrupt any step, which is then taken again.
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/moves/drain.h"
#include "tests/sim/check/growth.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/pending_moves.h"
#include "tests/sim/runner/runner.h"

#define ASK_MS 1000 // between two requests

void run_growth_prepare(struct run *r)
{
    const struct plan *p = r->sim.plan;
    for (const struct plan_event *e = p->events; e && e < p->events + p->events_count; e++)
        if (e->kind == PLAN_JOIN)
            sim_cluster_node(r->sim.cluster, (unsigned)e->node)->wanted = false;
}

void run_growth_event(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (e->kind == PLAN_LEAVE) {
        run_node_of(r, n)->leave = e;
        return;
    }
    n->wanted = true;
    run_restart_after(r, n, 0);
}

static void ask(struct run *r, const struct sim_node *n, enum plan_kind kind, bool undrains)
{
    uint64_t now = run_now_ms(r);
    if (now < r->growth_asked_ms + ASK_MS || sim_load_retires_broker(r->sim.load))
        return;
    r->growth_asked_ms = now;
    sim_trace(&r->sim, "growth", "%s n%u", undrains ? "undrain" : plan_kind_word(kind), n->index);
    sim_load_operate(
        r->sim.load,
        &(struct plan_event){.at_ms = now, .kind = kind, .node = (int)n->index, .other = -1, .a = undrains});
}

static bool another_stays(struct run *r, const struct sim_node *n)
{
    const struct image *image = sim_committed(&r->sim);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (b->id != n->id && !drain__marked(image, b->id))
            return true;
    return false;
}

static struct sim_node *next_to_leave(struct run *r)
{
    const struct image *image = sim_committed(&r->sim);
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        const struct plan_event *leave = run_node_of(r, n)->leave;
        if (leave && n->wanted && image_broker(image, n->id) && another_stays(r, n) &&
            (leave->a == 0 || !growth_lacking(&r->sim)))
            return n;
    }
    return NULL;
}

static void take_away(struct run *r, struct sim_node *n)
{
    const struct image *image = sim_committed(&r->sim);
    if (n->wanted &&
        !(drain__marked(image, n->id) && image_set_count(image, IMAGE_SET_REPLICA, n->id) == 0)) {
        if (!move_plan_runs(image) || !drain__marked(image, n->id))
            ask(r, n, PLAN_DRAIN, false);
        return;
    }
    n->wanted = false;
    if (n->booted) {
        sim_node_stop(n);
    } else if (image_broker(image, n->id)) {
        ask(r, n, PLAN_UNREGISTER, false);
    } else {
        run_node_of(r, n)->leave = NULL;
        r->leaving = NULL;
    }
}

// Two things that the operator has done hold growth back on purpose. The cancellation of a plan pauses the
// autopilot, and a broker whose last replica was moved away gets no other. `kraft-admin autopilot` names the
// command that ends each.
static void release_autopilot(struct run *r)
{
    const struct image *image = sim_committed(&r->sim);
    if (autopilot_paused(image))
        sim_load_alter_autopilot(r->sim.load, AUTOPILOT_RESUME);
    for (unsigned i = 0; !r->leaving && i < plan_nodes(r->sim.plan); i++) {
        const struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        if (n->wanted && broker_was_emptied(image, n->id))
            ask(r, n, PLAN_DRAIN, true);
    }
}

void run_growth_tick(struct run *r)
{
    if (!r->sim.plan->grows)
        return;
    if (r->faults_over)
        release_autopilot(r);
    r->leaving = r->leaving ? r->leaving : next_to_leave(r);
    if (r->leaving)
        take_away(r, r->leaving);
}

const char *run_growth_open(struct run *r)
{
    if (!r->sim.plan->grows)
        return NULL;
    if (r->leaving || next_to_leave(r))
        return "a broker has not left yet";
    return growth_lacking(&r->sim);
}
