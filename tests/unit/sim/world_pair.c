// SPDX-License-Identifier: Apache-2.0
// Two hosts with a connection: callbacks that note what happens.
#include "tests/unit/sim/world_pair.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

static int frame_cb(struct node_conn *c, uint8_t *data, size_t len)
{
    struct side *s = node_conn_data(c);
    size_t have = strlen(s->got);
    if (len < 64 && have + len + 2 < sizeof s->got)
        (void)snprintf(s->got + have, sizeof s->got - have, "%.*s ", (int)len, (const char *)data);
    s->frames++;
    s->last = world_now(s->pair->w);
    return 0;
}

static void closed_cb(struct node_conn *c, int reason)
{
    struct side *s = node_conn_data(c);
    s->closed = true;
    s->reason = reason;
    s->conn = NULL;
}

static void drained_cb(struct node_conn *c)
{
    ((struct side *)node_conn_data(c))->drained++;
}

static const struct node_conn_ops ops = {.frame = frame_cb, .closed = closed_cb, .drained = drained_cb};

static void take(struct side *s, struct node_conn *c)
{
    node_conn_set_data(c, s);
    node_conn_set_ops(c, &ops);
    s->conn = c;
    s->closed = false;
}

static int accept_cb(struct node_conn *c, void *data)
{
    take(data, c);
    return 0;
}

static void dialled_cb(struct node_conn *c, int err, void *data)
{
    struct side *s = data;
    s->dialled = true;
    s->dial_err = err;
    if (c)
        take(s, c);
}

static void boot_inside(void *data)
{
    struct side *s = data;
    struct node *n = world_host_node(s->host);
    struct node_listener *l;
    s->loop = node_loop_create(n, "loop");
    s->pool = node_pool_create(n, "pool", 1);
    struct node_listen_opts o = {
        .port = PAIR_PORT, .loops = &s->loop, .loops_count = 1, .accept = accept_cb, .data = s};
    assert_int_equal(node_listen(n, &o, &l, NULL), 0);
}

void side_boot(struct side *s)
{
    s->conn = NULL;
    world_boot(s->host);
    assert_true(world_call(world_host_node(s->host), boot_inside, s));
}

struct dial_call {
    struct side *s;
    const char *host;
};

static void dial_inside(void *data)
{
    struct dial_call *x = data;
    struct node_dial d = {
        .host = x->host, .port = PAIR_PORT, .timeout_ms = 1000, .done = dialled_cb, .data = x->s};
    node_dial(x->s->loop, &d);
}

void side_dial(struct side *s, const char *host)
{
    struct dial_call x = {s, host};
    s->dialled = false;
    assert_true(world_call(world_host_node(s->host), dial_inside, &x));
}

void pair_connect(struct pair *p)
{
    side_dial(&p->a, "b");
    world_run(p->w, 50);
    assert_non_null(p->a.conn);
    assert_non_null(p->b.conn);
}

struct say_call {
    struct side *s;
    const char *text; // NULL: zeros
    size_t len;
};

static void say_inside(void *data)
{
    struct say_call *x = data;
    struct rope r;
    uint8_t head[4] = {(uint8_t)(x->len >> 24), (uint8_t)(x->len >> 16), (uint8_t)(x->len >> 8),
                       (uint8_t)x->len};
    rope_init(&r);
    rope_write(&r, head, 4);
    if (x->text)
        rope_write(&r, x->text, x->len);
    for (size_t at = 0; !x->text && at < x->len; at += 1024)
        memset(rope_reserve(&r, x->len - at < 1024 ? x->len - at : 1024), 0,
               x->len - at < 1024 ? x->len - at : 1024);
    node_conn_send(x->s->conn, &r);
    rope_clear(&r);
}

void side_say(struct side *s, const char *text)
{
    struct say_call x = {s, text, strlen(text)};
    assert_non_null(s->conn);
    assert_true(world_call(world_host_node(s->host), say_inside, &x));
}

void side_say_bytes(struct side *s, size_t len)
{
    struct say_call x = {s, NULL, len};
    assert_true(world_call(world_host_node(s->host), say_inside, &x));
}

void pair_init(struct pair *p, uint64_t seed)
{
    memset(p, 0, sizeof *p);
    p->w = world_new(seed);
    struct world_times t = {1000, 1000, 1000, 1000, 20, 0};
    world_set_times(p->w, &t);
    struct side *sides[2] = {&p->a, &p->b};
    const char *names[2] = {"a", "b"};
    for (int i = 0; i < 2; i++) {
        sides[i]->pair = p;
        sides[i]->host = world_host_new(p->w, names[i]);
        side_boot(sides[i]);
    }
}

void pair_free(struct pair *p)
{
    world_free(p->w);
}
