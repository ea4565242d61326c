// SPDX-License-Identifier: Apache-2.0
// Controllers start on the directories of Apache Kafka's, each of which was pruned at another place.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/metadata/image.h"
#include "raft/kafka_quorum.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/kafka_files.h"
#include "tests/unit/raft/raw_peer.h"
#include "tests/unit/test_group.h"

#define SEGMENT_0 CLUSTER_DIR "/00000000000000000000.log"

static struct cluster *voters(unsigned count, bool dynamic)
{
    return cluster_new(1, &(struct cluster_opts){.voters = count, .dynamic = dynamic, .records_max = 3});
}

// Batches of several records, so that no voter can tell an index from an offset. ends[i] follows batch i.
static struct kafka_log history(const struct cluster *c, log_offset ends[4])
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct kafka_log log = kafka_log_new(c);
    kafka_log_leader_change(&log, 1, c->opts.dynamic ? (1U << c->opts.voters) - 1 : 0);
    for (unsigned i = 0; i < 4; i++) {
        if (i == 2)
            kafka_log_leader_change(&log, 3, 0);
        kafka_log_settings(&log, names[i], 2 + i);
        ends[i] = log.end;
    }
    return log;
}

static void give(struct cluster *c, unsigned i, const struct kafka_log *log, log_offset snapshot,
                 log_offset start)
{
    kafka_files_write(
        &c->servers[i], log,
        &(struct kafka_dir){.snapshot_end = snapshot, .log_start = start, .leader = -1, .voted = -1});
}

static bool has(const struct cluster *c, unsigned i, const char *name)
{
    return kafka_has_setting(c->servers[i].q->image, name);
}

static void start(struct cluster *c, unsigned i)
{
    cluster_start(c, i);
    if (c->servers[i].create_err)
        fail_msg("%s", c->servers[i].why.text);
}

static struct slice file(const struct cluster *c, unsigned i, const char *path)
{
    return vfs_faulty_peek(world_host_disk(c->servers[i].host), path, true);
}

static void a_sole_voter_keeps_what_is_younger_than_its_snapshot(void **state)
{
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = voters(1, dynamic);
        log_offset ends[4];
        struct kafka_log log = history(c, ends);
        give(c, 0, &log, ends[1], ends[0]);
        for (int life = 0; life < 2; life++) {
            start(c, 0);
            cluster_settle(c, 5000);
            assert_true(has(c, 0, "a") && has(c, 0, "d"));
            assert_int_equal(quorum_term(c->servers[0].q), 4 + life);
            assert_int_equal(quorum_log_start(c->servers[0].q), ends[0]);
            assert_int_equal(quorum_kraft_version(c->servers[0].q), dynamic);
            cluster_crash(c, 0, true);
        }
        kafka_log_free(&log);
        cluster_free(c);
    }
}

static void a_crash_at_any_point_of_the_import_loses_nothing(void **state)
{
    for (uint64_t call = 1, crashed = 1; crashed; call++) {
        struct cluster *c = cluster_new(call, &(struct cluster_opts){.voters = 1, .dynamic = true});
        log_offset ends[4];
        struct kafka_log log = history(c, ends);
        give(c, 0, &log, 0, 0); // the voters are in the log only
        world_crash_at_call(c->servers[0].host, call, true);
        cluster_start(c, 0);
        crashed = world_host_node(c->servers[0].host) == NULL;
        world_crash_at_call(c->servers[0].host, 0, false);
        if (crashed)
            start(c, 0);
        cluster_settle(c, 5000);
        assert_true(has(c, 0, "a") && has(c, 0, "d"));
        assert_true(crashed || call > 10);
        kafka_log_free(&log);
        cluster_free(c);
    }
}

// Voter 0 has a tail that lost against epoch 4, and voter 2 is behind the snapshot of voter 1.
static void three_voters_agree_whatever_each_has_pruned(void **state)
{
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = voters(3, dynamic);
        log_offset ends[4];
        struct kafka_log log = history(c, ends), lost = kafka_log_copy(&log), old = kafka_log_new(c);
        kafka_log_settings(&lost, "lost", 7);
        kafka_log_leader_change(&log, 4, 0);
        kafka_log_settings(&log, "won", 2);
        kafka_log_leader_change(&old, 1, dynamic ? 7 : 0);
        give(c, 0, &lost, ends[0], 0);
        give(c, 1, &log, ends[2], ends[2]);
        give(c, 2, &old, 0, 0);
        start(c, 0);
        cluster_run(c, 5000);
        assert_false(has(c, 0, "b")); // alone it cannot know what is committed
        start(c, 1);
        assert_true(cluster_wait_active(c, 600)); // sooner than any election timeout
        assert_int_equal(cluster_active(c), 1);
        start(c, 2);
        for (unsigned round = 0; round < 4; round++) {
            cluster_settle(c, 10000);
            for (unsigned i = 0; i < 3; i++)
                assert_true(has(c, i, "a") && has(c, i, "won") && !has(c, i, "lost"));
            assert_true(cluster_commit(c, 3, 5000));
            unsigned leader = (unsigned)cluster_active(c);
            cluster_stop(c, leader);
            assert_true(cluster_wait_active(c, 500)); // it has handed over
            start(c, leader);
        }
        assert_int_equal(quorum_log_start(c->servers[0].q), 0); // no log was dropped for the agreement
        kafka_log_free(&log);
        kafka_log_free(&lost);
        kafka_log_free(&old);
        cluster_free(c);
    }
}

