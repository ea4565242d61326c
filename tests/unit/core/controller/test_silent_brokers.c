// SPDX-License-Identifier: Apache-2.0
// The liveness check, quick fencing and the reasons for fencing.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/controller/departures.h"
#include "core/controller/silent_brokers.h"
#include "core/metadata/fence_reason.h"
#include "core/protocol/kraft_tags.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define TIMEOUT_MS 250
#define POLL_MS (TIMEOUT_MS / LIVENESS_CHECK_POLLS_PER_TIMEOUT)

// ---- liveness check ----
struct caller {
    struct liveness_check table; // node 2 has answered
    mono_us now;                 // a second later at first
    unsigned questions;          // asked so far
};

static int start_caller(void **state)
{
    struct caller *c = *state = calloc(1, sizeof *c);
    liveness_check_init(&c->table);
    liveness_check_answered(&c->table, 2, uuid_number(2), 1000000);
    c->now = 2000000;
    return 0;
}

static int stop_caller(void **state)
{
    liveness_check_fini(&((struct caller *)*state)->table);
    free(*state);
    return 0;
}

static enum node_liveness poll_after(struct caller *c, uint32_t ms)
{
    c->now += (mono_us)ms * 1000;
    struct liveness_check_result r = liveness_check_poll(&c->table, 2, NULL, TIMEOUT_MS, c->now);
    c->questions += r.ask;
    return r.liveness;
}

static uint32_t ms_until_missing(struct caller *c)
{
    uint32_t ms = POLL_MS;
    while (poll_after(c, POLL_MS) != NODE_LIVENESS_MISSING && ms < 10 * TIMEOUT_MS)
        ms += POLL_MS;
    return ms;
}

static void a_node_is_missing_one_timeout_after_the_question(void **state)
{
    struct caller *c = *state;
    assert_int_equal(poll_after(c, 0), NODE_LIVENESS_ASKED);
    assert_int_equal(ms_until_missing(c), TIMEOUT_MS);
    assert_int_equal(c->questions, 1);
    liveness_check_answered(&c->table, 2, uuid_number(2), c->now);
    assert_int_equal(poll_after(c, POLL_MS), NODE_LIVENESS_ALIVE);
}

static void a_node_that_answers_late_but_in_time_is_never_missing(void **state)
{
    struct caller *c = *state;
    for (unsigned round = 1; round <= 20; round++) {
        while (c->questions < round)
            assert_int_not_equal(poll_after(c, POLL_MS), NODE_LIVENESS_MISSING);
        for (uint32_t ms = POLL_MS; ms < TIMEOUT_MS; ms += POLL_MS)
            assert_int_not_equal(poll_after(c, POLL_MS), NODE_LIVENESS_MISSING);
        liveness_check_answered(&c->table, 2, uuid_number(2), c->now);
    }
}

static void one_heartbeat_restarts_the_wait_and_a_second_excuses_the_node(void **state)
{
    struct caller *c = *state;
    (void)ms_until_missing(c);
    liveness_check_heard(&c->table, 2, c->now);
    assert_int_equal(ms_until_missing(c), TIMEOUT_MS);
    liveness_check_heard(&c->table, 2, c->now);
    assert_int_equal(poll_after(c, POLL_MS), NODE_LIVENESS_UNKNOWN);
}

static void a_paused_controller_waits_the_whole_timeout_again(void **state)
{
    struct caller *c = *state;
    for (uint32_t ms = 0; ms < TIMEOUT_MS; ms += POLL_MS)
        assert_int_equal(poll_after(c, POLL_MS), NODE_LIVENESS_ASKED);
    assert_int_equal(poll_after(c, TIMEOUT_MS), NODE_LIVENESS_ASKED);
    assert_int_equal(ms_until_missing(c), TIMEOUT_MS);
}

static void a_verdict_outlasts_a_short_pause_but_not_a_long_one(void **state)
{
    struct caller *c = *state;
    (void)ms_until_missing(c);
    assert_int_equal(poll_after(c, TIMEOUT_MS), NODE_LIVENESS_ASKED);
    assert_int_equal(ms_until_missing(c), POLL_MS);
    assert_int_equal(poll_after(c, 5 * TIMEOUT_MS), NODE_LIVENESS_ASKED);
    assert_int_equal(ms_until_missing(c), TIMEOUT_MS);
}

static uint32_t ms_until_no_pause(struct caller *c)
{
    uint32_t ms = 0;
    for (; liveness_check_may_be_paused(&c->table, 2, 2000, c->now); ms += POLL_MS)
        (void)poll_after(c, POLL_MS);
    return ms;
}

