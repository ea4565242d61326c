// SPDX-License-Identifier: Apache-2.0
// What metadata changes, time and failed directories do to the partitions of a broker, in the simulated
// world.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>
#include "core/base/bytes.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/describe_topic_partitions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/gen/offset_for_leader_epoch_request.h"
#include "core/protocol/gen/offset_for_leader_epoch_response.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/apis.h"
#include "core/record/batch.h"
#include "core/server/replica_manager/replica_manager.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

static struct fixture f; // one at a time

static int setup(void **state)
{
    (void)state;
    fixture_start(&f, 1);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    fixture_stop(&f);
    return 0;
}

// ---- metadata changes -----------------------------------------------------------------------------------

static void log_directories_list_only_what_is_asked_for(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_describe_log_dirs_request in;
    struct kp_describe_log_dirs_request_describable_log_dir_topic t[3];
    int32_t some[] = {7, 3, 99, 3}, one = 1;
    kp_describe_log_dirs_request_init(&in);
    for (int i = 0; i < 3; i++) {
        kp_describe_log_dirs_request_describable_log_dir_topic_init(&t[i]);
    }
    t[0].topic = SLICE_LIT("wide");
    t[0].partitions = some;
    t[0].partitions_count = 4;
    t[1].topic = SLICE_LIT("t");
    t[1].partitions = t[2].partitions = &one;
    t[1].partitions_count = t[2].partitions_count = 1;
    t[2].topic = SLICE_LIT("no-such-topic");
    in.topics = t;
    in.topics_count = 3;
    struct kp_describe_log_dirs_response *out = client_call(c, KP_API_DESCRIBE_LOG_DIRS, 4, &in);
    assert_int_equal(out->results[0].topics_count, 2);
    assert_int_equal(out->results[0].topics[0].partitions[0].partition_index, 1);
    assert_int_equal(out->results[0].topics[1].partitions_count, 2);
    assert_int_equal(out->results[0].topics[1].partitions[0].partition_index, 3);
    in.topics_count = 0;
    out = client_call(c, KP_API_DESCRIBE_LOG_DIRS, 4, &in);
    assert_int_equal(out->results[0].topics_count, 0);
}

static void remove_t(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id.b[3] = 1;
}

static void create_t_again(struct record_list *l)
{
    static int32_t self = 1;
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = SLICE_LIT("t");
    t->topic_id.b[3] = 50;
    struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
    p->topic_id.b[3] = 50;
    p->partition_id = 0;
    p->replicas = p->isr = &self;
    p->replicas_count = p->isr_count = 1;
    p->leader = 1;
    p->leader_epoch = p->partition_epoch = 0;
}

static void raise_max_message_bytes(struct record_list *l)
{
    struct kp_config_record *c = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    c->resource_type = 2;
    c->resource_name = SLICE_LIT("small");
    c->name = SLICE_LIT("max.message.bytes");
    c->value = SLICE_LIT("100000");
}

static void lead_t_by_nobody(struct record_list *l)
{
    struct kp_partition_change_record *p =
        &record_list_add(l, METADATA_PARTITION_CHANGE, 0)->body.partition_change;
    p->topic_id.b[3] = 1;
    p->partition_id = 0;
    p->leader = -1;
}

static void a_deleted_topic_ends_its_waits(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    client_send_fetch(c, 1, 30000, 1);
    world_run(f.world, 100);
    assert_false(client_has_reply(c));
    fixture_change(&f, remove_t);
    world_run(f.world, 100);
    assert_true(client_has_reply(c));
    struct kp_fetch_response *out = client_receive(c, KP_API_FETCH, 12);
    assert_int_equal(out->responses[0].partitions[0].error_code, KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_UNKNOWN_TOPIC_OR_PARTITION);
}

static void the_directory_of_a_deleted_topic_goes(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    world_run(f.world, 100);
    assert_true(vfs_faulty_exists(world_host_disk(f.host), "/data/t-0"));
    fixture_change(&f, remove_t);
    world_run(f.world, 1000);
    assert_false(vfs_faulty_exists(world_host_disk(f.host), "/data/t-0"));
}

// A topic was deleted and made again while this broker was down.
static void a_topic_made_again_meanwhile_does_not_take_the_old_log(void **unused)
{
    (void)unused;
    log_offset base = -1;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 7, -1, -1), NULL);
    f.topics_again = true;
    fixture_restart(&f, true);
    c = fixture_connect(&f, 1);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 0);
}

// A new leader notes where its epoch begins before anything is appended in it.
static void a_new_leader_epoch_is_written_down(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    fixture_change(&f, fixture_lead_t_again);
    fixture_restart(&f, true);
    struct slice text = vfs_faulty_peek(world_host_disk(f.host), "/data/t-0/leader-epoch-checkpoint", false);
    assert_true(slice_equal_str(text, "0\n2\n0 0\n1 3\n"));
}