// By index the voter with the newer snapshot would seem to have the longer log.
static void votes_compare_offsets(void **state)
{
    struct cluster *c = voters(3, false);
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    give(c, 0, &log, ends[3], ends[3]);
    kafka_log_settings(&log, "committed", 1);
    give(c, 1, &log, 0, 0);
    start(c, 0);
    start(c, 1);
    assert_true(raft_last_index(&c->servers[0].q->raft) > raft_last_index(&c->servers[1].q->raft));
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    m.request_vote.last_log_index = raft_last_index(&c->servers[0].q->raft);
    assert_true(quorum__small_to_positions(c->servers[0].q, &m));
    quorum__small_from_positions(c->servers[1].q, &m);
    assert_int_equal(m.request_vote.last_log_index, raft_last_index(&c->servers[1].q->raft) - 1);
    cluster_settle(c, 10000);
    assert_true(cluster_active(c) == 1 && has(c, 0, "committed"));
    kafka_log_free(&log);
    cluster_free(c);
}

static void kafkas_voter_changes_count(void **state)
{
    struct cluster *c = cluster_new(1, &(struct cluster_opts){.voters = 1, .servers = 4, .dynamic = true});
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    kafka_log_voters(&log, 0x3);
    kafka_log_voters(&log, 0x7);
    kafka_log_voters(&log, 0x6);
    kafka_log_leader_change(&log, 4, 0x6);
    give(c, 1, &log, ends[1], 0);
    give(c, 2, &log, 0, 0);
    start(c, 1);
    assert_false(cluster_wait_active(c, 5000));
    start(c, 2);
    cluster_settle(c, 10000);
    assert_int_equal(quorum__voters(c->servers[1].q)->count, 2);
    start(c, 3); // formatted by Kraft
    cluster_add(c, 3);
    assert_true(cluster_wait_change(c, 1, 10000));
    assert_int_equal(c->change_err, 0);
    cluster_crash(c, 3, true);
    start(c, 3);
    cluster_crash(c, 1, true);
    cluster_settle(c, 10000);
    assert_true(has(c, 3, "a") && has(c, 3, "d"));
    kafka_log_free(&log);
    cluster_free(c);
}

// controller.quorum.voters is still set, and only one voter has a snapshot from after the upgrade.
static void the_log_says_which_kind_the_quorum_is(void **state)
{
    struct cluster *c = voters(3, false);
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    kafka_log_voters(&log, 0x7);
    give(c, 0, &log, 0, 0);
    give(c, 1, &log, ends[1], ends[1]);
    give(c, 2, &log, log.end, log.end);
    cluster_start_all(c);
    cluster_settle(c, 10000);
    for (unsigned i = 0; i < 3; i++)
        assert_true(quorum_kraft_version(c->servers[i].q) == 1 && has(c, i, "a"));
    kafka_log_free(&log);
    cluster_free(c);
}

static void no_snapshot_is_taken_inside_kafkas_transaction(void **state)
{
    struct cluster *c = cluster_new(1, &(struct cluster_opts){.voters = 1, .snapshot_bytes = 1});
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    struct metadata_record r;
    metadata_record_init(&r, METADATA_BEGIN_TRANSACTION, 0);
    kafka_log_record(&log, &r);
    kafka_log_settings(&log, "undecided", 1);
    give(c, 0, &log, ends[0], 0);
    start(c, 0);
    cluster_run(c, 3000);
    assert_true(image_in_transaction(c->servers[0].q->image));
    assert_int_equal(c->servers[0].q->current.manifest.end_offset, ends[0]);
    kafka_log_free(&log);
    cluster_free(c);
}

static int check(const struct cluster *c, const char *words)
{
    struct errmsg msg = {{0}};
    struct vfs_faulty *disk = world_host_disk(c->servers[0].host);
    uint64_t changes = vfs_faulty_calls(disk, VFS_CALL_ANY);
    int err = kafka_quorum_check(vfs_faulty_fs(disk), "data", &msg);
    assert_int_equal(vfs_faulty_calls(disk, VFS_CALL_ANY), changes);
    assert_true(!err || strstr(msg.text, words));
    return err;
}

