// SPDX-License-Identifier: Apache-2.0
// The autopilot's decisions at their default times, with the real plan runner.
#include "core/config/cleanup_pause.h"
#include "core/controller/deleted_topics.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/flight.h"
#include "tests/unit/test_group.h"

#define TIMEOUT (15 * MINUTE)

static int64_t replicas_on(const struct flight *f, broker_id id)
{
    return image_set_count(f->k.img, IMAGE_SET_REPLICA, id);
}

static int64_t copied(const struct flight *f)
{
    int64_t bytes = 0;
    for (int id = 0; id < NODES; id++)
        bytes += f->brokers[id].copied;
    return bytes;
}

static void assert_within_one(const struct flight *f, enum image_set set, broker_id brokers)
{
    for (broker_id a = 1; a <= brokers; a++)
        for (broker_id b = 1; b <= brokers; b++)
            assert_true(image_set_count(f->k.img, set, a) <= image_set_count(f->k.img, set, b) + 1);
}

static void assert_whole(const struct flight *f, int factor)
{
    for (partition_id i = 0; i < topic_partition_count(flight_topic(f)); i++) {
        assert_int_equal(topic_partition(flight_topic(f), i)->replicas_count, factor);
        assert_int_equal(topic_partition(flight_topic(f), i)->isr_count, factor);
    }
    assert_false(controller_plan_active(f->k.img));
}

// Five brokers, of which the last has died and its replicas are being copied.
static void begin_healing(struct flight *f)
{
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 60, 3);
    cluster_gone(&f->k, 5);
    fly(f, TIMEOUT + 12);
    assert_true(image_reassigning_count(f->k.img) > 0);
}

static void register_kafka_broker(struct flight *f, broker_id id)
{
    struct kp_broker_registration_request *old = cluster_registration(&f->k, id, 100 + (uint64_t)id, NULL);
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(&f->k, old), KE_NONE);
}

// ---- lost replicas ----

static void a_dead_broker_is_replaced_after_the_timeout_at_the_throttle(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 60, 3);
    fly(f, MINUTE);
    cluster_gone(&f->k, 5);
    fly(f, TIMEOUT - 1);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "countdown", false), 1);
    fly(f, 3 * 9 * GB / f->settings.throttle / 2); // 36 replicas for four brokers
    assert_whole(f, 3);
    assert_int_equal(copied(f), 36 * GB);
    assert_non_null(image_broker(f->k.img, 5));
}

static void a_minimum_above_the_factor_holds_no_replica_back(void **state)
{
    struct flight *f = *state;
    f->k.opts.min_insync_replicas = 4;
    begin_healing(f);
    assert_int_equal(flight_waits(f, "min_insync_replicas", true), 0);
}

static void a_new_controller_finishes_the_round_and_goes_on_counting(void **state)
{
    struct flight *f = *state;
    begin_healing(f);
    flight_fail_over(f);
    fly(f, 5 * MINUTE);
    assert_whole(f, 3);
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT - MINUTE);
    flight_fail_over(f);
    fly(f, MINUTE - 10);
    assert_int_equal(f->rounds, 1);
    fly(f, MINUTE);
    assert_int_equal(f->rounds, 2);
    fly(f, 20 * MINUTE);
    assert_whole(f, 3);
}

static void a_pause_of_the_controller_is_no_absence(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 10, 3);
    cluster_gone(&f->k, 5);
    fly(f, MINUTE);
    f->seconds += 2 * TIMEOUT;
    fly(f, MINUTE);
    assert_int_equal(f->rounds, 0);
}

static void a_single_replica_is_reported_and_left_alone(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 10, 1);
    cluster_gone(&f->k, 5);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "no_leader", true), 1);
}

static void an_unregistered_broker_is_replaced_by_a_later_controller(void **state)
{
    struct flight *f = *state;
    struct kp_unregister_broker_response out;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 10, 3);
    cluster_gone(&f->k, 3);
    controller_unregister_broker(cluster_op(&f->k), &(struct kp_unregister_broker_request){.broker_id = 3},
                                 &out, &f->k.records);
    cluster_commit(&f->k);
    flight_fail_over(f);
    fly(f, TIMEOUT + 3 * MINUTE);
    assert_whole(f, 3);
}

static void the_replicas_of_a_failed_directory_are_replaced(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 12, 2);
    cluster_gone(&f->k, 4);
    struct kp_broker_registration_request *again = cluster_registration(&f->k, 4, 999, NULL);
    again->log_dirs[0] = uuid_number(7000);
    assert_int_equal(cluster_register(&f->k, again), KE_NONE);
    flight_revive(f, 4);
    fly(f, TIMEOUT - 1);
    assert_int_equal(f->rounds, 0);
    fly(f, 3 * MINUTE);
    assert_whole(f, 2);
    assert_int_equal(copied(f), 6 * GB);
}

