// SPDX-License-Identifier: Apache-2.0
// Fills a hole by writing its segment anew, or by adding a segment where one is missing.
//
//   1. write the fetched batches into BASE.log.tmp, at the position of the hole
//   2. copy the rest of the old segment around them, index the result and sync it
//   3. store the log's holes: a load reads the segments that they name, so it needs none of their indexes
//   4. rename the file over the old one, and exchange the segment in memory
//   5. sync the indexes and the directory, and store the holes again
//
// A failure before step 4 leaves the log as it was; a later one takes the directory offline. A full disk does
// not: indexes that cannot be written are rebuilt when they are needed, and the range stays stored as a hole.
#include "storage/log/log_patch.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_check.h"
#include "storage/log/log_holes.h"

#define COPY_BYTES (1U << 20)
#define UNSYNCED_BYTES_MAX (64U << 20) // bounds the writeback that other syncs wait behind

struct plog_patch {
    struct plog_owner owner;
    struct log_dir *log_dir;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES]; // of the partition; of the new file
    log_offset segment;                                   // base offset of the one with the hole
    uint64_t size;                                        // its bytes
    struct batch_hole *holes;                             // a copy of its holes
    unsigned holes_count, hole;                           // of them; index of the one to fill
    struct vfs_file *old;                                 // its file; NULL if no byte of it is needed
    bool separate;                                        // the batches become a segment behind it
    bool sparse;                                          // the log is compacted, so offsets may be missing
    uint8_t bad_header[BATCH_HEADER_BYTES];               // the hole's first bytes
    size_t bad_header_bytes;                              // of them
    bool gap_skipped;                      // the first fetched batch must be the one with that header
    int64_t segment_bytes, index_interval; // of the log's configuration

    struct vfs_file *file;        // the new one
    log_offset base;              // of the new segment
    uint64_t start, written;      // position of the fetched batches in it; their bytes
    bool at_limit;                // the next batch would take it past 2 GiB or 2^31 offsets
    uint64_t unsynced;            // bytes
    log_offset next;              // behind the last fetched batch
    leader_epoch epoch, epoch_to; // of that batch; of the first one behind the hole
    struct epoch_cache epochs;    // of the fetched batches
    bool has_producers, has_transactions;
};

// The segment, or NULL if the patch is outdated. Under `lock`.
static struct segment *find_segment(const struct plog_patch *p)
{
    const struct partition_log *log = *p->owner.log;
    if (!log || !log->loaded || log->loaded->count == 0 || log_dir_is_offline(log->dir))
        return NULL;
    struct segment *s = log->loaded->segments[plog__segment_index(log, p->segment)];
    return s->patch == p ? s : NULL;
}

static void release(struct plog_patch *p)
{
    if (p->file)
        vfs_file_unref(p->file);
    if (p->old)
        vfs_file_unref(p->old);
    epoch_cache_fini(&p->epochs);
    mem_free(p->holes);
    mem_free(p);
}

void plog_patch_abort(struct plog_patch *p)
{
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    struct segment *s = find_segment(p);
    if (s)
        s->patch = NULL;
    mutex_unlock(p->owner.lock);
    if (p->file) // if it stays, the next load removes it
        (void)p->file->fs->ops->unlink(p->file->fs, p->path);
    mutex_unlock(p->owner.io_lock);
    release(p);
}

// ---- begin ------------------------------------------------------------------------------------------------
static void describe(struct plog_patch *p, struct partition_log *log, const struct segment *s,
                     const struct batch_hole *hole)
{
    const struct epoch_cache *epochs = &log->loaded->epochs;
    p->log_dir = log->dir;
    plog__dir(log, p->dir);
    p->segment = s->base;
    p->size = s->size;
    p->holes = mem_calloc(s->holes_count, sizeof *p->holes);
    memcpy(p->holes, s->holes, s->holes_count * sizeof *p->holes);
    p->holes_count = s->holes_count;
    p->hole = (unsigned)(hole - s->holes);
    p->separate = hole->pos == s->size && s->size > 0;
    p->sparse = plog__may_be_compacted(log);
    p->segment_bytes = log->config->segment_bytes;
    p->index_interval = log->config->index_interval_bytes;
    p->base = p->separate ? hole->from : s->base;
    p->start = p->separate ? 0 : hole->pos;
    p->next = hole->from > plog_start_offset(log) ? hole->from : plog_start_offset(log);
    p->epoch = epoch_cache_at(epochs, hole->from - 1);
    p->epoch_to = hole->to < plog_end_offset(log) ? epoch_cache_at(epochs, hole->to) : -1;
    if (p->epoch_to < 0)
        p->epoch_to = INT32_MAX;
}

