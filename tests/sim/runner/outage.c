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

static bool are_away(struct run *r, const broker_id *brokers, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (!is_away(r, sim_broker(&r->sim, brokers[i])))
            return false;
    return true;
}

// Whether the partition may wait for the only replicas that are known to have every committed record.
static bool is_excused(struct run *r, const struct ledger_partition *p, const struct image_partition *ip)
{
    char name[64];
    (void)snprintf(name, sizeof name, " log=%s-%d ", p->topic, p->partition);
    if (ip->isr_count + ip->elr_count == 0 || !are_away(r, partition_isr(ip), ip->isr_count) ||
        !are_away(r, partition_elr(ip), ip->elr_count))
        return false;
    if (!r->sim.plan->elr)
        return !p->isr_shrank_offline && sim_excused(&r->sim, EXCUSE_ELR_OFF);
    return strstr(r->recopied_logs, name) && sim_excused(&r->sim, EXCUSE_TRIM_TAKEN_BACK);
}

const char *run_outage_open(struct run *r)
{
    static char text[96];
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; has_quorum(r) && i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(sim_committed(&r->sim), p->topic_id, p->partition);
        if (!ip || !run_truth_can_prove(r, p) || !can_do_without(r, p, ip) || sim_leader_of(&r->sim, p) ||
            is_excused(r, p, ip))
            continue;
        (void)snprintf(text, sizeof text, "%s-%d has no leader", p->topic, p->partition);
        return text;
    }
    return NULL;
}
