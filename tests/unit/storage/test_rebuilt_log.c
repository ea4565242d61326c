// SPDX-License-Identifier: Apache-2.0
// Rebuilt logs: which batches they have of a log's removed ranges, and where they end.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "storage/undo/rebuilt_log.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

enum { EVENT = 412, PROCESS = 1, NEXT_PROCESS = 2 };

struct scene {
    struct store store;
    struct partition_log *log;
    struct kept_log_name name;
    enum rebuild_method method;
};

// The batches are appended in this order, each in a segment of its own.
static void scene_init(struct scene *s, const struct batch_spec *specs, size_t count)
{
    store_init(&s->store, 1);
    s->log = store_create(&s->store, "t");
    s->name = (struct kept_log_name){EVENT, s->store.topic_id, "t", 0};
    s->method = REBUILD_LINKING;
    for (size_t i = 0; i < count; i++) {
        struct batch_spec spec = specs[i];
        spec.base = plog_end_offset(s->log);
        spec.epoch = 7;
        store_append_ok(&s->store, s->log, &spec);
        assert_int_equal(plog_roll(s->log, s->store.now, NULL), 0);
    }
}

static struct segment_files live_files(struct scene *s)
{
    char folder[LAYOUT_PATH_BYTES];
    struct segment_files files = {0};
    plog_path(s->log, folder, sizeof folder);
    assert_int_equal(
        segment_files_of_log(log_dir_fs(s->store.dir), folder, plog_end_offset(s->log), false, &files), 0);
    return files;
}

static struct rebuilt_offsets build(struct scene *s, struct segment_files files, struct removed_ranges ranges)
{
    struct rebuilt_offsets built;
    struct rebuilt_log *rebuilt = rebuilt_log_create(s->store.dir, &s->name, &files, &ranges, s->method);
    int rc = ERR_AGAIN;
    while (rc == ERR_AGAIN)
        rc = rebuilt_log_step(rebuilt, PROCESS, s->store.now, &built, NULL);
    rebuilt_log_destroy(rebuilt);
    assert_int_equal(rc, 0);
    return built;
}

// Takes the rebuilt log after a power failure, and ends the scene. `expected` has the offset of each record,
// with an M if it is a marker.
static void expect_records(struct scene *s, const char *expected, unsigned aborted_count)
{
    vfs_faulty_crash(s->store.disk, 1);
    plog_drop(s->log);
    store_drop_dir(&s->store);
    store_open_dir(&s->store);
    struct plog_open_args args = {
        .topic = "u", .topic_id = {{9}}, .config = log_config_new(&s->store.config)};
    struct log_loss loss = log_loss_whole();
    assert_int_equal(kept_log_take(s->store.dir, &s->name, &args, NEXT_PROCESS, &s->log, &loss, NULL), 0);
    log_config_unref(args.config);
    assert_int_equal(loss.kind, LOG_LOSS_NONE);
    size_t len = 0;
    uint8_t *bytes = store_read_all(s->log, plog_start_offset(s->log), &len);
    struct strbuf found = {0};
    for (struct batch_iter it = batch_iter_of(slice_of(bytes, len)); batch_iter_next(&it);) {
        struct record_iter records;
        struct record r;
        assert_int_equal(batch_check_crc(it.batch, NULL), 0);
        assert_int_equal(batch_leader_epoch(it.batch), s->method == REBUILD_RENUMBERING ? 0 : 7);
        record_iter_init(&records, it.batch, NULL, NULL);
        while (record_iter_next(&records, &r, NULL) == 0)
            strbuf_printf(&found, "%s%lld%s", found.len > 0 ? " " : "", (long long)r.offset,
                          batch_is_control(it.batch) ? "M" : "");
        record_iter_fini(&records);
    }
    assert_string_equal(strbuf_text(&found), expected);
    struct plog_aborted *aborted = NULL;
    unsigned count = 0;
    log_offset end = plog_end_offset(s->log);
    assert_int_equal(plog_aborted_in(s->log, plog_start_offset(s->log), end, &aborted, &count, NULL), 0);
    assert_int_equal(count, aborted_count);
    assert_int_equal(plog_last_stable(s->log, end), end);
    mem_free(aborted);
    mem_free(bytes);
    strbuf_fini(&found);
    plog_drop(s->log);
    store_fini(&s->store);
}

