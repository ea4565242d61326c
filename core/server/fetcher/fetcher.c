// SPDX-License-Identifier: Apache-2.0
// A replica fetcher's connection: dialing, the requests in flight, and backoff.
#include "core/server/fetcher/fetcher.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/metadata/image.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/apis.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/outbound.h"

#define CONNECT_TIMEOUT_MS 5000 // a new attempt finds a repaired network sooner than TCP's retransmissions
#define QUIET_FAILURES 8        // about 250 ms of attempts: ordinary during a failover
#define OVERDUE_MS 2000         // beyond the wait of a fetch; TCP resumes soon after a shorter outage
#define LOG_PERIOD_US 30000000  // a fetcher logs LOG_LINES warnings in this time
#define LOG_LINES 5
#define REPORT_WAIT_US                                                                                       \
    200000 // for a moment in which no partition syncs, before partitions go to another lane
#define IDLE_WAIT_MS_PER_BROKER 80
#define IDLE_WAIT_MS_MAX 5000
#define IDLE_WAITS_PER_LAG_TIME 6      // at least, within replica.lag.time.max.ms
#define HEADERS_BYTES_MAX (256U << 20) // of a response without its batches: a million partitions, decoded

// A Kafka broker requires the timeout to exceed the wait; adding the two makes every setting work.
static uint32_t response_timeout_ms(const struct fetcher *f)
{
    const struct server_config *c = f->broker->config;
    int64_t ms = (int64_t)c->replica_socket_timeout_ms +
                 (f->was_empty ? f->idle_wait_ms : c->replica_fetch_wait_ms_max);
    return ms > 0 ? (uint32_t)ms : 1;
}

static void expect_response(struct fetcher *f)
{
    f->pending.since = node_now(f->loop);
    peer_line_expect(&f->line, response_timeout_ms(f));
}

bool fetcher__may_log(struct fetcher *f)
{
    return log_limit_allow(&f->log_limit, node_now(f->loop), LOG_PERIOD_US, LOG_LINES, NULL);
}

// The partitions of a bulk fetcher may or may not sync. Those of a catch-up do not wait for their syncs.
static bool syncs(const struct fetcher *f)
{
    return f->kind == FETCHER_SYNCED || f->kind == FETCHER_BULK;
}

mono_us fetcher__round_trip_of_set(const struct fetcher *f)
{
    mono_us least = f->round_trip;
    for (const struct fetcher *o = f->set; o < f->set + FETCHER_KINDS; o++) {
        // Where all fetches but the first are a pipeline, that first one may have been a long poll.
        mono_us own = syncs(o) && o->pipeline.samples > 0 ? o->pipeline.round_trip : o->round_trip;
        if (own > 0 && own < least)
            least = own;
    }
    return least;
}

void fetcher__back_off(struct fetcher *f, const char *reason)
{
    if (++f->failures > QUIET_FAILURES && fetcher__may_log(f))
        log_warn(f->broker->log, "replica", "cannot fetch from the leader, retrying",
                 "leader=%d host=%s port=%u reason=%s", f->leader, f->host ? f->host : "", f->port, reason);
    node_timer_start(f->loop, &f->backoff,
                     follower_backoff_ms(f->failures, (uint32_t)f->broker->config->replica_fetch_backoff_ms));
}

void fetcher__send(struct fetcher *f, int16_t api, int16_t version, struct rope *body)
{
    MUST(f->pending.count == 0 ||
         (api == KP_API_FETCH && f->pending.plan.depth > 1 && !f->pending.interrupted));
    f->pending.outdated = f->pending.interrupted = false;
    f->pending.sent = node_now(f->loop);
    f->pending.api = api;
    f->pending.version = version;
    int32_t correlation = peer_line_send(&f->line, api, version, body);
    if (f->pending.count++ == 0) {
        f->pending.correlation = correlation;
        expect_response(f);
    }
    arena_reset(&f->arena);
}

// A Kraft leader ends a follower's long poll when another request arrives behind it. Without that, a
// partition that just failed over would wait for up to replica.fetch.wait.max.ms.
static void interrupt_long_poll(struct fetcher *f)
{
    struct rope empty;
    rope_init(&empty);
    (void)peer_line_send(&f->line, KP_API_API_VERSIONS, 0, &empty);
    f->pending.interrupted = true;
}

static bool asks_for_offsets(const struct fetcher *f)
{
    return fetcher__has(f, FOLLOWED_ASKING_END) || fetcher__has(f, FOLLOWED_ASKING_START) ||
           fetcher__has(f, FOLLOWED_ASKING_UNEXPIRED);
}

