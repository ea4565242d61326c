// SPDX-License-Identifier: Apache-2.0
// Kept logs: what comes back, at what cost, and what is said of one that a fault has shortened.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "storage/undo/kept_list.h"
#include "storage/undo/kept_log.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/undo/kept_room.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

enum { EVENT = 412, PROCESS = 1, NEXT_PROCESS = 2, START = 3, WATERMARK = 48, END = 50 };
#define NEW_ID ((struct uuid){{9, 9, 9}})

static struct kept_log_name name_of(const struct store *s, log_offset event)
{
    return (struct kept_log_name){event, s->topic_id, "t", 0};
}

static void keep(struct store *s, log_offset event, int batches, log_offset former_end)
{
    s->config.segment_bytes = 1000;
    struct partition_log *log = store_create(s, "t");
    store_fill(s, log, batches, 1);
    assert_int_equal(plog_advance_start(log, batches > 0 ? START : 0, NULL), 0);
    struct kept_log_name name = name_of(s, event);
    assert_int_equal(
        kept_log_retire(log, &name, batches > 0 ? WATERMARK : 0, log_loss_decode(former_end), PROCESS, NULL),
        0);
    assert_int_equal(log_dir_sync_retired(s->dir, NULL), 0);
}

static void sync_kept(struct store *s)
{
    struct kept_logs list = {0};
    assert_int_equal(kept_logs_refresh(s->dir, &list), 0);
    assert_int_equal(kept_logs_sync(s->dir, &list, PROCESS), 0);
    kept_logs_fini(&list);
}

static int take(struct store *s, uint64_t process, struct partition_log **log, log_offset *former_end)
{
    struct kept_log_name name = name_of(s, EVENT);
    struct plog_open_args args = {.topic = "u", .topic_id = NEW_ID, .config = log_config_new(&s->config)};
    struct log_loss loss = log_loss_none();
    int rc = kept_log_take(s->dir, &name, &args, process, log, &loss, NULL);
    *former_end = log_loss_encode(loss);
    log_config_unref(args.config);
    return rc;
}

static void restart(struct store *s, uint64_t power_seed)
{
    if (power_seed > 0)
        vfs_faulty_crash(s->disk, power_seed);
    else
        vfs_faulty_kill(s->disk);
    store_drop_dir(s);
    store_open_dir(s);
    assert_int_equal(log_dir_remove_pending(s->dir, NULL, NULL), 0);
}

static void expect_whole(struct partition_log *log)
{
    assert_int_equal(plog_start_offset(log), START);
    assert_int_equal(plog_end_offset(log), END);
    assert_int_equal(store_verify(log), END - START);
    assert_int_equal(plog_adoption(log).kind, PLOG_NOT_ADOPTED);
    assert_true(uuid_equal(plog_topic_id(log), NEW_ID));
}

static void a_log_that_is_on_the_disk_comes_back_unread(void **state)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct store s;
        store_init(&s, 1);
        keep(&s, EVENT, END, 0);
        if (restarts) {
            sync_kept(&s);
            restart(&s, 0);
        }
        struct partition_log *log;
        log_offset former_end = -1;
        assert_int_equal(take(&s, restarts ? NEXT_PROCESS : PROCESS, &log, &former_end), 0);
        assert_true(plog_is_idle(log));
        assert_int_equal(former_end, 0);
        assert_int_equal(plog_high_watermark(log), WATERMARK);
        expect_whole(log);
        plog_drop(log);
        store_fini(&s);
    }
}

static void a_log_is_whole_or_says_that_it_is_not_after_a_power_failure(void **state)
{
    unsigned whole = 0, short_ones = 0;
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct store s;
        store_init(&s, 1);
        keep(&s, EVENT, END, 0);
        if (seed % 3 == 1)
            sync_kept(&s);
        restart(&s, seed);
        struct partition_log *log;
        log_offset former_end = -1;
        assert_int_equal(take(&s, NEXT_PROCESS, &log, &former_end), 0);
        if (former_end == 0 || seed == 0 || seed % 3 == 1) {
            assert_int_equal(former_end, 0);
            expect_whole(log);
        }
        assert_int_equal(log_dir_loss(s.dir, "u", 0).kind != LOG_LOSS_NONE, former_end > 0);
        whole += former_end == 0;
        short_ones += plog_end_offset(log) < END;
        plog_drop(log);
        store_fini(&s);
    }
    assert_true(whole > 0 && short_ones > 0);
}

