// SPDX-License-Identifier: Apache-2.0
// Elections that compare the replicas' logs, and reports of lost records.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/controller/best_log_priv.h"
#include "core/controller/loss/lost_logs.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/crashes.h"
#include "tests/unit/test_group.h"

// ---- which log is best ----------------------------------------------------------------------------------
static void the_best_log_leads_as_soon_as_all_have_answered(void **state)
{
    static const struct {
        const char *what;
        struct log logs[3];
        broker_id best;
    } rows[] = {
        {"longest", {{.end = 90}, {.end = 100}, {.end = 10}}, 2},
        {"last leader among equals", {{.end = 100}, {.end = 100}, {.end = 100}}, 3},
        {"intact among equals", {{.end = 100, .damaged = 2}, {.end = 100}, {.end = 100, .damaged = 1}}, 2},
        {"longer though damaged", {{.end = 100, .damaged = 50}, {.end = 99}, {.end = 99}}, 1},
        {"later epoch", {{.end = 100}, {.end = 60, .epoch = 1, .epoch_start = 50}, {.end = 40}}, 2},
        {"not a branch that the last leader never took",
         {{.end = 120, .epoch = 1, .epoch_start = 50}, {.end = 90}, {.end = 100}},
         3},
        {"nor one beside committed records",
         {{.end = 120, .epoch = 1, .epoch_start = 50}, {.end = 100, .committed = 100}, {.end = 40}},
         2},
        {"nor one that forks at the first record",
         {{.end = 120, .epoch = 1}, {.end = 100, .committed = 100}, {.end = 40}},
         2},
        {"but a committed branch",
         {{.end = 70, .committed = 70, .epoch = 1, .epoch_start = 50}, {.end = 50}, {.end = 100}},
         1},
        {"the longest of the last leader's branch",
         {{.end = 100, .committed = 100},
          {.end = 70, .epoch = 1, .epoch_start = 50},
          {.end = 60, .epoch = 1, .epoch_start = 50}},
         2},
        {"the longest of a committed branch",
         {{.end = 60, .committed = 60, .epoch = 1, .epoch_start = 50},
          {.end = 70, .epoch = 1, .epoch_start = 50},
          {.end = 100}},
         2},
        {"not an epoch from the future",
         {{.end = 90, .epoch = 4096, .epoch_start = 89}, {.end = 100}, {.end = 9}},
         2},
    };
    for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
        set_up((int16_t)(i % 2));
        all_die();
        restart(1, 3);
        for (broker_id id = 3; id >= 1; id--) {
            assert_int_equal(leader(), LEADER_NONE);
            answer(id, rows[i / 2].logs[id - 1]);
        }
        if (leader() != rows[i / 2].best)
            fail_msg("%s, ELR level %zu: broker %d leads", rows[i / 2].what, i % 2, leader());
        assert_int_equal(partition()->isr_count, 1);
        cluster_fini(k);
    }
}

// Broker 3 is elected with 60 of broker 1's 100 committed records, and broker 2 copies 10 new ones from it.
static void an_unclean_election_is_not_undone_by_the_log_that_it_gave_up(void **state)
{
    all_die();
    restart(2, 3);
    answer(2, (struct log){.end = 60});
    answer(3, (struct log){.end = 60});
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), 3);
    leader_epoch unclean = partition()->epoch;
    cluster_gone(k, 2);
    cluster_gone(k, 3);
    restart(1, 3);
    answer(1, (struct log){.end = 100, .committed = 100});
    answer(2, (struct log){.end = 70, .epoch = unclean, .epoch_start = 60});
    answer(3, (struct log){.end = 60});
    assert_int_equal(leader(), 2);
}

// Broker 3 is elected with all 100 records and writes nothing. Broker 2's record is of a later, deposed
// leader.
static void an_unclean_election_does_not_vouch_for_a_branch_that_began_later(void **state)
{
    all_die();
    restart(2, 3);
    answer(2, (struct log){.end = 60});
    answer(3, (struct log){.end = 100});
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), 3);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){3}, 1)).error_code, KE_NONE);
    cluster_gone(k, 3);
    join(new_process(3, image_broker(k->img, 3)->epoch));
    assert_int_equal(leader(), 3);
    leader_epoch later = partition()->epoch;
    cluster_gone(k, 2);
    cluster_gone(k, 3);
    restart(1, 3);
    answer(1, (struct log){.end = 100, .committed = 100});
    answer(2, (struct log){.end = 61, .epoch = later, .epoch_start = 60});
    answer(3, (struct log){.end = 40});
    assert_int_equal(leader(), 1);
}

