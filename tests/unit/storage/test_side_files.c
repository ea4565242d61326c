// SPDX-License-Identifier: Apache-2.0
// A log gives the same answers whatever happens to one of the files that are derived from its batches.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/record/batch.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_reach.h"
#include "storage/small_file.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/storage/compaction_fixture.h"
#include "tests/unit/storage/side_files_fixture.h"
#include "tests/unit/test_group.h"

#define PATH_BYTES 100
#define PATHS_MAX 100

// Transactions that overlap each other and the rolls, in changing epochs. Timestamps do not rise.
static void fill(struct world *w, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        w->epoch += 2 * (i % 3 == 2);
        write_as(w, TRANSACTIONAL);
        append(w, (struct batch_spec){.producer = IDEMPOTENT,
                                      .time = 1500000 + plog_end_offset(w->log) * (i % 2)});
        write_as(w, OTHER);
        end_transaction(w, TRANSACTIONAL, i % 3 == 1);
        if (i % 2)
            end_transaction(w, OTHER, i % 4 == 1);
    }
}

// Everything that a client or a follower can learn from the log.
static void describe(struct partition_log *log, struct strbuf *out)
{
    log_offset end = plog_end_offset(log);
    strbuf_init(out);
    strbuf_printf(out, "%lld to %lld, stable %lld\n", (long long)plog_start_offset(log), (long long)end,
                  (long long)plog_last_stable(log, end));
    for (log_offset at = plog_start_offset(log); at < end; at++) {
        struct plog_range range;
        struct plog_aborted *aborted;
        struct plog_timestamp early, late;
        unsigned count;
        assert_int_equal(
            plog_read(log,
                      &(struct plog_read_args){.offset = at, .bound = end, .max_bytes = 1, .min_one = true},
                      &range, NULL),
            0);
        assert_int_equal(plog_aborted_in(log, at, at + 1, &aborted, &count, NULL), 0);
        assert_int_equal(plog_find_timestamp(log, 1000000 + at, end, &early, NULL), 0);
        assert_int_equal(plog_find_timestamp(log, 1500000 + at, end, &late, NULL), 0);
        strbuf_printf(out, "%lld: byte %llu epoch %d times %lld %lld", (long long)at,
                      (unsigned long long)range.pos, plog_epoch_of(log, at), (long long)early.offset,
                      (long long)late.offset);
        for (unsigned i = 0; i < count; i++)
            strbuf_printf(out, " aborted %lld@%lld", (long long)aborted[i].producer_id,
                          (long long)aborted[i].first_offset);
        strbuf_printf(out, "\n");
        mem_free(aborted);
        plog_range_release(&range);
    }
    const struct producer_entry *e = producer_states_find(plog_producers(log), IDEMPOTENT - 1);
    assert_non_null(e);
    for (unsigned i = 0; i < e->batches_count; i++)
        strbuf_printf(out, "sequence %d at %lld\n", e->batches[i].last_sequence,
                      (long long)e->batches[i].last_offset);
}

static void expect_described(struct world *w, struct strbuf *expected, const char *what)
{
    struct strbuf found;
    describe(w->log, &found);
    const char *a = strbuf_text(expected), *b = strbuf_text(&found);
    for (size_t line; *a || *b; a += line, b += line) {
        line = strcspn(a, "\n") + 1;
        if (strncmp(a, b, line) != 0)
            fail_msg("%s: expected %.*s but found %.100s", what, (int)line, a, b);
    }
    strbuf_fini(&found);
}

struct paths {
    const char *dir;
    char list[PATHS_MAX][PATH_BYTES];
    unsigned count;
};

static void note_side_file(void *data, const char *name)
{
    struct paths *p = data;
    bool derived = strcmp(p->dir, DIR) == 0 ? !strstr(name, ".log") && !strstr(name, ".metadata")
                                            : strstr(name, "-checkpoint") != NULL;
    assert_true(p->count < PATHS_MAX);
    if (derived)
        (void)snprintf(p->list[p->count++], PATH_BYTES, "%s/%s", p->dir, name);
}

