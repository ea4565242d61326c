// SPDX-License-Identifier: Apache-2.0
// One step of verifying a log: set up a reader under the lock, read without it, record the result under it.
#include "storage/repair/log_check.h"

#include "core/base/hash.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

struct check {
    const struct plog_check_args *args;
    struct plog_check_result *out;
    const struct partition_log *log; // only to recognize it again
    uint64_t generation;             // of the log
    struct segment_reader reader;
    log_offset from;     // args->from, or the first offset that the log has
    uint64_t good_from;  // the bytes from here
    uint64_t good_to;    // to here are good
    uint64_t stop_after; // do not stop before this position, so that known damage is read whole
    bool at_end;         // of the segment
    bool found;          // the step has ended at `reader.damage`
    // Spans the damage in front of `from`, if its `to` is above 0. Reads must skip it to find their start.
    struct damaged_range passed;
};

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
    c->out->next = c->from = c->from > plog_start_offset(log) ? c->from : plog_start_offset(log);
    if (l->count == 0 || c->from >= plog_end_offset(log) || c->from >= c->args->bound)
        return ERR_NOTFOUND;
    unsigned i = plog__segment_index(log, c->from);
    struct segment *s = l->segments[i];
    c->log = log;
    c->generation = l->generation;
    struct vfs_file *file;
    rc = open_segment(log, s, c->args->spare_cache, &file, msg);
    if (rc == ERR_NOTFOUND) {
        c->found = true;
        c->reader.base = s->base;
        c->reader.flaw = FLAW_BYTES;
        c->reader.damage =
            (struct damaged_range){0, s->size, s->base, plog__segment_end(log, i), -1, false, false};
    }
    if (rc)
        return c->found ? 0 : rc;
    plog__reader_init(&c->reader, log, i, file);
    vfs_file_unref(file);
    c->reader.reread = true;
    segment_reader_seek(&c->reader, c->from);
    const struct damaged_range *known = plog__damaged_range_from(s, c->from);
    if (known && known->from <= c->from) {
        segment_reader_seek_byte(&c->reader, known->pos - (known->pos > 0 && known->pos == s->size));
        c->stop_after = known->end;
    }
    return 0;
}

static uint64_t digest_of(const uint8_t *batch)
{
    return hash_bytes(batch, BATCH_HEADER_BYTES); // the header has the checksum of the rest
}

static void note_passed(struct check *c, const struct damaged_range *range)
{
    if (c->passed.to == 0)
        c->passed = *range;
    c->passed.to = range->to;
    c->passed.end = range->end;
}

static void read_step(struct check *c)
{
    struct segment_reader *r = &c->reader;
    uint64_t wanted = 0; // bytes from `from` on
    c->good_from = c->good_to = segment_reader_at(r);
    while (c->out->next < c->args->bound && (wanted < c->args->max_bytes || wanted == 0 ||
                                             c->good_to < c->stop_after || c->good_to == r->scan.end)) {
        struct slice b;
        int rc = segment_reader_next(r, &b);
        c->at_end = rc == ERR_NOTFOUND;
        if (c->at_end)
            return;
        if (rc == 0 && batch_base_offset(b.data) >= c->args->bound) {
            c->out->next = batch_base_offset(b.data);
            return;
        }
        uint64_t bytes = rc ? r->damage.end - r->damage.pos : b.len;
        c->out->bytes += bytes;
        wanted += r->next > c->from ? bytes : 0;
        c->out->digest += rc == 0 && r->next > c->from ? digest_of(b.data) : 0;
        if (rc && !segment_reader_met_foreign(r)) {
            c->found = r->damage.to > c->from || r->damage.to <= r->damage.from;
            if (c->found)
                return;
            note_passed(c, &r->damage);
            c->good_from = r->damage.end;
        }
        c->good_to = segment_reader_at(r);
        c->out->next = r->next > c->from ? r->next : c->from;
    }
}

// A range that was unreadable may be good on a later reading. Returns whether any was.
static bool forget_good_ranges(const struct check *c, struct partition_log *log, struct segment *s)
{
    unsigned before = s->damaged_ranges_count;
    for (unsigned k = s->damaged_ranges_count; k-- > 0;) {
        const struct damaged_range *range = &s->damaged_ranges[k];
        if (range->pos >= c->good_from && range->end <= c->good_to && range->to <= c->out->next &&
            range->undecided < 0)
            plog__damaged_range_remove(log, s, range);
    }
    return s->damaged_ranges_count < before;
}

