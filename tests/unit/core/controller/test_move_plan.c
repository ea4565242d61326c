// SPDX-License-Identifier: Apache-2.0
// The move plan on the controller: its steps, its throttle, drains, and internal topics that grow.
#include "core/controller/moves/intent.h"
#include "core/controller/moves/plan_throttle.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/alter_move_plan_response.h"
#include "core/protocol/gen/describe_move_plan_request.h"
#include "core/protocol/gen/describe_move_plan_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/moves.h"
#include "tests/unit/test_group.h"

#define LEADER_RATE "leader.replication.throttled.rate"
#define FOLLOWER_RATE "follower.replication.throttled.rate"
#define LEADER_REPLICAS "leader.replication.throttled.replicas"
#define FOLLOWER_REPLICAS "follower.replication.throttled.replicas"
#define assert_config(k, type, name, key, value)                                                             \
    assert_true(slice_equal_str(                                                                             \
        image_config_value((k)->img, CONFIG_RESOURCE_##type, slice_str(name), slice_str(key)), value))

typedef struct kp_alter_move_plan_request request;

// A plan that moves the topics, a letter each, from brokers 1 and 2.
static request plan_of(struct cluster *k, const char *topics, struct broker_list to)
{
    request in = {.goal = slice_str(topics),
                  .throttle = -1,
                  .moves = arena_alloc(&k->arena, strlen(topics) * sizeof *in.moves)};
    for (const char *name = topics; *name; name++) {
        struct kp_alter_move_plan_request_move *m = &in.moves[in.moves_count++];
        *m = (struct kp_alter_move_plan_request_move){
            .topic_id = topic_id(image_topic_named(k->img, slice_of(name, 1))), .size = 100};
        BROKER_LIST_STORE(m, from, broker_list_copy(&k->arena, ON(1, 2)));
        BROKER_LIST_STORE(m, to, broker_list_copy(&k->arena, to));
    }
    return in;
}

// Steps until nothing changes. The cursor is not kept, as if the controller changed before every step.
static void run(struct cluster *k)
{
    do {
        uint32_t cursor = (uint32_t)cluster_random(k);
        controller_step_plan(cluster_op(k), &cursor, &k->records);
        assert_true(k->records.count <= CONTROLLER_RECORDS_MAX);
        cluster_commit(k);
    } while (k->records.count > 0);
}

static enum kafka_error submit(struct cluster *k, request in)
{
    struct kp_alter_move_plan_response out;
    controller_alter_plan(cluster_op(k), &in, &out, &k->records);
    assert_true(out.error_code == KE_NONE || k->records.count == 0);
    cluster_commit(k);
    run(k);
    return (enum kafka_error)out.error_code;
}

static void steer(struct cluster *k, enum move_plan_action action, int64_t throttle)
{
    assert_int_equal(submit(k, (request){.action = (int8_t)action, .throttle = throttle}), KE_NONE);
}

static void catch_up(struct cluster *k, const char *topic)
{
    set_isr(k, topic, PARTITION_LIST(cluster_part(k, topic, 0), replicas));
    cluster_hand_over(k);
    run(k);
    cluster_hand_over(k);
}

static struct kp_describe_move_plan_response status(struct cluster *k)
{
    struct kp_describe_move_plan_response out;
    controller_describe_plan(cluster_op(k), &(struct kp_describe_move_plan_request){.pending_limit = 10},
                             &out, &k->records);
    return out;
}

static void unregister(struct cluster *k, broker_id id)
{
    struct kp_unregister_broker_response out;
    cluster_gone(k, id);
    controller_unregister_broker(cluster_op(k), &(struct kp_unregister_broker_request){.broker_id = id}, &out,
                                 &k->records);
    cluster_commit(k);
    run(k);
}

static int is_leftover(const struct image_config *config, void *data)
{
    bool is_intent = slice_equal_str(config->name, "intent.shed") ||
                     memmem(config->name.data, config->name.len, "chosen/", strlen("chosen/"));
    return !is_intent && !slice_equal_str(config->name, "plan") &&
           !slice_equal_str(config->name, "plan.goals") && config->name.len > 0;
}

static void a_plan_runs_within_its_concurrency_and_elects_the_new_leaders(void **state)
{
    struct cluster *k = *state;
    request in = plan_of(k, "abc", ON(3, 1));
    in.concurrency = 2;
    assert_int_equal(submit(k, in), KE_NONE);
    assert_int_equal(image_reassigning_count(k->img), 2);
    catch_up(k, "a");
    assert_int_equal(cluster_part(k, "a", 0)->leader, 3);
    assert_list(k, "c", adding, ON(3));
    assert_int_equal(status(k).bytes_done, 100);
    catch_up(k, "b");
    catch_up(k, "c");
    assert_int_equal(status(k).state, MOVE_PLAN_DONE);
    assert_int_equal(image_config_each(k->img, is_leftover, NULL), 0);
}

// It is fenced, and holds nothing.
static void register_kafka_broker(struct cluster *k)
{
    struct kp_broker_registration_request *in = cluster_registration(k, 6, 600, NULL);
    in->features[in->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, in), KE_NONE);
}

static void a_plan_with_a_throttle_changes_no_config(void **state)
{
    struct cluster *k = *state;
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "a", LEADER_REPLICAS, "0:1");
    request in = plan_of(k, "a", ON(1, 3));
    in.throttle = 1000;
    submit(k, in);
    assert_int_equal(throttle_rate_between(k->img, 1, 3), 1000);
    assert_config(k, BROKER, "1", LEADER_RATE, NULL);
    assert_config(k, TOPIC, "a", FOLLOWER_REPLICAS, NULL);
    catch_up(k, "a");
    assert_int_equal(throttle_rate_between(k->img, 1, 3), INT64_MAX);
    assert_config(k, TOPIC, "a", LEADER_REPLICAS, "0:1");
}

static void configs_for_a_kafka_broker_come_with_it_return_when_removed_and_end_after_it(void **state)
{
    struct cluster *k = *state;
    request in = plan_of(k, "a", ON(1, 3));
    in.throttle = 1000;
    submit(k, in);
    register_kafka_broker(k);
    run(k);
    assert_config(k, BROKER, "3", FOLLOWER_RATE, "1000");
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "a", FOLLOWER_REPLICAS, NULL);
    run(k);
    assert_config(k, TOPIC, "a", LEADER_REPLICAS, "0:1,0:2");
    assert_config(k, TOPIC, "a", FOLLOWER_REPLICAS, "0:3");
    unregister(k, 6);
    catch_up(k, "a");
    assert_config(k, TOPIC, "a", LEADER_REPLICAS, NULL);
    assert_config(k, TOPIC, "a", FOLLOWER_REPLICAS, NULL);
    assert_config(k, BROKER, "1", LEADER_RATE, NULL);
    assert_config(k, BROKER, "3", FOLLOWER_RATE, NULL);
}

