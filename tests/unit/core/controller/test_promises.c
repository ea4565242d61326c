// SPDX-License-Identifier: Apache-2.0
// Elections after a power cut of replicas that sync all that they acknowledge.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/loss/losses.h"
#include "tests/unit/core/controller/crashes.h"
#include "tests/unit/test_group.h"

#define SESSION_MS 9000

static void return_synced(broker_id id)
{
    restart_synced(id, "t", image_broker(k->img, id)->epoch);
}

// The controller loses power too, so its successor has heard from nobody.
static void cut_all_power(void)
{
    k->opts.session_timeout_ms = SESSION_MS;
    controller_sessions_reset(k->c.sessions, k->c.now);
    pass_ms(1000);
}

// Only the sessions of the other brokers expire.
static void wait_with(broker_id first, broker_id last, uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += 1000) {
        for (broker_id id = first; id <= last; id++)
            (void)cluster_beat(k, id, false, false);
        pass_ms(1000);
    }
}

static int32_t losses(void)
{
    int32_t count = 0;
    (void)losses_list(k->img, &k->arena, &count);
    return count;
}

static void two_of_three_lead_without_the_last_leader(void **state)
{
    cut_all_power();
    return_synced(2);
    return_synced(3);
    answer(2, (struct log){.end = 90});
    answer(3, (struct log){.end = 90});
    wait_with(2, 3, SESSION_MS);
    assert_int_equal(leader(), 2);
    assert_int_equal(partition()->isr_count, 2);
    assert_int_equal(losses(), 0);
}

// Both brokers that have returned are killed again while the election waits for their logs.
static void a_partition_without_a_leader_forgets_no_whole_replica(void **state)
{
    cut_all_power();
    return_synced(2);
    return_synced(3);
    for (broker_id id = 2; id <= 3; id++) {
        cluster_gone(k, id);
        join(new_process(id, image_broker(k->img, id)->epoch));
    }
    wait_with(2, 3, SESSION_MS);
    answer(2, (struct log){.end = 90});
    answer(3, (struct log){.end = 90});
    assert_int_equal(leader(), 2);
    assert_false(partition_in_isr(partition(), 1));
    assert_int_equal(partition()->elr_count, 0);
    assert_int_equal(partition()->recovery, RECOVERY_RECOVERED);
    assert_int_equal(losses(), 0);
}

static void but_one_that_returns_without_proof(void **state)
{
    cut_all_power();
    return_synced(2);
    restart(3, 3);
    assert_int_equal(leader(), LEADER_NONE);
    assert_false(partition_in_isr(partition(), 3));
    assert_int_equal(partition()->elr_count, 0);
}

static void a_snapshot_of_a_disk_loses_to_a_longer_log(void **state)
{
    cut_all_power();
    for (broker_id id = 1; id <= 3; id++)
        return_synced(id);
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = id == 1 ? 10 : 90});
    assert_int_equal(leader(), 2);
    assert_int_equal(partition()->recovery, RECOVERY_RECOVERED);
    assert_int_equal(losses(), 0);
}

static void also_under_the_next_controller(void **state)
{
    cut_all_power();
    for (broker_id id = 1; id <= 3; id++)
        return_synced(id);
    cut_all_power();
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = id == 1 ? 10 : 90});
    assert_int_equal(leader(), 2);
    assert_int_equal(losses(), 0);
}

static void also_to_one_that_is_not_eligible(void **state)
{
    all_die();
    for (broker_id id = 1; id <= 3; id++)
        return_synced(id);
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = id == 3 ? 10 : 90});
    assert_int_equal(leader(), 1);
    assert_int_equal(losses(), 0);
}

static void but_not_to_what_a_deposed_leader_never_committed(void **state)
{
    all_die();
    for (broker_id id = 1; id <= 3; id++)
        return_synced(id);
    answer(1, (struct log){.end = 95, .epoch = 1, .epoch_start = 80, .committed = 80});
    answer(2, (struct log){.end = 95, .damaged = 5});
    answer(3, (struct log){.end = 90});
    assert_int_equal(leader(), 3);
}

static void also_beside_one_that_was_out_of_sync(void **state)
{
    cluster_gone(k, 1);
    cut_all_power();
    return_synced(1);
    return_synced(3);
    answer(1, (struct log){.end = 10});
    answer(3, (struct log){.end = 10});
    pass_ms(1000);
    assert_int_equal(leader(), LEADER_NONE);
    return_synced(2);
    answer(2, (struct log){.end = 90});
    assert_int_equal(leader(), 2);
}

