// SPDX-License-Identifier: Apache-2.0
// Draws the events of a plan: a random subset of the kinds, each with a rate, a shape and targets of its own.
//
// Runs that have everything at once are all alike; a run with three kinds of faults of which one comes in
// bursts finds what the others hide ("swarm testing", Groce et al. 2012).
#include "tests/sim/plan/plan_priv.h"

#include <stdlib.h>

#define EVENTS_OF_KIND_MAX 60  // of one kind in a plan
#define STORE_FAULT_PERCENT 60 // of tiered plans have each fault of the store

// ---- adding ---------------------------------------------------------------------------------------------
void plan_maker_add(struct plan_maker *m, const struct plan_event *e)
{
    struct plan *p = m->p;
    if (p->events_count == PLAN_EVENTS_MAX || e->at_ms >= p->faults_ms)
        return;
    if (p->events_count == m->capacity) {
        m->capacity = m->capacity ? 2 * m->capacity : 64;
        p->events = realloc(p->events, m->capacity * sizeof *p->events);
        MUST(p->events != NULL);
    }
    p->events[p->events_count++] = *e;
}

int plan_maker_node(struct plan_maker *m)
{
    return (int)plan_between(&m->random, 0, plan_nodes(m->p) - 1);
}

static int draw_controller(struct plan_maker *m)
{
    return (int)plan_between(&m->random, 0, m->p->controllers + m->p->observers - 1);
}

int plan_maker_broker(struct plan_maker *m)
{
    const struct plan *p = m->p;
    uint32_t first = p->combined ? 0 : p->controllers + p->observers;
    return (int)plan_between(&m->random, first, plan_nodes(p) - 1);
}

// ---- targets --------------------------------------------------------------------------------------------
#define CLONES_OF_CONTROLLERS_EVERY 3 // seeds

enum target { TARGET_ANY, TARGET_ONE, TARGET_CONTROLLERS, TARGET_BROKERS, TARGET_ACTIVE, TARGET_IN_TURN };

struct stream {
    enum plan_kind kind; // of its events
    enum target target;  // whom they hit
    int victim;          // TARGET_ONE; TARGET_IN_TURN: the next one
    uint64_t for_ms;     // typical duration
};

static bool needs_node_known(enum plan_kind k) // the active one cannot be meant
{
    return k == PLAN_WIPE || k == PLAN_RESTORE_OLD || k == PLAN_READ_ROT || k == PLAN_UNREGISTER ||
           k == PLAN_VOTER_ADD || k == PLAN_VOTER_REMOVE;
}

static int draw_target(struct plan_maker *m, struct stream *s)
{
    if (s->kind == PLAN_CLONE && !m->p->combined && m->p->seed % CLONES_OF_CONTROLLERS_EVERY == 0)
        return draw_controller(m);
    if (s->kind == PLAN_UNREGISTER || s->kind == PLAN_DAMAGE || s->kind == PLAN_CLONE ||
        plan_kind_is_of_store(s->kind))
        return plan_maker_broker(m);
    if (s->kind == PLAN_RECOVER)
        return (int)plan_between(&m->random, 0, m->p->controllers - 1);
    if (s->kind == PLAN_VOTER_ADD || s->kind == PLAN_VOTER_REMOVE || s->kind == PLAN_VOTER_DAMAGE)
        return draw_controller(m);
    switch (s->target) {
    case TARGET_ONE:
        return s->victim;
    case TARGET_CONTROLLERS:
        return draw_controller(m);
    case TARGET_BROKERS:
        return plan_maker_broker(m);
    case TARGET_ACTIVE:
        return needs_node_known(s->kind) ? draw_controller(m) : PLAN_NODE_ACTIVE;
    case TARGET_IN_TURN:
        s->victim = (s->victim + 1) % (int)plan_nodes(m->p);
        return s->victim;
    default:
        return plan_maker_node(m);
    }
}

