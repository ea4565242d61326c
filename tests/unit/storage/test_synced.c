// SPDX-License-Identifier: Apache-2.0
// What the sync checkpoint tells a recovery, and when it is taken back.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/log_digest.h"
#include "storage/journal/journal_replay.h"
#include "storage/layout.h"
#include "storage/log/log_damage.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/dir/log_synced.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define SEGMENT "/data/t-0/00000000000000000000.log"
#define EPOCH 7 // of the broker

enum stop { KILL, POWER_CUT, CLEAN_STOP };

static struct store s;
static struct partition_log *t;
static struct plog_recovery report;

static void lead(void)
{
    log_synced_set_epoch(s.dir, EPOCH);
    assert_int_equal(plog_assign_epoch(t, 0, plog_end_offset(t), NULL), 0);
}

static int setup(void **state)
{
    store_init(&s, 1);
    t = store_create(&s, "t");
    lead();
    return 0;
}

static int teardown(void **state)
{
    plog_drop(t);
    store_fini(&s);
    return 0;
}

static void append_and_flush(int batches)
{
    store_fill(&s, t, batches, 1);
    assert_int_equal(plog_flush_all(t, NULL), 0);
}

static void sync_notes(void)
{
    assert_int_equal(log_synced_sync(s.dir, NULL), 0);
}

static void set_flush_messages(int64_t count)
{
    s.config.flush_messages = count; // also for the next start
    struct log_config *config = log_config_new(&s.config);
    plog_set_config(t, config);
    log_config_unref(config);
}

// Changes two bits of a batch, because one would be recognized as damage in any place. -1: of none.
static void restart(enum stop how, log_offset spoiled)
{
    uint64_t batch_bytes = plog_size(t) / (uint64_t)plog_end_offset(t);
    if (how == CLEAN_STOP) {
        assert_int_equal(plog_close(t, NULL), 0);
        assert_int_equal(log_dir_close(s.dir, LOG_DIR_SAME_EPOCH, NULL), 0);
        file_cache_free(s.files);
    } else {
        plog_drop(t);
        store_drop_dir(&s);
    }
    (how == KILL ? vfs_faulty_kill : vfs_faulty_crash_hard)(s.disk);
    if (spoiled >= 0)
        assert_int_equal(vfs_faulty_corrupt(s.disk, SEGMENT, (uint64_t)spoiled * batch_bytes + 70, 3), 0);
    store_open_dir(&s);
    t = store_reopen(&s, "t", how == CLEAN_STOP, &report);
    assert_int_equal(journal_replay(s.dir, &(struct journal_replayed){0}, NULL), 0);
    log_dir_find_losses(s.dir);
    log_dir_loaded(s.dir);
}

// ---- recovery points --------------------------------------------------------------------------------------
static void a_flush_just_before_a_kill_counts(void **state)
{
    append_and_flush(10);
    restart(KILL, 3);
    assert_false(report.cut);
    assert_int_equal(plog_end_offset(t), 10);
    assert_true(plog_is_damaged(t));
}

static void a_flush_counts_after_a_power_cut_once_the_notes_are_synced(void **state)
{
    append_and_flush(10);
    assert_true(log_synced_is_due(s.dir));
    sync_notes();
    assert_false(log_synced_is_due(s.dir));
    restart(POWER_CUT, 3);
    assert_int_equal(plog_end_offset(t), 10);
}

// The stop removes the file of the notes, and nothing but the start syncs the name of the new one.
static void the_notes_outlast_a_power_cut_that_follows_a_clean_start(void **state)
{
    append_and_flush(2);
    assert_int_equal(plog_close(t, NULL), 0);
    store_close_dir(&s);
    store_open_dir(&s);
    t = store_reopen(&s, "t", true, &report);
    append_and_flush(8);
    sync_notes();
    restart(POWER_CUT, 5);
    assert_int_equal(plog_end_offset(t), 10);
}