static int begin(struct plog_patch *p, log_offset offset, time_ms now, struct errmsg *msg)
{
    struct partition_log *log = *p->owner.log;
    if (!log)
        return err_set(msg, ERR_CANCELED, "the log is gone");
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    struct segment *s = l->count ? l->segments[plog__segment_index(log, offset)] : NULL;
    const struct batch_hole *hole = s ? plog__hole_from(s, offset) : NULL;
    if (!hole || hole->from > offset || hole->to <= plog_start_offset(log))
        return err_set(msg, ERR_NOTFOUND, "offset %lld is not damaged", (long long)offset);
    if (l->compaction)
        return err_set(msg, ERR_BUSY, "the log is being compacted");
    rc = s == plog__active(log) ? plog_roll(log, now, msg) : 0;
    if (rc)
        return rc;
    describe(p, log, s, hole);
    if (!p->separate && (hole->pos > 0 || hole->end < s->size))
        rc = plog__open(log, s, &p->old, msg);
    else if (p->sparse && hole->pos < hole->end && plog__open(log, s, &p->old, NULL) != 0)
        p->old = NULL; // only its first header would be read
    if (rc == 0 && !layout_path(p->path, p->dir, p->base, LAYOUT_LOG, LAYOUT_TMP))
        rc = err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", p->dir);
    s->patch = p;
    return rc;
}

int plog_patch_begin(const struct plog_owner *owner, log_offset offset, time_ms now, struct plog_patch **out,
                     struct errmsg *msg)
{
    struct plog_patch *p = mem_zalloc(sizeof *p);
    p->owner = *owner;
    epoch_cache_init(&p->epochs);
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    int rc = begin(p, offset, now, msg);
    mutex_unlock(owner->lock);
    struct vfs *fs = rc ? NULL : log_dir_fs(p->log_dir);
    struct vfs_file *file = NULL;
    if (rc == 0)
        rc = fs->ops->open(fs, p->path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file, msg);
    mutex_unlock(owner->io_lock);
    size_t got;
    if (rc == 0 && p->old &&
        fs->ops->pread(p->old, p->bad_header, sizeof p->bad_header, p->holes[p->hole].pos, &got) == 0)
        p->bad_header_bytes = got;
    if (rc)
        plog_patch_abort(p);
    else
        p->file = file;
    *out = rc ? NULL : p;
    return rc;
}

// ---- the fetched batches ----------------------------------------------------------------------------------
static int write_at(struct plog_patch *p, const uint8_t *bytes, size_t len, uint64_t pos, struct errmsg *msg)
{
    struct iovec iov = {(void *)(uintptr_t)bytes, len};
    int rc =
        log_dir__has_room(p->log_dir, len) ? p->file->fs->ops->pwritev(p->file, &iov, 1, pos) : ERR_NOSPACE;
    if (rc == 0)
        rc = vfs_pace_writes(p->file, pos, len);
    p->unsynced += len;
    if (rc == 0 && p->unsynced >= UNSYNCED_BYTES_MAX) {
        rc = p->file->fs->ops->sync(p->file);
        p->unsynced = 0;
    }
    return rc ? err_set(msg, rc, "cannot write %s: %s", p->path, err_text(rc)) : 0;
}

static bool is_complete(const struct plog_patch *p)
{
    return p->next >= p->holes[p->hole].to;
}

log_offset plog_patch_next(const struct plog_patch *p)
{
    // Missing segments come back one at a time, each of the usual size.
    bool full = p->holes[p->hole].end == p->size && (p->at_limit || p->written >= (uint64_t)p->segment_bytes);
    return is_complete(p) || full ? -1 : p->next;
}

