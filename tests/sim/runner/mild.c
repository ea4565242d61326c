// SPDX-License-Identifier: Apache-2.0
// What a plan with `mild-ms` demands: its faults are trifles, and the cluster gives up nothing for them.
//
//     isrs-stay-whole        a running broker leaves an ISR only after a pause that is more than a stall,
//                            and no ISR lacks one for longer than `mild-ms`
//     nothing-is-critical    `health` answers within its patience, and lists no critical problem
//     leaders-stay           with `keeps-leaders`, no broker is demoted, and a running leader gives way
//                            only to the preferred replica
#include "core/metadata/demotion.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define REMOVAL_US 1500000 // after a pause, in which a removal that it has caused can still show

void run_mild_note(struct run *r, const struct sim_note *n)
{
    if (n->kind != NOTE_FAULT || !plan_kind_is_fault(n->event->kind))
        return;
    r->mild.has_begun = true;
    if (n->event->kind == PLAN_PAUSE && n->event->for_ms > PLAN_STALL_MS)
        run_node_of(r, n->node)->pause_ends_us = world_now(r->sim.world) + (n->event->for_ms * 1000);
}

static bool is_running(struct run *r, broker_id id)
{
    const struct sim_node *n = sim_broker(&r->sim, id);
    return n->running && !n->stopping;
}

static void check_isr(struct run *r, struct ledger_partition *p, const struct image_partition *ip)
{
    mono_us now = world_now(r->sim.world);
    uint64_t lacking = 0;
    for (int32_t i = 0; i < ip->replicas_count; i++) {
        broker_id id = partition_replicas(ip)[i];
        if (partition_in_isr(ip, id))
            continue;
        lacking |= 1ULL << id;
        if (!r->mild.has_begun || !is_running(r, id))
            p->mild.whole_us = now;
        else if (!(p->mild.lacking >> id & 1) &&
                 now > run_node_of(r, sim_broker(&r->sim, id))->pause_ends_us + REMOVAL_US)
            sim_fail(&r->sim, "isrs-stay-whole", "broker %d has left the ISR of %s-%d without having paused",
                     id, p->topic, p->partition);
        else if (now > p->mild.whole_us + (r->sim.plan->mild_ms * 1000ULL))
            sim_fail(&r->sim, "isrs-stay-whole", "the ISR of %s-%d has lacked broker %d for over %u ms",
                     p->topic, p->partition, id, r->sim.plan->mild_ms);
    }
    p->mild.lacking = lacking;
    if (!lacking)
        p->mild.whole_us = now;
}

static void check_leader(struct run *r, struct ledger_partition *p, const struct image_partition *ip)
{
    broker_id former = p->mild.leader;
    p->mild.leader = ip->leader;
    if (!r->mild.has_begun || !r->sim.plan->keeps_leaders || former <= 0)
        return;
    if (ip->leader != former && ip->leader != partition_replicas(ip)[0] && is_running(r, former))
        sim_fail(&r->sim, "leaders-stay", "broker %d has lost the leadership of %s-%d", former, p->topic,
                 p->partition);
}

static void check_demotions(struct run *r, const struct image *image)
{
    broker_id id;
    for (int32_t at = 0; r->sim.plan->keeps_leaders && demotion_next(image, &at, &id);)
        if (broker_is_demoted(image, id))
            sim_fail(&r->sim, "leaders-stay", "broker %d is demoted", id);
}

// The command waits for a node that stands still, and for an election.
static bool health_waits(struct run *r)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++)
        if (world_paused(sim_cluster_node(r->sim.cluster, i)->host))
            return true;
    return !sim_cluster_active(r->sim.cluster);
}

static void check_health(struct run *r)
{
    mono_us now = world_now(r->sim.world);
    if (r->mild.has_begun && health_waits(r) && now < r->mild.answered_us + RUN_HEALTH_PATIENCE_US)
        return;
    r->mild.answered_us = now;
    if (!r->mild.has_begun)
        return;
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    if (list.first && list.first->type->severity == SEVERITY_CRITICAL)
        sim_fail(&r->sim, "nothing-is-critical", "health lists %s: %s", list.first->type->code,
                 finding_message(list.first, &arena));
    arena_fini(&arena);
}

void run_mild_tick(struct run *r)
{
    if (!r->sim.plan->mild_ms || r->faults_over)
        return;
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    const struct image *image = sim_committed(&r->sim);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_partition *ip = image_partition(image, p->topic_id, p->partition);
        if (!ip)
            continue;
        check_leader(r, p, ip);
        check_isr(r, p, ip);
    }
    check_demotions(r, image);
    check_health(r);
}
