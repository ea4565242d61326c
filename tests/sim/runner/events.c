// SPDX-License-Identifier: Apache-2.0
// Executes the events of a plan: each kind as a function, its end as another.
//
// What does not fit when its time comes is skipped with a line in the trace. An end does nothing where a
// younger fault of the same kind has hit the node, or the link, since.
#include <stdlib.h>
#include "raft/quorum_impl.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/cluster/uneven.h"
#include "tests/sim/runner/runner.h"

#include "core/base/assert.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/store.h"

#define WHOLE_WAIT_MS 4000 // that a fault which takes promises waits for the other voters to be whole
#define WHOLE_LOOK_MS 25   // between two looks
#define CLOCK_BEHIND_MS_MAX 3000000 // jumps are never undone, and message.timestamp.after.max.ms is an hour
#define BEYOND_PROMISES "it could cost data, and the plan keeps the promises"
#define MOVE_WAIT_MS 3000 // that a fault waits for a reassignment to run

static const char *name_of(const struct sim_node *n)
{
    return n ? world_host_name(n->host) : "-";
}

static void skip(struct run *r, const struct plan_event *e, const char *why)
{
    r->sim.skipped[e->kind]++;
    sim_trace(&r->sim, "skipped", "%u %s: %s", e->id, plan_kind_word(e->kind), why);
}

// When the fault is over: the end of the faults where for_ms is 0.
static uint64_t length_of(struct run *r, const struct plan_event *e)
{
    uint64_t now = run_now_ms(r), end = r->sim.plan->faults_ms;
    return e->for_ms ? e->for_ms : end > now ? end - now : 0;
}

static void note_harm(struct sim_node *n, const struct plan_event *e, uint64_t until_ms)
{
    bool cuts_power = e->kind == PLAN_POWER || (e->kind == PLAN_CRASH_AT_CALL && e->b != 0);
    if (cuts_power && until_ms > n->unpowered_until_ms)
        n->unpowered_until_ms = until_ms;
    if (e->kind == PLAN_FEW_FILES)
        n->has_lacked_files = true;
    else if (e->kind >= PLAN_WRITE_ERROR && e->kind <= PLAN_DAMAGE && until_ms > n->harmed_until_ms)
        n->harmed_until_ms = until_ms;
}

static void done(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    r->sim.counts[e->kind]++;
    bool is_lasting = e->kind == PLAN_WRITE_ERROR && e->b != 0;
    if (n)
        note_harm(n, e, (world_now(r->sim.world) / 1000) + (is_lasting ? length_of(r, e) : e->for_ms));
    struct sim_note note = {.kind = NOTE_FAULT, .node = n, .client = -1, .event = e};
    sim_note(&r->sim, &note);
}

static struct sim_node *other_of(struct run *r, const struct plan_event *e)
{
    return e->other < 0 ? NULL : sim_cluster_node(r->sim.cluster, (unsigned)e->other);
}

// No fault outlives the part of the run that has them.
static uint64_t shortened(struct run *r, uint64_t ms)
{
    uint64_t now = run_now_ms(r), end = r->sim.plan->faults_ms, left = end > now ? end - now : 0;
    return ms < left ? ms : left;
}

// ---- ends -----------------------------------------------------------------------------------------------
struct ending {
    const struct plan_event *event; // that ends
    struct sim_node *node;          // it hit
};

static uint64_t *undo_of(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    if (e->kind == PLAN_CLOSE_PORT)
        return &x->port_undo[e->a & (PLAN_PORT_OF_BROKER | PLAN_PORT_OUTBOUND)];
    bool one_link = e->kind >= PLAN_CUT && e->kind <= PLAN_LINK_DELAY && e->other >= 0;
    return one_link ? &x->link_undo[e->other][e->kind - PLAN_CUT] : &x->undo[e->kind];
}

