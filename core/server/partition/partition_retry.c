// SPDX-License-Identifier: Apache-2.0
// Compares a batch with the stored one that it seems to repeat.
#include "core/server/partition/partition_retry.h"

#include "core/base/mem.h"
#include "core/metadata/mirror/producer_range.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_adoption.h"
#include "core/server/partition/partition_priv.h"
#include "storage/repair/log_verify.h"

bool partition_is_on_mirror_site(const struct partition *p)
{
    return p->mirror != NULL || (p->env != NULL && atomic_load(&p->env->has_own_ids));
}

bool partition_may_be_namesake_locked(const struct partition *p, const uint8_t *batch,
                                      const struct producer_duplicate *dup)
{
    MUST_HOLD(&p->lock);
    return dup->last_offset < p->adoption.copy_end || partition_precedes_undo_locked(p, dup->last_offset) ||
           (partition_is_on_mirror_site(p) && batch_producer_id(batch) < PRODUCER_SHARED_END);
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

// LogAppendTime changes only the max timestamp. Without the stored records that one must do, and such a topic
// then refuses the retry: its producer may repeat a record, but loses none.
bool partition_is_retry_locked(struct partition *p, const uint8_t *batch,
                               const struct producer_duplicate *dup)
{
    MUST_HOLD(&p->lock);
    if (!partition_may_be_namesake_locked(p, batch, dup))
        return true;
    uint8_t *stored = read_stored(p, dup);
    bool is_retry = dup->timestamp == batch_max_timestamp(batch);
    if (stored != NULL && batch_codec(stored) == batch_codec(batch))
        is_retry = batch_base_timestamp(stored) == batch_base_timestamp(batch) &&
                   slice_equal(records_of(stored), records_of(batch));
    mem_free(stored);
    return is_retry;
}
