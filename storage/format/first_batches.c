// SPDX-License-Identifier: Apache-2.0
// The last batch that each producer has offered to a partition that lacks its predecessor.
#include "storage/format/first_batches.h"

#include "core/base/budget.h"
#include "core/base/mem.h"

#define OFFER_BYTES 96  // with its place in the map
#define OFFERS_FEW 32   // a partition can have this many whatever the budget says
#define OFFERS_MAX 8192 // of a partition, even if there is memory

struct offer {
    time_ms at;
    int32_t sequence;
    int16_t epoch;
};

void first_batches_init(struct first_batches *f)
{
    hmap_init_for_peers(&f->offered, HMAP_U64);
}

void first_batches_fini(struct first_batches *f)
{
    hmap_fini(&f->offered);
}

static bool has_room(const struct first_batches *f, struct budget_share *budget)
{
    size_t count = hmap_count(&f->offered);
    return count < OFFERS_FEW || (count < OFFERS_MAX && budget_has_room(budget, OFFER_BYTES));
}

bool first_batches_offer(struct first_batches *f, struct budget_share *budget, const struct producer_batch *b,
                         time_ms now)
{
    struct offer *last = hmap_get_u64(&f->offered, (uint64_t)b->producer_id);
    if (!last && !has_room(f, budget))
        return true; // its retry could not be recognized, so it would be refused for ever
    bool is_retry =
        last && last->epoch == b->producer_epoch && !sequence_is_later(b->base_sequence, last->sequence);
    if (!last) {
        last = mem_alloc(sizeof *last);
        budget_add(budget, OFFER_BYTES);
        (void)hmap_put_u64(&f->offered, (uint64_t)b->producer_id, last);
    }
    *last = (struct offer){now, b->base_sequence, b->producer_epoch};
    return is_retry;
}

void first_batches_forget(struct first_batches *f, struct budget_share *budget, int64_t producer_id)
{
    if (hmap_count(&f->offered) == 0)
        return;
    struct offer *last = hmap_remove_u64(&f->offered, (uint64_t)producer_id);
    if (last)
        budget_add(budget, -OFFER_BYTES);
    mem_free(last);
}

void first_batches_expire(struct first_batches *f, struct budget_share *budget, time_ms until)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&f->offered, &at));) {
        const struct offer *last = slot->value;
        if (last->at <= until)
            first_batches_forget(f, budget, (int64_t)slot->key.u64);
    }
}
