// SPDX-License-Identifier: Apache-2.0
// Random runs of the quorum: crashes, lost unsynced data, cuts, slow disks, transfers, membership changes, by
// seed.
//
// Usage: test_raft random [MODE [FIRST [COUNT]]]
//   MODE: static3 dynamic3 static5 members heavy disks sole storm power wild rough grow wild5 strangers
//   returns late alone turns upgrade kafka all
// A failing seed prints itself and the check that failed; run it again with KRAFT_TEST_LOUD=1.
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>
#include <cmocka.h>

#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/raft/kafka_files.h"
#include "tests/unit/raft/late.h"
#include "tests/unit/raft/returns.h"
#include "tests/unit/raft/strangers.h"
#include "tests/unit/raft/turns.h"
#include "tests/unit/test_group.h"

#define SEED_SECONDS_MAX 60 // of the processor: a run that does not end is a finding, too

struct mode {
    const char *name;
    unsigned voters, servers;
    bool dynamic;
    unsigned change_weight; // of membership changes among the faults
    bool bad_disks;         // writes fail, disks fill up
    bool snapshots;         // as many as can be, few entries behind them
    bool power;             // most crashes are of machines, and of many at once
    bool wild;              // every fault of network, clocks, processes and disks that the world has
    bool strangers;         // somebody who is no member talks to them; odd seeds have a dynamic quorum
    bool returns;           // members leave and come back, one at a time; odd seeds as above
    bool late;              // messages and members come late; in the end commits of a quiet quorum are timed
    bool alone;             // the only voter loses what a member without a vote has kept
    bool turns;             // leaders change while a member fetches a snapshot; odd seeds as above
    bool upgrade; // a static quorum becomes dynamic amid the faults, and then changes its voters; with odd
                  // seeds members also stay with Kafka
    bool kafka;   // members come back from a stay with Kafka; odd seeds have a dynamic quorum
};
static const struct mode modes[] = {
    {.name = "static3", .voters = 3, .servers = 3},
    {.name = "dynamic3", .voters = 3, .servers = 3, .dynamic = true},
    {.name = "static5", .voters = 5, .servers = 5},
    {.name = "members", .voters = 3, .servers = 5, .dynamic = true, .change_weight = 4},
    {.name = "heavy", .voters = 3, .servers = 5, .dynamic = true, .change_weight = 40},
    {.name = "disks", .voters = 3, .servers = 4, .dynamic = true, .change_weight = 2, .bad_disks = true},
    {.name = "sole", .voters = 1, .servers = 3, .dynamic = true, .change_weight = 20, .power = true},
    {.name = "storm", .voters = 3, .servers = 4, .dynamic = true, .change_weight = 20, .snapshots = true},
    {.name = "power", .voters = 3, .servers = 3, .dynamic = true, .snapshots = true, .power = true},
    {.name = "wild",
     .voters = 3,
     .servers = 4,
     .dynamic = true,
     .change_weight = 4,
     .snapshots = true,
     .wild = true},
    {.name = "rough", .voters = 3, .servers = 3, .snapshots = true, .bad_disks = true, .wild = true},
    {.name = "grow", .voters = 1, .servers = 2, .dynamic = true, .change_weight = 40, .wild = true},
    {.name = "wild5", .voters = 5, .servers = 5, .power = true, .wild = true},
    {.name = "strangers", .voters = 3, .servers = 3, .snapshots = true, .strangers = true},
    {.name = "returns", .voters = 3, .servers = 3, .returns = true},
    {.name = "late",
     .voters = 3,
     .servers = 4,
     .dynamic = true,
     .change_weight = 12,
     .snapshots = true,
     .late = true},
    {.name = "alone", .voters = 1, .servers = 2, .dynamic = true, .alone = true},
    {.name = "turns", .voters = 3, .servers = 3, .snapshots = true, .turns = true},
    {.name = "upgrade", .voters = 3, .servers = 4, .change_weight = 20, .wild = true, .upgrade = true},
    {.name = "kafka", .voters = 3, .servers = 3, .wild = true, .kafka = true},
};
static const char *chosen = "all";
static uint64_t first_seed = 1;
static uint64_t seed_count = 6;

struct run {
    struct cluster *c;
    const struct mode *m;
    unsigned voters_wanted[CLUSTER_MAX]; // members mode: who should be asked for
};

