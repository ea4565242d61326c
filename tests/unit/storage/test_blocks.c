// SPDX-License-Identifier: Apache-2.0
// Whole blocks of a segment go bad: no reader gets their bytes, and the log keeps everything around them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/strbuf.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/repair/log_verify.h"
#include "storage/small_file.h"
#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

#define BLOCK 4096U
#define COUNT 240          // batches of one record, in two segments
#define SECOND (COUNT / 2) // base offset of the active one
#define VALUE_BYTES 210    // no block ends in the first bytes of a batch, which are equal in all logs
#define FILLS_A_BLOCK 4023 // bytes of a value
#define LOST_MAX 56        // batches in three extents

enum fault { ZEROS, GARBAGE, SAME_LAYOUT, OTHER_LAYOUT, UNREADABLE, FAULTS };
enum stop { NONE, CLEAN, AFTER_SYNC_POINT, AFTER_FLUSH, STOPS };

static void append(struct replica *r, struct partition_log *log, int count, struct batch_spec spec)
{
    for (int i = 0; i < count; i++) {
        spec.base = plog_end_offset(log);
        spec.sequence = (int32_t)spec.base;
        store_append_ok(&r->store, log, &spec);
    }
}

static struct partition_log *create(struct replica *r, const char *topic, int value_bytes, uint8_t fill)
{
    struct partition_log *log = store_create(&r->store, topic);
    struct batch_spec spec = {.value_bytes = value_bytes, .fill = fill, .producer = 1};
    append(r, log, SECOND, spec);
    assert_int_equal(plog_roll(log, r->store.now, NULL), 0);
    append(r, log, COUNT - SECOND, spec);
    return log;
}

static void init(struct replica *r)
{
    store_init(&r->store, 1);
    owner_init(&r->locks, create(r, "t", VALUE_BYTES, 't'));
    r->owner = (struct plog_owner){&r->locks.io_lock, &r->locks.lock, &r->locks.log};
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
    r->batch_bytes = batch_size(r->source.data);
}

// A clean stop leaves the files of a sync point. Five more batches follow it, and are not flushed. A flush
// leaves no index of the active segment, as with flush.messages and in release 0.2.
static void stop(struct replica *r, enum stop how)
{
    if (how == NONE)
        return;
    if (how == AFTER_FLUSH) {
        assert_int_equal(plog_flush_all(r->locks.log, NULL), 0);
        assert_int_equal(log_dir_checkpoint(r->store.dir, NULL), 0);
        go_down(r, KILLED);
        return;
    }
    go_down(r, STOPPED);
    if (how == CLEAN)
        return;
    come_up(r, STOPPED);
    append(r, r->locks.log, 5, (struct batch_spec){.value_bytes = VALUE_BYTES, .fill = 't', .producer = 1});
    mem_free((void *)(uintptr_t)r->source.data);
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
    go_down(r, KILLED);
}

static void start(struct replica *r, enum stop how)
{
    come_up(r, how == NONE ? RUNNING : how == CLEAN ? STOPPED : KILLED);
    assert_int_equal(plog_load(r->locks.log, NULL), 0);
}

// The block in the same place of another topic's segment, whose offsets are the same or higher.
static void copy_foreign_block(uint8_t *block, log_offset base, uint64_t pos, int value_bytes)
{
    struct replica other;
    store_init(&other.store, 2);
    plog_drop(create(&other, "t", value_bytes, 'u'));
    struct slice file = vfs_faulty_peek(other.store.disk, segment_path(base, ".log"), false);
    if (pos < file.len)
        memcpy(block, file.data + pos, file.len - pos < BLOCK ? file.len - pos : BLOCK);
    store_fini(&other.store);
}

static void spoil(struct replica *r, log_offset base, uint64_t pos, enum fault fault)
{
    uint8_t block[BLOCK] = {0};
    for (size_t i = 0; fault == GARBAGE && i < BLOCK; i++)
        block[i] = (uint8_t)(i * 151 + pos / BLOCK);
    if (fault == SAME_LAYOUT || fault == OTHER_LAYOUT)
        copy_foreign_block(block, base, pos, fault == SAME_LAYOUT ? VALUE_BYTES : 170);
    const char *path = segment_path(base, ".log");
    uint64_t left = vfs_faulty_peek(r->store.disk, path, false).len - pos;
    assert_int_equal(fault == UNREADABLE ? vfs_faulty_lose_block(r->store.disk, path, pos)
                                         : vfs_faulty_overwrite(r->store.disk, path, pos,
                                                                slice_of(block, left < BLOCK ? left : BLOCK)),
                     0);
}

