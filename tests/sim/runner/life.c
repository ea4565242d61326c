// SPDX-License-Identifier: Apache-2.0
// What becomes of nodes that die: they are started again as the plan says; a death that no fault explains
// fails.
#include "tests/sim/runner/runner.h"

#include "core/base/err.h"

// ---- restarts -------------------------------------------------------------------------------------------
static void on_restart(struct run *r, void *data, uint64_t number)
{
    struct sim_node *n = data;
    struct run_node *x = run_node_of(r, n);
    if (x->restart != number || n->booted || !n->wanted || x->replace || x->held || x->forgotten ||
        (x->down_to_end && !r->faults_over))
        return;
    run_damage_before_start(r, n);
    x->served = false;
    x->failed_at_start = vfs_faulty_failed(world_host_disk(n->host));
    if (x->start_calls > 0 && !r->faults_over) {
        x->power_cut_in = n->life + 1;
        sim_node_crash_at_call(n, x->start_calls, true);
    }
    x->start_calls = 0;
    x->told_of_new_disk = n->disk_replaced;
    sim_node_start(n);
}

void run_restart_after(struct run *r, struct sim_node *n, uint64_t ms)
{
    struct run_node *x = run_node_of(r, n);
    run_after(r, ms, on_restart, n, ++x->restart);
}

void run_start_all(struct run *r)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        if (n->wanted && !n->booted) {
            uint64_t delay = plan_between(&r->random, 0, 500);
            run_restart_after(r, n, delay);
        }
    }
}

// ---- deaths ---------------------------------------------------------------------------------------------
static bool has_copy(struct run *r, const struct sim_node *n)
{
    for (unsigned i = plan_nodes(r->sim.plan); i < sim_cluster_count(r->sim.cluster); i++)
        if (uuid_equal(sim_cluster_node(r->sim.cluster, i)->dirs[0], n->dirs[0]))
            return true;
    return false;
}

// Does something that was done to its disk explain why a node stops itself or refuses to start?
static bool has_a_bad_disk(struct run *r, struct sim_node *n, int error)
{
    struct run_node *x = run_node_of(r, n);
    struct vfs_faulty *disk = world_host_disk(n->host);
    if (vfs_faulty_failed(disk) > x->failed_at_start || x->faults[RUN_WRITES_FAIL] ||
        x->faults[RUN_SYNCS_FAIL])
        return true;
    if (x->rotten && vfs_faulty_rotten(disk) > 0)
        return true;
    // An old disk under a new id: refusing it is right, and refusing the node whose disk it was as long as
    // the copy is registered.
    if (n->index >= plan_nodes(r->sim.plan) || has_copy(r, n))
        return true;
    if (x->wiped && !x->told_of_new_disk) // its peers knew another disk
        return true;
    // A start that finds no room may give up, and a controller that cannot write its vote stops.
    bool starts = error != 0 || !x->served;
    return (starts || (n->roles & SIM_CONTROLLER)) && (x->faults[RUN_FULL] || x->faults[RUN_FEW_FILES]);
}

static bool is_explained(struct run *r, struct sim_node *n, int error)
{
    return has_a_bad_disk(r, n, error) && sim_excused(&r->sim, EXCUSE_DISK_STOPS_NODE);
}

// A broker that could not register for a minute ends, to be started again; while faults are about that is
// right.
static bool gave_up_waiting(const struct run *r, const struct sim_note *note)
{
    return strstr(note->text, "could not register") != NULL && run_now_ms(r) < r->sim.plan->faults_ms + 30000;
}

// PLAN_BREAK: the directory ids that voters of a static quorum know each other by have no checksum. Where one
// was read wrong, a voter is refused as if its disk had been wiped, until the operator says that he knows.
static bool was_taken_for_wiped(struct run *r, const struct sim_note *note)
{
    bool rotted = false;
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++)
        rotted |= run_node_of(r, sim_cluster_node(r->sim.cluster, i))->rotted;
    if (r->sim.plan->mode != PLAN_BREAK || !rotted || !strstr(note->text, "has forgotten its vote"))
        return false;
    run_node_of(r, note->node)->wiped = true;
    return sim_excused(&r->sim, EXCUSE_DISK_STOPS_NODE);
}

// A start on a rotten disk that reads well now was refused again: repair.c gives the node a new disk.
static bool is_damaged_for_good(const struct run *r, struct run_node *x)
{
    bool reads_well = !x->rots || r->faults_over;
    if (x->rotten && reads_well && ++x->bad_starts >= 2)
        x->replace = true;
    return x->replace;
}

static void on_up(struct run *r, const struct sim_note *note)
{
    struct sim_node *n = note->node;
    struct run_node *x = run_node_of(r, n);
    if (note->error == 0 && n->foreign)
        sim_fail(&r->sim, "foreign-disk-is-refused", "node n%u runs on a disk of another node", n->index);
    if (note->error == 0)
        return;
    if (!is_explained(r, n, note->error))
        sim_fail(&r->sim, "no-unexplained-stop", "node n%u does not start: %s (error %d)", n->index,
                 note->text, note->error);
    if (n->index >= plan_nodes(r->sim.plan)) {
        n->wanted = false;
        return;
    }
    // Text files have no checksum: what they say may be wrong and well-formed.
    if (is_damaged_for_good(r, x))
        return;
    run_restart_after(r, n, plan_between(&r->random, 500, 3000));
}

static void on_down(struct run *r, const struct sim_note *note)
{
    struct sim_node *n = note->node;
    struct run_node *x = run_node_of(r, n);
    if (n->index >= plan_nodes(r->sim.plan)) {
        n->wanted = note->cause != CAUSE_STOPPED_ITSELF && !r->faults_over;
        if (n->wanted)
            run_restart_after(r, n, 1000);
        return;
    }
    switch (note->cause) {
    case CAUSE_STOPPED_ITSELF:
        if (n->superseded && strstr(note->text, "kraft-format rejoin"))
            break;
        if (!run_clone_explains(r, n, note->text) && !was_taken_for_wiped(r, note) &&
            !is_explained(r, n, 0) && !gave_up_waiting(r, note))
            sim_fail(&r->sim, "no-unexplained-stop", "node n%u stopped itself: %s", n->index, note->text);
        if (!x->served && is_damaged_for_good(r, x))
            break;
        run_restart_after(r, n, plan_between(&r->random, 300, 3000));
        break;
    case CAUSE_ORDERLY:
        run_restart_after(r, n, x->stop_down_ms);
        break;
    default:
        // Deaths that an event of the plan caused are started again by it; at a call only the world knew
        // when.
        if (world_host_death(n->host) == WORLD_CRASHED_AT_CALL)
            run_restart_after(r, n, x->call_down_ms);
        break;
    }
}

void run_life_note(struct run *r, const struct sim_note *n)
{
    if (n->kind == NOTE_NODE_UP)
        on_up(r, n);
    else if (n->kind == NOTE_NODE_DOWN)
        on_down(r, n);
}
