// SPDX-License-Identifier: Apache-2.0
// Facts of stops at bad moments: what a start after them must still find. Each guards what the log model
// found. Long, as all of it is one table of facts over one fixture.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

static void stop(struct store *s, struct partition_log *log)
{
    plog_drop(log);
    store_drop_dir(s);
    vfs_faulty_heal(s->disk);
}

// A log that cannot be closed on a full disk keeps its entries of the checkpoints: deleted records stay
// deleted.
static void a_close_that_fails_does_not_take_the_log_start_back(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 10, 2);
    plog_set_high_watermark(log, 15);
    assert_int_equal(plog_advance_start(log, 7, &msg), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, false);
    log_dir_loaded(s.dir);
    assert_int_equal(plog_close(log, &msg), ERR_NOSPACE);
    assert_int_equal(log_dir_close(s.dir, 1, &msg), 0);
    file_cache_free(s.files);
    vfs_faulty_heal(s.disk);
    store_open_dir(&s);
    assert_false(log_dir_was_clean(s.dir));
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_start_offset(log), 7);
    assert_int_equal(plog_high_watermark(log), 15);
    assert_int_equal(plog_end_offset(log), 20);
    plog_drop(log);
    store_fini(&s);
}

// A start died between the removal of the clean mark and its sync; the next one must not rely on it.
static void a_clean_mark_that_was_removed_never_comes_back(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    store_close_dir(&s);
    vfs_faulty_fail(s.disk, VFS_CALL_SYNC_DIR, 1, ERR_IO, true, false);
    assert_int_equal(store_try_open_dir(&s, &msg), ERR_IO);
    vfs_faulty_heal(s.disk);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    assert_false(log_dir_was_clean(s.dir));
    store_drop_dir(&s);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    assert_false(log_dir_was_clean(s.dir));
    store_fini(&s);
}

// As in Kafka.
static void a_marker_can_have_the_largest_time(void **state)
{
    struct store s;
    struct plog_timestamp found;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.index_interval_bytes = 100;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .time = 5000});
    store_append_ok(&s, log, &(struct batch_spec){.base = 1, .time = 4000, .value_bytes = 300});
    store_append_ok(&s, log, &(struct batch_spec){.base = 2, .time = 8000, .producer = 8, .marker = true});
    store_append_ok(&s, log, &(struct batch_spec){.base = 3, .time = 9000, .producer = 8, .marker = true});
    assert_int_equal(plog_find_max_timestamp(log, 4, &found, &msg), 0);
    assert_int_equal(found.offset, 3);
    assert_int_equal(found.timestamp, 9000);
    plog_drop(log);
    store_fini(&s);
}

// A roll that finds no space has begun to write the indexes of the old segment over.
static void a_roll_that_failed_leaves_no_half_index_behind_a_clean_stop(void **state)
{
    for (uint64_t n = 1; n <= 3; n++) {
        struct store s;
        struct plog_timestamp found;
        struct errmsg msg;
        store_init(&s, 1);
        s.config.index_interval_bytes = 200;
        struct partition_log *log = store_create(&s, "t");
        store_append_ok(&s, log, &(struct batch_spec){.base = 0, .time = 9000});
        for (int i = 1; i < 20; i++)
            store_append_ok(&s, log, &(struct batch_spec){.base = i, .time = 1000 + i});
        assert_int_equal(plog_close(log, &msg), 0);
        store_close_dir(&s);
        store_open_dir(&s);
        log = store_reopen(&s, "t", true, NULL);
        assert_int_equal(plog_load(log, &msg), 0);
        vfs_faulty_fail(s.disk, VFS_CALL_WRITE, n, ERR_NOSPACE, false, false);
        assert_int_equal(plog_roll(log, s.now, &msg), n <= 2 ? ERR_NOSPACE : 0); // the two indexes
        vfs_faulty_heal(s.disk);
        assert_int_equal(plog_close(log, &msg), 0);
        store_close_dir(&s);
        store_open_dir(&s);
        log = store_reopen(&s, "t", true, NULL);
        assert_int_equal(plog_find_timestamp(log, 5000, 20, &found, &msg), 0);
        assert_int_equal(found.offset, 0);
        plog_drop(log);
        store_fini(&s);
    }
}