log_offset plog_patch_end(const struct plog_patch *p)
{
    return p->next;
}

log_offset plog_patch_skip_gap(struct plog_patch *p)
{
    log_offset base = batch_base_offset(p->bad_header);
    if (!p->sparse || p->written > 0 || p->bad_header_bytes < BATCH_CRC_START || base <= p->next ||
        base >= p->holes[p->hole].to)
        return -1;
    p->gap_skipped = true;
    return p->next = base;
}

// Whether the base offset `stored`, as it is or with one bit flipped, puts `b` elsewhere in the hole.
static bool fits_elsewhere(const struct batch_hole *hole, log_offset stored, const uint8_t *b)
{
    for (int bit = -1; bit < 64; bit++) {
        log_offset base = bit < 0 ? stored : (log_offset)((uint64_t)stored ^ (1ULL << bit));
        if (base != batch_base_offset(b) && base >= hole->from &&
            base < hole->to - batch_last_offset_delta(b))
            return true;
    }
    return false;
}

// Whether `b` is the batch that the hole begins with, going by what is left of its header. A retry stores
// equal bytes at another offset, so a base offset that differs must have no other explanation.
static bool begins_hole(const struct plog_patch *p, const uint8_t *b)
{
    log_offset stored = batch_base_offset(p->bad_header);
    if (stored != batch_base_offset(b) && fits_elsewhere(&p->holes[p->hole], stored, b))
        return false;
    int differing_bits = 0;
    for (size_t i = 0; i < p->bad_header_bytes; i++)
        differing_bits += __builtin_popcount(b[i] ^ p->bad_header[i]);
    return p->bad_header_bytes >= BATCH_CRC_START && differing_bits <= 1;
}

// The log start may lie far inside missing segments. The first batch then begins a segment of its own, and
// what lies in front of it stays a hole, in case the start is lowered again.
static bool begins_segment(const struct plog_patch *p, const uint8_t *b)
{
    const struct batch_hole *hole = &p->holes[p->hole];
    log_offset base = batch_base_offset(b);
    return p->written == 0 && hole->pos == p->size && base > hole->from && base <= p->next;
}

static int check_batch(const struct plog_patch *p, const uint8_t *b, struct errmsg *msg)
{
    const struct batch_hole *hole = &p->holes[p->hole];
    log_offset base = batch_base_offset(b);
    if (batch_check_crc(b, NULL) != 0)
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld fails its checksum", (long long)p->next);
    if (p->gap_skipped && p->written == 0 && (base != p->next || !begins_hole(p, b)))
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld is not the damaged one",
                       (long long)base);
    if (base >= hole->to && base == batch_base_offset(p->bad_header) && begins_hole(p, b))
        return err_set(msg, ERR_MALFORMED, "the damaged bytes hold offset %lld, which lies behind the range",
                       (long long)base);
    bool overlaps = base < (p->written ? p->next : hole->from);
    if (overlaps || (base > p->next && !p->sparse) ||
        (base < hole->to && (batch_next_offset(b) > hole->to || batch_next_offset(b) <= p->next)))
        return err_set(msg, ERR_MALFORMED, "a batch at offset %lld does not fit at offset %lld",
                       (long long)base, (long long)p->next);
    leader_epoch epoch = batch_leader_epoch(b);
    if (base < hole->to && epoch != -1 && (epoch < p->epoch || epoch > p->epoch_to))
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld has leader epoch %d, which does not fit",
                       (long long)base, epoch);
    uint64_t kept = p->separate ? 0 : p->size - (hole->end - hole->pos);
    log_offset span = batch_last_offset(b) - (begins_segment(p, b) ? base : p->base);
    if (base < hole->to && (kept + p->written + batch_size(b) > INT32_MAX || span > INT32_MAX))
        return err_set(msg, ERR_TOO_LARGE, "%s would exceed 2 GiB or 2^31 offsets", p->path);
    return 0;
}

// In a compacted log a hole includes the gaps around its batches, and the source may be damaged there. If the
// hole is this one batch, nothing more is needed.
static bool is_whole_hole(const struct plog_patch *p, const uint8_t *b)
{
    const struct batch_hole *hole = &p->holes[p->hole];
    return p->sparse && begins_hole(p, b) && batch_size(b) == hole->end - hole->pos &&
           (hole->end < p->size || batch_next_offset(b) == hole->to);
}

