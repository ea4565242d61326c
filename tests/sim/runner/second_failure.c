// SPDX-License-Identifier: Apache-2.0
// little-lag-is-served: when a broker is killed beside a demoted one, only the partitions with a backlog
// wait.
//
// In a plan with `latency-ms`, a partition lacks little if its other replicas have no fault now, and are
// within LITTLE_RECORDS of its committed end. From then on, each write of a steady producer to it must be
// acknowledged within SERVED_MS.
#include "core/metadata/demotion.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define NAME "little-lag-is-served"
#define LITTLE_RECORDS 20
#define SERVED_MS 5000 // an election, the copy, and a few of the client's retries

static bool lacks_little(struct run *r, const struct ledger_partition *p, const struct sim_node *victim)
{
    const struct image *image = sim_committed(&r->sim);
    const struct image_partition *ip = image_partition(image, p->topic_id, p->partition);
    bool needs_demoted = false;
    for (int32_t i = 0; ip && i < ip->replicas_count; i++) {
        struct sim_node *n = sim_broker(&r->sim, partition_replicas(ip)[i]);
        if (n == victim)
            continue;
        const struct partition *replica = sim_node_replica(n, p->topic_id, p->partition);
        if (!replica || (r->service.faulty >> n->index & 1) ||
            replica->state.log_end + LITTLE_RECORDS < p->committed)
            return false;
        needs_demoted |= broker_is_demoted(image, n->id);
    }
    return needs_demoted;
}

static void note_kill(struct run *r, const struct sim_node *victim)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    r->service.faulty = run_faulty_nodes(r); // a link may have widened since the last tick
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        p->lacked_little_ms = lacks_little(r, p, victim) ? world_now(r->sim.world) / 1000 : 0;
        if (p->lacked_little_ms)
            sim_trace(&r->sim, NAME, "%s-%d lacks little", p->topic, p->partition);
    }
}

void run_second_failure_note(struct run *r, const struct sim_note *n)
{
    if (!r->sim.plan->latency_ms)
        return;
    if (n->kind == NOTE_FAULT && n->event->kind == PLAN_CRASH)
        note_kill(r, n->node);
    if (n->kind != NOTE_PRODUCE_ANSWER || !n->is_due)
        return;
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(r->sim.checks), n->topic_id, n->partition);
    if (!p || !p->lacked_little_ms || n->made_ms < p->lacked_little_ms)
        return;
    uint64_t ms = (world_now(r->sim.world) / 1000) - n->made_ms;
    if (n->error != 0 || ms > SERVED_MS)
        sim_fail(&r->sim, NAME,
                 "%s-%d lacked little when the broker was killed, and a write %s after %llu ms", n->topic,
                 n->partition, n->error ? "failed" : "was acknowledged", (unsigned long long)ms);
}
