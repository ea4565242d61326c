// SPDX-License-Identifier: Apache-2.0
// Followers in other zones keep several fetches in flight. Broker 11 leads, and all times are simulated.
#include "core/server/broker/fetch_session.h"
#include "tests/unit/core/server/replicated_topics.h"
#include "tests/unit/test_group.h"

#define ON(...)                                                                                              \
    broker_list_of((broker_id[]){__VA_ARGS__}, sizeof((broker_id[]){__VA_ARGS__}) / sizeof(broker_id))
#define ROUND_TRIP_MS 40
#define ONE_TRIP_MS (ROUND_TRIP_MS * 5 / 4) // one fetch at a time would take two
#define PACE_MS 2
#define WRITES_MAX 1000
#define BATCH_BYTES (16 << 10)
#define ONE_BATCH_A_FETCH "replica.fetch.max.bytes=20000"

static struct nodes n;

static void begin(const char *settings)
{
    nodes_init(&n, 1, 1, 3, false, settings);
    uint32_t us = ROUND_TRIP_MS * 1000 / 2;
    for (broker_id id = 12; id <= 13; id++) {
        world_set_link_us(n.world, nodes_get(&n, 11)->host, nodes_get(&n, id)->host, us, us);
        world_set_link_us(n.world, nodes_get(&n, id)->host, nodes_get(&n, 11)->host, us, us);
    }
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
}

static int end(void **unused)
{
    nodes_free(&n);
    return 0;
}

static void create(struct broker_list brokers, const char *key, const char *value)
{
    create_partitions_on(nodes_get(&n, 11), "t", 1, brokers, key, value);
    world_run(n.world, 3000); // the followers measure the round trip
    produce(nodes_get(&n, 11), "t", -1, 10);
    world_run(n.world, 500);
}

static const struct partition_state *state_on(broker_id id)
{
    return &replica_of(nodes_get(&n, id), "t")->state;
}

// Writes steadily, and returns for how many milliseconds a record has waited to be committed at most.
static uint64_t write_steadily(int writes, size_t bytes)
{
    mono_us written_at[WRITES_MAX], longest = 0;
    log_offset first = state_on(11)->log_end;
    for (int i = 0; i < writes; i++) {
        written_at[i] = world_now(n.world);
        assert_null(try_produce(nodes_get(&n, 11), "t", 0, bytes, PACE_MS));
        assert_int_equal(state_on(11)->log_end, first + i + 1);
        log_offset oldest = state_on(11)->high_watermark - first;
        if (oldest >= 0 && oldest <= i && world_now(n.world) - written_at[oldest] > longest)
            longest = world_now(n.world) - written_at[oldest];
    }
    return longest / 1000;
}

static void a_record_is_committed_within_one_round_trip(void **unused)
{
    begin(NULL);
    create(ON(11, 12, 13), NULL, NULL);
    assert_in_range(write_steadily(300, 100), ROUND_TRIP_MS - PACE_MS, ONE_TRIP_MS);
}

// They are a round trip behind at every fetch, for several times replica.lag.time.max.ms.
static void followers_stay_in_sync_at_a_rate_above_the_fetch_limit(void **unused)
{
    begin(ONE_BATCH_A_FETCH "\nreplica.lag.time.max.ms=600");
    create(ON(11, 12, 13), NULL, NULL);
    int32_t partition_epoch = state_on(11)->partition_epoch;
    (void)write_steadily(200, BATCH_BYTES); // the window opens
    assert_in_range(write_steadily(800, BATCH_BYTES), ROUND_TRIP_MS - PACE_MS, ONE_TRIP_MS);
    assert_int_equal(state_on(11)->partition_epoch, partition_epoch);
}