static void an_unfinished_migration_from_zookeeper_is_refused(void **state)
{
    for (int8_t step = 0; step < 10; step++) {
        struct cluster *c = voters(1, false);
        log_offset ends[4];
        struct kafka_log log = history(c, ends);
        struct metadata_record r;
        metadata_record_init(&r, METADATA_ZK_MIGRATION_STATE, 0);
        r.body.zk_migration_state.zk_migration_state = 2;
        kafka_log_record(&log, &r);
        r.body.zk_migration_state.zk_migration_state = (int8_t)(step / 2);
        kafka_log_record(&log, &r);
        give(c, 0, &log, step % 2 ? log.end : 0, 0);
        int expected = step / 2 == 0 || step / 2 == 3 ? 0 : ERR_UNSUPPORTED;
        assert_int_equal(check(c, "ZooKeeper"), expected);
        cluster_start(c, 0);
        assert_int_equal(c->servers[0].create_err, expected);
        kafka_log_free(&log);
        cluster_free(c);
    }
}

static void a_torn_end_is_cut_and_everything_else_refused(void **state)
{
    enum { TORN, DAMAGED, SNAPSHOT_INSIDE_BATCH, NO_STATE, CASES };
    for (int which = 0; which < CASES; which++) {
        struct cluster *c = voters(1, true);
        struct vfs_faulty *disk = world_host_disk(c->servers[0].host);
        log_offset ends[4];
        struct kafka_log log = history(c, ends);
        give(c, 0, &log, which == SNAPSHOT_INSIDE_BATCH ? ends[1] - 1 : ends[0], 0);
        size_t size = log.bytes.len - (which == TORN ? 5 : 0);
        vfs_faulty_replace(disk, SEGMENT_0, slice_of(log.bytes.data, size));
        if (which == DAMAGED)
            assert_int_equal(vfs_faulty_corrupt(disk, SEGMENT_0, size * 2 / 3, 1), 0);
        if (which == NO_STATE)
            vfs_faulty_replace(disk, CLUSTER_DIR "/quorum-state", SLICE_NULL);
        assert_int_equal(check(c, "left untouched"), which == TORN ? 0 : ERR_CORRUPT);
        cluster_start(c, 0);
        assert_int_equal(c->servers[0].create_err, which == TORN ? 0 : ERR_CORRUPT);
        if (which == TORN) {
            cluster_settle(c, 5000);
            assert_true(has(c, 0, "c") && !has(c, 0, "d"));
        } else {
            assert_int_equal(file(c, 0, SEGMENT_0).len, size);
        }
        kafka_log_free(&log);
        cluster_free(c);
    }
}

static struct quorum_state stored(const struct cluster *c, unsigned i)
{
    struct quorum_state s;
    assert_int_equal(
        quorum_state_read(vfs_faulty_fs(world_host_disk(c->servers[i].host)), CLUSTER_DIR, &s, NULL, NULL),
        0);
    return s;
}

static void the_leader_of_kafkas_epoch_counts_as_the_vote(void **state)
{
    struct cluster *c = voters(3, false);
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    kafka_files_write(&c->servers[0], &log, &(struct kafka_dir){.term = 9, .leader = 2, .voted = -1});
    start(c, 0);
    struct quorum_state s = stored(c, 0);
    assert_true(s.term == 9 && s.voted == 2 && s.elected && s.imported && !s.kafkas);
    assert_int_equal(c->servers[0].q->raft.voted_for, quorum_raft_id(2, UUID_ZERO, false));
    kafka_log_free(&log);
    cluster_free(c);
}

// Kafka would otherwise be a candidate on that directory, and could lead the same epoch again.
static void a_leader_is_named_in_its_quorum_state(void **state)
{
    for (unsigned count = 1; count <= 3; count += 2) {
        struct cluster *c = voters(count, true);
        cluster_start_all(c);
        cluster_settle(c, 10000);
        for (unsigned i = 0; i < count; i++) {
            char expected[32];
            (void)snprintf(expected, sizeof expected, "{\"leaderId\":%d,",
                           cluster_active(c) == (int)i ? (int)i : -1);
            assert_memory_equal(file(c, i, CLUSTER_DIR "/quorum-state").data, expected, strlen(expected));
            assert_false(stored(c, i).imported);
        }
        cluster_free(c);
    }
}