static struct kp_offset_for_leader_epoch_response_epoch_end_offset *end_of_epoch(struct client *c,
                                                                                 leader_epoch epoch)
{
    struct kp_offset_for_leader_epoch_request in;
    kp_offset_for_leader_epoch_request_init(&in);
    struct kp_offset_for_leader_epoch_request_offset_for_leader_topic t;
    kp_offset_for_leader_epoch_request_offset_for_leader_topic_init(&t);
    struct kp_offset_for_leader_epoch_request_offset_for_leader_partition p;
    kp_offset_for_leader_epoch_request_offset_for_leader_partition_init(&p);
    p.leader_epoch = epoch;
    t.topic = slice_str("t");
    t.partitions = &p;
    in.topics = &t;
    t.partitions_count = in.topics_count = 1;
    struct kp_offset_for_leader_epoch_response *out = client_call(c, KP_API_OFFSET_FOR_LEADER_EPOCH, 4, &in);
    return &out->topics[0].partitions[0];
}

// There is no descriptor left when it begins to lead.
static void a_leader_whose_log_cannot_be_read_notes_its_epoch_when_it_can(void **unused)
{
    (void)unused;
    struct vfs_faulty *disk = world_host_disk(f.host);
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL);
    vfs_faulty_fail_path(disk, "leader-epoch-checkpoint");
    vfs_faulty_fail(disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    fixture_restart(&f, true);
    fixture_change(&f, fixture_lead_t_again);
    c = fixture_connect(&f, 1);
    assert_int_not_equal(end_of_epoch(c, 0)->error_code, KE_NONE); // not that it knows of no such epoch
    vfs_faulty_heal(disk);
    assert_int_equal(end_of_epoch(c, 1)->leader_epoch, 1);
    assert_int_equal(end_of_epoch(c, 0)->end_offset, 3);
    fixture_restart(&f, true);
    struct slice text = vfs_faulty_peek(disk, "/data/t-0/leader-epoch-checkpoint", false);
    assert_true(slice_equal_str(text, "0\n2\n0 0\n1 3\n"));
}

// A loss of power may leave records that were never flushed and take the file that names their topic.
static void a_log_that_does_not_name_its_topic_is_not_that_of_a_later_one(void **unused)
{
    (void)unused;
    log_offset base = -1;
    struct vfs *fs = vfs_faulty_fs(world_host_disk(f.host));
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 7, -1, -1), NULL);
    assert_int_equal(fs->ops->unlink(fs, "/data/t-0/partition.metadata"), 0);
    f.topics_again = true;
    fixture_restart(&f, false);
    c = fixture_connect(&f, 1);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 0);
}

static void a_topic_made_again_is_empty(void **unused)
{
    (void)unused;
    log_offset base = -1;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 7, -1, -1), NULL);
    fixture_change(&f, remove_t);
    fixture_change(&f, create_t_again);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 0);
    world_run(f.world, 70000); // past file.delete.delay.ms: the old files go, the new ones stay
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 1);
}

static void remove_t_again(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id.b[3] = 50;
}

static void count_deleted(void *data, const char *name)
{
    *(unsigned *)data += strstr(name, "-delete") != NULL;
}

// Each at its time, also where topics are deleted all the time.
static void the_files_of_a_deleted_topic_do_not_wait_for_those_of_later_ones(void **unused)
{
    (void)unused;
    unsigned left = 0;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 7, -1, -1), NULL);
    fixture_change(&f, remove_t);
    int64_t log_bytes = f.broker.env.dirs[0].releasing;
    assert_true(log_bytes > 0);
    fixture_change(&f, create_t_again);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 7, -1, -1), NULL);
    world_run(f.world, 40000);
    fixture_change(&f, remove_t_again);
    world_run(f.world, 25000); // past file.delete.delay.ms of the first, not of the second
    vfs_faulty_peek_names(world_host_disk(f.host), "/data", false, count_deleted, &left);
    assert_int_equal(left, 1);
    assert_int_equal(f.broker.env.dirs[0].releasing, log_bytes); // the load report counts only the second
}

static void a_changed_topic_configuration_holds_at_once(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "small", 0, 1, fixture_batch(&f, 20, -1, -1), NULL),
                     KE_MESSAGE_TOO_LARGE);
    fixture_change(&f, raise_max_message_bytes);
    assert_int_equal(client_produce(c, "small", 0, 1, fixture_batch(&f, 20, -1, -1), NULL), KE_NONE);
}

static void lost_leadership_wakes_readers_and_refuses_writers(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    client_send_fetch(c, 0, 30000, 1);
    world_run(f.world, 100);
    fixture_change(&f, lead_t_by_nobody);
    world_run(f.world, 100);
    assert_true(client_has_reply(c));
    struct kp_fetch_response *out = client_receive(c, KP_API_FETCH, 12);
    assert_int_equal(out->responses[0].partitions[0].error_code, KE_FENCED_LEADER_EPOCH);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_NOT_LEADER_OR_FOLLOWER);
}

