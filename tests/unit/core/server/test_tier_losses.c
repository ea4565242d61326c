// SPDX-License-Identifier: Apache-2.0
// Stores that lose objects or are not the cluster's, and paused cleanup: nothing goes that is needed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/tier_heads.h"
#include "core/protocol/gen/adopt_store_request.h"
#include "core/protocol/gen/adopt_store_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/describe_tier_response.h"
#include "core/server/replica_manager/replica_internal.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/tier_fixture.h"
#include "tests/unit/test_group.h"

#define SETTLE_MS 20000
#define KEEP_NOTHING "local.retention.bytes=1"
#define NO_SWEEPS "file.delete.delay.ms=86400000"
#define SWEEPS "kraft.remote.log.sweep.interval.ms=5000\n"

static log_offset local_start(node_id id)
{
    struct replica_manager *m = nodes_get(&nodes, id)->server->broker.replicas;
    return plog_start_offset(replica_table_get(&m->topics, tier_place().topic, 0)->log);
}

static node_id follower_id(void)
{
    return tier_leader()->id == 11 ? 12 : 11;
}

static void produce_and_settle(unsigned records)
{
    tier_produce(records);
    tier_run(SETTLE_MS);
}

static void configure_and_settle(const char *configs)
{
    assert_int_equal(tier_configure(configs), KE_NONE);
    tier_run(SETTLE_MS);
}

static void start(struct sim_node *s)
{
    node_start(s);
    assert_true(nodes_wait_running(&nodes, TIER_SETTLE_MS));
    tier_run(SETTLE_MS);
}

static const struct kp_describe_tier_response *report_of(node_id id)
{
    struct kp_describe_tier_request in = {.topic = SLICE_NULL};
    return nodes_ask(&nodes, nodes_get(&nodes, id), KP_API_DESCRIBE_TIER, 0, &in, SETTLE_MS);
}

static bool says(struct slice text, const char *part)
{
    return strstr(arena_printf(&nodes.arena, SLICE_FMT, SLICE_ARG(text)), part) != NULL;
}

static int16_t adopt(node_id id)
{
    struct kp_adopt_store_request in = {.broker_id = id};
    struct kp_adopt_store_response *out =
        nodes_ask(&nodes, tier_leader(), KP_API_ADOPT_STORE, 0, &in, SETTLE_MS);
    tier_run(TIER_SETTLE_MS);
    return out->error_code;
}

// ---- lost objects ---------------------------------------------------------------------------------------
static void lost_objects_are_uploaded_again_before_their_segments_go(void **state)
{
    tier_start(2, "", NO_SWEEPS);
    tier_produce(3);
    tier_produce_in_transaction(7, 0);
    tier_produce(2);
    tier_end_transaction(7, false);
    produce_and_settle(3);
    bucket_lose(".segment");
    configure_and_settle(KEEP_NOTHING);
    assert_true(local_start(11) == tier_head().end && local_start(12) == tier_head().end);
    for (const struct remote_entry *e = tier_segments(); e->objects > 0; e++) {
        struct remote_footer footer = tier_footer(e);
        assert_int_equal(footer.aborted_count, e->end > 3 && e->base <= 6);
        assert_true(footer.epochs_count == 1 && footer.producers_bytes > 0);
        remote_footer_fini(&footer);
    }
}

// Only the first leader rolls for the upload interval, so the objects end inside the other's segments.
static void a_replica_with_other_segment_boundaries_uploads_again(void **state)
{
    tier_start(2, "kraft.remote.log.upload.interval.ms=10000", NO_SWEEPS);
    produce_and_settle(1);
    produce_and_settle(2);
    assert_true(tier_head().end == 3 && tier_head().objects == 2);
    node_crash(tier_leader(), false);
    tier_run(SETTLE_MS);
    produce_and_settle(3);
    bucket_lose(".segment");
    configure_and_settle("local.retention.ms=1000");
    assert_int_equal(tier_local_start(), 6);
    assert_true(tier_segments()[1].base == 1 && tier_segments()[1].end == 3);
}

static void the_sweep_uploads_what_it_can_and_reports_the_rest(void **state)
{
    tier_start(0, SWEEPS, "local.retention.bytes=2000");
    produce_and_settle(9);
    assert_int_equal(tier_local_start(), 4);
    bucket_lose(".segment");
    tier_run(SETTLE_MS);
    assert_true(bucket_count(".segment") == 2 && tier_figures().missing_segments == 2);
    assert_non_null(strstr(tier_figures().error, "between offsets 0 and 3"));
    tier_delete_records(4);
    tier_run(SETTLE_MS);
    assert_string_equal(tier_figures().error, "");
    tier_check_exact();
}

