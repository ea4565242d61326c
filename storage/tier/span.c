// SPDX-License-Identifier: Apache-2.0
// Loads manifests, pages and footers as tables of spans.
#include "storage/tier/span.h"

#include "core/base/mem.h"
#include "storage/tier/footer.h"

_Static_assert(offsetof(struct span, max_timestamp) ==
                   REMOTE_CLUSTER_BYTES + sizeof(struct uuid) + 5 * sizeof(int64_t) + 2 * sizeof(int32_t),
               "the name of a span has no padding");

// A new log start alone leaves the manifest as it is, so it is not part of the name.
struct span span_of_head(const struct remote_head *head, partition_id partition)
{
    return (struct span){.ref = head->manifest,
                         .end = head->end,
                         .partition = partition,
                         .kind = SPAN_MANIFEST,
                         .bytes = (uint64_t)head->bytes,
                         .head = head};
}

static struct remote_entry entry_of(const struct span *s)
{
    return (struct remote_entry){.ref = s->ref,
                                 .base = s->base,
                                 .end = s->end,
                                 .bytes = (int64_t)s->bytes,
                                 .max_timestamp = s->max_timestamp,
                                 .footer_bytes = s->kind == SPAN_SEGMENT ? s->footer_bytes : 0,
                                 .objects = s->kind == SPAN_PAGE ? s->objects : 1};
}

static void add_entries(struct span_table *t, const struct span *parent, enum span_kind kind,
                        const struct remote_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct remote_entry *e = &entries[i];
        struct span *s = &t->spans[t->count++];
        *s = (struct span){.ref = e->ref,
                           .base = e->base,
                           .end = e->end,
                           .partition = parent->partition,
                           .kind = kind,
                           .max_timestamp = e->max_timestamp,
                           .bytes = (uint64_t)e->bytes};
        if (kind == SPAN_PAGE)
            s->objects = e->objects;
        else
            s->footer_bytes = e->footer_bytes;
    }
}

static int load_list(struct object_store *store, const struct span *parent, struct span_table *out,
                     struct errmsg *msg)
{
    struct remote_manifest m;
    struct remote_entry summary = entry_of(parent);
    int err = parent->kind == SPAN_MANIFEST
                  ? remote_manifest_load(store, parent->head, parent->partition, &m, NULL, msg)
                  : remote_page_load(store, &summary, parent->partition, &m, NULL, msg);
    if (err != 0)
        return err;
    out->spans = mem_calloc((size_t)m.pages_count + m.segments_count, sizeof *out->spans);
    add_entries(out, parent, SPAN_PAGE, m.pages, m.pages_count);
    add_entries(out, parent, SPAN_SEGMENT, m.segments, m.segments_count);
    remote_manifest_fini(&m);
    return 0;
}

static int load_footer(struct object_store *store, const struct span *segment, struct span_table *out,
                       struct errmsg *msg)
{
    struct remote_footer f;
    struct remote_entry entry = entry_of(segment);
    int err = remote_footer_load(store, &entry, segment->partition, &f, NULL, msg);
    if (err != 0)
        return err;
    out->spans = mem_calloc(f.chunks_count, sizeof *out->spans);
    for (uint32_t i = 0; i < f.chunks_count; i++) {
        const struct remote_chunk *c = &f.chunks[i];
        out->spans[out->count++] = (struct span){.ref = segment->ref,
                                                 .base = c->base,
                                                 .end = c->end,
                                                 .partition = segment->partition,
                                                 .kind = SPAN_CHUNK,
                                                 .max_timestamp = c->max_timestamp,
                                                 .bytes = c->bytes,
                                                 .pos = c->pos,
                                                 .crc = c->crc};
    }
    for (uint32_t i = 0; i < f.aborted_count; i++) {
        const struct remote_aborted *a = &f.aborted[i];
        txn_index_add(&out->aborted, &(struct txn_index_entry){.producer_id = a->producer_id,
                                                               .first_offset = a->first_offset,
                                                               .last_offset = a->last_offset});
    }
    remote_footer_fini(&f);
    return 0;
}

int span_table_load(struct object_store *store, const struct span *parent, struct span_table *out,
                    struct errmsg *msg)
{
    *out = (struct span_table){0};
    return parent->kind == SPAN_SEGMENT ? load_footer(store, parent, out, msg)
                                        : load_list(store, parent, out, msg);
}

void span_table_fini(struct span_table *t)
{
    mem_free(t->spans);
    txn_index_fini(&t->aborted);
    *t = (struct span_table){0};
}

size_t span_table_memory(const struct span_table *t)
{
    return t->count * sizeof *t->spans + t->aborted.cap * sizeof *t->aborted.list;
}

uint32_t span_table_find(const struct span_table *t, log_offset offset)
{
    uint32_t low = 0, high = t->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (t->spans[middle].end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

int span_load_chunk(struct object_store *store, const struct span *chunk, void *buf, struct errmsg *msg)
{
    struct remote_entry segment = {.ref = chunk->ref};
    struct remote_chunk c = {.pos = chunk->pos,
                             .bytes = (uint32_t)chunk->bytes,
                             .crc = chunk->crc,
                             .base = chunk->base,
                             .end = chunk->end};
    return remote_chunk_load(store, &segment, chunk->partition, &c, buf, NULL, msg);
}
