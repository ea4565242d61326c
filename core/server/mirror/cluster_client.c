// SPDX-License-Identifier: Apache-2.0
// A queue of calls in front of each connection, and the addresses of a source's brokers.
#include "core/server/mirror/cluster_client.h"

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/mirror_config.h"
#include "core/config/server_config.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/controller_client/forward.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"

#define CONNECT_TIMEOUT_MS 5000
#define ANSWER_TIMEOUT_MS 15000
#define THROTTLE_MS_MAX 60000
#define FRAME_BYTES_MAX (256U << 20) // the largest fetch, and a first batch that exceeds it
#define ADDRESSES_MAX 4096

struct address {
    broker_id id; // CLUSTER_ANY_BROKER for a bootstrap address
    uint16_t port;
    char host[256];
};

struct cluster_line {
    struct list_node link; // in the client's `lines`
    struct cluster_client *client;
    broker_id broker;
    uint8_t lane;
    struct address dialed;
    struct peer_line peer;
    struct node_timer timer;      // sends the next call
    struct list queue;            // calls that are not sent yet
    struct list failing;          // calls that are about to hear of a failure
    struct cluster_call *current; // in flight; NULL none
};

struct forwarded_call {
    struct list_node link; // in the client's `forwarded`; unlinked once the client is closed
    struct own_request type;
    void *data;
    void (*done)(void *data, const void *response, const char *failure);
};

struct cluster_client {
    struct broker_loop *home;
    const struct dial_security *security;
    bool local;
    const char *client_id;     // these three are in the arena
    const char *lack;          // why no call can succeed; NULL none
    struct slice cluster_id;   // empty until it is known
    struct address *addresses; // the bootstrap ones first
    size_t addresses_count;
    size_t cursor; // of CLUSTER_ANY_BROKER
    struct list lines, forwarded;
    struct arena arena;
};

// ---- addresses

static struct address *find_address(const struct cluster_client *c, broker_id id)
{
    for (size_t i = 0; i < c->addresses_count; i++)
        if (c->addresses[i].id == id)
            return &c->addresses[i];
    return NULL;
}

static bool make_address(broker_id id, struct slice host, int32_t port, struct address *out)
{
    if (host.len == 0 || host.len >= sizeof out->host || port <= 0 || port > UINT16_MAX)
        return false;
    *out = (struct address){.id = id, .port = (uint16_t)port};
    memcpy(out->host, host.data, host.len);
    return true;
}

static void learn(struct cluster_client *c, broker_id id, struct slice host, int32_t port)
{
    struct address new, *known = id >= 0 ? find_address(c, id) : NULL;
    if (!make_address(id, host, port, &new) || (!known && c->addresses_count == ADDRESSES_MAX))
        return;
    if (!known) {
        c->addresses = mem_realloc(c->addresses, ++c->addresses_count * sizeof *c->addresses);
        known = &c->addresses[c->addresses_count - 1];
    }
    *known = new;
}

// False: the response is from another cluster.
static bool learn_from(struct cluster_client *c, const struct kp_metadata_response *r)
{
    if (c->cluster_id.len == 0)
        c->cluster_id = arena_dup_slice(&c->arena, r->cluster_id);
    if (!slice_equal(c->cluster_id, r->cluster_id))
        return false;
    for (int32_t i = 0; i < r->brokers_count; i++)
        if (r->brokers[i].node_id >= 0)
            learn(c, r->brokers[i].node_id, r->brokers[i].host, r->brokers[i].port);
    return true;
}

static bool locate(const struct cluster_line *l, struct address *out)
{
    const struct cluster_client *c = l->client;
    if (c->local) {
        const struct image_broker *b =
            image_broker(c->home->image, l->broker >= 0 ? l->broker : c->home->broker->settings.id);
        const struct image_endpoint *e =
            b ? broker_endpoint(b, c->security, ENDPOINT_FOR_REQUESTS, NULL) : NULL;
        return e && make_address(b->id, e->host, e->port, out);
    }
    const struct address *a = l->broker >= 0       ? find_address(c, l->broker)
                              : c->addresses_count ? &c->addresses[c->cursor % c->addresses_count]
                                                   : NULL;
    if (a)
        *out = *a;
    return a != NULL;
}

// ---- calls

static void finish(struct cluster_call *call, const void *response, const char *failure)
{
    call->line = NULL;
    call->done(call, response, failure);
}

static void fail_all(struct cluster_line *l, const char *failure)
{
    if (l->current)
        list_add_tail(&l->failing, &l->current->link);
    l->current = NULL;
    list_splice_tail(&l->failing, &l->queue);
    for (struct list_node *n; (n = list_pop(&l->failing)) != NULL;)
        finish(LIST_ENTRY(n, struct cluster_call, link), NULL, failure);
}

static void lose(struct cluster_line *l, const char *what)
{
    struct errmsg why;
    (void)err_set(&why, 0, "%s:%u: %s", l->dialed.host, l->dialed.port, what);
    peer_line_close(&l->peer);
    l->client->cursor += l->broker == CLUSTER_ANY_BROKER;
    fail_all(l, why.text);
}

