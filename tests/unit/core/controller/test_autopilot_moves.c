// SPDX-License-Identifier: Apache-2.0
// The autopilot beside operators and obstacles: absence, giving back, intent, risk, stalls and disks.
#include "core/config/tier_config.h"
#include "core/controller/autopilot/autopilot_notes.h"
#include "core/controller/moves/intent.h"
#include "core/controller/moves/move_stalls.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/describe_move_plan_request.h"
#include "core/protocol/gen/describe_move_plan_response.h"
#include "tests/unit/core/controller/flight.h"
#include "tests/unit/test_group.h"

#define TIMEOUT (15 * MINUTE)
#define HOUR (60 * MINUTE)
#define FOLLOWER_REPLICAS "follower.replication.throttled.replicas"

static int64_t replicas_on(const struct flight *f, broker_id id)
{
    return image_set_count(f->k.img, IMAGE_SET_REPLICA, id);
}

static struct broker_list replicas_of(const struct flight *f, partition_id index)
{
    return PARTITION_LIST(cluster_part(&f->k, "t", index), replicas);
}

static void assert_on(const struct flight *f, partition_id index, struct broker_list brokers)
{
    assert_int_equal(replicas_of(f, index).count, brokers.count);
    assert_int_equal(broker_list_missing(brokers, PARTITION_LIST(cluster_part(&f->k, "t", index), isr)), 0);
}

// Brokers from 1 on, and the topic "t" with all its partitions of 1 GB created on the named ones.
static void begin_on(struct flight *f, enum autopilot_mode mode, int brokers, int racks, int partitions,
                     struct broker_list replicas)
{
    assert_int_equal(flight_alter(f, AUTOPILOT_SET_MODE, mode), KE_NONE);
    for (broker_id id = 1; id <= brokers; id++)
        flight_add_broker(f, id, racks);
    struct kp_create_topics_request *in = cluster_topic(&f->k, "t", -1, -1);
    in->topics->assignments = arena_zalloc(&f->k.arena, (size_t)partitions * sizeof *in->topics->assignments);
    for (partition_id i = 0; i < partitions; i++) {
        in->topics->assignments[i].partition_index = i;
        BROKER_LIST_STORE(&in->topics->assignments[i], broker_ids, replicas);
        f->parts[i].size = GB;
    }
    in->topics->assignments_count = partitions;
    assert_int_equal(cluster_create_with(&f->k, in).error_code, KE_NONE);
}

// An operator's plan that moves the first partitions, one at a time.
static enum kafka_error start_plan(struct flight *f, const char *goal, int partitions, struct broker_list to,
                                   int64_t throttle)
{
    struct kp_alter_move_plan_request_move moves[PARTS];
    for (partition_id i = 0; i < partitions; i++) {
        moves[i] = (struct kp_alter_move_plan_request_move){
            .topic_id = topic_id(flight_topic(f)), .partition_index = i, .size = f->parts[i].size};
        BROKER_LIST_STORE(&moves[i], from, replicas_of(f, i));
        BROKER_LIST_STORE(&moves[i], to, to);
    }
    return flight_alter_plan(f, (struct kp_alter_move_plan_request){.goal = slice_str(goal),
                                                                    .throttle = throttle,
                                                                    .concurrency = 1,
                                                                    .moves = moves,
                                                                    .moves_count = partitions});
}

static void register_at(struct flight *f, broker_id id, int16_t release, struct uuid dir)
{
    struct kp_broker_registration_request *in =
        cluster_registration(&f->k, id, 900 + (uint64_t)f->seconds, NULL);
    in->features[in->features_count - 1].max_supported_version = release;
    in->log_dirs[0] = dir;
    assert_int_equal(cluster_register(&f->k, in), KE_NONE);
    flight_revive(f, id);
}

static void set_capacities(struct flight *f, int64_t capacity, int64_t foreign)
{
    for (broker_id id = 1; id < NODES; id++)
        f->brokers[id] = (struct flight_broker){.capacity = capacity, .foreign = foreign};
}

static void keep_words(struct flight *f, enum private_kind kind, int count)
{
    const struct image_config *found = private_state_section(f->k.img, kind);
    (void)cluster_op(&f->k);
    for (const struct image_config_entry *e = found->entries; e < found->entries + found->entries_count;
         e++) {
        struct slice rest = e->value;
        for (int i = 0; i < count; i++)
            (void)private_state_take_word(&rest);
        private_state_set(&f->k.records, kind, e->key, slice_of(e->value.data, e->value.len - rest.len));
    }
    cluster_commit(&f->k);
}

