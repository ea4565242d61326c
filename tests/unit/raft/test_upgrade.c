// SPDX-License-Identifier: Apache-2.0
// A static quorum becomes dynamic while it runs, and then changes its voters.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "raft/quorum_impl.h"
#include "tests/unit/raft/kafka_files.h"
#include "tests/unit/test_group.h"

// Three voters that run, and two servers that can be added later.
static struct cluster *static_quorum(uint64_t seed)
{
    struct cluster *c = cluster_new(seed, &(struct cluster_opts){.voters = 3, .servers = 5});
    c->servers[3].unlisted = c->servers[4].unlisted = true;
    cluster_start_all(c);
    cluster_settle(c, 10000);
    return c;
}

static int upgrade(struct cluster *c)
{
    unsigned done = c->changes_done;
    cluster_upgrade(c);
    assert_true(cluster_wait_change(c, done + 1, 10000));
    return c->change_err;
}

// A leader that is to be removed hands over first, so the change is asked for again.
static void change(struct cluster *c, void (*how)(struct cluster *, unsigned), unsigned i)
{
    for (int tries = 0; tries < 2; tries++) {
        unsigned done = c->changes_done;
        how(c, i);
        assert_true(cluster_wait_change(c, done + 1, 5000));
        cluster_run(c, 500);
        if (c->change_err != ERR_NOTLEADER)
            break;
    }
    assert_int_equal(c->change_err, 0);
}

static unsigned follower(const struct cluster *c, unsigned nth)
{
    return ((unsigned)cluster_active(c) + nth) % 3;
}

static void wipe(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    cluster_crash(c, i, false);
    struct vfs *fs = vfs_faulty_fs(world_host_disk(s->host));
    assert_int_equal(fs->ops->rename(fs, CLUSTER_DIR, "data/old"), 0);
    s->directory.b[0] ^= 0x40;
    s->formatted = false;
    s->term = 0;
}

static void the_voters_get_their_directory_ids_without_an_election(void **state)
{
    struct cluster *c = static_quorum(1);
    leader_epoch term = c->servers[0].term;
    assert_int_equal(upgrade(c), 0);
    assert_int_equal(upgrade(c), 0);
    cluster_settle(c, 10000);
    for (unsigned i = 0; i < 3; i++) {
        struct quorum_description d;
        quorum_describe(c->servers[i].q, &d);
        assert_int_equal(d.kraft_version, 1);
        assert_int_equal(d.term, term);
        for (unsigned k = 0; k < 3; k++)
            assert_true(uuid_equal(d.members[k].voter.directory_id, c->servers[k].directory));
    }
    cluster_free(c);
}

static void it_is_refused_while_a_voter_is_down(void **state)
{
    struct cluster *c = static_quorum(2);
    cluster_crash(c, follower(c, 1), false);
    cluster_run(c, 100);
    assert_int_equal(upgrade(c), ERR_STATE);
    assert_non_null(strstr(c->change_why, "does not answer"));
    assert_false(c->servers[cluster_active(c)].q->dynamic);
    cluster_free(c);
}

static void the_list_of_voters_is_needed_before_and_optional_afterwards(void **state)
{
    struct cluster *c = static_quorum(3);
    cluster_stop(c, 0);
    c->servers[0].unlisted = true;
    cluster_start(c, 0);
    assert_int_equal(c->servers[0].create_err, ERR_INVALID);
    cluster_crash(c, 0, false);
    c->servers[0].unlisted = false;
    cluster_start(c, 0);
    cluster_settle(c, 10000);
    assert_int_equal(upgrade(c), 0);
    cluster_run(c, 1000);
    for (unsigned i = 0; i < 3; i++) {
        cluster_crash(c, i, true);
        c->servers[i].unlisted = i > 0;
    }
    cluster_start_all(c);
    cluster_settle(c, 10000);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(quorum_kraft_version(c->servers[i].q), 1);
    cluster_free(c);
}

static void an_upgrade_that_no_other_voter_got_is_undone(void **state)
{
    struct cluster *c = static_quorum(4);
    unsigned old = follower(c, 0);
    world_cut_all(c->w, c->servers[old].host, true);
    cluster_upgrade(c);
    cluster_run(c, 200);
    cluster_crash(c, old, true);
    cluster_run(c, 5000);
    cluster_start(c, old);
    assert_true(c->servers[old].q->dynamic);
    assert_int_equal(quorum_kraft_version(c->servers[old].q), 0);
    cluster_settle(c, 20000);
    assert_false(c->servers[old].q->dynamic);
    cluster_run(c, 500);
    assert_int_equal(upgrade(c), 0);
    cluster_free(c);
}

