// SPDX-License-Identifier: Apache-2.0
// upkeep-is-done: once nobody asks for anything brokers do what they should by themselves: records are
// flushed after flush.ms, deleted logs and segments are gone after file.delete.delay.ms, and kept logs
// with their entry of the history.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"

#define NAME "upkeep-is-done"
#define LOOK_US 200000   // at the logs that flush each record
#define PATIENCE_MS 2500 // brokers look each second; their clocks may be slow

struct upkeep {
    struct sim *sim;
    bool disturbed; // a fault has hit a node
    struct look {
        mono_us at;
        const struct partition *owing; // see find_owing
        log_offset durable;            // of that one
    } last[SIM_NODES_MAX];
};

static void *make(struct sim *s)
{
    struct upkeep *u = calloc(1, sizeof *u);
    MUST(u != NULL);
    u->sim = s;
    return u;
}

static const struct image *earlier_image(struct sim *s)
{
    const struct sim_reference *r = sim_checks_reference(s->checks);
    size_t count = sim_reference_count(r);
    while (count > 1 &&
           sim_reference_batch(r, count - 1)->since_us + (PATIENCE_MS * 1000ULL) > world_now(s->world))
        count--;
    return count > 0 ? sim_reference_batch(r, count - 1)->after : sim_reference_image(r);
}

static void note(void *state, const struct sim_note *note)
{
    struct upkeep *u = state;
    u->disturbed |= note->kind == NOTE_NODE_DOWN ||
                    (note->kind == NOTE_FAULT && note->node && plan_kind_is_fault(note->event->kind));
    for (unsigned i = 0; note->kind == NOTE_IDLE && i < sim_cluster_count(u->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(u->sim->cluster, i);
        const char *what = sim_node_neglects(n, PATIENCE_MS, earlier_image(u->sim));
        if (what)
            sim_fail(u->sim, NAME, "node %d: %s", n->id, what);
    }
}

// A leader that has reached flush.messages, and for which nobody has asked for a flush.
static const struct partition *find_owing(const struct replica_manager *m)
{
    for (size_t i = 0; i < m->topics.cap; i++) {
        const struct topic_replicas *t = m->topics.slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++) {
            const struct partition *p = t->slots[k];
            if (p && p->log && p->state.leader == p->state.self && plog_flush_due(p->log) &&
                p->flushes_asked == 0)
                return p;
        }
    }
    return NULL;
}

static void after_event(void *state, struct sim_node *n)
{
    struct upkeep *u = state;
    struct look *last = &u->last[n->index];
    mono_us now = world_now(u->sim->world);
    if (u->disturbed || now < last->at + LOOK_US || !n->running || !n->server->broker_ready)
        return;
    const struct partition *p = find_owing(n->server->broker.replicas);
    log_offset durable = p ? plog_durable_offset(p->log) : -1;
    if (p && p == last->owing && durable == last->durable)
        sim_fail(u->sim, NAME, "node %d leads %s-%d, which has reached flush.messages and is not flushed",
                 n->id, plog_topic(p->log), p->index);
    *last = (struct look){now, p, durable};
}

const struct sim_checker check_upkeep = {
    .name = NAME,
    .what = "brokers flush and remove in time what they should by themselves",
    .make = make,
    .note = note,
    .after_event = after_event,
    .drop = free,
};
