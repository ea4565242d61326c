// SPDX-License-Identifier: Apache-2.0
// The controller's periodic jobs, as one table.
//
// Four more timers run only while a fault is suspected: for a broker that refuses connections
// (controller_watch.c), a silent one (controller_silence.c), a leader that cannot commit
// (controller_penalties.c), and nodes that cannot reach this controller (controller_liveness_check.c).
#include "core/config/server_config.h"
#include "core/controller/controller_defaults.h"
#include "core/controller/security/controller_tokens.h"
#include "core/controller/undo/controller_history.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/retired_controllers.h"
#include "core/server/liveness/reach.h"

#define BALANCE_PAUSE_MS 250 // between the batches of a balance run, for clients to follow

// ---- jobs that need no records ----
// A broker is not to blame for heartbeats that this controller was too long paused to read.
static void discount_own_pause(struct controller_node *cn)
{
    mono_us now = node_now(cn->opts.loop), usual = (mono_us)CONTROLLER_PAUSE_MS * 1000;
    if (now - cn->ticked > usual)
        controller_sessions_extend(&cn->sessions, now - cn->ticked - usual, now);
    cn->ticked = now;
}

// Nor is it to blame for heartbeats that cannot arrive because this controller's port is closed.
static void excuse_shut_out_brokers(struct controller_node *cn)
{
    if (cn->state != CONTROLLER_SERVING)
        return;
    for (const struct image_broker *b = NULL; (b = image_broker_next(cn->committed, b)) != NULL;)
        if (reach_is_shut_out(cn->opts.reach, b->id))
            controller_session_touch(&cn->sessions, b->id, b->epoch, node_now(cn->opts.loop));
}

static void retry_activation(struct controller_node *cn)
{
    if (cn->state == CONTROLLER_ACTIVATING && cn->activate_again)
        controller_node_activate(cn);
}

static void propose_noop(struct controller_node *cn)
{
    mono_us idle = node_now(cn->opts.loop) - cn->last_proposal;
    if (cn->state == CONTROLLER_SERVING && list_is_empty(&cn->batches) &&
        idle >= (mono_us)cn->opts.idle_noop_ms * 1000)
        (void)quorum_propose_noop(cn->quorum); // refused: the next one will do
}

// ---- jobs whose deciders need the node ----
static void sweep_tokens(struct controller_node *cn, struct controller *c, struct record_list *records)
{
    if (cn->tokens_swept != 0 && (int64_t)((c->now - cn->tokens_swept) / 1000) <
                                     token_settings_of(&cn->opts.config->values).check_interval_ms)
        return;
    if (!controller_sweep_tokens(c, records))
        cn->tokens_swept = c->now;
}

static void sweep_history(struct controller_node *cn, struct controller *c, struct record_list *records)
{
    if (c->now >= cn->history_due)
        cn->history_due = c->now + (mono_us)controller_sweep_history(c, records) * 1000;
}

void controller_node_sweep_history_soon(struct controller_node *cn)
{
    cn->history_due = 0;
}

// ---- the table ----
enum job_timing {
    EACH_TICK,   // every CONTROLLER_TICK_MS
    EACH_PERIOD, // by a timer of its own
    // These two are decided in the operation of the rows above them.
    IF_IDLE, // if that has no records yet, so that its batch has room for all of this job's
    IF_DONE, // unless the row above has more to do
};

// A job has one of the four functions. The deciders run in the queue, and only while this node serves.
struct controller_job {
    const char *name;
    enum job_timing timing;
    void (*run)(struct controller_node *cn); // on every controller; it may queue operations of its own
    void (*decide)(struct controller *c, struct record_list *records);
    void (*decide_with_node)(struct controller_node *cn, struct controller *c, struct record_list *records);
    bool (*decide_part)(struct controller *c, struct record_list *records); // true: there is more to do
    uint32_t (*period_ms)(const struct controller_node *cn);                // of EACH_PERIOD; 0 never
    uint32_t pause_ms; // of EACH_PERIOD: instead of the period, while there is more to do
};

static uint32_t noop_period_ms(const struct controller_node *cn)
{
    return cn->opts.idle_noop_ms;
}

static uint32_t balance_period_ms(const struct controller_node *cn)
{
    return cn->opts.balance_interval_ms;
}

static uint32_t unclean_period_ms(const struct controller_node *cn)
{
    return cn->opts.unclean_interval_ms;
}