// A throttle grants its bytes to one fetch at a time.
static bool forbids_pipeline(const struct fetcher *f)
{
    return f->session_epoch == 0 || !list_is_empty(&f->throttled) || fetcher__has(f, FOLLOWED_THROTTLED) ||
           node_timer_running(&f->catch_up.rest);
}

// Nothing can be reported from the end of a pipeline until the next lane's connection stands, which takes
// three round trips. So records that are already here get their sync and its report first, unless more keep
// coming.
static bool gives_away(const struct fetcher *f)
{
    mono_us since = f->owner->surplus_since;
    if (since == 0 || !fetcher__has_fetched(f))
        return false;
    return !fetcher__has(f, FOLLOWED_SYNCING) || node_now(f->loop) >= since + REPORT_WAIT_US;
}

static bool needs_idle_line(const struct fetcher *f)
{
    return gives_away(f) || asks_for_offsets(f) || fetcher__has(f, FOLLOWED_CROSSING);
}

static struct kp_pipeline_request plan_fetches(struct fetcher *f)
{
    struct kp_pipeline_request plan = pipeline_follower_request(&f->pipeline, syncs(f), node_now(f->loop));
    int32_t window = PIPELINE_WINDOW_BYTES_MAX;
    if (f->kind == FETCHER_CATCH_UP) {
        fetcher__plan_catch_up(f);
        window = fetcher__catch_up_window(f);
    }
    if (window < 0 || forbids_pipeline(f) || (f->pending.count == 0 && needs_idle_line(f)))
        plan.depth = 1;
    else if ((uint32_t)window < plan.window_bytes)
        plan.window_bytes = (uint32_t)window;
    return plan;
}

static bool lacks_fetches(const struct fetcher *f)
{
    return fetcher__is_pipelined(f) && f->pending.count < pipeline_waiting_fetches(&f->pending.plan) &&
           !needs_idle_line(f) && fetcher__has_fetched(f);
}

static void send_fetches(struct fetcher *f)
{
    struct kp_pipeline_request plan = plan_fetches(f);
    if (f->pending.count > 0 && plan.depth == 1) {
        interrupt_long_poll(f);
        return;
    }
    do
        fetcher__send_fetch(f, plan);
    while (lacks_fetches(f));
}

// A position goes out at once even if the pipeline is full, and the leader then answers its oldest fetch. So
// does a partition's removal: the fetches that wait would go on reporting its last position. Both go before
// an interruption, after which nothing can be reported for a round trip.
static void advance_pipeline(struct fetcher *f)
{
    if (f->pending.interrupted)
        return;
    bool has_news = f->pending.outdated || !list_is_empty(&f->changed);
    if (lacks_fetches(f) || (has_news && f->pending.count < 2 * f->pending.plan.depth))
        send_fetches(f);
    if (!f->pending.interrupted && (forbids_pipeline(f) || needs_idle_line(f)))
        interrupt_long_poll(f);
}

// A near follower's pipeline often runs out of fetches. The leader's cursors outlast that, so the partitions
// that are syncing can stay in the session if the next fetch belongs to the pipeline too.
static bool pipeline_goes_on(const struct fetcher *f)
{
    return f->pending.count == 0 && f->pending.plan.depth > 1 && syncs(f) && fetcher__has_fetched(f) &&
           !forbids_pipeline(f) && !needs_idle_line(f);
}

void fetcher_advance(struct fetcher *f)
{
    if (pipeline_goes_on(f))
        send_fetches(f);
    if (!fetcher__is_pipelined(f))
        fetcher__end_syncing(f);
    fetcher__start_flushes(f);
    if (fetcher__is_pipelined(f)) {
        advance_pipeline(f);
        return;
    }
    bool is_idle = f->pending.count == 0;
    // A fetch in flight could still report an older position to the leader.
    if (is_idle && fetcher__has(f, FOLLOWED_CROSSING)) {
        fetcher__cross(f);
        fetcher_advance_set(f->set);
        return;
    }
    if (f->line.state == PEER_LINE_READY && is_idle)
        fetcher__apply_throttle(f);
    bool asks = asks_for_offsets(f);
    bool forgets = fetcher__has(f, FOLLOWED_CROSSING) || (f->count == 0 && fetcher__has(f, FOLLOWED_REMOVED));
    if (node_timer_running(&f->backoff) || (!asks && !forgets && !fetcher__has(f, FOLLOWED_FETCHING)))
        return;
    if (f->line.state == PEER_LINE_CLOSED && f->host)
        peer_line_dial(&f->line, f->host, f->port);
    else if (f->line.state == PEER_LINE_CLOSED)
        fetcher__back_off(f, "it does not advertise the listener named by inter.broker.listener.name, or "
                             "with another security protocol");
    else if (f->line.state != PEER_LINE_READY || node_timer_running(&f->disk_wait))
        return;
    else if (is_idle && asks)
        fetcher__send_list_offsets(f);
    else if (is_idle && !node_timer_running(&f->catch_up.rest))
        send_fetches(f);
    else if (!is_idle && f->pending.outdated && !f->pending.interrupted)
        interrupt_long_poll(f);
}