bool plog_patch_is_original(const struct plog_patch *p, const uint8_t *batch)
{
    return p->written == 0 && batch_base_offset(batch) < p->holes[p->hole].to && is_whole_hole(p, batch);
}

static void accept_batch(struct plog_patch *p, const uint8_t *b)
{
    if (begins_segment(p, b)) {
        p->separate = true;
        p->base = batch_base_offset(b);
    }
    p->next = is_whole_hole(p, b) ? p->holes[p->hole].to : batch_next_offset(b);
    p->written += batch_size(b);
    p->has_producers = p->has_producers || batch_has_producer(b);
    p->has_transactions = p->has_transactions || batch_is_transactional(b);
    if (batch_leader_epoch(b) < 0)
        return;
    p->epoch = batch_leader_epoch(b);
    (void)epoch_cache_observe(&p->epochs, p->epoch, batch_base_offset(b));
}

int plog_patch_add(struct plog_patch *p, struct slice batches, struct errmsg *msg)
{
    uint64_t before = p->written;
    log_offset asked = p->next;
    struct batch_iter it = batch_iter_of(batches);
    int rc = 0;
    while (rc == 0 && plog_patch_next(p) >= 0 && batch_iter_next(&it)) {
        rc = check_batch(p, it.batch, msg);
        if (rc == 0 && batch_base_offset(it.batch) >= p->holes[p->hole].to)
            p->next = p->holes[p->hole].to; // the source has compacted the rest away
        else if (rc == 0)
            accept_batch(p, it.batch);
    }
    p->at_limit |= rc == ERR_TOO_LARGE && p->written > 0;
    if (rc == ERR_TOO_LARGE && plog_patch_next(p) < 0)
        rc = 0;
    if (rc == 0 && it.err != 0 && it.err != ERR_AGAIN)
        rc =
            err_set(msg, ERR_MALFORMED, "the batch at offset %lld has an invalid header", (long long)p->next);
    int write_rc =
        p->written > before ? write_at(p, batches.data, p->written - before, p->start + before, msg) : 0;
    if (write_rc || rc)
        return write_rc ? write_rc : rc;
    return p->next > asked || p->at_limit ? 0 : err_set(msg, ERR_AGAIN, "the response has no complete batch");
}

// ---- the rest of the segment ------------------------------------------------------------------------------
// Copies the old bytes [from, to) to `pos`. Those of a hole need not be readable.
static int copy_range(struct plog_patch *p, uint64_t from, uint64_t to, uint64_t pos, bool damaged,
                      struct errmsg *msg)
{
    uint8_t *buf = from < to && p->old ? mem_alloc(COPY_BYTES) : NULL;
    int rc = 0;
    for (uint64_t at = from; buf && at < to && rc == 0; at += COPY_BYTES) {
        size_t got = 0, len = to - at < COPY_BYTES ? (size_t)(to - at) : COPY_BYTES;
        if (p->old->fs->ops->pread(p->old, buf, len, at, &got) == 0 && got == len)
            rc = write_at(p, buf, len, pos + (at - from), msg);
        else if (!damaged)
            rc = err_set(msg, ERR_CORRUPT, "cannot read %s/%020lld.log at byte %llu", p->dir,
                         (long long)p->segment, (unsigned long long)at);
    }
    mem_free(buf);
    return rc;
}

// The header of a batch that was patched would overlap the new copy, and a check would blame that too.
static int blank_header(struct plog_patch *p, uint64_t pos, uint64_t len, struct errmsg *msg)
{
    static const uint8_t zeros[BATCH_HEADER_BYTES];
    if (len == 0 || p->bad_header_bytes < BATCH_CRC_START || batch_base_offset(p->bad_header) >= p->next)
        return 0;
    return write_at(p, zeros, len < sizeof zeros ? (size_t)len : sizeof zeros, pos, msg);
}

