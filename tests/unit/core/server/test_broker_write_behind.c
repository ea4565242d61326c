// SPDX-License-Identifier: Apache-2.0
// Appends reach the disk in the background, and a disk that falls behind slows only its own producers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/layout.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define KIB ((size_t)1024)
#define LARGE_BYTES (512 * KIB)
#define LIMIT_BYTES (16 * KIB * KIB) // of each directory in the fixture
#define FLOOD_REQUESTS 60            // of LARGE_BYTES: well above the limit
#define WIDE_PARTITIONS 12
#define MANY_PARTITIONS 200
#define SLOW_WRITERS 120 // their backlog stays below a quarter of the limit
#define MINUTE_MS 60000
#define BURST_MS (WRITE_BEHIND_BURST_US / 1000 + 1100) // until the tick after its end

static struct fixture f;
static struct client *client;

static int start(unsigned dirs)
{
    fixture_start_with(&f, 1, dirs);
    client = fixture_connect(&f, 0);
    return 0;
}

static int setup(void **state)
{
    return start(1);
}

static int setup_two_dirs(void **state)
{
    return start(2);
}

static int teardown(void **state)
{
    world_heal(f.world);
    fixture_stop(&f);
    return 0;
}

static struct slice batch_of(size_t bytes)
{
    struct builder b;
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    builder_init(&b, &opts);
    builder_append(&b, 1000, SLICE_NULL, slice_of(arena_zalloc(&f.arena, bytes), bytes), NULL, 0);
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    out = arena_dup_slice(&f.arena, out);
    builder_fini(&b);
    return out;
}

static void produce(const char *topic, partition_id index, size_t bytes)
{
    assert_int_equal(client_produce(client, topic, index, 1, batch_of(bytes), NULL), KE_NONE);
}

static struct partition *partition(const char *topic, partition_id index)
{
    struct uuid id = topic_id(image_topic_named(f.image, slice_str(topic)));
    return replica_table_get(&f.broker.replicas->topics, id, index);
}

static uint64_t backlog(const struct partition *p)
{
    return write_behind_backlog(replica_dir_of(&f.broker.env, p->dir)->write_behind);
}

static uint64_t calls(enum vfs_call kind)
{
    return vfs_faulty_calls(world_host_disk(f.host), kind);
}

// Sticks the disk and sends far more than the limit to t-0.
static void flood(int16_t acks)
{
    struct slice batch = batch_of(LARGE_BYTES);
    produce("t", 0, 10);
    world_disk_stick(f.host, true);
    for (int i = 0; i < FLOOD_REQUESTS; i++) {
        client_send_produce(client, "t", 0, acks, batch);
        world_run(f.world, 10);
    }
}

static void a_large_append_is_written_but_for_its_last_page(void **state)
{
    produce("t", 0, LARGE_BYTES);
    world_run(f.world, BURST_MS);
    assert_int_equal(calls(VFS_CALL_WRITE_BACK), 2); // start and wait
    assert_in_range(partition("t", 0)->behind.unwritten, 1, 4 * KIB - 1);
    assert_int_equal(backlog(partition("t", 0)), 0);
    assert_int_equal(plog_recovery_point(partition("t", 0)->log), 0);
}

static uint64_t backlog_after_append(void)
{
    produce("t", 0, LARGE_BYTES);
    world_run(f.world, 100);
    return backlog(partition("t", 0));
}

static void a_burst_stays_in_memory_and_a_steady_load_is_written_at_once(void **state)
{
    for (int round = 0; round < 2; round++) {
        assert_true(backlog_after_append() >= LARGE_BYTES);
        for (int ms = 0; ms < BURST_MS; ms += 100)
            (void)backlog_after_append();
        for (int ms = 0; ms < 2 * BURST_MS; ms += 100)
            assert_int_equal(backlog_after_append(), 0);
        world_run(f.world, BURST_MS);
    }
}

