// SPDX-License-Identifier: Apache-2.0
// Verbs for the tests that write to replicated topics on simulated nodes.
#ifndef KRAFT_TESTS_REPLICATED_TOPICS_H
#define KRAFT_TESTS_REPLICATED_TOPICS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/base/broker_list.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/partition/partition.h"
#include "core/server/replica_manager/replica_internal.h"
#include "tests/unit/core/server/node_fixture.h"

#define LONG_MS 30000
#define MIB (1U << 20)

static inline struct slice batch_of(struct nodes *n, size_t bytes)
{
    struct builder b;
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    struct slice out;
    builder_init(&b, &opts);
    builder_append(&b, -1, SLICE_NULL, slice_of(arena_zalloc(&n->arena, bytes), bytes), NULL, 0);
    assert_int_equal(builder_finish(&b, &out, NULL), 0);
    out = arena_dup_slice(&n->arena, out);
    builder_fini(&b);
    return out;
}

// NULL: no answer came within `ms`.
static inline const struct kp_produce_response *try_produce(struct sim_node *leader, const char *topic,
                                                            int16_t acks, size_t bytes, uint64_t ms)
{
    struct kp_produce_request_partition_produce_data p = {.records.bytes = batch_of(leader->all, bytes)};
    struct kp_produce_request_topic_produce_data t = {
        .name = slice_str(topic), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request in = {
        .acks = acks, .timeout_ms = LONG_MS, .topic_data = &t, .topic_data_count = 1};
    return nodes_ask(leader->all, leader, KP_API_PRODUCE, 9, &in, ms);
}

static inline void produce(struct sim_node *leader, const char *topic, int16_t acks, size_t bytes)
{
    const struct kp_produce_response *out = try_produce(leader, topic, acks, bytes, LONG_MS);
    assert_non_null(out);
    assert_int_equal(out->responses[0].partition_responses[0].error_code, KE_NONE);
}

// The topic has one config, unless `key` is NULL.
static inline void create_partitions_on(struct sim_node *s, const char *topic, int32_t count,
                                        struct broker_list brokers, const char *key, const char *value)
{
    struct kp_create_topics_request_creatable_topic_config config = {.name = slice_str(key),
                                                                     .value = slice_str(value)};
    struct kp_create_topics_request_creatable_replica_assignment *replicas =
        arena_alloc(&s->all->arena, (size_t)count * sizeof *replicas);
    for (int32_t i = 0; i < count; i++)
        replicas[i] = (struct kp_create_topics_request_creatable_replica_assignment){
            .partition_index = i, .broker_ids = brokers.ids, .broker_ids_count = brokers.count};
    struct kp_create_topics_request_creatable_topic t = {.name = slice_str(topic),
                                                         .num_partitions = -1,
                                                         .replication_factor = -1,
                                                         .assignments = replicas,
                                                         .assignments_count = count,
                                                         .configs = &config,
                                                         .configs_count = key != NULL};
    struct kp_create_topics_request in = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    const struct kp_create_topics_response *out = nodes_ask(s->all, s, KP_API_CREATE_TOPICS, 7, &in, LONG_MS);
    assert_non_null(out);
    assert_int_equal(out->topics[0].error_code, KE_NONE);
}

static inline int32_t isr_count(const struct sim_node *s, const char *topic)
{
    return topic_partition(image_topic_named(s->server->broker.image, slice_str(topic)), 0)->isr_count;
}

static inline const struct partition *replica_of(struct sim_node *s, const char *topic)
{
    struct broker *b = &s->server->broker;
    return replica_table_get(&b->replicas->topics, topic_id(image_topic_named(b->image, slice_str(topic))),
                             0);
}

#endif
