// SPDX-License-Identifier: Apache-2.0
// Facts of what must be on the disk before something else may rely on it: seen when the power goes.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_impl.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

static void stop(struct store *s, struct partition_log *log)
{
    plog_drop(log);
    store_drop_dir(s);
    vfs_faulty_heal(s->disk);
}

// A truncation removed the snapshot of a roll, but the machine died before its name was gone from the disk.
static void a_producer_snapshot_of_removed_batches_is_not_believed(void **state)
{
    const char *name = "/data/t-0/00000000000000000010.snapshot";
    struct store s;
    struct producer_duplicate dup;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5});
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5, .producer = 8});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 10});
    assert_int_equal(plog_flush_all(log, &msg), 0);
    uint8_t bytes[1000];
    struct slice snapshot = vfs_faulty_peek(s.disk, name, true);
    size_t len = snapshot.len;
    assert_true(len > 0 && len <= sizeof(bytes));
    memcpy(bytes, snapshot.data, len);
    assert_int_equal(plog_truncate_to(log, 5, &msg), 0);
    for (int i = 5; i < 15; i++)
        store_append_ok(&s, log, &(struct batch_spec){.base = i, .epoch = 1, .producer = i == 14 ? 10 : 0});
    assert_int_equal(plog_flush_all(log, &msg), 0);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    struct vfs *fs = vfs_faulty_fs(s.disk);
    struct vfs_file *file;
    assert_int_equal(fs->ops->open(fs, name, VFS_WRITE | VFS_CREATE, &file, &msg), 0);
    struct iovec iov = {bytes, len};
    assert_int_equal(fs->ops->pwritev(file, &iov, 1, 0), 0);
    vfs_file_unref(file);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_end_offset(log), 15);
    assert_int_equal(plog_truncate_to(log, 12, &msg), 0);
    struct producer_batch again = {
        .producer_id = 7, .last_sequence = 4, .base_offset = 12, .last_offset = 16};
    assert_int_equal(plog_check_producer(log, &again, &dup), PRODUCER_OK);
    plog_drop(log);
    store_fini(&s);
}

// What recovery cuts off is kept for people to look at. Whenever the machine stops, its bytes are in the
// segment or under the name that they are kept by.
static void what_recovery_cuts_off_is_lost_at_no_moment(void **state)
{
    const char *segment = "/data/t-0/00000000000000000000.log";
    const char *kept = "/data/t-0/00000000000000000020.cutoff";
    bool done = false;
    for (uint64_t call = 1; !done && call < 60; call++) {
        struct store s;
        struct errmsg msg;
        struct partition_log *log;
        store_init(&s, 1);
        log = store_create(&s, "t");
        store_fill(&s, log, 20, 2);
        assert_int_equal(plog_flush_all(log, &msg), 0);
        stop(&s, log);
        size_t size = vfs_faulty_peek(s.disk, segment, true).len;
        assert_int_equal(vfs_faulty_corrupt(s.disk, segment, size / 2 + 70, 1), 0);
        vfs_faulty_kill(s.disk);
        store_open_dir(&s);
        vfs_faulty_fail(s.disk, VFS_CALL_ANY, call, ERR_IO, true, false);
        done = store_try_reopen(&s, "t", false, NULL, &log, &msg) == 0;
        if (done)
            plog_drop(log);
        store_drop_dir(&s);
        vfs_faulty_heal(s.disk);
        vfs_faulty_crash_hard(s.disk);
        size_t left = vfs_faulty_peek(s.disk, segment, true).len;
        assert_true(left == size || vfs_faulty_peek(s.disk, kept, true).len == size - left);
        store_fini(&s);
    }
    assert_true(done);
}

// The recovery point is where a segment begins: the producer snapshot of that roll need not be on the disk,
// and must be made again before retention takes the segment that it stands for.
static void a_producer_of_a_rolled_segment_is_known_after_a_power_loss_and_retention(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct producer_duplicate dup;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8, .producer_epoch = 3});
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->sync_dir(fs, "/data/t-0"), 0); // names may be on the disk without the bytes
    stop(&s, log);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_end_offset(log), 5);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    assert_int_equal(plog_advance_start(log, 5, &msg), 0);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(plog_retain(log, s.now, 10, &pending, &msg), 0);
    plog_pending_deletion_remove(&pending);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    struct producer_batch zombie = {
        .producer_id = 7, .producer_epoch = 2, .last_sequence = 1, .base_offset = 10, .last_offset = 11};
    assert_int_equal(plog_check_producer(log, &zombie, &dup), PRODUCER_FENCED);
    plog_drop(log);
    store_fini(&s);
}

// The directory of a deleted partition would be that of a topic again.
static void a_deleted_log_stays_deleted_when_the_power_goes(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 3, 2);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(plog_delete(log, "0123456789abcdef0123456789abcdef", &msg), 0);
    store_drop_dir(&s);
    vfs_faulty_crash_hard(s.disk);
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0"));
    store_open_dir(&s);
    store_fini(&s);
}

TEST_GROUP("power")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_producer_snapshot_of_removed_batches_is_not_believed),
        cmocka_unit_test(what_recovery_cuts_off_is_lost_at_no_moment),
        cmocka_unit_test(a_producer_of_a_rolled_segment_is_known_after_a_power_loss_and_retention),
        cmocka_unit_test(a_deleted_log_stays_deleted_when_the_power_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
