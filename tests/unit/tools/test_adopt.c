// SPDX-License-Identifier: Apache-2.0
// kraft-format adopt on the faulty disk: what it converts, what it refuses, and a failure at every call.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/legacy_convert.h"
#include "core/record/legacy_message.h"
#include "storage/format/txn_index.h"
#include "storage/layout.h"
#include "storage/dir/log_foreign.h"
#include "storage/small_file.h"
#include "tests/unit/core/record/legacy_fixture.h"
#include "tests/unit/storage/fixture.h"
#include "tools/kraft-format/adopt.h"
#include "tests/unit/test_group.h"

#define LOG "/data/t-0"
#define WIDE ((log_offset)1 << 31)
#define NEXT_SEGMENT (5 * WIDE + 20)
#define PIECE_BYTES 400 // so that growth splits a segment too
#define FILES_MAX 100

struct world {
    struct store s;
    struct server_config *config;
    struct vfs_image *before; // the directory as Kafka left it
    struct strbuf records;    // a line for each of its records
    struct findings findings; // of the last run
    struct adopt_result result;
};

// ---- a directory of Kafka
static void put(struct world *w, const char *path, struct slice bytes)
{
    assert_int_equal(small_file_write(vfs_faulty_fs(w->s.disk), path, bytes, NULL), 0);
    vfs_faulty_write_back(w->s.disk);
}

static void put_file(struct world *w, log_offset base, enum layout_kind kind, enum layout_state state,
                     struct slice bytes)
{
    char path[LAYOUT_PATH_BYTES];
    assert_true(layout_path(path, LOG, base, kind, state));
    put(w, path, bytes);
}

// Empties `bytes`.
static void put_segment(struct world *w, log_offset base, struct strbuf *bytes)
{
    put_file(w, base, LAYOUT_LOG, LAYOUT_PLAIN, strbuf_slice(bytes));
    put_file(w, base, LAYOUT_INDEX, LAYOUT_PLAIN, SLICE_LIT(""));
    put_file(w, base, LAYOUT_TIMEINDEX, LAYOUT_PLAIN, SLICE_LIT(""));
    strbuf_fini(bytes);
}

static void add_old(struct strbuf *out, int magic, enum codec codec, log_offset first, log_offset last)
{
    struct strbuf inner = {0};
    struct legacy_spec m = {.magic = magic, .timestamp = 5000, .value = SLICE_LIT("an old value")};
    for (log_offset offset = first; offset <= last; offset += 2) {
        m.offset = codec != CODEC_NONE && magic == 1 ? offset - first : offset;
        legacy_add(codec == CODEC_NONE ? out : &inner, m);
    }
    if (codec != CODEC_NONE)
        legacy_add_compressed(
            out, (struct legacy_spec){magic, (int)codec, last, 5000, SLICE_NULL, strbuf_slice(&inner)});
    strbuf_fini(&inner);
}

static void add_batch(struct strbuf *out, struct batch_spec spec)
{
    struct slice batch = batch_make(&spec);
    strbuf_add_slice(out, batch);
    batch_free(batch);
}

// Old messages of both formats, an aborted transaction across a split, a segment that spans three times 2^31
// offsets and begins far beyond its name, and an active segment in which the format went back to v1.
static void put_log(struct world *w)
{
    struct strbuf s = {0};
    add_old(&s, 0, CODEC_LZ4, 8, 12); // begins below its name
    add_old(&s, 0, CODEC_NONE, 13, 21);
    add_old(&s, 1, CODEC_SNAPPY, 22, 26);
    put_segment(w, 10, &s);
    add_batch(&s, (struct batch_spec){.base = 30, .count = 3, .epoch = 2});
    put_segment(w, 30, &s);
    add_batch(&s, (struct batch_spec){.base = WIDE + 100, .epoch = 2, .producer = 8, .transactional = true});
    add_batch(&s, (struct batch_spec){.base = 3 * WIDE, .epoch = 2, .producer = 8, .marker = true});
    add_batch(&s, (struct batch_spec){.base = 5 * WIDE, .count = 20, .epoch = 3, .value_bytes = 1});
    put_segment(w, 33, &s);
    struct txn_index_entry aborted = {7, WIDE + 100, 3 * WIDE, 3 * WIDE + 1};
    uint8_t *index;
    size_t len;
    txn_index_encode(&(struct txn_index){.list = &aborted, .count = 1}, &index, &len);
    put_file(w, 33, LAYOUT_TXNINDEX, LAYOUT_PLAIN, slice_of(index, len));
    mem_free(index);
    add_old(&s, 1, CODEC_GZIP, NEXT_SEGMENT, NEXT_SEGMENT + 4);
    add_batch(&s, (struct batch_spec){.base = NEXT_SEGMENT + 5, .epoch = 4});
    put_segment(w, NEXT_SEGMENT, &s);
}

