// SPDX-License-Identifier: Apache-2.0
// Words of commands that people paste.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/shell_word.h"
#include "tests/unit/test_group.h"

static void an_ordinary_path_stays_as_it_is(void **state)
{
    assert_string_equal(SHELL_WORD("/var/lib/kraft/orders-0"), "/var/lib/kraft/orders-0");
}

static void what_a_shell_would_expand_or_split_is_quoted(void **state)
{
    assert_string_equal(SHELL_WORD(""), "''");
    assert_string_equal(SHELL_WORD("~/a*"), "'~/a*'");
    assert_string_equal(SHELL_WORD("/team's $(x)"), "'/team'\\''s $(x)'");
    assert_string_equal(SHELL_WORD("caf\xc3\xa9"), "'caf\xc3\xa9'");
}

static void what_a_terminal_would_not_show_is_escaped(void **state)
{
    assert_string_equal(SHELL_WORD("a\n1"), "'a'$'\\012''1'");
    assert_string_equal(SHELL_WORD("\xe9"), "''$'\\351'''");
    assert_string_equal(SHELL_WORD("\xc2\x9b"), "''$'\\302'''$'\\233'''");
}

static void an_operand_with_a_dash_becomes_its_option(void **state)
{
    assert_string_equal(SHELL_OPERAND("group", "a-b"), "a-b");
    assert_string_equal(SHELL_OPERAND("group", "-a b"), "--group='-a b'");
}

static void a_word_is_never_cut(void **state)
{
    char path[SHELL_WORD_BYTES + 1] = {0};
    memset(path, '/', SHELL_WORD_BYTES);
    assert_string_equal(SHELL_WORD(path), "NAME");
    assert_string_equal(SHELL_WORD(path + 1), path + 1);
}

TEST_GROUP("shell_word")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_ordinary_path_stays_as_it_is),
        cmocka_unit_test(what_a_shell_would_expand_or_split_is_quoted),
        cmocka_unit_test(what_a_terminal_would_not_show_is_escaped),
        cmocka_unit_test(an_operand_with_a_dash_becomes_its_option),
        cmocka_unit_test(a_word_is_never_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
