// SPDX-License-Identifier: Apache-2.0
// The remote prefix of a tiered log: epochs, restarts under failures, truncation, copies and Kafka's tier.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "storage/format/remote_prefix.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_future.h"
#include "storage/log/log_impl.h"
#include "storage/aside/log_cutoff.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/log/log_tiered.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define PRODUCER 41
#define REMOTE_END 100
#define OPEN_SINCE 90

static struct store s;
static struct mutex lock;

// Twelve batches of one record in segments of three; epoch N begins at offset 2N.
static struct partition_log *filled(uint64_t seed)
{
    store_init(&s, seed);
    s.config.segment_bytes = 400;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 12; i++)
        store_append_ok(&s, log, &(struct batch_spec){.base = i, .value_bytes = 50, .epoch = i / 2});
    assert_int_equal(plog_flush_all(log, NULL), 0);
    return log;
}

static void leave_to_store(struct partition_log *log, log_offset below)
{
    struct plog_pending_deletion pending;
    mutex_lock(&lock);
    assert_int_equal(plog_prefix_extend(log, 0, below, &lock, NULL), 0);
    mutex_unlock(&lock);
    assert_int_equal(plog_drop_below_start(log, &pending, NULL), 0);
    plog_pending_deletion_remove(&pending);
}

static struct partition_log *crash_and_open(struct partition_log *log, uint64_t seed)
{
    plog_drop(log);
    store_drop_dir(&s);
    vfs_faulty_heal(s.disk);
    vfs_faulty_crash(s.disk, seed);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_prefix_open(log, NULL), 0);
    return log;
}

static void finish(struct partition_log *log)
{
    plog_drop(log);
    store_drop_dir(&s);
    store_fini(&s);
}

// Behind two epochs and a transaction that is still open.
static int restart(struct partition_log *log)
{
    struct epoch_entry epochs[] = {{7, 20}, {9, 60}};
    struct producer_states *producers = producer_states_new();
    producer_states_append(producers, &(struct producer_batch){.producer_id = PRODUCER,
                                                               .base_offset = OPEN_SINCE,
                                                               .last_offset = OPEN_SINCE,
                                                               .transactional = true});
    uint8_t *snapshot;
    size_t len;
    producer_states_encode(producers, &snapshot, &len);
    struct plog_anchor anchor = {
        .log_start = 20, .offset = REMOTE_END, .epochs = {epochs, 2}, .producers = slice_of(snapshot, len)};
    int rc = plog_restart(log, &anchor, s.now, NULL);
    mem_free(snapshot);
    producer_states_free(producers);
    return rc;
}

static void check_anchored(struct partition_log *log)
{
    assert_true(plog_has_prefix(log));
    assert_true(plog_start_offset(log) == REMOTE_END && plog_end_offset(log) == REMOTE_END);
    assert_true(plog_prefix_start(log) == 20 && plog_last_epoch(log) == 9 && plog_epoch_of(log, 59) == 7);
    assert_int_equal(producer_states_first_open(plog_producers(log)), OPEN_SINCE);
}

static void the_epochs_of_remote_records_survive_a_crash(void **state)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct partition_log *log = filled(seed);
        leave_to_store(log, 3);
        leave_to_store(log, 9);
        log = crash_and_open(log, seed);
        for (log_offset offset = 0; offset < 12; offset++)
            assert_int_equal(plog_epoch_of(log, offset), offset / 2);
        for (leader_epoch epoch = 0, found; epoch < 6; epoch++) {
            log_offset end;
            assert_true(plog_end_of_epoch(log, epoch, &found, &end));
            assert_true(found == epoch && end == 2 * epoch + 2);
            assert_int_equal(plog_start_after_epoch(log, epoch - 1), 2 * epoch);
        }
        assert_false(plog_is_damaged(log));
        finish(log);
    }
}

// Afterwards the log is a beginning of the old one, or empty without a prefix, or complete.
static void a_restart_that_fails_at_any_call_can_be_recognized_and_repeated(void **state)
{
    int rc = ERR_IO;
    for (uint64_t call = 1; rc != 0; call++) {
        struct partition_log *log = filled(call);
        leave_to_store(log, 3);
        vfs_faulty_fail(s.disk, VFS_CALL_ANY, call, ERR_IO, true, true);
        rc = restart(log);
        log = crash_and_open(log, call);
        if (rc != 0 && (plog_end_offset(log) < REMOTE_END || !plog_has_prefix(log)))
            assert_int_equal(restart(log), 0);
        check_anchored(log);
        finish(log);
    }
}

