// SPDX-License-Identifier: Apache-2.0
// The replicas of a compacted topic agree after a loss, and copy their logs again only then.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>
#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/compaction/compaction.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_MS 60000
#define FILLERS 12
// A follower copies one batch at a time, and no checkpoint is written before a stop.
#define PROPERTIES                                                                                           \
    "log.cleaner.backoff.ms=200\nreplica.fetch.max.bytes=1\nmin.insync.replicas=1\n"                         \
    "replica.high.watermark.checkpoint.interval.ms=3600000\nlog.flush.offset.checkpoint.interval.ms="        \
    "3600000\n"

static struct nodes n;
static struct sim_node *first, *second, *third; // in replica order
static bool has_started_over;                   // a log that was being watched has become shorter

static struct partition *replica(struct sim_node *s)
{
    struct broker *b = &s->server->broker;
    const struct image_topic *t = b->image ? image_topic_named(b->image, SLICE_LIT("t")) : NULL;
    return t && b->replicas ? replica_table_get(&b->replicas->topics, topic_id(t), 0) : NULL;
}

static log_offset end_of(struct sim_node *s)
{
    return replica(s) ? replica(s)->state.log_end : -1;
}

static void put(struct sim_node *leader, const char *key, struct slice value)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder builder;
    struct kp_produce_request_partition_produce_data p = {0};
    builder_init(&builder, &options);
    builder_append(&builder, node_wall(leader->server->broker.node), slice_str(key), value, NULL, 0);
    assert_int_equal(builder_finish(&builder, &p.records.bytes, NULL), 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request in = {
        .acks = -1, .timeout_ms = LONG_MS, .topic_data = &t, .topic_data_count = 1};
    struct kp_produce_response *out = nodes_ask(&n, leader, KP_API_PRODUCE, 9, &in, LONG_MS);
    builder_fini(&builder);
    assert_int_equal(out->responses[0].partition_responses[0].error_code, KE_NONE);
}

// Writes records that replace no other.
static void fill(struct sim_node *leader)
{
    char key[32];
    for (int i = 0; i < FILLERS; i++) {
        (void)snprintf(key, sizeof key, "filler-%lld", (long long)end_of(leader));
        put(leader, key, SLICE_LIT("x"));
    }
}

static bool is_compacted(void *s)
{
    return compaction_clean_offset(replica(s)->log) == end_of(s);
}

static void await_compaction(struct sim_node *s)
{
    assert_true(world_run_until(n.world, LONG_MS, is_compacted, s));
}

struct lookup {
    struct sim_node *node;
    int value;
};

static void look_up_k(void *data)
{
    struct lookup *lookup = data;
    struct partition *p = replica(lookup->node);
    struct plog_read_args args = {.bound = p->state.log_end, .max_bytes = 1, .min_one = true};
    struct plog_range range;
    while (plog_read(p->log, &args, &range, NULL) == 0 && range.file != NULL) {
        uint8_t *batch = mem_alloc(range.len);
        struct record_iter it;
        assert_int_equal(plog_range_copy(&range, batch), 0);
        record_iter_init(&it, batch, NULL, NULL);
        for (struct record r; record_iter_next(&it, &r, NULL) == 0;)
            if (slice_equal(r.key, SLICE_LIT("k")))
                lookup->value = r.value.len > 0 ? r.value.data[0] : '-';
        record_iter_fini(&it);
        args.offset = batch_next_offset(batch);
        mem_free(batch);
        plog_range_release(&range);
    }
}

// The first letter of the newest value of the key "k"; '-' for a tombstone, and 0 if the log lacks the key.
// The node does the read, because the indexes that a read loads must belong to its heap.
static int value_of_k(struct sim_node *s)
{
    struct lookup lookup = {.node = s};
    assert_true(world_call(world_host_node(s->host), look_up_k, &lookup));
    return lookup.value;
}

