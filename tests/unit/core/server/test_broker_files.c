// SPDX-License-Identifier: Apache-2.0
// A partition's files are created, synced and their indexes read off the data loop and outside its lock.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/batch.h"
#include "core/record/builder.h"
#include "core/server/partition/append_queue.h"
#include "core/server/partition/partition_attempts.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/upkeep.h"
#include "tests/sim/log/log_calls.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define BATCHES 20

static struct fixture f;
static struct client *client;
static struct partition *watched; // t-0
static const struct vfs_ops *disk_ops;
static struct vfs_ops watching_ops;
static struct {
    unsigned all, on_loop, under_lock;
} slow_calls;
static bool watching_reopens;       // opening a segment counts as slow
static void (*during_create)(void); // called once, inside the next creation of a file
static void (*during_open)(void);   // called once, inside the next opening of a file
static void (*during_rename)(void); // called inside every rename

static void note_slow_call(const char *path)
{
    if (!strstr(path, "/t-0"))
        return;
    slow_calls.all++;
    slow_calls.on_loop += node_loop_is_current(f.broker.loops[0].requests.loop);
    if (mutex_try_lock(&watched->lock))
        mutex_unlock(&watched->lock);
    else
        slow_calls.under_lock++;
}

static int watch_open(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg)
{
    void (**due)(void) = flags & VFS_CREATE && during_create ? &during_create : &during_open;
    void (*hook)(void) = *due;
    if (hook) {
        *due = NULL;
        hook();
    }
    if (flags & VFS_CREATE || (strstr(path, "index") && !(flags & VFS_WRITE)) || watching_reopens)
        note_slow_call(path);
    return disk_ops->open(fs, path, flags, out, msg);
}

static int watch_mkdir(struct vfs *fs, const char *path)
{
    note_slow_call(path);
    return disk_ops->mkdir(fs, path);
}

static int watch_rename(struct vfs *fs, const char *from, const char *to)
{
    note_slow_call(from);
    if (during_rename && slow_calls.under_lock == 0)
        during_rename();
    return disk_ops->rename(fs, from, to);
}

static int watch_sync(struct vfs_file *file)
{
    note_slow_call(vfs_faulty_path(file));
    return disk_ops->sync(file);
}

static int watch_sync_dir(struct vfs *fs, const char *path)
{
    note_slow_call(path);
    return disk_ops->sync_dir(fs, path);
}

static void watch(void)
{
    struct vfs *fs = vfs_faulty_fs(world_host_disk(f.host));
    struct uuid id = topic_id(image_topic_named(f.image, SLICE_LIT("t")));
    watched = replica_manager_find(f.broker.replicas, &id, 0);
    partition_unref(watched);
    disk_ops = fs->ops;
    watching_ops = *disk_ops;
    watching_ops.open = watch_open;
    watching_ops.mkdir = watch_mkdir;
    watching_ops.rename = watch_rename;
    watching_ops.sync = watch_sync;
    watching_ops.sync_dir = watch_sync_dir;
    fs->ops = &watching_ops;
    memset(&slow_calls, 0, sizeof slow_calls);
}

static void unwatch(void)
{
    vfs_faulty_fs(world_host_disk(f.host))->ops = disk_ops;
}

static void assert_slow_calls_were_harmless(void)
{
    assert_true(slow_calls.all > 0);
    assert_int_equal(slow_calls.on_loop, 0);
    assert_int_equal(slow_calls.under_lock, 0);
    slow_calls.all = 0;
}

static void set_config(struct record_list *l, const char *name, const char *value)
{
    struct kp_config_record *r = &record_list_add(l, METADATA_CONFIG, 0)->body.config;
    r->resource_type = 2;
    r->resource_name = SLICE_LIT("t");
    r->name = slice_str(name);
    r->value = slice_str(value);
}

static void small_segments(struct record_list *l)
{
    set_config(l, "internal.segment.bytes", "250"); // three batches
}

static int setup(void **state)
{
    fixture_start_with(&f, 1, 2);
    fixture_change(&f, small_segments);
    client = fixture_connect(&f, 0);
    watch();
    return 0;
}

static int teardown(void **state)
{
    unwatch();
    fixture_stop(&f);
    return 0;
}

static void send_batches(int32_t first, int32_t count)
{
    for (int32_t i = first; i < first + count; i++)
        client_send_produce(client, "t", 0, 1, fixture_batch(&f, 1, 7, i));
}

