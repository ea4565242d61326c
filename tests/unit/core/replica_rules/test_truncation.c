// SPDX-License-Identifier: Apache-2.0
// What a follower saves and reports when it cuts its log. It has the offsets 2 to 9, committed below 6.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/replica_rules/truncation.h"
#include "tests/unit/test_group.h"

static const struct follower_position at = {.epoch = 5, .last_epoch = 4, .log_start = 2, .log_end = 10};
static const struct truncation_facts in_sync = {
    .log_start = 2, .high_watermark = 6, .log_end = 10, .epoch_end = 10, .in_isr = true};

static struct truncation_plan cut_at(struct truncation_facts f, log_offset offset)
{
    return truncation_plan(
        &f, &at, &(struct follower_action){.step = FOLLOWER_TRUNCATE, .epoch = 3, .offset = offset});
}

static struct truncation_plan restart(struct truncation_facts f, const char *full_resync)
{
    return truncation_plan(
        &f, &at,
        &(struct follower_action){
            .step = FOLLOWER_RESTART, .offset = 1, .epoch = -1, .full_resync = full_resync});
}

#define assert_plan(plan, wanted_step, wanted_cutoff, wanted_lost_from)                                      \
    do {                                                                                                     \
        struct truncation_plan got = (plan);                                                                 \
        assert_int_equal(got.step, wanted_step);                                                             \
        assert_int_equal(got.cutoff, wanted_cutoff);                                                         \
        assert_int_equal(got.lost_from, wanted_lost_from);                                                   \
    } while (0)

static void only_an_in_sync_follower_drops_and_only_above_its_high_watermark(void **state)
{
    struct truncation_facts out_of_sync = in_sync;
    out_of_sync.in_isr = false;
    assert_plan(cut_at(in_sync, 6), TRUNCATION_CUT, TRUNCATION_DROPS, -1);
    assert_plan(cut_at(out_of_sync, 6), TRUNCATION_CUT, TRUNCATION_SAVES_UNCONFIRMED, -1);
    assert_plan(cut_at(in_sync, 5), TRUNCATION_CUT, TRUNCATION_SAVES_COMMITTED, 5);
}

static void an_epoch_that_compaction_has_removed_is_no_loss_unless_a_leader_lacked_records(void **state)
{
    struct truncation_facts f = in_sync;
    f.is_compacted = true;
    f.epoch_end = 4;
    assert_plan(cut_at(f, 8), TRUNCATION_CUT, TRUNCATION_SAVES_UNCONFIRMED, -1);
    f.whole_since = 4;
    assert_plan(cut_at(f, 8), TRUNCATION_CUT, TRUNCATION_SAVES_COMMITTED, 4);
}

static void a_cut_below_the_reach_of_compaction_becomes_a_full_resync(void **state)
{
    struct truncation_facts f = in_sync;
    f.is_compacted = true;
    f.reach = 6;
    assert_plan(cut_at(f, 5), TRUNCATION_REQUEST_RESYNC, TRUNCATION_DROPS, -1);
    f.postponed_cut = 5;
    assert_plan(restart(f, "why"), TRUNCATION_RESTART, TRUNCATION_SAVES_COMMITTED, 5);
    f.mirror_cut = (struct mirror_cut){.is_due = true, .ends_drill = true, .offset = 5};
    assert_plan(cut_at(f, 5), TRUNCATION_CUT, TRUNCATION_SAVES_FOR_MIRROR, 5);
}

static void a_restart_saves_the_log_only_in_a_full_resync(void **state)
{
    struct truncation_facts f = in_sync;
    assert_plan(restart(f, NULL), TRUNCATION_RESTART, TRUNCATION_DROPS, -1);
    assert_plan(restart(f, "why"), TRUNCATION_RESTART, TRUNCATION_SAVES_REPLACED, -1);
    f.start_is_unchecked = true;
    assert_plan(restart(f, "why"), TRUNCATION_RESTART, TRUNCATION_SAVES_UNCONFIRMED, -1);
    struct follower_action compared = {
        .step = FOLLOWER_RESTART, .epoch = at.last_epoch, .full_resync = "why"};
    assert_plan(truncation_plan(&f, &at, &compared), TRUNCATION_RESTART, TRUNCATION_SAVES_REPLACED, -1);
    f.has_diverged = f.divergence_is_listed = true;
    assert_plan(restart(f, "why"), TRUNCATION_SET_ASIDE, TRUNCATION_SAVES_COMMITTED, 2);
}

static void a_former_leader_drops_only_what_neither_it_nor_another_has_acknowledged(void **state)
{
    struct truncation_facts f = in_sync;
    f.in_isr = false;
    f.unacknowledged = (struct unacknowledged_tail){.next_epoch = at.epoch, .from = 8};
    assert_plan(cut_at(f, 8), TRUNCATION_CUT, TRUNCATION_DROPS, -1);
    assert_plan(cut_at(f, 7), TRUNCATION_CUT, TRUNCATION_SAVES_UNCONFIRMED, -1);
    f.whole_since = at.epoch;
    assert_plan(cut_at(f, 8), TRUNCATION_CUT, TRUNCATION_SAVES_UNCONFIRMED, -1);
    f.whole_since = 0;
    f.unacknowledged.next_epoch--; // a leader in between may have committed them
    assert_plan(cut_at(f, 8), TRUNCATION_CUT, TRUNCATION_SAVES_UNCONFIRMED, -1);
}

TEST_GROUP("truncation")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_in_sync_follower_drops_and_only_above_its_high_watermark),
        cmocka_unit_test(a_former_leader_drops_only_what_neither_it_nor_another_has_acknowledged),
        cmocka_unit_test(an_epoch_that_compaction_has_removed_is_no_loss_unless_a_leader_lacked_records),
        cmocka_unit_test(a_cut_below_the_reach_of_compaction_becomes_a_full_resync),
        cmocka_unit_test(a_restart_saves_the_log_only_in_a_full_resync)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
