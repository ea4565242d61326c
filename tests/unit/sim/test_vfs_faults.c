// SPDX-License-Identifier: Apache-2.0
// What the faulty disk loses at a crash and after a failed sync, and how it lies.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/test_group.h"

#define PAGE 4096u

struct disk {
    struct vfs_faulty *v;
    struct vfs *fs;
};

static void disk_init(struct disk *d, uint64_t seed)
{
    d->v = vfs_faulty_new(seed);
    d->fs = vfs_faulty_fs(d->v);
}

static struct vfs_file *must_open(struct disk *d, const char *path)
{
    struct vfs_file *f;
    assert_int_equal(d->fs->ops->open(d->fs, path, VFS_WRITE | VFS_CREATE, &f, NULL), 0);
    return f;
}

static int put(struct vfs_file *f, const void *data, size_t len, uint64_t pos)
{
    struct iovec iov = {(void *)(uintptr_t)data, len};
    return f->fs->ops->pwritev(f, &iov, 1, pos);
}

// A file of `pages` pages of 'a', durable with its name.
static struct vfs_file *durable_file(struct disk *d, const char *path, unsigned pages)
{
    static char block[64 * PAGE];
    struct vfs_file *f = must_open(d, path);
    memset(block, 'a', sizeof block);
    assert_int_equal(put(f, block, pages * PAGE, 0), 0);
    assert_int_equal(d->fs->ops->sync_fs(d->fs, "/"), 0);
    return f;
}

static struct slice bytes_of(struct disk *d, const char *path)
{
    return vfs_faulty_peek(d->v, path, false);
}

static bool all_are(struct slice s, size_t from, size_t to, uint8_t byte)
{
    for (size_t i = from; i < to; i++)
        if (s.data[i] != byte)
            return false;
    return true;
}

static void pages_of_one_write_part_ways(void **state)
{
    (void)state;
    static char block[8 * PAGE];
    unsigned mixed = 0, late_first = 0, torn = 0;
    memset(block, 'b', sizeof block);
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct disk d;
        disk_init(&d, 1);
        struct vfs_file *f = durable_file(&d, "f", 8);
        assert_int_equal(put(f, block, sizeof block, 0), 0);
        vfs_file_unref(f);
        vfs_faulty_crash(d.v, seed);
        struct slice s = bytes_of(&d, "f");
        assert_int_equal(s.len, 8 * PAGE);
        unsigned fresh = 0;
        for (unsigned i = 0; i < 8; i++) {
            bool new_page = all_are(s, i * PAGE, (i + 1) * PAGE, 'b');
            torn += !new_page && !all_are(s, i * PAGE, (i + 1) * PAGE, 'a');
            fresh += new_page;
            late_first += new_page && i > 0 && all_are(s, (i - 1) * PAGE, i * PAGE, 'a');
            for (size_t at = i * PAGE; at < (i + 1) * PAGE; at += 512) // a sector is old or new
                assert_true(all_are(s, at, at + 512, s.data[at]));
        }
        mixed += fresh > 0 && fresh < 8;
        vfs_faulty_free(d.v);
    }
    assert_true(mixed > 10);
    assert_true(late_first > 5); // a later page without an earlier one
    assert_true(torn > 5);
}

static void a_size_may_stay_where_a_page_is_lost(void **state)
{
    (void)state;
    static char block[6 * PAGE];
    unsigned holes = 0, shorter = 0, whole = 0;
    memset(block, 'b', sizeof block);
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct disk d;
        disk_init(&d, 1);
        struct vfs_file *f = durable_file(&d, "f", 2);
        for (unsigned i = 0; i < 6; i++)
            assert_int_equal(put(f, block, PAGE, (2 + i) * PAGE), 0);
        vfs_file_unref(f);
        vfs_faulty_crash(d.v, seed);
        struct slice s = bytes_of(&d, "f");
        assert_in_range(s.len, 2 * PAGE, 8 * PAGE);
        assert_true(all_are(s, 0, 2 * PAGE, 'a')); // nobody touched what was durable
        bool hole = false;
        for (size_t at = 2 * PAGE; at + 512 <= s.len; at += 512) {
            assert_true(all_are(s, at, at + 512, 'b') || all_are(s, at, at + 512, 0));
            hole = hole || s.data[at] == 0;
        }
        holes += hole;
        shorter += s.len < 8 * PAGE;
        whole += s.len == 8 * PAGE && !hole;
        vfs_faulty_free(d.v);
    }
    assert_true(holes > 10 && shorter > 10 && whole > 10);
}

