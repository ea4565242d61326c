// SPDX-License-Identifier: Apache-2.0
// Runs a plan: builds the cluster, lets its events come at their times, and asks the checkers after each
// step.
//
//     faults     events of the plan come; what dies is started again as the plan says
//     healing    everything is mended and started; within settle_ms all must be well
//     calm       clients go on for calm_ms, and are answered soon
//     ending     clients finish, everything is read once more and compared
//     rest       clients have left, one node starts anew
//
// A mirror plan has a second struct run in the same world, which goes through the phases with the first.
// All is done from outside of the world's events (world_at and between two steps).
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "core/server/partition/log_tail.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/cluster/uneven.h"
#include "tests/sim/mirror.h"
#include "tests/sim/runner/trace.h"

#define OVERLOAD_US 10000000                // for which a disk has had a backlog without a fault
#define SHARE_RECORD_MS 30                  // that the workers may take for each record of a backlog
#define SAME_TIME_MAX 2000000               // events at one time: something turns in circles
#define IDLE_RUNS 4                         // one of so many
#define REST_MS 300                         // until connections are closed and what was under way is over
#define PIPELINES_END_MS 10000              // twice the time for which an idle follower keeps one
#define TAILS_GO_MS (2 * LOG_TAIL_SWEEP_MS) // the second sweep after a log's last append drops its tail
#define STORE_LOOK_MS 1000                  // between two listings of the store
#define HEALTHY_MS 130000                   // beyond OUTAGE_MEMORY_US and STORE_FAILING_MS
#define TICK_MS 250                         // between two looks at what the operator has to repair

// ---- later ----------------------------------------------------------------------------------------------
struct run_later {
    struct run_later *next;                                 // all of the run
    struct run *run;                                        // whose
    void (*fn)(struct run *r, void *data, uint64_t number); // what is due
    void *data;                                             // of it
    uint64_t number;                                        // of it
};

static void on_later(void *data)
{
    struct run_later *l = data;
    if (!l->run->over)
        l->fn(l->run, l->data, l->number);
}

void run_after(struct run *r, uint64_t ms, void (*fn)(struct run *r, void *data, uint64_t number), void *data,
               uint64_t number)
{
    struct run_later *l = malloc(sizeof *l);
    MUST(l != NULL);
    *l = (struct run_later){.next = r->laters, .run = r, .fn = fn, .data = data, .number = number};
    r->laters = l;
    world_at(r->sim.world, world_now(r->sim.world) + ms * 1000, on_later, l);
}

uint64_t run_now_ms(const struct run *r)
{
    return world_now(r->sim.world) / 1000 - r->begin_ms;
}

struct run_node *run_node_of(struct run *r, const struct sim_node *n)
{
    MUST(n->index < RUN_NODES_MAX);
    return &r->nodes[n->index];
}

// ---- the same run ---------------------------------------------------------------------------------------
// A repeated run leaves the marks that the first one left, or ends where they part.
static void leave_mark(struct run *r)
{
    uint64_t step = r->sim.step, number = step / RUN_MARK_STEPS;
    struct run_report *report = r->report;
    if (!report || step % RUN_MARK_STEPS != 0 || number >= RUN_MARKS)
        return;
    report->marks[number] = (uint32_t)world_trace_hash(r->sim.world);
    const struct run_report *first = report->same_as;
    bool ended = first && first->steps < step; // or was killed for taking too long
    if (first && (ended ? first->done || first->failed : first->marks[number] != report->marks[number]))
        sim_fail(&r->sim, "same-run", "the first run of this plan went another way after step %" PRIu64,
                 step - RUN_MARK_STEPS);
}

static void compare_ends(struct run *r)
{
    const struct run_report *first = r->report->same_as;
    if (first && (!first->done || first->result.trace_hash != r->report->result.trace_hash))
        sim_fail(&r->sim, "same-run", "the first run of this plan had another end, at step %" PRIu64,
                 first->steps);
}

// ---- after every event ----------------------------------------------------------------------------------
static void look_at_host(struct run *r, struct world_host *h)
{
    struct sim_node *n = h && r->sim.cluster ? sim_cluster_host_node(r->sim.cluster, h) : NULL;
    if (n && n->running) {
        run_node_of(r, n)->served = true;
        run_node_of(r, n)->bad_starts = 0;
    }
    if (n && n->server && !n->superseded)
        sim_checks_after_event(r->sim.checks, n);
}

static void end_early(struct run *r) __attribute__((noreturn));