static bool leads(void *s)
{
    return replica(s) && replica(s)->state.role == REPLICA_LEADER;
}

// Lets a running follower copy up to `offset`.
static void copy_up_to(struct sim_node *s, log_offset offset)
{
    mono_us limit = world_now(n.world) + LONG_MS * 1000;
    for (log_offset end = end_of(s); end < offset; end = end_of(s)) {
        assert_true(world_step(n.world) && world_now(n.world) < limit);
        has_started_over |= end_of(s) < end;
    }
}

static void elect_uncleanly(struct sim_node *s)
{
    int32_t index = 0;
    struct kp_elect_leaders_request_topic_partitions t = {
        .topic = SLICE_LIT("t"), .partitions = &index, .partitions_count = 1};
    struct kp_elect_leaders_request in = {
        .election_type = 1, .topic_partitions = &t, .topic_partitions_count = 1, .timeout_ms = LONG_MS};
    node_start(s);
    world_run(n.world, 20000);
    assert_non_null(nodes_ask(&n, s, KP_API_ELECT_LEADERS, 2, &in, LONG_MS));
    assert_true(world_run_until(n.world, LONG_MS, leads, s));
}

static void expect_in_sync_with(struct sim_node *follower, struct sim_node *leader, int value)
{
    world_run(n.world, 20000);
    assert_true(partition_state_in_isr(&replica(leader)->state, follower->id));
    assert_int_equal(value_of_k(leader), value);
    assert_int_equal(value_of_k(follower), value);
}

// Three replicas, which have each been compacted once.
static int setup(void **state)
{
    int32_t ids[] = {11, 12, 13};
    struct kp_create_topics_request_creatable_replica_assignment all = {.broker_ids = ids,
                                                                        .broker_ids_count = 3};
    struct kp_create_topics_request_creatable_topic_config configs[] = {
        {.name = SLICE_LIT("cleanup.policy"), .value = SLICE_LIT("compact")},
        {.name = SLICE_LIT("max.compaction.lag.ms"), .value = SLICE_LIT("1000")},
        {.name = SLICE_LIT("delete.retention.ms"), .value = SLICE_LIT("0")}};
    struct kp_create_topics_request_creatable_topic t = {.name = SLICE_LIT("t"),
                                                         .num_partitions = -1,
                                                         .replication_factor = -1,
                                                         .assignments = &all,
                                                         .assignments_count = 1,
                                                         .configs = configs,
                                                         .configs_count = 3};
    struct kp_create_topics_request create = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    nodes_init(&n, 1, 1, 3, false, PROPERTIES);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, LONG_MS));
    first = nodes_get(&n, 11);
    second = nodes_get(&n, 12);
    third = nodes_get(&n, 13);
    has_started_over = false;
    assert_non_null(nodes_ask(&n, first, KP_API_CREATE_TOPICS, 7, &create, LONG_MS));
    world_run(n.world, 1000);
    put(first, "a", SLICE_LIT("0"));
    put(first, "a", SLICE_LIT("1"));
    await_compaction(second);
    await_compaction(third);
    return 0;
}

static int teardown(void **state)
{
    nodes_free(&n);
    return 0;
}

// Leaves the second replica stopped with the old value of "k", which the leader's compaction has replaced.
static void replace_k(void)
{
    put(first, "k", SLICE_LIT("old"));
    fill(first);
    node_end(second);
    put(first, "k", SLICE_LIT("new"));
    await_compaction(first);
}

// Leaves the third replica down, in the middle of the stretch that has lost the old value of "k".
static void copy_a_part_without_k(void)
{
    node_end(third);
    replace_k();
    node_start(third);
    copy_up_to(third, FILLERS / 2);
    node_crash(third, false);
}

static void lose_the_new_value_and_expect_the_old_one(void)
{
    node_crash(first, false);
    elect_uncleanly(second);
    node_start(third);
    expect_in_sync_with(third, second, 'o');
}

