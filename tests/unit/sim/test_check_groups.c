// SPDX-License-Identifier: Apache-2.0
// The group checkers catch lost commits and double ownership, and accept what Kafka's guarantees allow.
#include "core/protocol/gen/errors.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

#define NO_ANSWER (-1)

static struct check_fixture f;

static mono_us later(void)
{
    world_run(f.sim.world, 10);
    return world_now(f.sim.world);
}

static void commit(int client, mono_us owned_us, log_offset offset, int error)
{
    struct sim_group_request request = {later(), owned_us};
    struct sim_note n = {
        .kind = NOTE_COMMIT_SENT, .client = client, .offset = offset, .error = error, .group = &request};
    check_note(&f, &n);
    n.kind = NOTE_COMMIT_ANSWER;
    if (error != NO_ANSWER)
        check_note(&f, &n);
}

static void fetched(log_offset offset)
{
    struct sim_group_request request = {.sent_us = later()};
    check_note(&f, &(struct sim_note){.kind = NOTE_OFFSET_FETCHED, .offset = offset, .group = &request});
}

static void only_the_last_acknowledged_or_an_unanswered_commit_may_be_fetched(void **state)
{
    check_fixture_init(&f, &check_commits_are_durable);
    fetched(-1);
    commit(0, 0, 1, KE_NONE);
    commit(0, 0, 2, KE_NONE);
    commit(0, 0, 3, NO_ANSWER);
    commit(0, 0, 4, KE_ILLEGAL_GENERATION);
    fetched(2);
    fetched(3);
    assert_caught(&f, fetched(-1));
    assert_caught(&f, fetched(1));
    assert_caught(&f, fetched(4));
    assert_caught(&f, fetched(5));
    check_fixture_fini(&f);
}

static void an_accepted_commit_of_the_previous_owner_is_caught(void **state)
{
    check_fixture_init(&f, &check_one_owner);
    mono_us first = later();
    commit(0, first, 1, KE_NONE);
    commit(1, later(), 2, KE_NONE);
    commit(0, first, 3, KE_UNKNOWN_MEMBER_ID);
    assert_caught(&f, commit(0, first, 4, KE_NONE));
    check_fixture_fini(&f);
}

TEST_GROUP("check_groups")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_last_acknowledged_or_an_unanswered_commit_may_be_fetched),
        cmocka_unit_test(an_accepted_commit_of_the_previous_owner_is_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