static void cut_one_way(struct run *r, const struct plan_event *e, struct sim_node *n, struct sim_node *o,
                        bool cut)
{
    world_cut_one_way(r->sim.world, e->a ? o->host : n->host, e->a ? n->host : o->host, cut);
}

static void end_links(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct sim_node *other = other_of(r, e);
    struct world *w = r->sim.world;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *o = sim_cluster_node(r->sim.cluster, i);
        if (o == n || (other && o != other))
            continue;
        if (e->kind == PLAN_LINK_DELAY) {
            world_set_link_us(w, n->host, o->host, 0, 0);
            world_set_link_us(w, o->host, n->host, 0, 0);
        } else if (e->kind == PLAN_CUT_ONE_WAY) {
            cut_one_way(r, e, n, o, false);
        } else {
            world_cut(w, n->host, o->host, false);
        }
    }
    if (!other && e->kind == PLAN_CUT)
        world_cut_all(w, n->host, false);
}

// Which syncs an event of PLAN_SYNC_ERROR is about.
static enum vfs_call syncs_of(const struct plan_event *e)
{
    static const enum vfs_call kinds[] = {VFS_CALL_SYNC, VFS_CALL_SYNC_DIR, VFS_CALL_SYNC_FS};
    return kinds[(uint64_t)e->b / 2 % 3];
}

// Write-behind fails together with syncs of the file system.
static void fail_syncs(struct vfs_faulty *disk, const struct plan_event *e, uint64_t nth)
{
    vfs_faulty_fail(disk, syncs_of(e), nth, ERR_IO, e->b % 2 != 0, false);
    if (syncs_of(e) == VFS_CALL_SYNC_FS)
        vfs_faulty_fail(disk, VFS_CALL_WRITE_BACK, nth, ERR_IO, e->b % 2 != 0, false);
}

// Only the last of overlapping events has an end, and the others may have been about other syncs.
static void heal_syncs(struct vfs_faulty *disk)
{
    static const enum vfs_call kinds[] = {VFS_CALL_SYNC, VFS_CALL_SYNC_DIR, VFS_CALL_SYNC_FS,
                                          VFS_CALL_WRITE_BACK};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        vfs_faulty_fail(disk, kinds[i], 0, 0, false, false);
}

static void set_clock(struct run *r, struct sim_node *n, int64_t by_ms)
{
    world_clock_jump(n->host, by_ms);
    r->sim.clock_set_ms = world_now(r->sim.world) / 1000;
}

static void set_clock_right(struct run *r)
{
    if (r->wrong_clock)
        set_clock(r, r->wrong_clock, -r->wrong_clock_ms);
    r->wrong_clock = NULL;
}

static void end_fault(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    struct vfs_faulty *disk = world_host_disk(n->host);
    switch (e->kind) {
    case PLAN_PAUSE:
        world_resume(n->host);
        break;
    case PLAN_CUT:
    case PLAN_CUT_ONE_WAY:
    case PLAN_LINK_DELAY:
        end_links(r, e, n);
        break;
    case PLAN_CLOSE_PORT:
        run_set_port(r, e, n, false);
        break;
    case PLAN_SLOW_DISK:
        world_host_set_disk_us(n->host, 0, 0);
        break;
    case PLAN_STUCK_DISK:
        world_disk_stick(n->host, false);
        break;
    case PLAN_WRITE_ERROR:
        vfs_faulty_fail(disk, VFS_CALL_WRITE, 0, 0, false, false);
        x->faults[RUN_WRITES_FAIL] = 0;
        break;
    case PLAN_SYNC_ERROR:
        heal_syncs(disk);
        x->faults[RUN_SYNCS_FAIL] = 0;
        break;
    case PLAN_DISK_FULL:
        vfs_faulty_set_capacity(disk, 0);
        x->faults[RUN_FULL] = 0;
        break;
    case PLAN_FEW_FILES:
        vfs_faulty_set_open_max(disk, 0);
        x->faults[RUN_FEW_FILES] = 0;
        break;
    case PLAN_READ_ROT:
        vfs_faulty_set_rot(disk, NULL);
        x->rots = false;
        break;
    case PLAN_CLOCK_DRIFT:
        world_clock_drift(n->host, 0);
        break;
    case PLAN_CLOCK_WRONG:
        set_clock_right(r);
        break;
    case PLAN_STORE_ERROR:
    case PLAN_STORE_SLOW:
    case PLAN_STORE_UNMOUNTED:
    case PLAN_STORE_LATE:
        sim_store_fault(r->sim.store, e, n, false);
        break;
    default:
        if (plan_kind_is_of_capacity(e->kind))
            run_set_capacity(r, e, n, false);
        break;
    }
}

