// SPDX-License-Identifier: Apache-2.0
// Verbs for the tests that look at single replicas of the partition of tier_fixture.h. Include cmocka.h
// first.
#ifndef KRAFT_TESTS_TIER_REPLICA_FIXTURE_H
#define KRAFT_TESTS_TIER_REPLICA_FIXTURE_H

#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/record/batch.h"
#include "core/server/replica_manager/replica_internal.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/tier_fixture.h"

#define SETTLE_MS 15000
#define DIR "/data/t-0"
#define CONSUMER (-1)
#define PRODUCER 7

typedef struct kp_fetch_response_partition_data fetched;

static inline struct partition *replica(const struct sim_node *s)
{
    struct partition *p = replica_table_get(&s->server->broker.replicas->topics, tier_place().topic, 0);
    assert_non_null(p);
    return p;
}

static inline log_offset local_start(const struct sim_node *s)
{
    return plog_start_offset(replica(s)->log);
}

static inline struct sim_node *a_follower(void)
{
    return nodes_get(&nodes, tier_leader()->id == 11 ? 12 : 11);
}

static inline void produce_and_settle(unsigned records)
{
    tier_produce(records);
    tier_run(SETTLE_MS);
}

static inline void start(struct sim_node *s)
{
    node_start(s);
    assert_true(nodes_wait_running(&nodes, TIER_SETTLE_MS));
    tier_run(SETTLE_MS);
}

static inline void stop(struct sim_node *s)
{
    node_end(s);
    bucket.store.canceled = false; // the nodes share it
}

static inline void crash(struct sim_node *s, bool machine)
{
    node_crash(s, machine);
    tier_run(SETTLE_MS);
}

static inline void reassign_to(int32_t *replicas, int32_t count)
{
    struct kp_alter_partition_reassignments_request_reassignable_partition p = {.replicas = replicas,
                                                                                .replicas_count = count};
    struct kp_alter_partition_reassignments_request_reassignable_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_count = 1};
    struct kp_alter_partition_reassignments_request in;
    kp_alter_partition_reassignments_request_init(&in);
    in.topics = &t;
    in.topics_count = 1;
    struct kp_alter_partition_reassignments_response *out =
        nodes_ask(&nodes, tier_leader(), KP_API_ALTER_PARTITION_REASSIGNMENTS, 0, &in, TIER_SETTLE_MS);
    assert_int_equal(out->responses[0].partitions[0].error_code, KE_NONE);
    tier_run(SETTLE_MS);
}

// `second` may be -1.
static inline void reassign(broker_id first, broker_id second)
{
    reassign_to((int32_t[]){first, second}, second < 0 ? 1 : 2);
}

static inline fetched *fetch(struct sim_node *from, broker_id as, log_offset offset)
{
    struct kp_fetch_request_fetch_partition p;
    kp_fetch_request_fetch_partition_init(&p);
    p.fetch_offset = offset;
    p.partition_max_bytes = 1 << 20;
    struct kp_fetch_request_fetch_topic t = {
        .topic_id = tier_place().topic, .partitions = &p, .partitions_count = 1};
    struct kp_fetch_request in;
    kp_fetch_request_init(&in);
    in.replica_state.replica_id = as;
    in.max_wait_ms = 1000;
    in.min_bytes = 1;
    in.isolation_level = as == CONSUMER;
    in.topics = &t;
    in.topics_count = 1;
    struct kp_fetch_response *out = nodes_ask(&nodes, from, KP_API_FETCH, 17, &in, TIER_SETTLE_MS);
    return &out->responses[0].partitions[0];
}

static inline void check_readable(log_offset from, log_offset to)
{
    while (from < to) {
        fetched *f = fetch(tier_leader(), CONSUMER, from);
        assert_int_equal(f->error_code, KE_NONE);
        assert_true(f->records.bytes.len > 0);
        for (struct batch_iter it = batch_iter_of(f->records.bytes); batch_iter_next(&it); from++)
            assert_int_equal(batch_base_offset(it.batch), from);
    }
    assert_int_equal(from, to);
}

static inline void remove_file(const struct sim_node *s, const char *path)
{
    assert_true(vfs_faulty_exists(world_host_disk(s->host), path));
    vfs_faulty_replace(world_host_disk(s->host), path, SLICE_NULL);
}

#endif