// Reads at each offset. Returns how many cannot be read; the others must give the bytes that were written.
static int count_unreadable(struct replica *r, size_t max_bytes)
{
    int unreadable = 0;
    for (log_offset at = 0; at < (log_offset)(r->source.len / r->batch_bytes); at++) {
        struct plog_read_args args = {
            .offset = at, .bound = plog_end_offset(r->locks.log), .max_bytes = max_bytes, .min_one = true};
        struct slice got;
        int rc = plog_read_verified(r->locks.log, &args, NULL, &got, NULL);
        unreadable += rc != 0;
        assert_true(rc ? rc == ERR_CORRUPT || rc == ERR_IO : got.len > 0);
        if (rc == 0)
            assert_memory_equal(got.data, r->source.data + (size_t)at * r->batch_bytes, got.len);
        mem_free((void *)(uintptr_t)got.data);
    }
    return unreadable;
}

static void lose_one_block(log_offset base, uint64_t pos, enum fault fault, enum stop how)
{
    struct replica r;
    init(&r);
    stop(&r, how);
    log_offset end = (log_offset)(r.source.len / r.batch_bytes);
    spoil(&r, base, pos, fault);
    start(&r, how);
    assert_int_equal(plog_end_offset(r.locks.log), end);
    assert_true(count_unreadable(&r, 3000) > 0);
    (void)check_all(&r, 5000);
    struct plog_damage damage = only_damage(&r);
    log_offset first = base + (log_offset)(pos / r.batch_bytes);
    assert_in_range(first, damage.from, damage.to - 1);
    assert_in_range(damage.to - damage.from, 1, LOST_MAX);
    assert_int_equal(count_unreadable(&r, 3000), damage.to - damage.from);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

static void a_bad_block_costs_its_extents_and_is_never_read(void **state)
{
    static const uint64_t blocks[] = {0, 3, 6};
    for (enum fault fault = 0; fault < FAULTS; fault++)
        for (enum stop how = 0; how < STOPS; how++)
            for (size_t i = 0; i < 2 * sizeof blocks / sizeof *blocks; i++)
                lose_one_block(i % 2 ? SECOND : 0, blocks[i / 2] * BLOCK, fault, how);
}

// The foreign blocks hold a long run of batches, whose offsets the log has further on.
static void the_records_between_and_behind_bad_blocks_need_no_index(void **state)
{
    struct replica r;
    init(&r);
    stop(&r, AFTER_FLUSH);
    for (uint64_t block = 1; block <= 3; block++)
        spoil(&r, SECOND, block * BLOCK, OTHER_LAYOUT);
    spoil(&r, SECOND, 7 * (uint64_t)BLOCK, ZEROS);
    start(&r, AFTER_FLUSH);
    assert_int_equal(plog_end_offset(r.locks.log), COUNT);
    assert_int_equal(plog_damage_list(r.locks.log, NULL, 0), 2);
    assert_in_range(count_unreadable(&r, 1), 1, 6 * (size_t)BLOCK / r.batch_bytes);
    patch_all(&r);
    assert_whole(&r);
    replica_fini(&r);
}

// Records can be full of such bytes: compressed ones with any offset, arrays of integers with a fitting one.
static void the_search_does_not_checksum_the_segment_for_each_chance_header(void **state)
{
    enum { LARGE_BYTES = 3 << 20, LARGE_COUNT = 4, STRIDE = 64 };
    for (int fitting = 0; fitting < 2; fitting++) {
        struct replica r;
        uint8_t block[BLOCK] = {0};
        for (uint8_t *b = block; b < block + BLOCK; b += STRIDE) {
            batch_set_base_offset(b, fitting ? COUNT : INT64_MAX / 3);
            batch_set_length(b, (LARGE_COUNT - 1) * LARGE_BYTES);
            batch_set_magic(b, BATCH_MAGIC);
        }
        init(&r);
        uint64_t pos = (COUNT - SECOND) * r.batch_bytes / BLOCK * BLOCK; // takes the first large batch along
        append(&r, r.locks.log, LARGE_COUNT, (struct batch_spec){.value_bytes = LARGE_BYTES, .producer = 1});
        stop(&r, AFTER_FLUSH);
        assert_int_equal(
            vfs_faulty_overwrite(r.store.disk, segment_path(SECOND, ".log"), pos, slice_of(block, BLOCK)), 0);
        uint64_t reads = vfs_faulty_calls(r.store.disk, VFS_CALL_READ);
        start(&r, AFTER_FLUSH);
        assert_in_range(vfs_faulty_calls(r.store.disk, VFS_CALL_READ) - reads, 1, fitting ? 500 : 100);
        struct plog_damage damage;
        assert_int_equal(plog_end_offset(r.locks.log), COUNT + LARGE_COUNT);
        assert_int_equal(plog_damage_list(r.locks.log, &damage, 1), 1);
        assert_int_equal(damage.to, COUNT + 1);
        replica_fini(&r);
    }
}

static void an_unsynced_block_with_later_offsets_is_cut_off(void **state)
{
    struct replica r;
    uint8_t block[BLOCK];
    init(&r);
    go_down(&r, KILLED);
    copy_foreign_block(block, SECOND, 0, VALUE_BYTES);
    assert_int_equal(vfs_faulty_overwrite(r.store.disk, segment_path(0, ".log"), 0, slice_of(block, BLOCK)),
                     0);
    come_up(&r, KILLED);
    assert_int_equal(plog_end_offset(r.locks.log), 0);
    replica_fini(&r);
}

// Every log's first block begins with the same offsets, and here no good batch follows it.
static void a_foreign_only_block_of_a_stopped_log_is_damage_from_its_start(void **state)
{
    for (int shape = 0; shape < 8; shape++) {
        int value_bytes = shape % 2 ? 400 : 100; // fewer batches, or more
        struct replica r = {0};
        struct plog_damage damage;
        uint8_t block[BLOCK];
        store_init(&r.store, 1);
        if (shape >= 6) // recovery begins in the middle of the block
            r.store.config.index_interval_bytes = 0;
        owner_init(&r.locks, store_create(&r.store, "t"));
        append(&r, r.locks.log, 4, (struct batch_spec){.value_bytes = VALUE_BYTES, .fill = 't'});
        size_t size = (size_t)plog_size(r.locks.log);
        go_down(&r, STOPPED);
        copy_foreign_block(block, 0, 0, value_bytes);
        if (shape >= 2 && shape < 6) // a flipped bit in its first or second batch
            block[(size_t)(shape / 4) * batch_size(block) + BATCH_HEADER_BYTES] ^= 1;
        vfs_faulty_replace(r.store.disk, segment_path(0, ".log"), slice_of(block, size));
        start(&r, CLEAN);
        assert_int_equal(plog_end_offset(r.locks.log), 4);
        assert_int_equal(plog_damage_list(r.locks.log, &damage, 1), 1);
        assert_int_equal(damage.from, 0);
        assert_int_equal(damage.to, 4);
        go_down(&r, KILLED); // a power failure can tear `checksums`
        vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_LIT(""));
        start(&r, AFTER_FLUSH);
        assert_true(plog_end_offset(r.locks.log) == 0 || only_damage(&r).from == 0);
        replica_fini(&r);
    }
}