void fetcher_advance_set(struct fetcher *f)
{
    for (unsigned kind = 0; kind < FETCHER_KINDS; kind++)
        fetcher_advance(&f[kind]);
}

static void backoff_cb(struct node_timer *t)
{
    fetcher_advance(LIST_ENTRY(t, struct fetcher, backoff));
}

static void disk_wait_cb(struct node_timer *t)
{
    struct fetcher *f = LIST_ENTRY(t, struct fetcher, disk_wait);
    fetcher__stop_awaiting(f);
    fetcher_advance(f);
}

static void disconnect(struct fetcher *f)
{
    peer_line_close(&f->line);
    f->pending.count = 0;
    f->session_epoch = 0;
    f->round_trip = 0;
    f->pipeline = (struct pipeline_follower){0};
    while (fetcher__has(f, FOLLOWED_REMOVED))
        followed__free(LIST_ENTRY(list_first(&f->in_state[FOLLOWED_REMOVED]), struct followed, link));
}

static void line_ready(struct peer_line *l)
{
    fetcher_advance(LIST_ENTRY(l, struct fetcher, line));
}

static int line_answer(struct peer_line *l, int32_t correlation, struct slice frame)
{
    struct fetcher *f = LIST_ENTRY(l, struct fetcher, line);
    if (f->pending.count == 0)
        return 0;
    if (correlation != f->pending.correlation) { // the response to an interruption
        expect_response(f);
        return 0;
    }
    f->was_redialed = false;
    f->response.took = node_now(f->loop) - f->pending.sent;
    f->response.wait_us = (mono_us)f->pending.wait_ms * 1000;
    if (!fetcher__is_pipelined(f) && (f->round_trip == 0 || f->response.took < f->round_trip))
        f->round_trip = f->response.took + 1;
    mono_us began = node_clock(f->broker->node);
    struct slice body;
    struct kp_reader reader;
    if (outbound_response_body(frame, f->pending.api, f->pending.version, &body) != 0)
        return ERR_MALFORMED;
    kp_reader_init(&reader, body, &f->arena, NULL);
    int err = f->pending.api == KP_API_FETCH ? fetcher__read_fetch(f, &reader)
                                             : fetcher__read_list_offsets(f, &reader);
    arena_reset(&f->arena);
    if (err == 0) {
        f->pending.correlation = peer_line_correlation_after(correlation);
        if (--f->pending.count > 0)
            expect_response(f);
        f->owner->answered(f->owner, f, node_clock(f->broker->node) - began);
        fetcher_advance(f);
    }
    return err;
}

static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct fetcher *f = LIST_ENTRY(l, struct fetcher, line);
    disconnect(f);
    if (err == ERR_TIMEOUT && was_ready)
        fetcher__mark_behind(f);
    fetcher__back_off(f, err_text(err));
}

// After a long outage, TCP may wait as long again before it resends a request or a response. The other
// connections to the leader work by then, so the leader keeps this replica in its ISRs, and writes wait for
// it. So an overdue connection is replaced. A large response on a narrow link looks the same, and must arrive
// in the end, so the next connection is not replaced before its first response.
void fetcher_redial_overdue(struct fetcher *set)
{
    for (struct fetcher *f = set; f < set + FETCHER_KINDS; f++) {
        mono_us due = f->pending.since + (((mono_us)f->pending.wait_ms + OVERDUE_MS) * 1000);
        if (f->pending.count == 0 || f->was_redialed || node_now(f->loop) < due)
            continue;
        disconnect(f);
        f->was_redialed = true;
    }
    fetcher_advance_set(set);
}

static const struct peer_line_ops line_ops = {.ready = line_ready, .answer = line_answer, .lost = line_lost};

// It grows with the cluster, so that a broker's idle fetches do not. Any record ends it, and so does the
// follower when it has another partition to ask for.
static int32_t idle_wait_ms(const struct fetcher *f, const struct image *image)
{
    const struct server_config *c = f->broker->config;
    int32_t ms = IDLE_WAIT_MS_PER_BROKER * image_broker_count(image);
    int32_t safe_ms = c->replica_lag_time_ms_max / IDLE_WAITS_PER_LAG_TIME;
    ms = ms < IDLE_WAIT_MS_MAX ? ms : IDLE_WAIT_MS_MAX;
    ms = ms < safe_ms ? ms : safe_ms;
    bool grows = ms > c->replica_fetch_wait_ms_max && !f->stock_leader && f->kind != FETCHER_CATCH_UP &&
                 c->replica_fetch_min_bytes <= 1 &&
                 config_values_get(&c->values, "replica.fetch.wait.max.ms").len == 0;
    return grows ? ms : c->replica_fetch_wait_ms_max;
}

