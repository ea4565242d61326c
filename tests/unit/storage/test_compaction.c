// SPDX-License-Identifier: Apache-2.0
// Compaction under crashes, disk failures and concurrent use of the log; replicas and recovery with gaps.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/compaction_fixture.h"
#include "tests/unit/storage/damage_fixture.h"
#include "tests/unit/test_group.h"

#define KEYS 24
#define RETENTION_MS 1000
#define ABORTING_PRODUCER 7

struct world {
    struct store store;
    struct log_owner owner;
    log_offset latest[KEYS]; // offset of each key's committed value; -1 if it has none
    uint64_t random;
    unsigned codecs; // how many of them are used
};

static unsigned draw(struct world *w, unsigned below)
{
    return (unsigned)(hash_u64(++w->random) % below);
}

// Three records; a value is its own offset. An aborted batch is followed by its marker.
static void append(struct world *w, bool aborted)
{
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    o.base_offset = plog_end_offset(w->owner.log);
    o.epoch = 0;
    o.codec = (enum codec)draw(w, w->codecs);
    o.transactional = aborted;
    o.producer_id = aborted ? ABORTING_PRODUCER : -1;
    o.producer_epoch = aborted ? 0 : -1;
    struct builder b;
    builder_init(&b, &o);
    for (log_offset offset = o.base_offset; offset < o.base_offset + 3; offset++) {
        uint8_t key = (uint8_t)draw(w, KEYS);
        bool tombstone = draw(w, 5) == 0;
        builder_append(&b, w->store.now, slice_of(&key, 1), tombstone ? SLICE_NULL : slice_of(&offset, 8),
                       NULL, 0);
        if (!aborted)
            w->latest[key] = tombstone ? -1 : offset;
    }
    struct slice batch;
    struct plog_append_result result;
    assert_int_equal(builder_finish(&b, &batch, NULL), 0);
    assert_int_equal(plog_append(w->owner.log, &batch, 1, 0, w->store.now, &result, NULL), 0);
    builder_fini(&b);
    struct batch_spec marker = {.base = o.base_offset + 3, .producer = ABORTING_PRODUCER + 1, .marker = true};
    if (aborted)
        store_append_ok(&w->store, w->owner.log, &marker);
}

static void fill(struct world *w, int batches)
{
    for (int i = 0; i < batches; i++)
        append(w, i % 6 == 2);
    assert_int_equal(plog_roll(w->owner.log, w->store.now, NULL), 0);
}

static void configure(struct world *w, bool compact)
{
    struct log_config *c = log_config_new(&w->store.config);
    c->cleanup_compact = compact;
    plog_set_config(w->owner.log, c);
    log_config_unref(c);
}

static void world_init(struct world *w, uint64_t seed, unsigned codecs)
{
    *w = (struct world){.random = seed << 32, .codecs = codecs};
    memset(w->latest, 0xff, sizeof w->latest);
    store_init(&w->store, seed);
    w->store.config.segment_bytes = 900;
    w->store.config.index_interval_bytes = 100;
    w->store.config.delete_retention_ms = RETENTION_MS;
    w->store.config.min_cleanable_ratio = 0;
    owner_init(&w->owner, store_create(&w->store, "t"));
    configure(w, true);
    fill(w, 30);
}

static void world_fini(struct world *w)
{
    plog_drop(w->owner.log);
    store_fini(&w->store);
}

static bool begin(struct world *w)
{
    return owner_begin(&w->owner, w->store.now, plog_end_offset(w->owner.log));
}

static void compact(struct world *w)
{
    assert_true(begin(w));
    if (owner_finish(&w->owner))
        fail_msg("%s", w->owner.why.text);
}

static bool is_aborted(struct partition_log *log, const uint8_t *b)
{
    struct plog_aborted *aborted;
    unsigned count;
    assert_int_equal(plog_aborted_in(log, batch_base_offset(b), batch_next_offset(b), &aborted, &count, NULL),
                     0);
    mem_free(aborted);
    return count > 0;
}

