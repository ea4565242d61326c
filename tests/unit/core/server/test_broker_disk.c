// SPDX-License-Identifier: Apache-2.0
// What a broker answers hangs on its disks: flushes, failures, full and missing directories, starts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/base/hash.h"
#include "core/base/bytes.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/apis.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_priv.h"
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

static void a_topic_that_asks_for_a_flush_is_on_disk_before_the_answer(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    uint64_t before = vfs_faulty_calls(world_host_disk(f.host), VFS_CALL_SYNC);
    assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    assert_true(vfs_faulty_calls(world_host_disk(f.host), VFS_CALL_SYNC) > before);
    assert_int_equal(client_produce(c, "flushed", 0, -1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
}

// The records are in the log, whatever the flush says: no error may deny it.
static void a_flush_without_a_descriptor_leaves_the_outcome_open(void **unused)
{
    (void)unused;
    world_run(f.world, 100);
    fixture_restart(&f, false); // so that the first flush has to sync the epoch file
    struct client *c = fixture_connect(&f, 0);
    struct vfs_faulty *disk = world_host_disk(f.host);
    log_offset base = -1;
    vfs_faulty_fail_path(disk, "leader-epoch-checkpoint");
    vfs_faulty_fail(disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    struct slice large = fixture_batch(&f, 2000, 5, 0); // so that it bypasses the journal
    assert_int_equal(client_produce(c, "flushed", 0, -1, large, NULL), KE_REQUEST_TIMED_OUT);
    vfs_faulty_heal(disk);
    assert_int_equal(client_produce(c, "flushed", 0, -1, large, &base), KE_NONE);
    assert_int_equal(base, 0); // the same one
}

// The first flush that fails takes the directory with it: those behind it will never be made.
static void a_failed_flush_answers_all_that_wait_for_the_directory(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    struct kp_produce_request in;
    struct kp_produce_request_topic_produce_data t;
    struct kp_produce_request_partition_produce_data p[3];
    kp_produce_request_init(&in);
    kp_produce_request_topic_produce_data_init(&t);
    in.acks = 1;
    in.timeout_ms = 1000;
    in.topic_data = &t;
    in.topic_data_count = 1;
    t.name = SLICE_LIT("wide");
    t.partition_data = p;
    t.partition_data_count = 3;
    for (int i = 0; i < 3; i++) {
        kp_produce_request_partition_produce_data_init(&p[i]);
        p[i].index = i;
        p[i].records.bytes = fixture_batch(&f, 1, -1, -1);
    }
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_SYNC, 1, ERR_IO, false, false);
    struct kp_produce_response *out = client_call(c, KP_API_PRODUCE, 9, &in);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(out->responses[0].partition_responses[i].error_code, KE_KAFKA_STORAGE_ERROR);
    }
    f.disk_failed = true;
}

// A retry is as good as what it repeats: it too waits until that is on disk.
static void a_repeated_batch_waits_for_the_flush_of_the_first(void **unused)
{
    (void)unused;
    struct client *a = fixture_connect(&f, 0), *b = fixture_connect(&f, 1);
    const uint32_t slow_us = 500000;
    world_host_set_disk_us(f.host, slow_us, slow_us);
    mono_us begun = world_now(f.world);
    client_send_produce(a, "flushed", 0, 1, fixture_batch(&f, 1, 5, 0));
    client_send_produce(b, "flushed", 0, 1, fixture_batch(&f, 1, 5, 0));
    struct kp_produce_response *out = client_receive(b, KP_API_PRODUCE, 9);
    assert_int_equal(out->responses[0].partition_responses[0].error_code, KE_NONE);
    assert_int_equal(out->responses[0].partition_responses[0].base_offset, 0);
    assert_true(world_now(f.world) - begun >= slow_us);
    client_receive(a, KP_API_PRODUCE, 9);
}

static void a_full_disk_refuses_produce_and_serves_reads(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), NULL), KE_NONE);
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_WRITE, 1, ERR_NOSPACE, true, true);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), NULL),
                     KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 2);
    vfs_faulty_heal(world_host_disk(f.host));
    log_offset base = -1;
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), &base), KE_NONE);
    assert_int_equal(base, 2);
}

