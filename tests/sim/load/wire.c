// SPDX-License-Identifier: Apache-2.0
// Connections, requests under way and their outcomes.
#include "tests/sim/load/wire.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/metadata/demotion.h"
#include "core/protocol/header.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/world/world_priv.h"

#define FRAME_BYTES_MAX (64u << 20)
#define BLOCKED_US 1000000 // a longer wait for an answer is noted

struct wire_call {
    struct wire_call *next;  // in the connection's list
    struct wire_conn *conn;  // on which
    struct wire_request q;   // as asked; `body` is gone
    int32_t correlation;     // of the header
    uint8_t *frame;          // encoded, until it is sent
    size_t len;              // of it
    struct node_timer timer; // its time
    mono_us sent_us;         // when wire_send was called
    uint64_t life;           // of the node then
    log_offset had;          // what it answered from then; -1: nothing
};

void wire_init(struct wire *w, struct sim *s, int client, struct node_loop *loop)
{
    memset(w, 0, sizeof *w);
    w->sim = s;
    w->client = client;
    w->loop = loop;
    (void)snprintf(w->client_id, sizeof w->client_id, "client%d", client);
    arena_init(&w->arena);
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++)
        for (unsigned k = 0; k < 2; k++)
            w->conns[i][k] = (struct wire_conn){.wire = w, .node = i, .controller = k == 1};
}

static void free_call(struct wire_call *c)
{
    free(c->frame);
    free(c);
}

void wire_fini(struct wire *w)
{
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++) {
        for (unsigned k = 0; k < 2; k++) {
            struct wire_conn *c = &w->conns[i][k];
            while (c->first) {
                struct wire_call *call = c->first;
                c->first = call->next;
                free_call(call);
            }
        }
    }
    arena_fini(&w->arena);
}

// ---- outcomes -------------------------------------------------------------------------------------------
static void take_off(struct wire_call *call)
{
    struct wire_conn *c = call->conn;
    struct wire_call **at = &c->first;
    while (*at != call)
        at = &(*at)->next;
    *at = call->next;
    c->last = NULL;
    for (struct wire_call *x = c->first; x; x = x->next)
        c->last = x;
}

static void note_outcome(const struct wire_call *call, enum wire_outcome outcome)
{
    struct wire_conn *c = call->conn;
    struct sim *s = c->wire->sim;
    struct sim_request r = {.api = call->q.api,
                            .answered = outcome == WIRE_ANSWERED,
                            .wait_ms = call->q.wait_ms,
                            .since_us = call->sent_us > c->outcome_us ? call->sent_us : c->outcome_us};
    struct sim_note n = {.kind = NOTE_OUTCOME,
                         .node = sim_cluster_node(s->cluster, c->node),
                         .client = c->wire->client,
                         .request = &r};
    c->outcome_us = world_now(s->world);
    if (s->calm && !call->q.no_answer)
        sim_note(s, &n);
}

// What the node's image had when it was asked, where it is still the same process.
static void note_told(const struct wire_call *call, const void *answer)
{
    struct wire_conn *c = call->conn;
    struct sim *s = c->wire->sim;
    struct sim_node *node = sim_cluster_node(s->cluster, c->node);
    struct sim_told told = {call->q.api, answer, call->life == node->life ? call->had : -1};
    struct sim_note n = {.kind = NOTE_TOLD, .node = node, .client = c->wire->client, .told = &told};
    if (!c->controller)
        sim_note(s, &n);
}

static void note_blocked_wait(const struct wire_call *call)
{
    const struct wire *w = call->conn->wire;
    struct sim *s = w->sim;
    struct sim_span wait = {call->sent_us, world_now(s->world)};
    if (!s->plan->appends_block || wait.to - wait.from <= BLOCKED_US || w->client < 0 ||
        w->client >= PLAN_CLIENTS_MAX)
        return;
    struct demotion demotion =
        demotion_of(sim_committed(s), sim_cluster_node(s->cluster, call->conn->node)->id);
    if (demotion_has_fault(demotion.state) && demotion.cause.resource == SLOW_DISK)
        s->blocked_waits[w->client] = wait;
}

