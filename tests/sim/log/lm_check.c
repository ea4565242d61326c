// SPDX-License-Identifier: Apache-2.0
// What a log says, question by question, against its book.
#include <stdlib.h>
#include <string.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/journal/log_journal.h"
#include "tests/sim/log/lm_life.h"
#include "tests/sim/log/log_calls.h"

unsigned lm_bases(struct lm_life *f, int k, log_offset *bases, unsigned max)
{
    unsigned n = plog_segment_bases(f->logs[k], bases, max);
    LM_CHECK(f->run, "model", n <= max || max == 1, "%u segments are too many for the model", n);
    return n;
}

void lm_check_offsets(struct lm_life *f, int k)
{
    struct lm_book *b = &f->books[k];
    struct partition_log *log = f->logs[k];
    log_offset start = plog_start_offset(log), end = plog_end_offset(log), point = plog_recovery_point(log);
    LM_CHECK(f->run, "offsets-dense", start == b->start && end == b->end,
             "log %d is [%lld, %lld), it should be [%lld, %lld)", k, (long long)start, (long long)end,
             (long long)b->start, (long long)b->end);
    LM_CHECK(f->run, "high-watermark-monotonic", plog_high_watermark(log) == b->hw,
             "log %d has high watermark %lld, it should be %lld", k, (long long)plog_high_watermark(log),
             (long long)b->hw);
    LM_CHECK(f->run, "acked-is-durable", point <= end, "log %d ends at %lld, its recovery point is %lld", k,
             (long long)end, (long long)point);
    // A promise that the next crash puts to the test.
    unsigned first = lm_book_at(b, b->floor);
    if (first == b->in_count || b->in[first]->last >= point)
        return; // there is no batch below
    log_offset last = b->in[b->in_count - 1]->last + 1;
    point = point < last ? point : last;
    b->durable = point > b->durable ? point : b->durable;
}

// ---- reading ----------------------------------------------------------------------------------------------
struct question {
    log_offset offset, bound;
    size_t max_bytes;
    bool min_one, nowait;
};

static void check_answer(struct lm_life *f, int k, const struct question *q, const struct plog_range *got,
                         const uint8_t *bytes, const log_offset *bases, unsigned count)
{
    const struct lm_book *b = &f->books[k];
    unsigned from = lm_book_at(b, q->offset), at = from;
    size_t pos = 0;
    log_offset segment_end = b->end, next = q->offset;
    for (unsigned i = count; i > 0 && at < b->in_count; i--)
        if (bases[i - 1] > b->in[at]->base)
            segment_end = bases[i - 1];
    for (; pos < got->len; at++) {
        bool right = at < b->in_count && b->in[at]->size <= got->len - pos &&
                     lm_batch_same(b->in[at], bytes + pos, b->in[at]->size);
        LM_CHECK(f->run, "committed-prefix", right,
                 "log %d read at %lld (bound %lld, %zu bytes): byte %zu of %zu is not of batch %lld", k,
                 (long long)q->offset, (long long)q->bound, q->max_bytes, pos, got->len,
                 at < b->in_count ? (long long)b->in[at]->base : -1);
        LM_CHECK(f->run, "committed-prefix", b->in[at]->last < q->bound,
                 "log %d read at %lld gave batch %lld..%lld above the bound %lld", k, (long long)q->offset,
                 (long long)b->in[at]->base, (long long)b->in[at]->last, (long long)q->bound);
        pos += b->in[at]->size;
        next = b->in[at]->last + 1;
    }
    LM_CHECK(f->run, "index-agrees", got->len <= q->max_bytes || (q->min_one && at == from + 1),
             "log %d read at %lld gave %zu bytes of at most %zu", k, (long long)q->offset, got->len,
             q->max_bytes);
    // Not less than there is: the next batch is above the bound, in the next segment or too large.
    bool ends = at >= b->in_count || b->in[at]->last >= q->bound ||
                (at > from && b->in[at]->base >= segment_end) ||
                (pos + b->in[at]->size > q->max_bytes && (at > from || !q->min_one || q->max_bytes == 0));
    LM_CHECK(f->run, "index-agrees", ends,
             "log %d read at %lld (bound %lld, %zu bytes, min one %d) gave only %zu bytes, batch %lld is not "
             "in it",
             k, (long long)q->offset, (long long)q->bound, q->max_bytes, q->min_one, got->len,
             at < b->in_count ? (long long)b->in[at]->base : -1);
    LM_CHECK(f->run, "index-agrees",
             got->len == 0 ? got->next_offset == q->offset
                           : got->next_offset >= next || got->next_offset == q->bound,
             "log %d read at %lld up to %lld says to go on at %lld", k, (long long)q->offset, (long long)next,
             (long long)got->next_offset);
}

