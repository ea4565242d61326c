// SPDX-License-Identifier: Apache-2.0
// What a leader decides about silent followers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/replica/partition_state.h"

#define NOW 1000
#define PERIOD_MS 250

static const broker_id ids[] = {1, 2, 3, 4, 5};
static const struct follower_standing silent = {.silent = true}, barred = {.barred = true}, fine = {0};
static const struct follower_standing long_silent = {.silent = true, .silent_ms = 500};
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
    (void)partition_state_fetched(&s, id, id, s.log_end, 0, NOW);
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

static void a_leader_hands_over_only_when_it_reaches_no_follower(void **state)
{
    lead(3, 2);
    partition_state_set_standing(&s, 2, long_silent);
    assert_int_equal(isr_successor(&s, 0), -1);
    partition_state_set_standing(&s, 3, silent);
    assert_int_equal(isr_successor(&s, 1), 2);
    partition_state_set_standing(&s, 3, long_silent);
    assert_int_equal(isr_successor(&s, 0), 2);
    assert_int_equal(isr_successor(&s, 1), 3);
    assign(1, 3, 2);
    assert_int_equal(isr_successor(&s, 1), 2);
    partition_state_set_broker(&s, 2, false, 2);
    assert_int_equal(isr_successor(&s, 0), -1);
}

static void a_new_leader_does_not_hand_the_partition_back(void **state)
{
    lead(2, 1);
    assign(2, 2, 2);
    partition_state_set_standing(&s, 2, long_silent);
    assert_true(isr_followers_are_silent(&s));
    assert_int_equal(isr_successor(&s, 0), -1);
}

// Returns the wait in milliseconds, and lets it pass.
static uint64_t flap(struct rejoin_backoff *b, mono_us *now)
{
    rejoin_backoff_removed(b, *now);
    rejoin_backoff_removed(b, *now); // from another partition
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
    now += 90000000;
    assert_int_equal(flap(&b, &now), 8000);
    now += 3600000000;
    assert_int_equal(flap(&b, &now), PERIOD_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_silent_follower_leaves_once_writes_wait_for_it_alone, release),
        cmocka_unit_test_teardown(a_slow_follower_stays, release),
        cmocka_unit_test_teardown(the_isr_keeps_two_members_and_its_minimum, release),
        cmocka_unit_test_teardown(the_high_watermark_waits_until_the_removal_is_committed_and_no_longer,
                                  release),
        cmocka_unit_test_teardown(a_barred_follower_neither_joins_nor_delays_writes_unless_it_is_needed,
                                  release),
        cmocka_unit_test_teardown(a_leader_hands_over_only_when_it_reaches_no_follower, release),
        cmocka_unit_test_teardown(a_new_leader_does_not_hand_the_partition_back, release),
        cmocka_unit_test_teardown(the_wait_doubles_up_to_a_limit_and_is_forgiven, release),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
