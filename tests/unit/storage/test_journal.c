// SPDX-License-Identifier: Apache-2.0
// Logs that are synced through the journal: what a replay gives back after a crash at any point, and what
// not.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "storage/format/checkpoint.h"
#include "storage/format/clean_mark.h"
#include "storage/journal/journal_record.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log_damage.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_future.h"
#include "storage/dir/log_origin.h"
#include "storage/dir/log_synced.h"
#include "storage/log/log_unreported.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define JOURNAL "/data/" JOURNAL_NAME
#define SEGMENT "/data/t-0/00000000000000000000.log"
#define HEX "00112233445566778899aabbccddeeff"
#define BATCHES 6 // that t has at first: two flushed, and the others only in the journal

static struct store s;
static struct partition_log *t; // NULL: there is none
static struct journal_replayed replayed;
static log_offset acked; // all of t below must survive
static bool done;        // the operation under test has returned success

// ---- verbs ------------------------------------------------------------------------------------------------
static int append(struct partition_log *log, leader_epoch epoch, int value_bytes)
{
    struct batch_spec spec = {.base = plog_end_offset(log), .epoch = epoch, .value_bytes = value_bytes};
    return store_append(&s, log, &spec, NULL);
}

// Appends one batch and syncs it through the journal.
static int append_synced_to(struct partition_log *log, leader_epoch epoch, int value_bytes)
{
    int rc = append(log, epoch, value_bytes);
    if (rc == 0)
        rc = log_journal_create(s.dir, JOURNAL_BYTES_MIN, 42, NULL);
    if (rc == 0)
        rc = log_journal_add(log, JOURNAL_SYNC_BYTES_MAX) == JOURNAL_ADDED ? log_journal_write(s.dir, NULL)
                                                                           : ERR_AGAIN;
    log_journal_settle(log);
    assert_int_equal(plog_durable_offset(log) == plog_end_offset(log) && rc == 0, rc == 0);
    return rc;
}

static int append_synced(int batches)
{
    int rc = 0;
    for (int i = 0; i < batches && rc == 0; i++)
        if ((rc = append_synced_to(t, 1, 1500)) == 0)
            acked = plog_end_offset(t);
    return rc;
}

static int free_journal(void)
{
    int rc = plog_flush_all(t, NULL);
    return rc ? rc : log_journal_review(s.dir, NULL);
}

static void drop(void)
{
    if (t)
        plog_drop(t);
    t = NULL;
    if (s.dir)
        store_drop_dir(&s);
}

static void cut_power(void)
{
    drop();
    vfs_faulty_crash_hard(s.disk);
}

static int try_start(void)
{
    struct errmsg why = {""};
    int rc = store_try_open_dir(&s, &why);
    if (rc == 0 && vfs_faulty_exists(s.disk, "/data/t-0"))
        rc = store_try_reopen(&s, "t", log_dir_was_clean(s.dir), NULL, &t, &why);
    if (rc == 0)
        rc = journal_replay(s.dir, &replayed, &why);
    if (rc == 0)
        log_dir_loaded(s.dir);
    return rc;
}

static void assert_no_journal(void)
{
    assert_false(vfs_faulty_exists(s.disk, JOURNAL));
}

static void start(void)
{
    assert_int_equal(try_start(), 0);
    assert_no_journal();
}

static void assert_t_has(log_offset end)
{
    assert_non_null(t);
    assert_int_equal(plog_end_offset(t), end);
    assert_int_equal(store_verify(t), end - plog_start_offset(t));
}

static void begin_empty(uint64_t seed)
{
    store_init(&s, seed);
    log_dir_loaded(s.dir);
    t = store_create(&s, "t");
    acked = 0;
}

static void begin(uint64_t seed)
{
    begin_empty(seed);
    assert_int_equal(append_synced(2), 0);
    assert_int_equal(plog_flush_all(t, NULL), 0);
    assert_int_equal(append_synced(BATCHES - 2), 0);
}

static int setup(void **unused)
{
    (void)unused;
    begin(1);
    return 0;
}

static int teardown(void **unused)
{
    (void)unused;
    drop();
    store_fini(&s);
    return 0;
}

// ---- a crash at every call --------------------------------------------------------------------------------
static void check_acked(void)
{
    assert_true(acked == 0 || (t && plog_end_offset(t) >= acked));
    if (t)
        assert_t_has(plog_end_offset(t));
}

