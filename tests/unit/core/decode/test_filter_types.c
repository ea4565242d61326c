// SPDX-License-Identifier: Apache-2.0
// Filters on times, decimals and well-known types, and what they say of conditions that cannot be tested.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/base/time_text.h"
#include "core/decode/datum_json.h"
#include "core/decode/filter.h"
#include "tests/unit/test_group.h"

#define NOON_MS INT64_C(1767268800000) // 2026-01-01T12:00Z
#define NOW_MS (NOON_MS + 3600000)
#define HOLD(...) expect(true, (const char *const[]){__VA_ARGS__, NULL})
#define FAIL(...) expect(false, (const char *const[]){__VA_ARGS__, NULL})

static struct {
    struct arena arena;
    struct decoder decoder;
    struct record record;
    const char *schema_type, *schema; // of the latest id
    uint32_t id;
} t;

static int get(const struct registry_request *request, struct strbuf *out, struct errmsg *msg)
{
    strbuf_printf(out, "{\"schemaType\":\"%s\",\"schema\":", t.schema_type);
    assert_true(datum_to_json(&(struct datum){DATUM_STRING, .text = slice_str(t.schema)}, SIZE_MAX, out));
    strbuf_add_char(out, '}');
    return 0;
}

static mono_us stopped_clock(void)
{
    return 1;
}

static int set_up(void **state)
{
    static const struct registry_system system = {.get = get, .clock = stopped_clock};
    memset(&t, 0, sizeof t);
    t.decoder = (struct decoder){.waits = true, .bytes_max = 1 << 20};
    return registry_create(&system, SLICE_LIT("http://registry"), &(struct config_values){0}, "",
                           &t.decoder.registry, NULL);
}

static int tear_down(void **state)
{
    decoder_fini(&t.decoder);
    registry_free(t.decoder.registry);
    arena_fini(&t.arena);
    return 0;
}

// ---- records

static void given(struct slice value)
{
    t.record = (struct record){.key = SLICE_LIT("true"), .value = value, .offset = 5, .timestamp = NOON_MS};
    decoder_begin(&t.decoder, SLICE_LIT("topic"), &t.record);
}

// Single quotes stand for double ones, in every text of this file.
static const char *quoted(const char *text)
{
    char *copy = arena_printf(&t.arena, "%s", text);
    for (char *at = copy; (at = strchr(at, '\''));)
        *at = '"';
    return copy;
}

static void given_text(const char *text)
{
    given(slice_str(quoted(text)));
}

static void given_with_schema(const char *type, const char *schema, struct slice start, struct slice data)
{
    uint8_t *value = arena_zalloc(&t.arena, 5 + start.len + data.len);
    bytes_store_be32(value + 1, ++t.id);
    memcpy(value + 5, start.data, start.len);
    memcpy(value + 5 + start.len, data.data, data.len);
    t.schema_type = type;
    t.schema = quoted(schema);
    given(slice_of(value, 5 + start.len + data.len));
}

static void given_avro_number(const char *type, const char *property, const char *name, int64_t number)
{
    uint8_t bytes[VARLONG_BYTES_MAX];
    size_t len = uvarlong_write(bytes, zigzag_encode64(number));
    given_with_schema("AVRO", arena_printf(&t.arena, "{'type':'%s','%s':'%s'}", type, property, name),
                      SLICE_LIT(""), slice_of(bytes, len));
}

// The value has one field, `f`, with this message.
static void given_message(const char *type, struct slice message)
{
    const uint8_t start[] = {0, 0x0a, (uint8_t)message.len};
    given_with_schema("PROTOBUF", arena_printf(&t.arena, "syntax = 'proto3'; message M { %s f = 1; }", type),
                      slice_of(start, slice_is_null(message) ? 1 : 3),
                      message.data ? message : SLICE_LIT(""));
}

// ---- filters

static struct field_filter *parse(const char *text)
{
    struct errmsg msg;
    struct field_filter *f = field_filter_parse(slice_str(quoted(text)), NOW_MS, &t.arena, &msg);
    if (!f)
        fail_msg("%s: %s", text, msg.text);
    return f;
}

// Of the first condition that has any.
static const char *remark_of(const struct field_filter *f)
{
    struct condition_report r;
    for (size_t i = 0; field_filter_report(f, i, &r); i++)
        if (r.obstacle.text[0] || r.missing.text[0])
            return arena_printf(&t.arena, "%s%s", r.obstacle.text, r.missing.text);
    return "";
}

