// SPDX-License-Identifier: Apache-2.0
// synced-cluster-serves: after any number of power cuts, a synced partition does without a minority of its
// replicas.
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

static bool is_away(struct run *r, struct sim_node *n)
{
    return run_node_of(r, n)->down_to_end;
}

static bool has_quorum(struct run *r)
{
    unsigned away = 0;
    for (unsigned i = 0; i < r->sim.plan->controllers; i++)
        away += is_away(r, sim_cluster_node(r->sim.cluster, i));
    return 2 * away < r->sim.plan->controllers;
}

// Fewer than min.insync.replicas may be the only ones that have a committed record.
static bool can_do_without(struct run *r, const struct ledger_partition *p, const struct image_partition *ip)
{
    int32_t away = 0;
    int32_t min_isr = INT32_MAX;
    for (int32_t i = 0; i < ip->replicas_count; i++) {
        struct sim_node *n = sim_broker(&r->sim, partition_replicas(ip)[i]);
        const struct partition *replica = sim_node_replica(n, p->topic_id, p->partition);
        away += is_away(r, n);
        min_isr = replica ? replica->rules->min_isr : min_isr;
    }
    return 2 * away < ip->replicas_count && away < min_isr;
}

// Without the ELR, nothing records that a replica outside the ISR has every committed record.
static bool needs_elr(struct run *r, const struct image_partition *ip)
{
    for (int32_t i = 0; i < ip->isr_count; i++)
        if (!is_away(r, sim_broker(&r->sim, partition_isr(ip)[i])))
            return false;
    return !r->sim.plan->elr && ip->isr_count > 0 && sim_excused(&r->sim, EXCUSE_ELR_OFF);
}

const char *run_outage_open(struct run *r)
{
    static char text[96];
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; has_quorum(r) && i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(sim_committed(&r->sim), p->topic_id, p->partition);
        if (!ip || !run_truth_can_prove(r, p) || !can_do_without(r, p, ip) || sim_leader_of(&r->sim, p) ||
            needs_elr(r, ip))
            continue;
        (void)snprintf(text, sizeof text, "%s-%d has no leader", p->topic, p->partition);
        return text;
    }
    return NULL;
}
