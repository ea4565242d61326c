// SPDX-License-Identifier: Apache-2.0
// What a leader decides about followers that are silent or full, and about acks=1.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/metadata/demotion.h"
#include "core/replica_rules/partition_state.h"
#include "tests/unit/test_group.h"

#define NOW 1000
#define PERIOD_MS 250

static const broker_id ids[] = {1, 2, 3, 4, 5};
static const struct follower_standing silent = {.silent = true}, barred = {.barred = true}, fine = {0};
static const struct follower_standing suspected = {.suspected = true}, absent = {.absent = true};
static const struct ack_lease_times times = {.period_ms = PERIOD_MS, .session_ms = 9000};
static struct partition_state s;
static broker_id left[5];

static void assign(leader_epoch epoch, int32_t replicas, int32_t in_sync)
{
    struct partition_assignment a = {.leader = 1,
                                     .epoch = epoch,
                                     .partition_epoch = s.partition_epoch + 1,
                                     .replicas = ids,
                                     .replicas_count = replicas,
                                     .isr = ids,
                                     .isr_count = in_sync};
    assert_int_not_equal(partition_state_apply(&s, &a, NOW), PARTITION_CHANGE_NONE);
}

static void fetch(broker_id id)
{
    (void)partition_state_fetched(&s, id, id, s.log_end, s.log_end, 0, NOW);
}

// Broker 1 leads, and all replicas are in sync at offset 100.
static void lead(int32_t replicas, int32_t min_isr)
{
    partition_state_fini(&s);
    partition_state_init(&s, 1, 0, 100, 100);
    assign(1, replicas, replicas);
    (void)partition_state_set_min_isr(&s, min_isr, NOW);
    for (broker_id id = 2; id <= replicas; id++) {
        partition_state_set_broker(&s, id, true, id);
        fetch(id);
    }
}

// A write that the followers up to `last` fetch.
static void write_to(broker_id last)
{
    (void)partition_state_appended(&s, s.log_end + 1, NOW);
    for (broker_id id = 2; id <= last; id++)
        fetch(id);
}

static int release(void **state)
{
    partition_state_fini(&s);
    return 0;
}

static void a_silent_follower_leaves_once_writes_wait_for_it_alone(void **state)
{
    lead(3, 2);
    partition_state_set_standing(&s, 3, silent);
    assert_int_equal(isr_without_silent(&s, left), 3);
    write_to(1);
    assert_int_equal(isr_without_silent(&s, left), 3);
    fetch(2);
    assert_int_equal(isr_without_silent(&s, left), 2);
    assert_memory_equal(left, ids, 2 * sizeof *ids);
}

static void a_slow_follower_stays(void **state)
{
    lead(3, 2);
    write_to(2);
    assert_int_equal(isr_without_silent(&s, left), 3);
}

static void the_isr_keeps_two_members_and_its_minimum(void **state)
{
    static const struct {
        int32_t replicas, min_isr, responsive, expected;
    } cases[] = {{2, 1, 1, 2}, {3, 1, 1, 3}, {3, 1, 2, 2}, {3, 3, 2, 3},
                 {5, 3, 3, 3}, {5, 4, 3, 5}, {5, 4, 4, 4}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        lead(cases[i].replicas, cases[i].min_isr);
        write_to(cases[i].responsive);
        for (broker_id id = cases[i].responsive + 1; id <= cases[i].replicas; id++)
            partition_state_set_standing(&s, id, silent);
        assert_int_equal(isr_without_silent(&s, left), cases[i].expected);
    }
}

static void the_high_watermark_waits_until_the_removal_is_committed_and_no_longer(void **state)
{
    lead(3, 2);
    write_to(2);
    partition_state_set_standing(&s, 3, silent);
    partition_state_propose_shrink(&s, left, isr_without_silent(&s, left));
    partition_state_note_removal(&s, ISR_REMOVAL_SILENT, NOW);
    assert_false(partition_state_refresh(&s, NOW));
    assert_int_equal(isr_without_silent(&s, left), 3); // one proposal at a time
    assign(1, 3, 2);
    assert_int_equal(s.high_watermark, 101);
    assert_int_equal(s.others[0].removal_reason, ISR_REMOVAL_NONE);
    assert_int_equal(s.others[1].removal_reason, ISR_REMOVAL_SILENT);
    partition_state_set_standing(&s, 3, fine);
    write_to(2);
    assert_int_equal(s.high_watermark, 102);
    assign(1, 3, 3);
    assert_int_equal(s.others[1].removal_reason, ISR_REMOVAL_NONE);
}