// ---- what an event says ---------------------------------------------------------------------------------
static int64_t signed_of(struct plan_random *r, uint64_t n)
{
    return plan_chance(r, 50) ? (int64_t)n : -(int64_t)n;
}

static bool may_lose_power(const struct plan_maker *m)
{
    return m->kinds[PLAN_POWER] || m->kinds[PLAN_CRASH_AT_CALL] || m->kinds[PLAN_RECOVER] ||
           m->p->blackouts || m->p->mirror;
}

static void draw_numbers(struct plan_maker *m, struct plan_event *e)
{
    struct plan_random *r = &m->random;
    const struct plan *p = m->p;
    switch (e->kind) {
    case PLAN_POWER:
        e->a = plan_chance(r, 60);
        break;
    case PLAN_CRASH_AT_CALL:
        e->a = (int64_t)plan_scaled(r, 1, 400);
        e->b = plan_chance(r, 60);
        break;
    case PLAN_CUT:
    case PLAN_CUT_ONE_WAY:
    case PLAN_RESET:
    case PLAN_LINK_DELAY:
        e->other = plan_chance(r, 50) ? -1 : plan_maker_node(m);
        if (e->other == e->node)
            e->other = -1;
        e->a = e->kind == PLAN_LINK_DELAY ? (int64_t)plan_scaled(r, 100, 100000) : 0;
        e->b = e->kind == PLAN_LINK_DELAY ? e->a * (int64_t)plan_between(r, 1, 8) : 0;
        break;
    case PLAN_CLOSE_PORT:
        e->a = (int64_t)plan_between(r, 0, PLAN_PORT_OF_BROKER | PLAN_PORT_OUTBOUND);
        e->b = plan_chance(r, 50);
        break;
    case PLAN_SLOW_DISK:
        e->a = (int64_t)plan_scaled(r, 1000, 200000);
        e->b = e->a * (int64_t)plan_between(r, 1, 4);
        break;
    case PLAN_WRITE_ERROR:
        e->a = (int64_t)plan_scaled(r, 1, 100);
        e->b = plan_chance(r, 30);
        break;
    case PLAN_SYNC_ERROR:
        e->a = (int64_t)plan_scaled(r, 1, 100);
        e->b = plan_chance(r, 30);
        if (plan_chance(r, 40)) // there are fewer of them
            e->b += 2 * (int64_t)plan_between(r, 1, 2);
        break;
    case PLAN_DISK_FULL: {
        static const uint32_t kib[] = {0, 1, 64, 1024, 5 * 1024, 7 * 1024, 9 * 1024};
        e->a = 1024 * (int64_t)kib[plan_between(r, 0, sizeof kib / sizeof *kib - 1)];
        break;
    }
    case PLAN_FEW_FILES:
        e->a = (int64_t)plan_between(r, 0, 6);
        break;
    case PLAN_READ_ROT:
        e->a = (int64_t)plan_scaled(r, 1, 200);
        e->b = plan_chance(r, 50);
        break;
    case PLAN_RESTORE_OLD:
        e->a = (int64_t)plan_scaled(r, 100, 10000);
        e->b = plan_chance(r, 30) && !plan_is_replicated(p) ? 1 + (e->a % 4 == 0) : 0;
        break;
    case PLAN_DAMAGE:
        e->a = plan_chance(r, 15) ? PLAN_DAMAGE_FLIP
                                  : (int64_t)plan_between(r, PLAN_DAMAGE_FLIP, PLAN_DAMAGE_UNREADABLE);
        e->b = (int64_t)plan_between(
            r, plan_damage_is_in_place(e->a) ? PLAN_DAMAGE_RUNNING : PLAN_DAMAGE_KILLED, PLAN_DAMAGE_STOPPED);
        break;
    case PLAN_VOTER_DAMAGE:
        e->a = (int64_t)plan_between(r, PLAN_DAMAGE_FLIP, PLAN_DAMAGE_DELETE);
        e->b = plan_chance(r, 30);
        break;
    case PLAN_RECOVER:
        e->a = plan_chance(r, 50);
        e->b = plan_chance(r, 70);
        break;
    case PLAN_COPY:
        e->a = (int64_t)plan_between(r, PLAN_COPY_OLDER, PLAN_COPY_KAFKA);
        e->b = (int64_t)plan_between(r, 0, PLAN_COPY_AFTER_KILL | PLAN_COPY_INTO_NEW_TOPIC);
        if (!may_lose_power(m) && plan_chance(r, 70))
            e->b |= PLAN_COPY_UNDECLARED;
        if (p->tiered) // what a topic has uploaded wins over any copy
            e->b |= PLAN_COPY_INTO_NEW_TOPIC;
        break;
    case PLAN_STORE_ERROR:
    case PLAN_STORE_UNMOUNTED:
    case PLAN_STORE_LOSS:
    case PLAN_STORE_LATE:
        e->a = plan_chance(r, 40) ? 100 : (int64_t)plan_between(r, 5, 60);
        e->b = plan_chance(r, 50);
        break;
    case PLAN_STORE_SLOW:
        e->a = (int64_t)plan_scaled(r, 10, 2000);
        e->b = plan_chance(r, 50);
        break;
    case PLAN_CLOCK_WRONG:
        e->a = (int64_t)plan_between(r, 8, 400);
        break;
    case PLAN_CLOCK_JUMP:
        e->a = signed_of(r, plan_scaled(r, 10, 600000));
        break;
    case PLAN_CLOCK_DRIFT:
        e->a = signed_of(r, plan_scaled(r, 10, 200000));
        break;
    case PLAN_TOPIC_CREATE:
        e->a = (int64_t)plan_between(r, 0, p->topics - 1);
        e->b = (int64_t)plan_scaled(r, 1, 6);
        break;
    case PLAN_TOPIC_DELETE:
        e->a = (int64_t)plan_between(r, 0, p->topics - 1);
        break;
    case PLAN_PARTITIONS_ADD:
        e->a = (int64_t)plan_between(r, 0, p->topics - 1);
        e->b = (int64_t)plan_between(r, 2, 10);
        break;
    case PLAN_CONFIG_SET:
    case PLAN_CONFIG_DELETE:
        e->a = plan_chance(r, 25) ? -1 : (int64_t)plan_between(r, 0, p->topics - 1);
        e->b = (int64_t)plan_between(r, 0, 7);
        e->node = e->a < 0 ? plan_maker_broker(m) : -1;
        break;
    case PLAN_RECORDS_DELETE:
    case PLAN_REASSIGN:
        e->a = (int64_t)plan_between(r, 0, p->topics - 1);
        e->b = (int64_t)plan_between(r, 0, 5);
        break;
    case PLAN_LOG_DIR_MOVE:
        e->a = (int64_t)plan_between(r, 0, p->topics - 1);
        e->b = (int64_t)plan_between(r, 0, 5);
        e->node = plan_maker_broker(m);
        break;
    case PLAN_DRAIN:
        e->a = plan_chance(r, 40);
        e->node = plan_maker_broker(m);
        break;
    case PLAN_REBALANCE:
        e->a = plan_chance(r, 20);
        break;
    case PLAN_UNREGISTER:
        e->a = plan_chance(r, 60);
        break;
    default:
        break;
    }
}

