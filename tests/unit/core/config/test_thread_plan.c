// SPDX-License-Identifier: Apache-2.0
// Loops, fetchers and pools for machines of different sizes.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/config/server_config.h"
#include "core/config/thread_plan.h"
#include "tests/unit/test_group.h"

#define STOCK "num.network.threads=3\nnum.io.threads=8\n"

static void ignore(void *data, const char *text) {}

static struct thread_plan plan_with(const char *keys, unsigned cores, uint64_t memory_bytes)
{
    char text[512];
    (void)snprintf(text, sizeof text,
                   "process.roles=broker\nnode.id=1\nlisteners=PLAINTEXT://localhost:9092\n"
                   "controller.listener.names=CONTROLLER\n"
                   "controller.quorum.bootstrap.servers=localhost:9093\n%s",
                   keys);
    struct config_values values;
    struct server_config *c = NULL;
    struct errmsg msg = {""};
    config_values_init(&values);
    assert_int_equal(config_values_add_file(&values, slice_str(text), &msg), 0);
    if (server_config_make(&values, &(struct config_warn){ignore, NULL}, &c, &msg) != 0)
        fail_msg("%s", msg.text);
    config_values_fini(&values);
    struct thread_plan p = thread_plan_make(c, cores, memory_bytes);
    server_config_free(c);
    return p;
}

static struct thread_plan plan(const char *keys, unsigned cores)
{
    return plan_with(keys, cores, 0);
}

static void loops_follow_the_cores(void **state)
{
    assert_int_equal(plan("", 0).data_loops, 1);
    assert_int_equal(plan("", 2).data_loops, 1);
    assert_int_equal(plan("", 3).data_loops, 3);
    assert_int_equal(plan("", 64).data_loops, 64);
    assert_int_equal(plan("", 192).data_loops, 64);
}

static void a_small_container_on_a_large_machine_gets_few_loops(void **state)
{
    struct thread_plan p = plan_with("", 64, 256U << 20);
    assert_int_equal(p.data_loops, 8);
    assert_string_equal(p.loops_reason, "memory");
}

static void the_stock_file_of_kafka_limits_nothing(void **state)
{
    struct thread_plan p = plan(STOCK, 64);
    assert_int_equal(p.data_loops, 64);
    assert_int_equal(p.fetchers, 0);
    assert_int_equal(p.read_threads, 64);
    assert_int_equal(plan(STOCK, 2).read_threads, 8);
}

static void keys_that_the_user_set_hold(void **state)
{
    struct thread_plan p = plan("num.network.threads=6\nnum.io.threads=5\nnum.replica.fetchers=1\n", 64);
    assert_int_equal(p.data_loops, 6);
    assert_string_equal(p.loops_reason, "num.network.threads");
    assert_int_equal(p.read_threads, 5);
    assert_int_equal(p.fetchers, 1);
    assert_int_equal(plan("num.network.threads=3\n", 64).data_loops, 3);
    assert_int_equal(plan("num.network.threads=16\n", 4).data_loops, 4);
    assert_int_equal(plan(STOCK "kraft.network.loops=24\n", 2).data_loops, 24);
}

static void pools_grow_with_the_log_directories(void **state)
{
    struct thread_plan p = plan("log.dirs=/a,/b,/c\n", 2);
    assert_int_equal(p.short_threads, 12);
    assert_int_equal(p.read_threads, 12);
    assert_int_equal(p.failover_threads, 12);
}

TEST_GROUP("thread_plan")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loops_follow_the_cores),
        cmocka_unit_test(a_small_container_on_a_large_machine_gets_few_loops),
        cmocka_unit_test(the_stock_file_of_kafka_limits_nothing),
        cmocka_unit_test(keys_that_the_user_set_hold),
        cmocka_unit_test(pools_grow_with_the_log_directories),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
