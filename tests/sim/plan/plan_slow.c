// SPDX-License-Identifier: Apache-2.0
// The plans of --slow: default settings, a producer with a fixed rate, and a fault that lasts or recurs.
#include "tests/sim/plan/plan_priv.h"

#define RUN_MS 120000      // beyond the first two probations of a demoted broker
#define SETTLE_MS 600000   // a probation that has grown
#define LATENCY_MS 50      // a healthy write takes up to 10
#define SHARED_LINK_MS 500 // for one that shares its link with a copy
#define TOPICS_MS 3000     // all brokers have registered
#define PARTITIONS 6
#define PACE_MS 50
#define VALUE_BYTES 2000
#define WRITE_RATE (VALUE_BYTES / 2 * 1000 / PACE_MS) // bytes a second
#define SIDE_RATE 2000 // of the small topic; transactions and a group write about twice that
#define SMALL_TOPIC 1
#define SMALL_VALUE_BYTES 40
#define REJOIN_MS 2000 // for a follower that is back, and lacks next to nothing

static int64_t draw(struct plan_maker *m, uint64_t min, uint64_t max)
{
    return (int64_t)plan_between(&m->random, min, max);
}

static void add(struct plan_maker *m, struct plan_event e, enum plan_kind kind, int64_t a, int64_t b)
{
    e.kind = kind;
    e.a = a;
    e.b = b;
    plan_maker_add(m, &e);
}

// Less than a broker needs for its replicas.
static int64_t low_rate(struct plan_maker *m)
{
    return WRITE_RATE * m->p->replicas / plan_brokers(m->p) * draw(m, 40, 80) / 100;
}

// ---- the scenarios; `e` has the time and a broker ----
static void narrow_link(struct plan_maker *m, struct plan_event e)
{
    int64_t rate = low_rate(m);
    add(m, e, PLAN_LINK_RATE, rate, plan_chance(&m->random, 50) ? rate : 0);
}

static void lossy_link(struct plan_maker *m, struct plan_event e)
{
    add(m, e, PLAN_LINK_LOSS, draw(m, 10, 20), 0);
}

static void slow_synced_disk(struct plan_maker *m, struct plan_event e)
{
    int64_t us = draw(m, 150000, 500000);
    m->p->flushed_topics = 1;
    add(m, e, PLAN_SLOW_DISK, us, us + (us / 4));
}

static void narrow_disk(struct plan_maker *m, struct plan_event e)
{
    add(m, e, PLAN_DISK_RATE, low_rate(m), 0);
}

static void hung_disk(struct plan_maker *m, struct plan_event e)
{
    m->p->log_dirs = (uint32_t)draw(m, 1, 2);
    m->p->appends_block |= m->p->flushed_topics == 0;
    add(m, e, PLAN_STUCK_DISK, m->p->log_dirs - 1, 0);
}

static void flapping_disk(struct plan_maker *m, struct plan_event e)
{
    m->p->appends_block = true;
    for (; e.at_ms < m->p->faults_ms; e.at_ms += e.for_ms + (uint64_t)draw(m, 4000, 15000)) {
        e.for_ms = (uint64_t)draw(m, 7000, 12000);
        add(m, e, PLAN_STUCK_DISK, 0, 0);
    }
}

// The second disks of all brokers hang, and all but one answer again.
static void shared_storage_hangs(struct plan_maker *m, struct plan_event e)
{
    int last = e.node;
    uint64_t for_ms = (uint64_t)draw(m, 45000, 60000);
    m->p->log_dirs = 2;
    for (e.node = 0; e.node < (int)plan_nodes(m->p); e.node++) {
        e.for_ms = e.node == last ? 0 : for_ms;
        if (plan_is_broker(m->p, e.node))
            add(m, e, PLAN_STUCK_DISK, 1, 0);
    }
}

static void starved_processor(struct plan_maker *m, struct plan_event e)
{
    int64_t run_us = draw(m, 3000, 20000);
    add(m, e, PLAN_SLOW_CPU, run_us, draw(m, 200000, 400000));
}

// No name resolves any more, and then the active controller dies or stands still.
static void dead_name_server(struct plan_maker *m, struct plan_event e)
{
    for (e.node = 0; e.node < (int)plan_nodes(m->p); e.node++)
        add(m, e, PLAN_NO_LOOKUPS, 0, 0);
    e.at_ms += (uint64_t)draw(m, 100, 5000);
    e.node = PLAN_NODE_ACTIVE;
    add(m, e, plan_chance(&m->random, 50) ? PLAN_CRASH : PLAN_PAUSE, 0, 0);
}

