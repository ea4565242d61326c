// SPDX-License-Identifier: Apache-2.0
// What a sync point leaves on the disk.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_sync_point.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define SEGMENT "/data/t-0/00000000000000000000"
#define PRODUCER 7

static struct store s;
static struct partition_log *log_of_t;
static struct mutex lock;

static int setup(void **state)
{
    store_init(&s, 1);
    mutex_init(&lock, LOCK_PARTITION);
    log_of_t = store_create(&s, "t");
    return 0;
}

static int teardown(void **state)
{
    plog_drop(log_of_t);
    store_fini(&s);
    mutex_fini(&lock);
    return 0;
}

static void append(int batches, int value_bytes)
{
    for (int i = 0; i < batches; i++) {
        log_offset end = plog_end_offset(log_of_t);
        store_append_ok(
            &s, log_of_t,
            &(struct batch_spec){
                .base = end, .value_bytes = value_bytes, .producer = PRODUCER + 1, .sequence = (int32_t)end});
    }
}

static void prepare(void)
{
    mutex_lock(&lock);
    plog_prepare_sync_point(log_of_t, &lock);
    mutex_unlock(&lock);
}

static void take_point(void)
{
    prepare();
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
    assert_false(plog_needs_sync_point(log_of_t));
}

static void expect_durable_indexes(void)
{
    const struct sparse_index *index = plog__active(log_of_t)->index;
    uint8_t *bytes;
    size_t len;
    assert_true(index->offsets_count > 0);
    sparse_index_encode_offsets(index, &bytes, &len);
    assert_true(slice_equal(vfs_faulty_peek(s.disk, SEGMENT ".index", true), slice_of(bytes, len)));
    mem_free(bytes);
    sparse_index_encode_times(index, &bytes, &len);
    assert_true(slice_equal(vfs_faulty_peek(s.disk, SEGMENT ".timeindex", true), slice_of(bytes, len)));
    mem_free(bytes);
    struct segment copy;
    struct segment_place at = plog__place(log_of_t);
    segment_copy_init(&copy, plog__active(log_of_t), s.files);
    assert_int_equal(segment_load_offsets(&copy, &at, NULL), 0); // they match their checksums
    assert_int_equal(segment_load_times(&copy, &at, NULL), 0);
    segment_copy_fini(&copy, s.files);
}

static bool has_durable_snapshot(log_offset offset)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/data/t-0/%020lld.snapshot", (long long)offset);
    return vfs_faulty_peek(s.disk, path, true).len > 0;
}

static void each_point_leaves_the_indexes_and_a_snapshot(void **state)
{
    assert_false(plog_needs_sync_point(log_of_t));
    for (log_offset end = 10; end <= 30; end += 10) {
        append(10, 3000);
        assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
        assert_true(plog_needs_sync_point(log_of_t)); // a flush alone writes no index
        take_point();
        expect_durable_indexes();
        assert_true(has_durable_snapshot(end));
        assert_int_equal(plog_recovery_point(log_of_t), end);
    }
}

static void a_snapshot_stays_until_the_checkpoint_covers_a_newer_one(void **state)
{
    for (int i = 0; i < 2; i++) {
        append(10, 10);
        take_point();
        assert_int_equal(log_dir_checkpoint(s.dir, NULL), 0);
    }
    for (int i = 0; i < 2; i++) {
        append(10, 10);
        take_point();
    }
    assert_false(has_durable_snapshot(10));
    assert_true(has_durable_snapshot(20) && has_durable_snapshot(40));
}

static void the_indexes_are_written_anew_after_a_truncation(void **state)
{
    append(20, 3000);
    take_point();
    assert_int_equal(plog_truncate_to(log_of_t, 4, NULL), 0);
    append(6, 5000);
    take_point();
    expect_durable_indexes();
    assert_false(has_durable_snapshot(20));
}

static void a_full_disk_only_postpones_the_point(void **state)
{
    for (uint64_t nth = 1; nth <= 4; nth++) {
        append(5, 3000);
        vfs_faulty_fail(s.disk, VFS_CALL_WRITE, nth, ERR_NOSPACE, false, false);
        prepare();
        assert_int_equal(vfs_faulty_failed(s.disk), nth);
        assert_true(plog_needs_sync_point(log_of_t));
        take_point();
        expect_durable_indexes();
        assert_true(has_durable_snapshot(plog_end_offset(log_of_t)));
    }
}

static void reopen_and_expect(log_offset end)
{
    log_of_t = store_reopen(&s, "t", true, NULL);
    assert_int_equal(plog_load(log_of_t, NULL), 0);
    assert_int_equal(plog_end_offset(log_of_t), end);
    assert_false(plog_is_damaged(log_of_t));
    (void)store_verify(log_of_t);
}

static void a_clean_stop_leaves_the_indexes_of_a_point_alone(void **state)
{
    append(10, 3000);
    take_point();
    vfs_faulty_fail_path(s.disk, "index");
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_IO, true, false);
    assert_int_equal(plog_close(log_of_t, NULL), 0);
    assert_int_equal(vfs_faulty_failed(s.disk), 0);
    vfs_faulty_heal(s.disk);
    reopen_and_expect(10);
    expect_durable_indexes();
}

