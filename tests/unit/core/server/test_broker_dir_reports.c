// SPDX-License-Identifier: Apache-2.0
// What a broker tells the controller about the directories of its replicas and the logs that it has lost.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/server/partition/partition_loss.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/scheduler/scheduler.h"
#include "storage/dir/log_dir_losses.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define TOPIC "copied"
#define SEGMENT "/data/" TOPIC "-0/00000000000000000000.log"
#define CHECKPOINT_MS 11000

static struct fixture f;
static struct uuid id, dirs[2], reported;
static int32_t replicas[] = {1, 2};
static unsigned losses;

static void on_report(struct broker *b, const struct uuid *topic, partition_id index, const struct uuid *dir)
{
    if (!uuid_equal(*topic, id))
        return;
    reported = *dir;
}

static void on_loss(struct broker *b, struct partition *p)
{
    losses += uuid_equal(p->topic_id, id) && partition_must_report(p, REPORT_LOSS);
}

static void add_topic(struct record_list *l)
{
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT(TOPIC);
    t->topic_id = id;
    struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 1)->body.partition;
    dirs[0] = f.broker.settings.log_dir_ids[0];
    p->topic_id = id;
    p->replicas = p->isr = replicas;
    p->directories = dirs;
    p->replicas_count = p->directories_count = 2;
    p->isr_count = p->leader = 1;
    p->partition_id = p->leader_epoch = p->partition_epoch = 0;
    f.ops.assign_replica_dir = on_report; // each start resets it just before this call
    f.ops.report_log = on_loss;
}

static void remove_topic(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = id;
}

// What is left of a removal and an addition of the replica when one image covers both.
static void forget_directory(struct record_list *l)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 1)->body.partition_change;
    dirs[0] = UUID_DIR_UNASSIGNED;
    p->topic_id = id;
    p->partition_id = 0;
    p->directories = dirs;
    p->directories_count = 2;
}

static int setup(void **state)
{
    id = (struct uuid){{[3] = 50}};
    reported = UUID_ZERO;
    losses = 0;
    fixture_start(&f, 1);
    f.more_topics = add_topic;
    fixture_change(&f, add_topic);
    assert_int_equal(client_produce(fixture_connect(&f, 0), TOPIC, 0, -1, fixture_batch(&f, 3, -1, -1), NULL),
                     0);
    world_run(f.world, CHECKPOINT_MS);
    return 0;
}

static int teardown(void **state)
{
    fixture_stop(&f);
    return 0;
}

static void a_replica_that_was_added_again_reports_its_directory(void **state)
{
    assert_true(uuid_is_zero(reported));
    fixture_change(&f, forget_directory);
    assert_true(uuid_equal(reported, f.broker.settings.log_dir_ids[0]));
}

static void a_vanished_log_is_reported_as_lost(void **state)
{
    struct vfs *fs = world_host_fs(f.host);
    assert_int_equal(fs->ops->rename(fs, "/data/" TOPIC "-0", "/data/other-0"), 0);
    fixture_restart(&f, false);
    assert_int_equal(losses, 1);
}

static void a_topic_that_was_recreated_during_a_crash_is_not_lost(void **state)
{
    fixture_change(&f, remove_topic);
    id.b[3]++;
    fixture_restart(&f, false);
    assert_int_equal(losses, 0);
}

// What the reporter does once the controller has answered.
static void acknowledge(void)
{
    struct partition *p = replica_manager_find(f.broker.replicas, &id, 0);
    struct log_report report = {.state = REPORT_NONE};
    while (partition_report_advance(p, &report, 0, false))
        report.state = REPORT_TAKEN;
    assert_int_equal(log_dir_save_losses(p->dir, NULL), 0);
    partition_unref(p);
}

// Every kind of start and stop in between, each long enough to rewrite the checkpoints.
static void assert_reported_until_acknowledged(void)
{
    for (unsigned start = 1; start <= 4; start++) {
        fixture_restart(&f, start % 2 == 0);
        world_run(f.world, CHECKPOINT_MS);
        assert_int_equal(losses, start);
    }
    acknowledge();
    fixture_restart(&f, false);
    assert_int_equal(losses, 4);
}

static void an_emptied_log_is_reported_until_the_controller_knows(void **state)
{
    struct vfs *fs = world_host_fs(f.host);
    assert_int_equal(fs->ops->unlink(fs, SEGMENT), 0);
    assert_reported_until_acknowledged();
}

static void so_is_one_that_ends_below_its_high_watermark(void **state)
{
    struct vfs *fs = world_host_fs(f.host);
    struct vfs_file *file;
    uint64_t size;
    assert_int_equal(fs->ops->open(fs, SEGMENT, VFS_WRITE, &file, NULL), 0);
    assert_int_equal(fs->ops->size(file, &size), 0);
    assert_int_equal(client_produce(fixture_connect(&f, 0), TOPIC, 0, -1, fixture_batch(&f, 3, -1, -1), NULL),
                     0);
    world_run(f.world, CHECKPOINT_MS);
    assert_int_equal(fs->ops->truncate(file, size), 0);
    vfs_file_unref(file);
    assert_reported_until_acknowledged();
}

static void a_leader_with_a_pending_loss_serves_nobody(void **state)
{
    a_vanished_log_is_reported_as_lost(state);
    assert_int_equal(client_produce(fixture_connect(&f, 0), TOPIC, 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_NOT_LEADER_OR_FOLLOWER);
}

static void the_loss_of_a_deleted_topic_does_not_pass_to_its_successor(void **state)
{
    a_vanished_log_is_reported_as_lost(state);
    fixture_change(&f, remove_topic);
    world_run(f.world, CHECKPOINT_MS);
    id.b[3]++;
    fixture_restart(&f, false);
    assert_int_equal(losses, 1);
}

static unsigned offline_reports, releases;

static void on_offline(struct broker *b, const struct uuid *dir)
{
    offline_reports++;
}

// As a compaction pass does that cannot remove its files.
static void release_and_fail(struct task *t)
{
    releases++;
    log_dir_offline(replica_manager_dir(f.broker.replicas, 0), "cannot remove a file");
}

static void add_unfinished_task(void *data)
{
    static struct task_class class;
    static struct task task;
    task_class_init(&class, f.broker.env.scheduler, (struct task_class){.release = release_and_fail});
    task_class_set_slots(&class, 0);
    task_wake(&class, &task);
}

static void a_failure_after_the_loops_have_ended_is_not_reported(void **state)
{
    f.ops.log_dir_offline = on_offline;
    f.disk_failed = true;
    (void)world_call(world_host_node(f.host), add_unfinished_task, NULL);
    fixture_restart(&f, true);
    assert_int_equal(releases, 1);
    assert_int_equal(offline_reports, 0);
}

TEST_GROUP("broker_dir_reports")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_replica_that_was_added_again_reports_its_directory, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_vanished_log_is_reported_as_lost, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_that_was_recreated_during_a_crash_is_not_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_emptied_log_is_reported_until_the_controller_knows, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(so_is_one_that_ends_below_its_high_watermark, setup, teardown),
        cmocka_unit_test_setup_teardown(a_leader_with_a_pending_loss_serves_nobody, setup, teardown),
        cmocka_unit_test_setup_teardown(the_loss_of_a_deleted_topic_does_not_pass_to_its_successor, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_failure_after_the_loops_have_ended_is_not_reported, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
