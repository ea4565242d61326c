// SPDX-License-Identifier: Apache-2.0
// The connections that answer the controllers' roll calls.
#include "core/server/controller_client/roll_call_client.h"

#include "core/base/arena.h"
#include "core/base/backoff.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/controller/roll_call.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/roll_call_request.h"
#include "core/protocol/gen/roll_call_response.h"
#include "core/server/link/outbound.h"
#include "core/server/link/peer_line.h"
#include "core/server/link/reach.h"

#define CONTROLLERS_MAX 32             // more than any quorum has
#define TIMEOUT_MS 2000                // for each step of a dial, and for a response that is due
#define PAUSE_MS_MAX 2000              // between dials to a controller that cannot be reached
#define RESPONSE_BYTES_MAX (64u << 10) // ApiVersions, a step of the login, or a report on all nodes

// One process of a controller.
struct target {
    struct controller_endpoint at; // where it listens
    struct uuid incarnation;       // of its registration
};

struct call {
    struct list_node link;          // owner->calls
    struct roll_call_client *owner; // whose
    struct target target;           // to whom
    struct peer_line line;          // has one request outstanding
    struct node_timer timer;        // next dial
    uint32_t failures;              // of dials in a row
    leader_epoch epoch;             // of the last leader that it has named; -1 none
};

struct roll_call_client {
    struct roll_call_client_opts opts; // as given
    struct node_loop *loop;            // NULL until there is a target
    struct list calls;                 // belongs to `loop`
    struct node_task task;             // makes `calls` match `targets`
    struct mutex lock;                 // guards the rest
    struct target *targets;            // as of the last image
    unsigned targets_count;            // of them
    bool posted;                       // `task` is under way
    bool stopped;                      // images are ignored
};

// ---- one controller ----
static void send_request(struct call *call)
{
    const struct roll_call_client_opts *opts = &call->owner->opts;
    struct kp_roll_call_request request;
    kp_roll_call_request_init(&request);
    request.cluster_id = slice_str(opts->cluster_id);
    request.controller_id = call->target.at.id;
    request.node_id = opts->id;
    request.incarnation_id = opts->incarnation;
    request.leader_epoch = call->epoch;
    struct arena arena;
    arena_init(&arena);
    request.reach = reach_report(opts->reach, call->target.at.id, node_now(call->owner->loop), &arena);
    struct rope body;
    rope_init(&body);
    int err = kp_roll_call_request_encode(&request, &body, 0);
    MUST(err == 0);
    arena_fini(&arena);
    (void)peer_line_send(&call->line, KP_API_ROLL_CALL, 0, &body);
    peer_line_expect(&call->line, ROLL_CALL_WAIT_MS + TIMEOUT_MS);
}

// The line to an older release stays idle until that process ends.
static void line_ready(struct peer_line *l)
{
    if (peer_line_version(l, KP_API_ROLL_CALL, 0, 0) == 0)
        send_request(LIST_ENTRY(l, struct call, line));
}

static bool read_response(struct call *call, struct slice frame, node_id *leader, leader_epoch *epoch)
{
    struct slice body;
    if (outbound_response_body(frame, KP_API_ROLL_CALL, 0, &body) != 0)
        return false;
    struct arena arena;
    struct kp_reader reader;
    struct kp_roll_call_response response;
    arena_init(&arena);
    arena.limit = RESPONSE_BYTES_MAX;
    kp_reader_init(&reader, body, &arena, NULL);
    kp_roll_call_response_init(&response);
    bool accepted = kp_roll_call_response_decode(&response, &reader, 0) == 0 && response.error_code == 0;
    if (accepted)
        reach_take_report(call->owner->opts.reach, call->target.at.id, response.reach,
                          node_now(call->owner->loop));
    *leader = response.leader_id;
    *epoch = response.leader_epoch;
    arena_fini(&arena);
    return accepted;
}

static int line_answer(struct peer_line *l, int32_t correlation, struct slice frame)
{
    struct call *call = LIST_ENTRY(l, struct call, line);
    node_id leader;
    leader_epoch epoch;
    if (correlation != l->correlation || !read_response(call, frame, &leader, &epoch))
        return ERR_MALFORMED;
    if (leader >= 0 && epoch > call->epoch) {
        call->epoch = epoch;
        call->owner->opts.on_leader(call->owner->opts.data, leader, epoch);
    }
    call->failures = 0;
    send_request(call);
    return 0;
}

static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct call *call = LIST_ENTRY(l, struct call, line);
    if (err == ERR_CANCELED)
        return;
    node_timer_start(l->opts.loop, &call->timer,
                     backoff_ms(10, PAUSE_MS_MAX + 10, ++call->failures) - 10); // 0, 10, 30 ...
}

static void dial_cb(struct node_timer *t)
{
    struct call *call = LIST_ENTRY(t, struct call, timer);
    peer_line_dial(&call->line, call->target.at.host, call->target.at.port);
}

