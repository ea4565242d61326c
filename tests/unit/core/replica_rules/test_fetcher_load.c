// SPDX-License-Identifier: Apache-2.0
// When a leader gets more fetchers, and when fewer.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/replica_rules/fetcher_load.h"
#include "tests/unit/test_group.h"

#define LOOPS 32
#define SECOND 1000000ULL

static struct fetcher_load load;
static mono_us now;

// Every fetcher reports once a second. Returns the width afterwards.
static unsigned work(unsigned seconds, unsigned loop_percent, unsigned own_percent)
{
    const struct fetcher_report report = {SECOND, loop_percent * SECOND / 100, own_percent * SECOND / 100};
    for (; seconds > 0; seconds--) {
        now += SECOND;
        for (unsigned fetchers = load.width; fetchers > 0; fetchers--)
            fetcher_load_review(&load, &report, LOOPS, now);
    }
    return load.width;
}

static int begin(void **state)
{
    load = (struct fetcher_load){.width = 1};
    now = 100 * SECOND;
    return 0;
}

static void a_busy_fetcher_gets_company_up_to_one_for_each_loop(void **state)
{
    assert_int_equal(work(60, 15, 15), 1);
    assert_int_equal(work(1, 90, 80), 8);
    assert_int_equal(work(1, 90, 80), LOOPS);
    assert_int_equal(work(60, 90, 80), LOOPS);
}

static void a_loop_that_others_keep_busy_adds_no_fetchers(void **state)
{
    assert_int_equal(work(60, 100, 2), 1);
}

static void fetchers_go_once_fewer_would_have_little_to_do(void **state)
{
    assert_int_equal(work(1, 90, 80), 8);
    assert_int_equal(work(60, 10, 10), 8);
    assert_int_equal(work(5, 0, 0), 8);
    assert_int_equal(work(20, 0, 0), 1);
}

TEST_GROUP("fetcher_load")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_busy_fetcher_gets_company_up_to_one_for_each_loop, begin),
        cmocka_unit_test_setup(a_loop_that_others_keep_busy_adds_no_fetchers, begin),
        cmocka_unit_test_setup(fetchers_go_once_fewer_would_have_little_to_do, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
