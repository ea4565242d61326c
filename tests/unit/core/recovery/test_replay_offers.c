// SPDX-License-Identifier: Apache-2.0
// Which parts of the files that are set aside are offered for a replay.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/recovery/replay_offers.h"
#include "tests/unit/test_group.h"

#define LOST_AT 1000 // ms
#define LOSS(why, first, end)                                                                                \
    ((struct record_loss){.cause = SLICE_LIT(why), .time = LOST_AT, .from = (first), .to = (end)})
#define SOURCE(why, begins, ends, parts_at)                                                                  \
    {                                                                                                        \
        .reason = (why), .first = (begins), .end = (ends), .fork = (parts_at)                                \
    }
#define CUT(begins, ends, epoch)                                                                             \
    {                                                                                                        \
        .reason = ASIDE_COMMITTED, .first = (begins), .end = (ends), .fork = (begins), .last_epoch = (epoch) \
    }
#define OFFERS(loss, log_start, ...)                                                                         \
    offers(loss, log_start, (struct replay_source[]){__VA_ARGS__},                                           \
           sizeof((struct replay_source[]){__VA_ARGS__}) / sizeof(struct replay_source))

// "FROM-TO " for each source.
static const char *offers(struct record_loss loss, log_offset log_start, struct replay_source *sources,
                          size_t count)
{
    static char text[128];
    size_t len = 0;
    replay_offers_make(&loss, 1, log_start, sources, count);
    for (size_t i = 0; i < count; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%d-%d ", (int)sources[i].from,
                                (int)sources[i].to);
    return text;
}

static void what_the_leader_has_is_not_offered(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_UNCLEAN_ELECTION, -1, -1), 0, SOURCE(ASIDE_RECOVERY, 10, 90, 100),
                               SOURCE(ASIDE_STRAY, 0, 150, 100), SOURCE(ASIDE_FOUND, 0, 900, 100)),
                        "0-0 100-150 0-0 ");
}

static void copies_are_offered_once(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 100, 120), 0, SOURCE(ASIDE_COMMITTED, 100, 120, 100),
                               SOURCE(ASIDE_UNCONFIRMED, 100, 130, 100),
                               SOURCE(ASIDE_RECOVERY, 125, 140, 100)),
                        "0-0 100-130 130-140 ");
}

static void other_records_at_the_same_offsets_are_no_copies(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 100, 130), 0, CUT(100, 120, 3), CUT(110, 130, 5)),
                        "100-120 110-130 ");
}

static void cuts_of_one_log_at_different_offsets_are_copies(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 100, 130), 0, CUT(100, 120, 3), CUT(110, 130, 3)),
                        "100-120 120-130 ");
}

static void the_files_of_an_earlier_loss_are_not_offered_again(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_LOG_LOST, 100, 110), 0, SOURCE(ASIDE_RECOVERY, 50, 120, 50)),
                        "0-0 ");
    assert_string_equal(
        OFFERS(LOSS(LOSS_UNCLEAN_ELECTION, -1, -1), 0, SOURCE(ASIDE_COMMITTED, 50, 120, 50),
               {.reason = ASIDE_UNCONFIRMED, .time = LOST_AT, .first = 200, .end = 210, .fork = 200}),
        "0-0 200-210 ");
}

static void a_truncation_of_an_epoch_that_the_leader_never_had_is_offered_whole(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 100, 200), 0,
                               {.reason = ASIDE_COMMITTED,
                                .first = 100,
                                .end = 200,
                                .first_epoch = 5,
                                .last_epoch = 5,
                                .fork_epoch = 4,
                                .fork = 300},
                               {.reason = ASIDE_UNCONFIRMED,
                                .first = 100,
                                .end = 150,
                                .first_epoch = 6,
                                .last_epoch = 6,
                                .fork_epoch = 4,
                                .fork = 300}),
                        "100-200 100-150 ");
}

static void records_that_were_not_acknowledged_are_not_offered(void **state)
{
    assert_string_equal(
        OFFERS(LOSS(LOSS_UNCLEAN_SHUTDOWN, 100, -1), 0, SOURCE(ASIDE_RECOVERY, 100, 120, 100)), "0-0 ");
    assert_string_equal(OFFERS(LOSS(LOSS_LOG_LOST, 100, 110), 0, SOURCE(ASIDE_UNCONFIRMED, 500, 520, 500)),
                        "0-0 ");
}

static void lost_oldest_segments_are_offered_up_to_the_log_start(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_LOG_LOST, 0, 40), 40, SOURCE(ASIDE_STRAY, 0, 90, 100)), "0-40 ");
}

static void a_range_that_was_given_up_comes_only_from_its_own_file(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_GIVEN_UP, 10, 20), 0, SOURCE(ASIDE_DAMAGED, 10, 18, 90),
                               SOURCE(ASIDE_DAMAGED, 10, 15, 90), SOURCE(ASIDE_STRAY, 0, 80, 70)),
                        "10-18 0-0 0-0 ");
}

static void without_an_answer_of_the_leader_only_the_offsets_of_the_loss_tell(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_LOG_LOST, 100, -1), -1, SOURCE(ASIDE_STRAY, 0, 150, -1)),
                        "100-150 ");
    assert_string_equal(OFFERS(LOSS(LOSS_UNCLEAN_ELECTION, -1, -1), -1, SOURCE(ASIDE_STRAY, 0, 150, -1)),
                        "0-0 ");
}

TEST_GROUP("replay_offers")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_the_leader_has_is_not_offered),
        cmocka_unit_test(copies_are_offered_once),
        cmocka_unit_test(other_records_at_the_same_offsets_are_no_copies),
        cmocka_unit_test(cuts_of_one_log_at_different_offsets_are_copies),
        cmocka_unit_test(the_files_of_an_earlier_loss_are_not_offered_again),
        cmocka_unit_test(a_truncation_of_an_epoch_that_the_leader_never_had_is_offered_whole),
        cmocka_unit_test(records_that_were_not_acknowledged_are_not_offered),
        cmocka_unit_test(lost_oldest_segments_are_offered_up_to_the_log_start),
        cmocka_unit_test(a_range_that_was_given_up_comes_only_from_its_own_file),
        cmocka_unit_test(without_an_answer_of_the_leader_only_the_offsets_of_the_loss_tell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
