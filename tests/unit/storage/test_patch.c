// SPDX-License-Identifier: Apache-2.0
// Patching damaged ranges from another replica, and the transactions in them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>
#include <zlib.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/repair/log_check.h"
#include "storage/repair/log_patch_impl.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/log/log_purge.h"
#include "storage/log/log_retain.h"
#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

// ---- patches ----------------------------------------------------------------------------------------------
// A read begins at the index entry in front of its offset, which may lie below the log start.
static void damage_below_the_log_start_does_not_block_the_records_behind_it(void **state)
{
    for (int batch = 0; batch < PER_SEGMENT - 1; batch++) {
        struct replica r;
        log_offset next, start = (log_offset)(batch + 1) * RECORDS;
        replica_init(&r, NULL, true);
        assert_int_equal(plog_advance_start(r.locks.log, start, NULL), 0);
        flip(&r, batch, 10, 1); // its length
        (void)check_all(&r, UINT64_MAX);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(read_at(&r, start, &next), 0);
        assert_true(next > start);
        replica_fini(&r);
    }
}

static void a_patch_refuses_batches_that_do_not_fit(void **state)
{
    static const struct batch_spec wrong[] = {{.base = 22, .count = 2, .epoch = 3},  // too early
                                              {.base = 26, .count = 2, .epoch = 3},  // leaves a gap
                                              {.base = 24, .count = 3, .epoch = 3},  // too long
                                              {.base = 24, .count = 2, .epoch = 9}}; // of another history
    struct replica r;
    struct plog_patch *patch;
    replica_init(&r, NULL, true);
    flip(&r, 12, 70, 1);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, 0, 0, &patch, NULL), ERR_NOTFOUND);
    assert_int_equal(plog_patch_begin(&r.owner, 24, 0, &patch, NULL), 0);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct slice batch = batch_make(&wrong[i]);
        assert_int_equal(plog_patch_add(patch, batch, NULL), ERR_MALFORMED);
        batch_free(batch);
    }
    assert_int_equal(plog_patch_add(patch, fetch(&r, 24, 5), NULL), 0);
    assert_int_equal(plog_truncate_to(r.locks.log, 30, NULL), 0);
    assert_int_equal(plog_patch_commit(patch, NULL), ERR_CANCELED);
    assert_int_equal(only_damage(&r).from, 24);
    replica_fini(&r);
}

#define BLOCK 4096U
enum block_fault { ZEROS, GARBAGE, FOREIGN, UNREADABLE, BLOCK_FAULTS };

// One active segment of several blocks, with several batches in each extent.
static void init_with_blocks(struct replica *r)
{
    replica_init(r, NULL, true);
    r->store.config.index_interval_bytes = BLOCK;
    go_down(r, STOPPED);
    come_up(r, STOPPED);
    assert_int_equal(plog_roll(r->locks.log, r->store.now, NULL), 0);
    while (vfs_faulty_peek(r->store.disk, segment_path((log_offset)END, ".log"), false).len < 6 * BLOCK)
        store_append_ok(&r->store, r->locks.log,
                        &(struct batch_spec){.base = plog_end_offset(r->locks.log), .count = 9, .epoch = 5});
    mem_free((void *)(uintptr_t)r->source.data);
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
}

static void spoil_block(struct replica *r, uint64_t block, enum block_fault fault)
{
    uint8_t bytes[BLOCK];
    memset(bytes, fault == GARBAGE ? 0x5a : 0, sizeof bytes);
    if (fault == FOREIGN)
        memcpy(bytes, r->source.data, sizeof bytes);
    const char *path = segment_path((log_offset)END, ".log");
    assert_int_equal(fault == UNREADABLE
                         ? vfs_faulty_lose_block(r->store.disk, path, block * BLOCK)
                         : vfs_faulty_overwrite(r->store.disk, path, block * BLOCK, slice_of(bytes, BLOCK)),
                     0);
}

static void a_bad_block_is_restored_in_place_on_a_full_disk(void **state)
{
    for (enum block_fault fault = 0; fault < BLOCK_FAULTS; fault++) {
        for (uint64_t block = 0; block < 6; block++) {
            struct replica r;
            init_with_blocks(&r);
            spoil_block(&r, block, fault);
            (void)check_all(&r, UINT64_MAX);
            vfs_faulty_fail(r.store.disk, VFS_CALL_CREATE, 1, ERR_NOSPACE, true, false);
            assert_int_equal(try_patch(&r, only_damage(&r).from, 100), 0);
            assert_int_equal(plog_active_base(r.locks.log), END);
            assert_whole(&r);
            replica_fini(&r);
        }
    }
}

// Mends the first damaged range of `r` with the remains of `source`.
static int mend_from(struct replica *r, struct replica *source, log_offset committed)
{
    struct plog_patch *patch;
    struct plog_range remains;
    assert_int_equal(plog_patch_begin(&r->owner, only_damage(r).from, 0, &patch, NULL), 0);
    assert_true(plog_remains_find(source->locks.log, only_damage(source).from, &remains));
    uint8_t *bytes = mem_alloc(remains.len);
    plog_remains_copy(&remains, bytes);
    plog_patch_mend(patch, slice_of(bytes, remains.len), committed);
    mem_free(bytes);
    plog_range_release(&remains);
    return plog_patch_commit(patch, NULL);
}

