// SPDX-License-Identifier: Apache-2.0
// The idle connections that detect dead brokers.
#include "core/server/liveness/connection_watch.h"

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/config/endpoint.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/peer_line.h"

#define METADATA_VERSION 4          // has cluster id and controller id
#define TIMEOUT_MS 2000             // for each step of a dial
#define PAUSE_MS_MAX 5000           // between dials to a broker that cannot be reached
#define ANSWER_BYTES_MAX (1u << 20) // a list of brokers

struct connection_watch {
    struct connection_watch_opts opts; // as given
    const struct image *image;         // has every watched broker; one reference
    struct list all;                   // struct watched
    struct hmap by_id;                 // the same
};

struct watched {
    struct watched_broker known;    // what is known
    struct connection_watch *owner; // whose
    struct list_node link;          // owner->all
    struct peer_line line;          // idle while REACHED
    uint32_t pause_ms;              // before the next dial
    uint32_t endpoint;              // advertised listener to dial; rotates while UNKNOWN
};

static void enter(struct watched *b, enum connection_state state)
{
    const struct connection_watch_opts *opts = &b->owner->opts;
    b->known.state = state;
    b->known.since = node_now(opts->loop);
    opts->changed(opts->data, &b->known);
}

static void line_dial(struct peer_line *line)
{
    struct watched *b = LIST_ENTRY(line, struct watched, line);
    const struct image_endpoint *e =
        broker_endpoint(image_broker(b->owner->image, b->known.id), b->owner->opts.security,
                        ENDPOINT_FOR_PROBE, &b->endpoint);
    if (!e)
        return; // stays UNKNOWN, so the session timeout applies
    b->line.opts.security = e->security_protocol == SECURITY_PLAINTEXT ? NULL : b->owner->opts.security;
    broker_endpoint_dial(&b->line, e);
}

static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct watched *b = LIST_ENTRY(l, struct watched, line);
    if (err == ERR_CANCELED)
        return;
    peer_line_dial_after(&b->line, b->pause_ms);
    b->pause_ms += b->pause_ms / 2 + 1;
    if (b->pause_ms > PAUSE_MS_MAX)
        b->pause_ms = PAUSE_MS_MAX;
    if (b->known.state == CONNECTION_UNKNOWN)
        b->endpoint++;
    else if (b->known.state == CONNECTION_REACHED)
        enter(b, CONNECTION_BROKEN);
    else if (b->known.state == CONNECTION_BROKEN && err == ERR_REFUSED)
        enter(b, CONNECTION_REFUSED);
}

// An unfenced Kraft broker names itself as the controller.
static int take_metadata(struct peer_line *l, const void *message)
{
    struct watched *b = LIST_ENTRY(l, struct watched, line);
    const struct kp_metadata_response *response = message;
    if (response->controller_id != b->known.id ||
        !slice_equal(response->cluster_id, b->owner->opts.cluster_id))
        return ERR_MALFORMED;
    b->pause_ms = 0;
    enter(b, CONNECTION_REACHED);
    return 0;
}

static void line_ready(struct peer_line *l)
{
    if (peer_line_version(l, KP_API_METADATA, METADATA_VERSION, METADATA_VERSION) <
        0) { // a controller listener
        line_lost(l, ERR_UNSUPPORTED, true);
        return;
    }
    struct kp_metadata_request request;
    kp_metadata_request_init(&request);
    request.topics_count = 0;
    peer_line_call(l, KP_API_METADATA, METADATA_VERSION, &request, take_metadata);
    peer_line_expect(l, TIMEOUT_MS);
}

static void watch(struct connection_watch *w, const struct image_broker *broker)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .lost = line_lost, .dial = line_dial};
    struct watched *b = mem_zalloc(sizeof *b);
    b->known = (struct watched_broker){.id = broker->id, .epoch = broker->epoch};
    b->owner = w;
    peer_line_init(&b->line, &(struct peer_line_opts){.loop = w->opts.loop,
                                                      .ops = &ops,
                                                      .client_id = "kraft-presence",
                                                      .connect_timeout_ms = TIMEOUT_MS,
                                                      .versions_timeout_ms = TIMEOUT_MS,
                                                      .frame_bytes_max = ANSWER_BYTES_MAX});
    list_add_tail(&w->all, &b->link);
    (void)hmap_put_u64(&w->by_id, (uint64_t)broker->id, b);
    peer_line_dial_after(&b->line, 0);
}

static void unwatch(struct watched *b)
{
    peer_line_close(&b->line);
    list_remove(&b->link);
    (void)hmap_remove_u64(&b->owner->by_id, (uint64_t)b->known.id);
    mem_free(b);
}

static bool is_wanted(const struct connection_watch *w, const struct image_broker *b)
{
    return b && !b->fenced && b->id != w->opts.self && b->endpoints_count > 0 && !broker_runs_kafka(b) &&
           !(w->opts.skips && w->opts.skips(b));
}

void connection_watch_update(struct connection_watch *w, const struct image *image)
{
    const struct image *before = w->image;
    w->image = image_ref(image);
    image_unref(before);
    LIST_FOR_EACH_SAFE(n, &w->all)
    {
        struct watched *b = LIST_ENTRY(n, struct watched, link);
        const struct image_broker *broker = image_broker(image, b->known.id);
        if (!is_wanted(w, broker) || broker->epoch != b->known.epoch)
            unwatch(b);
    }
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (!connection_watch_broker(w, b->id) && is_wanted(w, b))
            watch(w, b);
}

const struct watched_broker *connection_watch_broker(const struct connection_watch *w, broker_id id)
{
    const struct watched *b = hmap_get_u64(&w->by_id, (uint64_t)id);
    return b ? &b->known : NULL;
}

struct connection_watch *connection_watch_create(const struct connection_watch_opts *opts)
{
    struct connection_watch *w = mem_zalloc(sizeof *w);
    w->opts = *opts;
    list_init(&w->all);
    hmap_init(&w->by_id, HMAP_U64);
    return w;
}

void connection_watch_free(struct connection_watch *w)
{
    if (!w)
        return;
    LIST_FOR_EACH_SAFE(n, &w->all)
    {
        unwatch(LIST_ENTRY(n, struct watched, link));
    }
    hmap_fini(&w->by_id);
    image_unref(w->image);
    mem_free(w);
}
