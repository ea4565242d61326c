// SPDX-License-Identifier: Apache-2.0
// Truncations that save their records, and the listing and eviction of what is set aside.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "storage/aside/log_aside.h"
#include "storage/aside/log_cutoff.h"
#include "storage/small_file.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define RECORDS 30 // one per batch, in three segments

static struct partition_log *three_segments(struct store *s, uint64_t seed)
{
    store_init(s, seed);
    struct partition_log *log = store_create(s, "t");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(plog_roll(log, s->now, NULL), 0);
        store_fill(s, log, RECORDS / 3, 1);
    }
    return log;
}

static int cut(struct partition_log *log, struct plog_cutoff *cutoff)
{
    struct errmsg msg = {""};
    int rc = plog_cutoff_begin(log, cutoff, &msg);
    if (rc == 0)
        rc = plog_cutoff_run(cutoff, &msg);
    if (rc == 0)
        rc = plog_truncate_to_cutoff(log, cutoff, &msg);
    plog_cutoff_fini(cutoff);
    return rc;
}

struct census {
    struct store *store;
    const char *suffix; // of the files to read
    uint64_t offsets;   // one bit for each that was found
};

static void count_file(void *data, const char *name)
{
    struct census *c = data;
    char path[LAYOUT_PATH_BYTES];
    const char *dot = strrchr(name, '.');
    if (dot == NULL || strcmp(dot, c->suffix) != 0 || !layout_join(path, "/data/t-0", name))
        return;
    for (struct batch_iter it = batch_iter_of(vfs_faulty_peek(c->store->disk, path, true));
         batch_iter_next(&it);)
        if (batch_check_crc(it.batch, NULL) == 0)
            c->offsets |= 1ULL << batch_base_offset(it.batch);
}

// The offsets that a power failure would leave in files with this suffix.
static uint64_t durable_offsets(struct store *s, const char *suffix)
{
    struct census c = {s, suffix, 0};
    vfs_faulty_peek_names(s->disk, "/data/t-0", true, count_file, &c);
    return c.offsets;
}

static uint64_t offsets(log_offset from, log_offset to)
{
    return (1ULL << to) - (1ULL << from);
}

static void put(struct store *s, const char *folder, const char *file, size_t bytes)
{
    static const uint8_t zeros[1000];
    struct vfs *fs = vfs_faulty_fs(s->disk);
    char path[LAYOUT_PATH_BYTES];
    (void)snprintf(path, sizeof path, "/data/%s", folder);
    (void)fs->ops->mkdir(fs, path);
    (void)snprintf(path, sizeof path, "/data/%s/%s", folder, file);
    assert_int_equal(small_file_write(fs, path, slice_of(zeros, bytes), NULL), 0);
}

static void a_cut_at_any_offset_keeps_exactly_the_records_behind_it(void **state)
{
    for (log_offset offset = 0; offset < RECORDS; offset++) {
        struct store s;
        struct partition_log *log = three_segments(&s, 1);
        uint64_t before = plog_size(log);
        struct plog_cutoff cutoff = {.reason = ASIDE_COMMITTED, .now = 5, .offset = offset};
        assert_int_equal(cut(log, &cutoff), 0);
        assert_int_equal(plog_end_offset(log), offset);
        assert_int_equal(cutoff.saved_bytes, before - plog_size(log));
        assert_true(cutoff.parts_bytes < before / 3); // whole segments are renamed
        assert_int_equal(durable_offsets(&s, ".cutoff"), offsets(offset, RECORDS));
        store_fill(&s, log, 2, 1);
        assert_int_equal(store_verify(log), offset + 2);
        plog_drop(log);
        store_fini(&s);
    }
}

static void a_restart_keeps_the_segments_that_the_new_start_has_not_passed(void **state)
{
    struct store s;
    struct partition_log *log = three_segments(&s, 1);
    struct plog_cutoff cutoff = {.reason = ASIDE_REPLACED, .offset = 15, .restart = true};
    assert_int_equal(cut(log, &cutoff), 0);
    assert_int_equal(plog_start_offset(log), 15);
    assert_int_equal(plog_end_offset(log), 15);
    assert_int_equal(durable_offsets(&s, ".cutoff"), offsets(10, RECORDS));
    plog_drop(log);
    store_fini(&s);
}