static void two_replicas_that_are_damaged_in_one_extent_mend_each_other(void **state)
{
    static const size_t fields[] = {7, 10, 15, 16, 18, 70}; // offset, length, epoch, magic, checksum, records
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        struct replica r[2];
        for (int k = 0; k < 2; k++) {
            init_with_blocks(&r[k]);
            const char *path = segment_path((log_offset)END, ".log");
            size_t size = batch_size(fetch(&r[k], (log_offset)END, 1).data);
            for (size_t batch = 1 + (size_t)k; batch < 4; batch += 2)
                assert_int_equal(vfs_faulty_corrupt(r[k].store.disk, path, batch * size + fields[i], 1), 0);
            (void)check_all(&r[k], UINT64_MAX);
        }
        assert_int_equal(mend_from(&r[0], &r[1], (log_offset)END + 17),
                         ERR_AGAIN); // its copy is not committed
        assert_int_equal(mend_from(&r[0], &r[1], INT64_MAX), 0);
        assert_false(plog_is_damaged(r[0].locks.log));
        for (int k = 0; k < 2; k++) {
            patch_all(&r[k]);
            assert_whole(&r[k]);
        }
        replica_fini(&r[0]);
        replica_fini(&r[1]);
    }
}

static void a_batch_that_the_source_contradicts_is_not_kept_by_mending(void **state)
{
    struct replica r;
    struct plog_patch *patch;
    init_with_blocks(&r);
    struct slice other =
        batch_make(&(struct batch_spec){.base = (log_offset)END, .count = 9, .epoch = 5, .fill = 'u'});
    assert_int_equal(vfs_faulty_overwrite(r.store.disk, segment_path((log_offset)END, ".log"), 0, other), 0);
    assert_int_equal(
        vfs_faulty_corrupt(r.store.disk, segment_path((log_offset)END, ".log"), other.len + 70, 1), 0);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, (log_offset)END, 0, &patch, NULL), 0);
    plog_patch_mend(patch, fetch(&r, (log_offset)END, 3), INT64_MAX);
    assert_int_equal(plog_patch_commit(patch, NULL), ERR_AGAIN);
    patch_all(&r);
    assert_whole(&r);
    batch_free(other);
    replica_fini(&r);
}

static void mending_keeps_no_batch_whose_epoch_the_partition_has_not_had(void **state)
{
    struct replica r;
    struct plog_patch *patch;
    replica_init(&r, NULL, true);
    flip(&r, BATCHES - 1, 14, 0x20);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, END - RECORDS, 0, &patch, NULL), 0);
    epoch_cache_clear(&patch->history);
    plog_patch_limit_epochs(patch, 5);
    plog_patch_mend(patch, SLICE_NULL, INT64_MAX);
    assert_int_equal(plog_patch_next(patch), END - RECORDS);
    plog_patch_mend(patch, fetch(&r, END - RECORDS, 1), INT64_MAX);
    assert_int_equal(plog_patch_commit(patch, NULL), 0);
    assert_whole(&r);
    replica_fini(&r);
}

// Behind its damage, the source has another file's batch of that offset in front of its own.
static void mending_takes_from_behind_damage_only_the_batch_that_was_lost(void **state)
{
    struct replica r;
    struct plog_patch *patch;
    struct strbuf remains = {0};
    init_with_blocks(&r);
    struct slice own = fetch(&r, (log_offset)END, 1);
    uint8_t *other = mem_dup(own.data, own.len);
    other[own.len - 2] ^= 0xff;
    batch_seal(other);
    strbuf_add(&remains, "damage", strlen("damage"));
    strbuf_add(&remains, other, own.len);
    strbuf_add(&remains, own.data, own.len);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path((log_offset)END, ".log"), 70, 1), 0);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, (log_offset)END, 0, &patch, NULL), 0);
    plog_patch_mend(patch, strbuf_slice(&remains), INT64_MAX);
    assert_int_equal(plog_patch_commit(patch, NULL), 0);
    assert_whole(&r);
    mem_free(other);
    strbuf_fini(&remains);
    replica_fini(&r);
}

static void a_part_of_a_range_does_not_replace_the_good_batches_in_the_rest(void **state)
{
    struct replica r;
    init_with_blocks(&r);
    spoil_block(&r, 5, ZEROS);
    (void)check_all(&r, UINT64_MAX);
    struct plog_damage damage = only_damage(&r);
    assert_int_equal(try_patch(&r, damage.from, 1), ERR_AGAIN);
    assert_int_equal(only_damage(&r).from, damage.from);
    replica_fini(&r);
}

#define RUN_BEHIND_A_GAP 0x1d // END, END + 2, END + 3 and END + 4

// Adds a segment with a batch of one record at END + i for each bit i. Returns the size of a batch.
static size_t init_with_offsets(struct replica *r, unsigned bits)
{
    size_t size = 0;
    replica_init(r, NULL, true);
    r->store.config.cleanup_compact = true;
    go_down(r, STOPPED);
    come_up(r, STOPPED);
    assert_int_equal(plog_roll(r->locks.log, r->store.now, NULL), 0);
    for (; bits != 0; bits &= bits - 1) {
        log_offset base = END + __builtin_ctz(bits);
        struct slice batch = batch_make(&(struct batch_spec){.base = base, .epoch = 5});
        assert_int_equal(plog_append_copied(r->locks.log, batch, r->store.now, NULL), 0);
        size = batch.len;
        batch_free(batch);
    }
    mem_free((void *)(uintptr_t)r->source.data);
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
    return size;
}

