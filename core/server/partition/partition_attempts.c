// SPDX-License-Identifier: Apache-2.0
// Keeps a fence for each producer whose marker was repeated, for as long as the log knows the producer.
#include "core/server/partition/partition_attempts.h"

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_priv.h"

#define SWEEP_COUNT_MIN 16 // fewer fences are not worth a look

// The latest repeated attempt of a producer.
struct fence {
    int32_t coordinator_epoch;
    uint64_t number;
    log_offset log_end; // when it was admitted
};

struct marker_fences {
    struct hmap by_producer;
    size_t sweep_count; // with this many, the needless ones are dropped
};

// The log does not know a producer whose first marker is admitted but not appended yet.
static bool is_needless(const struct partition *p, int64_t producer_id, const struct fence *fence)
{
    return fence->log_end < p->state.log_end && !producer_states_find(plog_producers(p->log), producer_id);
}

static void sweep(struct partition *p)
{
    struct hmap *all = &p->fences->by_producer;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(all, &at));)
        if (is_needless(p, (int64_t)slot->key.u64, slot->value))
            mem_free(hmap_remove_u64(all, slot->key.u64));
    p->fences->sweep_count = 2 * hmap_count(all) + SWEEP_COUNT_MIN;
}

static void raise_fence(struct partition *p, const struct txn_marker *marker, uint64_t number)
{
    if (!p->fences) {
        p->fences = mem_alloc(sizeof *p->fences);
        p->fences->sweep_count = SWEEP_COUNT_MIN;
        hmap_init_for_peers(&p->fences->by_producer, HMAP_U64);
    }
    if (hmap_count(&p->fences->by_producer) >= p->fences->sweep_count)
        sweep(p);
    struct fence *fence = mem_alloc(sizeof *fence);
    *fence = (struct fence){marker->coordinator_epoch, number, p->state.log_end};
    mem_free(hmap_put_u64(&p->fences->by_producer, (uint64_t)marker->producer_id, fence));
}

static bool is_fenced(const struct partition *p, const struct txn_marker *marker, uint64_t number)
{
    const struct fence *fence =
        p->fences ? hmap_get_u64(&p->fences->by_producer, (uint64_t)marker->producer_id) : NULL;
    return fence && fence->coordinator_epoch == marker->coordinator_epoch && number < fence->number;
}

int16_t partition_admit_attempt_locked(struct partition *p, const struct txn_marker *marker,
                                       const struct marker_attempt *attempt)
{
    MUST_HOLD(&p->lock);
    if (!attempt || attempt->kind == ATTEMPT_UNTOLD)
        return KE_NONE;
    if (!uuid_equal(attempt->topic_id, p->topic_id) || attempt->leader_epoch != p->state.epoch)
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (is_fenced(p, marker, attempt->number))
        return KE_TRANSACTION_COORDINATOR_FENCED;
    if (attempt->kind == ATTEMPT_REPEATED)
        raise_fence(p, marker, attempt->number);
    return KE_NONE;
}

void partition_forget_attempts(struct partition *p)
{
    if (!p->fences)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&p->fences->by_producer, &at));)
        mem_free(slot->value);
    hmap_fini(&p->fences->by_producer);
    mem_free(p->fences);
    p->fences = NULL;
}