static void call_open(struct roll_call_client *c, const struct target *target)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .answer = line_answer, .lost = line_lost};
    struct call *call = mem_alloc(sizeof *call);
    *call = (struct call){.owner = c, .target = *target, .timer.fire = dial_cb, .epoch = -1};
    peer_line_init(&call->line, &(struct peer_line_opts){.loop = c->loop,
                                                         .security = c->opts.security,
                                                         .ops = &ops,
                                                         .client_id = "kraft-roll-call",
                                                         .connect_timeout_ms = TIMEOUT_MS,
                                                         .versions_timeout_ms = TIMEOUT_MS,
                                                         .frame_bytes_max = RESPONSE_BYTES_MAX});
    list_add_tail(&c->calls, &call->link);
    node_timer_start(c->loop, &call->timer, 0);
}

static void call_close(struct call *call)
{
    node_timer_stop(call->owner->loop, &call->timer);
    peer_line_close(&call->line);
    list_remove(&call->link);
    mem_free(call);
}

// ---- which controllers ----
static bool is_same(const struct target *a, node_id id, struct uuid incarnation)
{
    return a->at.id == id && uuid_equal(a->incarnation, incarnation);
}

static void match_targets(struct node_task *t)
{
    struct roll_call_client *c = LIST_ENTRY(t, struct roll_call_client, task);
    bool called[CONTROLLERS_MAX] = {false};
    mutex_lock(&c->lock);
    c->posted = false;
    unsigned count = c->targets_count;
    struct target *targets = mem_dup(c->targets, count * sizeof *targets);
    mutex_unlock(&c->lock);
    LIST_FOR_EACH_SAFE(n, &c->calls)
    {
        struct call *call = LIST_ENTRY(n, struct call, link);
        unsigned i = 0;
        while (i < count && !is_same(&targets[i], call->target.at.id, call->target.incarnation))
            i++;
        if (i < count)
            called[i] = true;
        else
            call_close(call);
    }
    for (unsigned i = 0; i < count; i++)
        if (!called[i])
            call_open(c, &targets[i]);
    mem_free(targets);
}

// With the lock.
static void announce_targets(struct roll_call_client *c)
{
    if (!c->loop && c->targets_count > 0)
        c->loop = node_loop_create(c->opts.node, "roll-call");
    if (c->loop && !c->posted) {
        c->posted = true;
        node_loop_post(c->loop, &c->task);
    }
}

static struct target target_of(const struct roll_call_client *c, const struct image_controller *controller)
{
    const struct image_endpoint *e = &controller->endpoints[0];
    struct target target = {.at = {.id = controller->id, .port = e->port},
                            .incarnation = controller->incarnation};
    if (e->host.len > 0 && e->host.len < sizeof target.at.host)
        memcpy(target.at.host, e->host.data, e->host.len);
    for (unsigned i = 0; i < c->opts.places_count; i++)
        if (c->opts.places[i].fixed && c->opts.places[i].id == controller->id)
            target.at = c->opts.places[i];
    return target;
}

void roll_call_client_update(struct roll_call_client *c, const struct image *image)
{
    if (!c)
        return;
    const struct image_controller *wanted[CONTROLLERS_MAX];
    unsigned count = 0;
    for (const struct image_controller *k = NULL;
         count < CONTROLLERS_MAX && (k = image_controller_next(image, k)) != NULL;)
        if (k->id != c->opts.id && k->endpoints_count > 0 &&
            release_of(k->features, k->features_count) != RELEASE_STOCK)
            wanted[count++] = k;
    mutex_lock(&c->lock);
    bool same = count == c->targets_count;
    for (unsigned i = 0; same && i < count; i++)
        same = is_same(&c->targets[i], wanted[i]->id, wanted[i]->incarnation);
    if (!same && !c->stopped) {
        c->targets = mem_realloc(c->targets, (count + 1) * sizeof *c->targets);
        c->targets_count = count;
        for (unsigned i = 0; i < count; i++)
            c->targets[i] = target_of(c, wanted[i]);
        announce_targets(c);
    }
    mutex_unlock(&c->lock);
}

// ---- life ----
struct roll_call_client *roll_call_client_create(const struct roll_call_client_opts *opts)
{
    struct roll_call_client *c = mem_zalloc(sizeof *c);
    c->opts = *opts;
    c->task.run = match_targets;
    list_init(&c->calls);
    mutex_init(&c->lock, LOCK_ROLL_CALL);
    return c;
}

void roll_call_client_stop(struct roll_call_client *c)
{
    if (!c)
        return;
    mutex_lock(&c->lock);
    c->stopped = true;
    c->targets_count = 0;
    announce_targets(c);
    mutex_unlock(&c->lock);
}

void roll_call_client_free(struct roll_call_client *c)
{
    if (!c)
        return;
    for (struct list_node *n;
         (n = list_pop(&c->calls)) != NULL;) // the end of the loop has closed their lines
        mem_free(LIST_ENTRY(n, struct call, link));
    mutex_fini(&c->lock);
    mem_free(c->targets);
    mem_free(c);
}