// Builds the table of a read_committed consumer that stops at `end`. Returns how many records it saw.
static int consume(struct partition_log *log, log_offset end, log_offset table[KEYS])
{
    size_t len;
    int records = 0;
    uint8_t *all = store_read_all(log, plog_start_offset(log), &len);
    memset(table, 0xff, KEYS * sizeof *table);
    for (struct batch_iter it = batch_iter_of(slice_of(all, len)); batch_iter_next(&it);) {
        assert_int_equal(batch_check_crc(it.batch, NULL), 0);
        if (batch_is_control(it.batch) || (batch_is_transactional(it.batch) && is_aborted(log, it.batch)))
            continue;
        struct record_iter ri;
        struct record r;
        for (record_iter_init(&ri, it.batch, NULL, NULL);
             record_iter_next(&ri, &r, NULL) == 0 && r.offset < end; records++) {
            table[r.key.data[0]] = r.value.data ? r.offset : -1;
            if (r.value.data)
                assert_memory_equal(r.value.data, &r.offset, 8);
        }
        record_iter_fini(&ri);
    }
    mem_free(all);
    return records;
}

static int check(struct world *w)
{
    log_offset table[KEYS];
    int records = consume(w->owner.log, INT64_MAX, table);
    assert_memory_equal(table, w->latest, sizeof table);
    return records;
}

static void refuse_leftover(void *data, const char *name)
{
    if (strstr(name, ".cleaned") || strstr(name, ".swap"))
        fail_msg("%s was left behind", name);
}

// Seed 0 kills the process; any other cuts the power.
static void crash(struct world *w, uint64_t seed)
{
    if (w->owner.log)
        plog_drop(w->owner.log);
    w->owner.log = NULL;
    store_drop_dir(&w->store);
    vfs_faulty_heal(w->store.disk);
    if (seed)
        vfs_faulty_crash(w->store.disk, seed);
    else
        vfs_faulty_kill(w->store.disk);
    store_open_dir(&w->store);
}

// As in a broker, recovery does not know that the topic is compacted.
static void recover(struct world *w)
{
    struct plog_recovery report;
    w->owner.log = store_reopen(&w->store, "t", false, &report);
    assert_false(report.cut);
    vfs_faulty_peek_names(w->store.disk, "/data/t-0", false, refuse_leftover, NULL);
    configure(w, true);
}

// ---- results ----------------------------------------------------------------------------------------------
static void one_record_per_key_is_left_with_any_codec_and_map_size(void **state)
{
    for (uint64_t map_bytes = 1; map_bytes < 100000; map_bytes *= 15) {
        struct world w;
        world_init(&w, map_bytes, CODEC_COUNT);
        w.owner.map_bytes = map_bytes;
        for (; begin(&w); w.store.now += RETENTION_MS) {
            assert_int_equal(owner_finish(&w.owner), 0);
            assert_true(w.owner.stats.keys <= map_bytes / 24 + 1);
            (void)check(&w);
        }
        assert_true(check(&w) <= KEYS);
        assert_int_equal(compaction_clean_offset(w.owner.log), plog_end_offset(w.owner.log));
        world_fini(&w);
    }
}

static void tombstones_stay_until_their_delete_horizon(void **state)
{
    struct world w;
    world_init(&w, 1, CODEC_COUNT);
    w.store.now += 5000; // the time counts from the first pass, not from the append
    compact(&w);
    int with_tombstones = check(&w), values = 0;
    for (int key = 0; key < KEYS; key++)
        values += w.latest[key] >= 0;
    assert_true(values < with_tombstones);
    w.store.now += RETENTION_MS - 1;
    for (int due = 0; due < 2; due++, w.store.now++) {
        append(&w, true);
        fill(&w, 0);
        compact(&w);
        assert_int_equal(check(&w), due ? values : with_tombstones);
    }
    world_fini(&w);
}