// Recovery sets aside the producer snapshots of what it reads and must make them anew: else the next one,
// with the first segment gone, lets a zombie in.
static void a_second_recovery_still_fences_an_old_producer_epoch(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct producer_duplicate dup;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8, .producer_epoch = 3});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    for (int i = 0; i < 2; i++) {
        stop(&s, log);
        vfs_faulty_kill(s.disk);
        store_open_dir(&s);
        log = store_reopen(&s, "t", false, NULL);
        assert_int_equal(plog_advance_start(log, 6, &msg), 0);
        assert_int_equal(plog_flush_all(log, &msg), 0); // what was set aside goes now
        assert_int_equal(plog_retain(log, s.now, 10, &pending, &msg), 0);
        plog_pending_deletion_remove(&pending);
    }
    struct producer_batch zombie = {
        .producer_id = 7, .producer_epoch = 2, .last_sequence = 1, .base_offset = 10, .last_offset = 11};
    assert_int_equal(plog_check_producer(log, &zombie, &dup), PRODUCER_FENCED);
    plog_drop(log);
    store_fini(&s);
}

// A follower of a trimmed log empties its new one: the name of the log itself may not be on the disk yet.
static void an_emptied_log_that_is_new_begins_where_it_was_told_to(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0});
    assert_int_equal(plog_truncate_fully(log, 90, &msg), 0);
    stop(&s, log);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0"));
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_start_offset(log), 90);
    assert_int_equal(plog_end_offset(log), 90);
    plog_drop(log);
    store_fini(&s);
}

// A follower that starts at the leader's log start is in sync without a record, and may lead after a restart.
static void a_log_without_files_keeps_its_new_start(void **state)
{
    struct store s;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    assert_int_equal(plog_truncate_fully(log, 90, NULL), 0);
    stop(&s, log);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_start_offset(log), 90);
    assert_int_equal(plog_end_offset(log), 90);
    plog_drop(log);
    store_fini(&s);
}

// A rename that fails behind that of the .log: the segment is out, and later flushes must not look for it.
static void retention_that_fails_half_way_leaves_a_log_that_can_be_flushed(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 80, 2); // more segments than descriptors are kept
    assert_int_equal(plog_advance_start(log, 30, &msg), 0);
    vfs_faulty_fail(s.disk, VFS_CALL_RENAME, 2, ERR_NOSPACE, false, false);
    assert_int_equal(plog_retain(log, s.now, 160, &pending, &msg), ERR_NOSPACE);
    plog_pending_deletion_fini(&pending);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(plog_retain(log, s.now, 160, &pending, &msg), 0);
    plog_pending_deletion_remove(&pending);
    assert_true(store_verify(log) > 0);
    plog_drop(log);
    store_fini(&s);
}

// An index has no checksum: an entry that claims an earlier offset than its batch has must not hide batches.
static void an_index_entry_with_a_wrong_offset_hides_nothing(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.index_interval_bytes = 300;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 60, 1);
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    assert_int_equal(plog_close(log, &msg), 0);
    store_close_dir(&s);
    struct slice index = vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000000.index", false);
    assert_true(index.len >= 80);
    uint8_t is = index.data[9 * 8 + 3], least = (uint8_t)(index.data[8 * 8 + 3] + 1);
    assert_true(is > least);
    assert_int_equal(
        vfs_faulty_corrupt(s.disk, "/data/t-0/00000000000000000000.index", 9 * 8 + 3, (uint8_t)(is ^ least)),
        0);
    store_open_dir(&s);
    log = store_reopen(&s, "t", true, NULL);
    struct plog_read_args args = {.offset = least, .bound = 60, .max_bytes = 10, .min_one = true};
    struct plog_range r;
    uint8_t bytes[500];
    assert_int_equal(plog_read(log, &args, &r, &msg), 0);
    assert_true(r.len <= sizeof(bytes));
    assert_int_equal(plog_range_copy(&r, bytes), 0);
    assert_int_equal(batch_base_offset(bytes), least);
    plog_range_release(&r);
    plog_drop(log);
    store_fini(&s);
}

