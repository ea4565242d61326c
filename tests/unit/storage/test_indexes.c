// SPDX-License-Identifier: Apache-2.0
// Reads that report a missing index instead of loading it, and the cache of indexes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "storage/log/log_impl.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define SEGMENTS 10
#define SEGMENT_OFFSETS 6 // five transactional batches and their abort marker

static struct store s;
static struct partition_log *plog;
static struct mutex io_lock, lock;
static const struct plog_owner owner = {&io_lock, &lock, &plog};

static int setup(void **state)
{
    store_init(&s, 1);
    mutex_init(&io_lock, LOCK_PARTITION_IO);
    mutex_init(&lock, LOCK_PARTITION);
    s.config.index_interval_bytes = 1;
    plog = store_create(&s, "t");
    for (int i = 0; i < SEGMENTS * SEGMENT_OFFSETS; i++) {
        bool last = i % SEGMENT_OFFSETS == SEGMENT_OFFSETS - 1;
        store_append_ok(&s, plog,
                        &(struct batch_spec){.base = i,
                                             .producer = 1 + i / SEGMENT_OFFSETS,
                                             .sequence = i % SEGMENT_OFFSETS,
                                             .transactional = true,
                                             .marker = last});
        if (last)
            assert_int_equal(plog_roll(plog, s.now, NULL), 0);
    }
    return 0;
}

static int teardown(void **state)
{
    plog_drop(plog);
    store_fini(&s);
    mutex_fini(&io_lock);
    mutex_fini(&lock);
    return 0;
}

static int read_in(int segment, struct plog_lack *lack)
{
    struct plog_read_args args = {.offset = segment * SEGMENT_OFFSETS + 1,
                                  .bound = plog_end_offset(plog),
                                  .max_bytes = 1,
                                  .min_one = true,
                                  .lack = lack};
    struct plog_range range;
    int rc = plog_read(plog, &args, &range, NULL);
    assert_true(rc != 0 || range.len > 0);
    plog_range_release(&range);
    return rc;
}

static void load_and_read(int segment)
{
    struct plog_lack lack;
    assert_int_equal(read_in(segment, &lack), ERR_AGAIN);
    assert_true(plog_load_index(&owner, lack));
    assert_int_equal(read_in(segment, &lack), 0);
}

static void many_readers_of_small_indexes_do_not_evict_each_other(void **state)
{
    struct plog_lack lack;
    for (int i = 0; i < SEGMENTS; i++)
        load_and_read(i);
    for (int i = 0; i < SEGMENTS; i++)
        assert_int_equal(read_in(i, &lack), 0);
}

static void the_least_recently_used_index_leaves_a_full_cache(void **state)
{
    struct plog_lack lack;
    for (int i = 0; i < 4; i++) {
        load_and_read(i);
        struct sparse_index *ix = plog->loaded->segments[i]->index;
        ix->offsets_cap = PLOG_INDEX_CACHE_BYTES / 4 / sizeof *ix->offsets;
        ix->offsets = mem_realloc(ix->offsets, ix->offsets_cap * sizeof *ix->offsets);
    }
    assert_int_equal(read_in(0, &lack), 0);
    load_and_read(4);
    assert_int_equal(read_in(0, &lack), 0);
    assert_int_equal(read_in(1, &lack), ERR_AGAIN);
    assert_int_equal(read_in(2, &lack), 0);
}

static void an_idle_index_is_freed(void **state)
{
    struct plog_lack lack;
    load_and_read(0);
    load_and_read(1);
    plog_drop_idle_indexes(plog);
    assert_int_equal(read_in(1, &lack), 0);
    plog_drop_idle_indexes(plog);
    assert_int_equal(read_in(0, &lack), ERR_AGAIN);
    assert_int_equal(read_in(1, &lack), 0);
}

static void a_failed_load_is_reported_by_one_read(void **state)
{
    struct plog_lack lack;
    assert_int_equal(read_in(0, &lack), ERR_AGAIN);
    vfs_faulty_fail(s.disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    assert_false(plog_load_index(&owner, lack));
    vfs_faulty_heal(s.disk);
    assert_int_equal(read_in(0, &lack), ERR_BUSY);
    load_and_read(0);
}

static void a_transaction_index_is_read_once_and_rebuilt_if_it_is_missing(void **state)
{
    struct plog_lack lack;
    struct plog_aborted *found;
    unsigned count, loads = 0;
    vfs_faulty_replace(s.disk, "/data/t-0/00000000000000000006.txnindex", SLICE_NULL);
    for (; plog_cached_aborted_in(plog, 0, 2 * SEGMENT_OFFSETS, &lack, &found, &count, NULL); loads++)
        assert_true(plog_load_index(&owner, lack));
    mem_free(found);
    assert_int_equal(loads, 2);
    uint64_t reads = vfs_faulty_calls(s.disk, VFS_CALL_READ);
    assert_int_equal(plog_cached_aborted_in(plog, 0, 2 * SEGMENT_OFFSETS, &lack, &found, &count, NULL), 0);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_READ), reads);
    assert_int_equal(count, 2);
    assert_int_equal(found[1].first_offset, SEGMENT_OFFSETS);
    mem_free(found);
}

TEST_GROUP("indexes")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {TEST(many_readers_of_small_indexes_do_not_evict_each_other),
                                       TEST(the_least_recently_used_index_leaves_a_full_cache),
                                       TEST(an_idle_index_is_freed),
                                       TEST(a_failed_load_is_reported_by_one_read),
                                       TEST(a_transaction_index_is_read_once_and_rebuilt_if_it_is_missing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
