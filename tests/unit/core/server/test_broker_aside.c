// SPDX-License-Identifier: Apache-2.0
// What a broker gives up of its cutoff files when its disk is full.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/server/replica_manager/replica_aside.h"
#include "storage/layout.h"
#include "storage/small_file.h"
#include "tests/sim/disk/vfs_faulty.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define FILE_BYTES 10000

static struct fixture f;

static void plant(char path[LAYOUT_PATH_BYTES], const char *name)
{
    static const uint8_t bytes[FILE_BYTES];
    assert_true(layout_join(path, f.broker.settings.log_dirs[0], name));
    assert_int_equal(small_file_write(f.broker.vfs, path, slice_of(bytes, sizeof bytes), NULL), 0);
}

static int16_t produce(void)
{
    log_offset base;
    return client_produce(&f.clients[0], "t", 0, 1, fixture_batch(&f, 1, -1, -1), &base);
}

static void appends_win_over_what_followers_kept_but_not_over_what_recovery_kept(void **state)
{
    char kept[LAYOUT_PATH_BYTES], recovered[LAYOUT_PATH_BYTES];
    fixture_start(&f, 1);
    struct vfs_faulty *disk = world_host_disk(f.host);
    (void)fixture_connect(&f, 0);
    assert_int_equal(produce(), KE_NONE);
    plant(kept, "t-0/00000000000000000001.committed-1.cutoff");
    plant(recovered, "t-0/00000000000000000001.cutoff");
    replica_aside_changed(f.broker.replicas);
    world_run(f.world, 2 * REPLICA_ASIDE_REVIEW_MS);
    assert_int_equal(replica_aside_bytes(f.broker.replicas, 0, ASIDE_COMMITTED), FILE_BYTES);

    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk));
    assert_int_equal(produce(), KE_KAFKA_STORAGE_ERROR);
    world_run(f.world, 2 * REPLICA_ASIDE_REVIEW_MS);
    assert_false(vfs_faulty_exists(disk, kept));
    assert_true(vfs_faulty_exists(disk, recovered));
    assert_int_equal(replica_aside_dropped_bytes(f.broker.replicas), FILE_BYTES);
    vfs_faulty_set_capacity(disk, 0);
    fixture_stop(&f);
}

static void a_cutoff_file_goes_once_the_log_has_its_records(void **state)
{
    enum { WHOLE, TORN, OTHER, FILES };
    static const char *const names[] = {"t-0/00000000000000000000.cutoff",
                                        "t-0/00000000000000000000.cutoff.1",
                                        "t-0/00000000000000000000.cutoff.2"};
    char paths[FILES][LAYOUT_PATH_BYTES], segment[LAYOUT_PATH_BYTES];
    fixture_start(&f, 1);
    struct vfs_faulty *disk = world_host_disk(f.host);
    (void)fixture_connect(&f, 0);
    assert_int_equal(produce(), KE_NONE);
    assert_int_equal(produce(), KE_NONE);
    assert_true(layout_join(segment, f.broker.settings.log_dirs[0], "t-0/00000000000000000000.log"));
    struct slice bytes = vfs_faulty_peek(disk, segment, false);
    for (int i = 0; i < FILES; i++) {
        assert_true(layout_join(paths[i], f.broker.settings.log_dirs[0], names[i]));
        assert_int_equal(
            small_file_write(f.broker.vfs, paths[i], slice_of(bytes.data, i == TORN ? 30 : bytes.len), NULL),
            0);
    }
    assert_int_equal(vfs_faulty_corrupt(disk, paths[OTHER], bytes.len / 2 + 15, 1), 0); // the second epoch
    replica_aside_changed(f.broker.replicas);
    world_run(f.world, 2 * REPLICA_ASIDE_REVIEW_MS);
    for (int i = 0; i < FILES; i++)
        assert_int_equal(vfs_faulty_exists(disk, paths[i]), i == OTHER);
    fixture_stop(&f);
}

static void a_copy_that_waits_for_room_takes_only_replaced_files(void **state)
{
    char kept[LAYOUT_PATH_BYTES], replaced[LAYOUT_PATH_BYTES];
    fixture_start(&f, 1);
    struct vfs_faulty *disk = world_host_disk(f.host);
    (void)fixture_connect(&f, 0);
    assert_int_equal(produce(), KE_NONE);
    plant(kept, "t-0/00000000000000000001.committed-1.cutoff");
    plant(replaced, "t-0/00000000000000000001.replaced-1.cutoff");
    replica_aside_changed(f.broker.replicas);
    world_run(f.world, 2 * REPLICA_ASIDE_REVIEW_MS);
    assert_true(vfs_faulty_exists(disk, replaced));

    f.broker.env.dirs[0].copy_lacks_room = true;
    world_run(f.world, 2 * REPLICA_ASIDE_REVIEW_MS);
    assert_false(vfs_faulty_exists(disk, replaced));
    assert_true(vfs_faulty_exists(disk, kept));
    fixture_stop(&f);
}

TEST_GROUP("broker_aside")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(appends_win_over_what_followers_kept_but_not_over_what_recovery_kept),
        cmocka_unit_test(a_copy_that_waits_for_room_takes_only_replaced_files),
        cmocka_unit_test(a_cutoff_file_goes_once_the_log_has_its_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
