// SPDX-License-Identifier: Apache-2.0
// The footer of a remote segment ("KRSF") as bytes, in an envelope.
//
//   size field
//     16 sequence and nonce of this object
//      4 number of chunks; each: 4 bytes, 4 CRC-32C, 8 base offset, 8 end offset, 8 largest timestamp
//      4 number of leader epochs; each: 4 epoch, 8 start offset
//      4 number of aborted transactions; each: 8 producer id, 8 first offset, 8 offset of the marker
//      4 bytes of the producer snapshot, then the snapshot (storage/format/producer_snapshot.c)
//      4 bytes of the producers' recent batches, then those (storage/format/producer_batches.c). The field is
//        left out if it would be empty, and releases before 0.7.0 neither write nor read it.
#include "storage/tier/footer.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/tier/envelope.h"

#define MAGIC "KRSF"
#define CHUNK_BYTES 32
#define EPOCH_BYTES 12
#define ABORTED_BYTES 24

void remote_footer_fini(struct remote_footer *f)
{
    mem_free(f->chunks);
    mem_free(f->epochs);
    mem_free(f->aborted);
    mem_free(f->producers);
    mem_free(f->recent_batches);
    *f = (struct remote_footer){0};
}

void remote_footer_encode(const struct remote_footer *f, struct strbuf *out)
{
    envelope_begin(out, MAGIC);
    envelope_put_id(out, f->id);
    envelope_put32(out, f->chunks_count);
    for (uint32_t i = 0; i < f->chunks_count; i++) {
        envelope_put32(out, f->chunks[i].bytes);
        envelope_put32(out, f->chunks[i].crc);
        envelope_put64(out, f->chunks[i].base);
        envelope_put64(out, f->chunks[i].end);
        envelope_put64(out, f->chunks[i].max_timestamp);
    }
    envelope_put32(out, f->epochs_count);
    for (uint32_t i = 0; i < f->epochs_count; i++) {
        envelope_put32(out, (uint32_t)f->epochs[i].epoch);
        envelope_put64(out, f->epochs[i].start);
    }
    envelope_put32(out, f->aborted_count);
    for (uint32_t i = 0; i < f->aborted_count; i++) {
        envelope_put64(out, f->aborted[i].producer_id);
        envelope_put64(out, f->aborted[i].first_offset);
        envelope_put64(out, f->aborted[i].last_offset);
    }
    envelope_put_bytes(out, slice_of(f->producers, f->producers_bytes));
    if (f->recent_batches_bytes > 0)
        envelope_put_bytes(out, slice_of(f->recent_batches, f->recent_batches_bytes));
    envelope_end(out);
}

static void *list_of(uint32_t count, size_t size)
{
    return count > 0 ? mem_calloc(count, size) : NULL;
}

static void get_chunks(struct envelope *in, const struct remote_entry *segment, struct remote_footer *f)
{
    f->chunks_count = envelope_get_count(in, CHUNK_BYTES);
    f->chunks = list_of(f->chunks_count, sizeof *f->chunks);
    uint64_t pos = 0;
    log_offset end = segment->base;
    for (uint32_t i = 0; i < f->chunks_count; i++) {
        struct remote_chunk *c = &f->chunks[i];
        c->pos = pos;
        c->bytes = envelope_get32(in);
        c->crc = envelope_get32(in);
        c->base = envelope_get64(in, end, end);
        end = c->end = envelope_get64(in, end + 1, segment->end);
        c->max_timestamp = envelope_get64(in, -1, segment->max_timestamp);
        envelope_require(in, c->bytes >= BATCH_HEADER_BYTES && c->bytes <= INT32_MAX);
        pos += c->bytes;
    }
    envelope_require(in, pos == (uint64_t)segment->bytes && (f->chunks_count == 0 || end == segment->end));
}