// The last batch rots while the node is down: with the manifest nothing is read at the start, and the first
// use says so; it neither cuts the log nor believes the header.
static void a_log_that_rotted_after_its_clean_stop_is_never_silently_another_one(void **state)
{
    struct store s;
    struct plog_range r;
    struct errmsg msg;
    for (int field = 0; field < 2; field++) {
        store_init(&s, 1);
        struct partition_log *log = store_create(&s, "t");
        store_fill(&s, log, 10, 2);
        assert_int_equal(plog_close(log, &msg), 0);
        store_close_dir(&s);
        struct slice bytes = vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000000.log", false);
        uint64_t last = 0;
        struct batch_iter it = batch_iter_of(bytes);
        while (batch_iter_next(&it))
            last = (uint64_t)(it.batch - bytes.data);
        uint64_t at = field ? last + 11 : last + 24; // its length, its last offset delta
        assert_int_equal(vfs_faulty_corrupt(s.disk, "/data/t-0/00000000000000000000.log", at, 8), 0);
        store_open_dir(&s);
        log = store_reopen(&s, "t", true, NULL);
        assert_int_equal(plog_end_offset(log), 20);
        struct plog_read_args args = {.offset = 0, .bound = 20, .max_bytes = 9000, .min_one = true};
        assert_int_equal(plog_read(log, &args, &r, &msg), 0);
        assert_int_equal(r.next_offset, 18);
        plog_range_release(&r);
        args.offset = 18;
        assert_int_equal(plog_read(log, &args, &r, &msg), ERR_CORRUPT);
        assert_int_equal(plog_end_offset(log), 20);
        plog_drop(log);
        store_fini(&s);
    }
}

// An append that rolls while a flush runs may flush itself; the outer flush must not take the new name for
// synced.
static void a_flush_within_a_flush_leaves_the_new_segment_to_the_next(void **state)
{
    struct store s;
    struct plog_flush f;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.segment_bytes = 1000;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 2, 2);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_fill(&s, log, 2, 2);
    assert_true(plog_flush_begin(log, &f));
    assert_int_equal(plog_flush_run(&f, &msg), 0);
    plog__note_cut(log, plog__active(log)); // as a truncation leaves it: the roll flushes
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_fill(&s, log, 2, 2);
    assert_int_equal(plog_flush_end(&f, &msg), 0);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    stop(&s, log);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_end_offset(log), 12);
    plog_drop(log);
    store_fini(&s);
}

// The first roll after a start that was not clean happens where clients wait: it syncs the segment that it
// closes, not the whole log.
static void a_roll_after_a_killed_process_syncs_one_file(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 20, 2);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_true(log->loaded->count > 3);
    vfs_faulty_fail(s.disk, VFS_CALL_SYNC, 2, ERR_IO, true, false);
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    vfs_faulty_heal(s.disk);
    plog_drop(log);
    store_fini(&s);
}

// A segment that a failed roll leaves behind would be the first one after those before it went, and the log
// would start there.
static void a_roll_that_cannot_be_taken_back_takes_the_directory_offline(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 2, 2);
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
    assert_int_equal(plog_roll(log, s.now, &msg), ERR_NOSPACE);
    assert_false(log_dir_is_offline(s.dir));
    vfs_faulty_fail(s.disk, VFS_CALL_UNLINK, 1, ERR_IO, true, false);
    assert_int_equal(plog_roll(log, s.now, &msg), ERR_IO);
    assert_true(log_dir_is_offline(s.dir));
    vfs_faulty_heal(s.disk);
    plog_drop(log);
    store_fini(&s);
}

// Where space is only given when the page cache is written (NFS, thin volumes), it is the sync that finds the
// disk full. What it has lost the next one does not bring back, though it succeeds.
static void a_flush_that_finds_no_space_is_no_refusal(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 20, 1);
    vfs_faulty_fail(s.disk, VFS_CALL_SYNC, 1, ERR_NOSPACE, false, false);
    assert_int_equal(plog_flush_all(log, &msg), ERR_IO);
    assert_true(log_dir_is_offline(s.dir));
    assert_int_equal(plog_flush_all(log, &msg), ERR_OFFLINE);
    assert_int_equal(plog_recovery_point(log), 0);
    plog_drop(log);
    store_fini(&s);
}