static void expect(bool matches, const char *const *filters)
{
    for (; *filters; filters++) {
        struct field_filter *f = parse(*filters);
        struct filter_result result = field_filter_test(f, &t.decoder, 2);
        if (result.matches != matches || result.undecoded || *remark_of(f))
            fail_msg("%s: %s", *filters, result.undecoded ? result.undecoded->note : remark_of(f));
    }
}

static void expect_remark(const char *filter, bool matches, const char *part)
{
    struct field_filter *f = parse(filter);
    if (field_filter_test(f, &t.decoder, 2).matches != matches || !strstr(remark_of(f), part))
        fail_msg("%s: %s", filter, remark_of(f));
}

static void expect_json(const char *json)
{
    assert_string_equal((const char *)decoder_show(&t.decoder, DECODER_VALUE)->json.data, quoted(json));
}

static bool is_blind_after(struct field_filter *f, const char *value)
{
    given(value ? slice_str(quoted(value)) : SLICE_NULL);
    (void)field_filter_test(f, &t.decoder, 2);
    return field_filter_is_blind(f);
}

// ---- the tests

static void dates_follow_the_calendar(void **state)
{
    static const struct {
        const char *text;
        int64_t ms;
    } right[] = {{"1970-01-01", 0},
                 {"2000-02-29T23:59:59.9999", 951868799999},
                 {"2026-1-1 7:00 -05", NOON_MS},
                 {"2026-01-01T17:30+0530", NOON_MS},
                 {"9999-12-31T23:59:59Z", 253402300799000}};
    static const char *const wrong[] = {"2100-02-29",  "2026-04-31",       "2026-13-01",
                                        "2026-01-01T", "2026-01-01T24:00", "2026-01-01T12:00+2",
                                        "26-01-01",    "1969-12-31",       "2026-01-01T12:00Zx"};
    int64_t ms;
    for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
        assert_true(time_text_datetime(right[i].text, &ms));
        assert_int_equal(ms, right[i].ms);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        if (time_text_datetime(wrong[i], &ms))
            fail_msg("%s", wrong[i]);
}

static void the_timestamp_takes_times_as_since_does(void **state)
{
    given_text("");
    HOLD("timestamp > '2020-01-01'", "timestamp > '2020-01-01T00:00:00Z'",
         "timestamp == '2026-01-01T14:00+02:00'",
         "timestamp > '2h' && timestamp < '30m' && timestamp < 'now'", "timestamp == '@1767268800'",
         "timestamp == 1767268800000", "timestamp > 0 && timestamp != null");
    FAIL("timestamp > '2026-01-01T12:00:00Z'", "timestamp < '1969-12-31'");
    expect_remark("timestamp < 1800000000", false, "timestamp counts in another unit");
}

static void conditions_that_fit_no_record_are_refused(void **state)
{
    static const char *const cases[][2] = {{"timestamp > 'yesterday'", "an age such as 2h"},
                                           {"timestamp > '2026-02-30'", "at '\"2026-02-30\"': timestamp"},
                                           {"timestamp == true", "milliseconds"},
                                           {"offset == '5'", "without quotes"},
                                           {"partition contains 1", "contains is for"},
                                           {"value.a > null", "null has no order"},
                                           {"headers.a contains 5", "only text"},
                                           {"value.a == NaN", "expected text in double quotes"}};
    struct errmsg msg = {""};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (field_filter_parse(slice_str(quoted(cases[i][0])), NOW_MS, &t.arena, &msg) ||
            !strstr(msg.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], msg.text);
}

static void avro_times_compare_as_times(void **state)
{
    given_avro_number("long", "logicalType", "timestamp-millis", NOON_MS);
    HOLD("value >= '2026-01-01T12:00:00Z'", "value > '2026-01-01T12:30:00+02:00'", "value > 1700000000000",
         "value == 1767268800 && value == 1767268800000000", "value > '2h'", "value < 253402300799000",
         "value > '2025' && value < '2026-02' && value contains 'T12:'");
    FAIL("value > '2026-01-01T12:00:00Z'", "value < 1700000000000");
    expect_remark("value < 'soon'", true, "value is a time such as");
    expect_remark("value == '2026-01'", false, "value is a time such as");
    expect_json("'2026-01-01T12:00:00.000Z'");
    given_avro_number("long", "logicalType", "local-timestamp-nanos", -1);
    HOLD("value == '1969-12-31T23:59:59.999999999' && value < '1970-01-01' && value == -1");
    given_avro_number("int", "logicalType", "date", 20454);
    HOLD("value == '2026-01-01' && value == 20454 && value < 1767268800000");
    given_avro_number("long", "logicalType", "time-micros", 9 * INT64_C(3600000000));
    HOLD("value == '9:00' && value <= '09:00:00' && value < '10:00' && value == 32400000000");
    expect_remark("value > '2026-01-01'", false, "value is a time of day");
}

