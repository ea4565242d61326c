// SPDX-License-Identifier: Apache-2.0
// The local logs of a tiered partition: local retention, new replicas, and leaders that do not fit the tier.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_query.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/log/log_purge.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/locked.h"
#include "tests/unit/core/server/tier_replica_fixture.h"
#include "tests/unit/test_group.h"

#define KEEP_A_SEGMENT "local.retention.bytes=900"
#define UNCLEAN "unclean.leader.election.enable=true"
#define TURN_OFF "remote.storage.enable=false remote.log.delete.on.disable=true"
#define TURN_ON "remote.storage.enable=true"
#define NO_WAIT "kraft.election.recovery.wait.ms=0\n"

struct name_search {
    const char *part;
    unsigned count;
    char first[160];
};

static void note_name(void *data, const char *name)
{
    struct name_search *s = data;
    if (strstr(name, s->part) && s->count++ == 0)
        (void)snprintf(s->first, sizeof s->first, DIR "/%s", name);
}

static struct name_search find_files(const struct sim_node *s, const char *part)
{
    struct name_search search = {.part = part};
    vfs_faulty_peek_names(world_host_disk(s->host), DIR, false, note_name, &search);
    return search;
}

// ---- local retention ------------------------------------------------------------------------------------
static void every_replica_drops_uploaded_segments_and_keeps_its_log_start(void **state)
{
    tier_start(2, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    assert_int_equal(tier_head().end, 8);
    for (node_id id = 11; id <= 12; id++) {
        struct sim_node *s = nodes_get(&nodes, id);
        assert_true(local_start(s) == 6 && replica(s)->state.log_start == 0);
        node_crash(s, id == 11);
        start(s);
        assert_true(local_start(s) == 6 && replica(s)->state.log_start == 0);
        assert_int_equal(replica(s)->state.isr_count, 2);
        assert_int_equal(find_files(s, "cutoff").count, 0);
    }
    check_readable(0, 9);
    assert_int_equal(fetch(tier_leader(), a_follower()->id, 5)->error_code,
                     KE_OFFSET_MOVED_TO_TIERED_STORAGE);
}

static void an_overdue_active_segment_is_rolled_uploaded_and_dropped(void **state)
{
    tier_start(2, "", "local.retention.ms=2000");
    produce_and_settle(3);
    assert_int_equal(tier_head().end, 3);
    assert_true(local_start(tier_leader()) == 3 && local_start(a_follower()) == 3);
    struct sim_node *s = a_follower();
    stop(s);
    start(s);
    produce_and_settle(1);
    assert_true(replica(s)->state.log_start == 0 && replica(s)->state.log_end == 4);
    check_readable(0, 4);
}

static void an_idle_log_expires_after_a_clean_restart(void **state)
{
    tier_start(0, "", "local.retention.ms=100000");
    produce_and_settle(5);
    struct sim_node *s = tier_leader();
    stop(s);
    start(s);
    assert_int_equal(local_start(s), 0);
    tier_run(100000);
    assert_true(local_start(s) == 5 && tier_log_start() == 0);
}

static void nothing_goes_and_a_failover_works_while_the_store_is_down(void **state)
{
    tier_start(2, "", "local.retention.ms=2000");
    produce_and_settle(4);
    bucket.down = true;
    produce_and_settle(5);
    assert_true(local_start(tier_leader()) == 4 && local_start(a_follower()) == 4);
    crash(tier_leader(), true);
    produce_and_settle(1);
    check_readable(4, 10);
    bucket.down = false;
    tier_run(SETTLE_MS);
    assert_int_equal(tier_local_start(), 10);
}

static void a_broker_that_cannot_read_the_tier_keeps_its_segments(void **state)
{
    tier_start(2, "", "");
    produce_and_settle(9);
    bucket.down = true;
    assert_int_equal(tier_configure(KEEP_A_SEGMENT), KE_NONE);
    tier_run(SETTLE_MS);
    assert_int_equal(local_start(a_follower()), 0);
    bucket.down = false;
    tier_run(SETTLE_MS);
    assert_int_equal(local_start(a_follower()), 6);
}

// ---- the log start --------------------------------------------------------------------------------------
static void deleted_remote_records_stay_deleted_before_their_commit(void **state)
{
    tier_start(2, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    bucket.down = true;
    tier_delete_records(3);
    for (node_id id = 11; id <= 12; id++)
        node_crash(nodes_get(&nodes, id), false);
    node_start(nodes_get(&nodes, 11));
    start(nodes_get(&nodes, 12));
    assert_int_equal(tier_head().start, 0);
    assert_true(tier_log_start() == 3 && replica(a_follower())->state.log_start == 3);
}

// The follower is cut off from the controller while the leader commits its first upload.
static void a_follower_that_has_seen_no_head_remembers_a_deletion(void **state)
{
    tier_start(2, "broker.session.timeout.ms=60000\nkraft.failover.silence.ms=0\n", "");
    bucket.down = true;
    produce_and_settle(9);
    struct sim_node *s = a_follower();
    world_cut(nodes.world, s->host, nodes_get(&nodes, 1)->host, true);
    bucket.down = false;
    tier_run(SETTLE_MS);
    bucket.down = true;
    tier_delete_records(3);
    assert_true(tier_head().end == 8 && WITH_LOCK(replica(s), partition_head_locked(replica(s))) == NULL);
    world_heal_links(nodes.world);
    stop(tier_leader());
    tier_run(SETTLE_MS);
    assert_true(tier_leader() == s && tier_head().start == 0);
    assert_int_equal(tier_log_start(), 3);
    crash(s, false);
    start(s);
    assert_int_equal(tier_log_start(), 3);
}

// DeleteRecords up to the high watermark, before anything of it is on disk.
static void delete_all_cb(void *data)
{
    log_offset target, low;
    struct wake_list wl = {.count = 0};
    assert_int_equal(partition_delete_records(data, -1, &target, &low, &wl), KE_NONE);
    wake_list_send(&wl);
}

static void save_start_cb(void *data)
{
    assert_int_equal(partition_save_log_start(data), 0);
}

static void fail_to_persist_start_cb(void *data)
{
    assert_int_equal(partition_persist_log_start(data), KE_KAFKA_STORAGE_ERROR);
}

static void call_replica(struct sim_node *s, void (*cb)(void *data))
{
    assert_true(world_call(world_host_node(s->host), cb, replica(s)));
}

static void a_saved_log_start_above_the_log_end_deletes_no_later_record(void **state)
{
    tier_start(0, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    struct sim_node *s = tier_leader();
    tier_produce(1);
    call_replica(s, delete_all_cb);
    call_replica(s, save_start_cb);
    node_crash(s, false);
    vfs_faulty_replace(world_host_disk(s->host), DIR "/00000000000000000008.log", SLICE_LIT(""));
    start(s);
    produce_and_settle(3);
    assert_true(tier_log_start() == 10 && replica(s)->state.log_end == 13);
    check_readable(10, 13);
}

static void an_interrupted_deletion_above_the_remote_end_leaves_no_gap(void **state)
{
    tier_start(0, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    struct sim_node *s = tier_leader();
    struct vfs_faulty *disk = world_host_disk(s->host);
    call_replica(s, delete_all_cb);
    vfs_faulty_fail_path(disk, "remote-prefix");
    vfs_faulty_fail(disk, VFS_CALL_ANY, 1, ERR_IO, true, false);
    call_replica(s, fail_to_persist_start_cb);
    node_crash(s, false);
    vfs_faulty_heal(disk);
    start(s);
    check_readable(0, 9);
}

static void delete_all_and_checkpoint_cb(void *data)
{
    struct partition *p = data;
    delete_all_cb(p);
    assert_int_equal(log_dir_checkpoint(plog_dir(p->log), NULL), 0);
}

static void a_periodic_checkpoint_during_a_deletion_leaves_no_gap(void **state)
{
    tier_start(0, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    struct sim_node *s = tier_leader();
    call_replica(s, delete_all_and_checkpoint_cb);
    node_crash(s, false);
    start(s);
    check_readable(0, 9);
}

// Without remote records no prefix is written, so only the checkpoint keeps the new start.
static void a_deletion_is_durable_once_the_tier_is_off(void **state)
{
    tier_start(0, "", "");
    produce_and_settle(5);
    assert_int_equal(tier_configure(TURN_OFF), KE_NONE);
    tier_run(SETTLE_MS);
    tier_delete_records(3);
    struct sim_node *s = tier_leader();
    node_crash(s, false);
    start(s);
    assert_int_equal(tier_log_start(), 3);
}

static void lost_files_do_not_move_the_log_start(void **state)
{
    tier_start(0, "", KEEP_A_SEGMENT);
    produce_and_settle(2);
    struct sim_node *s = tier_leader();
    stop(s);
    start(s);
    produce_and_settle(7);
    stop(s);
    remove_file(s, DIR "/remote-prefix");
    remove_file(s, DIR "/00000000000000000006.log");
    start(s);
    check_readable(0, 9);
    tier_run(SETTLE_MS);
    assert_true(tier_head().start == 0 && tier_log_start() == 0 && tier_local_start() == 8);
    assert_int_equal(plog_epoch_of(replica(s)->log, 1), 0);
    assert_int_equal(plog_start_after_epoch(replica(s)->log, 0), 2);
}

// ---- turning the tier off -------------------------------------------------------------------------------
static void every_replica_starts_locally_once_the_tier_is_off(void **state)
{
    tier_start(2, "", KEEP_A_SEGMENT);
    produce_and_settle(9);
    assert_int_equal(tier_configure(TURN_OFF), KE_NONE);
    tier_run(SETTLE_MS);
    struct sim_node *s = a_follower();
    crash(s, true);
    start(s);
    assert_true(tier_log_start() == 6 && replica(s)->state.log_start == 6 && local_start(s) == 6);
}

static struct {
    const struct vfs_ops *real;
    struct vfs_ops ops;
    struct partition *p; // NULL once it has happened
    bool committed;      // the head arrives too
} switch_off;

// The partition is unlocked while its prefix is written, so an image may be applied.
static int rename_and_switch_off(struct vfs *fs, const char *from, const char *to)
{
    struct partition *p = switch_off.p;
    if (p != NULL && strstr(to, "remote-prefix")) {
        struct remote_head off = {.id = p->tier->head.id, .last_epoch = -1};
        switch_off.p = NULL;
        p->rules->tier.enabled = false;
        p->rules->tier.delete_on_disable = true;
        if (switch_off.committed)
            partition_set_head(p, &off, &(struct wake_list){.count = 0});
    }
    return switch_off.real->rename(fs, from, to);
}

static void turning_off_stops_local_retention(bool committed)
{
    tier_start(0, "", "");
    produce_and_settle(9);
    struct sim_node *s = tier_leader();
    struct vfs *fs = log_dir_fs(plog_dir(replica(s)->log));
    switch_off.real = fs->ops;
    switch_off.ops = *fs->ops;
    switch_off.ops.rename = rename_and_switch_off;
    switch_off.p = replica(s);
    switch_off.committed = committed;
    fs->ops = &switch_off.ops;
    assert_int_equal(tier_configure(KEEP_A_SEGMENT), KE_NONE);
    tier_run(SETTLE_MS);
    fs->ops = switch_off.real;
    assert_null(switch_off.p);
    assert_int_equal(tier_configure(TURN_OFF), KE_NONE);
    tier_run(SETTLE_MS);
    check_readable(0, 9);
    crash(s, false);
    start(s);
    check_readable(0, 9);
}

static void local_retention_under_way_deletes_nothing_once_the_key_is_off(void **state)
{
    turning_off_stops_local_retention(false);
}

static void local_retention_under_way_deletes_nothing_once_the_head_is_off(void **state)
{
    turning_off_stops_local_retention(true);
}

// Broker 11 leads with all its records on disk. The others join now, and so start at the remote end.
static struct sim_node *add_followers(int32_t brokers)
{
    tier_run(SETTLE_MS);
    reassign_to((int32_t[]){11, 12, 13}, brokers);
    struct sim_node *s = nodes_get(&nodes, 12);
    assert_true(tier_leader()->id == 11 && tier_head().end > 0 && local_start(s) == tier_head().end);
    return s;
}

static struct sim_node *start_with_short_followers(int32_t brokers)
{
    tier_start((unsigned)brokers, "", "");
    reassign(11, -1);
    tier_produce(9);
    return add_followers(brokers);
}

// Returns as soon as the controller has committed it.
static void turn_off(void)
{
    assert_int_equal(tier_configure(TURN_OFF), KE_NONE);
    for (int waited = 0; tier_head().branch != 0 && waited < SETTLE_MS; waited++)
        tier_run(1);
    assert_int_equal(tier_head().branch, 0);
}

static void check_whole(struct sim_node *s, log_offset start)
{
    assert_int_equal(replica(s)->state.log_start, start);
    assert_int_equal(local_start(s), start);
    assert_false(plog_is_damaged(replica(s)->log));
    assert_int_equal(find_files(s, "cutoff").count, 0);
}

static void followers_copy_what_only_the_leader_has_and_stay_in_sync(void **state)
{
    struct sim_node *s = start_with_short_followers(3);
    assert_int_equal(tier_configure("min.insync.replicas=3"), KE_NONE);
    int32_t partition_epoch = replica(s)->state.partition_epoch;
    turn_off();
    produce_and_settle(4);
    assert_int_equal(replica(s)->state.partition_epoch, partition_epoch);
    check_whole(s, 0);
    check_whole(nodes_get(&nodes, 13), 0);
    assert_int_equal(damage_stats(&s->server->broker.env).found, 0);
    crash(tier_leader(), false);
    check_readable(0, 13);
}

static void an_election_right_after_the_switch_deletes_nothing(bool on_again)
{
    struct sim_node *s = start_with_short_followers(2), *old = tier_leader();
    turn_off();
    crash(old, false);
    if (on_again)
        assert_int_equal(tier_configure(TURN_ON), KE_NONE);
    produce_and_settle(2);
    assert_true(tier_leader() == s && tier_log_start() == 0);
    assert_int_equal(fetch(s, CONSUMER, 0)->error_code, KE_CORRUPT_MESSAGE);
    check_readable(8, 11);
    start(old);
    tier_run(TIER_SETTLE_MS);
    check_whole(old, 0);
    check_whole(s, 0);
    check_readable(0, 11);
    assert_true(tier_head().start == 0 && tier_head().end == (on_again ? 10 : 0));
}

static void an_election_right_after_turning_off_deletes_nothing(void **state)
{
    an_election_right_after_the_switch_deletes_nothing(false);
}

static void an_election_between_off_and_on_deletes_nothing(void **state)
{
    an_election_right_after_the_switch_deletes_nothing(true);
    tier_check_exact();
}

static void a_trim_gives_up_what_only_a_lost_leader_had(void **state)
{
    struct sim_node *s = start_with_short_followers(2), *old = tier_leader();
    turn_off();
    crash(old, false);
    tier_delete_records(8);
    check_whole(s, 8);
    check_readable(8, 9);
}

static void a_follower_that_was_down_copies_what_it_lacks(void **state)
{
    struct sim_node *s = start_with_short_followers(2);
    stop(s);
    turn_off();
    start(s);
    check_whole(s, 0);
    crash(tier_leader(), false);
    check_readable(0, 9);
}

// It never sees the tier off, only a new one that ends below its local start.
static void a_follower_that_missed_off_and_on_copies_what_the_store_lacks(void **state)
{
    struct sim_node *s = start_with_short_followers(2);
    crash(s, true);
    turn_off();
    assert_int_equal(tier_configure(TURN_ON " remote.copy.lag.ms=1000000 remote.copy.lag.bytes=2000"),
                     KE_NONE);
    tier_run(SETTLE_MS);
    assert_int_equal(tier_head().end, 4);
    start(s);
    assert_true(local_start(s) == 4 && replica(s)->state.log_start == 0);
    crash(tier_leader(), false);
    assert_int_equal(tier_configure("remote.copy.lag.ms=0"), KE_NONE);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 0 && tier_head().end == 8);
    (void)tier_segments();
    check_readable(0, 9);
}

// The follower then leads alone, so that a log start of its own would become everyone's.
static bool crash_during_the_copy(uint64_t call, bool machine)
{
    tier_start(2, NO_WAIT, UNCLEAN);
    reassign(11, -1);
    tier_produce(5);
    struct sim_node *s = add_followers(2), *old = tier_leader();
    world_crash_at_call(s->host, call, machine);
    turn_off();
    tier_run(1000);
    bool crashed = world_host_death(s->host) != WORLD_LIVES;
    node_crash(s, machine);
    crash(old, false);
    start(s);
    assert_true(tier_leader() == s && tier_log_start() == 0);
    start(old);
    tier_run(SETTLE_MS);
    check_whole(s, 0);
    check_readable(0, 4);
    return crashed;
}

static void a_crash_at_any_step_of_the_copy_deletes_nothing(void **state)
{
    for (uint64_t n = 2; crash_during_the_copy(n / 2, n % 2); n++)
        tier_teardown(NULL);
}

static bool fill_disk_during_the_copy(uint64_t call)
{
    struct sim_node *s = start_with_short_followers(2);
    struct vfs_faulty *disk = world_host_disk(s->host);
    vfs_faulty_fail_path(disk, DIR);
    vfs_faulty_fail(disk, VFS_CALL_CREATE, call, ERR_NOSPACE, true, false);
    turn_off();
    tier_run(SETTLE_MS);
    bool failed = vfs_faulty_failed(disk) > 0;
    vfs_faulty_heal(disk);
    assert_int_equal(world_host_death(s->host), WORLD_LIVES);
    tier_run(TIER_SETTLE_MS);
    check_whole(s, 0);
    return failed;
}

static void a_full_disk_only_delays_the_copy(void **state)
{
    for (uint64_t call = 1; fill_disk_during_the_copy(call); call++)
        tier_teardown(NULL);
}

static void produce_one_batch(unsigned records)
{
    struct builder builder;
    struct kp_produce_request_partition_produce_data p = {0};
    builder_init(&builder, &BUILDER_OPTIONS_DEFAULT);
    for (unsigned i = 0; i < records; i++)
        builder_append(&builder, world_host_wall(nodes.client_host), SLICE_NULL, SLICE_LIT("v"), NULL, 0);
    assert_int_equal(builder_finish(&builder, &p.records.bytes, NULL), 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_count = 1};
    struct kp_produce_request in = {.transactional_id = SLICE_NULL,
                                    .acks = -1,
                                    .timeout_ms = SETTLE_MS,
                                    .topic_data = &t,
                                    .topic_data_count = 1};
    struct kp_produce_response *out = nodes_ask(&nodes, tier_leader(), KP_API_PRODUCE, 9, &in, SETTLE_MS);
    builder_fini(&builder);
    assert_int_equal(out->responses[0].partition_responses[0].error_code, KE_NONE);
}

static void the_copy_can_begin_inside_a_batch_and_keeps_aborted_records_hidden(void **state)
{
    tier_start(2, "kraft.log.scrub.interval.ms=5000\n", "");
    reassign(11, -1);
    tier_produce(3);
    produce_one_batch(3);
    tier_produce_in_transaction(PRODUCER, 0);
    tier_produce(2);
    tier_end_transaction(PRODUCER, false);
    tier_produce(5);
    tier_delete_records(4);
    struct sim_node *s = add_followers(2);
    vfs_faulty_write_back(world_host_disk(s->host)); // a torn end of its log would leave a cutoff file
    turn_off();
    tier_run(SETTLE_MS);
    crash(s, true);
    start(s);
    crash(tier_leader(), false);
    check_whole(s, 4);
    assert_int_equal(batch_base_offset(fetch(s, CONSUMER, 4)->records.bytes.data), 3);
    fetched *f = fetch(s, CONSUMER, 6);
    assert_true(f->aborted_transactions_count == 1 && f->aborted_transactions[0].first_offset == 6);
    assert_int_equal(tier_configure(TURN_ON), KE_NONE);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 4 && tier_head().end > 10 &&
                damage_stats(&s->server->broker.env).found == 0);
    check_readable(6, 15);
}

// ---- followers ------------------------------------------------------------------------------------------
// The marker lies above the remote end, so only the footer tells the new replica where the transaction began.
static void a_new_replica_copies_only_the_tail_and_knows_the_producers(void **state)
{
    tier_start(2, "", "");
    reassign(11, -1);
    tier_produce(7);
    tier_produce_in_transaction(PRODUCER, 0);
    tier_produce(1);
    tier_end_transaction(PRODUCER, false);
    tier_run(SETTLE_MS);
    assert_true(tier_head().end == 8 && tier_local_start() == 0);
    reassign(12, -1);
    struct sim_node *s = tier_leader();
    crash(s, false);
    start(s);
    assert_true(s->id == 12 && tier_local_start() == 8 && tier_log_start() == 0);
    fetched *f = fetch(s, CONSUMER, 8);
    assert_true(f->last_stable_offset == 10 && f->aborted_transactions_count == 1);
    assert_int_equal(f->aborted_transactions[0].first_offset, 7);
    assert_int_equal(plog_epoch_of(replica(s)->log, 0), tier_head().last_epoch);
}

// A producer has up to five batches in flight, and sends all of them again to the next leader.
static void a_new_replica_answers_the_retry_of_batches_that_only_the_store_has(void **state)
{
    tier_start(2, "", "");
    reassign(11, -1);
    tier_produce(4);
    for (int32_t sequence = 0; sequence < 4; sequence++)
        tier_produce_idempotent(PRODUCER, sequence);
    produce_and_settle(1);
    assert_int_equal(tier_head().end, 8);
    reassign(12, -1);
    struct sim_node *s = tier_leader();
    assert_true(s->id == 12 && tier_local_start() == 8);
    tier_produce_idempotent(PRODUCER, 0);
    crash(s, false);
    start(s);
    for (int32_t sequence = 0; sequence < 4; sequence++)
        tier_produce_idempotent(PRODUCER, sequence);
    assert_int_equal(replica(s)->state.log_end, 9);
}

static void a_new_replica_joins_although_compaction_once_purged_records_above_the_remote_end(void **state)
{
    tier_start(2, "", "");
    reassign(11, -1);
    produce_and_settle(9);
    struct partition_log *log = replica(tier_leader())->log;
    plog_purge_inherit(log, 10, fetch(tier_leader(), CONSUMER, 8)->records.bytes);
    assert_true(plog_purged_below(log) == 9 && tier_head().end == 8);
    reassign(11, 12);
    assert_true(replica(tier_leader())->state.isr_count == 2 && local_start(nodes_get(&nodes, 12)) == 8);
}

static void a_new_replica_copies_the_leaders_disk_while_the_store_is_down(void **state)
{
    tier_start(2, "", "");
    reassign(11, -1);
    produce_and_settle(9);
    bucket.down = true;
    reassign(11, 12);
    assert_true(replica(tier_leader())->state.isr_count == 2 && local_start(nodes_get(&nodes, 12)) == 0);
}

static void a_follower_below_the_leaders_local_start_waits_for_the_store(void **state)
{
    tier_start(2, "", KEEP_A_SEGMENT);
    produce_and_settle(1);
    struct sim_node *s = a_follower();
    crash(s, false);
    produce_and_settle(8);
    bucket.down = true;
    start(s);
    assert_true(replica(s)->state.log_end == 1 && replica(s)->state.isr_count == 1);
    bucket.down = false;
    tier_run(SETTLE_MS);
    assert_true(local_start(s) == 8 && replica(s)->state.log_end == 9 && replica(s)->state.isr_count == 2);
    assert_int_equal(find_files(s, "cutoff").count, 0);
}

// ---- leaders --------------------------------------------------------------------------------------------
static void a_leader_behind_the_tier_serves_nobody_until_it_has_restarted(void **state)
{
    tier_start(2, NO_WAIT, UNCLEAN);
    produce_and_settle(1);
    struct sim_node *stale = a_follower(), *old = tier_leader();
    crash(stale, false);
    produce_and_settle(6);
    crash(old, false);
    bucket.down = true;
    start(stale);
    assert_int_equal(replica(stale)->state.role, REPLICA_LEADER);
    assert_int_equal(fetch(stale, CONSUMER, 4)->error_code, KE_NOT_LEADER_OR_FOLLOWER);
    bucket.down = false;
    tier_produce(1);
    check_readable(0, 7);
    assert_int_equal(tier_local_start(), 6);
    start(old);
    assert_true(replica(old)->state.isr_count == 2 && replica(old)->state.log_end == 7);
    assert_int_equal(find_files(old, "00000000000000000006.committed").count, 1);
}

static void a_leader_with_other_records_keeps_them_in_cutoff_files(void **state)
{
    tier_start(2, NO_WAIT, UNCLEAN);
    produce_and_settle(1);
    struct sim_node *first = tier_leader(), *second = a_follower();
    crash(second, false);
    bucket.down = true;
    produce_and_settle(8);
    crash(first, false);
    bucket.down = false;
    start(second);
    produce_and_settle(4);
    struct remote_head head = tier_head();
    crash(second, false);
    start(first);
    assert_true(tier_leader() == first && head.end == 4 && replica(first)->state.log_end == 4);
    assert_int_equal(plog_epoch_of(replica(first)->log, 3), head.last_epoch);
    assert_int_equal(find_files(first, "cutoff").count, 5); // offset 1, and four whole segments
    produce_and_settle(3);
    check_readable(0, 7);
    assert_int_equal(tier_head().end, 6);
}

static void a_lost_marker_is_written_again(bool commit)
{
    tier_start(2, NO_WAIT, UNCLEAN);
    struct sim_node *stale = a_follower(), *old = tier_leader();
    crash(stale, false);
    tier_produce(1);
    tier_produce_in_transaction(PRODUCER, 0);
    tier_produce(1);
    tier_end_transaction(PRODUCER, commit);
    tier_run(SETTLE_MS);
    assert_int_equal(tier_head().end, 2);
    crash(old, false);
    start(stale);
    fetched *f = fetch(tier_leader(), CONSUMER, 2);
    assert_true(f->last_stable_offset == 3 && f->high_watermark == 3);
    assert_true(batch_is_control(f->records.bytes.data));
    assert_int_equal(f->aborted_transactions_count > 0, !commit);
}

static void a_lost_commit_marker_is_written_again(void **state)
{
    a_lost_marker_is_written_again(true);
}

static void a_lost_abort_marker_is_written_again(void **state)
{
    a_lost_marker_is_written_again(false);
}

// The history says that offset 3 is of a later epoch, as one that was rebuilt around damage can.
static void a_wrong_epoch_history_costs_a_leader_no_record(void **state)
{
    tier_start(0, "", "flush.ms=600000"); // only synced batches are checked against the history
    produce_and_settle(5);
    struct sim_node *s = tier_leader();
    struct partition *p = replica(s);
    struct remote_head head = tier_head();
    assert_int_equal(plog_assign_epoch(p->log, head.last_epoch + 1, 3, NULL), 0);
    assert_int_equal(WITH_LOCK(p, partition_fit_locked(p, &head)), REMOTE_DIVERGED);
    tier_delete_records(1); // its commit has the leader compare its log with the head
    tier_run(SETTLE_MS);
    assert_true(tier_leader() == s && p->state.log_end == 5 && tier_log_start() == 1);
    assert_int_equal(tier_local_start(), 4); // batch 3 counts as damaged, and is left to the store
    assert_int_equal(find_files(s, "cutoff").count, 0);
    check_readable(1, 5);
}

#define TEST(name) cmocka_unit_test_teardown(name, tier_teardown)

TEST_GROUP("tier_replicas")
{
    const struct CMUnitTest tests[] = {
        TEST(every_replica_drops_uploaded_segments_and_keeps_its_log_start),
        TEST(an_overdue_active_segment_is_rolled_uploaded_and_dropped),
        TEST(an_idle_log_expires_after_a_clean_restart),
        TEST(nothing_goes_and_a_failover_works_while_the_store_is_down),
        TEST(a_broker_that_cannot_read_the_tier_keeps_its_segments),
        TEST(deleted_remote_records_stay_deleted_before_their_commit),
        TEST(a_follower_that_has_seen_no_head_remembers_a_deletion),
        TEST(a_saved_log_start_above_the_log_end_deletes_no_later_record),
        TEST(an_interrupted_deletion_above_the_remote_end_leaves_no_gap),
        TEST(a_periodic_checkpoint_during_a_deletion_leaves_no_gap),
        TEST(a_deletion_is_durable_once_the_tier_is_off),
        TEST(lost_files_do_not_move_the_log_start),
        TEST(every_replica_starts_locally_once_the_tier_is_off),
        TEST(local_retention_under_way_deletes_nothing_once_the_key_is_off),
        TEST(local_retention_under_way_deletes_nothing_once_the_head_is_off),
        TEST(followers_copy_what_only_the_leader_has_and_stay_in_sync),
        TEST(an_election_right_after_turning_off_deletes_nothing),
        TEST(an_election_between_off_and_on_deletes_nothing),
        TEST(a_trim_gives_up_what_only_a_lost_leader_had),
        TEST(a_follower_that_was_down_copies_what_it_lacks),
        TEST(a_follower_that_missed_off_and_on_copies_what_the_store_lacks),
        TEST(a_crash_at_any_step_of_the_copy_deletes_nothing),
        TEST(a_full_disk_only_delays_the_copy),
        TEST(the_copy_can_begin_inside_a_batch_and_keeps_aborted_records_hidden),
        TEST(a_new_replica_copies_only_the_tail_and_knows_the_producers),
        TEST(a_new_replica_answers_the_retry_of_batches_that_only_the_store_has),
        TEST(a_new_replica_joins_although_compaction_once_purged_records_above_the_remote_end),
        TEST(a_new_replica_copies_the_leaders_disk_while_the_store_is_down),
        TEST(a_follower_below_the_leaders_local_start_waits_for_the_store),
        TEST(a_leader_behind_the_tier_serves_nobody_until_it_has_restarted),
        TEST(a_leader_with_other_records_keeps_them_in_cutoff_files),
        TEST(a_lost_commit_marker_is_written_again),
        TEST(a_lost_abort_marker_is_written_again),
        TEST(a_wrong_epoch_history_costs_a_leader_no_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
