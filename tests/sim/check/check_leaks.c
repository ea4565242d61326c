// SPDX-License-Identifier: Apache-2.0
// nothing-leaks: what a node holds when nobody asks for anything any more is what it needs.
//
// At the end of a run one node is stopped in order and started again. Nothing of its memory but its open
// connections may be left then. And before, after all the faults and clients of its life, it must have held
// about as much as now that it is new: the cluster's content is the same.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"

#define NAME "nothing-leaks"
#define MORE_BLOCKS 200u      // images are shared in other ways, requests wait, voters changed
#define KEPT_BLOCKS 4u        // of each thing that goes by itself
#define KEPT_BYTES 512u       // of each; an entry of the metadata log also has slots in three tables
#define MORE_BYTES (2u << 20) // requests that wait may have been large ones before
#define MORE_FILES 8u         // what jobs hold
// From and to another node: Raft 2, controller channels 5, connection watch 4, probes 2, liveness check 2.
#define CONNS_OF_NODE 15u
#define FETCHER_CONNS_OF_LOOP 6u // from and to another node
#define SESSIONS_OF_FOLLOWER 2u  // on each of its loops: for its synced partitions, and for the others
#define TXN_CONNS_OF_LOOP 12u // from and to another broker: three lanes for markers, three for verifications
#define MIRROR_SESSIONS_OF_NODE 4u // of a distant broker
#define MIRROR_CONNS_OF_NODE 12u   // from and to a broker of either cluster: fetchers and requests

struct leaks {
    struct sim *sim;
    struct sim_node *node;  // that rests; NULL: none yet
    struct sim_held before; // what it held before it was stopped
};

static void *make(struct sim *s)
{
    struct leaks *l = calloc(1, sizeof *l);
    MUST(l != NULL);
    l->sim = s;
    return l;
}

static void compare(const struct leaks *l, const char *what, uint64_t before, uint64_t now, uint64_t more)
{
    if (before > now + more)
        sim_fail(l->sim, NAME, "node %d held %llu %s with all clients gone, and %llu after a new start",
                 l->node->id, (unsigned long long)before, what, (unsigned long long)now);
}

static void check_left(const struct leaks *l, const struct sim_node *n, const struct sim_held *left)
{
    if (left->blocks > left->conns || left->files > 0)
        sim_fail(l->sim, NAME,
                 "node %d was stopped in order and left %u blocks of memory, %u files open, %u connections",
                 n->id, left->blocks, left->files, left->conns);
}

static void note(void *state, const struct sim_note *n)
{
    struct leaks *l = state;
    if (n->kind == NOTE_NODE_DOWN && n->cause == CAUSE_ORDERLY && l->sim->rest)
        check_left(l, n->node, n->held);
    if (n->kind != NOTE_REST)
        return;
    const struct sim_held *now = n->held;
    unsigned loops = l->sim->plan->data_loops;
    unsigned conns = (CONNS_OF_NODE + FETCHER_CONNS_OF_LOOP * loops) * sim_cluster_count(l->sim->cluster);
    if (plan_has_transactions(l->sim->plan))
        conns += TXN_CONNS_OF_LOOP * loops * (plan_brokers(l->sim->plan) - 1);
    unsigned peers = l->sim->plan->mirror ? plan_brokers(l->sim->plan) : 0;
    conns += MIRROR_CONNS_OF_NODE * peers;
    if (now->conns - now->lost > conns)
        sim_fail(l->sim, NAME, "node %d has %u connections with all clients gone; %u are bound to be enough",
                 n->node->id, now->conns - now->lost, conns);
    unsigned followers = plan_is_replicated(l->sim->plan) ? plan_brokers(l->sim->plan) - 1 : 0;
    if (now->sessions >
        now->lost + SESSIONS_OF_FOLLOWER * loops * followers + MIRROR_SESSIONS_OF_NODE * peers)
        sim_fail(l->sim, NAME, "node %d has %u busy fetch sessions with all clients gone", n->node->id,
                 now->sessions);
    if (l->node == n->node) {
        // A segment with its index has four blocks, and its open file one more.
        compare(l, "blocks of memory", l->before.blocks, now->blocks,
                MORE_BLOCKS + l->before.kept * KEPT_BLOCKS + l->before.files + l->before.cutoff_files);
        compare(l, "bytes of memory", l->before.bytes, now->bytes,
                MORE_BYTES + (uint64_t)l->before.kept * KEPT_BYTES);
        compare(l, "open files", l->before.files, now->files + l->before.segments, MORE_FILES);
    }
    l->node = n->node;
    l->before = *now;
}

const struct sim_checker check_leaks = {
    .name = NAME,
    .what = "with all clients gone a node holds what it needs, and gives it back when it is stopped",
    .make = make,
    .note = note,
    .drop = free,
};
