// SPDX-License-Identifier: Apache-2.0
// What the controller does about adopted logs: their epochs, which copy leads, and the hold on cleanup.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/loss/controller_restores.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/loss/restores.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "tests/unit/core/controller/crashes.h"
#include "tests/unit/test_group.h"

typedef struct kp_report_logs_request_adoption adoption;

static int send_adoption(broker_id id, adoption a)
{
    a.topic_id = topic();
    int error =
        report(id, (struct kp_report_logs_request){.adoptions = &a, .adoptions_count = 1}).adoption_errors[0];
    pass_ms(1);
    return error;
}

// A copy of the offsets 0 to 99, in the place of a log that was trimmed to its end at `former_end`.
static adoption copy(int64_t fingerprint, log_offset former_end)
{
    return (adoption){.kind = ADOPTION_COPY,
                      .partition_epoch = partition()->partition_epoch,
                      .highest_epoch = -1,
                      .end_offset = 100,
                      .former_start = former_end,
                      .former_end = former_end,
                      .fingerprint = fingerprint};
}

static void put_copy(broker_id id, int64_t fingerprint, log_offset former_end)
{
    assert_int_equal(send_adoption(id, copy(fingerprint, former_end)), KE_NONE);
}

static void empty(broker_id id, log_offset end)
{
    struct restore r;
    assert_true(restore_find_diverged(k->img, topic(), 0, id, &r));
    assert_int_equal(
        send_adoption(id, (adoption){.kind = ADOPTION_EMPTIED, .apart_id = r.id, .end_offset = end}),
        KE_NONE);
}

// "STATE BROKER;" for each restore, then "CAUSE BROKER;" for each loss.
static const char *listed(void)
{
    const char *text = "";
    int32_t count = 0;
    const struct restore *r = restores_list(k->img, &k->arena, &count);
    for (int32_t i = 0; i < count; i++)
        text = arena_printf(&k->arena, "%s%s %d;", text, restore_state_name(r[i].state), r[i].broker);
    const struct record_loss *l = losses_list(k->img, &k->arena, &count);
    for (int32_t i = 0; i < count; i++)
        text = arena_printf(&k->arena, "%s" SLICE_FMT " %d;", text, SLICE_ARG(l[i].cause), l[i].broker);
    return text;
}

static int32_t confirm(int64_t up_to)
{
    struct kp_confirm_restores_request in = {.topic = SLICE_LIT("t"), .up_to_id = up_to};
    struct kp_confirm_restores_response out;
    controller_confirm_restores(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.remaining;
}

static void all_answer(void)
{
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = 100});
}

static void a_follower_gets_the_epoch_raised_once_and_nothing_else_changes(void **state)
{
    for (int i = 0; i < 2; i++)
        assert_int_equal(send_adoption(2, (adoption){.kind = ADOPTION_EPOCHS, .highest_epoch = 7}), KE_NONE);
    assert_int_equal(partition()->epoch, 1007);
    assert_int_equal(leader(), 1);
    assert_int_equal(partition()->isr_count, 3);
    assert_string_equal(listed(), "");
}

static void absurd_reports_change_nothing(void **state)
{
    adoption bad[] = {copy(1, 0), copy(0, 0), copy(1, -1), copy(1, 0), copy(1, 0)};
    bad[0].highest_epoch = INT32_MAX;
    bad[3].kind = 99;
    bad[4].start_offset = 101;
    int32_t before = partition()->partition_epoch;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(send_adoption(1, bad[i]), KE_INVALID_REQUEST);
    assert_int_equal(partition()->partition_epoch, before);
}

static void a_raised_epoch_keeps_the_marks_of_lost_logs(void **state)
{
    all_die();
    restart(3, 3);
    report_loss(3);
    assert_int_equal(send_adoption(3, (adoption){.kind = ADOPTION_EPOCHS, .highest_epoch = 50}), KE_NONE);
    assert_int_equal(leader(), LEADER_NONE);
    assert_true(lost_log(k->img, image_topic(k->img, topic()), 0, 3));
}

