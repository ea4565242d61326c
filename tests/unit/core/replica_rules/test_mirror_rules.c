// SPDX-License-Identifier: Apache-2.0
// A mirror's decisions on answers that a Kraft source never gives.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "tests/unit/core/record/legacy_fixture.h"
#include "tests/unit/test_group.h"

#define NOW 1000000
#define RETENTION_MS 5000

struct answer {
    uint8_t batches[3][BATCH_HEADER_BYTES]; // of three offsets each
    struct mirror_response response;
    struct errmsg why;
};

static struct mirror_response *answer(struct answer *s, const log_offset *bases, size_t count)
{
    *s = (struct answer){.response = {.high_watermark = 100, .purged_below = -1}};
    for (size_t i = 0; i < count; i++) {
        uint8_t *b = s->batches[i];
        batch_set_base_offset(b, bases[i]);
        batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
        batch_set_magic(b, BATCH_MAGIC);
        batch_set_last_offset_delta(b, 2);
        batch_set_count(b, 3);
        batch_seal(b);
    }
    s->response.records = slice_of(s->batches, count * BATCH_HEADER_BYTES);
    return &s->response;
}
#define ANSWER(s, ...)                                                                                       \
    answer((s), (log_offset[]){__VA_ARGS__}, sizeof(log_offset[]){__VA_ARGS__} / sizeof(log_offset))

// It ends with the batch of the offsets 7 to 9.
static struct mirror_position copy(bool checked)
{
    struct answer s;
    struct mirror_position at = {
        .log_end = 10, .checked = checked, .whole_at = NOW, .delete_retention_ms = RETENTION_MS};
    mirror_position_set_last(&at, ANSWER(&s, 7)->records.data, NOW);
    return at;
}

static void a_new_leader_must_have_the_last_batch(void **state)
{
    struct answer s;
    struct mirror_position at = copy(false);
    assert_int_equal(mirror_fetch_offset(&at), 9);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 7, 10), NOW, &s.why).records.len, BATCH_HEADER_BYTES);
    assert_true(at.checked);

    at = copy(false);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 8), NOW, &s.why).step, MIRROR_STEP_STOP);
    (void)ANSWER(&s, 7);
    batch_set_max_timestamp(s.batches[0], 1);
    batch_seal(s.batches[0]);
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step, MIRROR_STEP_STOP);
    assert_non_null(strstr(s.why.text, "diverged"));
}

// The copy's last batch has the epoch 2. The source lacks that epoch, and its epoch 1 ends at `end`.
static enum mirror_step tell_lacked_epoch(struct mirror_position *at, log_offset end)
{
    struct errmsg why;
    *at = copy(false);
    at->last_epoch = 2;
    const struct mirror_response r = {.diverging = true, .diverging_end = end, .high_watermark = 100};
    return mirror_on_fetch(at, &r, NOW, &why).step;
}

static enum mirror_step send_batch(struct mirror_position *at, log_offset base, leader_epoch epoch)
{
    struct answer s;
    ANSWER(&s, base)->high_watermark = base + 3;
    batch_set_leader_epoch(s.batches[0], epoch);
    struct mirror_move move = mirror_on_fetch(at, &s.response, NOW, &s.why);
    if (move.step == MIRROR_STEP_APPEND)
        mirror_appended(at, &move, NOW);
    return move.step;
}

static void a_source_may_lack_an_epoch_that_compaction_has_emptied(void **state)
{
    struct mirror_position at;
    assert_int_equal(tell_lacked_epoch(&at, 10), MIRROR_STEP_FETCH);
    assert_int_equal(at.last_epoch, -1);
    assert_int_equal(send_batch(&at, 10, 3), MIRROR_STEP_APPEND);
    assert_true(mirror_is_caught_up(&at));
    assert_int_equal(at.last_epoch, 3);

    (void)tell_lacked_epoch(&at, 20);
    mirror_on_leader(&at, 4);
    assert_int_equal(at.last_epoch, 2);
}