static void on_end(struct run *r, void *data, uint64_t number)
{
    const struct plan_event *e = data;
    struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)(number >> 32));
    if (r->faults_over || *undo_of(r, e, n) != (number & UINT32_MAX))
        return;
    end_fault(r, e, n);
    sim_trace(&r->sim, "over", "%u %s at %s", e->id, plan_kind_word(e->kind), name_of(n));
}

static void ends(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    uint64_t number = ++*undo_of(r, e, n);
    run_after(r, length_of(r, e), on_end, (void *)(uintptr_t)e, (uint64_t)n->index << 32 | number);
}

// ---- nodes ----------------------------------------------------------------------------------------------
static void crash(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    run_node_of(r, n)->down_to_end = e->for_ms == 0;
    if (e->kind == PLAN_POWER && e->b > 0) {
        run_node_of(r, n)->start_calls = (uint64_t)e->b;
        run_node_of(r, n)->call_down_ms = e->for_ms;
    }
    if (e->kind == PLAN_POWER && e->a)
        sim_node_power_off(n);
    else
        sim_node_crash(n, e->kind != PLAN_CRASH);
    run_restart_after(r, n, length_of(r, e));
}

static void stop(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    x->down_to_end = e->for_ms == 0;
    x->forgotten = x->down_to_end && r->sim.plan->mistakes && n->running;
    x->stop_down_ms = length_of(r, e);
    x->has_stopped = true;
    sim_node_stop(n);
}

static void crash_at_call(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    run_node_of(r, n)->call_down_ms = e->for_ms ? e->for_ms : 1000;
    run_node_of(r, n)->power_cut_in = e->b != 0 ? n->life : 0;
    sim_node_crash_at_call(n, e->a > 0 ? (uint64_t)e->a : 1, e->b != 0);
}

// ---- links ----------------------------------------------------------------------------------------------
static void link_fault(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct world *w = r->sim.world;
    struct sim_node *other = other_of(r, e);
    if (e->kind == PLAN_RESET) {
        world_reset_links(w, n->host, other ? other->host : NULL);
        return;
    }
    if (e->kind == PLAN_CUT && !other && !e->a)
        world_cut_all(w, n->host, true);
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *o = sim_cluster_node(r->sim.cluster, i);
        if (o == n || (other && o != other))
            continue;
        if (e->kind == PLAN_LINK_DELAY) {
            world_set_link_us(w, n->host, o->host, (uint32_t)e->a, (uint32_t)e->b);
            world_set_link_us(w, o->host, n->host, (uint32_t)e->a, (uint32_t)e->b);
        } else if (e->kind == PLAN_CUT_ONE_WAY) {
            cut_one_way(r, e, n, o, true);
        } else if (other || e->a) {
            world_cut(w, n->host, o->host, true);
        }
    }
    ends(r, e, n);
}

// ---- disks and clocks -----------------------------------------------------------------------------------
static void on_wrong_read(void *data, const char *path)
{
    struct sim_node *n = data;
    sim_note(n->sim, &(struct sim_note){.kind = NOTE_WRONG_READ, .node = n, .client = -1, .text = path});
}

