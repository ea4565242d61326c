// SPDX-License-Identifier: Apache-2.0
// The outlook of groups that are well and of groups that are not, and what the sum leaves out.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/arrivals.h"
#include "core/base/consumer_lag.h"
#include "tests/unit/test_group.h"

#define PER_SECOND INT64_C(3600)
#define SECOND INT64_C(1000)
#define DAY (86400 * SECOND)

// Ten records a second are written and read. The last commit is `age_s` old, and has left `left_s` of them.
static struct partition_lag steady(int64_t interval_s, int64_t age_s, int64_t left_s)
{
    return (struct partition_lag){.topic = SLICE_LIT("orders"),
                                  .lag = 10 * (age_s + left_s),
                                  .lag_ms = (age_s + left_s) * SECOND,
                                  .waited_ms = (age_s + left_s) * SECOND,
                                  .read_per_hour = 10 * PER_SECOND,
                                  .written_per_hour = 10 * PER_SECOND,
                                  .commit_age_ms = age_s * SECOND,
                                  .commit_interval_ms = interval_s * SECOND};
}

static struct partition_lag stopped(int64_t interval_s, int64_t age_s)
{
    struct partition_lag p = steady(interval_s, age_s, 0);
    p.read_per_hour = 0;
    return p;
}

static struct consumer_lag judge_both(struct partition_lag first, struct partition_lag second)
{
    struct lag_sum sum = {0};
    consumer_lag_add(&sum, &first);
    consumer_lag_add(&sum, &second);
    return consumer_lag_judge(&sum);
}

static bool is_stuck_beside(struct partition_lag p, struct partition_lag other, int64_t expired)
{
    struct lag_sum sum = {0};
    const struct partition_lag current = steady(5, 1, 0);
    consumer_lag_add(&sum, &p);
    consumer_lag_add(&sum, &other);
    consumer_lag_add(&sum, &current);
    return consumer_lag_is_stuck(&sum, &p, expired);
}

static struct partition_lag placed(const char *topic, enum lag_position position)
{
    return (struct partition_lag){
        .topic = slice_str(topic), .position = position, .lag = 9999, .lag_ms = DAY};
}

static enum outlook outlook_of(struct partition_lag p)
{
    return judge_both(p, placed("orders", LAG_UNUSED)).outlook;
}

static void a_group_keeps_up_at_every_moment_of_any_interval(void **state)
{
    static const int64_t intervals_s[] = {1, 5, 30, 60, 600, 3600};
    for (size_t i = 0; i < sizeof intervals_s / sizeof *intervals_s; i++)
        for (int64_t age_s = 0; age_s <= intervals_s[i] + 2; age_s++) {
            struct partition_lag p = steady(intervals_s[i], age_s, 1);
            assert_int_equal(outlook_of(p), OUTLOOK_KEEPING_UP);
            p.lag_ms = DAY; // old timestamps
            assert_int_equal(outlook_of(p), OUTLOOK_KEEPING_UP);
            p.lag_ms = 0; // timestamps of the future
            assert_int_equal(outlook_of(p), OUTLOOK_KEEPING_UP);
        }
}

static void a_group_is_not_reading_only_after_three_of_its_intervals(void **state)
{
    assert_int_equal(outlook_of(stopped(5, 29)), OUTLOOK_UNKNOWN);
    assert_int_equal(outlook_of(stopped(5, 30)), OUTLOOK_NOT_READING);
    assert_int_equal(outlook_of(stopped(60, 179)), OUTLOOK_UNKNOWN);
    assert_int_equal(outlook_of(stopped(60, 180)), OUTLOOK_NOT_READING);
    assert_int_equal(outlook_of(stopped(-1, 60)), OUTLOOK_UNKNOWN);
    assert_int_equal(outlook_of(stopped(-1, 900)), OUTLOOK_NOT_READING);
    struct partition_lag p = stopped(60, 100);
    assert_false(is_stuck_beside(p, p, 0));
    p = stopped(60, 180);
    assert_true(is_stuck_beside(p, p, 0));
    assert_false(is_stuck_beside(p, p, 1));
    p.commit_age_ms = SECOND; // it repeats its offset
    assert_int_equal(outlook_of(p), OUTLOOK_NOT_READING);
}

