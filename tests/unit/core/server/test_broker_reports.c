// SPDX-License-Identifier: Apache-2.0
// A replica's report: what a crash leaves of it, and events that meet before the controller has answered.
#include "core/controller/loss/restores.h"
#include "core/server/partition/partition_loss.h"
#include "core/server/upkeep/upkeep.h"
#include "storage/log/log_checksums.h"
#include "storage/dir/log_dir_losses.h"
#include "tests/sim/world/world_priv.h"
#include "tests/unit/core/server/damaged_broker.h"

#define LOSSES_PATH "/data/" LOG_DIR_LOSSES_NAME

static struct log_report report; // of the last round
static unsigned begun;           // calls of broker_ops.report_log
static log_offset apart_id;      // in the images of the next starts; 0 none

// Memory that is allocated between these two is the broker's, so its crash frees it.
static void enter_broker(void)
{
    world_leave(f.world, world_host_node(f.host));
}

static void leave_broker(void)
{
    (void)world_enter_none(f.world);
}

static void load(void)
{
    enter_broker();
    assert_int_equal(partition_load(partition()), KE_NONE);
    leave_broker();
}

static void on_report(struct broker *b, struct partition *p)
{
    begun += uuid_equal(p->topic_id, TOPIC_ID);
}

static void call_apart(struct record_list *l)
{
    struct restore r = {.topic_id = TOPIC_ID, .broker = 1, .state = RESTORE_REPLACED, .id = apart_id};
    restore_store(l, &r);
}

static void add_followed_topic(struct record_list *l)
{
    add_topic(l);
    follow(l);
    if (apart_id != 0)
        call_apart(l);
    f.ops.report_log = on_report; // each start resets it just before this call
    report = (struct log_report){.state = REPORT_NONE};
    begun = 0;
}

// The follower has BATCHES + 2 committed batches, which are on its disk.
static int start_following(void **state)
{
    (void)setup(state);
    apart_id = 0;
    f.more_topics = add_followed_topic;
    fixture_change(&f, follow);
    (void)copy_batch(BATCHES, 0);
    (void)copy_batch(BATCHES + 1, 0);
    fixture_restart(&f, true);
    load();
    return 0;
}

static enum follow_result act(struct follower_action action)
{
    struct follower_position at = {.epoch = 1, .log_end = partition()->state.log_end};
    struct wake_list wl = {.count = 0};
    enter_broker();
    enum follow_result result = partition_follow_blocking(partition(), &at, &action, 0, &wl, NULL);
    wake_list_send(&wl);
    leave_broker();
    return result;
}

static void truncate_to(log_offset offset)
{
    assert_int_equal(act((struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = offset}),
                     FOLLOW_READY);
}

static void set_aside(void)
{
    (void)act((struct follower_action){.step = FOLLOWER_RESTART, .full_resync = "it has diverged"});
    assert_int_equal(partition()->state.log_end, 0);
}

// A round after this answer to the last one. False: the report has ended.
static bool advance(enum report_state outcome)
{
    report.state = outcome;
    return partition_report_advance(partition(), &report, 0, false);
}

static void assert_sends(enum report_state outcome, enum report_cause cause, log_offset from, log_offset to)
{
    assert_true(advance(outcome));
    assert_int_equal(report.cause, cause);
    assert_int_equal(report.facts.start_offset, from);
    assert_int_equal(report.facts.end_offset, to);
}

static void a_truncation_is_reported_until_the_controller_knows(void **state)
{
    truncate_to(BATCHES);
    for (unsigned start = 0; start < 3; start++) {
        if (start == 0)
            fixture_lose_power(&f);
        else
            fixture_restart(&f, start == 1);
        assert_int_equal(begun, 1);
        assert_sends(REPORT_NONE, REPORT_TRUNCATED, BATCHES, BATCHES + 2);
    }
    assert_false(advance(REPORT_TAKEN));
    assert_int_equal(log_dir_save_losses(partition()->dir, NULL), 0);
    assert_false(vfs_faulty_exists(world_host_disk(f.host), LOSSES_PATH));
    fixture_restart(&f, false);
    assert_int_equal(begun, 0);
}

