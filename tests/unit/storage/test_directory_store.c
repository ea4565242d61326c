// SPDX-License-Identifier: Apache-2.0
// The store interface over a directory: its contract, and what failed calls and crashes may leave behind.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "storage/store/directory_store.h"
#include "storage/small_file.h"
#include "storage/store/store_stats.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/test_group.h"

#define ROOT "/mnt/tier"

struct world {
    struct vfs_faulty *disk;
    struct vfs *fs;
    struct object_store *store;
    uint64_t runs;
    struct strbuf text;
};

static void restart(struct world *w, int32_t owner)
{
    store_close(w->store);
    w->store = directory_store_open(w->fs, ROOT "/", owner, ++w->runs);
}

static int setup(void **state)
{
    struct world *w = mem_zalloc(sizeof *w);
    w->disk = vfs_faulty_new(1);
    w->fs = vfs_faulty_fs(w->disk);
    restart(w, 1);
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    store_close(w->store);
    vfs_faulty_free(w->disk);
    strbuf_fini(&w->text);
    mem_free(w);
    return 0;
}

static int put(struct world *w, const char *key, const char *text)
{
    return store_put_bytes(w->store, key, slice_str(text), NULL, NULL);
}

static const char *get(struct world *w, const char *key)
{
    int err = store_get(w->store, key, 100, &w->text, NULL, NULL);
    return err == 0 ? strbuf_text(&w->text) : err_text(err);
}

static int describe_cb(void *data, const struct store_entry *entry)
{
    strbuf_printf(data, entry->is_directory ? "%s " : "%s=%u ", entry->key, (unsigned)entry->bytes);
    return 0;
}

static const char *listing(struct world *w, const char *directory, enum store_depth depth)
{
    strbuf_clear(&w->text);
    assert_int_equal(store_list(w->store, directory, depth, describe_cb, &w->text, NULL, NULL), 0);
    return strbuf_text(&w->text);
}

static void count_cb(void *data, const char *name)
{
    ++*(unsigned *)data;
}

static unsigned staged_files(struct world *w)
{
    unsigned count = 0;
    vfs_faulty_peek_names(w->disk, ROOT "/.staging", false, count_cb, &count);
    return count;
}

static void objects_are_stored_listed_and_deleted(void **state)
{
    struct world *w = *state;
    assert_string_equal(listing(w, "", STORE_ALL), "");
    assert_string_equal(get(w, "a/one"), "not found");
    assert_int_equal(put(w, "a/one", "old"), 0);
    assert_int_equal(put(w, "a/one", "first"), 0);
    assert_int_equal(put(w, "a/b/empty", ""), 0);
    assert_string_equal(get(w, "a/one"), "first");
    assert_string_equal(get(w, "a/b/empty"), "");
    assert_string_equal(listing(w, "", STORE_ALL), "a/one=5 a/b/empty=0 ");
    assert_string_equal(listing(w, "a/", STORE_CHILDREN), "a/one=5 a/b/ ");
    assert_int_equal(store_delete(w->store, "a/b/empty", NULL, NULL), 0);
    assert_int_equal(store_delete(w->store, "a/b/empty", NULL, NULL), 0);
    assert_string_equal(listing(w, "a/", STORE_CHILDREN), "a/one=5 ");
}

static void reads_keep_to_their_bounds(void **state)
{
    struct world *w = *state;
    char buf[8] = "";
    assert_int_equal(put(w, "k", "0123456789"), 0);
    assert_int_equal(store_get_range(w->store, "k", 7, 3, buf, NULL, NULL), 0);
    assert_string_equal(buf, "789");
    assert_int_equal(store_get_range(w->store, "k", 7, 4, buf, NULL, NULL), ERR_RANGE);
    assert_int_equal(store_get(w->store, "k", 10, &w->text, NULL, NULL), 0);
    assert_int_equal(store_get(w->store, "k", 9, &w->text, NULL, NULL), ERR_TOO_LARGE);
}

