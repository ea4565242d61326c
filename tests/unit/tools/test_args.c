// SPDX-License-Identifier: Apache-2.0
// The command-line parser: operands, letters, singular nouns and units.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "core/base/quantity.h"
#include "tools/cli/args.h"
#include "tests/unit/test_group.h"

static const struct args_option options[] = {
    {"topic", "NAME", ""},      {"partition", "N", ""},        {"idle", "MS", ""},
    {"timeout", "SECONDS", ""}, {"size", "BYTES", ""},         {"wait", "[SECONDS]", ""},
    {"yes", NULL, ""},          {"tag", "NAME", "repeatable"}, {0},
};
static const struct args_command delete = {
    .name = "topics delete", .purpose = "", .options = options, .positional = "TOPIC..."};
static const struct args_command explain = {
    .name = "explain", .purpose = "", .options = options, .positional = "TOPIC [PARTITION]"};
static const struct args_command move = {
    .name = "move", .purpose = "", .options = options, .positional = "TOPIC", .refuses_repeats = true};
static const struct args_program program = {
    .name = "test",
    .purpose = "",
    .footer = "",
    .commands = (const struct args_command *const[]){&delete, &explain, &move, NULL},
    .options = (const struct args_option[]){{"output,o", "table|json", ""}, {0}},
    .letters = (const char *const[]){"topic,t", "partition,p", "wait,w", "yes,y", NULL},
    .decisive = (const char *const[]){"partition", NULL},
};

static struct args args;

static int parse(const char *line)
{
    static char text[200], *argv[32];
    int argc = 0;
    (void)snprintf(text, sizeof text, "test %s", line);
    for (char *rest = text; (argv[argc] = strsep(&rest, " "));)
        argc++;
    return args_parse(&args, &program, argc, argv);
}

// The options of a line that must be accepted, in order.
static const char *parsed(const char *line)
{
    static char text[200];
    assert_int_equal(parse(line), ARGS_RUN);
    size_t len = 0;
    text[0] = 0;
    for (const struct args_given *g = args.options; g < args.options + args.options_count; g++)
        len +=
            (size_t)snprintf(text + len, sizeof text - len, "%s%.*s=%s", len ? " " : "",
                             (int)strcspn(g->option->name, ","), g->option->name, g->value ? g->value : "");
    return text;
}

static int64_t number(const char *line, const char *name)
{
    int64_t value;
    assert_int_equal(parse(line), ARGS_RUN);
    return args_number(&args, name, 0, INT64_MAX, 99, &value) ? value : -1;
}

static void operands_fill_their_options(void **state)
{
    assert_string_equal(parsed("explain orders 3"), "topic=orders partition=3");
    assert_string_equal(parsed("explain --topic orders 3"), "topic=orders partition=3");
    assert_string_equal(parsed("topics delete a --topic b c"), "topic=b topic=a topic=c");
    assert_string_equal(parsed("topics delete -- --yes"), "topic=--yes");
    assert_int_equal(parse("explain orders 3 4"), ARGS_USAGE);
}

static void the_last_value_counts_unless_the_command_refuses_repeats(void **state)
{
    assert_string_equal(parsed("explain --topic a --yes --topic b"), "yes= topic=b");
    assert_string_equal(parsed("topics delete a b -p 1 -p 2"), "partition=2 topic=a topic=b");
    assert_int_equal(parse("move --topic a --topic b"), ARGS_USAGE);
    assert_int_equal(parse("move a -p 1 -p 2"), ARGS_USAGE);
    assert_string_equal(parsed("move a -p 1 -p 1 --idle 1 --idle 2"), "partition=1 idle=2 topic=a");
    assert_string_equal(parsed("move a --tag x --tag y -w 5 -w"), "tag=x tag=y wait= topic=a");
    assert_int_equal(parse("explain --topic a --topic a -o json -o table"), ARGS_RUN);
    assert_true(args_is(&args, "output", "table"));
}

