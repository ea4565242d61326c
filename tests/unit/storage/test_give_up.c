// SPDX-License-Identifier: Apache-2.0
// A given-up range becomes a gap: the records around it stay, and so do its bytes and its transactions'
// outcomes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/repair/log_endings.h"
#include "storage/repair/log_give_up.h"
#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

#define LAST_EPOCH 5 // of the fixture's log

static struct given_up_range batches(int first, int end)
{
    return (struct given_up_range){
        .from = (log_offset)first * RECORDS, .to = (log_offset)end * RECORDS, .epoch = LAST_EPOCH};
}

// As the repairer does: what is not given up comes from the source.
static int patch_once(struct replica *r, log_offset offset, const struct given_up_range *range)
{
    struct plog_patch *patch = NULL;
    int rc = plog_patch_begin(&r->owner, offset, r->store.now, &patch, NULL);
    if (rc)
        return rc;
    while (rc == 0 && plog_patch_next(patch) >= 0) {
        rc = plog_patch_give_up(patch, range, NULL);
        if (rc == ERR_NOTFOUND)
            rc = plog_patch_add(patch, fetch(r, plog_patch_next(patch), 1), NULL);
    }
    if (rc)
        plog_patch_abort(patch);
    return rc ? rc : plog_patch_commit(patch, NULL);
}

static int try_give_up(struct replica *r, const struct given_up_range *range)
{
    bool changed = false;
    struct plog_damage damage;
    int rc = plog_load(r->locks.log, NULL);
    if (rc == 0)
        rc = plog_mark_damaged(&r->owner, range, &changed, NULL);
    for (int left = 20; rc == 0 && plog_damage_list(r->locks.log, &damage, 1) > 0; left--) {
        assert_true(left > 0);
        rc = patch_once(r, damage.from, range);
    }
    return rc;
}

static bool is_gap(struct replica *r, const struct given_up_range *range)
{
    bool answer = false;
    assert_int_equal(plog_load(r->locks.log, NULL), 0);
    assert_int_equal(plog_is_gap(&r->owner, range, &answer, NULL), 0);
    return answer;
}

static void assert_only_the_range_is_gone(struct replica *r, const struct given_up_range *range)
{
    (void)check_all(r, UINT64_MAX);
    assert_false(plog_is_damaged(r->locks.log));
    assert_true(is_gap(r, range));
    assert_int_equal(plog_start_offset(r->locks.log), 0);
    assert_int_equal(plog_end_offset(r->locks.log), END);
    size_t len = 0;
    uint8_t *bytes = store_read_all(r->locks.log, 0, &len);
    log_offset records = 0;
    log_offset next = 0;
    for (struct batch_iter it = batch_iter_of(slice_of(bytes, len)); batch_iter_next(&it);) {
        if (batch_count(it.batch) > 0)
            assert_memory_equal(it.batch, fetch(r, batch_base_offset(it.batch), 1).data, it.size);
        records += batch_count(it.batch);
        next = batch_next_offset(it.batch);
    }
    assert_int_equal(records, (log_offset)END - (range->to - range->from));
    assert_int_equal(next, END); // so a reader gets there
    mem_free(bytes);
}

static struct slice kept_bytes(struct replica *r, log_offset offset)
{
    return vfs_faulty_peek(r->store.disk, segment_path(offset, ".damaged.cutoff"), true);
}

static void restart(struct replica *r, enum restart how)
{
    go_down(r, how);
    come_up(r, how);
}

static void a_range_becomes_a_gap_wherever_it_lies_and_whether_or_not_it_is_damaged(void **state)
{
    static const int places[][2] = {{0, 1}, {0, 8}, {3, 5}, {6, 19}, {15, 16}, {34, 36}, {39, 40}, {0, 40}};
    for (size_t i = 0; i < 2 * sizeof places / sizeof *places; i++) {
        for (enum restart how = RUNNING; how < RESTARTS; how++) {
            struct replica r;
            const int *place = places[i / 2];
            struct given_up_range range = batches(place[0], place[1]);
            replica_init(&r, NULL, true);
            for (int batch = place[0]; i % 2 && batch < place[1]; batch++)
                flip(&r, batch, BATCH_HEADER_BYTES, 3);
            (void)check_all(&r, UINT64_MAX);
            assert_false(is_gap(&r, &range));
            assert_int_equal(try_give_up(&r, &range), 0);
            restart(&r, how);
            assert_only_the_range_is_gone(&r, &range);
            assert_memory_equal(kept_bytes(&r, range.from).data, fetch(&r, range.from, 1).data,
                                BATCH_HEADER_BYTES);
            replica_fini(&r);
        }
    }
}