static void a_source_that_has_lost_the_last_epoch_has_diverged(void **state)
{
    struct mirror_position at;
    assert_int_equal(tell_lacked_epoch(&at, 9), MIRROR_STEP_STOP);
    (void)tell_lacked_epoch(&at, 20);
    assert_int_equal(send_batch(&at, 12, 1), MIRROR_STEP_STOP);
    (void)tell_lacked_epoch(&at, 20);
    assert_int_equal(send_batch(&at, 8, 3), MIRROR_STEP_STOP);
}

static void an_empty_copy_that_ends_inside_the_first_batch_begins_again(void **state)
{
    struct answer s;
    struct mirror_position at = {.log_end = 11, .empty = true, .checked = true};
    ANSWER(&s, 10, 13)->log_start = 11;
    struct mirror_move move = mirror_on_fetch(&at, &s.response, NOW, &s.why);
    assert_int_equal(move.step, MIRROR_STEP_APPEND);
    assert_int_equal(move.restart, 10);
    assert_int_equal(move.records.len, 2 * BATCH_HEADER_BYTES);

    at = (struct mirror_position){.log_end = 11, .empty = true};
    ANSWER(&s, 10, 13)->log_start = 10;
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step, MIRROR_STEP_STOP);

    at = (struct mirror_position){.log_end = 11, .cut = 11, .empty = true};
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).restart, 10);

    at = (struct mirror_position){.log_end = 11, .cut = 13, .empty = true}; // its segment has left the store
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).restart, 10);
}

static void a_copy_that_began_at_a_lost_trim_begins_again_until_it_has_had_records(void **state)
{
    struct answer s;
    struct mirror_position at = {.log_end = 11, .empty = true, .unwritten = true};
    ANSWER(&s, 10)->log_start = 0;
    struct mirror_move move = mirror_on_fetch(&at, &s.response, NOW, &s.why);
    assert_int_equal(move.step, MIRROR_STEP_APPEND);
    assert_int_equal(move.restart, 10);
    mirror_appended(&at, &move, NOW);

    at.empty = true; // by retention
    mirror_on_leader(&at, 1);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 12), NOW, &s.why).step, MIRROR_STEP_STOP);
}

static void damaged_batches_are_not_appended(void **state)
{
    struct answer s;
    struct mirror_position at = copy(true);
    (void)ANSWER(&s, 10, 13);
    batch_set_max_timestamp(s.batches[1], 1);
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step, MIRROR_STEP_RETRY);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 10, 77, 16), NOW, &s.why).step, MIRROR_STEP_RETRY);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, INT64_MAX - 5), NOW, &s.why).step, MIRROR_STEP_RETRY);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 10, 55), NOW, &s.why).records.len, BATCH_HEADER_BYTES);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 10, 77, 80), NOW, &s.why).records.len, sizeof s.batches);
}

// One flipped bit turns the offset 10 into 74, or into 138.
static void a_lone_batch_behind_a_gap_must_come_twice_and_below_the_high_watermark(void **state)
{
    struct answer s;
    struct mirror_position at = copy(true);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 74), NOW, &s.why).records.len, 0);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 74), NOW, &s.why).records.len, BATCH_HEADER_BYTES);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 138), NOW, &s.why).step, MIRROR_STEP_RETRY);
}

static void a_deleted_range_is_skipped_unless_the_mirror_keeps(void **state)
{
    struct answer s;
    struct mirror_position at = copy(false);
    assert_int_equal(mirror_on_offset(&at, MIRROR_STEP_ASK_START, KE_NONE, 41, NOW, &s.why),
                     MIRROR_STEP_FETCH);
    assert_int_equal(mirror_fetch_offset(&at), 41);
    struct mirror_move move = mirror_on_fetch(&at, ANSWER(&s, 40, 43), NOW + RETENTION_MS, &s.why);
    assert_int_equal(move.restart, 40);
    mirror_appended(&at, &move, NOW);
    assert_int_equal(mirror_fetch_offset(&at), 46);
    assert_false(at.skips);

    at = copy(false);
    at.keeps = true;
    assert_int_equal(mirror_on_offset(&at, MIRROR_STEP_ASK_START, KE_NONE, 41, NOW, &s.why),
                     MIRROR_STEP_STOP);
}

