// SPDX-License-Identifier: Apache-2.0
// Queues calls per broker and spreads them over that broker's connections.
#include "core/server/link/broker_calls.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/metadata/image.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"
#include "core/server/link/peer_line.h"

#define LANES 3       // connections of one loop to a broker, at most
#define NODE_LANES 12 // that the loops share; each may have one in any case
#define CALLS_PER_REQUEST 256
#define SKIPS_PER_REQUEST 1024 // calls that do not fit it, before the search for others ends
#define CONNECT_TIMEOUT_MS 5000
#define RESPONSE_TIMEOUT_MS 30000
#define RESPONSE_BYTES_MAX (64U << 20)
#define WATCH_MS 100 // how soon calls fail once a silent broker has been fenced

struct lane {
    struct peer_line line;
    struct peer *peer;
    struct hmap sent;    // key -> struct broker_call, of the request in flight
    int32_t correlation; // of that request
    int16_t version;     // of that request
};

struct peer {
    struct list_node link;
    struct broker_calls *owner;
    broker_id id;
    broker_epoch registration; // that the connections lead to
    struct list queued;
    struct lane lanes[LANES];
};

static void flush_soon(struct broker_calls *c)
{
    if (!c->flush_posted)
        node_loop_post(c->home->requests.loop, &c->flush);
    c->flush_posted = true;
}

static void fail_sent(struct lane *lane)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&lane->sent, &at));)
        lane->peer->owner->api->done(slot->value, NULL);
    hmap_clear(&lane->sent);
}

static void fail_queued(struct peer *p)
{
    struct list failed;
    list_init(&failed);
    list_splice_tail(&failed, &p->queued);
    for (struct list_node *n; (n = list_pop(&failed));)
        p->owner->api->done(LIST_ENTRY(n, struct broker_call, link), NULL);
}

// ---- sending

static void send_request(struct lane *lane)
{
    const struct broker_api *api = lane->peer->owner->api;
    struct broker_call *calls[CALLS_PER_REQUEST];
    int32_t count = 0;
    int32_t skipped = 0;
    LIST_FOR_EACH_SAFE(it, &lane->peer->queued)
    {
        struct broker_call *call = LIST_ENTRY(it, struct broker_call, link);
        if (count > 0 && (!slice_equal(call->scope, calls[0]->scope) || hmap_get(&lane->sent, call->key))) {
            if (++skipped == SKIPS_PER_REQUEST)
                break;
            continue;
        }
        list_remove(it);
        hmap_put(&lane->sent, call->key, call);
        calls[count++] = call;
        if (count == CALLS_PER_REQUEST)
            break;
    }
    const struct kp_message_type *type = kp_message_of_api(api->key, KP_REQUEST);
    struct arena arena;
    struct rope body;
    arena_init(&arena);
    rope_init(&body);
    void *request = arena_alloc(&arena, type->size);
    kp_message_init(type, request);
    api->build(request, calls, count, &arena);
    lane->version = peer_line_version(&lane->line, api->key, api->version_min, api->version_max);
    if (lane->version >= 0 && kp_message_encode(type, request, &body, lane->version) == 0) {
        lane->correlation = peer_line_send(&lane->line, api->key, lane->version, &body);
        peer_line_expect(&lane->line, RESPONSE_TIMEOUT_MS);
    } else {
        fail_sent(lane);
    }
    rope_clear(&body);
    arena_fini(&arena);
}

static void dial(struct lane *lane, const struct image_broker *broker)
{
    const struct image_endpoint *e =
        broker_endpoint(broker, lane->line.opts.security, ENDPOINT_FOR_REQUESTS, NULL);
    if (e)
        broker_endpoint_dial(&lane->line, e);
    else
        fail_queued(lane->peer);
}

// Drops the connections to a broker that is fenced or has restarted. NULL: it cannot be called.
static const struct image_broker *locate(struct peer *p)
{
    const struct image_broker *broker = image_broker(p->owner->home->image, p->id);
    if (p->owner->stopped || (broker && broker->fenced))
        broker = NULL;
    for (int i = 0; i < LANES && (!broker || broker->epoch != p->registration); i++) {
        peer_line_close(&p->lanes[i].line);
        fail_sent(&p->lanes[i]);
    }
    p->registration = broker ? broker->epoch : -1;
    return broker;
}

static unsigned usable_lanes(const struct broker_calls *c)
{
    unsigned share = NODE_LANES / c->home->broker->loops_count;
    return share < 1 ? 1 : share < LANES ? share : LANES;
}

