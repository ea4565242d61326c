// SPDX-License-Identifier: Apache-2.0
// What a controller answers to the voters and observers of Apache Kafka's Raft.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/begin_quorum_epoch_request.h"
#include "core/protocol/gen/begin_quorum_epoch_response.h"
#include "core/protocol/gen/end_quorum_epoch_request.h"
#include "core/protocol/gen/end_quorum_epoch_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/vote_request.h"
#include "core/protocol/gen/vote_response.h"
#include "raft/quorum_impl.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC SLICE_LIT("__cluster_metadata")
#define KAFKAS_EPOCH 77

static int setup(void **state)
{
    static struct nodes n;
    nodes_init(&n, 1, 3, 0, false, NULL);
    nodes_start_all(&n);
    assert_true(nodes_wait_active(&n, 10000));
    world_run(n.world, 1000);
    *state = &n;
    return 0;
}

static int teardown(void **state)
{
    nodes_free(*state);
    return 0;
}

static struct quorum *quorum_of(struct sim_node *s)
{
    return controller_node_quorum(s->server->controller);
}

static struct sim_node *follower(struct nodes *n, int nth)
{
    return nodes_get(n, (nodes_active(n)->id + nth - 1) % 3 + 1);
}

static const struct kp_fetch_response_partition_data *
fetch(struct nodes *n, struct sim_node *from, log_offset offset, leader_epoch epoch, leader_epoch last_epoch)
{
    struct kp_fetch_response *r = nodes_fetch_metadata(n, from, SLICE_NULL, offset, epoch, last_epoch, 0);
    assert_true(r && r->responses_count == 1);
    return r->responses[0].partitions;
}

static void votes_are_denied_and_announcements_change_nothing(void **state)
{
    struct nodes *n = *state;
    struct sim_node *leader = nodes_active(n);
    leader_epoch term = quorum_term(quorum_of(leader));
    struct kp_vote_request vote = {
        .cluster_id = SLICE_NULL,
        .topics_count = 1,
        .topics = &(struct kp_vote_request_topic_data){
            .topic_name = TOPIC,
            .partitions_count = 1,
            .partitions = &(struct kp_vote_request_partition_data){.replica_epoch = KAFKAS_EPOCH,
                                                                   .replica_id = follower(n, 1)->id,
                                                                   .last_offset_epoch = KAFKAS_EPOCH - 1,
                                                                   .last_offset = 1000}}};
    struct kp_vote_response *denied = nodes_ask(n, leader, KP_API_VOTE, 0, &vote, 1000);
    assert_false(denied->topics[0].partitions[0].vote_granted);
    assert_int_equal(denied->topics[0].partitions[0].leader_epoch, KAFKAS_EPOCH);

    struct kp_begin_quorum_epoch_request begin = {
        .cluster_id = SLICE_NULL,
        .voter_id = -1,
        .topics_count = 1,
        .topics = &(struct kp_begin_quorum_epoch_request_topic_data){
            .topic_name = TOPIC,
            .partitions_count = 1,
            .partitions = &(struct kp_begin_quorum_epoch_request_partition_data){
                .leader_id = follower(n, 1)->id, .leader_epoch = KAFKAS_EPOCH}}};
    struct kp_begin_quorum_epoch_response *begun =
        nodes_ask(n, leader, KP_API_BEGIN_QUORUM_EPOCH, 1, &begin, 1000);
    assert_true(begun->error_code == KE_NONE && begun->topics[0].partitions[0].leader_epoch == KAFKAS_EPOCH);

    struct kp_end_quorum_epoch_request end = {.cluster_id = SLICE_LIT("another")};
    struct kp_end_quorum_epoch_response *ended = nodes_ask(n, leader, KP_API_END_QUORUM_EPOCH, 0, &end, 1000);
    assert_int_equal(ended->error_code, KE_INCONSISTENT_CLUSTER_ID);
    end.cluster_id = SLICE_NULL;
    ended = nodes_ask(n, leader, KP_API_END_QUORUM_EPOCH, 0, &end, 1000);
    assert_int_equal(ended->error_code, KE_INVALID_REQUEST);
    assert_true(nodes_active(n) == leader && quorum_term(quorum_of(leader)) == term);
}

// It would take the high watermark as proof that its own records below it are committed.
static void a_replica_with_a_longer_log_gets_no_high_watermark(void **state)
{
    struct nodes *n = *state;
    struct quorum *q = quorum_of(nodes_active(n));
    leader_epoch term = quorum_term(q);
    log_offset beyond = quorum_log_end(q) + 100;
    const struct kp_fetch_response_partition_data *p = fetch(n, follower(n, 1), beyond, term, term);
    assert_true(p->error_code == KE_NONE && p->high_watermark == -1 && p->diverging_epoch.end_offset == -1);
    p = fetch(n, nodes_active(n), beyond, term, term);
    assert_true(p->high_watermark == -1 && p->diverging_epoch.epoch == term);
    assert_in_range(p->diverging_epoch.end_offset, 1, quorum_log_end(q));
}

static void only_the_leader_serves_while_a_voter_runs_kafka(void **state)
{
    struct nodes *n = *state;
    struct sim_node *leader = nodes_active(n), *standby = follower(n, 1), *kafka = follower(n, 2);
    leader_epoch term = quorum_term(quorum_of(leader));
    raft_id id = quorum_of(kafka)->self;
    node_crash(kafka, false);
    world_run(n->world, 100);
    assert_int_equal(fetch(n, standby, 0, term, -1)->error_code, KE_NONE);
    transport_peer(quorum_of(leader), id)->kafka.confirmed = true;
    transport_peer(quorum_of(standby), id)->kafka.confirmed = true;
    assert_int_equal(fetch(n, leader, 0, term, -1)->error_code, KE_NONE);
    assert_int_equal(fetch(n, standby, 0, term, -1)->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(fetch(n, standby, 0, -1, -1)->error_code, KE_NONE); // a broker of Kraft
    node_crash(standby, false);
    world_run(n->world, 3000);
    assert_int_equal(fetch(n, leader, 0, term, -1)->error_code, KE_NOT_LEADER_OR_FOLLOWER);
}

TEST_GROUP("kafka_replicas")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(votes_are_denied_and_announcements_change_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_replica_with_a_longer_log_gets_no_high_watermark, setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_leader_serves_while_a_voter_runs_kafka, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