static void a_copy_gives_way_to_a_whole_log_and_a_late_report_is_refused(void **state)
{
    adoption a = copy(5, 100);
    assert_int_equal(send_adoption(1, a), KE_NONE);
    assert_int_equal(leader(), 2);
    assert_false(partition_in_isr(partition(), 1));
    assert_int_equal(confirm(INT64_MAX), 1);
    empty(1, 100);
    assert_int_equal(send_adoption(1, a), KE_INVALID_UPDATE_VERSION);
    assert_string_equal(listed(), "set_aside 1;");
    assert_false(restores_hold_topic(k->img, topic()));
}

static void the_copy_of_a_follower_ends_the_leader_epoch(void **state)
{
    leader_epoch before = partition()->epoch;
    put_copy(2, 5, 100);
    assert_int_equal(leader(), 1);
    assert_int_equal(partition()->epoch, before + 1);
    assert_false(partition_in_isr(partition(), 2));
}

static void the_same_copy_on_all_replicas_is_held_until_it_is_confirmed(void **state)
{
    for (broker_id id = 1; id <= 3; id++)
        put_copy(id, 5, 100);
    all_answer();
    assert_string_equal(listed(), "held 1;");
    assert_int_equal(confirm(1), 1);
    assert_true(restores_hold_topic(k->img, topic()));
    assert_int_equal(confirm(INT64_MAX), 0);
    assert_false(restores_hold_topic(k->img, topic()));
}

static void a_repeated_restore_sets_no_copy_aside(void **state)
{
    for (broker_id id = 1; id <= 3; id++)
        put_copy(id, 5, 100);
    all_answer();
    all_die();
    restart(2, 3);
    put_copy(2, 5, 100);
    put_copy(3, 5, 100);
    assert_non_null(strstr(listed(), "waiting 2;waiting 3;"));
    restart(1, 1);
    all_answer();
    assert_int_equal(leader(), 1);
    assert_null(strstr(listed(), "waiting"));
    assert_true(restores_hold_topic(k->img, topic()));
}

static void another_copy_with_the_same_offsets_and_epochs_stays_diverged(void **state)
{
    put_copy(1, 5, 0);
    put_copy(2, 7, 0);
    put_copy(3, 5, 0);
    all_answer();
    assert_string_equal(listed(), "waiting 2;held 1;");
}

static void a_copy_with_an_unreadable_batch_is_the_same_if_the_other_batch_agrees(void **state)
{
    put_copy(1, restore_fingerprint(0, 7), 0);
    put_copy(2, restore_fingerprint(5, 9), 0);
    put_copy(3, restore_fingerprint(5, 7), 0);
    all_answer();
    assert_string_equal(listed(), "waiting 2;held 1;");
}

static void records_that_a_copy_has_replaced_are_a_loss(void **state)
{
    for (broker_id id = 1; id <= 3; id++) {
        adoption a = copy(5, 20);
        a.former_start = 0;
        assert_int_equal(send_adoption(id, a), KE_NONE);
    }
    all_answer();
    assert_string_equal(listed(), "held 1;log_lost 1;");
}

static void so_are_the_oldest_records_if_the_copy_begins_later(void **state)
{
    for (broker_id id = 1; id <= 3; id++) {
        adoption a = copy(5, 100);
        a.former_start = 0;
        a.start_offset = 30;
        assert_int_equal(send_adoption(id, a), KE_NONE);
    }
    all_answer();
    assert_string_equal(listed(), "held 1;log_lost 1;");
}

static void of_copies_with_one_end_the_one_that_begins_first_leads(void **state)
{
    for (broker_id id = 1; id <= 3; id++) {
        adoption a = copy(id == 2 ? 6 : 5, 100);
        a.former_start = 0;
        a.start_offset = id == 2 ? 0 : 30;
        assert_int_equal(send_adoption(id, a), KE_NONE);
    }
    all_answer();
    assert_int_equal(leader(), 2);
    assert_null(strstr(listed(), "log_lost"));
}

static void the_partitions_own_records_go_before_a_longer_copy(void **state)
{
    all_die();
    restart(1, 3);
    put_copy(3, 5, 20);
    answer(1, (struct log){.end = 20});
    answer(2, (struct log){.end = 19});
    answer(3, (struct log){.end = 100, .committed = 100});
    assert_int_equal(leader(), 1);
    assert_false(restores_hold_topic(k->img, topic()));
}

static void compare_with_a_last_leader_without_notes(log_offset others_end)
{
    all_die();
    restart(1, 3);
    put_copy(3, 5, 0);
    answer(1, (struct log){.end = others_end});
    answer(2, (struct log){.end = others_end - 1});
    answer(3, (struct log){.end = 100});
}