static void a_barred_follower_neither_joins_nor_delays_writes_unless_it_is_needed(void **state)
{
    lead(3, 2);
    assign(1, 3, 2);
    partition_state_set_standing(&s, 3, barred);
    fetch(3);
    assert_false(partition_state_may_expand(&s, 3));
    write_to(2);
    assert_int_equal(s.high_watermark, 101);
    fetch(3);
    partition_state_set_standing(&s, 2, silent);
    assert_true(partition_state_may_expand(&s, 3));
}

static void full_followers_leave_down_to_the_minimum(void **state)
{
    for (int32_t min_isr = 1; min_isr <= 3; min_isr++) {
        lead(3, min_isr);
        write_to(1);
        partition_state_set_disk_full(&s, 2);
        partition_state_set_disk_full(&s, 3);
        assert_int_equal(isr_without_full(&s, left), min_isr);
        assert_int_equal(left[0], 1);
    }
}

static void a_full_follower_delays_no_write_and_returns_once_it_has_written(void **state)
{
    lead(3, 2);
    write_to(2);
    partition_state_set_disk_full(&s, 3);
    (void)partition_state_fetched(&s, 3, 3, 100, 100, 0, NOW);
    assert_false(partition_state_may_expand(&s, 3));
    assign(1, 3, 2);
    assert_int_equal(s.high_watermark, 101);
    fetch(3);
    assert_true(partition_state_may_expand(&s, 3));
}

// Appends with acks=1, and returns whether the answer may leave at once.
static bool is_acked_at(time_ms now)
{
    (void)partition_state_appended(&s, s.log_end + 1, now);
    return ack_lease_covers(&s, times, now) || ack_lease_excuse(&s, times, now);
}

static void the_lease_lasts_while_all_followers_keep_up_with_a_stream(void **state)
{
    lead(3, 2);
    assert_false(is_acked_at(NOW));
    for (time_ms now = NOW + 1; now <= 2000; now++) {
        fetch(2);
        fetch(3);
        assert_true(is_acked_at(now));
    }
    fetch(2);
    assert_true(is_acked_at(2049));
    fetch(2);
    assert_false(is_acked_at(2050));
}

static void appends_with_rests_between_them_never_have_a_lease(void **state)
{
    lead(2, 1);
    for (time_ms now = NOW; now <= 2000; now += 3) {
        fetch(2);
        assert_false(is_acked_at(now));
    }
    assert_false(is_acked_at(2001)); // the follower is cut off
}

static void a_lease_does_not_outlive_the_leadership(void **state)
{
    lead(2, 1);
    (void)is_acked_at(NOW);
    fetch(2);
    assert_true(is_acked_at(NOW + 1));
    struct partition_assignment other = {.leader = 2,
                                         .epoch = 2,
                                         .partition_epoch = s.partition_epoch + 1,
                                         .replicas = ids,
                                         .replicas_count = 2,
                                         .isr = ids,
                                         .isr_count = 2};
    (void)partition_state_apply(&s, &other, NOW);
    assign(3, 2, 2);
    assert_false(is_acked_at(NOW + 2));
}

// The fetches that it reads on waking were sent before the pause.
static void a_paused_leader_has_no_lease(void **state)
{
    const time_ms jumps[] = {300, 2000, 60000, -500};
    for (size_t i = 0; i < sizeof jumps / sizeof *jumps; i++) {
        lead(2, 1);
        (void)is_acked_at(NOW);
        fetch(2);
        assert_false(is_acked_at(NOW + jumps[i]));
        assert_false(is_acked_at(NOW + jumps[i] + 1));
    }
}

static void a_slow_follower_is_excused_soon_and_a_suspected_one_when_the_suspicion_ends(void **state)
{
    lead(2, 1);
    assert_false(is_acked_at(NOW));
    assert_false(is_acked_at(NOW + 2 * PERIOD_MS - 1));
    assert_true(is_acked_at(NOW + 2 * PERIOD_MS));
    partition_state_set_standing(&s, 2, suspected);
    assert_false(is_acked_at(NOW + 3 * PERIOD_MS));
    assert_false(is_acked_at(NOW + 60000));
    partition_state_set_standing(&s, 2, fine);
    assert_true(is_acked_at(NOW + 60001));
}

static void a_first_write_waits_for_the_followers_that_are_not_absent(void **state)
{
    lead(3, 2);
    partition_state_set_standing(&s, 3, absent);
    assert_false(is_acked_at(NOW));
    fetch(2);
    assert_int_equal(ack_lease_replicated(&s), s.log_end);
    partition_state_set_standing(&s, 2, absent);
    assert_true(is_acked_at(NOW + 100));
}

static void a_long_period_holds_no_longer_than_a_session(void **state)
{
    const struct ack_lease_times patient = {.period_ms = 60000, .session_ms = 9000};
    lead(2, 1);
    assert_false(is_acked_at(NOW));
    assert_false(ack_lease_excuse(&s, patient, NOW + 8999));
    assert_true(ack_lease_excuse(&s, patient, NOW + 9000));
}

