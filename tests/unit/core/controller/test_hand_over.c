// SPDX-License-Identifier: Apache-2.0
// The controller's part in a planned change of leader.
#include "core/controller/election_penalty.h"
#include "core/metadata/demotion.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "tests/unit/core/controller/moves.h"
#include "tests/unit/test_group.h"

static const struct image_partition *a0(const struct cluster *k)
{
    return cluster_part(k, "a", 0);
}

// Makes broker 2 the preferred replica, and asks for its election.
static struct kp_elect_leaders_response elect(struct cluster *k)
{
    assert_int_equal(reassign(k, "a", ON(2, 1), false), KE_NONE);
    struct kp_elect_leaders_request in = {.topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out;
}

static int16_t error_of(const struct kp_elect_leaders_response *out)
{
    return out->replica_election_results[0].partition_result[0].error_code;
}

static void an_election_is_answered_when_the_leader_has_given_way(void **state)
{
    struct cluster *k = *state;
    struct kp_elect_leaders_response out = elect(k);
    assert_int_equal(a0(k)->leader, 1);
    assert_true(controller_await_elections(cluster_op(k), &out, false));
    cluster_hand_over(k);
    assert_false(controller_await_elections(cluster_op(k), &out, false));
    assert_int_equal(error_of(&out), KE_NONE);
    assert_int_equal(a0(k)->leader, 2);
    assert_int_equal(partition_successor(a0(k)), LEADER_NONE);
}

static void an_overdue_election_is_not_forced_and_outlives_its_controller(void **state)
{
    struct cluster *k = *state;
    struct kp_elect_leaders_response out = elect(k);
    assert_false(controller_await_elections(cluster_op(k), &out, true));
    assert_int_equal(error_of(&out), KE_REQUEST_TIMED_OUT);
    struct errmsg msg;
    struct image *copy = history_through_snapshot(k->img, &msg);
    const struct image_partition *p = topic_partition(image_topic_named(copy, SLICE_LIT("a")), 0);
    assert_int_equal(p->leader, 1);
    assert_int_equal(partition_successor(p), 2);
    image_unref(copy);
}

static void an_election_fails_when_its_successor_leaves_the_isr(void **state)
{
    struct cluster *k = *state;
    struct kp_elect_leaders_response out = elect(k);
    cluster_gone(k, 2);
    assert_int_equal(partition_successor(a0(k)), LEADER_NONE);
    assert_false(controller_await_elections(cluster_op(k), &out, false));
    assert_int_equal(error_of(&out), KE_PREFERRED_LEADER_NOT_AVAILABLE);
}

static void beside_a_kafka_node_the_controller_elects_at_once(void **state)
{
    struct cluster *k = *state;
    struct kp_broker_registration_request *in = cluster_registration(k, 6, 106, NULL);
    in->features[in->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, in), KE_NONE);
    (void)elect(k);
    assert_int_equal(a0(k)->leader, 2);
}

static void copy_away_from_the_leader(struct cluster *k)
{
    assert_int_equal(reassign(k, "a", ON(3, 2), false), KE_NONE);
    assert_int_equal(set_isr(k, "a", ON(1, 2, 3)), KE_NONE);
    assert_int_equal(a0(k)->leader, 1);
    assert_int_equal(partition_successor(a0(k)), 3);
}

static void a_move_that_removes_the_leader_ends_with_its_hand_over(void **state)
{
    struct cluster *k = *state;
    copy_away_from_the_leader(k);
    cluster_hand_over(k);
    assert_int_equal(a0(k)->leader, 3);
    assert_list(k, "a", replicas, ON(3, 2));
}

static void such_a_move_also_ends_when_the_leader_dies(void **state)
{
    struct cluster *k = *state;
    copy_away_from_the_leader(k);
    cluster_gone(k, 1);
    assert_int_equal(a0(k)->leader, 3);
    assert_list(k, "a", replicas, ON(3, 2));
}

