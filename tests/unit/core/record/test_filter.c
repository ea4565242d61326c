// SPDX-License-Identifier: Apache-2.0
// Reading the keys of a batch and filtering it, with every codec and records of every size class.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "core/record/builder.h"
#include "core/record/filter.h"
#include "core/record/keys.h"
#include "tests/unit/test_group.h"

#define RECORDS 90
#define STRIDE 20000 // between offset deltas, so that they take one to four bytes

// Null, empty, each length of varint, and more than the decompression window.
static struct slice field(int choice)
{
    static const int sizes[] = {-1, 0, 5, 63, 64, 300, 8191, 8192, 70000};
    static uint8_t bytes[70000];
    memset(bytes, 0x81, sizeof bytes);
    return sizes[choice % 9] < 0 ? SLICE_NULL : slice_of(bytes, (size_t)sizes[choice % 9]);
}

static time_ms timestamp_of(int i)
{
    return i % 2 ? 1700000000000 - i : i;
}

static const uint8_t *build(struct builder *b, int codec)
{
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct slice batch;
    options.codec = (enum codec)codec;
    builder_init(b, &options);
    for (int i = 0; i < RECORDS; i++)
        builder_append_at(b, i * STRIDE, timestamp_of(i), field(i / 9), field(i), NULL, 0);
    assert_int_equal(builder_finish(b, &batch, NULL), 0);
    return batch.data;
}

static void assert_field(struct slice got, int choice)
{
    assert_int_equal(slice_is_null(got), slice_is_null(field(choice)));
    assert_true(slice_is_null(got) || slice_equal(got, field(choice)));
}

static void all_keys_are_read(void **state)
{
    for (int codec = 0; codec < CODEC_COUNT; codec++) {
        struct builder b;
        struct record_iter it;
        struct record_key keys[7];
        unsigned count;
        int i = 0;
        record_iter_init(&it, build(&b, codec), NULL, NULL);
        while (record_iter_next_keys(&it, keys, 7, &count, NULL) == 0)
            for (unsigned k = 0; k < count; k++, i++) {
                assert_field(keys[k].key, i / 9);
                assert_int_equal(keys[k].offset_delta, i * STRIDE);
                assert_int_equal(keys[k].tombstone, slice_is_null(field(i)));
            }
        assert_int_equal(it.err, ERR_NOTFOUND);
        assert_int_equal(i, RECORDS);
        record_iter_fini(&it);
        builder_fini(&b);
    }
}

static void kept_records_do_not_change_under_a_delete_horizon(void **state)
{
    int32_t deltas[RECORDS / 5];
    for (int i = 0; i < RECORDS; i += 5)
        deltas[i / 5] = i * STRIDE;
    for (int codec = 0; codec < CODEC_COUNT; codec++) {
        struct builder b;
        struct strbuf out = {0};
        struct batch_filter filter = {deltas, RECORDS / 5, INT64_MAX};
        assert_int_equal(batch_filter(build(&b, codec), &filter, NULL, &out), 0);
        const uint8_t *batch = (const uint8_t *)out.data;
        assert_int_equal(batch_check_crc(batch, NULL), 0);
        assert_int_equal(batch_attributes(batch), BATCH_DELETE_HORIZON | codec);
        assert_int_equal(batch_last_offset_delta(batch), (RECORDS - 1) * STRIDE);
        assert_int_equal(batch_max_timestamp(batch), timestamp_of(5));
        struct record_iter it;
        struct record r;
        record_iter_init(&it, batch, NULL, NULL);
        for (int i = 0; i < RECORDS; i += 5) {
            assert_int_equal(record_iter_next(&it, &r, NULL), 0);
            assert_int_equal(r.offset_delta, i * STRIDE);
            assert_int_equal(r.timestamp, timestamp_of(i));
            assert_field(r.key, i / 9);
            assert_field(r.value, i);
        }
        assert_int_equal(record_iter_next(&it, &r, NULL), ERR_NOTFOUND);
        record_iter_fini(&it);
        strbuf_fini(&out);
        builder_fini(&b);
    }
}

TEST_GROUP("filter")
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_keys_are_read),
                                       cmocka_unit_test(kept_records_do_not_change_under_a_delete_horizon)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
