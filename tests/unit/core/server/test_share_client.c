// SPDX-License-Identifier: Apache-2.0
// The share state client on whole nodes in virtual time: one controller, and brokers 11 to 13.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/apis.h"
#include "core/server/partition/partition.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/share/state_client.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define LONG_MS 30000
#define GROUPS 20
#define CALLS (2 * GROUPS) // both partitions of "t" for each group
#define ONE_SHARD "share.coordinator.state.topic.num.partitions=1\n"

struct asked {
    struct share_state_call call;
    struct fixture *f;
    char group[8];
    struct share_batch batch; // to write, or the first that was read
};

struct fixture {
    struct nodes n;
    struct sim_node *caller;
    struct asked asked[CALLS];
    int outstanding;
    int write_requests; // that brokers have sent
};

static void count_writes(void *data, struct world_host *from, struct world_host *to, uint64_t conn,
                         const uint8_t *bytes, size_t len)
{
    struct fixture *f = data;
    f->write_requests += len > 12 && to == world_conn(f->n.world, conn).listener &&
                         bytes_load_be32(bytes) == len - 4 &&
                         bytes_load_be16(bytes + 4) == KP_API_WRITE_SHARE_GROUP_STATE;
}

static void start(struct fixture *f, uint64_t seed, unsigned brokers, const char *properties)
{
    *f = (struct fixture){0};
    nodes_init(&f->n, seed, 1, brokers, false, properties);
    nodes_start_all(&f->n);
    assert_true(nodes_wait_running(&f->n, LONG_MS));
    assert_int_equal(nodes_create_topic(&f->n, nodes_get(&f->n, 11), "t", 2, LONG_MS), KE_NONE);
    world_run(f->n.world, 1000);
    world_set_send_observer(f->n.world, count_writes, f);
}

static const struct image_topic *topic_at(struct sim_node *s, const char *name)
{
    return image_topic_named(s->server->published, slice_str(name));
}

static void call_done(struct share_state_call *call)
{
    struct asked *a = LIST_ENTRY(call, struct asked, call);
    if (call->op == SHARE_STATE_READ && call->state.batches_count > 0)
        a->batch = call->state.batches[0];
    a->f->outstanding--;
}

static void send_all(void *data)
{
    struct fixture *f = data;
    for (int i = 0; i < CALLS; i++)
        share_state_send(&f->caller->server->broker.loops[0], &f->asked[i].call);
    assert_int_equal(f->outstanding, CALLS);
}

// Call number i writes start offset `base` + i and one batch after it.
static void begin(struct fixture *f, node_id caller, enum share_state_op op, leader_epoch epoch,
                  log_offset base)
{
    f->caller = nodes_get(&f->n, caller);
    for (int i = 0; i < CALLS; i++) {
        struct asked *a = &f->asked[i];
        *a = (struct asked){.f = f,
                            .call = {.op = op, .state = {1, epoch, base + i, 2, 0, NULL}, .done = call_done}};
        (void)snprintf(a->group, sizeof a->group, "g:%d", i / 2);
        a->call.key = (struct share_key){slice_str(a->group), topic_id(topic_at(f->caller, "t")), i % 2};
        if (op == SHARE_STATE_WRITE) {
            a->batch = (struct share_batch){base + i + 1, base + i + 2, SHARE_ACKNOWLEDGED, 3};
            a->call.state.batches = &a->batch;
            a->call.state.batches_count = 1;
        }
    }
    f->outstanding = CALLS;
    assert_true(world_call(world_host_node(f->caller->host), send_all, f));
}

static bool all_done(void *data)
{
    return ((struct fixture *)data)->outstanding == 0;
}

static void expect(struct fixture *f, uint64_t within_ms, int16_t error)
{
    assert_true(world_run_until(f->n.world, within_ms, all_done, f));
    for (int i = 0; i < CALLS; i++)
        assert_int_equal(f->asked[i].call.error, error);
}

static void succeed(struct fixture *f, node_id caller, enum share_state_op op, leader_epoch epoch,
                    log_offset base)
{
    begin(f, caller, op, epoch, base);
    expect(f, LONG_MS, KE_NONE);
}

static void expect_stored(struct fixture *f, node_id caller, leader_epoch epoch, log_offset base)
{
    succeed(f, caller, SHARE_STATE_READ, epoch, 0);
    for (int i = 0; i < CALLS; i++) {
        const struct asked *a = &f->asked[i];
        assert_true(a->call.state.state_epoch == 1 && a->call.state.start == base + i &&
                    a->call.state.batches_count == 1);
        assert_true(a->batch.first == base + i + 1 && a->batch.last == base + i + 2);
        assert_true(a->batch.state == SHARE_ACKNOWLEDGED && a->batch.count == 3);
    }
}

static node_id coordinator(struct fixture *f)
{
    return topic_partition(topic_at(f->caller, TOPIC_SHARE_GROUP_STATE), 0)->leader;
}

static node_id other_than(node_id id)
{
    return id == 11 ? 12 : 11;
}