static void rot(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    uint32_t each = e->a > 0 && e->a < 1000000 ? (uint32_t)e->a : 1;
    struct vfs_rot_opts o = {.kind = plan_chance(&r->random, 70) ? VFS_ROT_FLIP : VFS_ROT_STALE,
                             .per_million = 1000000 / each,
                             .lasting = e->b != 0,
                             .hit = on_wrong_read,
                             .data = n};
    vfs_faulty_set_rot(world_host_disk(n->host), &o);
    x->rots = x->rotten = x->rotted = true;
    struct sim_note note = {.kind = NOTE_DISK_CHANGED, .node = n, .client = -1, .cause = CAUSE_ROTTED};
    sim_note(&r->sim, &note);
}

static void disk_fault(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    struct vfs_faulty *disk = world_host_disk(n->host);
    uint64_t nth = e->a > 0 ? (uint64_t)e->a : 1;
    switch (e->kind) {
    case PLAN_SLOW_DISK:
        world_host_set_disk_us(n->host, (uint32_t)e->a, (uint32_t)e->b);
        world_host_disk_heals_at(n->host, world_now(r->sim.world) + shortened(r, length_of(r, e)) * 1000);
        break;
    case PLAN_STUCK_DISK:
        world_disk_stick_dir(n->host, r->sim.plan->latency_ms && e->a > 0
                                          ? format_dir_path((unsigned)e->a % n->dirs_count)
                                          : NULL);
        break;
    case PLAN_WRITE_ERROR:
        vfs_faulty_fail(disk, VFS_CALL_WRITE, nth, ERR_IO, e->b != 0, true);
        x->faults[RUN_WRITES_FAIL] = 1;
        break;
    case PLAN_SYNC_ERROR:
        fail_syncs(disk, e, nth);
        x->faults[RUN_SYNCS_FAIL] = 1;
        break;
    case PLAN_DISK_FULL:
        vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + (uint64_t)e->a);
        x->faults[RUN_FULL] = 1;
        break;
    case PLAN_FEW_FILES:
        vfs_faulty_set_open_max(disk, vfs_faulty_open_files(disk) + (unsigned)e->a);
        x->faults[RUN_FEW_FILES] = 1;
        break;
    default:
        rot(r, e, n);
        break;
    }
    ends(r, e, n);
}

static void clock_fault(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (e->kind == PLAN_CLOCK_JUMP) {
        run_node_of(r, n)->jumped_ms += e->a;
        set_clock(r, n, e->a);
        return;
    }
    if (e->kind == PLAN_CLOCK_WRONG) {
        r->wrong_clock = r->bad_clock = n;
        r->wrong_clock_ms = e->a * 24 * 3600 * 1000;
        set_clock(r, n, r->wrong_clock_ms);
    } else {
        world_clock_drift(n->host, (int32_t)e->a);
    }
    ends(r, e, n);
}

static void damage(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (e->b == PLAN_DAMAGE_JOURNAL) {
        crash(r, e, n);
        run_damage_journal(r, e, n);
        return;
    }
    run_damage(r, e, n);
    if (e->b == PLAN_DAMAGE_STOPPED) {
        stop(r, e, n);
    } else if (e->b == PLAN_DAMAGE_KILLED) {
        run_node_of(r, n)->down_to_end = e->for_ms == 0;
        sim_node_crash(n, false);
        run_restart_after(r, n, length_of(r, e));
    }
}

void run_heal_disk(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    struct vfs_faulty *disk = world_host_disk(n->host);
    vfs_faulty_heal(disk);
    vfs_faulty_set_capacity(disk, 0);
    sim_uneven_disk(n, false);
    vfs_faulty_set_open_max(disk, 0);
    x->rots = false;
    memset(x->faults, 0, sizeof x->faults);
}