static void the_times_of_debezium_stay_numbers_too(void **state)
{
    given_avro_number("long", "connect.name", "io.debezium.time.MicroTimestamp", 1000 * NOON_MS);
    HOLD("value == '2026-01-01T12:00Z' && value == 1767268800000000");
    expect_remark("value < 1800000000000", false, "another unit");
    expect_json("1767268800000000");
    given_avro_number("int", "connect.name", "io.debezium.time.Date", -1);
    HOLD("value == '1969-12-31' && value == -1");
    given_avro_number("long", "connect.name", "io.debezium.time.MicroDuration", 1500000);
    HOLD("value == '1.5s' && value < '1m'");
}

static void times_in_json_are_text_or_counts(void **state)
{
    given_text(
        "{'at': '2026-01-01 13:00:00+01:00', 'ms': 1767268800000, 's': 1767268800.25, 'n': 5, 'ttl': '2h',"
        "'us': '01/02/2026'}");
    HOLD("value.at == '2026-01-01T12:00:00Z' && value.at == 1767268800000 && value.at > '2h'",
         "value.ms == '2026-01-01T12:00Z' && value.s == '2026-01-01T12:00:00.25Z'",
         "value.ttl == '2h' && value.ttl != '120m' && value.us != '2026-01-02'");
    expect_remark("value.n < '2026-01-01'", false, "value.n is a number");
    expect_remark("value.us > '2025-01-01'", false, "no time in ISO 8601");
}

#define CONNECT_DECIMAL                                                                                      \
    "'type':'bytes','name':'org.apache.kafka.connect.data.Decimal','parameters':{'scale':'2'}"
#define CONNECT_DATE "'type':'int32','name':'org.apache.kafka.connect.data.Date'"

static void connects_envelope_gives_its_payload_types(void **state)
{
    given_text("{'schema':{'type':'struct','fields':[{" CONNECT_DECIMAL ",'field':'price'},"
               "{'type':'int64','name':'io.debezium.time.MicroTime','field':'opens'},"
               "{'type':'array','items':{" CONNECT_DATE "},'field':'days'},"
               "{'type':'map','keys':{'type':'string'},'values':{" CONNECT_DECIMAL "},'field':'fees'},"
               "{'type':'map','keys':{" CONNECT_DATE "},'values':{" CONNECT_DECIMAL "},'field':'rates'}]},"
               "'payload':{'opens':50400000000,'price':'big=','unknown':'big=','days':[null,3],"
               "'fees':{'a':'/w==','b':1.5,'c':'?'},'rates':[[3,'AQ==']]}}");
    HOLD("value.payload.price == 282", "value.payload.opens == '14:00'", "value.payload.unknown == 'big='",
         "value.payload.days[1] == '1970-01-04'", "value.payload.days[1] == 3",
         "value.payload.fees.a == -0.01", "value.payload.fees.b == 1.5", "value.payload.fees.c == '?'",
         "value.payload.rates[0][0] == '1970-01-04' && value.payload.rates[0][1] == 0.01");
    given_text("{'payload':'big=','schema':{" CONNECT_DECIMAL "}}");
    HOLD("value.payload > 281.99");
    given_text("{'schema':{" CONNECT_DECIMAL "},'payload':'big=','more':1}");
    HOLD("value.payload == 'big='");
}

static void decimals_are_exact(void **state)
{
    given_text("{'long': 12345678901234567890123.01, 'small': -0.00120, 'zero': -0.0, 'huge': "
               "1e99999999999999999999,"
               "'price': {'scale': 2, 'value': 'Yag='}, 'debt': {'scale': -2, 'value': '/w=='}}");
    HOLD("value.long < 12345678901234567890123.02 && value.long == 1234567890123456789012301e-2",
         "value.small == -12e-4 && value.small < -0.001 && value.small > -1 && value.small < 0",
         "value.zero == 0 && value.huge > 1e5000", "value.price == 250 && value.debt == -100");
    given_with_schema("AVRO",
                      "{'type':'record','name':'io.debezium.data.VariableScaleDecimal','fields':["
                      "{'name':'scale','type':'int'},{'name':'value','type':'bytes'}]}",
                      SLICE_LIT(""), SLICE_LIT("\4\4\x61\xa8"));
    HOLD("value > 100 && value == 250.00 && value.scale == 2");
    expect_json("{'scale':2,'value':'Yag='}");
    given_message("confluent.type.Decimal", SLICE_LIT("\x0a\2\x61\xa8\x18\2"));
    HOLD("value.f > 100 && value.f < 250.01");
    given_message("google.type.Decimal", SLICE_LIT("\x0a\3"
                                                   "2.5"));
    HOLD("value.f == 2.50");
    given_message("google.type.Money", SLICE_LIT("\x10\3\x18\5"));
    HOLD("value.f == 3.000000005 && value.f.units == 3");
}

