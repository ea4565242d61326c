// SPDX-License-Identifier: Apache-2.0
// Delivers a DescribeBrokerStats request: to this broker directly, and to others over their inter-broker
// listener.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/metadata/release.h"
#include "core/monitor/monitor_priv.h"

#define CONNECT_MS 2000
#define IDLE_MS 12000 // two quiet rounds without a question close a connection
#define REPORT_BYTES_MAX (128u << 20)

// A local collection cannot be canceled, so it may outlive its round.
struct local_request {
    struct survey_peer *peer; // NULL: nobody waits for it
};

struct survey_peer {
    struct monitor *monitor;
    broker_id id;
    bool waiting;                // for an answer
    struct broker_client client; // without timeouts, since the end of a step cancels the request
    struct broker_request request;
    stats_request message; // its arrays are in the round
    struct local_request *local;
};

static void deliver(struct survey_peer *p, struct slice body)
{
    if (p->waiting)
        survey_answered(p->monitor, p->id, body);
    p->waiting = false;
}

static void ask_remote_cb(struct broker_request *request, const struct broker_response *response)
{
    deliver(LIST_ENTRY(request, struct survey_peer, request), response->body);
}

static bool locate(struct broker_client *c, broker_id broker, uint32_t *cursor, struct broker_address *out)
{
    const struct monitor *m = c->opts.data;
    return broker_client_find_listener(c, image_broker(m->survey.running->image, broker), cursor, out);
}

static struct survey_peer *peer_of(struct monitor *m, broker_id id)
{
    struct survey_peer *p = hmap_get_u64(&m->survey.peers, (uint64_t)id);
    if (p)
        return p;
    p = mem_zalloc(sizeof *p);
    p->monitor = m;
    p->id = id;
    p->request = (struct broker_request){
        .api = KP_API_DESCRIBE_BROKER_STATS, .broker = id, .message = &p->message, .done = ask_remote_cb};
    broker_client_init(&p->client, &(struct broker_client_opts){.loop = m->loop,
                                                                .client_id = "kraft-monitor",
                                                                .security = &m->server->to_brokers,
                                                                .connect_timeout_ms = CONNECT_MS,
                                                                .idle_ms = IDLE_MS,
                                                                .frame_bytes_max = REPORT_BYTES_MAX,
                                                                .locate = locate,
                                                                .data = m});
    (void)hmap_put_u64(&m->survey.peers, (uint64_t)id, p);
    return p;
}

static bool ask_remote(struct survey_peer *p, const struct image_broker *b, const stats_request *request)
{
    struct broker_address unused;
    if (broker_runs_kafka(b) || !broker_client_find_listener(&p->client, b, NULL, &unused))
        return false;
    p->message = *request;
    return broker_client_send(&p->client, &p->request) == 0;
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
        broker_request_cancel(&p->request);
        if (p->local)
            p->local->peer = NULL;
        p->local = NULL;
        p->waiting = false;
        if (gone) {
            broker_client_close(&p->client);
            mem_free(hmap_remove_u64(&m->survey.peers, (uint64_t)p->id));
        }
    }
}