static void flip_in_run(struct replica *r, size_t pos)
{
    assert_int_equal(vfs_faulty_corrupt(r->store.disk, segment_path((log_offset)END, ".log"), pos, 1), 0);
}

// END + 3 becomes END + 2, which looks as if the batch in front of it had been raised from END + 1.
static void a_lowered_base_offset_behind_a_gap_does_not_cost_the_batch_before_it(void **state)
{
    struct replica r;
    size_t size = init_with_offsets(&r, RUN_BEHIND_A_GAP);
    flip_in_run(&r, 2 * size + 7);
    (void)check_all(&r, UINT64_MAX);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

// The source still has END + 1, which is as long as the damaged END + 2.
static void a_less_compacted_source_does_not_pass_for_the_same_bytes(void **state)
{
    struct replica r;
    struct plog_patch *patch;
    size_t size = init_with_offsets(&r, RUN_BEHIND_A_GAP);
    struct slice removed = batch_make(&(struct batch_spec){.base = END + 1, .epoch = 5});
    flip_in_run(&r, size + 70);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, END + 1, 0, &patch, NULL), 0);
    plog_patch_mend(patch, removed, INT64_MAX);
    assert_int_equal(plog_patch_commit(patch, NULL), ERR_AGAIN);
    assert_int_equal(plog_patch_begin(&r.owner, END + 1, 0, &patch, NULL), 0);
    assert_int_equal(plog_patch_add(patch, removed, NULL), 0);
    assert_int_equal(plog_patch_add(patch, fetch(&r, END + 2, 3), NULL), 0);
    assert_false(plog_patch_may_restore(patch));
    assert_int_equal(plog_patch_commit(patch, NULL), 0);
    assert_int_equal(store_verify(r.locks.log), BATCHES + 5);
    batch_free(removed);
    replica_fini(&r);
}

// The source still has END + 1, and has purged END + 3, which this log still has intact.
static void a_source_that_lacks_other_records_does_not_pass_for_the_same_bytes(void **state)
{
    for (log_offset shift = 0; shift < 2; shift++) {
        struct replica r;
        struct plog_patch *patch;
        size_t size = init_with_offsets(&r, RUN_BEHIND_A_GAP);
        assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
        go_down(&r, STOPPED);
        uint8_t index[8] = {[3] = 4}; // the first three batches are one extent
        bytes_store_be32(index + 4, (uint32_t)(3 * size));
        vfs_faulty_replace(r.store.disk, segment_path((log_offset)END, ".index"),
                           slice_of(index, sizeof index));
        vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
        come_up(&r, STOPPED);
        flip_in_run(&r, size + 70);
        (void)check_all(&r, UINT64_MAX);
        assert_int_equal(plog_patch_begin(&r.owner, (log_offset)END, 0, &patch, NULL), 0);
        const log_offset bases[] = {(log_offset)END, END + 2 - shift, END + 3 - shift, END + 4};
        for (size_t i = 0; i < 4 && plog_patch_next(patch) >= 0; i++) {
            struct slice batch = batch_make(&(struct batch_spec){.base = bases[i], .epoch = 5});
            assert_int_equal(plog_patch_add(patch, batch, NULL), 0);
            batch_free(batch);
        }
        assert_int_equal(plog_patch_may_restore(patch), shift == 0);
        plog_patch_abort(patch);
        replica_fini(&r);
    }
}

// Every pattern of gaps among seven offsets. A flip that stays inside a gap cannot be noticed.
static void no_flipped_base_offset_among_gaps_makes_a_patch_drop_a_batch(void **state)
{
    for (unsigned pattern = 1; pattern < 128; pattern++) {
        for (int flip = 0; flip < 4 * __builtin_popcount(pattern); flip++) {
            struct replica r;
            size_t size = init_with_offsets(&r, pattern | 3U << 7);
            size_t pos = (size_t)(flip / 4) * size + 7;
            assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path((log_offset)END, ".log"), pos,
                                                (uint8_t)(1U << flip % 4)),
                             0);
            (void)check_all(&r, UINT64_MAX);
            if (plog_is_damaged(r.locks.log)) {
                patch_all(&r);
                assert_whole(&r);
            }
            replica_fini(&r);
        }
    }
}

static bool fail_while_a_lost_segment_is_found(enum vfs_call kind, uint64_t n, int err, bool healed)
{
    struct replica r;
    struct plog_recovery report;
    (void)init_with_offsets(&r, RUN_BEHIND_A_GAP);
    go_down(&r, STOPPED);
    remove_segment(&r, 32);
    store_open_dir(&r.store);
    vfs_faulty_fail(r.store.disk, kind, n, err, true, true);
    bool opened = store_try_reopen(&r.store, "t", true, &report, &r.locks.log, NULL) == 0;
    bool loaded = opened && plog_load(r.locks.log, NULL) == 0, failed = vfs_faulty_failed(r.store.disk) > 0;
    if (loaded && healed && !log_dir_is_offline(r.store.dir)) {
        vfs_faulty_heal(r.store.disk);
        assert_int_equal(plog_flush_all(r.locks.log, NULL), 0);
    }
    if (opened)
        plog_drop(r.locks.log);
    store_drop_dir(&r.store);
    vfs_faulty_heal(r.store.disk);
    vfs_faulty_kill(r.store.disk);
    come_up(&r, KILLED);
    assert_int_equal(only_damage(&r).from, 32);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
    return failed;
}

