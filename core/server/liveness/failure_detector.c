// SPDX-License-Identifier: Apache-2.0
// The table of peers, and the timer that has them probed and judged.
//
// A timer on the broker loop finds the peers that are due for a probe or owe a reply, and posts a visit to
// the data loop that holds each one's connection. The visit sends the probe, or counts the time since the
// last visit against the peer. A stall of either loop shows as a gap between two visits. Changed verdicts go
// back to the broker loop, which reports them.
#include "core/server/liveness/failure_detector.h"

#include "core/base/hmap.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/await_probe_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/liveness/probe_line.h"
#include "core/server/request/request.h"

#define TICKS_PER_PERIOD 5
#define TICK_MS_MAX 1000  // keepalive probes must leave in time however long the period is
#define CLOSE_OBSERVERS 3 // of each broker
#define ALERT_PERIODS 8   // after a peer goes silent, all are watched closely: this broker may be cut off
#define RENEW_PERIODS 4   // of silence, after which the connection to that peer is replaced
#define SETTLE_PERIODS 4  // after a pause of this broker, until the verdicts would show that it was fenced

struct peer {
    struct failure_detector *owner; // whose
    broker_id id;                   // which broker
    struct list_node link;          // in owner->peers
    struct node_task visit;         // on `loop`

    // Under the owner's lock.
    broker_epoch epoch;            // of its registration; -1: gone, and freed once nothing points to it
    bool judged;                   // both it and this broker are unfenced
    bool fenced;                   // it is not probed, so that it notices when it is isolated
    bool neighbor;                 // always watched closely
    bool visiting;                 // `visit` is posted
    struct liveness liveness;      // the verdict
    struct rejoin_backoff backoff; // after a removal from an ISR
    struct request *parked;        // its AwaitProbe request; NULL while a probe is unanswered
    struct node_loop *loop;        // of its last request
    int64_t still_ms;              // see peer_view
    mono_us still_told;            // when it said so

    // Of the broker loop.
    struct probe_line *line;  // over which it probes this broker; NULL while it is fenced
    enum peer_state reported; // to the owner
    bool announced;           // the log says that it answers probes
    bool was_missed;          // since it was last reported as alive
    bool reported_barred;     // the same
    mono_us renew_at;         // when `line` is replaced if the silence lasts; 0 never
};

struct failure_detector {
    struct failure_detector_opts opts; // as given
    struct node_timer tick;            // runs while there are peers
    struct node_task report;           // to the broker loop
    bool stopped;                      // of the broker loop
    broker_epoch own_epoch;            // that the lines send; of the broker loop
    struct mutex lock;                 // guards the rest; only the broker loop adds and removes peers
    struct list peers;                 // struct peer
    struct hmap by_id;                 // the same
    mono_us alert_until;               // see ALERT_PERIODS
    mono_us ticked;                    // the last tick
    _Atomic mono_us still_since;       // the last one that found `bounds_moved` set
    mono_us settled_at;                // see SETTLE_PERIODS
    bool reporting;                    // `report` is posted
};

static mono_us periods(const struct failure_detector *d, unsigned count)
{
    return (mono_us)d->opts.period_ms * 1000 * count;
}

static mono_us clock_of(const struct failure_detector *d)
{
    return node_clock(node_loop_node(d->opts.loop));
}

static enum peer_state state_of(const struct peer *p)
{
    return p->judged ? p->liveness.state : PEER_UNKNOWN;
}

static bool is_watched_closely(const struct peer *p, mono_us now)
{
    return p->judged && (p->neighbor || now < p->owner->alert_until);
}

// Returns the peer with the lock held, or NULL without it.
static struct peer *lock_peer(struct failure_detector *d, broker_id id)
{
    if (!d)
        return NULL;
    mutex_lock(&d->lock);
    struct peer *p = hmap_get_u64(&d->by_id, (uint64_t)id);
    if (!p)
        mutex_unlock(&d->lock);
    return p;
}

// Releases the lock, and has the broker loop report a verdict that differs from `before`.
static void unlock_peer(struct peer *p, enum peer_state before)
{
    struct failure_detector *d = p->owner;
    bool post = state_of(p) != before && !d->reporting;
    d->reporting |= post;
    mutex_unlock(&d->lock);
    if (post)
        node_loop_post(d->opts.loop, &d->report);
}

// ---- questions and signs of life, on any thread

