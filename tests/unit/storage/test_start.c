// SPDX-License-Identifier: Apache-2.0
// A start after a power cut: what it costs with many logs, and what it calls corrupt or lost.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "storage/journal/journal_life.h"
#include "storage/journal/journal_record.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/log_journal.h"
#include "storage/dir/log_dir_losses.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define FEW 2
#define MANY 9
#define FLUSHED 2 // batches of each log
#define ACKED 6   // the rest of them is only in the journal
#define SECTOR 512
#define FIRST_SEGMENT "00000000000000000000.log"

static struct store s;
static struct partition_log *logs[MANY];
static struct plog_recovery reports[MANY];
static struct journal_replayed replayed;
static unsigned count;
static uint64_t batch_bytes;
static const uint8_t zeros[16 << 10];

// ---- verbs ------------------------------------------------------------------------------------------------
static const char *topic_of(unsigned i)
{
    static char name[16];
    (void)snprintf(name, sizeof name, "t%u", i);
    return name;
}

static const char *path_of(unsigned i, const char *file)
{
    static char path[80];
    (void)snprintf(path, sizeof path, "/data/t%u-0%s%s", i, file[0] ? "/" : "", file);
    return path;
}

static uint64_t syncs(void)
{
    return vfs_faulty_calls(s.disk, VFS_CALL_SYNC) + vfs_faulty_calls(s.disk, VFS_CALL_SYNC_DIR) +
           vfs_faulty_calls(s.disk, VFS_CALL_SYNC_FS);
}

static void append_to_all(void)
{
    for (unsigned i = 0; i < count; i++) {
        log_offset end = plog_end_offset(logs[i]);
        struct batch_spec spec = {
            .base = end, .epoch = 1, .value_bytes = 1500, .fill = 7, .producer = 5, .sequence = (int32_t)end};
        store_append_ok(&s, logs[i], &spec);
    }
}

static void create_journal(void)
{
    assert_int_equal(log_journal_create(s.dir, 4ULL * JOURNAL_BYTES_MIN, 42, NULL), 0);
}

static void sync_through_journal(void)
{
    create_journal();
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(log_journal_add(logs[i], JOURNAL_SYNC_BYTES_MAX), JOURNAL_ADDED);
    assert_int_equal(log_journal_write(s.dir, NULL), 0);
    for (unsigned i = 0; i < count; i++)
        log_journal_settle(logs[i]);
}

static void append_synced(int batches)
{
    while (batches-- > 0) {
        append_to_all();
        sync_through_journal();
    }
}

static void flush_all(void)
{
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(plog_flush_all(logs[i], NULL), 0);
}

static void begin_empty(unsigned logs_count, int64_t flush_messages)
{
    store_init(&s, 1);
    s.config.flush_messages = flush_messages;
    log_dir_loaded(s.dir);
    log_synced_set_epoch(s.dir, 7);
    count = logs_count;
    for (unsigned i = 0; i < count; i++) {
        logs[i] = store_create(&s, topic_of(i));
        assert_int_equal(plog_assign_epoch(logs[i], 1, 0, NULL), 0);
    }
}

static void begin(unsigned logs_count, int64_t flush_messages)
{
    begin_empty(logs_count, flush_messages);
    append_synced(FLUSHED);
    flush_all();
    assert_int_equal(log_synced_sync(s.dir, NULL), 0);
    append_synced(ACKED - FLUSHED);
    batch_bytes = plog_size(logs[0]) / ACKED;
}

static void cut_power(void)
{
    for (unsigned i = 0; i < count; i++)
        plog_drop(logs[i]);
    store_drop_dir(&s);
    vfs_faulty_crash_hard(s.disk);
}

static void cut_power_after_write_back(void)
{
    vfs_faulty_write_back(s.disk);
    cut_power();
}

static void open_logs(void)
{
    for (unsigned i = 0; i < count; i++)
        logs[i] = store_reopen(&s, topic_of(i), false, &reports[i]);
    assert_int_equal(journal_replay(s.dir, &replayed, NULL), 0);
    log_dir_find_losses(s.dir);
    log_dir_loaded(s.dir);
}

