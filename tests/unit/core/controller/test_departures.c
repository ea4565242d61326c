// SPDX-License-Identifier: Apache-2.0
// The loss of a zone whose partitions need several batches: fencing first, then leaders, then followers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/controller/departures.h"
#include "core/controller/election_penalty.h"
#include "core/controller/moves/reassignment.h"
#include "core/controller/silent_brokers.h"
#include "core/metadata/node_features.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define BROKERS 9 // the lost zone has 3, 6 and 9
#define PARTITIONS 15000

static struct controller_session *session_of(struct cluster *k, broker_id id)
{
    return controller_session_of(&k->sessions, id, image_broker(k->img, id)->epoch);
}

static int start(void **state)
{
    struct cluster *k = *state = malloc(sizeof *k);
    cluster_init(k);
    cluster_brokers(k, 1, BROKERS);
    cluster_feature(k, FEATURE_ELR, 1);
    for (int i = 0; i < 3; i++)
        assert_int_equal(cluster_create(k, arena_printf(&k->arena, "t%d", i), PARTITIONS / 3, 3), KE_NONE);
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    free(*state);
    return 0;
}

static int64_t zone_count(struct cluster *k, enum image_set set)
{
    return image_set_count(k->img, set, 3) + image_set_count(k->img, set, 6) +
           image_set_count(k->img, set, 9);
}

// These return the number of records.
static uint32_t expire_zone(struct cluster *k)
{
    k->c.now += k->opts.session_timeout_ms * 1000ULL;
    for (broker_id id = 1; id <= BROKERS; id++)
        if (id % 3 != 0)
            (void)cluster_beat(k, id, false, false);
    controller_expire_sessions(cluster_op(k), &k->records);
    cluster_commit(k);
    return k->records.count;
}

static uint32_t judge_zone(struct cluster *k)
{
    uint32_t records = 0;
    for (broker_id id = 3; id <= BROKERS; id += 3) {
        controller_fence_silent_broker(cluster_op(k), id, image_broker(k->img, id)->epoch, &k->records);
        cluster_commit(k);
        records += k->records.count;
    }
    return records;
}

static uint32_t step(struct cluster *k)
{
    departures_step(cluster_op(k), &k->records);
    assert_true(k->records.count <= DEPARTURE_STEP_RECORDS);
    for (uint32_t i = 0; i < k->records.count; i++) {
        broker_id leader = k->records.items[i].body.partition_change.leader;
        assert_true(leader < 0 || !image_broker(k->img, leader)->fenced);
    }
    cluster_commit(k);
    return k->records.count;
}

static uint32_t finish(struct cluster *k)
{
    uint32_t records = 0;
    while (step(k) > 0)
        records += k->records.count;
    return records;
}

static void name_zone(struct cluster *k, enum node_liveness of_zone)
{
    for (broker_id id = 1; id <= BROKERS; id++) {
        struct controller_session *s = session_of(k, id);
        s->liveness = id % 3 == 0 ? of_zone : NODE_LIVENESS_ALIVE;
        for (s->missed_count = 0; id % 3 != 0 && s->missed_count < 3; s->missed_count++)
            s->missed[s->missed_count] = 3 * ((broker_id)s->missed_count + 1);
    }
}

static void assert_leaders_go_first(struct cluster *k)
{
    assert_true(departures_pending(k->img));
    while (zone_count(k, IMAGE_SET_LEADER) > 0) {
        int64_t led = zone_count(k, IMAGE_SET_LEADER);
        assert_true(step(k) > 0);
        assert_int_equal(zone_count(k, IMAGE_SET_LEADER), led - k->records.count);
    }
    int64_t followed = zone_count(k, IMAGE_SET_ISR);
    assert_true(followed > PARTITIONS / 2);
    assert_int_equal(finish(k), followed);
    assert_int_equal(zone_count(k, IMAGE_SET_ISR), 0);
    assert_int_equal(image_set_count(k->img, IMAGE_SET_LEADER, LEADER_NONE), 0);
    assert_false(departures_pending(k->img));
}

