// SPDX-License-Identifier: Apache-2.0
// Segment readers for a log: what they are told about it, and recording the damage that they meet.
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

void plog__reader_configure(struct segment_reader *r, const struct partition_log *log, unsigned i)
{
    const struct log_loaded *l = log->loaded;
    bool is_loading = l->history_below < INT64_MAX;
    r->end = is_loading && i + 1 == l->count ? -1 : plog__segment_end(log, i);
    r->compacted = plog__may_be_compacted(log);
    // Apache Kafka takes a base offset as it finds it.
    r->proven_end = log_origin_is_other(log->dir->origin) ? INT64_MAX : plog_recovery_point(log);
    r->synced = is_loading && !log->no_producers ? plog_recovery_point(log) : -1;
    const struct checksums_segment *line =
        r->synced >= 0 ? checksums_find(&l->checksums.recorded, l->segments[i]->base) : NULL;
    r->all_synced = line && line->size == l->segments[i]->size && line->end <= r->synced;
    if (!line)
        r->stored = l->stored;
    segment_reader_use_history(r, &l->epochs, l->history_below);
}

void plog__reader_trim(const struct segment_reader *r, struct partition_log *log, struct segment *s)
{
    uint64_t end = segment_reader_at(r);
    if (r->next != r->end || s == plog__active(log) || end >= r->scan.end || end >= s->size)
        return;
    log->size -= s->size - end;
    s->size = s->synced = end;
}

void plog__reader_init(struct segment_reader *r, const struct partition_log *log, unsigned i,
                       struct vfs_file *file)
{
    segment_reader_init(r, log->loaded->segments[i], file);
    plog__reader_configure(r, log, i);
}

int plog__reader_open(struct segment_reader *r, struct partition_log *log, unsigned i, struct errmsg *msg)
{
    struct vfs_file *file;
    int rc = plog__open(log, log->loaded->segments[i], &file, msg);
    if (rc)
        return rc;
    plog__reader_init(r, log, i, file);
    vfs_file_unref(file);
    return 0;
}

int plog__reader_open_plain(struct segment_reader *r, struct partition_log *log, unsigned i, bool indexed,
                            struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct vfs_file *file;
    int rc = plog__open(log, s, &file, msg);
    if (rc)
        return rc;
    struct segment plain = {.base = s->base, .size = s->size, .epoch_limit = INT64_MAX};
    struct segment_place at = plog__place(log);
    if (indexed)
        (void)segment_load_offsets(&plain, &at, NULL);
    segment_reader_init(r, &plain, file);
    r->compacted = true;
    segment_index_drop(&plain);
    vfs_file_unref(file);
    return 0;
}

leader_epoch plog__first_epoch(struct partition_log *log, unsigned i, bool *confirmed)
{
    struct segment_reader r;
    struct slice b;
    if (i >= log->loaded->count || plog__reader_open(&r, log, i, NULL) != 0)
        return -1;
    r.stop_at_damage = true;
    leader_epoch epoch = segment_reader_next(&r, &b) == 0 ? r.epoch : -1;
    if (confirmed)
        *confirmed = epoch >= 0 && segment_reader_next(&r, &b) != ERR_CORRUPT && r.epoch == epoch;
    segment_reader_fini(&r);
    return epoch;
}

static bool is_new_damage(const struct segment_reader *r)
{
    return r->flaw != FLAW_KNOWN && !segment_reader_met_foreign(r) && r->damage.to > r->damage.from;
}

static bool add_damaged_range(struct partition_log *log, unsigned i, const struct segment_reader *r)
{
    bool added = is_new_damage(r) && plog__damaged_range_add(log, log->loaded->segments[i], r->damage);
    log->loaded->damage_unstored |= added;
    return added;
}

bool plog__damage_read(struct partition_log *log, unsigned i, struct segment_reader *r, struct mutex *lock)
{
    for (bool changed = false;; changed |= add_damaged_range(log, i, r)) {
        struct slice b;
        int rc = 0;
        if (lock)
            mutex_unlock(lock);
        while (rc == 0)
            rc = segment_reader_next(r, &b);
        if (lock)
            mutex_lock(lock);
        if (rc == ERR_NOTFOUND)
            return changed;
        if (r->damage.to >= 0 && plog__index_misled(log, i, r, lock)) {
            r->next = r->end; // the rebuild has verified the rest
            return true;
        }
    }
}

bool plog__damage_discover(struct partition_log *log, unsigned i, struct mutex *lock)
{
    struct segment_reader r;
    if (plog__reader_open(&r, log, i, NULL) != 0)
        return false;
    bool changed = plog__damage_read(log, i, &r, lock);
    segment_reader_fini(&r);
    return changed;
}

// ERR_AGAIN: the index was wrong, and has been rebuilt.
static int find(struct partition_log *log, unsigned i, struct segment_reader *r, log_offset offset,
                struct plog_found *out)
{
    struct slice b;
    int rc;
    segment_reader_approach(r, offset);
    while ((rc = segment_reader_next(r, &b)) != ERR_NOTFOUND) {
        if (rc && plog__index_misled(log, i, r, NULL))
            return ERR_AGAIN;
        if (rc && r->damage.from < offset)
            (void)add_damaged_range(log, i, r);
        if (rc == 0 && r->next > offset) {
            *out = (struct plog_found){r->pos, batch_base_offset(b.data), batch_leader_epoch(b.data), false};
            return 0;
        }
        if (rc && (r->damage.to > offset || r->damage.to < 0)) {
            *out = (struct plog_found){r->damage.pos, r->damage.from, -1, true};
            return 0;
        }
    }
    *out = (struct plog_found){segment_reader_at(r), -1, -1, false};
    return 0;
}

int plog__find(struct partition_log *log, unsigned i, log_offset offset, struct plog_found *out,
               struct errmsg *msg)
{
    int rc = ERR_AGAIN;
    for (int tries = 0; tries < 2 && rc == ERR_AGAIN; tries++) {
        struct segment_reader r;
        rc = plog__index(log, i, false, msg);
        if (rc == 0)
            rc = plog__reader_open(&r, log, i, msg);
        if (rc)
            return rc;
        rc = find(log, i, &r, offset, out);
        segment_reader_fini(&r);
    }
    return rc;
}