// From the n-th call on nothing reaches the disk. Then the process dies, or the power fails in several ways.
static void crash_everywhere(void (*prepare)(uint64_t seed), int (*operation)(void), void (*check)(void))
{
    for (uint64_t n = 1, reached = 1; reached; n++) {
        for (uint64_t way = 0; way < 6; way++) {
            prepare(n);
            vfs_faulty_fail(s.disk, VFS_CALL_ANY, n, ERR_NOSPACE, true, way % 2);
            int rc = operation();
            reached = vfs_faulty_failed(s.disk);
            assert_true(rc == 0 || reached);
            done = !reached;
            drop();
            vfs_faulty_heal(s.disk);
            if (way == 0)
                vfs_faulty_kill(s.disk);
            else if (way == 1)
                vfs_faulty_crash_hard(s.disk);
            else
                vfs_faulty_crash(s.disk, n * 8 + way);
            for (int starts = 0; starts < 2; starts++) {
                start();
                assert_string_equal(replayed.damage.text, "");
                assert_int_equal(replayed.aside_logs, 0);
                check();
                cut_power();
            }
            store_fini(&s);
        }
    }
}

static int sync_three(void)
{
    return append_synced(3);
}

static void a_crash_during_the_creation_of_log_and_journal(void **unused)
{
    (void)unused;
    crash_everywhere(begin_empty, sync_three, check_acked);
}

static int go_round(void)
{
    int rc = 0;
    for (int i = 0; i < 5 && rc == 0; i++)
        rc = (rc = append_synced(10)) != 0 ? rc : free_journal();
    return rc;
}

static void a_crash_during_group_syncs_and_freeing(void **unused)
{
    (void)unused;
    crash_everywhere(begin, go_round, check_acked);
}

static int truncate_t(void)
{
    acked = 4;
    return plog_truncate_to(t, 4, NULL);
}

static void check_truncated(void)
{
    check_acked();
    if (done)
        assert_t_has(4);
}

static void a_crash_during_a_truncation(void **unused)
{
    (void)unused;
    crash_everywhere(begin, truncate_t, check_truncated);
}

static int start_over(void)
{
    acked = 0;
    return plog_truncate_fully(t, 3, NULL);
}

static void check_started_over(void)
{
    check_acked();
    if (done) {
        assert_t_has(3);
        assert_int_equal(plog_start_offset(t), 3);
    }
}

static void a_crash_during_a_start_over(void **unused)
{
    (void)unused;
    crash_everywhere(begin, start_over, check_started_over);
}

static void begin_unflushed(uint64_t seed)
{
    begin_empty(seed);
    assert_int_equal(append_synced(BATCHES), 0);
}

static int delete_t(void)
{
    struct partition_log *log = t;
    t = NULL;
    return plog_delete(log, HEX, NULL);
}

static void check_deleted(void)
{
    if (done)
        assert_null(t);
    else if (t)
        assert_t_has(BATCHES);
}

static void a_crash_during_a_deletion(void **unused)
{
    (void)unused;
    crash_everywhere(begin, delete_t, check_deleted);
    crash_everywhere(begin_unflushed, delete_t, check_deleted);
}

// The copy of t in /other takes its place, in the order of a broker's move.
static int move_t(void)
{
    struct log_dir *other;
    struct log_dir_options opts = {.fs = vfs_faulty_fs(s.disk), .path = "/other", .files = s.files};
    int rc = log_dir_open(&opts, &other, NULL);
    if (rc)
        return rc;
    size_t len;
    uint8_t *all = store_read_all(t, 0, &len);
    struct partition_log *future = plog_future_new(t, other);
    rc = plog_future_begin(future, s.now, NULL);
    rc = rc ? rc : plog_future_extend(future, slice_of(all, len), 0, s.now, NULL);
    rc = rc ? rc : plog_future_promote(future, NULL);
    mem_free(all);
    if (rc)
        plog_future_release(future);
    else
        plog_drop(future);
    log_dir_drop(other);
    return rc ? rc : delete_t();
}

static void check_moved(void)
{
    check_deleted();
    if (t == NULL)
        assert_true(vfs_faulty_peek(s.disk, "/other/t-0/00000000000000000000.log", true).len >
                    1500UL * BATCHES);
}

static void a_crash_during_a_move(void **unused)
{
    (void)unused;
    crash_everywhere(begin_unflushed, move_t, check_moved);
}

static int stop_cleanly(void)
{
    int rc = plog_close(t, NULL);
    int dir_rc = log_dir_close(s.dir, 17, NULL);
    file_cache_free(s.files);
    t = NULL;
    s.dir = NULL;
    if (vfs_faulty_failed(s.disk) == 0)
        assert_no_journal();
    return rc ? rc : dir_rc;
}

