// SPDX-License-Identifier: Apache-2.0
// The checkers of leaders, terms, votes and voters see what they are for.
#include "core/base/mem.h"
#include "raft/entry_batch.h"
#include "tests/sim/check/reference.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

static void lead(struct check_fixture *f, unsigned node, raft_term term)
{
    f->quorum[node]->raft.state = RAFT_LEADER;
    f->quorum[node]->raft.current_term = term;
    check_event(f, node);
}

static void leaders_of_different_terms_are_fine(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_one_leader_per_term);
    lead(&f, 0, 1);
    lead(&f, 1, 200);
    lead(&f, 0, 201);
    lead(&f, 0, 201);
    check_fixture_fini(&f);
}

static void two_leaders_in_a_term_are_caught(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_one_leader_per_term);
    lead(&f, 0, 7);
    f.quorum[0]->raft.state = RAFT_FOLLOWER;
    check_event(&f, 0);
    assert_caught(&f, lead(&f, 1, 7));
    check_fixture_fini(&f);
}

static void vote(struct check_fixture *f, unsigned node, raft_term term, int whom, bool durable)
{
    char text[128];
    (void)snprintf(text, sizeof text, "{\"leaderEpoch\":%llu,\"votedId\":%d,\"data_version\":0}",
                   (unsigned long long)term, whom);
    check_write(f, node, "/data0/__cluster_metadata-0/quorum-state", slice_str(text), durable);
    f->quorum[node]->raft.current_term = term;
    f->quorum[node]->raft.voted_for = whom < 0 ? 0 : quorum_raft_id(whom, UUID_ZERO, false);
    check_event(f, node);
}

static void durable_votes_in_rising_terms_are_fine(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_terms_and_votes);
    vote(&f, 0, 3, 1, true);
    vote(&f, 0, 4, -1, true);
    vote(&f, 0, 4, 2, true);
    f.node[0].life = 2;
    vote(&f, 0, 4, 2, true);
    f.node[0].disk_number = 1; // another disk promised nothing
    vote(&f, 0, 2, 1, true);
    check_fixture_fini(&f);
}

static void a_second_vote_in_a_term_is_caught(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_terms_and_votes);
    vote(&f, 0, 3, 1, true);
    f.node[0].life = 2;
    assert_caught(&f, vote(&f, 0, 3, 2, true));
    check_fixture_fini(&f);
}

static void a_term_that_falls_is_caught(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_terms_and_votes);
    vote(&f, 0, 3, 1, true);
    assert_caught(&f, vote(&f, 0, 2, 1, true));
    check_fixture_fini(&f);
}

static void a_vote_that_a_crash_would_lose_is_caught(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_terms_and_votes);
    vote(&f, 0, 3, -1, true);
    assert_caught(&f, vote(&f, 0, 3, 1, false));
    check_fixture_fini(&f);
}

static void a_term_in_memory_only_is_caught(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_terms_and_votes);
    vote(&f, 0, 3, -1, true);
    f.quorum[0]->raft.current_term = 4;
    assert_caught(&f, check_event(&f, 0));
    check_fixture_fini(&f);
}

// ---- voters ---------------------------------------------------------------------------------------------
// Nodes 1 .. `count`, by this leader.
static void commit_voters(struct check_fixture *f, leader_epoch epoch, uint32_t count)
{
    struct sim_reference *r = sim_checks_reference(f->sim.checks);
    struct voter_set *set = voter_set_new(count);
    for (uint32_t i = 0; i < count; i++)
        set->servers[i] = (struct quorum_server){
            .id = i + 1, .role = RAFT_VOTER, .voter = {.id = (node_id)i + 1, .directory_id = {{7}}}};
    struct entry_origin o = {.base = sim_reference_end(r), .epoch = epoch, .voters = set};
    size_t size;
    uint8_t *batch = entry_make_change(&o, &size);
    sim_reference_add(r, slice_of(batch, size));
    mem_free(batch);
    voter_set_unref(set);
}

static void tell(struct check_fixture *f, leader_epoch epoch, uint32_t count, uint8_t dir)
{
    struct sim_voter list[FIXTURE_NODES];
    for (uint32_t i = 0; i < count; i++)
        list[i] = (struct sim_voter){(int32_t)i + 1, {{dir}}};
    struct sim_voters told = {
        .asked_us = world_now(f->sim.world), .leader = 1, .epoch = epoch, .list = list, .count = count};
    struct sim_note n = {.kind = NOTE_VOTERS, .client = 3, .voters = &told};
    check_note(f, &n);
}

