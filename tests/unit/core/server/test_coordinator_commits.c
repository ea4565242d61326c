// SPDX-License-Identifier: Apache-2.0
// When a coordinator answers changes that follow each other: each as soon as it is committed, and no sooner.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/add_partitions_to_txn_request.h"
#include "core/protocol/gen/add_partitions_to_txn_response.h"
#include "core/protocol/gen/describe_transactions_request.h"
#include "core/protocol/gen/describe_transactions_response.h"
#include "core/protocol/gen/end_txn_request.h"
#include "core/protocol/gen/end_txn_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/replica_internal.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC_ID ((struct uuid){{[3] = 50}})
#define FOLLOWER 2
#define PRODUCERS 3
#define INIT_VERSION 4
#define FETCH_VERSION 12
#define SYNC_MS 200
#define TURN_MS 20 // for a request to arrive, or an answer

static struct fixture f;
static struct client *producers[PRODUCERS], *other;
static int32_t replicas_count;
static const struct kp_init_producer_id_response *granted; // in the last answer

static void add_state_topic(struct record_list *l)
{
    static int32_t replicas[] = {1, FOLLOWER};
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT(TOPIC_TRANSACTION_STATE);
    t->topic_id = TOPIC_ID;
    struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
    p->topic_id = TOPIC_ID;
    p->replicas = p->isr = replicas;
    p->replicas_count = p->isr_count = replicas_count;
    p->leader = 1;
    p->partition_id = p->leader_epoch = p->partition_epoch = 0;
}

static struct partition *state_partition(void)
{
    return replica_table_get(&f.broker.replicas->topics, TOPIC_ID, 0);
}

// Has the coordinator append one record.
static void change(unsigned producer)
{
    static const char *const ids[PRODUCERS] = {"a", "b", "c"};
    struct kp_init_producer_id_request in;
    kp_init_producer_id_request_init(&in);
    in.transactional_id = slice_str(ids[producer]);
    in.transaction_timeout_ms = 60000;
    client_send(producers[producer], KP_API_INIT_PRODUCER_ID, INIT_VERSION, &in);
    world_run(f.world, TURN_MS);
}

static void expect_answer(unsigned producer)
{
    granted = client_receive(producers[producer], KP_API_INIT_PRODUCER_ID, INIT_VERSION);
    assert_int_equal(granted->error_code, 0);
}

// The follower tells that it has the records below `offset`.
static void follow(log_offset offset)
{
    struct kp_fetch_request in;
    struct kp_fetch_request_fetch_topic topic;
    struct kp_fetch_request_fetch_partition partition;
    kp_fetch_request_init(&in);
    kp_fetch_request_fetch_topic_init(&topic);
    kp_fetch_request_fetch_partition_init(&partition);
    partition.fetch_offset = offset;
    partition.partition_max_bytes = 1 << 20;
    topic.topic = SLICE_LIT(TOPIC_TRANSACTION_STATE);
    topic.partitions = &partition;
    topic.partitions_count = in.topics_count = 1;
    in.topics = &topic;
    in.replica_id = FOLLOWER;
    const struct kp_fetch_response *out = client_call(other, KP_API_FETCH, FETCH_VERSION, &in);
    assert_int_equal(out->responses[0].partitions[0].error_code, 0);
    world_run(f.world, SYNC_MS);
}

// Gives each producer its id, which takes one record.
static void start(int32_t replicas)
{
    replicas_count = replicas;
    fixture_start(&f, 1);
    fixture_change(&f, add_state_topic);
    other = fixture_connect(&f, PRODUCERS);
    for (unsigned i = 0; i < PRODUCERS; i++) {
        producers[i] = fixture_connect(&f, i);
        change(i);
        if (replicas > 1)
            follow(i + 1);
        expect_answer(i);
    }
}

// The follower confirms one record at a time. A later record must not hold back the answer to an earlier one.
static void an_answer_waits_for_its_own_record_only(void **state)
{
    start(2);
    for (unsigned i = 0; i < PRODUCERS; i++)
        change(i);
    for (unsigned i = 0; i < PRODUCERS; i++) {
        for (unsigned later = i; later < PRODUCERS; later++)
            assert_false(client_has_reply(producers[later]));
        follow(PRODUCERS + i + 1);
        assert_true(client_has_reply(producers[i]));
        expect_answer(i);
    }
    fixture_stop(&f);
}

// The first change waits for the follower. The leader must not leave its sync of the second until after that.
static void a_change_behind_another_is_synced_at_once(void **state)
{
    start(2);
    change(0);
    change(1);
    struct partition *p = state_partition();
    assert_int_equal(WITH_LOCK(p, plog_durable_offset(p->log)), PRODUCERS + 2);
    follow(PRODUCERS + 2);
    expect_answer(0);
    expect_answer(1);
    fixture_stop(&f);
}

