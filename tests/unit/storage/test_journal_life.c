// SPDX-License-Identifier: Apache-2.0
// A journal beside its disk: its size, its pace, its replacement, and the events that need no flush.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "storage/journal/journal_pace.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/log_journal.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define JOURNAL "/data/" JOURNAL_NAME
#define MIB (1ULL << 20)
#define DEFAULT_BYTES (128 * MIB)
#define SECOND_US 1000000

static struct store s;
static struct partition_log *t;

static int begin(void **unused)
{
    store_init(&s, 1);
    log_dir_loaded(s.dir);
    t = store_create(&s, "t");
    return log_journal_create(s.dir, JOURNAL_BYTES_MIN, 42, NULL);
}

static void drop(void)
{
    plog_drop(t);
    store_drop_dir(&s);
}

static int end(void **unused)
{
    drop();
    store_fini(&s);
    return 0;
}

static enum journal_step sync_through_journal(void)
{
    enum journal_step step = log_journal_add(t, JOURNAL_SYNC_BYTES_MAX);
    if (step == JOURNAL_ADDED && log_journal_write(s.dir, NULL) != 0)
        return JOURNAL_BYPASS;
    log_journal_settle(t);
    return step;
}

static void append_synced(int batches)
{
    store_fill(&s, t, batches, 1);
    assert_int_equal(sync_through_journal(), JOURNAL_ADDED);
    assert_int_equal(plog_durable_offset(t), plog_end_offset(t));
}

// `seed`: 0 keeps nothing that was not synced.
static void cut_power_and_expect(uint64_t seed, log_offset log_end)
{
    struct journal_replayed replayed;
    drop();
    vfs_faulty_heal(s.disk);
    if (seed == 0)
        vfs_faulty_crash_hard(s.disk);
    else
        vfs_faulty_crash(s.disk, seed);
    store_open_dir(&s);
    t = store_reopen(&s, "t", false, NULL);
    assert_int_equal(journal_replay(s.dir, &replayed, NULL), 0);
    log_dir_loaded(s.dir);
    assert_string_equal(replayed.damage.text, "");
    assert_int_equal(replayed.aside_logs, 0);
    assert_int_equal(plog_end_offset(t), log_end);
    assert_int_equal(store_verify(t), log_end);
}

// ---- the size ---------------------------------------------------------------------------------------------
static void it_is_small_on_a_small_or_crowded_volume(void **unused)
{
    vfs_faulty_set_size(s.disk, 100000 * MIB, 0);
    assert_int_equal(log_journal_suitable_bytes(s.dir, DEFAULT_BYTES), DEFAULT_BYTES);
    vfs_faulty_set_size(s.disk, 400 * MIB, 0);
    assert_in_range(log_journal_suitable_bytes(s.dir, DEFAULT_BYTES), 12 * MIB, 13 * MIB);
    vfs_faulty_set_size(s.disk, 100000 * MIB, 99960 * MIB);
    assert_in_range(log_journal_suitable_bytes(s.dir, DEFAULT_BYTES), 9 * MIB, 10 * MIB);
    vfs_faulty_set_size(s.disk, 100000 * MIB, 99998 * MIB);
    assert_int_equal(log_journal_suitable_bytes(s.dir, DEFAULT_BYTES), 0);
}

static void it_no_longer_suits_when_room_runs_out_or_a_much_larger_one_fits(void **unused)
{
    vfs_faulty_set_size(s.disk, 400 * MIB, 0);
    assert_true(log_journal_suits(s.dir, 2ULL * JOURNAL_BYTES_MIN));
    assert_false(log_journal_may_be_in_the_way(s.dir));
    assert_false(log_journal_suits(s.dir, DEFAULT_BYTES));
    vfs_faulty_set_size(s.disk, 400 * MIB, 400 * MIB - JOURNAL_BYTES_MIN * 3 / 2);
    assert_false(log_journal_suits(s.dir, JOURNAL_BYTES_MIN));
    assert_true(log_journal_may_be_in_the_way(s.dir));
}

// ---- its replacement --------------------------------------------------------------------------------------
static void it_stays_while_a_log_relies_on_it(void **unused)
{
    append_synced(3);
    log_journal_drain(s.dir);
    store_fill(&s, t, 1, 1);
    assert_int_equal(sync_through_journal(), JOURNAL_BYPASS);
    assert_int_equal(log_journal_review(s.dir, NULL), 0);
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    assert_int_equal(log_journal_state(s.dir), JOURNAL_DRAINING);
    cut_power_and_expect(0, 3);
}

