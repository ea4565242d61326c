// SPDX-License-Identifier: Apache-2.0
// The probed broker's end of a probe connection.
#include "core/server/liveness/probe_line.h"

#include "core/base/backoff.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/await_probe_request.h"
#include "core/protocol/gen/await_probe_response.h"
#include "core/protocol/gen/errors.h"
#include "core/replica_rules/liveness.h"
#include "core/server/link/broker_endpoint.h"

#define DIAL_TIMEOUT_MS 2000                         // for each step of a dial
#define PROBE_TIMEOUT_MS (2 * LIVENESS_KEEPALIVE_MS) // without a probe the connection is taken for broken
#define PAUSE_MS_MIN 20                              // before the second dial
#define PAUSE_MS_MAX 1000                            // between dials to an observer that was reached before
#define UNREACHED_PAUSE_MS_MAX 10000                 // and to one that may not take part at all
#define RESPONSE_BYTES_MAX (1u << 16)                // ApiVersions and SASL are the longest

struct probe_line {
    struct probe_line_opts opts; // as given
    struct peer_line line;       // to the observer
    broker_id observer;          // its id
    char *host;                  // of its inter-broker listener
    uint16_t port;               // the same
    uint32_t failures;           // of dials in a row
    bool reached;                // the observer itself has answered at this address
    bool up;                     // as last reported
    int64_t still_ms;            // of the last probe
};

static void report_up(struct probe_line *l, bool up)
{
    if (l->up == up)
        return;
    l->up = up;
    l->opts.event(l->opts.data, up ? PROBE_LINE_UP : PROBE_LINE_BROKEN);
}

static void line_dial(struct peer_line *line)
{
    struct probe_line *l = LIST_ENTRY(line, struct probe_line, line);
    peer_line_dial(&l->line, l->host, l->port);
}

static void line_lost(struct peer_line *line, int err, bool was_ready)
{
    struct probe_line *l = LIST_ENTRY(line, struct probe_line, line);
    if (err == ERR_CANCELED)
        return;
    // A timeout was pause enough. Until this line is back, the observer cannot miss this broker.
    if (err == ERR_TIMEOUT && l->reached)
        l->failures = 0;
    uint32_t pause_ms_max = l->reached ? PAUSE_MS_MAX : UNREACHED_PAUSE_MS_MAX;
    peer_line_dial_after(&l->line, backoff_ms(PAUSE_MS_MIN, pause_ms_max, l->failures++));
    if (err != ERR_TIMEOUT && err != ERR_STATE) // a fenced or replaced broker gets those from a living one
        report_up(l, false);
    if (err == ERR_REFUSED && l->reached)
        l->opts.event(l->opts.data, PROBE_LINE_REFUSED);
}

static int take_probe(struct peer_line *line, const void *response);

static void await_probe(struct probe_line *l)
{
    struct kp_await_probe_request request;
    kp_await_probe_request_init(&request);
    request.cluster_id = l->opts.cluster_id;
    request.broker_id = l->opts.self;
    request.broker_epoch = l->opts.epoch;
    request.observer_id = l->observer;
    peer_line_call(&l->line, KP_API_AWAIT_PROBE, 0, &request, take_probe);
    peer_line_expect(&l->line, PROBE_TIMEOUT_MS);
}

static void line_ready(struct peer_line *line)
{
    if (peer_line_version(line, KP_API_AWAIT_PROBE, 0, 0) == 0) {
        struct probe_line *l = LIST_ENTRY(line, struct probe_line, line);
        await_probe(l);
        report_up(l, l->reached);
        return;
    }
    line_lost(line, ERR_UNSUPPORTED, true);
}

static int take_probe(struct peer_line *line, const void *response)
{
    struct probe_line *l = LIST_ENTRY(line, struct probe_line, line);
    const struct kp_await_probe_response *probe = response;
    if (probe->error_code != KE_NONE)
        return ERR_STATE;
    l->reached = true;
    l->still_ms = probe->still_ms;
    l->failures = 0;
    await_probe(l);
    report_up(l, true);
    l->opts.event(l->opts.data, PROBE_LINE_HEARD);
    return 0;
}

struct probe_line *probe_line_open(const struct probe_line_opts *opts, const struct image_broker *observer)
{
    static const struct peer_line_ops ops = {.ready = line_ready, .lost = line_lost, .dial = line_dial};
    const struct image_endpoint *e = broker_endpoint(observer, opts->security, ENDPOINT_FOR_REQUESTS, NULL);
    if (!e)
        return NULL;
    struct probe_line *l = mem_alloc(sizeof *l);
    *l = (struct probe_line){
        .opts = *opts, .observer = observer->id, .host = slice_dup_str(e->host), .port = e->port};
    peer_line_init(&l->line, &(struct peer_line_opts){.loop = opts->loop,
                                                      .ops = &ops,
                                                      .client_id = "kraft-probe",
                                                      .connect_timeout_ms = DIAL_TIMEOUT_MS,
                                                      .versions_timeout_ms = DIAL_TIMEOUT_MS,
                                                      .frame_bytes_max = RESPONSE_BYTES_MAX,
                                                      .security = opts->security});
    peer_line_dial_after(&l->line, 0);
    return l;
}

void probe_line_renew(struct probe_line *l)
{
    if (l->line.state == PEER_LINE_READY)
        peer_line_dial(&l->line, l->host, l->port);
}

int64_t probe_line_still_ms(const struct probe_line *l)
{
    return l->still_ms;
}

void probe_line_close(struct probe_line *l)
{
    if (!l)
        return;
    peer_line_close(&l->line);
    mem_free(l->host);
    mem_free(l);
}
