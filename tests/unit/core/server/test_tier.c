// SPDX-License-Identifier: Apache-2.0
// The write side of tiered storage: uploads, retention, orphans, turning off, deletion and shared buckets.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/tier_heads.h"
#include "storage/format/producer_state.h"
#include "storage/tier/head_copy.h"
#include "storage/tier/producer_replay.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/tier_fixture.h"
#include "tests/unit/test_group.h"

#define HOUR_MS 3600000
#define SEGMENT_BYTES ((int64_t)940) // of TIER_PER_SEGMENT records

static void produce_and_settle(unsigned records)
{
    tier_produce(records);
    tier_run(TIER_SETTLE_MS);
}

static void configure(const char *configs)
{
    assert_int_equal(tier_configure(configs), KE_NONE);
}

static void restart(struct sim_node *s)
{
    node_start(s);
    assert_true(nodes_wait_running(&nodes, TIER_SETTLE_MS));
}

// ---- uploads --------------------------------------------------------------------------------------------
static void closed_segments_are_uploaded_once(void **state)
{
    tier_start(0, "", "max.message.bytes=5000");
    produce_and_settle(7);
    struct remote_head head = tier_head();
    assert_true(head.start == 0 && head.end == 6 && head.objects == 3 && head.last_epoch == 0);
    assert_int_equal(head.bytes, 3 * SEGMENT_BYTES);
    tier_check_exact();
    struct remote_place place = tier_place();
    struct remote_topic topic;
    assert_int_equal(remote_topic_load(&bucket.store, &place, &nodes.arena, &topic, NULL, NULL), 0);
    assert_true(slice_equal_str(topic.name, "t") && topic.partitions == 1 && topic.configs_count == 3);

    unsigned calls = bucket.calls;
    tier_run(HOUR_MS / 6);
    assert_true(bucket.calls - calls <= 10); // an idle partition only sweeps, ever more rarely
    assert_true(remote_id_equal(tier_head().id, head.id));
}

static void an_open_transaction_holds_back_the_upload(void **state)
{
    tier_start(0, "", "");
    tier_produce(2);
    tier_produce_in_transaction(7, 0);
    produce_and_settle(6);
    assert_int_equal(tier_head().end, 2);
    assert_true(tier_figures().lag_ms >= TIER_SETTLE_MS / 2);
    tier_end_transaction(7, false);
    tier_produce_in_transaction(8, 0);
    tier_end_transaction(8, false);
    produce_and_settle(4);

    // Each footer has exactly the aborted transactions that overlap it, so a reader needs no other.
    for (const struct remote_entry *e = tier_segments(); e->objects > 0; e++) {
        struct remote_footer footer = tier_footer(e);
        bool first = e->end > 2 && e->base <= 9, second = e->end > 10 && e->base <= 11;
        assert_int_equal(footer.aborted_count, first + second);
        assert_true(!first || (footer.aborted[0].first_offset == 2 && footer.aborted[0].last_offset == 9));
        struct producer_states *producers = producer_states_new();
        assert_int_equal(
            producer_states_decode(producers, slice_of(footer.producers, footer.producers_bytes), NULL), 0);
        assert_int_equal(producer_states_first_open(producers) == 2, first && e->end <= 9);
        producer_states_free(producers);
        remote_footer_fini(&footer);
    }
    assert_true(tier_head().end > 11);
}

static void the_lag_keys_delay_the_upload(void **state)
{
    tier_start(0, "", "remote.copy.lag.ms=300000 remote.copy.lag.bytes=2000");
    produce_and_settle(5);
    assert_int_equal(tier_head().end, 0);
    assert_true(tier_figures().pending_segments == 2 && tier_figures().lag_ms == 0);
    produce_and_settle(2);
    assert_int_equal(tier_head().end, 2);
    tier_run(300000);
    assert_int_equal(tier_head().end, 6);
}

static void the_upload_interval_closes_the_active_segment(void **state)
{
    tier_start(0, "kraft.remote.log.upload.interval.ms=100000", "");
    produce_and_settle(1);
    assert_int_equal(tier_head().end, 0);
    tier_run(300000);
    assert_true(tier_head().end == 1 && tier_head().objects == 1);
}