// Only the side files tell it from a gap.
static void a_lost_segment_of_a_compacted_log_is_remembered_on_a_full_or_failing_disk(void **state)
{
    for (int healed = 0; healed < 2; healed++)
        for (uint64_t n = 1; fail_while_a_lost_segment_is_found(VFS_CALL_WRITE, n, ERR_NOSPACE, healed);)
            n++;
    for (uint64_t n = 1; fail_while_a_lost_segment_is_found(VFS_CALL_ANY, n, ERR_IO, false);)
        n++;
}

// Its patch writes the segment anew, with the good batches too.
static void cut_inside_last_batch(struct replica *r, log_offset base)
{
    const char *path = segment_path(base, ".log");
    struct slice bytes = vfs_faulty_peek(r->store.disk, path, false);
    vfs_faulty_replace(r->store.disk, path, slice_of(bytes.data, bytes.len - 1));
}

static void a_power_failure_at_any_call_of_a_patch_loses_nothing(void **state)
{
    bool failed = true;
    for (uint64_t n = 1; failed; n++) {
        for (uint64_t seed = 0; seed < 12; seed++) {
            struct replica r;
            replica_init(&r, NULL, true);
            go_down(&r, STOPPED);
            if (seed >= 8)
                cut_inside_last_batch(&r, 32);
            else if (seed % 2)
                remove_segment(&r, 32);
            else
                flip(&r, 18, 70, 1);
            come_up(&r, STOPPED);
            (void)check_all(&r, UINT64_MAX);
            vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, n, ERR_IO, true, true);
            (void)try_patch(&r, only_damage(&r).from, 100);
            failed = vfs_faulty_failed(r.store.disk) > 0;
            plog_drop(r.locks.log);
            store_drop_dir(&r.store);
            vfs_faulty_heal(r.store.disk);
            vfs_faulty_crash(r.store.disk, seed + n);
            come_up(&r, KILLED);
            if (seed >= 8) { // the next patch would hide a loss
                struct slice file = vfs_faulty_peek(r.store.disk, segment_path(32, ".log"), false);
                size_t good = (PER_SEGMENT - 1) * r.batch_bytes;
                assert_true(file.len >= good);
                assert_memory_equal(file.data, fetch(&r, 32, PER_SEGMENT).data, good);
            }
            patch_all(&r);
            assert_whole(&r);
            replica_fini(&r);
        }
    }
}

// ---- transactions -----------------------------------------------------------------------------------------
static void a_lost_abort_marker_never_exposes_its_records(void **state)
{
    for (int shape = 0; shape < 4; shape++) {
        struct replica r;
        bool missing = shape & 1, loses_list = shape & 2;
        init_with_abort(&r, missing);
        if (!missing) {
            flip(&r, 17, 65, 1);
            (void)check_all(&r, UINT64_MAX);
        }
        go_down(&r, KILLED);
        if (missing)
            remove_segment(&r, 32);
        come_up(&r, KILLED);
        for (int i = 0; i < 2; i++) {
            assert_int_equal(aborted_in(&r, 0, 28), 0);
            assert_int_equal(aborted_in(&r, 28, 32), -1);
            go_down(&r, STOPPED);
            if (loses_list)
                vfs_faulty_replace(r.store.disk, "/data/t-0/damaged-ranges", slice_of("\0\0\0\0", 4));
            come_up(&r, STOPPED);
        }
        patch_all(&r);
        assert_int_equal(aborted_in(&r, 28, 32), 1);
        assert_int_equal(aborted_in(&r, 35, END), 0);
        assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
        assert_whole(&r);
        replica_fini(&r);
    }
}

static void a_lost_abort_marker_of_an_expired_producer_does_not_expose_its_records(void **state)
{
    struct replica r;
    init_with_abort(&r, true);
    assert_int_equal(plog_expire_producers(r.locks.log, r.store.now + r.store.config.producer_expiration_ms),
                     1);
    go_down(&r, STOPPED);
    remove_segment(&r, 32);
    come_up(&r, STOPPED);
    assert_int_equal(aborted_in(&r, 28, 32), -1);
    replica_fini(&r);
}

static void damage_that_a_replay_meets_is_recorded_and_patched_too(void **state)
{
    struct replica r;
    init_with_abort(&r, false);
    flip(&r, 17, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(47, ".log"), 70, 1), 0);
    assert_int_equal(try_patch(&r, 34, 100), 0);
    assert_false(log_dir_is_offline(r.store.dir));
    assert_int_equal(only_damage(&r).from, 47);
    patch_all(&r);
    assert_int_equal(aborted_in(&r, 28, 32), 1);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    assert_whole(&r);
    replica_fini(&r);
}

