// SPDX-License-Identifier: Apache-2.0
// The consumer protocol (KIP-848): reconciliation, fencing, regex subscriptions, group configs and migration.
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

// Leaves `a` told to revoke half, which `b` is waiting for.
static void begin_handover(struct fixture *f, struct client *a, struct client *b)
{
    assert_int_equal(beat(f, a), KE_NONE);
    assert_int_equal(a->owned, ALL);
    assert_int_equal(beat(f, b), KE_NONE);
    assert_int_equal(beat(f, a), KE_NONE);
    assert_int_equal(__builtin_popcount(a->owned), PARTITIONS / 2);
}

static unsigned owned_after_beat(struct fixture *f, struct client *c)
{
    assert_int_equal(beat(f, c), KE_NONE);
    return c->owned;
}

static void a_partition_moves_only_after_its_owner_confirms(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    struct client b = {.id = SLICE_LIT("b")};
    begin_handover(f, &a, &b);
    reload(f, true);
    assert_int_equal(owned_after_beat(f, &b), 0);
    assert_string_equal(listed_as(f), "consumer Reconciling");
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(owned_after_beat(f, &b), ALL ^ a.owned);
    assert_string_equal(listed_as(f), "consumer Stable");
    size_t written = f->log.len;
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(f->log.len, written);
}

static void a_member_that_does_not_revoke_is_removed(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    struct client b = {.id = SLICE_LIT("b")};
    begin_handover(f, &a, &b);
    advance(f, REBALANCE_MS);
    assert_int_equal(owned_after_beat(f, &b), ALL);
    assert_int_equal(beat(f, &a), KE_UNKNOWN_MEMBER_ID);
}

static void the_previous_epoch_is_accepted_only_with_a_subset_of_the_assignment(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    struct client b = {.id = SLICE_LIT("b")};
    begin_handover(f, &a, &b);
    struct client retry = a;
    struct client zombie = {.id = a.id, .epoch = a.epoch, .owned = ALL};
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(commit(f, &zombie, "t", __builtin_ctz(a.owned), 1), KE_NONE);
    assert_int_equal(commit(f, &zombie, "t", __builtin_ctz(~a.owned), 1), KE_STALE_MEMBER_EPOCH);
    assert_int_equal(beat(f, &zombie), KE_FENCED_MEMBER_EPOCH);
    assert_int_equal(beat(f, &retry), KE_NONE);
    assert_int_equal(retry.epoch, a.epoch);
}

