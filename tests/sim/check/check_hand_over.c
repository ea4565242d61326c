// SPDX-License-Identifier: Apache-2.0
// hand-over: a leader that is paused, cut off or has a full disk costs neither records nor much time.
//
// It judges only plans whose faults are of these kinds, are short, and come one at a time with a rest in
// between. Then an in-sync successor always exists, and no follower is slow enough to be excused.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/cluster/replica.h"

#define NAME "hand-over"
#define FAULT_MS_MAX 5000    // well below a broker session
#define REST_MS 3000         // for the ISRs to be whole again
#define LEASE_US 60000       // the lease for acks=1, and a message under way
#define HAND_OVER_US 1000000 // after the first refusal for a full disk

struct hand_over {
    struct sim *sim;
    bool applies;                   // to this plan
    const struct plan_event *fault; // the last one; NULL none
    mono_us since;                  // when it began
    mono_us refused;                // when it first made a write fail; 0 never
};

static bool has_single_faults(const struct plan *p)
{
    uint64_t rested_ms = 0;
    for (const struct plan_event *e = p->events; e < p->events + p->events_count; e++) {
        if (e->kind == PLAN_TOPIC_CREATE)
            continue;
        bool known = e->kind == PLAN_PAUSE || e->kind == PLAN_CUT || e->kind == PLAN_DISK_FULL;
        if (!known || e->node < (int)p->controllers || e->at_ms < rested_ms || e->for_ms == 0 ||
            e->for_ms > FAULT_MS_MAX)
            return false;
        rested_ms = e->at_ms + e->for_ms + REST_MS;
    }
    return plan_is_replicated(p) && p->session_ms == 0;
}

static void *make(struct sim *s)
{
    struct hand_over *h = calloc(1, sizeof *h);
    MUST(h != NULL);
    *h = (struct hand_over){.sim = s, .applies = has_single_faults(s->plan)};
    return h;
}

static void check_replicated(struct sim *s, const struct sim_note *n)
{
    const struct ledger_partition *p =
        sim_ledger_find(sim_checks_ledger(s->checks), n->topic_id, n->partition);
    const struct partition *leader =
        p->replicas.leader > 0
            ? sim_node_replica(sim_broker(s, p->replicas.leader), n->topic_id, n->partition)
            : NULL;
    if (leader && p->replicas.leader != n->node->id && leader->state.epoch_start >= 0 &&
        leader->state.epoch_start < n->offset + n->count)
        sim_fail(s, NAME,
                 "%s-%d: broker %d acknowledged offset %lld, but broker %d has led since offset %lld",
                 n->topic, n->partition, n->node->id, (long long)n->offset, p->replicas.leader,
                 (long long)leader->state.epoch_start);
}

static void note(void *state, const struct sim_note *n)
{
    struct hand_over *h = state;
    mono_us now = world_now(h->sim->world);
    if (h->applies && n->kind == NOTE_FAULT && n->event->kind != PLAN_TOPIC_CREATE)
        *h = (struct hand_over){.sim = h->sim, .applies = true, .fault = n->event, .since = now};
    if (!h->fault || n->kind != NOTE_PRODUCE_ANSWER ||
        n->node != sim_cluster_node(h->sim->cluster, (unsigned)h->fault->node))
        return;
    bool during = n->asked_us > h->since + LEASE_US && n->asked_us < h->since + h->fault->for_ms * 1000;
    if (during && h->fault->kind != PLAN_DISK_FULL && n->error == 0 && n->acks == 1)
        check_replicated(h->sim, n);
    if (!during || h->fault->kind != PLAN_DISK_FULL || n->error == 0)
        return;
    h->refused = h->refused ? h->refused : now;
    if (n->asked_us > h->refused + HAND_OVER_US)
        sim_fail(h->sim, NAME, "%s-%d: broker %d has a full disk and still gets and refuses writes", n->topic,
                 n->partition, n->node->id);
}

const struct sim_checker check_hand_over = {
    .name = NAME,
    .what = "a paused or cut leader acknowledges nothing that its successor lacks, and a full one gives way",
    .make = make,
    .note = note,
    .drop = free,
};