// It stays fenced, and holds nothing.
static void register_kafka_broker(struct flight *f)
{
    struct kp_broker_registration_request *in = cluster_registration(&f->k, NODES - 1, 800, NULL);
    in->features[in->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(&f->k, in), KE_NONE);
}

// That release reads only the beginning of the status and of each move.
static void finish_plan_as_release_0_3(struct flight *f)
{
    struct slice key = SLICE_LIT(FOLLOWER_REPLICAS);
    register_kafka_broker(f);
    fly(f, 1);
    assert_true(image_config_value(f->k.img, CONFIG_RESOURCE_TOPIC, SLICE_LIT("t"), key).len > 0);
    keep_words(f, PRIVATE_PLAN, 10);
    keep_words(f, PRIVATE_PLAN_RUNNING, 5);
    fly(f, 5 * MINUTE);
    assert_false(controller_plan_active(f->k.img));
    assert_int_equal(image_config_value(f->k.img, CONFIG_RESOURCE_TOPIC, SLICE_LIT("t"), key).len, 0);
    for (broker_id id = 1; id < NODES; id++)
        assert_int_equal(throttle_rate_between(f->k.img, id, id), INT64_MAX);
}

// ---- absence ----

static void absence_adds_up_under_changing_controllers(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 4, 3);
    cluster_gone(&f->k, 4);
    for (int minute = 0; minute < 20; minute++) {
        assert_true(minute > 15 || f->rounds == 0);
        fly(f, MINUTE);
        flight_fail_over(f);
    }
    assert_int_equal(replicas_on(f, 4), 0);
}

static void a_return_ends_the_absence_for_the_next_controller_too(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 4, 3);
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT - MINUTE);
    flight_revive(f, 4);
    cluster_gone(&f->k, 4);
    flight_fail_over(f);
    fly(f, TIMEOUT - MINUTE);
    assert_int_equal(f->rounds, 0);
}

static void a_return_gives_its_companion_time_under_the_next_controller_too(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 6, 0, 12, 3);
    cluster_gone(&f->k, 3);
    cluster_gone(&f->k, 6);
    fly(f, TIMEOUT - MINUTE);
    flight_revive(f, 3);
    flight_fail_over(f);
    fly(f, TIMEOUT - MINUTE);
    assert_int_equal(f->rounds, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 6), 0);
}

static void no_absence_is_stored_beside_a_kafka_node(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 4, 3);
    cluster_gone(&f->k, 4);
    fly(f, MINUTE);
    assert_int_equal(private_state_section(f->k.img, PRIVATE_ABSENT)->entries_count, 1);
    register_at(f, 5, RELEASE_STOCK, uuid_number(5005));
    fly(f, MINUTE);
    assert_int_equal(private_state_section(f->k.img, PRIVATE_ABSENT)->entries_count, 0);
}

static void time_under_a_hold_does_not_count(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 6, 3, 12, 3);
    cluster_gone(&f->k, 3);
    fly(f, 10 * MINUTE);
    cluster_gone(&f->k, 6);
    fly(f, HOUR);
    flight_fail_over(f);
    fly(f, MINUTE);
    flight_revive(f, 6);
    fly(f, 4 * MINUTE);
    assert_int_equal(f->rounds, 0);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 0);
}

static void brokers_that_left_together_get_time_to_return_together(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 7, 0, 14, 3);
    cluster_gone(&f->k, 6);
    cluster_gone(&f->k, 7);
    fly(f, TIMEOUT - MINUTE);
    flight_revive(f, 6);
    fly(f, TIMEOUT - MINUTE);
    assert_int_equal(f->rounds, 0);
    cluster_gone(&f->k, 6); // a later absence is no reason to wait again
    fly(f, 30);
    flight_revive(f, 6);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 7), 0);
}

// ---- giving back ----

static void a_broker_gets_back_what_was_taken_in_the_old_order(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 6, ON(3, 1, 2));
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 0);
    flight_revive(f, 3);
    flight_fail_over(f);
    fly(f, 10 * MINUTE);
    assert_true(flight_says(f, "cannot give replicas back for t-") && flight_says(f, "rests for another"));
    fly(f, HOUR);
    for (partition_id i = 0; i < 6; i++)
        assert_true(broker_list_equal(replicas_of(f, i), ON(3, 1, 2)));
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_LEADER, 3), 6);
}

static void an_operators_later_move_is_not_given_back(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 2, ON(1, 2, 3));
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    flight_reassign(f, 0, ON(1, 2, 4));
    flight_revive(f, 3);
    fly(f, 2 * HOUR);
    assert_on(f, 0, ON(1, 2, 4));
    assert_on(f, 1, ON(1, 2, 3));
}

