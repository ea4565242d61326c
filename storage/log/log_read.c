// SPDX-License-Identifier: Apache-2.0
// Finding the file range that answers a fetch.
//
// Start: a remembered position, else the index and the headers behind its entry. End: the end of the segment,
// the position of the bound (found the same way) or the last batch end within max_bytes. No batch is ever cut
// in two. Only headers are read, so a range is not known to be right until log_verify.h says so.
//
// A read for a client must find its whole way, from the first header that it looks at, in trusted bytes.
#include "core/base/chunk.h"
#include "core/base/assert.h"
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/log/log_damaged_ranges.h"

static int need_index(struct partition_log *log, unsigned i, const struct plog_read_args *args,
                      struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    if (args->lack && !s->offsets_loaded)
        return plog__lack(s, PLOG_LACKS_OFFSETS, args->lack, msg);
    return plog__index(log, i, false, msg);
}

// Walks the headers from the index entry for `offset` on, between the damaged ranges on both sides.
static int find_batch(const struct segment *s, struct vfs_file *file, log_offset offset, bool nowait,
                      uint64_t *pos)
{
    uint32_t relative = (uint32_t)(offset - s->base > INT32_MAX ? INT32_MAX : offset - s->base);
    uint64_t entry = sparse_index_position(s->index, relative), from = entry;
    const struct damaged_range *ahead = plog__damaged_range_from(s, offset);
    for (unsigned k = 0; k < s->damaged_ranges_count && s->damaged_ranges[k].to <= offset; k++)
        from = s->damaged_ranges[k].end > from ? s->damaged_ranges[k].end : from;
    struct batch_scan scan;
    uint8_t buf[BATCH_SCAN_BYTES];
    batch_scan_init(&scan, file, from, ahead ? ahead->pos : s->size, buf, sizeof buf);
    scan.nowait = nowait;
    const uint8_t *b;
    size_t size;
    int rc;
    while ((rc = batch_scan_header(&scan, &b, &size)) == 0 &&
           batch_base_offset(b) < offset - batch_last_offset_delta(b))
        batch_scan_skip(&scan, size);
    if (rc == 0 && scan.pos == entry && entry > 0 && batch_base_offset(b) > offset)
        rc = ERR_CORRUPT; // an entry with a wrong offset would hide what lies before
    *pos = scan.pos;
    batch_scan_fini(&scan);
    return rc == ERR_NOTFOUND ? 0 : rc == ERR_AGAIN ? ERR_CORRUPT : rc;
}

// Position of the first batch of segment i that holds or follows `offset`; the segment's size if there is
// none.
static int position_of(struct partition_log *log, unsigned i, struct vfs_file *file, log_offset offset,
                       const struct plog_read_args *args, uint64_t *pos, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    if (offset <= s->base) {
        *pos = 0;
        return 0;
    }
    if (plog__hint_find(log, offset, s->base, pos))
        return 0;
    if (i + 1 == log->loaded->count && offset >= plog__load(&log->end)) {
        *pos = s->size;
        return 0;
    }
    int rc = need_index(log, i, args, msg);
    if (rc == 0)
        rc = find_batch(s, file, offset, args->nowait, pos);
    if (rc == ERR_CORRUPT)
        rc = err_set(msg, ERR_CORRUPT, "%s-%d: segment %lld cannot be read at byte %llu", log->topic,
                     (int)log->partition, (long long)s->base, (unsigned long long)*pos);
    else if (rc && rc != ERR_BUSY && rc != ERR_AGAIN)
        rc = err_set(msg, rc, "%s-%d: cannot read segment %lld: %s", log->topic, (int)log->partition,
                     (long long)s->base, err_text(rc));
    return rc;
}

// The last batch end at or before `limit`, not beyond `end`; *next the offset after it (-1: not known).
// Begins one index entry before the limit's, so that *next comes from a batch inside the range.
static int last_end(struct partition_log *log, unsigned i, struct vfs_file *file, uint64_t from,
                    uint64_t limit, uint64_t end, const struct plog_read_args *args, uint64_t *out,
                    log_offset *next, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    int rc = need_index(log, i, args, msg);
    if (rc)
        return rc;
    uint64_t at = sparse_index_before(s->index, limit);
    at = at > from ? sparse_index_before(s->index, at - 1) : at;
    struct batch_scan scan;
    uint8_t buf[BATCH_SCAN_BYTES];
    batch_scan_init(&scan, file, at > from ? at : from, end, buf, sizeof(buf));
    scan.nowait = args->nowait;
    const uint8_t *b;
    size_t size;
    *next = -1;
    while ((rc = batch_scan_header(&scan, &b, &size)) == 0) {
        bool first = scan.pos == from;
        if (scan.pos + size > limit && !(first && args->min_one))
            break;
        *next = batch_next_offset(b);
        batch_scan_skip(&scan, size);
        if (scan.pos >= limit)
            break;
    }
    *out = scan.pos;
    batch_scan_fini(&scan);
    if (rc == ERR_NOTFOUND)
        rc = 0;
    if (rc && rc != ERR_BUSY)
        rc = err_set(msg, rc == ERR_AGAIN ? ERR_CORRUPT : rc, "%s-%d: segment %lld has no batch at byte %llu",
                     log->topic, (int)log->partition, (long long)s->base, (unsigned long long)*out);
    return rc;
}

