// SPDX-License-Identifier: Apache-2.0
// The operations of a life: each is done to a log and to its book.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "core/base/mem.h"
#include "core/record/builder.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log_prepare.h"
#include "tests/sim/log/lm_life.h"
#include "tests/sim/log/log_calls.h"

#define RUN_MAX 4 // batches of one append

// ---- batches ----------------------------------------------------------------------------------------------
static void keep(struct lm_life *f, struct lm_batch *x)
{
    if (f->all_count == f->all_cap) {
        f->all_cap = f->all_cap ? f->all_cap * 2 : 64;
        f->all = realloc(f->all, f->all_cap * sizeof(struct lm_batch *));
    }
    f->all[f->all_count++] = x;
}

#define TIME_SPREAD_MS 20 // how far the timestamp of a record can be ahead of the clock

// A batch with the header fields of `like` and random records.
struct lm_batch *lm_batch_make(struct lm_life *f, const struct lm_batch *like, bool large)
{
    struct lm_run *r = f->run;
    struct lm_batch *x = malloc(sizeof(*x));
    *x = *like;
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    o.base_offset = x->base;
    o.epoch = x->epoch;
    o.transactional = x->transactional;
    if (x->who >= 0) {
        o.producer_id = lm_producer_id(x->who);
        o.producer_epoch = x->producer_epoch;
        o.base_sequence = x->first_sequence;
    }
    if (!x->control && f->habits.compressed && lm_one_in(r, 3))
        o.codec = (enum codec)(1 + lm_random(r, CODEC_COUNT - 1));
    struct builder b;
    struct slice out;
    builder_init(&b, &o);
    time_ms time = f->now - (time_ms)lm_random(r, 200);
    int rc;
    x->max_time = -1;
    if (x->control) {
        x->count = 1;
        x->times[0] = x->max_time = time;
        rc = builder_marker(&b, &o, x->commit, x->coordinator_epoch, time, &out);
    } else {
        size_t bytes = large ? 2000 + (size_t)lm_random(r, 6000) : (size_t)lm_random(r, 120);
        uint8_t *value = mem_alloc(bytes + 1);
        uint8_t fill = (uint8_t)lm_random(r, 256);
        for (int i = 0; i < x->count; i++) {
            for (size_t at = 0; at < bytes; at++)
                value[at] = (uint8_t)(fill + at * (size_t)(i + 1));
            x->times[i] = time + (time_ms)lm_random(r, 2 * TIME_SPREAD_MS) - TIME_SPREAD_MS;
            x->max_time = x->times[i] > x->max_time ? x->times[i] : x->max_time;
            builder_append(&b, x->times[i], SLICE_LIT("k"), slice_of(value, bytes), NULL, 0);
        }
        mem_free(value);
        rc = builder_finish(&b, &out, NULL);
    }
    LM_CHECK(r, "model", rc == 0, "cannot build a batch");
    x->size = out.len;
    x->bytes = malloc(out.len);
    memcpy(x->bytes, out.data, out.len);
    builder_fini(&b);
    x->last = x->base + x->count - 1;
    keep(f, x);
    return x;
}

// ---- producers --------------------------------------------------------------------------------------------
static const struct lm_batch *sent_before(struct lm_life *f, const struct lm_book *b, int who)
{
    unsigned back = (unsigned)lm_random(f->run, 7);
    for (unsigned i = b->in_count; i > 0; i--)
        if (b->in[i - 1]->who == who && !b->in[i - 1]->control && back-- == 0)
            return b->in[i - 1];
    return NULL;
}

