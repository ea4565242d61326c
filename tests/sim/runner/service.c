// SPDX-License-Identifier: Apache-2.0
// service-is-due: a client gets on, once the faults have let its partitions serve for RUN_DUE_US.
//
// A partition can serve while a majority of the voters and min.insync.replicas of its replicas have no fault
// (faulty_nodes.c), and one of those replicas has every committed record. They must be the same nodes all
// that time. It does not matter who leads, who is fenced or demoted, or what `health` lists.
#include <stdlib.h>
#include "core/metadata/min_isr.h"
#include "core/server/server_priv.h"
#include "raft/quorum.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/share.h"
#include "tests/sim/world/world_priv.h"

#define RECOVERY_WAIT_US 30000000 // kraft.election.recovery.wait.ms

static mono_us later(mono_us a, mono_us b)
{
    return a > b ? a : b;
}

// Since when `count` of these nodes have had no fault.
static mono_us sound_since(struct run *r, uint64_t nodes, int count)
{
    mono_us since = world_now(r->sim.world);
    for (unsigned i = 0; nodes >> i; i++) {
        int sound = 0;
        for (unsigned k = 0; nodes >> k; k++)
            sound += (nodes >> k & 1) && r->nodes[k].faulty_us <= r->nodes[i].faulty_us;
        if (sound >= count && r->nodes[i].faulty_us < since)
            since = r->nodes[i].faulty_us;
    }
    return since;
}

// A change of the voters may be half done, so each node's idea of them needs its majority.
static void look_at_quorum(struct run *r)
{
    static struct quorum_description d;
    mono_us since = 0;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        const struct quorum *q = sim_node_quorum(sim_cluster_node(r->sim.cluster, i));
        uint64_t voters = 0;
        if (q)
            quorum_describe(q, &d);
        for (uint32_t k = 0; q && k < d.members_count; k++)
            if (d.members[k].is_voter && sim_broker(&r->sim, d.members[k].voter.id))
                voters |= 1ULL << (d.members[k].voter.id - 1);
        if (voters)
            since = later(since, sound_since(r, voters, (__builtin_popcountll(voters) / 2) + 1));
    }
    const struct sim_node *holder = run_recovery_only_holder(r);
    if (since != 0 && holder)
        since = later(since, run_node_of(r, holder)->faulty_us);
    if (since == 0 || run_recovery_is_open(r) || r->promises_lost)
        since = world_now(r->sim.world);
    r->service.quorum_us = later(r->service.quorum_us, since);
}

static int32_t min_isr_of(struct run *r, const struct ledger_partition *p, const struct image_partition *ip)
{
    int32_t most = 0;
    for (int32_t i = 0; i < ip->replicas_count; i++) {
        const struct partition *replica =
            sim_node_replica(sim_broker(&r->sim, partition_replicas(ip)[i]), p->topic_id, p->partition);
        int32_t asked = replica ? min_isr_asked(replica->rules->min_isr, ip->replicas_count) : 0;
        most = asked > most ? asked : most;
    }
    return min_isr_effective(most ? most : (int32_t)r->sim.plan->min_isr, ip->replicas_count, 0);
}

// Faults of its files or objects, and a mistake whose repair the operator has put off.
static bool has_fault(struct run *r, const struct ledger_partition *p)
{
    if (ledger_has_rotted(p) || (!plan_is_replicated(r->sim.plan) &&
                                 run_has_lost_its_only_disk(r, slice_str(p->topic), p->partition)))
        return true;
    bool lacks_objects = r->sim.store && !r->faults_over && !sim_topic_is_internal(p->topic) &&
                         (r->sim.counts[PLAN_STORE_LOSS] > 0 || sim_store_has_fault(r->sim.store));
    return lacks_objects || run_now_ms(r) < r->distracted_ms;
}

// Where no replica is sure to be whole, the logs of all must be compared.
static mono_us replicas_since(struct run *r, const struct ledger_partition *p,
                              const struct image_partition *ip)
{
    uint64_t all = 0, whole = 0;
    for (int32_t i = 0; i < ip->replicas_count; i++) {
        broker_id id = partition_replicas(ip)[i];
        all |= 1ULL << (id - 1);
        if (replica_set_must_hold(&p->replicas, id) &&
            !run_damage_has_hit_batches(r, sim_broker(&r->sim, id), p))
            whole |= 1ULL << (id - 1);
    }
    // Such a plan takes no data from a sound node, and each commit has reached min.insync.replicas.
    if (r->sim.plan->latency_ms && 2 * min_isr_of(r, p, ip) > ip->replicas_count)
        whole = all;
    return later(sound_since(r, all, min_isr_of(r, p, ip)),
                 whole ? sound_since(r, whole, 1) : sound_since(r, all, ip->replicas_count));
}

