// SPDX-License-Identifier: Apache-2.0
// The producer ids of a cluster with mirrors, the replicas of copies, and the rows of copied state.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/mirror/controller_copies.h"
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_producer_ids.h"
#include "core/metadata/mirror/copied.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/producer_range.h"
#include "core/protocol/gen/allocate_producer_ids_request.h"
#include "core/protocol/gen/allocate_producer_ids_response.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

static int start(void **state)
{
    static struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 3);
    *state = &k;
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    return 0;
}

static int64_t allocate(struct cluster *k)
{
    struct kp_allocate_producer_ids_request in = {.broker_id = 1,
                                                  .broker_epoch = image_broker(k->img, 1)->epoch};
    struct kp_allocate_producer_ids_response out;
    controller_allocate_producer_ids(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.producer_id_start;
}

static void skip_to(struct cluster *k, int64_t next)
{
    controller__skip_producer_ids(cluster_op(k), next, &k->records);
    cluster_commit(k);
}

// The range that a new cluster of this id would take.
static int64_t range_of(struct cluster *k, const char *id, const char *source)
{
    k->opts.cluster_id = slice_str(id);
    controller__take_producer_range(cluster_op(k), slice_str(source), &k->records);
    return producer_range_start(k->records.items[0].body.producer_ids.next_producer_id);
}

static void a_mirror_of_an_older_release_gets_a_range_with_the_next_controller(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(allocate(k), 0);
    (void)cluster_op(k);
    mirror_write(&k->records, &(struct mirror){.name = SLICE_LIT("dr"), .source_cluster = SLICE_LIT("east")});
    cluster_commit(k);
    controller_activate(cluster_op(k), NULL, 0, &k->records);
    cluster_commit(k);
    int64_t first = allocate(k);
    assert_in_range(first, PRODUCER_SHARED_END, PRODUCER_RANGES_END - 1);
    controller_activate(cluster_op(k), NULL, 0, &k->records);
    cluster_commit(k);
    assert_int_equal(allocate(k), first + CONTROLLER_PRODUCER_IDS_BLOCK);
}

static void the_source_of_a_reversal_gets_a_range_with_its_half_of_the_switch(void **state)
{
    struct cluster *k = *state;
    struct kp_alter_mirror_request_setting settings[] = {
        {.name = SLICE_LIT(MIRROR_SOURCE), .value = SLICE_LIT("west:1")},
        {.name = SLICE_LIT(MIRROR_TOPICS), .value = SLICE_LIT(".*")}};
    const struct kp_alter_mirror_request in = {.name = SLICE_LIT("dr"),
                                               .action = MIRROR_GIVE,
                                               .settings = settings,
                                               .settings_count = 2,
                                               .source_cluster_id = SLICE_LIT("west")};
    struct kp_alter_mirror_response out;
    controller_alter_mirror(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(out.error_code, KE_NONE);
    assert_in_range(allocate(k), PRODUCER_SHARED_END, PRODUCER_RANGES_END - 1);
}

static void two_clusters_whose_ids_give_the_same_range_part(void **state)
{
    struct cluster *k = *state;
    int64_t range = range_of(k, "a", NULL);
    const char *other = "b";
    for (int i = 0; range_of(k, other, NULL) != range; i++)
        other = arena_printf(&k->arena, "b%d", i);
    assert_int_not_equal(range_of(k, "a", other), range_of(k, other, "a"));
}

static void a_cluster_leaves_a_range_that_is_used_up_or_is_that_of_another(void **state)
{
    struct cluster *k = *state;
    int64_t range = range_of(k, "a", NULL);
    skip_to(k, range + PRODUCER_RANGE_IDS - CONTROLLER_PRODUCER_IDS_BLOCK);
    assert_int_equal(allocate(k), range + PRODUCER_SHARED_END);
    skip_to(k, range + PRODUCER_SHARED_END + 2 * PRODUCER_RANGE_IDS);
    assert_int_equal(allocate(k), range + 2 * PRODUCER_SHARED_END);
}

static void a_copy_has_the_replicas_of_its_source_as_far_as_the_brokers_allow(void **state)
{
    struct cluster *k = *state;
    k->opts.replication_factor = 2;
    assert_int_equal(copies__replication_factor(cluster_op(k), -1, 5), 3);
    assert_int_equal(copies__replication_factor(cluster_op(k), -1, 1), -1);
    assert_int_equal(copies__replication_factor(cluster_op(k), 1, 3), 1);
}

static void take_version(const struct copied_row *row, void *version)
{
    *(int64_t *)version =
        slice_equal_str(row->part, "a b") && slice_equal_str(row->value, "7 x") ? row->version : -2;
}

static void an_older_row_does_not_replace_a_newer_one_and_each_cluster_has_its_own(void **state)
{
    struct cluster *k = *state;
    for (int64_t version = 2; version > 0; version--) {
        (void)cluster_op(k);
        copied_write(
            &k->records, k->img, SLICE_LIT("east2"),
            &(struct copied_row){COPIED_TOPIC, SLICE_LIT("t"), SLICE_LIT("a b"), version, SLICE_LIT("7 x")});
        cluster_commit(k);
    }
    int64_t found = -1;
    copied_each(k->img, SLICE_LIT("east"), take_version, &found);
    assert_int_equal(found, -1);
    copied_each(k->img, SLICE_LIT("east2"), take_version, &found);
    assert_int_equal(found, 2);
}

static void a_range_that_a_second_leader_skips_again_counts_once(void **state)
{
    struct copied_skips skips = copied_skips_with((struct copied_skips){0}, 100, 150);
    assert_int_equal(copied_skips_with(skips, 100, 150).offsets, 50);
    assert_int_equal(copied_skips_with(skips, 100, 160).offsets, 60);
    assert_int_equal(copied_skips_with(skips, 200, 210).offsets, 60);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

TEST_GROUP("copies")
{
    const struct CMUnitTest tests[] = {
        TEST(a_mirror_of_an_older_release_gets_a_range_with_the_next_controller),
        TEST(the_source_of_a_reversal_gets_a_range_with_its_half_of_the_switch),
        TEST(two_clusters_whose_ids_give_the_same_range_part),
        TEST(a_cluster_leaves_a_range_that_is_used_up_or_is_that_of_another),
        TEST(a_copy_has_the_replicas_of_its_source_as_far_as_the_brokers_allow),
        TEST(an_older_row_does_not_replace_a_newer_one_and_each_cluster_has_its_own),
        cmocka_unit_test(a_range_that_a_second_leader_skips_again_counts_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