// The edited defaults turn syncing off within milliseconds, so this cannot wait for the operator's tick.
static void look_at_defaults(struct run *r)
{
    if (r->sim.plan->uneven && !r->sim.rest && sim_uneven_edit_applies(sim_committed(&r->sim)) &&
        sim_excused(&r->sim, EXCUSE_ONLY_EDITED_FILES))
        end_early(r);
}

static void on_event(void *data, struct world_host *h)
{
    struct run *r = data;
    if (r->over)
        return;
    mono_us now = world_now(r->sim.world);
    r->sim.step++;
    if (r->report) {
        r->report->steps = r->sim.step;
        r->report->virtual_us = now;
    }
    leave_mark(r);
    r->same_time = now == r->last_us ? r->same_time + 1 : 0;
    r->last_us = now;
    if (r->same_time > SAME_TIME_MAX)
        sim_fail(&r->sim, "time-moves", "%d events at one time", SAME_TIME_MAX);
    for (struct run *x = r; x; x = x->standby) {
        x->sim.step = r->sim.step;
        look_at_host(x, h);
        look_at_defaults(x);
    }
}

// Runs until then; the world has nothing to do is an end, too.
static void run_to(struct run *r, uint64_t ms)
{
    uint64_t now = run_now_ms(r);
    if (ms > now)
        world_run(r->sim.world, ms - now);
}

// What of each node is not as it should be, for the reason of a failure.
static void describe(struct run *r, char *out, size_t size)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    const struct image *truth = active ? sim_node_image(active) : NULL;
    size_t len = 0;
    out[0] = '\0';
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster) && len < size; i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        const struct image *image = sim_node_image(n);
        bool is_broker = (n->roles & SIM_BROKER) != 0;
        const struct image_broker *b = truth && is_broker ? image_broker(truth, n->id) : NULL;
        int64_t offset = image ? (int64_t)image_offset(image) : -1;
        bool well = n->wanted && n->running && truth && offset == image_offset(truth) &&
                    (!is_broker || image_broker_active(b));
        if (well || !n->wanted)
            continue;
        int k = snprintf(out + len, size - len, "; n%u %s at %" PRId64 " of %" PRId64 "%s", i,
                         n->running  ? "serves"
                         : n->server ? "starts"
                                     : "is down",
                         offset, truth ? (int64_t)image_offset(truth) : -1,
                         is_broker && !image_broker_active(b) ? ", fenced" : "");
        len += k > 0 ? (size_t)k : 0;
    }
}

static bool load_is_idle(struct run *r, const char **why_not)
{
    *why_not = sim_load_waiting_for(r->sim.load);
    return sim_load_is_idle(r->sim.load);
}

// A share worker has one request under way, and spends much of its time in fetches from idle partitions. A
// record that it keeps releasing comes alone for its last deliveries. So a backlog needs time by its size.
static uint64_t backlog_ms(const struct run *r)
{
    return (uint64_t)r->sim.share_backlog * SHARE_RECORD_MS;
}

// Waits until it holds for all sites at once.
static void settle(struct run *r, uint64_t ms, bool (*done)(struct run *r, const char **why_not))
{
    uint64_t until = run_now_ms(r) + ms;
    const char *why = NULL;
    for (struct run *x = r; x;) {
        if (done(x, &why)) {
            x = x->standby;
            continue;
        }
        if (run_now_ms(r) >= until + (done == load_is_idle ? backlog_ms(x) : 0)) {
            char who[512];
            describe(x, who, sizeof who);
            sim_fail(&x->sim, "liveness", "%" PRIu64 " ms after the faults: %s%s", ms, why ? why : "?", who);
        }
        run_to(r, run_now_ms(r) + 20);
        x = r;
    }
}

// ---- phases ---------------------------------------------------------------------------------------------
static void on_plan_event(struct run *r, void *data, uint64_t number)
{
    if (!r->faults_over)
        run_event(r, data);
}

static void on_start(struct run *r, void *data, uint64_t number)
{
    struct sim_node *n = data;
    if (n->wanted)
        sim_node_start(n);
}

static void on_tick(struct run *r, void *data, uint64_t number)
{
    if (r->sim.rest) // there is no operator any more
        return;
    if (run_damage_passes_for_valid(r) && sim_excused(&r->sim, EXCUSE_FOREIGN_BLOCK))
        end_early(r);
    run_service_tick(r);
    run_slow_tick(r);
    run_mild_tick(r);
    if (!run_pauses_strike(r) && (r->faults_over || !r->sim.plan->latency_ms))
        run_repair_tick(r);
    run_damage_tick(r);
    run_after(r, TICK_MS, on_tick, NULL, 0);
}

