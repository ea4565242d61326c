// SPDX-License-Identifier: Apache-2.0
// The controller half's life: start, leadership, committed images, observers of the log, and the end.
#include "core/metadata/demotion.h"
#include "core/server/active/controller_node_priv.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_liveness_check.h"
#include "core/server/liveness/connection_watch.h"
#include "core/server/liveness/reach.h"

#define OF(ptr, field)                                                                                       \
    ((struct controller_node *)(void *)((char *)(ptr)-offsetof(struct controller_node, field)))

static void turn_end_cb(struct node_hook *h)
{
    struct controller_node *cn = OF(h, turn_end);
    if (cn->quorum && !(list_is_empty(&cn->queue) && list_is_empty(&cn->asking)))
        controller_node_process(cn);
}

// ---- leadership -----------------------------------------------------------------------------------------
void controller_node_activated(struct controller_node *cn)
{
    if (cn->state != CONTROLLER_ACTIVATING)
        return;
    cn->state = CONTROLLER_SERVING;
    log_info(cn->opts.log, "controller", "this node is the active controller", "epoch=%d offset=%lld",
             quorum_term(cn->quorum), (long long)image_offset(cn->committed));
    controller_node_fence_gone_brokers(cn);
    controller_node_continue_departures(cn);
}

static void resign(struct controller_node *cn)
{
    if (cn->state == CONTROLLER_FOLLOWING)
        return;
    cn->state = CONTROLLER_FOLLOWING;
    controller_node_drop_watches(cn);
    image_unref(cn->latest);
    cn->latest = NULL;
    // What is in flight is answered by its own callback (ERR_CANCELED), or, if it was committed after all, as
    // done.
    controller_node_fail_list(&cn->asking, KE_NOT_CONTROLLER);
    controller_node_fail_list(&cn->queue, KE_NOT_CONTROLLER);
    log_info(cn->opts.log, "controller", "this node is no longer the active controller", "epoch=%d",
             quorum_term(cn->quorum));
}

static void time_election(struct controller_stats *stats, node_id leader, mono_us now)
{
    if (leader < 0 && !stats->leaderless_since) {
        stats->leaderless_since = now;
    } else if (leader >= 0 && stats->leaderless_since) {
        metric_record_owned(&stats->election_time, now - stats->leaderless_since, 1);
        stats->leaderless_since = 0;
    }
}

static void leadership_hook(void *data, bool active, node_id leader, leader_epoch term)
{
    struct controller_node *cn = data;
    if (cn->stats)
        time_election(cn->stats, leader, node_now(cn->opts.loop));
    if (leader >= 0 && cn->opts.on_leader)
        cn->opts.on_leader(cn->opts.data, leader, term);
    if (leader >= 0) {
        cn->followed_leader = -1; // the quorum reaches this node again, and knows better
        controller_liveness_check_release(cn);
    }
    if (!active) {
        resign(cn);
        log_info(cn->opts.log, "controller", "leadership changed", "leader=%d epoch=%d", leader, term);
        return;
    }
    if (cn->state != CONTROLLER_FOLLOWING)
        resign(cn); // another term of our own: what was computed before is void
    cn->state = CONTROLLER_ACTIVATING;
    MUST(list_is_empty(&cn->queue) && list_is_empty(&cn->asking));
    cn->latest = quorum_image(cn->quorum);
    controller_sessions_reset(&cn->sessions, node_now(cn->opts.loop));
    cn->ticked = node_now(cn->opts.loop);
    controller_node_activate(cn);
}

static bool is_missing_hook(void *data, node_id leader)
{
    struct controller_node *cn = data;
    return controller_liveness_check_poll(cn, leader, NULL, cn->quick_election_ms) == NODE_LIVENESS_MISSING;
}

static bool is_demoted_for_its_network(void *data, node_id id)
{
    struct controller_node *cn = data;
    struct demotion d = demotion_of(cn->committed, id);
    return demotion_moves_leaders(d.state) && d.state != DEMOTION_MAINTENANCE &&
           (d.cause.resource == SLOW_NETWORK || d.cause.resource == SLOW_OUTBOUND);
}