static void ranges_cut_batches_at_both_ends_and_in_the_middle(void **state)
{
    static const struct batch_spec specs[] = {{.count = 6, .codec = CODEC_LZ4}, {.count = 3}, {.count = 4}};
    struct scene s;
    scene_init(&s, specs, 3);
    struct rebuilt_offsets built =
        build(&s, live_files(&s), (struct removed_ranges){3, {{1, 2}, {4, 5}, {10, 12}}});
    assert_true(built.first == 1 && built.reach == 12 && built.end == 12);
    expect_records(&s, "1 4 10 11", 0);
}

// Producer 1 aborts and producer 2 commits, both behind a record that stays.
static const struct batch_spec transactions[] = {
    {0}, {.producer = 2, .transactional = true}, {.producer = 3, .transactional = true},
    {0}, {.producer = 2, .marker = true},        {.producer = 3, .marker = true, .commit = true}};

static void later_markers_follow_the_records(void **state)
{
    struct scene s;
    scene_init(&s, transactions, 6);
    struct rebuilt_offsets built = build(&s, live_files(&s), (struct removed_ranges){1, {{0, 3}}});
    assert_true(built.reach == 3 && built.end == 5);
    expect_records(&s, "0 1 2 3M 4M", 1);
}

static void a_rebuilt_log_ends_in_front_of_a_transaction_without_its_marker(void **state)
{
    struct scene s;
    scene_init(&s, transactions, 5);
    assert_int_equal(build(&s, live_files(&s), (struct removed_ranges){1, {{0, 4}}}).reach, 2);
    expect_records(&s, "0 1 2M", 1);
}

static void a_rebuilt_log_has_every_run_that_its_files_have(void **state)
{
    static const struct batch_spec specs[5] = {{0}};
    struct scene s;
    scene_init(&s, specs, 5);
    struct segment_files files = live_files(&s);
    files.items[0].end = 0;
    files.items[3].end = 3;
    struct rebuilt_offsets built = build(&s, files, (struct removed_ranges){1, {{0, 5}}});
    assert_true(built.first == 1 && built.reach == 3);
    expect_records(&s, "1 2 4", 0);
}

static void a_damaged_segment_costs_only_its_own_records(void **state)
{
    static const struct batch_spec specs[4] = {{0}};
    struct scene s;
    scene_init(&s, specs, 4);
    struct segment_files files = live_files(&s);
    assert_int_equal(vfs_faulty_corrupt(s.store.disk, files.items[1].path, BATCH_HEADER_BYTES + 2, 0xff), 0);
    struct rebuilt_offsets built = build(&s, files, (struct removed_ranges){1, {{0, 4}}});
    assert_true(built.reach == 1 && built.runs.count == 2 && built.runs.items[1].from == 2);
    expect_records(&s, "0 2 3", 0);
}

// The links need no room.
static void linked_and_copied_logs_have_the_same_batches(void **state)
{
    int64_t digests[REBUILD_RENUMBERING + 1];
    for (enum rebuild_method method = REBUILD_LINKING; method <= REBUILD_RENUMBERING; method++) {
        struct scene s;
        scene_init(&s, transactions, 6);
        s.method = method;
        if (method == REBUILD_LINKING)
            vfs_faulty_set_size(s.store.disk, 1 << 20, 0);
        digests[method] = build(&s, live_files(&s), (struct removed_ranges){1, {{0, 6}}}).digest;
        expect_records(&s, "0 1 2 3 4M 5M", 1);
    }
    assert_int_equal(digests[REBUILD_LINKING], digests[REBUILD_COPYING]);
    assert_int_not_equal(digests[REBUILD_LINKING], digests[REBUILD_RENUMBERING]);
}

// Copies a segment, and rebuilds a log from that copy and the live segments.
static int copy_and_build(struct scene *s, struct removed_ranges ranges)
{
    struct vfs *fs = log_dir_fs(s->store.dir);
    struct segment_files files = live_files(s);
    struct vfs_file *file = NULL;
    assert_int_equal(fs->ops->open(fs, files.items[0].path, VFS_READ, &file, NULL), 0);
    (void)kept_segment_copy(s->store.dir, &s->name, &files.items[0], file, &ranges, false);
    vfs_file_unref(file);
    assert_int_equal(segment_files_kept(s->store.dir, &s->name, &files), 0);
    struct rebuilt_offsets built;
    struct rebuilt_log *rebuilt = rebuilt_log_create(s->store.dir, &s->name, &files, &ranges, s->method);
    int rc = ERR_AGAIN;
    while (rc == ERR_AGAIN)
        rc = rebuilt_log_step(rebuilt, PROCESS, s->store.now, &built, NULL);
    rebuilt_log_destroy(rebuilt);
    return rc;
}

