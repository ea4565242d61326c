// SPDX-License-Identifier: Apache-2.0
// Damaged ranges: how they are found, read around and remembered.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/checkpoint.h"
#include "storage/repair/log_check.h"
#include "storage/log/log_files.h"
#include "storage/aside/log_cutoff.h"
#include "storage/log/log_purge.h"
#include "storage/small_file.h"
#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

static void flip_and_repair(int batch, size_t byte, enum restart how)
{
    struct replica r;
    replica_init(&r, NULL, true);
    go_down(&r, how);
    flip(&r, batch, byte % r.batch_bytes, (uint8_t)(1U << (byte + (size_t)batch) % 8));
    come_up(&r, how);
    (void)check_all(&r, 300);
    struct plog_damage damage = only_damage(&r);
    bool unindexed = how == KILLED && batch >= BATCHES - PER_SEGMENT; // no sync point has indexed it
    if (damage.from != (batch - unindexed) * RECORDS || damage.to > (unindexed ? END : (batch + 2) * RECORDS))
        fail_msg("batch %d, byte %zu: [%lld, %lld)", batch, byte, (long long)damage.from,
                 (long long)damage.to);
    assert_int_equal(plog_end_offset(r.locks.log), END);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

// The batches are the first, an inner and the last of a segment, those around a new epoch, and one that is
// active.
static void a_flipped_bit_in_any_byte_costs_only_its_batch_and_is_patched(void **state)
{
    static const int batches[] = {0, 3, 7, 8, 10, 11, 36};
    for (size_t i = 0; i < sizeof batches / sizeof *batches; i++)
        for (size_t byte = 0; byte < BATCH_HEADER_BYTES + 4; byte++)
            flip_and_repair(batches[i], byte, (enum restart)((i + byte) % RESTARTS));
}

// Kafka writes them when it converts v0 or v1 messages, and a follower copies them.
static void batches_without_a_leader_epoch_are_not_damage(void **state)
{
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++)
        specs[i] = (struct batch_spec){.count = RECORDS, .epoch = i % 3 == 1 ? -1 : 2 + i / 11};
    for (int flushed = 0; flushed < 2; flushed++) {
        struct replica r;
        replica_init(&r, specs, flushed);
        go_down(&r, KILLED);
        come_up(&r, KILLED);
        (void)check_all(&r, UINT64_MAX);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(plog_end_offset(r.locks.log), END);

        flip(&r, 10, 70, 1);
        (void)check_all(&r, UINT64_MAX);
        go_down(&r, STOPPED);
        come_up(&r, STOPPED);
        assert_int_equal(plog_load(r.locks.log, NULL), 0);
        assert_int_equal(only_damage(&r).to, 11 * RECORDS);
        patch_all(&r);
        assert_whole(&r);
        replica_fini(&r);
    }
}

static void digests_do_not_depend_on_the_steps(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    uint64_t whole = check_all(&r, UINT64_MAX);
    assert_int_equal(check_all(&r, 1), whole);
    assert_int_equal(check_all(&r, 500), whole);
    flip(&r, 5, 70, 1);
    assert_int_not_equal(check_all(&r, 1), whole);
    replica_fini(&r);
}

static void readers_stop_in_front_of_the_damage_and_can_go_on_behind_it(void **state)
{
    for (enum restart how = RUNNING; how < RESTARTS; how++) {
        struct replica r;
        log_offset next;
        replica_init(&r, NULL, true);
        flip(&r, 11, 10, 0x40);
        (void)check_all(&r, UINT64_MAX);
        go_down(&r, how);
        come_up(&r, how);
        assert_int_equal(only_damage(&r).to, 24);
        assert_int_equal(read_at(&r, 16, &next), 0);
        assert_int_equal(next, 22);
        assert_int_equal(read_at(&r, 22, &next), ERR_CORRUPT);
        assert_int_equal(read_at(&r, 23, &next), ERR_CORRUPT);
        assert_int_equal(read_at(&r, 24, &next), 0);
        assert_int_equal(next, 32);
        replica_fini(&r);
    }
}