static void list_side_files(struct world *w, const char *dir, struct paths *p)
{
    p->dir = dir;
    vfs_faulty_peek_names(w->store.disk, dir, false, note_side_file, p);
}

// Faults: the file is removed or put back as it was earlier. Its block is zeroed, garbage, one of another
// file or unreadable. It is cut at a byte, or has a bit of a byte flipped.
enum { REMOVED, STALE, ZEROS, GARBAGE, FOREIGN, UNREADABLE, FIRST_BYTE_FAULT };

static void spoil_block(struct world *w, const char *path, size_t fault)
{
    uint8_t block[4096] = {0};
    struct slice other = vfs_faulty_peek(w->store.disk, DIR "/00000000000000000000.log", false);
    size_t len = vfs_faulty_peek(w->store.disk, path, false).len;
    for (size_t i = 0; fault != ZEROS && i < sizeof block; i++)
        block[i] = fault == GARBAGE ? (uint8_t)(i * 151 + 7) : other.data[i % other.len];
    if (len > 0 && fault == UNREADABLE)
        assert_int_equal(vfs_faulty_lose_block(w->store.disk, path, 0), 0);
    else if (len > 0)
        assert_int_equal(vfs_faulty_overwrite(w->store.disk, path, 0, slice_of(block, len)), 0);
}

static void apply_fault(struct world *w, const char *path, struct slice old, size_t fault)
{
    if (fault == REMOVED || (fault == STALE && !old.data)) {
        remove_file(w, path);
    } else if (fault == STALE) {
        put_file(w, path, old);
    } else if (fault < FIRST_BYTE_FAULT) {
        spoil_block(w, path, fault);
    } else if (fault % 2) {
        assert_int_equal(vfs_faulty_corrupt(w->store.disk, path, (fault - FIRST_BYTE_FAULT) / 2,
                                            (uint8_t)(1 << fault / 2 % 3)),
                         0);
    } else {
        struct slice now = copy_file(w, path);
        put_file(w, path, slice_of(now.data, (fault - FIRST_BYTE_FAULT) / 2));
        batch_free(now);
    }
}

static void try_every_fault(bool clean)
{
    struct world w;
    world_init(&w, false);
    fill(&w, 8);
    stop(&w, true);
    struct vfs_image *earlier = vfs_faulty_save(w.store.disk);
    start(&w);
    fill(&w, 5);
    struct strbuf expected;
    describe(w.log, &expected);
    stop(&w, clean);
    struct vfs_image *latest = vfs_faulty_save(w.store.disk);
    struct paths paths = {0};
    list_side_files(&w, DIR, &paths);
    list_side_files(&w, "/data", &paths);
    for (unsigned i = 0; i < paths.count; i++) {
        const char *path = paths.list[i];
        if (strstr(path, "producer-batches")) // costs the older batches; see the tests below
            continue;
        vfs_faulty_restore(w.store.disk, earlier);
        struct slice old = copy_file(&w, path);
        vfs_faulty_restore(w.store.disk, latest);
        size_t faults = FIRST_BYTE_FAULT + 2 * vfs_faulty_peek(w.store.disk, path, false).len;
        bool has_checksum = strstr(path, ".snapshot") || strstr(path, "checksums");
        for (size_t fault = 0; fault < faults; fault += has_checksum && fault >= FIRST_BYTE_FAULT ? 13 : 1) {
            char what[2 * PATH_BYTES];
            (void)snprintf(what, sizeof what, "%s, fault %zu", path, fault);
            vfs_faulty_restore(w.store.disk, latest);
            apply_fault(&w, path, old, fault);
            start(&w);
            expect_described(&w, &expected, what);
            plog_drop(w.log);
            store_drop_dir(&w.store);
        }
        batch_free(old);
    }
    w.log = NULL;
    vfs_image_free(earlier);
    vfs_image_free(latest);
    strbuf_fini(&expected);
    world_fini(&w);
}

