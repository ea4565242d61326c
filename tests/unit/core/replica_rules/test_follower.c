// SPDX-License-Identifier: Apache-2.0
// A follower's decisions on responses that the model's correct leaders never send.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/record/batch.h"
#include "core/replica_rules/truncation.h"
#include "tests/unit/core/record/legacy_fixture.h"
#include "tests/unit/test_group.h"

static const struct follower_position at = {.epoch = 5, .last_epoch = 4, .log_start = 2, .log_end = 10};

// Batches of three offsets each, whose records were compacted away.
struct batches {
    uint8_t bytes[3][BATCH_HEADER_BYTES];
    size_t len;
};

static void add(struct batches *all, log_offset base, leader_epoch epoch)
{
    uint8_t *b = all->bytes[all->len / BATCH_HEADER_BYTES];
    batch_set_base_offset(b, base);
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_leader_epoch(b, epoch);
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_last_offset_delta(b, 2);
    batch_seal(b);
    all->len += BATCH_HEADER_BYTES;
}

static struct follower_action decide(const struct follower_position *from, const struct batches *all)
{
    struct follower_response response = {.diverging_epoch = -1, .records = slice_of(all->bytes, all->len)};
    return follower_on_fetch(from, &response, NULL);
}

static void a_batch_is_taken_unless_its_offsets_could_overflow(void **state)
{
    const log_offset highest = INT64_MAX - 2 * (int64_t)INT32_MAX;
    struct batches all = {.len = 0};
    add(&all, highest, 4);
    assert_int_equal(decide(&at, &all).step, FOLLOWER_APPEND);
    batch_set_base_offset(all.bytes[0], highest + 1);
    assert_int_equal(decide(&at, &all).step, FOLLOWER_REJECT);
}

static void gaps_are_accepted_and_a_partial_batch_is_dropped(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 12, 4);
    add(&all, 15, 4);
    add(&all, 23, 5);
    all.len--;
    assert_int_equal(decide(&at, &all).step, FOLLOWER_APPEND);
    assert_int_equal(decide(&at, &all).records.len, 2 * BATCH_HEADER_BYTES);
}

static void a_damaged_leader_still_tells_what_is_committed(void **state)
{
    struct follower_response response = {
        .error = KE_CORRUPT_MESSAGE, .high_watermark = 8, .diverging_epoch = -1};
    struct follower_position from = at;
    struct follower_action a = follower_on_fetch(&from, &response, NULL);
    assert_true(a.step == FOLLOWER_APPEND && a.records.len == 0 && a.high_watermark == 8);
    from.high_watermark = 8;
    assert_int_equal(follower_on_fetch(&from, &response, NULL).step, FOLLOWER_RETRY);
    from.high_watermark = from.log_end;
    response.high_watermark = 20;
    assert_int_equal(follower_on_fetch(&from, &response, NULL).step, FOLLOWER_RETRY);
}

static void a_gap_or_a_new_epoch_needs_a_successor_unless_it_comes_first(void **state)
{
    const struct {
        log_offset base;
        leader_epoch epoch;
    } surprises[] = {{20, 4}, {13, 5}};
    for (size_t i = 0; i < 2; i++) {
        struct batches all = {.len = 0};
        add(&all, 10, 4);
        add(&all, surprises[i].base, surprises[i].epoch);
        assert_int_equal(decide(&at, &all).records.len, BATCH_HEADER_BYTES);
        add(&all, surprises[i].base + 3, surprises[i].epoch);
        assert_int_equal(decide(&at, &all).records.len, 3 * BATCH_HEADER_BYTES);
        all.len = 0;
        add(&all, surprises[i].base, surprises[i].epoch);
        assert_int_equal(decide(&at, &all).records.len, BATCH_HEADER_BYTES);
    }
}

