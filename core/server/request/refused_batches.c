// SPDX-License-Identifier: Apache-2.0
// A connection's refused batches, by a hash of partition and producer.
#include "core/server/request/refused_batches.h"

#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "storage/format/producer_state.h"

struct refused_batches {
    struct hmap sequences; // key_of() -> the first sequence plus one
    mono_us last_refusal;
};

static uint64_t key_of(struct partition_name partition, struct batch_place batch)
{
    int64_t numbers[] = {batch.producer_id, batch.producer_epoch, partition.index};
    uint64_t key = hash_bytes(numbers, sizeof numbers);
    return uuid_is_zero(partition.topic_id)
               ? hash_bytes_seeded(partition.topic.data, partition.topic.len, key)
               : hash_bytes_seeded(&partition.topic_id, sizeof partition.topic_id, key);
}

static bool has_sequence(struct batch_place batch)
{
    return batch.producer_id >= 0 && batch.sequence >= 0;
}

void refused_batches_add(struct refused_batches **r, struct partition_name partition,
                         struct batch_place batch, mono_us now)
{
    if (!has_sequence(batch))
        return;
    uint64_t key = key_of(partition, batch);
    if (*r && hmap_count(&(*r)->sequences) >= REFUSED_BATCHES_MAX && !hmap_get_u64(&(*r)->sequences, key))
        refused_batches_forget(r);
    if (!*r) {
        *r = mem_alloc(sizeof **r);
        hmap_init_for_peers(&(*r)->sequences, HMAP_U64);
    }
    hmap_put_u64(&(*r)->sequences, key, (void *)((uintptr_t)batch.sequence + 1));
    (*r)->last_refusal = now;
}

void refused_batches_remove_up_to(struct refused_batches *r, struct partition_name partition,
                                  struct batch_place batch)
{
    if (!r || !has_sequence(batch))
        return;
    uint64_t key = key_of(partition, batch);
    uintptr_t stored = (uintptr_t)hmap_get_u64(&r->sequences, key);
    if (stored != 0 && !sequence_is_later((int32_t)(stored - 1), batch.sequence))
        (void)hmap_remove_u64(&r->sequences, key);
}

bool refused_batches_precede(struct refused_batches **r, struct partition_name partition,
                             struct batch_place batch, mono_us now)
{
    if (*r && now - (*r)->last_refusal > REFUSED_BATCHES_US)
        refused_batches_forget(r);
    if (!*r || !has_sequence(batch))
        return false;
    uintptr_t stored = (uintptr_t)hmap_get_u64(&(*r)->sequences, key_of(partition, batch));
    return stored != 0 && sequence_is_later(batch.sequence, (int32_t)(stored - 1));
}

void refused_batches_forget(struct refused_batches **r)
{
    if (*r)
        hmap_fini(&(*r)->sequences);
    mem_free(*r);
    *r = NULL;
}