static void no_fault_in_a_side_file_changes_an_answer_after_a_stop(void **state)
{
    try_every_fault(true);
}

static void no_fault_in_a_side_file_changes_an_answer_after_a_kill(void **state)
{
    try_every_fault(false);
}

static void damaged_epochs_are_rebuilt_without_their_checksum(void **state)
{
    struct world w;
    struct strbuf expected;
    world_init(&w, false);
    fill(&w, 13);
    describe(w.log, &expected);
    stop(&w, true);
    remove_file(&w, DIR "/checksums");
    struct vfs_image *damaged = vfs_faulty_save(w.store.disk);
    size_t len = vfs_faulty_peek(w.store.disk, DIR "/leader-epoch-checkpoint", false).len;
    for (size_t at = 0; at < len; at++) {
        vfs_faulty_restore(w.store.disk, damaged);
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, DIR "/leader-epoch-checkpoint", at, 1), 0);
        start(&w);
        expect_described(&w, &expected, "no checksum");
        plog_drop(w.log);
        store_drop_dir(&w.store);
    }
    w.log = NULL;
    vfs_image_free(damaged);
    strbuf_fini(&expected);
    world_fini(&w);
}

static void a_flipped_epoch_is_corrected_where_no_batch_can_be_read(void **state)
{
    for (unsigned bit = 0; bit < 8 * strlen("0\n1\n4 0\n"); bit++) {
        struct world w;
        world_init(&w, false);
        w.epoch = 4;
        write_as(&w, IDEMPOTENT);
        stop(&w, false);
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, DIR "/leader-epoch-checkpoint", bit / 8,
                                            (uint8_t)(1U << (bit % 8))),
                         0);
        assert_int_equal(
            vfs_faulty_corrupt(w.store.disk, DIR "/00000000000000000000.log", BATCH_HEADER_BYTES, 0xff), 0);
        for (int starts = 0; starts < 2; starts++) {
            start(&w);
            assert_true(plog_is_damaged(w.log));
            assert_int_equal(plog_epoch_of(w.log, 0), 4);
            plog_drop(w.log);
            store_drop_dir(&w.store);
        }
        w.log = NULL;
        world_fini(&w);
    }
}

static void a_lost_epoch_file_is_restored_where_no_batch_can_be_read(void **state)
{
    const struct slice remains[] = {SLICE_NULL, SLICE_LIT(""), SLICE_LIT("garbage")};
    for (size_t i = 0; i < sizeof remains / sizeof *remains; i++) {
        struct world w;
        world_init(&w, false);
        w.epoch = 4;
        write_as(&w, IDEMPOTENT);
        stop(&w, false);
        vfs_faulty_replace(w.store.disk, DIR "/leader-epoch-checkpoint", remains[i]);
        assert_int_equal(
            vfs_faulty_corrupt(w.store.disk, DIR "/00000000000000000000.log", BATCH_HEADER_BYTES, 0xff), 0);
        for (int starts = 0; starts < 2; starts++) {
            start(&w);
            assert_true(plog_is_damaged(w.log));
            assert_int_equal(plog_epoch_of(w.log, 0), 4);
            plog_drop(w.log);
            store_drop_dir(&w.store);
        }
        w.log = NULL;
        world_fini(&w);
    }
}

static void a_recovery_stores_the_epochs_of_the_segments_that_it_lists(void **state)
{
    struct world w;
    world_init(&w, false);
    write_as(&w, IDEMPOTENT);
    assert_int_equal(plog_flush_all(w.log, NULL), 0);
    for (w.epoch = 2; w.epoch <= 3; w.epoch++) {
        write_as(&w, IDEMPOTENT);
        roll(&w);
    }
    for (int kills = 0; kills < 2; kills++) {
        plog_drop(w.log);
        store_drop_dir(&w.store);
        if (kills == 1)
            remove_file(&w, DIR "/00000000000000000000.log");
        start(&w);
    }
    assert_true(plog_is_damaged(w.log));
    assert_int_equal(plog_epoch_of(w.log, 1), 2);
    world_fini(&w);
}