// Above the recovery point, damage cannot be told from an unfinished write, unless it was known before.
static void recovery_ends_the_log_at_new_damage_among_unflushed_records(void **state)
{
    for (int known = 0; known < 2; known++) {
        struct replica r;
        replica_init(&r, NULL, false);
        flip(&r, 13, 70, 6);
        if (known)
            (void)check_all(&r, UINT64_MAX);
        go_down(&r, KILLED);
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), known ? END : 26);
        assert_int_equal(plog_is_damaged(r.locks.log), known);
        assert_int_equal(vfs_faulty_exists(r.store.disk, segment_path(26, ".cutoff")), !known);
        replica_fini(&r);
    }
}

// No unfinished write looks like that. Release 0.2 never flushed the active segment, however old it was.
static void recovery_keeps_unflushed_records_behind_one_flipped_bit(void **state)
{
    for (size_t i = 0; i < 2 * (size_t)(BATCH_HEADER_BYTES + 4); i++) {
        size_t byte = i / 2;
        int bad = i % 2 ? 35 : 3 * PER_SEGMENT - 1; // the last one of a closed segment
        struct replica r;
        replica_init(&r, NULL, false);
        go_down(&r, KILLED);
        flip(&r, bad, byte, (uint8_t)(1U << byte % 8));
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), END);
        assert_int_equal(only_damage(&r).to, (bad + 1) * RECORDS);
        patch_all(&r);
        assert_whole(&r);
        replica_fini(&r);
    }
}

static void recovery_keeps_flushed_records_behind_damage_that_follows_a_gap(void **state)
{
    static const size_t bytes[] = {11, 16, 18, 70};
    for (size_t i = 0; i < sizeof bytes / sizeof *bytes; i++) {
        struct replica r;
        replica_init(&r, NULL, true);
        r.store.config.cleanup_compact = true;
        assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
        for (log_offset base = END; base < END + 21; base += 7)
            store_append_ok(&r.store, r.locks.log,
                            &(struct batch_spec){.base = base, .count = RECORDS, .epoch = 5});
        assert_int_equal(plog_flush_all(r.locks.log, NULL), 0);
        assert_int_equal(log_dir_checkpoint(r.store.dir, NULL), 0);
        go_down(&r, KILLED);
        flip(&r, BATCHES + 1, bytes[i], 4);
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), END + 14 + RECORDS);
        assert_int_equal(only_damage(&r).from, END + RECORDS);
        replica_fini(&r);
    }
}

// A power failure took the unflushed end of a segment, but left the name of the next one.
static void damage_in_the_last_batch_does_not_span_offsets_that_were_never_flushed(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    store_append_ok(&r.store, r.locks.log, &(struct batch_spec){.base = END, .count = 32, .epoch = 5});
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    go_down(&r, KILLED);
    const char *path = segment_path(END - PER_SEGMENT * RECORDS, ".log");
    struct slice file = vfs_faulty_peek(r.store.disk, path, false);
    vfs_faulty_replace(r.store.disk, path, slice_of(file.data, PER_SEGMENT * r.batch_bytes));
    flip(&r, BATCHES - 1, 70, 4);
    come_up(&r, KILLED);
    assert_int_equal(only_damage(&r).to, END);
    assert_int_equal(plog_end_offset(r.locks.log), END);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

static void a_last_batch_cannot_begin_at_the_end_of_a_clean_stop(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    go_down(&r, STOPPED);
    flip(&r, BATCHES - 1, 7, (END - RECORDS) ^ END);
    // Nothing else may contradict the gap.
    r.store.config.cleanup_compact = true;
    vfs_faulty_replace(r.store.disk, segment_path(END - PER_SEGMENT * RECORDS, ".index"), SLICE_NULL);
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_LIT("damaged"));
    come_up(&r, STOPPED);
    struct plog_recovery report;
    if (plog_load(r.locks.log, NULL) == ERR_CORRUPT)
        assert_int_equal(plog_load_damaged(r.locks.log, &report, NULL), 0);
    assert_true(plog_is_loaded(r.locks.log));
    assert_in_range(plog_end_offset(r.locks.log), END - RECORDS, END);
    replica_fini(&r);
}