// ---- retention and directories --------------------------------------------------------------------------

static log_offset earliest(struct client *c, const char *topic)
{
    struct kp_list_offsets_request in;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition p;
    kp_list_offsets_request_init(&in);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    kp_list_offsets_request_list_offsets_partition_init(&p);
    in.replica_id = -1;
    in.topics = &t;
    in.topics_count = 1;
    t.name = slice_str(topic);
    t.partitions = &p;
    t.partitions_count = 1;
    p.timestamp = -2;
    return ((struct kp_list_offsets_response *)client_call(c, KP_API_LIST_OFFSETS, 9, &in))
        ->topics[0]
        .partitions[0]
        .offset;
}

static void old_segments_go_by_time(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "short", 0, 1, fixture_batch(&f, 5, -1, -1), NULL), KE_NONE);
    world_run(f.world, 40000); // past segment.ms: the next batch begins a new segment
    assert_int_equal(client_produce(c, "short", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    assert_int_equal(earliest(c, "short"), 0);
    world_run(f.world, 300000); // a retention check later
    assert_true(earliest(c, "short") >= 5);
    log_offset base = -1;
    assert_int_equal(client_produce(c, "short", 0, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 6);
}

static struct kp_describe_log_dirs_response *log_dirs(struct client *c)
{
    struct kp_describe_log_dirs_request in;
    kp_describe_log_dirs_request_init(&in);
    in.topics_count = -1;
    return client_call(c, KP_API_DESCRIBE_LOG_DIRS, 4, &in);
}

static int32_t partitions_in(const struct kp_describe_log_dirs_response *out, int dir)
{
    int32_t n = 0;
    for (int32_t i = 0; i < out->results[dir].topics_count; i++) {
        n += out->results[dir].topics[i].partitions_count;
    }
    return n;
}

static int setup_two_dirs(void **state)
{
    (void)state;
    fixture_start_with(&f, 1, 2);
    return 0;
}

static void partitions_are_spread_over_the_directories_and_stay_there(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_describe_log_dirs_response *out = log_dirs(c);
    assert_int_equal(out->results_count, 2);
    assert_in_range(partitions_in(out, 0), 8, 9);
    assert_int_equal(partitions_in(out, 0) + partitions_in(out, 1), 17);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), NULL);
    (void)client_produce(c, "t", 1, 1, fixture_batch(&f, 4, -1, -1), NULL);
    fixture_restart(&f, true);
    c = fixture_connect(&f, 1);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 2);
    log_offset base = -1;
    assert_int_equal(client_produce(c, "t", 1, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 4);
}

static void a_failed_directory_leaves_the_other_one_serving(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    (void)client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    (void)client_produce(c, "t", 1, 1, fixture_batch(&f, 1, -1, -1), NULL);
    f.disk_failed = true;
    vfs_faulty_fail_path(world_host_disk(f.host), "/more/");
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_WRITE, 1, ERR_IO, true, false);
    int16_t first = client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL);
    int16_t second = client_produce(c, "t", 1, 1, fixture_batch(&f, 1, -1, -1), NULL);
    assert_true((first == KE_NONE) != (second == KE_NONE));
    assert_true(first == KE_KAFKA_STORAGE_ERROR || second == KE_KAFKA_STORAGE_ERROR);
    struct kp_describe_log_dirs_response *out = log_dirs(c);
    assert_int_equal(out->results[0].error_code, KE_NONE);
    assert_int_equal(out->results[1].error_code, KE_KAFKA_STORAGE_ERROR);
    vfs_faulty_heal(world_host_disk(f.host));
}

#define BROKER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

TEST_GROUP("broker_partitions")
{
    const struct CMUnitTest tests[] = {
        BROKER_TEST(log_directories_list_only_what_is_asked_for),
        BROKER_TEST(a_deleted_topic_ends_its_waits),
        BROKER_TEST(the_directory_of_a_deleted_topic_goes),
        BROKER_TEST(a_topic_made_again_meanwhile_does_not_take_the_old_log),
        BROKER_TEST(a_new_leader_epoch_is_written_down),
        BROKER_TEST(a_leader_whose_log_cannot_be_read_notes_its_epoch_when_it_can),
        BROKER_TEST(a_log_that_does_not_name_its_topic_is_not_that_of_a_later_one),
        BROKER_TEST(a_topic_made_again_is_empty),
        BROKER_TEST(the_files_of_a_deleted_topic_do_not_wait_for_those_of_later_ones),
        BROKER_TEST(a_changed_topic_configuration_holds_at_once),
        BROKER_TEST(lost_leadership_wakes_readers_and_refuses_writers),
        BROKER_TEST(old_segments_go_by_time),
        cmocka_unit_test_setup_teardown(partitions_are_spread_over_the_directories_and_stay_there,
                                        setup_two_dirs, teardown),
        cmocka_unit_test_setup_teardown(a_failed_directory_leaves_the_other_one_serving, setup_two_dirs,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
