// SPDX-License-Identifier: Apache-2.0
// When a follower starts over because its leader has purged tombstones or markers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/replica/follower.h"
#include "tests/unit/test_group.h"

#define PURGED_BELOW 100

static bool resyncs(struct follower_source *source, log_offset log_end, leader_epoch epoch,
                    log_offset purged_below, uint32_t purge_count)
{
    struct follower_position at = {.epoch = epoch, .log_start = 5, .log_end = log_end};
    struct follower_response r = {.log_start = 5, .purged_below = purged_below, .purge_count = purge_count};
    struct follower_action a = {.step = FOLLOWER_APPEND, .records = SLICE_LIT("batches")};
    follower_check_purged(source, &at, &r, &a);
    assert_int_equal(a.step, a.full_resync ? FOLLOWER_FULL_RESYNC : FOLLOWER_APPEND);
    assert_int_equal(a.full_resync ? a.offset : a.purged_below, a.full_resync ? r.log_start : purged_below);
    return a.full_resync != NULL;
}

static void only_a_log_that_ends_below_the_purge_starts_over(void **state)
{
    struct follower_source source = {0};
    assert_true(resyncs(&source, PURGED_BELOW - 1, 0, PURGED_BELOW, 0));
    assert_false(resyncs(&source, PURGED_BELOW, 0, PURGED_BELOW, 0));
    assert_false(resyncs(&source, 6, 0, -1, 0));
}

static void a_fresh_copy_goes_on_until_the_leader_purges_again(void **state)
{
    struct follower_source source = {0};
    for (log_offset end = 5; end < 50; end++)
        assert_false(resyncs(&source, end, 3, PURGED_BELOW, 7));
    assert_true(resyncs(&source, 50, 3, PURGED_BELOW, 8)); // a marker below an earlier purge
    assert_false(resyncs(&source, 5, 3, PURGED_BELOW, 8));
    assert_false(resyncs(&source, 50, 3, PURGED_BELOW, 8));
}

static void a_partial_copy_is_not_completed_from_another_purged_log(void **state)
{
    struct follower_source source = {0};
    assert_false(resyncs(&source, 5, 3, PURGED_BELOW, 0));
    assert_false(resyncs(&source, 20, 4, 0, 0)); // this leader has everything
    assert_true(resyncs(&source, 40, 5, PURGED_BELOW, 0));
}

TEST_GROUP("follower_purge")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_log_that_ends_below_the_purge_starts_over),
        cmocka_unit_test(a_fresh_copy_goes_on_until_the_leader_purges_again),
        cmocka_unit_test(a_partial_copy_is_not_completed_from_another_purged_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
