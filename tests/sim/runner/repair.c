// SPDX-License-Identifier: Apache-2.0
// Disks that are lost, by turns: when a voter may lose one, and what the operator does afterwards.
//
// A voter of a dynamic quorum that comes back on an empty disk is another voter: the old one is removed, the
// new one added. A controller that is no member gets no log, so after the faults every one is made a voter. A
// disk that is damaged for good gets replaced when the others have everything. A broker whose registration is
// missing (it was unregistered while it ran) is started again.
#include <stdlib.h>
#include "core/metadata/demotion.h"
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/pending_moves.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/runner/runner.h"

#define ASK_MS 3000     // between two requests of the operator for one node
#define OFFLINE_MS 3000 // with a directory offline before a broker is started again
#define OFFLINE_STARTS_MAX                                                                                   \
    5                     // such starts of a node after the faults: what still fails then is broken for good
#define LEADERLESS_MS 100 // with all nodes well, before the operator asks for an unclean election
#define UNREGISTERED_MS 4000 // without a registration before a broker is started again

static struct sim_node *node_of_member(struct run *r, const struct quorum_member *m)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        if (n->id == m->voter.id && (!r->sim.plan->dynamic || uuid_equal(n->dirs[0], m->voter.directory_id)))
            return n;
    }
    return NULL;
}

// Does every voter but `but` (NULL: every one) have all there is, in one term, and are they three or more?
bool run_voters_whole(struct run *r, const struct sim_node *but, const char **why_not)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    *why_not = active ? "a voter is being removed" : "no active controller";
    if (active == NULL || sim_load_removes_voter(r->sim.load))
        return false;
    struct quorum *q = sim_node_quorum(active);
    struct quorum_description *d = malloc(sizeof *d);
    MUST(d != NULL);
    quorum_describe(q, d);
    log_offset end = quorum_log_end(q);
    bool whole = quorum_high_watermark(q) == end;
    uint32_t voters = 0;
    *why_not = "something is not committed yet";
    for (uint32_t i = 0; i < d->members_count && whole; i++) {
        const struct quorum_member *m = &d->members[i];
        struct sim_node *n = node_of_member(r, m);
        voters += m->is_voter;
        if (n != NULL && n == but)
            continue;
        *why_not = "another voter does not have everything";
        struct quorum *theirs = n && n->server ? sim_node_quorum(n) : NULL;
        whole = m->is_voter && theirs && !theirs->state.lost && !run_node_of(r, n)->rots &&
                m->log_end_offset == end && quorum_log_end(theirs) == end &&
                quorum_term(theirs) == quorum_term(q);
    }
    free(d);
    if (whole && voters < 3) {
        *why_not = "fewer than three voters";
        return false;
    }
    return whole;
}

// What the active controller knows of a node: is the present disk a voter, is a disk of before?
struct membership {
    bool known;       // there is an active controller
    bool present_may; // the disk it has is a voter
    bool former;      // another disk under its id is a member
};

static struct membership membership_of(struct run *r, const struct sim_node *n)
{
    struct membership m = {false, false, false};
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (active == NULL)
        return m;
    struct quorum_description *d = malloc(sizeof *d);
    MUST(d != NULL);
    quorum_describe(sim_node_quorum(active), d);
    m.known = true;
    for (uint32_t i = 0; i < d->members_count; i++) {
        const struct quorum_member *x = &d->members[i];
        if (x->voter.id != n->id)
            continue;
        bool same = uuid_equal(x->voter.directory_id, n->dirs[0]);
        m.present_may |= same && x->is_voter;
        m.former |= !same;
    }
    free(d);
    return m;
}

void run_disk_lost(struct run *r, struct sim_node *n)
{
    if (!(n->roles & SIM_CONTROLLER) || !r->sim.plan->dynamic)
        return;
    struct membership m = membership_of(r, n);
    if (!m.known || m.present_may || m.former)
        run_node_of(r, n)->joins = true;
}

// The copy of a disk under another id keeps the node whose disk it was from registering: a directory id
// belongs to one broker. So in the end copies are switched off and unregistered.
void run_copies_go(struct run *r)
{
    for (unsigned i = plan_nodes(r->sim.plan); i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        n->wanted = false;
        if (n->booted)
            sim_node_crash(n, false);
        ++run_node_of(r, n)->restart;
    }
}

