// SPDX-License-Identifier: Apache-2.0
// One step of verifying a log: note what to read under the lock, walk it without, record the result under it.
#include "storage/log/log_check.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_holes.h"

#define ANCHORS_MAX 12 // index entries to try, each twice as far back as the one before

// A batch in front of the first one to check. It gives the walk the offset and epoch to expect.
struct anchor {
    uint64_t pos;
    log_offset last_offset; // that the index promises; -1 behind a hole, which needs no confirmation
};

struct check {
    const struct plog_check_args *args;
    struct plog_check_result *out;
    const struct partition_log *log; // only to recognize it again
    uint64_t generation;             // of the log
    struct segment_walk walk;        // its file is NULL if that is gone
    struct epoch_cache epochs;       // a copy
    struct anchor anchors[ANCHORS_MAX];
    unsigned anchors_count;
    log_offset from;        // args->from, or the first offset that the log has
    log_offset start;       // of the log
    uint64_t good_from;     // the bytes from here to the walk's position are good
    uint64_t stop_after;    // do not stop before this position, so that a known hole is read whole
    bool found;             // `hole` is valid
    bool at_gap;            // the segment's batches end before the next segment begins
    struct batch_hole hole; // what was found
    // Spans the damage below the log start, if its `to` is above 0. It needs no repair, but reads must skip
    // it.
    struct batch_hole deleted;
};

static void choose_anchors(struct check *c, struct partition_log *log, unsigned i)
{
    const struct segment *s = log->loaded->segments[i];
    const struct batch_hole *ahead = plog__hole_from(s, c->from);
    uint64_t limit = s->size, floor = 0;
    if (ahead && ahead->from <= c->from) {
        limit = ahead->pos;
        c->stop_after = ahead->end;
    }
    for (unsigned k = 0; k < s->holes_count && s->holes[k].to <= c->from; k++)
        floor = s->holes[k].end;
    if (c->from > s->base && plog__index(log, i, false, NULL) == 0) {
        const struct offset_entry *entries = s->index->offsets;
        unsigned before = 0;
        for (unsigned high = s->index->offsets_count; before < high;) {
            unsigned middle = before + (high - before) / 2;
            if (s->base + entries[middle].offset < c->from && entries[middle].pos < limit)
                before = middle + 1;
            else
                high = middle;
        }
        for (unsigned back = 1; back <= before && c->anchors_count + 1 < ANCHORS_MAX; back *= 2) {
            const struct offset_entry *e = &entries[before - back];
            if (e->pos >= floor)
                c->anchors[c->anchors_count++] = (struct anchor){e->pos, s->base + e->offset};
        }
    }
    for (unsigned k = 0; k < s->holes_count && s->holes[k].to <= c->from; k++)
        c->walk.next = s->holes[k].to;
    c->anchors[c->anchors_count++] = (struct anchor){floor, -1};
}