static void no_flipped_bit_in_a_later_batch_is_appended(void **state)
{
    for (size_t count = 2; count <= 3; count++) {
        for (size_t bit = 0; bit < (size_t)8 * BATCH_HEADER_BYTES; bit++) {
            struct batches all = {.len = 0};
            for (size_t i = 0; i < count; i++)
                add(&all, 10 + 3 * (log_offset)i, 4);
            all.bytes[1][bit / 8] ^= (uint8_t)(1U << bit % 8);
            assert_in_range(decide(&at, &all).records.len, 0, BATCH_HEADER_BYTES);
        }
    }
}

static void records_without_progress_make_the_follower_wait(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 10, 6);
    assert_int_equal(decide(&at, &all).step, FOLLOWER_RETRY);
    batch_set_leader_epoch(all.bytes[0], 5);
    all.len--;
    assert_int_equal(decide(&at, &all).step, FOLLOWER_RETRY);
}

static void old_messages_are_rejected_with_the_remedy(void **state)
{
    for (int magic = 0; magic < 2; magic++) {
        struct strbuf records = {0};
        struct errmsg why = {""};
        legacy_add(&records, (struct legacy_spec){.magic = magic, .offset = 10, .value = SLICE_LIT("old")});
        struct follower_response response = {.diverging_epoch = -1, .records = strbuf_slice(&records)};
        assert_int_equal(follower_on_fetch(&at, &response, &why).step, FOLLOWER_REJECT);
        assert_non_null(strstr(why.text, "kraft-format adopt"));
        strbuf_fini(&records);
    }
}

static void a_batch_of_a_later_epoch_ends_the_response(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 10, 5);
    add(&all, 13, 6);
    add(&all, 16, 5);
    assert_int_equal(decide(&at, &all).records.len, BATCH_HEADER_BYTES);
}

static void a_log_that_ends_at_the_leaders_start_inside_a_batch_starts_over(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 9, 5);
    struct follower_response response = {
        .diverging_epoch = -1, .log_start = 9, .high_watermark = 12, .records = slice_of(all.bytes, all.len)};
    assert_int_equal(follower_on_fetch(&at, &response, NULL).step, FOLLOWER_REJECT);
    response.log_start = at.log_end;
    assert_int_equal(follower_on_fetch(&at, &response, NULL).step, FOLLOWER_RESTART);
    assert_int_equal(follower_on_fetch(&at, &response, NULL).offset, 9);
}

static void a_replica_out_of_sync_that_ends_inside_a_batch_copies_the_log_again(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 9, 4);
    batch_set_count(all.bytes[0], 3);
    batch_seal(all.bytes[0]);
    assert_int_equal(decide(&at, &all).step, FOLLOWER_FULL_RESYNC);
    struct follower_position in_sync = at;
    in_sync.in_isr = true;
    assert_int_equal(decide(&in_sync, &all).step, FOLLOWER_REJECT);
}

static void records_that_a_trimmed_leader_cannot_confirm_are_dropped(void **state)
{
    struct follower_response response = {.diverging_epoch = -1, .log_start = 10, .high_watermark = 12};
    struct follower_action a = follower_on_fetch(&at, &response, NULL);
    assert_true(a.step == FOLLOWER_RESTART && a.offset == 10);
    struct follower_position committed = at, of_this_leader = at;
    committed.high_watermark = at.log_end;
    assert_int_equal(follower_on_fetch(&committed, &response, NULL).step, FOLLOWER_RESTART);
    committed.in_isr = true; // so no failback or unclean election has replaced them
    of_this_leader.last_epoch = at.epoch;
    assert_int_equal(follower_on_fetch(&committed, &response, NULL).step, FOLLOWER_APPEND);
    assert_int_equal(follower_on_fetch(&of_this_leader, &response, NULL).step, FOLLOWER_APPEND);
    struct follower_position compared = at;
    compared.end_has_matched = true;
    assert_int_equal(follower_on_fetch(&compared, &response, NULL).step, FOLLOWER_APPEND);
    response.error = KE_CORRUPT_MESSAGE;
    assert_int_equal(follower_on_fetch(&at, &response, NULL).step, FOLLOWER_RETRY);
}

