// SPDX-License-Identifier: Apache-2.0
// The transaction coordinator's state machine, driven by hand: one transactional id and the topic "t".
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/txn/outcomes.h"
#include "core/txn/resolve.h"
#include "core/txn/txn.h"
#include "tests/sim/check/shard_model.h"
#include "tests/unit/core/metadata/history.h"
#include "tests/unit/test_group.h"

#define PARTITIONS 3
#define TIMEOUT_MS 10000
#define EXPIRATION_MS (7LL * 24 * 3600 * 1000)
#define DEFERRED (-2)
#define NEW_PRODUCER ((struct txn_producer){SLICE_LIT("id"), -1, -1, false})
#define TXN_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

struct fixture {
    struct history metadata;
    struct shard *shard;
    struct shard_twin *replayed; // has every record, and must equal `shard` after each step
    struct strbuf log;           // batches written so far
    struct request_context ctx;
    struct shard_call call;   // the last one
    struct txn_marker marker; // the last one
    int64_t last_id;
    struct txn_span span; // what the leaders tell of their markers
};

static void check_against_replay(struct fixture *f)
{
    struct slice written = journal_batches(&f->shard->journal);
    assert_false(f->shard->journal.failed);
    strbuf_add_slice(&f->log, written);
    for (struct batch_iter b = batch_iter_of(written); batch_iter_next(&b);)
        assert_int_equal(shard_twin_replay(f->replayed, b.batch, NULL), 0);
    journal_consume(&f->shard->journal, written.len);
    struct errmsg why;
    if (shard_twin_check(f->replayed, f->shard, &why) != 0)
        fail_msg("%s", why.text);
}

static void reload(struct fixture *f)
{
    struct shard *s = txn_shard_type.create();
    check_against_replay(f);
    for (struct batch_iter b = batch_iter_of(strbuf_slice(&f->log)); batch_iter_next(&b);) {
        struct record_iter it;
        record_iter_init(&it, b.batch, NULL, NULL);
        for (struct record r; record_iter_next(&it, &r, NULL) == 0; shard_end_step(s))
            assert_int_equal(txn_shard_type.replay(s, &r, NULL), 0);
        record_iter_fini(&it);
    }
    s->image = f->metadata.img;
    s->wall = f->shard->wall;
    list_remove(&f->call.link);
    txn_shard_type.destroy(f->shard);
    f->shard = s;
    txn_shard_type.activate(s);
    s->loaded_bytes = s->bytes;
}

static int setup(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    history_init(&f->metadata, 1);
    assert_int_equal(history_feature(&f->metadata, "transaction.version", 2), 0);
    assert_int_equal(history_topic(&f->metadata, "t", 1), 0);
    for (partition_id p = 0; p < PARTITIONS; p++)
        assert_int_equal(history_partition(&f->metadata, 1, p, (int32_t[]){1}, 1), 0);
    f->shard = txn_shard_type.create();
    f->replayed = shard_twin_create(&txn_model);
    f->shard->wall = 1700000000000;
    reload(f);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    txn_shard_type.destroy(f->shard);
    shard_twin_free(f->replayed);
    history_fini(&f->metadata);
    strbuf_fini(&f->log);
    mem_free(f);
    return 0;
}

static void advance(struct fixture *f, int64_t ms)
{
    f->shard->now += ms;
    f->shard->wall += ms;
    while (shard_fire_timer(f->shard))
        continue;
    check_against_replay(f);
}

static struct txn_action *next_action(struct fixture *f)
{
    assert_false(list_is_empty(&f->shard->actions));
    return LIST_ENTRY(f->shard->actions.head.next, struct txn_action, base.link);
}

static void supply_id(struct fixture *f, int64_t id)
{
    struct txn_action *a = next_action(f);
    assert_int_equal(a->kind, TXN_ALLOCATE_ID);
    a->allocated_id = id;
    list_remove(&a->base.link);
    a->base.finish(f->shard, &a->base);
}

