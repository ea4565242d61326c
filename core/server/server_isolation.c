// SPDX-License-Identifier: Apache-2.0
// Sends the clients away when this broker is cut off from the cluster. core/replica_rules/isolation.h has the
// rules.
//
// Such a broker never learns that it was replaced and keeps naming itself as the leader, so its clients would
// stay. A closed connection makes them ask another broker. All calls are made on the broker loop.
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/replica_rules/isolation.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/server_priv.h"

struct server_isolation {
    struct server *server;           // whose
    struct isolation state;          // the decision
    struct node_timer timer;         // the next step
    struct channel_request question; // to an active controller on another node
    struct node_task confirm;        // to this node's controller
    struct node_task confirmed;      // back to the broker loop
    bool has_quorum;                 // what `confirmed` brings
    bool asking, confirming;         // which of the two questions are under way
    bool stopped;                    // nothing is asked or decided any more
};

// A fenced replica cannot take over, so it counts neither way. A one-way peer counts as silent: a broker that
// cannot send still hears one last probe from each.
static bool replicas_are_silent(struct server *s)
{
    const struct image *image = s->published;
    bool any = false;
    for (struct image_walk w = {0}; image && image_walk_next(image, IMAGE_SET_REPLICA, s->config->id, &w);) {
        const struct image_partition *p = w.partition;
        for (int32_t i = 0; i < p->replicas_count; i++) {
            const struct image_broker *b = image_broker(image, partition_replicas(p)[i]);
            if (!b || b->fenced || b->id == s->config->id)
                continue;
            enum peer_state state = failure_detector_peer(s->broker.detector, b->id).state;
            if (state != PEER_SILENT && state != PEER_ONE_WAY)
                return false;
            any = true;
        }
    }
    return any;
}

// ---- acting

struct closing {
    struct node_task task;       // on a data loop
    struct admission *admission; // knows the connections
};

static void close_cb(struct node_task *t)
{
    admission_close_all(LIST_ENTRY(t, struct closing, task)->admission);
    mem_free(t);
}

static void follow_phase(struct server_isolation *w)
{
    struct server *s = w->server;
    bool turn_away = w->state.phase == ISOLATION_TURNING_AWAY;
    if (atomic_exchange(&s->turns_away, turn_away) == turn_away)
        return;
    if (!turn_away) {
        log_info(s->log, "broker", "accepting connections again", "isolated=%s",
                 w->state.phase == ISOLATION_ALONE ? "true" : "false");
        return;
    }
    log_warn(s->log, "broker",
             "the controller and all other replicas are silent; closing connections so that clients find the "
             "new leaders",
             "setting=%s", "kraft.failover.silence.ms");
    for (unsigned i = 0; i < s->data_loops_count; i++) {
        struct closing *c = mem_alloc(sizeof *c);
        *c = (struct closing){.task.run = close_cb, .admission = s->broker_quotas.admission};
        node_loop_post(s->data_loops[i], &c->task);
    }
}

static void heard(struct server_isolation *w)
{
    if (w->stopped || w->state.phase == ISOLATION_CONNECTED)
        return;
    isolation_heard(&w->state);
    follow_phase(w);
    if (!node_timer_running(&w->timer))
        node_timer_start(w->server->broker_loop, &w->timer, w->server->config->quick_fencing_ms);
}

// ---- asking the controller

static bool controller_is_local(const struct server *s)
{
    return s->controller_loop && controller_channel_active(s->heartbeats) == s->config->id;
}

void server_isolation_answered(struct server_isolation *w)
{
    if (!controller_is_local(w->server))
        heard(w);
}

static int encode_question(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    return 0; // ApiVersions has no body in version 0
}

static enum channel_verdict answer_cb(struct channel_request *r, int err, const void *response,
                                      struct slice body)
{
    struct server_isolation *w = LIST_ENTRY(r, struct server_isolation, question);
    w->asking = false;
    if (err == 0)
        server_isolation_answered(w);
    return CHANNEL_DONE;
}

static void confirmed_cb(struct node_task *t)
{
    struct server_isolation *w = LIST_ENTRY(t, struct server_isolation, confirmed);
    w->confirming = false;
    if (w->has_quorum)
        heard(w);
}

static void committed_cb(void *data, int err, log_offset base_offset)
{
    struct server_isolation *w = data;
    w->has_quorum = err == 0;
    node_loop_post(w->server->broker_loop, &w->confirmed);
}

// A controller on this node answers even when it is cut off too. Only a commit shows that it is not.
static void confirm_cb(struct node_task *t)
{
    struct server_isolation *w = LIST_ENTRY(t, struct server_isolation, confirm);
    int err = quorum_confirm(controller_node_quorum(w->server->controller), committed_cb, w);
    if (err != 0)
        committed_cb(w, err, -1);
}

static void ask_controller(struct server_isolation *w)
{
    struct server *s = w->server;
    if (controller_is_local(s)) {
        if (!w->confirming)
            node_loop_post(s->controller_loop, &w->confirm);
        w->confirming = true;
    } else if (!w->asking) {
        w->asking = true;
        controller_channel_send(s->heartbeats, &w->question);
    }
}

// ---- deciding

static void step_cb(struct node_timer *t)
{
    struct server_isolation *w = LIST_ENTRY(t, struct server_isolation, timer);
    struct server *s = w->server;
    isolation_step(&w->state, replicas_are_silent(s), node_now(s->broker_loop));
    follow_phase(w);
    if (isolation_needs_timer(&w->state)) {
        node_timer_start(s->broker_loop, t, s->config->quick_fencing_ms);
        ask_controller(w);
    }
}

void server_isolation_note(struct server_isolation *w, enum peer_state state)
{
    if (state == PEER_ALIVE)
        heard(w);
    else if (!w->stopped && !isolation_needs_timer(&w->state))
        node_timer_start(w->server->broker_loop, &w->timer, 0);
}

struct server_isolation *server_isolation_start(struct server *s)
{
    struct server_isolation *w = mem_alloc(sizeof *w);
    *w = (struct server_isolation){
        .server = s,
        .state.period = (mono_us)s->config->quick_fencing_ms * 1000,
        .state.grace = (mono_us)s->config->pause_grace_ms * 1000,
        .timer.fire = step_cb,
        .question = {.api = KP_API_API_VERSIONS, .encode = encode_question, .answer = answer_cb},
        .confirm.run = confirm_cb,
        .confirmed.run = confirmed_cb};
    return w;
}

void server_isolation_stop(struct server_isolation *w)
{
    w->stopped = true;
    node_timer_stop(w->server->broker_loop, &w->timer);
    controller_channel_cancel(w->server->heartbeats, &w->question);
}

void server_isolation_free(struct server_isolation *w)
{
    mem_free(w);
}