// Asks once; gives the offset to go on from.
static log_offset ask(struct lm_life *f, int k, const struct question *q, const log_offset *bases,
                      unsigned count)
{
    struct plog_read_args args = {.offset = q->offset,
                                  .bound = q->bound,
                                  .max_bytes = q->max_bytes,
                                  .min_one = q->min_one,
                                  .nowait = q->nowait};
    struct plog_range got;
    struct errmsg msg = {""};
    int rc = 0;
    for (int i = 0; i < 50; i++) {
        rc = plog_read(f->logs[k], &args, &got, &msg);
        if (rc != ERR_AGAIN)
            break;
        LM_CHECK(f->run, "index-agrees", q->nowait && plog_range_readahead(&got) == 0, "read ahead fails");
        plog_range_release(&got);
    }
    LM_CHECK(f->run, "committed-prefix", rc == 0, "log %d [%lld, %lld) cannot be read at %lld: %d %s", k,
             (long long)f->books[k].start, (long long)f->books[k].end, (long long)q->offset, rc, msg.text);
    uint8_t *bytes = mem_alloc(got.len + 1);
    rc = plog_range_copy(&got, bytes);
    LM_CHECK(f->run, "committed-prefix", rc == 0, "the bytes of a range cannot be read: %d", rc);
    check_answer(f, k, q, &got, bytes, bases, count);
    plog_range_release(&got);
    mem_free(bytes);
    return got.next_offset;
}

static void read_all(struct lm_life *f, int k)
{
    const struct lm_book *b = &f->books[k];
    log_offset bases[256];
    unsigned count = lm_bases(f, k, bases, 256);
    struct question q = {b->start, b->end, 100 + (size_t)lm_random(f->run, 4000), true, lm_one_in(f->run, 4)};
    while (q.offset < b->end) {
        log_offset next = ask(f, k, &q, bases, count);
        LM_CHECK(f->run, "offsets-dense", next > q.offset, "log %d: nothing at %lld, below the end %lld", k,
                 (long long)q.offset, (long long)b->end);
        q.offset = next;
    }
    uint64_t size = 0;
    for (unsigned i = count ? lm_book_at(b, bases[0]) : b->in_count; i < b->in_count; i++)
        size += b->in[i]->size;
    LM_CHECK(f->run, "index-agrees", plog_size(f->logs[k]) == size, "log %d has %llu bytes, says %llu", k,
             (unsigned long long)size, (unsigned long long)plog_size(f->logs[k]));
}

static void read_one(struct lm_life *f, int k)
{
    struct lm_run *r = f->run;
    const struct lm_book *b = &f->books[k];
    log_offset bases[256];
    unsigned count = lm_bases(f, k, bases, 256);
    uint64_t span = (uint64_t)(b->end - b->start) + 1;
    struct question q = {.offset = b->start + (log_offset)lm_random(r, span)};
    q.bound = b->end;
    if (lm_one_in(r, 2))
        q.bound = b->start + (log_offset)lm_random(r, span);
    q.max_bytes = (size_t)lm_random(r, lm_one_in(r, 3) ? 300 : 6000);
    q.min_one = lm_one_in(r, 2);
    q.nowait = lm_one_in(r, 4);
    if (lm_one_in(r, 8))
        vfs_faulty_set_cached(f->disk, lm_one_in(r, 2));
    (void)ask(f, k, &q, bases, count);
}

