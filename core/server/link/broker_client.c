// SPDX-License-Identifier: Apache-2.0
// A queue of requests in front of each connection to a broker.
#include "core/server/link/broker_client.h"

#include "core/base/mem.h"
#include "core/protocol/gen/act_for_client_request.h"
#include "core/protocol/gen/act_for_client_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"

struct broker_line {
    struct list_node link;        // in the client's `lines`
    struct broker_client *client; // NULL: a callback has closed it, and `deliver` frees the line
    broker_id broker;
    uint8_t lane;
    uint32_t cursor; // for `locate`
    struct broker_address dialed;
    struct peer_line peer;
    bool usable;                    // the handshake is over, ActForClient included
    bool delivering;                // `done` callbacks are running
    struct node_timer next, idle;   // send the next request; free the line
    struct list queue;              // requests that are not sent yet
    struct broker_request *current; // in flight; NULL: none
    struct list ending;             // requests whose `done` is about to be called
};

bool broker_address_set(struct broker_address *out, struct slice host, uint16_t port)
{
    if (host.len >= sizeof out->host)
        return false;
    *out = (struct broker_address){.port = port};
    if (host.len > 0)
        memcpy(out->host, host.data, host.len);
    return true;
}

bool broker_client_find_listener(const struct broker_client *c, const struct image_broker *broker,
                                 uint32_t *cursor, struct broker_address *out)
{
    const struct image_endpoint *e =
        broker ? broker_endpoint(broker, c->opts.security, ENDPOINT_FOR_REQUESTS, cursor) : NULL;
    return e && broker_address_set(out, e->host, e->port);
}

// ---- ending requests

static bool is_free(const struct broker_line *l)
{
    return !l->current && list_is_empty(&l->queue);
}

static void watch_idleness(struct broker_line *l)
{
    if (l->client->opts.idle_ms > 0)
        node_timer_start(l->peer.opts.loop, &l->idle, l->client->opts.idle_ms);
}

static void disconnect(struct broker_line *l)
{
    peer_line_close(&l->peer);
    l->usable = false;
}

static void end_current(struct broker_line *l)
{
    if (l->current)
        list_add_tail(&l->ending, &l->current->link);
    l->current = NULL;
}

// Calls `done` of the requests in `ending`. False: a callback has closed the client, and the line is gone.
static bool deliver(struct broker_line *l, struct broker_response response)
{
    MUST(!l->delivering);
    response.client = l->client;
    response.address = l->dialed;
    watch_idleness(l);
    l->delivering = true;
    for (struct list_node *n; (n = list_pop(&l->ending));) {
        struct broker_request *r = LIST_ENTRY(n, struct broker_request, link);
        r->line = NULL;
        r->done(r, &response);
    }
    l->delivering = false;
    if (l->client)
        return true;
    mem_free(l);
    return false;
}

// Closes the connection and ends all its requests. The result is that of `deliver`.
static bool fail(struct broker_line *l, struct broker_response response)
{
    disconnect(l);
    l->cursor++;
    end_current(l);
    list_splice_tail(&l->ending, &l->queue);
    return deliver(l, response);
}

static void free_line(struct broker_line *l)
{
    end_current(l);
    list_splice_tail(&l->ending, &l->queue);
    for (struct list_node *n; (n = list_pop(&l->ending));)
        LIST_ENTRY(n, struct broker_request, link)->line = NULL;
    disconnect(l);
    node_timer_stop(l->peer.opts.loop, &l->next);
    node_timer_stop(l->peer.opts.loop, &l->idle);
    list_remove(&l->link);
    l->client = NULL;
    if (!l->delivering)
        mem_free(l);
}

// ---- sending

static int encode(struct broker_request *r, struct rope *body)
{
    const struct kp_message_type *type = kp_message_of_api(r->api, KP_REQUEST);
    if (r->message)
        return kp_message_encode(type, r->message, body, r->version);
    struct arena arena;
    arena_init(&arena);
    void *message = arena_alloc(&arena, type->size);
    kp_message_init(type, message);
    r->build(r, message, &arena);
    int err = kp_message_encode(type, message, body, r->version);
    arena_fini(&arena);
    return err;
}

