// SPDX-License-Identifier: Apache-2.0
// Measures a log's upload backlog, and collects a closed segment's epochs, transactions and producers.
#include "storage/log/tier/log_export.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/log/tier/log_prefix.h"

// ---- backlog --------------------------------------------------------------------------------------------
static time_ms due_since(const struct log_loaded *l, unsigned first, struct plog_copy_lag lag, time_ms now)
{
    time_ms closed = l->segments[first + 1]->created < now ? l->segments[first + 1]->created : now;
    if (lag.ms == 0 || lag.bytes == 0)
        return closed;
    time_ms newest = l->segments[first]->max_timestamp, due = PLOG_NOT_DUE;
    if (newest < 0 || newest > closed) // records from the future must not hold up the upload
        newest = closed;
    if (lag.ms > 0 && now - newest >= lag.ms)
        due = newest + lag.ms > closed ? newest + lag.ms : closed;
    int64_t after = 0;
    for (unsigned i = first + 1; lag.bytes > 0 && i < l->count; i++) {
        after += (int64_t)l->segments[i]->size;
        if (after < lag.bytes)
            continue;
        time_ms reached =
            i + 1 < l->count && l->segments[i + 1]->created < now ? l->segments[i + 1]->created : now;
        return reached < due ? reached : due;
    }
    return due;
}

struct plog_backlog plog_backlog_of(const struct partition_log *log, log_offset from,
                                    struct plog_copy_lag lag, time_ms now)
{
    struct plog_backlog b = {.first_end = -1, .due_since = PLOG_NOT_DUE, .active_since = -1};
    const struct segment *active = plog__active(log);
    if (!active || from >= plog_end_offset(log))
        return b;
    const struct log_loaded *l = log->loaded;
    unsigned first = plog__segment_index(log, from);
    for (unsigned i = first; i + 1 < l->count; i++) {
        b.bytes += (int64_t)l->segments[i]->size;
        b.segments++;
    }
    if (b.segments > 0) {
        b.first_end = plog__segment_end(log, first);
        b.first_bytes = (int64_t)l->segments[first]->size;
        b.due_since = due_since(l, first, lag, now);
    }
    if (active->size > 0)
        b.active_since = active->created;
    return b;
}

// ---- one segment ----------------------------------------------------------------------------------------
// The caller's I/O lock keeps the list of segments as it is while `lock` is released.
static int read_aborted(struct partition_log *log, unsigned i, struct mutex *lock, struct txn_index *out,
                        struct errmsg *msg)
{
    struct segment_place at = plog__place(log);
    log_offset base = log->loaded->segments[i]->base;
    int64_t checksum = segment_checksum(log->loaded->segments[i], LAYOUT_TXNINDEX);
    mutex_unlock(lock);
    int rc = plog__read_aborted(&at, base, &checksum, out, msg);
    mutex_lock(lock);
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT ? plog__load_aborted(log, i, out, msg) : rc;
}

// Returns whether a later index may have more.
static bool take_aborted(struct plog_export *x, const struct txn_index *index)
{
    for (unsigned i = 0; i < index->count; i++) {
        const struct txn_index_entry *e = &index->list[i];
        if (e->last_offset >= x->from && e->first_offset < x->end)
            txn_index_add(&x->aborted, e);
        if (e->last_stable >= x->end)
            return false;
    }
    return true;
}

static int collect_aborted(struct partition_log *log, unsigned first, struct mutex *lock,
                           struct plog_export *x, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    bool more = true;
    for (unsigned i = first; more && i + 1 < l->count; i++) {
        if (!l->segments[i]->has_aborted)
            continue;
        struct txn_index index = {0};
        const struct txn_index *cached = segment_cached_aborted(l->segments[i]);
        int rc = cached ? 0 : read_aborted(log, i, lock, &index, msg);
        more = rc == 0 && take_aborted(x, cached ? cached : &index);
        txn_index_fini(&index);
        if (rc)
            return rc;
    }
    if (more)
        (void)take_aborted(x, &l->aborted);
    return plog__check_decided(log, x->from, x->end, msg);
}

