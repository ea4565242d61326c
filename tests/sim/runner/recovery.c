// SPDX-License-Identifier: Apache-2.0
// The fault `recover`: every controller stops, and the operator founds a new quorum as kraft-format does.
//
//   wait for a quiet log -> all controllers lose power -> every broker is fenced and gives its copy
//     -> the quorum is founded -> old voters return, and a broker loses power -> the founder starts
//     -> the other controllers rejoin
//
// Old voters that return are hidden from clients and checkers, but not from brokers. A broker that follows
// them replays batches that the reference does not have, and fails committed-prefix.
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/metadata/snapshot.h"
#include "core/record/builder.h"
#include "core/recovery/founding.h"
#include "core/server/controller_client/metadata_history.h"
#include "raft/found.h"
#include "raft/inspect.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/world/world_priv.h"

#define LOOK_MS 50
#define QUIET_WAIT_MS 4000 // for a moment in which no controller has an uncommitted record
#define LOG_PATH "/data/__cluster_metadata-0"

// One node's part. Its copy is kept as bytes outside any node's heap, which a crash would free.
struct participant {
    struct node_task task;         // asks a running broker
    struct run_recovery *recovery; // whose
    struct sim_node *node;         // which
    uint64_t asked_life;           // of the process that was asked; 0 none
    uint8_t *bytes;                // of its copy; NULL: not yet
    size_t len;                    // of them
};

struct run_recovery {
    const struct plan_event *event;           // a: the founder's disk is lost; b: old voters return
    struct sim_node *founder;                 // of the new quorum
    leader_epoch generation;                  // its first term
    uint8_t *image_bytes;                     // its first image, as a copy
    size_t image_len;                         // of them
    struct participant nodes[PLAN_NODES_MAX]; // by index
    struct run_recovery *earlier;             // kept, since a task may still be posted
    bool over;                                // all have rejoined
    bool has_led;                             // the recovered quorum has had an active controller since
};

static unsigned controllers_of(const struct run *r)
{
    return r->sim.plan->controllers + r->sim.plan->observers;
}

static struct sim_node *node_at(struct run *r, unsigned i)
{
    return sim_cluster_node(r->sim.cluster, i);
}

static void keep(const struct metadata_copy *copy, uint8_t **bytes, size_t *len)
{
    struct strbuf out;
    strbuf_init(&out);
    MUST(metadata_copy_encode(copy, true, &out, NULL) == 0);
    *bytes = malloc(out.len);
    MUST(*bytes != NULL);
    memcpy(*bytes, out.data, *len = out.len);
    strbuf_fini(&out);
}

static void load(struct metadata_copy *copy, const uint8_t *bytes, size_t len)
{
    metadata_copy_init(copy);
    MUST(metadata_copy_decode(copy, slice_of(bytes, len), NULL) == 0);
}

// Runs a tool on a stopped node's disk, and then cuts the power: what the tool has done must stay.
static void run_tool(struct run *r, struct participant *p, void (*tool)(void *data))
{
    run_heal_disk(r, p->node);
    world_crash_at_call(p->node->host, 0, false);
    MUST(world_call(world_boot(p->node->host), tool, p));
    world_crash(p->node->host, true);
}

static void start(struct run *r, struct sim_node *n)
{
    run_node_of(r, n)->held = run_node_of(r, n)->down_to_end = run_node_of(r, n)->forgotten = false;
    run_restart_after(r, n, plan_between(&r->random, 0, 300));
}

static void hold(struct run *r, struct sim_node *n)
{
    run_node_of(r, n)->held = true;
    sim_node_crash(n, true);
}

// ---- copies ---------------------------------------------------------------------------------------------
static void read_disk(void *data)
{
    struct participant *p = data;
    struct raft_copy found;
    struct image *image = NULL;
    struct metadata_copy copy;
    struct errmsg msg = {""};
    if (raft_inspect(world_host_fs(p->node->host), LOG_PATH, &found, &image, &msg) != 0)
        sim_fail(p->node->sim, "recovery", "the metadata log of n%u cannot be read: %s", p->node->index,
                 msg.text);
    struct history_marks marks = HISTORY_MARKS_NONE;
    for (unsigned i = 0; i < p->node->dirs_count; i++)
        (void)history_marks_read(world_host_fs(p->node->host), format_dir_path(i), &marks, NULL);
    metadata_copy_init(&copy);
    metadata_copy_set_image(&copy, image);
    copy.header.term = found.term;
    metadata_copy_set_marks(&copy, &marks);
    keep(&copy, &p->bytes, &p->len);
    metadata_copy_fini(&copy);
    image_unref(image);
    raft_copy_fini(&found);
}

