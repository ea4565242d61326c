// SPDX-License-Identifier: Apache-2.0
// Faults that come together on purpose, because each alone is survived by accident.
//
// A row of the table is a short story with the kinds that it needs; a run that has these kinds tells some of
// the stories at times of its own.
#include "tests/sim/plan/plan_priv.h"

static void add(struct plan_maker *m, uint64_t at, uint64_t for_ms, enum plan_kind kind, int node, int64_t a,
                int64_t b)
{
    struct plan_event e = {.at_ms = at, .for_ms = for_ms, .kind = kind, .node = node, .other = -1};
    e.a = a;
    e.b = b;
    plan_maker_add(m, &e);
}

static uint64_t between(struct plan_maker *m, uint64_t min, uint64_t max)
{
    return plan_between(&m->random, min, max);
}

// The power of the house fails: every machine at once, and each comes back in its own time.
static void power_of_all(struct plan_maker *m, uint64_t at)
{
    uint64_t spread = plan_scaled(&m->random, 1, 4000);
    for (uint32_t i = 0; i < plan_nodes(m->p); i++) {
        uint64_t down = 200 + between(m, 0, spread);
        add(m, at, down, PLAN_POWER, (int)i, 0, 0);
    }
}

static void power_of_controllers(struct plan_maker *m, uint64_t at)
{
    uint64_t spread = plan_scaled(&m->random, 1, 2000);
    for (uint32_t i = 0; i < m->p->controllers; i++) {
        uint64_t jitter = between(m, 0, 20), down = 100 + between(m, 0, spread);
        add(m, at + jitter, down, PLAN_POWER, (int)i, 0, 0);
    }
}

static void restart_in_turn(struct plan_maker *m, uint64_t at, enum plan_kind kind)
{
    uint64_t down = plan_scaled(&m->random, 50, 3000), gap = plan_scaled(&m->random, 10, 3000);
    for (uint32_t i = 0; i < plan_nodes(m->p); i++)
        add(m, at + i * (down + gap), down, kind, (int)i, 0, 0);
}

static void rolling_restart(struct plan_maker *m, uint64_t at)
{
    restart_in_turn(m, at, PLAN_STOP);
}

static void rolling_crash(struct plan_maker *m, uint64_t at)
{
    restart_in_turn(m, at, PLAN_CRASH);
}

// The active controller is cut off, goes on as if it led, and dies before it learns better.
static void cut_then_crash(struct plan_maker *m, uint64_t at)
{
    uint64_t alone = plan_scaled(&m->random, 10, 4000), down = plan_scaled(&m->random, 50, 4000);
    int node = (int)between(m, 0, m->p->controllers - 1);
    enum plan_kind how = plan_chance(&m->random, 50) ? PLAN_CRASH : PLAN_POWER;
    add(m, at, alone + down, PLAN_CUT, node, 0, 0);
    add(m, at + alone, down, m->kinds[how] ? how : PLAN_CRASH, node, 0, 0);
}

static void cut_active_then_power(struct plan_maker *m, uint64_t at)
{
    uint64_t alone = plan_scaled(&m->random, 10, 3000), down = plan_scaled(&m->random, 50, 3000);
    add(m, at, alone, PLAN_CUT, PLAN_NODE_ACTIVE, 0, 0);
    add(m, at + alone + 5, down, PLAN_POWER, PLAN_NODE_ACTIVE, 0, 0);
}

// It sleeps past its election timeout and wakes as a leader of yesterday.
static void active_sleeps(struct plan_maker *m, uint64_t at)
{
    uint64_t nap = 500 + between(m, 0, 4000);
    add(m, at, nap, PLAN_PAUSE, PLAN_NODE_ACTIVE, 0, 0);
    add(m, at + nap + between(m, 0, 50), 300, PLAN_PAUSE, PLAN_NODE_ACTIVE, 0, 0);
}

