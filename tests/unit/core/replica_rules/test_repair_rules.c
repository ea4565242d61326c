// SPDX-License-Identifier: Apache-2.0
// Which batches of another replica may replace a damaged range.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/record/batch.h"
#include "core/replica_rules/repair_rules.h"
#include "tests/unit/test_group.h"

// Offsets 10 to 15 of epoch 4 are damaged. The batches are headers only, of three offsets each.
struct scene {
    struct repair_range range;
    struct repair_response response;
    uint8_t bytes[4][BATCH_HEADER_BYTES];
};

static void init(struct scene *s, bool compacted)
{
    *s = (struct scene){.range = {.from = 10,
                                  .next = 10,
                                  .to = 16,
                                  .high_watermark = 30,
                                  .agreed = 16,
                                  .epoch = 4,
                                  .next_epoch = 7,
                                  .compacted = compacted},
                        .response = {.high_watermark = 30}};
    s->response.records = slice_of(s->bytes, 0);
}

static void add(struct scene *s, log_offset base, leader_epoch epoch, int32_t records)
{
    uint8_t *b = s->bytes[s->response.records.len / BATCH_HEADER_BYTES];
    batch_set_base_offset(b, base);
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_leader_epoch(b, epoch);
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_last_offset_delta(b, 2);
    batch_set_count(b, records);
    batch_seal(b);
    s->response.records.len += BATCH_HEADER_BYTES;
}

static void init_whole(struct scene *s, bool compacted)
{
    init(s, compacted);
    for (log_offset base = 10; base < 19; base += 3)
        add(s, base, 4, 3);
}

static void share_next_epoch(struct scene *s)
{
    s->range.epoch = s->range.next_epoch;
    s->range.agreed = s->range.to + 1;
}

static enum repair_verdict verdict(const struct scene *s)
{
    return repair_judge(&s->range, &s->response, NULL).verdict;
}

static void assert_takes(const struct scene *s, size_t batches, log_offset next)
{
    struct repair_decision d = repair_judge(&s->range, &s->response, NULL);
    assert_int_equal(d.verdict, REPAIR_TAKE);
    assert_int_equal(d.records.len, batches * BATCH_HEADER_BYTES);
    assert_int_equal(d.next, next);
    assert_false(d.could_revive);
}

static void what_follows_the_range_is_ignored_even_if_it_is_damaged(void **state)
{
    struct scene s;
    init_whole(&s, false);
    batch_set_max_timestamp(s.bytes[2], 1);
    assert_takes(&s, 2, 16);
}

static void the_batches_before_the_sources_own_damage_are_taken(void **state)
{
    struct scene s;
    init_whole(&s, false);
    batch_set_max_timestamp(s.bytes[1], 1);
    assert_takes(&s, 1, 13);
    batch_set_max_timestamp(s.bytes[0], 1);
    assert_int_equal(verdict(&s), REPAIR_LACKS);
}

static void only_what_both_sides_have_committed_is_taken(void **state)
{
    struct scene s;
    for (int side = 0; side < 2; side++) {
        init_whole(&s, false);
        log_offset *mark = side == 0 ? &s.range.high_watermark : &s.response.high_watermark;
        *mark = 15;
        assert_takes(&s, 1, 13);
        *mark = 12;
        assert_int_equal(verdict(&s), REPAIR_LACKS);
    }
}

static void a_leader_takes_uncommitted_batches_of_its_own_epochs(void **state)
{
    struct scene s;
    init_whole(&s, false);
    s.range.leads = s.range.in_sync = true;
    s.range.high_watermark = s.response.high_watermark = 0;
    assert_takes(&s, 2, 16);
    batch_set_leader_epoch(s.bytes[1], 5); // the source may not have truncated it yet
    assert_takes(&s, 1, 13);
    s.range.epoch = -1;
    assert_int_equal(verdict(&s), REPAIR_LACKS);
}

static void a_leader_takes_from_a_stale_source_that_has_the_epoch_behind_the_range(void **state)
{
    struct scene s;
    init_whole(&s, false);
    s.range.leads = true;
    s.response.high_watermark = 0;
    assert_int_equal(verdict(&s), REPAIR_LACKS);
    share_next_epoch(&s);
    assert_takes(&s, 2, 16);
}

