// SPDX-License-Identifier: Apache-2.0
// Makes the plan of a seed: a cluster, its settings, its clients; the events are plan_events.c's.
#include "tests/sim/plan/plan_features.h"
#include "tests/sim/plan/plan_pauses.h"
#include "tests/sim/plan/plan_priv.h"

#define FORGETTING_STEPS 2400ULL // messages and syncs in a row, for the tasks of load/neighbours.c

#define ZONES_PERCENT 40
#define LARGE_ZONES_PERCENT 20
#define KEEPS_PROMISES_PERCENT 75

static bool wants(const struct plan_filter *f, enum plan_feature feature)
{
    return plan_features_have(f->features, feature);
}

// One of a list of weights, by index.
static unsigned weighted(struct plan_random *r, const uint8_t *weights, unsigned count)
{
    uint32_t sum = 0;
    for (unsigned i = 0; i < count; i++)
        sum += weights[i];
    uint64_t n = plan_between(r, 0, sum - 1);
    for (unsigned i = 0; i < count; i++) {
        if (n < weights[i])
            return i;
        n -= weights[i];
    }
    return count - 1;
}

static void draw_nodes(struct plan *p, struct plan_random *r)
{
    static const uint8_t controllers[] = {2, 7, 2}, brokers[] = {0, 6, 8, 6, 3, 2, 1, 1};
    p->controllers = 1 + 2 * weighted(r, controllers, 3);
    p->brokers = weighted(r, brokers, 8);
    p->combined = plan_chance(r, 40);
    if (p->combined) {
        uint32_t most = p->controllers == 1 ? 3 : 2;
        p->brokers = (uint32_t)plan_between(r, 0, most);
    }
    p->dynamic = plan_chance(r, 65);
    if (p->dynamic && plan_chance(r, 40))
        p->observers = (uint32_t)plan_between(r, 1, 2);
    p->log_dirs = plan_chance(r, 30) ? (uint32_t)plan_between(r, 2, 3) : 1;
    p->topics = (uint32_t)plan_scaled(r, 1, PLAN_TOPICS_MAX);
    p->flushed_topics = (uint32_t)plan_between(r, 0, p->topics);
}

// A hash function treats each range of lengths in its own way, and is weakest for the shortest.
static void draw_names(struct plan *p, struct plan_random *r)
{
    static const uint32_t weak[] = {3, 3, 7};
    if (plan_chance(r, 50)) {
        p->name_bytes = weak[plan_between(r, 0, 2)];
        p->name_digit = p->name_bytes == 3 ? 2 : 3;
    } else if (plan_chance(r, 70)) {
        p->name_bytes = (uint32_t)plan_between(r, 1, PLAN_NAME_BYTES - 1);
        p->name_digit = (uint32_t)plan_between(r, 0, p->name_bytes - 1);
    }
}

static void draw_times(struct plan *p, struct plan_random *r)
{
    p->faults_ms = plan_scaled(r, 8000, 60000);
    p->settle_ms = 60000;
    p->calm_ms = 400;
    p->net_us_min = (uint32_t)plan_scaled(r, 20, 2000);
    p->net_us_max = p->net_us_min * (uint32_t)plan_scaled(r, 1, 16);
    p->disk_us_min = (uint32_t)plan_scaled(r, 10, 2000);
    p->disk_us_max = p->disk_us_min * (uint32_t)plan_scaled(r, 1, 16);
    if (plan_chance(r, 50))
        p->election_ms = (uint32_t)plan_between(r, 500, 2000);
    if (plan_chance(r, 50)) {
        p->heartbeat_ms = (uint32_t)plan_between(r, 200, 1000);
        p->session_ms = p->heartbeat_ms * (uint32_t)plan_between(r, 4, 8);
    }
}