static void a_tiny_log_among_many_gets_only_the_files_that_hold_something(void **state)
{
    store_fill(&s, log_of_t, 2, 1);
    assert_int_equal(plog_close_one_of_many(log_of_t, NULL), 0);
    assert_false(vfs_faulty_exists(s.disk, SEGMENT ".index"));
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000002.snapshot"));
    reopen_and_expect(2);

    append(1, 10);
    assert_int_equal(plog_close_one_of_many(log_of_t, NULL), 0);
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000003.snapshot"));
    reopen_and_expect(3);

    append(10, 3000);
    assert_int_equal(plog_close_one_of_many(log_of_t, NULL), 0);
    assert_true(vfs_faulty_exists(s.disk, SEGMENT ".index"));
    reopen_and_expect(13);
}

static void a_quiet_log_is_only_flushed_until_it_has_grown_or_waited(void **state)
{
    append(100, 3000);
    assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_POINT);
    take_point();
    append(1, 3000);
    assert_int_equal(plog_plan_sync_point(log_of_t, false), PLOG_SYNC_POINT);
    assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_RECORDS);
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
    for (int interval = 1; interval < 60; interval++)
        assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_NOTHING);
    assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_POINT);
    take_point();
    append(40, 3000);
    assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_RECORDS);
    append(5, 3000);
    assert_int_equal(plog_plan_sync_point(log_of_t, true), PLOG_SYNC_POINT);
}

static void a_log_that_was_only_flushed_keeps_what_lies_behind_damage(void **state)
{
    static const uint8_t zeros[4096];
    append(2, 3000);
    take_point();
    append(20, 3000);
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, NULL), 0);
    plog_drop(log_of_t);
    store_drop_dir(&s);
    vfs_faulty_crash_hard(s.disk);
    assert_int_equal(
        vfs_faulty_overwrite(s.disk, SEGMENT ".log", 5 * sizeof zeros, slice_of(zeros, sizeof zeros)), 0);
    store_open_dir(&s);
    log_of_t = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_end_offset(log_of_t), 22);
    assert_true(plog_is_damaged(log_of_t));
    assert_true(plog_needs_sync_point(log_of_t));
}

static void flush_two_segments(void)
{
    append(5, 3000);
    assert_int_equal(plog_roll(log_of_t, 0, NULL), 0);
    append(5, 3000);
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
}

static void recover_after_a_kill(void)
{
    store_drop_dir(&s);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log_of_t = store_reopen(&s, "t", false, NULL);
}

static void a_recovery_from_the_start_leaves_a_right_snapshot_on_the_disk(void **state)
{
    struct vfs *fs = vfs_faulty_fs(s.disk);
    flush_two_segments();
    plog_drop(log_of_t);
    assert_int_equal(fs->ops->unlink(fs, "/data/.kraft-synced"), 0);
    recover_after_a_kill();
    assert_int_equal(fs->ops->sync_dir(fs, "/data/t-0"), 0);
    assert_true(has_durable_snapshot(5));
}

static void a_flush_syncs_the_point_that_an_unfinished_stop_has_left(void **state)
{
    flush_two_segments();
    assert_int_equal(plog_close(log_of_t, NULL), 0);
    recover_after_a_kill();
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
    assert_true(has_durable_snapshot(10));
}

// Otherwise the next recovery would skip the closed segment, whose side files are not synced.
static void a_roll_lowers_the_checkpoint_that_a_recovery_has_found_ahead(void **state)
{
    append(10, 3000);
    assert_int_equal(plog_flush_all(log_of_t, NULL), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, NULL), 0);
    assert_int_equal(plog_truncate_to(log_of_t, 5, NULL), 0);
    plog_drop(log_of_t);
    recover_after_a_kill();
    assert_int_equal(plog__load(&log_of_t->recovery_on_disk), 10);
    assert_int_equal(plog_roll(log_of_t, 0, NULL), 0);
    assert_int_equal(plog__load(&log_of_t->recovery_on_disk), 5);
}

TEST_GROUP("sync_point")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {TEST(each_point_leaves_the_indexes_and_a_snapshot),
                                       TEST(a_snapshot_stays_until_the_checkpoint_covers_a_newer_one),
                                       TEST(a_recovery_from_the_start_leaves_a_right_snapshot_on_the_disk),
                                       TEST(a_flush_syncs_the_point_that_an_unfinished_stop_has_left),
                                       TEST(a_roll_lowers_the_checkpoint_that_a_recovery_has_found_ahead),
                                       TEST(the_indexes_are_written_anew_after_a_truncation),
                                       TEST(a_quiet_log_is_only_flushed_until_it_has_grown_or_waited),
                                       TEST(a_log_that_was_only_flushed_keeps_what_lies_behind_damage),
                                       TEST(a_full_disk_only_postpones_the_point),
                                       TEST(a_clean_stop_leaves_the_indexes_of_a_point_alone),
                                       TEST(a_tiny_log_among_many_gets_only_the_files_that_hold_something)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
