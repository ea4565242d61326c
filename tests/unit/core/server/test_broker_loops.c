// SPDX-License-Identifier: Apache-2.0
// What data loops keep or share so that a metadata change does not cost each of them the whole work.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/metadata/image_priv.h"
#include "core/server/coordinator/shared_deltas.h"
#include "core/server/replica_manager/replica_internal.h"
#include "tests/unit/core/server/broker_fixture.h"
#include "tests/unit/test_group.h"

static const struct uuid t_id = {.b[3] = 1};

static void remove_t(struct record_list *l)
{
    record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = t_id;
}

static void a_deleted_topic_leaves_the_other_partitions_in_the_index(void **state)
{
    static struct fixture f;
    fixture_start(&f, 1);
    struct client *c = fixture_connect(&f, 0);
    assert_int_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), 0);
    assert_int_equal(client_produce(c, "t", 1, 1, fixture_batch(&f, 1, -1, -1), NULL), 0);
    assert_int_equal(client_produce(c, "flushed", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), 0);
    const struct hmap *topics = &f.broker.loops[0].partitions.topics;
    assert_int_equal(hmap_count(topics), 2);
    fixture_change(&f, remove_t);
    assert_int_not_equal(client_produce(c, "t", 0, 1, fixture_batch(&f, 1, -1, -1), NULL), 0);
    assert_int_equal(hmap_count(topics), 1);
    assert_null(hmap_get_uuid(topics, t_id));
    fixture_stop(&f);
}

static void an_index_that_missed_many_removals_starts_over(void **state)
{
    struct replica_manager m = {0};
    struct partition other = {.topic_id.b[0] = 9}, cached = {.topic_id = t_id, .refs = 2};
    struct partition_cache cache;
    partition_cache_init(&cache);
    (void)replica_table_put(&cache.topics, &cached);
    partition_cache_note_removal(&m, &cached);
    for (int i = 0; i < 1000; i++)
        partition_cache_note_removal(&m, &other);
    partition_cache_refresh(&cache, &m);
    assert_int_equal(hmap_count(&cache.topics), 0);
    assert_int_equal(cached.refs, 1);
    partition_cache_fini(&cache);
    mem_free(m.removed);
}

static void loops_share_a_delta_until_the_last_has_passed_it(void **state)
{
    struct image *from = image_empty(), *to = image_empty();
    struct shared_deltas *d = shared_deltas_create(3);
    for (unsigned loop = 0; loop < 3; loop++)
        shared_deltas_advance(d, loop, from);
    const struct image_delta *first = shared_deltas_get(d, 0, from, to);
    shared_deltas_advance(d, 0, to);
    assert_int_equal(from->refs, 2);
    assert_ptr_equal(shared_deltas_get(d, 1, from, to), first);
    shared_deltas_advance(d, 1, to);
    shared_deltas_advance(d, 2, to); // it has no shard
    assert_int_equal(from->refs, 1);
    shared_deltas_free(d);
    image_unref(from);
    image_unref(to);
}

static void a_loop_that_skipped_an_image_gets_its_own_delta(void **state)
{
    struct image *from = image_empty(), *skipped = image_empty(), *to = image_empty();
    struct shared_deltas *d = shared_deltas_create(2);
    const struct image_delta *step = shared_deltas_get(d, 0, from, skipped);
    assert_ptr_equal(shared_deltas_get(d, 1, from, to)->to, to);
    assert_ptr_equal(step->to, skipped);
    shared_deltas_advance(d, 0, skipped);
    shared_deltas_advance(d, 1, to);
    assert_int_equal(from->refs, 1);
    shared_deltas_free(d);
    image_unref(from);
    image_unref(skipped);
    image_unref(to);
}

static void requests_borrow_the_loops_image_until_it_is_replaced(void **state)
{
    struct image *old = image_empty(), *newer = image_empty();
    const struct image *current = old;
    struct request_loop loop = {.image = &current};
    struct request brief = {.loop = &loop}, parked = {.loop = &loop};
    request_hold_acls(&brief, old);
    request_hold_acls(&parked, old);
    request_hold_acls(&brief, NULL);
    assert_int_equal(old->refs, 1);
    request_loop_retire_image(&loop);
    current = newer;
    assert_int_equal(old->refs, 2);
    request_hold_acls(&parked, newer); // it is restarted
    assert_int_equal(old->refs, 1);
    request_hold_acls(&parked, NULL);
    assert_int_equal(newer->refs, 1);
    assert_int_equal(loop.image_borrowers, 0);
    image_unref(old);
    image_unref(newer);
}

TEST_GROUP("broker_loops")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_index_that_missed_many_removals_starts_over),
        cmocka_unit_test(loops_share_a_delta_until_the_last_has_passed_it),
        cmocka_unit_test(a_loop_that_skipped_an_image_gets_its_own_delta),
        cmocka_unit_test(requests_borrow_the_loops_image_until_it_is_replaced),
        cmocka_unit_test(a_deleted_topic_leaves_the_other_partitions_in_the_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
