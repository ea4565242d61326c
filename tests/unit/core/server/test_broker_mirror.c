// SPDX-License-Identifier: Apache-2.0
// What a promotion does to a log whose cut it has overtaken.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/private_state.h"
#include "core/protocol/gen/errors.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/replica_manager/replica_manager.h"
#include "tests/sim/world/world_priv.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

#define RECORDS 5
#define CUT 2

static struct fixture f;

static void compact_t(struct record_list *l)
{
    config_record_add(l, CONFIG_RESOURCE_TOPIC, SLICE_LIT("t"), SLICE_LIT("cleanup.policy"),
                      SLICE_LIT("compact"));
}

// With `has_copied`, the records beyond the cut are of its epoch.
static log_offset fork_after_promotion(bool compacted, bool drill, bool has_copied)
{
    log_offset base;
    struct written_fork fork;
    fixture_start(&f, 1);
    struct client *c = fixture_connect(&f, 0);
    for (int i = 0; i < RECORDS; i++)
        assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), &base), KE_NONE);
    if (compacted)
        fixture_change(&f, compact_t);
    fixture_change(&f, fixture_lead_t_again);
    const struct image_topic *t = image_topic_named(f.image, SLICE_LIT("t"));
    struct uuid id = topic_id(t);
    leader_epoch epoch = topic_partition(t, 0)->epoch;
    world_leave(f.world, world_host_node(f.host)); // what these calls allocate is the broker's
    struct partition *p = replica_manager_find(f.broker.replicas, &id, 0);
    partition_set_mirror(p, &(struct mirrored_partition){.mode = MIRROR_MODE_PROMOTED,
                                                         .cut_epoch = has_copied ? 0 : epoch,
                                                         .cut_offset = CUT,
                                                         .fork_epoch = epoch,
                                                         .fork_offset = -1,
                                                         .fork_kind = drill ? FORK_OF_DRILL : FORK_OF_COPY});
    assert_int_equal(partition_mirror_fork(p, epoch, &fork, 1, &(struct errmsg){""}), 0);
    partition_unref(p);
    (void)world_enter_none(f.world);
    fixture_stop(&f);
    assert_int_equal(fork.keeps_tail, fork.offset > CUT && !has_copied);
    assert_int_equal(fork.follows_cut, has_copied);
    return fork.offset;
}

static void a_promotion_makes_the_cut_that_is_due(void **state)
{
    assert_int_equal(fork_after_promotion(false, false, false), CUT);
}

static void a_promotion_leaves_a_compacted_log_whole(void **state)
{
    assert_int_equal(fork_after_promotion(true, false, false), RECORDS);
}

static void a_drill_empties_a_compacted_log_that_still_has_its_tail(void **state)
{
    assert_int_equal(fork_after_promotion(true, true, false), 0);
}

static void a_fork_confirms_a_cut_that_the_copy_has_passed(void **state)
{
    assert_int_equal(fork_after_promotion(false, false, true), RECORDS);
}

TEST_GROUP("broker_mirror")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_promotion_makes_the_cut_that_is_due),
        cmocka_unit_test(a_promotion_leaves_a_compacted_log_whole),
        cmocka_unit_test(a_drill_empties_a_compacted_log_that_still_has_its_tail),
        cmocka_unit_test(a_fork_confirms_a_cut_that_the_copy_has_passed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