// What a client of this producer id sends next: mostly what follows, now and then what must be refused.
static void client_draws(struct lm_life *f, const struct lm_book *b, int who, struct lm_batch *x)
{
    struct lm_run *r = f->run;
    const struct lm_producer *p = &b->producers[who];
    unsigned what = (unsigned)lm_random(r, 24);
    x->count = 1 + (int)lm_random(r, LM_RECORDS_MAX);
    x->producer_epoch = p->known ? p->epoch : (int16_t)0;
    x->first_sequence = p->known && p->count ? lm_sequence_add(p->batches[p->count - 1].last_sequence, 1) : 0;
    x->transactional = who >= LM_IDEMPOTENT;
    if (!p->known && what < 6)
        x->first_sequence = INT32_MAX - (int32_t)lm_random(r, 12);
    else if (what == 1)
        x->first_sequence = lm_sequence_add(x->first_sequence, 1 + (int32_t)lm_random(r, 3));
    else if (what == 2 && x->producer_epoch > 0)
        x->producer_epoch--;
    else if (what == 3)
        x->producer_epoch++;
    else if (what == 4) {
        x->producer_epoch++;
        x->first_sequence = 0;
    } else if (what < 9) {
        const struct lm_batch *old = sent_before(f, b, who);
        if (old) {
            x->producer_epoch = old->producer_epoch;
            x->first_sequence = old->first_sequence;
            x->count = old->count;
        }
    }
    if (x->transactional && p->known && lm_one_in(r, p->txn_first >= 0 ? 3 : 12)) { // it ends
        x->control = true;
        x->commit = lm_one_in(r, 2);
        x->coordinator_epoch = 1 + (int32_t)lm_random(r, 4);
        x->producer_epoch = (int16_t)(p->epoch + (lm_one_in(r, 4) ? 1 : 0));
        if (f->habits.old_markers && p->epoch > 0 && lm_one_in(r, 3))
            x->producer_epoch = (int16_t)lm_random(r, (uint64_t)p->epoch);
        x->first_sequence = -1;
        x->count = 1;
    }
    x->last_sequence = x->control ? -1 : lm_sequence_add(x->first_sequence, x->count - 1);
}

// May the batch be appended, as the log says? The book must say the same.
static bool is_let_in(struct lm_life *f, int k, const struct lm_batch *x)
{
    const struct lm_producer *p = &f->books[k].producers[x->who];
    struct producer_batch pb = {.producer_id = lm_producer_id(x->who),
                                .producer_epoch = x->producer_epoch,
                                .base_sequence = x->first_sequence,
                                .last_sequence = x->last_sequence,
                                .base_offset = x->base,
                                .last_offset = x->base + x->count - 1,
                                .transactional = x->transactional,
                                .control = x->control};
    struct producer_duplicate got = {-1, -1, -1}, wanted = {-1, -1, -1};
    enum producer_verdict says = plog_check_producer(f->logs[k], &pb, &got);
    enum producer_verdict is = lm_producer_verdict(p, &pb, &wanted);
    if (log_dir_is_offline(f->dir))
        return false;
    LM_CHECK(f->run, "no-duplicate-from-idempotent-producer",
             says == is && got.base_offset == wanted.base_offset && got.last_offset == wanted.last_offset,
             "producer %lld epoch %d sequence %d..%d: the log says %d (offsets %lld..%lld), it is %d "
             "(%lld..%lld)",
             (long long)pb.producer_id, pb.producer_epoch, pb.base_sequence, pb.last_sequence, (int)says,
             (long long)got.base_offset, (long long)got.last_offset, (int)is, (long long)wanted.base_offset,
             (long long)wanted.last_offset);
    return says == PRODUCER_OK;
}

// ---- append -----------------------------------------------------------------------------------------------
static struct lm_batch *compose(struct lm_life *f, int k, log_offset base, unsigned *used)
{
    struct lm_run *r = f->run;
    const struct lm_book *b = &f->books[k];
    struct lm_batch x = {
        .base = base, .epoch = b->epoch, .who = -1, .producer_epoch = -1, .first_sequence = -1};
    if (!lm_one_in(r, 3)) {
        x.who = (int)lm_random(r, LM_PRODUCERS);
        if (*used & 1u << x.who)
            return NULL;
        *used |= 1u << x.who;
        client_draws(f, b, x.who, &x);
        if (!is_let_in(f, k, &x))
            return NULL;
    } else {
        x.count = 1 + (int)lm_random(r, LM_RECORDS_MAX);
    }
    return lm_batch_make(f, &x, !x.control && f->habits.large && lm_one_in(r, 20));
}

