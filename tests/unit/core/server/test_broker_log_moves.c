// SPDX-License-Identifier: Apache-2.0
// A move between log directories keeps every record, whichever disk call fails or is the last.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_response.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define BATCHES 4

static struct fixture f;
static struct slice stored; // the records before the move
static bool starts_in_data; // rather than in /more

static bool is_in(bool data)
{
    return vfs_faulty_exists(world_host_disk(f.host), data ? "/data/flushed-0" : "/more/flushed-0");
}

static struct client *start_with_records(uint64_t seed)
{
    fixture_start_with(&f, seed, 2);
    struct client *c = fixture_connect(&f, 0);
    log_offset base = -1;
    for (int32_t i = 0; i < BATCHES; i++)
        assert_int_equal(client_produce(c, "flushed", 0, -1, fixture_batch(&f, 1, 7, i), &base), KE_NONE);
    stored = arena_dup_slice(&f.arena, client_fetch_of(c, "flushed", 0, 0)->records.bytes);
    starts_in_data = is_in(true);
    return c;
}

static void move(struct client *c)
{
    int32_t index = 0;
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = SLICE_LIT("flushed"), .partitions = &index, .partitions_count = 1};
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir dir = {
        .path = slice_str(starts_in_data ? "/more" : "/data"), .topics = &topic, .topics_count = 1};
    client_send(c, KP_API_ALTER_REPLICA_LOG_DIRS, 2,
                &(struct kp_alter_replica_log_dirs_request){.dirs = &dir, .dirs_count = 1});
    world_run(f.world, 1000);
}

static void check_after_power_loss(void)
{
    fixture_lose_power(&f);
    world_run(f.world, 1000);
    struct client *c = fixture_connect(&f, 1);
    log_offset base = -1;
    assert_true(is_in(true) != is_in(false));
    assert_true(slice_equal(client_fetch_of(c, "flushed", 0, 0)->records.bytes, stored));
    assert_int_equal(client_produce(c, "flushed", 0, -1, fixture_batch(&f, 1, 7, 1), &base), KE_NONE);
    assert_int_equal(base, 1); // recognized as a duplicate
    fixture_stop(&f);
}

static uint64_t calls_of_a_move(void)
{
    struct client *c = start_with_records(1);
    uint64_t before = world_disk_calls(f.host);
    move(c);
    uint64_t calls = world_disk_calls(f.host) - before;
    assert_false(is_in(starts_in_data));
    check_after_power_loss();
    return calls;
}

static void power_may_fail_at_any_call(void **state)
{
    uint64_t calls = calls_of_a_move();
    for (uint64_t seed = 0; seed < 3 * calls; seed++) {
        struct client *c = start_with_records(seed);
        world_crash_at_call(f.host, seed / 3 + 1, true);
        move(c);
        check_after_power_loss();
    }
}

static void any_call_may_fail(void **state)
{
    uint64_t calls = calls_of_a_move();
    for (uint64_t seed = 0; seed < 2 * calls; seed++) {
        struct client *c = start_with_records(seed);
        vfs_faulty_fail(world_host_disk(f.host), VFS_CALL_ANY, seed / 2 + 1, seed % 2 ? ERR_IO : ERR_NOSPACE,
                        false, true);
        move(c);
        vfs_faulty_heal(world_host_disk(f.host));
        check_after_power_loss();
    }
}

TEST_GROUP("broker_log_moves")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(power_may_fail_at_any_call),
                                       cmocka_unit_test(any_call_may_fail)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