static void a_raised_base_offset_behind_damage_does_not_move_the_log_end(void **state)
{
    for (int i = 0; i < 4; i++) {
        bool flushed = i & 1, known = i & 2;
        struct replica r;
        replica_init(&r, NULL, flushed);
        flip(&r, BATCHES - 2, 70, 1);
        if (known)
            (void)check_all(&r, UINT64_MAX);
        go_down(&r, KILLED);
        flip(&r, BATCHES - 1, 4, 2);
        come_up(&r, KILLED);
        assert_in_range(plog_end_offset(r.locks.log), END - 2 * RECORDS, END);
        replica_fini(&r);
    }
}

static void a_failed_recovery_of_a_shortened_log_does_not_hide_the_loss(void **state)
{
    for (int rc = ERR_IO, call = 1; rc != 0; call++) {
        struct replica r;
        struct plog_recovery report;
        replica_init(&r, NULL, true);
        go_down(&r, STOPPED);
        struct slice file = vfs_faulty_peek(r.store.disk, segment_path(64, ".log"), false);
        vfs_faulty_replace(r.store.disk, segment_path(64, ".log"), slice_of(file.data, r.batch_bytes + 70));
        come_up(&r, STOPPED);
        assert_int_equal(plog_load(r.locks.log, NULL), ERR_CORRUPT);
        vfs_faulty_fail(r.store.disk, VFS_CALL_SYNC_DIR, call, ERR_IO, true, false);
        rc = plog_load_damaged(r.locks.log, &report, NULL);
        vfs_faulty_heal(r.store.disk);
        assert_true(rc != 0 || call > 1);
        assert_int_equal(plog_end_offset(r.locks.log), rc ? END : 64 + RECORDS);
        assert_true(rc == 0 || log_dir_is_offline(r.store.dir));
        replica_fini(&r);
    }
}

static void a_flipped_offset_behind_a_damaged_batch_is_not_believed(void **state)
{
    struct replica r;
    replica_init(&r, NULL, false);
    go_down(&r, KILLED);
    flip(&r, BATCHES - 4, 17, 1);   // its checksum
    flip(&r, BATCHES - 3, 6, 0x80); // its base offset
    come_up(&r, KILLED);
    assert_true(plog_end_offset(r.locks.log) <= END);
    replica_fini(&r);
}

static void missing_and_shortened_segments_are_damage_even_in_a_compacted_log(void **state)
{
    for (int i = 0; i < 4; i++) {
        struct replica r;
        enum restart how = i % 2 ? STOPPED : KILLED;
        replica_init(&r, NULL, true);
        r.store.config.cleanup_compact = i >= 2;
        go_down(&r, how);
        remove_segment(&r, 0);
        remove_segment(&r, 32);
        struct slice file = vfs_faulty_peek(r.store.disk, segment_path(48, ".log"), false);
        vfs_faulty_replace(r.store.disk, segment_path(48, ".log"), slice_of(file.data, 3 * r.batch_bytes));
        come_up(&r, how);
        assert_int_equal(plog_load(r.locks.log, NULL), 0);
        struct plog_damage found[3];
        assert_int_equal(plog_damage_list(r.locks.log, found, 3), 3);
        assert_true(found[0].from == 0 && found[0].to == 16 && found[0].missing);
        assert_true(found[1].from == 32 && found[1].to == 48);
        assert_true(found[2].from == 54 && found[2].to == 64);
        patch_all(&r);
        assert_whole(&r);
        replica_fini(&r);
    }
}

// Taken for the log start, its end would be passed on to the replicas that still have it.
static void a_first_segment_that_was_rolled_since_the_last_flush_is_missed(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    store_append_ok(&r.store, r.locks.log, &(struct batch_spec){.base = END, .epoch = 5});
    go_down(&r, KILLED);
    for (log_offset base = 0; base < END; base += PER_SEGMENT * RECORDS)
        remove_segment(&r, base);
    come_up(&r, KILLED);
    assert_int_equal(plog_start_offset(r.locks.log), 0);
    assert_int_equal(only_damage(&r).to, END);
    replica_fini(&r);
}