static void locate(struct lm_life *f, int k)
{
    const struct lm_book *b = &f->books[k];
    log_offset bases[256], segment, of = -1;
    unsigned count = lm_bases(f, k, bases, 256);
    log_offset offset = b->start + (log_offset)lm_random(f->run, (uint64_t)(b->end - b->start) + 1);
    uint64_t pos, wanted = 0;
    struct errmsg msg;
    int rc = plog_locate(f->logs[k], offset, &segment, &pos, &msg);
    for (unsigned i = 0; i < count; i++)
        of = bases[i] <= offset ? bases[i] : of;
    for (unsigned i = count ? lm_book_at(b, of) : b->in_count; i < b->in_count && b->in[i]->last < offset;
         i++)
        wanted += b->in[i]->size;
    if (count)
        LM_CHECK(f->run, "index-agrees", rc == 0 && segment == of && pos == wanted,
                 "log %d: offset %lld is in segment %lld at byte %llu, the log says %lld at %llu (%d)", k,
                 (long long)offset, (long long)of, (unsigned long long)wanted, (long long)segment,
                 (unsigned long long)pos, rc);
}

// ---- time -------------------------------------------------------------------------------------------------
static void look_up_time(struct lm_life *f, int k)
{
    struct lm_run *r = f->run;
    const struct lm_book *b = &f->books[k];
    uint64_t span = (uint64_t)(b->end - b->start) + 1;
    log_offset bound = lm_one_in(r, 2) ? b->end : b->start + (log_offset)lm_random(r, span);
    bool largest = lm_one_in(r, 3);
    time_ms at = f->now - (time_ms)lm_random(r, 3000);
    unsigned first = lm_book_at(b, b->start);
    if (first < b->in_count && lm_one_in(r, 2)) { // the time of a record exactly
        const struct lm_batch *x = b->in[first + lm_random(r, b->in_count - first)];
        at = x->times[lm_random(r, (uint64_t)x->count)];
    }
    struct plog_timestamp is = {-1, -1, -1}, got;
    for (unsigned i = first; i < b->in_count && b->in[i]->base < bound; i++) {
        const struct lm_batch *x = b->in[i];
        for (int n = 0; n < x->count && (largest || !x->control); n++) {
            bool better = largest ? x->times[n] > is.timestamp : is.offset < 0 && x->times[n] >= at;
            if (better && x->base + n >= b->start && x->base + n < bound)
                is = (struct plog_timestamp){x->base + n, x->times[n], x->epoch};
        }
    }
    struct errmsg msg = {""};
    int rc = largest ? plog_find_max_timestamp(f->logs[k], bound, &got, &msg)
                     : plog_find_timestamp(f->logs[k], at, bound, &got, &msg);
    LM_CHECK(r, "time-index-agrees",
             rc == 0 && got.offset == is.offset && got.timestamp == is.timestamp && got.epoch == is.epoch,
             "log %d: %s %lld below %lld is offset %lld time %lld, the log says %lld time %lld (%d %s)", k,
             largest ? "largest time, not" : "first from time", (long long)at, (long long)bound,
             (long long)is.offset, (long long)is.timestamp, (long long)got.offset, (long long)got.timestamp,
             rc, msg.text);
}

