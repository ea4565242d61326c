// SPDX-License-Identifier: Apache-2.0
// Connections of the node interface in memory: bytes arrive in order or not at all; closing and vanishing.
//
// What TCP does that matters here: bytes under way wait behind a cut and its sender gives up after a while;
// without acknowledgements little more than a window gets through; a reader that pauses fills that window; an
// end whose peer vanished learns of it only when it sends. Listening and dialling: world_dial.c. Long because
// all of it is the life of one struct.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "tests/sim/world/world_conn.h"

#define CUT_RETRY_US 20000         // how often waiting bytes look whether the cut has healed
#define LOST_RETRY_US 200000       // how often bytes to nobody do
#define STALL_RESET_US 15000000    // a connection whose bytes cannot leave for this long is given up
#define WINDOW_BYTES (64u << 10)   // that get through without acknowledgement
#define RECEIVE_BYTES (1u << 20)   // that a paused reader's kernel takes
#define PACKET_BYTES 500           // that a connection passes through a narrow link in its turn
#define LOW_MARK_BYTES (64u << 10) // output above it owes `drained`

void node_conn_set_data(struct node_conn *c, void *data)
{
    c->data = data;
}
void *node_conn_data(struct node_conn *c)
{
    return c->data;
}
struct node_loop *node_conn_loop(struct node_conn *c)
{
    return c->loop;
}
size_t node_conn_queued(struct node_conn *c)
{
    return c->queued;
}

void node_conn_set_ops(struct node_conn *c, const struct node_conn_ops *ops)
{
    c->ops = *ops;
    c->has_ops = true;
}

// The simulated network has no TLS, and it passes the magic number with the dial.
const char *node_conn_principal(struct node_conn *c)
{
    return NULL;
}

void node_conn_allow_magic(struct node_conn *c, bool allow) {}

void node_conn_set_frame_limit(struct node_conn *c, uint32_t bytes)
{
    c->limits.frame_bytes_max = bytes;
}

void node_conn_peer(struct node_conn *c, char *host, size_t host_size, uint16_t *port)
{
    (void)snprintf(host, host_size, "%s", c->peer_host->name);
    *port = c->port;
}

// ---- life of an end ---------------------------------------------------------------------------------------
struct node_conn *conn_new(struct world *w, struct node *n, struct node_loop *loop,
                           struct world_host *peer_host, uint64_t id)
{
    struct node_conn *c = world_alloc(w, sizeof *c);
    memset(c, 0, sizeof *c);
    c->w = w;
    c->id = id;
    c->refs = 1;
    c->node = n;
    c->loop = loop;
    c->host = n->host;
    c->peer_host = peer_host;
    c->next_of = n->conns;
    c->of = &n->conns;
    if (c->next_of)
        c->next_of->of = &c->next_of;
    n->conns = c;
    n->conns_count++;
    return c;
}

struct node_conn *conn_ref(struct node_conn *c)
{
    c->refs++;
    return c;
}

void conn_unref(struct node_conn *c)
{
    MUST(c->refs > 0);
    if (--c->refs > 0)
        return;
    MUST(c->wire == NULL && c->node == NULL);
    if (c->peer)
        c->peer->peer = NULL;
    world_release(c->w, c->in);
    world_release(c->w, c);
}

static void wire_clear(struct node_conn *c)
{
    while (c->wire) {
        struct parcel *p = c->wire;
        c->wire = p->next;
        if (p->from)
            conn_unref(p->from);
        world_release(c->w, p);
    }
    c->wire_last = NULL;
}

void conn_leave(struct node_conn *c)
{
    if (!c->node)
        return;
    *c->of = c->next_of;
    if (c->next_of)
        c->next_of->of = c->of;
    c->node->conns_count--;
    c->node = NULL;
    c->closed = true;
    wire_clear(c);
    conn_unref(c);
}

bool conn_alive(const struct node_conn *c)
{
    return c->node && !c->closed;
}

static void schedule_conn(struct node_conn *c, mono_us at, enum world_event_kind kind)
{
    world_schedule(c->w, at, kind, c->node, c->loop, conn_ref(c));
}

void world_conn_drop(struct world *w, void *data)
{
    (void)w;
    conn_unref(data);
}

// ---- closing ----------------------------------------------------------------------------------------------
struct closing {
    struct node_conn *c; // counted
    int reason;
};

static void call_closed(void *data)
{
    struct closing *x = data;
    if (x->c->has_ops && x->c->ops.closed)
        x->c->ops.closed(x->c, x->reason);
}

