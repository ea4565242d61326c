// SPDX-License-Identifier: Apache-2.0
// Synced writes on near brokers whose disks are slow. Broker 11 leads, 12 follows, and all times are
// simulated.
#include "core/config/resolve.h"
#include "core/server/request/limits.h"
#include "storage/dir/log_synced.h"
#include "storage/journal/log_journal.h"
#include "tests/unit/core/server/replicated_topics.h"
#include "tests/unit/test_group.h"

#define SYNC_MS 40
#define BATCH_BYTES (MIB / 8)

static struct nodes n;
static struct sim_node *leader, *follower;

static void begin_with(int32_t partitions, const char *settings)
{
    nodes_init(&n, 1, 1, 2, false, settings);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    leader = nodes_get(&n, 11);
    follower = nodes_get(&n, 12);
    create_partitions_on(leader, "t", partitions, broker_list_of((broker_id[]){11, 12}, 2), NULL, NULL);
    world_run(n.world, 1000);
    produce(leader, "t", -1, 10);
}

static void begin(int32_t partitions)
{
    begin_with(partitions, "kraft.log.journal.bytes=1048576");
}

static int end(void **unused)
{
    nodes_free(&n);
    return 0;
}

static const struct partition_state *state_on(struct sim_node *s)
{
    return &replica_of(s, "t")->state;
}

static void a_near_follower_appends_during_a_sync_and_reports_after_it(void **unused)
{
    begin(1);
    world_run(n.world, 20000); // an idle follower too
    world_disk_stick(follower->host, true);
    for (int i = 0; i < 20; i++)
        assert_null(try_produce(leader, "t", 0, 100, 5));
    assert_int_equal(state_on(follower)->log_end, 21);
    assert_int_equal(state_on(leader)->high_watermark, 1);
    world_disk_stick(follower->host, false);
    world_run(n.world, 20);
    assert_int_equal(state_on(leader)->high_watermark, 21);
}

static void a_write_under_load_waits_for_two_syncs_at_most(void **unused)
{
    const int pace_ms = SYNC_MS / 8;
    begin(1);
    world_host_set_job_us(follower->host, SYNC_MS * 1000, SYNC_MS * 1000);
    for (int i = 0; i < 200; i++) {
        assert_null(try_produce(leader, "t", 0, 100, pace_ms));
        const struct partition_state *s = state_on(leader);
        assert_in_range(s->high_watermark, 1, plog_durable_offset(replica_of(follower, "t")->log));
        assert_in_range((s->log_end - s->high_watermark) * pace_ms, 0, 2 * SYNC_MS);
    }
}

static bool is_in_sync(void *unused)
{
    return isr_count(leader, "t") == 2;
}

static void a_catch_up_waits_for_no_sync_but_the_last(void **unused)
{
    const int batches = 400;
    begin(1);
    node_end(follower);
    for (int i = 0; i < batches; i++)
        produce(leader, "t", -1, BATCH_BYTES);
    node_start(follower);
    assert_true(nodes_wait_running(&n, LONG_MS));
    uint64_t syncs = vfs_faulty_calls(world_host_disk(follower->host), VFS_CALL_SYNC);
    assert_true(state_on(follower)->log_end < batches / 4);
    assert_true(world_run_until(n.world, LONG_MS, is_in_sync, NULL));
    assert_int_equal(plog_durable_offset(replica_of(follower, "t")->log), batches + 1);
    assert_in_range(vfs_faulty_calls(world_host_disk(follower->host), VFS_CALL_SYNC) - syncs, 1, 20);
}

static struct log_dir *dir_of(const struct sim_node *s)
{
    return s->server->broker.env.dirs[0].dir;
}

static uint64_t journal_bytes(const struct sim_node *s)
{
    uint64_t used = 0, size = 0;
    log_journal_fill(dir_of(s), &used, &size);
    return size;
}

static void leave_room_for_records_only(struct vfs_faulty *disk)
{
    uint64_t size = 1000ULL * MIB, left = LOG_DIR_KEEP_FREE_BYTES + MIB / 2;
    vfs_faulty_set_size(disk, size, size - vfs_faulty_used(disk) - left);
}

static void the_journal_gives_up_its_room_and_takes_it_again(void **unused)
{
    begin(1);
    struct vfs_faulty *disk = world_host_disk(leader->host);
    assert_true(journal_bytes(leader) > 0);
    leave_room_for_records_only(disk);
    world_run(n.world, 2000);
    assert_int_equal(log_journal_state(dir_of(leader)), JOURNAL_ABSENT);
    produce(leader, "t", -1, 10);
    assert_int_equal(plog_recovery_point(replica_of(leader, "t")->log), 2);

    vfs_faulty_set_size(disk, 1000ULL * MIB, 0);
    world_run(n.world, 11000);
    produce(leader, "t", -1, 10);
    world_run(n.world, 100);
    assert_int_equal(log_journal_state(dir_of(leader)), JOURNAL_OPEN);
}

