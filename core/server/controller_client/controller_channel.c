// SPDX-License-Identifier: Apache-2.0
// The line to the active controller: states of the connection, the queue, and what to do when an answer is
// missing.
//
//   IDLE --a request--> DIALING --line ready--> PROBING --active = this one--> READY
//     ^                    |  line lost            | another one: DIALING (that one)
//     |                    v                       | none yet
//     +------------------ PAUSED <-----------------+
//
// After a recovery of the quorum, CHECKING comes before PROBING, and a controller of a lower term is dropped.
#include "core/server/controller_client/controller_channel.h"

#include <stdio.h>

#include "core/base/arena.h"
#include "core/base/assert.h"
#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/controller_client/kafka_probe.h"
#include "core/server/controller_client/term_probe.h"
#include "core/server/controller_client/voter_directory.h"
#include "core/server/link/outbound.h"
#include "core/server/link/peer_line.h"

#define CHANNEL_MAGIC 0x6368616eu
#define CHANNEL_ENDPOINTS_MAX 80           // room for every configured address and every voter
#define CHANNEL_GRACE_US 30000000ul        // after the start, in which the controllers may be starting too
#define CHANNEL_PAUSE_MAX_MS 100           // so that a new leader is found well within a second
#define CHANNEL_OLD_TERM_LOG_US 60000000ul // between two warnings about old controllers
#define CHANNEL_STANDBY_MS 10000           // with a standby, until the active controller is tried again
#define TIMEOUTS_PER_DOUBLING 3            // one for each controller of a usual quorum
#define DOUBLINGS_MAX 2
#define TIMEOUT_MEMORY_US 10000000
#define CHANNEL_PROBE_MS 1000 // longest wait for ApiVersions and DescribeCluster

enum channel_state { CH_IDLE, CH_DIALING, CH_CHECKING, CH_PROBING, CH_READY, CH_PAUSED };
enum request_place { IN_NONE, IN_QUEUE, IN_SENT };

struct request_list {
    struct channel_request *head;  // oldest
    struct channel_request **tail; // where the next one goes
};

struct controller_channel {
    uint32_t magic;                                          // CHANNEL_MAGIC
    struct node_loop *loop;                                  // where everything happens
    struct log_sink *log;                                    // may be NULL
    void (*found)(void *data, node_id active);               // may be NULL
    leader_epoch (*known_epoch)(void *data);                 // may be NULL
    void *data;                                              // first argument of both
    char name[24];                                           // for log lines
    char client_id[64];                                      // in request headers
    struct controller_endpoint known[CHANNEL_ENDPOINTS_MAX]; // places to ask
    unsigned known_count;                                    // in use
    uint8_t dials[CHANNEL_ENDPOINTS_MAX];                    // of each; picks among the addresses of one name
    struct voter_directory *voters;                          // from the options
    const char *cluster_id;                                  // the same
    struct controller_endpoint *configured;                  // opts.bootstrap
    unsigned configured_count;                               // of them
    unsigned next;                                           // which to ask next
    struct controller_endpoint at;                           // the one dialed or connected
    node_id active;                                          // last seen active controller; -1 none
    node_id sought;                                          // the last one that was named as active; -1 none
    node_id unreachable;                                     // that one, once a dial has failed; else -1
    bool from_configured;                                    // the search has begun at a configured address
    bool standby_will_do;                                    // see controller_channel_allow_standby
    node_id logged;                                          // the controller last logged as found; -1 none
    enum channel_state state;                                // see above
    struct peer_line line;                                   // to `at`
    int16_t kafka_version;                                   // of the probe if `at` is Apache Kafka, else -1
    struct node_timer timer;                                 // ends PAUSED, and READY with a standby
    uint32_t pause_ms;                                       // next pause
    uint32_t timeouts;                                       // in a row, each soon after the one before
    mono_us timed_out;                                       // the last of them
    uint32_t answer_timeout_ms;                              // from the options
    mono_us opened;
    struct request_list queue, sent; // to be sent; waiting for an answer
    uint32_t connection;             // counts those that became READY
    leader_epoch term_min;           // of a controller that may be used
    struct log_limit old_term_limit; // of the warning about one that may not
    bool held;                       // see controller_channel_hold
    bool closing;                    // nothing goes out any more
};