static void a_replica_that_stopped_cleanly_leads_without_a_question(void **state)
{
    all_die();
    restart(1, 2);
    assert_int_equal(wanted_from(1), 0);
    join(new_process(3, image_broker(k->img, 3)->epoch));
    assert_int_equal(leader(), 3);
}

static void unregister(broker_id id)
{
    struct kp_unregister_broker_response out;
    controller_unregister_broker(cluster_op(k), &(struct kp_unregister_broker_request){.broker_id = id}, &out,
                                 &k->records);
    cluster_commit(k);
    assert_int_equal(out.error_code, KE_NONE);
}

static void the_answer_of_an_unregistered_broker_still_shows_who_is_behind(void **state)
{
    all_die();
    restart(2, 3);
    answer(2, (struct log){.end = 100});
    answer(3, (struct log){.end = 99});
    cluster_gone(k, 2);
    unregister(2);
    unregister(1);
    pass_ms(2 * WAIT_MS);
    assert_int_equal(leader(), LEADER_NONE);
    restart(1, 2);
    answer(1, (struct log){.end = 99});
    answer(2, (struct log){.end = 100});
    assert_int_equal(leader(), 2);
}

// Cancelling a move plan does that, unless a log is marked, as the last one always is without ELR.
static void a_new_epoch_without_a_leader_does_not_end_the_comparison(void **state)
{
    all_die();
    restart(1, 3);
    leader_epoch epoch = partition()->epoch;
    (void)cluster_op(k);
    struct kp_partition_change_record *change =
        &record_list_add(&k->records, METADATA_PARTITION_CHANGE, 2)->body.partition_change;
    change->topic_id = topic();
    change->partition_id = 0;
    change->leader = LEADER_NONE;
    cluster_commit(k);
    assert_true(partition()->epoch > epoch);
    pass_ms(LOG_SURVEY_SWEEP_MS);
    for (broker_id id = 1; id <= 3; id++) {
        assert_int_equal(wanted_from(id), 1);
        answer(id, (struct log){.end = id == 2 ? 100 : 99});
    }
    assert_int_equal(leader(), 2);
}

static void a_last_leader_that_was_unregistered_is_compared_too(void **state)
{
    all_die();
    unregister(3);
    restart(1, 3);
    for (broker_id id = 1; id <= 3; id++) {
        assert_int_equal(leader(), LEADER_NONE);
        answer(id, (struct log){.end = id == 2 ? 100 : 99});
    }
    assert_int_equal(leader(), 2);
}

// ---- waiting --------------------------------------------------------------------------------------------
static void the_wait_for_an_absent_replica_is_bounded(void **state)
{
    all_die();
    restart(2, 3);
    answer(2, (struct log){.end = 100});
    answer(3, (struct log){.end = 90});
    pass_ms(WAIT_MS - 1);
    assert_int_equal(leader(), LEADER_NONE);
    pass_ms(1);
    assert_int_equal(leader(), 2);
}

static void a_replica_known_to_be_behind_does_not_lead(void **state)
{
    all_die();
    restart(2, 3);
    answer(2, (struct log){.end = 100});
    answer(3, (struct log){.end = 90});
    cluster_gone(k, 2);
    pass_ms(2 * WAIT_MS);
    restart(2, 2);
    assert_int_equal(leader(), LEADER_NONE); // the new process has to answer for itself
    answer(2, (struct log){.end = 80});
    assert_int_equal(leader(), 3);
}

static void an_unreadable_log_counts_as_absent_and_is_asked_for_again(void **state)
{
    all_die();
    restart(1, 3);
    answer(1, (struct log){.end = 90});
    answer(2, (struct log){.end = 90});
    answer(3, (struct log){.error = KE_KAFKA_STORAGE_ERROR});
    assert_int_equal(wanted_from(3), 0);
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), LEADER_NONE);
    answer(3, (struct log){.end = 100});
    assert_int_equal(leader(), 3);
}