// `checksums` lists the first batches, and the others are only flushed.
static void grow_past_a_sync_point(struct replica *r, int listed, int total)
{
    struct batch_spec spec = {.value_bytes = VALUE_BYTES, .fill = 't'};
    *r = (struct replica){0};
    store_init(&r->store, 1);
    owner_init(&r->locks, store_create(&r->store, "t"));
    append(r, r->locks.log, listed, spec);
    go_down(r, STOPPED);
    come_up(r, STOPPED);
    append(r, r->locks.log, total - listed, spec);
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
    r->batch_bytes = batch_size(r->source.data);
    stop(r, AFTER_FLUSH);
}

// The sync point lies inside the first or the second block.
static void recovery_does_not_go_on_inside_a_foreign_block(void **state)
{
    for (int shape = 0; shape < 16; shape++) {
        struct replica r;
        uint8_t block[BLOCK];
        grow_past_a_sync_point(&r, shape & 8 ? 18 : 2, 60);
        copy_foreign_block(block, shape & 1 ? SECOND : 0, shape & 2 ? BLOCK : 0,
                           shape & 4 ? 170 : VALUE_BYTES);
        assert_int_equal(vfs_faulty_overwrite(r.store.disk, segment_path(0, ".log"), shape & 8 ? BLOCK : 0,
                                              slice_of(block, BLOCK)),
                         0);
        for (int load = 0; load < 2; load++) {
            if (load > 0)
                go_down(&r, KILLED);
            start(&r, AFTER_FLUSH);
            assert_int_equal(plog_end_offset(r.locks.log), 60);
            assert_in_range(count_unreadable(&r, 1), BLOCK / r.batch_bytes, LOST_MAX);
        }
        replica_fini(&r);
    }
}

// Nothing good follows the block, so only the sync point tells which offsets the log has had.
static void a_foreign_last_block_ends_the_log_at_the_sync_point_inside_it(void **state)
{
    for (int shape = 0; shape < 4; shape++) {
        struct replica r;
        uint8_t block[BLOCK];
        grow_past_a_sync_point(&r, 2, 10);
        copy_foreign_block(block, SECOND, shape & 1 ? BLOCK : 0, shape & 2 ? 170 : 100);
        vfs_faulty_replace(r.store.disk, segment_path(0, ".log"), slice_of(block, r.source.len));
        start(&r, AFTER_FLUSH);
        assert_int_equal(plog_end_offset(r.locks.log), 2);
        assert_int_equal(only_damage(&r).from, 0);
        replica_fini(&r);
    }
}