static void the_rest_of_a_wider_damaged_range_is_repaired(void **state)
{
    struct replica r;
    struct given_up_range range = batches(11, 12);
    replica_init(&r, NULL, true);
    for (int batch = 9; batch < 14; batch++)
        flip(&r, batch, BATCH_HEADER_BYTES, 3);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(try_give_up(&r, &range), 0);
    assert_only_the_range_is_gone(&r, &range);
    replica_fini(&r);
}

static void missing_segments_become_a_gap(void **state)
{
    struct replica r;
    struct given_up_range range = batches(PER_SEGMENT, 3 * PER_SEGMENT);
    replica_init(&r, NULL, true);
    go_down(&r, STOPPED);
    remove_segment(&r, range.from);
    remove_segment(&r, 2 * range.from);
    come_up(&r, STOPPED);
    assert_int_equal(try_give_up(&r, &range), 0);
    restart(&r, KILLED);
    assert_only_the_range_is_gone(&r, &range);
    replica_fini(&r);
}

static void records_of_a_later_leader_at_the_same_offsets_stay(void **state)
{
    struct replica r;
    struct given_up_range range = batches(12, 14);
    range.epoch = 2;
    replica_init(&r, NULL, true);
    assert_true(is_gap(&r, &range));
    assert_int_equal(try_give_up(&r, &range), 0);
    assert_whole(&r);
    replica_fini(&r);
}

// Returns whether the disk has failed.
static bool crash_at_call(uint64_t call, int batch, bool loses_power)
{
    struct replica r;
    struct given_up_range range = batches(batch, batch + 1);
    replica_init(&r, NULL, true);
    flip(&r, batch, BATCH_HEADER_BYTES, 3);
    (void)check_all(&r, UINT64_MAX);
    vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, call, ERR_IO, true, true);
    (void)try_give_up(&r, &range);
    bool failed = vfs_faulty_failed(r.store.disk) > 0;
    go_down(&r, KILLED);
    vfs_faulty_heal(r.store.disk);
    if (loses_power)
        vfs_faulty_crash(r.store.disk, call);
    come_up(&r, KILLED);
    assert_true(failed || is_gap(&r, &range));
    assert_int_equal(try_give_up(&r, &range), 0);
    assert_only_the_range_is_gone(&r, &range);
    assert_true(kept_bytes(&r, range.from).len == r.batch_bytes ||
                vfs_faulty_peek(r.store.disk, segment_path(range.from, ".damaged.cutoff.1"), true).len ==
                    r.batch_bytes);
    replica_fini(&r);
    return failed;
}

static void a_crash_at_any_step_leaves_the_damage_or_the_gap(void **state)
{
    static const int places[] = {0, 12, 15, 36, BATCHES - 1};
    for (size_t i = 0; i < 2 * sizeof places / sizeof *places; i++) {
        uint64_t call = 1;
        while (crash_at_call(call, places[i / 2], i % 2))
            call++;
        assert_true(call > 10);
    }
}

// ---- transactions -----------------------------------------------------------------------------------------
enum { ABORTS_INSIDE, COMMITS_INSIDE, COMMITS_BEHIND, STAYS_OPEN, LIES_INSIDE };