static void fenced_cb(void *data, int err)
{
    struct participant *p = data;
    p->asked_life = 0;
    if (err != 0)
        return;
    struct metadata_copy copy;
    metadata_copy_init(&copy);
    copy.header.is_broker = true;
    metadata_history_describe(p->node->server->history, &copy);
    keep(&copy, &p->bytes, &p->len);
    metadata_copy_fini(&copy);
}

static void fence_task(struct node_task *task)
{
    struct participant *p = (struct participant *)task;
    metadata_history_fence(p->node->server->history, p->recovery->generation, p, fenced_cb);
}

static void post_fence(void *data)
{
    struct participant *p = data;
    p->task = (struct node_task){.run = fence_task};
    node_loop_post(p->node->server->broker_loop, &p->task);
}

// True once every broker that is no controller has given its copy.
static bool ask_brokers(struct run *r, struct run_recovery *rec)
{
    bool all = true;
    for (unsigned i = controllers_of(r); i < plan_nodes(r->sim.plan); i++) {
        struct participant *p = &rec->nodes[i];
        all = all && p->bytes;
        if (!p->bytes) // the command names the nodes that it does not reach
            run_start_forgotten(r, p->node);
        if (p->bytes || !p->node->server || !p->node->server->lifecycle || p->asked_life == p->node->life)
            continue;
        p->asked_life = p->node->life;
        (void)world_call(world_host_node(p->node->host), post_fence, p);
    }
    return all;
}

// ---- founding -------------------------------------------------------------------------------------------
static uint32_t list_voters(const struct run_recovery *rec, struct quorum_voter out[PLAN_NODES_MAX])
{
    struct sim *sim = rec->founder->sim;
    uint32_t count = sim->plan->dynamic ? 1 : sim->plan->controllers;
    for (uint32_t i = 0; i < count; i++) {
        const struct sim_node *n = sim->plan->dynamic ? rec->founder : sim_cluster_node(sim->cluster, i);
        out[i] = format_voter(n->id, sim->plan->dynamic ? n->dirs[0] : UUID_ZERO, world_host_name(n->host),
                              SIM_CONTROLLER_PORT);
    }
    return count;
}

// Founds the quorum on the founder's disk, and makes any other node an empty member.
static void write_disk(void *data)
{
    struct participant *p = data;
    const struct run_recovery *rec = p->recovery;
    struct quorum_voter voters[PLAN_NODES_MAX];
    struct metadata_copy first;
    struct errmsg msg = {""};
    load(&first, rec->image_bytes, rec->image_len);
    struct raft_founding f = {.term = rec->generation,
                              .dynamic = p->node->sim->plan->dynamic,
                              .cluster_id = sim_cluster_id(p->node->sim),
                              .now = 1};
    if (p->node == rec->founder) {
        f.image = first.image;
        f.end_offset = first.header.end_offset;
        f.voters = voters;
        f.voters_count = list_voters(rec, voters);
    }
    if (raft_found(world_host_fs(p->node->host), LOG_PATH, &f, NULL, &msg) != 0)
        sim_fail(p->node->sim, "recovery", "n%u: %s", p->node->index, msg.text);
    metadata_copy_fini(&first);
}

// Like kraft-format rejoin, it leaves alone a controller that has joined the new quorum by itself.
static void rejoin_disk(void *data)
{
    struct participant *p = data;
    struct raft_copy found;
    struct errmsg msg = {""};
    bool belongs = false;
    if (raft_inspect(world_host_fs(p->node->host), LOG_PATH, &found, NULL, &msg) == 0) {
        belongs = found.generation >= p->recovery->generation;
        raft_copy_fini(&found);
    }
    if (!belongs)
        write_disk(p);
}

// The checkers see the founding as one batch that spans the gap in the offsets and names the voters.
static void tell_reference(struct run *r, const struct run_recovery *rec, const struct image *image)
{
    struct sim_reference *reference = sim_checks_reference(r->sim.checks);
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    opts.base_offset = sim_reference_end(reference);
    opts.epoch = rec->generation;
    opts.control = true;
    struct quorum_voter voters[PLAN_NODES_MAX];
    struct voter_set *set = voter_set_new(list_voters(rec, voters));
    for (uint32_t i = 0; i < set->count; i++)
        set->servers[i] =
            (struct quorum_server){quorum_raft_id(voters[i].id, voters[i].directory_id, r->sim.plan->dynamic),
                                   RAFT_VOTER, voters[i]};
    struct builder batch;
    struct strbuf value;
    struct slice bytes;
    builder_init(&batch, &opts);
    strbuf_init(&value);
    voter_set_encode_record(set, true, &value);
    builder_append_control(&batch, 1, r->sim.plan->dynamic ? CONTROL_KRAFT_VOTERS : CONTROL_SNAPSHOT_HEADER,
                           strbuf_slice(&value));
    MUST(builder_finish(&batch, &bytes, NULL) == 0);
    sim_reference_found(reference, bytes, image);
    strbuf_fini(&value);
    builder_fini(&batch);
    voter_set_unref(set);
}