// The controller's wait begins when it finds the partition without a leader.
static bool awaits_second_log(struct run *r, const struct ledger_partition *p)
{
    uint64_t sound = (p->replicas.isr | p->replicas.elr) >> 1 & ~r->service.faulty;
    if (!r->sim.plan->syncs || p->replicas.leader >= 0 || __builtin_popcountll(sound) != 1)
        return false;
    const struct sim_node *n = sim_broker(&r->sim, __builtin_ctzll(sound) + 1);
    return n && (n->unpowered_until_ms > 0 || n->harmed_until_ms > 0) &&
           world_now(r->sim.world) < later(p->able_us, p->replicas.leaderless_at) + RECOVERY_WAIT_US;
}

static void look_at_partition(struct run *r, struct ledger_partition *p, const struct image_partition *ip,
                              int64_t passed_ms)
{
    mono_us now = world_now(r->sim.world);
    mono_us since = p->able_us == 0 || has_fault(r, p) ? now : replicas_since(r, p, ip);
    p->able_us = later(p->able_us, later(since, r->service.quorum_us));
    if (awaits_second_log(r, p))
        p->second_log_us = now;
    bool is_due = r->sim.plan->latency_ms ? run_slow_is_due(r, p) : now >= p->able_us + RUN_DUE_US;
    struct sim_tally *t = &(r->sim.site ? r->sim.peer : &r->sim)->tally;
    t->partition_ms += passed_ms;
    t->able_ms += p->able_us < now ? passed_ms : 0;
    t->demanded_ms += is_due ? passed_ms : 0;
    r->slow.demanded_ms += is_due && !r->faults_over ? passed_ms : 0;
}

void run_service_tick(struct run *r)
{
    if (r->sim.quiet)
        return;
    mono_us now = world_now(r->sim.world);
    r->service.faulty = run_faulty_nodes(r);
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++)
        if (r->service.faulty >> i & 1)
            r->nodes[i].faulty_us = now;
    look_at_quorum(r);
    const struct image *image = sim_committed(&r->sim);
    for (const struct image_topic *t = image_topic_next(image, NULL); t; t = image_topic_next(image, t))
        for (partition_id i = 0; i < topic_partition_count(t); i++)
            look_at_partition(r, sim_ledger_add(sim_checks_ledger(r->sim.checks), t, i),
                              topic_partition(t, i), (int64_t)(now - r->service.looked_us) / 1000);
    r->service.looked_us = now;
}

// Its address answers, so only the end of its session tells that the registered process is gone.
static bool has_replaced_process(struct run *r)
{
    const struct image *image = sim_committed(&r->sim);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;) {
        const struct sim_node *n = sim_broker(&r->sim, b->id);
        if (n && !b->fenced && n->server && n->server->lifecycle && !sim_node_is_registered(n, b))
            return true;
    }
    return false;
}

// A fault may be over before the next tick.
void run_service_note(struct run *r, const struct sim_note *n)
{
    r->service.is_repaired |= n->kind == NOTE_WELL;
    enum plan_kind k = n->kind == NOTE_FAULT ? n->event->kind : PLAN_KINDS_COUNT;
    if (!n->node || k == PLAN_NO_LOOKUPS)
        return;
    if (k == PLAN_LEADER_MOVE && has_replaced_process(r))
        r->service.renewed_us = world_now(r->sim.world);
    if (n->kind == NOTE_NODE_UP || n->kind == NOTE_NODE_DOWN || plan_kind_is_fault(k))
        run_node_of(r, n->node)->faulty_us = world_now(r->sim.world);
    if (k == PLAN_UNREGISTER || k == PLAN_CLONE || k == PLAN_RESTORE_OLD)
        run_node_of(r, n->node)->displaced = true;
}

// Of one partition, or with -1 of all. Without a topic of that name there is nothing to demand.
static mono_us topic_since(struct run *r, const char *name, partition_id only)
{
    const struct image_topic *t = image_topic_named(sim_committed(&r->sim), slice_str(name));
    mono_us now = world_now(r->sim.world), since = 0;
    for (partition_id i = 0; t && i < topic_partition_count(t); i++) {
        const struct ledger_partition *p = sim_ledger_find(sim_checks_ledger(r->sim.checks), topic_id(t), i);
        if (only < 0 || i == only)
            since = later(since, p && p->able_us ? p->able_us : now);
    }
    return since ? since : now;
}

