// SPDX-License-Identifier: Apache-2.0
// addresses-are-right: what DescribeCluster tells clients of brokers and controllers, against the nodes.
//
// Whoever is named listens where the answer says; nobody is named twice. While everything is well all brokers
// are named, none as fenced, and all members of the quorum; and each of those knows which of them is active,
// some election timeouts after the last election.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"

#define NAME "addresses-are-right"
#define ELECTION_MS 1000   // where the plan leaves it to the default
#define HEARD_ELECTIONS 2u // so many election timeouts later everybody has heard of a new leader

struct addresses {
    struct sim *sim;
    mono_us well_us;     // since when everything is well; 0: it is not
    mono_us election_us; // when a node last changed its mind about the quorum
};

static void *make(struct sim *s)
{
    struct addresses *a = calloc(1, sizeof *a);
    MUST(a != NULL);
    a->sim = s;
    return a;
}

static int role_of(const struct sim_addresses *told)
{
    return told->controllers ? SIM_CONTROLLER : SIM_BROKER;
}

static bool is_at(const struct sim_node *n, const struct sim_addresses *told, const struct sim_address *at)
{
    return n->id == at->id && (n->roles & role_of(told)) &&
           at->port == (told->controllers ? SIM_CONTROLLER_PORT : SIM_BROKER_PORT) &&
           (slice_equal_str(at->host, world_host_name(n->host)) || slice_equal_str(at->host, SIM_CLONE_HOST));
}

static void check_listed(const struct addresses *a, const struct sim_note *n, int32_t i)
{
    const struct sim_addresses *told = n->addresses;
    const struct sim_address *at = &told->list[i];
    struct sim_cluster *c = a->sim->cluster;
    bool found = false;
    for (unsigned k = 0; k < sim_cluster_count(c) && !found; k++)
        found = is_at(sim_cluster_node(c, k), told, at);
    if (!found)
        sim_fail(a->sim, NAME, "node %d says that node %d is at " SLICE_FMT ":%d, where it is not",
                 n->node->id, at->id, SLICE_ARG(at->host), at->port);
    for (int32_t k = 0; k < i; k++)
        if (told->list[k].id == at->id)
            sim_fail(a->sim, NAME, "node %d names node %d twice", n->node->id, at->id);
}

static bool is_member(const struct addresses *a, const struct sim_node *n)
{
    struct uuid dir;
    return sim_cluster_member_dir(a->sim->cluster, n->id, &dir) &&
           (!a->sim->plan->dynamic || uuid_equal(dir, n->dirs[0]));
}

static void check_complete(const struct addresses *a, const struct sim_note *n, const struct sim_node *who)
{
    const struct sim_addresses *told = n->addresses;
    if (!who->wanted || !(who->roles & role_of(told)) || (told->controllers && !is_member(a, who)))
        return;
    for (int32_t i = 0; i < told->count; i++) {
        if (told->list[i].id != who->id)
            continue;
        if (told->list[i].fenced)
            sim_fail(a->sim, NAME, "node %d says that broker %d is fenced, and all is well", n->node->id,
                     who->id);
        return;
    }
    sim_fail(a->sim, NAME, "node %d names %d %s, without node %d, and all is well", n->node->id, told->count,
             told->controllers ? "controllers" : "brokers", who->id);
}

static void check_active(const struct addresses *a, const struct sim_note *n)
{
    const struct sim_node *active = sim_cluster_active(a->sim->cluster);
    uint32_t timeout_ms = a->sim->plan->election_ms ? a->sim->plan->election_ms : ELECTION_MS;
    if (!active || n->addresses->asked_us < a->election_us + HEARD_ELECTIONS * timeout_ms * 1000ull)
        return;
    if (n->addresses->active != active->id)
        sim_fail(a->sim, NAME, "node %d says that node %d is the active controller; it is node %d",
                 n->node->id, n->addresses->active, active->id);
}

static void check(const struct addresses *a, const struct sim_note *n)
{
    for (int32_t i = 0; i < n->addresses->count; i++)
        check_listed(a, n, i);
    // A controller that is no member is sent nothing: it knows what it once knew.
    if (a->well_us == 0 || n->addresses->asked_us < a->well_us ||
        (n->addresses->controllers && !is_member(a, n->node)))
        return;
    for (unsigned k = 0; k < sim_cluster_count(a->sim->cluster); k++)
        check_complete(a, n, sim_cluster_node(a->sim->cluster, k));
    if (n->addresses->controllers)
        check_active(a, n);
}

static void note(void *state, const struct sim_note *n)
{
    struct addresses *a = state;
    if (n->kind == NOTE_WELL)
        a->well_us = world_now(a->sim->world);
    else if (n->kind == NOTE_NODE_DOWN)
        a->well_us = 0;
    else if (n->kind == NOTE_ADDRESSES)
        check(a, n);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct addresses *a = state;
    if (what & CHANGED_QUORUM)
        a->election_us = world_now(a->sim->world);
}

const struct sim_checker check_addresses = {
    .name = NAME,
    .what = "clients are told where brokers and controllers are, and which controller is active",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = free,
};