// The disk fails from its n-th change on, which is what a kill at that moment leaves.
static void no_moment_of_a_truncation_forgets_it(void **state)
{
    bool has_failed = true;
    for (uint64_t n = 1; has_failed; n++) {
        struct vfs_faulty *disk = world_host_disk(f.host);
        vfs_faulty_fail(disk, VFS_CALL_ANY, n, ERR_IO, true, false);
        (void)act((struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = BATCHES});
        has_failed = vfs_faulty_failed(disk) > 0;
        vfs_faulty_heal(disk);
        fixture_restart(&f, false);
        load();
        if (partition()->state.log_end < BATCHES + 2)
            assert_sends(REPORT_NONE, REPORT_TRUNCATED, BATCHES, BATCHES + 2);
        assert_int_equal(teardown(state), 0);
        assert_int_equal(start_following(state), 0);
    }
}

static void a_cut_that_fails_reports_nothing(void **state)
{
    struct vfs_faulty *disk = world_host_disk(f.host);
    vfs_faulty_fail(disk, VFS_CALL_CREATE, 1, ERR_BUSY, true, false);
    assert_int_equal(act((struct follower_action){.step = FOLLOWER_TRUNCATE, .offset = BATCHES}),
                     FOLLOW_FAILED);
    vfs_faulty_heal(disk);
    assert_int_equal(begun, 0);
    fixture_restart(&f, true);
    assert_int_equal(begun, 0);
}

static void an_answer_does_not_end_a_later_truncation(void **state)
{
    truncate_to(BATCHES + 1);
    assert_sends(REPORT_NONE, REPORT_TRUNCATED, BATCHES + 1, BATCHES + 2);
    truncate_to(0);
    assert_sends(REPORT_TAKEN, REPORT_TRUNCATED, 0, BATCHES + 2);
    assert_int_equal(begun, 1);
    fixture_restart(&f, false);
    assert_sends(REPORT_NONE, REPORT_TRUNCATED, 0, BATCHES + 2);
}

static void the_answer_to_a_truncation_leaves_a_loss_stored(void **state)
{
    truncate_to(BATCHES);
    assert_sends(REPORT_NONE, REPORT_TRUNCATED, BATCHES, BATCHES + 2);
    mutex_lock(&partition()->lock);
    partition_report_loss_locked(partition(), log_loss_shortened(BATCHES));
    mutex_unlock(&partition()->lock);
    assert_sends(REPORT_TAKEN, REPORT_LOSS, 0, 0);
    fixture_restart(&f, true);
    assert_sends(REPORT_NONE, REPORT_LOSS, 0, 0);
    assert_int_equal(report.facts.former_end, BATCHES);
    assert_false(advance(REPORT_TAKEN));
}

static void a_log_that_was_set_aside_keeps_its_offsets_across_a_crash(void **state)
{
    apart_id = 7;
    fixture_change(&f, call_apart);
    set_aside();
    fixture_restart(&f, false);
    set_aside();
    assert_sends(REPORT_NONE, REPORT_EMPTIED, 0, BATCHES + 2);
    assert_int_equal(report.facts.apart_id, apart_id);
}

static void an_unheard_cause_lets_a_loss_pass(void **state)
{
    apart_id = 7;
    fixture_change(&f, call_apart);
    set_aside();
    assert_sends(REPORT_NONE, REPORT_EMPTIED, 0, BATCHES + 2);
    assert_sends(REPORT_UNHEARD, REPORT_LOSS, 0, 0);
    assert_sends(REPORT_TAKEN, REPORT_EMPTIED, 0, BATCHES + 2);
    assert_int_equal(report.state, REPORT_UNHEARD);
    assert_false(advance(REPORT_TAKEN));
}