// Small files, so that what a large cluster does once a day is done every second.
static void draw_sizes(struct plan *p, struct plan_random *r)
{
    if (plan_chance(r, 70))
        p->snapshot_bytes = (uint32_t)plan_scaled(r, 2000, 64 * 1024);
    if (plan_chance(r, 30))
        p->snapshot_ms = (uint32_t)plan_scaled(r, 1000, 20000);
    if (plan_chance(r, 70))
        p->segment_bytes = (uint32_t)plan_scaled(r, 2 * 1024, 128 * 1024);
    // A fetch returns one segment at most, so on a slow network a follower could never catch up with tiny
    // ones.
    if (p->segment_bytes > 0 && p->segment_bytes < p->net_us_max)
        p->segment_bytes = p->net_us_max;
    if (plan_chance(r, 70))
        p->metadata_segment_bytes = (uint32_t)plan_scaled(r, 4 * 1024, 64 * 1024);
}

static void draw_client(struct plan *p, struct plan_random *r, enum plan_client_kind kind)
{
    struct plan_client *c = &p->clients[p->clients_count++];
    *c = (struct plan_client){.kind = kind};
    bool produces = kind == PLAN_PRODUCER || kind == PLAN_IDEMPOTENT_PRODUCER;
    c->pace_ms = (uint32_t)(produces ? plan_scaled(r, 5, 400) : plan_scaled(r, 30, 1000));
    c->batch = (uint32_t)plan_scaled(r, 1, 40);
    c->value_bytes = (uint32_t)plan_scaled(r, 30, 2000);
    c->in_flight = (uint32_t)plan_between(r, 1, 5);
    c->compressed = plan_chance(r, 30);
    static const int8_t acks[] = {-1, -1, -1, 1, 0};
    c->acks = kind == PLAN_PRODUCER ? acks[plan_between(r, 0, sizeof acks - 1)] : -1;
}

static void draw_clients(struct plan *p, struct plan_random *r)
{
    uint64_t plain = plan_between(r, 0, 2), idempotent = plan_between(r, 0, 2),
             consumers = plan_between(r, 1, 2), admins = plan_between(r, 0, 1),
             ghosts = plan_between(r, 0, 1);
    if (plain + idempotent == 0)
        plain = 1;
    for (uint64_t i = 0; i < plain; i++)
        draw_client(p, r, PLAN_PRODUCER);
    for (uint64_t i = 0; i < idempotent; i++)
        draw_client(p, r, PLAN_IDEMPOTENT_PRODUCER);
    for (uint64_t i = 0; i < consumers; i++)
        draw_client(p, r, PLAN_CONSUMER);
    for (uint64_t i = 0; i < admins; i++)
        draw_client(p, r, PLAN_ADMIN);
    for (uint64_t i = 0; i < ghosts; i++)
        draw_client(p, r, PLAN_GHOST);
}

// Three to five brokers.
static void draw_replication(struct plan *p, struct plan_random *r)
{
    uint32_t brokers = (uint32_t)plan_between(r, 3, 5), combined = plan_brokers(p) - p->brokers;
    p->brokers = brokers > combined ? brokers - combined : 0;
    p->replicas = plan_chance(r, 75) ? 3 : 2;
    p->min_isr = plan_chance(r, 70) ? 2 : (uint32_t)plan_between(r, 1, p->replicas);
    p->elr = plan_chance(r, 75);
    if (plan_chance(r, 80))
        p->lag_ms = (uint32_t)plan_scaled(r, 1000, 10000);
    if (plan_chance(r, 50))
        p->balance_s = (uint32_t)plan_between(r, 1, 10);
    p->calm_ms = 1500; // beyond the followers' last backoff
    p->clients[0].kind = PLAN_IDEMPOTENT_PRODUCER;
    p->clients[0].acks = -1;
}

// Classic members, members of the consumer protocol, both, or the threads of a streams application.
static void draw_group(struct plan *p, struct plan_random *r)
{
    uint32_t classic_percent = 50 * (uint32_t)plan_between(r, 0, 2);
    enum plan_client_kind other =
        classic_percent == 0 && p->seed % 2 ? PLAN_STREAMS_MEMBER : PLAN_CONSUMER_MEMBER;
    for (uint64_t left = plan_between(r, 2, 4); left > 0; left--) {
        draw_client(p, r, plan_chance(r, classic_percent) ? PLAN_CLASSIC_MEMBER : other);
        p->clients[p->clients_count - 1].pace_ms = (uint32_t)plan_scaled(r, 20, 200);
    }
}