static void a_crash_during_a_clean_stop(void **unused)
{
    (void)unused;
    crash_everywhere(begin, stop_cleanly, check_acked);
}

static void begin_crashed(uint64_t seed)
{
    begin(seed);
    cut_power();
}

static void begin_crashed_without_files(uint64_t seed)
{
    begin_unflushed(seed);
    cut_power();
}

static void a_crash_during_the_replay(void **unused)
{
    (void)unused;
    crash_everywhere(begin_crashed, try_start, check_acked);
    crash_everywhere(begin_crashed_without_files, try_start, check_acked);
}

// ---- group syncs ------------------------------------------------------------------------------------------
static void one_sync_makes_many_logs_durable(void **unused)
{
    (void)unused;
    struct partition_log *u = store_create(&s, "u");
    assert_int_equal(append(t, 1, 10) | append(u, 1, 10), 0);
    uint64_t syncs = vfs_faulty_calls(s.disk, VFS_CALL_SYNC);
    assert_int_equal(log_journal_add(t, JOURNAL_SYNC_BYTES_MAX), JOURNAL_ADDED);
    assert_int_equal(log_journal_add(u, JOURNAL_SYNC_BYTES_MAX), JOURNAL_ADDED);
    log_journal_settle(u);
    assert_int_equal(plog_durable_offset(u), 0);
    assert_int_equal(log_journal_write(s.dir, NULL), 0);
    log_journal_settle(u);
    assert_int_equal(plog_durable_offset(u), 1);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_SYNC), syncs + 1);
    plog_drop(u);
}

static void a_group_sync_takes_the_unsynced_batches_in_front_of_it(void **unused)
{
    (void)unused;
    assert_int_equal(append(t, 1, 10) | append(t, 1, 10) | append_synced(1), 0);
    cut_power();
    start();
    assert_t_has(BATCHES + 3);
    assert_int_equal(replayed.logs, 1);
}

static void a_large_write_bypasses_it_and_so_does_what_follows_until_a_flush(void **unused)
{
    (void)unused;
    assert_int_equal(append_synced_to(t, 1, 20000), ERR_AGAIN);
    assert_int_equal(append_synced(1), ERR_AGAIN);
    assert_int_equal(plog_flush_all(t, NULL) | append_synced(1), 0);
    cut_power();
    start();
    assert_t_has(BATCHES + 3);
}

static void a_full_journal_still_has_room_to_void_every_log(void **unused)
{
    (void)unused;
    struct partition_log *logs[400];
    unsigned count = 0;
    for (int rc = 0; rc == 0; count++) {
        char topic[201];
        assert_in_range(count, 0, 399);
        (void)snprintf(topic, sizeof topic, "%0200u", count);
        logs[count] = store_create(&s, topic);
        rc = append_synced_to(logs[count], 1, 10);
    }
    assert_true(log_journal_is_filling(s.dir));
    while (count > 0)
        assert_int_equal(plog_delete(logs[--count], HEX, NULL), 0);
    cut_power();
    start();
    assert_t_has(BATCHES);
    assert_int_equal(replayed.aside_logs, 0);
}

static void a_full_journal_takes_batches_again_once_it_is_freed(void **unused)
{
    (void)unused;
    assert_int_equal(append_synced(100), ERR_AGAIN);
    assert_int_equal(log_journal_review(s.dir, NULL), 0);
    assert_true(log_journal_is_filling(s.dir));
    assert_int_equal(free_journal(), 0);
    assert_false(log_journal_is_filling(s.dir));
    assert_int_equal(append_synced(10), 0);
}

static void a_failed_write_or_sync_takes_the_directory_offline(void **unused)
{
    for (int sync = 0; sync < 2; sync++) {
        vfs_faulty_fail_path(s.disk, JOURNAL_NAME);
        vfs_faulty_fail(s.disk, sync ? VFS_CALL_SYNC : VFS_CALL_WRITE, 1, ERR_IO, false, true);
        assert_int_equal(append_synced(1), ERR_IO);
        assert_true(log_dir_is_offline(s.dir));
        assert_int_equal(plog_durable_offset(t), BATCHES);
        cut_power();
        start();
        check_acked();
        (void)teardown(unused);
        (void)setup(unused);
    }
}

