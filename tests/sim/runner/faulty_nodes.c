// SPDX-License-Identifier: Apache-2.0
// Which nodes have an injected fault. It asks the simulated machines, links and disks, and no node.
#include "tests/sim/runner/runner.h"
#include "tests/sim/world/world_priv.h"

static bool is_bad_link(struct world *w, struct world_host *from, struct world_host *to)
{
    const struct world_link *l = world_link(w, from, to);
    return l->cut || l->loss || l->us_max > PLAN_DISTANT_US ||
           world_port_rule(w, from, to, SIM_BROKER_PORT) != WORLD_PORT_OPEN ||
           world_port_rule(w, from, to, SIM_CONTROLLER_PORT) != WORLD_PORT_OPEN;
}

static bool is_narrow(const struct world_pipe *pipe)
{
    return pipe->rate > 0 && pipe->rate < PLAN_AMPLE_RATE;
}

static bool are_apart(struct world *w, struct world_host *a, struct world_host *b)
{
    return is_bad_link(w, a, b) || is_bad_link(w, b, a);
}

// What lasts until the operator has restarted the node, replaced its disk or made it a member again.
static bool awaits_repair(struct run *r, struct sim_node *n)
{
    const struct run_node *x = run_node_of(r, n);
    return !r->service.is_repaired && (x->rotten || x->lost || x->replace || x->joins || x->old ||
                                       x->displaced || n->superseded || n->index >= plan_nodes(r->sim.plan) ||
                                       vfs_faulty_failed(world_host_disk(n->host)) > x->failed_at_start);
}

// A running node must do without its name server.
static bool has_own_fault(struct run *r, struct sim_node *n)
{
    const struct run_node *x = run_node_of(r, n);
    const struct world_host *h = n->host;
    for (size_t i = 0; i < sizeof x->faults / sizeof *x->faults; i++)
        if (x->faults[i])
            return true;
    return !n->booted || n->stopping || h->paused || h->cpu_period_us || h->stuck || h->disk_us_max ||
           h->disk_rate || is_narrow(&h->in) || is_narrow(&h->out) || r->wrong_clock == n ||
           awaits_repair(r, n) || are_apart(r->sim.world, n->host, sim_load_operator_host(r->sim.load));
}

// Those with the most bad links among the nodes that are left: both ends of a single one.
static uint64_t worst_connected(struct run *r, uint64_t faulty)
{
    struct sim_cluster *c = r->sim.cluster;
    uint64_t worst = 0;
    unsigned most = 1;
    for (unsigned i = 0; i < sim_cluster_count(c); i++) {
        unsigned bad = 0;
        for (unsigned k = 0; k < sim_cluster_count(c); k++)
            bad += !((faulty >> i | faulty >> k) & 1) &&
                   are_apart(r->sim.world, sim_cluster_node(c, i)->host, sim_cluster_node(c, k)->host);
        if (bad < most)
            continue;
        worst = (bad > most ? 0 : worst) | 1ULL << i;
        most = bad;
    }
    return worst;
}

uint64_t run_faulty_nodes(struct run *r)
{
    uint64_t faulty = 0;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++)
        faulty |= (uint64_t)has_own_fault(r, sim_cluster_node(r->sim.cluster, i)) << i;
    for (uint64_t worst; (worst = worst_connected(r, faulty)) != 0;)
        faulty |= worst;
    return faulty;
}