// One to three producers and a consumer.
static void draw_transactions(struct plan *p, struct plan_random *r)
{
    p->transaction_version = plan_chance(r, 80) ? 2 : (uint32_t)plan_between(r, 0, 1);
    for (uint64_t left = plan_between(r, 2, 4); left > 0; left--) {
        enum plan_client_kind producer = plan_chance(r, 70) ? PLAN_TXN_PRODUCER : PLAN_TXN_PRODUCER_V1;
        draw_client(p, r, left > 1 ? producer : PLAN_TXN_CONSUMER);
        p->clients[p->clients_count - 1].pace_ms = (uint32_t)plan_scaled(r, 10, 80);
    }
}

static void draw_share_clients(struct plan *p, struct plan_random *r, unsigned site, uint64_t workers_max)
{
    struct plan_client *c = &p->clients[p->clients_count];
    draw_client(p, r, PLAN_SHARE_DISPATCHER);
    c->site = site;
    c->pace_ms = (uint32_t)plan_scaled(r, 60, 300);
    c->batch = (uint32_t)plan_between(r, 4, 30);
    for (uint64_t left = plan_between(r, 2, workers_max); left > 0; left--) {
        draw_client(p, r, PLAN_SHARE_WORKER);
        (++c)->site = site;
        c->pace_ms = (uint32_t)plan_scaled(r, 15, 60);
        c->batch = (uint32_t)plan_between(r, 5, 60);
    }
}

// Transactions, a dispatcher and two to four workers. They replace all other clients but the first two.
static void draw_share_group(struct plan *p, struct plan_random *r)
{
    if (!plan_is_replicated(p))
        draw_replication(p, r);
    p->clients_count = 2;
    if (plan_chance(r, 30))
        draw_group(p, r);
    draw_transactions(p, r);
    draw_share_clients(p, r, 0, 4);
}

// Segments roll and leave the disks within seconds, so that most faults meet an upload or a remote read.
static void draw_tiering(struct plan *p, struct plan_random *r)
{
    p->tiered = true;
    p->segment_bytes = (uint32_t)plan_scaled(r, 8 << 10, 128 << 10);
    p->local_ms = (uint32_t)plan_scaled(r, 100, 10000);
}

// Many faults outlast the timeout, and there is a broker to heal onto.
static void draw_autopilot(struct plan *p, struct plan_random *r)
{
    p->autopilot_ms = (uint32_t)plan_between(r, 100, 300);
    p->dead_after_ms = (uint32_t)plan_between(r, 1000, 2500);
    p->balances = plan_chance(r, 50);
    while (plan_brokers(p) <= p->replicas)
        p->brokers++;
}

static void draw_paced_client(struct plan *p, struct plan_random *r, enum plan_client_kind kind,
                              unsigned site, uint64_t pace_ms)
{
    draw_client(p, r, kind);
    p->clients[p->clients_count - 1].site = site;
    p->clients[p->clients_count - 1].pace_ms = (uint32_t)plan_scaled(r, pace_ms, 4 * pace_ms);
}

// A second drain would leave too few brokers for the copies of new topics.
static void drain_one_broker(struct plan *p)
{
    const struct plan_event *first[2] = {NULL, NULL};
    for (struct plan_event *e = p->events; e && e < p->events + p->events_count; e++) {
        if (e->kind != PLAN_DRAIN)
            continue;
        first[e->site] = first[e->site] ? first[e->site] : e;
        e->node = first[e->site]->node;
    }
}