struct peer_view failure_detector_peer(struct failure_detector *d, broker_id id)
{
    const struct peer *p = lock_peer(d, id);
    if (!p)
        return (struct peer_view){.state = PEER_UNKNOWN};
    struct peer_view view = {.state = state_of(p),
                             .heard = p->liveness.heard,
                             .distance = p->liveness.distance,
                             .nearest = p->liveness.nearest};
    int64_t told_ms = p->still_ms > 0 ? (int64_t)(clock_of(d) - p->still_told) / 1000 : INT64_MAX;
    if (view.state == PEER_ALIVE && told_ms < 2 * (int64_t)LIVENESS_KEEPALIVE_MS)
        view.still_ms = p->still_ms + told_ms;
    mutex_unlock(&d->lock);
    return view;
}

// Under the lock.
static int64_t suspicion_us(struct peer *p, mono_us now)
{
    const struct failure_detector *d = p->owner;
    return liveness_suspicion_us(&p->liveness, now < d->settled_at || now > d->ticked + periods(d, 1), now);
}

struct follower_standing failure_detector_standing(struct failure_detector *d, broker_id id)
{
    struct follower_standing standing = {.silent = false};
    struct peer *p = lock_peer(d, id);
    if (!p)
        return standing;
    standing.silent = peer_is_missed(state_of(p));
    mono_us now = clock_of(d);
    standing.barred = p->backoff.removals > 0 && rejoin_backoff_bars(&p->backoff, now);
    int64_t suspicion = suspicion_us(p, now);
    mono_us session = (mono_us)d->opts.session_ms * 1000;
    bool waited_out = suspicion >= (int64_t)session;
    standing.suspected = suspicion >= 0 && !waited_out;
    standing.absent = waited_out && (standing.silent || now >= p->liveness.reached + session);
    mutex_unlock(&d->lock);
    return standing;
}

void failure_detector_fetched(struct failure_detector *d, broker_id id, mono_us now)
{
    struct peer *p = lock_peer(d, id);
    if (!p)
        return;
    enum peer_state before = state_of(p);
    liveness_fetched(&p->liveness, now);
    unlock_peer(p, before);
}

void failure_detector_await_fetch(struct failure_detector *d, broker_id id, mono_us now)
{
    struct peer *p = lock_peer(d, id);
    if (!p)
        return;
    liveness_await_fetch(&p->liveness, now);
    mutex_unlock(&d->lock);
}

void failure_detector_removed(struct failure_detector *d, broker_id id)
{
    struct peer *p = lock_peer(d, id);
    if (!p)
        return;
    rejoin_backoff_removed(&p->backoff, d->opts.period_ms, clock_of(d));
    mutex_unlock(&d->lock);
}

// ---- parked requests, on the data loops

// A parked request points to the detector, not to its peer, which may be freed before a replaced request
// ends.
struct parking {
    struct failure_detector *detector;
    broker_id id;
};

static void send_probe(struct request *rq)
{
    struct kp_await_probe_response out;
    kp_await_probe_response_init(&out);
    const struct failure_detector *d = ((const struct parking *)rq->state)->detector;
    int64_t still_ms = *d->opts.bounds_moved ? 0 : (int64_t)(clock_of(d) - d->still_since) / 1000;
    out.still_ms = still_ms >= LIVENESS_KEEPALIVE_MS
                       ? still_ms
                       : 0; // a shorter rest says nothing about the time until the next probe
    REQUEST_REPLY(rq, await_probe_response, &out);
}

// False: the request was replaced, and request_close is on its way to it.
static bool unpark(struct request *rq, void (*note)(struct liveness *l, mono_us now))
{
    const struct parking *at = rq->state;
    struct peer *p = lock_peer(at->detector, at->id);
    if (!p)
        return false;
    bool current = p->parked == rq;
    if (current) {
        p->parked = NULL;
        note(&p->liveness, clock_of(at->detector));
    }
    mutex_unlock(&at->detector->lock);
    return current;
}

static void cancel_cb(struct request *rq)
{
    if (unpark(rq, liveness_disconnected))
        request_abandon(rq);
}

// Having this callback keeps the connection read, so that its end is seen at once.
static void interrupt_cb(struct request *rq)
{
    if (unpark(rq, liveness_disconnected))
        send_probe(rq);
}

// Under the lock.
static void drop_parked(struct peer *p)
{
    if (p->parked)
        request_post(p->parked, request_close);
    p->parked = NULL;
}