static void remove_matching(struct world *w, const char *part)
{
    struct paths paths = {0};
    list_side_files(w, DIR, &paths);
    for (unsigned i = 0; i < paths.count; i++)
        if (strstr(paths.list[i], part))
            remove_file(w, paths.list[i]);
}

// Also without the checksums, as in a directory of Kafka.
static void all_indexes_or_all_side_files_may_be_removed(void **state)
{
    for (int run = 0; run < 4; run++) {
        struct world w;
        struct strbuf expected;
        world_init(&w, false);
        fill(&w, 13);
        describe(w.log, &expected);
        stop(&w, run % 2);
        remove_matching(&w, "checksums");
        remove_matching(&w, run / 2 ? "" : "index");
        for (int again = 0; again < 2; again++) {
            start(&w);
            expect_described(&w, &expected, "rebuilt");
            stop(&w, true);
        }
        strbuf_fini(&expected);
        world_fini(&w);
    }
}

// Retention loads an idle log, and unloads it without writing its active segment's files.
static void a_rebuild_that_was_never_stored_is_done_again(void **state)
{
    struct world w;
    struct strbuf expected;
    struct plog_pending_deletion pending;
    world_init(&w, false);
    w.store.config.retention_ms = -1;
    fill(&w, 2);
    describe(w.log, &expected);
    stop(&w, true);
    remove_matching(&w, "checksums");
    remove_matching(&w, "index");
    store_open_dir(&w.store);
    w.log = store_reopen(&w.store, "t", true, NULL);
    assert_int_equal(plog_retain(w.log, w.store.now, plog_end_offset(w.log), &pending, NULL), 0);
    assert_false(plog_is_loaded(w.log));
    assert_int_equal(plog_load(w.log, NULL), 0);
    expect_described(&w, &expected, "second load");
    strbuf_fini(&expected);
    world_fini(&w);
}

static void vanished_transaction_indexes_are_rebuilt_and_outlive_a_power_failure(void **state)
{
    struct world w;
    struct strbuf expected;
    world_init(&w, false);
    fill(&w, 13);
    describe(w.log, &expected);
    remove_matching(&w, ".txnindex");
    expect_described(&w, &expected, "running");

    stop(&w, true);
    remove_matching(&w, ".txnindex");
    start(&w);
    plog_drop(w.log);
    store_drop_dir(&w.store);
    remove_matching(&w, "checksums");
    struct vfs *fs = vfs_faulty_fs(w.store.disk);
    assert_int_equal(fs->ops->sync_dir(fs, DIR), 0); // the new names last, whatever their files hold
    vfs_faulty_crash_hard(w.store.disk);
    start(&w);
    expect_described(&w, &expected, "after the power failure");
    strbuf_fini(&expected);
    world_fini(&w);
}

static void a_trim_outlives_the_checkpoint_of_the_log_starts(void **state)
{
    const char *path = "/data/log-start-offset-checkpoint";
    for (int run = 0; run < 4; run++) {
        struct world w;
        world_init(&w, false);
        fill(&w, 3);
        assert_int_equal(plog_advance_start(w.log, 2, NULL), 0);
        assert_int_equal(plog_note_start(w.log, NULL), 0);
        stop(&w, run & 1);
        if (run & 2)
            remove_file(&w, path);
        else
            put_file(&w, path, SLICE_LIT("0\n1\njunk"));
        for (int starts = 0; starts < 2; starts++) {
            start(&w);
            assert_int_equal(plog_start_offset(w.log), 2);
            stop(&w, false);
        }
        world_fini(&w);
    }
}

