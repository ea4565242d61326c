// SPDX-License-Identifier: Apache-2.0
// Holds the faults of a plan that keeps the promises to what docs/reference/data-loss.md says is survived.
//
// Power cuts and failed calls cost nothing where every topic syncs. Otherwise only one broker at a time may
// lose data, and only while each of its partitions has another whole replica. It is the *victim* until its
// faults are over and it is in sync again.
#include "tests/sim/check/growth.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

static bool takes_unsynced(const struct plan_event *e)
{
    return e->kind == PLAN_POWER || (e->kind == PLAN_CRASH_AT_CALL && e->b != 0) ||
           e->kind == PLAN_WRITE_ERROR || e->kind == PLAN_SYNC_ERROR;
}

static bool takes_files(const struct plan_event *e)
{
    return e->kind == PLAN_WIPE || e->kind == PLAN_RESTORE_OLD || e->kind == PLAN_READ_ROT ||
           e->kind == PLAN_DAMAGE;
}

// These take the broker's standing as an eligible replica.
static bool takes_registration(const struct plan_event *e)
{
    return e->kind == PLAN_UNREGISTER || e->kind == PLAN_CLONE;
}

static bool has_known_replicas(struct run *r, const struct ledger_partition *p)
{
    return !sim_topic_is_restored(p->topic) &&
           !replica_set_awaits_kept_logs(sim_committed(&r->sim), p->topic_id);
}

static bool has_recovered(struct run *r, struct sim_node *n)
{
    const struct run_node *x = run_node_of(r, n);
    const struct image_broker *b = image_broker(sim_committed(&r->sim), n->id);
    if (!n->running || n->stopping || !image_broker_active(b) || x->faults[RUN_WRITES_FAIL] ||
        x->faults[RUN_SYNCS_FAIL] || x->power_cut_in == n->life || sim_node_dirs_offline(n) > 0 ||
        run_damage_needs_disk(r, NULL))
        return false;
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(sim_committed(&r->sim), p->topic_id, p->partition);
        if (ip && partition_has_replica(ip, n->id) && has_known_replicas(r, p) &&
            !replica_set_must_hold(&p->replicas, n->id))
            return false;
    }
    return true;
}

static bool others_are_whole(struct run *r, const struct sim_node *n)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(sim_committed(&r->sim), p->topic_id, p->partition);
        bool has_another = !ip || !partition_has_replica(ip, n->id) || !has_known_replicas(r, p);
        for (int32_t k = 0; !has_another && k < ip->replicas_count; k++) {
            broker_id id = partition_replicas(ip)[k];
            has_another = id != n->id && replica_set_must_hold(&p->replicas, id);
        }
        // Fewer replicas acknowledge a record that only one of them has, so the manual promises them nothing.
        bool is_few = r->sim.plan->grows && ip && partition_has_replica(ip, n->id) && !growth_is_full(ip);
        if (!has_another || is_few)
            return false;
    }
    return true;
}

bool run_promises_allow(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    const struct plan *p = r->sim.plan;
    bool is_replicated = plan_is_replicated(p);
    bool takes_data = takes_files(e) || (takes_unsynced(e) && !plan_syncs_every_topic(p)) ||
                      (takes_registration(e) && is_replicated);
    if (!p->keeps_promises || !(n->roles & SIM_BROKER) || !takes_data)
        return true;
    if (!is_replicated || (r->victim && r->victim != n && !has_recovered(r, r->victim)) ||
        !others_are_whole(r, n))
        return false;
    r->victim = n;
    return true;
}
