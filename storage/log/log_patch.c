// SPDX-License-Identifier: Apache-2.0
// Fills a hole with the batches of another replica.
//
// If they are as long as the hole, they are the bytes that were there. They are written in place and synced,
// and the hole ends when a check finds the range good. That needs no free space, changes no other file, and
// can be repeated after a crash.
//
// Otherwise bytes are missing, or the source is compacted differently, and the segment is written anew:
//
//   1. write the fetched batches into BASE.log.tmp, and copy the rest of the old segment around them
//   2. index the result and sync it
//   3. store the log's holes, so that a load knows where to look
//   4. rename the file over the old one, and exchange the segment in memory
//   5. sync the indexes and the directory, and store the holes again
//
// If state was derived from the log without the hole's batches, a patch in place takes these steps too,
// except for the copy and the rename. A failure before step 4 leaves the log as it was; a later one takes the
// directory offline. A full disk does not: indexes that cannot be written are rebuilt when they are needed.
#include "storage/log/log_patch.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_check.h"
#include "storage/log/log_holes.h"

#define BLOCK_BYTES 4096U // what a disk loses at a time
#define COPY_BYTES (1U << 20)
#define HELD_BYTES_MAX (16U << 20)     // of batches in memory; more go to the new file
#define REMAINS_BYTES_MAX (4U << 20)   // of a hole that a source sends
#define UNSYNCED_BYTES_MAX (64U << 20) // bounds the writeback that other syncs wait behind

struct plog_patch {
    struct plog_owner owner;
    struct log_dir *log_dir;
    time_ms now;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES]; // of the partition; of the new file
    log_offset segment;                                   // base offset of the one with the hole
    uint64_t size;                                        // its bytes
    struct batch_hole *holes, *hole;                      // a copy of its holes; the one to fill
    unsigned holes_count;
    struct vfs_file *old;                  // its file; NULL if that is gone
    bool separate;                         // the batches become a segment behind it
    bool sparse;                           // the log is compacted, so offsets may be missing
    int64_t segment_bytes, index_interval; // of the log's configuration
    log_offset log_start;
    struct epoch_cache history; // a copy of the log's

    uint8_t *held;                // the batches, until there is a new file
    size_t image_bytes;           // above 0 when mending: `held` is a copy of this much of the hole
    bool mended;                  // a batch of that copy was replaced
    struct vfs_file *file;        // the new one; NULL as long as the patch may be written in place
    log_offset base;              // of the new segment
    uint64_t start, written;      // position of the batches in it; their bytes
    bool at_limit;                // the next batch would take it past 2 GiB or 2^31 offsets
    uint64_t unsynced;            // bytes
    log_offset next;              // behind the last batch
    leader_epoch epoch, epoch_to; // of that batch; of the first one behind the hole
    struct epoch_cache epochs;    // of the batches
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
    epoch_cache_fini(&p->history);
    mem_free(p->held);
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
    p->hole = p->holes + (hole - s->holes);
    p->separate = hole->pos == s->size && s->size > 0;
    p->sparse = plog__may_be_compacted(log);
    p->segment_bytes = log->config->segment_bytes;
    p->index_interval = log->config->index_interval_bytes;
    p->base = p->separate ? hole->from : s->base;
    p->start = p->separate ? 0 : hole->pos;
    p->log_start = plog_start_offset(log);
    p->next = hole->from > p->log_start ? hole->from : p->log_start;
    for (unsigned k = 0; k < epochs->count; k++)
        (void)epoch_cache_observe(&p->history, epochs->list[k].epoch, epochs->list[k].start);
    p->epoch = epoch_cache_at(epochs, hole->from - 1);
    p->epoch_to = hole->to < plog_end_offset(log) ? epoch_cache_at(epochs, hole->to) : -1;
    if (p->epoch_to < 0)
        p->epoch_to = INT32_MAX;
}

