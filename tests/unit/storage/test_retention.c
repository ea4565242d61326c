// SPDX-License-Identifier: Apache-2.0
// Facts of retention, truncation and rolling.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "storage/log/log_retain.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define HOUR ((int64_t)3600 * 1000)

static struct plog_pending_deletion pending;

static unsigned retain(struct store *s, struct partition_log *log, log_offset hw)
{
    struct errmsg msg = {""};
    if (plog_retain(log, s->now, hw, &pending, &msg))
        fail_msg("%s", msg.text);
    unsigned n = pending.count;
    plog_pending_deletion_remove(&pending);
    return n;
}

// Segments of three batches each, an hour apart, the last batch an hour before now.
static struct partition_log *hourly(struct store *s, int batches)
{
    s->config.segment_bytes = 400;
    struct partition_log *log = store_create(s, "t");
    for (int i = 0; i < batches; i++)
        store_append_ok(
            s, log,
            &(struct batch_spec){.base = i, .value_bytes = 50, .time = s->now - (batches - i) * HOUR});
    return log;
}

static void time_retention_takes_segments_whose_newest_record_is_too_old(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = 5 * HOUR + 1;
    struct partition_log *log = hourly(&s, 12);
    unsigned before = plog_segments(log);
    assert_true(before >= 4);
    unsigned gone = retain(&s, log, 12);
    assert_true(gone > 0 && gone < before);
    log_offset start = plog_start_offset(log);
    assert_int_equal(start, plog_active_base(log) - (plog_segments(log) - 1) * 3);
    assert_true(12 - start >= 5 && 12 - start <= 5 + 3); // no more than a segment is kept too long
    (void)store_verify(log);
    assert_int_equal(retain(&s, log, 12), 0);
    plog_drop(log);
    store_fini(&s);
}

// The first record of a segment that has rolled by time is `ahead` of the clock. Returns how many segments
// go.
static unsigned retain_behind_future_record(int64_t ahead, time_ms *kept_for)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = 2 * HOUR;
    s.config.segment_ms = HOUR;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .value_bytes = 50, .time = s.now + ahead});
    s.now += HOUR + 1;
    store_append_ok(&s, log, &(struct batch_spec){.base = 1, .value_bytes = 50, .time = s.now});
    assert_int_equal(plog_segments(log), 2);
    s.now += 2 * HOUR;
    assert_int_equal(retain(&s, log, 2), 0); // its age counts from its close
    s.now++;
    struct plog_retention rules = {
        .now = s.now, .expiry_time = s.now, .high_watermark = 2, .kept_for = kept_for};
    assert_int_equal(plog_retain_by(log, &rules, &pending, NULL), 0);
    unsigned gone = pending.count;
    plog_pending_deletion_remove(&pending);
    *kept_for -= s.now;
    plog_drop(log);
    store_fini(&s);
    return gone;
}

static void a_record_time_is_believed_up_to_a_year_ahead(void **state)
{
    time_ms kept_for = 0;
    assert_int_equal(retain_behind_future_record(24 * HOUR, &kept_for), 0);
    assert_int_equal(kept_for, 21 * HOUR - 2);
    assert_int_equal(retain_behind_future_record(INT64_MAX / 2, &kept_for), 2);
}

// The index is lost and a read fails while it is made anew: what was read until then does not tell how old
// the newest record is.
static void a_time_index_that_could_not_be_made_does_not_make_a_segment_old(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.index_interval_bytes = 1;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 10; i++)
        store_append_ok(
            &s, log, &(struct batch_spec){.base = i, .value_bytes = 60000, .time = s.now - (10 - i) * HOUR});
    assert_int_equal(plog_roll(log, s.now, NULL), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 10, .time = s.now});
    assert_int_equal(plog_close(log, NULL), 0);
    store_close_dir(&s);
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->unlink(fs, "/data/t-0/00000000000000000000.timeindex"), 0);
    store_open_dir(&s);
    s.config.retention_ms = 5 * HOUR;
    log = store_reopen(&s, "t", true, NULL);
    assert_int_equal(plog_load(log, NULL), 0);
    vfs_faulty_fail_path(s.disk, "00000000000000000000.log");
    vfs_faulty_fail(s.disk, VFS_CALL_READ, 2, ERR_IO, false, false);
    assert_int_equal(retain(&s, log, 11), 0);
    vfs_faulty_heal(s.disk);
    assert_int_equal(retain(&s, log, 11), 0); // its newest record is an hour old
    plog_drop(log);
    store_fini(&s);
}