static void pinned_and_damaged_partitions_stay(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 8, 3);
    assert_int_equal(flight_alter(f, AUTOPILOT_PIN, 0), KE_NONE);
    struct image_walk w = {0};
    assert_true(image_walk_next(f->k.img, IMAGE_SET_REPLICA, 4, &w));
    f->parts[w.index].damaged = true;
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + MINUTE);
    assert_int_equal(flight_waits(f, "pinned", false), 1);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_alter(f, AUTOPILOT_UNPIN, 0), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 1);
    assert_int_equal(flight_waits(f, "damaged", true), 1);
}

static void a_returning_broker_keeps_what_is_not_replaced_and_is_refilled(void **state)
{
    struct flight *f = *state;
    begin_healing(f);
    fly(f, MINUTE);
    flight_revive(f, 5);
    fly(f, 20);
    assert_whole(f, 3);
    assert_in_range(replicas_on(f, 5), 10, 30);
    int64_t replaced = copied(f);
    assert_int_equal(flight_alter(f, AUTOPILOT_SET_MODE, AUTOPILOT_BALANCE), KE_NONE);
    fly(f, 20 * MINUTE);
    assert_within_one(f, IMAGE_SET_REPLICA, 5);
    assert_int_equal(copied(f), 2 * replaced);
}

static void a_copy_that_does_not_gain_goes_to_another_broker(void **state)
{
    struct flight *f = *state;
    f->brokers[1].stalls = true;
    begin_healing(f);
    int minutes_stalled = 0;
    for (int minute = 0; minute < 15; minute++) {
        fly(f, MINUTE);
        minutes_stalled += flight_waits(f, "stalled", false);
    }
    assert_in_range(minutes_stalled, 4, 6);
    assert_whole(f, 3);
}

// The withdrawn move leaves a reassignment that waits for the dead broker.
static void healing_goes_on_after_a_moving_partition_had_no_leader(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 2, 0, 1, 2);
    for (broker_id id = 3; id <= 6; id++)
        flight_add_broker(f, id, 0);
    f->parts[0].size = 10 * GB;
    cluster_gone(&f->k, 2);
    fly(f, TIMEOUT + MINUTE);
    broker_id first_target = partition_adding(cluster_part(&f->k, "t", 0))[0];
    cluster_gone(&f->k, 1);
    fly(f, MINUTE);
    assert_false(controller_plan_active(f->k.img));
    f->brokers[first_target].foreign = 745 * GB;
    flight_revive(f, 1);
    fly(f, 10 * MINUTE);
    assert_whole(f, 2);
    assert_int_equal(replicas_on(f, 2), 0);
}

static void an_operators_copy_to_a_lost_broker_gets_a_new_target_once_there_is_one(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    flight_add_broker(f, 4, 0);
    cluster_gone(&f->k, 4);
    assert_int_equal(reassign(&f->k, "t", ON(1, 2, 4), true), KE_NONE);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "operator", true), 1);
    flight_add_broker(f, 5, 0);
    fly(f, 2 * MINUTE);
    assert_list(&f->k, "t", replicas, ON(1, 2, 5));
}

static void a_voter_without_its_successor_is_reported_whatever_is_confirmed(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 1, 0, 1, 1);
    autopilot_set_for_node(cluster_op(&f->k)->image, PRIVATE_VOTERS, 102, true, &f->k.records);
    cluster_commit(&f->k);
    fly(f, 10);
    assert_int_equal(flight_waits(f, "voter", true), 1);
    assert_int_equal(flight_alter(f, AUTOPILOT_CONFIRM, 0), KE_NONE);
    assert_true(autopilot_replaces_voter(f->k.img, 102));
}

static void the_return_of_a_voter_outdates_the_decision_that_waits_for_it(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 1, 0, 1, 1);
    autopilot_set_replacement(cluster_op(&f->k)->image, 102, 3, &f->k.records);
    cluster_commit(&f->k);
    fly(f, 10);
    assert_true(autopilot_settings_hold(&f->last, f->k.img));
    autopilot_set_replacement(cluster_op(&f->k)->image, 102, 0, &f->k.records);
    cluster_commit(&f->k);
    assert_false(autopilot_settings_hold(&f->last, f->k.img));
}

// ---- holding still ----

