// SPDX-License-Identifier: Apache-2.0
// A tiered replica leaves a damaged segment to the store, and gets the epochs and producers from there.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "storage/log/log_damage.h"
#include "storage/log/tier/log_prefix.h"
#include "tests/unit/core/server/tier_replica_fixture.h"
#include "tests/unit/test_group.h"

static void the_only_replica_leaves_a_damaged_segment_to_the_store(void **state)
{
    tier_start(0, "kraft.log.scrub.interval.ms=5000\n", "");
    produce_and_settle(7);
    assert_int_equal(
        vfs_faulty_corrupt(world_host_disk(tier_leader()->host), DIR "/00000000000000000002.log", 100, 1), 0);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_local_start() == 4 && tier_log_start() == 0);
    assert_false(plog_is_damaged(replica(tier_leader())->log));
    check_readable(0, 7);
}

// The history that is rebuilt around the damage lets the second epoch begin too late.
static void the_epochs_of_a_damaged_segment_come_from_the_store(void **state)
{
    tier_start(0, "kraft.log.scrub.interval.ms=5000\n", "");
    produce_and_settle(2);
    struct sim_node *s = tier_leader();
    stop(s);
    start(s);
    produce_and_settle(5);
    leader_epoch second = plog_epoch_of(replica(s)->log, 2);
    assert_true(second > plog_epoch_of(replica(s)->log, 1));
    stop(s);
    remove_file(s, DIR "/leader-epoch-checkpoint");
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(s->host), DIR "/00000000000000000002.log", 100, 1),
                     0);
    start(s);
    tier_run(TIER_SETTLE_MS);
    assert_true(tier_local_start() == 4 && tier_log_start() == 0);
    assert_int_equal(plog_epoch_of(replica(s)->log, 1), 0);
    assert_int_equal(plog_epoch_of(replica(s)->log, 2), second);
}

// Without the snapshots behind the damaged batch, the next start replays the log and skips that batch.
static void restart_with_hidden_batch(struct sim_node *s, const char *segment, uint64_t position)
{
    stop(s);
    char path[64];
    for (int offset = 3; offset < 10; offset++) {
        (void)snprintf(path, sizeof path, DIR "/%020d.snapshot", offset);
        if (vfs_faulty_exists(world_host_disk(s->host), path))
            remove_file(s, path);
    }
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(s->host), segment, position, 1), 0);
    start(s);
    tier_run(TIER_SETTLE_MS);
}

// The damaged range has the only batch of one producer, and the marker of another.
static void the_producers_of_a_damaged_segment_come_from_the_store(void **state)
{
    tier_start(0, "", "");
    tier_produce(1);
    tier_produce_in_transaction(PRODUCER, 0);
    tier_produce_idempotent(PRODUCER + 1, 0);
    tier_end_transaction(PRODUCER, false);
    produce_and_settle(5);
    struct sim_node *s = tier_leader();
    restart_with_hidden_batch(s, DIR "/00000000000000000002.log", 100);
    for (int round = 0; round < 2; round++) {
        check_readable(0, 9);
        struct partition_log *log = replica(s)->log;
        assert_int_equal(local_start(s), 5);
        assert_int_equal(plog_end_offset(log), 9); // no second marker
        assert_int_equal(producer_states_first_open(plog_producers(log)), -1);
        assert_non_null(producer_states_find(plog_producers(log), PRODUCER + 1));
        crash(s, true);
        start(s);
    }
}

// The store's segments end at 1, 3 and 5, and those of the only replica at 2 and 4.
static struct sim_node *start_with_other_boundaries(void)
{
    tier_start(2, "kraft.remote.log.upload.interval.ms=10000", "");
    produce_and_settle(1);
    produce_and_settle(2);
    tier_produce_idempotent(PRODUCER, 0);
    produce_and_settle(1);
    assert_true(tier_segments()[2].base == 3 && tier_segments()[2].end == 5);
    struct sim_node *s = a_follower();
    reassign(s->id, -1);
    return s;
}

static void the_producers_are_replayed_up_to_the_middle_of_a_remote_segment(void **state)
{
    struct sim_node *s = start_with_other_boundaries();
    restart_with_hidden_batch(s, DIR "/00000000000000000002.log", 600);
    assert_int_equal(local_start(s), 4);
    assert_non_null(producer_states_find(plog_producers(replica(s)->log), PRODUCER));
}

static void a_full_disk_does_not_keep_a_segment_that_hides_producers(void **state)
{
    struct sim_node *s = start_with_other_boundaries();
    bucket.down = true;
    restart_with_hidden_batch(s, DIR "/00000000000000000002.log", 600);
    assert_int_equal(local_start(s), 0);
    vfs_faulty_set_capacity(world_host_disk(s->host), 1);
    bucket.down = false;
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(local_start(s), 4);
    assert_true(vfs_faulty_exists(world_host_disk(s->host), DIR "/00000000000000000004.snapshot"));
}

static void a_damaged_snapshot_does_not_replace_the_producer_state(void **state)
{
    tier_start(0, "", "");
    tier_produce_idempotent(PRODUCER, 0);
    produce_and_settle(6);
    struct sim_node *s = tier_leader();
    bucket.down = true;
    restart_with_hidden_batch(s, DIR "/00000000000000000002.log", 100);
    assert_int_equal(
        vfs_faulty_corrupt(world_host_disk(s->host), DIR "/00000000000000000002.snapshot", 20, 1), 0);
    // An attempt may end before the segment goes, and the next one must find the snapshot damaged too.
    for (int attempt = 0; attempt < 2; attempt++) {
        struct producer_states *states = producer_states_new();
        assert_int_equal(plog_prefix_producers_at(replica(s)->log, 2, states, NULL), ERR_CORRUPT);
        producer_states_free(states);
    }
    bucket.down = false;
    tier_run(TIER_SETTLE_MS);
    assert_int_equal(local_start(s), 4);
    assert_non_null(producer_states_find(plog_producers(replica(s)->log), PRODUCER));
}

// Waiting would bring nothing back, and would fill the disk.
static void a_damaged_segment_goes_although_the_store_has_lost_its_producers(void **state)
{
    struct sim_node *s = start_with_other_boundaries();
    char key[REMOTE_KEY_BYTES];
    (void)remote_key(&tier_segments()[2].ref, 0, REMOTE_SEGMENT, key);
    for (unsigned i = 0; i < bucket.count; i++)
        if (strcmp(bucket.objects[i].key, key) == 0)
            ((uint8_t *)(uintptr_t)bucket.objects[i].bytes.data)[100] ^= 1;
    restart_with_hidden_batch(s, DIR "/00000000000000000002.log", 600);
    assert_int_equal(local_start(s), 4);
    assert_null(producer_states_find(plog_producers(replica(s)->log), PRODUCER));
}

#define TEST(name) cmocka_unit_test_teardown(name, tier_teardown)

TEST_GROUP("tier_damage")
{
    const struct CMUnitTest tests[] = {
        TEST(the_only_replica_leaves_a_damaged_segment_to_the_store),
        TEST(the_epochs_of_a_damaged_segment_come_from_the_store),
        TEST(the_producers_of_a_damaged_segment_come_from_the_store),
        TEST(the_producers_are_replayed_up_to_the_middle_of_a_remote_segment),
        TEST(a_full_disk_does_not_keep_a_segment_that_hides_producers),
        TEST(a_damaged_snapshot_does_not_replace_the_producer_state),
        TEST(a_damaged_segment_goes_although_the_store_has_lost_its_producers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