// Completes the file, and gives `fresh` its size and holes. What is left of a hole in the middle keeps its
// bad bytes, so that a load finds it.
static int copy_around(struct plog_patch *p, struct segment *fresh, struct errmsg *msg)
{
    fresh->holes = mem_calloc(p->holes_count, sizeof *fresh->holes);
    uint64_t from = p->separate ? p->size : 0;
    int rc = 0;
    for (unsigned k = p->separate ? p->hole : 0; k < p->holes_count && rc == 0; k++) {
        struct batch_hole h = p->holes[k];
        rc = copy_range(p, from, h.pos, fresh->size, false, msg);
        fresh->size += h.pos - from + (k == p->hole ? p->written : 0);
        from = h.end;
        if (k == p->hole && is_complete(p))
            continue;
        if (k == p->hole && h.end == p->size)
            h.end = h.pos;
        if (rc == 0)
            rc = copy_range(p, h.pos, h.end, fresh->size, true, msg);
        if (rc == 0 && k == p->hole)
            rc = blank_header(p, fresh->size, h.end - h.pos, msg);
        h.end = fresh->size + (h.end - h.pos);
        h.pos = fresh->size;
        h.from = k == p->hole ? p->next : h.from;
        fresh->size = h.end;
        fresh->holes[fresh->holes_count++] = h;
    }
    if (rc == 0)
        rc = copy_range(p, from, p->size, fresh->size, false, msg);
    fresh->size += p->size - from;
    return rc;
}

static int finish_file(struct plog_patch *p, struct segment *fresh, struct errmsg *msg)
{
    struct vfs *fs = p->file->fs;
    int rc = copy_around(p, fresh, msg);
    if (rc)
        return rc;
    rc = fs->ops->truncate(p->file, fresh->size);
    if (rc == 0)
        rc = fs->ops->sync(p->file);
    if (rc)
        return err_set(msg, rc, "cannot write %s: %s", p->path, err_text(rc));
    fresh->synced = fresh->size;
    struct segment_pin pin = {.file = p->file};
    fresh->pin = &pin;
    rc = segment_rebuild_index(fresh, &(struct segment_place){.dir = p->dir}, p->index_interval, msg);
    fresh->pin = NULL;
    return rc;
}

// The old segment has more damage than was known. Records it, so that the next patch can copy around it.
static int check_segment(const struct plog_patch *p, struct errmsg *msg)
{
    struct plog_check_args args = {.from = p->segment, .bound = INT64_MAX, .max_bytes = p->size};
    struct plog_check_result result = {.damaged = true};
    while (result.damaged && plog_check(&p->owner, &args, &result, NULL) == 0 &&
           result.damage.segment == p->segment)
        args.from = result.next;
    return err_set(msg, ERR_CANCELED, "%s/%020lld.log has more damage", p->dir, (long long)p->segment);
}

// ---- the exchange, under `io_lock` ------------------------------------------------------------------------
// The source may be compacted less far than this log, or further. So the next pass must look at the patch,
// and recovery must accept its gaps.
static int prepare_compacted(struct plog_patch *p, struct partition_log *log, struct errmsg *msg)
{
    const struct batch_hole *hole = &p->holes[p->hole];
    mutex_lock(p->owner.lock);
    log_offset clean = plog__load(&log->clean_offset), limit = log->loaded->gap_limit;
    limit = limit > hole->to ? limit : hole->to;
    limit = limit > clean ? limit : clean;
    mutex_unlock(p->owner.lock);
    int rc = plog__gap_limit_write(log, limit, true, msg);
    if (rc)
        return rc;
    mutex_lock(p->owner.lock);
    log->loaded->gap_limit = limit;
    plog__store(&log->clean_offset, clean < hole->from ? clean : hole->from);
    mutex_unlock(p->owner.lock);
    log_dir__touch(log->dir, false);
    return log_dir_checkpoint_now(log->dir, msg);
}