static void a_relieved_disk_is_refilled_only_when_it_has_room(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 40, 2);
    set_capacities(f, 100 * GB, 0);
    f->brokers[4].foreign = 62 * GB;
    fly(f, 2 * HOUR);
    assert_int_equal(replicas_on(f, 4), 8);
    assert_true(flight_says(f, "until its former broker's disk has room"));
    f->brokers[4].foreign = 0;
    fly(f, 10 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 20);
}

static void the_notes_of_a_deleted_topic_go(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 1, ON(1, 2, 3));
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 2 * MINUTE);
    struct private_section notes = partition_section(PRIVATE_PILOT, topic_id(flight_topic(f)), 0);
    struct private_section choices = partition_section(PRIVATE_CHOSEN, topic_id(flight_topic(f)), 0);
    for (int left = 1; left >= 0; left--) {
        assert_int_equal(private_section_entries(f->k.img, notes)->entries_count, left);
        assert_int_equal(private_section_entries(f->k.img, choices)->entries_count, left);
        struct kp_delete_topics_request_delete_topic_state topic = {.name = SLICE_LIT("t")};
        struct kp_delete_topics_response out;
        controller_delete_topics(cluster_op(&f->k),
                                 &(struct kp_delete_topics_request){.topics = &topic, .topics_count = 1}, 6,
                                 &out, &f->k.records);
        cluster_commit(&f->k);
        fly(f, 10);
    }
}

static void a_replacement_that_a_kafka_controller_finishes_is_given_back(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 1, ON(1, 2, 3));
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 15);
    assert_true(partition_reassigning(cluster_part(&f->k, "t", 0)));
    flight_join_isr(f, 0, 4);
    struct plan plan = plan_read(f->k.img); // that release ends the plan and writes no note
    plan.state = MOVE_PLAN_DONE;
    (void)cluster_op(&f->k);
    private_state_clear(&f->k.records, f->k.img, PRIVATE_PLAN_RUNNING);
    plan_write(f->k.img, &plan, &f->k.records);
    cluster_commit(&f->k);
    fly(f, MINUTE);
    assert_on(f, 0, ON(1, 2, 4));
    flight_revive(f, 3);
    fly(f, 2 * HOUR);
    assert_on(f, 0, ON(1, 2, 3));
}

// ---- intent ----

static void an_emptied_broker_gets_nothing_until_it_is_released(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_BALANCE, 4, 0, 4, ON(1, 2, 4));
    for (partition_id i = 0; i < 4; i++)
        flight_reassign(f, i, ON(1, 2, 3));
    fly(f, 5 * MINUTE);
    cluster_gone(&f->k, 2);
    fly(f, 2 * HOUR);
    assert_int_equal(replicas_on(f, 4), 0);
    assert_int_equal(flight_waits(f, "too_few_brokers", true), 1);
    assert_true(flight_says(f, "broker 4 could take it, but was emptied by an operator"));
    flight_release(f, 4);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 4);
}

static void a_broker_that_an_operator_takes_from_gets_only_what_has_no_other_place(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_BALANCE, 5, 0, 8, ON(1, 2, 4));
    for (partition_id i = 0; i < 7; i++)
        flight_reassign(f, i, ON(1, 2, 3));
    assert_int_equal(flight_alter(f, AUTOPILOT_UNPIN, 0), KE_NONE);
    cluster_gone(&f->k, 2);
    fly(f, 2 * HOUR);
    assert_int_equal(replicas_on(f, 4), 1);
    assert_true(flight_says(f, "broker 4 is not filled: it had replicas taken by an operator"));
    cluster_gone(&f->k, 1);
    fly(f, HOUR);
    assert_int_equal(replicas_on(f, 4), 8);
}

static void a_chosen_placement_is_only_advised_against(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_BALANCE, 4, 2, 4, ON(1, 3));
    fly(f, 2 * HOUR);
    assert_int_equal(f->rounds, 0);
    assert_true(flight_says(f, "cannot spread over racks for t-0 and 3 more: an operator has chosen"));
    assert_int_equal(flight_waits(f, NULL, true), 0);
    assert_int_equal(flight_alter(f, AUTOPILOT_UNPIN, 0), KE_NONE);
    assert_int_equal(start_plan(f, "move t-0 to 3,1", 1, ON(3, 1), 0), KE_NONE);
    fly(f, 2 * HOUR);
    assert_true(broker_list_equal(replicas_of(f, 0), ON(3, 1)));
    assert_int_equal(replicas_on(f, 2) + replicas_on(f, 4), 3);
}

