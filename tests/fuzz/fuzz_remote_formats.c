// SPDX-License-Identifier: Apache-2.0
// Fuzz target: the heads, keys and objects of tiered storage. What is accepted is written again and read
// back.
//
// The first byte chooses the format. The rest are an object's fields, which get a valid envelope here.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/tier/envelope.h"
#include "storage/tier/footer.h"
#include "storage/tier/head_copy.h"
#include "storage/tier/store_lease.h"
#include "tests/fuzz/fuzz.h"

static const struct remote_id id = {1, 1};

static struct slice seal(struct strbuf *out, const char *magic, struct slice fields)
{
    envelope_begin(out, magic);
    strbuf_add_slice(out, fields);
    envelope_end(out);
    return strbuf_slice(out);
}

static void manifest(struct slice fields, struct strbuf *bytes)
{
    struct remote_manifest m, again;
    char key[REMOTE_KEY_BYTES];
    if (remote_manifest_decode(seal(bytes, "KRMF", fields), REMOTE_MANIFEST, id, &m, NULL) != 0)
        return;
    MUST(remote_manifest_summary(&m).end == m.segments[m.segments_count - 1].end);
    MUST(strstr(remote_key(&m.segments[0].ref, INT32_MAX, REMOTE_SEGMENT, key), ".segment") != NULL);
    remote_manifest_encode(&m, REMOTE_MANIFEST, id, bytes);
    MUST(remote_manifest_decode(strbuf_slice(bytes), REMOTE_MANIFEST, id, &again, NULL) == 0);
    remote_manifest_fini(&again);
    remote_manifest_fini(&m);
}

static void footer(struct slice fields, struct strbuf *bytes)
{
    const struct remote_entry segment = {
        .ref.id = id, .base = 10, .end = 20, .bytes = 300, .max_timestamp = 1000};
    struct remote_footer f, again;
    if (remote_footer_decode(seal(bytes, "KRSF", fields), &segment, &f, NULL) != 0)
        return;
    MUST(f.chunks_count > 0 && f.chunks[f.chunks_count - 1].end >= segment.end);
    remote_footer_encode(&f, bytes);
    MUST(remote_footer_decode(strbuf_slice(bytes), &segment, &again, NULL) == 0);
    remote_footer_fini(&again);
    remote_footer_fini(&f);
}

static void head_copy_and_topic(struct slice fields, struct strbuf *bytes)
{
    struct remote_head_copy head_copy;
    if (remote_head_copy_decode(seal(bytes, "KRHD", fields), &head_copy, NULL) == 0) {
        remote_head_copy_encode(&head_copy, bytes);
        MUST(remote_head_copy_decode(strbuf_slice(bytes), &head_copy, NULL) == 0);
    }
    struct arena arena;
    struct remote_topic topic;
    arena_init(&arena);
    if (remote_topic_decode(seal(bytes, "KRTP", fields), &arena, &topic, NULL) == 0) {
        remote_topic_encode(&topic, bytes);
        MUST(remote_topic_decode(strbuf_slice(bytes), &arena, &topic, NULL) == 0);
    }
    arena_fini(&arena);
}

static void lease(struct slice fields, struct strbuf *bytes)
{
    struct store_lease p;
    if (store_lease_decode(seal(bytes, "KRPR", fields), &p, NULL) != 0)
        return;
    store_lease_encode(&p, bytes);
    store_lease_fini(&p);
    MUST(store_lease_decode(strbuf_slice(bytes), &p, NULL) == 0);
    store_lease_fini(&p);
}

static void text(struct slice in)
{
    struct remote_head head;
    struct remote_id found;
    enum remote_kind kind;
    uint64_t branch;
    struct remote_process process;
    char line[REMOTE_HEAD_TEXT_BYTES], *key = slice_dup_str(in);
    if (remote_head_parse(in, &head))
        MUST(remote_head_parse(remote_head_format(&head, line), &head));
    MUST(remote_object_name_parse(key, &found, &kind) + remote_head_copy_name_parse(key, &found, &branch) +
             remote_shared_name_parse(key, &branch) + store_lease_name_parse(key, &process) <=
         1);
    mem_free(key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1)
        return 0;
    struct slice in = slice_of(data + 1, size - 1);
    struct strbuf bytes;
    strbuf_init(&bytes);
    switch (data[0] % 4) {
    case 0:
        manifest(in, &bytes);
        break;
    case 1:
        footer(in, &bytes);
        break;
    case 2:
        head_copy_and_topic(in, &bytes);
        lease(in, &bytes);
        break;
    default:
        text(in);
        break;
    }
    strbuf_fini(&bytes);
    return 0;
}