static void advance(struct cluster_line *l);

static int take_response(struct peer_line *peer, const void *response)
{
    struct cluster_line *l = LIST_ENTRY(peer, struct cluster_line, peer);
    struct cluster_call *call = l->current;
    if (call->api == KP_API_METADATA && !learn_from(l->client, response)) {
        lose(l, "another cluster answers at this address");
        return 0;
    }
    const int32_t *throttle_ms = kp_message_field(kp_message_of_api(call->api, KP_RESPONSE),
                                                  (void *)(uintptr_t)response, "throttleTimeMs");
    int32_t pause_ms = throttle_ms ? *throttle_ms : 0;
    l->current = NULL;
    finish(call, response, NULL);
    if (pause_ms > 0)
        node_timer_start(peer->opts.loop, &l->timer,
                         pause_ms < THROTTLE_MS_MAX ? (uint64_t)pause_ms : THROTTLE_MS_MAX);
    else
        advance(l);
    return 0;
}

static void send_first(struct cluster_line *l)
{
    struct cluster_call *call = LIST_ENTRY(list_pop(&l->queue), struct cluster_call, link);
    call->version = peer_line_version(&l->peer, call->api, call->version_min, call->version_max);
    if (call->version < 0) {
        struct errmsg why;
        (void)err_set(&why, 0, "%s:%u does not serve %s in a version that a mirror can use", l->dialed.host,
                      l->dialed.port, kp_api_find(call->api)->name);
        node_timer_start(l->peer.opts.loop, &l->timer, 0);
        finish(call, NULL, why.text);
        return;
    }
    const struct kp_message_type *type = kp_message_of_api(call->api, KP_REQUEST);
    struct arena arena;
    arena_init(&arena);
    void *request = arena_alloc(&arena, type->size);
    kp_message_init(type, request);
    l->current = call;
    call->build(call, request, &arena);
    peer_line_call(&l->peer, call->api, call->version, request, take_response);
    peer_line_expect(&l->peer, ANSWER_TIMEOUT_MS + call->wait_ms);
    arena_fini(&arena);
}

static void advance(struct cluster_line *l)
{
    struct address at;
    node_timer_stop(l->peer.opts.loop, &l->timer);
    if (l->current || list_is_empty(&l->queue))
        return;
    if (l->client->lack || !locate(l, &at)) {
        fail_all(l, l->client->lack ? l->client->lack : "the broker's address is not known");
    } else if (l->peer.state == PEER_LINE_CLOSED || at.port != l->dialed.port ||
               strcmp(at.host, l->dialed.host) != 0) {
        l->dialed = at;
        peer_line_dial(&l->peer, at.host, at.port);
    } else if (l->peer.state == PEER_LINE_READY) {
        send_first(l);
    }
}

static void timer_cb(struct node_timer *t)
{
    advance(LIST_ENTRY(t, struct cluster_line, timer));
}

static void ready_cb(struct peer_line *peer)
{
    advance(LIST_ENTRY(peer, struct cluster_line, peer));
}

static void lost_cb(struct peer_line *peer, int err, bool was_ready)
{
    lose(LIST_ENTRY(peer, struct cluster_line, peer),
         !was_ready && (err == ERR_RESET || err == ERR_MALFORMED)
             ? "the connection failed before the first answer; check the mirror's credentials"
             : err_text(err));
}

static struct cluster_line *obtain_line(struct cluster_client *c, broker_id broker, uint8_t lane)
{
    static const struct peer_line_ops ops = {.ready = ready_cb, .lost = lost_cb};
    LIST_FOR_EACH(node, &c->lines)
    {
        struct cluster_line *l = LIST_ENTRY(node, struct cluster_line, link);
        if (l->broker == broker && l->lane == lane)
            return l;
    }
    struct cluster_line *l = mem_alloc(sizeof *l);
    *l = (struct cluster_line){.client = c, .broker = broker, .lane = lane, .timer.fire = timer_cb};
    list_init(&l->queue);
    list_init(&l->failing);
    list_add_tail(&c->lines, &l->link);
    peer_line_init(&l->peer, &(struct peer_line_opts){.loop = c->home->requests.loop,
                                                      .ops = &ops,
                                                      .client_id = c->client_id,
                                                      .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                                      .versions_timeout_ms = CONNECT_TIMEOUT_MS,
                                                      .frame_bytes_max = FRAME_BYTES_MAX,
                                                      .security = c->security});
    return l;
}

void cluster_client_send(struct cluster_client *c, struct cluster_call *call)
{
    MUST(!cluster_call_is_active(call));
    struct cluster_line *l = call->line = obtain_line(c, call->broker, call->lane);
    list_add_tail(&l->queue, &call->link);
    if (!node_timer_running(&l->timer))
        node_timer_start(l->peer.opts.loop, &l->timer, 0);
}