static void a_large_burst_is_written_at_once(void **state)
{
    for (size_t sent = 0; sent <= LIMIT_BYTES / 4; sent += LARGE_BYTES)
        produce("t", 0, LARGE_BYTES);
    world_run(f.world, 100);
    assert_int_equal(backlog(partition("t", 0)), 0);
}

static void slow_writers_are_written_after_a_wait(void **state)
{
    for (partition_id i = 0; i < WIDE_PARTITIONS; i++)
        produce("wide", i, 10); // flushed, so nothing is left to write
    produce("t", 0, WRITE_BEHIND_STEP_BYTES);
    produce("t", 1, 10);
    uint64_t before = calls(VFS_CALL_WRITE_BACK);
    world_run(f.world, WRITE_BEHIND_WAIT_US / 1000 / 2);
    assert_int_equal(calls(VFS_CALL_WRITE_BACK), before);
    world_run(f.world, WRITE_BEHIND_WAIT_US / 1000);
    assert_int_equal(calls(VFS_CALL_WRITE_BACK), before + 2);
    assert_int_equal(backlog(partition("t", 0)), 0);
}

static void add_many(struct record_list *l)
{
    static int32_t self = 1;
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT("many");
    t->topic_id.b[3] = 50;
    for (partition_id i = 0; i < MANY_PARTITIONS; i++) {
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
        p->topic_id.b[3] = 50;
        p->partition_id = i;
        p->replicas = p->isr = &self;
        p->replicas_count = p->isr_count = p->leader = 1;
        p->leader_epoch = p->partition_epoch = 0;
    }
}

static void write_many(size_t bytes)
{
    struct slice batch = batch_of(bytes);
    for (partition_id i = 0; i < MANY_PARTITIONS; i++)
        client_send_produce(client, "many", i, 1, batch);
    for (partition_id i = 0; i < MANY_PARTITIONS; i++)
        (void)client_receive(client, KP_API_PRODUCE, 9);
}

// Runs for `ms`, and returns the most that `count` rose in a tenth of a second.
static uint64_t steepest_rise(uint64_t (*count)(void), int ms)
{
    uint64_t most = 0;
    for (; ms > 0; ms -= 100) {
        uint64_t before = count();
        world_run(f.world, 100);
        most = count() - before > most ? count() - before : most;
    }
    return most;
}

static uint64_t count_written(void)
{
    return calls(VFS_CALL_WRITE_BACK) / 2;
}

static void partitions_that_grow_old_together_are_written_one_by_one(void **state)
{
    struct slice batch = batch_of(WRITE_BEHIND_STEP_BYTES);
    fixture_change(&f, add_many);
    write_many(10);
    for (partition_id i = 0; i < SLOW_WRITERS; i++)
        assert_int_equal(client_produce(client, "many", i, 1, batch, NULL), KE_NONE);
    assert_in_range(steepest_rise(count_written, 2 * WRITE_BEHIND_WAIT_US / 1000), 1, SLOW_WRITERS / 3);
    assert_int_equal(count_written(), SLOW_WRITERS);
}

static uint64_t count_synced(void)
{
    uint64_t synced = 0;
    for (partition_id i = 0; i < MANY_PARTITIONS; i++)
        synced += plog_recovery_point(partition("many", i)->log) > 0;
    return synced;
}

static void write_many_with_sync_points(void)
{
    f.sync_point_ms = MINUTE_MS;
    f.more_topics = add_many;
    fixture_restart(&f, true);
    client = fixture_connect(&f, 0);
    write_many(10);
}

static void written_logs_get_their_sync_points_together_and_idle_ones_none(void **state)
{
    write_many_with_sync_points();
    assert_int_equal(steepest_rise(count_synced, MINUTE_MS * 3 / 4), 0);
    uint64_t syncs = calls(VFS_CALL_SYNC);
    world_run(f.world, MINUTE_MS / 2);
    assert_int_equal(count_synced(), MANY_PARTITIONS);
    assert_in_range(calls(VFS_CALL_SYNC) - syncs, 0, MANY_PARTITIONS / 20);
    syncs = calls(VFS_CALL_SYNC);
    world_run(f.world, 3 * MINUTE_MS);
    assert_int_equal(calls(VFS_CALL_SYNC), syncs);
    fixture_lose_power(&f);
    for (partition_id i = 0; i < MANY_PARTITIONS; i++)
        assert_int_equal(plog_end_offset(partition("many", i)->log), 1);
}