static void protobuf_times_compare_as_times(void **state)
{
    given_message("google.protobuf.Timestamp", SLICE_LIT("\x08\x80\xe2\xcf\xaa\x06\x10\5"));
    HOLD("value.f == '2023-11-14T22:13:20.000000005Z' && value.f > 1700000000 && value.f < 1700000000001",
         "value.f.seconds == 1700000000");
    expect_json("{'f':{'seconds':1700000000,'nanos':5}}");
    given_message("google.protobuf.Duration", SLICE_LIT("\x08\x5a\x10\1"));
    HOLD("value.f > '1m30s' && value.f == '90.000000001s' && value.f < 91 && value.f > '-2h'");
    given_message("google.type.Date", SLICE_LIT("\x08\xea\x0f\x10\2\x18\3"));
    HOLD("value.f == '2026-02-03'");
    given_message("google.type.Date", SLICE_LIT("\x10\2\x18\3"));
    expect_remark("value.f == '2026-02-03'", false, "value.f is an object");
    given_message("google.type.TimeOfDay", SLICE_LIT("\x08\x0e\x10\2\x18\3"));
    HOLD("value.f == '14:02:03'");
    given_with_schema(
        "PROTOBUF",
        "syntax = 'proto3'; package google.type; message DateTime { int32 year = 1; int32 month = 2;"
        "int32 day = 3; int32 hours = 4; google.protobuf.Duration utc_offset = 8; }",
        SLICE_LIT("\0"), SLICE_LIT("\x08\xea\x0f\x10\1\x18\1\x20\x0d\x42\3\x08\x90\x1c"));
    HOLD("value == '2026-01-01T12:00Z'");
}

static void wrappers_stand_for_their_values(void **state)
{
    given_message("google.protobuf.Int32Value", SLICE_LIT("\x08\7"));
    HOLD("value.f == 7 && value.f.value == 7");
    expect_json("{'f':{'value':7}}");
    given_message("google.protobuf.Int32Value", SLICE_NULL);
    HOLD("value.f == null && value.f != 0");
    given_message("google.protobuf.BoolValue", SLICE_LIT(""));
    HOLD("value.f == false && !value.f && value.f != null");
    given_message("google.protobuf.StringValue", SLICE_LIT("\x0a\2hi"));
    HOLD("value.f == 'hi' && value.f contains 'i'");
    given_message("google.protobuf.FieldMask", SLICE_LIT("\x0a\1x"));
    HOLD("value.f contains 'x'");
    // {"k": ["x", null]}
    given_message("google.protobuf.Struct",
                  SLICE_LIT("\x0a\x10\x0a\1k\x12\x0b\x32\x09\x0a\3\x1a\1x\x0a\2\x08\0"));
    HOLD("value.f.k[0] == 'x' && value.f.k[1] == null && value.f.k contains 'x' && value.f contains 'k'",
         "value.f[*][*] == 'x'", "value.f.fields.k.list_value.values[0].string_value == 'x'");
}

static void json_of_python_is_read(void **state)
{
    given_text("{'total': 450, 'score': NaN, 'low': -Infinity, 'high': Infinity}");
    HOLD("value.total > 400 && value.score == 'NaN' && value.low < -1e300 && value.high > 0", "key == true");
    expect_remark("value.score > 0", false, "value.score is NaN");
}

