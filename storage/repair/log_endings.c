// SPDX-License-Identifier: Apache-2.0
// Finds the transactions that are open at a range, and what the log's side files say about their outcome.
#include "storage/repair/log_endings.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

#define SEARCH_BYTES_MAX (64U << 20) // for later markers; one that is not found costs a redundant marker

struct search {
    const struct plog_owner *owner; // its io_lock is held, so the log stays
    struct partition_log *log;
    struct plog_ending *endings;
    unsigned count;
    unsigned wanted;             // endings whose producer's next marker is still looked for
    bool seen[PLOG_ENDINGS_MAX]; // that marker was found
};

static int open_reader(const struct search *s, log_offset offset, struct segment_reader *r,
                       struct errmsg *msg)
{
    mutex_lock(s->owner->lock);
    unsigned i = plog__segment_index(s->log, offset);
    (void)plog__index(s->log, i, false, NULL);
    int rc = plog__reader_open(r, s->log, i, msg);
    mutex_unlock(s->owner->lock);
    return rc;
}

// A replay would mark the damaged ranges that it passes as undecided, so the last segment is read here.
static int read_producers(const struct search *s, log_offset offset, struct producer_states *states,
                          struct errmsg *msg)
{
    mutex_lock(s->owner->lock);
    log_offset base = s->log->loaded->segments[plog__segment_index(s->log, offset)]->base;
    int rc = plog__producers_at(s->log, base, states, msg);
    mutex_unlock(s->owner->lock);
    struct segment_reader r;
    if (rc || base >= offset || (rc = open_reader(s, base, &r, msg)) != 0)
        return rc;
    struct slice b;
    while (r.next < offset && (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND)
        if (rc == 0 && r.next <= offset)
            plog__feed_producers(s->log, states, b.data, b.len, NULL);
    segment_reader_fini(&r);
    return 0;
}

// Under the owner's lock.
static enum txn_ending ending_of(struct partition_log *log, const struct plog_ending *e, log_offset to)
{
    struct plog_aborted *aborted = NULL;
    unsigned count = 0;
    if (plog_end_offset(log) < to ||
        plog_aborted_in(log, e->last_offset, e->last_offset + 1, &aborted, &count, NULL) != 0)
        return ENDING_UNKNOWN;
    const struct producer_entry *now = producer_states_find(plog__producers(log), e->producer_id);
    bool is_open = now && now->txn_first_offset >= 0 && now->txn_first_offset <= e->last_offset;
    enum txn_ending ending = is_open ? ENDING_NONE : ENDING_COMMIT;
    for (unsigned k = 0; k < count; k++)
        if (aborted[k].producer_id == e->producer_id)
            ending = ENDING_ABORT;
    mem_free(aborted);
    return ending;
}

static void list_open(struct search *s, const struct producer_states *states, log_offset to)
{
    mutex_lock(s->owner->lock);
    for (unsigned i = 0; i < producer_states_count(states) && s->count < PLOG_ENDINGS_MAX; i++) {
        const struct producer_entry *p = producer_states_at(states, i);
        if (p->txn_first_offset < 0)
            continue;
        struct plog_ending *e = &s->endings[s->count++];
        *e = (struct plog_ending){.producer_id = p->producer_id,
                                  .producer_epoch = p->producer_epoch,
                                  .timestamp = p->last_timestamp,
                                  .last_offset = p->batches_count
                                                     ? p->batches[p->batches_count - 1].last_offset
                                                     : p->txn_first_offset};
        e->ending = ending_of(s->log, e, to);
        s->wanted += e->ending == ENDING_COMMIT || e->ending == ENDING_ABORT;
    }
    mutex_unlock(s->owner->lock);
}

static void take_marker(struct search *s, struct slice batch)
{
    bool commit = false;
    int32_t coordinator_epoch = 0;
    if (batch_count(batch.data) > 0 && !plog__marker(batch.data, batch.len, &commit, &coordinator_epoch))
        return;
    for (unsigned i = 0; i < s->count; i++) {
        struct plog_ending *e = &s->endings[i];
        if (e->producer_id != batch_producer_id(batch.data) || s->seen[i] ||
            (e->ending != ENDING_COMMIT && e->ending != ENDING_ABORT))
            continue;
        s->seen[i] = true;
        s->wanted--;
        if (commit == (e->ending == ENDING_COMMIT))
            e->ending = ENDING_NONE;
    }
}

// The range has room for the markers that were in it, but perhaps not for those of all open transactions.
// The search ends at further damage, which may hide the next marker.
static void search_later_markers(struct search *s, log_offset from)
{
    uint64_t bytes = 0;
    for (log_offset at = from; s->wanted > 0 && at >= from && at < plog_end_offset(s->log);) {
        struct segment_reader r;
        struct slice b;
        if (open_reader(s, at, &r, NULL) != 0)
            return;
        segment_reader_seek(&r, at);
        int rc = 0;
        while (s->wanted > 0 && bytes < SEARCH_BYTES_MAX &&
               (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND) {
            if (rc && (r.damage.to > at || r.damage.to < 0))
                break;
            if (rc || r.next <= at)
                continue;
            bytes += b.len;
            if (batch_is_control(b.data))
                take_marker(s, b);
        }
        at = rc == ERR_NOTFOUND && r.end > at ? r.end : -1;
        segment_reader_fini(&r);
    }
}

int plog_find_endings(const struct plog_owner *owner, log_offset from, log_offset to, struct plog_ending *out,
                      unsigned *count, struct errmsg *msg)
{
    mutex_lock(owner->io_lock);
    mutex_lock(owner->lock);
    struct search s = {.owner = owner, .log = *owner->log, .endings = out};
    bool is_loaded = s.log && s.log->loaded;
    int rc = is_loaded ? plog__need_online(s.log, msg) : err_set(msg, ERR_CANCELED, "the log is not loaded");
    bool reaches_range = is_loaded && s.log->loaded->count > 0 && plog_start_offset(s.log) <= from &&
                         from <= plog_end_offset(s.log);
    mutex_unlock(owner->lock);
    if (rc == 0 && reaches_range) {
        struct producer_states *states = producer_states_new();
        rc = read_producers(&s, from, states, msg);
        if (rc == 0) {
            list_open(&s, states, to);
            search_later_markers(&s, to);
        }
        producer_states_free(states);
    }
    mutex_unlock(owner->io_lock);
    *count = s.count;
    return rc;
}
