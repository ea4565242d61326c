// SPDX-License-Identifier: Apache-2.0
// Manifests ("KRMF") and pages ("KRPG") as bytes, in an envelope.
//
//   size field
//     16 sequence and nonce of this object
//      4 number of pages, then an entry for each
//      4 number of segments, then an entry for each
//
//   entry: 24 cluster, 16 topic id, 8 branch, 8 sequence, 8 nonce, 8 base, 8 end, 8 bytes,
//          8 largest timestamp, 8 time of the upload, 4 footer bytes, 4 objects
#include "storage/tier/manifest.h"

#include "core/base/mem.h"
#include "storage/tier/envelope.h"
#include "storage/tier/footer.h"

#define ENTRY_BYTES 112
#define MANIFEST_BYTES_MAX ((size_t)(REMOTE_PAGES_MAX + 2 * REMOTE_PAGE_ENTRIES) * ENTRY_BYTES)
#define SEGMENT_BYTES_MAX ((int64_t)STORE_OBJECT_BYTES_MAX)
_Static_assert(ENTRY_BYTES == REMOTE_CLUSTER_BYTES + 16 + 8 * 8 + 2 * 4, "an entry");

void remote_manifest_fini(struct remote_manifest *m)
{
    mem_free(m->pages);
    mem_free(m->segments);
    *m = (struct remote_manifest){0};
}