static void a_truncation_at_the_local_start_keeps_the_producers_and_sets_records_aside(void **state)
{
    struct partition_log *log = filled(1);
    assert_int_equal(restart(log), 0);
    store_append_ok(
        &s, log,
        &(struct batch_spec){.base = REMOTE_END, .epoch = 10, .producer = PRODUCER + 1, .marker = true});
    assert_int_equal(producer_states_first_open(plog_producers(log)), -1);
    uint64_t size = plog_size(log);
    struct plog_cutoff cutoff = {.reason = ASIDE_UNCONFIRMED, .now = s.now, .offset = REMOTE_END};
    assert_int_equal(plog_cutoff_begin(log, &cutoff, NULL), 0);
    assert_int_equal(plog_cutoff_run(&cutoff, NULL), 0);
    assert_int_equal(plog_truncate_to_cutoff(log, &cutoff, NULL), 0);
    assert_int_equal(cutoff.saved_bytes, size);
    plog_cutoff_fini(&cutoff);
    check_anchored(log);

    assert_int_equal(plog_truncate_to(log, 50, NULL), 0);
    log = crash_and_open(log, 1);
    assert_true(!plog_has_prefix(log) && plog_last_epoch(log) == -1 && plog_prefix_start(log) == 20);
    finish(log);
}

static void a_copy_for_another_directory_begins_with_the_prefix_and_the_producers(void **state)
{
    struct partition_log *log = filled(1);
    assert_int_equal(restart(log), 0);
    store_append_ok(
        &s, log,
        &(struct batch_spec){.base = REMOTE_END, .epoch = 10, .producer = PRODUCER + 1, .marker = true});
    struct partition_log *future = plog_future_new(log, s.dir);
    assert_int_equal(plog_future_begin(future, s.now, NULL), 0);
    assert_int_equal(plog_restart_like(future, log, s.now, NULL, NULL), 0);
    check_anchored(future);
    plog_future_discard(future);
    finish(log);
}

static void count_cb(void *data, const char *name)
{
    ++*(int *)data;
}

// Until the next flush, the epoch file begins below the first segment, as it does under Kafka's tier.
static void krafts_own_tier_is_not_taken_for_kafkas(void **state)
{
    struct partition_log *log = filled(1);
    char dir[200], path[240];
    int held = 0;
    leave_to_store(log, 6);
    plog_path(log, dir, sizeof dir);
    assert_int_equal(log_tiered_list(vfs_faulty_fs(s.disk), log_dir_path(s.dir), count_cb, &held), 0);
    assert_int_equal(held, 0);
    (void)snprintf(path, sizeof path, "%s/" REMOTE_PREFIX_NAME, dir);
    assert_int_equal(vfs_faulty_corrupt(s.disk, path, 35, 1), 0);
    assert_int_equal(plog_prefix_open(log, NULL), ERR_CORRUPT);
    assert_int_equal(log_tiered_list(vfs_faulty_fs(s.disk), log_dir_path(s.dir), count_cb, &held), 0);
    assert_int_equal(held, 1);
    finish(log);
}

// The cut falls into the batch that holds the local start, so the log must be emptied after its later
// segments have gone. That begins with a write of the prefix.
static struct partition_log *half_cut(void)
{
    struct partition_log *log = filled(1);
    store_append_ok(&s, log, &(struct batch_spec){.base = 12, .count = 5, .epoch = 6});
    assert_int_equal(plog_roll(log, s.now, NULL), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 17, .epoch = 6});
    assert_int_equal(plog_flush_all(log, NULL), 0);
    leave_to_store(log, 14);
    vfs_faulty_fail_path(s.disk, REMOTE_PREFIX_NAME);
    vfs_faulty_fail(s.disk, VFS_CALL_CREATE, 1, ERR_BUSY, true, false);
    assert_int_not_equal(plog_truncate_to(log, 15, NULL), 0);
    return log;
}

static void a_truncation_that_cannot_be_completed_takes_the_directory_offline(void **state)
{
    struct partition_log *log = half_cut();
    assert_true(log_dir_is_offline(s.dir));
    finish(log);
}

// The thread that saw the first failure still waits for the disk, so the directory is not offline yet.
static void a_half_cut_log_in_a_failing_directory_is_not_held_to_the_invariant(void **state)
{
    struct partition_log *log = half_cut();
    atomic_store(&s.dir->is_offline, false);
    assert_true(plog__load(&log->recovery) > plog_end_offset(log));
    plog__check_invariant(log);
    atomic_store(&s.dir->is_offline, true);
    finish(log);
}

TEST_GROUP("prefix")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_epochs_of_remote_records_survive_a_crash),
        cmocka_unit_test(a_restart_that_fails_at_any_call_can_be_recognized_and_repeated),
        cmocka_unit_test(a_truncation_at_the_local_start_keeps_the_producers_and_sets_records_aside),
        cmocka_unit_test(a_copy_for_another_directory_begins_with_the_prefix_and_the_producers),
        cmocka_unit_test(krafts_own_tier_is_not_taken_for_kafkas),
        cmocka_unit_test(a_truncation_that_cannot_be_completed_takes_the_directory_offline),
        cmocka_unit_test(a_half_cut_log_in_a_failing_directory_is_not_held_to_the_invariant),
    };
    mutex_init(&lock, LOCK_PARTITION);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