// Sets of partitions are bit masks. Returns those that were tried.
static unsigned answer_markers(struct fixture *f, unsigned failing, int16_t error)
{
    struct txn_action *a = next_action(f);
    unsigned tried = 0;
    assert_int_equal(a->kind, TXN_WRITE_MARKERS);
    for (struct txn_partition *p = a->partitions.items; p < a->partitions.items + a->partitions.count; p++) {
        tried |= 1U << p->index;
        p->error = (int16_t)(failing >> p->index & 1 ? error : KE_NONE);
        p->span = f->span;
    }
    f->marker = a->marker;
    list_remove(&a->base.link);
    a->base.finish(f->shard, &a->base);
    check_against_replay(f);
    return tried;
}

static unsigned write_markers(struct fixture *f, unsigned failing)
{
    return answer_markers(f, failing, KE_UNKNOWN_TOPIC_OR_PARTITION);
}

static struct shard_call *new_call(struct fixture *f)
{
    list_remove(&f->call.link);
    f->call = (struct shard_call){.arena = &f->metadata.arena, .ctx = &f->ctx};
    return &f->call;
}

static int outcome(struct fixture *f, int16_t error)
{
    shard_end_step(f->shard);
    check_against_replay(f);
    return f->call.awaits ? DEFERRED : error;
}

static int init(struct fixture *f, struct txn_producer *p)
{
    return outcome(f, txn_init_producer(f->shard, new_call(f), p, TIMEOUT_MS));
}

static int add(struct fixture *f, const struct txn_producer *p, partition_id index)
{
    struct txn_partition partition = {.topic = SLICE_LIT("t"), .index = index};
    return outcome(f, txn_add_partitions(f->shard, new_call(f), p, (struct txn_partitions){&partition, 1}));
}

static int end(struct fixture *f, struct txn_producer *p, bool commit)
{
    return outcome(f, txn_end(f->shard, new_call(f), p, commit));
}

static const char *state_of(struct fixture *f)
{
    struct kp_describe_transactions_response_transaction_state out;
    assert_int_equal(txn_describe(f->shard, new_call(f), SLICE_LIT("id"), &out), KE_NONE);
    return (const char *)out.transaction_state.data;
}

static struct txn_producer new_producer(struct fixture *f)
{
    struct txn_producer p = NEW_PRODUCER;
    int result;
    while ((result = init(f, &p)) == DEFERRED)
        supply_id(f, ++f->last_id);
    assert_int_equal(result, KE_NONE);
    return p;
}

// A new producer with an open transaction in partition 0.
static struct txn_producer start(struct fixture *f, bool bumps_epoch)
{
    struct txn_producer p = new_producer(f);
    p.bumps_epoch = bumps_epoch;
    assert_int_equal(add(f, &p, 0), KE_NONE);
    return p;
}

static struct txn_producer start_at_last_epoch(struct fixture *f)
{
    for (int epoch = 0; epoch < INT16_MAX - 1; epoch++)
        assert_int_equal(new_producer(f).epoch, epoch);
    return start(f, true);
}

// ---- questions of leaders

#define TOPIC_ID(f) topic_id(image_topic_named((f)->metadata.img, SLICE_LIT("t")))

// A whole transaction in partition 0, whose only batch has this offset.
static void transact(struct fixture *f, struct txn_producer *p, log_offset offset, bool commit)
{
    f->span = (struct txn_span){TOPIC_ID(f), {0, offset}, {0, offset + 1}};
    assert_int_equal(add(f, p, 0), KE_NONE);
    assert_int_equal(end(f, p, commit), KE_NONE);
    write_markers(f, 0);
}

static int verdict_at(struct fixture *f, struct txn_producer p, struct log_position batch, leader_epoch asker)
{
    struct kp_resolve_transactions_request_transaction q = {.producer_id = p.id,
                                                            .producer_epoch = p.epoch,
                                                            .topic = SLICE_LIT("t"),
                                                            .topic_id = TOPIC_ID(f),
                                                            .leader_epoch = asker,
                                                            .batch_epoch = batch.epoch,
                                                            .batch_offset = batch.offset};
    struct kp_resolve_transactions_request in = {.transactions = &q, .transactions_count = 1};
    int8_t result = -1;
    txn_resolve(f->shard, new_call(f), &in, &result);
    (void)outcome(f, KE_NONE);
    return result;
}