// Where the search for an offset begins to read. The index is loaded unless the offset needs none.
static uint64_t search_start(const struct partition_log *log, const struct segment *s, log_offset offset)
{
    uint64_t pos = 0;
    if (offset <= s->base || plog__hint_find(log, offset, s->base, &pos) || !s->offsets_loaded)
        return pos;
    pos = sparse_index_position(s->index,
                                (uint32_t)(offset - s->base > INT32_MAX ? INT32_MAX : offset - s->base));
    for (unsigned k = 0; k < s->damaged_ranges_count && s->damaged_ranges[k].to <= offset; k++)
        pos = s->damaged_ranges[k].end > pos ? s->damaged_ranges[k].end : pos;
    return pos;
}

static int try_segment(struct partition_log *log, unsigned i, const struct plog_read_args *args,
                       struct plog_range *out, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = l->segments[i];
    struct vfs_file *file;
    const struct damaged_range *damage = plog__damaged_range_from(s, args->offset);
    if (damage && damage->from <= args->offset)
        return plog__damage_error(log, s, damage, msg);
    if (args->verified && !s->pin && !file_slot_is_open(&s->file))
        return ERR_AGAIN;
    int rc = plog__open(log, s, &file, msg);
    if (rc)
        return rc;
    log_offset seg_end = plog__segment_end(log, i);
    uint64_t pos = 0, end = s->size, start = args->verified ? search_start(log, s, args->offset) : 0;
    rc = position_of(log, i, file, args->offset, args, &pos, msg);
    out->next_offset = seg_end;
    bool at_damage = false;
    if (rc == 0 && damage && damage->from <= args->bound) {
        end = damage->pos;
        out->next_offset = damage->from;
        at_damage =
            pos >= end && damage->from < args->bound; // only a gap lies between the reader and the damage
        if (at_damage)
            rc = plog__damage_error(log, s, damage, msg);
    } else if (rc == 0 && args->bound < seg_end) {
        rc = position_of(log, i, file, args->bound, args, &end, msg);
        out->next_offset = args->bound;
    }
    out->limited = rc == 0 && end > pos && end - pos > args->max_bytes;
    if (out->limited) {
        uint64_t last = pos;
        log_offset next = -1;
        rc = last_end(log, i, file, pos, pos + args->max_bytes, end, args, &last, &next, msg);
        end = last;
        out->next_offset = next;
    }
    out->pos = pos;
    out->segment = s->base;
    out->len = end > pos ? (size_t)(end - pos) : 0;
    out->file = file;
    if (args->verified && !at_damage && rc != ERR_AGAIN) {
        if (rc != 0) // a header is missing or wrong; the reader on the pool finds out which
            file_trust_drop(file, start, start + args->max_bytes + 1);
        if (rc != 0 || !file_trust_holds(file, start, end > pos ? end : pos, args->now)) {
            plog_range_release(out);
            out->len = 0;
            return ERR_AGAIN;
        }
    }
    if (rc == ERR_BUSY && args->nowait) { // what was looked at: bring in from here what a fetch would need
        out->len = s->size - pos < args->max_bytes + BATCH_SCAN_BYTES ? (size_t)(s->size - pos)
                                                                      : args->max_bytes + BATCH_SCAN_BYTES;
        return ERR_AGAIN;
    }
    if (rc == 0 && args->nowait && !args->verified && out->len &&
        !file->fs->ops->cached(file, out->pos, out->len))
        return ERR_AGAIN;
    if (rc || out->len == 0)
        plog_range_release(out);
    else if (out->next_offset > args->offset)
        plog__hint(log, out->next_offset, s->base, end);
    return rc;
}

static int read_segment(struct partition_log *log, unsigned i, const struct plog_read_args *args,
                        struct plog_range *out, struct errmsg *msg)
{
    int rc = try_segment(log, i, args, out, msg);
    const struct damaged_range *damage = plog__damaged_range_from(log->loaded->segments[i], args->offset);
    if (rc != ERR_CORRUPT || !log->loaded->segments[i]->index_read ||
        (damage && damage->from <= args->offset))
        return rc;
    if (args->lack)
        return plog__lack(log->loaded->segments[i], PLOG_LACKS_GOOD_OFFSETS, args->lack, msg);
    rc = plog__renew_index(log, i, NULL, msg);
    return rc ? rc : try_segment(log, i, args, out, msg);
}

