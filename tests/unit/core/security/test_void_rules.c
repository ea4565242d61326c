// SPDX-License-Identifier: Apache-2.0
// Which ACLs and quotas are named as matching nothing, and which unusual ones are not.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/acl_index.h"
#include "core/security/acl.h"
#include "core/security/quota.h"
#include "core/security/void_rules.h"
#include "tests/unit/test_group.h"

static struct image_acl acl_on(enum acl_resource type, const char *name, enum acl_operation operation)
{
    return (struct image_acl){.resource_type = (int8_t)type,
                              .resource = slice_str(name),
                              .pattern_type = ACL_LITERAL,
                              .principal = SLICE_LIT("User:app"),
                              .host = SLICE_LIT("*"),
                              .operation = (int8_t)operation,
                              .permission = ACL_DENY};
}

// `words` NULL: nothing is found.
static void expect(const struct void_findings *found, const char *input, const char *words)
{
    if (found->count != (words != NULL) || (words && !strstr(found->sentences[0], words)))
        fail_msg("'%s' has %d findings: %s", input, found->count, found->sentences[0]);
}

static void expect_of_acls(const struct image_acl *acls, size_t count, const char *input, const char *words)
{
    struct void_findings found = {0};
    void_rules_check_acls(acls, count, &found);
    expect(&found, input, words);
}