int16_t failure_detector_park(struct failure_detector *d, struct request *rq, broker_id id,
                              broker_epoch epoch)
{
    struct peer *p = lock_peer(d, id);
    if (!p)
        return d ? KE_BROKER_ID_NOT_REGISTERED : KE_UNSUPPORTED_VERSION;
    if (epoch < 0 || p->epoch != epoch) {
        mutex_unlock(&d->lock);
        return KE_STALE_BROKER_EPOCH;
    }
    enum peer_state before = state_of(p);
    rq->state = arena_dup(&rq->arena, &(struct parking){d, id}, sizeof(struct parking));
    rq->cancel = cancel_cb;
    rq->interrupt = interrupt_cb;
    drop_parked(p);
    p->parked = rq;
    p->loop = rq->loop->loop;
    liveness_replied(&p->liveness, clock_of(d));
    unlock_peer(p, before);
    return KE_NONE;
}

static void visit_cb(struct node_task *t)
{
    struct peer *p = LIST_ENTRY(t, struct peer, visit);
    struct request *probe = NULL;
    mutex_lock(&p->owner->lock);
    mono_us now = clock_of(p->owner);
    enum peer_state before = state_of(p);
    p->visiting = false;
    if (node_loop_is_current(p->loop)) { // else it has reconnected, and the next visit goes there
        liveness_listen(&p->liveness, now);
        if (p->parked && liveness_probe_is_due(&p->liveness, now, is_watched_closely(p, now))) {
            probe = p->parked;
            p->parked = NULL;
            liveness_probed(&p->liveness, now);
        }
    }
    unlock_peer(p, before);
    if (probe)
        send_probe(probe);
}

// ---- the broker loop

static void log_verdict(struct peer *p, enum peer_state state, mono_us quiet)
{
    struct log_sink *log = p->owner->opts.log;
    if (state == PEER_ONE_WAY)
        log_warn(log, "replica", "a broker lives but cannot reach this one's inter-broker listener",
                 "broker=%d", p->id);
    else if (peer_is_missed(state) && !peer_is_missed(p->reported))
        log_warn(log, "replica", "a broker does not respond", "broker=%d silent_ms=%llu refused=%s", p->id,
                 (unsigned long long)(quiet / 1000), state == PEER_DEAD ? "true" : "false");
    else if (state == PEER_ALIVE && !p->announced)
        log_info(log, "replica", "a broker answers probes", "broker=%d", p->id);
    if (state != PEER_UNKNOWN)
        p->announced = state == PEER_ALIVE;
}

static void report_peer(struct peer *p)
{
    struct failure_detector *d = p->owner;
    mutex_lock(&d->lock);
    mono_us now = clock_of(d);
    mono_us quiet = now > p->liveness.heard ? now - p->liveness.heard : 0;
    enum peer_state state = state_of(p);
    mono_us wait = 0;
    if (p->backoff.pending && !peer_is_missed(state) && quiet < periods(d, 1)) {
        rejoin_backoff_returned(&p->backoff, d->opts.period_ms, now);
        wait = p->backoff.until - now;
    }
    bool barred = rejoin_backoff_bars(&p->backoff, now);
    if ((state == PEER_SILENT && p->reported == PEER_ALIVE) ||
        (state == PEER_ONE_WAY && p->reported != state))
        d->alert_until = now + periods(d, ALERT_PERIODS);
    mutex_unlock(&d->lock);
    if (wait > 0)
        log_info(d->opts.log, "replica",
                 "a follower that was silent is back and waits before it rejoins the ISRs",
                 "broker=%d wait_ms=%llu", p->id, (unsigned long long)(wait / 1000));
    bool changed = state != p->reported || (p->reported_barred && !barred);
    p->reported_barred = barred;
    if (!changed)
        return;
    log_verdict(p, state, quiet);
    p->reported = state;
    p->renew_at = state == PEER_SILENT ? now + periods(d, RENEW_PERIODS) : 0;
    d->opts.changed(d->opts.data, p->id, state);
    if (state == PEER_ALIVE && p->was_missed)
        d->opts.returned(d->opts.data, p->id);
    if (state != PEER_UNKNOWN)
        p->was_missed = peer_is_missed(state);
}

static void report_all(struct failure_detector *d)
{
    LIST_FOR_EACH(n, &d->peers)
    {
        report_peer(LIST_ENTRY(n, struct peer, link));
    }
}