// A start that dies again and again, each time a little further on.
static void crash_loop(struct plan_maker *m, uint64_t at)
{
    int node = plan_maker_node(m);
    bool machine = plan_chance(&m->random, 70);
    for (unsigned i = 0; i < 6; i++) {
        int64_t calls = (int64_t)plan_scaled(&m->random, 1, 40);
        add(m, at, 100, PLAN_CRASH_AT_CALL, node, calls, machine);
        at += 200 + between(m, 0, 500);
    }
}

static void calls_of_all(struct plan_maker *m, uint64_t at)
{
    for (uint32_t i = 0; i < plan_nodes(m->p); i++) {
        int64_t calls = (int64_t)plan_scaled(&m->random, 1, 200);
        uint64_t down = plan_scaled(&m->random, 50, 2000);
        add(m, at, down, PLAN_CRASH_AT_CALL, (int)i, calls, 1);
    }
}

// Slow disks at a majority, so that what is answered hangs on the others; then the power goes.
static void slow_then_power(struct plan_maker *m, uint64_t at)
{
    uint64_t slow = plan_scaled(&m->random, 200, 4000);
    for (uint32_t i = 0; i < (m->p->controllers + 1) / 2; i++) {
        int64_t us = (int64_t)plan_scaled(&m->random, 5000, 200000);
        add(m, at, slow, PLAN_SLOW_DISK, (int)i, us, 2 * us);
    }
    power_of_controllers(m, at + slow);
}

static void full_then_power(struct plan_maker *m, uint64_t at)
{
    int node = plan_maker_node(m);
    uint64_t full = plan_scaled(&m->random, 200, 4000);
    add(m, at, full + 1000, PLAN_DISK_FULL, node, (int64_t)between(m, 0, 8 * 1024 * 1024), 0);
    add(m, at + full, 500, PLAN_POWER, node, 0, 0);
}

static void moves(struct plan_maker *m, uint64_t at)
{
    for (unsigned i = 0; i < 5; i++) {
        add(m, at, 0, PLAN_LEADER_MOVE, -1, 0, 0);
        at += 20 + between(m, 0, 800);
    }
}

// A topic goes and comes back under its name while the machines that hold it die.
static void topic_again(struct plan_maker *m, uint64_t at)
{
    int64_t topic = (int64_t)between(m, 0, m->p->topics - 1), partitions = (int64_t)between(m, 1, 6);
    add(m, at, 0, PLAN_TOPIC_DELETE, -1, topic, 0);
    add(m, at + between(m, 1, 400), 0, PLAN_TOPIC_CREATE, -1, topic, partitions);
    int node = plan_maker_node(m);
    uint64_t later = between(m, 0, 600), down = plan_scaled(&m->random, 50, 2000);
    add(m, at + later, down, PLAN_CRASH, node, 0, 0);
}

// A voter goes and comes while its peers change.
static void voter_changes(struct plan_maker *m, uint64_t at)
{
    int node = (int)between(m, 0, m->p->controllers + m->p->observers - 1);
    add(m, at, 0, PLAN_VOTER_REMOVE, node, 0, 0);
    at += 50 + between(m, 0, 3000);
    add(m, at, 0, PLAN_VOTER_ADD, node, 0, 0);
    uint64_t later = between(m, 0, 300), down = plan_scaled(&m->random, 50, 2000);
    add(m, at + later, down, PLAN_CRASH, plan_chance(&m->random, 50) ? PLAN_NODE_ACTIVE : node, 0, 0);
}

static void broker_leaves(struct plan_maker *m, uint64_t at)
{
    const struct plan *p = m->p;
    uint32_t first = p->combined ? 0 : p->controllers + p->observers;
    int node = (int)between(m, first, plan_nodes(p) - 1);
    uint64_t down = plan_scaled(&m->random, 500, 5000);
    add(m, at, down, plan_chance(&m->random, 50) ? PLAN_STOP : PLAN_CRASH, node, 0, 0);
    add(m, at + between(m, 1, 400), 0, PLAN_UNREGISTER, node, 0, 0);
}