static void a_new_controller_asks_again_and_ignores_other_epochs(void **state)
{
    all_die();
    restart(1, 3);
    answer(1, (struct log){.end = 100});
    controller_sessions_reset(&k->sessions, k->c.now);
    pass_ms(1);
    answer_at(1, partition()->epoch - 1, (struct log){.end = 0});
    answer(2, (struct log){.end = 90});
    answer(3, (struct log){.end = 90});
    answer(1, (struct log){.end = 100});
    assert_int_equal(leader(), 1);
}

static void a_broker_that_cannot_answer_is_not_waited_for(void **state)
{
    all_die();
    struct kp_broker_registration_request *old = cluster_registration(k, 1, 77, NULL);
    old->features[old->features_count - 1].max_supported_version = RELEASE_STOCK;
    join(old);
    restart(2, 3);
    answer(2, (struct log){.end = 100});
    answer(3, (struct log){.end = 90});
    assert_int_equal(leader(), 2);
}

static void many_partitions_are_asked_for_in_batches(void **state)
{
    assert_int_equal(cluster_create(k, "many", 2 * LOG_SURVEY_BATCH_MAX, 3), KE_NONE);
    all_die();
    restart(1, 3);
    unsigned requests = 0;
    for (broker_id id = 1; id <= 3; id++) {
        struct kp_report_logs_request in = {
            .logs = arena_zalloc(&k->arena, LOG_SURVEY_BATCH_MAX * sizeof *in.logs)};
        for (struct kp_report_logs_response out; (out = report(id, in)).wanted_count > 0; requests++) {
            for (in.logs_count = 0; in.logs_count < out.wanted_count; in.logs_count++) {
                in.logs[in.logs_count].topic_id = out.wanted[in.logs_count].topic_id;
                in.logs[in.logs_count].partition_index = out.wanted[in.logs_count].partition_index;
                in.logs[in.logs_count].leader_epoch = out.wanted[in.logs_count].leader_epoch;
                in.logs[in.logs_count].end_offset = id == 1;
            }
            pass_ms(WAIT_MS / 10);
        }
    }
    assert_int_equal(requests, 9);
    assert_int_equal(image_set_count(k->img, IMAGE_SET_LEADER, 1), 2 * LOG_SURVEY_BATCH_MAX + 1);
    pass_ms(LOG_SURVEY_SWEEP_MS);
    assert_int_equal(hmap_count(&k->sessions.surveys.by_partition), 0);
}

// ---- unclean elections ----------------------------------------------------------------------------------
static void an_automatic_unclean_election_compares_the_running_replicas(void **state)
{
    all_die();
    restart(1, 2);
    k->opts.unclean_election = true;
    (void)controller_elect_unclean(cluster_op(k), &k->records);
    cluster_commit(k);
    answer(1, (struct log){.end = 10});
    answer(2, (struct log){.end = 20});
    assert_int_equal(leader(), 2);
}

static void so_does_a_requested_one(void **state)
{
    struct kp_elect_leaders_request in = {.election_type = 1, .topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    all_die();
    restart(1, 2);
    for (broker_id id = 1; id <= 2; id++) {
        assert_true(controller_prepare_elections(cluster_op(k), &in));
        answer(id, (struct log){.end = id});
    }
    assert_int_equal(leader(), LEADER_NONE);
    assert_false(controller_prepare_elections(cluster_op(k), &in));
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(leader(), 2);
}

// ---- losses ---------------------------------------------------------------------------------------------
static void an_old_copy_of_a_disk_leads_only_after_all_have_answered(void **state)
{
    all_die();
    restart(2, 2);
    join(new_process(3, image_broker(k->img, 3)->epoch - 1));
    answer(2, (struct log){.end = 5});
    answer(3, (struct log){.end = 10});
    pass_ms(2 * WAIT_MS);
    assert_int_equal(leader(), LEADER_NONE);
    restart(1, 1);
    answer(1, (struct log){.end = 100});
    assert_int_equal(leader(), 1);
}

static void an_old_copy_of_one_directory_concerns_only_its_own_logs(void **state)
{
    all_die();
    for (size_t old = 2; old-- > 0;) { // the log is in the first directory
        broker_epoch previous = image_broker(k->img, 3)->epoch;
        struct kp_broker_registration_request *in = cluster_registration(k, 3, 2000 + old, NULL);
        struct uuid dirs[] = {in->log_dirs[0], uuid_number(7000)};
        uint8_t marks[2][sizeof(struct uuid) + sizeof(int64_t)];
        for (size_t i = 0; i < 2; i++) {
            memcpy(marks[i], &dirs[i], sizeof dirs[i]);
            bytes_store_be64(marks[i] + sizeof dirs[i], (uint64_t)(previous - (i == old)));
        }
        in->log_dirs = dirs;
        in->log_dirs_count = 2;
        kp_tag_add(&in->unknown_tags, KP_TAG_CLEAN_MARKS, slice_of(marks, sizeof marks), &k->arena);
        join(in);
        assert_int_equal(lost_log(k->img, image_topic(k->img, topic()), 0, 3), old == 0);
    }
}

static void a_log_that_makes_up_for_a_loss_leads_after_the_wait(void **state)
{
    cluster_gone(k, 1);
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){2}, 1)).error_code, KE_NONE);
    report_loss(2);
    answer(2, (struct log){.end = 10, .former_end = 100});
    answer(3, (struct log){.end = 99});
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), LEADER_NONE);
    restart(3, 3);
    answer(3, (struct log){.end = 100});
    assert_int_equal(leader(), 3);
}