// ---- disks that are lost --------------------------------------------------------------------------------
static uint32_t voters_of(const struct quorum *q)
{
    struct quorum_description *d = malloc(sizeof *d);
    MUST(d != NULL);
    quorum_describe(q, d);
    uint32_t voters = 0;
    for (uint32_t i = 0; i < d->members_count; i++)
        voters += d->members[i].is_voter;
    free(d);
    return voters;
}

// The same for the same voters.
static uint64_t voters_key(const struct quorum *q)
{
    struct quorum_description *d = malloc(sizeof *d);
    MUST(d != NULL);
    quorum_describe(q, d);
    uint64_t key = 1;
    for (uint32_t i = 0; i < d->members_count; i++) {
        const struct quorum_voter *v = &d->members[i].voter;
        if (d->members[i].is_voter)
            key += (uuid_hash(v->directory_id) + (uint64_t)v->id) * 0x9e3779b97f4a7c15u;
    }
    free(d);
    return key;
}

// Voters that were removed since know nothing of it: with an older disk among those who stayed they could be
// a majority of the old configuration, and elect somebody who lacks what was committed.
static bool voters_have_changed(struct run *r, const struct sim_node *n)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (!r->sim.plan->dynamic || !(n->roles & SIM_CONTROLLER))
        return false;
    return active == NULL || run_node_of(r, n)->saved_voters != voters_key(sim_node_quorum(active));
}

static void on_new_disk(struct run *r, void *data, uint64_t number)
{
    const struct plan_event *e = data;
    struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)number);
    struct run_node *x = run_node_of(r, n);
    if (n->booted || x->new_disk != e)
        return;
    x->new_disk = NULL;
    run_heal_disk(r, n); // a new one has no faults
    if (e->kind == PLAN_WIPE) {
        run_disk_lost(r, n);
        run_clone_keep_old_machine(r, n);
        sim_node_wipe(n);
        x->wiped = r->sim.plan->mode == PLAN_BREAK && n->disk_replaced; // nobody says that it was on purpose
        n->disk_replaced = n->disk_replaced && !x->wiped;
        x->rotten = x->replace = false;
    } else if (e->b == 0 && !voters_have_changed(r, n)) {
        run_clone_old_disk_returns(r, n);
        (void)sim_node_restore_old(n);
        x->rotten = x->rotten || x->rotted;
    }
    x->old = true;
    x->down_to_end = false;
    run_restart_after(r, n, 0);
}

static void lose_disk(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (e->kind == PLAN_RESTORE_OLD && e->b != 0) {
        struct sim_node *copy = sim_node_restore_as_new(n, e->b == 1);
        if (copy) {
            copy->wanted = true;
            run_restart_after(r, copy, e->for_ms);
        }
        return;
    }
    sim_node_power_off(n);
    run_node_of(r, n)->down_to_end = true; // until the new disk is in
    run_node_of(r, n)->new_disk = e;
    ++run_node_of(r, n)->restart;
    uint64_t later = e->for_ms ? e->for_ms : 100;
    run_after(r, later, on_new_disk, (void *)(uintptr_t)e, n->index);
}

static void on_save(struct run *r, void *data, uint64_t number)
{
    struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)number);
    const struct quorum *q = r->sim.plan->dynamic && n->server ? sim_node_quorum(n) : NULL;
    run_node_of(r, n)->saved_alone = q && voters_of(q) == 1;
    run_node_of(r, n)->saved_voters = q ? voters_key(q) : 0;
    sim_node_save(n);
}

// A disk as it was `a` ms ago has to be saved then: run_plan asks for every event of the plan at its start.
void run_event_prepare(struct run *r, const struct plan_event *e)
{
    if (e->kind == PLAN_DAMAGE)
        run_damage_prepare(r, e);
    if (e->kind != PLAN_RESTORE_OLD || e->node < 0)
        return;
    uint64_t age = e->a > 0 ? (uint64_t)e->a : 1;
    run_after(r, e->at_ms > age ? e->at_ms - age : 0, on_save, NULL, (uint64_t)e->node);
}