static void uploads_keep_to_the_byte_rate(void **state)
{
    tier_start(0, "remote.log.manager.copy.max.bytes.per.second=2820", "");
    tier_produce(101);
    tier_run(10000);
    assert_in_range(tier_head().objects, 24, 36); // three a second
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 50);
}

static void rewrite(const char *path, size_t at)
{
    struct vfs *fs = vfs_faulty_fs(world_host_disk(tier_leader()->host));
    struct vfs_file *file;
    uint8_t byte;
    size_t got;
    assert_int_equal(fs->ops->open(fs, path, VFS_WRITE, &file, NULL), 0);
    assert_int_equal(fs->ops->pread(file, &byte, 1, at, &got), 0);
    byte ^= 0x10;
    assert_int_equal(fs->ops->pwritev(file, &(struct iovec){&byte, 1}, 1, at), 0);
    vfs_file_unref(file);
}

static void producers_are_replayed_between_any_two_offsets(void **state)
{
    tier_start(0, "", "");
    tier_produce(1);
    tier_produce_in_transaction(7, 0);
    for (int32_t sequence = 0; sequence < 4; sequence++)
        tier_produce_idempotent(8, sequence); // offsets 2 to 5
    tier_end_transaction(7, true);
    produce_and_settle(6);
    struct remote_head head = tier_head();
    assert_true(head.end > 8);
    for (log_offset offset = 0; offset <= head.end; offset++) {
        struct producer_states *states = producer_states_new();
        assert_int_equal(remote_producers_replay(&bucket.store, &head, 0, 0, offset / 2, states, NULL), 0);
        assert_int_equal(remote_producers_replay(&bucket.store, &head, 0, offset / 2, offset, states, NULL),
                         0);
        assert_int_equal(producer_states_first_open(states), offset > 1 && offset <= 6 ? 1 : -1);
        const struct producer_entry *e = producer_states_find(states, 8);
        assert_int_equal(e ? e->batches_count : 0, offset < 2 ? 0 : offset < 6 ? offset - 2 : 4);
        producer_states_free(states);
    }
}

static void a_damaged_segment_is_never_uploaded(void **state)
{
    tier_start(0, "", "remote.log.copy.disable=true");
    produce_and_settle(7);
    rewrite("/data/t-0/00000000000000000002.snapshot", 3); // can be rebuilt
    rewrite("/data/t-0/00000000000000000002.log", 200);
    configure("remote.log.copy.disable=false");
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_head().end, 2);
    assert_non_null(strstr(tier_figures().error, "damaged"));
    tier_check_exact();

    tier_delete_records(4); // the end of the damaged extent
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 4 && tier_head().end == 6);
    tier_check_exact();
}

static void a_once_compacted_log_is_uploaded_with_its_gaps(void **state)
{
    tier_start(0, "log.cleaner.backoff.ms=1000", "remote.log.copy.disable=true");
    configure("remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact");
    tier_produce_keys("aabbabcdc");
    tier_run(TIER_SETTLE_MS);
    configure("remote.storage.enable=true remote.log.copy.disable=false cleanup.policy=delete");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 0 && tier_head().end == 8);
    assert_true(tier_head().bytes < 3 * SEGMENT_BYTES);
    assert_string_equal(tier_figures().error, "");
}

// ---- faults ---------------------------------------------------------------------------------------------
static void an_outage_shows_as_lag_and_deletes_nothing(void **state)
{
    tier_start(0, "", "local.retention.ms=1000");
    produce_and_settle(3);
    log_offset end = tier_head().end;
    bucket.down = true;
    produce_and_settle(6);
    struct tier_figures figures = tier_figures();
    assert_true(figures.lag_ms >= TIER_SETTLE_MS - 2000 && figures.pending_bytes >= 3 * SEGMENT_BYTES);
    assert_non_null(strstr(figures.error, "the bucket is silent"));
    assert_true(tier_head().end == end && tier_local_start() <= end);
    bucket.down = false;
    tier_run(TIER_SETTLE_MS);
    figures = tier_figures();
    assert_true(figures.lag_ms == 0 && figures.remote_end >= 8 && figures.error[0] == 0);
    tier_check_exact();
}