static int begin(struct plog_patch *p, log_offset offset, struct errmsg *msg)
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
    struct vfs_file *shared = file_cache_peek(log_dir__files(log->dir), &s->file);
    if (shared) { // the patch reads through a handle of its own, which this one would not notice
        file_trust_drop(shared, 0, s->size);
        vfs_file_unref(shared);
    }
    describe(p, log, s, hole);
    s->patch = p;
    return 0;
}

// By its name, because the log's own handle may belong to a file that was removed.
static int open_old(struct plog_patch *p, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, p->dir, p->segment, LAYOUT_LOG, LAYOUT_PLAIN) ||
        !layout_path(p->path, p->dir, p->base, LAYOUT_LOG, LAYOUT_TMP))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", p->dir);
    struct vfs_file *file;
    int rc = file_cache_open_other(log_dir__files(p->log_dir), log_dir_fs(p->log_dir), path, VFS_WRITE, &file,
                                   msg);
    p->old = rc ? NULL : file;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

int plog_patch_begin(const struct plog_owner *owner, log_offset offset, time_ms now, struct plog_patch **out,
                     struct errmsg *msg)
{
    struct plog_patch *p = mem_zalloc(sizeof *p);
    p->owner = *owner;
    p->now = now;
    epoch_cache_init(&p->epochs);
    epoch_cache_init(&p->history);
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    int rc = begin(p, offset, msg);
    mutex_unlock(owner->lock);
    if (rc == 0)
        rc = open_old(p, msg);
    mutex_unlock(owner->io_lock);
    if (rc)
        plog_patch_abort(p);
    *out = rc ? NULL : p;
    return rc;
}

// ---- the old segment --------------------------------------------------------------------------------------
static uint64_t hole_bytes(const struct plog_patch *p)
{
    return p->hole->end - p->hole->pos;
}

static bool read_exactly(const struct plog_patch *p, uint8_t *buf, size_t len, uint64_t pos)
{
    size_t got = 0;
    memset(buf, 0, len);
    return p->old && p->old->fs->ops->pread(p->old, buf, len, pos, &got) == 0 && got == len;
}

// Blocks that cannot be read become zeros. False: one of them is not in a hole.
static bool read_old(const struct plog_patch *p, uint8_t *buf, size_t len, uint64_t pos)
{
    bool good = read_exactly(p, buf, len, pos), known = true;
    for (uint64_t at = pos, to; !good && known && at < pos + len; at = to) {
        to = at - at % BLOCK_BYTES + BLOCK_BYTES;
        to = to < pos + len ? to : pos + len;
        known = read_exactly(p, buf + (at - pos), (size_t)(to - at), at);
        for (unsigned k = 0; k < p->holes_count; k++)
            known = known || (p->holes[k].pos <= at && p->holes[k].end >= to);
    }
    return known;
}

// Verifies the old segment from offset `from` to `bound`, which adds and removes holes.
static void check_old(const struct plog_patch *p, log_offset from, log_offset bound)
{
    struct plog_check_args args = {.from = from, .bound = bound, .max_bytes = p->size};
    struct plog_check_result result = {.damaged = true};
    while (result.damaged && plog_check(&p->owner, &args, &result, NULL) == 0 &&
           result.damage.segment == p->segment)
        args.from = result.next;
}

// Records the damage, so that the next patch knows it.
static int more_damage(const struct plog_patch *p, struct errmsg *msg)
{
    check_old(p, p->segment, INT64_MAX);
    return err_set(msg, ERR_CANCELED, "%s/%020lld.log has more damage", p->dir, (long long)p->segment);
}

