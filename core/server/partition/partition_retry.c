// SPDX-License-Identifier: Apache-2.0
// Compares a batch with the foreign one that it seems to repeat or to follow.
#include "core/server/partition/partition_retry.h"

#include "core/base/mem.h"
#include "core/metadata/producer_range.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_priv.h"
#include "storage/repair/log_verify.h"

// A producer that comes over from the other site also writes to topics that were never mirrored.
static bool is_on_mirror_site(const struct partition *p)
{
    return p->mirror != NULL || (p->env != NULL && atomic_load(&p->env->has_own_ids));
}

bool partition_may_hold_foreign_batches(const struct partition *p)
{
    return is_on_mirror_site(p) || p->adoption.copy_end > 0 || p->adoption.undo_epoch > 0;
}

// `dup` is the stored batch with the sequence of `batch`.
static bool may_be_of_namesake(const struct partition *p, const uint8_t *batch,
                               const struct producer_duplicate *dup)
{
    return dup->last_offset < p->adoption.copy_end || partition_precedes_undo_locked(p, dup->last_offset) ||
           (is_on_mirror_site(p) && batch_producer_id(batch) < PRODUCER_SHARED_END);
}

// By mem_alloc. NULL unless the local log has that batch as it was appended.
static uint8_t *read_stored(struct partition *p, const struct producer_duplicate *dup)
{
    struct plog_read_args args = {
        .offset = dup->base_offset, .bound = dup->last_offset + 1, .max_bytes = 1, .min_one = true};
    struct slice batch = SLICE_NULL;
    bool found =
        plog_read_verified(p->log, &args, NULL, &batch, NULL) == 0 && batch.len >= BATCH_HEADER_BYTES;
    uint8_t *stored = (uint8_t *)(uintptr_t)batch.data;
    if (found && batch_base_offset(stored) == dup->base_offset &&
        batch_count(stored) == dup->last_offset - dup->base_offset + 1 && !batch_has_delete_horizon(stored))
        return stored;
    mem_free(stored);
    return NULL;
}

static struct slice records_of(const uint8_t *batch)
{
    return slice_of(batch + BATCH_HEADER_BYTES, batch_size(batch) - BATCH_HEADER_BYTES);
}

// Retention or compaction may have taken the stored records, or the topic has recompressed them. Then only
// the max timestamps can be compared. LogAppendTime changes that timestamp, so such a topic refuses the
// retry: its producer may then repeat a record, but loses none.
static bool is_retry(struct partition *p, const uint8_t *batch, const struct producer_duplicate *dup)
{
    if (!may_be_of_namesake(p, batch, dup))
        return true;
    uint8_t *stored = read_stored(p, dup);
    bool is_same = dup->timestamp == batch_max_timestamp(batch);
    if (stored != NULL && batch_codec(stored) == batch_codec(batch))
        is_same = batch_base_timestamp(stored) == batch_base_timestamp(batch) &&
                  slice_equal(records_of(stored), records_of(batch));
    mem_free(stored);
    return is_same;
}

// Whether all that the log has of this producer is from before an undo.
static bool is_first_since_undo(const struct partition *p, const struct producer_entry *producer)
{
    return producer != NULL && producer->batches_count > 0 &&
           partition_precedes_undo_locked(p, producer->batches[producer->batches_count - 1].last_offset);
}

// A producer that has begun at 0 again after an undo comes to the sequences of its batches from before the
// undo, which the log still remembers. Its batch is new if it follows the producer's last one.
static bool goes_on_since_undo(const struct partition *p, const struct producer_entry *producer,
                               const struct producer_batch *b, const struct producer_duplicate *dup)
{
    return partition_precedes_undo_locked(p, dup->last_offset) &&
           (int64_t)producer->batches[producer->batches_count - 1].last_sequence + 1 == b->base_sequence;
}

struct foreign_verdict partition_recheck_foreign_locked(struct partition *p,
                                                        const struct producer_states *states,
                                                        const struct append_entry *e,
                                                        enum producer_verdict verdict,
                                                        const struct producer_duplicate *dup)
{
    MUST_HOLD(&p->lock);
    bool is_false_duplicate = verdict == PRODUCER_DUPLICATE && !is_retry(p, e->batch, dup);
    if (!is_false_duplicate && verdict != PRODUCER_OUT_OF_ORDER)
        return (struct foreign_verdict){.verdict = verdict};
    struct foreign_verdict out = {.verdict = PRODUCER_OUT_OF_ORDER};
    struct producer_batch b = producer_batch_of(e->batch);
    const struct producer_entry *producer = producer_states_find(states, b.producer_id);
    out.is_first_batch = is_first_since_undo(p, producer);
    if (out.is_first_batch || (is_false_duplicate && goes_on_since_undo(p, producer, &b, dup)))
        out.verdict = producer_states_admit_any_sequence(states, &b, e->guard);
    return out;
}

bool partition_recheck_would_block_locked(struct partition *p, const uint8_t *batch)
{
    MUST_HOLD(&p->lock);
    const struct producer_states *states = plog_producers(p->log);
    struct producer_batch b = producer_batch_of(batch);
    struct producer_duplicate dup;
    return states != NULL && producer_states_check(states, &b, &dup) == PRODUCER_DUPLICATE &&
           may_be_of_namesake(p, batch, &dup);
}