static void a_zone_without_sessions_is_fenced_together_and_loses_its_leaders_first(void **state)
{
    assert_int_equal(expire_zone(*state), 3);
    assert_int_equal(expire_zone(*state), 0);
    assert_leaders_go_first(*state);
}

static void so_is_a_silent_zone(void **state)
{
    name_zone(*state, NODE_LIVENESS_MISSING);
    assert_int_equal(judge_zone(*state), 3);
    assert_leaders_go_first(*state);
}

static void so_is_a_zone_whose_processes_are_gone(void **state)
{
    struct cluster *k = *state;
    for (broker_id id = 3; id <= BROKERS; id += 3)
        session_of(k, id)->gone = true;
    for (broker_id id = 3; id <= BROKERS; id += 3) {
        cluster_gone(k, id);
        assert_int_equal(k->records.count, 1);
    }
    assert_leaders_go_first(k);
}

static void another_controller_goes_on_from_a_snapshot(void **state)
{
    struct cluster *k = *state;
    (void)expire_zone(k);
    (void)step(k);
    struct errmsg msg;
    struct image *loaded = history_through_snapshot(k->img, &msg);
    image_unref(k->img);
    k->img = loaded;
    controller_sessions_reset(&k->sessions, k->c.now);
    assert_leaders_go_first(k);
}

static void a_broker_that_returns_keeps_the_places_that_it_has_not_left(void **state)
{
    struct cluster *k = *state;
    (void)expire_zone(k);
    (void)step(k);
    assert_false(cluster_beat(k, 6, false, false).is_fenced);
    int64_t kept = image_set_count(k->img, IMAGE_SET_ISR, 6);
    (void)finish(k);
    assert_true(kept > 0);
    assert_int_equal(zone_count(k, IMAGE_SET_ISR), kept);
}

static int16_t unregister(struct cluster *k, broker_id id)
{
    struct kp_unregister_broker_response out;
    controller_unregister_broker(cluster_op(k), &(struct kp_unregister_broker_request){.broker_id = id}, &out,
                                 &k->records);
    cluster_commit(k);
    return out.error_code;
}

static void a_broker_is_not_unregistered_with_more_isrs_than_that_batch_can_change(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(cluster_create(k, "wide", 6000, BROKERS), KE_NONE);
    (void)expire_zone(k);
    assert_int_equal(unregister(k, 3), KE_REQUEST_TIMED_OUT);
    while (image_set_count(k->img, IMAGE_SET_ISR, 3) > 9000)
        assert_true(step(k) > 0);
    assert_int_equal(unregister(k, 3), KE_NONE);
    assert_int_equal(image_set_count(k->img, IMAGE_SET_ISR, 3), 0);
}

static void several_members_leave_with_one_record_and_stay_eligible(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "two", (int32_t[]){3, 6, 1}, 3);
    cluster_create_on(k, "all", (int32_t[]){6, 3, 9}, 3);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "two", "min.insync.replicas", "2");
    (void)expire_zone(k);
    assert_int_equal(finish(k), PARTITIONS + 2);
    const struct image_partition *two = cluster_part(k, "two", 0), *all = cluster_part(k, "all", 0);
    assert_true(two->leader == 1 && two->isr_count == 1 && two->elr_count == 2);
    assert_true(all->leader == LEADER_NONE && all->isr_count == 0 && all->elr_count == 3);
    assert_int_equal(partition_last_elr(all)[0], 6);
    (void)cluster_beat(k, 9, false, false);
    assert_int_equal(cluster_part(k, "all", 0)->leader, 9);
    assert_int_equal(cluster_part(k, "all", 0)->recovery, RECOVERY_RECOVERED);
}

