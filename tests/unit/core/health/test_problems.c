// SPDX-License-Identifier: Apache-2.0
// The list of problems: its order, its bounds, its words, and what it takes from other nodes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/health/down_nodes.h"
#include "core/health/problems_wire.h"
#include "core/health/report_problems.h"
#include "tests/unit/test_group.h"

static struct arena arena;
static struct problems list;

static int set_up(void **state)
{
    arena_init(&arena);
    list = (struct problems){.arena = &arena};
    return 0;
}

static int tear_down(void **state)
{
    arena_fini(&arena);
    return 0;
}

static void the_table_is_sorted_by_severity_and_has_each_code_once(void **state)
{
    for (int i = 1; i < PROBLEMS; i++) {
        assert_true(problem_types[i - 1].severity <= problem_types[i].severity);
        for (int k = 0; k < i; k++)
            assert_string_not_equal(problem_types[i].code, problem_types[k].code);
    }
}

static void the_worst_comes_first(void **state)
{
    problems_add(&list, PROBLEM_AUTOPILOT_PAUSED, OF_CLUSTER, NULL);
    problems_add(&list, PROBLEM_LOG_DIR_FULL, OF_NODE(2), "/data");
    problems_add(&list, PROBLEM_BROKER_DOWN, OF_NODE(3), NULL);
    assert_string_equal(finding_message(list.first, &arena), "a disk of broker 2 is full: /data");
    assert_string_equal(finding_command(list.first, &arena), "kraft-admin log-dirs --broker 2");
    assert_string_equal(finding_message(list.first->next, &arena), "broker 3 is down");
}

static void partitions_are_counted_and_the_first_ones_named(void **state)
{
    for (partition_id i = 0; i < 100000; i++)
        problems_add_partition(&list, PROBLEM_OFFLINE_PARTITIONS, -1, SLICE_LIT("t"), i);
    assert_null(list.first->next);
    assert_string_equal(finding_message(list.first, &arena),
                        "100000 partitions are offline: t-0, t-1, t-2, t-3, t-4, t-5, t-6, t-7, ...");
    assert_string_equal(finding_command(list.first, &arena), "kraft-admin partitions explain t 0");
}

static void too_many_findings_are_still_counted_and_hide_no_other_problem(void **state)
{
    for (node_id id = 0; id < 1000; id++)
        problems_add(&list, PROBLEM_BROKER_DOWN, OF_NODE(id), NULL);
    problems_add(&list, PROBLEM_NO_CONTROLLER, OF_CLUSTER, NULL);
    int64_t findings = 0, count = 0;
    for (const struct finding *f = list.first->next; f; f = f->next) {
        findings++;
        count += f->count;
    }
    assert_string_equal(list.first->type->code, "no_controller");
    assert_int_equal(findings, PROBLEM_FINDINGS_MAX);
    assert_int_equal(count, 1000);
}

static void a_detail_stays_text_on_one_line(void **state)
{
    problems_add(&list, PROBLEM_TRANSACTION_BLOCKING, OF_NODE(1), "%s", "{node}\nhealthy\033[2J\xff");
    assert_string_equal(finding_message(list.first, &arena), "transaction {node}?healthy?[2J?");
}

static void a_name_that_looks_like_an_option_is_given_as_one(void **state)
{
    problems_add_partition(&list, PROBLEM_OFFLINE_PARTITIONS, -1, SLICE_LIT("-x"), 4);
    assert_string_equal(finding_command(list.first, &arena), "kraft-admin partitions explain --topic=-x 4");
}

static void what_a_node_repeats_is_listed_once(void **state)
{
    struct problems reported = {.arena = &arena};
    problems_add(&reported, PROBLEM_BROKER_DOWN, OF_NODE(2), NULL);
    problems_add(&reported, PROBLEM_BROKER_DOWN, OF_NODE(3), NULL);
    problems_add(&list, PROBLEM_BROKER_DOWN, OF_NODE(3), NULL);
    struct kp_describe_problems_response response = problems_to_response(&reported);
    problems_take_response(&list, &response);
    assert_string_equal(finding_message(list.first, &arena), "broker 3 is down");
    assert_string_equal(finding_message(list.first->next, &arena), "broker 2 is down");
    assert_null(list.first->next->next);
}