static void no_flipped_bit_raises_the_log_start(void **state)
{
    const char *path = "/data/log-start-offset-checkpoint";
    struct world w;
    world_init(&w, false);
    fill(&w, 3);
    assert_int_equal(plog_advance_start(w.log, 2, NULL), 0);
    stop(&w, true);
    struct vfs_image *stopped = vfs_faulty_save(w.store.disk);
    for (size_t bit = 0; bit < 8 * vfs_faulty_peek(w.store.disk, path, false).len; bit++) {
        assert_int_equal(vfs_faulty_corrupt(w.store.disk, path, bit / 8, (uint8_t)(1 << bit % 8)), 0);
        start(&w);
        assert_in_range(plog_start_offset(w.log), 0, 2);
        stop(&w, false);
        vfs_faulty_restore(w.store.disk, stopped);
    }
    vfs_image_free(stopped);
    world_fini(&w);
}

static void a_batch_that_was_truncated_does_not_return_with_an_old_copy_of_its_segment(void **state)
{
    const char *path = DIR "/00000000000000000000.log";
    for (int run = 0; run < 4; run++) {
        struct world w;
        world_init(&w, false);
        store_fill(&w.store, w.log, 3, 1);
        struct slice old = copy_file(&w, path);
        assert_int_equal(plog_truncate_to(w.log, 2, NULL), 0);
        w.epoch = 1;
        for (int i = 0; i < 3; i++)
            write_as(&w, 0);
        roll(&w);
        if (run / 2) // recovery does not read the first segment then
            write_as(&w, 0);
        stop(&w, run % 2);
        put_file(&w, path, old);
        batch_free(old);
        for (int again = 0; again < 2; again++) {
            struct plog_damage damage;
            start(&w);
            assert_int_equal(plog_damage_list(w.log, &damage, 1), 1);
            assert_int_equal(damage.from, 2);
            assert_int_equal(damage.to, 5);
            stop(&w, run % 2);
        }
        world_fini(&w);
    }
}

// ---- compacted logs ---------------------------------------------------------------------------------------
// All records have one key. The pass merges no segment into one that has batches left.
static void compact(struct world *w, bool keep_expired)
{
    append(w, (struct batch_spec){0});
    roll(w);
    w->store.now += RETENTION_MS;
    struct log_config *unmerged = log_config_new(&w->store.config);
    unmerged->segment_bytes = 1;
    plog_set_config(w->log, unmerged);
    log_config_unref(unmerged);
    struct log_owner owner;
    owner_init(&owner, w->log);
    owner.keep_expired = keep_expired;
    assert_true(owner_begin(&owner, w->store.now, plog_end_offset(w->log)));
    assert_int_equal(owner_finish(&owner), 0);
}

static int count_markers(struct world *w)
{
    size_t len;
    int count = 0;
    uint8_t *all = store_read_all(w->log, plog_start_offset(w->log), &len);
    for (struct batch_iter it = batch_iter_of(slice_of(all, len)); batch_iter_next(&it);)
        count += batch_is_control(it.batch) ? batch_count(it.batch) : 0;
    mem_free(all);
    return count;
}

// The transaction is open in the snapshot of the second segment, which holds the marker at offset 3.
static void write_transaction_across_a_roll(struct world *w, bool commit)
{
    write_as(w, IDEMPOTENT);
    write_as(w, TRANSACTIONAL);
    roll(w);
    write_as(w, TRANSACTIONAL);
    end_transaction(w, TRANSACTIONAL, commit);
    producer_states_note_silence(plog_producers(w->log), TRANSACTIONAL - 1, 0);
    assert_int_equal(plog_expire_producers(w->log, w->store.now), 1);
}

static void recovery_reopens_no_transaction_whose_marker_is_gone(void **state)
{
    for (int run = 0; run < 8; run++) {
        struct world w;
        world_init(&w, true);
        write_transaction_across_a_roll(&w, run & 1);
        for (int pass = 0; pass < 3; pass++)
            compact(&w, false);
        assert_int_equal(count_markers(&w), 0);
        if (run & 2) { // the snapshot becomes the oldest
            struct plog_pending_deletion pending;
            assert_int_equal(plog_advance_start(w.log, 2, NULL), 0);
            assert_int_equal(plog_drop_below_start(w.log, &pending, NULL), 0);
            plog_pending_deletion_remove(&pending);
        }
        write_as(&w, OTHER);
        log_offset open = plog_end_offset(w.log) - 1;
        stop(&w, false);
        assert_true(vfs_faulty_exists(w.store.disk, DIR "/00000000000000000002.snapshot"));
        put_file(&w, "/data/recovery-point-offset-checkpoint",
                 run & 4 ? SLICE_LIT("junk") : SLICE_LIT("0\n1\nt 0 3\n"));
        start(&w);
        assert_int_equal(plog_last_stable(w.log, open + 1), open);
        world_fini(&w);
    }
}