static void time_retention_rolls_an_active_segment_that_is_over_time(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = HOUR / 2;
    struct partition_log *log = hourly(&s, 7);
    unsigned before = plog_segments(log);
    assert_int_equal(retain(&s, log, 7), before);
    assert_int_equal(plog_start_offset(log), 7);
    assert_int_equal(plog_end_offset(log), 7);
    assert_int_equal(plog_segments(log), 1);
    assert_int_equal(retain(&s, log, 7), 0); // the empty one stays
    store_append_ok(&s, log, &(struct batch_spec){.base = 7});
    plog_drop(log);
    store_fini(&s);
}

// Nothing can be written, so all of the log is over time in the end, and the active segment cannot be rolled:
// the others go all the same, or the disk would be full for ever.
static void records_without_timestamps_do_not_take_the_age_of_an_empty_segment(void **state)
{
    for (int restarted = 0; restarted < 2; restarted++) {
        struct store s;
        store_init(&s, 1);
        s.config.retention_ms = HOUR;
        struct partition_log *log = store_create(&s, "t");
        assert_int_equal(restarted ? plog_truncate_fully(log, 7, NULL) : plog_materialize(log, s.now, NULL),
                         0);
        s.now += 2 * HOUR;
        store_append_ok(&s, log, &(struct batch_spec){.base = plog_end_offset(log), .time = -1});
        assert_int_equal(retain(&s, log, plog_end_offset(log)), 0);
        s.now += 2 * HOUR;
        assert_int_equal(retain(&s, log, plog_end_offset(log)), 1);
        plog_drop(log);
        store_fini(&s);
    }
}

static void a_full_disk_does_not_keep_retention_from_making_room(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = HOUR / 2;
    struct partition_log *log = hourly(&s, 12);
    unsigned before = plog_segments(log);
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk));
    assert_int_equal(retain(&s, log, 12), before - 1);
    assert_int_equal(plog_segments(log), 1);
    assert_int_equal(retain(&s, log, 12), 1); // there is room now
    assert_int_equal(plog_start_offset(log), 12);
    plog_drop(log);
    store_fini(&s);
}

static void retention_gives_up_the_reserve_where_there_is_only_an_active_segment(void **state)
{
    struct store s;
    store_init(&s, 1);
    store_drop_dir(&s);
    s.reserve_bytes = 100000;
    store_open_dir(&s);
    s.config.retention_ms = HOUR / 2;
    struct partition_log *log = hourly(&s, 2);
    assert_int_equal(plog_segments(log), 1);
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk));
    assert_int_equal(retain(&s, log, 2), 1);
    assert_int_equal(plog_start_offset(log), 2);
    plog_drop(log);
    store_fini(&s);
}

static void size_retention_takes_the_oldest_and_never_the_active_segment(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = -1;
    s.config.retention_bytes = 800;
    struct partition_log *log = hourly(&s, 12);
    assert_true(retain(&s, log, 12) > 0);
    assert_true(plog_size(log) >= 800 && plog_size(log) < 800 + 400);
    s.config.retention_bytes = 0;
    struct log_config *c = log_config_new(&s.config);
    plog_set_config(log, c);
    log_config_unref(c);
    (void)retain(&s, log, 12);
    assert_int_equal(plog_segments(log), 1);
    assert_true(plog_size(log) > 0);
    plog_drop(log);
    store_fini(&s);
}

static void nothing_at_or_above_the_high_watermark_goes(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = HOUR / 2;
    struct partition_log *log = hourly(&s, 12);
    (void)retain(&s, log, 7);
    assert_true(plog_start_offset(log) <= 7);
    assert_int_equal(plog_end_offset(log), 12);
    (void)store_verify(log);
    plog_drop(log);
    store_fini(&s);
}

static void a_compacted_topic_is_not_retained_by_time_or_size_but_by_its_start(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = HOUR / 2;
    s.config.retention_bytes = 0;
    s.config.cleanup_delete = false;
    s.config.cleanup_compact = true;
    struct partition_log *log = hourly(&s, 12);
    assert_int_equal(retain(&s, log, 12), 0);
    assert_int_equal(plog_advance_start(log, 7, NULL), 0);
    assert_int_equal(retain(&s, log, 12), 2); // those whose successor begins at or below 7
    assert_int_equal(plog_start_offset(log), 7);
    plog_drop(log);
    store_fini(&s);
}