static void the_last_leaders_files_on_a_new_disk_go_before_shorter_logs(void **state)
{
    compare_with_a_last_leader_without_notes(20);
    assert_int_equal(leader(), 3);
}

static void an_older_copy_on_the_last_leaders_new_disk_hides_no_loss(void **state)
{
    compare_with_a_last_leader_without_notes(120);
    assert_int_equal(leader(), 1);
    assert_string_equal(listed(), "waiting 3;log_lost 3;");
}

static void elect_a_copy_on_broker_3(int64_t fingerprint)
{
    put_copy(3, fingerprint, 100);
    answer(3, (struct log){.end = 100});
    struct kp_elect_leaders_request in = {.election_type = 1, .topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_non_null(strstr(listed(), "held 3"));
}

static bool may_repair(broker_id id)
{
    struct restore r;
    assert_true(restore_find_diverged(k->img, topic(), 0, id, &r));
    assert_int_equal(r.state, RESTORE_REPLACED);
    return restored_log_is_current(&r.log);
}

static void a_replaced_log_stays_diverged_when_a_restore_is_repeated(void **state)
{
    all_die();
    restart(3, 3);
    for (int i = 0; i < 2; i++) {
        elect_a_copy_on_broker_3(5);
        assert_true(may_repair(1));
    }
    elect_a_copy_on_broker_3(6);
    assert_false(may_repair(1));
}

static void replicas_that_miss_the_election_of_a_copy_keep_only_the_same_copy(void **state)
{
    all_die();
    restart(3, 3);
    elect_a_copy_on_broker_3(5);
    assert_non_null(strstr(listed(), "held 3;replaced 1;replaced 2;"));
    restart(1, 2);
    put_copy(1, 5, 100);
    empty(2, 100);
    assert_null(strstr(listed(), "replaced"));
    assert_null(strstr(listed(), "waiting"));
    assert_non_null(strstr(listed(), "truncated 2;"));
}

static void the_producer_ids_of_a_copy_are_not_given_out_again(void **state)
{
    adoption a = copy(5, 0);
    a.next_producer_id = 4321;
    assert_int_equal(send_adoption(1, a), KE_NONE);
    a = copy(5, 0);
    a.next_producer_id = INT64_MAX;
    assert_int_equal(send_adoption(2, a), KE_NONE);
    assert_int_equal(image_next_producer_id(k->img), 4321);
}

TEST_GROUP("restores")
{
#define ONCE(name) cmocka_unit_test_setup_teardown(name, with_elr, stop)
#define BOTH(name) ONCE(name), ((struct CMUnitTest){#name ", without ELR", name, without_elr, stop, NULL})
    const struct CMUnitTest tests[] = {
        BOTH(a_follower_gets_the_epoch_raised_once_and_nothing_else_changes),
        ONCE(absurd_reports_change_nothing),
        BOTH(a_raised_epoch_keeps_the_marks_of_lost_logs),
        BOTH(a_copy_gives_way_to_a_whole_log_and_a_late_report_is_refused),
        BOTH(the_copy_of_a_follower_ends_the_leader_epoch),
        BOTH(the_same_copy_on_all_replicas_is_held_until_it_is_confirmed),
        BOTH(a_repeated_restore_sets_no_copy_aside),
        BOTH(another_copy_with_the_same_offsets_and_epochs_stays_diverged),
        ONCE(a_copy_with_an_unreadable_batch_is_the_same_if_the_other_batch_agrees),
        BOTH(records_that_a_copy_has_replaced_are_a_loss),
        BOTH(of_copies_with_one_end_the_one_that_begins_first_leads),
        BOTH(so_are_the_oldest_records_if_the_copy_begins_later),
        BOTH(the_partitions_own_records_go_before_a_longer_copy),
        BOTH(the_last_leaders_files_on_a_new_disk_go_before_shorter_logs),
        BOTH(an_older_copy_on_the_last_leaders_new_disk_hides_no_loss),
        BOTH(replicas_that_miss_the_election_of_a_copy_keep_only_the_same_copy),
        BOTH(a_replaced_log_stays_diverged_when_a_restore_is_repeated),
        ONCE(the_producer_ids_of_a_copy_are_not_given_out_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
