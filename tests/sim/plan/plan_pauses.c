// SPDX-License-Identifier: Apache-2.0
// The table of promised pauses, and the plan of one scenario: default settings, one producer, one fault three
// times.
#include "tests/sim/plan/plan_pauses.h"

#include "tests/sim/plan/plan_priv.h"

#define ROUNDS 3
#define RUN_MS 900000   // a limit only: the faults end with the last round
#define SESSION_MS 9000 // broker.session.timeout.ms
#define PARTITIONS_ACKS_1 12

#define ABOUT(ms) ((ms)*3 / 2)
#define RETRY_MS 200   // the wait before one retry is up to 120 ms, and before two at least 240
#define NAMED_MS 2600  // half a second after the client has given up, on the settings of the manual
#define REJOIN_MS 1000 // of a follower after a short pause
#define HUNG_MS 5000   // for a disk that answers nothing at all

#define AT(place) (1u << PLAN_CONTROLLER_##place)
#define ELSEWHERE (AT(ON_LEADER) | AT(ON_THIRD) | AT(APART)) // than on the follower
#define ANYWHERE (ELSEWHERE | AT(ON_FOLLOWER))

// The fields of a plan_event. A list ends with node 0.
struct pause_fault {
    enum plan_kind kind;
    int node, other;
    int64_t a, b;
};
#define LEADER PLAN_NODE_LEADER
#define FOLLOWER PLAN_NODE_FOLLOWER
#define ALL (-1)

static const struct pause_fault stops[] = {
    {PLAN_STOP, LEADER, ALL, 0, 0}, {PLAN_STOP, FOLLOWER, ALL, 0, 0}, {0}};
static const struct pause_fault deaths[] = {
    {PLAN_CRASH, LEADER, ALL, 0, 0}, {PLAN_CRASH, FOLLOWER, ALL, 0, 0}, {0}};
static const struct pause_fault silent_follower[] = {
    {PLAN_PAUSE, FOLLOWER, ALL, 0, 0},       {PLAN_POWER, FOLLOWER, ALL, 1, 0},
    {PLAN_CUT, FOLLOWER, ALL, 0, 0},         {PLAN_CUT_ONE_WAY, FOLLOWER, ALL, 0, 0},
    {PLAN_CUT_ONE_WAY, FOLLOWER, ALL, 1, 0}, {0},
};
static const struct pause_fault cut_follower[] = {
    {PLAN_CUT, FOLLOWER, LEADER, 0, 0},
    {PLAN_CUT_ONE_WAY, FOLLOWER, LEADER, 0, 0},
    {PLAN_CUT_ONE_WAY, FOLLOWER, LEADER, 1, 0},
    {0},
};
static const struct pause_fault cut_leader[] = {
    {PLAN_CUT, LEADER, ALL, 1, 0},
    {PLAN_CUT_ONE_WAY, LEADER, ALL, 0, 0},
    {PLAN_CUT_ONE_WAY, LEADER, ALL, 1, 0},
    {0},
};
static const struct pause_fault silent_leader[] = {
    {PLAN_PAUSE, LEADER, ALL, 0, 0}, {PLAN_POWER, LEADER, ALL, 1, 0}, {PLAN_CUT, LEADER, ALL, 0, 0}, {0}};
static const struct pause_fault hung_disks[] = {
    {PLAN_STUCK_DISK, LEADER, ALL, 0, 0}, {PLAN_STUCK_DISK, FOLLOWER, ALL, 0, 0}, {0}};
static const struct pause_fault penalized_leader[] = {
    {PLAN_DISK_FULL, LEADER, ALL, 0, 0},
    {PLAN_CLOSE_PORT, LEADER, ALL, PLAN_PORT_OF_BROKER, 0},
    {PLAN_CLOSE_PORT, LEADER, ALL, PLAN_PORT_OF_BROKER, 1},
    {0},
};
static const struct pause_fault failed_dirs[] = {
    {PLAN_WRITE_ERROR, LEADER, ALL, 1, 1}, {PLAN_WRITE_ERROR, FOLLOWER, ALL, 1, 1}, {0}};