static int verdict(struct fixture *f, struct txn_producer p, log_offset offset)
{
    return verdict_at(f, p, (struct log_position){0, offset}, 5);
}

static void each_transaction_of_one_epoch_keeps_its_outcome_across_coordinators(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    static const bool commits[] = {true, true, false, true, false, false};
    for (int i = 0; i < 6; i++)
        transact(f, &p, 2 * i, commits[i]);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    reload(f);
    for (int i = 0; i < 6; i++)
        assert_int_equal(verdict(f, p, 2 * i), commits[i] ? VERDICT_COMMIT : VERDICT_ABORT);
    assert_int_equal(verdict(f, p, 12), VERDICT_ONGOING);
    assert_int_equal(verdict_at(f, p, (struct log_position){1, 0}, 5), VERDICT_ONGOING); // a reused offset
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(verdict(f, p, 12), VERDICT_ENDING);
    write_markers(f, 0);
}

static void a_batch_behind_the_last_marker_does_not_share_its_commit(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f), stranger = {.id = 999};
    transact(f, &p, 0, true);
    uint64_t before = f->shard->journal.position;
    assert_int_equal(verdict(f, stranger, 2), VERDICT_NONE);
    assert_int_equal(f->shard->journal.position, before);
    assert_int_equal(verdict(f, p, 2), VERDICT_UNKNOWN);
    assert_true(f->call.position > before);
    assert_int_equal(verdict_at(f, p, (struct log_position){0, 2}, -1), VERDICT_DEPOSED);
}

static void no_run_grows_across_a_marker_whose_place_was_not_told(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    transact(f, &p, 0, true);
    f->span = (struct txn_span){0};
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(end(f, &p, false), KE_NONE);
    write_markers(f, 0);
    reload(f);
    transact(f, &p, 4, true);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(verdict(f, p, 2), VERDICT_UNKNOWN);
    assert_int_equal(verdict(f, p, 4), VERDICT_COMMIT);
}

static void an_open_transaction_is_told_from_the_one_before_after_compaction(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    transact(f, &p, 0, false);
    f->log.len = 0; // compaction leaves only the next record
    assert_int_equal(add(f, &p, 0), KE_NONE);
    reload(f);
    assert_int_equal(verdict(f, p, 0), VERDICT_ABORT);
    assert_int_equal(verdict(f, p, 2), VERDICT_ONGOING);
}

static void an_ending_transaction_is_told_from_the_one_before_after_compaction(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    transact(f, &p, 0, false);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    f->log.len = 0;
    assert_int_equal(end(f, &p, true), KE_NONE);
    reload(f);
    assert_int_equal(verdict(f, p, 0), VERDICT_ABORT);
    assert_int_equal(verdict(f, p, 2), VERDICT_ENDING);
}

static void a_timeout_does_not_abort_the_transaction_before_after_compaction(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    transact(f, &p, 0, true);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    f->log.len = 0;
    advance(f, TIMEOUT_MS + 1);
    reload(f);
    assert_int_equal(verdict(f, p, 0), VERDICT_COMMIT);
    assert_int_equal(verdict(f, p, 2), VERDICT_ENDING);
}

static void only_the_last_runs_of_a_partition_are_kept(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    for (int i = 0; i <= TXN_RUNS_PER_PARTITION; i++)
        transact(f, &p, 2 * i, i % 2);
    assert_int_equal(verdict(f, p, 0), VERDICT_UNKNOWN);
    assert_int_equal(verdict(f, p, 2), VERDICT_COMMIT);
}

static void the_last_commit_of_version_2_is_known_by_its_epoch(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true), writer = p;
    assert_int_equal(end(f, &p, true), KE_NONE);
    write_markers(f, 0);
    assert_int_equal(verdict(f, writer, 0), VERDICT_COMMIT);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(verdict(f, writer, 0), VERDICT_UNKNOWN);
}

// ---- producers