static bool is_registered(struct run *r, const struct sim_node *n)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    const struct image *image = active ? sim_node_image(active) : NULL;
    return image && image_broker(image, n->id);
}

static const char *open_copy(struct run *r)
{
    for (unsigned i = plan_nodes(r->sim.plan); i < sim_cluster_count(r->sim.cluster); i++)
        if (is_registered(r, sim_cluster_node(r->sim.cluster, i)))
            return "a node with a copy of another one's disk is still registered";
    return NULL;
}

static void ask(struct run *r, struct sim_node *n, enum plan_kind kind)
{
    struct run_node *x = run_node_of(r, n);
    uint64_t now = run_now_ms(r);
    if (x->asked_ms && now - x->asked_ms < ASK_MS)
        return;
    x->asked_ms = now;
    struct plan_event e = {.at_ms = now, .kind = kind, .node = (int)n->index, .other = -1};
    sim_trace(&r->sim, "repair", "%s n%u", plan_kind_word(kind), n->index);
    sim_load_operate(r->sim.load, &e);
}

static void rejoin(struct run *r, struct sim_node *n)
{
    struct membership m = membership_of(r, n);
    if (!m.known || !n->server || n->superseded)
        return;
    run_node_of(r, n)->joins = m.former || !m.present_may;
    if (m.former)
        ask(r, n, PLAN_VOTER_REMOVE);
    else if (!m.present_may)
        ask(r, n, PLAN_VOTER_ADD);
}

// PLAN_BREAK: several may have lost their disks; a majority that has everything is enough.
static bool may_be_replaced(struct run *r, const struct sim_node *n)
{
    const char *why;
    if (!(n->roles & SIM_CONTROLLER) || run_voters_whole(r, n, &why))
        return true;
    return r->sim.plan->mode == PLAN_BREAK && run_promises_kept(r) && sim_cluster_active(r->sim.cluster);
}

// A voter of a static quorum whose disk was wiped is refused until the operator says that he knows.
static void look_for_refused(struct run *r, struct sim_node *n)
{
    bool wiped = run_node_of(r, n)->wiped;
    if (!wiped || !r->faults_over || n->disk_replaced || !may_be_replaced(r, n))
        return;
    sim_trace(&r->sim, "repair", "n%u may start on its new disk", n->index);
    n->disk_replaced = true;
}

// PLAN_BREAK: meta.properties has no checksum. A start that read a wrong bit of an id in it makes the node a
// stranger to all others until the next one, or for good.
static void look_for_stranger(struct run *r, struct sim_node *n)
{
    const struct quorum *q = n->server && !n->stopping ? sim_node_quorum(n) : NULL;
    if (r->sim.plan->mode != PLAN_BREAK || !r->faults_over || !run_node_of(r, n)->rotted || !q ||
        !q->raft_live)
        return;
    if (strcmp(q->cluster_id, SIM_CLUSTER_ID) == 0 &&
        q->self == quorum_raft_id(n->id, n->dirs[0], r->sim.plan->dynamic))
        return;
    sim_trace(&r->sim, "repair", "n%u has read a wrong id and starts again", n->index);
    run_node_of(r, n)->replace = ++run_node_of(r, n)->bad_starts >= 2; // it is wrong on the disk
    sim_node_crash(n, false);
    run_restart_after(r, n, 200);
}

static void replace(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    if (n->booted || !may_be_replaced(r, n))
        return;
    sim_trace(&r->sim, "repair", "n%u gets a new disk", n->index);
    run_disk_lost(r, n);
    run_heal_disk(r, n);
    sim_node_wipe(n);
    x->replace = x->rotten = false;
    x->old = true;
    x->bad_starts = 0;
    run_restart_after(r, n, 100);
}

// A running broker that the cluster has forgotten.
static void look_for_registration(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    const struct image *image = active ? sim_node_image(active) : NULL;
    if (!(n->roles & SIM_BROKER) || !n->running || n->stopping || !image || image_broker(image, n->id)) {
        x->unregistered_ms = 0;
        return;
    }
    if (x->unregistered_ms == 0)
        x->unregistered_ms = run_now_ms(r);
    if (run_now_ms(r) - x->unregistered_ms < UNREGISTERED_MS)
        return;
    x->unregistered_ms = 0;
    sim_trace(&r->sim, "repair", "n%u is not registered and starts again", n->index);
    sim_node_crash(n, false);
    run_restart_after(r, n, 200);
}