static unsigned up_count(const struct cluster *c)
{
    unsigned n = 0;
    for (unsigned i = 0; i < c->count; i++)
        n += world_host_node(c->servers[i].host) != NULL;
    return n;
}

static void noop_inside(void *data)
{
    (void)quorum_propose_noop(data);
}

static void transfer_inside(void *data)
{
    (void)quorum_transfer_leadership(data, -1);
}

static void bad_disk(struct cluster *c, unsigned i)
{
    static const enum vfs_call kinds[] = {VFS_CALL_WRITE, VFS_CALL_SYNC, VFS_CALL_SYNC_DIR, VFS_CALL_RENAME,
                                          VFS_CALL_CREATE};
    struct vfs_faulty *disk = world_host_disk(c->servers[i].host);
    uint64_t what = world_between(c->w, 0, 9);
    enum vfs_call kind = kinds[world_between(c->w, 0, 4)];
    uint64_t n = world_between(c->w, 1, 20);
    if (what < 4)
        vfs_faulty_fail(disk, kind, n, ERR_IO, true, true);
    else if (what < 7)
        vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + world_between(c->w, 0, 200000));
    else
        vfs_faulty_set_capacity(disk, 0);
}

static void restart(struct cluster *c, unsigned i)
{
    struct vfs_faulty *disk = world_host_disk(c->servers[i].host);
    vfs_faulty_heal(disk);
    vfs_faulty_set_capacity(disk, 0);
    cluster_start(c, i);
    if (c->servers[i].create_err)
        cluster_fail("starts-again", "server %u does not start: %s", i, c->servers[i].why.text);
}

static void power_cut(struct cluster *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (world_host_node(c->servers[i].host) && world_between(c->w, 0, 3) != 0)
            cluster_crash(c, i, true);
    }
}

static void wild_fault(struct cluster *c, struct world_host *a, struct world_host *b)
{
    struct world *w = c->w;
    uint64_t n = world_between(w, 1, 80), us = world_between(w, 1000, 400000);
    switch (world_between(w, 0, 11)) {
    case 0:
    case 1:
    case 2: // in the midst of what the node does to its disk
        if (world_host_node(a))
            world_crash_at_call(a, n, us % 2 == 0);
        break;
    case 3:
        world_cut_one_way(w, a, b, true);
        break;
    case 4:
        world_reset_links(w, a, us % 2 ? b : NULL);
        break;
    case 5:
        world_set_link_us(w, a, b, 0, (uint32_t)us);
        break;
    case 6:
        world_set_link_loss(w, a, b, (uint32_t)us);
        break;
    case 7:
        if (world_host_node(a))
            world_pause(a);
        break;
    case 8:
        world_disk_stick(a, true);
        break;
    case 9:
        world_clock_jump(a, (int64_t)us * (us % 2 ? 1 : -1));
        break;
    case 10:
        world_clock_drift(a, (int32_t)(us % 200000) - 100000);
        break;
    default: // a part of the links heals
        world_heal_links(w);
        break;
    }
}

static void fault(struct run *r)
{
    struct cluster *c = r->c;
    struct world *w = c->w;
    unsigned i = (unsigned)world_between(w, 0, c->count - 1), k = (unsigned)world_between(w, 0, c->count - 1);
    uint64_t what = world_between(w, 0, 59 + r->m->change_weight);
    bool up = world_host_node(c->servers[i].host) != NULL;
    if (r->m->bad_disks && world_between(w, 0, 3) == 0)
        bad_disk(c, k);
    if ((r->m->power || r->m->wild) && up_count(c) * 2 <= c->count && world_between(w, 0, 1) == 0) {
        for (unsigned s = 0; s < c->count; s++) { // nothing is learned from a cluster that is down
            if (!world_host_node(c->servers[s].host))
                restart(c, s);
        }
        return;
    }
    if (r->m->wild && i != k && world_between(w, 0, 2) == 0) {
        wild_fault(c, c->servers[i].host, c->servers[k].host);
        return;
    }
    if (r->m->power && what % 20 == 0) {
        power_cut(c);
    } else if (what < 8) {
        if (up)
            cluster_crash(c, i, what < 4);
        else
            restart(c, i);
    } else if (what < 22) {
        if (!up)
            restart(c, i);
    } else if (what < 26) {
        if (i != k)
            world_cut(w, c->servers[i].host, c->servers[k].host, true);
    } else if (what < 29) {
        world_cut_all(w, c->servers[i].host, true);
    } else if (what < 37) {
        world_heal(w);
    } else if (what < 40) {
        world_host_set_disk_us(c->servers[i].host, 200000, 1200000);
    } else if (what < 43) {
        int leader = cluster_active(c);
        if (leader >= 0)
            (void)world_call(world_host_node(c->servers[leader].host), transfer_inside, c->servers[leader].q);
    } else if (what < 46) {
        int leader = cluster_active(c);
        if (leader >= 0)
            (void)world_call(world_host_node(c->servers[leader].host), noop_inside, c->servers[leader].q);
    } else if (what < 49 && r->m->dynamic) {
        cluster_update(c, i);
    } else if (what >= 60) {
        if (what % 2)
            cluster_add(c, i);
        else
            cluster_remove(c, i);
    }
}