static void the_first_segment_of_a_log_that_was_never_flushed_is_missed(void **state)
{
    struct replica r;
    replica_init(&r, NULL, false);
    go_down(&r, KILLED);
    remove_segment(&r, 0);
    come_up(&r, KILLED);
    assert_int_equal(plog_start_offset(r.locks.log), 0);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

// Compaction leaves the segment's former version as a .deleted file for a minute.
static void a_first_segment_is_missed_beside_its_deleted_former_version(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    r.store.config.cleanup_compact = true;
    go_down(&r, KILLED);
    remove_segment(&r, 0);
    struct vfs *fs = vfs_faulty_fs(r.store.disk);
    assert_int_equal(small_file_write(fs, segment_path(0, ".log.deleted"), r.source, NULL), 0);
    come_up(&r, KILLED);
    assert_int_equal(plog_start_offset(r.locks.log), 0);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

static void a_first_segment_is_missed_by_its_indexes_if_the_checksums_are_damaged_too(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    go_down(&r, KILLED);
    vfs_faulty_replace(r.store.disk, segment_path(0, ".log"), SLICE_NULL);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, "/data/t-0/checksums", 20, 1), 0);
    come_up(&r, KILLED);
    assert_int_equal(plog_start_offset(r.locks.log), 0);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

static void a_missing_first_segment_is_patched_when_the_log_starts_inside_a_batch(void **state)
{
    for (enum restart how = STOPPED; how <= KILLED; how++) {
        struct replica r;
        replica_init(&r, NULL, true);
        assert_int_equal(plog_advance_start(r.locks.log, 5, NULL), 0);
        assert_int_equal(log_dir_checkpoint(r.store.dir, NULL), 0);
        go_down(&r, how);
        remove_segment(&r, 0);
        come_up(&r, how);
        assert_int_equal(plog_load(r.locks.log, NULL), 0);
        assert_true(plog_is_damaged(r.locks.log));
        patch_all(&r);
        go_down(&r, KILLED);
        come_up(&r, KILLED);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(plog_start_offset(r.locks.log), 5);
        assert_int_equal(store_verify(r.locks.log), BATCHES - 2);
        replica_fini(&r);
    }
}

static void a_log_that_was_begun_anew_misses_nothing_wherever_the_process_dies(void **state)
{
    for (int rc = ERR_IO, call = 1; rc != 0; call++) {
        struct replica r;
        replica_init(&r, NULL, true);
        vfs_faulty_fail(r.store.disk, VFS_CALL_CREATE, call, ERR_IO, true, false);
        rc = plog_truncate_fully(r.locks.log, 2 * END, NULL);
        vfs_faulty_heal(r.store.disk);
        go_down(&r, KILLED);
        come_up(&r, KILLED);
        assert_false(plog_is_damaged(r.locks.log));
        replica_fini(&r);
    }
}

static void a_shortened_segment_is_no_sign_that_tombstones_were_removed(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    r.store.config.cleanup_compact = true;
    for (int i = 1; i <= 3; i++)
        store_append_ok(&r.store, r.locks.log, &(struct batch_spec){.base = END + 2 * i, .epoch = 5});
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    go_down(&r, STOPPED);
    struct slice file = vfs_faulty_peek(r.store.disk, segment_path(64, ".log"), false);
    vfs_faulty_replace(r.store.disk, segment_path(64, ".log"), slice_of(file.data, file.len - 5));
    come_up(&r, STOPPED);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    assert_int_equal(only_damage(&r).to, END + 7);
    assert_int_equal(plog_purged_below(r.locks.log), 0);
    replica_fini(&r);
}

static void a_reader_does_not_skip_a_missing_segment_that_the_load_has_not_noticed(void **state)
{
    struct replica r;
    log_offset next;
    replica_init(&r, NULL, true);
    go_down(&r, STOPPED);
    remove_segment(&r, 32);
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
    come_up(&r, STOPPED);
    assert_int_equal(read_at(&r, 32, &next), ERR_CORRUPT);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(only_damage(&r).to, 48);
    replica_fini(&r);
}

static void segments_that_retention_removed_are_not_missed_after_a_crash(void **state)
{
    struct replica r;
    struct plog_pending_deletion pending;
    replica_init(&r, NULL, true);
    assert_int_equal(plog_advance_start(r.locks.log, 32, NULL), 0);
    assert_int_equal(plog_drop_below_start(r.locks.log, &pending, NULL), 0);
    plog_pending_deletion_remove(&pending);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_false(plog_is_damaged(r.locks.log));
    assert_int_equal(plog_start_offset(r.locks.log), 32);
    replica_fini(&r);
}

static void segments_that_other_software_removed_are_not_missed(void **state)
{
    for (enum restart how = STOPPED; how < RESTARTS; how++) {
        struct replica r;
        replica_init(&r, NULL, true);
        r.store.config.cleanup_compact = true;
        go_down(&r, how);
        remove_segment(&r, 0);  // its retention
        remove_segment(&r, 32); // its cleaner
        vfs_faulty_replace(r.store.disk, "/data/" CHECKPOINT_RECOVERY_POINT, SLICE_LIT("0\n1\nt 0 80\n"));
        come_up(&r, how);
        (void)check_all(&r, UINT64_MAX);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(plog_start_offset(r.locks.log), 16);
        assert_int_equal(plog_purged_below(r.locks.log), 48);
        replica_fini(&r);
    }
}

static void init_compacted_without_segment(struct replica *r, log_offset base)
{
    replica_init(r, NULL, true);
    r->store.config.cleanup_compact = true;
    go_down(r, STOPPED);
    remove_segment(r, base);
    come_up(r, STOPPED);
    assert_int_equal(plog_load(r->locks.log, NULL), 0);
    assert_int_equal(only_damage(r).from, base);
}

static void a_check_that_ends_in_front_of_missing_records_does_not_forget_them(void **state)
{
    struct replica r;
    struct plog_check_result result;
    init_compacted_without_segment(&r, 32);
    struct plog_check_args args = {.from = 16, .bound = 32, .max_bytes = UINT64_MAX};
    assert_int_equal(plog_check(&r.owner, &args, &result, NULL), 0);
    assert_int_equal(only_damage(&r).from, 32);
    replica_fini(&r);
}

// Both make one range. What is left of it once the batch is good again must not pass for a gap.
static void a_missing_segment_behind_a_bad_batch_outlasts_it(void **state)
{
    for (int i = 0; i < 8; i++) {
        struct replica r;
        enum restart how = i % 2 ? STOPPED : KILLED;
        replica_init(&r, NULL, true);
        r.store.config.cleanup_compact = true;
        flip(&r, 15, 70, 1);
        if (i & 2)
            (void)check_all(&r, UINT64_MAX);
        go_down(&r, how);
        remove_segment(&r, 32);
        come_up(&r, how);
        (void)check_all(&r, UINT64_MAX);
        if (i & 4) {
            go_down(&r, STOPPED);
            come_up(&r, STOPPED);
            (void)check_all(&r, UINT64_MAX);
        }
        flip(&r, 15, 70, 1);
        (void)check_all(&r, UINT64_MAX);
        assert_int_equal(only_damage(&r).to, 48);
        replica_fini(&r);
    }
}

static void a_segment_that_was_shortened_in_use_stays_damaged_without_the_checksums(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    r.store.config.cleanup_compact = true;
    struct slice file = vfs_faulty_peek(r.store.disk, segment_path(48, ".log"), false);
    vfs_faulty_replace(r.store.disk, segment_path(48, ".log"), slice_of(file.data, 3 * r.batch_bytes));
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(only_damage(&r).to, 64);
    go_down(&r, KILLED);
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_LIT("damaged"));
    come_up(&r, KILLED);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(only_damage(&r).to, 64);
    replica_fini(&r);
}

