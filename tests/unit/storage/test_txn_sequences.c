// SPDX-License-Identifier: Apache-2.0
// Gives a log the batches and markers that Apache Kafka's log was given, and compares after each step.
//
// KRAFT_SHARED names the folder that holds vectors/txn; the test is skipped without it.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <jansson.h>
#include "core/base/mem.h"
#include "storage/log/log_impl.h"
#include "tests/unit/storage/fixture.h"
#include "tests/unit/test_group.h"

struct play {
    struct store store;
    struct partition_log *log;
    const json_t *sequence, *step;
    log_offset high_watermark;
    bool reloaded;      // the producers were read from disk, so older batches may be remembered or not
    uint64_t aged;      // producers from before the clock last jumped by about the expiration time, by bit_of
    uint64_t uncertain; // those of them that a reload may have dropped or brought back
    int differences;
};

static int64_t number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static int64_t element(const json_t *array, size_t index)
{
    return json_integer_value(json_array_get(array, index));
}

static uint64_t bit_of(int64_t producer)
{
    return 1ULL << (producer % 64);
}

static bool flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static bool says(const struct play *p, const char *key, const char *text)
{
    return slice_equal_str(slice_str(json_string_value(json_object_get(p->step, key))), text);
}

static void expect(struct play *p, bool same, const char *what)
{
    if (same || p->differences++ > 0)
        return;
    char *step = json_dumps(p->step, JSON_COMPACT);
    print_message("case %lld, %s: %s\n", (long long)number(p->sequence, "case"), what, step);
    free(step);
}

static void expect_number(struct play *p, const json_t *object, const char *key, int64_t got)
{
    expect(p, !json_object_get(object, key) || number(object, key) == got, key);
}

static enum producer_verdict judge_produce(struct play *p, const uint8_t *batch)
{
    struct producer_batch b = {.producer_id = batch_producer_id(batch),
                               .producer_epoch = batch_producer_epoch(batch),
                               .base_sequence = batch_base_sequence(batch),
                               .last_sequence = batch_last_sequence(batch),
                               .transactional = batch_is_transactional(batch)};
    struct producer_states *states = plog_producers(p->log);
    producer_guard guard = flag(p->sequence, "verification") ? PRODUCER_GUARD_NONE : PRODUCER_GUARD_WAIVED;
    if (b.transactional && flag(p->step, "verified"))
        (void)producer_states_guard(states, &b, flag(p->step, "epoch_bump_supported"),
                                    number(p->step, "timestamp"), &guard);
    struct producer_duplicate dup;
    enum producer_verdict verdict = producer_states_admit(states, &b, guard, &dup);
    if (verdict == PRODUCER_DUPLICATE)
        expect_number(p, p->step, "first_offset", dup.base_offset);
    return verdict;
}

static void expect_verdict(struct play *p, enum producer_verdict verdict)
{
    static const char *const names[] = {
        [PRODUCER_OK] = "NONE",
        [PRODUCER_DUPLICATE] = "NONE",
        [PRODUCER_OUT_OF_ORDER] = "OUT_OF_ORDER_SEQUENCE_NUMBER",
        [PRODUCER_FENCED] = "INVALID_PRODUCER_EPOCH",
        [PRODUCER_UNVERIFIED] = "INVALID_TXN_STATE",
        [PRODUCER_IN_TXN] = "INVALID_TXN_STATE",
        [PRODUCER_OLD_MARKER] = "TRANSACTION_COORDINATOR_FENCED",
    };
    bool old_here = verdict == PRODUCER_DUPLICATE || verdict == PRODUCER_OUT_OF_ORDER;
    bool old_there = flag(p->step, "duplicate") || says(p, "error", names[PRODUCER_OUT_OF_ORDER]);
    bool same =
        says(p, "error", names[verdict]) && flag(p->step, "duplicate") == (verdict == PRODUCER_DUPLICATE);
    if (!(p->uncertain & bit_of(number(p->step, "producer"))))
        expect(p, same || (p->reloaded && old_here && old_there), names[verdict]);
}