static void lasting_failure(struct plan_maker *m, struct plan_event e)
{
    static const enum plan_kind kinds[] = {PLAN_CRASH, PLAN_POWER, PLAN_CUT, PLAN_CUT_ONE_WAY};
    enum plan_kind kind = kinds[draw(m, 0, (sizeof kinds / sizeof *kinds) - 1)];
    add(m, e, kind, draw(m, 0, 1), 0);
}

// That is no fault.
static void distant_zone(struct plan_maker *m, struct plan_event e)
{
    m->p->latency_ms += 4 * PLAN_DISTANT_US / 1000;
    add(m, e, PLAN_LINK_DELAY, PLAN_DISTANT_US - 1000, PLAN_DISTANT_US);
}

// ---- mild faults ----
static void brief_stalls(struct plan_maker *m, struct plan_event e)
{
    e.for_ms = (uint64_t)draw(m, 50, PLAN_STALL_MS);
    m->p->mild_ms = REJOIN_MS;
    m->p->latency_ms += (uint32_t)e.for_ms;
    for (uint64_t every_ms = (uint64_t)draw(m, 2500, 5000); e.at_ms < m->p->faults_ms; e.at_ms += every_ms)
        add(m, e, PLAN_PAUSE, 0, 0);
}

// Of one node or of all in turn. Frequent ones of one broker may cost it its leaderships, but not its ISRs.
static void short_pauses(struct plan_maker *m, struct plan_event e)
{
    bool in_turn = plan_chance(&m->random, 50), frequent = !in_turn && plan_chance(&m->random, 50);
    m->p->keeps_leaders = !frequent;
    m->p->mild_ms = PLAN_SHORT_PAUSE_MS + REJOIN_MS;
    m->p->latency_ms += PLAN_SHORT_PAUSE_MS;
    while (e.at_ms < m->p->faults_ms) {
        e.for_ms = (uint64_t)draw(m, 300, frequent ? 600 : PLAN_SHORT_PAUSE_MS);
        add(m, e, PLAN_PAUSE, 0, 0);
        e.at_ms += (uint64_t)(frequent  ? draw(m, 4000, 8000)
                              : in_turn ? draw(m, 10000, 15000)
                                        : draw(m, 30000, 45000));
        e.node = in_turn ? (e.node + 1) % (int)plan_nodes(m->p) : e.node;
    }
}

// A second steady producer, whose topic never has much to copy.
static void add_small_topic(struct plan_maker *m)
{
    struct plan *p = m->p;
    struct plan_client *c = &p->clients[p->clients_count++];
    *c = p->clients[0];
    c->topic = SMALL_TOPIC;
    c->value_bytes = SMALL_VALUE_BYTES;
    p->topics = SMALL_TOPIC + 1;
    add(m, (struct plan_event){.at_ms = TOPICS_MS, .node = -1, .other = -1}, PLAN_TOPIC_CREATE, SMALL_TOPIC,
        PARTITIONS);
}

// It copies its backlog at the speed of its link, for long enough to be judged.
static void returning_broker(struct plan_maker *m, struct plan_event e)
{
    uint64_t away_ms = (uint64_t)draw(m, 45000, 60000);
    add_small_topic(m);
    m->p->keeps_leaders = true;
    uint64_t rate = WRITE_RATE + (plan_has_transactions(m->p) ? 3 * SIDE_RATE : SIDE_RATE);
    m->p->mild_ms = (uint32_t)(2 * away_ms * rate / (PLAN_AMPLE_RATE - rate));
    m->p->latency_ms = SHARED_LINK_MS;
    add(m, e, PLAN_LINK_RATE, PLAN_AMPLE_RATE, 0);
    e.for_ms = away_ms;
    add(m, e, plan_chance(&m->random, 50) ? PLAN_STOP : PLAN_CRASH, 0, 0);
}

// ---- two faults ----
// A demoted broker has fallen behind on a narrow link. That widens just as another broker is killed.
static void second_failure(struct plan_maker *m, struct plan_event e)
{
    int brokers = (int)plan_brokers(m->p), first = (int)plan_nodes(m->p) - brokers;
    add_small_topic(m);
    m->p->latency_ms = SHARED_LINK_MS;
    add(m, e, PLAN_LINK_RATE, low_rate(m), 0);
    e.at_ms += (uint64_t)draw(m, 45000, 60000);
    add(m, e, PLAN_LINK_RATE, PLAN_AMPLE_RATE, 0);
    e.node = first + ((e.node - first + (int)draw(m, 1, (uint64_t)brokers - 1)) % brokers);
    add(m, e, PLAN_CRASH, 0, 0);
}

