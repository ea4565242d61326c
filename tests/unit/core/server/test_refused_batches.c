// SPDX-License-Identifier: Apache-2.0
// What a connection remembers of its refused batches, and for how long.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/server/request/refused_batches.h"
#include "tests/unit/test_group.h"

static struct partition_name events(partition_id index)
{
    return (struct partition_name){.topic = SLICE_LIT("events"), .index = index};
}

static struct batch_place place(int32_t sequence)
{
    return (struct batch_place){.producer_id = 7, .sequence = sequence};
}

static void only_a_later_batch_of_that_producer_and_partition_follows(void **state)
{
    struct refused_batches *r = NULL;
    refused_batches_add(&r, events(0), place(5), 0);
    assert_true(refused_batches_precede(&r, events(0), place(6), 0));
    assert_false(refused_batches_precede(&r, events(0), place(5), 0));
    assert_false(refused_batches_precede(&r, events(0), place(4), 0));
    assert_false(refused_batches_precede(&r, events(1), place(6), 0));
    assert_false(
        refused_batches_precede(&r, (struct partition_name){.topic = SLICE_LIT("other")}, place(6), 0));
    assert_false(refused_batches_precede(&r, events(0), (struct batch_place){8, 6, 0}, 0));
    assert_false(refused_batches_precede(&r, events(0), (struct batch_place){7, 6, 1}, 0));
    refused_batches_forget(&r);
}

static void a_topic_can_be_named_by_its_id(void **state)
{
    struct refused_batches *r = NULL;
    struct partition_name one = {0}, other = {0};
    assert_true(uuid_parse(SLICE_LIT("AAAAAAAAAAAAAAAAAAABAA"), &one.topic_id));
    assert_true(uuid_parse(SLICE_LIT("AAAAAAAAAAAAAAAAAAACAA"), &other.topic_id));
    refused_batches_add(&r, one, place(0), 0);
    assert_true(refused_batches_precede(&r, one, place(1), 0));
    assert_false(refused_batches_precede(&r, other, place(1), 0));
    refused_batches_forget(&r);
}

static void a_refused_batch_is_awaited_until_the_log_has_come_to_it(void **state)
{
    struct refused_batches *r = NULL;
    refused_batches_add(&r, events(0), place(5), 0);
    refused_batches_remove_up_to(r, events(0), place(4));
    refused_batches_remove_up_to(r, events(1), place(5));
    assert_true(refused_batches_precede(&r, events(0), place(7), 0));
    refused_batches_remove_up_to(r, events(0), place(5));
    assert_false(refused_batches_precede(&r, events(0), place(7), 0));
    refused_batches_forget(&r);
}

static void sequences_wrap(void **state)
{
    struct refused_batches *r = NULL;
    refused_batches_add(&r, events(0), place(INT32_MAX), 0);
    assert_true(refused_batches_precede(&r, events(0), place(2), 0));
    refused_batches_add(&r, events(0), place(2), 0);
    assert_false(refused_batches_precede(&r, events(0), place(INT32_MAX), 0));
    refused_batches_forget(&r);
}

static void a_plain_producer_costs_no_memory(void **state)
{
    struct refused_batches *r = NULL;
    refused_batches_add(&r, events(0), (struct batch_place){-1, -1, -1}, 0);
    assert_null(r);
}

static void a_full_table_begins_anew(void **state)
{
    struct refused_batches *r = NULL;
    for (partition_id i = 0; i < 2 * REFUSED_BATCHES_MAX; i++)
        refused_batches_add(&r, events(i % REFUSED_BATCHES_MAX), place(0), 0);
    assert_true(refused_batches_precede(&r, events(0), place(1), 0));
    refused_batches_add(&r, events(REFUSED_BATCHES_MAX), place(0), 0);
    assert_false(refused_batches_precede(&r, events(0), place(1), 0));
    assert_true(refused_batches_precede(&r, events(REFUSED_BATCHES_MAX), place(1), 0));
    refused_batches_forget(&r);
}

static void the_memory_is_freed_some_time_after_the_last_refusal(void **state)
{
    struct refused_batches *r = NULL;
    refused_batches_add(&r, events(0), place(0), 0);
    refused_batches_add(&r, events(1), place(0), 10);
    assert_true(refused_batches_precede(&r, events(0), place(1), 10 + REFUSED_BATCHES_US));
    assert_false(refused_batches_precede(&r, events(0), place(1), 11 + REFUSED_BATCHES_US));
    assert_null(r);
}

TEST_GROUP("refused_batches")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_later_batch_of_that_producer_and_partition_follows),
        cmocka_unit_test(a_topic_can_be_named_by_its_id),
        cmocka_unit_test(a_refused_batch_is_awaited_until_the_log_has_come_to_it),
        cmocka_unit_test(sequences_wrap),
        cmocka_unit_test(a_plain_producer_costs_no_memory),
        cmocka_unit_test(a_full_table_begins_anew),
        cmocka_unit_test(the_memory_is_freed_some_time_after_the_last_refusal),
    };
    return cmocka_run_group_tests_name("refused_batches", tests, NULL, NULL);
}