static void it_is_drained_on_a_disk_without_room_for_a_flush(void **unused)
{
    append_synced(3);
    vfs_faulty_set_capacity(s.disk, 1);
    log_journal_drain(s.dir);
    assert_int_equal(plog_flush_all(t, NULL), ERR_NOSPACE);
    assert_int_equal(log_journal_review(s.dir, NULL), 0);
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    assert_false(vfs_faulty_exists(s.disk, JOURNAL));
    vfs_faulty_set_capacity(s.disk, 0);
    cut_power_and_expect(0, 3);
}

// Neither may depend on a sync of the file system, which some kernels and file systems cannot offer.
static void a_full_disk_holds_up_neither_a_truncation_nor_the_durable_offset(void **unused)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        assert_int_equal(begin(NULL), 0);
        append_synced(3);
        uint64_t syncs = vfs_faulty_calls(s.disk, VFS_CALL_SYNC_FS);
        vfs_faulty_set_capacity(s.disk, 1);
        assert_int_equal(plog_truncate_to(t, 2, NULL), 0);
        assert_int_equal(plog_flush_all(t, NULL), ERR_NOSPACE);
        assert_int_equal(plog_recovery_point(t), 0);
        assert_int_equal(plog_durable_offset(t), 2);
        assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_SYNC_FS), syncs);
        vfs_faulty_set_capacity(s.disk, 0);
        cut_power_and_expect(seed, 2);
        (void)end(NULL);
    }
}

static void it_continues_a_log_whose_flush_had_no_room(void **unused)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        assert_int_equal(begin(NULL), 0);
        append_synced(1);
        for (uint64_t rolls = 0; rolls < seed; rolls++) { // soon more files than one flush takes
            store_fill(&s, t, 1, 1);
            assert_int_equal(plog_roll(t, s.now, NULL), 0);
        }
        store_fill(&s, t, 2, 1);
        vfs_faulty_set_capacity(s.disk, 1);
        assert_int_equal(plog_flush_all(t, NULL), ERR_NOSPACE);
        assert_false(log_journal_is_needed_by(t));
        assert_int_equal(plog_durable_offset(t), plog_end_offset(t));
        vfs_faulty_set_capacity(s.disk, 0);
        append_synced(2);
        cut_power_and_expect(seed, 5 + (log_offset)seed);
        (void)end(NULL);
    }
}

static void drain(void)
{
    log_journal_drain(s.dir);
    assert_int_equal(plog_flush_all(t, NULL), 0);
    assert_int_equal(log_journal_review(s.dir, NULL), 0);
    assert_int_equal(log_journal_state(s.dir), JOURNAL_DRAINED);
}

static void one_of_another_size_takes_its_place(void **unused)
{
    append_synced(3);
    drain();
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    assert_false(vfs_faulty_exists(s.disk, JOURNAL));
    assert_int_equal(log_journal_create(s.dir, 3ULL * JOURNAL_BYTES_MIN, 44, NULL), 0);
    append_synced(2);
    assert_int_equal(plog_recovery_point(t), 3);
    cut_power_and_expect(0, 5);
}

// A log that still had entries would write its invalidation into the closed ring.
static void a_log_is_truncated_after_it_is_gone(void **unused)
{
    append_synced(3);
    drain();
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    assert_int_equal(plog_truncate_to(t, 2, NULL), 0);
    assert_int_equal(plog_flush_all(t, NULL), 0);
    cut_power_and_expect(0, 2);
}

// The truncation writes no invalidation, so the journal must have ceased to hold the batches before.
static void a_crash_during_its_replacement_is_no_damage_and_undoes_no_truncation(void **unused)
{
    for (uint64_t n = 1, reached = 1; reached; n++) {
        for (uint64_t seed = 0; seed < 4; seed++) {
            assert_int_equal(begin(NULL), 0);
            append_synced(3);
            drain();
            assert_int_equal(plog_truncate_to(t, 2, NULL), 0);
            assert_int_equal(plog_flush_all(t, NULL), 0);
            vfs_faulty_fail(s.disk, VFS_CALL_ANY, n, ERR_NOSPACE, true, seed % 2);
            if (log_journal_remove(s.dir, NULL) == 0)
                (void)log_journal_create(s.dir, 2ULL * JOURNAL_BYTES_MIN, 44, NULL);
            reached = vfs_faulty_failed(s.disk);
            cut_power_and_expect(seed * n, 2);
            (void)end(NULL);
        }
    }
}