static void markers_follow_the_decision_and_precede_the_completion(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_int_equal(add(f, &p, 2), KE_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(p.epoch, 1);
    assert_string_equal(state_of(f), "PrepareCommit");
    assert_int_equal(next_action(f)->base.position, f->shard->journal.position);
    assert_int_equal(write_markers(f, 0), 0x5);
    assert_true(f->marker.commit && f->marker.bumps_epoch && f->marker.producer_epoch == 1);
    assert_string_equal(state_of(f), "CompleteCommit");
}

static void markers_are_retried_until_written_or_the_topic_is_gone(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, false);
    assert_int_equal(add(f, &p, 1), KE_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(write_markers(f, 0x2), 0x3);
    for (int i = 0; i < 40; i++) {
        advance(f, 1000);
        assert_int_equal(write_markers(f, 0x2), 0x2);
    }
    reload(f);
    assert_int_equal(write_markers(f, 0x2), 0x3);
    assert_true(f->marker.commit);
    history_record(&f->metadata, METADATA_REMOVE_TOPIC, 0)->remove_topic.topic_id = uuid_number(1);
    assert_int_equal(history_apply(&f->metadata), 0);
    f->shard->image = f->metadata.img;
    advance(f, 1000);
    assert_int_equal(write_markers(f, 0x2), 0x2);
    assert_string_equal(state_of(f), "CompleteCommit");
}

static void a_marker_without_a_new_epoch_tells_whether_it_is_repeated(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, false);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(next_action(f)->attempt, ATTEMPT_FIRST);
    assert_int_equal(write_markers(f, 0x1), 0x1);
    advance(f, 1000);
    assert_int_equal(next_action(f)->attempt, ATTEMPT_REPEATED);
    assert_int_equal(write_markers(f, 0x1), 0x1);
    reload(f);
    assert_int_equal(next_action(f)->attempt, ATTEMPT_REPEATED);
    assert_int_equal(write_markers(f, 0), 0x1);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(end(f, &p, false), KE_NONE);
    assert_int_equal(next_action(f)->attempt, ATTEMPT_FIRST);
    assert_int_equal(write_markers(f, 0), 0x1);
}

static void a_partition_with_a_later_epoch_does_not_block_the_transactional_id(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, false);
    assert_int_equal(add(f, &p, 1), KE_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(answer_markers(f, 0x2, KE_INVALID_PRODUCER_EPOCH), 0x3);
    int16_t epoch = f->marker.producer_epoch;
    supply_id(f, ++f->last_id);
    advance(f, 1000);
    assert_int_equal(answer_markers(f, 0x2, KE_INVALID_PRODUCER_EPOCH), 0x2);
    assert_int_equal(f->marker.producer_epoch, epoch);
    reload(f);
    assert_int_equal(write_markers(f, 0), 0x2);
    assert_true(!f->marker.commit && f->marker.producer_epoch == INT16_MAX);
    assert_string_equal(state_of(f), "CompleteAbort");
}

static void the_next_transaction_waits_for_the_markers_but_not_for_long(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(add(f, &p, 0), DEFERRED);
    write_markers(f, 0);
    assert_non_null(list_pop(&f->shard->resumed));
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_int_equal(add(f, &p, 0), DEFERRED);
    advance(f, 100);
    assert_non_null(list_pop(&f->shard->resumed));
    assert_int_equal(add(f, &p, 0), KE_CONCURRENT_TRANSACTIONS);
}

static void a_repeated_end_gets_the_same_answer_from_a_new_coordinator(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    struct txn_producer unanswered = p;
    assert_int_equal(end(f, &p, true), KE_NONE);
    reload(f);
    write_markers(f, 0);
    assert_int_equal(end(f, &unanswered, false), KE_INVALID_TXN_STATE);
    assert_int_equal(end(f, &unanswered, true), KE_NONE);
    assert_int_equal(unanswered.epoch, p.epoch);
    assert_int_equal(end(f, &p, true), KE_INVALID_TXN_STATE);
}