// The next load would take a gap that compaction has left there for the old damage.
static void a_truncation_removes_the_stored_damage(void **state)
{
    for (int fully = 0; fully < 2; fully++) {
        struct replica r;
        init_compacted_without_segment(&r, 32);
        assert_true(vfs_faulty_exists(r.store.disk, "/data/t-0/" LOG_DAMAGE_NAME));
        assert_int_equal((fully ? plog_truncate_fully : plog_truncate_to)(r.locks.log, 20, NULL), 0);
        assert_false(vfs_faulty_exists(r.store.disk, "/data/t-0/" LOG_DAMAGE_NAME));
        replica_fini(&r);
    }
}

static int truncate_to_cutoff(struct replica *r, log_offset offset)
{
    struct plog_cutoff cutoff = {.reason = ASIDE_UNCONFIRMED, .offset = offset};
    int rc = plog_cutoff_begin(r->locks.log, &cutoff, NULL);
    if (rc == 0)
        rc = plog_cutoff_run(&cutoff, NULL);
    if (rc == 0)
        rc = plog_truncate_to_cutoff(r->locks.log, &cutoff, NULL);
    plog_cutoff_fini(&cutoff);
    return rc;
}

// The bad header is in a closed or the active segment, and in front of, at or behind the cut.
static void a_truncation_that_meets_unknown_damage_keeps_the_directory_online(void **state)
{
    for (int saves_cutoff = 0; saves_cutoff < 2; saves_cutoff++) {
        for (int bad = 24; bad < BATCHES; bad++) {
            for (int cut = bad; cut <= bad + 2 && cut < BATCHES; cut++) {
                struct replica r;
                replica_init(&r, NULL, true);
                flip(&r, bad, 16, 1);
                log_offset offset = (log_offset)cut * RECORDS;
                assert_int_equal(saves_cutoff ? truncate_to_cutoff(&r, offset)
                                              : plog_truncate_to(r.locks.log, offset, NULL),
                                 0);
                assert_in_range(plog_end_offset(r.locks.log), bad * RECORDS, offset);
                (void)check_all(&r, UINT64_MAX);
                patch_all(&r);
                assert_int_equal(store_verify(r.locks.log), plog_end_offset(r.locks.log) / RECORDS);
                replica_fini(&r);
            }
        }
    }
}

