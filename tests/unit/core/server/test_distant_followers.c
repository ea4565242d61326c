// SPDX-License-Identifier: Apache-2.0
// Followers in other zones keep several fetches in flight. Broker 11 leads, and all times are simulated.
#include "core/protocol/gen/elect_leaders_request.h"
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

static void begin_with(unsigned brokers, const char *settings)
{
    nodes_init(&n, 1, 1, brokers, false, settings);
    uint32_t us = ROUND_TRIP_MS * 1000 / 2;
    for (broker_id id = 12; id <= 10 + (broker_id)brokers; id++) {
        world_set_link_us(n.world, nodes_get(&n, 11)->host, nodes_get(&n, id)->host, us, us);
        world_set_link_us(n.world, nodes_get(&n, id)->host, nodes_get(&n, 11)->host, us, us);
    }
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
}

static void begin(const char *settings)
{
    begin_with(3, settings);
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

static void write_to_each(int32_t partitions)
{
    struct kp_produce_request_partition_produce_data *p =
        arena_alloc(&n.arena, (size_t)partitions * sizeof *p);
    struct slice batch = batch_of(&n, 1);
    for (int32_t i = 0; i < partitions; i++)
        p[i] = (struct kp_produce_request_partition_produce_data){.index = i, .records.bytes = batch};
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = p, .partition_data_count = partitions};
    struct kp_produce_request in = {.timeout_ms = LONG_MS, .topic_data = &t, .topic_data_count = 1};
    assert_null(nodes_ask(&n, nodes_get(&n, 11), KP_API_PRODUCE, 9, &in, PACE_MS));
}

// The fetches that report them would together hold so much memory that the leader stops reading.
static void writes_to_many_partitions_are_committed_when_the_load_ends(void **unused)
{
    const int32_t partitions = 1500;
    begin(NULL);
    create_partitions_on(nodes_get(&n, 11), "t", partitions, ON(11, 12), NULL, NULL);
    world_run(n.world, 5000);
    write_to_each(partitions); // creates the files
    world_run(n.world, 5000);
    for (int i = 0; i < 120; i++)
        write_to_each(partitions);
    world_run(n.world, 3ULL * ROUND_TRIP_MS);
    assert_int_equal(state_on(11)->log_end, 121);
    assert_int_equal(state_on(11)->high_watermark, 121);
}

// The leader's read for a fetch of broker 12 that waits on another connection.
static void read_for_old_connection(void *data)
{
    struct partition_read out;
    struct wake_list wl = {.count = 0};
    struct sim_node *leader = nodes_get(&n, 11);
    partition_read((struct partition *)replica_of(leader, "t"), data, world_host_wall(leader->host), &out,
                   &wl);
    assert_int_equal(out.error, KE_NONE);
    partition_read_release(&out);
    wake_list_send(&wl);
}

// The leader may not learn that a follower has given up a connection, and serves the fetches that wait there.
static void an_old_connection_does_not_put_the_follower_back(void **unused)
{
    begin("replica.lag.time.max.ms=2000");
    create(ON(11, 12), NULL, NULL);
    struct fetch_cursor cursor = FETCH_CURSOR_NONE;
    struct partition_read_args args = {.offset = state_on(11)->log_end,
                                       .current_epoch = state_on(11)->epoch,
                                       .last_epoch = state_on(11)->epoch,
                                       .reader = READER_FOLLOWER,
                                       .replica = 12,
                                       .replica_epoch = state_on(11)->others[0].epoch,
                                       .cursor = &cursor};
    struct node *leader = world_host_node(nodes_get(&n, 11)->host);
    assert_true(world_call(leader, read_for_old_connection, &args));
    produce(nodes_get(&n, 11), "t", -1, 10);
    world_run(n.world, 1000);
    assert_true(world_call(leader, read_for_old_connection, &args));
    world_run(n.world, 5000);
    assert_int_equal(state_on(11)->partition_epoch, 0);
}

static bool is_led_by_11(void *topic)
{
    return replica_of(nodes_get(&n, 11), topic)->state.role == REPLICA_LEADER;
}