// One replica, whose logs have their files. From then on each sync takes SYNC_MS.
static void start_with_slow_syncs(void)
{
    start(1);
    log_offset base;
    assert_int_equal(client_produce(other, "flushed", 0, -1, fixture_batch(&f, 1, -1, -1), &base), 0);
    change(0);
    expect_answer(0);
    world_host_set_disk_us(f.host, SYNC_MS * 1000, SYNC_MS * 1000);
}

// The records below `end` have become committed in the time of one sync. A simulated job takes that time
// before it runs, so they may have joined one that had begun.
static void expect_one_sync(mono_us began, log_offset end)
{
    assert_int_equal(partition_snapshot(state_partition()).high_watermark, end);
    assert_true((world_now(f.world) - began) / 1000 <= SYNC_MS + TURN_MS);
}

static void stop(void)
{
    world_heal(f.world);
    fixture_stop(&f);
}

static void begin_transaction(void)
{
    int32_t index = 0;
    struct kp_add_partitions_to_txn_request_add_partitions_to_txn_topic topic = {
        .name = SLICE_LIT("flushed"), .partitions = &index, .partitions_count = 1};
    struct kp_add_partitions_to_txn_request in = {.v3_and_below_transactional_id = SLICE_LIT("a"),
                                                  .v3_and_below_producer_id = granted->producer_id,
                                                  .v3_and_below_producer_epoch = granted->producer_epoch,
                                                  .v3_and_below_topics = &topic,
                                                  .v3_and_below_topics_count = 1};
    const struct kp_add_partitions_to_txn_response *out =
        client_call(producers[0], KP_API_ADD_PARTITIONS_TO_TXN, 3, &in);
    assert_int_equal(out->results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code, 0);
}

static bool has_marker(void *data)
{
    struct uuid id = topic_id(image_topic_named(f.image, SLICE_LIT("flushed")));
    return partition_snapshot(replica_table_get(&f.broker.replicas->topics, id, 0)).high_watermark == 2;
}

// Returns just after the transaction's marker is durable.
static void run_transaction(void)
{
    begin_transaction();
    struct kp_end_txn_request in = {.transactional_id = SLICE_LIT("a"),
                                    .producer_id = granted->producer_id,
                                    .producer_epoch = granted->producer_epoch,
                                    .committed = true};
    const struct kp_end_txn_response *out = client_call(producers[0], KP_API_END_TXN, 3, &in);
    assert_int_equal(out->error_code, 0);
    assert_true(world_run_until(f.world, 10 * SYNC_MS, has_marker, NULL));
    world_run(f.world, TURN_MS);
}

static struct partition_snapshot state_log(void)
{
    return partition_snapshot(state_partition());
}

static void a_completion_shares_the_sync_of_the_next_transaction(void **state)
{
    start_with_slow_syncs();
    run_transaction();
    log_offset end = state_log().log_end;
    mono_us began = world_now(f.world);
    begin_transaction();
    expect_one_sync(began, end + 2);
    stop();
}

static void a_completion_that_nothing_follows_is_stored(void **state)
{
    start_with_slow_syncs();
    run_transaction();
    log_offset end = state_log().log_end;
    world_run(f.world, 3 * SYNC_MS + TURN_MS);
    assert_int_equal(state_log().high_watermark, end + 1);
    stop();
}

static void a_question_about_a_completion_has_it_stored_at_once(void **state)
{
    start_with_slow_syncs();
    run_transaction();
    log_offset end = state_log().log_end;
    mono_us began = world_now(f.world);
    struct slice id = SLICE_LIT("a");
    struct kp_describe_transactions_request in = {.transactional_ids = &id, .transactional_ids_count = 1};
    const struct kp_describe_transactions_response *out =
        client_call(other, KP_API_DESCRIBE_TRANSACTIONS, 0, &in);
    assert_true(slice_equal_str(out->transaction_states[0].transaction_state, "CompleteCommit"));
    expect_one_sync(began, end + 1);
    stop();
}

TEST_GROUP("coordinator_commits")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_answer_waits_for_its_own_record_only),
        cmocka_unit_test(a_change_behind_another_is_synced_at_once),
        cmocka_unit_test(a_completion_shares_the_sync_of_the_next_transaction),
        cmocka_unit_test(a_completion_that_nothing_follows_is_stored),
        cmocka_unit_test(a_question_about_a_completion_has_it_stored_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