static void what_does_not_fit_is_unequal_and_named(void **state)
{
    given_text("{'status': 'failed', 'total': 5, 'tags': ['a'], 'to': {'city': 'x'}, 'none': null}");
    expect_remark("value.status > 1", false, "at offset 5 of partition 2, value.status is text");
    expect_remark("value.status != 1", true, "value.status is text");
    expect_remark("value.total == '5'", false, "value.total is a number");
    expect_remark("value.total contains '5'", false, "value.total is a number");
    expect_remark("value.tags == 'a'", false, "[*]");
    expect_remark("value.tags contains 1", false, "elements of another type");
    expect_remark("value.tags.name == 'a'", false, "value.tags is an array");
    expect_remark("value.to[0] == 'x'", false, "value.to is an object");
    expect_remark("value.stauts == 'failed'", false, "no record has value.stauts; a similar name is status");
    expect_remark("value.to contains 'x'", false, "looks for a field of that name");
    expect_remark("headers.source == 'a'", false, "no record has headers.source");
    FAIL("value.none > 1", "value.none.deeper == 1", "value.tags contains 'b'", "value[*] == 6");
    given_text("{'total': 450,}");
    expect_remark("value.total > 400", false, "its JSON is invalid");
    given_text("total=450");
    expect_remark("value.total > 400", false, "value is text");
}

static void a_whole_value_is_searched_for_text(void **state)
{
    given_text("{'status': 'has failed', 'lines': [{'sku': 'caf\\u00e9', 'id': 4711}]}");
    HOLD("value contains 'failed'", "value contains 'sku'", "value contains 'café'",
         "value contains ': 4711'");
    FAIL("value contains 'paid'", "!(value contains 'failed')");
    given_message("google.protobuf.StringValue", SLICE_LIT("\x0a\6failed"));
    HOLD("value contains 'ail'");
    given_message("google.protobuf.Int32Value", SLICE_LIT("\x08\x2a"));
    HOLD("value contains '42'");
    given_message("google.protobuf.Int32Value", SLICE_NULL);
    FAIL("value contains 'f'");
}

static void text_is_not_sorted_against_an_age_or_a_duration(void **state)
{
    given_text("{'took': '9.5s', 'at': 'Thu, 1 Jan 2026'}");
    HOLD("value.took < '10s' && value.took > '900ms' && value.took == '9.5s'");
    expect_remark("value.at < '2h'", false, "no time in ISO 8601");
    expect_remark("value.at > 'now'", false, "no time in ISO 8601");
    given_text("{'at': '2026-01-01T12:00:00Z', 'opens': '09:30'}");
    HOLD("value.at > '2025' && value.at < '2026-02' && value.at > '' && value.at != 'never'",
         "value.opens < '10:00'");
    expect_remark("value.at < 'yesterday'", false, "value.at is a time; compare it");
    expect_remark("value.at > '2025/06/01'", false, "value.at is a time; compare it");
    expect_remark("value.opens < '2pm'", false, "value.opens is a time of day");
}

static void a_filter_is_blind_until_each_condition_has_had_a_value(void **state)
{
    struct field_filter *f = parse("value.kind == 'a' && value.total > 100");
    assert_false(is_blind_after(f, NULL));
    assert_true(is_blind_after(f, "\xff"));
    assert_false(is_blind_after(f, "{'kind': 'b'}"));
    assert_true(is_blind_after(f, "{'kind': 'a'}"));
    assert_false(is_blind_after(f, "{'kind': 'a', 'total': null}"));
    assert_true(is_blind_after(f, "{'kind': 'a', 'total': 'much'}"));
    assert_false(is_blind_after(f, "{'kind': 'a', 'total': 1}"));
    assert_false(is_blind_after(parse("value.error != null && value.error.code == 5"), "{}"));
    assert_false(is_blind_after(parse("value.error != 5"), "{}"));
    f = parse("value.urgent");
    assert_true(is_blind_after(f, "{'late': true}"));
    assert_false(is_blind_after(f, "{'urgent': false}"));
    f = parse("value.to contains 'x'");
    assert_false(is_blind_after(f, "{'to': null}"));
    assert_true(is_blind_after(f, "{'to': {'city': 'x'}}"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("filter_types")
{
    const struct CMUnitTest tests[] = {TEST(dates_follow_the_calendar),
                                       TEST(the_timestamp_takes_times_as_since_does),
                                       TEST(conditions_that_fit_no_record_are_refused),
                                       TEST(avro_times_compare_as_times),
                                       TEST(the_times_of_debezium_stay_numbers_too),
                                       TEST(times_in_json_are_text_or_counts),
                                       TEST(connects_envelope_gives_its_payload_types),
                                       TEST(decimals_are_exact),
                                       TEST(protobuf_times_compare_as_times),
                                       TEST(wrappers_stand_for_their_values),
                                       TEST(json_of_python_is_read),
                                       TEST(what_does_not_fit_is_unequal_and_named),
                                       TEST(a_whole_value_is_searched_for_text),
                                       TEST(text_is_not_sorted_against_an_age_or_a_duration),
                                       TEST(a_filter_is_blind_until_each_condition_has_had_a_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