// The disk has got the first block that was written after the truncation, but not the truncation itself.
static void a_power_cut_brings_no_truncated_batches_back(void **state)
{
    for (int shape = 0; shape < 4; shape++) {
        struct replica r;
        uint8_t block[BLOCK];
        log_offset cut = shape & 1 ? 2 : 5;
        grow_past_a_sync_point(&r, 2, 60);
        start(&r, AFTER_FLUSH);
        assert_int_equal(plog_truncate_to(r.locks.log, cut, NULL), 0);
        append(&r, r.locks.log, 30,
               (struct batch_spec){.epoch = 7, .value_bytes = shape & 2 ? 170 : VALUE_BYTES, .fill = 'n'});
        memcpy(block, vfs_faulty_peek(r.store.disk, segment_path(0, ".log"), false).data, BLOCK);
        plog_drop(r.locks.log);
        store_drop_dir(&r.store);
        vfs_faulty_crash_hard(r.store.disk);
        assert_int_equal(vfs_faulty_peek(r.store.disk, segment_path(0, ".log"), false).len, r.source.len);
        assert_int_equal(
            vfs_faulty_overwrite(r.store.disk, segment_path(0, ".log"), 0, slice_of(block, BLOCK)), 0);
        start(&r, AFTER_FLUSH);
        assert_in_range(plog_end_offset(r.locks.log), cut, BLOCK / 170);
        assert_true(plog_size(r.locks.log) <= BLOCK);
        replica_fini(&r);
    }
}

// They came while the log was stopped. The first load lists the file's size, which proves nothing for the
// next.
static void zeros_behind_a_closed_segment_never_make_its_last_block_foreign(void **state)
{
    static const uint8_t zeros[2 * BLOCK];
    for (int shape = 0; shape < 5; shape++) {
        size_t stray = shape % 2 ? sizeof zeros : 100;
        struct replica r = {0};
        store_init(&r.store, 1);
        owner_init(&r.locks, store_create(&r.store, "t"));
        r.owner = (struct plog_owner){&r.locks.io_lock, &r.locks.lock, &r.locks.log};
        append(&r, r.locks.log, shape < 2 ? 2 : 10, (struct batch_spec){.value_bytes = 951, .fill = 't'});
        r.source.data = store_read_all(r.locks.log, 0, &r.source.len);
        r.batch_bytes = batch_size(r.source.data);
        assert_int_equal(r.batch_bytes, BLOCK / 4); // so a batch begins each block
        assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
        stop(&r, CLEAN);
        struct strbuf longer;
        strbuf_init(&longer);
        strbuf_add(&longer, r.source.data, r.source.len);
        strbuf_add(&longer, zeros, stray);
        vfs_faulty_replace(r.store.disk, segment_path(0, ".log"), strbuf_slice(&longer));
        strbuf_fini(&longer);
        if (shape == 4) // the first load cannot cut them off
            vfs_faulty_fail(r.store.disk, VFS_CALL_TRUNCATE, 1, ERR_NOSPACE, false, false);
        for (int loads = 0; loads < 2; loads++) {
            start(&r, CLEAN);
            stop(&r, CLEAN);
        }
        start(&r, CLEAN);
        assert_int_equal(count_unreadable(&r, 1), 0);
        (void)check_all(&r, 5000);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(vfs_faulty_peek(r.store.disk, segment_path(0, ".log"), false).len, r.source.len);
        replica_fini(&r);
    }
}

// The first load has no size to go by. What it lists must not leave out the true batches.
static void a_load_without_checksums_takes_no_batches_for_padding(void **state)
{
    struct replica r = {0};
    store_init(&r.store, 1);
    owner_init(&r.locks, store_create(&r.store, "t"));
    append(&r, r.locks.log, 4, (struct batch_spec){.value_bytes = 2000, .fill = 't'});
    int64_t size = (int64_t)plog_size(r.locks.log);
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    stop(&r, CLEAN);
    spoil(&r, 0, 0, OTHER_LAYOUT);
    vfs_faulty_replace(r.store.disk, segment_path(0, ".index"), SLICE_NULL);
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
    start(&r, CLEAN);
    assert_int_equal(plog_size(r.locks.log), size);
    replica_fini(&r);
}