// Two small clusters with the same kinds of clients. A share group takes the places of the plain producers.
static void draw_mirror(struct plan *p, struct plan_random *r, bool has_voters_apart)
{
    bool shares = plan_has_share_group(p);
    p->mirror = true;
    p->observers = 0;
    p->combined = plan_chance(r, 60) && !has_voters_apart;
    p->controllers = p->combined || plan_chance(r, 40) || p->mistakes ? 3 : 1;
    p->brokers = (p->combined ? 0 : 3) + plan_chance(r, 30);
    p->topics = (uint32_t)plan_between(r, 1, 3);
    p->flushed_topics = (uint32_t)plan_between(r, 0, 1);
    p->transaction_version = plan_chance(r, 80) ? 2 : 0;
    p->purge_ms = plan_chance(r, 50) && !p->tiered && !shares ? (uint32_t)plan_scaled(r, 1000, 30000) : 0;
    p->keeps = plan_chance(r, 20);
    p->throttle = plan_chance(r, 15) ? (uint32_t)plan_scaled(r, 512 << 10, 4 << 20) : 0;
    p->clients_count = 0;
    for (unsigned site = 0; site < 2; site++) {
        if (!shares)
            draw_paced_client(p, r, PLAN_PRODUCER, site, 100);
        draw_paced_client(p, r, PLAN_IDEMPOTENT_PRODUCER, site, 30);
        // It runs on over a switch. A partition remembers all of its few batches, so a namesake's would be
        // retries.
        draw_paced_client(p, r, PLAN_IDEMPOTENT_PRODUCER, site, 300);
        p->clients[p->clients_count - 1].batch = 1;
        draw_paced_client(p, r, PLAN_CONSUMER, site, 100);
        draw_paced_client(p, r, plan_chance(r, 70) ? PLAN_TXN_PRODUCER : PLAN_TXN_PRODUCER_V1, site, 20);
        draw_paced_client(p, r, PLAN_TXN_CONSUMER, site, 40);
        if (shares)
            draw_share_clients(p, r, site, 2);
    }
    if (plan_chance(r, 50) && !shares)
        draw_paced_client(p, r, PLAN_TXN_PRODUCER, 0, 20);
}

// Most plans have every kind of client.
static void draw_blackouts(struct plan *p, struct plan_random *r, const struct plan_filter *f)
{
    p->blackouts = p->syncs = true;
    p->proves = p->seed % 4 == 0 && !p->mistakes && !wants(f, PLAN_RECOVERS) && !wants(f, PLAN_COPIES);
    p->flushed_topics = p->flushed_topics > 0 ? p->flushed_topics : 1;
    bool is_own_mode = !f->draws_features && f->features == plan_feature_bit(PLAN_BLACKOUTS);
    if (is_own_mode && plan_chance(r, 40)) {
        if (plan_chance(r, 50))
            draw_tiering(p, r);
        else
            draw_share_group(p, r);
    }
    if (!plan_is_replicated(p))
        return;
    p->min_isr = p->min_isr > 1 ? p->min_isr : 2;
    if (!p->mirror && !plan_has_group(p) && p->clients_count + 4 <= PLAN_CLIENTS_MAX)
        draw_group(p, r);
    if (!plan_has_transactions(p) && p->clients_count + 4 <= PLAN_CLIENTS_MAX)
        draw_transactions(p, r);
}

// Controllers apart, or one that is the first broker too. The plan's factor and minimum are what the cluster
// must come to by itself. Most plans have every kind of client, and an autopilot that looks more often.
static void draw_growth(struct plan *p, struct plan_random *r)
{
    p->grows = true;
    p->replicas = PLAN_FULL_FACTOR;
    p->min_isr = 2;
    if (p->combined) {
        p->controllers = 1;
        p->observers = 0;
    }
    p->brokers = PLAN_FULL_FACTOR - p->combined + (plan_chance(r, 30) ? (uint32_t)plan_between(r, 1, 2) : 0);
    if (plan_chance(r, 75))
        p->autopilot_ms = (uint32_t)plan_scaled(r, 100, 1000);
    if (plan_chance(r, 20))
        draw_share_group(p, r);
    if (!plan_has_group(p) && p->clients_count + 4 <= PLAN_CLIENTS_MAX && plan_chance(r, 50))
        draw_group(p, r);
    if (!plan_has_transactions(p) && p->clients_count + 4 <= PLAN_CLIENTS_MAX && plan_chance(r, 50))
        draw_transactions(p, r);
}