static unsigned compose_run(struct lm_life *f, int k, struct lm_batch *run[RUN_MAX])
{
    unsigned n = 0, used = 0, wanted = 1 + (unsigned)lm_random(f->run, RUN_MAX);
    log_offset next = f->books[k].end;
    for (unsigned i = 0; i < wanted; i++) {
        struct lm_batch *x = compose(f, k, next, &used);
        if (!x)
            continue;
        run[n++] = x;
        next = x->last + 1;
    }
    return n;
}

// Behind each other in one block of memory, as a request has them, or each in its own.
static void lay_out(struct lm_life *f, struct lm_batch *const *run, unsigned n, struct slice *out,
                    uint8_t **block)
{
    size_t size = 0, at = 0;
    for (unsigned i = 0; i < n; i++)
        size += run[i]->size;
    *block = lm_one_in(f->run, 2) ? mem_alloc(size) : NULL;
    for (unsigned i = 0; i < n; i++) {
        out[i] = slice_of(*block ? *block + at : run[i]->bytes, run[i]->size);
        if (*block)
            memcpy(*block + at, run[i]->bytes, run[i]->size);
        at += run[i]->size;
    }
}

static void check_appended(struct lm_life *f, int k, struct lm_batch *const *run, unsigned n,
                           const struct plog_append_result *got)
{
    LM_CHECK(f->run, "offsets-dense",
             got->first_offset == run[0]->base && got->last_offset == run[n - 1]->last,
             "appended %lld..%lld, the log says %lld..%lld", (long long)run[0]->base,
             (long long)run[n - 1]->last, (long long)got->first_offset, (long long)got->last_offset);
    bool due = plog_end_offset(f->logs[k]) - plog_durable_offset(f->logs[k]) >= f->config.flush_messages;
    LM_CHECK(f->run, "acked-is-durable", got->flush_due == due, "flush due %d, the log says %d", due,
             got->flush_due);
}

int lm_op_append(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_batch *run[RUN_MAX];
    struct slice pieces[RUN_MAX];
    uint8_t *block;
    struct lm_book *b = &f->books[k];
    unsigned n = compose_run(f, k, run);
    lm_note(f->run, "%d append %u at %lld..%lld epoch %d", k, n, (long long)b->end,
            (long long)(n ? run[n - 1]->last : b->end - 1), (int)b->epoch);
    if (n == 0)
        return 0;
    lay_out(f, run, n, pieces, &block);
    struct plog_append_result got;
    int rc =
        plog_append(f->logs[k], pieces, n, lm_one_in(f->run, 4) ? PLOG_AS_FOLLOWER : 0, f->now, &got, msg);
    mem_free(block);
    if (rc == 0) {
        check_appended(f, k, run, n, &got);
        lm_check_recovered(f, k);
    }
    for (unsigned i = 0; i < n; i++) {
        if (rc == 0)
            lm_book_add(f->run, b, run[i]);
        else if (rc != ERR_OFFLINE)
            lm_book_maybe(f->run, b, run[i]);
    }
    if (rc && n > 1)
        b->assigned = -1;
    if (rc == ERR_NOSPACE && !lm_ends(f) && n > 1) // a part before a roll may have been cut off again
        lm_adopt_producers(f, k, b->snapshots_lost);
    if (rc == 0 && got.flush_due) // the answer waits for it
        rc = lm_op_flush(f, k, msg);
    return rc;
}

void lm_op_refused(struct lm_life *f, int k)
{
    struct lm_batch x = {.base = f->books[k].end,
                         .epoch = f->books[k].epoch,
                         .who = -1,
                         .producer_epoch = -1,
                         .first_sequence = -1,
                         .count = 1};
    struct slice piece;
    struct plog_append_result got;
    struct errmsg msg;
    const struct lm_batch *made = lm_batch_make(f, &x, false);
    piece = slice_of(made->bytes, made->size);
    int rc = plog_append(f->logs[k], &piece, 1, 0, f->now, &got, &msg);
    LM_CHECK(f->run, "an-error-is-a-state", rc == ERR_OFFLINE,
             "a directory that is offline answers an append with: %s", err_text(rc));
}