static uint32_t recent_timeouts(const struct controller_channel *ch)
{
    return node_now(ch->loop) < ch->timed_out + TIMEOUT_MEMORY_US ? ch->timeouts : 0;
}

// If this node's own link is congested, every controller seems to be gone. With fixed timeouts the node would
// hang up on each answer that is on its way, and never learn that it has lost its leaderships.
static uint32_t patience_ms(const struct controller_channel *ch, uint32_t usual_ms)
{
    uint32_t doublings = recent_timeouts(ch) / TIMEOUTS_PER_DOUBLING;
    return usual_ms << (doublings < DOUBLINGS_MAX ? doublings : DOUBLINGS_MAX);
}

static void channel_advance(struct controller_channel *ch);
static void channel_timer_cb(struct node_timer *t);

// ---- lists ----------------------------------------------------------------------------------------------
static void requests_init(struct request_list *l)
{
    l->head = NULL;
    l->tail = &l->head;
}

static void requests_add(struct request_list *l, struct channel_request *r)
{
    r->next = NULL;
    *l->tail = r;
    l->tail = &r->next;
}

static bool requests_remove(struct request_list *l, struct channel_request *r)
{
    for (struct channel_request **p = &l->head; *p; p = &(*p)->next) {
        if (*p != r)
            continue;
        *p = r->next;
        if (l->tail == &r->next)
            l->tail = p;
        r->next = NULL;
        return true;
    }
    return false;
}

// Puts what was sent and not answered back before what waits, in the order of sending.
static void requeue_sent(struct controller_channel *ch)
{
    for (struct channel_request *r = ch->sent.head; r; r = r->next)
        r->where = IN_QUEUE;
    if (!ch->sent.head)
        return;
    *ch->sent.tail = ch->queue.head;
    if (!ch->queue.head)
        ch->queue.tail = ch->sent.tail;
    ch->queue.head = ch->sent.head;
    requests_init(&ch->sent);
}

// ---- a request's end ------------------------------------------------------------------------------------
static void request_forget(struct controller_channel *ch, struct channel_request *r)
{
    if (r->where != IN_NONE)
        MUST(requests_remove(r->where == IN_QUEUE ? &ch->queue : &ch->sent, r));
    r->where = IN_NONE;
    node_timer_stop(ch->loop, &r->timer);
}

int16_t channel_failure(int err)
{
    return (int16_t)(err ? KE_REQUEST_TIMED_OUT : KE_UNKNOWN_SERVER_ERROR);
}

static void request_fail(struct controller_channel *ch, struct channel_request *r, int err)
{
    request_forget(ch, r);
    (void)r->answer(r, err, NULL, SLICE_NULL);
}

static void request_deadline_cb(struct node_timer *t)
{
    struct channel_request *r =
        (struct channel_request *)((char *)t - offsetof(struct channel_request, timer));
    request_fail(r->channel, r, ERR_TIMEOUT);
}