static void deleted_files_are_renamed_first_and_a_crash_does_not_bring_them_back_as_segments(void **state)
{
    struct store s;
    store_init(&s, 1);
    struct partition_log *log = hourly(&s, 12);
    assert_int_equal(plog_flush_all(log, NULL), 0);
    assert_int_equal(plog_advance_start(log, 6, NULL), 0);
    assert_int_equal(plog_retain(log, s.now, 12, &pending, NULL), 0);
    assert_int_equal(pending.count, 2);
    assert_int_equal(pending.delay_ms, 60000);
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.log.deleted"));
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.log"));
    plog_pending_deletion_fini(&pending);
    assert_int_equal(log_dir_checkpoint(s.dir, NULL), 0);
    plog_drop(log);
    store_drop_dir(&s);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.log.deleted"));
    assert_int_equal(plog_start_offset(log), 6);
    plog_drop(log);
    store_fini(&s);
}

// Nor is it read again before there is something to take.
static void a_look_by_retention_leaves_an_idle_log_idle(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = 24 * HOUR;
    struct partition_log *log = hourly(&s, 12);
    assert_int_equal(plog_close(log, NULL), 0);
    store_close_dir(&s);
    store_open_dir(&s);
    log = store_reopen(&s, "t", true, NULL);
    assert_int_equal(retain(&s, log, 12), 0);
    assert_false(plog_is_loaded(log));
    uint64_t reads = vfs_faulty_calls(s.disk, VFS_CALL_READ);
    assert_int_equal(retain(&s, log, 12), 0);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_READ), reads);
    struct partition_log *empty = store_create(&s, "never-written");
    assert_int_equal(retain(&s, empty, 0), 0);
    assert_false(plog_is_loaded(empty));
    vfs_faulty_set_time(s.disk, s.now += 15 * HOUR);
    assert_int_equal(retain(&s, log, 12), 1);
    plog_drop(log);
    plog_drop(empty);
    store_fini(&s);
}

static void after_a_crash_a_segment_is_as_old_as_its_first_record(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_ms = HOUR;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .time = 1000});
    store_append_ok(&s, log, &(struct batch_spec){.base = 1, .time = 1000 + HOUR});
    plog_drop(log);
    store_drop_dir(&s);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    struct plog_recovery report;
    log = store_reopen(&s, "t", false, &report);
    store_append_ok(&s, log, &(struct batch_spec){.base = 2, .time = 1001 + HOUR});
    assert_int_equal(plog_segments(log), 2);
    plog_drop(log);
    store_fini(&s);
}

// ---- roll -------------------------------------------------------------------------------------------------
static void a_segment_rolls_when_its_first_record_is_segment_ms_old(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_ms = HOUR;
    struct partition_log *log = store_create(&s, "t");
    store_append_ok(&s, log, &(struct batch_spec){.base = 0, .time = 1000});
    store_append_ok(&s, log, &(struct batch_spec){.base = 1, .time = 1000 + HOUR});
    assert_int_equal(plog_segments(log), 1);
    store_append_ok(&s, log, &(struct batch_spec){.base = 2, .time = 1001 + HOUR});
    assert_int_equal(plog_segments(log), 2);
    assert_int_equal(plog_active_base(log), 2);
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.index"));
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.timeindex"));
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000002.snapshot"));
    plog_drop(log);
    store_fini(&s);
}

// What counts after a clean stop is still the first record, not when the file was written last.
static void a_segment_rolls_at_its_time_after_a_restart_too(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_ms = HOUR;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 20; i++) // enough for an entry in the index
        store_append_ok(&s, log, &(struct batch_spec){.base = i, .time = s.now, .value_bytes = 1000});
    vfs_faulty_set_time(s.disk, s.now += HOUR - 1);
    store_append_ok(&s, log, &(struct batch_spec){.base = 20, .time = s.now});
    assert_int_equal(plog_segments(log), 1);
    assert_int_equal(plog_close(log, NULL), 0);
    store_close_dir(&s);
    store_open_dir(&s);
    log = store_reopen(&s, "t", true, NULL);
    vfs_faulty_set_time(s.disk, s.now += 2);
    store_append_ok(&s, log, &(struct batch_spec){.base = 21, .time = s.now});
    assert_int_equal(plog_segments(log), 2);
    plog_drop(log);
    store_fini(&s);
}

// As where a broker's log.roll.jitter.ms is above the segment.ms of one topic.
static void a_jitter_above_segment_ms_does_not_roll_with_each_batch(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_ms = HOUR;
    s.config.segment_jitter_ms = 1000 * HOUR;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 100; i++)
        store_append_ok(&s, log, &(struct batch_spec){.base = i, .time = s.now});
    assert_int_equal(plog_segments(log), 1);
    plog_drop(log);
    store_fini(&s);
}