// Batches 32 to 35 are two finished transactions of the active segment, and 36 is cut off.
static void truncate_behind_transactions(int bad, size_t byte)
{
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++) {
        bool marker = i >= 32 && i % 2;
        specs[i] = (struct batch_spec){.count = marker ? 1 : RECORDS,
                                       .producer = i < 32 ? 0 : 1 + (i - 32) / 2,
                                       .transactional = i >= 32,
                                       .marker = marker};
    }
    struct replica r;
    replica_init(&r, specs, true);
    struct partition_log *log = r.locks.log;
    log_offset segment, starts[] = {64, 66, 67, 69}, cut = 70;
    uint64_t pos;
    assert_int_equal(plog_locate(log, starts[bad], &segment, &pos, NULL), 0);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(segment, ".log"), pos + byte, 0x10), 0);
    assert_int_equal(plog_truncate_to(log, cut, NULL), 0);
    (void)check_all(&r, UINT64_MAX);
    patch_all(&r);
    log_offset end = plog_end_offset(log);
    assert_in_range(end, bad == 3 ? starts[bad] : cut, cut);
    log_offset open = plog_first_unstable(log, end);
    if (open != (end == cut ? -1 : starts[2]))
        fail_msg("batch %d, byte %zu: a transaction is open from offset %lld", bad, byte, (long long)open);
    replica_fini(&r);
}

static void a_truncation_behind_unknown_damage_reopens_no_transaction(void **state)
{
    for (int bad = 0; bad < 4; bad++)
        for (size_t byte = 0; byte < BATCH_HEADER_BYTES + 10; byte++)
            truncate_behind_transactions(bad, byte);
}

// The log has no producers. It may end early only by the damaged batch.
static void truncate_near_flipped_bit(int bad, size_t byte, uint8_t mask)
{
    struct replica r;
    replica_init(&r, NULL, true);
    log_offset cut = 37 * RECORDS;
    flip(&r, bad, byte, mask);
    assert_int_equal(plog_truncate_to(r.locks.log, cut, NULL), 0);
    log_offset end = plog_end_offset(r.locks.log);
    if (end != cut && !(bad == 36 && end == cut - RECORDS))
        fail_msg("batch %d, byte %zu, mask %d: the log ends at %lld", bad, byte, mask, (long long)end);
    (void)check_all(&r, UINT64_MAX);
    patch_all(&r);
    assert_false(plog_is_damaged(r.locks.log));
    replica_fini(&r);
}

static void a_flipped_bit_does_not_move_a_truncation(void **state)
{
    static const size_t bytes[] = {6, 7, 11, 26}; // of the base offset, the length and the last offset delta
    for (int bad = 34; bad <= 38; bad++)
        for (size_t i = 0; i < sizeof bytes / sizeof *bytes; i++)
            for (int bit = 0; bit < 8; bit++)
                truncate_near_flipped_bit(bad, bytes[i], (uint8_t)(1U << bit));
}