static void send_first(struct broker_line *l)
{
    struct broker_request *r = LIST_ENTRY(list_pop(&l->queue), struct broker_request, link);
    uint32_t timeout_ms = l->client->opts.response_timeout_ms;
    struct rope body;
    rope_init(&body);
    l->current = r;
    r->version = peer_line_version(&l->peer, r->api, r->version_min, r->version_max);
    int err = r->version < 0 ? ERR_UNSUPPORTED : encode(r, &body);
    if (err != 0) {
        rope_clear(&body);
        end_current(l);
        node_timer_start(l->peer.opts.loop, &l->next, 0);
        (void)deliver(l, (struct broker_response){.err = err});
        return;
    }
    (void)peer_line_send(&l->peer, r->api, r->version, &body);
    if (timeout_ms > 0)
        peer_line_expect(&l->peer, timeout_ms + r->wait_ms);
}

static void advance(struct broker_line *l)
{
    node_timer_stop(l->peer.opts.loop, &l->next);
    if (l->current || list_is_empty(&l->queue))
        return;
    struct broker_address at;
    bool known = l->client->opts.locate(l->client, l->broker, &l->cursor, &at);
    bool closed = l->peer.state == PEER_LINE_CLOSED;
    if (known && (closed || at.port != l->dialed.port || strcmp(at.host, l->dialed.host) != 0)) {
        disconnect(l);
        l->dialed = at;
        peer_line_dial(&l->peer, at.host, at.port);
    } else if (closed) {
        (void)fail(l, (struct broker_response){.err = ERR_NOTFOUND});
    } else if (l->usable) {
        send_first(l);
    }
}

static void next_cb(struct node_timer *t)
{
    advance(LIST_ENTRY(t, struct broker_line, next));
}

static void idle_cb(struct node_timer *t)
{
    struct broker_line *l = LIST_ENTRY(t, struct broker_line, idle);
    if (is_free(l))
        free_line(l);
}

// ---- receiving

// Requests are sent only after the broker has agreed. Otherwise they would run with the node's rights.
static int acting_cb(struct peer_line *peer, const void *message)
{
    struct broker_line *l = LIST_ENTRY(peer, struct broker_line, peer);
    const struct kp_act_for_client_response *r = message;
    l->usable = r->error_code == KE_NONE;
    if (l->usable)
        advance(l);
    else
        (void)fail(l, (struct broker_response){.err = ERR_STATE, .body = r->error_message});
    return 0;
}

static void ready_cb(struct peer_line *peer)
{
    struct broker_line *l = LIST_ENTRY(peer, struct broker_line, peer);
    const struct broker_client_opts *opts = &l->client->opts;
    if (!opts->acts_for) {
        l->usable = true;
        advance(l);
    } else if (peer_line_version(peer, KP_API_ACT_FOR_CLIENT, 0, 0) < 0) {
        (void)fail(l, (struct broker_response){.err = ERR_STATE, .body = SLICE_LIT("That needs Kraft.")});
    } else {
        struct kp_act_for_client_request request = {.user = opts->acts_for->principal_name,
                                                    .host = opts->acts_for->client_host};
        peer_line_call(peer, KP_API_ACT_FOR_CLIENT, 0, &request, acting_cb);
        if (opts->handshake_timeout_ms > 0)
            peer_line_expect(peer, opts->handshake_timeout_ms);
    }
}

static void take_response(struct broker_line *l, struct broker_response response)
{
    struct broker_client *c = l->client;
    uint32_t pause_ms = 0;
    int err = 0;
    if (response.message && c->opts.inspect)
        err = c->opts.inspect(c, l->current->api, response.message, &pause_ms);
    if (err != 0) {
        (void)fail(l, (struct broker_response){.err = err});
        return;
    }
    end_current(l);
    if (!deliver(l, response))
        return;
    if (pause_ms > 0)
        node_timer_start(l->peer.opts.loop, &l->next, pause_ms);
    else
        advance(l);
}

