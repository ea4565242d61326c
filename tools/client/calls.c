// SPDX-License-Identifier: Apache-2.0
// Runs calls with a thread for each broker, because resolving its name and logging in block.
//
// A thread touches only its lane and its broker. The caller's thread decodes the responses afterwards.
#include "tools/client/calls.h"

#include <pthread.h>

#include "core/base/mem.h"
#include "tools/client/rejection.h"

#define LANE_STACK_BYTES (1 << 20) // there may be hundreds

struct trip {
    struct trip *next;
    struct kclient_node_call *call;
    struct slice frame; // of the response
};

struct lane {
    const struct kclient *client;
    struct kclient_limits limits;
    struct kclient_broker *broker;
    struct trip *first, *last;
    struct arena arena; // trips, frames and messages
    pthread_t thread;
    bool has_thread;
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

static void *run_lane(void *data)
{
    struct lane *l = data;
    struct errmsg why = {""};
    int lost = kclient_reach(l->client, l->limits, l->broker, &why);
    for (struct trip *t = l->first; t; t = t->next) {
        struct kclient_node_call *call = t->call;
        if (lost == 0 && l->limits.deadline_ms != 0 && kclient_now_ms() >= l->limits.deadline_ms)
            lost = err_set(&why, ERR_CANCELED, "no time was left to ask broker %d", call->node);
        call->err = lost;
        if (lost == 0 && call->request) {
            struct kclient_options *opts = &l->broker->conn->opts;
            int usual_ms = opts->timeout_ms;
            opts->timeout_ms = kclient_timeout_ms(opts, l->limits) + call->extra_wait_ms;
            call->err = kclient_exchange(l->broker->conn, call->api_key, &call->version, call->request,
                                         &t->frame, &l->arena, &why);
            opts->timeout_ms = usual_ms;
            lost = l->broker->conn->fd < 0 ? call->err : 0;
        }
        if (call->err != 0)
            call->failure = arena_printf(&l->arena, "%s", why.text);
    }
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
            call->err = kclient_decode(l->broker->conn, call->api_key, call->version,
                                       arena_dup_slice(arena, t->frame), response, arena, &why);
            call->response = call->err == 0 ? response : NULL;
        }
        if (call->err != 0)
            call->failure = arena_printf(arena, "%s", call->failure ? call->failure : why.text);
    }
    arena_fini(&l->arena);
}

// The first lane needs none. Neither does one for which the system has none left: it only runs later.
static void start_threads(struct lane *lanes, size_t count)
{
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0)
        return;
    (void)pthread_attr_setstacksize(&attributes, LANE_STACK_BYTES);
    size_t used = 0;
    for (struct lane *l = lanes; l < lanes + count; l++)
        if (l->first && used++ > 0)
            l->has_thread = pthread_create(&l->thread, &attributes, run_lane, l) == 0;
    (void)pthread_attr_destroy(&attributes);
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
        l->broker = b;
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