// ---- flush ------------------------------------------------------------------------------------------------
// The first `upto` of what might have come back cannot any more: the cuts are on the disk.
static void forget_maybe(struct lm_book *b, unsigned upto)
{
    memmove(b->maybe, b->maybe + upto, (b->maybe_count - upto) * sizeof(struct lm_batch *));
    b->maybe_count -= upto;
}

// What falls into a flush. Gives whether it may be a truncation: then the flush's word is worth nothing.
static bool cut_in(struct lm_life *f, int k, int *rc, struct errmsg *msg)
{
    uint64_t what = lm_random(f->run, 8);
    if (what < 3)
        *rc = what < 2 ? lm_op_truncate(f, k, msg) : lm_op_empty(f, k, msg);
    if (what == 3)
        *rc = lm_op_roll(f, k, msg);
    if (what == 4 && !lm_excused(f)) {
        f->fatal = true;
        vfs_faulty_fail(f->disk, VFS_CALL_ANY, 1 + lm_random(f->run, 6), LM_ERR_END, true, false);
    }
    if (what >= 5 && !lm_excused(f)) { // a part of it is written, and cut off again
        vfs_faulty_fail(f->disk, VFS_CALL_WRITE, 1, ERR_NOSPACE, false, true);
        *rc = lm_op_append(f, k, msg);
    }
    return what < 3;
}

// In three parts, with appends in between.
static int flush_apart(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    struct plog_flush fl;
    unsigned maybe = b->maybe_count;
    log_offset end = b->end;
    if (!plog_flush_begin(f->logs[k], &fl))
        return 0;
    lm_note(f->run, "%d flush begun up to %lld", k, (long long)fl.up_to);
    b->appended = false;
    int rc = 0, unanswered = 0;
    struct log_config *c = plog_config(f->logs[k]);
    bool lazy = c->flush_messages == INT64_MAX; // else an append flushes itself
    if (lazy && lm_one_in(f->run, 2))
        unanswered = lm_op_append(f, k, msg);
    bool cut = f->habits.cut_in && unanswered == 0 && cut_in(f, k, &unanswered, msg);
    if (lm_one_in(f->run, 3)) {
        if (fl.result == 0)
            fl.result = log_dir_sync_all(f->dir, msg);
    } else {
        (void)plog_flush_run(&fl, msg);
    }
    if (lazy && unanswered == 0 && lm_one_in(f->run, 4))
        unanswered = lm_op_append(f, k, msg);
    log_offset up_to = fl.up_to;
    rc = plog_flush_end(&fl, msg);
    if (rc) {
        b->appended = true;
        return rc;
    }
    if (unanswered || cut) // an append that failed cuts, and a cut takes the flush's word away
        return unanswered;
    b->durable = up_to > b->durable ? up_to : b->durable;
    if (up_to == end)
        forget_maybe(b, maybe);
    log_offset reached =
        fl.scope == PLOG_FLUSH_WHOLE ? plog_recovery_point(f->logs[k]) : plog_durable_offset(f->logs[k]);
    LM_CHECK(f->run, "acked-is-durable", reached >= up_to, "flushed up to %lld, but the log says %lld",
             (long long)up_to, (long long)reached);
    return 0;
}

static int flush(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    lm_note(f->run, "%d flush, end %lld durable %lld", k, (long long)b->end, (long long)b->durable);
    if (lm_one_in(f->run, 3))
        return flush_apart(f, k, msg);
    int rc = plog_flush_all(f->logs[k], msg);
    if (rc)
        return rc;
    b->durable = b->end;
    b->flushed = b->flushed || b->in_count > 0;
    b->old_world = false;
    b->start_max = b->start;
    forget_maybe(b, b->maybe_count);
    b->appended = false;
    LM_CHECK(f->run, "acked-is-durable", plog_recovery_point(f->logs[k]) == b->end,
             "flushed, but the recovery point is %lld of %lld", (long long)plog_recovery_point(f->logs[k]),
             (long long)b->end);
    if (!lm_ends(f) && vfs_faulty_lost(f->disk) == 0)
        lm_check_flushed(f, k);
    return 0;
}

