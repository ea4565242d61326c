// SPDX-License-Identifier: Apache-2.0
// The list of batches, and the state of producers as it follows from them.
#include "tests/sim/log/lm_book.h"
#include <stdlib.h>
#include <string.h>

void lm_book_init(struct lm_book *b)
{
    *b = (struct lm_book){.epoch = 1, .assigned = -1};
    b->in = calloc(LM_BATCHES_MAX, sizeof(*b->in));
    b->maybe = calloc(LM_BATCHES_MAX, sizeof(*b->maybe));
    lm_book_replay(b, 0, b->producers);
}

void lm_book_fini(struct lm_book *b)
{
    free(b->in);
    free(b->maybe);
}

void lm_book_add(struct lm_run *r, struct lm_book *b, struct lm_batch *x)
{
    LM_CHECK(r, "model", b->in_count < LM_BATCHES_MAX, "too many batches");
    b->in[b->in_count++] = x;
    b->end = x->last + 1;
    b->appended = true;
    b->lost_all = false;
    if (x->who >= 0)
        lm_producer_apply(&b->producers[x->who], x);
}

void lm_book_maybe(struct lm_run *r, struct lm_book *b, struct lm_batch *x)
{
    LM_CHECK(r, "model", b->maybe_count < LM_BATCHES_MAX, "too many batches that may be");
    b->maybe[b->maybe_count++] = x;
}

// All batches from `offset` on leave; those below `gone_from` may come back.
void lm_book_cut(struct lm_run *r, struct lm_book *b, log_offset offset, log_offset gone_from)
{
    unsigned keep = b->in_count;
    while (keep && b->in[keep - 1]->last >= offset)
        keep--;
    for (unsigned i = keep; i < b->in_count; i++)
        if (b->in[i]->base < gone_from)
            lm_book_maybe(r, b, b->in[i]);
    b->in_count = keep;
}

unsigned lm_book_at(const struct lm_book *b, log_offset offset)
{
    unsigned lo = 0, hi = b->in_count;
    while (lo < hi) {
        unsigned mid = lo + (hi - lo) / 2;
        if (b->in[mid]->last < offset)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

bool lm_batch_same(const struct lm_batch *a, const uint8_t *bytes, size_t size)
{
    return a->size == size && memcmp(a->bytes, bytes, size) == 0;
}

// ---- producers --------------------------------------------------------------------------------------------
int64_t lm_producer_id(int who)
{
    return who < LM_IDEMPOTENT ? 7 + who : 20 + who - LM_IDEMPOTENT;
}

int32_t lm_sequence_add(int32_t sequence, int32_t n)
{
    return (int32_t)(((int64_t)sequence + n) & INT32_MAX);
}

void lm_producer_apply(struct lm_producer *p, const struct lm_batch *x)
{
    if (!p->known)
        *p = (struct lm_producer){.known = true,
                                  .loose = p->loose,
                                  .epoch = x->producer_epoch,
                                  .txn_first = -1,
                                  .coordinator_epoch = -1};
    if (p->epoch != x->producer_epoch)
        p->count = 0;
    p->epoch = x->producer_epoch;
    p->last_time = x->max_time;
    p->swept = 0;
    if (x->control) {
        p->coordinator_epoch = x->coordinator_epoch;
        p->txn_first = -1;
        return;
    }
    if (p->count == PRODUCER_BATCHES)
        memmove(p->batches, p->batches + 1, (size_t)--p->count * sizeof(p->batches[0]));
    p->batches[p->count++] = (struct producer_batch_meta){.last_sequence = x->last_sequence,
                                                          .offset_delta = (int32_t)(x->last - x->base),
                                                          .last_offset = x->last,
                                                          .timestamp = x->max_time};
    if (x->transactional && p->txn_first < 0)
        p->txn_first = x->base;
}

void lm_book_replay(const struct lm_book *b, log_offset from, struct lm_producer out[LM_PRODUCERS])
{
    for (int i = 0; i < LM_PRODUCERS; i++)
        out[i] = (struct lm_producer){.known = false,
                                      .loose = b->producers[i].loose,
                                      .txn_first = -1,
                                      .coordinator_epoch = -1,
                                      .last_time = -1};
    for (unsigned i = 0; i < b->in_count; i++)
        if (b->in[i]->who >= 0 && b->in[i]->base >= from)
            lm_producer_apply(&out[b->in[i]->who], b->in[i]);
}

// KIP-98: the five last batches of the epoch are recognised, the next one must follow the last, a newer epoch
// begins at 0, an older one is fenced.
enum producer_verdict lm_producer_verdict(const struct lm_producer *p, const struct producer_batch *x,
                                          struct producer_duplicate *dup)
{
    if (!p->known)
        return PRODUCER_OK;
    for (int i = 0; i < p->count && !x->control && x->producer_epoch == p->epoch; i++) {
        const struct producer_batch_meta *m = &p->batches[i];
        if (m->last_sequence != x->last_sequence ||
            lm_sequence_add(m->last_sequence, -m->offset_delta) != x->base_sequence)
            continue;
        *dup = (struct producer_duplicate){m->last_offset - m->offset_delta, m->last_offset, m->timestamp};
        return PRODUCER_DUPLICATE;
    }
    if (x->producer_epoch < p->epoch)
        return PRODUCER_FENCED;
    if (x->control)
        return PRODUCER_OK;
    int32_t next = x->producer_epoch != p->epoch || p->count == 0
                       ? 0
                       : lm_sequence_add(p->batches[p->count - 1].last_sequence, 1);
    return x->base_sequence == next ? PRODUCER_OK : PRODUCER_OUT_OF_ORDER;
}