static void the_status_lists_moves_outside_the_plan_with_their_throttle(void **state)
{
    struct cluster *k = *state;
    submit(k, plan_of(k, "a", ON(1, 3)));
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "4", FOLLOWER_RATE, "500");
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "b", FOLLOWER_REPLICAS, "0:4");
    reassign(k, "b", ON(1, 4), true);
    reassign(k, "c", ON(1, 4), true);
    reassign(k, "c", CANCEL, true);
    assert_int_equal(status(k).moves_count, 1);
    struct kp_describe_move_plan_response out;
    controller_describe_plan(cluster_op(k), &(struct kp_describe_move_plan_request){.with_others = true},
                             &out, &k->records);
    assert_int_equal(out.moves_count, 2);
    assert_int_equal(out.others_total, 1);
    assert_true(!out.moves[0].is_other && out.moves[1].is_other && slice_equal_str(out.moves[1].topic, "b"));
    assert_int_equal(out.moves[1].throttle, 500);
}

static void beside_a_kafka_broker_the_throttle_is_in_configs_and_earlier_settings_return(void **state)
{
    struct cluster *k = *state;
    register_kafka_broker(k);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "1", LEADER_RATE, "7");
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "a", LEADER_REPLICAS, "*");
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "a", FOLLOWER_REPLICAS, "10:5");
    submit(k, plan_of(k, "a", ON(1, 3)));
    steer(k, MOVE_PLAN_RESUME, 500);
    steer(k, MOVE_PLAN_RESUME, 1000);
    assert_config(k, BROKER, "1", LEADER_RATE, "1000");
    assert_config(k, BROKER, "3", FOLLOWER_RATE, "1000");
    assert_config(k, TOPIC, "a", FOLLOWER_REPLICAS, "10:5,0:3");
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "2", LEADER_RATE, "9");
    catch_up(k, "a");
    assert_config(k, BROKER, "1", LEADER_RATE, "7");
    assert_config(k, BROKER, "2", LEADER_RATE, "9");
    assert_config(k, BROKER, "3", FOLLOWER_RATE, NULL);
    assert_config(k, TOPIC, "a", LEADER_REPLICAS, "*");
    assert_config(k, TOPIC, "a", FOLLOWER_REPLICAS, "10:5");
}

