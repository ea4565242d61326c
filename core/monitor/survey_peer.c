// SPDX-License-Identifier: Apache-2.0
// Delivers a DescribeBrokerStats request: to this broker directly, and to others over their inter-broker
// listener.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/metadata/release.h"
#include "core/monitor/monitor_priv.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"
#include "core/server/link/peer_line.h"

#define CONNECT_MS 2000
#define REPORT_BYTES_MAX (128u << 20)

// A local collection cannot be canceled, so it may outlive its round.
struct local_request {
    struct survey_peer *peer; // NULL: nobody waits for it
};

struct survey_peer {
    struct monitor *monitor;
    broker_id id;
    bool waiting; // for an answer
    struct peer_line line;
    struct rope body;  // to send once the line is ready
    unsigned attempts; // picks the endpoint when several may do
    struct local_request *local;
};

static void deliver(struct survey_peer *p, struct slice body)
{
    rope_clear(&p->body);
    if (p->waiting)
        survey_answered(p->monitor, p->id, body);
    p->waiting = false;
}

static void ready_cb(struct peer_line *l)
{
    (void)peer_line_send(l, KP_API_DESCRIBE_BROKER_STATS, 0, &LIST_ENTRY(l, struct survey_peer, line)->body);
}

static int answer_cb(struct peer_line *l, int32_t correlation, struct slice frame)
{
    struct slice body;
    int err = outbound_response_body(frame, KP_API_DESCRIBE_BROKER_STATS, 0, &body);
    if (err == 0)
        deliver(LIST_ENTRY(l, struct survey_peer, line), body);
    return err;
}

static void lost_cb(struct peer_line *l, int err, bool was_ready)
{
    deliver(LIST_ENTRY(l, struct survey_peer, line), SLICE_NULL);
}

static struct survey_peer *peer_of(struct monitor *m, broker_id id)
{
    static const struct peer_line_ops ops = {.ready = ready_cb, .answer = answer_cb, .lost = lost_cb};
    struct survey_peer *p = hmap_get_u64(&m->survey.peers, (uint64_t)id);
    if (p)
        return p;
    p = mem_zalloc(sizeof *p);
    p->monitor = m;
    p->id = id;
    rope_init(&p->body);
    peer_line_init(&p->line, &(struct peer_line_opts){.loop = m->loop,
                                                      .ops = &ops,
                                                      .client_id = "kraft-monitor",
                                                      .connect_timeout_ms = CONNECT_MS,
                                                      .frame_bytes_max = REPORT_BYTES_MAX,
                                                      .security = &m->server->to_brokers});
    (void)hmap_put_u64(&m->survey.peers, (uint64_t)id, p);
    return p;
}

static bool dial(struct survey_peer *p, const struct image_broker *b)
{
    const struct image_endpoint *e =
        broker_endpoint(b, p->line.opts.security, ENDPOINT_FOR_REQUESTS, &p->attempts);
    if (!e)
        return false;
    p->attempts++;
    broker_endpoint_dial(&p->line, e);
    return true;
}

static bool ask_remote(struct survey_peer *p, const struct image_broker *b, const stats_request *request)
{
    int16_t release = release_of(b->features, b->features_count);
    if (release == RELEASE_FIRST || release == RELEASE_STOCK ||
        (p->line.state == PEER_LINE_CLOSED && !dial(p, b)))
        return false;
    (void)kp_describe_broker_stats_request_encode(request, &p->body,
                                                  0); // it has nothing that could be too long
    if (p->line.state == PEER_LINE_READY)
        ready_cb(&p->line);
    return true;
}

static void ask_local_cb(void *data, struct rope *body)
{
    struct survey_peer *p = ((struct local_request *)data)->peer;
    mem_free(data);
    if (!p)
        return;
    uint8_t *bytes = mem_alloc(body->len);
    (void)rope_flatten(body, bytes);
    p->local = NULL;
    deliver(p, slice_of(bytes, body->len));
    mem_free(bytes);
}

static bool ask_local(struct survey_peer *p, const stats_request *request)
{
    struct local_request *local = mem_alloc(sizeof *local);
    local->peer = p;
    if (broker_stats_collect(p->monitor->broker, request, p->monitor->loop, local, ask_local_cb))
        p->local = local;
    else
        mem_free(local);
    return p->local != NULL;
}

bool survey_peer_ask(struct monitor *m, const struct image_broker *broker, const stats_request *request)
{
    struct survey_peer *p = peer_of(m, broker->id);
    p->waiting = m->broker && p->id == m->config->id ? ask_local(p, request) : ask_remote(p, broker, request);
    return p->waiting;
}

void survey_peers_cancel(struct monitor *m)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->survey.peers, &at));) {
        struct survey_peer *p = slot->value;
        bool gone = m->stopped || !image_broker(m->image, p->id);
        if (p->waiting || gone)
            peer_line_close(&p->line);
        if (p->local)
            p->local->peer = NULL;
        p->local = NULL;
        p->waiting = false;
        rope_clear(&p->body);
        if (gone)
            mem_free(hmap_remove_u64(&m->survey.peers, (uint64_t)p->id));
    }
}
