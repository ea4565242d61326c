// SPDX-License-Identifier: Apache-2.0
// The rules that the table of verdicts keeps for every combination of certainty and findings.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "storage/log/log_verdict.h"
#include "tests/unit/test_group.h"

#define EVERY_FINDING (2U * FOUND_NEW_DAMAGE - 1)
// What damage to the log's own segments can show, while its side files are as it wrote them.
#define OF_DAMAGE                                                                                            \
    (FOUND_BYTES | FOUND_DELETING | FOUND_FEWER | FOUND_CUT | FOUND_BELOW_RECOVERY | FOUND_BELOW_END |       \
     FOUND_OTHER_EPOCH | FOUND_NEW_DAMAGE)
#define BY_STAMP_OR_SIZE                                                                                     \
    (FOUND_IN_FRONT | FOUND_OTHER_LIST | FOUND_MORE | FOUND_LESS | FOUND_NO_LIST | FOUND_LATER_EPOCH)

#define FOR_EACH_CASE(certainty, found)                                                                      \
    for (enum log_certainty certainty = EXPECTED_AT_LEAST; (certainty) <= EXPECTED_NOTHING; (certainty)++)   \
        for (unsigned found = 0; (found) <= EVERY_FINDING; (found)++)

static bool has(unsigned found, unsigned findings)
{
    return (found & findings) == findings;
}

// The signs of docs/internals/adoption.md.
static bool has_sign_of_a_copy(enum log_certainty certainty, unsigned found)
{
    bool ends_whole_below_start = has(found, FOUND_BELOW_START) && !(found & (FOUND_CUT | FOUND_FEWER));
    if (has(found, FOUND_DECLARED) ||
        (ends_whole_below_start && has(found, FOUND_LISTED | FOUND_BELOW_RECOVERY)))
        return true;
    if (certainty == EXPECTED_AT_LEAST || certainty == EXPECTED_NOTHING)
        return certainty == EXPECTED_NOTHING && has(found, FOUND_BYTES);
    if ((found & (FOUND_IN_FRONT | FOUND_OTHER_LIST)) ||
        (ends_whole_below_start && has(found, FOUND_BYTES | FOUND_BELOW_END)))
        return true;
    if (certainty == EXPECTED_AFTER_KILL)
        return has(found, FOUND_NO_LIST) && !has(found, FOUND_DELETING);
    return (found & (FOUND_MORE | FOUND_LATER_EPOCH)) || has(found, FOUND_NO_LIST | FOUND_LESS);
}

static void a_copy_is_known_by_its_signs_and_no_others(void **state)
{
    FOR_EACH_CASE(certainty, found)
    {
        assert_int_equal(log_verdict_of(certainty, found) == LOG_COPIED,
                         has_sign_of_a_copy(certainty, found));
    }
}

static void damaged_segments_make_no_copy(void **state)
{
    FOR_EACH_CASE(certainty, found)
    {
        if (certainty == EXPECTED_NOTHING)
            continue;
        assert_int_not_equal(log_verdict_of(certainty, found & OF_DAMAGE), LOG_COPIED);
        if (found & (FOUND_CUT | FOUND_FEWER)) // they explain an end below the start
            assert_int_not_equal(
                log_verdict_of(certainty, found & (OF_DAMAGE | FOUND_LISTED | FOUND_BELOW_START)),
                LOG_COPIED);
    }
}

static void a_power_failure_leaves_no_stamp_or_size_to_judge_by(void **state)
{
    for (unsigned found = 0; found <= EVERY_FINDING; found++)
        assert_int_equal(log_verdict_of(EXPECTED_AT_LEAST, found),
                         log_verdict_of(EXPECTED_AT_LEAST, found & ~(unsigned)BY_STAMP_OR_SIZE));
}

// A load asks the table twice, and adopts a copy before its recovery would cut anything.
static void the_findings_of_a_recovery_take_back_no_copy(void **state)
{
    FOR_EACH_CASE(certainty, found)
    {
        if (log_verdict_of(certainty, found & (FOUND_CUT - 1)) == LOG_COPIED)
            assert_int_equal(log_verdict_of(certainty, found), LOG_COPIED);
    }
}

static void any_other_log_gets_the_verdict_of_its_worst_finding(void **state)
{
    FOR_EACH_CASE(certainty, found)
    {
        enum log_verdict verdict = log_verdict_of(certainty, found);
        bool is_short = has(found, FOUND_BELOW_END);
        bool is_damaged = has(found, FOUND_NEW_DAMAGE) ||
                          (certainty == EXPECTED_AFTER_KILL && has(found, FOUND_OTHER_EPOCH));
        if (verdict == LOG_COPIED)
            continue;
        assert_int_equal(verdict == LOG_SHORT, is_short);
        assert_int_equal(verdict == LOG_DAMAGED, !is_short && is_damaged);
        assert_int_equal(verdict == LOG_TORN, !is_short && !is_damaged && has(found, FOUND_CUT));
    }
}

TEST_GROUP("verdict")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_copy_is_known_by_its_signs_and_no_others),
                                       cmocka_unit_test(damaged_segments_make_no_copy),
                                       cmocka_unit_test(a_power_failure_leaves_no_stamp_or_size_to_judge_by),
                                       cmocka_unit_test(the_findings_of_a_recovery_take_back_no_copy),
                                       cmocka_unit_test(any_other_log_gets_the_verdict_of_its_worst_finding)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