static void draw_epochs(struct plan *p, struct plan_random *r)
{
    for (struct plan_client *c = p->clients; c < p->clients + p->clients_count; c++) {
        bool has_id = c->kind == PLAN_IDEMPOTENT_PRODUCER || c->kind == PLAN_TXN_PRODUCER ||
                      c->kind == PLAN_TXN_PRODUCER_V1;
        if (has_id && plan_chance(r, 40))
            c->epochs = (uint32_t)plan_between(r, 1, 4);
    }
}

static void draw_producer_habits(struct plan *p, struct plan_random *r)
{
    p->backfills = plan_chance(r, 40);
    for (struct plan_client *c = p->clients; c < p->clients + p->clients_count; c++)
        c->impatient = c->kind == PLAN_IDEMPOTENT_PRODUCER && plan_chance(r, 50);
}

// What the manual asks for, so that the loss of a machine costs nothing. runner/promises.c paces the faults.
static void configure_for_promises(struct plan *p)
{
    if (p->syncs)
        p->flushed_topics = p->topics;
    if (!plan_is_replicated(p))
        return;
    p->min_isr = p->min_isr > 1 ? p->min_isr : 2;
    p->elr = true;
    for (struct plan_client *c = p->clients; c < p->clients + p->clients_count; c++)
        c->acks = c->acks == 1 ? -1 : c->acks;
}

static void take_back_what_breaks_promises(struct plan *p)
{
    bool loses_unsynced = false;
    bool default_is_1 = !plan_has_group(p) && !plan_has_transactions(p); // of min.insync.replicas
    for (size_t i = p->events_count; i-- > 0;) {
        const struct plan_event *e = &p->events[i];
        loses_unsynced |= e->kind == PLAN_POWER || e->kind == PLAN_CRASH_AT_CALL || e->kind == PLAN_RECOVER ||
                          e->kind == PLAN_WRITE_ERROR || e->kind == PLAN_SYNC_ERROR;
        bool may_lower = e->kind == PLAN_CONFIG_SET || (e->kind == PLAN_CONFIG_DELETE && default_is_1);
        bool lowers_min_isr = may_lower && e->a >= 0 && e->b == PLAN_KEY_MIN_ISR;
        if ((lowers_min_isr && plan_is_replicated(p)) || (e->kind == PLAN_ELECT && e->a != 0))
            plan_remove_event(p, i);
    }
    if (loses_unsynced && !plan_is_replicated(p))
        p->flushed_topics = p->topics;
}