// An epoch file that was rebuilt while the hole existed lacks the epochs that begin in it.
static void correct_epochs(const struct plog_patch *p, struct epoch_cache *c)
{
    bool agree = true;
    for (unsigned k = 0; k < p->epochs.count; k++)
        agree = agree && epoch_cache_at(c, p->epochs.list[k].start) == p->epochs.list[k].epoch;
    if (agree)
        return;
    struct epoch_cache merged;
    epoch_cache_init(&merged);
    unsigned k = 0;
    for (; k < c->count && c->list[k].start < p->epochs.list[0].start; k++)
        (void)epoch_cache_observe(&merged, c->list[k].epoch, c->list[k].start);
    for (unsigned n = 0; n < p->epochs.count; n++)
        (void)epoch_cache_observe(&merged, p->epochs.list[n].epoch, p->epochs.list[n].start);
    for (; k < c->count; k++)
        if (c->list[k].epoch > epoch_cache_last(&merged))
            (void)epoch_cache_observe(&merged, c->list[k].epoch,
                                      c->list[k].start > p->next ? c->list[k].start : p->next);
    epoch_cache_fini(c);
    *c = merged;
    c->dirty = true;
}

// Returns the index of `fresh`. Under `lock`.
static unsigned exchange(struct plog_patch *p, struct partition_log *log, struct segment *fresh)
{
    struct log_loaded *l = log->loaded;
    unsigned i = plog__segment_index(log, p->segment);
    struct segment *old = l->segments[i];
    fresh->created = old->created;
    fresh->max_timestamp = fresh->index->max_timestamp;
    log->size += fresh->size;
    if (p->separate) {
        struct batch_hole front = old->holes[p->hole];
        plog__hole_remove(log, old, &old->holes[p->hole]);
        front.to = p->base;
        if (front.from < front.to)
            (void)plog__hole_add(log, old, front);
        plog__segment_insert(log, ++i, fresh);
    } else {
        fresh->has_aborted = old->has_aborted;
        if (segment_checksum(old, LAYOUT_TXNINDEX) != CHECKSUM_UNKNOWN)
            segment_set_checksum(fresh, LAYOUT_TXNINDEX, old->checksums[LAYOUT_TXNINDEX]);
        log->size -= old->size;
        segment_free(old, log_dir__files(log->dir));
        l->segments[i] = fresh;
    }
    plog__hole_patched(log, &p->holes[p->hole]);
    correct_epochs(p, &l->epochs);
    plog__hints_clear(log);
    plog__holes_changed(log);
    l->generation++;
    l->names_changed++;
    log->changed = true;
    return i;
}

// Marks the hole if the transaction indexes lack the patch's transactions although no replay has passed it:
// the index was lost with its segment, or compaction has dropped the entries of aborted records that the
// source still has. The mark is stored, so a load completes what a crash interrupts.
static void mark_unindexed(const struct plog_patch *p, struct batch_hole *hole)
{
    if (p->has_transactions && (p->sparse || hole->pos == hole->end))
        (void)plog__hole_passed(hole, NULL, p->sparse);
}

// On a full disk the old files must go, because they describe the damaged segment.
static int write_indexes(struct partition_log *log, struct segment *s, const struct segment_place *at,
                         struct errmsg *msg)
{
    int rc = segment_write_indexes(s, at, msg);
    if (rc != ERR_NOSPACE)
        return rc;
    rc = 0;
    for (int kind = LAYOUT_INDEX; kind <= LAYOUT_TIMEINDEX && rc == 0; kind++) {
        char name[LAYOUT_PATH_BYTES];
        (void)snprintf(name, sizeof name, "%020lld%s", (long long)s->base, layout_suffix[kind]);
        rc = plog__remove_file(log, name, msg);
    }
    return rc;
}

// *postponed: the disk is full, so the transaction indexes are left to the first read that needs them.
static int rebuild_state(const struct plog_patch *p, struct partition_log *log, unsigned i, bool *postponed,
                         struct errmsg *msg)
{
    const struct batch_hole *hole = &p->holes[p->hole];
    if (hole->skipped && p->has_producers)
        return plog__rebuild_or_postpone(log, i, postponed, msg);
    if (hole->undecided < 0 || !p->has_transactions)
        return 0;
    int rc = plog__rebuild_aborted(log, i, msg);
    *postponed = rc == ERR_NOSPACE;
    if (*postponed)
        plog__distrust_aborted(log, i, i + 1);
    return *postponed ? 0 : rc;
}