void world_closing_drop(struct world *w, void *data)
{
    conn_unref(((struct closing *)data)->c);
    world_release(w, data);
}

void world_closed_event(struct world *w, struct world_event *e)
{
    struct closing x = *(struct closing *)e->data;
    world_release(w, e->data);
    world_mark(w, x.c->host, "closed", x.c->peer_host->name, x.c->id, (uint64_t)x.reason);
    if (x.c->node)
        (void)world_in_context(w, x.c->node, x.c->loop, call_closed, &x);
    conn_leave(x.c);
    conn_unref(x.c);
}

void conn_close_end(struct node_conn *c, int reason)
{
    if (!conn_alive(c))
        return;
    struct closing *x = world_alloc(c->w, sizeof *x);
    c->closed = true;
    wire_clear(c);
    *x = (struct closing){conn_ref(c), reason};
    world_schedule(c->w, c->w->now, EVENT_CLOSED, c->node, c->loop, x);
}

// Puts a parcel on the wire to `to`; the loop that sends may hang.
static void wire_add(struct node_conn *to, struct parcel *p, const struct world_host *from)
{
    struct world *w = to->w;
    mono_us leaves = world_leaves_at(w);
    p->since = w->now;
    p->leaves = leaves;
    p->at = WORLD_NEVER;
    mono_us at = w->now;
    if (leaves != WORLD_NEVER) {
        at = leaves + world_net_delay(w, from, to->host);
        if (at < to->last_arrival)
            at = to->last_arrival;
        to->last_arrival = at;
        p->at = at;
    }
    if (to->wire_last)
        to->wire_last->next = p;
    else
        to->wire = p;
    to->wire_last = p;
    schedule_conn(to, at, EVENT_BYTES);
}

void world_wire_unstick(struct node_conn *c)
{
    for (struct parcel *p = c->wire; p; p = p->next) {
        if (p->at == WORLD_NEVER)
            p->since = p->at = p->leaves = c->w->now;
    }
    if (c->last_arrival < c->w->now)
        c->last_arrival = c->w->now;
}

// The other end learns that this one is gone, after what was sent before.
static void add_end(struct node_conn *to, const struct world_host *from, int reason)
{
    struct parcel *end = world_alloc(to->w, sizeof *end);
    *end = (struct parcel){.end = true, .reason = reason};
    wire_add(to, end, from);
}

void conn_tell_peer(struct node_conn *c, int reason)
{
    struct node_conn *p = c->peer;
    c->peer = NULL;
    if (!p)
        return;
    p->peer = NULL;
    if (!conn_alive(p))
        return;
    add_end(p, c->host, reason);
}

void node_conn_close(struct node_conn *c, bool flush)
{
    (void)flush;
    if (c->closed)
        return;
    world_mark(c->w, c->host, "close", c->peer_host->name, c->id, 0);
    conn_close_end(c, 0);
    conn_tell_peer(c, 0);
}

static void lose_peer(struct node_conn *c)
{
    c->peer = NULL;
    c->lost = true;
    if (c->queued > 0 && conn_alive(c)) {
        c->lost_since = c->w->now;
        schedule_conn(c, c->w->now + LOST_RETRY_US, EVENT_LOST);
    }
}

void world_conns_drop(struct node *n, bool silent)
{
    while (n->conns) {
        struct node_conn *c = n->conns, *p = c->peer;
        bool was_open = !c->closed;
        c->closed = true;
        if (was_open && silent) {
            c->peer = NULL;
            if (p)
                lose_peer(p);
        } else if (was_open) {
            conn_tell_peer(c, ERR_RESET);
        }
        conn_leave(c);
    }
}

static bool cannot_send(const struct node_conn *c)
{
    return world_is_cut(c->w, c->host, c->peer_host) ||
           (c->dialer && world_port_rule(c->w, c->host, c->peer_host, c->port) == WORLD_PORT_DROPS);
}

static bool cannot_receive(const struct node_conn *c)
{
    return world_is_cut(c->w, c->peer_host, c->host) ||
           (!c->dialer && world_port_rule(c->w, c->peer_host, c->host, c->port) == WORLD_PORT_DROPS);
}