static const struct pause_fault failed_follower[] = {
    {PLAN_CRASH, FOLLOWER, ALL, 0, 0},
    {PLAN_PAUSE, FOLLOWER, ALL, 0, 0},
    {PLAN_CUT_ONE_WAY, FOLLOWER, ALL, 0, 0},
    {PLAN_CUT_ONE_WAY, FOLLOWER, ALL, 1, 0},
    {0},
};

static const struct pause_fault short_pauses[] = {
    {PLAN_PAUSE, LEADER, ALL, 0, 0}, {PLAN_PAUSE, FOLLOWER, ALL, 0, 0}, {0}};

const struct pause_promise pause_promises[] = {
    {"SIGTERM", "a retry", RETRY_MS, false, 0, ANYWHERE, stops},
    {"The process dies", "about 0.1 s", ABOUT(100), false, 0, ANYWHERE, deaths},
    {"A follower is silent", "about 0.3 s", ABOUT(300), false, 0, ELSEWHERE, silent_follower},
    {"A silent follower is also the active controller", "under 1 s", 999, false, 0, AT(ON_FOLLOWER),
     silent_follower},
    {"A follower is cut from the leader alone", "about 0.3 s", ABOUT(300), false, 0, ELSEWHERE, cut_follower},
    {"The active controller is cut from the leader alone", "about 1 s", ABOUT(1000), false, 0,
     AT(ON_FOLLOWER), cut_follower},
    {"The leader is cut from the other nodes but not from clients", "about 2.3 s", ABOUT(2300), false, 0,
     ANYWHERE, cut_leader},
    {"The leader is silent", "[the client's request timeout](#client-settings-for-a-silent-leader)", RETRY_MS,
     true, NAMED_MS, ANYWHERE, silent_leader},
    {"A disk hangs", "5 to 30 s; the request timeout for a request that waits for the disk", ABOUT(HUNG_MS),
     false, 0, ANYWHERE, hung_disks},
    {"The leader's disk is full, or its followers cannot reach it", "about 1 s", ABOUT(1000), false, 0,
     ANYWHERE, penalized_leader},
    {"A log directory fails", "a retry", RETRY_MS, false, 0, ANYWHERE, failed_dirs},
    {NULL,
     "If a follower fails while no controller is active, such writes pause once for "
     "`broker.session.timeout.ms`.",
     SESSION_MS + ABOUT(300), false, 0, AT(AWAY), failed_follower},
    {"A node stands still for under 2 s", "up to that long", RETRY_MS, false, 0, ANYWHERE, short_pauses},
    {0},
};

struct scenario {
    const struct pause_promise *promise;
    const struct pause_fault *fault;
    enum plan_controller_place place;
};

// The two followers are alike while the leader is hit.
static bool is_scenario(const struct scenario *s)
{
    return (s->promise->places & 1u << s->place) &&
           !(s->place == PLAN_CONTROLLER_ON_THIRD && s->fault->node == LEADER);
}

// Returns the number of scenarios, and sets `out` to the one of this number if there is one.
static unsigned find_scenario(unsigned number, struct scenario *out)
{
    unsigned count = 0;
    struct scenario s;
    for (s.promise = pause_promises; s.promise->pause; s.promise++)
        for (s.fault = s.promise->faults; s.fault->node != 0; s.fault++)
            for (s.place = 0; s.place <= PLAN_CONTROLLER_AWAY; s.place++)
                if (is_scenario(&s) && count++ == number)
                    *out = s;
    return count;
}

unsigned plan_pause_scenarios(void)
{
    struct scenario first;
    return find_scenario(0, &first);
}

