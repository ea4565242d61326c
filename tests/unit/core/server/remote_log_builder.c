// SPDX-License-Identifier: Apache-2.0
// Writes segments, pages and a manifest for tests and benchmarks.
#include "tests/unit/core/server/remote_log_builder.h"

#include "core/base/assert.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"

static struct remote_ref next_ref(struct remote_log_builder *b)
{
    return (struct remote_ref){b->place, {++b->sequence, 1}};
}

// Frees `bytes`.
static void put(struct remote_log_builder *b, const struct remote_ref *ref, enum remote_kind kind,
                struct strbuf *bytes)
{
    char key[REMOTE_KEY_BYTES];
    int err =
        store_put_bytes(b->store, remote_key(ref, b->partition, kind, key), strbuf_slice(bytes), NULL, NULL);
    MUST(err == 0);
    strbuf_fini(bytes);
}

void remote_log_add(struct remote_log_builder *b, struct slice batch)
{
    strbuf_add_slice(&b->body, batch);
    uint8_t *added = (uint8_t *)b->body.data + b->body.len - batch.len;
    batch_set_base_offset(added, b->next);
    batch_set_leader_epoch(added, 0);
    b->next = batch_next_offset(added);
    b->open.bytes += (uint32_t)batch.len;
    b->open.crc = crc32c_extend(b->open.crc, added, batch.len);
    if (batch_max_timestamp(added) > b->open.max_timestamp)
        b->open.max_timestamp = batch_max_timestamp(added);
}

void remote_log_end_chunk(struct remote_log_builder *b)
{
    if (b->open.bytes == 0)
        return;
    MUST(b->chunks_count < BUILDER_CHUNKS_MAX);
    b->open.end = b->next;
    b->chunks[b->chunks_count++] = b->open;
    b->open = (struct remote_chunk){.base = b->next};
}

void remote_log_end_segment(struct remote_log_builder *b)
{
    remote_log_end_chunk(b);
    MUST(b->chunks_count > 0 && b->segments_count < REMOTE_PAGE_ENTRIES);
    struct remote_entry e = {.ref = next_ref(b),
                             .base = b->chunks[0].base,
                             .end = b->next,
                             .bytes = (int64_t)b->body.len,
                             .objects = 1};
    for (uint32_t i = 0; i < b->chunks_count; i++)
        e.max_timestamp =
            b->chunks[i].max_timestamp > e.max_timestamp ? b->chunks[i].max_timestamp : e.max_timestamp;
    struct remote_aborted overlapping[BUILDER_CHUNKS_MAX];
    struct remote_footer footer = {.id = e.ref.id,
                                   .chunks = b->chunks,
                                   .chunks_count = b->chunks_count,
                                   .epochs = &(struct epoch_entry){0, 0},
                                   .epochs_count = 1,
                                   .aborted = overlapping};
    for (uint32_t i = 0; i < b->aborted_count && footer.aborted_count < BUILDER_CHUNKS_MAX; i++)
        if (b->aborted[i].last_offset >= e.base && b->aborted[i].first_offset < e.end)
            overlapping[footer.aborted_count++] = b->aborted[i];
    struct strbuf encoded = {0};
    remote_footer_encode(&footer, &encoded);
    e.footer_bytes = (uint32_t)encoded.len;
    strbuf_add_slice(&b->body, strbuf_slice(&encoded));
    strbuf_fini(&encoded);
    put(b, &e.ref, REMOTE_SEGMENT, &b->body);
    b->segments[b->segments_count++] = e;
    b->chunks_count = 0;
}

static struct remote_entry put_list(struct remote_log_builder *b, enum remote_kind kind)
{
    struct remote_manifest m = {.pages = b->pages,
                                .segments = b->segments,
                                .pages_count = kind == REMOTE_PAGE ? 0 : b->pages_count,
                                .segments_count = b->segments_count};
    struct remote_entry summary = remote_manifest_summary(&m);
    struct strbuf encoded = {0};
    summary.ref = next_ref(b);
    remote_manifest_encode(&m, kind, summary.ref.id, &encoded);
    put(b, &summary.ref, kind, &encoded);
    return summary;
}

void remote_log_end_page(struct remote_log_builder *b)
{
    MUST(b->pages_count < BUILDER_PAGES_MAX);
    struct remote_entry summary = put_list(b, REMOTE_PAGE);
    b->pages[b->pages_count++] = summary;
    b->segments_count = 0;
}

struct remote_head remote_log_finish(struct remote_log_builder *b)
{
    struct remote_entry all = put_list(b, REMOTE_MANIFEST);
    return (struct remote_head){.id = all.ref.id,
                                .branch = b->place.branch,
                                .start = all.base,
                                .end = all.end,
                                .bytes = all.bytes,
                                .objects = all.objects,
                                .manifest = all.ref};
}
