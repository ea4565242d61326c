// SPDX-License-Identifier: Apache-2.0
// A leader's decisions in a planned change of leader.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/replica_rules/partition_state.h"
#include "tests/unit/test_group.h"

#define NOW 100000
#define SOON_MS 1000 // into a stop

static const broker_id all[] = {1, 2, 3};
static struct partition_state s;
static broker_id proposed[3];
static int32_t proposed_count;

// Broker 1 leads with a minimum of 2, and has inherited a log that is committed up to 100. The first
// `isr_count` replicas are in sync, and the next `elr_count` are eligible.
static void lead(log_offset inherited_end, int32_t isr_count, int32_t elr_count)
{
    partition_state_init(&s, 1, 0, inherited_end, 100);
    s.min_isr = 2;
    struct partition_assignment a = {.leader = 1,
                                     .replicas = all,
                                     .replicas_count = 3,
                                     .isr = all,
                                     .isr_count = isr_count,
                                     .elr = all + isr_count,
                                     .elr_count = elr_count};
    (void)partition_state_apply(&s, &a, NOW);
    partition_state_set_broker(&s, 2, true, 12);
    partition_state_set_broker(&s, 3, true, 13);
}

static void acknowledge(log_offset end)
{
    (void)partition_state_appended(&s, end, NOW);
    ack_lease_acknowledged(&s, end);
}

static void fetch(broker_id id, log_offset offset)
{
    (void)partition_state_fetched(&s, id, 10 + id, offset, offset, 0, NOW);
}

static void fence(broker_id id)
{
    partition_state_set_broker(&s, id, false, 10 + id);
}

static enum stop_step stop(int64_t waited_ms)
{
    s.hand_over.stopping = true;
    return hand_over_stop_step(&s, waited_ms, proposed, &proposed_count);
}

static int tear_down(void **unused)
{
    partition_state_fini(&s);
    return 0;
}

static void the_named_successor_is_proposed_once_it_has_what_was_acknowledged(void **unused)
{
    lead(100, 3, 0);
    acknowledge(200);
    hand_over_ask(&s, 2, NOW);
    (void)partition_state_appended(&s, 300, NOW);
    fetch(3, 300);
    fetch(2, 199);
    assert_int_equal(hand_over_named_successor(&s), -1);
    fetch(2, 200);
    assert_int_equal(hand_over_named_successor(&s), 2);
}

static void a_successor_needs_what_an_earlier_leader_may_have_acknowledged(void **unused)
{
    lead(200, 3, 0);
    hand_over_ask(&s, 2, NOW);
    fetch(2, 150);
    assert_int_equal(hand_over_named_successor(&s), -1);
    fetch(2, 200);
    assert_int_equal(hand_over_named_successor(&s), 2);
}

static void a_slow_successor_holds_the_answers_only_for_a_while(void **unused)
{
    lead(100, 3, 0);
    assert_false(hand_over_holds_acks(&s, NOW));
    hand_over_ask(&s, 2, NOW);
    hand_over_ask(&s, 2, NOW + 1);
    assert_true(hand_over_holds_acks(&s, NOW + HAND_OVER_HOLD_MS - 1));
    assert_false(hand_over_holds_acks(&s, NOW + HAND_OVER_HOLD_MS));
    assert_true(hand_over_holds_acks(&s, NOW + HAND_OVER_RETRY_MS));
}

static void answers_wait_for_a_proposed_successor_even_if_it_is_absent(void **unused)
{
    lead(100, 3, 0);
    fetch(2, 100);
    partition_state_propose_shrink(&s, &all[1], 1);
    partition_state_set_standing(&s, 2, (struct follower_standing){.absent = true});
    (void)partition_state_appended(&s, 200, NOW);
    fetch(3, 200);
    assert_true(hand_over_holds_acks(&s, NOW));
    assert_int_equal(ack_lease_replicated(&s), 100);
}

static void a_stop_without_early_answers_waits_for_nobody(void **unused)
{
    lead(100, 3, 0);
    (void)partition_state_appended(&s, 200, NOW);
    assert_int_equal(stop(0), STOP_READY);
}

static void a_stop_hands_over_past_a_slow_follower(void **unused)
{
    lead(100, 3, 0);
    acknowledge(200);
    fetch(2, 150);
    assert_int_equal(stop(SOON_MS), STOP_WAIT);
    fetch(3, 200);
    assert_int_equal(stop(SOON_MS), STOP_HAND_OVER);
    assert_int_equal(proposed[0], 3);
    fetch(2, 200);
    assert_int_equal(stop(SOON_MS), STOP_READY);
}