static void a_plan_can_be_paused_resumed_and_cancelled(void **state)
{
    struct cluster *k = *state;
    request in = plan_of(k, "abc", ON(2, 3));
    in.concurrency = 1;
    in.throttle = 1000;
    submit(k, in);
    steer(k, MOVE_PLAN_PAUSE, -1);
    catch_up(k, "a");
    assert_int_equal(image_reassigning_count(k->img), 0);
    steer(k, MOVE_PLAN_RESUME, -1);
    assert_list(k, "b", replicas, ON(2, 3, 1));
    steer(k, MOVE_PLAN_CANCEL, -1);
    steer(k, MOVE_PLAN_RESUME, -1);
    assert_list(k, "b", replicas, ON(1, 2, 3));
    cluster_verify(k, "b");
    assert_list(k, "a", replicas, ON(2, 3));
    assert_list(k, "b", replicas, ON(1, 2));
    assert_int_equal(status(k).state, MOVE_PLAN_CANCELLED);
    assert_int_equal(image_config_each(k->img, is_leftover, NULL), 0);
}

static void a_second_plan_is_joined_added_or_refused(void **state)
{
    struct cluster *k = *state;
    submit(k, plan_of(k, "a", ON(1, 3)));
    assert_int_equal(submit(k, plan_of(k, "a", ON(1, 3))), KE_NONE);
    assert_int_equal(submit(k, plan_of(k, "ab", ON(1, 4))), KE_REASSIGNMENT_IN_PROGRESS);
    assert_int_equal(submit(k, plan_of(k, "b", ON(1, 4))), KE_NONE);
    assert_int_equal(status(k).moves_total, 2);
}

static void invalid_and_outdated_plans_are_refused(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(submit(k, plan_of(k, "aa", ON(1, 3))), KE_INVALID_REQUEST);
    assert_int_equal(submit(k, plan_of(k, "a", ON(3, 3))), KE_INVALID_REQUEST);
    assert_int_equal(submit(k, plan_of(k, "a", NOWHERE)), KE_INVALID_REQUEST);
    assert_int_equal(submit(k, plan_of(k, "a", ON(1, -1))), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(submit(k, (request){.action = 99}), KE_INVALID_REQUEST);
    reassign(k, "a", ON(2, 1), true);
    assert_int_equal(submit(k, plan_of(k, "a", ON(1, 3))), KE_INVALID_UPDATE_VERSION);
}

static void a_reassignment_by_hand_wins_over_the_plan(void **state)
{
    struct cluster *k = *state;
    request in = plan_of(k, "ab", ON(1, 3));
    in.concurrency = 1;
    submit(k, in);
    reassign(k, "a", CANCEL, true);
    reassign(k, "b", ON(1, 4), true);
    run(k);
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(1, 2));
    assert_list(k, "b", adding, ON(4));
    assert_int_equal(status(k).moves_skipped, 2);
}

static void moves_to_a_dead_broker_wait_until_it_is_unregistered(void **state)
{
    struct cluster *k = *state;
    submit(k, plan_of(k, "a", ON(1, 3)));
    cluster_gone(k, 3);
    submit(k, plan_of(k, "b", ON(1, 3)));
    assert_list(k, "b", replicas, ON(1, 2));
    assert_int_equal(status(k).moves_count, 2);
    assert_true(slice_equal_str(status(k).moves[1].blocked_by, "broker 3 is down"));
    unregister(k, 3);
    cluster_verify(k, "a");
    assert_list(k, "a", replicas, ON(1, 2));
    assert_false(controller_plan_active(k->img));
}