static void report_cb(struct node_task *t)
{
    struct failure_detector *d = LIST_ENTRY(t, struct failure_detector, report);
    mutex_lock(&d->lock);
    d->reporting = false;
    mutex_unlock(&d->lock);
    if (!d->stopped)
        report_all(d);
}

// Under the lock. A peer without a connection comes back through the loop that accepts connections.
static void post_visit(struct peer *p, mono_us now)
{
    const struct liveness *l = &p->liveness;
    bool owes_reply = l->asked && p->judged && (l->trusted || l->connected || l->one_way_in > 0);
    if (p->visiting || p->fenced ||
        !(owes_reply || liveness_probe_is_due(l, now, is_watched_closely(p, now))))
        return;
    if (!l->connected)
        p->loop = p->owner->opts.accept_loop;
    p->visiting = true;
    node_loop_post(p->loop, &p->visit);
}

static void start_tick(struct failure_detector *d)
{
    uint32_t tick_ms = d->opts.period_ms / TICKS_PER_PERIOD;
    if (!list_is_empty(&d->peers) && !node_timer_running(&d->tick))
        node_timer_start(d->opts.loop, &d->tick, tick_ms < TICK_MS_MAX ? tick_ms : TICK_MS_MAX);
}

static void tick_cb(struct node_timer *t)
{
    struct failure_detector *d = LIST_ENTRY(t, struct failure_detector, tick);
    mono_us now = node_now(d->opts.loop);
    bool any_barred = false;
    mutex_lock(&d->lock);
    if (now > d->ticked + periods(d, 1))
        d->settled_at = now + periods(d, SETTLE_PERIODS);
    if (*d->opts.bounds_moved) {
        d->still_since = clock_of(d);
        *d->opts.bounds_moved = false;
    }
    d->ticked = now;
    LIST_FOR_EACH_SAFE(n, &d->peers)
    {
        struct peer *p = LIST_ENTRY(n, struct peer, link);
        any_barred |= p->reported_barred || p->backoff.pending;
        if (p->epoch >= 0) {
            (void)suspicion_us(p, now); // it begins and ends whether or not a partition asks
            post_visit(p, now);
        } else if (!p->visiting) {
            list_remove(&p->link);
            (void)hmap_remove_u64(&d->by_id, (uint64_t)p->id);
            mem_free(p);
        }
    }
    mutex_unlock(&d->lock);
    LIST_FOR_EACH(n, &d->peers)
    {
        struct peer *p = LIST_ENTRY(n, struct peer, link);
        if (p->renew_at && now >= p->renew_at && p->line) {
            p->renew_at = 0;
            probe_line_renew(p->line);
        }
    }
    if (any_barred)
        report_all(d);
    start_tick(d);
}

static void line_cb(void *data, enum probe_line_event event)
{
    struct peer *p = data;
    if (event == PROBE_LINE_UP || event == PROBE_LINE_BROKEN) {
        p->owner->opts.connected(p->owner->opts.data, p->id, event == PROBE_LINE_UP);
        return;
    }
    int64_t still_ms = event == PROBE_LINE_HEARD ? probe_line_still_ms(p->line) : 0;
    mutex_lock(&p->owner->lock);
    enum peer_state before = state_of(p);
    p->still_ms = still_ms < INT64_MAX / 2 ? still_ms : 0;
    p->still_told = clock_of(p->owner);
    if (event == PROBE_LINE_HEARD)
        liveness_heard(&p->liveness, clock_of(p->owner));
    else
        liveness_refused(&p->liveness);
    unlock_peer(p, before);
}

// ---- following the image

bool failure_detector_watches(const struct image_broker *b)
{
    return !broker_runs_kafka(b);
}

static bool takes_part(const struct failure_detector *d, const struct image_broker *b)
{
    return b && b->id != d->opts.self && failure_detector_watches(b);
}

static void add_peer(struct failure_detector *d, broker_id id)
{
    struct peer *p = mem_alloc(sizeof *p);
    *p = (struct peer){.owner = d, .id = id, .visit.run = visit_cb, .epoch = -1, .loop = d->opts.accept_loop};
    liveness_init(&p->liveness, d->opts.period_ms);
    mutex_lock(&d->lock);
    list_add_tail(&d->peers, &p->link);
    (void)hmap_put_u64(&d->by_id, (uint64_t)id, p);
    mutex_unlock(&d->lock);
}

static void close_line(struct peer *p)
{
    probe_line_close(p->line);
    p->line = NULL;
}

