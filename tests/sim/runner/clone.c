// SPDX-License-Identifier: Apache-2.0
// The fault `clone`: a copy of a running broker's disk and config starts on another machine.
//
// While nothing else happens to the cluster, the clone must be refused and stop by itself. If the holder is
// away, the clone is its replacement and rightly gets the id. The operator then ends the clone before it
// serves, and lets the original start again.
#include <stdlib.h>
#include "tests/sim/runner/runner.h"

#include "core/base/assert.h"
#include "tests/sim/cluster/cluster_priv.h"

#define NAME "one-broker-per-id"
#define AFTERMATH_MS 30000 // in which an earlier fault may still keep the holder from the controller
#define LIFE_MS 15000      // of a clone; it has been told to stop long before

struct run_clone {
    struct sim_node node; // not one of the cluster's, so clients and checkers do not see it
    bool undisturbed;     // nothing else happens during its life
    uint32_t contested;   // bits of the brokers that a clone may have replaced
};

static bool is_undisturbed(const struct plan *p, const struct plan_event *clone)
{
    for (const struct plan_event *e = p->events; e < p->events + p->events_count; e++) {
        bool disturbs = plan_kind_is_fault(e->kind) || e->kind == PLAN_UNREGISTER ||
                        e->kind == PLAN_VOTER_ADD || e->kind == PLAN_VOTER_REMOVE;
        if (disturbs && e->kind != PLAN_CLONE && e->at_ms <= clone->at_ms + LIFE_MS &&
            (e->for_ms == 0 || e->at_ms + e->for_ms + AFTERMATH_MS >= clone->at_ms))
            return false;
    }
    return true;
}

static void on_end(struct run *r, void *data, uint64_t life)
{
    struct sim_node *n = &r->clone->node;
    if (n->life != life || !world_host_node(n->host))
        return;
    if (r->clone->undisturbed && !r->faults_over)
        sim_fail(&r->sim, NAME, "a clone of broker %d has not stopped", n->id);
    world_crash(n->host, false);
}

const char *run_clone(struct run *r, const struct plan_event *e, struct sim_node *holder)
{
    if (holder->roles != SIM_BROKER || !holder->running || holder->stopping || r->sim.store)
        return "it is not a serving broker without other roles and tiers";
    if (!r->clone) {
        r->clone = calloc(1, sizeof *r->clone);
        MUST(r->clone != NULL);
        r->clone->node =
            (struct sim_node){.sim = &r->sim, .host = world_host_new(r->sim.world, SIM_CLONE_HOST)};
    }
    struct sim_node *n = &r->clone->node;
    if (world_host_node(n->host))
        return "another clone runs";
    n->index = holder->index;
    n->id = holder->id;
    n->roles = holder->roles;
    n->dirs_count = holder->dirs_count;
    n->booted = false;
    cluster_write_properties(n);
    world_crash(n->host, true);
    world_disk_copy(holder->host, n->host);
    r->clone->undisturbed = is_undisturbed(r->sim.plan, e);
    r->clone->contested |= r->clone->undisturbed ? 0 : 1U << n->id;
    sim_node_start(n);
    run_after(r, LIFE_MS, on_end, NULL, n->life);
    return NULL;
}

bool run_clone_note(struct run *r, const struct sim_note *note)
{
    if (!r->clone || note->node != &r->clone->node)
        return false;
    if (note->kind == NOTE_LOG && strstr(note->text, "found the active controller channel=heartbeat"))
        broker_lifecycle_want_fence(note->node->server->lifecycle, true); // so that it never serves
    if (note->kind == NOTE_LOG && strstr(note->text, "lifecycle: registered")) {
        if (r->clone->undisturbed)
            sim_fail(&r->sim, NAME, "a clone has displaced broker %d", note->node->id);
        run_after(r, 0, on_end, NULL, note->node->life);
    }
    return true;
}

bool run_clone_explains(struct run *r, struct sim_node *n, const char *why)
{
    if (!r->clone || !(r->clone->contested & 1U << n->id) ||
        !(strstr(why, "Another process is broker") || strstr(why, ".kraft-replaced")))
        return false;
    for (unsigned i = 0; i < n->dirs_count; i++) {
        char path[64];
        (void)snprintf(path, sizeof path, "%s/.kraft-replaced", format_dir_path(i));
        if (vfs_faulty_exists(world_host_disk(n->host), path))
            vfs_faulty_replace(world_host_disk(n->host), path, SLICE_NULL);
    }
    return true;
}

void run_clone_end(struct run *r)
{
    if (r->clone && world_host_node(r->clone->node.host))
        world_crash(r->clone->node.host, false);
}

void run_clone_free(struct run *r)
{
    run_clone_end(r);
    if (r->clone)
        strbuf_fini(&r->clone->node.properties);
    free(r->clone);
}