static bool has_everything(struct run *r, const struct metadata_copy *copy)
{
    struct image_hash ours = image_hash_of(sim_reference_image(sim_checks_reference(r->sim.checks)));
    return copy && image_hash_of(copy->image).low == ours.low;
}

// Uses the brokers' copies and the founder's, if it has its disk. The checkers excuse no loss of metadata, so
// the other controllers' disks count too where those lack something, or have brokers' logs on them.
static void make_image(struct run *r, struct run_recovery *rec)
{
    struct metadata_copy all[PLAN_NODES_MAX], first;
    const struct metadata_copy *copies[PLAN_NODES_MAX];
    size_t count = 0;
    unsigned nodes = plan_nodes(r->sim.plan);
    for (unsigned i = 0; i < nodes; i++) {
        load(&all[i], rec->nodes[i].bytes, rec->nodes[i].len);
        if (i >= controllers_of(r) || (node_at(r, i) == rec->founder && !rec->event->a))
            copies[count++] = &all[i];
    }
    if (r->sim.plan->combined || !has_everything(r, founding_best(copies, count)))
        for (count = 0; count < nodes; count++)
            copies[count] = &all[count];
    struct founding f = {.copies = copies,
                         .count = count,
                         .source = founding_best(copies, count),
                         .generation = rec->generation,
                         .brokers_missing = plan_chance(&r->random, 50)};
    if (!has_everything(r, f.source))
        sim_fail(&r->sim, "recovery", "the best of all copies lacks committed metadata");
    struct image *image = NULL;
    MUST(founding_image(&f, &image, NULL) == 0);
    sim_trace(&r->sim, "recover", "n%u founds term %d from n%u at offset %lld", rec->founder->index,
              rec->generation, (unsigned)(f.source - all), (long long)f.source->header.end_offset);
    metadata_copy_init(&first);
    metadata_copy_set_image(&first, image);
    keep(&first, &rec->image_bytes, &rec->image_len);
    tell_reference(r, rec, image);
    metadata_copy_fini(&first);
    image_unref(image);
    for (unsigned i = 0; i < nodes; i++)
        metadata_copy_fini(&all[i]);
}

// ---- the steps ------------------------------------------------------------------------------------------
static void on_rejoin(struct run *r, void *data, uint64_t number)
{
    struct run_recovery *rec = data;
    for (unsigned i = 0; i < controllers_of(r); i++) {
        struct sim_node *n = node_at(r, i);
        if (n == rec->founder)
            continue;
        sim_trace(&r->sim, "recover", "n%u rejoins", i);
        hold(r, n);
        run_tool(r, &rec->nodes[i], rejoin_disk);
        n->superseded = false;
        run_node_of(r, n)->joins = r->sim.plan->dynamic && !r->sim.plan->mistakes; // else health says so
        start(r, n);
    }
    rec->over = true;
}

static void on_founder_starts(struct run *r, void *data, uint64_t number)
{
    struct run_recovery *rec = data;
    start(r, rec->founder);
    run_after(r, plan_between(&r->random, 1, 3000), on_rejoin, rec, 0);
}

// An old voter's own broker has not been fenced and would follow it, so combined nodes do not return.
static void return_old_voters(struct run *r, struct run_recovery *rec)
{
    for (unsigned i = 0; i < controllers_of(r); i++) {
        struct sim_node *n = node_at(r, i);
        n->superseded = n != rec->founder;
        if (n->superseded)
            start(r, n);
    }
    struct sim_node *broker =
        node_at(r, (unsigned)plan_between(&r->random, controllers_of(r), plan_nodes(r->sim.plan) - 1));
    if (sim_node_is_up(broker)) {
        sim_node_crash(broker, run_promises_allow(r, &(struct plan_event){.kind = PLAN_POWER}, broker));
        run_restart_after(r, broker, 100);
    }
}

// An observer needs no rejoin, so it can be made a voter of the new quorum, and lead it, before its turn.
void run_recovery_note(struct run *r, const struct sim_note *n)
{
    static const char words[] = "state=leader term=";
    const char *said = n->kind == NOTE_LOG && n->node && n->node->superseded ? strstr(n->text, words) : NULL;
    if (said && strtol(said + strlen(words), NULL, 10) > r->recovery->generation)
        n->node->superseded = false;
}