// The segment is shorter than a block, or longer.
static void shorter_foreign_batches_that_reach_the_end_offset_are_not_read(void **state)
{
    enum { ACTIVE, CLOSED, WITHOUT_INDEX, SHAPES };
    for (int shape = 0; shape < 2 * SHAPES; shape++) {
        struct replica r = {0};
        store_init(&r.store, 1);
        r.store.config.index_interval_bytes = 1 << 20; // no entry contradicts the block
        owner_init(&r.locks, store_create(&r.store, "t"));
        r.owner = (struct plog_owner){&r.locks.io_lock, &r.locks.lock, &r.locks.log};
        append(&r, r.locks.log, 4,
               (struct batch_spec){.value_bytes = shape < SHAPES ? VALUE_BYTES : 2000, .fill = 't'});
        r.source.data = store_read_all(r.locks.log, 0, &r.source.len);
        r.batch_bytes = batch_size(r.source.data);
        if (shape % SHAPES != ACTIVE) {
            assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
            stop(&r, CLEAN);
        }
        spoil(&r, 0, 0, OTHER_LAYOUT);
        if (shape % SHAPES == WITHOUT_INDEX)
            vfs_faulty_replace(r.store.disk, segment_path(0, ".index"), SLICE_NULL);
        if (shape % SHAPES != ACTIVE)
            start(&r, CLEAN);
        assert_true(count_unreadable(&r, 1) > 0);
        (void)check_all(&r, 5000);
        struct plog_damage damage = only_damage(&r);
        assert_int_equal(damage.from, 0);
        assert_int_equal(count_unreadable(&r, 1), damage.to);
        patch_all(&r);
        assert_int_equal(count_unreadable(&r, 1), 0);
        replica_fini(&r);
    }
}

static void an_unsynced_first_block_with_the_expected_offsets_is_cut_off(void **state)
{
    struct replica r;
    init(&r);
    go_down(&r, KILLED);
    spoil(&r, SECOND, 0, SAME_LAYOUT);
    come_up(&r, KILLED);
    assert_int_equal(plog_end_offset(r.locks.log), SECOND);
    replica_fini(&r);
}

// Here a batch begins at the block in both logs, and the one that leaves it has no zeros, as it would if a
// power failure had interrupted its write.
static void an_unsynced_block_that_begins_with_a_batch_and_ends_in_damage_is_cut_off(void **state)
{
    for (int foreign = 0; foreign < 2; foreign++) {
        struct replica r[2];
        uint8_t block[BLOCK];
        for (int k = 0; k < 2; k++) {
            store_init(&r[k].store, 1);
            owner_init(&r[k].locks, store_create(&r[k].store, "t"));
            append(&r[k], r[k].locks.log, 1, (struct batch_spec){.value_bytes = FILLS_A_BLOCK});
            assert_int_equal(plog_size(r[k].locks.log), BLOCK);
            append(&r[k], r[k].locks.log, 40,
                   (struct batch_spec){.value_bytes = VALUE_BYTES, .fill = k ? 'u' : 't'});
            r[k].source.data = store_read_all(r[k].locks.log, 0, &r[k].source.len);
        }
        size_t size = batch_size(r[0].source.data + BLOCK), whole = BLOCK / size;
        memcpy(block, r[foreign].source.data + BLOCK, BLOCK);
        if (!foreign)
            memset(block + whole * size, 0, BLOCK % size);
        go_down(&r[0], KILLED);
        assert_int_equal(
            vfs_faulty_overwrite(r[0].store.disk, segment_path(0, ".log"), BLOCK, slice_of(block, BLOCK)), 0);
        come_up(&r[0], KILLED);
        assert_int_equal(plog_end_offset(r[0].locks.log), foreign ? 1 : 1 + whole);
        replica_fini(&r[0]);
        replica_fini(&r[1]);
    }
}

static void append_copied(struct replica *r, log_offset base, int count, int value_bytes)
{
    for (int i = 0; i < count; i++) {
        struct slice batch = batch_make(&(struct batch_spec){.base = base + i, .value_bytes = value_bytes});
        assert_int_equal(plog_append_copied(r->locks.log, batch, r->store.now, NULL), 0);
        batch_free(batch);
    }
}

// The second block is the segment's last. Its six batches begin at offset `second`.
static void init_two_blocks(struct replica *r, bool compacted, log_offset second, int value_bytes)
{
    *r = (struct replica){0};
    store_init(&r->store, 1);
    r->store.config.cleanup_compact = compacted;
    owner_init(&r->locks, store_create(&r->store, "t"));
    append_copied(r, 0, 1, FILLS_A_BLOCK);
    append_copied(r, second, 6, value_bytes);
}

