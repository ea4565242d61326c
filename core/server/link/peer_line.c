// SPDX-License-Identifier: Apache-2.0
// A client connection to another node.
#include "core/server/link/peer_line.h"

#include "core/base/arena.h"
#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/base/version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/sent_versions.h"
#include "core/server/link/outbound.h"
#include "core/server/link/peer_login.h"

#define API_VERSIONS_VERSION 3

// A connection attempt cannot be canceled, so it may outlive its line.
struct peer_dial {
    struct peer_line *line; // NULL once the line was closed
    char host[];            // for the login
};

void peer_line_close(struct peer_line *l)
{
    if (l->state == PEER_LINE_CLOSED)
        return;
    node_timer_stop(l->opts.loop, &l->timer);
    if (l->dial)
        l->dial->line = NULL;
    if (l->conn) {
        node_conn_set_data(l->conn, NULL);
        node_conn_close(l->conn, false);
    }
    peer_login_free(l->login);
    l->on_response = NULL;
    l->login = NULL;
    l->dial = NULL;
    l->conn = NULL;
    l->state = PEER_LINE_CLOSED;
}

static void lose(struct peer_line *l, int err)
{
    bool was_ready = l->state == PEER_LINE_READY;
    peer_line_close(l);
    l->opts.ops->lost(l, err, was_ready);
}

static void timer_cb(struct node_timer *t)
{
    struct peer_line *l = LIST_ENTRY(t, struct peer_line, timer);
    if (l->state != PEER_LINE_PAUSED) {
        lose(l, ERR_TIMEOUT);
        return;
    }
    l->state = PEER_LINE_CLOSED;
    l->opts.ops->dial(l);
}

void peer_line_dial_after(struct peer_line *l, uint64_t pause_ms)
{
    peer_line_close(l);
    l->state = PEER_LINE_PAUSED;
    node_timer_start(l->opts.loop, &l->timer, pause_ms);
}

void peer_line_init(struct peer_line *l, const struct peer_line_opts *opts)
{
    *l = (struct peer_line){.opts = *opts, .timer.fire = timer_cb};
}

int32_t peer_line_send(struct peer_line *l, int16_t api, int16_t version, struct rope *body)
{
    MUST(l->conn != NULL);
    MUST(version <= kp_api_max_sent(api)); // raise `sent` in the API's schema first
    struct rope frame;
    rope_init(&frame);
    l->correlation = peer_line_correlation_after(l->correlation);
    l->api = api;
    l->version = version;
    outbound_request_frame(&frame, api, version, l->correlation, l->opts.client_id, body);
    if (l->login)
        peer_login_send(l->login, &frame);
    else
        node_conn_send(l->conn, &frame);
    rope_clear(&frame);
    return l->correlation;
}

void peer_line_call(struct peer_line *l, int16_t api, int16_t version, const void *request,
                    peer_response_fn *cb)
{
    struct rope body;
    rope_init(&body);
    int err = kp_message_encode(kp_message_of_api(api, KP_REQUEST), request, &body, version);
    MUST(err == 0);
    l->on_response = cb;
    (void)peer_line_send(l, api, version, &body);
}

static int finish_call(struct peer_line *l, int32_t correlation, struct slice frame)
{
    peer_response_fn *cb = l->on_response;
    struct slice body;
    l->on_response = NULL;
    if (correlation != l->correlation || outbound_response_body(frame, l->api, l->version, &body) != 0)
        return ERR_MALFORMED;
    struct arena arena;
    arena_init(&arena);
    arena.limit = l->opts.decoded_bytes_max ? l->opts.decoded_bytes_max : l->opts.frame_bytes_max;
    const void *response = outbound_decode(body, l->api, l->version, &arena);
    int err = response ? cb(l, response) : ERR_MALFORMED;
    arena_fini(&arena);
    return err;
}

void peer_line_expect(struct peer_line *l, uint32_t ms)
{
    MUST(l->conn != NULL);
    node_timer_start(l->opts.loop, &l->timer, ms);
}

// The place of an API in `versions`; -1 none.
static int slot_of(int16_t api)
{
    return api >= 0 && kp_api_find(api) ? KP_API_SLOT(api) : -1;
}
_Static_assert(KP_API_SLOTS <= PEER_LINE_APIS_MAX, "every API has a slot");

