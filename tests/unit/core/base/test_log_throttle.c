// SPDX-License-Identifier: Apache-2.0
// Which log lines pass the throttle, and what it reports of the others.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>

#include "core/base/log_throttle.h"
#include "tests/unit/test_group.h"

#define SECOND_US 1000000ull
#define FLOOD 20000

static struct log_throttle throttle;

static int reset(void **state)
{
    throttle = (struct log_throttle){0};
    return 0;
}

// How many lines of a flood pass.
static int flood(struct log_line line, mono_us now)
{
    int passed = 0;
    for (int i = 0; i < FLOOD; i++)
        passed += log_throttle_allow(&throttle, &line, now);
    return passed;
}

static void each_kind_has_a_burst_and_then_a_rate(void **state)
{
    const struct log_line malformed = {LOG_LEVEL_WARN, "request", "malformed", ""};
    assert_int_equal(flood(malformed, 0), 60);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_WARN, "request", "refused", ""}, 0), 60);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_WARN, "log", "malformed", ""}, 0), 5000);
    assert_int_equal(flood(malformed, 5 * SECOND_US), 5);
    assert_int_equal(flood(malformed, 1000 * SECOND_US), 60);
}

static void suppressed_lines_are_reported_once(void **state)
{
    struct log_kind kind;
    (void)flood((struct log_line){LOG_LEVEL_WARN, "request", "malformed", ""}, 0);
    (void)log_throttle_allow(&throttle, &(struct log_line){LOG_LEVEL_INFO, "net", "later", ""},
                             999 * SECOND_US);
    assert_true(log_throttle_take_report(&throttle, &kind));
    assert_string_equal(kind.message, "malformed");
    assert_int_equal(kind.suppressed, FLOOD - 60);
    assert_false(log_throttle_take_report(&throttle, &kind));
}

static void only_offset_resets_are_limited_among_audit_lines(void **state)
{
    assert_int_equal(flood((struct log_line){LOG_LEVEL_INFO, "audit", "ACL created", "by=User:a"}, 0), FLOOD);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_DEBUG, "request", "handled", ""}, 0), FLOOD);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_INFO, "audit", LOG_OFFSETS_RESET, "by=User:a n=1"}, 0),
                     5000);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_INFO, "audit", LOG_OFFSETS_RESET, "by=User:a n=2"}, 0),
                     0);
    assert_int_equal(flood((struct log_line){LOG_LEVEL_INFO, "audit", LOG_OFFSETS_RESET, "by=User:b n=1"}, 0),
                     5000);
}

static void messages_that_vary_are_limited_too(void **state)
{
    char message[16];
    int passed = 0;
    for (int i = 0; i < FLOOD; i++) {
        (void)snprintf(message, sizeof message, "%d", i);
        passed += log_throttle_allow(&throttle, &(struct log_line){LOG_LEVEL_WARN, "net", message, ""}, 0);
    }
    assert_int_equal(passed, LOG_THROTTLE_KINDS - 1 + 60);
}

TEST_GROUP("log_throttle")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(each_kind_has_a_burst_and_then_a_rate, reset),
        cmocka_unit_test_setup(suppressed_lines_are_reported_once, reset),
        cmocka_unit_test_setup(only_offset_resets_are_limited_among_audit_lines, reset),
        cmocka_unit_test_setup(messages_that_vary_are_limited_too, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
