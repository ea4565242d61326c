// SPDX-License-Identifier: Apache-2.0
// Runs errands with a thread for each broker, because resolving its name and logging in block.
//
// A thread touches only its lane and its broker. The caller's thread decodes the responses afterwards.
#include "tools/client/errands.h"

#include <pthread.h>

#include "core/base/mem.h"

#define LANE_STACK_BYTES (1 << 20) // there may be hundreds

struct trip {
    struct trip *next;
    struct kclient_errand *errand;
    struct slice frame; // of the response
};

struct lane {
    const struct kclient *client;
    struct kclient_broker *broker;
    struct trip *first, *last;
    struct arena arena; // trips, frames and messages
    pthread_t thread;
    bool has_thread;
};

struct kclient_errand *kclient_errands_add(struct kclient_errands *list, node_id node, int api_key,
                                           const void *request)
{
    struct kclient_errand *e = arena_alloc(list->arena, sizeof *e);
    *e = (struct kclient_errand){.node = node, .api_key = api_key, .version = -1, .request = request};
    *(list->last ? &list->last->next : &list->first) = e;
    list->last = e;
    return e;
}

static void *run_lane(void *data)
{
    struct lane *l = data;
    struct errmsg why = {""};
    int lost = kclient_reach(l->client, l->broker, &why);
    for (struct trip *t = l->first; t; t = t->next) {
        struct kclient_errand *e = t->errand;
        if (lost == 0 && l->client->deadline_ms != 0 && kclient_now_ms() >= l->client->deadline_ms)
            lost = err_set(&why, ERR_CANCELED, "no time was left to ask broker %d", e->node);
        e->err = lost;
        if (lost == 0 && e->request) {
            l->broker->conn->opts.timeout_ms += e->extra_wait_ms;
            e->err = kclient_exchange(l->broker->conn, e->api_key, &e->version, e->request, &t->frame,
                                      &l->arena, &why);
            l->broker->conn->opts.timeout_ms -= e->extra_wait_ms;
            lost = l->broker->conn->fd < 0 ? e->err : 0;
        }
        if (e->err != 0)
            e->failure = arena_printf(&l->arena, "%s", why.text);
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
        struct kclient_errand *e = t->errand;
        struct errmsg why = {""};
        if (e->err == 0 && e->request) {
            void *response = arena_zalloc(arena, kp_message_of_api(e->api_key, KP_RESPONSE)->size);
            e->err = kclient_decode(l->broker->conn, e->api_key, e->version, arena_dup_slice(arena, t->frame),
                                    response, arena, &why);
            e->response = e->err == 0 ? response : NULL;
        }
        if (e->err != 0)
            e->failure = arena_printf(arena, "%s", e->failure ? e->failure : why.text);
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

static int learn_addresses(struct kclient *c, const struct kclient_errands *list, struct errmsg *err)
{
    for (const struct kclient_errand *e = list->first; e; e = e->next)
        if (!kclient_find_broker(c, e->node))
            return kclient_refresh_addresses(c, err);
    return 0;
}

struct kclient_errand *kclient_errands_run(struct kclient *c, const struct kclient_errands *list)
{
    struct errmsg why = {""};
    int rc = learn_addresses(c, list, &why);
    size_t count = c->brokers_count;
    struct lane *lanes = mem_calloc(count + 1, sizeof *lanes);
    for (struct kclient_errand *e = list->first; e; e = e->next) {
        struct kclient_broker *b = kclient_find_broker(c, e->node);
        if (!b) {
            e->err = rc ? rc : err_set(&why, ERR_NOTFOUND, "the cluster has no live broker %d", e->node);
            e->failure = arena_printf(list->arena, "%s", why.text);
            continue;
        }
        struct lane *l = &lanes[b - c->brokers];
        struct trip *t = arena_dup(&l->arena, &(struct trip){.errand = e}, sizeof *t);
        *(l->last ? &l->last->next : &l->first) = t;
        l->last = t;
        l->client = c;
        l->broker = b;
    }
    start_threads(lanes, count);
    for (struct lane *l = lanes; l < lanes + count; l++)
        if (l->first)
            finish_lane(l, list->arena);
    mem_free(lanes);
    return list->first;
}