static void a_fetch_from_any_offset_makes_progress(void **state)
{
    struct world w;
    world_init(&w, 2, 1);
    compact(&w);
    struct plog_read_args args = {.bound = plog_end_offset(w.owner.log), .min_one = true};
    for (; args.offset < args.bound; args.offset++) {
        for (args.max_bytes = 0; args.max_bytes < 2; args.max_bytes++) {
            struct plog_range range;
            uint8_t batch[600];
            assert_int_equal(plog_read(w.owner.log, &args, &range, NULL), 0);
            assert_in_range(range.len, BATCH_HEADER_BYTES, sizeof batch);
            assert_int_equal(plog_range_copy(&range, batch), 0);
            assert_true(batch_last_offset(batch) >= args.offset);
            plog_range_release(&range);
        }
    }
    world_fini(&w);
}

// ---- faults -----------------------------------------------------------------------------------------------
// Fails the n-th change to the disk in a second pass, which drops tombstones. False: it has fewer changes.
static bool fail_pass(struct world *w, uint64_t seed, uint64_t n, int err, bool sticky)
{
    world_init(w, seed, 1);
    compact(w);
    w->store.now += RETENTION_MS;
    fill(w, seed % 2 ? 9 : 30);
    assert_int_equal(plog_flush_all(w->owner.log, NULL), 0);
    if (seed % 3) // else recovery scans everything and rebuilds the indexes
        assert_int_equal(log_dir_checkpoint(w->store.dir, NULL), 0);
    vfs_faulty_fail(w->store.disk, VFS_CALL_ANY, n, err, sticky, true);
    assert_true(begin(w));
    (void)owner_finish(&w->owner);
    vfs_faulty_heal(w->store.disk);
    return vfs_faulty_failed(w->store.disk) > 0;
}

static void check_and_compact_again(struct world *w)
{
    (void)check(w);
    w->store.now += 60000;
    fill(w, 1);
    compact(w);
    assert_true(check(w) <= KEYS);
    world_fini(w);
}

static void a_crash_at_any_point_of_a_pass_and_its_recovery_changes_no_value(void **state)
{
    for (uint64_t seed = 0; seed < 6; seed++) {
        uint64_t n = 1;
        for (bool failed = true; failed; n++) {
            struct world w;
            failed = fail_pass(&w, seed, n, ERR_IO, true);
            crash(&w, seed < 2 ? 0 : seed * n);
            for (uint64_t k = 1; k < 12; k++) { // each recovery gets a little further
                struct errmsg why = {""};
                vfs_faulty_fail(w.store.disk, VFS_CALL_ANY, k, ERR_IO, true, false);
                (void)store_try_reopen(&w.store, "t", false, NULL, &w.owner.log, &why);
                crash(&w, seed ? seed * n + k : 0);
            }
            recover(&w);
            check_and_compact_again(&w);
        }
        assert_true(n > 50);
    }
}

static void after_any_failed_call_the_log_is_intact_or_offline(void **state)
{
    static const int errors[] = {ERR_IO, ERR_NOSPACE, ERR_BUSY};
    for (unsigned i = 0; i < 3; i++) {
        bool failed = true;
        for (uint64_t n = 1; failed; n++) {
            struct world w;
            failed = fail_pass(&w, i, n, errors[i], false);
            if (log_dir_is_offline(w.store.dir)) {
                crash(&w, 0);
                recover(&w);
            }
            vfs_faulty_peek_names(w.store.disk, "/data/t-0", false, refuse_leftover, NULL);
            check_and_compact_again(&w);
        }
    }
}

