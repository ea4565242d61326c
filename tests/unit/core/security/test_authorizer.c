// SPDX-License-Identifier: Apache-2.0
// The authorizer against a brute-force model and Apache Kafka's recorded decisions, and its log lines.
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/hash.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "tests/unit/test_group.h"

// Puts an ACL under a number, or with NULL removes it.
static void set_acl(struct image **image, size_t number, const struct image_acl *acl)
{
    struct uuid id = {.b = {1}};
    memcpy(id.b + 1, &number, sizeof number);
    struct metadata_record r = {.type = METADATA_REMOVE_ACCESS_CONTROL_ENTRY,
                                .body.remove_access_control_entry.id = id};
    if (acl) {
        r.type = METADATA_ACCESS_CONTROL_ENTRY;
        r.body.access_control_entry = acl_record_of(acl);
        r.body.access_control_entry.id = id;
    }
    struct errmsg msg;
    struct image_builder *b = image_builder_create(*image);
    assert_int_equal(image_replay(b, &r, image_offset(*image) + 1, 1, &msg), 0);
    image_unref(*image);
    *image = image_builder_finish(b);
}

static struct request_context caller(struct authorizer *a, const struct image *image, struct slice principal,
                                     struct slice host)
{
    struct acl_principal p = acl_principal_parse(principal);
    struct request_context ctx = {.principal_type = p.type, .principal_name = p.name, .client_host = host};
    authorizer_attach(a, image, &ctx);
    return ctx;
}

// ---- the model

#define SLOTS 40
#define LONG_NAME "abcdefghijabcdefghijabcdefghijabcdefghijabcdefghijabcdefghijabcdefghij"
#define PICK(seed, array) ((array)[hash_u64(++*(seed)) % (sizeof(array) / sizeof *(array))])

static struct image_acl random_acl(uint64_t *seed)
{
    static const char *const names[] = {"a", "ab", "abc", "ac", "b", "*", "*a", "#a", "#b", LONG_NAME};
    static const char *const principals[] = {"User:a", "User:a:b", "User:*", "Group:a", "Group:*"};
    static const char *const hosts[] = {"*", "10.0.0.1", "10.0.0.2"};
    static const int8_t types[] = {ACL_TOPIC, ACL_GROUP};
    static const int8_t patterns[] = {ACL_LITERAL, ACL_PREFIXED};
    static const int8_t operations[] = {ACL_ALL, ACL_READ, ACL_CREATE, ACL_DESCRIBE};
    static const int8_t permissions[] = {ACL_ALLOW, ACL_ALLOW, ACL_DENY};
    struct image_acl acl = {0};
    acl.resource = slice_str(PICK(seed, names));
    acl.principal = slice_str(PICK(seed, principals));
    acl.host = slice_str(PICK(seed, hosts));
    acl.resource_type = PICK(seed, types);
    acl.pattern_type = PICK(seed, patterns);
    acl.operation = PICK(seed, operations);
    acl.permission = PICK(seed, permissions);
    return acl;
}

static bool equal_or(struct slice rule, struct slice asked, const char *wildcard)
{
    return slice_equal(rule, asked) || slice_equal_str(rule, wildcard);
}

static bool model_allows(const struct image_acl *acls, const struct image_acl *q, bool by_default)
{
    bool allowed = false;
    for (const struct image_acl *a = acls; a < acls + SLOTS; a++) {
        if (a->resource_type != q->resource_type)
            continue;
        bool prefix =
            strncmp((const char *)q->resource.data, (const char *)a->resource.data, a->resource.len) == 0;
        if (a->pattern_type == ACL_PREFIXED ? !prefix : !equal_or(a->resource, q->resource, "*"))
            continue;
        by_default = false;
        if (!equal_or(a->principal, q->principal, "User:*") || !equal_or(a->host, q->host, "*"))
            continue;
        bool named = a->operation == ACL_ALL || a->operation == q->operation;
        if (a->permission == ACL_DENY && named)
            return false;
        allowed |= a->permission == ACL_ALLOW &&
                   (named || (a->operation == ACL_READ && q->operation == ACL_DESCRIBE));
    }
    return allowed || by_default;
}

static void decisions_equal_the_model_while_acls_come_and_go(void **state)
{
    struct image_acl acls[SLOTS] = {0};
    struct image *image = image_empty();
    uint64_t seed = 0;
    for (int round = 0; round < 5000; round++) {
        struct image *before = image_ref(image);
        size_t slot = hash_u64(++seed) % SLOTS;
        struct image_acl next =
            acls[slot].resource_type && round % 4 ? (struct image_acl){0} : random_acl(&seed);
        set_acl(&image, slot, next.resource_type ? &next : NULL);
        assert_false(acl_index_unchanged(before, image));
        for (int i = 0; i < 20; i++) { // on the older image, which the change must not affect
            struct authorizer a = {.allow_if_no_acl = i % 2};
            struct image_acl q = random_acl(&seed);
            struct request_context ctx = caller(&a, before, q.principal, q.host);
            assert_int_equal(authorize(&ctx, (enum acl_operation)q.operation,
                                       (enum acl_resource)q.resource_type, q.resource),
                             model_allows(acls, &q, a.allow_if_no_acl));
        }
        acls[slot] = next;
        image_unref(before);
    }
    image_unref(image);
}

