// SPDX-License-Identifier: Apache-2.0
// Syncs that fail while their directory is already going offline for another reason.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "storage/log/log_impl.h"
#include "storage/log/log_write_back.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

struct world {
    struct store store;
    struct partition_log *log; // with records that are not flushed
    char doubt[LAYOUT_PATH_BYTES];
    const struct vfs_ops *ops; // of the disk
    bool interleaved;
};
static struct world w;

static int set_up(void **state)
{
    w = (struct world){0};
    store_init(&w.store, 1);
    w.log = store_create(&w.store, "t");
    store_fill(&w.store, w.log, 10, 2);
    log_dir__path(w.store.dir, LOG_DIR_FAILED_SYNC_NAME, w.doubt);
    w.ops = vfs_faulty_fs(w.store.disk)->ops;
    return 0;
}

static int tear_down(void **state)
{
    plog_drop(w.log);
    store_fini(&w.store);
    return 0;
}

static void fail_write_back(struct plog_range *range)
{
    vfs_faulty_fail(w.store.disk, VFS_CALL_WRITE_BACK, 1, ERR_IO, false, false);
    assert_int_equal(plog_write_back(w.store.dir, range, VFS_WRITE_BACK_WAIT), ERR_IO);
    plog_range_release(range);
}

// Does what other threads may do while the first one to fail waits for the disk.
static int open_slowly(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg)
{
    fs->ops = w.ops;
    struct plog_range range;
    struct errmsg why = {""};
    assert_string_equal(path, w.doubt);
    if (plog_unsynced_range(w.log, &range))
        fail_write_back(&range);
    assert_int_not_equal(plog_flush_all(w.log, &why), 0);
    w.interleaved = true;
    return fs->ops->open(fs, path, flags, out, msg);
}

static void no_flush_succeeds_after_the_second_of_two_failures(void **state)
{
    struct vfs_ops slow = *w.ops;
    slow.open = open_slowly;
    vfs_faulty_fs(w.store.disk)->ops = &slow;
    log_dir_offline(w.store.dir, "another log cannot be synced");
    assert_true(w.interleaved);
    assert_int_equal(plog_recovery_point(w.log), 0);
}

static void abandon(void)
{
    log_dir_abandon(w.store.dir, "the disk does not respond");
    assert_false(vfs_faulty_exists(w.store.disk, w.doubt));
}

static void a_hung_sync_that_fails_leaves_the_doubt_file(void **state)
{
    struct plog_flush flush;
    assert_true(plog_flush_begin(w.log, &flush));
    abandon();
    vfs_faulty_fail(w.store.disk, VFS_CALL_SYNC, 1, ERR_IO, false, false);
    assert_int_equal(plog_flush_run(&flush, NULL), ERR_IO);
    assert_int_equal(plog_flush_end(&flush, NULL), ERR_IO);
    assert_true(vfs_faulty_exists(w.store.disk, w.doubt));
}

static void a_hung_write_back_that_fails_leaves_the_doubt_file(void **state)
{
    struct plog_range range;
    assert_true(plog_unsynced_range(w.log, &range));
    abandon();
    fail_write_back(&range);
    assert_true(vfs_faulty_exists(w.store.disk, w.doubt));
}

TEST_GROUP("failed_syncs")
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        T(no_flush_succeeds_after_the_second_of_two_failures),
        T(a_hung_sync_that_fails_leaves_the_doubt_file),
        T(a_hung_write_back_that_fails_leaves_the_doubt_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
