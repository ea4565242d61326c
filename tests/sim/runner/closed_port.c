// SPDX-License-Identifier: Apache-2.0
// A firewall closes one port between a node and the others, and the check that the quorum gets round it.
//
// port-is-avoided: if a closed controller port is the only trouble of a quorum of three or more, another node
// is soon the active controller, and no broker that can send heartbeats is fenced.
#include "tests/sim/runner/runner.h"

#define NAME "port-is-avoided"
#define ELECTION_MS 1000   // where the plan leaves it to the default
#define PATIENCE_MS 7000   // for a node that has never connected, and for a hand-over that fails
#define ELECTIONS 4        // election timeouts on top of that
#define AFTERMATH_MS 10000 // of an earlier fault

static uint16_t port_of(const struct plan_event *e)
{
    return e->a & PLAN_PORT_OF_BROKER ? SIM_BROKER_PORT : SIM_CONTROLLER_PORT;
}

static bool is_passing(enum plan_kind k)
{
    return (k >= PLAN_PAUSE && k <= PLAN_CLOSE_PORT) || k == PLAN_LEADER_MOVE;
}

static bool is_only_trouble(struct run *r, const struct plan_event *e)
{
    const struct plan *p = r->sim.plan;
    for (size_t i = 0; i < p->events_count; i++) {
        const struct plan_event *other = &p->events[i];
        bool matters = plan_kind_is_fault(other->kind) ||
                       (other->kind >= PLAN_LEADER_MOVE && other->kind <= PLAN_VOTER_REMOVE);
        bool has_end = other->for_ms != 0 || other->kind == PLAN_RESET || other->kind == PLAN_LEADER_MOVE;
        bool is_over =
            is_passing(other->kind) && has_end && other->at_ms + other->for_ms + AFTERMATH_MS <= e->at_ms;
        if (other != e && matters && other->at_ms <= run_now_ms(r) && !is_over)
            return false;
    }
    return true;
}

static void check(struct run *r, void *data, uint64_t index)
{
    const struct plan_event *e = data;
    if (r->faults_over || !is_only_trouble(r, e))
        return;
    struct sim_node *victim = sim_cluster_node(r->sim.cluster, (unsigned)index);
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (!active || active == victim)
        sim_fail(&r->sim, NAME, "the controller port is closed at node %d, and %s is the active controller",
                 victim->id, active ? "it" : "no node");
    const struct image *image = sim_node_image(active);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (b->fenced && !(b->id == victim->id && e->a & PLAN_PORT_OUTBOUND))
            sim_fail(&r->sim, NAME, "the controller port is closed at node %d, and broker %d is fenced",
                     victim->id, b->id);
    sim_trace(&r->sim, NAME, "node %d leads in spite of event %u", active->id, e->id);
}

void run_set_port(struct run *r, const struct plan_event *e, struct sim_node *n, bool closed)
{
    enum world_port_rule rule = !closed ? WORLD_PORT_OPEN : e->b ? WORLD_PORT_REFUSES : WORLD_PORT_DROPS;
    bool outbound = e->a & PLAN_PORT_OUTBOUND;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct world_host *other = sim_cluster_node(r->sim.cluster, i)->host;
        if (other != n->host)
            world_set_port(r->sim.world, outbound ? n->host : other, outbound ? other : n->host, port_of(e),
                           rule);
    }
    const struct plan *p = r->sim.plan;
    uint64_t due_ms = PATIENCE_MS + ELECTIONS * (uint64_t)(p->election_ms ? p->election_ms : ELECTION_MS);
    if (closed && port_of(e) == SIM_CONTROLLER_PORT && p->controllers >= 3 &&
        (e->for_ms == 0 || e->for_ms > due_ms))
        run_after(r, due_ms, check, (void *)(uintptr_t)e, n->index);
}
