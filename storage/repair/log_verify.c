// SPDX-License-Identifier: Apache-2.0
// Compares a located range with what the segment reader finds in its place.
#include "storage/repair/log_verify.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

struct plog_verify {
    struct segment_reader reader;
    log_offset offset; // that was asked for
    uint64_t pos, end; // the range
};

int plog_verify_begin(struct partition_log *log, const struct plog_range *range, log_offset offset,
                      struct plog_lack *lack, struct plog_verify **out, struct errmsg *msg)
{
    *out = NULL;
    unsigned i = plog__segment_index(log, range->segment);
    struct segment *s = log->loaded->segments[i];
    int rc = lack && !s->offsets_loaded ? plog__lack(s, PLOG_LACKS_OFFSETS, lack, msg)
                                        : plog__index(log, i, false, msg);
    if (rc)
        return rc;
    struct plog_verify *v = *out = mem_alloc(sizeof *v);
    v->offset = offset;
    v->pos = range->pos;
    v->end = range->pos + range->len;
    segment_reader_init_range(&v->reader, s, range->file, v->pos > 0 ? v->pos - 1 : 0, v->end);
    segment_reader_seek_byte(&v->reader, v->pos);
    plog__reader_configure(&v->reader, log, i);
    return 0;
}

// Leaves the reader behind the range's first batch. ERR_AGAIN: that batch follows a gap, and what lies in
// front of it was not read.
static int read_first(struct plog_verify *v, struct slice *batch)
{
    struct segment_reader *r = &v->reader;
    bool saw_before = v->pos == 0;
    for (;;) {
        int rc = segment_reader_next(r, batch);
        if (rc && (rc != ERR_CORRUPT || r->flaw != FLAW_KNOWN))
            return ERR_CORRUPT;
        if (rc == 0 && r->pos == v->pos)
            break;
        if (segment_reader_at(r) > v->pos || r->next > v->offset)
            return ERR_CORRUPT;
        saw_before = true;
    }
    if (r->next <= v->offset)
        return ERR_CORRUPT;
    return saw_before || batch_base_offset(batch->data) <= v->offset ? 0 : ERR_AGAIN;
}

int plog_verify_run(struct plog_verify *v, void *buf)
{
    struct segment_reader *r = &v->reader;
    struct slice batch;
    int rc = read_first(v, &batch);
    if (rc == ERR_AGAIN) {
        segment_reader_seek_byte(r, v->pos - 1);
        rc = read_first(v, &batch);
    }
    for (; rc == 0 && segment_reader_at(r) <= v->end; rc = segment_reader_next(r, &batch)) {
        if (buf)
            memcpy((uint8_t *)buf + (r->pos - v->pos), batch.data, batch.len);
        if (segment_reader_at(r) == v->end)
            return 0;
    }
    return ERR_CORRUPT;
}

void plog_verify_free(struct plog_verify *v)
{
    if (v)
        segment_reader_fini(&v->reader);
    mem_free(v);
}

int plog_read_verified(struct partition_log *log, const struct plog_read_args *args, struct mutex *lock,
                       struct slice *out, struct errmsg *msg)
{
    *out = SLICE_NULL;
    struct plog_range range;
    struct plog_verify *v = NULL;
    int rc = plog_read(log, args, &range, msg);
    if (rc == 0 && range.len > 0)
        rc = plog_verify_begin(log, &range, args->offset, args->lack, &v, msg);
    plog_range_release(&range);
    if (!v)
        return rc;
    if (lock)
        mutex_unlock(lock);
    uint8_t *bytes = mem_alloc(range.len);
    rc = plog_verify_run(v, bytes);
    plog_verify_free(v);
    if (lock)
        mutex_lock(lock);
    if (rc == 0) {
        *out = slice_of(bytes, range.len);
        return 0;
    }
    mem_free(bytes);
    return err_set(msg, rc, "the log is damaged at offset %lld or after it", (long long)args->offset);
}
