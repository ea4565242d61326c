// SPDX-License-Identifier: Apache-2.0
// Which ages of disk calls and loop probes count as a stall.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/server/scheduler/stall_rules.h"
#include "tests/unit/test_group.h"

static void assert_limits(int64_t timeout_ms, uint32_t silence_ms, uint32_t quick_ms)
{
    struct stall_limits l = stall_limits_of(timeout_ms, silence_ms);
    assert_int_equal(l.quick * l.tick_ms, quick_ms);
    assert_int_equal(l.hung * l.tick_ms, timeout_ms);
}

static void the_quick_limit_follows_both_keys(void **state)
{
    assert_limits(30000, 250, 5000);
    assert_limits(30000, 1000, 20000);
    assert_limits(30000, 0, 30000);
    assert_limits(600000, 250, 100000);
    assert_limits(100, 250, 100);
    struct stall_limits longest = stall_limits_of(INT64_MAX, UINT32_MAX);
    assert_true((uint64_t)longest.hung * longest.tick_ms >= INT32_MAX);
}

static enum stall_level dir_after(uint32_t small_s, uint32_t bulk_s, uint32_t check_s)
{
    struct stall_limits l = stall_limits_of(30000, 250);
    uint32_t per_s = 1000 / l.tick_ms;
    return stall_of_dir(
        &l, &(struct vfs_watch_ages){.ticks = {small_s * per_s, bulk_s * per_s, check_s * per_s}});
}

static void a_slow_disk_that_answers_checks_is_no_alarm(void **state)
{
    assert_int_equal(dir_after(29, 119, 4), STALL_NONE);
    assert_false(stall_wants_check(&(struct vfs_watch_ages){.ticks = {1, 1, 0}}));
    assert_true(stall_wants_check(&(struct vfs_watch_ages){.ticks = {0, 2, 0}}));
}

static void a_disk_that_answers_no_check_is_suspected_and_then_hung(void **state)
{
    assert_int_equal(dir_after(0, 6, 5), STALL_SUSPECTED);
    assert_int_equal(dir_after(0, 31, 30), STALL_HUNG);
}

static void one_call_that_never_returns_is_enough(void **state)
{
    assert_int_equal(dir_after(30, 0, 0), STALL_HUNG);
    assert_int_equal(dir_after(0, 120, 0), STALL_HUNG);
}

static void a_loop_is_suspected_early_only_beside_a_late_call(void **state)
{
    struct stall_limits l = stall_limits_of(30000, 250);
    assert_int_equal(stall_of_loop(&l, l.quick - 1, true), STALL_NONE);
    assert_int_equal(stall_of_loop(&l, l.quick, true), STALL_SUSPECTED);
    assert_int_equal(stall_of_loop(&l, l.hung - 1, false), STALL_NONE);
    assert_int_equal(stall_of_loop(&l, l.hung, false), STALL_HUNG);
    assert_true(stall_has_late_call(&l, &(struct vfs_watch_ages){.ticks = {l.quick, 0, 0}}));
    assert_false(stall_has_late_call(&l, &(struct vfs_watch_ages){.ticks = {0, l.hung, 0}}));
}

static void a_stalled_broker_asks_to_be_fenced_only_where_demotion_cannot_serve(void **state)
{
    static const struct {
        struct stall_facts facts;
        enum stall_step step;
    } cases[] = {
        {{STALL_SUSPECTED, true, KP_DEMOTION_YES, 3, false}, STALL_TURNS_AWAY},
        {{STALL_SUSPECTED, true, KP_DEMOTION_NO, 2, false}, STALL_TURNS_AWAY},
        {{STALL_SUSPECTED, false, KP_DEMOTION_YES, 2, false}, STALL_ASKS_FENCE},
        {{STALL_SUSPECTED, false, KP_DEMOTION_OFF, 3, false}, STALL_ASKS_FENCE},
        {{STALL_HUNG, true, KP_DEMOTION_YES, 3, false}, STALL_ASKS_FENCE},
        {{STALL_HUNG, false, KP_DEMOTION_NO, 3, false}, STALL_WAITS},
        {{STALL_HUNG, true, KP_DEMOTION_OFF, 0, false}, STALL_WAITS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(stall_step_of(&cases[i].facts), cases[i].step);
}

TEST_GROUP("stall_rules")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stalled_broker_asks_to_be_fenced_only_where_demotion_cannot_serve),
        cmocka_unit_test(the_quick_limit_follows_both_keys),
        cmocka_unit_test(a_slow_disk_that_answers_checks_is_no_alarm),
        cmocka_unit_test(a_disk_that_answers_no_check_is_suspected_and_then_hung),
        cmocka_unit_test(one_call_that_never_returns_is_enough),
        cmocka_unit_test(a_loop_is_suspected_early_only_beside_a_late_call),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