static void elect_preferred_leader(char *topic)
{
    int32_t index = 0;
    struct kp_elect_leaders_request_topic_partitions t = {
        .topic = slice_str(topic), .partitions = &index, .partitions_count = 1};
    struct kp_elect_leaders_request in = {
        .topic_partitions = &t, .topic_partitions_count = 1, .timeout_ms = LONG_MS};
    assert_non_null(nodes_ask(&n, nodes_get(&n, 13), KP_API_ELECT_LEADERS, 2, &in, LONG_MS));
    assert_true(world_run_until(n.world, LONG_MS, is_led_by_11, topic));
}

static bool is_loaded(void *topic)
{
    return !partition_needs_load(replica_of(nodes_get(&n, 11), topic));
}

// The follower names the second partition while the first is being loaded. A load on the loop takes no time.
static void a_log_that_a_waiting_fetch_names_is_not_loaded_on_the_loop(void **unused)
{
    const uint32_t load_ms = 1000;
    char first[] = "first", second[] = "second";
    begin("auto.leader.rebalance.enable=false");
    create(ON(11, 12), NULL, NULL);
    for (int i = 0; i < 2; i++) {
        create_partitions_on(nodes_get(&n, 11), i ? second : first, 1, ON(11, 12), NULL, NULL);
        world_run(n.world, 500);
        produce(nodes_get(&n, 11), i ? second : first, -1, 10);
    }
    node_end(nodes_get(&n, 11));
    node_start(nodes_get(&n, 11));
    world_run(n.world, 5000);
    elect_preferred_leader((char[]){"t"});
    world_run(n.world, 5000);
    (void)write_steadily(100, 100); // begins the pipeline
    struct world_host *leader = nodes_get(&n, 11)->host;
    elect_preferred_leader(first);
    world_host_set_job_us(leader, load_ms * 1000, load_ms * 1000);
    world_run(n.world, 2ULL * ROUND_TRIP_MS);
    world_host_set_job_us(leader, 0, 0);
    elect_preferred_leader(second);
    world_host_set_job_us(leader, load_ms * 1000, load_ms * 1000);
    assert_false(is_loaded(first));
    assert_true(world_run_until(n.world, LONG_MS, is_loaded, first));
    assert_false(world_run_until(n.world, load_ms / 8, is_loaded, second));
    assert_true(world_run_until(n.world, LONG_MS, is_loaded, second));
}

static bool is_committed(void *unused)
{
    return state_on(11)->high_watermark == state_on(11)->log_end;
}

// Its last fetch comes after the last response. The leader does not watch broker 15 unless it awaits a fetch.
static void a_follower_that_falls_silent_with_records_on_their_way_is_probed(void **unused)
{
    begin_with(5, "replica.fetch.wait.max.ms=2000");
    create(ON(11, 12, 15), NULL, NULL);
    (void)write_steadily(100, 100); // begins the pipeline
    world_run(n.world, 200);
    (void)write_steadily(1, 100);
    world_run(n.world, ROUND_TRIP_MS * 3 / 4);
    (void)write_steadily(1, 100);
    world_run(n.world, ROUND_TRIP_MS - (2 * PACE_MS));
    world_cut(n.world, nodes_get(&n, 11)->host, nodes_get(&n, 15)->host, true);
    assert_int_equal(state_on(11)->high_watermark, state_on(11)->log_end - 1);
    assert_true(world_run_until(n.world, 700, is_committed, NULL));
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
        cmocka_unit_test_teardown(a_follower_goes_on_when_its_session_is_evicted, end),
        cmocka_unit_test_teardown(writes_to_many_partitions_are_committed_when_the_load_ends, end),
        cmocka_unit_test_teardown(an_old_connection_does_not_put_the_follower_back, end),
        cmocka_unit_test_teardown(a_log_that_a_waiting_fetch_names_is_not_loaded_on_the_loop, end),
        cmocka_unit_test_teardown(a_follower_that_falls_silent_with_records_on_their_way_is_probed, end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