// Batches 28 to 35 are four finished transactions, in a closed and in the active segment.
static void load_without_snapshots(int bad, size_t byte, enum restart how)
{
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++) {
        bool in_txn = i >= 28 && i < 36, marker = in_txn && i % 2;
        specs[i] = (struct batch_spec){.count = marker ? 1 : RECORDS,
                                       .producer = in_txn ? 1 + (i - 28) / 2 : 0,
                                       .transactional = in_txn,
                                       .marker = marker};
    }
    struct replica r;
    replica_init(&r, specs, true);
    log_offset segment, end = plog_end_offset(r.locks.log);
    uint64_t pos;
    assert_int_equal(plog_locate(r.locks.log, 28 * RECORDS + bad / 2 * 3 + bad % 2 * 2, &segment, &pos, NULL),
                     0);
    go_down(&r, how);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(segment, ".log"), pos + byte, 0x10), 0);
    for (log_offset at = segment + 1; at <= end; at++)
        (void)vfs_faulty_corrupt(r.store.disk, segment_path(at, ".snapshot"), 3, 1);
    come_up(&r, how);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    (void)check_all(&r, UINT64_MAX);
    patch_all(&r);
    assert_int_equal(plog_end_offset(r.locks.log), end);
    log_offset open = plog_first_unstable(r.locks.log, end);
    if (open != -1)
        fail_msg("batch %d, byte %zu: a transaction is open from offset %lld", bad, byte, (long long)open);
    replica_fini(&r);
}

static void a_replay_over_unknown_damage_reopens_no_transaction(void **state)
{
    for (int bad = 0; bad < 8; bad++)
        for (size_t byte = 0; byte < BATCH_HEADER_BYTES + 10; byte++)
            load_without_snapshots(bad, byte, (bad + byte) % 2 ? STOPPED : KILLED);
}

static void rebuild_epochs_over_flipped_bit(int bad, size_t byte, uint8_t mask)
{
    struct replica r;
    replica_init(&r, NULL, true);
    go_down(&r, STOPPED);
    flip(&r, bad, byte, mask);
    vfs_faulty_replace(r.store.disk, "/data/t-0/leader-epoch-checkpoint", SLICE_NULL);
    come_up(&r, STOPPED);
    (void)check_all(&r, UINT64_MAX);
    patch_all(&r);
    for (int i = 0; i < BATCHES; i++)
        if (plog_epoch_of(r.locks.log, i * RECORDS) != 2 + i / 11)
            fail_msg("batch %d, byte %zu, mask %d: batch %d is in epoch %d", bad, byte, mask, i,
                     plog_epoch_of(r.locks.log, i * RECORDS));
    replica_fini(&r);
}

static void a_flipped_bit_stays_out_of_a_rebuilt_epoch_history(void **state)
{
    static const int batches[] = {13, 14, 15, 16, 19, 25, 31};
    static const size_t bytes[] = {7, 11, 15}; // of the base offset, the length and the epoch
    for (size_t i = 0; i < sizeof batches / sizeof *batches; i++)
        for (size_t k = 0; k < sizeof bytes / sizeof *bytes; k++)
            for (int bit = 0; bit < 8; bit++)
                rebuild_epochs_over_flipped_bit(batches[i], bytes[k], (uint8_t)(1U << bit));
}

// Only the history shows that the last batch has a wrong epoch, and only below the recovery point.
static void the_last_batch_of_a_damaged_log_stays_synced_over_a_clean_stop(void **state)
{
    for (enum restart next = STOPPED; next <= KILLED; next++) {
        struct replica r;
        replica_init(&r, NULL, true);
        flip(&r, BATCHES - 1, 12, 1);
        (void)check_all(&r, UINT64_MAX);
        go_down(&r, STOPPED);
        come_up(&r, STOPPED);
        go_down(&r, next);
        come_up(&r, next);
        assert_int_equal(plog_recovery_point(r.locks.log), END);
        (void)check_all(&r, UINT64_MAX);
        assert_int_equal(only_damage(&r).to, END);
        patch_all(&r);
        assert_whole(&r);
        replica_fini(&r);
    }
}

static void a_log_that_started_over_does_not_miss_its_old_segments(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    assert_int_equal(plog_truncate_fully(r.locks.log, 32, NULL), 0);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_false(plog_is_damaged(r.locks.log));
    replica_fini(&r);
}