// The ISR is 3 and 6, broker 2 is eligible, and broker 1 is behind.
static void lose_isr_beside_an_eligible_replica(struct cluster *k)
{
    cluster_create_on(k, "p", (int32_t[]){3, 6, 1, 2}, 4);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "p", "min.insync.replicas", "3");
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "p", "unclean.leader.election.enable", "true");
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "p", (broker_id[]){3, 6, 2}, 3)).error_code,
                     KE_NONE);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "p", (broker_id[]){3, 6}, 2)).error_code, KE_NONE);
    (void)expire_zone(k);
}

static void an_eligible_replica_leads_before_an_unclean_one(void **state)
{
    struct cluster *k = *state;
    lose_isr_beside_an_eligible_replica(k);
    (void)finish(k);
    assert_int_equal(cluster_part(k, "p", 0)->leader, 2);
    assert_int_equal(cluster_part(k, "p", 0)->recovery, RECOVERY_RECOVERED);
}

static void it_also_does_if_the_leader_registers_again_before_its_step(void **state)
{
    struct cluster *k = *state;
    lose_isr_beside_an_eligible_replica(k);
    assert_int_equal(cluster_register(k, cluster_registration(k, 3, 1003, "r0")), KE_NONE);
    const struct image_partition *p = cluster_part(k, "p", 0);
    assert_int_equal(p->leader, 2);
    assert_int_equal(p->recovery, RECOVERY_RECOVERED);
    assert_true(p->elr_count == 1 && partition_elr(p)[0] == 6);
}

static void move(struct cluster *k, const broker_id *target, int32_t count)
{
    reassignment__start(cluster_op(k), image_topic_named(k->img, SLICE_LIT("p")), 0,
                        broker_list_of(target, count), &k->records);
    cluster_commit(k);
}

static void a_move_does_not_end_on_departing_replicas(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "p", (int32_t[]){1, 2}, 2);
    move(k, (broker_id[]){3, 6}, 2);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "p", (broker_id[]){1, 2, 3, 6}, 4)).error_code,
                     KE_NONE);
    assert_int_equal(partition_successor(cluster_part(k, "p", 0)), 3);
    (void)expire_zone(k);
    assert_true(cluster_beat(k, 2, true, false).is_fenced);
    (void)finish(k);
    assert_int_equal(cluster_part(k, "p", 0)->leader, 1);
}

static void a_cancellation_keeps_the_only_copy_outside_the_zone(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "p", (int32_t[]){3, 6}, 2);
    move(k, (broker_id[]){1, 2}, 2);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "p", (broker_id[]){3, 6, 1}, 3)).error_code,
                     KE_NONE);
    (void)expire_zone(k);
    const struct image_topic *t = image_topic_named(k->img, SLICE_LIT("p"));
    assert_int_equal(reassignment__cancel(cluster_op(k), t, 0, &k->records).code, KE_NONE);
    cluster_commit(k);
    (void)finish(k);
    assert_int_equal(cluster_part(k, "p", 0)->leader, 1);
}

static void the_leaders_still_move_if_the_elr_is_turned_off(void **state)
{
    struct cluster *k = *state;
    (void)expire_zone(k);
    cluster_feature(k, FEATURE_ELR, 0);
    assert_true(departures_pending(k->img));
    (void)finish(k);
    assert_int_equal(zone_count(k, IMAGE_SET_LEADER), 0);
    assert_int_equal(image_set_count(k->img, IMAGE_SET_LEADER, LEADER_NONE), 0);
    assert_false(departures_pending(k->img));
}

static void without_the_elr_an_unregistered_broker_is_left_as_no_leader(void **state)
{
    struct cluster *k = *state;
    cluster_feature(k, FEATURE_ELR, 0);
    for (int i = 0; i < CONTROLLER_RECORDS_MAX; i++)
        cluster_create_on(k, arena_printf(&k->arena, "p%d", i), (int32_t[]){3, 1}, 2);
    name_zone(k, NODE_LIVENESS_MISSING);
    assert_int_equal(judge_zone(k), 3);
    while (unregister(k, 3) != KE_NONE)
        assert_true(step(k) > 0);
    assert_int_equal(image_set_count(k->img, IMAGE_SET_LEADER, 3), 0);
}

