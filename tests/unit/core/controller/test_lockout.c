// SPDX-License-Identifier: Apache-2.0
// Which changes of credentials and ACLs would lock a node out, and which reports of logins count.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/config/endpoint.h"
#include "core/controller/security/access_trial.h"
#include "core/controller/security/controller_acls.h"
#include "core/controller/security/controller_scram.h"
#include "core/controller/security/lockout.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/security/authorizer.h"
#include "core/security/scram.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define USER SLICE_LIT("a node")
#define VOTER 100
#define NOT_REGISTERED 7

typedef struct kp_report_logins_request_login login;

static bool is_voter(void *data, node_id id)
{
    return id == VOTER;
}

// Deletes the credential if `password` is NULL. Each call uses another salt.
static int16_t set_password(struct cluster *k, const char *password, bool forced)
{
    uint64_t salt = cluster_random(k);
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct kp_alter_user_scram_credentials_request_scram_credential_deletion deletion = {
        .name = USER, .mechanism = SCRAM_SHA_256};
    struct kp_alter_user_scram_credentials_request_scram_credential_upsertion upsertion = {
        .name = USER,
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of(&salt, sizeof salt),
        .salted_password = slice_of(salted, scram_key_bytes(SCRAM_SHA_256))};
    assert_true(!password || scram_salt_password(SCRAM_SHA_256, slice_str(password), upsertion.salt,
                                                 SCRAM_ITERATIONS_MIN, salted));
    struct kp_alter_user_scram_credentials_request in = {.deletions = &deletion,
                                                         .deletions_count = !password,
                                                         .upsertions = &upsertion,
                                                         .upsertions_count = password != NULL};
    struct kp_alter_user_scram_credentials_response out;
    if (forced)
        kp_tag_add_flag(&in.unknown_tags, KP_TAG_FORCE, &k->arena);
    controller_alter_scram(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.results[0].error_code;
}

static login with_password(const struct cluster *k, enum node_listener_kind listener, const char *password)
{
    const struct image_scram *credential = image_scram(k->img, SCRAM_SHA_256, USER);
    return (login){.listener = (int8_t)listener,
                   .mechanism = SCRAM_SHA_256,
                   .user = USER,
                   .host = SLICE_LIT("10.0.0.1"),
                   .stamp = credential_stamp(credential),
                   .matches = credential_matches(credential, password)};
}

static int16_t report(struct cluster *k, node_id node, login l)
{
    const struct request_context sender = {.principal_name = USER, .client_host = SLICE_LIT("10.0.0.1")};
    const struct kp_report_logins_request in = {.node_id = node, .logins = &l, .logins_count = 1};
    struct kp_report_logins_response out;
    controller_report_logins(cluster_op(k), &sender, &in, &out, &k->records);
    cluster_commit(k);
    return out.error_code;
}

static bool can_log_in(const struct cluster *k, node_id node, enum node_listener_kind listener)
{
    struct node_login stored;
    assert_true(node_login_find(k->img, node, listener, &stored));
    return lockout_can_log_in(k->img, &stored);
}

static int16_t add_acl(struct cluster *k, const char *topic, enum acl_operation operation,
                       enum acl_permission permission)
{
    struct kp_create_acls_request_acl_creation acl = {.resource_type = topic ? ACL_TOPIC : ACL_CLUSTER,
                                                      .resource_name =
                                                          topic ? slice_str(topic) : ACL_CLUSTER_NAME,
                                                      .resource_pattern_type = ACL_LITERAL,
                                                      .principal = SLICE_LIT("User:*"),
                                                      .host = SLICE_LIT("*"),
                                                      .operation = (int8_t)operation,
                                                      .permission_type = (int8_t)permission};
    struct kp_create_acls_request in = {.creations = &acl, .creations_count = 1};
    struct kp_create_acls_response out = {0};
    controller_create_acls(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(k->records.count, out.results[0].error_code == KE_NONE);
    cluster_commit(k);
    return out.results[0].error_code;
}

static int set_up(void **state)
{
    struct cluster *k = *state = test_malloc(sizeof *k);
    cluster_init(k);
    k->authorizer = AUTHORIZER_DENIES;
    k->c.voters.has = is_voter;
    cluster_brokers(k, 1, 2);
    return set_password(k, "secret", false);
}

static int tear_down(void **state)
{
    cluster_fini(*state);
    test_free(*state);
    return 0;
}

static void a_password_that_the_controller_lacks_is_changed_only_by_force_and_repaired_without(void **state)
{
    struct cluster *k = *state;
    assert_int_equal(report(k, 1, with_password(k, TO_BROKERS, "secret")), KE_NONE);
    assert_int_equal(set_password(k, NULL, false), KE_POLICY_VIOLATION);
    assert_int_equal(set_password(k, "secret", false), KE_POLICY_VIOLATION);
    assert_true(can_log_in(k, 1, TO_BROKERS));
    assert_int_equal(set_password(k, "other", true), KE_NONE);
    assert_false(can_log_in(k, 1, TO_BROKERS));
    assert_int_equal(set_password(k, "secret", false), KE_NONE);
    assert_int_equal(report(k, 1, with_password(k, TO_BROKERS, "secret")), KE_NONE);
    assert_true(can_log_in(k, 1, TO_BROKERS));
}

static void the_same_password_with_a_new_salt_stays_good_for_a_node_that_is_down(void **state)
{
    struct cluster *k = *state;
    const struct scram_login own[NODE_LISTENER_KINDS] = {{SCRAM_SHA_256, "a node", "secret"}};
    k->opts.own_logins = own;
    assert_int_equal(report(k, 1, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(report(k, 2, with_password(k, TO_CONTROLLERS, "mistyped")), KE_NONE);
    login late = with_password(k, TO_CONTROLLERS, "secret");
    assert_int_equal(set_password(k, "other", false), KE_POLICY_VIOLATION);
    assert_int_equal(set_password(k, "secret", false), KE_NONE);
    assert_int_equal(report(k, 1, late), KE_INVALID_UPDATE_VERSION);
    assert_true(can_log_in(k, 1, TO_CONTROLLERS));
    assert_false(can_log_in(k, 2, TO_CONTROLLERS));
}

static void only_voters_and_registered_brokers_of_this_release_hold_a_credential(void **state)
{
    struct cluster *k = *state;
    struct kp_broker_registration_request *older = cluster_registration(k, 3, 103, NULL);
    older->features[older->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, older), KE_NONE);
    assert_int_equal(report(k, 3, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(report(k, NOT_REGISTERED, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(set_password(k, "other", false), KE_NONE);
    assert_int_equal(report(k, VOTER, with_password(k, TO_CONTROLLERS, "other")), KE_NONE);
    assert_int_equal(set_password(k, NULL, false), KE_POLICY_VIOLATION);
}

static void a_malformed_report_stores_nothing(void **state)
{
    struct cluster *k = *state;
    login bad[4];
    for (size_t i = 0; i < 4; i++)
        bad[i] = with_password(k, TO_BROKERS, "secret");
    bad[0].listener = NODE_LISTENER_KINDS;
    bad[1].mechanism = -1;
    bad[2].guard = GUARD_ACLS_OR_NONE + 1;
    bad[3].host = SLICE_LIT("two words");
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(report(k, 1, bad[i]), KE_INVALID_REQUEST);
        assert_int_equal(k->records.count, 0);
    }
}

static void a_restarting_broker_keeps_its_rights_protected(void **state)
{
    struct cluster *k = *state;
    login l = {.listener = TO_BROKERS, .user = USER, .host = SLICE_LIT(""), .guard = GUARD_ACLS_OR_NONE};
    assert_int_equal(report(k, 1, l), KE_NONE);
    l.user = SLICE_LIT("");
    l.guard = GUARD_UNKNOWN;
    assert_int_equal(report(k, 1, l), KE_NONE);
    assert_int_equal(add_acl(k, NULL, ACL_ALTER, ACL_ALLOW), KE_POLICY_VIOLATION);
    assert_int_equal(add_acl(k, "*", ACL_DESCRIBE, ACL_DENY), KE_POLICY_VIOLATION);
    assert_int_equal(add_acl(k, "*", ACL_READ, ACL_ALLOW), KE_NONE);
}

static void a_broker_keeps_its_rights_on_each_topic(void **state)
{
    struct cluster *k = *state;
    struct kp_create_topics_response created;
    controller_create_topics(cluster_op(k), cluster_topic(k, "letters", 1, 1), true, &created, &k->records);
    config_record_add(&k->records, CONFIG_RESOURCE_TOPIC, SLICE_LIT("letters"),
                      SLICE_LIT("errors.deadletterqueue.group.enable"), SLICE_LIT("true"));
    cluster_commit(k);
    login l = {.listener = TO_BROKERS, .user = USER, .host = SLICE_LIT(""), .guard = GUARD_ACLS_OR_NONE};
    assert_int_equal(report(k, 1, l), KE_NONE);
    assert_int_equal(add_acl(k, "letters", ACL_READ, ACL_ALLOW), KE_POLICY_VIOLATION);
    assert_int_equal(add_acl(k, "letters", ACL_WRITE, ACL_ALLOW), KE_NONE);
    assert_int_equal(add_acl(k, "letters", ACL_DESCRIBE, ACL_DENY), KE_POLICY_VIOLATION);
}

static void the_first_acl_of_an_ordinary_topic_is_accepted(void **state)
{
    struct cluster *k = *state;
    struct kp_create_topics_response created;
    controller_create_topics(cluster_op(k), cluster_topic(k, "orders", 1, 1), true, &created, &k->records);
    cluster_commit(k);
    login l = {.listener = TO_BROKERS, .user = USER, .host = SLICE_LIT(""), .guard = GUARD_ACLS_OR_NONE};
    assert_int_equal(report(k, 1, l), KE_NONE);
    assert_int_equal(add_acl(k, "orders", ACL_ALTER_CONFIGS, ACL_ALLOW), KE_NONE);
}

static void super_users_and_rights_that_are_lacking_already_refuse_nothing(void **state)
{
    struct cluster *k = *state;
    struct authorizer authorizer = {.super_users = SLICE_LIT("User:a node"), .allow_if_no_acl = true};
    k->opts.authorizer = &authorizer;
    assert_int_equal(report(k, 1, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(add_acl(k, NULL, ACL_CREATE, ACL_ALLOW), KE_NONE);
    authorizer.super_users = SLICE_LIT("");
    assert_int_equal(add_acl(k, NULL, ACL_CLUSTER_ACTION, ACL_DENY), KE_NONE);
    assert_int_equal(add_acl(k, NULL, ACL_CREATE, ACL_DENY), KE_POLICY_VIOLATION);
}

static void call_as_user(struct cluster *k)
{
    static struct request_context caller;
    caller = (struct request_context){.principal_name = USER, .client_host = SLICE_LIT("10.0.0.1")};
    k->c.caller = &caller;
}

static void the_last_super_user_keeps_its_own_login(void **state)
{
    struct cluster *k = *state;
    struct authorizer authorizer = {.super_users = SLICE_LIT("User:a node; User:deleted")};
    k->opts.authorizer = &authorizer;
    call_as_user(k);
    assert_int_equal(set_password(k, NULL, false), KE_POLICY_VIOLATION);
    assert_int_equal(set_password(k, "other", false), KE_NONE);
    authorizer.super_users = SLICE_LIT("User:a node;User:CN=ops");
    assert_int_equal(set_password(k, NULL, false), KE_NONE);
}

static void the_first_acl_may_leave_the_cluster_to_super_users_but_not_to_nobody(void **state)
{
    struct cluster *k = *state;
    struct authorizer authorizer = {.allow_if_no_acl = true};
    k->opts.authorizer = &authorizer;
    call_as_user(k);
    assert_int_equal(add_acl(k, NULL, ACL_DESCRIBE, ACL_ALLOW), KE_POLICY_VIOLATION);
    authorizer.super_users = SLICE_LIT("User:root");
    assert_int_equal(add_acl(k, NULL, ACL_ALL, ACL_DENY), KE_POLICY_VIOLATION);
    assert_int_equal(add_acl(k, NULL, ACL_DESCRIBE, ACL_ALLOW), KE_NONE);
}

static int16_t set_limit(struct cluster *k, const char *broker, const char *key, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {.name = slice_str(key),
                                                                           .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = CONFIG_RESOURCE_BROKER,
        .resource_name = slice_str(broker),
        .configs = &config,
        .configs_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(
        cluster_op(k),
        &(struct kp_incremental_alter_configs_request){.resources = &resource, .resources_count = 1}, &out,
        &k->records);
    assert_int_equal(k->records.count, out.responses[0].error_code == KE_NONE);
    cluster_commit(k);
    return out.responses[0].error_code;
}

static void one_broker_stays_open_to_the_caller(void **state)
{
    struct cluster *k = *state;
    call_as_user(k);
    assert_int_equal(set_limit(k, "", "max.connections", "1"), KE_POLICY_VIOLATION);
    assert_int_equal(set_limit(k, "", "listener.name.plaintext.max.connections", "0"), KE_POLICY_VIOLATION);
    assert_int_equal(set_limit(k, "", "listener.name.other.max.connections", "0"), KE_NONE);
    assert_int_equal(set_limit(k, "", "max.connections.per.ip.overrides", "10.0.0.1:0"), KE_POLICY_VIOLATION);
    assert_int_equal(set_limit(k, "", "max.connections.per.ip.overrides", "10.0.0.2:5"), KE_NONE);
    assert_int_equal(set_limit(k, "", "max.connections.per.ip", "0"), KE_POLICY_VIOLATION);
    assert_int_equal(set_limit(k, "", "max.connections.per.ip.overrides", "gateway:5"), KE_NONE);
    assert_int_equal(set_limit(k, "", "max.connections.per.ip", "0"), KE_NONE);
    assert_int_equal(set_limit(k, "1", "max.connections", "0"), KE_NONE);
    assert_int_equal(set_limit(k, "2", "max.connections", "0"), KE_POLICY_VIOLATION);
}

static void a_trial_changes_nothing_and_refuses_what_is_malformed_or_too_much(void **state)
{
    struct cluster *k = *state;
    static const uint8_t deletion[] = {2, 7, 'a', ' ', 'n', 'o', 'd', 'e', SCRAM_SHA_256, 0, 1, 0};
    struct kp_try_access_changes_request_step steps[ACCESS_TRIAL_ACL_STEPS_MAX + 2] = {
        {.api_key = KP_API_ALTER_USER_SCRAM_CREDENTIALS, .body = slice_of(deletion, sizeof deletion)}};
    struct kp_try_access_changes_request in = {.steps = steps, .steps_count = 2};
    struct kp_try_access_changes_response out;
    const struct kp_try_access_changes_request_step bad[] = {
        steps[0],
        {.api_key = KP_API_CREATE_ACLS, .version = 3, .body = SLICE_LIT("x")},
        {.api_key = KP_API_DELETE_ACLS, .version = 99},
        {.api_key = KP_API_DELETE_TOPICS, .version = 1}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        steps[1] = bad[i];
        controller_try_access_changes(cluster_op(k), &in, &out, &k->records);
        assert_int_equal(out.error_code, KE_INVALID_REQUEST);
        assert_int_equal(out.step, 1);
        assert_int_equal(k->records.count, 0);
        assert_non_null(image_scram(k->c.image, SCRAM_SHA_256, USER));
    }
    in.steps_count = ACCESS_TRIAL_ACL_STEPS_MAX + 2;
    controller_try_access_changes(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.error_code, KE_MESSAGE_TOO_LARGE);
}

static int16_t remove_all_acls(struct cluster *k)
{
    struct kp_delete_acls_request_delete_acls_filter all = {.resource_type_filter = ACL_RESOURCE_ANY,
                                                            .pattern_type_filter = ACL_PATTERN_ANY,
                                                            .operation = ACL_OPERATION_ANY,
                                                            .permission_type = ACL_PERMISSION_ANY};
    struct kp_delete_acls_request in = {.filters = &all, .filters_count = 1};
    struct kp_delete_acls_response out = {0};
    controller_delete_acls(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.filter_results[0].error_code;
}

static void the_default_does_not_take_the_place_of_the_last_administrator(void **state)
{
    struct cluster *k = *state;
    struct authorizer authorizer = {.allow_if_no_acl = true};
    k->opts.authorizer = &authorizer;
    assert_true(lockout_nobody_can_grant(cluster_op(k)));
    assert_int_equal(add_acl(k, NULL, ACL_ALL, ACL_ALLOW), KE_NONE);
    assert_false(lockout_nobody_can_grant(cluster_op(k)));
    call_as_user(k);
    assert_int_equal(remove_all_acls(k), KE_POLICY_VIOLATION);
    authorizer.super_users = SLICE_LIT("user:root");
    assert_int_equal(remove_all_acls(k), KE_POLICY_VIOLATION);
    authorizer.super_users = SLICE_LIT("User:root");
    assert_int_equal(remove_all_acls(k), KE_NONE);
    assert_false(lockout_nobody_can_grant(cluster_op(k)));
}

static void nobody_is_a_stranger_until_every_broker_has_reported(void **state)
{
    struct cluster *k = *state;
    const struct request_context node = {.principal_name = USER, .security_protocol = SECURITY_SASL_SSL};
    struct request_context guest = {.principal_name = SLICE_LIT("guest"), .security_protocol = SECURITY_SSL};
    assert_int_equal(report(k, 1, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(node_standing_of(k->img, NULL, TO_CONTROLLERS, &node), STANDING_NODE);
    assert_int_equal(node_standing_of(k->img, NULL, TO_CONTROLLERS, &guest), STANDING_POSSIBLE);
    assert_int_equal(report(k, 2, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    assert_int_equal(node_standing_of(k->img, NULL, TO_CONTROLLERS, &guest), STANDING_STRANGER);
    assert_int_equal(node_standing_of(k->img, NULL, TO_BROKERS, &node), STANDING_POSSIBLE);
    guest.security_protocol = SECURITY_PLAINTEXT;
    assert_int_equal(node_standing_of(k->img, NULL, TO_CONTROLLERS, &guest), STANDING_NODE);
}

static enum node_standing standing_of(const struct cluster *k, const char *name)
{
    const struct request_context caller = {.principal_name = slice_str(name),
                                           .security_protocol = SECURITY_SSL};
    return node_standing_of(k->img, &(struct controller_voters){.has = is_voter}, TO_CONTROLLERS, &caller);
}

static void call_by_default(struct cluster *k, const char *name)
{
    static struct authorizer open = {.allow_if_no_acl = true};
    static struct request_context caller;
    caller = (struct request_context){
        .principal_name = slice_str(name), .client_host = SLICE_LIT("10.0.0.1"), .authorizer = &open};
    k->c.caller = &caller;
}

static void register_controller(struct cluster *k, node_id id, int16_t release)
{
    struct kp_controller_registration_request_feature feature = {.name = SLICE_LIT(FEATURE_RELEASE),
                                                                 .max_supported_version = release};
    const struct kp_controller_registration_request in = {
        .controller_id = id, .incarnation_id = uuid_number(7), .features = &feature, .features_count = 1};
    struct kp_controller_registration_response out;
    controller_register_controller(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.error_code, KE_NONE);
    cluster_commit(k);
}

static void a_voter_that_is_upgraded_after_the_brokers_keeps_its_place(void **state)
{
    struct cluster *k = *state;
    for (node_id id = 1; id <= 2; id++)
        assert_int_equal(report(k, id, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    register_controller(k, NOT_REGISTERED, RELEASE_STOCK);
    assert_int_equal(standing_of(k, "voter"), STANDING_STRANGER);
    register_controller(k, VOTER, RELEASE_STOCK);
    assert_int_equal(standing_of(k, "voter"), STANDING_POSSIBLE);
    call_by_default(k, "voter");
    register_controller(k, VOTER, RELEASE_CURRENT);
    assert_int_equal(standing_of(k, "voter"), STANDING_NODE);
    assert_int_equal(standing_of(k, "guest"), STANDING_STRANGER);
}

static void a_broker_that_went_back_may_return_with_another_login(void **state)
{
    struct cluster *k = *state;
    for (node_id id = 1; id <= 3; id++)
        assert_int_equal(report(k, id, with_password(k, TO_CONTROLLERS, "secret")), KE_NONE);
    struct kp_broker_registration_request *older = cluster_registration(k, 3, 103, NULL);
    older->features[older->features_count - 1].max_supported_version = RELEASE_STOCK;
    assert_int_equal(cluster_register(k, older), KE_NONE);
    assert_int_equal(standing_of(k, "renamed"), STANDING_POSSIBLE);
    call_by_default(k, "renamed");
    assert_int_equal(cluster_register(k, cluster_registration(k, 3, 103, NULL)), KE_NONE);
    assert_int_equal(standing_of(k, "renamed"), STANDING_NODE);
    assert_int_equal(standing_of(k, "guest"), STANDING_STRANGER);
}

static void add_tokens(struct cluster *k, int count)
{
    (void)cluster_op(k);
    for (int i = 0; i < count; i++)
        record_list_add(&k->records, METADATA_DELEGATION_TOKEN, 0)->body.delegation_token =
            (struct kp_delegation_token_record){.owner = SLICE_LIT("User:a node"),
                                                .requester = SLICE_LIT("User:b"),
                                                .token_id = slice_str(arena_printf(&k->arena, "%d", i))};
    cluster_commit(k);
}

static void a_user_goes_with_all_of_its_tokens_or_not_at_all(void **state)
{
    struct cluster *k = *state;
    add_tokens(k, CONTROLLER_RECORDS_MAX - 1);
    assert_int_equal(set_password(k, NULL, false), KE_NONE);
    assert_null(image_token(k->img, SLICE_LIT("7")));
    assert_int_equal(set_password(k, "secret", false), KE_NONE);
    add_tokens(k, CONTROLLER_RECORDS_MAX);
    assert_int_equal(set_password(k, NULL, false), KE_POLICY_VIOLATION);
    assert_non_null(image_token(k->img, SLICE_LIT("7")));
    assert_non_null(image_scram(k->img, SCRAM_SHA_256, USER));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("lockout")
{
    const struct CMUnitTest tests[] = {
        TEST(a_password_that_the_controller_lacks_is_changed_only_by_force_and_repaired_without),
        TEST(the_same_password_with_a_new_salt_stays_good_for_a_node_that_is_down),
        TEST(only_voters_and_registered_brokers_of_this_release_hold_a_credential),
        TEST(a_malformed_report_stores_nothing),
        TEST(a_restarting_broker_keeps_its_rights_protected),
        TEST(a_broker_keeps_its_rights_on_each_topic),
        TEST(the_first_acl_of_an_ordinary_topic_is_accepted),
        TEST(super_users_and_rights_that_are_lacking_already_refuse_nothing),
        TEST(the_last_super_user_keeps_its_own_login),
        TEST(the_first_acl_may_leave_the_cluster_to_super_users_but_not_to_nobody),
        TEST(the_default_does_not_take_the_place_of_the_last_administrator),
        TEST(nobody_is_a_stranger_until_every_broker_has_reported),
        TEST(a_voter_that_is_upgraded_after_the_brokers_keeps_its_place),
        TEST(a_broker_that_went_back_may_return_with_another_login),
        TEST(a_user_goes_with_all_of_its_tokens_or_not_at_all),
        TEST(one_broker_stays_open_to_the_caller),
        TEST(a_trial_changes_nothing_and_refuses_what_is_malformed_or_too_much),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