static void a_closed_segment_gives_its_reserved_space_back(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_bytes = 100000;
    s.config.preallocate = true;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 5; i++) { // as by segment.ms
        store_fill(&s, log, 1, 1);
        assert_int_equal(plog_roll(log, s.now, NULL), 0);
    }
    assert_in_range(vfs_faulty_used(s.disk), 100000, 110000);
    assert_int_equal(store_verify(log), 5);
    plog_drop(log);
    store_fini(&s);
}

static void a_full_index_rolls_the_segment(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.index_interval_bytes = 1;
    s.config.index_bytes_max = 10 * 8;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 40, 1);
    assert_true(plog_segments(log) >= 4);
    assert_int_equal(store_verify(log), 40);
    plog_drop(log);
    store_fini(&s);
}

static void an_offset_that_does_not_fit_an_int_rolls_the_segment(void **state)
{
    struct store s;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 1, 1);
    log_offset far = (log_offset)INT32_MAX + 10;
    store_append_ok(&s, log, &(struct batch_spec){.base = far});
    assert_int_equal(plog_segments(log), 2);
    struct plog_read_args args = {.offset = 5, .bound = far + 1, .max_bytes = 1000, .min_one = true};
    struct plog_range r;
    assert_int_equal(plog_read(log, &args, &r, NULL), 0);
    assert_non_null(r.file);
    assert_int_equal(r.next_offset, far + 1);
    plog_range_release(&r);
    plog_drop(log);
    store_fini(&s);
}

// ---- truncation -------------------------------------------------------------------------------------------
static void truncation_cuts_batches_epochs_producers_and_the_high_watermark(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 20; i++)
        store_append_ok(&s, log,
                        &(struct batch_spec){
                            .base = i * 2, .count = 2, .epoch = i / 5, .producer = 8, .sequence = i * 2});
    plog_set_high_watermark(log, 40);
    assert_int_equal(plog_truncate_to(log, 21, NULL), 0); // inside a batch: it goes whole
    assert_int_equal(plog_end_offset(log), 20);
    assert_int_equal(plog_high_watermark(log), 20);
    assert_int_equal(plog_last_epoch(log), 1);
    struct producer_duplicate dup;
    struct producer_batch next = {
        .producer_id = 7, .base_sequence = 20, .last_sequence = 21, .base_offset = 20, .last_offset = 21};
    assert_int_equal(plog_check_producer(log, &next, &dup), PRODUCER_OK);
    next.base_sequence = 22;
    next.last_sequence = 23;
    assert_int_equal(plog_check_producer(log, &next, &dup), PRODUCER_OUT_OF_ORDER);
    assert_int_equal(store_verify(log), 10);
    assert_int_equal(plog_truncate_to(log, 500, NULL), 0); // past the end: nothing
    assert_int_equal(plog_end_offset(log), 20);
    store_append_ok(&s, log, &(struct batch_spec){.base = 20, .epoch = 9});
    assert_int_equal(plog_epoch_of(log, 20), 9);
    assert_int_equal(store_verify(log), 11);
    plog_drop(log);
    store_fini(&s);
}

static void a_log_that_is_emptied_goes_on_at_the_given_offset(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.segment_bytes = 500;
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 20, 1);
    assert_int_equal(plog_truncate_fully(log, 1000, NULL), 0);
    assert_int_equal(plog_start_offset(log), 1000);
    assert_int_equal(plog_end_offset(log), 1000);
    assert_int_equal(plog_last_epoch(log), -1);
    assert_int_equal(plog_size(log), 0);
    store_append_ok(&s, log, &(struct batch_spec){.base = 1000, .epoch = 3});
    assert_true(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000001000.log"));
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0/00000000000000000000.log"));
    plog_drop(log);
    store_drop_dir(&s);
    vfs_faulty_kill(s.disk);
    store_open_dir(&s);
    log = store_reopen(&s, "t", false, NULL);
    assert_int_equal(plog_start_offset(log), 1000);
    assert_int_equal(plog_end_offset(log), 1001);
    plog_drop(log);
    store_fini(&s);
}

static void the_log_start_only_rises_and_not_past_the_end(void **state)
{
    struct store s;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    store_fill(&s, log, 10, 1);
    assert_int_equal(plog_advance_start(log, 4, NULL), 0);
    assert_int_equal(plog_advance_start(log, 2, NULL), 0);
    assert_int_equal(plog_start_offset(log), 4);
    assert_int_equal(plog_advance_start(log, 11, NULL), ERR_RANGE);
    assert_int_equal(plog_advance_start(log, 10, NULL), 0);
    plog_drop(log);
    store_fini(&s);
}

