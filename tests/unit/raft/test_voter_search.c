// SPDX-License-Identifier: Apache-2.0
// Voters of a dynamic quorum find each other after all their addresses have changed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/test_group.h"

static struct cluster *moved_quorum(uint64_t seed, unsigned voters, bool search)
{
    struct cluster *c =
        cluster_new(seed, &(struct cluster_opts){.voters = voters, .dynamic = true, .search = search});
    cluster_start_all(c);
    cluster_settle(c, 10000);
    assert_true(cluster_commit(c, 5, 1000));
    for (unsigned i = 0; i < voters; i++) {
        cluster_crash(c, i, false);
        c->servers[i].port = (uint16_t)(CLUSTER_PORT + 1 + i);
    }
    return c;
}

static void all_voters_move(void **state)
{
    for (unsigned voters = 2; voters <= 5; voters++) {
        struct cluster *c = moved_quorum(voters, voters, true);
        cluster_start_all(c);
        cluster_settle(c, 5000);
        assert_int_equal(c->no_quorum_warnings, 0);
        cluster_free(c);
    }
}

static void a_voter_warns_until_a_majority_is_found(void **state)
{
    struct cluster *c = moved_quorum(6, 3, true);
    cluster_start(c, 0);
    cluster_run(c, 10000);
    assert_int_equal(c->no_quorum_warnings, 1);
    cluster_run(c, RAFT_NO_QUORUM_AGAIN_MS);
    assert_int_equal(c->no_quorum_warnings, 2);
    cluster_start(c, 2);
    cluster_settle(c, 5000);
    cluster_run(c, RAFT_NO_QUORUM_AGAIN_MS);
    assert_int_equal(c->no_quorum_warnings, 2);
    cluster_free(c);
}

static void without_the_new_addresses_every_voter_warns(void **state)
{
    struct cluster *c = moved_quorum(7, 3, false);
    cluster_start_all(c);
    assert_false(cluster_wait_active(c, 10000));
    assert_int_equal(c->no_quorum_warnings, 3);
    cluster_free(c);
}

// The death of a leader is still noticed at the address where it was found.
static void a_found_leader_is_replaced_before_the_election_timeout(void **state)
{
    struct cluster *c = moved_quorum(8, 3, true);
    cluster_start_all(c);
    cluster_settle(c, 5000);
    cluster_crash(c, (unsigned)cluster_active(c), false);
    assert_true(cluster_wait_active(c, 500));
    cluster_free(c);
}

// The lists of static voters differ while the quorum moves to another listener.
static void a_static_voter_keeps_its_own_addresses_after_a_snapshot(void **state)
{
    struct cluster *c = cluster_new(9, &(struct cluster_opts){.voters = 3, .snapshot_bytes = 20000});
    cluster_start_all(c);
    cluster_settle(c, 10000);
    unsigned down = cluster_active(c) == 0 ? 1 : 0, other = 3 - down - (unsigned)cluster_active(c);
    cluster_crash(c, down, false);
    for (int i = 0; i < 140; i++) { // more than is kept for members that lag a little
        assert_int_equal(cluster_propose_bytes(c, 30000), 0);
        cluster_run(c, 50);
    }
    c->servers[other].port = CLUSTER_PORT + 1; // in the list that `down` starts with
    cluster_start(c, down);
    c->servers[other].port = 0;
    cluster_settle(c, 20000);
    struct quorum_endpoint e;
    assert_true(quorum_log_start(c->servers[down].q) > 0);
    assert_true(quorum_endpoint_of(c->servers[down].q, (node_id)other, SLICE_LIT("CONTROLLER"), &e));
    assert_int_equal(e.port, CLUSTER_PORT + 1);
    cluster_free(c);
}

TEST_GROUP("voter_search")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_voters_move),
        cmocka_unit_test(a_voter_warns_until_a_majority_is_found),
        cmocka_unit_test(without_the_new_addresses_every_voter_warns),
        cmocka_unit_test(a_found_leader_is_replaced_before_the_election_timeout),
        cmocka_unit_test(a_static_voter_keeps_its_own_addresses_after_a_snapshot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