static void a_patch_that_meets_a_damaged_last_batch_keeps_the_directory_online(void **state)
{
    struct replica r;
    init_with_abort(&r, false);
    flip(&r, 17, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    const char *active = segment_path(plog_active_base(r.locks.log), ".log");
    size_t size = vfs_faulty_peek(r.store.disk, active, false).len;
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, active, size - 3, 1), 0); // the commit marker
    assert_int_equal(try_patch(&r, 34, 100), 0);
    assert_false(log_dir_is_offline(r.store.dir));
    assert_int_equal(only_damage(&r).from, plog_end_offset(r.locks.log) - 1);
    patch_all(&r);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    assert_whole(&r);
    replica_fini(&r);
}

// The index is rebuilt while the first batch of the transaction is unreadable, before or during the patch.
static void a_patch_restores_the_beginning_of_an_aborted_transaction(void **state)
{
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++)
        specs[i] = (struct batch_spec){.count = RECORDS};
    for (int i = 9; i <= 11; i++)
        specs[i] = (struct batch_spec){.count = RECORDS,
                                       .producer = 8,
                                       .transactional = true,
                                       .sequence = i * RECORDS,
                                       .marker = i == 11};
    for (int during = 0; during < 2; during++) {
        struct replica r;
        struct plog_patch *patch = NULL;
        replica_init(&r, specs, true);
        flip(&r, 9, 70, 1);
        (void)check_all(&r, UINT64_MAX);
        if (during)
            assert_int_equal(plog_patch_begin(&r.owner, 18, 0, &patch, NULL), 0);
        vfs_faulty_replace(r.store.disk, segment_path(16, ".txnindex"), SLICE_NULL);
        assert_int_equal(aborted_in(&r, 20, 22), 1);
        if (during) {
            assert_int_equal(plog_patch_add(patch, fetch(&r, 18, 1), NULL), 0);
            assert_int_equal(plog_patch_commit(patch, NULL), ERR_CANCELED);
        }
        patch_all(&r);
        assert_int_equal(aborted_in(&r, 18, 20), 1);
        replica_fini(&r);
    }
}

// The first pass removes the aborted records, and the second one their index entry.
static void init_with_forgotten_abort(struct replica *r)
{
    init_with_abort(r, true);
    r->store.config.cleanup_compact = true;
    r->store.config.min_cleanable_ratio = 0;
    go_down(r, STOPPED);
    come_up(r, STOPPED);
    for (int pass = 0; pass < 2; pass++) {
        assert_int_equal(pass ? plog_roll(r->locks.log, r->store.now, NULL) : plog_load(r->locks.log, NULL),
                         0);
        assert_true(owner_begin(&r->locks, r->store.now, plog_end_offset(r->locks.log)));
        assert_int_equal(owner_finish(&r->locks), 0);
    }
    assert_int_equal(aborted_in(r, 0, END), 0);
}

static void aborted_records_from_a_less_compacted_source_stay_hidden(void **state)
{
    bool failed = true;
    for (uint64_t n = 1; failed; n++) {
        struct replica r;
        init_with_forgotten_abort(&r);
        flip(&r, 0, 65, 1);
        (void)check_all(&r, UINT64_MAX);
        vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, n, ERR_IO, true, true);
        (void)try_patch(&r, 0, 100);
        failed = vfs_faulty_failed(r.store.disk) > 0;
        vfs_faulty_heal(r.store.disk);
        if (failed) {
            go_down(&r, KILLED);
            vfs_faulty_crash(r.store.disk, n);
            come_up(&r, KILLED);
        }
        patch_all(&r);
        assert_int_equal(aborted_in(&r, 28, 32), 1);
        replica_fini(&r);
    }
}