static void a_body_is_streamed_from_files_and_memory(void **state)
{
    enum { SIZE = (5 << 19) + 3, SKIP = 5 };
    struct world *w = *state;
    uint8_t *bytes = mem_alloc(SIZE);
    for (size_t i = 0; i < SIZE; i++)
        bytes[i] = (uint8_t)(i % 251);
    struct vfs_file *file;
    assert_int_equal(small_file_write(w->fs, "/segment", slice_of(bytes, SIZE), NULL), 0);
    assert_int_equal(w->fs->ops->open(w->fs, "/segment", VFS_READ, &file, NULL), 0);
    struct rope body;
    rope_init(&body);
    rope_write(&body, bytes, SKIP);
    rope_add_file(&body, &file->rope, SKIP, SIZE - 2 * SKIP);
    rope_write(&body, bytes + SIZE - SKIP, SKIP);
    assert_int_equal(store_put(w->store, "k", &body, NULL, NULL), 0);
    assert_int_equal(store_get(w->store, "k", SIZE, &w->text, NULL, NULL), 0);
    assert_true(slice_equal(strbuf_slice(&w->text), slice_of(bytes, SIZE)));
    rope_clear(&body);
    vfs_file_unref(file);
    mem_free(bytes);
}

static void keys_cannot_leave_the_root(void **state)
{
    static const char *const keys[] = {"", "/a", "a/", "a//b", "../a", "a/../b", ".staging/a", "a b", "a%2f"};
    struct world *w = *state;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        assert_int_equal(put(w, keys[i], "x"), ERR_INVALID);
        assert_int_equal(store_delete(w->store, keys[i], NULL, NULL), ERR_INVALID);
    }
    assert_int_equal(store_list(w->store, "a", STORE_ALL, describe_cb, &w->text, NULL, NULL), ERR_INVALID);
}

// Whichever call fails, a crash leaves the whole object or none, and an acknowledged one in any case.
static void a_put_is_atomic_and_durable(void **state)
{
    struct world *w = *state;
    for (uint64_t n = 1, failed = 0; n == failed + 1; n++) {
        vfs_faulty_restore(w->disk, NULL);
        restart(w, 1);
        vfs_faulty_fail(w->disk, VFS_CALL_ANY, n, ERR_IO, true, true);
        uint64_t before = vfs_faulty_failed(w->disk);
        int err = put(w, "a/b/c", "whole");
        failed += vfs_faulty_failed(w->disk) > before;
        vfs_faulty_heal(w->disk);
        if (err == 0)
            vfs_faulty_crash_hard(w->disk);
        else
            vfs_faulty_crash(w->disk, n);
        restart(w, 1);
        if (err == 0 || strcmp(get(w, "a/b/c"), "not found") != 0)
            assert_string_equal(get(w, "a/b/c"), "whole");
        assert_int_equal(put(w, "other", ""), 0);
        assert_int_equal(staged_files(w), 0);
    }
}

static void staged_files_of_other_nodes_stay_for_a_day(void **state)
{
    struct world *w = *state;
    vfs_faulty_set_time(w->disk, 1000);
    assert_int_equal(put(w, "k", ""), 0);
    assert_int_equal(small_file_write(w->fs, ROOT "/.staging/12.0.0", SLICE_LIT("part"), NULL), 0);
    restart(w, 1);
    assert_int_equal(put(w, "k", ""), 0);
    assert_int_equal(staged_files(w), 1);
    vfs_faulty_set_time(w->disk, (time_ms)25 * 3600 * 1000);
    restart(w, 1);
    assert_int_equal(put(w, "k", ""), 0);
    assert_int_equal(staged_files(w), 0);
}

// Another process, which acts just before each of the next renames.
static struct neighbour {
    struct vfs *fs;
    struct vfs_ops ops;
    const struct vfs_ops *usual;
    struct object_store *store;
    void (*act)(void);
    unsigned turns, renames;
} neighbour;

static int rename_after_neighbour(struct vfs *fs, const char *from, const char *to)
{
    fs->ops = neighbour.usual;
    if (neighbour.renames++ < neighbour.turns)
        neighbour.act();
    fs->ops = &neighbour.ops;
    return neighbour.usual->rename(fs, from, to);
}

// Returns how many renames the put has tried.
static unsigned put_beside(struct world *w, int32_t owner, void (*act)(void), unsigned turns)
{
    neighbour =
        (struct neighbour){.fs = w->fs, .ops = *w->fs->ops, .usual = w->fs->ops, .act = act, .turns = turns};
    neighbour.store = directory_store_open(w->fs, ROOT, owner, ++w->runs);
    neighbour.ops.rename = rename_after_neighbour;
    w->fs->ops = &neighbour.ops;
    int err = put(w, "a/b/c", "whole");
    w->fs->ops = neighbour.usual;
    store_close(neighbour.store);
    assert_int_equal(err, 0);
    vfs_faulty_crash_hard(w->disk);
    assert_string_equal(get(w, "a/b/c"), "whole");
    return neighbour.renames;
}