// ---- reading it as Kafka would
struct files {
    struct layout_name list[FILES_MAX];
    unsigned count;
};

static void collect_cb(void *data, const char *name)
{
    struct files *files = data;
    assert_true(files->count < FILES_MAX);
    if (layout_parse(name).kind != LAYOUT_OTHER)
        files->list[files->count++] = layout_parse(name);
}

static int by_offset(const void *a, const void *b)
{
    log_offset x = ((const struct layout_name *)a)->offset, y = ((const struct layout_name *)b)->offset;
    return (x > y) - (x < y);
}

static struct slice peek(struct world *w, struct layout_name file)
{
    char path[LAYOUT_PATH_BYTES];
    assert_true(layout_path(path, LOG, file.offset, file.kind, file.state));
    return vfs_faulty_peek(w->s.disk, path, false);
}

// Adds a line for each record from the log start on. Returns the offset behind the last one.
static log_offset describe(struct slice bytes, log_offset next, struct strbuf *out)
{
    struct legacy_converter c;
    legacy_converter_init(&c);
    for (size_t at = 0; at < bytes.len; at += batch_size(bytes.data + at)) {
        struct slice batch = slice_of(bytes.data + at, batch_size(bytes.data + at));
        assert_true(batch.len <= bytes.len - at);
        if (batch_magic(batch.data) < BATCH_MAGIC)
            assert_int_equal(legacy_convert(&c, batch, 10, -1, &batch, NULL), 0);
        assert_int_equal(batch_check_crc(batch.data, NULL), 0);
        struct record_iter it;
        record_iter_init(&it, batch.data, NULL, NULL);
        for (struct record r; record_iter_next(&it, &r, NULL) == 0; next = r.offset + 1)
            strbuf_printf(out, "%lld %lld %zu\n", (long long)r.offset, (long long)r.timestamp, r.value.len);
        record_iter_fini(&it);
    }
    legacy_converter_fini(&c);
    return next;
}

// Kafka drops the swap files at or above the lowest .cleaned file. The others replace every segment from the
// lowest of them to the end of the highest.
static void read_as_kafka(struct world *w, struct strbuf *out)
{
    struct files files = {.count = 0};
    vfs_faulty_peek_names(w->s.disk, LOG, false, collect_cb, &files);
    qsort(files.list, files.count, sizeof *files.list, by_offset);
    log_offset cleaned = INT64_MAX, from = INT64_MAX, to = -1;
    for (const struct layout_name *f = files.list; f < files.list + files.count; f++)
        cleaned = f->state == LAYOUT_CLEANED && f->offset < cleaned ? f->offset : cleaned;
    for (const struct layout_name *f = files.list; f < files.list + files.count; f++) {
        if (f->kind != LAYOUT_LOG || f->state != LAYOUT_SWAP || f->offset >= cleaned)
            continue;
        from = f->offset < from ? f->offset : from;
        to = describe(peek(w, *f), f->offset, out);
    }
    strbuf_clear(out);
    for (const struct layout_name *f = files.list; f < files.list + files.count; f++)
        if (f->kind == LAYOUT_LOG &&
            (f->state == LAYOUT_SWAP ? f->offset < cleaned
                                     : f->state == LAYOUT_PLAIN && (f->offset < from || f->offset >= to)))
            (void)describe(peek(w, *f), f->offset, out);
}

static void assert_kafka_reads_all(struct world *w)
{
    struct strbuf got = {0};
    read_as_kafka(w, &got);
    assert_string_equal(strbuf_text(&got), strbuf_text(&w->records));
    strbuf_fini(&got);
}