static void a_synced_follower_appends_during_a_sync_and_reports_after_it(void **unused)
{
    begin(NULL);
    create(ON(11, 12), "flush.messages", "1");
    log_offset synced_end = state_on(11)->log_end;
    world_disk_stick(nodes_get(&n, 12)->host, true);
    (void)write_steadily(50, 100);
    world_run(n.world, ONE_TRIP_MS);
    assert_int_equal(state_on(12)->log_end, state_on(11)->log_end);
    assert_int_equal(state_on(11)->high_watermark, synced_end);
    world_disk_stick(nodes_get(&n, 12)->host, false);
    world_run(n.world, ONE_TRIP_MS);
    assert_int_equal(state_on(11)->high_watermark, state_on(11)->log_end);
}

static void a_synced_record_takes_one_round_trip_and_its_syncs(void **unused)
{
    begin(NULL);
    create(ON(11, 12, 13), "flush.messages", "1");
    assert_in_range(write_steadily(300, 100), ROUND_TRIP_MS - PACE_MS, ONE_TRIP_MS + 10);
}

static void a_catch_up_is_not_limited_to_one_fetch_in_a_round_trip(void **unused)
{
    const int batches = 400;
    begin(ONE_BATCH_A_FETCH);
    create(ON(11, 12), NULL, NULL);
    produce(nodes_get(&n, 11), "t", -1, BATCH_BYTES);
    node_end(nodes_get(&n, 12));
    (void)write_steadily(batches, BATCH_BYTES);
    node_start(nodes_get(&n, 12));
    assert_true(nodes_wait_running(&n, LONG_MS));
    world_run(n.world, (uint64_t)batches * ROUND_TRIP_MS / 8);
    assert_int_equal(isr_count(nodes_get(&n, 11), "t"), 2);
}

// At each roll the follower drops the responses that are on their way.
static void a_follower_that_rolls_segments_misses_no_record(void **unused)
{
    begin(NULL);
    create(ON(11, 12), "segment.bytes", "1048576");
    world_host_set_job_us(nodes_get(&n, 12)->host, 10000, 10000);
    for (int i = 0; i < 400; i++)
        (void)try_produce(nodes_get(&n, 11), "t", 0, BATCH_BYTES, PACE_MS);
    produce(nodes_get(&n, 11), "t", -1, 10);
    assert_int_equal(isr_count(nodes_get(&n, 11), "t"), 2);
    assert_in_range(state_on(12)->log_end, 400, 402);
    assert_int_equal(plog_size(replica_of(nodes_get(&n, 12), "t")->log),
                     plog_size(replica_of(nodes_get(&n, 11), "t")->log));
}

static void a_follower_goes_on_when_its_session_is_evicted(void **unused)
{
    begin("max.incremental.fetch.session.cache.slots=1");
    create(ON(11, 12), NULL, NULL);
    create_partitions_on(nodes_get(&n, 11), "larger", 3, ON(11, 13), NULL, NULL);
    (void)write_steadily(300, 100);
    assert_true(fetch_sessions_evictions(nodes_get(&n, 11)->server->broker.sessions) > 0);
    assert_non_null(try_produce(nodes_get(&n, 11), "t", -1, 10, 3ULL * ROUND_TRIP_MS));
    assert_int_equal(state_on(12)->log_end, state_on(11)->log_end);
}

TEST_GROUP("distant_followers")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_record_is_committed_within_one_round_trip, end),
        cmocka_unit_test_teardown(followers_stay_in_sync_at_a_rate_above_the_fetch_limit, end),
        cmocka_unit_test_teardown(a_synced_follower_appends_during_a_sync_and_reports_after_it, end),
        cmocka_unit_test_teardown(a_synced_record_takes_one_round_trip_and_its_syncs, end),
        cmocka_unit_test_teardown(a_catch_up_is_not_limited_to_one_fetch_in_a_round_trip, end),
        cmocka_unit_test_teardown(a_follower_that_rolls_segments_misses_no_record, end),
        cmocka_unit_test_teardown(a_follower_goes_on_when_its_session_is_evicted, end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
