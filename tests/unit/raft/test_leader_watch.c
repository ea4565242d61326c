// SPDX-License-Identifier: Apache-2.0
// Silent leaders, paused members and removed voters, in a simulated world.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "tests/unit/raft/cluster.h"
#include "tests/unit/test_group.h"

#define SILENCE_MS 250
#define EARLY_MS 800 // less than any election timeout, counted from the last heartbeat
#define SEEDS 8

struct scene {
    struct cluster *c;     // running
    struct server *leader; // at the start
    struct server *first;  // the follower with the lowest id
    leader_epoch term;     // at the start
};

static struct scene start(uint64_t seed, unsigned voters)
{
    struct cluster *c = cluster_new(
        seed, &(struct cluster_opts){.voters = voters, .dynamic = true, .silence_ms = SILENCE_MS});
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 3, 2000));
    cluster_run(c, 1000 + seed * 13);
    struct server *leader = &c->servers[cluster_active(c)];
    return (struct scene){c, leader, &c->servers[leader->number == 0], leader->term};
}

static void all_miss_the_leader(struct scene *s)
{
    for (unsigned i = 0; i < s->c->count; i++)
        s->c->servers[i].misses_leader = true;
}

static void finish(struct scene *s, leader_epoch elections)
{
    world_heal(s->c->w);
    cluster_run(s->c, 3000);
    cluster_settle(s->c, 10000);
    assert_int_equal(s->first->term, s->term + elections);
    cluster_free(s->c);
}

static bool has_successor(const struct scene *s)
{
    for (unsigned i = 0; i < s->c->count; i++)
        if (s->c->servers[i].active && s->c->servers[i].term > s->term)
            return true;
    return false;
}

static void a_leader_that_all_miss_is_replaced_in_one_early_election(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, seed % 2 ? 3 : 5);
        all_miss_the_leader(&s);
        world_pause(s.leader->host);
        cluster_run(s.c, EARLY_MS);
        assert_true(has_successor(&s));
        finish(&s, 1);
    }
}

static void a_leader_that_hears_nobody_is_replaced_early_only_if_its_node_is_missed(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, seed % 2 ? 3 : 5);
        bool missed = seed > 2;
        if (missed)
            all_miss_the_leader(&s);
        for (unsigned i = 0; i < s.c->count; i++)
            world_cut_one_way(s.c->w, s.c->servers[i].host, s.leader->host, i != s.leader->number);
        cluster_run(s.c, EARLY_MS);
        assert_int_equal(has_successor(&s), missed);
        finish(&s, missed);
    }
}

static void the_first_in_rank_gives_way_if_its_log_is_shorter(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        world_cut(s.c->w, s.leader->host, s.first->host, true);
        assert_true(cluster_commit(s.c, 1, 100));
        all_miss_the_leader(&s);
        world_pause(s.leader->host);
        cluster_run(s.c, EARLY_MS);
        assert_true(has_successor(&s) && !s.first->active);
        finish(&s, 1);
    }
}

// Both followers are first in rank while they cannot reach each other, and their first requests are lost.
static void members_that_connect_between_two_rounds_stand_in_order_of_rank(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        struct server *second = &s.c->servers[3 - s.leader->number - s.first->number];
        for (unsigned a = 0; a < 3; a++)
            for (unsigned b = 0; b < 3; b++)
                world_set_link_us(s.c->w, s.c->servers[a].host, s.c->servers[b].host, 5000, 5000);
        assert_true(cluster_commit(s.c, 1, 2000));
        world_pause(s.leader->host);
        cluster_run(s.c, SILENCE_MS);
        world_reset_links(s.c->w, s.first->host, second->host);
        cluster_run(s.c, 10);
        all_miss_the_leader(&s);
        for (unsigned ms = 0; ms < SILENCE_MS / 3; ms++) {
            world_reset_links(s.c->w, s.first->host, second->host);
            cluster_run(s.c, 1);
        }
        cluster_run(s.c, EARLY_MS - SILENCE_MS * 4 / 3);
        assert_true(s.first->active);
        finish(&s, 1);
    }
}

static void slow_links_do_not_split_the_vote(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        for (unsigned a = 0; a < 3; a++)
            for (unsigned b = 0; b < 3; b++)
                world_set_link_us(s.c->w, s.c->servers[a].host, s.c->servers[b].host, 50000, 50000);
        all_miss_the_leader(&s);
        cluster_run(s.c, 5000);
        assert_int_equal(s.first->term, s.term);
        world_pause(s.leader->host);
        cluster_run(s.c, EARLY_MS);
        assert_true(has_successor(&s));
        finish(&s, 1);
    }
}

static void a_quiet_leader_whose_node_answers_keeps_the_election_timeout(void **state)
{
    struct scene s = start(1, 3);
    world_pause(s.leader->host);
    cluster_run(s.c, EARLY_MS);
    finish(&s, 0);
}

static void one_member_cannot_depose_the_leader(void **state)
{
    struct scene s = start(2, 3);
    all_miss_the_leader(&s);
    world_cut(s.c->w, s.leader->host, s.first->host, true);
    cluster_run(s.c, 5000);
    finish(&s, 0);
}

static void a_leader_with_a_slow_disk_stays(void **state)
{
    struct scene s = start(3, 3);
    all_miss_the_leader(&s);
    world_host_set_job_us(s.leader->host, 2000000, 2000000);
    assert_true(cluster_commit(s.c, 3, 20000));
    finish(&s, 0);
}

