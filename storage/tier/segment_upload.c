// SPDX-License-Identifier: Apache-2.0
// One walk verifies the batches and cuts them into chunks; the store then reads the chunks again.
#include "storage/tier/segment_upload.h"

#include <stdlib.h>

#include "core/base/cpu_yield.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/tier/envelope.h"

// The batches that one local segment adds to the object.
struct part {
    struct vfs_file *file;
    uint64_t first_pos; // in the file
    uint64_t bytes;
};

// The batches as a file for the store. It reads a chunk at a time, which also suits a direct read, and
// compares it with what the walk saw.
struct checked_file {
    struct rope_file rope;              // first, so that pointers convert
    struct part *parts;                 // in order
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

// *got is less than the chunk's size if a file has become shorter.
static int read_chunk(struct checked_file *f, const struct remote_chunk *c, size_t *got)
{
    uint64_t skip = c->pos;
    for (const struct part *p = f->parts; *got < c->bytes; p++) {
        if (skip >= p->bytes) {
            skip -= p->bytes;
            continue;
        }
        size_t len = p->bytes - skip < c->bytes - *got ? p->bytes - skip : c->bytes - *got, read = 0;
        int rc = p->file->fs->ops->pread(p->file, f->buf + *got, len, p->first_pos + skip, &read);
        *got += read;
        if (rc || read < len)
            return rc;
        skip = 0;
    }
    return 0;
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
    int rc = read_chunk(f, c, &got);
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
                      struct part *part, const struct store_call *call, struct errmsg *msg)
{
    struct slice batch;
    uint64_t pos;
    int rc;
    part->file = x->reader.scan.file;
    while ((rc = plog_export_next(x, &batch, &pos, msg)) == 0 && batch_base_offset(batch.data) < entry->end) {
        if (call && call->canceled && atomic_load(call->canceled))
            return err_set(msg, ERR_CANCELED, "the upload was canceled");
        if (part->bytes == 0)
            part->first_pos = pos;
        part->bytes += batch.len;
        add_batch(f, entry, batch);
    }
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static int by_marker(const void *a, const void *b)
{
    const struct remote_aborted *x = a, *y = b;
    return (x->last_offset > y->last_offset) - (x->last_offset < y->last_offset);
}

// A transaction that spans several exports is in each of them.
static void collect_aborted(const struct plog_export *x, unsigned count, log_offset end,
                            struct remote_footer *f)
{
    size_t room = 1;
    for (unsigned i = 0; i < count; i++)
        room += x[i].aborted.count;
    f->aborted = mem_calloc(room, sizeof *f->aborted);
    for (unsigned i = 0; i < count; i++) {
        for (unsigned k = 0; k < x[i].aborted.count; k++) {
            const struct txn_index_entry *e = &x[i].aborted.list[k];
            if (e->first_offset < end && (i == 0 || e->first_offset >= x[i].from))
                f->aborted[f->aborted_count++] =
                    (struct remote_aborted){e->producer_id, e->first_offset, e->last_offset};
        }
    }
    qsort(f->aborted, f->aborted_count, sizeof *f->aborted, by_marker);
}

// The footer with the epochs and producers at the entry's end, as far as the last export has them. It
// borrows.
static struct remote_footer with_state(const struct remote_footer *f, const struct plog_export *last,
                                       log_offset end)
{
    struct remote_footer whole = *f;
    whole.epochs = last->epochs.list;
    while (whole.epochs_count < last->epochs.count && whole.epochs[whole.epochs_count].start < end)
        whole.epochs_count++;
    if (last->end == end) {
        whole.producers = (uint8_t *)(uintptr_t)last->producers.data;
        whole.producers_bytes = (uint32_t)last->producers.len;
        whole.recent_batches = (uint8_t *)(uintptr_t)last->recent_batches.data;
        whole.recent_batches_bytes = (uint32_t)last->recent_batches.len;
    }
    return whole;
}

// An object that no reader would accept must never be put.
static int check_footer(struct slice bytes, const struct remote_entry *entry, struct errmsg *msg)
{
    struct remote_footer decoded;
    int rc = remote_footer_decode(bytes, entry, &decoded, NULL);
    remote_footer_fini(&decoded);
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

struct upload {
    struct remote_entry entry;   // of the batches that were walked
    struct remote_footer footer; // without epochs and producers
    struct part *parts;          // one for each export
    struct strbuf encoded;       // the footer to put
};

// The caller has set the entry's reference and offsets.
static int walk(struct upload *u, struct plog_export *x, unsigned count, size_t footer_room,
                const struct store_call *call, struct errmsg *msg)
{
    int rc = 0;
    u->entry.max_timestamp = -1;
    u->entry.objects = 1;
    u->footer.id = u->entry.ref.id;
    u->parts = mem_calloc(count, sizeof *u->parts);
    for (unsigned i = 0; rc == 0 && i < count; i++)
        rc = cut_chunks(&x[i], &u->footer, &u->entry, &u->parts[i], call, msg);
    if (u->footer.chunks_count > 0)
        u->footer.chunks[u->footer.chunks_count - 1].end = u->entry.end;
    collect_aborted(x, count, u->entry.end, &u->footer);
    struct remote_footer whole = with_state(&u->footer, &x[count - 1], u->entry.end);
    if (rc)
        return rc;
    remote_footer_encode(&whole, &u->encoded);
    if (u->encoded.len > footer_room) { // the segment matters more than the answer to a retry
        whole.recent_batches_bytes = 0;
        remote_footer_encode(&whole, &u->encoded);
    }
    return 0;
}

// Puts the object unless `rc` is an error, and frees the upload.
static int finish(struct upload *u, int rc, struct object_store *s, partition_id partition,
                  const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    struct checked_file batches = {.rope = {.fd = -1, .read = read_checked, .free = free_checked},
                                   .parts = u->parts,
                                   .footer = &u->footer};
    u->entry.footer_bytes = (uint32_t)u->encoded.len;
    rc = rc ? rc : check_footer(strbuf_slice(&u->encoded), &u->entry, msg);
    if (rc == 0)
        rc = put_object(s, remote_key(&u->entry.ref, partition, REMOTE_SEGMENT, key), &batches,
                        (size_t)u->entry.bytes, strbuf_slice(&u->encoded), call, msg);
    strbuf_fini(&u->encoded);
    remote_footer_fini(&u->footer);
    mem_free(u->parts);
    return rc;
}

int remote_segment_upload(struct object_store *s, struct plog_export *x, partition_id partition,
                          struct remote_entry *entry, const struct store_call *call, struct errmsg *msg)
{
    struct upload u = {
        .entry = {.ref = entry->ref, .base = x->from, .end = x->end, .uploaded = entry->uploaded}};
    int rc = walk(&u, x, 1, REMOTE_FOOTER_BYTES_MAX, call, msg);
    if (rc == 0 && u.encoded.len > REMOTE_FOOTER_BYTES_MAX)
        rc = err_set(msg, ERR_TOO_LARGE, "the segment has too many producers or aborted transactions");
    rc = finish(&u, rc, s, partition, call, msg);
    *entry = u.entry;
    return rc;
}

int remote_segment_restore(struct object_store *s, struct plog_export *x, unsigned count,
                           partition_id partition, const struct remote_entry *entry, bool is_last,
                           const struct store_call *call, struct errmsg *msg)
{
    struct upload u = {.entry = {.ref = entry->ref, .base = entry->base, .end = entry->end}};
    int rc = walk(&u, x, count, entry->footer_bytes, call, msg);
    if (rc == 0 && !is_last && u.encoded.len > entry->footer_bytes)
        remote_footer_encode(&u.footer, &u.encoded);
    if (rc == 0 && (u.entry.bytes != entry->bytes || u.entry.max_timestamp != entry->max_timestamp))
        rc = err_set(msg, ERR_RANGE, "this replica has other batches");
    if (rc == 0 && (u.encoded.len > entry->footer_bytes || (is_last && x[count - 1].end != entry->end)))
        rc = err_set(msg, ERR_RANGE, "this replica cannot rebuild its footer");
    if (rc == 0)
        envelope_pad(&u.encoded, entry->footer_bytes);
    return finish(&u, rc, s, partition, call, msg);
}