// Whichever call fails before the power goes, the log is in one of its two places, with its start.
static void a_crash_while_a_log_is_taken_loses_nothing(void **state)
{
    bool has_failed = true;
    for (uint64_t call = 1; has_failed; call++) {
        struct store s;
        store_init(&s, 1);
        keep(&s, EVENT, END, 0);
        sync_kept(&s);
        struct partition_log *log = NULL;
        log_offset former_end = -1;
        vfs_faulty_fail(s.disk, VFS_CALL_ANY, call, ERR_IO, true, false);
        if (take(&s, PROCESS, &log, &former_end) == 0)
            plog_drop(log);
        has_failed = vfs_faulty_failed(s.disk) > 0;
        vfs_faulty_heal(s.disk);
        restart(&s, call);
        if (take(&s, NEXT_PROCESS, &log, &former_end) == ERR_NOTFOUND) {
            s.topic_id = NEW_ID;
            log = store_reopen(&s, "u", false, NULL);
        }
        expect_whole(log);
        plog_drop(log);
        store_fini(&s);
    }
}

// A second sync would succeed without the lost pages, so the log must not be taken either.
static void a_failed_sync_costs_the_kept_log_and_not_the_directory(void **state)
{
    for (int is_reviewed = 0; is_reviewed < 2; is_reviewed++) {
        struct store s;
        store_init(&s, 1);
        keep(&s, EVENT, END, 0);
        struct kept_logs list = {0};
        assert_int_equal(kept_logs_refresh(s.dir, &list), 0);
        vfs_faulty_fail(s.disk, VFS_CALL_SYNC, 1, ERR_NOSPACE, false, false);
        if (is_reviewed)
            assert_int_equal(kept_logs_sync(s.dir, &list, PROCESS), ERR_NOSPACE);
        struct partition_log *log;
        log_offset former_end;
        assert_int_equal(take(&s, PROCESS, &log, &former_end), ERR_NOTFOUND);
        assert_false(log_dir_is_offline(s.dir));
        kept_logs_fini(&list);
        store_fini(&s);
    }
}

static void a_log_stays_kept_and_whole_if_any_open_finds_no_descriptor(void **state)
{
    for (uint64_t nth = 1; nth < 20; nth++) {
        struct store s;
        struct partition_log *log = NULL;
        log_offset former_end = -1;
        store_init(&s, nth);
        keep(&s, EVENT, END, 0);
        vfs_faulty_fail(s.disk, VFS_CALL_OPEN, nth, ERR_BUSY, false, false);
        int rc = take(&s, PROCESS, &log, &former_end);
        vfs_faulty_heal(s.disk);
        if (rc != 0)
            assert_int_equal(take(&s, PROCESS, &log, &former_end), 0);
        assert_int_equal(former_end, 0);
        expect_whole(log);
        plog_drop(log);
        store_fini(&s);
    }
}

static void an_empty_log_and_a_possible_loss_are_kept_too(void **state)
{
    for (log_offset possible_loss = 0; possible_loss < 2; possible_loss++) {
        struct store s;
        store_init(&s, 1);
        keep(&s, EVENT, 0, possible_loss);
        struct partition_log *log;
        log_offset former_end = -1;
        assert_int_equal(take(&s, PROCESS, &log, &former_end), 0);
        assert_int_equal(former_end, possible_loss);
        store_fill(&s, log, 2, 1);
        assert_int_equal(store_verify(log), 2);
        plog_drop(log);
        store_fini(&s);
    }
}