static void a_patch_from_a_purged_source_drops_the_entry_of_a_missing_marker(void **state)
{
    struct replica r;
    struct plog_patch *patch;
    struct batch_spec specs[BATCHES] = {{.count = RECORDS, .producer = 8, .transactional = true},
                                        {.producer = 8, .transactional = true, .marker = true}};
    for (int i = 2; i < BATCHES; i++)
        specs[i].count = RECORDS;
    replica_init(&r, specs, true);
    r.store.config.cleanup_compact = true;
    go_down(&r, STOPPED);
    come_up(&r, STOPPED);
    assert_int_equal(aborted_in(&r, 0, END), 1);
    flip(&r, 0, 65, 1);
    flip(&r, 1, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    assert_int_equal(plog_patch_begin(&r.owner, 0, r.store.now, &patch, NULL), 0);
    assert_int_equal(plog_patch_add(patch, fetch(&r, RECORDS + 1, BATCHES), NULL), 0);
    plog_patch_inherit_purge(patch, RECORDS + 1);
    assert_int_equal(plog_patch_commit(patch, NULL), 0);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_int_equal(aborted_in(&r, 0, END), 0);
    assert_int_equal(plog_purged_below(r.locks.log), RECORDS + 1);
    replica_fini(&r);
}

// Without that file, every later load would read the whole active segment.
static void the_first_load_after_an_upgrade_stores_the_recent_batches(void **state)
{
    struct replica r;
    init_with_abort(&r, true);
    go_down(&r, STOPPED);
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
    vfs_faulty_replace(r.store.disk, "/data/t-0/producer-batches", SLICE_NULL);
    come_up(&r, STOPPED);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    assert_true(vfs_faulty_exists(r.store.disk, "/data/t-0/producer-batches"));
    replica_fini(&r);
}

enum lost_marker { FLIPPED, REMOVED, NEVER_STORED, LOST_MARKERS };

static void drop_below_start(struct replica *r)
{
    struct plog_pending_deletion pending;
    assert_int_equal(plog_drop_below_start(r->locks.log, &pending, NULL), 0);
    plog_pending_deletion_remove(&pending);
}

// Leaves the log with the offsets from `offset` on only, as local retention does.
static void keep_from(struct replica *r, log_offset offset)
{
    assert_int_equal(plog_prefix_extend(r->locks.log, 0, offset, NULL, NULL), 0);
    drop_below_start(r);
}

static void reclaim(struct replica *r, log_offset offset)
{
    mutex_lock(&r->locks.lock);
    assert_int_equal(plog_prefix_reclaim(r->locks.log, offset, NULL), 0);
    assert_int_equal(plog_prefix_settle(r->locks.log, offset, &r->locks.lock, NULL), 0);
    mutex_unlock(&r->locks.lock);
}

static bool fill_disk_during_a_patch(enum lost_marker how, enum vfs_call kind, uint64_t n,
                                     enum restart restart, bool more_damage)
{
    struct replica r;
    init_with_abort(&r, how != FLIPPED);
    if (how == NEVER_STORED) {
        keep_from(&r, 47);
        reclaim(&r, 0);
    } else {
        if (how == FLIPPED) {
            flip(&r, 17, 65, 1);
            (void)check_all(&r, UINT64_MAX);
        }
        go_down(&r, KILLED);
        if (how != FLIPPED)
            remove_segment(&r, 32);
        come_up(&r, KILLED);
    }
    log_offset from = only_damage(&r).from;
    if (more_damage) { // the replay after the patch is the first to pass it
        assert_int_equal(
            vfs_faulty_corrupt(r.store.disk, segment_path(47, ".log"), 2 * r.batch_bytes + 70, 1), 0);
        (void)check_all(&r, UINT64_MAX);
    }
    vfs_faulty_write_back(r.store.disk);
    vfs_faulty_fail(r.store.disk, kind, n, ERR_NOSPACE, true, true);
    (void)try_patch(&r, from, 100);
    bool failed = vfs_faulty_failed(r.store.disk) > 0;
    assert_false(log_dir_is_offline(r.store.dir));
    log_offset next;
    assert_true(read_at(&r, 28, &next) == ERR_CORRUPT || aborted_in(&r, 28, 32) != 0);
    assert_true(plog_is_damaged(r.locks.log) || plog_first_unstable(r.locks.log, END) == -1);
    vfs_faulty_heal(r.store.disk);
    go_down(&r, restart);
    if (restart == KILLED)
        vfs_faulty_crash(r.store.disk, n);
    come_up(&r, restart);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    patch_all(&r);
    assert_int_equal(aborted_in(&r, 28, 32), 1);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    assert_whole(&r);
    replica_fini(&r);
    return failed;
}

static void a_full_disk_at_any_call_of_a_patch_leaves_the_directory_online(void **state)
{
    static const enum vfs_call kinds[] = {VFS_CALL_CREATE, VFS_CALL_WRITE};
    for (enum lost_marker how = 0; how < LOST_MARKERS; how++)
        for (enum restart restart = 0; restart < RESTARTS; restart++)
            for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++)
                for (int more = 0; more < 2; more++)
                    for (uint64_t n = 1; fill_disk_during_a_patch(how, kinds[k], n, restart, more);)
                        n++;
}