// What a failed append has left is cut off while a flush is under way, whose syncs know nothing of the cut:
// the next roll makes it durable, or a crash brings it back in front of the new segment.
static void a_flush_does_not_count_a_cut_that_came_after_its_syncs(void **state)
{
    for (uint64_t seed = 1; seed < 40; seed++) {
        struct store s;
        struct errmsg msg;
        store_init(&s, seed);
        s.config.segment_bytes = 1000;
        struct partition_log *log = store_create(&s, "t");
        store_fill(&s, log, 5, 1);
        struct plog_flush f;
        assert_true(plog_flush_begin(log, &f));
        assert_int_equal(plog_flush_run(&f, &msg), 0);
        struct slice run[3];
        for (int i = 0; i < 3; i++)
            run[i] = batch_make(&(struct batch_spec){.base = 5 + i, .fill = 1});
        struct plog_append_result r;
        vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, true);
        assert_int_equal(plog_append(log, run, 3, 0, s.now, &r, &msg), ERR_NOSPACE);
        assert_int_equal(plog_flush_end(&f, &msg), 0);
        store_append_ok(&s, log, &(struct batch_spec){.base = 5, .value_bytes = 700}); // in the next segment
        assert_int_equal(plog_segments(log), 2);
        assert_int_equal(plog_flush_all(log, &msg), 0);
        assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
        for (int i = 0; i < 3; i++)
            batch_free(run[i]);
        stop(&s, log);
        vfs_faulty_crash(s.disk, seed);
        store_open_dir(&s);
        log = store_reopen(&s, "t", false, NULL);
        assert_int_equal(plog_end_offset(log), 6);
        assert_int_equal(store_verify(log), 6);
        plog_drop(log);
        store_fini(&s);
    }
}

// Without a descriptor a truncation stops halfway, as on a full disk: appends must not go on behind the old
// end.
static void a_truncation_without_a_descriptor_is_not_forgotten(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 20, 2);
    vfs_faulty_fail_path(s.disk, ".index");
    vfs_faulty_fail(s.disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    assert_int_not_equal(plog_truncate_to(log, 11, &msg), 0);
    vfs_faulty_heal(s.disk);
    if (store_append(&s, log, &(struct batch_spec){.base = plog_end_offset(log)}, &msg) == 0)
        (void)store_verify(log);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_in_range(plog_end_offset(log), 10, 16);
    (void)store_verify(log);
    plog_drop(log);
    store_fini(&s);
}

// A process dies within a truncation, the next one goes on, then the machine stops: what was removed stays
// away.
static void an_unfinished_truncation_leaves_no_segments_behind_a_gap(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 20, 2);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
    vfs_faulty_fail(s.disk, VFS_CALL_SYNC_DIR, 1, ERR_NOSPACE, true, false);
    assert_int_equal(plog_truncate_to(log, 11, &msg), ERR_IO);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_truncate_to(log, 8, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 8, .epoch = 5});
    stop(&s, log);
    vfs_faulty_crash_hard(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_true(plog_end_offset(log) <= 16);
    (void)store_verify(log);
    plog_drop(log);
    store_fini(&s);
}

// Nothing is above the log start: an append that fails in its second segment must not forget the producers.
static void an_append_that_fails_behind_a_roll_keeps_the_producers(void **state)
{
    struct store s;
    struct producer_duplicate dup;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.segment_bytes = 600;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 2, .producer = 8});
    assert_int_equal(plog_advance_start(log, 2, &msg), 0);
    struct slice run[2] = {batch_make(&(struct batch_spec){.base = 2, .value_bytes = 200}),
                           batch_make(&(struct batch_spec){.base = 3, .value_bytes = 400})};
    struct plog_append_result r;
    vfs_faulty_fail(s.disk, VFS_CALL_CREATE, 2, ERR_NOSPACE, false, false); // the segment, after `checksums`
    assert_int_equal(plog_append(log, run, 2, 0, s.now, &r, &msg), ERR_NOSPACE);
    batch_free(run[0]);
    batch_free(run[1]);
    struct producer_batch again = {
        .producer_id = 7, .last_sequence = 1, .base_offset = 2, .last_offset = 3, .base_sequence = 0};
    assert_int_equal(plog_check_producer(log, &again, &dup), PRODUCER_DUPLICATE);
    plog_drop(log);
    store_fini(&s);
}