static void start_site(struct run *r)
{
    struct sim *s = &r->sim;
    const struct plan *p = s->plan;
    run_growth_prepare(r);
    for (unsigned i = 0; i < sim_cluster_count(s->cluster); i++)
        run_after(r, plan_between(&r->random, 0, 300), on_start, sim_cluster_node(s->cluster, i), 0);
    for (size_t i = 0; i < p->events_count; i++) {
        if (p->events[i].site != s->site || (p->pause_ms && plan_kind_is_fault(p->events[i].kind)))
            continue;
        run_event_prepare(r, &p->events[i]);
        run_after(r, p->events[i].at_ms, on_plan_event, &p->events[i], 0);
    }
    run_after(r, TICK_MS, on_tick, NULL, 0);
    sim_load_start(s->load);
}

static void begin(struct run *r)
{
    struct sim *s = &r->sim;
    const struct plan *p = s->plan;
    struct world_times times = {p->net_us_min, p->net_us_max, p->disk_us_min, p->disk_us_max, 20, p->zone_us};
    s->world = world_new(p->seed);
    world_set_times(s->world, &times);
    run_size_zones(r);
    if (p->latency_ms)
        world_set_disks(s->world, p->appends_block ? WORLD_APPENDS_BLOCK : WORLD_CALLS_WAIT);
    if (p->latency_ms)
        run_show_hung_disks(r);
    if (r->report && r->report->same_as)
        world_shake_memory(s->world, (uint64_t)getpid());
    if (s->trace || (r->report && r->report->keep_lines))
        world_set_trace(s->world, run_trace_line, r);
    if (p->mirror)
        run_mirror_begin(r);
    for (struct run *x = r; x; x = x->standby) {
        x->sim.cluster = sim_cluster_new(&x->sim);
        x->begin_ms = world_now(s->world) / 1000;
        x->sim.checks = sim_checks_new(&x->sim);
        run_copies_begin(x);
        x->sim.load = sim_load_new(&x->sim);
    }
    world_set_observer(s->world, on_event, r);
    for (struct run *x = r; x; x = x->standby)
        start_site(x);
}

static bool all_is_well(struct run *r, const char **why_not)
{
    run_repair_tick(r);
    const char *open = run_repair_open(r);
    if (!open && r->sim.site == 1 && sim_cluster_is_well(r->sim.cluster, why_not)) // as site 0 is
        open = run_mirror_open(run_of(r->sim.peer));
    if (open)
        *why_not = open;
    return !open && sim_cluster_is_well(r->sim.cluster, why_not);
}

// A producer without acknowledgements can fill tiny segments faster than a slow disk starts new ones. No
// follower can catch up beside that load, so the cluster then has to become well without it.
static void stop_overload(struct run *r)
{
    mono_us now = world_now(r->sim.world);
    if (!r->faults_over || now < r->healed_us + OVERLOAD_US)
        return;
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct world_host *host = sim_cluster_node(r->sim.cluster, i)->host;
        if (world_host_has_backlog(host, "files", now - OVERLOAD_US) && sim_excused(&r->sim, EXCUSE_OVERLOAD))
            sim_load_stop(r->sim.load);
    }
}

static bool is_well_again(struct run *r, const char **why_not)
{
    stop_overload(r);
    return all_is_well(r, why_not);
}

static bool all_was_read(struct run *r, const char **why_not)
{
    *why_not = sim_load_waiting_for(r->sim.load);
    return sim_load_final_read_done(r->sim.load);
}

static bool store_is_settled(struct run *r, const char **why_not)
{
    *why_not = remote_log_unsettled(&r->sim);
    if (!*why_not)
        return true;
    run_copies_accept(r);
    run_to(r, run_now_ms(r) + STORE_LOOK_MS);
    return false;
}

// A quick autopilot may move partitions while the orphans wait, and a new leader's delete delay begins anew.
static uint64_t store_settle_ms(const struct plan *p)
{
    return p->settle_ms + (uint64_t)SIM_DELETE_DELAY_MS_MAX * (p->autopilot_ms > 0 ? 2 : 1);
}