// Ends the appends to the old segment, so that it can be exchanged.
static int close_old(struct plog_patch *p, struct errmsg *msg)
{
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    const struct segment *s = find_segment(p);
    int rc = 0;
    if (!s || (p->separate && s->size != p->size))
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    else if (s == plog__active(*p->owner.log))
        rc = plog_roll(*p->owner.log, p->now, msg);
    if (s)
        p->size = s->size;
    mutex_unlock(p->owner.lock);
    mutex_unlock(p->owner.io_lock);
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

// Moves the batches that are held in memory to a new file.
static int open_new(struct plog_patch *p, size_t held_bytes, struct errmsg *msg)
{
    struct vfs_file *file;
    int rc = close_old(p, msg);
    if (rc)
        return rc;
    mutex_lock(p->owner.io_lock);
    rc = file_cache_open_other(log_dir__files(p->log_dir), log_dir_fs(p->log_dir), p->path,
                               VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file, msg);
    mutex_unlock(p->owner.io_lock);
    if (rc)
        return rc;
    p->file = file;
    return held_bytes ? write_at(p, p->held, held_bytes, p->start, msg) : 0;
}

// Adds `len` bytes of batches behind the first `before`.
static int keep(struct plog_patch *p, const uint8_t *bytes, size_t len, uint64_t before, struct errmsg *msg)
{
    int rc = !p->file && before + len > HELD_BYTES_MAX ? open_new(p, (size_t)before, msg) : 0;
    if (rc || p->file)
        return rc ? rc : write_at(p, bytes, len, p->start + before, msg);
    p->held = mem_realloc(p->held, (size_t)before + len);
    memcpy(p->held + before, bytes, len);
    return 0;
}

static bool is_complete(const struct plog_patch *p)
{
    return p->next >= p->hole->to;
}

// Missing segments come back one at a time, each of the usual size.
static bool is_full(const struct plog_patch *p)
{
    return p->hole->end == p->size && p->written > hole_bytes(p) &&
           (p->at_limit || p->written >= (uint64_t)p->segment_bytes);
}

log_offset plog_patch_next(const struct plog_patch *p)
{
    return is_complete(p) || is_full(p) ? -1 : p->next > p->log_start ? p->next : p->log_start;
}

log_offset plog_patch_end(const struct plog_patch *p)
{
    return p->next;
}

// Compaction only shortens a range, so two copies of equal length have had the same records removed.
bool plog_patch_may_restore(const struct plog_patch *p)
{
    return hole_bytes(p) > 0 && (is_complete(p) ? p->written == hole_bytes(p) : p->written <= hole_bytes(p));
}

// The log start may lie far inside missing segments. The first batch then begins a segment of its own, and
// what lies in front of it stays a hole, in case the start is lowered again.
static bool begins_segment(const struct plog_patch *p, const uint8_t *b)
{
    const struct batch_hole *hole = p->hole;
    log_offset base = batch_base_offset(b);
    return p->written == 0 && hole->pos == p->size && base > hole->from && base <= p->next;
}

static int check_batch(const struct plog_patch *p, const uint8_t *b, struct errmsg *msg)
{
    const struct batch_hole *hole = p->hole;
    log_offset base = batch_base_offset(b);
    if (batch_check_crc(b, NULL) != 0)
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld fails its checksum", (long long)p->next);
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

static void accept_batch(struct plog_patch *p, const uint8_t *b)
{
    if (begins_segment(p, b)) {
        p->separate = true;
        p->base = batch_base_offset(b);
    }
    p->next = batch_next_offset(b);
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
        if (rc == 0 && batch_base_offset(it.batch) >= p->hole->to)
            p->next = p->hole->to; // the source has compacted the rest away
        else if (rc == 0)
            accept_batch(p, it.batch);
    }
    p->at_limit |= rc == ERR_TOO_LARGE && p->written > 0;
    if (rc == ERR_TOO_LARGE && plog_patch_next(p) < 0)
        rc = 0;
    if (rc == 0 && it.err != 0 && it.err != ERR_AGAIN)
        rc =
            err_set(msg, ERR_MALFORMED, "the batch at offset %lld has an invalid header", (long long)p->next);
    int write_rc = p->written > before ? keep(p, batches.data, p->written - before, before, msg) : 0;
    if (write_rc || rc)
        return write_rc ? write_rc : rc;
    return p->next > asked || p->at_limit ? 0 : err_set(msg, ERR_AGAIN, "the response has no complete batch");
}

// ---- mending ----------------------------------------------------------------------------------------------
// Whether the `room` bytes at `b` begin with a batch that can come next.
static bool is_next(const struct plog_patch *p, const uint8_t *b, size_t room)
{
    size_t size;
    if (batch_parse(slice_of(b, room), &size, NULL) != 0 || batch_base_offset(b) < p->next ||
        batch_base_offset(b) >= p->hole->to || check_batch(p, b, NULL) != 0)
        return false;
    leader_epoch epoch = batch_leader_epoch(b), known = epoch_cache_at(&p->history, batch_base_offset(b));
    return epoch == known || epoch == -1 || known < 0 || p->hole->skipped;
}

// In a compacted log the source may have batches that this log has removed, so what is left of the bad batch
// must identify its copy.
static bool is_copy_of(const struct plog_patch *p, const uint8_t *b, const uint8_t *bad)
{
    bool same_crc = batch_crc(b) == batch_crc(bad);
    bool same_rest = memcmp(b + BATCH_CRC_START, bad + BATCH_CRC_START, batch_size(b) - BATCH_CRC_START) == 0;
    if (!p->sparse || (same_crc && same_rest && batch_base_offset(b) == p->next))
        return true;
    return batch_base_offset(b) == batch_base_offset(bad) && (same_crc || same_rest);
}

void plog_patch_mend(struct plog_patch *p, struct slice batches, log_offset committed)
{
    if (!p->held && hole_bytes(p) > 0) {
        p->image_bytes = hole_bytes(p) < HELD_BYTES_MAX ? (size_t)hole_bytes(p) : HELD_BYTES_MAX;
        p->held = mem_alloc(p->image_bytes);
        (void)read_old(p, p->held, p->image_bytes, p->hole->pos);
        p->next = p->hole->from;
    }
    while (p->held && p->written < p->image_bytes) {
        uint8_t *own = p->held + p->written;
        size_t room = p->image_bytes - (size_t)p->written;
        bool good = is_next(p, own, room);
        for (struct batch_iter it = batch_iter_of(batches); !good && batch_iter_next(&it);) {
            good = it.size <= room &&
                   batch_base_offset(it.batch) < committed - batch_last_offset_delta(it.batch) &&
                   is_next(p, it.batch, it.size) && is_copy_of(p, it.batch, own);
            if (good) {
                memcpy(own, it.batch, it.size);
                batches = slice_of(it.batch, batches.len - (size_t)(it.batch - batches.data));
                p->mended = true;
            }
        }
        if (!good)
            return;
        accept_batch(p, own);
    }
    if (p->sparse && p->written > 0 && p->written == hole_bytes(p) &&
        p->hole->end < p->size) // what is left of the range is a gap
        p->next = p->hole->to;
}

bool plog_remains_find(struct partition_log *log, log_offset offset, struct plog_range *out)
{
    if (!plog_is_damaged(log) || !log->loaded || log->loaded->count == 0)
        return false;
    struct segment *s = log->loaded->segments[plog__segment_index(log, offset)];
    const struct batch_hole *hole = plog__hole_from(s, offset);
    struct vfs_file *file;
    if (!hole || hole->from > offset || hole->pos == hole->end || plog__open(log, s, &file, NULL) != 0)
        return false;
    uint64_t len = hole->end - hole->pos < REMAINS_BYTES_MAX ? hole->end - hole->pos : REMAINS_BYTES_MAX;
    *out = (struct plog_range){
        .file = file, .pos = hole->pos, .len = (size_t)len, .next_offset = hole->to, .segment = s->base};
    return true;
}

size_t plog_remains_copy(const struct plog_range *remains, uint8_t *buf)
{
    file_trust_before_read(remains->file, remains->pos, remains->pos + remains->len);
    size_t done = 0;
    while (done < remains->len) {
        uint64_t pos = remains->pos + done;
        size_t got = 0, len = BLOCK_BYTES - pos % BLOCK_BYTES;
        len = len < remains->len - done ? len : remains->len - done;
        if (remains->file->fs->ops->pread(remains->file, buf + done, len, pos, &got) != 0 || got < len)
            break;
        done += len;
    }
    return done;
}

// ---- in place ---------------------------------------------------------------------------------------------
// A bad block lies wholly in the hole and must be written whole, or the kernel would try to read it.
static int write_in_place(struct plog_patch *p, struct errmsg *msg)
{
    uint64_t pos = p->hole->pos, end = pos + p->written;
    if (p->image_bytes > 0) {
        end += (BLOCK_BYTES - end % BLOCK_BYTES) % BLOCK_BYTES;
        end = end < pos + p->image_bytes ? end : pos + p->image_bytes;
    }
    uint8_t byte;
    if ((pos % BLOCK_BYTES && !read_old(p, &byte, 1, pos - 1)) ||
        (end % BLOCK_BYTES && end < p->size && !read_old(p, &byte, 1, end)))
        return more_damage(p, msg);
    mutex_lock(p->owner.io_lock); // keeps truncations out
    mutex_lock(p->owner.lock);
    bool current = find_segment(p) != NULL;
    mutex_unlock(p->owner.lock);
    struct iovec iov = {p->held, (size_t)(end - pos)};
    int rc = current ? p->old->fs->ops->pwritev(p->old, &iov, 1, pos) : 0;
    if (current && rc == 0 && (rc = plog__sync(p->old)) != 0)
        log_dir__note_failed_sync(p->log_dir);
    if (rc) {
        (void)err_set(msg, rc, "cannot write %020lld.log: %s", (long long)p->segment, err_text(rc));
        rc = plog__failed(*p->owner.log, rc, msg, "cannot repair the log");
    }
    mutex_unlock(p->owner.io_lock);
    return current ? rc : err_set(msg, ERR_CANCELED, "the log has changed");
}

// Whether the patch is still needed after a check of its range. Then other files lack or contradict its
// batches.
static bool hole_remains(struct plog_patch *p)
{
    check_old(p, p->hole->from, p->hole->to);
    mutex_lock(p->owner.lock);
    bool remains = find_segment(p) != NULL;
    mutex_unlock(p->owner.lock);
    return remains;
}

// ---- the new segment --------------------------------------------------------------------------------------
// Copies the old bytes [from, to) to `pos`.
static int copy_range(struct plog_patch *p, uint64_t from, uint64_t to, uint64_t pos, struct errmsg *msg)
{
    uint8_t *buf = mem_alloc(COPY_BYTES);
    int rc = 0;
    for (uint64_t at = from; at < to && rc == 0; at += COPY_BYTES) {
        size_t len = to - at < COPY_BYTES ? (size_t)(to - at) : COPY_BYTES;
        rc = read_old(p, buf, len, at) ? write_at(p, buf, len, pos + (at - from), msg) : ERR_CORRUPT;
    }
    mem_free(buf);
    return rc;
}

static int finish_file(struct plog_patch *p, struct errmsg *msg)
{
    int rc = copy_range(p, 0, p->start, 0, msg);
    if (rc == 0)
        rc = copy_range(p, p->hole->end, p->size, p->start + p->written, msg);
    if (rc)
        return rc;
    rc = p->file->fs->ops->sync(p->file);
    return rc ? err_set(msg, rc, "cannot write %s: %s", p->path, err_text(rc)) : 0;
}

// Gives `fresh` its size, its holes and its index.
static int describe_fresh(const struct plog_patch *p, struct segment *fresh, struct errmsg *msg)
{
    uint64_t behind = p->start + p->written;
    fresh->synced = fresh->size = behind + p->size - p->hole->end;
    fresh->holes = mem_calloc(p->holes_count, sizeof *fresh->holes);
    for (const struct batch_hole *h = p->separate ? p->hole : p->holes; h < p->holes + p->holes_count; h++) {
        struct batch_hole rest = *h;
        if (h == p->hole) {
            rest.pos = rest.end = behind;
            rest.from = p->next;
        } else if (h > p->hole) {
            rest.pos = behind + (h->pos - p->hole->end);
            rest.end = behind + (h->end - p->hole->end);
        }
        if (rest.from < rest.to)
            fresh->holes[fresh->holes_count++] = rest;
    }
    struct segment_pin pin = {.file = p->file ? p->file : p->old};
    fresh->pin = &pin;
    int rc = segment_rebuild_index(fresh, &(struct segment_place){.dir = p->dir}, p->index_interval, msg);
    fresh->pin = NULL;
    return rc;
}

// ---- the exchange, under `io_lock` ------------------------------------------------------------------------
// The source may be compacted less far than this log, or further. So the next pass must look at the patch,
// and recovery must accept its gaps.
static int prepare_compacted(struct plog_patch *p, struct partition_log *log, struct errmsg *msg)
{
    const struct batch_hole *hole = p->hole;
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
        struct batch_hole front = old->holes[p->hole - p->holes];
        plog__hole_remove(log, old, &old->holes[p->hole - p->holes]);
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
    plog__hole_patched(log, p->hole);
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
    const struct batch_hole *hole = p->hole;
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
    int rc = old ? 0 : err_set(msg, ERR_CANCELED, "the log has changed");
    if (old && p->file)
        rc = rename_file(p, msg);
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
    if (p->hole->skipped) // the producer state on disk is outdated until then
        rc = plog_flush_all(log, NULL);
    if (rc == 0 && !postponed && log->loaded->checksums.written != CHECKSUM_UNKNOWN)
        log->loaded->patched = (struct batch_hole){0};
    mutex_unlock(p->owner.lock);
    (void)plog__holes_store_owned(&p->owner, NULL);
    return log_dir_is_offline(p->log_dir) ? err_set(msg, ERR_IO, "cannot flush %s", p->dir) : 0;
}

// Frees the patch.
static int replace_segment(struct plog_patch *p, struct errmsg *msg)
{
    struct segment *fresh = segment_new(p->base);
    mark_unindexed(p, p->hole);
    int rc = p->file ? finish_file(p, msg) : close_old(p, msg);
    if (rc == 0)
        rc = describe_fresh(p, fresh, msg);
    if (rc == ERR_CORRUPT)
        rc = more_damage(p, msg);
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    struct segment *old = find_segment(p);
    if (rc == 0 && old)
        mark_unindexed(p, &old->holes[p->hole - p->holes]);
    else if (rc == 0)
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    mutex_unlock(p->owner.lock);
    if (rc == 0)
        rc = plog__holes_store_owned(&p->owner, msg);
    if (rc == 0 && p->sparse && p->file)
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

// Without the whole range, the bad bytes may only go if the patch has all that was among them.
static bool is_usable(const struct plog_patch *p)
{
    if (p->image_bytes > 0)
        return p->old && (p->mended || (is_complete(p) && p->hole->undecided >= 0));
    return is_complete(p) || is_full(p) ||
           (p->hole->end == p->size && p->written > hole_bytes(p) && (!p->sparse || hole_bytes(p) == 0));
}

int plog_patch_commit(struct plog_patch *p, struct errmsg *msg)
{
    bool in_place =
        p->old && !p->file && (p->image_bytes > 0 || (is_complete(p) && plog_patch_may_restore(p)));
    int rc = 0;
    if (!is_usable(p))
        rc = ERR_AGAIN;
    else if (in_place)
        rc = write_in_place(p, msg);
    else if (!p->file)
        rc = open_new(p, (size_t)p->written, msg);
    if (rc == 0 && !in_place && !is_complete(p) && p->hole->end < p->size)
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    if (rc == 0 && (!in_place || (hole_remains(p) && is_complete(p) && p->written == hole_bytes(p))))
        return replace_segment(p, msg);
    plog_patch_abort(p);
    return rc;
}