static void start(void)
{
    store_open_dir(&s);
    open_logs();
}

static void end(void)
{
    cut_power();
    store_fini(&s);
}

static void shorten(unsigned i, uint64_t size)
{
    const char *path = path_of(i, FIRST_SEGMENT);
    vfs_faulty_replace(s.disk, path, slice_of(vfs_faulty_peek(s.disk, path, true).data, size));
}

static void overwrite(unsigned i, uint64_t pos, struct slice bytes)
{
    assert_int_equal(vfs_faulty_overwrite(s.disk, path_of(i, FIRST_SEGMENT), pos, bytes), 0);
}

static void lose_sector_in_batch(unsigned i, uint64_t batch)
{
    overwrite(i, (batch * batch_bytes / SECTOR + 1) * SECTOR, slice_of(zeros, SECTOR));
}

static int count_cutoff(void *data, const char *name, bool is_dir)
{
    *(unsigned *)data += strstr(name, ".cutoff") != NULL;
    return 0;
}

static unsigned cutoff_files(unsigned i)
{
    unsigned files = 0;
    struct vfs *fs = vfs_faulty_fs(s.disk);
    assert_int_equal(fs->ops->list(fs, path_of(i, ""), count_cutoff, &files), 0);
    return files;
}

static void assert_calm(log_offset log_end)
{
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(plog_end_offset(logs[i]), log_end);
        assert_int_equal(store_verify(logs[i]), log_end);
        assert_false(reports[i].cut);
        assert_int_equal(cutoff_files(i), 0);
        assert_int_equal(journal_replay_missed_end(logs[i]), 0);
        assert_int_equal(log_dir_loss(s.dir, topic_of(i), 0).kind, LOG_LOSS_NONE);
    }
}

// ---- what a power cut leaves ------------------------------------------------------------------------------
static void short_segments(unsigned n)
{
    begin(n, 1);
    cut_power();
}

static void torn_segments(unsigned n)
{
    begin(n, 1);
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++)
        shorten(i, 3 * batch_bytes + 100);
}

static void zeroed_segments(unsigned n)
{
    begin(n, 1);
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++)
        overwrite(i, FLUSHED * batch_bytes, slice_of(zeros, (ACKED - FLUSHED) * batch_bytes));
}

static void holes_in_front_of_whole_batches(unsigned n)
{
    begin(n, 1);
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++)
        lose_sector_in_batch(i, 3);
}

static void short_segments_in_front_of_a_roll(unsigned n)
{
    begin(n, 1);
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(plog_roll(logs[i], s.now, NULL), 0);
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++)
        shorten(i, 3 * batch_bytes + (i % 2 ? 100 : 0));
}

static void aborted_transactions_in_front_of_a_roll(unsigned n)
{
    begin_empty(n, 1);
    for (unsigned i = 0; i < n; i++)
        for (int k = 0; k < ACKED; k++) {
            struct batch_spec spec = {.base = k,
                                      .epoch = 1,
                                      .producer = 9,
                                      .sequence = k / 2,
                                      .transactional = true,
                                      .marker = k % 2};
            store_append_ok(&s, logs[i], &spec);
        }
    sync_through_journal();
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(plog_roll(logs[i], s.now, NULL), 0);
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++) {
        vfs_faulty_replace(s.disk, path_of(i, "00000000000000000000.txnindex"), SLICE_LIT(""));
        vfs_faulty_replace(s.disk, path_of(i, "00000000000000000000.index"), SLICE_NULL);
        if (i % 2)
            shorten(i, 200);
    }
}

static void missing_directories(unsigned n)
{
    begin_empty(n, 1);
    create_journal(); // first, because it syncs the names in the log directory
    append_synced(ACKED);
    cut_power();
    assert_false(vfs_faulty_exists(s.disk, path_of(0, "")));
}

