// SPDX-License-Identifier: Apache-2.0
// Which decisions the controller stores as losses of records, and how those are listed and confirmed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/departures.h"
#include "core/controller/loss/controller_losses.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/describe_losses_request.h"
#include "core/protocol/gen/describe_losses_response.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "raft/quorum.h"
#include "tests/unit/core/controller/crashes.h"
#include "tests/unit/test_group.h"

static struct kp_describe_losses_response describe(void)
{
    struct kp_describe_losses_request in = {.topic = SLICE_NULL, .partition_index = -1};
    struct kp_describe_losses_response out;
    controller_describe_losses(cluster_op(k), &in, &out);
    assert_int_equal(out.error_code, KE_NONE);
    return out;
}

// "TOPIC-N CAUSE BROKER FROM TO;" for each loss.
static const char *listed(void)
{
    struct kp_describe_losses_response out = describe();
    const char *text = "";
    for (int32_t i = 0; i < out.losses_count; i++) {
        const struct kp_describe_losses_response_loss *l = &out.losses[i];
        text = arena_printf(&k->arena, "%s" SLICE_FMT "-%d " SLICE_FMT " %d %lld %lld;", text,
                            SLICE_ARG(l->topic), l->partition_index, SLICE_ARG(l->cause), l->broker_id,
                            (long long)l->from_offset, (long long)l->to_offset);
    }
    return text;
}

