// SPDX-License-Identifier: Apache-2.0
// Changes of configs and ACLs that a mirror asks for, and that arrive late or twice.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/security/controller_acls.h"
#include "core/controller/mirror/controller_copies.h"
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/mirror/copied.h"
#include "core/protocol/copied_change.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/commit_mirror_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/security/acl.h"
#include "core/security/authorizer.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define MIRROR SLICE_LIT("dr")
#define PEER SLICE_LIT("peer")
#define NAME SLICE_LIT("x") // of the topic, the group and each row
#define VERSION 5           // of the mirror when the round began

static struct cluster *k;

static void set_mirror(enum mirror_state state, int64_t version)
{
    (void)cluster_op(k);
    mirror_write(
        &k->records,
        &(struct mirror){.name = MIRROR, .state = state, .version = version, .source_cluster = PEER});
    cluster_commit(k);
}

static int start(void **state)
{
    static struct cluster one;
    cluster_init(k = &one);
    k->authorizer = AUTHORIZER_DENIES;
    cluster_brokers(k, 1, 1);
    set_mirror(MIRROR_MIRRORING, VERSION);
    return 0;
}

static int stop(void **state)
{
    cluster_fini(k);
    return 0;
}

static struct kp_unknown_tags tags_of(enum copied_kind kind, int64_t version, struct slice value)
{
    struct kp_unknown_tags tags = {0};
    kp_tag_add_copied_change(
        &tags, &(struct copied_change){MIRROR, VERSION, (int8_t)kind, version, NAME, value}, &k->arena);
    return tags;
}

static int64_t row_version(enum copied_kind kind)
{
    return copied_version(k->img, PEER, &(struct copied_row){.kind = kind, .name = NAME}, &k->arena);
}

