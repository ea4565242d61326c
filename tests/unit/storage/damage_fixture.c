// SPDX-License-Identifier: Apache-2.0
// A log to damage, and the batches with which another replica can patch it.
#include "tests/unit/storage/damage_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/repair/log_check.h"

static void append_all(struct replica *r, const struct batch_spec *specs)
{
    for (int i = 0; i < BATCHES; i++) {
        struct batch_spec spec =
            specs ? specs[i] : (struct batch_spec){.count = RECORDS, .epoch = 2 + i / 11};
        spec.base = plog_end_offset(r->locks.log);
        if (i > 0 && i % PER_SEGMENT == 0)
            assert_int_equal(plog_roll(r->locks.log, r->store.now, NULL), 0);
        store_append_ok(&r->store, r->locks.log, &spec);
    }
    r->source.data = store_read_all(r->locks.log, 0, &r->source.len);
    r->batch_bytes = batch_size(r->source.data);
}

void replica_init(struct replica *r, const struct batch_spec *specs, bool flushed)
{
    store_init(&r->store, 1);
    r->store.config.index_interval_bytes = 0; // each batch is an extent
    owner_init(&r->locks, store_create(&r->store, "t"));
    r->owner = (struct plog_owner){&r->locks.io_lock, &r->locks.lock, &r->locks.log};
    append_all(r, specs);
    if (flushed) {
        assert_int_equal(plog_flush_all(r->locks.log, NULL), 0);
        assert_int_equal(log_dir_checkpoint(r->store.dir, NULL), 0);
    }
}

void replica_fini(struct replica *r)
{
    plog_drop(r->locks.log);
    mem_free((void *)(uintptr_t)r->source.data);
    store_fini(&r->store);
}

void go_down(struct replica *r, enum restart how)
{
    if (how == STOPPED) {
        assert_int_equal(plog_close(r->locks.log, NULL), 0);
        store_close_dir(&r->store);
    } else if (how == KILLED) {
        plog_drop(r->locks.log);
        store_drop_dir(&r->store);
        vfs_faulty_kill(r->store.disk);
    }
}

void come_up(struct replica *r, enum restart how)
{
    struct plog_recovery report;
    if (how == RUNNING)
        return;
    store_open_dir(&r->store);
    r->locks.log = store_reopen(&r->store, "t", how == STOPPED, &report);
}

const char *segment_path(log_offset base, const char *suffix)
{
    static char path[80];
    (void)snprintf(path, sizeof path, "/data/t-0/%020lld%s", (long long)base, suffix);
    return path;
}

void flip(struct replica *r, int batch, size_t byte, uint8_t mask)
{
    log_offset base = (log_offset)(batch / PER_SEGMENT) * PER_SEGMENT * RECORDS;
    uint64_t pos = (uint64_t)(batch % PER_SEGMENT) * r->batch_bytes + byte;
    assert_int_equal(vfs_faulty_corrupt(r->store.disk, segment_path(base, ".log"), pos, mask), 0);
}

void remove_segment(struct replica *r, log_offset base)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        if (vfs_faulty_exists(r->store.disk, segment_path(base, suffixes[i])))
            vfs_faulty_replace(r->store.disk, segment_path(base, suffixes[i]), SLICE_NULL);
}

uint64_t check_all(struct replica *r, uint64_t step_bytes)
{
    struct plog_check_args args = {.bound = INT64_MAX, .max_bytes = step_bytes};
    uint64_t digest = 0;
    assert_int_equal(plog_load(r->locks.log, NULL), 0);
    while (args.from < plog_end_offset(r->locks.log)) {
        struct plog_check_result result;
        assert_int_equal(plog_check(&r->owner, &args, &result, NULL), 0);
        assert_true(result.next > args.from);
        args.from = result.next;
        digest += result.digest;
    }
    return digest;
}

struct plog_damage only_damage(struct replica *r)
{
    struct plog_damage damage;
    assert_true(plog_is_damaged(r->locks.log));
    assert_int_equal(plog_damage_list(r->locks.log, &damage, 1), 1);
    return damage;
}

struct slice fetch(const struct replica *r, log_offset offset, int batches)
{
    struct slice run = SLICE_NULL;
    for (struct batch_iter it = batch_iter_of(r->source); batches > 0 && batch_iter_next(&it);) {
        if (batch_last_offset(it.batch) < offset)
            continue;
        run = slice_of(run.data ? run.data : it.batch, run.len + it.size);
        batches--;
    }
    return run;
}

int try_patch(struct replica *r, log_offset offset, int fetches)
{
    struct plog_patch *patch;
    int rc = plog_patch_begin(&r->owner, offset, r->store.now, &patch, NULL);
    if (rc)
        return rc;
    while (rc == 0 && fetches-- > 0 && plog_patch_next(patch) >= 0)
        rc = plog_patch_add(patch, fetch(r, plog_patch_next(patch), 3), NULL);
    if (rc)
        plog_patch_abort(patch);
    return rc ? rc : plog_patch_commit(patch, NULL);
}

void patch_all(struct replica *r)
{
    struct plog_damage damage;
    for (int left = 20; plog_damage_list(r->locks.log, &damage, 1) > 0; left--) {
        assert_true(left > 0);
        int rc = try_patch(r, damage.from, 100);
        if (rc != 0 && rc != ERR_CANCELED)
            fail_msg("offsets %lld to %lld: %s", (long long)damage.from, (long long)damage.to, err_text(rc));
    }
}

void assert_whole(struct replica *r)
{
    size_t len;
    uint8_t *bytes = store_read_all(r->locks.log, 0, &len);
    assert_int_equal(len, r->source.len);
    assert_memory_equal(bytes, r->source.data, len);
    mem_free(bytes);
    (void)check_all(r, UINT64_MAX);
    assert_false(plog_is_damaged(r->locks.log));
}

int read_at(struct replica *r, log_offset offset, log_offset *next)
{
    struct plog_read_args args = {
        .offset = offset, .bound = plog_end_offset(r->locks.log), .max_bytes = 1 << 20, .min_one = true};
    struct plog_range range;
    int rc = plog_read(r->locks.log, &args, &range, NULL);
    *next = range.next_offset;
    plog_range_release(&range);
    return rc;
}

void init_with_abort(struct replica *r, bool flushed)
{
    struct batch_spec specs[BATCHES];
    for (int i = 0, sequence = 0; i < BATCHES; i++) {
        specs[i] = (struct batch_spec){.count = RECORDS};
        if (i == 17 || i == BATCHES - 1)
            specs[i] =
                (struct batch_spec){.producer = 8, .transactional = true, .marker = true, .commit = i != 17};
        else if (i >= 14)
            specs[i] = (struct batch_spec){
                .count = RECORDS, .producer = 8, .transactional = true, .sequence = RECORDS * sequence++};
    }
    replica_init(r, specs, flushed);
}

int aborted_in(struct replica *r, log_offset from, log_offset to)
{
    struct plog_aborted *list;
    unsigned count;
    int rc = plog_aborted_in(r->locks.log, from, to, &list, &count, NULL);
    mem_free(list);
    return rc ? -1 : (int)count;
}
