// SPDX-License-Identifier: Apache-2.0
// Subscription patterns: RE2 syntax, whole-name matching, and patterns that would stall a backtracking
// matcher.
#include "core/group/pattern.h"
#include "tests/unit/core/group/fixture.h"

static enum pattern_result match(const char *text, const char *name)
{
    struct errmsg why;
    struct pattern *p = pattern_compile(slice_str(text), &why);
    if (!p)
        fail_msg("%s: %s", text, why.text);
    enum pattern_result result = pattern_match(p, slice_str(name));
    pattern_free(p);
    return result;
}

static void the_whole_name_must_match(void **state)
{
    static const char *const matching[] = {".*",
                                           "^logs\\..*$",
                                           "logs|logs.eu1",
                                           ".*?",
                                           "(?i)LOGS.+",
                                           "(?:\\w+\\.)+eu\\d{1,3}",
                                           "(?P<n>logs).eu1",
                                           "(^a$)|(^logs.*)",
                                           "[[:alpha:]]+[.*+(?=]eu1",
                                           "\\Qlogs.\\E\\p{L}+1",
                                           "[^]]+",
                                           "\\Alogs\\b.*\\z"};
    static const char *const others[] = {"logs", "eu1", "logs.eu", "LOGS.*", "logs.eu12", "x|logs"};
    for (size_t i = 0; i < sizeof matching / sizeof *matching; i++)
        assert_int_equal(match(matching[i], "logs.eu1"), PATTERN_MATCH);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_int_equal(match(others[i], "logs.eu1"), PATTERN_NO_MATCH);
}

static void what_only_re2_allows_is_accepted(void **state)
{
    static const char *const patterns[] = {"[\\w-.]+",     "[[:alnum:]-_.]+", "[\\pL-\\d-.]+", "[.a-z1\\-.]+",
                                           "[:\\w.\\-:]+", "[\\w-[..]+",      "(^*logs.*1$?)"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        assert_int_equal(match(patterns[i], "logs.eu-1"), PATTERN_MATCH);
        assert_int_equal(match(patterns[i], "logs eu"), PATTERN_NO_MATCH);
    }
}

static void what_re2_lacks_is_refused(void **state)
{
    static const char *const refused[] = {"[",
                                          "(",
                                          "a)",
                                          "*",
                                          "a\\",
                                          "(?!a).*",
                                          "(?<=a)b",
                                          "(a)\\1",
                                          "(?>a)",
                                          "a++",
                                          "a{2}+",
                                          "(a(?1))",
                                          "(?R)",
                                          "(*UTF)a",
                                          "a{1001}",
                                          "(?P=n)",
                                          "((a{900}b){900}){900}"};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct errmsg why = {""};
        if (pattern_compile(slice_str(refused[i]), &why) || why.text[0] == '\0')
            fail_msg("%s is not refused with a reason", refused[i]);
    }
}

static void exponential_patterns_finish(void **state)
{
    char name[250] = {0};
    memset(name, 'a', sizeof name - 2);
    name[sizeof name - 2] = '-';
    assert_int_equal(match("(a+)+$", name), PATTERN_NO_MATCH);
    assert_int_equal(match("(a|aa)*[bc]", name), PATTERN_NO_MATCH);
    assert_int_equal(match("(.*a){20}-", name), PATTERN_MATCH);
    assert_int_equal(match("(?:a*|b*|c*){900}", name), PATTERN_TOO_COMPLEX);
}

static void a_list_of_many_names_is_not_too_complex(void **state)
{
    struct strbuf list = {0};
    for (int i = 0; i < 1000; i++)
        strbuf_printf(&list, "%sorders-%d", i > 0 ? "|" : "", i);
    assert_int_equal(match(strbuf_text(&list), "orders-999"), PATTERN_MATCH);
    strbuf_fini(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_whole_name_must_match),
        cmocka_unit_test(what_only_re2_allows_is_accepted),
        cmocka_unit_test(what_re2_lacks_is_refused),
        cmocka_unit_test(exponential_patterns_finish),
        cmocka_unit_test(a_list_of_many_names_is_not_too_complex),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
