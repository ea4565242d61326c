// SPDX-License-Identifier: Apache-2.0
// Placements and restarts beside a demoted broker.
#include "core/controller/restart_risk.h"
#include "core/metadata/demotion.h"
#include "core/planner/openness.h"
#include "tests/unit/core/controller/flight.h"
#include "tests/unit/test_group.h"

static void demote(struct cluster *k, broker_id id, enum demotion_state state)
{
    (void)cluster_op(k);
    demotion_write(&k->records, id, &(struct demotion){.state = state});
    cluster_commit(k);
}

static int64_t replicas_on(const struct flight *f, broker_id id)
{
    return image_set_count(f->k.img, IMAGE_SET_REPLICA, id);
}

// ---- placement ----

static void a_new_topic_uses_it_only_for_a_rack_or_for_want_of_others(void **state)
{
    static const struct {
        int brokers, racks;
        int16_t factor;
        int64_t replicas; // of 12 partitions, on broker 3
    } cases[] = {{4, 0, 1, 0}, {4, 0, 3, 0}, {3, 0, 3, 12}, {6, 3, 3, 0},
                 {5, 3, 1, 0}, {5, 3, 2, 0}, {5, 3, 3, 12}, {4, 2, 3, 0}};
    struct flight *f = *state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        flight_fini(f);
        flight_init(f);
        for (broker_id id = 1; id <= cases[i].brokers; id++)
            flight_add_broker(f, id, cases[i].racks);
        demote(&f->k, 3, DEMOTION_MAINTENANCE);
        assert_int_equal(cluster_create(&f->k, "t", 12, cases[i].factor), KE_NONE);
        assert_int_equal(replicas_on(f, 3), cases[i].replicas);
        assert_int_equal(image_preferred_count(f->k.img, 3), 0);
        if (cases[i].racks == 3 && cases[i].brokers == 5) // two racks share the leaders evenly
            assert_int_equal(image_preferred_count(f->k.img, 1), 3);
    }
}

static void a_new_topic_takes_it_before_a_broker_that_is_down(void **state)
{
    struct flight *f = *state;
    for (broker_id id = 1; id <= 3; id++)
        flight_add_broker(f, id, 0);
    demote(&f->k, 3, DEMOTION_SLOW);
    cluster_gone(&f->k, 2);
    assert_int_equal(cluster_create(&f->k, "t", 4, 2), KE_NONE);
    assert_int_equal(replicas_on(f, 2), 0);
    cluster_gone(&f->k, 1);
    assert_int_equal(cluster_create(&f->k, "u", 1, 1), KE_NONE);
    assert_int_equal(cluster_part(&f->k, "u", 0)->leader, 3);
}

// Broker 0 is drained, and broker 1 is demoted and holds a replica of every other partition.
static void a_plan_gives_it_no_leader_and_only_the_copies_that_must_go_there(void **state)
{
    struct flight *f = *state;
    for (int32_t count = 4; count <= 5; count++) {
        struct planner_broker brokers[5];
        struct planner_partition partitions[12];
        broker_id with[] = {0, 1, 2}, without[] = {0, 2, 3};
        for (broker_id id = 0; id < count; id++) {
            brokers[id] = (struct planner_broker){.id = id};
            openness_tell_planner(openness_of((struct openness_facts){.demoted = id == 1}), &brokers[id]);
        }
        brokers[0].role = PLANNER_DRAINING;
        for (int i = 0; i < 12; i++)
            partitions[i] = (struct planner_partition){.replicas = broker_list_of(i % 2 ? with : without, 3)};
        assert_true(planner_run(
            &(struct planner_input){brokers, count, partitions, 12, PLANNER_REBALANCE, false}, &f->k.arena));
        for (int i = 0; i < 12; i++) {
            assert_int_not_equal(partitions[i].target.ids[0], 1);
            if (i % 2 == 0)
                assert_int_equal(broker_list_has(partitions[i].target, 1), count == 4);
        }
    }
}

static void the_autopilot_heals_without_it_if_it_can(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 5, 0, 20, 3);
    demote(&f->k, 4, DEMOTION_SLOW);
    cluster_gone(&f->k, 5);
    fly(f, 60 * MINUTE);
    assert_int_equal(replicas_on(f, 5), 0);
    assert_int_equal(f->brokers[4].copied, 0);
}

static void the_autopilot_heals_with_it_if_it_must(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 4, 0, 20, 3);
    demote(&f->k, 3, DEMOTION_SLOW);
    cluster_gone(&f->k, 4);
    fly(f, 60 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 0);
    assert_int_equal(replicas_on(f, 3), 20);
}