static void a_computed_plan_chooses_nothing(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_BALANCE, 3, 0, 6, ON(1));
    assert_int_equal(start_plan(f, MOVE_GOAL_REBALANCE, 6, ON(2), 0), KE_NONE);
    fly(f, 2 * HOUR);
    assert_int_equal(replicas_on(f, 1), 2);
}

static void heal_under_a_lower_throttle(struct flight *f, bool beside_older_broker)
{
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 1, ON(1, 2, 4));
    flight_limit(f, "3", 1000000);
    cluster_set_config(&f->k, CONFIG_RESOURCE_TOPIC, "t", FOLLOWER_REPLICAS, "0:2");
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + 15 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 1);
    assert_true(flight_says(f, "holds its copies to 1.0 MB/s"));
    if (beside_older_broker)
        register_kafka_broker(f);
    fly(f, 1);
    assert_int_equal(throttle_rate_is_autopilots(f->k.img, 1, "leader.replication.throttled.rate"),
                     beside_older_broker);
    fly(f, 5 * MINUTE);
    assert_on(f, 0, ON(1, 2, 3));
    assert_int_equal(throttle_rate_between(f->k.img, 1, 3), 1000000);
    assert_true(slice_equal_str(
        image_config_value(f->k.img, CONFIG_RESOURCE_TOPIC, SLICE_LIT("t"), SLICE_LIT(FOLLOWER_REPLICAS)),
        "0:2"));
}

static void a_lower_throttle_of_an_operator_wins_and_stays(void **state)
{
    heal_under_a_lower_throttle(*state, false);
}

static void a_lower_throttle_wins_and_stays_beside_a_kafka_broker(void **state)
{
    heal_under_a_lower_throttle(*state, true);
}

static void any_move_is_stalled_only_while_no_copy_to_its_broker_gains(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_ADVISE, 3, 0, 2, ON(1, 2));
    flight_limit(f, "3", 1000000);
    flight_reassign(f, 0, ON(1, 3));
    flight_reassign(f, 1, ON(1, 3));
    struct uuid t = topic_id(flight_topic(f));
    fly(f, 2 * MINUTE);
    assert_false(move_is_stalled(cluster_op(&f->k), t, 1)); // it waits for its turn
    f->brokers[3].stalls = true;
    fly(f, 20);
    assert_false(move_is_stalled(cluster_op(&f->k), t, 0));
    fly(f, 40);
    assert_true(move_is_stalled(cluster_op(&f->k), t, 0));
    f->parts[1].size /= 2; // retention
    fly(f, 20);
    assert_true(move_is_stalled(cluster_op(&f->k), t, 0));
    f->brokers[3].stalls = false;
    fly(f, 10);
    assert_false(move_is_stalled(cluster_op(&f->k), t, 0));
}

static void a_cancelled_plan_leaves_the_marks_of_brokers_as_they_were(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 3, ON(1, 2, 4));
    for (partition_id i = 0; i < 3; i++)
        flight_reassign(f, i, ON(1, 2, 3));
    fly(f, 5 * MINUTE);
    assert_int_equal(start_plan(f, "mine", 3, ON(1, 2, 4), 1000), KE_NONE);
    fly(f, 5);
    assert_true(intent_shedding(f->k.img, 3).emptied && !intent_shedding(f->k.img, 4).emptied);
    assert_int_equal(flight_steer(f, MOVE_PLAN_CANCEL), KE_NONE);
    assert_int_equal(intent_shedding(f->k.img, 3).offset, -1);
    assert_true(intent_shedding(f->k.img, 4).emptied);
    assert_int_equal(private_state_section(f->k.img, PRIVATE_INTENT_UNDO)->entries_count, 0);
}

static void a_broker_that_a_cancelled_plan_leaves_replicas_on_is_not_emptied(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 3, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 3, ON(1, 2, 4), 20000000), KE_NONE);
    fly(f, 70);
    assert_int_equal(plan_read(f->k.img).moves_done, 1);
    assert_int_equal(flight_steer(f, MOVE_PLAN_CANCEL), KE_NONE);
    assert_true(intent_shedding(f->k.img, 3).offset >= 0 && !intent_shedding(f->k.img, 3).emptied);
}

