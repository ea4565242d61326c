// SPDX-License-Identifier: Apache-2.0
// The conversion of v0 and v1 messages keeps every record, and refuses what is not a message.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/hash.h"
#include "core/record/legacy_convert.h"
#include "tests/unit/core/record/legacy_fixture.h"
#include "tests/unit/test_group.h"

#define RECORDS_MAX 40
#define SEEDS 600

struct sample {
    uint64_t state; // of the random numbers
    struct legacy_spec records[RECORDS_MAX];
    int count;
    enum codec codec;
    bool append_time;
    struct strbuf message;
};

static int64_t draw(struct sample *s, int64_t bound)
{
    return (int64_t)(hash_u64(++s->state) % (uint64_t)bound);
}

static struct slice draw_bytes(struct sample *s)
{
    static const char text[] = "the quick brown fox jumps over the lazy dog, and over the lazy cat as well";
    return draw(s, 5) == 0 ? SLICE_NULL : slice_of(text + draw(s, 10), (size_t)draw(s, 60));
}

// A message of any format, codec and timestamp type, with the gaps that compaction leaves.
static void draw_sample(struct sample *s, uint64_t seed)
{
    *s = (struct sample){.state = seed << 20, .codec = (enum codec)(seed % CODEC_COUNT)};
    int magic = (int)draw(s, 2);
    s->append_time = magic == 1 && draw(s, 3) == 0;
    s->count = s->codec == CODEC_NONE ? 1 : 1 + (int)draw(s, RECORDS_MAX);
    log_offset base = draw(s, (int64_t)1 << 40), offset = base;
    struct strbuf inner = {0};
    for (int i = 0; i < s->count; i++, offset++) {
        offset += draw(s, 4) == 0 ? draw(s, 1000) : 0;
        struct legacy_spec m = {.magic = magic, .offset = offset, .timestamp = -1};
        if (magic == 1 && draw(s, 8) > 0)
            m.timestamp = 1500000000000 + draw(s, 100000);
        m.key = draw_bytes(s);
        m.value = draw_bytes(s);
        s->records[i] = m;
        m.offset -= magic == 1 ? base : 0;
        legacy_add(&inner, m);
    }
    struct legacy_spec outer = s->records[s->count - 1];
    outer.attributes = (int)s->codec | (s->append_time ? BATCH_APPEND_TIME : 0);
    if (s->codec == CODEC_NONE) {
        legacy_add(&s->message, outer);
    } else {
        outer.value = strbuf_slice(&inner);
        legacy_add_compressed(&s->message, outer);
    }
    for (int i = 0; s->append_time && i < s->count; i++)
        s->records[i].timestamp = outer.timestamp;
    strbuf_fini(&inner);
}

static void assert_same_bytes(struct slice got, struct slice want)
{
    assert_int_equal(slice_is_null(got), slice_is_null(want));
    assert_true(slice_equal(got, want));
}

static void assert_holds(struct slice batch, const struct sample *s, int first)
{
    size_t size;
    assert_int_equal(batch_parse(batch, &size, NULL), 0);
    assert_int_equal(batch_check_crc(batch.data, NULL), 0);
    assert_int_equal(batch_base_offset(batch.data), s->records[first].offset);
    assert_int_equal(batch_last_offset(batch.data), s->records[s->count - 1].offset);
    assert_int_equal(batch_codec(batch.data), s->codec);
    assert_int_equal(batch_is_append_time(batch.data), s->append_time);
    assert_false(batch_has_producer(batch.data));
    struct record_iter it;
    struct record r;
    time_ms newest = -1;
    record_iter_init(&it, batch.data, NULL, NULL);
    for (const struct legacy_spec *want = s->records + first; want < s->records + s->count; want++) {
        assert_int_equal(record_iter_next(&it, &r, NULL), 0);
        assert_int_equal(r.offset, want->offset);
        assert_int_equal(r.timestamp, want->timestamp);
        assert_same_bytes(r.key, want->key);
        assert_same_bytes(r.value, want->value);
        newest = r.timestamp > newest ? r.timestamp : newest;
    }
    assert_int_equal(record_iter_next(&it, &r, NULL), ERR_NOTFOUND);
    assert_int_equal(batch_max_timestamp(batch.data), newest);
    record_iter_fini(&it);
}