static void a_deletion_that_cannot_void_its_entries_fails(void **unused)
{
    (void)unused;
    vfs_faulty_fail_path(s.disk, JOURNAL_NAME);
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_IO, false, false);
    assert_int_equal(delete_t(), ERR_IO);
    cut_power();
    start();
    assert_t_has(BATCHES);
}

static void a_failed_close_stores_no_start_that_the_segments_may_not_reach(void **unused)
{
    (void)unused;
    assert_int_equal(plog_advance_start(t, BATCHES - 1, NULL), 0);
    vfs_faulty_fail_path(s.disk, "t-0");
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
    assert_int_equal(stop_cleanly(), ERR_NOSPACE);
    vfs_faulty_heal(s.disk);
    cut_power();
    start();
    assert_t_has(BATCHES);
}

static void a_disk_without_room_for_it_stays_online(void **unused)
{
    (void)unused;
    cut_power();
    start();
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk) + JOURNAL_BYTES_MIN / 2);
    assert_int_equal(append_synced(1), ERR_NOSPACE);
    assert_false(log_dir_is_offline(s.dir));
    assert_no_journal();
    assert_int_equal(plog_flush_all(t, NULL), 0);
}

static void refuse_side_files(void)
{
    vfs_faulty_fail_path(s.disk, "t-0/leader-epoch");
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
}

static void a_log_on_a_full_disk_can_be_truncated(void **unused)
{
    (void)unused;
    assert_int_equal(append_synced_to(t, 2, 100) | append_synced_to(t, 2, 100), 0);
    refuse_side_files();
    assert_int_equal(plog_truncate_to(t, BATCHES + 1, NULL), 0);
    assert_true(vfs_faulty_failed(s.disk));
    assert_false(log_dir_is_offline(s.dir));
    vfs_faulty_heal(s.disk);
    cut_power();
    start();
    assert_t_has(BATCHES + 1);
}

static void a_log_on_a_full_disk_can_be_moved_away(void **unused)
{
    (void)unused;
    assert_int_equal(append_synced_to(t, 2, 100), 0);
    refuse_side_files();
    assert_int_equal(delete_t(), 0);
    assert_true(vfs_faulty_failed(s.disk));
    assert_false(log_dir_is_offline(s.dir));
}

static void one_write_voids_many_deleted_logs(void **unused)
{
    (void)unused;
    struct partition_log *u = store_create(&s, "u");
    assert_int_equal(append_synced_to(u, 1, 10), 0);
    uint64_t syncs = vfs_faulty_calls(s.disk, VFS_CALL_SYNC);
    assert_int_equal(plog_delete_unsynced(u, HEX, NULL) | plog_delete_unsynced(t, HEX, NULL), 0);
    t = NULL;
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_SYNC), syncs);
    assert_int_equal(log_dir_sync_retired(s.dir, NULL), 0);
    cut_power();
    start();
    assert_null(t);
    assert_false(vfs_faulty_exists(s.disk, "/data/u-0"));
    assert_int_equal(replayed.aside_logs, 0);
}

// Its marks would come back, and a copy is not continued.
static void a_restored_log_bypasses_it_until_its_marks_are_gone_for_good(void **unused)
{
    (void)unused;
    assert_int_equal(plog_flush_all(t, NULL), 0);
    cut_power();
    vfs_faulty_add(s.disk, "/data/t-0", "restored", SLICE_LIT(""));
    start();
    assert_int_equal(append(t, 2, 100) | plog_flush_all(t, NULL), 0);
    plog_copy_reported(t);
    assert_int_equal(append_synced_to(t, 2, 100), ERR_AGAIN);
    assert_int_equal(plog_flush_all(t, NULL) | append_synced_to(t, 2, 100), 0);
    cut_power();
    start();
    assert_t_has(BATCHES + 3);
}

// ---- replays ----------------------------------------------------------------------------------------------
static void a_replay_on_a_full_disk_takes_the_reserve_or_keeps_the_journal(void **unused)
{
    (void)unused;
    cut_power();
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk) + 2000);
    assert_int_equal(try_start(), ERR_NOSPACE);
    cut_power();
    vfs_faulty_set_capacity(s.disk, 0);
    static const uint8_t reserve[32 << 10];
    s.reserve_bytes = sizeof reserve;
    vfs_faulty_add(s.disk, "/data", ".kraft-reserve", slice_of(reserve, sizeof reserve));
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk) + 2000);
    start();
    assert_t_has(BATCHES);
}

