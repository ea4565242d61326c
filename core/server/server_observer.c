// SPDX-License-Identifier: Apache-2.0
// A controller that is no voter follows the quorum as an observer.
//
// Once a second, a controller that gets no log or is not among the voters it knows sends ObserveQuorum. If
// the active controller confirms that it is no voter, it names that leader to clients, answers them from a
// fetched image, registers, and logs the command that makes it a voter. The image is kept in memory; a
// combined node takes the one that its broker fetches. All this ends when the node is a voter.
#include "core/server/server_priv.h"

#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/observe_quorum_request.h"
#include "core/protocol/gen/observe_quorum_response.h"
#include "core/server/controller_client/listener_check.h"

#define FIRST_LOOK_MS 100 // a new controller shows up at once
#define LOOK_MS 1000
#define ANSWER_MS 3000 // without an answer, no leader is known

enum standing { STANDING_VOTER, STANDING_OUTSIDE, STANDING_ID_IN_USE };

struct server_observer {
    struct server *server;              // whose
    struct node_timer timer;            // next look
    struct channel_request request;     // ObserveQuorum
    bool in_flight;                     // it is under way
    enum standing standing;             // as last told
    log_offset committed;               // high watermark at the first answer; older images are not shown
    uint32_t stored_voters;             // see voter_directory_store
    struct controller_channel *channel; // for fetches; NULL until needed
    struct metadata_follower *follower; // NULL on a combined node, and for a voter
};

// Two processes that register under one node id would overwrite each other for ever.
static void register_if_outside(struct server_observer *o)
{
    if (o->standing == STANDING_OUTSIDE)
        controller_registration_image(o->server->registration, controller_node_image(o->server->controller));
}

static void take_image(struct server_observer *o, const struct image *image)
{
    struct server *s = o->server;
    if (image_offset(image) + 1 < o->committed)
        return;
    controller_node_follow_image(s->controller, image);
    server_recheck_peers(s, controller_node_image(s->controller));
    register_if_outside(o);
    if (s->broker_loop)
        return;
    tls_config_follow(s->opts.tls, s->config->id, controller_node_image(s->controller), &s->tls_image);
    liveness_check_client_update(s->liveness_check, controller_node_image(s->controller));
    listener_check_image(s->listener_check, controller_node_image(s->controller));
}

static void fetched_cb(void *data, struct image *image, log_offset offset)
{
    struct server_observer *o = data;
    server_voters_from_follower(o->server, o->follower, image);
    take_image(o, image);
}

static void start_fetching(struct server_observer *o)
{
    struct server *s = o->server;
    if (!o->channel)
        o->channel =
            server_open_channel(s, s->controller_loop, "observer", s->config->fetch_timeout_ms, NULL);
    struct metadata_follower_opts opts = {.node = s->node,
                                          .loop = s->controller_loop,
                                          .log = s->log,
                                          .fs = s->opts.fs,
                                          .channel = o->channel,
                                          .id = s->config->id,
                                          .directory_id = s->opts.metadata_dir_id,
                                          .cluster_id = s->cluster_id,
                                          .on_image = fetched_cb,
                                          .data = o};
    o->follower = metadata_follower_start_in_memory(&opts, s->config->metadata_log_dir,
                                                    controller_node_image(s->controller));
}

static void stop_observing(struct server_observer *o)
{
    if (o->follower)
        (void)metadata_follower_stop(o->follower, NULL); // it has no log that could fail to close
    o->follower = NULL;
    o->standing = STANDING_VOTER;
    controller_node_follow_leader(o->server->controller, -1);
}

// The next start may find none of the configured addresses in use any more.
static void remember_voters(struct server_observer *o)
{
    struct server *s = o->server;
    struct errmsg msg = {""};
    if (voter_directory_store(s->voters, s->opts.fs, s->config->metadata_log_dir, &o->stored_voters, &msg) !=
        0)
        log_warn(s->log, "membership", "cannot store the addresses of the voters", "reason=\"%s\"", msg.text);
}