// ---- places ---------------------------------------------------------------------------------------------
static bool is_same_place(const struct controller_endpoint *a, const struct controller_endpoint *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static bool has_place(const struct controller_endpoint *list, unsigned count,
                      const struct controller_endpoint *at)
{
    for (unsigned i = 0; i < count; i++)
        if (is_same_place(&list[i], at))
            return true;
    return false;
}

// In a full list, the oldest place that is not configured makes room.
static void add_place(struct controller_channel *ch, const struct controller_endpoint *at)
{
    for (unsigned i = 0; ch->known_count == CHANNEL_ENDPOINTS_MAX && i < ch->known_count; i++)
        if (!has_place(ch->configured, ch->configured_count, &ch->known[i]))
            memmove(&ch->known[i], &ch->known[i + 1], (--ch->known_count - i) * sizeof *ch->known);
    if (ch->known_count < CHANNEL_ENDPOINTS_MAX)
        ch->known[ch->known_count++] = *at;
}

// The log may be older or newer than what a controller has said, so neither address replaces the other.
static void add_voters(struct controller_channel *ch)
{
    unsigned count;
    struct controller_endpoint *places = voter_directory_places(ch->voters, &count);
    for (struct controller_endpoint *at = places; at < places + count; at++) {
        for (unsigned i = 0; i < ch->known_count; i++)
            if (ch->known[i].id == at->id)
                at->id = -1;
        if (at->port != 0 && !has_place(ch->known, ch->known_count, at))
            add_place(ch, at);
    }
    mem_free(places);
}

// ---- connection -----------------------------------------------------------------------------------------
static void channel_drop(struct controller_channel *ch)
{
    peer_line_close(&ch->line);
    node_timer_stop(ch->loop, &ch->timer);
    requeue_sent(ch);
}

static void channel_pause(struct controller_channel *ch)
{
    ch->state = CH_PAUSED;
    node_timer_start(ch->loop, &ch->timer, ch->pause_ms);
    ch->pause_ms += ch->pause_ms / 4 + 1; // grows slowly: most elections take a few milliseconds
    if (ch->pause_ms > CHANNEL_PAUSE_MAX_MS)
        ch->pause_ms = CHANNEL_PAUSE_MAX_MS;
}

static void channel_lost(struct controller_channel *ch)
{
    bool was_ready = ch->state == CH_READY;
    channel_drop(ch);
    ch->active = -1;
    channel_pause(ch);
    if (was_ready && ch->found)
        ch->found(ch->data, -1);
}

// Makes controller `id`, if its address is known, the next one to be dialed. False: it is not.
static bool try_next(struct controller_channel *ch, node_id id)
{
    for (unsigned i = 0; i < ch->known_count; i++) {
        if (ch->known[i].id == id) {
            ch->next = i;
            return true;
        }
    }
    return false;
}

static int probe_cb(struct peer_line *l, const void *response);

static void send_probe(struct controller_channel *ch)
{
    ch->state = CH_PROBING;
    ch->kafka_version = kafka_probe_version(&ch->line);
    if (ch->kafka_version >= 0) {
        kafka_probe_send(&ch->line, ch->kafka_version, probe_cb);
    } else {
        struct kp_describe_cluster_request q;
        kp_describe_cluster_request_init(&q);
        q.endpoint_type = 2; // controllers
        peer_line_call(&ch->line, KP_API_DESCRIBE_CLUSTER, 1, &q, probe_cb);
    }
    peer_line_expect(&ch->line, patience_ms(ch, CHANNEL_PROBE_MS));
}

static void send_request(struct controller_channel *ch, struct channel_request *r)
{
    MUST(requests_remove(&ch->queue, r));
    r->where = IN_NONE;
    int16_t version = peer_line_version(&ch->line, r->api, r->version_min, r->version_max);
    struct rope body;
    rope_init(&body);
    struct arena arena;
    arena_init(&arena);
    bool encoded = version >= 0 && r->encode(r, version, &arena, &body) == 0;
    arena_fini(&arena);
    if (!encoded) {
        rope_clear(&body);
        request_fail(ch, r, ERR_UNSUPPORTED);
        return;
    }
    // A heartbeat may give up sooner than the line does. If each next one began the wait anew, a silent
    // controller would count as active for good. So the wait runs from the oldest unanswered request.
    if (!node_timer_running(&ch->line.timer))
        peer_line_expect(&ch->line, patience_ms(ch, ch->answer_timeout_ms));
    r->correlation = peer_line_send(&ch->line, r->api, version, &body);
    r->sent_version = version;
    r->where = IN_SENT;
    requests_add(&ch->sent, r);
}

static void send_all(struct controller_channel *ch)
{
    // `answer` of one that cannot be sent may queue or cancel others, hence the look at the head each time.
    while (ch->state == CH_READY && ch->queue.head)
        send_request(ch, ch->queue.head);
}

// ---- answers --------------------------------------------------------------------------------------------
// Learns all controllers; says where the active one is. False: the answer is of no use.
static bool take_probe(struct controller_channel *ch, const struct kp_describe_cluster_response *a,
                       struct controller_endpoint *active)
{
    // Another cluster may have taken over a former voter's address. At a configured one it is a mistake,
    // which the requests then report.
    if (a->error_code != 0 || (!slice_equal_str(a->cluster_id, ch->cluster_id) && !ch->from_configured))
        return false;
    active->id = -1;
    for (int32_t i = 0; i < a->brokers_count; i++) {
        struct controller_endpoint e = {.id = a->brokers[i].broker_id, .port = (uint16_t)a->brokers[i].port};
        if (a->brokers[i].host.len == 0 || a->brokers[i].host.len >= sizeof e.host)
            continue;
        memcpy(e.host, a->brokers[i].host.data, a->brokers[i].host.len);
        for (unsigned k = 0; k < ch->known_count; k++)
            if (ch->known[k].fixed && ch->known[k].id == e.id)
                e = ch->known[k];
        controller_channel_learn(ch, &e);
        if (e.id == a->controller_id)
            *active = e;
    }
    // A static voter knows the others only by the listener that it dials itself, until they have registered.
    for (unsigned k = 0; k < ch->known_count && active->id < 0; k++)
        if (ch->known[k].fixed && ch->known[k].id == a->controller_id)
            *active = ch->known[k];
    return true;
}

static bool take_kafka_probe(struct controller_channel *ch, const void *response,
                             struct controller_endpoint *active)
{
    struct kafka_leader leader;
    if (!kafka_probe_read(response, &leader))
        return false;
    active->id = -1;
    if (leader.at.id < 0 || leader.epoch < ch->term_min ||
        (ch->known_epoch && leader.epoch < ch->known_epoch(ch->data)))
        return true;
    if (leader.at.port != 0)
        controller_channel_learn(ch, &leader.at);
    for (unsigned i = 0; i < ch->known_count && active->id < 0; i++)
        if (ch->known[i].id == leader.at.id)
            *active = ch->known[i];
    return true;
}

static void dial(struct controller_channel *ch, const struct controller_endpoint *to, uint8_t address);

static void use_standby(struct controller_channel *ch)
{
    log_warn(ch->log, "channel", "cannot reach the active controller, using another one for now",
             "channel=%s active=%d host=%s port=%u", ch->name, ch->unreachable, ch->at.host, ch->at.port);
    ch->logged = -1;
    ch->state = CH_READY;
    ch->connection++;
    node_timer_start(ch->loop, &ch->timer, CHANNEL_STANDBY_MS);
    send_all(ch);
}

static void after_probe(struct controller_channel *ch, const struct controller_endpoint *active)
{
    if (active->id < 0) { // an election is going on: ask again soon, somebody else
        channel_lost(ch);
        return;
    }
    if (strcmp(active->host, ch->at.host) != 0 || active->port != ch->at.port) {
        if (ch->standby_will_do && ch->kafka_version < 0 && active->id == ch->unreachable) {
            use_standby(ch);
            return;
        }
        ch->sought = active->id;
        channel_drop(ch);
        dial(ch, active, 0);
        return;
    }
    if (ch->logged != active->id)
        log_info(ch->log, "channel", "found the active controller",
                 "channel=%s controller=%d host=%s port=%u", ch->name, active->id, active->host,
                 active->port);
    ch->active = ch->logged = ch->sought = active->id;
    ch->at.id = active->id;
    ch->unreachable = -1;
    (void)try_next(ch, active->id); // should this connection merely break
    ch->state = CH_READY;
    ch->connection++;
    send_all(ch);
    if (ch->found && ch->state == CH_READY)
        ch->found(ch->data, active->id);
}

static int take_answer(struct controller_channel *ch, int32_t correlation, struct slice frame)
{
    struct channel_request *r = ch->sent.head;
    while (r && r->correlation != correlation)
        r = r->next;
    if (!r)
        return 0; // its sender has given up
    struct slice body;
    if (outbound_response_body(frame, r->api, r->sent_version, &body) != 0)
        return ERR_MALFORMED;
    MUST(requests_remove(&ch->sent, r));
    r->where = IN_NONE;
    // The timer is out of the wheel while `answer` runs, which may free or reuse the request.
    node_timer_stop(ch->loop, &r->timer);
    uint32_t timeout_ms = r->timeout_ms;
    struct arena arena;
    arena_init(&arena);
    enum channel_verdict v = r->answer(r, 0, outbound_decode(body, r->api, r->sent_version, &arena), body);
    arena_fini(&arena);
    if (v == CHANNEL_DONE || ch->closing)
        return 0;
    mono_us now = node_now(ch->loop);
    if (timeout_ms)
        node_timer_start(ch->loop, &r->timer, r->deadline > now ? (r->deadline - now) / 1000 : 0);
    r->where = IN_QUEUE;
    requests_add(&ch->queue, r);
    return v == CHANNEL_ELSEWHERE ? ERR_NOTLEADER : ERR_AGAIN;
}

static int probe_cb(struct peer_line *l, const void *response)
{
    struct controller_channel *ch = LIST_ENTRY(l, struct controller_channel, line);
    struct controller_endpoint active;
    bool valid =
        ch->kafka_version >= 0 ? take_kafka_probe(ch, response, &active) : take_probe(ch, response, &active);
    if (valid)
        after_probe(ch, &active);
    return valid ? 0 : ERR_MALFORMED;
}

static int term_cb(struct peer_line *l, const void *response)
{
    struct controller_channel *ch = LIST_ENTRY(l, struct controller_channel, line);
    leader_epoch term = term_probe_read(response);
    if (term < 0)
        return ERR_MALFORMED;
    if (term >= ch->term_min) {
        send_probe(ch);
        return 0;
    }
    if (log_limit_allow(&ch->old_term_limit, node_now(ch->loop), CHANNEL_OLD_TERM_LOG_US, 1, NULL))
        log_warn(ch->log, "channel",
                 "refused a controller from before the recovery; run kraft-format rejoin on it",
                 "channel=%s host=%s port=%u term=%d fence=%d", ch->name, ch->at.host, ch->at.port, term,
                 ch->term_min);
    channel_lost(ch);
    return 0;
}

static int line_answer(struct peer_line *l, int32_t correlation, struct slice frame)
{
    struct controller_channel *ch = LIST_ENTRY(l, struct controller_channel, line);
    int verdict = take_answer(ch, correlation, frame);
    if (verdict == ERR_MALFORMED)
        return ERR_MALFORMED;
    if (l->state != PEER_LINE_READY)
        return 0;
    if (verdict == 0)
        ch->pause_ms = 0;
    if (verdict != 0) // not the active one, or later: what was sent is sent again, in order
        channel_lost(ch);
    else if (ch->sent.head)
        peer_line_expect(l, patience_ms(ch, ch->answer_timeout_ms));
    return 0;
}

static void line_ready(struct peer_line *l)
{
    struct controller_channel *ch = LIST_ENTRY(l, struct controller_channel, line);
    if (ch->term_min == 0 || kafka_probe_version(l) >= 0) { // Kafka's answer to the probe has its term
        send_probe(ch);
        return;
    }
    ch->state = CH_CHECKING;
    term_probe_send(l, term_cb);
    peer_line_expect(l, patience_ms(ch, CHANNEL_PROBE_MS));
}

static void line_lost(struct peer_line *l, int err, bool was_ready)
{
    struct controller_channel *ch = LIST_ENTRY(l, struct controller_channel, line);
    if (err == ERR_TIMEOUT) {
        bool early = !was_ready && node_now(ch->loop) < ch->opened + CHANNEL_GRACE_US;
        log_write(ch->log, early ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "channel",
                  "controller does not answer, looking for another", "channel=%s host=%s port=%u", ch->name,
                  ch->at.host, ch->at.port);
        ch->logged = -1;
        ch->timeouts = recent_timeouts(ch) + 1;
        ch->timed_out = node_now(ch->loop);
    }
    if (ch->state != CH_READY && ch->at.id == ch->sought)
        ch->unreachable = ch->sought;
    struct channel_request *in_hand = ch->sent.head; // a controller handles a connection's requests in order
    if (in_hand && in_hand->losses_max > 0 && ++in_hand->losses >= in_hand->losses_max)
        request_fail(ch, in_hand, ERR_RESET);
    channel_lost(ch);
}

static const struct peer_line_ops line_ops = {.ready = line_ready, .answer = line_answer, .lost = line_lost};

static void dial(struct controller_channel *ch, const struct controller_endpoint *to, uint8_t address)
{
    if (to != &ch->at)
        ch->at = *to;
    ch->state = CH_DIALING;
    ch->line.opts.versions_timeout_ms = patience_ms(ch, CHANNEL_PROBE_MS);
    peer_line_dial_address(&ch->line, ch->at.host, ch->at.port, address, false);
}

// A name without a node id may stand for several controllers, this node among them.
static void dial_next(struct controller_channel *ch)
{
    add_voters(ch);
    if (ch->known_count == 0)
        return;
    unsigned i = ch->next++ % ch->known_count;
    ch->from_configured = has_place(ch->configured, ch->configured_count, &ch->known[i]);
    dial(ch, &ch->known[i], ch->known[i].id < 0 ? ch->dials[i]++ : 0);
}

static void channel_advance(struct controller_channel *ch)
{
    if (ch->closing || ch->held)
        return;
    if (ch->state == CH_READY)
        send_all(ch);
    else if (ch->state == CH_IDLE)
        dial_next(ch);
}

static void channel_timer_cb(struct node_timer *t)
{
    struct controller_channel *ch =
        (struct controller_channel *)((char *)t - offsetof(struct controller_channel, timer));
    if (ch->state == CH_READY) {
        ch->unreachable = -1;
        channel_lost(ch);
        return;
    }
    ch->state = CH_IDLE;
    if (ch->queue.head)
        channel_advance(ch);
}

// ---- public ---------------------------------------------------------------------------------------------
struct controller_channel *controller_channel_open(const struct controller_channel_opts *opts)
{
    struct controller_channel *ch = mem_zalloc(sizeof *ch);
    ch->magic = CHANNEL_MAGIC;
    ch->loop = opts->loop;
    ch->log = opts->log;
    ch->found = opts->found;
    ch->known_epoch = opts->known_epoch;
    ch->data = opts->data;
    ch->voters = opts->voters;
    ch->cluster_id = opts->cluster_id;
    ch->opened = node_now(opts->loop);
    snprintf(ch->name, sizeof ch->name, "%s", opts->name);
    snprintf(ch->client_id, sizeof ch->client_id, "%s", opts->client_id);
    ch->active = ch->logged = ch->sought = ch->unreachable = -1;
    ch->answer_timeout_ms = opts->answer_timeout_ms;
    peer_line_init(&ch->line, &(struct peer_line_opts){.loop = opts->loop,
                                                       .security = opts->security,
                                                       .ops = &line_ops,
                                                       .client_id = ch->client_id,
                                                       .connect_timeout_ms = opts->connect_timeout_ms,
                                                       .versions_timeout_ms = CHANNEL_PROBE_MS,
                                                       .frame_bytes_max = opts->frame_bytes_max});
    ch->timer.fire = channel_timer_cb;
    requests_init(&ch->queue);
    requests_init(&ch->sent);
    for (unsigned i = 0; i < opts->bootstrap_count; i++)
        controller_channel_learn(ch, &opts->bootstrap[i]);
    ch->configured = mem_calloc(opts->bootstrap_count + 1, sizeof *ch->configured);
    for (; ch->configured_count < opts->bootstrap_count; ch->configured_count++)
        ch->configured[ch->configured_count] = opts->bootstrap[ch->configured_count];
    return ch;
}

void controller_channel_send(struct controller_channel *ch, struct channel_request *r)
{
    MUST(ch->magic == CHANNEL_MAGIC);
    MUST(r->where == IN_NONE);
    if (ch->closing) {
        (void)r->answer(r, ERR_CANCELED, NULL, SLICE_NULL);
        return;
    }
    r->channel = ch;
    r->losses = 0;
    r->timer.fire = request_deadline_cb;
    r->deadline = node_now(ch->loop) + (mono_us)r->timeout_ms * 1000;
    if (r->timeout_ms)
        node_timer_start(ch->loop, &r->timer, r->timeout_ms);
    r->where = IN_QUEUE;
    requests_add(&ch->queue, r);
    channel_advance(ch);
}

void controller_channel_cancel(struct controller_channel *ch, struct channel_request *r)
{
    if (r->where != IN_NONE)
        request_forget(ch, r);
}

// A configured address is never forgotten: after a move it is right, and what the controllers have registered
// is not.
void controller_channel_learn(struct controller_channel *ch, const struct controller_endpoint *at)
{
    struct controller_endpoint add = *at;
    for (unsigned i = 0; i < ch->known_count; i++) {
        struct controller_endpoint *k = &ch->known[i];
        if ((at->id < 0 || k->id != at->id) && !is_same_place(k, at))
            continue;
        if (k->fixed)
            return;
        add = *k;
        add.id = -1;
        *k = *at;
        if (has_place(ch->known, ch->known_count, &add) ||
            !has_place(ch->configured, ch->configured_count, &add))
            return;
        break;
    }
    add_place(ch, &add);
}

void controller_channel_follow(struct controller_channel *ch, node_id active)
{
    if (ch->closing || active < 0 || ch->active == active)
        return;
    bool known = try_next(ch, active);
    ch->sought = active;
    // A search that is under way may be waiting for the predecessor too.
    bool searching = ch->state == CH_DIALING || ch->state == CH_CHECKING || ch->state == CH_PROBING;
    if (ch->state == CH_READY)
        log_info(ch->log, "channel", "another controller is active now", "channel=%s controller=%d", ch->name,
                 active);
    else if (!known || ch->state == CH_IDLE || (searching && ch->at.id == active))
        return;
    ch->pause_ms = 0;
    channel_lost(ch);
}

// Gives up the connection, or the search for one, so that the next begins under new rules.
static void start_over(struct controller_channel *ch)
{
    if (!ch->closing && ch->state != CH_IDLE && ch->state != CH_PAUSED)
        channel_lost(ch);
}

void controller_channel_require_term(struct controller_channel *ch, leader_epoch term)
{
    if (term <= ch->term_min)
        return;
    ch->term_min = term;
    start_over(ch);
}

void controller_channel_allow_standby(struct controller_channel *ch)
{
    ch->standby_will_do = true;
}

void controller_channel_hold(struct controller_channel *ch, bool held)
{
    ch->held = held;
    if (held)
        start_over(ch);
    else if (ch->queue.head)
        channel_advance(ch);
}

const char *controller_channel_listener(const struct controller_channel *ch)
{
    return ch->voters->security->listener;
}

uint32_t controller_channel_connection(const struct controller_channel *ch)
{
    return ch->connection;
}

node_id controller_channel_active(const struct controller_channel *ch)
{
    return ch->active;
}

bool controller_channel_is_kafka(const struct controller_channel *ch)
{
    return ch->state == CH_READY && ch->kafka_version >= 0;
}

int16_t controller_channel_max_version(const struct controller_channel *ch, int16_t api)
{
    MUST(api >= 0 && api < KP_API_COUNT);
    return (int16_t)(ch->state == CH_READY ? ch->line.versions[api].max : -1);
}

void controller_channel_close(struct controller_channel *ch)
{
    MUST(ch->magic == CHANNEL_MAGIC && !ch->closing);
    ch->closing = true;
    channel_drop(ch);
    while (ch->queue.head)
        request_fail(ch, ch->queue.head, ERR_CANCELED);
}

void controller_channel_free(struct controller_channel *ch)
{
    if (!ch)
        return;
    MUST(ch->magic == CHANNEL_MAGIC);
    ch->magic = 0;
    mem_free(ch->configured);
    mem_free(ch);
}