// The only voter dies while it makes another one of a member that is slow, and so has no vote yet: this
// member may have more than the voter finds on its own disk. Then it hears of the voter's next life.
static void die_alone(struct cluster *c)
{
    struct world *w = c->w;
    uint32_t us = (uint32_t)world_between(w, 1000, 400000);
    world_host_set_disk_us(c->servers[0].host, us / 2, us);
    world_host_set_disk_us(c->servers[1].host, us, 1000000 + us);
    for (int lives = 0; lives < 2; lives++) {
        cluster_add(c, 1);
        for (uint64_t n = world_between(w, 1, 40); n > 0; n--) {
            (void)cluster_propose(c);
            cluster_run(c, world_between(w, 0, 60));
        }
        cluster_crash(c, 0, world_between(w, 0, 3) != 0);
        restart(c, 0);
        (void)cluster_wait_active(c, 10000);
    }
    world_heal(w);
}

// Nothing is wrong with a member but its disk, which takes minutes for what it lacks: it is waited for.
static void grow_slowly(struct cluster *c)
{
    unsigned done = c->changes_done;
    uint32_t us = (uint32_t)world_between(c->w, 1000000, 20000000);
    world_host_set_disk_us(c->servers[1].host, us, us);
    cluster_add(c, 1);
    if (!cluster_wait_change(c, done + 1, 100ULL * us / 1000) || c->change_err) // it takes up to 40 calls
        cluster_fail("a-slow-member-becomes-a-voter", "with a disk that takes %u ms: %s", us / 1000,
                     c->change_why);
    world_heal(c->w);
}

// Alone again: the other one may have become a voter.
static void be_alone(struct cluster *c)
{
    do {
        unsigned done = c->changes_done;
        if (!cluster_wait_active(c, 10000))
            cluster_fail("liveness", "both are up, and none leads");
        cluster_remove(c, 1); // one that leads hands over first
        (void)cluster_wait_change(c, done + 1, 5000);
    } while (cluster_active(c) != 0 || voter_set_voters(quorum__voters(c->servers[0].q)) > 1);
}

// Asks for the upgrade, and strikes the leader or another member while it is under way.
static void upgrade_under_fire(struct cluster *c)
{
    int leader = cluster_active(c);
    if (leader < 0 || c->servers[leader].q->dynamic)
        return;
    unsigned victim = world_between(c->w, 0, 1) ? (unsigned)leader : (unsigned)world_between(c->w, 0, 2);
    struct world_host *host = c->servers[victim].host;
    uint64_t fault = world_between(c->w, 0, 2);
    if (fault == 0)
        world_cut_all(c->w, host, true);
    if (fault == 1 && world_host_node(host))
        world_crash_at_call(host, world_between(c->w, 1, 30), true);
    cluster_upgrade(c);
    cluster_run(c, world_between(c->w, 0, 20));
    if (fault == 2 && world_host_node(host))
        cluster_crash(c, victim, true);
}

static void finish_upgrade(struct cluster *c)
{
    for (unsigned tries = 0; quorum_kraft_version(c->servers[cluster_active(c)].q) == 0; tries++) {
        if (tries == 10)
            cluster_fail("liveness", "a healthy quorum is not upgraded: %s", c->change_why);
        cluster_upgrade(c);
        cluster_settle(c, 60000);
    }
}