// The manifest knows the checkpoint files by their checksums.
static void checkpoints_that_changed_since_a_clean_stop_are_told_of(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 10, 2);
    assert_int_equal(plog_close(log, &msg), 0);
    store_close_dir(&s);
    assert_int_equal(vfs_faulty_corrupt(s.disk, "/data/recovery-point-offset-checkpoint", 4, 0x20), 0);
    store_open_dir(&s);
    assert_non_null(strstr(log_dir_warning(s.dir), "differ from those of its clean shutdown"));
    store_fini(&s);
}

// EIO at the removal of a producer snapshot: left behind, it would be taken for the state of later batches.
static void a_snapshot_that_cannot_be_removed_is_an_error(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5});
    vfs_faulty_fail_path(s.disk, ".snapshot");
    vfs_faulty_fail(s.disk, VFS_CALL_UNLINK, 1, ERR_IO, true, false);
    assert_int_equal(plog_truncate_to(log, 3, &msg), ERR_IO);
    assert_true(log_dir_is_offline(s.dir));
    vfs_faulty_fail_path(s.disk, NULL);
    stop(&s, log);
    store_fini(&s);
}

// What an append has written and cut off again is part of what a clean stop makes durable.
static void a_clean_stop_syncs_what_a_failed_append_has_cut_off(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 4, 2);
    assert_int_equal(plog_close(log, &msg), 0);
    store_close_dir(&s);
    store_open_dir(&s);
    log = store_reopen(&s, "t", true, NULL);
    assert_int_equal(plog_load(log, &msg), 0);
    uint64_t syncs = vfs_faulty_calls(s.disk, VFS_CALL_SYNC_FS);
    vfs_faulty_fail(s.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, true);
    assert_int_equal(store_append(&s, log, &(struct batch_spec){.base = 8}, &msg), ERR_NOSPACE);
    assert_int_equal(plog_close(log, &msg), 0);
    store_close_dir(&s);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_SYNC_FS), syncs + 1);
    store_open_dir(&s);
    store_fini(&s);
}

// The producer of an ended transaction is forgotten for its age, then the marker is truncated.
static void a_truncated_marker_does_not_hold_back_what_is_stable(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log,
                    &(struct batch_spec){.base = 0, .count = 2, .producer = 8, .transactional = true});
    store_append_ok(&s, log, &(struct batch_spec){.base = 2, .count = 3});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .producer = 8, .marker = true, .commit = true});
    assert_int_equal(plog_expire_producers(log, s.now + s.config.producer_expiration_ms), 1);
    assert_int_equal(plog_truncate_to(log, 5, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .epoch = 1, .producer = 8, .marker = true});
    assert_int_equal(plog_expire_producers(log, s.now + s.config.producer_expiration_ms), 1);
    assert_int_equal(plog_truncate_to(log, 1, &msg), 0);
    assert_int_equal(plog_last_stable(log, 0), 0);
    assert_int_equal(plog_first_unstable(log, 0), -1);
    plog_drop(log);
    store_fini(&s);
}

// A write that found no space was cut back: with the next flush it is gone for good.
static void what_a_failed_append_wrote_is_gone_once_the_log_was_flushed(void **state)
{
    struct store s;
    struct errmsg msg;
    for (uint64_t seed = 0; seed < 20; seed++) {
        store_init(&s, 1);
        struct partition_log *log = store_create(&s, "t");
        store_fill(&s, log, 4, 2);
        assert_int_equal(plog_flush_all(log, &msg), 0);
        vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk) + 100);
        assert_int_equal(store_append(&s, log, &(struct batch_spec){.base = 8, .value_bytes = 200}, &msg),
                         ERR_NOSPACE);
        vfs_faulty_set_capacity(s.disk, 0);
        assert_int_equal(plog_flush_all(log, &msg), 0);
        uint64_t size = vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000000.log", false).len;
        stop(&s, log);
        vfs_faulty_crash(s.disk, seed);
        assert_int_equal(vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000000.log", false).len, size);
        store_open_dir(&s);
        store_fini(&s);
    }
}