static void torn_writes_that_were_never_acknowledged(unsigned n)
{
    begin(n, 1);
    flush_all();
    append_to_all();
    cut_power_after_write_back();
    for (unsigned i = 0; i < n; i++) {
        if (i % 2)
            shorten(i, ACKED * batch_bytes + 100);
        else
            lose_sector_in_batch(i, ACKED);
    }
}

static void leftover_files(unsigned n)
{
    short_segments(n);
    for (unsigned i = 0; i < n; i++)
        vfs_faulty_add(s.disk, path_of(i, ""), "00000000000000000009.index", SLICE_LIT(""));
}

static void (*const power_cuts[])(unsigned n) = {
    short_segments,
    torn_segments,
    zeroed_segments,
    holes_in_front_of_whole_batches,
    short_segments_in_front_of_a_roll,
    aborted_transactions_in_front_of_a_roll,
    missing_directories,
    torn_writes_that_were_never_acknowledged,
    leftover_files,
};
#define POWER_CUTS (sizeof power_cuts / sizeof *power_cuts)

// ---- the cost ---------------------------------------------------------------------------------------------
static uint64_t syncs_up_to_the_first_writes(void (*power_cut)(unsigned n), unsigned n)
{
    power_cut(n);
    uint64_t before = syncs();
    start();
    append_synced(1);
    uint64_t spent = syncs() - before;
    end();
    return spent;
}

static void more_logs_take_no_more_syncs(void **unused)
{
    for (size_t k = 0; k < POWER_CUTS; k++) {
        uint64_t few = syncs_up_to_the_first_writes(power_cuts[k], FEW);
        assert_int_equal(syncs_up_to_the_first_writes(power_cuts[k], MANY), few);
    }
}

static uint64_t writes_of_a_start(int batches)
{
    begin(1, 1);
    append_synced(batches);
    cut_power();
    uint64_t before = vfs_faulty_calls(s.disk, VFS_CALL_WRITE);
    start();
    uint64_t spent = vfs_faulty_calls(s.disk, VFS_CALL_WRITE) - before;
    assert_calm(ACKED + batches);
    end();
    return spent;
}

static void more_batches_take_no_more_writes(void **unused)
{
    uint64_t few = writes_of_a_start(1);
    assert_int_equal(writes_of_a_start(30), few);
}

static uint64_t reads_of_a_start(uint64_t journal_bytes)
{
    begin_empty(1, 1);
    assert_int_equal(log_journal_create(s.dir, journal_bytes, 42, NULL), 0);
    append_synced(ACKED);
    cut_power();
    uint64_t before = vfs_faulty_calls(s.disk, VFS_CALL_READ);
    start();
    uint64_t spent = vfs_faulty_calls(s.disk, VFS_CALL_READ) - before;
    assert_calm(ACKED);
    end();
    return spent;
}

static void a_larger_journal_takes_no_more_reads(void **unused)
{
    uint64_t small = reads_of_a_start(6ULL * JOURNAL_RECORD_BYTES_MAX);
    assert_int_equal(reads_of_a_start(8ULL * JOURNAL_RECORD_BYTES_MAX), small);
}

// ---- what is reported -------------------------------------------------------------------------------------
static void an_unfinished_write_leaves_no_trace(void **unused)
{
    for (size_t k = 0; k < POWER_CUTS; k++) {
        power_cuts[k](FEW);
        start();
        assert_calm(ACKED);
        cut_power();
        start();
        assert_calm(ACKED);
        end();
    }
}

static void assert_cut_and_kept(void)
{
    assert_true(reports[0].cut);
    assert_true(vfs_faulty_exists(s.disk, path_of(0, reports[0].kept_as)));
    assert_true(cutoff_files(0) > 0);
}

static void a_torn_end_is_reported_if_the_log_acknowledges_unsynced_records(void **unused)
{
    begin(1, INT64_MAX);
    append_to_all();
    cut_power_after_write_back();
    shorten(0, ACKED * batch_bytes + 100);
    start();
    assert_cut_and_kept();
    end();
}