// What was found while the faults lasted has its time to go. A repair may cause a problem on the other site.
static void become_healthy(struct run *r)
{
    uint64_t until = run_now_ms(r) + HEALTHY_MS;
    mono_us since = world_now(r->sim.world);
    for (struct run *x = r; x; x = x->standby) {
        run_truth_check_losses(x);
        run_health_hurry(x);
    }
    for (struct run *x = r; x;) {
        const char *problem =
            run_health_is_newer(x, since) ? run_truth_remains(x) : "a broker does not examine itself";
        if (!problem) {
            x = x->standby;
            continue;
        }
        if (run_now_ms(r) >= until)
            sim_fail(&x->sim, "health-clears", "%d ms after all was well: %s", HEALTHY_MS, problem);
        run_follow_advice(x, RUN_ALL_ADVICE);
        run_to(r, run_now_ms(r) + 20);
        x = r;
    }
}

static void become_well(struct run *r)
{
    struct sim_note note = {.kind = NOTE_WELL, .client = -1};
    settle(r, r->sim.plan->settle_ms, is_well_again);
    for (struct run *x = r; x; x = x->standby)
        sim_note(&x->sim, &note);
}

// The nodes that are away stay so until then.
static void serve_without_absent(struct run *r)
{
    uint64_t until = run_now_ms(r) + r->sim.plan->settle_ms;
    for (const char *why; (why = run_outage_open(r)) != NULL; run_to(r, run_now_ms(r) + TICK_MS))
        if (run_now_ms(r) >= until)
            sim_fail(&r->sim, "synced-cluster-serves", "%s, although only a minority of its replicas is away",
                     why);
}

static void heal(struct run *r)
{
    struct sim *s = &r->sim;
    r->faults_over = true;
    r->healed_us = world_now(s->world);
    sim_trace(s, "run", "the faults are over");
    run_heal(r);
    run_copies_go(r);
    s->calm = true;
    struct sim_note note = {.kind = NOTE_CALM, .client = -1};
    sim_note(s, &note);
    run_start_all(r);
    run_repair_tick(r);
}

static void end(struct run *r)
{
    struct sim *s = &r->sim;
    run_to(r, run_now_ms(r) + s->plan->calm_ms);
    sim_trace(s, "run", "all is well, clients finish");
    for (struct run *x = r; x; x = x->standby)
        sim_load_stop(x->sim.load);
    settle(r, s->plan->settle_ms, load_is_idle);
    run_slow_check_latency(r);
    if (s->mirror) { // the consumers' last pass waits for that
        s->mirror->finished = true;
        become_well(r);
        run_to(r, run_now_ms(r) + (s->mirror->copying ? SIM_MIRROR_SYNC_MS : 0));
        s->mirror->caught_up = true;
        settle(r, s->plan->settle_ms, load_is_idle);
    }
    for (struct run *x = r; x; x = x->standby)
        x->sim.quiet = true;
    become_well(r);
    if (s->store)
        settle(r, store_settle_ms(s->plan), store_is_settled);
    sim_trace(s, "run", "everything is read");
    for (struct run *x = r; x; x = x->standby)
        sim_load_final_read(x->sim.load);
    settle(r, s->plan->settle_ms, all_was_read);
    become_well(r);
    for (struct run *x = r; x; x = x->standby)
        sim_checks_at_end(x->sim.checks);
    for (struct run *x = r; x; x = x->standby)
        run_copies_check_replicas(x);
    become_healthy(r);
    settle(r, s->plan->settle_ms, load_is_idle);
    if (s->mirror) // what the operator has deleted is copied anew
        settle(r, s->plan->settle_ms, all_is_well);
}

// ---- rest -----------------------------------------------------------------------------------------------
static bool nodes_are_well(struct run *r, const char **why_not)
{
    return sim_cluster_is_well(r->sim.cluster, why_not);
}

// Some runs go on for a while, so that what waits for its time is done.
static void idle(struct run *r)
{
    if (r->sim.plan->seed % IDLE_RUNS != 0)
        return;
    run_to(r, run_now_ms(r) + SIM_IDLE_MS);
    sim_note(&r->sim, &(struct sim_note){.kind = NOTE_IDLE, .client = -1});
}

static void note_rest(struct run *r, struct sim_node *n)
{
    struct sim_held held;
    run_to(r, run_now_ms(r) + REST_MS);
    for (unsigned ms = 0; ms < TAILS_GO_MS && sim_node_has_tails(n); ms += REST_MS)
        run_to(r, run_now_ms(r) + REST_MS);
    for (unsigned ms = 0; ms < PIPELINES_END_MS && sim_node_serves_pipelines(n); ms += REST_MS)
        run_to(r, run_now_ms(r) + REST_MS);
    settle(r, r->sim.plan->settle_ms, nodes_are_well);
    sim_node_held(n, &held);
    struct sim_note note = {.kind = NOTE_REST, .node = n, .client = -1, .held = &held};
    sim_note(&r->sim, &note);
}

