// SPDX-License-Identifier: Apache-2.0
// answers-in-time: while everything is well, each single request of a client has its outcome soon.
//
// What a broker answers from what it has takes a few messages and calls on the disk. What the active
// controller decides takes some more of them. There the leader may be handing over, and a connection whose
// other end lost its power without a word may be used for the first time since, which the network tells after
// 200 ms. Neither needs the end of an election timeout or of the patience with a request: a bound is the
// slowest message and call of the world so and so many times, and a pause.
//
// The last faults may still cost the quorum its leader: a voter that was cut off stands in a higher term, a
// leader that nobody answered steps down. Such an election excuses what the controller was asked before
// everything is well again. A few election timeouts after the faults there is no more excuse.
// A disk that was slow ends the call that it had begun, and a delayed message still arrives late: what is
// asked meanwhile waits for that. A broker that lost sight of a leader in the last faults holds Metadata
// answers on purpose, until it has dialled that leader again or kraft.failover.metadata.hold.ms is over.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/protocol/gen/apis.h"
#include "core/server/server_priv.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/cluster/replica.h"

#define NAME "answers-in-time"
#define ELECTION_MS 1000         // where the plan leaves it to the default
#define FETCH_BACKOFF_US 1000000 // replica.fetch.backoff.ms
#define VERDICT_US 1000000       // after a fault, until a broker has found its peer silent
#define LATE_ELECTIONS 4u        // so many election timeouts after the last faults
#define BACKLOG_OFFSETS 500      // that a follower lacks before acks=all may have to wait for it

struct bound {
    uint32_t pause_ms; // whatever the world's times are
    uint32_t calls;    // so many of the slowest messages and calls on the disk
};
static const struct bound by_broker = {20, 8};       // of what it has
static const struct bound by_controller = {400, 24}; // the active one

struct in_time {
    struct sim *sim;
    mono_us calm_us;   // when the faults were over
    mono_us well_us;   // since when everything is well; 0: it is not
    mono_us leader_us; // the same for the quorum
    mono_us slow_us;   // when the last slow disk call or delayed message is over
    bool backlog;      // some follower was far behind when everything was well
};

static void *make(struct sim *s)
{
    struct in_time *t = calloc(1, sizeof *t);
    MUST(t != NULL);
    t->sim = s;
    return t;
}

static const struct bound *bound_of(const struct plan *p, int16_t api)
{
    switch (api) {
    case KP_API_PRODUCE:
    case KP_API_DELETE_RECORDS: // both wait for followers, which may wait for metadata
        return plan_is_replicated(p) ? &by_controller : &by_broker;
    case KP_API_FETCH:
    case KP_API_LIST_OFFSETS:
    case KP_API_METADATA:
    case KP_API_OFFSET_FOR_LEADER_EPOCH:
    case KP_API_DESCRIBE_CONFIGS:
    case KP_API_DESCRIBE_CLUSTER:
    case KP_API_DESCRIBE_TOPIC_PARTITIONS:
        return &by_broker;
    default:
        return &by_controller;
    }
}

static mono_us late_elections_us(const struct plan *p)
{
    return LATE_ELECTIONS * (p->election_ms ? p->election_ms : ELECTION_MS) * 1000ULL;
}

// When the node's hold of Metadata answers ends, if a fault has caused it; otherwise 0.
static mono_us end_of_hold(const struct in_time *t, const struct sim_node *n)
{
    if (!n->server)
        return 0;
    const struct suspects *s = &n->server->suspects;
    mono_us until = atomic_load(&s->until);
    mono_us lasts = (s->hold_ms > s->linger_ms ? s->hold_ms : s->linger_ms) * 1000ULL;
    mono_us now = world_now(t->sim->world);
    if (until == 0)
        return 0;
    mono_us began = now - (node_clock(n->server->node) - (until - lasts)); // the node has its own clock
    return began < t->calm_us + VERDICT_US ? began + s->hold_ms * 1000ULL : 0;
}