// The review of the demotions comes before the replica repeats its report.
static void a_move_that_keeps_only_a_demoted_replica_ends(void **state)
{
    struct cluster *k = *state;
    (void)cluster_op(k);
    demotion_write(&k->records, 2, &(struct demotion){.state = DEMOTION_MAINTENANCE});
    cluster_commit(k);
    assert_int_equal(reassign(k, "a", ON(2), true), KE_NONE);
    for (int second = 0; second < 3; second++) {
        cluster_report_intact(k, 2, "a", 0, a0(k)->partition_epoch);
        cluster_hand_over(k);
        election_penalty_hand_over(cluster_op(k), 2, &k->records);
        cluster_commit(k);
        cluster_hand_over(k);
    }
    assert_int_equal(a0(k)->leader, 2);
    assert_list(k, "a", replicas, ON(2));
}

static void a_demotion_does_not_end_a_move_that_lacks_an_intact_replica(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(reassign(k, "a", ON(2), true), KE_NONE);
    (void)cluster_op(k);
    demotion_write(&k->records, 1, &(struct demotion){.state = DEMOTION_MAINTENANCE});
    cluster_commit(k);
    election_penalty_hand_over(cluster_op(k), 1, &k->records);
    cluster_commit(k);
    cluster_hand_over(k);
    assert_int_equal(a0(k)->leader, 2);
    assert_list(k, "a", removing, ON(1));
}

static void a_cancellation_withdraws_the_successor(void **state)
{
    struct cluster *k = *state;
    copy_away_from_the_leader(k);
    assert_int_equal(reassign(k, "a", CANCEL, false), KE_NONE);
    assert_int_equal(partition_successor(a0(k)), LEADER_NONE);
}

static void a_disqualified_replica_does_not_lead_after_a_stop(void **state)
{
    struct cluster *k = *state;
    cluster_feature(k, FEATURE_ELR, 1);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "a", "min.insync.replicas", "2");
    assert_int_equal(set_isr(k, "a", ON(1)), KE_NONE);
    assert_list(k, "a", elr, ON(2));
    struct kp_alter_partition_request *in = cluster_proposal(k, "a", (broker_id[]){1}, 1);
    kp_tag_add_proposal_flags(&in->topics[0].partitions[0].unknown_tags,
                              (struct kp_proposal_flags){.disqualifies = true}, &k->arena);
    assert_int_equal(cluster_alter(k, in).error_code, KE_NONE);
    (void)cluster_beat(k, 1, false, true);
    assert_int_equal(a0(k)->leader, LEADER_NONE);
    assert_list(k, "a", elr, ON(1));
}

static void a_shutdown_waits_until_the_broker_has_seen_a_hand_over_to_it(void **state)
{
    struct cluster *k = *state;
    k->c.now = 1;
    (void)elect(k);
    struct kp_broker_heartbeat_request in;
    struct kp_broker_heartbeat_response out;
    kp_broker_heartbeat_request_init(&in);
    in.broker_id = 2;
    in.broker_epoch = image_broker(k->img, 2)->epoch;
    in.current_metadata_offset = image_offset(k->img);
    in.want_shut_down = true;
    cluster_hand_over(k);
    controller_broker_heartbeat(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(k->records.count, 0);
    (void)cluster_beat(k, 2, false, true);
    assert_int_equal(a0(k)->leader, 1);
}

TEST_GROUP("hand_over")
{
    const struct CMUnitTest tests[] = {
        moves_test(an_election_is_answered_when_the_leader_has_given_way),
        moves_test(an_overdue_election_is_not_forced_and_outlives_its_controller),
        moves_test(an_election_fails_when_its_successor_leaves_the_isr),
        moves_test(beside_a_kafka_node_the_controller_elects_at_once),
        moves_test(a_move_that_removes_the_leader_ends_with_its_hand_over),
        moves_test(such_a_move_also_ends_when_the_leader_dies),
        moves_test(a_move_that_keeps_only_a_demoted_replica_ends),
        moves_test(a_demotion_does_not_end_a_move_that_lacks_an_intact_replica),
        moves_test(a_cancellation_withdraws_the_successor),
        moves_test(a_disqualified_replica_does_not_lead_after_a_stop),
        moves_test(a_shutdown_waits_until_the_broker_has_seen_a_hand_over_to_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