static void another_epoch_history_is_refused(void **state)
{
    struct scene s;
    init_whole(&s, false);
    batch_set_leader_epoch(s.bytes[1], 5); // an epoch that this log never had
    assert_takes(&s, 1, 13);
    batch_set_leader_epoch(s.bytes[1], 7); // the one after the range, which may have begun inside it
    share_next_epoch(&s);
    assert_takes(&s, 2, 16);
    s.response.diverged = true;
    assert_int_equal(verdict(&s), REPAIR_LACKS);
}

static log_offset usable_end(const struct scene *s)
{
    return repair_usable_end(&s->range, &s->response);
}

static void the_search_goes_down_one_epoch_for_each_refusal(void **state)
{
    struct repair_range range = {.next = 10, .to = 16, .agreed = 17};
    const struct repair_response refusals[] = {{.diverged = true}, {.error = KE_OFFSET_OUT_OF_RANGE}},
                                 others[] = {{.error = KE_NONE}, {.error = KE_KAFKA_STORAGE_ERROR}};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(repair_search(&range, &refusals[i], 11), 11);
        assert_int_equal(repair_search(&range, &refusals[i], 10), INT64_MAX);
        assert_int_equal(repair_search(&range, &others[i], 11), 17);
    }
}

// The source still has records of epoch 4 where this log has epoch 6.
static void an_earlier_epoch_proves_only_its_own_committed_offsets(void **state)
{
    struct scene s;
    for (int leads = 0; leads < 2; leads++) {
        init_whole(&s, true);
        s.range.leads = leads;
        s.range.high_watermark = leads ? 0 : 30;
        s.range.agreed = 13;
        assert_int_equal(usable_end(&s), 13);
        assert_takes(&s, 1, 13);
        s.response.high_watermark = 10;
        assert_int_equal(usable_end(&s), 10);
        s.response.high_watermark = 30;
        s.response.records.len = 0;
        add(&s, 20, 4, 3); // shows no gap either
        assert_int_equal(verdict(&s), REPAIR_LACKS);
    }
}

static void an_unknown_epoch_agrees_only_if_it_is_committed_and_the_source_in_sync(void **state)
{
    struct scene s;
    for (unsigned bits = 0; bits < 8; bits++) {
        init_whole(&s, false);
        batch_set_leader_epoch(s.bytes[1], 5);
        s.range.leads = true;
        s.range.in_sync = bits & 1;
        s.range.high_watermark = bits & 2 ? 30 : 13;
        s.response.high_watermark = bits & 4 ? 30 : 13;
        assert_int_equal(usable_end(&s), bits == 7 ? 16 : 13);
    }
}

static void a_flipped_epoch_in_front_of_the_fetch_offset_does_not_end_the_agreement(void **state)
{
    struct scene s;
    init_whole(&s, false);
    batch_set_leader_epoch(s.bytes[0], 4 | 1 << 20);
    assert_int_equal(usable_end(&s), 10);
    s.range.next = 13;
    assert_int_equal(usable_end(&s), 16);
}

static void no_flipped_bit_of_a_base_offset_is_taken(void **state)
{
    struct scene s;
    for (int bit = 0; bit < 64; bit++) {
        init_whole(&s, false);
        batch_set_base_offset(s.bytes[1], (log_offset)(13 ^ (uint64_t)1 << bit));
        assert_takes(&s, 1, 13);
    }
}

static void a_gap_is_taken_only_in_a_compacted_log(void **state)
{
    struct scene s;
    init(&s, false);
    add(&s, 20, 7, 3);
    assert_int_equal(verdict(&s), REPAIR_LACKS);
    s.range.compacted = true;
    assert_takes(&s, 1, 23);
}

static void a_last_batch_after_a_gap_waits_for_the_next_fetch(void **state)
{
    struct scene s;
    init(&s, true);
    add(&s, 10, 4, 3);
    add(&s, 14, 4, 3);
    assert_takes(&s, 1, 13);
}