// The other file's batches confirm each other's offsets. They end with this file, or in a torn batch.
static void an_unsynced_last_block_with_later_offsets_is_cut_off(void **state)
{
    for (int shape = 0; shape < 8; shape++) {
        struct replica r, other;
        if ((shape & 1) && !(shape & 4)) // in the last segment of a compacted log, this is a true gap
            continue;
        init_two_blocks(&r, shape & 1, 1, VALUE_BYTES);
        init_two_blocks(&other, true, 100, shape & 2 ? VALUE_BYTES + 9 : VALUE_BYTES);
        size_t len = plog_size(r.locks.log) - BLOCK;
        if (shape & 4) {
            assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
            append_copied(&r, 7, 1, VALUE_BYTES);
        }
        go_down(&r, KILLED);
        struct slice file = vfs_faulty_peek(other.store.disk, segment_path(0, ".log"), false);
        assert_int_equal(vfs_faulty_overwrite(r.store.disk, segment_path(0, ".log"), BLOCK,
                                              slice_of(file.data + BLOCK, len)),
                         0);
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), 1);
        replica_fini(&r);
        replica_fini(&other);
    }
}

static void a_true_gap_at_the_last_block_stays(void **state)
{
    enum { UNSYNCED, SYNCED, CLOSED, CUT_BEHIND, SHAPES };
    for (int shape = 0; shape < SHAPES; shape++) {
        struct replica r;
        init_two_blocks(&r, true, 100, VALUE_BYTES);
        if (shape == CLOSED)
            assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
        if (shape == CUT_BEHIND) {
            append_copied(&r, 200, 1, FILLS_A_BLOCK);
            assert_int_equal(plog_truncate_to(r.locks.log, 106, NULL), 0);
        }
        if (shape == SYNCED)
            stop(&r, AFTER_FLUSH);
        else
            go_down(&r, KILLED);
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), 106);
        assert_false(plog_is_damaged(r.locks.log));
        replica_fini(&r);
    }
}

// Gaps are valid there, but not one that passes the next segment's base.
static void a_raised_last_offset_of_a_closed_compacted_segment_costs_only_its_batch(void **state)
{
    struct replica r;
    init_two_blocks(&r, true, 1, VALUE_BYTES);
    uint64_t size = plog_size(r.locks.log), last = size - (size - BLOCK) / 6;
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    append_copied(&r, 7, 3, VALUE_BYTES);
    go_down(&r, KILLED);
    assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(0, ".log"), last + 6, 1), 0);
    come_up(&r, KILLED);
    assert_int_equal(plog_end_offset(r.locks.log), 10);
    assert_int_equal(only_damage(&r).from, 6);
    replica_fini(&r);
}

// The kernel reads the whole page, whichever of its bytes are wanted.
static void no_read_brings_an_evicted_page_back_behind_the_trust(void **state)
{
    for (int reader = 0; reader < 2; reader++) {
        struct replica r;
        struct vfs_file *file;
        struct batch_scan scan;
        uint8_t header[BATCH_HEADER_BYTES];
        init(&r);
        struct vfs *fs = vfs_faulty_fs(r.store.disk);
        assert_int_equal(fs->ops->open(fs, segment_path(0, ".log"), VFS_READ, &file, NULL), 0);
        file_trust_add(file, 0, r.batch_bytes, 0);
        assert_true(file_trust_holds(file, 0, r.batch_bytes, 0));
        vfs_faulty_evict_block(r.store.disk, segment_path(0, ".log"), 0);
        batch_scan_init(&scan, file, r.batch_bytes, BLOCK, NULL, BATCH_SCAN_BYTES);
        assert_true(reader == 0 ? batch_scan_bytes(&scan, sizeof header) != NULL
                                : batch_scan_peek(&scan, header));
        assert_false(file_trust_holds(file, 0, r.batch_bytes, 0));
        batch_scan_fini(&scan);
        vfs_file_unref(file);
        replica_fini(&r);
    }
}

