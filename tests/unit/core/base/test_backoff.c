// SPDX-License-Identifier: Apache-2.0
// The pauses of the exponential backoff.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/backoff.h"
#include "tests/unit/test_group.h"

static void pauses_double_up_to_the_limit(void **state)
{
    const uint64_t expected[] = {0, 50, 100, 200, 400, 401, 401};
    for (uint32_t failures = 0; failures < sizeof expected / sizeof *expected; failures++)
        assert_int_equal(backoff_ms(50, 401, failures), expected[failures]);
}

static void the_limit_holds_from_the_first_pause(void **state)
{
    assert_int_equal(backoff_ms(50, 20, 1), 20);
    assert_int_equal(backoff_ms(1, 0, 1), 0);
    assert_int_equal(backoff_ms(0, 20, 100), 0);
}

static void large_values_do_not_overflow(void **state)
{
    assert_int_equal(backoff_ms(1, UINT64_MAX, 64), 1ULL << 63);
    assert_int_equal(backoff_ms(2, UINT64_MAX, 64), UINT64_MAX);
    assert_int_equal(backoff_ms(1, UINT64_MAX, 65), UINT64_MAX);
    assert_int_equal(backoff_ms(500, 30000, UINT32_MAX), 30000);
}

TEST_GROUP("backoff")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pauses_double_up_to_the_limit),
        cmocka_unit_test(the_limit_holds_from_the_first_pause),
        cmocka_unit_test(large_values_do_not_overflow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