static void damage_voter(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    const struct quorum *q = sim_node_quorum(n);
    if (!q || !q->returning.over) // it has never been a member
        return;
    sim_node_crash(n, false);
    run_damage_voter(r, e, n);
    run_node_of(r, n)->lost = true;
    run_restart_after(r, n, e->for_ms ? e->for_ms : 100);
}

// A voter may lose what it promised only while the others have everything.
static void lose_when_whole(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (!sim_node_is_up(n) && e->kind != PLAN_READ_ROT && !(e->kind == PLAN_RESTORE_OLD && e->b)) {
        skip(r, e, "the node is down");
        return;
    }
    if (run_damage_needs_disk(r, n)) {
        skip(r, e, "it may hold the last copy of a damaged batch");
        return;
    }
    if (!run_promises_allow(r, e, n)) {
        skip(r, e, BEYOND_PROMISES);
        return;
    }
    done(r, e, n);
    if (e->kind == PLAN_READ_ROT)
        disk_fault(r, e, n);
    else if (e->kind == PLAN_VOTER_DAMAGE)
        damage_voter(r, e, n);
    else
        lose_disk(r, e, n);
}

static void on_whole_look(struct run *r, void *data, uint64_t until)
{
    const struct plan_event *e = data;
    struct sim_node *n = sim_cluster_node(r->sim.cluster, (unsigned)e->node);
    const char *why = NULL;
    if (r->faults_over)
        return;
    if (run_voters_whole(r, NULL, &why))
        lose_when_whole(r, e, n);
    else if (run_now_ms(r) >= until)
        skip(r, e, why);
    else
        run_after(r, WHOLE_LOOK_MS, on_whole_look, data, until);
}

// Does it alone make up the quorum, be it static or after removals?
static bool is_only_voter(struct run *r, const struct sim_node *n)
{
    if (!(n->roles & SIM_CONTROLLER))
        return false;
    if (!r->sim.plan->dynamic)
        return r->sim.plan->controllers == 1;
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (active != n) // without an active one it may be
        return active == NULL && r->sim.plan->controllers == 1;
    return voters_of(sim_node_quorum(active)) == 1;
}

static void takes_promises(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    bool harmless = !(n->roles & SIM_CONTROLLER) || (e->kind == PLAN_RESTORE_OLD && e->b);
    if (e->kind == PLAN_RESTORE_OLD && e->b && (n->roles & SIM_CONTROLLER) && !r->sim.plan->dynamic) {
        skip(r, e, "a static quorum names its controllers");
        return;
    }
    uint32_t brokers = r->sim.plan->brokers;
    if (r->sim.plan->combined)
        brokers += r->sim.plan->controllers + r->sim.plan->observers;
    if (e->kind == PLAN_RESTORE_OLD && e->b && brokers < 2) {
        skip(r, e, "the copy would keep the only broker from registering");
        return;
    }
    if (e->kind == PLAN_WIPE && is_only_voter(r, n)) {
        skip(r, e, "nobody would be left who knows that there was a log");
        return;
    }
    if (e->kind == PLAN_RESTORE_OLD && !harmless && run_node_of(r, n)->saved_alone) {
        skip(r, e, "it was the only voter then, and would lead alone again");
        return;
    }
    // An older disk cannot tell that it is one: even in PLAN_BREAK only what the others have is taken.
    if (harmless ||
        (r->sim.plan->mode == PLAN_BREAK && e->kind != PLAN_RESTORE_OLD && e->kind != PLAN_VOTER_DAMAGE))
        lose_when_whole(r, e, n);
    else
        on_whole_look(r, (void *)(uintptr_t)e, run_now_ms(r) + WHOLE_WAIT_MS);
}

// ---- the operator ---------------------------------------------------------------------------------------
static void hand_over(void *data)
{
    (void)quorum_transfer_leadership(sim_node_quorum(data), -1);
}

