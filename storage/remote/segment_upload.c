// SPDX-License-Identifier: Apache-2.0
// One walk verifies the batches and cuts them into chunks; the store then reads the chunks again.
#include "storage/remote/segment_upload.h"

#include "core/base/cpu_yield.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"

// The batches as a file for the store. It reads a chunk at a time, which also suits a direct read, and
// compares it with what the walk saw.
struct checked_file {
    struct rope_file rope;              // first, so that pointers convert
    struct vfs_file *file;              // the segment
    uint64_t first_pos;                 // of the first batch in it
    const struct remote_footer *footer; // the chunks
    const struct remote_chunk *loaded;  // what `buf` holds; NULL nothing
    uint8_t *buf;                       // as large as the largest chunk
    bool damaged;                       // a chunk has changed since the walk
};

static uint32_t extend_crc(uint32_t crc, const uint8_t *bytes, size_t len)
{
    for (size_t done = 0; done < len; done += CPU_YIELD_BYTES) {
        cpu_yield();
        crc = crc32c_extend(crc, bytes + done, len - done < CPU_YIELD_BYTES ? len - done : CPU_YIELD_BYTES);
    }
    return crc;
}

static int load_chunk_at(struct checked_file *f, uint64_t pos)
{
    const struct remote_chunk *c = f->loaded && f->loaded->pos <= pos ? f->loaded : f->footer->chunks;
    while (pos >= c->pos + c->bytes)
        c++;
    if (c == f->loaded)
        return 0;
    size_t got = 0;
    f->loaded = NULL;
    int rc = f->file->fs->ops->pread(f->file, f->buf, c->bytes, f->first_pos + c->pos, &got);
    if (rc)
        return rc;
    if (got != c->bytes || extend_crc(0, f->buf, got) != c->crc) {
        f->damaged = true;
        return ERR_CORRUPT;
    }
    f->loaded = c;
    return 0;
}

static int read_checked(struct rope_file *rope, void *buf, size_t len, uint64_t pos)
{
    struct checked_file *f = (struct checked_file *)rope;
    for (size_t done = 0; done < len;) {
        cpu_yield(); // the store hashes and sends what it reads
        int rc = load_chunk_at(f, pos + done);
        if (rc)
            return rc;
        size_t skip = (size_t)(pos + done - f->loaded->pos), left = f->loaded->bytes - skip;
        size_t taken = left < len - done ? left : len - done;
        memcpy((uint8_t *)buf + done, f->buf + skip, taken);
        done += taken;
    }
    return 0;
}

static void free_checked(struct rope_file *rope)
{
    mem_free(((struct checked_file *)rope)->buf);
}

static void add_batch(struct remote_footer *f, struct remote_entry *entry, struct slice batch)
{
    if (f->chunks_count == 0 || f->chunks[f->chunks_count - 1].bytes >= REMOTE_CHUNK_BYTES) {
        log_offset base = f->chunks_count ? f->chunks[f->chunks_count - 1].end : entry->base;
        f->chunks = mem_realloc(f->chunks, (f->chunks_count + 1) * sizeof *f->chunks);
        f->chunks[f->chunks_count++] =
            (struct remote_chunk){.pos = (uint64_t)entry->bytes, .base = base, .max_timestamp = -1};
    }
    struct remote_chunk *c = &f->chunks[f->chunks_count - 1];
    time_ms timestamp = batch_max_timestamp(batch.data);
    c->bytes += (uint32_t)batch.len;
    c->crc = extend_crc(c->crc, batch.data, batch.len);
    c->end = batch_next_offset(batch.data);
    c->max_timestamp = timestamp > c->max_timestamp ? timestamp : c->max_timestamp;
    entry->max_timestamp = timestamp > entry->max_timestamp ? timestamp : entry->max_timestamp;
    entry->bytes += (int64_t)batch.len;
}