static void rolling_restarts_and_flapping_move_nothing(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 24, 3);
    flight_add_broker(f, 5, 0);
    for (int i = 0; i < 24; i++) {
        broker_id id = i < 4 ? i + 1 : 2;
        cluster_gone(&f->k, id);
        fly(f, 3 * MINUTE);
        flight_revive(f, id);
        fly(f, MINUTE);
    }
    assert_int_equal(f->rounds, 0);
}

static void an_absent_rack_holds_everything_until_it_is_confirmed(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 6, 3, 24, 2);
    cluster_gone(&f->k, 3);
    cluster_gone(&f->k, 6);
    fly(f, 3 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "rack_away", true), 1);
    assert_int_equal(flight_waits(f, NULL, true), 1);
    assert_int_equal(flight_alter(f, AUTOPILOT_CONFIRM, 0), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_whole(f, 2);
    flight_revive(f, 3);
    fly(f, 10);
    assert_false(autopilot_confirmed(f->k.img, 3));
}

static void an_absent_rack_blocks_only_once_healing_is_due(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 3, 6, 2);
    cluster_gone(&f->k, 3);
    fly(f, TIMEOUT - MINUTE);
    assert_int_equal(flight_waits(f, "rack_away", false), 1);
    assert_int_equal(flight_waits(f, NULL, true), 0);
    assert_false(flight_says(f, "confirm"));
}

static void an_absent_rack_does_not_block_what_could_not_heal_anyway(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 3, 6, 3);
    cluster_gone(&f->k, 3);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(flight_waits(f, "too_few_brokers", false), 1);
    assert_int_equal(flight_waits(f, NULL, true), 0);
    assert_false(flight_says(f, "confirm"));
}

static void healing_names_the_size_that_it_waits_for(void **state)
{
    struct flight *f = *state;
    for (broker_id id = 1; id <= 4; id++)
        f->brokers[id].mute = true;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 4, 2);
    cluster_gone(&f->k, 4);
    fly(f, TIMEOUT + MINUTE);
    assert_int_equal(flight_waits(f, "unmeasured", false), 1);
}

static void no_mode_is_suggested_while_a_kafka_node_would_refuse_it(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 4, 0, 12, 3);
    register_kafka_broker(f, 5);
    cluster_gone(&f->k, 4);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(flight_waits(f, "upgrade", false), 1);
    assert_false(flight_says(f, "autopilot mode"));
}

static void healing_never_narrows_the_racks(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 3, 12, 3);
    cluster_gone(&f->k, 3);
    assert_int_equal(flight_alter(f, AUTOPILOT_CONFIRM, 0), KE_NONE);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "too_few_racks", true), 1);
}

static void over_a_third_of_the_brokers_hold_everything(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 10, 3);
    cluster_gone(&f->k, 4);
    cluster_gone(&f->k, 5);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "brokers_away", true), 1);
}

static void without_a_mode_it_only_advises(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 4, 0, 12, 3);
    flight_add_broker(f, 5, 0);
    cluster_gone(&f->k, 4);
    log_offset offset = image_offset(f->k.img);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(image_offset(f->k.img), offset);
    assert_int_equal(f->last.moves.count, 9);
    assert_int_equal(flight_waits(f, "mode", false), 1);
}

static void a_kafka_node_closes_the_gate(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 12, 3);
    register_kafka_broker(f, 5);
    assert_int_equal(flight_alter(f, AUTOPILOT_SET_MODE, AUTOPILOT_BALANCE), KE_POLICY_VIOLATION);
    cluster_gone(&f->k, 4);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "upgrade", true), 1);
}

static void an_operators_plan_wins_and_a_cancel_pauses(void **state)
{
    struct flight *f = *state;
    struct kp_alter_move_plan_request start = {.goal = SLICE_LIT("mine"), .throttle = -1};
    begin_healing(f);
    assert_int_equal(flight_alter_plan(f, start), KE_INVALID_UPDATE_VERSION);
    fly(f, 1);
    struct plan plan = plan_read(f->k.img);
    assert_int_equal(plan.moves_total - plan.moves_skipped, image_reassigning_count(f->k.img));
    fly(f, 19);
    assert_int_equal(flight_alter_plan(f, start), KE_NONE);
    fly(f, 30);
    assert_true(controller_plan_active(f->k.img));
    assert_int_equal(flight_alter_plan(f, (struct kp_alter_move_plan_request){.action = MOVE_PLAN_CANCEL}),
                     KE_NONE);
    fly(f, 5 * MINUTE);
    assert_int_equal(flight_waits(f, "paused", true), 1);
    assert_int_equal(flight_alter(f, AUTOPILOT_RESUME, 0), KE_NONE);
    fly(f, 5 * MINUTE);
    assert_whole(f, 3);
}

