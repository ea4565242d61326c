// SPDX-License-Identifier: Apache-2.0
// Combines the state batches of a share partition.
//
// Where batches overlap, the higher delivery count wins, and then the higher state. Kafka's coordinator uses
// the same rule, so both read the same state from a log. The order of the inputs does not matter.
#ifndef KRAFT_SHARE_STATE_MERGE_H
#define KRAFT_SHARE_STATE_MERGE_H

#include "core/base/arena.h"
#include "core/share/state_batch.h"

struct share_batches {
    const struct share_batch *items;
    int32_t count;
};

// Whether it is a range of offsets that can exist.
static inline bool share_batch_is_range(const struct share_batch *b)
{
    return b->first >= 0 && b->first <= b->last && b->last < INT64_MAX;
}

// Both results are ascending and disjoint, and live in `arena` or in the input.
// Takes batches in any order, and drops those that are not ranges.
struct share_batches share_batches_sort(struct share_batches any, struct arena *arena);
// Takes ascending and disjoint batches. Drops offsets below `start`, and joins neighbours that are alike.
struct share_batches share_batches_merge(struct share_batches a, struct share_batches b, log_offset start,
                                         struct arena *arena);

// From and to any of the generated structs for a state batch.
#define SHARE_BATCH_FROM_WIRE(w)                                                                             \
    {                                                                                                        \
        .first = (w).first_offset, .last = (w).last_offset, .state = (w).delivery_state,                     \
        .count = (w).delivery_count                                                                          \
    }
#define SHARE_BATCH_TO_WIRE(b)                                                                               \
    {                                                                                                        \
        .first_offset = (b).first, .last_offset = (b).last, .delivery_state = (b).state,                     \
        .delivery_count = (b).count                                                                          \
    }

#endif