static int answer_cb(struct peer_line *peer, int32_t correlation, struct slice frame)
{
    struct broker_line *l = LIST_ENTRY(peer, struct broker_line, peer);
    const struct broker_request *r = l->current;
    struct broker_response response = {0};
    if (!r || correlation != peer->correlation ||
        outbound_response_body(frame, r->api, r->version, &response.body) != 0)
        return ERR_MALFORMED;
    if (l->client->opts.decoded_bytes_max == 0) {
        take_response(l, response);
        return 0;
    }
    struct arena arena;
    arena_init(&arena);
    arena.limit = l->client->opts.decoded_bytes_max;
    response.message = outbound_decode(response.body, r->api, r->version, &arena);
    if (response.message)
        take_response(l, response);
    arena_fini(&arena);
    return response.message ? 0 : ERR_MALFORMED;
}

static void lost_cb(struct peer_line *peer, int err, bool was_ready)
{
    (void)fail(LIST_ENTRY(peer, struct broker_line, peer),
               (struct broker_response){.err = err, .in_handshake = !was_ready});
}

// ---- the owner's calls

static struct broker_line *obtain_line(struct broker_client *c, broker_id broker, uint8_t lane)
{
    static const struct peer_line_ops ops = {.ready = ready_cb, .answer = answer_cb, .lost = lost_cb};
    LIST_FOR_EACH(it, &c->lines)
    {
        struct broker_line *l = LIST_ENTRY(it, struct broker_line, link);
        if (l->broker == broker && l->lane == lane && (!c->opts.parallel || is_free(l)))
            return l;
    }
    struct broker_line *l = mem_alloc(sizeof *l);
    *l = (struct broker_line){
        .client = c, .broker = broker, .lane = lane, .next.fire = next_cb, .idle.fire = idle_cb};
    list_init(&l->queue);
    list_init(&l->ending);
    list_add_tail(&c->lines, &l->link);
    peer_line_init(&l->peer, &(struct peer_line_opts){.loop = c->opts.loop,
                                                      .ops = &ops,
                                                      .client_id = c->opts.client_id,
                                                      .connect_timeout_ms = c->opts.connect_timeout_ms,
                                                      .versions_timeout_ms = c->opts.handshake_timeout_ms,
                                                      .frame_bytes_max = c->opts.frame_bytes_max,
                                                      .decoded_bytes_max = c->opts.decoded_bytes_max,
                                                      .security = c->opts.security});
    return l;
}

int broker_client_send(struct broker_client *c, struct broker_request *r)
{
    MUST(!broker_request_is_active(r));
    if (c->stopped)
        return ERR_CANCELED;
    r->line = obtain_line(c, r->broker, r->lane);
    list_add_tail(&r->line->queue, &r->link);
    if (!node_timer_running(&r->line->next))
        node_timer_start(c->opts.loop, &r->line->next, 0);
    return 0;
}

// A long poll or a silent broker would hold up the next request, so the connection goes too.
void broker_request_cancel(struct broker_request *r)
{
    struct broker_line *l = r->line;
    if (!l)
        return;
    list_remove(&r->link);
    r->line = NULL;
    bool in_handshake = l->peer.state != PEER_LINE_CLOSED && !l->usable;
    if (l->current == r || (in_handshake && is_free(l))) {
        l->current = NULL;
        disconnect(l);
        l->cursor++;
        node_timer_start(l->peer.opts.loop, &l->next, 0);
    }
    watch_idleness(l);
}

void broker_client_init(struct broker_client *c, const struct broker_client_opts *opts)
{
    *c = (struct broker_client){.opts = *opts};
    list_init(&c->lines);
}

void broker_client_close(struct broker_client *c)
{
    for (struct list_node *n; (n = list_pop(&c->lines));)
        free_line(LIST_ENTRY(n, struct broker_line, link));
}

void broker_client_stop(struct broker_client *c)
{
    c->stopped = true;
    LIST_FOR_EACH(it, &c->lines)
    {
        if (!fail(LIST_ENTRY(it, struct broker_line, link), (struct broker_response){.err = ERR_CANCELED}))
            return;
    }
    broker_client_close(c);
}