// Machines in one data centre.
static void draw_cluster(struct plan *p, struct plan_random *r, const struct scenario *s)
{
    bool away = s->place == PLAN_CONTROLLER_AWAY;
    p->controller_place = s->place;
    p->combined = s->place < PLAN_CONTROLLER_APART;
    p->controllers = away ? 1 : 3;
    p->brokers = p->combined ? 0 : 3;
    p->dynamic = plan_chance(r, 50);
    p->replicas = 3;
    p->min_isr = (uint32_t)plan_between(r, 1, 2);
    p->elr = p->has_grace = true;
    p->log_dirs = s->fault->kind == PLAN_WRITE_ERROR ? 2 : 1;
    p->flushed_topics = s->fault->kind == PLAN_STUCK_DISK; // other writes do not wait for a simulated disk
    p->data_loops = (uint32_t)plan_between(r, 1, 2);
    p->net_us_min = (uint32_t)plan_scaled(r, 20, 250);
    p->net_us_max = p->net_us_min * (uint32_t)plan_between(r, 1, 4);
    p->disk_us_min = (uint32_t)plan_scaled(r, 20, 500);
    p->disk_us_max = p->disk_us_min * (uint32_t)plan_between(r, 1, 4);
    p->faults_ms = RUN_MS;
    p->calm_ms = 200;
    p->leader_returns = plan_chance(r, 50);
}

// With acks=1 it writes to one partition after the other, so that their pauses would add up.
static void draw_producer(struct plan *p, struct plan_random *r, bool acks_1)
{
    p->clients[p->clients_count++] =
        (struct plan_client){.kind = acks_1 ? PLAN_PRODUCER : PLAN_IDEMPOTENT_PRODUCER,
                             .library = plan_chance(r, 50) ? PLAN_LIBRARY_JAVA : PLAN_LIBRARY_RDKAFKA,
                             .pace_ms = (uint32_t)plan_between(r, 10, 20),
                             .batch = 1,
                             .value_bytes = 100,
                             .in_flight = acks_1 ? 1 : 5,
                             .acks = acks_1 ? 1 : -1};
}

// Returns its length, which is the longest one in every third plan.
static uint64_t draw_short_pause(struct plan *p, struct plan_random *r)
{
    uint32_t ms =
        plan_chance(r, 33) ? PLAN_SHORT_PAUSE_MS : (uint32_t)plan_between(r, 50, PLAN_SHORT_PAUSE_MS);
    p->pause_ms += ms;
    p->mild_ms = ms + REJOIN_MS;
    p->keeps_leaders = true;
    return ms;
}

const struct pause_promise *plan_make_pauses(struct plan *p)
{
    struct scenario s;
    (void)find_scenario((unsigned)(p->seed % plan_pause_scenarios()), &s);
    struct plan_maker m = {.p = p, .random = plan_random_make(p->seed, "pauses")};
    bool away = s.place == PLAN_CONTROLLER_AWAY;
    draw_cluster(p, &m.random, &s);
    draw_producer(p, &m.random, away);
    p->pause_ms =
        s.promise->pause_ms + (s.promise->timeout ? plan_request_timeout_ms(p->clients[0].library) : 0);
    p->named_ms = s.promise->named_ms;
    uint64_t short_ms = s.promise->faults == short_pauses ? draw_short_pause(p, &m.random) : 0;
    plan_maker_add(
        &m, &(struct plan_event){
                .kind = PLAN_TOPIC_CREATE, .node = -1, .other = -1, .b = away ? PARTITIONS_ACKS_1 : 1});
    for (uint64_t round = 1; round <= ROUNDS; round++) {
        // It outlasts the bound, and now and then a broker's session.
        uint64_t for_ms = p->pause_ms + plan_scaled(&m.random, 500, 2000);
        for_ms += plan_chance(&m.random, 5) ? SESSION_MS : 0;
        for_ms = short_ms ? short_ms : for_ms;
        if (away)
            plan_maker_add(&m,
                           &(struct plan_event){
                               .at_ms = round, .for_ms = for_ms, .kind = PLAN_CRASH, .node = 0, .other = -1});
        plan_maker_add(&m, &(struct plan_event){.at_ms = round,
                                                .for_ms = for_ms,
                                                .kind = s.fault->kind,
                                                .node = s.fault->node,
                                                .other = s.fault->other,
                                                .a = s.fault->a,
                                                .b = s.fault->b});
    }
    plan_put_in_order(p);
    return s.promise;
}