static void a_torn_end_is_reported_if_the_journal_is_damaged(void **unused)
{
    torn_segments(1);
    assert_int_equal(vfs_faulty_corrupt(s.disk, "/data/" JOURNAL_NAME, JOURNAL_BLOCK_BYTES + 100, 1), 0);
    start();
    assert_cut_and_kept();
    end();
}

static void bytes_that_no_power_cut_leaves_are_reported_unless_the_journal_has_them(void **unused)
{
    begin(1, 1);
    append_to_all();
    cut_power_after_write_back();
    overwrite(0, ACKED * batch_bytes + 200, SLICE_LIT("garbage"));
    start();
    assert_cut_and_kept();
    end();
}

static void whole_batches_that_the_journal_lacks_are_kept(void **unused)
{
    begin(1, 1);
    append_to_all();
    cut_power_after_write_back();
    lose_sector_in_batch(0, 3);
    start();
    assert_cut_and_kept();
    assert_int_equal(journal_replay_missed_end(logs[0]), ACKED + 1);
    end();
}

// ---- a file system whose syncfs proves nothing ------------------------------------------------------------
static uint64_t syncs_on_threads, rounds; // a round is one wait for many threads

static int refuse_sync_fs(struct vfs_file *held)
{
    return ERR_UNSUPPORTED;
}

static int sync_nothing(struct vfs *fs, const char *path)
{
    return 0;
}

static void count_round(void *data, unsigned threads, void (*work)(void *arg, unsigned thread), void *arg)
{
    static unsigned depth;
    uint64_t before = syncs();
    depth++;
    for (unsigned i = 0; i < threads; i++)
        work(arg, i);
    if (--depth > 0 || syncs() == before)
        return;
    syncs_on_threads += syncs() - before;
    rounds++;
}

static uint64_t waits_without_syncfs(void (*power_cut)(unsigned n), unsigned n)
{
    power_cut(n);
    struct vfs *fs = vfs_faulty_fs(s.disk);
    const struct vfs_ops *trusted = fs->ops;
    struct vfs_ops ops = *trusted;
    ops.sync_fs_since = refuse_sync_fs;
    ops.sync_fs = sync_nothing;
    fs->ops = &ops;
    s.files = file_cache_new(16);
    struct log_dir_options opts = {.fs = fs, .path = "/data", .files = s.files, .run_parallel = count_round};
    uint64_t before = syncs();
    syncs_on_threads = rounds = 0;
    assert_int_equal(log_dir_open(&opts, &s.dir, NULL), 0);
    open_logs();
    append_synced(1);
    uint64_t spent = syncs() - before - syncs_on_threads + rounds;
    cut_power();
    fs->ops = trusted;
    start();
    assert_calm(ACKED + 1);
    end();
    return spent;
}

static void without_syncfs_each_log_is_synced_on_a_thread(void **unused)
{
    for (size_t k = 0; k < POWER_CUTS; k++) {
        uint64_t few = waits_without_syncfs(power_cuts[k], FEW);
        assert_int_equal(waits_without_syncfs(power_cuts[k], MANY), few);
    }
}

static void without_syncfs_a_start_needs_no_room_for_side_files(void **unused)
{
    begin_empty(1, 1);
    append_synced(ACKED);
    cut_power_after_write_back();
    struct vfs *fs = vfs_faulty_fs(s.disk);
    const struct vfs_ops *trusted = fs->ops;
    struct vfs_ops ops = *trusted;
    ops.sync_fs_since = refuse_sync_fs;
    ops.sync_fs = sync_nothing;
    fs->ops = &ops;
    store_open_dir(&s);
    logs[0] = store_reopen(&s, topic_of(0), false, &reports[0]);
    vfs_faulty_set_capacity(s.disk, 1);
    assert_int_equal(journal_replay(s.dir, &replayed, NULL), 0);
    assert_int_equal(plog_recovery_point(logs[0]), 0);
    cut_power();
    vfs_faulty_set_capacity(s.disk, 0);
    fs->ops = trusted;
    start();
    assert_calm(ACKED);
    end();
}

