// SPDX-License-Identifier: Apache-2.0
// A forwarded request that ends every controller that takes it.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/protocol/gen/create_topics_request.h"
#include "tests/unit/core/server/node_fixture.h"
#include "tests/unit/test_group.h"

#define PADDING_BYTES 200000

static struct nodes n;
static unsigned crashes;

static void crash_the_holder(void *unused)
{
    struct sim_node *active = nodes_active(&n);
    if (active && !list_is_empty(&active->server->controller_requests.memory.holders)) {
        node_crash(active, false);
        crashes++;
    }
}

static void a_large_request_ends_one_controller_at_most(void **unused)
{
    nodes_init(&n, 1, 3, 1, false, NULL);
    nodes_start_all(&n);
    assert_true(nodes_wait_running(&n, 30000));
    assert_true(nodes_wait_active(&n, 30000));
    struct kp_unknown_tag padding = {.tag = 99,
                                     .bytes = slice_of(arena_zalloc(&n.arena, PADDING_BYTES), PADDING_BYTES)};
    struct kp_create_topics_request_creatable_topic topic = {
        .name = SLICE_LIT("fatal"), .num_partitions = 1, .replication_factor = 1};
    struct kp_create_topics_request in = {
        .topics = &topic, .topics_count = 1, .unknown_tags.first = &padding};
    n.watch = crash_the_holder;
    assert_null(nodes_ask(&n, nodes_get(&n, 11), KP_API_CREATE_TOPICS, 7, &in, 40000));
    for (int i = 0; i < 20000; i++) {
        world_run(n.world, 1);
        crash_the_holder(NULL);
    }
    assert_int_equal(crashes, 1);
    assert_int_equal(nodes_create_topic(&n, nodes_get(&n, 11), "harmless", 1, 30000), 0);
    nodes_free(&n);
}

TEST_GROUP("forward")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_large_request_ends_one_controller_at_most)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