// How long it lasts; 0 for what happens at once.
static uint64_t draw_for(struct plan_maker *m, enum plan_kind k, uint64_t typical)
{
    bool at_once = k == PLAN_RESET || k == PLAN_CLONE || k == PLAN_CLOCK_JUMP || k == PLAN_RECOVER ||
                   k == PLAN_COPY || !plan_kind_is_fault(k);
    if (at_once)
        return 0;
    uint64_t n = plan_scaled(&m->random, (typical + 3) / 4, typical * 2);
    bool to_the_end = plan_chance(&m->random, 4);
    return to_the_end && k != PLAN_READ_ROT ? 0 : n;
}

static bool has_node(enum plan_kind k)
{
    return (plan_kind_is_fault(k) && k != PLAN_COPY) || k == PLAN_UNREGISTER || k == PLAN_VOTER_ADD ||
           k == PLAN_VOTER_REMOVE;
}

static void add_one(struct plan_maker *m, struct stream *s, uint64_t at)
{
    struct plan_event e = {.at_ms = at, .kind = s->kind, .node = -1, .other = -1};
    if (has_node(s->kind))
        e.node = draw_target(m, s);
    e.for_ms = draw_for(m, s->kind, s->for_ms);
    draw_numbers(m, &e);
    plan_maker_add(m, &e);
}

