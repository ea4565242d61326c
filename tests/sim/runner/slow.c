// SPDX-License-Identifier: Apache-2.0
// What a plan with `latency-ms` demands while a minority of its nodes stays faulty, and nobody repairs it.
//
// The cluster has GRACE_US after a node's first fault, and after a partition has become able to serve. Then:
//
//     latency-is-bounded       99 in 100 writes of the steady producer are acknowledged within `latency-ms`
//     roles-are-steady         no partition's leader or ISR changes more than CHANGES_MAX times, and twice
//                              for each short pause
//     isr-keeps-its-promise    each ISR has two members, and the broker that is alone in its rack
//     health-names-the-fault   `health` names a node whose fault is not mild. It never blames one that has
//                              had none
#include "core/metadata/demotion.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/runner/runner.h"

#define GRACE_US 30000000
#define AFTER_TIMEOUT_MS 2000 // for a client to find the new leaders, and for its longest backoff
#define RELAPSE_MS 10000 // nobody can know that a fault will come back, so it may cost that much once more
#define DEMANDED_MS_MIN 100000 // of all partitions together, in which a write must have been made
#define CHANGES_MAX 4          // a broker returns, leads again and relapses

static bool is_short_pause(const struct plan_event *e)
{
    return e->kind == PLAN_PAUSE && e->for_ms > 0 && e->for_ms <= PLAN_SHORT_PAUSE_MS;
}

// A follower leaves the ISR in a pause that is more than a stall, and joins again. Mild faults have no grace,
// so the hand-over of a first demotion counts too, which is two changes.
static int32_t changes_allowed(const struct plan *plan)
{
    int32_t changes = CHANGES_MAX + (plan->mild_ms ? 2 : 0);
    for (const struct plan_event *e = plan->events; e < plan->events + plan->events_count; e++)
        changes += is_short_pause(e) && e->for_ms > PLAN_STALL_MS ? 2 : 0;
    return changes;
}

// No other node can end a client's wait for one that is frozen, or cut off from it.
static mono_us wait_for_mute_node_us(const struct run *r)
{
    const struct plan *plan = r->sim.plan;
    mono_us longest = 0;
    for (const struct plan_event *e = plan->events; e < plan->events + plan->events_count; e++) {
        bool is_mute = e->kind == PLAN_CUT || (e->kind == PLAN_PAUSE && !is_short_pause(e));
        for (int k = 0; is_mute && k < (int)plan->clients_count; k++)
            longest = run_client_timeout_us(r, k) > longest ? run_client_timeout_us(r, k) : longest;
    }
    return longest;
}

bool run_slow_is_in_grace(struct run *r)
{
    return r->slow.struck && world_now(r->sim.world) < r->slow.struck_us + GRACE_US;
}

bool run_slow_is_due(struct run *r, const struct ledger_partition *p)
{
    mono_us now = world_now(r->sim.world);
    if (r->sim.plan->mild_ms) // such faults need no grace, and come too often for one
        return p && r->mild.has_begun && !r->faults_over;
    return p && p->able_us && now >= p->able_us + GRACE_US &&
           now >= r->slow.struck_us + GRACE_US + wait_for_mute_node_us(r);
}

static void note_faulty(struct run *r, uint64_t nodes)
{
    if (nodes & ~r->slow.struck)
        r->slow.struck_us = world_now(r->sim.world);
    r->slow.struck |= nodes;
}

// Lost packets delay only some writes, which may be too few for the second step of a demotion.
static bool has_lossy_broker_in_first_step(struct run *r)
{
    for (const struct plan_event *e = r->sim.plan->events;
         e < r->sim.plan->events + r->sim.plan->events_count; e++)
        if (e->kind == PLAN_LINK_LOSS &&
            demotion_of(sim_committed(&r->sim), e->node + 1).state == DEMOTION_REJOINED)
            return true;
    return false;
}

// Whether the write ended soon after a connection to a hung node had timed out.
static bool has_met_a_hung_node(const struct run *r, const struct sim_note *n, uint64_t ms)
{
    return n->made_ms + ms <= (r->sim.hung_timeout_us / 1000) + AFTER_TIMEOUT_MS;
}

void run_slow_note(struct run *r, const struct sim_note *n)
{
    if (n->kind == NOTE_FAULT && n->event->kind == PLAN_PAUSE) // it may be over before the next tick
        note_faulty(r, 1ULL << n->node->index);
    if (n->admin && n->admin->kind == ADMIN_DEMOTE) {
        r->slow.struck_us = world_now(r->sim.world);
        // A faulty broker whose demotion is ended relapses once it has caught up with a partition.
        r->slow.has_paused |= n->admin->remove && (r->service.faulty >> (n->admin->broker - 1) & 1);
        r->slow.still_demoted = n->admin->remove && n->error != 0 ? n->admin->broker : 0;
    }
    if (n->kind == NOTE_WRITE_MADE) {
        *n->is_due =
            r->sim.plan->latency_ms &&
            run_slow_is_due(r, sim_ledger_find(sim_checks_ledger(r->sim.checks), n->topic_id, n->partition));
        r->slow.due += *n->is_due;
    }
    if (n->kind != NOTE_PRODUCE_ANSWER || !n->is_due || !*n->is_due)
        return;
    uint64_t ms = (world_now(r->sim.world) / 1000) - n->made_ms;
    bool is_prompt = n->error == 0 && ms <= r->sim.plan->latency_ms;
    if (!is_prompt && r->slow.has_paused && r->slow.relapse_ms == 0)
        r->slow.relapse_ms = n->made_ms;
    if (is_prompt ||
        (n->made_ms + ms < r->slow.relapse_ms + RELAPSE_MS && sim_excused(&r->sim, EXCUSE_RELAPSE)) ||
        (n->error == 0 && has_lossy_broker_in_first_step(r) && sim_excused(&r->sim, EXCUSE_SMALL_SHARE)) ||
        (has_met_a_hung_node(r, n, ms) && sim_excused(&r->sim, EXCUSE_HUNG_LISTENER)))
        r->slow.prompt++;
    else
        sim_trace(&r->sim, "late", "%s-%d after %llu ms", n->topic, n->partition, (unsigned long long)ms);
}