// The active controller loses its peers, not its brokers and clients: it goes on being asked while another
// one leads.
static void active_without_peers(struct plan_maker *m, uint64_t at)
{
    uint64_t alone = plan_scaled(&m->random, 500, 8000);
    for (uint32_t i = 0; i < m->p->controllers + m->p->observers; i++) {
        struct plan_event e = {.at_ms = at, .for_ms = alone, .kind = PLAN_CUT, .node = PLAN_NODE_ACTIVE};
        e.other = (int)i;
        plan_maker_add(m, &e);
    }
}

// Connections break while the disk is slow: what waits for it is asked for again.
static void resets_on_a_slow_disk(struct plan_maker *m, uint64_t at)
{
    int node = plan_maker_node(m);
    uint64_t slow = plan_scaled(&m->random, 500, 8000);
    int64_t us = (int64_t)plan_scaled(&m->random, 50000, 1000000);
    add(m, at, slow, PLAN_SLOW_DISK, node, us, 2 * us);
    for (unsigned i = 0; i < 6; i++)
        add(m, at + between(m, 0, slow), 0, PLAN_RESET, node, 0, 0);
}

static void crash_of_all(struct plan_maker *m, uint64_t at)
{
    for (uint32_t i = 0; i < plan_nodes(m->p); i++)
        add(m, at, plan_scaled(&m->random, 50, 4000), PLAN_CRASH, (int)i, 0, 0);
}

// A leader loses its followers but not its clients, so its log grows a tail that must be truncated later.
static void diverge(struct plan_maker *m, uint64_t at)
{
    for (unsigned round = 0; round < 3 && plan_is_replicated(m->p); round++) {
        int leader = plan_maker_broker(m);
        uint64_t alone = plan_scaled(&m->random, 100, 4000);
        struct plan_event cut = {.at_ms = at, .for_ms = alone + 5, .kind = PLAN_CUT, .node = leader};
        for (cut.other = 0; cut.other < (int)plan_nodes(m->p); cut.other++)
            if (cut.other != leader && plan_is_broker(m->p, cut.other))
                plan_maker_add(m, &cut);
        at += alone;
        add(m, at, plan_scaled(&m->random, 50, 3000), PLAN_CRASH, leader, 0, 0);
    }
}

// All brokers but one stop, then that one loses its unflushed records and is the first to return (KIP-966).
static void last_replica_standing(struct plan_maker *m, uint64_t at)
{
    if (!plan_is_replicated(m->p))
        return;
    int last = plan_maker_broker(m);
    for (int i = 0; i < (int)plan_nodes(m->p); i++)
        if (i != last && plan_is_broker(m->p, i))
            add(m, at + between(m, 0, 1000), 4000, PLAN_STOP, i, 0, 0);
    add(m, at + 2000, 200, PLAN_POWER, last, 0, 0);
}

static void crash_during_move(struct plan_maker *m, uint64_t at)
{
    int victim = PLAN_NODE_MOVE_SOURCE - (int)between(m, 0, 2);
    add(m, at, plan_scaled(&m->random, 50, 5000), PLAN_CRASH, victim, 0, 0);
}

// The second request may replace or cancel the move that the crash holds up.
static void interrupted_reassignment(struct plan_maker *m, uint64_t at)
{
    int64_t topic = (int64_t)between(m, 0, m->p->topics - 1), partition = (int64_t)between(m, 0, 5);
    add(m, at, 0, PLAN_REASSIGN, -1, topic, partition);
    crash_during_move(m, at);
    add(m, at + plan_scaled(&m->random, 50, 8000), 0, PLAN_REASSIGN, -1, topic, partition);
}

// The cluster shrinks by one broker and grows again, with a crash in the middle of both plans.
static void scale_down_and_up(struct plan_maker *m, uint64_t at)
{
    int node = plan_maker_broker(m);
    add(m, at, 0, PLAN_DRAIN, node, 0, 0);
    crash_during_move(m, at);
    at += between(m, 200, 8000);
    add(m, at, 0, PLAN_DRAIN, node, 1, 0);
    add(m, at, 0, PLAN_REBALANCE, -1, 0, 0);
    crash_during_move(m, at);
}

