// SPDX-License-Identifier: Apache-2.0
// Retention: which segments go, how they leave the log, and the removal of their files.
//
// The log start moves past a segment first, so that no new read uses it. Then its files are renamed to
// *.deleted, so that readers that hold them go on, and unlinked after file.delete.delay.ms. A crash in
// between leaves *.deleted files, which the next load removes.
#include "storage/log/log_retain.h"
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/log/log_age.h"
#include "storage/log/log_damaged_ranges.h"

#define ARRIVAL_LAG_MS_MIN 60000 // sound timestamps can be older than a very short retention
#define RESTS_AS_FOLLOWER                                                                                    \
    (-1) // rests_until: nothing is below the log start; the other rules were not applied

// How many segments, oldest first, does a rule want to go?
struct retention {
    struct partition_log *log;
    time_ms now;
    log_offset high_watermark;
    struct mutex *lock;                 // released to read a time index; NULL: kept
    const struct plog_retention *rules; // NULL if only the log start counts
};

// May segment i go at all: all of it is below the high watermark, and it is not an empty active one.
// A replay of the journal needs the log to reach the recovery point.
static bool may_go(const struct retention *r, unsigned i)
{
    const struct log_loaded *l = r->log->loaded;
    if (i + 1 == l->count && l->segments[i]->size == 0)
        return false;
    log_offset end = plog__segment_end(r->log, i);
    return end <= r->high_watermark &&
           (end <= plog_recovery_point(r->log) || !log_journal_is_needed_by(r->log));
}

static unsigned count_by_start(const struct retention *r)
{
    const struct log_loaded *l = r->log->loaded;
    unsigned n = 0;
    while (n + 1 < l->count && l->segments[n + 1]->base <= plog__load(&r->log->start) && may_go(r, n))
        n++;
    return n;
}

// Also the active one: no other rule would ever take it from an idle follower.
static unsigned count_as_follower(const struct retention *r)
{
    unsigned n = count_by_start(r);
    bool all_deleted = plog__load(&r->log->start) == plog__load(&r->log->end);
    return n + (all_deleted && n + 1 == r->log->loaded->count && may_go(r, n));
}

static time_ms newest_of(const struct retention *r, unsigned i)
{
    time_ms latest;
    if (__builtin_add_overflow(r->rules->now, RETENTION_AHEAD_MS_MAX, &latest))
        latest = INT64_MAX;
    return plog__age_from(r->log, i, latest, r->rules->now, r->lock);
}

// An import or a replay brings old timestamps. Whoever has set no retention has not asked to lose those
// records.
static time_ms age_from(const struct retention *r, unsigned i)
{
    time_ms newest = newest_of(r, i), written = plog__written_at(r->log, i, r->rules->now);
    return r->log->config->retention_is_default && written > newest ? written : newest;
}

static bool is_premature(const struct retention *r, unsigned i, time_ms from)
{
    const struct plog_premature *p = r->rules->premature;
    if (!p || plog__segment_end(r->log, i) <= plog__load(&r->log->start))
        return false;
    int64_t keep = r->log->config->retention_ms;
    time_ms written = plog__written_at(r->log, i, r->rules->now);
    bool had_expired = written - from > keep && written - from > ARRIVAL_LAG_MS_MIN;
    time_ms now = written < p->jumped_to ? p->unjumped : r->now;
    time_ms since = had_expired ? written : from;
    return now - since <= keep;
}

static unsigned count_by_time(const struct retention *r, unsigned n)
{
    const struct log_loaded *l = r->log->loaded;
    struct plog_premature *premature = r->rules->premature;
    int64_t keep = r->log->config->retention_ms;
    if (keep < 0 || !r->log->config->cleanup_delete)
        return n;
    for (unsigned i = n; i < l->count && may_go(r, i); i++) {
        time_ms from = age_from(r, i);
        if (r->now - from <= keep) {
            if (r->rules->kept_for)
                *r->rules->kept_for = from;
            break;
        }
        log_offset end = plog__segment_end(r->log, i);
        bool is_early = is_premature(r, i, from);
        if (is_early && (n < i || end > premature->limit)) {
            premature->held_to = end;
        } else if (n == i) {
            n++;
            if (is_early)
                premature->has_chosen_any = true;
        }
    }
    return n;
}

static unsigned count_by_size(const struct retention *r, unsigned n)
{
    const struct log_loaded *l = r->log->loaded;
    int64_t keep = r->log->config->retention_bytes;
    if (keep < 0 || !r->log->config->cleanup_delete)
        return n;
    uint64_t size = r->log->size;
    for (unsigned i = 0; i < n; i++)
        size -= l->segments[i]->size;
    while (n + 1 < l->count && may_go(r, n) && size - (l->segments[n]->size) >= (uint64_t)keep) {
        size -= l->segments[n]->size;
        n++;
    }
    return n;
}

