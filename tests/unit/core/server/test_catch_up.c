// SPDX-License-Identifier: Apache-2.0
// Replicas catch up in the order of need, and yield to in-sync partitions. Broker 13 is the one that returns.
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/server/fetcher/fetcher.h"
#include "tests/unit/core/server/replicated_topics.h"
#include "tests/unit/test_group.h"

#define ON(...)                                                                                              \
    broker_list_of((broker_id[]){__VA_ARGS__}, sizeof((broker_id[]){__VA_ARGS__}) / sizeof(broker_id))
#define BATCH_BYTES (16 << 10)
#define BATCHES_PER_MIB 64
#define MIN_ISR "min.insync.replicas"
#define THROTTLED "leader.replication.throttled.replicas"
#define SETTINGS "kraft.demotion.mode=advise"

static void begin_with(struct nodes *n, const char *settings)
{
    nodes_init(n, 1, 1, 3, false, settings);
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, LONG_MS));
}

static void begin(struct nodes *n)
{
    begin_with(n, SETTINGS);
}

// Its first record shows every replica how large they are.
static void create(struct nodes *n, const char *topic, struct broker_list brokers, const char *key,
                   const char *value)
{
    struct sim_node *leader = nodes_get(n, brokers.ids[0]);
    create_partitions_on(leader, topic, 1, brokers, key, value);
    world_run(n->world, 500);
    produce(leader, topic, -1, BATCH_BYTES);
}

static void fill(struct nodes *n, broker_id leader, const char *topic, int mib)
{
    for (int i = 0; i < mib * BATCHES_PER_MIB; i++)
        produce(nodes_get(n, leader), topic, -1, BATCH_BYTES);
}

static void start_on_narrow_link(struct nodes *n)
{
    world_host_set_link_rates(nodes_get(n, 13)->host, MIB, 0);
    node_start(nodes_get(n, 13));
    assert_true(nodes_wait_running(n, LONG_MS));
}

static bool is_in_sync(struct nodes *n, const char *topic, broker_id id)
{
    const struct image *image = nodes_get(n, 11)->server->broker.image;
    return partition_in_isr(topic_partition(image_topic_named(image, slice_str(topic)), 0), id);
}

static int ms_until_in_sync(struct nodes *n, const char *topic)
{
    int ms = 0;
    for (; ms < LONG_MS && !is_in_sync(n, topic, 13); ms += 10)
        world_run(n->world, 10);
    assert_true(is_in_sync(n, topic, 13));
    return ms;
}

static log_offset batches_on(struct nodes *n, broker_id id, const char *topic)
{
    return replica_of(nodes_get(n, id), topic)->state.log_end;
}

static void reassign(struct nodes *n, const char *topic, struct broker_list to)
{
    struct kp_alter_partition_reassignments_request_reassignable_partition p = {.replicas = to.ids,
                                                                                .replicas_count = to.count};
    struct kp_alter_partition_reassignments_request_reassignable_topic t = {
        .name = slice_str(topic), .partitions = &p, .partitions_count = 1};
    struct kp_alter_partition_reassignments_request in = {
        .timeout_ms = LONG_MS, .allow_replication_factor_change = true, .topics = &t, .topics_count = 1};
    const struct kp_alter_partition_reassignments_response *out =
        nodes_ask(n, nodes_get(n, 11), KP_API_ALTER_PARTITION_REASSIGNMENTS, 1, &in, LONG_MS);
    assert_non_null(out);
    assert_int_equal(out->responses[0].partitions[0].error_code, KE_NONE);
}