// Requests wait for the partition's lock, so the disk is left to the retention step.
static void skipped_segments_are_stored_before_the_new_start_and_not_under_the_lock(void **state)
{
    enter_broker();
    mutex_lock(&partition()->lock);
    partition_skip_missing_locked(partition(), 2);
    assert_false(vfs_faulty_exists(world_host_disk(f.host), LOSSES_PATH));
    mutex_unlock(&partition()->lock);
    replica_retain(f.broker.replicas, partition());
    leave_broker();
    fixture_lose_power(&f);
    assert_sends(REPORT_NONE, REPORT_MISSING, 0, 2);
}

// A compaction, a repair or a flush replaces the list of segments too.
static void skipped_segments_are_stored_before_any_new_list(void **state)
{
    enter_broker();
    mutex_lock(&partition()->lock);
    partition_skip_missing_locked(partition(), 2);
    assert_int_equal(plog__checksums_write(partition()->log, NULL), 0);
    mutex_unlock(&partition()->lock);
    leave_broker();
    fixture_lose_power(&f);
    assert_sends(REPORT_NONE, REPORT_MISSING, 0, 2);
}

static void move_away(struct record_list *l)
{
    static int32_t replicas[] = {OTHER};
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id = TOPIC_ID;
    p->partition_id = 0;
    p->replicas = p->isr = replicas;
    p->replicas_count = p->isr_count = 1;
}

static void a_replica_that_has_moved_away_still_reports_its_truncation(void **state)
{
    struct partition *p = partition_ref(partition());
    truncate_to(BATCHES);
    fixture_change(&f, move_away);
    assert_true(partition_report_advance(p, &report, 0, false));
    assert_int_equal(report.cause, REPORT_TRUNCATED);
    assert_int_equal(report.facts.end_offset, BATCHES + 2);
    report.state = REPORT_TAKEN;
    assert_false(partition_report_advance(p, &report, 0, false));
    partition_unref(p);
}

// The clean stop makes the checkpoints count the uncommitted batch as synced.
static void a_truncation_of_uncommitted_records_is_no_loss_after_a_power_cut(void **state)
{
    uint8_t *batch = arena_dup(&f.arena, good.data, batch_bytes);
    batch_set_base_offset(batch, BATCHES + 2);
    struct follower_action append = {
        .step = FOLLOWER_APPEND, .records = slice_of(batch, batch_bytes), .high_watermark = BATCHES + 2};
    assert_int_equal(act(append), FOLLOW_READY);
    fixture_restart(&f, true);
    load();
    truncate_to(BATCHES + 2);
    vfs_faulty_write_back(world_host_disk(f.host));
    fixture_lose_power(&f);
    assert_int_equal(partition()->state.log_end, BATCHES + 2);
    assert_int_equal(begun, 0);
}

#define REPORT_TEST(name) cmocka_unit_test_setup_teardown(name, start_following, teardown)

TEST_GROUP("broker_reports")
{
    const struct CMUnitTest tests[] = {
        REPORT_TEST(a_truncation_is_reported_until_the_controller_knows),
        REPORT_TEST(no_moment_of_a_truncation_forgets_it),
        REPORT_TEST(a_cut_that_fails_reports_nothing),
        REPORT_TEST(an_answer_does_not_end_a_later_truncation),
        REPORT_TEST(the_answer_to_a_truncation_leaves_a_loss_stored),
        REPORT_TEST(a_log_that_was_set_aside_keeps_its_offsets_across_a_crash),
        REPORT_TEST(an_unheard_cause_lets_a_loss_pass),
        REPORT_TEST(skipped_segments_are_stored_before_the_new_start_and_not_under_the_lock),
        REPORT_TEST(skipped_segments_are_stored_before_any_new_list),
        REPORT_TEST(a_replica_that_has_moved_away_still_reports_its_truncation),
        REPORT_TEST(a_truncation_of_uncommitted_records_is_no_loss_after_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