// The replay after a patch in the first segment passes a damaged abort marker in the third.
static bool fill_disk_and_retain(uint64_t n)
{
    struct replica r;
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++)
        specs[i] = (struct batch_spec){.count = RECORDS};
    specs[1] = (struct batch_spec){.count = RECORDS, .producer = 7};
    specs[17] = (struct batch_spec){.count = RECORDS, .producer = 8, .transactional = true};
    specs[18] = (struct batch_spec){.producer = 8, .transactional = true, .marker = true};
    replica_init(&r, specs, false);
    flip(&r, 1, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    flip(&r, 18, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    vfs_faulty_fail_path(r.store.disk, "damaged-ranges");
    vfs_faulty_fail(r.store.disk, VFS_CALL_WRITE, n, ERR_NOSPACE, true, true);
    bool patched = try_patch(&r, 2, 100) == 0, failed = vfs_faulty_failed(r.store.disk) > 0;
    if (patched) {
        assert_int_equal(plog_advance_start(r.locks.log, 16, NULL), 0);
        drop_below_start(&r);
    }
    go_down(&r, STOPPED);
    vfs_faulty_heal(r.store.disk);
    come_up(&r, STOPPED);
    patch_all(&r);
    assert_int_equal(aborted_in(&r, 34, 36), 1);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    replica_fini(&r);
    return failed;
}

static void a_replay_that_a_full_disk_left_unstored_is_repeated_after_retention(void **state)
{
    for (uint64_t n = 1; fill_disk_and_retain(n);)
        n++;
}

// Retention has removed a damaged range that is still stored, so the load replays the log.
static void a_full_disk_does_not_stop_the_replay_of_a_load(void **state)
{
    struct replica r;
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++)
        specs[i] = (struct batch_spec){.count = RECORDS};
    specs[1] = (struct batch_spec){.count = RECORDS, .producer = 7};
    specs[17] = (struct batch_spec){.count = RECORDS, .producer = 8, .transactional = true};
    specs[18] = (struct batch_spec){.producer = 8, .transactional = true, .marker = true};
    replica_init(&r, specs, false);
    flip(&r, 1, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_int_equal(plog_advance_start(r.locks.log, 16, NULL), 0);
    drop_below_start(&r);
    go_down(&r, STOPPED);
    vfs_faulty_fail_path(r.store.disk, ".txnindex");
    vfs_faulty_fail(r.store.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, true);
    come_up(&r, STOPPED);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    assert_true(vfs_faulty_failed(r.store.disk) > 0);
    vfs_faulty_heal(r.store.disk);
    assert_int_equal(aborted_in(&r, 34, 36), 1);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    replica_fini(&r);
}

// The broker dies before the replay after a patch, and again during the load that repeats the replay.
static bool die_twice(uint64_t n)
{
    struct replica r;
    struct plog_recovery report;
    struct batch_spec specs[BATCHES];
    for (int i = 0; i < BATCHES; i++)
        specs[i] = (struct batch_spec){.count = RECORDS};
    specs[1] = (struct batch_spec){.count = RECORDS, .producer = 8, .transactional = true};
    specs[2] = (struct batch_spec){.producer = 8, .transactional = true, .marker = true};
    replica_init(&r, specs, false);
    flip(&r, 2, 65, 1);
    (void)check_all(&r, UINT64_MAX);
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_int_equal(plog_flush_all(r.locks.log, NULL), 0);
    assert_int_equal(log_dir_checkpoint(r.store.dir, NULL), 0);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(31, ".log"), 65, 1), 0);
    (void)check_all(&r, UINT64_MAX);
    vfs_faulty_fail_path(r.store.disk, ".txnindex");
    vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, 1, ERR_IO, true, true);
    assert_int_equal(try_patch(&r, 4, 100), ERR_IO);
    vfs_faulty_heal(r.store.disk);
    vfs_faulty_fail_path(r.store.disk, NULL);
    go_down(&r, KILLED);

    store_open_dir(&r.store);
    vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, n, ERR_IO, true, true);
    uint64_t failures = vfs_faulty_failed(r.store.disk);
    if (store_try_reopen(&r.store, "t", false, &report, &r.locks.log, NULL) == 0)
        plog_drop(r.locks.log);
    bool failed = vfs_faulty_failed(r.store.disk) > failures;
    store_drop_dir(&r.store);
    vfs_faulty_heal(r.store.disk);
    vfs_faulty_kill(r.store.disk);

    come_up(&r, KILLED);
    patch_all(&r);
    assert_int_equal(aborted_in(&r, 2, 4), 1);
    assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
    replica_fini(&r);
    return failed;
}

static void a_load_keeps_a_patched_range_stored_until_it_has_replayed_it(void **state)
{
    for (uint64_t n = 1; die_twice(n);)
        n++;
}

// ---- records that have left the store ---------------------------------------------------------------------
// Tiering is turned off, on and off again, and the first copy began at the remote end.
static void a_second_reclaim_finds_what_the_first_one_left_out(void **state)
{
    for (int dropped = 0; dropped < 2; dropped++) {
        struct replica r;
        replica_init(&r, NULL, true);
        keep_from(&r, 48);
        reclaim(&r, 21);
        patch_all(&r);
        if (dropped)
            drop_below_start(&r);
        reclaim(&r, 0);
        assert_int_equal(only_damage(&r).to, 20);
        patch_all(&r);
        assert_whole(&r);
        replica_fini(&r);
    }
}

static void a_power_failure_during_the_first_patch_of_a_reclaim_exposes_no_aborted_record(void **state)
{
    bool failed = true;
    for (uint64_t n = 1; failed; n++) {
        for (uint64_t seed = 0; seed < 4; seed++) {
            struct replica r;
            init_with_abort(&r, true);
            keep_from(&r, 47);
            reclaim(&r, 21);
            vfs_faulty_fail(r.store.disk, VFS_CALL_ANY, n, ERR_IO, true, true);
            (void)try_patch(&r, 21, 100);
            failed = vfs_faulty_failed(r.store.disk) > 0;
            vfs_faulty_heal(r.store.disk);
            go_down(&r, KILLED);
            if (seed > 0)
                vfs_faulty_crash(r.store.disk, seed + n);
            come_up(&r, KILLED);
            patch_all(&r);
            assert_int_equal(plog_start_offset(r.locks.log), 21);
            assert_int_equal(aborted_in(&r, 28, 32), 1);
            assert_int_equal(plog_first_unstable(r.locks.log, END), -1);
            replica_fini(&r);
        }
    }
}

// Adds one batch that takes up the offsets [base, base + offsets).
static int add_wide_batch(struct plog_patch *patch, log_offset base, int32_t offsets)
{
    struct slice batch = batch_make(&(struct batch_spec){.base = base, .epoch = 5});
    uint8_t *b = (uint8_t *)(uintptr_t)batch.data;
    batch_set_last_offset_delta(b, offsets - 1);
    batch_seal(b);
    int rc = plog_patch_add(patch, batch, NULL);
    batch_free(batch);
    return rc;
}