// ---- single rules

static void only_super_users_pass_before_the_acls_are_loaded(void **state)
{
    struct authorizer a = {.super_users = SLICE_LIT("User:root; User:CN=n,O=x ;"), .allow_if_no_acl = true};
    const char *principals[] = {"User:root", "User:CN=n,O=x", "User:CN=n", "Group:root", "User:"};
    for (int i = 0; i < 5; i++) {
        struct request_context ctx = caller(&a, NULL, slice_str(principals[i]), SLICE_LIT("::1"));
        assert_int_equal(authorize(&ctx, ACL_READ, ACL_TOPIC, SLICE_LIT("t")), i < 2);
        assert_int_equal(authorize_any(&ctx, ACL_NO_ALTERNATIVE, ACL_WRITE, ACL_TOPIC), i < 2);
    }
}

static void hosts_are_compared_as_addresses(void **state)
{
    const struct {
        const char *host, *client;
        bool matches;
    } cases[] = {
        {"::1", "0:0:0:0:0:0:0:1", true},    {"10.0.0.5", "::ffff:10.0.0.5", true},
        {"10.0.0.9/25", "10.0.0.127", true}, {"10.0.0.9/25", "10.0.0.128", false},
        {"0.0.0.0/0", "::1", false},         {"fd00::/8", "fd12::7", true},
        {"10.0.0.0/33", "10.0.0.0", false},  {"10.0.0.0/", "10.0.0.0", false},
        {"localhost", "127.0.0.1", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(acl_host_matches(slice_str(cases[i].host), slice_str(cases[i].client)),
                         cases[i].matches);
}

static mono_us now;
static int lines;
static bool reported_suppressed;

static mono_us test_clock(struct node *node)
{
    return now;
}

static void count_line(struct log_sink *sink, const struct log_line *line)
{
    lines++;
    reported_suppressed |= strcmp(line->fields, "count=950") == 0;
}

static void a_flood_of_denials_is_counted_and_does_not_hide_other_users(void **state)
{
    struct log_sink log = {.write = count_line, .level = LOG_LEVEL_INFO};
    struct authorizer a = {.log = &log, .clock = test_clock};
    struct request_context noisy = caller(&a, NULL, SLICE_LIT("User:noisy"), SLICE_LIT("::1"));
    struct request_context other = caller(&a, NULL, SLICE_LIT("User:other"), SLICE_LIT("::1"));
    for (int i = 0; i < 1000; i++)
        assert_false(authorize(&noisy, ACL_READ, ACL_TOPIC, SLICE_LIT("t")));
    assert_int_equal(lines, 50);
    assert_false(authorize_quiet(&other, ACL_READ, ACL_TOPIC, SLICE_LIT("t")));
    assert_false(authorize(&other, ACL_READ, ACL_TOPIC, SLICE_LIT("t")));
    assert_int_equal(lines, 51);
    now += 60000000;
    assert_false(authorize(&noisy, ACL_READ, ACL_TOPIC, SLICE_LIT("t")));
    assert_true(reported_suppressed);
}

static void names_cannot_forge_audit_fields(void **state)
{
    assert_string_equal(AUDIT_TEXT(SLICE_LIT("orders")), "orders");
    assert_string_equal(AUDIT_TEXT(SLICE_LIT("a\" by=root\n\0")), "\"a\\x22 by=root\\x0a\\x00\"");
    const char zeros[1000] = "";
    assert_non_null(strstr(AUDIT_TEXT(slice_of(zeros, sizeof zeros)), "\\x00...\""));
}

static void the_default_hands_identities_and_secrets_only_to_nodes(void **state)
{
    struct authorizer a = {.allow_if_no_acl = true};
    struct image *image = image_empty();
    struct request_context ctx = caller(&a, image, SLICE_LIT("User:a"), SLICE_LIT("10.0.0.1"));
    for (ctx.standing = STANDING_CLIENT; ctx.standing <= STANDING_NODE; ctx.standing++) {
        bool is_node = ctx.standing == STANDING_NODE;
        assert_true(authorize(&ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME));
        assert_int_equal(authorize_explicit(&ctx, ACL_ALTER), is_node);
        assert_int_equal(authorize(&ctx, ACL_CREATE_TOKENS, ACL_USER, SLICE_LIT("User:b")), is_node);
        assert_int_equal(authorize(&ctx, ACL_DESCRIBE, ACL_DELEGATION_TOKEN, SLICE_LIT("id")), is_node);
        assert_int_equal(authorize(&ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME),
                         ctx.standing != STANDING_STRANGER);
    }
    image_unref(image);
}

// ---- Kafka's decisions

static struct slice text_at(const json_t *row, size_t i)
{
    return slice_str(json_string_value(json_array_get(row, i)));
}

static int8_t code_at(const json_t *row, size_t i, enum acl_field field)
{
    return acl_code_parse(field, json_string_value(json_array_get(row, i)));
}

static int count_differences(struct authorizer *a, const struct image *image, const json_t *questions)
{
    int differences = 0;
    for (size_t i = 0; i < json_array_size(questions); i++) {
        const json_t *q = json_array_get(questions, i);
        struct request_context ctx = caller(a, image, text_at(q, 0), text_at(q, 1));
        enum acl_operation operation = (enum acl_operation)code_at(q, 2, ACL_FIELD_OPERATION);
        enum acl_resource resource = (enum acl_resource)code_at(q, 3, ACL_FIELD_RESOURCE);
        struct slice name = text_at(q, 4);
        bool allowed = slice_is_null(name) ? authorize_any(&ctx, ACL_NO_ALTERNATIVE, operation, resource)
                                           : authorize(&ctx, operation, resource, name);
        bool expected = json_is_true(json_array_get(q, json_array_size(q) - 1));
        if (resource == ACL_USER || resource == ACL_DELEGATION_TOKEN) { // here only Kafka's default allows
            struct acl_decision d =
                slice_is_null(name)
                    ? authorizer_decide_need(&ctx, &(struct acl_need){operation, resource, .scope = NEED_ANY})
                    : authorizer_decide(&ctx, operation, resource, name);
            assert_int_not_equal(d.rule, RULE_DEFAULT_ALLOW);
            allowed = allowed || d.rule == RULE_NEEDS_GRANT;
        }
        differences += allowed != expected;
    }
    return differences;
}

static bool agrees(const json_t *set)
{
    struct authorizer a = {.super_users = slice_str(json_string_value(json_object_get(set, "super_users"))),
                           .allow_if_no_acl = json_is_true(json_object_get(set, "allow_if_none"))};
    struct image *image = image_empty();
    const json_t *r;
    for (size_t i = 0; (r = json_array_get(json_object_get(set, "acls"), i)) != NULL; i++)
        set_acl(&image, i,
                &(struct image_acl){.permission = code_at(r, 0, ACL_FIELD_PERMISSION),
                                    .principal = text_at(r, 1),
                                    .host = text_at(r, 2),
                                    .operation = code_at(r, 3, ACL_FIELD_OPERATION),
                                    .resource_type = code_at(r, 4, ACL_FIELD_RESOURCE),
                                    .pattern_type = code_at(r, 5, ACL_FIELD_PATTERN),
                                    .resource = text_at(r, 6)});
    int named = count_differences(&a, image, json_object_get(set, "ask"));
    int any = count_differences(&a, image, json_object_get(set, "ask_any"));
    image_unref(image);
    // Kafka compares addresses as text, so it misses one client of an abbreviated IPv6 host.
    const char *what = json_string_value(json_object_get(set, "what"));
    int expected = strcmp(what, "host ::1") == 0 || strcmp(what, "host 2001:db8::1") == 0 ||
                   strcmp(what, "host ::ffff:10.0.0.5") == 0;
    if (named == expected && any <= expected)
        return true;
    print_message("%s: %d and %d differences\n", what, named, any);
    return false;
}

static void decisions_equal_kafkas(void **state)
{
    char path[1024];
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/vectors/acls.jsonl", shared ? shared : ".");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    int sets = 0;
    int agreed = 0;
    for (json_t *set; (set = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; sets++) {
        agreed += agrees(set);
        json_decref(set);
    }
    assert_true(sets > 0 && feof(file));
    (void)fclose(file);
    assert_int_equal(agreed, sets);
}

TEST_GROUP("authorizer")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decisions_equal_the_model_while_acls_come_and_go),
        cmocka_unit_test(only_super_users_pass_before_the_acls_are_loaded),
        cmocka_unit_test(the_default_hands_identities_and_secrets_only_to_nodes),
        cmocka_unit_test(hosts_are_compared_as_addresses),
        cmocka_unit_test(a_flood_of_denials_is_counted_and_does_not_hide_other_users),
        cmocka_unit_test(names_cannot_forge_audit_fields),
        cmocka_unit_test(decisions_equal_kafkas),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