static void a_cancelled_plan_leaves_choices_and_homes_as_they_were(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 2, ON(1, 2, 3));
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    flight_add_broker(f, 5, 0);
    assert_int_equal(start_plan(f, "mine", 2, ON(5, 2, 4), 1000), KE_NONE);
    fly(f, 30);
    assert_int_equal(flight_steer(f, MOVE_PLAN_CANCEL), KE_NONE);
    assert_int_equal(flight_alter(f, AUTOPILOT_RESUME, 0), KE_NONE);
    struct private_section choices = partition_section(PRIVATE_CHOSEN, topic_id(flight_topic(f)), 0);
    assert_true(slice_equal_str(intent_choices(private_section_entries(f->k.img, choices)), "cc"));
    flight_revive(f, 3);
    fly(f, 2 * HOUR);
    assert_int_equal(replicas_on(f, 3), 2);
}

// ---- beside plans ----

static void healing_runs_beside_a_paused_plan_which_then_reaches_its_goal(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 6, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 4, ON(1, 4, 3), 0), KE_NONE);
    assert_int_equal(flight_steer(f, MOVE_PLAN_PAUSE), KE_NONE);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 30);
    assert_int_equal(throttle_rate_between(f->k.img, 1, 5), f->settings.throttle);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 0);
    assert_int_equal(replicas_on(f, 2), 6);
    assert_true(slice_is_null(autopilot_running_goal(f->k.img)));
    assert_int_equal(flight_steer(f, MOVE_PLAN_RESUME), KE_NONE);
    fly(f, 5 * MINUTE);
    for (partition_id i = 0; i < 4; i++)
        assert_on(f, i, ON(1, 4, 5));
    assert_int_equal(plan_read(f->k.img).state, MOVE_PLAN_DONE);
    assert_int_equal(throttle_rate_between(f->k.img, 1, 5), INT64_MAX);
}

static void a_pending_move_whose_lost_replica_was_replaced_needs_no_other_broker(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 2, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 2, ON(1, 4, 3), 0), KE_NONE);
    assert_int_equal(flight_steer(f, MOVE_PLAN_PAUSE), KE_NONE);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    assert_int_equal(flight_waits(f, NULL, true), 0);
    flight_add_broker(f, 6, 0);
    fly(f, MINUTE);
    assert_int_equal(flight_steer(f, MOVE_PLAN_RESUME), KE_NONE);
    fly(f, 5 * MINUTE);
    for (partition_id i = 0; i < 2; i++)
        assert_on(f, i, ON(1, 4, 5));
}

// A move that is to empty broker 2 waits, because its new broker was the only one to heal with.
static void heal_onto_the_target_of_a_pending_move(struct flight *f)
{
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 1, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 1, ON(1, 4, 3), 0), KE_NONE);
    assert_int_equal(flight_steer(f, MOVE_PLAN_PAUSE), KE_NONE);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    assert_on(f, 0, ON(1, 2, 4));
    assert_int_equal(flight_steer(f, MOVE_PLAN_RESUME), KE_NONE);
    fly(f, 2 * MINUTE);
    assert_int_equal(plan_read(f->k.img).state, MOVE_PLAN_RUNNING);
    assert_int_equal(flight_waits(f, "operator", true), 1);
}

static void a_pending_move_whose_target_has_healed_goes_on_when_the_lost_broker_returns(void **state)
{
    struct flight *f = *state;
    heal_onto_the_target_of_a_pending_move(f);
    flight_revive(f, 3);
    fly(f, HOUR);
    assert_on(f, 0, ON(1, 4, 3));
    assert_int_equal(plan_read(f->k.img).bytes_done, plan_read(f->k.img).bytes_total);
}

static void a_pending_move_whose_target_has_healed_gets_another_broker(void **state)
{
    struct flight *f = *state;
    heal_onto_the_target_of_a_pending_move(f);
    flight_add_broker(f, 5, 0);
    fly(f, 5 * MINUTE);
    assert_on(f, 0, ON(1, 4, 5));
    assert_int_equal(plan_read(f->k.img).state, MOVE_PLAN_DONE);
    assert_int_equal(plan_read(f->k.img).bytes_done, plan_read(f->k.img).bytes_total);
}

static void a_pending_move_ends_when_healing_has_emptied_its_broker(void **state)
{
    struct flight *f = *state;
    heal_onto_the_target_of_a_pending_move(f);
    cluster_gone(&f->k, 2);
    fly(f, 3 * TIMEOUT);
    flight_add_broker(f, 5, 0);
    assert_int_equal(flight_alter(f, AUTOPILOT_CONFIRM, 0), KE_NONE);
    fly(f, 2 * TIMEOUT + 5 * MINUTE);
    assert_on(f, 0, ON(1, 4, 5));
    assert_int_equal(plan_read(f->k.img).state, MOVE_PLAN_DONE);
}