static uint32_t penalty_hook(void *data, node_id voter)
{
    struct controller_node *cn = data;
    if (cn->committed && voter == cn->opts.controller->id)
        reach_note_networks(cn->opts.reach, is_demoted_for_its_network, cn);
    bool demoted = cn->committed && broker_is_demoted(cn->committed, voter);
    return reach_penalty(cn->opts.reach, voter, node_now(cn->opts.loop)) +
           (demoted ? QUORUM_PENALTY_DEMOTED : 0);
}

static void cut_off_hook(void *data, bool cut_off)
{
    struct controller_node *cn = data;
    cn->opts.on_cut_off(cn->opts.data, cut_off);
}

static void clone_hook(void *data, const char *reason)
{
    struct controller_node *cn = data;
    cn->opts.on_clone(cn->opts.data, reason);
}

static void voters_hook(void *data)
{
    struct controller_node *cn = data;
    cn->opts.on_voters(cn->opts.data);
}

// ---- as an observer ----
void controller_node_follow_image(struct controller_node *cn, const struct image *image)
{
    if (cn->state != CONTROLLER_FOLLOWING || image_offset(image) <= image_offset(cn->committed))
        return;
    image_unref(cn->committed);
    cn->committed = image_ref(image);
    cn->caught_up = true;
}

void controller_node_observe_twin(struct controller_node *cn)
{
    mono_us now = node_now(cn->opts.loop);
    if (now - cn->twin_called > CONTROLLER_TWIN_GAP_US)
        cn->twin_calls = 0;
    cn->twin_calls++;
    cn->twin_called = now;
}

bool controller_node_has_twin(const struct controller_node *cn)
{
    return cn->twin_calls >= CONTROLLER_TWIN_CALLS &&
           node_now(cn->opts.loop) - cn->twin_called <= CONTROLLER_TWIN_GAP_US;
}

void controller_node_follow_leader(struct controller_node *cn, node_id leader)
{
    cn->followed_leader = cn->state == CONTROLLER_FOLLOWING ? leader : -1;
}

node_id controller_node_followed_leader(const struct controller_node *cn)
{
    return cn->followed_leader;
}

// ---- committed images and who waits for them ------------------------------------------------------------
static void wake_waiters(struct controller_node *cn)
{
    struct list woken;
    list_init(&woken);
    list_splice_tail(&woken, &cn->waiters);
    for (struct list_node *n = list_pop(&woken); n; n = list_pop(&woken)) {
        struct controller_waiter *w = LIST_ENTRY(n, struct controller_waiter, link);
        node_timer_stop(cn->opts.loop, &w->timer);
        w->wake(w);
    }
}

static void image_hook(void *data, struct image *image, log_offset end_offset, leader_epoch epoch)
{
    struct controller_node *cn = data;
    if (image_offset(image) < image_offset(cn->committed)) // a new member replays what it has observed
        return;
    image_unref(cn->committed);
    cn->committed = image_ref(image);
    cn->caught_up = cn->caught_up || (cn->quorum && quorum_is_caught_up(cn->quorum));
    if (cn->state != CONTROLLER_FOLLOWING && list_is_empty(&cn->batches)) {
        image_unref(cn->latest);
        cn->latest = image_ref(image);
    }
    controller_node_continue_departures(cn);
    controller_node_move_replicas(cn);
    if (cn->state == CONTROLLER_SERVING && cn->quorum) { // a broker can come and go between two ticks
        struct autopilot_host *pilot = autopilot_host_of(cn);
        autopilot_observe(&pilot->watch, image, &pilot->settings, node_now(cn->opts.loop));
    }
    if (cn->connection_watch)
        connection_watch_update(cn->connection_watch, image);
    if (cn->opts.on_image)
        cn->opts.on_image(cn->opts.data, image);
}