uint32_t remote_entry_search(const struct remote_entry *entries, uint32_t count, log_offset offset)
{
    uint32_t low = 0;
    for (uint32_t high = count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (entries[middle].end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void add_up(struct remote_entry *sum, const struct remote_entry *entries, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct remote_entry *e = &entries[i];
        if (sum->objects == 0)
            sum->base = e->base;
        sum->end = e->end;
        sum->bytes += e->bytes;
        sum->objects += e->objects;
        sum->max_timestamp = e->max_timestamp > sum->max_timestamp ? e->max_timestamp : sum->max_timestamp;
        sum->uploaded = e->uploaded > sum->uploaded ? e->uploaded : sum->uploaded;
    }
}

struct remote_entry remote_manifest_summary(const struct remote_manifest *m)
{
    struct remote_entry sum = {.max_timestamp = -1};
    add_up(&sum, m->pages, m->pages_count);
    add_up(&sum, m->segments, m->segments_count);
    return sum;
}

static const char *magic_of(enum remote_kind kind)
{
    return kind == REMOTE_PAGE ? "KRPG" : "KRMF";
}

static void put_entries(struct strbuf *out, const struct remote_entry *entries, uint32_t count)
{
    envelope_put32(out, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct remote_entry *e = &entries[i];
        strbuf_add(out, e->ref.place.cluster, REMOTE_CLUSTER_BYTES);
        strbuf_add(out, e->ref.place.topic.b, sizeof e->ref.place.topic.b);
        envelope_put64(out, (int64_t)e->ref.place.branch);
        envelope_put_id(out, e->ref.id);
        envelope_put64(out, e->base);
        envelope_put64(out, e->end);
        envelope_put64(out, e->bytes);
        envelope_put64(out, e->max_timestamp);
        envelope_put64(out, e->uploaded);
        envelope_put32(out, e->footer_bytes);
        envelope_put32(out, e->objects);
    }
}

void remote_manifest_encode(const struct remote_manifest *m, enum remote_kind kind, struct remote_id id,
                            struct strbuf *out)
{
    envelope_begin(out, magic_of(kind));
    envelope_put_id(out, id);
    put_entries(out, m->pages, m->pages_count);
    put_entries(out, m->segments, m->segments_count);
    envelope_end(out);
}

static void get_place(struct envelope *in, struct remote_place *place)
{
    const uint8_t *cluster = envelope_take(in, REMOTE_CLUSTER_BYTES + sizeof place->topic.b);
    if (!cluster)
        return;
    struct slice name = slice_of(cluster, strnlen((const char *)cluster, REMOTE_CLUSTER_BYTES));
    envelope_require(in, remote_cluster_name_is_valid(name));
    if (!in->bad)
        memcpy(place->cluster, name.data, name.len);
    memcpy(place->topic.b, cluster + REMOTE_CLUSTER_BYTES, sizeof place->topic.b);
    place->branch = envelope_get_bits(in);
}

// *end: of the entry before.
static struct remote_entry *get_entries(struct envelope *in, bool pages, log_offset *end, uint32_t *count)
{
    *count = envelope_get_count(in, ENTRY_BYTES);
    envelope_require(in, *count <= (pages ? REMOTE_PAGES_MAX : REMOTE_PAGE_ENTRIES));
    struct remote_entry *entries = *count > 0 && !in->bad ? mem_calloc(*count, sizeof *entries) : NULL;
    for (uint32_t i = 0; entries && i < *count; i++) {
        struct remote_entry *e = &entries[i];
        get_place(in, &e->ref.place);
        e->ref.id = envelope_get_id(in);
        e->base = envelope_get64(in, *end, REMOTE_NUMBER_MAX);
        *end = e->end = envelope_get64(in, e->base + 1, REMOTE_NUMBER_MAX);
        e->bytes = envelope_get64(in, 0, SEGMENT_BYTES_MAX * (pages ? REMOTE_PAGE_ENTRIES : 1));
        e->max_timestamp = envelope_get64(in, -1, INT64_MAX);
        e->uploaded = envelope_get64(in, 0, INT64_MAX);
        e->footer_bytes = envelope_get32(in);
        e->objects = envelope_get32(in);
        envelope_require(in, e->objects >= 1 && e->objects <= (pages ? REMOTE_PAGE_ENTRIES : 1));
        envelope_require(in, pages || (e->footer_bytes > 0 && e->footer_bytes <= REMOTE_FOOTER_BYTES_MAX));
    }
    return entries;
}

int remote_manifest_decode(struct slice bytes, enum remote_kind kind, struct remote_id id,
                           struct remote_manifest *out, struct errmsg *msg)
{
    *out = (struct remote_manifest){0};
    struct envelope in;
    int rc = envelope_open(&in, bytes, magic_of(kind), msg);
    if (rc)
        return rc;
    log_offset end = 0;
    envelope_require(&in, remote_id_equal(envelope_get_id(&in), id));
    out->pages = get_entries(&in, true, &end, &out->pages_count);
    out->segments = get_entries(&in, false, &end, &out->segments_count);
    envelope_require(&in, out->segments_count > 0 && (kind == REMOTE_MANIFEST || out->pages_count == 0));
    if (in.bad)
        remote_manifest_fini(out);
    return envelope_close(&in, msg);
}

static int load(struct object_store *s, const char *key, enum remote_kind kind, struct remote_id id,
                struct remote_manifest *out, const struct store_call *call, struct errmsg *msg)
{
    struct strbuf bytes;
    strbuf_init(&bytes);
    int rc = store_get(s, key, MANIFEST_BYTES_MAX, &bytes, call, msg);
    if (rc == 0) {
        rc = remote_manifest_decode(strbuf_slice(&bytes), kind, id, out, msg);
        if (rc)
            err_prefix(msg, "%s", key);
    }
    strbuf_fini(&bytes);
    return rc;
}

int remote_manifest_load(struct object_store *s, const struct remote_head *head, partition_id partition,
                         struct remote_manifest *out, const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    *out = (struct remote_manifest){0};
    if (head->objects == 0)
        return 0;
    int rc = load(s, remote_key(&head->manifest, partition, REMOTE_MANIFEST, key), REMOTE_MANIFEST,
                  head->manifest.id, out, call, msg);
    struct remote_entry sum = remote_manifest_summary(out);
    if (rc || (sum.end == head->end && sum.objects == head->objects))
        return rc;
    remote_manifest_fini(out);
    return err_set(msg, ERR_CORRUPT, "%s does not match the head that names it", key);
}

int remote_page_load(struct object_store *s, const struct remote_entry *summary, partition_id partition,
                     struct remote_manifest *out, const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    *out = (struct remote_manifest){0};
    int rc = load(s, remote_key(&summary->ref, partition, REMOTE_PAGE, key), REMOTE_PAGE, summary->ref.id,
                  out, call, msg);
    if (rc)
        return rc;
    uint32_t first = remote_entry_search(out->segments, out->segments_count, summary->base);
    out->segments_count -= first;
    memmove(out->segments, out->segments + first, out->segments_count * sizeof *out->segments);
    struct remote_entry sum = remote_manifest_summary(out);
    if (sum.base == summary->base && sum.end == summary->end && sum.objects == summary->objects)
        return 0;
    remote_manifest_fini(out);
    return err_set(msg, ERR_CORRUPT, "%s does not match the manifest that names it", key);
}

static int visit_segments(const struct remote_manifest *m, log_offset from, remote_segment_cb *each,
                          void *data)
{
    int rc = 0;
    for (uint32_t i = remote_entry_search(m->segments, m->segments_count, from);
         rc == 0 && i < m->segments_count; i++)
        rc = each(data, &m->segments[i]);
    return rc;
}

int remote_segments_each(struct object_store *s, const struct remote_head *head, partition_id partition,
                         log_offset from, remote_segment_cb *each, void *data, const struct store_call *call,
                         struct errmsg *msg)
{
    struct remote_manifest m;
    int rc = remote_manifest_load(s, head, partition, &m, call, msg);
    for (uint32_t i = remote_entry_search(m.pages, m.pages_count, from); rc == 0 && i < m.pages_count; i++) {
        struct remote_manifest page;
        rc = remote_page_load(s, &m.pages[i], partition, &page, call, msg);
        rc = rc ? rc : visit_segments(&page, from, each, data);
        remote_manifest_fini(&page);
    }
    rc = rc ? rc : visit_segments(&m, from, each, data);
    remote_manifest_fini(&m);
    return rc;
}