static void a_tail_begins_at_its_fork_wherever_the_log_is_cut_and_is_never_evicted(void **state)
{
    for (int run = 0; run < 2 * RECORDS; run++) {
        struct store s;
        struct partition_log *log = three_segments(&s, 1);
        log_offset fork = run / 2;
        bool anew = run % 2;
        struct plog_cutoff cutoff = {
            .reason = ASIDE_TAIL, .fork = fork, .offset = anew ? 0 : fork, .restart = anew};
        if (fork % 2) // so that a segment which is saved by mistake would be found
            assert_int_equal(plog_flush_all(log, NULL), 0);
        assert_false(log_aside_has_tail(log));
        assert_int_equal(cut(log, &cutoff), 0);
        assert_int_equal(plog_end_offset(log), cutoff.offset);
        assert_int_equal(durable_offsets(&s, ".cutoff"), offsets(cutoff.offset, RECORDS));
        struct aside_list list;
        assert_int_equal(log_aside_list(s.dir, &list, NULL), 0);
        assert_int_equal(log_aside_evict(s.dir, &list, UINT64_MAX, ASIDE_STRAY) > 0, cutoff.offset < fork);
        aside_list_fini(&list);
        assert_int_equal(vfs_faulty_fs(s.disk)->ops->sync_dir(vfs_faulty_fs(s.disk), "/data/t-0"), 0);
        assert_int_equal(durable_offsets(&s, ".cutoff"), offsets(fork, RECORDS));
        assert_true(log_aside_has_tail(log));
        plog_drop(log);
        store_fini(&s);
    }
}

static void a_leader_without_room_for_the_tail_cuts_nothing(void **state)
{
    struct store s;
    struct partition_log *log = three_segments(&s, 1);
    vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk));
    assert_int_equal(
        cut(log, &(struct plog_cutoff){.reason = ASIDE_TAIL, .fork = 15, .offset = 15, .needs_room = true}),
        ERR_NOSPACE);
    assert_int_equal(store_verify(log), RECORDS);
    plog_drop(log);
    store_fini(&s);
}

// The machine stops at each call in turn.
static void no_crash_loses_a_record(void **state)
{
    for (int restart = 0; restart < 2; restart++) {
        int rc = ERR_IO;
        for (uint64_t call = 1; rc != 0; call++) {
            struct store s;
            struct partition_log *log = three_segments(&s, call);
            assert_int_equal(plog_flush_all(log, NULL), 0);
            vfs_faulty_fail(s.disk, VFS_CALL_ANY, call, ERR_IO, true, true);
            rc = cut(log, &(struct plog_cutoff){.reason = ASIDE_COMMITTED, .offset = 5, .restart = restart});
            plog_drop(log);
            store_drop_dir(&s);
            vfs_faulty_heal(s.disk);
            vfs_faulty_crash(s.disk, call);
            assert_int_equal(durable_offsets(&s, ".log") | durable_offsets(&s, ".cutoff"),
                             offsets(0, RECORDS));
            store_open_dir(&s);
            store_fini(&s);
        }
    }
}

static void a_log_that_changes_during_the_copy_is_not_cut(void **state)
{
    struct store s;
    struct partition_log *log = three_segments(&s, 1);
    struct plog_cutoff cutoff = {.reason = ASIDE_COMMITTED, .offset = 25};
    assert_int_equal(plog_cutoff_begin(log, &cutoff, NULL), 0);
    assert_int_equal(plog_cutoff_run(&cutoff, NULL), 0);
    store_fill(&s, log, 1, 1);
    assert_int_equal(plog_truncate_to_cutoff(log, &cutoff, NULL), ERR_AGAIN);
    plog_cutoff_fini(&cutoff);
    assert_int_equal(store_verify(log), RECORDS + 1);
    plog_drop(log);
    store_fini(&s);
}

