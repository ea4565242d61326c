// SPDX-License-Identifier: Apache-2.0
// The operator of --mistakes: it repairs only what health lists, in the way that the next step says.
//
// A problem without a row is one that passes when its fault ends. In other plans, the operator only comes
// here at the end, to confirm the losses.
#include "core/config/tier_config.h"
#include "core/controller/autopilot_state.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

static const struct image *image_of(struct run *r)
{
    return sim_node_image(sim_cluster_active(r->sim.cluster));
}

static void start(struct run *r, struct sim_node *n)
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
    start(r, sim_broker(&r->sim, s->node));
}

static void start_voters(struct run *r, const struct problem_subject *s)
{
    for (unsigned i = 0; i < r->sim.plan->controllers; i++)
        start(r, sim_cluster_node(r->sim.cluster, i));
}

// `partitions explain` says to start a replica that is down, and to accept the loss where the last in-sync
// replica has lost its disk.
static void explain(struct run *r, const struct problem_subject *s)
{
    const struct image_partition *p = topic_partition(image_topic_named(image_of(r), s->topic), s->partition);
    for (int32_t i = 0; i < p->replicas_count; i++)
        start(r, sim_broker(&r->sim, partition_replicas(p)[i]));
    if (p->leader == LEADER_NONE)
        run_elect_where_disks_are_lost(r);
}

static void confirm_losses(struct run *r, const struct problem_subject *s)
{
    char topic[32];
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(s->topic));
    run_truth_see_losses(r);
    sim_load_confirm_losses(r->sim.load, topic, image_offset(image_of(r)));
}

static void retry_dirs(struct run *r, const struct problem_subject *s)
{
    run_retry_offline_dir(r, sim_broker(&r->sim, s->node));
}

static void add_voter(struct run *r, const struct problem_subject *s)
{
    run_rejoin(r, sim_broker(&r->sim, s->node));
    run_node_of(r, sim_broker(&r->sim, s->node))->joins = false; // health reminds the operator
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
            .len > 0)
        sim_load_configure(r->sim.load, NULL, -1, CLEANUP_PAUSED_KEY, NULL);
}

static const struct {
    const char *words; // of the next step; the run fails if it no longer has them
    void (*follow)(struct run *r, const struct problem_subject *s);
} actions[PROBLEMS] = {
    [PROBLEM_NO_CONTROLLER] = {"start voters", start_voters},
    [PROBLEM_OFFLINE_PARTITIONS] = {"partitions explain", explain},
    [PROBLEM_UNDER_MIN_ISR] = {"partitions explain", explain},
    [PROBLEM_UNDER_REPLICATED] = {"partitions explain", explain},
    [PROBLEM_RECORDS_LOST] = {"losses confirm", confirm_losses},
    [PROBLEM_LOG_DIR_OFFLINE] = {"log-dirs retry", retry_dirs},
    [PROBLEM_BROKER_DOWN] = {"start it", start_node},
    [PROBLEM_BROKER_UNREACHABLE] = {"check its process", start_node},
    [PROBLEM_VOTER_BEHIND] = {"start it", start_node},
    [PROBLEM_CONTROLLER_WITHOUT_VOTE] = {"quorum add", add_voter},
    [PROBLEM_AUTOPILOT_PAUSED] = {"autopilot resume", resume_autopilot},
    [PROBLEM_TINY_THROTTLE] = {"remove its replication throttle", remove_throttle},
    [PROBLEM_CLEANUP_PAUSED] = {"cleanup resume", resume_cleanup},
};

void run_follow_advice(struct run *r)
{
    if (run_now_ms(r) < r->distracted_ms && !r->faults_over)
        return;
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    run_health(r, &list);
    for (const struct finding *f = list.first; f; f = f->next) {
        ptrdiff_t problem = f->type - problem_types;
        if (!actions[problem].follow || (!r->sim.plan->mistakes && problem != PROBLEM_RECORDS_LOST))
            continue;
        if (!strstr(f->type->next_step, actions[problem].words))
            sim_fail(&r->sim, "advice-is-followed",
                     "the next step of %s no longer says '%s'; update advice.c", f->type->code,
                     actions[problem].words);
        if (problem == PROBLEM_NO_CONTROLLER ||
            sim_cluster_active(r->sim.cluster)) // it may just have been restarted
            actions[problem].follow(r, &f->subject);
    }
    arena_fini(&arena);
}
