// SPDX-License-Identifier: Apache-2.0
// What explains a group's lag: its rebalances, its rate of reading, and its commit interval.
#include "core/group/classic.h"
#include "core/group/offsets.h"
#include "tests/unit/core/group/share_fixture.h"
#include "tests/unit/test_group.h"

#define PER_SECOND INT64_C(3600)

static void a_classic_group_names_each_cause_and_counts_each_generation(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    assert_int_equal(commit(f, &a, "t", 0, 1), KE_NONE);
    assert_int_equal(leave(f, &a), KE_NONE);
    advance(f, REBALANCE_MS);
    assert_string_equal(rebalance_causes(f),
                        "3: no JoinGroup within the rebalance timeout; "
                        "left: closed, or exceeded max.poll.interval.ms (20000); joined; joined");
    advance(f, 3000000);
    assert_memory_equal(rebalance_causes(f), "3: no", 5);
    advance(f, 600000);
    assert_memory_equal(rebalance_causes(f), "0: no", 5);
}

static void a_consumer_group_counts_no_heartbeat(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    for (int i = 0; i < 3; i++)
        assert_int_equal(beat(f, &a), KE_NONE);
    advance(f, SESSION_MS);
    assert_string_equal(rebalance_causes(f), "2: session timeout; joined");
}

static void a_share_group_names_members_and_topics(void **state)
{
    struct share_fixture *sf = *state;
    struct worker w = {.id = "w", .topics = "tu"};
    share_join(sf, &w);
    add_topic(sf->f, "u", 2, 2);
    assert_int_equal(share_beat(sf, &w, false), KE_NONE);
    serve(sf);
    share_leave(sf, &w);
    assert_string_equal(rebalance_causes(sf->f),
                        "3: left; the subscribed topics or their partitions changed; joined");
}

static void causes_are_bounded_and_a_flood_leaves_those_of_others(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    const struct member odd = {.client_id = SLICE_LIT("a\xff")};
    const struct rebalance_causes *all = &group_shard_of(f->shard)->rebalance_causes;
    assert_int_equal(beat(f, &a), KE_NONE);
    for (int i = 0; i < 100; i++) {
        struct group *g = group_find_or_add(f->shard, slice_of(&i, sizeof i));
        classic_create(g);
        for (int k = 0; k < 1000; k++)
            rebalances_note(g, &odd, "flood");
        if (i == 0)
            assert_int_equal(all->count, 1 + REBALANCE_CAUSES_MAX);
    }
    assert_int_equal(all->count, SHARD_REBALANCE_CAUSES_MAX);
    assert_string_equal(rebalance_causes(f), "1:");
    for (int i = 0; i < 100; i++)
        group_free(group_find(f->shard, slice_of(&i, sizeof i)));
    assert_int_equal(all->count, 0);
}

static int64_t read_rate(struct fixture *f)
{
    const struct topic_offsets *t = offsets_of(group_find(f->shard, GROUP), SLICE_LIT("t"));
    return offsets_read_per_hour(offsets_find(t, 0), f->shard->wall);
}

static void the_rate_of_reading_holds_between_commits_of_any_interval(void **state)
{
    struct fixture *f = *state;
    for (int64_t seconds = 1; seconds <= 625; seconds *= 5) {
        for (int i = 0; i < 40; i++) {
            assert_int_equal(commit(f, NULL, "t", 0, i * seconds * 7), KE_NONE);
            if (i == 0)
                assert_int_equal(read_rate(f), -1);
            advance(f, seconds * 1000);
            if (i > 0)
                assert_int_equal(read_rate(f), 7 * PER_SECOND);
        }
        advance(f, seconds * 1000 + 30000);
        assert_int_equal(read_rate(f), 0);
    }
}

static void a_long_pause_does_not_dilute_the_rate_after_it(void **state)
{
    struct progress p = {0};
    progress_add(&p, 0, 10, 3600000);
    progress_add(&p, 10, 510, 5000);
    assert_int_equal(progress_per_hour(&p, 0), 100 * PER_SECOND);
    progress_add(&p, 0, INT64_MAX, 0);
    assert_true(progress_per_hour(&p, 0) > 0);
}

static int64_t interval_after(struct fixture *f, int64_t gap_ms, int commits)
{
    for (int i = 0; i < commits; i++) {
        advance(f, gap_ms);
        assert_int_equal(commit(f, NULL, "t", 0, committed(f, "t", 0) + 1), KE_NONE);
    }
    const struct topic_offsets *t = offsets_of(group_find(f->shard, GROUP), SLICE_LIT("t"));
    return commit_interval_ms(&offsets_find(t, 0)->interval);
}

static void the_interval_outlasts_early_commits_and_a_new_coordinator(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(interval_after(f, 0, 1), -1);
    assert_int_equal(interval_after(f, 60000, 2), 60000);
    assert_int_equal(interval_after(f, 100, 50), 60000);
    advance(f, 45000);
    assert_true(read_rate(f) > 0);
    reload(f, false);
    assert_int_equal(interval_after(f, 0, 0), 60000);
    assert_int_equal(interval_after(f, 5000, 5), 5000);
}

static void a_long_gap_is_an_interval_only_if_it_repeats(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(interval_after(f, 3600000, 2), 300000);
    assert_int_equal(interval_after(f, 3600000, 1), 3600000);
}

TEST_GROUP("lag")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(a_classic_group_names_each_cause_and_counts_each_generation),
        GROUP_TEST(a_consumer_group_counts_no_heartbeat),
        SHARE_TEST(a_share_group_names_members_and_topics),
        GROUP_TEST(causes_are_bounded_and_a_flood_leaves_those_of_others),
        GROUP_TEST(the_rate_of_reading_holds_between_commits_of_any_interval),
        GROUP_TEST(a_long_pause_does_not_dilute_the_rate_after_it),
        GROUP_TEST(the_interval_outlasts_early_commits_and_a_new_coordinator),
        GROUP_TEST(a_long_gap_is_an_interval_only_if_it_repeats),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