static void a_full_disk_evicts_older_files_or_else_drops_the_copy(void **state)
{
    const char *old = "00000000000000000000.committed-1.cutoff";
    for (enum aside_reason reason = ASIDE_UNCONFIRMED; reason <= ASIDE_COMMITTED; reason++) {
        struct store s;
        struct partition_log *log = three_segments(&s, 1);
        put(&s, "u-0", old, 1000);
        vfs_faulty_set_capacity(s.disk, vfs_faulty_used(s.disk));
        struct plog_cutoff cutoff = {.reason = reason, .now = 5, .offset = 15};
        assert_int_equal(cut(log, &cutoff), 0);
        assert_int_equal(plog_end_offset(log), 15);
        assert_false(log_dir_is_offline(s.dir));
        assert_int_equal(cutoff.dropped_bytes, reason == ASIDE_COMMITTED ? 1000 : cutoff.parts_bytes);
        assert_int_equal(durable_offsets(&s, ".cutoff"),
                         offsets(reason == ASIDE_COMMITTED ? 15 : 20, RECORDS));
        plog_drop(log);
        store_fini(&s);
    }
}

static void eviction_goes_by_reason_and_age_and_spares_recovery_files_and_strays(void **state)
{
    static const char *const order[][2] = {
        {"b-0", "00000000000000000009.replaced-90.cutoff"},
        {"b-0", "00000000000000000009.unconfirmed-80.cutoff"},
        {"b-0", "00000000000000000009.committed-9.cutoff"},
        {"a-0", "00000000000000000001.committed-10.cutoff"},
        {"a-0", "00000000000000000001.cutoff"},
        {"a-0", "00000000000000000001.log.cutoff.2"},
        {"a-0", "00000000000000000001.found.cutoff"},
        {"c-0.0123-stray", "00000000000000000001.committed-1.cutoff"},
    };
    const size_t count = sizeof order / sizeof order[0], evictable = 4;
    struct store s;
    struct aside_list list;
    store_init(&s, 1);
    for (size_t i = 0; i < count; i++)
        put(&s, order[i][0], order[i][1], 100);
    assert_int_equal(log_aside_list(s.dir, &list, NULL), 0);
    assert_int_equal(list.count, count);
    for (size_t round = 0; round <= evictable; round++) {
        assert_int_equal(log_aside_evict(s.dir, &list, 1, ASIDE_STRAY), round < evictable ? 100 : 0);
        for (size_t i = 0; i < count; i++) {
            char path[LAYOUT_PATH_BYTES];
            (void)snprintf(path, sizeof path, "/data/%s/%s", order[i][0], order[i][1]);
            assert_int_equal(vfs_faulty_exists(s.disk, path), i > round || i >= evictable);
        }
    }
    aside_list_fini(&list);
    store_fini(&s);
}

static void only_what_is_set_aside_can_be_found_by_name(void **state)
{
    static const char *const others[][2] = {
        {"t-0", "00000000000000000000.log"},
        {"t-0", "00000000000000000000.cutoff.bak"},
        {"t-0", "0.cutoff"},
        {"t-0", "00000000000000000000.stray-1.cutoff"},
        {"t-0", "00000000000000000000.committed-.cutoff"},
        {"t-0", "99999999999999999999.cutoff"},
        {"backup", "00000000000000000000.cutoff"},
        {"t-0.0123-future", "00000000000000000000.cutoff"},
    };
    struct store s;
    struct aside_list list;
    store_init(&s, 1);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        put(&s, others[i][0], others[i][1], 10);
    put(&s, "t-0.0123-stray", "a", 10);
    put(&s, "t-0.0123-stray", "b", 20);
    assert_int_equal(log_aside_list(s.dir, &list, NULL), 0);
    assert_int_equal(list.count, 1);
    assert_null(aside_list_find(&list, SLICE_LIT("t-0")));
    assert_null(aside_list_find(&list, SLICE_LIT("t-0.0123-stray/../t-0")));
    assert_null(aside_list_find(&list, SLICE_LIT("t-0.0123-stray\0")));
    struct aside_item *stray = aside_list_find(&list, SLICE_LIT("t-0.0123-stray"));
    assert_int_equal(stray->bytes, 30);
    assert_int_equal(log_aside_remove(s.dir, stray, NULL), 0);
    assert_false(vfs_faulty_exists(s.disk, "/data/t-0.0123-stray"));
    aside_list_fini(&list);
    store_fini(&s);
}