static enum kafka_error drain_broker_2(struct cluster *k, const char *topics)
{
    request in = plan_of(k, topics, ON(1, 3));
    BROKER_LIST_STORE(&in, brokers, ON(2));
    return submit(k, in);
}

static void a_drained_broker_gets_no_replicas_until_it_is_undrained(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(drain_broker_2(k, "ab"), KE_INVALID_UPDATE_VERSION); // c would stay behind
    assert_int_equal(drain_broker_2(k, "abc"), KE_NONE);
    catch_up(k, "a");
    assert_int_equal(reassign(k, "a", ON(1, 2), true), KE_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(cluster_create(k, "wide", 1, 5), KE_INVALID_REPLICATION_FACTOR);
    submit(k, (request){.action = MOVE_PLAN_UNDRAIN, .brokers = (broker_id[]){2}, .brokers_count = 1});
    cluster_verify(k, "b");
    assert_list(k, "b", replicas, ON(1, 2));
    assert_int_equal(cluster_create(k, "wide", 1, 5), KE_NONE);
}

static void unregistering_ends_the_drain_mark_but_not_the_moves(void **state)
{
    struct cluster *k = *state;
    drain_broker_2(k, "abc");
    unregister(k, 2);
    assert_int_equal(image_reassigning_count(k->img), 3);
    cluster_brokers(k, 2, 2);
    assert_int_equal(cluster_create(k, "wide", 1, 5), KE_NONE);
}

static void a_plan_of_many_chunks_runs_to_its_end(void **state)
{
    enum { PARTITIONS = 3000 };
    struct cluster *k = *state;
    assert_int_equal(cluster_create(k, "big", PARTITIONS, 2), KE_NONE);
    request in = {.goal = SLICE_LIT("shrink"),
                  .moves = arena_zalloc(&k->arena, PARTITIONS * sizeof *in.moves),
                  .moves_count = PARTITIONS};
    for (int32_t i = 0; i < PARTITIONS; i++) {
        in.moves[i].topic_id = topic_id(image_topic_named(k->img, SLICE_LIT("big")));
        in.moves[i].partition_index = i;
        BROKER_LIST_STORE(&in.moves[i], from, PARTITION_LIST(cluster_part(k, "big", i), replicas));
        BROKER_LIST_STORE(&in.moves[i], to, broker_list_of(in.moves[i].from + 1, 1));
    }
    assert_int_equal(submit(k, in), KE_NONE);
    for (struct image_walk w = {0}; image_walk_reassigning(k->img, &w); w = (struct image_walk){0}) {
        const struct image_partition *p = topic_partition(w.topic, w.index);
        cluster_report_intact(k, partition_replicas(p)[0], "big", w.index, p->partition_epoch);
        if (partition_successor(cluster_part(k, "big", w.index)) != LEADER_NONE)
            cluster_give_way(k, image_topic_named(k->img, SLICE_LIT("big")), w.index);
        if (image_reassigning_count(k->img) == 0)
            run(k);
    }
    assert_int_equal(status(k).moves_done, PARTITIONS);
    assert_int_equal(image_config_each(k->img, is_leftover, NULL), 0);
}

TEST_GROUP("move_plan")
{
    const struct CMUnitTest tests[] = {
        moves_test(a_plan_runs_within_its_concurrency_and_elects_the_new_leaders),
        moves_test(a_plan_with_a_throttle_changes_no_config),
        moves_test(configs_for_a_kafka_broker_come_with_it_return_when_removed_and_end_after_it),
        moves_test(the_status_lists_moves_outside_the_plan_with_their_throttle),
        moves_test(beside_a_kafka_broker_the_throttle_is_in_configs_and_earlier_settings_return),
        moves_test(a_plan_can_be_paused_resumed_and_cancelled),
        moves_test(a_second_plan_is_joined_added_or_refused),
        moves_test(invalid_and_outdated_plans_are_refused),
        moves_test(a_reassignment_by_hand_wins_over_the_plan),
        moves_test(moves_to_a_dead_broker_wait_until_it_is_unregistered),
        moves_test(a_drained_broker_gets_no_replicas_until_it_is_undrained),
        moves_test(unregistering_ends_the_drain_mark_but_not_the_moves),
        moves_test(a_plan_of_many_chunks_runs_to_its_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
