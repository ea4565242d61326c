// SPDX-License-Identifier: Apache-2.0
// Appending whole batches: one write for a run, then the state that follows from it; and deciding when
// to roll to a new segment.
//
// Happy path: check the batches' headers, roll if due, one pwritev, note indexes, epochs, producers, log end.
// Failures: a roll that finds no space leaves the old segment active; a write that fails or is short is cut
// back before the return; a run that was split by a roll and fails in its second part is truncated as a
// whole. What cannot be cut back takes the directory offline.
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/base/prefetch.h"
#include "core/record/batch.h"
#include "storage/log/log_future.h"
#include "storage/log/log_age.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_prepare.h"
#include "storage/dir/shm_checkpoint.h"

#define IDLE_MS 1000 // without appends, after which a segment's last page may have left the cache

// ---- roll -------------------------------------------------------------------------------------------------
// Each
// segment rolls a bit earlier than segment.ms, by an amount that its name and base offset fix.
static int64_t jitter_of(const struct partition_log *log, const struct segment *s)
{
    int64_t most = log->config->segment_jitter_ms;
    if (most > log->config->segment_ms) // two settings that need not fit each other
        most = log->config->segment_ms;
    if (most <= 0)
        return 0;
    uint64_t seed = hash_pair(log->topic, strlen(log->topic), (uint64_t)log->partition);
    return (int64_t)(hash_u64(seed ^ (uint64_t)s->base) % (uint64_t)most);
}

// Has the segment's time come, seen from a record of time `timestamp` (or from the clock, where the segment
// has no timestamps)?
static inline bool is_old(const struct partition_log *log, const struct segment *s, time_ms timestamp,
                          time_ms now)
{
    if (s->size == 0 || log->config->segment_ms == INT64_MAX)
        return false;
    bool timed = s->first_timestamp >= 0;
    int64_t age = timed ? timestamp - s->first_timestamp : now - s->created;
    if (s->first_timestamp > now && now - s->created > age) // no later record may ever reach that time
        age = now - s->created;
    return age > log->config->segment_ms - (log->config->segment_jitter_ms > 0 ? jitter_of(log, s) : 0);
}

// `ahead`: bytes that go into the segment before this batch.
static bool must_roll(const struct partition_log *log, const struct segment *s, const uint8_t *batch,
                      uint64_t ahead, time_ms now)
{
    uint64_t before = s->size + ahead, after = before + batch_size(batch);
    // Its last block may be unreadable, and then a part of it cannot be written.
    bool ends_in_damage =
        s->damaged_ranges_count > 0 && s->damaged_ranges[s->damaged_ranges_count - 1].end == s->size;
    return ends_in_damage || (before > 0 && after > (uint64_t)log->config->segment_bytes) ||
           is_old(log, s, batch_max_timestamp(batch), now) ||
           (s->size > 0 && sparse_index_full(s->index, log->config->index_bytes_max)) || after > INT32_MAX ||
           batch_last_offset(batch) - s->base > INT32_MAX;
}

// Segments follow each other without a gap, so that recovery can tell when the end of one was lost.
static log_offset next_base(const struct partition_log *log, const uint8_t *batch)
{
    log_offset end = plog__load(&log->end);
    return batch_last_offset(batch) - end > INT32_MAX ? batch_base_offset(batch) : end;
}

int plog__roll_at_end(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    struct segment *s = rc ? NULL : plog__active(log);
    if (!s || s->size == 0)
        return rc;
    rc = plog__roll(log, plog__load(&log->end), now, lock, msg);
    return rc ? plog__failed(log, rc, msg, "cannot roll to a new segment") : 0;
}

int plog_roll(struct partition_log *log, time_ms now, struct errmsg *msg)
{
    return plog__roll_at_end(log, now, NULL, msg);
}

int plog_roll_if_old_unlocking(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg)
{
    const struct segment *s = plog__active(log);
    return s && is_old(log, s, now, now) ? plog__roll_at_end(log, now, lock, msg) : 0;
}

int plog_roll_unlocking(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg)
{
    const struct segment *active = plog__active(log);
    return active && active->size > 0 ? plog__roll_at_end(log, now, lock, msg) : 0;
}

// ---- file work ahead of the append ------------------------------------------------------------------------
void plog_prefetch(const struct partition_log *log)
{
    prefetch(log, sizeof *log);
    const struct log_loaded *l = log->loaded;
    if (l == NULL)
        return;
    prefetch(l, sizeof *l);
    __builtin_prefetch(log->shm_end);
    if (l->count == 0 || l->epochs.count == 0)
        return;
    __builtin_prefetch(&l->epochs.list[l->epochs.count - 1]);
    const struct segment *s = l->segments[l->count - 1];
    prefetch(s, sizeof *s);
    prefetch(s->index, sizeof *s->index);
}