// What a dead process could not send any more never leaves; and behind a cut nobody sends again what a dead
// machine has sent.
static void wire_abandon(struct node_conn *to, bool machine, bool silent)
{
    struct parcel **at = &to->wire;
    bool all = machine && cannot_receive(to);
    struct parcel *last = NULL;
    while (*at && !all && (*at)->leaves <= to->w->now) {
        last = *at;
        at = &last->next;
    }
    struct node_conn lost = {.w = to->w, .wire = *at};
    if (!lost.wire)
        return;
    *at = NULL;
    to->wire_last = last;
    wire_clear(&lost);
    if (to->peer || to->lost || to->doomed || !conn_alive(to)) // else the end was among it
        return;
    if (silent)
        lose_peer(to);
    else
        add_end(to, to->peer_host, ERR_RESET);
}

// What its blocked loop has yet to send is lost.
void node_conn_shut_down(struct node_conn *c)
{
    if (!c->closed && c->peer)
        wire_abandon(c->peer, false, false);
    node_conn_close(c, false);
}

void world_wires_abandon(struct world_host *h, bool machine, bool silent)
{
    for (unsigned i = 0; i < h->w->hosts_count; i++) {
        const struct node *n = h->w->hosts[i]->node;
        for (struct node_conn *c = n ? n->conns : NULL; c; c = c->next_of)
            if (c->peer_host == h)
                wire_abandon(c, machine, silent);
    }
}

void world_conn_reset(struct node_conn *c)
{
    struct node_conn *p = c->peer;
    if (c->doomed || c->closed)
        return;
    struct node_conn *ends[2] = {c, p};
    for (int i = 0; i < 2; i++) {
        struct node_conn *end = ends[i];
        if (!end)
            continue;
        end->peer = NULL;
        end->doomed = true;
        if (!conn_alive(end))
            continue;
        if (world_between(c->w, 0, 1)) // what is under way is lost
            conn_close_end(end, ERR_RESET);
        else // some of it arrives before
            schedule_conn(end, c->w->now + world_net_delay(c->w, end->peer_host, end->host), EVENT_RESET);
    }
}

void world_reset_event(struct world *w, struct world_event *e)
{
    (void)w;
    conn_close_end(e->data, ERR_RESET);
    conn_unref(e->data);
}

void world_lost_event(struct world *w, struct world_event *e)
{
    struct node_conn *c = e->data;
    bool cut = cannot_send(c) || cannot_receive(c);
    if (!conn_alive(c)) {
        conn_unref(c);
    } else if (!c->peer_host->off && !cut) { // its kernel knows nothing of this connection
        conn_close_end(c, ERR_RESET);
        conn_unref(c);
    } else if (w->now - c->lost_since >= STALL_RESET_US) {
        conn_close_end(c, ERR_TIMEOUT);
        conn_unref(c);
    } else {
        world_schedule(w, w->now + LOST_RETRY_US, EVENT_LOST, c->node, c->loop, c);
    }
}

// ---- frames -----------------------------------------------------------------------------------------------
struct frame {
    struct frame *next;
    uint8_t bytes[];
};

struct frames_call {
    struct node_conn *c;
    struct frame *frames; // handed over; valid to the end of the turn
    unsigned most;        // of them in this turn
    int err;
};

// The length of the frame that is there whole; -1: none is. A bad length sets err.
static int64_t whole_frame(const struct node_conn *c, int *err)
{
    if (c->in_len - c->in_pos < 4)
        return -1;
    uint32_t len = bytes_load_be32(c->in + c->in_pos);
    if (len > INT32_MAX || (c->limits.frame_bytes_max && len > c->limits.frame_bytes_max)) {
        *err = ERR_MALFORMED;
        return -1;
    }
    return c->in_len - c->in_pos - 4 < len ? -1 : (int64_t)len;
}

static bool takes_frames(const struct node_conn *c)
{
    return conn_alive(c) && c->has_ops && !c->paused;
}

static void call_frames(void *data)
{
    struct frames_call *x = data;
    struct node_conn *c = x->c;
    for (int64_t len; x->err == 0 && x->most > 0 && takes_frames(c) && (len = whole_frame(c, &x->err)) >= 0;
         x->most--) {
        struct frame *f = world_alloc(c->w, sizeof *f + (size_t)len + 1);
        f->next = x->frames;
        x->frames = f;
        if (len)
            memcpy(f->bytes, c->in + c->in_pos + 4, (size_t)len);
        c->in_pos += 4 + (size_t)len;
        world_mark(c->w, c->host, "frame", c->peer_host->name, c->id, (uint64_t)len);
        x->err = c->ops.frame(c, f->bytes, (size_t)len);
    }
}