static int read_producers(struct partition_log *log, struct mutex *lock, struct plog_export *x,
                          struct errmsg *msg)
{
    char name[LAYOUT_PATH_BYTES], *data;
    size_t len;
    if (!plog__has_snapshot(log, x->end))
        return err_set(msg, ERR_NOTFOUND, "the producer snapshot at offset %lld cannot be written",
                       (long long)x->end);
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)x->end, layout_suffix[LAYOUT_SNAPSHOT]);
    mutex_unlock(lock);
    struct producer_states *states = producer_states_new();
    int rc = plog__read_file(log, name, &data, &len, msg);
    if (rc == 0) {
        rc = producer_states_decode(states, slice_of(data, len), msg);
        if (rc == 0)
            x->producers = slice_of(data, len);
        else
            mem_free(data);
    }
    mutex_lock(lock);
    if (rc == 0)
        x->recent_batches = plog__recent_batches_for(log, states);
    producer_states_free(states);
    return rc;
}

static int collect_producers(struct partition_log *log, unsigned i, struct mutex *lock, struct plog_export *x,
                             struct errmsg *msg)
{
    int rc = read_producers(log, lock, x, msg);
    if (rc != ERR_NOTFOUND && rc != ERR_CORRUPT)
        return rc;
    (void)plog__snapshot_remove(log, x->end);
    rc = plog__rebuild_aborted(log, i, msg); // the replay also writes the snapshot that is missing
    return rc ? rc : read_producers(log, lock, x, msg);
}

static int open_file(struct partition_log *log, struct segment *s, struct mutex *lock, struct vfs_file **out,
                     struct errmsg *msg)
{
    if (s->pin)
        return plog__open(log, s, out, msg);
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(log->dir);
    uint64_t size = s->size;
    plog__dir(log, dir);
    if (!layout_path(path, dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    mutex_unlock(lock);
    int rc = fs->ops->open(fs, path, VFS_READ | VFS_BACKGROUND, out, msg);
    if (rc == 0 && !fs->ops->cached(*out, 0, size)) {
        vfs_file_unref(*out);
        rc = fs->ops->open(fs, path, VFS_READ | VFS_DIRECT | VFS_BACKGROUND, out, msg);
    }
    mutex_lock(lock);
    return rc == ERR_NOTFOUND ? ERR_CORRUPT : rc;
}

int plog_export_open(struct partition_log *log, log_offset from, struct mutex *lock, struct plog_export *out,
                     struct errmsg *msg)
{
    *out = (struct plog_export){.from = from};
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    const struct log_loaded *l = log->loaded;
    unsigned i = l->count ? plog__segment_index(log, from) : 0;
    if (i + 1 >= l->count || from < l->segments[i]->base)
        return err_set(msg, ERR_RANGE, "no closed segment holds offset %lld", (long long)from);
    out->end = plog__segment_end(log, i);
    rc = collect_producers(log, i, lock, out, msg);
    rc = rc ? rc : collect_aborted(log, i, lock, out, msg);
    rc = rc ? rc : plog__index_unlocking(log, i, false, lock, msg);
    const struct damaged_range *damage = plog__damaged_range_from(l->segments[i], from);
    if (damage)
        return plog__damage_error(log, l->segments[i], damage, msg);
    struct vfs_file *file = NULL;
    rc = rc ? rc : open_file(log, l->segments[i], lock, &file, msg);
    if (rc)
        return rc;
    plog_epoch_history(log, out->end, &out->epochs);
    plog__reader_init(&out->reader, log, i, file);
    vfs_file_unref(file);
    segment_reader_seek(&out->reader, from);
    return 0;
}

int plog_export_next(struct plog_export *x, struct slice *batch, uint64_t *pos, struct errmsg *msg)
{
    struct segment_reader *r = &x->reader;
    int rc;
    do // what lies in front of `from` was copied before, and may be damaged
        rc = segment_reader_next(r, batch);
    while (rc != ERR_NOTFOUND && r->next <= x->from);
    *pos = r->pos;
    if (rc == 0 || (rc == ERR_NOTFOUND && (r->next == x->end || r->compacted || r->sparse)))
        return rc;
    return err_set(msg, ERR_CORRUPT, "%020lld.log is damaged at offset %lld", (long long)r->base,
                   (long long)(rc == ERR_CORRUPT ? r->damage.from : r->next));
}

void plog_export_close(struct plog_export *x)
{
    segment_reader_fini(&x->reader);
    epoch_cache_fini(&x->epochs);
    txn_index_fini(&x->aborted);
    mem_free((void *)(uintptr_t)x->producers.data);
    mem_free((void *)(uintptr_t)x->recent_batches.data);
    *x = (struct plog_export){0};
}
