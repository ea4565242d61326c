// SPDX-License-Identifier: Apache-2.0
// The depth and the window of a follower's fetches, the pace of the leader's answers, and both cursors.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/replica_rules/fetch_pipeline.h"
#include "core/replica_rules/partition_state.h"
#include "tests/unit/test_group.h"

#define KIB 1024
#define MIB (1 << 20)
#define SECOND_US 1000000

static struct pipeline_follower follower;
static mono_us now;

static int begin(void **unused)
{
    follower = (struct pipeline_follower){0};
    now = SECOND_US;
    return 0;
}

// The leader has held the fetch for `held_us`, and `unread` bytes were on their way with this response.
static void receive(mono_us held_us, mono_us transit_us, size_t bytes, int64_t unread)
{
    struct kp_pipeline_response r = {.sent_at = now, .held_us = held_us, .unread_bytes = unread};
    now += held_us + transit_us;
    pipeline_follower_answered(&follower, &r, bytes, 0, now);
}

static void trickle_for(int seconds, mono_us round_trip_us)
{
    for (int i = 0; i < 2 * seconds; i++)
        receive(SECOND_US / 2, round_trip_us, 100, 100);
}

static struct kp_pipeline_request request(void)
{
    return pipeline_follower_request(&follower, false, now);
}

static void a_near_follower_sends_one_fetch_at_a_time_however_long_they_are_held(void **unused)
{
    trickle_for(10, 200);
    assert_int_equal(request().depth, 1);
}

static void one_slow_response_begins_no_pipeline(void **unused)
{
    receive(0, 20000, 100, 100);
    assert_int_equal(request().depth, 1);
    trickle_for(1, 200);
    assert_int_equal(request().depth, 1);
}

static void the_fetches_cover_any_round_trip(void **unused)
{
    for (mono_us round_trip = 600; round_trip < SECOND_US; round_trip *= 2) {
        trickle_for(5, round_trip);
        assert_in_range(request().depth, 2, PIPELINE_DEPTH_MAX);
        assert_true((mono_us)request().depth * request().interval_us > round_trip);
    }
    receive(0, 200, 0, 0);
    assert_int_equal(request().depth, 1);
}

static void an_idle_follower_sends_one_fetch_at_a_time(void **unused)
{
    trickle_for(2, 10000);
    for (int i = 0; i < 10; i++)
        receive(SECOND_US / 2, 10000, 0, 0);
    assert_int_equal(request().depth, 1);
    receive(0, 10000, 100, 100);
    assert_int_equal(request().depth, PIPELINE_DEPTH_MAX);
}

static void a_queue_of_its_own_records_is_no_distance(void **unused)
{
    trickle_for(2, 2000);
    uint32_t depth = request().depth;
    for (int i = 0; i < 100; i++)
        receive(0, SECOND_US / 2, MIB, MIB);
    assert_int_equal(request().depth, depth);
}

static void the_window_grows_on_a_wide_link_and_shrinks_on_a_narrow_one(void **unused)
{
    trickle_for(2, 30000);
    for (int i = 0; i < 100; i++)
        receive(0, 31000, MIB, MIB);
    assert_int_equal(request().window_bytes, PIPELINE_WINDOW_BYTES_MAX);
    for (int i = 0; i < 4; i++)
        receive(0, SECOND_US, MIB, 2 * (int64_t)MIB);
    assert_in_range(request().window_bytes, 1, 64 * KIB);
}

static struct pipeline_leader leader_with(uint32_t interval_us, uint32_t window_bytes)
{
    struct pipeline_leader leader = {0};
    struct kp_pipeline_request r = {.depth = 8, .interval_us = interval_us, .window_bytes = window_bytes};
    pipeline_leader_take(&leader, r, now);
    return leader;
}