static void what_was_cut_off_does_not_come_back_under_a_new_end(void **state)
{
    (void)state;
    static char block[4 * PAGE];
    memset(block, 'b', sizeof block);
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct disk d;
        disk_init(&d, 1);
        struct vfs_file *f = durable_file(&d, "f", 6);
        assert_int_equal(f->fs->ops->truncate(f, PAGE), 0);
        assert_int_equal(put(f, block, sizeof block, PAGE), 0);
        vfs_file_unref(f);
        vfs_faulty_crash(d.v, seed);
        struct slice s = bytes_of(&d, "f");
        if (s.len == 6 * PAGE) // the cut is lost, and all after it
            assert_true(all_are(s, 0, s.len, 'a'));
        for (size_t at = PAGE; s.len < 6 * PAGE && at < s.len; at++)
            assert_true(s.data[at] == 'b' || s.data[at] == 0);
        vfs_faulty_free(d.v);
    }
}

static void what_a_failed_sync_lost_no_second_one_brings_back(void **state)
{
    (void)state;
    static char block[2 * PAGE];
    unsigned still_read = 0, dropped = 0;
    memset(block, 'b', sizeof block);
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct disk d;
        disk_init(&d, seed);
        struct vfs_file *f = durable_file(&d, "f", 2);
        assert_int_equal(put(f, block, sizeof block, 0), 0);
        assert_int_equal(put(f, block, sizeof block, 2 * PAGE), 0);
        vfs_faulty_fail(d.v, VFS_CALL_SYNC, 1, ERR_IO, false, false);
        assert_int_equal(f->fs->ops->sync(f), ERR_IO);
        assert_int_equal(bytes_of(&d, "f").len, 4 * PAGE);
        bool all_new = all_are(bytes_of(&d, "f"), 0, 4 * PAGE, 'b');
        assert_int_equal(f->fs->ops->sync(f), 0); // a lie
        bool all_durable = all_are(vfs_faulty_peek(d.v, "f", true), 0, 4 * PAGE, 'b');
        still_read += all_new && !all_durable;
        dropped += !all_new;
        assert_int_equal(put(f, block, sizeof block, 0), 0); // written again, it is
        assert_int_equal(put(f, block, sizeof block, 2 * PAGE), 0);
        assert_int_equal(f->fs->ops->sync(f), 0);
        assert_true(all_are(vfs_faulty_peek(d.v, "f", true), 0, 4 * PAGE, 'b'));
        vfs_file_unref(f);
        vfs_faulty_free(d.v);
    }
    assert_true(still_read > 5 && dropped > 5);
}

static void names_of_different_directories_survive_in_any_order(void **state)
{
    (void)state;
    unsigned only_early = 0, only_late = 0;
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct disk d;
        disk_init(&d, 1);
        assert_int_equal(d.fs->ops->mkdir(d.fs, "x"), 0);
        assert_int_equal(d.fs->ops->mkdir(d.fs, "y"), 0);
        assert_int_equal(d.fs->ops->sync_fs(d.fs, "/"), 0);
        vfs_file_unref(must_open(&d, "x/early"));
        vfs_file_unref(must_open(&d, "y/late"));
        vfs_file_unref(must_open(&d, "y/later"));
        vfs_faulty_crash(d.v, seed);
        bool early = vfs_faulty_exists(d.v, "x/early"), late = vfs_faulty_exists(d.v, "y/late");
        only_early += early && !late;
        only_late += late && !early;
        if (vfs_faulty_exists(d.v, "y/later"))
            assert_true(late); // within one directory the order is kept
        vfs_faulty_free(d.v);
    }
    assert_true(only_early > 5 && only_late > 5);
}

