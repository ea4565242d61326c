// SPDX-License-Identifier: Apache-2.0
// How the nodes' reports of lost rights become rows and sentences.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/impact/acl_denials.h"
#include "core/security/lost_rights.h"
#include "tests/unit/test_group.h"

static int32_t nodes[] = {1, 2, 3};

static lost_right right(enum acl_operation operation, enum acl_resource type, const char *name,
                        enum acl_operation alternative)
{
    return (lost_right){.principal = SLICE_LIT("User:a"),
                        .host = SLICE_LIT("10.0.0.1"),
                        .operation = (int8_t)operation,
                        .alternative = (int8_t)alternative,
                        .resource_type = (int8_t)type,
                        .resource_name = slice_str(name),
                        .any_resource = !name,
                        .api = SLICE_LIT("Fetch"),
                        .idle_ms = 5000};
}

static struct acl_denials sum(lost_rights_report *reports, int32_t count)
{
    const lost_rights_answer answer = {
        .node_ids = nodes, .node_ids_count = 3, .reports = reports, .reports_count = count};
    return acl_denials_of(&answer, 1);
}

static void expect_operations(lost_right *rights, int32_t count, const char *expected)
{
    struct acl_denials d = sum(&(lost_rights_report){.rights = rights, .rights_count = count}, 1);
    struct strbuf text = {0};
    for (size_t i = 0; i < json_array_size(d.rows); i++)
        strbuf_printf(&text, "%s ",
                      json_string_value(json_object_get(json_array_get(d.rows, i), "operation")));
    assert_string_equal(strbuf_text(&text), expected);
    strbuf_fini(&text);
    acl_denials_fini(&d);
}

static void a_right_that_another_row_would_give_back_has_no_row(void **state)
{
    lost_right of_topics[] = {right(ACL_DESCRIBE, ACL_TOPIC, "t", 0), right(ACL_WRITE, ACL_TOPIC, "t", 0),
                              right(ACL_WRITE, ACL_TOPIC, NULL, ACL_IDEMPOTENT_WRITE),
                              right(ACL_WRITE, ACL_TOPIC, "t", 0), right(ACL_DESCRIBE, ACL_TOPIC, "u", 0)};
    expect_operations(of_topics, 5, "WRITE DESCRIBE ");
    lost_right of_node[] = {right(ACL_DESCRIBE, ACL_CLUSTER, "c", ACL_CLUSTER_ACTION),
                            right(ACL_CLUSTER_ACTION, ACL_CLUSTER, "c", 0),
                            right(ACL_DESCRIBE, ACL_CLUSTER, "c", 0)};
    expect_operations(of_node, 2, "CLUSTER_ACTION ");
    expect_operations(of_node, 3, "DESCRIBE CLUSTER_ACTION ");
}

// A node may describe the controllers with ALTER or CLUSTER_ACTION. Only the former includes DESCRIBE.
static void a_right_without_a_row_stands_for_no_other(void **state)
{
    lost_right rights[] = {right(ACL_ALTER, ACL_CLUSTER, "c", ACL_CLUSTER_ACTION),
                           right(ACL_CLUSTER_ACTION, ACL_CLUSTER, "c", ACL_ALTER),
                           right(ACL_CLUSTER_ACTION, ACL_CLUSTER, "c", 0),
                           right(ACL_DESCRIBE, ACL_CLUSTER, "c", 0)};
    expect_operations(rights, 2, "ALTER CLUSTER_ACTION ");
    expect_operations(rights, 4, "DESCRIBE CLUSTER_ACTION ");
}

static void the_sentences_give_the_shortest_watch_and_the_missing_node(void **state)
{
    lost_right read = right(ACL_READ, ACL_TOPIC, "t", 0);
    lost_rights_report reports[] = {{.node_id = 1, .watched_ms = 7200000, .rights = &read, .rights_count = 1},
                                    {.node_id = 3, .watched_ms = 5000}};
    struct acl_denials d = sum(reports, 2);
    struct strbuf text = {0};
    acl_denials_describe(&d, &text);
    assert_string_equal(strbuf_text(&text),
                        "This cuts off clients of User:a. The nodes know all requests of the last 5 s, since "
                        "node 3 started. Node 2 could not be asked, and its clients may be cut off.");
    assert_true(acl_denials_are_partial(&d));
    strbuf_fini(&text);
    acl_denials_fini(&d);
}

static void a_missing_node_does_not_matter_to_a_harmless_change(void **state)
{
    struct acl_denials d = sum(&(lost_rights_report){.node_id = 1, .harmless = true}, 1);
    assert_false(acl_denials_are_partial(&d));
    acl_denials_fini(&d);
    d = acl_denials_of(&(lost_rights_answer){0}, 0);
    assert_true(acl_denials_are_partial(&d));
    acl_denials_fini(&d);
}

TEST_GROUP("acl_denials")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_right_that_another_row_would_give_back_has_no_row),
        cmocka_unit_test(a_right_without_a_row_stands_for_no_other),
        cmocka_unit_test(the_sentences_give_the_shortest_watch_and_the_missing_node),
        cmocka_unit_test(a_missing_node_does_not_matter_to_a_harmless_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