static void a_value_is_dropped_only_when_its_successor_is_on_disk(void **state)
{
    struct world w;
    world_init(&w, 3, 1);
    uint64_t size = plog_size(w.owner.log);
    assert_true(begin(&w));
    while (plog_size(w.owner.log) == size)
        assert_int_equal(owner_step(&w.owner), ERR_AGAIN);
    (void)compaction_end(w.owner.pass, 0);
    vfs_faulty_crash_hard(w.store.disk);
    crash(&w, 0);
    recover(&w);
    (void)check(&w);
    world_fini(&w);
}

static void a_damaged_log_reports_why_and_is_retried(void **state)
{
    static const char segment[] = "/data/t-0/00000000000000000000.log";
    for (uint64_t byte = 5; byte < 100; byte += 65) { // in the base offset, in a record
        struct world w;
        world_init(&w, 4, 1);
        assert_int_equal(plog_flush_all(w.owner.log, NULL), 0);
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, segment, byte, 1), 0);
        assert_true(begin(&w));
        assert_int_equal(owner_finish(&w.owner), ERR_CORRUPT);
        assert_non_null(strstr(compaction_failure(w.owner.log), segment));
        assert_false(begin(&w));
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, segment, byte, 1), 0);
        w.store.now += 1000;
        compact(&w);
        assert_null(compaction_failure(w.owner.log));
        check_and_compact_again(&w);
    }
}

static void a_failure_is_forgotten_with_the_segments_that_caused_it(void **state)
{
    struct world w;
    world_init(&w, 4, 1);
    assert_int_equal(vfs_faulty_corrupt(w.store.disk, "/data/t-0/00000000000000000000.log", 70, 1), 0);
    assert_true(begin(&w));
    assert_int_equal(owner_finish(&w.owner), ERR_CORRUPT);
    assert_int_equal(plog_advance_start(w.owner.log, plog_end_offset(w.owner.log), NULL), 0);
    w.store.now += 1000;
    assert_false(begin(&w));
    assert_null(compaction_failure(w.owner.log));
    world_fini(&w);
}

// ---- concurrent use ---------------------------------------------------------------------------------------
static void truncate_half(struct world *w)
{
    log_offset end = 57; // between two transactions
    (void)consume(w->owner.log, end, w->latest);
    assert_int_equal(plog_truncate_to(w->owner.log, end, NULL), 0);
    fill(w, 30);
}

static void recreate_topic(struct world *w)
{
    assert_int_equal(plog_delete(w->owner.log, "0123456789abcdef0123456789abcdef", NULL), 0);
    w->owner.log = store_create(&w->store, "t");
    memset(w->latest, 0xff, sizeof w->latest);
    fill(w, 30);
}

static void stop_compacting(struct world *w)
{
    configure(w, false);
}

static void truncation_deletion_and_a_new_policy_cancel_a_pass_at_any_step(void **state)
{
    void (*const events[])(struct world *) = {truncate_half, recreate_topic, stop_compacting};
    for (int event = 0; event < 3; event++) {
        for (int steps = 0, rc = ERR_AGAIN; rc == ERR_AGAIN; steps++) {
            struct world w;
            world_init(&w, 5, 1);
            assert_true(begin(&w));
            for (int i = 0; i < steps; i++)
                rc = owner_step(&w.owner);
            events[event](&w);
            if (rc == ERR_AGAIN)
                assert_int_equal(owner_finish(&w.owner), ERR_CANCELED);
            vfs_faulty_peek_names(w.store.disk, "/data/t-0", false, refuse_leftover, NULL);
            configure(&w, true);
            check_and_compact_again(&w);
        }
    }
}

static void retention_waits_for_the_pass(void **state)
{
    struct world w;
    struct plog_pending_deletion pending;
    world_init(&w, 6, 1);
    assert_true(begin(&w));
    assert_int_equal(plog_retain(w.owner.log, INT64_MAX, INT64_MAX, &pending, NULL), 0);
    assert_int_equal(pending.count, 0);
    assert_int_equal(owner_finish(&w.owner), 0);
    assert_int_equal(plog_retain(w.owner.log, INT64_MAX, INT64_MAX, &pending, NULL), 0);
    plog_pending_deletion_remove(&pending);
    assert_int_equal(plog_size(w.owner.log), 0);
    world_fini(&w);
}