static void leader_move(struct run *r, const struct plan_event *e)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (active == NULL) {
        skip(r, e, "no active controller");
        return;
    }
    done(r, e, active);
    (void)world_call(world_host_node(active->host), hand_over, active);
}

static void unregister(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    done(r, e, n);
    if (e->a) // the operator stops it first
        run_node_of(r, n)->stop_down_ms = 3000;
    sim_load_operate(r->sim.load, e);
}

// ---- dispatch -------------------------------------------------------------------------------------------
static struct sim_node *target(struct run *r, const struct plan_event *e)
{
    if (e->node == PLAN_NODE_ACTIVE)
        return sim_cluster_active(r->sim.cluster);
    if (e->node <= PLAN_NODE_MOVE_SOURCE)
        return sim_cluster_mover(r->sim.cluster, e->node);
    return e->node < 0 ? NULL : sim_cluster_node(r->sim.cluster, (unsigned)e->node);
}

// A process dies in place of its machine.
static void spare_the_disk(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct plan_event milder = *e;
    milder.b = 0;
    skip(r, e, BEYOND_PROMISES);
    if (e->kind == PLAN_CRASH_AT_CALL) {
        done(r, &milder, n);
        crash_at_call(r, &milder, n);
    } else if (e->kind == PLAN_POWER && sim_node_is_up(n)) {
        milder.kind = PLAN_CRASH;
        done(r, &milder, n);
        crash(r, &milder, n);
    }
}

static void strike(struct run *r, const struct plan_event *e, struct sim_node *n);

static void run_fault(struct run *r, const struct plan_event *e)
{
    struct sim_node *n = target(r, e);
    bool needs_life = e->kind == PLAN_CRASH || e->kind == PLAN_STOP || e->kind == PLAN_PAUSE ||
                      e->kind == PLAN_CRASH_AT_CALL || e->kind == PLAN_RESET || e->kind == PLAN_DAMAGE;
    if (n == NULL) {
        skip(r, e, "no such node now");
        return;
    }
    if (plan_kind_is_of_store(e->kind) && !r->sim.store) {
        skip(r, e, "the plan is not tiered");
        return;
    }
    if (needs_life && !sim_node_is_up(n)) {
        skip(r, e, "the node is down");
        return;
    }
    if (e->kind == PLAN_WIPE || e->kind == PLAN_RESTORE_OLD || e->kind == PLAN_READ_ROT ||
        e->kind == PLAN_VOTER_DAMAGE) {
        takes_promises(r, e, n);
        return;
    }
    // Nodes remember each other's time, so two wrong clocks can confirm each other even one after the other.
    if (e->kind == PLAN_CLOCK_WRONG && (r->wrong_clock || (r->bad_clock && r->bad_clock != n))) {
        skip(r, e, "another clock is wrong");
        return;
    }
    if (e->kind == PLAN_CLOCK_JUMP && run_node_of(r, n)->jumped_ms + e->a < -CLOCK_BEHIND_MS_MAX) {
        skip(r, e, "the broker would refuse its clients' timestamps for good");
        return;
    }
    if (e->kind == PLAN_POWER && !n->booted && run_node_of(r, n)->down_to_end) {
        skip(r, e, "the node is down and stays so");
        return;
    }
    if (!run_promises_allow(r, e, n)) {
        spare_the_disk(r, e, n);
        return;
    }
    const char *no_clone = e->kind == PLAN_CLONE ? run_clone(r, e, n) : NULL;
    if (no_clone) {
        skip(r, e, no_clone);
        return;
    }
    done(r, e, n);
    strike(r, e, n);
}