// One offset for each batch. The range is [8, 12).
static void init_transactions(struct replica *r, struct given_up_range *range)
{
    struct batch_spec specs[BATCHES] = {0};
    for (int producer = ABORTS_INSIDE; producer <= STAYS_OPEN; producer++)
        specs[producer] = (struct batch_spec){.producer = producer + 1, .transactional = true};
    specs[8] = (struct batch_spec){.producer = ABORTS_INSIDE + 1, .marker = true};
    specs[9] = (struct batch_spec){.producer = COMMITS_INSIDE + 1, .marker = true, .commit = true};
    specs[10] = (struct batch_spec){.producer = LIES_INSIDE + 1, .transactional = true};
    specs[11] = (struct batch_spec){.producer = LIES_INSIDE + 1, .marker = true};
    specs[20] = (struct batch_spec){.producer = COMMITS_BEHIND + 1, .marker = true, .commit = true};
    specs[21] = (struct batch_spec){.producer = COMMITS_INSIDE + 1, .sequence = 1, .transactional = true};
    specs[22] = (struct batch_spec){.producer = COMMITS_INSIDE + 1, .marker = true};
    replica_init(r, specs, true);
    *range = (struct given_up_range){.from = 8, .to = 12};
    uint64_t pos = 0;
    for (log_offset at = range->from; at < range->to; pos += fetch(r, at++, 1).len)
        assert_int_equal(
            vfs_faulty_corrupt(r->store.disk, segment_path(8, ".log"), pos + BATCH_HEADER_BYTES, 3), 0);
    (void)check_all(r, UINT64_MAX);
}

static void assert_endings(struct replica *r, const struct given_up_range *range,
                           const enum txn_ending *expected)
{
    static struct plog_ending endings[PLOG_ENDINGS_MAX];
    unsigned count = 0;
    assert_int_equal(plog_find_endings(&r->owner, range->from, range->to, endings, &count, NULL), 0);
    assert_int_equal(count, STAYS_OPEN + 1);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(endings[i].last_offset, endings[i].producer_id);
        assert_int_equal(endings[i].ending, expected[endings[i].producer_id]);
    }
}

static void transactions_keep_the_outcome_that_the_side_files_show(void **state)
{
    struct replica r;
    struct given_up_range range;
    init_transactions(&r, &range);
    assert_endings(&r, &range, (enum txn_ending[]){ENDING_ABORT, ENDING_COMMIT, ENDING_NONE, ENDING_NONE});
    range.markers[range.markers_count++] = (struct given_up_marker){.producer_id = ABORTS_INSIDE};
    range.markers[range.markers_count++] =
        (struct given_up_marker){.producer_id = COMMITS_INSIDE, .commit = true};
    assert_int_equal(try_give_up(&r, &range), 0);
    for (enum restart how = RUNNING; how < RESTARTS; how++) {
        struct plog_aborted *aborted = NULL;
        unsigned count = 0;
        restart(&r, how);
        assert_true(is_gap(&r, &range));
        assert_int_equal(plog_aborted_in(r.locks.log, 0, BATCHES, &aborted, &count, NULL), 0);
        assert_int_equal(count, 2);
        assert_int_equal(aborted[0].first_offset, ABORTS_INSIDE);
        assert_int_equal(aborted[1].first_offset, 21);
        assert_int_equal(plog_last_stable(r.locks.log, BATCHES), STAYS_OPEN);
        mem_free(aborted);
    }
    replica_fini(&r);
}

static void without_the_side_files_no_outcome_is_known(void **state)
{
    struct replica r;
    struct given_up_range range;
    init_transactions(&r, &range);
    go_down(&r, STOPPED);
    vfs_faulty_replace(r.store.disk, segment_path(8, ".txnindex"), SLICE_NULL);
    come_up(&r, STOPPED);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    assert_endings(&r, &range,
                   (enum txn_ending[]){ENDING_UNKNOWN, ENDING_UNKNOWN, ENDING_UNKNOWN, ENDING_UNKNOWN});
    replica_fini(&r);
}

TEST_GROUP("give_up")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_becomes_a_gap_wherever_it_lies_and_whether_or_not_it_is_damaged),
        cmocka_unit_test(the_rest_of_a_wider_damaged_range_is_repaired),
        cmocka_unit_test(missing_segments_become_a_gap),
        cmocka_unit_test(records_of_a_later_leader_at_the_same_offsets_stay),
        cmocka_unit_test(a_crash_at_any_step_leaves_the_damage_or_the_gap),
        cmocka_unit_test(transactions_keep_the_outcome_that_the_side_files_show),
        cmocka_unit_test(without_the_side_files_no_outcome_is_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
