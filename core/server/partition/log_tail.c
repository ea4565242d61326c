// SPDX-License-Identifier: Apache-2.0
// The cache of a leader's uncommitted batches.
#include "core/server/partition/log_tail.h"

#include "core/record/batch.h"

void log_tail_counts_init(struct log_tail_counts *counts, unsigned loops)
{
    counts->loop_max = LOG_TAILS_MAX / (loops < THREAD_SLOTS ? loops : THREAD_SLOTS);
}

void log_tail_drop(struct log_tail *t)
{
    if (t->chunk != NULL) {
        chunk_unref(t->chunk);
        (void)atomic_fetch_sub_explicit(t->counted, 1, memory_order_relaxed);
        *t = (struct log_tail){0};
    }
}

void log_tail_append(struct log_tail *t, struct log_tail_counts *counts, const struct slice *batches,
                     unsigned count)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < count; i++) {
        bytes += batches[i].len;
    }
    if (t->chunk == NULL || bytes > t->chunk->cap - t->len) {
        log_tail_drop(t);
        _Atomic int64_t *tails = &counts->of[thread_slot()].value;
        if (bytes > LOG_TAIL_BYTES_MAX ||
            atomic_load_explicit(tails, memory_order_relaxed) >= counts->loop_max) {
            return;
        }
        (void)atomic_fetch_add_explicit(tails, 1, memory_order_relaxed);
        t->counted = tails;
        t->chunk = chunk_alloc(2 * bytes < LOG_TAIL_BYTES_MAX ? 2 * bytes : LOG_TAIL_BYTES_MAX);
    }
    for (unsigned i = 0; i < count; i++) {
        memcpy(t->chunk->data + t->len, batches[i].data, batches[i].len);
        t->len += batches[i].len;
    }
}

size_t log_tail_find(const struct log_tail *t, log_offset offset)
{
    size_t pos = 0;
    while (pos < t->len && batch_base_offset(t->chunk->data + pos) != offset) {
        pos += batch_size(t->chunk->data + pos);
    }
    return pos;
}
