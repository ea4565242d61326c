// SPDX-License-Identifier: Apache-2.0
// The syntax of .proto files, the built-in types, and what serializers write before a Protobuf message.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/decode/datum_json.h"
#include "core/decode/protobuf.h"
#include "tests/unit/test_group.h"

#define BYTES_MAX (1 << 20)
#define PROTO3 "syntax = 'proto3';"
#define EDITION "edition = '2023';"

static struct arena arena;

static int tear_down(void **state)
{
    arena_fini(&arena);
    return 0;
}

// The name of the message and its JSON, or else the problem.
static const char *read_data(const char *text, struct slice data)
{
    struct tree_builder b = {&arena, .bytes_left = BYTES_MAX};
    struct proto_file file = {.descriptor = proto_translate(&b, slice_str(text))};
    const struct proto_type *compiled = proto_compile(&b, &file, 1);
    const struct proto_type *type = b.problem ? NULL : proto_take_path(&b, compiled, &data);
    const struct datum *tree = proto_read(&b, type, data);
    if (b.problem || !type)
        return b.problem;
    struct strbuf json = {0};
    assert_true(datum_to_json(tree, BYTES_MAX, &json));
    const char *result = arena_printf(&arena, SLICE_FMT " %s", SLICE_ARG(type->name), json.data);
    strbuf_fini(&json);
    return result;
}
#define assert_read(text, data, expected) assert_string_equal(read_data(text, SLICE_LIT(data)), expected)

static void names_may_be_wrapped_around_their_dots(void **state)
{
    assert_read(
        "package a\n.b. /* c */ c; message M { a.b\n    .c.M.N x = 1; repeated . a.b.c. // d\n M y = 2;"
        "map<string, M\n.N> z = 3; message N { optional int32 n = 1; } }",
        "\0\x0a\2\x08\7\x12\0\x1a\4\x12\2\x08\1",
        "a.b.c.M {\"x\":{\"n\":7},\"y\":[{\"y\":[],\"z\":{}}],\"z\":{\"\":{\"n\":1}}}");
}

static void a_group_in_an_extension_counts_as_a_message(void **state)
{
    const char *text = "message A { extensions 1 to max [verification = UNVERIFIED]; }"
                       "extend A { optional group G = 1 { optional int32 g = 1; } optional int32 e = 2; }"
                       "message B { extend .A { repeated group H = 3 {} } message C {} }";
    assert_read(text, "\2\2\x08\1", "G {\"g\":1}");
    assert_read(text, "\2\4", "B {}");
    assert_read(text, "\4\4\2", "B.C {}");
}

static void editions_say_which_fields_show_their_zero(void **state)
{
    assert_read(
        EDITION
        "message M { int32 a = 1; int32 b = 2 [deprecated = true, features.field_presence = IMPLICIT];"
        "int32 c = 3 [(other) = { field_presence: IMPLICIT, list: [1, 2] }]; }",
        "\0", "M {\"b\":0}");
    assert_read(EDITION
                "message M { string a = 1; int32 b = 2 [features.field_presence = EXPLICIT]; M m = 3;"
                "int32 c = 4 [features = { field_presence: LEGACY_REQUIRED }]; oneof o { int32 d = 5; } }"
                "option features.field_presence = IMPLICIT; option features.enum_type = OPEN;",
                "\0", "M {\"a\":\"\"}");
}

static void keywords_can_be_names(void **state)
{
    assert_read("message M { local message = 1; export enum = 2; export message N {} }"
                "local enum local { extend = 1; extensions = 2; } message export {}",
                "\0\x08\2\x12\0", "M {\"message\":\"extensions\",\"enum\":{}}");
}

static void the_head_of_a_file_has_several_forms(void **state)
{
    assert_read("\xef\xbb\xbf" PROTO3 "message M { int32 a = 1; }", "\0", "M {\"a\":0}");
    assert_read("syntax = \"proto\" '3';; import weak 'a'; import option 'b' 'c'; option (x).y = { a: '};' b "
                "{ c: -1.5 } };"
                "service S { rpc R(M) returns (M) {} } message M { int32 a = 0x0000000000000001; }",
                "\0", "M {\"a\":0}");
    assert_read("struct M {}", "\0", "the .proto file has an unexpected 'struct'");
    assert_read("import 'a", "\0", "it ends too early");
    assert_read("message M { a.", "\0", "the .proto file ends too early");
}

static void built_in_types_need_no_file(void **state)
{
    assert_read(PROTO3
                "package google.shop; message M { google.type.DayOfWeek day = 1; type.Interval open = 2;"
                ".google.type.PhoneNumber.ShortCode code = 3; google.type.PhoneNumber.None none = 4; }",
                "\0\x08\5\x12\4\x0a\2\x08\1\x1a\3\x12\1x",
                "google.shop.M {\"day\":\"FRIDAY\",\"open\":{\"start_time\":{\"seconds\":1,\"nanos\":0}},"
                "\"code\":{\"region_code\":\"\",\"number\":\"x\"}}");
    assert_read(PROTO3 "package google.type; message M { Date date = 1; } message Date { int32 own = 1; }",
                "\0\x0a\0", "google.type.M {\"date\":{\"own\":0}}");
}

static void a_message_is_chosen_by_indexes_or_by_name(void **state)
{
    const char *text = "package p; message A { message B {} message C {} } message AB {} message B { "
                       "optional int32 b = 1; }";
    assert_read(text, "\3\x0a\1B\x08\7", "p.B {\"b\":7}");
    assert_read(text, "\3\x0a\1C", "p.A.C {}");
    assert_read(text, "\6\x0a\4p.AB", "p.AB {}");
    assert_read(text, "\3\x0a\1B\2\4\x08\7", "p.B {\"b\":7}"); // both
    assert_read(text, "\1\2\x08\7", "p.B {\"b\":7}");          // not as zigzag
    assert_read(text, "\3\x0a\1D", "it names a message that the schema does not have");
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

TEST_GROUP("proto_files")
{
    const struct CMUnitTest tests[] = {
        TEST(names_may_be_wrapped_around_their_dots),    TEST(a_group_in_an_extension_counts_as_a_message),
        TEST(editions_say_which_fields_show_their_zero), TEST(keywords_can_be_names),
        TEST(the_head_of_a_file_has_several_forms),      TEST(built_in_types_need_no_file),
        TEST(a_message_is_chosen_by_indexes_or_by_name)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
