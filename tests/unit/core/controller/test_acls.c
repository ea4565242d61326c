// SPDX-License-Identifier: Apache-2.0
// Creating and deleting ACLs: validation, duplicates, limits and the upgrade gate.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/security/controller_acls.h"
#include "core/metadata/acl_index.h"
#include "core/security/acl.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

typedef struct kp_create_acls_request_acl_creation creation;
typedef struct kp_delete_acls_request_delete_acls_filter filter;

static creation read_topic(const char *name, int8_t pattern)
{
    return (creation){.resource_type = ACL_TOPIC,
                      .resource_name = slice_str(name),
                      .resource_pattern_type = pattern,
                      .principal = SLICE_LIT("User:a"),
                      .host = SLICE_LIT("*"),
                      .operation = ACL_READ,
                      .permission_type = ACL_ALLOW};
}

static filter on_topic(const char *name, int8_t pattern)
{
    return (filter){.resource_type_filter = ACL_TOPIC,
                    .resource_name_filter = slice_str(name),
                    .pattern_type_filter = pattern,
                    .operation = ACL_OPERATION_ANY,
                    .permission_type = ACL_PERMISSION_ANY};
}

// Returns the error of the first entry.
static int16_t create(struct cluster *k, creation *acls, int32_t count)
{
    struct kp_create_acls_request in = {.creations = acls, .creations_count = count};
    struct kp_create_acls_response out = {0};
    controller_create_acls(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.results[0].error_code;
}

static struct kp_delete_acls_response delete_acls(struct cluster *k, filter *filters, int32_t count)
{
    struct kp_delete_acls_request in = {.filters = filters, .filters_count = count};
    struct kp_delete_acls_response out = {0};
    controller_delete_acls(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out;
}

static void an_acl_is_stored_once_and_removed_once(void **state)
{
    struct cluster k;
    cluster_init(&k);
    creation acls[] = {read_topic("ab", ACL_LITERAL), read_topic("ab", ACL_LITERAL),
                       read_topic("a", ACL_PREFIXED), read_topic("*", ACL_LITERAL),
                       read_topic("a", ACL_LITERAL),  read_topic("abc", ACL_PREFIXED)};
    assert_int_equal(create(&k, acls, 6), KE_NONE);
    assert_int_equal(k.records.count, 5);
    assert_int_equal(create(&k, acls, 6), KE_NONE);
    assert_int_equal(k.records.count, 0);
    filter filters[] = {on_topic("ab", ACL_PATTERN_MATCH), on_topic("ab", ACL_LITERAL)};
    struct kp_delete_acls_response out = delete_acls(&k, filters, 2);
    assert_int_equal(k.records.count, 3);
    assert_int_equal(out.filter_results[0].matching_acls_count, 3);
    assert_int_equal(out.filter_results[1].matching_acls_count, 1);
    assert_true(slice_equal_str(out.filter_results[1].matching_acls->resource_name, "ab"));
    cluster_fini(&k);
}

static void invalid_acls_are_refused(void **state)
{
    struct cluster k;
    cluster_init(&k);
    creation bad[8];
    for (int i = 0; i < 8; i++)
        bad[i] = read_topic("t", ACL_LITERAL);
    bad[0].resource_name = SLICE_LIT("");
    bad[1].resource_type = ACL_CLUSTER;
    bad[2].resource_pattern_type = ACL_PATTERN_MATCH;
    bad[3].principal = SLICE_LIT("alice");
    bad[4].host = SLICE_LIT("10.0.0.0/40");
    bad[5].operation = ACL_OPERATION_ANY;
    bad[6].permission_type = -3;
    bad[7].resource_type = 100;
    for (int i = 0; i < 8; i++) {
        assert_int_equal(create(&k, &bad[i], 1), KE_INVALID_REQUEST);
        assert_int_equal(k.records.count, 0);
    }
    cluster_fini(&k);
}

static void a_change_that_exceeds_one_batch_is_refused_whole(void **state)
{
    struct cluster k;
    cluster_init(&k);
    creation *acls = arena_alloc(&k.arena, (CONTROLLER_RECORDS_MAX + 1) * sizeof *acls);
    for (int i = 0; i <= CONTROLLER_RECORDS_MAX; i++)
        acls[i] = read_topic(arena_printf(&k.arena, "t%d", i), i ? ACL_LITERAL : ACL_PREFIXED);
    assert_int_equal(create(&k, acls, CONTROLLER_RECORDS_MAX + 1), KE_POLICY_VIOLATION);
    assert_int_equal(create(&k, acls + 1, CONTROLLER_RECORDS_MAX), KE_NONE);
    assert_int_equal(create(&k, acls, 1), KE_NONE);
    filter filters[] = {on_topic(NULL, ACL_PATTERN_ANY), on_topic(NULL, ACL_LITERAL)};
    struct kp_delete_acls_response out = delete_acls(&k, filters, 2);
    assert_int_equal(out.filter_results[0].error_code, KE_INVALID_REQUEST);
    assert_int_equal(out.filter_results[1].error_code, KE_NONE);
    assert_int_equal(k.records.count, CONTROLLER_RECORDS_MAX);
    cluster_fini(&k);
}

TEST_GROUP("acls")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_acl_is_stored_once_and_removed_once),
        cmocka_unit_test(invalid_acls_are_refused),
        cmocka_unit_test(a_change_that_exceeds_one_batch_is_refused_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