static void a_full_window_opens_when_the_follower_has_read(void **unused)
{
    struct pipeline_leader leader = leader_with(0, 100);
    assert_false(pipeline_leader_window_is_full(&leader, true));
    struct kp_pipeline_response first = pipeline_leader_answer(&leader, 60, now);
    assert_false(pipeline_leader_window_is_full(&leader, false));
    assert_true(pipeline_leader_window_is_full(&leader, true)); // memory is short
    (void)pipeline_leader_answer(&leader, 60, now);
    assert_true(pipeline_leader_window_is_full(&leader, false));
    struct kp_pipeline_request next = leader.newest;
    next.read_bytes = first.sent_bytes;
    pipeline_leader_take(&leader, next, now);
    assert_false(pipeline_leader_window_is_full(&leader, false));
}

static void after_a_burst_the_answers_keep_their_interval(void **unused)
{
    struct pipeline_leader leader = leader_with(1000, MIB);
    int answers = 0;
    for (mono_us end = now + 20000; now < end; now += 10) {
        if (pipeline_leader_delay_us(&leader, now) == 0) {
            (void)pipeline_leader_answer(&leader, 1, now);
            answers++;
        }
    }
    assert_in_range(answers, 20, 24);
}

static void a_peer_cannot_raise_the_limits(void **unused)
{
    struct pipeline_leader leader = {0};
    struct kp_pipeline_request r = {
        .read_bytes = INT64_MAX, .depth = UINT32_MAX, .interval_us = UINT32_MAX, .window_bytes = UINT32_MAX};
    pipeline_leader_take(&leader, r, now);
    assert_int_equal(leader.newest.depth, PIPELINE_DEPTH_MAX);
    (void)pipeline_leader_answer(&leader, PIPELINE_WINDOW_BYTES_MAX, now);
    assert_true(pipeline_leader_window_is_full(&leader, false));
}

static void a_leader_does_not_read_on_after_a_truncation(void **unused)
{
    struct partition_state s;
    partition_state_init(&s, 1, 0, 100, 0);
    struct fetch_cursor cursor = FETCH_CURSOR_NONE;
    fetch_cursor_seek(&cursor, &s, 40);
    cursor.offset = 90;
    fetch_cursor_seek(&cursor, &s, 50);
    assert_int_equal(cursor.offset, 90);
    partition_state_cut(&s, 60, 1);
    (void)partition_state_appended(&s, 120, 2);
    fetch_cursor_seek(&cursor, &s, 50);
    assert_int_equal(cursor.offset, 50);
    partition_state_fini(&s);
}

static void a_follower_does_not_read_on_after_a_truncation(void **unused)
{
    struct follower_cursor cursor;
    follower_cursor_reset(&cursor, 1);
    assert_false(follower_cursor_ask(&cursor, 10, 1));
    assert_true(follower_cursor_take(&cursor, (struct kp_span){10, 20}, 10, false));
    assert_true(follower_cursor_ask(&cursor, 20, 2));
    assert_false(follower_cursor_take(&cursor, (struct kp_span){20, 30}, 15, false));
    assert_false(follower_cursor_ask(&cursor, 15, 3));
    assert_true(follower_cursor_is_newer(&cursor, 2));
    assert_false(follower_cursor_is_newer(&cursor, 3));
}

TEST_GROUP("fetch_pipeline")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_near_follower_sends_one_fetch_at_a_time_however_long_they_are_held, begin),
        cmocka_unit_test_setup(one_slow_response_begins_no_pipeline, begin),
        cmocka_unit_test_setup(the_fetches_cover_any_round_trip, begin),
        cmocka_unit_test_setup(an_idle_follower_sends_one_fetch_at_a_time, begin),
        cmocka_unit_test_setup(a_queue_of_its_own_records_is_no_distance, begin),
        cmocka_unit_test_setup(the_window_grows_on_a_wide_link_and_shrinks_on_a_narrow_one, begin),
        cmocka_unit_test_setup(a_full_window_opens_when_the_follower_has_read, begin),
        cmocka_unit_test_setup(after_a_burst_the_answers_keep_their_interval, begin),
        cmocka_unit_test_setup(a_peer_cannot_raise_the_limits, begin),
        cmocka_unit_test(a_leader_does_not_read_on_after_a_truncation),
        cmocka_unit_test(a_follower_does_not_read_on_after_a_truncation)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