// All clients leave, and one node is stopped in order and started again: what it held before is compared with
// what it needs.
static void rest(struct run *r)
{
    struct sim *s = &r->sim;
    struct sim_node *n = sim_cluster_node(s->cluster, (unsigned)(s->plan->seed % plan_nodes(s->plan)));
    uint64_t life = n->life, until = run_now_ms(r) + s->plan->settle_ms;
    // A node may refuse to start on a rotten disk, and no operator is left to replace it.
    if (!n->wanted || s->plan->mode == PLAN_BREAK || vfs_faulty_rotten(world_host_disk(n->host)) > 0)
        return;
    sim_load_free(s->load);
    s->rest = true;
    idle(r);
    note_rest(r, n);
    run_node_of(r, n)->stop_down_ms = 1;
    sim_node_stop(n);
    while (n->life == life && run_now_ms(r) < until)
        run_to(r, run_now_ms(r) + 20);
    note_rest(r, n);
}

static void put_result(struct run *r)
{
    struct sim *s = &r->sim;
    struct sim_result *result = &r->report->result;
    result->tally = (s->site ? s->peer : s)->tally; // either site may end a run
    result->steps = s->step;
    result->virtual_ms = run_now_ms(r);
    result->trace_hash = world_trace_hash(s->world);
    memcpy(result->counts, s->counts, sizeof result->counts);
    memcpy(r->report->skipped, s->skipped, sizeof r->report->skipped);
    for (int k = 0; s->peer && k < PLAN_KINDS_COUNT; k++) {
        result->counts[k] += s->peer->counts[k];
        r->report->skipped[k] += s->peer->skipped[k];
    }
}

static void free_site(struct run *r)
{
    struct sim *s = &r->sim;
    if (s->load)
        sim_load_free(s->load);
    run_clone_free(r);
    sim_cluster_free(s->cluster);
    sim_checks_free(s->checks);
    s->checks = NULL;
    run_health_free(r);
    run_damage_free(r);
    run_copies_free(r);
    run_recovery_free(r);
    run_pauses_free(r);
    while (r->laters) {
        struct run_later *l = r->laters;
        r->laters = l->next;
        free(l);
    }
}

static void finish(struct run *r)
{
    struct sim *s = &r->sim;
    if (r->report) {
        put_result(r);
        compare_ends(r);
    }
    for (struct run *x = r; x; x = x->standby)
        x->over = true;
    world_set_observer(s->world, NULL, NULL);
    for (struct run *x = r; x; x = x->standby)
        free_site(x);
    world_free(s->world);
    run_mirror_free(r);
    if (r->report)
        r->report->done = true;
}

static void end_early(struct run *r)
{
    if (r->report) {
        put_result(r);
        compare_ends(r);
        r->report->done = true;
    }
    if (r->sim.trace)
        (void)fflush(r->sim.trace);
    _exit(0);
}

void run_end_as_reported(struct run *r, const char *checker, const char *reason)
{
    run_loss_check_records(r);
    sim_trace(&r->sim, "LOSS", "reported %u times; %s: %s", r->reports, checker, reason);
    end_early(r);
}

void run_plan(const struct plan *p, FILE *trace, struct run_report *report)
{
    struct run *r = calloc(1, sizeof *r);
    MUST(r != NULL);
    r->sim.plan = p;
    r->sim.trace = trace;
    r->report = report;
    r->random = plan_random_make(p->seed, "run");
    begin(r);
    if (p->pause_ms)
        run_pauses(r);
    else
        run_to(r, p->faults_ms);
    run_slow_check_latency(r);
    for (struct run *x = r; x && p->proves && plan_is_replicated(p); x = x->standby)
        serve_without_absent(x);
    for (struct run *x = r; x; x = x->standby)
        heal(x);
    become_well(r);
    end(r);
    rest(r->standby && plan_chance(&r->random, 50) ? r->standby : r);
    finish(r);
    free(r);
}

void sim_run(const struct plan *p, FILE *trace, struct sim_result *out)
{
    struct run_report *report = calloc(1, sizeof *report);
    MUST(report != NULL);
    run_plan(p, trace, report);
    *out = report->result;
    free(report);
}