void run_slow_check_latency(struct run *r)
{
    uint64_t late = r->slow.due - r->slow.prompt;
    if (r->sim.plan->latency_ms && r->slow.due == 0 && r->slow.demanded_ms > DEMANDED_MS_MIN)
        sim_fail(&r->sim, "latency-is-bounded", "service was due, and no steady producer has written");
    // The answers that a relapse still holds up are judged when they come.
    bool may_relapse =
        !r->faults_over && r->slow.has_paused &&
        (r->slow.relapse_ms == 0 || world_now(r->sim.world) / 1000 < r->slow.relapse_ms + RELAPSE_MS);
    if (late * 100 > r->slow.due && !may_relapse)
        sim_fail(&r->sim, "latency-is-bounded", "%llu of %llu writes took over %u ms while service was due",
                 (unsigned long long)late, (unsigned long long)r->slow.due, r->sim.plan->latency_ms);
}

static void check_roles(struct run *r, struct ledger_partition *p)
{
    const struct image_partition *ip = image_partition(sim_committed(&r->sim), p->topic_id, p->partition);
    if (!ip || !run_slow_is_due(r, p)) {
        p->due_epoch = ip ? ip->partition_epoch : 0;
        return;
    }
    if (ip->partition_epoch - p->due_epoch > changes_allowed(r->sim.plan))
        sim_fail(&r->sim, "roles-are-steady",
                 "the leader or ISR of %s-%d has changed %d times while service was due", p->topic,
                 p->partition, ip->partition_epoch - p->due_epoch);
    broker_id lone = (broker_id)r->sim.plan->lone_broker;
    bool lacks_rack = lone > 0 && partition_has_replica(ip, lone) && !partition_in_isr(ip, lone) &&
                      !(r->service.faulty >> (lone - 1) & 1);
    if (ip->isr_count < 2 || lacks_rack)
        sim_fail(&r->sim, "isr-keeps-its-promise", "the ISR of %s-%d lacks a second %s", p->topic,
                 p->partition, lacks_rack ? "rack" : "member");
}

// Other problems have the node that reports them as their subject.
static bool blames_its_subject(const struct finding *f)
{
    switch (f->type - problem_types) {
    case PROBLEM_SLOW_BROKER:
    case PROBLEM_BROKER_DOWN:
    case PROBLEM_BROKER_UNREACHABLE:
    case PROBLEM_VOTER_BEHIND:
    case PROBLEM_LOG_DIR_OFFLINE:
        return f->subject.node > 0;
    default:
        return false;
    }
}

static void check_health(struct run *r, bool is_due)
{
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    uint64_t named = 0;
    for (const struct finding *f = list.first; f; f = f->next) {
        if (f->type == &problem_types[PROBLEM_BROKER_DEMOTED])
            named |= r->slow.struck & 1ULL << (f->subject.node - 1);
        if (f->type == &problem_types[PROBLEM_WRITES_STALLED] && is_due && !r->slow.has_paused &&
            r->slow.prompt > 100 && r->slow.prompt == r->slow.due)
            sim_fail(&r->sim, "health-names-the-fault", "all writes are quick, and health says: %s",
                     finding_message(f, &arena));
        named |= blames_its_subject(f) ? 1ULL << (f->subject.node - 1) : 0;
        if (named & ~r->slow.struck)
            sim_fail(&r->sim, "health-names-the-fault", "n%d has had no fault, and health lists %s: %s",
                     f->subject.node - 1, f->type->code, finding_message(f, &arena));
    }
    arena_fini(&arena);
    uint64_t unnamed = r->service.faulty & ~named;
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    bool is_electing = !active || !quorum_is_active(sim_node_quorum(active)); // the command waits for that
    if (is_due && unnamed && !is_electing && !r->sim.plan->mild_ms)
        sim_fail(&r->sim, "health-names-the-fault", "n%d has a fault, and health does not name it",
                 __builtin_ctzll(unnamed));
}

void run_slow_tick(struct run *r)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    // The lasting faults end just before the recovery begins.
    if (!r->sim.plan->latency_ms || run_now_ms(r) >= r->sim.plan->faults_ms || sim_ledger_count(l) == 0)
        return;
    if (r->slow.still_demoted) // the operator has seen the command fail
        sim_load_demote(r->sim.load, r->slow.still_demoted, true);
    note_faulty(r, r->service.faulty);
    r->slow.has_paused |= r->slow.struck && !r->service.faulty && !r->sim.plan->mild_ms;
    bool is_due = true;
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        check_roles(r, sim_ledger_at(l, i));
        is_due &= run_slow_is_due(r, sim_ledger_at(l, i));
    }
    if (r->slow.struck) // before, a broker may still be starting
        check_health(r, is_due);
}