static void throttle_leader(struct nodes *n, const char *rate)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {
        .name = SLICE_LIT("leader.replication.throttled.rate"), .value = slice_str(rate)};
    struct kp_incremental_alter_configs_request_alter_configs_resource broker = {
        .resource_type = CONFIG_RESOURCE_BROKER,
        .resource_name = SLICE_LIT("11"),
        .configs = &config,
        .configs_count = 1};
    struct kp_incremental_alter_configs_request in = {.resources = &broker, .resources_count = 1};
    const struct kp_incremental_alter_configs_response *out =
        nodes_ask(n, nodes_get(n, 11), KP_API_INCREMENTAL_ALTER_CONFIGS, 1, &in, LONG_MS);
    assert_non_null(out);
    assert_int_equal(out->responses[0].error_code, KE_NONE);
}

static void partitions_that_refuse_writes_come_first_and_the_nearest_of_them_first(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "short", ON(11, 13), NULL, NULL);
    create(&n, "far", ON(11, 12, 13), MIN_ISR, "2");
    create(&n, "near", ON(11, 12, 13), MIN_ISR, "2");
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "short", 4);
    fill(&n, 11, "far", 8);
    fill(&n, 11, "near", 2);
    node_end(nodes_get(&n, 12));
    start_on_narrow_link(&n);

    int ms = ms_until_in_sync(&n, "near");
    assert_in_range(batches_on(&n, 13, "far") + batches_on(&n, 13, "short"), 0, BATCHES_PER_MIB);
    ms += ms_until_in_sync(&n, "far");
    assert_in_range(batches_on(&n, 13, "short"), BATCHES_PER_MIB / 2,
                    2 * BATCHES_PER_MIB); // it had its turns
    ms += ms_until_in_sync(&n, "short");
    assert_in_range(ms, 0, 15000); // for 14 MiB
    nodes_free(&n);
}

static void a_partition_that_lacks_little_does_not_wait_for_a_backlog(void **state)
{
    struct nodes n;
    begin(&n);
    const char *large[] = {"a", "b", "c", "d", "e", "f"};
    for (size_t i = 0; i < sizeof large / sizeof *large; i++)
        create(&n, large[i], ON(11, 13), NULL, NULL);
    create(&n, "near", ON(11, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    for (size_t i = 0; i < sizeof large / sizeof *large; i++)
        fill(&n, 11, large[i], 1);
    produce(nodes_get(&n, 11), "near", -1, BATCH_BYTES);
    start_on_narrow_link(&n);
    assert_in_range(ms_until_in_sync(&n, "near"), 0, 800); // a turn for each of the others would take 1.5 s
    nodes_free(&n);
}

static void lost_redundancy_comes_before_a_move_from(broker_id source)
{
    struct nodes n;
    begin(&n);
    create(&n, "moved", ON(source), NULL, NULL);
    create(&n, "short", ON(11, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, source, "moved", 6);
    fill(&n, 11, "short", 6);
    reassign(&n, "moved", ON(source, 13));
    start_on_narrow_link(&n);
    (void)ms_until_in_sync(&n, "short");
    assert_in_range(batches_on(&n, 13, "moved"), BATCHES_PER_MIB / 4, 2 * BATCHES_PER_MIB);
    (void)ms_until_in_sync(&n, "moved");
    nodes_free(&n);
}

static void lost_redundancy_comes_before_a_move_from_any_leader(void **state)
{
    lost_redundancy_comes_before_a_move_from(11);
    lost_redundancy_comes_before_a_move_from(12);
}

static void lost_redundancy_comes_before_a_move_to_another_broker(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "moved", ON(11), NULL, NULL);
    create(&n, "short", ON(11, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "moved", 12);
    fill(&n, 11, "short", 6);
    world_host_set_link_rates(nodes_get(&n, 11)->host, 0, MIB);
    node_start(nodes_get(&n, 13));
    assert_true(nodes_wait_running(&n, LONG_MS));
    reassign(&n, "moved", ON(11, 12));
    assert_in_range(ms_until_in_sync(&n, "short"), 0, 7500); // an even share would take 12 s
    assert_in_range(batches_on(&n, 12, "moved"), 1, 3 * BATCHES_PER_MIB / 2);
    world_run(n.world, 15000);
    assert_true(is_in_sync(&n, "moved", 12));
    nodes_free(&n);
}

// Broker 13 takes the place of 12, which is dead, and also gets a spare replica.
static void under_a_throttle_a_replacement_comes_before_other_moves(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "moved", ON(11), THROTTLED, "*");
    create(&n, "short", ON(11, 12), THROTTLED, "*");
    node_end(nodes_get(&n, 12));
    fill(&n, 11, "moved", 6);
    fill(&n, 11, "short", 3);
    throttle_leader(&n, "500000");
    reassign(&n, "moved", ON(11, 13));
    reassign(&n, "short", ON(11, 13));
    assert_in_range(ms_until_in_sync(&n, "short"), 5000, 8000); // an even share would take 12 s
    nodes_free(&n);
}

static void a_throttled_partition_in_greater_need_holds_up_no_other(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "moved", ON(11), NULL, NULL);
    create(&n, "short", ON(11, 13), THROTTLED, "*");
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "moved", 4);
    fill(&n, 11, "short", 4);
    throttle_leader(&n, "10000");
    reassign(&n, "moved", ON(11, 13));
    start_on_narrow_link(&n);
    assert_in_range(ms_until_in_sync(&n, "moved"), 0, 5000);
    assert_false(is_in_sync(&n, "short", 13));
    nodes_free(&n);
}