static void an_uncompacted_copy_of_a_segment_exposes_no_aborted_record(void **state)
{
    const char *path = DIR "/00000000000000000000.log";
    for (int clean = 0; clean < 2; clean++) {
        struct world w;
        world_init(&w, true);
        write_transaction_across_a_roll(&w, false);
        struct slice old = copy_file(&w, path);
        for (int pass = 0; pass < 2; pass++)
            compact(&w, true);
        append(&w, (struct batch_spec){0});
        stop(&w, clean);
        put_file(&w, path, old);
        batch_free(old);
        start(&w);
        struct plog_aborted *aborted;
        unsigned count;
        assert_int_equal(plog_aborted_in(w.log, 1, 2, &aborted, &count, NULL), 0);
        assert_int_equal(count, 1);
        mem_free(aborted);
        world_fini(&w);
    }
}

static void a_power_failure_after_a_pass_shows_no_damage(void **state)
{
    struct world w;
    world_init(&w, true);
    write_transaction_across_a_roll(&w, true);
    compact(&w, false);
    assert_int_equal(log_dir_checkpoint(w.store.dir, NULL), 0);
    plog_drop(w.log);
    store_drop_dir(&w.store);
    struct vfs *fs = vfs_faulty_fs(w.store.disk);
    struct slice synced = vfs_faulty_peek(w.store.disk, DIR "/checksums", true);
    assert_true(slice_equal(synced, vfs_faulty_peek(w.store.disk, DIR "/checksums", false)));
    assert_int_equal(fs->ops->sync_dir(fs, DIR), 0); // the old segments are gone for good
    vfs_faulty_crash_hard(w.store.disk);
    start(&w);
    assert_false(plog_is_damaged(w.log));
    world_fini(&w);
}

static void an_emptied_marker_ends_its_transaction_and_hides_the_records(void **state)
{
    struct world w;
    world_init(&w, true);
    write_as(&w, TRANSACTIONAL);
    struct slice marker =
        batch_make(&(struct batch_spec){.base = 1, .producer = TRANSACTIONAL, .marker = true});
    uint8_t emptied[BATCH_HEADER_BYTES];
    memcpy(emptied, marker.data, sizeof emptied);
    batch_free(marker);
    batch_set_length(emptied, BATCH_HEADER_BYTES - BATCH_OVERHEAD_BYTES);
    batch_set_count(emptied, 0);
    batch_seal(emptied);
    assert_int_equal(plog_append_copied(w.log, slice_of(emptied, sizeof emptied), w.store.now, NULL), 0);
    struct plog_aborted *aborted;
    unsigned count;
    assert_int_equal(plog_last_stable(w.log, 2), 2);
    assert_int_equal(plog_aborted_in(w.log, 0, 2, &aborted, &count, NULL), 0);
    assert_int_equal(count, 1);
    mem_free(aborted);
    world_fini(&w);
}

static void only_the_purge_waits_and_the_log_remembers_it(void **state)
{
    struct world w;
    world_init(&w, true);
    write_transaction_across_a_roll(&w, false);
    for (int pass = 0; pass < 4; pass++)
        compact(&w, true);
    assert_int_equal(count_markers(&w), 1);
    assert_int_equal(store_verify(w.log), 3); // with the newest record and the last batch of a live producer
    assert_int_equal(plog_purged_below(w.log), 0);
    compact(&w, false);
    assert_int_equal(count_markers(&w), 0);
    assert_int_equal(plog_purge_state(w.log).count, 1);
    for (int clean = 0; clean < 2; clean++) {
        stop(&w, clean);
        start(&w);
        assert_int_equal(plog_purged_below(w.log), 4);
    }
    world_fini(&w);
}