static struct kp_confirm_losses_response confirm(const char *name, partition_id index, int64_t up_to)
{
    struct kp_confirm_losses_request in = {
        .topic = name ? slice_str(name) : SLICE_NULL, .partition_index = index, .up_to_id = up_to};
    struct kp_confirm_losses_response out;
    controller_confirm_losses(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out;
}

static void truncate_committed(const char *name, partition_id index, log_offset from, log_offset to)
{
    struct kp_report_logs_request_removal removal = {.topic_id =
                                                         topic_id(image_topic_named(k->img, slice_str(name))),
                                                     .partition_index = index,
                                                     .truncated = true,
                                                     .from_offset = from,
                                                     .to_offset = to};
    (void)report(2, (struct kp_report_logs_request){.removals = &removal, .removals_count = 1});
}

static void restart_whole(broker_id id)
{
    join(new_process(id, image_broker(k->img, id)->epoch));
}

// ---- what is a loss -------------------------------------------------------------------------------------
static void crashes_that_keep_every_record_are_no_loss(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    all_die();
    restart(1, 2);
    restart_whole(3);
    assert_int_equal(leader(), 3);
    assert_int_equal(cluster_part(k, "alone", 0)->leader, 3);
    assert_string_equal(listed(), "");
}

static void a_lost_log_with_a_successor_is_no_loss(void **state)
{
    report_loss(3);
    report_loss(1);
    assert_int_equal(leader(), 2);
    assert_string_equal(listed(), "");
}

static void a_forced_election_is_a_loss(void **state)
{
    struct kp_elect_leaders_request in = {.election_type = 1, .topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    all_die();
    restart_whole(1);
    assert_string_equal(listed(), "");
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_string_equal(listed(), "t-0 unclean_election 1 -1 -1;");
}

static void so_is_an_automatic_one(void **state)
{
    k->opts.unclean_election = true;
    cluster_gone(k, 3);
    assert_int_equal(set_isr(k, "t", ON(1)), KE_NONE);
    cluster_gone(k, 1);
    assert_int_equal(leader(), 2);
    assert_string_equal(listed(), "t-0 unclean_election 2 -1 -1;");
}

static void so_is_a_cancelled_move_without_an_original_in_sync(void **state)
{
    cluster_brokers(k, 4, 5);
    assert_int_equal(reassign(k, "t", ON(4, 5), true), KE_NONE);
    assert_int_equal(set_isr(k, "t", ON(1, 4)), KE_NONE);
    cluster_gone(k, 1);
    k->opts.unclean_election = true;
    assert_int_equal(reassign(k, "t", CANCEL, true), KE_NONE);
    assert_non_null(strstr(listed(), "t-0 unclean_election 1 -1 -1;"));
}

static void the_best_log_after_a_power_failure_may_be_short(void **state)
{
    all_die();
    restart(1, 3);
    for (broker_id id = 1; id <= 3; id++)
        answer(id, (struct log){.end = id == 2 ? 100 : 90});
    assert_string_equal(listed(), "t-0 unclean_shutdown 3 100 -1;");
}

static void the_last_in_sync_replica_loses_what_no_other_has(void **state)
{
    assert_int_equal(set_isr(k, "t", ON(1)), KE_NONE);
    report_loss(1);
    answer(1, (struct log){.end = 10, .former_end = 100});
    answer(2, (struct log){.end = 60});
    answer(3, (struct log){.end = 50});
    assert_string_equal(listed(), "t-0 log_lost 1 60 100;");
}

static void a_loss_that_another_log_makes_up_for_is_only_possible_after_a_restart(void **state)
{
    assert_int_equal(set_isr(k, "t", ON(1)), KE_NONE);
    report_short_log(1, 100);
    restart(1, 1);
    answer(1, (struct log){.end = 10});
    answer(2, (struct log){.end = 100});
    answer(3, (struct log){.end = 50});
    assert_string_equal(listed(), "t-0 unclean_shutdown 1 100 -1;");
}

static void an_only_replica_may_lose_records_in_a_power_failure(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    cluster_gone(k, 3);
    restart(3, 3);
    assert_string_equal(listed(), "alone-0 unclean_shutdown 3 -1 -1;");
}

// A process that was never unfenced wrote nothing, but the one before it had unflushed records.
static void so_it_may_in_a_power_failure_between_a_kill_and_its_return(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    broker_epoch served = image_broker(k->img, 3)->epoch;
    for (int kills = 0; kills < 2; kills++) {
        cluster_gone(k, 3);
        assert_int_equal(cluster_register(k, new_process(3, served)), KE_NONE);
        assert_string_equal(listed(), "");
    }
    cluster_gone(k, 3);
    restart(3, 3);
    assert_string_equal(listed(), "alone-0 unclean_shutdown 3 -1 -1;");
}

static void not_if_it_had_synced_them_and_is_no_old_copy(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    broker_epoch first = image_broker(k->img, 3)->epoch;
    cluster_gone(k, 3);
    restart_synced(3, "alone", first);
    assert_string_equal(listed(), "");
    cluster_gone(k, 3);
    restart_synced(3, "alone", first);
    assert_string_equal(listed(), "alone-0 unclean_shutdown 3 -1 -1;");
}

static void after_an_orderly_stop_its_disk_must_have_seen_that_begin(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    struct uuid topic = topic_id(image_topic_named(k->img, SLICE_LIT("alone")));
    for (int has_seen = 1; has_seen >= 0; has_seen--) {
        struct kp_synced_log log = {topic, 0, image_broker(k->img, 3)->epoch};
        (void)cluster_beat(k, 3, false, true);
        for (broker_id id = 1; id <= 3; id++)
            (void)cluster_beat(k, id, false, id == 3);
        assert_true(image_broker(k->img, 3)->fenced);
        struct kp_broker_registration_request *in = new_process(3, CRASHED);
        if (has_seen)
            kp_tag_add_flag(&in->unknown_tags, KP_TAG_HAD_BEGUN_STOP, &k->arena);
        kp_tag_add_synced_logs(&in->unknown_tags, &log, 1, &k->arena);
        join(in);
        assert_string_equal(listed(), has_seen ? "" : "alone-0 unclean_shutdown 3 -1 -1;");
    }
}

static void a_process_that_dies_before_it_learns_its_epoch_loses_nothing(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    broker_epoch served = image_broker(k->img, 3)->epoch;
    all_die();
    assert_int_equal(cluster_register(k, new_process(3, served)), KE_NONE);
    cluster_gone(k, 3);
    struct kp_broker_registration_request *in = new_process(3, CRASHED);
    in->previous_broker_epoch = served;
    join(in);
    assert_int_equal(leader(), 3);
    assert_string_equal(listed(), "");
}

static void an_only_replica_loses_records_with_an_old_copy_of_its_disk(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    cluster_gone(k, 3);
    join(new_process(3, image_broker(k->img, 3)->epoch - 1));
    assert_string_equal(listed(), "alone-0 log_lost 3 -1 -1;");
}

// Broker 3 returns with these directories, each with the clean mark of that registration.
static broker_epoch return_with_dirs(const struct uuid *dirs, const broker_epoch *epochs, int32_t count)
{
    cluster_gone(k, 3);
    struct kp_broker_registration_request *in =
        cluster_registration(k, 3, 1000 + (uint64_t)image_offset(k->img), NULL);
    uint8_t marks[2][sizeof(struct uuid) + sizeof(int64_t)];
    struct uuid own[2];
    for (int32_t i = 0; i < count; i++) {
        own[i] = dirs[i];
        memcpy(marks[i], &dirs[i], sizeof dirs[i]);
        bytes_store_be64(marks[i] + sizeof dirs[i], (uint64_t)epochs[i]);
    }
    in->log_dirs = own;
    in->log_dirs_count = count;
    in->previous_broker_epoch = -1;
    kp_tag_add(&in->unknown_tags, KP_TAG_CLEAN_MARKS, slice_of(marks, (size_t)count * sizeof *marks),
               &k->arena);
    join(in);
    return image_broker(k->img, 3)->epoch;
}

static void a_disk_that_missed_a_run_is_an_old_copy_only_if_its_mark_is_older_still(void **state)
{
    cluster_create_on(k, "alone", (int32_t[]){3}, 1);
    const struct uuid dirs[] = {image_broker(k->img, 3)->log_dirs[0], uuid_number(7000)};
    broker_epoch first = image_broker(k->img, 3)->epoch;
    broker_epoch with_both = return_with_dirs(dirs, (broker_epoch[]){first, first}, 2);
    broker_epoch without = return_with_dirs(dirs + 1, &with_both, 1);
    broker_epoch again = return_with_dirs(dirs, (broker_epoch[]){with_both, without}, 2);
    assert_string_equal(listed(), "");

    without = return_with_dirs(dirs + 1, &again, 1);
    (void)return_with_dirs(dirs, (broker_epoch[]){with_both, without}, 2);
    assert_string_equal(listed(), "alone-0 log_lost 3 -1 -1;");
}

// ---- the list -------------------------------------------------------------------------------------------
static void a_loss_takes_in_an_earlier_one_and_survives_a_snapshot(void **state)
{
    truncate_committed("t", 0, 10, 20);
    truncate_committed("t", 0, 15, 30);
    truncate_committed("t", 7, 0, 1); // there is no such partition
    struct errmsg why;
    struct image *loaded = history_through_snapshot(k->img, &why);
    image_unref(k->img);
    k->img = loaded;
    assert_string_equal(listed(), "t-0 truncated 2 10 30;");
}

static void a_confirmation_leaves_other_partitions_and_newer_losses(void **state)
{
    assert_int_equal(cluster_create(k, "u", 2, 3), KE_NONE);
    truncate_committed("t", 0, 1, 2);
    truncate_committed("u", 0, 1, 2);
    truncate_committed("u", 1, 1, 2);
    int64_t shown = describe().losses[2].id;
    assert_int_equal(confirm("u", 1, shown).confirmed, 1);
    assert_string_equal(listed(), "t-0 truncated 2 1 2;u-0 truncated 2 1 2;");
    truncate_committed("t", 0, 5, 6);
    assert_int_equal(confirm(NULL, -1, shown).newer, 1);
    assert_string_equal(listed(), "t-0 truncated 2 1 6;");
    assert_int_equal(confirm("missing", -1, INT64_MAX).error_code, KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(confirm("t", 1, INT64_MAX).error_code, KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(confirm(NULL, 0, INT64_MAX).error_code, KE_INVALID_REQUEST);
}

static void a_loss_goes_with_its_topic(void **state)
{
    struct private_section section = partition_section(PRIVATE_LOSS, topic(), 0);
    truncate_committed("t", 0, 1, 2);
    (void)cluster_op(k);
    record_list_add(&k->records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = topic();
    cluster_commit(k);
    cluster_create_on(k, "t", (int32_t[]){1}, 1);
    assert_string_equal(listed(), "");
    assert_int_equal(private_section_entries(k->img, section)->entries_count, 1);
    (void)controller_sweep_losses(cluster_op(k), &k->records);
    cluster_commit(k);
    assert_int_equal(private_section_entries(k->img, section)->entries_count, 0);
}

static void an_entry_that_cannot_be_read_is_listed_and_can_be_confirmed(void **state)
{
    (void)cluster_op(k);
    private_section_set(&k->records, partition_section(PRIVATE_LOSS, topic(), 0), SLICE_LIT("novel"),
                        SLICE_LIT("?"));
    cluster_commit(k);
    assert_string_equal(listed(), "t-0 novel -1 -1 -1;");
    assert_int_equal(confirm(NULL, -1, 0).confirmed, 1);
}

static void more_losses_than_fit_into_a_batch_are_all_stored_and_confirmed(void **state)
{
    enum { HALF = CONTROLLER_RECORDS_MAX / 2 + 1 };
    assert_int_equal(cluster_create(k, "a", HALF, 3), KE_NONE);
    assert_int_equal(cluster_create(k, "b", HALF, 3), KE_NONE);
    for (broker_id id = 1; id <= 3; id++)
        while (image_set_count(k->img, IMAGE_SET_LEADER, id) > 0 || !image_broker(k->img, id)->fenced ||
               departures_pending(k->img)) {
            cluster_gone(k, id);
            departures_step(cluster_op(k), &k->records);
            cluster_commit(k);
        }
    k->opts.unclean_election = true;
    restart_whole(1);
    for (int i = 0; i < 3; i++) {
        assert_in_range(k->records.count, 0, QUORUM_BATCH_RECORDS_MAX);
        pass_ms(1);
    }
    assert_int_equal(describe().losses_count, 2 * HALF + 1);
    assert_true(confirm(NULL, -1, INT64_MAX).more);
    assert_false(confirm(NULL, -1, INT64_MAX).more);
    assert_string_equal(listed(), "");
}

TEST_GROUP("losses")
{
#define ONCE(name) cmocka_unit_test_setup_teardown(name, with_elr, stop)
#define BOTH(name) ONCE(name), ((struct CMUnitTest){#name ", without ELR", name, without_elr, stop, NULL})
    const struct CMUnitTest tests[] = {
        BOTH(crashes_that_keep_every_record_are_no_loss),
        BOTH(a_lost_log_with_a_successor_is_no_loss),
        BOTH(a_forced_election_is_a_loss),
        BOTH(so_is_an_automatic_one),
        BOTH(so_is_a_cancelled_move_without_an_original_in_sync),
        BOTH(the_best_log_after_a_power_failure_may_be_short),
        BOTH(the_last_in_sync_replica_loses_what_no_other_has),
        BOTH(a_loss_that_another_log_makes_up_for_is_only_possible_after_a_restart),
        BOTH(an_only_replica_may_lose_records_in_a_power_failure),
        BOTH(not_if_it_had_synced_them_and_is_no_old_copy),
        BOTH(after_an_orderly_stop_its_disk_must_have_seen_that_begin),
        BOTH(a_process_that_dies_before_it_learns_its_epoch_loses_nothing),
        BOTH(so_it_may_in_a_power_failure_between_a_kill_and_its_return),
        BOTH(an_only_replica_loses_records_with_an_old_copy_of_its_disk),
        BOTH(a_disk_that_missed_a_run_is_an_old_copy_only_if_its_mark_is_older_still),
        ONCE(a_loss_takes_in_an_earlier_one_and_survives_a_snapshot),
        ONCE(a_confirmation_leaves_other_partitions_and_newer_losses),
        ONCE(a_loss_goes_with_its_topic),
        ONCE(an_entry_that_cannot_be_read_is_listed_and_can_be_confirmed),
        ONCE(more_losses_than_fit_into_a_batch_are_all_stored_and_confirmed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