// `b` is NULL if the peer no longer takes part. Peers close their lines to a fenced broker, so it is not
// `judging`.
static void update_peer(struct peer *p, const struct image_broker *b, bool judging)
{
    struct failure_detector *d = p->owner;
    broker_epoch epoch = b ? b->epoch : -1;
    bool unfenced = b && !b->fenced, judged = unfenced && judging;
    mutex_lock(&d->lock);
    bool replaced = p->epoch != epoch;
    if (replaced) {
        drop_parked(p);
        liveness_init(&p->liveness, d->opts.period_ms);
        p->backoff = (struct rejoin_backoff){.removals = 0};
    } else if (judged && !p->judged) {
        liveness_forget(&p->liveness);
    } else if (!judged && p->judged) {
        liveness_ignore_reply(&p->liveness);
    }
    p->epoch = epoch;
    p->judged = judged;
    p->fenced = !unfenced;
    mutex_unlock(&d->lock);
    if (replaced)
        p->announced = false;
    if (replaced || !unfenced)
        close_line(p);
    if (unfenced && !p->line)
        p->line = probe_line_open(&(struct probe_line_opts){.loop = d->opts.loop,
                                                            .security = d->opts.security,
                                                            .cluster_id = d->opts.cluster_id,
                                                            .self = d->opts.self,
                                                            .epoch = d->own_epoch,
                                                            .event = line_cb,
                                                            .data = p},
                                  b);
}

// The unfenced peers that follow this broker on the ring of ids.
static void choose_neighbors(struct failure_detector *d)
{
    uint32_t reach = 0; // the distance of the last one chosen
    mutex_lock(&d->lock);
    for (int chosen = 0; chosen < CLOSE_OBSERVERS; chosen++) {
        uint32_t next = UINT32_MAX;
        LIST_FOR_EACH(n, &d->peers)
        {
            const struct peer *p = LIST_ENTRY(n, struct peer, link);
            uint32_t distance = (uint32_t)p->id - (uint32_t)d->opts.self;
            if (p->judged && distance > reach && distance < next)
                next = distance;
        }
        reach = next;
    }
    LIST_FOR_EACH(n, &d->peers)
    {
        struct peer *p = LIST_ENTRY(n, struct peer, link);
        p->neighbor = (uint32_t)p->id - (uint32_t)d->opts.self <= reach;
    }
    mutex_unlock(&d->lock);
}

void failure_detector_update(struct failure_detector *d, const struct image *image)
{
    const struct image_broker *self = image_broker(image, d->opts.self);
    if (d->stopped)
        return;
    broker_epoch own_epoch = self ? self->epoch : -1;
    bool registered_anew = d->own_epoch != own_epoch; // the peers refuse the old epoch
    d->own_epoch = own_epoch;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (takes_part(d, b) && !hmap_get_u64(&d->by_id, (uint64_t)b->id))
            add_peer(d, b->id);
    LIST_FOR_EACH(n, &d->peers)
    {
        struct peer *p = LIST_ENTRY(n, struct peer, link);
        const struct image_broker *b = image_broker(image, p->id);
        if (registered_anew)
            close_line(p);
        update_peer(p, self && takes_part(d, b) ? b : NULL, self && !self->fenced);
    }
    choose_neighbors(d);
    report_all(d);
    start_tick(d);
}

// ---- life

struct failure_detector *failure_detector_start(const struct failure_detector_opts *opts)
{
    struct failure_detector *d = mem_alloc(sizeof *d);
    *d = (struct failure_detector){.opts = *opts, .tick.fire = tick_cb, .report.run = report_cb};
    mutex_init(&d->lock, LOCK_FAILURE_DETECTOR);
    d->still_since = clock_of(d);
    list_init(&d->peers);
    hmap_init(&d->by_id, HMAP_U64);
    return d;
}

void failure_detector_stop(struct failure_detector *d)
{
    d->stopped = true;
    node_timer_stop(d->opts.loop, &d->tick);
    LIST_FOR_EACH(n, &d->peers)
    {
        update_peer(LIST_ENTRY(n, struct peer, link), NULL, false);
    }
}

void failure_detector_free(struct failure_detector *d)
{
    if (!d)
        return;
    LIST_FOR_EACH_SAFE(n, &d->peers)
    {
        mem_free(LIST_ENTRY(n, struct peer, link));
    }
    hmap_fini(&d->by_id);
    mutex_fini(&d->lock);
    mem_free(d);
}
