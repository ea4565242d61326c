// SPDX-License-Identifier: Apache-2.0
// The ages that the watch reports. A call "hangs" by running the watchdog's ticks itself.
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <cmocka.h>
#include "storage/vfs_watch.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/test_group.h"

enum { OUTER, INNER, LONGER, DIRS, HANG_TICKS = 3 };

static struct vfs_faulty *disk;
static struct vfs_watch *watch;
static struct vfs_watch_ages seen[DIRS]; // at the end of the last hang

static void hang(void)
{
    for (int i = 0; i <= HANG_TICKS; i++)
        vfs_watch_tick(watch, seen);
}

static int hanging_sync(struct vfs_file *f)
{
    hang();
    return ERR_IO;
}

static int hanging_read(struct vfs_file *f, void *buf, size_t len, uint64_t pos, size_t *got)
{
    hang();
    return ERR_IO;
}

static int hanging_stat(struct vfs *fs, const char *path, struct vfs_stat *out)
{
    hang();
    return ERR_NOTFOUND;
}

static int hanging_each(void *data, const char *name, bool is_dir)
{
    hang();
    return 7;
}

static int set_up(void **state)
{
    static struct vfs_ops ops;
    disk = vfs_faulty_new(1);
    struct vfs *fs = vfs_faulty_fs(disk);
    ops = *fs->ops;
    ops.sync = hanging_sync;
    ops.pread = hanging_read;
    ops.stat = hanging_stat;
    fs->ops = &ops;
    watch = vfs_watch_create(fs, (const char *[]){"/a/", "/a/inner", "/ab"}, DIRS);
    *state = vfs_watch_fs(watch);
    return fs->ops->mkdir(fs, "/a");
}

static int tear_down(void **state)
{
    if (watch)
        vfs_watch_release(watch);
    vfs_faulty_free(disk);
    return 0;
}

static void assert_only(int dir, enum vfs_watch_kind kind)
{
    struct vfs_watch_ages expected[DIRS] = {0};
    if (dir != DIRS)
        expected[dir].ticks[kind] = HANG_TICKS;
    assert_memory_equal(seen, expected, sizeof seen);
}

static struct vfs_file *create(struct vfs *fs)
{
    struct vfs_file *f = NULL;
    assert_int_equal(fs->ops->open(fs, "/a/file", VFS_WRITE | VFS_CREATE, &f, NULL), 0);
    return f;
}

static void a_call_counts_for_the_innermost_directory_of_its_path(void **state)
{
    struct vfs *fs = *state;
    const char *paths[] = {
        [OUTER] = "/a/innermost", [INNER] = "/a/inner/x", [LONGER] = "/ab", [DIRS] = "/abc"};
    for (int dir = 0; dir <= DIRS; dir++) {
        assert_int_equal(fs->ops->stat(fs, paths[dir], &(struct vfs_stat){0}), ERR_NOTFOUND);
        assert_only(dir, VFS_WATCH_SMALL);
    }
}

static void syncs_reads_and_checks_are_told_apart_and_end_with_their_call(void **state)
{
    struct vfs *fs = *state;
    struct vfs_file *f = create(fs);
    assert_int_equal(f->fs->ops->sync(f), ERR_IO);
    assert_only(OUTER, VFS_WATCH_BULK);
    assert_int_equal(f->fs->ops->pread(f, &(char){0}, 1, 0, &(size_t){0}), ERR_IO);
    assert_only(OUTER, VFS_WATCH_SMALL);
    vfs_watch_check(watch, OUTER, "file");
    assert_only(OUTER, VFS_WATCH_CHECK);
    hang();
    assert_only(DIRS, VFS_WATCH_SMALL);
    vfs_file_unref(f);
}

static void the_time_in_a_listings_callback_is_not_the_disks(void **state)
{
    struct vfs *fs = *state;
    vfs_file_unref(create(fs));
    assert_int_equal(fs->ops->list(fs, "/a", hanging_each, NULL), 7);
    assert_only(DIRS, VFS_WATCH_SMALL);
}

static void a_file_outlives_the_watch(void **state)
{
    struct vfs_file *f = create(*state);
    uint64_t size = 0;
    vfs_watch_release(watch);
    watch = NULL;
    assert_int_equal(f->fs->ops->pwritev(f, &(struct iovec){&size, sizeof size}, 1, 0), 0);
    assert_int_equal(f->fs->ops->size(f, &size), 0);
    assert_int_equal(size, sizeof size);
    vfs_file_unref(f);
}

TEST_GROUP("vfs_watch")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_call_counts_for_the_innermost_directory_of_its_path, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(syncs_reads_and_checks_are_told_apart_and_end_with_their_call, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_time_in_a_listings_callback_is_not_the_disks, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_file_outlives_the_watch, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