// The last leader returns with such a log, and the replica that takes its place goes too.
static broker_id next_leader_beside(struct log log)
{
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "t", "min.insync.replicas", "2");
    all_die();
    return_synced(2);
    return_synced(3);
    answer(2, (struct log){.end = 95, .committed = 90});
    answer(3, log);
    assert_int_equal(leader(), 2);
    cluster_gone(k, 2);
    return leader();
}

static void a_log_that_lacks_committed_records_is_no_longer_eligible(void **state)
{
    assert_int_equal(next_leader_beside((struct log){.end = 10}), LEADER_NONE);
}

static void one_that_lacks_only_uncommitted_records_stays_eligible(void **state)
{
    assert_int_equal(next_leader_beside((struct log){.end = 90}), LEADER_NONE);
    answer(3, (struct log){.end = 90});
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), 3);
    assert_int_equal(losses(), 0);
}

static void one_that_is_equal_leads_at_once(void **state)
{
    assert_int_equal(next_leader_beside((struct log){.end = 95}), 3);
}

// Broker 1 returns from a snapshot, and broker 2 is elected beside it.
static void elect_beside_a_snapshot(log_offset committed)
{
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "t", "min.insync.replicas", "2");
    cluster_gone(k, 3);
    cut_all_power();
    return_synced(1);
    return_synced(2);
    answer(1, (struct log){.end = 10});
    answer(2, (struct log){.end = 90, .committed = committed});
    assert_int_equal(leader(), 2);
    assert_int_equal(partition()->isr_count, 1);
}

static void a_log_that_lacks_committed_records_leaves_the_isr(void **state)
{
    elect_beside_a_snapshot(80);
    assert_int_equal(partition()->elr_count, 0);
}

static void a_snapshot_loses_the_next_election_too(void **state)
{
    elect_beside_a_snapshot(0);
    cluster_gone(k, 2);
    answer(1, (struct log){.end = 10});
    assert_int_equal(leader(), LEADER_NONE);
    join(new_process(2, image_broker(k->img, 2)->epoch));
    answer(2, (struct log){.end = 90, .committed = 80});
    assert_int_equal(leader(), 2);
    assert_int_equal(partition()->elr_count, 0);
}

static void a_high_watermark_beyond_its_log_leaves_the_leader_in_the_isr(void **state)
{
    elect_beside_a_snapshot(100);
}

static void a_replica_that_returns_under_a_running_leader_is_unconfirmed(void **state)
{
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "t", "min.insync.replicas", "2");
    cluster_gone(k, 3);
    cluster_gone(k, 2);
    return_synced(2);
    cluster_gone(k, 1);
    answer(2, (struct log){.end = 10});
    assert_int_equal(leader(), LEADER_NONE);
    join(new_process(1, image_broker(k->img, 1)->epoch));
    assert_int_equal(leader(), 1);
}

static void a_replica_that_has_caught_up_needs_no_second_log(void **state)
{
    elect_beside_a_snapshot(0);
    assert_int_equal(set_isr(k, "t", broker_list_of((int32_t[]){2, 1}, 2)), KE_NONE);
    assert_int_equal(set_isr(k, "t", broker_list_of((int32_t[]){2}, 1)), KE_NONE);
    cluster_gone(k, 2);
    assert_int_equal(leader(), 1);
}

static void the_wait_ends_when_a_replica_outside_the_isr_is_fenced(void **state)
{
    assert_int_equal(set_isr(k, "t", broker_list_of((int32_t[]){1, 2}, 2)), KE_NONE);
    cut_all_power();
    return_synced(1);
    return_synced(2);
    answer(1, (struct log){.end = 90});
    answer(2, (struct log){.end = 90});
    wait_with(1, 2, SESSION_MS + 1000);
    assert_int_equal(leader(), 1);
}

static void a_damaged_log_leads_if_it_has_committed_more(void **state)
{
    all_die();
    return_synced(2);
    return_synced(3);
    answer(2, (struct log){.end = 95, .committed = 95, .damaged = 5});
    answer(3, (struct log){.end = 90});
    assert_int_equal(leader(), 2);
}