static unsigned retain_as_follower(struct store *s, struct partition_log *log)
{
    struct plog_retention rules = {.now = s->now,
                                   .expiry_time = s->now,
                                   .high_watermark = plog_end_offset(log),
                                   .only_below_start = true};
    assert_int_equal(plog_retain_by(log, &rules, &pending, NULL), 0);
    unsigned n = pending.count;
    plog_pending_deletion_remove(&pending);
    return n;
}

static void a_follower_deletes_only_what_the_log_start_has_passed(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = s.config.retention_bytes = 1;
    struct partition_log *log = hourly(&s, 9);
    assert_int_equal(retain_as_follower(&s, log), 0);
    assert_int_equal(plog_advance_start(log, 8, NULL), 0);
    assert_int_equal(retain_as_follower(&s, log), 2);
    assert_int_equal(plog_start_offset(log), 8);
    assert_int_equal(plog_advance_start(log, 9, NULL), 0);
    assert_int_equal(retain_as_follower(&s, log), 1);
    assert_int_equal(plog_size(log), 0);
    plog_drop(log);
    store_fini(&s);
}

static void an_idle_log_that_rested_as_a_follower_expires_once_it_leads(void **state)
{
    struct store s;
    store_init(&s, 1);
    s.config.retention_ms = 1;
    assert_int_equal(plog_close(hourly(&s, 9), NULL), 0);
    store_close_dir(&s);
    store_open_dir(&s);
    struct partition_log *log = store_reopen(&s, "t", true, NULL);
    assert_int_equal(retain_as_follower(&s, log), 0);
    uint64_t listings = vfs_faulty_calls(s.disk, VFS_CALL_LIST);
    assert_int_equal(retain_as_follower(&s, log), 0);
    assert_int_equal(vfs_faulty_calls(s.disk, VFS_CALL_LIST), listings);
    assert_int_equal(retain(&s, log, 9), 3);
    plog_drop(log);
    store_fini(&s);
}

TEST_GROUP("retention")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_retention_takes_segments_whose_newest_record_is_too_old),
        cmocka_unit_test(a_record_time_is_believed_up_to_a_year_ahead),
        cmocka_unit_test(a_follower_deletes_only_what_the_log_start_has_passed),
        cmocka_unit_test(an_idle_log_that_rested_as_a_follower_expires_once_it_leads),
        cmocka_unit_test(a_time_index_that_could_not_be_made_does_not_make_a_segment_old),
        cmocka_unit_test(time_retention_rolls_an_active_segment_that_is_over_time),
        cmocka_unit_test(records_without_timestamps_do_not_take_the_age_of_an_empty_segment),
        cmocka_unit_test(a_full_disk_does_not_keep_retention_from_making_room),
        cmocka_unit_test(retention_gives_up_the_reserve_where_there_is_only_an_active_segment),
        cmocka_unit_test(size_retention_takes_the_oldest_and_never_the_active_segment),
        cmocka_unit_test(nothing_at_or_above_the_high_watermark_goes),
        cmocka_unit_test(a_compacted_topic_is_not_retained_by_time_or_size_but_by_its_start),
        cmocka_unit_test(deleted_files_are_renamed_first_and_a_crash_does_not_bring_them_back_as_segments),
        cmocka_unit_test(a_look_by_retention_leaves_an_idle_log_idle),
        cmocka_unit_test(after_a_crash_a_segment_is_as_old_as_its_first_record),
        cmocka_unit_test(a_segment_rolls_when_its_first_record_is_segment_ms_old),
        cmocka_unit_test(a_segment_rolls_at_its_time_after_a_restart_too),
        cmocka_unit_test(a_jitter_above_segment_ms_does_not_roll_with_each_batch),
        cmocka_unit_test(a_closed_segment_gives_its_reserved_space_back),
        cmocka_unit_test(a_full_index_rolls_the_segment),
        cmocka_unit_test(an_offset_that_does_not_fit_an_int_rolls_the_segment),
        cmocka_unit_test(truncation_cuts_batches_epochs_producers_and_the_high_watermark),
        cmocka_unit_test(a_log_that_is_emptied_goes_on_at_the_given_offset),
        cmocka_unit_test(the_log_start_only_rises_and_not_past_the_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
