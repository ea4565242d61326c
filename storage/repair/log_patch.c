// SPDX-License-Identifier: Apache-2.0
// Fills a damaged range with the batches of another replica.
//
// If they are as long as the range, they are the bytes that were there. They are written in place and synced,
// and the damage ends when a check finds the range good. That needs no free space, changes no other file, and
// can be repeated after a crash.
//
// Otherwise bytes are missing, or the source is compacted differently, and log_rewrite.c writes the segment
// anew. Where no source has the whole range, log_mend.c puts it together.
#include "storage/repair/log_patch_impl.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/repair/log_check.h"

struct segment *plog_patch__segment(const struct plog_patch *p)
{
    const struct partition_log *log = *p->owner.log;
    if (!log || !log->loaded || log->loaded->count == 0 || log_dir_is_offline(log->dir))
        return NULL;
    struct segment *s = log->loaded->segments[plog__segment_index(log, p->segment)];
    return s->patch == p ? s : NULL;
}

void plog_patch__free(struct plog_patch *p)
{
    if (p->file)
        vfs_file_unref(p->file);
    if (p->old)
        vfs_file_unref(p->old);
    epoch_cache_fini(&p->epochs);
    epoch_cache_fini(&p->history);
    mem_free(p->held);
    mem_free(p->remains);
    mem_free(p->damaged_ranges);
    mem_free(p);
}

void plog_patch_abort(struct plog_patch *p)
{
    mutex_lock(p->owner.io_lock);
    mutex_lock(p->owner.lock);
    struct segment *s = plog_patch__segment(p);
    if (s)
        s->patch = NULL;
    mutex_unlock(p->owner.lock);
    if (p->file) // if it stays, the next load removes it
        (void)p->file->fs->ops->unlink(p->file->fs, p->path);
    mutex_unlock(p->owner.io_lock);
    plog_patch__free(p);
}

