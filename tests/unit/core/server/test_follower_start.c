// SPDX-License-Identifier: Apache-2.0
// A follower goes on fetching while it saves a new log start, and reports only the one that is saved.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/config/resolve.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_MS 30000
#define TIMEOUT_MS 1000
#define BATCH_RECORDS 3

static int16_t produce(struct nodes *n, struct sim_node *leader)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder builder;
    struct kp_produce_request_partition_produce_data p = {0};
    builder_init(&builder, &options);
    for (int i = 0; i < BATCH_RECORDS; i++)
        builder_append(&builder, 1000, SLICE_NULL, SLICE_LIT("v"), NULL, 0);
    assert_int_equal(builder_finish(&builder, &p.records.bytes, NULL), 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request in = {
        .acks = -1, .timeout_ms = TIMEOUT_MS, .topic_data = &t, .topic_data_count = 1};
    struct kp_produce_response *out = nodes_ask(n, leader, KP_API_PRODUCE, 9, &in, LONG_MS);
    builder_fini(&builder);
    return out->responses[0].partition_responses[0].error_code;
}

static struct kp_delete_records_response_delete_records_partition_result
delete_below(struct nodes *n, struct sim_node *leader, log_offset offset)
{
    struct kp_delete_records_request_delete_records_partition p = {.offset = offset};
    struct kp_delete_records_request_delete_records_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request in = {.topics = &t, .topics_count = 1, .timeout_ms = TIMEOUT_MS};
    struct kp_delete_records_response *out = nodes_ask(n, leader, KP_API_DELETE_RECORDS, 2, &in, LONG_MS);
    return out->topics[0].partitions[0];
}

// Starts two brokers that hold the empty topic, and returns its leader.
static struct sim_node *start_pair(struct nodes *n, const char *properties)
{
    nodes_init(n, 1, 1, 2, false, properties);
    nodes_start_all(n);
    assert_true(nodes_wait_running(n, LONG_MS));
    struct kp_create_topics_request_creatable_topic t = {
        .name = SLICE_LIT("t"), .num_partitions = 1, .replication_factor = 2};
    struct kp_create_topics_request create = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    assert_non_null(nodes_ask(n, nodes_get(n, 11), KP_API_CREATE_TOPICS, 7, &create, LONG_MS));
    world_run(n->world, 1000);
    return nodes_get(n, delete_below(n, nodes_get(n, 11), 0).error_code == KE_NONE ? 11 : 12);
}

static void only_delete_records_waits_for_the_checkpoint_of_a_follower(void **state)
{
    struct nodes n;
    struct sim_node *leader =
        start_pair(&n, "min.insync.replicas=2\nlog.flush.interval.messages=" FLUSH_NEVER);
    struct sim_node *follower = nodes_get(&n, leader->id == 11 ? 12 : 11);
    assert_int_equal(produce(&n, leader), KE_NONE);
    assert_int_equal(produce(&n, leader), KE_NONE);

    world_disk_stick(follower->host, true);
    assert_int_equal(delete_below(&n, leader, 1).error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(produce(&n, leader), KE_NONE);
    world_disk_stick(follower->host, false);
    assert_int_equal(delete_below(&n, leader, 1).error_code, KE_NONE);
    nodes_free(&n);
}

static void a_follower_that_restarts_inside_a_batch_keeps_its_log_start_in_a_crash(void **state)
{
    struct nodes n;
    struct sim_node *leader = start_pair(&n, "min.insync.replicas=1");
    struct sim_node *follower = nodes_get(&n, leader->id == 11 ? 12 : 11);
    node_end(follower);
    assert_int_equal(produce(&n, leader), KE_NONE);
    assert_int_equal(produce(&n, leader), KE_NONE);
    assert_int_equal(delete_below(&n, leader, BATCH_RECORDS + 1).error_code, KE_NONE);
    node_start(follower);
    assert_true(nodes_wait_running(&n, LONG_MS));
    world_run(n.world, 1000);

    node_end(leader);
    node_crash(follower, false);
    node_start(follower);
    world_run(n.world, LONG_MS);
    assert_int_equal(delete_below(&n, follower, 0).low_watermark, BATCH_RECORDS + 1);
    nodes_free(&n);
}

TEST_GROUP("follower_start")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_delete_records_waits_for_the_checkpoint_of_a_follower),
        cmocka_unit_test(a_follower_that_restarts_inside_a_batch_keeps_its_log_start_in_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
