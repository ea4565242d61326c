// SPDX-License-Identifier: Apache-2.0
// The connections of leader calls.
#include "core/monitor/leader_call.h"

#include "core/base/mem.h"
#include "core/protocol/gen/act_for_client_request.h"
#include "core/protocol/gen/act_for_client_response.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"

#define CONNECT_MS 2000
#define RESPONSE_MS 5000
#define CHANGE_MS 15000 // for the response to a viewer, which may wait for a commit
#define IDLE_MS 20000

struct leader_line {
    struct list_node link; // in monitor->leader_lines
    broker_id broker;
    const struct request_context *viewer; // whose requests it carries; NULL: the node's
    struct peer_line line;
    struct node_timer idle;   // runs without a call
    struct leader_call *call; // NULL: free for the next
    int16_t version;          // of its request
};

static void drop_because(struct leader_line *l, int err, struct slice reason)
{
    struct leader_call *call = l->call;
    node_timer_stop(l->line.opts.loop, &l->idle);
    peer_line_close(&l->line);
    list_remove(&l->link);
    mem_free(l);
    if (call)
        call->done(call, err, -1, reason);
}

static void drop(struct leader_line *l, int err)
{
    drop_because(l, err, SLICE_NULL);
}

static int transmit(struct leader_line *l, struct leader_call *c)
{
    struct rope body;
    rope_init(&body);
    l->version = peer_line_version(&l->line, c->type->key, c->version_min, c->version_max);
    int err = kp_message_encode(c->type, c->request, &body, l->version);
    if (err == 0) {
        l->call = c;
        node_timer_stop(l->line.opts.loop, &l->idle);
        (void)peer_line_send(&l->line, c->type->key, l->version, &body);
        peer_line_expect(&l->line, l->viewer ? CHANGE_MS : RESPONSE_MS);
    }
    rope_clear(&body);
    return err;
}

static void send_first(struct leader_line *l)
{
    int err = transmit(l, l->call);
    if (err != 0)
        drop(l, err);
}

// The request is sent only after the broker has agreed. Otherwise it would run with the node's rights.
static int delegated_cb(struct peer_line *line, const void *response)
{
    struct leader_line *l = LIST_ENTRY(line, struct leader_line, line);
    const struct kp_act_for_client_response *r = response;
    if (r->error_code == KE_NONE)
        send_first(l);
    else
        drop_because(l, ERR_STATE, r->error_message);
    return 0;
}

static void ready_cb(struct peer_line *line)
{
    struct leader_line *l = LIST_ENTRY(line, struct leader_line, line);
    if (!l->viewer) {
        send_first(l);
    } else if (peer_line_version(line, KP_API_ACT_FOR_CLIENT, 0, 0) < 0) {
        drop_because(l, ERR_STATE, SLICE_LIT("That needs Kraft 0.3.0."));
    } else {
        struct kp_act_for_client_request request = {.user = l->viewer->principal_name,
                                                    .host = l->viewer->client_host};
        peer_line_call(line, KP_API_ACT_FOR_CLIENT, 0, &request, delegated_cb);
        peer_line_expect(line, RESPONSE_MS);
    }
}

static int answer_cb(struct peer_line *line, int32_t correlation, struct slice frame)
{
    struct leader_line *l = LIST_ENTRY(line, struct leader_line, line);
    struct leader_call *call = l->call;
    struct slice body;
    if (!call || correlation != line->correlation ||
        outbound_response_body(frame, call->type->key, l->version, &body) != 0)
        return ERR_MALFORMED;
    l->call = NULL;
    node_timer_start(line->opts.loop, &l->idle, IDLE_MS);
    call->done(call, 0, l->version, body);
    return 0;
}

static void lost_cb(struct peer_line *line, int err, bool was_ready)
{
    drop(LIST_ENTRY(line, struct leader_line, line), err);
}

static void idle_cb(struct node_timer *t)
{
    drop(LIST_ENTRY(t, struct leader_line, idle), 0);
}

// In a container, the advertised address often works only from outside. A certificate names that address.
static bool find_own_listener(const struct monitor *m, struct image_endpoint *out)
{
    const struct config_endpoint *e = server_config_listener(m->config, m->config->inter_broker_listener);
    out->port = server_listener_port(m->server, m->config->inter_broker_listener);
    out->host = e->host;
    if (endpoint_is_wildcard(e->host))
        out->host = slice_equal_str(e->host, "::") ? SLICE_LIT("::1") : SLICE_LIT("127.0.0.1");
    return !m->server->to_brokers.tls;
}

static int dial(struct monitor *m, struct leader_call *c)
{
    static const struct peer_line_ops ops = {.ready = ready_cb, .answer = answer_cb, .lost = lost_cb};
    const struct image_broker *b = image_broker(m->image, c->broker);
    const struct image_endpoint *e = NULL;
    struct image_endpoint own = {0};
    if (m->broker && c->broker == m->config->id && find_own_listener(m, &own))
        e = &own;
    else if (b)
        e = broker_endpoint(b, &m->server->to_brokers, ENDPOINT_FOR_REQUESTS, NULL);
    if (!e)
        return ERR_NOTFOUND;
    struct leader_line *l = mem_alloc(sizeof *l);
    *l = (struct leader_line){.broker = c->broker, .viewer = c->viewer, .idle.fire = idle_cb, .call = c};
    peer_line_init(&l->line, &(struct peer_line_opts){.loop = m->loop,
                                                      .ops = &ops,
                                                      .client_id = "kraft-console",
                                                      .connect_timeout_ms = CONNECT_MS,
                                                      .versions_timeout_ms = RESPONSE_MS,
                                                      .frame_bytes_max = LEADER_RESPONSE_BYTES_MAX,
                                                      .security = &m->server->to_brokers});
    list_add_tail(&m->leader_lines, &l->link);
    broker_endpoint_dial(&l->line, e);
    return 0;
}

int leader_call_send(struct monitor *m, struct leader_call *c)
{
    if (m->stopped)
        return ERR_CANCELED;
    LIST_FOR_EACH(it, &m->leader_lines)
    {
        struct leader_line *l = LIST_ENTRY(it, struct leader_line, link);
        if (l->broker == c->broker && l->viewer == c->viewer && !l->call)
            return transmit(l, c);
    }
    return dial(m, c);
}

void leader_calls_release(struct monitor *m, const struct request_context *viewer)
{
    LIST_FOR_EACH_SAFE(it, &m->leader_lines)
    {
        struct leader_line *l = LIST_ENTRY(it, struct leader_line, link);
        if (l->viewer == viewer)
            drop(l, 0);
    }
}

void leader_calls_stop(struct monitor *m)
{
    for (struct list_node *n; (n = list_pop(&m->leader_lines));)
        drop(LIST_ENTRY(n, struct leader_line, link), ERR_CANCELED);
}