// The segment whose end a producer snapshot tells is taken by retention before the flush that would sync
// both.
static void the_first_producer_snapshot_is_synced_with_its_segment_gone(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    assert_int_equal(plog_advance_start(log, 6, &msg), 0);
    assert_int_equal(plog_retain(log, s.now, 10, &pending, &msg), 0);
    plog_pending_deletion_remove(&pending);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_true(vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000005.snapshot", true).len > 0);
    plog_drop(log);
    store_fini(&s);
}

// A crash brought truncated batches back, but not the epoch file of their time.
static void an_epoch_that_begins_within_a_recovered_batch_is_forgotten(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 10, .epoch = 1});
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    assert_int_equal(small_file_replace(vfs_faulty_fs(s.disk), "/data/t-0/leader-epoch-checkpoint",
                                        slice_str("0\n2\n1 0\n8 5\n"), true, &msg),
                     0);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_epoch_of(log, 7), 1);
    assert_int_equal(plog_last_epoch(log), 1);
    plog_drop(log);
    store_fini(&s);
}

// Apache Kafka takes a log directory offline for a checkpoint that it cannot read.
static void a_torn_epoch_file_of_an_empty_log_is_written_anew(void **state)
{
    struct store s;
    struct errmsg msg;
    struct epoch_cache epochs;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 10, .epoch = 1});
    assert_int_equal(plog_truncate_fully(log, 10, &msg), 0);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    assert_int_equal(small_file_replace(vfs_faulty_fs(s.disk), "/data/t-0/leader-epoch-checkpoint",
                                        slice_str("0\n2"), true, &msg),
                     0);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    epoch_cache_init(&epochs);
    assert_int_equal(
        epoch_cache_parse(&epochs, vfs_faulty_peek(s.disk, "/data/t-0/leader-epoch-checkpoint", true), &msg),
        0);
    epoch_cache_fini(&epochs);
    plog_drop(log);
    store_fini(&s);
}

// Retention took the segment before the snapshot, and the process died before a flush: the one after it must
// sync the snapshot, although recovery did not write it.
static void the_first_producer_snapshot_is_synced_after_a_death_too(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct errmsg msg;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    assert_int_equal(plog_advance_start(log, 6, &msg), 0);
    assert_int_equal(plog_retain(log, s.now, 10, &pending, &msg), 0);
    plog_pending_deletion_remove(&pending);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_true(vfs_faulty_peek(s.disk, "/data/t-0/00000000000000000005.snapshot", true).len > 0);
    plog_drop(log);
    store_fini(&s);
}

// The log start was in the checkpoint. Once the first segment's name says the same, the entry goes, but only
// when that name is on the disk.
static void a_log_start_stays_in_the_checkpoint_until_the_first_name_is_on_disk(void **state)
{
    struct store s;
    struct plog_pending_deletion pending;
    struct errmsg msg;
    for (int flushed = 0; flushed < 2; flushed++) {
        store_init(&s, 1);
        s.config.retention_ms = -1;
        struct partition_log *log = store_create(&s, "t");
        store_fill(&s, log, 1, 5);
        assert_int_equal(plog_roll(log, s.now, &msg), 0);
        store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
        assert_int_equal(plog_flush_all(log, &msg), 0);
        assert_int_equal(plog_advance_start(log, 5, &msg), 0);
        assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
        assert_int_equal(plog_retain(log, s.now, 10, &pending, &msg), 0);
        assert_int_equal(pending.count, 1);
        plog_pending_deletion_fini(&pending);
        if (flushed)
            assert_int_equal(plog_flush_all(log, &msg), 0);
        assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
        struct slice text = vfs_faulty_peek(s.disk, "/data/log-start-offset-checkpoint", true);
        assert_int_equal(memmem(text.data, text.len, "t 0 5", 5) == NULL, flushed);
        stop(&s, log);
        vfs_faulty_crash_hard(s.disk);
        store_open_dir(&s);
        log = store_reopen(&s, "t", false, NULL);
        assert_int_equal(plog_start_offset(log), 5);
        plog_drop(log);
        store_fini(&s);
    }
}

