// SPDX-License-Identifier: Apache-2.0
// Committed offsets: who may commit, and when offsets and groups go away.
#include "core/protocol/copied_offset.h"
#include "tests/unit/core/group/fixture.h"

#include "core/group/summary.h"
#include "tests/unit/test_group.h"

#define RETENTION_MS (7LL * 24 * 3600 * 1000)
#define CHECK_MS 600000

static void only_current_members_commit_in_an_active_group(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    assert_int_equal(commit(f, NULL, "t", 0, 1), KE_NONE);
    form_group(f, &a, &b);
    assert_int_equal(commit(f, NULL, "t", 0, 9), KE_UNKNOWN_MEMBER_ID);
    assert_int_equal(join(f, &a), HELD);
    assert_int_equal(commit(f, &b, "t", 0, 2), KE_NONE);
    assert_int_equal(join(f, &b), KE_NONE);
    assert_int_equal(commit(f, &a, "t", 0, 9), KE_ILLEGAL_GENERATION);
    assert_int_equal(commit(f, &b, "t", 0, 9), KE_REBALANCE_IN_PROGRESS);
    reload(f, true);
    assert_int_equal(committed(f, "t", 0), 2);
}

static void a_copied_offset_is_only_for_the_topic_that_the_mirror_saw(void **state)
{
    struct fixture *f = *state;
    act_as_mirror(f, 77, false);
    assert_int_equal(commit(f, NULL, "t", 0, 9), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(committed(f, "t", 0), -1);
}

static void a_copied_offset_that_arrives_after_the_promotion_is_refused(void **state)
{
    struct fixture *f = *state;
    act_as_mirror(f, 1, false);
    assert_int_equal(commit(f, NULL, "t", 0, 9), KE_NONE);
    act_as_mirror(f, 1, true);
    assert_int_equal(commit(f, NULL, "t", 0, 3), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(committed(f, "t", 0), 9);
}

static void refused_commits_create_nothing(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(commit(f, NULL, "t", PARTITIONS, 1), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(commit(f, NULL, "t", -1, 1), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(commit(f, NULL, "other", 0, 1), KE_UNKNOWN_TOPIC_OR_PARTITION);
    configure(f, "offset.metadata.max.bytes", "3");
    assert_int_equal(commit(f, NULL, "t", 0, 1), KE_OFFSET_METADATA_TOO_LARGE);
    assert_string_equal(listed_as(f), "absent");
}

static struct fixture *with_retention(void **state)
{
    configure(*state, "offsets.retention.minutes", "10080");
    return *state;
}

static void offsets_without_members_expire_one_by_one(void **state)
{
    struct fixture *f = with_retention(state);
    assert_int_equal(commit(f, NULL, "t", 3, 30), KE_NONE);
    advance(f, RETENTION_MS - CHECK_MS);
    assert_int_equal(commit(f, NULL, "t", 1, 10), KE_NONE);
    assert_int_equal(committed(f, "t", 3), 30);
    advance(f, CHECK_MS);
    assert_int_equal(committed(f, "t", 3), -1);
    assert_int_equal(committed(f, "t", 1), 10);
    advance(f, RETENTION_MS);
    reload(f, false);
    assert_string_equal(listed_as(f), "absent");
}

static void check_retention_of_member(struct fixture *f, struct client *c)
{
    add_topic(f, "unsubscribed", 2, 1);
    assert_int_equal(commit(f, c, "t", 0, 5), KE_NONE);
    assert_int_equal(commit(f, c, "unsubscribed", 0, 5), KE_NONE);
    for (int64_t ms = 0; ms <= RETENTION_MS; ms += SESSION_MS - 1) {
        advance(f, SESSION_MS - 1);
        assert_int_equal(c->joined ? heartbeat(f, c) : beat(f, c), KE_NONE);
    }
    assert_int_equal(committed(f, "unsubscribed", 0), -1);
    assert_int_equal(leave(f, c), KE_NONE);
    reload(f, true);
    advance(f, RETENTION_MS - CHECK_MS);
    assert_int_equal(committed(f, "t", 0), 5);
    advance(f, CHECK_MS);
    assert_string_equal(listed_as(f), "absent");
}

static void retention_starts_when_a_classic_group_becomes_empty(void **state)
{
    struct fixture *f = with_retention(state);
    struct client a = {0};
    assert_int_equal(join(f, &a), KE_NONE);
    assert_int_equal(sync_group(f, &a), KE_NONE);
    check_retention_of_member(f, &a);
}

static void retention_starts_when_a_consumer_group_becomes_empty(void **state)
{
    struct fixture *f = with_retention(state);
    struct client a = {.id = SLICE_LIT("a")};
    assert_int_equal(beat(f, &a), KE_NONE);
    check_retention_of_member(f, &a);
}

static void a_recreated_topic_has_no_offsets(void **state)
{
    struct fixture *f = *state;
    for (uint64_t id = 1; id <= 2; id++) {
        assert_int_equal(commit(f, NULL, "t", 0, 5), KE_NONE);
        history_record(&f->metadata, METADATA_REMOVE_TOPIC, 0)->remove_topic.topic_id = uuid_number(id);
        assert_int_equal(history_apply(&f->metadata), 0);
        if (id == 2)
            reload(f, false); // no coordinator saw the deletion
        add_topic(f, "t", id + 1, 1);
        assert_int_equal(committed(f, "t", 0), -1);
    }
}

static void only_empty_groups_are_deleted(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    assert_int_equal(group_delete(f->shard, new_call(f, 2), GROUP), KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(commit(f, &a, "t", 0, 5), KE_NONE);
    assert_int_equal(group_delete(f->shard, new_call(f, 2), GROUP), KE_NON_EMPTY_GROUP);
    assert_int_equal(leave(f, &a), KE_NONE);
    assert_int_equal(group_delete(f->shard, new_call(f, 2), GROUP), KE_NONE);
    advance(f, 0);
    reload(f, false);
    assert_string_equal(listed_as(f), "absent");
}

static void unknown_record_types_are_skipped_and_malformed_records_refused(void **state)
{
    struct fixture *f = *state;
    struct record future = {.key = SLICE_LIT("\0\177\0\1g"), .value = SLICE_LIT("\0\0?")};
    struct record truncated = {.key = SLICE_LIT("\0\2\0\1g"), .value = SLICE_LIT("\0\3\0")};
    assert_int_equal(group_shard_type.replay(f->shard, &future, NULL), 0);
    assert_int_equal(group_shard_type.replay(f->shard, &truncated, NULL), ERR_CORRUPT);
    assert_int_equal(group_shard_type.replay(f->shard, &(struct record){0}, NULL), ERR_CORRUPT);
    assert_string_equal(listed_as(f), "absent");
}

static void send_offset(struct fixture *f, int64_t producer, partition_id partition, log_offset offset)
{
    assert_int_equal(commit(f, &(struct client){.epoch = -1, .producer = producer}, "t", partition, offset),
                     KE_NONE);
}

static void end_transaction(struct fixture *f, int64_t producer, bool commits)
{
    group_end_transaction(f->shard, &(struct txn_marker){.producer_id = producer, .commit = commits});
    advance(f, 0);
}

static void the_later_offset_wins_whichever_transaction_ends_first(void **state)
{
    struct fixture *f = *state;
    for (partition_id p = 0; p < 3; p++)
        send_offset(f, 1, p, 10);
    send_offset(f, 2, 0, 20);
    assert_int_equal(commit(f, NULL, "t", 1, 30), KE_NONE);
    send_offset(f, 3, 2, 40);
    reload(f, false);
    assert_int_equal(committed(f, "t", 0), -1);
    end_transaction(f, 3, false);
    end_transaction(f, 2, true);
    end_transaction(f, 1, true);
    for (int loads = 0; loads < 2; loads++, reload(f, false))
        assert_true(committed(f, "t", 0) == 20 && committed(f, "t", 1) == 30 && committed(f, "t", 2) == 10);
}

static void pending_offsets_outlast_retention_but_not_their_group(void **state)
{
    struct fixture *f = with_retention(state);
    send_offset(f, 1, 0, 10);
    advance(f, RETENTION_MS + CHECK_MS);
    end_transaction(f, 1, true);
    assert_int_equal(committed(f, "t", 0), 10);
    send_offset(f, 1, 1, 20);
    assert_int_equal(group_delete(f->shard, new_call(f, 2), GROUP), KE_NONE);
    end_transaction(f, 1, true);
    reload(f, false);
    assert_string_equal(listed_as(f), "absent");
}

static void a_transaction_cannot_commit_for_a_former_generation(void **state)
{
    struct fixture *f = *state;
    struct client a = {.producer = 1};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(commit(f, &a, "t", 0, 1), KE_NONE);
    a.epoch--;
    assert_int_equal(commit(f, &a, "t", 0, 2), KE_ILLEGAL_GENERATION);
    end_transaction(f, 1, true);
    assert_int_equal(committed(f, "t", 0), 1);
}

// The summary has been filled by other shards: it has room for a group with members only.
static void a_full_summary_counts_groups_instead_of_listing_them(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    struct kp_describe_broker_stats_response out = {0};
    struct group_summary summary = {.out = &out,
                                    .arena = new_call(f, 0)->arena,
                                    .offsets_left = 9,
                                    .groups_max = 1,
                                    .groups_listed = {1, 0}};
    assert_int_equal(commit(f, NULL, "t", 0, 1), KE_NONE);
    group_summarize(f->shard, &summary);
    form_group(f, &a, &b);
    for (int i = 0; i < 3; i++)
        group_summarize(f->shard, &summary);
    assert_int_equal(out.groups_count, 1);
    assert_int_equal(out.groups[0].size, 2);
    assert_int_equal(out.offsets_left_out, 3);
    assert_int_equal(out.groups_left_out_count, 2);
    assert_true(slice_equal_str(out.groups_left_out[0].state, "Empty"));
    assert_int_equal(out.groups_left_out[0].count, 1);
    assert_true(slice_equal_str(out.groups_left_out[1].state, "Stable"));
    assert_int_equal(out.groups_left_out[1].count, 2);
}

TEST_GROUP("offsets")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(only_current_members_commit_in_an_active_group),
        GROUP_TEST(a_copied_offset_is_only_for_the_topic_that_the_mirror_saw),
        GROUP_TEST(a_copied_offset_that_arrives_after_the_promotion_is_refused),
        GROUP_TEST(refused_commits_create_nothing),
        GROUP_TEST(a_full_summary_counts_groups_instead_of_listing_them),
        GROUP_TEST(offsets_without_members_expire_one_by_one),
        GROUP_TEST(retention_starts_when_a_classic_group_becomes_empty),
        GROUP_TEST(retention_starts_when_a_consumer_group_becomes_empty),
        GROUP_TEST(a_recreated_topic_has_no_offsets),
        GROUP_TEST(only_empty_groups_are_deleted),
        GROUP_TEST(unknown_record_types_are_skipped_and_malformed_records_refused),
        GROUP_TEST(the_later_offset_wins_whichever_transaction_ends_first),
        GROUP_TEST(pending_offsets_outlast_retention_but_not_their_group),
        GROUP_TEST(a_transaction_cannot_commit_for_a_former_generation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