static void under_kafkas_throttle_an_old_replica_comes_before_a_new_one(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "t", ON(11, 13), THROTTLED, "0:11");
    fill(&n, 11, "t", 4);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "t", 2);
    throttle_leader(&n, "500000");
    reassign(&n, "t", ON(11, 13, 12));
    node_start(nodes_get(&n, 13));
    assert_true(nodes_wait_running(&n, LONG_MS));
    log_offset before = batches_on(&n, 12, "t");
    assert_in_range(ms_until_in_sync(&n, "t"), 3000, 5000);
    assert_in_range(batches_on(&n, 12, "t") - before, 0, BATCHES_PER_MIB / 2);
    nodes_free(&n);
}

static void a_catch_up_yields_to_in_sync_partitions_and_still_fills_the_link(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "bulk", ON(11, 13), NULL, NULL);
    create(&n, "small", ON(12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "bulk", 16);
    start_on_narrow_link(&n);
    mono_us began = world_now(n.world);
    (void)ms_until_in_sync(&n, "small");
    int writes = 0, slow = 0;
    for (; !is_in_sync(&n, "bulk", 13) && world_now(n.world) < began + 1000ULL * LONG_MS; writes++) {
        mono_us sent = world_now(n.world);
        produce(nodes_get(&n, 12), "small", -1, 10);
        slow += world_now(n.world) - sent > 100000; // a full response takes 250 ms
        world_run(n.world, 37);
    }
    assert_in_range(slow, 0, writes / 10);
    assert_in_range(world_now(n.world) - began, 0, 18000000);
    nodes_free(&n);
}

// After its first catch-up, broker 13 is left out of the ISR for a pause, and its link narrows.
static void the_rate_of_an_earlier_catch_up_does_not_size_the_next(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "t", ON(11, 12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "t", 6);
    node_start(nodes_get(&n, 13));
    assert_true(nodes_wait_running(&n, LONG_MS));
    (void)ms_until_in_sync(&n, "t");
    world_pause(nodes_get(&n, 13)->host);
    fill(&n, 11, "t", 4);
    world_run(n.world, 12000);
    world_host_set_link_rates(nodes_get(&n, 13)->host, 30000, 0);
    world_resume(nodes_get(&n, 13)->host);
    world_run(n.world, 45000); // for a fetch of the in-sync connection to time out
    log_offset before = batches_on(&n, 13, "t");
    world_run(n.world, 10000);
    assert_in_range(batches_on(&n, 13, "t") - before, 10, 20);
    nodes_free(&n);
}

