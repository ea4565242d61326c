// SPDX-License-Identifier: Apache-2.0
// Offsets by time, exact to the record, also inside compressed batches.
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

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
    struct segment_reader r;
    int rc = plog__index_unlocking(log, i, false, w->lock, msg);
    if (rc == 0)
        rc = plog__reader_open(&r, log, i, msg);
    if (rc)
        return rc;
    log_offset first = log->loaded->segments[i]->base + rel;
    segment_reader_seek(&r, first);
    if (w->lock) // appends may go on: they only add bytes behind the reader's end
        mutex_unlock(w->lock);
    bool damaged = false;
    *found = false;
    while (rc == 0 && !damaged && r.next < w->bound && (w->largest || !*found)) {
        struct slice b;
        int read = segment_reader_next(&r, &b);
        if (read == ERR_NOTFOUND)
            break;
        damaged = read &&
                  (r.flaw != FLAW_KNOWN || (!w->largest && r.damage.to > first && r.damage.from < w->bound));
        time_ms least = w->largest ? later(out->timestamp) : w->timestamp;
        bool here = false; // as in Kafka, a marker can have the largest time
        if (read == 0 && (w->largest || !batch_is_control(b.data)) && batch_max_timestamp(b.data) >= least &&
            r.next > w->from)
            rc = look_inside(b.data, w, out, &here, msg);
        *found |= here;
    }
    if (w->lock)
        mutex_lock(w->lock);
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    bool again = damaged && plog__index_misled(log, i, &r, w->lock);
    rc = damaged ? segment_reader_error(&r, dir, msg) : rc;
    segment_reader_fini(&r);
    return again ? search_segment(log, i, rel, w, out, found, msg) : rc;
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

time_ms plog_cached_max_timestamp(struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    time_ms most = -1;
    for (unsigned i = 0; i < l->count; i++) {
        time_ms t = i + 1 == l->count ? plog__segment_time(log, i) : l->segments[i]->max_timestamp;
        if (t == SEGMENT_TIME_UNKNOWN)
            return -1;
        if (t > most)
            most = t;
    }
    return most;
}