static int cut_chunks(struct plog_export *x, struct remote_footer *f, struct remote_entry *entry,
                      uint64_t *first_pos, const struct store_call *call, struct errmsg *msg)
{
    struct slice batch;
    uint64_t pos;
    int rc;
    while ((rc = plog_export_next(x, &batch, &pos, msg)) == 0) {
        if (call && call->canceled && atomic_load(call->canceled))
            return err_set(msg, ERR_CANCELED, "the upload was canceled");
        if (f->chunks_count == 0)
            *first_pos = pos;
        add_batch(f, entry, batch);
    }
    if (f->chunks_count > 0)
        f->chunks[f->chunks_count - 1].end = entry->end;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

// The footer is decoded again: an object that no reader would accept must never be committed.
static int encode_footer(const struct plog_export *x, struct remote_footer *f, struct remote_entry *entry,
                         struct strbuf *out, struct errmsg *msg)
{
    f->aborted = mem_calloc(x->aborted.count + 1, sizeof *f->aborted);
    for (; f->aborted_count < x->aborted.count; f->aborted_count++) {
        const struct txn_index_entry *e = &x->aborted.list[f->aborted_count];
        f->aborted[f->aborted_count] =
            (struct remote_aborted){e->producer_id, e->first_offset, e->last_offset};
    }
    struct remote_footer whole = *f;
    whole.epochs = x->epochs.list;
    whole.epochs_count = x->epochs.count;
    whole.producers = (uint8_t *)(uintptr_t)x->producers.data;
    whole.producers_bytes = (uint32_t)x->producers.len;
    remote_footer_encode(&whole, out);
    if (out->len > REMOTE_FOOTER_BYTES_MAX)
        return err_set(msg, ERR_TOO_LARGE, "the segment has too many producers or aborted transactions");
    entry->footer_bytes = (uint32_t)out->len;
    int rc = remote_footer_decode(strbuf_slice(out), entry, &whole, NULL);
    remote_footer_fini(&whole);
    return rc ? err_set(msg, ERR_CORRUPT, "the segment's epochs or transaction index are inconsistent") : 0;
}

static int put_object(struct object_store *s, const char *key, struct checked_file *batches, size_t bytes,
                      struct slice footer, const struct store_call *call, struct errmsg *msg)
{
    uint32_t largest = 0;
    for (uint32_t i = 0; i < batches->footer->chunks_count; i++)
        if (batches->footer->chunks[i].bytes > largest)
            largest = batches->footer->chunks[i].bytes;
    batches->buf = mem_alloc(largest);
    atomic_init(&batches->rope.refs, 1);
    struct rope body;
    rope_init(&body);
    if (bytes > 0)
        rope_add_file(&body, &batches->rope, 0, bytes);
    rope_add_static(&body, footer);
    int rc = store_put(s, key, &body, call, msg);
    rope_clear(&body);
    rope_file_unref(&batches->rope);
    return batches->damaged ? err_set(msg, ERR_CORRUPT, "the segment has changed on disk during its upload")
                            : rc;
}

int remote_segment_upload(struct object_store *s, struct plog_export *x, partition_id partition,
                          struct remote_entry *entry, const struct store_call *call, struct errmsg *msg)
{
    *entry = (struct remote_entry){.ref = entry->ref,
                                   .base = x->from,
                                   .end = x->end,
                                   .max_timestamp = -1,
                                   .uploaded = entry->uploaded,
                                   .objects = 1};
    struct remote_footer footer = {.id = entry->ref.id};
    struct checked_file batches = {.rope = {.fd = -1, .read = read_checked, .free = free_checked},
                                   .file = x->walk.scan.file,
                                   .footer = &footer};
    struct strbuf encoded;
    strbuf_init(&encoded);
    char key[REMOTE_KEY_BYTES];
    int rc = cut_chunks(x, &footer, entry, &batches.first_pos, call, msg);
    rc = rc ? rc : encode_footer(x, &footer, entry, &encoded, msg);
    if (rc == 0)
        rc = put_object(s, remote_key(&entry->ref, partition, REMOTE_SEGMENT, key), &batches,
                        (size_t)entry->bytes, strbuf_slice(&encoded), call, msg);
    strbuf_fini(&encoded);
    remote_footer_fini(&footer);
    return rc;
}