// ---- disks, racks and balance ----

static void a_fourth_broker_is_filled_with_the_fewest_copies(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 60, 3);
    fly(f, 10 * MINUTE);
    flight_add_broker(f, 4, 0);
    fly(f, 5 * MINUTE - 1);
    assert_int_equal(f->rounds, 0);
    fly(f, 120 * MINUTE);
    assert_true(f->rounds > 1);
    assert_int_equal(copied(f), 45 * GB);
    assert_within_one(f, IMAGE_SET_REPLICA, 4);
    assert_within_one(f, IMAGE_SET_LEADER, 4);
}

static void filling_names_the_rest_and_goes_on_when_it_ends(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 12, 3);
    fly(f, 10);
    for (int i = 0; i < 12; i++)
        f->parts[i].moved_s = f->seconds;
    flight_add_broker(f, 4, 0);
    fly(f, 50 * MINUTE);
    assert_int_equal(flight_waits(f, "resting", false), 1);
    assert_true(flight_says(f, "rests for another 60"));
    fly(f, 20 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 9);
    assert_int_equal(f->last.waits_count, 0);
}

static void filling_names_a_pin_and_a_lack_of_room(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 12, 3);
    assert_int_equal(flight_alter(f, AUTOPILOT_PIN, 0), KE_NONE);
    flight_add_broker(f, 4, 0);
    fly(f, 10 * MINUTE);
    assert_int_equal(flight_waits(f, "pinned", false), 1);
    f->brokers[4].foreign = 750 * GB;
    fly(f, MINUTE);
    assert_int_equal(flight_alter(f, AUTOPILOT_UNPIN, 0), KE_NONE);
    fly(f, MINUTE);
    assert_int_equal(flight_waits(f, "no_room", false), 1);
    assert_int_equal(f->last.waits_count, 1);
}

static void a_full_disk_whose_replicas_rest_asks_for_no_disk(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 8, 2);
    fly(f, 10);
    for (int i = 0; i < 8; i++)
        f->parts[i].moved_s = f->seconds;
    f->brokers[4].capacity = 50 * GB;
    f->brokers[4].foreign = 38 * GB;
    fly(f, 3 * MINUTE);
    assert_true(flight_says(f, "cannot relieve disks for t-"));
    assert_int_equal(flight_waits(f, "resting", false), 1);
    assert_int_equal(flight_waits(f, NULL, true), 0);
}

static void a_broker_without_a_rack_is_named(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 2, 2, 6, 2);
    flight_add_broker(f, 3, 0);
    fly(f, 10 * MINUTE);
    assert_int_equal(flight_waits(f, "rack_unset", false), 1);
}

static void filling_waits_for_a_broker_that_does_not_report(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 60, 2);
    flight_add_broker(f, 4, 0);
    f->brokers[1].mute = true;
    fly(f, 30 * MINUTE);
    f->brokers[1].mute = false;
    fly(f, 120 * MINUTE);
    assert_int_equal(copied(f), 30 * GB);
    assert_within_one(f, IMAGE_SET_REPLICA, 4);
}

static void a_small_disk_is_relieved_as_the_cluster_grows(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 64, 2);
    for (broker_id id = 1; id <= 4; id++)
        f->brokers[id].capacity = id < 4 ? 200 * GB : 50 * GB;
    while (128 * f->parts[0].size < 650 * GB * 60 / 100) {
        for (int i = 0; i < 64; i++)
            f->parts[i].size += GB / 100;
        fly(f, 30);
        for (broker_id id = 1; id <= 4; id++)
            assert_true(flight_used(f, id) < f->brokers[id].capacity * 85 / 100);
    }
}

static void a_disk_goes_from_the_high_mark_to_the_low_one(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 40, 2);
    for (broker_id id = 1; id <= 4; id++)
        f->brokers[id].capacity = 100 * GB;
    f->brokers[4].foreign = 59 * GB;
    fly(f, 10 * MINUTE);
    assert_int_equal(f->rounds, 0);
    f->brokers[4].foreign = 62 * GB;
    fly(f, 180 * MINUTE);
    assert_int_equal(flight_used(f, 4), 70 * GB);
    assert_int_equal(copied(f), 12 * GB);
}

static void nothing_moves_when_all_disks_are_full(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 40, 2);
    for (broker_id id = 1; id <= 4; id++) {
        f->brokers[id].capacity = 100 * GB;
        f->brokers[id].foreign = 70 * GB;
    }
    cluster_gone(&f->k, 4);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(f->rounds, 0);
    assert_int_equal(flight_waits(f, "no_room", true), 4);
}