static void the_lease_needs_neither_the_minimum_nor_replicas_outside_the_isr(void **state)
{
    lead(3, 3);
    assign(1, 3, 2);
    assert_false(is_acked_at(NOW));
    fetch(2);
    assert_int_equal(ack_lease_replicated(&s), 101);
    assert_true(is_acked_at(NOW + 1));
    assign(1, 3, 1);
    assert_true(is_acked_at(NOW + 5000));
}

// Returns the wait in milliseconds, and lets it pass.
static uint64_t flap(struct rejoin_backoff *b, mono_us *now)
{
    rejoin_backoff_removed(b, PERIOD_MS, *now);
    rejoin_backoff_removed(b, PERIOD_MS, *now); // from another partition
    *now += 90000000;
    assert_true(rejoin_backoff_bars(b, *now));
    rejoin_backoff_returned(b, PERIOD_MS, *now);
    uint64_t ms = 0;
    for (; rejoin_backoff_bars(b, *now); *now += 1000)
        ms++;
    return ms;
}

static void the_wait_doubles_up_to_a_limit_and_is_forgiven(void **state)
{
    struct rejoin_backoff b = {0};
    mono_us now = 1;
    assert_false(rejoin_backoff_bars(&b, now));
    for (uint64_t ms = PERIOD_MS; ms <= 32000; ms *= 2)
        assert_int_equal(flap(&b, &now), ms);
    assert_int_equal(flap(&b, &now), 32000);
    now += 6000000;
    assert_int_equal(flap(&b, &now), 8000);
    now += 3600000000;
    for (int pause = 0; pause < 10; pause++, now += 2000000) // these are too rare to keep it out
        assert_int_equal(flap(&b, &now), PERIOD_MS);
}

static void a_demoted_follower_leaves_only_an_isr_that_can_do_without_it(void **state)
{
    static const struct {
        int32_t replicas, min_isr;
        bool racks[2]; // whether brokers 2 and 3 are in another rack than the leader
        int32_t left;
    } cases[] = {{3, 2, {0}, 2},           {3, 1, {0}, 2},          {2, 1, {0}, 2},          {3, 3, {0}, 3},
                 {3, 2, {true, false}, 3}, {3, 2, {true, true}, 2}, {3, 2, {false, true}, 2}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        lead(cases[i].replicas, cases[i].min_isr);
        for (int32_t k = 0; k < s.others_count && k < 2; k++)
            s.others[k].other_rack = cases[i].racks[k];
        s.others[0].demotion = DEMOTION_SLOW;
        assert_int_equal(isr_without_demoted(&s, left), cases[i].left);
    }
}

static void a_demoted_follower_is_not_waited_for_and_rejoins_where_it_is_needed(void **state)
{
    lead(3, 2);
    s.others[1].demotion = DEMOTION_PROBATION;
    assign(1, 3, 2);
    write_to(2);
    assert_int_equal(s.high_watermark, s.log_end);
    fetch(3);
    assert_false(partition_state_may_expand(&s, 3));
    partition_state_set_standing(&s, 2, silent);
    assert_true(partition_state_may_expand(&s, 3));
    partition_state_set_standing(&s, 2, fine);
    s.others[0].demotion = DEMOTION_HUNG;
    assert_int_equal(isr_without_demoted(&s, left), 2);
    assert_true(partition_state_may_expand(&s, 3));
    assign(1, 3, 3);
    assert_int_equal(isr_without_demoted(&s, left), 2);
    assert_int_equal(left[1], 3);
}

static void the_end_of_a_demotion_makes_no_write_wait_for_its_backlog(void **state)
{
    lead(3, 2);
    s.others[1].demotion = DEMOTION_SLOW;
    assign(1, 3, 2);
    write_to(2);
    s.others[1].demotion = DEMOTION_REJOINED;
    write_to(2);
    assert_int_equal(s.high_watermark, s.log_end);
    fetch(3);
    assert_true(partition_state_may_expand(&s, 3));
}

static void a_demoted_follower_rejoins_while_a_member_stops(void **state)
{
    for (broker_id stopping = 1; stopping <= 2; stopping++) {
        lead(3, 1);
        s.others[1].demotion = DEMOTION_MAINTENANCE;
        assign(1, 3, 2);
        assert_false(partition_state_may_expand(&s, 3));
        s.hand_over.stopping = stopping == 1;
        partition_state_set_broker(&s, 2, stopping != 2, 2);
        assert_true(partition_state_may_expand(&s, 3));
        assign(1, 3, 3);
        assert_int_equal(isr_without_demoted(&s, left), 3);
    }
}