static struct world *intercepted;
static const struct vfs_ops *real_ops;

static int rename_then_use_log(struct vfs *fs, const char *from, const char *to)
{
    int rc = real_ops->rename(fs, from, to);
    if (!strstr(from, ".tmp")) {
        assert_int_equal(pthread_mutex_trylock(&intercepted->owner.lock.m), 0);
        (void)check(intercepted);
        append(intercepted, false);
        mutex_unlock(&intercepted->owner.lock);
    }
    return rc;
}

static void reads_and_appends_go_on_between_the_renames_of_a_swap(void **state)
{
    static struct world w;
    world_init(&w, 7, 1);
    struct plog_range held;
    struct plog_read_args args = {.bound = 3, .max_bytes = 600};
    assert_int_equal(plog_read(w.owner.log, &args, &held, NULL), 0);
    struct vfs *fs = vfs_faulty_fs(w.store.disk);
    struct vfs_ops ops = *fs->ops;
    ops.rename = rename_then_use_log;
    intercepted = &w;
    real_ops = fs->ops;
    fs->ops = &ops;
    compact(&w);
    fs->ops = real_ops;
    assert_true(plog_end_offset(w.owner.log) > w.owner.plan.high_watermark);
    uint8_t batch[600];
    assert_int_equal(plog_range_copy(&held, batch), 0); // from a segment that is gone
    assert_int_equal(batch_count(batch), 3);
    plog_range_release(&held);
    check_and_compact_again(&w);
}

// ---- gaps -------------------------------------------------------------------------------------------------
// Compacts the log, and replaces it with a follower's copy.
static void replicate(struct world *w)
{
    size_t len;
    struct plog_append_result result;
    compact(w);
    uint8_t *all = store_read_all(w->owner.log, 0, &len);
    assert_int_equal(plog_delete(w->owner.log, "0123456789abcdef0123456789abcdef", NULL), 0);
    w->owner.log = store_create(&w->store, "t");
    for (struct batch_iter it = batch_iter_of(slice_of(all, len)); batch_iter_next(&it);) {
        struct slice batch = slice_of(it.batch, it.size);
        assert_int_equal(plog_append(w->owner.log, &batch, 1, PLOG_AS_FOLLOWER, w->store.now, &result, NULL),
                         0);
    }
    mem_free(all);
}

static void a_follower_keeps_a_prefix_of_a_compacted_log_over_a_crash(void **state)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct world w;
        size_t whole_len, kept_len;
        world_init(&w, 8, 1);
        replicate(&w);
        (void)check(&w);
        uint8_t *whole = store_read_all(w.owner.log, 0, &whole_len);
        struct vfs *fs = vfs_faulty_fs(w.store.disk);
        assert_int_equal(fs->ops->sync_dir(fs, "/data"), 0);
        crash(&w, seed);
        w.owner.log = store_reopen(&w.store, "t", false, NULL);
        uint8_t *kept = store_read_all(w.owner.log, 0, &kept_len);
        assert_in_range(kept_len, seed ? 0 : whole_len, whole_len);
        assert_memory_equal(kept, whole, kept_len);
        mem_free(kept);
        mem_free(whole);
        world_fini(&w);
    }
}

static void a_log_truncated_inside_a_gap_has_the_same_end_after_a_restart(void **state)
{
    struct world w;
    world_init(&w, 9, 1);
    compact(&w);
    for (log_offset end = plog_end_offset(w.owner.log); end > 0;) {
        assert_int_equal(plog_truncate_to(w.owner.log, end - 1, NULL), 0);
        end = plog_end_offset(w.owner.log);
        assert_int_equal(plog_close(w.owner.log, NULL), 0);
        store_close_dir(&w.store);
        store_open_dir(&w.store);
        w.owner.log = store_reopen(&w.store, "t", true, NULL);
        assert_int_equal(plog_load(w.owner.log, NULL), 0);
        assert_int_equal(plog_end_offset(w.owner.log), end);
        assert_int_equal(compaction_clean_offset(w.owner.log), end);
    }
    world_fini(&w);
}