static void a_disk_is_relieved_within_its_broker_first(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 30, 2);
    f->brokers[1].capacity = 100 * GB;
    fly(f, 2 * MINUTE);
    f->brokers[1].foreign = 62 * GB;
    struct kp_report_load_request in = flight_report(f, 1);
    in.dirs[in.dirs_count++] =
        (dir_load){.id = uuid_number(7000), .disk = 1, .capacity = 100 * GB, .free = 100 * GB};
    (void)flight_send(f, in);
    flight_decide(f);
    assert_false(controller_plan_active(f->k.img));
    assert_int_equal(flight_send(f, in).transfers_count, 12);
    in.dirs[0].releasing = 12 * GB;
    (void)flight_send(f, in);
    flight_decide(f);
    assert_int_equal(f->last.transfers_count, 0);
}

static void replicas_that_share_a_rack_are_spread_unless_they_keep_cutoff_files(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 2, 1, 6, 2);
    flight_add_broker(f, 3, 2);
    f->parts[0].has_cutoff = true;
    fly(f, 10 * MINUTE);
    assert_int_equal(replicas_on(f, 3), 5);
    assert_int_equal(f->parts[0].copies, 0);
    assert_int_equal(flight_waits(f, "cutoff", false), 1);
}

static void hot_leaders_are_spread_once(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 16, 4);
    for (struct image_walk w = {0}; image_walk_next(f->k.img, IMAGE_SET_LEADER, 1, &w);)
        f->parts[w.index].traffic = 10000000;
    fly(f, 10 * MINUTE - 20);
    assert_int_equal(f->rounds, 0);
    fly(f, 200 * MINUTE);
    assert_int_equal(f->rounds, 1);
    assert_int_equal(copied(f), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(f->last.brokers[i].traffic, 10000000);
}

static void bursts_that_go_from_broker_to_broker_move_no_leader(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 16, 4);
    for (int minute = 0; minute < 60; minute++) {
        for (partition_id i = 0; i < 16; i++)
            f->parts[i].traffic = cluster_part(&f->k, "t", i)->leader == 1 + minute % 4 ? 10000000 : 0;
        fly(f, MINUTE);
    }
    assert_int_equal(f->rounds, 0);
}

static void one_hot_partition_moves_nothing(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 4, 0, 16, 4);
    for (int i = 0; i < 16; i++)
        f->parts[i].traffic = i == 0 ? 50000000 : 100000;
    fly(f, 60 * MINUTE);
    assert_int_equal(f->rounds, 0);
}

static void leaders_return_within_a_minute_of_a_full_restart(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 42, 3);
    for (broker_id id = 1; id <= 3; id++)
        cluster_gone(&f->k, id);
    flight_fail_over(f);
    for (broker_id id = 3; id >= 1; id--)
        flight_revive(f, id);
    fly(f, 25);
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_LEADER, 3), 42);
    fly(f, 10);
    assert_within_one(f, IMAGE_SET_LEADER, 3);
}

static void new_topics_avoid_crowded_disks_and_follow_capacity(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 4, 0, 1, 1);
    f->brokers[3].capacity = 250 * GB;
    f->brokers[4].foreign = 800 * GB;
    fly(f, 10);
    int64_t small = replicas_on(f, 3), crowded = replicas_on(f, 4);
    assert_int_equal(cluster_create(&f->k, "new", 45, 1), KE_NONE);
    assert_int_equal(replicas_on(f, 3) - small, 5);
    assert_int_equal(replicas_on(f, 4), crowded);
    assert_int_equal(cluster_create(&f->k, "wide", 2, 4), KE_NONE);
}

static void small_new_topics_are_not_led_by_a_busy_broker(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 3, 0, 1, 3);
    broker_id busy = cluster_part(&f->k, "t", 0)->leader;
    f->parts[0].traffic = 10000000;
    fly(f, 10);
    for (int i = 0; i < 12; i++)
        assert_int_equal(cluster_create(&f->k, arena_printf(&f->k.arena, "new%d", i), 2, 3), KE_NONE);
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_LEADER, busy), 1);
}

// ---- reports ----

enum fate { STAYS, GOES, GOES_IF_HELD };

static enum fate fate_in(struct flight *f, struct uuid topic, leader_epoch epoch)
{
    struct kp_report_load_request in = flight_report(f, 1);
    struct kp_report_load_request_stray stray = {.topic_id = topic, .leader_epoch = epoch};
    in.strays = &stray;
    in.strays_count = 1;
    struct kp_report_load_response out = flight_send(f, in);
    if (out.comparisons_count > 0)
        return GOES_IF_HELD;
    return out.deletions_count > 0 ? GOES : STAYS;
}