// An import forgets the static ids, by which a voter that has missed the upgrade is recognized.
static bool all_saw_upgrade(struct cluster *c)
{
    bool all = true;
    for (struct server *s = c->servers; s < c->servers + c->count; s++) {
        s->saw_upgrade |= s->q && s->q->current_set && voter_set_is_dynamic(s->q->current_set);
        all = all && (s->saw_upgrade || s->unlisted);
    }
    return all;
}

// The member's next start imports its directory, and may crash in the midst of that. `upgraded`: only if its
// snapshot is dynamic.
static void stay_with_kafka(struct cluster *c, bool upgraded)
{
    unsigned i = (unsigned)world_between(c->w, 0, c->count - 1);
    struct world_host *host = c->servers[i].host;
    const struct quorum *q = c->servers[i].q;
    if (!world_host_node(host) ||
        (upgraded && !(q && q->current_set && voter_set_is_dynamic(q->current_set))))
        return;
    cluster_crash(c, i, false);
    kafka_files_imitate(&c->servers[i]);
    if (world_between(c->w, 0, 1))
        world_crash_at_call(host, world_between(c->w, 1, 30), world_between(c->w, 0, 1));
    restart(c, i);
}

static void one_run(const struct mode *m, uint64_t seed)
{
    struct cluster_opts o = {
        .voters = m->voters,
        .servers = m->servers,
        .dynamic = m->dynamic || ((m->strangers || m->returns || m->turns || m->kafka) && seed % 2 != 0)};
    o.records_max = m->kafka ? 5 : 0;
    if ((m->returns || m->kafka) && o.dynamic)
        o.servers++; // one that is no voter
    uint64_t s = seed * 0x9e3779b97f4a7c15u;
    o.snapshot_bytes = s % 8 == 0 ? 0 : (uint32_t)(300 + s % 5000);
    o.trailing_bytes = s % 6 == 5 ? 0 : (uint32_t)(1 + s % 1500);
    o.append_bytes = s % 3 == 1 ? 0 : (uint32_t)(1 + s % 700);
    o.fetch_bytes = s % 2 ? 200 : 0;
    o.segment_bytes = s % 5 < 2 ? 2000 : 0;
    o.retention_bytes = s % 7 < 4 ? 5000 : 0;
    o.election_ms = s % 4 == 0 ? 300 : 0;
    if (m->snapshots && !(m->wild && s % 2)) {
        o.snapshot_bytes = (uint32_t)(1 + s % 400);
        o.trailing_bytes = (uint32_t)(1 + s % 300);
    }
    o.search = m->upgrade;
    if (m->late)
        late_options(&o, s);
    struct run r = {cluster_new(seed, &o), m, {0}};
    struct cluster *c = r.c;
    c->stops_allowed = m->bad_disks;
    struct late *late = m->late ? late_new(c) : NULL;
    printf("%s seed %llu\n", m->name, (unsigned long long)seed);
    (void)fflush(stdout);
    struct itimerval bound = {.it_value = {.tv_sec = SEED_SECONDS_MAX}};
    (void)setitimer(ITIMER_PROF, &bound, NULL);
    for (unsigned i = 0; i < c->count; i++) {
        c->servers[i].unlisted = m->upgrade && i >= m->voters;
        restart(c, i);
    }
    if (m->upgrade)
        cluster_settle(c, 10000);
    uint64_t length = world_between(c->w, 15000, 30000), pace = world_between(c->w, 5, 120);
    uint64_t calm =
        m->power || m->wild || m->snapshots ? world_between(c->w, 2, 60) : 4; // steps between two faults
    mono_us end = world_now(c->w) + length * (m->upgrade ? 400 : 1000);
    while (m->returns && world_now(c->w) < end)
        returns_act(c);
    while (m->turns && world_now(c->w) < end)
        turns_act(c);
    while (m->alone && world_now(c->w) < end) {
        be_alone(c);
        die_alone(c);
    }
    if (m->alone) {
        be_alone(c);
        grow_slowly(c);
    }
    while (world_now(c->w) < end) {
        cluster_run(c, world_between(c->w, 1, pace));
        unsigned n = (unsigned)world_between(c->w, 0, 3);
        for (unsigned i = 0; i < n; i++)
            (void)cluster_propose(c);
        if (world_between(c->w, 0, calm) == 0)
            fault(&r);
        if (m->upgrade && world_between(c->w, 0, 8) == 0)
            upgrade_under_fire(c);
        if (m->kafka && world_between(c->w, 0, 40) == 0)
            stay_with_kafka(c, false);
        if (m->upgrade && seed % 2 != 0 && world_between(c->w, 0, 20) == 0 && all_saw_upgrade(c))
            stay_with_kafka(c, true);
        if (m->kafka && o.dynamic && world_between(c->w, 0, 20) == 0)
            (world_between(c->w, 0, 2) ? cluster_add
                                       : cluster_remove)(c, (unsigned)world_between(c->w, 0, c->count - 1));
        if (m->strangers && world_between(c->w, 0, 8) == 0)
            strangers_act(c);
        if (late && world_between(c->w, 0, 8) == 0)
            late_act(late);
    }
    world_heal(c->w);
    for (unsigned i = 0; i < c->count; i++) {
        world_crash_at_call(c->servers[i].host, 0, false);
        world_clock_drift(c->servers[i].host, 0);
        vfs_faulty_heal(world_host_disk(c->servers[i].host));
        vfs_faulty_set_capacity(world_host_disk(c->servers[i].host), 0);
        if (!world_host_node(c->servers[i].host))
            restart(c, i);
    }
    assert_int_equal(up_count(c), c->count);
    cluster_settle(c, 60000);
    if (m->upgrade)
        finish_upgrade(c);
    printf("  acked %zu unknown %u refused %u changes %u term %d\n", c->acked_count, c->unknown, c->failed,
           c->changes_done, (int)c->servers[cluster_active(c)].term);
    if (late) {
        late_calm(late);
        late_free(late);
    }
    for (unsigned i = 0; i < c->count; i++) { // nobody holds anything in the end
        cluster_stop(c, i);
        if (c->servers[i].memory_left > 4096 || c->servers[i].memory_left != c->servers[0].memory_left)
            cluster_fail("descriptors-and-memory-bounded",
                         "server %u: %llu bytes are left after its stop, %llu at server 0", i,
                         (unsigned long long)c->servers[i].memory_left,
                         (unsigned long long)c->servers[0].memory_left);
    }
    cluster_free(c);
}