static void every_record_keeps_its_offset_time_key_and_value(void **state)
{
    struct legacy_converter c;
    legacy_converter_init(&c);
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct sample s;
        struct slice batch;
        draw_sample(&s, seed);
        assert_int_equal(legacy_convert(&c, strbuf_slice(&s.message), 0, 7, &batch, NULL), 0);
        assert_int_equal(batch_leader_epoch(batch.data), 7);
        assert_holds(batch, &s, 0);
        int first = s.count / 2;
        assert_int_equal(
            legacy_convert(&c, strbuf_slice(&s.message), s.records[first].offset, -1, &batch, NULL), 0);
        assert_holds(batch, &s, first);
        strbuf_fini(&s.message);
    }
    legacy_converter_fini(&c);
}

static void a_cut_or_changed_message_is_refused(void **state)
{
    struct legacy_converter c;
    legacy_converter_init(&c);
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct sample s;
        struct slice batch;
        draw_sample(&s, seed);
        for (size_t at = 8; at < s.message.len; at++) { // no checksum covers the offset
            assert_int_equal(legacy_convert(&c, slice_of(s.message.data, at), 0, -1, &batch, NULL),
                             ERR_CORRUPT);
            s.message.data[at] ^= 4;
            assert_int_equal(legacy_convert(&c, strbuf_slice(&s.message), 0, -1, &batch, NULL), ERR_CORRUPT);
            s.message.data[at] ^= 4;
        }
        strbuf_fini(&s.message);
    }
    legacy_converter_fini(&c);
}

static int convert_pair(struct legacy_spec first, struct legacy_spec second, log_offset wrapper_offset,
                        size_t unpacked_bytes_max)
{
    struct legacy_converter c;
    struct strbuf inner = {0}, message = {0};
    struct slice batch;
    legacy_converter_init(&c);
    c.unpacked_bytes_max = unpacked_bytes_max;
    legacy_add(&inner, first);
    legacy_add(&inner, second);
    legacy_add_compressed(&message, (struct legacy_spec){.magic = first.magic,
                                                         .attributes = CODEC_GZIP,
                                                         .offset = wrapper_offset,
                                                         .value = strbuf_slice(&inner)});
    int rc = legacy_convert(&c, strbuf_slice(&message), 0, -1, &batch, NULL);
    strbuf_fini(&inner);
    strbuf_fini(&message);
    legacy_converter_fini(&c);
    return rc;
}

#define MESSAGE(version, at, ...) ((struct legacy_spec){.magic = (version), .offset = (at), __VA_ARGS__})

static void a_wrapper_must_agree_with_what_it_holds(void **state)
{
    assert_int_equal(convert_pair(MESSAGE(0, 4), MESSAGE(0, 5), 5, 100), 0);
    assert_int_equal(convert_pair(MESSAGE(0, 4), MESSAGE(0, 5), 6, 100), ERR_CORRUPT);
    assert_int_equal(convert_pair(MESSAGE(1, 0), MESSAGE(1, 5), 4, 100), ERR_CORRUPT);
    assert_int_equal(convert_pair(MESSAGE(1, 1), MESSAGE(1, 1), 9, 100), ERR_CORRUPT);
    assert_int_equal(convert_pair(MESSAGE(1, 0), MESSAGE(1, 1, .attributes = CODEC_GZIP), 9, 100),
                     ERR_CORRUPT);
    assert_int_equal(convert_pair(MESSAGE(1, 0), MESSAGE(1, 1), 9, 50), ERR_TOO_LARGE);
    assert_int_equal(convert_pair(MESSAGE(0, 0), MESSAGE(0, 1LL << 31), 1LL << 31, 100), ERR_TOO_LARGE);
    assert_int_equal(
        convert_pair(MESSAGE(1, 0, .timestamp = -2), MESSAGE(1, 1, .timestamp = INT64_MAX), 9, 100),
        ERR_TOO_LARGE);
}

TEST_GROUP("legacy")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_record_keeps_its_offset_time_key_and_value),
        cmocka_unit_test(a_cut_or_changed_message_is_refused),
        cmocka_unit_test(a_wrapper_must_agree_with_what_it_holds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
