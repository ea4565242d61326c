// SPDX-License-Identifier: Apache-2.0
// A follower fetches no faster than its disk writes. Neither catching up nor new files delay
// acknowledgements.
#include "core/config/resolve.h"
#include "core/server/broker/fetch_session.h"
#include "tests/unit/core/server/replicated_topics.h"
#include "tests/unit/test_group.h"

#define BATCH_BYTES (MIB / 4)
#define BATCHES 32

// Broker 11 leads them, and 12 follows.
static void create_replicated_partitions(struct sim_node *s, const char *topic, int32_t count, bool synced)
{
    create_partitions_on(s, topic, count, broker_list_of((broker_id[]){11, 12}, 2), "flush.messages",
                         synced ? "1" : FLUSH_NEVER);
}

static void create_replicated_topic(struct sim_node *s, const char *topic)
{
    create_replicated_partitions(s, topic, 1, false);
}

static void a_follower_stops_fetching_at_the_limit_and_catches_up_later(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "kraft.log.dir.backlog.bytes=1048576");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *leader = nodes_get(&n, 11), *follower = nodes_get(&n, 12);
    create_replicated_topic(leader, "t");
    world_run(n.world, 1000);
    produce(leader, "t", -1, 10);

    world_host_set_job_us(follower->host, 3000000, 3000000);
    for (int i = 0; i < BATCHES; i++)
        produce(leader, "t", 1, BATCH_BYTES);
    world_run(n.world, 200);
    assert_in_range(replica_manager_dir_backlog(follower->server->broker.replicas, 0), MIB, 2 * MIB);

    world_host_set_job_us(follower->host, 0, 0);
    produce(leader, "t", -1, 10);
    assert_int_equal(isr_count(leader, "t"), 2);
    nodes_free(&n);
}

// Returns the leader once the restarted follower is in sync for "small" and still far behind in "bulk".
static struct sim_node *begin_catch_up(struct nodes *n)
{
    nodes_init(n, 1, 1, 2, false, NULL);
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, LONG_MS));
    struct sim_node *leader = nodes_get(n, 11), *follower = nodes_get(n, 12);
    create_replicated_topic(leader, "bulk");
    create_replicated_topic(leader, "small");
    world_run(n->world, 20000);
    produce(leader, "small", -1, 10);
    node_end(follower);
    for (int i = 0; i < 4 * BATCHES; i++)
        produce(leader, "bulk", -1, BATCH_BYTES);

    world_set_link_us(n->world, leader->host, follower->host, 1000, 1000);
    node_start(follower);
    for (int ms = 0; ms < LONG_MS && isr_count(leader, "small") < 2; ms++)
        world_run(n->world, 1);
    return leader;
}

static void a_replica_catches_up_on_its_own_connection_and_then_joins_the_others(void **state)
{
    struct nodes n;
    struct sim_node *leader = begin_catch_up(&n);
    produce(leader, "small", -1, 10);
    assert_int_equal(isr_count(leader, "bulk"), 1);
    struct fetch_sessions *sessions = leader->server->broker.sessions;
    assert_int_equal(fetch_sessions_count(sessions), 3); // one is left from before the restart
    assert_int_equal(fetch_sessions_partitions(sessions), 2 + 1 + 1);

    world_run(n.world, 2000);
    assert_int_equal(isr_count(leader, "bulk"), 2);
    assert_int_equal(fetch_sessions_partitions(sessions), 2 + 2 + 0);
    assert_int_equal(fetch_sessions_busy(sessions), 1);
    nodes_free(&n);
}

static int catch_up_ms(bool other_writes)
{
    struct nodes n;
    struct sim_node *leader = begin_catch_up(&n);
    if (other_writes)
        produce(leader, "small", -1, 10);
    int ms = 0;
    for (; ms < LONG_MS && isr_count(leader, "bulk") < 2; ms++)
        world_run(n.world, 1);
    nodes_free(&n);
    return ms;
}

static void a_catch_up_takes_larger_responses_while_nothing_else_is_written(void **state)
{
    assert_in_range(catch_up_ms(false), 1, catch_up_ms(true) * 2 / 3);
}

static uint64_t files_created(const struct sim_node *s)
{
    return vfs_faulty_calls(world_host_disk(s->host), VFS_CALL_CREATE);
}

// The watchdog sees no call on a simulated disk, and takes this back at each tick.
static bool declare_hung(void *node)
{
    const struct sim_node *s = node;
    s->server->broker.env.dirs[0].is_hung = true;
    return false;
}

static void a_follower_copies_into_a_hung_directory_only_where_the_isr_needs_it(void **state)
{
    struct nodes n;
    struct sim_node *leader = begin_catch_up(&n), *follower = nodes_get(&n, 12);
    (void)declare_hung(follower);
    log_offset copied = replica_of(follower, "bulk")->state.log_end;
    produce(leader, "small", -1, 10);
    assert_true(follower->server->broker.env.dirs[0].is_hung);
    (void)world_run_until(n.world, 2000, declare_hung, follower);
    assert_int_equal(replica_of(follower, "bulk")->state.log_end, copied);
    assert_int_equal(isr_count(leader, "bulk"), 1);

    world_run(n.world, 3000);
    assert_int_equal(isr_count(leader, "bulk"), 2);
    nodes_free(&n);
}