// Nothing is taken now. As long as nobody uses the log or changes its configuration, only time can change
// that.
static time_ms rest_of(const struct retention *r)
{
    int64_t keep = r->log->config->retention_ms;
    if (r->high_watermark < plog__load(&r->log->end))
        return 0;
    if (r->log->loaded->count == 0 || keep < 0 || !r->log->config->cleanup_delete)
        return INT64_MAX;
    time_ms newest = age_from(r, 0);
    return newest > INT64_MAX - keep ? INT64_MAX : newest + keep;
}

// `*gone`: its .log has the new name. Side files that keep the old one are removed at the next load.
static int rename_files(const struct segment_place *at, log_offset base, bool *gone, struct errmsg *msg)
{
    *gone = false;
    for (int k = 0; k < LAYOUT_KINDS; k++) {
        int rc = segment_rename_file(base, at, (enum layout_kind)k, LAYOUT_PLAIN, LAYOUT_DELETE, msg);
        if (rc && rc != ERR_NOTFOUND)
            return rc;
        *gone = true; // the .log is the first
    }
    return 0;
}
_Static_assert(LAYOUT_LOG == 0, "a segment goes with its .log");

static void move_start_past(struct partition_log *log, unsigned count)
{
    struct log_loaded *l = log->loaded;
    MUST(count < l->count);
    log_offset first = l->segments[count]->base;
    if (first > plog__load(&log->start)) {
        plog__store(&log->start, first);
        epoch_cache_truncate_start(&l->epochs, first);
    }
    plog__damage_changed(log);
    log->changed = true;
    log_dir__touch(log->dir, false);
}

// Oldest first; lists those that are gone in `out`. Their descriptors are closed here, so that freeing the
// segments does not use the disk. No lock.
static int rename_segments(struct segment *const *segments, unsigned count, const struct segment_place *at,
                           struct plog_pending_deletion *out, struct errmsg *msg)
{
    int rc = 0;
    for (unsigned i = 0; i < count && rc == 0; i++) {
        bool gone;
        rc = rename_files(at, segments[i]->base, &gone, msg);
        if (!gone)
            break;
        file_cache_close(at->files, &segments[i]->file);
        out->bases[out->count++] = segments[i]->base;
    }
    return rc;
}

static void forget_segments(struct partition_log *log, struct plog_pending_deletion *gone)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < gone->count; i++) {
        struct segment *s = l->segments[i];
        plog__snapshot_forget(log, s->base);
        if (segment_unsynced_sides(
                s)) // with it goes the one that would sync the producer snapshot at its end
            l->segments[i + 1]->sides_unsynced |= SIDE_SNAPSHOTS;
        gone->bytes += s->size;
        log->size -= s->size;
        segment_free(s, log->dir->files);
    }
    l->count -= gone->count;
    memmove(l->segments, l->segments + gone->count, l->count * sizeof(struct segment *));
    plog__damage_changed(log);
    plog__store(&log->first_base, -1); // until its name is on the disk: a crash may bring the others back
    l->compaction_canceled = true;
    l->generation++;
    l->names_changed++;
    plog__check_invariant(log);
}

// The segments stay in the list during the renames, and remain there if one fails. Only holders of the I/O
// lock change that list or need the files of a segment below the log start; write-behind skips missing ones.
int plog_retain_finish(struct partition_log *log, unsigned count, struct mutex *lock,
                       struct plog_pending_deletion *out, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    MUST(count < l->count && l->segments[count]->base <= plog__load(&log->start));
    struct segment_place at = plog__place(log);
    *out = (struct plog_pending_deletion){
        .fs = at.fs, .dir_path = mem_strdup(at.dir), .delay_ms = log->config->file_delete_delay_ms};
    out->bases = mem_calloc(count, sizeof(*out->bases));
    struct segment **leaving = mem_calloc(count, sizeof(struct segment *));
    memcpy(leaving, l->segments, count * sizeof(struct segment *));
    if (lock)
        mutex_unlock(lock);
    int rc = rename_segments(leaving, count, &at, out, msg);
    mem_free(leaving);
    if (lock)
        mutex_lock(lock);
    forget_segments(log, out);
    out->end = l->segments[0]->base;
    out->is_sparse = plog__may_be_compacted(log);
    if (rc == 0) // segments that it still lists would count as lost
        rc = plog__checksums_write_unlocking(log, lock, msg);
    if (rc) {
        plog_pending_deletion_fini(out);
        return plog__failed(log, rc, msg, "retention failed");
    }
    return 0;
}

// Appends are held throughout: one would land in a segment that has been chosen to go.
static int replace_active(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__roll_at_end(log, now, lock, msg);
    if (rc != ERR_NOSPACE)
        return rc;
    plog__release(log, lock);
    bool given = log_dir__give_reserve(log->dir); // for what makes room
    plog__reacquire(log, lock);
    return given ? plog__roll_at_end(log, now, lock, msg) : rc;
}

