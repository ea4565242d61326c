// SPDX-License-Identifier: Apache-2.0
// Verbs for the tests of reassignments and move plans.
#ifndef KRAFT_TEST_CONTROLLER_MOVES_H
#define KRAFT_TEST_CONTROLLER_MOVES_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "core/base/broker_list.h"
#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"
#include "tests/unit/core/controller/cluster.h"

#define ON(...)                                                                                              \
    broker_list_of((broker_id[]){__VA_ARGS__},                                                               \
                   (int32_t)(sizeof((broker_id[]){__VA_ARGS__}) / sizeof(broker_id)))
#define NOWHERE ((struct broker_list){NULL, 0})
#define CANCEL ((struct broker_list){NULL, -1})
#define assert_list(k, topic, field, expected)                                                               \
    assert_true(broker_list_equal(PARTITION_LIST(cluster_part(k, topic, 0), field), expected))

static inline enum kafka_error reassign_partition(struct cluster *k, const char *name, partition_id index,
                                                  struct broker_list target, bool allow_factor_change)
{
    struct kp_alter_partition_reassignments_request_reassignable_partition partition = {
        .partition_index = index, .replicas = target.ids, .replicas_count = target.count};
    struct kp_alter_partition_reassignments_request_reassignable_topic topic = {
        .name = slice_str(name), .partitions = &partition, .partitions_count = 1};
    struct kp_alter_partition_reassignments_request in = {
        .allow_replication_factor_change = allow_factor_change, .topics = &topic, .topics_count = 1};
    struct kp_alter_partition_reassignments_response out;
    controller_alter_reassignments(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return (enum kafka_error)out.responses[0].partitions[0].error_code;
}

static inline enum kafka_error reassign(struct cluster *k, const char *name, struct broker_list target,
                                        bool allow_factor_change)
{
    return reassign_partition(k, name, 0, target, allow_factor_change);
}

static inline enum kafka_error set_isr(struct cluster *k, const char *topic, struct broker_list isr)
{
    return (enum kafka_error)cluster_alter(k, cluster_proposal(k, topic, isr.ids, isr.count)).error_code;
}

static inline void assign_directory(struct cluster *k, const char *name, broker_id id, struct uuid dir)
{
    struct kp_assign_replicas_to_dirs_request_partition_data partition = {0};
    struct kp_assign_replicas_to_dirs_request_topic_data topic = {
        .topic_id = topic_id(image_topic_named(k->img, slice_str(name))),
        .partitions = &partition,
        .partitions_count = 1};
    struct kp_assign_replicas_to_dirs_request_directory_data directory = {
        .id = dir, .topics = &topic, .topics_count = 1};
    struct kp_assign_replicas_to_dirs_request in = {.broker_id = id,
                                                    .broker_epoch = image_broker(k->img, id)->epoch,
                                                    .directories = &directory,
                                                    .directories_count = 1};
    struct kp_assign_replicas_to_dirs_response out;
    controller_assign_replicas_to_dirs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
}

// Brokers 1 to 5, and the topics a, b and c with one partition each on brokers 1 and 2.
static inline int moves_setup(void **state)
{
    static struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 5);
    cluster_create_on(&k, "a", (broker_id[]){1, 2}, 2);
    cluster_create_on(&k, "b", (broker_id[]){1, 2}, 2);
    cluster_create_on(&k, "c", (broker_id[]){1, 2}, 2);
    *state = &k;
    return 0;
}

static inline int moves_teardown(void **state)
{
    cluster_fini(*state);
    return 0;
}
#define moves_test(name) cmocka_unit_test_setup_teardown(name, moves_setup, moves_teardown)

#endif