// Without a write since the disks became slow, the first vote may split.
static void an_election_waits_for_votes_that_take_longer_than_its_timeout(void **state)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct scene s = start(seed + 1, seed & 4 ? 5 : 3);
        bool has_written = seed & 2;
        for (unsigned i = 0; i < s.c->count; i++)
            world_host_set_disk_us(s.c->servers[i].host, 700000, 800000);
        assert_true(!has_written || cluster_commit(s.c, 1, 5000));
        cluster_run(s.c, 1000);
        all_miss_the_leader(&s);
        if (seed & 1)
            world_pause(s.leader->host);
        else
            cluster_crash(s.c, s.leader->number, false);
        cluster_run(s.c, 1000);
        for (unsigned i = 0; i < s.c->count; i++)
            s.c->servers[i].misses_leader = false;
        cluster_run(s.c, has_written ? 6000 : 12000);
        assert_true(has_successor(&s));
        assert_in_range(s.first->term - s.term, 1, 2 - has_written);
        cluster_free(s.c);
    }
}

// Two for each of two votes, one for the leadership, and one for the barrier. The dead leader's last entry is
// not known to be committed, so the library appends that barrier.
static void a_successor_on_slow_disks_is_active_after_six_syncs(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        for (unsigned i = 0; i < s.c->count; i++)
            world_host_set_disk_us(s.c->servers[i].host, 1000000, 1000000);
        assert_true(cluster_commit(s.c, 1, 5000));
        assert_int_equal(cluster_propose(s.c), 0);
        cluster_run(s.c, 950);
        cluster_crash(s.c, s.leader->number, false);
        unsigned ms = 0;
        for (; !has_successor(&s) && ms < 20000; ms += 100)
            cluster_run(s.c, 100);
        assert_in_range(ms, 0, 6900);
        cluster_free(s.c);
    }
}

static void entries_that_slow_disks_are_storing_do_not_split_the_vote(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        for (unsigned i = 0; i < s.c->count; i++)
            world_host_set_disk_us(s.c->servers[i].host, 800000, 800000);
        assert_true(cluster_commit(s.c, 1, 5000));
        for (int i = 0; i < 2; i++) {
            assert_int_equal(cluster_propose(s.c), 0);
            cluster_run(s.c, seed * 40);
        }
        all_miss_the_leader(&s);
        cluster_crash(s.c, s.leader->number, false);
        cluster_run(s.c, 2000);
        for (unsigned i = 0; i < s.c->count; i++)
            s.c->servers[i].misses_leader = false;
        cluster_run(s.c, 7000);
        assert_true(has_successor(&s));
        assert_int_equal(s.first->term, s.term + 1);
        cluster_free(s.c);
    }
}

static void transfer_inside(void *data)
{
    const struct scene *s = data;
    assert_int_equal(quorum_transfer_leadership(s->leader->q, (node_id)s->first->number + 1), 0);
}

// The answer that shows the last entry stored comes after the transfer has timed out.
static void a_leader_whose_answers_come_late_can_hand_over(void **state)
{
    struct scene s = start(1, 3);
    for (uint32_t us = 100000; us <= 1500000; us += 100000) { // without a gap, for which it would step down
        for (unsigned i = 0; i < 3; i++)
            world_set_link_us(s.c->w, s.c->servers[i].host, s.leader->host, us, us);
        cluster_run(s.c, 300);
    }
    assert_int_equal(cluster_propose(s.c), 0);
    (void)world_call(world_host_node(s.leader->host), transfer_inside, &s);
    cluster_run(s.c, 1400);
    assert_true(has_successor(&s));
    cluster_free(s.c);
}

static void members_that_are_paused_together_elect_nobody(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct scene s = start(seed, 3);
        for (unsigned i = 0; i < 3; i++)
            world_pause(s.c->servers[i].host);
        cluster_run(s.c, 30000);
        for (unsigned i = 0; i < 3; i++) {
            world_resume(s.c->servers[(i + seed) % 3].host);
            cluster_run(s.c, 50);
        }
        finish(&s, 0);
    }
}

static void a_removed_voter_learns_that_the_log_has_stopped_coming(void **state)
{
    struct scene s = start(4, 3);
    assert_false(s.first->cut_off);
    cluster_remove(s.c, s.first->number);
    assert_true(cluster_wait_change(s.c, 1, 5000));
    cluster_run(s.c, 100);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(s.c->servers[i].cut_off, i == s.first->number);
    cluster_add(s.c, s.first->number);
    assert_true(cluster_wait_change(s.c, 2, 20000));
    assert_false(s.first->cut_off);
    finish(&s, 0);
}

TEST_GROUP("leader_watch")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_all_miss_is_replaced_in_one_early_election),
        cmocka_unit_test(a_leader_that_hears_nobody_is_replaced_early_only_if_its_node_is_missed),
        cmocka_unit_test(the_first_in_rank_gives_way_if_its_log_is_shorter),
        cmocka_unit_test(a_successor_on_slow_disks_is_active_after_six_syncs),
        cmocka_unit_test(members_that_connect_between_two_rounds_stand_in_order_of_rank),
        cmocka_unit_test(entries_that_slow_disks_are_storing_do_not_split_the_vote),
        cmocka_unit_test(a_leader_whose_answers_come_late_can_hand_over),
        cmocka_unit_test(slow_links_do_not_split_the_vote),
        cmocka_unit_test(a_quiet_leader_whose_node_answers_keeps_the_election_timeout),
        cmocka_unit_test(one_member_cannot_depose_the_leader),
        cmocka_unit_test(a_leader_with_a_slow_disk_stays),
        cmocka_unit_test(an_election_waits_for_votes_that_take_longer_than_its_timeout),
        cmocka_unit_test(members_that_are_paused_together_elect_nobody),
        cmocka_unit_test(a_removed_voter_learns_that_the_log_has_stopped_coming),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