static void put_another(void)
{
    assert_int_equal(store_put_bytes(neighbour.store, "other", SLICE_LIT(""), NULL, NULL), 0);
}

static void empty_the_directory(void)
{
    assert_int_equal(store_delete(neighbour.store, "a/b/missing", NULL, NULL), 0);
}

// Like a put of the neighbour that has not come to its syncs yet.
static void replace_the_directory(void)
{
    struct vfs *fs = neighbour.fs;
    empty_the_directory();
    assert_int_equal(fs->ops->sync_dir(fs, ROOT), 0);
    assert_int_equal(fs->ops->mkdir(fs, ROOT "/a"), 0);
    assert_int_equal(fs->ops->mkdir(fs, ROOT "/a/b"), 0);
}

static void a_tool_leaves_the_staged_file_of_another_tool(void **state)
{
    restart(*state, -1);
    assert_int_equal(put_beside(*state, -1, put_another, 1), 1);
}

static void a_put_outlasts_the_start_of_another_clusters_node_with_its_id(void **state)
{
    assert_true(put_beside(*state, 1, put_another, 1) > 1);
}

static void a_put_outlasts_deletes_of_its_empty_directories(void **state)
{
    assert_int_equal(put_beside(*state, 2, empty_the_directory, 10), 11);
}

static void a_put_is_durable_in_directories_that_another_node_has_just_replaced(void **state)
{
    assert_int_equal(put_beside(*state, 2, replace_the_directory, 1), 1);
}

static void a_root_that_disappears_is_not_created_again(void **state)
{
    struct world *w = *state;
    assert_int_equal(put(w, "k", ""), 0);
    assert_int_equal(w->fs->ops->rename(w->fs, ROOT, "/mnt/gone"), 0);
    assert_int_equal(put(w, "k", ""), ERR_STATE);
    assert_false(vfs_faulty_exists(w->disk, ROOT));
}

static int stop_cb(void *data, const struct store_entry *entry)
{
    return ERR_BUSY;
}

static void only_failures_of_the_store_count_as_errors(void **state)
{
    struct world *w = *state;
    struct store_stats stats;
    atomic_bool canceled = true;
    assert_int_equal(put(w, "k", "abc"), 0);
    assert_string_equal(get(w, "missing"), "not found");
    assert_int_equal(store_list(w->store, "", STORE_ALL, stop_cb, NULL, NULL, NULL), ERR_BUSY);
    assert_int_equal(store_delete(w->store, "k", &(struct store_call){.canceled = &canceled}, NULL),
                     ERR_CANCELED);
    store_read_stats(w->store, &stats);
    assert_int_equal(stats.last_error_age_ms, -1);
    assert_int_equal(stats.operations[STORE_PUT].bytes, 3);

    vfs_faulty_fail(w->disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, false);
    assert_int_equal(put(w, "k", "defg"), ERR_NOSPACE);
    assert_string_equal(get(w, "k"), "abc");
    store_read_stats(w->store, &stats);
    assert_true(stats.failing);
    assert_non_null(strstr(stats.last_error.text, "no space left on the device (put " ROOT "/k)"));
    assert_int_equal(put(w, "k", "defg"), 0);
    store_read_stats(w->store, &stats);
    assert_false(stats.failing);
    assert_int_equal(stats.operations[STORE_PUT].errors, 1);

    store_cancel(w->store);
    assert_string_equal(get(w, "k"), "canceled");
}

TEST_GROUP("directory_store")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(objects_are_stored_listed_and_deleted),
        TEST(reads_keep_to_their_bounds),
        TEST(a_body_is_streamed_from_files_and_memory),
        TEST(keys_cannot_leave_the_root),
        TEST(a_put_is_atomic_and_durable),
        TEST(staged_files_of_other_nodes_stay_for_a_day),
        TEST(a_tool_leaves_the_staged_file_of_another_tool),
        TEST(a_put_outlasts_the_start_of_another_clusters_node_with_its_id),
        TEST(a_put_outlasts_deletes_of_its_empty_directories),
        TEST(a_put_is_durable_in_directories_that_another_node_has_just_replaced),
        TEST(a_root_that_disappears_is_not_created_again),
        TEST(only_failures_of_the_store_count_as_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