static bool fits(const struct partition_log *log, const uint8_t *batch, uint64_t ahead, time_ms now)
{
    const struct segment *s = plog__active(log);
    return s && !log->appends_held && !plog__names_are_unproven(log->loaded) &&
           !plog__checkpoint_is_ahead(log) && !log_synced__is_ahead(log) &&
           !must_roll(log, s, batch, ahead, now);
}

bool plog_append_is_ready(const struct partition_log *log, const uint8_t *batch, uint64_t ahead, time_ms now)
{
    return fits(log, batch, ahead, now) && (ahead > 0 || file_slot_is_open(&plog__active(log)->file));
}

static size_t fitting_bytes(const struct partition_log *log, struct slice batches, time_ms now)
{
    log_offset next = plog__load(&log->end);
    size_t pos = 0;
    while (pos < batches.len) {
        const uint8_t *b = batches.data + pos;
        if (!fits(log, b, pos, now) || plog__needs_gap_limit(log, next, b))
            break;
        next = batch_next_offset(b);
        pos += batch_size(b);
    }
    return pos;
}

size_t plog_ready_bytes(const struct partition_log *log, struct slice batches, time_ms now)
{
    size_t bytes = fitting_bytes(log, batches, now);
    return bytes > 0 && file_slot_is_open(&plog__active(log)->file) ? bytes : 0;
}

int plog_prepare_append(struct partition_log *log, const uint8_t *batch, time_ms now, struct mutex *lock,
                        struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    if (!log_dir__has_room(log->dir, batch_size(batch)))
        return plog__failed(log, ERR_NOSPACE, NULL, "append refused");
    rc = log->loaded->count ? 0 : plog__create_files(log, now, lock, msg);
    if (rc)
        return plog__failed(log, rc, msg, "cannot start the log");
    struct slice header = slice_of(batch, BATCH_HEADER_BYTES);
    rc = plog__gaps_before_append(log, &header, 1, lock, msg);
    if (rc == 0)
        rc = plog__sync_before_append(log, lock, msg);
    // A roll beyond the log end moves the end, so it is left to the append itself.
    log_offset end = plog__load(&log->end);
    if (rc == 0 && must_roll(log, plog__active(log), batch, 0, now) && next_base(log, batch) == end)
        rc = plog__roll(log, end, now, lock, msg);
    if (rc == 0)
        rc = plog__open_active(log, lock, msg);
    return rc ? plog__failed(log, rc, msg, "append failed") : 0;
}

// ---- one write --------------------------------------------------------------------------------------------
static struct iovec *obtain_iov(struct log_loaded *l, struct iovec *stack, unsigned count)
{
    if (count <= LOG_IOV_STACK)
        return stack;
    if (count > l->iov_cap) {
        l->iov = mem_realloc(l->iov, count * sizeof(*l->iov));
        l->iov_cap = count;
    }
    return l->iov;
}

// Batches that lie behind each other in memory become one piece.
static int gather(struct iovec *iov, const struct slice *batches, unsigned count)
{
    int n = 0;
    for (unsigned i = 0; i < count; i++) {
        if (n > 0 && (const uint8_t *)iov[n - 1].iov_base + iov[n - 1].iov_len == batches[i].data)
            iov[n - 1].iov_len += batches[i].len;
        else
            iov[n++] = (struct iovec){(void *)(uintptr_t)batches[i].data, batches[i].len};
    }
    return n;
}

// An append makes the kernel read an evicted last page back, which must end the trust in it. The last page of
// a busy log stays in memory.
static void distrust_after_pause(struct log_loaded *l, struct vfs_file *f, uint64_t size, time_ms now)
{
    if (size > 0 && (now - l->appended_at >= IDLE_MS || now < l->appended_at - IDLE_MS))
        file_trust_drop(f, size - 1, size);
    l->appended_at = now;
}

static void note_written(const struct log_loaded *l, struct segment *s, struct vfs_file *f, time_ms now)
{
    if (l->age_told_ms <= 0 || l->age_told_ms >= now) {
        s->written = now;
        return;
    }
    s->written = now - l->age_told_ms;
    vfs_set_mtime(f, s->written);
}