// ---- leader epochs ----------------------------------------------------------------------------------------
// Batches tell them; epochs that were assigned and have no batch may be there or not.
static void check_epochs(struct lm_life *f, int k)
{
    const struct lm_book *b = &f->books[k];
    unsigned first = lm_book_at(b, b->start);
    leader_epoch last = -1;
    for (unsigned i = first; i < b->in_count; i++) {
        log_offset at = b->in[i]->base > b->start ? b->in[i]->base : b->start;
        leader_epoch says = plog_epoch_of(f->logs[k], at);
        LM_CHECK(f->run, "epochs-equal", says == b->in[i]->epoch,
                 "log %d: offset %lld is of epoch %d, not %d", k, (long long)at, (int)b->in[i]->epoch,
                 (int)says);
        last = b->in[i]->epoch;
    }
    leader_epoch newest = plog_last_epoch(f->logs[k]);
    LM_CHECK(f->run, "epochs-equal", newest >= last && newest <= b->epoch && newest >= b->assigned,
             "log %d: the last epoch is %d (assigned %d), the log says %d", k, (int)last, (int)b->assigned,
             (int)newest);
    for (leader_epoch e = b->epoch - 6 > 0 ? b->epoch - 6 : 0; e <= b->epoch; e++) {
        leader_epoch found, has = -1;
        log_offset end = b->end, got;
        for (unsigned i = b->in_count; i > first; i--) {
            if (b->in[i - 1]->epoch > e)
                end = b->in[i - 1]->base;
            else if (has < 0)
                has = b->in[i - 1]->epoch;
        }
        bool any = plog_end_of_epoch(f->logs[k], e, &found, &got);
        LM_CHECK(f->run, "epochs-equal", has < 0 || (any && found >= has && found <= e && got == end),
                 "log %d: epoch %d ends at %lld (epoch %d), the log says %lld (epoch %d)", k, (int)e,
                 (long long)end, (int)has, (long long)got, (int)found);
    }
}

// ---- producers --------------------------------------------------------------------------------------------
static void check_producers(struct lm_life *f, int k)
{
    const struct lm_book *b = &f->books[k];
    struct producer_states *all = plog_producers(f->logs[k]);
    LM_CHECK(f->run, "producer-state-equal", all != NULL, "log %d has no producers", k);
    for (int i = 0; i < LM_PRODUCERS; i++) {
        const struct lm_producer *p = &b->producers[i];
        const struct producer_entry *e = producer_states_find(all, lm_producer_id(i));
        LM_CHECK(f->run, "producer-state-equal", p->known == (e != NULL),
                 "log %d: producer %lld is known: %d, the log says %d", k, (long long)lm_producer_id(i),
                 p->known, e != NULL);
        if (!e)
            continue;
        bool same = e->producer_epoch == p->epoch && e->batches_count == p->count &&
                    e->txn_first_offset == p->txn_first && e->coordinator_epoch == p->coordinator_epoch &&
                    e->last_timestamp == p->last_time;
        for (int n = 0; same && n < p->count; n++)
            same = e->batches[n].last_sequence == p->batches[n].last_sequence &&
                   e->batches[n].last_offset == p->batches[n].last_offset &&
                   e->batches[n].offset_delta == p->batches[n].offset_delta;
        LM_CHECK(f->run, "producer-state-equal", same,
                 "log %d: producer %lld: epoch %d, %d batches, transaction from %lld, coordinator %d, time "
                 "%lld; the log says epoch %d, %d batches, transaction from %lld, coordinator %d, time %lld",
                 k, (long long)lm_producer_id(i), p->epoch, p->count, (long long)p->txn_first,
                 (int)p->coordinator_epoch, (long long)p->last_time, e->producer_epoch, e->batches_count,
                 (long long)e->txn_first_offset, (int)e->coordinator_epoch, (long long)e->last_timestamp);
    }
}

// ---- transactions -----------------------------------------------------------------------------------------
struct ended {
    int who;
    log_offset first, marker;
    bool commit;
};

static unsigned ended_transactions(const struct lm_book *b, struct ended *out)
{
    log_offset open[LM_PRODUCERS];
    unsigned n = 0;
    memset(open, -1, sizeof(open));
    for (unsigned i = 0; i < b->in_count; i++) {
        const struct lm_batch *x = b->in[i];
        if (x->who < 0 || !x->transactional)
            continue;
        if (!x->control)
            open[x->who] = open[x->who] < 0 ? x->base : open[x->who];
        else if (open[x->who] >= 0)
            out[n++] = (struct ended){x->who, open[x->who], x->base, x->commit};
        if (x->control)
            open[x->who] = -1;
    }
    return n;
}