static void a_pause_counts_from_the_question_whatever_heartbeat_was_under_way(void **state)
{
    struct caller *c = *state;
    (void)poll_after(c, 0);
    assert_int_equal(ms_until_missing(c), TIMEOUT_MS);
    liveness_check_heard(&c->table, 2, c->now);
    assert_int_equal(ms_until_no_pause(c), 2000 - TIMEOUT_MS);
}

static void a_node_that_has_hung_up_is_not_paused_until_it_answers_again(void **state)
{
    struct caller *c = *state;
    liveness_check_hung_up(&c->table, 2);
    (void)ms_until_missing(c);
    assert_int_equal(ms_until_no_pause(c), 0);
    liveness_check_answered(&c->table, 2, uuid_number(2), c->now);
    (void)poll_after(c, TIMEOUT_MS);
    assert_int_equal(ms_until_no_pause(c), 2000);
}

static void only_the_process_that_has_answered_takes_part(void **state)
{
    struct caller *c = *state;
    struct uuid other = uuid_number(3);
    assert_int_equal(liveness_check_poll(&c->table, 3, NULL, TIMEOUT_MS, c->now).liveness,
                     NODE_LIVENESS_UNKNOWN);
    assert_int_equal(liveness_check_poll(&c->table, 2, &other, TIMEOUT_MS, c->now).liveness,
                     NODE_LIVENESS_UNKNOWN);
    assert_int_equal(poll_after(c, 60000), NODE_LIVENESS_UNKNOWN);
}

static void the_table_is_bounded_and_makes_room_again(void **state)
{
    struct caller *c = *state;
    for (node_id id = 10; id < 10 + 2 * LIVENESS_CHECK_NODES_MAX; id++)
        liveness_check_answered(&c->table, id, UUID_ZERO, c->now);
    assert_int_equal(hmap_count(&c->table.nodes), LIVENESS_CHECK_NODES_MAX);
    liveness_check_answered(&c->table, 5, UUID_ZERO, c->now + 60000000);
    assert_int_equal(hmap_count(&c->table.nodes), 1);
}

// ---- fencing; the controller is on node 1 ----
static void set_liveness(struct cluster *k, broker_id id, enum node_liveness liveness)
{
    controller_session_of(&k->sessions, id, image_broker(k->img, id)->epoch)->liveness = liveness;
}

static void add_brokers(struct cluster *k, broker_id first, broker_id last)
{
    cluster_brokers(k, first, last);
    for (broker_id id = first; id <= last; id++)
        set_liveness(k, id, NODE_LIVENESS_ALIVE);
}

static int start(void **state)
{
    struct cluster *k = *state = malloc(sizeof *k);
    cluster_init(k);
    add_brokers(k, 1, 3);
    cluster_create_on(k, "led", (int32_t[]){3, 1, 2}, 3);
    cluster_create_on(k, "followed", (int32_t[]){1, 2, 3}, 3);
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    free(*state);
    return 0;
}