// ---- begin ------------------------------------------------------------------------------------------------
static void describe(struct plog_patch *p, struct partition_log *log, const struct segment *s,
                     const struct damaged_range *damage)
{
    const struct epoch_cache *epochs = &log->loaded->epochs;
    p->log_dir = log->dir;
    plog__dir(log, p->dir);
    p->segment = s->base;
    p->size = s->size;
    p->damaged_ranges = mem_calloc(s->damaged_ranges_count, sizeof *p->damaged_ranges);
    memcpy(p->damaged_ranges, s->damaged_ranges, s->damaged_ranges_count * sizeof *p->damaged_ranges);
    p->damaged_ranges_count = s->damaged_ranges_count;
    p->damage = p->damaged_ranges + (damage - s->damaged_ranges);
    // Missing batches get a segment of their own, unless the bytes in front of them hold no offset.
    bool is_behind = damage->pos == s->size;
    p->separate = is_behind && s->size > 0 && damage->from > s->base;
    p->sparse = plog__may_be_compacted(log);
    p->may_end_in_gap = damage->end < s->size || (damage->has_all_bytes && s != plog__active(log) &&
                                                  plog__gap_is_valid(log, damage->to - 1, damage->to));
    p->as_written = log->loaded->gap_limit < 0 && plog__load(&log->clean_offset) == 0 &&
                    !log_origin_is_other(log->dir->origin);
    p->has_aborted = s->has_aborted || (s == plog__active(log) && log->loaded->aborted.count > 0);
    p->segment_bytes = log->config->segment_bytes;
    p->index_interval = log->config->index_interval_bytes;
    p->epoch_limit = s->epoch_limit;
    p->base = p->separate ? damage->from : s->base;
    p->start = is_behind ? 0 : damage->pos;
    p->log_start = plog_start_offset(log);
    p->next = damage->from > p->log_start ? damage->from : p->log_start;
    for (unsigned k = 0; k < epochs->count; k++)
        (void)epoch_cache_observe(&p->history, epochs->list[k].epoch, epochs->list[k].start);
    p->epoch = epoch_cache_at(epochs, damage->from - 1);
    p->epoch_to = damage->to < plog_end_offset(log) ? epoch_cache_at(epochs, damage->to) : -1;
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
    const struct damaged_range *damage = s ? plog__damaged_range_from(s, offset) : NULL;
    if (!damage || damage->from > offset || damage->to <= plog_start_offset(log))
        return err_set(msg, ERR_NOTFOUND, "offset %lld is not damaged", (long long)offset);
    if (l->compaction)
        return err_set(msg, ERR_BUSY, "the log is being compacted");
    struct vfs_file *shared = file_cache_peek(log->dir->files, &s->file);
    if (shared) { // the patch reads through a handle of its own, which this one would not notice
        file_trust_drop(shared, 0, s->size);
        vfs_file_unref(shared);
    }
    describe(p, log, s, damage);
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
    int rc = file_cache_open_other(p->log_dir->files, log_dir_fs(p->log_dir), path, VFS_WRITE, &file, msg);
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
static bool read_exactly(const struct plog_patch *p, uint8_t *buf, size_t len, uint64_t pos)
{
    size_t got = 0;
    memset(buf, 0, len);
    return p->old && p->old->fs->ops->pread(p->old, buf, len, pos, &got) == 0 && got == len;
}

bool plog_patch__read_old(const struct plog_patch *p, uint8_t *buf, size_t len, uint64_t pos)
{
    bool good = read_exactly(p, buf, len, pos), known = true;
    for (uint64_t at = pos, to; !good && known && at < pos + len; at = to) {
        to = at - at % SEGMENT_BLOCK_BYTES + SEGMENT_BLOCK_BYTES;
        to = to < pos + len ? to : pos + len;
        known = read_exactly(p, buf + (at - pos), (size_t)(to - at), at);
        for (unsigned k = 0; k < p->damaged_ranges_count; k++)
            known = known || (p->damaged_ranges[k].pos <= at && p->damaged_ranges[k].end >= to);
    }
    return known;
}

uint8_t *plog_patch__read_damage(const struct plog_patch *p, size_t *len)
{
    *len = damaged_bytes(p) < HELD_BYTES_MAX ? (size_t)damaged_bytes(p) : HELD_BYTES_MAX;
    uint8_t *bytes = mem_alloc(*len);
    (void)plog_patch__read_old(p, bytes, *len, p->damage->pos);
    return bytes;
}

// Verifies the old segment from offset `from` to `bound`, which adds and removes damaged ranges.
static void check_old(const struct plog_patch *p, log_offset from, log_offset bound)
{
    struct plog_check_args args = {.from = from, .bound = bound, .max_bytes = p->size};
    struct plog_check_result result = {.damaged = true};
    while (result.damaged && plog_check(&p->owner, &args, &result, NULL) == 0 &&
           result.damage.segment == p->segment)
        args.from = result.next;
}

int plog_patch__more_damage(const struct plog_patch *p, struct errmsg *msg)
{
    check_old(p, p->segment, INT64_MAX);
    return err_set(msg, ERR_CANCELED, "%s/%020lld.log has more damage", p->dir, (long long)p->segment);
}

// ---- the fetched batches ----------------------------------------------------------------------------------
// Adds `len` bytes of batches behind the first `before`.
static int keep(struct plog_patch *p, const uint8_t *bytes, size_t len, uint64_t before, struct errmsg *msg)
{
    int rc = !p->file && before + len > HELD_BYTES_MAX ? plog_patch__open_new(p, (size_t)before, msg) : 0;
    if (rc || p->file)
        return rc ? rc : plog_patch__write_new(p, bytes, len, p->start + before, msg);
    p->held = mem_realloc(p->held, (size_t)before + len);
    memcpy(p->held + before, bytes, len);
    return 0;
}

static bool is_complete(const struct plog_patch *p)
{
    return p->next >= p->damage->to;
}

// Whether the patch has a segment's size. Missing segments come back one at a time.
static bool is_full(const struct plog_patch *p)
{
    return p->damage->end == p->size && p->written > damaged_bytes(p) &&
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

// Whether the patch may be the former bytes of the damaged range: it lacks nothing and has the same length.
// Compaction only shortens a range, but two compacted versions of equal length can lack different records.
bool plog_patch_may_restore(const struct plog_patch *p)
{
    return damaged_bytes(p) > 0 && !p->gives_up && p->purged_below == 0 &&
           !(p->lacks_records && p->displaces) &&
           (is_complete(p) ? p->written == damaged_bytes(p) : p->written <= damaged_bytes(p));
}

// The log start may lie far inside missing segments. The first batch then begins a segment of its own, and
// what lies in front of it stays damaged, in case the start is lowered again.
static bool begins_segment(const struct plog_patch *p, const uint8_t *b)
{
    const struct damaged_range *damage = p->damage;
    log_offset base = batch_base_offset(b);
    return p->written == 0 && damage->pos == p->size && base > damage->from && base <= p->next;
}

int plog_patch__check(const struct plog_patch *p, const uint8_t *b, struct errmsg *msg)
{
    const struct damaged_range *damage = p->damage;
    log_offset base = batch_base_offset(b);
    if (batch_check_crc(b, NULL) != 0)
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld fails its checksum", (long long)p->next);
    bool overlaps = base < (p->written ? p->next : damage->from);
    if (overlaps || (base > p->next && !p->sparse) ||
        (base < damage->to && (batch_next_offset(b) > damage->to || batch_next_offset(b) <= p->next)))
        return err_set(msg, ERR_MALFORMED, "a batch at offset %lld does not fit at offset %lld",
                       (long long)base, (long long)p->next);
    leader_epoch epoch = batch_leader_epoch(b);
    if (base < damage->to && epoch != -1 && (epoch < p->epoch || epoch > p->epoch_to))
        return err_set(msg, ERR_MALFORMED, "the batch at offset %lld has leader epoch %d, which does not fit",
                       (long long)base, epoch);
    uint64_t kept = p->separate ? 0 : p->size - (damage->end - damage->pos);
    log_offset span = batch_last_offset(b) - (begins_segment(p, b) ? base : p->base);
    if (base < damage->to && (kept + p->written + batch_size(b) > INT32_MAX || span > INT32_MAX))
        return err_set(msg, ERR_TOO_LARGE, "%s would exceed 2 GiB or 2^31 offsets", p->path);
    return 0;
}

bool plog_patch__fits_history(const struct plog_patch *p, const uint8_t *b)
{
    leader_epoch epoch = batch_leader_epoch(b), known = epoch_cache_at(&p->history, batch_base_offset(b));
    return epoch == known || epoch == -1 || known < 0 || p->damage->skipped;
}

// Whether another good batch of the range begins in the old bytes that `b` would replace. Two versions of a
// batch may differ in their delete horizon.
static bool displaces_good_batch(struct plog_patch *p, const uint8_t *b)
{
    if (!p->remains)
        p->remains = plog_patch__read_damage(p, &p->remains_bytes);
    for (uint64_t at = p->written;
         at < p->written + batch_size(b) && at + BATCH_HEADER_BYTES <= p->remains_bytes; at++) {
        const uint8_t *old = p->remains + at;
        size_t size;
        if (batch_base_offset(old) < p->damage->from || batch_base_offset(old) >= p->damage->to ||
            batch_parse(slice_of(old, p->remains_bytes - (size_t)at), &size, NULL) != 0 ||
            !plog_patch__fits_history(p, old) || batch_check_crc(old, NULL) != 0)
            continue;
        bool same_records =
            batch_base_offset(old) == batch_base_offset(b) && batch_count(old) == batch_count(b);
        return at > p->written || size != batch_size(b) || !(same_records || batch_crc(old) == batch_crc(b));
    }
    return false;
}

void plog_patch__accept(struct plog_patch *p, const uint8_t *b)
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
    while (plog_patch_next(p) >= 0 && batch_iter_next(&it)) {
        rc = plog_patch__check(p, it.batch, msg);
        if (rc)
            break;
        p->lacks_records |= batch_base_offset(it.batch) > p->next;
        if (batch_base_offset(it.batch) >= p->damage->to) {
            p->next = p->damage->to; // the source has compacted the rest away
            break;
        }
        p->lacks_records |= batch_count(it.batch) <= batch_last_offset_delta(it.batch);
        p->displaces |= p->sparse && p->written < damaged_bytes(p) && displaces_good_batch(p, it.batch);
        plog_patch__accept(p, it.batch);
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

// An entry of the transaction index must go with its marker, or it would hide the producer's later records.
void plog_patch_inherit_purge(struct plog_patch *p, log_offset below)
{
    if (below <= 0)
        return;
    p->purged_below = below < p->damage->to ? below : p->damage->to;
    p->has_producers |= p->has_aborted;
    p->has_transactions |= p->has_aborted;
}

// ---- in place ---------------------------------------------------------------------------------------------
// Writes the patch over the damaged range. A bad block is written whole, or the kernel would try to read it.
static int write_in_place(struct plog_patch *p, struct errmsg *msg)
{
    uint64_t pos = p->damage->pos, end = pos + p->written;
    if (p->image_bytes > 0) {
        end += (SEGMENT_BLOCK_BYTES - end % SEGMENT_BLOCK_BYTES) % SEGMENT_BLOCK_BYTES;
        end = end < pos + p->image_bytes ? end : pos + p->image_bytes;
    }
    uint8_t byte;
    if ((pos % SEGMENT_BLOCK_BYTES && !plog_patch__read_old(p, &byte, 1, pos - 1)) ||
        (end % SEGMENT_BLOCK_BYTES && end < p->size && !plog_patch__read_old(p, &byte, 1, end)))
        return plog_patch__more_damage(p, msg);
    mutex_lock(p->owner.io_lock); // keeps truncations out
    mutex_lock(p->owner.lock);
    bool current = plog_patch__segment(p) != NULL;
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
static bool damage_remains(struct plog_patch *p)
{
    check_old(p, p->damage->from, p->damage->to);
    mutex_lock(p->owner.lock);
    bool remains = plog_patch__segment(p) != NULL;
    mutex_unlock(p->owner.lock);
    return remains;
}

// Whether the patch may replace the damaged range. A partial patch must have all that was among the bad
// bytes.
static bool is_usable(const struct plog_patch *p)
{
    if (p->guessed) // only a patch that lacks nothing and has the same length is the same
        return p->old && is_complete(p) && !p->lacks_records && p->written == damaged_bytes(p);
    if (p->image_bytes > 0)
        return p->old && (p->mended || (is_complete(p) && p->damage->undecided >= 0));
    return is_complete(p) || is_full(p) ||
           (p->damage->end == p->size && p->written > damaged_bytes(p) &&
            (!p->sparse || damaged_bytes(p) == 0));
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
        rc = plog_patch__open_new(p, (size_t)p->written, msg);
    if (rc == 0 && !in_place && !is_complete(p) && p->damage->end < p->size)
        rc = err_set(msg, ERR_CANCELED, "the log has changed");
    if (rc == 0 && (!in_place || (damage_remains(p) && is_complete(p) && p->written == damaged_bytes(p))))
        return plog_patch__rewrite(p, msg);
    plog_patch_abort(p);
    return rc;
}