// ---- one kind over the run ------------------------------------------------------------------------------
static void add_kind(struct plan_maker *m, enum plan_kind kind)
{
    struct plan_random *r = &m->random;
    struct stream s = {.kind = kind};
    s.target = (enum target)plan_between(r, TARGET_ANY, TARGET_IN_TURN);
    s.victim = plan_maker_node(m);
    s.for_ms = plan_scaled(r, 20, 12000);
    bool slow = kind == PLAN_WIPE || kind == PLAN_RESTORE_OLD || kind == PLAN_READ_ROT ||
                kind == PLAN_RECOVER || kind == PLAN_VOTER_DAMAGE;
    uint64_t shortest = slow ? 8000 : plan_kind_is_fault(kind) ? 800 : 1500;
    uint64_t gap = plan_scaled(r, shortest, shortest > m->p->faults_ms / 2 ? shortest : m->p->faults_ms / 2);
    bool bursts = plan_chance(r, 25) && !slow;
    uint64_t begin = plan_chance(r, 20) ? 0 : 2000; // most runs begin in peace
    uint64_t at = begin + plan_between(r, 0, gap);
    for (unsigned count = 0; at < m->p->faults_ms && count < EVENTS_OF_KIND_MAX; count++) {
        add_one(m, &s, at);
        if (bursts && !plan_chance(r, 20))
            at += plan_scaled(r, 1, 200);
        else
            at += plan_between(r, gap / 2, 2 * gap);
    }
}

// ---- the subset -----------------------------------------------------------------------------------------
// Whether repair.c has to follow it up, with knowledge that no operator has.
static bool needs_repair(enum plan_kind k)
{
    return k == PLAN_WIPE || k == PLAN_RESTORE_OLD || k == PLAN_VOTER_DAMAGE || k == PLAN_DAMAGE ||
           k == PLAN_CLONE || k == PLAN_UNREGISTER || k == PLAN_VOTER_ADD || k == PLAN_VOTER_REMOVE;
}