static void a_fenced_producer_cannot_disturb_its_successor(void **state)
{
    struct fixture *f = *state;
    struct txn_producer old = start(f, true);
    assert_int_equal(init(f, &NEW_PRODUCER), KE_CONCURRENT_TRANSACTIONS);
    write_markers(f, 0);
    assert_false(f->marker.commit);
    assert_int_equal(start(f, true).epoch, 2);
    assert_int_equal(add(f, &old, 1), KE_PRODUCER_FENCED);
    assert_int_equal(end(f, &old, false), KE_PRODUCER_FENCED);
    assert_int_equal(init(f, &old), KE_PRODUCER_FENCED);
    assert_string_equal(state_of(f), "Ongoing");
}

static void the_timeout_counts_from_the_start_across_coordinators(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    advance(f, TIMEOUT_MS - 1);
    assert_int_equal(add(f, &p, 1), KE_NONE);
    reload(f);
    assert_string_equal(state_of(f), "Ongoing");
    advance(f, 1);
    assert_int_equal(write_markers(f, 0), 0x3);
    assert_int_equal(end(f, &p, true), KE_PRODUCER_FENCED);
    reload(f);
    assert_int_equal(init(f, &p), KE_NONE);
}

// Every request but an abort is told that it is fenced, by this coordinator and by the next.
static void expect_only_an_abort(struct fixture *f, struct txn_producer *p)
{
    struct txn_partition partition = {.topic = SLICE_LIT("t")};
    for (int coordinator = 0; coordinator < 2; coordinator++) {
        struct txn_producer old_client = *p;
        old_client.bumps_epoch = false;
        assert_int_equal(end(f, p, true), KE_PRODUCER_FENCED);
        assert_int_equal(end(f, &old_client, true), KE_PRODUCER_FENCED);
        assert_int_equal(add(f, p, 0), KE_PRODUCER_FENCED);
        assert_int_equal(txn_add_group(f->shard, new_call(f), p, SLICE_LIT("g")), KE_PRODUCER_FENCED);
        assert_int_equal(
            txn_verify_partitions(f->shard, new_call(f), p, (struct txn_partitions){&partition, 1}),
            KE_PRODUCER_FENCED);
        reload(f);
    }
    assert_int_equal(end(f, p, false), KE_NONE);
    assert_int_equal(add(f, p, 0), KE_NONE);
}

static void after_a_timeout_a_commit_is_fenced_and_an_abort_succeeds(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    advance(f, TIMEOUT_MS);
    write_markers(f, 0);
    expect_only_an_abort(f, &p);
}

static void so_it_is_when_the_timeout_has_replaced_the_producer_id(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start_at_last_epoch(f);
    advance(f, TIMEOUT_MS);
    supply_id(f, 77);
    advance(f, 1000);
    write_markers(f, 0);
    expect_only_an_abort(f, &p);
    assert_true(p.id == 77 && p.epoch == 0);
}

static void a_producer_that_asks_again_for_its_next_epoch_gets_it_from_any_coordinator(void **state)
{
    struct fixture *f = *state;
    const struct txn_producer first = new_producer(f);
    struct txn_producer p;
    for (int coordinator = 0; coordinator < 3; coordinator++) {
        p = first;
        assert_int_equal(init(f, &p), KE_NONE);
        assert_int_equal(p.epoch, 1);
        reload(f);
    }
    new_producer(f);
    reload(f);
    assert_int_equal(init(f, &p), KE_PRODUCER_FENCED);
}

static void so_does_one_that_asks_again_for_its_next_producer_id(void **state)
{
    struct fixture *f = *state;
    struct txn_producer last = start_at_last_epoch(f);
    last.bumps_epoch = false;
    assert_int_equal(end(f, &last, false), KE_NONE);
    write_markers(f, 0);
    assert_int_equal(init(f, &last), DEFERRED);
    supply_id(f, 77);
    for (int coordinator = 0; coordinator < 3; coordinator++) {
        struct txn_producer p = last;
        assert_int_equal(init(f, &p), KE_NONE);
        assert_true(p.id == 77 && p.epoch == 0);
        reload(f);
    }
}

