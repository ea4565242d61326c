// SPDX-License-Identifier: Apache-2.0
// Heads, keys, manifests, footers and head copies: round trips, and bytes that must be refused.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "storage/tier/envelope.h"
#include "storage/tier/footer.h"
#include "storage/tier/head_copy.h"
#include "tests/unit/test_group.h"

static const struct remote_ref ref = {{"my-cluster", {{1, 2, 3}}, 0xabc}, {7, 0xfedcba9876543210}};
static struct strbuf bytes;

static struct remote_entry segment_at(log_offset base)
{
    return (struct remote_entry){.ref = ref,
                                 .base = base,
                                 .end = base + 10,
                                 .bytes = 300,
                                 .max_timestamp = 50,
                                 .footer_bytes = 99,
                                 .objects = 1};
}

static int teardown(void **state)
{
    strbuf_fini(&bytes);
    return 0;
}

static int decode_manifest(struct slice in)
{
    struct remote_manifest m;
    int rc = remote_manifest_decode(in, REMOTE_MANIFEST, ref.id, &m, NULL);
    remote_manifest_fini(&m);
    return rc;
}

static int decode_footer(struct slice in)
{
    struct remote_footer f;
    struct remote_entry segment = segment_at(20);
    int rc = remote_footer_decode(in, &segment, &f, NULL);
    remote_footer_fini(&f);
    return rc;
}

static void check_damage_is_noticed(int (*decode)(struct slice in))
{
    assert_int_equal(decode(strbuf_slice(&bytes)), 0);
    for (size_t i = 0; i < bytes.len; i++) {
        bytes.data[i] ^= 4;
        assert_int_equal(decode(strbuf_slice(&bytes)), ERR_CORRUPT);
        bytes.data[i] ^= 4;
    }
    while (bytes.len > ENVELOPE_BYTES) { // cut short under a good checksum
        bytes.len -= 5;
        envelope_end(&bytes);
        assert_int_equal(decode(strbuf_slice(&bytes)), ERR_CORRUPT);
    }
}

static void a_head_is_one_frozen_line(void **state)
{
    static const char line[] = "1 8 00000000000000ff 0000000000000abc 0000000000000000 0 3 5 90 1200 4 "
                               "my-cluster AQIDAAAAAAAAAAAAAAAAAA 0000000000000abc 7 fedcba9876543210";
    struct remote_head head;
    char text[REMOTE_HEAD_TEXT_BYTES];
    assert_true(remote_head_parse(SLICE_LIT(line), &head));
    assert_true(head.start == 5 && head.end == 90 && head.last_epoch == 3 &&
                remote_id_equal(head.manifest.id, ref.id) &&
                remote_place_equal(&head.manifest.place, &ref.place));
    assert_true(slice_equal_str(remote_head_format(&head, text), line));
    for (size_t len = 0; len < strlen(line); len++)
        assert_false(remote_head_parse(slice_of(line, len), &head));
    assert_true(remote_head_parse(
        SLICE_LIT("1 1 00000000000000ff 0000000000000000 0000000000000000 0 -1 5 5 0 0 new"), &head));
    assert_false(remote_head_parse(
        SLICE_LIT("2 1 00000000000000ff 0000000000000000 0000000000000000 0 -1 5 5 0 0"), &head));
    assert_false(remote_head_parse(
        SLICE_LIT("1 1 00000000000000ff 0000000000000000 0000000000000000 0 -1 5 6 0 0"), &head));
}

static void keys_are_read_back(void **state)
{
    char key[REMOTE_KEY_BYTES], cluster[REMOTE_CLUSTER_BYTES];
    struct remote_id id;
    enum remote_kind kind;
    uint64_t branch;
    assert_string_equal(
        remote_key(&ref, 2, REMOTE_PAGE, key),
        "my-cluster/AQIDAAAAAAAAAAAAAAAAAA/2/0000000000000abc/00000000000000000007-fedcba9876543210.page");
    assert_true(remote_object_name_parse(key, &id, &kind) && remote_id_equal(id, ref.id) &&
                kind == REMOTE_PAGE);
    assert_false(remote_head_copy_name_parse(key, &id, &branch));
    assert_true(remote_head_copy_name_parse(remote_key(&ref, 2, REMOTE_HEAD_COPY, key), &id, &branch) &&
                branch == 0xabc);
    assert_false(remote_object_name_parse("a/00000000000000000007-fedcba9876543210.page.bak", &id, &kind));
    remote_cluster_name("../other", cluster);
    assert_true(remote_hex_parse(slice_str(cluster), &branch));
}

