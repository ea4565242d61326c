// SPDX-License-Identifier: Apache-2.0
// Runs the faults of a plan with `pause-ms` in rounds, and times what each costs the producer.
//
// A round is the faults with one `at`. It waits until the cluster is well, puts the leader and the active
// controller in their places, rests for a moment and strikes.
//
// pause-is-bounded: the stalls of the producer add up to no more than `pause-ms` while the faults of a round
// last, and to no more again until the cluster is well.
#include <inttypes.h>
#include <stdlib.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/metadata_response.h"
#include "raft/quorum.h"
#include "tests/sim/load/library.h"
#include "tests/sim/runner/runner.h"

#define NAME "pause-is-bounded"
#define TOPIC "t0"
#define LOOK_MS 10
#define ASK_MS 500      // between two attempts to move a leader
#define STALL_US 50000  // a longer time between two acknowledgements is a stall
#define REST_MS_MIN 100 // before a round
#define REST_MS_MAX 3000
#define MILD_REST_MS 20000 // more, since pauses that come thick and fast are not mild

struct run_pauses {
    struct plan_event *events; // the plan's, with the nodes that they hit
    mono_us acked;             // the last acknowledgement
    mono_us counted;           // stalls up to here are in `stalled`, or belong to an earlier span
    mono_us stalled;           // sum of the stalls of this span
    mono_us died;              // when a process last died, by a fault or by stopping itself; 0 none did
    uint32_t scan_ms;          // what librdkafka may add to this round
    broker_id only_known;      // the broker of the producer's last metadata if that listed no other, else -1
    broker_id only_struck;     // that broker if this round's faults have hit it, else -1
    bool striking;             // the faults of a round last
};

// The brokers of the topic's first partition.
struct cast {
    struct sim_node *leader, *follower, *third;
    bool preferred; // the leader is the first replica
};

static void count_stall(struct run *r)
{
    struct run_pauses *p = r->pauses;
    mono_us now = world_now(r->sim.world);
    if (now - p->acked > STALL_US)
        p->stalled += now - p->counted;
    p->counted = now;
}

// The news of a death can reach the client first. A broker that is asked before it can know names the dead
// leader, and librdkafka does not ask again until its next scan.
static bool was_told_too_early(struct run *r, const struct sim_note *n)
{
    const struct plan *p = r->sim.plan;
    return n->kind == NOTE_TOLD && n->told->api == KP_API_METADATA && n->client == 0 &&
           p->clients[0].library == PLAN_LIBRARY_RDKAFKA && r->pauses->died != 0 &&
           world_now(r->sim.world) <= r->pauses->died + 2 * ((mono_us)p->net_us_max + p->zone_us);
}

static void note_known_brokers(struct run_pauses *p, const struct sim_note *n)
{
    if (n->kind != NOTE_TOLD || n->told->api != KP_API_METADATA || n->client != 0)
        return;
    const struct kp_metadata_response *m = n->told->answer;
    p->only_known = m->brokers_count == 1 ? m->brokers[0].node_id : -1;
}

void run_pauses_note(struct run *r, const struct sim_note *n)
{
    if (r->pauses)
        note_known_brokers(r->pauses, n);
    if (r->pauses && n->kind == NOTE_NODE_DOWN &&
        (n->cause == CAUSE_PROCESS || n->cause == CAUSE_STOPPED_ITSELF))
        r->pauses->died = world_now(r->sim.world);
    if (r->pauses && was_told_too_early(r, n))
        r->pauses->scan_ms = LIBRARY_SCAN_MS;
    if (!r->pauses || n->kind != NOTE_PRODUCE_ANSWER || n->error != 0)
        return;
    count_stall(r);
    r->pauses->acked = world_now(r->sim.world);
}

bool run_pauses_strike(const struct run *r)
{
    return r->pauses && r->pauses->striking;
}

// Ends a span, and returns its stalls.
static uint64_t take_pause_ms(struct run *r)
{
    count_stall(r);
    uint64_t ms = r->pauses->stalled / 1000;
    r->pauses->stalled = 0;
    return ms;
}