static void a_purge_does_not_restart_the_log_at_an_impossible_offset(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 10, 4);
    struct follower_response response = {.diverging_epoch = -1,
                                         .high_watermark = INT64_MAX,
                                         .purged_below = 13,
                                         .records = slice_of(all.bytes, all.len)};
    struct follower_position from = at;
    from.in_isr = true;
    from.high_watermark = at.log_end;
    const log_offset starts[] = {-1, 0, at.log_end, at.log_end + 1, INT64_MAX};
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        response.log_start = starts[i];
        struct follower_action a = follower_on_fetch(&from, &response, NULL);
        follower_check_purged(&(struct follower_source){0}, &from, &response, &a);
        assert_int_equal(a.step, i == 1 || i == 2 ? FOLLOWER_FULL_RESYNC : FOLLOWER_REJECT);
    }
}

static void one_bad_checksum_drops_all_batches(void **state)
{
    struct batches all = {.len = 0};
    add(&all, 10, 5);
    add(&all, 13, 5);
    batch_set_max_timestamp(all.bytes[1], 1);
    assert_int_equal(decide(&at, &all).step, FOLLOWER_RETRY);
}

static void offsets_that_fall_or_overflow_are_rejected(void **state)
{
    const log_offset bases[] = {9, -1, INT64_MIN, INT64_MAX - 1};
    for (size_t i = 0; i < sizeof bases / sizeof *bases; i++) {
        struct batches all = {.len = 0};
        add(&all, bases[i], 5);
        assert_int_equal(decide(&at, &all).step, FOLLOWER_REJECT);
    }
}

static void an_empty_log_restarts_at_a_batch_that_spans_its_start(void **state)
{
    struct follower_position empty = {.epoch = 5, .last_epoch = -1, .log_start = 10, .log_end = 10};
    struct batches all = {.len = 0};
    add(&all, 9, 5);
    assert_int_equal(decide(&empty, &all).step, FOLLOWER_RESTART);
    assert_int_equal(decide(&empty, &all).offset, 9);
}

static void a_diverging_epoch_cuts_at_the_lower_end(void **state)
{
    struct follower_response response = {.diverging_epoch = 3, .diverging_end = 7};
    struct follower_action cut = follower_on_fetch(&at, &response, NULL);
    assert_int_equal(cut.step, FOLLOWER_TRUNCATE);
    assert_int_equal(truncation_offset(&at, &cut, 9), 7);
    assert_int_equal(truncation_offset(&at, &cut, 4), 4);
    assert_int_equal(truncation_offset(&at, &cut, -1), at.log_start);
    response.diverging_end = -1;
    assert_int_equal(follower_on_fetch(&at, &response, NULL).step, FOLLOWER_REJECT);
}

static void out_of_range_asks_for_the_end_and_then_the_start(void **state)
{
    struct follower_response response = {.error = KE_OFFSET_OUT_OF_RANGE};
    assert_int_equal(follower_on_fetch(&at, &response, NULL).step, FOLLOWER_ASK_END);
    assert_int_equal(follower_on_offset(&at, FOLLOWER_ASK_END, KE_NONE, 9, NULL).step, FOLLOWER_TRUNCATE);
    assert_int_equal(follower_on_offset(&at, FOLLOWER_ASK_END, KE_NONE, -1, NULL).step, FOLLOWER_REJECT);
    assert_int_equal(follower_on_offset(&at, FOLLOWER_ASK_END, KE_NONE, 10, NULL).step, FOLLOWER_ASK_START);
    assert_int_equal(follower_on_offset(&at, FOLLOWER_ASK_START, KE_NONE, 10, NULL).step, FOLLOWER_RETRY);
    assert_int_equal(follower_on_offset(&at, FOLLOWER_ASK_START, KE_NONE, 11, NULL).step, FOLLOWER_RESTART);
}