static void a_manifest_must_be_whole_ordered_and_its_own(void **state)
{
    struct remote_entry page = segment_at(0), segments[] = {segment_at(10), segment_at(25)};
    struct remote_manifest m = {&page, segments, 1, 2}, back;
    remote_manifest_encode(&m, REMOTE_MANIFEST, ref.id, &bytes);
    assert_int_equal(remote_manifest_decode(strbuf_slice(&bytes), REMOTE_MANIFEST, ref.id, &back, NULL), 0);
    assert_memory_equal(back.segments, segments, sizeof segments);
    assert_int_equal(remote_entry_search(back.segments, 2, 22), 1);
    remote_manifest_fini(&back);
    check_damage_is_noticed(decode_manifest);

    remote_manifest_encode(&m, REMOTE_MANIFEST, (struct remote_id){7, 1}, &bytes);
    assert_int_equal(decode_manifest(strbuf_slice(&bytes)), ERR_CORRUPT);
    segments[1].base = 19;
    remote_manifest_encode(&m, REMOTE_MANIFEST, ref.id, &bytes);
    assert_int_equal(decode_manifest(strbuf_slice(&bytes)), ERR_CORRUPT);
    segments[1] = segment_at(25);
    memcpy(segments[1].ref.place.cluster, "../", 3);
    remote_manifest_encode(&m, REMOTE_MANIFEST, ref.id, &bytes);
    assert_int_equal(decode_manifest(strbuf_slice(&bytes)), ERR_CORRUPT);
}

static void a_footer_must_cover_its_segment(void **state)
{
    struct remote_chunk chunks[] = {{0, 100, 1, 20, 24, 50}, {100, 200, 2, 24, 30, -1}};
    struct remote_footer f = {.id = ref.id,
                              .chunks = chunks,
                              .chunks_count = 2,
                              .epochs = (struct epoch_entry[]){{0, 0}, {4, 25}},
                              .epochs_count = 2,
                              .aborted = (struct remote_aborted[]){{7, 3, 44}},
                              .aborted_count = 1};
    remote_footer_encode(&f, &bytes);
    check_damage_is_noticed(decode_footer);
    chunks[1].bytes++;
    remote_footer_encode(&f, &bytes);
    assert_int_equal(decode_footer(strbuf_slice(&bytes)), ERR_CORRUPT);
}

// A segment that is put back into the store keeps its size, so its footer may be padded.
static void padding_is_not_taken_for_recent_batches(void **state)
{
    struct remote_chunk chunks[] = {{0, 100, 1, 20, 24, 50}, {100, 200, 2, 24, 30, -1}};
    for (uint32_t batches_bytes = 0; batches_bytes <= 3; batches_bytes += 3) {
        for (size_t padding = 0; padding < 10; padding++) {
            struct remote_footer back, f = {.id = ref.id,
                                            .chunks = chunks,
                                            .chunks_count = 2,
                                            .recent_batches = (uint8_t[]){1, 2, 3},
                                            .recent_batches_bytes = batches_bytes};
            struct remote_entry segment = segment_at(20);
            remote_footer_encode(&f, &bytes);
            envelope_pad(&bytes, bytes.len + padding);
            assert_int_equal(remote_footer_decode(strbuf_slice(&bytes), &segment, &back, NULL), 0);
            assert_int_equal(back.recent_batches_bytes, batches_bytes);
            remote_footer_fini(&back);
        }
    }
}

static void a_later_format_is_not_taken_for_damage(void **state)
{
    struct remote_head_copy head_copy = {.head = {.id = {1, 1}, .branch = 1, .last_epoch = -1}};
    remote_head_copy_encode(&head_copy, &bytes);
    bytes.len -= 4;
    envelope_put64(&bytes, 1);
    envelope_end(&bytes);
    assert_int_equal(remote_head_copy_decode(strbuf_slice(&bytes), &head_copy, NULL), 0);
    bytes.data[5] = 2;
    bytes.len -= 4;
    envelope_end(&bytes);
    assert_int_equal(remote_head_copy_decode(strbuf_slice(&bytes), &head_copy, NULL), ERR_UNSUPPORTED);
}

static void a_hundred_thousand_segments_have_a_small_manifest(void **state)
{
    struct remote_manifest m = {.pages_count = 100000 / REMOTE_PAGE_ENTRIES,
                                .segments_count = REMOTE_PAGE_ENTRIES};
    m.pages = mem_calloc(m.pages_count, sizeof *m.pages);
    m.segments = mem_calloc(m.segments_count, sizeof *m.segments);
    remote_manifest_encode(&m, REMOTE_MANIFEST, ref.id, &bytes);
    assert_true(bytes.len < 80000);
    assert_true(100000 * sizeof(struct remote_entry) < 12 << 20); // even with every page in memory
    remote_manifest_fini(&m);
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

TEST_GROUP("remote_formats")
{
    const struct CMUnitTest tests[] = {
        TEST(a_head_is_one_frozen_line),
        TEST(keys_are_read_back),
        TEST(a_manifest_must_be_whole_ordered_and_its_own),
        TEST(a_footer_must_cover_its_segment),
        TEST(padding_is_not_taken_for_recent_batches),
        TEST(a_later_format_is_not_taken_for_damage),
        TEST(a_hundred_thousand_segments_have_a_small_manifest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
