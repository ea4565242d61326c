// SPDX-License-Identifier: Apache-2.0
// The operator of --mistakes: it repairs only what health lists, in the way that the next step says.
//
// A problem without a row is one that passes when its fault ends. In other plans, the operator only comes
// here at the end, for what the run has left behind.
#include "core/config/cleanup_pause.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"
#include "core/metadata/cleanup_hold.h"

#define AGAIN_MS 3000    // before a command for the same node is repeated
#define PATIENCE_MS 5000 // with nothing else left to do, before the operator risks records
#define LOW_PERCENT 10   // of a disk that is free
#define LARGE_DISK_BYTES (4ULL << 30)

static const struct image *image_of(struct run *r)
{
    return sim_node_image(sim_cluster_active(r->sim.cluster));
}

void run_start_forgotten(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    if (!x->forgotten || n->booted)
        return;
    sim_trace(&r->sim, "advice", "n%u is started", n->index);
    x->forgotten = x->down_to_end = false;
    run_restart_after(r, n, 0);
}

static void start_node(struct run *r, const struct problem_subject *s)
{
    run_start_forgotten(r, sim_broker(&r->sim, s->node));
}

static void start_voters(struct run *r, const struct problem_subject *s)
{
    for (unsigned i = 0; i < r->sim.plan->controllers; i++)
        run_start_forgotten(r, sim_cluster_node(r->sim.cluster, i));
}

// `partitions explain` says to start the brokers that are down. Returns whether every replica is available.
static bool start_replicas(struct run *r, const struct image_partition *p)
{
    bool available = true;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        const struct image_broker *b = image_broker(image_of(r), partition_replicas(p)[i]);
        if (!image_broker_active(b))
            run_start_forgotten(r, sim_broker(&r->sim, partition_replicas(p)[i]));
        available &= image_broker_active(b) && sim_node_is_registered(sim_broker(&r->sim, b->id), b) &&
                     (unsigned)b->log_dirs_count == sim_broker(&r->sim, b->id)->dirs_count;
    }
    return available;
}

static void bring_replicas_back(struct run *r, const struct problem_subject *s)
{
    const struct image_topic *t = image_topic_named(image_of(r), s->topic);
    if (t && topic_partition(t, s->partition)) // a broker's finding may be of a deleted topic
        (void)start_replicas(r, topic_partition(t, s->partition));
}

// Its last resort is an unclean election, to which only the loss of a disk may force the operator.
static void bring_partition_back(struct run *r, const struct problem_subject *s)
{
    const struct image_topic *t = image_topic_named(image_of(r), s->topic);
    if (!start_replicas(r, topic_partition(t, s->partition)))
        r->leaderless_ms = run_now_ms(r);
    if (run_now_ms(r) < r->leaderless_ms + PATIENCE_MS)
        return;
    const struct ledger_partition *p = sim_ledger_add(sim_checks_ledger(r->sim.checks), t, s->partition);
    if (!replica_set_lost_a_disk(&p->replicas))
        sim_fail(&r->sim, "advice-is-followed", "%s-%d needs an unclean election, but has lost no disk",
                 p->topic, p->partition);
    sim_load_elect_unclean(r->sim.load, p->topic, p->partition);
}

static void confirm_losses(struct run *r, const struct problem_subject *s)
{
    char topic[32];
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(s->topic));
    run_truth_see_losses(r);
    sim_load_confirm_losses(r->sim.load, topic, image_offset(image_of(r)));
}

static void confirm_restores(struct run *r, const struct problem_subject *s)
{
    char topic[32];
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(s->topic));
    sim_load_confirm_restores(r->sim.load, topic, image_offset(image_of(r)));
}

static bool is_time_to_ask(struct run *r, struct sim_node *n)
{
    struct run_node *x = run_node_of(r, n);
    if (x->asked_ms != 0 && run_now_ms(r) < x->asked_ms + AGAIN_MS)
        return false;
    x->asked_ms = run_now_ms(r);
    return true;
}

