// SPDX-License-Identifier: Apache-2.0
// Offsets by time, exact to the record, also inside compressed batches.
#include "core/record/batch.h"
#include "storage/format/batch_scan.h"
#include "storage/log/log_holes.h"

#define TIME_SCAN_BYTES (64u << 10) // usual reach of a search: an index interval and a batch

// What a batch is asked for.
struct wanted {
    log_offset from;    // records below do not count
    log_offset bound;   // nor those at or above
    time_ms timestamp;  // least one
    bool largest;       // the largest instead of the first
    struct mutex *lock; // released for the disk; NULL: kept
};

// A client may send the last time that there is.
static time_ms later(time_ms t)
{
    return t < INT64_MAX ? t + 1 : t;
}

// Looks at each record of a batch; true when `out` was set (or made better, for the largest).
static int look_inside(const uint8_t *batch, const struct wanted *w, struct plog_timestamp *out, bool *found,
                       struct errmsg *msg)
{
    struct record_iter it;
    struct record r;
    *found = false;
    record_iter_init(&it, batch, NULL, NULL);
    int rc;
    while ((rc = record_iter_next(&it, &r, msg)) == 0) {
        bool better = w->largest ? r.timestamp > out->timestamp : r.timestamp >= w->timestamp;
        if (r.offset < w->from || r.offset >= w->bound || !better)
            continue;
        *out = (struct plog_timestamp){r.offset, r.timestamp, batch_leader_epoch(batch)};
        *found = true;
        if (!w->largest)
            break;
    }
    record_iter_fini(&it);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

// Walks a segment from the index entry for the relative offset `rel`; ends at the first hit, or with
// `largest` at its end.
static int search_segment(struct partition_log *log, unsigned i, uint32_t rel, const struct wanted *w,
                          struct plog_timestamp *out, bool *found, struct errmsg *msg)
{
    int rc = plog__index_unlocking(log, i, false, w->lock, msg);
    struct vfs_file *file;
    if (rc == 0)
        rc = plog__open(log, log->loaded->segments[i], &file, msg);
    if (rc)
        return rc;
    uint64_t pos = sparse_index_position(log->loaded->segments[i]->index, rel);
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    struct segment copy, *s = &copy;
    segment_copy_init(s, log->loaded->segments[i]);
    if (w->lock) // appends may go on: they only add bytes behind the copy's size
        mutex_unlock(w->lock);
    struct batch_scan scan;
    segment_scan_init(&scan, s, file, pos, NULL, TIME_SCAN_BYTES);
    const uint8_t *b;
    size_t size;
    *found = false;
    while (rc == 0 && (rc = batch_scan_header(&scan, &b, &size)) == 0 && batch_base_offset(b) < w->bound) {
        if (scan.pos == pos && pos > 0 && batch_base_offset(b) > s->base + rel) {
            batch_scan_fini(&scan); // an index entry with a wrong offset: read all
            pos = 0;
            segment_scan_init(&scan, s, file, pos, NULL, TIME_SCAN_BYTES);
            continue;
        }
        time_ms least = w->largest ? later(out->timestamp) : w->timestamp;
        bool counts = w->largest || !batch_is_control(b); // as in Kafka, a marker can have the largest time
        if (counts && batch_max_timestamp(b) >= least && batch_last_offset(b) >= w->from) {
            bool here;
            rc = batch_scan_whole(&scan, &b, &size);
            if (rc == 0)
                rc = look_inside(b, w, out, &here, msg);
            if (rc == 0 && here)
                *found = true;
            if (rc == 0 && here && !w->largest)
                break;
        }
        batch_scan_skip(&scan, size);
    }
    if (w->lock)
        mutex_lock(w->lock);
    const struct batch_hole *hole = w->largest ? NULL : plog__hole_from(s, s->base + rel);
    if ((rc == 0 || rc == ERR_NOTFOUND) && hole && hole->end <= scan.pos && hole->from < w->bound)
        rc = plog__damage_error(log, s, hole, msg); // the first such record may be in there
    else if (rc == ERR_NOTFOUND)
        rc = 0;
    else if (rc)
        rc =
            err_set(msg, rc == ERR_AGAIN ? ERR_CORRUPT : rc, "%s/%020lld.log cannot be read at byte %llu: %s",
                    dir, (long long)s->base, (unsigned long long)scan.pos, err_text(rc));
    batch_scan_fini(&scan);
    vfs_file_unref(file);
    segment_copy_fini(s, log_dir__files(log->dir));
    return rc;
}

// Whether all records of the segment are known to be older, without a look at its index: there may be
// hundreds, and few stay in memory.
static bool is_older(const struct partition_log *log, unsigned i, time_ms timestamp)
{
    const struct segment *s = log->loaded->segments[i];
    return i + 1 < log->loaded->count && s->max_timestamp != SEGMENT_TIME_UNKNOWN &&
           s->max_timestamp < timestamp;
}

static int find_first(struct partition_log *log, const struct wanted *w, struct plog_timestamp *out,
                      struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = l->count ? plog__segment_index(log, w->from) : 0;
         i < l->count && l->segments[i]->base < w->bound; i++) {
        if (is_older(log, i, w->timestamp))
            continue;
        int rc = plog__index_unlocking(log, i, true, w->lock, msg);
        if (rc)
            return rc;
        if (plog__segment_time(log, i) < w->timestamp)
            continue;
        const struct segment *s = l->segments[i];
        uint32_t rel = sparse_index_time(s->index, w->timestamp); // all records up to there are older
        if (w->from > s->base && w->from - s->base > rel)
            rel = (uint32_t)(w->from - s->base);
        bool found;
        rc = search_segment(log, i, rel, w, out, &found, msg);
        if (rc || found)
            return rc;
    }
    return 0;
}