// A long poll would hold up the next call, so its connection goes with it.
void cluster_call_cancel(struct cluster_call *call)
{
    struct cluster_line *l = call->line;
    if (l && l->current == call) {
        l->current = NULL;
        peer_line_close(&l->peer);
        node_timer_start(l->peer.opts.loop, &l->timer, 0);
    }
    list_remove(&call->link);
    call->line = NULL;
}

// ---- the active controller

// Other APIs have no error code at a fixed place. Their caller retries, and the channel follows the
// heartbeats.
static bool commit_not_controller(struct slice body)
{
    return body.len >= 2 && bytes_load_be16(body.data) == KE_NOT_CONTROLLER;
}

static bool never(struct slice body)
{
    return false;
}

static void forwarded_cb(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct forwarded_call *f = data;
    if (list_is_linked(&f->link)) {
        list_remove(&f->link);
        struct arena arena;
        arena_init(&arena);
        const void *response = error ? NULL : outbound_decode(answer, f->type.api, f->type.version, &arena);
        f->done(f->data, response, response ? NULL : "the active controller has not answered");
        arena_fini(&arena);
    }
    mem_free(f);
}

void cluster_client_forward(struct cluster_client *c, int16_t api, int16_t version, const void *request,
                            void *data, void (*done)(void *data, const void *response, const char *failure))
{
    struct forwarded_call *f = mem_alloc(sizeof *f);
    *f = (struct forwarded_call){
        .type = {api, version, api == KP_API_COMMIT_MIRROR ? commit_not_controller : never},
        .data = data,
        .done = done};
    list_add_tail(&c->forwarded, &f->link);
    const struct kp_message_type *type = kp_message_of_api(api, KP_REQUEST);
    size_t size = kp_message_size(type, request, version);
    uint8_t *body = mem_alloc(size + 1);
    if (kp_message_encode_into(type, request, body, version) != 0)
        size = 0; // the controller refuses it
    forward_as_broker(c->home->broker->forwarder, c->home->requests.loop, NULL, &f->type,
                      slice_of(body, size), forwarded_cb, f);
    mem_free(body);
}

// ---- life

struct cluster_client *cluster_client_open_local(struct broker_loop *home)
{
    struct cluster_client *c = mem_alloc(sizeof *c);
    *c = (struct cluster_client){
        .home = home, .security = home->broker->peer_security, .local = true, .client_id = "kraft-mirror"};
    list_init(&c->lines);
    list_init(&c->forwarded);
    arena_init(&c->arena);
    return c;
}

// Returns why they cannot be used, or NULL. The listed hosts are trusted to name the source's other brokers.
static const char *take_credentials(struct cluster_client *c, struct slice name)
{
    const struct broker *b = c->home->broker;
    const struct mirror_credentials *k = b->config->mirror_credentials;
    size_t index = 0;
    for (; k && !slice_equal_str(name, k->name); k = k->next)
        index++;
    if (!k)
        return arena_printf(&c->arena,
                            "broker %d lacks the credentials: set " MIRROR_KEY_PREFIX SLICE_FMT
                            ".security.protocol in its file and restart it",
                            b->settings.id, SLICE_ARG(name));
    for (size_t i = 0; i < c->addresses_count; i++)
        if (!mirror_credentials_allow(k, slice_str(c->addresses[i].host)))
            return arena_printf(&c->arena, "broker %d does not list %s in " MIRROR_KEY_PREFIX "%s.hosts",
                                b->settings.id, c->addresses[i].host, k->name);
    c->security = &b->mirror_security[index];
    return NULL;
}

struct cluster_client *cluster_client_open(struct broker_loop *home, const struct mirror *m)
{
    struct cluster_client *c = cluster_client_open_local(home);
    c->local = false;
    c->security = NULL;
    c->client_id = arena_printf(&c->arena, "kraft-mirror-" SLICE_FMT, SLICE_ARG(m->name));
    c->cluster_id = arena_dup_slice(&c->arena, m->source_cluster);
    struct slice host;
    uint16_t port;
    for (struct slice list = m->source, one; config_list_next(&list, &one);)
        if (endpoint_parse_host_port(one, &host, &port, NULL) == 0)
            learn(c, CLUSTER_ANY_BROKER, host, port);
    if (m->credentials.len > 0)
        c->lack = take_credentials(c, m->credentials);
    return c;
}

void cluster_client_close(struct cluster_client *c)
{
    if (!c)
        return;
    while (!list_is_empty(&c->forwarded))
        (void)list_pop(&c->forwarded);
    LIST_FOR_EACH_SAFE(node, &c->lines)
    {
        struct cluster_line *l = LIST_ENTRY(node, struct cluster_line, link);
        if (l->current)
            cluster_call_cancel(l->current);
        while (!list_is_empty(&l->queue))
            cluster_call_cancel(LIST_ENTRY(list_first(&l->queue), struct cluster_call, link));
        peer_line_close(&l->peer);
        node_timer_stop(l->peer.opts.loop, &l->timer);
        mem_free(l);
    }
    arena_fini(&c->arena);
    mem_free(c->addresses);
    mem_free(c);
}
