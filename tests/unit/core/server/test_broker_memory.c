// SPDX-License-Identifier: Apache-2.0
// A broker with the memory budget of a 512 MiB machine: what fits, and who goes on when it is used up.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/request/limits.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define PARTITIONS 100000
#define FOLLOWER 2

static struct fixture f;
static struct budget budget;
static struct budget_share *const requests = &budget.shares[BUDGET_REQUESTS];

static void use_budget(void)
{
    budget_init(&budget, &(struct budget_opts){.machine_bytes = 512 << 20});
    request_loop_set_budget(f.loops[0], requests, 1);
    fetch_sessions_set_budget(f.broker.sessions, &budget.shares[BUDGET_SESSIONS]);
}

static void add_vast_topic(struct record_list *l)
{
    static int32_t replicas[] = {2, 3, 4};
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT("vast");
    t->topic_id.b[0] = 1;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
        p->topic_id.b[0] = 1;
        p->partition_id = i;
        p->replicas = p->isr = replicas;
        p->replicas_count = p->isr_count = 3;
        p->leader = 2;
        p->leader_epoch = p->partition_epoch = 0;
    }
}

static struct kp_fetch_request fetch_of(broker_id replica, int32_t count)
{
    struct kp_fetch_request in;
    kp_fetch_request_init(&in);
    in.replica_id = replica;
    in.topics = arena_alloc(&f.arena, sizeof *in.topics);
    in.topics_count = 1;
    kp_fetch_request_fetch_topic_init(in.topics);
    in.topics->topic = SLICE_LIT("vast");
    in.topics->partitions = arena_alloc(&f.arena, (size_t)count * sizeof *in.topics->partitions);
    in.topics->partitions_count = count;
    for (int32_t i = 0; i < count; i++) {
        kp_fetch_request_fetch_partition_init(&in.topics->partitions[i]);
        in.topics->partitions[i].partition = i;
    }
    return in;
}

static void a_hundred_thousand_partitions_fit(void **unused)
{
    fixture_start(&f, 1);
    f.more_topics = add_vast_topic;
    fixture_restart(&f, true);
    use_budget();
    struct client *c = fixture_connect(&f, 0);
    struct kp_metadata_request all = {
        .topics = &(struct kp_metadata_request_metadata_request_topic){.name = SLICE_LIT("vast")},
        .topics_count = 1};
    struct kp_metadata_response *metadata = client_call(c, KP_API_METADATA, 12, &all);
    assert_int_equal(metadata->topics->partitions_count, PARTITIONS);

    struct kp_fetch_request in = fetch_of(FOLLOWER, PARTITIONS);
    in.session_epoch = FETCH_SESSION_FIRST_EPOCH;
    in.session_id = ((struct kp_fetch_response *)client_call(c, KP_API_FETCH, 12, &in))->session_id;
    in.session_epoch++;
    struct kp_fetch_response *out = client_call(c, KP_API_FETCH, 12, &in);
    assert_int_equal(out->error_code, KE_NONE);
    assert_int_equal(out->responses->partitions_count, PARTITIONS);
    assert_int_equal(fetch_sessions_partitions(f.broker.sessions), PARTITIONS);
    world_run(f.world, 1000);
    assert_int_equal(requests->refusals, 0);
    assert_in_range(requests->used, 0, 2 * REQUEST_CREDIT_BYTES);

    world_run(f.world, 2 * FETCH_SESSION_IDLE_US / 1000);
    assert_int_equal(budget.shares[BUDGET_SESSIONS].used, 0);
    fixture_stop(&f);
}

static void at_the_limit_followers_and_small_requests_go_on(void **unused)
{
    fixture_start(&f, 1);
    use_budget();
    struct client *follower = fixture_connect(&f, 0);
    struct kp_fetch_request small = fetch_of(FOLLOWER, 1);
    (void)client_call(follower, KP_API_FETCH, 12, &small);
    budget_add(requests, requests->limit); // held on other loops

    struct client *large = fixture_connect(&f, 1);
    struct kp_fetch_request in = fetch_of(-1, 5000);
    client_send(large, KP_API_FETCH, 12, &in);
    world_run(f.world, 1000);
    assert_true(large->closed);
    in.replica_id = FOLLOWER;
    assert_int_equal(
        ((struct kp_fetch_response *)client_call(follower, KP_API_FETCH, 12, &in))->responses_count, 1);
    assert_int_equal(client_produce(fixture_connect(&f, 2), "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_NONE);
    assert_int_equal(client_fetch_of(&f.clients[2], "t", 0, 0)->high_watermark, 1);
    fixture_stop(&f);
}

static void far_above_the_limit_requests_wait_for_memory(void **unused)
{
    fixture_start(&f, 1);
    use_budget();
    budget_add(requests, 2 * requests->limit);
    struct kp_metadata_request none = {0};
    struct client *c = fixture_connect(&f, 0);
    (void)client_call(c, KP_API_METADATA, 12, &none); // the loop learns of the pressure
    client_send(c, KP_API_METADATA, 12, &none);
    client_send(c, KP_API_METADATA, 12, &none);
    world_run(f.world, 10000);
    assert_false(client_has_reply(c));
    budget_add(requests, -2 * requests->limit);
    for (int i = 0; i < 2; i++)
        assert_int_equal(
            ((struct kp_metadata_response *)client_receive(c, KP_API_METADATA, 12))->brokers_count, 2);
    fixture_stop(&f);
}

TEST_GROUP("broker_memory")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hundred_thousand_partitions_fit),
        cmocka_unit_test(at_the_limit_followers_and_small_requests_go_on),
        cmocka_unit_test(far_above_the_limit_requests_wait_for_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