static void a_skip_to_the_end_of_an_empty_source_has_caught_up(void **state)
{
    struct errmsg why;
    struct mirror_position at = copy(false);
    (void)mirror_on_offset(&at, MIRROR_STEP_ASK_START, KE_NONE, 41, NOW, &why);
    const struct mirror_response empty = {.high_watermark = 41, .log_start = 41, .purged_below = -1};
    struct mirror_move move = mirror_on_fetch(&at, &empty, NOW, &why);
    mirror_appended(&at, &move, NOW);
    assert_int_equal(at.log_end, 41);
    assert_true(mirror_is_caught_up(&at));
}

static void a_skip_to_a_batch_that_spans_the_end_of_the_copy_is_a_divergence(void **state)
{
    struct answer s;
    struct mirror_position at = copy(false);
    (void)mirror_on_offset(&at, MIRROR_STEP_ASK_START, KE_NONE, 11, NOW, &s.why);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 9), NOW, &s.why).step, MIRROR_STEP_STOP);
    assert_true(mirror_has_diverged(s.why.text));
}

static void a_skip_ends_with_the_leader_that_gave_its_start(void **state)
{
    struct errmsg why;
    struct mirror_position at = copy(true);
    (void)mirror_on_offset(&at, MIRROR_STEP_ASK_START, KE_NONE, 41, NOW, &why);
    mirror_on_leader(&at, 1);
    assert_int_equal(mirror_fetch_offset(&at), 9);
}

static void a_gap_stops_a_copy_that_was_behind_for_the_delete_retention(void **state)
{
    struct answer s;
    struct mirror_position at = copy(true);
    time_ms late = NOW + RETENTION_MS;
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 20), late - 1, &s.why).step, MIRROR_STEP_APPEND);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 10), late, &s.why).step, MIRROR_STEP_APPEND);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 20), late, &s.why).step, MIRROR_STEP_STOP);
    assert_non_null(strstr(s.why.text, "purged"));
}

static void a_beginning_by_a_clock_that_was_ahead_excuses_no_purge(void **state)
{
    struct answer s;
    struct mirror_position at = copy(true);
    at.began = NOW + 100 * RETENTION_MS;
    ANSWER(&s, 20, 23)->purged_below = 20;
    s.response.delete_retention_ms = RETENTION_MS;
    assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step, MIRROR_STEP_STOP);
    assert_int_equal(mirror_on_fetch(&at, ANSWER(&s, 20, 23), NOW + RETENTION_MS, &s.why).step,
                     MIRROR_STEP_STOP);
}

static void a_source_whose_clock_is_ahead_may_have_purged_early(void **state)
{
    for (int is_due = 0; is_due < 2; is_due++) {
        struct answer s;
        struct mirror_position at = copy(true);
        at.began = NOW;
        ANSWER(&s, 20, 23)->purged_below = 20;
        s.response.delete_retention_ms = RETENTION_MS;
        s.response.source_now = NOW + RETENTION_MS - !is_due;
        assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step,
                         is_due ? MIRROR_STEP_STOP : MIRROR_STEP_APPEND);
    }
}

static void a_response_that_was_long_on_its_way_excuses_no_purge(void **state)
{
    for (int i = 0; i < 4; i++) {
        bool is_late = i & 1, is_kraft = i & 2;
        struct answer s;
        struct mirror_position at = {.empty = true, .checked = true, .delete_retention_ms = RETENTION_MS};
        ANSWER(&s, 0)->age_ms = RETENTION_MS - !is_late;
        s.response.high_watermark = is_kraft ? 100 : 3;
        struct mirror_move move = mirror_on_fetch(&at, &s.response, NOW, &s.why);
        mirror_appended(&at, &move, NOW);
        ANSWER(&s, 20, 23)->purged_below = is_kraft ? 20 : -1;
        s.response.purge_count = 1;
        s.response.delete_retention_ms = RETENTION_MS;
        assert_int_equal(mirror_on_fetch(&at, &s.response, NOW, &s.why).step,
                         is_late ? MIRROR_STEP_STOP : MIRROR_STEP_APPEND);
    }
}

