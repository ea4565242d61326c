// SPDX-License-Identifier: Apache-2.0
// Decides whether a batch whose predecessor a new leader lacks is the oldest that its producer has.
//
// Such a batch has a sequence above 0, for one of two reasons. Its predecessor may still be at a former
// leader. If the batch were stored, the predecessor would be out of order for ever. Or the log has forgotten
// the producer, or has lost its batches, or belongs to a new topic of the same name. Then no predecessor will
// come, and a refusal would stop the producer for good. No log can tell these apart.
//
// The client can. It may send a new batch at any time, but it repeats its batches from the oldest one that
// has no outcome. So the leader refuses, with an error that every client retries, until the producer's
// sequences stop rising. A forgotten producer pays one retry, and nothing has to be stored or copied.
#ifndef KRAFT_STORAGE_FIRST_BATCHES_H
#define KRAFT_STORAGE_FIRST_BATCHES_H

#include "core/base/hmap.h"
#include "storage/format/producer_state.h"

struct first_batches {
    struct hmap offered; // producer id -> the last batch that it has offered
};

void first_batches_init(struct first_batches *f);
void first_batches_fini(struct first_batches *f); // once it is empty

// Notes the batch, and returns whether it may be stored. `budget` may be NULL, and is the same in all calls.
bool first_batches_offer(struct first_batches *f, struct budget_share *budget, const struct producer_batch *b,
                         time_ms now);
void first_batches_forget(struct first_batches *f, struct budget_share *budget, int64_t producer_id);
// Forgets the producers whose last offer was at or before `until`.
void first_batches_expire(struct first_batches *f, struct budget_share *budget, time_ms until);

#endif
