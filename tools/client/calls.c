// SPDX-License-Identifier: Apache-2.0
// Runs calls with a thread for each broker, because resolving its name and logging in block.
//
// A thread touches only its lane and its broker. The caller's thread decodes the responses afterwards.
//
// A broker serves the requests of a connection one by one, so each commit of an offset would wait for a sync
// of its own. Calls that may overlap therefore get helpers: threads with their own connections to the broker,
// which take calls from the same lane. A helper that cannot connect leaves them to the others.
#include "tools/client/calls.h"

#include <pthread.h>
#include <stdatomic.h>

#include "core/base/mem.h"
#include "tools/client/rejection.h"

#define LANE_STACK_BYTES (1 << 20) // there may be hundreds
#define HELPERS_MAX 31             // of a lane
#define HELPER_DIAL_MS 2000        // a broker at its limit of connections lets further ones wait
#define CALLS_PER_HELPER 16        // which repay its login

struct trip {
    struct trip *next;
    struct kclient_node_call *call;
    struct kclient_conn *conn; // that has carried it
    struct slice frame;        // of the response
};

struct lane {
    const struct kclient *client;
    struct kclient_limits limits;
    bool overlaps;
    struct kclient_broker *broker;
    struct trip *first, *last;
    size_t count;
    _Atomic(struct trip *) due; // the first that no thread has taken
    struct helper *helpers;
    size_t helpers_count;
    struct arena arena; // trips, frames and messages
    pthread_t thread;
    bool has_thread;
};

struct helper {
    struct lane *lane;
    struct kclient_broker broker; // the lane's, with another connection
    struct arena arena;           // frames and messages
    pthread_t thread;
};

struct kclient_node_call *kclient_calls_add(struct kclient_calls *list, node_id node, int api_key,
                                            const void *request)
{
    struct kclient_node_call *call = arena_alloc(list->arena, sizeof *call);
    *call = (struct kclient_node_call){.node = node, .api_key = api_key, .version = -1, .request = request};
    *(list->last ? &list->last->next : &list->first) = call;
    list->last = call;
    return call;
}

static struct trip *take_trip(struct lane *l)
{
    struct trip *t = atomic_load(&l->due);
    while (t && !atomic_compare_exchange_weak(&l->due, &t, t->next))
        ;
    return t;
}

// Returns the error with which later calls on this connection would fail, or 0.
static int make_trip(const struct lane *l, struct kclient_conn *conn, struct trip *t, struct arena *arena,
                     struct errmsg *why)
{
    struct kclient_node_call *call = t->call;
    t->conn = conn;
    if (l->limits.deadline_ms != 0 && kclient_now_ms() >= l->limits.deadline_ms) {
        call->err = err_set(why, ERR_CANCELED, "no time was left to ask broker %d", call->node);
    } else if (call->request) {
        int usual_ms = conn->opts.timeout_ms;
        conn->opts.timeout_ms = kclient_timeout_ms(&conn->opts, l->limits) + call->extra_wait_ms;
        call->err =
            kclient_exchange(conn, call->api_key, &call->version, call->request, &t->frame, arena, why);
        conn->opts.timeout_ms = usual_ms;
    }
    if (call->err != 0)
        call->failure = arena_printf(arena, "%s", why->text);
    return conn->fd < 0 ? call->err : 0;
}

static void *run_helper(void *data)
{
    struct helper *h = data;
    struct errmsg why = {""};
    int lost =
        kclient_reach(h->lane->client, (struct kclient_limits){.dial_ms = HELPER_DIAL_MS}, &h->broker, &why);
    for (struct trip *t; lost == 0 && (t = take_trip(h->lane));)
        lost = make_trip(h->lane, h->broker.conn, t, &h->arena, &why);
    return NULL;
}

static bool start_thread(pthread_t *thread, void *(*run)(void *), void *data)
{
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0)
        return false;
    (void)pthread_attr_setstacksize(&attributes, LANE_STACK_BYTES);
    bool has_started = pthread_create(thread, &attributes, run, data) == 0;
    (void)pthread_attr_destroy(&attributes);
    return has_started;
}

static void start_helpers(struct lane *l)
{
    size_t wanted = l->count / CALLS_PER_HELPER < HELPERS_MAX ? l->count / CALLS_PER_HELPER : HELPERS_MAX;
    l->helpers = arena_alloc(&l->arena, (wanted + 1) * sizeof *l->helpers);
    for (; l->helpers_count < wanted; l->helpers_count++) {
        struct helper *h = &l->helpers[l->helpers_count];
        *h = (struct helper){.lane = l, .broker = *l->broker};
        h->broker.conn = NULL;
        if (!start_thread(&h->thread, run_helper, h))
            break;
    }
}