static void the_end_of_a_successor_is_not_taken_for_that_of_the_fenced_producer(void **state)
{
    struct fixture *f = *state;
    struct txn_producer old = new_producer(f);
    old.bumps_epoch = true;
    struct txn_producer successor = start(f, false);
    assert_int_equal(end(f, &successor, false), KE_NONE);
    write_markers(f, 0);
    assert_int_equal(end(f, &old, false), KE_PRODUCER_FENCED);
}

// The coordinator may have been deposed, and the producer may have got its epoch from the next one.
static void a_refusal_waits_until_a_new_record_is_committed(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    uint64_t committed = f->shard->journal.position;
    p.epoch++;
    assert_int_equal(add(f, &p, 0), KE_PRODUCER_FENCED);
    assert_int_equal(f->call.position, committed + 1);
    p.transactional_id = SLICE_LIT("other");
    assert_int_equal(end(f, &p, true), KE_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(f->call.position, committed + 2);
}

static void a_clock_that_is_behind_delays_a_timeout_by_one_period_at_most(void **state)
{
    struct fixture *f = *state;
    start(f, true);
    f->shard->wall -= 100LL * TIMEOUT_MS;
    reload(f);
    advance(f, TIMEOUT_MS);
    assert_string_equal(state_of(f), "PrepareAbort");
}

static void the_last_epoch_ends_with_a_new_producer_id(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start_at_last_epoch(f);
    struct txn_producer old = p;
    assert_int_equal(end(f, &p, true), DEFERRED);
    supply_id(f, 77);
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_true(p.id == 77 && p.epoch == 0);
    reload(f);
    assert_int_equal(add(f, &p, 0), DEFERRED);
    write_markers(f, 0);
    assert_true(f->marker.producer_id == old.id && f->marker.producer_epoch == INT16_MAX);
    assert_int_equal(end(f, &old, true), KE_NONE);
    assert_true(old.id == 77 && old.epoch == 0);
    assert_int_equal(add(f, &p, 0), KE_NONE);
}

static void a_timeout_at_the_last_epoch_waits_for_a_producer_id(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start_at_last_epoch(f);
    advance(f, TIMEOUT_MS);
    supply_id(f, -1);
    advance(f, 1000);
    supply_id(f, 77);
    advance(f, 1000);
    write_markers(f, 0);
    assert_int_equal(init(f, &p), KE_NONE);
    assert_true(p.id == 77 && p.epoch == 0);
}

static void at_level_0_a_timeout_fences_for_good_even_at_the_last_epoch(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start_at_last_epoch(f);
    assert_int_equal(history_feature(&f->metadata, "transaction.version", 0), 0);
    reload(f);
    assert_int_equal(end(f, &p, true), KE_UNSUPPORTED_VERSION);
    advance(f, TIMEOUT_MS);
    write_markers(f, 0);
    assert_true(!f->marker.bumps_epoch && f->marker.producer_epoch == INT16_MAX);
    assert_int_equal(init(f, &p), KE_PRODUCER_FENCED);
    p.epoch = INT16_MAX;
    assert_int_equal(add(f, &p, 0), KE_PRODUCER_FENCED);
    assert_int_equal(start(f, false).epoch, 0);
}

static void verification_waits_for_the_record_that_added_the_partition(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, false);
    struct txn_partition asked[] = {{.topic = SLICE_LIT("t")}, {.topic = SLICE_LIT("t"), .index = 1}};
    assert_int_equal(txn_verify_partitions(f->shard, new_call(f), &p, (struct txn_partitions){asked, 2}),
                     KE_NONE);
    assert_true(asked[0].error == KE_NONE && asked[1].error == KE_TRANSACTION_ABORTABLE);
    assert_int_equal(f->call.position, f->shard->journal.position);
    assert_int_equal(add(f, &p, PARTITIONS), KE_UNKNOWN_TOPIC_OR_PARTITION);
}