static int write_run(struct partition_log *log, struct segment *s, const struct slice *batches,
                     unsigned count, time_ms now, struct errmsg *msg)
{
    struct vfs_file *f;
    int rc = plog__open(log, s, &f, msg);
    if (rc)
        return rc;
    distrust_after_pause(log->loaded, f, s->size, now);
    struct iovec stack[LOG_IOV_STACK];
    struct iovec *iov = obtain_iov(log->loaded, stack, count);
    uint64_t end = s->size;
    for (unsigned i = 0; i < count; i++)
        end += batches[i].len;
    rc = f->fs->ops->pwritev(f, iov, gather(iov, batches, count), s->size);
    if (rc == 0) {
        file_trust_add(f, s->size, end, now);
        note_written(log->loaded, s, f, now);
    } else {
        (void)err_set(msg, rc, "cannot write to segment %lld: %s", (long long)s->base, err_text(rc));
        int cut = f->fs->ops->truncate(f, s->size); // nothing of the run stays
        plog__note_cut(log, s);
        log->loaded->cuts++;
        if (cut)
            rc = err_set(msg, ERR_IO, "cannot truncate segment %lld after a failed write: %s",
                         (long long)s->base, err_text(cut));
    }
    vfs_file_unref(f);
    return rc;
}

// What follows from batches that now stand at `pos` of the active segment.
static void note_run(struct partition_log *log, struct segment *s, const struct slice *batches,
                     unsigned count)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < count; i++) {
        const uint8_t *b = batches[i].data;
        size_t size = batches[i].len;
        if (s->size == 0)
            s->first_timestamp = batch_max_timestamp(b);
        sparse_index_note(s->index, s->base, log->config->index_interval_bytes, s->size, size,
                          batch_last_offset(b), batch_max_timestamp(b));
        plog__note_epoch(log, b);
        plog__note_producer(log, b, size, &l->aborted);
        s->size += size;
        log->size += size;
    }
    log_offset next = batch_next_offset(batches[count - 1].data);
    plog__hint(log, next, s->base, s->size);
    plog__store(&log->end, next);
    const uint8_t *last = batches[count - 1].data;
    shm_checkpoint__note(log,
                         batch_base_offset(last) < log->loaded->epoch_limit ? -1 : batch_leader_epoch(last));
}

// ---- append -----------------------------------------------------------------------------------------------
static int check_run(const struct partition_log *log, const struct slice *batches, unsigned count,
                     struct errmsg *msg)
{
    log_offset next = plog__load(&log->end);
    for (unsigned i = 0; i < count; i++) {
        const uint8_t *b = batches[i].data;
        if (batches[i].len < BATCH_HEADER_BYTES || batch_magic(b) != BATCH_MAGIC || batch_length(b) < 0 ||
            batch_size(b) != batches[i].len || batch_last_offset_delta(b) < 0 || batches[i].len > INT32_MAX)
            return err_set(msg, ERR_MALFORMED, "%s-%d: piece %u is not one complete batch", log->topic,
                           (int)log->partition, i);
        if (batch_base_offset(b) < next)
            return err_set(msg, ERR_RANGE, "%s-%d: batch at offset %lld, but the log ends at %lld",
                           log->topic, (int)log->partition, (long long)batch_base_offset(b), (long long)next);
        if (batch_base_offset(b) >= INT64_MAX - batch_last_offset_delta(b))
            return err_set(msg, ERR_RANGE, "%s-%d: the batch at offset %lld ends beyond the largest offset",
                           log->topic, (int)log->partition, (long long)batch_base_offset(b));
        next = batch_next_offset(b);
    }
    return 0;
}

// Batches from `from` on that go into the active segment with one write.
static unsigned run_length(const struct partition_log *log, const struct segment *s,
                           const struct slice *batches, unsigned from, unsigned count, time_ms now)
{
    uint64_t size = s->size + batches[from].len;
    unsigned n = 1;
    for (; from + n < count; n++) {
        const uint8_t *b = batches[from + n].data;
        if (size + batches[from + n].len > (uint64_t)log->config->segment_bytes ||
            size + batches[from + n].len > INT32_MAX || batch_last_offset(b) - s->base > INT32_MAX ||
            is_old(log, s, batch_max_timestamp(b), now))
            break;
        size += batches[from + n].len;
    }
    return n;
}

static int append_runs(struct partition_log *log, const struct slice *batches, unsigned count, bool may_roll,
                       time_ms now, struct errmsg *msg)
{
    for (unsigned at = 0; at < count;) {
        struct segment *s = plog__active(log);
        const uint8_t *first = batches[at].data;
        if (may_roll && must_roll(log, s, first, 0, now)) {
            int rc = plog__roll(log, next_base(log, first), now, NULL, msg);
            if (rc)
                return rc;
            s = plog__active(log);
        }
        unsigned n = may_roll ? run_length(log, s, batches, at, count, now) : count;
        shm_checkpoint__before_write(log);
        int rc = write_run(log, s, batches + at, n, now, msg);
        if (rc)
            return rc;
        if (s->size == 0) // records without timestamps are as old as their segment
            s->created = now;
        note_run(log, s, batches + at, n);
        at += n;
    }
    return 0;
}