static void damage_ends_with_a_truncation_a_new_log_start_or_a_good_reading(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    flip(&r, 2, 70, 1);
    flip(&r, 20, 70, 1);
    flip(&r, 29, 70, 1);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_truncate_to(r.locks.log, 60, NULL), 0);
    assert_int_equal(plog_end_offset(r.locks.log), 58); // a log cannot end in damage
    assert_int_equal(plog_advance_start(r.locks.log, 6, NULL), 0);
    assert_int_equal(only_damage(&r).from, 40);
    flip(&r, 20, 70, 1);
    (void)check_all(&r, 1);
    assert_false(plog_is_damaged(r.locks.log));
    replica_fini(&r);
}

TEST_GROUP("damage")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_flipped_bit_in_any_byte_costs_only_its_batch_and_is_patched),
        cmocka_unit_test(batches_without_a_leader_epoch_are_not_damage),
        cmocka_unit_test(the_last_batch_of_a_damaged_log_stays_synced_over_a_clean_stop),
        cmocka_unit_test(digests_do_not_depend_on_the_steps),
        cmocka_unit_test(readers_stop_in_front_of_the_damage_and_can_go_on_behind_it),
        cmocka_unit_test(recovery_ends_the_log_at_new_damage_among_unflushed_records),
        cmocka_unit_test(recovery_keeps_unflushed_records_behind_one_flipped_bit),
        cmocka_unit_test(recovery_keeps_flushed_records_behind_damage_that_follows_a_gap),
        cmocka_unit_test(damage_in_the_last_batch_does_not_span_offsets_that_were_never_flushed),
        cmocka_unit_test(a_last_batch_cannot_begin_at_the_end_of_a_clean_stop),
        cmocka_unit_test(a_raised_base_offset_behind_damage_does_not_move_the_log_end),
        cmocka_unit_test(a_failed_recovery_of_a_shortened_log_does_not_hide_the_loss),
        cmocka_unit_test(a_flipped_offset_behind_a_damaged_batch_is_not_believed),
        cmocka_unit_test(missing_and_shortened_segments_are_damage_even_in_a_compacted_log),
        cmocka_unit_test(a_first_segment_that_was_rolled_since_the_last_flush_is_missed),
        cmocka_unit_test(the_first_segment_of_a_log_that_was_never_flushed_is_missed),
        cmocka_unit_test(a_first_segment_is_missed_beside_its_deleted_former_version),
        cmocka_unit_test(a_first_segment_is_missed_by_its_indexes_if_the_checksums_are_damaged_too),
        cmocka_unit_test(a_missing_first_segment_is_patched_when_the_log_starts_inside_a_batch),
        cmocka_unit_test(a_log_that_was_begun_anew_misses_nothing_wherever_the_process_dies),
        cmocka_unit_test(a_shortened_segment_is_no_sign_that_tombstones_were_removed),
        cmocka_unit_test(a_reader_does_not_skip_a_missing_segment_that_the_load_has_not_noticed),
        cmocka_unit_test(segments_that_retention_removed_are_not_missed_after_a_crash),
        cmocka_unit_test(segments_that_other_software_removed_are_not_missed),
        cmocka_unit_test(a_check_that_ends_in_front_of_missing_records_does_not_forget_them),
        cmocka_unit_test(a_missing_segment_behind_a_bad_batch_outlasts_it),
        cmocka_unit_test(a_segment_that_was_shortened_in_use_stays_damaged_without_the_checksums),
        cmocka_unit_test(a_truncation_removes_the_stored_damage),
        cmocka_unit_test(a_truncation_that_meets_unknown_damage_keeps_the_directory_online),
        cmocka_unit_test(a_truncation_behind_unknown_damage_reopens_no_transaction),
        cmocka_unit_test(a_flipped_bit_does_not_move_a_truncation),
        cmocka_unit_test(a_replay_over_unknown_damage_reopens_no_transaction),
        cmocka_unit_test(a_flipped_bit_stays_out_of_a_rebuilt_epoch_history),
        cmocka_unit_test(a_log_that_started_over_does_not_miss_its_old_segments),
        cmocka_unit_test(damage_ends_with_a_truncation_a_new_log_start_or_a_good_reading),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