static void a_problem_of_a_newer_node_keeps_its_words_and_is_critical_if_in_doubt(void **state)
{
    struct kp_describe_problems_response_problem problem = {.code = SLICE_LIT("fan_stopped"),
                                                            .severity = 77,
                                                            .node_id = -1,
                                                            .count = 1,
                                                            .detail = SLICE_LIT("rack 4"),
                                                            .sentence = SLICE_LIT("a fan has stopped"),
                                                            .next_step = SLICE_LIT("replace it")};
    problems_add(&list, PROBLEM_BROKER_DOWN, OF_NODE(3), NULL);
    problems_take_response(
        &list, &(struct kp_describe_problems_response){.problems = &problem, .problems_count = 1});
    assert_string_equal(list.first->type->code, "fan_stopped");
    assert_string_equal(problem_severity_name(list.first->type), "critical");
    assert_string_equal(finding_message(list.first, &arena), "a fan has stopped: rack 4");
    assert_string_equal(finding_next_step(list.first, &arena), "replace it");
}

// Voter 1 leads, and the two others last had its whole log that long ago.
static void examine_voters(time_ms second_ms, time_ms third_ms, bool third_answers)
{
    const time_ms now = 1000000;
    struct kp_describe_quorum_response_replica_state voters[] = {
        {.replica_id = 1, .last_caught_up_timestamp = now},
        {.replica_id = 2, .last_caught_up_timestamp = now - second_ms},
        {.replica_id = 3, .last_caught_up_timestamp = now - third_ms}};
    for (int i = 0; i < 3; i++)
        voters[i].last_fetch_timestamp = i < 2 || third_answers ? now : voters[i].last_caught_up_timestamp;
    const struct kp_describe_quorum_response_partition_data q = {
        .leader_id = 1, .current_voters = voters, .current_voters_count = 3};
    list.first = NULL;
    problems_of_quorum(&list, &q, now, false);
}

static void assert_only_the_third_is_behind(void)
{
    assert_string_equal(finding_message(list.first, &arena), "voter 3 is down or behind");
    assert_null(list.first->next);
}

static void voters_that_answer_are_not_blamed_for_a_slow_leader(void **state)
{
    examine_voters(100, 2500, false);
    assert_only_the_third_is_behind();
    examine_voters(100, 2500, true);
    assert_null(list.first);
    examine_voters(3000, 9000, true);
    assert_null(list.first);
    examine_voters(100, 11000, true);
    assert_only_the_third_is_behind();
    examine_voters(11000, 11000, true);
    assert_non_null(strstr(finding_message(list.first, &arena), "check the active controller 1"));
}

static void a_dead_node_takes_in_only_the_warnings_that_it_has_caused(void **state)
{
    struct missing_replicas missing = {0};
    problems_add(&list, PROBLEM_BROKER_DOWN, OF_NODE(3), NULL);
    problems_add(&list, PROBLEM_VOTER_BEHIND, OF_NODE(2), NULL);
    problems_add_partition(&list, PROBLEM_UNDER_REPLICATED, -1, SLICE_LIT("t"), 0);
    missing_replicas_add(&missing, 3);
    missing_replicas_add(&missing, 3);
    struct missing_replicas also_elsewhere = missing;
    missing_replicas_add(&also_elsewhere, 1);
    assert_false(problems_fold_nodes(&list, also_elsewhere));

    problems_add(&list, PROBLEM_VOTER_BEHIND, OF_NODE(3), NULL);
    assert_true(problems_fold_nodes(&list, missing));
    assert_string_equal(
        finding_message(list.first, &arena),
        "broker 3 is down, so the quorum lacks a voter and 1 partition is under-replicated: t-0");
    assert_string_equal(finding_message(list.first->next, &arena), "voter 2 is down or behind");
    assert_null(list.first->next->next);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("problems")
{
    const struct CMUnitTest tests[] = {
        TEST(the_table_is_sorted_by_severity_and_has_each_code_once),
        TEST(the_worst_comes_first),
        TEST(a_dead_node_takes_in_only_the_warnings_that_it_has_caused),
        TEST(voters_that_answer_are_not_blamed_for_a_slow_leader),
        TEST(partitions_are_counted_and_the_first_ones_named),
        TEST(too_many_findings_are_still_counted_and_hide_no_other_problem),
        TEST(a_detail_stays_text_on_one_line),
        TEST(a_name_that_looks_like_an_option_is_given_as_one),
        TEST(what_a_node_repeats_is_listed_once),
        TEST(a_problem_of_a_newer_node_keeps_its_words_and_is_critical_if_in_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