// A member's own assertion, or memory that is not its: the seed is printed already.
static void died(int signal)
{
    static const char lives[] = "checker: process-lives\n", ends[] = "checker: liveness\n";
    const char *text = signal == SIGPROF ? ends : lives;
    ssize_t n = write(STDOUT_FILENO, text, strlen(text));
    _exit(n > 0 ? 1 : 2);
}

static void random_runs_keep_every_promise(void **state)
{
    (void)state;
    (void)signal(SIGABRT, died);
    (void)signal(SIGSEGV, died);
    (void)signal(SIGBUS, died);
    (void)signal(SIGPROF, died);
    for (uint64_t seed = first_seed; seed < first_seed + seed_count; seed++) {
        for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
            if (strcmp(chosen, "all") == 0 || strcmp(chosen, modes[i].name) == 0)
                one_run(&modes[i], seed);
        }
    }
}

static bool is_mode(const char *name)
{
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        if (strcmp(name, modes[i].name) == 0)
            return true;
    }
    return strcmp(name, "all") == 0;
}

static uint64_t number(const char *text)
{
    char *end = NULL;
    uint64_t n = *text >= '0' && *text <= '9' ? strtoull(text, &end, 10) : 0;
    return end && *end == '\0' ? n : 0;
}

TEST_GROUP("random")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_runs_keep_every_promise)};
    if (argc > 1)
        chosen = argv[1];
    if (argc > 2)
        first_seed = number(argv[2]);
    if (argc > 3)
        seed_count = number(argv[3]);
    if (!is_mode(chosen) || first_seed == 0 || seed_count == 0 || argc > 4) {
        fprintf(stderr, "usage: test_raft random [MODE [FIRST [COUNT]]], modes: all");
        for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++)
            fprintf(stderr, " %s", modes[i].name);
        fprintf(stderr, "\n");
        return 2;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
