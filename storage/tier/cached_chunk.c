// SPDX-License-Identifier: Apache-2.0
// Indexes a downloaded chunk, and finds offsets and timestamps in it.
#include "storage/tier/cached_chunk.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/chunk_file.h"
#include "storage/format/batch_scan.h"

#define MARK_INTERVAL_BYTES 8192U // one read of this size has every header between two marks

static int index_batches(struct cached_chunk *c, const struct span *span, struct slice bytes)
{
    c->marks = mem_calloc(bytes.len / MARK_INTERVAL_BYTES + 1, sizeof *c->marks);
    c->end = -1;
    struct batch_iter it = batch_iter_of(bytes);
    while (batch_iter_next(&it)) {
        uint32_t pos = (uint32_t)(it.batch - bytes.data);
        log_offset base = batch_base_offset(it.batch);
        if (base < 0 || base < c->end || base >= span->end ||
            batch_last_offset_delta(it.batch) >= span->end - base)
            return ERR_CORRUPT;
        if (pos == 0 || pos - c->marks[c->marks_count - 1].pos >= MARK_INTERVAL_BYTES)
            c->marks[c->marks_count++] = (struct chunk_mark){base, pos, c->crc};
        c->crc = crc32c_extend(c->crc, it.batch, it.size);
        c->end = batch_next_offset(it.batch);
    }
    if (it.rest.len > 0 || c->marks_count == 0)
        return ERR_CORRUPT;
    c->marks = mem_realloc(c->marks, c->marks_count * sizeof *c->marks);
    return 0;
}

static bool overlaps(const struct txn_index_entry *txn, log_offset from, log_offset to)
{
    return txn->last_offset >= from && txn->first_offset < to;
}

int cached_chunk_init(struct cached_chunk *c, const struct span *span, struct slice bytes,
                      const struct txn_index *aborted, struct errmsg *msg)
{
    *c = (struct cached_chunk){.len = (uint32_t)bytes.len};
    if (index_batches(c, span, bytes) != 0) {
        char key[REMOTE_KEY_BYTES];
        cached_chunk_fini(c);
        return err_set(msg, ERR_CORRUPT, "%s does not hold the batches of offsets %lld to %lld at byte %llu",
                       remote_key(&span->ref, span->partition, REMOTE_SEGMENT, key), (long long)span->base,
                       (long long)span->end - 1, (unsigned long long)span->pos);
    }
    for (unsigned i = 0; i < aborted->count; i++)
        if (overlaps(&aborted->list[i], c->marks[0].base, c->end))
            txn_index_add(&c->aborted, &aborted->list[i]);
    return 0;
}

void cached_chunk_fini(struct cached_chunk *c)
{
    if (c->file)
        vfs_file_unref(c->file);
    mem_free(c->marks);
    txn_index_fini(&c->aborted);
    *c = (struct cached_chunk){0};
}

// ---- by offset

// The last mark that is at or before both `offset` and `pos`, or else the first.
static const struct chunk_mark *mark_before(const struct cached_chunk *c, log_offset offset, uint64_t pos)
{
    uint32_t low = 0, high = c->marks_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (c->marks[middle].base <= offset && c->marks[middle].pos <= pos)
            low = middle;
        else
            high = middle;
    }
    return &c->marks[low];
}

struct boundary {
    uint64_t pos;    // between two batches
    log_offset next; // base offset of the batch that begins there, or the chunk's end
    size_t size;     // of that batch; 0 at the end
};

// Finds the first batch that reaches `offset` or ends beyond byte `limit`.
static int find_boundary(const struct cached_chunk *c, log_offset offset, uint64_t limit,
                         struct boundary *out)
{
    *out = (struct boundary){c->len, c->end, 0};
    if (offset >= c->end && limit >= c->len)
        return 0;
    uint8_t buffer[MARK_INTERVAL_BYTES + BATCH_HEADER_BYTES];
    struct batch_scan scan;
    batch_scan_init(&scan, c->file, mark_before(c, offset, limit)->pos, c->len, buffer, sizeof buffer);
    const uint8_t *header;
    size_t size;
    int err;
    while ((err = batch_scan_header(&scan, &header, &size)) == 0) {
        if (batch_last_offset(header) >= offset || scan.pos + size > limit) {
            *out = (struct boundary){scan.pos, batch_base_offset(header), size};
            break;
        }
        batch_scan_skip(&scan, size);
    }
    batch_scan_fini(&scan);
    return err == 0 ? 0 : ERR_IO; // such a batch was there when the chunk was verified
}

// Sets `out` to the bytes that a read may touch, from mark to mark.
static void find_reach(const struct cached_chunk *c, const struct plog_read_args *args,
                       struct plog_range *out)
{
    const struct chunk_mark *mark = mark_before(c, args->offset, c->len), *end = c->marks + c->marks_count;
    uint64_t latest =
        mark + 1 < end ? mark[1].pos : c->len; // where the wanted batch ends, or begins after a gap
    const struct chunk_mark *last = mark_before(c, INT64_MAX, latest + args->max_bytes) + 1;
    out->pos = mark->pos;
    out->len = (last < end ? last->pos : c->len) - mark->pos;
}

struct chunk_crcs cached_chunk_crcs(const struct cached_chunk *c, const struct plog_range *range)
{
    uint64_t end = range->pos + range->len;
    return (struct chunk_crcs){mark_before(c, INT64_MAX, range->pos)->crc,
                               end < c->len ? mark_before(c, INT64_MAX, end)->crc : c->crc};
}