static const struct controller_job jobs[] = {
    {"discount this node's own pause", EACH_TICK, .run = discount_own_pause},
    {"excuse brokers that are shut out", EACH_TICK, .run = excuse_shut_out_brokers},
    {"retry elections, and expire sessions", EACH_TICK, .decide = controller_expire_sessions},
    {"follow min.insync.replicas", IF_IDLE, .decide = controller_follow_min_isr},
    {"review the defaults of topics", IF_IDLE, .decide = controller_defaults_review},
    {"remove expired tokens", IF_IDLE, .decide_with_node = sweep_tokens},
    {"forget retired controllers", IF_IDLE, .decide_with_node = retired_controllers_forget},
    {"sweep the history", IF_IDLE, .decide_with_node = sweep_history},
    {"note changes of the quorum", IF_IDLE, .decide_with_node = controller_node_watch_voters},
    {"remove departing brokers", EACH_TICK, .run = controller_node_continue_departures},
    {"switch mirrors, or move replicas", EACH_TICK, .run = controller_node_move_replicas},
    {"demote slow brokers", EACH_TICK, .run = controller_node_review_latency},
    {"run the autopilot, and replace voters", EACH_TICK, .run = autopilot_host_tick},
    {"retry the activation", EACH_TICK, .run = retry_activation},
    {"keep an idle log moving", EACH_PERIOD, .run = propose_noop, .period_ms = noop_period_ms},
    {"balance leaders", EACH_PERIOD, .decide_part = controller_balance_leaders,
     .period_ms = balance_period_ms, .pause_ms = BALANCE_PAUSE_MS},
    {"elect uncleanly", EACH_PERIOD, .decide_part = controller_elect_unclean, .period_ms = unclean_period_ms,
     .pause_ms = 1},
    {"sweep lapsed losses", IF_DONE, .decide_part = controller_sweep_losses},
};
_Static_assert(sizeof jobs / sizeof *jobs == CONTROLLER_JOBS, "each job has a place for its timer");

// ---- running them ----
struct job_op {
    struct controller_op op; // first member
    unsigned first;          // its first row
    bool more;               // its last decider has more to do
};

static bool decide_job(const struct controller_job *job, struct controller_node *cn, struct controller *c,
                       struct record_list *records)
{
    if (job->decide)
        job->decide(c, records);
    if (job->decide_with_node)
        job->decide_with_node(cn, c, records);
    return job->decide_part && job->decide_part(c, records);
}

static void decide_rows(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct job_op *j = (struct job_op *)op;
    j->more = decide_job(&jobs[j->first], op->node, c, records);
    for (unsigned i = j->first + 1; i < CONTROLLER_JOBS; i++) {
        bool follows =
            jobs[i].timing == IF_IDLE ? records->count == 0 : jobs[i].timing == IF_DONE && !j->more;
        if (!follows)
            break;
        j->more = decide_job(&jobs[i], op->node, c, records);
    }
}

static void reply(struct controller_op *op)
{
    const struct job_op *j = (struct job_op *)op;
    if (j->more && op->committed)
        node_timer_start(op->node->opts.loop, &op->node->job_timers[j->first].timer, jobs[j->first].pause_ms);
    controller_op_free(op);
}

static void begin_job(struct controller_node *cn, unsigned row)
{
    static const struct controller_op_type type = {
        .name = "periodic job", .decide = decide_rows, .reply = reply};
    if (jobs[row].run) {
        jobs[row].run(cn);
    } else if (cn->state == CONTROLLER_SERVING) {
        struct job_op *j = (struct job_op *)controller_op_new(cn, &type, sizeof *j);
        j->first = row;
        controller_node_submit(cn, &j->op);
    }
}

static void tick_cb(struct node_timer *t)
{
    struct controller_node *cn = LIST_ENTRY(t, struct controller_node, tick);
    for (unsigned i = 0; i < CONTROLLER_JOBS; i++)
        if (jobs[i].timing == EACH_TICK)
            begin_job(cn, i);
    node_timer_start(cn->opts.loop, t, CONTROLLER_TICK_MS);
}

static void period_cb(struct node_timer *t)
{
    struct job_timer *own = LIST_ENTRY(t, struct job_timer, timer);
    struct controller_node *cn = own->node;
    unsigned row = (unsigned)(own - cn->job_timers);
    begin_job(cn, row);
    node_timer_start(cn->opts.loop, t, jobs[row].period_ms(cn));
}

void controller_jobs_start(struct controller_node *cn)
{
    cn->tick.fire = tick_cb;
    node_timer_start(cn->opts.loop, &cn->tick, CONTROLLER_TICK_MS);
    for (unsigned i = 0; i < CONTROLLER_JOBS; i++) {
        cn->job_timers[i] = (struct job_timer){.timer.fire = period_cb, .node = cn};
        if (jobs[i].timing == EACH_PERIOD && jobs[i].period_ms(cn) > 0)
            node_timer_start(cn->opts.loop, &cn->job_timers[i].timer, jobs[i].period_ms(cn));
    }
}

void controller_jobs_stop(struct controller_node *cn)
{
    node_timer_stop(cn->opts.loop, &cn->tick);
    for (unsigned i = 0; i < CONTROLLER_JOBS; i++)
        node_timer_stop(cn->opts.loop, &cn->job_timers[i].timer);
}
