// SPDX-License-Identifier: Apache-2.0
// Compacts logs that Apache Kafka wrote, and compares the result with what its own cleaner made of them.
//
// KRAFT_SHARED names the folder that holds dirs/compaction; the tests are skipped without it.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <jansson.h>
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/record/crc32c.h"
#include "tests/unit/storage/compaction_fixture.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

#define PATH_BYTES 1024

static int64_t number(const json_t *pair, const char *key)
{
    return json_integer_value(json_object_get(pair, key));
}

static double setting(const json_t *pair, const char *key, double otherwise)
{
    const char *text = json_string_value(json_object_get(json_object_get(pair, "config"), key));
    return text ? strtod(text, NULL) : otherwise;
}

static struct log_config *config_of(const json_t *pair)
{
    struct log_config c = {0};
    log_config_defaults(&c);
    c.cleanup_compact = true;
    c.segment_bytes = (int64_t)setting(pair, "internal.segment.bytes", 1e9);
    c.delete_retention_ms = (int64_t)setting(pair, "delete.retention.ms", 0);
    c.min_compaction_lag_ms = (int64_t)setting(pair, "min.compaction.lag.ms", 0);
    c.max_compaction_lag_ms = (int64_t)setting(pair, "max.compaction.lag.ms", 1e18);
    c.min_cleanable_ratio = setting(pair, "min.cleanable.dirty.ratio", 0.5);
    return log_config_new(&c);
}

// Opens the log as a broker does after a crash: with a scan, and before it knows the topic's configuration.
static struct partition_log *recover(struct store *s, const char *side, const char *name)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s/%s/recovery-point-offset-checkpoint", getenv("PAIRS"), side,
                   name);
    (void)remove(path); // so that every segment is scanned
    *strrchr(path, '/') = '\0';
    *s = (struct store){.files = file_cache_new(16)};
    log_config_defaults(&s->config);
    struct log_dir_options options = {.fs = vfs_posix(), .path = path, .files = s->files};
    assert_int_equal(log_dir_open(&options, &s->dir, NULL), 0);
    struct plog_recovery report;
    struct partition_log *log = store_reopen(s, "t", false, &report);
    if (report.cut)
        fail_msg("%s: recovery cut the log at offset %lld", path, (long long)report.end_offset);
    return log;
}

static void describe_batch(const uint8_t *b, struct strbuf *text)
{
    strbuf_printf(text, "\n%lld-%lld attributes %x epoch %d producer %lld/%d/%d time %lld horizon %lld:",
                  (long long)batch_base_offset(b), (long long)batch_last_offset(b), batch_attributes(b),
                  batch_leader_epoch(b), (long long)batch_producer_id(b), batch_producer_epoch(b),
                  batch_base_sequence(b), (long long)batch_max_timestamp(b),
                  (long long)(batch_has_delete_horizon(b) ? batch_base_timestamp(b) : -1));
    struct record_iter it;
    struct record r;
    int rc;
    record_iter_init(&it, b, NULL, NULL);
    while ((rc = record_iter_next(&it, &r, NULL)) == 0)
        strbuf_printf(text, " %lld@%lld:%x=%x+%x", (long long)r.offset, (long long)r.timestamp,
                      r.key.data ? crc32c(r.key.data, r.key.len) : 1,
                      r.value.data ? crc32c(r.value.data, r.value.len) : 1,
                      crc32c(r.headers.data, r.headers.len));
    record_iter_fini(&it);
    assert_int_equal(rc, ERR_NOTFOUND);
}

// Everything that must agree, as text.
static char *describe(struct partition_log *log, log_offset from)
{
    struct strbuf text = {0};
    size_t len;
    uint8_t *all = store_read_all(log, from, &len);
    strbuf_printf(&text, "end %lld", (long long)plog_end_offset(log));
    for (struct batch_iter it = batch_iter_of(slice_of(all, len)); batch_iter_next(&it);)
        describe_batch(it.batch, &text);
    mem_free(all);
    return strbuf_take(&text);
}

static void compare_aborted(struct partition_log *log, const json_t *expected)
{
    struct plog_aborted *aborted;
    unsigned count;
    assert_int_equal(plog_aborted_in(log, 0, INT64_MAX, &aborted, &count, NULL), 0);
    assert_int_equal(count, json_array_size(expected));
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(aborted[i].producer_id,
                         json_integer_value(json_array_get(json_array_get(expected, i), 0)));
    mem_free(aborted);
}

static void compact(struct partition_log *log, const json_t *pair)
{
    struct log_config *config = config_of(pair);
    plog_set_config(log, config);
    store_expire_like_kafka(log, number(pair, "now"), config->producer_expiration_ms);
    log_config_unref(config);
    struct log_owner o;
    owner_init(&o, log);
    o.map_bytes = (uint64_t)number(pair, "dedupe_buffer_bytes");
    bool due = owner_begin(&o, number(pair, "now"), number(pair, "high_watermark"));
    assert_int_equal(due, json_is_true(json_object_get(pair, "cleaned")));
    if (!due)
        return;
    if (owner_finish(&o))
        fail_msg("%s", o.why.text);
    assert_int_equal(o.plan.first_dirty, number(pair, "first_dirty_offset"));
    assert_int_equal(o.plan.first_uncleanable, number(pair, "first_uncleanable_offset"));
    assert_int_equal(compaction_clean_offset(log), number(pair, "clean_until"));
    assert_int_equal(o.stats.keyless_records, number(pair, "records_without_key"));
}

static void check_pair(const json_t *pair)
{
    const char *name = json_string_value(json_object_get(pair, "pair"));
    print_message("%s\n", name);
    struct store before, after;
    struct partition_log *ours = recover(&before, "before", name), *theirs = recover(&after, "after", name);
    compact(ours, pair);
    (void)store_verify(ours);
    char *got = describe(ours, plog_start_offset(theirs)),
         *expected = describe(theirs, plog_start_offset(theirs));
    size_t same = 0;
    while (got[same] && got[same] == expected[same])
        same++;
    same -= same < 150 ? same : 150;
    if (strcmp(got, expected) != 0)
        fail_msg("got ...%.400s\nexpected ...%.400s", got + same, expected + same);
    compare_aborted(ours, json_object_get(pair, "aborted_after"));
    mem_free(got);
    mem_free(expected);
    plog_drop(ours);
    plog_drop(theirs);
    store_drop_dir(&before);
    store_drop_dir(&after);
}

static void every_log_is_compacted_as_kafka_does(void **state)
{
    char path[PATH_BYTES], root[] = "/tmp/kraft-pairs-XXXXXX";
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/dirs/compaction/cases.jsonl", shared ? shared : ".");
    FILE *cases = fopen(path, "r");
    if (!cases) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    assert_non_null(mkdtemp(root));
    assert_int_equal(setenv("PAIRS", root, 1), 0);
    assert_int_equal(system("zstd -dc \"$KRAFT_SHARED\"/dirs/compaction/*.tar.zst | tar xi -C \"$PAIRS\""),
                     0);
    int pairs = 0;
    for (json_t *pair; (pair = json_loadf(cases, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; pairs++) {
        check_pair(pair);
        json_decref(pair);
    }
    (void)fclose(cases);
    assert_int_equal(system("rm -r \"$PAIRS\""), 0);
    assert_true(pairs >= 62);
}

TEST_GROUP("compaction_pairs")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_log_is_compacted_as_kafka_does)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