// A broker that appended whole megabytes to such a disk would not hear its clients for many seconds.
static void responses_shrink_to_what_a_slow_disk_appends_in_time(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 3, false, SETTINGS);
    world_set_disks(n.world, WORLD_APPENDS_BLOCK);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    create(&n, "t", ON(11, 12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "t", 12);
    node_start(nodes_get(&n, 13));
    world_host_set_disk_rate(nodes_get(&n, 13)->host, 400000);
    assert_true(nodes_wait_running(&n, LONG_MS));
    world_run(n.world, 8000);
    log_offset first = batches_on(&n, 13, "t");
    for (int ms = 0; ms < 10000; ms += 10) {
        log_offset before = batches_on(&n, 13, "t");
        world_run(n.world, 10);
        assert_in_range(batches_on(&n, 13, "t") - before, 0, 20); // the fetch limit allows 63
    }
    assert_in_range(batches_on(&n, 13, "t") - first, 3 * BATCHES_PER_MIB, 5 * BATCHES_PER_MIB);
    nodes_free(&n);
}

// A simulated disk lets some appends through at once, so this one is only a figure.
static void responses_do_not_shrink_for_good_if_every_write_takes_equally_long(void **state)
{
    enum { RESPONSE_BYTES = 1 << 20, RESPONSES = 100 };
    for (mono_us took = 250000; took <= 1000000; took *= 2) {
        struct fetcher f = {0};
        uint64_t copied = 0;
        for (int i = 0; i < RESPONSES; i++) {
            uint64_t limit = f.catch_up.append_bytes_max;
            size_t bytes = limit == 0 || limit > RESPONSE_BYTES ? RESPONSE_BYTES : limit;
            bytes = bytes > BATCH_BYTES ? bytes : BATCH_BYTES;
            fetcher__review_appends(&f, bytes, took);
            copied += bytes;
        }
        assert_true(copied > (uint64_t)RESPONSES * RESPONSE_BYTES / 2);
    }
}