static int sync_side_files(struct plog_patch *p, const struct segment_place *at, struct errmsg *msg)
{
    for (int kind = LAYOUT_INDEX; kind <= LAYOUT_TXNINDEX; kind++) {
        char path[LAYOUT_PATH_BYTES];
        struct vfs_file *file;
        int rc = layout_path(path, p->dir, p->base, (enum layout_kind)kind, LAYOUT_PLAIN)
                     ? file_cache_open_other(at->files, at->fs, path, VFS_WRITE, &file, msg)
                     : ERR_TOO_LARGE;
        if (rc == 0) {
            rc = plog__sync(file);
            vfs_file_unref(file);
        }
        if (rc && rc != ERR_NOTFOUND)
            return err_set(msg, rc, "cannot sync %s: %s", path, err_text(rc));
    }
    return plog__checksums_sync(at, msg);
}

static int rename_file(const struct plog_patch *p, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs *fs = p->file->fs;
    int rc = layout_path(path, p->dir, p->base, LAYOUT_LOG, LAYOUT_PLAIN) ? fs->ops->rename(fs, p->path, path)
                                                                          : ERR_TOO_LARGE;
    return rc ? err_set(msg, rc, "cannot rename %s: %s", p->path, err_text(rc)) : 0;
}

// Takes *fresh once the file has its name.
static int install(struct plog_patch *p, struct segment **fresh, struct errmsg *msg)
{
    struct partition_log *log = *p->owner.log;
    struct segment_place at = {log_dir_fs(p->log_dir), log_dir__files(p->log_dir), p->dir};
    mutex_lock(p->owner.lock);
    const struct segment *old = find_segment(p);
    int rc = old ? rename_file(p, msg) : err_set(msg, ERR_CANCELED, "the log has changed");
    if (!old || rc) {
        mutex_unlock(p->owner.lock);
        return rc;
    }
    struct segment *s = *fresh;
    *fresh = NULL;
    unsigned i = exchange(p, log, s);
    bool postponed = false;
    rc = write_indexes(log, s, &at, msg);
    if (rc == 0)
        rc = rebuild_state(p, log, i, &postponed, msg);
    if (rc == 0)
        rc = plog__checksums_write(log, msg);
    mutex_unlock(p->owner.lock);
    if (rc == 0)
        rc = sync_side_files(p, &at, msg);
    if (rc)
        return plog__failed(log, ERR_IO, msg, "cannot complete a repair");
    mutex_lock(p->owner.lock);
    if (p->holes[p->hole].skipped) // the producer state on disk is outdated until then
        rc = plog_flush_all(log, NULL);
    if (rc == 0 && !postponed && log->loaded->checksums.written != CHECKSUM_UNKNOWN)
        log->loaded->patched = (struct batch_hole){0};
    mutex_unlock(p->owner.lock);
    (void)plog__holes_store_owned(&p->owner, NULL);
    return log_dir_is_offline(p->log_dir) ? err_set(msg, ERR_IO, "cannot flush %s", p->dir) : 0;
}

int plog_patch_commit(struct plog_patch *p, struct errmsg *msg)
{
    if (p->written == 0 && !is_complete(p)) {
        plog_patch_abort(p);
        return 0;
    }
    struct segment *fresh = segment_new(p->base);
    mark_unindexed(p, &p->holes[p->hole]);
    int rc = finish_file(p, fresh, msg);
    if (rc == ERR_CORRUPT)
        rc = check_segment(p, msg);
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    struct segment *old = find_segment(p);
    if (rc == 0 && old)
        mark_unindexed(p, &old->holes[p->hole]);
    else if (rc == 0)
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    mutex_unlock(p->owner.lock);
    if (rc == 0)
        rc = plog__holes_store_owned(&p->owner, msg);
    if (rc == 0 && p->sparse)
        rc = prepare_compacted(p, *p->owner.log, msg);
    if (rc == 0)
        rc = install(p, &fresh, msg);
    mutex_unlock(p->owner.io_lock);
    if (!fresh) {
        release(p);
        return rc;
    }
    segment_free(fresh, log_dir__files(p->log_dir));
    plog_patch_abort(p);
    return rc;
}