static void any_failed_call_leaves_no_orphan(void **state)
{
    tier_start(0, "", "retention.bytes=3000");
    for (unsigned round = 0; round < 2 * 16; round++) {
        bucket.failing_call = bucket.calls + 1 + round / 2;
        bucket.failure_lands = round % 2;
        tier_produce(2 * TIER_PER_SEGMENT);
        tier_run(TIER_SETTLE_MS / 2);
        bucket.failing_call = 0;
        assert_int_equal(tier_head().end, (2 * round + 1) * TIER_PER_SEGMENT);
        tier_check_exact();
    }
}

static void uploads_go_on_while_deletes_are_refused(void **state)
{
    tier_start(0, "", "");
    bucket.refuses_deletes = true;
    produce_and_settle(3);
    produce_and_settle(4);
    assert_int_equal(tier_head().end, 6);
    assert_non_null(strstr(tier_figures().error, "not allowed"));
    bucket.refuses_deletes = false;
    tier_run(TIER_SETTLE_MS);
    tier_check_exact();
}

static bool has_put_segment;

static void note_segment(const char *key)
{
    has_put_segment = has_put_segment || strstr(key, ".segment") != NULL;
}

static bool saw_segment(void *data)
{
    return has_put_segment;
}

// Returns the leader, between its upload and the commit.
static struct sim_node *stop_before_commit(void)
{
    struct sim_node *leader = tier_leader();
    tier_run(TIER_SETTLE_MS);
    bucket.down = true;
    tier_produce(2 * TIER_PER_SEGMENT);
    bucket.down = has_put_segment = false;
    bucket.on_put = note_segment;
    assert_true(world_run_until(nodes.world, TIER_SETTLE_MS, saw_segment, NULL));
    return leader;
}

static void a_deposed_leader_cannot_commit(void **state)
{
    tier_start(3, "", "");
    tier_produce(3);
    struct sim_node *old = stop_before_commit();
    uint64_t branch = tier_head().branch;
    world_pause(old->host);
    assert_true(tier_leader() != old);
    produce_and_settle(4);
    struct remote_head head = tier_head();
    world_resume(old->host);
    tier_run(TIER_SETTLE_MS);
    assert_true(head.end == 10 && tier_head().end == 10 && tier_head().branch == branch);
    tier_check_exact();
}

static void the_upload_of_a_dead_leader_is_removed_from_a_frozen_tier(void **state)
{
    tier_start(0, "", "remote.copy.lag.ms=0");
    tier_produce(3);
    struct sim_node *node = stop_before_commit();
    node_crash(node, false);
    bucket.down = true;
    restart(node);
    configure("remote.log.copy.disable=true");
    bucket.down = false;
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_head().end, 2);
    tier_check_exact();
}

static void a_late_put_is_swept_up(void **state)
{
    char key[REMOTE_KEY_BYTES];
    tier_start(0, "kraft.remote.log.sweep.interval.ms=10000", "");
    produce_and_settle(3);
    int64_t sequence = tier_head().id.sequence;
    bucket_put(remote_key(&(struct remote_ref){tier_place(), {sequence + 1, 5}}, 0, REMOTE_SEGMENT, key),
               SLICE_LIT("x"));
    bucket_put(remote_key(&(struct remote_ref){tier_place(), {1, 5}}, 0, REMOTE_HEAD_COPY, key),
               SLICE_LIT("x"));
    tier_run(TIER_SETTLE_MS);
    tier_check_exact();
}

static void a_sweep_that_cannot_read_the_manifest_deletes_nothing(void **state)
{
    char key[REMOTE_KEY_BYTES];
    tier_start(0, "kraft.remote.log.sweep.interval.ms=10000", "");
    produce_and_settle(7);
    struct remote_head head = tier_head();
    bucket_put(remote_key(&head.manifest, 0, REMOTE_MANIFEST, key), SLICE_LIT("rotten"));
    unsigned objects = bucket.count;
    produce_and_settle(4);
    assert_true(bucket.count == objects && tier_head().end == head.end);
    assert_non_null(strstr(tier_figures().error, key));
}