static void trimmed_records_stay_away(void **unused)
{
    (void)unused;
    plog_set_high_watermark(t, BATCHES);
    assert_int_equal(plog_advance_start(t, 4, NULL) | plog_flush_all(t, NULL), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, NULL) | append_synced(1), 0);
    cut_power();
    start();
    assert_int_equal(plog_start_offset(t), 4);
    assert_t_has(BATCHES + 1);
    assert_int_equal(replayed.aside_logs, 0);
}

// A crash could leave the old batches, and a replay does not write over them.
static void a_log_with_an_unsynced_cut_bypasses_it(void **unused)
{
    (void)unused;
    assert_int_equal(plog_flush_all(t, NULL), 0);
    assert_int_equal(plog_truncate_to(t, 4, NULL), 0);
    assert_int_equal(append(t, 2, 100), 0);
    assert_int_equal(log_journal_add(t, JOURNAL_SYNC_BYTES_MAX), JOURNAL_BYPASS);
    assert_int_equal(plog_flush_all(t, NULL), 0);
    assert_int_equal(append_synced_to(t, 2, 100), 0);
}

static void retention_keeps_the_segment_that_a_replay_would_continue(void **unused)
{
    (void)unused;
    struct plog_pending_deletion pending;
    assert_int_equal(plog_roll(t, s.now, NULL), 0);
    plog_set_high_watermark(t, BATCHES);
    assert_int_equal(plog_advance_start(t, BATCHES, NULL), 0);
    assert_int_equal(plog_retain(t, s.now, BATCHES, &pending, NULL), 0);
    assert_int_equal(pending.count, 0);
    assert_true(vfs_faulty_exists(s.disk, SEGMENT));
}

static void a_checkpoint_stores_no_start_that_the_segments_may_not_reach(void **unused)
{
    (void)unused;
    plog_set_high_watermark(t, BATCHES);
    assert_int_equal(plog_advance_start(t, 4, NULL) | log_dir_checkpoint(s.dir, NULL), 0);
    cut_power();
    start();
    assert_int_equal(plog_start_offset(t), 2);
    assert_t_has(BATCHES);
}

static void assert_set_aside(log_offset end, const char *kept)
{
    assert_t_has(end);
    assert_int_equal(replayed.logs, 0);
    assert_int_equal(replayed.aside_logs, 1);
    assert_int_equal(vfs_faulty_peek(s.disk, kept, true).len, replayed.aside_bytes);
}

static void a_restored_snapshot_is_continued(void **unused)
{
    (void)unused;
    cut_power();
    vfs_faulty_add(s.disk, "/data/t-0", "restored", SLICE_LIT(""));
    start();
    assert_t_has(BATCHES);
    assert_int_equal(plog_adoption(t).end, BATCHES);
}

static void a_log_that_is_shorter_than_its_checkpoint_is_continued(void **unused)
{
    (void)unused;
    assert_int_equal(plog_flush_all(t, NULL) | log_dir_checkpoint(s.dir, NULL), 0);
    cut_power();
    vfs_faulty_replace(s.disk, SEGMENT, SLICE_LIT(""));
    start();
    assert_t_has(BATCHES);
}

static void a_clean_mark_beside_it_does_not_count(void **unused)
{
    (void)unused;
    cut_power();
    vfs_faulty_add(s.disk, "/data", CLEAN_MARK_NAME, SLICE_LIT("{\"version\":0,\"brokerEpoch\":7}"));
    start();
    assert_false(log_dir_was_clean(s.dir));
    assert_t_has(BATCHES);
}

static void the_journal_of_0_4_is_replayed(void **unused)
{
    (void)unused;
    cut_power();
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->rename(fs, JOURNAL, "/data/" JOURNAL_0_4_NAME), 0);
    vfs_faulty_add(s.disk, "/data", JOURNAL_0_4_README_NAME, SLICE_LIT("about it"));
    vfs_faulty_add(s.disk, "/data", ".kraft-manifest", SLICE_LIT("This directory has a journal"));
    start();
    assert_t_has(BATCHES);
    assert_false(vfs_faulty_exists(s.disk, "/data/" JOURNAL_0_4_NAME));
    assert_false(vfs_faulty_exists(s.disk, "/data/" JOURNAL_0_4_README_NAME));
}