// `call` is off every list.
static void finish(struct wire_call *call, enum wire_outcome outcome, const void *answer)
{
    struct wire *w = call->conn->wire;
    node_timer_stop(w->loop, &call->timer);
    w->under_way--;
    note_outcome(call, outcome);
    note_blocked_wait(call);
    call->q.done(call->q.data, outcome, answer);
    free_call(call);
}

static void fail_all(struct wire_conn *c, enum wire_outcome outcome)
{
    struct wire_call *list = c->first;
    c->first = c->last = NULL;
    while (list) {
        struct wire_call *call = list;
        list = call->next;
        finish(call, outcome, NULL);
    }
}

static void close_conn(struct wire_conn *c)
{
    struct node_conn *conn = c->conn;
    c->conn = NULL;
    node_conn_set_data(conn, NULL);
    node_conn_close(conn, false);
    fail_all(c, WIRE_UNKNOWN);
}

void wire_hang_up(struct wire *w)
{
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++)
        for (unsigned k = 0; k < 2; k++)
            if (w->conns[i][k].conn)
                close_conn(&w->conns[i][k]);
}

static void call_timed_out(struct node_timer *t)
{
    struct wire_call *call = (struct wire_call *)(void *)((char *)t - offsetof(struct wire_call, timer));
    call->conn->has_timed_out = true;
    if (call->conn->conn) {
        struct sim *s = call->conn->wire->sim;
        if (!call->conn->has_answered && sim_cluster_node(s->cluster, call->conn->node)->host->stuck)
            s->hung_timeout_us = world_now(s->world);
        close_conn(call->conn);
        return;
    }
    take_off(call);
    finish(call, WIRE_NOT_SENT, NULL);
}

// ---- answers --------------------------------------------------------------------------------------------
static void decode_answer(struct wire_call *call, struct slice frame)
{
    struct wire *w = call->conn->wire;
    const struct kp_api_info *api = kp_api_find(call->q.api);
    const struct kp_message_type *type = kp_message_of_api(call->q.api, KP_RESPONSE);
    struct kp_response_header h;
    struct kp_reader r;
    struct errmsg msg = {.text = ""};
    arena_reset(&w->arena);
    kp_reader_init(&r, frame, &w->arena, &msg);
    void *out = arena_zalloc(&w->arena, type->size);
    kp_message_init(type, out);
    int err = kp_header_read_response(&r, api, call->q.version, &h);
    if (err == 0 && h.correlation_id != call->correlation)
        sim_fail(w->sim, "answers-in-order", "client %d: node %u answers request %d before %d (%s)",
                 w->client, call->conn->node, h.correlation_id, call->correlation, api->name);
    if (err == 0)
        err = kp_message_decode(type, out, &r, call->q.version);
    if (err != 0)
        sim_fail(w->sim, "answers-in-order", "client %d: an answer of node %u to %s v%d cannot be read: %s",
                 w->client, call->conn->node, api->name, call->q.version, msg.text);
    note_told(call, out);
    w->answered_api = call->q.api;
    finish(call, WIRE_ANSWERED, out);
}

static int on_frame(struct node_conn *conn, uint8_t *data, size_t len)
{
    struct wire_conn *c = node_conn_data(conn);
    if (!c)
        return 0; // given up already
    struct wire_call *call = c->first;
    if (!call)
        sim_fail(c->wire->sim, "answers-in-order", "client %d: node %u answers what was not asked",
                 c->wire->client, c->node);
    call->conn->has_timed_out = false;
    call->conn->has_answered = true;
    take_off(call);
    decode_answer(call, slice_of(data, len));
    return 0;
}

static void on_closed(struct node_conn *conn, int reason)
{
    struct wire_conn *c = node_conn_data(conn);
    (void)reason;
    if (!c)
        return;
    c->conn = NULL;
    fail_all(c, WIRE_UNKNOWN);
    if (c->wire->lost)
        c->wire->lost(c->wire);
}

