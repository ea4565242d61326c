// SPDX-License-Identifier: Apache-2.0
// The rates of a rate counter.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/rate_counter.h"
#include "tests/unit/test_group.h"

#define SECONDS(n) ((uint64_t)(n)*1000000)

static int64_t per_minute(struct rate_counter c, int since, int now)
{
    return (int64_t)(rate_counter_rate(c, SECONDS(since), SECONDS(now)) * 60.001);
}

static void a_steady_rate_is_exact_and_ends_after_fifteen_seconds(void **state)
{
    struct rate_counter c = {0};
    for (int second = 100; second < 200; second++) {
        rate_counter_add(&c, SECONDS(second), 7);
        assert_int_equal(per_minute(c, 100, second + 1), 7 * 60);
    }
    assert_int_equal(per_minute(c, 100, 210), 0);
    assert_int_equal(c.total, 700);
}

static void counters_of_different_ages_merge(void **state)
{
    struct rate_counter early = {0}, late = {0};
    rate_counter_add(&early, SECONDS(101), 1);
    rate_counter_add(&late, SECONDS(106), 2);
    rate_counter_merge(&early, late, SECONDS(110));
    assert_int_equal(per_minute(early, 0, 110), 18);
    assert_int_equal(per_minute(early, 0, 115), 12);
    assert_int_equal(rate_round(0.2), 1);
}

static void the_clock_may_go_back(void **state)
{
    struct rate_counter c = {0};
    rate_counter_add(&c, SECONDS(100), 1);
    rate_counter_add(&c, SECONDS(100) - 1, 1);
    assert_int_equal(per_minute(c, 0, 100), 12);
    rate_counter_add(&c, SECONDS(50), 1);
    assert_int_equal(per_minute(c, 0, 50), 6);
}

TEST_GROUP("rate_counter")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_steady_rate_is_exact_and_ends_after_fifteen_seconds),
        cmocka_unit_test(counters_of_different_ages_merge),
        cmocka_unit_test(the_clock_may_go_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