// Returns whether calls are still under way.
static bool advance(struct peer *p)
{
    const struct image_broker *broker = locate(p);
    if (!broker) {
        fail_queued(p);
        return false;
    }
    struct lane *next = NULL; // the first one without a usable connection
    bool busy = false;
    for (struct lane *lane = p->lanes; lane < p->lanes + usable_lanes(p->owner); lane++) {
        if (lane->line.state != PEER_LINE_READY)
            next = next ? next : lane;
        else if (hmap_count(&lane->sent) == 0 && !list_is_empty(&p->queued))
            send_request(lane);
        busy |= hmap_count(&lane->sent) > 0;
    }
    if (!list_is_empty(&p->queued) && next && next->line.state == PEER_LINE_CLOSED)
        dial(next, broker);
    return busy || !list_is_empty(&p->queued);
}

static void flush_cb(struct node_task *t)
{
    struct broker_calls *c = LIST_ENTRY(t, struct broker_calls, flush);
    c->flush_posted = false;
    LIST_FOR_EACH(it, &c->peers)
    {
        if (advance(LIST_ENTRY(it, struct peer, link)) && !node_timer_running(&c->watch))
            node_timer_start(c->home->requests.loop, &c->watch, WATCH_MS);
    }
}

static void watch_cb(struct node_timer *t)
{
    flush_soon(LIST_ENTRY(t, struct broker_calls, watch));
}

// ---- receiving

static void line_ready(struct peer_line *l)
{
    struct peer *p = LIST_ENTRY(l, struct lane, line)->peer;
    if (!list_is_empty(&p->queued))
        flush_soon(p->owner);
}

static void deliver(struct lane *lane, const void *response)
{
    const struct broker_api *api = lane->peer->owner->api;
    struct slice key;
    const void *result;
    for (int32_t i = 0; (result = api->result(response, i, &key)); i++) {
        struct broker_call *call = hmap_remove(&lane->sent, key);
        if (call)
            api->done(call, result);
    }
    fail_sent(lane);
    line_ready(&lane->line);
}

static int line_answer(struct peer_line *l, int32_t correlation, struct slice frame)
{
    struct lane *lane = LIST_ENTRY(l, struct lane, line);
    int16_t api = lane->peer->owner->api->key;
    struct slice body;
    if (hmap_count(&lane->sent) == 0 || correlation != lane->correlation ||
        outbound_response_body(frame, api, lane->version, &body) != 0)
        return ERR_MALFORMED;
    struct arena arena;
    arena_init(&arena);
    arena.limit = RESPONSE_BYTES_MAX;
    const void *response = outbound_decode(body, api, lane->version, &arena);
    const struct broker_api *kind = lane->peer->owner->api;
    if (response)
        deliver(lane, kind->unpack ? kind->unpack(api, response, &arena) : response);
    arena_fini(&arena);
    return response ? 0 : ERR_MALFORMED;
}

static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct lane *lane = LIST_ENTRY(l, struct lane, line);
    fail_sent(lane);
    fail_queued(lane->peer);
}

static const struct peer_line_ops line_ops = {.ready = line_ready, .answer = line_answer, .lost = line_lost};

// ---- life cycle

static struct peer *find_or_add_peer(struct broker_calls *c, broker_id id)
{
    LIST_FOR_EACH(it, &c->peers)
    {
        if (LIST_ENTRY(it, struct peer, link)->id == id)
            return LIST_ENTRY(it, struct peer, link);
    }
    struct peer *p = mem_alloc(sizeof *p);
    *p = (struct peer){.owner = c, .id = id, .registration = -1};
    list_init(&p->queued);
    struct peer_line_opts opts = {.loop = c->home->requests.loop,
                                  .ops = &line_ops,
                                  .client_id = c->client_id,
                                  .security = c->home->broker->peer_security,
                                  .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                  .versions_timeout_ms = CONNECT_TIMEOUT_MS,
                                  .frame_bytes_max = RESPONSE_BYTES_MAX};
    for (struct lane *lane = p->lanes; lane < p->lanes + LANES; lane++) {
        lane->peer = p;
        peer_line_init(&lane->line, &opts);
        hmap_init_for_peers(&lane->sent, HMAP_SLICE);
    }
    list_add_tail(&c->peers, &p->link);
    return p;
}

void broker_calls_send(struct broker_calls *c, broker_id to, struct broker_call *call)
{
    list_add_tail(&find_or_add_peer(c, to)->queued, &call->link);
    flush_soon(c);
}

void broker_calls_init(struct broker_calls *c, struct broker_loop *home, const struct broker_api *api)
{
    *c = (struct broker_calls){.api = api, .home = home, .flush.run = flush_cb, .watch.fire = watch_cb};
    list_init(&c->peers);
    (void)snprintf(c->client_id, sizeof c->client_id, "broker-%d-%s", home->broker->settings.id, api->name);
}

void broker_calls_stop(struct broker_calls *c)
{
    c->stopped = true;
    node_timer_stop(c->home->requests.loop, &c->watch);
    flush_soon(c);
}

void broker_calls_fini(struct broker_calls *c)
{
    LIST_FOR_EACH_SAFE(it, &c->peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, link);
        for (int i = 0; i < LANES; i++)
            hmap_fini(&p->lanes[i].sent);
        mem_free(p);
    }
}