// Nothing of the log is left after a loss of power but its start: that must outlive the next one, too, which
// takes the name of the segment that was begun there.
static void a_log_start_outlives_a_first_segment_without_a_name(void **state)
{
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 2, 5);
    assert_int_equal(plog_advance_start(log, 5, &msg), 0);
    assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
    for (int i = 0; i < 2; i++) {
        stop(&s, log);
        vfs_faulty_crash_hard(s.disk);
        store_open_dir(&s);
        log = store_reopen(&s, "t", false, NULL);
        assert_int_equal(plog_start_offset(log), 5);
        assert_int_equal(plog_end_offset(log), 5);
        store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
        plog_drop(store_create(&s, "another")); // so that there is something to write
        assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
    }
    plog_drop(log);
    store_fini(&s);
}

static struct partition_log *closed_and_opened(struct store *s, struct partition_log *log)
{
    assert_int_equal(plog_close(log, NULL), 0);
    store_close_dir(s);
    store_open_dir(s);
    return store_reopen(s, "t", true, NULL);
}

// The producer snapshot of an older clean stop cannot be removed at the start. A flush tries again: behind a
// truncation it would be taken for the state of other batches.
static void a_stray_producer_snapshot_goes_with_a_later_flush(void **state)
{
    const char *stray = "/data/t-0/00000000000000000005.snapshot";
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    log = closed_and_opened(&s, log);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    log = closed_and_opened(&s, log);
    vfs_faulty_fail_path(s.disk, stray);
    vfs_faulty_fail(s.disk, VFS_CALL_UNLINK, 1, ERR_IO, false, false);
    assert_int_equal(plog_load(log, &msg), 0);
    assert_true(vfs_faulty_exists(s.disk, stray));
    store_append_ok(&s, log, &(struct batch_spec){.base = 10, .count = 5});
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_false(vfs_faulty_exists(s.disk, stray));
    plog_drop(log);
    store_fini(&s);
}

// After a death the snapshot at the log's end is not trusted and cannot be removed. The next roll writes one
// of the same name, which must stay.
static void a_new_producer_snapshot_outlives_an_untrusted_one_of_its_name(void **state)
{
    const char *name = "/data/t-0/00000000000000000005.snapshot";
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    log = closed_and_opened(&s, log);
    stop(&s, log);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    vfs_faulty_fail_path(s.disk, name);
    vfs_faulty_fail(s.disk, VFS_CALL_UNLINK, 1, ERR_IO, false, false);
    assert_int_equal(plog_roll(log, s.now, &msg), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 5, .count = 5});
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_true(vfs_faulty_peek(s.disk, name, true).len > 0);
    plog_drop(log);
    store_fini(&s);
}

// There is no room for the snapshot of a roll, and what is there of it cannot be removed either.
static bool roll_without_room(uint64_t room)
{
    const char *name = "/data/t-0/00000000000000000005.snapshot";
    struct store s;
    struct errmsg msg;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .count = 5, .producer = 8});
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk) + room);
    vfs_faulty_fail_path(s.disk, name);
    vfs_faulty_fail(s.disk, VFS_CALL_UNLINK, 1, ERR_IO, false, false);
    bool part = plog_roll(log, s.now, &msg) == ERR_NOSPACE && vfs_faulty_exists(s.disk, name);
    vfs_faulty_set_capacity(s.disk, 0);
    assert_int_equal(plog_flush_all(log, &msg), 0);
    assert_false(part && vfs_faulty_exists(s.disk, name));
    plog_drop(log);
    store_fini(&s);
    return part;
}

static void a_part_of_a_producer_snapshot_goes_with_a_later_flush(void **state)
{
    unsigned parts = 0;
    for (uint64_t room = 0; room < 200; room += 4)
        parts += roll_without_room(room);
    assert_true(parts > 0);
}