static void a_broker_whose_topics_do_not_sync_makes_no_journal(void **unused)
{
    begin_with(1, "log.flush.interval.messages=" FLUSH_NEVER);
    world_run(n.world, 11000);
    assert_int_equal(log_journal_state(dir_of(leader)), JOURNAL_ABSENT);
    assert_int_equal(log_journal_state(dir_of(follower)), JOURNAL_ABSENT);
}

static void many_logs_that_bypass_the_journal_share_one_sync(void **unused)
{
    const int32_t partitions = 100;
    begin(partitions);
    struct vfs_faulty *disk = world_host_disk(leader->host);
    leave_room_for_records_only(disk);
    world_run(n.world, 2000);
    struct kp_produce_request_partition_produce_data *p =
        arena_alloc(&n.arena, (size_t)partitions * sizeof *p);
    for (int32_t i = 0; i < partitions; i++)
        p[i] =
            (struct kp_produce_request_partition_produce_data){.index = i, .records.bytes = batch_of(&n, 1)};
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = p, .partition_data_count = partitions};
    struct kp_produce_request in = {
        .acks = -1, .timeout_ms = LONG_MS, .topic_data = &t, .topic_data_count = 1};
    uint64_t syncs = vfs_faulty_calls(disk, VFS_CALL_SYNC);
    const struct kp_produce_response *out = nodes_ask(&n, leader, KP_API_PRODUCE, 9, &in, LONG_MS);
    assert_non_null(out);
    for (int32_t i = 0; i < partitions; i++)
        assert_int_equal(out->responses[0].partition_responses[i].error_code, KE_NONE);
    assert_int_equal(log_journal_state(dir_of(leader)), JOURNAL_ABSENT);
    assert_in_range(vfs_faulty_calls(disk, VFS_CALL_SYNC) - syncs, 0, partitions / 2);
}

static broker_id leader_of_t(void)
{
    const struct image *image = controller_node_image(nodes_get(&n, 1)->server->controller);
    return topic_partition(image_topic_named(image, SLICE_LIT("t")), 0)->leader;
}

static bool follower_leads(void *unused)
{
    return leader_of_t() == follower->id;
}

static void crash_all(bool machines)
{
    for (unsigned i = 0; i < n.count; i++)
        node_crash(&n.node[i], machines);
}

// A replica that is created at a start is not new, so it has no durability flag until its leader answers. The
// partition is idle, and the power fails before a long poll would end.
static void a_follower_that_was_created_at_a_start_is_eligible_after_a_power_cut(void **unused)
{
    nodes_init(&n, 1, 1, 2, false, NULL);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    struct sim_node *controller = nodes_get(&n, 1);
    for (broker_id id = 11; id <= 12; id++)
        world_cut(n.world, nodes_get(&n, id)->host, controller->host, true);
    create_partitions_on(controller, "t", 1, broker_list_of((broker_id[]){11, 12}, 2), NULL, NULL);
    assert_false(node_has_topic(nodes_get(&n, 11), "t") || node_has_topic(nodes_get(&n, 12), "t"));
    crash_all(false);
    world_heal(n.world);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    world_run(n.world, LOG_SYNCED_EVERY_MS + 100);
    leader = nodes_get(&n, leader_of_t());
    follower = nodes_get(&n, leader->id == 11 ? 12 : 11);
    assert_int_equal(isr_count(leader, "t"), 2);

    crash_all(true);
    node_start(controller);
    node_start(follower);
    assert_true(nodes_wait_running(&n, LONG_MS));
    assert_true(
        world_run_until(n.world, 2 * LONG_MS, follower_leads, NULL)); // after the wait for the other log
}

#define TEST(f) cmocka_unit_test_teardown(f, end)

TEST_GROUP("synced_writes")
{
    const struct CMUnitTest tests[] = {
        TEST(a_near_follower_appends_during_a_sync_and_reports_after_it),
        TEST(a_write_under_load_waits_for_two_syncs_at_most),
        TEST(a_catch_up_waits_for_no_sync_but_the_last),
        TEST(the_journal_gives_up_its_room_and_takes_it_again),
        TEST(a_broker_whose_topics_do_not_sync_makes_no_journal),
        TEST(many_logs_that_bypass_the_journal_share_one_sync),
        TEST(a_follower_that_was_created_at_a_start_is_eligible_after_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