static void a_source_that_may_have_purged_the_range_gives_only_complete_batches(void **state)
{
    struct scene s;
    const log_offset marks[] = {11, repair_source_state_read(&(struct kp_unknown_tags){0}).purged_below};
    for (size_t i = 0; i < 2; i++) {
        init_whole(&s, true);
        s.response.state.purged_below = marks[i];
        assert_takes(&s, 2, 16);
        init(&s, true);
        add(&s, 10, 4, 2);
        s.response.state.purged_below = marks[i];
        assert_true(repair_judge(&s.range, &s.response, NULL).could_revive);
        s.response.state.purged_below = 10;
        assert_takes(&s, 1, 13);
    }
}

static void only_a_leader_takes_a_purged_range_whole_and_only_at_its_log_start(void **state)
{
    struct repair_range range = {.from = 10, .to = 16, .purged_below = 16, .begins_log = true};
    assert_false(repair_may_take_whole_range(&range));
    range.leads = true;
    assert_true(repair_may_take_whole_range(&range));
    range.purged_below = 17;
    assert_false(repair_may_take_whole_range(&range));
    range.purged_below = 0;
    range.begins_log = false;
    assert_false(repair_may_take_whole_range(&range));
}

// The source may hold a value whose tombstone, further on, is gone here.
static void a_log_that_has_purged_above_the_range_takes_no_other_bytes(void **state)
{
    struct scene s;
    init_whole(&s, true);
    s.range.purged_below = 25;
    assert_true(repair_judge(&s.range, &s.response, NULL).could_revive);
    s.range.purged_below = 10;
    assert_takes(&s, 2, 16);
}

static void errors_and_empty_responses_give_nothing(void **state)
{
    struct scene s;
    init(&s, true);
    assert_int_equal(verdict(&s), REPAIR_LACKS);
    s.response.error = KE_CORRUPT_MESSAGE;
    assert_int_equal(verdict(&s), REPAIR_LACKS);
    s.response.error = KE_TOPIC_AUTHORIZATION_FAILED;
    assert_int_equal(verdict(&s), REPAIR_DENIED);
}

static void a_fetch_asks_for_no_more_than_the_range_probably_has(void **state)
{
    struct repair_range range = {.from = 10, .next = 10, .to = 20};
    assert_int_equal(repair_fetch_bytes(&range, 0), 1);
    range.next = 12;
    assert_int_equal(repair_fetch_bytes(&range, 200), 800);
    assert_int_equal(repair_fetch_bytes(&range, UINT64_MAX), REPAIR_FETCH_BYTES_MAX);
}

static void attempts_slow_down_to_a_limit(void **state)
{
    assert_int_equal(repair_backoff_ms(1), 500);
    assert_int_equal(repair_backoff_ms(3), 2000);
    assert_int_equal(repair_backoff_ms(7), 30000);
    assert_int_equal(repair_backoff_ms(UINT32_MAX), 30000);
}

#define SOURCE_STATE                                                                                         \
    "\0\0\0\0\0\0\0\5"                                                                                       \
    "\0\0\0\0\0\0\0\7"                                                                                       \
    "\1"                                                                                                     \
    "\2"

static struct repair_source_state state_of(const char *bytes, size_t len)
{
    struct kp_unknown_tag tag = {.tag = 10002, .bytes = slice_of(bytes, len)};
    return repair_source_state_read(&(struct kp_unknown_tags){&tag});
}

static void the_source_state_has_the_bytes_of_released_nodes(void **state)
{
    struct repair_source_state s = {
        .purged_below = 5, .first_stored = 7, .damaged = true, .rest = REPAIR_REST_NONE};
    struct kp_unknown_tags tags = {0};
    struct arena arena;
    arena_init(&arena);
    repair_source_state_write(&s, &tags, &arena);
    assert_true(slice_equal(kp_tag_get(&tags, 10002), SLICE_LIT(SOURCE_STATE)));
    arena_fini(&arena);
}

static void the_source_state_survives_appended_fields(void **state)
{
    struct repair_source_state s = state_of(SOURCE_STATE "new", 21);
    assert_true(s.purged_below == 5 && s.first_stored == 7 && s.damaged && s.rest == REPAIR_REST_NONE);
    assert_int_equal(state_of(SOURCE_STATE, 16).first_stored, -1);
    s = state_of(SOURCE_STATE, 17);
    assert_true(s.first_stored == 7 && s.rest == REPAIR_REST_UNTOLD);
}