static void a_rename_is_whole_or_not_at_all(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct disk d;
        disk_init(&d, 1);
        assert_int_equal(d.fs->ops->mkdir(d.fs, "x"), 0);
        assert_int_equal(d.fs->ops->mkdir(d.fs, "y"), 0);
        vfs_file_unref(durable_file(&d, "x/f", 1));
        assert_int_equal(d.fs->ops->rename(d.fs, "x/f", "y/g"), 0);
        if (seed % 2) // a sync of either directory takes the whole
            assert_int_equal(d.fs->ops->sync_dir(d.fs, seed % 4 == 1 ? "x" : "y"), 0);
        vfs_faulty_crash(d.v, seed);
        assert_int_equal(vfs_faulty_exists(d.v, "x/f") + vfs_faulty_exists(d.v, "y/g"), 1);
        if (seed % 2)
            assert_true(vfs_faulty_exists(d.v, "y/g"));
        vfs_faulty_free(d.v);
    }
}

static void a_sync_of_one_directory_takes_what_came_before(void **state)
{
    (void)state;
    struct disk d;
    disk_init(&d, 1);
    assert_int_equal(d.fs->ops->mkdir(d.fs, "x"), 0);
    assert_int_equal(d.fs->ops->mkdir(d.fs, "y"), 0);
    assert_int_equal(d.fs->ops->sync_fs(d.fs, "/"), 0);
    vfs_file_unref(must_open(&d, "x/f")); // not durable when it moves
    assert_int_equal(d.fs->ops->rename(d.fs, "x/f", "y/g"), 0);
    assert_int_equal(d.fs->ops->sync_dir(d.fs, "y"), 0);
    vfs_faulty_crash_hard(d.v);
    assert_true(vfs_faulty_exists(d.v, "y/g"));
    assert_false(vfs_faulty_exists(d.v, "x/f")); // one file, one name
    vfs_faulty_free(d.v);
}

static void reads_answer_wrong_bytes_where_told(void **state)
{
    (void)state;
    for (int lasting = 0; lasting < 2; lasting++) {
        for (int stale = 0; stale < 2; stale++) {
            struct disk d;
            uint8_t buf[2 * PAGE];
            size_t got;
            disk_init(&d, 5);
            struct vfs_file *f = durable_file(&d, "dir-f", 2), *g = durable_file(&d, "other", 2);
            static char fresh[PAGE];
            memset(fresh, 'b', sizeof fresh);
            assert_int_equal(put(f, fresh, PAGE, PAGE), 0); // differs from what is durable
            vfs_faulty_set_rot(d.v, &(struct vfs_rot_opts){.kind = stale ? VFS_ROT_STALE : VFS_ROT_FLIP,
                                                           .per_million = 1000000,
                                                           .lasting = lasting,
                                                           .count = 1,
                                                           .path = "dir-"});
            assert_int_equal(g->fs->ops->pread(g, buf, sizeof buf, 0, &got), 0);
            assert_true(all_are(slice_of(buf, got), 0, got, 'a'));
            assert_int_equal(f->fs->ops->pread(f, buf, sizeof buf, 0, &got), 0);
            size_t wrong = 0;
            for (size_t i = 0; i < got; i++)
                wrong += buf[i] != (i < PAGE ? 'a' : 'b');
            assert_int_equal(wrong, stale ? 512 : 1);
            assert_int_equal(vfs_faulty_rotten(d.v), 1);
            assert_int_equal(f->fs->ops->pread(f, buf, sizeof buf, 0, &got), 0);
            bool right =
                all_are(slice_of(buf, got), 0, PAGE, 'a') && all_are(slice_of(buf, got), PAGE, 2 * PAGE, 'b');
            assert_int_equal(right, !lasting);
            assert_int_equal(vfs_faulty_is_rotten(d.v, "dir-f"), lasting);
            assert_false(vfs_faulty_is_rotten(d.v, "other"));
            vfs_file_unref(f);
            vfs_file_unref(g);
            vfs_faulty_free(d.v);
        }
    }
}

static void calls_fail_with_the_probability_that_was_set(void **state)
{
    (void)state;
    struct disk d;
    disk_init(&d, 6);
    struct vfs_file *f = must_open(&d, "f");
    vfs_faulty_set_chance(d.v, VFS_CALL_WRITE, 250000, ERR_IO, true);
    unsigned failed = 0;
    for (int i = 0; i < 1000; i++)
        failed += put(f, "0123456789", 10, (uint64_t)i * 10) == ERR_IO;
    assert_in_range(failed, 200, 300);
    assert_int_equal(vfs_faulty_failed(d.v), failed);
    vfs_faulty_heal(d.v);
    assert_int_equal(put(f, "x", 1, 0), 0);
    vfs_file_unref(f);
    vfs_faulty_free(d.v);
}