static enum fate fate(struct flight *f, leader_epoch epoch)
{
    return fate_in(f, topic_id(flight_topic(f)), epoch);
}

static void an_old_copy_goes_only_when_its_partition_is_whole(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    fly(f, 10);
    assert_int_equal(fate(f, 0), GOES);
    assert_int_equal(fate(f, 1), STAYS);
    f->parts[0].damaged = true;
    assert_int_equal(fate(f, 0), STAYS);
    f->parts[0].damaged = false;
    cluster_gone(&f->k, 2);
    assert_int_equal(fate(f, 0), STAYS);
}

// The batch of the election is all that the next controller gets.
static void an_old_copy_outlives_an_unclean_election(void **state)
{
    struct flight *f = *state;
    f->k.opts.unclean_election = true;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    for (broker_id id = 1; id <= 3; id++)
        cluster_gone(&f->k, id);
    flight_revive(f, 1);
    leader_epoch unclean = cluster_part(&f->k, "t", 0)->epoch;
    flight_fail_over(f);
    assert_int_equal(set_isr(&f->k, "t", ON(1)), KE_NONE);
    flight_revive(f, 2);
    flight_revive(f, 3);
    fly(f, MINUTE);
    assert_int_equal(fate(f, unclean - 1), STAYS);
    assert_int_equal(fate(f, unclean), GOES);
}

static void an_old_copy_outlives_the_unclean_cancellation_of_a_move(void **state)
{
    struct flight *f = *state;
    f->k.opts.unclean_election = true;
    flight_begin(f, AUTOPILOT_HEAL, 2, 0, 1, 2);
    flight_add_broker(f, 3, 0);
    flight_add_broker(f, 4, 0);
    flight_reassign(f, 0, ON(3, 4));
    flight_join_isr(f, 0, 3);
    cluster_gone(&f->k, 4);
    cluster_gone(&f->k, 2);
    cluster_gone(&f->k, 1);
    leader_epoch alone = cluster_part(&f->k, "t", 0)->epoch; // only broker 3 has its records
    cluster_gone(&f->k, 3);
    flight_reassign(f, 0, CANCEL);
    flight_revive(f, 1);
    flight_revive(f, 2);
    fly(f, MINUTE);
    assert_int_equal(fate(f, alone), STAYS);
    assert_int_equal(fate(f, cluster_part(&f->k, "t", 0)->epoch), GOES);
}

static void clean_elections_keep_no_old_copy(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    for (broker_id id = 1; id <= 3; id++)
        cluster_gone(&f->k, id);
    for (broker_id id = 1; id <= 3; id++)
        flight_revive(f, id);
    fly(f, MINUTE);
    assert_int_equal(fate(f, 0), GOES);
}

static void an_old_copy_outlives_the_election_of_a_last_member_that_crashed(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 2, 0, 1, 2);
    cluster_gone(&f->k, 2);
    cluster_gone(&f->k, 1);
    (void)cluster_op(&f->k);
    log_mark_set(&f->k.records, flight_topic(f), 0, 1, LOG_MARK_UNCLEAN, cluster_part(&f->k, "t", 0)->epoch);
    cluster_commit(&f->k);
    flight_revive(f, 1);
    leader_epoch unclean = cluster_part(&f->k, "t", 0)->epoch;
    flight_revive(f, 2);
    fly(f, MINUTE);
    assert_int_equal(fate(f, unclean - 1), STAYS);
    assert_int_equal(fate(f, unclean), GOES);
}

// Its broker may have come back with an empty disk.
static void an_old_copy_outlives_a_time_with_a_single_replica(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 1, 0, 1, 1);
    flight_add_broker(f, 2, 0);
    cluster_gone(&f->k, 1);
    flight_revive(f, 1);
    assert_int_equal(reassign(&f->k, "t", ON(1, 2), true), KE_NONE);
    flight_join_isr(f, 0, 2);
    fly(f, 20);
    assert_int_equal(fate(f, 0), GOES_IF_HELD);
    assert_int_equal(fate(f, cluster_part(&f->k, "t", 0)->epoch), GOES);
}