static void gaps_wider_than_an_index_can_span_survive_recovery(void **state)
{
    struct world w;
    world_init(&w, 10, 1);
    for (log_offset i = 1; i <= 3; i++) {
        store_append_ok(&w.store, w.owner.log,
                        &(struct batch_spec){.base = i << 32, .producer = 1, .marker = true});
        fill(&w, 2);
    }
    crash(&w, 0);
    recover(&w);
    compact(&w);
    crash(&w, 1);
    recover(&w);
    check_and_compact_again(&w);
}

// The replaced segments are still there as *.deleted, because file.delete.delay.ms has not passed.
static void a_segment_that_is_emptied_soon_after_a_pass_is_missed(void **state)
{
    for (int clean = 0; clean < 2; clean++) {
        struct world w;
        struct compaction_step step;
        struct plog_recovery report;
        world_init(&w, 3, 1);
        assert_true(begin(&w));
        for (int rc = ERR_AGAIN; rc == ERR_AGAIN; plog_pending_deletion_fini(&step.replaced))
            rc = compaction_step(w.owner.pass, 1, &step, NULL);
        (void)compaction_end(w.owner.pass, w.store.now);
        log_offset segment;
        uint64_t pos;
        assert_int_equal(plog_locate(w.owner.log, plog_end_offset(w.owner.log) - 1, &segment, &pos, NULL), 0);
        assert_int_equal(log_dir_checkpoint(w.store.dir, NULL), 0);
        if (clean) {
            assert_int_equal(plog_close(w.owner.log, NULL), 0);
            store_close_dir(&w.store);
        } else {
            plog_drop(w.owner.log);
            store_drop_dir(&w.store);
        }
        assert_true(vfs_faulty_exists(w.store.disk, segment_path(segment, ".log.deleted")));
        vfs_faulty_replace(w.store.disk, segment_path(segment, ".log"), SLICE_LIT(""));
        store_open_dir(&w.store);
        w.owner.log = store_reopen(&w.store, "t", clean, &report);
        assert_int_equal(plog_load(w.owner.log, NULL), 0);
        assert_true(plog_is_damaged(w.owner.log));
        world_fini(&w);
    }
}

TEST_GROUP("compaction")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_record_per_key_is_left_with_any_codec_and_map_size),
        cmocka_unit_test(tombstones_stay_until_their_delete_horizon),
        cmocka_unit_test(a_fetch_from_any_offset_makes_progress),
        cmocka_unit_test(a_crash_at_any_point_of_a_pass_and_its_recovery_changes_no_value),
        cmocka_unit_test(after_any_failed_call_the_log_is_intact_or_offline),
        cmocka_unit_test(a_value_is_dropped_only_when_its_successor_is_on_disk),
        cmocka_unit_test(a_damaged_log_reports_why_and_is_retried),
        cmocka_unit_test(a_failure_is_forgotten_with_the_segments_that_caused_it),
        cmocka_unit_test(truncation_deletion_and_a_new_policy_cancel_a_pass_at_any_step),
        cmocka_unit_test(a_segment_that_is_emptied_soon_after_a_pass_is_missed),
        cmocka_unit_test(retention_waits_for_the_pass),
        cmocka_unit_test(reads_and_appends_go_on_between_the_renames_of_a_swap),
        cmocka_unit_test(a_follower_keeps_a_prefix_of_a_compacted_log_over_a_crash),
        cmocka_unit_test(a_log_truncated_inside_a_gap_has_the_same_end_after_a_restart),
        cmocka_unit_test(gaps_wider_than_an_index_can_span_survive_recovery),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