static void the_first_calls_create_the_topic_and_every_broker_sees_the_same_state(void **state)
{
    struct fixture f;
    start(&f, 1, 3, "share.coordinator.state.topic.num.partitions=6");
    begin(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
    expect(&f, 1000, KE_NONE);
    assert_int_equal(topic_partition(topic_at(f.caller, TOPIC_SHARE_GROUP_STATE), 5)->replicas_count, 3);
    succeed(&f, 12, SHARE_STATE_WRITE, 0, 100);
    expect_stored(&f, 13, 4, 100);
    begin(&f, 12, SHARE_STATE_WRITE, 3, 200);
    expect(&f, 1000, KE_FENCED_LEADER_EPOCH);
    succeed(&f, 11, SHARE_STATE_SUMMARIZE, 0, 0);
    for (int i = 0; i < CALLS; i++) {
        const struct share_state *s = &f.asked[i].call.state;
        assert_true(s->start == 100 + i && s->complete == 2 && s->leader_epoch == 4 && s->state_epoch == 1);
    }
    succeed(&f, 12, SHARE_STATE_DELETE, 0, 0);
    begin(&f, 13, SHARE_STATE_READ, 4, 0);
    expect(&f, 1000, KE_INVALID_REQUEST);
    nodes_free(&f.n);
}

static void the_writes_of_a_turn_share_one_request_or_need_none(void **state)
{
    struct fixture f;
    start(&f, 2, 3, ONE_SHARD);
    succeed(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
    succeed(&f, coordinator(&f), SHARE_STATE_WRITE, 0, 100);
    assert_int_equal(f.write_requests, 0);
    succeed(&f, other_than(coordinator(&f)), SHARE_STATE_WRITE, 0, 200);
    assert_int_equal(f.write_requests, 1);
    expect_stored(&f, coordinator(&f), 0, 200);
    nodes_free(&f.n);
}

static void calls_outlast_the_coordinator_however_it_ends(void **state)
{
    struct fixture f;
    start(&f, 3, 3, ONE_SHARD "share.coordinator.state.topic.prune.interval.ms=20");
    succeed(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
    for (int round = 1; round <= 9; round++) {
        struct sim_node *victim = nodes_get(&f.n, coordinator(&f));
        begin(&f, other_than(victim->id), SHARE_STATE_WRITE, 0, 100LL * round);
        world_run(f.n.world, (uint64_t)round / 3);
        if (round % 3 == 0)
            node_end(victim);
        else if (round % 3 == 1)
            node_crash(victim, false);
        else
            world_power_off(victim->host), victim->server = NULL;
        expect(&f, LONG_MS, KE_NONE);
        expect_stored(&f, f.caller->id, 0, 100LL * round);
        node_start(victim);
        assert_true(nodes_wait_running(&f.n, LONG_MS));
        world_run(f.n.world, 3000);
    }
    nodes_free(&f.n);
}

static void stop_server(void *node)
{
    server_stop(((struct sim_node *)node)->server);
}

static void calls_end_in_time_without_a_coordinator_and_when_the_broker_stops(void **state)
{
    struct fixture f;
    start(&f, 4, 2, ONE_SHARD "share.coordinator.state.topic.replication.factor=1");
    succeed(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
    node_id victim = coordinator(&f);
    node_crash(nodes_get(&f.n, victim), false);
    begin(&f, other_than(victim), SHARE_STATE_WRITE, 0, 100);
    expect(&f, 11000, KE_COORDINATOR_NOT_AVAILABLE);
    begin(&f, other_than(victim), SHARE_STATE_WRITE, 0, 100);
    assert_true(world_call(world_host_node(f.caller->host), stop_server, f.caller));
    expect(&f, 2000, KE_COORDINATOR_NOT_AVAILABLE);
    nodes_free(&f.n);
}

static void a_topic_that_cannot_be_created_fails_calls_at_once(void **state)
{
    struct fixture f;
    start(&f, 5, 1, ONE_SHARD "share.coordinator.state.topic.replication.factor=2");
    for (int attempt = 0; attempt < 3; attempt++) {
        begin(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
        expect(&f, 500, KE_COORDINATOR_NOT_AVAILABLE);
        assert_non_null(strstr(f.asked[0].call.message, "cannot be created"));
        world_run(f.n.world, 700);
    }
    nodes_free(&f.n);
}

static bool is_pruned(void *data)
{
    struct fixture *f = data;
    struct uuid id = topic_id(topic_at(f->caller, TOPIC_SHARE_GROUP_STATE));
    struct partition *p = replica_manager_find(f->caller->server->broker.replicas, &id, 0);
    bool pruned = p->state.log_start > 0;
    partition_unref(p);
    return pruned;
}

// The records below the new log start may be deleted at any moment, so their replacements must be on disk.
static void a_power_failure_after_pruning_loses_no_state(void **state)
{
    for (uint64_t seed = 10; seed < 16; seed++) {
        struct fixture f;
        start(&f, seed, 1, ONE_SHARD "share.coordinator.state.topic.prune.interval.ms=100");
        succeed(&f, 11, SHARE_STATE_INITIALIZE, 0, 0);
        succeed(&f, 11, SHARE_STATE_WRITE, 0, 100);
        succeed(&f, 11, SHARE_STATE_WRITE, 0, 200);
        assert_true(world_run_until(f.n.world, 1000, is_pruned, &f));
        node_crash(f.caller, true);
        node_start(f.caller);
        assert_true(nodes_wait_running(&f.n, LONG_MS));
        expect_stored(&f, 11, 0, 200);
        nodes_free(&f.n);
    }
}

TEST_GROUP("share_client")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_calls_create_the_topic_and_every_broker_sees_the_same_state),
        cmocka_unit_test(the_writes_of_a_turn_share_one_request_or_need_none),
        cmocka_unit_test(calls_outlast_the_coordinator_however_it_ends),
        cmocka_unit_test(calls_end_in_time_without_a_coordinator_and_when_the_broker_stops),
        cmocka_unit_test(a_topic_that_cannot_be_created_fails_calls_at_once),
        cmocka_unit_test(a_power_failure_after_pruning_loses_no_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