static int open_segment(struct partition_log *log, struct segment *s, bool direct, struct vfs_file **out,
                        struct errmsg *msg)
{
    if (!direct || s->pin || s->synced < s->size) // a direct read would have to wait for the writeback
        return plog__open(log, s, out, msg);
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    struct vfs *fs = log_dir_fs(log->dir);
    plog__dir(log, dir);
    if (!layout_path(path, dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    return fs->ops->open(fs, path, VFS_READ | VFS_DIRECT, out, msg);
}

// ERR_NOTFOUND: there is nothing to check.
static int begin(struct check *c, struct partition_log *log, struct errmsg *msg)
{
    if (!log || !log->loaded)
        return err_set(msg, ERR_CANCELED, "the log is not loaded");
    int rc = plog__need_online(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    c->start = plog_start_offset(log);
    c->out->next = c->from = c->from > c->start ? c->from : c->start;
    if (l->count == 0 || c->from >= plog_end_offset(log) || c->from >= c->args->bound)
        return ERR_NOTFOUND;
    unsigned i = plog__segment_index(log, c->from);
    struct vfs_file *file = NULL;
    rc = open_segment(log, l->segments[i], c->args->spare_cache, &file, msg);
    if (rc && rc != ERR_NOTFOUND)
        return rc;
    c->log = log;
    c->generation = l->generation;
    plog__walk_init(&c->walk, log, i, rc ? NULL : file);
    c->walk.end = plog__segment_end(log, i);
    c->epochs = (struct epoch_cache){.count = l->epochs.count, .cap = l->epochs.count};
    c->epochs.list = mem_calloc(l->epochs.count + 1, sizeof *c->epochs.list);
    for (unsigned k = 0; k < l->epochs.count; k++)
        c->epochs.list[k] = l->epochs.list[k];
    c->walk.epochs = &c->epochs;
    c->walk.history = l->segments[i]->holes_count ? &c->epochs : NULL;
    if (rc == 0)
        choose_anchors(c, log, i);
    return 0;
}

// Leaves the walk at the first anchor that holds the batch which the index promises.
static void drop_anchor(struct check *c)
{
    struct segment_walk *w = &c->walk;
    log_offset fallback = w->next;
    for (const struct anchor *a = c->anchors; a < c->anchors + c->anchors_count; a++) {
        const uint8_t *b;
        size_t size;
        c->good_from = w->scan.pos = a->pos;
        w->next = fallback;
        if (a->last_offset < 0 || batch_scan_header(&w->scan, &b, &size) != 0 ||
            batch_base_offset(b) != a->last_offset - batch_last_offset_delta(b))
            continue;
        w->next = batch_base_offset(b);
        if (segment_walk_batch(w, &b, &size) == 0)
            return;
    }
}

static uint64_t digest_of(const uint8_t *batch)
{
    return hash_bytes(batch, BATCH_HEADER_BYTES); // the header has the checksum of the rest
}

static void note_deleted(struct check *c)
{
    if (c->hole.to > c->start || c->hole.to <= c->hole.from)
        return;
    if (c->deleted.to == 0)
        c->deleted = c->hole;
    c->deleted.to = c->hole.to;
    c->deleted.end = c->hole.end;
}

static void walk(struct check *c)
{
    struct segment_walk *w = &c->walk;
    drop_anchor(c);
    uint64_t lead_in = 0; // bytes between the anchor and the first batch to check
    while (w->next < c->args->bound && (c->out->bytes - lead_in < c->args->max_bytes || w->next <= c->from ||
                                        w->scan.pos < c->stop_after || w->scan.pos == w->scan.end)) {
        if (w->next <= c->from)
            lead_in = c->out->bytes;
        const uint8_t *b;
        size_t size;
        uint64_t pos = w->scan.pos;
        int rc = segment_walk_batch(w, &b, &size);
        if (rc == ERR_IO) // a bad sector fails again
            rc = segment_walk_batch(w, &b, &size);
        if (rc == 0 && batch_base_offset(b) >= c->args->bound) {
            w->next = batch_base_offset(b);
        } else if (rc == 0) {
            c->out->digest += batch_last_offset(b) >= c->from ? digest_of(b) : 0;
            c->out->bytes += size;
            segment_walk_accept(w, b);
        } else if (segment_walk_old_message(w) || segment_walk_wide_batch(w)) {
            c->out->bytes += w->scan.pos - pos;
        } else {
            c->hole = segment_walk_skip(w);
            c->out->bytes += c->hole.end - c->hole.pos;
            c->at_gap = rc == ERR_NOTFOUND;
            c->found = c->hole.to > c->from && c->hole.to > c->hole.from;
            if (c->found || w->scan.pos == w->scan.end)
                return;
            note_deleted(c);
            c->good_from = w->scan.pos;
        }
    }
}

// A range that was unreadable may be good on a later reading. Returns whether any was.
static bool forget_good_holes(const struct check *c, struct partition_log *log, unsigned i)
{
    struct segment *s = log->loaded->segments[i];
    uint64_t good_to = c->hole.to >= 0 && c->hole.pos >= c->good_from ? c->hole.pos : c->walk.scan.pos;
    unsigned before = s->holes_count;
    for (unsigned k = s->holes_count; k-- > 0;) {
        const struct batch_hole *h = &s->holes[k];
        bool is_tail = h->end == s->size && k + 1 == s->holes_count;
        bool was_read = h->pos >= c->good_from && h->end <= good_to && h->to <= c->walk.next;
        if (was_read && h->undecided < 0 && !(is_tail && c->found))
            plog__hole_remove(log, s, h);
    }
    return s->holes_count < before;
}

// Returns whether the log's damage has changed.
static bool record(struct check *c, struct partition_log *log)
{
    unsigned i = plog__segment_index(log, c->walk.base);
    struct segment *s = log->loaded->segments[i];
    const struct batch_hole *known = c->found ? plog__hole_from(s, c->hole.to - 1) : NULL;
    if (c->found && c->at_gap && !known && plog__gap_is_valid(log, c->hole.from, c->hole.to, c->walk.sparse))
        c->found = false;
    bool changed = forget_good_holes(c, log, i);
    if (c->deleted.to > 0)
        changed |= plog__hole_add(log, s, c->deleted);
    c->out->next = c->walk.next;
    if (!c->found)
        return changed;
    c->out->damaged = true;
    c->out->discovered = plog__hole_add(log, s, c->hole);
    plog__holes_lost_markers(log, i);
    c->out->damage = plog__damage_of(s, plog__hole_from(s, c->hole.from));
    c->out->next = c->out->damage.to;
    return changed || c->out->discovered;
}

static int end(struct check *c, const struct plog_owner *owner, struct errmsg *msg)
{
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    struct partition_log *log = *owner->log;
    int rc = 0;
    if (!log || !log->loaded)
        rc = err_set(msg, ERR_CANCELED, "the log is not loaded");
    else if (log != c->log || log->loaded->generation != c->generation)
        rc = err_set(msg, ERR_AGAIN, "the log has changed");
    bool changed = rc == 0 && record(c, log);
    mutex_unlock(owner->lock);
    if (changed) // without the file, the damage is found again after a restart
        (void)plog__holes_store_owned(owner, NULL);
    mutex_unlock(owner->io_lock);
    return rc;
}

int plog_check(const struct plog_owner *owner, const struct plog_check_args *args,
               struct plog_check_result *out, struct errmsg *msg)
{
    *out = (struct plog_check_result){.next = args->from};
    struct check c = {.args = args, .out = out, .from = args->from, .hole.to = -1};
    plog_preload_index(owner, args->from);
    mutex_lock(owner->io_lock); // a missing file must not be one that is just being renamed
    mutex_lock(owner->lock);
    int rc = begin(&c, *owner->log, msg);
    mutex_unlock(owner->lock);
    mutex_unlock(owner->io_lock);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    if (c.walk.scan.file) {
        walk(&c);
        vfs_file_unref(c.walk.scan.file);
    } else {
        c.hole = (struct batch_hole){0, c.walk.scan.end, c.walk.base, c.walk.end, -1, false};
        c.found = true;
    }
    batch_scan_fini(&c.walk.scan);
    epoch_cache_fini(&c.epochs);
    return end(&c, owner, msg);
}