// Records begin in one reading of the file, and end in the next.
static void a_journal_is_replayed_piece_by_piece(void **unused)
{
    (void)unused;
    cut_power();
    s.config.segment_bytes = 8 * JOURNAL_RECORD_BYTES_MAX;
    start();
    assert_int_equal(plog_flush_all(t, NULL), 0);
    assert_int_equal(log_journal_create(s.dir, 3ULL * JOURNAL_RECORD_BYTES_MAX, 42, NULL), 0);
    const int batches = 45 * (JOURNAL_RECORD_BYTES_MAX >> 20);
    for (int i = 0; i < batches; i++) {
        assert_int_equal(append_synced_to(t, 1, 99000), 0);
        if (i == batches * 2 / 5)
            assert_int_equal(free_journal(), 0);
    }
    cut_power();
    start();
    assert_string_equal(replayed.damage.text, "");
    assert_t_has(BATCHES + batches);
}

static void what_other_software_has_displaced_is_reported(void **unused)
{
    (void)unused;
    cut_power();
    assert_int_equal(store_try_open_dir(&s, NULL), 0);
    t = store_reopen(&s, "t", false, NULL);
    assert_int_equal(append(t, 2, 10) | plog_flush_all(t, NULL), 0);
    cut_power();
    start();
    assert_true(journal_replay_was_incomplete(s.dir));
    assert_int_equal(journal_replay_missed_end(t), BATCHES);
    cut_power(); // before the metadata is known
    start();
    log_offset from, end;
    assert_true(journal_replay_missed(t, &from, &end));
    assert_int_equal(end, BATCHES);
    log_dir_settle_losses(s.dir);
    assert_false(journal_replay_missed(t, &from, &end));
}

static void the_batches_of_a_directory_that_was_taken_away_become_a_stray(void **unused)
{
    (void)unused;
    assert_int_equal(append_synced(BATCHES) | free_journal() | append_synced(1), 0);
    cut_power();
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->rename(fs, "/data/t-0", "/elsewhere"), 0);
    start();
    assert_null(t);
    const char *kept = "/data/t-0.4041424344454647000000000000000c-stray/00000000000000000012.log";
    assert_int_equal(replayed.aside_logs, 1);
    assert_int_equal(vfs_faulty_peek(s.disk, kept, true).len, replayed.aside_bytes);
}

static void damage_is_reported_and_the_batches_behind_it_are_kept(void **unused)
{
    (void)unused;
    cut_power();
    assert_int_equal(vfs_faulty_corrupt(s.disk, JOURNAL, JOURNAL_BLOCK_BYTES + 4000, 1), 0); // third batch
    start();
    assert_non_null(strstr(replayed.damage.text, "damaged"));
    assert_set_aside(2, "/data/t-0/00000000000000000003.cutoff");
}

static void an_unreadable_last_block_is_damage(void **unused)
{
    (void)unused;
    cut_power();
    assert_int_equal(vfs_faulty_lose_block(s.disk, JOURNAL, 3ULL * JOURNAL_BLOCK_BYTES), 0);
    start();
    assert_t_has(BATCHES - 1);
    assert_string_not_equal(replayed.damage.text, "");
}

static struct slice copy_journal(void)
{
    struct slice bytes = vfs_faulty_peek(s.disk, JOURNAL, true);
    return slice_of(mem_dup(bytes.data, bytes.len), bytes.len);
}

static void start_with_journal(struct slice copy)
{
    cut_power();
    vfs_faulty_replace(s.disk, JOURNAL, copy);
    mem_free((void *)(uintptr_t)copy.data);
    start();
    assert_string_not_equal(replayed.damage.text, "");
}

static void an_older_copy_of_the_journal_is_damage(void **unused)
{
    (void)unused;
    struct slice older = copy_journal();
    assert_int_equal(append_synced(1), 0);
    assert_true(log_synced_is_due(s.dir));
    assert_int_equal(log_synced_sync(s.dir, NULL), 0);
    assert_false(log_synced_is_due(s.dir));
    start_with_journal(older);
    assert_t_has(BATCHES);
}

static void a_lost_void_brings_no_truncated_record_back(void **unused)
{
    (void)unused;
    struct slice older = copy_journal();
    assert_int_equal(plog_truncate_to(t, 4, NULL), 0);
    start_with_journal(older);
    assert_set_aside(4, "/data/t-0/00000000000000000004.cutoff");
}

static void a_lost_void_lets_no_truncated_record_displace_a_later_one(void **unused)
{
    (void)unused;
    uint64_t invalidation_at = log_journal__position(s.dir) - (JOURNAL_BYTES_MIN - JOURNAL_BLOCK_BYTES);
    assert_int_equal(plog_truncate_to(t, 4, NULL), 0);
    assert_int_equal(append_synced_to(t, 2, 10), 0);
    cut_power();
    assert_int_equal(vfs_faulty_corrupt(s.disk, JOURNAL, JOURNAL_BLOCK_BYTES + invalidation_at + 20, 1), 0);
    start();
    assert_non_null(strstr(replayed.damage.text, "damaged"));
    assert_t_has(5);
    assert_int_equal(plog_last_epoch(t), 2);
    assert_int_equal(vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000004.cutoff", true).len,
                     replayed.aside_bytes);
}