static void append(struct play *p)
{
    const json_t *s = p->step;
    struct txn_marker marker = {.producer_id = number(s, "producer"),
                                .producer_epoch = (int16_t)number(s, "epoch"),
                                .commit = says(p, "type", "COMMIT"),
                                .bumps_epoch = number(s, "transaction_version") == 2,
                                .coordinator_epoch = (int32_t)number(s, "coordinator_epoch")};
    struct builder_options o = {.base_offset = plog_end_offset(p->log),
                                .transactional = flag(s, "transactional"),
                                .producer_id = marker.producer_id,
                                .producer_epoch = marker.producer_epoch,
                                .base_sequence = (int32_t)number(s, "sequence")};
    struct builder b;
    struct slice batch;
    builder_init(&b, &o);
    for (int i = 0; i < number(s, "records"); i++)
        builder_append(&b, number(s, "timestamp"), SLICE_LIT("k"), SLICE_LIT("v"), NULL, 0);
    assert_int_equal(b.count > 0 ? builder_finish(&b, &batch, NULL)
                                 : builder_marker(&b, &o, marker.commit, marker.coordinator_epoch,
                                                  number(s, "timestamp"), &batch),
                     0);
    if (says(p, "do", "produce"))
        expect_verdict(p, judge_produce(p, batch.data));
    else if (says(p, "do", "marker"))
        expect_verdict(p, producer_states_check_marker(plog_producers(p->log), &marker));
    struct plog_append_result result;
    if (says(p, "error", "NONE") && !flag(s, "duplicate"))
        assert_int_equal(plog_append(p->log, &batch, 1, 0, p->store.now, &result, NULL), 0);
    builder_fini(&b);
}

static void reopen(struct play *p, bool clean)
{
    if (plog_end_offset(p->log) == 0) { // it has no files yet
        producer_states_clear(plog_producers(p->log));
        return;
    }
    if (clean) {
        assert_int_equal(plog_close(p->log, NULL), 0);
        store_close_dir(&p->store);
    } else {
        plog_drop(p->log);
        store_drop_dir(&p->store);
    }
    store_open_dir(&p->store);
    p->log = store_reopen(&p->store, "t", clean, NULL);
}

static void expire(struct play *p)
{
    for (unsigned i = 0; i < producer_states_count(plog_producers(p->log)); i++)
        p->aged |= bit_of(producer_states_at(plog_producers(p->log), i)->producer_id);
    store_expire_like_kafka(p->log, number(p->step, "now"), p->store.config.producer_expiration_ms);
}

// Kafka may also list transactions that begin after the range.
static void expect_aborted(struct play *p, const json_t *listed, log_offset from, log_offset to)
{
    struct plog_aborted *aborted;
    unsigned count;
    unsigned next = 0;
    assert_int_equal(plog_aborted_in(p->log, from, to, &aborted, &count, NULL), 0);
    const json_t *t;
    for (size_t i = 0; (t = json_array_get(listed, i)); i++) {
        if (element(t, 1) >= to)
            continue;
        expect(p,
               next < count && aborted[next].producer_id == element(t, 0) &&
                   aborted[next].first_offset == element(t, 1),
               "aborted");
        next++;
    }
    expect(p, next == count, "number of aborted");
    mem_free(aborted);
}

static void expect_index(struct play *p, const json_t *listed)
{
    size_t next = 0;
    assert_int_equal(plog_roll(p->log, p->store.now, NULL), 0); // writes the last index
    for (unsigned i = 0; i < p->log->loaded->count; i++) {
        struct txn_index t = {0};
        if (p->log->loaded->segments[i]->has_aborted)
            assert_int_equal(txn_index_load(&t, vfs_faulty_fs(p->store.disk), "/data/t-0",
                                            p->log->loaded->segments[i]->base, NULL),
                             0);
        for (unsigned k = 0; k < t.count; k++) {
            const json_t *e = json_array_get(listed, next++);
            struct txn_index_entry want = {element(e, 0), element(e, 1), element(e, 2), element(e, 3)};
            expect(p, memcmp(&want, &t.list[k], sizeof want) == 0, "index entry");
        }
        txn_index_fini(&t);
    }
    expect(p, next == json_array_size(listed), "number of index entries");
}