static void report(struct cluster *k, broker_id witness, const broker_id *silent, size_t count)
{
    struct kp_broker_heartbeat_request in;
    struct kp_broker_heartbeat_response out;
    kp_broker_heartbeat_request_init(&in);
    in.broker_id = witness;
    in.broker_epoch = image_broker(k->img, witness)->epoch;
    in.current_metadata_offset = image_offset(k->img);
    uint8_t *ids = arena_alloc(&k->arena, 4 * count);
    for (size_t i = 0; i < count; i++)
        bytes_store_be32(ids + 4 * i, (uint32_t)silent[i]);
    kp_tag_add(&in.unknown_tags, KP_TAG_SILENT_BROKERS, slice_of(ids, 4 * count), &k->arena);
    controller_broker_heartbeat(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
}

static void fall_silent(struct cluster *k, broker_id id, broker_id witness)
{
    set_liveness(k, id, NODE_LIVENESS_MISSING);
    report(k, witness, &id, 1);
}

// Returns the number of records.
static uint32_t decide(struct cluster *k, broker_id id)
{
    controller_fence_silent_broker(cluster_op(k), id, image_broker(k->img, id)->epoch, &k->records);
    cluster_commit(k);
    return k->records.count;
}

static void assert_reason(struct cluster *k, broker_id id, enum fence_reason reason)
{
    struct errmsg msg;
    struct image *loaded = history_through_snapshot(k->img, &msg);
    assert_int_equal(image_broker(k->img, id)->fenced, reason != FENCE_NONE);
    assert_int_equal(image_broker(k->img, id)->fence_reason, reason);
    assert_int_equal(image_broker(loaded, id)->fence_reason, reason);
    image_unref(loaded);
}

static void a_large_broker_is_fenced_at_once_and_loses_its_leaders_first(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(cluster_create(k, "a", 6000, 3), KE_NONE);
    assert_int_equal(cluster_create(k, "b", 6000, 3), KE_NONE);
    fall_silent(k, 3, 2);
    assert_int_equal(decide(k, 3), 1);
    assert_true(image_broker(k->img, 3)->fenced);
    controller_sessions_reset(&k->sessions, k->c.now);
    for (int batch = 0; batch < 5; batch++) { // the first two for its leaders
        assert_true(image_set_count(k->img, IMAGE_SET_ISR, 3) > 0);
        departures_step(cluster_op(k), &k->records);
        cluster_commit(k);
        assert_true(batch == 0 || image_set_count(k->img, IMAGE_SET_LEADER, 3) == 0);
    }
    assert_int_equal(image_set_count(k->img, IMAGE_SET_ISR, 3), 0);
}

static void a_broker_that_both_miss_is_fenced_and_may_return(void **state)
{
    struct cluster *k = *state;
    fall_silent(k, 3, 2);
    assert_true(silent_brokers_suspected(cluster_op(k)));
    (void)decide(k, 3);
    assert_reason(k, 3, FENCE_SILENT);
    assert_int_equal(cluster_part(k, "led", 0)->leader, 1);
    assert_false(partition_in_isr(cluster_part(k, "followed", 0), 3));
    assert_false(silent_brokers_suspected(cluster_op(k)));
    (void)cluster_beat(k, 3, false, false);
    assert_int_equal(decide(k, 3), 0);
    assert_reason(k, 3, FENCE_NONE);
}

static void a_broker_that_may_be_paused_leaves_only_where_it_is_a_last_follower_to_spare(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "leads-pair", (int32_t[]){3, 1}, 2);
    cluster_create_on(k, "pair", (int32_t[]){1, 3}, 2);
    cluster_create_on(k, "strict-pair", (int32_t[]){1, 3}, 2);
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "strict-pair", "min.insync.replicas", "2");
    fall_silent(k, 3, 2);
    struct controller_session *s = controller_session_of(&k->sessions, 3, image_broker(k->img, 3)->epoch);
    s->may_be_paused = true;
    assert_int_equal(decide(k, 3), 1);
    assert_false(partition_in_isr(cluster_part(k, "pair", 0), 3));
    assert_int_equal(decide(k, 3), 0);
    assert_reason(k, 3, FENCE_NONE);
    s->may_be_paused = false;
    (void)decide(k, 3);
    assert_reason(k, 3, FENCE_SILENT);
}

static void neither_the_controller_nor_a_witness_decides_alone(void **state)
{
    struct cluster *k = *state;
    report(k, 2, (broker_id[]){3}, 1);
    for (enum node_liveness a = NODE_LIVENESS_UNKNOWN; a < NODE_LIVENESS_MISSING; a++) {
        set_liveness(k, 3, a);
        assert_int_equal(decide(k, 3), 0);
    }
    set_liveness(k, 3, NODE_LIVENESS_MISSING);
    (void)cluster_beat(k, 2, false, false); // no longer names it
    assert_int_equal(decide(k, 3), 0);
}

static void a_witness_must_be_present_and_on_another_node(void **state)
{
    struct cluster *k = *state;
    add_brokers(k, 4, 5);
    fall_silent(k, 3, 1);
    assert_int_equal(decide(k, 3), 0);
    fall_silent(k, 3, 2);
    set_liveness(k, 2, NODE_LIVENESS_ASKED);
    assert_int_equal(decide(k, 3), 0);
}

static void most_brokers_are_never_fenced_together_or_one_by_one(void **state)
{
    struct cluster *k = *state;
    add_brokers(k, 4, 5);
    cluster_create_on(k, "wide", (int32_t[]){5, 4, 3, 2, 1}, 5);
    for (broker_id id = 3; id <= 5; id++)
        set_liveness(k, id, NODE_LIVENESS_MISSING);
    report(k, 2, (broker_id[]){3, 4, 5}, 3);
    for (broker_id id = 3; id <= 5; id++)
        assert_int_equal(decide(k, id), 0);
    set_liveness(k, 3, NODE_LIVENESS_ALIVE);
    (void)decide(k, 5);
    (void)decide(k, 4);
    assert_int_equal(cluster_part(k, "wide", 0)->leader, 3);
    set_liveness(k, 3, NODE_LIVENESS_MISSING);
    assert_int_equal(decide(k, 3), 0);
}

static void retired_brokers_do_not_count(void **state)
{
    struct cluster *k = *state;
    add_brokers(k, 4, 7);
    for (broker_id id = 4; id <= 7; id++)
        (void)cluster_beat(k, id, false, true);
    fall_silent(k, 3, 2);
    (void)decide(k, 3);
    assert_reason(k, 3, FENCE_SILENT);
}