// Connections take turns at a simulated link, so the delay has to be made. Real ones share a queue.
static void responses_shrink_while_in_sync_partitions_are_late(void **state)
{
    struct nodes n;
    begin(&n);
    create(&n, "bulk", ON(11, 13), NULL, NULL);
    create(&n, "small", ON(12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "bulk", 12);
    world_set_link_us(n.world, nodes_get(&n, 12)->host, nodes_get(&n, 13)->host, 0, 200000);
    start_on_narrow_link(&n);
    for (mono_us until = world_now(n.world) + 6000000; world_now(n.world) < until; world_run(n.world, 37))
        produce(nodes_get(&n, 12), "small", -1, 10);
    log_offset first = batches_on(&n, 13, "bulk");
    for (int ms = 0; ms < 1000; ms++) {
        log_offset before = batches_on(&n, 13, "bulk");
        world_run(n.world, 1);
        assert_in_range(batches_on(&n, 13, "bulk") - before, 0, 4); // a full response has 15
    }
    assert_in_range(batches_on(&n, 13, "bulk") - first, BATCHES_PER_MIB / 2, BATCHES_PER_MIB);
    nodes_free(&n);
}

// The writes to "small" are late for a reason of their own, so the catch-up yields in vain.
static void a_distant_catch_up_that_yields_keeps_much_of_its_rate(void **state)
{
    struct nodes n;
    begin(&n);
    struct world_host *returning = nodes_get(&n, 13)->host;
    create(&n, "bulk", ON(11, 13), NULL, NULL);
    create(&n, "small", ON(12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "bulk", 12);
    world_set_link_us(n.world, nodes_get(&n, 11)->host, returning, 150000, 150000);
    world_set_link_us(n.world, nodes_get(&n, 12)->host, returning, 0, 200000);
    start_on_narrow_link(&n);
    mono_us began = world_now(n.world);
    while (!is_in_sync(&n, "bulk", 13) && world_now(n.world) < began + 1000ULL * LONG_MS) {
        produce(nodes_get(&n, 12), "small", -1, 10);
        world_run(n.world, 37);
    }
    assert_true(is_in_sync(&n, "bulk", 13));
    nodes_free(&n);
}

// It still yields when its link is fast again, but no response is long enough to delay anybody.
static void a_catch_up_that_yields_keeps_its_rate_on_a_fast_link(void **state)
{
    struct nodes n;
    begin(&n);
    struct world_host *returning = nodes_get(&n, 13)->host;
    create(&n, "bulk", ON(11, 13), NULL, NULL);
    create(&n, "small", ON(12, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "bulk", 20);
    world_set_link_us(n.world, nodes_get(&n, 11)->host, returning, 2000, 2000);
    world_set_link_us(n.world, nodes_get(&n, 12)->host, returning, 0, 200000);
    start_on_narrow_link(&n);
    for (mono_us until = world_now(n.world) + 6000000; world_now(n.world) < until; world_run(n.world, 37))
        produce(nodes_get(&n, 12), "small", -1, 10);
    world_host_set_link_rates(returning, 0, 0);
    assert_in_range(ms_until_in_sync(&n, "bulk"), 0, 250); // responses of an eighth would need 450 ms
    nodes_free(&n);
}

// The limit allows each of the four partitions four batches in a round trip of 100 ms.
static void the_first_partition_gets_what_the_fetch_limit_allows_all_and_no_more(void **state)
{
    struct nodes n;
    begin_with(&n, SETTINGS "\nreplica.fetch.max.bytes=66000");
    const char *moved[] = {"a", "b", "c"};
    create(&n, "short", ON(11, 13), NULL, NULL);
    node_end(nodes_get(&n, 13));
    fill(&n, 11, "short", 10);
    for (size_t i = 0; i < sizeof moved / sizeof *moved; i++) {
        create(&n, moved[i], ON(11), NULL, NULL);
        fill(&n, 11, moved[i], 2);
        reassign(&n, moved[i], ON(11, 13));
    }
    world_set_link_us(n.world, nodes_get(&n, 11)->host, nodes_get(&n, 13)->host, 100000, 100000);
    node_start(nodes_get(&n, 13));
    assert_true(nodes_wait_running(&n, LONG_MS));
    world_run(n.world, 1000);
    log_offset before = batches_on(&n, 13, "short");
    world_run(n.world, 1000);
    assert_in_range(batches_on(&n, 13, "short") - before, 100, 160);
    nodes_free(&n);
}

TEST_GROUP("catch_up")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(partitions_that_refuse_writes_come_first_and_the_nearest_of_them_first),
        cmocka_unit_test(a_partition_that_lacks_little_does_not_wait_for_a_backlog),
        cmocka_unit_test(lost_redundancy_comes_before_a_move_from_any_leader),
        cmocka_unit_test(lost_redundancy_comes_before_a_move_to_another_broker),
        cmocka_unit_test(under_a_throttle_a_replacement_comes_before_other_moves),
        cmocka_unit_test(a_throttled_partition_in_greater_need_holds_up_no_other),
        cmocka_unit_test(under_kafkas_throttle_an_old_replica_comes_before_a_new_one),
        cmocka_unit_test(a_catch_up_yields_to_in_sync_partitions_and_still_fills_the_link),
        cmocka_unit_test(the_rate_of_an_earlier_catch_up_does_not_size_the_next),
        cmocka_unit_test(responses_shrink_to_what_a_slow_disk_appends_in_time),
        cmocka_unit_test(responses_do_not_shrink_for_good_if_every_write_takes_equally_long),
        cmocka_unit_test(responses_shrink_while_in_sync_partitions_are_late),
        cmocka_unit_test(a_distant_catch_up_that_yields_keeps_much_of_its_rate),
        cmocka_unit_test(a_catch_up_that_yields_keeps_its_rate_on_a_fast_link),
        cmocka_unit_test(the_first_partition_gets_what_the_fetch_limit_allows_all_and_no_more)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