static void the_partitions_of_a_topic_end_with_their_list(void **state)
{
    struct arena arena;
    arena_init(&arena);
    struct txn_partition items[] = {{.topic = SLICE_LIT("t"), .index = 0},
                                    {.topic = SLICE_LIT("t"), .index = 1}};
    struct txn_partitions rest = {items, 1};
    assert_int_equal(txn_partitions_next_topic(&rest, &arena).partition_ids_count, 1);
    assert_int_equal(rest.count, 0);
    arena_fini(&arena);
}

static void only_idle_ids_expire(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_int_equal(end(f, &p, false), KE_NONE);
    advance(f, 2 * EXPIRATION_MS);
    write_markers(f, 0);
    advance(f, EXPIRATION_MS - 1);
    assert_string_equal(state_of(f), "CompleteAbort");
    advance(f, 1);
    reload(f);
    assert_int_equal(add(f, &p, 0), KE_INVALID_PRODUCER_ID_MAPPING);
}

static void a_new_coordinator_whose_clock_is_ahead_keeps_an_id_that_is_in_use(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_int_equal(end(f, &p, true), KE_NONE);
    write_markers(f, 0);
    f->shard->wall += 2 * EXPIRATION_MS;
    reload(f);
    advance(f, 60000);
    assert_int_equal(add(f, &p, 0), KE_NONE);
}

// Whether the id is gone after the driver has made room in a full share with many other leftovers.
static bool is_forgotten(struct fixture *f)
{
    shard_model_make_room(&txn_model, f->shard, SLICE_LIT("id"));
    check_against_replay(f);
    return f->shard->bytes == 0;
}

static void commit_transaction(struct fixture *f, struct txn_producer *p)
{
    assert_int_equal(add(f, p, 0), KE_NONE);
    assert_int_equal(end(f, p, true), KE_NONE);
    write_markers(f, 0);
}

static void a_spent_id_is_forgotten_but_not_before_its_transaction_is_complete(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_false(is_forgotten(f));
    assert_int_equal(end(f, &p, true), KE_NONE);
    assert_false(is_forgotten(f));
    write_markers(f, 0);
    reload(f);
    assert_true(is_forgotten(f));
}

static void a_forgotten_commit_is_fenced_by_every_later_coordinator(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    commit_transaction(f, &p);
    assert_true(is_forgotten(f));
    for (int i = 0; i < 2; i++) {
        reload(f);
        assert_int_equal(end(f, &p, true), KE_PRODUCER_FENCED);
    }
    assert_int_equal(add(f, &p, 0), KE_INVALID_PRODUCER_ID_MAPPING);
    struct txn_producer namesake = new_producer(f);
    commit_transaction(f, &namesake);
    assert_int_equal(end(f, &p, true), KE_PRODUCER_FENCED);
}

static void a_commit_that_an_earlier_release_may_have_forgotten_is_fenced(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    reload(f);
    p.transactional_id = SLICE_LIT("forgotten");
    assert_int_equal(end(f, &p, true), KE_PRODUCER_FENCED);
    assert_int_equal(end(f, &p, false), KE_INVALID_PRODUCER_ID_MAPPING);
}

// In version 1 the epoch stays, so only the tag of the last record shows the reuse.
static void a_reused_id_stays_for_an_idle_hour_also_after_compaction(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, false);
    assert_int_equal(end(f, &p, true), KE_NONE);
    write_markers(f, 0);
    assert_int_equal(add(f, &p, 0), KE_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
    f->log.len = 0;
    write_markers(f, 0);
    reload(f);
    advance(f, 3599999);
    assert_false(is_forgotten(f));
    advance(f, 1);
    assert_true(is_forgotten(f));
}

static void an_id_that_was_in_use_for_an_hour_stays(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = new_producer(f);
    advance(f, LEFTOVER_LIFE_MS_MAX);
    commit_transaction(f, &p);
    reload(f);
    advance(f, EXPIRATION_MS - 1);
    assert_false(is_forgotten(f));
}