// `counts` takes how many segments have expired by each rule and those before it.
static unsigned count_expired(const struct retention *r, unsigned counts[RETENTION_RULES])
{
    if (r->log->loaded->count == 0)
        return 0;
    bool leads = !r->rules->only_below_start;
    unsigned n = counts[RETENTION_BY_START] = leads ? count_by_start(r) : count_as_follower(r);
    n = counts[RETENTION_BY_TIME] = leads ? count_by_time(r, n) : n;
    return counts[RETENTION_BY_SIZE] = leads ? count_by_size(r, n) : n;
}

// The segments that have expired by time have just been asked for theirs, so this reads no index.
static void describe_expired(struct retention r, const unsigned counts[RETENTION_RULES], unsigned chosen)
{
    struct segment *const *segments = r.log->loaded->segments;
    r.lock = NULL;
    unsigned i = 0;
    for (enum retention_rule rule = 0; rule < RETENTION_RULES; rule++) {
        struct plog_expired *e = &r.rules->expired[rule];
        e->from = segments[i]->base;
        for (; i < counts[rule] && i < chosen; i++) {
            e->count++;
            e->bytes += segments[i]->size;
            e->written = segments[i]->created;
        }
        e->to = segments[i]->base;
        if (rule == RETENTION_BY_TIME && e->count > 0)
            e->newest = newest_of(&r, i - 1);
    }
}

// Whether the load of an idle log has found other files, so that the owner's offsets are wrong.
static bool was_replaced(const struct partition_log *log)
{
    return log->adoption.kind == PLOG_COPIED_IN || !log->on_disk;
}

// Leaves the log idle if retention has nothing to take from it, and loaded otherwise.
static int examine_idle(struct partition_log *log, const struct plog_retention *rules, struct mutex *lock,
                        struct errmsg *msg)
{
    struct log_loan loan;
    struct retention r = {plog__lend(log, lock, &loan), rules->expiry_time, rules->high_watermark, NULL,
                          rules};
    int rc = plog__need(r.log, msg);
    unsigned counts[RETENTION_RULES];
    bool rests = rc == 0 && count_expired(&r, counts) == 0;
    time_ms until = !rests ? 0 : rules->only_below_start ? RESTS_AS_FOLLOWER : rest_of(&r);
    if (plog__give_back(log, &loan) && rests && !plog_is_damaged(log) && !was_replaced(log)) {
        plog__rest(log, loan.idle);
        log->rests_until = until;
    }
    return rc;
}

int plog_retain_begin(struct partition_log *log, const struct plog_retention *rules, struct mutex *lock,
                      unsigned *chosen, struct errmsg *msg)
{
    *chosen = 0;
    if (!log->on_disk) // nothing was written yet
        return plog__need_online(log, msg);
    if (!log->loaded && (rules->only_below_start ? log->rests_until == RESTS_AS_FOLLOWER
                                                 : rules->expiry_time < log->rests_until))
        return plog__need_online(log, msg);
    if (log->loaded && log->loaded->compaction) // else a long pass might never complete
        return 0;
    bool was_idle = !log->loaded;
    int rc = was_idle ? examine_idle(log, rules, lock, msg) : plog__need_online(log, msg);
    if (rc || !log->loaded || (was_idle && was_replaced(log)))
        return rc;
    struct retention r = {log, rules->expiry_time, rules->high_watermark, lock, rules};
    unsigned counts[RETENTION_RULES];
    unsigned count = count_expired(&r, counts);
    if (count == 0)
        return 0;
    if (count == log->loaded->count) { // the active one as well: an empty one takes its place
        rc = replace_active(log, rules->now, lock, msg);
        if (rc == ERR_NOSPACE && count > 1) { // the others make room for it
            rc = 0;
            count--;
        }
        if (rc)
            return rc;
    }
    if (rules->expired)
        describe_expired(r, counts, count);
    move_start_past(log, count);
    *chosen = count;
    return 0;
}

int plog_drop_below_start(struct partition_log *log, struct plog_pending_deletion *out, struct errmsg *msg)
{
    *out = (struct plog_pending_deletion){.count = 0};
    int rc = plog__need(log, msg);
    if (rc || log->loaded->count == 0)
        return rc;
    struct retention r = {.log = log, .high_watermark = INT64_MAX};
    unsigned count = count_by_start(&r);
    if (count == 0)
        return 0;
    move_start_past(log, count);
    return plog_retain_finish(log, count, NULL, out, msg);
}

void plog_pending_deletion_remove(struct plog_pending_deletion *d)
{
    struct segment_place at = segment_place_of(d->fs, NULL, d->dir_path);
    for (unsigned i = 0; i < d->count; i++) // what cannot be removed now is removed at the next load
        (void)segment_remove_files(d->bases[i], &at, LAYOUT_DELETE, true);
    plog_pending_deletion_fini(d);
}

void plog_pending_deletion_fini(struct plog_pending_deletion *d)
{
    mem_free(d->dir_path);
    mem_free(d->bases);
    *d = (struct plog_pending_deletion){.count = 0};
}
