// SPDX-License-Identifier: Apache-2.0
// Writing Avro and Protobuf from JSON: what reads back, what is refused and where, and the limits.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/decode/datum_json.h"
#include "core/decode/encoder.h"
#include "tests/unit/test_group.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
#define BYTES_MAX (1 << 20)

// JSON is written with single quotes here. `expected` is what reads back, or a refusal; NULL: `json` itself.
struct example {
    const char *schema, *json, *expected;
};

static struct {
    struct arena arena;
    struct schema schema;
    struct slice payload; // of the last success
    int latest_id;
    mono_us now;
} t;

static int tear_down(void **state)
{
    arena_fini(&t.arena);
    memset(&t, 0, sizeof t);
    return 0;
}

static struct slice requoted(const char *text)
{
    char *copy = arena_printf(&t.arena, "%s", text);
    for (char *at = copy; (at = strchr(at, '\''));)
        *at = '"';
    return slice_str(copy);
}

static const char *write_and_read(enum schema_type type, const char *schema, const char *json,
                                  const char *message)
{
    struct tree_builder b = {.arena = &t.arena, .bytes_left = BYTES_MAX};
    t.schema = (struct schema){.id = schema_id_of((const uint8_t *)"\7", 1), .type = type};
    if (type == SCHEMA_AVRO)
        t.schema.avro = avro_compile(&b, (const struct datum *[]){datum_from_json(&b, requoted(schema))}, 1);
    else
        t.schema.file =
            proto_compile(&b, &(struct proto_file){.descriptor = proto_translate(&b, requoted(schema))}, 1);
    assert_null(b.problem);
    struct encoding e = {DECODER_VALUE, &t.schema, slice_str(message), BYTES_MAX};
    struct encoded encoded;
    struct errmsg msg;
    if (encoder_write(&e, requoted(json), &t.arena, &encoded, &msg) != 0)
        return arena_printf(&t.arena, "%s", msg.text);
    assert_memory_equal(encoded.bytes.data, "\0\0\0\0\7", 5);
    struct slice rest = t.payload = slice_of(encoded.bytes.data + 5, encoded.bytes.len - 5);
    const struct proto_type *named =
        type == SCHEMA_PROTOBUF ? proto_take_path(&b, t.schema.file, &rest) : NULL;
    const struct datum *tree = named ? proto_read(&b, named, rest) : avro_read(&b, t.schema.avro, rest);
    assert_null(b.problem);
    struct strbuf text = {0};
    assert_true(datum_to_json(tree, BYTES_MAX, &text));
    const char *shown = arena_printf(&t.arena, "%s", text.data);
    strbuf_fini(&text);
    return shown;
}

static void check(enum schema_type type, const struct example *examples, size_t count)
{
    for (const struct example *e = examples; e < examples + count; e++)
        assert_string_equal(write_and_read(type, e->schema, e->json, NULL),
                            (const char *)requoted(e->expected ? e->expected : e->json).data);
}

#define assert_payload(bytes) assert_true(slice_equal(t.payload, SLICE_LIT(bytes)))
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define DECIMAL "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEF"
#define SMALL_DECIMAL "{'type':'fixed','name':'D','size':1,'logicalType':'decimal','scale':4}"
#define UUID "{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}"
#define EVENT(name) "{'type':'record','name':'" name "','fields':[{'name':'id','type':'int'}]}"
#define ORDER                                                                                                \
    "{'type':'record','name':'Order','fields':[{'name':'lines','type':{'type':'map','values':{'type':'"      \
    "array','items':"                                                                                        \
    "['null'," EVENT("Line") "]}}},{'name':'mark','type':'bytes','default':'\\u00ff'},"                      \
                             "{'name':'note','type':['null','string'],'default':null}]}"

