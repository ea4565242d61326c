// SPDX-License-Identifier: Apache-2.0
// The rules that every row of the table of restrictions must keep.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/replica_rules/restrictions.h"
#include "tests/unit/test_group.h"

static void every_restriction_has_a_sentence_an_error_and_forbidden_work(void **state)
{
    for (const struct restriction *r = restrictions; r < restrictions + RESTRICTION_COUNT; r++) {
        assert_non_null(r->sentence);
        assert_int_not_equal(r->error, KE_NONE);
        assert_int_not_equal(r->forbids, 0);
    }
}

// An append asks for WORK_WRITE alone, unless the partition is mirrored.
static void a_replica_that_may_not_write_takes_no_batch_and_no_marker(void **state)
{
    for (const struct restriction *r = restrictions; r < restrictions + RESTRICTION_COUNT; r++) {
        if (r->forbids & WORK_LEAD)
            assert_true(r->forbids & WORK_WRITE);
        if (r->forbids & WORK_WRITE)
            assert_true((r->forbids & WORK_MARK) && (r->forbids & WORK_PRODUCE));
    }
}

static void clients_retry_during_an_outage(void **state)
{
    for (const struct restriction *r = restrictions; r < restrictions + RESTRICTION_COUNT; r++)
        assert_true(!r->is_outage || kafka_error_is_retriable(r->error));
}

static void the_first_restriction_that_forbids_the_work_gives_the_error(void **state)
{
    restriction_set set =
        restriction_if(RESTRICTION_LOW_EPOCH, true) | restriction_if(RESTRICTION_MIRROR_COPY, true);
    assert_int_equal(restriction_against(set, WORK_PRODUCE)->error, KE_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(restriction_against(set, WORK_TRIM)->error, KE_POLICY_VIOLATION);
    assert_null(restriction_against(set, WORK_LEAD | WORK_CONSUME));
    assert_string_equal(restriction_outage(set), restrictions[RESTRICTION_LOW_EPOCH].sentence);
    assert_null(restriction_outage(restriction_if(RESTRICTION_MIRROR_COPY, true)));
}

TEST_GROUP("restrictions")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_restriction_has_a_sentence_an_error_and_forbidden_work),
        cmocka_unit_test(a_replica_that_may_not_write_takes_no_batch_and_no_marker),
        cmocka_unit_test(clients_retry_during_an_outage),
        cmocka_unit_test(the_first_restriction_that_forbids_the_work_gives_the_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
