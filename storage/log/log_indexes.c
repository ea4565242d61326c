// SPDX-License-Identifier: Apache-2.0
// Loads, rebuilds and evicts the indexes of segments.
//
// The disk work is done on a private copy of the segment, whose indexes the log adopts afterwards. Reading
// needs no lock: if the segment has changed meanwhile, the result is dropped. Rebuilding writes files and
// needs the owner's I/O lock.
#include "storage/log/log_indexes.h"
#include "core/base/mem.h"
#include "storage/log/log_damaged_ranges.h"

// ---- the cache --------------------------------------------------------------------------------------------
static size_t cached_bytes(const struct segment *s)
{
    size_t bytes = s->aborted ? s->aborted->cap * sizeof *s->aborted->list : 0;
    if (s->index)
        bytes +=
            s->index->offsets_cap * sizeof *s->index->offsets + s->index->times_cap * sizeof *s->index->times;
    return bytes;
}

static void evict(struct segment *s)
{
    segment_index_drop(s);
    segment_aborted_drop(s);
}

// After a load into `loaded`: evicts the least recently used.
static void make_room(struct log_loaded *l, struct segment *loaded)
{
    loaded->index_used = l->index_clock;
    size_t bytes = 0;
    for (unsigned i = 0; i + 1 < l->count; i++)
        bytes += cached_bytes(l->segments[i]);
    while (bytes > PLOG_INDEX_CACHE_BYTES) {
        struct segment *oldest = NULL;
        for (unsigned i = 0; i + 1 < l->count; i++) {
            struct segment *s = l->segments[i];
            if (!s->pin && cached_bytes(s) && s->index_used < (oldest ? oldest->index_used : l->index_clock))
                oldest = s;
        }
        if (!oldest)
            break;
        bytes -= cached_bytes(oldest);
        evict(oldest);
    }
    l->index_clock++;
}

void plog_drop_idle_indexes(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    if (!l)
        return;
    for (unsigned i = 0; i + 1 < l->count; i++)
        if (!l->segments[i]->pin && l->segments[i]->index_used < l->index_swept)
            evict(l->segments[i]);
    l->index_swept = ++l->index_clock;
}

int plog__lack(struct segment *s, enum plog_lack_kind kind, struct plog_lack *lack, struct errmsg *msg)
{
    int rc = s->load_error;
    s->load_error = 0;
    if (rc)
        return err_set(msg, rc, "cannot load an index of segment %lld: %s", (long long)s->base, err_text(rc));
    *lack = (struct plog_lack){kind, s->base};
    return ERR_AGAIN;
}

// ---- the copy ---------------------------------------------------------------------------------------------
struct index_load {
    struct segment copy;
    struct segment_place at;
    int64_t interval; // index.interval.bytes
    bool closed;      // it is not the active segment
    bool written;     // out: new index files
};

static void load_init(struct index_load *w, const struct partition_log *log, unsigned i)
{
    w->at = plog__place(log);
    segment_copy_init(&w->copy, log->loaded->segments[i], w->at.files);
    w->interval = log->config->index_interval_bytes;
    w->closed = i + 1 < log->loaded->count;
    w->written = false;
}

// A time index that lost its last entries looks whole, and would hide the segment from searches by time. The
// batches behind the last offset entry reveal that.
static bool times_are_complete(struct segment *s, const struct segment_place *at)
{
    log_offset next;
    struct errmsg why;
    if (segment_scan_tail(s, at, &next, &why))
        return true; // damaged records are reported where they are read
    const struct sparse_index *ix = s->index;
    return ix->max_timestamp <= (ix->times_count ? ix->times[ix->times_count - 1].timestamp : -1);
}

static bool needs_rebuild(int rc)
{
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT || rc == ERR_IO;
}

// No lock.
static int read_indexes(struct index_load *w, bool times, struct errmsg *msg)
{
    int rc = segment_load_offsets(&w->copy, &w->at, msg);
    if (rc == 0 && times)
        rc = segment_load_times(&w->copy, &w->at, msg);
    return rc == 0 && times && w->closed && !times_are_complete(&w->copy, &w->at) ? ERR_CORRUPT : rc;
}

// No lock. Files that cannot be written are no error: the indexes are in memory.
static int rebuild_indexes(struct index_load *w, bool write, struct errmsg *msg)
{
    int rc = segment_rebuild_index(&w->copy, &w->at, w->interval, msg);
    w->written =
        rc == 0 && write && !w->copy.index_partial && segment_write_indexes(&w->copy, &w->at, NULL) == 0;
    return rc;
}