// After a crash, a replica's high watermark can be a log start that lies inside a batch.
static void a_batch_with_the_high_watermark_inside_counts_live_and_copied(void **state)
{
    static const struct batch_spec specs[] = {{.count = 3}};
    const struct removed_ranges ranges = {1, {{0, 2}}};
    for (int is_copied = 0; is_copied <= 1; is_copied++) {
        struct scene s;
        scene_init(&s, specs, 1);
        struct segment_files files = live_files(&s);
        files.items[0].end = 2;
        if (is_copied) {
            struct vfs *fs = log_dir_fs(s.store.dir);
            struct vfs_file *file = NULL;
            assert_int_equal(fs->ops->open(fs, files.items[0].path, VFS_READ, &file, NULL), 0);
            assert_int_equal(kept_segment_copy(s.store.dir, &s.name, &files.items[0], file, &ranges, false),
                             0);
            vfs_file_unref(file);
            segment_files_fini(&files);
            assert_int_equal(segment_files_kept(s.store.dir, &s.name, &files), 0);
        }
        assert_int_equal(build(&s, files, ranges).reach, 2);
        expect_records(&s, "0 1", 0);
    }
}

// Whichever write or sync finds no space, the live log goes on, and a rebuilt log that is offered is whole.
static void a_failed_copy_leaves_the_directory_working(void **state)
{
    static const enum vfs_call kinds[] = {VFS_CALL_WRITE, VFS_CALL_SYNC};
    const struct removed_ranges ranges = {1, {{0, 3}}};
    for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++) {
        bool has_failed = true;
        for (uint64_t call = 1; has_failed; call++) {
            struct scene s;
            scene_init(&s, transactions, 6);
            vfs_faulty_fail(s.store.disk, kinds[k], call, ERR_NOSPACE, false, false);
            int rc = copy_and_build(&s, ranges);
            has_failed = vfs_faulty_failed(s.store.disk) > 0;
            vfs_faulty_heal(s.store.disk);
            assert_false(log_dir_is_offline(s.store.dir));
            assert_false(log_dir_is_full(s.store.dir));
            if (rc != 0)
                assert_int_equal(copy_and_build(&s, ranges), 0);
            expect_records(&s, "0 1 2 3M 4M", 1);
        }
    }
}

static void beyond_the_limit_the_shortest_range_is_forgotten(void **state)
{
    struct removed_ranges r = {0};
    for (log_offset i = 0; i <= REMOVED_RANGES_MAX; i++)
        removed_ranges_add(&r, 100 * i, (100 * i) + (i == 3 ? 1 : 10));
    removed_ranges_add(&r, (100 * REMOVED_RANGES_MAX) + 5, RANGE_OPEN);
    assert_int_equal(r.count, REMOVED_RANGES_MAX);
    assert_int_equal(removed_ranges_next(&r, 210), 400);
    assert_int_equal(removed_ranges_size(&r), 10 * (REMOVED_RANGES_MAX - 1));
    assert_true(removed_ranges_are_open(&r));
}
TEST_GROUP("rebuilt_log")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_cut_batches_at_both_ends_and_in_the_middle),
        cmocka_unit_test(later_markers_follow_the_records),
        cmocka_unit_test(a_rebuilt_log_ends_in_front_of_a_transaction_without_its_marker),
        cmocka_unit_test(a_rebuilt_log_has_every_run_that_its_files_have),
        cmocka_unit_test(a_damaged_segment_costs_only_its_own_records),
        cmocka_unit_test(linked_and_copied_logs_have_the_same_batches),
        cmocka_unit_test(a_batch_with_the_high_watermark_inside_counts_live_and_copied),
        cmocka_unit_test(a_failed_copy_leaves_the_directory_working),
        cmocka_unit_test(beyond_the_limit_the_shortest_range_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