// The log start also moves further into the range than one segment can reach.
static void a_missing_range_can_be_wider_than_a_segment(void **state)
{
    const int32_t step = 1 << 30;
    struct replica r;
    replica_init(&r, NULL, true);
    assert_int_equal(plog_truncate_fully(r.locks.log, 8LL * step, NULL), 0);
    reclaim(&r, 0);
    assert_int_equal(plog_advance_start(r.locks.log, 3LL * step, NULL), 0);
    for (log_offset at = 3LL * step; at < 8LL * step; at += 2LL * step) {
        struct plog_patch *patch;
        assert_int_equal(plog_patch_begin(&r.owner, at, 0, &patch, NULL), 0);
        while (plog_patch_next(patch) >= 0)
            assert_int_equal(add_wide_batch(patch, plog_patch_next(patch), step), 0);
        assert_int_equal(plog_patch_commit(patch, NULL), 0);
        assert_true(vfs_faulty_exists(r.store.disk, segment_path(at, ".log")));
    }
    assert_false(plog_is_damaged(r.locks.log));
    replica_fini(&r);
}

// The v0 message lies outside the segment's offsets, so the missing range begins at the segment's base.
static void a_patch_replaces_a_segment_whose_bytes_hold_no_offset(void **state)
{
    struct replica r;
    replica_init(&r, NULL, true);
    uint8_t message[26] = {0}; // offset 0, with an empty key and value
    bytes_store_be32(message + 8, sizeof message - 12);
    bytes_store_be32(message + 12, (uint32_t)crc32_z(0, message + 16, sizeof message - 16));
    log_offset base = (log_offset)PER_SEGMENT * RECORDS;
    go_down(&r, STOPPED);
    vfs_faulty_replace(r.store.disk, segment_path(base, ".log"), slice_of(message, sizeof message));
    come_up(&r, STOPPED);
    assert_int_equal(plog_load(r.locks.log, NULL), 0);
    assert_int_equal(only_damage(&r).from, base);
    patch_all(&r);
    assert_int_equal(plog_segments(r.locks.log), BATCHES / PER_SEGMENT);
    assert_whole(&r);
    replica_fini(&r);
}

TEST_GROUP("patch")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damage_below_the_log_start_does_not_block_the_records_behind_it),
        cmocka_unit_test(a_patch_refuses_batches_that_do_not_fit),
        cmocka_unit_test(a_bad_block_is_restored_in_place_on_a_full_disk),
        cmocka_unit_test(two_replicas_that_are_damaged_in_one_extent_mend_each_other),
        cmocka_unit_test(a_batch_that_the_source_contradicts_is_not_kept_by_mending),
        cmocka_unit_test(mending_keeps_no_batch_whose_epoch_the_partition_has_not_had),
        cmocka_unit_test(mending_takes_from_behind_damage_only_the_batch_that_was_lost),
        cmocka_unit_test(a_part_of_a_range_does_not_replace_the_good_batches_in_the_rest),
        cmocka_unit_test(a_lowered_base_offset_behind_a_gap_does_not_cost_the_batch_before_it),
        cmocka_unit_test(a_less_compacted_source_does_not_pass_for_the_same_bytes),
        cmocka_unit_test(a_source_that_lacks_other_records_does_not_pass_for_the_same_bytes),
        cmocka_unit_test(no_flipped_base_offset_among_gaps_makes_a_patch_drop_a_batch),
        cmocka_unit_test(a_lost_segment_of_a_compacted_log_is_remembered_on_a_full_or_failing_disk),
        cmocka_unit_test(a_power_failure_at_any_call_of_a_patch_loses_nothing),
        cmocka_unit_test(a_lost_abort_marker_never_exposes_its_records),
        cmocka_unit_test(a_lost_abort_marker_of_an_expired_producer_does_not_expose_its_records),
        cmocka_unit_test(damage_that_a_replay_meets_is_recorded_and_patched_too),
        cmocka_unit_test(a_patch_that_meets_a_damaged_last_batch_keeps_the_directory_online),
        cmocka_unit_test(a_patch_restores_the_beginning_of_an_aborted_transaction),
        cmocka_unit_test(a_patch_from_a_purged_source_drops_the_entry_of_a_missing_marker),
        cmocka_unit_test(aborted_records_from_a_less_compacted_source_stay_hidden),
        cmocka_unit_test(the_first_load_after_an_upgrade_stores_the_recent_batches),
        cmocka_unit_test(a_full_disk_at_any_call_of_a_patch_leaves_the_directory_online),
        cmocka_unit_test(a_replay_that_a_full_disk_left_unstored_is_repeated_after_retention),
        cmocka_unit_test(a_full_disk_does_not_stop_the_replay_of_a_load),
        cmocka_unit_test(a_load_keeps_a_patched_range_stored_until_it_has_replayed_it),
        cmocka_unit_test(a_second_reclaim_finds_what_the_first_one_left_out),
        cmocka_unit_test(a_power_failure_during_the_first_patch_of_a_reclaim_exposes_no_aborted_record),
        cmocka_unit_test(a_missing_range_can_be_wider_than_a_segment),
        cmocka_unit_test(a_patch_replaces_a_segment_whose_bytes_hold_no_offset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