static void observe(struct server_observer *o, const struct kp_observe_quorum_response *answer)
{
    struct server *s = o->server;
    enum standing standing = answer->id_in_use ? STANDING_ID_IN_USE : STANDING_OUTSIDE;
    if (o->standing == STANDING_VOTER)
        o->committed = answer->high_watermark;
    if (o->standing != standing)
        log_info(s->log, "membership",
                 "this controller is not a voter, and follows the quorum as an observer",
                 "leader=%d to_join=\"%s --node %d\"", answer->leader_id,
                 answer->id_in_use ? "kraft-admin quorum replace" : "kraft-admin quorum add", s->config->id);
    o->standing = standing;
    controller_node_follow_leader(s->controller, answer->leader_id);
    if (s->broker_loop) {
        const struct image *image = broker_image(&s->broker);
        if (image)
            take_image(o, image);
        image_unref(image);
    } else if (!o->follower) {
        start_fetching(o);
    } else {
        // A former leader goes on serving the log, but only the active controller lists its observers.
        controller_channel_follow(o->channel, answer->leader_id);
    }
    if (image_offset(controller_node_image(s->controller)) + 1 < o->committed)
        return;
    remember_voters(o);
    register_if_outside(o);
}

// A controller that became a voter and was then refused would cost a quorum of one its majority. One whose id
// is in use cannot register, and only asks so that the refusal is logged.
bool server_observer_may_join(void *server)
{
    const struct server *s = server;
    return s->observer->standing == STANDING_ID_IN_USE ||
           controller_registration_is_admitted(s->registration);
}

// A removed voter is not sent the entry that removes it.
static bool is_voter_by_own_log(const struct server *s)
{
    return strcmp(quorum_activity(controller_node_quorum(s->controller)).role, "observer") != 0;
}

static struct slice listener_text(const struct config_endpoint *e, struct arena *arena)
{
    bool ipv6 = e->host.len > 0 && memchr(e->host.data, ':', e->host.len) != NULL;
    return slice_str(arena_printf(arena, SLICE_FMT "://%s" SLICE_FMT "%s:%u", SLICE_ARG(e->name),
                                  ipv6 ? "[" : "", SLICE_ARG(e->host), ipv6 ? "]" : "", (unsigned)e->port));
}

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    const struct server *s = LIST_ENTRY(r, struct server_observer, request)->server;
    uint32_t count = s->config->controller_advertised_count;
    struct slice *listeners = arena_alloc(arena, count * sizeof *listeners);
    for (uint32_t i = 0; i < count; i++)
        listeners[i] = listener_text(&s->controller_endpoints[i], arena);
    struct kp_observe_quorum_request request = {.cluster_id = slice_str(s->cluster_id),
                                                .node_id = s->config->id,
                                                .directory_id = s->opts.metadata_dir_id,
                                                .listener = listeners[0],
                                                .other_listeners = listeners + 1,
                                                .other_listeners_count = (int32_t)count - 1,
                                                .was_voter = is_voter_by_own_log(s)};
    return kp_observe_quorum_request_encode(&request, out, version);
}

static enum channel_verdict answer_cb(struct channel_request *r, int err, const void *response,
                                      struct slice body)
{
    struct server_observer *o = LIST_ENTRY(r, struct server_observer, request);
    const struct kp_observe_quorum_response *answer = response;
    if (answer && answer->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    o->in_flight = false;
    if (!answer || answer->error_code != KE_NONE)
        controller_node_follow_leader(o->server->controller, -1);
    else if (answer->is_voter)
        stop_observing(o);
    else
        observe(o, answer);
    return CHANNEL_DONE;
}

static void look(struct node_timer *t)
{
    struct server_observer *o = LIST_ENTRY(t, struct server_observer, timer);
    struct server *s = o->server;
    node_timer_start(s->controller_loop, t, LOOK_MS);
    if (o->in_flight)
        return;
    bool may_be_removed = atomic_load(&s->cut_off) && server_kraft_version(s) > 0; // a static voter never is
    if (!may_be_removed && is_voter_by_own_log(s)) {
        stop_observing(o);
        return;
    }
    o->request = (struct channel_request){
        .api = KP_API_OBSERVE_QUORUM, .timeout_ms = ANSWER_MS, .encode = encode, .answer = answer_cb};
    o->in_flight = true;
    controller_channel_send(s->registrations, &o->request);
}

void server_observer_start(struct server *s)
{
    s->observer = mem_alloc(sizeof *s->observer);
    *s->observer = (struct server_observer){.server = s, .timer.fire = look};
    node_timer_start(s->controller_loop, &s->observer->timer, FIRST_LOOK_MS);
}

void server_observer_stop(struct server *s)
{
    struct server_observer *o = s->observer;
    if (!o)
        return;
    node_timer_stop(s->controller_loop, &o->timer);
    if (o->in_flight)
        controller_channel_cancel(s->registrations, &o->request);
    stop_observing(o);
    if (o->channel)
        controller_channel_close(o->channel);
}

void server_observer_free(struct server *s)
{
    if (s->observer)
        controller_channel_free(s->observer->channel);
    mem_free(s->observer);
}