static const struct node_conn_ops ops = {.frame = on_frame, .closed = on_closed};

// ---- sending --------------------------------------------------------------------------------------------
static void put_on_wire(struct wire_call *call)
{
    struct rope r;
    rope_init(&r);
    rope_write(&r, call->frame, call->len);
    node_conn_send(call->conn->conn, &r);
    rope_clear(&r);
    free(call->frame);
    call->frame = NULL;
    if (call->q.no_answer) {
        take_off(call);
        finish(call, WIRE_UNKNOWN, NULL);
    }
}

static void on_dialed(struct node_conn *conn, int err, void *data)
{
    struct wire_conn *c = data;
    c->dialing = false;
    if (err != 0) {
        fail_all(c, WIRE_NOT_SENT);
        return;
    }
    c->conn = conn;
    c->has_answered = false;
    node_conn_set_data(conn, c);
    node_conn_set_ops(conn, &ops);
    // What `done` of one without an answer adds is sent by itself.
    struct wire_call *last = c->last;
    for (struct wire_call *call = c->first, *next; call; call = next) {
        next = call == last ? NULL : call->next;
        put_on_wire(call);
    }
}

static void dial(struct wire_conn *c)
{
    char host[16];
    (void)snprintf(host, sizeof host, "%c%u", sim_host_letter(c->wire->sim), c->node);
    struct node_dial d = {.host = host,
                          .port = c->controller ? SIM_CONTROLLER_PORT : SIM_BROKER_PORT,
                          .timeout_ms = WIRE_DIAL_MS,
                          .limits = {.frame_bytes_max = FRAME_BYTES_MAX},
                          .done = on_dialed,
                          .data = c};
    const struct sim_node *to = sim_cluster_node(c->wire->sim->cluster, c->node);
    if (to && to->superseded)
        d.port = 1; // is refused
    c->dialing = true;
    node_dial(c->wire->loop, &d);
}

static void encode(struct wire *w, struct wire_call *call)
{
    struct rope r;
    struct kp_request_header h = {.request_api_key = call->q.api,
                                  .request_api_version = call->q.version,
                                  .correlation_id = call->correlation,
                                  .client_id = slice_str(w->client_id)};
    rope_init(&r);
    int err = kp_header_write_request(&r, &h);
    if (err == 0)
        err =
            kp_message_encode(kp_message_of_api(call->q.api, KP_REQUEST), call->q.body, &r, call->q.version);
    MUST(err == 0);
    call->len = 4 + r.len;
    call->frame = malloc(call->len);
    MUST(call->frame != NULL);
    bytes_store_be32(call->frame, (uint32_t)r.len);
    err = rope_flatten(&r, call->frame + 4);
    MUST(err == 0);
    rope_clear(&r);
}

void wire_send(struct wire *w, const struct wire_request *q)
{
    MUST(q->node < WIRE_NODES_MAX);
    struct wire_conn *c = &w->conns[q->node][q->controller ? 1 : 0];
    struct wire_call *call = calloc(1, sizeof *call);
    MUST(call != NULL);
    call->conn = c;
    call->q = *q;
    call->correlation = ++w->correlation;
    call->sent_us = world_now(w->sim->world);
    call->life = sim_cluster_node(w->sim->cluster, q->node)->life;
    call->had = sim_node_answers_from(sim_cluster_node(w->sim->cluster, q->node));
    struct sim_told asked = {q->api, q->body, -1};
    sim_note(w->sim, &(struct sim_note){.kind = NOTE_ASKED, .client = w->client, .told = &asked});
    encode(w, call);
    call->q.body = NULL;
    if (c->last)
        c->last->next = call;
    else
        c->first = call;
    c->last = call;
    w->under_way++;
    call->timer.fire = call_timed_out;
    node_timer_start(w->loop, &call->timer, q->timeout_ms);
    if (c->conn)
        put_on_wire(call);
    else if (!c->dialing)
        dial(c);
}