// A replica that returns late rolls at other offsets than its leader did.
static void a_new_leader_goes_on_inside_its_segment(void **state)
{
    tier_start(2, "kraft.remote.log.upload.interval.ms=20000", "");
    produce_and_settle(1);
    assert_int_equal(tier_head().end, 1);
    bucket.down = true;
    tier_produce(4);
    node_crash(tier_leader(), false);
    bucket.down = false;
    produce_and_settle(1);
    const struct remote_entry *segments = tier_segments();
    assert_true(segments[1].base == 1 && segments[1].end == 2 && tier_head().end == 6);
    struct remote_footer footer = tier_footer(&segments[tier_head().objects - 1]);
    assert_true(footer.epochs_count == 2 && footer.epochs[0].start == 0 && footer.epochs[1].start == 5);
    remote_footer_fini(&footer);
    tier_check_exact();
}

// ---- retention ------------------------------------------------------------------------------------------
static void size_retention_counts_each_byte_once(void **state)
{
    tier_start(2, "", "retention.bytes=5000");
    produce_and_settle(11);
    assert_true(tier_head().start == 0 && tier_local_start() == 0); // 5,170 bytes, most of them in both tiers
    node_crash(tier_leader(), false);
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_log_start(), 0);
    produce_and_settle(2);
    assert_true(tier_head().start == 2 && tier_log_start() == 2);
    tier_check_exact();
}

static unsigned segments_removed;

static void check_start_has_moved(const char *key)
{
    if (!strstr(key, ".segment"))
        return;
    segments_removed++;
    for (unsigned i = 1; i < nodes.count; i++) {
        struct remote_head head;
        assert_int_equal(tier_head_of(nodes.node[i].server->published, tier_place().topic, 0, &head), 0);
        assert_true(head.start >= TIER_PER_SEGMENT * segments_removed);
    }
}

static void the_start_moves_everywhere_before_an_object_goes(void **state)
{
    tier_start(2, "", "retention.ms=200000");
    segments_removed = 0;
    bucket.on_removal = check_start_has_moved;
    tier_produce(4);
    tier_run(100000);
    tier_produce(5);
    tier_run(140000);
    assert_true(segments_removed == 2 && tier_log_start() == 4);
    tier_check_exact();
    node_crash(tier_leader(), false);
    bucket.on_removal = NULL;
    assert_int_equal(tier_log_start(), 4);
    tier_run(200000);
    assert_true(tier_head().objects == 0 && tier_log_start() == 9);
    tier_check_exact();
}

static void a_wrong_clock_or_a_huge_retention_expires_nothing(void **state)
{
    tier_start(2, "", "retention.ms=9223372036854775807");
    produce_and_settle(5);
    assert_int_equal(tier_head().objects, 2);
    configure("retention.ms=3600000");
    world_clock_jump(tier_leader()->host, 48LL * HOUR_MS);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 0 && tier_log_start() == 0);
}

static void pages_are_spilled_narrowed_and_dropped(void **state)
{
    unsigned segments = 2 * REMOTE_PAGE_ENTRIES + 10;
    tier_start(0, "", "local.retention.bytes=2000");
    produce_and_settle(segments * TIER_PER_SEGMENT + 1);
    assert_int_equal(tier_head().objects, segments);
    assert_int_equal(bucket_count(".page"), 2);
    tier_check_exact();
    tier_delete_records(21);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 21 && tier_head().objects == segments - 10 &&
                bucket_count(".page") == 2);
    tier_check_exact();
    tier_delete_records(segments * TIER_PER_SEGMENT + 1);
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 0);
    tier_check_exact();
}