static void a_failed_write_takes_the_directory_offline(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), NULL), KE_NONE);
    f.disk_failed = true;
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_WRITE, 1, ERR_IO, false, true);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 2, -1, -1), NULL),
                     KE_KAFKA_STORAGE_ERROR);
    assert_int_equal(client_produce(c, "t", 1, 1, fixture_batch(&f, 2, -1, -1), NULL),
                     KE_KAFKA_STORAGE_ERROR);
    vfs_faulty_heal(world_host_disk(f.host));
}

static void an_answer_that_does_not_come_to_the_disk_in_time_is_an_error(void **unused)
{
    (void)unused;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 2, -1, -1), NULL), KE_NONE);
    world_disk_stick(f.host, true);
    assert_int_equal(client_produce(c, "flushed", 0, -1, fixture_batch(&f, 2, -1, -1), NULL),
                     KE_REQUEST_TIMED_OUT);
    assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 2, -1, -1), NULL),
                     KE_REQUEST_TIMED_OUT);
    world_disk_stick(f.host, false);
}

static void small_segments(struct record_list *l)
{
    struct kp_config_record *r = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    r->resource_type = 2;
    r->resource_name = SLICE_LIT("flushed");
    r->name = SLICE_LIT("internal.segment.bytes");
    r->value = SLICE_LIT("100");
}

static void an_answer_waits_for_as_many_files_as_are_not_on_the_disk(void **unused)
{
    (void)unused;
    fixture_change(&f, small_segments);
    struct client *c = fixture_connect(&f, 0);
    for (int i = 0; i < 40; i++) // each one begins a segment
        assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 2, -1, -1), NULL), KE_NONE);
    fixture_restart(&f, false); // what is in the page cache need not be on the disk
    c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 2, -1, -1), NULL), KE_NONE);
}

static unsigned lines_of_loss;

static void count_loss(struct log_sink *s, const struct log_line *line)
{
    if (line->level == LOG_LEVEL_ERROR && strstr(line->message, "log directory is missing"))
        lines_of_loss++;
}

static void two_topics_of_directories(struct record_list *l)
{
    static int32_t mine = 1;
    static struct uuid dirs[] = {UUID_DIR_UNASSIGNED, {{9, [15] = 200}}};
    for (uint8_t i = 0; i < 2; i++) {
        struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
        t->name = i ? SLICE_LIT("moved") : SLICE_LIT("new");
        t->topic_id.b[3] = (uint8_t)(40 + i);
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 1)->body.partition;
        p->topic_id = t->topic_id;
        p->partition_id = 0;
        p->replicas = p->isr = &mine;
        p->replicas_count = p->isr_count = 1;
        p->leader = 1;
        p->leader_epoch = p->partition_epoch = 0;
        p->directories = &dirs[i];
        p->directories_count = 1;
    }
}

static void a_log_whose_directory_is_gone_is_told_of(void **unused)
{
    (void)unused;
    static struct log_sink sink = {.write = count_loss};
    atomic_store(&sink.level, LOG_LEVEL_INFO);
    lines_of_loss = 0;
    f.broker.log = f.broker.env.log = &sink;
    fixture_change(&f, two_topics_of_directories);
    f.broker.log = f.broker.env.log = NULL;
    assert_int_equal(lines_of_loss, 1); // of "moved"; "new" was nowhere yet
}

static void a_topic_of_the_second_directory(struct record_list *l)
{
    two_topics_of_directories(l);
    for (uint32_t i = 0; i < l->count; i++)
        if (l->items[i].type == METADATA_PARTITION)
            ((struct uuid *)(uintptr_t)l->items[i].body.partition.directories)[0] = (struct uuid){{8, 8, 8}};
}