static void quiet_logs_are_synced_without_opening_a_file(void **state)
{
    write_many_with_sync_points();
    world_run(f.world, MINUTE_MS * 3 / 2);
    write_many(10);
    uint64_t opens = calls(VFS_CALL_OPEN);
    world_run(f.world, MINUTE_MS);
    assert_in_range(calls(VFS_CALL_OPEN) - opens, 0, MANY_PARTITIONS - 1);
    fixture_lose_power(&f);
    for (partition_id i = 0; i < MANY_PARTITIONS; i++)
        assert_int_equal(plog_end_offset(partition("many", i)->log), 2);
}

// The logs whose records would survive a power cut.
static int count_durable(void)
{
    int durable = 0;
    for (partition_id i = 0; i < MANY_PARTITIONS; i++) {
        char path[LAYOUT_PATH_BYTES];
        (void)snprintf(path, sizeof path, "%s/many-%d/00000000000000000000.log",
                       replica_manager_dir_path(f.broker.replicas, 0), i);
        durable += vfs_faulty_peek(world_host_disk(f.host), path, true).len > 0;
    }
    return durable;
}

static void count_durable_at_first_index(void *data, mono_us now, const char *host, const char *line)
{
    int *durable = data;
    if (*durable < 0 && strstr(line, ".index"))
        *durable = count_durable();
}

// On a busy machine, a pass over thousands of logs can take longer than the interval.
static void records_are_synced_before_a_pass_writes_any_side_file(void **state)
{
    write_many_with_sync_points();
    world_run(f.world, MINUTE_MS * 3 / 4);
    assert_int_equal(count_durable(), 0);
    int durable = -1;
    world_set_trace(f.world, count_durable_at_first_index, &durable);
    world_run(f.world, MINUTE_MS / 2);
    world_set_trace(f.world, NULL, NULL);
    assert_int_equal(durable, MANY_PARTITIONS);
}

static void expect_offline_when_call_fails(uint64_t nth, int err)
{
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_WRITE_BACK, nth, err, false, false);
    produce("t", 0, LARGE_BYTES);
    world_run(f.world, BURST_MS);
    assert_false(replica_manager_dir_is_online(f.broker.replicas, 0));
    assert_int_equal(client_produce(client, "flushed", 0, 1, batch_of(10), NULL), KE_KAFKA_STORAGE_ERROR);
    f.disk_failed = true;
}

static void a_failed_wait_takes_the_directory_offline(void **state)
{
    expect_offline_when_call_fails(2, ERR_IO);
}

static void a_write_that_finds_the_disk_full_takes_the_directory_offline(void **state)
{
    expect_offline_when_call_fails(1, ERR_NOSPACE);
}

static void a_producer_waits_for_a_slow_disk_while_others_go_on(void **state)
{
    struct client *other = fixture_connect(&f, 1);
    produce("t", 1, 10);
    flood(0);
    assert_in_range(backlog(partition("t", 0)), LIMIT_BYTES, LIMIT_BYTES + 2 * LARGE_BYTES);
    for (int i = 0; i < 3; i++)
        assert_int_equal(client_produce(other, "t", 1, 1, batch_of(WRITE_BEHIND_STEP_BYTES), NULL), KE_NONE);
    assert_int_equal(client_fetch_of(other, "t", 1, 0)->error_code, KE_NONE);
    world_disk_stick(f.host, false);
    world_run(f.world, 2000);
    assert_int_equal(partition("t", 0)->state.log_end, 1 + FLOOD_REQUESTS);
    assert_int_equal(backlog(partition("t", 0)), 0);
}

