// SPDX-License-Identifier: Apache-2.0
// The time that a leader's retention goes by, when its own clock or another node's is wrong.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/replica_rules/retention_clock.h"
#include "tests/unit/test_group.h"

#define TRUE_START 1700000000000LL
#define HOUR 3600000LL
#define DAY (24 * HOUR)

// A clock that is wrong by `error`, read `steady_ms` after the start.
static struct clock_reading at(int64_t steady_ms, int64_t error)
{
    return (struct clock_reading){TRUE_START + steady_ms + error, steady_ms};
}

static void a_clock_that_is_ahead_from_the_start_or_later_is_overruled(void **state)
{
    for (int64_t error_at_start = 0; error_at_start <= 8 * DAY; error_at_start += 8 * DAY) {
        struct retention_clock c;
        retention_clock_init(&c, at(0, error_at_start));
        assert_int_equal(retention_clock_now(&c, at(5, 8 * DAY), HOUR), RETENTION_TIME_NONE);
        retention_clock_witness(&c, 2, at(10, 0));
        assert_int_equal(retention_clock_now(&c, at(2 * HOUR, 8 * DAY), HOUR), at(2 * HOUR, 0).wall);
    }
}

static void one_witness_that_agrees_is_enough_and_none_moves_the_time_forward(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    retention_clock_witness(&c, 2, at(0, -DAY));
    assert_int_equal(retention_clock_now(&c, at(1, 0), HOUR), at(1, -DAY).wall);
    retention_clock_witness(&c, 3, at(0, -RETENTION_CLOCK_TOLERANCE_MS));
    assert_int_equal(retention_clock_now(&c, at(2, 0), HOUR), at(2, 0).wall);
    retention_clock_witness(&c, 4, at(0, DAY));
    assert_int_equal(retention_clock_now(&c, at(3, 0), HOUR), at(3, 0).wall);
}

static void a_corrected_witness_replaces_its_earlier_reading(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    retention_clock_witness(&c, 2, at(0, 8 * DAY));
    retention_clock_witness(&c, 2, at(1, 0));
    retention_clock_witness(&c, 3, (struct clock_reading){INT64_MAX, 1});
    assert_int_equal(retention_clock_now(&c, at(2, 8 * DAY), HOUR), at(2, 0).wall);
}

static void without_a_witness_the_clock_counts_after_running_steadily(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    assert_int_equal(retention_clock_now(&c, at(HOUR - 1, 0), HOUR), RETENTION_TIME_NONE);
    assert_int_equal(retention_clock_now(&c, at(HOUR, 0), HOUR), at(HOUR, 0).wall);
    assert_int_equal(retention_clock_now(&c, at(2 * HOUR, DAY), HOUR), RETENTION_TIME_NONE);
    assert_int_equal(retention_clock_now(&c, at(3 * HOUR, DAY), HOUR), at(3 * HOUR, DAY).wall);
}

static void a_silent_witness_is_forgotten_after_a_day_or_for_newer_ones(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    retention_clock_witness(&c, 2, at(0, -DAY));
    assert_int_equal(retention_clock_now(&c, at(DAY, 0), HOUR), at(DAY, -DAY).wall);
    assert_int_equal(retention_clock_now(&c, at(DAY + 1, 0), HOUR), at(DAY + 1, 0).wall);
    for (node_id id = 10; id < 10 + 2 * RETENTION_WITNESSES_MAX; id++)
        retention_clock_witness(&c, id, at(DAY + id, id == 10 ? 0 : -HOUR));
    assert_int_equal(retention_clock_now(&c, at(DAY + 99, 0), HOUR), at(DAY + 99, -HOUR).wall);
}

// The witness may have been the wrong one, and may be right by now.
static void only_a_recent_witness_shows_that_the_clock_is_ahead(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    retention_clock_witness(&c, 2, at(0, -HOUR));
    assert_int_equal(retention_clock_lead_ms(&c, at(RETENTION_WITNESS_RECENT_MS, 0)), HOUR);
    assert_int_equal(retention_clock_lead_ms(&c, at(RETENTION_WITNESS_RECENT_MS + 1, 0)), 0);
}

static void a_lone_node_goes_on_from_its_stored_time_and_remembers_the_jump_for_a_day(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 9 * DAY));
    retention_clock_resume(&c, TRUE_START);
    assert_int_equal(retention_clock_trusted(&c, at(HOUR - 1, 9 * DAY), HOUR), at(HOUR - 1, 0).wall);
    assert_int_equal(retention_clock_jump(&c, HOUR - 1).to, 0);
    assert_int_equal(retention_clock_trusted(&c, at(HOUR, 9 * DAY), HOUR), at(HOUR, 9 * DAY).wall);
    assert_int_equal(retention_clock_jump(&c, DAY).to, at(0, 9 * DAY).wall);
    assert_int_equal(retention_clock_jump(&c, DAY).unjumped, at(DAY, 0).wall);
    assert_int_equal(retention_clock_jump(&c, 2 * DAY).to, 0);
    assert_int_equal(retention_clock_trusted(&c, at(3 * DAY, 99 * DAY), HOUR), at(3 * DAY, 9 * DAY).wall);
    assert_int_equal(retention_clock_trusted(&c, at(3 * DAY, 0), HOUR), at(3 * DAY, 0).wall);
}

static void a_long_stop_is_no_jump_if_a_witness_agrees(void **state)
{
    struct retention_clock c;
    retention_clock_init(&c, at(0, 0));
    retention_clock_resume(&c, TRUE_START - (9 * DAY));
    retention_clock_witness(&c, 2, at(5, 0));
    assert_int_equal(retention_clock_trusted(&c, at(9, 0), HOUR), at(9, 0).wall);
    assert_int_equal(retention_clock_jump(&c, 9).to, 0);
}

TEST_GROUP("retention_clock")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_clock_that_is_ahead_from_the_start_or_later_is_overruled),
        cmocka_unit_test(one_witness_that_agrees_is_enough_and_none_moves_the_time_forward),
        cmocka_unit_test(a_corrected_witness_replaces_its_earlier_reading),
        cmocka_unit_test(without_a_witness_the_clock_counts_after_running_steadily),
        cmocka_unit_test(a_silent_witness_is_forgotten_after_a_day_or_for_newer_ones),
        cmocka_unit_test(only_a_recent_witness_shows_that_the_clock_is_ahead),
        cmocka_unit_test(a_lone_node_goes_on_from_its_stored_time_and_remembers_the_jump_for_a_day),
        cmocka_unit_test(a_long_stop_is_no_jump_if_a_witness_agrees),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