static const struct kp_produce_response_partition_produce_response *produced(void)
{
    struct kp_produce_response *out = client_receive(client, KP_API_PRODUCE, client->produce_version);
    return out->responses[0].partition_responses;
}

static void expect_batches(int32_t first, int32_t count)
{
    for (int32_t i = first; i < first + count; i++)
        assert_int_equal(produced()->base_offset, i);
}

static void fill(void)
{
    send_batches(0, BATCHES);
    expect_batches(0, BATCHES);
}

static void pipelined_appends_stay_in_order_across_the_first_write_and_rolls(void **state)
{
    send_batches(0, BATCHES);
    expect_batches(0, BATCHES);
    assert_slow_calls_were_harmless();
    assert_true(plog_segments(watched->log) > 5);
    world_run(f.world, 20000); // the rolled segments are flushed
    assert_slow_calls_were_harmless();
}

static void a_request_sees_the_records_that_waited_in_front_of_it(void **state)
{
    world_host_set_job_us(f.host, 100000, 100000);
    client_send_produce(client, "t", 0, 0, fixture_batch(&f, 3, -1, -1));
    assert_int_equal(client_fetch(client, 0, 0)->responses[0].partitions[0].high_watermark, 3);
}

static void other_partitions_and_readers_go_on_while_a_roll_waits(void **state)
{
    struct client *other = fixture_connect(&f, 1);
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    assert_int_equal(client_produce(other, "t", 1, 1, batch, NULL), KE_NONE);
    send_batches(0, 3);
    expect_batches(0, 3);
    world_disk_stick(f.host, true);
    send_batches(3, 2);
    assert_int_equal(client_produce(other, "t", 1, 1, batch, NULL), KE_NONE);
    assert_int_equal(client_fetch_of(other, "t", 0, 0)->high_watermark, 3);
    assert_false(client_has_reply(client));
    world_disk_stick(f.host, false);
    expect_batches(3, 2);
}

static void batches_that_queued_behind_a_job_need_no_second_one(void **state)
{
    struct client *other = fixture_connect(&f, 1);
    world_host_set_job_us(f.host, 500000, 500000);
    send_batches(0, 1);
    world_run(f.world, 100);
    client_send_produce(other, "t", 0, 1, fixture_batch(&f, 1, -1, -1));
    expect_batches(0, 1);
    world_run(f.world, 100);
    assert_true(client_has_reply(other));
    assert_int_equal(plog_end_offset(watched->log), 2);
}

static void hang_at_a_roll(void)
{
    send_batches(0, 3);
    expect_batches(0, 3);
    world_disk_stick(f.host, true);
}

static log_offset end_after_the_hang(void)
{
    world_disk_stick(f.host, false);
    world_run(f.world, 1000);
    return plog_end_offset(watched->log);
}