// ---- freezing, turning off, deleting --------------------------------------------------------------------
static void a_tier_is_frozen_turned_off_and_on_again(void **state)
{
    tier_start(2, "", "local.retention.bytes=1000");
    produce_and_settle(9);
    assert_int_equal(tier_configure("remote.log.copy.disable=true"), KE_INVALID_CONFIG);
    configure("remote.log.copy.disable=true local.retention.bytes=-2");
    produce_and_settle(4);
    assert_true(tier_head().end == 8 && tier_log_start() == 0 && tier_figures().status == TIER_FROZEN);

    log_offset local_start = tier_local_start();
    assert_true(local_start > 0);
    assert_int_equal(tier_configure("remote.storage.enable=false"), KE_INVALID_CONFIG);
    configure("remote.storage.enable=false remote.log.delete.on.disable=true");
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty() && tier_log_start() == local_start && tier_figures().status == TIER_OFF);

    int64_t sequence = tier_head().id.sequence;
    configure("remote.storage.enable=true remote.log.copy.disable=false");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == local_start && tier_head().end == 12 &&
                tier_head().id.sequence > sequence);
    tier_check_exact();
}

static void the_old_tier_is_removed_beside_the_new_one(void **state)
{
    tier_start(0, "", "remote.log.delete.on.disable=true");
    produce_and_settle(5);
    configure("remote.storage.enable=false");
    tier_run(1000);
    configure("remote.storage.enable=true");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 0 && tier_head().end == 4);
    tier_check_exact();
}

static void a_deleted_topic_leaves_nothing_even_after_an_outage(void **state)
{
    char key[REMOTE_KEY_BYTES];
    tier_start(2, "", "");
    produce_and_settle(7);
    (void)remote_key(&(struct remote_ref){tier_place(), {99, 5}}, 0, REMOTE_SEGMENT, key);
    bucket.down = true;
    tier_delete_topic();
    tier_run(TIER_SETTLE_MS);
    for (node_id id = 11; id <= 12; id++) {
        node_crash(nodes_get(&nodes, id), true);
        restart(nodes_get(&nodes, id));
    }
    assert_int_equal(tier_head().objects, 3); // the deleted head
    bucket.down = false;
    for (int waited = 0; bucket_count(".segment") > 0 && waited < TIER_SETTLE_MS; waited += 100)
        tier_run(100);
    bucket_put(key, SLICE_LIT("late"));
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty() && tier_head().id.sequence == 0);
}

static void without_a_store_every_record_stays(void **state)
{
    tier_start(0, "", "local.retention.ms=1000");
    struct sim_node *node = tier_leader();
    node_crash(node, false);
    nodes.store = NULL;
    restart(node);
    produce_and_settle(7);
    assert_true(tier_local_start() == 0 && tier_head().objects == 0 &&
                tier_figures().status == TIER_NO_STORE);
}

// As if the segment had gone to another broker's store.
static void misplace_segment(const char *key)
{
    if (strstr(key, ".segment"))
        bucket_put(key, SLICE_LIT("x"));
}

static void a_segment_stays_while_its_object_is_not_whole(void **state)
{
    tier_start(0, "", "local.retention.bytes=1");
    produce_and_settle(5);
    assert_int_equal(tier_local_start(), 4);
    tier_delete_records(4);
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 0);
    bucket.on_put = misplace_segment;
    produce_and_settle(4);
    assert_int_equal(tier_head().end, 8);
    assert_int_equal(tier_local_start(), 4);
}

static void turning_off_and_on_gets_past_a_lost_manifest(void **state)
{
    char key[REMOTE_KEY_BYTES];
    tier_start(0, "remote.log.manager.task.retry.backoff.max.ms=3600000\n",
               "local.retention.bytes=1 remote.log.delete.on.disable=true");
    produce_and_settle(5);
    struct remote_head head = tier_head();
    assert_int_equal(
        store_delete(&bucket.store, remote_key(&head.manifest, 0, REMOTE_MANIFEST, key), NULL, NULL), 0);
    produce_and_settle(4);
    assert_true(tier_head().end == 4 && tier_local_start() == 4 && bucket_count(".segment") == 2);
    tier_run(HOUR_MS / 12); // the pauses between attempts grow
    configure("remote.storage.enable=false");
    tier_run(1000);
    configure("remote.storage.enable=true");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 4 && tier_head().end == 8);
    tier_check_exact();
}