static void a_shorter_source_stops_the_copy_only_if_it_stays_so(void **state)
{
    struct errmsg why;
    struct mirror_position at = copy(false);
    assert_int_equal(mirror_on_offset(&at, MIRROR_STEP_ASK_END, KE_NONE, 4, NOW, &why), MIRROR_STEP_RETRY);
    assert_int_equal(mirror_on_offset(&at, MIRROR_STEP_ASK_END, KE_NONE, 4, NOW + MIRROR_SHORTER_MS, &why),
                     MIRROR_STEP_STOP);
}

static void a_deposed_leader_that_stays_shorter_does_not_stop_the_copy(void **state)
{
    struct answer s;
    struct mirror_position at = copy(true);
    (void)ANSWER(&s, 10);
    batch_set_leader_epoch(s.batches[0], 5);
    struct mirror_move move = mirror_on_fetch(&at, &s.response, NOW, &s.why);
    mirror_appended(&at, &move, NOW);
    mirror_on_leader(&at, 4);
    for (time_ms now = NOW; now <= NOW + MIRROR_SHORTER_MS; now += MIRROR_SHORTER_MS)
        assert_int_equal(mirror_on_offset(&at, MIRROR_STEP_ASK_END, KE_NONE, 10, now, &s.why),
                         MIRROR_STEP_RETRY);
}

static void old_message_formats_stop_the_copy(void **state)
{
    struct strbuf old;
    struct errmsg why;
    strbuf_init(&old);
    legacy_add(&old, (struct legacy_spec){.magic = 1, .offset = 10, .value = SLICE_LIT("v")});
    struct mirror_position at = copy(true);
    struct mirror_response r = {.high_watermark = 11, .records = strbuf_slice(&old), .purged_below = -1};
    assert_int_equal(mirror_on_fetch(&at, &r, NOW, &why).step, MIRROR_STEP_STOP);
    strbuf_fini(&old);
}

TEST_GROUP("mirror_rules")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_leader_must_have_the_last_batch),
        cmocka_unit_test(a_source_may_lack_an_epoch_that_compaction_has_emptied),
        cmocka_unit_test(a_source_that_has_lost_the_last_epoch_has_diverged),
        cmocka_unit_test(an_empty_copy_that_ends_inside_the_first_batch_begins_again),
        cmocka_unit_test(a_copy_that_began_at_a_lost_trim_begins_again_until_it_has_had_records),
        cmocka_unit_test(damaged_batches_are_not_appended),
        cmocka_unit_test(a_beginning_by_a_clock_that_was_ahead_excuses_no_purge),
        cmocka_unit_test(a_lone_batch_behind_a_gap_must_come_twice_and_below_the_high_watermark),
        cmocka_unit_test(a_deleted_range_is_skipped_unless_the_mirror_keeps),
        cmocka_unit_test(a_skip_to_the_end_of_an_empty_source_has_caught_up),
        cmocka_unit_test(a_skip_to_a_batch_that_spans_the_end_of_the_copy_is_a_divergence),
        cmocka_unit_test(a_skip_ends_with_the_leader_that_gave_its_start),
        cmocka_unit_test(a_gap_stops_a_copy_that_was_behind_for_the_delete_retention),
        cmocka_unit_test(a_source_whose_clock_is_ahead_may_have_purged_early),
        cmocka_unit_test(a_response_that_was_long_on_its_way_excuses_no_purge),
        cmocka_unit_test(a_shorter_source_stops_the_copy_only_if_it_stays_so),
        cmocka_unit_test(a_deposed_leader_that_stays_shorter_does_not_stop_the_copy),
        cmocka_unit_test(old_message_formats_stop_the_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
