// SPDX-License-Identifier: Apache-2.0
// Begins and ends the faults that narrow a link, a disk or a processor, or take the name server away.
#include "tests/sim/runner/runner.h"

// As kraft-server does all the time.
static void keep_names(void *server)
{
    server_each_peer_host(server, world_keep_name);
}

static void set_loss(struct run *r, struct sim_node *n, uint32_t percent)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct world_host *other = sim_cluster_node(r->sim.cluster, i)->host;
        if (other == n->host)
            continue;
        world_set_link_loss(r->sim.world, n->host, other, percent * 10000);
        world_set_link_loss(r->sim.world, other, n->host, percent * 10000);
    }
}

void run_set_capacity(struct run *r, const struct plan_event *e, struct sim_node *n, bool begins)
{
    uint32_t a = begins ? (uint32_t)e->a : 0, b = begins ? (uint32_t)e->b : 0;
    switch (e->kind) {
    case PLAN_LINK_RATE:
        world_host_set_link_rates(n->host, a, b);
        break;
    case PLAN_LINK_LOSS:
        set_loss(r, n, a);
        break;
    case PLAN_DISK_RATE:
        world_host_set_disk_rate(n->host, a);
        break;
    case PLAN_SLOW_CPU:
        world_host_set_cpu(n->host, a, a ? a + b : 0);
        break;
    default:
        if (begins && n->running && n->server)
            (void)world_call_bare(world_host_node(n->host), keep_names, n->server);
        world_host_fail_lookups(n->host, begins);
        break;
    }
}