static void a_follower_that_asks_for_the_same_records_again_is_known(void **state)
{
    lead(3, 2);
    write_to(2);
    (void)partition_state_fetched(&s, 3, 3, 100, 100, 0, NOW);
    assert_false(partition_state_refetches(&s, 3));
    partition_state_sent(&s, 3, 1000);
    for (int i = 0; i < 2; i++) {
        (void)partition_state_fetched(&s, 3, 3, 100, 100, 0, NOW);
        assert_true(partition_state_refetches(&s, 3));
    }
    fetch(3);
    assert_false(partition_state_refetches(&s, 3));
}

static void a_copy_is_timed_until_it_arrives(void **state)
{
    lead(3, 2);
    write_to(2);
    assert_int_equal(copy_timer_read(&s.others[0].timer, NOW + 500), 1);
    assert_int_equal(copy_timer_read(&s.others[1].timer, NOW + 500), 501);
    (void)partition_state_fetched(&s, 3, 3, s.log_end, s.log_end, 0, NOW + 700);
    assert_int_equal(copy_timer_read(&s.others[1].timer, NOW + 1500), 701);
    assert_int_equal(copy_timer_read(&s.others[1].timer, NOW + 2500), 0);
}

static int32_t slow_percent(struct copy_timer *t, time_ms now)
{
    (void)copy_timer_read(t, now);
    return copy_slots_percent(copy_timer_take_slow_slots(t));
}

static void time_copy(struct copy_timer *t, time_ms from, time_ms to)
{
    copy_timer_start(t, 1, from);
    copy_timer_reached(t, 1, 1, to);
}

static void only_slow_waits_count_towards_the_share_of_time_and_each_once(void **state)
{
    struct copy_timer t = {.slow_ms = 200}, other = {0};
    for (time_ms at = NOW; at < NOW + 600; at += 100)
        time_copy(&t, at, at + 100);
    time_copy(&t, NOW + 600, NOW + 900);
    assert_in_range(slow_percent(&t, NOW + 1000), 28, 32);
    copy_timer_start(&t, 1, NOW + 1000);
    assert_in_range(slow_percent(&t, NOW + 2000), 98, 100);
    copy_timer_reached(&t, 1, 1, NOW + 2100);
    assert_in_range(slow_percent(&t, NOW + 3000), 8, 12);
    time_copy(&t, NOW + 3000, NOW + 3400);
    time_copy(&other, NOW + 3200, NOW + 3500);
    assert_in_range(copy_slots_percent(t.slow_slots | other.slow_slots), 48, 52);
}

TEST_GROUP("isr_removal")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_slow_waits_count_towards_the_share_of_time_and_each_once),
        cmocka_unit_test(a_demoted_follower_leaves_only_an_isr_that_can_do_without_it),
        cmocka_unit_test(a_demoted_follower_is_not_waited_for_and_rejoins_where_it_is_needed),
        cmocka_unit_test(the_end_of_a_demotion_makes_no_write_wait_for_its_backlog),
        cmocka_unit_test(a_demoted_follower_rejoins_while_a_member_stops),
        cmocka_unit_test(a_follower_that_asks_for_the_same_records_again_is_known),
        cmocka_unit_test(a_copy_is_timed_until_it_arrives),
        cmocka_unit_test_teardown(a_silent_follower_leaves_once_writes_wait_for_it_alone, release),
        cmocka_unit_test_teardown(a_slow_follower_stays, release),
        cmocka_unit_test_teardown(the_isr_keeps_two_members_and_its_minimum, release),
        cmocka_unit_test_teardown(the_high_watermark_waits_until_the_removal_is_committed_and_no_longer,
                                  release),
        cmocka_unit_test_teardown(a_barred_follower_neither_joins_nor_delays_writes_unless_it_is_needed,
                                  release),
        cmocka_unit_test_teardown(full_followers_leave_down_to_the_minimum, release),
        cmocka_unit_test_teardown(a_full_follower_delays_no_write_and_returns_once_it_has_written, release),
        cmocka_unit_test_teardown(the_lease_lasts_while_all_followers_keep_up_with_a_stream, release),
        cmocka_unit_test_teardown(appends_with_rests_between_them_never_have_a_lease, release),
        cmocka_unit_test_teardown(a_lease_does_not_outlive_the_leadership, release),
        cmocka_unit_test_teardown(a_paused_leader_has_no_lease, release),
        cmocka_unit_test_teardown(a_slow_follower_is_excused_soon_and_a_suspected_one_when_the_suspicion_ends,
                                  release),
        cmocka_unit_test_teardown(a_first_write_waits_for_the_followers_that_are_not_absent, release),
        cmocka_unit_test_teardown(a_long_period_holds_no_longer_than_a_session, release),
        cmocka_unit_test_teardown(the_lease_needs_neither_the_minimum_nor_replicas_outside_the_isr, release),
        cmocka_unit_test_teardown(the_wait_doubles_up_to_a_limit_and_is_forgiven, release),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
