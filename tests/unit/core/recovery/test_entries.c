// SPDX-License-Identifier: Apache-2.0
// How losses, restores and files become entries of the history, and what accepting one asks for.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/loss/losses.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/recovery/undo/entry_accept.h"
#include "core/recovery/undo/entry_text.h"
#include "tests/unit/test_group.h"

#define HOUR_MS 3600000LL
#define ITEMS_MAX 8

static struct {
    struct arena arena;
    struct entry_facts facts;
    listed_loss losses[ITEMS_MAX];
    listed_restore restore;
    struct broker_listing brokers[2];
    aside_dir dirs[2];
    aside_item items[2][ITEMS_MAX];
    const struct entry *entries;
    int32_t count;
} k;

static int set_up(void **state)
{
    memset(&k, 0, sizeof k);
    arena_init(&k.arena);
    for (int i = 0; i < 2; i++) {
        k.dirs[i] = (aside_dir){.path = SLICE_LIT("/data"), .new_disk_ms = -1, .items = k.items[i]};
        k.brokers[i] =
            (struct broker_listing){.broker = i + 1, .aside = {.dirs = &k.dirs[i], .dirs_count = 1}};
    }
    k.facts = (struct entry_facts){
        .losses.losses = k.losses, .restores.restores = &k.restore, .brokers = k.brokers, .brokers_count = 2};
    return 0;
}

static int tear_down(void **state)
{
    arena_fini(&k.arena);
    return 0;
}

// Call it in the order of topic, partition and id. Without an end, an unclean shutdown is a possible loss.
static void lose(const char *topic, partition_id index, int64_t id, time_ms time, const char *cause,
                 log_offset to)
{
    k.losses[k.facts.losses.losses_count++] = (listed_loss){.topic = slice_str(topic),
                                                            .partition_index = index,
                                                            .id = id,
                                                            .time_ms = time,
                                                            .cause = slice_str(cause),
                                                            .broker_id = 1,
                                                            .from_offset = to < 0 ? -1 : 0,
                                                            .to_offset = to};
}

static void set_aside(broker_id broker, const char *name, const char *reason, time_ms time)
{
    k.items[broker - 1][k.dirs[broker - 1].items_count++] =
        (aside_item){.name = slice_str(name), .reason = slice_str(reason), .bytes = 100, .time_ms = time};
}

// "WHAT (FILES); " for each entry.
static const char *list(void)
{
    const char *text = "";
    k.entries = entries_of(&k.facts, &k.arena, &k.count);
    for (int32_t i = 0; i < k.count; i++) {
        struct slice what = entry_text_of(&k.entries[i], &k.arena).what;
        text =
            arena_printf(&k.arena, "%s" SLICE_FMT " (%d); ", text, SLICE_ARG(what), (int)k.entries[i].files);
    }
    return text;
}

// "BROKER:NAMES " for each removal, and "TOPIC/PARTITION<=ID " for each confirmation of losses.
static const char *steps_of(const struct entry *e)
{
    int32_t count = 0;
    const char *text = "";
    const struct accept_step *steps = entry_accept_steps(e, &k.facts, &k.arena, &count);
    for (int32_t i = 0; i < count; i++) {
        const struct kp_manage_set_aside_request *removal = steps[i].request;
        const struct kp_confirm_losses_request *q = steps[i].request;
        if (steps[i].api == KP_API_MANAGE_SET_ASIDE)
            text = arena_printf(&k.arena, "%s%d:%d ", text, steps[i].broker, removal->names_count);
        else if (steps[i].api == KP_API_CONFIRM_LOSSES)
            text = arena_printf(&k.arena, "%s" SLICE_FMT "/%d<=%d ", text,
                                SLICE_ARG(q->topic.len > 0 ? q->topic : SLICE_LIT("*")), q->partition_index,
                                (int)q->up_to_id);
        else
            text = arena_printf(&k.arena, "%srestores ", text);
    }
    return text;
}

static void an_election_keeps_its_name_but_not_its_id_when_its_files_arrive(void **state)
{
    lose("t", 0, 43, 0, LOSS_UNCLEAN_ELECTION, -1);
    assert_string_equal(list(), "t-0 may have lost records in an unclean election (0); ");
    const char *shown = k.entries->id;
    assert_false(entry_can_be_undone(k.entries));
    lose("t", 0, 50, HOUR_MS, LOSS_TRUNCATED, 40);
    set_aside(2, "t-0/00000000000000000000.committed-3600000.cutoff", "committed", HOUR_MS);
    assert_string_equal(list(), "t-0 lost at least 40 records in an unclean election (1); ");
    assert_ptr_equal(entries_find(k.entries, k.count, shown), k.entries);
    assert_ptr_equal(entries_find(k.entries, k.count, "43"), k.entries);
    assert_null(entries_find(k.entries, k.count, "4"));
    assert_string_not_equal(shown, k.entries->id);
    assert_true(entry_can_be_undone(k.entries));
    assert_string_equal(steps_of(k.entries), "2:1 */-1<=50 ");
}

static void a_power_cut_is_one_entry(void **state)
{
    lose("t", 0, 10, 0, LOSS_UNCLEAN_SHUTDOWN, -1);
    lose("t", 1, 11, ENTRY_GAP_MS, LOSS_UNCLEAN_SHUTDOWN, -1);
    lose("u", 0, 12, 2 * (time_ms)ENTRY_GAP_MS, LOSS_UNCLEAN_SHUTDOWN, -1);
    set_aside(1, "t-1/00000000000000000007.cutoff", "recovery", 0);
    assert_string_equal(list(), "3 partitions of 2 topics may have lost unsynced records in a crash (1); ");
    assert_string_equal(steps_of(k.entries), "1:1 */-1<=12 ");
}