static void batches_that_wait_for_a_file_time_out_and_are_never_written(void **state)
{
    hang_at_a_roll();
    send_batches(3, 2);
    world_run(f.world, 4000); // a shorter timeout does not count
    assert_false(client_has_reply(client));
    assert_int_equal(produced()->error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(produced()->error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(client_fetch_of(client, "t", 0, 0)->high_watermark, 3);
    send_batches(3, 1); // it queues behind the job
    assert_int_equal(produced()->error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(end_after_the_hang(), 3);
    send_batches(3, 2);
    expect_batches(3, 2);
}

static void a_timeout_spares_later_batches_and_those_without_an_answer(void **state)
{
    struct client *later = fixture_connect(&f, 1), *unanswered = fixture_connect(&f, 2);
    hang_at_a_roll();
    client_send_produce(unanswered, "t", 0, 0, fixture_batch(&f, 10, -1, -1));
    send_batches(3, 1);
    world_run(f.world, 3000);
    client_send_produce(later, "t", 0, 1, fixture_batch(&f, 100, -1, -1));
    assert_int_equal(produced()->error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(end_after_the_hang(), 3 + 10 + 100);
}

static void a_first_batch_that_has_timed_out_is_not_overtaken(void **state)
{
    struct client *later = fixture_connect(&f, 1);
    world_disk_stick(f.host, true);
    send_batches(0, 1);
    world_run(f.world, 3000);
    client_send_produce(later, "t", 0, 1, fixture_batch(&f, 1, 7, 1));
    assert_int_equal(produced()->error_code, KE_REQUEST_TIMED_OUT);
    assert_int_equal(end_after_the_hang(), 0);
}

static void a_batch_stops_waiting_for_a_file_when_the_leadership_goes(void **state)
{
    hang_at_a_roll();
    send_batches(3, 1);
    world_run(f.world, 100);
    fixture_depose(&f, watched);
    world_run(f.world, 100);
    assert_true(client_has_reply(client));
    assert_int_equal(produced()->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    send_batches(3, 1);
    world_run(f.world, 10);
    assert_true(client_has_reply(client));
    assert_int_equal(produced()->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(end_after_the_hang(), 3);
}

static struct append_queue queue;

static void withdraw_the_first_batch(void)
{
    const struct append_entry *first = queue.running;
    assert_ptr_equal(append_queue_withdraw(&queue, watched, first->deadline), first);
    assert_int_equal(first->error, KE_REQUEST_TIMED_OUT);
}

static void append_two_batches(void *data)
{
    struct slice one = fixture_batch(&f, 1, -1, -1), ten = fixture_batch(&f, 10, -1, -1);
    struct append_entry second = {.batch = (uint8_t *)(uintptr_t)ten.data, .size = ten.len, .deadline = 2};
    struct append_entry first = {
        .batch = (uint8_t *)(uintptr_t)one.data, .size = one.len, .deadline = 1, .next = &second};
    struct wake_list wl = {.count = 0};
    queue = (struct append_queue){.running = &first, .rest = &first, .last = &queue.queued};
    assert_int_equal(partition_append(watched, &queue.rest, batch_max_timestamp(one.data), &wl), 0);
    wake_list_send(&wl);
    assert_ptr_equal(queue.running, &second);
}

static void a_batch_is_withdrawn_in_the_middle_of_its_roll(void **state)
{
    send_batches(0, 3);
    expect_batches(0, 3);
    during_create = withdraw_the_first_batch;
    assert_true(world_call_bare(world_host_node(f.host), append_two_batches, NULL));
    assert_int_equal(plog_end_offset(watched->log), 3 + 10);
}

static void leave_unresolved(struct broker *b, struct partition *p) {}

static void offer_the_next_commit(void)
{
    struct txn_marker next = {.producer_id = 8, .commit = true};
    assert_int_equal(partition_admit_marker(watched, &next, NULL, NULL, NULL), KE_NOT_ENOUGH_REPLICAS);
}

static void append_a_lost_abort(void *data)
{
    struct slice batch = fixture_batch(&f, 1, 8, 0);
    struct append_entry open = {
        .batch = (uint8_t *)(uintptr_t)batch.data, .size = batch.len, .guard = PRODUCER_GUARD_WAIVED};
    time_ms now = batch_max_timestamp(batch.data);
    struct wake_list wl = {.count = 0};
    batch_set_attributes(open.batch, BATCH_TRANSACTIONAL);
    assert_int_equal(partition_append(watched, &(struct append_entry *){&open}, now, &wl), 0);
    partition_inherit_txns(watched);
    struct unresolved_txn txn;
    int32_t count = 0;
    assert_true(partition_list_unresolved(watched, f.image, &txn, 1, &count));
    assert_int_equal(count, 1);

    struct txn_marker lost = {.producer_id = 8};
    uint8_t bytes[MARKER_BYTES];
    marker_build(&lost, now, bytes);
    struct append_entry marker = {.batch = bytes, .size = sizeof bytes, .marker = &lost, .resolves = &txn};
    marker.arrival = partition_marker_arrival(watched);
    during_create = offer_the_next_commit;
    assert_int_equal(partition_append(watched, &(struct append_entry *){&marker}, now, &wl), 0);
    wake_list_send(&wl);
    assert_null(during_create);
    assert_int_equal(marker.error, KE_NONE);
}

static void a_lost_marker_that_waits_for_a_roll_is_not_overtaken_by_the_next(void **state)
{
    f.ops.resolve_txns = leave_unresolved;
    send_batches(0, 2);
    expect_batches(0, 2);
    assert_true(world_call_bare(world_host_node(f.host), append_a_lost_abort, NULL));
}

static void append_in_transaction(int32_t sequence)
{
    struct slice batch = fixture_batch(&f, 1, 8, sequence);
    struct append_entry e = {
        .batch = (uint8_t *)(uintptr_t)batch.data, .size = batch.len, .guard = PRODUCER_GUARD_WAIVED};
    struct wake_list wl = {.count = 0};
    batch_set_attributes(e.batch, BATCH_TRANSACTIONAL);
    assert_int_equal(
        partition_append(watched, &(struct append_entry *){&e}, batch_max_timestamp(e.batch), &wl), 0);
    wake_list_send(&wl);
    assert_int_equal(e.error, KE_NONE);
}

static int16_t append_marker(struct txn_marker marker, const struct marker_attempt *attempt,
                             log_offset arrival)
{
    time_ms now = node_wall(world_host_node(f.host));
    uint8_t bytes[MARKER_BYTES];
    marker_build(&marker, now, bytes);
    struct append_entry e = {
        .batch = bytes, .size = sizeof bytes, .marker = &marker, .attempt = attempt, .arrival = arrival};
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_append(watched, &(struct append_entry *){&e}, now, &wl), 0);
    wake_list_send(&wl);
    return e.error;
}

static int16_t append_abort(log_offset arrival)
{
    return append_marker((struct txn_marker){.producer_id = 8}, NULL, arrival);
}

static void append_a_late_copy_of_an_abort(void *data)
{
    append_in_transaction(0);
    log_offset first_copy = partition_marker_arrival(watched);
    assert_int_equal(append_abort(partition_marker_arrival(watched)), KE_NONE);
    append_in_transaction(1);
    assert_int_equal(append_abort(first_copy), KE_NOT_ENOUGH_REPLICAS);
    assert_int_equal(append_abort(partition_marker_arrival(watched)), KE_NONE);
}

static void a_marker_that_has_waited_for_the_disk_does_not_end_the_next_transaction(void **state)
{
    send_batches(0, 2);
    expect_batches(0, 2);
    assert_true(world_call_bare(world_host_node(f.host), append_a_late_copy_of_an_abort, NULL));
}

static struct marker_attempt attempt_of(enum attempt_kind kind, uint64_t number)
{
    return (struct marker_attempt){watched->topic_id, number, watched->state.epoch, kind};
}

// The marker arrives only now.
static int16_t deliver(int64_t producer_id, int32_t coordinator_epoch, struct marker_attempt attempt)
{
    struct txn_marker marker = {.producer_id = producer_id, .coordinator_epoch = coordinator_epoch};
    return append_marker(marker, &attempt, partition_marker_arrival(watched));
}

static void deliver_given_up_attempts(void *data)
{
    append_in_transaction(0);
    assert_int_equal(deliver(8, 0, attempt_of(ATTEMPT_REPEATED, 12)), KE_NONE);
    append_in_transaction(1);
    for (int64_t other = 100; other < 140; other++) // enough for a sweep of the fences
        assert_int_equal(deliver(other, 0, attempt_of(ATTEMPT_REPEATED, 50)), KE_NONE);
    assert_int_equal(deliver(8, 0, attempt_of(ATTEMPT_FIRST, 10)), KE_TRANSACTION_COORDINATOR_FENCED);
    assert_int_equal(deliver(8, 0, attempt_of(ATTEMPT_REPEATED, 11)), KE_TRANSACTION_COORDINATOR_FENCED);
    assert_int_equal(deliver(8, 0, attempt_of(ATTEMPT_FIRST, 13)), KE_NONE);
    append_in_transaction(2);
    assert_int_equal(deliver(8, 1, attempt_of(ATTEMPT_REPEATED, 1)), KE_NONE); // by the next coordinator
    assert_int_equal(deliver(8, 0, attempt_of(ATTEMPT_FIRST, 14)), KE_TRANSACTION_COORDINATOR_FENCED);
}

static void a_marker_that_was_repeated_meanwhile_does_not_end_the_next_transaction(void **state)
{
    send_batches(0, 2);
    expect_batches(0, 2);
    assert_true(world_call_bare(world_host_node(f.host), deliver_given_up_attempts, NULL));
}

static void deliver_attempts_for_other_leaders(void *data)
{
    struct marker_attempt present = attempt_of(ATTEMPT_FIRST, 1), earlier = present, namesake = present;
    earlier.leader_epoch--;
    namesake.topic_id.b[0] ^= 1;
    append_in_transaction(0);
    assert_int_equal(deliver(8, 0, earlier), KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(deliver(8, 0, namesake), KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(deliver(8, 0, present), KE_NONE);
}

static void a_marker_for_another_leader_epoch_or_a_deleted_topic_is_refused(void **state)
{
    send_batches(0, 2);
    expect_batches(0, 2);
    assert_true(world_call_bare(world_host_node(f.host), deliver_attempts_for_other_leaders, NULL));
}

static void try_a_small_append(void)
{
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    struct append_entry e = {.batch = (uint8_t *)(uintptr_t)batch.data, .size = batch.len}, *rest = &e;
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_try_append(watched, &rest, batch_max_timestamp(batch.data), &wl), 0);
    assert_ptr_equal(rest, &e);
}

// It would fit the old segment, but the new one is already named after the log end.
static void another_loop_does_not_append_during_a_roll(void **state)
{
    send_batches(0, 1);
    expect_batches(0, 1);
    during_create = try_a_small_append;
    assert_int_equal(client_produce(client, "t", 0, 1, fixture_batch(&f, 30, -1, -1), NULL), KE_NONE);
    assert_null(during_create);
}

static void a_roll_without_space_refuses_the_batch_and_a_retry_succeeds(void **state)
{
    send_batches(0, 3);
    expect_batches(0, 3);
    vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_CREATE, 2, ERR_NOSPACE, true, false);
    send_batches(3, 1);
    assert_int_equal(produced()->error_code, KE_KAFKA_STORAGE_ERROR);
    vfs_faulty_heal(world_host_disk(f.host));
    send_batches(3, 1);
    expect_batches(3, 1);
}

static void the_first_roll_after_a_crash_syncs_on_the_pool(void **state)
{
    send_batches(0, 2);
    expect_batches(0, 2);
    unwatch();
    fixture_restart(&f, false);
    fixture_change(&f, small_segments);
    client = fixture_connect(&f, 0);
    watch();
    send_batches(2, 4);
    expect_batches(2, 4);
    assert_slow_calls_were_harmless();
}

static void a_fetch_has_its_index_read_or_rebuilt_on_the_pool(void **state)
{
    fill();
    for (int32_t i = BATCHES; i < 2 * BATCHES; i++) { // the log remembers where its last few writes ended
        send_batches(i, 1);
        expect_batches(i, 1);
    }
    slow_calls.all = 0;
    assert_int_equal(batch_base_offset(client_fetch_of(client, "t", 0, 1)->records.bytes.data), 1);
    assert_slow_calls_were_harmless();
    const char *index = vfs_faulty_exists(world_host_disk(f.host), "/data/t-0")
                            ? "/data/t-0/00000000000000000003.index"
                            : "/more/t-0/00000000000000000003.index";
    vfs_faulty_replace(world_host_disk(f.host), index, SLICE_NULL);
    assert_int_equal(batch_base_offset(client_fetch_of(client, "t", 0, 4)->records.bytes.data), 4);
    assert_slow_calls_were_harmless();
    assert_true(vfs_faulty_exists(world_host_disk(f.host), index));
}

static void a_search_by_time_reads_indexes_without_the_lock(void **state)
{
    fill();
    slow_calls.all = 0;
    struct kp_list_offsets_request_list_offsets_partition p = {.current_leader_epoch = -1, .timestamp = 1};
    struct kp_list_offsets_request_list_offsets_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_count = 1};
    struct kp_list_offsets_request in = {.replica_id = -1, .topics = &t, .topics_count = 1};
    struct kp_list_offsets_response *out = client_call(client, KP_API_LIST_OFFSETS, 7, &in);
    assert_int_equal(out->topics[0].partitions[0].offset, 0);
    assert_slow_calls_were_harmless();
}

static void a_move_between_directories_ends_without_the_lock(void **state)
{
    fill();
    bool was_in_data = vfs_faulty_exists(world_host_disk(f.host), "/data/t-0");
    int32_t index = 0;
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = SLICE_LIT("t"), .partitions = &index, .partitions_count = 1};
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir dir = {
        .path = slice_str(was_in_data ? "/more" : "/data"), .topics = &topic, .topics_count = 1};
    (void)client_call(client, KP_API_ALTER_REPLICA_LOG_DIRS, 2,
                      &(struct kp_alter_replica_log_dirs_request){.dirs = &dir, .dirs_count = 1});
    world_run(f.world, 3000);
    assert_true(vfs_faulty_exists(world_host_disk(f.host), "/data/t-0") != was_in_data);
    assert_slow_calls_were_harmless();
    send_batches(BATCHES, 1);
    expect_batches(BATCHES, 1);
}

// A crash frees only the memory that was allocated in the node's context.
static void in_node(void (*step)(void *data))
{
    assert_true(world_call_bare(world_host_node(f.host), step, NULL));
}

static void load_watched(void *data)
{
    assert_int_equal(partition_load(watched), KE_NONE);
}

static void retain_watched(void *data)
{
    replica_retain(f.broker.replicas, watched);
}

static void restart_idle(bool clean)
{
    unwatch();
    fixture_restart(&f, clean);
    client = fixture_connect(&f, 0);
    watch();
}

static void restart(bool clean)
{
    restart_idle(clean);
    in_node(load_watched);
    memset(&slow_calls, 0, sizeof slow_calls);
}

static void an_idle_log_is_loaded_without_the_lock(void **state)
{
    fill();
    restart_idle(true);
    assert_false(plog_is_loaded(watched->log));
    send_batches(BATCHES, 1);
    expect_batches(BATCHES, 1);
    assert_slow_calls_were_harmless();
}

static void long_retention(struct record_list *l)
{
    set_config(l, "retention.ms", "9000000000000");
}

static void retention_examines_an_idle_log_without_the_lock(void **state)
{
    fill();
    restart_idle(true);
    fixture_change(&f, long_retention);
    leader_epoch epoch = plog_last_epoch(watched->log);
    in_node(retain_watched);
    assert_slow_calls_were_harmless();
    assert_false(plog_is_loaded(watched->log));
    assert_int_equal(plog_last_epoch(watched->log), epoch);
}

static void begin_epoch(void)
{
    assert_false(plog_is_loaded(watched->log));
    assert_int_equal(plog_assign_epoch(watched->log, 77, BATCHES, NULL), 0);
}

static void an_epoch_that_begins_during_a_load_is_kept(void **state)
{
    fill();
    restart_idle(true);
    fixture_change(&f, long_retention);
    during_open = begin_epoch;
    in_node(retain_watched);
    assert_null(during_open);
    assert_int_equal(plog_last_epoch(watched->log), 77);
    in_node(load_watched);
    assert_int_equal(plog_last_epoch(watched->log), 77);
    assert_int_equal(plog_start_after_epoch(watched->log, 76), BATCHES);
}

static void short_retention(struct record_list *l)
{
    set_config(l, "retention.ms", "1");
}

// After a restart the segments' times are only in their indexes. The active segment has expired too.
static void retention_reads_indexes_rolls_and_renames_without_the_lock(void **state)
{
    fill();
    restart(true);
    fixture_change(&f, short_retention);
    world_run(f.world, 100);
    during_create = try_a_small_append;
    in_node(retain_watched);
    assert_null(during_create);
    assert_slow_calls_were_harmless();
    assert_int_equal(plog_segments(watched->log), 1);
    assert_int_equal(client_fetch_of(client, "t", 0, BATCHES)->log_start_offset, BATCHES);
}

static void append_and_read(void *data)
{
    struct slice batch = fixture_batch(&f, 1, -1, -1);
    struct append_entry e = {.batch = (uint8_t *)(uintptr_t)batch.data, .size = batch.len}, *rest = &e;
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_try_append(watched, &rest, batch_max_timestamp(batch.data), &wl), 0);
    assert_null(rest);
    struct partition_read_args args = {.reader = READER_CONSUMER,
                                       .current_epoch = -1,
                                       .last_epoch = -1,
                                       .offset = watched->state.log_start,
                                       .max_bytes = 1 << 20};
    struct partition_read out;
    partition_read(watched, &args, batch_max_timestamp(batch.data), &out, &wl);
    assert_int_equal(out.error, KE_NONE);
    assert_int_equal(out.log_start, plog_start_offset(watched->log));
    assert_true(out.range.len > 0);
    plog_range_release(&out.range);
    wake_list_send(&wl);
}

static void append_and_read_once_rolled(void)
{
    if (plog_active_base(watched->log) == BATCHES)
        in_node(append_and_read);
}

static void appends_and_reads_go_on_while_retention_renames(void **state)
{
    fill();
    restart(true); // with large segments
    fixture_change(&f, short_retention);
    world_run(f.world, 100);
    during_rename = append_and_read_once_rolled;
    in_node(retain_watched);
    during_rename = NULL;
    log_offset end = plog_end_offset(watched->log);
    assert_true(end > BATCHES);
    restart(false);
    assert_false(plog_is_damaged(watched->log));
    assert_int_equal(plog_start_offset(watched->log), BATCHES);
    assert_int_equal(plog_end_offset(watched->log), end);
}

static void unlimited_retention(struct record_list *l)
{
    set_config(l, "retention.ms", "-1");
}

static void segments_of_deleted_records_go_without_the_lock_and_stay_gone(void **state)
{
    fixture_change(&f, unlimited_retention);
    fill();
    world_run(f.world, 20000);
    log_offset target, low;
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_delete_records(watched, 10, &target, &low, &wl), KE_NONE);
    assert_int_equal(partition_persist_log_start(watched), KE_NONE);
    slow_calls.all = 0;
    in_node(retain_watched);
    assert_slow_calls_were_harmless();
    log_offset first;
    (void)plog_segment_bases(watched->log, &first, 1);
    assert_int_equal(first, 9);
    world_run(f.world, 70000); // file.delete.delay.ms
    restart(false);
    assert_false(plog_is_damaged(watched->log));
    assert_int_equal(plog_start_offset(watched->log), 10);
}

static void close_segments(void)
{
    file_cache_close_idle(f.broker.replicas->files);
    file_cache_close_idle(f.broker.replicas->files);
    assert_int_equal(file_cache_open(f.broker.replicas->files), 0);
}

static void a_closed_segment_is_reopened_on_a_pool(void **state)
{
    send_batches(0, 1);
    expect_batches(0, 1);
    assert_slow_calls_were_harmless();
    watching_reopens = true;
    close_segments();
    send_batches(1, 1);
    expect_batches(1, 1);
    assert_slow_calls_were_harmless();
    close_segments();
    assert_true(client_fetch_of(client, "t", 0, 0)->records.bytes.len > 0);
    assert_true(slow_calls.all > 0 && slow_calls.on_loop == 0);
    watching_reopens = false;
}

TEST_GROUP("broker_files")
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(pipelined_appends_stay_in_order_across_the_first_write_and_rolls),
        TEST(a_closed_segment_is_reopened_on_a_pool),
        TEST(a_request_sees_the_records_that_waited_in_front_of_it),
        TEST(other_partitions_and_readers_go_on_while_a_roll_waits),
        TEST(batches_that_queued_behind_a_job_need_no_second_one),
        TEST(batches_that_wait_for_a_file_time_out_and_are_never_written),
        TEST(a_timeout_spares_later_batches_and_those_without_an_answer),
        TEST(a_first_batch_that_has_timed_out_is_not_overtaken),
        TEST(a_batch_stops_waiting_for_a_file_when_the_leadership_goes),
        TEST(a_batch_is_withdrawn_in_the_middle_of_its_roll),
        TEST(a_lost_marker_that_waits_for_a_roll_is_not_overtaken_by_the_next),
        TEST(a_marker_that_has_waited_for_the_disk_does_not_end_the_next_transaction),
        TEST(a_marker_that_was_repeated_meanwhile_does_not_end_the_next_transaction),
        TEST(a_marker_for_another_leader_epoch_or_a_deleted_topic_is_refused),
        TEST(another_loop_does_not_append_during_a_roll),
        TEST(a_roll_without_space_refuses_the_batch_and_a_retry_succeeds),
        TEST(the_first_roll_after_a_crash_syncs_on_the_pool),
        TEST(a_fetch_has_its_index_read_or_rebuilt_on_the_pool),
        TEST(a_search_by_time_reads_indexes_without_the_lock),
        TEST(a_move_between_directories_ends_without_the_lock),
        TEST(an_idle_log_is_loaded_without_the_lock),
        TEST(retention_examines_an_idle_log_without_the_lock),
        TEST(an_epoch_that_begins_during_a_load_is_kept),
        TEST(retention_reads_indexes_rolls_and_renames_without_the_lock),
        TEST(appends_and_reads_go_on_while_retention_renames),
        TEST(segments_of_deleted_records_go_without_the_lock_and_stay_gone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