static void the_journal_of_an_earlier_process_is_not_replayed(void **unused)
{
    (void)unused;
    struct slice older = copy_journal();
    cut_power();
    start();
    assert_int_equal(plog_truncate_to(t, 4, NULL) | plog_flush_all(t, NULL), 0);
    assert_int_equal(log_journal_create(s.dir, JOURNAL_BYTES_MIN, 4242, NULL) | append_synced_to(t, 2, 10),
                     0);
    assert_int_equal(log_synced_sync(s.dir, NULL), 0);
    start_with_journal(older);
    assert_t_has(4);
}

static void a_new_journal_is_not_held_to_the_note_of_the_last(void **unused)
{
    (void)unused;
    assert_int_equal(log_synced_sync(s.dir, NULL), 0);
    cut_power();
    start();
    assert_int_equal(log_journal_create(s.dir, JOURNAL_BYTES_MIN, 4242, NULL), 0);
    cut_power();
    start();
    assert_string_equal(replayed.damage.text, "");
}

static void the_good_copy_of_a_damaged_batch_is_kept(void **unused)
{
    (void)unused;
    assert_int_equal(plog_flush_all(t, NULL) | append_synced(1) | log_dir_checkpoint(s.dir, NULL), 0);
    cut_power();
    assert_int_equal(vfs_faulty_corrupt(s.disk, SEGMENT, 5500, 1), 0); // fourth batch
    start();
    assert_true(plog_is_damaged(t));
    assert_int_equal(plog_end_offset(t), BATCHES + 1);
    assert_int_equal(replayed.aside_logs, 1);
}

static void what_the_journal_puts_back_never_counts_as_cut(void **unused)
{
    (void)unused;
    vfs_faulty_write_back(s.disk);
    cut_power();
    assert_int_equal(vfs_faulty_overwrite(s.disk, SEGMENT, 5120, SLICE_LIT("a torn sector")), 0);
    assert_int_equal(store_try_open_dir(&s, NULL), 0);
    t = store_reopen(&s, "t", false, NULL);
    assert_int_equal(journal_replay_missed_end(t), 0);
    assert_int_equal(journal_replay(s.dir, &replayed, NULL), 0);
    assert_int_equal(journal_replay_missed_end(t), 0);
    assert_t_has(BATCHES);
}

// The disk fails from its n-th change on, in the first of two recoveries.
static void no_moment_of_a_recovery_forgets_its_cut(void **unused)
{
    (void)unused;
    for (uint64_t n = 1, reached = 1; reached; n++) {
        assert_int_equal(append(t, 1, 10), 0); // which the journal lacks
        vfs_faulty_write_back(s.disk);
        cut_power();
        assert_int_equal(vfs_faulty_overwrite(s.disk, SEGMENT, 5120, SLICE_LIT("a torn sector")), 0);
        assert_int_equal(store_try_open_dir(&s, NULL), 0);
        vfs_faulty_fail(s.disk, VFS_CALL_ANY, n, ERR_IO, true, false);
        (void)store_try_reopen(&s, "t", false, NULL, &t, NULL);
        reached = vfs_faulty_failed(s.disk);
        vfs_faulty_heal(s.disk);
        cut_power();
        assert_int_equal(store_try_open_dir(&s, NULL), 0);
        t = store_reopen(&s, "t", false, NULL);
        assert_int_equal(journal_replay_missed_end(t), BATCHES + 1);
        log_dir_settle_losses(s.dir);
        assert_int_equal(journal_replay_missed_end(t), 0);
        drop();
        store_fini(&s);
        begin(1);
    }
}

static void a_crashed_directory_is_still_known_as_krafts(void **unused)
{
    (void)unused;
    assert_int_equal(log_dir_checkpoint(s.dir, NULL), 0);
    cut_power();
    assert_int_equal(log_origin_of(vfs_faulty_fs(s.disk), "/data"), ORIGIN_KRAFT_CRASHED);
}

static void a_journal_that_is_deleted_after_the_crash_is_reported(void **unused)
{
    (void)unused;
    cut_power();
    vfs_faulty_replace(s.disk, JOURNAL, SLICE_NULL);
    start();
    assert_string_equal(replayed.damage.text, "it was deleted");
    assert_int_equal(log_synced_flag_epoch(s.dir), -1);
}