static void avro_reads_back(void **state)
{
    static const struct example examples[] = {
        {"'long'", "-9223372036854775808", NULL},
        {"'int'", "1.5e1", "15"},
        {"'double'", "-0", NULL},
        {"'float'", "'NaN'", NULL},
        {"'bytes'", "'/wA='", NULL},
        {DECIMAL, "-999.99", NULL},
        {DECIMAL, "'1.28'", "1.28"},
        {SMALL_DECIMAL, "-0.0128", NULL},
        {UUID, "'00112233-4455-6677-8899-aabbccddeeff'", NULL},
        {LOGICAL("long", "timestamp-nanos"), "'1969-12-31T23:59:59.999999999Z'", NULL},
        {LOGICAL("long", "timestamp-millis"), "'2025-03-31T14:00+02:00'", "'2025-03-31T12:00:00.000Z'"},
        {LOGICAL("long", "timestamp-millis"), "-9223372036854775808", NULL},
        {ORDER, "{'lines':{'a':[null,{'Line':{'id':1}}]}}",
         "{'lines':{'a':[null,{'id':1}]},'mark':'/w==','note':null}"},
        {"['int','float','double','long']", "9007199254740993", NULL},
        {"['float','double']", "0.123456789012", NULL},
        {"['double',{'type':'bytes','logicalType':'decimal','scale':20}]", "0.12345678901234567891", NULL}};
    check(SCHEMA_AVRO, examples, COUNT_OF(examples));
}

static void avro_refusals_name_the_path(void **state)
{
    static const struct example examples[] = {
        {ORDER, "{'lines':{'a b':[null,{'id':'1'}]}}",
         "value.lines['a b'][1].id: expected an integer, not the text '1'"},
        {ORDER, "{'lines':{'a':[{}]}}", "value.lines.a[0].id: the field is missing, and has no default"},
        {ORDER, "{'lines':{},'notes':1}", "value.notes: the schema has no such field"},
        {ORDER, "{'lines':{},'lines':{}}", "value.lines: the field is given twice"},
        {ORDER, "{'lines':{},'note':1}",
         "value.note: expected one of the types 'null', 'string', not a number"},
        {ORDER, "{'lines':{},'mark':'?'}", "value.mark: expected bytes in base64, not the text '?'"},
        {ORDER, "{'lines':", "value: it is not valid JSON"},
        {"'int'", "2147483648", "value: expected an integer from -2147483648 to 2147483647"},
        {"'long'", "1.5", "value: expected an integer, not a fraction"},
        {"'float'", "1e39", "value: the number is too large for a float"},
        {DECIMAL, "'AQ=='", "value: expected a number, not the text 'AQ=='"},
        {DECIMAL, "''", "value: expected a number, not the text ''"},
        {DECIMAL, "'" LETTERS LETTERS LETTERS "'",
         "value: expected a number, not the text '" LETTERS LETTERS "'..."},
        {DECIMAL, "0.001", "value: the number may have only 2 decimals"},
        {DECIMAL, "1000", "value: the number may have only 5 digits, 2 of them decimals"},
        {SMALL_DECIMAL, "0.0128", "value: the number is too large"},
        {SMALL_DECIMAL, "1e999999999999999", "value: the number is too large"},
        {"{'type':'fixed','name':'F','size':2}", "'AA=='", "value: expected 2 bytes, not 1"},
        {"{'type':'enum','name':'E','symbols':['A','B']}", "'a'", "value: 'a' is not one of 'A', 'B'"},
        {LOGICAL("string", "uuid"), "'x'", "value: expected a UUID, not the text 'x'"},
        {LOGICAL("int", "time-millis"), "'10:00:00.0001'", "value: the seconds may have only 3 decimals"},
        {LOGICAL("int", "date"), "'2025-03-31T10:00'",
         "value: expected a date such as '2025-03-31', not the text '2025-03-31T10:00'"},
        {LOGICAL("long", "local-timestamp-millis"), "'2025-03-31T10:00Z'",
         "value: expected a time without a zone, such as '2025-03-31T14:00:05', not the text "
         "'2025-03-31T10:00Z'"}};
    check(SCHEMA_AVRO, examples, COUNT_OF(examples));
}

static void a_default_takes_the_first_branch_that_fits(void **state)
{
    (void)write_and_read(
        SCHEMA_AVRO,
        "{'type':'record','name':'R','fields':[{'name':'x','type':['float','long'],'default':2}]}", "{}",
        NULL);
    assert_payload("\0\0\0\0\x40");
}