static void on_gather(struct run *r, void *data, uint64_t number)
{
    struct run_recovery *rec = data;
    if (!ask_brokers(r, rec)) {
        run_after(r, LOOK_MS, on_gather, rec, 0);
        return;
    }
    if (rec->event->a && !r->sim.plan->combined)
        sim_node_wipe(rec->founder);
    struct node *was = world_enter_none(r->sim.world);
    make_image(r, rec);
    world_leave(r->sim.world, was);
    run_tool(r, &rec->nodes[rec->founder->index], write_disk);
    bool returns = rec->event->b && !r->sim.plan->combined;
    if (returns)
        return_old_voters(r, rec);
    run_after(r, returns ? plan_between(&r->random, 3000, 6000) : 1, on_founder_starts, rec, 0);
}

static leader_epoch next_generation(struct run *r, const struct run_recovery *rec)
{
    struct metadata_copy all[PLAN_NODES_MAX];
    const struct metadata_copy *copies[PLAN_NODES_MAX];
    leader_epoch generation = 0;
    for (unsigned i = 0; i < controllers_of(r); i++) {
        load(&all[i], rec->nodes[i].bytes, rec->nodes[i].len);
        copies[i] = &all[i];
    }
    MUST(founding_generation(copies, controllers_of(r), &generation, NULL) == 0);
    for (unsigned i = 0; i < controllers_of(r); i++)
        metadata_copy_fini(&all[i]);
    return generation;
}

static void begin(struct run *r, const struct plan_event *e)
{
    struct run_recovery *rec = calloc(1, sizeof *rec);
    MUST(rec != NULL);
    *rec =
        (struct run_recovery){.event = e, .founder = node_at(r, (unsigned)e->node), .earlier = r->recovery};
    r->recovery = rec;
    r->sim.counts[e->kind]++;
    sim_note(&r->sim, &(struct sim_note){.kind = NOTE_FAULT, .node = rec->founder, .client = -1, .event = e});
    for (unsigned i = 0; i < plan_nodes(r->sim.plan); i++)
        rec->nodes[i] = (struct participant){.recovery = rec, .node = node_at(r, i)};
    for (unsigned i = 0; i < controllers_of(r); i++) {
        hold(r, node_at(r, i));
        run_tool(r, &rec->nodes[i], read_disk);
    }
    struct node *was = world_enter_none(r->sim.world);
    rec->generation = next_generation(r, rec);
    world_leave(r->sim.world, was);
    run_after(r, plan_between(&r->random, 1, 3000), on_gather, rec, 0);
}

// The reference knows only committed batches, so no disk may have any other.
static bool is_quiet(struct run *r)
{
    const struct sim_reference *reference = sim_checks_reference(r->sim.checks);
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (!active || run_recovery_is_open(r) || run_restore_is_open(r) || sim_load_removes_voter(r->sim.load) ||
        quorum_high_watermark(sim_node_quorum(active)) != sim_reference_end(reference))
        return false;
    for (unsigned i = 0; i < controllers_of(r); i++) {
        const struct quorum *q = sim_node_quorum(node_at(r, i));
        if (!q || quorum_log_end(q) > sim_reference_end(reference))
            return false;
    }
    return true;
}

static void on_quiet_look(struct run *r, void *data, uint64_t until)
{
    const struct plan_event *e = data;
    if (!r->faults_over && is_quiet(r)) {
        begin(r, e);
    } else if (!r->faults_over && run_now_ms(r) < until) {
        run_after(r, LOOK_MS, on_quiet_look, data, until);
    } else {
        r->sim.skipped[e->kind]++;
        sim_trace(&r->sim, "skipped", "%u recover: the controllers were never quiet", e->id);
    }
}

void run_recover(struct run *r, const struct plan_event *e)
{
    on_quiet_look(r, (void *)(uintptr_t)e, run_now_ms(r) + QUIET_WAIT_MS);
}

bool run_recovery_is_open(const struct run *r)
{
    return r->recovery && !r->recovery->over;
}

const struct sim_node *run_recovery_only_holder(struct run *r)
{
    struct run_recovery *rec = r->recovery;
    if (!rec || !rec->over)
        return NULL;
    rec->has_led |= sim_cluster_active(r->sim.cluster) != NULL;
    return rec->has_led ? NULL : rec->founder;
}

void run_recovery_free(struct run *r)
{
    while (r->recovery) {
        struct run_recovery *rec = r->recovery;
        r->recovery = rec->earlier;
        for (unsigned i = 0; i < PLAN_NODES_MAX; i++)
            free(rec->nodes[i].bytes);
        free(rec->image_bytes);
        free(rec);
    }
}