static void a_voter_that_missed_it_follows_a_leader_that_was_added_later(void **state)
{
    struct cluster *c = static_quorum(5);
    unsigned late = follower(c, 1), others[] = {follower(c, 2), follower(c, 0)};
    world_cut_all(c->w, c->servers[late].host, true);
    assert_int_equal(upgrade(c), 0);
    cluster_crash(c, late, true);
    for (unsigned k = 0; k < 2; k++) {
        cluster_start(c, 3 + k);
        change(c, cluster_add, 3 + k);
    }
    for (unsigned k = 0; k < 2; k++) {
        change(c, cluster_remove, others[k]);
        cluster_stop(c, others[k]);
    }
    cluster_crash(c, cluster_active(c) == 3 ? 4 : 3, false); // the rest needs its vote
    cluster_run(c, 5000);
    cluster_start(c, late);
    assert_false(c->servers[late].q->dynamic);
    cluster_settle(c, 30000);
    assert_int_equal(quorum_kraft_version(c->servers[late].q), 1);
    cluster_free(c);
}

static void a_removed_voter_is_added_again_under_its_old_id(void **state)
{
    struct cluster *c = static_quorum(6);
    assert_int_equal(upgrade(c), 0);
    cluster_run(c, 500);
    unsigned i = follower(c, 1);
    change(c, cluster_remove, i);
    change(c, cluster_add, i);
    cluster_crash(c, i, true);
    cluster_start(c, i);
    cluster_crash(c, follower(c, follower(c, 1) == i ? 2 : 1), false);
    cluster_settle(c, 10000);
    assert_int_equal(c->servers[i].q->self, i + 1);
    cluster_free(c);
}

static void a_wiped_voter_cannot_take_its_old_place_but_can_be_replaced(void **state)
{
    struct cluster *c = static_quorum(7);
    assert_int_equal(upgrade(c), 0);
    cluster_run(c, 500);
    unsigned i = follower(c, 1);
    struct server *s = &c->servers[i];
    struct uuid old = s->directory;
    wipe(c, i);
    s->disk_replaced = true;
    cluster_start(c, i);
    world_run(c->w, 2000);
    assert_non_null(strstr(world_host_stopped(s->host), "the quorum is dynamic now"));
    world_host_forget_stop(s->host);
    s->q = NULL;

    struct uuid fresh = s->directory;
    s->directory = old;
    change(c, cluster_remove, i);
    struct vfs *fs = vfs_faulty_fs(world_host_disk(s->host));
    assert_int_equal(fs->ops->rename(fs, CLUSTER_DIR, "data/refused"), 0);
    s->directory = fresh;
    s->formatted = false;
    s->unlisted = true;
    s->term = 0;
    cluster_start(c, i);
    change(c, cluster_add, i);
    cluster_settle(c, 10000);
    assert_int_equal(s->q->self, quorum_raft_id((node_id)i, fresh, true));
    cluster_free(c);
}

static void stay_with_kafka(struct cluster *c, unsigned i)
{
    cluster_stop(c, i);
    kafka_files_imitate(&c->servers[i]);
    cluster_start(c, i);
    assert_int_equal(c->servers[i].create_err, 0);
}

// Kafka's snapshot has lost the Raft ids that the voters kept.
static void voters_that_return_from_kafka_are_recognized(void **state)
{
    for (unsigned returned = 1; returned <= 2; returned++) {
        struct cluster *c = static_quorum(8);
        assert_int_equal(upgrade(c), 0);
        cluster_run(c, 500);
        for (unsigned i = 0; i < returned; i++)
            stay_with_kafka(c, i);
        assert_true(c->servers[0].q->self != 1 && c->servers[2].q->self == 3);
        for (unsigned round = 0; round < 6; round++) { // every pair is a majority, and writes configurations
            cluster_crash(c, round % 3, true);
            cluster_run(c, 100);
            cluster_settle(c, 10000);
            cluster_start(c, round % 3);
            cluster_settle(c, 10000);
            if (round == 0)
                cluster_start(c, 3);
            change(c, cluster_update, round % 3);
            cluster_settle(c, 10000);
            change(c, cluster_add, 3);
            change(c, cluster_remove, 3);
        }
        cluster_free(c);
    }
}

TEST_GROUP("upgrade")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_voters_get_their_directory_ids_without_an_election),
        cmocka_unit_test(it_is_refused_while_a_voter_is_down),
        cmocka_unit_test(the_list_of_voters_is_needed_before_and_optional_afterwards),
        cmocka_unit_test(an_upgrade_that_no_other_voter_got_is_undone),
        cmocka_unit_test(a_voter_that_missed_it_follows_a_leader_that_was_added_later),
        cmocka_unit_test(a_removed_voter_is_added_again_under_its_old_id),
        cmocka_unit_test(a_wiped_voter_cannot_take_its_old_place_but_can_be_replaced),
        cmocka_unit_test(voters_that_return_from_kafka_are_recognized),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