static void a_follower_that_copied_compacted_records_gets_the_old_value_back(void **state)
{
    node_end(third);
    replace_k();
    node_start(third);
    copy_up_to(third, end_of(first));
    node_crash(third, false);
    lose_the_new_value_and_expect_the_old_one();
}

static void a_follower_that_died_right_after_its_pass_gets_the_old_value_back(void **state)
{
    replace_k();
    await_compaction(third);
    node_crash(third, false);
    lose_the_new_value_and_expect_the_old_one();
}

static void a_follower_with_nothing_to_truncate_gets_the_old_value_back(void **state)
{
    copy_a_part_without_k();
    lose_the_new_value_and_expect_the_old_one();
}

static void a_follower_agrees_with_a_leader_that_was_elected_in_the_middle_of_its_copy(void **state)
{
    copy_a_part_without_k();
    node_crash(first, false);
    elect_uncleanly(third);
    node_start(second);
    expect_in_sync_with(second, third, 0);
    fill(third);
    node_end(second);
    put(third, "k", SLICE_LIT("later"));
    node_start(second);
    copy_up_to(second, end_of(third));
    assert_false(has_started_over);
}

static void a_copy_of_compacted_records_goes_on_after_a_failover(void **state)
{
    node_end(third);
    put(first, "k", SLICE_LIT("old"));
    fill(first);
    put(first, "k", SLICE_LIT("new"));
    await_compaction(first);
    node_start(third);
    copy_up_to(third, FILLERS / 2);
    node_crash(first, false);
    copy_up_to(third, end_of(second));
    expect_in_sync_with(third, second, 'n');
    assert_false(has_started_over);
}

static void request_full_resync(void *s)
{
    struct partition *p = replica(s);
    struct follower_action resync = follower_full_resync(0, "the test wants it");
    partition_request_full_resync(p, p->state.epoch, &resync);
}

// Leaves the third replica running, in the middle of a copy of a log from which "k" has been purged.
static void copy_a_part_of_a_purged_log(void)
{
    fill(first);
    put(first, "k", SLICE_LIT("old"));
    put(first, "k", SLICE_NULL);
    for (int pass = 0; pass < 3; pass++) {
        put(first, "a", SLICE_LIT("2"));
        await_compaction(first);
        await_compaction(second);
    }
    assert_int_equal(value_of_k(first) | value_of_k(second), 0);
    assert_true(world_call(world_host_node(third->host), request_full_resync, third));
    while (end_of(third) == end_of(first))
        assert_true(world_step(n.world));
    copy_up_to(third, FILLERS / 4);
}

static void a_copy_below_a_purge_goes_on_after_a_restart(void **state)
{
    copy_a_part_of_a_purged_log();
    node_crash(third, false);
    node_start(third);
    copy_up_to(third, end_of(first));
    assert_false(has_started_over);
}

static void a_copy_below_a_purge_goes_on_after_a_stop_under_another_leader(void **state)
{
    copy_a_part_of_a_purged_log();
    node_crash(first, false);
    node_end(third);
    assert_true(world_run_until(n.world, LONG_MS, leads, second));
    node_start(third);
    copy_up_to(third, end_of(second));
    assert_false(has_started_over);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("follower_compaction")
{
    const struct CMUnitTest tests[] = {
        TEST(a_follower_that_copied_compacted_records_gets_the_old_value_back),
        TEST(a_follower_that_died_right_after_its_pass_gets_the_old_value_back),
        TEST(a_follower_with_nothing_to_truncate_gets_the_old_value_back),
        TEST(a_follower_agrees_with_a_leader_that_was_elected_in_the_middle_of_its_copy),
        TEST(a_copy_of_compacted_records_goes_on_after_a_failover),
        TEST(a_copy_below_a_purge_goes_on_after_a_restart),
        TEST(a_copy_below_a_purge_goes_on_after_a_stop_under_another_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