// ---- a follower's truncation ------------------------------------------------------------------------------
// The logs have uncommitted batches, which the sync checkpoint or both checkpoints count as synced.
static uint64_t syncs_to_prepare_truncations(unsigned n, bool is_checkpointed)
{
    begin(n, 1);
    flush_all();
    for (unsigned i = 0; i < n; i++)
        plog_set_high_watermark(logs[i], FLUSHED);
    assert_int_equal(is_checkpointed ? log_dir_checkpoint(s.dir, NULL) : log_synced_sync(s.dir, NULL), 0);
    for (unsigned i = 0; i < n; i++)
        plog_announce_truncation(logs[i]);
    uint64_t spent = 0;
    for (unsigned i = 0; i < n; i++) {
        uint64_t before = syncs();
        assert_int_equal(plog_prepare_truncation(logs[i], NULL, NULL), 0);
        spent += syncs() - before;
        assert_int_equal(plog_truncate_to(logs[i], FLUSHED + 1, NULL) | plog_flush_all(logs[i], NULL), 0);
    }
    cut_power();
    start();
    assert_calm(FLUSHED + 1);
    end();
    return spent;
}

static void announced_truncations_share_their_syncs_and_are_no_loss(void **unused)
{
    for (int is_checkpointed = 0; is_checkpointed < 2; is_checkpointed++) {
        uint64_t few = syncs_to_prepare_truncations(FEW, is_checkpointed);
        assert_int_equal(syncs_to_prepare_truncations(MANY, is_checkpointed), few);
    }
}

static void a_full_disk_holds_up_no_truncation(void **unused)
{
    begin_empty(1, 1);
    append_to_all();
    flush_all();
    assert_int_equal(log_dir_checkpoint_now(s.dir, NULL), 0);
    vfs_faulty_set_capacity(s.disk, 1);
    assert_int_equal(plog_prepare_truncation(logs[0], NULL, NULL), 0);
    assert_true(log_dir_is_full(s.dir));
    vfs_faulty_set_capacity(s.disk, 0);
    end();
}

static void a_log_that_leads_instead_of_truncating_still_notices_a_loss(void **unused)
{
    begin_empty(1, 1);
    append_to_all();
    append_to_all();
    flush_all();
    batch_bytes = plog_size(logs[0]) / 2;
    assert_int_equal(plog_prepare_truncation(logs[0], NULL, NULL), 0);
    assert_int_equal(plog_assign_epoch(logs[0], 2, 2, NULL) | log_synced_sync(s.dir, NULL), 0);
    cut_power();
    shorten(0, batch_bytes);
    start();
    assert_int_equal(log_loss_encode(log_dir_loss(s.dir, topic_of(0), 0)), 2);
    end();
}

TEST_GROUP("start")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(more_logs_take_no_more_syncs),
        cmocka_unit_test(more_batches_take_no_more_writes),
        cmocka_unit_test(a_larger_journal_takes_no_more_reads),
        cmocka_unit_test(an_unfinished_write_leaves_no_trace),
        cmocka_unit_test(a_torn_end_is_reported_if_the_log_acknowledges_unsynced_records),
        cmocka_unit_test(a_torn_end_is_reported_if_the_journal_is_damaged),
        cmocka_unit_test(bytes_that_no_power_cut_leaves_are_reported_unless_the_journal_has_them),
        cmocka_unit_test(whole_batches_that_the_journal_lacks_are_kept),
        cmocka_unit_test(without_syncfs_each_log_is_synced_on_a_thread),
        cmocka_unit_test(without_syncfs_a_start_needs_no_room_for_side_files),
        cmocka_unit_test(announced_truncations_share_their_syncs_and_are_no_loss),
        cmocka_unit_test(a_full_disk_holds_up_no_truncation),
        cmocka_unit_test(a_log_that_leads_instead_of_truncating_still_notices_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