static void change(struct check_fixture *f, enum sim_note_kind kind, enum sim_admin_kind what, int32_t node)
{
    struct sim_admin a = {.kind = what, .number = 1, .broker = node, .dir = {{7}}};
    struct sim_note n = {.kind = kind, .client = 3, .admin = &a};
    check_note(f, &n);
}

static void voters_begin(struct check_fixture *f, uint32_t count)
{
    check_fixture_init(f, &check_voters_committed);
    f->plan.dynamic = true;
    commit_voters(f, 1, count);
}

static void voters_of_each_leaders_time_are_fine(void **state)
{
    struct check_fixture f;
    voters_begin(&f, 2);
    tell(&f, 1, 2, 7);
    change(&f, NOTE_ADMIN_SENT, ADMIN_VOTER_ADD, 3);
    tell(&f, 1, 3, 7); // in effect, and not committed yet
    tell(&f, 1, 2, 7);
    commit_voters(&f, 2, 3);
    change(&f, NOTE_ADMIN_ANSWER, ADMIN_VOTER_ADD, 3);
    tell(&f, 2, 3, 7);
    tell(&f, 1, 2, 7); // a leader that is deposed and does not know it yet
    check_fixture_fini(&f);
}

static void voters_of_before_an_acknowledged_change_are_caught(void **state)
{
    struct check_fixture f;
    voters_begin(&f, 2);
    change(&f, NOTE_ADMIN_SENT, ADMIN_VOTER_ADD, 3);
    commit_voters(&f, 1, 3);
    change(&f, NOTE_ADMIN_ANSWER, ADMIN_VOTER_ADD, 3);
    assert_caught(&f, tell(&f, 1, 2, 7));
    check_fixture_fini(&f);
    voters_begin(&f, 2);
    change(&f, NOTE_ADMIN_SENT, ADMIN_VOTER_ADD, 3);
    commit_voters(&f, 1, 3);
    assert_caught(&f, tell(&f, 2, 2, 7)); // nor by a later leader
    check_fixture_fini(&f);
}

static void voters_that_nobody_asked_for_are_caught(void **state)
{
    struct check_fixture f;
    voters_begin(&f, 2);
    assert_caught(&f, tell(&f, 1, 3, 7));
    check_fixture_fini(&f);
    voters_begin(&f, 2);
    assert_caught(&f, tell(&f, 1, 2, 8)); // other disks
    check_fixture_fini(&f);
    voters_begin(&f, 2);
    commit_voters(&f, 1, 3);
    assert_caught(&f, check_event(&f, 0));
    check_fixture_fini(&f);
}

static void a_change_that_is_answered_before_its_commit_is_caught(void **state)
{
    struct check_fixture f;
    voters_begin(&f, 3);
    change(&f, NOTE_ADMIN_SENT, ADMIN_VOTER_REMOVE, 3);
    assert_caught(&f, change(&f, NOTE_ADMIN_ANSWER, ADMIN_VOTER_REMOVE, 3));
    check_fixture_fini(&f);
}

static void the_voters_of_a_static_quorum_stay(void **state)
{
    struct check_fixture f;
    check_fixture_init(&f, &check_voters_committed);
    check_commit_topic(&f);
    tell(&f, 1, FIXTURE_NODES, 0);
    assert_caught(&f, tell(&f, 1, FIXTURE_NODES - 1, 0));
    check_fixture_fini(&f);
}

TEST_GROUP("check_quorum")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leaders_of_different_terms_are_fine),
        cmocka_unit_test(two_leaders_in_a_term_are_caught),
        cmocka_unit_test(durable_votes_in_rising_terms_are_fine),
        cmocka_unit_test(a_second_vote_in_a_term_is_caught),
        cmocka_unit_test(a_term_that_falls_is_caught),
        cmocka_unit_test(a_vote_that_a_crash_would_lose_is_caught),
        cmocka_unit_test(a_term_in_memory_only_is_caught),
        cmocka_unit_test(voters_of_each_leaders_time_are_fine),
        cmocka_unit_test(voters_of_before_an_acknowledged_change_are_caught),
        cmocka_unit_test(voters_that_nobody_asked_for_are_caught),
        cmocka_unit_test(a_change_that_is_answered_before_its_commit_is_caught),
        cmocka_unit_test(the_voters_of_a_static_quorum_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