static void a_rare_record_gets_its_time_but_not_a_day(void **state)
{
    struct partition_lag p = stopped(86400, 86400);
    p.lag = 1;
    p.written_per_hour = 0;
    p.lag_ms = p.waited_ms = 4 * SECOND;
    assert_int_equal(outlook_of(p), OUTLOOK_KEEPING_UP);
    p.lag_ms = p.waited_ms = 900 * SECOND;
    p.commit_age_ms += p.lag_ms;
    assert_int_equal(outlook_of(p), OUTLOOK_NOT_READING);
}

static void old_timestamps_count_against_no_group(void **state)
{
    struct partition_lag p = stopped(60, 3600); // after a quiet hour
    p.lag_ms = 3 * DAY;
    p.written_per_hour = 0;
    for (p.waited_ms = -1; p.waited_ms < 180 * SECOND; p.waited_ms += SECOND)
        assert_int_equal(outlook_of(p), OUTLOOK_UNKNOWN);
    assert_int_equal(outlook_of(p), OUTLOOK_NOT_READING);
}

static void few_samples_never_overstate_a_wait_and_keep_half_of_it(void **state)
{
    struct arrivals a = {0};
    for (int64_t s = 10; s <= 86400; s += 10) // one record a second
        arrivals_note(&a, s, s * SECOND);
    assert_int_equal(a.count, ARRIVALS_MAX);
    for (int64_t s = 30; s <= 86400; s++)
        assert_in_range(arrivals_waited_ms(&a, 86400 - s, DAY), s * SECOND / 2, s * SECOND);
    assert_int_equal(arrivals_waited_ms(&a, 86400, DAY), 0);
    arrivals_note(&a, -1, DAY);
    assert_int_equal(arrivals_waited_ms(&a, 0, DAY), 0);
    arrivals_fini(&a);
}

static void a_backlog_is_judged_by_the_rates(void **state)
{
    struct partition_lag p = steady(5, 0, 500);
    assert_int_equal(outlook_of(p), OUTLOOK_NOT_GAINING);
    p.read_per_hour = 20 * PER_SECOND;
    assert_int_equal(judge_both(p, steady(5, 1, 0)).catch_up_ms, 500 * SECOND);
    p.read_per_hour = PER_SECOND;
    assert_int_equal(outlook_of(p), OUTLOOK_FALLING_BEHIND);
    struct partition_lag busy = steady(5, 1, 0);
    busy.read_per_hour = busy.written_per_hour = 100000 * PER_SECOND;
    assert_int_equal(judge_both(p, busy).outlook, OUTLOOK_FALLING_BEHIND);
    p.written_per_hour = -1;
    assert_int_equal(outlook_of(p), OUTLOOK_UNKNOWN);
    for (int64_t left_s = 5; left_s <= 30; left_s += 5) { // as after a burst
        p = steady(5, 0, left_s);
        p.read_per_hour = PER_SECOND;
        assert_int_equal(outlook_of(p), OUTLOOK_UNKNOWN);
    }
}

static void markers_are_nothing_to_read_but_records_of_the_future_are(void **state)
{
    struct partition_lag p = stopped(5, 3600);
    p.lag_ms = p.written_per_hour = 0;
    assert_int_equal(outlook_of(p), OUTLOOK_NOT_READING);
    p.position = LAG_AT_MARKERS;
    assert_int_equal(outlook_of(p), OUTLOOK_CAUGHT_UP);
}

static void only_a_silent_leader_hides_the_outlook(void **state)
{
    static const struct {
        const char *topic;
        enum lag_position position;
        bool partial;
        enum outlook outlook;
    } cases[] = {{"changelog", LAG_UNCOMMITTED, false, OUTLOOK_KEEPING_UP},
                 {"orders", LAG_UNCOMMITTED, true, OUTLOOK_KEEPING_UP},
                 {"former", LAG_ABANDONED, false, OUTLOOK_KEEPING_UP},
                 {"orders", LAG_UNANSWERED, true, OUTLOOK_UNKNOWN}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct consumer_lag lag = judge_both(placed(cases[i].topic, cases[i].position), steady(5, 2, 0));
        assert_int_equal(lag.lag, 20);
        assert_int_equal(lag.lag_ms, 2 * SECOND);
        assert_int_equal(lag.partial, cases[i].partial);
        assert_int_equal(lag.outlook, cases[i].outlook);
    }
    assert_int_equal(outlook_of(placed("orders", LAG_UNCOMMITTED)), OUTLOOK_UNKNOWN);
}

