// SPDX-License-Identifier: Apache-2.0
// Subscription patterns: RE2 syntax, whole-name matching, and patterns that would stall a backtracking
// matcher.
#include "core/group/pattern.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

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
    assert_int_equal(match("(?:a*|b*|c*|d*|e*|f*|g*|h*){900}", name), PATTERN_TOO_COMPLEX);
}

static void a_list_of_many_names_is_not_too_complex(void **state)
{
    struct strbuf list = {0};
    for (int i = 0; i < 1000; i++)
        strbuf_printf(&list, "%sorders-%d", i > 0 ? "|" : "", i);
    assert_int_equal(match(strbuf_text(&list), "orders-999"), PATTERN_MATCH);
    strbuf_fini(&list);
}

static void a_list_of_anchored_names_is_not_too_complex(void **state)
{
    struct strbuf list = {0};
    for (int i = 0; i < 2048; i++)
        strbuf_printf(&list, "%s(^t-%d$)", i > 0 ? "|" : "", i);
    assert_int_equal(match(strbuf_text(&list), "t-2047"), PATTERN_MATCH);
    assert_int_equal(match(strbuf_text(&list), "t-2048"), PATTERN_NO_MATCH);
    strbuf_fini(&list);
}

// The padding moves every character of the name onto the border between two pieces.
static void the_result_does_not_depend_on_the_pieces(void **state)
{
    static const struct {
        const char *text;
        bool matches;
    } cases[] = {{"ab\\.c", true},
                 {"ab", false},
                 {"ab$\\.c", false},
                 {"ab\\.c$", true},
                 {"a\\Bb\\b\\.\\bc\\b", true},
                 {"a\\bb\\.c", false},
                 {"ab\\B\\.c", false},
                 {"a^b\\.c", false},
                 {".{4}", true},
                 {"[a-c.]{5}", false},
                 {"(?:a|ab|ab\\.c)", true},
                 {".*x", false},
                 {"ab\\z.*", false},
                 {"(?:ab)+\\.?c?", true},
                 {"\\w+?\\W\\w", true}};
    for (int padding = 1; padding < 20; padding++) {
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            char text[64];
            char name[64];
            (void)snprintf(text, sizeof text, "-{%d}%s", padding, cases[i].text);
            (void)snprintf(name, sizeof name, "%.*sab.c", padding, "--------------------");
            if ((match(text, name) == PATTERN_MATCH) != cases[i].matches)
                fail_msg("%s on %s", text, name);
        }
    }
}

static void a_long_name_is_matched_in_many_steps(void **state)
{
    static char name[32001];
    memset(name, 'a', sizeof name - 1);
    struct pattern *p = pattern_compile(SLICE_LIT(".*a"), NULL);
    int steps = 1;
    enum pattern_result result;
    for (; (result = pattern_advance(p, slice_str(name))) == PATTERN_UNFINISHED; steps++)
        continue;
    assert_int_equal(result, PATTERN_MATCH);
    assert_in_range(steps, 1000, 32000);
    pattern_free(p);
}

static void utf8_patterns_match_characters(void **state)
{
    struct pattern *p = pattern_compile_utf8(SLICE_LIT("-*(?i)z.rich\u00c4"), NULL);
    assert_int_equal(pattern_match(p, SLICE_LIT("z\u00fcrich\u00e4")), PATTERN_MATCH);
    assert_int_equal(pattern_match(p, SLICE_LIT("------z\u00fcrich\u00e4")), PATTERN_MATCH);
    assert_int_equal(pattern_match(p, SLICE_LIT("zuerich\u00e4")), PATTERN_NO_MATCH);
    pattern_free(p);
    struct strbuf wide = {0};
    for (int i = 0; i < 1000; i++)
        strbuf_printf(&wide, "(?i)[a-\\x{10ffff}]");
    assert_null(pattern_compile_utf8(strbuf_slice(&wide), NULL));
    strbuf_fini(&wide);
}

TEST_GROUP("pattern")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_whole_name_must_match),
        cmocka_unit_test(what_only_re2_allows_is_accepted),
        cmocka_unit_test(what_re2_lacks_is_refused),
        cmocka_unit_test(exponential_patterns_finish),
        cmocka_unit_test(a_list_of_many_names_is_not_too_complex),
        cmocka_unit_test(a_list_of_anchored_names_is_not_too_complex),
        cmocka_unit_test(the_result_does_not_depend_on_the_pieces),
        cmocka_unit_test(a_long_name_is_matched_in_many_steps),
        cmocka_unit_test(utf8_patterns_match_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
