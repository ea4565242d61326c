// SPDX-License-Identifier: Apache-2.0
// The queues of handshakes, and the account of their time.
#include "net/handshakes.h"

#include <time.h>

#include "core/base/mem.h"
#include "net/known_names.h"
#include "net/world.h"

#define STEPS_MAX 32 // a peer that needs more loses its precedence over new ones

struct handshake_queue {
    struct list_node link; // in handshakes.queues
    const struct node_listener *listener;
    bool of_nodes;
    struct list begun, fresh; // handshake.link, oldest first
};

static struct handshake_queue *queue_of(struct node_conn *c)
{
    char address[INET6_ADDRSTRLEN];
    uint16_t port;
    node_conn_peer(c, address, sizeof address, &port);
    bool of_nodes = known_names_has_address(c->loop->node, address);
    LIST_FOR_EACH(it, &c->loop->handshakes.queues)
    {
        struct handshake_queue *q = LIST_ENTRY(it, struct handshake_queue, link);
        if (q->listener == c->handshake.listener && q->of_nodes == of_nodes)
            return q;
    }
    struct handshake_queue *q = mem_alloc(sizeof *q);
    *q = (struct handshake_queue){.listener = c->handshake.listener, .of_nodes = of_nodes};
    list_init(&q->begun);
    list_init(&q->fresh);
    list_add_tail(&c->loop->handshakes.queues, &q->link);
    return q;
}

// NULL: none waits.
static struct node_conn *pop_next(struct handshakes *h)
{
    for (struct list_node *first; (first = list_pop(&h->queues)) != NULL;) {
        struct handshake_queue *q = LIST_ENTRY(first, struct handshake_queue, link);
        struct list_node *next = list_pop(list_is_empty(&q->begun) ? &q->fresh : &q->begun);
        if (next) {
            list_add_tail(&h->queues, &q->link);
            return LIST_ENTRY(next, struct node_conn, handshake.link);
        }
        mem_free(q);
    }
    return NULL;
}

static void hold_limits(struct node_conn *c, bool held)
{
    if (c->ops->hold_login)
        c->ops->hold_login(c, held);
    if (conn_tls_is_pending(c))
        conn_tls_hold(c, held);
}

static mono_us refresh_now(struct node_loop *l)
{
    l->now = 0;
    return node_now(l);
}

static mono_us thread_cpu_us(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (mono_us)t.tv_sec * 1000000 + (mono_us)t.tv_nsec / 1000;
}

// It earns a rest as long as its work. Time in which the thread did not run counts as neither.
static void step(struct node_conn *c)
{
    struct handshakes *h = &c->loop->handshakes;
    mono_us began = node_now(c->loop), cpu_before = thread_cpu_us();
    c->handshake.stage = HANDSHAKE_BEGUN;
    if (c->handshake.steps < STEPS_MAX)
        c->handshake.steps++;
    conn_read_now(c);
    mono_us took = refresh_now(c->loop) - began;
    if (h->rest_until + NET_HANDSHAKE_BURST_US < began)
        h->rest_until = began - NET_HANDSHAKE_BURST_US;
    h->rest_until += took + (thread_cpu_us() - cpu_before);
}

static void serve_after_rest(struct node_loop *l)
{
    struct handshakes *h = &l->handshakes;
    mono_us now = node_now(l);
    if (!node_timer_running(&h->timer))
        node_timer_start(l, &h->timer, h->rest_until > now ? (h->rest_until - now + 999) / 1000 : 0);
}

static void serve_cb(struct node_timer *t)
{
    struct node_loop *l = LIST_ENTRY(t, struct node_loop, handshakes.timer);
    while (refresh_now(l) >= l->handshakes.rest_until) {
        struct node_conn *c = pop_next(&l->handshakes);
        if (!c)
            return;
        hold_limits(c, false);
        if (list_is_linked(&c->resume_link)) // what was kept comes first
            conn_watch(c);
        else
            step(c);
    }
    serve_after_rest(l);
}

bool handshakes_take(struct node_conn *c)
{
    struct handshakes *h = &c->loop->handshakes;
    if (list_is_linked(&c->handshake.link))
        return true;
    if (!conn_tls_is_pending(c) && !(c->ops->is_logging_in && c->ops->is_logging_in(c))) {
        c->handshake.stage = HANDSHAKE_OVER;
        return false;
    }
    if (list_is_empty(&h->queues) && refresh_now(c->loop) >= h->rest_until) {
        step(c);
        return true;
    }
    struct handshake_queue *q = queue_of(c);
    list_add_tail(c->handshake.stage == HANDSHAKE_NEW || c->handshake.steps == STEPS_MAX ? &q->fresh
                                                                                         : &q->begun,
                  &c->handshake.link);
    hold_limits(c, true);
    serve_after_rest(c->loop);
    return true;
}

void handshakes_init(struct handshakes *h)
{
    *h = (struct handshakes){.timer.fire = serve_cb};
    list_init(&h->queues);
}

void handshakes_fini(struct handshakes *h)
{
    for (struct list_node *first; (first = list_pop(&h->queues)) != NULL;)
        mem_free(LIST_ENTRY(first, struct handshake_queue, link));
}