// A repair may have restored the first extents of a known damaged range only.
static bool trim_range(const struct check *c, struct partition_log *log, struct segment *s)
{
    const struct damaged_range *found = &c->reader.damage, *known = plog__damaged_range_from(s, found->from);
    if (!known || known->undecided >= 0 || known->pos < c->good_from || known->pos >= found->pos ||
        known->end <= found->pos)
        return false;
    struct damaged_range rest = {.pos = found->pos,
                                 .end = known->end,
                                 .from = found->from,
                                 .to = known->to,
                                 .undecided = -1,
                                 .has_all_bytes = known->has_all_bytes};
    plog__damaged_range_remove(log, s, known);
    return plog__damaged_range_add(log, s, rest);
}

// Offsets may be missing behind the last batch of a closed segment, or bytes may follow it that are none.
static void judge_end(struct check *c, struct partition_log *log, struct segment *s)
{
    struct segment_reader *r = &c->reader;
    r->damage = (struct damaged_range){
        .pos = c->good_to, .end = c->good_to, .from = r->next, .to = r->end, .undecided = -1};
    r->flaw = FLAW_BYTES;
    const struct damaged_range *known = plog__damaged_range_from(s, r->end - 1);
    c->found =
        r->next < r->end && ((known && !known->has_all_bytes) || !plog__gap_is_valid(log, r->next, r->end));
    if (!c->found)
        c->out->next = r->end;
    plog__reader_trim(r, log, s);
}

// Returns whether the log's damage has changed.
static bool record(struct check *c, struct partition_log *log, unsigned i)
{
    struct segment *s = log->loaded->segments[i];
    const struct damaged_range *range = &c->reader.damage;
    if (c->at_end)
        judge_end(c, log, s);
    bool changed = forget_good_ranges(c, log, s);
    if (c->passed.to > 0)
        changed |= plog__damaged_range_add(log, s, c->passed);
    if (c->found && range->to <= range->from) // stray bytes, which hide no offset
        c->out->next = range->to > c->from ? range->to : c->from + 1;
    if (!c->found || range->to <= range->from)
        return changed;
    changed |= trim_range(c, log, s);
    c->out->damaged = true;
    c->out->discovered = plog__damaged_range_add(log, s, *range);
    plog__damage_lost_markers(log, i);
    c->out->damage = plog__damage_of(s, plog__damaged_range_from(s, range->from));
    c->out->next = c->out->damage.to;
    return changed || c->out->discovered;
}

// ERR_BUSY: the index was at fault, and the step must be repeated.
static int end(struct check *c, const struct plog_owner *owner, struct errmsg *msg)
{
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    struct partition_log *log = *owner->log;
    int rc = log && log->loaded ? 0 : ERR_CANCELED;
    if (rc == 0 && (log != c->log || log->loaded->generation != c->generation))
        rc = ERR_AGAIN;
    unsigned i = rc ? 0 : plog__segment_index(log, c->reader.base);
    if (rc == 0 && log->loaded->segments[i]->base != c->reader.base)
        rc = ERR_AGAIN;
    if (rc)
        (void)err_set(msg, rc, "%s", rc == ERR_AGAIN ? "the log has changed" : "the log is not loaded");
    if (rc == 0 && (c->found || c->passed.to > 0) && plog__index_misled(log, i, &c->reader, owner->lock))
        rc = ERR_BUSY;
    bool changed = rc == 0 && record(c, log, i);
    if (rc == 0 && !c->args->spare_cache) // a reader may have left a position that it took from bad bytes
        plog__hints_clear(log);
    bool store = changed || (rc == 0 && log->loaded->damage_unstored);
    mutex_unlock(owner->lock);
    if (store) // without the file, the damage is found again after a restart
        (void)plog__damage_store_owned(owner, NULL);
    mutex_unlock(owner->io_lock);
    return rc;
}

static int check(const struct plog_owner *owner, const struct plog_check_args *args,
                 struct plog_check_result *out, bool *again, struct errmsg *msg)
{
    *out = (struct plog_check_result){.next = args->from};
    struct check c = {.args = args, .out = out, .from = args->from};
    plog_preload_index(owner, args->from);
    mutex_lock(owner->io_lock); // a missing file must not be one that is just being renamed
    mutex_lock(owner->lock);
    int rc = begin(&c, *owner->log, msg);
    mutex_unlock(owner->lock);
    mutex_unlock(owner->io_lock);
    *again = false;
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    if (!c.found)
        read_step(&c);
    rc = end(&c, owner, msg);
    segment_reader_fini(&c.reader);
    *again = rc == ERR_BUSY;
    return *again ? err_set(msg, ERR_AGAIN, "the index has changed") : rc;
}

int plog_check(const struct plog_owner *owner, const struct plog_check_args *args,
               struct plog_check_result *out, struct errmsg *msg)
{
    bool again;
    int rc = check(owner, args, out, &again, msg);
    return again ? check(owner, args, out, &again, msg) : rc;
}