static void an_old_copy_is_compared_after_an_election_by_another_release(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    (void)cluster_op(&f->k);
    struct kp_partition_change_record *r =
        &record_list_add(&f->k.records, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    r->topic_id = topic_id(flight_topic(f));
    r->partition_id = 0;
    r->leader = 2;
    cluster_commit(&f->k);
    cluster_gone(&f->k, 2);
    flight_revive(f, 2);
    fly(f, MINUTE);
    assert_int_equal(fate(f, 0), GOES_IF_HELD);
    assert_int_equal(fate(f, 1), GOES);
}

static void an_old_copy_outlives_a_truncation_that_no_election_explains(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    fly(f, 10);
    struct record_loss loss = {
        .topic_id = topic_id(flight_topic(f)), .cause = SLICE_LIT(LOSS_TRUNCATED), .to = 5};
    loss_store(&f->k.records, cluster_op(&f->k)->image, loss);
    cluster_commit(&f->k);
    assert_int_equal(fate(f, 0), STAYS);
}

static void an_old_copy_outlives_a_gap_until_the_loss_is_confirmed(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    fly(f, 10);
    struct record_loss loss = {
        .topic_id = topic_id(flight_topic(f)), .cause = SLICE_LIT(LOSS_GIVEN_UP), .to = 5};
    loss_store(&f->k.records, cluster_op(&f->k)->image, loss);
    cluster_commit(&f->k);
    assert_int_equal(fate(f, 0), STAYS);
    (void)cluster_op(&f->k);
    loss_delete(&f->k.records, &loss);
    cluster_commit(&f->k);
    assert_int_equal(fate(f, 0), GOES);
}

static void no_old_copy_goes_beside_a_kafka_node(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    register_kafka_broker(f, 4);
    fly(f, 20);
    assert_int_equal(fate(f, 0), STAYS);
    flight_add_broker(f, 4, 0);
    fly(f, 20);
    assert_int_equal(fate(f, 0), GOES);
}

static void the_time_of_known_elections_restarts_with_an_upgrade(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    register_kafka_broker(f, 4);
    controller_activate(cluster_op(&f->k), NULL, 0, &f->k.records);
    cluster_commit(&f->k);
    assert_int_equal(autopilot_number(f->k.img, "since"), -1);
    flight_add_broker(f, 4, 0);
    fly(f, 20);
    assert_in_range(autopilot_number(f->k.img, "since"), 1, 20000);
}

static void no_old_copy_goes_while_the_cleanup_is_paused(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    fly(f, 10);
    for (int paused = 1; paused >= 0; paused--) {
        (void)cluster_op(&f->k);
        config_record_add(&f->k.records, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(CLEANUP_PAUSED_KEY),
                          paused ? SLICE_LIT("true") : SLICE_NULL);
        cluster_commit(&f->k);
        fly(f, 10);
        assert_int_equal(fate(f, 0), paused ? STAYS : GOES);
    }
}

static struct uuid id_in_first_section(int number)
{
    return (struct uuid){.b = {1, (uint8_t)(number >> 8), (uint8_t)number}};
}

// Commits only the notes, because these topics never existed.
static void note_deleted(struct flight *f, int first, int count)
{
    struct controller *c = cluster_op(&f->k);
    struct record_list records;
    record_list_init(&records, c->arena);
    for (int i = first; i < first + count; i++)
        record_list_add(&records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id =
            id_in_first_section(i);
    deleted_topics_note(c, &records);
    for (uint32_t i = (uint32_t)count; i < records.count; i++)
        *record_list_add(&f->k.records, METADATA_CONFIG, 0) = records.items[i];
    cluster_commit(&f->k);
}

static void only_old_copies_of_the_last_deleted_topics_go(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 1, 3);
    assert_int_equal(fate_in(f, id_in_first_section(0), 0), STAYS);
    note_deleted(f, 0, 2);
    note_deleted(f, 2, DELETED_TOPICS_OF_SECTION - 2);
    assert_int_equal(fate_in(f, id_in_first_section(0), 0), GOES);
    note_deleted(f, DELETED_TOPICS_OF_SECTION, 2);
    for (int i = 0; i < DELETED_TOPICS_OF_SECTION + 2; i++)
        assert_int_equal(fate_in(f, id_in_first_section(i), 0), i < 2 ? STAYS : GOES);
}

static void a_report_out_of_range_is_refused(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 1, 0, 1, 1);
    struct kp_report_load_request in = flight_report(f, 1);
    in.replicas[0].dir = 1;
    assert_int_equal(flight_send(f, in).error_code, KE_INVALID_REQUEST);
    in.broker_epoch++;
    assert_int_equal(flight_send(f, in).error_code, KE_STALE_BROKER_EPOCH);
    assert_int_equal(flight_alter(f, AUTOPILOT_SET_MODE, AUTOPILOT_MODES), KE_INVALID_REQUEST);
}