// Its cleaner indexes the last record that it kept of a chunk, which may lie inside a later batch.
static void an_index_of_kafka_3_that_names_an_offset_inside_a_batch_is_no_damage(void **state)
{
    enum { OFFSETS = 5, BATCH_COUNT = 9 };
    struct replica r = {0};
    store_init(&r.store, 1);
    owner_init(&r.locks, store_create(&r.store, "t"));
    r.owner = (struct plog_owner){&r.locks.io_lock, &r.locks.lock, &r.locks.log};
    for (log_offset i = 0; i < BATCH_COUNT; i++) {
        struct slice b = batch_make(&(struct batch_spec){.base = i * OFFSETS, .count = 2});
        batch_set_last_offset_delta((uint8_t *)(uintptr_t)b.data, OFFSETS - 1);
        batch_seal((uint8_t *)(uintptr_t)b.data);
        assert_int_equal(plog_append_copied(r.locks.log, b, r.store.now, NULL), 0);
        r.batch_bytes = b.len;
        batch_free(b);
    }
    assert_int_equal(plog_roll(r.locks.log, r.store.now, NULL), 0);
    go_down(&r, STOPPED);
    uint8_t index[16];
    for (size_t k = 0; k < 2; k++) { // the chunks of batches 3 to 5 and 6 to 8
        bytes_store_be32(index + 8 * k, (uint32_t)(3 * k + 5) * OFFSETS + 1);
        bytes_store_be32(index + 8 * k + 4, (uint32_t)((3 * k + 3) * r.batch_bytes));
    }
    vfs_faulty_replace(r.store.disk, segment_path(0, ".index"), slice_of(index, sizeof index));
    vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
    start(&r, CLEAN);
    for (log_offset at = 0; at < (log_offset)BATCH_COUNT * OFFSETS; at++) {
        struct plog_read_args args = {.offset = at, .bound = INT64_MAX, .max_bytes = 1, .min_one = true};
        struct slice got;
        assert_int_equal(plog_read_verified(r.locks.log, &args, NULL, &got, NULL), 0);
        assert_int_equal(batch_base_offset(got.data), at - at % OFFSETS);
        mem_free((void *)(uintptr_t)got.data);
    }
    (void)check_all(&r, 5000);
    assert_false(plog_is_damaged(r.locks.log));
    replica_fini(&r);
}

static void a_bad_last_block_of_a_stopped_log_is_not_cut_off(void **state)
{
    static const enum fault faults[] = {ZEROS, GARBAGE, OTHER_LAYOUT, UNREADABLE};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        struct replica r;
        init(&r);
        stop(&r, CLEAN);
        spoil(&r, SECOND, (r.source.len / 2 - 1) / BLOCK * BLOCK, faults[i]);
        for (enum restart how = STOPPED; how <= KILLED; how++) {
            come_up(&r, STOPPED);
            assert_int_equal(plog_load(r.locks.log, NULL), 0);
            go_down(&r, how);
        }
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), COUNT);
        append(&r, r.locks.log, 1, (struct batch_spec){0});
        assert_int_equal(only_damage(&r).to, COUNT);
        assert_in_range(count_unreadable(&r, 1), 1, LOST_MAX);
        replica_fini(&r);
    }
}

// The producer's batches are damaged, so only the snapshot knows its sequence.
static void recovery_replays_nothing_below_a_sync_point(void **state)
{
    struct replica r;
    init(&r);
    stop(&r, CLEAN);
    come_up(&r, STOPPED);
    append(&r, r.locks.log, 5, (struct batch_spec){0});
    go_down(&r, KILLED);
    for (uint64_t pos = 0; pos < r.source.len / 2 - 2 * (uint64_t)BLOCK; pos += BLOCK)
        spoil(&r, SECOND, pos, UNREADABLE);
    for (int kills = 0; kills < 2; kills++) {
        come_up(&r, KILLED);
        assert_int_equal(plog_end_offset(r.locks.log), COUNT + 5);
        assert_int_equal(plog_recovery_point(r.locks.log), COUNT);
        assert_false(plog_damage_hides_producers(r.locks.log));
        const struct producer_entry *e = producer_states_find(plog_producers(r.locks.log), 0);
        assert_int_equal(e->batches[e->batches_count - 1].last_sequence, COUNT - 1);
        assert_int_equal(log_dir_checkpoint(r.store.dir, NULL), 0);
        go_down(&r, KILLED);
    }
    come_up(&r, KILLED);
    replica_fini(&r);
}

// Nothing was flushed, so recovery cuts the log, and rewrites the indexes that the power failure took.
static void a_log_opens_with_a_bad_block_on_a_full_disk(void **state)
{
    for (enum fault fault = 0; fault < FAULTS; fault++) {
        for (log_offset base = 0; base < COUNT; base += SECOND) {
            struct replica r;
            init(&r);
            go_down(&r, KILLED);
            spoil(&r, base, 3 * (uint64_t)BLOCK, fault);
            vfs_faulty_replace(r.store.disk, segment_path(0, ".index"), SLICE_NULL);
            store_open_dir(&r.store);
            vfs_faulty_fail(r.store.disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, true, false);
            struct plog_recovery report;
            r.locks.log = store_reopen(&r.store, "t", false, &report);
            assert_true(report.cut && report.dropped);
            log_offset end = base + (log_offset)(3 * (size_t)BLOCK / r.batch_bytes);
            assert_int_equal(plog_end_offset(r.locks.log), end);
            r.source.len = (size_t)end * r.batch_bytes;
            assert_int_equal(count_unreadable(&r, 3000), 0);
            replica_fini(&r);
        }
    }
}