static void principals_are_checked(void **state)
{
    (void)state;
    static const char *const cases[][2] = {{"User:*", NULL},
                                           {"User:ANONYMOUS", NULL},
                                           {"User:Jo Doe", NULL},
                                           {"User:HOST$@EXAMPLE.COM", NULL},
                                           {"User:kafka/host@REALM", NULL},
                                           {"User:CN=*.example.com,O=Shop\\, Inc.", NULL},
                                           {"User:auth0|5f7c", NULL},
                                           {"User:system:serviceaccount:shop:app", NULL},
                                           {"User:", "no name"},
                                           {"user:app", "exactly 'User:'"},
                                           {"Group:ops", "exactly 'User:'"},
                                           {" User:app", "exactly 'User:'"},
                                           {"User: app", "space"},
                                           {"User:app ", "space"},
                                           {"User:app\r", "invisible"},
                                           {"User:app\u00a0", "invisible"},
                                           {"User:\"app\"", "quotes"},
                                           {"User:a,b", "one name"},
                                           {"User:a, User:b", "one name"},
                                           {"User:CN=a;User:CN=b", "one name"},
                                           {"User:User:app", "Remove it"},
                                           {"User:app-*", "literally"},
                                           {"User:CN=*", "literally"},
                                           {"User:$USER", "placeholder"},
                                           {"User:{{ .Values.user }}", "placeholder"},
                                           {"User:<name>", "placeholder"},
                                           {"User:anonymous", "ANONYMOUS"},
                                           {"User:CN=app, O=Shop", "subject"},
                                           {"User:/O=Shop/CN=app", "subject"},
                                           {"User:CN = app", "subject"},
                                           {"User:cn=app", "subject"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct image_acl acl = acl_on(ACL_TOPIC, "t", ACL_READ);
        acl.principal = slice_str(cases[i][0]);
        expect_of_acls(&acl, 1, cases[i][0], cases[i][1]);
    }
}

static void resources_are_checked(void **state)
{
    (void)state;
    static const struct {
        enum acl_resource type;
        enum acl_pattern pattern;
        const char *name, *words;
    } cases[] = {{ACL_TOPIC, ACL_LITERAL, "*", NULL},
                 {ACL_TOPIC, ACL_PREFIXED, ".", NULL},
                 {ACL_GROUP, ACL_LITERAL, "night shift:1", NULL},
                 {ACL_GROUP, ACL_LITERAL, "shop.App$Reader", NULL},
                 {ACL_USER, ACL_PREFIXED, "User:", NULL},
                 {ACL_USER, ACL_LITERAL, "User:app", NULL},
                 {ACL_CLUSTER, ACL_LITERAL, "kafka-cluster", NULL},
                 {ACL_TOPIC, ACL_PREFIXED, "*", "literally"},
                 {ACL_TOPIC, ACL_LITERAL, "a/b", "cannot exist"},
                 {ACL_TOPIC, ACL_LITERAL, ".", "cannot exist"},
                 {ACL_TOPIC, ACL_LITERAL, "a|b", "cannot exist"},
                 {ACL_GROUP, ACL_LITERAL, "app-*", "literally"},
                 {ACL_GROUP, ACL_PREFIXED, "^app", "literally"},
                 {ACL_GROUP, ACL_LITERAL, "a;b", "one name"},
                 {ACL_GROUP, ACL_LITERAL, "app-$ENV", "placeholder"},
                 {ACL_TRANSACTIONAL_ID, ACL_LITERAL, "tx-.+", "literally"},
                 {ACL_DELEGATION_TOKEN, ACL_LITERAL, "${ID}", "placeholder"},
                 {ACL_USER, ACL_LITERAL, "app", "exactly 'User:'"},
                 {ACL_USER, ACL_LITERAL, "User:*", "literally"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct image_acl acl = acl_on(cases[i].type, cases[i].name, ACL_ALL);
        acl.pattern_type = (int8_t)cases[i].pattern;
        expect_of_acls(&acl, 1, cases[i].name, cases[i].words);
    }
}

static void the_unspecified_address_is_no_host(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"10.0.0.1", NULL}, {"0.0.0.0/0", NULL}, {"0.0.0.0", "no client"}, {"::", "no client"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct image_acl acl = acl_on(ACL_TOPIC, "t", ACL_READ);
        acl.host = slice_str(cases[i][0]);
        expect_of_acls(&acl, 1, cases[i][0], cases[i][1]);
    }
}

static void an_operation_is_named_unless_it_is_meant_for_another_resource(void **state)
{
    (void)state;
    const struct image_acl acls[] = {acl_on(ACL_GROUP, "g", ACL_WRITE), acl_on(ACL_TOPIC, "t", ACL_WRITE),
                                     acl_on(ACL_GROUP, "g", ACL_READ), acl_on(ACL_TOPIC, "t", ACL_READ)};
    expect_of_acls(acls, 1, "write to a group", "WRITE on a group");
    expect_of_acls(acls, 2, "write to a group and a topic", "WRITE on a group");
    expect_of_acls(acls, 4, "read and write both", NULL);
}

static void a_long_name_is_cut_between_characters(void **state)
{
    (void)state;
    char name[1002] = "*";
    for (size_t i = 1; i + 2 < sizeof name; i += 2) {
        name[i] = '\xc3';
        name[i + 1] = '\xa9';
    }
    const struct image_acl acl = acl_on(ACL_TRANSACTIONAL_ID, name, ACL_WRITE);
    expect_of_acls(&acl, 1, name, "\u00e9...' is taken literally");
    expect_of_acls(&acl, 1, name, "for all.");
}

static void quotas_are_checked(void **state)
{
    (void)state;
    static const char *const cases[][3] = {
        {QUOTA_ENTITY_USER, "CN=app,O=Shop", NULL},  {QUOTA_ENTITY_CLIENT, "default", NULL},
        {QUOTA_ENTITY_IP, "10.0.0.1", NULL},         {QUOTA_ENTITY_USER, "User:app", "Remove it"},
        {QUOTA_ENTITY_USER, "*", "<default>"},       {QUOTA_ENTITY_USER, "default", "<default>"},
        {QUOTA_ENTITY_USER, "CN%3Dapp", "decoding"}, {QUOTA_ENTITY_CLIENT, "app-*", "literally"},
        {QUOTA_ENTITY_CLIENT, "a,b", "one name"},    {QUOTA_ENTITY_IP, "0.0.0.0", "no client"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct void_findings found = {0};
        void_rules_check_quota(slice_str(cases[i][0]), slice_str(cases[i][1]), &found);
        expect(&found, cases[i][1], cases[i][2]);
    }
}

TEST_GROUP("void_rules")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(principals_are_checked),
        cmocka_unit_test(resources_are_checked),
        cmocka_unit_test(the_unspecified_address_is_no_host),
        cmocka_unit_test(an_operation_is_named_unless_it_is_meant_for_another_resource),
        cmocka_unit_test(a_long_name_is_cut_between_characters),
        cmocka_unit_test(quotas_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