static void a_stray_ends_with_its_last_batch_unless_that_segment_is_damaged(void **state)
{
    struct store s;
    struct partition_log *log = three_segments(&s, 1);
    leader_epoch written = plog_last_epoch(log);
    assert_int_equal(plog_roll(log, s.now, NULL), 0); // an empty last segment
    assert_int_equal(plog_set_stray(log, "0123", NULL), 0);
    struct aside_item stray = {.name = (char[]){"t-0.0123-stray"}};
    leader_epoch epoch = -1;
    log_offset end = -1;
    assert_false(log_aside_is_kept(&stray));
    for (int with_index = 1; with_index >= 0; with_index--) {
        assert_int_equal(log_aside_find_end(s.dir, &stray, &epoch, &end), 0);
        assert_int_equal(end, RECORDS);
        assert_int_equal(epoch, written);
        put(&s, stray.name, "00000000000000000020.index", 3);
    }
    put(&s, stray.name, "00000000000000000030.log", 100);
    assert_int_equal(log_aside_find_end(s.dir, &stray, &epoch, &end), ERR_CORRUPT);
    store_fini(&s);
}

static void the_extent_of_a_cutoff_file_has_the_ends_of_its_last_epochs(void **state)
{
    struct store s;
    store_init(&s, 1);
    struct partition_log *log = store_create(&s, "t");
    for (int i = 0; i < 2 * (ASIDE_EPOCHS_MAX + 2); i++)
        store_append_ok(&s, log, &(struct batch_spec){.base = i, .epoch = 1 + i / 2});
    assert_int_equal(cut(log, &(struct plog_cutoff){.reason = ASIDE_COMMITTED, .now = 5}), 0);
    struct aside_list list;
    assert_int_equal(log_aside_list(s.dir, &list, NULL), 0);
    assert_int_equal(list.count, 1);
    struct aside_extent extent = log_aside_extent(s.dir, list.items);
    assert_int_equal(extent.end, 2 * (ASIDE_EPOCHS_MAX + 2));
    assert_int_equal(extent.epochs_count, ASIDE_EPOCHS_MAX);
    for (int i = 0; i < ASIDE_EPOCHS_MAX; i++) {
        assert_int_equal(extent.epochs[i].epoch, i + 3);
        assert_int_equal(extent.epochs[i].end, 2 * (i + 3));
    }
    aside_list_fini(&list);
    plog_drop(log);
    store_fini(&s);
}

TEST_GROUP("aside")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cut_at_any_offset_keeps_exactly_the_records_behind_it),
        cmocka_unit_test(the_extent_of_a_cutoff_file_has_the_ends_of_its_last_epochs),
        cmocka_unit_test(a_restart_keeps_the_segments_that_the_new_start_has_not_passed),
        cmocka_unit_test(a_tail_begins_at_its_fork_wherever_the_log_is_cut_and_is_never_evicted),
        cmocka_unit_test(a_leader_without_room_for_the_tail_cuts_nothing),
        cmocka_unit_test(no_crash_loses_a_record),
        cmocka_unit_test(a_log_that_changes_during_the_copy_is_not_cut),
        cmocka_unit_test(a_full_disk_evicts_older_files_or_else_drops_the_copy),
        cmocka_unit_test(eviction_goes_by_reason_and_age_and_spares_recovery_files_and_strays),
        cmocka_unit_test(only_what_is_set_aside_can_be_found_by_name),
        cmocka_unit_test(a_stray_ends_with_its_last_batch_unless_that_segment_is_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