// ---- reading it as Kraft does
static void assert_kraft_reads_all(struct world *w, bool clean)
{
    struct plog_recovery report;
    struct strbuf got = {0};
    size_t len;
    assert_int_equal(log_foreign_check(vfs_faulty_fs(w->s.disk), "/data", NULL), 0);
    store_open_dir(&w->s);
    struct partition_log *log = store_reopen(&w->s, "t", clean, &report);
    assert_false(report.cut);
    uint8_t *bytes = store_read_all(log, 10, &len);
    assert_int_equal(describe(slice_of(bytes, len), 0, &got), plog_end_offset(log));
    assert_string_equal(strbuf_text(&got), strbuf_text(&w->records));
    mem_free(bytes);
    strbuf_fini(&got);
    plog_drop(log);
    store_drop_dir(&w->s);
}

static int adopt(struct world *w, bool dry_run)
{
    struct errmsg msg = {""};
    struct adopt_options o = {.convert = {vfs_faulty_fs(w->s.disk), PIECE_BYTES, 100},
                              .dry_run = dry_run,
                              .out = fopen("/dev/null", "we")};
    findings_fini(&w->findings);
    findings_init(&w->findings);
    int rc = adopt_directories(&o, w->config, &w->findings, &w->result, &msg);
    assert_int_equal(fclose(o.out), 0);
    assert_true(rc == 0 || msg.text[0]);
    return rc;
}

static const char *blocker(const struct world *w)
{
    for (unsigned i = 0; i < w->findings.count; i++)
        if (w->findings.items[i]->kind->severity == FINDING_BLOCKER)
            return w->findings.items[i]->kind->code;
    return "";
}

static int setup(void **state)
{
    struct world *w = *state = mem_zalloc(sizeof *w);
    store_init(&w->s, 1);
    store_drop_dir(&w->s);
    w->s.config.cleanup_compact = true;
    struct vfs *fs = vfs_faulty_fs(w->s.disk);
    assert_int_equal(fs->ops->mkdir(fs, LOG), 0);
    assert_int_equal(fs->ops->mkdir(fs, "/data/__cluster_metadata-0"), 0);
    put(w, "/data/meta.properties", SLICE_LIT("version=0\ncluster.id=x\nbroker.id=1\n"));
    put(w, "/data/.kafka_cleanshutdown", SLICE_LIT("{\"version\":0,\"brokerEpoch\":5}"));
    put_log(w);
    w->before = vfs_faulty_save(w->s.disk);
    read_as_kafka(w, &w->records);
    struct config_values values;
    config_values_init(&values);
    assert_int_equal(config_values_add_file(&values,
                                            SLICE_LIT("process.roles=broker\nnode.id=1\nlog.dirs=/data\n"
                                                      "controller.listener.names=CONTROLLER\n"
                                                      "controller.quorum.voters=9@c:9093\n"),
                                            NULL),
                     0);
    assert_int_equal(server_config_make(&values, NULL, &w->config, NULL), 0);
    config_values_fini(&values);
    findings_init(&w->findings);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    findings_fini(&w->findings);
    server_config_free(w->config);
    strbuf_fini(&w->records);
    vfs_image_free(w->before);
    store_fini(&w->s);
    mem_free(w);
    return 0;
}

// ---- the tests
static void the_result_is_durable_and_has_the_same_records(void **state)
{
    struct world *w = *state;
    for (int clean = 0; clean < 2; clean++) {
        vfs_faulty_restore(w->s.disk, w->before);
        assert_int_equal(log_foreign_check(vfs_faulty_fs(w->s.disk), "/data", NULL), ERR_UNSUPPORTED);
        assert_int_equal(adopt(w, false), 0);
        assert_int_equal(w->result.partitions, 1);
        vfs_faulty_crash_hard(w->s.disk);
        assert_kafka_reads_all(w);
        struct slice aborted = peek(w, (struct layout_name){LAYOUT_TXNINDEX, LAYOUT_PLAIN, 3 * WIDE});
        assert_int_equal(aborted.len, TXN_INDEX_ENTRY_BYTES);
        assert_null(peek(w, (struct layout_name){LAYOUT_TXNINDEX, LAYOUT_PLAIN, 33}).data);
        assert_kraft_reads_all(w, clean);
        assert_int_equal(adopt(w, false), 0);
        assert_int_equal(w->result.partitions, 0);
    }
}