// The checkpoint files still have what was deleted: its start and its recovery point are not the new one's.
static void a_new_log_has_nothing_of_a_deleted_one_of_its_name(void **state)
{
    for (int restart = 0; restart < 2; restart++) {
        struct store s;
        struct errmsg msg;
        store_init(&s, 1);
        struct partition_log *log = store_create(&s, "t");
        store_fill(&s, log, 10, 2);
        plog_set_high_watermark(log, 20);
        assert_int_equal(plog_flush_all(log, &msg), 0);
        assert_int_equal(plog_advance_start(log, 7, &msg), 0);
        assert_int_equal(log_dir_checkpoint(s.dir, &msg), 0);
        assert_int_equal(plog_delete(log, "0123456789abcdef0123456789abcdef", &msg), 0);
        if (restart) {
            store_drop_dir(&s);
            vfs_faulty_crash_hard(s.disk);
            store_open_dir(&s);
        }
        log_dir_loaded(s.dir);
        vfs_faulty_fail_path(s.disk, "offset-checkpoint"); // the first try fails
        vfs_faulty_fail(s.disk, VFS_CALL_CREATE, 1, ERR_NOSPACE, false, false);
        log = store_create(&s, "t");
        store_fill(&s, log, 3, 2);
        assert_int_equal(plog_roll(log, s.now, &msg), 0);
        store_fill(&s, log, 1, 2);
        stop(&s, log);
        vfs_faulty_kill(s.disk);
        store_open_dir(&s);
        struct plog_recovery report;
        log = store_reopen(&s, "t", false, &report);
        assert_int_equal(plog_start_offset(log), 0);
        assert_int_equal(plog_end_offset(log), 8);
        assert_int_equal(plog_high_watermark(log), 0);
        assert_int_equal(plog_recovery_point(log), 0);
        plog_drop(log);
        store_fini(&s);
    }
}

TEST_GROUP("stops")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_close_that_fails_does_not_take_the_log_start_back),
        cmocka_unit_test(a_clean_mark_that_was_removed_never_comes_back),
        cmocka_unit_test(a_marker_can_have_the_largest_time),
        cmocka_unit_test(a_roll_that_failed_leaves_no_half_index_behind_a_clean_stop),
        cmocka_unit_test(a_second_recovery_still_fences_an_old_producer_epoch),
        cmocka_unit_test(an_emptied_log_that_is_new_begins_where_it_was_told_to),
        cmocka_unit_test(a_log_without_files_keeps_its_new_start),
        cmocka_unit_test(retention_that_fails_half_way_leaves_a_log_that_can_be_flushed),
        cmocka_unit_test(an_index_entry_with_a_wrong_offset_hides_nothing),
        cmocka_unit_test(a_log_that_rotted_after_its_clean_stop_is_never_silently_another_one),
        cmocka_unit_test(a_flush_within_a_flush_leaves_the_new_segment_to_the_next),
        cmocka_unit_test(a_flush_that_finds_no_space_is_no_refusal),
        cmocka_unit_test(a_flush_does_not_count_a_cut_that_came_after_its_syncs),
        cmocka_unit_test(a_truncation_without_a_descriptor_is_not_forgotten),
        cmocka_unit_test(an_unfinished_truncation_leaves_no_segments_behind_a_gap),
        cmocka_unit_test(an_append_that_fails_behind_a_roll_keeps_the_producers),
        cmocka_unit_test(checkpoints_that_changed_since_a_clean_stop_are_told_of),
        cmocka_unit_test(a_snapshot_that_cannot_be_removed_is_an_error),
        cmocka_unit_test(a_clean_stop_syncs_what_a_failed_append_has_cut_off),
        cmocka_unit_test(a_roll_after_a_killed_process_syncs_one_file),
        cmocka_unit_test(a_roll_that_cannot_be_taken_back_takes_the_directory_offline),
        cmocka_unit_test(a_truncated_marker_does_not_hold_back_what_is_stable),
        cmocka_unit_test(what_a_failed_append_wrote_is_gone_once_the_log_was_flushed),
        cmocka_unit_test(the_first_producer_snapshot_is_synced_with_its_segment_gone),
        cmocka_unit_test(an_epoch_that_begins_within_a_recovered_batch_is_forgotten),
        cmocka_unit_test(a_torn_epoch_file_of_an_empty_log_is_written_anew),
        cmocka_unit_test(the_first_producer_snapshot_is_synced_after_a_death_too),
        cmocka_unit_test(a_log_start_stays_in_the_checkpoint_until_the_first_name_is_on_disk),
        cmocka_unit_test(a_log_start_outlives_a_first_segment_without_a_name),
        cmocka_unit_test(a_stray_producer_snapshot_goes_with_a_later_flush),
        cmocka_unit_test(a_new_producer_snapshot_outlives_an_untrusted_one_of_its_name),
        cmocka_unit_test(a_part_of_a_producer_snapshot_goes_with_a_later_flush),
        cmocka_unit_test(a_new_log_has_nothing_of_a_deleted_one_of_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