static void check_transactions(struct lm_life *f, int k)
{
    struct lm_run *r = f->run;
    const struct lm_book *b = &f->books[k];
    struct ended *done = calloc(b->in_count + 1, sizeof(*done));
    unsigned count = ended_transactions(b, done), got_count, seen = 0;
    for (unsigned i = 0; i < count && f->run->verbose; i++)
        lm_note(f->run, "%d ended: who %d %lld..%lld commit %d", k, done[i].who, (long long)done[i].first,
                (long long)done[i].marker, done[i].commit);
    log_offset first_base = b->start;
    (void)lm_bases(f, k, &first_base, 1);
    log_offset surely = first_base > b->history ? first_base : b->history;
    uint64_t span = (uint64_t)(b->end - b->start) + 1;
    log_offset from = b->start + (log_offset)lm_random(r, span), to = from + (log_offset)lm_random(r, span);
    struct plog_aborted *got;
    struct errmsg msg = {""};
    int rc = plog_aborted_in(f->logs[k], from, to, &got, &got_count, &msg);
    LM_CHECK(r, "aborted-transactions-agree", rc == 0, "log %d: %s", k, msg.text);
    for (unsigned i = 0; i < count; i++) {
        if (done[i].commit || done[i].marker < from || done[i].first >= to)
            continue;
        bool next = seen < got_count && got[seen].producer_id == lm_producer_id(done[i].who) &&
                    (got[seen].first_offset == done[i].first ||
                     (done[i].first < surely && got[seen].first_offset <= done[i].marker));
        LM_CHECK(
            r, "aborted-transactions-agree", next || done[i].first < surely,
            "log %d: the transaction %lld..%lld of producer %lld was aborted; asked for %lld..%lld the log "
            "does not tell",
            k, (long long)done[i].first, (long long)done[i].marker, (long long)lm_producer_id(done[i].who),
            (long long)from, (long long)to);
        seen += next;
    }
    LM_CHECK(r, "aborted-transactions-agree", seen == got_count,
             "log %d: of %lld..%lld %u aborted transactions are known, the log tells %u", k, (long long)from,
             (long long)to, seen, got_count);
    mem_free(got);
    // Last stable offset: the oldest transaction that is open, or ended at or above the high watermark.
    log_offset most = b->hw, least = b->hw;
    for (int i = 0; i < LM_PRODUCERS; i++)
        if (b->producers[i].txn_first >= 0 && b->producers[i].txn_first < most)
            most = b->producers[i].txn_first;
    least = most;
    for (unsigned i = 0; i < count; i++) {
        if (done[i].marker < b->hw)
            continue;
        if (done[i].first < least)
            least = done[i].first;
        if (done[i].first < most && done[i].marker >= b->decided_from && done[i].first >= b->history)
            most = done[i].first;
    }
    most = most > b->start ? most : b->start;
    least = least > b->start ? least : b->start;
    log_offset stable = plog_last_stable(f->logs[k], b->hw);
    LM_CHECK(r, "last-stable-offset-agrees", b->hw < b->start || (stable >= least && stable <= most),
             "log %d: with high watermark %lld all below %lld..%lld is stable, the log says %lld", k,
             (long long)b->hw, (long long)least, (long long)most, (long long)stable);
    free(done);
}

// ---- all --------------------------------------------------------------------------------------------------
void lm_check_log(struct lm_life *f, int k)
{
    lm_check_offsets(f, k);
    read_all(f, k);
    lm_check_offsets(f, k);
    check_epochs(f, k);
    check_producers(f, k);
    check_transactions(f, k);
    locate(f, k);
    look_up_time(f, k);
}

void lm_look(struct lm_life *f, int k)
{
    for (int i = 0; i < 3; i++)
        read_one(f, k);
    locate(f, k);
    look_up_time(f, k);
    if (lm_one_in(f->run, 3))
        check_transactions(f, k);
    unsigned open = vfs_faulty_open_files(f->disk);
    unsigned own = 2 + log_journal_exists(f->dir); // with the lock and the sync checkpoint
    LM_CHECK(f->run, "descriptors-and-memory-bounded", open <= LM_FILES_MAX + own,
             "%u files are open, the cache may hold %u", open, LM_FILES_MAX);
}