static void without_the_elr_the_last_members_stay_in_the_isr(void **state)
{
    struct cluster *k = *state;
    cluster_feature(k, FEATURE_ELR, 0);
    cluster_create_on(k, "p", (int32_t[]){3, 6, 1}, 3);
    name_zone(k, NODE_LIVENESS_MISSING);
    assert_int_equal(judge_zone(k), 3);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "p", (broker_id[]){3, 6}, 2)).error_code,
                     KE_INELIGIBLE_REPLICA);
    cluster_gone(k, 1);
    (void)finish(k);
    const struct image_partition *p = cluster_part(k, "p", 0);
    assert_true(p->leader == LEADER_NONE && partition_in_isr(p, 3) && partition_in_isr(p, 6));
    assert_int_equal(zone_count(k, IMAGE_SET_LEADER), 0);
}

static void silent_brokers_that_an_isr_needs_stay_unfenced_and_give_up_leaders_first(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "inside", (int32_t[]){3, 6, 9}, 3);
    name_zone(k, NODE_LIVENESS_MISSING);
    int64_t led = zone_count(k, IMAGE_SET_LEADER);
    assert_int_equal(judge_zone(k), led - 1);
    assert_int_equal(zone_count(k, IMAGE_SET_LEADER), 1);
    assert_int_equal(judge_zone(k), PARTITIONS - (led - 1));
    assert_int_equal(cluster_part(k, "inside", 0)->isr_count, 3);
    assert_false(image_broker(k->img, 3)->fenced || departures_pending(k->img));
}

static void a_survey_of_penalties_pauses_and_leaves_out_brokers_that_are_down(void **state)
{
    struct cluster *k = *state;
    name_zone(k, NODE_LIVENESS_ALIVE);
    int64_t from = 0, visited = 0;
    do {
        int64_t part = election_penalty_survey(cluster_op(k), &from);
        assert_true(part < PARTITIONS);
        visited += part;
    } while (from > 0);
    assert_int_equal(visited, PARTITIONS);
    assert_true(session_of(k, 9)->has_successor);
    cluster_create_on(k, "change", (int32_t[]){1}, 1);
    (void)election_penalty_survey(cluster_op(k), &from);
    assert_true(from > 0);
    name_zone(k, NODE_LIVENESS_MISSING);
    assert_int_equal(election_penalty_survey(cluster_op(k), &from), 0);
    assert_int_equal(from, 0);
}

TEST_GROUP("departures")
{
#define T(name) cmocka_unit_test_setup_teardown(name, start, stop)
    const struct CMUnitTest tests[] = {
        T(a_zone_without_sessions_is_fenced_together_and_loses_its_leaders_first),
        T(so_is_a_silent_zone),
        T(so_is_a_zone_whose_processes_are_gone),
        T(another_controller_goes_on_from_a_snapshot),
        T(a_broker_that_returns_keeps_the_places_that_it_has_not_left),
        T(a_broker_is_not_unregistered_with_more_isrs_than_that_batch_can_change),
        T(several_members_leave_with_one_record_and_stay_eligible),
        T(an_eligible_replica_leads_before_an_unclean_one),
        T(it_also_does_if_the_leader_registers_again_before_its_step),
        T(a_move_does_not_end_on_departing_replicas),
        T(a_cancellation_keeps_the_only_copy_outside_the_zone),
        T(the_leaders_still_move_if_the_elr_is_turned_off),
        T(without_the_elr_an_unregistered_broker_is_left_as_no_leader),
        T(without_the_elr_the_last_members_stay_in_the_isr),
        T(silent_brokers_that_an_isr_needs_stay_unfenced_and_give_up_leaders_first),
        T(a_survey_of_penalties_pauses_and_leaves_out_brokers_that_are_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
