// SPDX-License-Identifier: Apache-2.0
// Inspecting a copy of the metadata log, founding a quorum from it, and fencing the voters that return.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "raft/found.h"
#include "raft/inspect.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/kafka_files.h"
#include "tests/unit/test_group.h"

#define GENERATION 1000
#define OFFSET_JUMP 100000

static struct vfs *disk(const struct cluster *c, unsigned i)
{
    return vfs_faulty_fs(world_host_disk(c->servers[i].host));
}

// A quorum of three that has committed and pruned, and is down.
static struct cluster *lost_quorum(bool dynamic)
{
    struct cluster *c = cluster_new(1, &(struct cluster_opts){.voters = 3,
                                                              .dynamic = dynamic,
                                                              .snapshot_bytes = 2000,
                                                              .segment_bytes = 1000,
                                                              .retention_bytes = 1,
                                                              .records_max = 3});
    cluster_start_all(c);
    for (unsigned round = 0; round < 5; round++) {
        assert_true(cluster_commit(c, 8, 10000));
        cluster_run(c, 300);
    }
    cluster_settle(c, 10000);
    for (unsigned i = 0; i < 3; i++)
        cluster_crash(c, i, false);
    return c;
}

// Founds server 0 from `image`. A static quorum keeps its three voters.
static int found(struct cluster *c, const struct image *image, char **kept)
{
    struct quorum_voter voters[] = {cluster_voter(c, 0), cluster_voter(c, 1), cluster_voter(c, 2)};
    struct raft_founding f = {.image = image,
                              .end_offset = image_offset(image) + OFFSET_JUMP,
                              .term = GENERATION,
                              .dynamic = c->opts.dynamic,
                              .voters = voters,
                              .voters_count = c->opts.dynamic ? 1 : 3,
                              .cluster_id = CLUSTER_ID};
    return raft_found(disk(c, 0), CLUSTER_DIR, &f, kept, NULL);
}

static void recover(struct cluster *c)
{
    struct raft_copy copy;
    struct image *image;
    assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR, &copy, &image, NULL), 0);
    assert_int_equal(found(c, image, NULL), 0);
    image_unref(image);
    raft_copy_fini(&copy);
}

static void rejoin(struct cluster *c, unsigned i, leader_epoch term)
{
    struct raft_founding f = {.term = term, .dynamic = c->opts.dynamic, .cluster_id = CLUSTER_ID};
    assert_int_equal(raft_found(disk(c, i), CLUSTER_DIR, &f, NULL, NULL), 0);
    c->servers[i].kept = (struct quorum_state){.voted = -1};
    c->servers[i].term = 0;
    cluster_start(c, i);
    assert_int_equal(c->servers[i].create_err, 0);
}

static void an_inspection_reads_everything_and_writes_nothing(void **state)
{
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = lost_quorum(dynamic);
        struct raft_copy copy, snapshot;
        char name[CHECKPOINT_NAME_BYTES], path[128];
        uint64_t changes = vfs_faulty_calls(world_host_disk(c->servers[0].host), VFS_CALL_ANY);
        assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR, &copy, NULL, NULL), 0);
        assert_int_equal(vfs_faulty_calls(world_host_disk(c->servers[0].host), VFS_CALL_ANY), changes);
        assert_true(copy.writer == RAFT_WRITER_KRAFT && copy.dynamic == dynamic && copy.voters->count == 3);
        assert_true(copy.start_offset > 0 && copy.snapshot_end >= copy.start_offset);
        assert_int_equal(copy.end_offset, c->servers[0].image_end);
        assert_true(copy.last_epoch == c->servers[0].term && copy.term == copy.last_epoch);
        assert_true(!copy.torn && copy.damage.text[0] == 0 && copy.generation == 0);
        checkpoint_name(copy.snapshot_end, copy.snapshot_epoch, "", name);
        (void)snprintf(path, sizeof path, CLUSTER_DIR "/%s", name);
        assert_int_equal(raft_inspect(disk(c, 0), path, &snapshot, NULL, NULL), 0);
        assert_true(snapshot.end_offset == copy.snapshot_end && snapshot.writer == RAFT_WRITER_NONE);
        raft_copy_fini(&snapshot);
        assert_int_equal(vfs_faulty_corrupt(world_host_disk(c->servers[0].host), path, 300, 1), 0);
        assert_int_equal(raft_inspect(disk(c, 0), path, &snapshot, NULL, NULL), ERR_CORRUPT);
        assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR, &snapshot, NULL, NULL),
                         0); // from the older one
        assert_true(snapshot.snapshot_end < copy.snapshot_end && snapshot.end_offset == copy.end_offset);
        raft_copy_fini(&snapshot);
        raft_copy_fini(&copy);
        cluster_free(c);
    }
}