// A Kafka follower stops copying a partition at a batch without a leader epoch.
static void old_messages_get_a_leader_epoch_that_does_not_fall(void **state)
{
    struct world *w = *state;
    struct strbuf s = {0};
    add_batch(&s, (struct batch_spec){.base = NEXT_SEGMENT + 6, .epoch = -1});
    add_old(&s, 1, CODEC_NONE, NEXT_SEGMENT + 7, NEXT_SEGMENT + 7);
    put_segment(w, NEXT_SEGMENT + 6, &s);
    assert_int_equal(adopt(w, false), 0);
    struct slice first = peek(w, (struct layout_name){LAYOUT_LOG, LAYOUT_PLAIN, 10});
    assert_int_equal(batch_leader_epoch(first.data), 0);
    struct slice later = peek(w, (struct layout_name){LAYOUT_LOG, LAYOUT_PLAIN, NEXT_SEGMENT});
    assert_int_equal(batch_leader_epoch(later.data), 3);
    struct slice last = peek(w, (struct layout_name){LAYOUT_LOG, LAYOUT_PLAIN, NEXT_SEGMENT + 6});
    assert_int_equal(batch_leader_epoch(last.data + batch_size(last.data)), 4);
}

// Kraft may start only if nothing is left to convert.
static void assert_usable_after(struct world *w)
{
    assert_kafka_reads_all(w);
    vfs_faulty_write_back(w->s.disk);
    struct vfs_image *left = vfs_faulty_save(w->s.disk);
    if (log_foreign_check(vfs_faulty_fs(w->s.disk), "/data", NULL) == 0)
        assert_kraft_reads_all(w, true);
    vfs_faulty_restore(w->s.disk, left);
    vfs_image_free(left);
    assert_int_equal(adopt(w, false), 0);
    assert_string_equal(blocker(w), "");
    vfs_faulty_crash_hard(w->s.disk);
    assert_kraft_reads_all(w, true);
}

static void a_crash_at_any_call_leaves_the_log_usable(void **state)
{
    struct world *w = *state;
    uint64_t n = 1;
    for (bool cut = true; cut; n++) {
        for (uint64_t how = 0; how < 4; how++) {
            vfs_faulty_restore(w->s.disk, w->before);
            uint64_t failed = vfs_faulty_failed(w->s.disk);
            vfs_faulty_fail(w->s.disk, VFS_CALL_ANY, n, ERR_NOSPACE, true, true);
            (void)adopt(w, false);
            cut = vfs_faulty_failed(w->s.disk) > failed;
            vfs_faulty_heal(w->s.disk);
            if (how == 0)
                vfs_faulty_kill(w->s.disk);
            else if (how == 1)
                vfs_faulty_crash_hard(w->s.disk);
            else
                vfs_faulty_crash(w->s.disk, 4 * n + how);
            assert_usable_after(w);
        }
    }
    assert_true(n > 100);
}

static void one_failed_call_of_any_kind_loses_nothing(void **state)
{
    struct world *w = *state;
    for (enum vfs_call kind = 0; kind < VFS_CALLS; kind++) {
        bool cut = true;
        for (uint64_t n = 1; cut; n++) {
            vfs_faulty_restore(w->s.disk, w->before);
            uint64_t failed = vfs_faulty_failed(w->s.disk);
            vfs_faulty_fail(w->s.disk, kind, n, ERR_IO, false, true);
            bool done = adopt(w, false) == 0 && !blocker(w)[0];
            cut = vfs_faulty_failed(w->s.disk) > failed;
            vfs_faulty_heal(w->s.disk);
            vfs_faulty_crash(w->s.disk, n);
            if (done)
                assert_kraft_reads_all(w, true);
            else
                assert_usable_after(w);
        }
    }
}