// ---- files that are deleted under a running directory -----------------------------------------------------
static void delete_file(const char *path)
{
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->unlink(fs, path), 0);
    assert_int_equal(fs->ops->sync_dir(fs, "/data"), 0);
}

static void a_deleted_journal_takes_nothing_until_the_logs_are_flushed_and_it_is_made_anew(void **unused)
{
    (void)unused;
    assert_true(log_journal_check_file(s.dir));
    delete_file(JOURNAL);
    assert_false(log_journal_check_file(s.dir));
    assert_int_equal(append_synced(1), ERR_AGAIN);
    assert_int_equal(log_journal_review(s.dir, NULL), 0);
    assert_false(vfs_faulty_exists(s.disk, JOURNAL));
    assert_int_equal(free_journal(), 0);
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    assert_int_equal(append_synced(1), 0);
    assert_true(log_journal_check_file(s.dir));
    cut_power();
    start();
    assert_string_equal(replayed.damage.text, "");
    assert_t_has(BATCHES + 2);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

TEST_GROUP("journal")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_crash_during_the_creation_of_log_and_journal),
        cmocka_unit_test(a_crash_during_group_syncs_and_freeing),
        cmocka_unit_test(a_crash_during_a_truncation),
        cmocka_unit_test(a_crash_during_a_start_over),
        cmocka_unit_test(a_crash_during_a_deletion),
        cmocka_unit_test(a_crash_during_a_move),
        cmocka_unit_test(a_crash_during_a_clean_stop),
        cmocka_unit_test(a_crash_during_the_replay),
        TEST(one_sync_makes_many_logs_durable),
        TEST(a_group_sync_takes_the_unsynced_batches_in_front_of_it),
        TEST(a_large_write_bypasses_it_and_so_does_what_follows_until_a_flush),
        TEST(a_full_journal_still_has_room_to_void_every_log),
        TEST(a_full_journal_takes_batches_again_once_it_is_freed),
        TEST(a_failed_write_or_sync_takes_the_directory_offline),
        TEST(a_deletion_that_cannot_void_its_entries_fails),
        TEST(a_failed_close_stores_no_start_that_the_segments_may_not_reach),
        TEST(a_disk_without_room_for_it_stays_online),
        TEST(a_log_on_a_full_disk_can_be_truncated),
        TEST(a_log_on_a_full_disk_can_be_moved_away),
        TEST(one_write_voids_many_deleted_logs),
        TEST(a_restored_log_bypasses_it_until_its_marks_are_gone_for_good),
        TEST(a_replay_on_a_full_disk_takes_the_reserve_or_keeps_the_journal),
        TEST(trimmed_records_stay_away),
        TEST(a_checkpoint_stores_no_start_that_the_segments_may_not_reach),
        TEST(a_log_with_an_unsynced_cut_bypasses_it),
        TEST(retention_keeps_the_segment_that_a_replay_would_continue),
        TEST(a_restored_snapshot_is_continued),
        TEST(a_log_that_is_shorter_than_its_checkpoint_is_continued),
        TEST(a_clean_mark_beside_it_does_not_count),
        TEST(the_journal_of_0_4_is_replayed),
        TEST(a_journal_is_replayed_piece_by_piece),
        TEST(what_other_software_has_displaced_is_reported),
        TEST(the_batches_of_a_directory_that_was_taken_away_become_a_stray),
        TEST(damage_is_reported_and_the_batches_behind_it_are_kept),
        TEST(an_unreadable_last_block_is_damage),
        TEST(an_older_copy_of_the_journal_is_damage),
        TEST(a_lost_void_brings_no_truncated_record_back),
        TEST(a_lost_void_lets_no_truncated_record_displace_a_later_one),
        TEST(the_journal_of_an_earlier_process_is_not_replayed),
        TEST(a_new_journal_is_not_held_to_the_note_of_the_last),
        TEST(the_good_copy_of_a_damaged_batch_is_kept),
        TEST(what_the_journal_puts_back_never_counts_as_cut),
        TEST(no_moment_of_a_recovery_forgets_its_cut),
        TEST(a_crashed_directory_is_still_known_as_krafts),
        TEST(a_journal_that_is_deleted_after_the_crash_is_reported),
        TEST(a_deleted_journal_takes_nothing_until_the_logs_are_flushed_and_it_is_made_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