static void a_log_without_a_common_epoch_continues_nothing(void **state)
{
    all_die();
    return_synced(2);
    return_synced(3);
    struct kp_report_logs_request_epoch epoch = {.epoch = 1, .start_offset = 80};
    struct kp_report_logs_request_log trimmed = {.topic_id = topic(),
                                                 .leader_epoch = partition()->epoch,
                                                 .end_offset = 95,
                                                 .epochs = &epoch,
                                                 .epochs_count = 1};
    (void)report(2, (struct kp_report_logs_request){.logs = &trimmed, .logs_count = 1});
    answer(3, (struct log){.end = 90});
    assert_int_equal(leader(), 3);
}

static void a_log_that_is_alone_waits_for_a_second_one_for_a_while(void **state)
{
    all_die();
    return_synced(3);
    answer(3, (struct log){.end = 90});
    pass_ms(WAIT_MS - 1000);
    assert_int_equal(leader(), LEADER_NONE);
    pass_ms(1000);
    assert_int_equal(leader(), 3);
    assert_int_equal(losses(), 0);
}

static void a_leader_that_is_known_to_run_stays(void **state)
{
    cluster_gone(k, 3);
    return_synced(3);
    assert_int_equal(leader(), 1);
}

static void the_promise_of_an_older_registration_does_not_count(void **state)
{
    all_die();
    restart(1, 2);
    restart_synced(3, "t", image_broker(k->img, 3)->epoch - 1);
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = 90});
    assert_int_equal(losses(), 1);
}

static void a_broker_that_dies_before_it_is_unfenced_makes_way_for_the_elr(void **state)
{
    cut_all_power();
    struct kp_broker_registration_request *in = new_process(1, image_broker(k->img, 1)->epoch);
    assert_int_equal(cluster_register(k, in), KE_NONE);
    wait_with(1, 0, 2 * SESSION_MS);
    assert_int_equal(partition()->isr_count, 0);
}

static void intact_batches_that_were_cut_leave_a_possible_loss_for_a_day(void **state)
{
    all_die();
    return_synced(3);
    answer(3, (struct log){.end = 90, .former_end = 95});
    pass_ms(WAIT_MS);
    for (int hours = 23; hours >= 0; hours -= 23) {
        assert_int_equal(losses(), 1);
        k->c.wall += hours > 0 ? hours * 3600000LL : 3600000LL;
        (void)controller_sweep_losses(cluster_op(k), &k->records);
        cluster_commit(k);
    }
    assert_int_equal(losses(), 0);
}

TEST_GROUP("promises")
{
#define ONCE(name) cmocka_unit_test_setup_teardown(name, with_elr, stop)
#define BOTH(name) ONCE(name), ((struct CMUnitTest){#name ", without ELR", name, without_elr, stop, NULL})
    const struct CMUnitTest tests[] = {
        BOTH(two_of_three_lead_without_the_last_leader),
        BOTH(a_partition_without_a_leader_forgets_no_whole_replica),
        BOTH(but_one_that_returns_without_proof),
        BOTH(a_snapshot_of_a_disk_loses_to_a_longer_log),
        BOTH(also_under_the_next_controller),
        BOTH(also_to_one_that_is_not_eligible),
        BOTH(but_not_to_what_a_deposed_leader_never_committed),
        BOTH(a_log_that_is_alone_waits_for_a_second_one_for_a_while),
        BOTH(also_beside_one_that_was_out_of_sync),
        BOTH(a_damaged_log_leads_if_it_has_committed_more),
        BOTH(a_log_without_a_common_epoch_continues_nothing),
        BOTH(a_leader_that_is_known_to_run_stays),
        BOTH(the_promise_of_an_older_registration_does_not_count),
        ONCE(a_log_that_lacks_committed_records_is_no_longer_eligible),
        ONCE(one_that_lacks_only_uncommitted_records_stays_eligible),
        ONCE(one_that_is_equal_leads_at_once),
        BOTH(a_log_that_lacks_committed_records_leaves_the_isr),
        ONCE(a_snapshot_loses_the_next_election_too),
        BOTH(a_high_watermark_beyond_its_log_leaves_the_leader_in_the_isr),
        ONCE(a_replica_that_returns_under_a_running_leader_is_unconfirmed),
        ONCE(a_replica_that_has_caught_up_needs_no_second_log),
        BOTH(the_wait_ends_when_a_replica_outside_the_isr_is_fenced),
        ONCE(a_broker_that_dies_before_it_is_unfenced_makes_way_for_the_elr),
        ONCE(intact_batches_that_were_cut_leave_a_possible_loss_for_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
