// SPDX-License-Identifier: Apache-2.0
// The search for the first batch that differs, against two logs that answer fetches as a broker does.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/replica_rules/mirror/log_comparison.h"
#include "tests/unit/test_group.h"

#define PARTITIONS_MAX 3000

// A letter for each offset, which is a batch of its own. Equal letters are equal batches, and a capital one
// has a delete horizon. '_' is deleted, '.' compacted away, '#' damaged for good and '?' awaits its repair.
// The batch of a letter begins at a ':' in front of it, and at a '-' whose record compaction has removed.
// A later letter has a later timestamp. '!' at the end is a batch that is not committed.
static const char *logs[PARTITIONS_MAX][LOG_SIDES];
static struct log_search searches[PARTITIONS_MAX];
static log_offset epoch_end; // of epoch 1 at the old source; -1: it has not come to that
static unsigned fetches;
static struct arena arena;

static struct slice batch_at(const char *log, log_offset offset)
{
    log_offset last = offset + (log[offset] == ':' || log[offset] == '-');
    log_offset base = last - (last > 0 && strchr(":-", log[last - 1]));
    char letter = log[last];
    uint8_t *b = arena_zalloc(&arena, BATCH_HEADER_BYTES);
    batch_set_base_offset(b, base);
    batch_set_last_offset_delta(b, (int32_t)(last - base));
    batch_set_length(b, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_magic(b, BATCH_MAGIC);
    batch_set_attributes(b, letter < 'a' ? BATCH_DELETE_HORIZON : 0);
    batch_set_max_timestamp(b, letter | ('a' - 'A'));
    batch_set_base_timestamp(b, letter);
    batch_set_count(b, log[base] == ':' ? 2 : 1);
    batch_set_producer_id(b, -1);
    batch_seal(b);
    return slice_of(b, BATCH_HEADER_BYTES);
}

static void serve(const char *log, const struct kp_fetch_request_fetch_partition *in,
                  struct kp_fetch_response_partition_data *out)
{
    log_offset end = (log_offset)strlen(log), at = in->fetch_offset;
    *out = (struct kp_fetch_response_partition_data){.partition_index = in->partition,
                                                     .high_watermark = (log_offset)strcspn(log, "!"),
                                                     .diverging_epoch.epoch = -1};
    if (in->last_fetched_epoch == 1) {
        out->error_code = epoch_end < 0 ? KE_OFFSET_OUT_OF_RANGE : KE_NONE;
        out->diverging_epoch.epoch = epoch_end < 0 ? -1 : 1;
        out->diverging_epoch.end_offset = epoch_end;
        return;
    }
    while (at < end && log[at] == '.')
        at++;
    if (at > end && in->last_fetched_epoch == 0)
        out->diverging_epoch.epoch = 0;
    else if (at > end || log[at] == '_')
        out->error_code = KE_OFFSET_OUT_OF_RANGE;
    else if (log[at] == '#')
        out->error_code = KE_CORRUPT_MESSAGE;
    else if (log[at] == '?')
        out->error_code = KE_KAFKA_STORAGE_ERROR;
    else if (at < out->high_watermark)
        out->records.bytes = batch_at(log, at);
}

static void answer(struct log_comparison *c)
{
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    log_comparison_build(c, &q, &arena);
    struct kp_fetch_response_fetchable_topic_response topic = {
        .partitions = arena_alloc(&arena, (size_t)q.topics_count * sizeof *topic.partitions)};
    for (int32_t i = 0; i < q.topics_count; i++) {
        const struct kp_fetch_request_fetch_partition *in = q.topics[i].partitions;
        serve(logs[in->partition][c->side], in, &topic.partitions[topic.partitions_count++]);
    }
    log_comparison_take(c, &(struct kp_fetch_response){.responses = &topic, .responses_count = 1});
}

static void add(partition_id index, const char *old, const char *new, broker_id new_leader)
{
    log_offset end = (log_offset)strlen(old);
    logs[index][OLD_SOURCE] = old;
    logs[index][NEW_SOURCE] = new;
    searches[index] = (struct log_search){.leader = {1, new_leader},
                                          .index = index,
                                          .copied = {.end = end, .limit = end, .epoch = -1},
                                          .start = (log_offset)strspn(old, "_"),
                                          .end = end};
}

// Only broker 1 answers.
static void run(size_t count)
{
    arena_fini(&arena);
    arena_init(&arena);
    struct log_comparison *c = log_comparison_new(searches, count, &arena);
    for (fetches = 0; log_comparison_next(c); fetches++) {
        if (c->leader == 1)
            answer(c);
        else
            log_comparison_fail(c, "connection refused");
    }
}

enum { NO_DIFFERENCE = -1, FAILED = -2 };

static log_offset cut_of(const char *old, const char *new)
{
    add(0, old, new, 1);
    run(1);
    if (searches->failure)
        return FAILED;
    return searches->cut < searches->end ? searches->cut : NO_DIFFERENCE;
}

static void equal_logs_take_one_fetch_at_each_site(void **state)
{
    assert_int_equal(cut_of("aaaaaaaa", "aaaaaaaaxx"), NO_DIFFERENCE);
    assert_int_equal(fetches, 2);
    assert_int_equal(cut_of("", "xx"), NO_DIFFERENCE);
    assert_int_equal(fetches, 0);
}

static void the_first_difference_is_found_by_bisection(void **state)
{
    char old[257] = "", new[257] = "";
    memset(new, 'a', 256);
    for (size_t from = 0; from < 256; from++) {
        memset(old, 'b', 256);
        memset(old, 'a', from);
        assert_int_equal(cut_of(old, new), from);
        assert_true(fetches <= 2 * (1 + 8));
    }
}

// With every pattern of gaps in the new source's log, and with some in the old one's.
static void the_cut_is_behind_the_last_batch_that_is_known_to_be_equal(void **state)
{
    for (unsigned from = 0; from <= 8; from++) {
        for (unsigned gaps = 0; gaps < 1U << 12; gaps++) {
            char old[9] = "", new[9] = "";
            log_offset equal_end = 0;
            bool differs = false;
            for (unsigned i = 0; i < 8; i++) {
                old[i] = i < from ? 'a' : 'b';
                new[i] = gaps >> i & 1 ? '.' : 'a';
                if (i % 2 == 1 && gaps >> (8 + i / 2) & 1)
                    old[i] = '.';
                if (old[i] == 'a' && new[i] == 'a')
                    equal_end = i + 1;
                differs |= old[i] == 'b' && new[i] == 'a';
            }
            assert_int_equal(cut_of(old, new), differs ? equal_end : NO_DIFFERENCE);
        }
    }
}

static void what_the_new_source_has_deleted_is_kept_only_in_front_of_a_difference(void **state)
{
    assert_int_equal(cut_of("aaaabbbb", "________x"), NO_DIFFERENCE);
    assert_int_equal(cut_of("aaaaaabb", "_____aaax"), 6);
    assert_int_equal(cut_of("__aabbbb", "______aax"), 2);
}

static void what_lies_beyond_the_end_of_the_new_source_differs(void **state)
{
    assert_int_equal(cut_of("aaaaaaaa", "aaa"), 3);
    assert_int_equal(cut_of("aaaaaaaa", "aabbb"), 2);
    assert_int_equal(cut_of("aaaa", "aaa"), 3);
    assert_int_equal(cut_of("a", ""), 0);
}

static void a_last_batch_that_is_not_committed_yet_is_waited_for(void **state)
{
    assert_int_equal(cut_of("aaaa", "aaa!"), FAILED);
}

static void damage_is_no_difference_and_hides_none(void **state)
{
    assert_int_equal(cut_of("aaaaaa##", "aaaaaaaax"), NO_DIFFERENCE);
    assert_int_equal(cut_of("aaaaaaaa", "########x"), NO_DIFFERENCE);
    assert_int_equal(cut_of("aaa#abb#", "aaaaaaaax"), 5);
    assert_int_equal(cut_of("aaaaaaa?", "aaaaaaaax"), FAILED);
}

static void a_tombstone_that_compaction_has_stamped_is_told_by_its_time(void **state)
{
    assert_int_equal(cut_of("aaa", "aaAx"), NO_DIFFERENCE);
    assert_int_equal(cut_of("aab", "aaAx"), 2);
}

static void gaps_that_exhaust_the_steps_keep_the_records(void **state)
{
    char old[4001] = "", new[4001] = "";
    for (size_t i = 0; i < 4000; i++) {
        old[i] = i % 2 ? 'b' : '.';
        new[i] = i % 2 ? '.' : 'a';
    }
    assert_int_equal(cut_of(old, new), 0);
}

static log_offset bounded_cut_of(const char *old, const char *new, log_offset end)
{
    add(0, old, new, 1);
    searches->copied.epoch = 1;
    epoch_end = end;
    run(1);
    assert_null(searches->failure);
    return searches->cut;
}

static void the_end_of_the_last_copied_epoch_bounds_the_cut_where_no_batch_can(void **state)
{
    assert_int_equal(bounded_cut_of("aaabbb", "aa....x", 3), 3);
    assert_int_equal(bounded_cut_of("aaabbb", "aa....x", -1), 6);
    assert_int_equal(bounded_cut_of("____bb", "aa....x", 3), 4);
    assert_int_equal(bounded_cut_of("abbccc", "aaaaaax", 3), 1);
}

// The copy's leader has died before it reported the epoch that begins at the bound.
static void equal_batches_beyond_the_bound_stay_out_of_the_tail(void **state)
{
    assert_int_equal(bounded_cut_of("aabbbb", "aabbbbx", 2), 6);
    assert_int_equal(bounded_cut_of("aabbcc", "aabbbbx", 2), 4);
    assert_int_equal(bounded_cut_of("aabbbb", "aa..b.x", 2), 5);
    assert_int_equal(bounded_cut_of("__bbbb", "__bbbbx", 2), 6);
}

static void the_bound_holds_for_what_is_not_found_equal(void **state)
{
    assert_int_equal(bounded_cut_of("aacccc", "..bbbbx", 2), 2);
    assert_int_equal(bounded_cut_of("aacbbb", "aabbbbx", 2), 2); // a retry has met its lost self
}

static void batches_that_compaction_has_thinned_are_told_by_their_time(void **state)
{
    assert_int_equal(cut_of(":a:a:a", "-a-a-ax"), NO_DIFFERENCE);
    assert_int_equal(cut_of(":a:a:a", "-a-a-Ax"), NO_DIFFERENCE);
    assert_int_equal(cut_of(":a:b:b", "-a-a-ax"), 2);
    assert_int_equal(bounded_cut_of(":a-b-b", ":a:a:ax", 2), 2);
}

static void a_thinned_batch_with_a_delete_horizon_hides_no_difference(void **state)
{
    assert_int_equal(cut_of(":a:b:b", ":a:a-Ax"), 2);
    assert_int_equal(bounded_cut_of(":a:b", ":a-Ax", 2), 2);
}

static void a_long_run_of_thinned_batches_makes_no_tail(void **state)
{
    char old[4001] = "", new[4001] = "";
    for (size_t i = 0; i < 4000; i++) {
        old[i] = i % 2 ? 'b' : ':';
        new[i] = i % 2 ? 'A' : '-';
    }
    assert_int_equal(cut_of(old, new), NO_DIFFERENCE);
}

static log_offset cut_with_newest(const char *old, const char *new, char newest)
{
    add(0, old, new, 1);
    searches->copied.newest = (unsigned char)newest;
    run(1);
    assert_null(searches->failure);
    return searches->cut;
}

static void batches_that_are_newer_than_the_copy_are_kept_whatever_the_new_source_has(void **state)
{
    assert_int_equal(cut_with_newest("aabbdddd", "________x", 'c'), 0);
    assert_int_equal(cut_with_newest("aabbdd..", "aabb....x", 'c'), 4);
    assert_int_equal(cut_with_newest("__dddddd", "########x", 'c'), 2);
}

static void an_old_timestamp_does_not_prove_that_a_batch_was_copied(void **state)
{
    assert_int_equal(cut_with_newest("bbaadddd", "bb....ccx", 'c'), 2);
    assert_int_equal(cut_with_newest("bbaadddd", "bb......x", 'c'), 2);
}

static void timestamps_out_of_order_make_no_tail(void **state)
{
    assert_int_equal(cut_with_newest("aazzzzbc", "________x", 'c'), 8);
    assert_int_equal(cut_with_newest("aazzzzb.", "________x", 'c'), 8);
    assert_int_equal(cut_with_newest("aazzzz", "aazzzzbcx", 'c'), 6);
}

static void the_cut_rises_no_higher_than_the_later_fork(void **state)
{
    add(0, "aaaaaa", "aaaaaa", 1);
    searches->copied = (struct copied_range){.end = 2, .limit = 4, .epoch = -1};
    run(1);
    assert_int_equal(searches->cut, 4);
}

static void failing_partitions_hold_up_no_other(void **state)
{
    for (partition_id i = 0; i < PARTITIONS_MAX - 1; i++)
        add(i, "aaaa", "????", i % 3 == 0 ? -1 : i % 3);
    add(PARTITIONS_MAX - 1, "aabb", "aaaa", 1);
    run(PARTITIONS_MAX);
    assert_string_equal(searches[0].failure, "no leader at the new source");
    assert_string_equal(searches[1].failure, "KAFKA_STORAGE_ERROR at the new source");
    assert_string_equal(searches[2].failure, "connection refused at the new source");
    assert_null(searches[PARTITIONS_MAX - 1].failure);
    assert_int_equal(searches[PARTITIONS_MAX - 1].cut, 2);
    assert_true(fetches < 12);
}

TEST_GROUP("log_comparison")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(equal_logs_take_one_fetch_at_each_site),
        cmocka_unit_test(the_first_difference_is_found_by_bisection),
        cmocka_unit_test(the_cut_is_behind_the_last_batch_that_is_known_to_be_equal),
        cmocka_unit_test(what_the_new_source_has_deleted_is_kept_only_in_front_of_a_difference),
        cmocka_unit_test(what_lies_beyond_the_end_of_the_new_source_differs),
        cmocka_unit_test(a_last_batch_that_is_not_committed_yet_is_waited_for),
        cmocka_unit_test(damage_is_no_difference_and_hides_none),
        cmocka_unit_test(a_tombstone_that_compaction_has_stamped_is_told_by_its_time),
        cmocka_unit_test(gaps_that_exhaust_the_steps_keep_the_records),
        cmocka_unit_test(the_end_of_the_last_copied_epoch_bounds_the_cut_where_no_batch_can),
        cmocka_unit_test(equal_batches_beyond_the_bound_stay_out_of_the_tail),
        cmocka_unit_test(the_bound_holds_for_what_is_not_found_equal),
        cmocka_unit_test(batches_that_compaction_has_thinned_are_told_by_their_time),
        cmocka_unit_test(a_thinned_batch_with_a_delete_horizon_hides_no_difference),
        cmocka_unit_test(batches_that_are_newer_than_the_copy_are_kept_whatever_the_new_source_has),
        cmocka_unit_test(an_old_timestamp_does_not_prove_that_a_batch_was_copied),
        cmocka_unit_test(a_long_run_of_thinned_batches_makes_no_tail),
        cmocka_unit_test(timestamps_out_of_order_make_no_tail),
        cmocka_unit_test(the_cut_rises_no_higher_than_the_later_fork),
        cmocka_unit_test(failing_partitions_hold_up_no_other),
    };
    arena_init(&arena);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_fini(&arena);
    return failed;
}