static void running_and_pending_moves_to_a_lost_broker_get_a_new_target(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 3, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 3, ON(1, 2, 5), 20000000), KE_NONE);
    fly(f, 5);
    cluster_gone(&f->k, 5);
    fly(f, TIMEOUT + 5 * MINUTE);
    for (partition_id i = 0; i < 3; i++)
        assert_on(f, i, ON(1, 2, 4));
    assert_int_equal(plan_read(f->k.img).moves_done, 3);
    assert_int_equal(plan_read(f->k.img).bytes_done, plan_read(f->k.img).bytes_total);
}

static void an_operators_plan_leaves_healing_of_other_partitions_running(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 2, ON(1, 2, 3));
    flight_reassign(f, 0, ON(1, 2, 4));
    f->parts[1].size = 20 * GB;
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 2 * MINUTE);
    assert_int_equal(start_plan(f, "mine", 1, ON(4, 2, 1), -1), KE_NONE);
    fly(f, 6 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 0);
    assert_int_equal(f->rounds, 1);
    assert_int_equal(plan_read(f->k.img).moves_done, 2);
}

static void a_rollback_during_healing_in_an_unthrottled_plan_leaves_no_throttle(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 2, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 1, ON(1, 4, 3), 0), KE_NONE);
    assert_int_equal(flight_steer(f, MOVE_PLAN_PAUSE), KE_NONE);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 15);
    assert_int_equal(plan_read(f->k.img).throttle, 0);
    assert_int_equal(flight_steer(f, MOVE_PLAN_RESUME), KE_NONE);
    finish_plan_as_release_0_3(f);
}

static void a_lost_replica_is_replaced_inside_a_move_that_cannot_advance(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 1, ON(1, 2, 3));
    assert_int_equal(start_plan(f, MOVE_GOAL_REBALANCE, 1, ON(1, 4, 3), 0), KE_NONE);
    f->brokers[4].stalls = true;
    f->brokers[4].foreign = f->brokers[4].capacity;
    fly(f, 5);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 5 * MINUTE);
    assert_true(partition_in_isr(cluster_part(&f->k, "t", 0), 5));
    assert_int_equal(flight_waits(f, "operator", true), 1);
    assert_true(flight_says(f, "whose target disk is full"));
    f->brokers[4].stalls = false;
    f->brokers[4].foreign = 0;
    fly(f, 5 * MINUTE);
    assert_on(f, 0, ON(1, 4, 5));
    assert_int_equal(flight_waits(f, NULL, true), 0);
}

static void a_named_move_that_ends_elsewhere_says_so_and_is_made_up_for(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 5, 0, 2, ON(1, 2, 3));
    assert_int_equal(start_plan(f, "mine", 2, ON(1, 2, 4), 20000000), KE_NONE);
    fly(f, 5);
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + 5 * MINUTE);
    struct kp_describe_move_plan_response plan;
    controller_describe_plan(cluster_op(&f->k), &(struct kp_describe_move_plan_request){0}, &plan,
                             &f->k.records);
    assert_int_equal(plan.state, MOVE_PLAN_DONE);
    assert_int_equal(plan.diversions_count, 2);
    assert_true(slice_equal_str(plan.diversions->partition, "t-0"));
    assert_true(broker_list_equal(BROKER_LIST(plan.diversions, to), ON(1, 2, 5)));
    flight_revive(f, 4);
    fly(f, 2 * HOUR);
    for (partition_id i = 0; i < 2; i++)
        assert_on(f, i, ON(1, 2, 4));
    assert_int_equal(private_state_section(f->k.img, PRIVATE_PLAN_DIVERTED)->entries_count, 0);
}

// ---- risk and stalls ----

static void a_last_copy_overtakes_the_round(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 7, 0, 60, ON(1, 2, 3));
    flight_reassign(f, 59, ON(1, 3, 4));
    fly(f, MINUTE);
    f->settings.throttle = 10000000;
    f->parts[59].size = GB / 10;
    cluster_gone(&f->k, 4);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 30);
    assert_true(cluster_part(&f->k, "t", 59)->isr_count > 1);
    assert_true(replicas_on(f, 3) >= 59);
}

static void a_long_copy_goes_on_under_the_next_controller(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 1, ON(1, 2, 4));
    f->parts[0].size = 60 * GB; // 20 minutes
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + 2 * MINUTE - 1);
    flight_fail_over(f); // it decides before the first report
    fly(f, 20 * MINUTE);
    assert_on(f, 0, ON(1, 2, 3));
    assert_int_equal(f->rounds, 1);
}