// What observers may be given grew: it follows the image by the time of this disk's own sync.
static void high_watermark_hook(void *data, log_offset high_watermark)
{
    struct controller_node *cn = data;
    cn->high_watermark = high_watermark;
    wake_waiters(cn);
}

static void waiter_timer_cb(struct node_timer *t)
{
    struct controller_waiter *w =
        (struct controller_waiter *)(void *)((char *)t - offsetof(struct controller_waiter, timer));
    list_remove(&w->link);
    w->wake(w);
}

void controller_node_wait(struct controller_node *cn, struct controller_waiter *w, uint32_t wait_ms)
{
    w->node = cn;
    w->timer = (struct node_timer){.fire = waiter_timer_cb};
    list_add_tail(&cn->waiters, &w->link);
    node_timer_start(cn->opts.loop, &w->timer, wait_ms);
}

// ---- observers ------------------------------------------------------------------------------------------
#define LISTENER_FORGET_US 3000000 // a controller names its listener every second

static struct controller_observer *observer_of(struct controller_node *cn, node_id id,
                                               struct uuid directory_id)
{
    struct controller_observer *o = NULL;
    for (unsigned i = 0; i < cn->observers_count && !o; i++)
        if (cn->observers[i].id == id && uuid_equal(cn->observers[i].directory_id, directory_id))
            o = &cn->observers[i];
    if (!o && cn->observers_count < CONTROLLER_OBSERVERS_MAX)
        o = &cn->observers[cn->observers_count++];
    if (!o) {
        o = &cn->observers[0];
        for (unsigned i = 1; i < cn->observers_count; i++)
            if (cn->observers[i].last_fetch_ms < o->last_fetch_ms)
                o = &cn->observers[i];
    }
    if (o->id != id || !uuid_equal(o->directory_id, directory_id)) {
        mem_free(o->listener);
        *o = (struct controller_observer){.id = id,
                                          .directory_id = directory_id,
                                          .log_end_offset = -1,
                                          .last_fetch_ms = node_wall(cn->opts.node),
                                          .last_caught_up_ms = -1};
    }
    return o;
}

void controller_node_observe_controller(struct controller_node *cn, node_id id, struct uuid directory_id,
                                        struct slice listener, bool was_voter)
{
    struct controller_observer *o = observer_of(cn, id, directory_id);
    mem_free(o->listener);
    o->listener = slice_dup_str(listener);
    o->was_voter = was_voter;
    o->listener_told = node_now(cn->opts.loop);
}

void controller_node_observe(struct controller_node *cn, node_id id, struct uuid directory_id,
                             log_offset log_end_offset)
{
    time_ms now = node_wall(cn->opts.node);
    struct controller_observer *o = observer_of(cn, id, directory_id);
    if (node_now(cn->opts.loop) - o->listener_told > LISTENER_FORGET_US) { // it runs as only a broker now
        mem_free(o->listener);
        o->listener = NULL;
    }
    o->log_end_offset = log_end_offset;
    o->last_fetch_ms = now;
    if (log_end_offset >= quorum_high_watermark(cn->quorum))
        o->last_caught_up_ms = now;
}

const struct controller_observer *controller_node_observers(const struct controller_node *cn, unsigned *count)
{
    *count = cn->observers_count;
    return cn->observers;
}

// ---- reading --------------------------------------------------------------------------------------------
struct quorum *controller_node_quorum(struct controller_node *cn)
{
    return cn->quorum;
}

struct uuid controller_node_directory_id(const struct controller_node *cn)
{
    return cn->directory_id;
}

struct image *controller_node_image(struct controller_node *cn)
{
    return cn->committed;
}

const struct image *controller_node_acls(struct controller_node *cn)
{
    cn->caught_up = cn->caught_up || quorum_is_caught_up(cn->quorum);
    return cn->caught_up ? image_visible(cn->committed) : NULL;
}