static void the_last_in_sync_replica_waits_for_its_session_while_the_rest_moves(void **state)
{
    struct cluster *k = *state;
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    fall_silent(k, 3, 2);
    assert_int_equal(decide(k, 3), 2);
    assert_reason(k, 3, FENCE_NONE);
    assert_int_equal(cluster_part(k, "alone", 0)->leader, 3);
    assert_int_equal(cluster_part(k, "led", 0)->leader, 1);
    assert_int_equal(decide(k, 3), 0);
    k->c.now = 9000000;
    controller_expire_sessions(cluster_op(k), &k->records);
    cluster_commit(k);
    assert_reason(k, 3, FENCE_SESSION_EXPIRED);
}

static void a_partition_does_not_move_to_a_replica_that_is_suspected_too(void **state)
{
    struct cluster *k = *state;
    add_brokers(k, 4, 5);
    cluster_create_on(k, "pair", (int32_t[]){3, 4}, 2);
    fall_silent(k, 3, 2);
    set_liveness(k, 4, NODE_LIVENESS_ASKED);
    (void)decide(k, 3);
    assert_int_equal(cluster_part(k, "pair", 0)->isr_count, 2);
    set_liveness(k, 4, NODE_LIVENESS_UNKNOWN); // an older release, which nobody misses
    (void)decide(k, 3);
    assert_int_equal(cluster_part(k, "pair", 0)->leader, 4);
    assert_reason(k, 3, FENCE_SILENT);
}

static void a_heartbeat_cannot_name_more_than_the_limit(void **state)
{
    struct cluster *k = *state;
    broker_id many[2 * SESSION_MISSED_MAX] = {-7, 2};
    many[SESSION_MISSED_MAX] = 3;
    report(k, 2, many, sizeof many / sizeof *many);
    assert_false(silent_brokers_suspected(cluster_op(k)));
}

static void every_fencing_has_its_reason(void **state)
{
    struct cluster *k = *state;
    add_brokers(k, 4, 4);
    cluster_gone(k, 1);
    assert_reason(k, 1, FENCE_PROCESS_GONE);
    (void)cluster_beat(k, 2, true, false);
    assert_reason(k, 2, FENCE_REQUESTED);
    assert_int_equal(cluster_register(k, cluster_registration(k, 3, 903, "r0")), KE_NONE);
    assert_reason(k, 3, FENCE_RESTARTED);
    (void)cluster_beat(k, 4, false, true);
    assert_reason(k, 4, FENCE_SHUTDOWN);
}

static void a_pause_of_the_controller_counts_against_no_session(void **state)
{
    struct cluster *k = *state;
    k->c.now = 62000000;
    controller_sessions_extend(&k->sessions, 60000000, k->c.now);
    controller_expire_sessions(cluster_op(k), &k->records);
    assert_int_equal(k->records.count, 0);
    k->c.now += 7000000;
    controller_expire_sessions(cluster_op(k), &k->records);
    cluster_commit(k);
    assert_reason(k, 2, FENCE_SESSION_EXPIRED);
}

TEST_GROUP("silent_brokers")
{
#define R(name) cmocka_unit_test_setup_teardown(name, start_caller, stop_caller)
#define T(name) cmocka_unit_test_setup_teardown(name, start, stop)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_large_broker_is_fenced_at_once_and_loses_its_leaders_first, start,
                                        stop),
        R(a_node_is_missing_one_timeout_after_the_question),
        R(a_node_that_answers_late_but_in_time_is_never_missing),
        R(one_heartbeat_restarts_the_wait_and_a_second_excuses_the_node),
        R(a_paused_controller_waits_the_whole_timeout_again),
        R(a_verdict_outlasts_a_short_pause_but_not_a_long_one),
        R(only_the_process_that_has_answered_takes_part),
        R(a_pause_counts_from_the_question_whatever_heartbeat_was_under_way),
        R(a_node_that_has_hung_up_is_not_paused_until_it_answers_again),
        R(the_table_is_bounded_and_makes_room_again),
        T(a_broker_that_both_miss_is_fenced_and_may_return),
        T(a_broker_that_may_be_paused_leaves_only_where_it_is_a_last_follower_to_spare),
        T(neither_the_controller_nor_a_witness_decides_alone),
        T(a_witness_must_be_present_and_on_another_node),
        T(most_brokers_are_never_fenced_together_or_one_by_one),
        T(retired_brokers_do_not_count),
        T(the_last_in_sync_replica_waits_for_its_session_while_the_rest_moves),
        T(a_partition_does_not_move_to_a_replica_that_is_suspected_too),
        T(a_heartbeat_cannot_name_more_than_the_limit),
        T(every_fencing_has_its_reason),
        T(a_pause_of_the_controller_counts_against_no_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