// The caller's `max` may be the codec's highest version, which rises before its senders are reviewed.
int16_t peer_line_version(const struct peer_line *l, int16_t api, int16_t min, int16_t max)
{
    if (max > kp_api_max_sent(api))
        max = kp_api_max_sent(api);
    int slot = slot_of(api);
    if (slot >= 0) {
        if (l->versions[slot].min > min)
            min = l->versions[slot].min;
        if (l->versions[slot].max < max)
            max = l->versions[slot].max;
    }
    return (int16_t)(max < min ? -1 : max);
}

static int take_versions(struct peer_line *l, const void *message)
{
    const struct kp_api_versions_response *response = message;
    if (response->error_code != 0)
        return ERR_MALFORMED;
    for (unsigned i = 0; i < PEER_LINE_APIS_MAX; i++) {
        l->versions[i].min = 0;
        l->versions[i].max = -1;
    }
    for (int32_t i = 0; i < response->api_keys_count; i++) {
        int slot = slot_of(response->api_keys[i].api_key);
        if (slot < 0)
            continue;
        l->versions[slot].min = response->api_keys[i].min_version;
        l->versions[slot].max = response->api_keys[i].max_version;
    }
    l->state = PEER_LINE_READY;
    l->opts.ops->ready(l);
    return 0;
}

static void ask_versions(struct peer_line *l, int16_t version)
{
    struct kp_api_versions_request request;
    kp_api_versions_request_init(&request);
    request.client_software_name = SLICE_LIT("kraft");
    request.client_software_version = SLICE_LIT(KRAFT_VERSION);
    l->state = PEER_LINE_VERSIONS;
    peer_line_call(l, KP_API_API_VERSIONS, version, &request, take_versions);
    if (l->opts.versions_timeout_ms)
        peer_line_expect(l, l->opts.versions_timeout_ms);
}

static int frame_cb(struct node_conn *c, uint8_t *data, size_t len)
{
    struct peer_line *l = node_conn_data(c);
    if (!l)
        return 0;
    struct slice frame = slice_of(data, len);
    int32_t correlation;
    if (outbound_response_correlation(frame, &correlation) != 0)
        return ERR_MALFORMED;
    if (l->login && correlation == SASL_CORRELATION)
        return peer_login_receive(l->login, frame);
    node_timer_stop(l->opts.loop, &l->timer);
    if (l->state == PEER_LINE_VERSIONS && l->version > 0 && len >= 6 &&
        bytes_load_be16(data + 4) == KE_UNSUPPORTED_VERSION) { // a mirror's source may be Kafka before 2.4
        ask_versions(l, 0);
        return 0;
    }
    if (l->on_response)
        return finish_call(l, correlation, frame);
    return l->opts.ops->answer ? l->opts.ops->answer(l, correlation, frame) : ERR_MALFORMED;
}

static void closed_cb(struct node_conn *c, int reason)
{
    struct peer_line *l = node_conn_data(c);
    if (!l)
        return;
    l->conn = NULL;
    lose(l, reason ? reason : ERR_RESET);
}

static const struct node_conn_ops conn_ops = {.frame = frame_cb, .closed = closed_cb};

static void dial_cb(struct node_conn *c, int err, void *data)
{
    struct peer_line *l = ((struct peer_dial *)data)->line;
    if (l && c && l->opts.security && l->opts.security->login)
        l->login = peer_login_create(l->opts.security->login, c, ((struct peer_dial *)data)->host,
                                     l->opts.client_id);
    mem_free(data);
    if (c) {
        node_conn_set_data(c, l);
        node_conn_set_ops(c, &conn_ops);
    }
    if (!l) {
        if (c)
            node_conn_close(c, false);
        return;
    }
    l->dial = NULL;
    l->conn = c;
    if (err)
        lose(l, err);
    else
        ask_versions(l, API_VERSIONS_VERSION);
}

void peer_line_dial(struct peer_line *l, const char *host, uint16_t port)
{
    peer_line_dial_address(l, host, port, 0, false);
}

void peer_line_dial_address(struct peer_line *l, const char *host, uint16_t port, uint8_t address, bool exact)
{
    peer_line_close(l);
    l->state = PEER_LINE_DIALING;
    l->dial = mem_alloc(sizeof *l->dial + strlen(host) + 1);
    memcpy(l->dial->host, host, strlen(host) + 1);
    l->dial->line = l;
    struct node_dial dial = {.host = host,
                             .port = port,
                             .address = address,
                             .exact = exact,
                             .timeout_ms = l->opts.connect_timeout_ms,
                             .limits = {.frame_bytes_max = l->opts.frame_bytes_max},
                             .security = l->opts.security,
                             .done = dial_cb,
                             .data = l->dial};
    node_dial(l->opts.loop, &dial); // the line logs in by itself, because it must renew its session
}