// The flush has listed a later end than the checkpoint has, so nothing bounds the damage.
static void a_cut_below_the_sync_point_forgets_the_producers_of_that_point(void **state)
{
    struct replica r;
    init(&r);
    stop(&r, CLEAN);
    come_up(&r, STOPPED);
    append(&r, r.locks.log, 1, (struct batch_spec){0});
    go_down(&r, KILLED);
    come_up(&r, KILLED);
    assert_int_equal(plog_flush_all(r.locks.log, NULL), 0);
    go_down(&r, KILLED);
    vfs_faulty_replace(r.store.disk, "/data/.kraft-synced", SLICE_NULL); // a power cut came before its sync
    spoil(&r, SECOND, (r.source.len / 2 - 1) / BLOCK * BLOCK, ZEROS);
    come_up(&r, KILLED);
    const struct producer_entry *e = producer_states_find(plog_producers(r.locks.log), 0);
    assert_in_range(plog_end_offset(r.locks.log), SECOND + 1, COUNT - 1);
    assert_int_equal(e->batches[e->batches_count - 1].last_sequence, plog_end_offset(r.locks.log) - 1);
    replica_fini(&r);
}

static void what_follows_a_bad_sector_is_kept_aside(void **state)
{
    struct replica r;
    init(&r);
    go_down(&r, KILLED);
    spoil(&r, SECOND, BLOCK, UNREADABLE);
    come_up(&r, KILLED);
    log_offset end = plog_end_offset(r.locks.log);
    struct slice kept = vfs_faulty_peek(r.store.disk, segment_path(end, ".cutoff"), false);
    assert_int_equal(kept.len, (size_t)(COUNT - end) * r.batch_bytes);
    assert_memory_equal(kept.data + kept.len - BLOCK, r.source.data + r.source.len - BLOCK, BLOCK);
    replica_fini(&r);
}

// Old releases of Apache Kafka index other offsets of a batch, and nothing records a checksum for theirs.
static void a_wrong_index_without_a_checksum_is_no_damage(void **state)
{
    for (uint64_t byte = 8; byte < 16; byte++) {
        struct replica r;
        init(&r);
        stop(&r, CLEAN);
        vfs_faulty_replace(r.store.disk, "/data/t-0/checksums", SLICE_NULL);
        assert_int_equal(vfs_faulty_corrupt(r.store.disk, segment_path(0, ".index"), byte, 1), 0);
        start(&r, CLEAN);
        (void)check_all(&r, 5000);
        assert_false(plog_is_damaged(r.locks.log));
        assert_int_equal(count_unreadable(&r, 3000), 0);
        replica_fini(&r);
    }
}

TEST_GROUP("blocks")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_block_costs_its_extents_and_is_never_read),
        cmocka_unit_test(the_records_between_and_behind_bad_blocks_need_no_index),
        cmocka_unit_test(the_search_does_not_checksum_the_segment_for_each_chance_header),
        cmocka_unit_test(an_unsynced_block_with_later_offsets_is_cut_off),
        cmocka_unit_test(a_foreign_only_block_of_a_stopped_log_is_damage_from_its_start),
        cmocka_unit_test(recovery_does_not_go_on_inside_a_foreign_block),
        cmocka_unit_test(a_foreign_last_block_ends_the_log_at_the_sync_point_inside_it),
        cmocka_unit_test(a_power_cut_brings_no_truncated_batches_back),
        cmocka_unit_test(zeros_behind_a_closed_segment_never_make_its_last_block_foreign),
        cmocka_unit_test(a_load_without_checksums_takes_no_batches_for_padding),
        cmocka_unit_test(shorter_foreign_batches_that_reach_the_end_offset_are_not_read),
        cmocka_unit_test(an_unsynced_first_block_with_the_expected_offsets_is_cut_off),
        cmocka_unit_test(an_unsynced_block_that_begins_with_a_batch_and_ends_in_damage_is_cut_off),
        cmocka_unit_test(an_unsynced_last_block_with_later_offsets_is_cut_off),
        cmocka_unit_test(a_true_gap_at_the_last_block_stays),
        cmocka_unit_test(a_raised_last_offset_of_a_closed_compacted_segment_costs_only_its_batch),
        cmocka_unit_test(no_read_brings_an_evicted_page_back_behind_the_trust),
        cmocka_unit_test(an_index_of_kafka_3_that_names_an_offset_inside_a_batch_is_no_damage),
        cmocka_unit_test(a_bad_last_block_of_a_stopped_log_is_not_cut_off),
        cmocka_unit_test(recovery_replays_nothing_below_a_sync_point),
        cmocka_unit_test(a_log_opens_with_a_bad_block_on_a_full_disk),
        cmocka_unit_test(a_cut_below_the_sync_point_forgets_the_producers_of_that_point),
        cmocka_unit_test(what_follows_a_bad_sector_is_kept_aside),
        cmocka_unit_test(a_wrong_index_without_a_checksum_is_no_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