static void start_without_the_second_directory(bool unread)
{
    static struct log_sink sink = {.write = count_loss};
    atomic_store(&sink.level, LOG_LEVEL_INFO);
    lines_of_loss = 0;
    fixture_stop(&f);
    fixture_start_with(&f, 77, 2);
    f.second_unread = unread;
    struct vfs_faulty *disk = world_host_disk(f.host);
    vfs_faulty_fail_path(disk, "/more");
    vfs_faulty_fail(disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    fixture_restart(&f, false);
    f.broker.log = f.broker.env.log = &sink;
    fixture_change(&f, a_topic_of_the_second_directory);
    f.broker.log = f.broker.env.log = NULL;
    vfs_faulty_heal(disk);
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(lines_of_loss, 0);
    assert_int_equal(client_produce(c, "moved", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_KAFKA_STORAGE_ERROR);
}

// A directory that cannot be opened at the start is offline, not gone: its logs do not begin anew elsewhere.
static void a_log_whose_directory_cannot_be_opened_is_offline(void **unused)
{
    (void)unused;
    start_without_the_second_directory(false);
}

// Nor where its meta.properties cannot be read either, so that nobody knows which one it is.
static void a_log_whose_directory_cannot_be_read_is_offline(void **unused)
{
    (void)unused;
    start_without_the_second_directory(true);
}

static void a_topic_without_directory(struct record_list *l)
{
    static struct uuid none = UUID_DIR_UNASSIGNED;
    two_topics_of_directories(l);
    for (uint32_t i = 0; i < l->count; i++)
        if (l->items[i].type == METADATA_PARTITION && l->items[i].body.partition.directories_count > 0)
            l->items[i].body.partition.directories = &none;
}

// The controller hears where a log is some time after it was made.
static void a_log_that_may_be_in_a_directory_that_cannot_be_read_is_offline(void **unused)
{
    (void)unused;
    fixture_stop(&f);
    fixture_start_with(&f, 79, 2);
    f.second_unread = true;
    f.more_topics = a_topic_without_directory; // in the first image
    struct vfs_faulty *disk = world_host_disk(f.host);
    vfs_faulty_fail_path(disk, "/more");
    vfs_faulty_fail(disk, VFS_CALL_OPEN, 1, ERR_BUSY, true, false);
    fixture_restart(&f, false);
    vfs_faulty_heal(disk);
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "new", 0, 1, fixture_batch(&f, 1, -1, -1), NULL),
                     KE_KAFKA_STORAGE_ERROR);
}

static void sync_first_directory(void *data)
{
    (void)data;
    assert_int_equal(log_dir_sync_all(replica_manager_dir(f.broker.replicas, 0), NULL), ERR_IO);
}

// What it loses may be the other directory's, whose own sync would say nothing of it.
static void a_file_system_that_cannot_be_synced_takes_all_its_directories_offline(void **unused)
{
    (void)unused;
    fixture_stop(&f);
    fixture_start_with(&f, 78, 2);
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_SYNC_FS, 1, ERR_IO, false, false);
    assert_true(world_call(world_host_node(f.host), sync_first_directory, NULL));
    assert_false(replica_manager_dir_is_online(f.broker.replicas, 0));
    assert_false(replica_manager_dir_is_online(f.broker.replicas, 1));
    f.disk_failed = true;
}

static void what_was_acknowledged_is_there_after_a_clean_stop_and_after_a_kill(void **unused)
{
    (void)unused;
    log_offset base = -1;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 3, 42, 0), NULL), KE_NONE);
    fixture_restart(&f, true);
    c = fixture_connect(&f, 1);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 3);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 3, 42, 0), &base),
                     KE_NONE); // still known as stored
    assert_int_equal(base, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 3, 42, 3), &base), KE_NONE);
    assert_int_equal(base, 3);
    fixture_restart(&f, false);
    c = fixture_connect(&f, 2);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 3, 42, 3), &base), KE_NONE);
    assert_int_equal(base, 3);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 6);
}

static void count_loaded(void *data, struct partition *p)
{
    unsigned *loaded = data;
    *loaded += p->log != NULL && plog_is_loaded(p->log);
}