static void locate(struct fetcher *f, const struct image *image)
{
    const struct image_broker *leader = image_broker(image, f->leader);
    f->stock_leader = leader != NULL && broker_runs_kafka(leader);
    f->idle_wait_ms = idle_wait_ms(f, image);
    if (!leader || leader->epoch == f->leader_registration)
        return;
    disconnect(f); // the connection may lead to a machine that is gone
    node_timer_stop(f->loop, &f->backoff);
    f->failures = 0;
    f->leader_registration = leader->epoch;
    mem_free(f->host);
    const struct image_endpoint *e =
        broker_endpoint(leader, f->line.opts.security, ENDPOINT_FOR_REQUESTS, NULL);
    f->host = e ? slice_dup_str(e->host) : NULL;
    f->port = e ? e->port : 0;
}

void fetcher_locate(struct fetcher *f, const struct image *image)
{
    for (unsigned kind = 0; kind < FETCHER_KINDS; kind++)
        locate(&f[kind], image);
}

static void init(struct fetcher *set, enum fetcher_kind kind, struct broker_loop *home, broker_id leader,
                 unsigned lane, struct fetcher_owner *owner)
{
    static const char *const names[FETCHER_KINDS] = {"fetcher", "synced", "catch-up", "bulk"};
    struct fetcher *f = &set[kind];
    *f = (struct fetcher){.broker = home->broker,
                          .home = home,
                          .loop = home->requests.loop,
                          .set = set,
                          .kind = kind,
                          .leader = leader,
                          .owner = owner,
                          .leader_registration = -1,
                          .backoff.fire = backoff_cb,
                          .disk_wait.fire = disk_wait_cb};
    (void)snprintf(f->client_id, sizeof f->client_id, "broker-%d-%s-%u", f->broker->settings.id, names[kind],
                   lane);
    // The first batch is returned whole even if it exceeds the limit of the response.
    const struct server_config *c = f->broker->config;
    uint64_t frame_bytes =
        (uint64_t)c->replica_fetch_response_max_bytes + c->request_bytes_max + HEADERS_BYTES_MAX;
    struct peer_line_opts opts = {.loop = f->loop,
                                  .ops = &line_ops,
                                  .security = f->broker->peer_security,
                                  .client_id = f->client_id,
                                  .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                  .versions_timeout_ms = CONNECT_TIMEOUT_MS,
                                  .frame_bytes_max =
                                      frame_bytes < INT32_MAX ? (uint32_t)frame_bytes : INT32_MAX};
    peer_line_init(&f->line, &opts);
    hmap_init(&f->partitions, HMAP_SLICE);
    for (unsigned i = 0; i < FOLLOWED_STATES; i++)
        list_init(&f->in_state[i]);
    list_init(&f->changed);
    list_init(&f->throttled);
    list_init(&f->flushes_due);
    list_init(&f->awaited);
    arena_init(&f->arena);
    f->arena.limit = HEADERS_BYTES_MAX;
}

struct fetcher *fetcher_create(struct broker_loop *home, broker_id leader, unsigned lane,
                               struct fetcher_owner *owner)
{
    struct fetcher *set = mem_calloc(FETCHER_KINDS, sizeof *set);
    for (unsigned kind = 0; kind < FETCHER_KINDS; kind++)
        init(set, kind, home, leader, lane, owner);
    return set;
}

bool fetcher_set_is_empty(const struct fetcher *f)
{
    size_t count = 0;
    for (unsigned kind = 0; kind < FETCHER_KINDS; kind++)
        count += f[kind].count;
    return count == 0;
}

static void fini(struct fetcher *f)
{
    disconnect(f);
    node_timer_stop(f->loop, &f->backoff);
    node_timer_stop(f->loop, &f->throttle_timer);
    node_timer_stop(f->loop, &f->disk_wait);
    node_timer_stop(f->loop, &f->catch_up.rest);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&f->partitions, &at)) != NULL;)
        followed__free(slot->value);
    hmap_fini(&f->partitions);
    arena_fini(&f->arena);
    mem_free(f->host);
}

void fetcher_destroy(struct fetcher *f)
{
    for (unsigned kind = 0; kind < FETCHER_KINDS; kind++)
        fini(&f[kind]);
    mem_free(f);
}