static void get_epochs(struct envelope *in, const struct remote_entry *segment, struct remote_footer *f)
{
    f->epochs_count = envelope_get_count(in, EPOCH_BYTES);
    f->epochs = list_of(f->epochs_count, sizeof *f->epochs);
    struct epoch_entry last = {-1, -1};
    for (uint32_t i = 0; i < f->epochs_count; i++) {
        struct epoch_entry *e = &f->epochs[i];
        e->epoch = (leader_epoch)envelope_get32(in);
        e->start = envelope_get64(in, last.start + 1, segment->end - 1);
        envelope_require(in, e->epoch > last.epoch);
        last = *e;
    }
}

static void get_aborted(struct envelope *in, const struct remote_entry *segment, struct remote_footer *f)
{
    f->aborted_count = envelope_get_count(in, ABORTED_BYTES);
    f->aborted = list_of(f->aborted_count, sizeof *f->aborted);
    log_offset last = segment->base;
    for (uint32_t i = 0; i < f->aborted_count; i++) {
        struct remote_aborted *a = &f->aborted[i];
        a->producer_id = envelope_get64(in, 0, INT64_MAX);
        a->first_offset = envelope_get64(in, 0, segment->end - 1);
        last = a->last_offset = envelope_get64(in, last, REMOTE_NUMBER_MAX);
        envelope_require(in, a->first_offset <= a->last_offset);
    }
}

static uint8_t *get_copy(struct envelope *in, uint32_t *len)
{
    struct slice bytes = envelope_get_bytes(in);
    *len = (uint32_t)bytes.len;
    return bytes.len > 0 ? mem_dup(bytes.data, bytes.len) : NULL;
}

int remote_footer_decode(struct slice bytes, const struct remote_entry *segment, struct remote_footer *out,
                         struct errmsg *msg)
{
    *out = (struct remote_footer){0};
    struct envelope in;
    int rc = envelope_open(&in, bytes, MAGIC, msg);
    if (rc)
        return rc;
    out->id = envelope_get_id(&in);
    envelope_require(&in, remote_id_equal(out->id, segment->ref.id));
    get_chunks(&in, segment, out);
    get_epochs(&in, segment, out);
    get_aborted(&in, segment, out);
    out->producers = get_copy(&in, &out->producers_bytes);
    if (in.rest.len >= sizeof(uint32_t)) // anything shorter is padding
        out->recent_batches = get_copy(&in, &out->recent_batches_bytes);
    if (in.bad)
        remote_footer_fini(out);
    return envelope_close(&in, msg);
}

int remote_footer_load(struct object_store *s, const struct remote_entry *segment, partition_id partition,
                       struct remote_footer *out, const struct store_call *call, struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    *out = (struct remote_footer){0};
    uint8_t *bytes = mem_alloc(segment->footer_bytes);
    int rc = store_get_range(s, remote_key(&segment->ref, partition, REMOTE_SEGMENT, key),
                             (uint64_t)segment->bytes, segment->footer_bytes, bytes, call, msg);
    if (rc == 0) {
        rc = remote_footer_decode(slice_of(bytes, segment->footer_bytes), segment, out, msg);
        if (rc)
            err_prefix(msg, "the footer of %s", key);
    }
    mem_free(bytes);
    return rc == ERR_RANGE ? ERR_CORRUPT : rc; // a short object must not pass for an offset out of range
}

int remote_chunk_load(struct object_store *s, const struct remote_entry *segment, partition_id partition,
                      const struct remote_chunk *chunk, void *buf, const struct store_call *call,
                      struct errmsg *msg)
{
    char key[REMOTE_KEY_BYTES];
    int rc = store_get_range(s, remote_key(&segment->ref, partition, REMOTE_SEGMENT, key), chunk->pos,
                             chunk->bytes, buf, call, msg);
    if (rc == 0 && crc32c(buf, chunk->bytes) != chunk->crc)
        return err_set(msg, ERR_CORRUPT, "%s: offsets %lld to %lld do not match their checksum", key,
                       (long long)chunk->base, (long long)chunk->end - 1);
    return rc == ERR_RANGE ? ERR_CORRUPT : rc;
}