static void the_time_lag_is_at_least_the_wait(void **state)
{
    assert_int_equal(consumer_lag_time(0, 55 * SECOND), 55 * SECOND);
    assert_int_equal(consumer_lag_time(DAY, 55 * SECOND), DAY);
    assert_int_equal(consumer_lag_time(SECOND, -1), SECOND);
    assert_int_equal(consumer_lag_time(-1, SECOND), -1);
}

static void a_partition_that_waits_for_its_turn_is_not_stuck(void **state)
{
    struct partition_lag other = steady(5, 1, 500);
    assert_false(is_stuck_beside(stopped(5, 100), other, 0));
    other.read_per_hour = -1; // after its first commit
    assert_false(is_stuck_beside(stopped(5, 100), other, 0));
    assert_true(is_stuck_beside(stopped(5, 100), steady(5, 1, 0), 0));
}

static void the_rates_of_partitions_that_are_read_in_turn_are_not_added(void **state)
{
    static const struct {
        int64_t before, now; // records a second, against 20 that are written
        enum outlook outlook;
        int64_t shown;
    } cases[] = {{15, 15, OUTLOOK_UNKNOWN, -1},
                 {12, 4, OUTLOOK_UNKNOWN, -1},
                 {40, 40, OUTLOOK_CATCHING_UP, 40 * PER_SECOND},
                 {4, 4, OUTLOOK_FALLING_BEHIND, 8 * PER_SECOND}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct partition_lag before = steady(5, 20, 500);
        struct partition_lag now = steady(50, 1, 500);
        before.read_per_hour = cases[i].before * PER_SECOND;
        now.read_per_hour = cases[i].now * PER_SECOND;
        assert_int_equal(judge_both(before, now).outlook, cases[i].outlook);
        assert_int_equal(judge_both(before, now).read_per_hour, cases[i].shown);
    }
    struct partition_lag p = steady(5, 1, 500); // side by side
    p.read_per_hour = 15 * PER_SECOND;
    assert_int_equal(judge_both(p, p).outlook, OUTLOOK_CATCHING_UP);
    struct partition_lag left = p; // for a partition that has just had its first two commits
    left.commit_age_ms += 5 * SECOND;
    left.commit_interval_ms = p.commit_interval_ms = 6 * SECOND;
    assert_int_equal(judge_both(left, p).outlook, OUTLOOK_UNKNOWN);
}

static void a_group_must_also_outrun_the_writes_where_it_has_no_commit_yet(void **state)
{
    struct partition_lag p = steady(5, 1, 500);
    struct partition_lag unread = placed("orders", LAG_UNCOMMITTED);
    p.read_per_hour = 15 * PER_SECOND;
    unread.written_per_hour = 10 * PER_SECOND;
    assert_int_equal(judge_both(p, unread).outlook, OUTLOOK_UNKNOWN);
    assert_int_equal(judge_both(unread, p).outlook, OUTLOOK_UNKNOWN);
    unread.topic = SLICE_LIT("changelog");
    assert_int_equal(judge_both(unread, p).outlook, OUTLOOK_CATCHING_UP);
}

static void the_largest_offsets_do_not_overflow(void **state)
{
    struct partition_lag p = steady(5, 0, 500);
    p.lag = INT64_MAX;
    p.read_per_hour = 20 * PER_SECOND;
    assert_int_equal(judge_both(p, p).lag, INT64_MAX);
    assert_true(judge_both(p, p).catch_up_ms > 0);
}

TEST_GROUP("consumer_lag")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_keeps_up_at_every_moment_of_any_interval),
        cmocka_unit_test(a_group_is_not_reading_only_after_three_of_its_intervals),
        cmocka_unit_test(a_rare_record_gets_its_time_but_not_a_day),
        cmocka_unit_test(old_timestamps_count_against_no_group),
        cmocka_unit_test(few_samples_never_overstate_a_wait_and_keep_half_of_it),
        cmocka_unit_test(a_backlog_is_judged_by_the_rates),
        cmocka_unit_test(markers_are_nothing_to_read_but_records_of_the_future_are),
        cmocka_unit_test(only_a_silent_leader_hides_the_outlook),
        cmocka_unit_test(the_time_lag_is_at_least_the_wait),
        cmocka_unit_test(a_partition_that_waits_for_its_turn_is_not_stuck),
        cmocka_unit_test(the_rates_of_partitions_that_are_read_in_turn_are_not_added),
        cmocka_unit_test(a_group_must_also_outrun_the_writes_where_it_has_no_commit_yet),
        cmocka_unit_test(the_largest_offsets_do_not_overflow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