// As if an older release had compacted the log, and left the file alone or never had one.
static void every_gap_counts_as_purged_where_the_checksums_are_out_of_date(void **state)
{
    for (int stale = 0; stale < 2; stale++) {
        struct world w;
        world_init(&w, true);
        write_transaction_across_a_roll(&w, false);
        assert_int_equal(plog_flush_all(w.log, NULL), 0);
        struct slice old = copy_file(&w, DIR "/checksums");
        for (int pass = 0; pass < 3; pass++)
            compact(&w, false);
        log_offset newest = plog_end_offset(w.log) - 1;
        append(&w, (struct batch_spec){0});
        stop(&w, true);
        apply_fault(&w, DIR "/checksums", old, stale ? STALE : REMOVED);
        batch_free(old);
        start(&w);
        assert_int_equal(plog_purged_below(w.log), newest);
        world_fini(&w);
    }
}

static void copy_batch(struct world *w, log_offset base, log_offset source_purged_below)
{
    struct slice b = batch_make(&(struct batch_spec){.base = base});
    plog_purge_inherit(w->log, source_purged_below, b);
    assert_int_equal(plog_append_copied(w->log, b, w->store.now, NULL), 0);
    batch_free(b);
}

static void a_copy_lacks_what_its_source_has_purged(void **state)
{
    struct world w;
    world_init(&w, true);
    copy_batch(&w, 5, 20);
    assert_int_equal(plog_purged_below(w.log), 6);
    copy_batch(&w, 30, 20);
    assert_int_equal(plog_purged_below(w.log), 20);
    copy_batch(&w, 31, 31); // purged there after it was copied
    copy_batch(&w, 32, -1);
    assert_int_equal(plog_purged_below(w.log), 20);
    copy_batch(&w, 40, -1);
    assert_int_equal(plog_purged_below(w.log), 40);
    copy_batch(&w, 50, 90);
    store_fill(&w.store, w.log, 2, 1); // it leads now
    assert_int_equal(plog_purged_below(w.log), 51);
    assert_int_equal(plog_truncate_fully(w.log, 45, NULL), 0);
    assert_int_equal(plog_purged_below(w.log), 0);
    world_fini(&w);
}

static void what_a_crash_leaves_of_a_log_that_is_being_emptied_keeps_its_reach(void **state)
{
    int beginnings = 0;
    for (uint64_t run = 0; run < 120; run++) {
        struct world w;
        world_init(&w, true);
        for (int pass = 0; pass < 3; pass++) {
            append(&w, (struct batch_spec){.producer = IDEMPOTENT});
            compact(&w, true);
        }
        log_offset end = plog_end_offset(w.log);
        vfs_faulty_fail(w.store.disk, run % 2 ? VFS_CALL_UNLINK : VFS_CALL_SYNC_DIR,
                        run % 2 ? 1 + run / 6 : 1, ERR_IO, true, false);
        (void)plog_truncate_fully(w.log, 0, NULL);
        plog_drop(w.log);
        store_drop_dir(&w.store);
        vfs_faulty_heal(w.store.disk);
        vfs_faulty_crash(w.store.disk, run);
        start(&w);
        if (plog_size(w.log) > 0)
            assert_int_equal(plog_reach(w.log).below, end);
        beginnings += plog_size(w.log) > 0 && plog_ends_below_reach(w.log);
        world_fini(&w);
    }
    assert_true(beginnings > 0);
}

static void inherit(struct world *w, log_offset base, struct log_reach source)
{
    struct slice b = batch_make(&(struct batch_spec){.base = base});
    struct log_owner owner;
    owner_init(&owner, w->log);
    mutex_lock(&owner.lock);
    assert_int_equal(plog_reach_inherit(w->log, source, b, w->store.now, &owner.lock, NULL), 0);
    mutex_unlock(&owner.lock);
    assert_int_equal(plog_append_copied(w->log, b, w->store.now, NULL), 0);
    batch_free(b);
}