static void a_stop_waits_for_an_eligible_follower_until_its_time_limit(void **unused)
{
    lead(100, 1, 1);
    acknowledge(200);
    fetch(2, 150);
    assert_int_equal(stop(HAND_OVER_STOP_MS - 1), STOP_WAIT);
    assert_int_equal(ack_lease_replicated(&s), 150);
    assert_int_equal(hand_over_stop_progress(&s, NOW), STOP_PROGRESS_COPYING);
    assert_int_equal(stop(HAND_OVER_STOP_MS), STOP_DISQUALIFY);
    assert_int_equal(proposed_count, 1);
    partition_state_propose_shrink(&s, proposed, proposed_count);
    assert_true(hand_over_disqualifies(&s));
}

static void a_stop_disqualifies_at_once_if_no_follower_runs(void **unused)
{
    lead(100, 1, 1);
    acknowledge(200);
    fence(2);
    fence(3);
    assert_int_equal(stop(0), STOP_DISQUALIFY);
}

static void a_follower_that_is_away_stays_eligible_beside_inherited_records(void **unused)
{
    lead(200, 1, 1);
    fence(2);
    assert_int_equal(stop(0), STOP_READY);
}

// Broker 2 has handed over while broker 3 lagged, and both have stopped since.
static void only_the_predecessor_is_trusted_with_inherited_records(void **unused)
{
    partition_state_init(&s, 1, 0, 200, 100);
    struct partition_assignment a = {
        .leader = 2, .replicas = all, .replicas_count = 3, .isr = all, .isr_count = 3};
    s.min_isr = 2;
    (void)partition_state_apply(&s, &a, NOW);
    a.leader = a.epoch = a.partition_epoch = a.isr_count = a.elr_count = 1;
    a.elr = &all[2];
    (void)partition_state_apply(&s, &a, NOW);
    assert_int_equal(stop(0), STOP_DISQUALIFY);
    a.partition_epoch++;
    a.elr = &all[1];
    (void)partition_state_apply(&s, &a, NOW);
    assert_int_equal(stop(0), STOP_READY);
}

// Broker 1 is fenced for a moment while broker 2 is down, and is elected again.
static void a_time_without_a_leader_does_not_erase_what_was_acknowledged(void **unused)
{
    lead(100, 1, 1);
    acknowledge(200);
    struct partition_assignment a = {.leader = -1,
                                     .epoch = 1,
                                     .partition_epoch = 1,
                                     .replicas = all,
                                     .replicas_count = 3,
                                     .elr = all,
                                     .elr_count = 2};
    (void)partition_state_apply(&s, &a, NOW);
    a.epoch = a.partition_epoch = 2;
    a.leader = a.isr_count = a.elr_count = 1;
    a.isr = all;
    a.elr = &all[1];
    (void)partition_state_apply(&s, &a, NOW);
    assert_int_equal(stop(0), STOP_DISQUALIFY);
}

// Broker 2 follows it as the leader.
static struct unacknowledged_tail give_way(void)
{
    struct partition_assignment a = {.leader = 2,
                                     .epoch = 1,
                                     .partition_epoch = 1,
                                     .replicas = all,
                                     .replicas_count = 3,
                                     .isr = all + 1,
                                     .isr_count = 2};
    (void)partition_state_appended(&s, 300, NOW);
    (void)partition_state_apply(&s, &a, NOW);
    return s.unacknowledged;
}

static void the_unacknowledged_tail_begins_behind_what_is_committed_inherited_or_answered(void **unused)
{
    lead(100, 3, 0);
    assert_int_equal(give_way().from, 100);
    assert_int_equal(s.unacknowledged.next_epoch, 1);
    partition_state_fini(&s);
    lead(150, 3, 0);
    assert_int_equal(give_way().from, 150);
    partition_state_fini(&s);
    lead(150, 3, 0);
    acknowledge(200);
    assert_int_equal(give_way().from, 200);
}

TEST_GROUP("hand_over")
{
#define T(test) cmocka_unit_test_teardown(test, tear_down)
    const struct CMUnitTest tests[] = {
        T(the_named_successor_is_proposed_once_it_has_what_was_acknowledged),
        T(a_successor_needs_what_an_earlier_leader_may_have_acknowledged),
        T(a_slow_successor_holds_the_answers_only_for_a_while),
        T(answers_wait_for_a_proposed_successor_even_if_it_is_absent),
        T(a_stop_without_early_answers_waits_for_nobody),
        T(a_stop_hands_over_past_a_slow_follower),
        T(a_stop_waits_for_an_eligible_follower_until_its_time_limit),
        T(a_stop_disqualifies_at_once_if_no_follower_runs),
        T(a_follower_that_is_away_stays_eligible_beside_inherited_records),
        T(only_the_predecessor_is_trusted_with_inherited_records),
        T(a_time_without_a_leader_does_not_erase_what_was_acknowledged),
        T(the_unacknowledged_tail_begins_behind_what_is_committed_inherited_or_answered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