static void the_autopilot_renews_the_replicas_of_its_failed_disk_if_nobody_else_can_take_them(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_HEAL, 3, 0, 12, 3);
    cluster_gone(&f->k, 3);
    struct kp_broker_registration_request *in = cluster_registration(&f->k, 3, 900, NULL);
    in->log_dirs[0] = uuid_number(7000);
    assert_int_equal(cluster_register(&f->k, in), KE_NONE);
    flight_revive(f, 3);
    demote(&f->k, 3, DEMOTION_MAINTENANCE);
    fly(f, 60 * MINUTE);
    assert_int_equal(f->brokers[3].copied, 12 * GB);
}

static void a_new_topic_takes_a_crowded_broker_before_it(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_ADVISE, 4, 0, 1, 1);
    f->brokers[4].foreign = 800 * GB;
    demote(&f->k, 3, DEMOTION_MAINTENANCE);
    fly(f, 10);
    int64_t before = replicas_on(f, 3);
    assert_int_equal(cluster_create(&f->k, "new", 12, 3), KE_NONE);
    assert_int_equal(replicas_on(f, 3), before);
}

static void the_autopilot_does_not_fill_it(void **state)
{
    struct flight *f = *state;
    flight_begin(f, AUTOPILOT_BALANCE, 3, 0, 20, 3);
    flight_add_broker(f, 4, 0);
    demote(&f->k, 4, DEMOTION_MAINTENANCE);
    fly(f, 60 * MINUTE);
    assert_int_equal(replicas_on(f, 4), 0);
}

// ---- restarts ----

// Broker 1 leads "t", and broker 3 has left its ISR.
static struct cluster *begin_without_3(void **state, int32_t replicas, enum demotion_state demotion)
{
    struct cluster *k = &((struct flight *)*state)->k;
    cluster_brokers(k, 1, replicas);
    cluster_create_on(k, "t", (int32_t[]){1, 2, 3, 4}, replicas);
    demote(k, 3, demotion);
    assert_int_equal(
        cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){1, 2, 4}, replicas - 1)).error_code, KE_NONE);
    k->c.now = 1000000;
    return k;
}

// Returns whether the broker may go.
static bool ask_to_stop(struct cluster *k, broker_id id)
{
    bool may = false;
    for (int round = 0; round < 3 && !may; round++) {
        may = cluster_beat(k, id, false, true).should_shut_down;
        for (broker_id other = 1; other <= image_broker_count(k->img); other++)
            if (other != id)
                (void)cluster_beat(k, other, false, false);
    }
    return may;
}

static void stop_beside_a_demoted_replica(void **state, broker_id id)
{
    struct cluster *k = begin_without_3(state, 3, DEMOTION_MAINTENANCE);
    assert_false(ask_to_stop(k, id));
    assert_true(image_broker(k->img, id)->in_controlled_shutdown);
    assert_int_equal(cluster_part(k, "t", 0)->isr_count, 2);
    (void)cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){1, 2, 3}, 3));
    assert_true(ask_to_stop(k, id));
    assert_int_equal(cluster_part(k, "t", 0)->isr_count, 2);
    assert_int_equal(cluster_part(k, "t", 0)->leader, id == 1 ? 2 : 1);
}

static void a_stopping_leader_stays_until_it_has_rejoined(void **state)
{
    stop_beside_a_demoted_replica(state, 1);
}

static void a_stopping_follower_stays_until_it_has_rejoined(void **state)
{
    stop_beside_a_demoted_replica(state, 2);
}

static void note_caught_up(struct cluster *k, broker_id id)
{
    struct demotion d = demotion_of(k->img, id);
    d.caught_up = image_broker(k->img, id)->epoch;
    (void)cluster_op(k);
    demotion_write(&k->records, id, &d);
    cluster_commit(k);
}

static void a_stop_waits_longer_for_a_replica_that_was_counted_as_spare(void **state)
{
    struct cluster *k = begin_without_3(state, 3, DEMOTION_SLOW);
    note_caught_up(k, 3);
    assert_false(ask_to_stop(k, 2));
    k->c.now += 19900000;
    assert_false(ask_to_stop(k, 2));
    k->c.now += 100000;
    assert_true(ask_to_stop(k, 2));
}

