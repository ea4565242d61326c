// SPDX-License-Identifier: Apache-2.0
// What a broker tells the controller about the directories of its replicas.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "tests/unit/core/server/broker_fixture.h"

#define TOPIC "copied"
#define CHECKPOINT_MS 11000

static struct fixture f;
static struct uuid id, dirs[2], reported;
static int32_t replicas[] = {1, 2};
static unsigned losses;

static void on_report(struct broker *b, const struct uuid *topic, partition_id index, const struct uuid *dir)
{
    if (!uuid_equal(*topic, id))
        return;
    losses += uuid_equal(*dir, UUID_DIR_LOST);
    reported = *dir;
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

static void an_emptied_log_is_reported_until_the_broker_is_unfenced(void **state)
{
    struct vfs *fs = world_host_fs(f.host);
    assert_int_equal(fs->ops->unlink(fs, "/data/" TOPIC "-0/00000000000000000000.log"), 0);
    fixture_restart(&f, false);
    fixture_restart(&f, false);
    assert_int_equal(losses, 2);
    f.broker.epoch = image_broker(f.image, 1)->epoch;
    fixture_change(&f, fixture_lead_t_again);
    fixture_restart(&f, false);
    assert_int_equal(losses, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_replica_that_was_added_again_reports_its_directory, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_vanished_log_is_reported_as_lost, setup, teardown),
        cmocka_unit_test_setup_teardown(a_topic_that_was_recreated_during_a_crash_is_not_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_emptied_log_is_reported_until_the_broker_is_unfenced, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