// ---- copies of a cluster --------------------------------------------------------------------------------
// Stops the node, and starts it on the other copy's disk. Returns the disk of the copy that ran.
static struct world_disk *switch_to(struct world_disk *other)
{
    struct sim_node *node = nodes_get(&nodes, 1);
    node_end(node);
    atomic_store(&bucket.store.canceled, false);
    struct world_disk *own = world_disk_save(node->host);
    if (other) {
        world_disk_restore(node->host, other);
        world_disk_free(nodes.world, other);
    }
    restart(node);
    tier_run(TIER_SETTLE_MS);
    return own;
}

static void two_copies_of_a_cluster_cannot_harm_each_other(void **state)
{
    tier_start(0, "", "");
    produce_and_settle(5);
    struct world_disk *other = switch_to(NULL);
    produce_and_settle(4); // deletes the manifest that the other copy knows

    other = switch_to(other);
    produce_and_settle(8);
    assert_true(tier_head().end == 12 && tier_head().parent != 0);
    (void)tier_segments();
    other = switch_to(other);
    assert_true(tier_head().end == 8 && tier_head().parent != 0);
    produce_and_settle(2);
    (void)tier_segments();
    tier_delete_records(7);
    tier_run(TIER_SETTLE_MS);
    tier_delete_topic();
    tier_run(TIER_SETTLE_MS);

    other = switch_to(other);
    assert_true(tier_head().start == 0 && tier_head().end == 12);
    (void)tier_segments();
    assert_int_equal(bucket_count("/topic"), 1);
    world_disk_free(nodes.world, other);
}

static void a_deleted_head_spares_a_branch_that_a_copy_has_claimed(void **state)
{
    tier_start(0, "", "");
    produce_and_settle(5);
    struct remote_head_copy theirs = {.head = tier_head()};
    struct remote_place place = tier_place();
    theirs.head.id = (struct remote_id){theirs.head.id.sequence + 1, 5};
    assert_int_equal(remote_head_copy_put(&bucket.store, &place, 0, &theirs, NULL, NULL), 0);
    unsigned objects = bucket.count - bucket_count("/presence/");
    tier_delete_topic();
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket.count == objects && tier_head().id.sequence == 0);
}

#define TEST(name) cmocka_unit_test_teardown(name, tier_teardown)

TEST_GROUP("tier")
{
    const struct CMUnitTest tests[] = {
        TEST(closed_segments_are_uploaded_once),
        TEST(an_open_transaction_holds_back_the_upload),
        TEST(the_lag_keys_delay_the_upload),
        TEST(the_upload_interval_closes_the_active_segment),
        TEST(uploads_keep_to_the_byte_rate),
        TEST(producers_are_replayed_between_any_two_offsets),
        TEST(a_damaged_segment_is_never_uploaded),
        TEST(a_once_compacted_log_is_uploaded_with_its_gaps),
        TEST(an_outage_shows_as_lag_and_deletes_nothing),
        TEST(any_failed_call_leaves_no_orphan),
        TEST(uploads_go_on_while_deletes_are_refused),
        TEST(a_deposed_leader_cannot_commit),
        TEST(the_upload_of_a_dead_leader_is_removed_from_a_frozen_tier),
        TEST(a_late_put_is_swept_up),
        TEST(a_sweep_that_cannot_read_the_manifest_deletes_nothing),
        TEST(a_new_leader_goes_on_inside_its_segment),
        TEST(size_retention_counts_each_byte_once),
        TEST(the_start_moves_everywhere_before_an_object_goes),
        TEST(a_wrong_clock_or_a_huge_retention_expires_nothing),
        TEST(pages_are_spilled_narrowed_and_dropped),
        TEST(a_tier_is_frozen_turned_off_and_on_again),
        TEST(the_old_tier_is_removed_beside_the_new_one),
        TEST(a_deleted_topic_leaves_nothing_even_after_an_outage),
        TEST(without_a_store_every_record_stays),
        TEST(a_segment_stays_while_its_object_is_not_whole),
        TEST(turning_off_and_on_gets_past_a_lost_manifest),
        TEST(two_copies_of_a_cluster_cannot_harm_each_other),
        TEST(a_deleted_head_spares_a_branch_that_a_copy_has_claimed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