bool plog_flush_due(const struct partition_log *log)
{
    return plog__load(&log->end) - plog_durable_offset(log) >= log->config->flush_messages;
}

int plog_append(struct partition_log *log, const struct slice *batches, unsigned count, int flags,
                time_ms now, struct plog_append_result *out, struct errmsg *msg)
{
    *out = (struct plog_append_result){-1, -1, false};
    MUST(count > 0);
    MUST(!log->appends_held);
    int rc = plog__need(log, msg);
    if (rc == 0)
        rc = check_run(log, batches, count, msg);
    if (rc)
        return rc;
    uint64_t bytes = 0;
    for (unsigned i = 0; i < count; i++)
        bytes += batches[i].len;
    if (!(flags & (PLOG_NO_PRODUCERS | PLOG_ACKNOWLEDGED)) && !log_dir__has_room(log->dir, bytes))
        return plog__failed(log, ERR_NOSPACE, NULL, "append refused");
    log_offset before = plog__load(&log->end);
    struct log_loaded *l = log->loaded;
    if (flags & PLOG_NO_PRODUCERS)
        log->no_producers = true;
    rc = l->count ? 0 : plog__create_files(log, now, NULL, msg);
    if (rc)
        return plog__failed(log, rc, msg, "cannot start the log");
    log->changed = true; // even where it fails: a clean stop must sync what is cut off again
    if (flags & PLOG_AS_FOLLOWER) {
        rc = plog__gaps_before_append(log, batches, count, NULL, msg);
    } else { // an incomplete copy has become the leader
        l->purge = plog_purge_state(log);
        plog_reach_lead(log);
    }
    if (rc == 0)
        rc = plog__epochs_before_append(log, batches, count, msg);
    if (rc == 0)
        rc = flags & PLOG_ACKNOWLEDGED ? plog__sync_recovered_names(log, NULL, msg)
                                       : plog__sync_before_append(log, NULL, msg);
    if (rc == 0)
        rc = append_runs(log, batches, count, !(flags & PLOG_NO_ROLL), now, msg);
    if (rc) {
        struct errmsg why;
        if (plog__load(&log->end) > before &&
            plog__cut_back(log, before, &why)) // a part was written before a roll
            rc = err_set(msg, ERR_IO, "%s", why.text);
        return plog__failed(log, rc, msg, "append failed");
    }
    l->point.outdated = true;
    if (log->config->flush_messages == 1 || l->kept.batches)
        log_journal__appended(log, batches, count, bytes);
    if (l->unflushed_since < 0)
        l->unflushed_since = now;
    out->first_offset = batch_base_offset(batches[0].data);
    out->last_offset = plog__load(&log->end) - 1;
    out->flush_due = plog_flush_due(log);
    return 0;
}

int plog_append_copied(struct partition_log *log, struct slice bytes, time_ms now, struct errmsg *msg)
{
    struct slice run[1024]; // batches of one write
    // What plog_ready_bytes has accepted must not roll between two of the writes.
    bool ready = fitting_bytes(log, bytes, now) == bytes.len;
    int rc = 0;
    for (size_t pos = 0; pos < bytes.len && rc == 0;) {
        unsigned count = 0;
        for (; count < sizeof run / sizeof *run && pos < bytes.len; pos += run[count++].len)
            run[count] = slice_of(bytes.data + pos, batch_size(bytes.data + pos));
        struct plog_append_result written;
        rc = plog_append(log, run, count, PLOG_AS_FOLLOWER | (ready ? PLOG_NO_ROLL : 0), now, &written, msg);
    }
    plog_inherit_epoch_limit(log, 0);
    plog_inherit_age(log, 0);
    return rc;
}

int plog_future_note_linked(struct partition_log *future, struct slice batch, struct errmsg *msg)
{
    int rc = check_run(future, &batch, 1, msg);
    if (rc == 0)
        rc = plog__gaps_before_append(future, &batch, 1, NULL, msg);
    if (rc)
        return rc;
    note_run(future, plog__active(future), &batch, 1);
    future->changed = future->loaded->point.outdated = true;
    return 0;
}

int plog_reserve(struct partition_log *log, uint64_t bytes, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    struct segment *s = rc ? NULL : plog__active(log);
    if (rc)
        return rc;
    if (!s)
        return err_set(msg, ERR_STATE, "%s-%d has no segment yet", log->topic, (int)log->partition);
    struct segment_place at = plog__place(log);
    struct vfs_file *f;
    rc = segment_open(s, &at, 0, &f, msg);
    if (rc)
        return rc;
    rc = at.fs->ops->allocate(f, s->size, bytes);
    vfs_file_unref(f);
    return rc ? err_set(msg, rc, "cannot reserve %llu bytes for %s: %s", (unsigned long long)bytes, at.dir,
                        err_text(rc))
              : 0;
}