static void adopt_indexes(struct partition_log *log, struct segment *s, struct index_load *w)
{
    struct segment *copy = &w->copy;
    segment_index_drop(s);
    s->index = copy->index;
    copy->index = NULL;
    s->offsets_loaded = copy->offsets_loaded;
    s->times_loaded = copy->times_loaded;
    s->index_read = copy->index_read;
    s->index_partial = copy->index_partial;
    s->sides_unsynced |= copy->sides_unsynced;
    s->load_error = 0;
    for (enum layout_kind kind = LAYOUT_INDEX; kind <= LAYOUT_TIMEINDEX; kind++)
        if (segment_checksum(copy, kind) != CHECKSUM_UNKNOWN)
            segment_set_checksum(s, kind, copy->checksums[kind]);
    log->loaded->names_changed += w->written;
    make_room(log->loaded, s);
}

static void adopt_aborted(struct partition_log *log, struct segment *s, struct txn_index *aborted)
{
    segment_aborted_drop(s);
    s->aborted = mem_alloc(sizeof *s->aborted);
    *s->aborted = *aborted;
    *aborted = (struct txn_index){0};
    s->aborted_checksum = s->checksums[LAYOUT_TXNINDEX];
    s->load_error = 0;
    make_room(log->loaded, s);
}

// ---- with the I/O lock, or with no other user -------------------------------------------------------------
// The index of the active segment would miss what is appended meanwhile.
static void release(struct partition_log *log, const struct index_load *w, struct mutex *lock)
{
    if (lock && w->closed)
        mutex_unlock(lock);
    else
        plog__release(log, lock);
}

static void reacquire(struct partition_log *log, const struct index_load *w, struct mutex *lock)
{
    if (lock && w->closed)
        mutex_lock(lock);
    else
        plog__reacquire(log, lock);
}

static int read_or_rebuild(struct partition_log *log, unsigned i, bool times, struct mutex *lock,
                           struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct index_load w;
    struct errmsg why;
    load_init(&w, log, i);
    release(log, &w, lock);
    int rc = read_indexes(&w, times, &why);
    if (needs_rebuild(rc))
        rc = rebuild_indexes(&w, true, &why);
    reacquire(log, &w, lock);
    if (rc == 0)
        adopt_indexes(log, s, &w);
    segment_copy_fini(&w.copy, w.at.files);
    return rc ? err_set(msg, rc, "%s", why.text) : 0;
}

int plog__index_unlocking(struct partition_log *log, unsigned i, bool times, struct mutex *lock,
                          struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    s->index_used = log->loaded->index_clock;
    if (s->offsets_loaded && (!times || s->times_loaded))
        return 0;
    int rc = read_or_rebuild(log, i, times, lock, msg);
    if (rc == ERR_CORRUPT && i + 1 < log->loaded->count && plog__damage_discover(log, i, lock))
        rc = read_or_rebuild(log, i, times, lock, msg);
    return rc;
}

const struct checksums_segment *plog__load_listed_indexes(struct partition_log *log, unsigned i)
{
    struct segment *s = log->loaded->segments[i];
    const struct checksums_segment *line = checksums_find(&log->loaded->checksums.recorded, s->base);
    if (!line || line->size > s->size || line->indexes[0] == CHECKSUM_UNKNOWN ||
        line->indexes[1] == CHECKSUM_UNKNOWN)
        return NULL;
    struct index_load w;
    load_init(&w, log, i);
    w.closed = false;
    segment_set_checksum(&w.copy, LAYOUT_INDEX, (uint32_t)line->indexes[0]);
    segment_set_checksum(&w.copy, LAYOUT_TIMEINDEX, (uint32_t)line->indexes[1]);
    bool loaded = read_indexes(&w, true, NULL) == 0;
    if (loaded)
        adopt_indexes(log, s, &w);
    segment_copy_fini(&w.copy, w.at.files);
    return loaded ? line : NULL;
}

int plog__index(struct partition_log *log, unsigned i, bool times, struct errmsg *msg)
{
    return plog__index_unlocking(log, i, times, NULL, msg);
}

int plog__renew_index(struct partition_log *log, unsigned i, struct mutex *lock, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct index_load w;
    load_init(&w, log, i);
    release(log, &w, lock);
    int rc = rebuild_indexes(&w, w.closed, msg);
    reacquire(log, &w, lock);
    plog__hints_clear(log);
    if (rc == 0)
        adopt_indexes(log, s, &w);
    s->index_read = rc && rc != ERR_CORRUPT; // to be tried again
    log->changed |= rc == 0 && !w.closed;    // a clean stop writes it
    segment_copy_fini(&w.copy, w.at.files);
    return rc;
}