static void a_follower_uploads_what_only_it_has(void **state)
{
    tier_start(2, SWEEPS, "");
    produce_and_settle(5);
    struct sim_node *follower = nodes_get(&nodes, follower_id());
    node_crash(follower, false);
    configure_and_settle(KEEP_NOTHING);
    bucket_lose(".segment");
    tier_run(SETTLE_MS);
    assert_int_equal(tier_figures().missing_segments, 2);
    start(follower);
    assert_true(tier_figures().missing_segments == 0 && local_start(follower->id) == 4);
    tier_check_exact();
}

static void a_follower_uploads_nothing_before_it_knows_what_was_aborted(void **state)
{
    tier_start(2, "", KEEP_NOTHING);
    tier_produce_in_transaction(7, 0);
    produce_and_settle(2);
    struct sim_node *leader = tier_leader(), *follower = nodes_get(&nodes, follower_id());
    node_crash(follower, false);
    tier_end_transaction(7, false);
    tier_run(SETTLE_MS);
    assert_int_equal(tier_head().end, 2);
    node_crash(leader, false);
    bucket_lose(".segment");
    start(follower);
    assert_true(bucket_count(".segment") == 0 && local_start(follower->id) == 0);
    start(leader);
    struct remote_footer footer = tier_footer(tier_segments());
    assert_int_equal(footer.aborted_count, 1);
    remote_footer_fini(&footer);
}

static void note_cutoff(void *data, const char *name)
{
    *(unsigned *)data += strstr(name, "cutoff") != NULL;
}

static void a_log_that_restarts_at_the_remote_end_keeps_what_the_store_has_lost(void **state)
{
    unsigned cutoffs = 0;
    tier_start(2, "", "");
    produce_and_settle(3);
    char key[REMOTE_KEY_BYTES];
    (void)remote_key(&tier_segments()[0].ref, 0, REMOTE_SEGMENT, key);
    struct sim_node *follower = nodes_get(&nodes, follower_id());
    node_crash(follower, false);
    configure_and_settle(KEEP_NOTHING);
    produce_and_settle(8);
    bucket_lose(key);
    start(follower);
    assert_int_equal(local_start(follower->id), 10);
    struct vfs_faulty *disk = world_host_disk(follower->host);
    vfs_faulty_peek_names(disk, "/data/t-0", false, note_cutoff, &cutoffs);
    assert_true(cutoffs > 0);
}

static void no_replica_deletes_without_the_manifest(void **state)
{
    tier_start(2, "", "local.retention.bytes=2000");
    produce_and_settle(9);
    bucket_lose(".manifest");
    configure_and_settle(KEEP_NOTHING);
    assert_true(local_start(11) == 4 && local_start(12) == 4);
    assert_int_equal(report_of(follower_id())->blocked_replicas, 1);
    assert_true(says(report_of(follower_id())->problem, ".manifest"));
}

static void a_trim_gets_past_a_lost_page(void **state)
{
    tier_start(0, "", KEEP_NOTHING);
    produce_and_settle((REMOTE_PAGE_ENTRIES + 2) * TIER_PER_SEGMENT + 1);
    bucket_lose(".page");
    tier_delete_records((log_offset)REMOTE_PAGE_ENTRIES * TIER_PER_SEGMENT);
    tier_run(10LL * TIER_SETTLE_MS);
    assert_int_equal(tier_head().objects, 2);
    tier_check_exact();
}

// ---- the store's identity -------------------------------------------------------------------------------
static void an_emptied_store_is_left_alone_until_it_is_adopted(void **state)
{
    tier_start(2, SWEEPS, "local.retention.bytes=2000");
    produce_and_settle(9);
    bucket_lose("/");
    configure_and_settle(KEEP_NOTHING);
    produce_and_settle(4);
    assert_true(bucket.count == 0 && local_start(11) == 4 && local_start(12) == 4);
    assert_true(says(report_of(follower_id())->problem, "not the cluster's store"));

    assert_int_equal(adopt(99), KE_BROKER_NOT_AVAILABLE);
    assert_int_equal(adopt(follower_id()), KE_NONE);
    assert_non_null(strstr(tier_figures().error, "give up the offsets below 4"));
    assert_true(local_start(11) == 4 && local_start(12) == 4);
    tier_delete_records(4);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().start == 4 && local_start(11) == 12 && local_start(12) == 12);
    assert_true(slice_is_null(report_of(11)->problem) && slice_is_null(report_of(12)->problem));
    tier_check_exact();

    bucket_lose("/"); // one order gives one identity
    produce_and_settle(4);
    assert_int_equal(bucket.count, 0);
}

static void a_deleted_head_outlasts_a_store_that_only_looks_empty(void **state)
{
    char identity[REMOTE_KEY_BYTES];
    tier_start(0, "", "");
    produce_and_settle(5);
    (void)remote_identity_key(tier_place().cluster, (uint64_t)report_of(1)->store_id, identity);
    bucket_lose(identity);
    tier_delete_topic();
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_count(".segment") == 2 && tier_head().objects == 2);
    bucket_put(identity, SLICE_LIT("back"));
    tier_run(TIER_SETTLE_MS);
    assert_true(bucket_is_empty() && slice_is_null(report_of(1)->problem));
}