// A running broker with a directory that has gone offline, which only a restart takes back into use. In the
// end the operator hears of it from the controllers.
static void retry_offline_dir(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    if (!n->running || n->stopping || sim_node_dirs_offline(n) == 0) {
        x->offline_ms = 0;
        return;
    }
    if (x->offline_ms == 0)
        x->offline_ms = run_now_ms(r);
    if (run_now_ms(r) - x->offline_ms < OFFLINE_MS || x->offline_starts >= OFFLINE_STARTS_MAX ||
        (r->faults_over && !sim_node_failures_are_known(n)))
        return;
    x->offline_ms = 0;
    x->offline_starts += r->faults_over;
    sim_trace(&r->sim, "repair", "n%u has a directory offline and starts again", n->index);
    sim_node_crash(n, false);
    run_restart_after(r, n, 200);
}

// A partition whose last in-sync replica lost its disk has no leader until the operator accepts the loss.
// The request names it, because other partitions may only be waiting for a broker or a log directory.
static void elect_where_disks_are_lost(struct run *r)
{
    if (!r->faults_over || !plan_is_replicated(r->sim.plan) ||
        !sim_cluster_nodes_are_well(r->sim.cluster, NULL)) {
        r->leaderless_ms = run_now_ms(r);
        return;
    }
    if (run_now_ms(r) - r->leaderless_ms <= LEADERLESS_MS)
        return;
    r->leaderless_ms = run_now_ms(r);
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    const struct image *image = sim_node_image(sim_cluster_active(r->sim.cluster));
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        if (p->replicas.leader < 0 && replica_set_lost_a_disk(&p->replicas) &&
            image_topic(image, p->topic_id))
            sim_load_elect_unclean(r->sim.load, p->topic, p->partition);
    }
}

// The operator ends maintenance, and a probation that has grown. Every other slow plan waits for the latter.
static void end_demotions(struct run *r)
{
    const struct image *image = sim_reference_image(sim_checks_reference(r->sim.checks));
    bool waits = r->sim.plan->latency_ms && r->sim.plan->seed % 2;
    broker_id id;
    for (int32_t at = 0; demotion_next(image, &at, &id);) {
        struct demotion d = demotion_of(image, id);
        if (d.state == DEMOTION_MAINTENANCE ||
            (d.relapses > 0 && !waits && (d.state == DEMOTION_PROBATION || d.state == DEMOTION_REJOINED)))
            sim_load_demote(r->sim.load, id, true);
    }
}

void run_repair_tick(struct run *r)
{
    if (r->faults_over || r->pauses)
        end_demotions(r);
    run_enlarge_full_disks(r);
    if (r->sim.plan->mistakes) {
        run_follow_advice(r, RUN_ADVICE_BUT_FOR_MIRRORS);
        return;
    }
    elect_where_disks_are_lost(r);
    run_loss_tick(r);
    run_growth_tick(r);
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        struct run_node *x = run_node_of(r, n);
        if (i >= plan_nodes(r->sim.plan)) {
            if (r->faults_over && is_registered(r, n))
                ask(r, n, PLAN_UNREGISTER);
            continue;
        }
        if (x->replace)
            replace(r, n);
        else if (x->joins || (r->faults_over && r->sim.plan->dynamic && (n->roles & SIM_CONTROLLER)))
            rejoin(r, n);
        look_for_refused(r, n);
        look_for_stranger(r, n);
        look_for_registration(r, n);
        retry_offline_dir(r, n);
    }
}

const char *run_repair_open(struct run *r)
{
    if (run_recovery_is_open(r))
        return "the recovery of the quorum is not over";
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct run_node *x = run_node_of(r, sim_cluster_node(r->sim.cluster, i));
        if (x->replace)
            return "a damaged disk was not replaced yet";
        if (x->joins)
            return "a controller is no voter yet";
    }
    if (move_plan_runs(sim_reference_image(sim_checks_reference(r->sim.checks))))
        return "a move plan has not ended";
    if (run_mistake_open(r))
        return run_mistake_open(r);
    if (run_growth_open(r))
        return run_growth_open(r);
    const char *damage = run_damage_open(r);
    return damage ? damage : open_copy(r);
}