// How much longer the request may take because of the last faults.
static mono_us aftermath_us(const struct in_time *t, const struct sim_note *n, const struct bound *b)
{
    const struct sim_request *r = n->request;
    if ((b == &by_controller && (t->leader_us == 0 || r->since_us < t->leader_us)) ||
        (t->backlog && r->api == KP_API_PRODUCE))
        return UINT64_MAX;
    mono_us more = r->since_us < t->slow_us ? t->slow_us - r->since_us : 0;
    // A follower that failed during the recovery may still be backing off.
    if (plan_is_replicated(t->sim->plan) && r->since_us < t->well_us + FETCH_BACKOFF_US)
        more += t->well_us + FETCH_BACKOFF_US - r->since_us;
    mono_us held = r->api == KP_API_METADATA ? end_of_hold(t, n->node) : 0;
    if (r->since_us < held)
        more += held - r->since_us;
    // A connection of before may have lost its other end.
    return r->answered ? more : more + by_controller.pause_ms * 1000ull;
}

static void check(const struct in_time *t, const struct sim_note *n)
{
    const struct plan *p = t->sim->plan;
    const struct bound *b = bound_of(p, n->request->api);
    if (t->well_us == 0 || n->request->since_us < t->well_us)
        return;
    if (p->grows && !n->node->wanted) // it has left the cluster, and its machine may be off
        return;
    mono_us slowest = (mono_us)p->net_us_max + p->zone_us + p->disk_us_max;
    mono_us most = (b->pause_ms + n->request->wait_ms) * 1000ull + b->calls * slowest;
    mono_us took = world_now(t->sim->world) - n->request->since_us;
    if (took > most && !(took - most <= aftermath_us(t, n, b) && sim_excused(t->sim, EXCUSE_AFTERMATH)))
        sim_fail(t->sim, NAME, "client %d: %s of node %d %s after %llu us; %llu are bound to be enough",
                 n->client, kp_api_find(n->request->api)->name, n->node->id,
                 n->request->answered ? "was answered" : "had no answer", (unsigned long long)took,
                 (unsigned long long)most);
}

static void begin_calm(struct in_time *t)
{
    const struct plan *p = t->sim->plan;
    int64_t slowest = 0;
    for (size_t i = 0; i < p->events_count; i++)
        if ((p->events[i].kind == PLAN_SLOW_DISK || p->events[i].kind == PLAN_LINK_DELAY) &&
            p->events[i].b > slowest)
            slowest = p->events[i].b;
    t->calm_us = world_now(t->sim->world);
    t->slow_us = t->calm_us + (mono_us)slowest;
}

// Below min.insync.replicas the high watermark stands still while acks=1 writes go on. A follower joins the
// ISR there, and has all of those still to copy.
static bool has_backlog(const struct sim *s)
{
    struct sim_ledger *ledger = sim_checks_ledger(s->checks);
    for (size_t i = 0; i < sim_ledger_count(ledger) && plan_is_replicated(s->plan); i++) {
        const struct ledger_partition *p = sim_ledger_at(ledger, i);
        const struct partition *leader =
            p->replicas.leader > 0
                ? sim_node_replica(sim_broker(s, p->replicas.leader), p->topic_id, p->partition)
                : NULL;
        if (leader && leader->state.log_end - leader->state.high_watermark > BACKLOG_OFFSETS)
            return true;
    }
    return false;
}

static void note(void *state, const struct sim_note *n)
{
    struct in_time *t = state;
    if (n->kind == NOTE_WELL)
        t->backlog = has_backlog(t->sim);
    if (n->kind == NOTE_CALM)
        begin_calm(t);
    else if (n->kind == NOTE_WELL)
        t->well_us = t->leader_us = world_now(t->sim->world);
    else if (n->kind == NOTE_NODE_DOWN)
        t->well_us = t->leader_us = 0;
    else if (n->kind == NOTE_OUTCOME)
        check(t, n);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct in_time *t = state;
    if ((what & CHANGED_QUORUM) && world_now(t->sim->world) < t->calm_us + late_elections_us(t->sim->plan))
        t->leader_us = 0;
}

const struct sim_checker check_answers_in_time = {
    .name = NAME,
    .what = "while everything is well, each request is answered soon",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = free,
};
