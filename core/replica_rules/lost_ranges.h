// SPDX-License-Identifier: Apache-2.0
// Which damaged offsets of a partition have no good copy, from what its replicas say about their logs.
#ifndef KRAFT_REPLICA_LOST_RANGES_H
#define KRAFT_REPLICA_LOST_RANGES_H

#include "core/base/types.h"
#include "core/record/given_up_range.h"

struct offset_range {
    log_offset from;
    log_offset to; // exclusive
};

struct offset_ranges {
    struct offset_range items[GIVEN_UP_RANGES_MAX]; // rising
    int32_t count;
};

// The log of a replica, or the part of it that the object store has.
struct log_copy {
    struct offset_range held;
    struct offset_ranges damage;
};

// The first offset from `offset` on that the copy has intact; INT64_MAX if there is none.
log_offset log_copy_next_intact(const struct log_copy *copy, log_offset offset);
// The parts of the damage of `damaged` that none of the `others` has intact. Parts that touch are joined.
struct offset_ranges lost_ranges(const struct log_copy *damaged, const struct log_copy *others,
                                 int32_t count);

#endif
