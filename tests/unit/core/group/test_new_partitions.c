// SPDX-License-Identifier: Apache-2.0
// Which partitions a group reads from their beginning, although it has never committed there.
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

static void grow_unseen(struct fixture *f, partition_id index)
{
    assert_int_equal(history_partition(&f->metadata, 1, index, (int32_t[]){1}, 1), 0);
}

static void enter(struct fixture *f, struct client *c)
{
    assert_int_equal(join(f, c), KE_NONE);
    assert_int_equal(sync_group(f, c), KE_NONE);
}

static void a_partition_that_is_added_under_a_member_starts_at_its_beginning(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    enter(f, &a);
    grow_unseen(f, PARTITIONS);
    publish(f);
    reload(f, true);
    assert_int_equal(committed(f, "t", PARTITIONS), 0);
    assert_int_equal(committed(f, "t", 0), -1);
}

static void so_does_one_that_was_added_while_the_group_and_its_coordinator_were_away(void **state)
{
    struct fixture *f = *state;
    struct client a = {0}, b = {.id = SLICE_LIT("b")};
    assert_int_equal(commit(f, NULL, "t", 0, 5), KE_NONE);
    grow_unseen(f, PARTITIONS);
    reload(f, true);
    assert_int_equal(commit(f, NULL, "t", 0, 6), KE_NONE);
    reload(f, true);
    assert_int_equal(committed(f, "t", PARTITIONS),
                     -1); // a consumer that assigns itself would lag there for ever
    enter(f, &a);
    assert_true(committed(f, "t", PARTITIONS) == 0 && committed(f, "t", 1) == -1);
    assert_int_equal(leave(f, &a), KE_NONE);
    grow_unseen(f, PARTITIONS + 1);
    publish(f);
    assert_int_equal(committed(f, "t", PARTITIONS + 1), 0); // at once, so that a backup or an undo has it
    assert_int_equal(beat(f, &b), KE_NONE);
    assert_int_equal(committed(f, "t", PARTITIONS + 1), 0);
}

static void a_committed_or_pending_offset_is_not_replaced(void **state)
{
    struct fixture *f = *state;
    struct client a = {0}, producer = {.producer = 1, .epoch = -1, .id = SLICE_LIT("")};
    assert_int_equal(commit(f, NULL, "t", 0, 5), KE_NONE);
    grow_unseen(f, PARTITIONS);
    grow_unseen(f, PARTITIONS + 1);
    publish(f);
    assert_int_equal(commit(f, NULL, "t", PARTITIONS, 7), KE_NONE);
    assert_int_equal(commit(f, &producer, "t", PARTITIONS + 1, 8), KE_NONE);
    enter(f, &a);
    group_end_transaction(f->shard, &(struct txn_marker){.producer_id = 1, .commit = true});
    settle(f, 0);
    assert_true(committed(f, "t", PARTITIONS) == 7 && committed(f, "t", PARTITIONS + 1) == 8);
}

static void run_with_pattern(struct fixture *f, struct client *c, const char *regex, int64_t ms)
{
    c->regex = regex;
    for (; ms > 0; ms -= REBALANCE_MS / 2) {
        assert_int_equal(beat(f, c), KE_NONE);
        advance(f, REBALANCE_MS / 2);
    }
}

static void a_new_topic_counts_for_a_pattern_but_an_older_one_does_not(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    run_with_pattern(f, &a, "t", 60000);
    add_topic(f, "early", 2, 2);
    add_topic(f, "late", 3, 1);
    run_with_pattern(f, &a, "t|early", 2400000);
    run_with_pattern(f, &a, ".*", 60000);
    assert_true(committed(f, "early", 0) == 0 && committed(f, "early", 1) == 0);
    assert_true(committed(f, "t", 0) == -1 && committed(f, "late", 0) == -1);
}

static void a_mirror_brings_the_offsets_of_its_copies_itself(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    act_as_mirror(f, 1, false);
    enter(f, &a);
    grow_unseen(f, PARTITIONS);
    publish(f);
    assert_int_equal(committed(f, "t", PARTITIONS), -1);
}

TEST_GROUP("new_partitions")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(a_partition_that_is_added_under_a_member_starts_at_its_beginning),
        GROUP_TEST(so_does_one_that_was_added_while_the_group_and_its_coordinator_were_away),
        GROUP_TEST(a_committed_or_pending_offset_is_not_replaced),
        GROUP_TEST(a_new_topic_counts_for_a_pattern_but_an_older_one_does_not),
        GROUP_TEST(a_mirror_brings_the_offsets_of_its_copies_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