static void stalled_copies_give_up_their_slots_back_off_and_block(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 12, ON(1, 2, 4));
    cluster_set_config(&f->k, CONFIG_RESOURCE_TOPIC, "t", TIER_ENABLE_KEY, "true");
    for (partition_id i = 0; i < 10; i++)
        f->parts[i].stalls = true;
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + 4 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 10);
    struct kp_describe_move_plan_response plan;
    controller_describe_plan(cluster_op(&f->k), &(struct kp_describe_move_plan_request){0}, &plan,
                             &f->k.records);
    assert_true(slice_equal_str(plan.moves[0].blocked_by, move_trouble_text(TROUBLE_TIER)));
    fly(f, 5 * MINUTE);
    assert_int_equal(flight_waits(f, "shunned", false), 1);
    assert_int_equal(flight_waits(f, NULL, true), 0);
    flight_fail_over(f);
    fly(f, 10 * MINUTE);
    for (int minute = 0; minute < 60; minute++) {
        fly(f, MINUTE);
        assert_true(flight_waits(f, "stalled", true) > 0 && flight_says(f, "check the object store"));
    }
    for (partition_id i = 0; i < 10; i++)
        f->parts[i].stalls = false;
    fly(f, 30 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 0);
    assert_int_equal(flight_waits(f, NULL, true), 0);
}

// ---- disks ----

static void lost_replicas_fill_disks_up_to_the_urgent_mark(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 4, 0, 20, ON(1, 2, 4));
    f->brokers[3] = (struct flight_broker){.capacity = 100 * GB, .foreign = 77 * GB};
    cluster_gone(&f->k, 4);
    fly(f, HOUR);
    assert_int_equal(replicas_on(f, 3), 13);
    assert_true(flight_says(f, "t-13 and 6 more: no disk has room below 90 %"));
}

static void brokers_on_one_file_system_share_its_room(void **state)
{
    struct flight *f = *state;
    f->shares_disk = true;
    begin_on(f, AUTOPILOT_HEAL, 6, 0, 10, ON(1, 2, 3));
    f->brokers[1] = (struct flight_broker){.capacity = 100 * GB, .foreign = 55 * GB};
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT + 20);
    assert_int_equal(plan_read(f->k.img).moves_total, 5);
}

static void a_new_broker_is_filled_on_a_shared_disk_above_the_low_mark(void **state)
{
    struct flight *f = *state;
    f->shares_disk = true;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 12, 3);
    flight_add_broker(f, 4, 0);
    f->brokers[1].foreign = 740 * GB;
    fly(f, 20 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 9);
}

static void replicas_of_a_failed_disk_are_renewed_on_another_of_their_broker(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 12, 3);
    cluster_gone(&f->k, 3);
    register_at(f, 3, RELEASE_CURRENT, uuid_number(7000));
    fly(f, TIMEOUT - MINUTE);
    flight_fail_over(f);
    fly(f, 3 * MINUTE);
    assert_in_range(image_set_count(f->k.img, IMAGE_SET_ISR, 3), 1, 7); // at the throttle
    fly(f, 3 * MINUTE);
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_ISR, 3), 12);
    assert_int_equal(plan_read(f->k.img).state, MOVE_PLAN_DONE);
}

static void a_rollback_during_a_renewal_leaves_no_throttle(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 4, 3);
    cluster_gone(&f->k, 3);
    register_at(f, 3, RELEASE_CURRENT, uuid_number(7000));
    fly(f, TIMEOUT + 30);
    finish_plan_as_release_0_3(f);
}

static void no_renewal_starts_after_a_node_was_rolled_back(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 12, 3);
    cluster_gone(&f->k, 3);
    register_at(f, 3, RELEASE_CURRENT, uuid_number(7000));
    fly(f, TIMEOUT + 25);
    cluster_gone(&f->k, 3);
    register_at(f, 3, RELEASE_STOCK, uuid_number(7000));
    fly(f, 10 * MINUTE);
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_ISR, 3), MOVE_PLAN_CONCURRENCY);
}

static void a_disk_that_other_files_fill_keeps_its_replicas_until_it_is_brimful(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 20, 2);
    f->brokers[4].foreign = 840 * GB;
    fly(f, HOUR);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "no_gain", false), 1);
    f->brokers[4].foreign = 975 * GB;
    fly(f, 10 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 0);
}

static void a_replica_that_an_operator_has_moved_leaves_only_an_urgent_disk(void **state)
{
    struct flight *f = *state;
    begin_on(f, AUTOPILOT_HEAL, 3, 0, 11, ON(1));
    set_capacities(f, 100 * GB, 0);
    for (partition_id i = 0; i < 10; i++)
        flight_reassign(f, i, ON(2));
    f->brokers[2].foreign = 73 * GB;
    fly(f, 2 * HOUR);
    assert_int_equal(flight_waits(f, "chosen", true), 1);
    f->brokers[2].foreign = 83 * GB;
    fly(f, 10 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 10);
}