// An internal topic that is still to be created may get any broker.
static mono_us coordinators_since(struct run *r)
{
    const struct plan *p = r->sim.plan;
    const char *const topics[] = {plan_has_group(p) || plan_has_transactions(p) ? SIM_OFFSETS_TOPIC : NULL,
                                  plan_has_transactions(p) ? SIM_TXN_STATE_TOPIC : NULL,
                                  plan_has_share_group(p) ? "__share_group_state" : NULL};
    uint64_t brokers = (1ULL << plan_nodes(p)) - (1ULL << (plan_nodes(p) - plan_brokers(p)));
    for (unsigned i = 0; p->grows && i < plan_nodes(p); i++) // it has not joined yet, or has left
        if (!sim_cluster_node(r->sim.cluster, i)->wanted &&
            !image_broker(sim_committed(&r->sim), (broker_id)i + 1))
            brokers &= ~(1ULL << i);
    int count = __builtin_popcountll(brokers);
    mono_us since = later(r->service.quorum_us, sound_since(r, brokers, (count / 2) + 1));
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        if (topics[i])
            since = later(since, image_topic_named(sim_committed(&r->sim), slice_str(topics[i]))
                                     ? topic_since(r, topics[i], -1)
                                     : sound_since(r, brokers, count));
    return plan_has_transactions(p) ? later(since, topic_since(r, PLAN_TXN_TOPIC_NAME, -1)) : since;
}

// What a mirror does to transactions, and a lost record to share groups.
static bool is_held_up(struct run *r, const struct sim_note *n)
{
    if (r->sim.mirror && (r->sim.mirror->failing_back || sim_is_copying(&r->sim)))
        return true;
    const struct image_topic *t = image_topic_named(sim_committed(&r->sim), SLICE_LIT(PLAN_TXN_TOPIC_NAME));
    if (!n->topic || !t || n->partition >= topic_partition_count(t))
        return false;
    return plan_has_share_group(r->sim.plan) && sim_share_state_is_lost(&r->sim, n->partition);
}

// Of a topic, or with NULL of all.
static mono_us awaited_second_log_until(struct run *r, const char *topic)
{
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    mono_us until = 0;
    for (size_t i = 0; i < sim_ledger_count(l); i++)
        if (!topic || strcmp(sim_ledger_at(l, i)->topic, topic) == 0)
            until = later(until, sim_ledger_at(l, i)->second_log_us);
    return until;
}

bool run_was_blocked(struct run *r, const struct sim_note *n, mono_us due)
{
    if (n->client < 0 || n->client >= PLAN_CLIENTS_MAX)
        return false;
    struct sim_span wait = r->sim.blocked_waits[n->client];
    return wait.from >= n->effort->since_us && world_now(r->sim.world) < due + (wait.to - wait.from) &&
           sim_excused(&r->sim, EXCUSE_BLOCKED_BROKER);
}

void run_service_waiting(struct run *r, const struct sim_note *n)
{
    mono_us now = world_now(r->sim.world), patience = RUN_DUE_US + run_client_timeout_us(r, n->client);
    if (now < n->effort->since_us + patience)
        return;
    struct node *was = world_enter_none(r->sim.world);
    bool needs_coordinators = !n->topic || strcmp(n->topic, PLAN_TXN_TOPIC_NAME) == 0;
    mono_us since = needs_coordinators ? coordinators_since(r) : topic_since(r, n->topic, n->partition);
    mono_us awaited = awaited_second_log_until(r, needs_coordinators ? NULL : n->topic);
    if (needs_coordinators && is_held_up(r, n))
        n->effort->since_us = now;
    else if (now >= since + patience && now < awaited + patience && sim_excused(&r->sim, EXCUSE_SECOND_LOG))
        n->effort->since_us = awaited;
    else if (now >= since + patience && now < r->service.renewed_us + patience &&
             sim_excused(&r->sim, EXCUSE_SESSION_RENEWED))
        n->effort->since_us = r->service.renewed_us;
    else if (now >= since + patience &&
             !run_was_blocked(r, n, later(since, n->effort->since_us) + patience) &&
             !(needs_coordinators && run_slow_is_in_grace(r) && sim_excused(&r->sim, EXCUSE_NOT_YET_DEMOTED)))
        sim_fail(
            &r->sim, "service-is-due",
            "client %d has tried for %llu ms to %s (%s-%d), which the faults have allowed for %llu ms; the "
            "faulty nodes are 0x%llx, by index",
            n->client, (unsigned long long)(now - n->effort->since_us) / 1000, n->text,
            n->topic ? n->topic : "no topic", n->topic ? n->partition : 0,
            (unsigned long long)(now - since) / 1000, (unsigned long long)r->service.faulty);
    world_leave(r->sim.world, was);
}