static void branches_that_look_alike_must_be_named(void **state)
{
    const char *events = "[" EVENT("Created") "," EVENT("Deleted") ",'string','bytes']";
    assert_non_null(strstr(write_and_read(SCHEMA_AVRO, events, "{'id':1}", NULL),
                           "fits both \"Created\" and \"Deleted\""));
    (void)write_and_read(SCHEMA_AVRO, events, "{'Deleted':{'id':1}}", NULL);
    assert_payload("\2\2");
    (void)write_and_read(SCHEMA_AVRO, events, "{'bytes':'eA=='}", NULL);
    assert_payload("\6\2x");
    assert_string_equal(write_and_read(SCHEMA_AVRO, events, "'test'", NULL),
                        "value: it fits both \"string\" and \"bytes\"; choose one as in {\"bytes\": ...}");
    (void)write_and_read(SCHEMA_AVRO, events, "'x'", NULL);
    assert_payload("\4\2x");
}

#define SHOP                                                                                                 \
    "syntax='proto3'; message M { int32 small_id=1; oneof o {string a=2; M m=3;} repeated E e=4; "           \
    "map<bool,uint64> u=5;"                                                                                  \
    "google.protobuf.Timestamp at=6; google.protobuf.Int32Value box=7; x.Y y=8; enum E {A=0; B=-1;} }"

static void protobuf_reads_back_or_names_the_path(void **state)
{
    static const struct example examples[] = {
        {SHOP, "{'small_id':-1,'a':'','e':['B',7],'u':{'true':18446744073709551615}}", NULL},
        {SHOP, "{'smallId':'5','a':null,'at':'1969-12-31T23:59:59.5Z','box':0}",
         "{'small_id':5,'e':[],'u':{},'at':{'seconds':-1,'nanos':500000000},'box':{'value':0}}"},
        {SHOP, "{'m':{'e':['A','C']}}", "value.m.e[1]: 'C' is not one of 'B', 'A'"},
        {SHOP, "{'m':{},'a':''}", "value.m: it is in a oneof with 'a'; give only one of them"},
        {SHOP, "{'u':{'true':-1}}", "value.u.true: expected an integer from 0 to 18446744073709551615"},
        {SHOP, "{'u':{'yes':1}}", "value.u.yes: expected true or false, not the text 'yes'"},
        {SHOP, "{'e':'A'}", "value.e: expected an array, not the text 'A'"},
        {SHOP, "{'9':1}", "value.9: the schema has no such field"},
        {SHOP, "{'y':{}}", "value.y: the schema has no reference that defines the type 'x.Y'"},
        {SHOP, "[]", "value: expected an object, not an array"},
        {"message M { required int32 id=1; }", "{}", "value.id: the field is required"},
        {"edition='2023'; message M { int32 id=1 [features.field_presence=LEGACY_REQUIRED]; }", "{}",
         "value.id: the field is required"}};
    check(SCHEMA_PROTOBUF, examples, COUNT_OF(examples));
}

#define HAS(type) "syntax='proto3'; message M { google." type " f=1; }"

static void well_known_types_take_what_filters_see(void **state)
{
    static const struct example examples[] = {
        {HAS("protobuf.Duration"), "{'f':'-1.5s'}", "{'f':{'seconds':-1,'nanos':-500000000}}"},
        {HAS("protobuf.Duration"), "{'f':'2h30m'}", "{'f':{'seconds':9000,'nanos':0}}"},
        {HAS("protobuf.FieldMask"), "{'f':['a_b']}", "{'f':{'paths':['a_b']}}"},
        {HAS("protobuf.Struct"), "{'f':{'a':{}}}", "{'f':{'fields':{'a':{'struct_value':{'fields':{}}}}}}"},
        {HAS("protobuf.Struct"), "{'f':{'fields':{'a':{'bool_value':true},'b':{}}}}", NULL},
        {HAS("protobuf.Value"), "{'f':{'stringValue':'a'}}", "{'f':{'string_value':'a'}}"},
        {HAS("protobuf.BytesValue"), "{'f':'-_8'}", "{'f':{'value':'+/8='}}"},
        {HAS("type.Decimal"), "{'f':1.50}", "{'f':{'value':'1.50'}}"},
        {HAS("type.Date"), "{'f':'1968-02-29'}", "{'f':{'year':1968,'month':2,'day':29}}"},
        {HAS("type.Date"), "{'f':{'year':0,'month':2,'day':29}}", NULL},
        {HAS("type.TimeOfDay"), "{'f':'14:00:05.25'}",
         "{'f':{'hours':14,'minutes':0,'seconds':5,'nanos':250000000}}"},
        {HAS("type.DateTime"), "{'f':'2025-03-31T23:30-02:00'}",
         "{'f':{'year':2025,'month':3,'day':31,'hours':23,'minutes':30,'seconds':0,'nanos':0,"
         "'utc_offset':{'seconds':-7200,'nanos':0}}}"}};
    check(SCHEMA_PROTOBUF, examples, COUNT_OF(examples));
}

