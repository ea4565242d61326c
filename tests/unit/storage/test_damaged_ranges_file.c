// SPDX-License-Identifier: Apache-2.0
// A load that learns from the file `damaged-ranges` less than it needs to know about transactions.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

#define LIST "/data/t-0/damaged-ranges"

// A recovery skips the abort marker at offset 34, and then the replica stops.
static void init_with_skipped_marker(struct replica *r)
{
    init_with_abort(r, false);
    flip(r, 17, 65, 1);
    (void)check_all(r, UINT64_MAX);
    go_down(r, KILLED);
    come_up(r, KILLED);
    go_down(r, STOPPED);
}

// Without that snapshot, the load cannot tell which transactions are open at the range. A tiered replica must
// also find the snapshot damaged later, or it would replay the store's batches onto nothing.
static void a_damaged_snapshot_stays_and_leaves_all_earlier_transactions_undecided(void **state)
{
    struct replica r;
    init_with_skipped_marker(&r);
    vfs_faulty_replace(r.store.disk, LIST, slice_of("\0\0\0\0", 4));
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(32, ".snapshot"), 20, 1), 0);
    come_up(&r, STOPPED);
    assert_true(vfs_faulty_exists(r.store.disk, segment_path(32, ".snapshot")));
    assert_int_equal(aborted_in(&r, 0, 28), -1);
    patch_all(&r);
    assert_int_equal(aborted_in(&r, 0, 28), 0);
    assert_int_equal(aborted_in(&r, 28, 32), 1);
    assert_whole(&r);
    replica_fini(&r);
}

// A crash can leave such a line after the file was damaged. Then an operator puts the segment back.
static void a_skipped_range_without_an_undecided_offset_is_replayed_once_it_is_readable(void **state)
{
    struct replica r;
    init_with_skipped_marker(&r);
    vfs_faulty_replace(r.store.disk, LIST, SLICE_LIT("34 35 -1 1 1\n"));
    flip(&r, 17, 65, 1);
    come_up(&r, STOPPED);
    assert_int_equal(aborted_in(&r, 28, 32), 1);
    assert_whole(&r);
    replica_fini(&r);
}

TEST_GROUP("damaged_ranges_file")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_snapshot_stays_and_leaves_all_earlier_transactions_undecided),
        cmocka_unit_test(a_skipped_range_without_an_undecided_offset_is_replayed_once_it_is_readable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