static void *run_lane(void *data)
{
    struct lane *l = data;
    struct errmsg why = {""};
    atomic_init(&l->due, l->first);
    int lost = kclient_reach(l->client, l->limits, l->broker, &why);
    if (lost == 0 && l->overlaps)
        start_helpers(l);
    for (struct trip *t; (t = take_trip(l));) {
        if (lost == 0) {
            lost = make_trip(l, l->broker->conn, t, &l->arena, &why);
        } else {
            t->call->err = lost;
            t->call->failure = arena_printf(&l->arena, "%s", why.text);
        }
    }
    for (size_t i = 0; i < l->helpers_count; i++)
        (void)pthread_join(l->helpers[i].thread, NULL);
    return NULL;
}

static void finish_lane(struct lane *l, struct arena *arena)
{
    if (l->has_thread)
        (void)pthread_join(l->thread, NULL);
    else
        (void)run_lane(l);
    for (const struct trip *t = l->first; t; t = t->next) {
        struct kclient_node_call *call = t->call;
        struct errmsg why = {""};
        if (call->err == 0 && call->request) {
            void *response = arena_zalloc(arena, kp_message_of_api(call->api_key, KP_RESPONSE)->size);
            call->err = kclient_decode(t->conn, call->api_key, call->version,
                                       arena_dup_slice(arena, t->frame), response, arena, &why);
            call->response = call->err == 0 ? response : NULL;
        }
        if (call->err != 0)
            call->failure = arena_printf(arena, "%s", call->failure ? call->failure : why.text);
    }
    for (size_t i = 0; i < l->helpers_count; i++) {
        kclient_hangup(l->helpers[i].broker.conn);
        arena_fini(&l->helpers[i].arena);
    }
    arena_fini(&l->arena);
}

// The first lane needs none. Neither does one for which the system has none left: it only runs later.
static void start_threads(struct lane *lanes, size_t count)
{
    size_t used = 0;
    for (struct lane *l = lanes; l < lanes + count; l++)
        if (l->first && used++ > 0)
            l->has_thread = start_thread(&l->thread, run_lane, l);
}

static int learn_addresses(struct kclient *c, const struct kclient_calls *list, struct errmsg *err)
{
    for (const struct kclient_node_call *call = list->first; call; call = call->next)
        if (!kclient_find_broker(c, call->node))
            return kclient_refresh_addresses(c, list->limits, err);
    return 0;
}

struct kclient_node_call *kclient_calls_run(struct kclient *c, const struct kclient_calls *list)
{
    struct errmsg why = {""};
    int rc = learn_addresses(c, list, &why);
    size_t count = c->brokers_count;
    struct lane *lanes = mem_calloc(count + 1, sizeof *lanes);
    for (struct kclient_node_call *call = list->first; call; call = call->next) {
        struct kclient_broker *b = kclient_find_broker(c, call->node);
        if (!b) {
            call->err =
                rc ? rc : err_set(&why, ERR_NOTFOUND, "the cluster has no live broker %d", call->node);
            call->failure = arena_printf(list->arena, "%s", why.text);
            continue;
        }
        struct lane *l = &lanes[b - c->brokers];
        struct trip *t = arena_dup(&l->arena, &(struct trip){.call = call}, sizeof *t);
        *(l->last ? &l->last->next : &l->first) = t;
        l->last = t;
        l->client = c;
        l->limits = list->limits;
        l->overlaps = list->overlaps;
        l->broker = b;
        l->count++;
    }
    start_threads(lanes, count);
    for (struct lane *l = lanes; l < lanes + count; l++)
        if (l->first)
            finish_lane(l, list->arena);
    mem_free(lanes);
    return list->first;
}

enum kclient_rejection kclient_rejection_of(struct kclient *c, const struct kclient_node_call *call)
{
    const struct kclient_broker *b = kclient_find_broker(c, call->node);
    if (call->err == ERR_RESET && b && !b->conn)
        return kclient_try_tls(b->host, b->port, &c->opts);
    return call->err == ERR_LOGIN ? KCLIENT_REJECTED : KCLIENT_NOT_REJECTED;
}