static void what_was_not_flushed_still_ends_at_a_bad_batch(void **state)
{
    append_and_flush(5);
    store_fill(&s, t, 5, 1);
    restart(KILL, 6);
    assert_int_equal(plog_end_offset(t), 6);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 0);
}

static void a_synced_end_that_is_destroyed_is_a_loss_until_that_is_cleared(void **state)
{
    append_and_flush(5); // `checksums` lists this end only, so nothing bounds damage behind it
    append_and_flush(5);
    restart(KILL, 9);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 10);
    set_flush_messages(1);
    restart(KILL, -1);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 10);
}

static void a_damaged_note_says_nothing(void **state)
{
    append_and_flush(10);
    sync_notes();
    assert_int_equal(vfs_faulty_corrupt(s.disk, "/data/" LOG_SYNCED_NAME, 32 + 20, 1), 0); // its offset
    restart(POWER_CUT, -1);
    assert_int_equal(plog_end_offset(t), 10);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 0);
}

static void a_truncation_is_no_loss(void **state)
{
    append_and_flush(10);
    assert_int_equal(plog_truncate_to(t, 5, NULL), 0);
    restart(KILL, -1);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 0);
}

static void the_disk_has_the_lower_note_before_a_truncated_log_grows(void **state)
{
    append_and_flush(10);
    sync_notes();
    assert_int_equal(plog_truncate_to(t, 5, NULL), 0);
    store_fill(&s, t, 1, 1);
    restart(POWER_CUT, -1);
    assert_int_equal(plog_recovery_point(t), 5);
}

static void a_new_log_does_not_inherit_the_note_of_a_deleted_one(void **state)
{
    append_and_flush(10);
    sync_notes();
    assert_int_equal(plog_delete(t, "0123456789abcdef0123456789abcdef", NULL), 0);
    t = store_create(&s, "t");
    append_and_flush(2);
    restart(POWER_CUT, -1);
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, "t", 0)), 0);
}

// ---- promises ---------------------------------------------------------------------------------------------
static void a_leader_that_flushes_each_record_keeps_its_promise(void **state)
{
    set_flush_messages(1);
    append_and_flush(3);
    sync_notes();
    store_fill(&s, t, 1, 1); // not acknowledged yet
    restart(POWER_CUT, -1);
    assert_true(log_synced_has_valid_flag(t));
    assert_int_equal(log_synced_flag_epoch(s.dir), EPOCH);
}

static void there_is_none_until_the_records_from_before_the_config_are_synced(void **state)
{
    append_and_flush(3);
    store_fill(&s, t, 1, 1);
    set_flush_messages(1);
    sync_notes();
    restart(POWER_CUT, -1);
    assert_false(log_synced_has_valid_flag(t));
}

static void the_first_append_under_another_config_withdraws_it(void **state)
{
    set_flush_messages(1);
    append_and_flush(3);
    sync_notes();
    set_flush_messages(2);
    store_fill(&s, t, 1, 1);
    set_flush_messages(1);
    restart(POWER_CUT, -1);
    assert_false(log_synced_has_valid_flag(t));
}

static void starts_stops_and_truncations_keep_it(void **state)
{
    set_flush_messages(1);
    append_and_flush(3);
    assert_true(log_synced_lacks_epoch(s.dir));
    sync_notes();
    assert_false(log_synced_lacks_epoch(s.dir));
    static const enum stop stops[] = {POWER_CUT, POWER_CUT, CLEAN_STOP, POWER_CUT, KILL};
    for (size_t i = 0; i < sizeof stops / sizeof *stops; i++) {
        restart(stops[i], -1);
        assert_true(log_synced_has_valid_flag(t));
        assert_int_equal(log_synced_flag_epoch(s.dir), EPOCH);
    }
    assert_int_equal(plog_truncate_to(t, 2, NULL), 0);
    sync_notes();
    restart(POWER_CUT, -1);
    assert_true(log_synced_has_valid_flag(t));
}