void cached_chunk_verify(const struct plog_range *range, struct chunk_crcs crcs, time_ms now,
                         struct plog_verified *out)
{
    plog_verified_release(out);
    vfs_file_ref(range->file);
    *out = (struct plog_verified){
        .file = range->file, .pos = range->pos, .end = range->pos + range->len, .at = now};
    struct batch_scan scan;
    batch_scan_init(&scan, range->file, out->pos, out->end, NULL, BATCH_SCAN_LONG_BYTES);
    uint32_t crc = crcs.before;
    const uint8_t *batch;
    size_t size;
    int err = plog_range_readahead(range);
    while (err == 0 && (err = batch_scan_whole(&scan, &batch, &size)) == 0) {
        crc = crc32c_extend(crc, batch, size);
        batch_scan_skip(&scan, size);
    }
    batch_scan_fini(&scan);
    if (err == ERR_NOTFOUND && crc == crcs.after)
        file_trust_add(range->file, out->pos, out->end, now);
    else
        out->error = ERR_CORRUPT;
}

// Returns ERR_AGAIN if the bytes of `reach` must be verified first.
static int check_trust(const struct cached_chunk *c, const struct plog_read_args *args,
                       const struct plog_range *reach)
{
    const struct plog_verified *v = args->verified;
    uint64_t end = reach->pos + reach->len;
    if (!v || chunk_file_bytes(c->file))
        return 0;
    if (v->file == c->file && v->error != 0)
        return v->error;
    bool verified =
        v->file == c->file && plog_verified_is_fresh(v, args->now) && v->pos <= reach->pos && end <= v->end;
    return verified || file_trust_holds(c->file, reach->pos, end, args->now) ? 0 : ERR_AGAIN;
}

int cached_chunk_read(const struct cached_chunk *c, const struct plog_read_args *args, struct plog_range *out)
{
    *out = (struct plog_range){.next_offset = args->offset, .segment = c->marks[0].base};
    find_reach(c, args, out);
    int err = check_trust(c, args, out);
    if (err == ERR_AGAIN) {
        out->file = c->file;
        vfs_file_ref(out->file);
        return ERR_AGAIN;
    }
    out->len = 0;
    struct boundary first, last;
    if (err == 0)
        err = find_boundary(c, args->offset, c->len, &first);
    if (err != 0 || first.next >= args->bound)
        return err;
    size_t room = args->min_one && first.size > args->max_bytes ? first.size : args->max_bytes;
    err = find_boundary(c, args->bound, room < c->len ? first.pos + room : c->len, &last);
    if (err != 0)
        return err;
    out->limited = last.size > 0 && last.pos + last.size - first.pos > room;
    if (last.pos > first.pos) {
        out->file = c->file;
        vfs_file_ref(out->file);
        out->pos = first.pos;
        out->len = (size_t)(last.pos - first.pos);
        out->next_offset = last.next < args->bound ? last.next : args->bound;
    }
    return 0;
}

void cached_chunk_aborted_in(const struct cached_chunk *c, log_offset from, log_offset to,
                             struct plog_aborted **out, unsigned *count)
{
    *out = NULL;
    *count = 0;
    for (unsigned i = 0; i < c->aborted.count; i++) {
        const struct txn_index_entry *txn = &c->aborted.list[i];
        if (!overlaps(txn, from, to))
            continue;
        if (!*out)
            *out = mem_calloc(c->aborted.count - i, sizeof **out);
        (*out)[(*count)++] = (struct plog_aborted){txn->producer_id, txn->first_offset};
    }
}

// ---- by time

static bool improves(const struct chunk_search *s, const struct plog_timestamp *best, time_ms timestamp)
{
    return best->offset < 0 ? timestamp >= s->timestamp : s->largest && timestamp > best->timestamp;
}

static int search_batch(const uint8_t *batch, const struct chunk_search *s, struct plog_timestamp *best,
                        struct errmsg *msg)
{
    struct record_iter it;
    struct record r;
    int err;
    record_iter_init(&it, batch, NULL, NULL);
    while ((err = record_iter_next(&it, &r, msg)) == 0)
        if (r.offset >= s->from && r.offset < s->bound && improves(s, best, r.timestamp))
            *best = (struct plog_timestamp){r.offset, r.timestamp, batch_leader_epoch(batch)};
    record_iter_fini(&it);
    return err == ERR_NOTFOUND ? 0 : err;
}

int cached_chunk_search(const struct cached_chunk *c, const struct chunk_search *search,
                        struct plog_timestamp *out, struct errmsg *msg)
{
    *out = (struct plog_timestamp){-1, -1, -1};
    struct batch_scan scan;
    batch_scan_init(&scan, c->file, mark_before(c, search->from, c->len)->pos, c->len, NULL,
                    BATCH_SCAN_LONG_BYTES);
    const uint8_t *batch;
    size_t size;
    int err = 0;
    while (err == 0 && (search->largest || out->offset < 0) &&
           (err = batch_scan_header(&scan, &batch, &size)) == 0 && batch_base_offset(batch) < search->bound) {
        if ((search->markers || !batch_is_control(batch)) && batch_last_offset(batch) >= search->from &&
            improves(search, out, batch_max_timestamp(batch))) {
            err = batch_scan_whole(&scan, &batch, &size);
            if (err == 0)
                err = search_batch(batch, search, out, msg);
        }
        batch_scan_skip(&scan, size);
    }
    batch_scan_fini(&scan);
    return err == ERR_NOTFOUND ? 0 : err;
}