static bool makes_sense(const struct plan *p, enum plan_kind k)
{
    if (p->proves && k != PLAN_RECORDS_DELETE && k != PLAN_CONFIG_SET && k != PLAN_CONFIG_DELETE &&
        k != PLAN_CRASH && k != PLAN_STOP && k != PLAN_LOG_DIR_MOVE && k != PLAN_LEADER_MOVE)
        return false;
    if (p->blackouts && (k == PLAN_WIPE || k == PLAN_RESTORE_OLD || k == PLAN_READ_ROT || k == PLAN_CLONE ||
                         k == PLAN_UNREGISTER))
        return false;
    if (p->mistakes && (needs_repair(k) || k == PLAN_STOP)) // plan_mistakes.c adds its own
        return false;
    // plan_growth.c decides which brokers there are. Nothing protects a single replica from its clock.
    if (p->grows && (k == PLAN_DRAIN || k == PLAN_UNREGISTER || k == PLAN_CLONE || k == PLAN_CLOCK_WRONG))
        return false;
    switch (k) {
    case PLAN_VOTER_ADD:
    case PLAN_VOTER_REMOVE:
        return p->dynamic && p->controllers + p->observers > 1;
    case PLAN_CLONE:
        return p->brokers > 0 && !p->tiered && !p->mirror;
    case PLAN_COPY: // its client needs a place on its site
        return p->mirror || p->clients_count < PLAN_CLIENTS_MAX;
    case PLAN_MISTAKE:
    case PLAN_DEMOTE:
    case PLAN_JOIN:
    case PLAN_LEAVE:
    case PLAN_SITE_LINK: // plan_mistakes.c, plan_slow.c, plan_growth.c and plan_mirror.c draw these
    case PLAN_MIRROR:
        return false;
    case PLAN_LEADER_MOVE:
        return p->controllers > 1;
    case PLAN_VOTER_DAMAGE:
        return p->controllers >= 3;
    case PLAN_TOPIC_CREATE:
    case PLAN_TOPIC_DELETE:
    case PLAN_PARTITIONS_ADD:
    case PLAN_RECORDS_DELETE:
        return p->topics > 0;
    case PLAN_LOG_DIR_MOVE:
        return plan_is_replicated(p) && p->log_dirs > 1;
    case PLAN_DRAIN:
        return plan_is_replicated(p) && plan_brokers(p) > p->replicas;
    case PLAN_DAMAGE:
    case PLAN_CLOCK_WRONG:
    case PLAN_REBALANCE:
    case PLAN_ELECT:
    case PLAN_REASSIGN:
        return plan_is_replicated(p);
    case PLAN_READ_ROT: // no checksum covers a batch's offset and epoch, so followers and uploads would copy
                        // it
        return !plan_is_replicated(p) && !p->tiered;
    default:
        return !plan_kind_is_of_capacity(k) && (p->tiered || !plan_kind_is_of_store(k));
    }
}

// plan_limits.c would remove the feature's events from a plan that has these faults too.
static void add_faults_of_features(struct plan_maker *m, plan_features features)
{
    bool recovers = plan_features_have(features, PLAN_RECOVERS) && makes_sense(m->p, PLAN_RECOVER);
    bool copies = plan_features_have(features, PLAN_COPIES) && makes_sense(m->p, PLAN_COPY);
    if (recovers || copies)
        m->kinds[PLAN_WIPE] = m->kinds[PLAN_RESTORE_OLD] = m->kinds[PLAN_READ_ROT] = false;
    if (recovers)
        m->kinds[PLAN_VOTER_DAMAGE] = false;
    if (copies)
        m->kinds[PLAN_DAMAGE] = false;
    m->kinds[PLAN_RECOVER] |= recovers;
    m->kinds[PLAN_COPY] |= copies;
}

static void draw_subset(struct plan_maker *m, const struct plan_filter *f)
{
    static const uint8_t shares[] = {15, 30, 50, 75};
    uint32_t share = shares[plan_between(&m->random, 0, 3)];
    uint32_t operations = shares[plan_between(&m->random, 0, 3)];
    if (m->p->mistakes) // among many faults, some problem is always listed
        share = shares[0];
    if (m->p->blackouts) // the cluster must be up now and then, to have something to lose
        share = shares[m->p->seed % 2];
    bool operator_named = false;
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        operator_named |= f->only && f->kinds[k] && !plan_kind_is_fault((enum plan_kind)k);
    for (int k = 0; k < PLAN_KINDS_COUNT; k++) {
        bool fault = plan_kind_is_fault((enum plan_kind)k);
        struct plan_random own = plan_random_make(m->p->seed + 1, plan_kind_word((enum plan_kind)k));
        bool of_store = plan_kind_is_of_store((enum plan_kind)k);
        // The fixed seeds keep their other faults.
        bool apart = k == PLAN_DAMAGE || k == PLAN_VOTER_DAMAGE || k == PLAN_CLONE || k == PLAN_CLOSE_PORT ||
                     k == PLAN_CLOCK_WRONG || of_store;
        uint32_t percent = of_store ? STORE_FAULT_PERCENT : fault ? share : operations;
        bool drawn = (k < PLAN_RECOVER || !fault) && plan_chance(apart ? &own : &m->random, percent);
        bool named = f->only && (fault || operator_named);
        m->kinds[k] = (named ? f->kinds[k] : drawn) && makes_sense(m->p, (enum plan_kind)k);
    }
    add_faults_of_features(m, f->features);
    // A power failure takes the notes that give a copy away, so it must be declared in such a plan.
    if (m->kinds[PLAN_COPY] && m->p->seed % 2 == 0)
        m->kinds[PLAN_POWER] = m->kinds[PLAN_CRASH_AT_CALL] = false;
}