static int free_journal(struct lm_life *f, struct errmsg *msg)
{
    int rc = 0;
    for (int k = 0; k < LM_LOGS && rc == 0; k++)
        if (log_journal_is_needed_by(f->logs[k]))
            rc = flush(f, k, msg);
    return rc ? rc : log_journal_review(f->dir, msg);
}

// As a broker's group sync does it.
static int commit(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    enum journal_step step = log_journal_add(f->logs[k], JOURNAL_SYNC_BYTES_MAX);
    if (step == JOURNAL_MISSING &&
        log_journal_create(f->dir, JOURNAL_BYTES_MIN, lm_random(f->run, UINT64_MAX), msg) == 0)
        step = log_journal_add(f->logs[k], JOURNAL_SYNC_BYTES_MAX);
    if (step != JOURNAL_ADDED)
        return flush(f, k, msg);
    lm_note(f->run, "%d commit, end %lld durable %lld", k, (long long)b->end, (long long)b->durable);
    int rc = log_journal_write(f->dir, msg);
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    log_journal_settle(f->logs[k]);
    LM_CHECK(f->run, "acked-is-durable", plog_durable_offset(f->logs[k]) == b->end,
             "committed, but %lld of %lld is durable", (long long)plog_durable_offset(f->logs[k]),
             (long long)b->end);
    b->durable = b->end;
    if (lm_one_in(f->run, 4))
        return log_synced_sync(f->dir, msg);
    return log_journal_is_filling(f->dir) && lm_one_in(f->run, 3) ? free_journal(f, msg) : 0;
}

int lm_op_flush(struct lm_life *f, int k, struct errmsg *msg)
{
    return f->habits.journal && !lm_one_in(f->run, 6) ? commit(f, k, msg) : flush(f, k, msg);
}

// ---- truncation -------------------------------------------------------------------------------------------
static void after_cut(struct lm_life *f, int k, log_offset end)
{
    struct lm_book *b = &f->books[k];
    b->end = end;
    b->durable = b->durable < end ? b->durable : end;
    b->hw = b->hw < end ? b->hw : end;
    b->hw_saved = b->hw_saved < b->hw ? b->hw_saved : b->hw; // a roll may write checkpoints
    b->decided_from = end;
    b->epoch++;
    b->assigned = -1;
}

static void emptied(struct lm_life *f, int k, log_offset offset, int rc)
{
    struct lm_book *b = &f->books[k];
    bool no_segment = rc == ERR_NOSPACE && !lm_ends(f) && !log_dir_is_offline(f->dir);
    bool done = no_segment || (rc == 0 && !lm_ends(f));
    b->start_max = offset > b->start_max ? offset : b->start_max;
    b->hw_tried = b->hw_tried > offset ? b->hw_tried : offset;
    if (!done) { // any beginning of it may be left, or nothing
        b->lost_all = true;
        return;
    }
    b->in_count = b->maybe_count = 0;
    b->start = b->history = b->floor = offset;
    b->start_saved = b->start_saved < offset ? b->start_saved : offset;
    after_cut(f, k, offset);
    b->durable = b->hw = offset;
    b->hw_saved = b->hw_saved < offset ? b->hw_saved : offset;
    lm_book_replay(b, b->history, b->producers);
    if (no_segment) { // it is empty, but where it begins is not on the disk
        b->durable = b->start_saved = b->hw_saved = 0;
        b->lost_all = true;
    }
}