static void a_log_start_above_the_leaders_needs_expired_records_in_between(void **state)
{
    struct follower_position from = {
        .log_start = 7, .log_end = 9, .start_unchecked = true, .retention_ms = -1};
    assert_int_equal(follower_on_offset(&from, FOLLOWER_ASK_START, KE_NONE, 7, NULL).step,
                     FOLLOWER_ACCEPT_START);
    assert_int_equal(follower_on_offset(&from, FOLLOWER_ASK_START, KE_NOT_LEADER_OR_FOLLOWER, -1, NULL).step,
                     FOLLOWER_RETRY);
    assert_int_equal(
        follower_on_offset(&from, FOLLOWER_ASK_START, KE_TOPIC_AUTHORIZATION_FAILED, -1, NULL).step,
        FOLLOWER_ACCEPT_START);
    assert_non_null(follower_on_offset(&from, FOLLOWER_ASK_START, KE_NONE, 3, NULL).full_resync);
    from.retention_ms = 1000;
    struct follower_action a = follower_on_offset(&from, FOLLOWER_ASK_START, KE_NONE, 3, NULL);
    assert_int_equal(a.step, FOLLOWER_ASK_UNEXPIRED);
    from.leader_start = a.offset;
    assert_int_equal(follower_on_offset(&from, a.step, KE_NONE, -1, NULL).step, FOLLOWER_ACCEPT_START);
    assert_int_equal(follower_on_offset(&from, a.step, KE_NONE, 7, NULL).step, FOLLOWER_ACCEPT_START);
    assert_non_null(follower_on_offset(&from, a.step, KE_REQUEST_TIMED_OUT, -1, NULL).full_resync);
    a = follower_on_offset(&from, a.step, KE_NONE, 6, NULL);
    assert_non_null(a.full_resync);
    assert_int_equal(a.offset, 3);
}

static void an_epoch_that_no_leader_has_had_is_cut_off(void **state)
{
    struct follower_position from = at;
    assert_int_equal(follower_on_offset(&from, FOLLOWER_ASK_START, KE_NONE, 0, NULL).step, FOLLOWER_RETRY);
    from.last_epoch |= 1 << 24;
    struct follower_action a = follower_on_offset(&from, FOLLOWER_ASK_START, KE_NONE, 0, NULL);
    assert_int_equal(a.step, FOLLOWER_TRUNCATE);
    assert_int_equal(a.epoch, at.epoch);
    assert_int_equal(truncation_offset(&from, &a, 7), 7);
}

TEST_GROUP("follower")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_leader_still_tells_what_is_committed),
        cmocka_unit_test(a_batch_is_taken_unless_its_offsets_could_overflow),
        cmocka_unit_test(gaps_are_accepted_and_a_partial_batch_is_dropped),
        cmocka_unit_test(a_gap_or_a_new_epoch_needs_a_successor_unless_it_comes_first),
        cmocka_unit_test(no_flipped_bit_in_a_later_batch_is_appended),
        cmocka_unit_test(records_without_progress_make_the_follower_wait),
        cmocka_unit_test(old_messages_are_rejected_with_the_remedy),
        cmocka_unit_test(a_batch_of_a_later_epoch_ends_the_response),
        cmocka_unit_test(a_log_that_ends_at_the_leaders_start_inside_a_batch_starts_over),
        cmocka_unit_test(a_replica_out_of_sync_that_ends_inside_a_batch_copies_the_log_again),
        cmocka_unit_test(records_that_a_trimmed_leader_cannot_confirm_are_dropped),
        cmocka_unit_test(a_purge_does_not_restart_the_log_at_an_impossible_offset),
        cmocka_unit_test(an_epoch_that_no_leader_has_had_is_cut_off),
        cmocka_unit_test(one_bad_checksum_drops_all_batches),
        cmocka_unit_test(offsets_that_fall_or_overflow_are_rejected),
        cmocka_unit_test(an_empty_log_restarts_at_a_batch_that_spans_its_start),
        cmocka_unit_test(a_diverging_epoch_cuts_at_the_lower_end),
        cmocka_unit_test(out_of_range_asks_for_the_end_and_then_the_start),
        cmocka_unit_test(a_log_start_above_the_leaders_needs_expired_records_in_between),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