// Makes `out` better by what segment `i` has. The batches before the last index entry with a smaller time are
// all older than the largest; where the bound or the log start lies inside this segment the largest may not
// count, so read all of it. So too if no record has the time that the index promises.
static int look_for_largest(struct partition_log *log, unsigned i, const struct wanted *w,
                            struct plog_timestamp *out, struct errmsg *msg)
{
    int rc = plog__index_unlocking(log, i, true, w->lock, msg);
    if (rc)
        return rc;
    time_ms most = plog__segment_time(log, i);
    if (most <= out->timestamp)
        return 0;
    const struct segment *s = log->loaded->segments[i];
    struct plog_timestamp before = *out;
    bool whole = w->from > s->base || plog__segment_end(log, i) > w->bound, found = false;
    uint32_t rel = whole ? 0 : sparse_index_time(s->index, most);
    rc = search_segment(log, i, rel, w, out, &found, msg);
    if (rc == 0 && rel > 0 && !(found && out->timestamp == most)) {
        *out = before;
        rc = search_segment(log, i, 0, w, out, &found, msg);
    }
    return rc;
}

// The segment below the bound that is said to have the largest time.
static unsigned most_recent(struct partition_log *log, unsigned first, const struct wanted *w)
{
    const struct log_loaded *l = log->loaded;
    unsigned best = first;
    time_ms most = INT64_MIN;
    for (unsigned i = first; i < l->count && l->segments[i]->base < w->bound; i++) {
        if (l->segments[i]->max_timestamp == SEGMENT_TIME_UNKNOWN &&
            plog__index_unlocking(log, i, true, w->lock, NULL) != 0)
            continue; // the search reports it
        if (plog__segment_time(log, i) > most) {
            most = plog__segment_time(log, i);
            best = i;
        }
    }
    return best;
}

static int find_largest(struct partition_log *log, const struct wanted *w, struct plog_timestamp *out,
                        struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    unsigned first = l->count ? plog__segment_index(log, w->from) : 0;
    if (first >= l->count || l->segments[first]->base >= w->bound)
        return 0;
    // The best guess first: then only segments that may have as large a time are looked into, for the first
    // record that has it.
    int rc = look_for_largest(log, most_recent(log, first, w), w, out, msg);
    if (out->offset >= 0)
        *out = (struct plog_timestamp){-1, out->timestamp - 1, -1};
    for (unsigned i = first; rc == 0 && i < l->count && l->segments[i]->base < w->bound; i++)
        if (!is_older(log, i, later(out->timestamp)))
            rc = look_for_largest(log, i, w, out, msg);
    return rc;
}

int plog_search_time(struct partition_log *log, const struct plog_time_search *search, struct mutex *lock,
                     struct plog_timestamp *out, struct errmsg *msg)
{
    *out = (struct plog_timestamp){-1, -1, -1};
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct wanted w = {plog__load(&log->start), search->bound, search->timestamp, search->largest, lock};
    if (w.largest)
        return find_largest(log, &w, out, msg);
    if (search->from > w.from)
        w.from = search->from < w.bound ? search->from : w.bound;
    return find_first(log, &w, out, msg);
}

int plog_find_timestamp(struct partition_log *log, time_ms timestamp, log_offset bound,
                        struct plog_timestamp *out, struct errmsg *msg)
{
    return plog_find_timestamp_from(log, timestamp, 0, bound, out, msg);
}

int plog_find_timestamp_from(struct partition_log *log, time_ms timestamp, log_offset from, log_offset bound,
                             struct plog_timestamp *out, struct errmsg *msg)
{
    struct plog_time_search search = {.timestamp = timestamp, .from = from, .bound = bound};
    return plog_search_time(log, &search, NULL, out, msg);
}

int plog_find_max_timestamp(struct partition_log *log, log_offset bound, struct plog_timestamp *out,
                            struct errmsg *msg)
{
    return plog_search_time(log, &(struct plog_time_search){.largest = true, .bound = bound}, NULL, out, msg);
}