int lm_op_truncate(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    log_offset offset = b->start + 1 + (log_offset)lm_random(f->run, (uint64_t)(b->end - b->start) + 2);
    if (lm_one_in(f->run, 2) && b->end - b->start > 12)
        offset = b->end - (log_offset)lm_random(f->run, 12);
    log_offset bases[256], next = INT64_MAX;
    unsigned count = lm_bases(f, k, bases, 256), at = lm_book_at(b, offset);
    for (unsigned i = count; i > 0 && bases[i - 1] > offset; i--)
        next = bases[i - 1];
    log_offset end = at < b->in_count && b->in[at]->base < offset ? b->in[at]->base : offset;
    lm_note(f->run, "%d truncate to %lld of %lld..%lld", k, (long long)offset, (long long)b->start,
            (long long)b->end);
    bool nothing = offset >= b->end, all = end < b->start;
    int rc = plog_truncate_to(f->logs[k], offset, msg);
    if (nothing || rc == ERR_OFFLINE)
        return rc;
    bool done = rc == 0 && !lm_ends(f);
    if (all) {
        emptied(f, k, b->start, rc);
        return rc;
    }
    lm_book_cut(f->run, b, end, done ? next : INT64_MAX);
    after_cut(f, k, end);
    if (done)
        lm_adopt_producers(f, k, b->snapshots_lost);
    return rc;
}

int lm_op_empty(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    log_offset offset = b->start + (log_offset)lm_random(f->run, (uint64_t)(b->end - b->start) + 20);
    if (b->in_count == 0)
        return 0;
    lm_note(f->run, "%d empty and begin at %lld, was %lld..%lld", k, (long long)offset, (long long)b->start,
            (long long)b->end);
    int rc = plog_truncate_fully(f->logs[k], offset, msg);
    if (rc != ERR_OFFLINE)
        emptied(f, k, offset, rc);
    return rc;
}

// ---- start and retention ----------------------------------------------------------------------------------
int lm_op_start(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    log_offset to = b->start + (log_offset)lm_random(f->run, (uint64_t)(b->end - b->start) + 2);
    lm_note(f->run, "%d start to %lld of %lld..%lld", k, (long long)to, (long long)b->start,
            (long long)b->end);
    int rc = plog_advance_start(f->logs[k], to, msg);
    if (rc == ERR_RANGE && to > b->end)
        return 0;
    if (rc)
        return rc;
    LM_CHECK(f->run, "offsets-dense", to <= b->end, "the start went above the end");
    b->start = to > b->start ? to : b->start;
    b->start_max = b->start_max > b->start ? b->start_max : b->start;
    if (b->hw < b->start) {
        b->hw = b->start;
        plog_set_high_watermark(f->logs[k], b->hw);
        b->hw_tried = b->hw > b->hw_tried ? b->hw : b->hw_tried;
    }
    return 0;
}

struct lm_piece {
    log_offset base, end;
    uint64_t size;
    time_ms newest;
};

// The first segment that stays, by the rules: log start, then time, then size; nothing above the high
// watermark, and of the last one only time can take what is in it.
static log_offset first_kept(struct lm_life *f, int k, log_offset hw)
{
    const struct lm_book *b = &f->books[k];
    const struct log_config *c = plog_config(f->logs[k]);
    static struct lm_piece p[256];
    log_offset bases[256];
    unsigned count = lm_bases(f, k, bases, 256), at = 0;
    uint64_t size = 0;
    for (unsigned i = 0; i < count; i++) {
        p[i] = (struct lm_piece){bases[i], i + 1 < count ? bases[i + 1] : b->end, 0, -1};
        for (; at < b->in_count && b->in[at]->base < p[i].base; at++)
            ;
        for (; at < b->in_count && b->in[at]->base < p[i].end; at++) {
            p[i].size += b->in[at]->size;
            p[i].newest = b->in[at]->max_time > p[i].newest ? b->in[at]->max_time : p[i].newest;
        }
        size += p[i].size;
    }
    unsigned n = 0;
    for (; n + 1 < count && p[n + 1].base <= b->start && p[n].end <= hw; n++)
        size -= p[n].size;
    for (; c->retention_ms >= 0 && n < count && p[n].size > 0 && p[n].end <= hw &&
           f->now - p[n].newest > c->retention_ms;
         n++)
        size -= p[n].size;
    for (; c->retention_bytes >= 0 && n + 1 < count && p[n].end <= hw &&
           size - p[n].size >= (uint64_t)c->retention_bytes;
         n++)
        size -= p[n].size;
    return count == 0 ? -1 : n < count ? p[n].base : b->end;
}