static void a_static_member_hands_its_partitions_to_its_successor(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.consumer.max.size", "1");
    struct client a = {.id = SLICE_LIT("a"), .instance = "i"};
    struct client b = {.id = SLICE_LIT("b"), .instance = "i"};
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(beat(f, &b), KE_UNRELEASED_INSTANCE_ID);
    assert_int_equal(beat(f, &(struct client){.id = SLICE_LIT("c")}), KE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(beat(f, &(struct client){.id = a.id, .instance = "i", .epoch = -2}), KE_NONE);
    assert_int_equal(owned_after_beat(f, &b), ALL);
    assert_int_equal(b.epoch, a.epoch);
    reload(f, true);
    assert_int_equal(beat(f, &a), KE_FENCED_INSTANCE_ID);
}

static void group_configs_set_the_assignment_interval_and_the_session(void **state)
{
    struct fixture *f = *state;
    history_config(&f->metadata, CONFIG_RESOURCE_GROUP, "g", "consumer.assignment.interval.ms", "2000");
    history_config(&f->metadata, CONFIG_RESOURCE_GROUP, "g", "consumer.session.timeout.ms", "50000");
    publish(f);
    struct client a = {.id = SLICE_LIT("a")};
    assert_int_equal(beat(f, &a), KE_NONE);
    add_topic(f, "t", 1, 8);
    assert_int_equal(owned_after_beat(f, &a), ALL);
    assert_string_equal(listed_as(f), "consumer Assigning");
    advance(f, 49999);
    assert_int_equal(owned_after_beat(f, &a), 0xFF);
    advance(f, 50000);
    assert_string_equal(listed_as(f), "consumer Empty");
}

static void a_regex_picks_up_new_topics(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a"), .regex = "logs-\\d+"};
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(owned_after_beat(f, &a), 0);
    add_topic(f, "logs-1", 2, 2);
    add_topic(f, "logs-1x", 3, 4);
    advance(f, 1000);
    assert_int_equal(beat(f, &a), KE_NONE);
    reload(f, true);
    assert_int_equal(owned_after_beat(f, &a), 3);
}

static void a_regex_that_matches_nothing_frees_the_members_partitions(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a"), .regex = "t"};
    struct client b = {.id = SLICE_LIT("b"), .regex = "t"};
    assert_int_equal(beat(f, &a), KE_NONE);
    begin_handover(f, &a, &b);
    a.regex = "nothing";
    assert_int_equal(owned_after_beat(f, &a), 0);
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(owned_after_beat(f, &b), ALL);
}

static void bad_regexes_are_reported_to_the_member(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(beat(f, &(struct client){.id = SLICE_LIT("a"), .regex = "(["}),
                     KE_INVALID_REGULAR_EXPRESSION);
    assert_string_equal(listed_as(f), "absent");
    struct client a = {.id = SLICE_LIT("a"), .regex = "(?:a*|b*|c*|d*|e*|f*|g*|h*){900}"};
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(beat(f, &a), KE_INVALID_REGULAR_EXPRESSION);
}

static void a_group_migrates_to_the_consumer_protocol_and_back(void **state)
{
    struct fixture *f = *state;
    struct client old = {0};
    struct client new = {.id = SLICE_LIT("n")};
    assert_int_equal(join(f, &old), KE_NONE);
    assert_int_equal(sync_group(f, &old), KE_NONE);
    assert_int_equal(commit(f, &old, "t", 0, 7), KE_NONE);
    assert_int_equal(owned_after_beat(f, &new), 0);
    assert_int_equal(heartbeat(f, &old), KE_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, &old), KE_NONE);
    assert_int_equal(sync_group(f, &old), KE_NONE);
    assert_int_equal(owned_after_beat(f, &new), ALL ^ old.owned);
    assert_string_equal(listed_as(f), "consumer Stable");

    new.epoch = -1;
    assert_int_equal(beat(f, &new), KE_NONE);
    reload(f, true); // the rebalance that takes over the leaver's partitions must not be forgotten
    assert_int_equal(heartbeat(f, &old), KE_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(f, &old), KE_NONE);
    assert_int_equal(sync_group(f, &old), KE_NONE);
    assert_int_equal(old.owned, ALL);
    reload(f, true);
    assert_string_equal(listed_as(f), "classic Stable");
    assert_int_equal(committed(f, "t", 0), 7);
}

static void the_migration_policy_protects_only_groups_with_members(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.consumer.migration.policy", "DISABLED");
    struct client old = {0};
    struct client new = {.id = SLICE_LIT("n")};
    assert_int_equal(join(f, &old), KE_NONE);
    assert_int_equal(beat(f, &new), KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(leave(f, &old), KE_NONE);
    assert_int_equal(owned_after_beat(f, &new), ALL);
    assert_int_equal(join(f, &(struct client){0}), KE_INCONSISTENT_GROUP_PROTOCOL);
}

static void a_member_whose_group_is_gone_or_classic_is_told_to_join_again(void **state)
{
    struct fixture *f = *state;
    struct client away = {.id = SLICE_LIT("a"), .epoch = 3};
    assert_int_equal(commit(f, &away, "t", 0, 5), KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(beat(f, &away), KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, &(struct client){0}), KE_NONE);
    away.epoch = 3;
    assert_int_equal(beat(f, &away), KE_UNKNOWN_MEMBER_ID);
}

TEST_GROUP("consumer")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(a_partition_moves_only_after_its_owner_confirms),
        GROUP_TEST(a_member_that_does_not_revoke_is_removed),
        GROUP_TEST(the_previous_epoch_is_accepted_only_with_a_subset_of_the_assignment),
        GROUP_TEST(a_static_member_hands_its_partitions_to_its_successor),
        GROUP_TEST(group_configs_set_the_assignment_interval_and_the_session),
        GROUP_TEST(a_regex_picks_up_new_topics),
        GROUP_TEST(a_regex_that_matches_nothing_frees_the_members_partitions),
        GROUP_TEST(bad_regexes_are_reported_to_the_member),
        GROUP_TEST(a_group_migrates_to_the_consumer_protocol_and_back),
        GROUP_TEST(the_migration_policy_protects_only_groups_with_members),
        GROUP_TEST(a_member_whose_group_is_gone_or_classic_is_told_to_join_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