// The caller holds a reference.
static void take_frames(struct world *w, struct node_conn *c)
{
    int bad = 0;
    while (takes_frames(c) && whole_frame(c, &bad) >= 0) {
        struct frames_call x = {c, NULL, world_between(w, 0, 1) ? 1 : UINT32_MAX, 0};
        bool ok = world_in_context(w, c->node, c->loop, call_frames, &x);
        while (x.frames) {
            struct frame *f = x.frames;
            x.frames = f->next;
            world_release(w, f);
        }
        if (!ok)
            return;
        bad = x.err;
        if (bad)
            break;
    }
    if (bad && conn_alive(c)) {
        conn_close_end(c, bad);
        conn_tell_peer(c, ERR_RESET);
    }
    if (c->in_pos == c->in_len)
        c->in_pos = c->in_len = 0;
}

// ---- bytes ------------------------------------------------------------------------------------------------
static void acknowledged(struct node_conn *from, size_t len)
{
    from->queued -= from->queued < len ? from->queued : len;
    if (from->queued > 0 || !from->above_low || !conn_alive(from))
        return;
    from->above_low = false;
    schedule_conn(from, from->w->now, EVENT_DRAINED);
}

static void call_drained(void *data)
{
    struct node_conn *c = data;
    if (c->has_ops && c->ops.drained)
        c->ops.drained(c);
}

void world_drained_event(struct world *w, struct world_event *e)
{
    struct node_conn *c = e->data;
    if (conn_alive(c))
        (void)world_in_context(w, c->node, c->loop, call_drained, c);
    conn_unref(c);
}

static void arrive(struct world *w, struct node_conn *c, struct parcel *p)
{
    if (c->in_len + p->len > c->in_cap) {
        size_t have = c->in_len - c->in_pos;
        if (have + p->len > c->in_cap || c->in_pos < have) {
            c->in_cap = (have + p->len) * 2;
            uint8_t *grown = world_alloc(w, c->in_cap);
            if (have)
                memcpy(grown, c->in + c->in_pos, have);
            world_release(w, c->in);
            c->in = grown;
        } else {
            memmove(c->in, c->in + c->in_pos, have);
        }
        c->in_pos = 0;
        c->in_len = have;
    }
    memcpy(c->in + c->in_len, p->bytes, p->len);
    c->in_len += p->len;
    if (!cannot_send(c)) {
        acknowledged(p->from, p->len);
    } else {
        if (c->unacked == 0 && conn_alive(p->from)) {
            c->unacked_since = w->now;
            world_schedule(w, w->now + CUT_RETRY_US, EVENT_ACK, p->from->node, p->from->loop, conn_ref(c));
        }
        c->unacked += p->len;
    }
}

// Nothing could be sent from `from` to `c` for too long. `c` hears of it only when it sends itself.
static void give_up(struct node_conn *c, struct node_conn *from)
{
    world_mark(c->w, c->peer_host, "give up", c->host->name, c->id, 0);
    if (from) {
        conn_close_end(from, ERR_TIMEOUT);
        from->peer = NULL;
    }
    wire_clear(c);
    lose_peer(c);
}

static void retry_later(struct node_conn *c)
{
    if (c->retrying)
        return;
    c->retrying = true;
    schedule_conn(c, c->w->now + CUT_RETRY_US, EVENT_RETRY);
}

static mono_us pass_pipe(struct world_pipe *pipe, mono_us at, size_t bytes)
{
    if (pipe->rate == 0)
        return at;
    pipe->free_at = (pipe->free_at > at ? pipe->free_at : at) + (bytes * 1000000 / pipe->rate);
    return pipe->free_at;
}

// Connections take turns at a narrow link, so a small message overtakes another connection's large one. As in
// TCP, the messages that have queued up share a packet.
static bool waits_for_link(struct node_conn *c, struct parcel *p)
{
    if (p->passed == p->len || c->host == c->peer_host || (!c->host->in.rate && !c->peer_host->out.rate))
        return false;
    size_t bytes = 0;
    for (struct parcel *next = p; next && next->at <= c->w->now && bytes < PACKET_BYTES; next = next->next) {
        size_t left = next->len - next->passed, room = PACKET_BYTES - bytes;
        next->passed += left < room ? left : room;
        bytes += left < room ? left : room;
    }
    p->at = pass_pipe(&c->host->in, pass_pipe(&c->peer_host->out, c->w->now, bytes), bytes);
    schedule_conn(c, p->at, EVENT_BYTES);
    return true;
}