// Broker 1 has copied as much as broker 3, but only broker 3 is known to have every committed record.
static void an_eligible_replica_goes_before_an_equal_one_that_was_out_of_sync(void **state)
{
    cluster_set_config(k, CONFIG_RESOURCE_TOPIC, "t", "min.insync.replicas", "2");
    cluster_gone(k, 1);
    cluster_gone(k, 3);
    assert_true(broker_list_has(PARTITION_LIST(partition(), elr), 3));
    struct partition_change change = {
        .c = cluster_op(k), .topic = image_topic(k->img, topic()), .p = partition()};
    struct log_tally tally = {
        .b = &change, .survey = &(struct log_survey){.answers_count = 0}, .last_leader = 2};
    struct log_answer out_of_sync = {.broker = 1, .end = 100}, eligible = {.broker = 3, .end = 100};
    assert_true(best_log__is_better(&tally, &eligible, &out_of_sync));
    assert_false(best_log__is_better(&tally, &out_of_sync, &eligible));
}

static void a_second_loss_does_not_lower_the_end_that_a_leader_must_reach(void **state)
{
    cluster_gone(k, 1);
    assert_int_equal(set_isr(k, "t", ON(2)), KE_NONE);
    report_short_log(2, 100);
    report_short_log(2, 50);
    answer(2, (struct log){.end = 10, .former_end = 50});
    answer(3, (struct log){.end = 60});
    pass_ms(WAIT_MS);
    assert_int_equal(leader(), LEADER_NONE);
    restart(2, 3);
    answer(2, (struct log){.end = 10});
    answer(3, (struct log){.end = 100});
    assert_int_equal(leader(), 3);
    assert_int_equal(lost_log_reported(k->img, image_topic(k->img, topic()), 0, 2).kind, LOG_LOSS_NONE);
}

static void a_repeated_report_does_not_hit_a_replica_that_has_rejoined(void **state)
{
    int32_t epoch = partition()->partition_epoch;
    report_loss(1);
    assert_int_equal(leader(), 2);
    assert_false(partition_in_isr(partition(), 1));
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){1, 2, 3}, 3)).error_code, KE_NONE);
    assert_int_equal(report_loss_at(1, epoch, 0), KE_INVALID_UPDATE_VERSION);
    assert_true(partition_in_isr(partition(), 1));
}

static void a_report_voids_an_earlier_proposal_to_admit_the_replica(void **state)
{
    assert_int_equal(cluster_alter(k, cluster_proposal(k, "t", (int32_t[]){1, 2}, 2)).error_code, KE_NONE);
    struct kp_alter_partition_request *admit = cluster_proposal(k, "t", (int32_t[]){1, 2, 3}, 3);
    report_loss(3);
    assert_int_equal(cluster_alter(k, admit).error_code, KE_INVALID_UPDATE_VERSION);
}