// ---- no flush, and few writes -----------------------------------------------------------------------------
static void its_creation_writes_only_the_header(void **unused)
{
    drain();
    assert_int_equal(log_journal_remove(s.dir, NULL), 0);
    uint64_t writes = vfs_faulty_calls(s.disk, VFS_CALL_WRITE);
    assert_int_equal(log_journal_create(s.dir, 32 * MIB, 44, NULL), 0);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_WRITE), writes + 2); // and the sync checkpoint
}

static void batches_on_both_sides_of_a_roll_take_one_sync(void **unused)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        assert_int_equal(begin(NULL), 0);
        append_synced(2);
        for (int rolls = 0; rolls < 2; rolls++) {
            store_fill(&s, t, 2, 1);
            assert_int_equal(plog_roll(t, s.now, NULL), 0);
        }
        uint64_t syncs = vfs_faulty_calls(s.disk, VFS_CALL_SYNC);
        append_synced((int)(seed % 2));
        assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_SYNC), syncs + 1);
        cut_power_and_expect(seed, 6 + (log_offset)(seed % 2));
        (void)end(NULL);
    }
}

// ---- the pace ---------------------------------------------------------------------------------------------
// How many syncs of this duration a busy journal makes in its tenth second. Every `stall_every`th one stalls.
static unsigned syncs_in_a_second(mono_us sync_us, unsigned stall_every)
{
    struct journal_pace pace = {0};
    unsigned count = 0;
    for (mono_us now = SECOND_US, i = 1; now < 11ULL * SECOND_US; i++) {
        mono_us began = now + journal_pace_pause_us(&pace, now);
        now = began + (stall_every && i % stall_every == 0 ? 30000 : sync_us);
        journal_pace_synced(&pace, began, now);
        count += began >= 10ULL * SECOND_US;
    }
    return count;
}

static void it_pauses_on_a_cloud_volume_but_not_on_a_slow_disk(void **unused)
{
    assert_in_range(syncs_in_a_second(1000, 0), 499, 501);
    assert_in_range(syncs_in_a_second(4000, 0), 249, 251);
    assert_in_range(syncs_in_a_second(50, 0), 6000, 7000);
    assert_in_range(syncs_in_a_second(50, 200), 400, 750);
}

static void a_quick_disk_syncs_a_larger_write_in_its_own_log(void **unused)
{
    struct journal_pace quick = {0}, slow = {0};
    for (mono_us i = 0; i < 100; i++) {
        journal_pace_synced(&quick, 0, i == 0 ? 100 : 5000); // the others had to queue
        journal_pace_synced(&slow, 0, 4000);
    }
    assert_int_equal(journal_pace_log_bytes_max(&quick), 32 << 10);
    assert_true(journal_pace_log_bytes_max(&slow) >= JOURNAL_SYNC_BYTES_MAX);
    store_fill(&s, t, 1, 1);
    assert_int_equal(log_journal_add(t, plog_size(t) - 1), JOURNAL_BYPASS);
    assert_int_equal(log_journal_add(t, plog_size(t)), JOURNAL_ADDED);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_GROUP("journal_life")
{
    const struct CMUnitTest tests[] = {
        TEST(it_is_small_on_a_small_or_crowded_volume),
        TEST(it_no_longer_suits_when_room_runs_out_or_a_much_larger_one_fits),
        TEST(it_stays_while_a_log_relies_on_it),
        TEST(it_is_drained_on_a_disk_without_room_for_a_flush),
        cmocka_unit_test(a_full_disk_holds_up_neither_a_truncation_nor_the_durable_offset),
        cmocka_unit_test(it_continues_a_log_whose_flush_had_no_room),
        TEST(one_of_another_size_takes_its_place),
        TEST(a_log_is_truncated_after_it_is_gone),
        cmocka_unit_test(a_crash_during_its_replacement_is_no_damage_and_undoes_no_truncation),
        TEST(a_quick_disk_syncs_a_larger_write_in_its_own_log),
        TEST(its_creation_writes_only_the_header),
        cmocka_unit_test(batches_on_both_sides_of_a_roll_take_one_sync),
        cmocka_unit_test(it_pauses_on_a_cloud_volume_but_not_on_a_slow_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
