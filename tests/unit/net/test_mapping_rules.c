// SPDX-License-Identifier: Apache-2.0
// From a certificate's subject or a Kerberos principal to a user name.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <jansson.h>

#include "net/tls/mapping_rules.h"
#include "net/tls/subject.h"
#include "tests/unit/test_group.h"

static void assert_maps(const char *text, const char *subject, const char *expected)
{
    struct mapping_rules *rules;
    struct strbuf name = {0};
    assert_int_equal(mapping_rules_parse(text, &rules, NULL), 0);
    bool mapped = mapping_rules_apply(rules, slice_str(subject), &name);
    assert_string_equal(mapped ? strbuf_text(&name) : "(none)", expected ? expected : "(none)");
    strbuf_fini(&name);
    mapping_rules_free(rules);
}

static void assert_refused(const char *text, const char *reason)
{
    struct mapping_rules *rules;
    struct errmsg msg;
    assert_int_equal(mapping_rules_parse(text, &rules, &msg), ERR_INVALID);
    assert_non_null(strstr(msg.text, reason));
}

static void assert_subject(const char *hex, const char *expected)
{
    long len;
    uint8_t *der = OPENSSL_hexstr2buf(hex, &len);
    X509_NAME *name = d2i_X509_NAME(NULL, &(const uint8_t *){der}, len);
    struct strbuf text = {0};
    assert_non_null(name);
    subject_format(name, &text);
    assert_string_equal(strbuf_text(&text), expected);
    strbuf_fini(&text);
    X509_NAME_free(name);
    OPENSSL_free(der);
}

static void the_first_rule_that_matches_the_whole_subject_wins(void **state)
{
    const char *rules = "RULE:CN=(\\w+)/$1/U, RULE:CN=(?<n>.+),O=(x)?.*/${n}$2\\/$3/L";
    assert_maps(rules, "CN=ann", "ANN");
    assert_maps(rules, "CN=ZOË,O=a", "zoë/$3");
    assert_maps(rules, "O=a,CN=ann", NULL);
    assert_maps("RULE:.*?/-/", "aë", "-a-ë-");
}

static void a_rule_that_takes_too_long_does_not_fall_through(void **state)
{
    assert_maps("RULE:CN=(a|aa)+$/x/,DEFAULT", "CN=aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab",
                NULL);
}

static void bad_rules_are_refused_with_their_number(void **state)
{
    assert_refused("DEFAULT,RULE:a/b\\", "rule 2: write DEFAULT or RULE:");
    assert_refused("RULE:(/b/", "missing closing parenthesis");
    assert_refused("RULE:a/${b}/", "must name a group");
    assert_refused("RULE:a/b/ DEFAULT", "expected a comma");
}

static void a_value_cannot_end_the_subject_or_add_an_attribute(void **state)
{
    assert_subject("30123110300e06035504030c0761002c4f3d6220", "CN=a\\00\\,O\\=b\\ ");
}

static void check_vector(const json_t *row)
{
    const char *rules = json_string_value(json_object_get(row, "rules"));
    const json_t *names = json_object_get(row, "names");
    if (!rules)
        assert_subject(json_string_value(json_object_get(row, "subject_der")),
                       json_string_value(json_object_get(row, "name")));
    else if (!names)
        assert_refused(rules, "rule");
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *pair = json_array_get(names, i);
        assert_maps(rules, json_string_value(json_array_get(pair, 0)),
                    json_string_value(json_array_get(pair, 1)));
    }
}

static void rules_and_subjects_match_those_of_kafka(void **state)
{
    char path[4096];
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/vectors/principal_rules.jsonl", shared ? shared : "$KRAFT_SHARED");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("skipped: %s is absent\n", path);
        skip();
        return;
    }
    int rows = 0;
    for (json_t *row; (row = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)); json_decref(row), rows++)
        check_vector(row);
    (void)fclose(file);
    assert_true(rows >= 45);
}

static void kerberos_rules_give_a_simple_name_or_none(void **state)
{
    static const char *const cases[][3] = {
        {"DEFAULT", "alice@HOME", "alice"},
        {"DEFAULT", "kafka/host@HOME", "kafka"},
        {"DEFAULT", "alice@OTHER", ""},
        {"DEFAULT", "a/b/c@HOME", ""},
        {"DEFAULT", "alice\\@HOME@OTHER", ""},
        {"RULE:[1:$1@$0](.*@OTHER)s/@.*///L, DEFAULT", "Alice@OTHER", "alice"},
        {"RULE:[1:$1@$0](.*@OTHER)s/@.*///L, DEFAULT", "Alice@OTHERS", ""},
        {"RULE:[1:$1@$0](.*@OTHER)s/@.*///L, DEFAULT", "Alice@HOME", "Alice"},
        {"RULE:[1:$1@$0],DEFAULT", "alice@HOME", ""},
        {"RULE:[1:$1],RULE:[2:$2.$1]/U", "app/host@OTHER", "HOST.APP"},
        {"RULE:[1:$1]s/(a)/<$1>/", "banana@HOME", "b<a>nana"},
        {"RULE:[1:$1]s/a//g", "banana@HOME", "bnn"},
        {"RULE:[1:$1]s/a//g", "aaa@HOME", ""},
    };
    static const char *const malformed[] = {"RULE:[1:$2]",
                                            "RULE:[1:$]",
                                            "RULE:[1:$1](a",
                                            "RULE:[1:$1]s/a/$x/",
                                            "RULE:[1:$1]s/a/\\/",
                                            "RULE:[1:$1]s/a",
                                            "RULE:[",
                                            "RULE:a/b/",
                                            "DEFAULTS"};
    struct mapping_rules *rules;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct strbuf name = {0};
        assert_int_equal(mapping_rules_parse_kerberos(cases[i][0], &rules, NULL), 0);
        bool mapped = mapping_rules_apply_kerberos(rules, cases[i][1], "HOME", &name);
        assert_int_equal(mapped, cases[i][2][0] != '\0');
        assert_string_equal(mapped ? strbuf_text(&name) : "", cases[i][2]);
        strbuf_fini(&name);
        mapping_rules_free(rules);
    }
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_int_equal(mapping_rules_parse_kerberos(malformed[i], &rules, NULL), ERR_INVALID);
}

TEST_GROUP("mapping_rules")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_rule_that_matches_the_whole_subject_wins),
        cmocka_unit_test(a_rule_that_takes_too_long_does_not_fall_through),
        cmocka_unit_test(bad_rules_are_refused_with_their_number),
        cmocka_unit_test(a_value_cannot_end_the_subject_or_add_an_attribute),
        cmocka_unit_test(rules_and_subjects_match_those_of_kafka),
        cmocka_unit_test(kerberos_rules_give_a_simple_name_or_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