static void expect_producer(struct play *p, int64_t id, const json_t *want)
{
    if (p->uncertain & bit_of(id))
        return;
    const struct producer_entry *e = producer_states_find(plog_producers(p->log), id);
    expect(p, !e == json_is_null(want), "known producers");
    if (!e)
        return;
    expect_number(p, want, "epoch", e->producer_epoch);
    expect_number(p, want, "coordinator_epoch", e->coordinator_epoch);
    expect_number(p, want, "txn_first_offset", e->txn_first_offset);
    expect_number(p, want, "last_timestamp", e->last_timestamp);
    const json_t *batches = json_object_get(want, "batches");
    size_t count = json_array_size(batches);
    expect(p, p->reloaded ? !count == !e->batches_count : count == e->batches_count, "number of batches");
    for (size_t back = 1; back <= count && back <= e->batches_count; back++) {
        const struct producer_batch_meta *m = &e->batches[e->batches_count - back];
        const json_t *b = json_array_get(batches, count - back);
        expect(p, m->last_sequence == element(b, 1) && m->last_offset == element(b, 3), "batches");
    }
}

static void play_step(struct play *p)
{
    const json_t *s = p->step;
    bool reloads = says(p, "do", "restart") || says(p, "do", "rebuild") || says(p, "do", "truncate");
    p->reloaded |= reloads;
    p->uncertain |= reloads ? p->aged : 0;
    // Kafka's recovery ends by loading the snapshot it wrote, which forgets markers above the high watermark.
    // Ours holds the last stable offset for them, so the same detour is made here.
    if (says(p, "do", "rebuild"))
        reopen(p, false);
    if (says(p, "do", "high_watermark"))
        p->high_watermark = number(s, "to");
    else if (says(p, "do", "roll"))
        assert_int_equal(plog_roll(p->log, p->store.now, NULL), 0);
    else if (says(p, "do", "truncate"))
        assert_int_equal(plog_truncate_to(p->log, number(s, "to"), NULL), 0);
    else if (reloads)
        reopen(p, true);
    else if (says(p, "do", "expire"))
        expire(p);
    else if (says(p, "do", "aborted_index"))
        expect_index(p, json_object_get(s, "transactions"));
    else if (!says(p, "do", "fetch_committed"))
        append(p);
    else if (json_is_integer(json_object_get(s, "last_offset")) && number(s, "last_offset") >= 0)
        expect_aborted(p, json_object_get(s, "aborted"), number(s, "from"), number(s, "last_offset") + 1);
    if (reloads)
        p->high_watermark = number(s, "high_watermark");
    expect_number(p, s, "last_stable_offset", plog_last_stable(p->log, p->high_watermark));
    expect_number(p, s, "end_offset", plog_end_offset(p->log));
    json_t *producers = json_object_get(s, "producers");
    for (void *it = json_object_iter(producers); it; it = json_object_iter_next(producers, it))
        expect_producer(p, strtoll(json_object_iter_key(it), NULL, 10), json_object_iter_value(it));
}

static bool matches(const json_t *sequence)
{
    struct play p = {.sequence = sequence};
    store_init(&p.store, 1);
    p.store.config.producer_expiration_ms = number(sequence, "producer_id_expiration_ms");
    p.log = store_create(&p.store, "t");
    for (size_t i = 0; (p.step = json_array_get(json_object_get(sequence, "steps"), i)); i++)
        play_step(&p);
    plog_drop(p.log);
    store_fini(&p.store);
    return p.differences == 0;
}

static void every_sequence_goes_as_in_kafka(void **state)
{
    char path[1024];
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/vectors/txn/sequences.jsonl", shared ? shared : ".");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    int played = 0;
    int matched = 0;
    for (json_t *sequence; (sequence = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)); played++) {
        matched += matches(sequence);
        json_decref(sequence);
    }
    (void)fclose(file);
    assert_true(played >= 480);
    assert_int_equal(matched, played);
}

TEST_GROUP("txn_sequences")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_sequence_goes_as_in_kafka)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