static void the_disk_fills_up_in_the_midst_of_a_write(void **state)
{
    (void)state;
    struct disk d;
    static char block[PAGE];
    disk_init(&d, 7);
    struct vfs_file *f = durable_file(&d, "f", 1);
    vfs_faulty_set_capacity(d.v, PAGE + 100);
    assert_int_equal(put(f, block, PAGE, PAGE), ERR_NOSPACE);
    assert_int_equal(bytes_of(&d, "f").len, PAGE + 100);
    vfs_file_unref(f);
    vfs_faulty_free(d.v);
}

static void descriptors_run_out(void **state)
{
    (void)state;
    struct disk d;
    struct vfs_file *one, *two, *three;
    disk_init(&d, 8);
    vfs_faulty_set_open_max(d.v, 2);
    one = must_open(&d, "a");
    assert_int_equal(d.fs->ops->lock(d.fs, "lock", &two), 0);
    assert_int_equal(d.fs->ops->open(d.fs, "a", VFS_READ, &three, NULL), ERR_BUSY);
    assert_int_equal(d.fs->ops->lock(d.fs, "other", &three), ERR_BUSY);
    vfs_file_unref(one);
    assert_int_equal(d.fs->ops->open(d.fs, "a", VFS_READ, &one, NULL), 0);
    vfs_file_unref(one);
    vfs_file_unref(two);
    vfs_faulty_free(d.v);
}

static void an_image_is_what_a_hard_crash_would_leave(void **state)
{
    (void)state;
    struct disk d;
    disk_init(&d, 9);
    assert_int_equal(d.fs->ops->mkdir(d.fs, "x"), 0);
    struct vfs_file *f = durable_file(&d, "x/f", 1);
    assert_int_equal(put(f, "new", 3, 0), 0);
    vfs_file_unref(must_open(&d, "x/unsynced"));
    struct vfs_image *image = vfs_faulty_save(d.v);
    vfs_file_unref(f);
    vfs_faulty_restore(d.v, NULL);
    assert_int_equal(vfs_faulty_used(d.v), 0);
    vfs_faulty_restore(d.v, image);
    assert_true(all_are(bytes_of(&d, "x/f"), 0, PAGE, 'a'));
    assert_false(vfs_faulty_exists(d.v, "x/unsynced"));
    vfs_image_free(image);
    vfs_faulty_free(d.v);
}

static void what_nobody_syncs_is_written_in_the_end(void **state)
{
    (void)state;
    struct disk d;
    static char block[1u << 20];
    disk_init(&d, 10);
    struct vfs_file *f = durable_file(&d, "f", 1);
    for (unsigned i = 0; i < 12; i++)
        assert_int_equal(put(f, block, sizeof block, (uint64_t)i << 20), 0);
    assert_true(vfs_faulty_peek(d.v, "f", true).len >= 4u << 20);
    vfs_file_unref(f);
    vfs_faulty_free(d.v);
}

TEST_GROUP("vfs_faults")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_of_one_write_part_ways),
        cmocka_unit_test(a_size_may_stay_where_a_page_is_lost),
        cmocka_unit_test(what_was_cut_off_does_not_come_back_under_a_new_end),
        cmocka_unit_test(what_a_failed_sync_lost_no_second_one_brings_back),
        cmocka_unit_test(names_of_different_directories_survive_in_any_order),
        cmocka_unit_test(a_rename_is_whole_or_not_at_all),
        cmocka_unit_test(a_sync_of_one_directory_takes_what_came_before),
        cmocka_unit_test(reads_answer_wrong_bytes_where_told),
        cmocka_unit_test(calls_fail_with_the_probability_that_was_set),
        cmocka_unit_test(the_disk_fills_up_in_the_midst_of_a_write),
        cmocka_unit_test(descriptors_run_out),
        cmocka_unit_test(an_image_is_what_a_hard_crash_would_leave),
        cmocka_unit_test(what_nobody_syncs_is_written_in_the_end),
    };
    return cmocka_run_group_tests_name("vfs faults", tests, NULL, NULL);
}
