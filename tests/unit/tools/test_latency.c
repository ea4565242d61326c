// SPDX-License-Identifier: Apache-2.0
// The histogram and the schedule of kraft-admin bench.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "tools/kraft-admin/bench/schedule.h"
#include "tests/unit/test_group.h"

static void a_quantile_is_less_than_one_percent_too_low(void **state)
{
    for (uint64_t value = 0; value < UINT64_C(1) << HIST_VALUE_BITS; value += value / 7 + 1) {
        struct hist h = {0};
        hist_add(&h, value);
        assert_in_range(hist_quantile(&h, 0.5), value - value / 100, value);
        assert_int_equal(h.max, value);
    }
}

static void merged_histograms_keep_their_tail(void **state)
{
    struct hist fast = {0}, slow = {0};
    assert_int_equal(hist_quantile(&fast, 0.99), 0);
    hist_add_many(&fast, 100, 985);
    hist_add_many(&slow, 4096, 14);
    hist_add(&slow, UINT64_MAX);
    hist_merge(&fast, &slow);
    assert_int_equal(fast.count, 1000);
    assert_int_equal(hist_quantile(&fast, 0.98), 100);
    assert_int_equal(hist_quantile(&fast, 0.99), 4096);
    assert_true(fast.max == UINT64_MAX);
}

// A record must count as due from exactly its due time on, or a producer would take an empty batch.
static void due_times_and_counts_agree(void **state)
{
    static const int64_t rates[] = {1, 3, 999, 70001, SCHEDULE_RATE_MAX};
    for (size_t i = 0; i < sizeof rates / sizeof *rates; i++) {
        struct schedule s = {.start_ns = 5,
                             .rate = rates[i],
                             .records = rates[i] * 86400,
                             .partitions = 7,
                             .sticky = (int32_t)(i % 2 * 254)};
        int64_t total = 0;
        for (int32_t p = 0; p < s.partitions; p++) {
            int64_t count = schedule_count(&s, p);
            for (int64_t record = 0; record < count; record += record / 3 + 1) {
                int64_t due = schedule_due_ns(&s, p, record);
                assert_int_equal(schedule_count_due(&s, p, due - 1), record);
                assert_int_equal(schedule_count_due(&s, p, due), record + 1);
            }
            assert_int_equal(schedule_count_due(&s, p, 90000 * NS_PER_S), count);
            total += count;
        }
        assert_int_equal(total, s.records);
    }
}

// When nothing is answered for a whole second, the median is half a second. A closed loop would report one
// slow request.
static void a_stall_counts_for_every_record_that_was_due_in_it(void **state)
{
    for (int64_t rate = 1000; rate <= SCHEDULE_RATE_MAX; rate *= 1000) {
        struct schedule s = {.rate = rate, .records = rate, .partitions = 1};
        struct hist h = {0};
        schedule_add_waits(&s, 0, 0, schedule_count_due(&s, 0, NS_PER_S), NS_PER_S, &h);
        assert_int_equal(h.count, rate);
        assert_int_equal(h.max, 1000000);
        assert_in_range(hist_quantile(&h, 0.5), 495000, 502000);
    }
}

TEST_GROUP("latency")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_quantile_is_less_than_one_percent_too_low),
        cmocka_unit_test(merged_histograms_keep_their_tail),
        cmocka_unit_test(due_times_and_counts_agree),
        cmocka_unit_test(a_stall_counts_for_every_record_that_was_due_in_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
