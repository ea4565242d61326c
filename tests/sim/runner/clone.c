// SPDX-License-Identifier: Apache-2.0
// Second machines under a node's id: the fault `clone`, and the old machine of a wiped broker.
//
// A clone is a copy of a running node's disk and config. While nothing else happens to the cluster, it must
// be refused and stop by itself. If a broker is away, its clone is its replacement and rightly gets the id.
// The operator then ends the clone before it serves, and reclaims the id for the original.
//
// In plans with clones, the disk that a wipe took from a broker starts on another machine whenever that
// broker goes down. It must never get the id.
#include <stdlib.h>
#include "tests/sim/runner/runner.h"

#include "core/base/assert.h"
#include "raft/quorum_impl.h"
#include "tests/sim/cluster/cluster_priv.h"

#define NAME "one-machine-per-id"
#define AFTERMATH_MS 30000 // in which an earlier fault may still keep the holder from the controller
#define LIFE_MS 15000      // of a clone; it has been told to stop long before

struct run_clone {
    struct sim_node node; // not one of the cluster's, so clients and checkers do not see it
    bool undisturbed;     // nothing else happens during its life
    uint32_t contested;   // bits of the brokers that a clone, or a later disk, may have replaced
    bool is_old_machine;  // what runs there now
    struct world_disk *old_disks[SIM_NODES_MAX]; // by index; NULL none
};

static struct run_clone *state_of(struct run *r)
{
    if (!r->clone) {
        r->clone = calloc(1, sizeof *r->clone);
        MUST(r->clone != NULL);
        r->clone->node.sim = &r->sim;
    }
    return r->clone;
}

static bool clone_runs(const struct run *r)
{
    return r->clone && r->clone->node.host && world_host_node(r->clone->node.host);
}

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
        sim_fail(&r->sim, NAME, "a clone of node %d has not stopped", n->id);
    world_crash(n->host, false);
}

// `old_disk` NULL: a copy of the holder's.
static void start_beside(struct run *r, struct sim_node *holder, const struct world_disk *old_disk)
{
    struct sim_node *n = &state_of(r)->node;
    if (!n->host)
        n->host = world_host_new(r->sim.world, SIM_CLONE_HOST);
    n->index = holder->index;
    n->id = holder->id;
    n->roles = holder->roles;
    n->dirs_count = holder->dirs_count;
    n->booted = false;
    cluster_write_properties(n);
    world_crash(n->host, true);
    if (old_disk)
        world_disk_restore(n->host, old_disk);
    else
        world_disk_copy(holder->host, n->host);
    r->clone->is_old_machine = old_disk != NULL;
    sim_node_start(n);
    run_after(r, LIFE_MS, on_end, NULL, n->life);
}

static bool is_settled_voter(struct sim_node *n)
{
    const struct quorum *q = sim_node_quorum(n);
    return q && q->returning.over && quorum_leader(q) >= 0;
}

const char *run_clone(struct run *r, const struct plan_event *e, struct sim_node *holder)
{
    bool undisturbed = is_undisturbed(r->sim.plan, e);
    if (holder->roles == SIM_CONTROLLER) {
        if (!undisturbed || !is_settled_voter(holder)) // beside an absent voter, its clone could vote again
            return "it is not a voter of an undisturbed quorum";
    } else if (holder->roles != SIM_BROKER || !holder->running || holder->stopping || r->sim.store) {
        return "it is not a serving broker without other roles and tiers";
    }
    if (clone_runs(r))
        return "another clone runs";
    state_of(r)->undisturbed = undisturbed;
    r->clone->contested |= undisturbed ? 0 : 1U << holder->id;
    start_beside(r, holder, NULL);
    return NULL;
}

static void forget_old_machine(struct run *r, unsigned index)
{
    struct world_disk **disk = &state_of(r)->old_disks[index];
    if (*disk)
        world_disk_free(r->sim.world, *disk);
    *disk = NULL;
}

static bool is_registered_with_its_disk(struct run *r, const struct sim_node *n)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    const struct image *image = active ? sim_node_image(active) : NULL;
    const struct image_broker *b = image ? image_broker(image, n->id) : NULL;
    return b && b->log_dirs_count > 0 && uuid_equal(b->log_dirs[0], n->dirs[0]);
}

void run_clone_keep_old_machine(struct run *r, struct sim_node *n)
{
    const struct plan *p = r->sim.plan;
    bool has_clones = false;
    for (size_t i = 0; i < p->events_count; i++)
        has_clones = has_clones || p->events[i].kind == PLAN_CLONE;
    if (!has_clones || p->mode == PLAN_BREAK || n->roles != SIM_BROKER || run_node_of(r, n)->rotted ||
        !is_registered_with_its_disk(r, n))
        return;
    forget_old_machine(r, n->index);
    r->clone->old_disks[n->index] = world_disk_save(n->host);
}

void run_clone_old_disk_returns(struct run *r, struct sim_node *n)
{
    forget_old_machine(r, n->index);
    r->clone->contested |= 1U << n->id;
    if (r->clone->is_old_machine && r->clone->node.id == n->id)
        run_clone_end(r);
}

static void wake_old_machine(struct run *r, void *data, uint64_t index)
{
    struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)index);
    bool wiping = run_node_of(r, n)->new_disk != NULL;
    if (!r->clone->old_disks[index] || wiping || r->faults_over || clone_runs(r) ||
        !is_registered_with_its_disk(r, n))
        return;
    r->clone->undisturbed = false;
    start_beside(r, n, r->clone->old_disks[index]);
}

bool run_clone_note(struct run *r, const struct sim_note *note)
{
    if (!r->clone || !note->node)
        return false;
    if (note->node != &r->clone->node) {
        if (note->kind == NOTE_NODE_DOWN && r->clone->old_disks[note->node->index])
            run_after(r, 0, wake_old_machine, NULL, note->node->index);
        return false;
    }
    if (note->kind == NOTE_LOG && strstr(note->text, "found the active controller channel=heartbeat"))
        broker_lifecycle_want_fence(note->node->server->lifecycle, true); // so that it never serves
    if (note->kind == NOTE_LOG && strstr(note->text, "lifecycle: registered")) {
        if (r->clone->undisturbed || r->clone->is_old_machine)
            sim_fail(&r->sim, NAME, "a second machine has displaced broker %d", note->node->id);
        run_after(r, 0, on_end, NULL, note->node->life);
    }
    return true;
}

bool run_clone_explains(struct run *r, struct sim_node *n, const char *why)
{
    bool contested = r->clone && (r->clone->contested & 1U << n->id);
    // A rotting disk may have shown another directory id for one start.
    if (!(contested || run_node_of(r, n)->rotted) || !strstr(why, "Keep this machine's log directories"))
        return false;
    char path[64];
    (void)snprintf(path, sizeof path, "%s/.kraft-reclaim", format_dir_path(0));
    if (!vfs_faulty_exists(world_host_disk(n->host), path))
        vfs_faulty_add(world_host_disk(n->host), format_dir_path(0), ".kraft-reclaim", SLICE_LIT(""));
    n->reclaims++;
    return true;
}

void run_clone_end(struct run *r)
{
    if (clone_runs(r))
        world_crash(r->clone->node.host, false);
}

void run_clone_free(struct run *r)
{
    if (!r->clone)
        return;
    run_clone_end(r);
    for (unsigned i = 0; i < SIM_NODES_MAX; i++)
        forget_old_machine(r, i);
    strbuf_fini(&r->clone->node.properties);
    free(r->clone);
}