static void assert_changes_nothing(struct world *w, bool dry_run, const char *expected_blocker)
{
    struct vfs_faulty *disk = w->s.disk;
    uint64_t changes = vfs_faulty_calls(disk, VFS_CALL_ANY) - vfs_faulty_calls(disk, VFS_CALL_LOCK);
    assert_int_equal(adopt(w, dry_run), 0);
    assert_string_equal(blocker(w), expected_blocker);
    assert_int_equal(vfs_faulty_calls(disk, VFS_CALL_ANY) - vfs_faulty_calls(disk, VFS_CALL_LOCK), changes);
}

static void a_dry_run_and_a_refusal_change_nothing(void **state)
{
    struct world *w = *state;
    struct vfs *fs = vfs_faulty_fs(w->s.disk);
    struct vfs_file *lock;
    assert_changes_nothing(w, true, "");
    assert_int_equal(w->result.partitions, 1);

    assert_int_equal(fs->ops->lock(fs, "/data/.lock", &lock), 0);
    assert_changes_nothing(w, false, "running");
    assert_changes_nothing(w, true, "");
    assert_true(w->result.in_use);
    vfs_file_unref(lock);

    vfs_faulty_set_capacity(w->s.disk, vfs_faulty_used(w->s.disk) + 1000);
    assert_changes_nothing(w, false, "no-space");
    vfs_faulty_set_capacity(w->s.disk, 0);

    put(w, LOG "/leader-epoch-checkpoint", SLICE_LIT("0\n1\n0 0\n"));
    assert_int_equal(fs->ops->mkdir(fs, "/data/remote-log-index-cache"), 0);
    assert_changes_nothing(w, false, "tiered-partition");

    put(w, LOG "/partition.metadata", SLICE_LIT("version: 1\n"));
    assert_changes_nothing(w, false, "directory");
}

static void a_broker_without_a_metadata_log_is_still_on_zookeeper(void **state)
{
    struct world *w = *state;
    struct vfs *fs = vfs_faulty_fs(w->s.disk);
    assert_int_equal(fs->ops->rmdir(fs, "/data/__cluster_metadata-0"), 0);
    assert_changes_nothing(w, false, "directory");
    assert_non_null(strstr(w->findings.items[0]->problem, "ZooKeeper"));
}

static void a_damaged_segment_stays_as_it_is(void **state)
{
    struct world *w = *state;
    struct layout_name first = {LAYOUT_LOG, LAYOUT_PLAIN, 10};
    size_t size = peek(w, first).len;
    assert_int_equal(vfs_faulty_corrupt(w->s.disk, LOG "/00000000000000000010.log", size - 5, 1), 0);
    uint64_t used = vfs_faulty_used(w->s.disk);
    assert_changes_nothing(w, true, "inconvertible");
    assert_int_equal(adopt(w, false), 0);
    assert_string_equal(blocker(w), "inconvertible");
    assert_int_equal(peek(w, first).len, size);
    assert_int_equal(vfs_faulty_used(w->s.disk), used);
}

static void a_compaction_of_old_messages_that_kafka_left_is_finished(void **state)
{
    struct world *w = *state;
    struct strbuf s = {0};
    add_old(&s, 1, CODEC_NONE, 26, 32); // replaces the first two segments
    put_file(w, 10, LAYOUT_LOG, LAYOUT_SWAP, strbuf_slice(&s));
    strbuf_fini(&s);
    read_as_kafka(w, &w->records);
    assert_int_equal(adopt(w, false), 0);
    assert_kraft_reads_all(w, true);
}

TEST_GROUP("adopt")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_result_is_durable_and_has_the_same_records, setup, teardown),
        cmocka_unit_test_setup_teardown(old_messages_get_a_leader_epoch_that_does_not_fall, setup, teardown),
        cmocka_unit_test_setup_teardown(a_crash_at_any_call_leaves_the_log_usable, setup, teardown),
        cmocka_unit_test_setup_teardown(one_failed_call_of_any_kind_loses_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_dry_run_and_a_refusal_change_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_broker_without_a_metadata_log_is_still_on_zookeeper, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_damaged_segment_stays_as_it_is, setup, teardown),
        cmocka_unit_test_setup_teardown(a_compaction_of_old_messages_that_kafka_left_is_finished, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