// A broker with many partitions starts as fast as one with few: to lead a log it need not be read.
static void a_clean_start_reads_no_log_before_it_is_used(void **unused)
{
    (void)unused;
    unsigned loaded = 0;
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 3, -1, -1), NULL), KE_NONE);
    assert_int_equal(client_produce(c, "t", 1, 1, fixture_batch(&f, 3, -1, -1), NULL), KE_NONE);
    fixture_restart(&f, true);
    replica_manager_each(f.broker.replicas, count_loaded, &loaded);
    assert_int_equal(loaded, 0);
    c = fixture_connect(&f, 1);
    assert_int_equal(client_fetch(c, 0, 0)->responses[0].partitions[0].high_watermark, 3);
    replica_manager_each(f.broker.replicas, count_loaded, &loaded);
    assert_int_equal(loaded, 1);
}

#define BROKER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void open_beside_a_locked_directory(void *data)
{
    struct node *n = world_host_node(f.host);
    struct broker b = {.node = n, .vfs = f.broker.vfs, .settings = f.broker.settings};
    struct node_loop *loop = node_loop_create(n, "data-0");
    struct vfs_file *lock;
    struct errmsg why;
    assert_int_equal(b.vfs->ops->lock(b.vfs, "/more/.lock", &lock), 0);
    assert_int_equal(broker_init(&b, &loop, 1, &why), ERR_LOCKED);
    vfs_file_unref(lock);
}

// A checkpoint lists its logs in any order, on which its checksum line depends.
static uint64_t hash_of_entries(struct slice text)
{
    uint64_t sum = 0;
    for (size_t from = 0, at = 0; at < text.len; at++) {
        if (text.data[at] != '\n')
            continue;
        sum += text.data[from] == '#' ? 0 : hash_bytes_seeded(text.data + from, at - from, 0);
        from = at + 1;
    }
    return sum;
}

static void a_start_that_finds_a_directory_locked_keeps_the_checkpoints_of_the_others(void **unused)
{
    fixture_start_with(&f, 1, 2);
    struct client *c = fixture_connect(&f, 0);
    for (partition_id i = 0; i < 2; i++)
        assert_int_equal(client_produce(c, "t", i, 1, fixture_batch(&f, 1, -1, -1), NULL), KE_NONE);
    world_run(f.world, 6000);
    struct vfs_faulty *disk = world_host_disk(f.host);
    const char *path = "/data/replication-offset-checkpoint";
    struct slice before = arena_dup_slice(&f.arena, vfs_faulty_peek(disk, path, true));
    assert_true(before.len > 0);
    world_crash(f.host, false);
    world_run(f.world, 1000);
    (void)world_boot(f.host);
    (void)world_call(world_host_node(f.host), open_beside_a_locked_directory, NULL);
    assert_int_equal(hash_of_entries(vfs_faulty_peek(disk, path, true)), hash_of_entries(before));
    fixture_restart(&f, false);
    fixture_stop(&f);
}

TEST_GROUP("broker_disk")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_that_finds_a_directory_locked_keeps_the_checkpoints_of_the_others),
        BROKER_TEST(a_topic_that_asks_for_a_flush_is_on_disk_before_the_answer),
        BROKER_TEST(a_flush_without_a_descriptor_leaves_the_outcome_open),
        BROKER_TEST(a_failed_flush_answers_all_that_wait_for_the_directory),
        BROKER_TEST(a_repeated_batch_waits_for_the_flush_of_the_first),
        BROKER_TEST(a_full_disk_refuses_produce_and_serves_reads),
        BROKER_TEST(a_failed_write_takes_the_directory_offline),
        BROKER_TEST(an_answer_that_does_not_come_to_the_disk_in_time_is_an_error),
        BROKER_TEST(an_answer_waits_for_as_many_files_as_are_not_on_the_disk),
        BROKER_TEST(a_log_whose_directory_is_gone_is_told_of),
        BROKER_TEST(a_log_whose_directory_cannot_be_opened_is_offline),
        BROKER_TEST(a_log_whose_directory_cannot_be_read_is_offline),
        BROKER_TEST(a_log_that_may_be_in_a_directory_that_cannot_be_read_is_offline),
        BROKER_TEST(a_file_system_that_cannot_be_synced_takes_all_its_directories_offline),
        BROKER_TEST(what_was_acknowledged_is_there_after_a_clean_stop_and_after_a_kill),
        BROKER_TEST(a_clean_start_reads_no_log_before_it_is_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