// An import cannot be undone, and discards the sync mark.
static void no_flipped_bit_or_cut_makes_a_quorum_state_kafkas(void **state)
{
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = voters(1, dynamic);
        struct vfs_faulty *disk = world_host_disk(c->servers[0].host);
        start(c, 0);
        cluster_stop(c, 0);
        uint8_t text[512];
        struct slice good = file(c, 0, CLUSTER_DIR "/quorum-state");
        assert_in_range(good.len, 1, sizeof text);
        memcpy(text, good.data, good.len);
        for (size_t bit = 0; bit < 8 * good.len; bit++) {
            struct quorum_state s;
            text[bit / 8] ^= (uint8_t)(1U << bit % 8);
            vfs_faulty_replace(disk, CLUSTER_DIR "/quorum-state", slice_of(text, good.len));
            assert_int_equal(quorum_state_read(vfs_faulty_fs(disk), CLUSTER_DIR, &s, NULL, NULL),
                             ERR_CORRUPT);
            assert_false(quorum_state_is_kafkas(vfs_faulty_fs(disk), CLUSTER_DIR));
            text[bit / 8] ^= (uint8_t)(1U << bit % 8);
        }
        for (size_t len = 0; len < good.len; len++) {
            vfs_faulty_replace(disk, CLUSTER_DIR "/quorum-state", slice_of(text, len));
            assert_false(quorum_state_is_kafkas(vfs_faulty_fs(disk), CLUSTER_DIR));
        }
        cluster_free(c);
    }
}

static void a_dynamic_quorums_snapshot_without_voters_is_refused(void **state)
{
    struct cluster *c = voters(1, true);
    struct kafka_log log = kafka_log_new(c);
    kafka_log_leader_change(&log, 1, 0);
    kafka_log_settings(&log, "a", 2);
    give(c, 0, &log, log.end, 0);
    struct checkpoint_info formatted = {.dynamic = true};
    checkpoint_renumber(&formatted);
    struct vfs *fs = vfs_faulty_fs(world_host_disk(c->servers[0].host));
    assert_int_equal(checkpoint_write(fs, CLUSTER_DIR, &formatted, NULL, NULL, 0, NULL), 0);
    cluster_start(c, 0);
    assert_int_equal(c->servers[0].create_err, ERR_CORRUPT);
    assert_non_null(strstr(c->servers[0].why.text, "names no voters"));
    kafka_log_free(&log);
    cluster_free(c);
}

static void positions_that_name_no_entry_change_nothing(void **state)
{
    struct cluster *c = voters(3, false);
    log_offset ends[4];
    struct kafka_log log = history(c, ends);
    give(c, 0, &log, ends[1], 0);
    start(c, 0);
    struct raw_peer *p = raw_peer_new(c, "c0");
    struct wire_hello hello = raw_peer_hello(c, 1);
    struct slice body;
    raw_peer_send_hello(p, &hello);
    assert_true(raw_peer_hear(p, WIRE_WELCOME, 1000, &body));
    c->heard_in_term[5] = 2;
    const uint64_t positions[] = {(uint64_t)ends[3] + 1, (uint64_t)ends[3] + 3, 1ULL << 62};
    for (size_t i = 0; i < sizeof positions / sizeof positions[0]; i++) {
        struct rope frame;
        struct raft_message m;
        rope_init(&frame);
        wire_put_append(
            &frame,
            &(struct wire_append){
                .term = 5, .prev_term = 3, .prev_index = positions[i], .leader_commit = positions[i]},
            NULL);
        raw_peer_send(p, &frame);
        assert_true(raw_peer_hear(p, WIRE_APPEND_RESULT, 1000, &body));
        assert_true(wire_get_small(WIRE_APPEND_RESULT, body, &m));
        assert_int_equal(m.append_entries_result.rejected, positions[i]);
        assert_int_equal(m.append_entries_result.last_log_index, i == 0 ? ends[3] : ends[3] + 2);
    }
    assert_int_equal(quorum_high_watermark(c->servers[0].q), ends[1]);
    assert_int_equal(quorum_log_end(c->servers[0].q), ends[3]);
    raw_peer_free(p);
    kafka_log_free(&log);
    cluster_free(c);
}

TEST_GROUP("import")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sole_voter_keeps_what_is_younger_than_its_snapshot),
        cmocka_unit_test(a_crash_at_any_point_of_the_import_loses_nothing),
        cmocka_unit_test(three_voters_agree_whatever_each_has_pruned),
        cmocka_unit_test(votes_compare_offsets),
        cmocka_unit_test(kafkas_voter_changes_count),
        cmocka_unit_test(the_log_says_which_kind_the_quorum_is),
        cmocka_unit_test(no_snapshot_is_taken_inside_kafkas_transaction),
        cmocka_unit_test(an_unfinished_migration_from_zookeeper_is_refused),
        cmocka_unit_test(a_torn_end_is_cut_and_everything_else_refused),
        cmocka_unit_test(the_leader_of_kafkas_epoch_counts_as_the_vote),
        cmocka_unit_test(a_leader_is_named_in_its_quorum_state),
        cmocka_unit_test(no_flipped_bit_or_cut_makes_a_quorum_state_kafkas),
        cmocka_unit_test(a_dynamic_quorums_snapshot_without_voters_is_refused),
        cmocka_unit_test(positions_that_name_no_entry_change_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