static void values_that_break_readers_are_refused(void **state)
{
    static const struct example examples[] = {
        {HAS("protobuf.Timestamp"), "{'f':{'seconds':'1743429605000'}}",
         "value.f.seconds: expected an integer from -62135596800 to 253402300799 in a "
         "google.protobuf.Timestamp"},
        {HAS("protobuf.Timestamp"), "{'f':{'nanos':-1}}",
         "value.f.nanos: expected an integer from 0 to 999999999 in a google.protobuf.Timestamp"},
        {HAS("protobuf.Timestamp"), "{'f':'2025-03-31T14:00:00.0000000001Z'}",
         "value.f: the seconds may have only 9 decimals"},
        {HAS("protobuf.Duration"), "{'f':{'seconds':-1,'nanos':1}}",
         "value.f.nanos: expected an integer from -999999999 to 0 in a google.protobuf.Duration"},
        {HAS("protobuf.Duration"), "{'f':'18446744073709551616s'}",
         "value.f: a duration may last only 10,000 years"},
        {HAS("protobuf.Duration"), "{'f':'1.5'}",
         "value.f: expected a duration such as '1.5s', not the text '1.5'"},
        {HAS("protobuf.FieldMask"), "{'f':'a_b'}",
         "value.f: a FieldMask as text has 'userId' for user_id; or give an array of paths"},
        {HAS("protobuf.Value"), "{'f':NaN}", "value.f: the number in a Value must be finite"},
        {HAS("protobuf.ListValue"), "{'f':1}", "value.f: expected an array, not a number"},
        {HAS("type.Date"), "{'f':{'year':2025,'month':2,'day':29}}",
         "value.f: the calendar has no such date"},
        {HAS("type.TimeOfDay"), "{'f':{'minutes':60}}",
         "value.f.minutes: expected an integer from 0 to 59 in a google.type.TimeOfDay"},
        {HAS("type.Money"), "{'f':{'units':1,'nanos':-1}}",
         "value.f.nanos: expected an integer from 0 to 999999999 in a google.type.Money"}};
    check(SCHEMA_PROTOBUF, examples, COUNT_OF(examples));
}

static void a_closed_enum_takes_only_its_numbers(void **state)
{
    static const struct example examples[] = {
        {"message M { enum E {A=1;} repeated E e=1; }", "{'e':['A',1,'1']}", "{'e':['A','A','A']}"},
        {"message M { enum E {A=1;} repeated E e=1; }", "{'e':[7]}", "value.e[0]: 7 is not one of 'A'"},
        {"edition='2023'; message M { enum E {A=0;} E e=1; }", "{'e':7}", NULL},
        {"edition='2023'; message M { enum E {option features.enum_type=CLOSED; A=0;} E e=1; }", "{'e':7}",
         "value.e: 7 is not one of 'A'"},
        {"edition='2023'; option features.enum_type=CLOSED; enum E {A=0;} message M { map<int32,E> e=1; }",
         "{'e':{'1':7}}", "value.e.1: 7 is not one of 'A'"}};
    check(SCHEMA_PROTOBUF, examples, COUNT_OF(examples));
}