int lm_op_retain(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    log_offset flushed = plog_recovery_point(f->logs[k]); // a replay needs the log to reach it
    bool waits = log_journal_is_needed_by(f->logs[k]) && flushed < b->hw;
    log_offset kept = first_kept(f, k, waits ? flushed : b->hw);
    lm_note(f->run, "%d retain, %lld..%lld hw %lld, first kept %lld", k, (long long)b->start,
            (long long)b->end, (long long)b->hw, (long long)kept);
    struct plog_pending_deletion pending;
    bool below_only = lm_one_in(f->run, 8);
    int rc = below_only ? plog_drop_below_start(f->logs[k], &pending, msg)
                        : plog_retain(f->logs[k], f->now, b->hw, &pending, msg);
    if (lm_one_in(f->run, 2))
        plog_pending_deletion_remove(&pending);
    else
        plog_pending_deletion_fini(&pending);
    if (rc == ERR_OFFLINE)
        return rc;
    log_offset start = plog_start_offset(f->logs[k]), is = kept > b->start ? kept : b->start;
    if (rc == 0 && !below_only && !lm_ends(f))
        LM_CHECK(f->run, "retention-takes-what-it-may", start == is,
                 "retention moved the start to %lld, not %lld", (long long)start, (long long)is);
    LM_CHECK(f->run, "retention-takes-what-it-may", start >= b->start && start <= is,
             "retention moved the start from %lld to %lld, not %lld", (long long)b->start, (long long)start,
             (long long)is);
    b->start = start;
    b->start_max = start > b->start_max ? start : b->start_max;
    return rc;
}

// ---- the rest ---------------------------------------------------------------------------------------------
int lm_op_roll(struct lm_life *f, int k, struct errmsg *msg)
{
    if (lm_one_in(f->run, 6)) {
        lm_note(f->run, "%d make it real", k);
        return plog_materialize(f->logs[k], f->now, msg);
    }
    lm_note(f->run, "%d roll at %lld", k, (long long)f->books[k].end);
    return lm_one_in(f->run, 2) ? plog_roll(f->logs[k], f->now, msg)
                                : plog_roll_if_old_unlocking(f->logs[k], f->now, NULL, msg);
}

int lm_op_checkpoint(struct lm_life *f, struct errmsg *msg)
{
    bool hw_only = lm_one_in(f->run, 3);
    lm_note(f->run, "checkpoint%s", hw_only ? " of high watermarks" : "");
    int rc = hw_only ? log_dir_checkpoint_hw(f->dir, msg) : log_dir_checkpoint(f->dir, msg);
    for (int k = 0; k < LM_LOGS && rc; k++) // some may be written
        f->books[k].hw_saved = f->books[k].hw_saved < f->books[k].hw ? f->books[k].hw_saved : f->books[k].hw;
    for (int k = 0; k < LM_LOGS && rc == 0; k++) {
        struct lm_book *b = &f->books[k];
        char path[LM_LINE_BYTES];
        log_offset first = -1;
        plog_path(f->logs[k], path, sizeof(path));
        if (!vfs_faulty_exists(f->disk, path))
            continue;
        b->hw_saved = b->hw;
        if (hw_only)
            continue;
        (void)lm_bases(f, k, &first, 1);
        log_offset flushed = plog_recovery_point(f->logs[k]); // a replay needs the log to reach it
        b->start_saved = log_journal_is_needed_by(f->logs[k]) && flushed < b->start ? flushed : b->start;
        b->start_named = b->start_saved != first;
    }
    return rc;
}

int lm_op_watermark(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    b->hw += (log_offset)lm_random(f->run, (uint64_t)(b->end - b->hw) + 1);
    b->hw_tried = b->hw > b->hw_tried ? b->hw : b->hw_tried;
    lm_note(f->run, "%d high watermark %lld of %lld", k, (long long)b->hw, (long long)b->end);
    plog_set_high_watermark(f->logs[k], b->hw);
    return 0;
}