static void a_log_that_is_shorter_than_its_note_has_broken_it_for_good(void **state)
{
    set_flush_messages(1);
    append_and_flush(3);
    sync_notes();
    struct slice segment = vfs_faulty_peek(s.disk, SEGMENT, true);
    vfs_faulty_replace(s.disk, SEGMENT, slice_of(segment.data, segment.len / 3));
    for (int starts = 0; starts < 2; starts++) {
        restart(POWER_CUT, -1);
        assert_false(log_synced_has_valid_flag(t));
    }
}

static void a_failed_write_breaks_it_only_once(void **state)
{
    set_flush_messages(1);
    append_and_flush(3);
    sync_notes();
    log_dir_offline(s.dir, "a write has failed");
    restart(KILL, -1);
    assert_false(log_synced_has_valid_flag(t));
    log_synced_set_epoch(s.dir, EPOCH + 1);
    log_synced_follows(t);
    sync_notes();
    vfs_faulty_write_back(s.disk);
    restart(POWER_CUT, -1);
    assert_true(log_synced_has_valid_flag(t));
}

static void a_log_with_a_possible_loss_makes_none_until_it_is_elected(void **state)
{
    append_and_flush(3);
    restart(POWER_CUT, -1);
    log_synced_set_epoch(s.dir, EPOCH);
    set_flush_messages(1);
    append_and_flush(0);
    sync_notes();
    restart(POWER_CUT, -1);
    assert_false(log_synced_has_valid_flag(t));
}

static void a_log_with_a_possible_loss_makes_one_once_it_follows(void **state)
{
    append_and_flush(3);
    restart(POWER_CUT, -1);
    log_synced_set_epoch(s.dir, EPOCH);
    set_flush_messages(1);
    log_synced_follows(t);
    append_and_flush(1);
    sync_notes();
    restart(POWER_CUT, -1);
    assert_true(log_synced_has_valid_flag(t));
}

static void count_digests(void *data, struct uuid topic, partition_id index)
{
    *(int *)data += index == LOG_DIGEST_PARTITION;
}

static void a_log_that_never_had_files_keeps_it(void **state)
{
    set_flush_messages(1);
    sync_notes();
    vfs_faulty_write_back(s.disk); // the name of the notes
    plog_drop(t);
    store_drop_dir(&s);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    log_dir_loaded(s.dir);
    int digests = 0;
    log_synced_each_kept(s.dir, count_digests, &digests);
    assert_int_equal(digests, 1);
    t = store_create(&s, "t");
    assert_true(log_synced_has_valid_flag(t));
}

TEST_GROUP("synced")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_flush_just_before_a_kill_counts),
        TEST(a_flush_counts_after_a_power_cut_once_the_notes_are_synced),
        TEST(the_notes_outlast_a_power_cut_that_follows_a_clean_start),
        TEST(what_was_not_flushed_still_ends_at_a_bad_batch),
        TEST(a_synced_end_that_is_destroyed_is_a_loss_until_that_is_cleared),
        TEST(a_damaged_note_says_nothing),
        TEST(a_truncation_is_no_loss),
        TEST(the_disk_has_the_lower_note_before_a_truncated_log_grows),
        TEST(a_new_log_does_not_inherit_the_note_of_a_deleted_one),
        TEST(a_leader_that_flushes_each_record_keeps_its_promise),
        TEST(there_is_none_until_the_records_from_before_the_config_are_synced),
        TEST(the_first_append_under_another_config_withdraws_it),
        TEST(starts_stops_and_truncations_keep_it),
        TEST(a_log_that_is_shorter_than_its_note_has_broken_it_for_good),
        TEST(a_failed_write_breaks_it_only_once),
        TEST(a_log_with_a_possible_loss_makes_none_until_it_is_elected),
        TEST(a_log_with_a_possible_loss_makes_one_once_it_follows),
        TEST(a_log_that_never_had_files_keeps_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