const struct controller_opts *controller_node_opts_of(struct controller_node *cn)
{
    return cn->opts.controller;
}

const struct server_config *controller_node_config(struct controller_node *cn)
{
    return cn->opts.config;
}

bool controller_node_is_serving(const struct controller_node *cn)
{
    return cn->state == CONTROLLER_SERVING;
}

// ---- life -----------------------------------------------------------------------------------------------
static void stopped_hook(void *data)
{
    struct controller_node *cn = data;
    if (cn->opts.stopped)
        cn->opts.stopped(cn->opts.data);
}

int controller_node_create(const struct controller_node_opts *opts, struct controller_node **out,
                           struct errmsg *msg)
{
    MUST(node_loop_is_current(opts->loop));
    struct controller_node *cn = mem_zalloc(sizeof *cn);
    cn->opts = *opts;
    cn->committed = image_empty();
    list_init(&cn->queue);
    list_init(&cn->batches);
    list_init(&cn->asking);
    list_init(&cn->watches);
    list_init(&cn->waiters);
    list_init(&cn->held_calls);
    liveness_check_init(&cn->liveness_check);
    cn->quick_election_ms = opts->quorum->silence_ms;
    controller_sessions_init(&cn->sessions, node_now(opts->loop));
    struct quorum_opts q = *opts->quorum;
    q.hooks = (struct quorum_hooks){.data = cn,
                                    .on_image = image_hook,
                                    .on_high_watermark = high_watermark_hook,
                                    .on_leadership = leadership_hook,
                                    .is_missing = is_missing_hook,
                                    .penalty = penalty_hook,
                                    .on_cut_off = opts->on_cut_off ? cut_off_hook : NULL,
                                    .on_clone = opts->on_clone ? clone_hook : NULL,
                                    .on_voters = opts->on_voters ? voters_hook : NULL,
                                    .stopped = stopped_hook};
    int err = quorum_create(&q, &cn->quorum, msg);
    if (err != 0) {
        controller_sessions_fini(&cn->sessions);
        image_unref(cn->committed);
        mem_free(cn);
        return err;
    }
    cn->directory_id = opts->quorum->directory_id;
    cn->autopilot = autopilot_host_create(cn);
    cn->health_pool = pool_create(cn->opts.node, POOL_HEALTH);
    cn->followed_leader = -1;
    cn->opts.quorum = NULL; // the caller's, not needed any more
    cn->turn_end.run = turn_end_cb;
    node_loop_add_turn_end(opts->loop, &cn->turn_end);
    controller_jobs_start(cn);
    controller_node_start_watching(cn);
    controller_liveness_check_start(cn);
    *out = cn;
    return 0;
}

void controller_node_shutdown(struct controller_node *cn)
{
    MUST(!cn->stopping);
    cn->stopping = true;
    controller_node_stop_watching(cn);
    controller_jobs_stop(cn);
    node_timer_stop(cn->opts.loop, &cn->penalty_timer);
    node_timer_stop(cn->opts.loop, &cn->silence_timer);
    node_timer_stop(cn->opts.loop, &cn->reach_timer);
    controller_liveness_check_release(cn);
    wake_waiters(cn);
    quorum_shutdown(cn->quorum);
}

void controller_node_destroy(struct controller_node *cn)
{
    resign(cn);
    wake_waiters(cn);
    quorum_destroy(cn->quorum);
    cn->quorum = NULL;
    liveness_check_fini(&cn->liveness_check);
    for (; cn->observers_count > 0; cn->observers_count--)
        mem_free(cn->observers[cn->observers_count - 1].listener);
    controller_sessions_fini(&cn->sessions);
    image_unref(cn->committed);
}

// The turn-end hook stays with the loop, so the memory outlives it.
void controller_node_free(struct controller_node *cn)
{
    MUST(cn->quorum == NULL);
    standby_reports_fini(&cn->standby_reports);
    autopilot_host_free(cn->autopilot);
    mem_free(cn);
}