static void accepting_a_later_entry_spares_the_losses_of_an_earlier_one(void **state)
{
    lose("t", 0, 10, 0, LOSS_LOG_LOST, 5);
    lose("t", 0, 20, HOUR_MS, LOSS_UNCLEAN_SHUTDOWN, -1);
    lose("t", 1, 21, HOUR_MS, LOSS_UNCLEAN_SHUTDOWN, -1);
    lose("u", 0, 22, HOUR_MS, LOSS_UNCLEAN_SHUTDOWN, -1);
    assert_string_equal(list(), "2 partitions of 2 topics may have lost unsynced records in a crash (0); "
                                "t-0 lost at least 5 records with a log that is gone or shorter (0); ");
    assert_string_equal(steps_of(&k.entries[0]), "t/1<=21 u/-1<=22 ");
    assert_string_equal(steps_of(&k.entries[1]), "*/-1<=20 ");
}

static void a_restore_takes_in_the_loss_that_it_has_caused(void **state)
{
    lose("t", 0, 10, 0, LOSS_LOG_LOST, 20);
    k.restore = (listed_restore){.topic = SLICE_LIT("t"), .id = 9, .state = SLICE_LIT("held")};
    k.facts.restores.restores_count = 1;
    assert_string_equal(list(), "t was restored from a copy, and lost at least 20 records (0); ");
    assert_string_equal(steps_of(k.entries), "restores */-1<=10 ");
}

static void a_failback_is_one_entry_whichever_broker_is_down(void **state)
{
    set_aside(1, "t-0/00000000000000000120.committed-1000-fork-120.cutoff", "tail", 1000);
    set_aside(1, "t-0/00000000000000000000.replaced-999.cutoff", "replaced", 999);
    set_aside(2, "t-0/00000000000000000120.committed-3600000-fork-120.cutoff", "tail", HOUR_MS);
    set_aside(2, "u-0/00000000000000000007.committed-2000-fork-7.cutoff", "tail", 2000);
    assert_string_equal(list(), "a failback cut records off 2 partitions of 2 topics (4); ");
    const char *shown = k.entries->id;
    k.brokers[0] = (struct broker_listing){.broker = 1, .is_missing = true};
    (void)list();
    assert_non_null(entries_find(k.entries, k.count, shown));
    assert_string_equal(entry_facts_gap(&k.facts, &k.arena), "broker 1 is down or does not answer");
}

static void other_files_are_entries_by_their_kind_and_time(void **state)
{
    set_aside(1, "t-0/00000000000000000001.unconfirmed-0.cutoff", "unconfirmed", 0);
    set_aside(2, "t-0/00000000000000000001.unconfirmed-5.cutoff", "unconfirmed", 5);
    set_aside(1, "t-0/00000000000000000009.committed-3600000.cutoff", "committed", HOUR_MS);
    set_aside(1, "u-1.00000000000000000000000000000001-stray", "stray", 2 * HOUR_MS);
    set_aside(1, "not a name", "of a later release", 3 * HOUR_MS);
    k.dirs[1].new_disk_ms = 4 * HOUR_MS;
    assert_string_equal(
        list(),
        "broker 2 found a new disk at /data (0); files that were put into not a name-0 were not used (1); "
        "broker 1 keeps former replicas of u-1 (1); committed records were cut off t-0 (1); "
        "unfinished writes were cut off t-0 (2); ");
    assert_string_equal(steps_of(&k.entries[0]), "2:1 ");
    assert_string_equal(steps_of(&k.entries[4]), "1:1 2:1 ");
}

static void an_entry_expires_with_its_last_file_unless_one_stays_or_a_loss_is_listed(void **state)
{
    set_aside(1, "t-0/00000000000000000001.unconfirmed-0.cutoff", "unconfirmed", 0);
    set_aside(2, "t-0/00000000000000000001.unconfirmed-5.cutoff", "unconfirmed", 5);
    k.items[0][0].until_ms = 2 * HOUR_MS;
    assert_string_equal(list(), "unfinished writes were cut off t-0 (2); ");
    assert_int_equal(entry_text_of(k.entries, &k.arena).until, -1);

    k.items[1][0].until_ms = HOUR_MS;
    assert_string_equal(list(), "no loss: unacknowledged writes were cut off t-0 (2); ");
    assert_int_equal(entry_text_of(k.entries, &k.arena).until, 2 * HOUR_MS);
    assert_null(strstr(entry_text_of(k.entries, &k.arena).next, "accept"));

    lose("t", 0, 7, 0, LOSS_UNCLEAN_SHUTDOWN, -1);
    assert_null(strstr(list(), "no loss"));
    assert_int_equal(entry_text_of(k.entries, &k.arena).until, -1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("entries")
{
    const struct CMUnitTest tests[] = {
        TEST(an_election_keeps_its_name_but_not_its_id_when_its_files_arrive),
        TEST(a_power_cut_is_one_entry),
        TEST(accepting_a_later_entry_spares_the_losses_of_an_earlier_one),
        TEST(a_restore_takes_in_the_loss_that_it_has_caused),
        TEST(a_failback_is_one_entry_whichever_broker_is_down),
        TEST(other_files_are_entries_by_their_kind_and_time),
        TEST(an_entry_expires_with_its_last_file_unless_one_stays_or_a_loss_is_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