static void make(struct plan *p, uint64_t seed, const struct plan_filter *f)
{
    plan_init(p);
    p->seed = seed;
    if (f->slow) {
        plan_make_slow(p, f);
        return;
    }
    if (f->pauses) {
        (void)plan_make_pauses(p);
        return;
    }
    p->mode = f->break_limits ? PLAN_BREAK : PLAN_SURVIVE;
    struct plan_random r = plan_random_make(seed, "promises");
    p->keeps_promises = plan_chance(&r, KEEPS_PROMISES_PERCENT);
    r = plan_random_make(seed, "nodes");
    draw_nodes(p, &r);
    // All voters may lose their power or their disks, so they must have no partitions.
    bool has_voters_apart =
        p->keeps_promises && (f->break_limits || f->kinds[PLAN_RECOVER] || wants(f, PLAN_RECOVERS));
    if (has_voters_apart && p->combined) {
        p->combined = false;
        p->brokers++;
    }
    r = plan_random_make(seed, "times");
    draw_times(p, &r);
    if (f->faults_ms > 0)
        p->faults_ms = f->faults_ms;
    r = plan_random_make(seed, "grace"); // most faults are too short to depose a leader that has one
    p->has_grace = plan_chance(&r, 50);
    r = plan_random_make(seed, "sizes");
    draw_sizes(p, &r);
    r = plan_random_make(seed, "clients");
    draw_clients(p, &r);
    r = plan_random_make(seed, "loops");
    p->data_loops = plan_chance(&r, 35) ? 1U << plan_between(&r, 1, 3) : 1;
    if (wants(f, PLAN_MISTAKES)) {
        p->mistakes = true;
        p->controllers = 3;
        p->observers = 0;
    }
    r = plan_random_make(seed, "replication");
    if ((plan_chance(&r, 50) || f->replicated || f->grows || wants(f, PLAN_AUTOPILOT) ||
         wants(f, PLAN_MIRRORED) || p->mistakes) &&
        p->mode == PLAN_SURVIVE)
        draw_replication(p, &r);
    r = plan_random_make(seed, "group");
    if (plan_is_replicated(p) && plan_chance(&r, 50))
        draw_group(p, &r);
    r = plan_random_make(seed, "transactions");
    if (plan_is_replicated(p) && plan_chance(&r, 50))
        draw_transactions(p, &r);
    r = plan_random_make(seed, "tiering");
    if (wants(f, PLAN_TIERED))
        draw_tiering(p, &r);
    r = plan_random_make(seed, "share group");
    if (wants(f, PLAN_SHARE))
        draw_share_group(p, &r);
    r = plan_random_make(seed, "mirror");
    if (wants(f, PLAN_MIRRORED))
        draw_mirror(p, &r, has_voters_apart);
    r = plan_random_make(seed, "syncing");
    if (wants(f, PLAN_BLACKOUTS))
        draw_blackouts(p, &r, f);
    r = plan_random_make(seed, "growing cluster");
    if (f->grows)
        draw_growth(p, &r);
    r = plan_random_make(seed, "epochs");
    draw_epochs(p, &r);
    r = plan_random_make(seed, "producer habits");
    draw_producer_habits(p, &r);
    r = plan_random_make(seed, "names");
    if (!p->mirror) // its pattern selects the plain ones
        draw_names(p, &r);
    r = plan_random_make(seed, "autopilot");
    if (wants(f, PLAN_AUTOPILOT))
        draw_autopilot(p, &r);
    r = plan_random_make(seed, "brokers");
    p->uneven = plan_is_replicated(p) && plan_chance(&r, 50);
    p->crowded = p->uneven && !p->mirror && plan_chance(&r, 50);
    r = plan_random_make(seed, "failing jobs");
    p->retries_jobs = plan_has_share_group(p) && !p->mirror && plan_chance(&r, 40);
    r = plan_random_make(seed, "forgetting");
    p->forgets = plan_has_transactions(p) && !p->mirror && !p->mistakes && plan_chance(&r, 50);
    if (p->keeps_promises)
        configure_for_promises(p);
    // If the faults have left it no time, the busy application does all its tasks after them.
    if (p->forgets)
        p->settle_ms += FORGETTING_STEPS * (p->net_us_max + p->disk_us_max) / 1000;
    if (p->mirror)
        plan_make_mirror_events(p, f);
    else
        plan_make_events(p, f);
    if (p->mirror)
        drain_one_broker(p);
    if (p->keeps_promises)
        take_back_what_breaks_promises(p);
}

// The plans that bound a pause or a latency have the zones of one region, whose round trip is at most 2 ms.
static void draw_zones(struct plan *p)
{
    struct plan_random r = plan_random_make(p->seed, "zones");
    if (!plan_chance(&r, ZONES_PERCENT))
        return;
    p->zone_us = (uint32_t)plan_scaled(&r, 250, p->latency_ms || p->pause_ms ? 1000 : PLAN_DISTANT_US);
    if (p->segment_bytes > 0 && p->segment_bytes < p->net_us_max + p->zone_us) // as in draw_sizes
        p->segment_bytes = p->net_us_max + p->zone_us;
    if (p->forgets)
        p->settle_ms += FORGETTING_STEPS * p->zone_us / 1000;
}

// The pauses and latencies that a plan bounds are those of a small cluster.
static void draw_zone_size(struct plan *p)
{
    struct plan_random r = plan_random_make(p->seed, "large zones");
    p->large_zones = !p->latency_ms && !p->pause_ms && plan_chance(&r, LARGE_ZONES_PERCENT);
}

void plan_make(struct plan *p, uint64_t seed, const struct plan_filter *f)
{
    struct plan_filter own = f ? *f : (struct plan_filter){0};
    if (own.draws_features)
        own.features = plan_draw_features(seed);
    make(p, seed, &own);
    if (!own.unsynced) {
        p->syncs = true;
        p->flushed_topics = p->topics;
    }
    draw_zones(p);
    draw_zone_size(p);
}