static bool waited_for_only_broker(struct run *r, uint64_t excess_ms)
{
    return r->pauses->only_struck >= 0 && excess_ms <= WIRE_DIAL_MS + LIBRARY_SCAN_MS &&
           sim_excused(&r->sim, EXCUSE_ONLY_BROKER);
}

static void judge(struct run *r, const struct plan_event *e, const char *when)
{
    uint64_t ms = take_pause_ms(r);
    sim_trace(&r->sim, NAME, "%" PRIu64 " ms %s event %u", ms, when, e->id);
    if (r->report && ms > r->report->result.pause_ms)
        r->report->result.pause_ms = ms;
    uint64_t bound = r->sim.plan->pause_ms + r->pauses->scan_ms;
    if (ms > bound && !waited_for_only_broker(r, ms - bound))
        sim_fail(&r->sim, NAME,
                 "the producer paused for %" PRIu64 " ms %s event %u (%s of n%d); the bound is %u ms", ms,
                 when, e->id, plan_kind_word(e->kind), e->node, r->sim.plan->pause_ms);
}

// ---- places ---------------------------------------------------------------------------------------------
static const struct image_partition *partition_at(struct sim_node *n)
{
    const struct image *image = n ? sim_node_image(n) : NULL;
    const struct image_topic *t = image ? image_topic_named(image, SLICE_LIT(TOPIC)) : NULL;
    return t ? topic_partition(t, 0) : NULL;
}

// False unless the cluster is well and the producer writes.
static bool find_cast(struct run *r, struct cast *c, const char **why_not)
{
    struct sim_cluster *cluster = r->sim.cluster;
    const struct image_partition *p = partition_at(sim_cluster_active(cluster));
    if (!sim_cluster_is_well(cluster, why_not))
        return false;
    *why_not = "the producer does not write to a topic with three replicas";
    if (!p || p->replicas_count != 3 || world_now(r->sim.world) - r->pauses->acked > STALL_US)
        return false;
    const broker_id *ids = partition_replicas(p);
    unsigned at = ids[0] == p->leader ? 0 : ids[1] == p->leader ? 1 : 2;
    unsigned step = r->sim.plan->seed / 7 % 2 + 1; // the follower that would lead next, or the other one
    *c = (struct cast){.leader = sim_cluster_node(cluster, (unsigned)ids[at] - 1),
                       .follower = sim_cluster_node(cluster, (unsigned)ids[(at + step) % 3] - 1),
                       .third = sim_cluster_node(cluster, (unsigned)ids[(at + 2 * step) % 3] - 1),
                       .preferred = at == 0};
    return true;
}

static struct cast await_cast(struct run *r)
{
    struct cast c;
    const char *why = NULL;
    uint64_t until = run_now_ms(r) + r->sim.plan->settle_ms;
    while (!find_cast(r, &c, &why)) {
        if (run_now_ms(r) >= until)
            sim_fail(&r->sim, "liveness", "between two rounds: %s", why ? why : "?");
        world_run(r->sim.world, LOOK_MS);
    }
    return c;
}

struct transfer {
    struct sim_node *from, *to;
};

static void transfer(void *data)
{
    const struct transfer *t = data;
    (void)quorum_transfer_leadership(sim_node_quorum(t->from), t->to->id);
}

// Asks for the next move that the plan's places need. False: there is none.
static bool move(struct run *r, const struct cast *c)
{
    const struct plan *p = r->sim.plan;
    if (p->leader_returns && !c->preferred) {
        sim_load_operate(r->sim.load, &(struct plan_event){.kind = PLAN_ELECT, .node = -1, .other = -1});
        return true;
    }
    if (!p->combined || p->controller_place >= PLAN_CONTROLLER_APART)
        return false;
    struct sim_node *places[] = {c->leader, c->follower, c->third};
    struct transfer t = {sim_cluster_active(r->sim.cluster), places[p->controller_place]};
    if (t.from != t.to)
        (void)world_call(world_host_node(t.from->host), transfer, &t);
    return t.from != t.to;
}