static void the_first_synced_write_waits_for_no_sync_of_its_files(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "log.flush.interval.messages=1\nkraft.log.journal.bytes=65536");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    create_replicated_partitions(nodes_get(&n, 11), "t", 1, true);
    world_run(n.world, 200);
    produce(nodes_get(&n, 11), "t", -1, 10);
    for (broker_id id = 11; id <= 12; id++) {
        const struct partition *p = replica_of(nodes_get(&n, id), "t");
        assert_int_equal(plog_durable_offset(p->log), 1);
        assert_int_equal(plog_recovery_point(p->log), 0);
    }
    nodes_free(&n);
}

static mono_us time_writes(struct sim_node *leader, const char *topic, int count)
{
    mono_us began = world_now(leader->all->world);
    for (int i = 0; i < count; i++)
        produce(leader, topic, -1, 10);
    return world_now(leader->all->world) - began;
}

static void a_followers_slow_sync_delays_no_unsynced_topic(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "kraft.log.journal.bytes=65536");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *leader = nodes_get(&n, 11), *follower = nodes_get(&n, 12);
    create_replicated_partitions(leader, "synced", 1, true);
    create_replicated_topic(leader, "plain");
    world_run(n.world, 1000);
    produce(leader, "synced", -1, 10);
    produce(leader, "plain", -1, 10);
    assert_int_equal(fetch_sessions_busy(leader->server->broker.sessions), 2);
    mono_us alone = time_writes(leader, "plain", 10);

    world_host_set_job_us(follower->host, 3000000, 3000000);
    produce(leader, "synced", 1, 10);
    assert_in_range(time_writes(leader, "plain", 10), 0, alone + 10000);
    assert_true(time_writes(leader, "synced", 1) > 2000000);
    nodes_free(&n);
}

static void followers_sync_beside_the_leader_and_consumers_wait_for_both(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "kraft.log.journal.bytes=65536");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *leader = nodes_get(&n, 11);
    create_replicated_partitions(leader, "t", 1, true);
    world_run(n.world, 1000);
    produce(leader, "t", -1, 10);

    world_host_set_job_us(leader->host, 3000000, 3000000);
    assert_null(try_produce(leader, "t", -1, 10, 1000));
    assert_int_equal(plog_durable_offset(replica_of(nodes_get(&n, 12), "t")->log), 2);
    assert_int_equal(replica_of(leader, "t")->state.high_watermark, 1);
    world_run(n.world, 7000);
    assert_int_equal(replica_of(leader, "t")->state.high_watermark, 2);
    nodes_free(&n);
}

static void a_large_synced_write_holds_up_no_fetch(void **state)
{
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "kraft.log.journal.bytes=65536");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *leader = nodes_get(&n, 11);
    struct sim_node *follower = nodes_get(&n, 12);
    create_replicated_partitions(leader, "a", 1, true);
    create_replicated_partitions(leader, "b", 1, true);
    world_run(n.world, 1000);
    produce(leader, "a", -1, 10);
    produce(leader, "b", -1, 10);

    world_host_set_job_us(follower->host, 3000000, 3000000);
    produce(leader, "a", 1, MIB / 2);
    while (plog_end_offset(replica_of(follower, "a")->log) < 2)
        world_run(n.world, 1);
    produce(leader, "b", 1, 10);
    world_run(n.world, 10);
    assert_int_equal(plog_end_offset(replica_of(follower, "b")->log), 2);
    nodes_free(&n);
}

static void stop_server(void *data)
{
    server_stop(((struct sim_node *)data)->server);
}

// A real process ends only when its pools are idle, which node_end does not wait for.
static bool can_exit(void *data)
{
    const struct sim_node *s = data;
    return s->stopped && world_host_jobs(s->host) == 0;
}

static void a_stop_does_not_wait_for_the_files_of_a_new_synced_topic(void **state)
{
    const int32_t partitions = 640;
    struct nodes n;
    nodes_init(&n, 1, 1, 2, false, "log.flush.interval.messages=1");
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *follower = nodes_get(&n, 12);
    uint64_t before = files_created(follower);
    world_host_set_job_us(follower->host, 200000, 200000);
    create_replicated_partitions(nodes_get(&n, 11), "t", partitions, true);
    world_run(n.world, 2000);
    assert_non_null(image_topic_named(follower->server->broker.image, SLICE_LIT("t")));
    assert_true(world_call(world_host_node(follower->host), stop_server, follower));
    assert_true(world_run_until(n.world, LONG_MS, can_exit, follower));
    assert_in_range(files_created(follower) - before, 0, partitions); // each log has several
    nodes_free(&n);
}

TEST_GROUP("follower_backlog")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_stops_fetching_at_the_limit_and_catches_up_later),
        cmocka_unit_test(a_replica_catches_up_on_its_own_connection_and_then_joins_the_others),
        cmocka_unit_test(a_catch_up_takes_larger_responses_while_nothing_else_is_written),
        cmocka_unit_test(a_follower_copies_into_a_hung_directory_only_where_the_isr_needs_it),
        cmocka_unit_test(the_first_synced_write_waits_for_no_sync_of_its_files),
        cmocka_unit_test(a_followers_slow_sync_delays_no_unsynced_topic),
        cmocka_unit_test(followers_sync_beside_the_leader_and_consumers_wait_for_both),
        cmocka_unit_test(a_large_synced_write_holds_up_no_fetch),
        cmocka_unit_test(a_stop_does_not_wait_for_the_files_of_a_new_synced_topic)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