// An index that was first seen without a checksum is only known to be well formed.
bool plog__index_misled(struct partition_log *log, unsigned i, const struct segment_reader *r,
                        struct mutex *lock)
{
    const struct segment *s = log->loaded->segments[i];
    const struct damaged_range *known = plog__damaged_range_from(s, r->damage.from);
    return s->index_read && (r->flaw == FLAW_MISPLACED || r->flaw == FLAW_TORN) &&
           !(known && known->pos <= r->damage.end) && plog__renew_index(log, i, lock, NULL) == 0;
}

// ---- for an owner -----------------------------------------------------------------------------------------
// The segment that still lacks it, or NULL.
static struct segment *find_lacking(const struct partition_log *log, struct plog_lack lack, unsigned *i)
{
    if (!log || !log->loaded || log->loaded->count == 0 || log_dir_is_offline(log->dir))
        return NULL;
    *i = plog__segment_index(log, lack.offset);
    struct segment *s = log->loaded->segments[*i];
    bool lacks = lack.kind == PLOG_LACKS_OFFSETS ? !s->offsets_loaded
                 : lack.kind == PLOG_LACKS_GOOD_OFFSETS
                     ? s->index_read
                     : *i + 1 < log->loaded->count && s->has_aborted && !segment_cached_aborted(s);
    return lacks ? s : NULL;
}

static bool has_same_files(const struct segment *a, const struct segment *b)
{
    return a->base == b->base && a->size == b->size && a->checksums_known == b->checksums_known &&
           memcmp(a->checksums, b->checksums, sizeof a->checksums) == 0;
}

// False if that did not settle it.
static bool try_reading(const struct plog_owner *owner, struct plog_lack lack)
{
    struct index_load w;
    unsigned i;
    mutex_lock(owner->lock);
    struct partition_log *log = *owner->log;
    struct segment *s = find_lacking(log, lack, &i);
    if (!s) {
        mutex_unlock(owner->lock);
        return true;
    }
    load_init(&w, log, i);
    struct segment before = segment_describe(s);
    uint64_t generation = log->loaded->generation;
    mutex_unlock(owner->lock);

    struct txn_index aborted = {0};
    int64_t checksum = segment_checksum(&before, LAYOUT_TXNINDEX);
    int rc = lack.kind == PLOG_LACKS_ABORTED
                 ? plog__read_aborted(&w.at, before.base, &checksum, &aborted, NULL)
                 : read_indexes(&w, false, NULL);

    mutex_lock(owner->lock);
    s = *owner->log == log ? find_lacking(log, lack, &i) : NULL;
    bool usable = rc == 0 && s && log->loaded->generation == generation && has_same_files(s, &before);
    if (usable && lack.kind == PLOG_LACKS_ABORTED) {
        segment_set_checksum(s, LAYOUT_TXNINDEX, (uint32_t)checksum);
        adopt_aborted(log, s, &aborted);
    } else if (usable) {
        adopt_indexes(log, s, &w);
    }
    mutex_unlock(owner->lock);
    txn_index_fini(&aborted);
    segment_copy_fini(&w.copy, w.at.files);
    return usable;
}

// A transaction index is rebuilt by a replay that uses the log's state, so that keeps the lock.
static int load_or_rebuild(struct partition_log *log, unsigned i, enum plog_lack_kind kind,
                           struct mutex *lock)
{
    if (kind == PLOG_LACKS_OFFSETS)
        return plog__index_unlocking(log, i, false, lock, NULL);
    if (kind == PLOG_LACKS_GOOD_OFFSETS) {
        int rc = plog__renew_index(log, i, lock, NULL);
        return rc == ERR_CORRUPT ? 0 : rc; // the batches are damaged, which the read finds by itself
    }
    struct txn_index aborted = {0};
    int rc = plog__load_aborted(log, i, &aborted, NULL);
    if (rc == 0)
        adopt_aborted(log, log->loaded->segments[i], &aborted);
    txn_index_fini(&aborted);
    return rc;
}

static bool load(const struct plog_owner *owner, struct plog_lack lack, bool keep_error)
{
    if (lack.kind != PLOG_LACKS_GOOD_OFFSETS && try_reading(owner, lack))
        return true;
    unsigned i;
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    struct segment *s = find_lacking(*owner->log, lack, &i);
    int rc = s ? load_or_rebuild(*owner->log, i, lack.kind, owner->lock) : 0;
    if (rc && keep_error)
        s->load_error = rc == ERR_AGAIN ? ERR_CORRUPT : rc;
    mutex_unlock(owner->lock);
    mutex_unlock(owner->io_lock);
    return rc == 0;
}

bool plog_load_index(const struct plog_owner *owner, struct plog_lack lack)
{
    return load(owner, lack, true);
}

void plog_preload_index(const struct plog_owner *owner, log_offset offset)
{
    (void)load(owner, (struct plog_lack){PLOG_LACKS_OFFSETS, offset}, false);
}
