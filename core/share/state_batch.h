// SPDX-License-Identifier: Apache-2.0
// The stored state of a range of offsets in a share partition.
#ifndef KRAFT_SHARE_STATE_BATCH_H
#define KRAFT_SHARE_STATE_BATCH_H

#include "core/base/types.h"

// The numbers are those of Kafka's records and APIs.
enum share_delivery_state {
    SHARE_AVAILABLE,
    SHARE_ACQUIRED,
    SHARE_ACKNOWLEDGED,
    SHARE_ARCHIVING,
    SHARE_ARCHIVED
};

struct share_batch {
    log_offset first, last; // inclusive
    int8_t state;           // enum share_delivery_state
    int16_t count;          // deliveries so far
};

#endif
