// SPDX-License-Identifier: Apache-2.0
// The rate of a replication throttle in virtual time, and lists of throttled replicas.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/server/scheduler/copy_order.h"
#include "core/server/scheduler/throttle.h"
#include "tests/unit/test_group.h"

#define RATE 1000000
#define SECONDS 60

static int64_t bytes_passed(int64_t rate, int64_t batch_bytes, mono_us round_trip)
{
    struct throttle t;
    int64_t total = 0;
    throttle_init(&t);
    (void)throttle_ask(&t, 1000000); // credit from before the limit does not count
    throttle_set_rate(&t, rate);
    for (mono_us now = 1000000; now < (SECONDS + 1) * 1000000ULL;) {
        struct throttle_grant grant = throttle_ask(&t, now);
        int64_t bytes = grant.wait_ms > 0 || grant.bytes > batch_bytes ? grant.bytes : batch_bytes;
        throttle_charge(&t, bytes);
        total += bytes;
        now += round_trip + (mono_us)grant.wait_ms * 1000;
    }
    throttle_fini(&t);
    return total;
}

static void the_rate_holds_for_any_batch_size_and_round_trip(void **state)
{
    for (int64_t batch_bytes = 100; batch_bytes <= RATE; batch_bytes *= 10)
        for (mono_us round_trip = 100; round_trip <= 100000; round_trip *= 10)
            assert_in_range(bytes_passed(RATE, batch_bytes, round_trip), RATE * (SECONDS - 2),
                            RATE * (SECONDS + 2));
    assert_int_equal(bytes_passed(0, 100, 100), 0);
}

static void a_lesser_need_waits_for_seven_eighths_of_the_time_while_a_greater_one_asks(void **state)
{
    struct copy_order order = {0};
    unsigned first = copy_rank(NEED_REDUNDANCY, true), last = copy_rank(NEED_MOVE, true);
    int served = 0;
    time_ms now = 4000;
    for (; now < 11000; now++) {
        copy_order_want(&order, first, 2, now);
        served += copy_order_wait_ms(&order, last, 3, now) == 0;
        assert_int_equal(copy_order_wait_ms(&order, last, 2, now), 0);
        assert_int_equal(copy_order_wait_ms(&order, first, 3, now), 0);
    }
    assert_int_equal(served, 1000);
    assert_int_equal(copy_order_wait_ms(&order, last, 3, now + 2000), 0);
    assert_int_equal(copy_order_wait_ms(&order, last, 3, now - 2000), 0); // the clock was set back
}

static void a_list_names_partitions_of_one_broker(void **state)
{
    struct throttled_partitions set =
        throttled_partitions_parse(SLICE_LIT("7:1, 2:11,,0:1,99999999999:1"), 1);
    for (partition_id i = 0; i < 9; i++)
        assert_int_equal(throttled_partitions_has(&set, i), i == 0 || i == 7);
    mem_free(set.indexes);
    set = throttled_partitions_parse(SLICE_LIT("*"), 1);
    assert_true(throttled_partitions_has(&set, 3));
    set = throttled_partitions_parse(SLICE_NULL, 1);
    assert_false(throttled_partitions_has(&set, 0));
}

TEST_GROUP("throttle")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_rate_holds_for_any_batch_size_and_round_trip),
        cmocka_unit_test(a_lesser_need_waits_for_seven_eighths_of_the_time_while_a_greater_one_asks),
        cmocka_unit_test(a_list_names_partitions_of_one_broker)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