// The next controller knows of the controlled shutdown only from the image.
static void a_stop_goes_on_waiting_under_a_new_controller(void **state)
{
    struct cluster *k = begin_without_3(state, 3, DEMOTION_SLOW);
    assert_false(ask_to_stop(k, 2));
    struct controller_session *session =
        controller_session_of(&k->sessions, 2, image_broker(k->img, 2)->epoch);
    session->shutdown_offset = -1;
    session->stop_asked = 0;
    assert_false(ask_to_stop(k, 2));
}

static void spare_replicas_count_only_as_far_as_they_rejoin(void **state)
{
    assert_int_equal(restart_spares_taken(1, 1, 1), 1);
    assert_int_equal(restart_spares_taken(2, 1, 2), 1);
    assert_int_equal(restart_spares_taken(1, 1, 3), 1);
    assert_int_equal(restart_spares_taken(1, 2, 2), 0);
    assert_int_equal(restart_spares_taken(1, 3, 2), 0);
}

static void a_stop_waits_five_seconds_for_a_replica_that_lags(void **state)
{
    struct cluster *k = begin_without_3(state, 3, DEMOTION_SLOW);
    assert_false(ask_to_stop(k, 1));
    k->c.now += 4900000;
    assert_false(ask_to_stop(k, 1));
    k->c.now += 100000;
    assert_true(ask_to_stop(k, 1));
}

static void a_stop_does_not_wait_for_a_hung_broker(void **state)
{
    assert_true(ask_to_stop(begin_without_3(state, 3, DEMOTION_HUNG), 1));
}

static void a_stop_does_not_wait_where_enough_members_remain(void **state)
{
    assert_true(ask_to_stop(begin_without_3(state, 4, DEMOTION_SLOW), 1));
}

static void it_is_spare_only_while_it_is_up_and_known_to_have_caught_up(void **state)
{
    struct cluster *k = begin_without_3(state, 3, DEMOTION_SLOW);
    assert_false(restart_replica_is_spare(k->img, cluster_part(k, "t", 0), 3));
    note_caught_up(k, 3);
    assert_int_equal(demotion_of(k->img, 3).state, DEMOTION_SLOW);
    assert_true(restart_replica_is_spare(k->img, cluster_part(k, "t", 0), 3));
    cluster_gone(k, 3);
    assert_false(restart_replica_is_spare(k->img, cluster_part(k, "t", 0), 3));
}

static void a_refusal_names_each_broker_once(void **state)
{
    struct arena *arena = &((struct flight *)*state)->k.arena;
    struct missing_brokers list = {0};
    assert_string_equal(missing_brokers_text(&list, arena), "");
    missing_brokers_add(&list, 3, missing_cause_of((struct missing_facts){.demoted = true, .down = true}));
    missing_brokers_add(&list, 4, MISSING_BEHIND);
    missing_brokers_add(&list, 4, MISSING_DIR_OFFLINE);
    assert_string_equal(missing_brokers_text(&list, arena),
                        ", because broker 3 is down and broker 4 has a failed log directory");
    for (broker_id id = 5; id < 50; id++)
        missing_brokers_add(&list, id, MISSING_DOWN);
    assert_non_null(strstr(missing_brokers_text(&list, arena), "18 is down, and more brokers are missing"));
}

TEST_GROUP("beside_demoted")
{
    const struct CMUnitTest tests[] = {
        flight_test(a_new_topic_uses_it_only_for_a_rack_or_for_want_of_others),
        flight_test(a_new_topic_takes_it_before_a_broker_that_is_down),
        flight_test(a_plan_gives_it_no_leader_and_only_the_copies_that_must_go_there),
        flight_test(the_autopilot_heals_without_it_if_it_can),
        flight_test(the_autopilot_heals_with_it_if_it_must),
        flight_test(the_autopilot_renews_the_replicas_of_its_failed_disk_if_nobody_else_can_take_them),
        flight_test(a_new_topic_takes_a_crowded_broker_before_it),
        flight_test(the_autopilot_does_not_fill_it),
        flight_test(a_stopping_leader_stays_until_it_has_rejoined),
        flight_test(a_stopping_follower_stays_until_it_has_rejoined),
        flight_test(a_stop_waits_longer_for_a_replica_that_was_counted_as_spare),
        flight_test(a_stop_goes_on_waiting_under_a_new_controller),
        flight_test(spare_replicas_count_only_as_far_as_they_rejoin),
        flight_test(a_stop_waits_five_seconds_for_a_replica_that_lags),
        flight_test(a_stop_does_not_wait_for_a_hung_broker),
        flight_test(a_stop_does_not_wait_where_enough_members_remain),
        flight_test(it_is_spare_only_while_it_is_up_and_known_to_have_caught_up),
        flight_test(a_refusal_names_each_broker_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