static void the_features_of_an_edition_decide_the_bytes(void **state)
{
    const char *file =
        "edition='2023'; option features.message_encoding=DELIMITED; option features.field_presence=IMPLICIT;"
        "message First {} message M { message N { M m=1; repeated int32 a=2; int32 z=4;"
        "repeated int32 b=3 [features.repeated_field_encoding=EXPANDED]; } }";
    (void)write_and_read(SCHEMA_PROTOBUF, file, "{'z':0,'b':[1,2],'a':[1,2],'m':{}}", "N");
    assert_payload("\4\2\0\x0b\x0c\x12\2\1\2\x18\1\x18\2");
    assert_string_equal(write_and_read(SCHEMA_PROTOBUF, file, "{}", "O"),
                        "value: the schema has no message \"O\", but \"First\", \"M\"");
}

static void a_name_that_two_messages_have_is_refused(void **state)
{
    const char *file = "message Order { message Line {} } message Refund { message Line {} }";
    assert_string_equal(
        write_and_read(SCHEMA_PROTOBUF, file, "{}", "Line"),
        "value: \"Line\" may be \"Order.Line\" or \"Refund.Line\"; give the message's full name");
    (void)write_and_read(SCHEMA_PROTOBUF, file, "{}", "Refund.Line");
    assert_payload("\4\2\0");
}

static void defaults_and_trials_are_bounded(void **state)
{
    const char *endless = "{'type':'record','name':'R','fields':[{'name':'r','type':'R','default':{}}]}";
    assert_string_equal(write_and_read(SCHEMA_AVRO, endless, "{}", NULL), "value: " DATUM_TOO_DEEP);
    const char *forking =
        "{'type':'record','name':'A','fields':[{'name':'x','type':['A',{'type':'record','name':'B','fields':"
        "[{'name':'x','type':['A','B']}]}]}]}";
    const char *json = "1";
    for (int depth = 0; depth < 100; depth++)
        json = arena_printf(&t.arena, "{'x':%s}", json);
    assert_string_equal(write_and_read(SCHEMA_AVRO, forking, json, NULL), "value: it is too large");
}

static int get(const struct registry_request *request, struct strbuf *out, struct errmsg *msg)
{
    assert_string_equal(request->url, "http://registry/subjects/orders-key/versions/latest");
    strbuf_printf(out, "{\"id\":%d,\"schema\":\"\\\"int\\\"\"}", t.latest_id);
    return 0;
}

static mono_us now(void)
{
    return t.now;
}

static const struct schema *acquire_latest(struct registry *r)
{
    struct schema_key key;
    const struct schema *schema = NULL;
    assert_int_equal(encoder_choose_schema(SLICE_LIT("latest"), SLICE_LIT("orders"), DECODER_KEY, &key, NULL),
                     0);
    while (registry_acquire(r, &key, &schema, NULL) == ERR_AGAIN)
        registry_load_wanted(r);
    assert_non_null(schema);
    return schema;
}

static void the_latest_version_expires_unless_it_is_in_use(void **state)
{
    static const struct registry_system system = {.get = get, .clock = now};
    struct registry *r;
    assert_int_equal(
        registry_create(&system, SLICE_LIT("http://registry"), &(struct config_values){0}, "", &r, NULL), 0);
    t.latest_id = 1;
    const struct schema *first = acquire_latest(r);
    t.latest_id = 2;
    t.now = 3000000;
    assert_ptr_equal(acquire_latest(r), first);
    registry_release(r, first);
    registry_release(r, first);
    assert_int_equal(acquire_latest(r)->id.b[15], 2);
    registry_free(r);
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

TEST_GROUP("encode")
{
    const struct CMUnitTest tests[] = {TEST(avro_reads_back),
                                       TEST(avro_refusals_name_the_path),
                                       TEST(a_default_takes_the_first_branch_that_fits),
                                       TEST(branches_that_look_alike_must_be_named),
                                       TEST(protobuf_reads_back_or_names_the_path),
                                       TEST(well_known_types_take_what_filters_see),
                                       TEST(values_that_break_readers_are_refused),
                                       TEST(a_closed_enum_takes_only_its_numbers),
                                       TEST(the_features_of_an_edition_decide_the_bytes),
                                       TEST(a_name_that_two_messages_have_is_refused),
                                       TEST(defaults_and_trials_are_bounded),
                                       TEST(the_latest_version_expires_unless_it_is_in_use)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