// Takes from the wire what is due and may arrive. The caller holds a reference.
static void pump(struct world *w, struct node_conn *c)
{
    while (c->wire && conn_alive(c) && c->wire->at <= w->now) {
        struct parcel *p = c->wire;
        if (cannot_receive(c)) {
            if (w->now - p->since >= STALL_RESET_US)
                give_up(c, p->from);
            else
                retry_later(c);
            break;
        }
        if (c->unacked >= WINDOW_BYTES && c->peer && cannot_send(c)) {
            retry_later(c);
            break;
        }
        if (!p->end && c->paused && c->in_len - c->in_pos >= RECEIVE_BYTES)
            break; // node_conn_resume looks again
        if (waits_for_link(c, p))
            break;
        c->wire = p->next;
        if (!c->wire)
            c->wire_last = NULL;
        if (p->end) {
            take_frames(w, c);
            conn_close_end(c, p->reason);
        } else {
            arrive(w, c, p);
            conn_unref(p->from);
        }
        world_release(w, p);
    }
    take_frames(w, c);
}

void world_bytes_event(struct world *w, struct world_event *e)
{
    pump(w, e->data);
    conn_unref(e->data);
}

void world_retry_event(struct world *w, struct world_event *e)
{
    struct node_conn *c = e->data;
    c->retrying = false;
    pump(w, c);
    conn_unref(c);
}

// In the sender's context: have the acknowledgements of what `c` got come through?
void world_ack_event(struct world *w, struct world_event *e)
{
    struct node_conn *c = e->data, *from = c->peer;
    if (!from || !conn_alive(from) || !conn_alive(c)) {
        c->unacked = 0;
        conn_unref(c);
    } else if (!cannot_send(c)) {
        acknowledged(from, c->unacked);
        c->unacked = 0;
        conn_unref(c);
    } else if (w->now - c->unacked_since >= STALL_RESET_US) {
        conn_close_end(from, ERR_TIMEOUT);
        conn_tell_peer(from, ERR_RESET);
        conn_unref(c);
    } else {
        world_schedule(w, w->now + CUT_RETRY_US, EVENT_ACK, from->node, from->loop, c);
    }
}

void node_conn_send(struct node_conn *c, struct rope *bytes)
{
    struct world *w = c->w;
    if (c->closed || (c->peer ? !conn_alive(c->peer) : !c->lost) || bytes->len == 0) {
        rope_clear(bytes);
        return;
    }
    struct parcel *p = world_alloc(w, sizeof *p + bytes->len);
    *p = (struct parcel){.len = bytes->len};
    int err = rope_flatten(bytes, p->bytes);
    rope_clear(bytes);
    if (err) {
        world_release(w, p);
        node_conn_close(c, false);
        return;
    }
    world_mark(w, c->host, "send", c->peer_host->name, c->id, hash_bytes(p->bytes, p->len));
    if (w->send)
        w->send(w->send_data, c->host, c->peer_host, c->id, p->bytes, p->len);
    c->queued += p->len;
    c->above_low = c->above_low || c->queued > LOW_MARK_BYTES;
    if (c->lost) {
        if (c->lost_since == 0) {
            c->lost_since = w->now;
            schedule_conn(c, w->now + LOST_RETRY_US, EVENT_LOST);
        }
        world_release(w, p);
        return;
    }
    p->from = conn_ref(c);
    wire_add(c->peer, p, c->host);
}

void node_conn_pause(struct node_conn *c)
{
    c->paused++;
}

void node_conn_resume(struct node_conn *c)
{
    MUST(c->paused > 0);
    if (--c->paused > 0 || c->closed)
        return;
    schedule_conn(c, c->w->now, EVENT_RESUME);
}

void world_resume_event(struct world *w, struct world_event *e)
{
    pump(w, e->data);
    conn_unref(e->data);
}

// ---- looking on -------------------------------------------------------------------------------------------
void world_set_send_observer(struct world *w,
                             void (*fn)(void *data, struct world_host *from, struct world_host *to,
                                        uint64_t conn, const uint8_t *bytes, size_t len),
                             void *data)
{
    w->send = fn;
    w->send_data = data;
}

struct world_conn_info world_conn(const struct world *w, uint64_t id)
{
    for (unsigned i = 0; i < w->hosts_count; i++) {
        const struct node *n = w->hosts[i]->node;
        for (const struct node_conn *c = n ? n->conns : NULL; c; c = c->next_of) {
            if (c->id != id)
                continue;
            struct world_host *us = c->host, *them = c->peer_host;
            return (struct world_conn_info){c->dialer ? us : them, c->dialer ? them : us, c->port, c->magic};
        }
    }
    return (struct world_conn_info){NULL, NULL, 0, 0};
}
