// SPDX-License-Identifier: Apache-2.0
// Hexadecimal digits, percent-encoding, Unicode and dates.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/hex.h"
#include "core/base/time_text.h"
#include "core/base/unicode.h"
#include "core/base/url.h"
#include "tests/unit/test_group.h"

static void hex_is_written_in_lower_case_and_read_in_both(void **state)
{
    char text[HEX_BYTES(3)];
    uint8_t bytes[3];
    assert_ptr_equal(hex_encode(SLICE_LIT("\x00\xaf\x19"), text), text + 6);
    assert_string_equal(text, "00af19");
    assert_true(hex_decode(SLICE_LIT("00aF19"), bytes));
    assert_memory_equal(bytes, "\x00\xaf\x19", 3);
    assert_false(hex_decode(SLICE_LIT("abc"), bytes));
    assert_false(hex_decode(SLICE_LIT("0g"), bytes));
    assert_false(hex_decode(SLICE_LIT("0\0"), bytes));
}

static void a_url_keeps_only_what_is_unreserved_or_named(void **state)
{
    struct strbuf out = {0};
    url_encode(&out, SLICE_LIT("a-._~/ +\0\xc3\xa9"), "/");
    assert_string_equal(out.data, "a-._~/%20%2B%00%C3%A9");
    strbuf_clear(&out);
    url_decode(&out, SLICE_LIT("%2b+%zz%4%41"), ' ');
    assert_string_equal(out.data, "+ %zz%4A");
    strbuf_fini(&out);
}

static void every_character_is_read_back(void **state)
{
    struct strbuf out = {0};
    for (uint32_t c = 0; c <= 0x110000; c++) {
        size_t at = 0;
        bool exists = c <= 0x10ffff && (c < 0xd800 || c > 0xdfff);
        strbuf_clear(&out);
        unicode_add(&out, c);
        assert_true(unicode_next(strbuf_slice(&out), &at) == (exists ? c : UNICODE_REPLACEMENT));
        assert_true(at == (exists ? out.len : 1));
    }
    strbuf_fini(&out);
}

static void overlong_and_cut_characters_are_malformed(void **state)
{
    const char *bad[] = {"\x80",     "\xc1\xbf",  "\xe0\x9f\xbf",    "\xf0\x8f\xbf\xbf",
                         "\xe2\x82", "\xe2\x82z", "\xf5\x80\x80\x80"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(unicode_length(slice_str(bad[i]), 0), 0);
}

static void two_escapes_form_one_character_only_as_a_pair(void **state)
{
    uint32_t c = 0;
    assert_int_equal(unicode_read_escape(SLICE_LIT("\\uD83D\\ude80"), 0, &c), 12);
    assert_int_equal(c, 0x1f680);
    assert_int_equal(unicode_read_escape(SLICE_LIT("\\ud83d\\u0041"), 0, &c), 6);
    assert_int_equal(c, UNICODE_REPLACEMENT);
    assert_int_equal(unicode_read_escape(SLICE_LIT("\\u004"), 0, &c), 0);
}

static void dates_follow_the_calendar(void **state)
{
    time_ns start = 0;
    assert_true(time_of_date(2000, 2, 29, &start));
    assert_false(time_of_date(1900, 2, 29, &start));
    assert_false(time_of_date(2025, 4, 31, &start));
    assert_true(time_of_date(1, 1, 1, &start));
    assert_true(start == -719162 * DAY_NS);
    assert_int_equal(calendar_date_of(-719162).year, 1);
    assert_string_equal(time_text_utc(951782400007, TO_THE_SECOND).text, "2000-02-29T00:00:00Z");
    assert_string_equal(time_text_utc(-1, TO_THE_MILLISECOND).text, "1969-12-31T23:59:59.999Z");
    assert_string_equal(time_text_utc(INT64_MAX, TO_THE_MILLISECOND).text, "292278994-08-17T07:12:55.807Z");
}

TEST_GROUP("text")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hex_is_written_in_lower_case_and_read_in_both),
        cmocka_unit_test(a_url_keeps_only_what_is_unreserved_or_named),
        cmocka_unit_test(every_character_is_read_back),
        cmocka_unit_test(overlong_and_cut_characters_are_malformed),
        cmocka_unit_test(two_escapes_form_one_character_only_as_a_pair),
        cmocka_unit_test(dates_follow_the_calendar),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