// Every replica of a partition gets a flipped bit or a bad block of its own, at the same time.
static void damage_of_all(struct plan_maker *m, uint64_t at)
{
    int64_t when = (int64_t)between(m, PLAN_DAMAGE_RUNNING, PLAN_DAMAGE_STOPPED);
    for (int i = 0; i < (int)plan_nodes(m->p); i++) {
        int64_t how = plan_chance(&m->random, 40)
                          ? PLAN_DAMAGE_FLIP
                          : (int64_t)between(m, PLAN_DAMAGE_ZEROS, PLAN_DAMAGE_UNREADABLE);
        if (plan_is_broker(m->p, i))
            add(m, at, plan_scaled(&m->random, 50, 3000), PLAN_DAMAGE, i, how, when);
    }
}

// All brokers die, and the one that needed repair returns last.
static void damaged_one_returns_last(struct plan_maker *m, uint64_t at)
{
    int last = plan_maker_broker(m);
    for (int i = 0; i < (int)plan_nodes(m->p); i++)
        if (i != last && plan_is_broker(m->p, i))
            add(m, at, plan_scaled(&m->random, 50, 2000), PLAN_CRASH, i, 0, 0);
    add(m, at, 2500, PLAN_DAMAGE, last, (int64_t)between(m, PLAN_DAMAGE_FLIP, PLAN_DAMAGE_UNREADABLE),
        PLAN_DAMAGE_KILLED);
}

struct story {
    void (*tell)(struct plan_maker *m, uint64_t at); // adds its events
    enum plan_kind needs[3];                         // kinds that the run must have
    unsigned needs_count;                            // of them
};
static const struct story stories[] = {
    {power_of_all, {PLAN_POWER}, 1},
    {power_of_controllers, {PLAN_POWER}, 1},
    {rolling_restart, {PLAN_STOP}, 1},
    {rolling_crash, {PLAN_CRASH}, 1},
    {cut_then_crash, {PLAN_CUT, PLAN_CRASH}, 2},
    {cut_active_then_power, {PLAN_CUT, PLAN_POWER}, 2},
    {active_sleeps, {PLAN_PAUSE}, 1},
    {crash_loop, {PLAN_CRASH_AT_CALL}, 1},
    {calls_of_all, {PLAN_CRASH_AT_CALL}, 1},
    {slow_then_power, {PLAN_SLOW_DISK, PLAN_POWER}, 2},
    {full_then_power, {PLAN_DISK_FULL, PLAN_POWER}, 2},
    {moves, {PLAN_LEADER_MOVE}, 1},
    {topic_again, {PLAN_TOPIC_CREATE, PLAN_TOPIC_DELETE, PLAN_CRASH}, 3},
    {voter_changes, {PLAN_VOTER_ADD, PLAN_VOTER_REMOVE, PLAN_CRASH}, 3},
    {broker_leaves, {PLAN_UNREGISTER, PLAN_CRASH, PLAN_STOP}, 3},
    {active_without_peers, {PLAN_CUT}, 1},
    {resets_on_a_slow_disk, {PLAN_SLOW_DISK, PLAN_RESET}, 2},
    {crash_of_all, {PLAN_CRASH}, 1},
    {diverge, {PLAN_CUT, PLAN_CRASH}, 2},
    {last_replica_standing, {PLAN_STOP, PLAN_POWER}, 2},
    {scale_down_and_up, {PLAN_DRAIN, PLAN_CRASH}, 2},
    {interrupted_reassignment, {PLAN_REASSIGN, PLAN_CRASH}, 2},
    {damage_of_all, {PLAN_DAMAGE}, 1},
    {damaged_one_returns_last, {PLAN_DAMAGE, PLAN_CRASH}, 2},
};

void plan_make_combined(struct plan_maker *m)
{
    for (size_t i = 0; i < sizeof stories / sizeof *stories; i++) {
        bool told = plan_chance(&m->random, 40);
        uint64_t times = plan_scaled(&m->random, 1, 4);
        for (unsigned k = 0; k < stories[i].needs_count; k++)
            told &= m->kinds[stories[i].needs[k]];
        for (uint64_t n = 0; told && n < times; n++)
            stories[i].tell(m, plan_between(&m->random, 1000, m->p->faults_ms));
    }
}