static void a_copy_has_the_highest_reach_and_the_lowest_clean_offset_of_its_sources(void **state)
{
    struct world w;
    world_init(&w, true);
    inherit(&w, 5, (struct log_reach){.below = 90, .purge_below = 30, .clean_offset = 80, .epoch = 3});
    inherit(&w, 7, (struct log_reach){.below = 60, .purge_below = 40, .clean_offset = 50, .epoch = 4});
    inherit(&w, 9, (struct log_reach){.below = 90, .clean_offset = 90, .epoch = 5});
    stop(&w, false);
    start(&w);
    struct log_reach r = plog_reach(w.log);
    assert_true(r.below == 90 && r.epoch == 3 && r.purge_below == 40 && r.clean_offset == 50 &&
                !r.is_partial);
    inherit(&w, 10, (struct log_reach){.is_partial = true});
    assert_true(plog_reach(w.log).clean_offset == 10 && !plog_reach(w.log).is_partial);
    inherit(&w, 95, (struct log_reach){.is_partial = true});
    assert_int_equal(plog_reach_bound(w.log, 96), 96);
    world_fini(&w);
}

static void a_damaged_gap_limit_costs_no_segment(void **state)
{
    struct world w;
    world_init(&w, true);
    fill(&w, 6);
    for (int pass = 0; pass < 3; pass++)
        compact(&w, false);
    int batches = store_verify(w.log);
    stop(&w, false);
    remove_file(&w, "/data/recovery-point-offset-checkpoint");
    assert_int_equal(vfs_faulty_corrupt(w.store.disk, DIR "/gap-limit", 0, 2), 0);
    start(&w);
    assert_int_equal(store_verify(w.log), batches);
    world_fini(&w);
}

TEST_GROUP("side_files")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_fault_in_a_side_file_changes_an_answer_after_a_stop),
        cmocka_unit_test(no_fault_in_a_side_file_changes_an_answer_after_a_kill),
        cmocka_unit_test(a_lost_epoch_file_is_restored_where_no_batch_can_be_read),
        cmocka_unit_test(a_flipped_epoch_is_corrected_where_no_batch_can_be_read),
        cmocka_unit_test(a_recovery_stores_the_epochs_of_the_segments_that_it_lists),
        cmocka_unit_test(damaged_epochs_are_rebuilt_without_their_checksum),
        cmocka_unit_test(all_indexes_or_all_side_files_may_be_removed),
        cmocka_unit_test(a_rebuild_that_was_never_stored_is_done_again),
        cmocka_unit_test(vanished_transaction_indexes_are_rebuilt_and_outlive_a_power_failure),
        cmocka_unit_test(a_trim_outlives_the_checkpoint_of_the_log_starts),
        cmocka_unit_test(no_flipped_bit_raises_the_log_start),
        cmocka_unit_test(a_batch_that_was_truncated_does_not_return_with_an_old_copy_of_its_segment),
        cmocka_unit_test(recovery_reopens_no_transaction_whose_marker_is_gone),
        cmocka_unit_test(an_uncompacted_copy_of_a_segment_exposes_no_aborted_record),
        cmocka_unit_test(a_power_failure_after_a_pass_shows_no_damage),
        cmocka_unit_test(an_emptied_marker_ends_its_transaction_and_hides_the_records),
        cmocka_unit_test(only_the_purge_waits_and_the_log_remembers_it),
        cmocka_unit_test(every_gap_counts_as_purged_where_the_checksums_are_out_of_date),
        cmocka_unit_test(a_copy_lacks_what_its_source_has_purged),
        cmocka_unit_test(what_a_crash_leaves_of_a_log_that_is_being_emptied_keeps_its_reach),
        cmocka_unit_test(a_copy_has_the_highest_reach_and_the_lowest_clean_offset_of_its_sources),
        cmocka_unit_test(a_damaged_gap_limit_costs_no_segment),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