static void founding_is_all_or_nothing(void **state)
{
    struct cluster *c = lost_quorum(true);
    struct vfs_faulty *faulty = world_host_disk(c->servers[0].host);
    struct raft_copy before, after, replaced;
    struct image *image;
    assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR, &before, &image, NULL), 0);
    vfs_faulty_write_back(faulty);
    struct vfs_image *saved = vfs_faulty_save(faulty);
    unsigned unchanged = 0, completed = 0;
    for (uint64_t run = 3, failed = 1; failed; run++) {
        vfs_faulty_restore(faulty, saved);
        vfs_faulty_fail(faulty, VFS_CALL_ANY, run / 3, ERR_IO, true, true);
        failed = found(c, image, NULL) != 0;
        vfs_faulty_heal(faulty);
        if (run % 3)
            vfs_faulty_crash(faulty, run);
        assert_true(raft_format_exists(disk(c, 0), CLUSTER_DIR));
        assert_int_equal(raft_found_finish(disk(c, 0), CLUSTER_DIR, NULL), 0);
        assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR, &after, NULL, NULL), 0);
        bool founded = after.generation != 0;
        assert_true(after.damage.text[0] == 0 && (founded || failed));
        assert_int_equal(after.term, founded ? GENERATION : before.term);
        assert_int_equal(after.end_offset, founded ? before.end_offset - 1 + OFFSET_JUMP : before.end_offset);
        completed += founded && failed;
        unchanged += !founded;
        if (!founded)
            assert_int_equal(found(c, image, NULL), 0);
        assert_int_equal(raft_inspect(disk(c, 0), CLUSTER_DIR "/replaced-1", &replaced, NULL, NULL), 0);
        assert_true(replaced.end_offset == before.end_offset && replaced.start_offset == before.start_offset);
        raft_copy_fini(&replaced);
        raft_copy_fini(&after);
    }
    assert_true(unchanged > 0 && completed > 0);
    char *kept;
    assert_int_equal(found(c, image, &kept), 0);
    assert_string_equal(kept, CLUSTER_DIR "/replaced-2");
    mem_free(kept);
    vfs_image_free(saved);
    image_unref(image);
    raft_copy_fini(&before);
    cluster_free(c);
}

static void old_voters_stop_and_rejoin_empty(void **state)
{
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = lost_quorum(dynamic);
        recover(c);
        cluster_start_all(c);
        world_run(c->w, 3000);
        for (unsigned i = 1; i < 3; i++) {
            assert_non_null(strstr(world_host_stopped(c->servers[i].host), "kraft-format rejoin"));
            world_host_forget_stop(c->servers[i].host);
        }
        for (unsigned i = 1; i < 3; i++) {
            rejoin(c, i, i == 1 ? GENERATION : 0);
            if (dynamic) {
                cluster_add(c, i);
                assert_true(cluster_wait_change(c, i, 10000));
                assert_int_equal(c->change_err, 0);
            }
        }
        cluster_settle(c, 30000);
        cluster_crash(c, 2, true);
        cluster_start(c, 2);
        cluster_crash(c, 0, true);
        cluster_settle(c, 10000); // with every proposal of the old quorum
        assert_int_equal(c->servers[2].q->generation, GENERATION);
        cluster_free(c);
    }
}

static void empty_members_do_not_elect_one_another(void **state)
{
    struct cluster *c = lost_quorum(false);
    recover(c);
    rejoin(c, 1, GENERATION);
    rejoin(c, 2, 0);
    assert_false(cluster_wait_active(c, 20000));
    cluster_start(c, 0);
    cluster_settle(c, 10000);
    cluster_free(c);
}

// Voter 1 got the recovered log while it ran Kafka. Voter 2 comes from Kafka with the old one.
static void a_voter_from_kafka_is_judged_by_its_log(void **state)
{
    struct cluster *c = lost_quorum(false);
    recover(c);
    cluster_start(c, 0);
    rejoin(c, 1, GENERATION);
    cluster_settle(c, 30000);
    cluster_crash(c, 1, false);
    assert_int_equal(disk(c, 1)->ops->unlink(disk(c, 1), CLUSTER_DIR "/raft-generation"), 0);
    for (unsigned i = 1; i < 3; i++) {
        kafka_files_imitate(&c->servers[i]);
        cluster_start(c, i);
    }
    world_run(c->w, 3000);
    assert_null(world_host_stopped(c->servers[1].host));
    assert_non_null(strstr(world_host_stopped(c->servers[2].host), "kraft-format rejoin"));
    world_host_forget_stop(c->servers[2].host);
    cluster_settle(c, 10000);
    assert_int_equal(c->servers[1].q->generation, GENERATION);
    cluster_free(c);
}

TEST_GROUP("found")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_inspection_reads_everything_and_writes_nothing),
        cmocka_unit_test(founding_is_all_or_nothing),
        cmocka_unit_test(old_voters_stop_and_rejoin_empty),
        cmocka_unit_test(empty_members_do_not_elect_one_another),
        cmocka_unit_test(a_voter_from_kafka_is_judged_by_its_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