static void kept_logs_are_listed_oldest_first_and_a_discarded_one_cannot_be_taken(void **state)
{
    struct store s;
    store_init(&s, 1);
    keep(&s, EVENT + 1000, END, 0);
    keep(&s, EVENT, END, 0);
    struct kept_logs list = {0};
    assert_int_equal(kept_logs_refresh(s.dir, &list), 0);
    assert_int_equal(list.count, 2);
    assert_true(kept_log_is_of(&list.items[0], EVENT, s.topic_id));
    assert_false(kept_log_is_of(&list.items[0], EVENT, NEW_ID));
    uint64_t used = vfs_faulty_used(s.disk);
    uint64_t bytes = list.items[0].bytes;
    assert_true(kept_log_discard(s.dir, &list.items[0]));
    struct partition_log *log;
    log_offset former_end;
    assert_int_equal(take(&s, PROCESS, &log, &former_end), ERR_NOTFOUND);
    uint64_t stats = vfs_faulty_calls(s.disk, VFS_CALL_STAT);
    assert_int_equal(kept_logs_refresh(s.dir, &list), 0);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_STAT), stats); // the other log is not measured again
    assert_int_equal(list.count, 1);
    assert_in_range(used - vfs_faulty_used(s.disk), 1, bytes); // those count whole blocks
    kept_logs_fini(&list);
    store_fini(&s);
}

static void kept_bytes_go_before_a_large_disk_is_low_unless_they_are_few(void **state)
{
    const uint64_t percent = 40ULL << 30;
    struct store s;
    store_init(&s, 1);
    uint64_t available, room, total;
    kept_logs_set_bytes(s.dir, percent, percent);
    vfs_faulty_set_size(s.disk, 100 * percent, 87 * percent);
    assert_int_equal(log_dir_space(s.dir, &available, &total), 0);
    assert_int_equal(log_dir_room(s.dir, &room, &total), 0);
    assert_int_equal(available, (13 * percent) - vfs_faulty_used(s.disk));
    assert_int_equal(room, available + percent - KEPT_SMALL_BYTES);
    assert_false(kept_logs_still_crowd(s.dir, &(struct kept_freed){0}, 0));
    assert_false(kept_logs_admit(s.dir, 0, percent));
    vfs_faulty_set_size(s.disk, 100 * percent, 89 * percent);
    assert_true(kept_logs_still_crowd(s.dir, &(struct kept_freed){0}, 0));
    kept_logs_set_bytes(s.dir, 1000, 1000);
    assert_false(kept_logs_still_crowd(s.dir, &(struct kept_freed){0}, 0));
    assert_true(kept_logs_admit(s.dir, 0, 1000));
    store_fini(&s);
}

static void evicted_bytes_count_as_free_until_the_disk_shows_them(void **state)
{
    const uint64_t mib = 1 << 20;
    const int64_t minute_us = 60000000;
    struct store s;
    struct kept_freed freed = {0};
    store_init(&s, 1);
    kept_logs_set_bytes(s.dir, 10 * mib, 10 * mib);
    vfs_faulty_set_capacity(s.disk, 20 * mib);
    kept_freed_add(s.dir, &freed, 10 * mib, 0);
    assert_true(kept_logs_still_crowd(s.dir, &freed, 0));
    kept_freed_add(s.dir, &freed, 10 * mib, 0);
    assert_false(kept_logs_still_crowd(s.dir, &freed, 1));
    vfs_faulty_set_capacity(s.disk, 40 * mib); // the space shows
    assert_false(kept_logs_still_crowd(s.dir, &freed, 2));
    vfs_faulty_set_capacity(s.disk, 20 * mib); // and is used again
    assert_true(kept_logs_still_crowd(s.dir, &freed, 3));
    kept_freed_add(s.dir, &freed, 20 * mib, 3); // this never shows
    assert_false(kept_logs_still_crowd(s.dir, &freed, 4));
    assert_true(kept_logs_still_crowd(s.dir, &freed, minute_us));
    store_fini(&s);
}

TEST_GROUP("kept_log")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_log_that_is_on_the_disk_comes_back_unread),
        cmocka_unit_test(a_log_is_whole_or_says_that_it_is_not_after_a_power_failure),
        cmocka_unit_test(a_crash_while_a_log_is_taken_loses_nothing),
        cmocka_unit_test(a_failed_sync_costs_the_kept_log_and_not_the_directory),
        cmocka_unit_test(a_log_stays_kept_and_whole_if_any_open_finds_no_descriptor),
        cmocka_unit_test(an_empty_log_and_a_possible_loss_are_kept_too),
        cmocka_unit_test(kept_logs_are_listed_oldest_first_and_a_discarded_one_cannot_be_taken),
        cmocka_unit_test(kept_bytes_go_before_a_large_disk_is_low_unless_they_are_few),
        cmocka_unit_test(evicted_bytes_count_as_free_until_the_disk_shows_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