static int copy_topic_config(int64_t version, const char *key, const char *value)
{
    struct kp_commit_mirror_request_config config = {.name = slice_str(key), .value = slice_str(value)};
    struct kp_commit_mirror_request_topic topic = {.name = NAME,
                                                   .partitions = 1,
                                                   .configs = &config,
                                                   .configs_count = 1,
                                                   .unknown_tags = tags_of(COPIED_TOPIC, version, NAME)};
    const struct kp_commit_mirror_request in = {
        .name = MIRROR, .version = VERSION, .topics = &topic, .topics_count = 1};
    struct kp_commit_mirror_response out = {0};
    controller_commit_mirror(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.results_count > 0 ? out.results[0].error_code : out.error_code;
}

static int copy_group_config(int64_t version, const char *key, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {.name = slice_str(key),
                                                                           .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource group = {
        .resource_type = CONFIG_RESOURCE_GROUP,
        .resource_name = NAME,
        .configs = &config,
        .configs_count = 1,
        .unknown_tags = tags_of(COPIED_GROUP, version, NAME)};
    const struct kp_incremental_alter_configs_request in = {.resources = &group, .resources_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.responses[0].error_code;
}

static int create_acl(struct kp_unknown_tags tags)
{
    struct kp_create_acls_request_acl_creation acl = {.resource_type = ACL_TOPIC,
                                                      .resource_name = NAME,
                                                      .resource_pattern_type = ACL_LITERAL,
                                                      .principal = SLICE_LIT("User:a"),
                                                      .host = SLICE_LIT("*"),
                                                      .operation = ACL_READ,
                                                      .permission_type = ACL_ALLOW,
                                                      .unknown_tags = tags};
    struct kp_create_acls_response out;
    controller_create_acls(cluster_op(k),
                           &(struct kp_create_acls_request){.creations = &acl, .creations_count = 1}, &out,
                           &k->records);
    cluster_commit(k);
    return out.results[0].error_code;
}

static int delete_acls(struct kp_unknown_tags tags)
{
    struct kp_delete_acls_request_delete_acls_filter all = {.resource_type_filter = ACL_RESOURCE_ANY,
                                                            .pattern_type_filter = ACL_PATTERN_ANY,
                                                            .operation = ACL_OPERATION_ANY,
                                                            .permission_type = ACL_PERMISSION_ANY,
                                                            .unknown_tags = tags};
    struct kp_delete_acls_response out;
    controller_delete_acls(cluster_op(k),
                           &(struct kp_delete_acls_request){.filters = &all, .filters_count = 1}, &out,
                           &k->records);
    cluster_commit(k);
    return out.filter_results[0].error_code;
}

static int found(const struct image_acl *acl, void *data)
{
    return 1;
}

static bool has_acl(void)
{
    return image_acl_each(k->img, found, NULL) != 0;
}

static void a_config_is_stored_with_its_row_or_not_at_all(void **state)
{
    static const struct {
        int (*copy)(int64_t version, const char *key, const char *value);
        enum copied_kind kind;
        int8_t type;
        const char *key;
    } kinds[] = {{copy_topic_config, COPIED_TOPIC, CONFIG_RESOURCE_TOPIC, "retention.ms"},
                 {copy_group_config, COPIED_GROUP, CONFIG_RESOURCE_GROUP, "share.delivery.count.limit"}};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const char *key = kinds[i].key;
        assert_int_equal(kinds[i].copy(1, key, "3"), KE_NONE);
        assert_int_equal(kinds[i].copy(2, key, "4"), KE_NONE);
        assert_int_equal(kinds[i].copy(1, key, "3"), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(kinds[i].copy(2, key, "5"), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(kinds[i].copy(3, "", "6"), KE_INVALID_REQUEST);
        assert_int_equal(row_version(kinds[i].kind), 2);
        assert_true(slice_equal_str(image_config_value(k->img, kinds[i].type, NAME, slice_str(key)), "4"));
    }
}

static void a_round_that_has_missed_a_late_change_does_not_replace_its_row(void **state)
{
    assert_int_equal(copy_group_config(1, "share.delivery.count.limit", "3"), KE_NONE);
    for (int64_t version = 1; version <= 2; version++) {
        (void)cluster_op(k);
        copied_write(&k->records, k->img, PEER,
                     &(struct copied_row){COPIED_GROUP, NAME, SLICE_LIT(""), version, SLICE_LIT("other")});
        assert_int_equal(k->records.count, version - 1);
        cluster_commit(k);
    }
}

static void a_late_grant_does_not_undo_a_revocation(void **state)
{
    assert_int_equal(create_acl(tags_of(COPIED_ACL, 1, NAME)), KE_NONE);
    assert_int_equal(row_version(COPIED_ACL), 1);
    assert_int_equal(delete_acls(tags_of(COPIED_ACL, 1, SLICE_NULL)), KE_INVALID_UPDATE_VERSION);
    assert_true(has_acl());
    assert_int_equal(delete_acls(tags_of(COPIED_ACL, 2, SLICE_LIT(""))), KE_NONE);
    assert_int_equal(create_acl(tags_of(COPIED_ACL, 1, NAME)), KE_INVALID_UPDATE_VERSION);
    assert_false(has_acl());
}

static void a_grant_that_outlives_its_row_brings_it_back_for_the_next_round_to_revoke(void **state)
{
    assert_int_equal(create_acl(tags_of(COPIED_ACL, 1, NAME)), KE_NONE);
    assert_int_equal(delete_acls(tags_of(COPIED_ACL, 2, SLICE_NULL)), KE_NONE);
    assert_int_equal(row_version(COPIED_ACL), 0);
    assert_int_equal(create_acl(tags_of(COPIED_ACL, 1, NAME)), KE_NONE);
    assert_int_equal(row_version(COPIED_ACL), 1);
}

static void nothing_is_copied_once_the_mirror_is_promoted_or_changed(void **state)
{
    for (int changed = 0; changed < 2; changed++) {
        set_mirror(changed ? MIRROR_MIRRORING : MIRROR_PROMOTED, VERSION + changed);
        assert_int_equal(create_acl(tags_of(COPIED_ACL, 1, NAME)), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(copy_group_config(1, "share.delivery.count.limit", "3"), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(k->records.count, 0);
    }
    assert_false(has_acl());
}

static void only_a_caller_with_cluster_action_can_act_for_a_mirror(void **state)
{
    struct authorizer authorizer = {0};
    struct request_context caller = {.principal_type = SLICE_LIT("User"),
                                     .principal_name = SLICE_LIT("a"),
                                     .authorizer = &authorizer,
                                     .acls = k->img};
    struct kp_unknown_tags tags = tags_of(COPIED_GROUP, 1, NAME);
    struct controller *c = cluster_op(k);
    c->caller = &caller;
    assert_int_equal(copies__check_change(c, &tags).code, KE_CLUSTER_AUTHORIZATION_FAILED);
    caller.super_user = true;
    assert_int_equal(copies__check_change(c, &tags).code, KE_NONE);
    c->caller = NULL;
}

static void a_malformed_tag_is_refused(void **state)
{
    struct kp_unknown_tags whole = tags_of(COPIED_ACL, 1, SLICE_NULL);
    struct slice value = kp_tag_get(&whole, KP_TAG_COPIED_CHANGE);
    for (size_t len = 1; len < value.len; len++) {
        struct kp_unknown_tags cut = {0};
        kp_tag_add(&cut, KP_TAG_COPIED_CHANGE, slice_of(value.data, len), &k->arena);
        assert_int_not_equal(create_acl(cut), KE_NONE);
    }
    assert_int_equal(create_acl(tags_of(COPIED_KINDS, 1, NAME)), KE_INVALID_REQUEST);
    assert_false(has_acl());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

TEST_GROUP("copied_changes")
{
    const struct CMUnitTest tests[] = {
        TEST(a_config_is_stored_with_its_row_or_not_at_all),
        TEST(a_round_that_has_missed_a_late_change_does_not_replace_its_row),
        TEST(a_late_grant_does_not_undo_a_revocation),
        TEST(a_grant_that_outlives_its_row_brings_it_back_for_the_next_round_to_revoke),
        TEST(nothing_is_copied_once_the_mirror_is_promoted_or_changed),
        TEST(only_a_caller_with_cluster_action_can_act_for_a_mirror),
        TEST(a_malformed_tag_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
