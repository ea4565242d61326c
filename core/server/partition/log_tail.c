// SPDX-License-Identifier: Apache-2.0
// Keeps a replica's newest batches in one chunk, and starts another with the newest of them when it is full.
#include "core/server/partition/log_tail.h"

#include "core/record/batch.h"
#include "storage/log/log_damage.h"

#define ALL_BYTES_MAX (256 << 20) // of a broker
#define BUDGET_PARTS 8            // the tails take at most one of these
#define KEEP_BYTES_MAX (128U << 10)
#define KEEP_DECAY 16 // each new chunk lowers `keep` by this part of it

void log_tails_init(struct log_tails *all, unsigned loops, struct budget_share *budget)
{
    int64_t bytes =
        budget && budget->limit / BUDGET_PARTS < ALL_BYTES_MAX ? budget->limit / BUDGET_PARTS : ALL_BYTES_MAX;
    all->loop_bytes_max = bytes / (loops < THREAD_SLOTS ? loops : THREAD_SLOTS);
    all->budget = budget;
}

bool log_tails_charge(struct log_tails *all)
{
    int64_t bytes = 0;
    for (unsigned i = 0; i < THREAD_SLOTS; i++)
        bytes += atomic_load_explicit(&all->of[i].value, memory_order_relaxed);
    budget_add(all->budget, bytes - all->charged);
    all->charged = bytes;
    return atomic_load(&all->listed) != NULL;
}

void log_tails_list(struct log_tails *all, struct log_tail *t)
{
    struct log_tail *head = atomic_load(&all->listed);
    do
        t->next = head;
    while (!atomic_compare_exchange_weak(&all->listed, &head, t));
}

void log_tail_drop(struct log_tail *t)
{
    if (t->chunk == NULL)
        return;
    (void)atomic_fetch_sub_explicit(t->counted, (int64_t)t->chunk->cap, memory_order_relaxed);
    chunk_unref(t->chunk);
    t->chunk = NULL;
    t->len = t->recent = 0;
}

void log_tail_sweep(struct log_tail *t)
{
    if (!t->is_fresh) {
        t->is_read |= t->chunk != NULL; // its readers may be waiting for the next batch
        log_tail_drop(t);
    }
    t->is_fresh = false;
}

// Replaces the chunk by one with its newest batches and room for `bytes`, or by none.
static void renew(struct log_tail *t, struct log_tails *all, size_t bytes)
{
    uint32_t from = 0;
    while (t->len - from > t->keep)
        from += (uint32_t)batch_size(t->chunk->data + from);
    uint32_t kept = t->len - from;
    size_t cap = bytes + (2 * (size_t)t->keep > bytes ? 2 * (size_t)t->keep : bytes);
    _Atomic int64_t *counted = &all->of[thread_slot()].value;
    int64_t freed = t->chunk != NULL && t->counted == counted ? (int64_t)t->chunk->cap : 0;
    int64_t room = all->loop_bytes_max - atomic_load_explicit(counted, memory_order_relaxed) + freed;
    struct chunk *next = t->is_read && 2 * (int64_t)cap <= room ? chunk_alloc(cap) : NULL; // it is rounded up
    if (next != NULL && t->chunk != NULL)
        memcpy(next->data, t->chunk->data + from, kept);
    log_tail_drop(t);
    if (next == NULL)
        return;
    (void)atomic_fetch_add_explicit(counted, (int64_t)next->cap, memory_order_relaxed);
    t->chunk = next;
    t->counted = counted;
    t->len = kept;
    t->keep -= t->keep / KEEP_DECAY;
    t->is_read = false;
}

void log_tail_append(struct log_tail *t, struct log_tails *all, const struct partition_log *log,
                     const struct slice *pieces, unsigned count)
{
    if (t->chunk == NULL && !t->is_read)
        return;
    size_t bytes = 0;
    for (unsigned i = 0; i < count; i++)
        bytes += pieces[i].len;
    if (bytes == 0)
        return;
    if (bytes > LOG_TAIL_APPEND_BYTES_MAX || t->generation != plog_generation(log) ||
        t->end != batch_base_offset(pieces[0].data))
        log_tail_drop(t);
    if (bytes <= LOG_TAIL_APPEND_BYTES_MAX && (t->chunk == NULL || bytes > t->chunk->cap - t->len))
        renew(t, all, bytes);
    for (unsigned i = 0; i < count && t->chunk != NULL; i++) {
        memcpy(t->chunk->data + t->len, pieces[i].data, pieces[i].len);
        t->len += (uint32_t)pieces[i].len;
    }
    t->end = plog_end_offset(log);
    t->generation = plog_generation(log);
    t->is_fresh = true;
}

// A damaged log must answer for itself, so that all its readers get the same.
static bool is_valid(const struct log_tail *t, const struct partition_log *log)
{
    return t->chunk != NULL && plog_is_loaded(log) && t->generation == plog_generation(log) &&
           t->end == plog_end_offset(log) && !plog_is_damaged(log);
}

bool log_tail_read(struct log_tail *t, const struct partition_log *log, const struct plog_read_args *args,
                   struct plog_range *out)
{
    if (!is_valid(t, log) || args->offset < batch_base_offset(t->chunk->data) || args->offset >= t->end)
        return false;
    const uint8_t *data = t->chunk->data;
    uint32_t pos = batch_base_offset(data + t->recent) <= args->offset ? t->recent : 0;
    while (batch_last_offset(data + pos) < args->offset)
        pos += (uint32_t)batch_size(data + pos);
    t->recent = pos;
    t->is_read = true;
    *out = (struct plog_range){.pos = pos, .next_offset = args->bound};
    for (log_offset next = args->offset; pos < t->len && batch_last_offset(data + pos) < args->bound;) {
        size_t size = batch_size(data + pos);
        out->limited = out->len + size > args->max_bytes && !(out->len == 0 && args->min_one);
        if (out->limited) {
            out->next_offset = next;
            break;
        }
        next = batch_next_offset(data + pos);
        out->len += size;
        pos += (uint32_t)size;
    }
    out->limited |= out->len > args->max_bytes;
    return out->len > 0;
}

void log_tail_note_reader(struct log_tail *t, size_t bytes)
{
    if (bytes > KEEP_BYTES_MAX)
        return;
    t->is_read = true;
    if (bytes == 0 || t->chunk == NULL)
        return;
    size_t keep = 2 * (bytes > t->keep ? bytes : t->keep);
    t->keep = (uint32_t)(keep < KEEP_BYTES_MAX ? keep : KEEP_BYTES_MAX);
}