static void strike(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    if (plan_kind_is_of_capacity(e->kind)) {
        run_set_capacity(r, e, n, true);
        ends(r, e, n);
        return;
    }
    switch (e->kind) {
    case PLAN_CLONE:
        break;
    case PLAN_MISTAKE:
        run_mistake(r, e, n);
        break;
    case PLAN_CRASH:
    case PLAN_POWER:
        crash(r, e, n);
        break;
    case PLAN_CRASH_AT_CALL:
        crash_at_call(r, e, n);
        break;
    case PLAN_STOP:
        stop(r, e, n);
        break;
    case PLAN_PAUSE:
        world_pause(n->host);
        ends(r, e, n);
        break;
    case PLAN_CUT:
    case PLAN_CUT_ONE_WAY:
    case PLAN_RESET:
    case PLAN_LINK_DELAY:
        link_fault(r, e, n);
        break;
    case PLAN_CLOSE_PORT:
        run_set_port(r, e, n, true);
        ends(r, e, n);
        break;
    case PLAN_DAMAGE:
        damage(r, e, n);
        break;
    case PLAN_CLOCK_JUMP:
    case PLAN_CLOCK_DRIFT:
    case PLAN_CLOCK_WRONG:
        clock_fault(r, e, n);
        break;
    case PLAN_STORE_ERROR:
    case PLAN_STORE_SLOW:
    case PLAN_STORE_UNMOUNTED:
    case PLAN_STORE_LATE:
        sim_store_fault(r->sim.store, e, n, true);
        ends(r, e, n);
        break;
    case PLAN_STORE_LOSS:
        remote_log_lose(&r->sim, (uint32_t)e->a);
        break;
    default:
        disk_fault(r, e, n);
        break;
    }
}

static void on_move_look(struct run *r, void *data, uint64_t until)
{
    if (r->faults_over)
        return;
    if (target(r, data) || run_now_ms(r) >= until)
        run_fault(r, data);
    else
        run_after(r, plan_between(&r->random, 1, 20), on_move_look, data, until);
}

void run_event(struct run *r, const struct plan_event *e)
{
    if (e->kind == PLAN_RECOVER) {
        run_recover(r, e);
    } else if (e->kind == PLAN_COPY) {
        run_copy(r, e);
    } else if (e->kind == PLAN_SITE_LINK) {
        done(r, e, target(r, e));
        run_mirror_link(r, e);
    } else if (e->kind == PLAN_MIRROR) {
        done(r, e, NULL); // mirror.c takes it up in its turn
    } else if (plan_kind_is_fault(e->kind) && e->node <= PLAN_NODE_MOVE_SOURCE) {
        on_move_look(r, (void *)(uintptr_t)e, run_now_ms(r) + MOVE_WAIT_MS);
    } else if (plan_kind_is_fault(e->kind)) {
        run_fault(r, e);
    } else if (e->kind == PLAN_JOIN || e->kind == PLAN_LEAVE) {
        done(r, e, target(r, e));
        run_growth_event(r, e, target(r, e));
    } else if (e->kind == PLAN_LEADER_MOVE) {
        leader_move(r, e);
    } else if (e->kind == PLAN_UNREGISTER) {
        struct sim_node *n = target(r, e);
        if (n && run_promises_allow(r, e, n))
            unregister(r, e, n);
        else
            skip(r, e, n ? BEYOND_PROMISES : "no such node");
    } else {
        done(r, e, target(r, e));
        sim_load_operate(r->sim.load, e);
    }
}

void run_heal(struct run *r)
{
    run_clone_end(r);
    world_heal(r->sim.world);
    sim_store_heal(r->sim.store);
    remote_log_put_back(&r->sim);
    set_clock_right(r);
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        struct run_node *x = run_node_of(r, n);
        run_heal_disk(r, n);
        world_crash_at_call(n->host, 0, false);
        world_clock_drift(n->host, 0);
        x->down_to_end = false;
        x->stop_down_ms = 200;
        if (r->sim.plan->mode == PLAN_BREAK) // only if it is refused again: maybe no majority is left then
            x->replace = false;
        if (x->new_disk) // it was still to come
            on_new_disk(r, (void *)(uintptr_t)x->new_disk, n->index);
    }
}