static void retry_dirs(struct run *r, const struct problem_subject *s)
{
    struct sim_node *n = sim_broker(&r->sim, s->node);
    if (n->stopping || !is_time_to_ask(r, n))
        return;
    run_node_of(r, n)->stop_down_ms = 1; // it restarts in place
    sim_load_retry_log_dirs(r->sim.load, s->node);
}

// A warning that no fault explains fails the run here, since it may end by itself.
static void restart_after_damage(struct run *r, const struct problem_subject *s)
{
    struct sim_node *n = sim_broker(&r->sim, s->node);
    bool has_cause = run_node_of(r, n)->replay_met_fault;
    if (!has_cause && r->faults_over && !n->stopping)
        sim_fail(&r->sim, "advice-is-followed",
                 "n%u has not replayed its journal, and none of the logs with a cutoff file was damaged",
                 n->index);
    if (n->stopping || !has_cause)
        return;
    sim_trace(&r->sim, "advice", "n%u is restarted", n->index);
    run_node_of(r, n)->stop_down_ms = 1;
    sim_node_stop(n);
}

static void add_voter(struct run *r, const struct problem_subject *s)
{
    struct sim_node *n = sim_broker(&r->sim, s->node);
    if (is_time_to_ask(r, n))
        sim_load_operate(r->sim.load,
                         &(struct plan_event){.kind = PLAN_VOTER_ADD, .node = (int)n->index, .other = -1});
}

static void set_clocks(struct run *r, const struct problem_subject *s)
{
    for (unsigned i = 0; r->sim.quiet && i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        world_clock_jump(n->host, -run_node_of(r, n)->jumped_ms);
        run_node_of(r, n)->jumped_ms = 0;
    }
}

static bool is_low(const struct sim_node *n)
{
    return vfs_faulty_free_percent(world_host_disk(n->host)) < LOW_PERCENT;
}

// A fast producer can fill the smallest disk of an uneven plan. A warning about any other disk must end by
// itself.
static void enlarge_disk(struct run *r, const struct problem_subject *s)
{
    struct sim_node *n = sim_broker(&r->sim, s->node);
    if (r->sim.plan->uneven && r->faults_over && is_low(n)) {
        sim_trace(&r->sim, "advice", "n%u gets a larger disk", n->index);
        vfs_faulty_set_size(world_host_disk(n->host), LARGE_DISK_BYTES, 0);
    }
}

// That disk can also fill up before all is well, and no replica on it catches up before it has room.
void run_enlarge_full_disks(struct run *r)
{
    bool has_low_disk = false;
    for (unsigned i = 0; r->sim.plan->uneven && r->faults_over && i < plan_nodes(r->sim.plan); i++)
        has_low_disk |= is_low(sim_cluster_node(r->sim.cluster, i));
    if (!has_low_disk)
        return;
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    for (const struct finding *f = list.first; f; f = f->next)
        if (f->type == &problem_types[PROBLEM_LOG_DIR_FULL])
            enlarge_disk(r, &f->subject);
    arena_fini(&arena);
}

// The retention that was lowered by mistake is shorter than a late retry. Its undo must come first.
static void restore_retention(struct run *r, const struct problem_subject *s)
{
    if (r->faults_over && !sim_load_awaits_removed(r->sim.load) &&
        slice_equal_str(s->topic, PLAN_TRIM_TOPIC_NAME))
        sim_load_configure(r->sim.load, PLAN_TRIM_TOPIC_NAME, -1, "retention.ms", NULL);
}

static void remove_throttle(struct run *r, const struct problem_subject *s)
{
    sim_load_configure(r->sim.load, NULL, s->node, "follower.replication.throttled.rate", NULL);
}

static void resume_autopilot(struct run *r, const struct problem_subject *s)
{
    sim_load_alter_autopilot(r->sim.load, AUTOPILOT_RESUME);
}

// A broker's finding may be a few seconds old.
static void resume_cleanup(struct run *r, const struct problem_subject *s)
{
    if (image_config_value(image_of(r), CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(CLEANUP_PAUSED_KEY))
                .len > 0 ||
        cleanup_hold_any_awaits_resume(image_of(r)))
        sim_load_configure(r->sim.load, NULL, -1, CLEANUP_PAUSED_KEY, NULL);
}