// The follower cannot go on, and has offsets 10 to 29. The leader has only committed 10 to 12.
static struct repair_survey begin_survey(struct scene *s, enum repair_rest rest)
{
    struct repair_survey survey = {.leader_start = -1, .next = 10, .to = 30, .is_stuck = true};
    init_whole(s, true);
    s->response.log_start = 10;
    s->response.high_watermark = 13;
    s->response.state.rest = rest;
    assert_true(repair_survey_take(&survey, &s->response, NULL));
    return survey;
}

static void a_survey_reads_past_the_leaders_high_watermark_until_it_is_told_the_end(void **state)
{
    struct scene s;
    struct repair_survey survey = begin_survey(&s, REPAIR_REST_POSSIBLE);
    assert_true(repair_survey_take(&survey, &s.response, NULL));
    assert_true(survey.next == 19 && survey.to == 30);
    s.response.records.len = 0;
    assert_false(repair_survey_take(&survey, &s.response, NULL));
    s.response.state.rest = REPAIR_REST_NONE;
    assert_true(repair_survey_take(&survey, &s.response, NULL) && survey.next == survey.to);
}

static void a_survey_of_an_older_leader_ends_at_its_high_watermark_or_in_a_gap(void **state)
{
    struct scene s;
    struct repair_survey survey = begin_survey(&s, REPAIR_REST_UNTOLD);
    assert_int_equal(survey.to, 13);
    s.response.records.len = 0;
    assert_false(repair_survey_take(&survey, &s.response, NULL)); // it may be checking a batch
    survey.read_below = survey.next;
    survey.is_stuck = false;
    assert_false(repair_survey_take(&survey, &s.response, NULL));
    survey.is_stuck = true;
    assert_true(repair_survey_take(&survey, &s.response, NULL) && survey.next == survey.to);
}

TEST_GROUP("repair_rules")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_follows_the_range_is_ignored_even_if_it_is_damaged),
        cmocka_unit_test(the_batches_before_the_sources_own_damage_are_taken),
        cmocka_unit_test(only_what_both_sides_have_committed_is_taken),
        cmocka_unit_test(a_leader_takes_uncommitted_batches_of_its_own_epochs),
        cmocka_unit_test(a_leader_takes_from_a_stale_source_that_has_the_epoch_behind_the_range),
        cmocka_unit_test(another_epoch_history_is_refused),
        cmocka_unit_test(the_search_goes_down_one_epoch_for_each_refusal),
        cmocka_unit_test(an_earlier_epoch_proves_only_its_own_committed_offsets),
        cmocka_unit_test(an_unknown_epoch_agrees_only_if_it_is_committed_and_the_source_in_sync),
        cmocka_unit_test(a_flipped_epoch_in_front_of_the_fetch_offset_does_not_end_the_agreement),
        cmocka_unit_test(no_flipped_bit_of_a_base_offset_is_taken),
        cmocka_unit_test(a_gap_is_taken_only_in_a_compacted_log),
        cmocka_unit_test(a_last_batch_after_a_gap_waits_for_the_next_fetch),
        cmocka_unit_test(a_source_that_may_have_purged_the_range_gives_only_complete_batches),
        cmocka_unit_test(only_a_leader_takes_a_purged_range_whole_and_only_at_its_log_start),
        cmocka_unit_test(a_log_that_has_purged_above_the_range_takes_no_other_bytes),
        cmocka_unit_test(errors_and_empty_responses_give_nothing),
        cmocka_unit_test(a_fetch_asks_for_no_more_than_the_range_probably_has),
        cmocka_unit_test(attempts_slow_down_to_a_limit),
        cmocka_unit_test(a_survey_reads_past_the_leaders_high_watermark_until_it_is_told_the_end),
        cmocka_unit_test(a_survey_of_an_older_leader_ends_at_its_high_watermark_or_in_a_gap),
        cmocka_unit_test(the_source_state_has_the_bytes_of_released_nodes),
        cmocka_unit_test(the_source_state_survives_appended_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
