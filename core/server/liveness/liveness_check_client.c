// SPDX-License-Identifier: Apache-2.0
// The connections that answer the controllers' liveness checks.
#include "core/server/liveness/liveness_check_client.h"

#include "core/base/arena.h"
#include "core/base/backoff.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/controller/liveness_check.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/roll_call_request.h"
#include "core/protocol/gen/roll_call_response.h"
#include "core/server/link/peer_line.h"
#include "core/server/liveness/reach.h"
#include "core/metadata/controller_listeners.h"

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
    struct list_node link;               // owner->calls
    struct liveness_check_client *owner; // whose
    struct target target;                // to whom
    struct peer_line line;               // has one request outstanding
    uint32_t failures;                   // of dials in a row
    leader_epoch epoch;                  // of the last leader that it has named; -1 none
};

struct liveness_check_client {
    struct liveness_check_client_opts opts; // as given
    struct node_loop *loop;                 // NULL until there is a target
    struct list calls;                      // belongs to `loop`
    struct node_task task;                  // makes `calls` match `targets`
    struct mutex lock;                      // guards the rest
    struct target *targets;                 // as of the last image
    unsigned targets_count;                 // of them
    bool posted;                            // `task` is under way
    bool stopped;                           // images are ignored
};

// ---- one controller ----
static int take_response(struct peer_line *l, const void *message);

static void send_request(struct call *call)
{
    const struct liveness_check_client_opts *opts = &call->owner->opts;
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
    peer_line_call(&call->line, KP_API_ROLL_CALL, 0, &request, take_response);
    arena_fini(&arena);
    peer_line_expect(&call->line, LIVENESS_CHECK_WAIT_MS + TIMEOUT_MS);
}

// The line to a node of Kafka stays idle until that process ends.
static void line_ready(struct peer_line *l)
{
    if (peer_line_version(l, KP_API_ROLL_CALL, 0, 0) == 0)
        send_request(LIST_ENTRY(l, struct call, line));
}

static int take_response(struct peer_line *l, const void *message)
{
    struct call *call = LIST_ENTRY(l, struct call, line);
    const struct liveness_check_client_opts *opts = &call->owner->opts;
    const struct kp_roll_call_response *response = message;
    if (response->error_code != 0)
        return ERR_MALFORMED;
    reach_take_report(opts->reach, call->target.at.id, response->reach, node_now(call->owner->loop));
    if (response->leader_id >= 0 && response->leader_epoch > call->epoch) {
        call->epoch = response->leader_epoch;
        opts->on_leader(opts->data, response->leader_id, call->epoch);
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
    // A timeout was pause enough. Until this line is back, that controller cannot miss this node.
    if (err == ERR_TIMEOUT)
        call->failures = 0;
    peer_line_dial_after(&call->line,
                         backoff_ms(10, PAUSE_MS_MAX + 10, ++call->failures) - 10); // 0, 10, 30 ...
}

static void line_dial(struct peer_line *line)
{
    struct call *call = LIST_ENTRY(line, struct call, line);
    peer_line_dial(&call->line, call->target.at.host, call->target.at.port);
}

static void call_open(struct liveness_check_client *c, const struct target *target)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .lost = line_lost, .dial = line_dial};
    struct call *call = mem_alloc(sizeof *call);
    *call = (struct call){.owner = c, .target = *target, .epoch = -1};
    peer_line_init(&call->line, &(struct peer_line_opts){.loop = c->loop,
                                                         .security = c->opts.security,
                                                         .ops = &ops,
                                                         .client_id = "kraft-roll-call",
                                                         .connect_timeout_ms = TIMEOUT_MS,
                                                         .versions_timeout_ms = TIMEOUT_MS,
                                                         .frame_bytes_max = RESPONSE_BYTES_MAX});
    list_add_tail(&c->calls, &call->link);
    peer_line_dial_after(&call->line, 0);
}

static void call_close(struct call *call)
{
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
    struct liveness_check_client *c = LIST_ENTRY(t, struct liveness_check_client, task);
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
static void announce_targets(struct liveness_check_client *c)
{
    if (!c->loop && c->targets_count > 0)
        c->loop = node_loop_create(c->opts.node, "roll-call");
    if (c->loop && !c->posted) {
        c->posted = true;
        node_loop_post(c->loop, &c->task);
    }
}

static struct target target_of(const struct liveness_check_client *c,
                               const struct image_controller *controller)
{
    const struct image_endpoint *e = controller_listener_to_dial(controller, c->opts.security->listener);
    struct target target = {.at = {.id = controller->id, .port = e->port},
                            .incarnation = controller->incarnation};
    if (e->host.len > 0 && e->host.len < sizeof target.at.host)
        memcpy(target.at.host, e->host.data, e->host.len);
    for (unsigned i = 0; i < c->opts.places_count; i++)
        if (c->opts.places[i].fixed && c->opts.places[i].id == controller->id)
            target.at = c->opts.places[i];
    return target;
}

void liveness_check_client_update(struct liveness_check_client *c, const struct image *image)
{
    if (!c)
        return;
    const struct image_controller *wanted[CONTROLLERS_MAX];
    unsigned count = 0;
    for (const struct image_controller *k = NULL;
         count < CONTROLLERS_MAX && (k = image_controller_next(image, k)) != NULL;)
        if (k->id != c->opts.id && k->endpoints_count > 0 && release_of_controller(k) != RELEASE_STOCK)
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
struct liveness_check_client *liveness_check_client_create(const struct liveness_check_client_opts *opts)
{
    struct liveness_check_client *c = mem_zalloc(sizeof *c);
    c->opts = *opts;
    c->task.run = match_targets;
    list_init(&c->calls);
    mutex_init(&c->lock, LOCK_LIVENESS_CHECK);
    return c;
}

void liveness_check_client_stop(struct liveness_check_client *c)
{
    if (!c)
        return;
    mutex_lock(&c->lock);
    c->stopped = true;
    c->targets_count = 0;
    announce_targets(c);
    mutex_unlock(&c->lock);
}

void liveness_check_client_free(struct liveness_check_client *c)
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