static void a_cordoned_directory_with_room_is_named_as_the_obstacle(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 4, 3);
    f->brokers[2] = (struct flight_broker){.capacity = 10 * GB, .foreign = 9 * GB / 2};
    fly(f, 10 * MINUTE);
    assert_true(flight_says(f, "Add a broker"));
    struct kp_report_load_request in = flight_report(f, 2);
    in.dirs[in.dirs_count++] = (dir_load){
        .id = uuid_number(7000), .disk = 1, .capacity = 10 * GB, .free = 10 * GB, .cordoned = true};
    assert_int_equal(flight_send(f, in).error_code, KE_NONE);
    flight_decide(f);
    assert_true(flight_says(f, "is cordoned; 'kraft-admin log-dirs undrain 2 PATH'"));
    assert_false(flight_says(f, "Add a broker"));
}

TEST_GROUP("autopilot_moves")
{
    const struct CMUnitTest tests[] = {
        flight_test(absence_adds_up_under_changing_controllers),
        flight_test(a_return_ends_the_absence_for_the_next_controller_too),
        flight_test(a_return_gives_its_companion_time_under_the_next_controller_too),
        flight_test(no_absence_is_stored_beside_a_kafka_node),
        flight_test(time_under_a_hold_does_not_count),
        flight_test(brokers_that_left_together_get_time_to_return_together),
        flight_test(a_broker_gets_back_what_was_taken_in_the_old_order),
        flight_test(an_operators_later_move_is_not_given_back),
        flight_test(a_relieved_disk_is_refilled_only_when_it_has_room),
        flight_test(the_notes_of_a_deleted_topic_go),
        flight_test(an_emptied_broker_gets_nothing_until_it_is_released),
        flight_test(a_broker_that_an_operator_takes_from_gets_only_what_has_no_other_place),
        flight_test(a_chosen_placement_is_only_advised_against),
        flight_test(a_computed_plan_chooses_nothing),
        flight_test(a_lower_throttle_of_an_operator_wins_and_stays),
        flight_test(a_lower_throttle_wins_and_stays_beside_a_kafka_broker),
        flight_test(any_move_is_stalled_only_while_no_copy_to_its_broker_gains),
        flight_test(healing_runs_beside_a_paused_plan_which_then_reaches_its_goal),
        flight_test(a_pending_move_whose_lost_replica_was_replaced_needs_no_other_broker),
        flight_test(a_pending_move_whose_target_has_healed_goes_on_when_the_lost_broker_returns),
        flight_test(a_pending_move_whose_target_has_healed_gets_another_broker),
        flight_test(a_pending_move_ends_when_healing_has_emptied_its_broker),
        flight_test(running_and_pending_moves_to_a_lost_broker_get_a_new_target),
        flight_test(an_operators_plan_leaves_healing_of_other_partitions_running),
        flight_test(a_rollback_during_healing_in_an_unthrottled_plan_leaves_no_throttle),
        flight_test(a_last_copy_overtakes_the_round),
        flight_test(a_long_copy_goes_on_under_the_next_controller),
        flight_test(stalled_copies_give_up_their_slots_back_off_and_block),
        flight_test(lost_replicas_fill_disks_up_to_the_urgent_mark),
        flight_test(brokers_on_one_file_system_share_its_room),
        flight_test(a_new_broker_is_filled_on_a_shared_disk_above_the_low_mark),
        flight_test(replicas_of_a_failed_disk_are_renewed_on_another_of_their_broker),
        flight_test(a_rollback_during_a_renewal_leaves_no_throttle),
        flight_test(no_renewal_starts_after_a_node_was_rolled_back),
        flight_test(a_disk_that_other_files_fill_keeps_its_replicas_until_it_is_brimful),
        flight_test(a_replica_that_an_operator_has_moved_leaves_only_an_urgent_disk),
        flight_test(a_lost_replica_is_replaced_inside_a_move_that_cannot_advance),
        flight_test(a_replacement_that_a_kafka_controller_finishes_is_given_back),
        flight_test(a_cancelled_plan_leaves_the_marks_of_brokers_as_they_were),
        flight_test(a_broker_that_a_cancelled_plan_leaves_replicas_on_is_not_emptied),
        flight_test(a_cancelled_plan_leaves_choices_and_homes_as_they_were),
        flight_test(a_named_move_that_ends_elsewhere_says_so_and_is_made_up_for),
        flight_test(a_cordoned_directory_with_room_is_named_as_the_obstacle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