static int by_time(const void *a, const void *b)
{
    const struct plan_event *x = a, *y = b;
    if (x->at_ms != y->at_ms)
        return x->at_ms < y->at_ms ? -1 : 1;
    return x->id < y->id ? -1 : x->id > y->id;
}

void plan_put_in_order(struct plan *p)
{
    for (size_t i = 0; i < p->events_count; i++)
        p->events[i].id = (unsigned)i + 1;
    if (p->events_count > 1)
        qsort(p->events, p->events_count, sizeof *p->events, by_time);
    ssize_t bad;
    while (p->mode == PLAN_SURVIVE && plan_limits_broken(p, &bad) != NULL && bad >= 0)
        plan_remove_event(p, (size_t)bad);
    for (size_t i = 0; i < p->events_count; i++)
        p->events[i].id = (unsigned)i + 1;
}

static void create_at_start(struct plan_maker *m, int64_t topic, int64_t partitions)
{
    plan_maker_add(m, &(struct plan_event){
                          .kind = PLAN_TOPIC_CREATE, .node = -1, .other = -1, .a = topic, .b = partitions});
}

static void move_transactional_topic(struct plan_maker *m)
{
    for (size_t i = 0; i < m->p->events_count; i++) {
        struct plan_event *e = &m->p->events[i];
        if ((e->kind == PLAN_REASSIGN || e->kind == PLAN_LOG_DIR_MOVE) && plan_chance(&m->random, 30))
            e->a = PLAN_TXN_TOPIC;
    }
}

void plan_make_events(struct plan *p, const struct plan_filter *f)
{
    struct plan_maker m = {.p = p, .random = plan_random_make(p->seed, "subset")};
    draw_subset(&m, f);
    m.random = plan_random_make(p->seed, "topics");
    for (uint32_t i = 0; i < p->topics; i++) { // each topic is there from the beginning
        struct plan_event e = {.kind = PLAN_TOPIC_CREATE, .node = -1, .other = -1, .a = i};
        e.at_ms = plan_between(&m.random, 0, 1500);
        e.b = (int64_t)plan_scaled(&m.random, 1, 6);
        plan_maker_add(&m, &e);
    }
    if (plan_has_group(p))
        create_at_start(&m, PLAN_GROUP_TOPIC, PLAN_GROUP_PARTITIONS);
    if (plan_has_transactions(p))
        create_at_start(&m, PLAN_TXN_TOPIC, PLAN_TXN_PARTITIONS);
    for (int k = 0; k < PLAN_KINDS_COUNT; k++) {
        m.random = plan_random_make(p->seed, plan_kind_word((enum plan_kind)k));
        if (m.kinds[k])
            add_kind(&m, (enum plan_kind)k);
    }
    m.random = plan_random_make(p->seed, "combined");
    if (p->mistakes)
        plan_make_mistakes(&m);
    else
        plan_make_combined(&m);
    m.random = plan_random_make(p->seed, "synced");
    if (p->blackouts)
        plan_make_blackouts(&m, f);
    if (plan_has_transactions(p))
        move_transactional_topic(&m);
    m.random = plan_random_make(p->seed, "growth");
    if (p->grows)
        plan_make_growth(&m);
    plan_put_in_order(p);
}