static void (*const scenarios[])(struct plan_maker *m, struct plan_event e) = {
    distant_zone,     narrow_link,  flapping_disk, shared_storage_hangs, dead_name_server,
    slow_synced_disk, narrow_disk,  hung_disk,     starved_processor,    lossy_link,
    lasting_failure,  brief_stalls, short_pauses,  returning_broker,     second_failure,
};

static int draw_broker(struct plan_maker *m)
{
    return (int)draw(m, plan_nodes(m->p) - plan_brokers(m->p), plan_nodes(m->p) - 1);
}

// Commits rightly wait for a slow broker that is alone in its rack, so only another one may be.
static void add_maintenance(struct plan_maker *m, int faulty)
{
    struct plan_event e = {.node = draw_broker(m), .other = -1};
    if ((e.node == faulty) == plan_has_event(m->p, PLAN_LINK_DELAY) && plan_chance(&m->random, 50))
        m->p->lone_broker = (uint32_t)e.node + 1;
    e.at_ms = (uint64_t)draw(m, 5000, 30000);
    add(m, e, PLAN_DEMOTE, 0, 0);
    e.at_ms += (uint64_t)draw(m, 100, 60000);
    add(m, e, PLAN_DEMOTE, 1, 0);
}

// Machines in one data centre.
static void draw_cluster(struct plan *p, struct plan_random *r)
{
    p->keeps_promises = p->elr = p->has_grace = true;
    p->controllers = p->replicas = 3;
    p->min_isr = 2;
    p->combined = plan_chance(r, 60);
    p->brokers = (p->combined ? 0 : 3) + plan_chance(r, 30);
    p->dynamic = plan_chance(r, 50);
    p->flushed_topics = plan_chance(r, 30);
    p->appends_block = plan_chance(r, 50);
    p->data_loops = (uint32_t)plan_between(r, 1, 2);
    p->net_us_min = (uint32_t)plan_scaled(r, 20, 250);
    p->net_us_max = p->net_us_min * (uint32_t)plan_between(r, 1, 4);
    p->disk_us_min = (uint32_t)plan_scaled(r, 20, 500);
    p->disk_us_max = p->disk_us_min * (uint32_t)plan_between(r, 1, 4);
}

static void draw_clients(struct plan *p, struct plan_random *r)
{
    p->clients[p->clients_count++] =
        (struct plan_client){.kind = PLAN_IDEMPOTENT_PRODUCER,
                             .library = plan_chance(r, 50) ? PLAN_LIBRARY_JAVA : PLAN_LIBRARY_RDKAFKA,
                             .steady = true,
                             .pace_ms = PACE_MS,
                             .batch = 1,
                             .value_bytes = VALUE_BYTES,
                             .in_flight = 5,
                             .acks = -1};
    p->clients[p->clients_count++] =
        (struct plan_client){.kind = PLAN_CONSUMER, .pace_ms = 200, .batch = 40, .in_flight = 1, .acks = -1};
    if (!plan_chance(r, 30))
        return;
    static const enum plan_client_kind others[] = {PLAN_CONSUMER_MEMBER, PLAN_TXN_PRODUCER,
                                                   PLAN_TXN_CONSUMER};
    p->transaction_version = 2;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        p->clients[p->clients_count++] = (struct plan_client){
            .kind = others[i], .pace_ms = 100, .batch = 1, .value_bytes = 100, .in_flight = 1, .acks = -1};
}

void plan_make_slow(struct plan *p, const struct plan_filter *f)
{
    struct plan_maker m = {.p = p, .random = plan_random_make(p->seed, "slow")};
    draw_cluster(p, &m.random);
    draw_clients(p, &m.random);
    p->faults_ms = f->faults_ms ? f->faults_ms : RUN_MS;
    p->settle_ms = SETTLE_MS;
    p->calm_ms = 1500;
    p->latency_ms = LATENCY_MS;
    struct plan_event e = {.at_ms = TOPICS_MS, .node = -1, .other = -1};
    add(&m, e, PLAN_TOPIC_CREATE, 0, PARTITIONS);
    if (plan_has_group(p)) {
        add(&m, e, PLAN_TOPIC_CREATE, PLAN_GROUP_TOPIC, PLAN_GROUP_PARTITIONS);
        add(&m, e, PLAN_TOPIC_CREATE, PLAN_TXN_TOPIC, PLAN_TXN_PARTITIONS);
    }
    e.at_ms = (uint64_t)draw(&m, 8000, 15000);
    e.node = draw_broker(&m);
    scenarios[p->seed % (sizeof scenarios / sizeof *scenarios)](&m, e);
    bool may_demote = !p->mild_ms && p->topics == 1; // else an ISR must stay whole, or has none to spare
    if (may_demote && plan_chance(&m.random, 35))
        add_maintenance(&m, e.node);
    plan_put_in_order(p);
}
