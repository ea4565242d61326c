// SPDX-License-Identifier: Apache-2.0
// When a follower of a compacted log starts over, because of a purge or a loss.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "core/replica_rules/follower.h"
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

static bool resyncs_when_clean_below(log_offset clean_offset, struct kp_reach reach)
{
    struct follower_position at = {.log_start = 5, .log_end = 20, .clean_offset = clean_offset};
    struct follower_response r = {.log_start = 5, .purged_below = PURGED_BELOW, .reach = reach};
    struct follower_action a = {.step = FOLLOWER_APPEND, .records = SLICE_LIT("batches")};
    follower_check_purged(&(struct follower_source){0}, &at, &r, &a);
    return a.step == FOLLOWER_FULL_RESYNC;
}

static void a_copy_goes_on_if_its_sources_were_compacted_beyond_what_led_to_the_purges(void **state)
{
    assert_false(resyncs_when_clean_below(150, (struct kp_reach){.is_told = true, .purge_below = 150}));
    assert_true(resyncs_when_clean_below(150, (struct kp_reach){.is_told = true, .purge_below = 151}));
    assert_true(resyncs_when_clean_below(PURGED_BELOW - 1, (struct kp_reach){.is_told = true}));
    assert_true(resyncs_when_clean_below(150, (struct kp_reach){.is_told = false}));
}

// The follower ends at 20, and has heard in epoch 3 of the reach 50. It fetches one record in epoch 6.
static bool sees_loss(leader_epoch unclean_epoch, log_offset offset, leader_epoch epoch,
                      log_offset high_watermark)
{
    uint8_t batch[BATCH_HEADER_BYTES] = {[16] = 2}; // the magic byte
    batch_set_length(batch, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_base_offset(batch, offset);
    batch_set_leader_epoch(batch, epoch);
    struct follower_position at = {
        .epoch = 6, .log_end = 20, .reach = 50, .reach_epoch = 3, .unclean_epoch = unclean_epoch};
    struct follower_action a = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, sizeof batch), .high_watermark = high_watermark};
    follower_check_reach(&at, &(struct follower_response){0}, &a);
    return a.step == FOLLOWER_FULL_RESYNC;
}

static void a_copy_below_its_reach_starts_over_only_at_a_sign_of_a_loss(void **state)
{
    assert_false(sees_loss(3, 30, 3, 40));
    assert_false(sees_loss(-1, 50, 6, 51));
    assert_true(sees_loss(4, 30, 3, 90));
    assert_true(sees_loss(-1, 49, 4, 90));
    assert_true(sees_loss(-1, 30, 3, 31));
}

TEST_GROUP("follower_purge")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_log_that_ends_below_the_purge_starts_over),
        cmocka_unit_test(a_fresh_copy_goes_on_until_the_leader_purges_again),
        cmocka_unit_test(a_partial_copy_is_not_completed_from_another_purged_log),
        cmocka_unit_test(a_copy_goes_on_if_its_sources_were_compacted_beyond_what_led_to_the_purges),
        cmocka_unit_test(a_copy_below_its_reach_starts_over_only_at_a_sign_of_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