static struct cast take_places(struct run *r)
{
    uint64_t until = run_now_ms(r) + r->sim.plan->settle_ms;
    for (bool rested = false;;) {
        struct cast c = await_cast(r);
        bool moves = move(r, &c);
        if (!moves && rested)
            return c;
        if (run_now_ms(r) >= until)
            sim_fail(&r->sim, "liveness", "the leader or the active controller does not move to its place");
        rested = !moves;
        world_run(r->sim.world, moves ? ASK_MS : plan_scaled(&r->random, REST_MS_MIN, REST_MS_MAX));
    }
}

// ---- rounds ---------------------------------------------------------------------------------------------
static int node_of(const struct cast *c, int node)
{
    if (node == PLAN_NODE_LEADER || node == PLAN_NODE_FOLLOWER)
        return (int)(node == PLAN_NODE_LEADER ? c->leader : c->follower)->index;
    return node;
}

static void strike(struct run *r, const struct cast *c, struct plan_event *e)
{
    e->node = node_of(c, e->node);
    e->other = node_of(c, e->other);
    if (e->kind == PLAN_WRITE_ERROR && e->node >= 0) // a node stops if its metadata log fails
        vfs_faulty_fail_path(world_host_disk(sim_cluster_node(r->sim.cluster, (unsigned)e->node)->host),
                             "/" TOPIC "-");
    if (e->node >= 0 && sim_cluster_node(r->sim.cluster, (unsigned)e->node)->id == r->pauses->only_known)
        r->pauses->only_struck = r->pauses->only_known;
    run_event(r, e);
}

static void check_successor(struct run *r, void *data, uint64_t old_leader)
{
    const struct image_partition *p = partition_at(data);
    if (!p || p->leader < 0 || p->leader == (broker_id)old_leader)
        sim_fail(&r->sim, NAME, "after %u ms the metadata of n%u names no successor of broker %d",
                 r->sim.plan->named_ms, ((struct sim_node *)data)->index, (int)old_leader);
}

// Returns the event after the round.
static struct plan_event *run_round(struct run *r, struct plan_event *first, const struct plan_event *end)
{
    if (r->sim.plan->mild_ms && r->mild.has_begun)
        world_run(r->sim.world, MILD_REST_MS);
    struct cast c = take_places(r);
    struct plan_event *e = first;
    uint64_t for_ms = 0;
    (void)take_pause_ms(r);
    r->pauses->striking = true;
    r->pauses->scan_ms = 0;
    r->pauses->only_struck = -1;
    for (; e < end && e->at_ms == first->at_ms; e++) {
        strike(r, &c, e);
        for_ms = e->for_ms > for_ms ? e->for_ms : for_ms;
    }
    if (r->sim.plan->named_ms) {
        run_after(r, r->sim.plan->named_ms, check_successor, c.follower, (uint64_t)c.leader->id);
        run_after(r, r->sim.plan->named_ms, check_successor, c.third, (uint64_t)c.leader->id);
    }
    world_run(r->sim.world, for_ms);
    r->pauses->striking = false;
    judge(r, e - 1, "during");
    // The operator kills a broker with an offline directory, which is a fault of its own.
    bool killed = sim_node_dirs_offline(c.leader) + sim_node_dirs_offline(c.follower) > 0;
    (void)await_cast(r);
    if (!killed)
        judge(r, e - 1, "after");
    return e;
}

void run_pauses(struct run *r)
{
    struct plan copy;
    plan_copy(&copy, r->sim.plan);
    r->pauses = calloc(1, sizeof *r->pauses);
    MUST(r->pauses != NULL);
    r->pauses->events = copy.events;
    r->pauses->only_known = -1;
    run_show_hung_disks(r);
    const struct plan_event *end = copy.events + copy.events_count;
    for (struct plan_event *e = copy.events; e < end;)
        e = plan_kind_is_fault(e->kind) ? run_round(r, e, end) : e + 1;
}

void run_pauses_free(struct run *r)
{
    run_show_hung_disks(NULL);
    if (r->pauses)
        free(r->pauses->events);
    free(r->pauses);
}