// A reader that finds nothing more in a closed segment must not skip offsets that a lost file held.
static int check_gap(const struct partition_log *log, unsigned i, log_offset offset, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    if (i + 1 == l->count || log->no_producers || l->gap_limit >= 0 || offset < l->segments[i]->base ||
        plog__gap_is_valid(log, offset, l->segments[i + 1]->base))
        return 0;
    return err_set(msg, ERR_CORRUPT, "%s-%d: offsets %lld to %lld are missing after segment %lld", log->topic,
                   (int)log->partition, (long long)offset, (long long)l->segments[i + 1]->base - 1,
                   (long long)l->segments[i]->base);
}

int plog_read(struct partition_log *log, const struct plog_read_args *args, struct plog_range *out,
              struct errmsg *msg)
{
    *out = (struct plog_range){.file = NULL, .next_offset = args->offset, .segment = -1};
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    log_offset start = plog__load(&log->start), end = plog__load(&log->end);
    if (args->offset < start || args->offset > end)
        return err_set(msg, ERR_RANGE, "offset %lld is not in [%lld, %lld] of %s-%d", (long long)args->offset,
                       (long long)start, (long long)end, log->topic, (int)log->partition);
    if (args->offset >= args->bound || l->count == 0)
        return 0;
    struct plog_read_args unchecked;
    const struct plog_verified *v = args->verified;
    if (v && plog_verified_is_fresh(v, args->now) && v->generation == l->generation &&
        v->from <= args->offset && args->offset < v->to) {
        unchecked = *args;
        unchecked.bound = v->to < args->bound ? v->to : args->bound;
        unchecked.nowait = false;
        unchecked.verified = NULL;
        args = &unchecked;
    }
    for (unsigned i = plog__segment_index(log, args->offset); i < l->count; i++) {
        if (l->segments[i]->base >= args->bound)
            break;
        rc = read_segment(log, i, args, out, msg);
        if (rc || out->len) // else nothing at or after the offset in this segment: the next one
            return rc;
        if (!args->min_one && (args->max_bytes == 0 || out->pos < l->segments[i]->size))
            break; // there is a batch, but it does not fit
        rc = out->pos < l->segments[i]->size ? 0 : check_gap(log, i, args->offset, msg);
        if (rc)
            return rc;
    }
    out->next_offset = args->offset;
    return 0;
}

uint64_t plog_generation(const struct partition_log *log)
{
    return log->loaded->generation;
}

int plog_locate(struct partition_log *log, log_offset offset, log_offset *segment, uint64_t *pos,
                struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    *segment = plog__load(&log->end);
    *pos = 0;
    if (l->count == 0)
        return 0;
    unsigned i = plog__segment_index(log, offset);
    struct vfs_file *file;
    rc = plog__open(log, l->segments[i], &file, msg);
    if (rc)
        return rc;
    rc = position_of(log, i, file, offset, &(struct plog_read_args){0}, pos, msg);
    vfs_file_unref(file);
    *segment = l->segments[i]->base;
    return rc;
}

uint64_t plog_size_from(struct partition_log *log, log_offset offset)
{
    struct errmsg msg;
    log_offset segment;
    uint64_t pos, sum = 0;
    if (plog_locate(log, offset, &segment, &pos, &msg))
        return 0;
    for (unsigned i = 0; i < log->loaded->count; i++) {
        const struct segment *s = log->loaded->segments[i];
        if (s->base >= segment)
            sum += s->base == segment ? s->size - pos : s->size;
    }
    return sum;
}

// ---- ranges -----------------------------------------------------------------------------------------------
void plog_range_release(struct plog_range *r)
{
    if (r->file)
        vfs_file_unref(r->file);
    r->file = NULL;
}

void plog_verified_release(struct plog_verified *v)
{
    if (v->file)
        vfs_file_unref(v->file);
    chunk_unref(v->remains);
    *v = (struct plog_verified){0};
}

int plog_range_readahead(const struct plog_range *r)
{
    if (!r->file)
        return 0;
    file_trust_before_read(r->file, r->pos, r->pos + r->len);
    return r->file->fs->ops->readahead(r->file, r->pos, r->len);
}

int plog_range_copy(const struct plog_range *r, void *buf)
{
    size_t got = 0;
    int rc = r->file ? r->file->fs->ops->pread(r->file, buf, r->len, r->pos, &got) : 0;
    return rc == 0 && r->file && got < r->len ? ERR_IO : rc;
}
