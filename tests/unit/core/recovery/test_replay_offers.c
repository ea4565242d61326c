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
// The rest are {EPOCH, END} pairs.
#define FILE_OF(why, begins, ends, ...)                                                                      \
    {                                                                                                        \
        .reason = (why), .time = LOST_AT, .first = (begins), .end = (ends), .fork = (begins),                \
        .epochs = (struct aside_epoch[]){__VA_ARGS__},                                                       \
        .epochs_count = sizeof((struct aside_epoch[]){__VA_ARGS__}) / sizeof(struct aside_epoch)             \
    }
#define CUT(begins, ends, epoch) FILE_OF(ASIDE_COMMITTED, begins, ends, {epoch, ends})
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

// The leader has the epochs 1, 2, 4 and 8.
static bool ask_leader(void *data, leader_epoch epoch, struct aside_epoch *answer)
{
    static const struct aside_epoch epochs[] = {{1, 40}, {2, 110}, {4, 300}, {8, 400}};
    if (epoch > 8)
        return false;
    for (size_t i = 0; i < sizeof epochs / sizeof *epochs && epochs[i].epoch <= epoch; i++)
        *answer = epochs[i];
    return true;
}

static struct replay_source with_fork(struct replay_source s)
{
    s.fork = replay_find_fork(&s, ask_leader, NULL);
    return s;
}
#define ASKED(...) with_fork((struct replay_source)FILE_OF(__VA_ARGS__))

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

static void a_file_of_epochs_that_the_leader_never_had_is_offered_whole(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 100, 200), 0, ASKED(ASIDE_COMMITTED, 100, 200, {5, 200}),
                               ASKED(ASIDE_UNCONFIRMED, 100, 150, {6, 150}),
                               ASKED(ASIDE_RECOVERY, 120, 130, {7, 130})),
                        "100-200 100-150 120-130 ");
}

// A full resync sets the whole log aside, so its file does not begin at the fork.
static void a_whole_log_is_offered_from_the_end_of_its_last_shared_epoch(void **state)
{
    struct record_loss loss = LOSS(LOSS_UNCLEAN_ELECTION, -1, -1);
    assert_string_equal(OFFERS(loss, 0, ASKED(ASIDE_UNCONFIRMED, 0, 150, {1, 40}, {2, 100}, {5, 150})),
                        "100-150 ");
    assert_string_equal(
        OFFERS(loss, 0, ASKED(ASIDE_COMMITTED, 0, 150, {1, 40}, {2, 120}, {3, 130}, {5, 150})), "110-150 ");
    assert_string_equal(OFFERS(loss, 0, ASKED(ASIDE_UNCONFIRMED, 0, 150, {1, 40}, {2, 110}, {4, 150})),
                        "0-0 ");
}

static void files_are_copies_only_as_far_as_they_share_an_epoch(void **state)
{
    assert_string_equal(OFFERS(LOSS(LOSS_TRUNCATED, 110, 150), 0,
                               ASKED(ASIDE_UNCONFIRMED, 0, 150, {2, 120}, {5, 150}),
                               ASKED(ASIDE_COMMITTED, 110, 140, {2, 130}, {6, 140})),
                        "110-150 120-140 ");
}

static void the_fork_of_a_stray_is_only_bounded_by_an_epoch_that_the_leader_never_had(void **state)
{
    assert_int_equal(ASKED(ASIDE_STRAY, 0, 350, {5, 350}).fork, 300);
    assert_int_equal(ASKED(ASIDE_STRAY, 0, 350, {9, 350}).fork, -1);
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
        cmocka_unit_test(a_file_of_epochs_that_the_leader_never_had_is_offered_whole),
        cmocka_unit_test(a_whole_log_is_offered_from_the_end_of_its_last_shared_epoch),
        cmocka_unit_test(files_are_copies_only_as_far_as_they_share_an_epoch),
        cmocka_unit_test(the_fork_of_a_stray_is_only_bounded_by_an_epoch_that_the_leader_never_had),
        cmocka_unit_test(records_that_were_not_acknowledged_are_not_offered),
        cmocka_unit_test(lost_oldest_segments_are_offered_up_to_the_log_start),
        cmocka_unit_test(a_range_that_was_given_up_comes_only_from_its_own_file),
        cmocka_unit_test(without_an_answer_of_the_leader_only_the_offsets_of_the_loss_tell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