static const struct {
    const char *words; // of the next step; the run fails if it no longer has them
    void (*follow)(struct run *r, const struct problem_subject *s);
} actions[PROBLEMS] = {
    [PROBLEM_NO_CONTROLLER] = {"start the quorum's voters", start_voters},
    [PROBLEM_OFFLINE_PARTITIONS] = {"partitions explain", bring_partition_back},
    [PROBLEM_UNDER_MIN_ISR] = {"partitions explain", bring_replicas_back},
    [PROBLEM_UNDER_REPLICATED] = {"partitions explain", bring_replicas_back},
    // No plan destroys the last copy of a batch, so the records are never gone for good.
    [PROBLEM_UNREADABLE_RECORDS] = {"Start every replica", bring_replicas_back},
    [PROBLEM_RECORDS_LOST] = {"kraft-admin accept", confirm_losses},
    [PROBLEM_RESTORE_SET_ASIDE] = {"kraft-admin accept", confirm_restores},
    [PROBLEM_RESTORE_UNCONFIRMED] = {"kraft-admin accept", confirm_restores},
    [PROBLEM_LOG_DIR_OFFLINE] = {"log-dirs retry", retry_dirs},
    [PROBLEM_LOG_DIR_LOW] = {"enlarge the disk", enlarge_disk},
    [PROBLEM_JOURNAL_NOT_REPLAYED] = {"when the broker restarts", restart_after_damage},
    [PROBLEM_BROKER_DOWN] = {"start the broker", start_node},
    [PROBLEM_BROKER_UNREACHABLE] = {"check that the broker's process runs", start_node},
    [PROBLEM_VOTER_BEHIND] = {"start the voter", start_node},
    [PROBLEM_CONTROLLER_WITHOUT_VOTE] = {"quorum add", add_voter},
    [PROBLEM_TOO_FEW_VOTERS] = {"quorum add", add_voter},
    [PROBLEM_AUTOPILOT_PAUSED] = {"autopilot resume", resume_autopilot},
    [PROBLEM_CLOCK_AHEAD] = {"set the clocks right", set_clocks},
    [PROBLEM_TINY_THROTTLE] = {"remove the broker's replication throttle", remove_throttle},
    [PROBLEM_EXPIRED_ON_ARRIVAL] = {"a longer retention.ms", restore_retention},
    [PROBLEM_CLEANUP_PAUSED] = {"cleanup resume", resume_cleanup},
};

// Every run checks all the words, since few seeds meet the rare problems.
static void check_words(struct run *r)
{
    for (size_t i = 0; i < PROBLEMS; i++)
        if (actions[i].follow && !strstr(problem_types[i].next_step, actions[i].words))
            sim_fail(&r->sim, "advice-is-followed",
                     "the next step of %s no longer says '%s'; update advice.c", problem_types[i].code,
                     actions[i].words);
}

void run_follow_advice(struct run *r, enum run_advice which)
{
    check_words(r);
    if (!r->faults_over)
        r->leaderless_ms = run_now_ms(r);
    if (run_now_ms(r) < r->distracted_ms && !r->faults_over)
        return;
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    bool offline = false;
    for (const struct finding *f = list.first; f; f = f->next) {
        ptrdiff_t problem = f->type - problem_types;
        offline |= problem == PROBLEM_OFFLINE_PARTITIONS;
        if (!r->sim.plan->mistakes && !run_truth_is_due(r, f))
            continue;
        if (f->subject.mirror.len > 0 && which == RUN_ALL_ADVICE && run_truth_is_due(r, f))
            run_follow_mirror_advice(r, f);
        if (!actions[problem].follow)
            continue;
        if (problem == PROBLEM_NO_CONTROLLER ||
            sim_cluster_active(r->sim.cluster)) // it may just have been restarted
            actions[problem].follow(r, &f->subject);
    }
    if (!offline)
        r->leaderless_ms = run_now_ms(r);
    arena_fini(&arena);
}