static void letters_and_singular_nouns_are_accepted(void **state)
{
    assert_string_equal(parsed("-o json topic delete -yt a -p3"), "output=json yes= topic=a partition=3");
    assert_string_equal(parsed("explain -t=a -o=json"), "topic=a output=json");
    assert_int_equal(parse("topi delete a"), ARGS_USAGE);
    assert_int_equal(parse("explai a"), ARGS_USAGE);
}

static void a_short_option_is_not_taken_for_a_missing_name(void **state)
{
    assert_int_equal(parse("topics delete --topic -p 3"), ARGS_USAGE);
    assert_int_equal(parse("topics delete -t -y"), ARGS_USAGE);
    assert_string_equal(parsed("topics delete --topic -p"), "topic=-p");
    assert_string_equal(parsed("topics delete -t -5"), "topic=-5");
}

static void a_number_in_brackets_may_be_left_out(void **state)
{
    assert_string_equal(parsed("explain --wait orders"), "wait= topic=orders");
    assert_int_equal(number("explain --wait", "wait"), 99);
    assert_int_equal(number("explain --wait 2m orders", "wait"), 120);
    assert_int_equal(number("explain --wait=5", "wait"), 5);
    assert_int_equal(number("explain -w 1h -y", "wait"), 3600);
}

static void numbers_take_the_units_of_their_placeholder(void **state)
{
    assert_int_equal(number("explain --idle 7d", "idle"), 604800000);
    assert_int_equal(number("explain --idle 250", "idle"), 250);
    assert_int_equal(number("explain --timeout 1m30s", "timeout"), 90);
    assert_int_equal(number("explain --timeout 1500ms", "timeout"), -1);
    assert_int_equal(number("explain --size 64KiB", "size"), 65536);
    assert_int_equal(number("explain --size 2h", "size"), -1);
    assert_int_equal(number("explain --partition 1s", "partition"), -1);
}

static void quantities_are_exact_or_refused(void **state)
{
    int64_t value;
    assert_true(quantity_duration("1w1d1h1m1.005s1ms", &value) && value == 694861006);
    assert_true(quantity_duration("P1DT2M", &value) && value == 86520000);
    assert_true(quantity_duration_any_case("1H30M", &value) && value == 5400000);
    assert_true(quantity_bytes("1.5TiB/s", "/s", &value) && value == INT64_C(3) << 39);
    assert_true(quantity_duration("7days", &value) && value == 604800000);
    assert_true(quantity_duration("1 Hour 30 Min", &value) && value == 5400000);
    assert_true(quantity_duration("5 milliseconds", &value) && value == 5);
    assert_true(quantity_bytes("2 gb", "", &value) && value == 2000000000);
    assert_true(quantity_bytes("512 bytes", "", &value) && value == 512);
    static const char *const durations[] = {"1 month", "6 M",   "1 000 ms", "7 ",  "2 days ago", "",
                                            "7",       "d",     "-1d",      "7dd", "1y",         "P1M",
                                            "0x1p1s",  "1e30d", "0.1ms",    "6M"};
    for (size_t i = 0; i < sizeof durations / sizeof *durations; i++)
        assert_false(quantity_duration(durations[i], &value));
    static const char *const sizes[] = {"10Mb", "1 0", "", "MB", "-1", "1XB", "1MB/s", "0.5", "9999999TB"};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
        assert_false(quantity_bytes(sizes[i], "", &value));
}

TEST_GROUP("args")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operands_fill_their_options),
        cmocka_unit_test(the_last_value_counts_unless_the_command_refuses_repeats),
        cmocka_unit_test(letters_and_singular_nouns_are_accepted),
        cmocka_unit_test(a_short_option_is_not_taken_for_a_missing_name),
        cmocka_unit_test(a_number_in_brackets_may_be_left_out),
        cmocka_unit_test(numbers_take_the_units_of_their_placeholder),
        cmocka_unit_test(quantities_are_exact_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
