// SPDX-License-Identifier: Apache-2.0
// Listening and dialling in the simulated world.
#include <stdio.h>
#include "core/base/assert.h"
#include "tests/sim/world/world_conn.h"

#define DIAL_RETRY_US 20000 // how often a dial into a cut looks whether it has healed

int node_listen(struct node *n, const struct node_listen_opts *opts, struct node_listener **out,
                struct errmsg *msg)
{
    struct node_listener *l = mem_zalloc(sizeof *l);
    (void)msg;
    l->node = n;
    l->opts = *opts;
    l->port = opts->port;
    l->opts.loops = mem_dup(opts->loops, opts->loops_count * sizeof(struct node_loop *));
    l->next = n->listeners;
    n->listeners = l;
    *out = l;
    return 0;
}

uint16_t node_listener_port(const struct node_listener *l)
{
    return l->port;
}
void node_listener_close(struct node_listener *l)
{
    l->closed = true;
}

static struct world_host *find_host(struct world *w, const char *name)
{
    for (unsigned i = 0; i < w->hosts_count; i++) {
        if (strcmp(w->hosts[i]->name, name) == 0)
            return w->hosts[i];
    }
    return NULL;
}

void world_host_fail_lookups(struct world_host *h, bool fail)
{
    h->lookups_fail = fail;
}

static struct world_host *look_up(struct node *n, const char *name)
{
    struct world_host *h = find_host(n->w, name);
    if (h && !n->host->lookups_fail)
        n->known_names |= 1ULL << h->number;
    return h && (n->known_names >> h->number & 1) ? h : NULL;
}

void world_keep_name(struct node_loop *loop, const char *host)
{
    (void)look_up(loop->node, host);
}

static struct node_listener *find_listener(struct node *n, uint16_t port)
{
    struct node_listener *l = n ? n->listeners : NULL;
    while (l && (l->closed || l->port != port))
        l = l->next;
    return l;
}

// ---- the listener's side ----------------------------------------------------------------------------------
struct accepting {
    struct node_listener *l;
    struct node_conn *c; // counted
    int err;
};

static void call_accept(void *data)
{
    struct accepting *a = data;
    const struct node_listen_opts *o = &a->l->opts;
    a->err = o->accept ? o->accept(a->c, o->data) : 0;
    if (!a->err && a->c->magic && a->c->magic == o->magic && o->accept_magic)
        a->err = o->accept_magic(a->c, o->data);
}

static void accept_conn(struct world *w, struct node *n, struct accepting a)
{
    if (!conn_alive(a.c))
        return; // reset before anybody knew of it
    world_mark(w, a.c->host, "accept", a.c->peer_host->name, a.c->id, a.c->port);
    if (a.l->closed) {
        a.err = ERR_REFUSED;
    } else if (!world_in_context(w, n, a.c->loop, call_accept, &a)) {
        return;
    }
    if (!a.err)
        return;
    conn_tell_peer(a.c, ERR_RESET);
    conn_leave(a.c);
}

void world_accept_event(struct world *w, struct world_event *e)
{
    struct accepting a = *(struct accepting *)e->data;
    world_release(w, e->data);
    accept_conn(w, e->node, a);
    conn_unref(a.c);
}

void world_accept_drop(struct world *w, void *data)
{
    conn_unref(((struct accepting *)data)->c);
    world_release(w, data);
}

// ---- the dialler's side -----------------------------------------------------------------------------------
struct dialing {
    struct node_loop *loop;
    struct node_dial d;
    char host[256];
    mono_us since;
    struct node_conn *conn; // result; counted
    int err;
};

static void call_dialled(void *data)
{
    struct dialing *x = data;
    x->d.done(x->conn, x->err, x->d.data);
}

void world_dialing_drop(struct world *w, void *data)
{
    struct dialing *x = data;
    if (x->conn)
        conn_unref(x->conn);
    world_release(w, x);
}

void world_dialled_event(struct world *w, struct world_event *e)
{
    struct dialing *x = e->data;
    struct node_conn *conn = x->conn;
    if (conn && conn->closed) { // reset meanwhile
        x->conn = NULL;
        x->err = ERR_RESET;
    }
    world_mark(w, e->node->host, "dialled", x->host, x->conn ? x->conn->id : 0, (uint64_t)x->err);
    (void)world_in_context(w, e->node, e->loop, call_dialled, x);
    if (conn)
        conn_unref(conn);
    world_release(w, x);
}

static void connect_to(struct world *w, struct dialing *x, struct node *n, struct world_host *target,
                       mono_us back)
{
    struct node_listener *l = find_listener(target->node, x->d.port);
    if (!l || world_port_rule(w, n->host, target, x->d.port) == WORLD_PORT_REFUSES) {
        x->err = ERR_REFUSED;
        return;
    }
    struct node_loop *loop = l->opts.loops[l->turn++ % l->opts.loops_count];
    uint64_t id = ++w->conn_ids;
    struct node_conn *ours = conn_new(w, n, x->loop, target, id);
    struct node_conn *theirs = conn_new(w, target->node, loop, n->host, id);
    ours->dialer = true;
    ours->magic = theirs->magic = x->d.magic;
    ours->limits = x->d.limits;
    theirs->limits = l->opts.limits;
    ours->port = theirs->port = x->d.port;
    ours->peer = theirs;
    theirs->peer = ours;
    ours->last_arrival = back;
    x->conn = conn_ref(ours);
    struct accepting *a = world_alloc(w, sizeof *a);
    *a = (struct accepting){l, conn_ref(theirs), 0};
    world_schedule(w, w->now, EVENT_ACCEPT, target->node, loop, a);
}

void world_connect_event(struct world *w, struct world_event *e)
{
    struct dialing *x = e->data;
    struct node *n = e->node;
    struct world_host *target = look_up(n, x->host);
    if (!target || (x->d.exact && x->d.address > 0)) { // a host has one address
        x->err = ERR_RESOLVE;
        world_schedule(w, w->now, EVENT_DIALLED, n, x->loop, x);
        return;
    }
    bool drops = world_port_rule(w, n->host, target, x->d.port) == WORLD_PORT_DROPS;
    if (drops || target->off || world_is_cut(w, n->host, target) || world_is_cut(w, target, n->host)) {
        if (w->now - x->since < x->d.timeout_ms * 1000ull) {
            world_schedule(w, w->now + DIAL_RETRY_US, EVENT_CONNECT, n, NULL, x);
            return;
        }
        x->err = ERR_TIMEOUT;
        world_schedule(w, w->now, EVENT_DIALLED, n, x->loop, x);
        return;
    }
    mono_us back = w->now + world_net_delay(w, target, n->host);
    connect_to(w, x, n, target, back);
    world_schedule(w, back, EVENT_DIALLED, n, x->loop, x);
}

void node_dial(struct node_loop *loop, const struct node_dial *d)
{
    struct world *w = loop->node->w;
    struct dialing *x = world_alloc(w, sizeof *x);
    memset(x, 0, sizeof *x);
    x->loop = loop;
    x->d = *d;
    x->since = w->now;
    (void)snprintf(x->host, sizeof x->host, "%s", d->host);
    world_mark(w, loop->node->host, "dial", x->host, d->port, d->magic);
    const struct world_host *target = find_host(w, x->host);
    mono_us delay = target ? world_net_delay(w, loop->node->host, target)
                           : world_between(w, w->times.net_us_min, w->times.net_us_max);
    world_schedule(w, w->now + delay, EVENT_CONNECT, loop->node, NULL, x);
}