static void a_broker_that_is_alone_in_a_small_rack_is_replaced(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 4, 12, 3);
    cluster_gone(&f->k, 3);
    fly(f, 2 * TIMEOUT);
    assert_int_equal(image_set_count(f->k.img, IMAGE_SET_REPLICA, 3), 0);
    assert_whole(f, 3);
}

TEST_GROUP("autopilot")
{
    const struct CMUnitTest tests[] = {
        flight_test(a_dead_broker_is_replaced_after_the_timeout_at_the_throttle),
        flight_test(a_minimum_above_the_factor_holds_no_replica_back),
        flight_test(a_new_controller_finishes_the_round_and_goes_on_counting),
        flight_test(a_pause_of_the_controller_is_no_absence),
        flight_test(a_single_replica_is_reported_and_left_alone),
        flight_test(an_unregistered_broker_is_replaced_by_a_later_controller),
        flight_test(the_replicas_of_a_failed_directory_are_replaced),
        flight_test(pinned_and_damaged_partitions_stay),
        flight_test(a_returning_broker_keeps_what_is_not_replaced_and_is_refilled),
        flight_test(a_copy_that_does_not_gain_goes_to_another_broker),
        flight_test(healing_goes_on_after_a_moving_partition_had_no_leader),
        flight_test(an_operators_copy_to_a_lost_broker_gets_a_new_target_once_there_is_one),
        flight_test(a_voter_without_its_successor_is_reported_whatever_is_confirmed),
        flight_test(the_return_of_a_voter_outdates_the_decision_that_waits_for_it),
        flight_test(rolling_restarts_and_flapping_move_nothing),
        flight_test(an_absent_rack_holds_everything_until_it_is_confirmed),
        flight_test(an_absent_rack_blocks_only_once_healing_is_due),
        flight_test(a_broker_that_is_alone_in_a_small_rack_is_replaced),
        flight_test(an_absent_rack_does_not_block_what_could_not_heal_anyway),
        flight_test(healing_names_the_size_that_it_waits_for),
        flight_test(no_mode_is_suggested_while_a_kafka_node_would_refuse_it),
        flight_test(healing_never_narrows_the_racks),
        flight_test(over_a_third_of_the_brokers_hold_everything),
        flight_test(without_a_mode_it_only_advises),
        flight_test(a_kafka_node_closes_the_gate),
        flight_test(an_operators_plan_wins_and_a_cancel_pauses),
        flight_test(a_fourth_broker_is_filled_with_the_fewest_copies),
        flight_test(filling_names_the_rest_and_goes_on_when_it_ends),
        flight_test(filling_names_a_pin_and_a_lack_of_room),
        flight_test(a_full_disk_whose_replicas_rest_asks_for_no_disk),
        flight_test(a_broker_without_a_rack_is_named),
        flight_test(filling_waits_for_a_broker_that_does_not_report),
        flight_test(a_small_disk_is_relieved_as_the_cluster_grows),
        flight_test(a_disk_goes_from_the_high_mark_to_the_low_one),
        flight_test(nothing_moves_when_all_disks_are_full),
        flight_test(a_disk_is_relieved_within_its_broker_first),
        flight_test(replicas_that_share_a_rack_are_spread_unless_they_keep_cutoff_files),
        flight_test(hot_leaders_are_spread_once),
        flight_test(bursts_that_go_from_broker_to_broker_move_no_leader),
        flight_test(one_hot_partition_moves_nothing),
        flight_test(leaders_return_within_a_minute_of_a_full_restart),
        flight_test(new_topics_avoid_crowded_disks_and_follow_capacity),
        flight_test(small_new_topics_are_not_led_by_a_busy_broker),
        flight_test(an_old_copy_goes_only_when_its_partition_is_whole),
        flight_test(an_old_copy_outlives_an_unclean_election),
        flight_test(an_old_copy_outlives_the_unclean_cancellation_of_a_move),
        flight_test(clean_elections_keep_no_old_copy),
        flight_test(an_old_copy_outlives_the_election_of_a_last_member_that_crashed),
        flight_test(an_old_copy_outlives_a_time_with_a_single_replica),
        flight_test(an_old_copy_is_compared_after_an_election_by_another_release),
        flight_test(an_old_copy_outlives_a_truncation_that_no_election_explains),
        flight_test(an_old_copy_outlives_a_gap_until_the_loss_is_confirmed),
        flight_test(no_old_copy_goes_beside_a_kafka_node),
        flight_test(the_time_of_known_elections_restarts_with_an_upgrade),
        flight_test(no_old_copy_goes_while_the_cleanup_is_paused),
        flight_test(only_old_copies_of_the_last_deleted_topics_go),
        flight_test(a_report_out_of_range_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