// ---- paused cleanup and unmet needs ---------------------------------------------------------------------
static void paused_cleanup_deletes_in_neither_tier(void **state)
{
    tier_start(0, "", "");
    tier_configure_brokers("kraft.log.cleanup.paused=true");
    configure_and_settle("retention.ms=2000 local.retention.ms=1000");
    produce_and_settle(5);
    assert_true(tier_head().end == 4 && tier_local_start() == 0 && tier_log_start() == 0);
    assert_true(report_of(1)->cleanup_paused);
    tier_configure_brokers("kraft.log.cleanup.paused=false");
    tier_run(SETTLE_MS);
    assert_int_equal(tier_log_start(), 5);
}

// As while a store is moved: the manifest may still be on its way.
static void paused_cleanup_gives_up_no_tier(void **state)
{
    tier_start(0, SWEEPS, "");
    produce_and_settle(5);
    uint64_t branch = tier_head().branch;
    tier_configure_brokers("kraft.log.cleanup.paused=true");
    bucket_lose(".manifest");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().branch == branch && strstr(tier_figures().error, "cleanup resume"));
    tier_configure_brokers("kraft.log.cleanup.paused=false");
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_head().branch != branch && tier_head().end == 4);
    tier_check_exact();
}

static void paused_cleanup_compacts_nothing(void **state)
{
    tier_start(0, "log.cleaner.backoff.ms=1000", "remote.log.copy.disable=true");
    tier_configure_brokers("kraft.log.cleanup.paused=true");
    configure_and_settle(
        "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact");
    tier_produce_keys("aaaaaaa");
    struct partition *p =
        replica_table_get(&tier_leader()->server->broker.replicas->topics, tier_place().topic, 0);
    uint64_t size = plog_size(p->log);
    tier_run(SETTLE_MS);
    assert_int_equal(plog_size(p->log), size);
    tier_configure_brokers("kraft.log.cleanup.paused=false");
    tier_run(SETTLE_MS);
    assert_true(plog_size(p->log) < size / 2);
}

static void a_compacted_topic_without_a_cleaner_is_reported(void **state)
{
    tier_start(0, "log.cleaner.enable=false", "remote.log.copy.disable=true");
    assert_int_equal(report_of(1)->unmet_topics, 0);
    configure_and_settle(
        "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact");
    assert_true(report_of(1)->unmet_topics == 1 && says(report_of(1)->unmet_need, "log.cleaner.enable"));
}

static void a_record_from_the_far_future_leaves_both_tiers(void **state)
{
    tier_start(
        0, "",
        "message.timestamp.after.max.ms=9223372036854775807 local.retention.ms=1000 retention.ms=100000");
    world_clock_jump(nodes.client_host, 2000LL * 86400000);
    produce_and_settle(3);
    assert_true(tier_local_start() == 3 && tier_log_start() == 0);
    tier_run(120000);
    assert_int_equal(tier_log_start(), 3);
}

static void a_record_from_the_future_does_not_stop_compaction(void **state)
{
    tier_start(0, "log.cleaner.backoff.ms=1000",
               "remote.log.copy.disable=true message.timestamp.after.max.ms=100000000");
    world_clock_jump(nodes.client_host, 86400000);
    tier_produce_keys("aaaaaaa");
    struct partition *p =
        replica_table_get(&tier_leader()->server->broker.replicas->topics, tier_place().topic, 0);
    uint64_t size = plog_size(p->log);
    configure_and_settle(
        "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact "
        "min.compaction.lag.ms=5000");
    assert_true(plog_size(p->log) < size / 2);
}

#define TEST(name) cmocka_unit_test_teardown(name, tier_teardown)

TEST_GROUP("tier_losses")
{
    const struct CMUnitTest tests[] = {
        TEST(lost_objects_are_uploaded_again_before_their_segments_go),
        TEST(a_replica_with_other_segment_boundaries_uploads_again),
        TEST(the_sweep_uploads_what_it_can_and_reports_the_rest),
        TEST(a_follower_uploads_what_only_it_has),
        TEST(a_follower_uploads_nothing_before_it_knows_what_was_aborted),
        TEST(a_log_that_restarts_at_the_remote_end_keeps_what_the_store_has_lost),
        TEST(no_replica_deletes_without_the_manifest),
        TEST(a_trim_gets_past_a_lost_page),
        TEST(an_emptied_store_is_left_alone_until_it_is_adopted),
        TEST(a_deleted_head_outlasts_a_store_that_only_looks_empty),
        TEST(paused_cleanup_deletes_in_neither_tier),
        TEST(paused_cleanup_gives_up_no_tier),
        TEST(paused_cleanup_compacts_nothing),
        TEST(a_compacted_topic_without_a_cleaner_is_reported),
        TEST(a_record_from_the_far_future_leaves_both_tiers),
        TEST(a_record_from_the_future_does_not_stop_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