// ---- reassignments --------------------------------------------------------------------------------------
// Broker 4 is a new replica and has the only copy: broker 1 led last and has lost its log.
static void crash_during_a_move(void)
{
    cluster_brokers(k, 4, 5);
    assert_int_equal(reassign(k, "t", ON(1, 4, 5), true), KE_NONE);
    assert_int_equal(set_isr(k, "t", ON(1, 4)), KE_NONE);
    cluster_gone(k, 4);
    cluster_gone(k, 1);
    restart(4, 4);
    restart(1, 1);
    report_loss(1);
}

static void the_new_replica_leads(void)
{
    assert_true(partition_has_replica(partition(), 4));
    pass_ms(LOG_SURVEY_SWEEP_MS);
    for (broker_id id = 1; id <= 5; id++)
        answer(id, (struct log){.end = id == 4 ? 100 : 0});
    assert_int_equal(leader(), 4);
}

static void reverting_a_move_keeps_the_logs_that_are_being_compared(void **state)
{
    crash_during_a_move();
    assert_int_equal(reassign(k, "t", ON(1, 2, 3), true), KE_NONE);
    the_new_replica_leads();
    (void)set_isr(k, "t", ON(4, 1, 2, 3));
    cluster_verify(k, "t");
    assert_list(k, "t", replicas, ON(1, 2, 3));
}

static void a_lost_log_does_not_allow_a_move_to_be_cancelled(void **state)
{
    crash_during_a_move();
    assert_int_equal(reassign(k, "t", CANCEL, true), KE_INVALID_REPLICA_ASSIGNMENT);
    the_new_replica_leads();
}

static void a_lost_log_does_not_complete_a_move(void **state)
{
    crash_during_a_move();
    assert_int_equal(reassign(k, "t", ON(1), true), KE_NONE);
    cluster_verify(k, "t");
    the_new_replica_leads();
    (void)set_isr(k, "t", ON(4, 1));
    cluster_verify(k, "t");
    assert_list(k, "t", replicas, ON(1));
}

TEST_GROUP("best_log")
{
#define T(name)                                                                                              \
    cmocka_unit_test_setup_teardown(name, with_elr, stop),                                                   \
    {                                                                                                        \
#name ", without ELR", name, without_elr, stop, NULL                                                 \
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_best_log_leads_as_soon_as_all_have_answered),
        cmocka_unit_test_setup_teardown(an_unclean_election_is_not_undone_by_the_log_that_it_gave_up,
                                        with_elr, stop),
        cmocka_unit_test_setup_teardown(an_unclean_election_does_not_vouch_for_a_branch_that_began_later,
                                        with_elr, stop),
        T(a_replica_that_stopped_cleanly_leads_without_a_question),
        T(a_last_leader_that_was_unregistered_is_compared_too),
        T(the_answer_of_an_unregistered_broker_still_shows_who_is_behind),
        cmocka_unit_test_setup_teardown(a_new_epoch_without_a_leader_does_not_end_the_comparison, with_elr,
                                        stop),
        T(the_wait_for_an_absent_replica_is_bounded),
        T(a_replica_known_to_be_behind_does_not_lead),
        T(an_unreadable_log_counts_as_absent_and_is_asked_for_again),
        T(a_new_controller_asks_again_and_ignores_other_epochs),
        T(a_broker_that_cannot_answer_is_not_waited_for),
        T(many_partitions_are_asked_for_in_batches),
        T(an_automatic_unclean_election_compares_the_running_replicas),
        T(so_does_a_requested_one),
        T(an_old_copy_of_a_disk_leads_only_after_all_have_answered),
        T(an_old_copy_of_one_directory_concerns_only_its_own_logs),
        T(a_log_that_makes_up_for_a_loss_leads_after_the_wait),
        cmocka_unit_test_setup_teardown(an_eligible_replica_goes_before_an_equal_one_that_was_out_of_sync,
                                        with_elr, stop),
        T(a_second_loss_does_not_lower_the_end_that_a_leader_must_reach),
        T(a_repeated_report_does_not_hit_a_replica_that_has_rejoined),
        T(a_report_voids_an_earlier_proposal_to_admit_the_replica),
        T(reverting_a_move_keeps_the_logs_that_are_being_compared),
        T(a_lost_log_does_not_allow_a_move_to_be_cancelled),
        T(a_lost_log_does_not_complete_a_move),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
