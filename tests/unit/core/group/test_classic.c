// SPDX-License-Identifier: Apache-2.0
// The classic group protocol: rebalances, timeouts, limits and static members.
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

static void sync_answers_wait_for_the_record_with_the_assignment(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(a.joined->members_count, 2);
    assert_int_equal(b.joined->members_count, 0);
    assert_int_equal(a.owned ^ b.owned, ALL);
    assert_int_equal(b.call->position, f->shard->journal.position);
}

static void a_stable_group_survives_a_new_coordinator(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    reload(f, true);
    assert_int_equal(sync_group(f, &b), KE_NONE);
    assert_int_equal(a.owned ^ b.owned, ALL);
    advance(f, SESSION_MS - 1);
    assert_int_equal(heartbeat(f, &b), KE_NONE);
    advance(f, 1);
    assert_int_equal(heartbeat(f, &a), KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(heartbeat(f, &b), KE_REBALANCE_IN_PROGRESS);
}

static void the_initial_delay_is_extended_while_members_arrive(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.initial.rebalance.delay.ms", "3000");
    struct client a = {0};
    struct client b = {0};
    assert_int_equal(join(f, &a), HELD);
    advance(f, 2000);
    assert_int_equal(join(f, &b), HELD);
    advance(f, 3999);
    assert_int_equal(outcome(f, &a), HELD);
    advance(f, 1);
    assert_int_equal(outcome(f, &b), KE_NONE);
    assert_int_equal(b.epoch, 1);
}

static void a_member_that_does_not_rejoin_is_dropped(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(join(f, &a), HELD);
    assert_int_equal(heartbeat(f, &b), KE_REBALANCE_IN_PROGRESS);
    advance(f, REBALANCE_MS);
    assert_int_equal(outcome(f, &a), KE_NONE);
    assert_int_equal(a.joined->members_count, 1);
    assert_int_equal(heartbeat(f, &b), KE_UNKNOWN_MEMBER_ID);
}

static void a_leader_that_never_syncs_is_replaced(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(join(f, &a), HELD);
    assert_int_equal(join(f, &b), KE_NONE);
    assert_int_equal(sync_group(f, &b), HELD);
    advance(f, REBALANCE_MS);
    assert_int_equal(outcome(f, &b), KE_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, &b), KE_NONE);
    assert_int_equal(sync_group(f, &b), KE_NONE);
    assert_int_equal(b.owned, ALL);
}

static void a_repeated_join_releases_the_earlier_request(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(join(f, &a), HELD);
    struct client retry = a;
    assert_int_equal(join(f, &retry), HELD);
    assert_int_equal(outcome(f, &a), KE_REBALANCE_IN_PROGRESS);
    assert_int_equal(leave(f, &b), KE_NONE);
    assert_int_equal(outcome(f, &retry), KE_NONE);
}

static void members_need_the_same_type_and_a_common_protocol(void **state)
{
    struct fixture *f = *state;
    struct client a = {.type = "connect", .protocols = {"x", "y"}};
    struct client b = {.type = "connect", .protocols = {"z", "y"}};
    form_group(f, &a, &b);
    assert_true(slice_equal_str(b.joined->protocol_name, "y"));
    assert_int_equal(join(f, &(struct client){.type = "connect", .protocols = {"x", "z"}}),
                     KE_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join(f, &(struct client){.protocols = {"y"}}), KE_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(heartbeat(f, &a), KE_NONE);
}

static void a_static_member_restarts_without_a_rebalance_even_in_a_full_group(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.max.size", "2");
    struct client a = {.instance = "a"};
    struct client b = {.instance = "b"};
    struct client restarted = {.instance = "a"};
    form_group(f, &a, &b);
    assert_int_equal(join(f, &(struct client){0}), KE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(join(f, &restarted), KE_NONE);
    assert_true(restarted.joined->skip_assignment);
    reload(f, false);
    assert_int_equal(sync_group(f, &restarted), KE_NONE);
    assert_int_equal(restarted.owned, a.owned);
    assert_int_equal(heartbeat(f, &a), KE_FENCED_INSTANCE_ID);
    assert_int_equal(heartbeat(f, &b), KE_NONE);
    assert_int_equal(leave(f, &(struct client){.instance = "a"}), KE_NONE);
    assert_int_equal(heartbeat(f, &b), KE_REBALANCE_IN_PROGRESS);
}

static void a_static_member_that_nobody_replaced_is_not_fenced(void **state)
{
    struct fixture *f = *state;
    struct client a = {.instance = "a"};
    struct client b = {.instance = "b"};
    struct client again = {.instance = "a"};
    struct client last = {.instance = "a"};
    form_group(f, &a, &b);
    assert_int_equal(heartbeat(f, &(struct client){.instance = "a", .id = SLICE_LIT("")}),
                     KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, &again), KE_NONE);
    b.protocols[0] = "other";
    b.protocols[1] = "range";
    assert_int_equal(join(f, &b), HELD);
    assert_int_equal(join(f, &last), KE_NONE);
    reload(f, false); // the new coordinator knows `again`, and not `last`
    assert_int_equal(heartbeat(f, &last), KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(heartbeat(f, &a), KE_FENCED_INSTANCE_ID);
    assert_int_equal(join(f, &last), KE_UNKNOWN_MEMBER_ID);
}

static void a_lower_size_limit_shrinks_the_group(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    configure(f, "group.max.size", "1");
    assert_int_equal(join(f, &b), HELD);
    assert_int_equal(join(f, &a), KE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(outcome(f, &b), KE_NONE);
}

static void session_timeouts_are_bounded(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.max.session.timeout.ms", "44999");
    assert_int_equal(join(f, &(struct client){0}), KE_INVALID_SESSION_TIMEOUT);
    assert_string_equal(listed_as(f), "absent");
}

TEST_GROUP("classic")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(sync_answers_wait_for_the_record_with_the_assignment),
        GROUP_TEST(a_stable_group_survives_a_new_coordinator),
        GROUP_TEST(the_initial_delay_is_extended_while_members_arrive),
        GROUP_TEST(a_member_that_does_not_rejoin_is_dropped),
        GROUP_TEST(a_leader_that_never_syncs_is_replaced),
        GROUP_TEST(a_repeated_join_releases_the_earlier_request),
        GROUP_TEST(members_need_the_same_type_and_a_common_protocol),
        GROUP_TEST(a_static_member_restarts_without_a_rebalance_even_in_a_full_group),
        GROUP_TEST(a_static_member_that_nobody_replaced_is_not_fenced),
        GROUP_TEST(a_lower_size_limit_shrinks_the_group),
        GROUP_TEST(session_timeouts_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