static void a_hold_that_nobody_ends_lets_commits_go_on_within_a_second(void **state)
{
    struct fixture *f = *state;
    struct txn_producer p = start(f, true);
    assert_int_equal(txn_hold(f->shard, 1), HOLD_STILL);
    assert_int_equal(end(f, &p, true), DEFERRED);
    advance(f, 750);
    assert_int_equal(txn_hold(f->shard, 1), HOLD_STILL);
    assert_int_equal(txn_hold(f->shard, 2), HOLD_NONE);
    assert_int_equal(txn_release(f->shard, NULL, 2), HOLD_NONE);
    assert_false(list_is_empty(&f->shard->held));
    advance(f, 50);
    assert_true(list_is_empty(&f->shard->held));
    assert_int_equal(txn_hold(f->shard, 1), HOLD_NONE);
    assert_int_equal(txn_hold(f->shard, 2), HOLD_NONE);
    assert_int_equal(end(f, &p, true), KE_NONE);
}

TEST_GROUP("coordinator")
{
    const struct CMUnitTest tests[] = {
        TXN_TEST(each_transaction_of_one_epoch_keeps_its_outcome_across_coordinators),
        TXN_TEST(a_batch_behind_the_last_marker_does_not_share_its_commit),
        TXN_TEST(no_run_grows_across_a_marker_whose_place_was_not_told),
        TXN_TEST(an_open_transaction_is_told_from_the_one_before_after_compaction),
        TXN_TEST(an_ending_transaction_is_told_from_the_one_before_after_compaction),
        TXN_TEST(a_timeout_does_not_abort_the_transaction_before_after_compaction),
        TXN_TEST(only_the_last_runs_of_a_partition_are_kept),
        TXN_TEST(the_last_commit_of_version_2_is_known_by_its_epoch),
        TXN_TEST(markers_follow_the_decision_and_precede_the_completion),
        TXN_TEST(markers_are_retried_until_written_or_the_topic_is_gone),
        TXN_TEST(a_marker_without_a_new_epoch_tells_whether_it_is_repeated),
        TXN_TEST(a_partition_with_a_later_epoch_does_not_block_the_transactional_id),
        TXN_TEST(the_next_transaction_waits_for_the_markers_but_not_for_long),
        TXN_TEST(a_repeated_end_gets_the_same_answer_from_a_new_coordinator),
        TXN_TEST(a_fenced_producer_cannot_disturb_its_successor),
        TXN_TEST(the_timeout_counts_from_the_start_across_coordinators),
        TXN_TEST(after_a_timeout_a_commit_is_fenced_and_an_abort_succeeds),
        TXN_TEST(so_it_is_when_the_timeout_has_replaced_the_producer_id),
        TXN_TEST(a_producer_that_asks_again_for_its_next_epoch_gets_it_from_any_coordinator),
        TXN_TEST(so_does_one_that_asks_again_for_its_next_producer_id),
        TXN_TEST(the_end_of_a_successor_is_not_taken_for_that_of_the_fenced_producer),
        TXN_TEST(a_refusal_waits_until_a_new_record_is_committed),
        TXN_TEST(a_clock_that_is_behind_delays_a_timeout_by_one_period_at_most),
        TXN_TEST(the_last_epoch_ends_with_a_new_producer_id),
        TXN_TEST(a_timeout_at_the_last_epoch_waits_for_a_producer_id),
        TXN_TEST(at_level_0_a_timeout_fences_for_good_even_at_the_last_epoch),
        TXN_TEST(verification_waits_for_the_record_that_added_the_partition),
        TXN_TEST(the_partitions_of_a_topic_end_with_their_list),
        TXN_TEST(only_idle_ids_expire),
        TXN_TEST(a_new_coordinator_whose_clock_is_ahead_keeps_an_id_that_is_in_use),
        TXN_TEST(a_spent_id_is_forgotten_but_not_before_its_transaction_is_complete),
        TXN_TEST(a_forgotten_commit_is_fenced_by_every_later_coordinator),
        TXN_TEST(a_commit_that_an_earlier_release_may_have_forgotten_is_fenced),
        TXN_TEST(a_reused_id_stays_for_an_idle_hour_also_after_compaction),
        TXN_TEST(an_id_that_was_in_use_for_an_hour_stays),
        TXN_TEST(a_hold_that_nobody_ends_lets_commits_go_on_within_a_second),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
