// SPDX-License-Identifier: Apache-2.0
// Runs the segment reader over a client's next batches, without the log's lock.
#include "storage/repair/log_read_ahead.h"

#include "storage/log/log_damaged_ranges.h"
#include "storage/log/segment_reader.h"

struct read_ahead {
    const struct plog_read_args *args;
    struct plog_verified *out;
    struct segment_reader reader;
    uint64_t stop;   // the reader ends with the batch that reaches this byte
    uint64_t first;  // position of the first batch that the client wants
    log_offset next; // offset behind the last batch
    log_offset segment_end;
    uint64_t bytes; // of the verified batches that the client wants
};

static uint64_t entry_after(const struct segment *s, uint64_t pos)
{
    unsigned low = 0;
    for (unsigned high = s->index->offsets_count; low < high;) {
        unsigned middle = low + (high - low) / 2;
        if (s->index->offsets[middle].pos <= pos)
            low = middle + 1;
        else
            high = middle;
    }
    return low < s->index->offsets_count ? s->index->offsets[low].pos : s->size;
}

// The wanted batch begins at a remembered position, or else no later than the index entry after its own.
static void init_reader(struct read_ahead *a, struct partition_log *log, unsigned i)
{
    const struct segment *s = log->loaded->segments[i];
    log_offset offset = a->out->to;
    a->stop = s->size;
    if (!s->offsets_loaded || s->damaged_ranges_count > 0 || s->size == 0) {
        plog__reader_init(&a->reader, log, i, a->out->file);
        segment_reader_seek(&a->reader, offset);
        a->reader.stop_at_damage = true;
        return;
    }
    uint64_t from = 0, latest = 0;
    if (plog__hint_find(log, offset, s->base, &from) && from < s->size) {
        latest = from;
    } else if (offset > s->base) {
        from = sparse_index_position(s->index,
                                     (uint32_t)(offset - s->base > INT32_MAX ? INT32_MAX : offset - s->base));
        latest = entry_after(s, from);
    } else {
        from = 0;
    }
    uint64_t stop = latest + (a->args->max_bytes > 0 ? a->args->max_bytes : 1);
    a->stop = stop < s->size ? stop : s->size;
    segment_reader_init_range(&a->reader, s, a->out->file, from, a->stop);
    plog__reader_configure(&a->reader, log, i);
}

// Under the lock. ERR_NOTFOUND: the log ends at out->to.
static int begin(struct read_ahead *a, struct partition_log *log)
{
    struct plog_verified *out = a->out;
    if (!log || !log->loaded || out->to < plog_start_offset(log) ||
        (out->file && out->generation != log->loaded->generation))
        return ERR_AGAIN;
    if (log->loaded->count == 0 || out->to >= plog_end_offset(log))
        return ERR_NOTFOUND;
    unsigned i = plog__segment_index(log, out->to);
    struct vfs_file *file;
    int rc = plog__open(log, log->loaded->segments[i], &file, NULL);
    if (rc)
        return rc == ERR_NOTFOUND ? ERR_CORRUPT : rc;
    if (out->file)
        vfs_file_unref(out->file);
    out->file = file;
    out->generation = log->loaded->generation;
    a->segment_end = plog__segment_end(log, i);
    init_reader(a, log, i);
    return 0;
}

// No lock. ERR_NOTFOUND: the segment has ended. Plain reads let the kernel read ahead into large folios,
// which costs half of what readahead(2) does.
static int verify(struct read_ahead *a)
{
    struct segment_reader *r = &a->reader;
    struct plog_verified *out = a->out;
    out->pos = out->end = segment_reader_at(r);
    int rc = 0;
    while (rc == 0 && (a->bytes == 0 ||
                       (a->bytes < a->args->max_bytes && out->end < a->stop && out->to < a->args->bound))) {
        struct slice batch;
        rc = segment_reader_next(r, &batch);
        if (rc == 0) {
            out->end = segment_reader_at(r);
            a->first = a->bytes == 0 ? r->pos : a->first;
            a->bytes += r->next > out->to ? batch.len : 0;
            a->next = r->next;
            out->to = r->next > out->to ? r->next : out->to;
        } else if (rc == ERR_CORRUPT && r->flaw == FLAW_KNOWN && r->damage.to <= out->to) { // in front of it
            out->pos = out->end = segment_reader_at(r);
            rc = 0;
        }
    }
    file_trust_add(out->file, out->pos, out->end, a->args->now);
    if (rc != ERR_CORRUPT || r->flaw != FLAW_KNOWN)
        return rc;
    out->to = r->damage.to; // a read stops in front of the damage, or reports it
    return 0;
}

// Spares the next read the searches, which would look at headers that are not verified.
static void note_positions(const struct read_ahead *a, struct partition_log *log)
{
    if (log && log->loaded && log->loaded->generation == a->out->generation && a->bytes > 0) {
        struct segment *s = log->loaded->segments[plog__segment_index(log, a->reader.base)];
        if (s->base == a->reader.base)
            plog__reader_trim(&a->reader, log, s);
        plog__hint(log, a->out->from, a->reader.base, a->first);
        plog__hint(log, a->next, a->reader.base, a->out->end);
    }
}

int plog_read_ahead(const struct plog_owner *owner, const struct plog_read_args *args,
                    struct plog_verified *out)
{
    plog_verified_release(out);
    *out = (struct plog_verified){.from = args->offset, .to = args->offset, .at = args->now};
    struct read_ahead a = {.args = args, .out = out};
    for (;;) {
        plog_preload_index(owner, out->to);
        mutex_lock(owner->lock);
        int rc = begin(&a, *owner->log);
        mutex_unlock(owner->lock);
        if (rc)
            return rc == ERR_NOTFOUND ? 0 : rc;
        rc = verify(&a);
        mutex_lock(owner->lock);
        note_positions(&a, *owner->log);
        mutex_unlock(owner->lock);
        segment_reader_fini(&a.reader);
        if (rc != ERR_NOTFOUND)
            return rc;
        if (a.bytes > 0)
            return 0;
        out->to = a.segment_end; // only a gap was left of this segment
    }
}