static void a_producer_waits_for_a_hung_disk_only_while_the_broker_leads(void **state)
{
    flood(1);
    assert_true(client->replies_count < 1 + FLOOD_REQUESTS);
    fixture_depose(&f, partition("t", 0));
    world_run(f.world, 1000);
    assert_int_equal(client->replies_count, 1 + FLOOD_REQUESTS);
}

static void a_full_backlog_does_not_slow_another_directory(void **state)
{
    struct client *other = fixture_connect(&f, 1);
    produce("t", 1, 10);
    assert_ptr_not_equal(partition("t", 0)->dir, partition("t", 1)->dir);
    flood(1);
    assert_true(write_behind_congestion(partition("t", 0), false) > 0);
    for (size_t sent = 0; sent < LIMIT_BYTES * 3 / 4; sent += LARGE_BYTES)
        assert_int_equal(client_produce(other, "t", 1, 1, batch_of(LARGE_BYTES), NULL), KE_NONE);
}

static void waiting_producers_are_refused_when_the_directory_fails(void **state)
{
    flood(1);
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_WRITE_BACK, 1, ERR_IO, false, false);
    world_disk_stick(f.host, false);
    struct kp_produce_response *last = NULL;
    for (int i = 0; i < FLOOD_REQUESTS; i++)
        last = client_receive(client, KP_API_PRODUCE, 9);
    assert_int_equal(last->responses[0].partition_responses[0].error_code, KE_KAFKA_STORAGE_ERROR);
    f.disk_failed = true;
}

// Returns how many syncs it takes.
static uint64_t sync_a_large_group(void)
{
    for (partition_id i = 0; i < WIDE_PARTITIONS; i++)
        produce("wide", i, 10);
    uint64_t before = calls(VFS_CALL_SYNC);
    world_disk_stick(f.host, true);
    for (partition_id i = 0; i < WIDE_PARTITIONS; i++)
        client_send_produce(client, "wide", i, 1, batch_of(10));
    world_run(f.world, 100);
    world_disk_stick(f.host, false);
    for (partition_id i = 0; i < WIDE_PARTITIONS; i++) {
        (void)client_receive(client, KP_API_PRODUCE, 9);
        assert_int_equal(plog_durable_offset(partition("wide", i)->log), 2);
    }
    return calls(VFS_CALL_SYNC) - before;
}

static void a_group_sync_writes_neither_each_log_nor_other_dirty_pages(void **state)
{
    assert_in_range(sync_a_large_group(), 1,
                    4); // the first append, the others, a seal, the sync checkpoint
    assert_int_equal(calls(VFS_CALL_SYNC_FS), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("broker_write_behind")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(partitions_that_grow_old_together_are_written_one_by_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(records_are_synced_before_a_pass_writes_any_side_file, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(quiet_logs_are_synced_without_opening_a_file, setup, teardown),
        cmocka_unit_test_setup_teardown(written_logs_get_their_sync_points_together_and_idle_ones_none, setup,
                                        teardown),
        TEST(a_large_append_is_written_but_for_its_last_page),
        TEST(a_burst_stays_in_memory_and_a_steady_load_is_written_at_once),
        TEST(a_large_burst_is_written_at_once),
        TEST(slow_writers_are_written_after_a_wait),
        TEST(a_failed_wait_takes_the_directory_offline),
        TEST(a_write_that_finds_the_disk_full_takes_the_directory_offline),
        TEST(a_producer_waits_for_a_slow_disk_while_others_go_on),
        TEST(a_producer_waits_for_a_hung_disk_only_while_the_broker_leads),
        cmocka_unit_test_setup_teardown(a_full_backlog_does_not_slow_another_directory, setup_two_dirs,
                                        teardown),
        TEST(waiting_producers_are_refused_when_the_directory_fails),
        TEST(a_group_sync_writes_neither_each_log_nor_other_dirty_pages),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
