// SPDX-License-Identifier: Apache-2.0
// Filters, the limits of the decoders, and the cache of schemas.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/decode/datum_json.h"
#include "core/decode/filter.h"
#include "tests/unit/test_group.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))
#define BYTES_MAX (1 << 20)

static struct {
    struct arena arena;
    struct decoder decoder;
    struct record record;
    const char *schema; // Avro, for every id
    int err;            // of every request
    bool transient;     // that error
    int requests;
    mono_us now;
} t;

static int get(const struct registry_request *request, struct strbuf *out, struct errmsg *msg)
{
    t.requests++;
    *request->transient = t.transient;
    if (t.err != 0)
        return err_set(msg, t.err, "failed");
    strbuf_add_str(out, "{\"schema\":");
    assert_true(datum_to_json(&(struct datum){DATUM_STRING, .text = slice_str(t.schema)}, SIZE_MAX, out));
    strbuf_add_char(out, '}');
    return 0;
}

static mono_us now(void)
{
    return t.now;
}

static void sleep_for(uint64_t duration_us, const atomic_bool *canceled)
{
    t.now += (mono_us)duration_us;
}

static int set_up(void **state)
{
    static const struct registry_system system = {get, now, sleep_for};
    memset(&t, 0, sizeof t);
    t.decoder = (struct decoder){.waits = true, .bytes_max = BYTES_MAX};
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

static void begin(struct slice value)
{
    t.record = (struct record){.key = SLICE_LIT("17"), .value = value, .offset = 5};
    decoder_begin(&t.decoder, SLICE_LIT("topic"), &t.record);
}

// The JSON of the value, or else why there is none.
static const char *show(struct slice value)
{
    begin(value);
    const struct decoded *d = decoder_show(&t.decoder, DECODER_VALUE);
    assert_true(t.decoder.arenas[DECODER_VALUE].used <= 2 * BYTES_MAX);
    return d->json.data ? (const char *)d->json.data : d->note;
}

static const char *show_avro(uint32_t id, const char *schema, struct slice data)
{
    uint8_t *value = arena_zalloc(&t.arena, 5 + data.len);
    bytes_store_be32(value + 1, id);
    memcpy(value + 5, data.data, data.len);
    t.schema = schema;
    return show(slice_of(value, 5 + data.len));
}

static bool matches(const char *text, const struct decoded **undecoded)
{
    struct errmsg msg;
    struct field_filter *f = field_filter_parse(slice_str(text), 0, &t.arena, &msg);
    if (!f)
        fail_msg("%s: %s", text, msg.text);
    struct filter_result result = field_filter_test(f, &t.decoder, 2);
    *undecoded = result.undecoded;
    return result.matches;
}

static void filters_compare_fields(void **state)
{
    static const char *const holding[] = {
        "value.big == 18446744073709551615 && value.big > 18446744073709551614",
        "value.odd != 9007199254740992 && value.odd <= 9007199254740993",
        "value.price == 19.9 && value.price >= 19.90 && value.price < 2e1",
        "value.items[1].sku == \"b\\u00e9\" && value.items[2].sku == null",
        "value.items[*].count > 2 && !(value.items[*].count > 3)",
        "value[\"a b\"] contains 7 && value contains \"off\" && value.items[1].sku contains \"é\"",
        "value.missing != 1 && !value.missing && !value.off && value.off == false && value.price",
        "key == 17 && key == \"17\" && key < \"2\" && offset == 5 && partition == 2 && headers.none == null",
        "offset == 5 || offset == 6 && offset == 7"};
    static const char *const failing[] = {"value.missing < 1",
                                          "value.price == \"19.90\"",
                                          "value.off == 0",
                                          "value.items == null",
                                          "value.price[*] == 19.9",
                                          "headers[*] != 1",
                                          "(offset == 5 || offset == 6) && offset == 7"};
    const struct decoded *undecoded;
    begin(SLICE_LIT(
        "{\"big\": 18446744073709551615, \"odd\": 9007199254740993, \"price\": 19.90, \"off\": false,"
        "\"a b\": [7], \"items\": [{\"count\": 1}, {\"sku\": \"bé\", \"count\": 3}]}"));
    for (size_t i = 0; i < COUNT_OF(holding); i++)
        if (!matches(holding[i], &undecoded))
            fail_msg("%s", holding[i]);
    for (size_t i = 0; i < COUNT_OF(failing); i++)
        if (matches(failing[i], &undecoded) || undecoded)
            fail_msg("%s", failing[i]);
    assert_string_equal(show_avro(1, "\"float\"", SLICE_LIT("\xcd\xcc\xcc\x3d")), "0.1");
    assert_true(matches("value == 0.1", &undecoded));
}

static void a_part_that_stays_hex_decides_nothing(void **state)
{
    const struct decoded *undecoded;
    begin(SLICE_LIT("\xff"));
    assert_false(matches("!(value.a == 1)", &undecoded));
    assert_non_null(undecoded);
    assert_true(matches("value.a == 1 || key == 17", &undecoded));
    assert_false(matches("value.a == 1 && key == 18", &undecoded));
    assert_null(undecoded);
}

static void wrong_filters_say_where(void **state)
{
    static const char *const cases[][2] = {{"status == 1", "at 'status == 1': a field begins with"},
                                           {"value.a = 1", "at '= 1': expected ==,"},
                                           {"value.a == 'x'", "at ''x'': expected text in double quotes"},
                                           {"(value.a", "at the end: expected an operator or )"},
                                           {"value[-1]", "expected an index"},
                                           {"headers == 1", "name one header"},
                                           {"value. == 1", "expected the name"},
                                           {"", "at the end"}};
    struct errmsg msg;
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        if (field_filter_parse(slice_str(cases[i][0]), 0, &t.arena, &msg) || !strstr(msg.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], msg.text);
    char deep[FILTER_BYTES_MAX];
    assert_null(field_filter_parse(slice_of(memset(deep, '(', sizeof deep), sizeof deep), 0, &t.arena, &msg));
    assert_non_null(strstr(msg.text, "nested too deeply"));
}

static void avro_that_no_python_serializer_writes(void **state)
{
    assert_string_equal(show_avro(1, "{\"type\":\"array\",\"items\":\"int\"}", SLICE_LIT("\3\4\2\4\2\6\0")),
                        "[1,2,3]");
    assert_string_equal(
        show_avro(2, "{\"type\":\"long\",\"logicalType\":\"timestamp-nanos\"}", SLICE_LIT("\1")),
        "\"1969-12-31T23:59:59.999999999Z\"");
    assert_string_equal(show_avro(3, "{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}",
                                  SLICE_LIT("\xff\xff\xff\xff\xff\xff\xff\xff\xff\1")),
                        "-9223372036854775808");
    assert_string_equal(
        show_avro(4, "{\"type\":\"fixed\",\"name\":\"D\",\"size\":1,\"logicalType\":\"decimal\",\"scale\":4}",
                  SLICE_LIT("\x80")),
        "-0.0128");
}

static void expansion_is_refused_after_little_work(void **state)
{
    const char *doubling = "\"null\"";
    for (int i = 0; i < 40; i++)
        doubling = arena_printf(&t.arena,
                                "{\"type\":\"record\",\"name\":\"R%d\",\"fields\":[{\"name\":\"a\",\"type\":%"
                                "s},{\"name\":\"b\",\"type\":\"%s\"}]}",
                                i, doubling, i ? arena_printf(&t.arena, "R%d", i - 1) : "null");
    assert_non_null(strstr(show_avro(1, doubling, SLICE_LIT("")), "expands"));
    assert_non_null(strstr(
        show_avro(2, "{\"type\":\"array\",\"items\":\"null\"}", SLICE_LIT("\xfe\xff\xff\xff\xff\x7f\0")),
        "expands"));
    const char *long_name = arena_printf(&t.arena,
                                         "{\"type\":\"array\",\"items\":{\"type\":\"record\",\"name\":\"R\","
                                         "\"fields\":[{\"name\":\"%09999d\",\"type\":\"null\"}]}}",
                                         0);
    assert_string_equal(show_avro(3, long_name, SLICE_LIT("\x80\x08\0")), "its text is too large");
    assert_true(t.decoder.work < BYTES_MAX);
}

static void depth_is_bounded(void **state)
{
    static char nested[50000];
    struct slice all = slice_of(nested, sizeof nested);
    memset(nested, 2, sizeof nested);
    assert_non_null(strstr(
        show_avro(
            1,
            "{\"type\":\"record\",\"name\":\"L\",\"fields\":[{\"name\":\"next\",\"type\":[\"null\",\"L\"]}]}",
            all),
        "too deeply"));
    memset(nested, '[', sizeof nested - 1);
    nested[sizeof nested - 1] = 0;
    assert_non_null(strstr(show_avro(2, nested, SLICE_LIT("")), "too deeply"));
    for (size_t i = 0; i < sizeof nested; i++)
        nested[i] = "message M{"[i % 10];
    struct tree_builder b = {&t.arena, .bytes_left = BYTES_MAX};
    (void)proto_translate(&b, all);
    assert_non_null(strstr(b.problem, "too deeply"));
    memset(nested, 0x0b, sizeof nested); // groups
    t.decoder.formats[DECODER_VALUE] = FORMAT_PROTOBUF;
    assert_non_null(strstr(show(all), "too deeply"));
}

static void failures_are_remembered_for_a_while(void **state)
{
    t.err = ERR_NOTFOUND;
    assert_string_equal(show_avro(1, NULL, SLICE_LIT("\2")), "schema 1: failed");
    t.err = ERR_IO;
    for (uint32_t id = 1; id < 10; id++)
        assert_non_null(strstr(show_avro(id, NULL, SLICE_LIT("\2")), "failed"));
    assert_int_equal(t.requests, 3); // the missing one with its subject and without, and one other
    t.err = 0;
    t.now = 11000000;
    assert_string_equal(show_avro(1, "\"int\"", SLICE_LIT("\2")), "schema 1: failed");
    assert_string_equal(show_avro(2, "\"int\"", SLICE_LIT("\2")), "1");
    t.now = 61000000;
    assert_string_equal(show_avro(1, "\"int\"", SLICE_LIT("\2")), "1");
}

static void pauses_between_retries_double_up_to_a_limit(void **state)
{
    registry_set_retries(t.decoder.registry, (struct registry_retries){4, 10000, 30000});
    t.err = ERR_IO;
    t.transient = true;
    assert_string_equal(show_avro(1, NULL, SLICE_LIT("\2")), "schema 1: failed");
    assert_true(t.decoder.parts[DECODER_VALUE].registry_failed);
    assert_int_equal(t.requests, 5);
    assert_int_equal(t.now, (10 + 20 + 30 + 30) * 1000000);
}

static void the_cache_drops_the_least_recently_used(void **state)
{
    for (uint32_t id = 2; id < 4000; id++) {
        assert_string_equal(show_avro(1, "\"int\"", SLICE_LIT("\2")), "1");
        assert_string_equal(show_avro(id, "\"int\"", SLICE_LIT("\2")), "1");
    }
    assert_int_equal(t.requests, 3999);
    assert_string_equal(show_avro(2, "\"boolean\"", SLICE_LIT("\1")), "true");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("decode")
{
    const struct CMUnitTest tests[] = {TEST(filters_compare_fields),
                                       TEST(a_part_that_stays_hex_decides_nothing),
                                       TEST(wrong_filters_say_where),
                                       TEST(avro_that_no_python_serializer_writes),
                                       TEST(expansion_is_refused_after_little_work),
                                       TEST(depth_is_bounded),
                                       TEST(failures_are_remembered_for_a_while),
                                       TEST(pauses_between_retries_double_up_to_a_limit),
                                       TEST(the_cache_drops_the_least_recently_used)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