int lm_op_config(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_run *r = f->run;
    struct log_config *c = log_config_new(&f->config);
    c->segment_bytes = 600 + (int64_t)lm_random(r, 6000);
    c->index_interval_bytes = 50 + (int64_t)lm_random(r, 900);
    c->retention_bytes = lm_one_in(r, 3) ? -1 : 2000 + (int64_t)lm_random(r, 20000);
    c->retention_ms = lm_one_in(r, 3) ? -1 : 500 + (int64_t)lm_random(r, 50000);
    c->segment_ms = lm_one_in(r, 2) ? c->segment_ms : 300 + (int64_t)lm_random(r, 4000);
    lm_note(r, "%d config: segment %lld bytes, interval %lld, retention %lld bytes %lld ms", k,
            (long long)c->segment_bytes, (long long)c->index_interval_bytes, (long long)c->retention_bytes,
            (long long)c->retention_ms);
    plog_set_config(f->logs[k], c);
    log_config_unref(c);
    return 0;
}

// A producer's silence begins at its last write at the earliest, and at the next sweep at the latest.
int lm_op_expire(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    unsigned wanted = 0, gone = 0;
    if (!plog_is_loaded(f->logs[k]))
        return 0;
    gone = plog_expire_producers(f->logs[k], f->now);
    for (int i = 0; i < LM_PRODUCERS; i++) {
        struct lm_producer *p = &b->producers[i];
        if (!p->known || p->txn_first >= 0)
            continue;
        time_ms until = f->now - f->config.producer_expiration_ms;
        bool is_kept = producer_states_find(plog_producers(f->logs[k]), lm_producer_id(i)) != NULL;
        p->swept = p->swept ? p->swept : f->now;
        LM_CHECK(f->run, "producer-state-equal",
                 is_kept ? p->swept > until : p->last_time <= until + TIME_SPREAD_MS,
                 "log %d: producer %lld wrote at %lld and was swept at %lld; at %lld it is kept: %d", k,
                 (long long)lm_producer_id(i), (long long)p->last_time, (long long)p->swept,
                 (long long)f->now, is_kept);
        if (is_kept)
            continue;
        *p = (struct lm_producer){.loose = true, .txn_first = -1, .coordinator_epoch = -1, .last_time = -1};
        wanted++;
    }
    lm_note(f->run, "%d forget old producers: %u", k, gone);
    LM_CHECK(f->run, "producer-state-equal", gone == wanted, "%u producers were forgotten, %u are old enough",
             gone, wanted);
    return 0;
}

int lm_op_assign(struct lm_life *f, int k, struct errmsg *msg)
{
    struct lm_book *b = &f->books[k];
    b->epoch += 1 + (leader_epoch)lm_random(f->run, 2);
    lm_note(f->run, "%d epoch %d begins at %lld", k, (int)b->epoch, (long long)b->end);
    int rc = plog_assign_epoch(f->logs[k], b->epoch, b->end, msg);
    if (rc == 0)
        b->assigned = b->epoch;
    return rc;
}

int lm_op_delete(struct lm_life *f, int k, struct errmsg *msg)
{
    char hex[33];
    for (int i = 0; i < 4; i++)
        (void)snprintf(hex + 8 * i, 9, "%08x", (unsigned)lm_random(f->run, UINT32_MAX));
    lm_note(f->run, "%d delete %lld..%lld, and a new topic of that name", k, (long long)f->books[k].start,
            (long long)f->books[k].end);
    int rc = plog_delete(f->logs[k], hex, msg);
    f->logs[k] = NULL;
    f->deleting[k] = rc || lm_ends(f);
    if (f->deleting[k])
        return rc;
    lm_check_deleted(f, k);
    lm_book_anew(f, k);
    if (lm_one_in(f->run, 2))
        (void)log_dir_remove_pending(f->dir, NULL, NULL);
    return lm_create_log(f, k, msg);
}
